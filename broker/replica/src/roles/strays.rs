//! Sets aside the logs that the metadata does not assign to this broker, by renaming them to `…-stray`.
//!
//! Here the broker has only its own reading of the metadata, and no request to delete anything. A stray log therefore
//! keeps its records. A repair can read them (`scrub/strays.rs`), and an operator can bring the log back. Only a future
//! log is deleted, because it is a partial copy of another log. The [parent module](super) has the argument.

use kedge_log::{LogError, PartitionLog, TopicPartition};
use kedge_metadata_state::{Authority, BrokerId, Image, Touched};
use tracing::{error, warn};

use crate::ReplicaManager;

impl ReplicaManager {
    /// Renames the logs that the first image does not give to this broker to `…-stray`.
    ///
    /// In ZooKeeper mode the first image may be partial, because UpdateMetadata comes in pieces, so no log is a stray
    /// there. An image without any topic is not believed either. It probably comes from the wrong quorum, and would set
    /// every log aside.
    pub(super) fn set_strays_aside(&self, image: &Image) {
        let logs = self.logs.partitions();
        if image.dialect.authority != Authority::KRaft || logs.is_empty() {
            return;
        }
        if image.topics.by_id.is_empty() {
            warn!(logs = logs.len(), "the cluster has no topics, but this broker has logs; leaving them unchanged");
            return;
        }
        let broker_id = self.config.broker_id;
        for (topic_partition, future) in self.logs.future_logs() {
            if is_stray(image, broker_id, &topic_partition, &future)
                && let Err(problem) = self.logs.delete_future(&topic_partition)
            {
                error!(partition = %topic_partition, %problem, "cannot delete the future log of a stray replica");
            }
        }
        for (topic_partition, log) in logs {
            if is_stray(image, broker_id, &topic_partition, &log) {
                match self.logs.mark_stray(&topic_partition) {
                    Ok(path) => {
                        warn!(
                            partition = %topic_partition, path = %path.display(),
                            "marked a log as stray, because the metadata does not assign it to this broker"
                        )
                    }
                    Err(problem) => error!(partition = %topic_partition, %problem, "cannot mark a log as stray"),
                }
            }
        }
    }

    pub(super) fn set_other_topic_aside(&self, topic_partition: &TopicPartition) -> Result<(), LogError> {
        let path = self.logs.mark_stray(topic_partition)?;
        warn!(
            partition = %topic_partition, path = %path.display(),
            "marked a log as stray, because it has a different topic ID"
        );
        Ok(())
    }

    /// A damaged log blocks its name, which a new topic may need once the old one is deleted.
    pub(super) fn set_unassigned_damaged_logs_aside(&self, image: &Image, touched: &Touched) {
        for topic_partition in self.logs.damaged_partitions() {
            let is_deleted = touched.topics_deleted.values().any(|topic| topic.name == topic_partition.topic);
            let topic = image.topics.get(&topic_partition.topic);
            let state = topic.and_then(|topic| topic.partitions.get(&topic_partition.partition));
            let is_assigned = state.is_some_and(|state| state.replicas.contains(&self.config.broker_id));
            // As for other strays, metadata without any topic proves nothing.
            if is_deleted || (!is_assigned && !image.topics.by_id.is_empty()) {
                // A failure has been logged, and has taken the directory offline.
                let _ = self.set_damaged_log_aside(&topic_partition);
            }
        }
    }

    /// The caller holds `roles`.
    pub(super) fn set_damaged_log_aside(&self, topic_partition: &TopicPartition) -> Result<(), LogError> {
        self.logs.set_damaged_aside(topic_partition).inspect_err(|problem| {
            error!(partition = %topic_partition, %problem, "cannot mark a damaged log as stray");
            self.fail_directory_of(problem);
        })
    }
}

/// Whether a log that is found at startup is none of this broker's replicas.
///
/// It is a replica's log if the image assigns its partition to this broker, and its topic ID is that of the topic which
/// has the name now. A log without an ID may be from before topic IDs, so the name decides for it.
fn is_stray(image: &Image, broker_id: BrokerId, topic_partition: &TopicPartition, log: &PartitionLog) -> bool {
    let Some(topic) = image.topics.get(&topic_partition.topic) else { return true };
    let is_same_topic = log.topic_id().is_none_or(|topic_id| topic_id == topic.topic_id);
    let state = topic.partitions.get(&topic_partition.partition);
    !(is_same_topic && state.is_some_and(|state| state.replicas.contains(&broker_id)))
}
