//! Finds damage in this broker's logs, and repairs it from other replicas (`docs/decisions/durability.md#scrub-and-repair`).
//! `broker/log/src/damage.rs` describes the whole path, and how to add a new kind of damage.
//!
//! - `passes`: scrubs logs in the background, on request, and where a read has met damage.
//! - `repair`: replaces damaged parts with the batches that `peers` fetches.
//! - `removed`: keeps the log of a reassigned replica until the leader's is known to be intact.
//! - `strays`: offers the logs that this broker has set aside to the replicas of their partitions.
//!
//! # Guarantee
//!
//! A repair restores the records that the log had, or it changes nothing. It needs each damaged batch to be intact on
//! some replica, but no replica to be intact as a whole. Without an operator's command or setting, records are given up
//! only by a suspended recovery that knows them to be on the leader, or never to have been committed.
//!
//! # Why it holds
//!
//! A repair replaces the damaged part alone. It does not truncate and fetch again, which would give up a copy of all
//! later records, and the replica stays in the ISR. The log accepts a fetched batch only in the leader epoch that it
//! has for that offset (`broker/log/src/partition_log/rewrite.rs`), so any replica may be asked, in sync or not.
//!
//! The fetched batches also have to fill the part. They do if they have its size in bytes, or if they have all its
//! offsets and the log is not compacted (`Repairer::plan_without_loss`). Replicas of a compacted log are cleaned at
//! different times. One may still have an old value while another has dropped the tombstone that deletes it, and mixing
//! the two would bring the key back. If the size differs there, the whole log is copied from one replica.
//!
//! Silence is never taken for absence. A replica that does not answer, or an Apache Kafka broker that hides its
//! uncommitted records, may have the batch (`Miss::Unavailable`), and the repair is tried again. Outside a suspended
//! recovery, even a loss that an operator has accepted removes only what every replica has answered that it lacks. The
//! simulator finds the planted bug `RepairGivesUp`, which waits for neither the answers nor the operator.
//!
//! # What the order protects
//!
//! A repair first measures what the replicas have, then writes, and compares the two. A replica that is compacted or
//! truncated in between would otherwise leave a segment that lacks records and has no damage to show for it. A copy of
//! a whole log first waits until both replicas know its end to be committed, so that neither can truncate what is
//! copied. `repair` has the rules for a recovery that gives up.
//!
//! `tests/scrub.rs` and `tests/recovery.rs` run repairs between two brokers.
//!
//! # What is not guaranteed
//!
//! If two replicas of a compacted log are damaged, and only one of them has dropped a tombstone that matters to both
//! parts, a deleted key can come back.

mod passes;
mod peers;
mod removed;
mod repair;
mod strays;

use std::sync::Arc;

use futures_util::{FutureExt as _, future::join};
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
        tokio::spawn(join(removed::run(weak(), context()), strays::run(weak(), context())).map(drop)),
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
