//! Starts the HTTP ports of a node: the admin port with its probes, and the ports of the agents that Kedge replaces.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use kedge_cluster::lifecycle::BrokerState;
use kedge_collector::Target;
use kedge_config::{KafkaConfig, SecurityProtocol};
use kedge_health::facts::Given;
use kedge_metadata_state::{BrokerId, Image};
use kedge_migration::node_report::registered_brokers;
use kedge_monitoring::{agents::Agents, http::RunningPort};
use kedge_net::blocking::may_block;
use kedge_report::dashboard::Dashboard;
use tokio::{task::JoinSet, time::Instant};
use tracing::warn;

use super::{collectors, dashboard};
use crate::{
    admin_http::{self, Admin, Health, LivePage},
    node::Common,
    quorum::voters::KnownControllers,
    roles::{
        broker::RunningBroker,
        controller::{ControllerParts, CurrentController, current},
    },
    startup_error::StartupError,
    zookeeper_mode::ZooKeeperParts,
};

/// Kafka's BrokerState UNKNOWN.
const NO_BROKER_STATE: u8 = 127;

/// The HTTP ports, and the tasks that tick the instruments. They end when this is dropped.
pub(crate) struct RunningAdmin {
    _ports: Vec<RunningPort>,
    _ticks: Option<JoinSet<()>>,
}

/// Serves the admin port if `kedge.admin.listen` is set, and the agents in the node's JVM options.
pub(crate) fn start(
    config: &KafkaConfig,
    cluster_id: &str,
    common: &Common,
    broker: Option<&RunningBroker>,
    zookeeper: Option<&ZooKeeperParts>,
    controller: &CurrentController,
) -> Result<RunningAdmin, StartupError> {
    let began = Instant::now();
    let registry = Arc::new(collectors::registry(config.node_id, cluster_id, common, broker, zookeeper, controller));
    let admin_port = config.admin_listen.map(|listen| listen.address.port());
    let agents = may_block(|| Agents::load(|name| std::env::var(name).ok(), admin_port, &registry, &common.clock));
    agents.warnings.iter().for_each(|warning| warn!("{warning}"));
    let admin = config.admin_listen.map(|listen| {
        let asked = controller.clone();
        let shows_names = config.kedge_dashboard_show_names;
        Admin {
            listen,
            registry: registry.clone(),
            health: health(broker, controller),
            serving: serving(broker, controller.clone(), common),
            migration: Box::new(move || {
                current(&asked).map(|controller| controller.answering.status_json(shows_names))
            }),
            dashboard: start_dashboard(config, cluster_id, common, broker, zookeeper, controller),
        }
    });
    let ports = admin_http::start(admin, agents.endpoints).map_err(|source| StartupError::Bind {
        listener: "kedge.admin.listen".to_owned(),
        address: config.admin_listen.map(|listen| listen.address.to_string()).unwrap_or_default(),
        source,
    })?;
    let _ticks = (!ports.is_empty()).then(|| registry.start_ticks(began));
    Ok(RunningAdmin { _ports: ports, _ticks })
}

fn start_dashboard(
    config: &KafkaConfig,
    cluster_id: &str,
    common: &Common,
    broker: Option<&RunningBroker>,
    zookeeper: Option<&ZooKeeperParts>,
    controller: &CurrentController,
) -> LivePage {
    let is_secured = |name: &String| {
        let protocol = config.listener_security_protocol_map.get(name);
        protocol.is_some_and(|protocol| *protocol != SecurityProtocol::Plaintext)
    };
    // Without `controller.listener.names`, `kedge migrate prepare` secures the listener like the inter-broker listener.
    let controller_listener = config.controller_listener_names.first().unwrap_or(&config.inter_broker_listener_name);
    let dashboard = Dashboard {
        are_brokers_secured: is_secured(&config.inter_broker_listener_name),
        are_controllers_secured: is_secured(controller_listener),
        node_id: config.node_id,
        cluster_id: cluster_id.to_owned(),
        shows_names: config.kedge_dashboard_show_names,
        ..Dashboard::default()
    };
    let Dashboard { are_brokers_secured, are_controllers_secured, .. } = dashboard;
    let known = known_controllers(config, common, zookeeper);
    let (image, controller) = (broker.map(|broker| broker.services.image.clone()), controller.clone());
    let (cluster_id, listener_name) = (cluster_id.to_owned(), config.inter_broker_listener_name.clone());
    let security_protocol = config.listener_security_protocol_map.get(&listener_name).copied();
    let to_brokers = common.security.to_brokers.clone();
    let target = move || {
        let (mut controllers, to_controllers) = known();
        controllers
            .extend(current(&controller).into_iter().flat_map(|it| it.answering.voters.addresses().into_values()));
        // A dedicated controller finds the brokers in the answers of the controllers.
        let registered = image.as_ref().map(|image| registered_brokers(&image.load().image, Some(&listener_name)));
        let listeners = registered.into_iter().flatten().flat_map(|(_, broker)| broker.listeners);
        let given = Given {
            cluster_id: Some(cluster_id.clone()),
            brokers: listeners.map(|listener| listener.address.into()).collect(),
            controllers: controllers.into_iter().map(Into::into).collect(),
            expects_quorum: false,
            // The node does not know the operator's files.
            command_config: are_brokers_secured.then(|| "$COMMAND_CONFIG".to_owned()),
            controller_config: match (are_brokers_secured, are_controllers_secured) {
                (_, true) => Some("$CONTROLLER_CONFIG".to_owned()),
                (true, false) => Some("/dev/null".to_owned()),
                (false, false) => None,
            },
        };
        Target {
            given,
            to_brokers: to_brokers.clone(),
            to_controllers,
            security_protocol: security_protocol.unwrap_or(SecurityProtocol::Plaintext),
            listener_name: Some(listener_name.clone()),
            zookeeper: None,
        }
    };
    dashboard::start(dashboard, target, common.clock.clone())
}

/// The probe for liveness: that of the broker, if the node has one.
fn health(broker: Option<&RunningBroker>, controller: &CurrentController) -> Box<dyn Fn() -> Health + Send + Sync> {
    let Some(lifecycle) = broker.map(|broker| broker.lifecycle.clone()) else {
        let raft = current(controller).expect("a node has a role").raft;
        return Box::new(move || controller_health(raft.stopped(), raft.metadata_log().leader_and_epoch().leader_id));
    };
    Box::new(move || {
        let state = *lifecycle.state.borrow();
        Health {
            broker_state: state as u8,
            is_ready: state == BrokerState::Running,
            reason: format!("{state:?}").to_lowercase(),
        }
    })
}

fn known_controllers(config: &KafkaConfig, common: &Common, zookeeper: Option<&ZooKeeperParts>) -> KnownControllers {
    if let Some(zookeeper) = zookeeper {
        return zookeeper.known_controllers();
    }
    let voters = config.controller_quorum_voters.values();
    let addresses: Vec<String> = voters.chain(&config.controller_quorum_bootstrap_servers).cloned().collect();
    let connector = common.security.to_controllers.clone();
    Arc::new(move || (addresses.clone(), connector.clone()))
}

/// The probe for rolling restarts: whether every role of this node is working, so that the next node may be stopped.
fn serving(
    broker: Option<&RunningBroker>,
    controller: CurrentController,
    common: &Common,
) -> Box<dyn Fn() -> Health + Send + Sync> {
    let metadata_fault = common.metadata_fault.subscribe();
    let broker = broker.map(|broker| (broker.services.clone(), broker.lifecycle.clone(), AtomicBool::new(false)));
    Box::new(move || {
        let of_broker = broker.as_ref().map(|(services, lifecycle, has_been_in_sync)| {
            let state = *lifecycle.state.borrow();
            if let Some(fault) = metadata_fault.borrow().as_ref() {
                let reason = format!("not following the metadata log: {fault}");
                return Health { broker_state: state as u8, is_ready: false, reason };
            }
            broker_serves(state, &services.image.load().image, services.broker_id, has_been_in_sync)
        });
        let of_controller = current(&controller).map(|ControllerParts { raft, .. }| {
            let leader_id = raft.metadata_log().leader_and_epoch().leader_id;
            let health = controller_health(raft.stopped(), leader_id);
            Health { is_ready: health.is_ready && leader_id.is_some(), ..health }
        });
        let roles = of_broker.into_iter().chain(of_controller);
        roles.min_by_key(|role| role.is_ready).expect("a node has a role")
    })
}

/// A broker is ready if it is running and unfenced, and its replicas have been in sync once since startup. A replica that lags later does
/// not count: one slow disk would otherwise make all brokers unready, and hide them from clients.
fn broker_serves(state: BrokerState, image: &Image, broker_id: BrokerId, has_been_in_sync: &AtomicBool) -> Health {
    let is_fenced = image.cluster.brokers.get(&broker_id).is_none_or(|broker| broker.fenced);
    let partitions = || image.topics.by_id.values().flat_map(|topic| topic.partitions.values());
    let behind = match has_been_in_sync.load(Ordering::Relaxed) || is_fenced {
        true => 0,
        // Skip partitions without a leader, which no replica can catch up with, and replicas being added, which may take hours.
        false => partitions()
            .filter(|partition| partition.leader >= 0 && partition.replicas.contains(&broker_id))
            .filter(|partition| !partition.isr.contains(&broker_id) && !partition.adding_replicas.contains(&broker_id))
            .count(),
    };
    let is_ready = state == BrokerState::Running && !is_fenced && behind == 0;
    has_been_in_sync.fetch_or(is_ready, Ordering::Relaxed);
    let reason = match behind {
        _ if is_fenced => format!("{state:?}, fenced").to_lowercase(),
        0 => format!("{state:?}").to_lowercase(),
        _ => format!("{state:?}, {behind} replicas are not in sync yet").to_lowercase(),
    };
    Health { broker_state: state as u8, is_ready, reason }
}

/// A voter is healthy even without a leader. A tool that starts nodes one by one checks each before it starts the next.
fn controller_health(stopped: Option<String>, leader_id: Option<BrokerId>) -> Health {
    let reason = match (&stopped, leader_id) {
        (Some(problem), _) => format!("controller, its metadata log has failed: {problem}"),
        (None, Some(leader_id)) => format!("controller, the quorum leader is node {leader_id}"),
        (None, None) => "controller, the quorum has no leader".to_owned(),
    };
    Health { broker_state: NO_BROKER_STATE, is_ready: stopped.is_none(), reason }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use kedge_metadata_state::{
        Dialect,
        image::{BrokerRegistration, LeaderRecoveryState, PartitionImage, TopicImage},
    };
    use kedge_protocol::Uuid;

    use super::*;

    /// One partition on brokers 1 and 2, led by 2.
    fn image(fenced: bool, isr: &[BrokerId], adding: &[BrokerId]) -> Image {
        let mut image = Image::empty(Dialect::ZOOKEEPER);
        let broker = BrokerRegistration { fenced, ..BrokerRegistration::new(1, 1) };
        image.cluster.brokers.insert(1, Arc::new(broker));
        let partition = PartitionImage {
            replicas: vec![1, 2],
            directories: Vec::new(),
            isr: isr.to_vec(),
            removing_replicas: Vec::new(),
            adding_replicas: adding.to_vec(),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            previous_isr: Default::default(),
            leader: 2,
            leader_recovery_state: LeaderRecoveryState::Recovered,
            leader_epoch: 0,
            partition_epoch: 0,
        };
        let partitions = BTreeMap::from([(0, Arc::new(partition))]);
        let topic = TopicImage { name: "t".to_owned(), topic_id: Uuid::ONE, partitions };
        image.topics.by_id.insert(Uuid::ONE, Arc::new(topic));
        image
    }

    /// If a rolling update continues while the previous broker is still catching up, partitions go offline.
    #[test]
    fn a_broker_serves_once_its_replicas_were_in_sync() {
        let latch = AtomicBool::new(false);
        let serves = |image: &Image| {
            let health = broker_serves(BrokerState::Running, image, 1, &latch);
            (health.is_ready, health.reason)
        };
        assert_eq!(serves(&image(false, &[2], &[])), (false, "running, 1 replicas are not in sync yet".to_owned()));
        assert_eq!(serves(&image(true, &[1, 2], &[])), (false, "running, fenced".to_owned()));
        assert_eq!(serves(&image(false, &[1, 2], &[])), (true, "running".to_owned()));
        assert!(serves(&image(false, &[2], &[])).0, "it lags later");
        assert!(!serves(&image(true, &[2], &[])).0);
        let moved_here = broker_serves(BrokerState::Running, &image(false, &[2], &[1]), 1, &AtomicBool::new(false));
        assert!(moved_here.is_ready);
        let recovering = broker_serves(BrokerState::Recovery, &image(false, &[1, 2], &[]), 1, &AtomicBool::new(false));
        assert!(!recovering.is_ready);
    }

    #[test]
    fn a_controller_is_ready_as_long_as_its_log_works() {
        let health = |stopped: Option<&str>, leader_id| {
            let health = controller_health(stopped.map(str::to_owned), leader_id);
            (health.is_ready, health.reason)
        };
        assert_eq!(health(None, Some(3)), (true, "controller, the quorum leader is node 3".to_owned()));
        assert_eq!(health(None, None), (true, "controller, the quorum has no leader".to_owned()));
        let (is_ready, reason) = health(Some("no space left"), Some(3));
        assert!(!is_ready && reason.ends_with("no space left"), "{reason}");
    }
}
