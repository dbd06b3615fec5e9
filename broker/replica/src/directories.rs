//! Tells the controller in which log directory each replica here is (KIP-858), wherever metadata says something else: after a copy from
//! ZooKeeper, which knows no directories, and after the broker chose one itself.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use kedge_metadata_state::{
    Authority, Image, TopicIdPartition,
    image::topics::{DIRECTORY_LOST, is_reserved_directory},
};
use kedge_net::blocking::may_block;
use kedge_protocol::ErrorCode;
use tracing::{debug, info};

use super::{Hosted, Partition, ReplicaManager};
use crate::link::DirectoryAssignment;

/// Pause between two looks. Nothing waits for it: until a directory fails nobody needs to know where a replica is.
pub(super) const INTERVAL: Duration = Duration::from_millis(500);
/// Most assignments in one request (Kafka's `AssignmentsManager`).
const ASSIGNMENTS_MAX: usize = 2250;

/// What is known from earlier looks.
#[derive(Default)]
pub(super) struct Progress {
    /// The image of the last look after which nothing was left to report.
    pub(super) complete_for: Option<Arc<Image>>,
    /// [`ReplicaManager::failed_replicas`] before the last look.
    failed_replicas: u64,
    /// The replicas that the last look did not reach because its request was full, in reverse order.
    backlog: Vec<TopicIdPartition>,
}

impl ReplicaManager {
    /// How many replicas have gone offline since the start while their log directories stayed online.
    pub fn failed_replicas(&self) -> u64 {
        self.context.failed_replicas.load(Ordering::Acquire)
    }

    /// The next request's share of what the controller does not know, or knows wrongly. Empty only if all replicas were
    /// examined.
    fn unassigned(&self, image: &Image, backlog: &mut Vec<TopicIdPartition>) -> Vec<DirectoryAssignment> {
        let mut assignments = self.failed_unnoticed(image);
        assignments.truncate(ASSIGNMENTS_MAX);
        let room = ASSIGNMENTS_MAX - assignments.len();
        let take = |backlog: &mut Vec<TopicIdPartition>| -> Vec<DirectoryAssignment> {
            let partitions = std::iter::from_fn(|| backlog.pop()).filter_map(|id| self.find(id).ok());
            partitions.filter_map(|partition| self.assignment(image, &partition)).take(room).collect()
        };
        let mut found = take(backlog);
        if found.is_empty() && backlog.is_empty() {
            backlog.extend(self.hosted.read().keys().rev());
            found = take(backlog);
        }
        assignments.extend(found);
        assignments
    }

    /// The replica's directory, if the image names another one.
    fn assignment(&self, image: &Image, partition: &Partition) -> Option<DirectoryAssignment> {
        let id = partition.id();
        if self.directory_moves.is_promised(id) {
            return None;
        }
        let known = image.topics.partition(&id.topic_id, id.partition_id)?.directory(self.config.broker_id)?;
        let directory_id = self.logs.directory_id_of(partition.log().topic_partition())?;
        let assignment = DirectoryAssignment { directory_id, topic_id: id.topic_id, partition_id: id.partition_id };
        (known != directory_id).then_some(assignment)
    }

    /// Offline replicas that the controller takes for online. It takes a replica out of the ISR only if that is assigned to a failed
    /// directory, or to LOST. Any failed one will do: the assignment is corrected once the replica is online again.
    fn failed_unnoticed(&self, image: &Image) -> Vec<DirectoryAssignment> {
        let directory_id = self.offline_directories().first().copied().unwrap_or(DIRECTORY_LOST);
        let online = self.logs.online_directories();
        let hosted = self.hosted.read();
        let failed =
            hosted.iter().filter(|(_, hosted)| matches!(hosted, Hosted::Offline(ErrorCode::KAFKA_STORAGE_ERROR)));
        let assignments = failed.filter_map(|(id, _)| {
            let known = image.topics.partition(&id.topic_id, id.partition_id)?.directory(self.config.broker_id)?;
            let assignment = DirectoryAssignment { directory_id, topic_id: id.topic_id, partition_id: id.partition_id };
            let seems_online = online.contains(&known) || (is_reserved_directory(known) && known != DIRECTORY_LOST);
            seems_online.then_some(assignment)
        });
        assignments.collect()
    }

    /// One look. True if there will be nothing to report before the next image.
    pub(super) async fn assign_directories(&self, progress: &mut Progress) -> bool {
        let image = self.context.image();
        let linked = self.context.link.load();
        let failed_replicas = self.failed_replicas();
        if std::mem::replace(&mut progress.failed_replicas, failed_replicas) != failed_replicas {
            progress.complete_for = None;
        }
        // A config can take a replica offline, by making its topic a tiered one.
        let is_looked_at = progress.complete_for.as_ref().is_some_and(|seen| {
            seen.topics.by_id.ptr_eq(&image.topics.by_id) && seen.configs.by_resource.ptr_eq(&image.configs.by_resource)
        });
        if is_looked_at || image.dialect.authority != Authority::KRaft {
            return true;
        }
        // While roles are being taken on, much is about to change.
        if self.roles.try_lock().is_none() || linked.broker_epoch.value < 0 {
            return false;
        }
        // Asked first: a log that is opened after the look would never be told of.
        let is_settled = self.is_settled() && !self.directory_moves.has_promised();
        let assignments = may_block(|| self.unassigned(&image, &mut progress.backlog));
        if assignments.is_empty() {
            progress.complete_for = is_settled.then_some(image);
            return false;
        }
        let count = assignments.len();
        match linked.link.assign_directories(assignments).await {
            Ok(()) => info!(count, "reported the log directories of replicas to the controller"),
            Err(error) => debug!(%error, count, "failed to report the log directories of replicas to the controller"),
        }
        false
    }
}
