//! What every schedule has in common.

use std::collections::{BTreeMap, BTreeSet};

use super::*;

const TWO_MINUTES: Duration = Duration::from_secs(120);

fn schedules() -> impl Iterator<Item = Schedule> {
    (0..200).flat_map(|seed| [1, 2, 3, 10].map(|minutes| Schedule::new(seed, Duration::from_secs(60 * minutes))))
}

fn actions(schedule: &Schedule) -> impl Iterator<Item = &Action> {
    schedule.rounds.iter().flatten().map(|step| &step.action)
}

/// A change here also changes what the seeds of earlier failures replay.
#[test]
fn a_seed_always_gives_the_same_schedule() {
    insta::assert_snapshot!(Schedule::new(1, TWO_MINUTES).to_string());
    assert_ne!(Schedule::new(1, TWO_MINUTES).rounds, Schedule::new(2, TWO_MINUTES).rounds);
}

#[test]
fn the_duration_decides_the_number_of_rounds() {
    let n_rounds = |seconds| Schedule::new(1, Duration::from_secs(seconds)).rounds.len();
    assert_eq!([0, 120, 3600].map(n_rounds), [4, 7, 211]);
}

#[test]
fn two_minutes_have_every_kind_of_fault_and_order() {
    for seed in 0..200 {
        let kinds: BTreeSet<_> = actions(&Schedule::new(seed, TWO_MINUTES)).filter_map(Action::kind).collect();
        assert_eq!(kinds.len(), 10, "seed {seed}: {kinds:?}");
    }
}

#[test]
fn the_migration_goes_forward_and_back_and_then_to_its_end() {
    for schedule in schedules() {
        let is_of_migration = |action: &&Action| matches!(action, Action::Order(_) | Action::StopZooKeeper);
        let mut found: Vec<Action> = actions(&schedule).filter(is_of_migration).cloned().collect();
        found.pop_if(|action| *action == Action::StopZooKeeper);
        let mut expected = [Order::Start, Order::Rollback].repeat((found.len() / 2 - 1).max(1));
        expected.extend([Order::Start, Order::Finalize]);
        assert_eq!(found, expected.into_iter().map(Action::Order).collect::<Vec<_>>(), "{schedule}");
    }
}

#[test]
fn every_fault_ends_within_its_round() {
    for steps in schedules().flat_map(|schedule| schedule.rounds) {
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
                Action::Kill(node) | Action::CutPower(node) => {
                    awaited.insert(Some(node), Action::Start(*node)).is_none()
                }
                Action::Heal => awaited.remove(&None).is_some(),
                Action::Resume(node) | Action::Start(node) => awaited.remove(&Some(node)).as_ref() == Some(action),
                Action::Restart(_) => awaited.is_empty(),
                Action::StopZooKeeper | Action::Order(_) => true,
            };
            assert!(is_legal, "{action} in {steps:?}");
        }
        assert!(awaited.is_empty(), "{steps:?}");
    }
}

#[test]
fn a_power_loss_leaves_one_replica_healthy_and_in_contact_with_the_controllers() {
    for steps in schedules().flat_map(|schedule| schedule.rounds) {
        let is_fault = |action: &&Action| action.kind().is_some() && !matches!(action, Action::Order(_));
        let faults: Vec<&Action> = steps.iter().map(|step| &step.action).filter(is_fault).collect();
        match faults[..] {
            [Action::CutPower(Node::Broker(_))] => {}
            [Action::CutPower(Node::Broker(_)), Action::Pause(other) | Action::Kill(other)] => {
                assert_ne!(*other, Node::ZooKeeper);
            }
            _ => assert!(!faults.iter().any(|action| matches!(action, Action::CutPower(_))), "{steps:?}"),
        }
    }
}

#[test]
fn zookeeper_is_left_alone_once_it_is_stopped() {
    for schedule in schedules() {
        let mut later = actions(&schedule).skip_while(|action| **action != Action::StopZooKeeper).skip(1);
        assert!(later.all(|action| !action.to_string().contains("ZooKeeper")), "{schedule}");
    }
}
