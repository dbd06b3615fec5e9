//! Recovery soon after a roll: a segment that lost its end ends the log, and a legitimate gap does not.

use std::{fs, path::PathBuf};

use kedge_log::{CleanerMemory, LogConfig, PartitionLog};

use crate::support::{Disk, batch, files_with_extension};

struct Fixture {
    disk: Disk,
}

fn batch_bytes() -> u64 {
    batch(1, 1, 10, None).len() as u64
}

/// Appends one batch at each offset. All have the same key.
fn append(log: &PartitionLog, offsets: &[i64]) {
    for offset in offsets {
        let mut bytes = batch(1, 1, 10, None).to_vec();
        kedge_protocol::batch::patch(&mut bytes, *offset, 0);
        log.append_as_follower(&bytes.into()).unwrap();
    }
}

impl Fixture {
    /// An unsynced log with two batches in each segment.
    fn with(offsets: &[i64]) -> (Fixture, PartitionLog) {
        let config = LogConfig { segment_bytes: 2 * batch_bytes() as u32, cleanup_compact: true, ..Default::default() };
        let fixture = Fixture { disk: Disk::new(1_000, 64, config) };
        let log = fixture.recover();
        append(&log, offsets);
        (fixture, log)
    }

    fn recover(&self) -> PartitionLog {
        self.disk.open(false, 0)
    }

    fn shorten(&self, base_offset: i64, batches: u64) {
        let path = self.disk.directory.path().join(format!("{base_offset:020}.log"));
        fs::File::options().write(true).open(path).unwrap().set_len(batches * batch_bytes()).unwrap();
    }

    /// The files that Apache Kafka removes when it loads the directory.
    fn temporary_files(&self) -> Vec<PathBuf> {
        files_with_extension(self.disk.directory.path(), "deleted")
    }
}

#[test]
fn the_log_ends_where_a_rolled_segment_lost_whole_batches() {
    for (base_offset, batches, log_end_offset) in [(0, 0, 0), (0, 1, 1), (2, 0, 2), (2, 1, 3)] {
        let (fixture, _) = Fixture::with(&[0, 1, 2, 3, 9]);
        fixture.shorten(base_offset, batches);
        let log = fixture.recover();
        assert_eq!(log.log_end_offset(), log_end_offset);

        // The segment may now roll at a smaller size.
        log.roll().unwrap();
        append(&log, &[20]);
        assert_eq!(fixture.recover().log_end_offset(), 21);
    }
}

#[test]
fn a_roll_does_not_sync_and_a_flush_leaves_only_kafkas_files() {
    let (fixture, log) = Fixture::with(&[0, 1, 2, 3, 4]);
    assert_eq!(fixture.disk.file_system.faults.take_waits(), 0);
    log.flush().unwrap();
    assert!(fixture.temporary_files().is_empty());
}

#[test]
fn a_follower_of_a_compacted_topic_keeps_its_gaps() {
    let (fixture, _) = Fixture::with(&[0, 3, 10, 14, 20]);
    assert_eq!(fixture.recover().segment_base_offsets(), [0, 10, 20]);
}

#[test]
fn compaction_before_the_flush_is_not_taken_for_a_loss() {
    let (fixture, log) = Fixture::with(&[0, 1, 2, 3, 4]);
    log.set_high_watermark(5);
    let memory = CleanerMemory { dedupe_buffer_bytes: 4_096, io_buffer_bytes: 4_096, load_factor: 0.9 };
    let cleaned = log.clean(None, memory, &|_| true).unwrap().unwrap();
    assert!(cleaned.bytes_after < cleaned.bytes_before);
    assert_eq!(fixture.recover().log_end_offset(), 5);
}

#[test]
fn compaction_by_apache_kafka_is_not_taken_for_a_loss() {
    let (fixture, _) = Fixture::with(&[0, 1, 2]);
    fixture.temporary_files().iter().for_each(|path| fs::remove_file(path).unwrap());
    fixture.shorten(0, 1);
    assert_eq!(fixture.recover().log_end_offset(), 3);
}

#[test]
fn truncation_before_the_flush_is_not_taken_for_a_loss() {
    for is_full in [false, true] {
        let (fixture, log) = Fixture::with(&[0, 1, 2, 3, 4]);
        if is_full {
            log.truncate_fully_and_start_at(0).unwrap();
        } else {
            log.truncate_to(0).unwrap();
        }
        for offset in 0..4 {
            append(&log, &[offset]);
            log.roll().unwrap();
        }
        assert_eq!(fixture.recover().log_end_offset(), 4);
    }
}

#[test]
fn a_crash_during_a_truncation_leaves_no_gap() {
    for changes in 0.. {
        let (fixture, log) = Fixture::with(&[0, 1, 2, 3, 4, 5, 6]);
        fixture.disk.file_system.faults.die_after(changes);
        let truncated = log.truncate_to(1);
        fixture.disk.file_system.faults.never_fail();
        let log = fixture.recover();
        assert_eq!(log.size_bytes(), log.log_end_offset() as u64 * batch_bytes(), "after {changes} changes");
        if truncated.is_ok() {
            break;
        }
    }
}
