//! Two logs of one partition.
//!
//! Of different topics: a log directory fails, a topic in it is deleted and created again, and its partition goes to another directory.
//! Once the first is repaired, a start finds both logs. Metadata knows which topic there is: its log stays, the other is set aside, as
//! Kafka does in KRaft mode.
//!
//! Of one topic: the broker ended, or a directory failed, while a replica that had moved to another directory took the place of the one it
//! was copied from. Both had the same records then, and only one was written to since: it has the newer leader epoch, or more records.

use std::sync::{MutexGuard, PoisonError};

use kedge_protocol::Uuid;

use super::{LogManager, Placed};
use crate::names::TopicPartition;

impl LogManager {
    pub(super) fn lock_duplicates(&self) -> MutexGuard<'_, Vec<Placed>> {
        self.duplicates.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Of several logs of a partition, keeps the one of `topic_id` that has most. The others are renamed to `…-stray`, or deleted if it has
    /// all that they have.
    pub(super) fn resolve_duplicates(&self, topic_partition: &TopicPartition, topic_id: Uuid) {
        let is_named = |duplicate: &mut Placed| duplicate.log.topic_partition() == topic_partition;
        let mut found: Vec<Placed> = self.lock_duplicates().extract_if(.., is_named).collect();
        if found.is_empty() {
            return;
        }
        found.extend(self.placed(topic_partition));
        let is_of_topic = |placed: &Placed| placed.log.topic_id() == Some(topic_id);
        found.sort_by_key(|it| (is_of_topic(it), it.log.latest_leader_epoch(), it.log.log_end_offset()));
        let kept = found.pop_if(|last| is_of_topic(last));
        for other in found {
            let is_copy = kept.as_ref().is_some_and(|kept| is_of_topic(&other) && kept.log.has_all_of(&other.log));
            match self.rename(&other, if is_copy { "delete" } else { "stray" }) {
                Ok(path) => {
                    tracing::warn!("another log of {topic_partition} is set aside: {}", path.display());
                    if is_copy {
                        self.delete_later(path);
                    }
                }
                // Found again at the next start.
                Err(problem) => tracing::error!("cannot set another log of {topic_partition} aside: {problem}"),
            }
        }
        if let Some(placed) = kept {
            self.logs.write().unwrap_or_else(PoisonError::into_inner).insert(topic_partition.clone(), placed);
        }
    }
}
