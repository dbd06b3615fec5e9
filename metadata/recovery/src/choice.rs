//! Decides whether a recovery may go ahead, and from which metadata. No I/O.
//!
//! A quorum that has lost its majority for good cannot elect a leader, so Raft no longer says which log is right. A recovery collects every
//! copy of the metadata that is left: from controllers, from brokers, and from backup files. It chooses one, and
//! [`rebuild`](crate::rebuild) makes the first snapshot of a new log from it.
//!
//! # What it guarantees
//!
//! The recovered log has every record that any broker is known to have applied, unless the operator has declared that broker lost
//! (`--without-broker`) or has rejected its metadata (`--source`). This is what protects the data of the partitions. A broker that is given
//! older metadata than it had sets newer topics aside, truncates to a former leader, and expires records under outdated configs. If the
//! guarantee cannot be shown, the recovery is refused, and only the operator can choose.
//!
//! # Why that holds
//!
//! 1. Only copies of one log are compared (`copies_of_the_log`). Controllers that were formatted again have begun another log with the same
//!    cluster ID, and its offsets mean nothing here. The brokers with replicas decide which log is the cluster's.
//! 2. The old quorum is not working, as far as any node that answers knows (`check_running_nodes`). Otherwise its log would grow after the
//!    choice.
//! 3. The copies are ordered by their history, and not by offsets, epochs or content (the module `branches`). The chosen copy must continue
//!    all the others, or else the one that the operator has named.
//! 4. Every broker that the chosen metadata lists as unfenced, or as a replica, is among the sources ([`Choice::missing_brokers`]). A file
//!    stands for a broker only if it is recent (`is_current_broker`).
//!
//! By 3, the chosen copy has every record of every source, and by 4, the brokers are among those sources.
//!
//! # What depends on the order
//!
//! [`choose`] is called on what has been found so far, because only the metadata says which brokers there are, and their answers may be
//! newer and name further brokers. [`Choice::check`] counts only on the final choice. An earlier one could pass without a broker that only
//! the newer metadata lists, and that broker may be the one with the newest copy. `rebuild` therefore calls it itself.
//!
//! Step 1 comes before step 2, because formatted controllers may have a leader of their own, which must not block the recovery of the real
//! log.
//!
//! # What it does not guarantee
//!
//! A committed change that no remaining node has is lost. A stopped broker is known only by its copy. It writes that in the background, so
//! after a crash the copy can lack the last changes, and a broker may have none. `rebuild` repairs what the partitions' logs reveal of
//! that, and turns retention off if the metadata may be outdated. A config that changed just before all brokers crashed is lost unnoticed.
//! Old voters that cannot be reached may still be running. A Kedge broker that follows the recovered log refuses them by its ID, but an
//! Apache Kafka broker makes no such check.
//!
//! The tests in `tests.rs` and `tests/history.rs` go through these rules. `compat-tests/tests/real/quorum_recovery` recovers real clusters.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, ptr,
};

use kedge_metadata_state::{
    BrokerId, Image, SidecarRecord, TimestampMs, image::ZkMigrationState, sidecar::MigrationFacts,
};

use super::{
    backup::{BackupError, BrokerState, Metadata},
    branches::{Branch, MetadataCopy, branches},
    secrets::Withheld,
    source::{Place, Source},
};

/// An older file does not say what its broker has now.
const BROKER_FILE_AGE_MS_MAX: i64 = 3_600_000;

/// Why a recovery is refused.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("{name} belongs to cluster {found}, but this controller belongs to cluster {expected}")]
    OtherCluster { name: String, found: String, expected: String },
    #[error(
        "No metadata was found. Pass a backup with --from, or name running brokers: --bootstrap-server HOST:PORT recover …"
    )]
    NoMetadata,
    #[error(
        "{0} and {1} have different metadata logs. Leave the wrong one out: omit its file, stop that controller, or pass \
         --without-broker. See \"Controllers have different metadata logs\" in docs/troubleshooting.md"
    )]
    DifferentLogs(String, String),
    #[error(
        "It is not known which of these has the newest metadata:\n{}\n\
         Either their histories differ, because controllers were started on old copies of their directories or a leader had changes \
         that were never committed, or one is too old to be compared. Name one with --source, and read the preview. Choose the one that \
         the brokers have used last. See \"If recover cannot tell which metadata is newer\" in docs/recovery.md",
        .0.iter().map(Candidate::to_string).collect::<Vec<_>>().join("\n")
    )]
    UnknownOrder(Vec<Candidate>),
    #[error("--source {label} names no source with metadata of this log. The choices are: {}", .choices.join(", "))]
    UnknownSource { label: String, choices: Vec<String> },
    #[error(
        "The quorum has a leader, according to {0}. If only this controller's log is damaged or outdated, run \
         reset-controller. If that leader has lost metadata, stop the controllers first"
    )]
    HasLeader(String),
    #[error("{0} has been recovered already. Run reset-controller on this controller, and start it")]
    AlreadyRecovered(String),
    #[error(
        "These brokers may have newer metadata or records, and have not been heard from: {0:?}. If one is running, check that \
         --bootstrap-server names its inter-broker listener, or put --command-config FILE before the word recover. Stop those that \
         do not serve clients. On the host of each, run kedge metadata-quorum backup --config FILE --out FILE, and pass the result \
         with --from within an hour. A file from before a broker has stopped does not count. \
         If a broker's disks are lost, pass --without-broker ID"
    )]
    MissingBrokers(Vec<BrokerId>),
    #[error("Broker {0} is running and follows this metadata log. Remove --without-broker {0}")]
    ExcludedBrokerRuns(BrokerId),
    #[error(
        "Broker {0} takes its metadata from ZooKeeper, so the migration may have been rolled back. See \"The quorum is lost\" in \
         docs/runbook.md. If only this broker has not switched to the quorum, pass --without-broker {0}"
    )]
    BrokerOnZooKeeper(BrokerId),
    #[error(
        "The newest metadata is from before a migration or after a rollback, and is not enough to continue from. See \"The quorum \
         is lost\" in docs/runbook.md"
    )]
    NotAuthoritative,
    #[error(
        "The brokers have two topics named {topic}: one on broker {first}, and one on broker {second}. Stop the brokers with the \
         deleted one, and name them with --without-broker"
    )]
    TwoTopics { topic: String, first: BrokerId, second: BrokerId },
    #[error(
        "Broker {broker_id} has the newest metadata, but brokers do not send its secrets ({withheld}), and no other source is known \
         to have the current ones. To get them, run this on the host of broker {broker_id}, with its properties file:\n  \
         kedge metadata-quorum backup --config FILE --out broker-{broker_id}.backup\n\
         Then add --from broker-{broker_id}.backup to this command. The broker can keep running. If you have done that already, \
         stop the broker, and take another backup"
    )]
    BrokerWithoutSecrets { broker_id: BrokerId, withheld: Withheld },
    #[error(
        "The newest metadata is that of {name}. That file was taken with --bootstrap-server, so it lacks the secrets ({withheld}), \
         and no other source is known to have the current ones. On the host of a node that has this metadata, run \
         kedge metadata-quorum backup --config FILE --out FILE, and pass the result with --from. If there is none, leave that file \
         out, to recover from older metadata"
    )]
    FileWithoutSecrets { name: String, withheld: Withheld },
    #[error("The recovered metadata would be invalid: {0}")]
    Invalid(String),
    #[error(transparent)]
    Damaged(#[from] BackupError),
}

/// A source that may have the newest metadata.
#[derive(Debug, PartialEq, Eq)]
pub struct Candidate {
    pub label: String,
    name: String,
    position: (i32, i64),
    /// The brokers whose metadata it continues.
    brokers: BTreeSet<BrokerId>,
}

impl fmt::Display for Candidate {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Candidate { label, name, position: (leader_epoch, end_offset), brokers } = self;
        write!(formatter, "  --source {label}: {name}, at offset {end_offset}, epoch {leader_epoch}. ")?;
        match brokers.is_empty() {
            true => write!(formatter, "It is not known to have all changes of any broker."),
            false => write!(formatter, "It has all changes of the brokers {:?}.", Vec::from_iter(brokers)),
        }
    }
}

/// What the operator has asked for.
#[derive(Clone, Debug, Default)]
pub struct Request {
    pub cluster_id: String,
    pub without_brokers: BTreeSet<BrokerId>,
    /// The [label](Source::label) of a source that the recovered metadata has to continue.
    pub source: Option<String>,
    pub keeps_retention: bool,
    /// The `zookeeper.connect` of the controller.
    pub zookeeper_connect: Option<String>,
    pub now_ms: TimestampMs,
}

/// What a recovery starts from.
#[derive(Debug)]
pub struct Choice<'a> {
    pub source: &'a Source,
    pub metadata: &'a Metadata,
    /// It lacks what [`Metadata::withheld`] names.
    pub image: Image,
    /// All sources with metadata of this log, or of one that it was recovered from.
    pub(crate) copies: Vec<MetadataCopy<'a>>,
    /// The chosen branch is the first. If there are more, the order is not known.
    pub(crate) branches: Vec<Branch<'a>>,
    /// The sources that it is not known to continue.
    pub rejected: Vec<&'a Source>,
    /// The sources with metadata of a log that formatted controllers have begun.
    pub of_other_logs: Vec<&'a Source>,
    /// From the newest source that has them. A broker has none.
    pub migration: Option<&'a MigrationFacts>,
    /// The brokers that were heard from.
    pub brokers: BTreeMap<BrokerId, &'a BrokerState>,
    /// Those of them whose metadata is rejected.
    pub rejected_brokers: BTreeSet<BrokerId>,
    /// The brokers' own copies show that it is current, apart from the last moments.
    pub is_confirmed: bool,
}

/// Chooses the newest metadata. [`Choice::check`] has to follow, once all brokers have been asked.
pub fn choose<'a>(sources: &'a [Source], request: &Request) -> Result<Choice<'a>, Refusal> {
    if let Some(other) = sources.iter().find(|source| source.backup.cluster_id != request.cluster_id) {
        return Err(Refusal::OtherCluster {
            name: other.name.clone(),
            found: other.backup.cluster_id.clone(),
            expected: request.cluster_id.clone(),
        });
    }
    let brokers = current_brokers(sources, request);
    let copies = copies_of_the_log(sources, &brokers)?;
    check_running_nodes(&copies, request)?;

    let mut branches = branches(&copies)?;
    keep_named_branches(&mut branches, &copies, request);
    let branch = branches.first().ok_or(Refusal::NoMetadata)?;
    let (source, metadata) = branch.newest();
    let is_of_this_log = |source: &Source| copies.iter().any(|(own, _)| ptr::eq(*own, source));
    let is_rejected = |source: &Source| is_of_this_log(source) && !branch.has(source);
    let rejected_brokers = BTreeSet::from_iter(brokers.iter().filter(|(_, it)| is_rejected(it)).map(|(id, _)| *id));
    Ok(Choice {
        source,
        metadata,
        image: metadata.image()?,
        rejected: sources.iter().filter(|it| is_rejected(it)).collect(),
        of_other_logs: sources.iter().filter(|it| it.metadata().is_some() && !is_of_this_log(it)).collect(),
        migration: newest_migration_facts(&copies),
        is_confirmed: rejected_brokers.is_empty() && is_confirmed(&brokers, request),
        rejected_brokers,
        brokers: brokers.iter().filter_map(|(id, source)| Some((*id, source.backup.broker.as_ref()?))).collect(),
        copies,
        branches,
    })
}

impl Request {
    fn names(&self, (source, _): &MetadataCopy<'_>) -> bool {
        self.source.as_ref() == Some(&source.label)
    }
}

/// Applies `--source`: keeps only the branches that have the named copy.
///
/// The operator chooses a branch and not a copy, so the option cannot select an earlier state of a known history. If no copy has that name,
/// all branches stay. The source may not have been asked yet, and [`Choice::check`] refuses the name if it never appears.
fn keep_named_branches(branches: &mut Vec<Branch<'_>>, copies: &[MetadataCopy<'_>], request: &Request) {
    if copies.iter().any(|copy| request.names(copy)) {
        branches.retain(|branch| branch.copies.iter().any(|copy| request.names(copy)));
    }
}

/// Whether the brokers' copies show that the chosen metadata is current, apart from the last moments. If not, its retention configs may be
/// long outdated, and must not delete anything.
///
/// A running broker has followed the quorum to its end. If all brokers are stopped, each of them has to have a copy, because one that is
/// lost or has none may have run long after the others.
fn is_confirmed(brokers: &BTreeMap<BrokerId, &Source>, request: &Request) -> bool {
    let with_replicas = || brokers.values().filter(|broker| broker.has_replicas());
    let all_have_copies = request.without_brokers.is_empty() && with_replicas().all(|it| it.metadata().is_some());
    with_replicas().any(|broker| broker.metadata().is_some())
        && (all_have_copies || with_replicas().any(|broker| broker.place == Place::RunningNode))
}

fn migration_facts(metadata: &Metadata) -> Option<&MigrationFacts> {
    metadata.sidecar.iter().find_map(|record| match record {
        SidecarRecord::Migration(facts) => Some(facts),
        _ => None,
    })
}

/// The state of the migration, for metadata that comes from a broker and so has no sidecar.
///
/// It is taken from the most advanced copy that has one, on any branch. It may be older than the chosen metadata, so `rebuild` keeps only
/// what does not contradict that.
fn newest_migration_facts<'a>(copies: &[MetadataCopy<'a>]) -> Option<&'a MigrationFacts> {
    let with_facts = copies.iter().filter_map(|(_, metadata)| Some((metadata.position(), migration_facts(metadata)?)));
    with_facts.max_by_key(|(position, _)| *position).map(|(_, facts)| facts)
}

/// For each broker, the source that says what it has now.
///
/// If there are several, the broker's own answer is preferred to its directories on this host, and those to a file. Among files, the latest
/// wins.
fn current_brokers<'a>(sources: &'a [Source], request: &Request) -> BTreeMap<BrokerId, &'a Source> {
    let mut current = Vec::from_iter(sources.iter().filter(|source| is_current_broker(source, request)));
    current.sort_by_key(|source| (source.place, source.backup.created_ms));
    // The last source of a broker replaces the earlier ones.
    current.into_iter().map(|source| (source.backup.node_id, source)).collect()
}

/// Whether a source may stand for a broker. A file does not if it is so old that the broker may have run since, or if it is of a running
/// Kedge broker, which has to answer itself. The metadata in such a file is still compared with the other copies.
fn is_current_broker(source: &Source, request: &Request) -> bool {
    source.is_current
        && source.backup.broker.is_some()
        && !request.without_brokers.contains(&source.backup.node_id)
        && (source.place != Place::File || source.backup.created_ms >= request.now_ms - BROKER_FILE_AGE_MS_MAX)
}

/// How strongly a copy shows that its log is the cluster's. The fields are compared in this order.
///
/// A broker with replicas is the best witness, because the recovery exists to keep its data. Without one, a log with topics is preferred,
/// because formatted controllers begin with none. Offsets, epochs and times are no evidence: the log of formatted controllers is the more
/// recent one, and soon has higher numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Evidence {
    is_of_broker_with_replicas: bool,
    has_topics: bool,
}

impl Evidence {
    fn of((source, metadata): MetadataCopy<'_>, brokers: &BTreeMap<BrokerId, &Source>) -> Evidence {
        Evidence {
            is_of_broker_with_replicas: source.has_replicas() && brokers.contains_key(&source.backup.node_id),
            has_topics: metadata.topics_count > 0,
        }
    }
}

/// The copy that decides which log is the cluster's. Among those with the strongest evidence, one with a log ID is preferred, because the
/// others can be compared with it exactly. It need not be the newest copy of that log.
fn reference_copy<'a>(copies: &[MetadataCopy<'a>], brokers: &BTreeMap<BrokerId, &Source>) -> Option<MetadataCopy<'a>> {
    copies.iter().copied().max_by_key(|copy| (Evidence::of(*copy, brokers), copy.1.log_id.is_some()))
}

/// Whether a copy is of the same log as the reference, or of a predecessor or a successor by recovery.
///
/// A log has no ID until an upgraded Kedge controller has given it one. If either ID is missing, the copy counts as the same log, unless it
/// has no topics while the reference has some, which is how a formatted controller looks. A copy that is admitted wrongly still has to be
/// ordered by its history.
pub(crate) fn is_same_log(metadata: &Metadata, reference: &Metadata) -> bool {
    match (metadata.origin(), reference.origin()) {
        (Some(origin), Some(reference_origin)) => origin == reference_origin,
        _ => metadata.topics_count > 0 || reference.topics_count == 0,
    }
}

/// Whether a source is a file that was taken while its quorum had a leader.
///
/// The operator has passed it with `--from` as a backup of the cluster. If it is of another log, then either the file or the brokers are
/// not what the operator thinks, so it is never left out silently. Other sources of another log are: they are found without being asked
/// for, or are the leftovers of a stopped node.
fn is_backup_of_working_quorum(source: &Source) -> bool {
    source.place == Place::File && source.backup.has_leader
}

/// The copies of the cluster's log, without those of logs that formatted controllers have begun. Refuses if another log has equal evidence,
/// or if the operator has passed a backup of one.
fn copies_of_the_log<'a>(
    sources: &'a [Source],
    brokers: &BTreeMap<BrokerId, &'a Source>,
) -> Result<Vec<MetadataCopy<'a>>, Refusal> {
    let copies = Vec::from_iter(sources.iter().filter_map(|source| Some((source, source.metadata()?))));
    let reference = reference_copy(&copies, brokers).ok_or(Refusal::NoMetadata)?;
    let (of_this_log, of_other_logs): (Vec<_>, Vec<_>) =
        copies.into_iter().partition(|(_, metadata)| is_same_log(metadata, reference.1));
    for other in of_other_logs {
        if Evidence::of(other, brokers) == Evidence::of(reference, brokers) || is_backup_of_working_quorum(other.0) {
            return Err(Refusal::DifferentLogs(reference.0.name.clone(), other.0.name.clone()));
        }
    }
    Ok(of_this_log)
}

/// Refuses if a running node of this log shows that the recovery is not needed, has been done, or would leave out a live broker.
fn check_running_nodes(copies: &[(&Source, &Metadata)], request: &Request) -> Result<(), Refusal> {
    for (source, metadata) in copies.iter().filter(|(source, _)| source.place == Place::RunningNode) {
        if source.backup.has_leader {
            return Err(Refusal::HasLeader(source.name.clone()));
        }
        if metadata.is_just_recovered() {
            return Err(Refusal::AlreadyRecovered(source.name.clone()));
        }
        if source.backup.broker.is_some() && request.without_brokers.contains(&source.backup.node_id) {
            return Err(Refusal::ExcludedBrokerRuns(source.backup.node_id));
        }
    }
    Ok(())
}

impl Choice<'_> {
    /// The brokers that may know more, and have neither been heard from nor left out by the operator.
    pub fn missing_brokers(&self, request: &Request) -> Vec<BrokerId> {
        let mut needed = self.image.topics.assigned_brokers();
        needed.extend(self.image.cluster.brokers.values().filter(|it| !it.fenced).map(|it| it.broker_id));
        needed
            .into_iter()
            .filter(|id| !self.brokers.contains_key(id) && !request.without_brokers.contains(id))
            .collect()
    }

    /// False before the copy and after a rollback, when ZooKeeper has the cluster's metadata.
    pub fn is_authoritative(&self) -> bool {
        self.image.features.zk_migration_state != ZkMigrationState::PreMigration
    }

    /// Fails unless every broker is accounted for, the newest metadata is known or named, and the brokers agree with it on whether
    /// ZooKeeper or the quorum is authoritative.
    ///
    /// Metadata from dual-write is outdated if a broker has since returned to ZooKeeper in a rollback. Metadata from before the copy has no
    /// topics, and is outdated if a broker has since switched to the quorum.
    pub fn check(&self, request: &Request) -> Result<(), Refusal> {
        let missing = self.missing_brokers(request);
        if !missing.is_empty() {
            return Err(Refusal::MissingBrokers(missing));
        }
        self.check_order(request)?;
        let mut with_replicas = self.brokers.iter().filter(|(_, broker)| !broker.replicas.is_empty());
        if self.is_authoritative() {
            let on_zookeeper = with_replicas.find(|(_, broker)| broker.is_on_zookeeper);
            return on_zookeeper.map_or(Ok(()), |(id, _)| Err(Refusal::BrokerOnZooKeeper(*id)));
        }
        let may_have_migrated = !self.is_confirmed && with_replicas.any(|(_, broker)| !broker.is_on_zookeeper);
        if may_have_migrated || self.source.backup.broker.is_some() { Err(Refusal::NotAuthoritative) } else { Ok(()) }
    }

    fn check_order(&self, request: &Request) -> Result<(), Refusal> {
        if let Some(label) = request.source.clone().filter(|_| !self.copies.iter().any(|copy| request.names(copy))) {
            let choices = BTreeSet::from_iter(self.copies.iter().map(|(source, _)| source.label.clone()));
            return Err(Refusal::UnknownSource { label, choices: choices.into_iter().collect() });
        }
        if self.branches.len() == 1 {
            return Ok(());
        }
        let candidate = |branch: &Branch<'_>| {
            let (source, metadata) = branch.newest();
            let of_brokers = branch.copies.iter().map(|(source, _)| *source).filter(|it| self.stands_for_broker(it));
            Candidate {
                label: source.label.clone(),
                name: source.name.clone(),
                position: metadata.position(),
                brokers: of_brokers.map(|source| source.backup.node_id).collect(),
            }
        };
        Err(Refusal::UnknownOrder(self.branches.iter().map(candidate).collect()))
    }

    /// Whether this is what a broker has now, and not an earlier file of it.
    pub(crate) fn stands_for_broker(&self, source: &Source) -> bool {
        let current = self.brokers.get(&source.backup.node_id);
        source.backup.broker.as_ref().zip(current).is_some_and(|(own, current)| ptr::eq(own, *current))
    }
}
