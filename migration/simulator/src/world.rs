//! The cluster: three controllers, three brokers, an operator, and what befalls them.

use std::{
    cell::{Ref, RefCell},
    collections::{BTreeMap, BTreeSet, VecDeque},
    fmt,
    sync::Arc,
};

use kedge_controller as controller;
use kedge_controller::Random;
use kedge_controller::liveness::Liveness;
use kedge_metadata_state::{
    BrokerId, Image, Record,
    diff::DiffScope,
    image::{PartitionImage, ZkMigrationState},
    records::MetadataRecord,
};
use kedge_metadata_store::{
    Candidate, ClaimError, CommitReply, ControllerTerm, ControllerZnode, Fence, KRaftEpoch, LoadError, MetadataStore,
    Mirror, Outcome, Unit,
    membership::Step,
    planted::{PlantedBug, with_bug},
};
use kedge_migration::{
    decide::{
        Action, BrokerKind, BrokerStatus, Command, Driver, Event, Fleet, Inspection, Listing, Loaded, Reply, Settings,
        Staged, Ticket, Work,
    },
    readiness::{Findings, QuorumFindings},
    reconcile::LogPosition,
    rollback::RollbackCommand,
    state::DriverState,
    verify::{self, Verdict},
};
use kedge_zookeeper::{
    ZooKeeperMirror,
    model_client::{ModelCluster, WriteFault},
    tree::{Tree, read_controller, read_image},
    zk::Op,
    znodes,
};

use crate::{
    check,
    quorum::Quorum,
    quorum_store::{CommitFault, QuorumCluster, QuorumStore},
};

mod apache;
mod brokers;
mod change;
mod controllers;
mod network;
mod pushes;
mod undo;
mod work;

use apache::ApacheBroker;
use brokers::Broker;
use controllers::Controller;
use network::Network;
use pushes::{LateRequest, Pushes};
pub use undo::run_with_undo;

const CONTROLLERS: [BrokerId; 3] = [100, 101, 102];
const BROKERS: [BrokerId; 3] = [1, 2, 3];
const CLUSTER_ID: &str = "simulated";
/// Steps in which things go wrong, and steps they may take to come right afterwards.
const CHAOS_STEPS: usize = 200;
const CALM_STEPS: usize = 3000;

/// What a seed found.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The seed.
    pub seed: u64,
    /// The environment variable that selects the kind of run for a replay, if it was not [`run`].
    pub variable: Option<&'static str>,
    /// What was wrong.
    pub problem: String,
    /// What led to it, the last steps.
    pub trace: Vec<String>,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for line in self.trace.iter().rev().take(60).rev() {
            writeln!(f, "  {line}")?;
        }
        writeln!(f, "seed {}: {}", self.seed, self.problem)?;
        let kind = self.variable.map(|name| format!(" {name}=1")).unwrap_or_default();
        write!(
            f,
            "replay: KEDGE_SIMULATOR_SEED={}{kind} cargo test -p kedge-simulator one_seed -- --nocapture",
            self.seed
        )
    }
}

/// The tree as it was read last, for it is looked at many times a step.
struct Seen {
    zxid: i64,
    raw: Tree,
    image: Image,
}

struct World {
    seed: u64,
    random: Random,
    now: i64,
    runtime: tokio::runtime::Runtime,
    settings: controller::Settings,
    zookeeper: ModelCluster,
    seen: RefCell<Seen>,
    is_up: bool,
    network: Network,
    quorum: QuorumCluster,
    controllers: BTreeMap<BrokerId, Controller>,
    brokers: BTreeMap<BrokerId, Broker>,
    /// Pushes that were on their way when their sender stopped.
    late_requests: Vec<LateRequest>,
    /// The controller epoch of each start of the pushes.
    push_epochs: Vec<i32>,
    /// No broker handles a push, although all send heartbeats.
    are_pushes_stalled: bool,
    goals: VecDeque<Command>,
    /// The ruling image after the last change that somebody was entitled to.
    agreed: Image,
    /// Who wrote in each epoch.
    writers: BTreeMap<check::Epoch, BrokerId>,
    /// First producer id that nobody was given.
    producer_ids_given: i64,
    highest_controller_epoch: i32,
    /// The highest controller epoch that a broker has had, in any ZooKeeper.
    highest_broker_controller_epoch: i32,
    topics_made: usize,
    works_done: usize,
    zombie_blocks: usize,
    trace: Vec<String>,
}

/// Runs a seed to its end, in code that has this bug if one is named.
pub fn run(seed: u64, bug: Option<PlantedBug>) -> Result<Vec<String>, Box<Failure>> {
    with_bug(bug, || {
        World::new(seed).run(|world| {
            (0..CHAOS_STEPS).try_for_each(|_| world.step(true))?;
            world.calm();
            Ok(())
        })
    })
}

/// Runs a seed in which most faults are network faults. These last longer than a crash, so the faults go on for longer too.
/// In three seeds of four, one broker also cannot write down its metadata source.
pub fn run_with_partitions(seed: u64, bug: Option<PlantedBug>) -> Result<Vec<String>, Box<Failure>> {
    let result = with_bug(bug, || {
        World::new(seed).run(|world| {
            if let Some(broker) = world.brokers.get_mut(&((seed % 4) as BrokerId)) {
                broker.has_failing_writes = true;
            }
            world.disturb_with_partitions()
        })
    });
    result.map_err(|failure| Box::new(Failure { variable: Some("KEDGE_SIMULATOR_PARTITIONS"), ..*failure }))
}

/// As [`run_with_partitions`], with Apache Kafka brokers in migration mode. In one seed of three, one broker is Kedge.
pub fn run_with_apache_brokers(seed: u64, bug: Option<PlantedBug>) -> Result<Vec<String>, Box<Failure>> {
    let mut world = World::new(seed);
    for broker in world.brokers.values_mut().skip(usize::from(seed.is_multiple_of(3))) {
        broker.apache = Some(ApacheBroker::default());
    }
    let result = with_bug(bug, || {
        world.run(|world| {
            if seed % 4 == 1 {
                world.roll_back_while_pushes_stall()?;
            }
            world.disturb_with_partitions()
        })
    });
    result.map_err(|failure| Box::new(Failure { variable: Some("KEDGE_SIMULATOR_APACHE"), ..*failure }))
}

/// Runs a migration, a rollback and a second migration with one fault: these brokers lose power and start again at once, after
/// the driver has done this many pieces of work. If it has fewer to do, nobody restarts.
pub fn run_with_restart(
    broker_ids: &[BrokerId],
    after_works: usize,
    bug: Option<PlantedBug>,
) -> Result<Vec<String>, Box<Failure>> {
    with_bug(bug, || {
        World::new(0).run(|world| {
            world.run_until(|world| world.works_done == after_works || world.goals.is_empty())?;
            if world.works_done < after_works {
                return Ok(());
            }
            broker_ids.iter().for_each(|broker_id| world.kill_broker(*broker_id));
            broker_ids.iter().try_for_each(|broker_id| world.refresh_broker(*broker_id))
        })
    })
}

type Checked = Result<(), String>;

impl World {
    fn new(seed: u64) -> World {
        let zookeeper = ModelCluster::new(true);
        for path in znodes::TOP_LEVEL {
            let _ = zookeeper.outside_write(&[Op::create(path, "")]);
        }
        let claim = [
            Op::create(znodes::CLUSTER_ID, znodes::encode_cluster_id(CLUSTER_ID)),
            Op::create(znodes::CONTROLLER_EPOCH, znodes::encode_controller_epoch(1)),
            Op::create_ephemeral(znodes::CONTROLLER, znodes::encode_controller(BROKERS[0], 0, -1)),
        ];
        zookeeper.outside_write(&claim).expect("the tree is new");
        let log = Quorum::empty(CONTROLLERS[0]);
        let settings = controller::Settings {
            broker_session_timeout_ms: 18_000,
            zookeeper_metadata_migration_enable: true,
            ..controller::Settings::for_cluster(CLUSTER_ID, CONTROLLERS[0])
        };
        World {
            seed,
            random: Random::new(seed),
            now: 0,
            runtime: tokio::runtime::Builder::new_current_thread()
                .enable_time()
                .rng_seed(tokio::runtime::RngSeed::from_bytes(&seed.to_be_bytes()))
                .build()
                .expect("a runtime"),
            settings,
            zookeeper,
            seen: RefCell::new(Seen { zxid: 0, raw: Tree::new(), image: log.image.clone() }),
            is_up: true,
            network: Network::default(),
            agreed: log.image.clone(),
            quorum: QuorumCluster::new(log),
            controllers: BTreeMap::new(),
            brokers: BROKERS.map(|broker_id| (broker_id, Broker::default())).into(),
            late_requests: Vec::new(),
            push_epochs: Vec::new(),
            are_pushes_stalled: false,
            goals: VecDeque::from([
                Command::Start { without_brokers: BTreeSet::new() },
                Command::Rollback(RollbackCommand::default()),
                Command::Start { without_brokers: BTreeSet::new() },
                Command::Finalize,
            ]),
            writers: BTreeMap::new(),
            producer_ids_given: 0,
            highest_controller_epoch: 0,
            highest_broker_controller_epoch: 0,
            topics_made: 0,
            works_done: 0,
            zombie_blocks: 0,
            trace: Vec::new(),
        }
    }

    fn run(mut self, faults: impl FnOnce(&mut World) -> Checked) -> Result<Vec<String>, Box<Failure>> {
        match self.live(faults) {
            Ok(()) => Ok(self.trace),
            Err(problem) => Err(Box::new(Failure { seed: self.seed, variable: None, problem, trace: self.trace })),
        }
    }

    fn live(&mut self, faults: impl FnOnce(&mut World) -> Checked) -> Checked {
        for controller_id in CONTROLLERS {
            self.boot_controller(controller_id);
        }
        self.begin_term(CONTROLLERS[0])?;
        BROKERS.into_iter().try_for_each(|broker_id| self.refresh_broker(broker_id))?;
        for _ in 0..4 {
            self.create_topic()?;
        }
        faults(self)?;
        self.run_until(|world| {
            let all_serve = world.brokers.values().all(|broker| broker.step() == Some(Step::Serve));
            world.goals.is_empty() && world.is_at_rest() && all_serve
        })?;
        self.check_end()
    }

    fn disturb_with_partitions(&mut self) -> Checked {
        for _ in 0..2 * CHAOS_STEPS {
            if self.random.one_in(8) {
                self.disturb_network();
            }
            let is_chaos = self.random.one_in(2);
            self.step(is_chaos)?;
        }
        self.calm();
        Ok(())
    }

    /// Takes steps without new faults.
    fn run_until(&mut self, is_done: impl Fn(&World) -> bool) -> Checked {
        for _ in 0..CALM_STEPS {
            if is_done(self) {
                return Ok(());
            }
            self.step(false)?;
        }
        let brokers: Vec<_> = self.brokers.values().map(Broker::step).collect();
        let status = self.leader().driver.status();
        Err(format!("does not come to its end: {status:?}, brokers {brokers:?}, goals left {:?}", self.goals))
    }

    fn step(&mut self, is_chaos: bool) -> Checked {
        self.deliver_pushes()?;
        match self.random.below(if is_chaos { 24 } else { 18 }) {
            0..=8 => self.work()?,
            9..=11 => self.tick()?,
            12 | 13 if is_chaos => self.edit()?,
            12..=15 => {
                let broker_id = self.random.one_of(&BROKERS);
                self.refresh_broker(broker_id)?;
            }
            16 | 17 => self.operate(),
            _ => self.befall()?,
        }
        self.check()
    }

    fn calm(&mut self) {
        self.note("calm");
        self.set_up(true);
        self.heal_network();
        let leader = self.log().leader;
        for controller_id in CONTROLLERS {
            // Faults that were not hit yet go with the process.
            if controller_id != leader && self.controllers[&controller_id].term.is_some() {
                self.depose(controller_id);
            }
        }
    }

    fn note(&mut self, text: impl Into<String>) {
        self.trace.push(text.into());
    }

    fn set_up(&mut self, is_up: bool) {
        self.is_up = is_up;
        self.zookeeper.set_available(is_up);
    }

    // ---- what there is -------------------------------------------------------------------

    /// The quorum's log as it stands.
    fn log(&self) -> Quorum {
        self.quorum.log()
    }

    fn seen(&self) -> Ref<'_, Seen> {
        let tree = self.zookeeper.tree();
        if self.seen.borrow().zxid != tree.zxid() {
            let raw = tree.known();
            let image = read_image(&raw).image;
            self.seen.replace(Seen { zxid: tree.zxid(), raw, image });
        }
        self.seen.borrow()
    }

    fn raw_tree(&self) -> Tree {
        self.seen().raw.clone()
    }

    fn tree(&self) -> Image {
        self.seen().image.clone()
    }

    fn controller_epoch(&self) -> i32 {
        let tree = self.raw_tree();
        let node = tree.get(znodes::CONTROLLER_EPOCH);
        node.map_or(0, |node| znodes::decode_controller_epoch(&node.data).expect("a number"))
    }

    /// A broker rules by the tree.
    fn zookeeper_rules(&self) -> bool {
        let controller = self.controller_znode();
        controller.controller_id.is_some() && controller.kraft_controller_epoch < 0
    }

    fn controller_znode(&self) -> ControllerZnode {
        read_controller(&self.raw_tree()).expect("we wrote it")
    }

    fn active_image(&self) -> Image {
        let log = self.log();
        if log.rules() { log.image } else { self.tree() }
    }

    // ---- operator and misfortune ---------------------------------------------------------

    fn operate(&mut self) {
        let (leader, state) = (self.log().leader, self.leader().driver.state());
        let is_reached = match self.goals.front() {
            None => return,
            Some(Command::Rollback(_)) => state == DriverState::Prepared,
            Some(Command::Finalize) => state == DriverState::Final,
            Some(_) => state == DriverState::Dual,
        };
        if is_reached {
            self.goals.pop_front();
        } else if let Some(command @ Command::Undo { .. }) = self.goals.front().cloned() {
            self.operate_undo(command);
        } else if let Some(command) = self.goals.front().cloned() {
            if command == Command::Finalize && state == DriverState::Dual {
                self.restart_one_in_kraft_mode();
            }
            // Who is dead has to be accepted by name.
            let without_brokers = self.dead_brokers();
            let (command, is_due) = match command {
                Command::Start { .. } => (Command::Start { without_brokers }, state == DriverState::Prepared),
                Command::Rollback(command) => {
                    (Command::Rollback(RollbackCommand { without_brokers, ..command }), state == DriverState::Dual)
                }
                command => (command, state == DriverState::Dual),
            };
            if is_due {
                self.note(format!("ordered: {command:?}"));
                self.tell(leader, Event::Command { command_number: 1, command });
            }
        }
    }

    fn befall(&mut self) -> Checked {
        match self.random.below(9) {
            0 => {
                // The old leader does not know yet.
                let next = self.random.one_of(&CONTROLLERS);
                return self.elect(next);
            }
            1 => {
                let leader = self.log().leader;
                self.note(format!("controller {leader} dies"));
                self.boot_controller(leader);
                let next = self.random.one_of(&CONTROLLERS);
                return self.elect(next);
            }
            2 => {
                let leader = self.log().leader;
                let is_late = |id: &BrokerId| self.controllers[id].term.is_some() && *id != leader;
                if let Some(controller_id) = CONTROLLERS.into_iter().find(is_late) {
                    self.note(format!("controller {controller_id} hears that it is deposed"));
                    self.depose(controller_id);
                }
            }
            // On the way back it mostly stays away for as long as it takes to give up.
            3 if self.is_up || !self.leader().driver.state().is_before_transfer() || self.random.one_in(5) => {
                let is_up = !self.is_up;
                self.note(if is_up { "ZooKeeper is back" } else { "ZooKeeper is down" });
                self.set_up(is_up);
            }
            4 => {
                let controller_id = self.random.one_of(&CONTROLLERS);
                self.note(format!("the session of controller {controller_id} expires"));
                self.zookeeper.expire(controller_id);
            }
            5 if self.dead_brokers().is_empty() || self.random.one_in(3) => {
                let broker_id = self.random.one_of(&BROKERS);
                self.kill_broker(broker_id);
            }
            6 => {
                let fault = self.random.one_of(&[CommitFault::LoseReply, CommitFault::LoseRequest]);
                let leader = self.log().leader;
                self.note(format!("the leader's next commit: {fault:?}"));
                self.quorum.fail_commit(leader, fault);
            }
            _ => {
                let prefixes = [znodes::TOPICS, znodes::MIGRATION, znodes::CONTROLLER_EPOCH, "/config"];
                let path_prefix = self.random.one_of(&prefixes).to_owned();
                let fault = match self.random.below(2) {
                    0 => WriteFault::LoseReply { path_prefix },
                    _ => WriteFault::LoseRequest { path_prefix },
                };
                let leader = self.log().leader;
                self.note(format!("the leader's next write: {fault:?}"));
                self.zookeeper.fail_write(leader, fault);
            }
        }
        Ok(())
    }

    // ---- checks --------------------------------------------------------------------------

    /// Somebody wrote: nobody else may have in this epoch.
    fn wrote(&mut self, epoch: check::Epoch, writer: BrokerId) -> Checked {
        let first = *self.writers.entry(epoch).or_insert(writer);
        if first == writer { Ok(()) } else { Err(format!("{first} and {writer} both wrote in {epoch:?}")) }
    }

    /// The epoch in which the tree is written now: a claim's, and under a quorum that of the leader who took it over last.
    fn tree_epoch(&self) -> check::Epoch {
        let tree = self.raw_tree();
        let progress = tree.get(znodes::MIGRATION).and_then(|node| znodes::decode_migration(&node.data).ok());
        let kraft_epoch = progress.map_or(-1, |progress| progress.kraft_controller_epoch);
        check::Epoch::Tree { controller_epoch: self.controller_epoch(), kraft_epoch }
    }

    fn check(&mut self) -> Checked {
        let log = self.log();
        if log.rules() && self.zookeeper_rules() {
            return Err("quorum and ZooKeeper both rule".to_owned());
        }
        let controller_epoch = self.controller_epoch();
        if controller_epoch < self.highest_controller_epoch {
            return Err(format!("/controller_epoch fell to {controller_epoch}"));
        }
        self.highest_controller_epoch = controller_epoch;
        if self.zookeeper_rules() {
            if controller_epoch < self.highest_broker_controller_epoch {
                return Err(format!("a broker is the controller in the outdated epoch {controller_epoch}"));
            }
            self.highest_broker_controller_epoch = controller_epoch;
        }
        self.check_foreign_writes()?;
        let active_controller = self.active_image();
        if let Some(problem) = check::lost(&self.agreed, &active_controller) {
            return Err(problem);
        }
        self.check_inherited_roles(&active_controller)?;
        self.check_push_epochs()?;
        self.check_apache_leaders()?;
        self.agreed = active_controller;
        let leader = self.leader();
        let status = leader.driver.status();
        let is_settled = leader.term.is_some() && leader.driver.state() == DriverState::Dual && self.is_at_rest();
        if is_settled && self.is_up && status.mirror_lag == Some(0) && status.zk_controller_epoch.is_some() {
            return check::disagreement(&self.tree(), &log.image).map_or(Ok(()), Err);
        }
        Ok(())
    }

    /// Nobody but the mirror writes here under a quorum, whatever was lost on the way: what it takes for foreign would be its own.
    /// The one exception is the deposed controller that still takes producer ids.
    fn check_foreign_writes(&self) -> Checked {
        let writes = &self.leader().driver.status().foreign_writes.listed;
        match writes.iter().find(|write| write.path != znodes::PRODUCER_ID_BLOCK) {
            Some(write) => Err(format!("the mirror takes a write for somebody else's: {write}")),
            None => Ok(()),
        }
    }

    /// The tree was left with what the quorum held when the move was closed.
    fn check_end(&mut self) -> Checked {
        let closed_with = self.log().image_at_close.ok_or("the log does not say that the move was closed")?;
        let differences =
            kedge_metadata_state::diff::describe_differences(&self.tree(), &closed_with, DiffScope::Shared);
        if let Some(difference) = differences.first() {
            return Err(format!("at the end the stores differ: {difference}"));
        }
        self.look_after_moves()?;
        let image = self.log().image;
        let mut partitions = image.topics.by_id.values().flat_map(|topic| topic.partitions.values());
        let has_arrived = |it: &PartitionImage| it.target().iter().all(|replica| it.isr.contains(replica));
        match partitions.find(|partition| partition.is_moving() && has_arrived(partition)) {
            None => Ok(()),
            Some(partition) => Err(format!("a move hangs at its end: {partition:?}")),
        }
    }
}
