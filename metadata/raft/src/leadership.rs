//! From openraft's leadership to Kafka's: a Raft leader may become the active controller once its LeaderChange record is applied.
//!
//! ```text
//! follower ──wins a Raft term──▶ elected ──blank entry applied──▶ proposes LeaderChange ──applied──▶ established
//!     ▲                                                                                                  │
//!     └──────────────── another Raft term ◀──────────────────────────────────────────────────────────────┘
//! ```
//!
//! Only an established leader may begin a controller term, that is, a term as active controller.
//!
//! openraft appends a blank entry when a Raft term is won. Once that entry has been applied, all entries of earlier Raft terms have been
//! applied too, and only this node's own proposals can advance the next offset.
//!
//! # Why the steps have this order
//!
//! A new Raft leader has every committed entry, but it has not applied them all, and does not know which of its last entries are committed.
//! If it became the active controller at that point, it would decide on an image that lacks acknowledged changes. Waiting for the blank
//! entry closes that gap. The LeaderChange record then puts the new epoch into the metadata log, before any other record of that epoch and
//! before an observer can hear of it ([`crate::openraft_log`]). Once it is committed, a majority has a *batch* of this epoch, which a
//! handover needs: Kafka's protocol does not see blank entries ([`kedge_metadata_store::handover`]).
//!
//! An interrupted change of the voters is ended before the LeaderChange, and a missing VotersRecord goes into the same batch. Otherwise a
//! broker could learn of a leader that its last VotersRecord does not list, and would have no address for it.
//!
//! The end of a controller term is noticed in the background ([`Housekeeping`]), so a deposed controller can believe for a while that it is
//! active. Nothing relies on that being prompt. Its commits are fenced ([`crate::openraft_store`]), and what must not act on an old belief
//! asks a majority with [`crate::RaftNode::confirm_leadership`].

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use kedge_metadata_store::{Observed, handover::Election};
use openraft::{ChangeMembers, RaftMetrics, ServerState};
use parking_lot::{Mutex, MutexGuard};
use tokio::{sync::watch, time::Instant};

use crate::{
    Clock,
    check_quorum::CheckQuorum,
    config::RaftNodeConfig,
    entry::{Applied, MetadataEntry},
    members::Members,
    newcomer::Newcomer,
    quorum_state::{Access, QuorumState},
    state_machine::Shared,
    types::{Member, Raft, epoch_of, kafka_node_id, leader_epoch_of, raft_node_id},
};

/// The pause between two requests for a snapshot that replaces damaged files. openraft ignores them while it builds one.
const REPAIR_INTERVAL: Duration = Duration::from_secs(1);

type Metrics = watch::Receiver<RaftMetrics<u64, Member>>;

/// What this voter knows about the leadership of the quorum.
pub(crate) struct Leadership {
    pub(crate) node_id: i32,
    pub(crate) config: RaftNodeConfig,
    pub(crate) metrics: Metrics,
    pub(crate) clock: Clock,
    /// The epoch whose LeaderChange by this process has been applied.
    pub(crate) established: watch::Sender<Option<i32>>,
    /// The leader epoch in which this process is the active controller, if it is.
    pub(crate) controller_term: Mutex<Option<i32>>,
    /// Held by a proposal until its outcome is certain, even if its caller has given up. See [`crate::openraft_store`].
    pub(crate) proposing: Arc<tokio::sync::Mutex<()>>,
    /// Held during a change of the membership, until its outcome is known or the Raft term has ended. Taken before `proposing`.
    pub(crate) reconfiguring: Arc<tokio::sync::Mutex<()>>,
    pub(crate) shutting_down: AtomicBool,
    /// When each voter last answered us, as a timestamp and on the monotonic clock.
    pub(crate) contacts: Arc<Mutex<BTreeMap<i32, (i64, Instant)>>>,
    /// The voters that were running Apache Kafka when they were last called.
    pub(crate) apache_voters: Arc<Mutex<BTreeSet<i32>>>,
    /// Until when this node lets others win, after a resignation.
    pub(crate) standing_back: Mutex<Option<(i32, Instant)>>,
    pub(crate) check_quorum: Arc<Mutex<CheckQuorum>>,
}

impl Leadership {
    pub(crate) fn check_quorum(&self) -> MutexGuard<'_, CheckQuorum> {
        self.check_quorum.lock()
    }

    /// The last membership in the Raft log. Raft uses it at once, whether it is committed or not.
    pub(crate) fn members(&self) -> Members {
        Members::new(self.metrics.borrow().membership_config.clone())
    }

    /// The node IDs of the voters, ascending.
    pub(crate) fn voter_ids(&self) -> Vec<i32> {
        self.members().voter_ids(&self.config)
    }

    /// Stops the heartbeats of this epoch for the time of two elections, so that another voter can win.
    pub(crate) fn stand_back(&self, leader_epoch: i32) {
        let timeouts = self.config.timeouts;
        let until = Instant::now() + (timeouts.silence + timeouts.election) * 2;
        *self.standing_back.lock() = Some((leader_epoch, until));
    }

    /// Brings `quorum-state` up to date.
    pub(crate) fn write_quorum_state(&self, access: Access) -> io::Result<()> {
        let metrics = self.metrics.borrow().clone();
        write_quorum_state(
            &self.config,
            &Members::new(metrics.membership_config),
            metrics.current_term,
            metrics.current_leader,
            access,
        )
    }

    /// Resigns without a majority, and leads again when it is back. Returns when to call again.
    pub(crate) fn check_majority(&self, term: u64, now: Instant) -> Instant {
        let had_resigned = self.check_quorum().has_resigned(term);
        let voter_sets = self.members().voter_sets(&self.config);
        let next_check = self.check_quorum().check(term, &voter_sets, now);
        let has_resigned = self.check_quorum().has_resigned(term);
        if has_resigned != had_resigned {
            match has_resigned {
                true => tracing::warn!(term, "resigning as the quorum leader: no contact with a majority of voters"),
                false => tracing::info!(term, "resuming as the quorum leader: a majority of voters is reachable again"),
            }
            // Wakes parked fetches, campaigns and the housekeeping task.
            self.established.send_modify(|_| ());
        }
        next_check
    }

    /// Completes when this node has resigned in that Raft term for lack of a majority.
    pub(crate) async fn majority_lost(&self, term: u64) {
        let mut changes = self.established.subscribe();
        while !self.check_quorum().has_resigned(term) {
            changes.changed().await.expect("self holds the sender");
        }
    }

    /// Completes when another Raft term has begun. Never completes once openraft has stopped.
    pub(crate) async fn term_ended(&self, term: u64) {
        let has_ended = self.metrics.clone().wait_for(|metrics| metrics.current_term != term).await.is_ok();
        if !has_ended {
            std::future::pending::<()>().await;
        }
    }

    /// Whether openraft regards this node as the leader of that epoch, and it has not lost its majority.
    pub(crate) fn raft_leads(&self, leader_epoch: i32) -> bool {
        let metrics = self.metrics.borrow();
        metrics.state == ServerState::Leader
            && leader_epoch_of(metrics.current_term) == Some(leader_epoch)
            && metrics.running_state.is_ok()
            && !self.check_quorum().has_resigned(metrics.current_term)
    }

    /// It has resigned and lets others win: it is silent and does not stand for election.
    pub(crate) fn stands_back(&self) -> bool {
        self.standing_back.lock().is_some()
    }

    /// The leader epoch of this process's controller term, if it has one.
    pub(crate) fn controller_term(&self) -> Option<i32> {
        *self.controller_term.lock()
    }

    /// Ends the controller term of this leader epoch, unless it has already ended.
    pub(crate) fn end_term(&self, leader_epoch: i32) {
        let mut controller_term = self.controller_term.lock();
        if *controller_term == Some(leader_epoch) {
            *controller_term = None;
        }
    }

    /// The node has stopped, by a failure or on purpose.
    pub(crate) fn stopped(&self) -> Option<String> {
        if self.shutting_down.load(Ordering::Relaxed) {
            return Some("the node is shutting down".to_owned());
        }
        self.metrics.borrow().running_state.as_ref().err().map(ToString::to_string)
    }
}

/// Proposes the LeaderChange of every Raft term this node wins. Ends with the node.
pub(crate) async fn establish(leadership: Arc<Leadership>, raft: Raft, shared: Arc<Shared>) {
    let mut metrics = leadership.metrics.clone();
    loop {
        let won = {
            let metrics = metrics.borrow_and_update();
            let applied_term = metrics.last_applied.map(|log_id| log_id.leader_id.term);
            let won = metrics.state == ServerState::Leader && applied_term == Some(metrics.current_term);
            won.then_some(metrics.current_term)
        };
        let is_done = match won {
            None => true,
            // openraft never answers a write whose entry a received snapshot covers.
            Some(term) => tokio::select! {
                biased;
                is_done = establish_term(&leadership, &raft, &shared, term) => is_done,
                () = leadership.term_ended(term) => false,
            },
        };
        if !is_done {
            // The node no longer leads, or an entry that was in flight has taken the offset. Try again soon.
            tokio::time::sleep(Duration::from_millis(20)).await;
            continue;
        }
        if metrics.changed().await.is_err() {
            return;
        }
    }
}

/// True if nothing is left to do for this Raft term.
async fn establish_term(leadership: &Leadership, raft: &Raft, shared: &Shared, term: u64) -> bool {
    let Some(leader_epoch) = leader_epoch_of(term) else {
        tracing::error!(term, "the Raft term exceeds the largest Kafka leader epoch; this quorum cannot continue");
        return true;
    };
    if *leadership.established.borrow() == Some(leader_epoch) {
        return true;
    }
    let _reconfiguring = leadership.reconfiguring.lock().await;
    let _proposing = leadership.proposing.lock().await;
    if !leadership.raft_leads(leader_epoch) || !end_joint_membership(leadership, raft, shared).await {
        return false;
    }
    let entry = {
        let mut core = shared.core();
        core.own_terms.insert(leader_epoch);
        let (base_offset, now_ms) = (core.log.end_offset(), (leadership.clock)());
        let voter_ids = core.members().voter_ids(&leadership.config);
        let leader_change = Some((leadership.node_id, voter_ids.as_slice()));
        // Brokers look the leader up in the last VotersRecord, which the previous leader may have failed to write.
        MetadataEntry::control(leader_epoch, base_offset, now_ms, leader_change, core.unrecorded_voters())
    };
    match raft.client_write(entry).await {
        Ok(written) if matches!(written.data, Applied::Accepted { .. }) => {
            tracing::info!(
                node_id = leadership.node_id,
                leader_epoch,
                "this node is the leader of the metadata quorum"
            );
            leadership.established.send_replace(Some(leader_epoch));
            true
        }
        Ok(written) => {
            tracing::warn!(leader_epoch, applied = ?written.data, "the new leader's LeaderChange record was rejected; retrying");
            false
        }
        Err(error) => {
            tracing::info!(leader_epoch, %error, "lost the quorum leadership before the LeaderChange record was applied");
            false
        }
    }
}

/// Ends a change of the voters that the previous leader left half done. False if the caller must try again.
async fn end_joint_membership(leadership: &Leadership, raft: &Raft, shared: &Shared) -> bool {
    let members = shared.core().members();
    // Raft uses a membership as soon as it is appended. Wait until the latest one is applied, so that the decision below is about the
    // membership in force.
    let latest = leadership.members();
    if latest.is_dynamic() && !latest.is_same_as(&members) {
        return false;
    }
    if !members.is_joint() {
        return true;
    }
    let voter_sets = members.voter_sets(&leadership.config);
    let Some(voter_ids) = voters_after_joint_membership(&voter_sets, leadership.node_id) else { return false };
    tracing::info!(?voter_ids, "ending a change of the voters that the previous leader began");
    let change = ChangeMembers::ReplaceAllVoters(voter_ids.iter().copied().map(raft_node_id).collect());
    raft.change_membership(change, false).await.is_ok()
}

/// The voters with which a new leader ends a joint membership, given the old set and then the new one.
///
/// Either set is safe, because a joint membership commits only with a majority of both. The new one completes what the operator asked for.
/// If it would remove this leader, the change is taken back instead, because a leader must be a voter ([`crate::reconfiguration`]).
fn voters_after_joint_membership(voter_sets: &[BTreeSet<i32>], leader_id: i32) -> Option<&BTreeSet<i32>> {
    voter_sets.iter().rfind(|voter_ids| voter_ids.contains(&leader_id))
}

/// Stores the term in `quorum-state`, from which Apache Kafka would continue on a single voter. A running voter writes the form that Apache
/// Kafka refuses, because its metadata log can lack changes that it has acknowledged.
pub(crate) fn write_quorum_state(
    config: &RaftNodeConfig,
    members: &Members,
    term: u64,
    current_leader: Option<u64>,
    access: Access,
) -> io::Result<()> {
    let election = Election { epoch: epoch_of(term), leader_id: current_leader.map(kafka_node_id), voted_id: None };
    QuorumState::write_with_voters(config, &members.voter_ids(config).into_iter().collect(), election, access)
}

/// The background task that reports the end of a controller term, updates `quorum-state`, requests snapshots, and ends the pause after a
/// resignation.
pub(crate) struct Housekeeping {
    pub(crate) config: RaftNodeConfig,
    pub(crate) leadership: Arc<Leadership>,
    pub(crate) raft: Raft,
    pub(crate) shared: Arc<Shared>,
    pub(crate) newcomer: Arc<Newcomer>,
}

impl Housekeeping {
    /// Runs until the node ends.
    pub(crate) async fn run(self) {
        let mut metrics = self.leadership.metrics.clone();
        let mut progress = self.shared.progress();
        let mut established = self.leadership.established.subscribe();
        let mut written = None;
        let mut next_repair = Instant::now();
        let mut last_snapshot = Instant::now();
        loop {
            let (term, current_leader, leads, stopped) = {
                let metrics = metrics.borrow_and_update();
                let leads = metrics.state == ServerState::Leader;
                (metrics.current_term, metrics.current_leader, leads, metrics.running_state.is_err())
            };
            if leads {
                self.newcomer.mark_caught_up();
            }
            self.depose(term);
            let standing_back = self.return_from_standing_back(term);
            let membership_id = *metrics.borrow().membership_config.log_id();
            if written != Some((term, current_leader, membership_id)) {
                // The Raft log has the vote that counts. This copy is for tools and for Apache Kafka, and is a fallback if the last record
                // of that log is damaged, so an error does not stop the voter.
                if let Err(error) = self.leadership.write_quorum_state(Access::KedgeOnly) {
                    tracing::warn!(%error, "cannot write the quorum-state file");
                }
                written = Some((term, current_leader, membership_id));
            }
            self.maybe_snapshot(&mut last_snapshot).await;
            self.maybe_repair(&mut next_repair).await;
            if stopped {
                return;
            }
            let pause = if standing_back { Duration::from_millis(20) } else { Duration::from_secs(1) };
            let ended = tokio::select! {
                changed = metrics.changed() => changed.is_err(),
                changed = progress.changed() => changed.is_err(),
                changed = established.changed() => changed.is_err(),
                () = tokio::time::sleep(pause) => false,
            };
            if ended {
                return;
            }
        }
    }

    /// Notifies all listeners that the controller term is over, once this node no longer leads.
    fn depose(&self, term: u64) {
        let Some(controller_term) = self.leadership.controller_term() else { return };
        if self.leadership.raft_leads(controller_term) {
            return;
        }
        self.leadership.end_term(controller_term);
        let controller_epoch = epoch_of(term);
        tracing::info!(
            controller_term,
            controller_epoch,
            "this node is no longer the active controller: it lost the quorum leadership"
        );
        self.shared.core().notify(Observed::Deposed { controller_epoch });
    }

    /// Asks for the snapshot that replaces damaged files.
    async fn maybe_repair(&self, next_repair: &mut Instant) {
        let is_due = {
            let core = self.shared.core();
            core.is_damaged() && !core.is_in_transaction()
        };
        if is_due && Instant::now() >= *next_repair {
            *next_repair = Instant::now() + REPAIR_INTERVAL;
            if let Err(error) = self.raft.trigger().snapshot().await {
                tracing::warn!(%error, "cannot start a metadata snapshot");
            }
        }
    }

    /// Ends the pause after a resignation when another voter has won, or none did in time. True while the pause lasts.
    fn return_from_standing_back(&self, term: u64) -> bool {
        let mut standing_back = self.leadership.standing_back.lock();
        let Some((resigned_epoch, until)) = *standing_back else { return false };
        let superseded = leader_epoch_of(term).is_none_or(|leader_epoch| leader_epoch > resigned_epoch);
        if !superseded && Instant::now() < until {
            return true;
        }
        *standing_back = None;
        false
    }

    async fn maybe_snapshot(&self, last_snapshot: &mut Instant) {
        const RETRY_INTERVAL: Duration = Duration::from_secs(1);
        let due = {
            let core = self.shared.core();
            let grown = core.stable.end_offset > core.latest_snapshot_id().map_or(0, |id| id.end_offset);
            let age = last_snapshot.elapsed();
            let is_after_undo = core.needs_snapshot_after_undo() && age >= RETRY_INTERVAL;
            grown
                && !core.is_in_transaction()
                && (is_after_undo || self.config.is_snapshot_due(core.bytes_since_snapshot, age))
        };
        if due {
            *last_snapshot = Instant::now();
            self.shared.core().bytes_since_snapshot = 0;
            if let Err(error) = self.raft.trigger().snapshot().await {
                tracing::warn!(%error, "cannot start a metadata snapshot");
            }
        }
    }
}
