//! The clean shutdown of all logs.

use std::sync::Arc;

use super::{LogManager, log_dir::LogDir};
use crate::checkpoint::{CLEAN_SHUTDOWN, LastRegistration, write_clean_shutdown};
use crate::error::LogError;
use crate::partition_log::PartitionLog;

impl LogManager {
    /// Stops as a clean Kafka broker does: high watermarks, every log flushed and closed, checkpoints, and the marker last, only
    /// for directories where all of that worked. Returns the failures.
    ///
    /// No append may follow; a cleaning that runs is ended first. The locks are released when the manager is dropped.
    pub fn shutdown_clean(&self, registration: Option<LastRegistration>) -> Vec<LogError> {
        self.cleaning.stop();
        let mut failures = Vec::new();
        for (dir, error) in self.close_all() {
            // In doubt the marker stays out: then the next start verifies everything above the recovery points.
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
        // After a crash, a damaged log still has to be recovered, and the marker would say that it does not.
        let recovering = self.logs_where(PartitionLog::is_recovering);
        let is_closed = |(index, dir): &(usize, &Arc<LogDir>)| {
            dir.is_online()
                && (dir.clean_shutdown.is_some() || self.damaged_in(*index).is_empty())
                && recovering.iter().all(|placed| placed.dir != *index)
        };
        let are_complete = self.are_all_complete();
        for (_, dir) in self.dirs.iter().enumerate().filter(is_closed) {
            let marker = dir.path.join(CLEAN_SHUTDOWN);
            failures.extend(write_clean_shutdown(self.file_system(), &marker, registration, are_complete).err());
        }
        failures
    }
}
