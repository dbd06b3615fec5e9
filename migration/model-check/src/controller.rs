//! A controller of the quorum: the real driver, with the two queues of [`Work`] that its runtime keeps.

use std::collections::{BTreeSet, VecDeque};

use kedge_metadata_state::{Authority, BrokerId, Image, MonotonicTime, Uuid};
use kedge_metadata_store::{CommitReply, KRaftEpoch};
use kedge_migration::{
    decide::{
        Action, BrokerProcess, BrokerStatus, Command, Driver, Event, Fleet, Loaded, Reply, Settings, Ticket, Work,
    },
    rollback::RollbackCommand,
};

use super::{
    Model,
    broker::Broker,
    intern::{Interned, Interner, Memo},
    quorum::{self, Log},
    step::{Delivery, OperatorStep},
};

/// Longer than the driver waits for a silent ZooKeeper, and shorter than the interval of its full comparison.
const STALL_MS: i64 = 10_000;
/// The time of a driver in its canonical form.
const START: MonotonicTime = MonotonicTime::from_ms(0);

/// Every election is won by another controller.
pub(super) fn controller_id(kraft_epoch: i32) -> BrokerId {
    100 + kraft_epoch
}

#[derive(Clone, Debug)]
pub(super) struct Controller {
    pub(super) driver: Driver,
    /// What the driver was last told about the brokers.
    pub(super) fleet: Interned<Fleet>,
    pub(super) zookeeper_queue: VecDeque<(Ticket, Interned<Work>)>,
    pub(super) log_queue: VecDeque<(Ticket, Interned<Work>)>,
    pub(super) unanswered: BTreeSet<OperatorStep>,
    pub(super) is_frozen: bool,
    /// The driver's status says that ZooKeeper has everything.
    pub(super) reports_no_lag: bool,
}

/// What happens to a controller.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) enum Input {
    Fleet(Interned<Fleet>),
    OperatorStep(OperatorStep),
    /// The controller itself has decided something.
    Committed(Log),
    /// The first action for ZooKeeper has ended.
    ZooKeeperReply(Interned<Reply>),
    /// The first action for the metadata log has ended, with that log as it is now.
    LogReply {
        log: Log,
        is_answered: bool,
    },
    /// The driver's next timer, if it has one, and the runtime's periodic report about the brokers.
    Timer,
    ZooKeeperStall,
}

/// What the active controller can learn from a broker, and from ZooKeeper about it.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Probe {
    broker_id: BrokerId,
    /// None while it is down.
    source: Option<Authority>,
    incarnation_id: Uuid,
    has_own_znode: bool,
    has_old_znode: bool,
}

#[derive(Default)]
pub(super) struct Cache {
    controllers: Interner<Controller>,
    works: Interner<Work>,
    fleets: Interner<Fleet>,
    elections: Memo<(Log, Interned<Fleet>), Interned<Controller>>,
    inputs: Memo<(Interned<Controller>, Input), Interned<Controller>>,
    commits: Memo<(Log, Interned<Work>), Log>,
    probes: Memo<(Interned<Image>, Vec<Probe>), Interned<Fleet>>,
}

impl Controller {
    pub(super) fn awaits_retry(&self) -> bool {
        self.driver.wake_at() == Some(Driver::CANONICAL_RETRY_AT)
    }

    /// The operator accepts the brokers that are down by name.
    fn command(&self, command: OperatorStep) -> Command {
        let down = self.fleet.brokers.iter().filter(|(_, broker)| broker.unreachable.is_some());
        let without_brokers = down.map(|(broker_id, _)| *broker_id).collect();
        match command {
            OperatorStep::Start => Command::Start { without_brokers },
            OperatorStep::Rollback => {
                Command::Rollback(RollbackCommand { without_brokers, ..RollbackCommand::default() })
            }
            OperatorStep::Finalize => Command::Finalize,
            OperatorStep::Undo | OperatorStep::UndoInDual => {
                Command::Undo { zookeeper_connect: "zookeeper".to_owned() }
            }
            OperatorStep::CancelUndo => Command::CancelUndo,
            OperatorStep::Hold => Command::Hold { reason: "test".to_owned() },
            OperatorStep::Resume => Command::Resume,
        }
    }

    fn handle(&mut self, event: Event, now: MonotonicTime, works: &Interner<Work>) {
        for action in self.driver.handle(event, now) {
            match action {
                Action::Freeze => self.is_frozen = true,
                Action::Unfreeze => self.is_frozen = false,
                Action::Work { ticket, work } => {
                    let queue = if work.is_for_the_log() { &mut self.log_queue } else { &mut self.zookeeper_queue };
                    queue.push_back((ticket, works.intern(work)));
                }
                Action::Answer { command_number, .. } => {
                    self.unanswered.retain(|command| *command as u64 != command_number)
                }
                Action::CloseMirror | Action::Report(_) => {}
                Action::StartPushes { .. } | Action::StopPushes | Action::Mirrored(_) => {
                    unreachable!("the model has no Apache Kafka brokers")
                }
            }
        }
    }

    fn receive(&mut self, input: Input, works: &Interner<Work>) {
        let committed = |log: &Log| {
            let Loaded { image, at } = log.loaded();
            Event::Committed { image, at }
        };
        match input {
            Input::Fleet(fleet) => {
                self.handle(Event::Fleet(Fleet::clone(&fleet)), START, works);
                self.fleet = fleet;
            }
            Input::OperatorStep(command) => {
                self.unanswered.insert(command);
                self.handle(
                    Event::Command { command_number: command as u64, command: self.command(command) },
                    START,
                    works,
                );
            }
            Input::Committed(log) => self.handle(committed(&log), START, works),
            Input::ZooKeeperReply(reply) => {
                let (ticket, _) = self.zookeeper_queue.pop_front().expect("a reply follows a request");
                self.handle(Event::Reply { ticket, reply: Reply::clone(&reply) }, START, works);
            }
            Input::LogReply { log, is_answered } => {
                let (ticket, work) = self.log_queue.pop_front().expect("a reply follows a request");
                let reply = match *work {
                    Work::Reload => Reply::Loaded(is_answered.then(|| log.loaded())),
                    _ => Reply::Commit(if is_answered { CommitReply::Committed } else { CommitReply::Unknown }),
                };
                self.handle(committed(&log), START, works);
                self.handle(Event::Reply { ticket, reply }, START, works);
            }
            Input::Timer => {
                if let Some(due) = self.driver.wake_at() {
                    self.handle(Event::Tick, due, works);
                }
                self.handle(Event::Fleet(Fleet::clone(&self.fleet)), START, works);
            }
            Input::ZooKeeperStall => {
                let silent = Fleet { zookeeper_silence: Some("no answer".to_owned()), ..Fleet::clone(&self.fleet) };
                self.handle(Event::Fleet(silent), START, works);
                self.handle(Event::Tick, START + STALL_MS, works);
                self.handle(Event::Fleet(Fleet::clone(&self.fleet)), START + STALL_MS, works);
            }
        }
    }
}

/// As `kedge_migration::runtime` gathers it.
fn broker_status(log: &Image, probe: Probe) -> BrokerStatus {
    let registration = log.cluster.brokers.get(&probe.broker_id);
    let is_migrating = registration.is_some_and(|registration| registration.is_migrating_zk_broker);
    let is_up = probe.source.is_some();
    let process = BrokerProcess::Kedge {
        incarnation_id: probe.incarnation_id,
        lacks_zookeeper_registration: !probe.has_own_znode,
    };
    BrokerStatus {
        is_registered: registration.is_some(),
        has_stale_registration: is_up && registration.is_some_and(|known| process.supersedes(known)),
        is_armed: is_migrating || is_up,
        is_alive: registration.is_some_and(|registration| !registration.fenced),
        has_read_log: registration.is_some() && is_up,
        has_ephemeral: probe.has_own_znode || probe.has_old_znode,
        lacks_zookeeper_registration: is_up && !probe.has_own_znode,
        follows_log: registration.is_some() && !is_migrating && probe.source == Some(Authority::KRaft),
        unreachable: (!is_up).then(|| "it is down".to_owned()),
        ..BrokerStatus::default()
    }
}

impl Model {
    /// The controller that has just won the log's leader epoch.
    pub(super) fn elect(&self, log: &Log, fleet: &Interned<Fleet>) -> Interned<Controller> {
        self.controllers.elections.get((log.clone(), fleet.clone()), || {
            let mut controller = Controller {
                driver: Driver::new(Settings::new(controller_id(log.leader_epoch), |_| true)),
                fleet: fleet.clone(),
                zookeeper_queue: VecDeque::new(),
                log_queue: VecDeque::new(),
                unanswered: BTreeSet::new(),
                is_frozen: false,
                reports_no_lag: false,
            };
            let elected = Event::Elected { kraft_epoch: KRaftEpoch(log.leader_epoch), loaded: log.loaded() };
            controller.handle(elected, START, &self.controllers.works);
            controller.receive(Input::Fleet(fleet.clone()), &self.controllers.works);
            self.intern_controller(controller)
        })
    }

    /// The controller after this input.
    pub(super) fn tell(&self, controller: &Interned<Controller>, input: Input) -> Interned<Controller> {
        self.controllers.inputs.get((controller.clone(), input.clone()), || {
            let mut controller = Controller::clone(controller);
            controller.receive(input, &self.controllers.works);
            self.intern_controller(controller)
        })
    }

    fn intern_controller(&self, mut controller: Controller) -> Interned<Controller> {
        let works = controller.zookeeper_queue.iter_mut().chain(&mut controller.log_queue);
        controller.driver.canonicalize(works.map(|(ticket, _)| ticket));
        controller.reports_no_lag = controller.driver.status().mirror_lag == Some(0);
        self.controllers.controllers.intern(controller)
    }

    /// The metadata log after an action of the active controller; none if this fault does not apply to it.
    pub(super) fn call_quorum(&self, log: &Log, work: &Interned<Work>, delivery: Delivery) -> Option<Log> {
        match (&**work, delivery) {
            (Work::Commit { batches }, Delivery::Complete | Delivery::ReplyLost) => {
                let commit = || log.with_image(self.images.intern(quorum::commit(&log.image, batches)));
                Some(self.controllers.commits.get((log.clone(), work.clone()), commit))
            }
            (_, Delivery::Complete | Delivery::RequestLost) => Some(log.clone()),
            _ => None,
        }
    }

    /// The brokers as the active controller sees them.
    pub(super) fn fleet<'a>(&self, log: &Log, brokers: impl Iterator<Item = &'a Broker>) -> Interned<Fleet> {
        let probe = |broker: &Broker| Probe {
            broker_id: broker.id,
            source: broker.process.as_ref().map(|process| process.membership.source()),
            incarnation_id: broker.incarnation_id(),
            has_own_znode: broker.has_own_znode,
            has_old_znode: broker.has_old_znode,
        };
        let probes: Vec<Probe> = brokers.map(probe).collect();
        self.controllers.probes.get((log.image.clone(), probes.clone()), || {
            let brokers = probes.iter().map(|probe| (probe.broker_id, broker_status(&log.image, *probe)));
            self.controllers.fleets.intern(Fleet { brokers: brokers.collect(), ..Fleet::default() })
        })
    }
}
