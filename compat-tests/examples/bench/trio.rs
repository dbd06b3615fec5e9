//! Three brokers, of which one is the active controller, with Kafka's own time-outs.

use std::fmt;

use kedge_harness::{
    combined_configs,
    node::Node,
    partitions::{metadata, poll},
};
use kedge_real_parts::{KafkaConfig, Properties, ZooKeeperEnsemble, ZooKeeperVersion};

use crate::{
    cases::Subject,
    nodes::{quorum_leader, with_fast_failover},
};

const NODE_IDS: [i32; 3] = [1, 2, 3];

/// Where the metadata is.
#[derive(Clone, Copy)]
pub(crate) enum Store {
    ZooKeeper,
    /// Each broker is a voter.
    Quorum,
}

impl Store {
    pub(crate) const BOTH: [Store; 2] = [Store::ZooKeeper, Store::Quorum];
}

impl fmt::Display for Store {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Store::ZooKeeper => "on ZooKeeper",
            Store::Quorum => "in KRaft mode",
        })
    }
}

pub(crate) struct Trio {
    nodes: Vec<Node>,
    zookeeper: Option<ZooKeeperEnsemble>,
}

impl Trio {
    pub(crate) fn start(subject: &Subject, store: Store) -> Trio {
        Trio::start_with(subject, store, |config| config)
    }

    /// Applies `configure` to each broker's configuration first.
    pub(crate) fn start_with(subject: &Subject, store: Store, configure: fn(KafkaConfig) -> KafkaConfig) -> Trio {
        let site = &subject.site;
        let (configs, zookeeper) = match store {
            Store::ZooKeeper => {
                let zookeeper = ZooKeeperEnsemble::start(site, 1, ZooKeeperVersion::V3_9_5).unwrap();
                let connect = zookeeper.connect_string("/bench");
                let configs = NODE_IDS.map(|node_id| KafkaConfig::zookeeper_broker(site, node_id, &connect).unwrap());
                (configs.into(), Some(zookeeper))
            }
            Store::Quorum => (combined_configs(site, &Properties::new()), None),
        };
        let configs = with_fast_failover(configs).into_iter().map(configure).collect();
        Trio { nodes: subject.start(configs), zookeeper }
    }

    pub(crate) fn nodes(&mut self) -> &mut [Node] {
        &mut self.nodes
    }

    /// The ids of the other two.
    pub(crate) fn others(node_id: i32) -> [i32; 2] {
        [node_id % 3 + 1, (node_id + 1) % 3 + 1]
    }

    pub(crate) fn node(&mut self, node_id: i32) -> &mut Node {
        &mut self.nodes[node_id as usize - 1]
    }

    /// Who the active controller is.
    pub(crate) fn controller_id(&self) -> i32 {
        let node = self.nodes[0].bootstrap();
        poll("an active controller", || {
            // On a quorum Metadata names any broker.
            let node_id = match self.zookeeper {
                Some(_) => metadata(&node, &[])?.controller_id,
                None => quorum_leader(&node),
            };
            if NODE_IDS.contains(&node_id) { Ok(node_id) } else { Err(format!("it is {node_id}")) }
        })
    }
}
