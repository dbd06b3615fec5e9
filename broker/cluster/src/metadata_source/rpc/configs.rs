//! Which configs a ZooKeeper-mode broker knows, and which it must read before it applies a controller's request. Pure.
//!
//! The requests carry no configs, and Kafka writes no change notification for a new topic. A replica that ran on the broker's
//! defaults instead could delete records, so it enters the image only together with its topic's configs.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{
    BrokerId, Image, TopicId,
    image::{ConfigResource, ConfigResourceType},
    oldest_peer_version::APACHE_RELEASE,
    records::{ConfigRecord, MetadataRecord},
};
use kedge_metadata_store::EntityConfigs;

use super::convert::Upserts;

/// A topic that a request names.
pub(super) struct NamedTopic {
    pub(super) name: String,
    /// Zero if the controller sends no ids.
    pub(super) topic_id: TopicId,
    /// The request gives this broker a replica of it.
    pub(super) is_hosted: bool,
}

impl NamedTopic {
    pub(super) fn resource(&self) -> ConfigResource {
        ConfigResource { resource_type: ConfigResourceType::Topic, resource_name: self.name.clone() }
    }
}

/// See the module.
#[derive(Default)]
pub(super) struct KnownConfigs {
    /// The newest read of each entity. Notifications and look-ups can overtake each other on their way here.
    newest: BTreeMap<ConfigResource, EntityConfigs>,
    /// Topics that entered the image without their configs, which is allowed while they have no replica here.
    unread_topics: BTreeSet<String>,
}

impl KnownConfigs {
    /// Whether the image has this topic, under this id, with its configs.
    pub(super) fn covers(&self, image: &Image, topic: &NamedTopic) -> bool {
        let is_same = |known: &TopicId| topic.topic_id == TopicId::ZERO || topic.topic_id == *known;
        image.topics.by_name.get(&topic.name).is_some_and(is_same) && !self.unread_topics.contains(&topic.name)
    }

    /// The dynamic defaults for this broker's logs that were never read.
    pub(super) fn unread_defaults(&self, broker_id: BrokerId) -> Vec<ConfigResource> {
        let resource = |resource_name| ConfigResource { resource_type: ConfigResourceType::Broker, resource_name };
        let defaults = [String::new(), broker_id.to_string()].map(resource);
        defaults.into_iter().filter(|resource| !self.newest.contains_key(resource)).collect()
    }

    /// Records whether a topic's configs were read after the controller named it. An earlier read may be of a deleted namesake.
    pub(super) fn set_read(&mut self, topic_name: &str, is_read: bool) {
        if is_read {
            self.unread_topics.remove(topic_name);
        } else {
            self.unread_topics.insert(topic_name.to_owned());
        }
    }

    /// Makes the image agree with the newest read of this entity.
    pub(super) fn apply(&mut self, upserts: &mut Upserts, read: EntityConfigs) {
        let newest = self.newest.entry(read.resource.clone()).or_insert_with(|| read.clone());
        // `peers` puts this key into the image before ZooKeeper has it.
        let is_release_stored = newest.overrides.contains_key(APACHE_RELEASE);
        if newest.read_number < read.read_number {
            *newest = read;
        }
        let EntityConfigs { resource, overrides, .. } = &*newest;
        let image = upserts.image();
        if resource.resource_type == ConfigResourceType::Topic && image.topics.get(&resource.resource_name).is_none() {
            return;
        }
        let present = image.configs.by_resource.get(resource).cloned().unwrap_or_default();
        let changed = overrides.iter().filter(|(key, value)| present.get(*key) != Some(*value)).map(|(key, _)| key);
        let is_removed = |key: &&String| !overrides.contains_key(*key) && (*key != APACHE_RELEASE || is_release_stored);
        for key in changed.chain(present.keys().filter(is_removed)) {
            // A record of a known resource type always fits.
            let _ = upserts.push(MetadataRecord::Config(ConfigRecord {
                resource_type: resource.resource_type as i8,
                resource_name: resource.resource_name.clone(),
                name: key.clone(),
                value: overrides.get(key).cloned(),
            }));
        }
    }

    /// The topic was deleted.
    pub(super) fn forget(&mut self, topic_name: &str) {
        self.unread_topics.remove(topic_name);
        let resource_name = topic_name.to_owned();
        self.newest.remove(&ConfigResource { resource_type: ConfigResourceType::Topic, resource_name });
    }
}
