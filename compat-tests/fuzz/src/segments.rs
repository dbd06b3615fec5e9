//! Recovery of a partition after a crash. The parts of the input are the contents of [`FILES`]; an empty part is a missing file.

use std::{fs, path::Path, sync::Arc};

use kedge_log::{FileCache, LoadReport, ManualClock, OpenLog, OsFileSystem, PartitionLog, TopicPartition};
use kedge_protocol::batch::{BatchBuilder, BatchIter, Compression, ControlType};

use crate::{
    SEPARATOR,
    batches::{sample, to_legacy, with_checksums},
    parts, scratch_directory,
};

const SECOND_SEGMENT: i64 = 5;
const FILES: [&str; 7] = [
    "00000000000000000000.log",
    "00000000000000000005.log",
    "00000000000000000000.index",
    "00000000000000000000.timeindex",
    "00000000000000000000.txnindex",
    "00000000000000000005.snapshot",
    "leader-epoch-checkpoint",
];

pub(crate) fn run(input: &[u8]) -> bool {
    let directory = scratch_directory();
    let written = write_files(directory.path(), input);
    let Ok((log, first)) = open(directory.path()) else { return false };
    for (name, original) in written.iter().filter(|(name, _)| name.ends_with(".log")) {
        let path = directory.path().join(name);
        assert!(!path.exists() || original.starts_with(&fs::read(path).unwrap()), "recovery rewrote {name}");
    }
    let state = |log: &PartitionLog| (log.log_start_offset(), log.log_end_offset(), log.leader_epochs(), read_all(log));
    let recovered = state(&log);
    drop(log);

    let (log, second) = open(directory.path()).expect("a recovered log opens again");
    assert_eq!((second.bytes_truncated, second.segments_removed), (0, 0));
    assert_eq!(state(&log), recovered);
    first.bytes_truncated == 0 && log.log_end_offset() > 0
}

fn write_files(directory: &Path, input: &[u8]) -> Vec<(&'static str, Vec<u8>)> {
    let mut written = Vec::new();
    for (name, part) in FILES.into_iter().zip(parts(input)).filter(|(_, part)| !part.is_empty()) {
        let mut content = if name.ends_with(".log") { with_checksums(part) } else { part.to_vec() };
        if name.ends_with(".snapshot")
            && let Some((head, entries)) = content.split_at_mut_checked(6)
        {
            head[2..].copy_from_slice(&crc32c::crc32c(entries).to_be_bytes());
        }
        fs::write(directory.join(name), &content).unwrap();
        written.push((name, content));
    }
    written
}

fn open(directory: &Path) -> kedge_log::Result<(PartitionLog, LoadReport)> {
    let cache = FileCache::new(Arc::new(OsFileSystem), Arc::new(ManualClock::new(2000)), 16);
    let mut open = OpenLog::new(cache, directory.to_owned(), TopicPartition::new("orders", 0));
    open.config.index_interval_bytes = 1;
    PartitionLog::open(open)
}

/// Fetches batch by batch as a consumer does, and returns the CRCs.
fn read_all(log: &PartitionLog) -> Vec<u32> {
    let mut checksums = Vec::new();
    let mut offset = log.log_start_offset();
    while offset < log.log_end_offset() {
        let bytes = log.read(offset, 1, log.log_end_offset(), true).unwrap().read_bytes().unwrap();
        // The last segment may be empty and begin after a gap.
        let Some(batch) = BatchIter::of_any_format(&bytes).next() else { break };
        let batch = batch.unwrap();
        batch.validate_crc().unwrap();
        assert!(batch.header.next_offset() > offset, "a fetch at {offset} makes no progress");
        offset = batch.header.next_offset();
        checksums.push(batch.header.crc);
    }
    checksums
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let at = |offset| BatchBuilder::new(offset).partition_leader_epoch(offset as i32);
    let mut abort = at(4).producer(7, 0, -1).transactional().control();
    abort.append_control(1002, ControlType::Abort, &[0; 6]);
    let transactional = [
        sample(at(0).producer(7, 0, 0).transactional(), Compression::None),
        sample(at(2).producer(8, 0, 0), Compression::Snappy),
        abort.build().to_vec(),
    ];
    let legacy = [to_legacy(&sample(at(0), Compression::None), 0), to_legacy(&sample(at(2), Compression::Snappy), 1)];
    let second = sample(at(SECOND_SEGMENT).producer(8, 0, 2), Compression::None);
    let mut seeds = Vec::new();
    for first in [transactional.concat(), legacy.concat()] {
        // Recovery writes the other files.
        let directory = scratch_directory();
        write_files(directory.path(), &[&first[..], &second].join(SEPARATOR));
        open(directory.path()).unwrap().0.close().unwrap();
        let paths = FILES.map(|name| directory.path().join(name));
        seeds.push(paths.map(|path| if path.exists() { fs::read(path).unwrap() } else { Vec::new() }).join(SEPARATOR));
        seeds.push(first);
    }
    seeds
}
