//! The source by itself: who is refused, what requests become, and when they are answered.

use std::collections::BTreeMap;

use kedge_metadata_state::{
    BrokerEpoch, Dialect, Record, TopicId, Uuid,
    image::{ConfigResource, PartitionImage},
    records::{MetadataRecord, PartitionRecord, TopicRecord},
};
use kedge_metadata_store::{MemberError, StoredTopicId};
use kedge_protocol::messages::{
    leader_and_isr_request::{LeaderAndIsrPartitionState, LeaderAndIsrTopicState},
    stop_replica_request::{StopReplicaPartitionState, StopReplicaTopicState},
    update_metadata_request::{UpdateMetadataBroker, UpdateMetadataPartitionState, UpdateMetadataTopicState},
};
use kedge_replica::{Linked, link::NoLink};

use super::*;

const OWN_ID: BrokerId = 1;
const OWN_EPOCH: i64 = 100;
const ORDERS: TopicId = Uuid::from_bytes([7; 16]);
const OTHER_ID: TopicId = Uuid::from_bytes([8; 16]);

fn link(authority: Authority) -> Arc<LinkCell> {
    let broker_epoch = BrokerEpoch { authority, value: OWN_EPOCH };
    Arc::new(LinkCell::new(Linked { link: Arc::new(NoLink), broker_epoch }))
}

/// A source whose events are applied at once, as the publisher would.
fn start(base: &Image) -> (RpcInlet, tokio::sync::watch::Receiver<Image>) {
    start_on(base, None)
}

fn start_on(base: &Image, tree: Option<Arc<dyn TopicsInZooKeeper>>) -> (RpcInlet, tokio::sync::watch::Receiver<Image>) {
    let (mut source, inlet) = RpcSource::start(OWN_ID, base, link(Authority::ZooKeeper), tree);
    let (sender, image) = tokio::sync::watch::channel(base.clone());
    tokio::spawn(async move {
        loop {
            if let SourceEvent::Records { records, .. } = source.next().await {
                let next = sender.borrow().with_records(records).expect("the source's records fit");
                sender.send_replace(next);
            }
        }
    });
    (inlet, image)
}

fn empty() -> Image {
    Image::empty(Dialect::ZOOKEEPER)
}

fn role(leader_epoch: i32, partition_epoch: i32) -> LeaderAndIsrPartitionState {
    LeaderAndIsrPartitionState {
        leader: 1,
        leader_epoch,
        isr: vec![1, 2],
        partition_epoch,
        replicas: vec![1, 2],
        ..Default::default()
    }
}

fn leader_and_isr(state: LeaderAndIsrPartitionState) -> LeaderAndIsrRequest {
    leader_and_isr_with_id(ORDERS, state)
}

fn leader_and_isr_with_id(topic_id: TopicId, state: LeaderAndIsrPartitionState) -> LeaderAndIsrRequest {
    let topic =
        LeaderAndIsrTopicState { topic_name: "orders".to_owned(), topic_id, partition_states: vec![state].into() };
    LeaderAndIsrRequest {
        controller_id: 2,
        controller_epoch: 5,
        broker_epoch: OWN_EPOCH,
        topic_states: vec![topic].into(),
        ..Default::default()
    }
}

fn update_metadata(state: UpdateMetadataPartitionState, brokers: &[BrokerId]) -> UpdateMetadataRequest {
    let topic = UpdateMetadataTopicState {
        topic_name: "orders".to_owned(),
        topic_id: ORDERS,
        partition_states: vec![state].into(),
    };
    let live = |id: &BrokerId| UpdateMetadataBroker { id: *id, ..Default::default() };
    UpdateMetadataRequest {
        controller_id: 2,
        controller_epoch: 5,
        broker_epoch: OWN_EPOCH,
        topic_states: vec![topic].into(),
        live_brokers: brokers.iter().map(live).collect(),
        ..Default::default()
    }
}

fn told(leader: i32, leader_epoch: i32, zk_version: i32, replicas: &[i32]) -> UpdateMetadataPartitionState {
    UpdateMetadataPartitionState {
        leader,
        leader_epoch,
        isr: replicas.to_vec(),
        zk_version,
        replicas: replicas.to_vec(),
        ..Default::default()
    }
}

fn stop(leader_epoch: i32, delete_partition: bool) -> StopReplicaRequest {
    let state = StopReplicaPartitionState { partition_index: 0, leader_epoch, delete_partition };
    let topic = StopReplicaTopicState { topic_name: "orders".to_owned(), partition_states: vec![state] };
    StopReplicaRequest {
        controller_id: 2,
        controller_epoch: 5,
        broker_epoch: OWN_EPOCH,
        topic_states: vec![topic].into(),
        ..Default::default()
    }
}

fn orders(image: &tokio::sync::watch::Receiver<Image>) -> Option<PartitionImage> {
    image.borrow().topics.partition(&ORDERS, 0).map(|partition| PartitionImage::clone(partition))
}

#[tokio::test]
async fn stale_senders_are_refused_and_nothing_changes() {
    // (broker epoch, controller epoch, from KRaft) and what is answered, after a request of controller epoch 5.
    let cases = [
        ((OWN_EPOCH, 5, false), Ok(())),
        ((-1, 5, false), Ok(())),
        ((OWN_EPOCH + 1, 5, false), Ok(())),
        ((OWN_EPOCH - 1, 5, false), Err(ErrorCode::STALE_BROKER_EPOCH)),
        ((OWN_EPOCH - 1, 5, true), Ok(())),
        ((OWN_EPOCH, 4, false), Err(ErrorCode::STALE_CONTROLLER_EPOCH)),
        ((OWN_EPOCH, 6, false), Ok(())),
    ];
    for ((broker_epoch, controller_epoch, is_kraft_controller), expected) in cases {
        let (inlet, image) = start(&empty());
        inlet.update_metadata(&update_metadata(told(2, 1, 1, &[2]), &[1, 2])).await.unwrap();
        let mut request = update_metadata(told(2, 2, 2, &[2]), &[1]);
        request.broker_epoch = broker_epoch;
        request.controller_epoch = controller_epoch;
        request.is_kraft_controller = is_kraft_controller;
        let case = format!("broker epoch {broker_epoch}, controller epoch {controller_epoch}");
        assert_eq!(inlet.update_metadata(&request).await, expected, "UpdateMetadata, {case}");
        assert_eq!(image.borrow().cluster.brokers.contains_key(&2), expected.is_err(), "{case}");

        let mut request = leader_and_isr(role(7, 7));
        request.broker_epoch = broker_epoch;
        request.controller_epoch = controller_epoch;
        request.is_kraft_controller = is_kraft_controller;
        let answer = inlet.leader_and_isr(&request).await;
        assert_eq!(answer.map(drop), expected, "LeaderAndIsr, {case}");

        let mut request = stop(8, false);
        request.broker_epoch = broker_epoch;
        request.controller_epoch = controller_epoch;
        request.is_kraft_controller = is_kraft_controller;
        assert_eq!(inlet.stop_replica(4, &request).await.map(drop), expected, "StopReplica, {case}");
    }
}

#[tokio::test]
async fn the_three_requests_share_one_controller_epoch() {
    let (inlet, _image) = start(&empty());
    let mut first = stop(-1, false);
    first.controller_epoch = 9;
    inlet.stop_replica(4, &first).await.unwrap();
    let late = inlet.update_metadata(&update_metadata(told(2, 1, 1, &[2]), &[1])).await;
    assert_eq!(late, Err(ErrorCode::STALE_CONTROLLER_EPOCH));
    assert_eq!(inlet.controller_epoch(), 9);
}

#[tokio::test]
async fn roles_follow_leader_and_partition_epochs() {
    const NONE: ErrorCode = ErrorCode::NONE;
    const STALE: ErrorCode = ErrorCode::STALE_CONTROLLER_EPOCH;
    let mut not_mine = role(9, 9);
    not_mine.replicas = vec![2, 3];
    // After a role of leader epoch 3 and partition epoch 6: what comes, from KRaft or not, the answer, and the epochs then known.
    let cases = [
        ("equal leader epoch", role(3, 7), false, STALE, (3, 6)),
        ("equal leader epoch from KRaft", role(3, 7), true, NONE, (3, 7)),
        ("lower leader epoch", role(2, 9), false, STALE, (3, 6)),
        ("higher leader epoch", role(4, 7), false, NONE, (4, 7)),
        ("higher leader epoch, lower partition epoch", role(4, 5), false, NONE, (3, 6)),
        ("not a replica", not_mine, false, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, (3, 6)),
    ];
    for (case, state, is_kraft_controller, expected, epochs) in cases {
        let (inlet, image) = start(&empty());
        inlet.leader_and_isr(&leader_and_isr(role(3, 6))).await.unwrap();
        let mut request = leader_and_isr(state);
        request.is_kraft_controller = is_kraft_controller;
        let results = inlet.leader_and_isr(&request).await.unwrap();
        assert_eq!(results[0].error, expected, "{case}");
        let known = orders(&image).unwrap();
        assert_eq!((known.leader_epoch, known.partition_epoch), epochs, "{case}");
    }
}

#[tokio::test]
async fn metadata_first_and_the_role_after_it_is_no_error() {
    let (inlet, image) = start(&empty());
    inlet.update_metadata(&update_metadata(told(1, 3, 6, &[1, 2]), &[1, 2])).await.unwrap();
    let mut state = role(3, 6);
    state.adding_replicas = vec![2];
    let results = inlet.leader_and_isr(&leader_and_isr(state)).await.unwrap();
    assert_eq!(results[0].error, ErrorCode::NONE);
    assert_eq!(orders(&image).unwrap().adding_replicas, [2]);
    // The outcome of AlterPartition arrives only in UpdateMetadata, which must not clear the fields that it lacks.
    inlet.update_metadata(&update_metadata(told(1, 3, 7, &[1, 2]), &[1, 2])).await.unwrap();
    let known = orders(&image).unwrap();
    assert_eq!((known.partition_epoch, known.adding_replicas), (7, vec![2]));
    // A late one changes nothing.
    inlet.update_metadata(&update_metadata(told(2, 3, 6, &[1, 2]), &[1, 2])).await.unwrap();
    assert_eq!(orders(&image).unwrap().leader, 1);
}

#[tokio::test]
async fn the_broker_list_is_a_replacement() {
    let (inlet, image) = start(&empty());
    inlet.update_metadata(&update_metadata(told(2, 1, 1, &[2]), &[1, 2, 3])).await.unwrap();
    let epochs = |image: &Image| -> Vec<(BrokerId, i64)> {
        image.cluster.brokers.values().map(|broker| (broker.broker_id, broker.broker_epoch)).collect()
    };
    assert_eq!(epochs(&image.borrow()), [(1, OWN_EPOCH), (2, -1), (3, -1)], "others' epochs are not told");
    inlet.update_metadata(&update_metadata(told(2, 1, 1, &[2]), &[1, 3])).await.unwrap();
    assert_eq!(epochs(&image.borrow()), [(1, OWN_EPOCH), (3, -1)]);
}

#[tokio::test]
async fn a_deletion_by_stop_replica_removes_the_topic_nothing_else_does() {
    let cases = [("a mark before it", true, -1), ("the epoch of a deletion", false, -2)];
    for (case, is_mark, leader_epoch) in cases {
        let (inlet, image) = start(&empty());
        inlet.leader_and_isr(&leader_and_isr(role(3, 6))).await.unwrap();
        if is_mark {
            inlet.update_metadata(&update_metadata(told(-2, 0, 0, &[1, 2]), &[1, 2])).await.unwrap();
            // The mark alone costs no log: a deletion that is withdrawn leaves everything as it was.
            assert_eq!(orders(&image).unwrap().leader_epoch, 3);
            assert_eq!(image.borrow().sidecar.topic_deletions.len(), 1);
        }
        let stopped = inlet.stop_replica(4, &stop(leader_epoch, true)).await.unwrap();
        assert_eq!(stopped.len(), 1, "{case}");
        assert_eq!((stopped[0].error, stopped[0].delete), (ErrorCode::NONE, true), "{case}");
        assert_eq!(orders(&image), None, "{case}");
        // Created again under another id: epochs start again.
        let anew = leader_and_isr_with_id(OTHER_ID, role(0, 0));
        assert_eq!(inlet.leader_and_isr(&anew).await.unwrap()[0].error, ErrorCode::NONE, "{case}");
    }
    let (inlet, image) = start(&empty());
    inlet.leader_and_isr(&leader_and_isr(role(3, 6))).await.unwrap();
    let fenced = inlet.stop_replica(4, &stop(2, true)).await.unwrap();
    assert_eq!(fenced[0].error, ErrorCode::FENCED_LEADER_EPOCH);
    let stopped = inlet.stop_replica(4, &stop(3, true)).await.unwrap();
    assert_eq!(stopped[0].error, ErrorCode::NONE, "a replica leaves, the topic stays");
    assert!(orders(&image).is_some());
}

#[tokio::test]
async fn a_topic_that_a_full_request_does_not_name_is_hidden_and_kept() {
    let (inlet, image) = start(&empty());
    let is_hidden = || image.borrow().sidecar.topic_deletions.contains(&ORDERS);
    let named = update_metadata(told(2, 3, 6, &[2, 3]), &[1, 2, 3]);
    inlet.update_metadata(&named).await.unwrap();
    for (r#type, expected) in [(0, false), (2, true)] {
        let unnamed = UpdateMetadataRequest { r#type, topic_states: Vec::new().into(), ..named.clone() };
        inlet.update_metadata(&unnamed).await.unwrap();
        assert_eq!((is_hidden(), orders(&image).is_some()), (expected, true));
    }
    inlet.update_metadata(&named).await.unwrap();
    assert!(!is_hidden());
}

#[tokio::test]
async fn an_invented_topic_id_costs_no_log() {
    let (inlet, image) = start(&empty());
    inlet.leader_and_isr(&leader_and_isr(role(3, 6))).await.unwrap();
    let request = leader_and_isr_with_id(OTHER_ID, role(9, 9));
    assert_eq!(inlet.leader_and_isr(&request).await.unwrap()[0].error, ErrorCode::INCONSISTENT_TOPIC_ID);
    let mut request = update_metadata(told(2, 9, 9, &[1, 2]), &[1, 2]);
    let topics = request.topic_states.into_iter();
    request.topic_states = topics.map(|topic| UpdateMetadataTopicState { topic_id: OTHER_ID, ..topic }).collect();
    inlet.update_metadata(&request).await.unwrap();
    assert_eq!(orders(&image).unwrap().leader_epoch, 3);
}

#[tokio::test]
async fn old_versions_need_a_known_topic() {
    let (inlet, image) = start(&empty());
    let mut old = leader_and_isr(role(3, 6));
    old.topic_states = Vec::new().into();
    let state = LeaderAndIsrPartitionState { topic_name: "orders".to_owned(), ..role(3, 6) };
    old.ungrouped_partition_states = vec![state].into();
    assert_eq!(inlet.leader_and_isr(&old).await.unwrap()[0].error, ErrorCode::UNKNOWN_TOPIC_ID);
    inlet.update_metadata(&update_metadata(told(1, 2, 5, &[1, 2]), &[1, 2])).await.unwrap();
    assert_eq!(inlet.leader_and_isr(&old).await.unwrap()[0].error, ErrorCode::NONE);
    assert_eq!(orders(&image).unwrap().leader_epoch, 3);
}

#[tokio::test(start_paused = true)]
async fn an_answer_waits_for_the_publisher_and_the_first_view_is_a_whole_one() {
    let (mut source, inlet) = RpcSource::start(OWN_ID, &empty(), link(Authority::ZooKeeper), None);
    let asker = inlet.clone();
    let answer = tokio::spawn(async move { asker.update_metadata(&update_metadata(told(2, 1, 1, &[2]), &[1])).await });
    let SourceEvent::Records { stamp, .. } = source.next().await else { panic!("records come first") };
    assert_eq!((stamp.authority, stamp.controller_epoch), (Authority::ZooKeeper, 5));
    assert!(matches!(source.next().await, SourceEvent::CaughtUp { .. }));
    tokio::task::yield_now().await;
    assert!(!answer.is_finished(), "the publisher has not come for more");
    assert!(tokio::time::timeout(std::time::Duration::from_millis(20), source.next()).await.is_err());
    assert_eq!(answer.await.unwrap(), Ok(()));

    let asker = inlet.clone();
    let unanswered = tokio::spawn(async move { asker.leader_and_isr(&leader_and_isr(role(3, 6))).await.map(drop) });
    while source.deliveries.is_empty() {
        tokio::task::yield_now().await;
    }
    let stamp = Box::new(source).stop().await;
    assert_eq!(stamp.controller_epoch, 5);
    assert_eq!(unanswered.await.unwrap(), Err(ErrorCode::STALE_CONTROLLER_EPOCH), "it was not applied");
    let late = inlet.update_metadata(&update_metadata(told(2, 8, 8, &[2]), &[1])).await;
    assert_eq!(late, Err(ASK_AGAIN));
}

#[tokio::test]
async fn equal_content_is_no_event_and_another_authoritys_epoch_does_not_count() {
    let topic = MetadataRecord::Topic(TopicRecord { name: "orders".to_owned(), topic_id: ORDERS });
    let partition = MetadataRecord::Partition(PartitionRecord {
        partition_id: 0,
        topic_id: ORDERS,
        replicas: vec![1, 2],
        isr: vec![1, 2],
        leader: 1,
        leader_epoch: 3,
        partition_epoch: 6,
        ..Default::default()
    });
    let base = empty().with_records([topic, partition].map(Record::from)).unwrap();
    let (mut source, inlet) = RpcSource::start(OWN_ID, &base, link(Authority::KRaft), None);
    // The authority changes under a running broker: its epoch is KRaft's, and everything is known.
    let mut request = leader_and_isr(role(3, 6));
    request.broker_epoch = 1;
    let results = inlet.leader_and_isr(&request).await.unwrap();
    assert_eq!(results[0].error, ErrorCode::NONE);
    assert!(tokio::time::timeout(std::time::Duration::from_millis(20), source.next()).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_push_to_an_earlier_process_waits_for_the_registration_and_is_refused() {
    let unregistered = BrokerEpoch { authority: Authority::ZooKeeper, value: -1 };
    let link = Arc::new(LinkCell::new(Linked { link: Arc::new(NoLink), broker_epoch: unregistered }));
    let (_source, inlet) = RpcSource::start(OWN_ID, &empty(), link.clone(), None);
    let request = StopReplicaRequest { controller_id: 2, controller_epoch: 5, broker_epoch: 90, ..Default::default() };
    let pushed = tokio::spawn(async move { inlet.stop_replica(4, &request).await });
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert!(!pushed.is_finished());
    link.registered(Authority::ZooKeeper, OWN_EPOCH);
    assert_eq!(pushed.await.unwrap(), Err(ErrorCode::STALE_BROKER_EPOCH));
}

#[derive(Clone, Copy)]
enum Stored {
    Retention(&'static str),
    Undecodable,
    Unreachable,
}

/// A ZooKeeper in which `orders` has this id and these configs, and all brokers have a dynamic default.
struct FakeZooKeeper {
    orders: Mutex<(TopicId, Stored)>,
    reads: std::sync::atomic::AtomicU64,
}

impl FakeZooKeeper {
    fn start(stored: Stored) -> (Arc<FakeZooKeeper>, RpcInlet, watch::Receiver<Image>) {
        let tree = Arc::new(FakeZooKeeper { orders: Mutex::new((ORDERS, stored)), reads: 0.into() });
        let (inlet, image) = start_on(&empty(), Some(tree.clone()));
        (tree, inlet, image)
    }

    fn set(&self, topic_id: TopicId, stored: Stored) {
        *self.orders.lock() = (topic_id, stored);
    }
}

#[async_trait]
impl TopicsInZooKeeper for FakeZooKeeper {
    async fn configs(&self, resources: Vec<ConfigResource>) -> Result<Vec<EntityConfigs>, MemberError> {
        let read_number = self.reads.fetch_add(1, std::sync::atomic::Ordering::SeqCst);
        let mut configs = Vec::new();
        for resource in resources {
            let (key, value) = match (self.orders.lock().1, resource.resource_name.as_str()) {
                (Stored::Unreachable, _) => return Err(MemberError::Unavailable("test".to_owned())),
                (Stored::Undecodable, "orders") => continue,
                (Stored::Retention(value), "orders") => ("retention.ms", value),
                _ => ("log.retention.ms", "-1"),
            };
            configs.push(EntityConfigs {
                resource,
                overrides: [(key.to_owned(), value.to_owned())].into(),
                read_number,
            });
        }
        Ok(configs)
    }

    async fn ids(&self, topic_names: Vec<String>) -> Result<BTreeMap<String, StoredTopicId>, MemberError> {
        let stored = match *self.orders.lock() {
            (_, Stored::Unreachable) => return Err(MemberError::Unavailable("test".to_owned())),
            (topic_id, _) => {
                StoredTopicId { topic_id, czxid: 1, created_ms: 1, topics_znode_created_ms: 1, is_original: true }
            }
        };
        Ok(topic_names.into_iter().zip([stored]).collect())
    }
}

fn retention(image: &watch::Receiver<Image>) -> Option<String> {
    image.borrow().configs.topic("orders")?.get("retention.ms").cloned()
}

#[tokio::test]
async fn a_replica_waits_for_the_configs_of_its_topic_and_the_dynamic_defaults() {
    let (tree, inlet, image) = FakeZooKeeper::start(Stored::Unreachable);
    let metadata = update_metadata(told(1, 0, 0, &[1, 2]), &[1, 2]);
    assert_eq!(inlet.update_metadata(&metadata).await, Err(ASK_AGAIN));
    assert_eq!(inlet.leader_and_isr(&leader_and_isr(role(0, 0))).await, Err(ASK_AGAIN));
    tree.set(ORDERS, Stored::Undecodable);
    inlet.update_metadata(&metadata).await.unwrap();
    assert_eq!(orders(&image), None);
    assert_eq!(image.borrow().cluster.brokers.len(), 2, "the rest of the request is applied");
    assert_eq!(image.borrow().configs.by_resource.len(), 2, "the defaults of the cluster and of this broker");
    tree.set(ORDERS, Stored::Retention("7"));
    inlet.update_metadata(&metadata).await.unwrap();
    assert_eq!(retention(&image).as_deref(), Some("7"));
    tree.set(ORDERS, Stored::Unreachable);
    inlet.leader_and_isr(&leader_and_isr(role(1, 1))).await.unwrap();
    assert_eq!(orders(&image).unwrap().leader_epoch, 1, "a leader change needs no ZooKeeper");
}

#[tokio::test]
async fn a_topic_without_a_local_replica_needs_its_configs_only_when_it_gets_one() {
    let (tree, inlet, image) = FakeZooKeeper::start(Stored::Retention("7"));
    let elsewhere = update_metadata(told(2, 0, 0, &[2]), &[1, 2]);
    inlet
        .update_metadata(&UpdateMetadataRequest { topic_states: Vec::new().into(), ..elsewhere.clone() })
        .await
        .unwrap();
    tree.set(ORDERS, Stored::Unreachable);
    inlet.update_metadata(&elsewhere).await.unwrap();
    assert_eq!(orders(&image).unwrap().leader, 2);
    assert_eq!(inlet.leader_and_isr(&leader_and_isr(role(1, 1))).await, Err(ASK_AGAIN));
    tree.set(ORDERS, Stored::Retention("7"));
    inlet.leader_and_isr(&leader_and_isr(role(1, 1))).await.unwrap();
    assert_eq!(retention(&image).as_deref(), Some("7"));
}

#[tokio::test]
async fn a_recreated_topic_gets_its_own_configs_and_a_late_notice_does_not_undo_them() {
    for sent_id in [OTHER_ID, TopicId::ZERO] {
        let (tree, inlet, image) = FakeZooKeeper::start(Stored::Retention("1"));
        inlet.update_metadata(&update_metadata(told(2, 4, 4, &[2]), &[1, 2])).await.unwrap();
        let resources = image.borrow().configs.by_resource.keys().cloned().collect();
        let late_notice = tree.configs(resources).await.unwrap();
        tree.set(OTHER_ID, Stored::Retention("-1"));
        inlet.leader_and_isr(&leader_and_isr_with_id(sent_id, role(0, 0))).await.unwrap();
        inlet.configs(late_notice).await;
        assert_eq!(image.borrow().topics.by_name["orders"], OTHER_ID);
        assert_eq!(retention(&image).as_deref(), Some("-1"));
    }
}

#[tokio::test]
async fn only_update_metadata_lists_topics_and_only_a_full_one_lists_all() {
    let (inlet, _image) = start(&empty());
    let listed = inlet.listed_topics();
    let with_topics = update_metadata(told(1, 0, 0, &[1]), &[1]);
    let only_brokers = UpdateMetadataRequest { topic_states: Default::default(), ..with_topics.clone() };
    inlet.update_metadata(&only_brokers).await.unwrap();
    inlet.leader_and_isr(&leader_and_isr(role(0, 0))).await.unwrap();
    assert_eq!(*listed.borrow(), ListedTopics::Some([].into()));
    inlet.update_metadata(&with_topics).await.unwrap();
    assert_eq!(*listed.borrow(), ListedTopics::Some(["orders".to_owned()].into()));
    inlet.update_metadata(&UpdateMetadataRequest { r#type: TYPE_FULL, ..with_topics }).await.unwrap();
    assert_eq!(*listed.borrow(), ListedTopics::All);
}
