//! Which log is cleaned, and when none is.

use std::time::Duration;

use kedge_log::{AppendOrigin, CleanerMemory, LogError, LogManager};
use kedge_protocol::Uuid;

use super::{Bench, TOPIC_ID, append, orders};
use crate::support::{CreateWithDefaults, batch};

/// A manager of three compacted partitions with some segments each.
fn compacted(bench: &Bench) -> LogManager {
    let mut config = bench.config(&["d1"]);
    (config.defaults.cleanup_compact, config.defaults.min_cleanable_dirty_ratio) = (true, 0.3);
    let (manager, _) = bench.try_open(config).unwrap();
    for partition in 0..3 {
        manager.create_with_defaults(&orders(partition), None, None).unwrap();
        append_stable(&manager, partition, 20);
    }
    manager
}

fn append_stable(manager: &LogManager, partition: i32, batches: usize) {
    (0..batches).for_each(|_| append(manager, partition, 4, 0, None));
    let log = manager.get(&orders(partition)).unwrap();
    log.set_high_watermark(log.log_end_offset());
    log.roll().unwrap();
}

#[test]
fn among_many_logs_a_cleaned_offset_waits_for_the_next_or_for_the_stop() {
    let bench = Bench::new();
    let manager = compacted(&bench);
    (3..100).for_each(|partition| drop(manager.create_with_defaults(&orders(partition), None, None).unwrap()));
    let checkpoint = || std::fs::read_to_string(bench.path("d1/cleaner-offset-checkpoint")).ok();
    manager.clean_filthiest(CleanerMemory::default(), &|_| Duration::ZERO).unwrap().1.unwrap();
    assert_eq!(checkpoint(), None);
    assert!(manager.shutdown_clean(None).is_empty());
    assert_eq!(checkpoint().as_deref(), Some("0\n1\norders 0 80\n"));
}

#[test]
fn the_filthiest_log_is_cleaned_first_and_one_that_cannot_be_is_left_alone() {
    let bench = Bench::new();
    let manager = compacted(&bench);
    let clean = || {
        let (partition, result) = manager.clean_filthiest(CleanerMemory::default(), &|_| Duration::ZERO)?;
        Some((
            partition.partition,
            result.map(|cleaned| cleaned.unwrap().cleaned_to).map_err(|error| error.to_string()),
        ))
    };
    let checkpoint = || std::fs::read_to_string(bench.path("d1/cleaner-offset-checkpoint")).unwrap();
    assert_eq!(clean(), Some((0, Ok(80))), "all of each is dirty, so the first is taken");
    append_stable(&manager, 0, 20);
    let damaged = bench.path("d1/orders-1/00000000000000000000.log");
    let mut bytes = std::fs::read(&damaged).unwrap();
    bytes[100] ^= 1;
    std::fs::write(&damaged, bytes).unwrap();
    let (partition, result) = clean().unwrap();
    assert!(partition == 1 && result.clone().unwrap_err().contains("CRC"), "{partition}: {result:?}");
    assert_eq!(clean(), Some((2, Ok(80))));
    assert_eq!(clean(), Some((0, Ok(160))));
    assert_eq!(clean(), None);
    assert_eq!(manager.cleaner_gauges().uncleanable_partitions, [(bench.path("d1"), 1)]);
    assert_eq!(checkpoint(), "0\n2\norders 0 160\norders 2 80\n");

    manager.get(&orders(0)).unwrap().truncate_to(120).unwrap();
    assert_eq!(checkpoint(), "0\n2\norders 0 120\norders 2 80\n", "what comes in the place of the rest is dirty");
    manager.delete(&orders(1)).unwrap();
    assert_eq!(manager.cleaner_gauges().uncleanable_partitions, [(bench.path("d1"), 0)]);
    drop(manager);
    let (manager, _) = bench.open(&["d1"]);
    assert_eq!(manager.get(&orders(2)).unwrap().log_end_offset(), 80);
}

#[test]
fn a_stop_does_not_wait_for_a_slow_cleaner() {
    let bench = Bench::new();
    let manager = compacted(&bench);
    let (resting, rests) = std::sync::mpsc::channel();
    std::thread::scope(|scope| {
        let cleaner = scope.spawn(|| {
            manager.clean_filthiest(CleanerMemory::default(), &|_| {
                resting.send(()).unwrap();
                Duration::from_secs(3_600)
            })
        });
        rests.recv().unwrap();
        assert!(manager.shutdown_clean(None).is_empty());
        assert!(matches!(cleaner.join().unwrap(), Some((_, Ok(None)))));
    });
    assert!(manager.clean_filthiest(CleanerMemory::default(), &|_| Duration::ZERO).is_none(), "and none begins");
}

#[test]
fn a_loaded_log_is_untouched_until_the_configs_of_its_topic_id_are_known() {
    let bench = Bench::new();
    let manager = compacted(&bench);
    manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
    assert!(manager.shutdown_clean(None).is_empty());
    let mut config = bench.config(&["d1"]);
    config.defaults = manager.defaults();
    drop(manager);
    bench.clock.advance(2 * config.defaults.retention_ms);

    let (manager, _) = bench.try_open(config).unwrap();
    let clean = || manager.clean_filthiest(CleanerMemory::default(), &|_| Duration::ZERO);
    assert!(manager.create_with_defaults(&orders(0), Some(Uuid::from_u128(999)), None).is_err());
    assert!(clean().is_none());
    assert!(matches!(manager.retention_pass(), (0, failures) if failures.is_empty()));
    let log = manager.get(&orders(0)).unwrap();
    let records = batch(0, 1, 1, None);
    assert!(matches!(log.check(&records, AppendOrigin::Client, true), Err(LogError::ConfigUnknown { .. })));
    assert!(matches!(log.append_as_follower(&records), Err(LogError::ConfigUnknown { .. })));

    manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
    assert!(matches!(clean(), Some((_, Ok(Some(_))))));
    manager.create_with_defaults(&orders(1), None, None).unwrap();
    manager.retention_pass();
    assert_eq!([1, 2].map(|partition| manager.get(&orders(partition)).unwrap().log_start_offset()), [80, 0]);
}
