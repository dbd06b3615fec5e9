//! The driver of a migration, a state machine: `(driver, event, now) -> (driver, actions)`. Pure.
//!
//! Each controller process has one driver, and only that of the active controller acts. It moves the authority over a
//! running cluster's metadata from ZooKeeper to the KRaft quorum (steps Fwd0 to Fwd6), and back (Back0 to Back7).
//! [`crate::state`] has the diagram of its states, and [`crate::runtime`] carries out its actions.
//!
//! # What it guarantees
//!
//! At most one store accepts metadata changes at any time, and when the authority passes from one store to the other,
//! the new one has every change that the old one acknowledged. This holds if any controller or broker crashes at any
//! point, and if a deposed leader keeps running for a while. A command that was answered with [`Answer::Done`] survives
//! a failover.
//!
//! # Why that holds
//!
//! Each store has its own fence. A ZooKeeper controller writes only while `/controller_epoch` has the dataVersion with
//! which it was elected, so the quorum's *claim*, which raises that version, stops it. The quorum's controller changes
//! topics and configs only while the metadata log says MIGRATION or later and the driver has not paused it
//! ([`Action::Freeze`]). In both directions the driver first stops the old authority, then transfers what it has
//! written, and only then starts the new one. In between, leaders keep serving clients, but no leader or ISR changes.
//!
//! Whatever must survive a failover is committed before the action that depends on it. That is Kafka's
//! ZkMigrationState, and Kedge's own `MigrationFacts` (*the facts*) in the same Raft entry. Everything else in
//! [`Driver`] is a cache. A new leader derives its state from those two values ([`resumed`]), reads ZooKeeper again,
//! and repeats the step that was in progress, so every step must be safe to repeat. A commit with an unknown outcome is
//! handled like a failover: the driver drops the entries that were to follow it, and resumes from what the quorum holds
//! (`log_replied`).
//!
//! # The order of a claim
//!
//! ZooKeeper knows nothing of Raft terms, so a deposed leader could claim a cluster that its successor has rolled back
//! in the meantime. It would depose the ZooKeeper controller and leave a persistent `/controller` that no node ever
//! removes. `pump_claim` therefore reads the dataVersion of `/controller_epoch`, *then* has a majority confirm that it
//! still leads, and *then* claims on condition of that version. If it is confirmed, any later leader acts after the
//! read, and that leader's own claim or its transfer to a broker raises the version. With the first two steps swapped,
//! a leader that stalls between them would read the version from after the rollback, and its claim would succeed.
//!
//! One rollback raises no version: that of a migration whose claim has not arrived yet, because a broker still holds
//! `/controller`. Such a rollback first waits for this leader's claim to succeed, which fences every earlier one
//! (`must_claim_before_rollback`).
//!
//! # Assumptions and limits
//!
//! The driver relies on the order of events that [`crate::runtime`] promises. The fence stops only controllers: an old
//! tool or an operator can still write to ZooKeeper, which [`mod@mirror`] detects and overwrites. The pause has no
//! fixed length, and a quorum that loses its majority while it holds the claim leaves the cluster without an active
//! controller.
//!
//! The model check in `migration/model-check` explores the interleavings of this code with crashes and deposed leaders,
//! and `broker/simulator` runs it with real brokers. The planted bugs `DriverTrustsSilence` and `FinalIsNotResumed`
//! show that they notice a violation.
//!
//! # Modules
//!
//! - [`mod@messages`]: events and actions. [`mod@commands`]: the operator's commands. [`mod@status`]: what an operator
//!   sees.
//! - [`mod@forward`]: the start and the copy. [`mod@mirror`]: the claim and dual-write.
//! - [`mod@back`]: the rollback. [`mod@ahead`]: its preparation before the pause.
//! - [`mod@finalize`]: the finalization. [`mod@undo`]: from there back to `dual`.
//! - [`mod@pushes`], [`mod@stored_topics`] and [`mod@deposed`]: what Apache Kafka brokers need in addition.

mod ahead;
mod back;
mod canonical;
mod commands;
mod deposed;
mod finalize;
mod forward;
mod messages;
mod mirror;
mod pushes;
mod status;
mod stored_topics;
#[cfg(test)]
mod tests;
mod undo;

use std::{collections::VecDeque, sync::Arc};

use kedge_metadata_state::{
    Image, MonotonicTime, Record, SidecarRecord,
    image::ZkMigrationState,
    sidecar::{ForeignWrite, MigrationFacts, MigrationPhase},
};
use kedge_metadata_store::{
    Claim, CommitReply, KRaftEpoch,
    planted::{PlantedBug, has_bug},
};

pub use crate::fleet::{BrokerKind, BrokerProcess, BrokerStatus, Fleet};
pub use messages::{
    Action, Answer, Command, Event, Inspection, Listing, Loaded, MonitoringChange, Reply, Settings, Staged, Ticket,
    Work,
};
pub use status::Status;

use self::{
    ahead::Ahead, back::RollbackState, commands::wrong_state, finalize::FinalizeState, forward::HandBack,
    mirror::ClaimState, pushes::Pushes, undo::UndoCommand,
};
use crate::{
    codes,
    readiness::Problem,
    reconcile::{LogPosition, MirrorQueue, zk_migration_state},
    state::{CREATED_IN_KRAFT, DriverState, resumed},
};

/// What a commit in flight is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LogWork {
    /// The commit that ends the current state.
    State,
    /// A change of the facts that leaves the state as it is, with the command that asked for it.
    Facts(Option<u64>),
    Reload,
}

/// The driver of one controller process. It is a plain value, so a clone can try out an event.
#[derive(Clone, Debug)]
pub struct Driver {
    settings: Settings,
    state: DriverState,
    kraft_epoch: Option<KRaftEpoch>,
    fleet: Fleet,
    /// Also holds the latest committed image, and with it the facts.
    mirror: MirrorQueue,
    claim: Option<Claim>,
    claiming: ClaimState,
    /// When ZooKeeper was last read under the claim.
    listed_at: MonotonicTime,
    /// The highest controller epoch in a `state` znode at that read.
    highest_stamp: Option<i32>,
    /// The next producer ID in ZooKeeper at that read, if it is above the quorum's and has not been committed yet.
    higher_producer_id: Option<i64>,
    /// External writes that are not committed in the facts yet. Dual-write waits until they are.
    foreign_writes: Vec<ForeignWrite>,
    /// The position that is being written to `/migration`.
    marking: Option<LogPosition>,
    last_ticket: Ticket,
    zk_work: Option<Ticket>,
    log_work: Option<(Ticket, LogWork)>,
    /// The entries that the current state still has to commit.
    to_commit: Vec<Vec<Record>>,
    commands: VecDeque<(u64, Command)>,
    /// The command that the state's commit carries out, and the answer that it then gets.
    state_command: Option<(u64, &'static str)>,
    /// The problems that block the migration.
    blocked: Vec<Problem>,
    /// Why nothing happens, for the status.
    waiting: Option<String>,
    /// Why the last rollback was abandoned.
    given_up: Option<Problem>,
    hand_back: HandBack,
    is_frozen: bool,
    /// How far the preparation before a pause has come.
    ahead: Ahead,
    /// When the current request to ZooKeeper was issued.
    zk_work_since: MonotonicTime,
    /// Since when ZooKeeper has not answered. None while it does.
    silent_since: Option<MonotonicTime>,
    /// How often a step had to be repeated since the last `rollback` or `finalize`.
    setbacks: u32,
    retry_ms: i64,
    wake_at: Option<MonotonicTime>,
    rollback: RollbackState,
    finalize: FinalizeState,
    undo_command: Option<UndoCommand>,
    pushes: Pushes,
    /// ZooKeeper is known to hold the topics of this image. Only kept while Apache Kafka brokers are in migration mode.
    stored_topics: Option<Arc<Image>>,
    actions: Vec<Action>,
    now: MonotonicTime,
}

impl Driver {
    /// A driver that has received no event yet.
    pub fn new(settings: Settings) -> Driver {
        Driver {
            settings,
            state: DriverState::Standby,
            kraft_epoch: None,
            fleet: Fleet::default(),
            mirror: MirrorQueue::default(),
            claim: None,
            claiming: ClaimState::default(),
            listed_at: MonotonicTime::from_ms(0),
            highest_stamp: None,
            higher_producer_id: None,
            foreign_writes: Vec::new(),
            marking: None,
            last_ticket: Ticket::default(),
            zk_work: None,
            log_work: None,
            to_commit: Vec::new(),
            commands: VecDeque::new(),
            state_command: None,
            blocked: Vec::new(),
            waiting: None,
            given_up: None,
            hand_back: HandBack::default(),
            is_frozen: false,
            ahead: Ahead::Nothing,
            zk_work_since: MonotonicTime::from_ms(0),
            silent_since: None,
            setbacks: 0,
            retry_ms: 0,
            wake_at: None,
            rollback: RollbackState::default(),
            finalize: FinalizeState::default(),
            undo_command: None,
            pushes: Pushes::default(),
            stored_topics: None,
            actions: Vec::new(),
            now: MonotonicTime::from_ms(0),
        }
    }

    /// Handles one event, and returns the actions to carry out, in order.
    pub fn handle(&mut self, event: Event, now: MonotonicTime) -> Vec<Action> {
        self.now = now;
        let is_periodic = matches!(event, Event::Fleet(_));
        match event {
            Event::Elected { kraft_epoch, loaded } => self.elected(kraft_epoch, loaded),
            Event::Deposed => self.stand_by(),
            Event::Committed { image, at } => self.mirror.offer(image, at),
            Event::Fleet(fleet) => self.look_at(fleet),
            Event::Command { command_number, command } => self.commands.push_back((command_number, command)),
            Event::Reply { ticket, reply } => self.replied(ticket, reply),
            Event::SaveHistory => self.save_history(),
            Event::Tick => {}
        }
        if self.wake_at.is_some_and(|wake_at| wake_at <= now) {
            self.wake_at = None;
        }
        self.pump();
        self.pump_pushes();
        if is_periodic {
            self.record_stored_topics();
        }
        self.settle_freeze();
        std::mem::take(&mut self.actions)
    }

    /// When to send [`Event::Tick`], if at all.
    pub fn wake_at(&self) -> Option<MonotonicTime> {
        [self.wake_at, self.given_up_at(), self.full_diff_at()].into_iter().flatten().min()
    }

    /// When ZooKeeper is next read again, to find external writes that no write of the quorum has conflicted with.
    fn full_diff_at(&self) -> Option<MonotonicTime> {
        let is_idle = self.zk_work.is_none() && self.wake_at.is_none() && self.foreign_writes.is_empty();
        let is_followed = self.state == DriverState::Dual && self.claim.is_some() && !self.mirror.needs_listing();
        (is_followed && is_idle).then(|| self.listed_at + self.settings.full_diff_ms)
    }

    /// The current state.
    pub fn state(&self) -> DriverState {
        self.state
    }

    /// The command that the commit in flight carries out, if it is for one.
    pub fn command_being_committed(&self) -> Option<u64> {
        match self.log_work?.1 {
            LogWork::Facts(command) => command,
            LogWork::State => {
                self.state_command.map(|(command_number, _)| command_number).or(self.finalize.commands.first().copied())
            }
            LogWork::Reload => None,
        }
    }

    /// A copy on which to try a command. It does not wait for a commit that changes no state.
    pub fn for_preview(&self) -> Driver {
        let log_work = self.log_work.filter(|(_, work)| *work != LogWork::Facts(None));
        Driver { log_work, ..self.clone() }
    }

    fn elected(&mut self, kraft_epoch: KRaftEpoch, loaded: Loaded) {
        self.stand_by();
        self.kraft_epoch = Some(kraft_epoch);
        self.resume(loaded);
    }

    /// Forgets everything that belongs to the term. Replies to its requests may still arrive, and match no ticket.
    fn stand_by(&mut self) {
        self.answer_commands_of_an_ended_term();
        self.abandon_placeholder();
        let fresh = Driver::new(self.settings);
        let driver = std::mem::replace(self, fresh);
        self.fleet = driver.fleet;
        self.last_ticket = driver.last_ticket;
        self.actions = driver.actions;
        self.now = driver.now;
        self.is_frozen = driver.is_frozen;
    }

    /// Continues from the state that the quorum has committed.
    fn resume(&mut self, loaded: Loaded) {
        self.mirror.offer(loaded.image, loaded.at);
        self.recall_stored_topics();
        let phase = self.latest().sidecar.migration.as_ref().map(|facts| facts.phase);
        match resumed(self.latest()) {
            Some(DriverState::Final) if has_bug(PlantedBug::FinalIsNotResumed) => {}
            Some(DriverState::Standby) => {
                self.state = DriverState::Standby;
                self.waiting = Some(CREATED_IN_KRAFT.to_owned());
            }
            Some(state) => {
                // ZooKeeper may still have a claim of this term. Claiming again is idempotent, and returns that one.
                self.claim = None;
                // A request under the old claim is not awaited. The runtime lets it end before it starts the next one.
                self.zk_work = None;
                self.mirror.forget();
                self.rollback.forget_evening();
                self.claiming = ClaimState { may_have_sent: state == DriverState::Seizing, ..ClaimState::default() };
                self.go(state);
                if state == DriverState::Final {
                    self.actions.push(Action::CloseMirror);
                }
            }
            None => {
                self.state = DriverState::Standby;
                let found =
                    format!("phase {phase:?}, ZkMigrationState {:?}", self.latest().features.zk_migration_state);
                self.blocked = vec![Problem::new(codes::CONTRADICTION, [found])];
            }
        }
    }

    fn go(&mut self, next: DriverState) {
        self.state = self.state.transition_to(next);
        self.waiting = None;
        self.wake_at = None;
        self.retry_ms = 0;
    }

    /// Pauses the controller before any other action of this event, and resumes it after all of them.
    fn settle_freeze(&mut self) {
        // While the outcome of a commit is unknown, so is the state. The controller stays paused or running as it was.
        let wanted = if self.state == DriverState::Settling { self.is_frozen } else { self.state.is_frozen() };
        match (self.is_frozen, wanted) {
            (false, true) => {
                self.actions.insert(0, Action::Freeze);
            }
            (true, false) => self.actions.push(Action::Unfreeze),
            _ => {}
        }
        self.is_frozen = wanted;
    }

    /// Starts the next action of the current state, unless one is in flight or a retry timer is running.
    fn pump(&mut self) {
        use DriverState::*;
        if self.log_work.is_none() {
            self.serve_commands();
        }
        if self.log_work.is_none() {
            self.give_up_if_nothing_comes_of_it();
            self.give_up_finalization_if_held();
        }
        if self.log_work.is_none() && !self.to_commit.is_empty() {
            // The entries that precede the claim can be many, and the controller is not paused yet. They are committed
            // one at a time, so that heartbeats are handled in between.
            let count = if self.state == Starting { 1 } else { self.to_commit.len() };
            let batches: Vec<Vec<Record>> = self.to_commit.drain(..count).collect();
            let batches = batches.into_iter().map(|records| self.with_commands_kept(records)).collect();
            self.send_log(LogWork::State, Work::Commit { batches });
        }
        self.remember_foreign_writes();
        self.remember_zk_controller_epoch();
        self.raise_producer_ids();
        if self.wake_at.is_some() {
            return;
        }
        match self.state {
            Joining => self.pump_joining(),
            Staging => self.send_zk(Work::Stage),
            Seizing => self.pump_claim(),
            Relisting => self.pump_relisting(),
            Dual => self.pump_dual(),
            ReadingAhead => self.pump_reading_ahead(),
            Flushing => self.pump_flushing(),
            Evening => self.pump_evening(),
            Padding => self.pump_padding(),
            Proving | ClosingProof => self.send_zk(Work::Verify),
            Transferring => self.pump_transfer(),
            ClosingAhead => self.pump_closing_ahead(),
            ClosingFlush => self.pump_closing(),
            Settling => {
                if self.log_work.is_none() {
                    self.send_log(LogWork::Reload, Work::Reload);
                }
            }
            Final => self.pump_undo_checks(),
            Undoing => self.pump_undoing(),
            Standby | Prepared | Starting | Committing | GoingBack | Returning | Ending | Abandoning | Finalizing
            | StartingUndo | Reopening | CancelingUndo | ReplacingZooKeeper => {}
        }
    }

    fn replied(&mut self, ticket: Ticket, reply: Reply) {
        if self.zk_work == Some(ticket) {
            self.zk_work = None;
            // The reason described the wait for this reply. A failure sets a new one.
            self.waiting = None;
            self.heard_of_zookeeper(reply.is_fault());
            self.zk_replied(reply);
        } else if let Some((_, log_work)) = self.log_work.filter(|(log_ticket, _)| *log_ticket == ticket) {
            self.log_work = None;
            self.log_replied(log_work, reply);
        }
    }

    fn zk_replied(&mut self, reply: Reply) {
        match reply {
            Reply::Staged(staged) => self.staged(staged),
            Reply::Inspected(inspected) => self.inspected(inspected),
            Reply::Confirmed(is_leader) => self.confirmed(is_leader),
            Reply::Claimed(claimed) => self.claimed(claimed),
            Reply::Listed(listed) => self.listed(listed),
            Reply::Applied(applied) => self.applied(applied),
            Reply::Marked(marked) => self.marked(marked),
            Reply::Padded(padded) => self.padded(padded),
            Reply::Verified(verdict, why) => self.verified(verdict, why),
            Reply::ReadAhead(read) => self.read_ahead(read),
            Reply::PushesListed(up_to_date) => self.rollback.up_to_date_brokers = Some(up_to_date),
            Reply::Transferred(result) => self.transferred(result),
            Reply::Released(result) => self.released(result),
            Reply::ElectionRepeated(Ok(())) => {}
            Reply::ElectionRepeated(Err(error)) => self.retry_later(error.to_string()),
            Reply::UndoChecked(findings) => self.undo_checked(&findings),
            Reply::Initialized(result) => self.initialized(result),
            Reply::Commit(_) | Reply::Loaded(_) => panic!("a reply of the log came for a work of ZooKeeper"),
        }
    }

    fn log_replied(&mut self, log_work: LogWork, reply: Reply) {
        match (log_work, reply) {
            (LogWork::State, Reply::Commit(CommitReply::Committed)) => self.state_committed(),
            (LogWork::Facts(command), Reply::Commit(CommitReply::Committed)) => {
                if let Some(command_number) = command {
                    self.accept(command_number, "done");
                }
            }
            (LogWork::State | LogWork::Facts(_), Reply::Commit(reply)) => {
                let outcome = if reply == CommitReply::Refused { "was rejected" } else { "has an unknown outcome" };
                self.report(format!("a commit {outcome} ({}); reloading the metadata log", self.state.doing()));
                let refused = reply == CommitReply::Refused;
                for command_number in self.commands_of(log_work) {
                    let answer = if refused { Answer::NotActive } else { Answer::Unknown };
                    self.actions.push(Action::Answer { command_number, answer });
                }
                // `start` sets the state `Joining` before its facts are committed, so that state may be wrong too.
                if log_work == LogWork::State || self.state == DriverState::Joining {
                    // The remaining entries must not follow one that may be missing, or the copy would end with a gap.
                    self.to_commit.clear();
                    self.go(DriverState::Settling);
                }
            }
            (LogWork::Reload, Reply::Loaded(Some(loaded))) => self.resume(loaded),
            (LogWork::Reload, Reply::Loaded(None)) => self.retry_later("the quorum does not answer"),
            (log_work, reply) => panic!("{log_work:?} cannot be answered by {reply:?}"),
        }
    }

    /// Moves on once all entries of the current state are committed.
    fn state_committed(&mut self) {
        use DriverState::*;
        if !self.to_commit.is_empty() {
            return;
        }
        let next = match self.state {
            Starting => Seizing,
            Committing => Dual,
            GoingBack if self.latest().features.zk_migration_state == ZkMigrationState::Migration => ReadingAhead,
            GoingBack | Returning => Transferring,
            Evening => Flushing,
            Ending => Prepared,
            Abandoning | Reopening | ReplacingZooKeeper => Dual,
            Finalizing | CancelingUndo => Final,
            StartingUndo => Undoing,
            state => panic!("{state:?} commits nothing"),
        };
        self.go(next);
        self.report(next.doing().to_owned());
        if let Some((command_number, answer)) = self.state_command.take() {
            self.accept(command_number, answer);
        }
        match next {
            Seizing => self.claiming = ClaimState::default(),
            Prepared => {
                self.claim = None;
                self.mirror.forget();
                self.restart_after_hand_back();
            }
            Final => self.finalized(),
            _ => {}
        }
    }

    // ---- small helpers -------------------------------------------------------------------

    fn latest(&self) -> &Arc<Image> {
        self.mirror.latest().expect("a leader has loaded an image")
    }

    /// The facts as they were last committed.
    fn facts(&self) -> MigrationFacts {
        let facts = self.mirror.latest().and_then(|image| image.sidecar.migration.clone());
        facts.unwrap_or_else(|| MigrationFacts::new(0, MigrationPhase::Prepared))
    }

    /// Goes to a state that commits facts, and with them ZkMigrationState if it changes.
    fn commit_and_go(
        &mut self,
        next: DriverState,
        zk_state: Option<ZkMigrationState>,
        change: impl FnOnce(&mut MigrationFacts),
    ) {
        let mut facts = self.facts();
        change(&mut facts);
        self.go(next);
        let state_record = zk_state.map(zk_migration_state);
        self.to_commit = vec![state_record.into_iter().chain([SidecarRecord::Migration(facts).into()]).collect()];
    }

    /// Brings the facts of a state change up to date just before they are committed. They may have waited behind a
    /// commit of a hold, of external writes or of a push epoch. Each commit replaces all facts, so it would otherwise
    /// revert that one.
    fn with_commands_kept(&self, mut records: Vec<Record>) -> Vec<Record> {
        let present = self.facts();
        for record in &mut records {
            if let Record::Sidecar(SidecarRecord::Migration(facts)) = record {
                facts.holding.clone_from(&present.holding);
                facts.monitoring = present.monitoring;
                facts.foreign_writes.clone_from(&present.foreign_writes);
                facts.deposed_controllers.clone_from(&present.deposed_controllers);
                // Pushes may have begun in a new epoch meanwhile.
                facts.highest_zk_controller_epoch =
                    facts.highest_zk_controller_epoch.max(present.highest_zk_controller_epoch);
            }
        }
        records
    }

    /// Commits the external writes that were found. Dual-write overwrites them only afterwards, because a failover in
    /// between would otherwise hide them from the operator for good.
    fn remember_foreign_writes(&mut self) {
        let is_free = self.log_work.is_none() && self.to_commit.is_empty();
        if !is_free
            || matches!(self.state, DriverState::Standby | DriverState::Settling)
            || self.foreign_writes.is_empty()
        {
            return;
        }
        let found = std::mem::take(&mut self.foreign_writes);
        self.commit_facts(None, |facts| facts.foreign_writes.add(&found));
    }

    /// Commits the facts unchanged, so that the runtime can add to their history. Does nothing if that could delay anything else.
    fn save_history(&mut self) {
        let is_free = self.log_work.is_none() && self.to_commit.is_empty() && self.commands.is_empty();
        if self.state.is_steady() && is_free && self.latest().sidecar.migration.is_some() {
            self.commit_facts(None, |_| {});
        }
    }

    /// Commits facts without a change of state. No other commit may be in flight.
    fn commit_facts(&mut self, command: Option<u64>, change: impl FnOnce(&mut MigrationFacts)) {
        let mut facts = self.facts();
        change(&mut facts);
        let batches = vec![vec![SidecarRecord::Migration(facts).into()]];
        self.send_log(LogWork::Facts(command), Work::Commit { batches });
    }

    fn send_zk(&mut self, work: Work) {
        if self.zk_work.is_none() {
            self.zk_work_since = self.now;
            self.zk_work = Some(self.send(work));
        }
    }

    fn send_log(&mut self, log_work: LogWork, work: Work) {
        assert!(self.log_work.is_none(), "one commit at a time");
        let ticket = self.send(work);
        self.log_work = Some((ticket, log_work));
    }

    fn send(&mut self, work: Work) -> Ticket {
        self.last_ticket.0 += 1;
        self.actions.push(Action::Work { ticket: self.last_ticket, work });
        self.last_ticket
    }

    fn retry_later(&mut self, reason: impl Into<String>) {
        self.retry_ms = (self.retry_ms * 2).clamp(self.settings.retry_ms_min, self.settings.retry_ms_max);
        self.wake_at = Some(self.now + self.retry_ms);
        self.waiting = Some(reason.into());
    }

    fn wait(&mut self, reason: impl Into<String>) {
        self.wake_at = Some(self.now + self.settings.recheck_ms);
        self.waiting = Some(reason.into());
    }

    fn report(&mut self, text: String) {
        self.actions.push(Action::Report(text));
    }
}
