//! Matches the answers to nodes, and decides which nodes are up and who is in control. Pure.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use kedge_metadata_state::{BrokerId, sidecar::MigrationPhase};
use kedge_metadata_store::handover::VoterMode;
use kedge_migration::{
    node_api::MigrationStatus,
    node_report::{BrokerReport, ControllerReport, RegisteredBroker},
    state::MigrationState,
};
use serde::Serialize;

use crate::{
    facts::{Facts, Failure, FailureKind, Mode, NodeFacts, Role},
    quorum::{QuorumDescription, majority},
};

/// The state of a broker or a controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum State {
    Up,
    /// A broker that answers, but is fenced or not registered.
    Fenced,
    /// It seems to run, but could not be asked.
    Unknown,
    /// It does not answer, and nothing shows that it runs.
    Down,
}

/// One role of one node.
#[derive(Clone, Debug)]
pub struct Member<'a> {
    pub state: State,
    pub address: Option<&'a str>,
    pub facts: Option<&'a NodeFacts>,
    /// Why there are no facts. None if its address is unknown.
    pub failure: Option<Failure>,
}

impl<'a> Member<'a> {
    pub(crate) fn broker_report(&self) -> Option<&'a BrokerReport> {
        self.facts?.report.broker.as_ref()
    }

    pub(crate) fn controller_report(&self) -> Option<&'a ControllerReport> {
        self.facts?.report.controller.as_ref()
    }

    /// A Kedge voter that votes in Apache Kafka's protocol, and cannot lead.
    pub(crate) fn is_passive(&self) -> bool {
        self.controller_report().is_some_and(|it| matches!(it.voter.mode, VoterMode::Passive { .. }))
    }

    fn is_silent(&self) -> bool {
        self.failure.as_ref().is_some_and(|it| it.kind == FailureKind::Silent)
    }
}

/// A listener that has answered.
pub type Answered<'a> = (Role, &'a str, &'a NodeFacts);

/// The facts, by node.
#[derive(Debug)]
pub struct Cluster<'a> {
    pub facts: &'a Facts,
    pub id: Option<&'a str>,
    /// The listeners of this cluster that have answered.
    pub answered: Vec<Answered<'a>>,
    /// Those of other clusters.
    pub foreign: Vec<Answered<'a>>,
    /// The description with the highest epoch, and the listener that gave it.
    pub described: Option<(Role, &'a str, &'a QuorumDescription)>,
    /// The active Kedge controller's, or else another's.
    pub migration: Option<&'a MigrationStatus>,
    pub has_quorum: bool,
    /// The quorum is the controller, and not a broker in ZooKeeper mode.
    pub is_quorum_in_control: bool,
    /// The broker that holds the controller role in ZooKeeper, according to the brokers.
    pub zookeeper_controller: Option<BrokerId>,
    /// The registrations, according to the node with the best metadata.
    pub registered: Option<&'a BTreeMap<BrokerId, RegisteredBroker>>,
    pub voters: BTreeSet<BrokerId>,
    pub brokers: BTreeMap<BrokerId, Member<'a>>,
    pub controllers: BTreeMap<BrokerId, Member<'a>>,
}

/// A dead broker stays in an ISR only as its last member. So one in a larger ISR is alive, even if the Metadata response omits it because
/// it lacks the listener of the request.
pub fn proves_life(in_sync: &[BrokerId]) -> bool {
    in_sync.len() > 1
}

fn most_frequent<T: Ord + Copy>(values: impl Iterator<Item = T>) -> Option<T> {
    let mut counts: BTreeMap<T, usize> = BTreeMap::new();
    values.for_each(|value| *counts.entry(value).or_default() += 1);
    counts.into_iter().max_by_key(|(_, count)| *count).map(|(value, _)| value)
}

/// Whether the quorum has claimed the cluster, or has had it from the start.
fn has_claimed(status: &MigrationStatus) -> bool {
    match status.state {
        _ if status.is_created_in_kraft => true,
        MigrationState::Zk | MigrationState::Prepared | MigrationState::Joining => false,
        MigrationState::Holding(_) | MigrationState::Blocked(_) => {
            !matches!(status.recorded_phase(), None | Some(MigrationPhase::Prepared | MigrationPhase::Joining))
        }
        _ => true,
    }
}

impl<'a> Cluster<'a> {
    pub fn of(facts: &'a Facts) -> Cluster<'a> {
        let of_role =
            |role| facts.answers(role).iter().filter_map(move |(at, it)| Some((role, &**at, it.as_ref().ok()?)));
        let all = Vec::from_iter(of_role(Role::Broker).chain(of_role(Role::Controller)));
        let id = facts.given.cluster_id.as_deref();
        let id = id.or_else(|| most_frequent(all.iter().filter_map(|(.., node)| node.cluster_id.as_deref())));
        let is_own = |(.., node): &Answered<'_>| node.cluster_id.as_deref().is_none_or(|own| Some(own) == id);
        let (answered, foreign): (Vec<_>, Vec<_>) = all.into_iter().partition(is_own);
        let nodes = || answered.iter().map(|(.., node)| *node);
        let descriptions =
            answered.iter().filter_map(|(role, at, node)| Some((*role, *at, node.quorum.as_ref()?.as_ref().ok()?)));
        let described = descriptions.max_by_key(|(role, _, it)| (it.epoch, *role));
        let migration =
            nodes().filter_map(|it| it.migration.as_deref()).max_by_key(|it| (it.is_active, it.kraft_epoch));
        let has_mode = |mode| nodes().any(|node| node.mode == Some(mode));
        let has_quorum = facts.given.expects_quorum
            || has_mode(Mode::KRaft)
            || has_mode(Mode::Migration)
            || answered.iter().any(|(role, _, node)| *role == Role::Controller || !node.report.voters.is_empty());
        let zookeeper_controller = most_frequent(nodes().filter_map(|node| node.zookeeper_controller));
        let is_claimed = migration.map_or(has_quorum && !has_mode(Mode::ZooKeeper), has_claimed);
        // In a rollback, brokers still follow the quorum after one of them has taken over.
        let is_rolling_back = migration.is_some_and(|it| it.state == MigrationState::RollingBack);
        let is_quorum_in_control = match zookeeper_controller {
            Some(_) => has_mode(Mode::KRaft) && !is_rolling_back,
            None => has_mode(Mode::KRaft) || is_claimed,
        };
        let mut cluster = Cluster {
            facts,
            id,
            answered,
            foreign,
            described,
            migration,
            has_quorum,
            is_quorum_in_control,
            zookeeper_controller,
            registered: None,
            voters: BTreeSet::new(),
            brokers: BTreeMap::new(),
            controllers: BTreeMap::new(),
        };
        cluster.add_controllers();
        cluster.add_brokers();
        cluster
    }

    pub fn description(&self) -> Option<&'a QuorumDescription> {
        self.described.map(|(.., description)| description)
    }

    /// The listeners that can list the partitions, with the most recent metadata first.
    pub fn partition_sources(&self) -> Vec<Answered<'a>> {
        let rank = |(role, address, node): &Answered<'_>| {
            let is_there = |it: &RegisteredBroker| it.listeners.iter().any(|it| it.address == *address);
            let id = node.id.or_else(|| node.report.brokers.iter().find(|(_, it)| is_there(it)).map(|(id, _)| *id));
            let is_faulty = node.report.broker.as_ref().is_some_and(|it| it.metadata_fault.is_some());
            let is_current = (node.mode == Some(Mode::KRaft)) == self.is_quorum_in_control && !is_faulty;
            let active_id = match role {
                Role::Controller => self.description().map(|it| it.leader_id),
                Role::Broker => self.zookeeper_controller.filter(|_| !self.is_quorum_in_control),
            };
            let is_active = id.is_some() && id == active_id;
            let is_cut_off = match self.description().filter(|_| node.mode == Some(Mode::KRaft)) {
                Some(description) => !id.is_some_and(|id| description.is_in_contact(id)),
                None => node.report.broker.as_ref().is_some_and(|it| it.is_zookeeper_connected == Some(false)),
            };
            // A broker that is starting has no metadata yet.
            let has_metadata = !node.report.brokers.is_empty();
            let is_good = is_active || (*role == Role::Broker && is_current);
            Reverse((has_metadata, is_good, !is_cut_off, node.has_report(), is_active, node.metadata_offset))
        };
        let can_list =
            |(role, _, node): &Answered<'_>| *role == Role::Broker || (node.has_report() && self.is_quorum_in_control);
        let mut sources = Vec::from_iter(self.answered.iter().copied().filter(can_list));
        sources.sort_by_cached_key(rank);
        sources
    }

    /// Whether the leader of the quorum hears from a node that does not answer here.
    fn is_heard(&self, id: BrokerId) -> bool {
        let Some(first) = self.description() else { return false };
        let later = self.facts.later_quorum.as_ref().filter(|it| it.fetch_age_ms(it.leader_id).is_some());
        later.map_or_else(|| first.is_in_contact(id), |later| later.has_fetched_since(first, id))
    }

    /// Whether a node that does not answer has fetched lately. Only a later description shows if it still does.
    pub fn needs_later_quorum(&self) -> bool {
        self.brokers.values().chain(self.controllers.values()).any(|it| it.state == State::Unknown && it.is_silent())
    }

    /// Whether a voter counts towards the leader's majority.
    pub(crate) fn is_in_contact(&self, id: BrokerId) -> bool {
        self.description().is_some_and(|it| it.is_in_contact(id))
            && self.controllers.get(&id).is_some_and(|it| it.state != State::Down)
    }

    /// The leader of the quorum, unless it has lost its majority and has not noticed yet.
    pub fn leader(&self) -> Option<BrokerId> {
        let in_contact = self.voters.iter().filter(|id| self.is_in_contact(**id)).count();
        self.description().map(|it| it.leader_id).filter(|_| in_contact >= majority(self.voters.len()))
    }

    /// Whether it is certain that the quorum has no leader, and not just that none could be asked.
    pub(crate) fn is_leaderless(&self) -> bool {
        let has_failed = |node: &NodeFacts, kinds: &[FailureKind]| matches!(&node.quorum, Some(Err(failure)) if kinds.contains(&failure.kind));
        let unanswered = [FailureKind::Silent, FailureKind::NotLeader, FailureKind::Failed];
        let brokers_find_none = self.brokers.values().filter_map(|it| it.facts).any(|it| has_failed(it, &unanswered));
        let voters = Vec::from_iter(self.voters.iter().map(|id| &self.controllers[id]));
        let follows = |it: &&Member<'_>| it.facts.is_some_and(|node| has_failed(node, &unanswered));
        let none_leads = voters.iter().any(follows) && voters.iter().all(|it| follows(it) || it.is_silent());
        self.leader().is_none() && (self.described.is_some() || brokers_find_none || none_leads)
    }

    /// The active controller, if it is known to work.
    pub fn active_controller(&self) -> Option<BrokerId> {
        match self.is_quorum_in_control {
            true => self.leader(),
            false => self.zookeeper_controller.filter(|id| !self.is_down(*id) && !self.has_lost_zookeeper()),
        }
    }

    /// Whether it is certain that no controller changes the metadata.
    pub(crate) fn lacks_controller(&self) -> bool {
        match self.is_quorum_in_control {
            true => self.is_leaderless(),
            false => self.active_controller().is_none() && self.brokers.values().any(|it| it.facts.is_some()),
        }
    }

    /// The Kedge brokers in ZooKeeper mode whose session is, or is not, connected.
    pub(crate) fn zookeeper_clients(&self, is_connected: bool) -> Vec<BrokerId> {
        let is_wanted =
            |it: &Member<'_>| it.broker_report().and_then(|it| it.is_zookeeper_connected) == Some(is_connected);
        self.brokers.iter().filter(|(_, it)| is_wanted(it)).map(|(id, _)| *id).collect()
    }

    /// Whether someone has just had an answer from ZooKeeper.
    pub fn is_zookeeper_up(&self) -> bool {
        let writes_to_it =
            |it: &MigrationStatus| it.is_active && it.mirror_lag.is_some() && it.zookeeper_silence.is_none();
        !self.zookeeper_clients(true).is_empty()
            || self.facts.zookeeper == Some(Ok(()))
            || self.migration.is_some_and(writes_to_it)
    }

    pub(crate) fn has_lost_zookeeper(&self) -> bool {
        !self.zookeeper_clients(false).is_empty() && !self.is_zookeeper_up()
    }

    /// Whether a broker is down. One that nobody knows is.
    pub(crate) fn is_down(&self, id: BrokerId) -> bool {
        self.brokers.get(&id).is_none_or(|it| it.state == State::Down)
    }

    pub(crate) fn is_registered(&self, id: BrokerId) -> bool {
        self.registered.and_then(|all| all.get(&id)).is_some_and(|it| !it.is_fenced)
    }

    /// The nodes of one role by ID, from the addresses that anyone has named for them. Their states are not decided yet.
    fn members(&self, role: Role, named: impl Iterator<Item = (BrokerId, &'a str)>) -> BTreeMap<BrokerId, Member<'a>> {
        let member = |address, facts, failure| Member { state: State::Up, address: Some(address), facts, failure };
        let own = self.answered.iter().filter(|(its, ..)| *its == role);
        let mut members =
            BTreeMap::from_iter(own.filter_map(|(_, at, node)| Some((node.id?, member(*at, Some(*node), None)))));
        for (id, address) in named {
            let is_other_cluster = |node: &NodeFacts| node.cluster_id.as_deref().is_some_and(|it| Some(it) != self.id);
            let found = match self.facts.answers(role).get(address) {
                None => continue,
                Some(Ok(node)) if is_other_cluster(node) || node.id.is_some_and(|other| other != id) => {
                    let failure = Failure::new(FailureKind::Silent, format!("{address} belongs to another node"));
                    member(address, None, Some(failure))
                }
                Some(Ok(node)) => member(address, Some(node), None),
                Some(Err(failure)) => member(address, None, Some(failure.clone())),
            };
            // An advertised address replaces an alias under which the same node has answered.
            let rank = |it: &Member<'_>| (it.facts.is_some(), !it.is_silent());
            if members.get(&id).is_none_or(|known| rank(known) <= rank(&found)) {
                members.insert(id, found);
            }
        }
        members
    }

    fn add_controllers(&mut self) {
        if !self.has_quorum {
            return;
        }
        let facts = self.facts;
        let seeds = || facts.given.controllers.iter().filter_map(|seed| Some((seed.id?, &*seed.address)));
        // A broker's list comes from its properties file, which may be out of date.
        let mut lists = Vec::from_iter(self.answered.iter().map(|(role, _, node)| (*role, *node)));
        lists.retain(|(_, node)| !node.report.voters.is_empty());
        lists.sort_by_key(|(role, node)| (node.has_report(), *role));
        let voters = match (self.description(), lists.last()) {
            (Some(description), _) => description.voters.keys().copied().collect(),
            (None, Some((_, node))) => node.report.voters.keys().copied().collect(),
            (None, None) => BTreeSet::from_iter(seeds().map(|(id, _)| id)),
        };
        let lists = lists.iter().map(|(_, node)| &node.report.voters).chain(self.description().map(|it| &it.addresses));
        let named = seeds().chain(lists.flatten().map(|(id, address)| (*id, &**address)));
        let mut members = self.members(Role::Controller, named);
        members.retain(|id, it| voters.contains(id) || it.facts.is_some());
        // Apache Kafka before 3.7 says nowhere which voter has which address. It is enough if as many answer as are missing.
        let answered_count = self.answered.iter().filter(|(role, ..)| *role == Role::Controller).count();
        let have_all_answered = answered_count >= voters.len();
        for id in &voters {
            let it =
                members.entry(*id).or_insert(Member { state: State::Up, address: None, facts: None, failure: None });
            it.state = match &it.failure {
                _ if it.facts.is_some() => State::Up,
                None if self.is_heard(*id) && have_all_answered => State::Up,
                None if self.described.is_none() => State::Unknown,
                Some(failure) if failure.kind != FailureKind::Silent => State::Unknown,
                _ if self.is_heard(*id) => State::Unknown,
                _ => State::Down,
            };
        }
        (self.voters, self.controllers) = (voters, members);
    }

    fn add_brokers(&mut self) {
        let facts = self.facts;
        let listed_by = |(role, address): &(Role, String)| facts.answers(*role).get(address)?.as_ref().ok();
        let source = facts.partitions.as_ref().and_then(|it| listed_by(&it.source));
        let source = source.or_else(|| self.partition_sources().first().map(|(.., node)| *node));
        self.registered = source.map(|node| &node.report.brokers);
        let seeds = facts.given.brokers.iter().filter_map(|seed| Some((seed.id?, &*seed.address)));
        let lists = self.answered.iter().map(|(.., node)| *node).chain(source).flat_map(|node| &node.report.brokers);
        let named = lists.flat_map(|(id, broker)| broker.listeners.iter().map(|it| (*id, &*it.address)));
        let mut members = self.members(Role::Broker, seeds.chain(named));
        let mut ids = BTreeSet::from_iter(self.registered.into_iter().flat_map(BTreeMap::keys).copied());
        let mut alive = BTreeSet::new();
        for partition in facts.partitions.iter().flat_map(|it| &it.table.topics).flat_map(|topic| &topic.partitions) {
            ids.extend(&partition.replicas);
            if source.is_some_and(|node| !node.has_report()) && proves_life(&partition.in_sync) {
                alive.extend(partition.in_sync.iter().copied());
            }
        }
        for id in ids {
            members.entry(id).or_insert(Member { state: State::Up, address: None, facts: None, failure: None });
        }
        for (id, it) in &mut members {
            it.state = match &it.failure {
                _ if it.facts.is_some() && self.is_registered(*id) => State::Up,
                _ if it.facts.is_some() => State::Fenced,
                None if self.is_registered(*id) || alive.contains(id) => State::Unknown,
                Some(failure) if failure.kind != FailureKind::Silent => State::Unknown,
                Some(_) if self.is_registered(*id) && self.is_heard(*id) => State::Unknown,
                _ => State::Down,
            };
        }
        self.brokers = members;
    }
}

/// The members in this state.
pub(crate) fn in_state(members: &BTreeMap<BrokerId, Member<'_>>, state: State) -> Vec<BrokerId> {
    members.iter().filter(|(_, it)| it.state == state).map(|(id, _)| *id).collect()
}
