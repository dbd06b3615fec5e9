//! The rules that find problems. Each problem has a cause, and says what to do next. Pure.
//!
//! A title, a cause and an advice never name a topic or a principal, because the dashboard shows them without a login. Such names, and all
//! texts that come from nodes, belong in `partitions` and `details`.

mod commands;
mod control;
mod nodes;
mod partitions;
mod storage;

use kedge_metadata_state::BrokerId;
use kedge_migration::node_report::REPLICAS_NAMED_MAX;
use kedge_report::exit_code::Exit;
use serde::Serialize;

use self::commands::Commands;
use crate::{cluster::Cluster, partitions::Sorted};

/// How bad a problem or a cluster is, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Health {
    /// Some clients cannot read or write, or the metadata cannot change.
    Critical,
    /// A part could not be checked, so it may be critical.
    Unknown,
    /// Clients are served, but something needs attention.
    Warning,
    /// There is no problem.
    Healthy,
}

impl Health {
    pub fn name(self) -> &'static str {
        match self {
            Health::Critical => "critical",
            Health::Unknown => "unknown",
            Health::Warning => "warning",
            Health::Healthy => "healthy",
        }
    }

    pub fn exit_code(self) -> Exit {
        match self {
            Health::Critical => Exit::Blocked,
            Health::Unknown => Exit::NoAnswer,
            Health::Warning => Exit::WarningsOnly,
            Health::Healthy => Exit::Success,
        }
    }
}

/// What kind of problem it is. Among problems of the same severity, causes come before their effects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    NoAnswer,
    NoQuorumLeader,
    #[serde(rename = "zookeeper-unreachable")]
    ZooKeeperUnreachable,
    NoController,
    OtherCluster,
    BrokerDown,
    BrokerFenced,
    ControllerDown,
    ControllerFailed,
    MetadataFault,
    DiskOffline,
    DiskHung,
    DiskFull,
    OfflinePartitions,
    SilentLeaders,
    WaitingPartitions,
    UnderMinIsr,
    StalledWrites,
    Damage,
    DamagedMetadata,
    OfflineReplicas,
    UnderReplicated,
    MetadataLag,
    Handover,
    Migration,
    LoginRejected,
    NodeUnreachable,
    NotChecked,
    BootstrapAddress,
}

#[derive(Clone, Debug, Serialize)]
pub struct Problem {
    pub kind: Kind,
    pub severity: Health,
    /// What is wrong, in one sentence.
    pub title: String,
    pub cause: String,
    /// What to do.
    pub advice: String,
    /// What to run next. It changes nothing.
    pub command: String,
    /// The nodes that have or cause the problem.
    pub nodes: Vec<BrokerId>,
    /// How many partitions or replicas have it.
    pub partition_count: usize,
    /// The first of them.
    pub partitions: Vec<String>,
    /// The first of the errors that nodes or connections have given.
    pub details: Vec<String>,
}

impl Problem {
    fn new(kind: Kind, severity: Health, title: impl Into<String>) -> Problem {
        Problem {
            kind,
            severity,
            title: title.into(),
            cause: String::new(),
            advice: String::new(),
            command: String::new(),
            nodes: Vec::new(),
            partition_count: 0,
            partitions: Vec::new(),
            details: Vec::new(),
        }
    }

    fn cause(self, cause: impl Into<String>) -> Problem {
        Problem { cause: cause.into(), ..self }
    }

    fn next(self, advice: impl Into<String>, command: String) -> Problem {
        Problem { advice: advice.into(), command, ..self }
    }

    fn nodes(self, ids: &[BrokerId]) -> Problem {
        Problem { nodes: ids.to_vec(), ..self }
    }

    fn partitions(self, partition_count: usize, names: impl IntoIterator<Item = String>) -> Problem {
        Problem { partition_count, partitions: names.into_iter().take(REPLICAS_NAMED_MAX).collect(), ..self }
    }

    fn details(self, details: impl IntoIterator<Item = String>) -> Problem {
        Problem { details: details.into_iter().take(REPLICAS_NAMED_MAX).collect(), ..self }
    }
}

/// What the rules look at.
struct Scene<'a> {
    cluster: &'a Cluster<'a>,
    sorted: Option<&'a Sorted>,
    commands: Commands,
}

/// All problems, the worst first.
pub(crate) fn find(cluster: &Cluster<'_>, sorted: Option<&Sorted>) -> Vec<Problem> {
    let scene = Scene { cluster, sorted, commands: Commands::of(cluster) };
    let mut problems = Vec::from_iter(nodes::other_cluster(&scene));
    if cluster.answered.is_empty() {
        problems.push(nodes::no_answer(&scene));
    } else {
        for rules in [control::find, nodes::find, partitions::find, storage::find] {
            problems.extend(rules(&scene));
        }
    }
    problems.sort_by_key(|problem| (problem.severity, problem.kind));
    problems
}

/// The form of a word that agrees with a count.
fn agreeing<'a>(count: usize, one: &'a str, several: &'a str) -> &'a str {
    if count == 1 { one } else { several }
}

/// Such as `Brokers 1 and 2 are down.`
fn sentence(plural: &str, ids: &[BrokerId], one: &str, several: &str) -> String {
    let text = format!("{} {}.", crate::names::named(plural, ids), agreeing(ids.len(), one, several));
    capitalized(&text)
}

fn capitalized(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

/// Such as `12 partitions have no leader.`
fn count_sentence(count: usize, plural: &str, one: &str, several: &str) -> String {
    format!("{} {}.", kedge_report::view::counted(count, plural), agreeing(count, one, several))
}
