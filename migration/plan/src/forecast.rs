//! What a run would do if nothing failed, for its preview. Pure.
//!
//! It asks the function that chooses a real run's next step, so the two cannot disagree.

use kedge_metadata_state::BrokerId;

use crate::{
    next::{Next, Observation},
    state::{Direction, Entry, Fact, Intent, NodeStatus, Process, ProcessId},
    steps::{Pace, Setup, Step, StepName},
};

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Forecast {
    pub steps: Vec<ComingStep>,
    /// The irreversible step at which a run with `--back` ends.
    pub end: Option<StepName>,
}

#[derive(Debug, PartialEq, Eq)]
pub struct ComingStep {
    pub name: StepName,
    /// In their order, as long as the active controller stays the same.
    pub restarts: Vec<(BrokerId, Setup)>,
}

pub fn forecast(observed: &Observation<'_>, direction: Direction, until: Option<StepName>) -> Forecast {
    let mut state = observed.clone();
    let mut forecast = Forecast::default();
    // Each round restarts a node or completes a step. A reverted node is restored before it goes back.
    for _ in 0..2 * state.procedure.steps.len() * (state.nodes.len() + 1) {
        let next = state.next(direction);
        let (Next::Irreversible(step) | Next::Operations(step) | Next::Restart { step, .. }) = next else { break };
        if state.interrupted_step().is_none() && !state.is_within(step, direction, until) {
            break;
        }
        forecast.end = state.end_of_rollback(&next);
        if forecast.end.is_some() {
            break;
        }
        if forecast.steps.last().is_none_or(|last| last.name != step.name) {
            forecast.steps.push(ComingStep { name: step.name, restarts: Vec::new() });
        }
        let Next::Restart { setup, mut nodes, .. } = next else {
            complete(&mut state, step, direction);
            continue;
        };
        if step.restart.is_some_and(|restart| restart.pace != Pace::Together) {
            nodes.truncate(1);
        }
        for id in nodes {
            restart(&mut state, id, Intent { step: step.name, setup });
            forecast.steps.last_mut().expect("it has just been added").restarts.push((id, setup));
        }
    }
    forecast
}

fn complete(state: &mut Observation<'_>, step: &Step, direction: Direction) {
    state.journal.push(Entry { at_ms: 0, step: step.name, direction, fact: Fact::Completed });
    if let Some(((before, after), cluster)) = step.name.phases().zip(state.cluster.as_mut()) {
        cluster.phase = match direction {
            Direction::Forward if after > before => after.max(cluster.phase),
            Direction::Forward => after,
            Direction::Back => before,
        };
    }
}

fn restart(state: &mut Observation<'_>, id: BrokerId, intent: Intent) {
    let process = match state.procedure.nodes[&id].runs_in(intent.setup) {
        true => Process::Running(intent.setup, ProcessId { pid: 0, start_ticks: 0 }),
        false => Process::None,
    };
    state.nodes.insert(id, NodeStatus { intent: Some(intent), is_restarting: false, is_configured: true, process });
    if let Some(cluster) = &mut state.cluster {
        cluster.released_voter.take_if(|released| *released == id);
    }
}
