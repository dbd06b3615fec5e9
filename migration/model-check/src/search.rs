//! A breadth-first search of all states, then a backward search from each goal.

use std::{
    collections::BTreeSet,
    fmt,
    panic::{AssertUnwindSafe, catch_unwind},
};

use indexmap::IndexSet;
use kedge_migration::state::DriverState;

use super::{
    Model,
    properties::{Goal, Violation},
    state::State,
    step::Step,
    trace,
};

/// A search that has explored everything within its bounds and found no violation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    /// Distinct states.
    pub states: usize,
    /// Steps between them.
    pub transitions: usize,
    /// The states that the active controller's driver was in.
    pub driver_states: BTreeSet<DriverState>,
}

/// Why a search failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// A property does not hold.
    Counterexample {
        /// Which one.
        violation: Violation,
        /// A shortest run that violates it, one step a line.
        steps: Vec<String>,
    },
    /// The search reached [`super::Bounds::states`] before it had explored everything.
    Incomplete {
        /// That limit.
        states: usize,
    },
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::Counterexample { violation, steps } => {
                for (number, step) in (1..).zip(steps) {
                    writeln!(f, "{number:3}. {step}")?;
                }
                write!(f, "violation: {violation}")
            }
            Failure::Incomplete { states } => write!(f, "the search was cut off after {states} states"),
        }
    }
}

/// A step between two states, which are named by their index.
#[derive(Clone, Copy)]
struct Transition {
    from: u32,
    step: Step,
    to: u32,
}

struct Graph {
    /// In the order of their distance from the initial state.
    states: IndexSet<State>,
    /// The transition by which each state was found; none for the initial one.
    found_by: Vec<Option<Transition>>,
    transitions: Vec<Transition>,
}

pub(super) fn explore(model: &Model) -> Result<Summary, Failure> {
    let mut graph = Graph::build(model)?;
    graph.transitions.sort_unstable_by_key(|transition| transition.to);
    for goal in Goal::ALL {
        let can_reach = graph.states_that_reach(goal);
        let mut states = graph.states.iter().zip(can_reach);
        if let Some(index) = states.position(|(state, can_reach)| !can_reach && model.requires(goal, state)) {
            return Err(Failure::Counterexample {
                violation: Violation::Unreachable(goal),
                steps: graph.run_to(index),
            });
        }
    }
    Ok(Summary {
        states: graph.states.len(),
        transitions: graph.transitions.len(),
        driver_states: graph.states.iter().map(|state| state.active.driver.state()).collect(),
    })
}

/// The driver panics on an illegal transition. That deserves a counterexample too.
fn next_state(model: &Model, state: &State, step: Step) -> Result<Option<State>, Violation> {
    catch_unwind(AssertUnwindSafe(|| model.next(state, step))).unwrap_or_else(|panic| {
        let message = panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref::<&str>().copied());
        Err(Violation::Panic(message.unwrap_or_default().to_owned()))
    })
}

impl Graph {
    fn build(model: &Model) -> Result<Graph, Failure> {
        let states = IndexSet::from([State::initial(model)]);
        let mut graph = Graph { states, found_by: vec![None], transitions: Vec::new() };
        let steps = Step::all(&model.bounds);
        let mut from = 0;
        while let Some(before) = graph.states.get_index(from).cloned() {
            let takes_one_step = model.is_in_extra_migration(&before);
            let mut has_moved = false;
            for &step in &steps {
                if takes_one_step && has_moved && !step.is_interleaved() {
                    continue;
                }
                let counterexample = |violation, after: Option<&State>| {
                    let mut steps = graph.run_to(from);
                    steps.push(trace::describe(&before, step, after.unwrap_or(&before)));
                    Failure::Counterexample { violation, steps }
                };
                let next = next_state(model, &before, step).map_err(|violation| counterexample(violation, None))?;
                let Some(after) = next else { continue };
                model.check_step(&before, step, &after).map_err(|violation| counterexample(violation, Some(&after)))?;
                has_moved |= !step.is_interleaved();
                let (to, is_new) = graph.states.insert_full(after);
                let transition = Transition { from: from as u32, step, to: to as u32 };
                graph.transitions.push(transition);
                if is_new {
                    graph.found_by.push(Some(transition));
                }
            }
            if graph.states.len() > model.bounds.states {
                return Err(Failure::Incomplete { states: model.bounds.states });
            }
            from += 1;
        }
        Ok(graph)
    }

    /// For each state, whether it can reach the goal. The transitions must be sorted by their target.
    fn states_that_reach(&self, goal: Goal) -> Vec<bool> {
        let mut can_reach: Vec<bool> = self.states.iter().map(|state| goal.is_reached(state)).collect();
        let mut pending: Vec<u32> = (0..).zip(&can_reach).filter_map(|(index, is)| is.then_some(index)).collect();
        while let Some(to) = pending.pop() {
            let first = self.transitions.partition_point(|transition| transition.to < to);
            for transition in self.transitions[first..].iter().take_while(|transition| transition.to == to) {
                if goal.may_take(transition.step) && !std::mem::replace(&mut can_reach[transition.from as usize], true)
                {
                    pending.push(transition.from);
                }
            }
        }
        can_reach
    }

    /// A shortest run from the initial state to this one.
    fn run_to(&self, index: usize) -> Vec<String> {
        let backwards = std::iter::successors(self.found_by[index], |later| self.found_by[later.from as usize]);
        let describe = |Transition { from, step, to }| {
            trace::describe(&self.states[from as usize], step, &self.states[to as usize])
        };
        let mut steps: Vec<String> = backwards.map(describe).collect();
        steps.reverse();
        steps
    }
}
