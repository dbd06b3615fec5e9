//! Rolling operations: a restart, a change of the properties files, an upgrade of Kedge, and the move between Kedge and Apache
//! Kafka 4. Pure.
//!
//! Each is a [`Procedure`] that the engine runs like a migration, so the argument of [`crate::engine`] holds for it. It
//! differs in two ways. Its nodes have only two setups: [`Setup::Original`] is whatever a node ran when the operation
//! began, and [`Setup::Changed`] is the result. And there is no `plan.json`: [`procedure`] derives the steps from the
//! running cluster, and the hosts store them, because a cluster with a stopped node cannot be surveyed again.
//!
//! A host keeps only the latest operation, with what is needed to take it back. So [`choose`] begins a new one only if the
//! latest is complete or has been taken back. Operations are numbered, and a host refuses a number that it has already
//! seen with another operation. Of two operators who begin at the same time, only one therefore proceeds.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use kedge_metadata_state::BrokerId;
use serde::{Deserialize, Serialize};

use crate::{
    next::Observation,
    procedure::{Node, Procedure},
    state::{ClusterStatus, Direction, Entry, Intent, NodeStatus, Process, Progress},
    steps::{FAULT_TOLERANT_VOTERS, Pace, Phase, Setup, Step, StepName, Steps, Target},
};

const SETUPS: (Setup, Setup) = (Setup::Original, Setup::Changed);
/// The first version of Kedge that works together with later ones.
const OLDEST_UPGRADABLE: (u32, u32) = (0, 2);

/// What the operator has asked for. It has no value of a config, because it is stored where no secret may be.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "operation", rename_all = "kebab-case")]
pub enum Change {
    /// An empty set of nodes stands for all.
    Restart {
        nodes: BTreeSet<BrokerId>,
    },
    Configure {
        nodes: BTreeSet<BrokerId>,
        set: BTreeSet<String>,
        unset: BTreeSet<String>,
    },
    Upgrade,
    Move {
        to: Target,
    },
}

/// What a node runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Program {
    /// With the rest of what `kedge --version` prints.
    Kedge(String),
    /// With its major and minor version, if its installation tells them.
    ApacheKafka(Option<(u8, u8)>),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Rolling {
    /// It is one more than that of the previous operation. 0 is for a survey of the hosts.
    pub number: u32,
    pub change: Change,
    /// What the nodes ran when it began.
    pub programs: BTreeMap<BrokerId, Program>,
    /// That of the command.
    pub kedge_version: String,
    /// A migration has restarted a node since, so the operation can be neither continued nor taken back. Only that node's
    /// host knows.
    #[serde(default)]
    pub is_superseded: bool,
}

/// What a host reports before an operation is chosen.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct NodeSurvey {
    /// None if the node does not run.
    pub program: Option<Program>,
    /// Its properties file lacks the wanted settings, or it runs another build of Kedge than the inventory's.
    pub is_outdated: bool,
    pub latest: Option<Latest>,
}

/// The latest operation that has reached a host.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Latest {
    pub procedure: Procedure,
    pub intent: Option<Intent>,
    pub is_restarting: bool,
    /// Only one host has it.
    pub journal: Vec<Entry>,
}

pub type Survey = BTreeMap<BrokerId, NodeSurvey>;

/// The running cluster.
#[derive(Clone, Debug)]
pub struct Topology {
    pub nodes: BTreeMap<BrokerId, Node>,
    pub status: ClusterStatus,
    /// Why Kedge cannot run at the cluster's feature levels.
    pub unsupported_features: Vec<String>,
}

#[derive(Debug)]
pub enum Choice {
    Continue(Box<Procedure>),
    /// With its number.
    Begin(u32),
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("An operation is unfinished: {0}. Repeat that command to finish it{1}.")]
    Unfinished(Change, &'static str),
    #[error("No operation has changed these nodes, so there is nothing to take back.")]
    NothingToTakeBack,
    #[error("kedge migrate run has restarted nodes since the latest operation, so that cannot be taken back.")]
    Superseded,
    #[error("Only the latest operation can be taken back, which is: {0}.")]
    NotTheLatest(Change),
    #[error(
        "The operation needs node {0}, which is no longer in the inventory. If its host is lost, replace that first."
    )]
    LeftTheInventory(BrokerId),
    #[error("Node {0} is in the cluster, but not in the inventory. Add node.{0}.host there.")]
    NotInInventory(BrokerId),
    #[error("Node {0} is not in the inventory.")]
    UnknownNode(BrokerId),
    #[error(
        "Node {0} of the inventory is neither a running broker nor a voter. Start it, or remove it from the inventory. If it \
         is a controller, set bootstrap.controllers there."
    )]
    NotInCluster(BrokerId),
    #[error(
        "The service of node {0} is not running. Find the cause, and start it. For a plain process, see \"Limits\" in docs/rolling.md."
    )]
    NotRunning(BrokerId),
    #[error("A migration, a rollback or an undo is in progress. See kedge migrate status.")]
    Changing,
    #[error("A handover is in progress: {0}. Finish it or take it back first; see kedge handover status.")]
    HandoverInProgress(&'static str),
    #[error("The cluster still uses ZooKeeper. Migrate it and finalize the migration first; see kedge migrate plan.")]
    NotFinalized,
    #[error(
        "A rollback would return the Apache Kafka 4 brokers to files that lack the change. Finalize the migration first."
    )]
    TwoFiles,
    #[error("A quorum of two voters cannot change between Kedge and Apache Kafka. Add a third voter first.")]
    TwoVoters,
    #[error(
        "Apache Kafka leads the quorum, so Kedge cannot check the cluster for its brokers. Move the cluster to Kedge first."
    )]
    ApacheKafkaLeads,
    #[error("Kedge cannot run this cluster: {}.", .0.join(", "))]
    Features(Vec<String>),
    #[error("Node {0} runs {1}. Kedge takes over only from voters that run Apache Kafka 4.")]
    OldVoter(BrokerId, Program),
    #[error("Node {0} runs {1}. Upgrade the cluster to 0.2.0 first (docs/upgrading.md).")]
    TooOld(BrokerId, Program),
}

impl fmt::Display for Program {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Program::Kedge(version) => write!(formatter, "Kedge {version}"),
            Program::ApacheKafka(Some((major, minor))) => write!(formatter, "Apache Kafka {major}.{minor}"),
            Program::ApacheKafka(None) => formatter.write_str("Apache Kafka"),
        }
    }
}

impl Program {
    pub fn is_kedge(&self) -> bool {
        matches!(self, Program::Kedge(_))
    }

    pub fn is_apache_3(&self) -> bool {
        matches!(self, Program::ApacheKafka(Some((3, _))))
    }

    fn is_too_old(&self) -> bool {
        self.is_kedge_before(OLDEST_UPGRADABLE)
    }

    /// Whether it is a version of Kedge that has only the feature levels of Kafka 3.9.
    pub fn lacks_levels_of_kafka_4(&self) -> bool {
        self.is_kedge_before((0, 3))
    }

    fn is_kedge_before(&self, release: (u32, u32)) -> bool {
        let Program::Kedge(version) = self else { return false };
        let mut numbers = version.split('.').map(str::parse::<u32>);
        matches!((numbers.next(), numbers.next()), (Some(Ok(major)), Some(Ok(minor))) if (major, minor) < release)
    }
}

/// The command line, without the directory and the values.
impl fmt::Display for Change {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "kedge rolling {}", self.name())?;
        match self {
            Change::Configure { set, unset, .. } => {
                set.iter().try_for_each(|key| write!(formatter, " --set {key}=..."))?;
                unset.iter().try_for_each(|key| write!(formatter, " --unset {key}"))?;
            }
            Change::Move { to: Target::Kedge } => formatter.write_str(" --to kedge")?,
            Change::Move { .. } => formatter.write_str(" --to apache-4")?,
            Change::Restart { .. } | Change::Upgrade => {}
        }
        let nodes: Vec<String> = self.chosen_nodes().map(ToString::to_string).collect();
        if nodes.is_empty() { Ok(()) } else { write!(formatter, " --nodes {}", nodes.join(",")) }
    }
}

impl Change {
    pub fn name(&self) -> &'static str {
        match self {
            Change::Restart { .. } => "restart",
            Change::Configure { .. } => "configure",
            Change::Upgrade => "upgrade",
            Change::Move { .. } => "move",
        }
    }

    fn chosen_nodes(&self) -> impl Iterator<Item = &BrokerId> {
        match self {
            Change::Restart { nodes } | Change::Configure { nodes, .. } => Some(nodes),
            Change::Upgrade | Change::Move { .. } => None,
        }
        .into_iter()
        .flatten()
    }

    /// Whether `--back` with this command line means the operation `latest`.
    fn takes_back(&self, latest: &Change) -> bool {
        let without_keys = Change::Configure { nodes: [].into(), set: [].into(), unset: [].into() };
        self == latest || (*self == without_keys && matches!(latest, Change::Configure { .. }))
    }

    fn applies_to(&self, id: BrokerId, program: &Program, is_outdated: bool) -> bool {
        let is_chosen = self.chosen_nodes().next().is_none() || self.chosen_nodes().any(|it| *it == id);
        match self {
            Change::Restart { .. } => is_chosen,
            Change::Configure { .. } => is_chosen && is_outdated,
            Change::Upgrade => program.is_kedge() && is_outdated,
            Change::Move { to } => program.is_kedge() == (*to == Target::Apache4),
        }
    }
}

impl Rolling {
    /// Whether it is a move to Apache Kafka 4 of a cluster that has no Kedge node, but some with Apache Kafka 3.
    pub fn upgrades_apache_3(&self) -> bool {
        self.change == (Change::Move { to: Target::Apache4 })
            && !self.programs.values().any(Program::is_kedge)
            && self.programs.values().any(Program::is_apache_3)
    }

    /// What a node runs in this setup, for messages.
    pub(crate) fn program(&self, id: BrokerId, setup: Setup) -> String {
        match (&self.change, setup, self.programs.get(&id)) {
            (Change::Upgrade | Change::Move { to: Target::Kedge }, Setup::Changed, _) => {
                Program::Kedge(self.kedge_version.clone()).to_string()
            }
            (Change::Move { to: Target::Apache4 }, Setup::Changed, _) => "Apache Kafka 4".to_owned(),
            (Change::Configure { .. }, Setup::Changed, Some(program)) => format!("{program} with the new settings"),
            (_, _, program) => program.map_or_else(|| "its program".to_owned(), Program::to_string),
        }
    }
}

/// A node that has left the inventory must not keep the operation unfinished for ever.
fn without_lost_nodes(procedure: &Procedure, survey: &Survey) -> Procedure {
    let mut procedure = procedure.clone();
    procedure.nodes.retain(|id, _| survey.contains_key(id));
    procedure.steps.retain_mut(|step| {
        let had_nodes = !step.nodes.is_empty();
        step.nodes.retain(|id| survey.contains_key(id));
        !had_nodes || !step.nodes.is_empty()
    });
    procedure
}

/// How far the latest operation has come, and whether a node is in the middle of a restart.
fn progress(procedure: &Procedure, survey: &Survey) -> (Progress, bool) {
    let latest = |id: &BrokerId| survey.get(id)?.latest.as_ref().filter(|it| it.procedure.id == procedure.id);
    let procedure = without_lost_nodes(procedure, survey);
    let status = |id: &BrokerId| NodeStatus {
        intent: latest(id).and_then(|it| it.intent),
        is_restarting: latest(id).is_some_and(|it| it.is_restarting),
        // What has become of a node since its restart is the operator's business.
        is_configured: true,
        process: Process::None,
    };
    let nodes = procedure.nodes.keys().map(|id| (*id, status(id))).collect();
    let journal = procedure.nodes.keys().filter_map(latest).flat_map(|it| it.journal.clone()).collect();
    let observed = Observation { procedure: &procedure, nodes, journal, cluster: None };
    let is_changed = |node: &NodeStatus| node.setup() == Setup::Changed;
    let is_left = |step: &Step| match observed.progress(step) {
        Progress::NotBegun => step.restart.is_some(),
        Progress::Begun => step.restart.is_some() || step.name == StepName::UpgradeFeatures,
        Progress::Complete => false,
    };
    let is_restarting = observed.nodes.values().any(|node| node.is_restarting);
    let progress = match (procedure.steps.iter().any(is_left), observed.nodes.values().any(is_changed)) {
        _ if is_restarting => Progress::Begun,
        (false, _) => Progress::Complete,
        (true, true) => Progress::Begun,
        (true, false) => Progress::NotBegun,
    };
    (progress, is_restarting)
}

/// Decides whether a command continues the latest operation, or begins a new one.
pub fn choose(change: &Change, direction: Direction, survey: &Survey) -> Result<Choice, Refusal> {
    let stored = survey.values().filter_map(|node| {
        let procedure = &node.latest.as_ref()?.procedure;
        Some((procedure, procedure.rolling.as_ref()?))
    });
    let Some((procedure, latest)) = stored.max_by_key(|(_, rolling)| (rolling.number, rolling.is_superseded)) else {
        return if direction == Direction::Back { Err(Refusal::NothingToTakeBack) } else { Ok(Choice::Begin(1)) };
    };
    match (direction, progress(procedure, survey), &latest.change) {
        (Direction::Back, ..) if latest.is_superseded => return Err(Refusal::Superseded),
        _ if latest.is_superseded => return Ok(Choice::Begin(latest.number + 1)),
        (Direction::Back, ..) if change.takes_back(&latest.change) => {}
        (Direction::Back, ..) => return Err(Refusal::NotTheLatest(latest.change.clone())),
        (_, (Progress::Begun, _), same) if same == change => {}
        // A restart leaves nothing to take back.
        (_, (Progress::NotBegun | Progress::Complete, _), _) | (_, (_, false), Change::Restart { .. }) => {
            return Ok(Choice::Begin(latest.number + 1));
        }
        (_, _, other @ Change::Restart { .. }) => return Err(Refusal::Unfinished(other.clone(), "")),
        (_, _, other) => return Err(Refusal::Unfinished(other.clone(), ", or add --back to take it back")),
    }
    let continued = without_lost_nodes(procedure, survey);
    let has_broker = continued.nodes.values().any(Node::is_broker);
    let is_needed = |node: &Node| !has_broker || (procedure.is_move() && node.voter_address.is_some());
    match procedure.nodes.iter().find(|(id, node)| !survey.contains_key(id) && is_needed(node)) {
        Some((id, _)) => Err(Refusal::LeftTheInventory(*id)),
        None => Ok(Choice::Continue(Box::new(continued))),
    }
}

/// A procedure without steps, with which the hosts of these nodes can be surveyed.
pub fn for_survey(change: Change, cluster_id: String, ids: &BTreeSet<BrokerId>, kedge_version: String) -> Procedure {
    let rolling = Rolling { number: 0, change, programs: BTreeMap::new(), kedge_version, is_superseded: false };
    Procedure::of_rolling(rolling, cluster_id, ids.iter().map(|id| (*id, Node::default())).collect())
}

/// Completes the procedure of [`for_survey`]. It has no steps if there is nothing to do. `id` must be random.
pub fn procedure(
    mut procedure: Procedure,
    (number, id): (u32, String),
    survey: &Survey,
    cluster: Topology,
) -> Result<Procedure, Refusal> {
    let rolling = procedure.rolling.as_mut().expect("it is that of a survey");
    if let Some(id) = rolling.change.chosen_nodes().find(|id| !survey.contains_key(id)) {
        return Err(Refusal::UnknownNode(*id));
    }
    if let Some(id) = cluster.nodes.keys().find(|id| !survey.contains_key(id)) {
        return Err(Refusal::NotInInventory(*id));
    }
    let mut nodes = Vec::new();
    for (&id, node) in survey {
        let program = node.program.clone().ok_or(Refusal::NotRunning(id))?;
        if !cluster.nodes.contains_key(&id) {
            return Err(Refusal::NotInCluster(id));
        }
        nodes.extend(rolling.change.applies_to(id, &program, node.is_outdated).then_some(id));
        rolling.programs.insert(id, program);
    }
    rolling.number = number;
    procedure.steps = steps(rolling, &nodes, &cluster)?;
    (procedure.id, procedure.nodes) = (id, cluster.nodes);
    Ok(procedure)
}

fn steps(rolling: &Rolling, nodes: &[BrokerId], cluster: &Topology) -> Result<Vec<Step>, Refusal> {
    if cluster.status.phase == Phase::Changing {
        return Err(Refusal::Changing);
    }
    if cluster.status.released_voter.is_some() && rolling.change != (Change::Move { to: Target::Apache4 }) {
        return Err(Refusal::HandoverInProgress("a voter is released"));
    }
    let is_apache_4 = |program: &Program| matches!(program, Program::ApacheKafka(Some((4.., _))));
    let mut steps = Steps::default();
    match rolling.change {
        Change::Move { to } => add_move(&mut steps, rolling, to, nodes, cluster)?,
        _ if nodes.is_empty() => {}
        Change::Configure { .. }
            if cluster.status.phase < Phase::Final && rolling.programs.values().any(is_apache_4) =>
        {
            return Err(Refusal::TwoFiles);
        }
        Change::Restart { .. } | Change::Configure { .. } => {
            steps.restart(StepName::Restart, nodes, SETUPS, Pace::Rolling);
        }
        Change::Upgrade => {
            if let Some((id, program)) = rolling.programs.iter().find(|(_, program)| program.is_too_old()) {
                return Err(Refusal::TooOld(*id, program.clone()));
            }
            steps.add(StepName::WriteFiles, nodes);
            steps.restart(StepName::FirstNode, nodes, SETUPS, Pace::One);
            steps.restart(StepName::OtherNodes, nodes, SETUPS, Pace::Remaining);
        }
    }
    Ok(steps.0)
}

fn add_move(
    steps: &mut Steps,
    rolling: &Rolling,
    to: Target,
    nodes: &[BrokerId],
    cluster: &Topology,
) -> Result<(), Refusal> {
    let is_voter = |id: &BrokerId| cluster.nodes[id].voter_address.is_some();
    let all_voters: Vec<BrokerId> = cluster.nodes.keys().copied().filter(is_voter).collect();
    let (voters, brokers): (Vec<BrokerId>, Vec<BrokerId>) = nodes.iter().partition(|id| is_voter(id));
    if cluster.status.phase < Phase::Final {
        return Err(Refusal::NotFinalized);
    }
    if !voters.is_empty() && voters != all_voters {
        return Err(Refusal::HandoverInProgress("the voters run both programs"));
    }
    if voters.len() == FAULT_TOLERANT_VOTERS - 1 {
        return Err(Refusal::TwoVoters);
    }
    if to == Target::Apache4 {
        if !nodes.is_empty() {
            if cluster.status.phase == Phase::HandedOver {
                return Err(Refusal::ApacheKafkaLeads);
            }
            steps.add(StepName::CheckCluster, &[]);
            steps.add(StepName::WriteFiles, nodes);
            steps.replace_kedge(&brokers, &voters, SETUPS);
        } else if rolling.upgrades_apache_3() {
            let old = rolling.programs.iter().filter(|(_, program)| program.is_apache_3());
            let old: Vec<BrokerId> = old.map(|(id, _)| *id).collect();
            steps.add(StepName::WriteFiles, &old);
            steps.upgrade_to_4(&old, SETUPS);
        }
        // Beside Kedge nodes, Apache Kafka 3 brokers stay as they are. They cannot run at the new levels.
        let is_ready = |program: &Program| match program {
            Program::ApacheKafka(None | Some((..4, _))) => program.is_apache_3() && rolling.upgrades_apache_3(),
            _ => true,
        };
        if !cluster.status.has_new_features && rolling.programs.values().all(is_ready) {
            steps.add(StepName::UpgradeFeatures, &all_voters[..1]);
        }
        return Ok(());
    }
    if nodes.is_empty() {
        return Ok(());
    }
    if !cluster.unsupported_features.is_empty() {
        return Err(Refusal::Features(cluster.unsupported_features.clone()));
    }
    if let Some(id) = voters.iter().find(|id| matches!(rolling.programs[id], Program::ApacheKafka(Some((..4, _))))) {
        return Err(Refusal::OldVoter(*id, rolling.programs[id].clone()));
    }
    steps.restart(StepName::FirstNode, &brokers, SETUPS, Pace::One);
    steps.restart(StepName::OtherNodes, &brokers, SETUPS, Pace::Remaining);
    if voters.len() >= FAULT_TOLERANT_VOTERS {
        steps.restart(StepName::FirstPassiveVoter, &voters, SETUPS, Pace::One);
        steps.restart(StepName::PassiveVoters, &voters, SETUPS, Pace::RemainingButOne);
        steps.add(StepName::Take, &[]);
        steps.restart(StepName::LastVoter, &voters, SETUPS, Pace::Last);
    } else {
        steps.restart(StepName::OnlyVoter, &voters, SETUPS, Pace::Rolling);
    }
    Ok(())
}
