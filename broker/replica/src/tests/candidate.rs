//! A replica that is elected with a log that may be incomplete, against a real follower.

use kedge_config::{KafkaConfig, Properties};
use kedge_metadata_state::image::LeaderRecoveryState;
use kedge_protocol::{
    ApiKey,
    messages::{
        OffsetForLeaderEpochRequest,
        offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic},
    },
};

use super::{
    replication::{Pair, TIMEOUT, led_by, pair_started_by, until},
    *,
};
use crate::{
    AppendOrigin, ImageCell, Published, SourceStamp,
    api::offset_for_leader_epoch::offsets_for_leader_epochs,
    link::{LogEnd, SenderLog},
};

/// The defaults of a properties file, with `min.insync.replicas=2` and these lines.
pub(super) fn comparing_config(broker_id: BrokerId, lines: &[&str]) -> ReplicaConfig {
    let text =
        format!("broker.id={broker_id}\nzookeeper.connect=localhost\nmin.insync.replicas=2\n{}", lines.join("\n"));
    let (config, _) = KafkaConfig::from_properties(&Properties::parse(&text).unwrap(), &[]).unwrap();
    ReplicaConfig::from_kafka(&config)
}

fn comparing(broker_id: BrokerId) -> TestBroker {
    TestBroker::start_with(comparing_config(broker_id, &[]))
}

fn replica(broker: &TestBroker) -> Arc<crate::Partition> {
    broker.manager.find(id(0)).unwrap()
}

/// Broker 2 has two committed records. Broker 1 has lost them, and is elected in epoch 2.
async fn after_a_loss(verdict: Option<Verdict>) -> Pair {
    let pair = pair_started_by(comparing).await;
    pair.learn_both(&led_by(2, 0, &[1, 2], 0));
    for value in ["a", "b"] {
        pair.append(1, value, -1).await.unwrap();
    }
    pair.learn_both(&led_by(-1, 1, &[1], 1));
    let log = replica(&pair.brokers[0]).log();
    log.truncate_fully_and_start_at(0).unwrap();
    log.lower_completeness(kedge_log::Completeness::Lost).unwrap();
    *pair.brokers[0].link.verdict.lock() = verdict;
    pair.learn_both(&led_by(1, 2, &[1], 2));
    pair
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_candidate_serves_nobody_and_is_complete_once_it_has_caught_up() {
    let pair = after_a_loss(Some(Verdict::WaitFor(vec![2]))).await;
    let candidate = replica(&pair.brokers[0]);
    until(|| candidate.comparison().unwrap().log_ends.len() == 2 && candidate.awaited_brokers() != Some(Vec::new()))
        .await;
    let expected = [(1, LogEnd::EMPTY), (2, LogEnd { last_epoch: 0, end_offset: 2 })];
    assert_eq!(candidate.comparison().unwrap().log_ends, expected.into());
    assert_eq!(pair.brokers[0].manager.gauges().awaited_brokers, [[2]]);
    assert_eq!(pair.append(0, "c", 1).await, Err(ErrorCode::NOT_LEADER_OR_FOLLOWER));
    assert_eq!(pair.brokers[0].manager.read_committed_local(id(0), 0, 100), Err(ErrorCode::NOT_LEADER_OR_FOLLOWER));

    pair.learn_both(&led_by(2, 3, &[2], 3));
    until(|| !candidate.log().may_be_incomplete()).await;
    assert_eq!(pair.brokers.each_ref().map(TestBroker::log_end_offset), [2, 2]);
    pair.learn_both(&led_by(1, 4, &[1, 2], 9));
    assert_eq!(candidate.led_epoch(), Some(4), "a complete replica leads at once");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn under_a_controller_that_cannot_compare_the_follower_saves_what_it_truncates() {
    let pair = after_a_loss(None).await;
    let follower = &pair.brokers[1];
    until(|| follower.manager.metrics().truncations_below_high_watermark.load(Ordering::Relaxed) == 1).await;
    assert_eq!(follower.log_end_offset(), 0);
    let saved = std::fs::read(follower.dir.path().join("00000000000000000000.orders-0.1700000000000.truncated.log"));
    assert_eq!(saved.unwrap().len(), 2 * batch(&["a"]).len());
}

/// The leader adds it to the ISR at once, and may fail right afterwards.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_of_an_idle_partition_learns_without_delay_that_it_is_complete() {
    let pair = pair_started_by(|broker_id| {
        let defaults = ReplicaConfig::for_test(broker_id);
        TestBroker::start_with(ReplicaConfig {
            comparison_timeout_ms: None,
            replica_fetch_wait_max: 2 * TIMEOUT,
            ..defaults
        })
    })
    .await;
    pair.learn_both(&led_by(-1, 1, &[1], 1));
    let log = replica(&pair.brokers[1]).log();
    log.lower_completeness(kedge_log::Completeness::Lost).unwrap();
    pair.learn_both(&led_by(1, 2, &[1], 2));
    until(|| !log.may_be_incomplete()).await;
}

#[tokio::test]
async fn only_a_report_in_the_candidates_epoch_counts() {
    let broker = comparing(1).with_cluster([0; 3]);
    broker.learn([partition_record(id(0), 1, 5, &[1], 9)]);
    for (follower, leader_epoch) in [(2, 4), (3, 5), (4, 5)] {
        replica(&broker).note_log_end(follower, leader_epoch, LogEnd::EMPTY);
    }
    let comparison = replica(&broker).comparison().unwrap();
    assert_eq!(Vec::from_iter(comparison.log_ends.keys()), [&1, &3]);

    broker.clock.advance(700);
    broker.learn([partition_record(id(0), 1, 6, &[1], 10)]);
    replica(&broker).take_verdict(&comparison, Verdict::Lead);
    let again = replica(&broker).comparison().expect("the verdict was for the previous epoch");
    assert_eq!((again.log_ends.len(), again.waited_ms), (1, 0), "the wait begins again");
}

/// A controller of any version ends the wait when `waited_ms` reaches `timeout_ms`.
#[tokio::test]
async fn a_candidate_asks_for_a_timeout_only_if_the_operator_has_set_one() {
    let cases = [
        ("", i64::MAX),
        ("kedge.log.comparison.timeout.ms=-1", i64::MAX),
        ("kedge.log.comparison.timeout.ms=300000", 300_000),
    ];
    for (line, timeout_ms) in cases {
        let broker = TestBroker::start_with(comparing_config(1, &[line])).with_cluster([0; 3]);
        broker.learn([partition_record(id(0), 1, 5, &[1], 9)]);
        assert_eq!(replica(&broker).comparison().unwrap().timeout_ms, timeout_ms, "{line}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn saved_records_expire_only_if_the_operator_has_set_a_retention() {
    const A_YEAR_MS: i64 = 365 * 24 * 3_600_000;
    let pair = after_a_loss(None).await;
    let follower = &pair.brokers[1];
    until(|| follower.manager.metrics().truncations_below_high_watermark.load(Ordering::Relaxed) == 1).await;
    let saved = follower.dir.path().join("00000000000000000000.orders-0.1700000000000.truncated.log");
    follower.clock.advance(A_YEAR_MS);
    for (line, is_kept) in [("", true), ("kedge.truncated.records.retention.ms=604800000", false)] {
        let retention = comparing_config(2, &[line]).truncated_retention;
        assert!(follower.manager.logs.truncated_records_pass(retention).is_empty());
        assert_eq!(saved.exists(), is_kept, "{line}");
    }
}

#[tokio::test]
async fn an_old_follower_reports_its_epoch_by_asking_where_that_ended() {
    let broker = comparing(1).with_cluster([0; 3]);
    let image = Arc::new(broker.learn([partition_record(id(0), 1, 5, &[1], 9)]));
    let stamp = SourceStamp { authority: Authority::KRaft, controller_epoch: 0, metadata_offset: 0 };
    let images = ImageCell::new(Published { image, stamp });
    let askers = [(2, "rdkafka", -2, 1), (2, "broker-2-fetcher-0", -2, 3), (3, "any", 3, 4), (4, "any", 3, 5)];
    for (api_version, client_id, replica_id, leader_epoch) in askers {
        let context = RequestContext::for_test(ApiKey::OFFSET_FOR_LEADER_EPOCH, api_version);
        let context = RequestContext { client_id: Some(client_id.into()), ..context };
        let partitions = vec![OffsetForLeaderPartition { partition: 0, current_leader_epoch: 5, leader_epoch }];
        let topics = vec![OffsetForLeaderTopic { topic: TOPIC_NAME.to_owned(), partitions }];
        offsets_for_leader_epochs(
            &broker.manager,
            &images,
            &context,
            OffsetForLeaderEpochRequest { replica_id, topics },
        );
    }
    let unknown_end = |last_epoch| LogEnd { last_epoch, end_offset: -1 };
    let expected = [(1, LogEnd::EMPTY), (2, unknown_end(3)), (3, unknown_end(4))];
    assert_eq!(replica(&broker).comparison().unwrap().log_ends, expected.into());
}

#[tokio::test]
async fn a_replica_leads_at_once_where_no_other_can_have_more() {
    let elected = || state(id(0), 1, 5, &[1], 9);
    let cases = [
        ("a new partition", vec![partition_record(id(0), 1, 0, &[1, 2, 3], 0)]),
        ("a single replica", vec![with_replicas(&[1], elected())]),
    ];
    for (case, records) in cases {
        let broker = comparing(1).with_cluster([0; 3]);
        broker.learn(records);
        assert!(replica(&broker).led_epoch().is_some(), "{case}");
    }
}

#[tokio::test]
async fn only_a_log_in_doubt_waits_for_stopped_brokers() {
    use kedge_log::Completeness::{Complete, Doubtful, Lost, Unconfirmed};
    let (clean, unclean) = (LeaderRecoveryState::Recovered, LeaderRecoveryState::Recovering);
    let cases = [
        (Complete, "2", clean, None),
        (Complete, "2", unclean, Some(SenderLog::ProbablyComplete)),
        (Unconfirmed, "2", clean, Some(SenderLog::ProbablyComplete)),
        (Doubtful, "1", clean, Some(SenderLog::ProbablyComplete)),
        (Doubtful, "2", clean, Some(SenderLog::InDoubt)),
        (Lost, "1", clean, Some(SenderLog::InDoubt)),
    ];
    for (completeness, minimum, recovery_state, expected) in cases {
        let broker = comparing(1).with_cluster([0; 3]);
        broker
            .learn([config(2, TOPIC_NAME, "min.insync.replicas", minimum), partition_record(id(0), 2, 0, &[1, 2], 0)]);
        replica(&broker).log().lower_completeness(completeness).unwrap();
        let elected = PartitionRecord { leader_recovery_state: recovery_state as i8, ..state(id(0), 1, 5, &[1], 9) };
        broker.learn([with_replicas(&[1, 2], elected)]);
        assert_eq!(replica(&broker).comparison().map(|it| it.sender_log), expected, "{completeness:?} {minimum}");
        assert_eq!(replica(&broker).led_epoch().is_some(), expected.is_none());
    }
}

#[tokio::test]
async fn a_leader_without_followers_tells_the_controller_that_it_has_recovered() {
    for (recovery_state, tells) in [(LeaderRecoveryState::Recovering, true), (LeaderRecoveryState::Recovered, false)] {
        let broker = comparing(1).with_cluster([0; 3]);
        for partition_epoch in [9, 10] {
            let elected = state(id(0), 1, 5, &[1], partition_epoch);
            broker.learn([with_replicas(
                &[1],
                PartitionRecord { leader_recovery_state: recovery_state as i8, ..elected },
            )]);
            assert_eq!(replica(&broker).proposal().map(|it| it.partition_epoch), tells.then_some(partition_epoch));
        }
    }
}

/// Broker 2 has led epoch 2 without the record, and would otherwise win the comparison.
#[tokio::test]
async fn a_record_that_was_committed_alone_ranks_by_the_epoch_that_committed_it() {
    let start = |dir, partition| {
        let config = comparing_config(1, &["min.insync.replicas=1"]);
        let broker = TestBroker::start_in(dir, &[""], config, kraft(), Arc::new(OsFileSystem));
        let brokers = [1, 2, 3].map(|broker_id| registered(broker_id, 10 + i64::from(broker_id), 0, false));
        broker.learn(brokers.into_iter().chain([topic(TOPIC), partition]));
        broker
    };
    let kill_and_elect = |broker: TestBroker, leader_epoch| {
        let TestBroker { manager, dir, .. } = broker;
        drop(manager);
        let broker = start(dir, partition_record(id(0), 1, leader_epoch, &[1], leader_epoch));
        let own_end = replica(&broker).comparison().unwrap().log_ends[&1];
        (broker, (own_end.last_epoch, own_end.end_offset))
    };
    let broker = start(tempfile::tempdir().unwrap(), partition_record(id(0), 1, 0, &[1, 2], 0));
    broker.manager.append(id(0), batch(&["x"]), 1, AppendOrigin::Client, Duration::ZERO).await.unwrap();
    assert_eq!(broker.high_watermark(), 0);
    broker.learn([partition_record(id(0), 1, 3, &[1], 3)]);
    assert_eq!(broker.high_watermark(), 1);

    let (broker, own_end) = kill_and_elect(broker, 4);
    assert_eq!(own_end, (3, 1));
    let (broker, own_end) = kill_and_elect(broker, 5);
    assert_eq!(own_end, (3, 1), "it outlasts another restart");

    // After an unclean election, another record takes the same offset.
    let log = replica(&broker).log();
    log.truncate_to(0).unwrap();
    let options =
        kedge_log::AppendOptions { leader_epoch: 2, origin: kedge_log::AppendOrigin::Client, zstd_allowed: true };
    log.append_as_leader(&batch(&["y"]), options).unwrap();
    drop(log);
    assert_eq!(kill_and_elect(broker, 6).1, (2, 1));
}
