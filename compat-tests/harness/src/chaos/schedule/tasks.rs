//! Decides how far a run follows its [`Plan`] in each direction. Adds the faults, the mistakes, and the work that is no step of a plan.

use std::time::Duration;

use kedge_plan::steps::{Setup, StepName};

use super::{
    Action, Activity, Node, Restart, Spare, State, Step, Task,
    draw::{Draw, Targets},
    plan::Plan,
};
use crate::chaos::{
    command::{Command, ELECTED},
    scenario::{Faults, LaterStep, Mistake, Route, Scenario},
};

/// The tasks of a run with `n_spare_rounds` more rounds than its scenario needs, to fill `duration`.
pub(super) fn of_run(
    scenario: Scenario,
    seed: u64,
    n_spare_rounds: usize,
    duration: Duration,
    favors_data_loss: bool,
) -> Vec<Task> {
    let mut builder = Builder::new(scenario, seed, n_spare_rounds, duration, favors_data_loss);
    match scenario.route {
        Route::Offline => builder.convert(),
        _ => builder.migrate(),
    }
    if scenario.later_step == LaterStep::Undo {
        builder.undo();
    } else {
        builder.targets.n_zookeeper_servers = 0;
        builder.add(Activity::StopZooKeeper);
    }
    match scenario.later_step {
        LaterStep::Handover => builder.hand_over(),
        LaterStep::DynamicVoters => builder.replace_voter(),
        _ => {}
    }
    builder.lose_broker();
    builder.round(None);
    builder.fill(duration, builder.n_spare_rounds, |it| it.round(None));
    builder.tasks
}

/// The tasks of a [round trip](super::Schedule::round_trip), in the order of `docs/apache-4.md`.
pub(super) fn of_round_trip(scenario: Scenario, seed: u64) -> Vec<Task> {
    let mut builder = Builder::new(scenario, seed, 0, Duration::ZERO, false);
    let (brokers, followers) = (builder.targets.brokers(), vec![Node::Controller(1), Node::Controller(2)]);
    let (first_broker, other_brokers) = brokers.split_at(1);
    let restart = |builder: &mut Builder, restart, state| {
        builder.state = state;
        builder.add(Activity::Restart(restart));
    };
    restart(&mut builder, Restart::OnKedge(first_broker.to_vec()), State::ApacheAlone);
    builder.round(None);
    restart(&mut builder, Restart::OnKedge(other_brokers.to_vec()), State::ApacheAlone);
    builder.targets.has_apache_brokers = false;
    restart(&mut builder, Restart::OnKedge(followers.clone()), State::ApacheLeads);
    builder.command(Command::Take, State::ApacheFollows);
    restart(&mut builder, Restart::Voter(Setup::KedgeKraft), State::KRaft);
    builder.round(None);

    restart(&mut builder, Restart::OnApache4(other_brokers.to_vec()), State::KRaft);
    builder.targets.has_apache_brokers = true;
    builder.command(Command::Release, State::Released);
    restart(&mut builder, Restart::Voter(Setup::Apache4), State::ApacheFollows);
    builder.command(Command::HandOver, State::ApacheLeads);
    restart(&mut builder, Restart::OnApache4(followers), State::ApacheAlone);
    restart(&mut builder, Restart::OnApache4(first_broker.to_vec()), State::ApacheAlone);
    builder.tasks
}

struct Builder {
    scenario: Scenario,
    plan: Plan,
    draw: Draw,
    tasks: Vec<Task>,
    state: State,
    targets: Targets,
    n_spare_rounds: usize,
    duration: Duration,
    favors_data_loss: bool,
    /// The last release has known faults, so running nodes get neither faults nor mistakes while they have it.
    runs_last_release: bool,
    has_previous_file: bool,
    has_previous_program: bool,
}

impl Builder {
    fn new(
        scenario: Scenario,
        seed: u64,
        n_spare_rounds: usize,
        duration: Duration,
        favors_data_loss: bool,
    ) -> Builder {
        let targets = Targets {
            n_brokers: scenario.brokers,
            n_controllers: if scenario.has_separate_controllers() { scenario.n_voters() } else { 0 },
            n_zookeeper_servers: scenario.zookeeper_servers,
            has_apache_brokers: scenario.begins_on_apache(),
            may_lose_data: false,
        };
        Builder {
            scenario,
            plan: Plan::of_route(&scenario),
            draw: Draw::new(seed, favors_data_loss),
            tasks: Vec::new(),
            state: State::first(&scenario),
            targets,
            n_spare_rounds,
            duration,
            favors_data_loss,
            runs_last_release: scenario.later_step == LaterStep::Upgrade,
            has_previous_file: false,
            has_previous_program: false,
        }
    }

    /// The three routes without downtime, up to `final` with brokers in KRaft mode.
    fn migrate(&mut self) {
        let route = self.scenario.route;
        self.forward(StepName::OtherBrokers);
        if route != Route::ApacheBrokers {
            self.add(Activity::RotateController);
        }
        self.lose_broker();
        if route == Route::Combined {
            self.forward(StepName::Prepare);
        }
        self.forward(StepName::Migrate);
        self.upgrade();
        let n_rounds_in_dual = self.n_spare_rounds * 2 / 3;
        self.n_spare_rounds -= n_rounds_in_dual;
        let end_of_dual = self.duration * 2 / 3;
        if self.scenario.later_step == LaterStep::Rollback {
            let back_and_forth = [self.plan.back(StepName::Migrate), self.plan.forward(StepName::Migrate)].concat();
            self.follow(&back_and_forth);
            self.fill(end_of_dual, n_rounds_in_dual / 2, |it| it.follow(&back_and_forth));
        } else {
            self.fill(end_of_dual, n_rounds_in_dual, |it| it.round(None));
        }
        self.lose_broker();
        self.add(Activity::RotateController);
        self.forward(StepName::Finalize);
        self.restart_kedge_brokers(Setup::KedgeKraft);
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
            self.forward(StepName::Adopt);
            self.back(StepName::StopBrokers);
        }
        self.forward(StepName::StartKraft);
        self.upgrade();
        self.add(Activity::RotateController);
    }

    /// A plan leaves them with their ZooKeeper-mode files. Unlike in a plan, a broker that leads the quorum restarts first.
    fn restart_kedge_brokers(&mut self, setup: Setup) {
        if !self.targets.has_apache_brokers {
            self.restart(Restart::Brokers(setup, self.targets.brokers()));
        }
    }

    fn upgrade(&mut self) {
        if self.runs_last_release {
            self.runs_last_release = false;
            self.restart(Restart::NewRelease);
        }
    }

    fn undo(&mut self) {
        self.command(Command::Undo, State::Dual);
        self.plan.set_state(self.state);
        self.restart_kedge_brokers(Setup::Migration);
        self.back(StepName::Migrate);
    }

    fn hand_over(&mut self) {
        self.plan = Plan::of_handover(&self.scenario, self.state);
        self.forward(StepName::FirstVoter);
        if self.state == State::ApacheAlone {
            self.round(None);
        } else {
            self.add(Activity::Restart(Restart::ApprovedVoters));
            self.forward(StepName::Handover);
            self.add(Activity::Restart(Restart::ApprovedVoters));
        }
        self.back(StepName::ConvertFiles);
    }

    fn replace_voter(&mut self) {
        self.command(Command::UpgradeQuorum, self.state);
        self.hand_over();
        self.targets.n_controllers += 1;
        self.add(Activity::StartNewController);
        self.command(Command::AddController, self.state);
        self.command(Command::RemoveController, self.state);
    }

    fn forward(&mut self, until: StepName) {
        let planned = self.plan.forward(until);
        self.follow(&planned);
    }

    fn back(&mut self, until: StepName) {
        let planned = self.plan.back(until);
        self.follow(&planned);
    }

    /// Adds the engine's tasks, with the scenario's faults and mistakes.
    fn follow(&mut self, planned: &[Task]) {
        for Task { activity, state, .. } in planned.iter().cloned() {
            if let Some(command) = activity.command() {
                self.command(command, state);
                continue;
            }
            if activity == Activity::StopBrokers {
                self.run_out_of_order();
            }
            self.state = state;
            self.targets.n_brokers = if state == State::Stopped { 0 } else { self.scenario.brokers };
            match activity {
                Activity::Round(steps) => self.start_converted_brokers(steps),
                Activity::Restart(restart) => self.restart(restart),
                _ => self.add(activity),
            }
        }
    }

    fn start_converted_brokers(&mut self, mut steps: Vec<Step>) {
        self.targets.has_apache_brokers = false;
        steps.extend(self.faults(&[ELECTED]));
        self.add(Activity::Round(steps));
        self.after_change();
    }

    fn add(&mut self, activity: Activity) {
        self.tasks.push(Task { activity, state: self.state, spare: None });
    }

    fn restart(&mut self, restart: Restart) {
        let keeps_apache_brokers = self.scenario.route == Route::ApacheBrokers;
        match restart {
            Restart::Brokers(Setup::Migration, _) if keeps_apache_brokers => self.has_previous_file = true,
            Restart::Brokers(Setup::Migration, _) | Restart::NewRelease => self.has_previous_program = true,
            _ => {
                self.has_previous_file = true;
                self.has_previous_program = true;
            }
        }
        let replaces_a_broker = restart == Restart::Voter(Setup::Apache4) && !self.scenario.has_separate_controllers();
        self.targets.has_apache_brokers = keeps_apache_brokers || replaces_a_broker;
        self.add(Activity::Restart(restart));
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
        self.add(Activity::Round(steps));
    }

    fn faults(&mut self, state_changes: &[&'static str]) -> Vec<Step> {
        self.targets.may_lose_data = self.may_lose_data();
        match self.scenario.faults {
            _ if self.runs_last_release => Vec::new(),
            Faults::Clock => self.draw.clock_step(self.targets),
            Faults::StateChange if !state_changes.is_empty() => self.draw.at_state_change(self.targets, state_changes),
            Faults::Random | Faults::StateChange => self.draw.at_random(self.targets),
        }
    }

    /// Whether Kedge compares the logs of several replicas.
    fn may_lose_data(&self) -> bool {
        let has_apache_voter = matches!(self.state, State::ApacheFollows | State::ApacheLeads | State::ApacheAlone);
        !self.targets.has_apache_brokers && !has_apache_voter && self.targets.n_brokers > 1
    }

    fn lose_broker(&mut self) {
        if self.favors_data_loss && self.may_lose_data() && !self.runs_last_release {
            self.add(Activity::LoseBroker);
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
            self.add(Activity::StartPrevious(mistake, node));
        }
        if let Some(active) = self.active_kedge_controller()
            && self.scenario.faults == Faults::Clock
            && !self.runs_last_release
        {
            let steps = self.draw.only_clock_steps(active);
            self.add(Activity::Round(steps));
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
        let is_dynamic = self.tasks.iter().any(|task| task.activity.command() == Some(UpgradeQuorum));
        let mut commands = match self.state {
            State::ZooKeeper => vec![Export, Adopt],
            State::Prepared => vec![Finalize, Undo, Release, Export],
            State::Dual => vec![Release, HandOver, UpgradeQuorum, Export],
            State::Final | State::Converted if is_dynamic => vec![HandOver, Undo],
            State::Final | State::Converted => vec![Start, Rollback, HandOver, RemoveController],
            State::ApacheFollows if is_dynamic => vec![Undo],
            State::ApacheFollows => vec![UpgradeQuorum, Undo],
            State::Stopped | State::KRaft | State::Released | State::ApacheLeads | State::ApacheAlone => return,
        };
        if self.state == State::Dual && self.scenario.route == Route::Combined {
            commands.push(Dismiss);
        }
        self.add(Activity::OutOfOrder(commands));
    }
}
