//! The cluster of a run, and the faults that are injected into it.

use std::collections::BTreeMap;

use kedge_compat_tests::chaos::{
    checks::Anomaly,
    schedule::{Action, Cut, Node},
};
use kedge_real_parts::{Disk, LinkFault, ManagedProcess, Properties, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};

use crate::{
    Kedge,
    builder::{ClusterBuilder, Route},
    cluster::{Cluster, node_id},
    conductor::Conductor,
    disk::disk_or_skip,
    migration::unarmed,
    network::{BROKERS, Network, SHAPE, VOTERS, ZOOKEEPER},
    shares::all_topics,
};

/// The settings with which `docs/durability.md` promises no loss, and timeouts that a fault of ten seconds exceeds.
fn settings() -> Properties {
    Properties::new()
        .with("min.insync.replicas", 2)
        .with("transaction.state.log.min.isr", 2)
        .with("transaction.state.log.replication.factor", 3)
        .with("transaction.state.log.num.partitions", 3)
        .with("auto.create.topics.enable", false)
        .with("zookeeper.session.timeout.ms", 6_000)
        .with("broker.session.timeout.ms", 6_000)
        .with("replica.lag.time.max.ms", 6_000)
        .with("leader.imbalance.check.interval.seconds", 2)
        // A broker that cannot reach ZooKeeper for this long at its start exits, as in Apache Kafka.
        .with("zookeeper.connection.timeout.ms", 60_000)
}

pub(super) struct Nodes<'a> {
    pub(super) conductor: Conductor,
    pub(super) network: &'a Network,
    /// By broker id. Empty where loop devices are not permitted.
    disks: BTreeMap<i32, Disk>,
    /// The indexes of the processes that are [`Node::Broker`] 0 and [`Node::Controller`] 0 in this round.
    first_broker: usize,
    first_controller: usize,
}

impl Nodes<'_> {
    /// As in the runbook, the brokers' files say nothing about the quorum.
    pub(super) fn start<'a>(site: &TestSite, network: &'a Network) -> Nodes<'a> {
        let hosts = [network.host(ZOOKEEPER)];
        let zookeeper =
            ZooKeeperEnsemble::start_on(site, &hosts, ZooKeeperVersion::V3_9_5, &Properties::new()).unwrap();
        let builder = ClusterBuilder::new(site, Route::Separate, SHAPE).zookeeper(zookeeper).properties(&settings());
        let mut unstarted = builder.each_controller(|config| network.place(config)).configure();
        let mut disks = BTreeMap::new();
        for config in &mut unstarted.brokers {
            disks.extend(disk_or_skip(site, config).map(|disk| (node_id(config), disk)));
            *config = network.place(unarmed(config).without("listener.security.protocol.map"));
        }
        let subject = unstarted.start().into();
        Nodes { conductor: Conductor::new(subject), network, disks, first_broker: 0, first_controller: 0 }
    }

    pub(super) fn cluster(&self) -> &Cluster {
        &self.conductor.subject.cluster
    }

    /// Finds the active controllers, and returns a log line with the IDs that the schedule's nodes have in this round. In KRaft mode, a
    /// Metadata response names an arbitrary broker as the controller.
    pub(super) fn assign_roles(&mut self) -> String {
        let controller_id = all_topics(&self.cluster().bootstrap()).map(|metadata| metadata.controller_id);
        self.first_broker = BROKERS.iter().position(|id| Ok(*id) == controller_id).unwrap_or(0);
        self.first_controller = self.conductor.active_index().unwrap_or(0);
        let ids = |node: fn(usize) -> Node| [0, 1, 2].map(|index| self.id(node(index)));
        format!("brokers A, B, C are {:?}, controllers A, B, C are {:?}", ids(Node::Broker), ids(Node::Controller))
    }

    /// Applies an action, and returns the name under which the summary counts it.
    pub(super) fn apply(&mut self, action: &Action) -> Option<&'static str> {
        match *action {
            Action::Partition(cut, node, ref peers) => peers.iter().for_each(|peer| self.break_link(cut, node, *peer)),
            Action::Heal => self.network.hosts.heal(),
            Action::Pause(node) => self.process(node).pause(),
            Action::Resume(node) => self.process(node).resume(),
            Action::Kill(node) => self.process(node).kill_hard(),
            Action::CutPower(node) => {
                let id = self.id(node);
                self.process(node).kill_hard();
                match self.disks.get_mut(&id) {
                    Some(disk) => disk.cut_power().unwrap(),
                    None => return Action::Kill(node).kind(),
                }
            }
            Action::Start(Node::ZooKeeper) => self.zookeeper().restart_server(0).unwrap(),
            Action::Start(node) => self.kedge(node).respawn(),
            Action::Restart(node) => {
                self.kedge(node).stop();
                self.kedge(node).restart();
            }
            Action::StopZooKeeper => self.conductor.subject.stop_zookeeper(),
            Action::Order(_) => {}
        }
        action.kind()
    }

    /// An anomaly for each node that has exited. Between rounds, every node must be running.
    pub(super) fn exits(&mut self) -> Vec<Anomaly> {
        let Cluster { brokers, controllers, .. } = &mut self.conductor.subject.cluster;
        let exit =
            |node: &mut Kedge| Some(format!("{} ended with {}", node.config.name(), node.process.exit_status()?));
        brokers.iter_mut().chain(controllers).filter_map(exit).map(Anomaly::NodeFailed).collect()
    }

    fn break_link(&self, cut: Cut, node: Node, peer: Node) {
        let (node, peer, fault) = match cut {
            Cut::Drop => (node, peer, LinkFault::Drop),
            Cut::Reset => (node, peer, LinkFault::Reset),
            Cut::Inbound => (node, peer, LinkFault::DropToPort(self.port(node))),
            Cut::Outbound => (peer, node, LinkFault::DropToPort(self.port(peer))),
        };
        self.network.break_links(self.id(node), &[self.id(peer)], fault);
    }

    /// The node's index among the cluster's brokers or controllers.
    fn index(&self, node: Node) -> usize {
        match node {
            Node::Broker(index) => (self.first_broker + index) % BROKERS.len(),
            Node::Controller(index) => (self.first_controller + index) % VOTERS.len(),
            Node::ZooKeeper => 0,
        }
    }

    fn id(&self, node: Node) -> i32 {
        match node {
            Node::Broker(_) => BROKERS[self.index(node)],
            Node::Controller(_) => VOTERS[self.index(node)],
            Node::ZooKeeper => ZOOKEEPER,
        }
    }

    fn port(&self, node: Node) -> u16 {
        let address = match node {
            Node::Broker(_) => self.cluster().brokers[self.index(node)].bootstrap(),
            Node::Controller(_) => self.conductor.controllers[self.index(node)].clone(),
            Node::ZooKeeper => self.cluster().zookeeper.as_ref().unwrap().server_address(0),
        };
        address.rsplit_once(':').unwrap().1.parse().unwrap()
    }

    fn zookeeper(&mut self) -> &mut ZooKeeperEnsemble {
        self.conductor.subject.cluster.zookeeper.as_mut().unwrap()
    }

    fn kedge(&mut self, node: Node) -> &mut Kedge {
        let index = self.index(node);
        let cluster = &mut self.conductor.subject.cluster;
        match node {
            Node::Broker(_) => &mut cluster.brokers[index],
            Node::Controller(_) => &mut cluster.controllers[index],
            Node::ZooKeeper => unreachable!("ZooKeeper is not a Kedge node"),
        }
    }

    /// The target process of a fault. Panics if it has already exited, because the fault would hide that.
    fn process(&mut self, node: Node) -> &mut ManagedProcess {
        let process = match node {
            Node::ZooKeeper => self.zookeeper().server_process(0).unwrap(),
            _ => &mut self.kedge(node).process,
        };
        assert_eq!(process.exit_status(), None, "{node} has ended by itself");
        process
    }
}
