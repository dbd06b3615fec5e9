//! The tasks of a run, as a function of its scenario, seed and duration.
//!
//! The engine of `kedge migrate run` chooses the route's commands and restarts: `plan` runs it on a `model` of the cluster. So the whole
//! schedule is known before a process starts. `tasks` adds the rest, with the faults from `draw`.
//!
//! Each task begins on a healthy cluster. Most are rounds, which run one command under up to three overlapping faults, and end them all.
//! Kills, pauses and partitions are combined freely, because `docs/durability.md` promises no loss under any of them. While Kedge runs
//! several brokers and all voters, one broker may also lose or damage its records under any of these, and disks may be full or hang.
//! Otherwise a power loss is combined only with a kill or pause of one other Kedge node, so that one in-sync replica stays healthy.

mod draw;
mod log_loss;
mod model;
mod plan;
mod tasks;
#[cfg(test)]
mod tests;

use std::{fmt, time::Duration};

use super::{
    command::Command,
    scenario::{self, Mistake, Scenario},
    segment_damage::DamageKind,
};
pub use kedge_plan::steps::Setup;
pub use log_loss::{LogLoss, LogLosses};

/// Less than the average round and its recovery take, so that the spare rounds do not run out early.
const ROUND_TIME: Duration = Duration::from_secs(10);

/// A node by its role when the task starts, so that a replay hits the same roles whoever has won the elections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Node {
    /// Broker 0 leads the quorum if the voters run on the brokers. Otherwise it is the controller of a cluster on ZooKeeper.
    Broker(usize),
    /// A node that is only a controller. Controller 0 leads the quorum if one of them does.
    Controller(usize),
    /// Server 0 leads the ensemble.
    ZooKeeper(usize),
}

/// How the links between a node and its peers fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cut {
    /// All packets are dropped.
    Drop,
    /// All connections are reset.
    Reset,
    /// The peers cannot reach the node's listeners. Its own connections work.
    Inbound,
    /// The node cannot reach the peers' listeners. Their connections work.
    Outbound,
}

/// What a step of a round does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Breaks the links between a node and these peers. Clients and commands reach every node throughout.
    Partition(Cut, Node, Vec<Node>),
    /// Restores all links.
    Heal,
    /// SIGSTOP.
    Pause(Node),
    /// SIGCONT.
    Resume(Node),
    /// SIGKILL.
    Kill(Node),
    /// SIGTERM, and a wait until the process has exited.
    Stop(Node),
    /// SIGKILL, and the node gets empty log directories. In KRaft mode, they are formatted.
    ReplaceDisks(Node),
    /// SIGKILL, and the broker's disks lose what was not synced.
    CutPower(Node),
    /// SIGKILL, and the directories of the broker's partitions are deleted. Its metadata log stays.
    EraseLogs(Node),
    /// SIGKILL, and the last segment of each of the broker's partitions loses its second half.
    ShortenLogs(Node),
    /// SIGKILL, and the [general disk fault](kedge_real_parts::file_faults) with this seed in each of the broker's partitions.
    HarmFiles(Node, u64),
    /// Damages old records in one place in each of the broker's partitions that matter. A scrub after the round has to leave no damage.
    Damage(Node, DamageKind),
    /// Leaves only this many sixteenths of their reserve free on the broker's disks.
    FillDisks(Node, u64),
    /// Blocks every write to the broker's last log directory.
    FreezeDisk(Node),
    /// Ends [`Self::FillDisks`] and [`Self::FreezeDisk`].
    RestoreDisks(Node),
    /// Starts a node that was killed or stopped, without waiting until it is ready.
    Start(Node),
    /// A step of a rolling restart: SIGTERM, a new process, and a wait until it is ready.
    Restart(Node),
    /// Sets the node's wall clock this far ahead of the others. Zero steps it back again.
    SetClock(Node, Duration),
    /// Starts the brokers of a converted cluster.
    StartBrokers,
    /// Runs the command, with this mistake, and repeats it until it is carried out.
    Run(Command, Option<Mistake>),
    /// Waits until a Kedge node logs this text. The times of the later steps count from then.
    WaitForLog(&'static str),
}

/// An action and its time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// Since the start of the round.
    pub at: Duration,
    /// What is done then.
    pub action: Action,
}

/// What a planned restart changes. Each node is stopped when `kedge migrate safe-to-restart` approves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Restart {
    /// These brokers get this setup, in this order.
    Brokers(Setup, Vec<Node>),
    /// The released voter, or the only one, gets this setup.
    Voter(Setup),
    /// These nodes keep their files and get Kedge, in this order.
    OnKedge(Vec<Node>),
    /// The same with Apache Kafka 4.4.
    OnApache4(Vec<Node>),
    /// The nodes that run the last release get the binary under test.
    NewRelease,
    /// Nothing changes, and a voter whose restart is refused is left alone.
    ApprovedVoters,
}

/// What a task does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Activity {
    /// Steps, ordered by time.
    Round(Vec<Step>),
    /// See [`Restart`].
    Restart(Restart),
    /// Makes each node the active controller that has not been it yet.
    RotateController,
    /// Runs commands that have to be refused.
    OutOfOrder(Vec<Command>),
    /// Starts a node with its previous file or program for a moment, and then correctly. The number chooses the node.
    StartPrevious(Mistake, usize),
    /// Stops all brokers, for an offline conversion.
    StopBrokers,
    /// Starts them again, after a conversion was cancelled.
    StartOldBrokers,
    /// Stops ZooKeeper for good.
    StopZooKeeper,
    /// Gives every node `controller.quorum.bootstrap.servers`, and starts a new controller as an observer.
    StartNewController,
    /// Takes the backup that later recoveries may get.
    BackUp,
    /// See [`LogLoss`].
    LoseLogs(LogLoss),
    /// The last in-sync replica of topics with and without default settings never returns.
    LoseBroker,
}

/// Where the cluster is on its route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// On ZooKeeper, without a quorum.
    ZooKeeper,
    /// The migration state `prepared`.
    Prepared,
    /// The migration state `dual`.
    Dual,
    /// The migration state `final`.
    Final,
    /// The brokers are down.
    Stopped,
    /// In KRaft mode, after an offline conversion.
    Converted,
    /// Created in KRaft mode, and led by Kedge.
    KRaft,
    /// A voter is released, and still runs Kedge.
    Released,
    /// One voter runs Apache Kafka, and Kedge leads.
    ApacheFollows,
    /// One voter runs Apache Kafka and leads, and the others are passive.
    ApacheLeads,
    /// Every voter runs Apache Kafka.
    ApacheAlone,
}

/// An activity, and the state in which the cluster has to recover from it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Task {
    /// What is done.
    pub activity: Activity,
    /// The state afterwards.
    pub state: State,
    /// Set if the task only fills the time.
    pub spare: Option<Spare>,
}

/// When a series of spare tasks ends. The clock decides that, because the time of a recovery depends on the machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spare {
    /// Since the first task.
    until: Duration,
    /// The state that the task after the series needs.
    state: State,
}

impl Task {
    /// Whether a run leaves the task out, this long after its first task and in this state.
    pub fn is_skipped(&self, elapsed: Duration, state: State) -> bool {
        self.spare.is_some_and(|spare| elapsed >= spare.until && state == spare.state)
    }
}

/// See the module.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schedule {
    /// Decides the cluster.
    pub scenario: Scenario,
    /// Also decides what the clients write.
    pub seed: u64,
    /// The time that the spare tasks fill.
    pub duration: Duration,
    /// See [`Self::with_data_loss`].
    pub favors_data_loss: bool,
    /// The state before the first task.
    pub first_state: State,
    /// In their order.
    pub tasks: Vec<Task>,
}

impl Schedule {
    /// The scenario's tasks, with further rounds if its own take less than `duration`.
    pub fn new(scenario: Scenario, seed: u64, duration: Duration) -> Schedule {
        Schedule::draw(scenario, seed, duration, false)
    }

    /// As [`Self::new`], but in most rounds one broker loses records or has a faulty disk, under any other faults. `None` if no round
    /// can have that.
    pub fn with_data_loss(scenario: Scenario, seed: u64, duration: Duration) -> Option<Schedule> {
        let schedule = Schedule::draw(scenario, seed, duration, true);
        (schedule.tasks != Schedule::new(scenario, seed, duration).tasks).then_some(schedule)
    }

    fn draw(scenario: Scenario, seed: u64, duration: Duration, favors_data_loss: bool) -> Schedule {
        let tasks = |n_spare_rounds| tasks::of_run(scenario, seed, n_spare_rounds, duration, favors_data_loss);
        let needed = tasks(0);
        let n_needed = needed.iter().filter(|task| matches!(task.activity, Activity::Round(_))).count();
        let n_wanted = (duration.as_secs() / ROUND_TIME.as_secs()) as usize;
        let tasks = if n_wanted > n_needed { tasks(n_wanted - n_needed) } else { needed };
        Schedule { scenario, seed, duration, favors_data_loss, first_state: State::first(&scenario), tasks }
    }

    /// Apache Kafka 4.4 creates a secured cluster with a dynamic quorum. Node by node, it becomes Kedge, and Apache Kafka again.
    pub fn round_trip(seed: u64) -> Schedule {
        // The workload of this route avoids the faults of Apache Kafka's brokers, and that of this later step those of its controllers.
        let scenario = Scenario {
            route: scenario::Route::ApacheBrokers,
            later_step: scenario::LaterStep::DynamicVoters,
            brokers: 3,
            log_dirs: 2,
            racks: false,
            chroot: false,
            zookeeper_servers: 0,
            security: scenario::Security::Scram,
            faults: scenario::Faults::Random,
            mistake: Mistake::Interrupted,
        };
        let (first_state, tasks) = (State::ApacheAlone, tasks::of_round_trip(scenario, seed));
        Schedule { scenario, seed, duration: Duration::ZERO, favors_data_loss: false, first_state, tasks }
    }
}

impl Activity {
    /// The command of a round.
    fn command(&self) -> Option<Command> {
        let Activity::Round(steps) = self else { return None };
        steps.iter().find_map(|step| if let Action::Run(command, _) = step.action { Some(command) } else { None })
    }
}

impl State {
    /// The state in which a run begins.
    pub fn first(scenario: &Scenario) -> State {
        if scenario.has_separate_controllers() { State::Prepared } else { State::ZooKeeper }
    }

    /// Whether a broker is the active controller.
    pub fn is_on_zookeeper(self) -> bool {
        matches!(self, State::ZooKeeper | State::Prepared)
    }

    /// Its name in `kedge migrate status`, if it is a state of the migration.
    pub fn of_migration(self) -> Option<&'static str> {
        match self {
            State::Prepared => Some("prepared"),
            State::Dual => Some("dual"),
            State::Final => Some("final"),
            _ => None,
        }
    }
}

impl Action {
    /// Whether it can leave damage that only a scrub finds.
    pub fn damages_records(&self) -> bool {
        matches!(self, Action::Damage(..) | Action::HarmFiles(..))
    }

    /// The name under which a summary counts it. Actions that end a fault have none.
    pub fn kind(&self) -> Option<&'static str> {
        match self {
            Action::Partition(Cut::Drop, ..) => Some("partitions that drop packets"),
            Action::Partition(Cut::Reset, ..) => Some("partitions that reset connections"),
            Action::Partition(Cut::Inbound | Cut::Outbound, ..) => Some("one-way partitions"),
            Action::Pause(_) => Some("pauses"),
            Action::Kill(_) => Some("kills"),
            Action::Stop(_) => Some("clean shutdowns"),
            Action::ReplaceDisks(_) => Some("replaced disks"),
            Action::CutPower(_) => Some("power losses"),
            Action::EraseLogs(_) => Some("losses of all logs of a broker"),
            Action::ShortenLogs(_) => Some("losses of the ends of a broker's logs"),
            Action::HarmFiles(..) => Some("times that a broker's files were deleted, cut, changed or replaced"),
            Action::Damage(_, DamageKind::FlippedBit) => Some("times that bits were flipped in a broker's logs"),
            Action::Damage(_, DamageKind::TornSector) => Some("times that sectors were torn in a broker's logs"),
            Action::FillDisks(..) => Some("full disks"),
            Action::FreezeDisk(_) => Some("disks that hang"),
            Action::Restart(_) => Some("restarts with a controlled shutdown"),
            Action::SetClock(..) => Some("steps of a wall clock"),
            Action::Run(command, _) => Some(command.words()),
            Action::Heal | Action::Resume(_) | Action::RestoreDisks(_) | Action::Start(_) => None,
            Action::StartBrokers | Action::WaitForLog(_) => None,
        }
    }
}

impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (role, index) = match self {
            Node::Broker(index) => ("broker", index),
            Node::Controller(index) => ("controller", index),
            Node::ZooKeeper(index) => ("ZooKeeper", index),
        };
        write!(f, "{role} {}", char::from(b'A' + *index as u8))
    }
}

fn list(items: &[impl ToString]) -> String {
    items.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Action::Partition(cut, node, peers) => {
                let peers = list(peers);
                match cut {
                    Cut::Drop => write!(f, "drop packets between {node} and {peers}"),
                    Cut::Reset => write!(f, "reset connections between {node} and {peers}"),
                    Cut::Inbound => write!(f, "block connections to {node} from {peers}"),
                    Cut::Outbound => write!(f, "block connections from {node} to {peers}"),
                }
            }
            Action::Heal => write!(f, "heal the network"),
            Action::Pause(node) => write!(f, "pause {node}"),
            Action::Resume(node) => write!(f, "resume {node}"),
            Action::Kill(node) => write!(f, "kill {node}"),
            Action::Stop(node) => write!(f, "stop {node}"),
            Action::ReplaceDisks(node) => write!(f, "kill {node} and replace its disks"),
            Action::CutPower(node) => write!(f, "cut the power of {node}"),
            Action::EraseLogs(node) => write!(f, "kill {node} and erase its logs"),
            Action::ShortenLogs(node) => write!(f, "kill {node} and shorten its logs"),
            Action::HarmFiles(node, _) => write!(f, "kill {node} and harm a file of each of its logs"),
            Action::Damage(node, DamageKind::TornSector) => write!(f, "tear sectors in the logs of {node}"),
            Action::Damage(node, DamageKind::FlippedBit) => write!(f, "flip bits in the logs of {node}"),
            Action::FillDisks(node, left) => write!(f, "fill the disks of {node}, up to {left}/16 of the reserve"),
            Action::FreezeDisk(node) => write!(f, "freeze a disk of {node}"),
            Action::RestoreDisks(node) => write!(f, "restore the disks of {node}"),
            Action::Start(node) => write!(f, "start {node}"),
            Action::Restart(node) => write!(f, "restart {node}"),
            Action::SetClock(node, ahead) => write!(f, "set the clock of {node} to +{} s", ahead.as_secs()),
            Action::StartBrokers => write!(f, "start the brokers"),
            Action::Run(command, None) => write!(f, "{command}"),
            Action::Run(command, Some(mistake)) => write!(f, "{command} ({})", scenario::name(mistake)),
            Action::WaitForLog(text) => write!(f, "wait until a node logs \"{text}\""),
        }
    }
}

impl fmt::Display for Activity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Activity::Round(_) => write!(f, "round"),
            Activity::Restart(Restart::Brokers(setup, brokers)) => {
                write!(f, "restart {} with the setup {setup:?}", list(brokers))
            }
            Activity::Restart(Restart::Voter(setup)) => write!(f, "restart a voter with the setup {setup:?}"),
            Activity::Restart(Restart::OnKedge(nodes)) => write!(f, "restart {} on Kedge", list(nodes)),
            Activity::Restart(Restart::OnApache4(nodes)) => write!(f, "restart {} on Apache Kafka 4", list(nodes)),
            Activity::Restart(Restart::NewRelease) => write!(f, "upgrade the Kedge nodes"),
            Activity::Restart(Restart::ApprovedVoters) => write!(f, "restart each voter that safe-to-restart approves"),
            Activity::RotateController => write!(f, "make each node the active controller"),
            Activity::OutOfOrder(commands) => write!(f, "run out of order: {}", list(commands)),
            Activity::StartPrevious(mistake, _) => write!(f, "start a node by mistake ({})", scenario::name(mistake)),
            Activity::StopBrokers => write!(f, "stop the brokers"),
            Activity::StartOldBrokers => write!(f, "start the brokers on ZooKeeper again"),
            Activity::StopZooKeeper => write!(f, "stop ZooKeeper for good"),
            Activity::StartNewController => write!(f, "start a new controller"),
            Activity::BackUp => write!(f, "back the metadata up"),
            Activity::LoseLogs(loss) => write!(f, "{loss}"),
            Activity::LoseBroker => write!(f, "lose a broker for good"),
        }
    }
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.first_state {
            State::ApacheAlone => writeln!(f, "--seed={} --round-trip", self.seed)?,
            _ => writeln!(f, "--seed={} {}", self.seed, self.scenario)?,
        }
        writeln!(f, "At the start of a task, the node A of each role is its active controller or leader.")?;
        for (number, Task { activity, state, spare }) in (1..).zip(&self.tasks) {
            let limit = spare.map(|it| format!(" (spare, until {} s)", it.until.as_secs())).unwrap_or_default();
            writeln!(f, "{number}. {activity}{limit}; then {state:?}")?;
            if let Activity::Round(steps) = activity {
                steps.iter().try_for_each(|it| writeln!(f, "  +{:>6.3} s  {}", it.at.as_secs_f64(), it.action))?;
            }
        }
        Ok(())
    }
}
