//! The oldest peer version: the oldest Apache Kafka version that may still read the cluster's data, for example by leading a partition
//! again. Kedge writes nothing that this version cannot read.
//!
//! The broker config [`APACHE_RELEASE`] records the version of each broker that is, or was, an Apache Kafka broker older than 3.7.
//! [`oldest_peer_version`] takes the minimum over those that are registered or still have replicas. See
//! `docs/decisions/old-versions.md`.

use std::{fmt, str::FromStr};

use kedge_protocol::ApiKey;

use crate::{
    BrokerId, Image, TopicId,
    image::{ConfigResource, ConfigResourceType},
};

pub use crate::image::APACHE_RELEASE;

/// A release of Apache Kafka: major and minor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release(pub u8, pub u8);

impl Release {
    /// The oldest that Kedge can share a cluster with.
    pub const OLDEST: Release = Release(0, 11);
    /// Knows zstd, and reads committed offsets with a leader epoch.
    pub const ZSTD: Release = Release(2, 1);
    /// Knows static members.
    pub const STATIC_MEMBERS: Release = Release(2, 3);
    /// `message.max.bytes` is 1,048,588 by default. In earlier releases it is less, and their followers reject larger batches.
    pub const LARGER_BATCHES: Release = Release(2, 5);
    /// Leaves the id in a topic's znode.
    pub const TOPIC_IDS: Release = Release(2, 8);
    /// Reads all that Kedge writes, as does every later one.
    pub const CURRENT: Release = Release(3, 7);

    /// Infers the release from ApiVersions, given a test of whether the broker serves a version of an API. 3.6 cannot be told from 3.5.
    pub fn of_broker(serves: impl Fn(ApiKey, i16) -> bool) -> Release {
        const FIRST_SERVED: [(Release, ApiKey, i16); 19] = [
            (Release(3, 7), ApiKey::FETCH, 16),
            (Release(3, 5), ApiKey::FETCH, 15),
            (Release(3, 4), ApiKey::LEADER_AND_ISR, 7),
            (Release(3, 3), ApiKey::ALTER_PARTITION, 2),
            (Release(3, 2), ApiKey::LEADER_AND_ISR, 6),
            (Release(3, 1), ApiKey::FETCH, 13),
            (Release(3, 0), ApiKey::LIST_OFFSETS, 7),
            (Release(2, 8), ApiKey::LEADER_AND_ISR, 5),
            (Release(2, 7), ApiKey::FETCH, 12),
            (Release(2, 6), ApiKey::STOP_REPLICA, 3),
            (Release(2, 5), ApiKey::JOIN_GROUP, 7),
            (Release(2, 4), ApiKey::LEADER_AND_ISR, 4),
            (Release(2, 3), ApiKey::FETCH, 11),
            (Release(2, 2), ApiKey::LEADER_AND_ISR, 2),
            (Release(2, 1), ApiKey::FETCH, 10),
            (Release(2, 0), ApiKey::FETCH, 8),
            (Release(1, 1), ApiKey::FETCH, 7),
            (Release(1, 0), ApiKey::FETCH, 6),
            (Release(0, 11), ApiKey::FETCH, 5),
        ];
        let found = FIRST_SERVED.into_iter().find(|(_, key, api_version)| serves(*key, *api_version));
        found.map_or(Release(0, 10), |(release, ..)| release)
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0, self.1)
    }
}

/// `2.0`, `2.8.2`, `0.11.0-IV2`.
impl FromStr for Release {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Release, Self::Err> {
        let mut numbers = text.trim().split(['.', '-']);
        let mut next = || numbers.next().unwrap_or_default().parse();
        Ok(Release(next()?, next()?))
    }
}

/// The brokers that have the config. What cannot be read counts as the oldest.
pub fn noted(image: &Image) -> impl Iterator<Item = (BrokerId, Release)> {
    let first = ConfigResource { resource_type: ConfigResourceType::Broker, resource_name: String::new() };
    let of_brokers = image.configs.by_resource.range(first..);
    of_brokers.take_while(|(resource, _)| resource.resource_type == ConfigResourceType::Broker).filter_map(
        |(resource, configs)| {
            Some((
                resource.resource_name.parse().ok()?,
                configs.get(APACHE_RELEASE)?.parse().unwrap_or(Release::OLDEST),
            ))
        },
    )
}

/// The oldest release among the brokers that are there or have replicas. After finalize, no old broker can return.
pub fn oldest_peer_version(image: &Image) -> Release {
    if image.excludes_old_brokers() {
        return Release::CURRENT;
    }
    let has_replicas = |broker_id: &BrokerId| {
        let mut partitions = image.topics.by_id.values().flat_map(|topic| topic.partitions.values());
        partitions.any(|partition| partition.replicas.contains(broker_id))
    };
    let counts =
        |(broker_id, _): &(BrokerId, Release)| image.cluster.brokers.contains_key(broker_id) || has_replicas(broker_id);
    noted(image).filter(counts).map(|(_, release)| release).fold(Release::CURRENT, Release::min)
}

/// The bytes that are printed as `zkid`.
const PROVISIONAL: [u8; 3] = [0xce, 0x48, 0x9d];

/// An ID for a topic whose znode may lose it, or may never get one, so that an Apache Kafka controller may still give it another. No broker
/// writes it to disk while ZooKeeper is authoritative.
pub fn provisional(unique: TopicId) -> TopicId {
    let mut bytes = *unique.as_bytes();
    bytes[..PROVISIONAL.len()].copy_from_slice(&PROVISIONAL);
    TopicId::from_bytes(bytes)
}

/// Whether an id is [`provisional`].
pub fn is_provisional(topic_id: TopicId) -> bool {
    topic_id.as_bytes().starts_with(&PROVISIONAL)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Dialect,
        image::ZkMigrationState,
        records::{ConfigRecord, MetadataRecord, PartitionRecord, RegisterBrokerRecord, TopicRecord},
    };

    fn image(releases: &[&str], registered: &[BrokerId], replicas: &[BrokerId]) -> Image {
        let topic_id = TopicId::from_bytes([7; 16]);
        let configs = releases.iter().zip(1..).map(|(release, broker_id)| {
            MetadataRecord::Config(ConfigRecord {
                resource_type: ConfigResourceType::Broker as i8,
                resource_name: format!("{broker_id}"),
                name: APACHE_RELEASE.to_owned(),
                value: Some((*release).to_owned()),
            })
        });
        let brokers = registered
            .iter()
            .map(|&broker_id| MetadataRecord::RegisterBroker(RegisterBrokerRecord { broker_id, ..Default::default() }));
        let topic = [
            MetadataRecord::Topic(TopicRecord { name: "t".to_owned(), topic_id }),
            MetadataRecord::Partition(PartitionRecord {
                topic_id,
                partition_id: 0,
                replicas: replicas.to_vec(),
                ..Default::default()
            }),
        ];
        Image::from_records(Dialect::ZOOKEEPER, configs.chain(brokers).chain(topic).map(crate::Record::from)).unwrap()
    }

    #[test]
    fn the_oldest_peer_version_rises_when_the_oldest_has_gone_and_when_the_migration_is_final() {
        let releases = ["2.0", "2.8.2"];
        assert_eq!(oldest_peer_version(&image(&releases, &[1, 2, 3], &[3])), Release(2, 0));
        assert_eq!(oldest_peer_version(&image(&releases, &[2, 3], &[1, 3])), Release(2, 0), "it may come back");
        assert_eq!(oldest_peer_version(&image(&releases, &[2, 3], &[3])), Release(2, 8));
        assert_eq!(oldest_peer_version(&image(&releases, &[3], &[3])), Release::CURRENT);
        let mut moved = image(&["two"], &[1], &[1]);
        assert_eq!(oldest_peer_version(&moved), Release::OLDEST);
        moved.features.zk_migration_state = ZkMigrationState::PostMigration;
        assert_eq!(oldest_peer_version(&moved), Release::CURRENT);
        moved.features.zk_migration_state = ZkMigrationState::None;
        moved.dialect = Dialect::kraft(crate::MetadataVersion::LATEST);
        assert_eq!(oldest_peer_version(&moved), Release::CURRENT, "a snapshot of Apache Kafka 4");
    }

    #[test]
    fn a_broker_that_was_old_commits_nothing_alone_once_it_cannot_return() {
        let mut image = image(&["2.8"], &[1], &[1]);
        let mut delta = crate::Delta::new(&image);
        let minimum = ConfigRecord {
            resource_type: ConfigResourceType::Topic as i8,
            resource_name: "t".to_owned(),
            name: "min.insync.replicas".to_owned(),
            value: Some("2".to_owned()),
        };
        delta.replay(&MetadataRecord::Config(minimum).into()).unwrap();
        image = delta.apply().0;
        assert!(!image.commits_nothing_alone("t", 1));
        image.features.zk_migration_state = ZkMigrationState::PostMigration;
        assert!(image.commits_nothing_alone("t", 1));
    }

    #[test]
    fn a_provisional_id_says_so() {
        let topic_id = provisional(TopicId::ONE);
        assert!(topic_id.to_string().starts_with("zkid") && is_provisional(topic_id) && !is_provisional(TopicId::ONE));
    }
}
