//! A model of Apache Kafka 3.9 in migration mode, as a process on the simulated network.
//!
//! It registers in ZooKeeper and with the quorum, acts only on the requests that a controller sends to it, fetches from its leaders,
//! and expands the ISRs of the partitions that it leads. When it wins the election in ZooKeeper, Kedge's controller stands in for
//! Apache Kafka's, which is not under test.
//!
//! - [`replicas`] has the rules for a controller's requests, and [`apis`] serves them.
//! - [`checks`] judges what the brokers have done.

mod apis;
mod checks;
mod replicas;

use std::{sync::Arc, time::Duration};

use kedge_api::settings;
use kedge_config::KafkaConfig;
use kedge_controller::Random;
use kedge_controller_shell::{
    push::{BrokerPush, DeletionFeedback, PushConfig},
    runtime::{self as controller_runtime, ControllerConfig, ControllerHandle},
};
use kedge_metadata_state::{
    BrokerId, TopicIdPartition,
    image::{BrokerRegistration, Endpoint},
    metadata_version::METADATA_VERSION_FEATURE,
};
use kedge_metadata_store::{Member, Notice, Registration};
use kedge_net::connector::SharedConnector;
use kedge_node::node::Environment;
use kedge_protocol::{
    ErrorCode,
    messages::{
        AlterPartitionRequest, BrokerHeartbeatRequest, BrokerRegistrationRequest, FetchRequest,
        alter_partition_request::{PartitionData, TopicData},
        broker_registration_request::{Feature, Listener},
        fetch_request::{FetchPartition, FetchTopic},
    },
};
use kedge_zookeeper::{ZooKeeperMember, ZooKeeperStore, zk::ZkConnector};
use parking_lot::Mutex;
use tokio::time::sleep;

use self::replicas::{Event, Replicas};
use super::nodes::{call, node_address};
use crate::{
    client::Client,
    plan::BROKERS,
    site::{CLUSTER_ID, PLAINTEXT_PORT, Site, ip, new_id},
    watched::Watched,
};

const LISTENER: &str = "PLAINTEXT";
/// `inter.broker.protocol.version` 3.4-IV0, which is far below the quorum's metadata.version.
const PROTOCOL_LEVEL: i16 = 8;
/// The model does not read the metadata log, and reports an offset beyond its end. The quorum unfences only a broker that has caught up.
const ALL_READ: i64 = 1 << 40;
const RETRY_PAUSE: Duration = Duration::from_millis(200);
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(2);
/// Between two fetches from one leader, and between two looks at the ISRs.
const REPLICATION_INTERVAL: Duration = Duration::from_millis(500);

/// The state of one broker, which its processes share with the cluster's checks.
#[derive(Default)]
pub(super) struct ApacheBroker {
    replicas: Mutex<Replicas>,
    /// The broker handles no request of the quorum, although it sends heartbeats. Kafka does that while it waits for ZooKeeper.
    pub(super) is_stalled: Watched<bool>,
}

impl ApacheBroker {
    /// The main task of a new process.
    pub(super) async fn run(self: Arc<Self>, broker_id: BrokerId, site: Arc<Site>, environment: Environment) {
        self.replicas.lock().restart(broker_id);
        let config = site.config(broker_id);
        let connector = site.network.connector(ip(broker_id));
        let zookeeper: Arc<dyn ZkConnector> = environment.zookeeper.clone().expect("the ensemble is a model");
        let member = ZooKeeperMember::open(zookeeper.clone());
        self.create_znode(&member, broker_id).await;
        let controller = start_controller(&config, &environment, zookeeper, connector.clone());
        let voters = config.controller_quorum_voters.iter().map(|(id, address)| format!("{id}@{address}"));
        let apis = apis::table(&self, &controller, voters.collect::<Vec<_>>().join(","));
        let _listener = site.listen(LISTENER, node_address(broker_id), apis, &config);
        let voter_ids = config.controller_quorum_voters.keys().copied().collect();
        tokio::spawn(self.clone().stay_registered_with_quorum(broker_id, voter_ids, connector.clone()));
        tokio::spawn(self.clone().expand_isrs(broker_id, connector.clone()));
        for leader_id in BROKERS.into_iter().filter(|leader_id| *leader_id != broker_id) {
            tokio::spawn(self.clone().fetch_from(leader_id, broker_id, connector.clone()));
        }
        self.stay_registered_in_zookeeper(&member, broker_id).await;
    }

    async fn create_znode(&self, member: &ZooKeeperMember, broker_id: BrokerId) {
        let (listener_name, host) = (LISTENER.to_owned(), ip(broker_id).to_string());
        let listeners = vec![Endpoint { listener_name, host, port: PLAINTEXT_PORT, security_protocol: 0 }];
        let broker = BrokerRegistration { listeners, ..BrokerRegistration::new(broker_id, -1) };
        let registration = Registration { broker, jmx_port: -1, previous_broker_epoch: None };
        loop {
            match member.register(registration.clone()).await {
                Ok(broker_epoch) => return self.replicas.lock().zookeeper_epoch = Some(broker_epoch),
                Err(_) => sleep(RETRY_PAUSE).await,
            }
        }
    }

    async fn stay_registered_in_zookeeper(&self, member: &ZooKeeperMember, broker_id: BrokerId) {
        loop {
            if let Ok(mut notices) = member.notices().await {
                // The session may have expired while nobody was listening.
                self.create_znode(member, broker_id).await;
                while let Some(notice) = notices.next().await {
                    if matches!(notice, Notice::SessionRenewed) {
                        self.create_znode(member, broker_id).await;
                    }
                }
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Registers and then sends heartbeats. It tries the voters in turn, where Kafka learns the leader from the metadata log.
    async fn stay_registered_with_quorum(
        self: Arc<Self>,
        broker_id: BrokerId,
        voter_ids: Vec<BrokerId>,
        connector: SharedConnector,
    ) {
        let registration = registration_request(broker_id);
        for voter_id in voter_ids.into_iter().cycle() {
            sleep(RETRY_PAUSE).await;
            if self.replicas.lock().quorum_epoch.is_none() {
                let response = call(&connector, voter_id, 3, &registration).await;
                let accepted = response.filter(|response| response.error_code == ErrorCode::NONE.0);
                self.replicas.lock().quorum_epoch = accepted.map(|response| response.broker_epoch);
            }
            let Some(broker_epoch) = self.replicas.lock().quorum_epoch else { continue };
            let heartbeat = BrokerHeartbeatRequest {
                broker_id,
                broker_epoch,
                current_metadata_offset: ALL_READ,
                ..Default::default()
            };
            while let Some(response) = call(&connector, voter_id, 1, &heartbeat).await {
                match ErrorCode(response.error_code) {
                    ErrorCode::NONE => sleep(HEARTBEAT_INTERVAL).await,
                    ErrorCode::NOT_CONTROLLER | ErrorCode::REQUEST_TIMED_OUT => break,
                    error => return self.replicas.lock().events.push(Event::HeartbeatRefused(error)),
                }
            }
        }
    }

    async fn fetch_from(self: Arc<Self>, leader_id: BrokerId, broker_id: BrokerId, connector: SharedConnector) {
        let mut client = Client::new(format!("broker-{broker_id}-fetcher"), connector, Random::default());
        loop {
            sleep(REPLICATION_INTERVAL).await;
            let topic = |at: &TopicIdPartition, current_leader_epoch| {
                let partition =
                    FetchPartition { partition: at.partition_id, current_leader_epoch, ..Default::default() };
                FetchTopic { topic_id: at.topic_id, partitions: vec![partition], ..Default::default() }
            };
            let topics: Vec<_> = {
                let replicas = self.replicas.lock();
                let followed = replicas.roles.iter().filter(|(_, role)| role.state.leader == leader_id);
                followed.map(|(at, role)| topic(at, role.state.leader_epoch)).collect()
            };
            if !topics.is_empty() {
                // The logs are empty, so the response has nothing to apply.
                let _ = client
                    .ask(leader_id, 13, &FetchRequest { replica_id: broker_id, topics, ..Default::default() })
                    .await;
            }
        }
    }

    /// Sends AlterPartition to the controller whose request it has accepted last.
    async fn expand_isrs(self: Arc<Self>, broker_id: BrokerId, connector: SharedConnector) {
        loop {
            sleep(REPLICATION_INTERVAL).await;
            let proposals = self.replicas.lock().proposals();
            for (at, state) in proposals {
                let Some(controller) = self.replicas.lock().controller else { break };
                let Some(broker_epoch) = self.replicas.lock().broker_epoch(controller.is_quorum) else { break };
                let partition = PartitionData {
                    partition_index: at.partition_id,
                    leader_epoch: state.leader_epoch,
                    partition_epoch: state.partition_epoch,
                    new_isr: state.isr,
                    ..Default::default()
                };
                let topic = TopicData { topic_id: at.topic_id, partitions: vec![partition], ..Default::default() };
                let request = AlterPartitionRequest { broker_id, broker_epoch, topics: vec![topic].into() };
                let response = call(&connector, controller.controller_id, 2, &request).await;
                let Some(mut response) = response.filter(|response| response.error_code == ErrorCode::NONE.0) else {
                    break;
                };
                if let Some(result) = response.topics.pop().and_then(|mut topic| topic.partitions.pop()) {
                    self.replicas.lock().on_proposal_answered(at, state.leader_epoch, result);
                }
            }
        }
    }
}

fn registration_request(broker_id: BrokerId) -> BrokerRegistrationRequest {
    let feature = |name: &str, min_supported_version, max_supported_version| Feature {
        name: name.to_owned(),
        min_supported_version,
        max_supported_version,
    };
    let host = ip(broker_id).to_string();
    BrokerRegistrationRequest {
        broker_id,
        cluster_id: CLUSTER_ID.to_owned(),
        incarnation_id: new_id(),
        listeners: vec![Listener { name: LISTENER.to_owned(), host, port: PLAINTEXT_PORT, security_protocol: 0 }],
        features: vec![
            feature(METADATA_VERSION_FEATURE, PROTOCOL_LEVEL, PROTOCOL_LEVEL),
            feature("kraft.version", 0, 1),
        ],
        is_migrating_zk_broker: true,
        log_dirs: vec![directory_id(broker_id)],
        ..Default::default()
    }
}

/// The ID in the `meta.properties` of the broker's only log directory.
pub(super) fn directory_id(broker_id: BrokerId) -> kedge_protocol::Uuid {
    kedge_protocol::Uuid::from_bytes([100 + broker_id as u8; 16])
}

/// Starts the controller that takes part in the elections in ZooKeeper.
fn start_controller(
    config: &KafkaConfig,
    environment: &Environment,
    zookeeper: Arc<dyn ZkConnector>,
    connector: SharedConnector,
) -> ControllerHandle {
    let feedback = Arc::new(DeletionFeedback::default());
    let pushes = PushConfig {
        controller_id: config.node_id,
        inter_broker_listener_name: LISTENER.to_owned(),
        connector,
        request_timeout: settings::millis(config.request_timeout_ms),
    };
    let controller = controller_runtime::start(ControllerConfig {
        store: Arc::new(ZooKeeperStore::open(zookeeper)),
        node_id: config.node_id,
        settings: settings::controller_settings(config, CLUSTER_ID),
        rebalance_interval: Duration::from_secs(config.leader_imbalance_check_interval_seconds.unsigned_abs()),
        max_idle_interval: Duration::ZERO,
        clock: environment.clock.clone(),
        metrics: Arc::default(),
        random: (environment.new_random)(),
        listener: Arc::new(BrokerPush::new(pushes, feedback.events())),
    });
    feedback.attach(controller.clone());
    controller
}
