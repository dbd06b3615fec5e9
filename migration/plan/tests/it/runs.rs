//! Whole runs in the simulation.

use std::time::Duration;

use kedge_plan::{
    engine::{Engine, Options, Outcome},
    forecast::forecast,
    procedure::Procedure,
    routes::Route,
    state::{Direction, Fact},
    steps::{Phase, Setup, StepName, Target},
    world::{Failure, World as _},
};

use crate::simulation::{START_TIME, STOP_TIME, Simulation, procedure};

const ROUTES: [Route; 4] = [Route::ApacheBrokers, Route::Combined, Route::Kedge, Route::Offline];
pub(crate) const FORWARD: Options = Options {
    direction: Direction::Forward,
    until: None,
    restarts_racks: false,
    timeout: Duration::from_secs(600),
    quiet_period: Duration::from_secs(5),
};
pub(crate) const BACK: Options = Options { direction: Direction::Back, ..FORWARD };

pub(crate) fn until(step: StepName) -> Options {
    Options { until: Some(step), ..FORWARD }
}

pub(crate) fn run(plan: &Procedure, options: Options, world: &mut Simulation<'_>) -> Result<Outcome, Failure> {
    let outcome = Engine::new(plan, options, world).run();
    world.killed_at = None;
    outcome
}

#[track_caller]
pub(crate) fn assert_fails(outcome: Result<Outcome, Failure>, words: &str) {
    assert!(matches!(&outcome, Err(Failure::Failed(text)) if text.contains(words)), "{outcome:?}");
}

#[track_caller]
fn assert_ends(plan: &Procedure, options: Options, world: &mut Simulation<'_>) {
    assert_eq!(run(plan, options, world), Ok(Outcome::Complete), "{:?}", plan.route);
    let setup = if options.direction == Direction::Forward { Setup::Apache4 } else { Setup::Original };
    for (id, host) in &world.hosts {
        assert_eq!(
            (host.configured, host.process.map(|it| it.setup)),
            (setup, plan.nodes[id].runs_in(setup).then_some(setup))
        );
    }
}

fn planned_starts(plan: &Procedure) -> usize {
    if plan.is_offline() { 1 } else { 2 }
}

/// The world after a kill at each moment of a run.
pub(crate) fn killed<'a>(
    plan: &'a Procedure,
    options: Options,
    world: Simulation<'a>,
) -> impl Iterator<Item = Simulation<'a>> {
    (world.moments + 1..).map_while(move |moment| {
        let mut world = world.clone();
        world.killed_at = Some(moment);
        let failure = run(plan, options, &mut world).err()?;
        assert!(matches!(failure, Failure::Unknown(_)), "{failure}");
        Some(world)
    })
}

#[test]
fn a_run_that_is_killed_anywhere_finishes_with_no_additional_restart() {
    for (route, restarts_racks) in ROUTES.map(|route| (route, false)).into_iter().chain([(Route::Kedge, true)]) {
        let plan = procedure(route, if restarts_racks { 7 } else { 4 });
        let options = Options { restarts_racks, ..FORWARD };
        for mut world in killed(&plan, options, Simulation::new(&plan, 1)) {
            assert_ends(&plan, options, &mut world);
            assert!(world.hosts.values().all(|host| host.starts == planned_starts(&plan)));
        }
    }
}

#[test]
fn a_run_that_is_killed_anywhere_goes_back_and_forward_again() {
    for route in ROUTES {
        let plan = procedure(route, 4);
        for mut world in killed(&plan, FORWARD, Simulation::new(&plan, 2)) {
            match run(&plan, BACK, &mut world).unwrap() {
                Outcome::Irreversible(StepName::Finalize) => {
                    assert_eq!((world.phase, world.released), (Phase::Final, None));
                    assert!(
                        world
                            .hosts
                            .iter()
                            .all(|(id, host)| (host.configured == Setup::Apache4) == plan.nodes[id].keeps_apache_kafka)
                    );
                }
                Outcome::Irreversible(_) => {}
                _ => assert_ends(&plan, BACK, &mut world),
            }
            assert_ends(&plan, FORWARD, &mut world);
        }
    }
}

#[test]
fn a_rollback_that_is_killed_anywhere_continues_in_either_direction() {
    for route in ROUTES {
        let plan = procedure(route, 4);
        for step in plan.steps.iter().filter(|step| step.name.is_irreversible()) {
            let mut start = Simulation::new(&plan, 3);
            start.unapproved = Some(step.name);
            assert_eq!(run(&plan, FORWARD, &mut start), Ok(Outcome::NeedsApproval(step.name)));
            start.unapproved = None;
            let end = if step.name == StepName::UpgradeFeatures {
                Outcome::Irreversible(StepName::Finalize)
            } else {
                Outcome::Complete
            };
            for mut world in killed(&plan, BACK, start) {
                assert_eq!(run(&plan, BACK, &mut world.clone()), Ok(end));
                assert_ends(&plan, FORWARD, &mut world);
            }
        }
    }
}

/// A broker crashes, reboots or falls behind.
fn random_failure(world: &mut Simulation<'_>) {
    if !world.random.one_in(400) {
        return;
    }
    let id = world.random.within(1..201) as i32;
    let later = world.now + Duration::from_secs(world.random.within(1..900));
    match world.random.within(0..4) {
        0 => world.host(id).process = None,
        1 => world.boot(id),
        _ => world.host(id).process.iter_mut().for_each(|process| process.in_sync_at = later),
    }
}

#[test]
fn two_hundred_brokers_with_random_failures_keep_min_insync_replicas() {
    let seeds = if std::env::var_os("KEDGE_LONG").is_some() { 120 } else { 2 };
    for seed in 0..seeds {
        println!("seed {seed}");
        let plan = procedure(ROUTES[seed as usize % 3], 200);
        let options = Options { restarts_racks: seed % 2 == 0, ..FORWARD };
        let mut world = Simulation::new(&plan, seed);
        world.on_sleep = random_failure;
        let runs = (1..1000).find(|_| {
            // The operator starts the brokers that have crashed.
            for (id, node) in world.inspect(&Vec::from_iter(1..=200)).unwrap() {
                if world.hosts[&id].process.is_none() && !node.is_restarting {
                    world.boot(id);
                }
            }
            world.killed_at = Some(world.moments + world.random.within(1..1500) as usize);
            run(&plan, options, &mut world) == Ok(Outcome::Complete)
        });
        assert!(runs.unwrap() > 1);
        assert!(world.hosts.values().all(|host| host.configured == Setup::Apache4));
    }
}

#[test]
fn polling_adds_little_time_and_racks_save_most_of_it() {
    let plan = procedure(Route::Combined, 40);
    let [single, by_rack] = [false, true].map(|restarts_racks| {
        let mut world = Simulation::new(&plan, 4);
        assert_ends(&plan, Options { restarts_racks, ..FORWARD }, &mut world);
        world.now
    });
    assert!(single < (STOP_TIME + START_TIME + FORWARD.quiet_period) * 80 * 11 / 10, "{single:?}");
    assert!(by_rack < single / 2, "{by_rack:?}");
}

#[test]
fn the_active_controller_restarts_last() {
    let plan = procedure(Route::Kedge, 3);
    let mut world = Simulation::new(&plan, 5);
    assert_eq!(run(&plan, until(StepName::OtherBrokers), &mut world), Ok(Outcome::Reached(StepName::OtherBrokers)));
    assert_eq!(world.stop_order, [2, 3, 1]);
}

#[test]
fn a_program_that_does_not_start_pauses_the_run_and_can_be_taken_back() {
    for setup in [Setup::Migration, Setup::Apache4] {
        let plan = procedure(if setup == Setup::Migration { Route::Combined } else { Route::ApacheBrokers }, 3);
        let mut world = Simulation::new(&plan, 6);
        world.broken_setup = Some(setup);
        assert_fails(run(&plan, FORWARD, &mut world), "has exited on broker");
        assert_eq!(world.hosts.values().filter(|host| host.configured == setup).count(), 1);
        assert_ends(&plan, BACK, &mut world);
    }
}

#[test]
fn a_timeout_leaves_a_slow_node_running() {
    let plan = procedure(Route::Combined, 3);
    let mut world = Simulation::new(&plan, 7);
    assert_fails(run(&plan, Options { timeout: START_TIME / 2, ..FORWARD }, &mut world), "not in sync");
    assert_ends(&plan, FORWARD, &mut world);
    assert!(world.hosts.values().all(|host| host.stops == 2));
}

#[test]
fn a_reverted_host_pauses_the_run_and_the_next_one_restores_it() {
    let plan = procedure(Route::Combined, 3);
    let mut world = Simulation::new(&plan, 8);
    world.on_sleep = |world| {
        if world.stop_order == [2, 3] {
            world.host(2).configured = Setup::Original;
        }
    };
    assert_fails(run(&plan, FORWARD, &mut world), "broker 2 has been changed");
    world.on_sleep = |_| ();
    assert_ends(&plan, FORWARD, &mut world);
    assert_eq!(world.hosts[&2].stops, 2);
}

#[test]
fn a_record_that_is_lost_before_an_approval_is_refused_is_reported() {
    let plan = procedure(Route::Combined, 8);
    let mut world = Simulation::new(&plan, 9);
    (world.unapproved, world.lost_during_approval) = (Some(StepName::OtherBrokers), 1);
    assert_fails(run(&plan, FORWARD, &mut world), "canary has lost 1");
}

#[test]
fn a_broker_that_is_down_and_a_lost_record_keep_the_next_broker_running() {
    let plan = procedure(Route::Combined, 8);
    let mut world = Simulation::new(&plan, 9);
    run(&plan, until(StepName::FirstBroker), &mut world).unwrap();
    world.lost_records = 1;
    assert_fails(run(&plan, FORWARD, &mut world), "canary has lost 1");
    world.host(2).process = None;
    assert_fails(run(&plan, FORWARD, &mut world), "broker 2 is not running");
    assert_eq!(world.stop_order, [2]);
    assert_ends(&plan, BACK, &mut world);
}

#[test]
fn a_run_cannot_go_back_past_a_finalization_by_hand() {
    let plan = procedure(Route::Kedge, 3);
    let mut world = Simulation::new(&plan, 10);
    run(&plan, until(StepName::Migrate), &mut world).unwrap();
    world.phase = Phase::Final;
    assert_eq!(run(&plan, BACK, &mut world), Ok(Outcome::Irreversible(StepName::Finalize)));
    assert_ends(&plan, FORWARD, &mut world);
}

#[test]
fn an_old_apache_kafka_does_not_return_after_a_finalization_that_was_undone() {
    let mut plan = procedure(Route::Kedge, 3);
    plan.nodes.values_mut().for_each(|node| node.apache_release = Some((2, 8)));
    let mut world = Simulation::new(&plan, 11);
    run(&plan, until(StepName::Migrate), &mut world).unwrap();
    world.was_finalized = true;
    assert_eq!(run(&plan, BACK, &mut world), Ok(Outcome::Irreversible(StepName::Finalize)));
    assert!(world.phase == Phase::ZooKeeper && (1..=3).all(|id| world.hosts[&id].configured == Setup::Migration));
}

#[test]
fn brokers_that_have_crashed_go_back_together() {
    let plan = procedure(Route::Combined, 3);
    let mut world = Simulation::new(&plan, 12);
    run(&plan, until(StepName::OtherBrokers), &mut world).unwrap();
    world.hosts.values_mut().for_each(|host| host.process = None);
    let began = world.now;
    assert_ends(&plan, BACK, &mut world);
    assert!(world.now - began < START_TIME * 2);
}

#[test]
fn only_the_return_to_the_original_program_does_not_wait_for_readiness() {
    let plan = procedure(Route::Combined, 4);
    let never_ready_after = |step| {
        let mut world = Simulation::new(&plan, 1);
        run(&plan, until(step), &mut world).unwrap();
        world.is_never_ready = true;
        world
    };
    assert_ends(&plan, BACK, &mut never_ready_after(StepName::OtherBrokers));
    assert_fails(run(&plan, FORWARD, &mut never_ready_after(StepName::FirstBroker)), "not ready");
    assert_fails(run(&plan, BACK, &mut never_ready_after(StepName::ReplaceBrokers)), "not ready");
}

#[test]
fn leaders_are_elected_only_when_the_dns_caches_have_expired() {
    for route in [Route::Combined, Route::Offline] {
        let plan = procedure(route, 3);
        let mut start = Simulation::new(&plan, 1);
        start.dns_cache_time = START_TIME * 2;
        killed(&plan, FORWARD, start).for_each(|mut world| assert_ends(&plan, FORWARD, &mut world));
    }
}

#[test]
fn settings_that_changed_after_the_check_are_saved_before_an_offline_stop() {
    let plan = procedure(Route::Offline, 3);
    let mut world = Simulation::new(&plan, 1);
    run(&plan, until(StepName::CheckBrokers), &mut world).unwrap();
    world.hosts.values_mut().for_each(|host| host.has_saved_settings = false);
    run(&plan, until(StepName::StopBrokers), &mut world).unwrap();
    assert!(world.hosts.values().all(|host| host.has_saved_settings));
}

fn with_clean_up(route: Route) -> Procedure {
    let mut plan = procedure(route, 4);
    plan.add_clean_up();
    plan
}

fn before_clean_up(plan: &Procedure) -> Simulation<'_> {
    let mut world = Simulation::new(plan, 11);
    world.unapproved = Some(StepName::CleanUp);
    assert_eq!(run(plan, FORWARD, &mut world), Ok(Outcome::NeedsApproval(StepName::CleanUp)));
    world.unapproved = None;
    world
}

#[test]
fn a_clean_up_that_is_killed_anywhere_restarts_each_node_once() {
    for route in ROUTES {
        let plan = with_clean_up(route);
        for mut world in killed(&plan, FORWARD, before_clean_up(&plan)) {
            assert!(matches!(run(&plan, BACK, &mut world.clone()), Ok(Outcome::Irreversible(_))));
            assert_eq!(run(&plan, FORWARD, &mut world), Ok(Outcome::Complete));
            for host in world.hosts.values() {
                assert_eq!((host.configured, host.starts), (Setup::SelfContained, planned_starts(&plan) + 1));
            }
        }
    }
}

#[test]
fn the_features_are_raised_only_on_kedge_and_with_approval() {
    let mut on_apache_kafka = with_clean_up(Route::Kedge);
    on_apache_kafka.add_raise_features();
    assert_eq!(on_apache_kafka.position(StepName::RaiseFeatures), None);

    let mut plan = procedure(Route::Kedge, 4);
    plan.target = Target::Kedge;
    plan.steps.truncate(plan.position(StepName::Finalize).unwrap() + 1);
    plan.add_clean_up();
    plan.add_raise_features();
    let mut world = Simulation::new(&plan, 11);
    world.unapproved = Some(StepName::RaiseFeatures);
    assert_eq!(run(&plan, FORWARD, &mut world), Ok(Outcome::NeedsApproval(StepName::RaiseFeatures)));
    assert_eq!(run(&plan, BACK, &mut world), Ok(Outcome::Irreversible(StepName::Finalize)));
    world.unapproved = Some(StepName::CleanUp);
    assert_eq!(run(&plan, FORWARD, &mut world), Ok(Outcome::NeedsApproval(StepName::CleanUp)));
    assert_eq!(run(&plan, BACK, &mut world), Ok(Outcome::Irreversible(StepName::RaiseFeatures)));
}

#[test]
fn a_node_that_does_not_start_in_the_clean_up_goes_back_to_its_last_setup() {
    let plan = with_clean_up(Route::Combined);
    let mut world = before_clean_up(&plan);
    world.broken_setup = Some(Setup::SelfContained);
    assert_fails(run(&plan, FORWARD, &mut world), "Apache Kafka 4 has exited");
    assert_eq!(run(&plan, BACK, &mut world), Ok(Outcome::Irreversible(StepName::UpgradeFeatures)));
    assert!(world.hosts.values().all(|host| host.process.is_some_and(|it| it.setup == Setup::Apache4)));
}

#[test]
fn a_finished_plan_leaves_the_nodes_to_the_operator() {
    let plan = with_clean_up(Route::Combined);
    let mut world = before_clean_up(&plan);
    assert_eq!(run(&plan, FORWARD, &mut world), Ok(Outcome::Complete));
    world.host(1).configured = Setup::Original;
    world.boot(1);
    world.host(2).process = None;
    let moments = world.moments;
    assert_eq!(run(&plan, FORWARD, &mut world), Ok(Outcome::Complete));
    assert_eq!(run(&plan, BACK, &mut world), Ok(Outcome::Irreversible(StepName::CleanUp)));
    assert_eq!(world.moments, moments);
}

#[test]
fn a_broker_that_dies_during_a_wait_is_named_at_once() {
    let plan = procedure(Route::Combined, 4);
    let mut world = Simulation::new(&plan, 12);
    let never = world.now + FORWARD.timeout * 2;
    world.host(4).process.as_mut().unwrap().in_sync_at = never;
    world.on_sleep = |world| world.host(4).process = None;
    let began = world.now;
    assert_fails(run(&plan, FORWARD, &mut world), "broker 4 is not running");
    assert!(world.now - began < Duration::from_secs(10));
    assert!(matches!(&world.journal.last().unwrap().fact, Fact::Paused { down_nodes, .. } if *down_nodes == [4]));
}

#[test]
fn a_broker_that_rejects_the_canary_keeps_the_next_from_stopping() {
    let plan = procedure(Route::Combined, 4);
    let mut world = Simulation::new(&plan, 13);
    (world.acknowledged_records, world.full_setup) = (1, Some(Setup::Migration));
    for _ in 0..2 {
        assert_fails(run(&plan, FORWARD, &mut world), "the canary can no longer write: full");
        assert_eq!(world.stop_order.len(), 1);
    }
    assert_ends(&plan, BACK, &mut world);
}

#[test]
fn the_forecast_has_the_restarts_and_the_end_of_the_run_that_follows() {
    for route in ROUTES {
        let plan = with_clean_up(route);
        for (start, options) in killed(&plan, FORWARD, Simulation::new(&plan, 14))
            .step_by(7)
            .flat_map(|it| [(it.clone(), FORWARD), (it, BACK)])
        {
            let mut world = start.clone();
            let observed = Engine::new(&plan, options, &mut world).observe().unwrap();
            let expected = forecast(&observed, options.direction, None);
            let outcome = run(&plan, options, &mut world).unwrap();
            assert_eq!(outcome, expected.end.map_or(Outcome::Complete, Outcome::Irreversible));
            let mut forecast_restarts = Vec::new();
            for step in &expected.steps {
                forecast_restarts.extend(step.restarts.iter().map(|(id, setup)| (*id, *setup)));
            }
            let mut restarts = Vec::new();
            for entry in &world.journal[start.journal.len()..] {
                if let Fact::Restarted { nodes, setup, .. } = &entry.fact {
                    restarts.extend(nodes.iter().map(|id| (*id, *setup)));
                }
            }
            forecast_restarts.sort();
            restarts.sort();
            assert_eq!(forecast_restarts, restarts, "{route:?} {:?}", options.direction);
        }
    }
}

#[test]
fn a_handover_that_the_voters_take_back_is_repeated() {
    let plan = procedure(Route::Kedge, 4);
    let mut start = Simulation::new(&plan, 15);
    assert_eq!(run(&plan, until(StepName::Handover), &mut start), Ok(Outcome::Reached(StepName::Handover)));

    let mut world = start.clone();
    let apache_voter = *world.stop_order.last().unwrap();
    world.host(apache_voter).process.as_mut().unwrap().in_sync_at = world.now + START_TIME;
    world.on_sleep = |world| world.phase = Phase::Final;
    let stops = world.stop_order.len();
    assert_fails(run(&plan, FORWARD, &mut world), "have taken the quorum back");
    assert_eq!(world.stop_order.len(), stops);
    world.on_sleep = |_| ();
    assert_ends(&plan, FORWARD, &mut world);

    let stopping = killed(&plan, FORWARD, start.clone()).find(|world| world.stop_order.len() > start.stop_order.len());
    let mut world = stopping.unwrap();
    world.phase = Phase::Final;
    assert_ends(&plan, FORWARD, &mut world);
}
