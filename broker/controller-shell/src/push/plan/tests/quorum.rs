//! The plan of a quorum's active controller.

use kedge_metadata_state::metadata_version::METADATA_VERSION_FEATURE;

use super::*;
use crate::push::plan::quorum::QuorumPlan;

const NEW_ORDERS: Uuid = Uuid::from_bytes([8; 16]);

/// Apache Kafka registers one level, and Kedge a range.
fn registered(broker_id: BrokerId, broker_epoch: i64, levels: (i16, i16)) -> Record {
    let mut registration =
        BrokerRegistration::clone(&image(&[broker(broker_id, broker_epoch)]).cluster.brokers[&broker_id]);
    registration.features.insert(METADATA_VERSION_FEATURE.to_owned(), levels);
    MetadataRecord::RegisterBroker(registration.to_record()).into()
}

/// Apache Kafka as broker 1 and Kedge as broker 2.
struct Quorum {
    plan: QuorumPlan,
    committed: Arc<Image>,
}

impl Quorum {
    fn with(records: &[Record]) -> Quorum {
        let brokers = [registered(1, 101, (21, 21)), registered(2, 102, (1, 21))];
        let committed = Arc::new(image(&[&brokers, records].concat()));
        Quorum { plan: QuorumPlan::new(Quorum::pusher(), committed.clone(), &committed), committed }
    }

    fn commit(&mut self, records: &[Record]) -> String {
        let mut delta = Delta::new(&self.committed);
        delta.replay_all(records).unwrap();
        let (after, touched) = delta.apply();
        self.committed = Arc::new(after);
        render(&self.plan.committed(&self.committed, &touched))
    }

    fn everything(&self) -> String {
        render(&[(1, Resync::new(Quorum::pusher(), self.plan.image().clone()).requests(1))].into())
    }

    fn pusher() -> Arc<Pusher> {
        Arc::new(Pusher { controller_id: 3000, is_kraft_controller: true, ..pusher() })
    }

    fn mirror(&mut self) -> String {
        render(&self.plan.mirrored(&self.committed))
    }
}

fn remove_orders() -> Record {
    MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: ORDERS }).into()
}

#[test]
fn a_new_topic_is_pushed_in_its_newest_state_once_zookeeper_has_it() {
    let mut quorum = Quorum::with(&[]);
    let stored_without_it = quorum.committed.clone();
    assert_eq!(quorum.commit(&[topic(), partition(0, &[1, 2], &[1, 2])]), "");
    assert_eq!(quorum.commit(&[MetadataRecord::PartitionChange(change(Some(2), &[2])).into()]), "");
    assert!(quorum.plan.mirrored(&stored_without_it).is_empty());
    let text = quorum.mirror();
    assert!(text.contains(&format!("orders-0 id {ORDERS} leader 2 epoch 5 isr [2]")), "{text}");
    assert!(text.contains("LeaderAndIsr controller 3000") && !text.contains("to broker 2"), "{text}");
    assert_eq!(quorum.mirror(), "");
}

#[test]
fn a_topic_that_is_deleted_before_zookeeper_has_it_is_never_pushed() {
    let mut quorum = Quorum::with(&[]);
    quorum.commit(&[topic(), partition(0, &[1, 2], &[1, 2])]);
    let stored_with_it = quorum.committed.clone();
    assert_eq!(quorum.commit(&[remove_orders()]), "");
    assert!(quorum.plan.mirrored(&stored_with_it).is_empty());
}

#[test]
fn a_leader_change_does_not_wait_for_zookeeper() {
    let mut quorum = Quorum::with(&[topic(), partition(0, &[1, 2], &[1, 2])]);
    let text = quorum.commit(&[MetadataRecord::PartitionChange(change(Some(2), &[2])).into()]);
    assert!(text.contains("leader 2 epoch 5"), "{text}");
}

#[test]
fn a_topic_is_deleted_before_its_namesake_is_created() {
    let mut quorum = Quorum::with(&[topic(), partition(0, &[1, 2], &[1, 2])]);
    let partition = PartitionRecord {
        topic_id: NEW_ORDERS,
        partition_id: 0,
        replicas: vec![1],
        isr: vec![1],
        leader: 1,
        partition_epoch: 0,
        ..Default::default()
    };
    let deletion = quorum.commit(&[
        remove_orders(),
        MetadataRecord::Topic(TopicRecord { name: "orders".to_owned(), topic_id: NEW_ORDERS }).into(),
        MetadataRecord::Partition(partition).into(),
    ]);
    assert!(deletion.contains("orders-0 leader epoch -2 delete true"), "{deletion}");
    assert!(!deletion.contains(&NEW_ORDERS.to_string()), "{deletion}");
    let creation = quorum.mirror();
    assert!(creation.contains(&format!("orders-0 id {NEW_ORDERS} leader 1")), "{creation}");
    assert!(!creation.contains("StopReplica"), "{creation}");
}

#[test]
fn a_restarted_broker_gets_full_requests() {
    let mut quorum = Quorum::with(&[topic(), partition(0, &[1, 2], &[2]), partition(1, &[2], &[2])]);
    assert_eq!(quorum.commit(&[registered(1, 111, (21, 21))]), "");
    insta::assert_snapshot!(quorum.everything());
}

#[test]
fn a_broker_without_replicas_gets_a_full_request_too() {
    let text = Quorum::with(&[topic(), partition(0, &[2], &[2])]).everything();
    assert!(text.contains("LeaderAndIsr controller 3000 epoch 5 broker epoch 101 type 2"), "{text}");
}

#[test]
fn a_topic_that_is_created_while_the_pushes_start_waits_for_zookeeper() {
    let stored = Quorum::with(&[]).committed;
    let mut quorum = Quorum::with(&[topic(), partition(0, &[1, 2], &[1, 2])]);
    quorum.plan = QuorumPlan::new(Quorum::pusher(), quorum.committed.clone(), &stored);
    assert!(!quorum.everything().contains("orders"));
    assert!(quorum.mirror().contains(&format!("orders-0 id {ORDERS}")));
}
