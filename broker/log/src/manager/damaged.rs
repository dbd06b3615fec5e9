//! Logs that the start could not open because of their content. Their files and their checkpoint entries stay as they are, so
//! that the operator can repair them. No other log is created in their place, because an empty one could pass for the replica.

use std::path::{Path, PathBuf};

use super::LogManager;
use crate::error::{LogError, Result};
use crate::names::{TopicPartition, suffixed_directory};
use crate::partition_log::OpenLog;

/// See the module.
#[derive(Clone)]
pub(super) struct DamagedLog {
    pub(super) topic_partition: TopicPartition,
    dir: usize,
    path: PathBuf,
    problem: String,
    pub(super) recovery_point: i64,
    pub(super) log_start_offset: i64,
    pub(super) high_watermark: i64,
}

impl LogManager {
    /// Notes that a log in the log directory `dir` could not be opened.
    pub(super) fn note_damaged(&self, dir: usize, open: OpenLog, problem: &LogError) {
        tracing::error!(
            "the log of {} is damaged, so this replica stays offline: {problem}. See \"A damaged log\" in \
             docs/troubleshooting.md",
            open.topic_partition
        );
        self.damaged.write().push(DamagedLog {
            topic_partition: open.topic_partition,
            dir,
            path: open.directory,
            problem: problem.to_string(),
            recovery_point: open.recovery_point,
            log_start_offset: open.log_start_offset,
            high_watermark: open.high_watermark,
        });
    }

    /// [`LogError::Damaged`] if the partition has such a log.
    pub(super) fn check_undamaged(&self, topic_partition: &TopicPartition) -> Result<()> {
        let damaged = self.damaged.read();
        match damaged.iter().find(|log| log.topic_partition == *topic_partition) {
            Some(log) => Err(LogError::Damaged { path: log.path.clone(), problem: log.problem.clone() }),
            None => Ok(()),
        }
    }

    /// The partitions that have a damaged log.
    pub fn damaged_partitions(&self) -> Vec<TopicPartition> {
        let damaged = self.damaged.read();
        damaged.iter().map(|log| log.topic_partition.clone()).collect()
    }

    /// Marks the damaged log of a partition that this broker no longer has as stray, which frees its name. It is not deleted,
    /// because its topic ID may be unknown.
    pub fn set_damaged_aside(&self, topic_partition: &TopicPartition) -> Result<()> {
        let _changes = self.lock_changes();
        let mut damaged = self.damaged.write();
        while let Some(index) = damaged.iter().position(|log| log.topic_partition == *topic_partition) {
            self.rename_to_stray(damaged[index].dir, topic_partition, &damaged[index].path)?;
            damaged.remove(index);
        }
        Ok(())
    }

    /// Marks a partition directory that has no open log as stray.
    pub(super) fn rename_to_stray(&self, dir: usize, topic_partition: &TopicPartition, path: &Path) -> Result<()> {
        let log_dir = &self.dirs[dir].path;
        let name = suffixed_directory(topic_partition, (self.new_id)(), "stray");
        let stray = self.place_of_strays(log_dir)?.join(name);
        self.file_system().rename(path, &stray).map_err(LogError::storage("rename", path))?;
        tracing::warn!("moved a damaged log of {topic_partition} to {}", stray.display());
        self.file_system().sync_dir(log_dir).map_err(LogError::storage("sync", log_dir))
    }

    /// Those in one log directory.
    pub(super) fn damaged_in(&self, dir: usize) -> Vec<DamagedLog> {
        let damaged = self.damaged.read();
        damaged.iter().filter(|log| log.dir == dir).cloned().collect()
    }
}
