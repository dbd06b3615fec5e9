//! Logs that a reassignment has taken from this broker, and that are kept until another replica is known to be intact.
//!
//! Such a log has the name of a deleted one, so Apache Kafka and older versions of Kedge delete it when they start. The file
//! `kedge-removed-replica` in its directory has the format of an offset checkpoint, with the partition and its high watermark.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kedge_files::names::REMOVED_REPLICA;

use super::LogManager;
use crate::checkpoint::{read_private_checkpoint, write_private_checkpoint};
use crate::error::{LogError, Result};
use crate::names::TopicPartition;
use crate::partition_log::{OpenLog, PartitionLog};

impl LogManager {
    /// Like [`LogManager::delete`], but the files stay readable until [`LogManager::delete_removed`].
    pub fn remove_and_keep(&self, topic_partition: &TopicPartition) -> Result<()> {
        let unknown = || LogError::UnknownPartition { partition: topic_partition.to_string() };
        let log = self.get(topic_partition).ok_or_else(unknown)?;
        let path = self.rename_away(topic_partition, "delete")?;
        self.removed.lock().insert(path, log.clone());
        self.delete_future(topic_partition)?;
        self.write_removed_marker(&log)
    }

    pub(super) fn write_removed_marker(&self, log: &PartitionLog) -> Result<()> {
        let content = BTreeMap::from([(log.topic_partition().clone(), log.high_watermark())]);
        write_private_checkpoint(self.file_system(), &log.directory().join(REMOVED_REPLICA), &content)
    }

    /// The logs that are kept.
    pub fn removed_logs(&self) -> Vec<Arc<PartitionLog>> {
        self.removed.lock().values().cloned().collect()
    }

    /// Has the files of such a log removed, after the usual delay.
    pub fn delete_removed(&self, log: &PartitionLog) {
        let path = log.directory();
        if self.removed.lock().remove(&path).is_some() {
            log.release();
            self.delete_later(path);
        }
    }

    /// Takes a `-delete` directory that the start has found.
    pub(super) fn load_deleted(&self, dir: usize, path: PathBuf) -> Result<()> {
        let mut content = match read_private_checkpoint(self.file_system(), &path.join(REMOVED_REPLICA)) {
            // The records may be intact, and the only ones that are.
            Err(problem) if problem.is_damage() => {
                tracing::warn!(
                    "{problem}; keeping this log, which a reassignment has removed. Delete its directory once the \
                     partition's replicas are in sync"
                );
                return Ok(());
            }
            content => content?,
        };
        let Some((topic_partition, high_watermark)) = content.pop_first() else {
            self.delete_later(path);
            return Ok(());
        };
        match self.open_removed(dir, &path, topic_partition, high_watermark) {
            Ok(log) => drop(self.removed.lock().insert(path, Arc::new(log))),
            Err(problem) if problem.is_damage() => {
                tracing::warn!("{problem}; deleting this log, which a reassignment has removed");
                self.delete_later(path);
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    pub(super) fn open_removed(
        &self,
        dir: usize,
        path: &Path,
        topic_partition: TopicPartition,
        high_watermark: i64,
    ) -> Result<PartitionLog> {
        // Only its last segment is recovered. Whoever reads from it checks every batch.
        let open = OpenLog::new(self.cache.clone(), path.to_owned(), topic_partition);
        let disk = self.dirs[dir].watch.clone();
        let open = OpenLog { is_taken_as_synced: true, high_watermark, disk, is_replica: true, ..open };
        let (log, _) = PartitionLog::open_unconfigured(open)?;
        log.release();
        Ok(log)
    }
}
