//! Replicas that move to another log directory of this broker (AlterReplicaLogDirs, KIP-113): Kafka's `ReplicaAlterLogDirsThread`.
//!
//! One at a time, so that each is done soon. The controller hears of the new directory before the replica is there: were it the other way
//! round, it would not notice when the new one fails. A move that is given up then corrects itself: [`super::directories`] tells the
//! controller wherever it is wrong.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::{Arc, Weak},
    time::Duration,
};

use kedge_config_schema::list_parts;
use kedge_log::{LogError, PartitionLog, TopicPartition};
use kedge_metadata_state::{Authority, TopicIdPartition};
use kedge_metadata_state::{
    Image,
    image::{CORDONED_LOG_DIRS, ConfigResourceType},
};
use kedge_net::blocking::{elsewhere, may_block};
use kedge_protocol::{ErrorCode, Uuid};
use parking_lot::{Mutex, MutexGuard};
use tokio::{sync::Notify, time::Instant};
use tracing::{debug, info, warn};

use super::{Hosted, Partition, ReplicaManager, pace::Pace};
use crate::link::DirectoryAssignment;

/// Bytes copied at once.
const STEP_BYTES: usize = 1 << 20;
/// From here on the log is as good as there.
const LAST_BYTES: usize = 64 << 10;
/// Nothing removes the request for a partition that is never created, so no more are remembered from this many on.
const UNKNOWN_PARTITIONS_MAX: usize = 10_000;
/// Pause after a failure.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// What is known of such moves beside the logs themselves.
#[derive(Debug, Default)]
pub(super) struct DirectoryMoves {
    /// The directories in which to create replicas that are not here yet. The key has no topic ID, because the topic may not exist yet.
    wanted: Mutex<BTreeMap<TopicPartition, Uuid>>,
    /// The controller was told that they are in the new directory, and they are about to be.
    promised: Mutex<BTreeSet<TopicIdPartition>>,
    /// Told when there may be something to copy.
    changed: Notify,
    /// Held while a partition is locked to switch to its new log. If that hangs, the partition is stuck even if its own disk works.
    pub(super) switching: Mutex<()>,
}

impl DirectoryMoves {
    fn wanted(&self) -> MutexGuard<'_, BTreeMap<TopicPartition, Uuid>> {
        self.wanted.lock()
    }

    fn promised(&self) -> MutexGuard<'_, BTreeSet<TopicIdPartition>> {
        self.promised.lock()
    }

    /// The directory in which a replica that comes now was wanted.
    pub(super) fn take_wanted(&self, topic_partition: &TopicPartition) -> Option<Uuid> {
        self.wanted().remove(topic_partition)
    }

    pub(super) fn is_wanted(&self, topic_partition: &TopicPartition) -> bool {
        self.wanted().contains_key(topic_partition)
    }

    pub(super) fn forget_topic(&self, topic_name: &str) {
        self.wanted().retain(|topic_partition, _| topic_partition.topic != topic_name);
    }

    /// Resets the state after the task that moves replicas was aborted, which can happen at any point.
    pub(super) fn start_over(&self) {
        self.promised().clear();
    }

    pub(super) fn look_again(&self) {
        self.changed.notify_one();
    }

    pub(super) fn is_promised(&self, id: TopicIdPartition) -> bool {
        self.promised().contains(&id)
    }

    pub(super) fn has_promised(&self) -> bool {
        !self.promised().is_empty()
    }
}

/// Applies `cordoned.log.dirs`: this broker's dynamic config, or else that of its file.
pub(crate) fn cordon(logs: &kedge_log::LogManager, config: &crate::ReplicaConfig, image: &Image) {
    let own = image.configs.get(ConfigResourceType::Broker, &config.broker_id.to_string());
    let value = own.and_then(|configs| configs.get(CORDONED_LOG_DIRS)).unwrap_or(&config.cordoned_log_dirs);
    logs.cordon(|directory| list_parts(value).any(|part| part == "*" || Path::new(part) == directory));
}

impl ReplicaManager {
    /// Completes when the cordoned directories have changed since the last call. Only one task may wait for this.
    pub async fn cordon_changed(&self) {
        self.cordon_changed.notified().await;
    }

    /// Moves a replica to a log directory, named by its absolute path. One that is not here yet will be made there:
    /// REPLICA_NOT_AVAILABLE says so.
    pub fn alter_log_dir(&self, topic_partition: &TopicPartition, directory: &Path) -> Result<(), ErrorCode> {
        may_block(|| {
            let _roles = self.lock_roles();
            self.begin_move(topic_partition, directory)
        })
    }

    fn begin_move(&self, topic_partition: &TopicPartition, directory: &Path) -> Result<(), ErrorCode> {
        if !topic_partition.may_move() {
            return Err(ErrorCode::INVALID_TOPIC_EXCEPTION);
        }
        let (directory_id, is_online) = self.logs.directory_at(directory).ok_or(ErrorCode::LOG_DIR_NOT_FOUND)?;
        if !is_online {
            return Err(ErrorCode::KAFKA_STORAGE_ERROR);
        }
        if self.logs.cordoned_directories().contains(&directory_id) {
            return Err(ErrorCode::INVALID_REPLICA_ASSIGNMENT);
        }
        let image = self.context.image();
        let topic = image.topics.get(&topic_partition.topic);
        let topic = topic.filter(|topic| topic.partitions.contains_key(&topic_partition.partition));
        let id =
            topic.map(|topic| TopicIdPartition { topic_id: topic.topic_id, partition_id: topic_partition.partition });
        let hosted = id.and_then(|id| self.hosted.read().get(&id).cloned());
        match hosted {
            None => {
                let mut wanted = self.directory_moves.wanted();
                if id.is_some() || wanted.len() < UNKNOWN_PARTITIONS_MAX {
                    wanted.insert(topic_partition.clone(), directory_id);
                }
                Err(if id.is_some() { ErrorCode::REPLICA_NOT_AVAILABLE } else { ErrorCode::UNKNOWN_TOPIC_OR_PARTITION })
            }
            Some(Hosted::Offline(_)) => Err(ErrorCode::KAFKA_STORAGE_ERROR),
            // As in Kafka: a second copy might lie in the one that failed.
            Some(Hosted::Online(_)) if self.logs.has_offline_dir() => Err(ErrorCode::KAFKA_STORAGE_ERROR),
            Some(Hosted::Online(_)) => {
                let begun = self.logs.create_future(topic_partition, directory_id);
                begun.map_err(|problem| {
                    warn!(partition = %topic_partition, %problem, "cannot move a replica to another log directory");
                    problem.error_code()
                })?;
                self.directory_moves.look_again();
                Ok(())
            }
        }
    }

    /// A partition that is on its way and can be copied; the one that `failed` comes last.
    fn next_move(&self, failed: Option<TopicIdPartition>) -> Option<(Arc<Partition>, Arc<PartitionLog>)> {
        let found = self.logs.future_logs().filter_map(|(topic_partition, future)| {
            // By name: under a controller without topic ids, logs have none.
            let id = self.identify(&topic_partition.topic, topic_partition.partition).ok()?;
            if future.topic_id().is_some_and(|topic_id| topic_id != id.topic_id) {
                return None;
            }
            Some((self.find(id).ok()?, future))
        });
        // One of the first two has not.
        found.take(2).min_by_key(|(partition, _)| failed == Some(partition.id()))
    }

    /// Tells the controller where a replica is about to be. An error is one to wait for.
    async fn promise(&self, partition: &Partition) -> Result<(), crate::link::LinkError> {
        let (id, linked) = (partition.id(), self.context.link.load());
        let Some(directory_id) = self.logs.future_directory_id_of(partition.log().topic_partition()) else {
            return Ok(());
        };
        self.directory_moves.promised().insert(id);
        if self.context.image().dialect.authority == Authority::KRaft {
            let (topic_id, partition_id) = (id.topic_id, id.partition_id);
            let assignment = DirectoryAssignment { directory_id, topic_id, partition_id };
            linked.link.assign_directories(vec![assignment]).await?;
        }
        Ok(())
    }

    /// Copies a replica until it is in its new directory, or is not to go there any more.
    async fn move_one(
        self: &Arc<Self>,
        partition: &Arc<Partition>,
        future: &Arc<PartitionLog>,
    ) -> Result<(), LogError> {
        let throttle = &self.context.throttles.log_dirs;
        let (mut pace, begun, mut is_promised) = (Pace::default(), Instant::now(), false);
        let is_wanted = || {
            let present = self.logs.future_log(future.topic_partition());
            present.is_some_and(|log| Arc::ptr_eq(&log, future)) && self.find(partition.id()).is_ok()
        };
        while is_wanted() {
            if let Some(pause) = throttle.pause() {
                tokio::time::sleep(pause).await;
                continue;
            }
            let started = Instant::now();
            let (source, target) = (partition.clone(), future.clone());
            let copied = in_turn(move || target.follow(&source.log(), STEP_BYTES)).await?;
            throttle.record(copied);
            if copied > LAST_BYTES {
                tokio::time::sleep(pace.rest_after(copied, started.elapsed(), begun.elapsed())).await;
                continue;
            }
            if !is_promised {
                if let Err(problem) = self.promise(partition).await {
                    debug!(
                        partition = partition.name(), %problem,
                        "failed to report a replica's new log directory to the controller, trying again"
                    );
                    tokio::time::sleep(RETRY_INTERVAL).await;
                    continue;
                }
                is_promised = true;
            }
            // The switch would wait for any stalled directory, with the partition locked.
            self.stalls_ended().await;
            let (manager, source, target) = (self.clone(), partition.clone(), future.clone());
            let switch = move || {
                let _switching = manager.directory_moves.switching.lock();
                source.change_directory(&manager.logs, &target, STEP_BYTES)
            };
            if in_turn(switch).await? {
                let directory = partition.log().directory();
                info!(
                    partition = partition.name(), directory = %directory.display(),
                    "moved the replica to another log directory"
                );
            }
        }
        Ok(())
    }
}

async fn in_turn<R: Send + 'static>(work: impl FnOnce() -> R + Send + 'static) -> R {
    elsewhere(work).await.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))
}

/// Moves the replicas that have a future log, until the manager is dropped.
pub(super) async fn run(manager: Weak<ReplicaManager>, moves: Arc<DirectoryMoves>) {
    let mut failed = None;
    loop {
        let Some(strong) = manager.upgrade() else { return };
        let Some((partition, future)) = strong.next_move(failed.take()) else {
            drop(strong);
            moves.changed.notified().await;
            continue;
        };
        let moved = strong.move_one(&partition, &future).await;
        strong.directory_moves.promised().remove(&partition.id());
        if let Err(problem) = moved {
            warn!(partition = partition.name(), %problem, "cannot copy a replica to another log directory");
            partition.suspect_damage(&problem);
            may_block(|| {
                let _roles = strong.lock_roles();
                strong.fail_directory_of(&problem);
            });
            failed = Some(partition.id());
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }
}
