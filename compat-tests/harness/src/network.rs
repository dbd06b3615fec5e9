//! A network namespace for each node of a cluster, and one for its clients.

use std::net::Ipv4Addr;

use kedge_real_parts::{Host, HostNetwork, KafkaConfig, LinkFault};

use super::cluster::{FIRST_CONTROLLER_ID, node_id};

/// Hosts are identified by node ID. Negative IDs are for the hosts without a Kafka node.
pub const CLIENTS: i32 = -1;
/// The hosts of an ensemble of three.
pub const ZOOKEEPER_SERVERS: [i32; 3] = [-2, -3, -4];
pub const BROKERS: [i32; 3] = [1, 2, 3];
const VOTERS: [i32; 3] = [FIRST_CONTROLLER_ID, FIRST_CONTROLLER_ID + 1, FIRST_CONTROLLER_ID + 2];
/// A controller that joins a dynamic quorum.
pub const NEW_VOTER: i32 = FIRST_CONTROLLER_ID + 3;

/// Why this machine cannot run a test in network namespaces.
pub struct NoNamespaces(pub String);

pub struct Network {
    pub hosts: HostNetwork,
    ids: Vec<i32>,
}

impl Network {
    pub fn create(name: &str) -> Network {
        Network::with_hosts(|hosts| HostNetwork::create(name, hosts).unwrap())
    }

    /// Every host has the loopback address. This needs no permission, but no link can be broken.
    pub fn loopback() -> Network {
        Network::with_hosts(|hosts| HostNetwork::on_loopback(hosts, "the test has not asked for them".to_owned()))
    }

    fn with_hosts(create: impl FnOnce(&[(&str, Ipv4Addr)]) -> HostNetwork) -> Network {
        let ids = [&[CLIENTS, NEW_VOTER][..], &ZOOKEEPER_SERVERS, &BROKERS, &VOTERS].concat();
        let names: Vec<String> = ids.iter().map(|id| format!("host{id}")).collect();
        let hosts: Vec<_> =
            names.iter().zip(1..).map(|(name, n)| (name.as_str(), Ipv4Addr::new(192, 168, 56, n))).collect();
        Network { hosts: create(&hosts), ids }
    }

    pub fn host(&self, id: i32) -> Host {
        self.hosts.host(self.ids.iter().position(|it| *it == id).unwrap())
    }

    /// The addresses of all hosts.
    pub fn addresses(&self) -> Vec<Ipv4Addr> {
        self.ids.iter().map(|id| self.host(*id).address()).collect()
    }

    /// Moves a node from the loopback address to its host.
    pub fn place(&self, mut config: KafkaConfig) -> KafkaConfig {
        let relocate = |text: &str, id| text.replace("127.0.0.1", &self.host(id).address().to_string());
        if !config.voters().is_empty() {
            let voters: Vec<_> =
                config.voters().split(',').zip(VOTERS).map(|(voter, id)| relocate(voter, id)).collect();
            config = config.with("controller.quorum.voters", voters.join(","));
        }
        let id = node_id(&config);
        let listeners = relocate(config.properties().get("listeners").unwrap(), id);
        config.with("listeners", listeners).on(&self.host(id))
    }

    pub fn break_links(&self, id: i32, peers: &[i32], fault: LinkFault) {
        for peer in peers.iter().filter(|peer| **peer != id) {
            self.hosts.break_link(&self.host(id), &self.host(*peer), fault);
        }
    }
}
