//! Scrub and repair of a batch whose offset is damaged, next to other damage. No CRC covers that offset.

use std::ops::Range;

use kedge_log::LogError;
use kedge_protocol::batch::patch;

use super::scrub::{Replica, change, content, files, read, repair, second_segment, start, written};
use super::{Bench, START_MS, TOPIC_ID, orders};
use crate::support::{CreateWithDefaults, batch, scrub};

/// Damages the second segment of a new log. A scrub must find exactly these offsets, and a repair must restore the bytes of `intact`.
#[track_caller]
fn assert_found_and_repaired(
    intact: (&Bench, &Replica),
    offsets: Range<i64>,
    case: &str,
    damage: impl FnOnce(&mut Vec<u8>),
) {
    let (other, source) = intact;
    let bench = written();
    let replica = start(&bench);
    change(&second_segment(&bench).0, damage);
    scrub(&replica.log);
    let damaged = Vec::from_iter(replica.log.damage().into_iter().map(|part| part.offsets));
    assert_eq!(damaged, [offsets], "{case}");
    repair(&replica, &source.log).unwrap();
    assert!(content(&bench) == content(other), "{case}");
}

#[test]
fn a_raised_offset_before_a_damaged_batch_is_repaired_with_it() {
    let other = written();
    let source = start(&other);
    let (_, batches) = second_segment(&other);
    for pair in batches.windows(2) {
        for raise in [1, 2, 4] {
            let raised = pair[0].header.base_offset + raise;
            let case = format!("raised to {raised}");
            let offsets = pair[0].header.base_offset..pair[1].header.next_offset();
            assert_found_and_repaired((&other, &source), offsets, &case, |bytes| {
                bytes[pair[0].position..][..8].copy_from_slice(&raised.to_be_bytes());
                bytes[pair[1].position + 8..][..40].fill(0);
            });
        }
    }
}

#[test]
fn two_neighbours_with_damaged_offsets_are_repaired_together() {
    let other = written();
    let source = start(&other);
    let (_, batches) = second_segment(&other);
    for pair in batches.windows(2) {
        // In each case, only one of the two is out of order.
        for shifts in [[1 << 40, -1], [1, -16]] {
            let case = format!("{shifts:?}");
            let offsets = pair[0].header.base_offset..pair[1].header.next_offset();
            assert_found_and_repaired((&other, &source), offsets, &case, |bytes| {
                for (batch, shift) in pair.iter().zip(shifts) {
                    bytes[batch.position..][..8]
                        .copy_from_slice(&(batch.header.base_offset + shift).max(0).to_be_bytes());
                }
            });
        }
    }
}

#[test]
fn a_lowered_offset_after_damage_of_unknown_extent_is_repaired_with_it() {
    let other = written();
    let source = start(&other);
    let (_, batches) = second_segment(&other);
    for (row, lowered_by) in batches.windows(3).flat_map(|row| [(row, 1), (row, 2)]) {
        for has_header in [true, false] {
            let lowered = row[2].header.base_offset - lowered_by;
            let case = format!("offset {} lowered to {lowered}, header: {has_header}", row[2].header.base_offset);
            let offsets = row[0].header.base_offset..row[2].header.next_offset();
            assert_found_and_repaired((&other, &source), offsets, &case, |bytes| {
                bytes[row[0].position + 30] ^= 1;
                bytes[row[1].position + 30] ^= 1;
                if !has_header {
                    bytes[row[0].position..][..61].fill(0);
                }
                bytes[row[2].position..][..8].copy_from_slice(&lowered.to_be_bytes());
            });
        }
    }
}

#[test]
fn a_raised_offset_between_a_doubtful_batch_and_damage_is_repaired_with_them() {
    let other = written();
    let source = start(&other);
    let (_, batches) = second_segment(&other);
    for row in batches.windows(4) {
        let bench = written();
        let replica = start(&bench);
        let raised = row[2].header.base_offset + 1;
        change(&second_segment(&bench).0, |bytes| {
            bytes[row[0].position..][..61].fill(0);
            bytes[row[2].position..][..8].copy_from_slice(&raised.to_be_bytes());
            bytes[row[3].position + 30] ^= 1;
        });
        scrub(&replica.log);
        repair(&replica, &source.log).unwrap();
        assert!(content(&bench) == content(&other), "raised to {raised}");
    }
}

#[test]
fn a_batch_between_damage_and_a_gap_of_compaction_stays_intact() {
    let bench = Bench::fast();
    let (manager, _) = bench.open(&["d1"]);
    let log = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
    for offset in [0, 1, 2, 7] {
        let mut records = batch(START_MS, 1, 1, None).to_vec();
        patch(&mut records, offset, 0);
        log.append_as_follower(&records.into()).unwrap();
    }
    change(&files(&bench, "log")[0], |bytes| bytes[batch(START_MS, 1, 1, None).len() + 30] ^= 1);
    scrub(&log);
    assert_eq!(log.damage()[0].offsets, 1..2);
}

#[test]
fn a_repair_leaves_out_no_batch_whose_offset_was_raised_after_the_scrub() {
    let other = written();
    let source = start(&other);
    let (_, batches) = second_segment(&other);
    for (raised, raise) in batches[..4].iter().flat_map(|batch| [1, 2, 8].map(|raise| (batch, raise))) {
        let bench = written();
        let replica = start(&bench);
        let path = &files(&bench, "log")[1];
        change(path, |bytes| bytes[batches[4].position + 30] ^= 1);
        scrub(&replica.log);
        let offset = raised.header.base_offset + raise;
        change(path, |bytes| bytes[raised.position..][..8].copy_from_slice(&offset.to_be_bytes()));
        let case = format!("offset {} raised to {offset}", raised.header.base_offset);
        let intact_read = read(&replica.log, batches[3].header.base_offset);
        assert!(!matches!(intact_read, Err(LogError::KnownDamage { .. })), "{case}: another replica would give up");
        assert!(repair(&replica, &source.log).is_err_and(|error| error.corrupt_segment().is_some()), "{case}");
        scrub(&replica.log);
        repair(&replica, &source.log).unwrap();
        assert!(content(&bench) == content(&other), "{case}");
    }
}
