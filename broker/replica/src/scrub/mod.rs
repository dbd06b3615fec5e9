//! Finds damage in this broker's logs, and repairs it from other replicas (`docs/decisions/0031-scrub-and-repair.md`).
//!
//! - `passes`: scrubs logs in the background, on request, and where a read has met damage.
//! - `repair`: replaces damaged parts with the batches that `peers` fetches.
//! - `removed`: keeps the log of a reassigned replica until the leader's is known to be intact.

mod passes;
mod peers;
mod removed;
mod repair;

use std::sync::Arc;

use kedge_log::{LogError, TopicPartition};
use tokio::task::JoinHandle;

use crate::ReplicaManager;

/// Starts the tasks. They run until they are aborted, or the manager is gone.
pub(crate) fn start(manager: &Arc<ReplicaManager>) -> Vec<JoinHandle<()>> {
    let weak = || Arc::downgrade(manager);
    let context = || manager.context.clone();
    let mut tasks = vec![
        tokio::spawn(passes::run_requested(weak(), context())),
        tokio::spawn(passes::run_suspected(weak(), context())),
        tokio::spawn(repair::run(weak(), context())),
        tokio::spawn(removed::run(weak(), context())),
    ];
    tasks.extend(manager.config.scrub.interval.map(|interval| tokio::spawn(passes::run_background(weak(), interval))));
    tasks
}

impl ReplicaManager {
    /// How many partitions are not served because this broker is elected, and only the repair of its log is missing.
    pub fn count_waits_for_repair(&self) -> usize {
        let damaged = self.context.scrubber.damaged().into_iter().filter_map(|id| self.find(id).ok());
        damaged.filter(|partition| partition.waits_only_for_repair()).count()
    }

    /// [`crate::Partition::suspect_damage`] for a partition that is known by its name.
    pub(crate) fn suspect_damage(&self, topic_partition: &TopicPartition, error: &LogError) {
        let id = self.identify(&topic_partition.topic, topic_partition.partition);
        if let Ok(partition) = id.and_then(|id| self.find(id)) {
            partition.suspect_damage(error);
        }
    }
}
