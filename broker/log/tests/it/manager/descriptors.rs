//! Too few file descriptors: refused, done again later, and never taken for a failing disk.

use kedge_protocol::Uuid;

use super::{Bench, START_MS, TOPIC_ID, append, orders};
use crate::support::{CreateWithDefaults, batch, of_client};

/// `ulimit -n`, or connections, may leave the logs with fewer descriptors than the cache may hold.
#[test]
fn running_out_of_descriptors_is_no_disk_error() {
    let bench = Bench::new();
    let (manager, file_system) = bench.open_faulty(&["d1"]);
    file_system.faults.add_descriptors(8 - (1 << 20));
    for partition in 0..40 {
        manager.create_with_defaults(&orders(partition), Some(TOPIC_ID), None).unwrap();
    }
    for _ in 0..12 {
        (0..40).for_each(|partition| append(&manager, partition, 3, 0, None));
    }
    assert!(manager.flush_pass().is_empty());
    assert!(manager.open_files_count() <= 8);

    // None at all: refused, and nothing is the worse for it.
    manager.idle_pass();
    let log = manager.get(&orders(0)).unwrap();
    append(&manager, 0, 1, 0, None);
    log.release();
    file_system.faults.add_descriptors(-8);
    let refused = |result: kedge_log::Result<()>| {
        let error = result.unwrap_err();
        assert!(error.is_out_of_descriptors() && !error.is_storage(), "{error}");
    };
    refused(log.flush());
    refused(log.append_as_leader(&batch(START_MS, 1, 20, None), of_client(0)).map(drop));
    refused(manager.create_with_defaults(&orders(99), None, None).map(drop));
    manager.delete(&orders(39)).unwrap();
    file_system.faults.add_descriptors(8);
    assert!(!log.is_offline());
    let successor = manager.create_with_defaults(&orders(39), Some(Uuid::from_u128(999)), None).unwrap();
    assert_eq!(successor.log_end_offset(), 0, "a deleted partition is not in the way of the next of its name");
    append(&manager, 0, 1, 0, None);
    manager.create_with_defaults(&orders(99), None, None).unwrap();
    // The stop closes many logs at once.
    file_system.faults.add_descriptors(100);
    assert!(manager.shutdown_clean(None).is_empty());
    drop((log, manager));
    assert_eq!(bench.open(&["d1"]).0.get(&orders(0)).unwrap().log_end_offset(), 38);
}

/// Wherever it stops: the log comes back as after a restart, and the follower cuts again.
#[test]
fn a_truncation_without_descriptors_is_done_again() {
    for left in 0..6 {
        for starts_anew in [false, true] {
            let bench = Bench::new();
            let (manager, file_system) = bench.open_faulty(&["d1"]);
            let log = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
            (0..10).for_each(|_| append(&manager, 0, 4, 0, None));
            log.flush().unwrap();
            assert!(manager.checkpoint_recovery_points().is_empty());
            log.release();
            file_system.faults.add_descriptors(left - (1 << 20));
            let cut = |log: &kedge_log::PartitionLog| match starts_anew {
                true => log.truncate_fully_and_start_at(50),
                false => log.truncate_to(12).map(drop),
            };
            let end_offset = if starts_anew { 50 } else { 12 };
            if let Err(error) = cut(&log) {
                assert!(error.is_out_of_descriptors() && log.is_cut_short(), "{error}");
                let again = cut(&log).unwrap_err();
                assert!(again.is_out_of_descriptors() && !again.is_storage(), "{again}");
            } else {
                assert!(left > 0);
            }
            file_system.faults.add_descriptors(1 << 20);
            let log = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
            cut(&log).unwrap();
            assert_eq!(log.log_end_offset(), end_offset, "{left} {starts_anew}");
            append(&manager, 0, 4, 1, None);
            let claimed = std::fs::read_to_string(bench.path("d1/recovery-point-offset-checkpoint")).unwrap();
            let claimed: i64 = claimed.trim_end().rsplit(' ').next().unwrap().parse().unwrap();
            assert!(claimed <= end_offset, "{claimed} of {end_offset} is claimed to be durable");
            drop((log, manager));
            let (manager, report) = bench.open(&["d1"]);
            let log = manager.get(&orders(0)).unwrap();
            assert_eq!((log.log_end_offset(), report.bytes_truncated), (end_offset + 4, 0));
        }
    }
}

#[test]
fn a_partition_that_could_not_be_opened_stays_in_its_directory() {
    let bench = Bench::new();
    let (manager, file_system) = bench.open_faulty(&["d1", "d2"]);
    file_system.faults.add_descriptors(-(1 << 20));
    for partition in 0..2 {
        assert!(manager.create_with_defaults(&orders(partition), None, None).is_err());
    }
    file_system.faults.add_descriptors(1 << 20);
    for partition in 0..3 {
        manager.create_with_defaults(&orders(partition), None, None).unwrap();
    }
    drop(manager);
    let (manager, _) = bench.open(&["d1", "d2"]);
    let counts: Vec<usize> = manager.dirs().iter().map(|dir| dir.partitions_count).collect();
    assert_eq!(counts, [2, 1]);
}

/// Nor could they be cut: for want of descriptors.
#[test]
fn what_a_failed_append_left_does_not_cost_later_segments() {
    let bench = Bench::new();
    let (manager, _) = bench.open(&["d1"]);
    let log = manager.create_with_defaults(&orders(0), None, None).unwrap();
    append(&manager, 0, 2, 0, None);
    let path = bench.path("d1/orders-0/00000000000000000000.log");
    let bytes = std::fs::read(&path).unwrap();
    std::fs::write(&path, [&bytes[..], &bytes[30..]].concat()).unwrap();
    log.roll().unwrap();
    append(&manager, 0, 2, 0, None);
    drop((log, manager));
    let (manager, report) = bench.open(&["d1"]);
    assert_eq!((report.bytes_truncated, manager.get(&orders(0)).unwrap().log_end_offset()), (0, 4));
}

#[test]
fn a_roll_without_descriptors_leaves_no_segment() {
    for extension in ["snapshot", "index", "timeindex", "log"] {
        let bench = Bench::new();
        let (manager, file_system) = bench.open_faulty(&["d1"]);
        let log = manager.create_with_defaults(&orders(0), None, None).unwrap();
        append(&manager, 0, 2, 0, None);
        file_system.faults.refuse_to_create(Some(extension));
        assert!(log.roll().unwrap_err().is_out_of_descriptors());
        file_system.faults.refuse_to_create(None);
        assert!(!bench.path("d1/orders-0/00000000000000000002.log").exists(), "{extension}");
        (0..19).for_each(|_| append(&manager, 0, 2, 0, None));
        drop((log, manager));
        assert_eq!(bench.open(&["d1"]).0.get(&orders(0)).unwrap().log_end_offset(), 40, "{extension}");
    }
}

#[test]
fn an_empty_segment_inside_another_costs_no_records() {
    for batches in [3, 20] {
        for stop in ["clean", "crash", "crash after a checkpoint"] {
            let bench = Bench::new();
            let (manager, _) = bench.open_faulty(&["d1"]);
            let log = manager.create_with_defaults(&orders(0), None, None).unwrap();
            (0..batches).for_each(|_| append(&manager, 0, 2, 0, None));
            let segments = log.segment_base_offsets();
            std::fs::write(bench.path("d1/orders-0/00000000000000000002.log"), "").unwrap();
            log.flush().unwrap();
            match stop {
                "clean" => assert!(manager.shutdown_clean(None).is_empty()),
                "crash" => {}
                _ => assert!(manager.checkpoint_recovery_points().is_empty()),
            }
            drop((log, manager));
            let log = bench.open(&["d1"]).0.get(&orders(0)).unwrap();
            assert_eq!((log.log_end_offset(), log.segment_base_offsets()), (2 * batches, segments), "{stop}");
        }
    }
}

#[test]
fn a_write_back_error_is_reported_before_an_idle_segment_is_closed() {
    let bench = Bench::new();
    let (manager, file_system) = bench.open_faulty(&["d1"]);
    let log = manager.create_with_defaults(&orders(0), None, None).unwrap();
    append(&manager, 0, 2, 0, None);
    file_system.faults.fail_after(0);
    assert!(manager.idle_pass().is_empty(), "a segment in use is not synced");
    bench.clock.advance(60_000);
    assert!(matches!(&manager.idle_pass()[..], [(_, error)] if error.is_storage()));
    assert!(log.is_offline());
}

#[test]
fn a_log_that_earlier_idle_passes_skipped_is_synced_after_its_next_write() {
    let bench = Bench::new();
    let (manager, _) = bench.open(&["d1"]);
    let log = manager.create_with_defaults(&orders(0), None, None).unwrap();
    let pass_after = |elapsed_ms| {
        bench.clock.advance(elapsed_ms);
        assert!(manager.idle_pass().is_empty());
    };
    (0..3).for_each(|_| pass_after(60_000));
    append(&manager, 0, 2, 0, None);
    (0..3).for_each(|_| pass_after(1));
    assert!(log.has_unsynced_records());
    pass_after(60_000);
    assert!(!log.has_unsynced_records());
    assert_eq!(manager.open_files_count(), 0);
}

#[test]
fn the_recovery_point_does_not_pass_a_write_lost_while_the_segment_was_closed() {
    for is_shortened in [false, true] {
        let bench = Bench::new();
        let (manager, _) = bench.open(&["d1"]);
        let log = manager.create_with_defaults(&orders(0), None, None).unwrap();
        append(&manager, 0, 2, 0, None);
        log.flush().unwrap();
        let path = bench.path("d1/orders-0/00000000000000000000.log");
        let mut on_disk = std::fs::read(&path).unwrap();
        append(&manager, 0, 2, 0, None);
        log.release();
        if !is_shortened {
            on_disk.resize(log.size_bytes() as usize, 0);
        }
        std::fs::write(&path, on_disk).unwrap();
        assert!(log.flush().unwrap_err().is_storage());
        assert_eq!(log.recovery_point(), 2);
    }
}
