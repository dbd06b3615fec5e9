//! A replica on its way to another log directory: what is copied, and what a crash leaves.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use kedge_log::{CleanerMemory, LogManager, PartitionLog};

use super::{Bench, TOPIC_ID, append, orders, scrub::change};
use crate::support::{CreateWithDefaults, Random, batch, interrupt_after, lose_power, of_client};

/// All of it, from its first record on.
fn content(log: &PartitionLog) -> Vec<Bytes> {
    let (mut offset, mut content) = (log.log_start_offset(), Vec::new());
    while offset < log.log_end_offset() {
        let bytes = log.read(offset, 1, i64::MAX, true).unwrap().read_bytes().unwrap();
        let view = kedge_protocol::batch::BatchIter::new(&bytes).next().unwrap().unwrap();
        offset = view.header.next_offset();
        content.push(Bytes::copy_from_slice(view.bytes));
    }
    content
}

fn move_to(manager: &LogManager, dir: usize) -> kedge_log::Result<()> {
    manager.create_future(&orders(0), manager.dirs()[dir].directory_id)?;
    while let Some(future) = manager.future_log(&orders(0)) {
        let source = manager.get(&orders(0)).unwrap();
        while future.follow(&source, 300)? > 0 {}
        manager.promote_future(&orders(0))?;
    }
    Ok(())
}

#[test]
fn a_crash_between_any_two_changes_loses_nothing() {
    let dirs = ["d1", "d2"];
    for changes in 0.. {
        let bench = Bench::fast();
        let (manager, files) = bench.open_faulty(&dirs);
        let log = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
        for leader_epoch in [0, 0, 1, 3, 3, 3] {
            append(&manager, 0, 4, leader_epoch, None);
        }
        log.set_high_watermark(24);
        log.flush().unwrap();
        let before = (content(&log), log.leader_epochs());
        files.faults.die_after(changes);
        let moved = move_to(&manager, 1);
        let has_died = files.faults.never_fail();
        assert!(moved.is_ok() || has_died, "{changes}: {moved:?}");
        drop((log, manager));
        lose_power(&files, &mut Random::new(changes as u64));

        let (manager, _) = bench.open(&dirs);
        let log = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
        assert_eq!((content(&log), log.leader_epochs()), before, "{changes}");
        move_to(&manager, 1).unwrap();
        bench.clock.advance(60_000);
        manager.deletion_pass().unwrap();
        let held =
            |dir: &str| bench.names(dir).into_iter().filter(|name| name.starts_with("orders")).collect::<Vec<_>>();
        assert_eq!((held("d1"), held("d2")), (vec![], vec!["orders-0".to_owned()]), "{changes}");
        assert_eq!(content(&manager.get(&orders(0)).unwrap()), before.0, "{changes}");
        if !has_died {
            assert!(changes > 20, "{changes}");
            break;
        }
    }
}

#[test]
fn a_copy_that_is_too_damaged_to_be_truncated_starts_again() {
    let bench = Bench::fast();
    let (manager, _) = bench.open(&["d1", "d2"]);
    let source = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
    (0..3).for_each(|_| append(&manager, 0, 4, 0, None));
    manager.create_future(&orders(0), manager.dirs()[1].directory_id).unwrap();
    let future = manager.future_log(&orders(0)).unwrap();
    while future.follow(&source, 300).unwrap() > 0 {}
    change(&future.directory().join("00000000000000000000.log"), |bytes| bytes[6] ^= 1);
    source.truncate_to(8).unwrap();
    let expected = content(&source);
    move_to(&manager, 1).unwrap();
    assert_eq!(content(&manager.get(&orders(0)).unwrap()), expected);
}

/// The move renames the directory in which these files wait for their removal.
#[test]
fn segments_that_are_deleted_during_a_move_leave_no_files() {
    let bench = Bench::fast();
    let (manager, _) = bench.open(&["d1", "d2"]);
    let source = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
    (0..12).for_each(|_| append(&manager, 0, 4, 0, None));
    source.set_high_watermark(48);
    manager.create_future(&orders(0), manager.dirs()[1].directory_id).unwrap();
    let future = manager.future_log(&orders(0)).unwrap();
    while future.follow(&source, 300).unwrap() > 0 {}
    for log in [&source, &future] {
        log.advance_log_start_offset(40).unwrap();
        assert!(log.apply_retention().unwrap() > 0);
    }
    manager.promote_future(&orders(0)).unwrap().unwrap();
    let deleted = || Vec::from_iter(bench.names("d2/orders-0").into_iter().filter(|name| name.ends_with(".deleted")));
    assert!(deleted().iter().any(|name| name.ends_with(".log.deleted")));

    bench.clock.advance(60_000);
    manager.deletion_pass().unwrap();
    assert_eq!(deleted(), ["00000000000000000000.epoch-0.deleted", "kedge-start-40.deleted"]);
    assert!(!bench.names("d1").iter().any(|name| name.starts_with("orders")));
}

/// The source is led, cut, led anew and shortened from its start, between steps and in the middle of them.
#[test]
fn a_copy_ends_as_its_source_whatever_befalls_that() {
    for seed in 0..150 {
        let (bench, mut rng) = (Bench::fast(), Random::new(seed));
        let (manager, _) = bench.open(&["d1", "d2"]);
        let source = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
        manager.create_future(&orders(0), manager.dirs()[1].directory_id).unwrap();
        let future = manager.future_log(&orders(0)).unwrap();
        let mut leader_epoch = 0;
        for _ in 0..60 {
            match rng.below(10) {
                0..5 => append(&manager, 0, 1 + rng.below(4), leader_epoch, None),
                5 => {
                    leader_epoch += 1;
                    let cut = cut(&source, rng.below(8) as i64, leader_epoch);
                    if rng.percent(50) { interrupt_after(rng.below(6) as u32, cut) } else { cut() }
                }
                6 => {
                    source.set_high_watermark(source.log_end_offset() - rng.below(4) as i64);
                    let start_offset = source.log_start_offset() + rng.below(5) as i64;
                    source.advance_log_start_offset(start_offset.min(source.high_watermark())).unwrap();
                }
                _ => {
                    // An interrupted look is taken anew.
                    let _ = future.follow(&source, 1 + rng.below(600) as usize);
                }
            }
        }
        interrupt_after(u32::MAX, || ());
        while future.follow(&source, 500).unwrap() > 0 {}
        let moved = manager.promote_future(&orders(0)).unwrap().unwrap_or_else(|| panic!("seed {seed}: not caught up"));
        assert_eq!(content(&moved), content(&source), "seed {seed}");
        assert_eq!(moved.leader_epochs(), source.leader_epochs(), "seed {seed}");
        assert_eq!(moved.log_start_offset(), source.log_start_offset(), "seed {seed}");
    }
}

/// Cuts the end off and writes something else there, as a new leader has it.
fn cut(log: &Arc<PartitionLog>, records: i64, leader_epoch: i32) -> impl FnOnce() + 'static {
    let log = log.clone();
    move || {
        log.truncate_to((log.log_end_offset() - records).max(log.log_start_offset())).unwrap();
        for _ in 0..3 {
            log.append_as_leader(&batch(super::START_MS, 1, 5, None), of_client(leader_epoch)).unwrap();
        }
    }
}

#[test]
fn what_is_on_its_way_is_not_cleaned_and_a_second_target_takes_the_place_of_the_first() {
    let bench = Bench::new();
    let mut config = bench.config(&["d1", "d2", "d3"]);
    (config.defaults.cleanup_compact, config.defaults.min_cleanable_dirty_ratio) = (true, 0.3);
    let (manager, _) = bench.try_open(config).unwrap();
    let log = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
    (0..20).for_each(|_| append(&manager, 0, 4, 0, None));
    log.set_high_watermark(80);
    log.roll().unwrap();
    let clean =
        || manager.clean_filthiest(CleanerMemory::default(), &|_| Duration::ZERO).map(|(_, result)| result.is_ok());
    let ids: Vec<_> = manager.dirs().iter().map(|dir| dir.directory_id).collect();
    manager.create_future(&orders(0), ids[1]).unwrap();
    assert_eq!(clean(), None);
    manager.create_future(&orders(0), ids[2]).unwrap();
    assert_eq!(manager.future_directory_id_of(&orders(0)), Some(ids[2]));
    manager.create_future(&orders(0), ids[0]).unwrap();
    assert_eq!(manager.future_log(&orders(0)).map(|_| ()), None, "it is there already");
    assert_eq!(clean(), Some(true));
    move_to(&manager, 1).unwrap();
    assert_eq!(clean(), None, "how far it was cleaned is known in the new directory");
}
