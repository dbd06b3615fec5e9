//! One replica of a partition: its log, its role, and the requests that wait for it.
//!
//! # Guarantee
//!
//! Once this replica has left a leader epoch, nothing is appended or truncated in the name of that epoch. A producer
//! with `acks=all` is told of success only if its own records were committed.
//!
//! # Why it holds
//!
//! `state` is the partition's change lock. A change of the role, the leader epoch or the ISR holds it for writing, from
//! the check of the epoch until the partition has moved to its new fetcher. An append or a truncation holds it for
//! reading, from the check of the role until the log has changed. If the check and the write were apart, a fetch
//! response from the former leader could arrive just after this replica's election, and append to its log or truncate
//! it.
//!
//! A Produce request waits for the high watermark without the lock. Meanwhile the replica can become a follower,
//! truncate the request's records, and fetch others at the same offsets. The high watermark would then pass those
//! offsets although the records are gone. Each append therefore carries a `term`, which rises whenever the replica
//! takes a role other than the leader's, and it is acknowledged only by a high watermark of the same term
//! ([`Partition::check_replicated`]). Any other append gets NOT_LEADER_OR_FOLLOWER, which does not say whether it will
//! be committed.
//!
//! [`crate::leader`] explains the high watermark, `following` the truncation, and `candidate` the election of a replica
//! that may have lost records.

mod candidate;
mod catch_up;
mod following;
mod idleness;
mod locking;
mod measured;
mod reading;
mod recovery;
mod role_changes;

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering},
};

use bytes::Bytes;
use kedge_log::{AppendOrigin, EpochEndOffset, Guard, LogAppendInfo, LogConfig, LogError, PartitionLog};
use kedge_metadata_state::{BrokerId, TopicIdPartition};
use kedge_net::blocking::{may_block, may_hang};
use kedge_protocol::ErrorCode;
use parking_lot::{Mutex, RwLock};
use tracing::{info, warn};

pub(crate) use following::FollowPosition;
pub(crate) use reading::{PartitionFetch, PartitionRead, Reader, Source, run_checks};

use self::{candidate::Candidate, catch_up::CatchUp, idleness::Idleness};
use super::{
    context::{ReplicaContext, is_isr_eligible},
    idle_mark::IdleMark,
    leader::{LeaderState, Proposal, ProposalOutcome},
    metrics::{ReplicaMetrics, TopicMetrics},
    retries::SequenceGaps,
    throttle::IsThrottled,
    waiters::Waiters,
};
use crate::link::CommittedIsr;

/// Moves a partition between replica fetchers. Called with the partition's change lock held.
pub(crate) trait FetcherMoves: Send + Sync {
    /// Fetch from `leader` in `leader_epoch` from now on, and from nobody else. One that a reassignment adds (`is_added`) is filled
    /// without holding up others.
    fn follow(&self, partition: &Arc<Partition>, leader: BrokerId, leader_epoch: i32, is_added: bool);
    /// Fetch no more.
    fn unfollow(&self, id: TopicIdPartition);
}

/// Whether the partition epoch of new metadata can be compared with the one that the replica has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EpochOrder {
    /// The metadata source is the same as before. A lower partition epoch is out of date, because an AlterPartition
    /// response has overtaken it.
    Same,
    /// The metadata source has switched. Its partition epochs count, even if they are lower.
    Absolute,
}

/// How a metadata change has affected a replica's role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RoleChange {
    /// Role and leader epoch are as they were.
    Unchanged,
    /// It leads in this new leader epoch.
    Leader(i32),
    /// It was elected, but has to compare its log with the others first.
    Candidate,
    /// It follows (or nobody leads) in a new leader epoch.
    Follower,
}

/// What a storage error takes offline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    /// Somebody has removed the replica's files.
    Replica,
    /// The disk has failed.
    Directory,
}

#[derive(Debug)]
enum Role {
    /// No metadata yet.
    Idle,
    Leader(LeaderState),
    Candidate(Box<Candidate>),
    Follower {
        leader: BrokerId,
        leader_epoch: i32,
        /// By a reassignment that is under way.
        is_added: bool,
        is_in_isr: bool,
        catch_up: CatchUp,
    },
}

#[derive(Debug)]
struct State {
    role: Role,
    /// Topic config `min.insync.replicas`.
    min_insync_replicas: usize,
    /// Counts the times leadership was lost. After that, the log may be truncated and written again at the same offsets.
    term: u64,
    /// What was committed when this replica last lost the leadership.
    last_led: Option<Committed>,
}

/// How far a leader has committed.
#[derive(Clone, Copy, Debug)]
struct Committed {
    term: u64,
    high_watermark: i64,
    has_min_isr: bool,
}

impl Committed {
    /// The answer to an append with acks=all, if it is committed.
    fn answer(&self, append: &LeaderAppend) -> Option<ErrorCode> {
        let code = if self.has_min_isr { ErrorCode::NONE } else { ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND };
        (self.term == append.term && append.info.last_offset < self.high_watermark).then_some(code)
    }
}

/// An append that was made as leader.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LeaderAppend {
    /// Where it went.
    pub(crate) info: LogAppendInfo,
    term: u64,
}

impl LeaderAppend {
    /// How many records came into the log.
    pub(crate) fn new_records_count(&self) -> u64 {
        let count = self.info.last_offset - self.info.first_offset + 1;
        if self.info.is_duplicate { 0 } else { count.unsigned_abs() }
    }
}

/// Why an append was refused.
#[derive(Debug)]
pub enum AppendFailure {
    /// By the partition's state.
    Refused(ErrorCode),
    /// By the log.
    Log(LogError),
}

impl AppendFailure {
    pub(crate) fn error_code(&self) -> ErrorCode {
        match self {
            AppendFailure::Refused(code) => *code,
            AppendFailure::Log(error) => error.error_code(),
        }
    }
}

/// A replica of a partition on this broker.
pub struct Partition {
    id: TopicIdPartition,
    topic_name: String,
    /// Another one once the replica has moved to another log directory, which takes the change lock.
    log: RwLock<Arc<PartitionLog>>,
    pub(crate) context: Arc<ReplicaContext>,
    /// Its topic's counters.
    pub(super) topic_metrics: Arc<TopicMetrics>,
    /// Bytes that clients sent and read.
    bytes_in: AtomicU64,
    bytes_out: AtomicU64,
    /// Listed to be throttled.
    pub(super) is_throttled: IsThrottled,
    state: RwLock<State>,
    /// The metadata source has switched while the disk was stalled.
    has_missed_switch: AtomicBool,
    idleness: Idleness,
    /// The log start offset after the last retention pass.
    retained_from: AtomicI64,
    /// By follower.
    idle_marks: Mutex<Vec<(BrokerId, IdleMark)>>,
    pub(super) sequence_gaps: Mutex<SequenceGaps>,
    /// Woken when the log end or the role moves.
    pub(crate) log_end_moved: Waiters,
    /// Woken when high watermark, ISR, role or the log start of a replica move.
    pub(crate) high_watermark_moved: Waiters,
    /// See [`Partition::of_kept_log`].
    is_kept_log: bool,
}

impl std::fmt::Debug for Partition {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Partition").field("name", &self.name()).field("state", &*self.read_state()).finish()
    }
}

impl Partition {
    pub(crate) fn new(
        id: TopicIdPartition,
        log: Arc<PartitionLog>,
        min_insync_replicas: usize,
        context: Arc<ReplicaContext>,
    ) -> Partition {
        let topic_name = log.topic_partition().topic.clone();
        Partition {
            id,
            topic_metrics: context.metrics.topic(&topic_name),
            topic_name,
            bytes_in: AtomicU64::new(0),
            bytes_out: AtomicU64::new(0),
            is_throttled: IsThrottled::default(),
            idleness: Idleness::default(),
            retained_from: AtomicI64::new(log.log_start_offset()),
            log: RwLock::new(log),
            context,
            state: RwLock::new(State { role: Role::Idle, min_insync_replicas, term: 0, last_led: None }),
            has_missed_switch: AtomicBool::new(false),
            sequence_gaps: Mutex::default(),
            idle_marks: Mutex::default(),
            log_end_moved: Waiters::default(),
            high_watermark_moved: Waiters::default(),
            is_kept_log: false,
        }
    }

    /// Serves a removed or stray log to a repair. Its errors do not affect a replica that this broker has of the same partition.
    pub(crate) fn of_kept_log(id: TopicIdPartition, log: Arc<PartitionLog>, context: Arc<ReplicaContext>) -> Partition {
        Partition { is_kept_log: true, ..Partition::new(id, log, 1, context) }
    }

    pub(crate) fn id(&self) -> TopicIdPartition {
        self.id
    }

    pub(crate) fn topic_name(&self) -> &str {
        &self.topic_name
    }

    pub(crate) fn log(&self) -> Arc<PartitionLog> {
        self.log.read().clone()
    }

    /// `<topic>-<partition>`, for log lines.
    pub(crate) fn name(&self) -> String {
        format!("{}-{}", self.topic_name, self.id.partition_id)
    }

    fn wake_all(&self) {
        self.log_end_moved.wake();
        self.high_watermark_moved.wake();
    }

    // ---- roles ----------------------------------------------------------------------------------------------------

    /// None unless this replica leads.
    fn committed(&self, state: &State) -> Option<Committed> {
        let Role::Leader(leader) = &state.role else { return None };
        let has_min_isr = leader.maximal_isr_len() >= leader.effective_min_isr(state.min_insync_replicas);
        Some(Committed { term: state.term, high_watermark: self.log().high_watermark(), has_min_isr })
    }

    /// Brokers were fenced, unfenced or registered anew: the high watermark, and a deletion of records, may wait for others now.
    pub(crate) fn brokers_changed(&self) {
        let state = self.read_state();
        let Role::Leader(leader) = &state.role else { return };
        let moved = self.advance_high_watermark(leader, state.min_insync_replicas);
        drop(state);
        if moved || self.low_watermark().is_ok_and(|offset| offset > 0) {
            self.high_watermark_moved.wake();
        }
    }

    /// Whether this replica leads, and one of the others is not in the ISR.
    pub(crate) fn lacks_a_follower(&self) -> bool {
        matches!(&self.read_state().role, Role::Leader(leader) if leader.lacks_a_follower())
    }

    /// The leader epoch if this replica leads.
    #[cfg(test)]
    pub(crate) fn led_epoch(&self) -> Option<i32> {
        match &self.read_state().role {
            Role::Leader(leader) => Some(leader.leader_epoch()),
            _ => None,
        }
    }

    /// Applies changed topic configs. The lock keeps a move to another log directory from missing them.
    pub(crate) fn set_configs(&self, log_config: LogConfig, min_insync_replicas: usize) {
        let Some(mut state) = self.try_write_state() else { return };
        self.log().set_config(log_config);
        state.min_insync_replicas = min_insync_replicas;
        if let Role::Leader(leader) = &state.role {
            self.advance_high_watermark(leader, min_insync_replicas);
        }
        self.queue_sync_if_last(&state);
        self.stand_if_eligible(&state);
        drop(state);
        self.high_watermark_moved.wake();
    }

    pub(crate) fn min_insync_replicas(&self) -> usize {
        self.read_state().min_insync_replicas
    }

    /// Whether this replica leads and has to sync its log; see [`crate::last_replica`].
    pub(crate) fn is_last_in_sync(&self) -> bool {
        self.is_last_in(&self.read_state())
    }

    fn is_last_in(&self, state: &State) -> bool {
        let copies = super::last_replica::expected_copies(self.topic_name(), state.min_insync_replicas);
        matches!(&state.role, Role::Leader(leader) if leader.is_last_in_sync(copies))
    }

    fn queue_sync_if_last(&self, state: &State) {
        if self.is_last_in(state) {
            self.context.sync_queue.push(self.id);
        }
    }

    // ---- leading --------------------------------------------------------------------------------------------------

    /// Appends as leader. With acks −1 (`required_acks`) the ISR must be large enough beforehand.
    pub(crate) fn append_as_leader(
        &self,
        records: &Bytes,
        guard: Option<Guard>,
        required_acks: i16,
        origin: AppendOrigin,
        zstd_allowed: bool,
    ) -> Result<LeaderAppend, AppendFailure> {
        // The batch is checked before the lock is taken, because the fetches of followers wait for that lock.
        let log = self.log();
        let check = || {
            crate::oldest_peer_version::check_batch(self.context.oldest_peer_version(), &log, records)?;
            log.check(records, origin, zstd_allowed)
        };
        let checked = if log.recompresses(records) { may_block(check) } else { check() };
        let state = self.try_read_state().ok_or(AppendFailure::Refused(ErrorCode::KAFKA_STORAGE_ERROR))?;
        let Role::Leader(leader) = &state.role else {
            return Err(AppendFailure::Refused(ErrorCode::NOT_LEADER_OR_FOLLOWER));
        };
        if required_acks == -1 && leader.is_under_min_isr(state.min_insync_replicas) {
            return Err(AppendFailure::Refused(ErrorCode::NOT_ENOUGH_REPLICAS));
        }
        let appended = checked.and_then(|batch| self.log().append_checked(&batch, leader.leader_epoch(), guard));
        self.idleness.changed();
        if appended.as_ref().is_err_and(LogError::is_disk_full) {
            self.context.cannot_serve.notify_one();
        }
        let info = appended.map_err(AppendFailure::Log)?;
        let moved = self.advance_high_watermark(leader, state.min_insync_replicas);
        let term = state.term;
        drop(state);
        ReplicaMetrics::add(&self.bytes_in, info.size_bytes as u64);
        if !info.is_duplicate {
            self.log_end_moved.wake();
        }
        if moved {
            self.high_watermark_moved.wake();
        }
        Ok(LeaderAppend { info, term })
    }

    /// Lets the log start at `offset`, or at the high watermark for −1, which is returned. Followers hear of it with their next fetch.
    pub(crate) fn delete_records(&self, offset: i64) -> Result<i64, ErrorCode> {
        let start_offset = self.with_leader(-1, |log, _, _| {
            let start_offset = if offset == -1 { log.high_watermark() } else { offset };
            if !log.config().map_err(|error| error.error_code())?.cleanup_delete {
                return Err(ErrorCode::POLICY_VIOLATION);
            }
            if start_offset < 0 {
                return Err(ErrorCode::OFFSET_OUT_OF_RANGE);
            }
            let stored = log.advance_log_start_offset(start_offset).and_then(|()| may_block(|| log.sync_log_start()));
            stored.map(|()| start_offset).map_err(|error| self.failed(&error))
        })?;
        self.idleness.changed();
        self.wake_all();
        Ok(start_offset)
    }

    /// Tells the readers if the log start has moved since the last retention pass, and returns whether it has.
    pub(crate) fn retention_applied(&self) -> bool {
        let log_start_offset = self.log().log_start_offset();
        let has_moved = self.retained_from.swap(log_start_offset, Ordering::Relaxed) != log_start_offset;
        if has_moved {
            self.idleness.changed();
            self.high_watermark_moved.wake();
        }
        has_moved
    }

    /// The lowest log start of the replicas that are alive.
    pub(crate) fn low_watermark(&self) -> Result<i64, ErrorCode> {
        let (state, image) = (self.read_state(), self.context.image());
        let is_alive = |broker_id| image.cluster.brokers.get(&broker_id).is_some_and(|broker| !broker.fenced);
        Ok(Self::leader_in(&state.role, -1)?.low_watermark(self.log().log_start_offset(), is_alive))
    }

    /// Whether an append is on every in-sync replica: None while it is not, else what acks=all is answered.
    pub(crate) fn check_replicated(&self, append: &LeaderAppend) -> Option<ErrorCode> {
        // A stall can end, and the records may still be committed then.
        let Some(state) = self.try_read_state() else {
            return self.log().disk().is_hung().then_some(ErrorCode::NOT_LEADER_OR_FOLLOWER);
        };
        if state.term == append.term {
            return self.committed(&state).and_then(|committed| committed.answer(append));
        }
        let answer = state.last_led.and_then(|committed| committed.answer(append));
        Some(answer.filter(|code| *code == ErrorCode::NONE).unwrap_or(ErrorCode::NOT_LEADER_OR_FOLLOWER))
    }

    fn advance_high_watermark(&self, leader: &LeaderState, min_insync_replicas: usize) -> bool {
        let image = self.context.image();
        let eligible = |broker_id, broker_epoch| is_isr_eligible(&image, broker_id, broker_epoch);
        let (now_ms, lag_max_ms) = (self.context.now_ms(), self.context.lag_max_ms);
        let log_end_offset = self.log().log_end_offset();
        let target = leader.high_watermark(log_end_offset, min_insync_replicas, now_ms, lag_max_ms, &eligible);
        if leader.commits_inherited_records_alone(log_end_offset)
            && target > Some(self.log().high_watermark())
            && let Err(error) = may_hang(|| self.log().record_lone_commit(leader.leader_epoch(), log_end_offset))
        {
            // To hold the high watermark back would stop the partition for a risk that also takes a crash before the next append.
            tracing::warn!(partition = self.name(), %error, "cannot record that this replica commits records alone");
        }
        target.and_then(|high_watermark| self.log().set_high_watermark(high_watermark)).is_some()
    }

    /// The leader's view if this replica leads in the epoch the caller believes in (−1: the caller does not know).
    fn leader_in(role: &Role, current_leader_epoch: i32) -> Result<&LeaderState, ErrorCode> {
        if let (Some(leader_epoch), true) = (role.leader_epoch(), current_leader_epoch >= 0) {
            if current_leader_epoch < leader_epoch {
                return Err(ErrorCode::FENCED_LEADER_EPOCH);
            }
            if current_leader_epoch > leader_epoch {
                return Err(ErrorCode::UNKNOWN_LEADER_EPOCH);
            }
        }
        match role {
            Role::Leader(leader) => Ok(leader),
            _ => Err(ErrorCode::NOT_LEADER_OR_FOLLOWER),
        }
    }

    /// Proposes to drop the ISR members that lag; called every half `replica.lag.time.max.ms`.
    pub(crate) fn shrink_isr_if_lagging(&self) {
        if !self.may_lag() {
            return;
        }
        let now_ms = self.context.now_ms();
        let mut state = self.write_state();
        let min_insync_replicas = state.min_insync_replicas;
        let Role::Leader(leader) = &mut state.role else { return };
        for (broker_id, mark) in self.idle_marks.lock().iter() {
            leader.was_caught_up(*broker_id, mark.get());
        }
        let proposes = leader.propose_shrink(self.log().log_end_offset(), now_ms, self.context.lag_max_ms);
        // A follower outside the ISR holds the high watermark back only while it counts as caught up, and that ends
        // without any event.
        let moved = self.advance_high_watermark(leader, min_insync_replicas);
        let isr = proposes.then(|| leader.isr().to_vec());
        drop(state);
        if let Some(isr) = isr {
            info!(partition = self.name(), ?isr, "proposing to shrink the ISR");
            self.context.isr_queue.push(self.id);
        }
        if moved {
            self.high_watermark_moved.wake();
        }
    }

    /// False for followers, and for leaders whose followers have every record.
    fn may_lag(&self) -> bool {
        let Role::Leader(leader) = &self.read_state().role else { return false };
        let log = self.log.read();
        let log_end_offset = log.log_end_offset();
        log.high_watermark() != log_end_offset || !leader.is_idle_at(log_end_offset)
    }

    /// The ISR to propose, if one waits.
    pub(crate) fn proposal(&self) -> Option<Proposal> {
        match &self.read_state().role {
            Role::Leader(leader) => leader.proposal(),
            _ => None,
        }
    }

    /// Takes the controller's answer to a proposal.
    pub(crate) fn settle(&self, proposal: &Proposal, answer: &Result<CommittedIsr, ErrorCode>) -> ProposalOutcome {
        let mut state = self.write_state();
        let min_insync_replicas = state.min_insync_replicas;
        let Role::Leader(leader) = &mut state.role else { return ProposalOutcome::Stale };
        let outcome = leader.settle(proposal.leader_epoch, proposal.number, answer);
        let metrics = &self.context.metrics;
        match outcome {
            ProposalOutcome::Committed { growth } => {
                let counter = if growth > 0 { &metrics.isr_expansions } else { &metrics.isr_shrinks };
                counter.add(1);
                info!(partition = self.name(), isr = ?leader.isr(), partition_epoch = leader.partition_epoch(), "ISR changed");
            }
            ProposalOutcome::Rejected | ProposalOutcome::AwaitsMetadata => {
                metrics.failed_isr_changes.add(1);
                info!(partition = self.name(), ?answer, "the controller rejected an ISR change");
            }
            ProposalOutcome::Retry | ProposalOutcome::Stale => {}
        }
        self.advance_high_watermark(leader, min_insync_replicas);
        self.queue_sync_if_last(&state);
        drop(state);
        self.high_watermark_moved.wake();
        outcome
    }

    /// Where a leader epoch ended here (OffsetForLeaderEpoch).
    pub(crate) fn end_offset_for(
        &self,
        current_leader_epoch: i32,
        leader_epoch: i32,
    ) -> Result<EpochEndOffset, ErrorCode> {
        let state = self.read_state();
        Self::leader_in(&state.role, current_leader_epoch)?;
        Ok(self.log().end_offset_for(leader_epoch))
    }

    /// Runs a look-up (ListOffsets) under the leadership the caller believes in; `f` gets the leader epoch and where it began.
    pub(crate) fn with_leader<R>(
        &self,
        current_leader_epoch: i32,
        f: impl FnOnce(&PartitionLog, i32, i64) -> Result<R, ErrorCode>,
    ) -> Result<R, ErrorCode> {
        let state = self.try_read_state().ok_or(ErrorCode::KAFKA_STORAGE_ERROR)?;
        let leader = Self::leader_in(&state.role, current_leader_epoch)?;
        may_hang(|| f(&self.log(), leader.leader_epoch(), leader.leader_epoch_start_offset()))
    }

    /// As [`Self::with_leader`], but a follower runs it too. Its epoch then counts as begun at offset 0.
    pub(crate) fn with_any_replica<R>(
        &self,
        current_leader_epoch: i32,
        f: impl FnOnce(&PartitionLog, i32, i64) -> Result<R, ErrorCode>,
    ) -> Result<R, ErrorCode> {
        let state = self.try_read_state().ok_or(ErrorCode::KAFKA_STORAGE_ERROR)?;
        match (Self::leader_in(&state.role, current_leader_epoch), &state.role) {
            (Ok(leader), _) => may_hang(|| f(&self.log(), leader.leader_epoch(), leader.leader_epoch_start_offset())),
            (Err(ErrorCode::NOT_LEADER_OR_FOLLOWER), Role::Follower { leader_epoch, .. }) => {
                may_hang(|| f(&self.log(), *leader_epoch, 0))
            }
            (Err(code), _) => Err(code),
        }
    }

    /// Handles an error of the log, and returns the code for the client. It logs the error, has a damaged segment
    /// scrubbed, and queues the replica or its log directory to go offline if [`Partition::failure_of`] says so.
    pub(crate) fn failed(&self, error: &LogError) -> ErrorCode {
        let code = error.error_code();
        if let LogError::KnownDamage { .. } = error {
            // Clients retry a storage error without a word, and report the other one to the application.
            return if self.context.scrubber.is_beyond_repair(self.id) { ErrorCode::CORRUPT_MESSAGE } else { code };
        }
        if code != ErrorCode::OFFSET_OUT_OF_RANGE {
            warn!(partition = self.name(), %error, "log operation failed");
        }
        self.suspect_damage(error);
        // Another task takes it offline, because that needs the change lock, which the caller may hold.
        match self.failure_of(error) {
            Some(Failure::Directory) => self.context.failed_logs.push(self.id),
            Some(Failure::Replica) => self.context.logs_without_files.push(self.id),
            None => {}
        }
        code
    }

    /// What has to go offline after this error. A bad sector or a missing segment is repaired instead, unless it has left a change half
    /// done.
    pub(crate) fn failure_of(&self, error: &LogError) -> Option<Failure> {
        let is_repaired = error.corrupt_segment().is_some() && !self.log().is_offline();
        let failure = if error.is_missing_file() { Failure::Replica } else { Failure::Directory };
        (error.is_storage() && !is_repaired && !self.is_kept_log).then_some(failure)
    }

    /// Has a segment scrubbed soon if the error has met damage in it.
    pub(crate) fn suspect_damage(&self, error: &LogError) {
        if let Some(base_offset) = error.corrupt_segment().filter(|_| !self.is_kept_log) {
            self.context.scrubber.suspect(self.id, base_offset);
        }
    }
}

impl Role {
    fn leader_epoch(&self) -> Option<i32> {
        match self {
            Role::Idle => None,
            Role::Leader(leader) => Some(leader.leader_epoch()),
            Role::Candidate(candidate) => Some(candidate.leader_epoch()),
            Role::Follower { leader_epoch, .. } => Some(*leader_epoch),
        }
    }

    fn follows_in(&self, epoch: i32) -> bool {
        matches!(self, Role::Follower { leader_epoch, .. } if *leader_epoch == epoch)
    }
}
