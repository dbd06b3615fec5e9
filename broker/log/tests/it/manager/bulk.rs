//! Many logs that are made and closed together: what that costs, and that it leaves what one by one would.

use kedge_log::WantedLog;

use super::*;
use crate::support::{FaultFileSystem, Random, lose_power};

const MANY: i32 = 400;

fn prepare(logs: &LogManager, count: i32) {
    let wanted = |partition| WantedLog { topic_partition: orders(partition), topic_id: TOPIC_ID, directory_id: None };
    logs.prepare(&(0..count).map(wanted).collect::<Vec<_>>());
}

fn create(logs: &LogManager, count: i32) {
    for partition in 0..count {
        logs.create_with_defaults(&orders(partition), Some(TOPIC_ID), None).unwrap();
    }
}

/// Logs with two batches of a producer each.
fn filled(bench: &Bench, count: i32) -> (LogManager, Arc<FaultFileSystem>) {
    let (logs, disk) = bench.open_faulty(&["a"]);
    prepare(&logs, count);
    create(&logs, count);
    for partition in 0..count {
        append(&logs, partition, 2, 3, Some((7, 0, 0)));
        append(&logs, partition, 1, 4, Some((7, 0, 2)));
    }
    (logs, disk)
}

fn files_of(bench: &Bench) -> String {
    let mut files = String::new();
    dump(&bench.path("a/orders-0"), "", &mut files);
    files
}

#[test]
fn the_disk_is_waited_for_as_often_for_many_logs_as_for_twice_as_many() {
    let waits = |count| {
        let bench = Bench::fast();
        let (logs, disk) = filled(&bench, count);
        let to_make = disk.faults.take_waits();
        assert!(logs.shutdown_clean(None).is_empty());
        (to_make, disk.faults.take_waits())
    };
    assert_eq!([waits(MANY), waits(2 * MANY)], [(2, 10); 2]);
}

#[test]
fn a_log_that_is_linked_to_another_disk_is_synced_by_itself() {
    let waits = |is_linked| {
        let bench = Bench::fast();
        let (logs, disk) = filled(&bench, MANY + 1);
        if is_linked {
            std::fs::rename(bench.path("a/orders-0"), bench.path("elsewhere")).unwrap();
            std::os::unix::fs::symlink(bench.path("elsewhere"), bench.path("a/orders-0")).unwrap();
        }
        disk.faults.take_waits();
        assert!(logs.shutdown_clean(None).is_empty());
        disk.faults.take_waits()
    };
    assert!(waits(true) > waits(false));
}

#[test]
fn together_they_leave_the_files_of_one_alone_and_all_of_them_durable() {
    let left = |count| {
        let bench = Bench::fast();
        let (logs, disk) = filled(&bench, count);
        assert!(logs.shutdown_clean(None).is_empty());
        drop(logs);
        lose_power(&disk, &mut Random::new(1));
        let recovery_points = std::fs::read_to_string(bench.path("a/recovery-point-offset-checkpoint")).unwrap();
        assert!(recovery_points.contains("orders 0 3\n"), "{recovery_points}");
        files_of(&bench)
    };
    assert_eq!(left(MANY), left(1));
}

#[test]
fn power_may_fail_at_any_point_of_a_stop() {
    // A log takes five changes, and one more for the rename.
    for (seed, changes) in (0..).zip((0..i64::from(MANY) * 6 + 100).step_by(271)) {
        let bench = Bench::fast();
        let (logs, disk) = filled(&bench, MANY);
        logs.get(&orders(0)).unwrap().flush().unwrap();
        disk.faults.die_after(changes);
        let is_clean = logs.shutdown_clean(None).is_empty();
        drop(logs);
        lose_power(&disk, &mut Random::new(seed));
        let (logs, report) = bench.open(&["a"]);
        assert_eq!((report.partitions_count, logs.dirs()[0].clean_shutdown), (MANY as usize, is_clean), "{changes}");
        for (name, log) in logs.partitions() {
            assert_eq!(log.topic_id(), Some(TOPIC_ID), "{name}, {changes}");
            let is_whole = log.log_end_offset() == 3 && log.leader_epochs() == [(3, 0), (4, 2)];
            assert!(is_whole || (!is_clean && name != orders(0)), "{name}, {changes}");
        }
    }
}

#[test]
fn no_power_failure_leaves_half_a_topic_id() {
    for (seed, changes) in (0..).zip((0..i64::from(MANY) * 3 + 10).step_by(150)) {
        let bench = Bench::fast();
        let (logs, disk) = bench.open_faulty(&["a"]);
        disk.faults.die_after(changes);
        prepare(&logs, MANY);
        drop(logs);
        lose_power(&disk, &mut Random::new(seed));
        create(&bench.open(&["a"]).0, MANY);
    }
}

#[test]
fn after_a_volume_has_failed_each_file_answers_for_itself() {
    let bench = Bench::fast();
    let (logs, disk) = bench.open_faulty(&["a"]);
    disk.faults.fail_after(i64::from(MANY));
    prepare(&logs, MANY);
    create(&logs, MANY);
    assert!(disk.faults.take_waits() >= i64::from(MANY));
    assert!(logs.shutdown_clean(None).is_empty());
    assert!(disk.faults.take_waits() >= i64::from(MANY), "the failure may have been about any of them");
}

#[test]
fn prepared_logs_are_spread_over_the_directories() {
    let bench = Bench::fast();
    let (logs, _) = bench.open_faulty(&["a", "b"]);
    create(&logs, 10);
    prepare(&logs, 2 * MANY + 10);
    create(&logs, 2 * MANY + 10);
    assert!(logs.dirs().iter().all(|dir| dir.partitions_count == MANY as usize + 5), "{:?}", logs.dirs());
}

#[test]
fn a_flush_pass_that_has_rested_hears_of_a_roll_and_of_flush_ms() {
    let bench = Bench::fast();
    let (logs, _) = bench.open(&["a"]);
    create(&logs, 1);
    let log = logs.get(&orders(0)).unwrap();
    let is_flushed_by_passes = || {
        assert!((0..3).all(|_| logs.flush_pass().is_empty()));
        log.recovery_point() == log.log_end_offset()
    };
    append(&logs, 0, 1, 0, None);
    assert!(!is_flushed_by_passes());
    while log.segment_base_offsets().len() == 1 {
        append(&logs, 0, 1, 0, None);
    }
    assert!(is_flushed_by_passes());
    append(&logs, 0, 1, 0, None);
    log.set_config(LogConfig { flush_ms: 1_000, ..LogConfig::default() });
    for _ in 0..2 {
        assert!(!is_flushed_by_passes());
        bench.clock.advance(1_000);
        assert!(is_flushed_by_passes());
        append(&logs, 0, 1, 0, None);
    }
}

#[test]
fn a_prepared_log_does_not_begin_where_a_deleted_one_of_its_name_did() {
    let bench = Bench::fast();
    let (logs, _) = filled(&bench, 1);
    let log = logs.get(&orders(0)).unwrap();
    log.set_high_watermark(3);
    log.advance_log_start_offset(2).unwrap();
    assert!(logs.checkpoint_log_start_offsets().is_empty());
    logs.delete(&orders(0)).unwrap();
    prepare(&logs, MANY);
    drop(logs);
    assert_eq!(bench.open(&["a"]).0.get(&orders(0)).unwrap().log_end_offset(), 0);
}
