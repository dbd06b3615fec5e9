//! The first stage of a round: asks every address that is given or named, each in a task of its own.

use std::{collections::BTreeSet, time::Duration};

use kedge_health::{
    facts::{Answer, Facts, Failure, Mode, NodeFacts, Program, Role},
    quorum::QuorumDescription,
};
use kedge_migration::node_report::{Listener, RegisteredBroker};
use tokio::{task::JoinSet, time::Instant};

use crate::{
    Target,
    link::{Limit, Link},
    probe, zookeeper,
};

/// So many brokers are asked to forward DescribeQuorum, for a host that cannot reach the controllers.
const FORWARDERS_MAX: usize = 3;

enum Event {
    Probed(Role, String, Box<Answer>),
    /// By the broker at this address.
    Forwarded(String, Result<QuorumDescription, Failure>),
    ZooKeeper(Result<(), Failure>),
}

struct Discovery<'a> {
    target: &'a Target,
    began: Instant,
    timeout: Duration,
    facts: Facts,
    tasks: JoinSet<Event>,
    asked: BTreeSet<(Role, String)>,
    /// How many tasks have to end even if the quorum is described. The others forward DescribeQuorum.
    awaited: usize,
    forwarders: usize,
    has_asked_zookeeper: bool,
    knows_voters: bool,
    described_at: Option<Instant>,
}

/// Returns the nodes' answers, and when the quorum was last described.
pub(crate) async fn run(target: &Target, timeout: Duration) -> (Facts, Instant) {
    let mut discovery = Discovery {
        target,
        began: Instant::now(),
        timeout,
        facts: Facts { given: target.given.clone(), ..Facts::default() },
        tasks: JoinSet::new(),
        asked: BTreeSet::new(),
        awaited: 0,
        forwarders: 0,
        has_asked_zookeeper: false,
        knows_voters: target.given.controllers.iter().any(|seed| seed.id.is_some()),
        described_at: None,
    };
    target.given.brokers.iter().for_each(|seed| discovery.ask(Role::Broker, &seed.address));
    target.given.controllers.iter().for_each(|seed| discovery.ask(Role::Controller, &seed.address));
    while discovery.awaited > 0 || discovery.described_at.is_none() {
        let Some(event) = discovery.tasks.join_next().await else { break };
        discovery.take(event.expect("a request does not panic"));
        discovery.ask_brokers_of_controllers();
    }
    (discovery.facts, discovery.described_at.unwrap_or(discovery.began))
}

impl Discovery<'_> {
    /// Two thirds of the round. A node that is named late still gets a fifth of it, so that it is not taken for down.
    fn deadline(&self) -> Instant {
        (self.began + self.timeout * 2 / 3).max(Instant::now() + self.timeout / 5).min(self.began + self.timeout)
    }

    fn ask(&mut self, role: Role, address: &str) {
        if !self.asked.insert((role, address.to_owned())) {
            return;
        }
        let (connector, address) = (self.target.connector(role).clone(), address.to_owned());
        let (limit, needs_voters) = (Limit::Until(self.deadline()), !self.knows_voters);
        self.awaited += 1;
        self.tasks.spawn(async move {
            let answer = probe::run(&connector, role, &address, limit, needs_voters).await;
            Event::Probed(role, address, Box::new(answer))
        });
    }

    fn take(&mut self, event: Event) {
        match event {
            Event::Probed(role, address, answer) => {
                self.awaited -= 1;
                if let Ok(node) = &*answer {
                    self.follow(role, &address, node);
                }
                let answers = if role == Role::Broker { &mut self.facts.brokers } else { &mut self.facts.controllers };
                answers.insert(address, *answer);
            }
            Event::Forwarded(address, described) => {
                described.iter().for_each(|description| self.note_description(description));
                if let Some(Ok(node)) = self.facts.brokers.get_mut(&address) {
                    node.quorum = Some(described);
                }
            }
            Event::ZooKeeper(outcome) => {
                self.awaited -= 1;
                self.facts.zookeeper = Some(outcome);
            }
        }
    }

    fn note_description(&mut self, description: &QuorumDescription) {
        self.described_at = Some(Instant::now());
        self.knows_voters |= !description.addresses.is_empty();
        description.addresses.values().for_each(|address| self.ask(Role::Controller, address));
    }

    fn is_foreign(&self, node: &NodeFacts) -> bool {
        self.target.given.cluster_id.as_ref().zip(node.cluster_id.as_ref()).is_some_and(|(given, its)| given != its)
    }

    /// Asks whom a node has named.
    fn follow(&mut self, role: Role, address: &str, node: &NodeFacts) {
        if self.is_foreign(node) {
            return;
        }
        self.knows_voters |= !node.report.voters.is_empty();
        for controller in node.report.voters.values().chain(&node.report.bootstrap_controllers) {
            self.ask(Role::Controller, controller);
        }
        node.quorum.iter().flatten().for_each(|description| self.note_description(description));
        if role == Role::Controller {
            return;
        }
        for listener in node.report.brokers.values().flat_map(|broker| &broker.listeners) {
            self.ask(Role::Broker, &listener.address);
        }
        if node.mode == Some(Mode::KRaft) {
            self.forward(address);
        } else if node.program == Program::ApacheKafka || !node.has_report() {
            self.ask_zookeeper(address, node);
        }
    }

    fn forward(&mut self, address: &str) {
        if self.described_at.is_some() || self.forwarders == FORWARDERS_MAX {
            return;
        }
        self.forwarders += 1;
        let (connector, address, limit) =
            (self.target.to_brokers.clone(), address.to_owned(), Limit::Until(self.deadline()));
        self.tasks.spawn(async move {
            let described = async { Link::open(&connector, &address, limit).await?.describe_quorum().await }.await;
            Event::Forwarded(address, described)
        });
    }

    /// Once in a round, for the first broker that has answered at its advertised address.
    fn ask_zookeeper(&mut self, address: &str, node: &NodeFacts) {
        let Some(access) = self.target.zookeeper.clone().filter(|_| !self.has_asked_zookeeper) else { return };
        let is_there = |broker: &RegisteredBroker| broker.listeners.iter().any(|it| it.address == address);
        let Some((id, _)) = node.report.brokers.iter().find(|(_, broker)| is_there(broker)) else { return };
        let broker = zookeeper::Broker {
            connector: self.target.to_brokers.clone(),
            id: *id,
            address: address.to_owned(),
            cluster_id: node.cluster_id.clone(),
        };
        let deadline = self.deadline();
        self.has_asked_zookeeper = true;
        self.awaited += 1;
        self.tasks.spawn(async move { Event::ZooKeeper(zookeeper::check(&access, &broker, deadline).await) });
    }

    /// A controller lists all listeners of each broker, and cannot know which of them this client should use. So its list is used only if a
    /// given address shows that, or if no broker can list the others.
    fn ask_brokers_of_controllers(&mut self) {
        if self.facts.brokers.values().flatten().any(|node| !node.report.brokers.is_empty()) {
            return;
        }
        let controllers = self.facts.controllers.values().flatten().filter(|node| !self.is_foreign(node));
        let Some(node) = controllers.max_by_key(|node| node.metadata_offset) else { return };
        let (brokers, given) = (node.report.brokers.values(), &self.target.given.brokers);
        let mut listeners = brokers.clone().flat_map(|broker| &broker.listeners);
        let of_given = listeners.find(|it| given.iter().any(|seed| seed.address == it.address)).map(|it| &it.name);
        let name = of_given.or(self.target.listener_name.as_ref());
        if name.is_none() && given.iter().any(|seed| !self.facts.brokers.contains_key(&seed.address)) {
            return;
        }
        let can_use = |it: &&Listener| it.security_protocol == self.target.security_protocol as i16;
        let chosen =
            brokers.filter_map(|it| it.listeners.iter().filter(can_use).min_by_key(|it| Some(&it.name) != name));
        let addresses = Vec::from_iter(chosen.map(|it| it.address.clone()));
        addresses.iter().for_each(|address| self.ask(Role::Broker, address));
    }
}
