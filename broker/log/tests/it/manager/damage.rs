//! Damaged files: they cost at most their own replica, are left as they are, and never cause a panic.

use std::{collections::BTreeMap, path::Path, path::PathBuf, time::Duration};

use kedge_log::{CleanerMemory, LogConfig, LogManager, PartitionLog};
use kedge_protocol::{ErrorCode, batch::BatchIter};

use super::{Bench, START_MS, TOPIC_ID, append, orders};
use crate::support::{CreateWithDefaults, batch, configure_all, files_with_extension, of_client};

/// Of four records each, so every log ends at offset 40.
const BATCHES: i32 = 10;

/// Two partitions with several segments each, in these directories, after a clean shutdown.
fn stopped_cleanly(dirs: &[&str]) -> Bench {
    let bench = Bench::fast();
    let (manager, _) = bench.open(dirs);
    for partition in 0..2 {
        let log = manager.create_with_defaults(&orders(partition), Some(TOPIC_ID), None).unwrap();
        (0..BATCHES).for_each(|index| append(&manager, partition, 4, 1, Some((7, 0, index * 4))));
        log.set_high_watermark(36);
        log.advance_log_start_offset(2).unwrap();
        assert!(log.segment_base_offsets().len() >= 3);
    }
    assert!(manager.shutdown_clean(None).is_empty());
    bench
}

/// Every file below a directory, with its content.
fn files_in(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for path in std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            files.extend(files_in(&path));
        } else {
            files.insert(path.clone(), std::fs::read(path).unwrap());
        }
    }
    files
}

fn zero_from(path: &Path, position: usize) {
    let mut bytes = std::fs::read(path).unwrap();
    bytes[position..].fill(0);
    std::fs::write(path, bytes).unwrap();
}

#[test]
fn damage_below_the_producer_snapshot_stops_neither_a_start_nor_a_truncation() {
    let bench = stopped_cleanly(&["d1"]);
    zero_from(&bench.path("d1/orders-0/00000000000000000000.log"), 100);
    let (manager, _) = bench.open(&["d1"]);
    let log = manager.get(&orders(0)).unwrap();
    assert!(log.truncate_to(36).unwrap());
    append(&manager, 0, 4, 2, Some((7, 0, 36)));
    assert_eq!(log.log_end_offset(), 40);
}

#[test]
fn a_truncation_into_a_damaged_segment_changes_nothing() {
    let bench = stopped_cleanly(&["d1"]);
    zero_from(&bench.path("d1/orders-0/00000000000000000000.log"), 100);
    let (manager, _) = bench.open(&["d1"]);
    let log = manager.get(&orders(0)).unwrap();
    let error = log.truncate_to(8).unwrap_err();
    assert!(!error.is_storage() && error.to_string().contains("is corrupt"), "{error}");
    assert_eq!((log.is_offline(), log.log_end_offset(), log.high_watermark()), (false, 40, 36));
    assert!(manager.shutdown_clean(None).is_empty());
}

#[test]
fn a_log_that_cannot_be_opened_is_kept_as_it_is_and_the_others_are_served() {
    let unreadable_topic_id = |directory: &Path| zero_from(&directory.join("partition.metadata"), 0);
    let unreadable_epochs = |directory: &Path| {
        std::fs::remove_file(directory.join("leader-epoch-checkpoint")).unwrap();
        zero_from(&directory.join("00000000000000000000.log"), 100);
    };
    for damage in [unreadable_topic_id, unreadable_epochs] {
        let bench = stopped_cleanly(&["d1"]);
        let directory = bench.path("d1/orders-0");
        let intact = files_in(&directory);
        damage(&directory);
        let damaged = files_in(&directory);
        for _start in 0..2 {
            let (manager, report) = bench.open(&["d1"]);
            assert_eq!((report.partitions_count, report.offline_dirs.len()), (1, 0));
            let error = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).err().unwrap();
            assert_eq!((error.error_code(), error.is_storage()), (ErrorCode::KAFKA_STORAGE_ERROR, false));
            append(&manager, 1, 4, 1, None);
            assert!(manager.shutdown_clean(None).is_empty());
            assert!(files_in(&directory) == damaged);
            assert!(bench.path("d1/.kafka_cleanshutdown").exists(), "the other logs need no recovery");
        }
        intact.iter().for_each(|(path, bytes)| std::fs::write(path, bytes).unwrap());
        let (manager, _) = bench.open(&["d1"]);
        let log = manager.get(&orders(0)).unwrap();
        let offsets = (log.log_start_offset(), log.high_watermark(), log.recovery_point(), log.log_end_offset());
        assert_eq!(offsets, (2, 36, 40, 40), "the checkpoints have kept its offsets");
    }
}

#[test]
fn a_log_that_could_not_be_recovered_is_not_marked_as_clean() {
    let bench = stopped_cleanly(&["d1"]);
    std::fs::remove_file(bench.path("d1/.kafka_cleanshutdown")).unwrap();
    zero_from(&bench.path("d1/orders-0/partition.metadata"), 0);
    assert!(bench.open(&["d1"]).0.shutdown_clean(None).is_empty());
    assert!(!bench.path("d1/.kafka_cleanshutdown").exists());
}

#[test]
fn a_damaged_future_log_does_not_cost_the_replica() {
    let bench = stopped_cleanly(&["d1", "d2"]);
    let future = bench.path(&format!("d2/orders-0.{}-future", "0".repeat(32)));
    std::fs::create_dir(&future).unwrap();
    std::fs::write(future.join("partition.metadata"), [0; 43]).unwrap();
    let (manager, _) = bench.open(&["d1", "d2"]);
    assert_eq!(manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap().log_end_offset(), 40);
    assert!(!future.exists());
}

#[test]
fn an_unreadable_high_watermark_checkpoint_costs_no_log() {
    let bench = stopped_cleanly(&["d1", "d2"]);
    zero_from(&bench.path("d1/replication-offset-checkpoint"), 0);
    let (manager, report) = bench.open(&["d1", "d2"]);
    assert!(report.offline_dirs.is_empty());
    assert_eq!([0, 1].map(|index| manager.get(&orders(index)).unwrap().log_end_offset()), [40, 40]);
}

/// The CRC does not cover a batch's offset, length and leader epoch.
#[test]
fn no_flipped_bit_outside_the_crc_causes_a_panic() {
    let bench = stopped_cleanly(&["d1"]);
    std::fs::remove_dir_all(bench.path("d1/orders-1")).unwrap();
    let intact = files_in(&bench.path("d1"));
    for segment in files_with_extension(&bench.path("d1/orders-0"), "log") {
        let positions: Vec<usize> = BatchIter::new(&intact[&segment]).map(|batch| batch.unwrap().position).collect();
        // As the byte in the header, and the bit in it.
        let bits = [(0, 6), (3, 0), (4, 7), (6, 0), (7, 2), (7, 5), (8, 6), (11, 3), (12, 7), (12, 6), (15, 0)];
        for (position, (byte, bit)) in
            [positions[0], positions[positions.len() - 1]].into_iter().flat_map(|it| bits.map(|bit| (it, bit)))
        {
            for is_clean in [true, false] {
                println!("{} byte {position}+{byte} bit {bit} clean {is_clean}", segment.display());
                std::fs::remove_dir_all(bench.path("d1")).unwrap();
                std::fs::create_dir_all(bench.path("d1/orders-0")).unwrap();
                let mut files = intact.clone();
                files.get_mut(&segment).unwrap()[position + byte] ^= 1 << bit;
                files.retain(|path, _| is_clean || !path.ends_with(".kafka_cleanshutdown"));
                files.iter().for_each(|(path, bytes)| std::fs::write(path, bytes).unwrap());
                let (manager, report) = bench.open(&["d1"]);
                assert_eq!(report.offline_dirs, []);
                if let Some(log) = manager.get(&orders(0)) {
                    use_in_every_way(&manager, &log);
                    assert!(!log.is_offline());
                }
            }
        }
    }
}

/// Any of this may fail, but not as if the disk had.
fn use_in_every_way(manager: &LogManager, log: &PartitionLog) {
    let check =
        |error: Option<kedge_log::LogError>| assert!(!error.as_ref().is_some_and(|it| it.is_storage()), "{error:?}");
    for offset in [2, 13, 39] {
        check(log.read(offset, 1 << 20, i64::MAX, true).err());
        check(log.read_committed(offset, 1 << 20, log.last_stable_offset(), true).err());
        check(log.offset_for_timestamp(START_MS + offset).err());
    }
    check(log.offset_of_max_timestamp().err());
    configure_all(manager, &LogConfig { cleanup_compact: true, index_interval_bytes: 1, ..manager.defaults() });
    check(log.clean(None, CleanerMemory::default(), &|_| true).err());
    check(manager.clean_filthiest(CleanerMemory::default(), &|_| Duration::ZERO).and_then(|(_, it)| it.err()));
    for end_offset in [38, 20, 6] {
        check(log.append_as_leader(&batch(START_MS, 4, 20, None), of_client(2)).err());
        check(log.truncate_to(end_offset).err());
    }
    check(log.apply_retention().err());
    manager.shutdown_clean(None).into_iter().for_each(|error| check(Some(error)));
}

#[test]
fn damage_that_a_truncation_meets_half_way_does_not_count_as_a_failed_disk() {
    let bench = Bench::new();
    let mut config = bench.config(&["d1"]);
    config.defaults.segment_bytes = 1 << 20;
    let (manager, _) = bench.try_open(config).unwrap();
    let log = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
    // With equal timestamps, the newest record is in the first batch, and the search for a newer one begins there.
    for _ in 0..BATCHES {
        log.append_as_leader(&batch(START_MS, 4, 20, None), of_client(1)).unwrap();
    }
    log.set_high_watermark(40);
    log.advance_log_start_offset(24).unwrap();
    let path = bench.path("d1/orders-0/00000000000000000000.log");
    let mut bytes = std::fs::read(&path).unwrap();
    bytes[..300].fill(0);
    std::fs::write(&path, bytes).unwrap();

    let first = log.truncate_to(32).unwrap_err();
    let second = log.truncate_to(28).unwrap_err();
    assert!(log.is_offline() && !first.is_storage() && !second.is_storage(), "{first}; {second}");
}
