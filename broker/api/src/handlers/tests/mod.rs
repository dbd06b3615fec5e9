//! A whole broker's handlers without a socket: real replicas, and a controller that decides over metadata in memory.

mod admin;
mod authorization;
mod config_resources;
mod configuration_page;
mod described;
mod every_version;
mod kafka_4_versions;
mod leader_and_isr;
mod log_dirs;
mod metadata;
mod offset_delete;
mod offset_topic_ids;
mod pipelining;
mod requests;
mod security;
mod transactions;

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use kedge_cluster::controller_link::zookeeper::response_body;
use kedge_config::KafkaConfig;
use kedge_controller::{Random, Settings};
use kedge_controller_shell::{
    api::{self as controller_api, quorum::Quorum},
    runtime::{self as controller_runtime, CommitListener, ControllerConfig, ControllerHandle},
};
use kedge_log::{LogManager, LogManagerConfig, OsFileSystem};
use kedge_metadata_state::{
    Authority, BrokerEpoch, BrokerId, Delta, Dialect, Image, MetadataVersion, Record, Touched,
    image::{BrokerRegistration, Endpoint},
    metadata_version::{
        GROUP_VERSION_FEATURE, METADATA_VERSION_FEATURE, SHARE_VERSION_FEATURE, STREAMS_VERSION_FEATURE,
    },
    records::{DelegationTokenRecord, FeatureLevelRecord, MetadataRecord, PartitionRecord, TopicRecord},
};
use kedge_metadata_store::{
    FetchState, FetchVerdict, LeaderAndEpoch, MetadataFetch, OffsetAndEpoch, Position, QuorumDescription, Registration,
    ReplicaProgress,
    handover::{VoterRequest, VoterResponse},
    memory::MemoryCluster,
};
use kedge_net::{
    clock::SystemClock,
    connector::memory::MemoryNetwork,
    context::RequestContext,
    dispatch::{ApiTable, Handled},
};
use kedge_protocol::{
    ApiKey, ErrorCode, Request, Uuid,
    messages::ApiVersionsRequest,
    wire::{Decoder, Encoder},
};
use kedge_replica::{
    ImageCell, LinkCell, Linked, Published, ReplicaManager, SourceStamp,
    link::{ControllerLink, Heartbeat, HeartbeatReply, IsrChange, IsrReply, LinkError, NoLink, ProducerIdBlock},
};
use kedge_security::Secret;
use tempfile::TempDir;

use super::broker_apis;
use crate::{
    services::{Broker, BrokerParts},
    settings,
};

pub(super) const ORDERS: Uuid = Uuid::from_bytes([7; 16]);

/// Broker 1 of three, which is the controller too. It leads `orders-0`; 2 leads `orders-1`, which 1 would rather lead; 3 is dead, and
/// `orders-2` with it.
pub(super) struct TestNode {
    pub(super) services: Arc<Broker>,
    pub(super) apis: ApiTable,
    /// What its controller serves: on a listener of its own, or under ZooKeeper by the broker's.
    pub(super) controller_apis: Arc<ApiTable>,
    pub(super) controller: ControllerHandle,
    _dir: TempDir,
}

fn broker(broker_id: BrokerId, fenced: bool) -> MetadataRecord {
    let listener =
        Endpoint { listener_name: "PLAINTEXT".to_owned(), host: "h".to_owned(), port: 9092, security_protocol: 0 };
    let registration = BrokerRegistration {
        incarnation_id: Uuid::from_bytes([broker_id as u8; 16]),
        listeners: vec![listener],
        features: [(METADATA_VERSION_FEATURE.to_owned(), MetadataVersion::supported_levels())].into(),
        fenced,
        ..BrokerRegistration::new(broker_id, i64::from(broker_id))
    };
    MetadataRecord::RegisterBroker(registration.to_record())
}

fn cluster(dialect: Dialect) -> Image {
    let partition = |partition_id: i32, replicas: &[BrokerId], isr: &[BrokerId], leader: BrokerId| {
        MetadataRecord::Partition(PartitionRecord {
            topic_id: ORDERS,
            partition_id,
            replicas: replicas.to_vec(),
            isr: isr.to_vec(),
            leader,
            leader_epoch: 5,
            partition_epoch: 9,
            ..Default::default()
        })
    };
    let mut records = vec![broker(1, false), broker(2, false)];
    if dialect.authority == Authority::KRaft {
        let feature_level = MetadataVersion::LATEST.feature_level();
        records.push(FeatureLevelRecord { name: METADATA_VERSION_FEATURE.to_owned(), feature_level }.into());
        records.push(FeatureLevelRecord { name: GROUP_VERSION_FEATURE.to_owned(), feature_level: 1 }.into());
        records.push(FeatureLevelRecord { name: SHARE_VERSION_FEATURE.to_owned(), feature_level: 2 }.into());
        records.push(FeatureLevelRecord { name: STREAMS_VERSION_FEATURE.to_owned(), feature_level: 1 }.into());
        records.push(broker(3, true));
    }
    records.extend([
        MetadataRecord::Topic(TopicRecord { name: "orders".to_owned(), topic_id: ORDERS }),
        partition(0, &[1, 2], &[1, 2], 1),
        partition(1, &[1, 2], &[1, 2], 2),
        partition(2, &[3, 1], &[3], -1),
        MetadataRecord::DelegationToken(DelegationTokenRecord {
            owner: "User:bob".to_owned(),
            token_id: "t".to_owned(),
            // The controller would remove an expired token during a slow test.
            max_timestamp: i64::MAX,
            expiration_timestamp: i64::MAX,
            ..Default::default()
        }),
    ]);
    let records: Vec<Record> = records.into_iter().map(Into::into).collect();
    Image::from_records(dialect, &records).expect("the records fit")
}

impl TestNode {
    pub(super) async fn start(dialect: Dialect) -> TestNode {
        TestNode::start_with(dialect, KafkaConfig::for_test()).await
    }

    pub(super) async fn start_with(dialect: Dialect, config: KafkaConfig) -> TestNode {
        let (dir, clock) = (tempfile::tempdir().unwrap(), Arc::new(SystemClock));
        let (num_partitions, default_replication_factor) = (4, 2);
        let all_values = [("delegation.token.secret.key".to_owned(), Secret::new("key"))];
        let config = KafkaConfig {
            node_id: 1,
            num_partitions,
            default_replication_factor,
            all_values: Arc::new(all_values.into()),
            // It starts with an empty disk, and no other broker has a log to compare.
            kedge_log_comparison_timeout_ms: 0,
            ..config
        };
        let config = Arc::new(config);
        let before = Arc::new(Image::empty(dialect));
        let stamp = SourceStamp { authority: dialect.authority, controller_epoch: 1, metadata_offset: 0 };
        let image = Arc::new(ImageCell::new(Published { image: before.clone(), stamp }));
        let broker_epoch = BrokerEpoch { authority: dialect.authority, value: 1 };
        let link = Arc::new(LinkCell::new(Linked { link: Arc::new(NoLink), broker_epoch }));
        let logs = LogManagerConfig::new(vec![dir.path().to_path_buf()]);
        let new_id = Box::new(kedge_net::random::random_uuid);
        let (logs, _) = LogManager::open(logs, Arc::new(OsFileSystem), clock.clone(), new_id).unwrap();
        // No other broker listens on this network.
        let connector = MemoryNetwork::new(|| Duration::ZERO).connector([127, 0, 0, 1].into());
        let replicas = ReplicaManager::new(
            config.clone(),
            Arc::new(logs),
            image.clone(),
            link.clone(),
            connector.clone(),
            clock.clone(),
        );

        let controller = controller_runtime::start(ControllerConfig {
            store: Arc::new(MemoryCluster::new(cluster(dialect)).open(1)),
            node_id: 1,
            settings: Settings { token_key: settings::token_key(&config), ..Settings::for_cluster("cluster", 1) },
            rebalance_interval: Duration::from_secs(300),
            max_idle_interval: Duration::ZERO,
            clock: clock.clone(),
            metrics: Arc::default(),
            random: Box::new(Random::new(7)),
            listener: Arc::new(PublishAtOnce(image.clone())),
        });
        while controller.active_epoch().is_none() {
            tokio::task::yield_now().await;
        }
        let quorum: Arc<dyn Quorum> = Arc::new(OneVoter);
        let controller_apis = Arc::new(match dialect.authority {
            Authority::KRaft => {
                let mut apis = controller_api::controller_apis(&controller, &quorum);
                super::broker_loggers::serve_on_controller(&mut apis, 1, controller.clone());
                apis
            }
            Authority::ZooKeeper => controller_api::zookeeper_admin_apis(&controller),
        });
        link.store(Linked { link: Arc::new(OwnController(controller_apis.clone(), dialect.authority)), broker_epoch });
        update_replicas(&replicas, &before, &image.load().image);

        let (cluster_id, quotas, new_id) =
            ("cluster".to_owned(), settings::quotas(&config), kedge_net::random::random_uuid);
        let services =
            Broker::new(BrokerParts { config, cluster_id, image, link, replicas, quotas, connector, new_id, clock });
        TestNode { apis: broker_apis(&services), services, controller_apis, controller, _dir: dir }
    }

    pub(super) async fn kraft() -> TestNode {
        TestNode::start(Dialect::kraft(MetadataVersion::LATEST)).await
    }

    /// The broker's current image.
    pub(super) fn image(&self) -> Arc<Image> {
        self.services.image.load().image
    }

    /// Asks as a client does; None if the connection is closed.
    pub(super) async fn ask<R: Request>(&self, api_version: i16, request: &R) -> Option<R::Response> {
        ask(&self.apis, RequestContext::for_test(R::KEY, api_version), request).await
    }
}

/// Gives the replicas the change between two images. Returns what it touches.
fn update_replicas(replicas: &ReplicaManager, before: &Image, after: &Image) -> Touched {
    let mut delta = Delta::new(before);
    delta.replace(after);
    let (after, touched) = delta.apply();
    replicas.apply(before, &after, &touched);
    touched
}

/// What ApiVersions lists, with the newest version.
pub(super) async fn listed(apis: &ApiTable) -> Vec<(ApiKey, i16)> {
    let request = ApiVersionsRequest {
        client_software_name: "test".to_owned(),
        client_software_version: "1".to_owned(),
        ..Default::default()
    };
    let response = ask(apis, RequestContext::for_test(ApiKey::API_VERSIONS, 3), &request).await;
    let listed = response.expect("ApiVersions is always answered").api_keys;
    listed.iter().map(|api| (ApiKey(api.api_key), api.max_version)).collect()
}

/// One request to a table; None if it closes the connection.
pub(super) async fn ask<R: Request>(apis: &ApiTable, context: RequestContext, request: &R) -> Option<R::Response> {
    let mut body = Encoder::new();
    request.encode(context.api_version, &mut body).unwrap();
    match apis.handle(context.clone(), Decoder::new(body.into_bytes())).await {
        Handled::Reply(reply) => {
            let answer = response_body(&context, reply).unwrap();
            Some(kedge_protocol::Message::decode(context.api_version, &mut Decoder::for_response(answer)).unwrap())
        }
        Handled::Nothing | Handled::Close(_) | Handled::Failed(..) => None,
    }
}

/// What the controller commits is in the broker's image before the controller answers.
struct PublishAtOnce(Arc<ImageCell>);

impl PublishAtOnce {
    fn publish(&self, image: &Arc<Image>, position: Position) {
        let stamp =
            SourceStamp { authority: image.dialect.authority, controller_epoch: 1, metadata_offset: position.0 };
        self.0.store(Published { image: image.clone(), stamp });
    }
}

impl CommitListener for PublishAtOnce {
    fn activated(&self, _: i32, image: &Arc<Image>, position: Position) {
        self.publish(image, position);
    }
    fn committed(&self, _: &Arc<Image>, after: &Arc<Image>, _: &Touched, position: Position) {
        self.publish(after, position);
    }
    fn resigned(&self) {}
}

/// A link that ends in this process.
#[derive(Debug)]
struct OwnController(Arc<ApiTable>, Authority);

#[async_trait]
impl ControllerLink for OwnController {
    fn controller_for_clients(&self) -> Option<BrokerId> {
        Some(1)
    }
    fn forwards(&self) -> bool {
        self.1 == Authority::KRaft
    }
    async fn register(&self, _: Registration) -> Result<i64, LinkError> {
        Err(LinkError::NotController)
    }
    async fn heartbeat(&self, _: Heartbeat) -> Result<HeartbeatReply, LinkError> {
        Err(LinkError::NotController)
    }
    async fn alter_partition(&self, _: Vec<IsrChange>) -> Result<Vec<IsrReply>, LinkError> {
        Err(LinkError::NotController)
    }
    async fn allocate_producer_ids(&self) -> Result<ProducerIdBlock, LinkError> {
        Ok(ProducerIdBlock { first_producer_id: 0, size: 1000 })
    }
    async fn admin(&self, context: &RequestContext, body: Bytes) -> Result<Bytes, LinkError> {
        let mut forwarded = context.clone();
        forwarded.is_forwarded = self.forwards();
        match self.0.handle(forwarded, Decoder::new(body)).await {
            Handled::Reply(reply) => response_body(context, reply),
            other => Err(LinkError::Unknown(format!("{other:?}"))),
        }
    }
}

/// A quorum of this node alone, with an empty log.
#[derive(Debug)]
struct OneVoter;

const LEADER: LeaderAndEpoch = LeaderAndEpoch { leader_id: Some(1), leader_epoch: 1 };
const STATE: FetchState = FetchState { leader: LEADER, high_watermark: 0, log_start_offset: 0 };

#[async_trait]
impl Quorum for OneVoter {
    fn fetch(&self, _: BrokerId, _: MetadataFetch, _: usize) -> (FetchVerdict, Bytes, FetchState) {
        (FetchVerdict::Records, Bytes::new(), STATE)
    }
    async fn wait_beyond(&self, _: i64, _: Duration) {}
    fn read_snapshot(
        &self,
        _: i32,
        _: i32,
        _: OffsetAndEpoch,
        _: i64,
        _: usize,
    ) -> (Result<(u64, Bytes), ErrorCode>, FetchState) {
        (Err(ErrorCode::SNAPSHOT_NOT_FOUND), STATE)
    }
    async fn answer_voter(&self, _: VoterRequest) -> VoterResponse {
        VoterResponse { error: ErrorCode::NONE, leader: LEADER, is_granted: false }
    }
    fn describe(&self) -> QuorumDescription {
        let replica = |replica_id| ReplicaProgress {
            replica_id,
            directory_id: ORDERS,
            log_end_offset: 0,
            last_fetch_timestamp_ms: -1,
            last_fetch_age_ms: None,
            last_caught_up_timestamp_ms: -1,
        };
        // The voter is a broker too, which reads the log as any other does.
        let (voters, observers) = (vec![replica(1)], vec![replica(1), replica(2)]);
        QuorumDescription { leader: LEADER, high_watermark: 0, voters, observers }
    }
    fn endpoint(&self, node_id: BrokerId) -> Option<(String, String, u16)> {
        (node_id == 1).then(|| ("CONTROLLER".to_owned(), "h".to_owned(), 9093))
    }
    fn voters(&self) -> Vec<BrokerId> {
        vec![1]
    }
    fn cluster_id(&self) -> &str {
        "cluster"
    }
}
