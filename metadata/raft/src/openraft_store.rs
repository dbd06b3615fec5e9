//! The [`MetadataStore`] contract on one run of openraft. [`kedge_metadata_store::contract`] says what a controller may rely on, and this
//! module says why the quorum provides it.
//!
//! # Fencing
//!
//! A controller decides on its image, so its records are valid only at the end of the log that this image stands for. Each entry therefore
//! names the leader epoch in which it was decided, and the offset at which it must begin. [`OpenraftStore::begin_commit`] rejects a
//! controller term that is known to have ended, but that knowledge can be out of date at once. The check that counts is made when the
//! committed entry is applied: every voter refuses an entry whose epoch is not the term of its log ID, or whose offset is not the next one
//! ([`MetadataEntry::effect`]). Without it, a process that loses term 5 and wins term 7 before its proposal reaches openraft would commit a
//! decision that ignores all of term 6.
//!
//! The proposer knows the offset because it holds `Leadership::proposing`, as every proposer of a batch does, and because the entries of
//! earlier terms were applied before it became the active controller ([`crate::leadership`]).
//!
//! # Unknown outcomes
//!
//! An entry whose commit has timed out, or whose leader has lost its majority, may still be committed, also by the next leader. The caller
//! gets [`CommitError::Unknown`], but the task in [`OpenraftStore::propose`] keeps the lock until the outcome is certain. That is so once
//! the entry has been applied, or an entry of a later term has: terms never decrease within a log, so nothing of the earlier term can
//! follow. `load`, `campaign` and the next commit all wait for that lock. If it were released at the timeout, `load` could return an image
//! without the entry, and the controller would decide again on metadata that is about to change.
//!
//! [`CommitError::Fenced`] is returned only if nothing of the commit was applied or ever will be. If a received snapshot has replaced the
//! entries, this voter cannot tell, and the outcome stays unknown. `load` then shows it.
//!
//! # What it does not guarantee
//!
//! A unit is atomic, because it is in one entry. A commit is not: a large one takes several entries, and a failover can keep only the first
//! of them. What must be atomic beyond that needs a metadata transaction, which the next active controller aborts if it is still open.
//! `load` returns what this voter has applied, which on a follower or a deposed leader can be behind the quorum. `resign` does not wait for
//! an open commit beyond the commit timeout, or without a majority, so that commit may still be applied.
//!
//! In `tests/it/cluster.rs`, `outcomes_are_truthful_across_leader_changes` cuts leaders off during their commits, and
//! `a_refused_entry_leaves_no_byte` proposes for a wrong offset. `tests/it/contract.rs` runs the contract suite.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use kedge_metadata_state::{Image, MetadataVersion, Record, records::MetadataRecord};
use kedge_metadata_store::{
    CampaignError, Candidate, CommitError, ControllerTerm, Fence, Held, LoadError, MetadataStore, Observations,
    Outcome, Position, StoreFence, Unit,
};
use tokio::sync::OwnedMutexGuard;

use crate::{
    config::Timeouts,
    entry::{Applied, EncodedUnit, EntryBuilder, MetadataEntry},
    leadership::Leadership,
    openraft_voter::OpenraftVoter,
    scratch::Scratch,
    state_machine::Shared,
    types::Raft,
};

/// See the module.
///
/// openraft has no leadership transfer. A leader that resigns stops its heartbeats for a while, so that another voter wins if there is one.
pub(crate) struct OpenraftStore {
    raft: Raft,
    shared: Arc<Shared>,
    leadership: Arc<Leadership>,
    timeouts: Timeouts,
    #[cfg(feature = "test-util")]
    faults: Arc<Faults>,
}

/// What a test makes the next call do.
#[cfg(feature = "test-util")]
#[derive(Debug, Default)]
pub struct Faults {
    /// The next commit applies, its reply is lost.
    pub lose_commit_reply: std::sync::atomic::AtomicBool,
    /// The next commit is never proposed, and the caller cannot know.
    pub lose_commit_request: std::sync::atomic::AtomicBool,
    /// The next commit is proposed for an offset that is taken.
    pub refuse_commit: std::sync::atomic::AtomicBool,
}

/// A controller term that the caller has not received yet. It ends if the campaign fails or is cancelled.
struct BegunTerm<'a> {
    leadership: &'a Leadership,
    leader_epoch: i32,
}

impl Drop for BegunTerm<'_> {
    fn drop(&mut self) {
        self.leadership.end_term(self.leader_epoch);
    }
}

/// An entry and the units in it: index among the commit's units, and offset of the unit's last record.
struct Proposal {
    entry: MetadataEntry,
    units: Vec<(usize, i64)>,
}

/// How far a commit's proposals got.
enum ProposalOutcome {
    All,
    /// This one was refused where it would have been applied.
    RefusedAt(usize),
    /// The outcome of this one is unknown.
    UnknownAt(usize, String),
}

impl OpenraftStore {
    pub(crate) fn new(voter: &OpenraftVoter, #[cfg(feature = "test-util")] faults: Arc<Faults>) -> OpenraftStore {
        OpenraftStore {
            raft: voter.raft.clone(),
            shared: voter.shared.clone(),
            leadership: voter.leadership.clone(),
            timeouts: voter.config.timeouts,
            #[cfg(feature = "test-util")]
            faults,
        }
    }

    /// Waits until the outcome of every proposal of this process is certain, and returns the lock that keeps new ones out.
    async fn settled(&self) -> Result<OwnedMutexGuard<()>, String> {
        let proposing = self.leadership.proposing.clone().lock_owned();
        tokio::time::timeout(self.timeouts.commit, proposing)
            .await
            .map_err(|_| "the outcome of an earlier commit is not known yet".to_owned())
    }

    /// Waits for earlier proposals, and checks the fence. Returns the leader epoch, and the lock for proposing.
    async fn begin_commit(&self, fence: Fence<'_>) -> Result<(i32, OwnedMutexGuard<()>), CommitError> {
        let Fence::ControllerTerm(ControllerTerm { fence: StoreFence::Raft { leader_epoch }, .. }) = fence else {
            return Err(CommitError::Unavailable(
                "the quorum accepts writes only from its active controller".to_owned(),
            ));
        };
        let leader_epoch = *leader_epoch;
        if self.leadership.controller_term() != Some(leader_epoch) {
            return Err(CommitError::Fenced);
        }
        let proposing = self.settled().await.map_err(CommitError::Unavailable)?;
        if self.leadership.controller_term() != Some(leader_epoch) || !self.leadership.raft_leads(leader_epoch) {
            return Err(CommitError::Fenced);
        }
        Ok((leader_epoch, proposing))
    }

    /// Encodes units into entries. A unit that cannot be committed gets its outcome at once, and is left out.
    fn plan(&self, leader_epoch: i32, units: &[Unit], outcomes: &mut [Option<Outcome>]) -> Vec<Proposal> {
        let mut scratch = self.shared.core().scratch();
        let mut base_offset = scratch.next_offset;
        let mut proposals = Vec::new();
        let mut open: Option<(EntryBuilder, Vec<(usize, i64)>)> = None;
        for (index, unit) in units.iter().enumerate() {
            let encoded = match admit(&mut scratch, leader_epoch, unit) {
                Ok(encoded) => encoded,
                Err(outcome) => {
                    outcomes[index] = Some(outcome);
                    continue;
                }
            };
            if open.as_ref().is_some_and(|(builder, _)| !builder.has_room_for(&encoded)) {
                base_offset = close(open.take(), base_offset, &mut proposals);
            }
            let (builder, members) =
                open.get_or_insert_with(|| (EntryBuilder::new(leader_epoch, base_offset, unit.at), Vec::new()));
            let last_offset = builder.push(&encoded);
            members.push((index, last_offset));
        }
        close(open, base_offset, &mut proposals);
        proposals
    }

    /// Proposes entries one after the other. That happens in a task of its own, so that the lock is held until the outcome is certain, even
    /// if the caller gives up.
    async fn propose(
        &self,
        proposals: Vec<MetadataEntry>,
        proposing: OwnedMutexGuard<()>,
        term: u64,
    ) -> ProposalOutcome {
        let done = Arc::new(AtomicUsize::new(0));
        let count = proposals.len();
        let (raft, shared, leadership) = (self.raft.clone(), self.shared.clone(), self.leadership.clone());
        let progress = done.clone();
        let task = tokio::spawn(async move {
            let _proposing = proposing;
            for (index, entry) in proposals.into_iter().enumerate() {
                let end_offset = entry.end_offset();
                let installs = shared.core().installs;
                // openraft never answers a write whose entry a received snapshot covers.
                let written = tokio::select! {
                    biased;
                    written = raft.client_write(entry) => written.map_err(|error| error.to_string()),
                    true = wait_for_later_term(&shared, &leadership, term) => Err("another leader was elected".to_owned()),
                };
                match written.map(|written| written.data) {
                    Ok(Applied::Accepted { .. }) => progress.store(index + 1, Ordering::SeqCst),
                    Ok(_) => return ProposalOutcome::RefusedAt(index),
                    Err(error) => {
                        let settled = wait_for_later_term(&shared, &leadership, term).await;
                        let core = shared.core();
                        if !settled || core.installs != installs {
                            return ProposalOutcome::UnknownAt(index, error);
                        }
                        // An entry of a later term has been applied, and no snapshot has skipped any entry. So this one has either been
                        // applied here, because a later leader had it, or it is lost for good.
                        let applied = core.own_end_offset(term).is_some_and(|own| own >= end_offset);
                        return match (applied, index + 1 == count) {
                            (true, true) => ProposalOutcome::All,
                            (true, false) => ProposalOutcome::RefusedAt(index + 1),
                            (false, _) => ProposalOutcome::RefusedAt(index),
                        };
                    }
                }
            }
            ProposalOutcome::All
        });
        let ended = tokio::select! {
            biased;
            ended = tokio::time::timeout(self.timeouts.commit * count.max(1) as u32, task) => ended,
            // The controller answers no heartbeat while it waits here, and brokers must learn soon that it is not active.
            () = self.leadership.majority_lost(term) => {
                return ProposalOutcome::UnknownAt(done.load(Ordering::SeqCst), "the leader lost its majority".to_owned());
            }
        };
        match ended {
            Ok(Ok(proposed)) => proposed,
            Ok(Err(error)) => ProposalOutcome::UnknownAt(done.load(Ordering::SeqCst), error.to_string()),
            Err(_) => ProposalOutcome::UnknownAt(done.load(Ordering::SeqCst), "the commit timed out".to_owned()),
        }
    }

    /// Aborts a transaction that an earlier controller has left open. All later records would otherwise become part of it, and stay
    /// invisible.
    async fn abort_open_transaction(&self, controller_term: &ControllerTerm, at: i64) -> Result<(), CampaignError> {
        if !self.shared.core().is_in_transaction() {
            return Ok(());
        }
        let abort =
            kedge_metadata_state::records::AbortTransactionRecord { reason: Some("Controller failover".to_owned()) };
        let unit = Unit { records: vec![MetadataRecord::AbortTransaction(abort).into()], at };
        self.commit(Fence::ControllerTerm(controller_term), vec![unit])
            .await
            .map(|_| ())
            .map_err(|error| CampaignError::Unavailable(error.to_string()))
    }

    /// Waits while this node has won a Raft term and its LeaderChange is still on the way.
    async fn leader_is_ready(&self) {
        let mut metrics = self.leadership.metrics.clone();
        let mut established = self.leadership.established.subscribe();
        loop {
            let pending = {
                let metrics = metrics.borrow_and_update();
                let leader_epoch = crate::types::leader_epoch_of(metrics.current_term);
                metrics.state == openraft::ServerState::Leader && *established.borrow_and_update() != leader_epoch
            };
            if !pending || self.leadership.stopped().is_some() {
                return;
            }
            tokio::select! {
                changed = metrics.changed() => if changed.is_err() { return },
                changed = established.changed() => if changed.is_err() { return },
            }
        }
    }

    /// The leader epoch in which a controller term can begin now, if any.
    fn can_be_active(&self) -> Option<i32> {
        let leader_epoch = (*self.leadership.established.borrow())?;
        let free = self.leadership.controller_term().is_none() && !self.leadership.stands_back();
        (free && self.leadership.raft_leads(leader_epoch)).then_some(leader_epoch)
    }
}

/// Encodes a unit and applies it to the scratch image, or returns the outcome for a unit that cannot be committed.
fn admit(scratch: &mut Scratch, leader_epoch: i32, unit: &Unit) -> Result<EncodedUnit, Outcome> {
    let metadata_version = scratch.metadata_version();
    for record in &unit.records {
        if held(record, metadata_version) == Held::No {
            return Err(Outcome::NotHeld(Box::new(record.clone())));
        }
    }
    let encoded = EncodedUnit::new(metadata_version, &unit.records).map_err(|not_held| Outcome::NotHeld(not_held.0))?;
    if !encoded.fits_alone() {
        return Err(Outcome::TooLarge);
    }
    scratch.try_unit(leader_epoch, &unit.records).map_err(|problem| {
        tracing::warn!(problem, "rejected a metadata change that cannot be applied to the current metadata");
        Outcome::Conflict { now: Vec::new() }
    })?;
    Ok(encoded)
}

/// Finishes an open entry and returns the offset after it.
fn close(open: Option<(EntryBuilder, Vec<(usize, i64)>)>, base_offset: i64, proposals: &mut Vec<Proposal>) -> i64 {
    let Some((builder, units)) = open else { return base_offset };
    let entry = builder.build();
    let end_offset = entry.end_offset();
    proposals.push(Proposal { entry, units });
    end_offset
}

/// Once true, everything proposed in `term` has been applied here or never will be. False if the node stopped first.
async fn wait_for_later_term(shared: &Shared, leadership: &Leadership, term: u64) -> bool {
    let mut metrics = leadership.metrics.clone();
    loop {
        if shared.core().applied.log_id.is_some_and(|log_id| log_id.leader_id.term > term) {
            return true;
        }
        if leadership.stopped().is_some() || metrics.changed().await.is_err() {
            return false;
        }
    }
}

/// Whether a quorum at this metadata.version has a place for a record.
pub fn held(record: &Record, metadata_version: MetadataVersion) -> Held {
    match record {
        Record::Metadata(MetadataRecord::ClearElr(_)) if !metadata_version.is_elr_supported() => Held::No,
        Record::Metadata(metadata) => {
            let record_version = Record::record_version(metadata, metadata_version);
            match metadata.encode_frame(record_version, &mut Vec::new()) {
                Ok(()) => Held::Exactly,
                Err(_) => Held::No,
            }
        }
        Record::Sidecar(_) => Held::Exactly,
    }
}

#[async_trait]
impl MetadataStore for OpenraftStore {
    fn can_hold(&self, record: &Record) -> Held {
        let metadata_version = self.shared.core().image.features.metadata_version_or_default();
        held(record, metadata_version)
    }

    /// On the leader, this waits until its LeaderChange is applied. After a commit with an unknown outcome, it waits until that outcome is
    /// certain.
    async fn load(&self) -> Result<(Arc<Image>, Position, Observations), LoadError> {
        let leader_is_ready = tokio::time::timeout(self.timeouts.commit, self.leader_is_ready());
        leader_is_ready.await.map_err(|_| {
            LoadError::Unavailable("the new quorum leader has not applied its LeaderChange record yet".to_owned())
        })?;
        let _settled = self.settled().await.map_err(LoadError::Unavailable)?;
        if let Some(problem) = self.leadership.stopped() {
            return Err(LoadError::Unavailable(problem));
        }
        let (sender, observations) = Observations::channel();
        let (image, position) = self.shared.core().subscribe(sender);
        Ok((image, position, observations))
    }

    /// Waits until this node leads. Raft decides which voter that is.
    async fn campaign(&self, candidate: Candidate) -> Result<ControllerTerm, CampaignError> {
        if candidate.node_id != self.leadership.node_id {
            let problem =
                format!("node {} cannot run for controller on voter {}", candidate.node_id, self.leadership.node_id);
            return Err(CampaignError::Ineligible(problem));
        }
        let mut established = self.leadership.established.subscribe();
        let mut metrics = self.leadership.metrics.clone();
        loop {
            if let Some(problem) = self.leadership.stopped() {
                return Err(CampaignError::Ineligible(problem));
            }
            // For the end of a resignation, which nothing announces.
            let pause = Duration::from_millis(if self.leadership.stands_back() { 50 } else { 1_000 });
            if self.can_be_active().is_some() {
                let _settled = self.settled().await.map_err(CampaignError::Unavailable)?;
                let Some(leader_epoch) = self.can_be_active() else { continue };
                *self.leadership.controller_term.lock() = Some(leader_epoch);
                drop(_settled);
                let begun = BegunTerm { leadership: &self.leadership, leader_epoch };
                let controller_term =
                    ControllerTerm { controller_epoch: leader_epoch, fence: StoreFence::Raft { leader_epoch } };
                self.abort_open_transaction(&controller_term, candidate.at).await?;
                // The caller holds the controller term from here on.
                std::mem::forget(begun);
                return Ok(controller_term);
            }
            tokio::select! {
                _ = established.changed() => {}
                _ = metrics.changed() => {}
                () = tokio::time::sleep(pause) => {}
            }
        }
    }

    async fn commit(&self, fence: Fence<'_>, units: Vec<Unit>) -> Result<Vec<Outcome>, CommitError> {
        let (leader_epoch, proposing) = self.begin_commit(fence).await?;
        #[cfg(feature = "test-util")]
        if self.faults.lose_commit_request.swap(false, Ordering::SeqCst) {
            return Err(CommitError::Unknown { from_unit: 0, cause: "the request was lost (test)".to_owned() });
        }
        let mut outcomes: Vec<Option<Outcome>> = vec![None; units.len()];
        let proposals = self.plan(leader_epoch, &units, &mut outcomes);
        let (entries, members): (Vec<_>, Vec<_>) =
            proposals.into_iter().map(|proposal| (proposal.entry, proposal.units)).unzip();
        #[cfg(feature = "test-util")]
        let entries = self.faults.apply(entries);
        let proposed = self.propose(entries, proposing, leader_epoch as u64).await;
        let first_unit = |entry: usize| members[entry].first().map_or(0, |(unit, _)| *unit);
        match proposed {
            ProposalOutcome::All => {}
            ProposalOutcome::RefusedAt(0) => {
                self.leadership.end_term(leader_epoch);
                return Err(CommitError::Fenced);
            }
            ProposalOutcome::RefusedAt(entry) => {
                self.leadership.end_term(leader_epoch);
                let cause = "the remaining changes were rejected because their offsets were already in use".to_owned();
                return Err(CommitError::Unknown { from_unit: first_unit(entry), cause });
            }
            ProposalOutcome::UnknownAt(entry, cause) => {
                return Err(CommitError::Unknown { from_unit: first_unit(entry), cause });
            }
        }
        #[cfg(feature = "test-util")]
        if self.faults.lose_commit_reply.swap(false, Ordering::SeqCst) {
            return Err(CommitError::Unknown { from_unit: 0, cause: "the reply was lost (test)".to_owned() });
        }
        for (unit, last_offset) in members.into_iter().flatten() {
            outcomes[unit] = Some(Outcome::Committed(Position(last_offset)));
        }
        Ok(outcomes.into_iter().map(|outcome| outcome.expect("every unit was planned or refused")).collect())
    }

    async fn commit_voters_record(&self, term: &ControllerTerm) -> Result<Option<Position>, CommitError> {
        let (leader_epoch, proposing) = self.begin_commit(Fence::ControllerTerm(term)).await?;
        let entry = {
            let core = self.shared.core();
            let Some(voters) = core.unrecorded_voters() else { return Ok(None) };
            MetadataEntry::control(leader_epoch, core.log.end_offset(), (self.leadership.clock)(), None, Some(voters))
        };
        let position = Position(entry.end_offset() - 1);
        match self.propose(vec![entry], proposing, leader_epoch as u64).await {
            ProposalOutcome::All => Ok(Some(position)),
            ProposalOutcome::RefusedAt(_) => {
                self.leadership.end_term(leader_epoch);
                Err(CommitError::Fenced)
            }
            ProposalOutcome::UnknownAt(_, cause) => Err(CommitError::Unknown { from_unit: 0, cause }),
        }
    }

    /// Waits for commits in flight, so that nothing of the controller term applies afterwards. The other voters then get the time of
    /// two elections to win. Only if none does may this node become the active controller again. Without a majority the call does not
    /// wait: the next leader decides an open commit.
    async fn resign(&self, controller_term: ControllerTerm) {
        let StoreFence::Raft { leader_epoch } = controller_term.fence else { return };
        self.leadership.end_term(leader_epoch);
        let settled = tokio::select! {
            biased;
            settled = self.settled() => settled.map(drop),
            () = self.leadership.majority_lost(leader_epoch as u64) => Err("the outcome of a commit is not known yet".to_owned()),
        };
        if let Err(problem) = settled {
            tracing::warn!(leader_epoch, problem, "resigned as the active controller with a commit still pending");
        }
        if self.leadership.voter_ids().len() > 1 && self.leadership.raft_leads(leader_epoch) {
            self.leadership.stand_back(leader_epoch);
        }
    }
}

#[cfg(feature = "test-util")]
impl Faults {
    fn apply(&self, mut entries: Vec<MetadataEntry>) -> Vec<MetadataEntry> {
        if self.refuse_commit.swap(false, Ordering::SeqCst) {
            for entry in &mut entries {
                entry.base_offset -= 1;
            }
        }
        entries
    }
}
