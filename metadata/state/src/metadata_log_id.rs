//! The ID of a metadata log. It tells apart two logs of one cluster, for example after controllers were formatted again.
//!
//! It is stored as a config of a broker that cannot exist, because Apache Kafka and earlier versions of Kedge keep that record in their
//! snapshots. See `docs/decisions/quorum-recovery.md#the-id-of-a-metadata-log`.

use std::{collections::BTreeSet, fmt};

use serde::{Deserialize, Serialize};

use crate::{BrokerId, TimestampMs, Uuid, image::ConfigResourceType, records::ConfigRecord};

const KEY: &str = "metadata.log.id";

/// The time of its creation and a random part, so that a later ID is the greater one. The ID of a recovered log
/// continues with the fields of its [`Recovery`], each after a semicolon. Any text is accepted.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct MetadataLogId(String);

/// Where a log comes from that `kedge metadata-quorum recover` has written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovery {
    /// It replaces its predecessor up to here: the end of the metadata that it has taken, or of a broker's that the operator has rejected.
    pub recovered_offset: i64,
    /// Its own first offset.
    pub start_offset: i64,
    /// The brokers that were not asked for their metadata.
    pub without_brokers: BTreeSet<BrokerId>,
}

impl MetadataLogId {
    /// The name of the broker resource that holds the ID. Apache Kafka parses it as a number. Earlier versions of Kedge write it to
    /// ZooKeeper like any other, so the readers of ZooKeeper skip it.
    pub const RESOURCE_NAME: &str = "-32000";

    /// A new ID.
    pub fn new(now_ms: TimestampMs, random: Uuid) -> MetadataLogId {
        MetadataLogId(format!("{now_ms:013}-{random}"))
    }

    /// The ID of a recovered log. It is greater than that of its predecessor, whatever the clocks say.
    pub fn recovered(
        now_ms: TimestampMs,
        random: Uuid,
        predecessor: Option<&MetadataLogId>,
        recovery: &Recovery,
    ) -> MetadataLogId {
        let predecessor_ms = predecessor.and_then(|id| id.0.split_once('-')?.0.parse::<TimestampMs>().ok());
        let new = MetadataLogId::new(now_ms.max(predecessor_ms.unwrap_or(0).saturating_add(1)), random);
        let origin = predecessor.unwrap_or(&new).origin();
        let predecessor = predecessor.map_or("", MetadataLogId::name);
        let Recovery { recovered_offset, start_offset, without_brokers } = recovery;
        let without_brokers = Vec::from_iter(without_brokers.iter().map(BrokerId::to_string)).join(",");
        MetadataLogId(format!("{new};{origin};{predecessor};{recovered_offset};{start_offset};{without_brokers}"))
    }

    /// The whole ID. Messages show only its time and its random part.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    fn name(&self) -> &str {
        self.0.split_once(';').map_or(&self.0, |(name, _)| name)
    }

    /// The ID that the log had before its first recovery.
    pub fn origin(&self) -> &str {
        self.0.split(';').nth(1).unwrap_or(&self.0)
    }

    /// Whether this log was recovered directly from that one.
    pub fn is_successor_of(&self, other: &MetadataLogId) -> bool {
        self.0.split(';').nth(2) == Some(other.name())
    }

    /// None unless the log was recovered.
    pub fn recovery(&self) -> Option<Recovery> {
        let mut fields = self.0.split(';').skip(3);
        Some(Recovery {
            recovered_offset: fields.next()?.parse().ok()?,
            start_offset: fields.next()?.parse().ok()?,
            without_brokers: fields.next()?.split_terminator(',').map(|id| id.parse().ok()).collect::<Option<_>>()?,
        })
    }

    /// Whether a log that ends here was recovered, and has committed nothing since.
    pub fn is_just_recovered(&self, end_offset: i64) -> bool {
        self.recovery().is_some_and(|recovery| recovery.start_offset == end_offset)
    }

    /// The record that gives a log this ID.
    pub fn to_record(&self) -> ConfigRecord {
        ConfigRecord {
            resource_type: ConfigResourceType::Broker as i8,
            resource_name: Self::RESOURCE_NAME.to_owned(),
            name: KEY.to_owned(),
            value: Some(self.0.clone()),
        }
    }

    /// None for any other config record.
    pub fn from_record(record: &ConfigRecord) -> Option<MetadataLogId> {
        record.value.as_deref().filter(|_| Self::is_changed_by(record)).map(MetadataLogId::from)
    }

    /// Whether the record sets or deletes the ID. An earlier version of Kedge deletes it when it copies ZooKeeper.
    pub fn is_changed_by(record: &ConfigRecord) -> bool {
        record.resource_type == ConfigResourceType::Broker as i8
            && record.resource_name == Self::RESOURCE_NAME
            && record.name == KEY
    }
}

impl From<&str> for MetadataLogId {
    fn from(text: &str) -> MetadataLogId {
        MetadataLogId(text.to_owned())
    }
}

impl fmt::Display for MetadataLogId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.name().fmt(formatter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Dialect, Image, MetadataVersion, Record, records::MetadataRecord};

    #[test]
    fn the_id_is_not_among_the_configs_and_survives_a_snapshot() {
        let dialect = Dialect::kraft(MetadataVersion::LATEST);
        let id = MetadataLogId::from("first");
        let image = Image::from_records(dialect, [Record::from(MetadataRecord::Config(id.to_record()))]).unwrap();
        assert_eq!(image.features.metadata_log_id, Some(id));
        assert!(image.configs.by_resource.is_empty());
        assert_eq!(Image::from_records(dialect, image.records()).unwrap(), image);
    }
}
