//! The manual's procedure for a route and its later step, with the scenario's faults and mistakes at each step.

use std::time::Duration;

use super::{
    Action, Node, Restart, Spare, State, Step, Task, Work,
    draw::{Draw, Targets},
};
use crate::chaos::{
    command::{Command, ELECTED},
    scenario::{Faults, LaterStep, Mistake, Route, Scenario},
};

/// The tasks of a run with `n_spare_rounds` more rounds than its procedure needs, to fill `duration`.
pub(super) fn tasks(
    scenario: Scenario,
    seed: u64,
    n_spare_rounds: usize,
    duration: Duration,
    favors_data_loss: bool,
) -> Vec<Task> {
    let mut procedure = Procedure::new(scenario, seed, n_spare_rounds, duration, favors_data_loss);
    match scenario.route {
        Route::Offline => procedure.convert(),
        _ => procedure.migrate(),
    }
    if scenario.later_step == LaterStep::Undo {
        procedure.undo();
    } else {
        procedure.targets.n_zookeeper_servers = 0;
        procedure.add(Work::StopZooKeeper);
    }
    match scenario.later_step {
        LaterStep::Handover => procedure.hand_over(),
        LaterStep::DynamicVoters => procedure.replace_voter(),
        _ => {}
    }
    procedure.round(None);
    procedure.fill(duration, procedure.n_spare_rounds, |it| it.round(None));
    procedure.tasks
}

struct Procedure {
    scenario: Scenario,
    draw: Draw,
    tasks: Vec<Task>,
    state: State,
    targets: Targets,
    n_spare_rounds: usize,
    duration: Duration,
    /// The last release has known faults, so running nodes get neither faults nor mistakes while they have it.
    runs_last_release: bool,
    has_previous_file: bool,
    has_previous_program: bool,
}

impl Procedure {
    fn new(
        scenario: Scenario,
        seed: u64,
        n_spare_rounds: usize,
        duration: Duration,
        favors_data_loss: bool,
    ) -> Procedure {
        let targets = Targets {
            n_brokers: scenario.brokers,
            n_controllers: if scenario.has_separate_controllers() { scenario.n_voters() } else { 0 },
            n_zookeeper_servers: scenario.zookeeper_servers,
            has_apache_brokers: scenario.begins_on_apache(),
            may_lose_data: false,
        };
        Procedure {
            scenario,
            draw: Draw::new(seed, favors_data_loss),
            tasks: Vec::new(),
            state: State::first(&scenario),
            targets,
            n_spare_rounds,
            duration,
            runs_last_release: scenario.later_step == LaterStep::Upgrade,
            has_previous_file: false,
            has_previous_program: false,
        }
    }

    /// The three routes without downtime, up to `final` with brokers in KRaft mode.
    fn migrate(&mut self) {
        let route = self.scenario.route;
        if self.scenario.replaces_old_brokers() {
            self.targets.has_apache_brokers = false;
            self.restart(Restart::BrokersToKedge);
        }
        if route == Route::ApacheBrokers {
            self.restart(Restart::MigrationMode);
        } else {
            self.add(Work::RotateController);
        }
        if route == Route::Combined {
            self.command(Command::Prepare, State::Prepared);
            // In `dual`, the last release crashes when a topic is created on this route.
            self.upgrade();
        }
        self.command(Command::Start, State::Dual);
        self.upgrade();
        let n_rounds_in_dual = self.n_spare_rounds * 2 / 3;
        self.n_spare_rounds -= n_rounds_in_dual;
        let end_of_dual = self.duration * 2 / 3;
        if self.scenario.later_step == LaterStep::Rollback {
            self.roll_back_and_start();
            self.fill(end_of_dual, n_rounds_in_dual / 2, Self::roll_back_and_start);
        } else {
            self.fill(end_of_dual, n_rounds_in_dual, |it| it.round(None));
        }
        self.add(Work::RotateController);
        if route == Route::ApacheBrokers {
            self.restart(Restart::KRaftMode);
            self.command(Command::Finalize, State::Final);
        } else {
            self.command(Command::Finalize, State::Final);
            self.restart(Restart::KRaftMode);
        }
    }

    fn roll_back_and_start(&mut self) {
        self.command(Command::Rollback, State::Prepared);
        self.command(Command::Start, State::Dual);
    }

    /// Adds a series of spare tasks. Each call of `add` has to return to the present state.
    fn fill(&mut self, until: Duration, n_calls: usize, add: impl Fn(&mut Self)) {
        let first = self.tasks.len();
        let spare = Spare { until, state: self.state };
        (0..n_calls).for_each(|_| add(self));
        self.tasks[first..].iter_mut().for_each(|task| task.spare = Some(spare));
    }

    /// The offline route.
    fn convert(&mut self) {
        if self.scenario.later_step == LaterStep::Rollback {
            self.stop_and_adopt();
            self.command(Command::Cancel, State::Stopped);
            self.state = State::ZooKeeper;
            self.add(Work::StartOldBrokers);
        }
        self.stop_and_adopt();
        self.targets.has_apache_brokers = false;
        self.targets.n_brokers = self.scenario.brokers;
        self.state = State::Converted;
        let mut steps = self.faults(&[ELECTED]);
        steps.insert(0, Step { at: Default::default(), action: Action::StartBrokers });
        self.add(Work::Round(steps));
        self.after_change();
        self.upgrade();
        self.add(Work::RotateController);
    }

    fn stop_and_adopt(&mut self) {
        self.run_out_of_order();
        self.state = State::Stopped;
        self.targets.n_brokers = 0;
        self.add(Work::StopBrokers);
        self.command(Command::Export, State::Stopped);
        self.command(Command::Adopt, State::Stopped);
    }

    fn upgrade(&mut self) {
        if self.runs_last_release {
            self.runs_last_release = false;
            self.restart(Restart::NewRelease);
        }
    }

    fn undo(&mut self) {
        self.command(Command::Undo, State::Dual);
        self.restart(Restart::BeforeKRaftMode);
        self.command(Command::Rollback, State::Prepared);
    }

    fn hand_over(&mut self) {
        let state_before = self.state;
        let had_apache_brokers = self.targets.has_apache_brokers;
        let is_alone = self.scenario.n_voters() == 1;
        if !is_alone {
            self.command(Command::Release, State::Released);
        }
        self.state = if is_alone { State::ApacheAlone } else { State::ApacheFollows };
        self.targets.has_apache_brokers |= !self.scenario.has_separate_controllers();
        self.restart(Restart::VoterToApache);
        if is_alone {
            self.round(None);
        } else {
            self.add(Work::Restart(Restart::ApprovedVoters));
            self.command(Command::HandOver, State::ApacheLeads);
            self.add(Work::Restart(Restart::ApprovedVoters));
            self.command(Command::Take, State::ApacheFollows);
        }
        self.state = state_before;
        self.targets.has_apache_brokers = had_apache_brokers;
        self.restart(Restart::VoterToKedge);
    }

    fn replace_voter(&mut self) {
        self.command(Command::UpgradeQuorum, self.state);
        self.targets.n_controllers += 1;
        self.add(Work::StartNewController);
        self.command(Command::AddController, self.state);
        self.command(Command::RemoveController, self.state);
    }

    fn add(&mut self, work: Work) {
        self.tasks.push(Task { work, state: self.state, spare: None });
    }

    fn restart(&mut self, restart: Restart) {
        self.add(Work::Restart(restart));
        self.has_previous_file |= !matches!(restart, Restart::BrokersToKedge | Restart::NewRelease);
        self.has_previous_program |= restart != Restart::MigrationMode;
        self.after_change();
    }

    fn command(&mut self, command: Command, state: State) {
        self.run_out_of_order();
        self.state = state;
        self.round(Some(command));
        if matches!(command, Command::Adopt | Command::Cancel) {
            self.has_previous_file = command == Command::Adopt;
            self.has_previous_program = command == Command::Adopt;
        }
        self.after_change();
    }

    fn round(&mut self, command: Option<Command>) {
        let mut steps = self.faults(command.map_or(&[], Command::state_changes));
        if let Some(command) = command {
            let is_of_command =
                |it: &Mistake| matches!(it, Mistake::Interrupted | Mistake::Repeated | Mistake::Concurrent);
            self.draw.insert(&mut steps, Action::Run(command, self.mistake().filter(is_of_command)));
        }
        self.add(Work::Round(steps));
    }

    fn faults(&mut self, state_changes: &[&'static str]) -> Vec<Step> {
        let has_apache_voter = matches!(self.state, State::ApacheFollows | State::ApacheLeads | State::ApacheAlone);
        let compares_logs = !self.targets.has_apache_brokers && !has_apache_voter;
        self.targets.may_lose_data = compares_logs && self.targets.n_brokers > 1;
        match self.scenario.faults {
            _ if self.runs_last_release => Vec::new(),
            Faults::Clock => self.draw.clock_step(self.targets),
            Faults::StateChange if !state_changes.is_empty() => self.draw.at_state_change(self.targets, state_changes),
            Faults::Random | Faults::StateChange => self.draw.at_random(self.targets),
        }
    }

    fn mistake(&self) -> Option<Mistake> {
        let is_converting = self.scenario.route == Route::Offline && self.state != State::Converted;
        (!self.runs_last_release || is_converting).then_some(self.scenario.mistake)
    }

    /// Adds what the scenario does once in each state.
    fn after_change(&mut self) {
        // A restart of the released voter on Kedge undoes its release, which the manual says.
        let keeps_state = !matches!(self.state, State::Released | State::ApacheFollows);
        let is_possible = |mistake: &Mistake| match mistake {
            Mistake::PreviousFile => self.has_previous_file,
            Mistake::PreviousProgram => self.has_previous_program,
            _ => false,
        };
        if let Some(mistake) = self.mistake().filter(is_possible).filter(|_| keeps_state) {
            let node = self.draw.number();
            self.add(Work::StartPrevious(mistake, node));
        }
        if let Some(active) = self.active_kedge_controller()
            && self.scenario.faults == Faults::Clock
            && !self.runs_last_release
        {
            let steps = self.draw.only_clock_steps(active);
            self.add(Work::Round(steps));
        }
    }

    fn active_kedge_controller(&self) -> Option<Node> {
        match self.state {
            State::Stopped | State::ApacheLeads | State::ApacheAlone => None,
            State::ZooKeeper | State::Prepared => (!self.targets.has_apache_brokers).then_some(Node::Broker(0)),
            _ if self.scenario.has_separate_controllers() => Some(Node::Controller(0)),
            _ => Some(Node::Broker(0)),
        }
    }

    /// Runs the commands that the present state does not permit, if that is the scenario's mistake.
    fn run_out_of_order(&mut self) {
        use Command::*;
        if self.mistake() != Some(Mistake::OutOfOrder) {
            return;
        }
        let is_dynamic = self.tasks.iter().any(|task| task.work == Work::StartNewController);
        let mut commands = match self.state {
            State::ZooKeeper => vec![Export, Adopt],
            State::Prepared => vec![Finalize, Undo, Release, Export],
            State::Dual => vec![Release, HandOver, UpgradeQuorum, Export],
            State::Final | State::Converted if is_dynamic => vec![Release, Undo],
            State::Final | State::Converted => vec![Start, Rollback, HandOver, RemoveController],
            State::ApacheFollows => vec![UpgradeQuorum, Undo],
            State::Stopped | State::Released | State::ApacheLeads | State::ApacheAlone => return,
        };
        if self.state == State::Dual && self.scenario.route == Route::Combined {
            commands.push(Dismiss);
        }
        self.add(Work::OutOfOrder(commands));
    }
}
