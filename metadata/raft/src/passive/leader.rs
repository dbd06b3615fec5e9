//! A passive voter as a temporary leader. It serves its log until a lagging candidate has all of it, and then resigns in its favour.
//!
//! It appends nothing and reports no high watermark, so it commits nothing. The end of its log does not change while it leads. It was
//! elected by the usual rules, so its log has every committed record, and the candidate may truncate its own to match. To the others, its
//! epoch is one whose leader failed before its first write, which Raft allows at any time. `tests/it/handover/temporary_leader.rs` kills it
//! at each moment.

use std::{
    fs::File,
    io::{self, Read},
    os::unix::fs::FileExt,
    sync::Arc,
};

use bytes::Bytes;
use kedge_metadata_store::{
    FetchState, FetchVerdict, LeaderAndEpoch, MetadataFetch, OffsetAndEpoch, handover::Election,
};
use kedge_protocol::{ErrorCode, batch::BatchIter};
use tokio::{task::JoinSet, time::Instant};

use super::{PassiveVoter, State};
use crate::{
    SnapshotChunk,
    codec::invalid,
    limits::FETCH_SIZE_BYTES_MAX,
    snapshot,
    transport::KafkaRequest,
    verdict::{self, QuorumView},
};

/// The progress of the candidate to which a temporary leader passes its log.
pub(super) struct Successor {
    id: i32,
    /// The offset of its last fetch that matched this log.
    fetch_offset: Option<i64>,
    /// The newest snapshot that it has requested, and the highest position in it.
    snapshot_position: Option<(OffsetAndEpoch, i64)>,
    /// When `fetch_offset` or `snapshot_position` last increased.
    advanced_at: Instant,
}

impl State {
    pub(super) fn leads(&self) -> bool {
        self.successor.is_some() && !self.is_stopped
    }
}

impl PassiveVoter {
    /// Leads the epoch that this voter has won as a candidate, unless it has heard of a later one since.
    pub(super) async fn lead(self: &Arc<Self>, as_candidate: Election, successor_id: i32) {
        let config = &self.environment.config;
        let epoch = as_candidate.epoch;
        let has_begun = self.update(|state| {
            if state.election == as_candidate {
                self.store(state, Election { epoch, leader_id: Some(config.node_id), voted_id: None })?;
                let advanced_at = Instant::now();
                state.successor =
                    Some(Successor { id: successor_id, fetch_offset: None, snapshot_position: None, advanced_at });
            }
            Ok(state.leads())
        });
        if has_begun != Some(true) {
            return;
        }
        tracing::info!(
            epoch,
            successor_id,
            "this passive voter is the temporary leader, because it has records of the metadata log that a candidate lacks"
        );
        // A voter that misses this learns of the leader from the response to its next Vote request.
        let announcements = self.send_to_voters(KafkaRequest::BeginEpoch { epoch });
        self.wait_for_successor().await;
        drop(announcements);
        if self.update(|state| Ok(state.successor.take())).flatten().is_some() {
            tracing::info!(epoch, successor_id, "this passive voter resigns as the temporary leader");
            self.send_to_voters(KafkaRequest::EndEpoch { epoch, successor_id }).join_all().await;
        }
    }

    /// Completes when the successor has the whole log, when it has made no progress for a fetch timeout, or when the epoch has ended.
    async fn wait_for_successor(&self) {
        let deadline = || {
            let state = self.state();
            let is_behind = |successor: &&Successor| successor.fetch_offset != Some(state.log.end().end_offset);
            let successor = state.successor.as_ref().filter(is_behind)?;
            Some(successor.advanced_at + self.environment.config.timeouts.silence)
        };
        while let Some(current) = deadline() {
            let has_changed = self.until(|| (deadline() != Some(current)).then_some(()));
            if tokio::time::timeout_at(current, has_changed).await.is_err() {
                return;
            }
        }
    }

    /// Dropping the result cancels the requests.
    fn send_to_voters(self: &Arc<Self>, request: KafkaRequest) -> JoinSet<()> {
        let mut calls = JoinSet::new();
        for target in self.other_voters().into_values() {
            let voter = self.clone();
            calls.spawn(async move { drop(voter.call_and_observe(&target, request).await) });
        }
        calls
    }

    fn view<'a>(&self, state: &'a State) -> QuorumView<'a> {
        let snapshots = state.log.snapshots();
        let log_start_offset = state.log.segments.start_offset();
        QuorumView {
            is_leader: true,
            shutting_down: false,
            leader: LeaderAndEpoch { leader_id: state.election.leader_id, leader_epoch: state.election.epoch },
            log_start_offset,
            log_end_offset: state.log.end().end_offset,
            epochs: state.log.segments.epochs(),
            oldest_snapshot: verdict::oldest_snapshot(snapshots.keys().copied(), log_start_offset),
            latest_snapshot: snapshots.keys().next_back().copied(),
        }
    }

    /// Answers a Fetch request. None unless this voter leads. The lock is held for the read, because the next leader may truncate the log.
    pub(crate) fn serve_fetch(
        &self,
        replica_id: i32,
        request: MetadataFetch,
        size_bytes_max: usize,
    ) -> Option<io::Result<(FetchVerdict, Bytes, FetchState)>> {
        let mut state = Some(self.state()).filter(|state| state.leads())?;
        let view = self.view(&state);
        let verdict = verdict::fetch_verdict(request, &view);
        let fetch_state = fetch_state(&view);
        if verdict != FetchVerdict::Records {
            return Some(Ok((verdict, Bytes::new(), fetch_state)));
        }
        let successor = state.successor.as_mut().filter(|successor| successor.id == replica_id);
        let is_successor = successor.is_some();
        if let Some(successor) = successor.filter(|successor| successor.fetch_offset < Some(request.fetch_offset)) {
            successor.fetch_offset = Some(request.fetch_offset);
            successor.advanced_at = Instant::now();
            self.changes.send_replace(());
        }
        let records = state.log.read_batches(request.fetch_offset, size_bytes_max);
        drop(state);
        Some(self.stop_on_damage(is_successor, records).map(|records| (verdict, records, fetch_state)))
    }

    /// Answers a FetchSnapshot request. None unless this voter leads.
    pub(crate) fn serve_snapshot(
        &self,
        replica_id: i32,
        current_leader_epoch: i32,
        snapshot_id: OffsetAndEpoch,
        position: i64,
        size_bytes_max: usize,
    ) -> Option<io::Result<(Result<SnapshotChunk, ErrorCode>, FetchState)>> {
        let mut state = Some(self.state()).filter(|state| state.leads())?;
        let view = self.view(&state);
        let size_bytes = state.log.snapshots().get(&snapshot_id).copied();
        let error = verdict::fetch_snapshot_error(current_leader_epoch, snapshot_id, position, size_bytes, &view);
        let fetch_state = fetch_state(&view);
        if let Some(error) = error {
            return Some(Ok((Err(error), fetch_state)));
        }
        let successor = state.successor.as_mut().filter(|successor| successor.id == replica_id);
        let is_successor = successor.is_some();
        let requested = Some((snapshot_id, position));
        if let Some(successor) = successor.filter(|successor| successor.snapshot_position < requested) {
            successor.snapshot_position = requested;
            successor.advanced_at = Instant::now();
            self.changes.send_replace(());
        }
        let file = state.log.open_snapshot(snapshot_id);
        drop(state);
        let chunk = file.and_then(|file| read_chunk(&file, position as u64, size_bytes_max));
        Some(self.stop_on_damage(is_successor, chunk).map(|chunk| (Ok(chunk), fetch_state)))
    }

    /// If what the successor needs is damaged, every further election would end the same way. The voter stops, and names the cause.
    fn stop_on_damage<T>(&self, is_successor: bool, read: io::Result<T>) -> io::Result<T> {
        if let Err(error) = &read
            && is_successor
            && snapshot::is_damage(error)
        {
            let problem = format!("the metadata log is damaged, and cannot be passed on to another voter: {error}");
            self.update::<()>(|_| Err(io::Error::other(problem)));
        }
        read
    }
}

/// A piece of a snapshot has no checksum of its own, so the whole file is checked before the first one.
fn read_chunk(mut file: &File, position: u64, size_bytes_max: usize) -> io::Result<SnapshotChunk> {
    if position == 0 {
        let mut checkpoint = Vec::new();
        file.read_to_end(&mut checkpoint)?;
        BatchIter::new(&checkpoint).try_for_each(|batch| batch?.validate_crc().map(drop)).map_err(invalid)?;
    }
    let size_bytes = file.metadata()?.len();
    let remaining = size_bytes.saturating_sub(position) as usize;
    let mut buffer = vec![0; size_bytes_max.min(FETCH_SIZE_BYTES_MAX).min(remaining)];
    file.read_exact_at(&mut buffer, position)?;
    Ok(SnapshotChunk { size_bytes, bytes: buffer.into() })
}

fn fetch_state(view: &QuorumView<'_>) -> FetchState {
    FetchState { leader: view.leader, high_watermark: -1, log_start_offset: view.log_start_offset }
}
