//! Finalized features (Kafka's `FeaturesImage`), with ZkMigrationState.

use imbl::OrdMap;

use crate::{
    MetadataLogId, MetadataVersion,
    metadata_version::{ELR_VERSION_FEATURE, GROUP_VERSION_FEATURE, SHARE_VERSION_FEATURE, STREAMS_VERSION_FEATURE},
};

/// The state of the cluster's migration, as Kafka stores it (ZkMigrationStateRecord). The numbers of MIGRATION and PRE_MIGRATION look
/// swapped, but they are Kafka's.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(i8)]
pub enum ZkMigrationState {
    /// The cluster was created in KRaft mode.
    #[default]
    None = 0,
    /// The metadata has been copied from ZooKeeper, and dual-write keeps ZooKeeper up to date.
    Migration = 1,
    /// A migration is allowed, and ZooKeeper is still authoritative.
    PreMigration = 2,
    /// The migration is finalized, and ZooKeeper is no longer written.
    PostMigration = 3,
    /// ZooKeeper is authoritative, and no quorum exists. This state is never written to the metadata log.
    Zk = 4,
}

impl ZkMigrationState {
    /// The state behind a record's value.
    pub fn from_value(value: i8) -> Option<ZkMigrationState> {
        match value {
            0 => Some(Self::None),
            1 => Some(Self::Migration),
            2 => Some(Self::PreMigration),
            3 => Some(Self::PostMigration),
            4 => Some(Self::Zk),
            _ => None,
        }
    }
}

/// Feature levels the cluster has agreed on.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FeaturesImage {
    /// `metadata.version`. None while neither the metadata log nor ZooKeeper has one.
    pub metadata_version: Option<MetadataVersion>,
    /// Other finalized features with a level above 0.
    pub finalized_levels: OrdMap<String, i16>,
    /// Where the cluster stands between ZooKeeper and KRaft.
    pub zk_migration_state: ZkMigrationState,
    /// None in ZooKeeper, and until a Kedge controller has given the metadata log an ID.
    pub metadata_log_id: Option<MetadataLogId>,
}

impl FeaturesImage {
    /// The finalized level, or that of Kafka 3.9 while there is none.
    pub fn metadata_version_or_default(&self) -> MetadataVersion {
        self.metadata_version.unwrap_or(MetadataVersion::KAFKA_3_9)
    }

    /// Whether `metadata.version` is above that of Kafka 3.9. Where the two releases behave differently, such a cluster follows Kafka 4.
    pub fn follows_kafka_4(&self) -> bool {
        self.metadata_version_or_default() > MetadataVersion::KAFKA_3_9
    }

    /// The finalized level of a feature other than `metadata.version`.
    pub fn level(&self, feature: &str) -> i16 {
        self.finalized_levels.get(feature).copied().unwrap_or(0)
    }

    /// Whether eligible leader replicas are enabled.
    pub fn has_elr(&self) -> bool {
        self.finalized_levels.contains_key(ELR_VERSION_FEATURE)
    }

    /// The finalized levels that Apache Kafka 3.9 and ZooKeeper mode do not have, as `NAME=LEVEL`.
    pub fn levels_of_kafka_4(&self) -> Vec<String> {
        let version = self.metadata_version.filter(|_| self.follows_kafka_4());
        let version = version.map(|version| format!("metadata.version={}", version.feature_level()));
        version.into_iter().chain(self.finalized_levels.iter().map(|(name, level)| format!("{name}={level}"))).collect()
    }

    /// Whether share groups are enabled.
    pub fn has_share_groups(&self) -> bool {
        self.level(SHARE_VERSION_FEATURE) >= 1
    }

    /// Whether a share group can have a dead-letter queue.
    pub fn has_dead_letter_queues(&self) -> bool {
        self.level(SHARE_VERSION_FEATURE) >= 2
    }

    /// Whether streams groups are enabled.
    pub fn has_streams_groups(&self) -> bool {
        self.level(STREAMS_VERSION_FEATURE) >= 1
    }

    /// Whether `group.version` is finalized, which enables the consumer protocol.
    pub fn has_group_version(&self) -> bool {
        self.finalized_levels.contains_key(GROUP_VERSION_FEATURE)
    }
}
