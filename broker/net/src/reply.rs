//! A response on its way out: encoded bytes interleaved with ranges of log files that go out by `sendfile`.

use std::{collections::VecDeque, io, os::fd::BorrowedFd, sync::Arc};

use bytes::{BufMut, Bytes, BytesMut};
use kedge_protocol::wire::{Chunk, Encoder, ErrorCounts};

use crate::{request_name::RequestName, response_budget::Charge};

/// A file whose bytes may be sent.
pub trait FileSource: Send + Sync + std::fmt::Debug {
    /// Calls `step` with the file's descriptor. The file may be closed between two calls, so a slow client need not hold a descriptor.
    fn with_descriptor(&self, step: &mut dyn FnMut(BorrowedFd<'_>) -> io::Result<usize>) -> io::Result<usize>;
}

/// A range of a file.
#[derive(Clone, Debug)]
pub struct FileRange {
    /// The file.
    pub file: Arc<dyn FileSource>,
    /// Where the range starts, in bytes.
    pub position: u64,
    /// How long it is.
    pub size_bytes: u32,
}

/// One piece of a response.
#[derive(Debug)]
pub enum Part {
    /// Bytes in memory.
    Bytes(Bytes),
    /// Bytes in a file.
    File(FileRange),
}

/// What the metrics need to know about a response.
#[derive(Debug, Default)]
pub struct ResponseSummary {
    /// The request's name, if that is not simply its API.
    pub name: Option<RequestName>,
    /// The error codes in the response.
    pub errors: ErrorCounts,
    /// The throttle time in the response.
    pub throttle_time_ms: u32,
}

/// A whole response frame, length prefix included.
#[derive(Debug)]
pub struct Reply {
    /// Pieces in order.
    pub parts: VecDeque<Part>,
    /// It says no more than that another node has what was asked for.
    pub is_elsewhere: bool,
    /// It says that the client has reached the wrong node, and the connection ends after it.
    pub is_wrong_node: bool,
    /// For the metrics.
    pub summary: ResponseSummary,
    /// Its share of the response budget, if it is large.
    pub charge: Option<Arc<Charge>>,
}

impl Reply {
    /// Frames an encoded response. External slots are replaced by `files`.
    ///
    /// # Panics
    /// If a slot has no file, or another size than its file range: the client would lose its place in the stream.
    pub fn new(out: Encoder, files: Vec<FileRange>) -> Reply {
        Reply::with_tail(out, files, None)
    }

    /// The size of the parts that are in memory.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.parts.iter().map(|part| if let Part::Bytes(bytes) = part { bytes.len() } else { 0 }).sum()
    }

    /// Like [`Reply::new`], but `tail` follows the encoded bytes. It is not copied.
    pub(crate) fn with_tail(mut out: Encoder, files: Vec<FileRange>, tail: Option<Bytes>) -> Reply {
        let summary = ResponseSummary { errors: out.take_error_counts(), ..ResponseSummary::default() };
        let mut size_bytes = 0usize;
        let mut parts = VecDeque::new();
        for chunk in out.finish().into_iter().chain(tail.map(Chunk::Bytes)) {
            match chunk {
                Chunk::Bytes(bytes) => {
                    size_bytes += bytes.len();
                    parts.push_back(Part::Bytes(bytes));
                }
                Chunk::External { slot, size_bytes: slot_bytes } => {
                    let file = files.get(slot as usize).expect("every external slot has a file range").clone();
                    assert_eq!(
                        file.size_bytes, slot_bytes,
                        "external slot {slot} announces another size than its file"
                    );
                    size_bytes += slot_bytes as usize;
                    parts.push_back(Part::File(file));
                }
            }
        }
        let frame_bytes = i32::try_from(size_bytes).expect("a response is below 2 GiB");
        let mut prefix = BytesMut::with_capacity(4);
        prefix.put_i32(frame_bytes);
        parts.push_front(Part::Bytes(prefix.freeze()));
        Reply { parts, is_elsewhere: false, is_wrong_node: false, summary, charge: None }
    }
}
