//! Two brokers that start after a crash, with damage that no scrub has found.

use kedge_log::{AppendOptions, AppendOrigin, LogConfig, PartitionLog, TopicPartition};
use kedge_protocol::{
    ApiKey,
    scrub::{Action, ScrubRequest},
};

use super::{
    candidate::comparing_config,
    replication::{Pair, led_by, pair_started_by, until},
    scrub::{IN_LOWEST_OFFSET_BYTE, IN_VALUE, content, flip, flip_bits, log},
    *,
};
use crate::link::LogEnd;

const RECORDS: i64 = 20;

/// Its records are all committed, and those at the `damaged` offsets have a flipped bit.
fn restarted(broker_id: BrokerId, damaged: &[i64], lines: &[&str]) -> TestBroker {
    restarted_after(broker_id, lines, |log| damaged.iter().for_each(|offset| flip(log, *offset, IN_VALUE)))
}

pub(super) fn fill(log: &PartitionLog, end_offset: i64) {
    append_uncommitted(log, end_offset);
    log.set_high_watermark(end_offset);
}

fn append_uncommitted(log: &PartitionLog, end_offset: i64) {
    let options = AppendOptions { leader_epoch: 1, origin: AppendOrigin::Client, zstd_allowed: true };
    for offset in log.log_end_offset()..end_offset {
        log.append_as_leader(&batch(&[&format!("value {offset:03}")]), options).unwrap();
    }
}

fn restarted_after(broker_id: BrokerId, lines: &[&str], damage: impl Fn(&PartitionLog)) -> TestBroker {
    let TestBroker { manager, dir, .. } = TestBroker::start(broker_id);
    let name = TopicPartition::new(TOPIC_NAME, 0);
    let log = manager.logs.create_partition(&name, Some(TOPIC), None, LogConfig::default()).unwrap();
    fill(&log, RECORDS);
    damage(&log);
    assert!(manager.logs.checkpoint_high_watermarks().is_empty());
    assert!(manager.logs.checkpoint_recovery_points().is_empty());
    drop((log, manager));
    let config = comparing_config(broker_id, lines);
    // In KRaft mode, a first image without the partition would make its log a stray.
    TestBroker::start_in(dir, &[""], config, Dialect::ZOOKEEPER, Arc::new(OsFileSystem))
}

fn replica(pair: &Pair, index: usize) -> Arc<crate::Partition> {
    pair.brokers[index].manager.find(id(0)).unwrap()
}

async fn assert_replicates_from(pair: &Pair, offset: i64) {
    until(|| replica(pair, 0).isr_gauges().is_some_and(|isr| isr.in_sync == 2)).await;
    assert_eq!(pair.append(0, "more", -1).await, Ok(offset));
    assert!(content(&log(pair, 0)) == content(&log(pair, 1)));
    until(|| pair.brokers.iter().all(|broker| broker.manager.gauges().damaged_partitions == 0)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_elected_replica_waits_for_the_broker_that_can_repair_it() {
    let pair = pair_started_by(|id| restarted(id, if id == 1 { &[3, 15] } else { &[4, 9] }, &[])).await;
    pair.learn(0, &led_by(1, 2, &[1], 2));
    until(|| pair.brokers[0].manager.context.scrubber.repair_failure(id(0)).is_some()).await;
    let candidate = replica(&pair, 0);
    candidate.take_verdict(&candidate.comparison().unwrap(), Verdict::Lead);
    assert_eq!(pair.append(0, "early", 1).await, Err(ErrorCode::NOT_LEADER_OR_FOLLOWER));
    pair.learn(1, &led_by(1, 2, &[1], 2));
    assert_replicates_from(&pair, RECORDS).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_an_operator_ends_the_log_at_the_first_damage_that_no_replica_can_repair() {
    let pair = pair_started_by(|id| restarted(id, if id == 1 { &[3, 15] } else { &[9, 15] }, &[])).await;
    *pair.brokers[0].link.verdict.lock() = Some(Verdict::WaitFor(vec![2]));
    pair.learn(0, &led_by(1, 2, &[1], 2));
    let candidate = replica(&pair, 0);
    let outdated = candidate.comparison().unwrap();
    pair.learn(1, &led_by(1, 2, &[1], 2));
    for broker in &pair.brokers {
        until(|| broker.manager.context.scrubber.repair_failure(id(0)).is_some_and(|it| it.contains("15"))).await;
        assert_eq!(broker.log_end_offset(), RECORDS);
    }
    pair.brokers.iter().for_each(accept_loss);
    let ends = || Vec::from_iter(candidate.comparison().unwrap().log_ends.values().map(|end| end.end_offset));
    until(|| !candidate.log().is_recovering() && ends() == [15, 15]).await;
    candidate.take_verdict(&outdated, Verdict::Lead);
    assert!(candidate.is_candidate(), "that verdict was about a longer log");
    *pair.brokers[0].link.verdict.lock() = Some(Verdict::Lead);
    assert_replicates_from(&pair, 15).await;
    let saved = pair.brokers[0].dir.path().join("00000000000000000015.orders-0.1700000000000.truncated.log");
    assert_eq!(std::fs::read(saved).unwrap().len(), 5 * batch(&["value 000"]).len());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_offset_in_the_last_batch_of_a_segment_does_not_mislead_the_repair_of_the_batches_before_it() {
    const IN_RECORD_COUNT: usize = 60;
    let cases = [
        (&[18][..], IN_RECORD_COUNT, 18),
        (&[17, 18], IN_VALUE, 18),
        (&[3, 17, 18], IN_VALUE, 18),
        (&[18], IN_VALUE, 20),
    ];
    for ((damaged, byte, last_offset), later_records) in cases.into_iter().flat_map(|case| [(case, 0), (case, 2)]) {
        let add_segment = |log: &PartitionLog| {
            if later_records > 0 {
                log.roll().unwrap();
                fill(log, RECORDS + later_records);
            }
        };
        let damage = |log: &PartitionLog| {
            add_segment(log);
            damaged.iter().for_each(|offset| flip(log, *offset, byte));
            flip_bits(log, 19, IN_LOWEST_OFFSET_BYTE, 19 ^ last_offset);
        };
        let start = |id| restarted_after(id, &[], |log| if id == 1 { add_segment(log) } else { damage(log) });
        let pair = pair_started_by(start).await;
        pair.learn_both(&led_by(1, 2, &[1], 2));
        assert_replicates_from(&pair, RECORDS + later_records).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_batch_that_contains_the_log_start_is_repaired() {
    let prepare = |log: &PartitionLog, is_damaged: bool| {
        let options = AppendOptions { leader_epoch: 1, origin: AppendOrigin::Client, zstd_allowed: true };
        log.append_as_leader(&batch(&["deleted record", "kept record"]), options).unwrap();
        fill(log, RECORDS + 3);
        if is_damaged {
            flip(log, RECORDS, IN_VALUE);
        }
    };
    let start = |broker_id| {
        let broker = restarted_after(broker_id, &[], |log| prepare(log, broker_id == 1));
        let log = broker.manager.logs.get(&TopicPartition::new(TOPIC_NAME, 0)).unwrap();
        log.advance_log_start_offset(RECORDS + 1).unwrap();
        broker
    };
    let pair = pair_started_by(start).await;
    pair.learn_both(&led_by(1, 2, &[1], 2));
    until(|| replica(&pair, 0).isr_gauges().is_some_and(|isr| isr.in_sync == 2)).await;
    assert_eq!(pair.append(0, "more", -1).await, Ok(RECORDS + 3));
    let below_log_start = RECORDS as usize * batch(&["value 000"]).len();
    assert!(content(&log(&pair, 0)) == content(&log(&pair, 1))[below_log_start..]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_wait_ends_where_that_for_a_comparison_does() {
    let elected = || state(id(0), 1, 2, &[1], 2);
    let unclean = PartitionRecord { leader_recovery_state: 1, ..elected() };
    let cases = [
        ("", vec![with_replicas(&[1, 2], unclean)]),
        ("kedge.log.comparison.timeout.ms=100", vec![with_replicas(&[1, 2], elected())]),
    ];
    for (line, records) in cases {
        let broker = restarted(1, &[7], &[line]).with_cluster([0; 3]);
        broker.manager.start_background();
        broker.learn([registered(2, 12, 0, true)].into_iter().chain(records));
        until(|| broker.manager.find(id(0)).unwrap().led_epoch().is_some()).await;
        assert_eq!(broker.log_end_offset(), 7);
        assert_eq!(broker.manager.metrics().truncations_below_high_watermark.load(Ordering::Relaxed), 1);
    }
}

/// Broker 1 is damaged at offset 7, and broker 2 is down.
fn alone(lines: &[&str], leader: BrokerId) -> TestBroker {
    let broker = restarted(1, &[7], lines).with_cluster([0; 3]);
    broker.manager.start_background();
    broker.learn([registered(2, 12, 0, true), led_by(leader, 2, &[leader], 2)]);
    broker
}

fn accept_loss(broker: &TestBroker) {
    let request = ScrubRequest::new(Action::AcceptLoss, Vec::new());
    crate::api::scrub::scrub(&broker.manager, &RequestContext::for_test(ApiKey::KEDGE_SCRUB, 0), &request);
}

#[tokio::test(start_paused = true)]
async fn by_default_only_an_operator_ends_the_wait_for_a_stopped_broker() {
    for (line, leader, unserved_count) in [("", 1, 1), ("min.insync.replicas=1", 1, 1), ("", 2, 0)] {
        let broker = alone(&[line], leader);
        tokio::time::sleep(Duration::from_secs(3_600)).await;
        assert_eq!((broker.log_end_offset(), broker.manager.count_waits_for_repair()), (RECORDS, unserved_count));
        accept_loss(&broker);
        until(|| !broker.manager.find(id(0)).unwrap().log().is_recovering()).await;
        assert_eq!((broker.log_end_offset(), broker.manager.count_waits_for_repair()), (7, 0));
    }
}

#[tokio::test(start_paused = true)]
async fn the_only_replica_keeps_the_records_after_its_damage_until_an_operator_gives_them_up() {
    let broker = restarted(1, &[7], &[]).with_cluster([0; 3]);
    broker.manager.start_background();
    broker.learn([with_replicas(&[1], state(id(0), 1, 2, &[1], 2))]);
    tokio::time::sleep(Duration::from_secs(3_600)).await;
    assert_eq!((broker.log_end_offset(), broker.manager.count_waits_for_repair()), (RECORDS, 1));
    accept_loss(&broker);
    until(|| broker.manager.find(id(0)).unwrap().led_epoch().is_some()).await;
    assert_eq!(broker.log_end_offset(), 7);
}

/// The mock of the controller approves every log end.
#[tokio::test(start_paused = true)]
async fn no_stopped_broker_is_awaited_for_records_that_were_synced_but_never_committed() {
    let broker = restarted_after(1, &[], |log| {
        append_uncommitted(log, RECORDS + 5);
        log.flush().unwrap();
        flip(log, RECORDS + 2, IN_VALUE);
    })
    .with_cluster([0; 3]);
    *broker.link.verdict.lock() = Some(Verdict::WaitFor(vec![2]));
    broker.manager.start_background();
    broker.learn([registered(2, 12, 0, true), led_by(1, 2, &[1], 2)]);
    tokio::time::sleep(Duration::from_secs(600)).await;
    assert_eq!(broker.log_end_offset(), RECORDS + 5);

    *broker.link.verdict.lock() = Some(Verdict::Lead);
    until(|| broker.manager.find(id(0)).unwrap().led_epoch().is_some()).await;
    assert_eq!(broker.log_end_offset(), RECORDS + 2);
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_has_the_committed_records_and_cannot_send_them_gets_the_lead() {
    for (others_end_offset, reported_end_offset) in [(RECORDS, 7), (RECORDS - 1, RECORDS)] {
        let broker = alone(&[], 1);
        let candidate = broker.manager.find(id(0)).unwrap();
        candidate.note_log_end(2, 2, LogEnd { last_epoch: 1, end_offset: others_end_offset });
        tokio::time::sleep(Duration::from_secs(60)).await;
        assert_eq!(candidate.comparison().unwrap().log_ends[&1].end_offset, reported_end_offset);
        assert_eq!(broker.log_end_offset(), RECORDS);
    }
}

#[tokio::test(start_paused = true)]
async fn an_elected_replica_stops_waiting_if_its_topic_allows_unclean_elections() {
    const KEY: &str = "unclean.leader.election.enable";
    let cases = [("false", Some("true"), 7), ("true", None, 7), ("true", Some("false"), RECORDS)];
    for (in_file, of_topic, end_offset) in cases {
        let broker = alone(&[&format!("{KEY}={in_file}")], 1);
        broker.learn(of_topic.map(|value| config(2, TOPIC_NAME, KEY, value)));
        tokio::time::sleep(Duration::from_secs(10)).await;
        assert_eq!(broker.log_end_offset(), end_offset, "{in_file} {of_topic:?}");
    }
}

/// Broker 2 has damage among records that broker 1 lacks. Broker 3 is down, and may have them.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_waits_while_its_leader_is_a_candidate_and_gives_up_once_that_serves() {
    let pair = pair_started_by(|broker_id| {
        restarted_after(broker_id, &[], |log| {
            if broker_id == 2 {
                fill(log, RECORDS + 5);
                flip(log, RECORDS + 2, IN_VALUE);
            }
        })
    })
    .await;
    *pair.brokers[0].link.verdict.lock() = Some(Verdict::WaitFor(vec![2]));
    pair.learn_both(&registered(3, 13, 0, true));
    pair.learn_both(&partition_record(id(0), 1, 2, &[1], 2));
    let follower = &pair.brokers[1];
    until(|| follower.manager.context.scrubber.next_repair().is_none_or(|(_, state)| state.failures >= 4)).await;
    assert_eq!(follower.log_end_offset(), RECORDS + 5);
    assert_eq!(replica(&pair, 0).comparison().unwrap().log_ends.len(), 1, "the follower has not reported");

    *pair.brokers[0].link.verdict.lock() = Some(Verdict::Lead);
    assert_replicates_from(&pair, RECORDS).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_does_not_give_up_while_the_partition_has_no_leader() {
    let broker = restarted(1, &[7], &["kedge.log.comparison.timeout.ms=1"]).with_cluster([0; 3]);
    broker.manager.start_background();
    broker.learn([registered(2, 12, 0, true), led_by(-1, 2, &[2], 2)]);
    until(|| broker.manager.context.scrubber.next_repair().is_none_or(|(_, state)| state.failures >= 2)).await;
    assert_eq!(broker.log_end_offset(), RECORDS);
    broker.learn([led_by(2, 3, &[2], 3)]);
    until(|| broker.log_end_offset() == 7).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recovered_replica_uses_the_fetcher_for_added_replicas_only_outside_the_isr() {
    for (isr, added_count) in [(&[2][..], 1), (&[2, 1], 0)] {
        let broker = restarted(1, &[7], &["kedge.log.comparison.timeout.ms=1"]).with_cluster([0; 3]);
        broker.manager.start_background();
        let adding = PartitionRecord { adding_replicas: vec![1], ..state(id(0), 2, 3, isr, 3) };
        broker.learn([registered(2, 12, 0, true), with_replicas(&[1, 2], adding)]);
        until(|| broker.manager.fetchers.followed_count().0 == 1).await;
        assert_eq!(broker.manager.fetchers.followed_count(), (1, added_count), "{isr:?}");
    }
}
