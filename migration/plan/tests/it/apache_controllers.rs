//! Runs of the route `apache`, in the simulation.

use kedge_plan::{
    engine::{Options, Outcome},
    example_clusters,
    procedure::Procedure,
    routes::Route,
    steps::{Phase, Setup, StepName},
};

use crate::{
    runs::{BACK, FORWARD, assert_fails, killed, run, until},
    simulation::{Simulation, procedure, procedure_for},
};

fn assert_is_on_zookeeper(world: &Simulation<'_>) {
    assert_eq!((world.phase, world.apache.has_logs()), (Phase::ZooKeeper, false));
    assert!(world.hosts.iter().all(|(id, host)| host.process.is_some() == (*id < 3001)));
}

/// Going forward needs the end of a rollback that has removed the quorum.
fn finish_rollback_if_needed(plan: &Procedure, world: &mut Simulation<'_>) {
    if let refusal @ Err(_) = run(plan, until(StepName::Preflight), world) {
        assert_fails(refusal, "finish the rollback with --back first");
        assert_eq!((world.phase, run(plan, BACK, world)), (Phase::ZooKeeper, Ok(Outcome::Complete)));
    }
}

fn assert_reaches_kraft_mode(plan: &Procedure, world: &mut Simulation<'_>) {
    finish_rollback_if_needed(plan, world);
    assert_eq!(run(plan, until(StepName::KraftBrokers), world), Ok(Outcome::Reached(StepName::KraftBrokers)));
    assert_eq!(world.phase, Phase::Dual);
}

fn in_dual_write(plan: &Procedure, seed: u64) -> Simulation<'_> {
    let mut world = Simulation::new(plan, seed);
    run(plan, until(StepName::Compare), &mut world).unwrap();
    world
}

#[test]
fn a_run_that_is_killed_anywhere_finishes_with_no_additional_restart() {
    let plan = procedure_for(&example_clusters::cluster(3, 2, 8), Route::Apache);
    for mut world in killed(&plan, FORWARD, Simulation::new(&plan, 1)) {
        assert_eq!(run(&plan, FORWARD, &mut world), Ok(Outcome::Complete));
        assert!(world.hosts.iter().all(|(id, host)| host.starts == if *id < 3001 { 5 } else { 3 }));
    }
}

#[test]
fn every_moment_before_the_finalization_leads_back_to_zookeeper() {
    let plan = procedure(Route::Apache, 3);
    for mut world in killed(&plan, until(StepName::KraftBrokers), Simulation::new(&plan, 2)) {
        assert_eq!(run(&plan, BACK, &mut world), Ok(Outcome::Complete));
        assert_is_on_zookeeper(&world);
        assert_reaches_kraft_mode(&plan, &mut world);
    }
}

#[test]
fn a_rollback_that_is_killed_anywhere_continues_in_either_direction() {
    let plan = procedure(Route::Apache, 3);
    let steps = plan.steps.iter().map(|step| step.name).take_while(|name| *name != StepName::Finalize);
    for step in steps {
        let mut start = Simulation::new(&plan, 3);
        run(&plan, until(step), &mut start).unwrap();
        for mut world in killed(&plan, BACK, start) {
            let mut back = world.clone();
            assert_eq!(run(&plan, BACK, &mut back), Ok(Outcome::Complete));
            assert_is_on_zookeeper(&back);
            assert_reaches_kraft_mode(&plan, &mut world);
        }
    }
}

#[test]
fn no_copy_begins_without_approval() {
    let plan = procedure(Route::Apache, 6);
    let options = Options { restarts_racks: true, ..FORWARD };
    let after_rollback = killed(&plan, BACK, in_dual_write(&plan, 4)).filter(|it| it.phase == Phase::ZooKeeper);
    for mut world in after_rollback.chain([Simulation::new(&plan, 4)]) {
        finish_rollback_if_needed(&plan, &mut world);
        world.unapproved = Some(StepName::LastBroker);
        assert_eq!(run(&plan, options, &mut world), Ok(Outcome::NeedsApproval(StepName::LastBroker)));
        assert_eq!(world.phase, Phase::ZooKeeper);
    }
}

#[test]
fn a_difference_stops_the_finalization_and_each_change_of_a_brokers_mode() {
    let plan = procedure(Route::Apache, 3);
    let mut world = in_dual_write(&plan, 5);
    world.apache.differs = true;
    assert_fails(run(&plan, FORWARD, &mut world), "differs");
    assert!(world.hosts.values().all(|host| host.configured == Setup::Migration));
    world.apache.differs = false;
    run(&plan, until(StepName::KraftBrokers), &mut world).unwrap();
    world.apache.differs = true;
    let stops = world.stop_order.len();
    assert_fails(run(&plan, FORWARD, &mut world), "differs");
    assert_fails(run(&plan, BACK, &mut world), "differs");
    assert_eq!((world.phase, world.stop_order.len()), (Phase::Dual, stops));
}

#[test]
fn a_difference_starts_the_controllers_again_wherever_the_rollback_is_killed() {
    let plan = procedure(Route::Apache, 3);
    let mut start = in_dual_write(&plan, 6);
    start.apache.differs = true;
    for moment in start.moments + 1..start.moments + 80 {
        let mut world = start.clone();
        world.killed_at = Some(moment);
        run(&plan, BACK, &mut world).unwrap_err();
        assert_fails(run(&plan, BACK, &mut world), "The controllers run again");
        assert!(world.phase == Phase::Dual && world.hosts.values().all(|host| host.process.is_some()));
        world.apache.differs = false;
        assert_eq!(run(&plan, BACK, &mut world), Ok(Outcome::Complete));
    }
}

#[test]
fn a_copy_that_hangs_is_taken_back_although_the_last_broker_is_not_in_sync() {
    let plan = procedure(Route::Apache, 3);
    let mut world = Simulation::new(&plan, 7);
    world.apache.hangs = true;
    assert_fails(run(&plan, FORWARD, &mut world), "not in sync");
    assert_eq!(run(&plan, BACK, &mut world), Ok(Outcome::Complete));
    assert_is_on_zookeeper(&world);
}

#[test]
fn apache_kafka_4_goes_back_to_3_9_until_the_features_are_upgraded() {
    let plan = procedure(Route::Apache, 3);
    let mut start = Simulation::new(&plan, 8);
    run(&plan, until(StepName::Finalize), &mut start).unwrap();
    for mut world in killed(&plan, until(StepName::OtherKafka4), start) {
        assert_eq!(run(&plan, BACK, &mut world), Ok(Outcome::Irreversible(StepName::Finalize)));
        assert!(world.hosts.values().all(|host| host.configured == Setup::Apache3));
    }
}
