//! The driver: `(driver, event, now) -> (driver, actions)`. Pure.
//!
//! Only the active controller's driver does anything. What must survive it is in the log (`MigrationFacts`, beside
//! ZkMigrationState); everything else is derived again after an election, so a change of leader at any point is nothing
//! but [`Event::Elected`].
//!
//! - [`mod@messages`]: events and actions. [`mod@forward`]: Fwd0 to Fwd3. [`mod@mirror`]: claim, Fwd4 and the mirror. [`mod@back`]: Back1 to Back7.
//!   [`mod@ahead`]: what of the way back is done before the freeze. [`mod@finalize`]: the end. [`mod@undo`]: from there back to `dual`.
//!   [`mod@pushes`]: metadata for Apache Kafka brokers in migration mode. [`mod@stored_topics`]: which topics they may get.
//!   [`mod@deposed`]: the Apache Kafka controller that the claim replaces. [`mod@status`]: what an operator sees.
//!
//! **What the shell owes.** It runs the [`Work`] of each kind in the order it was given, one at a time, also when the
//! driver no longer waits for the first. It delivers [`Event::Committed`] in the order of the log, and before the reply
//! to the commit that made it. It does not answer a work that a crash took along.
//!
//! **How a claim is fenced.** A leader that was deposed without knowing could claim a cluster that was handed back
//! meanwhile. So it is: inspect `/controller_epoch`, *then* confirm with the quorum that this leader still leads, *then*
//! claim at the version that was inspected. A transfer ordered by a later leader raises that version.
//! A rollback needs no transfer while a broker still holds `/controller`, so it first lets this leader's own claim raise it.

mod ahead;
mod back;
mod canonical;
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
    ahead::Ahead, back::RollbackState, finalize::FinalizeState, forward::HandBack, mirror::ClaimState, pushes::Pushes,
    undo::UndoCommand,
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
    /// The state waits for it.
    State,
    /// Facts beside the state, and the command that asked for them.
    Facts(Option<u64>),
    Reload,
}

/// The driver of one controller process. A value: cloning it is a way to try an event.
#[derive(Clone, Debug)]
pub struct Driver {
    settings: Settings,
    state: DriverState,
    kraft_epoch: Option<KRaftEpoch>,
    fleet: Fleet,
    /// The latest image of the log is in here, and with it the facts.
    mirror: MirrorQueue,
    claim: Option<Claim>,
    claiming: ClaimState,
    /// When the tree was last listed.
    listed_at: MonotonicTime,
    /// Highest controller epoch in a `state` then.
    highest_stamp: Option<i32>,
    /// The next producer ID in ZooKeeper then, if it is above the quorum's and has not been committed yet.
    higher_producer_id: Option<i64>,
    /// Writes of others that are not facts yet. Nothing is mirrored over them before they are.
    foreign_writes: Vec<ForeignWrite>,
    /// The position on its way into `/migration`.
    marking: Option<LogPosition>,
    last_ticket: Ticket,
    zk_work: Option<Ticket>,
    log_work: Option<(Ticket, LogWork)>,
    /// What the state commits next.
    to_commit: Vec<Vec<Record>>,
    commands: VecDeque<(u64, Command)>,
    /// The command that the state's commit makes a fact, and what it is answered then.
    state_command: Option<(u64, &'static str)>,
    /// Problems that stop the move now.
    blocked: Vec<Problem>,
    /// Why nothing happens, for the status.
    waiting: Option<String>,
    /// Why the last way back was given up.
    given_up: Option<Problem>,
    hand_back: HandBack,
    is_frozen: bool,
    /// How far what goes before a freeze has come.
    ahead: Ahead,
    /// When the work of ZooKeeper's lane was given.
    zk_work_since: MonotonicTime,
    /// Since when ZooKeeper answers nothing; none while it does.
    silent_since: Option<MonotonicTime>,
    /// How often something had to be begun again since the command.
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
    /// A driver that has heard nothing yet.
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

    /// One event; answers with what is to be done.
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

    /// When the tree is listed anew although nothing asks for it: somebody else may have written it.
    fn full_diff_at(&self) -> Option<MonotonicTime> {
        let is_idle = self.zk_work.is_none() && self.wake_at.is_none() && self.foreign_writes.is_empty();
        let is_followed = self.state == DriverState::Dual && self.claim.is_some() && !self.mirror.needs_listing();
        (is_followed && is_idle).then(|| self.listed_at + self.settings.full_diff_ms)
    }

    /// Where it stands.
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

    /// Everything this process only remembered is void. What was begun elsewhere may still be answered: nobody listens.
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

    /// What was handed to the log may be a fact or become one; the rest was not begun.
    fn answer_commands_of_an_ended_term(&mut self) {
        let sent = self.log_work.map(|(_, log_work)| self.commands_of(log_work)).unwrap_or_default();
        let of_state = self.state_command.take().map(|(command_number, _)| command_number);
        let queued = std::mem::take(&mut self.commands).into_iter().map(|(command_number, _)| command_number);
        let of_undo = self.undo_command.take().map(|command| command.command_number);
        let kept = of_state.into_iter().chain(std::mem::take(&mut self.finalize.commands)).chain(of_undo).chain(queued);
        let unknown = sent.into_iter().map(|command_number| (command_number, Answer::Unknown));
        for (command_number, answer) in
            unknown.chain(kept.map(|command_number| (command_number, Answer::NotActive))).collect::<Vec<_>>()
        {
            self.actions.push(Action::Answer { command_number, answer });
        }
    }

    /// Goes on from what the quorum agreed on.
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
                // A claim of this term may stand; it is made sure of again, which is idempotent.
                self.claim = None;
                // A work that was begun under it is not awaited. It ends before the next one begins.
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
        self.state = self.state.move_to(next);
        self.waiting = None;
        self.wake_at = None;
        self.retry_ms = 0;
    }

    /// The controller is frozen before anything else is begun, and thawed after everything else was.
    fn settle_freeze(&mut self) {
        // An unknown outcome is settled as it was begun.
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

    /// Does what the state asks for, as far as nothing is in the way.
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
            // What goes ahead of the claim may be much, and nobody is frozen: heartbeats come in between.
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
            // It was for what this reply settles; a failure says anew what is waited for.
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
                // The command to start shows itself as `Joining` before its facts are in the log.
                if log_work == LogWork::State || self.state == DriverState::Joining {
                    // The rest of the state's entries must not follow one that may be missing.
                    self.to_commit.clear();
                    self.go(DriverState::Settling);
                }
            }
            (LogWork::Reload, Reply::Loaded(Some(loaded))) => self.resume(loaded),
            (LogWork::Reload, Reply::Loaded(None)) => self.retry_later("the quorum does not answer"),
            (log_work, reply) => panic!("{log_work:?} cannot be answered by {reply:?}"),
        }
    }

    /// The commands that this commit was to make facts; they wait for it no longer.
    fn commands_of(&mut self, log_work: LogWork) -> Vec<u64> {
        match log_work {
            LogWork::Facts(command) => command.into_iter().collect(),
            LogWork::State => {
                let of_state = self.state_command.take().map(|(command_number, _)| command_number);
                of_state.into_iter().chain(std::mem::take(&mut self.finalize.commands)).collect()
            }
            LogWork::Reload => Vec::new(),
        }
    }

    /// The commit that the state waited for is in the log.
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

    /// The facts, as the quorum agreed on them.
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

    /// Facts of a change of state were made before what an operator requested, or others wrote, may have become a fact.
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

    /// What others wrote is a fact of the quorum before the mirror writes over it: no failover may hide it.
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

    /// Commits facts without a change of state. The log must be free.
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

    fn accept(&mut self, command_number: u64, answer: &'static str) {
        self.actions.push(Action::Answer { command_number, answer: Answer::Done(answer) });
    }

    fn refuse(&mut self, command_number: u64, problems: Vec<Problem>) {
        self.actions.push(Action::Answer { command_number, answer: Answer::Refused(problems) });
    }

    /// Commands in the order they came, as long as the log is free and the state can be left.
    fn serve_commands(&mut self) {
        while self.log_work.is_none() && self.to_commit.is_empty() && self.state != DriverState::Settling {
            let is_for_the_tree = matches!(self.commands.front(), Some((_, Command::Rollback(_) | Command::Finalize)));
            // An undo in `dual` may be about to replace the ZooKeeper that these commands would use.
            let is_replacing = self.state == DriverState::Dual && self.undo_command.is_some();
            let is_undo = matches!(self.commands.front(), Some((_, Command::Undo { .. })));
            if (is_for_the_tree && is_replacing) || ((is_for_the_tree || is_undo) && self.is_mirror_beginning()) {
                return;
            }
            // The rollback waits for the claim, and is refused if that fails.
            let is_rollback = matches!(self.commands.front(), Some((_, Command::Rollback(_))));
            if is_rollback && self.must_claim_before_rollback() && self.wake_at.is_none() {
                return;
            }
            let Some((command_number, command)) = self.commands.pop_front() else { return };
            if self.kraft_epoch.is_none() {
                self.actions.push(Action::Answer { command_number, answer: Answer::NotActive });
                continue;
            }
            if self.state == DriverState::Standby {
                self.refuse(command_number, vec![wrong_state("this cluster has no migration")]);
                continue;
            }
            match command {
                Command::Start { without_brokers } => self.command_start(command_number, &without_brokers),
                Command::Rollback(command) => self.command_rollback(command_number, command),
                Command::Finalize => self.command_finalize(command_number),
                Command::Undo { zookeeper_connect } => self.command_undo(command_number, zookeeper_connect),
                Command::CancelUndo => self.command_cancel_undo(command_number),
                Command::Hold { reason } => {
                    self.commit_facts(Some(command_number), |facts| facts.holding = Some(reason))
                }
                Command::Monitor(change) => {
                    self.commit_facts(Some(command_number), |facts| change.apply_to(&mut facts.monitoring));
                }
                Command::Acknowledge if self.facts().foreign_writes.unacknowledged == 0 => {
                    self.accept(command_number, "there are no external writes to acknowledge");
                }
                Command::Acknowledge => {
                    self.commit_facts(Some(command_number), |facts| facts.foreign_writes.acknowledge());
                }
                Command::Resume => {
                    self.wake_at = None;
                    self.commit_facts(Some(command_number), |facts| facts.holding = None);
                }
            }
        }
    }
}

/// A command that does not fit.
fn wrong_state(reason: &str) -> Problem {
    Problem::new(codes::WRONG_STATE, [reason.to_owned()])
}
