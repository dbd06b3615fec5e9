//! What a fetcher does to a follower's log: it appends, and truncates to match the leader. Each change holds the change
//! lock, and counts only in the leader epoch of its request.
//!
//! # Guarantee
//!
//! A follower's log is a prefix of its leader's before anything is appended to it, apart from what retention and
//! compaction have removed. A truncation removes only records that the leader lacks, and if the leader was elected
//! cleanly, those were never committed. It has to remove more in a log without leader epochs, or if the cut falls into
//! damage. The follower then fetches the rest again.
//!
//! # Why it holds
//!
//! A leader epoch and an offset identify a record, because an epoch has one leader. Each fetch names the follower's
//! last epoch, and the leader answers with records only if its own log has that epoch up to the fetch offset. Otherwise
//! it says where that epoch ends, and the follower truncates to the point where the two histories can still agree
//! ([`divergence_point`]) and asks again. `fetcher/alignment.rs` does the same with leaders that are too old for this
//! exchange.
//!
//! The follower does not truncate to its own high watermark, unless there are no epochs to compare. It learns the high
//! watermark one fetch late, so it would remove committed records, and could be elected before it has fetched them
//! again (KIP-101). The simulator finds the opposite mistake, a follower that keeps a diverged end, as the planted bug
//! `FollowerKeepsItsTail`.
//!
//! # If the leader does lack committed records
//!
//! That happens after an unclean election, or after a loss that nothing has caught. The follower has to match its
//! leader all the same, but it may have the only copy. Before it truncates below its own high watermark, it therefore
//! saves the records in its log directory, unless the operator has turned that off. If that fails, it does not
//! truncate, and tries again. Committed records above its own high watermark are not saved, because it does not know
//! that they are committed.

use std::path::PathBuf;

use bytes::Bytes;
use kedge_log::{Completeness, EpochEndOffset, LogError, LogManager, PartitionLog};
use kedge_metadata_store::planted::{PlantedBug, has_bug};
use kedge_net::blocking::may_block;
use tracing::{info, warn};

use super::{Partition, Role};
use crate::metrics::ReplicaMetrics;

/// Where a follower's next fetch starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FollowPosition {
    pub(crate) fetch_offset: i64,
    pub(crate) last_fetched_epoch: i32,
    pub(crate) log_start_offset: i64,
}

impl Partition {
    /// Where the next fetch from the leader starts; None if this replica does not follow in that epoch any more.
    pub(crate) fn follow_position(&self, leader_epoch: i32) -> Option<FollowPosition> {
        let state = self.read_state();
        let last_epoch = self.log().latest_leader_epoch().filter(|_| !has_bug(PlantedBug::FollowerKeepsItsTail));
        state.role.follows_in(leader_epoch).then(|| FollowPosition {
            fetch_offset: self.log().log_end_offset(),
            last_fetched_epoch: last_epoch.unwrap_or(-1),
            log_start_offset: self.log().log_start_offset(),
        })
    }

    /// Appends what a fetch at `fetch_offset` brought and follows the leader's high watermark and log start. Ok(0) and nothing
    /// done if the role or the log has moved since the fetch was sent.
    pub(crate) fn append_from_leader(
        &self,
        leader_epoch: i32,
        fetch_offset: i64,
        records: &Bytes,
        leader_high_watermark: i64,
        leader_log_start_offset: i64,
    ) -> Result<usize, LogError> {
        let state = self.read_state();
        if !state.role.follows_in(leader_epoch) || self.log().log_end_offset() != fetch_offset {
            return Ok(0);
        }
        let appended = match self.log().append_as_follower(records) {
            // The leader's log starts inside a batch (DeleteRecords). Ours, which is empty, has to start where that batch does.
            Err(LogError::UnexpectedAppendOffset { first_offset, last_offset, log_end_offset })
                if self.log().log_start_offset() == log_end_offset && last_offset >= log_end_offset =>
            {
                info!(
                    partition = self.name(),
                    first_offset, log_end_offset, "the empty log will start at the leader's first batch"
                );
                self.after_cut(self.log().truncate_fully_and_start_at(first_offset))?;
                self.log().append_as_follower(records)
            }
            appended => appended,
        };
        // A full disk has to hear of deleted records, which may be what makes room again.
        if appended.as_ref().err().is_none_or(LogError::is_disk_full) {
            self.follow_offsets(leader_high_watermark, leader_log_start_offset)?;
        }
        // What could not be appended has crossed the network too.
        if self.is_throttled.as_follower() {
            self.context.throttles.follower.record(records.len());
        }
        let size_bytes = appended?.map_or(0, |info| info.size_bytes);
        self.context.metrics.replicated_bytes.add(size_bytes as u64);
        if let Role::Follower { is_added: true, .. } = state.role {
            self.context.metrics.reassignment_bytes_in.add(size_bytes as u64);
        }
        Ok(size_bytes)
    }

    fn follow_offsets(&self, leader_high_watermark: i64, leader_log_start_offset: i64) -> Result<(), LogError> {
        if self.log().set_high_watermark(leader_high_watermark).is_some() {
            self.high_watermark_moved.wake();
        }
        let log_start_offset = leader_log_start_offset.min(self.log().high_watermark());
        if log_start_offset > self.log().log_start_offset() {
            self.log().advance_log_start_offset(log_start_offset)?;
            self.high_watermark_moved.wake();
        }
        Ok(())
    }

    /// Cuts what the leader does not have, as far as one answer tells; the next fetch finds out the rest (KIP-595). Returns false, and
    /// does nothing, if this replica does not follow in that epoch or its disk is stalled.
    pub(crate) fn truncate_to_divergence(
        &self,
        leader_epoch: i32,
        leader_end: EpochEndOffset,
    ) -> Result<bool, LogError> {
        let state = self.read_state();
        if !state.role.follows_in(leader_epoch) {
            return Ok(false);
        }
        self.truncate(divergence_point(&self.log(), leader_end)).map(|()| true)
    }

    /// The epoch of the last record. A later one, in which this replica led and wrote nothing, would mean nothing to another.
    pub(crate) fn last_written_epoch(&self) -> Option<i32> {
        self.log().leader_epoch_of(self.log().log_end_offset() - 1)
    }

    /// The leader's log ends before ours (an unclean election): cut to it.
    pub(crate) fn truncate_to_leader_end(&self, leader_epoch: i32, leader_end_offset: i64) -> Result<(), LogError> {
        let state = self.read_state();
        if state.role.follows_in(leader_epoch) { self.truncate(leader_end_offset) } else { Ok(()) }
    }

    /// The leader's log starts after ours ends: start anew there.
    pub(crate) fn restart_at(&self, leader_epoch: i32, leader_start_offset: i64) -> Result<(), LogError> {
        let state = self.read_state();
        if !state.role.follows_in(leader_epoch) {
            return Ok(());
        }
        warn!(
            partition = self.name(),
            leader_start_offset,
            "the leader's log starts after the end of this replica; truncating fully and starting at the leader's \
             log start offset"
        );
        ReplicaMetrics::add(&self.context.metrics.truncations, 1);
        self.after_cut(self.log().truncate_fully_and_start_at(leader_start_offset))
    }

    fn truncate(&self, end_offset: i64) -> Result<(), LogError> {
        match self.truncate_exactly(end_offset) {
            // The truncation needs the damaged batches to rebuild the producer state, and their repair waits for a
            // commit that needs this truncation. So the log is truncated at the damage instead. The leader has the
            // records in between, and the log counts as lost until it has fetched them again.
            Err(LogError::KnownDamage { offsets, .. }) if self.context.scrubber.waits_for_commit(self.id) => {
                self.log().lower_completeness(Completeness::Lost)?;
                self.truncate_exactly(offsets.start)
            }
            truncated => truncated,
        }
    }

    fn truncate_exactly(&self, end_offset: i64) -> Result<(), LogError> {
        // The offset comes from another broker, and the log asserts that it is not negative.
        let end_offset = end_offset.max(0);
        let (log_end_offset, high_watermark) = (self.log().log_end_offset(), self.log().high_watermark());
        let is_truncated = if end_offset < high_watermark {
            let files = self.after_cut(may_block(|| self.truncate_committed(end_offset)))?;
            warn!(partition = self.name(), log_end_offset, end_offset, high_watermark, saved_in = ?files, "truncating below the high watermark");
            ReplicaMetrics::add(&self.context.metrics.truncations_below_high_watermark, 1);
            true
        } else {
            self.after_cut(self.log().truncate_to(end_offset))?
        };
        if is_truncated {
            ReplicaMetrics::add(&self.context.metrics.truncations, 1);
            info!(partition = self.name(), log_end_offset, end_offset, "truncated the log");
        }
        Ok(())
    }

    /// The leader lacks these records, so this may be their only copy. Returns the files in which they are saved.
    fn truncate_committed(&self, end_offset: i64) -> Result<Vec<PathBuf>, LogError> {
        if self.context.truncated_retention.keeps_nothing() {
            return self.log().truncate_to(end_offset).map(|_| Vec::new());
        }
        self.log().truncate_and_save(end_offset)
    }

    /// Takes the log that was made in another log directory, if it has caught up. It may copy the last `max_bytes` bytes: nothing is
    /// written meanwhile.
    pub(crate) fn change_directory(
        &self,
        logs: &LogManager,
        future: &PartitionLog,
        max_bytes: usize,
    ) -> Result<bool, LogError> {
        let Some(state) = self.try_write_state() else { return Ok(false) };
        let present = self.log();
        future.follow(&present, max_bytes)?;
        if self.is_last_in(&state) {
            future.sync_records()?;
        }
        let Some(promoted) = logs.promote_future(present.topic_partition())? else { return Ok(false) };
        *self.log.write() = promoted;
        drop(state);
        Ok(true)
    }

    /// Has the log opened again if its truncation has stopped half-way for lack of file descriptors.
    pub(super) fn after_cut<T>(&self, result: Result<T, LogError>) -> Result<T, LogError> {
        if self.log().is_cut_short() {
            self.context.without_descriptors().insert(self.id);
        }
        result
    }
}

/// The offset to which a follower truncates, when the leader has answered that one of its epochs ends at `leader_end`.
///
/// If both logs have that epoch, they agree up to the earlier of its two ends. If this log does not have it, its
/// records of later epochs are not the leader's, so it goes back to the end of its own previous epoch, and the next
/// request asks about that one. If this log cannot place the epoch at all, the leader's end is all that is known. If
/// the leader knows no epoch, only the records below the high watermark are certain to be the same.
fn divergence_point(log: &PartitionLog, leader_end: EpochEndOffset) -> i64 {
    if leader_end.end_offset < 0 {
        return log.high_watermark();
    }
    let own = log.end_offset_for(leader_end.leader_epoch);
    if own == EpochEndOffset::UNDEFINED {
        leader_end.end_offset
    } else if own.leader_epoch == leader_end.leader_epoch {
        own.end_offset.min(leader_end.end_offset)
    } else {
        own.end_offset
    }
}
