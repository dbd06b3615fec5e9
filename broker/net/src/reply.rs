//! A response on its way out: encoded bytes interleaved with ranges of log files that go out by `sendfile`.

use std::{collections::VecDeque, os::fd::BorrowedFd, sync::Arc};

use bytes::{BufMut, Bytes, BytesMut};
use kedge_protocol::wire::{Chunk, Encoder, ErrorCounts};

use crate::request_name::RequestName;

/// An open file whose bytes may be sent.
pub trait FileSource: Send + Sync + std::fmt::Debug {
    /// Its descriptor.
    fn fd(&self) -> BorrowedFd<'_>;
}

/// A range of a file.
#[derive(Clone, Debug)]
pub struct FileRange {
    /// The file; kept open while the range is on its way.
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
    /// For the metrics.
    pub summary: ResponseSummary,
}

impl Reply {
    /// Frames an encoded response. External slots are replaced by `files`.
    ///
    /// # Panics
    /// If a slot has no file, or another size than its file range: the client would lose its place in the stream.
    pub fn new(mut out: Encoder, files: Vec<FileRange>) -> Reply {
        let summary = ResponseSummary { errors: out.take_error_counts(), ..ResponseSummary::default() };
        let mut size_bytes = 0usize;
        let mut parts = VecDeque::new();
        for chunk in out.finish() {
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
        Reply { parts, is_elsewhere: false, summary }
    }
}
