//! Keeps the log of a replica that a reassignment has removed, until the partition's leader has scrubbed its own and
//! has no damage.
//!
//! The controller completes a reassignment by the ISR alone, and a damaged replica stays in the ISR. The removed log
//! may therefore be the only intact copy, and the leader can read it for a repair. The wait is in this broker because
//! it then works under every controller.
//!
//! Only a scrub that was requested after the removal counts, and only from the process that took the request. A
//! restarted leader has forgotten it, so the request is made again. A leader that does not answer keeps the log. It is
//! deleted without a scrub if its topic is deleted, if the leader is Apache Kafka, which cannot scrub, or if background
//! scrubs are turned off on this broker.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, Weak, atomic::Ordering},
    time::Duration,
};

use futures_util::future::join_all;
use kedge_log::{PartitionLog, TopicPartition};
use kedge_metadata_state::{BrokerId, Image, TopicIdPartition, image::PartitionImage};
use kedge_protocol::{
    ErrorCode,
    scrub::{Action, ReplicaStatus, SELECTIONS_MAX, ScrubRequest, Selection},
};
use tokio::time::sleep;
use tracing::{debug, info};

use crate::{Partition, ReplicaManager, context::ReplicaContext};

const LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// The process of a leader that was asked for a scrub.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Scrubbing {
    broker_id: BrokerId,
    process_id: i64,
}

/// What is next for a removed log, after a request to the leader.
enum Next {
    Delete,
    Wait(Scrubbing),
    StartAgain,
}

pub(super) async fn run(manager: Weak<ReplicaManager>, context: Arc<ReplicaContext>) {
    // By the directory of the removed log.
    let mut scrubs: BTreeMap<PathBuf, Scrubbing> = BTreeMap::new();
    loop {
        let Some(strong) = manager.upgrade() else { return };
        let logs = strong.logs.removed_logs();
        if !logs.is_empty() && strong.has_image.load(Ordering::Acquire) {
            scrubs = strong.look_at_removed(&logs, &scrubs).await;
        }
        drop(strong);
        if logs.is_empty() {
            context.scrubber.log_removed.notified().await;
        }
        sleep(LOOK_INTERVAL).await;
    }
}

/// The partition of a log, unless its topic is deleted.
fn partition_of<'a>(image: &'a Image, log: &PartitionLog) -> Option<&'a PartitionImage> {
    let TopicPartition { topic, partition } = log.topic_partition();
    let topic = image.topics.get(topic).filter(|topic| log.topic_id().is_none_or(|id| id == topic.topic_id))?;
    topic.partitions.get(partition).map(Arc::as_ref)
}

/// Decides about a removed log, by what the process that was asked for a scrub reports of its own replica.
///
/// The log is deleted only if that scrub has ended and has left no damage. Without a report, the replica is offline or
/// the broker has restarted, and nothing is known.
fn next_step(status: Option<&ReplicaStatus>, scrubbing: Scrubbing) -> Next {
    match status {
        Some(status) if status.pending_bytes().is_some() || !status.damage.is_empty() => Next::Wait(scrubbing),
        Some(status) if status.was_scrubbed => Next::Delete,
        _ => Next::StartAgain,
    }
}

/// Of several removed or stray logs of one partition, the one that repairs read.
///
/// A partition can be assigned to a broker and removed more than once, and the longest log is the most likely to have
/// the wanted offsets. A poor choice does no harm, because the repair checks the epoch of each batch.
fn longest(logs: impl Iterator<Item = Arc<PartitionLog>>) -> Option<Arc<PartitionLog>> {
    logs.max_by_key(|log| log.log_end_offset())
}

impl ReplicaManager {
    /// The number of logs, including the kept ones. On ZooKeeper, a replica leaves the metadata some time before its log is removed, so
    /// the metadata is not consulted. None while a metadata change is applied, because a log is then briefly in neither list.
    pub fn count_logs(&self) -> Option<usize> {
        let _roles = self.roles.try_lock()?;
        Some(self.logs.partitions().len() + self.logs.removed_logs().len())
    }

    /// Whether the log of a replica that is being removed has to be kept.
    pub(crate) fn keeps_removed_log(&self, topic_partition: &TopicPartition) -> bool {
        let Some(log) = self.logs.get(topic_partition).filter(|_| self.config.scrub.interval.is_some()) else {
            return false;
        };
        log.log_end_offset() > log.log_start_offset() && partition_of(&self.context.image(), &log).is_some()
    }

    /// The replica from which a repair reads an offset. A broker that has got a partition back may still have its earlier log too.
    pub(crate) fn find_for_repair(&self, id: TopicIdPartition, offset: i64) -> Result<Arc<Partition>, ErrorCode> {
        match self.find(id) {
            Ok(partition) if offset < partition.log().log_end_offset() => Ok(partition),
            found => self.find_kept(id).unwrap_or(found),
        }
    }

    /// A replica without a role, for the most complete removed or stray log of a partition.
    fn find_kept(&self, id: TopicIdPartition) -> Option<Result<Arc<Partition>, ErrorCode>> {
        let image = self.context.image();
        let name = TopicPartition::new(image.topics.by_id.get(&id.topic_id)?.name.as_str(), id.partition_id);
        let logs = self.logs.removed_logs().into_iter();
        let own = logs.filter(|log| *log.topic_partition() == name && partition_of(&image, log).is_some());
        let log = self.strays_for_repair(&image, id, &name).map(|strays| longest(strays.into_iter().chain(own)));
        Some(log.transpose()?.map(|log| Arc::new(Partition::of_kept_log(id, log, self.context.clone()))))
    }

    /// Deletes the logs that are not needed any more. Returns the scrubs that the others wait for.
    async fn look_at_removed(
        &self,
        logs: &[Arc<PartitionLog>],
        scrubs: &BTreeMap<PathBuf, Scrubbing>,
    ) -> BTreeMap<PathBuf, Scrubbing> {
        let image = self.context.image();
        // By the leader, and by the process that is scrubbing for them.
        let mut groups: BTreeMap<(BrokerId, Option<i64>), Vec<&PartitionLog>> = BTreeMap::new();
        for log in logs {
            let Some(partition) = partition_of(&image, log) else {
                self.logs.delete_removed(log);
                continue;
            };
            // The leader changes back and forth in a rolling restart, and each one would begin anew.
            let is_usable = |scrub: &&Scrubbing| partition.isr.contains(&scrub.broker_id);
            let key = match scrubs.get(&log.directory()).filter(is_usable) {
                Some(scrub) => (scrub.broker_id, Some(scrub.process_id)),
                None => (partition.leader, None),
            };
            if key.0 >= 0 {
                groups.entry(key).or_default().push(log);
            }
        }
        let requests = groups.iter().flat_map(|(key, logs)| logs.chunks(SELECTIONS_MAX).map(move |logs| (*key, logs)));
        let answers =
            join_all(requests.map(|((broker_id, process_id), logs)| self.ask_leader(broker_id, process_id, logs)));
        let mut waiting = BTreeMap::new();
        for (log, next) in answers.await.into_iter().flatten() {
            match next {
                Next::Delete => {
                    info!(partition = %log.topic_partition(), "deleting the log of a removed replica");
                    self.logs.delete_removed(log);
                }
                Next::Wait(scrub) => drop(waiting.insert(log.directory(), scrub)),
                Next::StartAgain => {}
            }
        }
        waiting
    }

    /// Starts scrubs on a broker, or asks the process `scrubbing` for their results.
    async fn ask_leader<'a>(
        &self,
        broker_id: BrokerId,
        scrubbing: Option<i64>,
        logs: &[&'a PartitionLog],
    ) -> Vec<(&'a PartitionLog, Next)> {
        let selection = |log: &&PartitionLog| {
            let TopicPartition { topic, partition } = log.topic_partition();
            Selection { topic: topic.clone(), partition: *partition }
        };
        let request = ScrubRequest {
            action: if scrubbing.is_some() { Action::Describe } else { Action::Start } as i8,
            selections: logs.iter().map(selection).collect(),
            former_replica: self.config.broker_id,
        };
        let for_all = |next: &dyn Fn() -> Next| logs.iter().map(|log| (*log, next())).collect();
        let response = match self.ask_about_scrub(broker_id, &request).await {
            Ok(Some(response)) => response,
            // It cannot scrub, so there is nothing to wait for.
            Ok(None) => return for_all(&|| Next::Delete),
            Err(error) => {
                debug!(broker_id, %error, "cannot ask whether the logs of removed replicas are still needed");
                return for_all(&|| {
                    scrubbing.map_or(Next::StartAgain, |process_id| Next::Wait(Scrubbing { broker_id, process_id }))
                });
            }
        };
        let process_id = response.process_id;
        let online = response.replicas.iter().filter(|replica| !replica.is_offline);
        let statuses: BTreeMap<(&str, i32), &ReplicaStatus> =
            online.map(|it| ((it.topic.as_str(), it.partition), it)).collect();
        let next = |log: &PartitionLog| {
            let TopicPartition { topic, partition } = log.topic_partition();
            let is_same_process = scrubbing.is_none_or(|known| known == process_id);
            let status = statuses.get(&(topic.as_str(), *partition)).copied().filter(|_| is_same_process);
            next_step(status, Scrubbing { broker_id, process_id })
        };
        logs.iter().map(|log| (*log, next(log))).collect()
    }
}
