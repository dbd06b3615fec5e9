//! The ID of a metadata log. It tells apart two logs of one cluster, for example after controllers were formatted again.
//!
//! It is stored as a config of an internal resource, because Apache Kafka and earlier versions of Kedge keep that record in their
//! snapshots. See `docs/decisions/0036-the-id-of-a-metadata-log.md`.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{TimestampMs, Uuid, image::ConfigResourceType, records::ConfigRecord, undo};

const KEY: &str = "metadata.log.id";

/// The time of its creation and a random part, so that a later ID is the greater one. It is only ever compared, so any text is accepted.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct MetadataLogId(String);

impl MetadataLogId {
    /// The file in a broker's log directory that names its metadata log.
    pub const FILE_NAME: &str = "kedge-metadata-log-id";

    /// A new ID.
    pub fn new(now_ms: TimestampMs, random: Uuid) -> MetadataLogId {
        MetadataLogId(format!("{now_ms:013}-{random}"))
    }

    /// The record that gives a log this ID.
    pub fn to_record(&self) -> ConfigRecord {
        ConfigRecord {
            resource_type: ConfigResourceType::Broker as i8,
            resource_name: undo::RESOURCE_NAME.to_owned(),
            name: KEY.to_owned(),
            value: Some(self.0.clone()),
        }
    }

    /// None for any other config record.
    pub fn from_record(record: &ConfigRecord) -> Option<MetadataLogId> {
        let is_id = record.resource_type == ConfigResourceType::Broker as i8
            && record.resource_name == undo::RESOURCE_NAME
            && record.name == KEY;
        record.value.as_deref().filter(|_| is_id).map(MetadataLogId::from)
    }
}

impl From<&str> for MetadataLogId {
    fn from(text: &str) -> MetadataLogId {
        MetadataLogId(text.to_owned())
    }
}

impl fmt::Display for MetadataLogId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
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
