//! A passive voter: a follower in Kafka's Raft protocol (KIP-595) that votes and fetches, and writes no record of its own. The rules for
//! its votes are in [`kedge_metadata_store::handover`], with the argument for a handover as a whole.
//!
//! - [`log`]: its log and snapshots.
//! - `follower`: its tasks as a follower.
//! - `candidate` and `leader`: how it passes its log on to a candidate that is behind.
//!
//! # What it guarantees
//!
//! Every vote that it grants and every record that it acknowledges is in Kafka's own files, and synced, before another voter hears of it.
//! Apache Kafka can therefore start on its directory after any crash, and keeps the same promises. The exception is a
//! [`newcomer`], which may have lost such promises. It grants no vote, and locks Apache Kafka out until it has reached a
//! leader's high watermark.
//!
//! # Why that holds
//!
//! The epoch, the vote and the log are changed only in [`PassiveVoter::update`], under one lock. [`PassiveVoter::store`] writes
//! `quorum-state` before the new state is visible, and so before a response is built.
//!
//! In Kafka's protocol, the offset of a fetch acknowledges everything before it. [`PassiveLog::append`] therefore syncs before it returns,
//! and [`PassiveLog::repair`] syncs at startup, because the previous process may have been killed between a write and its sync. A failed
//! write or sync stops the voter for good. If it went on, its next fetch would acknowledge records that may not be on disk.
//!
//! A response changes the log only if it is from the leader of the voter's current epoch, and that is checked under the same lock as the
//! change. Otherwise a delayed response of a deposed leader could arrive after this voter has elected a successor, and truncate records
//! that it has acknowledged to that successor.
//!
//! In a dynamic quorum, the voters are those of the last VotersRecord in its log, as in Kafka. It votes and fetches whether or not it is among
//! them, because a candidate may know of a change that it lacks. The requests name its directory, and the receiver decides whether it counts.
//!
//! # What it assumes
//!
//! Kafka's requests have no place for the ID of the metadata log. The voter asks another Kedge voter for its ID before each request, but it
//! has to trust Apache Kafka. If the log has a feature level or a record that Kedge does not support, the voter stops.
//!
//! `a_passive_voter_acknowledges_nothing_that_it_could_not_sync` and `a_passive_voter_cuts_a_diverging_tail` are in
//! `tests/it/handover/scenarios.rs`. The simulation beside them checks that no voter votes twice in an epoch.

mod candidate;
mod follower;
mod leader;
pub(crate) mod log;

use std::{collections::BTreeMap, io, sync::Arc};

use kedge_metadata_state::{MetadataLogId, SidecarRecord, voters::VoterSet};
use kedge_metadata_store::{
    LeaderAndEpoch,
    handover::{Candidacy, Election, VoterMode, VoterRequest, VoterResponse, VoterStatus},
};
use kedge_protocol::ErrorCode;
use parking_lot::{Mutex, MutexGuard};
use tokio::{sync::watch, time::Instant};

use self::{
    leader::Successor,
    log::{CommittedImage, PassiveLog},
};
use crate::{
    config::Environment,
    files, newcomer,
    quorum_state::{Access, QuorumState},
    tasks::Tasks,
    transport::Target,
};

/// What a passive voter starts with.
pub(crate) struct Start {
    pub(crate) election: Election,
    pub(crate) log: PassiveLog,
    /// Kedge's own metadata, which the leader's snapshots lack.
    pub(crate) sidecar: Vec<SidecarRecord>,
    pub(crate) sealed_generation: Option<i32>,
    pub(crate) is_released: bool,
}

/// See the module.
pub(crate) struct PassiveVoter {
    environment: Environment,
    sidecar: Vec<SidecarRecord>,
    sealed_generation: Option<i32>,
    is_released: bool,
    /// After a restart, the voter knows nothing beyond its snapshot to be committed, until a leader tells it.
    log_id_at_start: Option<MetadataLogId>,
    /// Held for writes to the directory, and never across an await.
    state: Mutex<State>,
    /// Signals each change of the state.
    changes: watch::Sender<()>,
    tasks: Tasks,
}

struct State {
    /// The same as on disk.
    election: Election,
    /// When a fetch from the leader of the current epoch last succeeded.
    fetched_at: Option<Instant>,
    /// The last candidate that was refused because its log is behind.
    lagging_candidate: Option<Candidacy>,
    /// Set while this voter is the temporary leader.
    successor: Option<Successor>,
    log: PassiveLog,
    is_newcomer: bool,
    failure: Option<String>,
    is_stopped: bool,
}

impl State {
    /// A newcomer may have lost what it acknowledged, and Apache Kafka would vote regardless.
    fn access(&self) -> Access {
        if self.is_newcomer { Access::KedgeOnly } else { Access::Any }
    }
}

impl PassiveVoter {
    pub(crate) fn start(environment: &Environment, start: Start) -> io::Result<Arc<PassiveVoter>> {
        let Start { election, mut log, sidecar, sealed_generation, is_released } = start;
        let config = &environment.config;
        log.repair()?;
        let log_id_at_start = log.image_at_end()?.features.metadata_log_id;
        let election = election.observe(LeaderAndEpoch { leader_id: None, leader_epoch: log.end().leader_epoch });
        let is_newcomer = newcomer::path(&config.dir()).try_exists()?;
        let state = State {
            election,
            fetched_at: None,
            lagging_candidate: None,
            successor: None,
            log,
            is_newcomer,
            failure: None,
            is_stopped: false,
        };
        QuorumState::write(config, election, state.access())?;
        tracing::info!(
            epoch = election.epoch,
            log_end_offset = state.log.end().end_offset,
            "this voter is passive: it votes and fetches in Apache Kafka's Raft protocol, and does not become the active controller"
        );
        let voter = Arc::new(PassiveVoter {
            environment: environment.clone(),
            sidecar,
            sealed_generation,
            is_released,
            log_id_at_start,
            state: Mutex::new(state),
            changes: watch::Sender::new(()),
            tasks: Tasks::default(),
        });
        voter.tasks.spawn(voter.clone().fetch_for_ever());
        voter.tasks.spawn(voter.clone().take_snapshots());
        voter.tasks.spawn(voter.clone().announce_seal());
        voter.tasks.spawn(voter.clone().help_lagging_candidates());
        Ok(voter)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub(crate) fn log_id(&self) -> Option<MetadataLogId> {
        self.committed().image.features.metadata_log_id.clone().or_else(|| self.log_id_at_start.clone())
    }

    /// See [`PassiveLog::voters`].
    pub(crate) fn dynamic_voters(&self) -> Option<VoterSet> {
        self.state().log.voters().cloned()
    }

    fn other_voters(&self) -> BTreeMap<i32, Target> {
        self.environment.config.other_voters(self.state().log.voters())
    }

    /// Whether a voter's latest registration is that of Apache Kafka 3.
    pub(crate) fn is_apache_kafka_3(&self, id: i32) -> bool {
        self.committed()
            .image
            .cluster
            .controllers
            .get(&id)
            .is_some_and(|controller| kedge_metadata_state::apache_4::is_apache_kafka_3_controller(controller))
    }

    /// Changes the state, unless the voter has stopped. An error stops it for good, because its files are then in an unknown state.
    fn update<T>(&self, change: impl FnOnce(&mut State) -> io::Result<T>) -> Option<T> {
        let mut state = self.state();
        if state.is_stopped {
            return None;
        }
        let result = change(&mut state);
        if let Err(error) = &result {
            state.failure = Some(error.to_string());
            state.is_stopped = true;
        }
        drop(state);
        self.changes.send_replace(());
        result.ok()
    }

    fn store(&self, state: &mut State, election: Election) -> io::Result<()> {
        if election == state.election {
            return Ok(());
        }
        QuorumState::write(&self.environment.config, election, state.access())?;
        tracing::info!(
            election.epoch,
            election.leader_id,
            election.voted_id,
            "the quorum's epoch or leader has changed"
        );
        state.election = election;
        state.fetched_at = None;
        state.successor = None;
        Ok(())
    }

    /// Called when the voter has everything that is committed. A newcomer then becomes an ordinary voter.
    fn mark_caught_up(&self, state: &mut State) -> io::Result<()> {
        if std::mem::take(&mut state.is_newcomer) {
            let config = &self.environment.config;
            files::remove_optional(&newcomer::path(&config.dir()))?;
            // This syncs the directory too.
            QuorumState::write(config, state.election, state.access())?;
        }
        Ok(())
    }

    /// The leader, if it is this voter or a fetch from it has succeeded within the fetch timeout.
    fn heard_leader(&self, state: &State) -> Option<i32> {
        let is_recent = state.fetched_at.is_some_and(|at| at.elapsed() < self.environment.config.timeouts.silence);
        state.election.leader_id.filter(|_| is_recent || state.leads())
    }

    /// Answers a voter that uses Kafka's protocol. None if this voter has stopped.
    pub(crate) fn answer(&self, request: VoterRequest) -> Option<VoterResponse> {
        self.update(|state| {
            let (sender_id, epoch) = request.sender();
            let is_fenced = epoch < state.election.epoch;
            let as_leader = state.election.observe(LeaderAndEpoch { leader_id: Some(sender_id), leader_epoch: epoch });
            let (election, is_granted) = match request {
                VoterRequest::Vote(candidacy) => {
                    let log_end = (!state.is_newcomer).then(|| state.log.end());
                    if !is_fenced && log_end.is_some_and(|own| candidacy.is_behind(own)) {
                        state.lagging_candidate = Some(candidacy);
                    }
                    state.election.vote(candidacy, log_end, self.heard_leader(state).is_some())
                }
                VoterRequest::BeginEpoch { .. } | VoterRequest::EndEpoch { .. } => (as_leader, false),
            };
            self.store(state, election)?;
            if matches!(request, VoterRequest::EndEpoch { .. }) && !is_fenced {
                state.fetched_at = None;
            }
            Ok(VoterResponse {
                error: if is_fenced { ErrorCode::FENCED_LEADER_EPOCH } else { ErrorCode::NONE },
                leader: LeaderAndEpoch { leader_id: self.heard_leader(state), leader_epoch: election.epoch },
                is_granted,
            })
        })
    }

    pub(crate) fn election(&self) -> Election {
        self.state().election
    }

    /// Whether this voter is the temporary leader.
    pub(crate) fn leads(&self) -> bool {
        self.state().leads()
    }

    pub(crate) fn committed(&self) -> CommittedImage {
        self.state().log.committed().clone()
    }

    pub(crate) fn log_start_offset(&self) -> i64 {
        self.state().log.segments.start_offset()
    }

    /// As on an openraft voter, a leader is named only when its first record has been applied.
    pub(crate) fn leader_and_epoch(&self) -> LeaderAndEpoch {
        let state = self.state();
        let leader_epoch = state.log.committed().point.leader_epoch;
        LeaderAndEpoch {
            leader_id: self.heard_leader(&state).filter(|_| leader_epoch == state.election.epoch),
            leader_epoch,
        }
    }

    pub(crate) fn status(&self) -> VoterStatus {
        let leader_id = self.leader_and_epoch().leader_id;
        let state = self.state();
        VoterStatus {
            mode: VoterMode::Passive { sealed_generation: self.sealed_generation, is_released: self.is_released },
            epoch: state.election.epoch,
            leader_id,
            last_epoch: state.log.end().leader_epoch,
            log_end_offset: state.log.end().end_offset,
            is_newcomer: state.is_newcomer,
        }
    }

    pub(crate) fn failure(&self) -> Option<String> {
        self.state().failure.clone()
    }

    async fn until<T>(&self, mut condition: impl FnMut() -> Option<T>) -> T {
        let mut changes = self.changes.subscribe();
        loop {
            if let Some(value) = condition() {
                return value;
            }
            changes.changed().await.expect("self holds the sender");
        }
    }

    pub(crate) async fn failed(&self) -> String {
        self.until(|| self.failure()).await
    }

    /// Completes when the committed log ends past `offset`, or the leader changes.
    pub(crate) async fn wait_for_growth(&self, offset: i64) {
        let leader = || (self.leader_and_epoch(), self.leads());
        let before = leader();
        self.until(|| (self.committed().point.end_offset > offset || leader() != before).then_some(())).await;
    }

    /// It neither votes nor writes after this.
    pub(crate) async fn stop(&self) {
        self.state().is_stopped = true;
        self.tasks.stop().await;
    }
}
