//! A truncation meets damaged headers that no scrub has found.

use std::fs;

use kedge_log::{LogManager, PartitionLog};

use super::Bench;
use super::scrub::{Replica, StoredBatch, change, content, files, repair, second_segment, start, written};
use crate::support::scrub;

/// What a truncation leaves: the size of the log, and the producer state that a clean shutdown stores.
fn outcome(bench: &Bench, manager: &LogManager) -> (usize, Vec<u8>) {
    assert!(manager.shutdown_clean(None).is_empty());
    (content(bench).len(), fs::read(files(bench, "snapshot").last().unwrap()).unwrap())
}

/// As a follower does it. Returns whether a scrub was needed.
fn truncate(bench: &Bench, replica: &Replica, end_offset: i64, source: &PartitionLog) -> bool {
    let before = content(bench);
    let Err(error) = replica.log.truncate_to(end_offset) else { return false };
    assert!(error.corrupt_segment().is_some() && !replica.log.is_offline(), "{error}");
    assert!(content(bench) == before);
    scrub(&replica.log);
    repair(replica, source).unwrap();
    assert!(replica.log.truncate_to(end_offset).unwrap());
    true
}

#[test]
fn a_damaged_offset_changes_neither_the_cut_nor_the_producer_state() {
    let other = written();
    let source = start(&other);
    let (_, batches) = second_segment(&other);
    let mut refusals = 0;
    for end_offset in batches.iter().map(|batch| batch.header.base_offset) {
        let intact = written();
        let replica = start(&intact);
        assert!(!truncate(&intact, &replica, end_offset, &source.log));
        let expected = outcome(&intact, &replica.manager);
        for (StoredBatch { position, header }, shift) in
            batches.iter().flat_map(|batch| [-2, 1, 4, 64].map(|shift| (batch, shift)))
        {
            let bench = written();
            let replica = start(&bench);
            let offset = header.base_offset + shift;
            change(&second_segment(&bench).0, |bytes| bytes[*position..][..8].copy_from_slice(&offset.to_be_bytes()));
            refusals += usize::from(truncate(&bench, &replica, end_offset, &source.log));
            let case = format!("offset {} changed to {offset}, cut at {end_offset}", header.base_offset);
            assert!(outcome(&bench, &replica.manager) == expected, "{case}");
        }
    }
    assert!(refusals > 0);
}

#[test]
fn a_damaged_length_does_not_hide_the_first_removed_batch() {
    let other = written();
    let source = start(&other);
    let bench = written();
    let replica = start(&bench);
    let (path, batches) = second_segment(&bench);
    let [kept, removed] = [&batches[0], &batches[1]];
    let length = kept.header.batch_length + i32::try_from(removed.header.size_bytes()).unwrap();
    change(&path, |bytes| bytes[kept.position + 8..][..4].copy_from_slice(&length.to_be_bytes()));
    truncate(&bench, &replica, removed.header.base_offset, &source.log);
    assert_eq!(content(&bench).len(), fs::read(&files(&other, "log")[0]).unwrap().len() + removed.position);
}

#[test]
fn damage_among_deleted_records_does_not_block_a_truncation() {
    let bench = written();
    let replica = start(&bench);
    let (path, batches) = second_segment(&bench);
    change(&path, |bytes| bytes[30] ^= 1);
    scrub(&replica.log);
    replica.log.advance_log_start_offset(batches[2].header.base_offset).unwrap();
    assert_eq!(replica.log.damage(), Vec::new());
    assert!(replica.log.truncate_to(batches[4].header.base_offset).unwrap());
}
