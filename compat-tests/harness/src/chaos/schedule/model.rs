//! The cluster as the engine sees it while a schedule is made. It records the engine's commands and restarts as tasks.
//!
//! Everything succeeds at once, because a real run goes on only when its cluster is healthy and in the task's state. The first broker
//! and the first voter always lead, so the IDs stand for the roles of [`Node`].

use std::{collections::BTreeSet, time::Duration};

use kedge_metadata_state::{BrokerId, TimestampMs, history::CanaryTotals};
use kedge_plan::{
    operations::{ClusterOperation, HostOperation, Operation},
    procedure::Procedure,
    state::{ClusterStatus, Entry, Intent, NodeStatus, Nodes, Process, ProcessId},
    steps::{Approval, Phase, Setup, StepName},
    world::{self, Event, Failure, World},
};

use super::{Action, Activity, Node, Restart, State, Step, Task};
use crate::chaos::command::Command;

const FIRST_BROKER_ID: BrokerId = 1;

pub(super) struct Model {
    procedure: Procedure,
    nodes: Nodes,
    journal: Vec<Entry>,
    pub(super) state: State,
    /// The state before a handover, and after the quorum is taken back.
    pub(super) final_state: State,
    pub(super) tasks: Vec<Task>,
}

impl Model {
    pub(super) fn new(procedure: &Procedure, state: State) -> Model {
        let untouched = |id| NodeStatus {
            intent: None,
            is_restarting: false,
            is_configured: true,
            process: process(procedure, id, Setup::Original),
        };
        Model {
            procedure: procedure.clone(),
            nodes: procedure.nodes.keys().map(|id| (*id, untouched(*id))).collect(),
            journal: Vec::new(),
            state,
            final_state: State::Final,
            tasks: Vec::new(),
        }
    }

    fn start(&mut self, id: BrokerId, Intent { step, setup }: Intent) {
        use StepName as S;
        let voter = Activity::Restart(Restart::Voter(setup));
        match (step, setup) {
            // They start with the cluster, before its clients.
            (S::StartControllers, Setup::Migration) => {}
            (S::FirstBroker | S::OtherBrokers | S::KraftBrokers, _) => self.restart_broker(id, setup),
            (S::OnlyVoter, Setup::Apache4) => self.add(voter, State::ApacheAlone),
            (S::FirstVoter, Setup::Apache4) => self.add(voter, State::ApacheFollows),
            (S::OnlyVoter | S::FirstVoter, Setup::KedgeKraft) => self.add(voter, self.final_state),
            (S::StopBrokers, Setup::Stopped) => self.add(Activity::StopBrokers, State::Stopped),
            (S::StopBrokers, Setup::Original) => self.add(Activity::StartOldBrokers, State::ZooKeeper),
            (S::StartKraft, Setup::KedgeKraft) => self.add(round(Action::StartBrokers), State::Converted),
            _ => panic!("no task gives a node the setup {setup:?} in the step {step}"),
        }
    }

    fn restart_broker(&mut self, id: BrokerId, setup: Setup) {
        let broker = Node::Broker((id - FIRST_BROKER_ID) as usize);
        match self.tasks.last_mut().map(|task| &mut task.activity) {
            Some(Activity::Restart(Restart::Brokers(to, brokers))) if *to == setup => brokers.push(broker),
            _ => self.add(Activity::Restart(Restart::Brokers(setup, vec![broker])), self.state),
        }
    }

    fn add(&mut self, activity: Activity, state: State) {
        self.state = state;
        // On the offline route, one task does the same on every broker.
        if self.tasks.last().is_none_or(|last| last.activity != activity) {
            self.tasks.push(Task { activity, state, spare: None });
        }
    }
}

fn process(procedure: &Procedure, id: BrokerId, setup: Setup) -> Process {
    match procedure.nodes[&id].runs_in(setup) {
        true => Process::Running(setup, ProcessId { pid: 0, start_ticks: 0 }),
        false => Process::None,
    }
}

fn round(action: Action) -> Activity {
    Activity::Round(vec![Step { at: Duration::ZERO, action }])
}

/// The command of an operation that gets a round, and the state in which that has to end.
fn command_of(operation: Operation) -> Option<(Command, State)> {
    use ClusterOperation as C;
    use HostOperation as H;
    match operation {
        Operation::Cluster(operation) => match operation {
            C::Prepare => Some((Command::Prepare, State::Prepared)),
            C::Dismiss => Some((Command::Dismiss, State::ZooKeeper)),
            C::Start => Some((Command::Start, State::Dual)),
            C::Rollback => Some((Command::Rollback, State::Prepared)),
            C::Finalize => Some((Command::Finalize, State::Final)),
            // The round's faults can make the engine's choice the leader, so the operator looks for a follower itself.
            C::Release(_) => Some((Command::Release, State::Released)),
            C::HandOver => Some((Command::HandOver, State::ApacheLeads)),
            C::Take => Some((Command::Take, State::ApacheFollows)),
            // These change nothing in the cluster, and a run has its own checks after each task.
            C::Rehearse | C::Preflight | C::Verify | C::CheckApache4 | C::BackUp | C::Report => None,
            C::PreviewRollback | C::PreviewFinalize | C::PreviewHandover | C::PreviewTake => None,
            C::PreviewRaiseFeatures | C::BackUpBeforeRaise | C::RaiseFeatures => panic!("no task raises the features"),
            C::ApachePreflight => panic!("no task has Apache Kafka's controllers migrate"),
            // The guard rails would put the migration on hold under the faults.
            C::MonitorOn | C::MonitorOff => None,
            // The controllers of a run do that every two seconds.
            C::ElectPreferredLeaders => None,
        },
        Operation::Host(_, operation) => match operation {
            H::Export => Some((Command::Export, State::Stopped)),
            H::Adopt => Some((Command::Adopt, State::Stopped)),
            H::CancelAdoption | H::CancelExport => Some((Command::Cancel, State::Stopped)),
            // The harness does these when it stops or starts the node.
            H::WriteMigrationFile | H::WriteKraftFile | H::Format | H::CheckOffline => None,
            H::BackUp | H::PreviewFeatures | H::UpgradeFeatures => panic!("no task upgrades the features"),
            H::WriteUpgradeFile | H::WriteProtocolFile => panic!("no task upgrades Apache Kafka"),
            H::WriteSelfContainedFile => panic!("no task cleans up"),
            H::WriteKraft3File | H::PrepareController => panic!("no task has Apache Kafka's controllers migrate"),
            H::Stage => panic!("no task is a rolling operation"),
        },
        // The state `Prepared` includes that.
        Operation::AwaitRollback => None,
        Operation::Apache(_) => panic!("no task has Apache Kafka's controllers migrate"),
        Operation::RemoveLeftovers => panic!("no task cleans up"),
    }
}

impl World for Model {
    fn elapsed(&self) -> Duration {
        Duration::ZERO
    }

    fn now_ms(&self) -> TimestampMs {
        0
    }

    fn sleep(&mut self, _: Duration) {
        panic!("the engine waits for a change that the model does not make");
    }

    fn emit(&mut self, _: Event) {}

    fn approves(&mut self, _: StepName, _: Approval) -> bool {
        true
    }

    fn try_lock(&mut self) -> Result<bool, Failure> {
        Ok(true)
    }

    fn inspect(&mut self, ids: &[BrokerId]) -> Result<Nodes, Failure> {
        Ok(ids.iter().map(|id| (*id, self.nodes[id])).collect())
    }

    fn act(&mut self, id: BrokerId, action: world::Action) -> Result<(), Failure> {
        let node = self.nodes.get_mut(&id).expect("it is in the plan");
        match action {
            world::Action::Stop(_) => node.process = Process::None,
            world::Action::Start(intent) => {
                node.intent = Some(intent);
                node.process = process(&self.procedure, id, intent.setup);
                self.start(id, intent);
            }
            world::Action::Complete => {}
        }
        Ok(())
    }

    fn journal(&mut self) -> Result<Vec<Entry>, Failure> {
        Ok(self.journal.clone())
    }

    fn record(&mut self, entry: Entry) -> Result<(), Failure> {
        self.journal.push(entry);
        Ok(())
    }

    fn cluster(&mut self, _: bool) -> Result<ClusterStatus, Failure> {
        let phase = match self.state {
            State::ZooKeeper | State::Prepared | State::Stopped => Phase::ZooKeeper,
            State::Dual => Phase::Dual,
            State::Final | State::Converted | State::KRaft | State::Released | State::ApacheFollows => Phase::Final,
            State::ApacheLeads | State::ApacheAlone => Phase::HandedOver,
        };
        let active_controller = match phase {
            Phase::ZooKeeper => Some(FIRST_BROKER_ID),
            _ => self.procedure.voters().map(|(id, _)| id).next(),
        };
        Ok(ClusterStatus { phase, active_controller, ..ClusterStatus::default() })
    }

    fn check_restart(&mut self, _: BrokerId, _: bool) -> Result<BTreeSet<BrokerId>, Failure> {
        Ok(self.nodes.keys().copied().collect())
    }

    fn check_in_sync(&mut self, _: BrokerId, _: bool) -> Result<(), Failure> {
        Ok(())
    }

    fn check_ready(&mut self, _: BrokerId) -> Result<(), Failure> {
        Ok(())
    }

    fn dns_cache_time(&self) -> Duration {
        Duration::ZERO
    }

    fn execute(&mut self, operation: Operation) -> Result<(), Failure> {
        if let Some((command, state)) = command_of(operation) {
            self.add(round(Action::Run(command, None)), state);
        }
        Ok(())
    }

    fn canary(&mut self) -> CanaryTotals {
        CanaryTotals::default()
    }
}
