//! The tasks of a passive voter: fetching from the leader, taking snapshots, and telling other Kedge voters about the seal.

use std::{io, sync::Arc};

use bytes::{Bytes, BytesMut};
use kedge_metadata_state::voters::VoterEndpoint;
use kedge_metadata_store::{MetadataFetch, OffsetAndEpoch};
use tokio::time::Instant;

use super::{CommittedImage, PassiveVoter, State};
use crate::{
    blocking,
    codec::invalid,
    handover_calls::announce_seal,
    limits::SNAPSHOT_SIZE_BYTES_MAX,
    snapshot,
    transport::{KafkaBody, KafkaRequest, KafkaResponse, Peer, Target, TransportError},
};

/// What to do after a fetch.
enum Next {
    Fetch,
    FetchSnapshot(OffsetAndEpoch),
    /// That voter is not the leader, or cannot be used. Pause, and ask another one.
    FindLeader,
}

impl PassiveVoter {
    pub(super) async fn fetch_for_ever(self: Arc<Self>) {
        let config = &self.environment.config;
        let mut turn = 0;
        let mut is_leader_lost = false;
        loop {
            let election = self.election();
            let leader = election.leader_id.filter(|_| !is_leader_lost).and_then(|id| self.leader_to_ask(id));
            let Some(target) = leader.or_else(|| self.controller_to_ask(turn)) else { return };
            let fetch = async {
                let is_leader = self.fetch_from(&target, election.epoch).await;
                if !is_leader {
                    tokio::time::sleep(config.timeouts.heartbeat / 10).await;
                }
                !is_leader
            };
            // The old leader may never respond, and the new one cannot commit without this voter.
            is_leader_lost = tokio::select! {
                is_lost = fetch => is_lost,
                () = self.until(|| (self.election().epoch != election.epoch).then_some(())) => false,
                () = self.until(|| self.election().leader_id.filter(|id| *id != target.peer.node_id).map(drop)),
                    if election.leader_id.is_none() => false,
            };
            turn += usize::from(is_leader_lost);
        }
    }

    fn is_dynamic(&self) -> bool {
        self.environment.config.is_dynamic(self.state().log.voters())
    }

    /// As in Kafka, the address with which the leader was named goes before the one in the log, which may be missing or outdated.
    fn leader_to_ask(&self, id: i32) -> Option<Target> {
        let is_introduced = self.is_dynamic() && id != self.environment.config.node_id;
        let introduced = self.environment.introductions.leader(id).filter(|_| is_introduced);
        introduced.as_ref().map(Target::from).or_else(|| self.other_voters().remove(&id))
    }

    /// Each voter has its turn. In a dynamic quorum, so have the bootstrap servers, and a leader that the log does not have at its address.
    fn controller_to_ask(&self, turn: usize) -> Option<Target> {
        let servers = self.environment.config.bootstrap_targets().filter(|_| self.is_dynamic());
        let mut targets: Vec<Target> = self.other_voters().into_values().chain(servers).collect();
        let leader = self.election().leader_id.and_then(|id| self.leader_to_ask(id));
        let unlisted = leader.filter(|leader| targets.iter().all(|target| target.peer != leader.peer));
        targets.extend(unlisted);
        targets.get(turn.checked_rem(targets.len())?).cloned()
    }

    pub(super) async fn call(&self, target: &Target, request: KafkaRequest) -> Option<KafkaResponse> {
        let environment = &self.environment;
        let timeout = environment.config.timeouts.silence;
        let failed = |error: &TransportError| tracing::debug!(%error, "a request to another voter failed");
        // Kafka's protocol has no place for the ID, and another log would truncate this one.
        if let Some(id) = self.log_id()
            && environment.transport.lacks_log(&target.peer, &id, timeout).await.inspect_err(failed).ok()?
        {
            return None;
        }
        environment.transport.call_kafka(target, request, timeout).await.inspect_err(failed).ok()
    }

    /// Returns whether the voter responded as the leader of this epoch.
    async fn fetch_from(&self, target: &Target, epoch: i32) -> bool {
        // A fetch acknowledges the log, which after a failed write has records that are not on disk.
        let Some(end) = self.update(|state| Ok(state.log.end())) else { return false };
        let request = MetadataFetch {
            current_leader_epoch: epoch,
            fetch_offset: end.end_offset,
            last_fetched_epoch: end.leader_epoch,
            max_wait_ms: self.environment.config.timeouts.heartbeat.as_millis() as i32,
        };
        let Some(response) = self.call(target, KafkaRequest::Fetch(request)).await else { return false };
        let named_id = response.leader.leader_id.filter(|_| response.leader.leader_epoch >= epoch);
        if let (Some(id), Some((host, port)), Some(own)) =
            (named_id, response.leader_address.clone(), self.environment.config.endpoint.clone())
        {
            self.environment.introductions.note_leader(id, VoterEndpoint { host, port, ..own });
        }
        match self.update(|state| self.on_fetch(state, target, epoch, response)) {
            Some(Next::Fetch) => true,
            Some(Next::FetchSnapshot(snapshot_id)) => self.fetch_snapshot(target, epoch, snapshot_id).await.is_some(),
            Some(Next::FindLeader) | None => false,
        }
    }

    /// Takes in the leader that a response names. Returns whether it is a successful response of the leader of the current epoch.
    fn is_from_leader(
        &self,
        state: &mut State,
        target: &Target,
        epoch: i32,
        response: &KafkaResponse,
    ) -> io::Result<bool> {
        self.store(state, state.election.observe(response.leader))?;
        // Only the leader of the request's epoch responds without an error, so a bootstrap server that does is the leader.
        let is_target = |leader_id| [leader_id, Peer::ANY_NODE].contains(&target.peer.node_id);
        let is_current = state.election.epoch == epoch && state.election.leader_id.is_some_and(is_target);
        let is_from_leader = is_current && !matches!(response.body, KafkaBody::Code(_));
        if is_from_leader {
            state.fetched_at = Some(Instant::now());
        }
        Ok(is_from_leader)
    }

    fn on_fetch(&self, state: &mut State, target: &Target, epoch: i32, response: KafkaResponse) -> io::Result<Next> {
        if !self.is_from_leader(state, target, epoch, &response)? {
            return Ok(Next::FindLeader);
        }
        match response.body {
            KafkaBody::Records { records, high_watermark } => {
                if let Err(problem) = state.log.append(&records, epoch)? {
                    tracing::warn!(
                        leader_id = state.election.leader_id,
                        problem,
                        "the leader sent an invalid batch of the metadata log"
                    );
                    return Ok(Next::FindLeader);
                }
                state.log.commit(high_watermark)?;
                // A leader reports -1 until it has committed a record of its own epoch. Any other high watermark covers all that was ever
                // committed.
                if (0..=state.log.end().end_offset).contains(&high_watermark) {
                    self.mark_caught_up(state)?;
                }
            }
            KafkaBody::Diverging(on_leader) => state.log.truncate(on_leader)?,
            // Such a log counts as newer than the snapshot, so it must be truncated before the snapshot can replace it.
            KafkaBody::Snapshot(snapshot_id) if state.log.diverges_from(snapshot_id) => {
                state.log.truncate(snapshot_id)?;
            }
            KafkaBody::Snapshot(snapshot_id) => return Ok(Next::FetchSnapshot(snapshot_id)),
            KafkaBody::Code(_) | KafkaBody::SnapshotChunk(_) | KafkaBody::VoteGranted => return Ok(Next::FindLeader),
        }
        Ok(Next::Fetch)
    }

    /// Downloads a snapshot and installs it. None if the leader or the snapshot is gone.
    async fn fetch_snapshot(&self, target: &Target, epoch: i32, snapshot_id: OffsetAndEpoch) -> Option<()> {
        let mut checkpoint = BytesMut::new();
        loop {
            let request = KafkaRequest::FetchSnapshot { epoch, snapshot_id, position: checkpoint.len() as i64 };
            let response = self.call(target, request).await?;
            self.update(|state| self.is_from_leader(state, target, epoch, &response))?.then_some(())?;
            let KafkaBody::SnapshotChunk(chunk) = response.body else { return None };
            if chunk.size_bytes > SNAPSHOT_SIZE_BYTES_MAX {
                let problem = format!("the leader's snapshot exceeds the limit of {SNAPSHOT_SIZE_BYTES_MAX} bytes");
                return self.update(|_| Err(io::Error::other(problem)));
            }
            checkpoint.extend_from_slice(&chunk.bytes);
            if checkpoint.len() as u64 >= chunk.size_bytes {
                return self.install(epoch, snapshot_id, &checkpoint.freeze());
            }
            (!chunk.bytes.is_empty()).then_some(())?;
        }
    }

    fn install(&self, epoch: i32, snapshot_id: OffsetAndEpoch, checkpoint: &Bytes) -> Option<()> {
        let snapshot = CommittedImage::of_checkpoint(snapshot_id, checkpoint, &self.sidecar);
        self.update(|state| match state.election.epoch == epoch {
            true => state.log.install(snapshot?, checkpoint),
            false => Ok(()),
        })
    }

    pub(super) async fn take_snapshots(self: Arc<Self>) {
        let config = &self.environment.config;
        let mut last_snapshot = Instant::now();
        loop {
            let is_due = |size_bytes: &u64| config.is_snapshot_due(*size_bytes, last_snapshot.elapsed());
            self.until(|| self.state().log.bytes_since_snapshot().filter(is_due)).await;
            last_snapshot = Instant::now();
            let CommittedImage { image, point } = self.committed();
            let snapshot_id = point.snapshot_id();
            let encoded = blocking::spawn(move || snapshot::checkpoint_bytes(&image, &point)).await;
            let add = |state: &mut State| state.log.add_snapshot(snapshot_id, &encoded?.map_err(invalid)?);
            if self.update(add).is_none() {
                return;
            }
        }
    }

    /// A voter that has missed the commit of the seal still runs openraft, and an Apache Kafka candidate may need its vote.
    pub(super) async fn announce_seal(self: Arc<Self>) {
        let Some(generation) = self.sealed_generation else { return };
        loop {
            tokio::time::sleep(self.environment.config.timeouts.heartbeat).await;
            if self.heard_leader(&self.state()).is_none() {
                announce_seal(&self.environment, generation, self.dynamic_voters().as_ref(), self.log_id()).await;
            }
        }
    }
}
