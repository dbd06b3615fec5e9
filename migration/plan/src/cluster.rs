//! What a plan knows about a cluster. Pure.

use std::collections::{BTreeMap, BTreeSet};

use kedge_config::{SecurityProtocol, jvm_monitoring::Loss};
use kedge_metadata_state::{BrokerId, oldest_peer_version::Release};
use kedge_migration::{apache_brokers::ApacheSettings, readiness::Problem};

use crate::upgrade::ZooKeeperVersion;

#[derive(Clone, Debug)]
pub struct Cluster {
    pub id: String,
    pub zookeeper: String,
    /// The running brokers. There is at least one.
    pub brokers: BTreeMap<BrokerId, Broker>,
    /// The brokers that have replicas, but are not registered.
    pub down_brokers: Vec<BrokerId>,
    pub topics: usize,
    pub partitions: usize,
    /// Partitions that cannot be written while one of their replicas restarts.
    pub partitions_without_spare_replica: usize,
    /// ZooKeeper has passwords or tokens, which the controllers can use only with the brokers' secrets.
    pub has_secrets: bool,
    /// The keys of the default quota for client IDs.
    pub default_client_quotas: BTreeSet<String>,
    /// Each ZooKeeper server, with its version if it has told that.
    pub zookeeper_versions: BTreeMap<String, Option<ZooKeeperVersion>>,
    /// What preflight would report now.
    pub problems: Vec<Problem>,
    /// The settings with which Kedge would not start.
    pub refusals: Vec<Refusal>,
    /// The monitoring that was found on the machine of `kedge migrate plan`, by a description of its place.
    pub local_monitoring: BTreeMap<&'static str, BTreeSet<Loss>>,
}

#[derive(Clone, Debug)]
pub struct Refusal {
    pub text: String,
    /// Separate controllers would get this setting too.
    pub concerns_controllers: bool,
}

#[derive(Clone, Debug)]
pub struct Broker {
    /// The broker's Apache Kafka release. None if it runs Kedge.
    pub apache_release: Option<Release>,
    /// The address at which `kedge migrate plan` reached the broker.
    pub address: String,
    pub endpoints: Vec<Endpoint>,
    pub settings: ApacheSettings,
    /// The port for remote JMX that it has registered in ZooKeeper.
    pub jmx_port: Option<u16>,
}

/// An advertised listener.
#[derive(Clone, Debug)]
pub struct Endpoint {
    pub listener_name: String,
    pub host: String,
    pub port: u16,
    pub security_protocol: String,
}

impl Broker {
    /// The inter-broker listener. None if the broker has not registered it with one of Kafka's security protocols.
    pub fn inter_broker_endpoint(&self) -> Option<&Endpoint> {
        let named = self.settings.get("inter.broker.listener.name");
        let name = named.or(self.settings.get("security.inter.broker.protocol")).unwrap_or("PLAINTEXT");
        let endpoint = self.endpoints.iter().find(|endpoint| endpoint.listener_name.eq_ignore_ascii_case(name));
        endpoint.filter(|endpoint| SecurityProtocol::from_name(&endpoint.security_protocol).is_some())
    }
}

impl Broker {
    /// Whether Apache Kafka runs it with an ID from the range of generated ones. Every live route restarts such a broker.
    pub fn has_generated_id(&self, id: BrokerId) -> bool {
        self.apache_release.is_some() && self.settings.reserves(id)
    }
}

/// The key that a broker's new file turns off, to keep a generated ID.
pub const ID_GENERATION: &str = "broker.id.generation.enable";
