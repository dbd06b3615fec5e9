//! Finds where the logs of a log directory end, without opening or changing them. A broker may be running on the directory.

use std::{io::ErrorKind, path::Path};

use kedge_protocol::{Uuid, batch::BatchHeader};

use crate::{
    checkpoint::{LEADER_EPOCH_CHECKPOINT, PARTITION_METADATA, read_leader_epochs, read_partition_metadata},
    error::{LogError, Result},
    files::FileSystem,
    index::{IndexEntry as _, OffsetEntry},
    names::{DirectoryKind, FileKind, TopicPartition, directory_kind},
    scan::BatchScanner,
};

/// A partition's log as it is on disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredLog {
    /// The partition.
    pub topic_partition: TopicPartition,
    /// None if `partition.metadata` is missing or invalid.
    pub topic_id: Option<Uuid>,
    /// The latest leader epoch, or -1.
    pub last_epoch: i32,
    /// The offset after the last intact batch.
    pub end_offset: i64,
}

/// The logs of all partitions in a log directory.
pub fn read_stored_logs(file_system: &dyn FileSystem, log_dir: &Path) -> Result<Vec<StoredLog>> {
    let mut logs = Vec::new();
    for (name, is_directory) in file_system.list(log_dir).map_err(LogError::storage("list", log_dir))? {
        if let (Some(DirectoryKind::Partition(topic_partition)), true) = (directory_kind(&name), is_directory) {
            logs.push(read_log(file_system, &log_dir.join(name), topic_partition)?);
        }
    }
    Ok(logs)
}

fn read_log(file_system: &dyn FileSystem, dir: &Path, topic_partition: TopicPartition) -> Result<StoredLog> {
    let names = file_system.list(dir).map_err(LogError::storage("list", dir))?;
    let files = names.iter().filter_map(|(name, _)| FileKind::parse(name));
    let mut base_offsets = Vec::from_iter(files.filter(|(kind, _)| *kind == FileKind::Log).map(|(_, offset)| offset));
    base_offsets.sort_unstable();
    let mut last_batches = base_offsets.iter().rev().map(|base_offset| last_batch(file_system, dir, *base_offset));
    let last = last_batches.find_map(Result::transpose).transpose()?;
    let end_offset = last.map(|header| header.next_offset()).max(base_offsets.last().copied()).unwrap_or(0);

    // A leader notes its epoch before it has a record. After a crash, the file can also be behind the records, or beyond them.
    let epochs = unless_invalid(read_leader_epochs(file_system, &dir.join(LEADER_EPOCH_CHECKPOINT)))?;
    let noted_epoch =
        epochs.into_iter().filter(|(_, start_offset)| *start_offset <= end_offset).map(|(epoch, _)| epoch).max();
    Ok(StoredLog {
        topic_partition,
        topic_id: unless_invalid(read_partition_metadata(file_system, &dir.join(PARTITION_METADATA)))?,
        last_epoch: noted_epoch.max(last.map(|header| header.partition_leader_epoch)).unwrap_or(-1),
        end_offset,
    })
}

/// A power loss can leave these files empty or torn.
fn unless_invalid<T: Default>(read: Result<T>) -> Result<T> {
    match read {
        Err(LogError::InvalidFile { .. }) => Ok(T::default()),
        read => read,
    }
}

/// Reads a segment from its last index entry, or from its beginning if no batch is there.
fn last_batch(file_system: &dyn FileSystem, dir: &Path, base_offset: i64) -> Result<Option<BatchHeader>> {
    let path = dir.join(FileKind::Log.file_name(base_offset));
    let file = file_system.open(&path, false).map_err(LogError::storage("open", &path))?;
    let size_bytes = file.len().map_err(LogError::storage("stat", &path))?;
    let index_path = dir.join(FileKind::OffsetIndex.file_name(base_offset));
    for start in [last_indexed_position(file_system, &index_path, size_bytes)?, 0] {
        let mut scanner = BatchScanner::new(&*file, &path, start, size_bytes);
        let mut last = None;
        while let Some(header) = next_intact(&mut scanner)? {
            last = Some(header);
        }
        if last.is_some() {
            return Ok(last);
        }
    }
    Ok(None)
}

fn next_intact(scanner: &mut BatchScanner<'_>) -> Result<Option<BatchHeader>> {
    let checked = scanner.next().and_then(|next| {
        next.map(|(position, header)| scanner.check_crc(position, header).map(|()| header)).transpose()
    });
    match checked {
        Err(LogError::Corrupt { .. }) => Ok(None),
        checked => checked,
    }
}

/// Apache Kafka fills the index of an active segment with zeros.
fn last_indexed_position(file_system: &dyn FileSystem, path: &Path, segment_size_bytes: u64) -> Result<u64> {
    let index = match file_system.read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(0),
        read => read.map_err(LogError::storage("read", path))?,
    };
    let (entries, _torn) = index.as_chunks::<{ OffsetEntry::SIZE_BYTES }>();
    let positions = entries.iter().map(|entry| u64::from(OffsetEntry::decode(entry).position));
    Ok(positions.take_while(|position| (1..segment_size_bytes).contains(position)).last().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use kedge_protocol::batch::BatchBuilder;

    use super::*;
    use crate::OsFileSystem;

    #[test]
    fn a_torn_batch_and_its_epoch_do_not_count() {
        let batches = [(0, 3), (1, 4), (2, 4)].map(|(offset, epoch)| {
            let mut batch = BatchBuilder::new(offset).partition_leader_epoch(epoch);
            batch.append(0, None, Some(b"value"), &[]);
            batch.build()
        });
        let mut segment = batches.concat();
        *segment.last_mut().unwrap() ^= 1;
        let mut index = Vec::new();
        OffsetEntry { relative_offset: 2, position: 2 * batches[0].len() as u32 }.encode(&mut index);
        let log_dir = tempfile::tempdir().unwrap();
        let dir = log_dir.path().join("orders-0");
        fs::create_dir(&dir).unwrap();
        fs::write(dir.join(FileKind::Log.file_name(0)), segment).unwrap();
        fs::write(dir.join(FileKind::OffsetIndex.file_name(0)), index).unwrap();

        for (checkpoint, last_epoch) in
            [("0\n2\n4 1\n5 3\n", 4), ("0\n2\n4 1\n5 2\n", 5), ("0\n1\n3 0\n", 4), ("\0", 4)]
        {
            fs::write(dir.join(LEADER_EPOCH_CHECKPOINT), checkpoint).unwrap();
            let expected = StoredLog {
                topic_partition: TopicPartition::new("orders", 0),
                topic_id: None,
                last_epoch,
                end_offset: 2,
            };
            assert_eq!(read_stored_logs(&OsFileSystem, log_dir.path()).unwrap(), [expected]);
        }
    }
}
