//! Decides which logs may be incomplete after a clean shutdown. After any other shutdown, all may be.
//!
//! A clean shutdown proves only that the logs are as that process left them. Two things can still be wrong.
//!
//! The process may have stopped before a log had caught up after an earlier crash. A quick restart would then make a
//! short log count as complete. So the shutdown lists such logs in a file, before it writes the clean-shutdown marker.
//! The file has the format of an offset checkpoint, with each log's end offset, and Apache Kafka ignores it. If it is
//! damaged, every log counts as listed.
//!
//! Or the whole directory may be an older copy, such as a restored snapshot, which is consistent in itself
//! (`docs/decisions/durability.md#how-complete-a-log-is`). The marker therefore has the broker epoch of the
//! process that wrote it, and [`LogManager::check_for_older_copies`] compares that with the last registration that the
//! cluster knows. The caller has to do so before any replica gets a role. Until then the marker is kept under another
//! name, and it is removed only after the result is stored. A start that failed in between would otherwise turn a known
//! loss into an ordinary crash. The simulator finds the planted bug `OlderDiskIsTrusted`.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use kedge_files::names::{INCOMPLETE_LOGS, UNCHECKED_SHUTDOWN};

use super::{LogManager, log_dir::LogDir};
use crate::checkpoint::{LastRegistration, read_private_checkpoint, write_private_checkpoint};
use crate::error::{LogError, Result};
use crate::files::FileSystem;
use crate::names::TopicPartition;
use crate::partition_log::{Completeness, PartitionLog};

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

fn is_in_doubt(log: &PartitionLog) -> bool {
    log.completeness() <= Completeness::Doubtful
}

/// What the broker's previous registration says of a directory that a process with the registration `closed_by` has
/// closed cleanly.
///
/// If both are the same, no process has served since, and the directory is current. If a later one has registered, it
/// may have acknowledged records that this copy lacks. If the store knows none, or only an earlier one, nothing is
/// proved either way.
///
/// A marker without a registration, or with one from the other store, may be of any age: a backup from before a migration has one.
fn completeness_of_closed_dir(closed_by: Option<LastRegistration>, previous: Option<LastRegistration>) -> Completeness {
    let Some(previous) = previous else { return Completeness::Unconfirmed };
    match closed_by.and_then(|closed_by| order(closed_by, previous)) {
        Some(Ordering::Equal) => Completeness::Complete,
        Some(Ordering::Greater) => Completeness::Unconfirmed,
        Some(Ordering::Less) | None => Completeness::Lost,
    }
}

/// None if different stores have given the two epochs.
fn order(first: LastRegistration, second: LastRegistration) -> Option<Ordering> {
    use LastRegistration::{KRaft, ZooKeeper};
    match (first, second) {
        (KRaft(first), KRaft(second)) | (ZooKeeper(first), ZooKeeper(second)) => Some(first.cmp(&second)),
        _ => None,
    }
}

impl LogManager {
    /// Compares each cleanly closed directory with the registration that this broker had before the present one, as far as its store
    /// knows. If another process has registered than the one that closed the directory, it may be an older copy. Returns the directories
    /// in which that could not be stored.
    pub fn check_for_older_copies(&self, previous: Option<LastRegistration>) -> Vec<(PathBuf, LogError)> {
        self.in_every_dir(|index, dir| {
            let Some(shutdown) = dir.unchecked_shutdown.or(dir.clean_shutdown) else { return Ok(()) };
            let closed_by = shutdown.registration;
            let completeness = completeness_of_closed_dir(closed_by, previous);
            let path = dir.path.display();
            if closed_by.zip(previous).and_then(|(first, second)| order(first, second)) == Some(Ordering::Less) {
                tracing::warn!(
                    ?closed_by,
                    last_registration = ?previous,
                    "log directory {path} is an older copy, or the last start has failed: this broker has registered since it \
                     was closed. Its replicas do not lead before their logs are compared with the others"
                );
            } else if completeness == Completeness::Lost {
                tracing::info!(
                    "log directory {path} was closed by another program or in another mode. Its replicas do not lead before \
                     their logs are compared with the others"
                );
            }
            let logs = self.logs_where(|_| true).into_iter().filter(|placed| placed.dir == index);
            logs.map(|placed| placed.log.lower_completeness(completeness)).fold(Ok(()), Result::and)?;
            self.remove_if_there(&dir.path.join(UNCHECKED_SHUTDOWN))
        })
    }

    fn remove_if_there(&self, path: &Path) -> Result<()> {
        if self.file_system().exists(path)? {
            self.file_system().remove_file(path).map_err(LogError::storage("remove", path))?;
        }
        Ok(())
    }

    /// BrokerRegistration's `PreviousBrokerEpoch`. None unless every directory is online and was closed by the same clean stop, and no
    /// log is in doubt. An Apache Kafka controller knows nothing else about the logs.
    pub fn previous_broker_epoch(&self) -> Option<i64> {
        let mut epochs = self.dirs.iter().map(|dir| dir.clean_shutdown?.broker_epoch);
        let first = epochs.next()??;
        let is_clean = first >= 0 && !self.has_offline_dir() && epochs.all(|epoch| epoch == Some(first));
        (is_clean && self.are_all_complete()).then_some(first)
    }

    pub(super) fn are_all_complete(&self) -> bool {
        self.logs_where(is_in_doubt).is_empty() && self.damaged.read().is_empty()
    }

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
            self.remove_if_there(&path)
        })
    }
}
