//! How sure a replica is that its log has every record that it once had (`docs/decisions/durability.md#comparing-logs`).
//!
//! An elected replica leads at once only if its log is [`Completeness::Complete`], so an error in that direction can
//! lose committed records, and one in the other only costs a comparison of logs. Anything may therefore lower the
//! value, and only [`PartitionLog::confirm_complete`] raises it: when the replica has fetched up to its leader's log
//! end, or has been allowed to lead.
//!
//! A restart must not raise it either. After a crash, every log is at best doubtful. A clean shutdown lists the logs
//! that are not complete (`manager/incomplete.rs`). A known loss also has to outlast a crash, so it is stored as an
//! empty file in the log's directory. A truncation that gives committed records up because of damage creates that file
//! before it cuts.

use kedge_files::names::LOSS_MARKER;

use super::PartitionLog;
use crate::error::{LogError, Result};

/// What is known of a log, from the worst to the best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Completeness {
    /// It lacks committed records, or it is new although its partition is not.
    Lost,
    /// It was not closed cleanly, so it may lack its last records.
    Doubtful,
    /// It was closed cleanly, but nothing outside its disk confirms that it is the latest copy.
    Unconfirmed,
    /// It has every record that its replica was given.
    Complete,
}

impl PartitionLog {
    /// Only other nodes can tell that a log is complete.
    pub fn completeness(&self) -> Completeness {
        *self.completeness.lock()
    }

    /// Whether this log may lack records that its replica once had.
    pub fn may_be_incomplete(&self) -> bool {
        self.completeness() != Completeness::Complete
    }

    /// Lowers the completeness to at most this. A loss is known in memory even if it cannot be stored.
    pub fn lower_completeness(&self, at_most: Completeness) -> Result<()> {
        let before = {
            let mut completeness = self.completeness.lock();
            let lowered = at_most.min(*completeness);
            std::mem::replace(&mut *completeness, lowered)
        };
        if at_most == Completeness::Lost && before != Completeness::Lost && self.file_markers.are_kept() {
            let path = self.directory.join(LOSS_MARKER);
            self.cache.file_system().open(&path, true).map_err(LogError::storage("create", &path))?;
        }
        Ok(())
    }

    /// The replica has caught up with its leader, or it leads.
    pub fn confirm_complete(&self) {
        let before = std::mem::replace(&mut *self.completeness.lock(), Completeness::Complete);
        if before == Completeness::Lost
            && let Err(problem) = self.remove_if_there(&self.directory.join(LOSS_MARKER))
        {
            tracing::warn!("{problem}; after a restart, this replica will compare its log before it leads");
        }
    }
}
