//! Runs that begin with an upgrade of Apache Kafka, in the simulation.

use kedge_plan::{
    engine::Outcome,
    example_clusters,
    procedure::Procedure,
    routes::Route,
    steps::{Setup, StepName},
};

use crate::{
    runs::{BACK, FORWARD, assert_fails, killed, run, until},
    simulation::{Simulation, procedure_for},
};

const END_OF_THE_WAY_BACK: Outcome = Outcome::Irreversible(StepName::RaiseProtocol);

fn plan() -> Procedure {
    procedure_for(&example_clusters::cluster(4, 2, 8), Route::ApacheBrokers)
}

fn setups(world: &Simulation<'_>) -> [Setup; 4] {
    [1, 2, 3, 4].map(|id| world.hosts[&id].process.unwrap().setup)
}

#[test]
fn a_run_that_is_killed_anywhere_finishes_with_no_additional_restart() {
    let plan = plan();
    for mut world in killed(&plan, until(StepName::Migrate), Simulation::new(&plan, 1)) {
        assert_eq!(run(&plan, FORWARD, &mut world), Ok(Outcome::Complete));
        assert_eq!([1, 2, 3, 4].map(|id| world.hosts[&id].starts), [4; 4]);
    }
}

#[test]
fn the_old_version_returns_until_the_protocol_is_raised() {
    let plan = plan();
    let mut start = Simulation::new(&plan, 2);
    start.unapproved = Some(StepName::RaiseProtocol);
    let mut upgraded = start.clone();
    assert_eq!(run(&plan, FORWARD, &mut upgraded), Ok(Outcome::NeedsApproval(StepName::RaiseProtocol)));
    for mut world in killed(&plan, FORWARD, start).chain(killed(&plan, BACK, upgraded)) {
        assert_eq!(run(&plan, BACK, &mut world), Ok(Outcome::Complete));
        assert_eq!(setups(&world), [Setup::Original; 4]);
        world.unapproved = None;
        assert_eq!(run(&plan, FORWARD, &mut world), Ok(Outcome::Complete));
    }
}

#[test]
fn afterwards_the_way_back_ends_on_the_new_version() {
    let plan = plan();
    let mut start = Simulation::new(&plan, 3);
    run(&plan, until(StepName::OtherUpgrades), &mut start).unwrap();
    for mut world in killed(&plan, until(StepName::KraftBrokers), start) {
        let is_raised = world.has_new_protocol();
        let outcome = run(&plan, BACK, &mut world).unwrap();
        assert!(outcome == END_OF_THE_WAY_BACK || !is_raised, "{outcome:?}");
        assert!(world.hosts.values().all(|host| host.configured < Setup::Migration));
        assert_eq!(run(&plan, FORWARD, &mut world), Ok(Outcome::Complete));
    }
}

#[test]
fn a_version_that_does_not_start_stops_one_broker_and_goes_back() {
    let plan = plan();
    let mut world = Simulation::new(&plan, 4);
    world.broken_setup = Some(Setup::Upgraded);
    assert_fails(run(&plan, FORWARD, &mut world), "Apache Kafka 3.9 with the old protocol has exited");
    assert_eq!(world.stop_order.len(), 1);
    assert_eq!(run(&plan, BACK, &mut world), Ok(Outcome::Complete));
    assert_eq!(setups(&world), [Setup::Original; 4]);
}

#[test]
fn a_broker_that_was_given_its_old_version_again_is_upgraded_before_the_protocol_rises() {
    let plan = plan();
    let mut world = Simulation::new(&plan, 5);
    run(&plan, until(StepName::OtherUpgrades), &mut world).unwrap();
    world.host(3).configured = Setup::Original;
    world.boot(3);
    assert_eq!(run(&plan, FORWARD, &mut world), Ok(Outcome::Complete));
    assert_eq!(world.hosts[&3].starts, 5);
}
