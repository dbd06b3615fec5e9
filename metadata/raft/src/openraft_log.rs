//! [`crate::MetadataLog`] while the voter runs openraft. That type documents the methods.
//!
//! # What it guarantees
//!
//! An observer gets only committed records, and the high watermark that it sees never decreases, even across a failover. Brokers apply what
//! they fetch and cannot take it back, and an Apache Kafka observer exits on a response that contradicts what it knows.
//!
//! The first part holds because the log has only applied entries ([`crate::core`]). The one exception is the moment at which a voter
//! becomes passive and appends its uncommitted tail, and [`OpenraftLog::read`] returns nothing then.
//!
//! For the second part, only an established leader reports a high watermark or evaluates a fetch ([`OpenraftLog::leads`]). It has applied
//! its own LeaderChange record, and so everything that any earlier leader had committed. A follower, or a leader that has only won its
//! election, may have applied less than the observer has seen, and would tell it to truncate. The epoch in every response is that of the
//! last applied record, and not the Raft term, so an observer learns of an epoch only after its LeaderChange is committed.
//! [`OpenraftLog::with_view`] takes the epoch, the offsets and the snapshots under one lock, and [`crate::verdict`] decides on them.
//!
//! A deposed leader that has not noticed yet can still serve an observer in its old epoch. Its records are committed, but may not be the
//! latest. [`crate::check_quorum`] bounds that time.
//!
//! `observers_follow_the_leader_and_nobody_else` in `tests/it/cluster.rs` checks this.

use std::{
    fs::File,
    io,
    os::unix::fs::FileExt,
    sync::{Arc, atomic::Ordering},
};

use bytes::Bytes;
use kedge_metadata_store::{
    FetchState, FetchVerdict, LeaderAndEpoch, MetadataFetch, OffsetAndEpoch, QuorumDescription, ReplicaProgress,
};
use kedge_protocol::{ErrorCode, MonotonicTime, Uuid};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::{
    SnapshotChunk,
    leadership::Leadership,
    limits::FETCH_SIZE_BYTES_MAX,
    members::Members,
    observers::Observers,
    snapshot,
    state_machine::Shared,
    types::kafka_node_id,
    verdict::{self, QuorumView},
};

/// See the module.
pub(crate) struct OpenraftLog {
    shared: Arc<Shared>,
    leadership: Arc<Leadership>,
    observers: Mutex<Observers>,
    /// The start of the clock for the observers' sessions.
    started: Instant,
}

impl OpenraftLog {
    pub(crate) fn new(shared: Arc<Shared>, leadership: Arc<Leadership>) -> OpenraftLog {
        OpenraftLog { shared, leadership, observers: Mutex::default(), started: Instant::now() }
    }

    fn monotonic_now(&self) -> MonotonicTime {
        MonotonicTime::after_start(self.started.elapsed())
    }

    pub(crate) fn high_watermark(&self) -> i64 {
        self.shared.core().applied.end_offset
    }

    pub(crate) fn log_start_offset(&self) -> i64 {
        self.shared.core().log.start_offset()
    }

    /// The epoch is that of the last applied record, so it is shown only after the leader's LeaderChange was applied here.
    pub(crate) fn leader_and_epoch(&self) -> LeaderAndEpoch {
        let leader_epoch = self.shared.core().applied.leader_epoch;
        self.leader_of(leader_epoch)
    }

    fn leader_of(&self, leader_epoch: i32) -> LeaderAndEpoch {
        // The borrow is a read lock, and must end here. A second one below would wait behind a write that openraft is waiting to make,
        // which is a deadlock.
        let (current_term, current_leader) = {
            let metrics = self.leadership.metrics.borrow();
            (metrics.current_term, metrics.current_leader)
        };
        let same_term = u64::try_from(leader_epoch).ok() == Some(current_term) && leader_epoch > 0;
        let leader_id = current_leader.filter(|_| same_term).map(kafka_node_id);
        // A node names itself only while it may really answer as the leader.
        let leader_id = leader_id.filter(|id| *id != self.leadership.node_id || self.leads(leader_epoch));
        LeaderAndEpoch { leader_id, leader_epoch }
    }

    /// Whether this node may answer as the leader of that epoch: it is established, has its majority, and has not resigned.
    fn leads(&self, leader_epoch: i32) -> bool {
        let established = *self.leadership.established.borrow();
        established == Some(leader_epoch) && self.leadership.raft_leads(leader_epoch) && !self.leadership.stands_back()
    }

    pub(crate) fn leader_epochs(&self) -> Vec<(i32, i64)> {
        self.shared.core().log.epochs().starts().to_vec()
    }

    pub(crate) fn image(&self) -> Arc<kedge_metadata_state::Image> {
        self.shared.core().image.clone()
    }

    pub(crate) fn latest_snapshot_id(&self) -> Option<OffsetAndEpoch> {
        self.shared.core().latest_snapshot_id()
    }

    fn with_view<T>(&self, use_view: impl FnOnce(&QuorumView<'_>) -> T) -> (T, FetchState) {
        let core = self.shared.core();
        let leader = self.leader_of(core.applied.leader_epoch);
        let view = QuorumView {
            is_leader: self.leads(leader.leader_epoch),
            shutting_down: self.leadership.shutting_down.load(Ordering::Relaxed),
            leader,
            log_start_offset: core.log.start_offset(),
            log_end_offset: core.log.end_offset(),
            epochs: core.log.epochs(),
            oldest_snapshot: core.oldest_snapshot_id(),
            latest_snapshot: core.latest_snapshot_id(),
        };
        let high_watermark = if view.is_leader { view.log_end_offset } else { -1 };
        let state = FetchState { leader, high_watermark, log_start_offset: view.log_start_offset };
        (use_view(&view), state)
    }

    pub(crate) fn fetch_state(&self) -> FetchState {
        self.with_view(|_| ()).1
    }

    pub(crate) fn fetch_verdict(&self, request: MetadataFetch) -> (FetchVerdict, FetchState) {
        self.with_view(|view| verdict::fetch_verdict(request, view))
    }

    pub(crate) fn read(&self, offset: i64, size_bytes_max: usize) -> io::Result<Bytes> {
        let core = self.shared.core();
        if core.log.end_offset() > core.applied.end_offset {
            // The voter is becoming passive, and the log has its uncommitted tail.
            return Ok(Bytes::new());
        }
        let slice = core.log.locate(offset, size_bytes_max.min(FETCH_SIZE_BYTES_MAX));
        drop(core);
        let read = slice.and_then(|slice| slice.map_or(Ok(Bytes::new()), |slice| slice.read()));
        read.inspect_err(|error| self.report_damage(error))
    }

    fn report_damage(&self, error: &io::Error) {
        self.shared.core().note_damage(error);
        // Wakes the housekeeping task, which starts the repair.
        self.leadership.established.send_modify(|_| ());
    }

    pub(crate) async fn wait_for_growth(&self, offset: i64) {
        let mut progress = self.shared.progress();
        let mut metrics = self.leadership.metrics.clone();
        let mut established = self.leadership.established.subscribe();
        let leader = self.leader_and_epoch();
        while self.high_watermark() <= offset && self.leader_and_epoch() == leader {
            let ended = tokio::select! {
                changed = progress.changed() => changed.is_err(),
                changed = metrics.changed() => changed.is_err(),
                changed = established.changed() => changed.is_err(),
            };
            if ended {
                return;
            }
        }
    }

    pub(crate) fn read_snapshot(
        &self,
        current_leader_epoch: i32,
        snapshot_id: OffsetAndEpoch,
        position: i64,
        size_bytes_max: usize,
    ) -> io::Result<(Result<SnapshotChunk, ErrorCode>, FetchState)> {
        let file = self.shared.core().snapshots.iter().find(|known| known.id() == snapshot_id).cloned();
        let size_bytes = file.as_ref().map(|file| file.checkpoint_size_bytes);
        let (error, state) = self.with_view(|view| {
            verdict::fetch_snapshot_error(current_leader_epoch, snapshot_id, position, size_bytes, view)
        });
        let (None, Some(file)) = (error, file) else {
            return Ok((Err(error.unwrap_or(ErrorCode::SNAPSHOT_NOT_FOUND)), state));
        };
        let remaining = file.checkpoint_size_bytes - position as u64;
        let mut buffer = vec![0; size_bytes_max.min(FETCH_SIZE_BYTES_MAX).min(remaining as usize)];
        // A chunk has no checksum of its own. If a later one is damaged, the broker notices it and begins again.
        let checked = if position == 0 { snapshot::check(&file) } else { Ok(()) };
        let read = checked.and_then(|()| File::open(&file.checkpoint)?.read_exact_at(&mut buffer, position as u64));
        if let Err(error) = read {
            // Deleted by retention since the lock was released.
            if !self.shared.core().snapshots.contains(&file) {
                return Ok((Err(ErrorCode::SNAPSHOT_NOT_FOUND), state));
            }
            if snapshot::is_damage(&error) {
                self.report_damage(&error);
            }
            return Err(error);
        }
        let chunk = SnapshotChunk { size_bytes: file.checkpoint_size_bytes, bytes: Bytes::from(buffer) };
        Ok((Ok(chunk), state))
    }

    pub(crate) fn on_observer_fetch(&self, replica_id: i32, fetch_offset: i64) {
        let log_end_offset = self.high_watermark();
        let mut observers = self.observers.lock();
        observers.on_fetch(replica_id, fetch_offset, log_end_offset, (self.leadership.clock)(), self.monotonic_now());
    }

    /// The progress of the voters that run Apache Kafka, which fetch as observers do.
    pub(crate) fn apache_voters(&self) -> Vec<ReplicaProgress> {
        let mut replicas = self.observers.lock().list(self.monotonic_now());
        let apache_voters = self.leadership.apache_voters.lock();
        replicas.retain(|replica| apache_voters.contains(&replica.replica_id));
        replicas
    }

    pub(crate) fn describe_quorum(&self) -> QuorumDescription {
        let now_ms = (self.leadership.clock)();
        let apache_voters = self.apache_voters();
        let metrics = self.leadership.metrics.borrow().clone();
        let core = self.shared.core();
        let leader = self.leader_of(core.applied.leader_epoch);
        let is_leader = self.leads(leader.leader_epoch);
        let contacts = self.leadership.contacts.lock().clone();
        let members = Members::new(metrics.membership_config.clone());
        let member = |voter_id: i32| {
            if let Some(progress) = apache_voters.iter().find(|replica| replica.replica_id == voter_id) {
                return *progress;
            }
            let own = voter_id == self.leadership.node_id;
            let matched = metrics.replication.as_ref().and_then(|matched| matched.get(&(voter_id as u64)).copied());
            let log_end_offset = match (own, matched.flatten()) {
                (true, _) => core.log.end_offset(),
                (false, Some(log_id)) => core.end_offset_at(log_id.index),
                (false, None) => -1,
            };
            let contact = if own { Some((now_ms, Instant::now())) } else { contacts.get(&voter_id).copied() };
            let contact_ms = contact.map_or(-1, |(timestamp_ms, _)| timestamp_ms);
            let caught_up = own || log_end_offset >= core.log.end_offset();
            ReplicaProgress {
                replica_id: voter_id,
                directory_id: members.get(voter_id).map_or(Uuid::ZERO, |member| member.directory_id),
                log_end_offset,
                last_fetch_timestamp_ms: contact_ms,
                last_fetch_age_ms: contact.map(|(_, at)| at.elapsed().as_millis() as i64),
                last_caught_up_timestamp_ms: if caught_up { contact_ms } else { -1 },
            }
        };
        let mut observers = self.observers.lock().list(self.monotonic_now());
        observers.extend(members.observers().map(|observer| member(observer.id)));
        QuorumDescription {
            leader,
            high_watermark: if is_leader { core.log.end_offset() } else { -1 },
            voters: members.voter_ids(&self.leadership.config).into_iter().map(member).collect(),
            observers,
        }
    }
}
