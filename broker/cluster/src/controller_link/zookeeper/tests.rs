//! Two ZooKeeper-mode brokers over loopback. One is the controller, and both apply its requests. ZooKeeper is in
//! memory.

use std::collections::BTreeMap;

use kedge_controller::Random;
use kedge_controller_shell::{
    api as controller_api,
    push::{BrokerPush, DeletionFeedback, PushConfig},
    runtime::{self, CommitListener, ControllerConfig},
};
use kedge_metadata_state::{
    Authority, Delta, Dialect, Image, Record, TopicIdPartition, Uuid,
    image::{BrokerRegistration, ConfigResource, ConfigResourceType, Endpoint, LeaderRecoveryState},
    records::MetadataRecord,
};
use kedge_metadata_store::{
    ConsumerPartition, EntityConfigs, LeaderAndIsr, Outcome, Position, StoredTopicId, Unit, memory::MemoryCluster,
};
use kedge_net::{
    clock::SystemClock,
    connector,
    context::{Authorizer, Operation, Principal, Resource},
    listener::{self, ListenerShared, RunningListener},
};
use kedge_protocol::{
    ApiKey, Message,
    messages::{
        AlterConfigsResponse, CreateTopicsRequest, CreateTopicsResponse, DeleteTopicsRequest, DeleteTopicsResponse,
        IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
        create_topics_request::CreatableTopic,
        incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
    },
    wire::Encoder,
};
use kedge_replica::{Linked, Published, SourceStamp};
use tokio::net::TcpListener;

use super::*;
use crate::{
    metadata_source::{
        MetadataSource, SourceEvent,
        rpc::{HostedReplicas, RpcSource, StoppedReplica},
    },
    zookeeper_apis::serve_zookeeper_apis,
};

const LISTENER: &str = "PLAINTEXT";
const TIMEOUT: Duration = Duration::from_secs(20);

/// A session with a ZooKeeper of its own.
#[derive(Default)]
struct FakeMember {
    czxid: i64,
    written: Mutex<Vec<Record>>,
    /// What ZooKeeper has, including what a test has added without a notice.
    stored: Mutex<Vec<Record>>,
    /// Hears of what is written, as every broker does.
    tell: Mutex<Option<tokio::sync::mpsc::UnboundedSender<Notice>>>,
    log_dir_notices: Mutex<Vec<BrokerId>>,
}

impl FakeMember {
    /// ZooKeeper's content, and the resources that have ever had configs.
    fn replay(&self) -> (Image, Vec<ConfigResource>) {
        let stored = self.stored.lock();
        let resources = stored.iter().filter_map(|record| match record {
            Record::Metadata(MetadataRecord::Config(config)) => Some(ConfigResource {
                resource_type: ConfigResourceType::from_code(config.resource_type)?,
                resource_name: config.resource_name.clone(),
            }),
            _ => None,
        });
        (Image::empty(Dialect::ZOOKEEPER).with_records(stored.clone()).unwrap(), resources.collect())
    }
}

#[async_trait]
impl Member for FakeMember {
    async fn register(&self, _: Registration) -> Result<i64, MemberError> {
        Ok(self.czxid)
    }
    async fn cluster_id(&self, proposed: Option<&str>) -> Result<Option<String>, MemberError> {
        Ok(proposed.map(str::to_owned))
    }
    async fn notices(&self) -> Result<Notices, MemberError> {
        Ok(Notices::channel().1)
    }
    async fn security(&self) -> Result<Arc<kedge_metadata_state::image::SecurityImage>, MemberError> {
        Ok(Arc::default())
    }
    async fn current_security(&self, _: bool) -> Result<Arc<kedge_metadata_state::image::SecurityImage>, MemberError> {
        Ok(Arc::new(self.replay().0.security))
    }
    async fn configs(&self, resources: Vec<ConfigResource>) -> Result<Vec<EntityConfigs>, MemberError> {
        let (image, _) = self.replay();
        let read = |resource: ConfigResource| EntityConfigs {
            overrides: image.configs.by_resource.get(&resource).into_iter().flat_map(|it| (**it).clone()).collect(),
            resource,
            read_number: self.stored.lock().len() as u64,
        };
        Ok(resources.into_iter().map(read).collect())
    }
    async fn controller(&self) -> Result<kedge_metadata_store::ControllerZnode, MemberError> {
        Ok(kedge_metadata_store::ControllerZnode::default())
    }
    async fn consumer_offset(&self, _: &ConsumerPartition) -> Result<Option<i64>, MemberError> {
        Ok(None)
    }
    async fn set_consumer_offset(&self, _: &ConsumerPartition, _: i64) -> Result<(), MemberError> {
        Ok(())
    }
    async fn last_broker_epoch(&self, _: BrokerId) -> Result<Option<i64>, MemberError> {
        Ok(None)
    }
    async fn set_last_broker_epoch(&self, _: BrokerId, _: i64) -> Result<(), MemberError> {
        Ok(())
    }
    async fn log_dir_failed(&self, broker_id: BrokerId) -> Result<(), MemberError> {
        self.log_dir_notices.lock().push(broker_id);
        Ok(())
    }
    async fn depose(&self, _: BrokerId) -> Result<(), MemberError> {
        unreachable!("these controllers live")
    }
    async fn broker_configs(&self) -> Result<Vec<Record>, MemberError> {
        Ok(Vec::new())
    }
    async fn topic_names(&self) -> Result<std::collections::BTreeSet<String>, MemberError> {
        unreachable!("no broker starts")
    }
    async fn topic_ids(&self, _: Vec<String>) -> Result<BTreeMap<String, StoredTopicId>, MemberError> {
        unreachable!("no broker starts")
    }
    async fn change_isrs(&self, _: Vec<LeaderAndIsr>) -> Result<Vec<Option<LeaderAndIsr>>, MemberError> {
        unreachable!("these controllers can be asked")
    }
    async fn take_producer_ids(&self, _: BrokerId) -> Result<std::ops::Range<i64>, MemberError> {
        unreachable!("these controllers can be asked")
    }
    async fn write(&self, units: Vec<Unit>) -> Result<Vec<Outcome>, kedge_metadata_store::CommitError> {
        let outcomes = units.iter().map(|_| Outcome::Committed(Position(1))).collect();
        let records: Vec<Record> = units.into_iter().flat_map(|unit| unit.records).collect();
        self.written.lock().extend(records.clone());
        self.stored.lock().extend(records);
        let (image, resources) = self.replay();
        let configs = self.configs(resources).await.unwrap();
        if let Some(tell) = &*self.tell.lock() {
            tell.send(Notice::Configs(configs)).unwrap();
            tell.send(Notice::Security(Arc::new(image.security))).unwrap();
        }
        Ok(outcomes)
    }
}

/// Replicas that only remember what they were told to delete, and which of them lie on a failed disk.
#[derive(Default)]
struct FakeReplicas {
    deleted: Mutex<Vec<(String, i32)>>,
    failed: Mutex<Vec<i32>>,
}

impl HostedReplicas for FakeReplicas {
    fn fault(&self, at: TopicIdPartition) -> Option<ErrorCode> {
        self.failed.lock().contains(&at.partition_id).then_some(ErrorCode::KAFKA_STORAGE_ERROR)
    }
    fn confirm_new(&self, _: TopicIdPartition) {}
    fn confirm_recreated(&self, _: TopicIdPartition) {}
    fn stop(&self, replica: &StoppedReplica) -> Result<(), ErrorCode> {
        if replica.delete {
            self.deleted.lock().push((replica.topic_name.clone(), replica.partition_id));
        }
        Ok(())
    }
}

struct Broker {
    link: Arc<ZooKeeperLink>,
    image: Arc<ImageCell>,
    member: Arc<FakeMember>,
    replicas: Arc<FakeReplicas>,
    push: Arc<BrokerPush>,
    tell: tokio::sync::mpsc::UnboundedSender<Notice>,
    _listener: RunningListener,
}

fn registration(broker_id: BrokerId, broker_epoch: i64, port: u16) -> BrokerRegistration {
    let listener =
        Endpoint { listener_name: LISTENER.to_owned(), host: "127.0.0.1".to_owned(), port, security_protocol: 0 };
    let registration = BrokerRegistration::new(broker_id, broker_epoch);
    BrokerRegistration { listeners: vec![listener], is_migrating_zk_broker: true, ..registration }
}

fn heartbeat(offline_log_dirs: Vec<Uuid>) -> Heartbeat {
    Heartbeat {
        current_metadata_offset: -1,
        want_fence: false,
        want_shut_down: false,
        offline_log_dirs,
        cordoned_log_dirs: None,
        failed_replicas: 0,
    }
}

fn czxid(broker_id: BrokerId) -> i64 {
    (1 << 32) + i64::from(broker_id)
}

/// Allows everything to everybody except `eve`.
#[derive(Debug)]
struct DenyEve;

impl Authorizer for DenyEve {
    fn authorize(&self, context: &RequestContext, _: Operation, _: Resource<'_>) -> bool {
        &*context.principal.name != "eve"
    }
}

async fn start_broker(
    broker_id: BrokerId,
    socket: TcpListener,
    cluster: &MemoryCluster,
    extra_apis: &[ApiKey],
) -> Broker {
    let stamp = SourceStamp { authority: Authority::ZooKeeper, controller_epoch: -1, metadata_offset: -1 };
    let base = Image::empty(Dialect::ZOOKEEPER);
    let image = Arc::new(ImageCell::new(Published { image: Arc::new(base.clone()), stamp }));
    let settings = Settings::for_cluster("cluster", broker_id);
    let feedback = Arc::new(DeletionFeedback::default());
    let push_config = PushConfig {
        controller_id: broker_id,
        inter_broker_listener_name: LISTENER.to_owned(),
        connector: connector::plain(),
        request_timeout: Duration::from_secs(5),
    };
    let push = Arc::new(BrokerPush::new(push_config, feedback.events()));
    let controller = runtime::start(ControllerConfig {
        store: Arc::new(cluster.open(broker_id)),
        node_id: broker_id,
        settings: settings.clone(),
        rebalance_interval: Duration::from_secs(300),
        max_idle_interval: Duration::from_millis(500),
        clock: Arc::new(SystemClock),
        metrics: Arc::default(),
        random: Box::new(Random::new(7)),
        listener: push.clone(),
    });
    feedback.attach(controller.clone());
    let controller_apis = controller_api::zookeeper_admin_apis(&controller);

    let member = Arc::new(FakeMember { czxid: czxid(broker_id), ..Default::default() });
    let link = Arc::new(ZooKeeperLink::new(ZooKeeperLinkConfig {
        broker_id,
        member: member.clone(),
        image: image.clone(),
        inter_broker_listener_name: LISTENER.to_owned(),
        connector: connector::plain(),
        controller_apis: Arc::new(controller_apis),
        controller: controller.clone(),
        settings,
        request_timeout: Duration::from_secs(30),
        shutdown_tries_max: 3,
        shutdown_backoff: Duration::from_secs(5),
        clock: Arc::new(SystemClock),
    }));
    let broker_epoch = BrokerEpoch { authority: Authority::ZooKeeper, value: BrokerEpoch::UNKNOWN_VALUE };
    let cell = Arc::new(LinkCell::new(Linked { link: link.clone(), broker_epoch }));
    let (source, inlet) = RpcSource::start(broker_id, &base, cell.clone(), None);
    tokio::spawn(publish(source, image.clone()));
    let (tell, notices) = Notices::channel();
    *member.tell.lock() = Some(tell.clone());
    tokio::spawn(link.clone().follow(notices, cell.clone(), inlet.clone()));

    let replicas = Arc::new(FakeReplicas::default());
    let hosted: Arc<dyn HostedReplicas> = replicas.clone();
    let mut apis = ApiTable::new();
    serve_zookeeper_apis(&mut apis, &inlet, &hosted, &controller);
    if extra_apis.contains(&ApiKey::ENVELOPE) {
        controller_api::serve_forwarded_zookeeper_apis(&mut apis, &controller, link.member_apis());
    }
    if extra_apis.contains(&ApiKey::KEDGE_NODE) {
        apis.serve_private(ApiKey::KEDGE_NODE, Operation::Describe, |_, body| async move { Ok(body) });
    }
    let address = socket.local_addr().unwrap();
    let shared = ListenerShared { authorizer: Arc::new(DenyEve), ..ListenerShared::for_test(LISTENER, apis) };
    let _listener = listener::start(socket, shared).unwrap();
    let own = registration(broker_id, czxid(broker_id), address.port());
    let value = link.register(Registration { broker: own, jmx_port: -1, previous_broker_epoch: None }).await.unwrap();
    cell.store(Linked { link: link.clone(), broker_epoch: BrokerEpoch { authority: Authority::ZooKeeper, value } });
    Broker { link, image, member, replicas, push, tell, _listener }
}

/// The publisher's part: events into the image, in order.
async fn publish(mut source: RpcSource, image: Arc<ImageCell>) {
    loop {
        if let SourceEvent::Records { stamp, records } = source.next().await {
            let next = image.load().image.with_records(records).expect("the source's records fit");
            image.store(Published { image: Arc::new(next), stamp });
        }
    }
}

async fn ask<R: kedge_protocol::Request>(
    broker: &Broker,
    api_version: i16,
    request: &R,
) -> Result<R::Response, LinkError> {
    let mut body = Encoder::new();
    request.encode(api_version, &mut body).unwrap();
    let answer = broker.link.admin(&RequestContext::for_test(R::KEY, api_version), body.into_bytes()).await?;
    Ok(R::Response::decode(api_version, &mut Decoder::new(answer)).unwrap())
}

async fn until(broker: &Broker, is_reached: impl Fn(&Image) -> bool) {
    let mut images = broker.image.subscribe();
    timeout(TIMEOUT, images.wait_for(|published| is_reached(&published.image)))
        .await
        .expect("the image gets there in time")
        .expect("the image cell lives");
}

/// What both sides of a push must agree on: everything but what is not pushed.
fn pushed_part(image: &Image) -> (Vec<(BrokerId, Vec<Endpoint>)>, Image) {
    let brokers = image.cluster.brokers.values().map(|broker| (broker.broker_id, broker.listeners.clone())).collect();
    let mut rest = image.clone();
    rest.cluster = Default::default();
    (brokers, rest)
}

struct Cluster {
    tree: MemoryCluster,
    brokers: Vec<Broker>,
    controller: usize,
}

async fn start_cluster() -> Cluster {
    start_cluster_serving(&[ApiKey::ENVELOPE, ApiKey::KEDGE_NODE]).await
}

async fn start_cluster_serving(extra_apis: &[ApiKey]) -> Cluster {
    let sockets = [TcpListener::bind("127.0.0.1:0").await.unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap()];
    let mut delta = Delta::new(&Image::empty(Dialect::ZOOKEEPER));
    for (broker_id, socket) in (1..).zip(&sockets) {
        let registration = registration(broker_id, czxid(broker_id), socket.local_addr().unwrap().port());
        delta.replay(&MetadataRecord::RegisterBroker(registration.to_record()).into()).unwrap();
    }
    let tree = MemoryCluster::new(delta.apply().0);
    let mut brokers = Vec::new();
    for (broker_id, socket) in (1..).zip(sockets) {
        brokers.push(start_broker(broker_id, socket, &tree, extra_apis).await);
    }
    for broker in &brokers {
        until(broker, |image| image.cluster.brokers.len() == 2).await;
    }
    let is_controller = |broker: &Broker| broker.link.config.controller.active_epoch().is_some();
    let mut controller = brokers.iter().position(is_controller);
    while controller.is_none() {
        tokio::task::yield_now().await;
        controller = brokers.iter().position(is_controller);
    }
    let controller = controller.expect("there is a controller");
    let controller_id = brokers[controller].link.config.broker_id;
    let znode = ControllerZnode { controller_id: Some(controller_id), kraft_controller_epoch: -1 };
    for broker in &brokers {
        broker.tell.send(Notice::Controller(znode.clone())).unwrap();
        let mut seen = broker.link.tree();
        timeout(TIMEOUT, seen.wait_for(|seen| seen.controller.controller_id.is_some())).await.unwrap().unwrap();
    }
    Cluster { tree, brokers, controller }
}

async fn create_orders(cluster: &Cluster) {
    let topic =
        CreatableTopic { name: "orders".to_owned(), num_partitions: 3, replication_factor: 2, ..Default::default() };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
    let created: CreateTopicsResponse = ask(&cluster.brokers[cluster.controller], 7, &request).await.unwrap();
    assert_eq!(created.topics[0].error_code, 0, "{:?}", created.topics[0].error_message);
    let known = cluster.brokers[cluster.controller].image.load().image;
    assert!(known.topics.by_name.contains_key("orders"), "the answer waits for the broker's own view");
}

#[tokio::test]
async fn a_topic_is_pushed_to_both_brokers_and_deleted_when_both_have_acknowledged() {
    let cluster = start_cluster().await;
    create_orders(&cluster).await;
    for broker in &cluster.brokers {
        until(broker, |image| image.topics.get("orders").is_some_and(|topic| topic.partitions.len() == 3)).await;
        assert_eq!(pushed_part(&broker.image.load().image), pushed_part(&cluster.tree.image()));
        assert_eq!(
            broker.link.controller_for_clients(),
            Some(cluster.brokers[cluster.controller].link.config.broker_id)
        );
    }

    let request = DeleteTopicsRequest { topic_names: vec!["orders".to_owned()], ..Default::default() };
    let deleted: DeleteTopicsResponse = ask(&cluster.brokers[cluster.controller], 5, &request).await.unwrap();
    assert_eq!(deleted.responses[0].error_code, 0);
    let own = cluster.brokers[cluster.controller].image.load().image;
    let orders = own.topics.get("orders").filter(|topic| !own.sidecar.topic_deletions.contains(&topic.topic_id));
    assert_eq!(orders, None, "what a broker has answered it shows");
    let deadline = Instant::now() + TIMEOUT;
    while cluster.tree.image().topics.by_name.contains_key("orders") {
        assert!(Instant::now() < deadline, "the deletion is never acknowledged");
        sleep(Duration::from_millis(5)).await;
    }
    assert!(cluster.tree.image().sidecar.topic_deletions.is_empty());
    for broker in &cluster.brokers {
        let deleted: BTreeSet<_> = broker.replicas.deleted.lock().iter().cloned().collect();
        assert_eq!(deleted, (0..3).map(|partition| ("orders".to_owned(), partition)).collect());
        assert!(!broker.image.load().image.topics.by_name.contains_key("orders"));
    }
}

#[tokio::test]
async fn isr_changes_and_producer_ids_go_to_the_controller_and_come_back() {
    let cluster = start_cluster().await;
    create_orders(&cluster).await;
    let follower = &cluster.brokers[1 - cluster.controller];
    until(follower, |image| image.topics.by_name.contains_key("orders")).await;
    let own_id = follower.link.config.broker_id;
    let image = follower.image.load().image;
    let topic = image.topics.get("orders").unwrap();
    let (partition_id, led) = topic.partitions.iter().find(|(_, it)| it.leader == own_id).expect("leaders are spread");
    let change = IsrChange {
        topic_id: topic.topic_id,
        partition_id: *partition_id,
        leader_epoch: led.leader_epoch,
        partition_epoch: led.partition_epoch,
        new_isr: vec![(own_id, czxid(own_id))],
        leader_recovery_state: LeaderRecoveryState::Recovered,
    };
    let replies = follower.link.alter_partition(vec![change]).await.unwrap();
    let committed = replies[0].result.as_ref().unwrap();
    assert_eq!((committed.isr.as_slice(), committed.partition_epoch), ([own_id].as_slice(), led.partition_epoch + 1));
    for broker in &cluster.brokers {
        let (topic_id, partition_id) = (topic.topic_id, *partition_id);
        until(broker, |image| image.topics.partition(&topic_id, partition_id).unwrap().isr == [own_id]).await;
        assert_eq!(pushed_part(&broker.image.load().image).1.topics, cluster.tree.image().topics);
    }
    let first = follower.link.allocate_producer_ids().await.unwrap();
    let second = follower.link.allocate_producer_ids().await.unwrap();
    assert_eq!(second.first_producer_id, first.first_producer_id + i64::from(first.size));
}

#[tokio::test]
async fn a_controlled_shutdown_hands_leaderships_over() {
    let cluster = start_cluster().await;
    create_orders(&cluster).await;
    let leaver = &cluster.brokers[1 - cluster.controller];
    let own_id = leaver.link.config.broker_id;
    let beat = heartbeat(Vec::new());
    let reply = leaver.link.heartbeat(beat.clone()).await.unwrap();
    assert_eq!((reply.is_caught_up, reply.is_fenced, reply.should_shut_down), (true, false, false));
    let reply = leaver.link.heartbeat(Heartbeat { want_shut_down: true, ..beat }).await.unwrap();
    assert!(reply.should_shut_down);
    let topics = cluster.tree.image().topics;
    let partitions = topics.by_id.values().flat_map(|topic| topic.partitions.values());
    assert!(partitions.into_iter().all(|partition| partition.leader != own_id && !partition.isr.contains(&own_id)));
}

/// As in Kafka: the broker writes a notice, the controller asks it for all its replicas, and the answers name the lost
/// ones.
#[tokio::test]
async fn a_failed_log_directory_costs_its_replicas_isr_and_leadership() {
    let cluster = start_cluster().await;
    create_orders(&cluster).await;
    let (controller, other) = (&cluster.brokers[cluster.controller], &cluster.brokers[1 - cluster.controller]);
    let own_id = other.link.config.broker_id;
    let partitions = || {
        let image = cluster.tree.image();
        let partitions = image.topics.get("orders").unwrap().partitions.clone();
        partitions.into_iter().map(|(id, it)| (id, it.leader, it.isr.clone())).collect::<Vec<_>>()
    };
    let before = partitions();
    let (lost, ..) = *before.iter().find(|(_, leader, _)| *leader == own_id).expect("leaders are spread");
    other.replicas.failed.lock().push(lost);
    let beat = heartbeat(vec![Uuid::from_bytes([5; 16])]);
    other.link.heartbeat(beat.clone()).await.unwrap();
    other.link.heartbeat(beat.clone()).await.unwrap();
    assert_eq!(*other.member.log_dir_notices.lock(), [own_id], "told once");
    other.link.heartbeat(Heartbeat { failed_replicas: 1, ..beat }).await.unwrap();
    assert_eq!(*other.member.log_dir_notices.lock(), [own_id; 2], "a replica has failed by itself");

    // What the store makes of the notice (tests/it/zookeeper_controller.rs).
    controller.push.log_dir_failed(own_id);
    let active_id = controller.link.config.broker_id;
    let expected: Vec<_> = before
        .into_iter()
        .map(|(id, leader, isr)| if id == lost { (id, active_id, vec![active_id]) } else { (id, leader, isr) })
        .collect();
    let deadline = Instant::now() + TIMEOUT;
    while partitions() != expected {
        assert!(Instant::now() < deadline, "{:?}, not {expected:?}", partitions());
        sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test]
async fn an_admin_request_is_forwarded_with_the_clients_principal() {
    let cluster = start_cluster().await;
    let other = &cluster.brokers[1 - cluster.controller];
    for (user, expected) in [("eve", ErrorCode::TOPIC_AUTHORIZATION_FAILED), ("ann", ErrorCode::NONE)] {
        let topic =
            CreatableTopic { name: user.to_owned(), num_partitions: 1, replication_factor: 1, ..Default::default() };
        let mut body = Encoder::new();
        CreateTopicsRequest { topics: vec![topic], ..Default::default() }.encode(4, &mut body).unwrap();
        let principal = Principal { name: user.into(), ..Principal::anonymous() };
        let context = RequestContext { principal, ..RequestContext::for_test(ApiKey::CREATE_TOPICS, 4) };
        let response = other.link.admin(&context, body.into_bytes()).await.unwrap();
        let response = CreateTopicsResponse::decode(4, &mut Decoder::new(response)).unwrap();
        assert_eq!(ErrorCode(response.topics[0].error_code), expected);
        assert_eq!(cluster.tree.image().topics.get(user).is_some(), expected == ErrorCode::NONE);
    }
}

#[tokio::test]
async fn a_forwarded_request_waits_for_an_election() {
    let cluster = start_cluster().await;
    let other = &cluster.brokers[1 - cluster.controller];
    let elected = other.link.znode.send_replace(ControllerZnode { controller_id: None, kraft_controller_epoch: -1 });
    let request = CreateTopicsRequest::default();
    let mut response = std::pin::pin!(ask(other, 7, &request));
    assert!(timeout(Duration::ZERO, &mut response).await.is_err());
    other.link.znode.send_replace(elected);
    assert_eq!(response.await, Ok(CreateTopicsResponse::default()));
}

#[tokio::test]
async fn nothing_is_forwarded_to_apache_kafka_or_to_a_listener_without_envelope() {
    for advertised in [ApiKey::ENVELOPE, ApiKey::KEDGE_NODE] {
        let cluster = start_cluster_serving(&[advertised]).await;
        let refused = ask(&cluster.brokers[1 - cluster.controller], 7, &CreateTopicsRequest::default()).await;
        assert_eq!(refused, Err(LinkError::Refused(ErrorCode::NOT_CONTROLLER)));
    }
}

#[tokio::test]
async fn whoever_is_asked_writes_configs() {
    let cluster = start_cluster().await;
    create_orders(&cluster).await;
    for broker in &cluster.brokers {
        writes_configs(broker).await;
    }
}

async fn writes_configs(broker: &Broker) {
    until(broker, |image| image.topics.by_name.contains_key("orders")).await;

    let change = |name: &str| IncrementalAlterConfigsRequest {
        resources: vec![AlterConfigsResource {
            resource_type: 2,
            resource_name: name.to_owned(),
            configs: vec![AlterableConfig {
                name: "retention.ms".to_owned(),
                config_operation: 0,
                value: Some("1000".to_owned()),
            }],
        }],
        ..Default::default()
    };
    let answer: IncrementalAlterConfigsResponse = ask(broker, 1, &change("orders")).await.unwrap();
    assert_eq!(answer.responses[0].error_code, 0);
    let written = std::mem::take(&mut *broker.member.written.lock());
    let [Record::Metadata(MetadataRecord::Config(record))] = written.as_slice() else { panic!("{written:?}") };
    assert_eq!((record.name.as_str(), record.value.as_deref()), ("retention.ms", Some("1000")));
    let answer: IncrementalAlterConfigsResponse = ask(broker, 1, &change("unknown")).await.unwrap();
    assert_eq!(answer.responses[0].error_code, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.0);

    // The change came back as a notice before it was answered, and the old request replaces what is there.
    assert!(broker.image.load().image.configs.topic("orders").is_some(), "what a broker has answered it shows");
    let replace = kedge_protocol::messages::AlterConfigsRequest {
        resources: vec![kedge_protocol::messages::alter_configs_request::AlterConfigsResource {
            resource_type: 2,
            resource_name: "orders".to_owned(),
            configs: Vec::new(),
        }],
        ..Default::default()
    };
    let answer: AlterConfigsResponse = ask(broker, 2, &replace).await.unwrap();
    assert_eq!(answer.responses[0].error_code, 0);
    let written = broker.member.written.lock().clone();
    let [Record::Metadata(MetadataRecord::Config(record))] = written.as_slice() else { panic!("{written:?}") };
    assert_eq!((record.name.as_str(), record.value.as_deref()), ("retention.ms", None));

    // Another broker sets it again, and this one has not heard of that when it is asked to remove it.
    broker.member.stored.lock().extend_from_within(..1);
    let answer: AlterConfigsResponse = ask(broker, 2, &replace).await.unwrap();
    assert_eq!((answer.responses[0].error_code, broker.member.replay().0.configs.topic("orders")), (0, None));
}

#[tokio::test]
async fn whoever_is_asked_writes_quotas() {
    use kedge_protocol::messages::{AlterClientQuotasRequest, AlterClientQuotasResponse, alter_client_quotas_request};
    let cluster = start_cluster().await;
    for broker in &cluster.brokers {
        let entity = alter_client_quotas_request::EntityData {
            entity_type: "user".to_owned(),
            entity_name: Some("ann".to_owned()),
        };
        let key = "producer_byte_rate".to_owned();
        let op = alter_client_quotas_request::OpData { key, value: 5.0, remove: false };
        let entry = alter_client_quotas_request::EntryData { entity: vec![entity], ops: vec![op] };
        let mut request = AlterClientQuotasRequest { entries: vec![entry], validate_only: false };
        let answer: AlterClientQuotasResponse = ask(broker, 1, &request).await.unwrap();
        assert_eq!(answer.entries[0].error_code, 0);
        let written = std::mem::take(&mut *broker.member.written.lock());
        assert!(matches!(written.as_slice(), [Record::Metadata(MetadataRecord::ClientQuota(_))]), "{written:?}");
        assert!(!broker.image.load().image.security.client_quotas.is_empty(), "what a broker has answered it shows");

        // After the first removal, another broker sets it again, and this one does not hear of that.
        request.entries[0].ops[0].remove = true;
        for _ in 0..2 {
            assert_eq!(ask(broker, 1, &request).await.unwrap().entries[0].error_code, 0);
            assert!(broker.member.replay().0.security.client_quotas.is_empty());
            broker.member.stored.lock().extend(written.clone());
        }
    }
}

/// A request can reach the former controller just as a quorum claims the role. It must not wait for that broker to
/// become active again.
#[tokio::test]
async fn a_deposed_broker_does_not_wait_for_its_term_once_it_hears_of_another() {
    let cluster = start_cluster().await;
    let link = &cluster.brokers[1 - cluster.controller].link;
    let named = |controller_id, kraft_controller_epoch| ControllerZnode { controller_id, kraft_controller_epoch };
    link.znode.send_replace(named(Some(link.config.broker_id), -1));
    let mut is_controller = std::pin::pin!(link.is_controller());
    assert!(timeout(Duration::ZERO, &mut is_controller).await.is_err());
    link.znode.send_replace(named(Some(3000), 4));
    assert_eq!(timeout(Duration::ZERO, is_controller).await, Ok(false));
}

/// Otherwise the broker that is the controller could answer before its own image shows the change.
#[tokio::test]
async fn every_api_of_the_controller_says_what_it_changes() {
    let cluster = start_cluster().await;
    let apis = &cluster.brokers[0].link.config.controller_apis;
    let is_unlisted = |key: &ApiKey| matches!(RequestSubjects::by(*key, 0, &Bytes::new()), Ok(None));
    let built_in = ApiTable::new();
    let served =
        (0..=i16::MAX).map(ApiKey).filter(|key| apis.serves_any_version(*key) && !built_in.serves_any_version(*key));
    assert_eq!(served.filter(is_unlisted).collect::<Vec<_>>(), [], "add these to RequestSubjects::by");
    assert!(apis.serves_any_version(ApiKey::CREATE_TOPICS) && is_unlisted(&ApiKey::FETCH));
}
