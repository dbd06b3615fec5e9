//! Where the nodes of a plan run, and where their files are. Pure.

use std::collections::{BTreeMap, BTreeSet};

use kedge_config::{address, host_and_port, kraft::ControllerListener};
use kedge_metadata_state::{BrokerId, oldest_peer_version::Release};
use serde::{Deserialize, Serialize};

use super::{
    cluster::{Cluster, Endpoint},
    controller_listener::{self, Credentials},
    routes::Route,
    steps::Target,
    upgrade::{self, Upgrade},
};

/// Stands for the broker ID in [`Paths::broker_file`].
pub const ID: &str = "{id}";
const FIRST_CONTROLLER_PORT: u16 = 9093;

/// Absolute paths.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Paths {
    pub plan: String,
    pub broker_file: String,
    pub controller_dir: String,
    pub from: Option<String>,
    pub command_config: Option<String>,
    /// The options of `KAFKA_OPTS` that name the JAAS file and the like.
    pub login_options: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
pub enum LayoutError {
    #[error(
        "the route {0} needs separate controllers; pass --voters, such as 3001@ctl1:9093,3002@ctl2:9093,3003@ctl3:9093"
    )]
    NoVoters(String),
    #[error("--voters: {0} is the ID of a broker; separate controllers need their own IDs")]
    IdOfBroker(BrokerId),
    #[error(
        "--voters: on the route combined, voter {0} must be a running broker, with the host of its inter-broker listener"
    )]
    NotOnBroker(BrokerId),
    #[error("broker {0} has not registered its inter-broker listener")]
    NoInterBrokerListener(BrokerId),
    #[error("--voters: the address {0} is already in use by a broker or another voter")]
    AddressInUse(String),
    #[error(
        "several brokers run on {0}, so their files differ; pass --broker-file with {ID} in place of the broker ID"
    )]
    SharedFile(String),
    #[error("{0:?} cannot be written into a runbook")]
    UnsafeText(String),
}

#[derive(Debug)]
pub struct Layout<'a> {
    pub cluster: &'a Cluster,
    pub route: Route,
    pub target: Target,
    /// What the brokers need before the migration.
    pub upgrade: Option<Upgrade>,
    pub voters: BTreeMap<BrokerId, String>,
    pub inter_broker: BTreeMap<BrokerId, &'a Endpoint>,
    pub listener: ControllerListener,
    pub credentials: Credentials,
    pub paths: Paths,
}

impl<'a> Layout<'a> {
    pub fn new(
        cluster: &'a Cluster,
        route: Route,
        target: Target,
        voters: Option<BTreeMap<BrokerId, String>>,
        paths: Paths,
    ) -> Result<Layout<'a>, LayoutError> {
        let mut inter_broker = BTreeMap::new();
        for (id, broker) in &cluster.brokers {
            inter_broker.insert(*id, broker.inter_broker_endpoint().ok_or(LayoutError::NoInterBrokerListener(*id))?);
        }
        let voters = match voters.filter(|voters| !voters.is_empty()) {
            Some(voters) => voters,
            None if route.has_separate_controllers() => return Err(LayoutError::NoVoters(route.name())),
            None => voters_on_brokers(cluster, &inter_broker),
        };
        let mut hosts = BTreeSet::new();
        if let Some(shared) =
            inter_broker.values().find(|it| !hosts.insert(&it.host)).filter(|_| !paths.broker_file.contains(ID))
        {
            return Err(LayoutError::SharedFile(shared.host.clone()));
        }
        let endpoints = cluster.brokers.values().flat_map(|broker| &broker.endpoints);
        let mut used: BTreeSet<String> = endpoints.map(|it| address(&it.host, it.port)).collect();
        for (id, address) in &voters {
            if !used.insert(address.clone()) {
                return Err(LayoutError::AddressInUse(address.clone()));
            }
            let own_host = inter_broker.get(id).map(|endpoint| &endpoint.host);
            if route.has_separate_controllers() && own_host.is_some() {
                return Err(LayoutError::IdOfBroker(*id));
            }
            if route == Route::Combined && own_host != Some(&host_of(address)) {
                return Err(LayoutError::NotOnBroker(*id));
            }
        }
        let (listener, credentials) = controller_listener::choose(cluster, route);
        // Most of these come from ZooKeeper, where anyone may have written them, and the operator will paste them into a shell.
        let addresses = cluster.brokers.values().map(|broker| &broker.address).chain(voters.values());
        let of_listeners = inter_broker.values().flat_map(|it| [&it.host, &it.listener_name, &it.security_protocol]);
        let is_plain = |text: &String| text.chars().all(|c| c.is_ascii_alphanumeric() || "._-:%[],/".contains(c));
        let of_cluster = [&cluster.id, &cluster.zookeeper, &listener.name].into_iter().chain(&listener.mechanism);
        if let Some(text) = of_cluster.chain(addresses).chain(of_listeners).find(|text| !is_plain(text)) {
            return Err(LayoutError::UnsafeText(text.clone()));
        }
        Ok(Layout {
            cluster,
            route,
            target,
            upgrade: route.upgrade(cluster),
            voters,
            inter_broker,
            listener,
            credentials,
            paths,
        })
    }

    /// As in `controller.quorum.voters`.
    pub fn voters_text(&self) -> String {
        self.voters.iter().map(|(id, address)| format!("{id}@{address}")).collect::<Vec<_>>().join(",")
    }

    /// The voters that are not brokers.
    pub fn separate_controllers(&self) -> Vec<BrokerId> {
        self.voters.keys().copied().filter(|id| !self.cluster.brokers.contains_key(id)).collect()
    }

    /// Whether a node runs Apache Kafka throughout a live migration.
    pub fn keeps_apache_kafka(&self, node_id: BrokerId) -> bool {
        let is_apache_broker = self.cluster.brokers.get(&node_id).is_some_and(|it| it.apache_release.is_some());
        self.route == Route::Apache || (self.route == Route::ApacheBrokers && is_apache_broker)
    }

    /// The [lines](upgrade::additions) that a node gets with a new version of Apache Kafka. There are none if it keeps its version.
    pub(crate) fn upgrade_lines(&self, node_id: BrokerId) -> BTreeMap<String, String> {
        let broker = self.cluster.brokers.get(&node_id).filter(|_| self.upgrade == Some(Upgrade::ProgramAndProtocol));
        broker.and_then(|it| Some(upgrade::additions(it.apache_release?, &it.settings))).unwrap_or_default()
    }

    /// The `--release-version` of the controllers, if a broker does not support the default.
    pub fn release_version(&self) -> Option<&'static str> {
        let oldest = self.cluster.brokers.values().filter_map(|broker| broker.apache_release).min()?;
        (self.route == Route::ApacheBrokers && oldest < Release(3, 9) && self.upgrade.is_none()).then_some("3.7")
    }

    pub fn host(&self, node_id: BrokerId) -> String {
        self.inter_broker.get(&node_id).map_or_else(|| host_of(&self.voters[&node_id]), |it| it.host.clone())
    }

    pub fn shares_its_host(&self, node_id: BrokerId) -> bool {
        let host = self.host(node_id);
        self.inter_broker.keys().chain(self.voters.keys()).any(|other| *other != node_id && self.host(*other) == host)
    }

    /// The broker whose file the controllers' files are derived from.
    pub fn first_broker(&self) -> BrokerId {
        *self.cluster.brokers.keys().next().expect("a cluster has a broker")
    }

    pub fn broker_file(&self, broker_id: BrokerId) -> String {
        self.paths.broker_file.replace(ID, &broker_id.to_string())
    }

    pub fn needs_additions(&self, broker_id: BrokerId) -> bool {
        self.needs_controller_listener(broker_id) || self.pins_id(broker_id)
    }

    /// A migration rejects a generated ID, so the broker's new file names it. The offline conversion does that by itself.
    pub(crate) fn pins_id(&self, broker_id: BrokerId) -> bool {
        self.route != Route::Offline && self.cluster.brokers[&broker_id].has_generated_id(broker_id)
    }

    pub(crate) fn needs_controller_listener(&self, broker_id: BrokerId) -> bool {
        controller_listener::needs_additions(
            &self.listener,
            self.credentials,
            &self.cluster.brokers[&broker_id],
            self.route,
        )
    }

    /// The broker's own file, or the copy with the additions if it needs any.
    pub fn migration_file(&self, broker_id: BrokerId) -> String {
        match self.needs_additions(broker_id) {
            true => self.sibling_file(broker_id, "migration"),
            false => self.broker_file(broker_id),
        }
    }

    /// A new file beside the broker's own, such as `server-kraft.properties`.
    pub fn sibling_file(&self, broker_id: BrokerId, step: &str) -> String {
        let file = self.broker_file(broker_id);
        format!("{}-{step}.properties", file.strip_suffix(".properties").unwrap_or(&file))
    }

    pub fn controller_dir(&self, node_id: BrokerId) -> String {
        format!("{}/controller-{node_id}", self.paths.controller_dir.trim_end_matches('/'))
    }
}

fn host_of(address: &str) -> String {
    host_and_port(address).map(|(host, _)| host).unwrap_or_default()
}

/// Three brokers in different racks if possible, or one if there are fewer than three. Each gets a port that no broker on its host uses.
fn voters_on_brokers(cluster: &Cluster, inter_broker: &BTreeMap<BrokerId, &Endpoint>) -> BTreeMap<BrokerId, String> {
    let mut racks = BTreeSet::new();
    let mut ids: Vec<(bool, BrokerId)> =
        cluster.brokers.iter().map(|(id, broker)| (!racks.insert(broker.settings.get("broker.rack")), *id)).collect();
    ids.sort_unstable();
    ids.truncate(if ids.len() < 3 { 1 } else { 3 });
    let mut taken: BTreeSet<(&str, u16)> = BTreeSet::new();
    for (id, broker) in &cluster.brokers {
        taken.extend(broker.endpoints.iter().map(|endpoint| (inter_broker[id].host.as_str(), endpoint.port)));
    }
    let voter = |(_, id): (bool, BrokerId)| {
        let host = inter_broker[&id].host.as_str();
        let port = (FIRST_CONTROLLER_PORT..).find(|port| taken.insert((host, *port))).expect("a port is free");
        (id, address(host, port))
    };
    ids.into_iter().map(voter).collect()
}
