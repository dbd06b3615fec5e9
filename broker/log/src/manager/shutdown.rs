//! The clean shutdown of all logs.
//!
//! The clean-shutdown marker makes the next start skip recovery, in Kedge and in Apache Kafka. It is therefore written
//! last, and only into a directory in which everything before it has succeeded. The cleaner is stopped, then the logs
//! are synced and closed, and then the checkpoints are written.
//!
//! If the marker came before the syncs, a power loss could leave a torn segment that nobody verifies. If it came before
//! the list of [incomplete logs](super::incomplete), a log that is still catching up would count as complete, and could
//! lead without a comparison. Without the marker, the worst result is a recovery that was not needed. The next start
//! removes the marker durably before it opens a log, so it never describes a directory that has changed since.

use super::LogManager;
use crate::checkpoint::{CLEAN_SHUTDOWN, LastRegistration, write_clean_shutdown};
use crate::error::LogError;
use crate::partition_log::PartitionLog;

impl LogManager {
    /// Flushes and closes every log, writes the checkpoints, and then writes the marker into each directory in which
    /// all of that has succeeded. Returns the failures.
    ///
    /// No append may follow; a cleaning that runs is ended first. The locks are released when the manager is dropped.
    pub fn shutdown_clean(&self, registration: Option<LastRegistration>) -> Vec<LogError> {
        self.cleaning.stop();
        let mut failures = Vec::new();
        for (dir, error) in self.close_all() {
            // An offline directory gets no marker, so the next start verifies everything above its recovery points.
            self.dirs[dir].set_offline();
            failures.push(error);
        }
        for checkpoint in [
            Self::checkpoint_high_watermarks,
            Self::checkpoint_recovery_points,
            Self::checkpoint_log_start_offsets,
            Self::checkpoint_cleaned_offsets,
            Self::checkpoint_incomplete_logs,
            Self::checkpoint_scrub_times,
        ] {
            for (path, error) in checkpoint(self) {
                self.dirs.iter().filter(|dir| dir.path == path).for_each(|dir| dir.set_offline());
                failures.push(error);
            }
        }
        let are_complete = self.are_all_complete();
        for (_, dir) in self.dirs.iter().enumerate().filter(|(index, _)| self.may_be_marked_clean(*index)) {
            let marker = dir.path.join(CLEAN_SHUTDOWN);
            failures.extend(write_clean_shutdown(self.file_system(), &marker, registration, are_complete).err());
        }
        failures
    }

    /// Whether the next start may skip the recovery of a log directory whose logs have been closed.
    ///
    /// It may not if a log there still needs its recovery. That is so for a suspended one, and for a log that this
    /// process could not open after a crash, which an operator may repair before the next start.
    fn may_be_marked_clean(&self, index: usize) -> bool {
        let dir = &self.dirs[index];
        dir.is_online()
            && (dir.clean_shutdown.is_some() || self.damaged_in(index).is_empty())
            && self.logs_where(PartitionLog::is_recovering).iter().all(|placed| placed.dir != index)
    }
}
