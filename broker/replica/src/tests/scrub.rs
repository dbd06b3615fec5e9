//! Two brokers that repair each other's logs, over real sockets.

use std::{fs, path::PathBuf};

use kedge_log::{
    AppendOptions, CleanerMemory, LogConfig, PartitionLog,
    faulty_files::{BadSectors, FaultyFileSystem},
};
use kedge_protocol::{
    ApiKey,
    batch::{BatchIter, ControlType},
    scrub::{Action, ReplicaStatus, ScrubRequest},
};

use super::{
    replication::{Pair, TIMEOUT, apache_pair, led_by, pair, pair_started_by, until},
    *,
};
use crate::{AppendOrigin, PartitionFetch, Reader, Source, api::scrub::scrub};

const RECORDS: i64 = 20;

pub(super) fn log(pair: &Pair, index: usize) -> Arc<PartitionLog> {
    pair.brokers[index].manager.find(id(0)).unwrap().log()
}

/// Broker 1 leads, and both have one record in each batch.
async fn filled(pair: Pair) -> Pair {
    pair.learn_both(&led_by(1, 1, &[1, 2], 1));
    for offset in 0..RECORDS {
        assert_eq!(pair.append(0, &format!("value {offset:03}"), -1).await, Ok(offset));
    }
    until(|| log(&pair, 1).high_watermark() == RECORDS).await;
    pair
}

fn segments(log: &PartitionLog) -> Vec<PathBuf> {
    log.segment_base_offsets()
        .iter()
        .map(|base_offset| log.directory().join(format!("{base_offset:020}.log")))
        .collect()
}

pub(super) fn content(log: &PartitionLog) -> Vec<u8> {
    segments(log).iter().flat_map(|path| fs::read(path).unwrap_or_default()).collect()
}

/// Flips a bit in one byte of the batch with this offset.
pub(super) fn flip(log: &PartitionLog, offset: i64, byte: usize) {
    flip_bits(log, offset, byte, 1);
}

pub(super) fn flip_bits(log: &PartitionLog, offset: i64, byte: usize, bits: u8) {
    let (path, position) = segments(log)
        .into_iter()
        .find_map(|path| {
            let bytes = fs::read(&path).unwrap();
            let batch =
                BatchIter::new(&bytes).map_while(Result::ok).find(|batch| batch.header.base_offset == offset)?;
            Some((path, batch.position))
        })
        .unwrap();
    let mut bytes = fs::read(&path).unwrap();
    bytes[position + byte] ^= bits;
    fs::write(path, bytes).unwrap();
}

pub(super) const IN_VALUE: usize = 68;
/// Adds 256 to the offset.
pub(super) const IN_OFFSET: usize = 6;
pub(super) const IN_LOWEST_OFFSET_BYTE: usize = 7;
const IN_LEADER_EPOCH: usize = 14;

fn ask(pair: &Pair, index: usize, action: Action) -> ReplicaStatus {
    let context = RequestContext::for_test(ApiKey::KEDGE_SCRUB, 0);
    scrub(&pair.brokers[index].manager, &context, &ScrubRequest::new(action, Vec::new())).replicas.remove(0)
}

/// What `kedge scrub` does. Returns why the repair has failed on each of these brokers.
pub(super) async fn run_scrub(pair: &Pair, indexes: &[usize], then: Action) -> Vec<Option<String>> {
    let ask_all = |action| indexes.iter().map(|index| ask(pair, *index, action)).collect::<Vec<_>>();
    ask_all(Action::Start);
    until(|| ask_all(Action::Describe).iter().all(|status| status.pending_bytes().is_none())).await;
    ask_all(then);
    let has_ended =
        |it: &ReplicaStatus| it.pending_bytes().is_none() && (it.damage.is_empty() || it.repair_failure.is_some());
    until(|| ask_all(Action::Describe).iter().all(has_ended)).await;
    ask_all(Action::Describe).into_iter().map(|status| status.repair_failure).collect()
}

/// How many records a consumer gets at this offset.
fn consume(pair: &Pair, index: usize, fetch_offset: i64) -> Result<usize, ErrorCode> {
    let fetch = PartitionFetch {
        fetch_offset,
        log_start_offset: -1,
        current_leader_epoch: -1,
        last_fetched_epoch: -1,
        max_bytes: 1 << 20,
    };
    let reader = (Reader::Consumer { read_committed: false }, &Source::Any);
    let read = pair.brokers[index].manager.find(id(0))?.read(reader, &fetch, 1 << 20, true, false)?;
    Ok(BatchIter::new(&read.slice.unwrap().read_bytes().unwrap()).count())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicas_that_are_damaged_in_neighbouring_batches_repair_each_other() {
    for pair in [pair().await, apache_pair(11).await] {
        let pair = filled(pair).await;
        let intact = content(&log(&pair, 0));
        flip(&log(&pair, 0), 5, IN_VALUE);
        flip(&log(&pair, 0), 19, IN_OFFSET);
        flip(&log(&pair, 1), 6, 9);
        assert_eq!(run_scrub(&pair, &[0, 1], Action::Repair).await, [None, None]);
        assert!(content(&log(&pair, 0)) == intact && content(&log(&pair, 1)) == intact);
        assert_eq!(pair.append(0, "more", -1).await, Ok(RECORDS));
        until(|| pair.brokers.iter().all(|broker| broker.manager.gauges().damaged_partitions == 0)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_offset_between_two_damaged_batches_is_repaired_with_them() {
    for (damaged, wrong_offset) in [(&[9, 11][..], 11), (&[8, 9, 11], 9), (&[9, 11, 12], 11)] {
        let pair = filled(pair().await).await;
        let follower = log(&pair, 1);
        damaged.iter().for_each(|offset| flip(&follower, *offset, IN_VALUE));
        flip_bits(&follower, 10, IN_LOWEST_OFFSET_BYTE, 10 ^ wrong_offset);
        assert_eq!(run_scrub(&pair, &[1], Action::Repair).await, [None]);
        assert!(content(&follower) == content(&log(&pair, 0)), "{damaged:?}, and 10 changed to {wrong_offset}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_offset_that_is_no_batch_boundary_is_repaired_too() {
    let pair = filled(pair().await).await;
    let follower = log(&pair, 1);
    let options = AppendOptions { leader_epoch: 1, origin: kedge_log::AppendOrigin::Client, zstd_allowed: true };
    for _ in 0..4 {
        log(&pair, 0).append_as_leader(&batch(&["first value", "second value"]), options).unwrap();
    }
    assert_eq!(pair.append(0, "more", -1).await, Ok(28));
    [20, 24].into_iter().for_each(|offset| flip(&follower, offset, IN_VALUE));
    flip_bits(&follower, 22, IN_LOWEST_OFFSET_BYTE, 22 ^ 23);
    assert_eq!(run_scrub(&pair, &[1], Action::Repair).await, [None]);
    assert!(content(&follower) == content(&log(&pair, 0)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_that_no_replica_has_are_removed_only_on_request_and_only_if_all_answer() {
    let pair = filled(pair().await).await;
    [(0, 5), (0, 6), (0, 7), (1, 5)].into_iter().for_each(|(index, offset)| flip(&log(&pair, index), offset, IN_VALUE));
    let failures = run_scrub(&pair, &[0, 1], Action::Repair).await;
    assert_eq!(failures[0].as_deref(), Some("no other replica has sent offset 5; broker 2 is damaged there too"));
    assert_eq!(
        [0, 5, 7, 8].map(|offset| consume(&pair, 0, offset)),
        [Ok(5), Err(ErrorCode::CORRUPT_MESSAGE), Err(ErrorCode::CORRUPT_MESSAGE), Ok(12)]
    );
    assert!(pair.brokers[0].link.transfers.lock().is_empty(), "the follower is no better");

    let registration = pair.brokers[0].image.lock().cluster.brokers[&2].clone();
    let port = registration.listeners[0].port;
    pair.learn(0, &registered(2, 12, port, true));
    let failures = run_scrub(&pair, &[0], Action::AcceptLoss).await;
    assert_eq!(
        failures[0].as_deref(),
        Some("no other replica has sent offset 5; broker 2 cannot be read (it is not running)")
    );
    assert_eq!(consume(&pair, 0, 5), Err(ErrorCode::KAFKA_STORAGE_ERROR), "there is hope, so clients retry");

    pair.learn(0, &registered(2, 12, port, false));
    assert_eq!(
        run_scrub(&pair, &[0], Action::Repair).await[0].as_deref(),
        Some("no other replica has sent offset 5; broker 2 is damaged there too")
    );
    for index in [0, 1] {
        assert_eq!(run_scrub(&pair, &[index], Action::AcceptLoss).await, [None]);
        assert_eq!(consume(&pair, index, 0), Ok(19), "only offset 5 is lost");
        let mut names = fs::read_dir(pair.brokers[index].dir.path()).unwrap().map(|entry| entry.unwrap().file_name());
        assert!(names.any(|name| name.to_string_lossy().ends_with(".truncated.log")));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_leader_asks_for_its_intact_follower_to_be_elected() {
    let pair = filled(pair().await).await;
    // It keeps the repair from beginning, as a large segment would keep it from ending.
    let (leader, logs) = (log(&pair, 0), pair.brokers[0].manager.logs());
    leader.roll().unwrap();
    let other_repair = logs.begin_repair(&leader, kedge_log::RepairScope::Segment(0)).unwrap();
    flip(&leader, 5, IN_VALUE);
    ask(&pair, 0, Action::Start);
    until(|| !pair.brokers[0].link.transfers.lock().is_empty()).await;
    assert_eq!(pair.brokers[0].link.transfers.lock()[0], Transfer { at: id(0), leader_epoch: 1, successors: vec![2] });
    assert_eq!(consume(&pair, 0, 5), Err(ErrorCode::KAFKA_STORAGE_ERROR));
    drop(other_repair);
    until(|| consume(&pair, 0, 5) == Ok(15)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_follower_copies_no_damage_and_makes_the_leader_find_it() {
    for (offset, byte) in [(5, IN_VALUE), (5, IN_OFFSET), (19, IN_OFFSET)] {
        let start = |broker_id| {
            TestBroker::start_with(ReplicaConfig { replica_fetch_max_bytes: 1, ..ReplicaConfig::for_test(broker_id) })
        };
        let pair = super::replication::pair_started_by(start).await;
        pair.learn(0, &led_by(1, 1, &[1], 1));
        for offset in 0..RECORDS {
            assert_eq!(pair.append(0, "value", 1).await, Ok(offset));
        }
        flip(&log(&pair, 0), offset, byte);
        pair.learn(1, &led_by(1, 1, &[1], 1));
        until(|| ask(&pair, 0, Action::Describe).repair_failure.is_some()).await;
        until(|| log(&pair, 1).log_end_offset() >= offset).await;
        assert_eq!(
            (log(&pair, 1).log_end_offset(), ask(&pair, 0, Action::Describe).damage[0].start_offset),
            (offset, offset)
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_finds_a_damaged_offset_while_the_follower_that_waits_for_it_is_still_in_sync() {
    let pair = pair().await;
    let image = led_by(1, 1, &[1, 2], 1);
    pair.learn(0, &image);
    assert_eq!(pair.append(0, "value", 1).await, Ok(0));
    flip(&log(&pair, 0), 0, IN_OFFSET);
    pair.learn(1, &image);
    until(|| !pair.brokers[0].link.transfers.lock().is_empty()).await;
    assert_eq!(pair.brokers[0].link.transfers.lock()[0], Transfer { at: id(0), leader_epoch: 1, successors: vec![2] });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_coordinator_that_meets_damage_can_load_after_the_repair() {
    let pair = filled(pair().await).await;
    let intact = content(&log(&pair, 0));
    flip(&log(&pair, 0), 5, IN_VALUE);
    let load = || pair.brokers[0].manager.read_committed_local(id(0), 0, 1 << 20);
    assert_eq!(load(), Err(ErrorCode::CORRUPT_MESSAGE));
    until(|| load().is_ok_and(|bytes| bytes == intact)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn missing_records_are_fetched_even_from_a_replica_that_is_being_removed() {
    // After a start without a segment's file, the gap is between two segments. A follower that copies it has it inside one.
    for bases in [&[0, 15][..], &[0]] {
        let pair = filled(pair().await).await;
        let leader = log(&pair, 0);
        let intact = content(&leader);
        pair.learn_both(&led_by(-1, 2, &[1, 2], 2));
        leader.truncate_to(10).unwrap();
        let rest = log(&pair, 1).read(15, 1 << 20, i64::MAX, true).unwrap().read_bytes().unwrap();
        if bases.len() > 1 {
            leader.set_config(LogConfig { segment_bytes: rest.len() as u32, ..LogConfig::default() });
        }
        leader.append_as_follower(&rest).unwrap();
        assert_eq!(leader.segment_base_offsets(), bases);
        pair.learn_both(&with_replicas(&[1], state(id(0), 1, 3, &[1], 3)));
        until(|| pair.brokers[1].manager.gauges().removed_partitions == 0).await;
        assert!(content(&leader) == intact);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reassignment_keeps_the_only_intact_copy_until_the_leader_is_repaired_from_it() {
    let pair = filled(pair().await).await;
    let intact = content(&log(&pair, 0));
    flip(&log(&pair, 0), 5, IN_VALUE);
    pair.learn_both(&with_replicas(&[1], state(id(0), 1, 2, &[1], 2)));
    let removed = || pair.brokers[1].manager.gauges().removed_partitions;
    assert_eq!(removed(), 1);
    until(|| removed() == 0).await;
    assert!(content(&log(&pair, 0)) == intact);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_log_does_not_wait_for_a_leader_that_cannot_scrub() {
    let pair = filled(apache_pair(17).await).await;
    pair.learn_both(&with_replicas(&[1], state(id(0), 1, 2, &[1], 2)));
    until(|| pair.brokers[1].manager.gauges().removed_partitions == 0).await;
}

/// The value of each key, as a consumer that reads the whole log gets it.
fn table(log: &PartitionLog) -> std::collections::BTreeMap<Vec<u8>, Vec<u8>> {
    let mut table = std::collections::BTreeMap::new();
    for batch in BatchIter::new(&content(log)).map(Result::unwrap) {
        batch.validate_crc().unwrap();
        for record in batch.records().unwrap().map(Result::unwrap) {
            let key = record.key.unwrap().to_vec();
            match record.value {
                Some(value) => table.insert(key, value.to_vec()),
                None => table.remove(&key),
            };
        }
    }
    table
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_key_does_not_come_back_from_a_replica_that_is_compacted_differently() {
    let batches: [&[(&str, Option<&str>)]; 5] = [
        &[("deleted", Some("old")), ("first", Some("1"))],
        &[("second", Some("2"))],
        &[("deleted", None), ("third", Some("3"))],
        &[("fourth", Some("4"))],
        &[("fifth", Some("5"))],
    ];
    // Which replica has dropped the tombstone, and the offset that is damaged on each.
    for (compacted, damaged) in
        [(0, [Some(0), None]), (1, [Some(3), None]), (0, [Some(0), Some(2)]), (1, [Some(3), Some(5)])]
    {
        let start = |broker_id| {
            let mut config = ReplicaConfig::for_test(broker_id);
            config.cleaner.is_enabled = false;
            config.log_defaults = LogConfig {
                cleanup_compact: true,
                cleanup_delete: false,
                delete_retention_ms: 0,
                ..config.log_defaults
            };
            TestBroker::start_with(config)
        };
        let pair = super::replication::pair_started_by(start).await;
        pair.learn_both(&led_by(1, 1, &[1, 2], 1));
        for records in batches {
            let mut batch = BatchBuilder::new(0);
            for (key, value) in records {
                batch.append(1_700_000_000_000, Some(key.as_bytes()), value.map(str::as_bytes), &[]);
            }
            pair.brokers[0].manager.append(id(0), batch.build(), -1, AppendOrigin::Client, TIMEOUT).await.unwrap();
        }
        until(|| log(&pair, 1).high_watermark() == 7).await;
        let expected = table(&log(&pair, 0));
        log(&pair, compacted).roll().unwrap();
        for _ in 0..2 {
            log(&pair, compacted).clean(None, CleanerMemory::default(), &|_| true).unwrap().unwrap();
        }
        assert!(!content(&log(&pair, compacted)).windows(7).any(|bytes| bytes == b"deleted"));
        for (index, offset) in damaged.into_iter().enumerate() {
            offset.into_iter().for_each(|offset| flip(&log(&pair, index), offset, IN_VALUE));
        }
        assert_eq!(run_scrub(&pair, &[0, 1], Action::Repair).await, [None, None], "{compacted} {damaged:?}");
        assert_eq!(
            [0, 1].map(|index| table(&log(&pair, index))),
            [expected.clone(), expected],
            "{compacted} {damaged:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_background_scrub_repairs_without_a_request() {
    let start = |broker_id| {
        let mut config = ReplicaConfig::for_test(broker_id);
        config.scrub.interval = Some(Duration::from_millis(100));
        TestBroker::start_with(config)
    };
    let pair = filled(super::replication::pair_started_by(start).await).await;
    let follower = log(&pair, 1);
    let intact = content(&follower);
    flip(&follower, 5, IN_VALUE);
    until(|| {
        pair.brokers[1].clock.advance(100);
        content(&follower) == intact
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_catches_up_does_not_copy_a_damaged_leader_epoch() {
    let pair = pair().await;
    pair.learn(0, &led_by(1, 1, &[1], 1));
    for _ in 0..RECORDS {
        pair.append(0, "value", 1).await.unwrap();
    }
    let intact = content(&log(&pair, 0));
    [0, 7, RECORDS - 1].into_iter().for_each(|offset| flip(&log(&pair, 0), offset, IN_LEADER_EPOCH));
    pair.learn(1, &led_by(1, 1, &[1], 1));
    until(|| log(&pair, 1).log_end_offset() == RECORDS).await;
    assert_eq!(log(&pair, 1).leader_epochs(), [(1, 0)]);
    assert!(content(&log(&pair, 0)) == intact && content(&log(&pair, 1)) == intact);
}

/// The log shows no damage a moment before its new files have their names. The scrub's status covers that moment.
fn is_repaired(status: &ReplicaStatus) -> bool {
    status.damage.is_empty() && status.pending_bytes().is_none()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bad_sector_that_a_reader_meets_is_repaired_and_its_directory_stays_online() {
    let faults = Arc::new(BadSectors::default());
    let start = |broker_id| {
        let file_system = Arc::new(FaultyFileSystem { faults: faults.clone(), page_cache: Arc::default() });
        TestBroker::start_in(
            tempfile::tempdir().unwrap(),
            &[""],
            ReplicaConfig::for_test(broker_id),
            kraft(),
            file_system,
        )
    };
    let pair = filled(pair_started_by(start).await).await;
    faults.set(&segments(&log(&pair, 0))[0], 0..u64::MAX);
    assert_eq!(consume(&pair, 0, 0), Err(ErrorCode::KAFKA_STORAGE_ERROR));
    until(|| consume(&pair, 0, 0) == Ok(RECORDS as usize)).await;
    assert_eq!(pair.append(0, "more", -1).await, Ok(RECORDS));
    // Readers get the new segment before the old file is renamed, and until then the name means the old file.
    until(|| is_repaired(&ask(&pair, 0, Action::Describe))).await;

    faults.set(&segments(&log(&pair, 0))[0], 0..u64::MAX);
    let partition = pair.brokers[0].manager.find(id(0)).unwrap();
    let list_offsets = || partition.log().offset_for_timestamp(0).map_err(|error| partition.failed(&error));
    assert_eq!(list_offsets().unwrap_err(), ErrorCode::KAFKA_STORAGE_ERROR);
    // The segment has just been scrubbed, so only a later request starts the next scrub.
    until(|| list_offsets().is_ok()).await;
    assert_eq!(pair.append(0, "more", -1).await, Ok(RECORDS + 1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transaction_markers_that_no_replica_has_are_written_again() {
    let pair = filled(pair().await).await;
    for outcome in [ControlType::Commit, ControlType::Abort, ControlType::Commit] {
        let in_transaction = || BatchBuilder::new(0).producer(7, 3, -1).transactional();
        let mut records = in_transaction();
        records.append(1, None, Some(b"value"), &[]);
        let mut marker = in_transaction().control();
        marker.append_transaction_marker(1, outcome, 0);
        for batch in [records, marker] {
            pair.brokers[0].manager.append(id(0), batch.build(), -1, AppendOrigin::Coordinator, TIMEOUT).await.unwrap();
        }
    }
    let intact = content(&log(&pair, 0));
    for index in [0, 1] {
        [1, 3, 5].into_iter().for_each(|step| flip(&log(&pair, index), RECORDS + step, IN_VALUE));
    }
    assert!(run_scrub(&pair, &[0, 1], Action::Repair).await.iter().all(Option::is_some));
    assert_eq!(run_scrub(&pair, &[0], Action::AcceptLoss).await, [None]);
    until(|| is_repaired(&ask(&pair, 1, Action::Describe))).await;
    assert_eq!(content(&log(&pair, 0)), intact);
    assert_eq!(content(&log(&pair, 1)), intact);
}
