//! Tells a topic that was deleted and created again from one whose ID was changed. Pure.
//!
//! A broker misses a deletion if the controller cannot reach it and its replicas are reassigned first. The next topic of that name then
//! comes with another ID. So does a live topic after an old tool has dropped its ID, or after an edit, and its logs must stay. The
//! topic's znode decides: the old topic is gone if the znode was created with the new ID, or if it is not the znode that had the old ID.

use std::collections::BTreeMap;

use kedge_metadata_state::{BrokerId, Image, TopicId, oldest_peer_version::is_provisional};
use kedge_metadata_store::StoredTopicId;

use super::{configs::NamedTopic, convert::has_replica};

/// The znode in which a topic's ID was found.
#[derive(Clone, Copy)]
pub(super) struct SeenZnode {
    stored: StoredTopicId,
    /// A log with this topic's name and another ID belongs to a deleted topic.
    pub(super) replaces_other_ids: bool,
}

/// The znodes of the topics with a replica here.
#[derive(Default)]
pub(super) struct KnownZnodes {
    by_name: BTreeMap<String, SeenZnode>,
}

/// A provisional ID is not stored with a log, so a new topic would take the old log for its own.
fn is_stored_with_logs(topic_id: TopicId) -> bool {
    topic_id != TopicId::ZERO && !is_provisional(topic_id)
}

/// The other ID under which this broker hosts a topic of the same name.
pub(super) fn conflicting_id(image: &Image, topic: &NamedTopic, broker_id: BrokerId) -> Option<TopicId> {
    let known = *image.topics.by_name.get(&topic.name)?;
    (known != topic.topic_id && is_stored_with_logs(known) && has_replica(image, &known, broker_id)).then_some(known)
}

impl KnownZnodes {
    /// The znode of the topic that the image has under this name.
    fn get(&self, image: &Image, topic_name: &str) -> Option<&SeenZnode> {
        self.by_name.get(topic_name).filter(|seen| image.topics.by_name.get(topic_name) == Some(&seen.stored.topic_id))
    }

    /// Whether a topic's znode has to be read.
    pub(super) fn needs(&self, image: &Image, topic: &NamedTopic, broker_id: BrokerId) -> bool {
        is_stored_with_logs(topic.topic_id)
            && self.get(image, &topic.name).is_none_or(|seen| seen.stored.topic_id != topic.topic_id)
            && (topic.is_hosted || conflicting_id(image, topic, broker_id).is_some())
    }

    /// Compares a znode that was just read with the one that had another ID under the same name.
    pub(super) fn assess(&self, image: &Image, topic_name: &str, stored: StoredTopicId) -> SeenZnode {
        let is_proven_by = |known: &SeenZnode| match known.stored.topic_id == stored.topic_id {
            // Another request has brought this ID during the read.
            true => known.replaces_other_ids,
            false => {
                known.stored.czxid != stored.czxid
                    && known.stored.topics_znode_created_ms == stored.topics_znode_created_ms
            }
        };
        SeenZnode {
            stored,
            replaces_other_ids: stored.is_original || self.get(image, topic_name).is_some_and(is_proven_by),
        }
    }

    /// Keeps the znodes of the topics that have entered the image.
    pub(super) fn remember(&mut self, image: &Image, znodes: BTreeMap<String, SeenZnode>) {
        let accepted =
            znodes.into_iter().filter(|(name, seen)| image.topics.by_name.get(name) == Some(&seen.stored.topic_id));
        self.by_name.extend(accepted);
    }

    /// See [`SeenZnode::replaces_other_ids`].
    pub(super) fn replaces_other_ids(&self, topic_name: &str, topic_id: TopicId) -> bool {
        self.by_name.get(topic_name).is_some_and(|seen| seen.stored.topic_id == topic_id && seen.replaces_other_ids)
    }

    /// The topic was deleted.
    pub(super) fn forget(&mut self, topic_name: &str) {
        self.by_name.remove(topic_name);
    }
}
