//! Remembers across a restart that this replica has committed records alone, in a leader epoch without a batch.
//!
//! Logs are compared by their last leader epoch. Suppose that A appends x in epoch 1, and B leads epoch 2 without x. A
//! leads again in epoch 3, is alone in the ISR, and commits x, which `min.insync.replicas=1` allows. If A is killed
//! before it appends anything, its log still ends in epoch 1, and B would win the comparison without x. Raft prevents
//! this with an empty entry in each term. A Kafka partition cannot have one, so the empty file
//! `kedge-lone-commit-<epoch>-<offset>.deleted` takes its place. It has to exist before the high watermark rises.
//!
//! The marker cannot rank a log too high, even if it is outdated. Whoever joins the ISR later has matched this log, so
//! a record that is committed after `<offset>` has this epoch or a later one, and a log that has it ranks higher still.
//! That holds only for a leader that was alone. For any other empty epoch, a marker could outrank committed records.
//!
//! The marker counts only while the log ends at its offset. A truncation removes it first, because after an unclean
//! election, other records can bring the log to the same end.

use kedge_files::names::LONE_COMMIT_MARKER;

use super::PartitionLog;
use crate::error::Result;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LoneCommit {
    leader_epoch: i32,
    end_offset: i64,
}

impl LoneCommit {
    pub(super) fn parse(file_name: &str) -> Option<LoneCommit> {
        let (epoch, offset) = file_name.strip_prefix(LONE_COMMIT_MARKER)?.strip_suffix(".deleted")?.split_once('-')?;
        let commit = LoneCommit { leader_epoch: epoch.parse().ok()?, end_offset: offset.parse().ok()? };
        (commit.file_name() == file_name).then_some(commit)
    }

    pub(super) fn file_name(self) -> String {
        format!("{LONE_COMMIT_MARKER}{}-{}.deleted", self.leader_epoch, self.end_offset)
    }
}

impl PartitionLog {
    /// Records that this replica, as the only member of the ISR in `leader_epoch`, is about to commit the records below
    /// `end_offset`, which are all of earlier epochs.
    pub fn record_lone_commit(&self, leader_epoch: i32, end_offset: i64) -> Result<()> {
        let mut recorded = self.lone_commit.lock();
        let commit = LoneCommit { leader_epoch, end_offset };
        if self.file_markers.are_kept() && *recorded != Some(commit) {
            self.replace_marker(recorded.map(LoneCommit::file_name), &commit.file_name())?;
            *recorded = Some(commit);
        }
        Ok(())
    }

    /// The leader epoch by which this log is ranked in a comparison.
    pub fn ranking_leader_epoch(&self) -> Option<i32> {
        let at_end = self.lone_commit.lock().filter(|commit| commit.end_offset == self.log_end_offset());
        self.latest_leader_epoch().max(at_end.map(|commit| commit.leader_epoch))
    }

    /// Has to precede a truncation to `end_offset`.
    pub(super) fn forget_lone_commit_beyond(&self, end_offset: i64) -> Result<()> {
        let mut recorded = self.lone_commit.lock();
        if let Some(commit) = recorded.filter(|commit| commit.end_offset > end_offset) {
            self.remove_if_there(&self.directory.join(&commit.file_name()))?;
            *recorded = None;
        }
        Ok(())
    }
}
