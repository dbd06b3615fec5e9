//! Which topics ZooKeeper is known to hold, across changes of the active controller. Pure.
//!
//! An Apache Kafka broker that learns of a topic before ZooKeeper has it creates the log with the broker's default configs, and may
//! then delete its records. A new controller cannot leave such a topic out either: its predecessor may have pushed it, and a broker
//! renames the logs that a full request omits. So the pushes start only when ZooKeeper is known to hold every topic. A digest in the
//! sidecar usually proves that, without ZooKeeper.

use std::sync::Arc;

use kedge_metadata_state::Image;

use super::Driver;
use crate::{
    state::DriverState,
    verify::{FNV_OFFSET_BASIS, fnv1a},
};

fn digest(image: &Image) -> String {
    let hash = image.topics.by_id.keys().fold(FNV_OFFSET_BASIS, |hash, topic_id| fnv1a(hash, topic_id.as_bytes()));
    format!("{hash:016x}")
}

impl Driver {
    /// Takes over what an earlier controller has recorded, unless topics were created or deleted since.
    pub(super) fn recall_stored_topics(&mut self) {
        if self.facts().stored_topics_digest.is_some_and(|recorded| recorded == digest(self.latest())) {
            self.stored_topics = Some(self.latest().clone());
        }
    }

    /// Follows dual-write. What is known stays known while ZooKeeper cannot be read.
    pub(super) fn follow_stored_topics(&mut self) {
        if !self.has_migrating_apache_brokers() {
            self.stored_topics = None;
        } else if let Some(tree) = self.mirror.tree() {
            self.stored_topics = Some(tree.clone());
        }
    }

    /// What ZooKeeper is known to hold, if that includes every topic of `wanted` that still exists.
    pub(super) fn stored_topics_including(&self, wanted: &Image) -> Option<&Arc<Image>> {
        let existing = &self.latest().topics.by_id;
        self.stored_topics.as_ref().filter(|stored| {
            wanted.topics.by_id.keys().all(|id| stored.topics.by_id.contains_key(id) || !existing.contains_key(id))
        })
    }

    /// The digest of the present topics, if ZooKeeper is known to hold them all.
    pub(super) fn stored_topics_digest(&self) -> Option<String> {
        self.stored_topics_including(self.latest()).map(|_| digest(self.latest()))
    }

    /// Commits that digest if it has changed. It looks at every topic, so it is not called for every commit.
    pub(super) fn record_stored_topics(&mut self) {
        if self.state == DriverState::Dual
            && self.log_work.is_none()
            && let Some(digest) = self.stored_topics_digest()
            && self.facts().stored_topics_digest.as_ref() != Some(&digest)
        {
            self.commit_facts(None, |facts| facts.stored_topics_digest = Some(digest));
        }
    }
}
