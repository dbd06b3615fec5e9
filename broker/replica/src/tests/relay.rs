//! Clients write to the broker that led until just now.

use kedge_protocol::messages::{
    ProduceRequest, ProduceResponse,
    produce_response::{PartitionProduceResponse, TopicProduceResponse},
};
use tokio::time::advance;

use super::{
    replication::{Pair, TIMEOUT, forwarding_pair, led_by, pair},
    *,
};
use crate::AppendOrigin;

/// What the Produce API answers another broker, for the one partition that tests have.
pub(super) async fn take(manager: &ReplicaManager, request: ProduceRequest) -> ProduceResponse {
    let topic = request.topic_data.into_iter().next().unwrap();
    let Some(kedge_protocol::wire::Records::Bytes(records)) = topic.partition_data[0].records.clone() else { panic!() };
    let entries = vec![(id(0), records)];
    let outcome = manager.append_all(entries, request.acks, AppendOrigin::Client, true, TIMEOUT).await.pop().unwrap();
    let partition = match outcome {
        Ok(appended) => PartitionProduceResponse { base_offset: appended.base_offset, ..Default::default() },
        Err(failure) => PartitionProduceResponse { error_code: failure.code.0, ..Default::default() },
    };
    let responses =
        vec![TopicProduceResponse { name: topic.name, partition_responses: vec![partition], ..Default::default() }];
    ProduceResponse { responses, ..Default::default() }
}

/// The first batch of an idempotent producer.
fn first_batch_of(producer_id: i64, values: &[&str]) -> Bytes {
    let mut builder = BatchBuilder::new(0).producer(producer_id, 0, 0);
    for value in values {
        builder.append(0, None, Some(value.as_bytes()), &[]);
    }
    builder.build()
}

async fn produce(pair: &Pair, records: Bytes) -> Result<i64, ErrorCode> {
    let image = pair.brokers[0].image.lock().clone();
    let outcomes = pair.brokers[0].manager.produce(&image, vec![(id(0), records)], -1, TIMEOUT).await;
    let [outcome] = outcomes.try_into().unwrap();
    outcome.map(|appended| appended.base_offset).map_err(|failure| failure.code)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn by_default_a_former_leader_rejects_a_batch_without_writing_it() {
    let pair = pair().await;
    pair.learn_both(&led_by(2, 2, &[1, 2], 2));
    assert_eq!(produce(&pair, first_batch_of(4, &["there"])).await, Err(ErrorCode::NOT_LEADER_OR_FOLLOWER));
    assert_eq!(pair.brokers[1].log_end_offset(), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_that_knows_the_old_leader_is_served() {
    let pair = forwarding_pair().await;
    pair.learn_both(&led_by(1, 1, &[1, 2], 1));
    assert_eq!(produce(&pair, batch(&["here"])).await, Ok(0));

    // The new leader hears of it a little later.
    pair.learn(0, &led_by(2, 2, &[1, 2], 2));
    let heard = async {
        tokio::time::sleep(Duration::from_millis(20)).await;
        pair.learn(1, &led_by(2, 2, &[1, 2], 2));
    };
    assert_eq!(tokio::join!(produce(&pair, first_batch_of(4, &["there"])), heard).0, Ok(1));
    assert_eq!(produce(&pair, first_batch_of(3, &["there", "too"])).await, Ok(2));

    // A gap is the client's own business with the new leader, and nothing may overtake it.
    let after_a_gap = |sequence| {
        let mut batch = BatchBuilder::new(0).producer(5, 0, sequence);
        batch.append(0, None, Some(b"later"), &[]);
        batch.build()
    };
    assert_eq!(produce(&pair, after_a_gap(0)).await, Ok(4));
    assert_eq!(produce(&pair, after_a_gap(7)).await, Err(ErrorCode::NOT_LEADER_OR_FOLLOWER));
    assert_eq!(produce(&pair, after_a_gap(1)).await, Err(ErrorCode::NOT_LEADER_OR_FOLLOWER));
    assert_eq!(pair.brokers[1].log_end_offset(), 5);

    // With the next leader all is open again.
    pair.learn_both(&led_by(1, 3, &[1, 2], 3));
    assert_eq!(produce(&pair, after_a_gap(1)).await, Ok(5));
    pair.learn_both(&led_by(2, 4, &[1, 2], 4));
    assert_eq!(produce(&pair, after_a_gap(2)).await, Ok(6));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_record_is_written_once_if_the_new_leader_does_not_answer() {
    for records in [batch(&["plain"]), first_batch_of(3, &["idempotent"])] {
        let pair = forwarding_pair().await;
        // Broker 3 never fetches, so the new leader appends and does not answer.
        pair.learn_both(&with_replicas(&[1, 2, 3], state(id(0), 2, 1, &[1, 2, 3], 1)));
        produce(&pair, records.clone()).await.unwrap_err();
        pair.learn_both(&with_replicas(&[1, 2], state(id(0), 2, 1, &[1, 2], 2)));
        let leader = &pair.brokers[1];
        let retried = leader.manager.append(id(0), records, -1, AppendOrigin::Client, TIMEOUT).await;
        assert_eq!((retried.unwrap().base_offset, leader.log_end_offset()), (0, 1));
    }
}

#[tokio::test(start_paused = true)]
async fn a_topic_may_be_deleted_while_its_records_are_on_their_way() {
    let before = TestBroker::start(1).with_cluster([1, 2, 3]).learn([led_by(2, 1, &[1, 2], 1)]);
    let broker = TestBroker::start_forwarding(1);
    let outcomes = broker.manager.produce(&before, vec![(id(0), first_batch_of(3, &["late"]))], -1, TIMEOUT).await;
    assert_eq!(outcomes[0].as_ref().unwrap_err().code, ErrorCode::NOT_LEADER_OR_FOLLOWER);
}

#[tokio::test(start_paused = true)]
async fn it_ends_when_clients_have_asked_for_metadata() {
    let broker = TestBroker::start(1).with_cluster([1, 2, 3]);
    let image = broker.learn([led_by(2, 1, &[1, 2], 1)]);
    let relay = &broker.manager.relay;
    assert!(relay.is_open(&image, 1, id(0)));
    assert!(!relay.is_open(&image, 2, id(0)), "nobody passes on to himself");
    advance(Duration::from_secs(300)).await;
    assert!(relay.is_open(&image, 1, id(0)));
    advance(Duration::from_secs(60)).await;
    assert!(!relay.is_open(&image, 1, id(0)));
    let image = broker.learn([led_by(2, 2, &[1, 2], 2)]);
    assert!(relay.is_open(&image, 1, id(0)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_broker_with_a_failed_log_directory_forwards_nothing() {
    let pair = forwarding_pair().await;
    pair.learn_both(&led_by(1, 1, &[1, 2], 1));
    let manager = &pair.brokers[0].manager;
    manager.directory_failed(&manager.logs().dirs()[0].path);
    pair.learn_both(&led_by(2, 2, &[2], 2));
    assert_eq!(produce(&pair, first_batch_of(4, &["lost"])).await, Err(ErrorCode::KAFKA_STORAGE_ERROR));
    assert_eq!(pair.brokers[1].log_end_offset(), 0);
}
