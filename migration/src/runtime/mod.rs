//! The I/O around the driver: one task in each controller process, which feeds [`crate::decide::Driver`] with events
//! and carries out its actions.
//!
//! # What the driver relies on
//!
//! **Requests to one store run one at a time, in the order in which they were issued.** There is one queue for
//! ZooKeeper and one for the metadata log (`begin_jobs`). A request that has started keeps its queue until it ends,
//! even if the driver has stopped waiting for it or the term is over. Otherwise an abandoned write could reach
//! ZooKeeper after the read that was meant to find out what ZooKeeper holds. Each request runs in its own task, so a
//! ZooKeeper that hangs delays neither a commit nor the news of a deposition.
//!
//! **A commit is delivered before the reply to it.** The controller publishes the new image in the feed before it
//! answers, and `run` reads the feed before it handles any reply or command. With the reply first, the driver would
//! build its next commit on the facts from before the last one, and revert it. The feed holds only the latest image.
//! That is enough, because the driver works with differences between images.
//!
//! **The pause is in force before the next request starts.** [`Action::Freeze`] is the first action of its event, and
//! `act` waits for it. A rollback's last write to ZooKeeper would otherwise race with further elections.
//!
//! **A term's end is never missed.** The feed counts the terms, so the driver is deposed and elected again even if the
//! runtime has seen nothing in between (`follow_feed`). Requests that have not started are then dropped. Replies carry
//! tickets, so that of an earlier term matches nothing.
//!
//! **A claim is used only in its own ZooKeeper.** When an undo names another one, `follow_undo` replaces the connection
//! before the driver sees that commit.
//!
//! # Modules
//!
//! - [`ports`]: what the runtime needs of the process. [`handle`]: how others send it requests.
//! - `worker`: carries out one [`Work`]. `fleet`: finds out the state of the brokers and controllers.
//! - `board` and `progress`: the status and its timeline. `monitoring`: the history and the guard rails.
//! - `commands`: previews. `undo`: the checks before an undo.
//! - [`crash_points`]: the places at which a test can kill the process.

mod board;
mod commands;
pub mod crash_points;
mod fleet;
pub mod handle;
mod monitoring;
pub mod ports;
mod progress;
mod undo;
mod worker;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use kedge_metadata_state::{
    BrokerId, Image, MonotonicTime, TimestampMs, history::Issuer, image::Endpoint, undo::UndoFacts,
};
use kedge_metadata_store::{ControllerZnodes, KRaftEpoch, LoadError};
use parking_lot::Mutex;
use tokio::{
    sync::{mpsc, oneshot, watch},
    task::{JoinHandle, JoinSet},
    time::{Instant, Interval, MissedTickBehavior},
};

pub use board::{IdleNode, idle_status};
pub use handle::MigrationHandle;

use self::{
    board::Board,
    crash_points::Side,
    handle::Request,
    ports::{Feed, Ports},
    worker::Worker,
};
use crate::{
    decide::{Action, Answer, Command, Driver, Event, Fleet, Loaded, Reply, Settings, Ticket, Work},
    monitor::Monitor,
    reconcile::CanHold,
    state::{DriverState, MigrationState},
};

/// Requests that may wait.
const COMMANDS_MAX: usize = 64;
/// The pause between two queries of the brokers and controllers.
const FLEET_INTERVAL: Duration = Duration::from_secs(1);
/// How long what a preview has read from ZooKeeper is kept for the command that may follow.
const PREVIEW_KEPT: Duration = Duration::from_secs(120);
/// Shortest sleep before a tick: a driver that is overdue and waits for a commit asks for one at once.
const TICK_MIN: Duration = Duration::from_millis(20);
/// How long each step of a look at the fleet may delay a command.
const LOOK_TIMEOUT: Duration = Duration::from_secs(1);
/// Longest sleep before a tick.
const TICK_MAX: Duration = Duration::from_secs(3600);

/// The arguments of [`start`].
#[derive(Clone)]
pub struct MigrationConfig {
    /// The cluster; commands for another one are refused.
    pub cluster_id: String,
    /// The driver's settings.
    pub settings: Settings,
    /// The quorum, ZooKeeper and the brokers.
    pub ports: Ports,
    /// The term and the latest committed image.
    pub feed: watch::Receiver<Feed>,
}

/// Starts the runtime. The task ends when the handles or the feed's sender are gone. It panics only if one of the
/// driver's invariants is broken, and the process must then exit.
pub fn start(config: MigrationConfig) -> (MigrationHandle, JoinHandle<()>) {
    let (sender, requests) = mpsc::channel(COMMANDS_MAX);
    let driver = Driver::new(config.settings);
    let board = Arc::new(Mutex::new(Board::new(&driver, (config.ports.clock)())));
    let handle = MigrationHandle {
        requests: sender,
        board: board.clone(),
        ports: config.ports.clone(),
        cluster_id: config.cluster_id.clone(),
        node_id: config.settings.controller_id,
    };
    let mut fleet_timer = tokio::time::interval(FLEET_INTERVAL);
    fleet_timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let worker = Worker {
        ports: config.ports,
        feed: config.feed.clone(),
        board: board.clone(),
        kraft_epoch: KRaftEpoch(-1),
        controller_id: config.settings.controller_id,
        cluster_id: config.cluster_id,
    };
    let runtime = MigrationRuntime {
        driver,
        worker,
        feed: config.feed,
        can_hold: config.settings.can_hold,
        undo: None,
        terms: 0,
        heard: None,
        requests,
        board,
        zookeeper: Lane::default(),
        log: Lane::default(),
        jobs: JoinSet::new(),
        fleet_timer,
        gathering: JoinSet::new(),
        inspecting: JoinSet::new(),
        ephemerals: BTreeMap::new(),
        zookeeper_silence: None,
        zookeeper_controller: None,
        other_cluster_id: None,
        followers: 0,
        previewed_at: None,
        started: Instant::now(),
        last_command: 0,
        commands: BTreeMap::new(),
    };
    (handle, tokio::spawn(runtime.run()))
}

/// An item of a [`Lane`].
enum Job {
    Work(Ticket, Work),
    CloseMirror,
}

/// The queue of one store, which runs one job at a time.
#[derive(Default)]
struct Lane {
    waiting: VecDeque<Job>,
    is_busy: bool,
}

/// A job that has ended.
struct Done {
    is_for_the_log: bool,
    reply: Option<(Ticket, Reply)>,
}

/// A command that the driver has not answered yet.
struct PendingCommand {
    command: Command,
    issuer: Issuer,
    /// None for the guard rails.
    answer: Option<oneshot::Sender<Answer>>,
}

/// See the module.
struct MigrationRuntime {
    driver: Driver,
    worker: Worker,
    feed: watch::Receiver<Feed>,
    can_hold: CanHold,
    /// The undo for whose ZooKeeper the worker's ports were opened.
    undo: Option<UndoFacts>,
    /// The number of the term that the driver knows of. See [`Feed::terms`].
    terms: u64,
    /// How many changes of that term the driver has seen. None while this node does not lead.
    heard: Option<u64>,
    requests: mpsc::Receiver<Request>,
    board: Arc<Mutex<Board>>,
    zookeeper: Lane,
    log: Lane,
    jobs: JoinSet<Done>,
    fleet_timer: Interval,
    gathering: JoinSet<Fleet>,
    /// The read of `/brokers/ids`. It is a separate task, so that the brokers are still queried while ZooKeeper does
    /// not answer.
    inspecting: JoinSet<Result<ControllerZnodes, String>>,
    /// What was last seen under `/brokers/ids`, each with its address.
    ephemerals: BTreeMap<BrokerId, Vec<Endpoint>>,
    /// Why the last such read failed.
    zookeeper_silence: Option<String>,
    /// The broker that held `/controller` at the last read, and its epoch.
    zookeeper_controller: Option<(BrokerId, i32)>,
    /// See [`Fleet::other_cluster_id`].
    other_cluster_id: Option<String>,
    followers: usize,
    /// When ZooKeeper was last read for a preview.
    previewed_at: Option<Instant>,
    /// The start of the driver's clock.
    started: Instant,
    last_command: u64,
    commands: BTreeMap<u64, PendingCommand>,
}

impl MigrationRuntime {
    async fn run(mut self) {
        loop {
            let tick = self.until_tick();
            tokio::select! {
                biased;
                changed = self.feed.changed() => {
                    if changed.is_err() {
                        return;
                    }
                    self.follow_feed().await;
                }
                Some(done) = self.jobs.join_next() => {
                    let done = match done {
                        Ok(done) => done,
                        // The process ends.
                        Err(error) if error.is_cancelled() => return,
                        // The job would never release its lane.
                        Err(error) => std::panic::resume_unwind(error.into_panic()),
                    };
                    self.follow_feed().await;
                    self.done(done).await;
                }
                request = self.requests.recv() => match request {
                    None => return,
                    Some(request) => self.obey(request).await,
                },
                Some(gathered) = self.gathering.join_next() => {
                    if let Ok(fleet) = gathered {
                        self.gathered(fleet).await;
                    }
                }
                Some(inspected) = self.inspecting.join_next() => {
                    match inspected {
                        Ok(Ok(control)) => self.inspected(control),
                        Ok(Err(why)) => self.zookeeper_silence = Some(why),
                        Err(_) => {}
                    }
                }
                _ = self.fleet_timer.tick() => self.gather(),
                () = tokio::time::sleep(tick) => self.tell(Event::Tick).await,
            }
        }
    }

    fn inspected(&mut self, control: ControllerZnodes) {
        self.zookeeper_silence = None;
        self.other_cluster_id = control.cluster_id.filter(|found| *found != self.worker.cluster_id);
        if self.other_cluster_id.is_some() {
            // Its brokers and its controller are not ours.
            self.zookeeper_controller = None;
            self.ephemerals.clear();
            return;
        }
        self.zookeeper_controller = control.controller.broker_id().zip(control.controller_epoch);
        self.ephemerals = control.brokers;
    }

    /// Wall-clock time, for the timeline and the history.
    fn now(&self) -> TimestampMs {
        (self.worker.ports.clock)()
    }

    /// The time for the driver's timers and the guard rails.
    fn monotonic_now(&self) -> MonotonicTime {
        MonotonicTime::after_start(self.started.elapsed())
    }

    fn until_tick(&self) -> Duration {
        let until = self.driver.wake_at().map(|wake_at| u64::try_from(wake_at - self.monotonic_now()).unwrap_or(0));
        until.map_or(TICK_MAX, Duration::from_millis).max(TICK_MIN)
    }

    /// Tells the driver of a new term, the end of one, or a new commit.
    async fn follow_feed(&mut self) {
        let feed = self.feed.borrow_and_update().clone();
        let is_new = feed.terms != self.terms;
        if self.heard.is_some() && (is_new || feed.term.is_none()) {
            self.depose().await;
        }
        self.terms = feed.terms;
        let Some(term) = feed.term else { return };
        self.follow_undo(&term.image);
        let loaded = Loaded { image: term.image.clone(), at: term.at };
        let before = self.heard.replace(term.changes);
        match before {
            None => {
                self.worker.kraft_epoch = term.kraft_epoch;
                let now = self.now();
                self.board.lock().monitor = Monitor::new(&term.image, self.monotonic_now());
                // What this process saw of the brokers in an earlier term may be long out of date.
                self.board.lock().fleet(&Fleet::default());
                self.board.lock().is_active = true;
                self.board.lock().note(format!("became the active controller in epoch {}", term.kraft_epoch.0), now);
                self.tell(Event::Fleet(Fleet::default())).await;
                self.tell(Event::Elected { kraft_epoch: term.kraft_epoch, loaded }).await;
                self.fleet_timer.reset_immediately();
            }
            Some(changes) if changes != term.changes => {
                self.board.lock().monitor.follow(&term.image);
                self.tell(Event::Committed { image: term.image, at: term.at }).await;
            }
            Some(_) => {}
        }
    }

    /// Changes to the ZooKeeper of a new undo before the driver hears of it. A running job keeps the connection that it
    /// began with, so that no claim is ever used in another ZooKeeper than its own.
    fn follow_undo(&mut self, image: &Image) {
        let latest = kedge_metadata_state::undo::facts(image);
        let addresses = |undo: &UndoFacts| (undo.zookeeper_connect.clone(), undo.replaced.clone());
        if latest.map(addresses) == self.undo.as_ref().map(addresses) {
            return;
        }
        self.undo = latest.cloned();
        let Some(undo) = latest else { return };
        let ports = &mut self.worker.ports;
        let former = ports.mirror.clone();
        (ports.mirror, ports.second_reader) = ports.undo.open(undo);
        tokio::spawn(async move { former.close().await });
        if self.driver.state() == DriverState::ReplacingZooKeeper {
            // The brokers' znodes that the status shows are those of the former ZooKeeper.
            self.board.lock().fleet(&Fleet::default());
        }
        self.zookeeper.waiting.clear();
        self.inspecting = JoinSet::new();
        self.gathering = JoinSet::new();
        self.ephemerals.clear();
        self.other_cluster_id = None;
        self.zookeeper_silence = None;
        self.zookeeper_controller = None;
    }

    /// Drops the jobs that have not started. A running one may still reply, and the driver ignores that.
    async fn depose(&mut self) {
        self.heard = None;
        self.zookeeper.waiting.clear();
        self.log.waiting.clear();
        self.followers = 0;
        self.zookeeper_controller = None;
        self.zookeeper_silence = None;
        self.tell(Event::Deposed).await;
        let now = self.now();
        self.board.lock().note("stopped being the active controller", now);
        self.board.lock().is_active = false;
    }

    /// Passes one event to the driver, carries out its actions, and passes the crash points.
    async fn tell(&mut self, event: Event) {
        let (before, now) = (self.driver.state(), self.now());
        let actions = self.driver.handle(event, self.monotonic_now());
        let after = self.driver.state();
        self.board.lock().follow(&self.driver, before, now);
        let freezes = matches!(actions.first(), Some(Action::Freeze));
        for action in actions {
            self.act(action).await;
        }
        // Freeing the znodes of a large cluster takes time, so this comes after the controller has resumed.
        if before != after && matches!(after, DriverState::Dual | DriverState::Prepared | DriverState::Standby) {
            self.worker.ports.second_reader.forget();
        }
        if before != after && after.is_steady() {
            self.hash_comparisons();
        }
        if before.word() != after.word() && !after.is_frozen() {
            self.check_rollback();
        }
        if let Some(name) = crash_points::at_change(before, after, freezes) {
            (self.worker.ports.crash)(name);
        }
        self.begin_jobs();
    }

    async fn act(&mut self, action: Action) {
        let kraft_epoch = self.worker.kraft_epoch;
        match action {
            // Awaited here, so that no later action starts before the pause is in force.
            Action::Freeze => {
                let now = self.now();
                self.board.lock().frozen(now);
                self.worker.ports.quorum.freeze(kraft_epoch).await;
            }
            Action::Unfreeze => {
                self.worker.ports.quorum.thaw(kraft_epoch).await;
                let now = self.now();
                self.board.lock().thawed(now);
            }
            Action::Work { ticket, mut work } => {
                if let Work::Commit { batches } = &mut work {
                    self.stamp(batches);
                }
                if let (Work::Commit { batches }, DriverState::Committing) = (&work, self.driver.state()) {
                    let records = batches.iter().map(Vec::len).sum();
                    let (log_end_offset, now) = (self.worker.ports.quorum.log_end_offset(), self.now());
                    self.board.lock().copying(records, log_end_offset, now);
                }
                let lane = if work.is_for_the_log() { &mut self.log } else { &mut self.zookeeper };
                lane.waiting.push_back(Job::Work(ticket, work));
            }
            Action::Answer { command_number, answer } => {
                let now = self.now();
                match &answer {
                    Answer::Done(text) => self.board.lock().note(format!("command accepted: {text}"), now),
                    Answer::Refused(problems) => {
                        let problems = problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ");
                        self.board.lock().note(format!("command refused: {problems}"), now);
                    }
                    Answer::NotActive => {
                        self.board.lock().note("the command was not run because this controller is not active", now)
                    }
                    Answer::Unknown => self.board.lock().note("the outcome of the command is unknown", now),
                }
                if let Some(waiting) = self.commands.remove(&command_number).and_then(|pending| pending.answer) {
                    // The caller may have timed out.
                    let _ = waiting.send(answer);
                }
            }
            Action::StartPushes { controller_epoch, stored } => {
                self.worker.ports.pushes.start(kraft_epoch, controller_epoch, &stored);
            }
            Action::StopPushes => self.worker.ports.pushes.stop(),
            Action::Mirrored(tree) => self.worker.ports.pushes.mirrored(&tree),
            Action::CloseMirror => self.zookeeper.waiting.push_back(Job::CloseMirror),
            Action::Report(text) => {
                let now = self.now();
                self.board.lock().note(text, now);
            }
        }
    }

    fn begin_jobs(&mut self) {
        let state = self.driver.state();
        for (is_for_the_log, lane) in [(false, &mut self.zookeeper), (true, &mut self.log)] {
            if lane.is_busy {
                continue;
            }
            let Some(job) = lane.waiting.pop_front() else { continue };
            lane.is_busy = true;
            let worker = self.worker.clone();
            self.jobs.spawn(async move {
                let reply = match job {
                    Job::Work(ticket, work) => Some((ticket, carry_out(&worker, state, work).await)),
                    Job::CloseMirror => {
                        worker.ports.mirror.close().await;
                        None
                    }
                };
                Done { is_for_the_log, reply }
            });
        }
    }

    async fn done(&mut self, done: Done) {
        let lane = if done.is_for_the_log { &mut self.log } else { &mut self.zookeeper };
        lane.is_busy = false;
        match done.reply {
            Some((ticket, reply)) => {
                if reply.is_fault() {
                    let mut board = self.board.lock();
                    match done.is_for_the_log {
                        true => board.faults.quorum += 1,
                        false => board.faults.zookeeper += 1,
                    }
                } else if !done.is_for_the_log {
                    self.zookeeper_silence = None;
                }
                if let Reply::Listed(Ok(listing)) = &reply {
                    let topics = &listing.tree.topics.by_id;
                    let partitions = topics.values().map(|topic| topic.partitions.len()).sum();
                    self.board.lock().relisted(topics.len(), partitions);
                }
                self.tell(Event::Reply { ticket, reply }).await;
            }
            None => self.begin_jobs(),
        }
    }

    fn gather(&mut self) {
        let is_resting = matches!(self.driver.state(), DriverState::Prepared | DriverState::Standby);
        if is_resting && self.previewed_at.take_if(|at| at.elapsed() > PREVIEW_KEPT).is_some() {
            self.worker.ports.second_reader.forget();
        }
        let Some(term) = self.feed.borrow().term.clone() else { return };
        if self.driver.state() == DriverState::Standby {
            return;
        }
        if self.inspecting.is_empty() && self.driver.state().word() != MigrationState::Final {
            let mirror = self.worker.ports.mirror.clone();
            self.inspecting.spawn(async move { mirror.inspect().await.map_err(LoadError::into_cause) });
        }
        if self.gathering.is_empty() {
            let (ports, ephemerals) = (self.worker.ports.clone(), self.ephemerals.clone());
            let rolled_back_to = self.zookeeper_controller.filter(|_| self.driver.state() == DriverState::Prepared);
            let before = self.board.lock().brokers();
            self.gathering.spawn(async move {
                let mut fleet = fleet::gather(&ports, &term.image, &ephemerals).await;
                if let Some((_, epoch)) = rolled_back_to.filter(|_| term.image.sidecar.migration.is_some()) {
                    let addresses = fleet::addresses(&ports, &term.image, &ephemerals);
                    fleet::ask_for_controller_epoch(&ports, addresses, epoch, &before, &mut fleet).await;
                }
                fleet
            });
        }
    }

    /// A rollback needs the znode of every broker, and the view of the fleet can be two rounds old. So before a missing one refuses the
    /// command, this reads ZooKeeper again. If that takes too long, the command is judged by the old view.
    async fn look_for_returned_brokers(&mut self, command: &Command) {
        let known = self.board.lock().brokers();
        let lacks_znode = |broker_id: &BrokerId| known.get(broker_id).is_some_and(|broker| !broker.has_ephemeral);
        let term = self.feed.borrow().term.clone();
        let Some(term) = term.filter(|_| matches!(command, Command::Rollback(_)) && known.keys().any(lacks_znode))
        else {
            return;
        };
        let ports = self.worker.ports.clone();
        let Ok(Ok(control)) = tokio::time::timeout(LOOK_TIMEOUT, ports.mirror.inspect()).await else { return };
        self.inspecting = JoinSet::new();
        self.inspected(control);
        if self.ephemerals.keys().any(lacks_znode)
            && let Ok(fleet) =
                tokio::time::timeout(LOOK_TIMEOUT, fleet::gather(&ports, &term.image, &self.ephemerals)).await
        {
            self.gathering = JoinSet::new();
            self.gathered(fleet).await;
        }
    }

    async fn gathered(&mut self, mut fleet: Fleet) {
        // After the finalization ZooKeeper is not read, so an earlier failure is out of date.
        fleet.zookeeper_silence =
            self.zookeeper_silence.clone().filter(|_| self.driver.state().word() != MigrationState::Final);
        fleet.zookeeper_controller = self.zookeeper_controller;
        fleet.other_cluster_id.clone_from(&self.other_cluster_id);
        // A rollback is judged by this view, so a broker is not unfenced before the view has its znode.
        if self.undo.is_some() {
            let in_zookeeper = fleet.brokers.iter().filter(|(_, broker)| broker.has_ephemeral);
            self.worker.ports.quorum.set_in_zookeeper(in_zookeeper.map(|(broker_id, _)| *broker_id).collect());
        }
        let followers = fleet.brokers.values().filter(|broker| broker.follows_log).count();
        self.board.lock().fleet(&fleet);
        if followers != self.followers && self.driver.state() == DriverState::Dual {
            let (now, total) = (self.now(), fleet.brokers.len());
            self.board.lock().note(format!("{followers} of {total} brokers use the metadata log"), now);
            let name = match followers {
                0 => None,
                all if all == total => Some("fwd6-all-brokers-follow"),
                _ => Some("fwd5-first-broker-follows"),
            };
            name.into_iter().for_each(|name| (self.worker.ports.crash)(name));
        }
        self.followers = followers;
        self.tell(Event::Fleet(fleet)).await;
        self.monitor().await;
    }

    async fn command(&mut self, command: Command, issuer: Issuer, answer: Option<oneshot::Sender<Answer>>) {
        self.last_command += 1;
        let command_number = self.last_command;
        let source = if issuer.is_guard_rail { " from the guard rails" } else { "" };
        let now = self.now();
        self.board.lock().note(format!("command received{source}: {command}"), now);
        self.commands.insert(command_number, PendingCommand { command: command.clone(), issuer, answer });
        self.tell(Event::Command { command_number, command }).await;
    }

    async fn obey(&mut self, request: Request) {
        match request {
            Request::Command { command, issuer, answer } => {
                self.follow_feed().await;
                // After a `resume`, the guard rails may not have looked again yet.
                if command == Command::Finalize {
                    self.monitor().await;
                }
                self.look_for_returned_brokers(&command).await;
                self.command(command, issuer, Some(answer)).await;
            }
            Request::Preview { command, answer } => {
                self.look_for_returned_brokers(&command).await;
                let refusal = self.heard.map(|_| commands::refusal(&self.driver, command, self.monotonic_now()));
                let _ = answer.send(refusal);
            }
            Request::Findings { answer } => {
                self.previewed_at = Some(Instant::now());
                let worker = self.worker.clone();
                tokio::spawn(async move {
                    let found = worker.findings().await;
                    let _ = answer.send(found.map(Box::new).map_err(|error| error.to_string()));
                });
            }
            Request::PreviewUndo { zookeeper_connect, answer } => {
                let worker = self.worker.clone();
                let can_hold = self.can_hold;
                tokio::spawn(async move {
                    let Some(term) = worker.term() else { return drop(answer.send(None)) };
                    let findings = worker.undo_findings(&term.image, &zookeeper_connect).await;
                    let _ = answer.send(Some((findings.steps(&term.image), findings.problems(&term.image, can_hold))));
                });
            }
            Request::Verify { answer } => {
                let worker = self.worker.clone();
                tokio::spawn(async move {
                    let _ = answer.send(worker.verify(false).await);
                });
            }
        }
    }
}

async fn carry_out(worker: &Worker, state: DriverState, work: Work) -> Reply {
    let hit = |side| crash_points::at_work(state, &work, side).map(|name| (name, worker.ports.crash.clone()));
    let (before, after) = (hit(Side::Before), hit(Side::After));
    if let Some((name, crash)) = before {
        crash(name);
    }
    let reply = worker.perform(work).await;
    if let Some((name, crash)) = after {
        crash(name);
    }
    reply
}
