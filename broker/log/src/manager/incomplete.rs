//! Remembers, over a clean shutdown, which logs may be incomplete. After any other shutdown, all may be.
//!
//! The file has the format of an offset checkpoint, with each log's end offset. Apache Kafka ignores it.

use std::collections::BTreeMap;
use std::path::PathBuf;

use kedge_files::names::INCOMPLETE_LOGS;

use super::{LogManager, log_dir::LogDir};
use crate::checkpoint::{read_private_checkpoint, write_private_checkpoint};
use crate::error::{LogError, Result};
use crate::files::FileSystem;
use crate::names::TopicPartition;

/// What the file of a log directory lists. None if it is damaged.
pub(super) struct IncompleteLogs(Option<BTreeMap<TopicPartition, i64>>);

impl IncompleteLogs {
    pub(super) fn read(file_system: &dyn FileSystem, dir: &LogDir) -> Result<IncompleteLogs> {
        match read_private_checkpoint(file_system, &dir.path.join(INCOMPLETE_LOGS)) {
            Err(LogError::InvalidFile { path, what }) => {
                tracing::warn!("{}: {what}; assuming that every log may be incomplete", path.display());
                Ok(IncompleteLogs(None))
            }
            listed => Ok(IncompleteLogs(Some(listed?))),
        }
    }

    pub(super) fn contains(&self, topic_partition: &TopicPartition) -> bool {
        self.0.as_ref().is_none_or(|listed| listed.contains_key(topic_partition))
    }
}

impl LogManager {
    /// Writes the file of every online directory, or removes it if it would be empty. Returns the directories in which that failed.
    pub(super) fn checkpoint_incomplete_logs(&self) -> Vec<(PathBuf, LogError)> {
        self.in_every_dir(|index, dir| {
            let path = dir.path.join(INCOMPLETE_LOGS);
            // An operator may repair a damaged log by removing records.
            let ends = self.offsets_in(
                index,
                |log| log.may_be_incomplete().then(|| log.log_end_offset()),
                |damaged| damaged.recovery_point,
            );
            if !ends.is_empty() {
                return write_private_checkpoint(self.file_system(), &path, &ends);
            }
            if self.file_system().exists(&path)? {
                self.file_system().remove_file(&path).map_err(LogError::storage("remove", &path))?;
            }
            Ok(())
        })
    }
}
