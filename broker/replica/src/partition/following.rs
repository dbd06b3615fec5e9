//! The follower's side of a replica: what a fetcher does to its log, always under the change lock and only in the epoch it fetched in.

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
        let end_offset = match leader_end {
            EpochEndOffset { end_offset, .. } if end_offset < 0 => self.log().high_watermark(),
            EpochEndOffset { leader_epoch, end_offset } => {
                let own = self.log().end_offset_for(leader_epoch);
                if own == EpochEndOffset::UNDEFINED {
                    end_offset
                } else if own.leader_epoch == leader_epoch {
                    own.end_offset.min(end_offset)
                } else {
                    // We have no record of that epoch; the next fetch asks about the one before it.
                    own.end_offset
                }
            }
        };
        self.truncate(end_offset).map(|()| true)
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
            // The truncation waits for the repair, and the repair for the truncation. The leader has the records in between.
            Err(LogError::KnownDamage { offsets, .. }) if self.context.scrubber.waits_for_commit(self.id) => {
                self.log().lower_completeness(Completeness::Lost)?;
                self.truncate_exactly(offsets.start)
            }
            truncated => truncated,
        }
    }

    fn truncate_exactly(&self, end_offset: i64) -> Result<(), LogError> {
        // A peer says where; nonsense must not become a panic below.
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

    /// A log that was cut short for want of file descriptors has to be opened anew.
    pub(super) fn after_cut<T>(&self, result: Result<T, LogError>) -> Result<T, LogError> {
        if self.log().is_cut_short() {
            self.context.without_descriptors().insert(self.id);
        }
        result
    }
}
