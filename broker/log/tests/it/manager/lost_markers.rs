//! The loss of damaged records does not change the outcome of any transaction.

use std::{collections::BTreeSet, fs, ops::Range, sync::Arc, time::Duration};

use kedge_log::{CleanerMemory, LogConfig, LostMarkers, PartitionLog, Repair, RepairScope};
use kedge_protocol::batch::{BatchIter, ControlKey, ControlType, RecordIter};

use super::{
    Bench, TOPIC_ID, orders,
    scrub::{Replica, change, content, files, start, write},
};
use crate::support::{CreateWithDefaults, scrub};

fn replica(bench: &Bench, seed: u64) -> Replica {
    let (manager, _) = bench.open(&["d1"]);
    let log = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
    write(&log, seed, 32);
    Replica { manager, log }
}

/// Damages these batches, counted from the start of the log.
fn damage(bench: &Bench, batches: Range<usize>) {
    let mut indexes = 0..;
    for path in files(bench, "log") {
        change(&path, |bytes| {
            let positions = Vec::from_iter(BatchIter::new(bytes).map(|batch| batch.unwrap().position));
            for (position, index) in positions.into_iter().zip(&mut indexes) {
                bytes[position + 30] ^= u8::from(batches.contains(&index));
            }
        });
    }
}

fn without_damage(replica: &Replica, base_offset: i64, markers: LostMarkers) -> Repair<'_> {
    let log = &replica.log;
    let mut repair = replica.manager.begin_repair(log, RepairScope::Segment(base_offset)).unwrap().unwrap();
    repair.accept_loss(markers).unwrap();
    let mut rest = repair.offsets();
    let parts = log.damage().into_iter().filter(|part| part.segment_base_offset == base_offset);
    for part in parts.map(|part| part.offsets).chain(Some(rest.end..rest.end)) {
        if rest.start < part.start {
            repair.push(&log.read_verified(&(rest.start..part.start), 1 << 20).unwrap()).unwrap();
        }
        rest.start = part.end;
    }
    repair
}

/// As the replica manager does it. Returns whether more markers may be lost.
fn accept_loss(replica: &Replica) -> bool {
    let mut is_uncertain = false;
    while let Some(base_offset) = replica.log.damage().first().map(|part| part.segment_base_offset) {
        let markers = without_damage(replica, base_offset, LostMarkers::default()).lost_markers().unwrap();
        let mut repair = without_damage(replica, base_offset, markers);
        let left = repair.lost_markers().unwrap();
        assert!(left.offsets().is_empty(), "{left:?}");
        is_uncertain |= left.is_uncertain;
        repair.commit(false).unwrap();
    }
    is_uncertain
}

/// The base offsets of the batches that a Java consumer with `read_committed` returns.
pub(super) fn consume(log: &PartitionLog, end_offset: i64) -> Vec<i64> {
    let mut returned = Vec::new();
    let mut offset = log.log_start_offset();
    loop {
        let (slice, mut aborted) = log.read_committed(offset, 1 << 20, end_offset, true).unwrap();
        if slice.is_empty() {
            return returned;
        }
        let mut skipped = BTreeSet::new();
        for batch in BatchIter::new(&slice.read_bytes().unwrap()).map(Result::unwrap) {
            let header = batch.header;
            offset = header.next_offset();
            skipped.extend(aborted.extract_if(.., |it| it.first_offset < offset).map(|it| it.producer_id));
            let Some(record) = RecordIter::new(header, batch.body()).next() else { continue };
            let key = record.unwrap().key.unwrap();
            if header.is_control() && ControlKey::parse(key).unwrap().control_type == ControlType::Abort {
                skipped.remove(&header.producer_id);
            } else if !header.is_control() && !skipped.contains(&header.producer_id) {
                returned.push(header.base_offset);
            }
        }
    }
}

/// A new follower, which has only the batches to go by.
fn follower(bench: &Bench, replica: &Replica) -> Arc<PartitionLog> {
    let copy = replica.manager.create_with_defaults(&orders(1), Some(TOPIC_ID), None).unwrap();
    for path in files(bench, "log") {
        copy.append_as_follower(&fs::read(path).unwrap().into()).unwrap();
    }
    copy.set_high_watermark(i64::MAX);
    copy
}

#[test]
fn consumers_lose_only_the_damaged_records_on_this_replica_and_on_a_new_one() {
    let mut uncertain = 0;
    for (seed, count) in [(1, 1), (2, 1), (3, 1), (4, 2), (5, 2), (6, 3), (7, 4), (8, 6), (9, 12)] {
        for first in 0..32 {
            let bench = Bench::fast();
            let replica = replica(&bench, seed);
            let stable_end = replica.log.last_stable_offset();
            let mut expected = consume(&replica.log, stable_end);
            damage(&bench, first..first + count);
            assert!(scrub(&replica.log).damaged_segments > 0);
            expected.retain(|offset| !replica.log.damage().iter().any(|part| part.offsets.contains(offset)));
            let index_of = |base_offset| replica.log.directory().join(format!("{base_offset:020}.txnindex"));
            let lacks_index = replica.log.damage().iter().any(|part| !index_of(part.segment_base_offset).exists());
            if accept_loss(&replica) {
                // A lost commit marker before an abort of nothing looks like a lost index.
                assert!(
                    lacks_index && consume(&replica.log, stable_end).iter().all(|offset| expected.contains(offset))
                );
                uncertain += 1;
                continue;
            }

            let what = format!("seed {seed}, {count} batches from batch {first}");
            assert_eq!(consume(&replica.log, stable_end), expected, "{what}");
            let findings = scrub(&replica.log);
            assert_eq!((findings.damaged_segments, findings.corrections), (0, 0), "{what}");
            let copy = follower(&bench, &replica);
            assert_eq!(consume(&copy, stable_end), expected, "{what}");
            assert!(copy.last_stable_offset() >= stable_end.min(copy.log_end_offset()), "{what}");
        }
    }
    assert!(uncertain < 20, "{uncertain}");
}

#[test]
fn the_same_holds_after_compaction_has_removed_the_aborted_records() {
    let mut cases = 0;
    for seed in 1..=24 {
        for first in 0.. {
            let bench = Bench::fast();
            let replica = replica(&bench, seed);
            replica.log.set_config(LogConfig { cleanup_compact: true, ..replica.manager.defaults() });
            // The later passes remove markers.
            for _ in 0..=seed % 3 {
                if let Some((_, cleaned)) =
                    replica.manager.clean_filthiest(CleanerMemory::default(), &|_| Duration::ZERO)
                {
                    cleaned.unwrap();
                }
                bench.clock.advance(2 * 86_400_000);
                write(&replica.log, seed + 100, 8);
            }
            let all = content(&bench);
            let headers = Vec::from_iter(BatchIter::new(&all).map(|batch| batch.unwrap().header));
            let last_gap = headers.windows(2).rposition(|pair| pair[0].next_offset() < pair[1].base_offset);
            if last_gap.is_none_or(|last_gap| first >= last_gap) {
                break;
            }
            let stable_end = replica.log.last_stable_offset();
            let mut expected = consume(&replica.log, stable_end);
            damage(&bench, first..first + 1);
            assert_eq!(scrub(&replica.log).damaged_segments, 1);
            expected.retain(|offset| !replica.log.damage()[0].offsets.contains(offset));
            accept_loss(&replica);
            assert_eq!(consume(&replica.log, stable_end), expected, "seed {seed}, batch {first}");
            assert_eq!(consume(&follower(&bench, &replica), stable_end), expected, "seed {seed}, batch {first}");
            cases += 1;
        }
    }
    assert!(cases > 100, "{cases}");
}

#[test]
fn a_missing_snapshot_or_index_gives_a_warning_and_commits_no_aborted_records() {
    for extension in ["snapshot", "txnindex"] {
        for first in 0..32 {
            let bench = Bench::fast();
            let replica = replica(&bench, 1);
            let stable_end = replica.log.last_stable_offset();
            let mut expected = consume(&replica.log, stable_end);
            let is_marker = BatchIter::new(&content(&bench)).nth(first).unwrap().unwrap().header.is_control();
            // Nothing is left of an abort that has lost both its marker and its entry.
            if is_marker && extension == "txnindex" {
                continue;
            }
            damage(&bench, first..first + 1);
            scrub(&replica.log);
            expected.retain(|offset| !replica.log.damage()[0].offsets.contains(offset));
            assert!(replica.manager.shutdown_clean(None).is_empty());
            drop(replica);
            super::scrub::use_by_another_program(&bench);
            let last_snapshot = files(&bench, "snapshot").pop().unwrap();
            files(&bench, extension)
                .iter()
                .filter(|path| **path != last_snapshot)
                .for_each(|path| fs::remove_file(path).unwrap());
            let replica = start(&bench);
            let is_uncertain = accept_loss(&replica);
            let consumed = consume(&follower(&bench, &replica), stable_end);
            assert!(consumed.iter().all(|offset| expected.contains(offset)), "{extension}, batch {first}");
            assert!(is_uncertain || consumed == expected, "{extension}, batch {first}");
        }
    }
}

#[test]
fn no_commit_marker_is_made_up_for_a_segment_whose_index_is_known_to_be_lost() {
    let commits = |bench: &Bench| {
        let content = content(bench);
        let markers = BatchIter::new(&content).map(Result::unwrap).filter(|batch| batch.header.is_control());
        let keys =
            markers.map(|batch| RecordIter::new(batch.header, batch.body()).next().unwrap().unwrap().key.unwrap());
        keys.filter(|key| ControlKey::parse(key).unwrap().control_type == ControlType::Commit).count()
    };
    let mut cases = 0;
    for (seed, first) in (1..=3).flat_map(|seed| (0..32).map(move |first| (seed, first))) {
        let bench = Bench::fast();
        assert!(replica(&bench, seed).manager.shutdown_clean(None).is_empty());
        let before = commits(&bench);
        let offset = BatchIter::new(&content(&bench)).nth(first).unwrap().unwrap().header.base_offset;
        let sealed = files(&bench, "log").split_last().unwrap().1.to_vec();
        let has_it =
            |path: &_| BatchIter::new(&fs::read(path).unwrap()).any(|it| it.unwrap().header.base_offset == offset);
        if sealed
            .iter()
            .find(|path| has_it(*path))
            .is_none_or(|path| fs::remove_file(path.with_extension("txnindex")).is_err())
        {
            continue;
        }
        damage(&bench, first..first + 1);
        assert!(accept_loss(&start(&bench)), "seed {seed}, batch {first}");
        assert!(commits(&bench) <= before, "seed {seed}, batch {first}");
        cases += 1;
    }
    assert!(cases > 10, "{cases}");
}
