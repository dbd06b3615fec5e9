//! The model check finds no violation in Kedge, and finds the planted bugs.

use std::collections::BTreeSet;

use kedge_migration::state::{DriverState, TRANSITIONS};
use kedge_model_check::{Bounds, Failure, Goal, PlantedBug, Violation, check};

#[test]
fn no_interleaving_within_the_bounds_violates_a_property() {
    let long = if std::env::var_os("KEDGE_LONG").is_some() { Bounds::LONG } else { &[] };
    let mut visited = BTreeSet::new();
    for bounds in Bounds::DEFAULT.iter().chain(long) {
        let summary = check(*bounds, None).unwrap_or_else(|failure| panic!("{bounds:?}\n{failure}"));
        println!("{} states, {} transitions: {bounds:?}", summary.states, summary.transitions);
        visited.extend(summary.driver_states);
    }
    // The model records only the states of the active controller.
    let expected = TRANSITIONS.iter().map(|(state, _)| *state).filter(|state| *state != DriverState::Standby);
    assert_eq!(visited, expected.collect::<BTreeSet<_>>());
}

fn violation(bounds: Bounds, bug: PlantedBug) -> Violation {
    match check(Bounds { has_finalize: false, ..bounds }, Some(bug)) {
        Err(Failure::Counterexample { violation, .. }) => violation,
        other => panic!("{bug:?} was not found: {other:?}"),
    }
}

#[test]
fn a_mirror_that_trusts_an_unanswered_write_is_found() {
    let found = violation(Bounds::LOST_REPLY, PlantedBug::DriverTrustsSilence);
    assert!(matches!(found, Violation::MirrorDiffers(_)), "{found}");
}

#[test]
fn a_broker_that_follows_the_wrong_store_is_found() {
    for (bounds, bug) in
        [(Bounds::NO_FAULTS, PlantedBug::SwitchDoesNotWait), (Bounds::POWER_LOSS, PlantedBug::BootTrustsItsFile)]
    {
        let found = violation(bounds, bug);
        assert!(matches!(found, Violation::WrongSource { .. }), "{bug:?}: {found}");
    }
}

#[test]
fn a_broker_that_is_trusted_after_a_power_loss_is_found() {
    let bounds = Bounds { brokers: 2, ..Bounds::POWER_LOSS };
    assert_eq!(violation(bounds, PlantedBug::RestartGoesUnnoticed), Violation::InSyncAfterPowerLoss(1));
    assert_eq!(violation(bounds, PlantedBug::LogGivesOldRoles), Violation::InheritedRole(1));
    assert_eq!(violation(bounds, PlantedBug::RollbackKeepsOldRoles), Violation::InheritedRole(1));
}

#[test]
fn a_broker_that_never_finishes_starting_is_found() {
    assert_eq!(violation(Bounds::POWER_LOSS, PlantedBug::StartIgnoresSwitch), Violation::Unreachable(Goal::Dual));
}

/// Neither `dual` nor ZooKeeper mode has to be reachable from the stuck state, so only the goal `Final` can find it.
#[test]
fn a_finalization_that_never_ends_is_found_with_a_shortest_run() {
    let bounds = Bounds { changes: 0, ..Bounds::LOST_REPLY };
    let failure = check(bounds, Some(PlantedBug::FinalIsNotResumed)).expect_err("the bug is found");
    println!("{failure}");
    let Failure::Counterexample { violation, steps } = failure else { panic!("{failure}") };
    assert_eq!(violation, Violation::Unreachable(Goal::Final));
    assert_eq!(
        steps.last().expect("the initial state is not stuck"),
        "FAULT: the active controller does Commit, and the reply is lost  [driver: Settling; log: PostMigration]"
    );
}
