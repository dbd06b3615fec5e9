//! Replicas on their way to another log directory (KIP-113): a log in `….<32 hex>-future` follows the present one until it takes its place.
//!
//! As in Kafka, the future log gets its final name first. A crash before the other one is renamed leaves two logs of a partition; the
//! next start finds out which has more ([`super::duplicates`]), where Apache Kafka asks the operator.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;

use kedge_protocol::Uuid;

use super::{LogManager, Placed};
use crate::error::{LogError, Result};
use crate::names::{TopicPartition, suffixed_directory};
use crate::partition_log::{Completeness, PartitionLog};

impl LogManager {
    pub(super) fn futures(&self) -> BTreeMap<TopicPartition, Placed> {
        self.futures.read().clone()
    }

    /// The partitions that are on their way, with their future logs, each found when it is asked for.
    pub fn future_logs(&self) -> impl Iterator<Item = (TopicPartition, Arc<PartitionLog>)> {
        let first_from = |bound: Bound<&TopicPartition>| {
            let futures = self.futures.read();
            futures.range((bound, Bound::Unbounded)).next().map(|(name, placed)| (name.clone(), placed.log.clone()))
        };
        std::iter::successors(first_from(Bound::Unbounded), move |(name, _)| first_from(Bound::Excluded(name)))
    }

    fn future(&self, topic_partition: &TopicPartition) -> Option<Placed> {
        self.futures.read().get(topic_partition).cloned()
    }

    /// The future log of a partition that is on its way.
    pub fn future_log(&self, topic_partition: &TopicPartition) -> Option<Arc<PartitionLog>> {
        self.future(topic_partition).map(|placed| placed.log)
    }

    /// The id of the log directory at an absolute path, and whether it can be used.
    pub fn directory_at(&self, path: &Path) -> Option<(Uuid, bool)> {
        let is_there = |dir: &Path| std::path::absolute(dir).is_ok_and(|absolute| absolute == path);
        let opened = self.dirs.iter().find(|dir| is_there(&dir.path)).map(|dir| (dir.directory_id, dir.is_online()));
        opened.or_else(|| self.offline_from_start.iter().any(|dir| is_there(dir)).then_some((Uuid::ZERO, false)))
    }

    /// The log directory that a partition is on its way to.
    pub fn future_directory_id_of(&self, topic_partition: &TopicPartition) -> Option<Uuid> {
        self.future(topic_partition).map(|placed| self.dirs[placed.dir].directory_id)
    }

    /// Takes a future log that the start has found. If there are two, either may be kept, because both are only copies.
    pub(super) fn load_future(&self, topic_partition: TopicPartition, placed: Placed) -> Result<()> {
        let before = self.futures.write().insert(topic_partition, placed);
        before.map_or(Ok(()), |before| self.discard(&before))
    }

    /// Settles a future log once the metadata has named the partition's topic ID and directory. One of an earlier topic
    /// is deleted. One that was about to replace a log that is gone takes its place.
    pub(super) fn settle_future(
        &self,
        topic_partition: &TopicPartition,
        topic_id: Uuid,
        directory_id: Option<Uuid>,
    ) -> Result<()> {
        let Some(future) = self.future(topic_partition) else { return Ok(()) };
        if future.log.topic_id().is_some_and(|found| found != topic_id) {
            return self.delete_future(topic_partition);
        }
        if self.placed(topic_partition).is_none() && directory_id == Some(self.dirs[future.dir].directory_id) {
            future.log.lower_completeness(Completeness::Doubtful)?;
            self.make_present(topic_partition, &future)?;
        }
        Ok(())
    }

    /// Begins to move a partition to a log directory. A future log in another one is deleted; if the partition is there already, that is all.
    pub fn create_future(&self, topic_partition: &TopicPartition, directory_id: Uuid) -> Result<()> {
        if self.future_directory_id_of(topic_partition) == Some(directory_id) {
            return Ok(());
        }
        self.delete_future(topic_partition)?;
        let _changes = self.lock_changes();
        let unknown = || LogError::UnknownPartition { partition: topic_partition.to_string() };
        let present = self.placed(topic_partition).ok_or_else(unknown)?;
        let dir = self.place(Some(directory_id), &self.counts())?;
        if present.dir == dir {
            return Ok(());
        }
        self.dirs[dir].lower_checkpoints(self.file_system(), &[topic_partition], 0)?;
        let name = suffixed_directory(topic_partition, (self.new_id)(), "future");
        let (log, _) =
            PartitionLog::open_unconfigured(self.open_log(dir, self.dirs[dir].path.join(name), topic_partition))?;
        if let Some(topic_id) = present.log.topic_id() {
            log.set_topic_id(topic_id)?;
        }
        let future = Placed { log: Arc::new(log), dir };
        self.futures.write().insert(topic_partition.clone(), future);
        present.log.disrupt();
        Ok(())
    }

    /// Writes or checks the topic id of a partition's log. A move that finishes at the same time keeps the id.
    pub fn set_topic_id(&self, topic_partition: &TopicPartition, topic_id: Uuid) -> Result<()> {
        let _changes = self.lock_changes();
        let unknown = || LogError::UnknownPartition { partition: topic_partition.to_string() };
        self.get(topic_partition).ok_or_else(unknown)?.set_topic_id(topic_id)
    }

    /// Gives a move up.
    pub fn delete_future(&self, topic_partition: &TopicPartition) -> Result<()> {
        let future = self.futures.write().remove(topic_partition);
        future.map_or(Ok(()), |future| self.discard(&future))
    }

    fn discard(&self, placed: &Placed) -> Result<()> {
        let path = self.set_aside(placed, "delete")?;
        self.delete_later(path);
        Ok(())
    }

    /// Puts the future log in the place of the present one, which is deleted; None if it has not caught up. The caller lets nobody write to
    /// either.
    pub fn promote_future(&self, topic_partition: &TopicPartition) -> Result<Option<Arc<PartitionLog>>> {
        let _changes = self.lock_changes();
        let (Some(present), Some(future)) = (self.placed(topic_partition), self.future(topic_partition)) else {
            return Ok(None);
        };
        if !future.log.replaces(&present.log)? {
            return Ok(None);
        }
        // The partition may have received its id after the move began.
        if let Some(topic_id) = present.log.topic_id() {
            future.log.set_topic_id(topic_id)?;
        }
        future.log.confirm_complete();
        future.log.lower_completeness(present.log.completeness())?;
        self.make_present(topic_partition, &future)?;
        if let Some(cleaned_to) = self.dirs[present.dir].cleaned_offset(topic_partition) {
            let dir = &self.dirs[future.dir];
            let is_hosted = |partition: &TopicPartition| self.get(partition).is_some();
            dir.set_cleaned_offset(self.file_system(), topic_partition, cleaned_to, false, || true, is_hosted)?;
        }
        if let Err(problem) = self.discard(&present) {
            tracing::error!(
                "{topic_partition} moved to another log directory, but its old log cannot be deleted until the next \
                 start: {problem}"
            );
        }
        Ok(Some(future.log))
    }

    pub(super) fn make_present(&self, topic_partition: &TopicPartition, future: &Placed) -> Result<()> {
        let dir: &Path = &self.dirs[future.dir].path;
        future.log.move_to(dir.join(topic_partition.to_string()))?;
        self.file_system().sync_dir(dir).map_err(LogError::storage("sync", dir))?;
        self.logs.write().insert(topic_partition.clone(), future.clone());
        self.futures.write().remove(topic_partition);
        Ok(())
    }
}
