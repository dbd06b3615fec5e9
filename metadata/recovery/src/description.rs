//! What a backup file holds. No I/O. It has IDs, versions and counts, but no name or value from the metadata, and so no secret.
//!
//! The field names are those of `backup --json`.

use std::collections::BTreeMap;

use kedge_metadata_state::{BrokerId, Image, TimestampMs, image::ZkMigrationState};
use serde::Serialize;

use super::backup::{self, Backup, BackupError, Metadata, damaged};

#[derive(Debug, Serialize)]
pub struct Description {
    pub format_version: u32,
    pub kedge_version: Option<String>,
    pub cluster_id: String,
    pub node_id: BrokerId,
    pub created_ms: TimestampMs,
    /// The file of a combined node has a part for each role.
    pub parts: Vec<Part>,
}

#[derive(Debug, Serialize)]
pub struct Part {
    /// None unless it was read from a broker's directories.
    pub replicas: Option<usize>,
    pub metadata: Option<MetadataDescription>,
}

#[derive(Debug, Serialize)]
pub struct MetadataDescription {
    pub log_id: Option<String>,
    pub end_offset: i64,
    pub leader_epoch: i32,
    /// The name of the `metadata.version`.
    pub metadata_version: Option<&'static str>,
    /// The levels of the other features.
    pub features: BTreeMap<String, i16>,
    pub is_dynamic_quorum: bool,
    /// Kafka's ZkMigrationState.
    pub zk_migration_state: &'static str,
    /// False if the cluster had secrets that the file lacks.
    pub is_complete: bool,
    pub counts: Counts,
}

#[derive(Debug, Serialize)]
pub struct Counts {
    pub brokers: usize,
    pub topics: usize,
    pub partitions: usize,
    pub configs: usize,
    pub acls: usize,
    pub quotas: usize,
    pub scram_credentials: usize,
    pub delegation_tokens: usize,
}

impl Description {
    /// Replays all records.
    pub fn of(backups: &[Backup]) -> Result<Description, BackupError> {
        let first = backups.first().ok_or_else(|| damaged("it describes no node"))?;
        let part = |backup: &Backup| {
            let metadata = backup.metadata.as_ref().map(MetadataDescription::of).transpose()?;
            Ok(Part { replicas: backup.broker.as_ref().map(|broker| broker.replicas.len()), metadata })
        };
        Ok(Description {
            format_version: backup::format_version(backups),
            kedge_version: first.kedge_version.clone(),
            cluster_id: first.cluster_id.clone(),
            node_id: first.node_id,
            created_ms: first.created_ms,
            parts: backups.iter().map(part).collect::<Result<_, BackupError>>()?,
        })
    }
}

impl MetadataDescription {
    fn of(metadata: &Metadata) -> Result<MetadataDescription, BackupError> {
        let image = metadata.image()?;
        // A recovery chooses among its sources by their headers.
        if metadata.topics_count != image.topics.by_id.len() || metadata.log_id != image.features.metadata_log_id {
            return Err(damaged("its header does not match its records"));
        }
        Ok(MetadataDescription {
            log_id: metadata.log_id.as_ref().map(ToString::to_string),
            end_offset: metadata.end_offset,
            leader_epoch: metadata.leader_epoch,
            metadata_version: image.features.metadata_version.map(|version| version.name()),
            features: image.features.finalized_levels.iter().map(|(name, level)| (name.clone(), *level)).collect(),
            is_dynamic_quorum: metadata.is_dynamic,
            zk_migration_state: match image.features.zk_migration_state {
                ZkMigrationState::None => "NONE",
                ZkMigrationState::PreMigration => "PRE_MIGRATION",
                ZkMigrationState::Migration => "MIGRATION",
                ZkMigrationState::PostMigration => "POST_MIGRATION",
                ZkMigrationState::Zk => "ZK",
            },
            is_complete: metadata.withheld.is_none(),
            counts: Counts::of(&image),
        })
    }
}

impl Counts {
    fn of(image: &Image) -> Counts {
        Counts {
            brokers: image.cluster.brokers.len(),
            topics: image.topics.by_id.len(),
            partitions: image.topics.partitions().count(),
            configs: image.configs.by_resource.values().map(|configs| configs.len()).sum(),
            acls: image.security.acls.len(),
            quotas: image.security.client_quotas.len(),
            scram_credentials: image.security.scram.len(),
            delegation_tokens: image.security.delegation_tokens.len(),
        }
    }
}
