//! Which log is cleaned next, which are left alone, and how far each was cleaned (Kafka's `LogCleanerManager`).

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use kedge_protocol::MonotonicTime;
use parking_lot::{Condvar, Mutex, MutexGuard};

use super::{LogManager, Placed};
use crate::cleaner::{CleanableRange, Cleaned, CleanerMemory};
use crate::error::{LogError, Result};
use crate::names::TopicPartition;
use crate::partition_log::PartitionLog;

/// A scan of all logs queues one more candidate for each so many logs, so that the cost of a cleaning does not grow
/// with their number.
const LOOKS_PER_CLEANING: usize = 100;
/// How long a log is not cleaned after a full disk or a bad sector. It stays the filthiest, and the others need their turn.
const RETRY_PAUSE_MS: i64 = 300_000;

/// What `/metrics` shows of the cleaner.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct CleanerGauges {
    /// Share of dirty bytes of the log that had the largest one when a log was last looked for.
    pub max_dirty_ratio: f64,
    /// When that was, in milliseconds since 1970; None if never.
    pub last_run_ms: Option<i64>,
    /// Partitions that could not be cleaned and are left alone until their repair or the next start, by log directory.
    pub uncleanable_partitions: Vec<(PathBuf, usize)>,
}

#[derive(Default)]
pub(super) struct Cleaning {
    state: Mutex<State>,
    /// Told when a cleaning has ended, and when all are to end.
    changed: Condvar,
}

#[derive(Default)]
struct State {
    in_progress: BTreeSet<TopicPartition>,
    uncleanable: BTreeSet<TopicPartition>,
    paused_until: BTreeMap<TopicPartition, MonotonicTime>,
    /// Those that were due at the last look, each with its directory; the next one last.
    lined_up: Vec<(TopicPartition, usize)>,
    is_stopped: bool,
    max_dirty_ratio: f64,
    last_run_ms: Option<i64>,
}

impl Cleaning {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Ends every cleaning, waits for that, and lets none begin.
    pub(super) fn stop(&self) {
        let mut state = self.state();
        state.is_stopped = true;
        self.changed.notify_all();
        self.changed.wait_while(&mut state, |state| !state.in_progress.is_empty());
    }

    /// Waits, unless cleaning is to end; returns whether to go on.
    fn rest(&self, duration: Duration) -> bool {
        let mut state = self.state();
        self.changed.wait_while_for(&mut state, |state| !state.is_stopped, duration);
        !state.is_stopped
    }

    /// None if another thread has the partition, or if cleaning has ended.
    pub(super) fn claim(&self, topic_partition: &TopicPartition) -> Option<Claim<'_>> {
        let mut state = self.state();
        let is_free = !state.is_stopped && state.in_progress.insert(topic_partition.clone());
        is_free.then(|| Claim { cleaning: self, topic_partition: topic_partition.clone() })
    }

    /// A stop does not wait for the cleanings of these partitions, whose disk hangs.
    pub(super) fn abandon(&self, topic_partitions: &[TopicPartition]) {
        let mut state = self.state();
        for topic_partition in topic_partitions {
            state.in_progress.remove(topic_partition);
        }
        self.changed.notify_all();
    }

    /// Forgets a partition that was repaired or deleted. A later one with the same name starts afresh.
    pub(super) fn forget(&self, topic_partition: &TopicPartition) {
        let mut state = self.state();
        state.uncleanable.remove(topic_partition);
        state.paused_until.remove(topic_partition);
    }
}

/// A partition that is being cleaned or repaired, by one thread at a time.
pub(super) struct Claim<'a> {
    cleaning: &'a Cleaning,
    topic_partition: TopicPartition,
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        let mut state = self.cleaning.state();
        state.in_progress.remove(&self.topic_partition);
        self.cleaning.changed.notify_all();
    }
}

type FailedLog = (TopicPartition, LogError);

/// A log that may be cleaned.
struct Candidate {
    topic_partition: TopicPartition,
    placed: Placed,
    cleaned_to: Option<i64>,
    range: CleanableRange,
}

impl Candidate {
    fn is_due(&self) -> bool {
        self.placed.log.config().is_ok_and(|config| self.range.is_due(config.min_cleanable_dirty_ratio))
    }
}

impl LogManager {
    /// Cleans the compacted log with the largest share of dirty bytes that is due; several threads may call it at once. None if no log
    /// is due. Otherwise the partition, and what [`crate::PartitionLog::clean`] says.
    ///
    /// `pause_after` says how long to rest after so many bytes. A log whose failure is neither the disk's nor a want of space or
    /// file descriptors is not tried again before its repair or the next start.
    pub fn clean_filthiest(
        &self,
        memory: CleanerMemory,
        pause_after: &dyn Fn(usize) -> Duration,
    ) -> Option<(TopicPartition, Result<Option<Cleaned>>)> {
        let (claim, candidate) = match self.claim_filthiest() {
            Ok(claimed) => claimed?,
            Err((topic_partition, error)) => return Some((topic_partition, Err(error))),
        };
        let Candidate { topic_partition, placed, cleaned_to, .. } = candidate;
        let (log, dir) = (&placed.log, &self.dirs[placed.dir]);
        let disruptions = log.disruptions();
        let pace = |bytes| match pause_after(bytes) {
            Duration::ZERO => !self.cleaning.state().is_stopped,
            pause => self.cleaning.rest(pause),
        };
        let cleaned = log.clean(cleaned_to, memory, &pace).and_then(|cleaned| {
            if let Some(cleaned) = &cleaned {
                let is_current = || log.disruptions() == disruptions;
                let is_hosted = |partition: &TopicPartition| self.get(partition).is_some();
                let cleaned_to = cleaned.cleaned_to;
                let may_wait = self.cleaning.state().lined_up.iter().any(|(_, dir)| *dir == placed.dir);
                dir.set_cleaned_offset(
                    self.file_system(),
                    &topic_partition,
                    cleaned_to,
                    may_wait,
                    is_current,
                    is_hosted,
                )?;
            }
            Ok(cleaned)
        });
        drop(claim);
        if let Err(error) = &cleaned {
            self.leave_alone(&topic_partition, error);
        }
        Some((topic_partition, cleaned))
    }

    /// Stops cleaning a log that has failed: for a while if the disk is full or has a bad sector, and for good if the reason will not go away.
    fn leave_alone(&self, topic_partition: &TopicPartition, error: &LogError) {
        if error.is_disk_full() || error.is_bad_sector() {
            let until = self.clock.monotonic_now() + RETRY_PAUSE_MS;
            self.cleaning.state().paused_until.insert(topic_partition.clone(), until);
        } else if !error.is_storage() && !error.is_out_of_descriptors() {
            self.cleaning.state().uncleanable.insert(topic_partition.clone());
        }
    }

    fn is_left_alone(&self, topic_partition: &TopicPartition) -> bool {
        let state = self.cleaning.state();
        state.uncleanable.contains(topic_partition)
            || state.paused_until.get(topic_partition).is_some_and(|until| self.clock.monotonic_now() < *until)
    }

    fn claim_filthiest(&self) -> std::result::Result<Option<(Claim<'_>, Candidate)>, FailedLog> {
        loop {
            let Some((topic_partition, _)) = self.cleaning.state().lined_up.pop() else {
                if self.line_up()? { continue } else { return Ok(None) }
            };
            let Some(candidate) = self.candidate(&topic_partition)?.filter(Candidate::is_due) else { continue };
            let Some(claim) = self.cleaning.claim(&topic_partition) else { continue };
            // A repair may have reset it before the claim.
            if self.dirs[candidate.placed.dir].cleaned_offset(&topic_partition) == candidate.cleaned_to {
                return Ok(Some((claim, candidate)));
            }
        }
    }

    /// Whether any log is due.
    fn line_up(&self) -> std::result::Result<bool, FailedLog> {
        let mut candidates = Vec::new();
        for placed in self.logs_where(PartitionLog::is_compacted) {
            candidates.extend(self.candidate(placed.log.topic_partition())?);
        }
        candidates.sort_by(|one, other| other.range.dirty_ratio().total_cmp(&one.range.dirty_ratio()));
        let most = 1 + self.counts().iter().sum::<usize>() / LOOKS_PER_CLEANING;

        let mut state = self.cleaning.state();
        state.last_run_ms = Some(self.clock.now_ms());
        candidates.retain(|candidate| !state.in_progress.contains(&candidate.topic_partition));
        state.max_dirty_ratio = candidates.first().map_or(0.0, |candidate| candidate.range.dirty_ratio());
        let due = candidates.into_iter().filter(Candidate::is_due).take(most);
        state.lined_up = due.map(|candidate| (candidate.topic_partition, candidate.placed.dir)).collect();
        state.lined_up.reverse();
        Ok(!state.lined_up.is_empty() && !state.is_stopped)
    }

    fn candidate(&self, topic_partition: &TopicPartition) -> std::result::Result<Option<Candidate>, FailedLog> {
        // A log that is being moved to another log directory is not cleaned, because a copy that missed a tombstone
        // would keep the deleted value.
        let may_be_cleaned = |placed: &Placed| {
            placed.log.is_compacted()
                && self.future_log(topic_partition).is_none()
                && !self.is_left_alone(topic_partition)
                && placed.log.damage().is_empty()
        };
        let Some(placed) = self.placed(topic_partition).filter(may_be_cleaned) else { return Ok(None) };
        let (cleaned_to, topic_partition) =
            (self.dirs[placed.dir].cleaned_offset(topic_partition), topic_partition.clone());
        match placed.log.cleanable_range(cleaned_to) {
            Ok(range) => Ok(Some(Candidate { topic_partition, placed, cleaned_to, range })),
            Err(LogError::ConfigUnknown { .. }) => Ok(None),
            Err(error) => {
                self.leave_alone(&topic_partition, &error);
                Err((topic_partition, error))
            }
        }
    }

    /// What the cleaner was like when it last looked for a log.
    pub fn cleaner_gauges(&self) -> CleanerGauges {
        let uncleanable = self.cleaning.state().uncleanable.clone();
        let logs = self.logs.read();
        let count_in = |index| {
            let is_there = |partition: &&TopicPartition| logs.get(*partition).is_some_and(|placed| placed.dir == index);
            uncleanable.iter().filter(is_there).count()
        };
        let uncleanable_partitions =
            self.dirs.iter().enumerate().map(|(index, dir)| (dir.path.clone(), count_in(index))).collect();
        let state = self.cleaning.state();
        CleanerGauges { max_dirty_ratio: state.max_dirty_ratio, last_run_ms: state.last_run_ms, uncleanable_partitions }
    }
}
