//! The one topic of the loop: a file for each partition, and an index in memory.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    fs::File,
    io::{self, IoSlice},
    net::TcpStream,
    path::PathBuf,
    sync::Arc,
};

use kedge_protocol::batch::BatchHeader;
use parking_lot::Mutex;

pub(crate) struct Topic {
    directory: PathBuf,
    partitions: Mutex<BTreeMap<i32, Partition>>,
}

struct Partition {
    file: Arc<File>,
    /// The start of each batch.
    starts: Vec<Place>,
    end: Place,
}

#[derive(Clone, Copy, Default)]
struct Place {
    offset: i64,
    position: u64,
}

/// A range of a partition's file.
pub(crate) struct Slice {
    file: Arc<File>,
    position: u64,
    pub(crate) size_bytes: u32,
    pub(crate) log_end_offset: i64,
}

impl Topic {
    pub(crate) fn new(directory: PathBuf) -> Topic {
        Topic { directory, partitions: Mutex::default() }
    }

    /// Returns the batch's base offset.
    pub(crate) fn append(&self, index: i32, header: &BatchHeader, batch: &[u8]) -> io::Result<i64> {
        self.with_partition(index, |partition| {
            let start = partition.end;
            let base_offset = start.offset.to_be_bytes();
            let parts = [IoSlice::new(&base_offset), IoSlice::new(&batch[base_offset.len()..])];
            if rustix::io::pwritev(&partition.file, &parts, start.position)? < batch.len() {
                return Err(io::ErrorKind::StorageFull.into());
            }
            partition.starts.push(start);
            partition.end.offset += i64::from(header.records_count);
            partition.end.position += batch.len() as u64;
            Ok(start.offset)
        })
    }

    /// At most `max_bytes`, from the batch that holds the offset.
    pub(crate) fn read(&self, index: i32, offset: i64, max_bytes: u32) -> io::Result<Slice> {
        self.with_partition(index, |Partition { file, starts, end }| {
            let before = &starts[..starts.partition_point(|start| start.offset <= offset)];
            let position = before.last().filter(|_| offset < end.offset).unwrap_or(end).position;
            let size_bytes = (end.position - position).min(max_bytes.into()) as u32;
            Ok(Slice { file: file.clone(), position, size_bytes, log_end_offset: end.offset })
        })
    }

    fn with_partition<T>(&self, index: i32, work: impl FnOnce(&mut Partition) -> io::Result<T>) -> io::Result<T> {
        match self.partitions.lock().entry(index) {
            Entry::Occupied(entry) => work(entry.into_mut()),
            Entry::Vacant(entry) => {
                let file = Arc::new(File::create_new(self.directory.join(format!("{index}.log")))?);
                work(entry.insert(Partition { file, starts: Vec::new(), end: Place::default() }))
            }
        }
    }
}

impl Slice {
    pub(crate) fn send(&self, socket: &TcpStream) -> io::Result<()> {
        let mut position = self.position;
        let end = position + u64::from(self.size_bytes);
        while position < end {
            let remaining = (end - position) as usize;
            if rustix::fs::sendfile(socket, &self.file, Some(&mut position), remaining)? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        Ok(())
    }
}
