//! Decides which log to keep when two log directories contain the same partition. There are two cases.
//!
//! The logs belong to different topics. A log directory failed, one of its topics was deleted and created again, and
//! the new partition was placed in another directory. After the first directory is repaired, the broker finds both logs
//! at startup. It keeps the log of the topic that is in the metadata and marks the other as stray, as Kafka does in
//! KRaft mode.
//!
//! The logs belong to the same topic. The broker stopped, or a directory failed, while a replica that had been copied
//! to another directory was replacing the original. Both logs had the same records at that time, and only one has been
//! written to since. The broker keeps that one, which has the newer leader epoch or more records.
//!
//! The choice can be wrong, so it destroys nothing. A log that loses is deleted only if its leader epochs and offsets
//! prove that the kept one has all its records (`PartitionLog::has_all_of`). Any other is renamed to `…-stray`. The
//! choice waits until the metadata has named the topic's ID.

use kedge_protocol::Uuid;
use parking_lot::MutexGuard;

use super::{LogManager, Placed};
use crate::names::TopicPartition;
use crate::partition_log::PartitionLog;

impl LogManager {
    pub(super) fn lock_duplicates(&self) -> MutexGuard<'_, Vec<Placed>> {
        self.duplicates.lock()
    }

    /// Of several logs of a partition, keeps the best one of `topic_id`. The others are renamed to `…-stray`, or
    /// deleted if that one has all their records.
    pub(super) fn resolve_duplicates(&self, topic_partition: &TopicPartition, topic_id: Uuid) {
        let is_named = |duplicate: &mut Placed| duplicate.log.topic_partition() == topic_partition;
        let mut found: Vec<Placed> = self.lock_duplicates().extract_if(.., is_named).collect();
        if found.is_empty() {
            return;
        }
        found.extend(self.placed(topic_partition));
        let is_of_topic = |placed: &Placed| placed.log.topic_id() == Some(topic_id);
        found.sort_by_key(|placed| rank(&placed.log, topic_id));
        let kept = found.pop_if(|last| is_of_topic(last));
        for other in found {
            let is_copy = kept.as_ref().is_some_and(|kept| is_of_topic(&other) && kept.log.has_all_of(&other.log));
            match self.rename(&other, if is_copy { "delete" } else { "stray" }) {
                Ok(path) => {
                    tracing::warn!("renamed a duplicate log of {topic_partition} to {}", path.display());
                    if is_copy {
                        self.delete_later(path);
                    }
                }
                // Found again at the next start.
                Err(problem) => tracing::error!("cannot rename a duplicate log of {topic_partition}: {problem}"),
            }
        }
        if let Some(placed) = kept {
            self.logs.write().insert(topic_partition.clone(), placed);
        }
    }
}

/// The order of a partition's logs, of which the greatest is kept.
///
/// A log of another topic never wins, however long it is. Among those of the topic, the later leader epoch counts
/// before the end offset, because the log that stayed in use may have been truncated below the end of the abandoned
/// one.
fn rank(log: &PartitionLog, topic_id: Uuid) -> (bool, Option<i32>, i64) {
    (log.topic_id() == Some(topic_id), log.latest_leader_epoch(), log.log_end_offset())
}
