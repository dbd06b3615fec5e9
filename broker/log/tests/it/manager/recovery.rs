//! Recovery meets damage that no scrub has found.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use kedge_log::{
    LogConfig, LogError,
    faulty_files::{Faults, FaultyFileSystem, Operation},
};
use kedge_protocol::batch::{BatchIter, patch};

use super::scrub::{Replica, answers, change, content, damage_one_batch, files, repair, start, write, written};
use super::{Bench, START_MS, TOPIC_ID, orders};
use crate::support::{
    CreateWithDefaults, assert_scrub_finds_nothing, batch, configure_all, files_with_extension, of_client,
};

/// The log of [`written`], after a crash before any flush. All of its records are committed.
fn crashed() -> Bench {
    crashed_after(40)
}

fn crashed_after(batches: i32) -> Bench {
    let bench = Bench::fast();
    let (manager, _) = bench.open(&["d1"]);
    write(&manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap(), 1, batches);
    assert!(manager.checkpoint_high_watermarks().is_empty());
    bench
}

/// The index of the segment, the position and the base offset of each batch.
fn batches(bench: &Bench) -> Vec<(usize, usize, i64)> {
    let mut all = Vec::new();
    for (segment, path) in files(bench, "log").iter().enumerate() {
        let bytes = fs::read(path).unwrap();
        all.extend(BatchIter::new(&bytes).map(Result::unwrap).map(|it| (segment, it.position, it.header.base_offset)));
    }
    all
}

/// What an Apache Kafka broker or an earlier version of Kedge leaves.
fn remove_markers(bench: &Bench) {
    files(bench, "deleted").iter().for_each(|path| fs::remove_file(path).unwrap());
}

fn assert_same(replica: &Replica, source: &Replica) {
    let state = |Replica { log, .. }: &Replica| {
        let producers = log.producers().into_iter();
        let producers =
            producers.map(|(id, it)| (id, it.current_txn_start_offset, it.batches.back().map(|it| it.last_offset)));
        (log.is_recovering(), log.last_stable_offset(), log.leader_epochs(), Vec::from_iter(producers), answers(log))
    };
    assert_eq!(state(replica), state(source));
}

#[test]
fn damage_in_any_committed_batch_costs_no_later_one() {
    let other = crashed();
    let source = start(&other);
    // The offset, the length and the records.
    for byte in [7, 11, 65] {
        for &(segment, position, offset) in batches(&other).split_last().unwrap().1 {
            println!("byte {byte} of offset {offset}");
            let bench = crashed();
            change(&files(&bench, "log")[segment], |bytes| bytes[position + byte] ^= 1);
            let replica = start(&bench);
            let log = &replica.log;
            assert_eq!((log.log_end_offset(), log.last_stable_offset()), (source.log.log_end_offset(), 0));
            let appended = log.append_as_leader(&batch(START_MS, 1, 1, None), of_client(9));
            assert!(matches!(appended, Err(LogError::Recovering { .. })));
            repair(&replica, &source.log).unwrap();
            log.finish_recovery().unwrap();
            assert!(content(&bench) == content(&other));
            assert_same(&replica, &source);
            assert_scrub_finds_nothing(log);
        }
    }
}

#[test]
fn a_flipped_bit_in_any_leader_epoch_is_corrected() {
    // The last batch is the only one of its epoch.
    let other = crashed_after(29);
    let source = start(&other);
    for (segment, position, offset) in batches(&other) {
        for (byte, mask) in [(15, 1), (15, 4), (14, 1), (12, 0x80)] {
            let bench = crashed_after(29);
            change(&files(&bench, "log")[segment], |bytes| bytes[position + byte] ^= mask);
            assert_eq!(start(&bench).log.leader_epochs(), source.log.leader_epochs(), "{offset} {byte} {mask}");
            assert!(content(&bench) == content(&other), "{offset} {byte} {mask}");
        }
    }
}

#[test]
fn flipped_bits_in_the_leader_epochs_of_batches_in_a_row_are_corrected() {
    let other = crashed_after(29);
    let source = start(&other);
    // Rising, equal and falling epochs, a negative one, and one that is off by one.
    let damages: [&[(usize, u8)]; 5] = [
        &[(13, 1), (12, 1)],
        &[(14, 1), (14, 1)],
        &[(12, 1), (13, 1), (14, 1)],
        &[(12, 0x80), (14, 1)],
        &[(15, 1), (13, 1)],
    ];
    for flips in damages {
        for row in batches(&other).windows(flips.len()) {
            let bench = crashed_after(29);
            for (&(segment, position, _), &(byte, mask)) in row.iter().zip(flips) {
                change(&files(&bench, "log")[segment], |bytes| bytes[position + byte] ^= mask);
            }
            assert_eq!(start(&bench).log.leader_epochs(), source.log.leader_epochs(), "{row:?} {flips:?}");
            assert!(content(&bench) == content(&other), "{row:?} {flips:?}");
        }
    }
}

#[test]
fn the_last_batch_after_a_truncation_is_still_checked() {
    for pair in batches(&crashed()).windows(2) {
        let (segment, position, offset) = pair[0];
        let end_offset = pair[1].2;
        // Twice the leader epoch, which is corrected, and then the offset.
        for (byte, mask, recovered_end) in [(12, 0x80, end_offset), (14, 1, end_offset), (6, 1, offset)] {
            let bench = Bench::fast();
            let (manager, _) = bench.open(&["d1"]);
            let log = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
            write(&log, 1, 40);
            log.truncate_to(end_offset).unwrap();
            drop((log, manager));
            let intact = content(&bench);
            change(&files(&bench, "log")[segment], |bytes| bytes[position + byte] ^= mask);
            assert_eq!(start(&bench).log.log_end_offset(), recovered_end, "byte {byte} of offset {offset}");
            assert!(intact.starts_with(&content(&bench)), "byte {byte} of offset {offset}");
        }
    }
}

#[test]
fn the_batch_that_a_crash_leaves_last_after_a_truncation_is_checked_too() {
    let all = batches(&crashed());
    let in_one_segment = Vec::from_iter(all.windows(3).filter(|three| three[0].0 == three[2].0));
    assert!(in_one_segment.len() > 10);
    for three in in_one_segment {
        let (segment, position, offset) = three[0];
        let bench = Bench::fast();
        let (manager, _) = bench.open(&["d1"]);
        let log = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
        write(&log, 1, 40);
        log.truncate_to(three[2].2).unwrap();
        drop((log, manager));
        let path = &files(&bench, "log")[segment];
        change(path, |bytes| bytes.truncate(three[1].1));
        let intact = content(&bench);
        change(path, |bytes| bytes[position + 14] ^= 1);
        drop(start(&bench));
        assert!(content(&bench) == intact, "offset {offset}");
    }
}

#[test]
fn without_markers_an_epoch_has_to_fit_between_its_neighbours() {
    let other = crashed_after(29);
    let bench = crashed_after(29);
    remove_markers(&bench);
    let (segment, position, _) = batches(&bench)[20];
    change(&files(&bench, "log")[segment], |bytes| bytes[position + 14] ^= 1);
    assert_eq!(start(&bench).log.leader_epochs(), start(&other).log.leader_epochs());
    assert!(content(&bench) == content(&other));
}

#[test]
fn a_raised_offset_in_the_last_batch_does_not_become_the_log_end() {
    for bench in [crashed(), written()] {
        let (segment, position, offset) = batches(&bench).pop().unwrap();
        change(&files(&bench, "log")[segment], |bytes| bytes[position + 6] ^= 1);
        let log = start(&bench).log;
        assert_eq!((log.log_end_offset(), log.may_be_incomplete(), log.is_recovering()), (offset, true, false));
        assert_eq!(files_with_extension(&bench.path("d1"), "log").len(), 1, "the batch is saved");
    }
}

#[test]
fn a_gap_that_a_follower_has_copied_is_no_damage() {
    let bench = crashed();
    let mut records = batch(START_MS, 1, 1, None).to_vec();
    patch(&mut records, 500, 4);
    start(&bench).log.append_as_follower(&records.into()).unwrap();
    let log = start(&bench).log;
    assert_eq!((log.log_end_offset(), log.damage()), (501, Vec::new()));
}

#[test]
fn a_torn_write_does_not_cost_the_batch_after_a_gap() {
    let at = |offset| {
        let mut records = batch(START_MS, 1, 1, None).to_vec();
        patch(&mut records, offset, 4);
        records
    };
    let torn = || [at(501)[..30].to_vec(), vec![0; at(501).len() - 30]].concat();
    let tails = [
        ("zeros", 501, vec![0; 100]),
        ("a later batch has reached the disk", 501, [torn(), at(502)].concat()),
        ("preallocated, with an outdated high watermark", 1, vec![0; 5 << 20]),
    ];
    for (case, high_watermark, tail) in tails {
        let bench = crashed();
        let replica = start(&bench);
        // A new segment would begin at the batch, and so have no gap.
        replica.log.set_config(LogConfig::default());
        replica.log.append_as_follower(&at(500).into()).unwrap();
        drop(replica);
        let checkpoint = format!("0\n1\norders 0 {high_watermark}\n");
        fs::write(bench.path("d1/replication-offset-checkpoint"), checkpoint).unwrap();
        change(files(&bench, "log").last().unwrap(), |bytes| bytes.extend(tail));
        let log = start(&bench).log;
        assert_eq!((log.log_end_offset(), log.damage()), (501, Vec::new()), "{case}");
    }
}

#[test]
fn a_recovery_point_inside_a_gap_is_no_damage() {
    for (offsets, has_markers) in [(500..501, true), (500..502, false)] {
        let bench = written();
        let replica = start(&bench);
        let recovery_point = replica.log.log_end_offset() + 1;
        replica.log.set_config(kedge_log::LogConfig::default());
        for offset in offsets.clone() {
            let mut records = batch(START_MS, 1, 1, None).to_vec();
            patch(&mut records, offset, 4);
            replica.log.append_as_follower(&records.into()).unwrap();
        }
        drop(replica);
        let checkpoint = format!("0\n1\norders 0 {recovery_point}\n");
        fs::write(bench.path("d1/recovery-point-offset-checkpoint"), checkpoint).unwrap();
        if !has_markers {
            remove_markers(&bench);
        }
        let log = start(&bench).log;
        assert_eq!((log.log_end_offset(), log.damage()), (offsets.end, Vec::new()));
    }
}

#[test]
fn the_last_synced_batch_is_still_checked_if_a_later_epoch_is_lost() {
    let bench = crashed_after(29);
    let replica = start(&bench);
    replica.log.set_config(kedge_log::LogConfig::default());
    replica.log.flush().unwrap();
    let synced = content(&bench);
    let (segment, position, _) = batches(&bench).pop().unwrap();
    replica.log.append_as_leader(&batch(START_MS, 1, 1, None), of_client(9)).unwrap();
    drop(replica);
    let (_, lost_from, _) = batches(&bench).pop().unwrap();
    change(&files(&bench, "log")[segment], |bytes| {
        bytes.truncate(lost_from);
        bytes[position + 14] ^= 1;
    });
    assert_eq!(start(&bench).log.latest_leader_epoch(), Some(4));
    assert!(content(&bench) == synced);
}

#[test]
fn the_number_of_epoch_markers_is_bounded() {
    let bench = written();
    let replica = start(&bench);
    let count_after = |epochs: std::ops::Range<i32>| {
        for epoch in epochs {
            replica.log.append_as_leader(&batch(START_MS, 1, 1, None), of_client(epoch)).unwrap();
        }
        bench.names("d1/orders-0").iter().filter(|name| name.contains(".epoch-")).count()
    };
    assert_eq!([count_after(5..6), count_after(6..50)], [1, 16]);
    let epochs = replica.log.leader_epochs();
    drop(replica);
    assert_eq!(start(&bench).log.leader_epochs(), epochs);
}

#[test]
fn a_recovery_point_from_before_a_loss_does_not_change_the_epochs_of_later_batches() {
    for (last_epoch, has_markers) in [(21, true), (30, true), (30, false)] {
        let bench = written();
        let checkpoint = bench.path("d1/recovery-point-offset-checkpoint");
        let outdated = "0\n1\norders 0 1000\n";
        fs::write(&checkpoint, outdated).unwrap();
        let replica = start(&bench);
        let log = &replica.log;
        assert_eq!(fs::read_to_string(&checkpoint).unwrap(), format!("0\n1\norders 0 {}\n", log.log_end_offset()));
        log.set_config(kedge_log::LogConfig::default());
        for epoch in 5..=last_epoch {
            log.append_as_leader(&batch(START_MS, 1, 1, None), of_client(epoch)).unwrap();
        }
        let expected = (log.leader_epochs(), content(&bench));
        drop(replica);
        // Earlier versions did not lower it.
        fs::write(&checkpoint, outdated).unwrap();
        if !has_markers {
            remove_markers(&bench);
        }
        assert!((start(&bench).log.leader_epochs(), content(&bench)) == expected, "{last_epoch} {has_markers}");
    }
}

#[test]
fn damage_in_records_that_are_neither_synced_nor_committed_ends_the_log() {
    let bench = crashed();
    fs::remove_file(bench.path("d1/replication-offset-checkpoint")).unwrap();
    let offsets = damage_one_batch(&bench);
    let log = start(&bench).log;
    assert_eq!((log.log_end_offset(), log.is_recovering()), (offsets.start, false));
}

#[test]
fn a_shutdown_leaves_a_suspended_recovery_to_whichever_program_starts_next() {
    let bench = crashed();
    damage_one_batch(&bench);
    for _ in 0..2 {
        let replica = start(&bench);
        assert!(replica.log.is_recovering());
        assert!(replica.manager.shutdown_clean(None).is_empty());
        assert!(!bench.path("d1/.kafka_cleanshutdown").exists());
        let checkpoint = fs::read_to_string(bench.path("d1/recovery-point-offset-checkpoint")).unwrap();
        assert_eq!(checkpoint, format!("0\n1\norders 0 {}\n", replica.log.segment_base_offsets()[1]));
    }
}

#[test]
fn a_crash_at_any_point_of_a_suspended_recovery_loses_nothing() {
    crash_at_every_point(&crashed(), 30, || {
        let bench = crashed();
        change(&files(&bench, "log")[1], |bytes| bytes[100..400].fill(0));
        bench
    });
}

/// Interrupts the start and the repair of a `damaged` log after each number of changes to its files.
fn crash_at_every_point(other: &Bench, changes_min: i64, damaged: impl Fn() -> Bench) {
    let source = start(other);
    let complete = |replica: &Replica| repair(replica, &source.log).and_then(|()| replica.log.finish_recovery());
    for changes in 0.. {
        println!("after {changes} changes");
        let bench = damaged();
        let file_system = crate::support::fault_file_system();
        file_system.faults.die_after(changes);
        if let Ok((manager, _)) = bench.try_open_on(file_system.clone(), bench.config(&["d1"]))
            && let Some(log) = manager.get(&orders(0))
        {
            configure_all(&manager, &manager.defaults());
            drop(complete(&Replica { manager, log }));
        }
        let replica = start(&bench);
        complete(&replica).unwrap();
        assert!(content(&bench) == content(other));
        assert_same(&replica, &source);
        if !file_system.faults.never_fail() {
            assert!(changes > changes_min);
            break;
        }
    }
}

#[test]
fn giving_up_one_damaged_part_saves_the_rest_and_leaves_earlier_ones_to_the_repair() {
    let other = crashed();
    let source = start(&other);
    let bench = crashed();
    let all = batches(&bench);
    for (segment, position, _) in [all[10], all[12]] {
        change(&files(&bench, "log")[segment], |bytes| bytes[position + 65] ^= 1);
    }
    let before = content(&bench);
    let replica = start(&bench);
    let saved_in = replica.log.truncate_at_damage(&replica.log.damage()[1], true).unwrap();
    let saved = saved_in.iter().flat_map(|path| fs::read(path).unwrap()).collect();
    assert!([content(&bench), saved].concat() == before);
    replica.log.finish_recovery().unwrap();
    assert!(replica.log.is_recovering());
    repair(&replica, &source.log).unwrap();
    replica.log.finish_recovery().unwrap();
    source.log.truncate_to(all[12].2).unwrap();
    assert_same(&replica, &source);
}

#[test]
fn damage_in_deleted_records_needs_no_repair() {
    let bench = crashed();
    let offsets = damage_one_batch(&bench);
    super::scrub::use_by_another_program(&bench);
    fs::write(bench.path("d1/log-start-offset-checkpoint"), format!("0\n1\norders 0 {}\n", offsets.end)).unwrap();
    let other = crashed();
    let source = start(&other);
    source.log.advance_log_start_offset(offsets.end).unwrap();
    for _ in 0..2 {
        assert_same(&start(&bench), &source);
    }
}

#[test]
fn recovery_saves_the_synced_records_that_it_cuts() {
    let bench = written();
    fs::remove_file(bench.path("d1/.kafka_cleanshutdown")).unwrap();
    let last = files(&bench, "log").pop().unwrap();
    change(&last, |bytes| bytes[65..].fill(0));
    let records = fs::read(&last).unwrap();
    assert!(start(&bench).log.may_be_incomplete());
    let saved = files_with_extension(&bench.path("d1"), "log");
    assert_eq!(Vec::from_iter(saved.iter().map(|path| fs::read(path).unwrap())), [records]);
}

#[test]
fn recovery_saves_the_committed_records_that_it_cuts() {
    let bench = written();
    fs::remove_file(bench.path("d1/.kafka_cleanshutdown")).unwrap();
    fs::remove_file(bench.path("d1/recovery-point-offset-checkpoint")).unwrap();
    fs::write(bench.path("d1/replication-offset-checkpoint"), "0\n1\norders 0 3\n").unwrap();
    let segments = files(&bench, "log");
    change(&segments[0], |bytes| bytes[65..].fill(0));
    assert_eq!(start(&bench).log.log_end_offset(), 0);
    assert!(files_with_extension(&bench.path("d1"), "log").len() >= segments.len() - 1);
}

#[derive(Default)]
struct SyncedFiles(parking_lot::Mutex<Vec<PathBuf>>);

impl Faults for SyncedFiles {
    fn before(&self, operation: Operation, path: &Path) -> io::Result<()> {
        self.0.lock().extend((operation == Operation::Sync).then(|| path.to_owned()));
        Ok(())
    }
}

#[test]
fn recovery_after_a_power_loss_does_not_need_the_segments_before_the_recovery_point() {
    for rolls_after_flush in [false, true] {
        let bench = Bench::fast();
        let synced = Arc::new(SyncedFiles::default());
        let file_system = Arc::new(FaultyFileSystem { faults: synced.clone(), page_cache: Arc::default() });
        let (manager, _) = bench.try_open_on(file_system, bench.config(&["d1"])).unwrap();
        let log = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
        write(&log, 1, 40);
        log.flush().unwrap();
        if rolls_after_flush {
            log.roll().unwrap();
        }
        assert!(manager.checkpoint_recovery_points().is_empty());
        let log_end_offset = log.log_end_offset();
        drop((log, manager));
        for path in files(&bench, "snapshot").iter().filter(|path| !synced.0.lock().contains(path)) {
            change(path, Vec::clear);
        }
        for path in files(&bench, "log").split_last().unwrap().1 {
            change(path, |bytes| bytes[..61].fill(0));
        }
        assert_eq!(start(&bench).log.log_end_offset(), log_end_offset);
    }
}

#[test]
fn a_raised_offset_before_an_empty_segment_is_not_taken_for_a_failed_roll() {
    for is_scrubbed in [false, true] {
        let bench = written();
        let replica = start(&bench);
        let log_end_offset = replica.log.log_end_offset();
        replica.log.roll().unwrap();
        let (segment, position, _) = batches(&bench).pop().unwrap();
        change(&files(&bench, "log")[segment], |bytes| bytes[position + 6] ^= 1);
        if is_scrubbed {
            crate::support::scrub(&replica.log);
        }
        drop(replica);
        assert_eq!(start(&bench).log.log_end_offset(), log_end_offset);
    }
}

/// The log of [`written`], with a flipped bit in its second segment, and without the snapshots that would spare a start that segment.
fn without_snapshots(is_clean: bool, byte: usize) -> Bench {
    let bench = written();
    change(&files(&bench, "log")[1], |bytes| bytes[byte] ^= 0x40);
    files(&bench, "snapshot").iter().for_each(|path| fs::remove_file(path).unwrap());
    if !is_clean {
        fs::remove_file(bench.path("d1/.kafka_cleanshutdown")).unwrap();
    }
    bench
}

#[test]
fn a_snapshot_that_has_to_be_rebuilt_from_a_damaged_segment_waits_for_its_repair() {
    let other = written();
    let source = start(&other);
    // The length, and the producer ID.
    for (is_clean, byte, restarts) in [(true, 8, 0), (true, 50, 2), (false, 8, 2), (false, 50, 0)] {
        println!("{is_clean} {byte} {restarts}");
        let bench = without_snapshots(is_clean, byte);
        (0..restarts).for_each(|_| assert!(start(&bench).manager.shutdown_clean(None).is_empty()));
        let replica = start(&bench);
        let log = &replica.log;
        log.finish_recovery().unwrap();
        assert!(log.is_recovering() && !log.recovery_may_give_up(&log.damage()[0]));
        repair(&replica, &source.log).unwrap();
        log.finish_recovery().unwrap();
        assert!(content(&bench) == content(&other));
        assert_same(&replica, &source);
        assert_scrub_finds_nothing(log);
    }
}

#[test]
fn a_crash_at_any_point_of_the_wait_for_an_old_segment_loses_nothing() {
    for is_clean in [true, false] {
        crash_at_every_point(&written(), 15, || without_snapshots(is_clean, 8));
    }
}

#[test]
fn a_missing_index_does_not_hide_a_failed_roll() {
    let bench = written();
    let (_, _, last_offset) = batches(&bench).pop().unwrap();
    fs::remove_file(files(&bench, "index").pop().unwrap()).unwrap();
    fs::File::create_new(bench.path(&format!("d1/orders-0/{last_offset:020}.log"))).unwrap();
    assert_same(&start(&bench), &start(&written()));
}
