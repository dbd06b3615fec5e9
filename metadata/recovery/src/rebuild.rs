//! The metadata with which a recovered quorum starts. No I/O. [`crate::choice`] says why no broker has applied more than the chosen copy.
//!
//! # What it guarantees
//!
//! The recovered quorum does not issue an offset, a quorum epoch, a leader epoch or a producer ID that the lost one has issued. The brokers
//! do not truncate or expire records merely because the metadata is older than their logs, unless the operator passes `--keep-retention`.
//!
//! # Why the chosen copy is not enough
//!
//! The lost log may have gone further than any copy. Brokers also act on the controller's responses before they read the records: a leader
//! uses a new ISR, and a broker its epoch and its block of producer IDs. A number that came back would defeat the check that it exists for.
//! A second producer with the same ID would have its records dropped as duplicates, and a leader epoch that stood for two leaders would
//! hide a divergence from the followers.
//!
//! These numbers therefore skip ahead (`start_of_recovered_log`). The gaps are far larger than what a quorum issues between the last copy
//! and its loss, but they are estimates and no proof. Offsets, the quorum's epoch and producer IDs also rise to a value that is derived
//! from the time, which covers an old backup, and two recoveries from the same one. That assumes a clock that is roughly right. A partition
//! epoch can recur, but not with the same leader epoch.
//!
//! The module `partitions` chooses each leader from the brokers' logs. Brokers that are not running are fenced before that, so that none of
//! them becomes a leader. If the metadata may be outdated, retention and compaction are turned off until the operator has checked the
//! configs.
//!
//! The log gets a new ID, which names its predecessor. Old voters are refused by it, and each broker can tell from it whether the new log
//! has all that it has applied.

mod partitions;

use std::{collections::BTreeSet, sync::Arc};

use kedge_metadata_state::{
    Image, MetadataLogId, Record, Recovery, TimestampMs, Uuid,
    image::{ConfigResourceType, ZkMigrationState},
    producer_ids::{PRODUCER_ID_BLOCK_SIZE, PRODUCER_IDS_SKIPPED},
    records::{ConfigRecord, MetadataRecord},
    sidecar::{MigrationFacts, MigrationPhase, UndoFacts},
    undo,
};
use kedge_metadata_store::OffsetAndEpoch;
use kedge_protocol::internal_topics::{SHARE_STATE_TOPIC, is_internal};

pub use self::partitions::Findings;
use super::{
    choice::{Choice, Refusal, Request},
    secrets,
    source::{Place, Source},
};

/// Voters without a majority raise the epoch about once a second.
const QUORUM_EPOCHS_SKIPPED: i32 = 1_000_000;
const MS_PER_QUORUM_EPOCH: i64 = 10_000;
const OFFSETS_SKIPPED: i64 = 1_000_000;
const UNLIMITED: &str = "9223372036854775807";
/// With these topic configs, neither retention nor compaction removes a record.
pub const KEEP_ALL_RECORDS: [(&str, &str); 4] = [
    ("retention.ms", "-1"),
    ("retention.bytes", "-1"),
    ("min.compaction.lag.ms", UNLIMITED),
    ("max.compaction.lag.ms", UNLIMITED),
];

#[derive(Debug)]
pub struct Rebuilt {
    pub image: Image,
    /// Where the recovered log begins.
    pub start: OffsetAndEpoch,
    pub findings: Findings,
    /// The name of the source of the secrets, if the chosen metadata lacks them.
    pub source_of_secrets: Option<String>,
    /// The topics that have been given [`KEEP_ALL_RECORDS`].
    pub topics_without_retention: BTreeSet<String>,
}

/// What the brokers show of changes that the chosen metadata lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LaterChanges {
    /// Every broker is running, and none has applied one.
    None,
    /// None that the copies show. A broker that is stopped or left out may have applied one in the last moments.
    NoneKnown,
    /// Not enough brokers have a copy of the metadata.
    Unknown,
    /// Partitions' logs are newer than the metadata.
    InLogs,
    /// The operator has rejected the metadata of a broker.
    Rejected,
}

impl Rebuilt {
    pub fn later_changes(&self, choice: &Choice<'_>, request: &Request) -> LaterChanges {
        let has_answered = |source: &Source| source.place == Place::RunningNode && choice.stands_for_broker(source);
        let answers = choice.copies.iter().filter(|(source, _)| has_answered(source)).count();
        if !choice.rejected_brokers.is_empty() {
            LaterChanges::Rejected
        } else if self.findings.has_newer_logs() {
            LaterChanges::InLogs
        } else if !choice.is_confirmed {
            LaterChanges::Unknown
        } else if answers == choice.brokers.len() && request.without_brokers.is_empty() {
            LaterChanges::None
        } else {
            LaterChanges::NoneKnown
        }
    }
}

/// `random` becomes part of the log's ID.
pub fn rebuild(choice: &Choice<'_>, request: &Request, random: Uuid) -> Result<Rebuilt, Refusal> {
    choice.check(request)?;
    let (mut image, source_of_secrets) = secrets::restore(choice)?;
    let source_of_secrets = source_of_secrets.map(|source| source.name.clone());
    let metadata = choice.metadata;
    let start = start_of_recovered_log(choice, request.now_ms)?;
    let lowest_producer_id = request.now_ms * PRODUCER_ID_BLOCK_SIZE;
    let recovery = Recovery {
        recovered_offset: recovered_offset(choice),
        start_offset: start.end_offset,
        without_brokers: request.without_brokers.clone(),
    };
    image.features.metadata_log_id =
        Some(MetadataLogId::recovered(request.now_ms, random, metadata.log_id.as_ref(), &recovery));
    if !choice.is_authoritative() {
        return Ok(Rebuilt {
            image,
            start,
            findings: Findings::default(),
            source_of_secrets,
            topics_without_retention: BTreeSet::new(),
        });
    }

    image.next_producer_id = image.next_producer_id.saturating_add(PRODUCER_IDS_SKIPPED).max(lowest_producer_id);
    image.sidecar.migration = migration_facts(choice, request);
    for broker_id in choice.image.cluster.brokers.keys() {
        if !choice.brokers.get(broker_id).is_some_and(|broker| broker.is_running) {
            Arc::make_mut(&mut image.cluster.brokers[broker_id]).fenced = true;
        }
    }
    let findings = partitions::rebuild(&mut image, &choice.brokers, &choice.rejected_brokers)?;

    let may_be_outdated = findings.has_newer_logs() || !choice.is_confirmed;
    let mut topics_without_retention = match may_be_outdated && !request.keeps_retention {
        true => image.topics.by_name.keys().cloned().collect(),
        false => findings.created_topics.clone(),
    };
    topics_without_retention.retain(|topic| !is_internal(topic));
    let kept =
        topics_without_retention.iter().flat_map(|topic| KEEP_ALL_RECORDS.map(|entry| topic_config(topic, entry)));
    let internal = findings.created_topics.iter().filter(|topic| is_internal(topic));
    let of_internal = internal.flat_map(|topic| {
        // The records of the share coordinator build on earlier ones with the same key.
        let entries: &[_] =
            if topic == SHARE_STATE_TOPIC { &KEEP_ALL_RECORDS } else { &[("cleanup.policy", "compact")] };
        entries.iter().map(|entry| topic_config(topic, *entry))
    });
    let image = image.with_records(kept.chain(of_internal)).map_err(|error| Refusal::Invalid(error.to_string()))?;
    Ok(Rebuilt { image, start, findings, source_of_secrets, topics_without_retention })
}

/// The first offset and the epoch of the recovered log.
///
/// Both lie above those of every copy, including the rejected ones, which may have gone further. Broker epochs are offsets, so none is
/// issued twice. Every observer is behind this start and in an earlier epoch, so it fetches the snapshot and appends nothing to what it
/// had.
fn start_of_recovered_log(choice: &Choice<'_>, now_ms: TimestampMs) -> Result<OffsetAndEpoch, Refusal> {
    let metadata = choice.metadata;
    let last_epoch = choice.copies.iter().map(|(_, it)| it.leader_epoch).fold(metadata.leader_epoch, i32::max);
    let last_offset = choice.copies.iter().map(|(_, it)| it.end_offset).fold(metadata.end_offset, i64::max);
    let lowest_epoch = i32::try_from(now_ms / MS_PER_QUORUM_EPOCH).unwrap_or(0);
    let leader_epoch = last_epoch.checked_add(QUORUM_EPOCHS_SKIPPED).map(|epoch| epoch.max(lowest_epoch));
    let leader_epoch = leader_epoch.ok_or_else(|| Refusal::Invalid("the quorum's epoch cannot rise".to_owned()))?;
    Ok(OffsetAndEpoch { end_offset: last_offset.saturating_add(OFFSETS_SKIPPED).max(now_ms), leader_epoch })
}

/// The offset up to which the recovered log replaces its predecessor.
///
/// A broker follows the recovered log only if this covers what it has applied. It is the end of the chosen metadata, unless the operator
/// has rejected a broker's metadata that goes further. That broker has to follow too.
fn recovered_offset(choice: &Choice<'_>) -> i64 {
    let of_brokers = choice.copies.iter().filter(|(source, _)| choice.stands_for_broker(source));
    of_brokers.map(|(_, it)| it.end_offset).fold(choice.metadata.end_offset, i64::max)
}

fn topic_config(topic: &str, (key, value): (&str, &str)) -> Record {
    let record = ConfigRecord {
        resource_type: ConfigResourceType::Topic as i8,
        resource_name: topic.to_owned(),
        name: key.to_owned(),
        value: Some(value.to_owned()),
    };
    MetadataRecord::Config(record).into()
}

/// The state of the migration in the recovered sidecar. A broker's copy has none, so that of an older copy is adjusted to what the chosen
/// metadata says.
fn migration_facts(choice: &Choice<'_>, request: &Request) -> Option<MigrationFacts> {
    let image = &choice.image;
    if image.sidecar.migration.is_some() {
        return image.sidecar.migration.clone();
    }
    let phase = match image.features.zk_migration_state {
        ZkMigrationState::Migration => MigrationPhase::Dual,
        ZkMigrationState::PostMigration => MigrationPhase::Final,
        // Apache Kafka 4 leaves the state out of its snapshots.
        _ => return choice.migration.filter(|facts| facts.phase == MigrationPhase::Final).cloned(),
    };
    let older = choice.migration.cloned().unwrap_or_else(|| MigrationFacts::new(1, phase));
    let undo = undo::zookeeper_connect(image).filter(|_| phase == MigrationPhase::Dual).map(|connect| {
        older.undo.clone().filter(|undo| undo.zookeeper_connect == connect).unwrap_or_else(|| {
            let replaced = request.zookeeper_connect.iter().cloned().collect();
            Box::new(UndoFacts { zookeeper_connect: connect.to_owned(), replaced, is_in_progress: false })
        })
    });
    Some(MigrationFacts {
        phase,
        undo,
        has_copied: true,
        migration_zk_version: None,
        successor: None,
        blocked: None,
        stored_topics_digest: None,
        ..older
    })
}
