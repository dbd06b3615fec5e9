//! Tells the controller in which log directory each replica here is (KIP-858), wherever metadata says something else: after a copy from
//! ZooKeeper, which knows no directories, and after the broker chose one itself.

use std::{
    sync::{Arc, PoisonError},
    time::Duration,
};

use kedge_metadata_state::{Authority, Image};
use kedge_net::blocking::may_block;
use kedge_protocol::ErrorCode;
use tracing::{debug, info};

use super::{Hosted, ReplicaManager, roles::is_reserved_directory};
use crate::link::DirectoryAssignment;

/// Pause between two looks. Nothing waits for it: until a directory fails nobody needs to know where a replica is.
pub(super) const INTERVAL: Duration = Duration::from_millis(500);
/// Most assignments in one request (Kafka's `AssignmentsManager`).
const ASSIGNMENTS_MAX: usize = 2250;

impl ReplicaManager {
    /// What the controller does not know, or knows wrongly.
    fn unassigned(&self, image: &Image) -> Vec<DirectoryAssignment> {
        let mut assignments = self.failed_unnoticed(image);
        for partition in self.online() {
            let id = partition.id();
            if self.directory_moves.is_promised(id) {
                continue;
            }
            let Some(state) = image.topics.partition(&id.topic_id, id.partition_id) else { continue };
            let known = state.directory(self.config.broker_id);
            let Some(directory_id) = self.logs.directory_id_of(partition.log().topic_partition()) else { continue };
            if known.is_some_and(|known| known != directory_id) {
                let (topic_id, partition_id) = (id.topic_id, id.partition_id);
                assignments.push(DirectoryAssignment { directory_id, topic_id, partition_id });
            }
            if assignments.len() >= ASSIGNMENTS_MAX {
                break;
            }
        }
        assignments.truncate(ASSIGNMENTS_MAX);
        assignments
    }

    /// Replicas that failed before the controller learned their directory. It takes a replica out of the ISR only if that is assigned
    /// to a failed directory. Any failed one will do: the assignment is corrected once the replica is online again.
    fn failed_unnoticed(&self, image: &Image) -> Vec<DirectoryAssignment> {
        let Some(&directory_id) = self.offline_directories().first() else { return Vec::new() };
        let online = self.logs.online_directories();
        let hosted = self.hosted.read().unwrap_or_else(PoisonError::into_inner);
        let failed =
            hosted.iter().filter(|(_, hosted)| matches!(hosted, Hosted::Offline(ErrorCode::KAFKA_STORAGE_ERROR)));
        let assignments = failed.filter_map(|(id, _)| {
            let known = image.topics.partition(&id.topic_id, id.partition_id)?.directory(self.config.broker_id)?;
            let assignment = DirectoryAssignment { directory_id, topic_id: id.topic_id, partition_id: id.partition_id };
            (is_reserved_directory(known) || online.contains(&known)).then_some(assignment)
        });
        assignments.collect()
    }

    /// One look. `looked_at` is the image of the last one after which nothing was left to say. True if nothing will be before the
    /// next image.
    pub(super) async fn assign_directories(&self, looked_at: &mut Option<Arc<Image>>) -> bool {
        let image = self.context.image();
        let linked = self.context.link.load();
        let is_looked_at = looked_at.as_ref().is_some_and(|seen| seen.topics.by_id.ptr_eq(&image.topics.by_id));
        if is_looked_at || image.dialect.authority != Authority::KRaft {
            return true;
        }
        // While roles are being taken on, much is about to change.
        if self.roles.try_lock().is_err() || linked.broker_epoch.value < 0 {
            return false;
        }
        // Asked first: a log that is opened after the look would never be told of.
        let is_settled = self.is_settled() && !self.directory_moves.has_promised();
        let assignments = may_block(|| self.unassigned(&image));
        if assignments.is_empty() {
            *looked_at = is_settled.then_some(image);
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
