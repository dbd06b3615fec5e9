//! What an old Apache Kafka has left, and what is left for it.

use std::time::Duration;

use bytes::Bytes;
use kedge_log::{CleanerMemory, MetaProperties, OsFileSystem, PartitionLog};
use kedge_protocol::batch::{BatchBuilder, BatchIter, Compression, down_convert, recompress};

use super::{Bench, START_MS, append, old_messages, orders};
use crate::support::CreateWithDefaults;

const LIMIT_BYTES: usize = 1 << 20;

/// Format, offset and timestamp of each record that a reader gets from `from` on.
fn read(log: &PartitionLog, mut from: i64) -> Vec<(i8, i64, i64)> {
    let mut seen = Vec::new();
    while from < log.log_end_offset() {
        let bytes = log.read(from, LIMIT_BYTES, i64::MAX, true).unwrap().read_bytes().unwrap();
        for batch in BatchIter::of_any_format(&bytes).map(Result::unwrap) {
            let unpacked = batch.unpack(LIMIT_BYTES).unwrap();
            let records = unpacked.records().map(Result::unwrap).filter(|record| record.record_offset >= from);
            seen.extend(records.map(|record| (batch.header.magic, record.record_offset, record.timestamp_ms)));
            from = batch.header.next_offset();
        }
    }
    seen
}

/// A message of format v1 that wraps one for each of these one-letter keys.
fn wrapped(first_offset: i64, keys: &str) -> Bytes {
    let mut batch = BatchBuilder::new(first_offset);
    for (key, offset) in keys.bytes().zip(first_offset..) {
        batch.append(START_MS + offset, Some(&[key]), Some(b"value"), &[]);
    }
    let (batch, mut old) = (recompress(&batch.build(), Compression::Snappy, LIMIT_BYTES).unwrap(), Vec::new());
    down_convert(&BatchIter::new(&batch).next().unwrap().unwrap(), (1, 0), &mut old).unwrap();
    old.into()
}

#[test]
fn a_batch_whose_magic_was_flipped_to_an_old_one_is_cut_as_damage() {
    for magic in [0, 1] {
        let bench = Bench::new();
        let path = bench.path("d1/orders-0/00000000000000000000.log");
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        append(&bench.open(&["d1"]).0, 0, 2, 5, None);
        let whole = std::fs::read(&path).unwrap();
        let mut damaged = [&whole[..], &whole].concat();
        damaged[whole.len() + 7] = 2;
        damaged[whole.len() + 16] = magic;
        std::fs::write(&path, &damaged).unwrap();
        assert_eq!(bench.open(&["d1"]).1.bytes_truncated, whole.len() as u64);
    }
}

#[test]
fn formats_stand_side_by_side_after_a_stop_and_after_a_crash() {
    for is_clean in [true, false] {
        let bench = Bench::new();
        let path = bench.path("d1/orders-0/00000000000000000000.log");
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, [&old_messages(0, 0, 8), &wrapped(8, "abc")[..]].concat()).unwrap();
        let (manager, _) = bench.open(&["d1"]);
        append(&manager, 0, 2, 5, None);
        let log = manager.get(&orders(0)).unwrap();
        // From a leader whose `message.format.version` is old.
        log.append_as_follower(&old_messages(1, 13, 2).into()).unwrap();
        assert_eq!(log.latest_leader_epoch(), None, "epoch 5 does not go on");
        let written = std::fs::read(&path).unwrap();
        if is_clean {
            assert!(manager.shutdown_clean(None).is_empty());
        } else {
            std::fs::write(&path, [&written, &old_messages(1, 15, 1)[..30]].concat()).unwrap();
        }
        drop((manager, log));

        let (manager, _) = bench.open(&["d1"]);
        assert_eq!(std::fs::read(&path).unwrap(), written);
        let log = manager.get(&orders(0)).unwrap();
        let formats = [0, 0, 0, 0, 0, 0, 0, 0, 1, 1, 1, 2, 2, 1, 1];
        for from in 0..15 {
            let seen: Vec<(i8, i64)> = read(&log, from).into_iter().map(|(magic, offset, _)| (magic, offset)).collect();
            assert_eq!(seen, formats.into_iter().zip(0..).skip(from as usize).collect::<Vec<_>>());
        }
        assert_eq!(log.offset_for_timestamp(START_MS + 9).unwrap().unwrap().record_offset, 9);
    }
}

#[test]
fn what_the_cleaner_changes_becomes_a_batch_with_the_same_offsets_and_timestamps() {
    let bench = Bench::new();
    let mut config = bench.config(&["d1"]);
    config.defaults.cleanup_compact = true;
    let (manager, _) = bench.try_open(config).unwrap();
    let log = manager.create_with_defaults(&orders(0), None, None).unwrap();
    for (first_offset, keys) in [(0, "abcd"), (4, "ac")] {
        log.append_as_follower(&wrapped(first_offset, keys)).unwrap();
    }
    log.set_high_watermark(6);
    log.roll().unwrap();
    manager.clean_filthiest(CleanerMemory::default(), &|_| Duration::ZERO).unwrap().1.unwrap();
    assert_eq!(
        read(&log, 0),
        [(2, 1), (2, 3), (1, 4), (1, 5)].map(|(magic, offset)| (magic, offset, START_MS + offset))
    );
}

#[test]
fn directory_ids_and_strays_are_hidden_from_old_apache_kafka() {
    let bench = Bench::new();
    let (manager, _) = bench.open(&["d1", "d2"]);
    manager.write_meta_properties(&MetaProperties { node_id: Some(1), ..Default::default() }, true).unwrap();
    let as_java_reads =
        |dir| kedge_log::parse_properties(&std::fs::read_to_string(bench.path(dir).join("meta.properties")).unwrap());
    let own = MetaProperties::read(&OsFileSystem, &bench.path("d1")).unwrap();
    manager.keep_for_old_kafka(true).unwrap();
    assert_eq!(as_java_reads("d1"), as_java_reads("d2"));
    assert_eq!(MetaProperties::read(&OsFileSystem, &bench.path("d1")).unwrap(), own);
    manager.create_with_defaults(&orders(0), None, None).unwrap();
    assert!(manager.mark_stray(&orders(0)).unwrap().starts_with(bench.path("d1/__kedge_strays-0")));
    manager.keep_for_old_kafka(false).unwrap();
    assert!(as_java_reads("d1").contains_key("directory.id"));
    assert!(manager.shutdown_clean(None).is_empty());
    drop(manager);

    let (manager, report) = bench.open(&["d1", "d2"]);
    assert_eq!((report.partitions_count, manager.was_left_by_old_kafka()), (0, false));
    drop(manager);
    std::fs::write(bench.path("d2/.kafka_cleanshutdown"), "").unwrap();
    assert!(bench.open(&["d1", "d2"]).0.was_left_by_old_kafka());
}
