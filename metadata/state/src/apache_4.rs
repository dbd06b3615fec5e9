//! How to recognize an Apache Kafka 4 node, and the limit that such a broker puts on the cluster's configs.

use crate::{
    BrokerId, Image, MetadataVersion,
    image::{BrokerRegistration, ControllerRegistration},
    metadata_version::METADATA_VERSION_FEATURE,
};

/// The smallest segment that Apache Kafka 4 accepts. With a smaller one in the metadata, a 4.4 broker does not start, and a running
/// one leads partitions that it does not serve.
pub const SEGMENT_BYTES_MIN: i64 = 1024 * 1024;

/// The topic config and the broker config that [`SEGMENT_BYTES_MIN`] applies to.
pub const SEGMENT_SIZE_KEYS: [&str; 2] = ["segment.bytes", "log.segment.bytes"];

/// Retention keys that only a tool writing to ZooKeeper can have stored as dynamic broker configs, with their units in milliseconds.
/// Apache Kafka ignores them. Kedge applies them if they make the retention longer.
pub const READ_ONLY_RETENTION: [(&str, i64); 2] =
    [("log.retention.minutes", 60_000), ("log.retention.hours", 3_600_000)];

/// The highest metadata.version of Apache Kafka 3.9.
const LAST_LEVEL_OF_KAFKA_3: i16 = 21;

/// Whether a segment size is a number below [`SEGMENT_BYTES_MIN`].
pub fn is_segment_too_small(value: &str) -> bool {
    value.trim().parse::<i64>().is_ok_and(|bytes| bytes < SEGMENT_BYTES_MIN)
}

/// Whether a broker runs Apache Kafka. In KRaft mode, every version of it supports a lower metadata.version than Kedge does.
pub fn is_apache_kafka(broker: &BrokerRegistration) -> bool {
    let levels = broker.features.get(METADATA_VERSION_FEATURE);
    broker.is_apache_in_migration_mode()
        || levels.is_some_and(|(lowest, _)| *lowest < MetadataVersion::MIN.feature_level())
}

/// Whether a broker runs Apache Kafka 4.0 or later.
pub fn is_apache_kafka_4(broker: &BrokerRegistration) -> bool {
    let levels = broker.features.get(METADATA_VERSION_FEATURE);
    is_apache_kafka(broker) && levels.is_some_and(|(_, highest)| *highest > LAST_LEVEL_OF_KAFKA_3)
}

/// Whether a controller runs Apache Kafka 4.0 or later.
pub fn is_apache_kafka_4_controller(controller: &ControllerRegistration) -> bool {
    controller.features.get(METADATA_VERSION_FEATURE).is_some_and(|(lowest, highest)| {
        *lowest < MetadataVersion::MIN.feature_level() && *highest > LAST_LEVEL_OF_KAFKA_3
    })
}

/// Whether a controller runs Apache Kafka 3. Kedge supports none of the lowest levels.
pub fn is_apache_kafka_3_controller(controller: &ControllerRegistration) -> bool {
    controller.features.get(METADATA_VERSION_FEATURE).is_some_and(|(lowest, highest)| {
        *lowest < MetadataVersion::MIN.feature_level() && *highest <= LAST_LEVEL_OF_KAFKA_3
    })
}

/// A segment size that a registered Apache Kafka 4 broker would not accept. The message is for the client.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "Invalid value {value} for configuration {key}: Value must be at least {SEGMENT_BYTES_MIN}, because broker {broker_id} runs \
     Apache Kafka 4"
)]
pub struct SegmentTooSmall {
    key: String,
    value: String,
    broker_id: BrokerId,
}

/// Checks a topic or broker config against what the registered Apache Kafka 4 brokers accept. A fenced broker counts too, because it
/// could not start again.
pub fn check_config(image: &Image, key: &str, value: &str) -> Result<(), SegmentTooSmall> {
    if !(SEGMENT_SIZE_KEYS.contains(&key) && is_segment_too_small(value)) {
        return Ok(());
    }
    match image.cluster.brokers.values().find(|broker| is_apache_kafka_4(broker)) {
        Some(broker) => {
            Err(SegmentTooSmall { key: key.to_owned(), value: value.to_owned(), broker_id: broker.broker_id })
        }
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Dialect, records::RegisterBrokerRecord};

    #[test]
    fn only_an_apache_kafka_4_broker_forbids_small_segments() {
        let kedge = MetadataVersion::supported_levels();
        for (levels, is_apache, is_allowed) in [(kedge, false, true), ((1, 21), true, true), ((7, 25), true, false)] {
            let mut broker = BrokerRegistration::from_record(&RegisterBrokerRecord::default());
            broker.features.insert(METADATA_VERSION_FEATURE.to_owned(), levels);
            assert_eq!(is_apache_kafka(&broker), is_apache);
            let mut image = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
            image.cluster.brokers.insert(0, broker.into());
            for key in SEGMENT_SIZE_KEYS {
                assert_eq!(check_config(&image, key, "1048575").is_ok(), is_allowed, "{levels:?}");
                assert_eq!(check_config(&image, key, "1048576"), Ok(()));
            }
            assert_eq!(check_config(&image, "retention.bytes", "1"), Ok(()));
        }
    }
}
