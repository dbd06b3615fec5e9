//! The health of a cluster, as `kedge status --json` prints it. `docs/status.md` describes the fields. Pure.

use std::collections::BTreeMap;

use kedge_metadata_state::{BrokerId, TimestampMs};
use kedge_metadata_store::handover::VoterMode;
use kedge_migration::{
    node_api::MigrationStatus,
    node_report::{Disk, REPLICAS_NAMED_MAX, Reassignment, Scrub},
};
use kedge_report::exit_code::Exit;
use serde::Serialize;

use crate::{
    cluster::{Cluster, Member, State},
    facts::{Facts, Mode, Program},
    handover::Handover,
    partitions::Sorted,
    problems::{self, Health, Problem},
};

const SCHEMA_VERSION: u32 = 1;

/// See the module. A part that is None is unknown, or does not apply.
#[derive(Clone, Debug, Serialize)]
pub struct Status {
    pub schema_version: u32,
    /// That of the worst problem.
    pub health: Health,
    pub exit_code: Exit,
    pub cluster_id: Option<String>,
    pub checked_at_ms: TimestampMs,
    /// The worst one comes first.
    pub problems: Vec<Problem>,
    /// Which kind of controller the cluster has: ZooKeeper or KRaft.
    pub mode: Option<Mode>,
    pub active_controller: Option<BrokerId>,
    pub nodes: Vec<Node>,
    pub quorum: Option<Quorum>,
    pub partitions: Option<Partitions>,
    pub reassignments: Option<Reassignments>,
    pub migration: Option<Migration>,
    pub handover: Option<Handover>,
    /// All that a controller has said of the migration, for the dashboard.
    #[serde(skip)]
    pub migration_status: Option<Box<MigrationStatus>>,
}

#[derive(Clone, Debug, Default, Serialize)]
pub struct Node {
    pub id: BrokerId,
    pub program: Option<Program>,
    /// For Apache Kafka, it is inferred from what the node supports.
    pub version: Option<String>,
    pub rack: Option<String>,
    /// How many committed metadata records it lacks, according to the leader of the quorum.
    pub metadata_lag: Option<i64>,
    pub last_fetch_age_ms: Option<i64>,
    pub broker: Option<Broker>,
    pub controller: Option<Controller>,
}

#[derive(Clone, Debug, Serialize)]
pub struct Broker {
    pub state: State,
    pub address: Option<String>,
    pub mode: Option<Mode>,
    pub replicas: Option<usize>,
    pub leaders: Option<usize>,
    pub disks: Option<Vec<Disk>>,
    pub damaged_replicas: Option<usize>,
    pub scrub: Option<Scrub>,
}

#[derive(Clone, Debug, Serialize)]
pub struct Controller {
    pub state: State,
    pub address: Option<String>,
    pub role: VoterRole,
    /// It runs Apache Kafka, and needs ZooKeeper for a migration.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_migrating: bool,
    pub damaged_files: Option<usize>,
    pub scrub: Option<Scrub>,
}

/// A controller's part in the quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum VoterRole {
    Leader,
    Voter,
    /// It votes in Apache Kafka's protocol, and cannot lead.
    Passive,
    /// Apache Kafka may replace it.
    Released,
    /// It is not a voter.
    Observer,
}

#[derive(Clone, Debug, Serialize)]
pub struct Quorum {
    pub leader: Option<BrokerId>,
    pub epoch: Option<i32>,
    pub high_watermark: Option<i64>,
    pub voters: Vec<BrokerId>,
    /// The voters that have fetched from the leader in the last seconds, and the leader.
    pub in_contact: Vec<BrokerId>,
    /// The highest lag of a voter.
    pub max_lag: Option<i64>,
}

#[derive(Clone, Debug, Serialize)]
pub struct Partitions {
    pub topics: usize,
    pub total: usize,
    /// They have no leader, or one that is down.
    pub offline: usize,
    /// Their leader does not serve them until the logs are compared or repaired. None if a Kedge broker does not tell.
    pub waiting: Option<usize>,
    /// None if `min.insync.replicas` is unknown for a partition that lacks a replica.
    pub under_min_isr: Option<usize>,
    /// As in Kafka's metric, this includes `under_min_isr`, and excludes `offline`.
    pub under_replicated: usize,
}

#[derive(Clone, Debug, Serialize)]
pub struct Reassignments {
    pub count: usize,
    /// The first of them.
    pub partitions: Vec<Reassignment>,
}

#[derive(Clone, Debug, Serialize)]
pub struct Migration {
    /// Such as `dual`, without the reason for a hold or a block.
    pub state: &'static str,
    pub since_ms: TimestampMs,
    /// The active controller has reported it.
    pub is_current: bool,
    pub mirror_lag: Option<i64>,
}

impl Status {
    /// Judges the facts. The time is linear in the number of partitions.
    pub fn of(facts: &Facts) -> Status {
        let cluster = Cluster::of(facts);
        let sorted = facts.partitions.as_ref().map(|it| Sorted::of(&cluster, &it.table));
        let handover = Handover::of(&cluster);
        let problems = problems::find(&cluster, sorted.as_ref());
        let health = problems.first().map_or(Health::Healthy, |worst| worst.severity);
        let mode = if cluster.is_quorum_in_control { Mode::KRaft } else { Mode::ZooKeeper };
        let reassignments =
            facts.partitions.as_ref().filter(|it| it.has_reassignments).map(|it| &it.table.reassignments);
        Status {
            schema_version: SCHEMA_VERSION,
            health,
            exit_code: health.exit_code(),
            cluster_id: cluster.id.map(str::to_owned),
            checked_at_ms: facts.now_ms,
            problems,
            mode: (!cluster.answered.is_empty()).then_some(mode),
            active_controller: cluster.active_controller(),
            nodes: nodes(&cluster, sorted.as_ref()),
            quorum: (cluster.has_quorum && !cluster.answered.is_empty()).then(|| Quorum::of(&cluster)),
            partitions: sorted.as_ref().map(|sorted| Partitions::of(&cluster, sorted)),
            reassignments: reassignments.map(|all| Reassignments {
                count: all.len(),
                partitions: all.iter().take(REPLICAS_NAMED_MAX).cloned().collect(),
            }),
            migration: cluster.migration.filter(|it| !it.is_created_in_kraft).map(|it| Migration {
                state: it.state.name(),
                since_ms: it.since_ms,
                is_current: it.is_active,
                mirror_lag: it.mirror_lag,
            }),
            handover,
            migration_status: cluster.migration.cloned().map(Box::new),
        }
    }

    /// Removes the topic names, and the texts of nodes, which can name topics and principals.
    pub fn hide_names(&mut self) {
        for problem in &mut self.problems {
            problem.partitions.clear();
            problem.details.clear();
        }
        self.reassignments.iter_mut().for_each(|it| it.partitions.clear());
    }

    /// The JSON document, in one line.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("a status has no map")
    }
}

impl Node {
    /// The worst state of its roles. A role that could not be asked does not count if the other has answered.
    pub(crate) fn state(&self) -> State {
        let states = [self.broker.as_ref().map(|it| it.state), self.controller.as_ref().map(|it| it.state)];
        let mut known = [State::Down, State::Fenced, State::Up].into_iter();
        known.find(|state| states.contains(&Some(*state))).unwrap_or(State::Unknown)
    }
}

fn nodes(cluster: &Cluster<'_>, sorted: Option<&Sorted>) -> Vec<Node> {
    let mut nodes: BTreeMap<BrokerId, Node> = BTreeMap::new();
    for (id, member) in cluster.controllers.iter().chain(&cluster.brokers) {
        let node = nodes.entry(*id).or_insert_with(|| Node {
            id: *id,
            rack: cluster.registered.and_then(|all| all.get(id)?.rack.clone()),
            metadata_lag: cluster.description().and_then(|it| it.lag(*id)),
            last_fetch_age_ms: cluster.description().and_then(|it| it.fetch_age_ms(*id)),
            broker: cluster.brokers.get(id).map(|it| Broker::of(*id, it, sorted)),
            controller: cluster.controllers.get(id).map(|it| Controller::of(*id, it, cluster)),
            ..Node::default()
        });
        node.program = node.program.or(member.facts.map(|it| it.program));
        node.version = node.version.take().or_else(|| member.facts?.version.clone());
    }
    nodes.into_values().collect()
}

impl Broker {
    fn of(id: BrokerId, member: &Member<'_>, sorted: Option<&Sorted>) -> Broker {
        let load = sorted.map(|it| it.load.get(&id).copied().unwrap_or_default());
        Broker {
            state: member.state,
            address: member.address.map(str::to_owned),
            mode: member.facts.and_then(|it| it.mode),
            replicas: load.map(|(replicas, _)| replicas),
            leaders: load.map(|(_, leaders)| leaders),
            disks: member.facts.and_then(|it| it.disks.clone()),
            damaged_replicas: member.broker_report().map(|it| it.repairing.count + it.unrepaired.count),
            scrub: member.broker_report().map(|it| it.scrub),
        }
    }
}

impl Controller {
    fn of(id: BrokerId, member: &Member<'_>, cluster: &Cluster<'_>) -> Controller {
        let role = match member.controller_report().map(|it| it.voter.mode) {
            Some(VoterMode::Passive { is_released: true, .. }) => VoterRole::Released,
            Some(VoterMode::Passive { .. }) => VoterRole::Passive,
            _ if cluster.description().is_some_and(|it| it.leader_id == id) && cluster.leader().is_some() => {
                VoterRole::Leader
            }
            _ if cluster.voters.contains(&id) => VoterRole::Voter,
            _ => VoterRole::Observer,
        };
        Controller {
            state: member.state,
            address: member.address.map(str::to_owned),
            role,
            is_migrating: member.facts.is_some_and(|it| it.is_migrating),
            damaged_files: member.controller_report().map(|it| it.damaged_files.len()),
            scrub: member.controller_report().map(|it| it.scrub),
        }
    }
}

impl Quorum {
    fn of(cluster: &Cluster<'_>) -> Quorum {
        let (description, voters) = (cluster.description(), || cluster.voters.iter().copied());
        Quorum {
            leader: cluster.leader(),
            epoch: description.map(|it| it.epoch),
            high_watermark: description.map(|it| it.high_watermark),
            voters: voters().collect(),
            in_contact: voters().filter(|id| cluster.is_in_contact(*id)).collect(),
            max_lag: voters().filter_map(|id| description?.lag(id)).max(),
        }
    }
}

impl Partitions {
    fn of(cluster: &Cluster<'_>, sorted: &Sorted) -> Partitions {
        let waiting = |broker: &Member<'_>| match broker.facts.map(|it| it.program) {
            Some(Program::Kedge) => broker.broker_report().map(|it| it.waiting.count),
            Some(Program::ApacheKafka) | None => Some(0),
        };
        Partitions {
            topics: cluster.facts.partitions.as_ref().map_or(0, |it| it.table.topics.len()),
            total: sorted.total,
            offline: sorted.leaderless.count + sorted.silent_leader.count,
            waiting: cluster.brokers.values().map(waiting).sum(),
            under_min_isr: sorted.without_minimum.is_empty().then_some(sorted.under_min_isr.count),
            under_replicated: sorted.under_min_isr.count + sorted.stalled.count + sorted.under_replicated.count,
        }
    }
}
