//! Decides whether a recovery may go ahead, and from which metadata. No I/O.
//!
//! All copies of the metadata are prefixes of one log. If the newest is chosen, and every broker was asked, no broker has acted on a
//! record that the recovered log lacks.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{
    BrokerId, Image, SidecarRecord, TimestampMs, TopicId,
    image::{TopicImage, ZkMigrationState},
    sidecar::MigrationFacts,
};

use super::{
    backup::{Backup, BackupError, BrokerState, Metadata},
    secrets::Withheld,
};

/// An older file does not say what its broker has now.
const BROKER_FILE_AGE_MS_MAX: i64 = 3_600_000;

/// How a backup was obtained.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    File,
    ThisNode,
    RunningNode,
}

#[derive(Clone, Debug)]
pub struct Source {
    /// For messages.
    pub name: String,
    pub place: Place,
    /// False for the file of a running broker that does not answer. It may be waiting for the quorum, or have crashed since.
    pub is_current: bool,
    pub backup: Backup,
}

impl Source {
    fn metadata(&self) -> Option<&Metadata> {
        self.backup.metadata.as_ref()
    }

    fn has_replicas(&self) -> bool {
        self.backup.broker.as_ref().is_some_and(|broker| !broker.replicas.is_empty())
    }
}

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

/// What the operator has asked for.
#[derive(Clone, Debug, Default)]
pub struct Request {
    pub cluster_id: String,
    pub without_brokers: BTreeSet<BrokerId>,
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
    pub(crate) copies: Vec<(&'a Source, &'a Metadata)>,
    /// These are newer, but lack something that the brokers have.
    pub passed_over: Vec<&'a Source>,
    /// From the newest source that has them. A broker has none.
    pub migration: Option<&'a MigrationFacts>,
    /// The brokers that were heard from.
    pub brokers: BTreeMap<BrokerId, &'a BrokerState>,
    /// The brokers' own copies show that they have not had newer metadata for long.
    pub is_confirmed: bool,
}

/// Chooses the newest metadata. [`Choice::check_brokers`] has to follow.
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

    // A controller that was started on an old copy of its directory can have a later epoch, and still lack what brokers have applied.
    let of_brokers = copies.iter().filter(|(source, _)| source.backup.broker.is_some()).map(|(_, metadata)| *metadata);
    let applied = of_brokers.max_by_key(|metadata| metadata.position());
    let mut candidates = copies.clone();
    candidates.sort_by_key(|(source, it)| (it.position(), source.backup.broker.is_none(), it.sidecar.len()));
    let mut passed_over: Vec<&Source> = Vec::new();
    let (source, metadata, image) = loop {
        let (source, metadata) = candidates.pop().ok_or(Refusal::NoMetadata)?;
        if applied.is_none_or(|applied| metadata.may_include(applied)) {
            let image = metadata.image()?;
            if applied.map_or(Ok(true), |applied| has_applied_topics(metadata, &image, applied, &brokers, request))? {
                break (source, metadata, image);
            }
        }
        passed_over.push(source);
    };

    let with_facts = copies.iter().filter_map(|(_, metadata)| Some((metadata.position(), migration_facts(metadata)?)));
    let with_replicas = || brokers.values().filter(|broker| broker.has_replicas());
    Ok(Choice {
        source,
        metadata,
        image,
        passed_over,
        migration: with_facts.max_by_key(|(position, _)| *position).map(|(_, facts)| facts),
        is_confirmed: with_replicas().any(|broker| broker.metadata().is_some())
            && (with_replicas().all(|broker| broker.metadata().is_some())
                || with_replicas().any(|broker| broker.place == Place::RunningNode)),
        brokers: brokers.iter().filter_map(|(id, source)| Some((*id, source.backup.broker.as_ref()?))).collect(),
        copies,
    })
}

/// Whether `later` has every topic that the brokers have applied. It may lack one only if they have deleted that topic's replicas,
/// which they can do before they have updated their copies of the metadata.
fn has_applied_topics(
    later: &Metadata,
    later_image: &Image,
    applied: &Metadata,
    brokers: &BTreeMap<BrokerId, &Source>,
    request: &Request,
) -> Result<bool, Refusal> {
    if later.fingerprint.has_topics_of(&applied.fingerprint) {
        return Ok(true);
    }
    let replicas = brokers.values().flat_map(|source| &source.backup.broker).flat_map(|broker| &broker.replicas);
    let stored: BTreeSet<(&str, Option<TopicId>)> = replicas.map(|it| (it.topic.as_str(), it.topic_id())).collect();
    let is_accounted_for = |id: &BrokerId| brokers.contains_key(id) || request.without_brokers.contains(id);
    let is_deleted = |topic: &TopicImage| {
        [Some(topic.topic_id), None].iter().all(|id| !stored.contains(&(&*topic.name, *id)))
            && topic.partitions.values().flat_map(|partition| &partition.replicas).all(is_accounted_for)
    };
    let kept = &later_image.topics;
    Ok(applied.image()?.topics.by_id.iter().all(|(id, topic)| kept.by_id.contains_key(id) || is_deleted(topic)))
}

fn migration_facts(metadata: &Metadata) -> Option<&MigrationFacts> {
    metadata.sidecar.iter().find_map(|record| match record {
        SidecarRecord::Migration(facts) => Some(facts),
        _ => None,
    })
}

/// The most direct and recent source for each broker.
fn current_brokers<'a>(sources: &'a [Source], request: &Request) -> BTreeMap<BrokerId, &'a Source> {
    let is_current = |source: &&Source| {
        source.is_current
            && source.backup.broker.is_some()
            && !request.without_brokers.contains(&source.backup.node_id)
            && (source.place != Place::File || source.backup.created_ms >= request.now_ms - BROKER_FILE_AGE_MS_MAX)
    };
    let mut current = Vec::from_iter(sources.iter().filter(is_current));
    current.sort_by_key(|source| (source.place, source.backup.created_ms));
    current.into_iter().map(|source| (source.backup.node_id, source)).collect()
}

/// Leaves out the logs that formatted controllers have begun. The right log is that of the brokers with replicas, or else that with topics.
fn copies_of_the_log<'a>(
    sources: &'a [Source],
    brokers: &BTreeMap<BrokerId, &'a Source>,
) -> Result<Vec<(&'a Source, &'a Metadata)>, Refusal> {
    let mut copies = Vec::from_iter(sources.iter().filter_map(|source| Some((source, source.metadata()?))));
    let weight = |(source, metadata): &(&Source, &Metadata)| {
        (source.has_replicas() && brokers.contains_key(&source.backup.node_id), metadata.topics_count > 0)
    };
    let best = *copies.iter().max_by_key(|copy| (weight(copy), copy.1.log_id.is_some())).ok_or(Refusal::NoMetadata)?;
    let (best_source, best_metadata) = best;
    let is_same_log = |metadata: &Metadata| match (metadata.origin(), best_metadata.origin()) {
        (Some(origin), Some(best_origin)) => origin == best_origin,
        _ => metadata.topics_count > 0 || best_metadata.topics_count == 0,
    };
    let is_named = |source: &Source| source.place == Place::File && source.backup.has_leader;
    let contradiction =
        copies.iter().find(|copy| !is_same_log(copy.1) && (weight(copy) == weight(&best) || is_named(copy.0)));
    if let Some((other, _)) = contradiction {
        return Err(Refusal::DifferentLogs(best_source.name.clone(), other.name.clone()));
    }
    copies.retain(|(_, metadata)| is_same_log(metadata));
    Ok(copies)
}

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

    pub fn is_authoritative(&self) -> bool {
        self.image.features.zk_migration_state != ZkMigrationState::PreMigration
    }

    /// Fails unless every broker is accounted for, and agrees on whether ZooKeeper has the metadata.
    pub fn check_brokers(&self, request: &Request) -> Result<(), Refusal> {
        let missing = self.missing_brokers(request);
        if !missing.is_empty() {
            return Err(Refusal::MissingBrokers(missing));
        }
        let mut with_replicas = self.brokers.iter().filter(|(_, broker)| !broker.replicas.is_empty());
        if self.is_authoritative() {
            let on_zookeeper = with_replicas.find(|(_, broker)| broker.is_on_zookeeper);
            return on_zookeeper.map_or(Ok(()), |(id, _)| Err(Refusal::BrokerOnZooKeeper(*id)));
        }
        let may_have_migrated = !self.is_confirmed && with_replicas.any(|(_, broker)| !broker.is_on_zookeeper);
        if may_have_migrated || self.source.backup.broker.is_some() { Err(Refusal::NotAuthoritative) } else { Ok(()) }
    }
}
