//! Levels of the feature `metadata.version`, and what each switches on (Kafka's `MetadataVersion`).

use std::{collections::BTreeMap, fmt};

/// Name of the feature as it stands in FeatureLevelRecord.
pub const METADATA_VERSION_FEATURE: &str = "metadata.version";

/// At level 1 brokers serve the consumer protocol (KIP-848).
pub const GROUP_VERSION_FEATURE: &str = "group.version";

/// Level 1 changes the format of `__transaction_state`. At level 2, every transaction has its own producer epoch (KIP-890).
pub const TRANSACTION_VERSION_FEATURE: &str = "transaction.version";

/// At level 1 the controller records eligible leader replicas (KIP-966).
pub const ELR_VERSION_FEATURE: &str = "eligible.leader.replicas.version";

/// At level 1 brokers serve share groups (KIP-932), and at level 2 these can have dead-letter queues (KIP-1191).
pub const SHARE_VERSION_FEATURE: &str = "share.version";

/// At level 1 brokers serve streams groups (KIP-1071).
pub const STREAMS_VERSION_FEATURE: &str = "streams.version";

/// At level 1 the voters can change (KIP-853). The level is in a control record, and never in a FeatureLevelRecord.
pub const KRAFT_VERSION_FEATURE: &str = "kraft.version";

/// The `kraft.version` of a dynamic quorum.
pub const DYNAMIC_KRAFT_VERSION: i16 = 1;

/// The lowest and the highest level of each feature, as nodes tell each other what they support.
pub fn supported_features() -> BTreeMap<String, (i16, i16)> {
    let features = [
        (METADATA_VERSION_FEATURE, MetadataVersion::supported_levels()),
        (GROUP_VERSION_FEATURE, (0, 1)),
        (TRANSACTION_VERSION_FEATURE, (0, 2)),
        (ELR_VERSION_FEATURE, (0, 1)),
        (SHARE_VERSION_FEATURE, (0, 2)),
        (STREAMS_VERSION_FEATURE, (0, 1)),
        (KRAFT_VERSION_FEATURE, (0, DYNAMIC_KRAFT_VERSION)),
    ];
    features.into_iter().map(|(name, levels)| (name.to_owned(), levels)).collect()
}

/// Kafka's names of the levels from [`MetadataVersion::MIN`] on.
const NAMES: [&str; 17] = [
    "3.7-IV2", "3.7-IV3", "3.7-IV4", "3.8-IV0", "3.9-IV0", "4.0-IV0", "4.0-IV1", "4.0-IV2", "4.0-IV3", "4.1-IV0",
    "4.1-IV1", "4.2-IV0", "4.2-IV1", "4.3-IV0", "4.4-IV0", "4.4-IV1", "4.4-IV2",
];

/// The levels that change what the metadata log can hold, so that there is no downgrade from them.
const FORMAT_CHANGES: [i16; 4] = [23, 30, 32, 33];

/// A level of `metadata.version`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MetadataVersion(i16);

impl MetadataVersion {
    /// 3.7-IV2, the lowest level Kedge loads.
    pub const MIN: MetadataVersion = MetadataVersion(17);
    /// 3.9-IV0, the highest level that Apache Kafka 3 and Kedge 0.2.0 can read. A migration from ZooKeeper stays at or below it.
    pub const KAFKA_3_9: MetadataVersion = MetadataVersion(21);
    /// 4.4-IV2, the highest level that Kedge loads, and that of a new cluster.
    pub const LATEST: MetadataVersion = MetadataVersion(33);

    /// The lowest and the highest level, as nodes tell each other what they support.
    pub fn supported_levels() -> (i16, i16) {
        (Self::MIN.0, Self::LATEST.0)
    }

    /// The version of a finalized level, if Kedge can run at it.
    pub fn from_level(feature_level: i16) -> Option<MetadataVersion> {
        (Self::MIN.0..=Self::LATEST.0).contains(&feature_level).then_some(MetadataVersion(feature_level))
    }

    /// The version that a release (`3.9`, `4.4.0`) or a level's name (`3.7-IV4`) stands for, as `--release-version` of
    /// `kafka-storage.sh` reads it.
    pub fn from_release(release: &str) -> Option<MetadataVersion> {
        let levels = || (Self::MIN.0..=Self::LATEST.0).map(MetadataVersion);
        levels().find(|level| level.name() == release).or_else(|| {
            let release = major_and_minor(release)?;
            levels().rev().find(|level| level.name().split('-').next() == Some(release))
        })
    }

    /// The number stored in FeatureLevelRecord.
    pub fn feature_level(self) -> i16 {
        self.0
    }

    /// Kafka's name of the level, as `kafka-features.sh` prints it.
    pub fn name(self) -> &'static str {
        NAMES[usize::from(self.0.abs_diff(Self::MIN.0))]
    }

    /// The levels that Kafka gives the other features of a new cluster at this level, as far as they are above 0.
    pub fn default_features(self) -> BTreeMap<String, i16> {
        let defaults = [
            (22, GROUP_VERSION_FEATURE, 1),
            (24, TRANSACTION_VERSION_FEATURE, 2),
            (26, ELR_VERSION_FEATURE, 1),
            (28, SHARE_VERSION_FEATURE, 1),
            (29, STREAMS_VERSION_FEATURE, 1),
            (31, SHARE_VERSION_FEATURE, 2),
        ];
        let reached = defaults.into_iter().filter(|(since, ..)| self.0 >= *since);
        reached.map(|(_, name, level)| (name.to_owned(), level)).collect()
    }

    /// The lowest level to which a cluster can be downgraded from this one.
    pub fn lowest_downgrade(self) -> MetadataVersion {
        FORMAT_CHANGES.into_iter().rfind(|level| *level <= self.0).map_or(Self::MIN, MetadataVersion)
    }

    /// An ISR shrink no longer bumps the leader epoch (level 12, KAFKA-15021).
    pub fn is_skip_leader_epoch_bump_supported(self) -> bool {
        self.0 >= 12
    }

    /// Replicas carry directory ids (level 17, KIP-858).
    pub fn is_directory_assignment_supported(self) -> bool {
        self.0 >= 17
    }

    /// The quorum can be dynamic (level 21, KIP-853).
    pub fn is_dynamic_quorum_supported(self) -> bool {
        self.0 >= 21
    }

    /// Partitions can have eligible leader replicas (level 23, KIP-966).
    pub fn is_elr_supported(self) -> bool {
        self.0 >= 23
    }

    /// Registrations name the cordoned log directories (level 30, KIP-1066).
    pub fn is_cordoning_supported(self) -> bool {
        self.0 >= 30
    }

    /// The host of an ACL can be a CIDR range (level 32).
    pub fn is_cidr_acl_supported(self) -> bool {
        self.0 >= 32
    }

    /// A controller's registration can be removed (level 33).
    pub fn is_controller_unregistration_supported(self) -> bool {
        self.0 >= 33
    }

    /// Version of RegisterBrokerRecord to write.
    pub fn register_broker_record_version(self) -> i16 {
        if self.is_cordoning_supported() { 4 } else { 3 }
    }

    /// Version of PartitionRecord and PartitionChangeRecord to write.
    pub fn partition_record_version(self) -> i16 {
        if self.is_elr_supported() { 2 } else { 1 }
    }
}

/// `3.7` of `3.7` and of `3.7.1`.
fn major_and_minor(release: &str) -> Option<&str> {
    let parts: Vec<&str> = release.split('.').collect();
    let is_release = matches!(parts.len(), 2 | 3) && parts.iter().all(|part| part.parse::<u8>().is_ok());
    if is_release { release.get(..parts[0].len() + 1 + parts[1].len()) } else { None }
}

impl fmt::Display for MetadataVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::MetadataVersion;

    #[test]
    fn releases_and_levels_are_found_by_name() {
        let level = |release| MetadataVersion::from_release(release).map(MetadataVersion::feature_level);
        for (release, expected) in [
            ("3.7", Some(19)),
            ("3.7.1", Some(19)),
            ("3.7-IV2", Some(17)),
            ("3.8", Some(20)),
            ("3.9", Some(21)),
            ("3.9-IV0", Some(21)),
            ("3.6", None),
            ("3.70", None),
            ("3.7-", None),
            ("4.0", Some(25)),
            ("4.3.1", Some(30)),
            ("4.4", Some(33)),
            ("4.5", None),
            ("", None),
        ] {
            assert_eq!(level(release), expected, "{release}");
        }
    }
}
