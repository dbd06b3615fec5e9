//! Which logs may be incomplete, and what becomes of truncated records.

use kedge_log::TruncatedRetention;

use super::*;

/// A manager with three complete partitions of 20 batches, in several segments.
fn filled(bench: &Bench, manager: LogManager) -> LogManager {
    for partition in 0..3 {
        let log =
            manager.create_partition(&orders(partition), Some(TOPIC_ID), None, bench.config(&[]).defaults).unwrap();
        assert!(log.may_be_incomplete(), "a new log may replace a lost one");
        log.confirm_complete();
        (0..20).for_each(|_| append(&manager, partition, 1, 0, None));
        log.set_high_watermark(20);
    }
    manager
}

fn incomplete(manager: &LogManager) -> [bool; 3] {
    [0, 1, 2].map(|partition| manager.get(&orders(partition)).unwrap().may_be_incomplete())
}

fn restart(bench: &Bench, manager: LogManager, meanwhile: impl FnOnce()) -> LogManager {
    assert!(manager.shutdown_clean(None).is_empty());
    drop(manager);
    meanwhile();
    bench.open(&["a"]).0
}

fn segments(bench: &Bench, partition: &str) -> Vec<std::path::PathBuf> {
    crate::support::files_with_extension(&bench.path("a").join(partition), "log")
}

#[test]
fn a_clean_shutdown_does_not_hide_an_earlier_crash() {
    let bench = Bench::new();
    let manager = restart(&bench, filled(&bench, bench.open(&["a"]).0), || ());
    assert_eq!(incomplete(&manager), [false; 3]);
    drop(manager);
    let manager = bench.open(&["a"]).0;
    assert_eq!(incomplete(&manager), [true; 3]);

    manager.get(&orders(1)).unwrap().confirm_complete();
    let manager = restart(&bench, manager, || ());
    assert_eq!(incomplete(&manager), [true, false, true]);
    let manager = restart(&bench, manager, || std::fs::write(bench.path("a/kedge-incomplete-logs"), [0; 9]).unwrap());
    assert_eq!(incomplete(&manager), [true; 3]);

    manager.partitions().iter().for_each(|(_, log)| log.confirm_complete());
    assert_eq!(incomplete(&restart(&bench, manager, || ())), [false; 3]);
    assert!(!bench.path("a/kedge-incomplete-logs").exists());
}

#[test]
fn a_loss_after_a_clean_shutdown_is_noticed() {
    let bench = Bench::new();
    let manager = restart(&bench, filled(&bench, bench.open(&["a"]).0), || {
        let last = segments(&bench, "orders-0").pop().unwrap();
        std::fs::write(&last, vec![0; last.metadata().unwrap().len() as usize]).unwrap();
        std::fs::remove_file(segments(&bench, "orders-1").pop().unwrap()).unwrap();
    });
    assert_eq!(incomplete(&manager), [true, true, false]);
}

#[test]
fn recovery_drops_an_epoch_without_records_that_later_records_contradict() {
    let bench = Bench::new();
    let manager = filled(&bench, bench.open(&["a"]).0);
    manager.get(&orders(0)).unwrap().assign_leader_epoch(7);
    let manager = restart(&bench, manager, || ());
    append(&manager, 0, 1, 6, None);
    drop(manager);
    assert_eq!(bench.open(&["a"]).0.get(&orders(0)).unwrap().leader_epochs(), [(0, 0), (6, 20)]);
}

fn saved(bench: &Bench) -> Vec<String> {
    bench.names("a").into_iter().filter(|name| name.ends_with(".truncated.log")).collect()
}

#[test]
fn every_truncated_byte_is_saved_with_or_without_hard_links() {
    let read = |paths: Vec<std::path::PathBuf>| -> Vec<u8> {
        paths.iter().flat_map(|it| std::fs::read(it).unwrap()).collect()
    };
    for (has_links, end_offset) in [true, false].into_iter().flat_map(|links| (0..20).map(move |end| (links, end))) {
        let bench = Bench::fast();
        let manager = filled(&bench, if has_links { bench.open(&["a"]).0 } else { bench.open_faulty(&["a"]).0 });
        let before = read(segments(&bench, "orders-0"));
        let files = manager.get(&orders(0)).unwrap().truncate_and_save(end_offset).unwrap();
        assert!(files[0].ends_with(format!("{end_offset:020}.orders-0.{START_MS}.truncated.log")), "{files:?}");
        let kept = read(segments(&bench, "orders-0"));
        // Later appends must not reach a file that is shared with the log.
        (0..10).for_each(|_| append(&manager, 0, 2, 1, None));
        assert_eq!([kept, read(files)].concat(), before, "truncated to {end_offset}");
    }
}

#[test]
fn nothing_is_truncated_if_it_cannot_be_saved() {
    let bench = Bench::new();
    let (manager, file_system) = bench.open_faulty(&["a"]);
    let log = filled(&bench, manager).get(&orders(0)).unwrap();
    file_system.faults.refuse_to_create(Some("log"));
    assert!(!log.truncate_and_save(5).unwrap_err().is_storage());
    assert_eq!(log.log_end_offset(), 20);
}

#[test]
fn truncated_records_expire_by_time_and_by_size() {
    let bench = Bench::new();
    let manager = filled(&bench, bench.open(&["a"]).0);
    for partition in 0..3 {
        manager.get(&orders(partition)).unwrap().truncate_and_save(19).unwrap();
        bench.clock.advance(1_000);
    }
    let manager = restart(&bench, manager, || ());
    let files = saved(&bench);
    let file_bytes = bench.path("a").join(&files[0]).metadata().unwrap().len() as i64;
    for (retention_ms, retention_bytes, kept) in
        [(-1, -1, 3), (3_000, 3 * file_bytes, 3), (2_999, -1, 2), (-1, file_bytes, 1)]
    {
        assert!(manager.truncated_records_pass(TruncatedRetention { retention_ms, retention_bytes }).is_empty());
        assert_eq!(saved(&bench), files[3 - kept..]);
    }
}

#[test]
fn a_removed_replica_is_not_deleted_because_its_marker_is_damaged() {
    let bench = Bench::new();
    let manager = filled(&bench, bench.open(&["a"]).0);
    manager.remove_and_keep(&orders(0)).unwrap();
    let directory = manager.removed_logs()[0].directory();
    let marker = directory.join("kedge-removed-replica");
    let damaged = std::fs::read_to_string(&marker).unwrap().replace("orders 0 20", "orders 0 10");
    let manager = restart(&bench, manager, || std::fs::write(&marker, damaged).unwrap());
    bench.clock.advance(3_600_000);
    manager.deletion_pass().unwrap();
    assert_eq!((manager.removed_logs().len(), directory.exists()), (0, true));
}

#[test]
fn a_removed_replica_has_lost_nothing_after_a_restart() {
    let bench = Bench::new();
    let manager = filled(&bench, bench.open(&["a"]).0);
    manager.remove_and_keep(&orders(0)).unwrap();
    let log = restart(&bench, manager, || ()).removed_logs().remove(0);
    assert_eq!((log.log_end_offset(), log.directory().join("kedge-lost-records.deleted").exists()), (20, false));
}
