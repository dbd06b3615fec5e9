//! Stray and removed logs, as a repair reads them.

use std::fs;

use kedge_protocol::batch::BatchIter;

use super::{
    scrub::{change, files, read, start, written},
    *,
};
use crate::support::files_with_extension;

#[test]
fn a_stray_log_is_opened_only_on_request_and_keeps_its_high_watermark() {
    for is_hidden in [false, true] {
        let bench = written();
        let replica = start(&bench);
        let (records, high_watermark) = (read(&replica.log, 0).unwrap(), replica.log.high_watermark());
        replica.manager.keep_for_old_kafka(is_hidden).unwrap();
        let path = replica.manager.mark_stray(&orders(0)).unwrap();
        drop(replica);
        let index = files_with_extension(&path, "index").remove(0);
        fs::remove_file(&index).unwrap();

        let (manager, _) = bench.open(&["d1"]);
        assert_eq!(manager.stray_partitions(), [(orders(0), TOPIC_ID)]);
        assert!(manager.open_strays(&orders(0), Uuid::ONE).unwrap().is_empty() && !index.exists());
        let log = manager.open_strays(&orders(0), TOPIC_ID).unwrap().remove(0);
        assert_eq!((read(&log, 0).unwrap(), log.high_watermark()), (records, high_watermark));
        assert!(manager.partitions().is_empty() && manager.removed_logs().is_empty());

        fs::remove_dir_all(&path).unwrap();
        assert!(manager.open_strays(&orders(0), TOPIC_ID).unwrap().is_empty());
        assert!(manager.stray_partitions().is_empty() && !path.exists());
    }
}

#[test]
fn a_name_that_was_cut_does_not_pass_for_another_partition() {
    let bench = Bench::new();
    let (manager, _) = bench.open(&["d1"]);
    let name = TopicPartition::new("t".repeat(214), 12);
    manager.create_with_defaults(&name, Some(TOPIC_ID), None).unwrap();
    let path = manager.mark_stray(&name).unwrap();
    assert!(path.to_string_lossy().contains("t-1."));
    drop(manager);
    assert_eq!(bench.open(&["d1"]).0.stray_partitions(), [(name, TOPIC_ID)]);
    fs::remove_file(path.join("kedge-removed-replica")).unwrap();
    assert_eq!(bench.open(&["d1"]).0.stray_partitions(), []);
}

/// Apache Kafka's stray log has neither a recovery point nor a high watermark, so all of it could pass for a torn write.
#[test]
fn a_log_that_is_taken_as_synced_keeps_the_batches_after_its_damage() {
    let content = |dir: &Path| Vec::from_iter(files_with_extension(dir, "log").iter().map(|it| fs::read(it).unwrap()));
    let positions = |bytes: &Vec<u8>| Vec::from_iter(BatchIter::new(bytes).map(|batch| batch.unwrap().position));
    let prepared = || {
        let bench = written();
        let replica = start(&bench);
        (0..3).for_each(|_| append(&replica.manager, 0, 1, 9, None));
        assert!(replica.manager.shutdown_clean(None).is_empty());
        bench
    };
    let segments = Vec::from_iter(content(&prepared().path("d1/orders-0")).iter().map(positions));
    assert!(segments.last().unwrap().len() > 2);
    let batches = segments.iter().enumerate().flat_map(|(segment, all)| all.iter().map(move |it| (segment, *it)));
    let batches = Vec::from_iter(batches);
    for (segment, position) in &batches {
        let bench = prepared();
        change(&files(&bench, "log")[*segment], |bytes| bytes[position + 65] ^= 1);
        let before = content(&bench.path("d1/orders-0")).concat();
        let path = bench.path(&format!("d1/orders-0.{}-stray", "0".repeat(32)));
        fs::rename(bench.path("d1/orders-0"), &path).unwrap();

        assert_eq!(bench.open(&["d1"]).0.open_strays(&orders(0), TOPIC_ID).unwrap().len(), 1);
        // A log cannot end with damage, so its last batch is saved and cut.
        let is_last = batches.last() == Some(&(*segment, *position));
        let is_saved = bench.names("d1").iter().any(|name| name.ends_with(".truncated.log"));
        assert_eq!(
            (content(&path).concat() != before, is_saved),
            (is_last, is_last),
            "segment {segment}, byte {position}"
        );
    }
}

#[test]
fn a_log_that_is_taken_as_synced_has_lost_records_only_below_its_high_watermark() {
    for (is_committed, has_lost_records) in [(false, false), (true, true)] {
        let bench = written();
        let replica = start(&bench);
        append(&replica.manager, 0, 1, 9, None);
        if is_committed {
            replica.log.set_high_watermark(i64::MAX);
        }
        let last_batch = read(&replica.log, replica.log.log_end_offset() - 1).unwrap();
        replica.manager.remove_and_keep(&orders(0)).unwrap();
        let path = replica.log.directory();
        drop(replica);
        let last_segment = files_with_extension(&path, "log").pop().unwrap();
        change(&last_segment, |bytes| bytes.truncate(bytes.len() - last_batch.len()));

        assert_eq!(bench.open(&["d1"]).0.removed_logs().len(), 1);
        assert_eq!(path.join("kedge-lost-records.deleted").exists(), has_lost_records);
    }
}
