//! What every schedule has in common.

use std::collections::{BTreeMap, BTreeSet};

use super::*;
use crate::chaos::{
    scenario::{Faults, Route},
    set,
};

const TEN_MINUTES: Duration = Duration::from_secs(600);

/// Every run of the set, with several seeds and durations.
fn schedules() -> impl Iterator<Item = Schedule> {
    let scenarios = (1..).map_while(set::run).map(|run| run.scenario);
    scenarios
        .flat_map(|scenario| (0..20).map(move |seed| Schedule::new(scenario, seed, TEN_MINUTES * (seed as u32 % 2))))
}

fn rounds(schedule: &Schedule) -> impl Iterator<Item = &Vec<Step>> {
    schedule
        .tasks
        .iter()
        .filter_map(|task| if let Activity::Round(steps) = &task.activity { Some(steps) } else { None })
}

fn all_rounds() -> Vec<Vec<Step>> {
    schedules().flat_map(|schedule| rounds(&schedule).cloned().collect::<Vec<_>>()).collect()
}

fn rounds_with_data_loss() -> Vec<Vec<Step>> {
    let schedules = schedules().filter_map(|it| Schedule::with_data_loss(it.scenario, it.seed, Duration::ZERO));
    schedules.flat_map(|schedule| rounds(&schedule).cloned().collect::<Vec<_>>()).collect()
}

fn is_loss(step: &Step) -> bool {
    step.action.damages_records()
        || matches!(step.action, Action::CutPower(_) | Action::EraseLogs(_) | Action::ShortenLogs(_))
}

/// A change here also changes what the seeds of earlier failures replay.
#[test]
fn a_seed_always_gives_the_same_schedule() {
    let schedule = set::run(18).unwrap();
    insta::assert_snapshot!(schedule.to_string());
    assert_ne!(schedule.tasks, Schedule::new(schedule.scenario, 2, Duration::ZERO).tasks);
}

/// A change of the engine or of a plan must not take a command or a restart out of the runs unnoticed.
#[test]
fn the_engine_takes_each_route_forward_and_back() {
    let line = |task: &Task| {
        let activity = task.activity.command().map_or(task.activity.to_string(), |command| command.to_string());
        format!("  {activity}; then {:?}\n", task.state)
    };
    let outline = |number| {
        let scenario =
            Scenario { faults: Faults::Random, mistake: Mistake::Repeated, ..set::run(number).unwrap().scenario };
        let lines: String = Schedule::new(scenario, number, Duration::ZERO).tasks.iter().map(line).collect();
        format!("{:?}, {:?}\n{lines}", scenario.route, scenario.later_step)
    };
    insta::assert_snapshot!([5, 13, 26, 32].map(outline).concat());
}

#[test]
fn the_duration_adds_rounds() {
    let scenario = set::run(1).unwrap().scenario;
    let n_rounds = |seconds| rounds(&Schedule::new(scenario, 1, Duration::from_secs(seconds))).count();
    assert_eq!([0, 120, 3600].map(n_rounds), [3, 12, 360]);
}

#[test]
fn a_run_keeps_to_its_duration_however_long_a_task_takes() {
    // The tasks that no run leaves out have to fit.
    let duration = 9 * TEN_MINUTES;
    for run in (1..).map_while(set::run) {
        for task_time in [12, 25, 47].map(Duration::from_secs) {
            let mut elapsed = Duration::ZERO;
            let mut state = State::first(&run.scenario);
            let mut planned_state = state;
            for task in Schedule::new(run.scenario, run.seed, duration).tasks {
                if !task.is_skipped(elapsed, state) {
                    assert_eq!(state, planned_state);
                    state = task.state;
                    elapsed += task_time;
                }
                planned_state = task.state;
            }
            assert!((duration..duration + task_time).contains(&elapsed), "run {}: {elapsed:?}", run.seed);
        }
    }
}

#[test]
fn seven_rounds_have_every_kind_of_random_fault() {
    let scenario = Scenario { faults: Faults::Random, route: Route::ApacheBrokers, ..set::run(1).unwrap().scenario };
    for seed in 0..200 {
        let schedule = Schedule::new(scenario, seed, 7 * ROUND_TIME);
        let faults = rounds(&schedule).flatten().filter(|step| !matches!(step.action, Action::Run(..)));
        let kinds: BTreeSet<_> = faults.filter_map(|step| step.action.kind()).collect();
        assert_eq!(kinds.len(), 7, "seed {seed}: {kinds:?}");
    }
}

#[test]
fn every_run_makes_its_mistake() {
    for schedule in schedules() {
        let mistake = schedule.scenario.mistake;
        let is_made = |task: &Task| match &task.activity {
            Activity::Round(steps) => {
                steps.iter().any(|it| matches!(it.action, Action::Run(_, Some(made)) if made == mistake))
            }
            Activity::OutOfOrder(_) => mistake == Mistake::OutOfOrder,
            Activity::StartPrevious(made, _) => *made == mistake,
            _ => false,
        };
        assert!(schedule.tasks.iter().any(is_made), "{schedule}");
    }
}

#[test]
fn a_command_comes_before_the_change_of_state_that_a_round_waits_for() {
    for steps in all_rounds() {
        if let Some(index) = steps.iter().position(|step| matches!(step.action, Action::WaitForLog(_))) {
            assert!(
                matches!(steps[..index], [Step { action: Action::Run(..) | Action::StartBrokers, .. }]),
                "{steps:?}"
            );
        }
    }
}

#[test]
fn every_fault_ends_within_its_round() {
    for steps in [all_rounds(), rounds_with_data_loss()].concat() {
        assert!(steps.is_sorted_by_key(|step| step.at));
        assert!(steps.iter().all(|step| step.at <= Duration::from_millis(draw::LAST_STEP_MS)));
        // By node, or `None` for the network: the action that has to end its fault.
        let mut awaited = BTreeMap::new();
        for Step { action, .. } in &steps {
            let is_legal = match action {
                Action::Partition(_, node, peers) => {
                    !peers.is_empty() && !peers.contains(node) && awaited.insert(None, Action::Heal).is_none()
                }
                Action::Pause(node) => awaited.insert(Some(node), Action::Resume(*node)).is_none(),
                Action::Kill(node)
                | Action::CutPower(node)
                | Action::EraseLogs(node)
                | Action::ShortenLogs(node)
                | Action::HarmFiles(node, _) => awaited.insert(Some(node), Action::Start(*node)).is_none(),
                Action::SetClock(node, ahead) if ahead.is_zero() => {
                    awaited.remove(&Some(node)).as_ref() == Some(action)
                }
                Action::SetClock(node, _) => {
                    awaited.insert(Some(node), Action::SetClock(*node, Duration::ZERO)).is_none()
                }
                Action::Heal => awaited.remove(&None).is_some(),
                Action::FillDisks(node, _) | Action::FreezeDisk(node) => {
                    awaited.insert(Some(node), Action::RestoreDisks(*node)).is_none()
                }
                Action::Resume(node) | Action::RestoreDisks(node) | Action::Start(node) => {
                    awaited.remove(&Some(node)).as_ref() == Some(action)
                }
                Action::Damage(node, _) => !awaited.contains_key(&Some(node)),
                Action::Restart(_) => awaited.is_empty(),
                Action::StartBrokers | Action::Run(..) | Action::WaitForLog(_) => true,
                // Only fixed schedules have these.
                Action::Stop(_) | Action::ReplaceDisks(_) => false,
            };
            assert!(is_legal, "{action} in {steps:?}");
        }
        assert!(awaited.is_empty(), "{steps:?}");
    }
}

#[test]
fn a_power_loss_leaves_one_replica_healthy_where_logs_are_not_compared() {
    let tasks = schedules().flat_map(|Schedule { scenario, tasks, .. }| {
        let never_compares = scenario.route == Route::ApacheBrokers || scenario.brokers == 1;
        tasks
            .into_iter()
            .filter(move |it| never_compares || matches!(it.state, State::ApacheFollows | State::ApacheLeads))
    });
    for task in tasks {
        let Activity::Round(steps) = task.activity else { continue };
        let is_fault = |action: &&Action| action.kind().is_some() && !matches!(action, Action::Run(..));
        let faults: Vec<&Action> = steps.iter().map(|step| &step.action).filter(is_fault).collect();
        match faults[..] {
            [Action::CutPower(Node::Broker(_))] => {}
            [Action::CutPower(Node::Broker(_)), Action::Pause(other) | Action::Kill(other)] => {
                assert!(!matches!(other, Node::ZooKeeper(_)));
            }
            _ => assert!(!steps.iter().any(is_loss), "{steps:?}"),
        }
    }
}

#[test]
fn at_most_one_broker_loses_data_in_a_round() {
    let counts: BTreeSet<_> = [all_rounds(), rounds_with_data_loss()]
        .iter()
        .flatten()
        .map(|steps| steps.iter().filter(|it| is_loss(it)).count())
        .collect();
    assert_eq!(counts, [0, 1].into());
}

#[test]
fn the_fixed_set_has_every_fault_of_the_runs_with_data_loss() {
    let kinds = |rounds: Vec<Vec<Step>>| -> BTreeSet<_> {
        rounds.iter().flatten().filter_map(|step| step.action.kind()).collect()
    };
    let fixed = (1..).map_while(set::run).flat_map(|run| rounds(&run).cloned().collect::<Vec<_>>());
    let fixed = kinds(fixed.collect());
    let missing = &kinds(rounds_with_data_loss()) - &fixed;
    assert!(missing.is_empty(), "{missing:?}");
    for kind in [DamageKind::FlippedBit, DamageKind::TornSector] {
        assert!(fixed.contains(Action::Damage(Node::Broker(0), kind).kind().unwrap()));
    }
}

#[test]
fn zookeeper_is_left_alone_once_it_is_stopped() {
    for schedule in schedules() {
        let later = schedule.tasks.iter().skip_while(|task| task.activity != Activity::StopZooKeeper).skip(1);
        assert!(later.into_iter().all(|task| !format!("{:?}", task.activity).contains("ZooKeeper(")), "{schedule}");
    }
}

#[test]
fn losses_of_metadata_logs_follow_a_backup_and_change_no_other_task() {
    for schedule in schedules() {
        let mut tasks = schedule.clone().with_log_losses(LogLosses::One).tasks;
        let is_added = |task: &mut Task| matches!(task.activity, Activity::BackUp | Activity::LoseLogs(_));
        let added: Vec<Task> = tasks.extract_if(.., is_added).collect();
        assert_eq!(tasks, schedule.tasks);
        assert_eq!(added.is_empty(), schedule.scenario.route == Route::Offline);
        assert!(added.first().is_none_or(|task| task.activity == Activity::BackUp && task.spare.is_none()));
    }
}

#[test]
fn every_loss_in_a_handover_happens_while_apache_kafka_leads() {
    for schedule in schedules() {
        let tasks = schedule.clone().with_log_losses_in_handover(LogLosses::EverySize).tasks;
        if schedule.tasks.iter().all(|task| task.state != State::ApacheLeads) {
            assert_eq!(tasks, schedule.tasks);
            continue;
        }
        let mut sizes = BTreeSet::new();
        for (index, task) in tasks.iter().enumerate() {
            let Activity::LoseLogs(loss) = task.activity else { continue };
            assert!(tasks[..index].iter().any(|task| task.activity == Activity::BackUp));
            assert_eq!(tasks[index - 1].state, State::ApacheLeads);
            assert_eq!(task.state == State::ApacheLeads, loss.n_voters == 1);
            sizes.insert(loss.n_voters);
        }
        assert_eq!(sizes, [1, 2, 3].into());
    }
}

#[test]
fn only_three_runs_of_the_set_lose_metadata_logs() {
    let loses_logs = |run: &Schedule| run.tasks.iter().any(|task| matches!(task.activity, Activity::LoseLogs(_)));
    let numbers: Vec<u64> = (1..).map_while(set::run).filter(loses_logs).map(|run| run.seed).collect();
    assert_eq!(numbers, [37, 38, 39]);
}
