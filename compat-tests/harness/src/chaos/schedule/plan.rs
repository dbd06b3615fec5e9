//! Runs the engine of `kedge migrate run` with the plan for a scenario, and returns what it does as tasks without faults.

use std::time::Duration;

use kedge_plan::{
    engine::{Engine, Options, Outcome},
    example_clusters,
    files::Files,
    layout::{Layout, Paths},
    procedure::Procedure,
    routes::Route,
    state::Direction,
    steps::{StepName, Target},
};

use super::{State, Task, model::Model};
use crate::chaos::scenario::{self, Scenario};

const FIRST_CONTROLLER_ID: i32 = 3001;

/// A plan, and how far the cluster has followed it.
pub(super) struct Plan {
    procedure: Procedure,
    model: Model,
}

impl Plan {
    /// The way to KRaft. The Kedge nodes stay on Kedge.
    pub(super) fn of_route(scenario: &Scenario) -> Plan {
        Plan::new(scenario, procedure(scenario, Target::Kedge))
    }

    /// The handover of the quorum, for a cluster that has ended its route in this state.
    pub(super) fn of_handover(scenario: &Scenario, state: State) -> Plan {
        let mut procedure = procedure(scenario, Target::Apache4);
        // The brokers stay on Kedge, so that they meet faults under an Apache Kafka controller too.
        procedure.steps.retain(|step| step.name != StepName::ReplaceBrokers);
        let mut plan = Plan::new(scenario, procedure);
        plan.model.final_state = state;
        plan.forward(StepName::Finalize);
        plan
    }

    fn new(scenario: &Scenario, procedure: Procedure) -> Plan {
        Plan { model: Model::new(&procedure, State::first(scenario)), procedure }
    }

    /// Lets the engine observe the result of a command that is no step of the plan.
    pub(super) fn set_state(&mut self, state: State) {
        self.model.state = state;
    }

    /// As `--until`, but the plan may lack this step, for example because there is only one broker.
    pub(super) fn forward(&mut self, until: StepName) -> Vec<Task> {
        let last = self.procedure.steps.iter().rfind(|step| step.name <= until).expect("the step is of this route");
        self.run(Direction::Forward, last.name)
    }

    /// As `--back --until`.
    pub(super) fn back(&mut self, until: StepName) -> Vec<Task> {
        self.run(Direction::Back, until)
    }

    fn run(&mut self, direction: Direction, until: StepName) -> Vec<Task> {
        let options = Options {
            direction,
            until: Some(until),
            restarts_racks: false,
            timeout: Duration::ZERO,
            quiet_period: Duration::ZERO,
        };
        match Engine::new(&self.procedure, options, &mut self.model).run() {
            Ok(Outcome::Complete | Outcome::Reached(_)) => std::mem::take(&mut self.model.tasks),
            end => panic!("the engine has not reached the step {until}: {end:?}"),
        }
    }
}

fn procedure(scenario: &Scenario, target: Target) -> Procedure {
    let route = match (scenario.route, target) {
        (scenario::Route::Kedge, _) => Route::Kedge,
        (scenario::Route::ApacheBrokers, _) => Route::ApacheBrokers,
        (scenario::Route::Offline, Target::Kedge) => Route::Offline,
        // An offline plan has no handover, but its result is a cluster of combined nodes.
        (scenario::Route::Combined, _) | (scenario::Route::Offline, _) => Route::Combined,
    };
    let size = scenario.brokers as i32;
    // The brokers of a secured run have their credentials from the start, so security adds no step.
    let cluster = if scenario.replaces_old_brokers() {
        example_clusters::cluster(size, 2, 8)
    } else if scenario.begins_on_apache() {
        example_clusters::cluster(size, 3, 9)
    } else {
        example_clusters::cluster_of(size, None, ("PLAINTEXT", "PLAINTEXT"))
    };
    let controllers = (FIRST_CONTROLLER_ID..).take(scenario.n_voters()).map(|id| (id, format!("controller{id}:9093")));
    let voters = route.has_separate_controllers().then(|| controllers.collect());
    let layout = Layout::new(&cluster, route, target, voters, Paths::default()).expect("each node has its own host");
    Procedure::new(&layout, &Files::default(), String::new())
}
