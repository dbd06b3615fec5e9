//! A cluster of Kedge brokers in any metadata mode, so that one test body can run in each mode.

use std::path::PathBuf;

use kedge_protocol::{Request, messages::MetadataRequest};
use kedge_real_parts::{KafkaConfig, PartsError, Properties, TestSite, ZooKeeperEnsemble, eventually};

use super::{Kedge, SOON, migration::MigrationCluster, node_calls::ASK_TIMEOUT, wait_for, wire};
use crate::builder::{ClusterBuilder, Route};

/// Where the cluster keeps its metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// In ZooKeeper; one of the brokers is the controller.
    ZooKeeper,
    /// In a quorum of controllers, from the beginning.
    KRaft,
    /// Migrated to a quorum, with dual-write to ZooKeeper.
    Dual,
    /// Migrated and finalized. ZooKeeper is stopped.
    Final,
}

/// The number of nodes of each kind.
#[derive(Clone, Copy, Debug)]
pub struct Shape {
    pub n_zookeeper_servers: usize,
    pub n_controllers: usize,
    pub n_brokers: usize,
}

/// Kedge brokers with IDs from 1, and the ZooKeeper ensemble or controllers that store their metadata.
pub struct Cluster {
    pub site: TestSite,
    pub mode: Mode,
    pub zookeeper: Option<ZooKeeperEnsemble>,
    /// Node ids from 3000.
    pub controllers: Vec<Kedge>,
    pub brokers: Vec<Kedge>,
}

/// The first controller's ID, well above all broker IDs.
pub const FIRST_CONTROLLER_ID: i32 = 3000;
/// The cluster's chroot in ZooKeeper.
pub const CHROOT: &str = "/kedge";

/// Properties of every test broker: short sessions, a small offsets topic on up to three brokers, and frequent preferred leader elections.
pub fn broker_properties(n_brokers: usize) -> Properties {
    short_sessions()
        .with("offsets.topic.replication.factor", n_brokers.min(3))
        .with("offsets.topic.num.partitions", 3)
        .with("default.replication.factor", n_brokers.min(3))
        .with("leader.imbalance.check.interval.seconds", 5)
        .with("leader.imbalance.per.broker.percentage", 0)
}

/// A dead broker is noticed after six seconds, by ZooKeeper and by the quorum.
pub fn short_sessions() -> Properties {
    Properties::new().with("zookeeper.session.timeout.ms", 6_000).with("broker.session.timeout.ms", 6_000)
}

/// Properties of every test controller.
pub fn controller_properties() -> Properties {
    short_sessions()
        .with("default.replication.factor", 3)
        .with("leader.imbalance.check.interval.seconds", 5)
        .with("leader.imbalance.per.broker.percentage", 0)
}

/// The config with two log directories, and the second of them.
pub fn with_two_log_dirs(config: KafkaConfig) -> (KafkaConfig, PathBuf) {
    with_log_dirs(config, 2)
}

/// The config with this many log directories, and the last of them. A disk that fails is noticed within a second.
pub(crate) fn with_log_dirs(config: KafkaConfig, count: usize) -> (KafkaConfig, PathBuf) {
    let first = config.log_dir().display().to_string();
    let further = ('b'..='z').map(|letter| format!("{first}-{letter}"));
    let dirs: Vec<String> = [first.clone()].into_iter().chain(further).take(count).collect();
    let config = config.with("log.dirs", dirs.join(",")).with("replica.high.watermark.checkpoint.interval.ms", 1_000);
    (config, PathBuf::from(&dirs[count - 1]))
}

/// `node.id` or `broker.id`.
pub fn node_id(config: &KafkaConfig) -> i32 {
    let properties = config.properties();
    properties.get("node.id").or(properties.get("broker.id")).unwrap().parse().unwrap()
}

/// Sets every property of `extra` in `config`.
pub fn with_all(mut config: KafkaConfig, extra: &Properties) -> KafkaConfig {
    for (key, value) in extra.iter() {
        config = config.with(key, value);
    }
    config
}

impl Cluster {
    /// Starts a cluster and waits until every broker is ready. `extra` goes to every broker and controller.
    pub fn start(site: &TestSite, mode: Mode, shape: Shape, extra: &Properties) -> Cluster {
        match mode {
            Mode::ZooKeeper => ClusterBuilder::new(site, Route::None, shape).properties(extra).start(),
            Mode::KRaft => ClusterBuilder::new(site, Route::KRaft, shape).properties(extra).start(),
            Mode::Dual | Mode::Final => {
                let mut subject = MigrationCluster::prepare(site, shape, &short_sessions().merged(extra));
                subject.forward();
                if mode == Mode::Final {
                    subject.finalize();
                    subject.stop_zookeeper();
                }
                Cluster { mode, ..subject.cluster }
            }
        }
    }

    /// Addresses of all brokers.
    pub fn bootstrap(&self) -> String {
        super::bootstrap_of(&self.brokers)
    }

    /// [`Kedge::identity`] of each broker.
    pub fn broker_identities(&self) -> Vec<(u32, u64)> {
        self.brokers.iter().map(Kedge::identity).collect()
    }

    /// Shuts the brokers down cleanly, and then the controllers.
    pub fn stop(&mut self) {
        for broker in &mut self.brokers {
            broker.stop();
        }
        for controller in &mut self.controllers {
            controller.stop();
        }
    }
}

/// Waits until each node has logged that it has started.
pub fn started(mut nodes: Vec<Kedge>) -> Vec<Kedge> {
    for node in &mut nodes {
        node.wait_until_started();
    }
    nodes
}

/// Sends the request to every broker until `pick` accepts a response, such as that of the controller or of a coordinator.
pub fn ask_each<R: Request<Response: std::fmt::Debug>, T>(
    bootstrap: &str,
    version: i16,
    request: &R,
    pick: impl Fn(&R::Response) -> Option<T>,
) -> Result<T, PartsError> {
    eventually(SOON, format!("good answer to {:?}", R::KEY), || {
        let answers: Vec<_> = bootstrap.split(',').map(|it| wire::call(it, version, request, ASK_TIMEOUT)).collect();
        answers.iter().flatten().find_map(&pick).ok_or_else(|| format!("{answers:?}"))
    })
}

/// `id` of `/cluster/id`, which the first broker writes.
pub fn cluster_id(zookeeper: &ZooKeeperEnsemble) -> String {
    json_text(&znode(zookeeper, "/cluster/id"), "id")
}

/// `brokerid` of `/controller`, or `None` while there is no active controller.
pub fn controller_id(zookeeper: &ZooKeeperEnsemble) -> Option<i32> {
    let data = zookeeper.znode(&format!("{CHROOT}/controller")).unwrap()?;
    let (_, rest) = data.split_once("\"brokerid\":")?;
    rest.trim_start().split(|it: char| it != '-' && !it.is_ascii_digit()).next()?.parse().ok()
}

/// Waits until that broker is the controller.
pub fn wait_for_controller(zookeeper: &ZooKeeperEnsemble, broker_id: i32) {
    wait_for(format!("{broker_id} as the controller"), || match controller_id(zookeeper) {
        Some(now) if now == broker_id => Ok(()),
        now => Err(format!("{now:?} is the controller")),
    });
}

/// Waits until each of these brokers lists all of them. Apache Kafka logs its start before the controller has announced it.
pub fn wait_until_brokers_know_each_other(bootstrap: &str) {
    let broker_count = bootstrap.split(',').count();
    bootstrap.split(',').for_each(|broker| wait_until_broker_lists(broker, broker_count));
}

/// Waits until the broker at this address lists so many brokers.
pub(crate) fn wait_until_broker_lists(address: &str, broker_count: usize) {
    let request = MetadataRequest { topics: Some(Vec::new().into()), ..Default::default() };
    wait_for(format!("{broker_count} brokers in the metadata of {address}"), || {
        // Apache Kafka 0.11 supports no later version.
        wire::call(address, 4, &request, ASK_TIMEOUT).is_ok_and(|response| response.brokers.len() == broker_count)
    });
}

/// Waits until a znode exists under the cluster's chroot, and returns its data.
pub fn znode(zookeeper: &ZooKeeperEnsemble, path: &str) -> String {
    let path = format!("{CHROOT}{path}");
    wait_for(format!("znode {path}"), || zookeeper.znode(&path).unwrap())
}

fn json_text(json: &str, key: &str) -> String {
    let rest = json.split_once(&format!("\"{key}\":")).unwrap_or_else(|| panic!("no {key} in {json}")).1;
    rest.trim_start().trim_start_matches('"').split('"').next().unwrap_or_default().to_owned()
}
