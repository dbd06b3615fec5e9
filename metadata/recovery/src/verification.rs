//! Whether a recovery could use a backup file, and how far the file is behind a running cluster. No I/O.
//!
//! A file is verified by a trial of the recovery itself, with that file as the only source. The two therefore cannot disagree.

use kedge_metadata_state::{Image, TimestampMs, Uuid};
use kedge_raft::initial_log;
use serde::Serialize;

use super::{
    backup::{Backup, BackupError, Metadata},
    branches::continues,
    choice::{Refusal, Request, choose, is_same_log},
    rebuild::rebuild,
    secrets::Withheld,
    source::Source,
};

/// What is wrong with a file.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    #[error("{0}")]
    Unreadable(String),
    #[error(transparent)]
    Invalid(#[from] BackupError),
    #[error("it has no metadata, only the positions of a broker's logs")]
    NoMetadata,
    #[error(
        "it lacks the cluster's secrets ({0}), because brokers do not send them. Take backups with --bootstrap-controller"
    )]
    NoSecrets(Withheld),
    #[error("a recovery from it would be refused: {0}")]
    Refused(Refusal),
    #[error("it belongs to cluster {found}, and not to cluster {expected}")]
    OtherCluster { found: String, expected: String },
    #[error(
        "it has the cluster's ID, but belongs to another metadata log. The controllers were formatted again. See \"Controllers \
         have different metadata logs\" in docs/troubleshooting.md"
    )]
    OtherLog,
    #[error("ZooKeeper had the cluster's metadata at that time, so the file has only the state of the migration")]
    OnZooKeeper,
    #[error(
        "it is newer than the cluster's metadata. Either the node that has answered is behind, or the controllers were started on \
         old copies of their directories"
    )]
    Ahead,
    #[error(
        "the cluster's history is not known to include it, so recover may ask for --source. Either the file is too old to be \
         compared, or the controllers were started on old copies of their directories"
    )]
    UnknownOrder,
}

impl Problem {
    /// False for a warning.
    pub fn is_blocking(&self) -> bool {
        !matches!(self, Problem::OnZooKeeper | Problem::Ahead | Problem::UnknownOrder)
    }

    /// Its name in JSON.
    pub fn kind(&self) -> &'static str {
        match self {
            Problem::Unreadable(_) => "unreadable",
            Problem::Invalid(BackupError::Empty) => "empty",
            Problem::Invalid(BackupError::NoBackup) => "not-a-backup",
            Problem::Invalid(BackupError::UnknownFormat) => "unknown-format",
            Problem::Invalid(BackupError::Damaged(_)) => "damaged",
            Problem::NoMetadata => "no-metadata",
            Problem::NoSecrets(_) => "no-secrets",
            Problem::Refused(_) => "refused",
            Problem::OtherCluster { .. } => "other-cluster",
            Problem::OtherLog => "other-log",
            Problem::OnZooKeeper => "on-zookeeper",
            Problem::Ahead => "ahead",
            Problem::UnknownOrder => "unknown-order",
        }
    }
}

/// Rebuilds and encodes the metadata as a recovery would that has nothing but this file.
pub fn try_recovery(backups: &[Backup], now_ms: TimestampMs) -> Result<(), Problem> {
    let (backup, metadata) = newest(backups)?;
    if let Some(withheld) = &metadata.withheld {
        return Err(Problem::NoSecrets(withheld.clone()));
    }
    let sources = [Source::of_file("this file".to_owned(), Backup { broker: None, ..backup.clone() })];
    let mut request = Request { cluster_id: backup.cluster_id.clone(), now_ms, ..Request::default() };
    let choice = choose(&sources, &request).map_err(Problem::Refused)?;
    request.without_brokers = choice.missing_brokers(&request).into_iter().collect();
    let rebuilt = rebuild(&choice, &request, Uuid::ONE).map_err(Problem::Refused)?;
    let encoded = initial_log::encode(&rebuilt.image, rebuilt.start.leader_epoch, now_ms);
    encoded.map_err(|error| Problem::Refused(Refusal::Invalid(error.to_string())))?;
    if choice.is_authoritative() { Ok(()) } else { Err(Problem::OnZooKeeper) }
}

pub fn check_cluster(backups: &[Backup], cluster_id: &str) -> Result<(), Problem> {
    match backups.iter().find(|backup| backup.cluster_id != cluster_id) {
        Some(other) => Err(Problem::OtherCluster { found: other.cluster_id.clone(), expected: cluster_id.to_owned() }),
        None => Ok(()),
    }
}

fn newest(backups: &[Backup]) -> Result<(&Backup, &Metadata), Problem> {
    // At the same position, the controller's part is preferred, which comes first.
    let copies = backups.iter().rev().filter_map(|backup| Some((backup, backup.metadata.as_ref()?)));
    copies.max_by_key(|(_, metadata)| metadata.position()).ok_or(Problem::NoMetadata)
}

/// A file against the metadata of a running cluster. The field names are those of `backup --json`.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct Comparison {
    /// That of the cluster.
    pub end_offset: i64,
    pub leader_epoch: i32,
    /// None unless the cluster's log continues the file's. A recovery skips offsets, so it is None after one too.
    pub offsets_behind: Option<i64>,
    pub changes: Changes,
}

/// How many objects differ. Leaders and ISRs are left out, because a recovery takes them from the brokers' logs.
#[derive(Debug, Default, PartialEq, Eq, Serialize)]
pub struct Changes {
    pub created_topics: usize,
    pub deleted_topics: usize,
    /// The partitions of other topics that are new, or have other replicas.
    pub partitions: usize,
    /// Topics, brokers and groups with other configs.
    pub config_resources: usize,
    pub acls: usize,
    pub quotas: usize,
    /// SCRAM credentials and delegation tokens. None if either side lacks its secrets.
    pub credentials: Option<usize>,
}

/// Also returns a warning unless the cluster is known to continue the file.
pub fn compare(backups: &[Backup], of_cluster: &Backup) -> Result<(Comparison, Option<Problem>), Problem> {
    check_cluster(backups, &of_cluster.cluster_id)?;
    let (_, old) = newest(backups)?;
    let (_, new) = newest(std::slice::from_ref(of_cluster))?;
    if !is_same_log(new, old) {
        return Err(Problem::OtherLog);
    }
    let (with_old_era, with_new_era) = ((old, old.era()?), (new, new.era()?));
    let warning = match continues(with_new_era, with_old_era) {
        true => None,
        false if continues(with_old_era, with_new_era) => Some(Problem::Ahead),
        false => Some(Problem::UnknownOrder),
    };
    let has_same_offsets = warning.is_none() && old.log_id == new.log_id;
    let comparison = Comparison {
        end_offset: new.end_offset,
        leader_epoch: new.leader_epoch,
        offsets_behind: has_same_offsets.then(|| new.end_offset.saturating_sub(old.end_offset)),
        changes: Changes::between(old, new)?,
    };
    Ok((comparison, warning))
}

impl Changes {
    fn between(old: &Metadata, new: &Metadata) -> Result<Changes, BackupError> {
        let comparable = |own: &Metadata, other: &Metadata| -> Result<Image, BackupError> {
            let image = own.image()?;
            Ok(other.withheld.as_ref().map(|withheld| withheld.remove_configs_from(&image)).unwrap_or(image))
        };
        let has_secrets = old.withheld.is_none() && new.withheld.is_none();
        let (old, new) = (comparable(old, new)?, comparable(new, old)?);
        let only_in = |one: &Image, other: &Image| {
            one.topics.by_id.keys().filter(|id| !other.topics.by_id.contains_key(*id)).count()
        };
        let moved = new.topics.by_id.iter().filter_map(|(id, topic)| {
            let former = &old.topics.by_id.get(id)?.partitions;
            let partitions = topic.partitions.iter();
            Some(partitions.filter(|(id, it)| former.get(*id).is_none_or(|old| old.replicas != it.replicas)).count())
        });
        let (before, after) = (&old.security, &new.security);
        Ok(Changes {
            created_topics: only_in(&new, &old),
            deleted_topics: only_in(&old, &new),
            partitions: moved.sum(),
            config_resources: old.configs.by_resource.diff(&new.configs.by_resource).count(),
            acls: before.acls.diff(&after.acls).count(),
            quotas: before.client_quotas.diff(&after.client_quotas).count(),
            credentials: has_secrets.then(|| {
                before.scram.diff(&after.scram).count()
                    + before.delegation_tokens.diff(&after.delegation_tokens).count()
            }),
        })
    }
}
