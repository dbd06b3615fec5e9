//! Seeded runs of a whole cluster with real controllers, and the bugs that they have to find.
//!
//! A run takes seconds, so the short form runs one seed of each scenario.

use std::io::Write;

use kedge_metadata_state::BrokerId;
use kedge_metadata_store::planted::PlantedBug;

use super::{SEEDS, is_exact, is_long, seed_count};
use crate::{
    cluster::{Goal, Problem, Scenario, VOTERS, run},
    plan::BROKERS,
};

const QUORUM_SEED: u64 = 4;
const PARTITION_SEED: u64 = 30;
const RESTART_SEED: u64 = 32;
const LONG_SEED_COUNT: u64 = 40;

fn run_or_panic(seed: u64, scenario: Scenario, has_log: bool) -> Vec<String> {
    run(seed, scenario, None, has_log).unwrap_or_else(|failure| {
        let trace = failure.trace.join("\n");
        panic!("\n{trace}\n{scenario:?}, {failure}\nreplay: run this test with KEDGE_SIMULATOR_SEED={seed}")
    })
}

fn reaches(trace: &[String], waypoint: &str) -> bool {
    trace.iter().any(|line| line.contains(waypoint))
}

fn replayed_seed() -> Option<u64> {
    std::env::var("KEDGE_SIMULATOR_SEED").ok().map(|seed| seed.parse().expect("KEDGE_SIMULATOR_SEED is a number"))
}

/// Runs the seeds of a scenario. Without waypoints, which are parts of lines of the trace, it would say little that they all pass.
/// Some seed must reach each of `waypoints`, and in the long form also each of `rare_waypoints`.
///
/// With `KEDGE_SIMULATOR_SEED`, runs only that seed, and prints its trace with the nodes' log.
fn all_seeds_pass(scenario: Scenario, default_seed: u64, waypoints: &[&str], rare_waypoints: &[&str]) {
    if let Some(seed) = replayed_seed() {
        return println!("{}", run_or_panic(seed, scenario, true).join("\n"));
    }
    let seed_count = seed_count(0, LONG_SEED_COUNT);
    let mut missed = [waypoints, if seed_count >= LONG_SEED_COUNT { rare_waypoints } else { &[] }].concat();
    for seed in (0..seed_count).filter(|seed| *seed != default_seed).chain([default_seed]) {
        let trace = run_or_panic(seed, scenario, false);
        missed.retain(|waypoint| !reaches(&trace, waypoint));
    }
    assert!(missed.is_empty(), "no seed has reached {missed:?}");
}

/// Tries all seeds, starting at `first_seed`. Set that to the reported seed to shorten the search.
#[track_caller]
fn is_found(scenario: Scenario, bug: PlantedBug, first_seed: u64, is_symptom: fn(&[Problem]) -> bool) {
    // Written directly, because the test harness hides what a passing test prints.
    let report = |line: String| std::io::stderr().write_all(line.as_bytes()).expect("stderr is writable");
    let seeds = (first_seed..SEEDS).chain(0..first_seed);
    for failure in seeds.filter_map(|seed| run(seed, scenario, Some(bug), false).err()) {
        if is_symptom(&failure.problems) {
            return report(format!("{bug:?} was found by {failure}\n"));
        }
        report(format!("{bug:?} has shown in another way in {failure}\n"));
    }
    panic!("{bug:?} was not found by {SEEDS} seeds");
}

#[test]
fn a_seed_replays_with_real_controllers() {
    let others = [
        Scenario::Faults,
        Scenario::ApacheBrokers,
        Scenario::Undo,
        Scenario::QuorumPartitions,
        Scenario::RollbackWithPartitions,
    ];
    let more = (0..seed_count(0, 4)).flat_map(|seed| others.map(|scenario| (seed, scenario)));
    for (seed, scenario) in more.chain([(RESTART_SEED, Scenario::RollbackWithRestarts)]) {
        is_exact(|| run_or_panic(seed, scenario, true));
    }
}

#[test]
fn brokers_follow_the_leader_of_a_partitioned_quorum() {
    all_seeds_pass(Scenario::QuorumPartitions, QUORUM_SEED, &["stops leading"], &[]);
}

#[test]
fn a_leader_that_keeps_the_brokers_without_a_majority_is_found() {
    is_found(Scenario::QuorumPartitions, PlantedBug::LeaderNeverResigns, QUORUM_SEED, |problems| {
        matches!(problems, [Problem::LeaderWithoutMajority { .. }, Problem::BrokerMissesLeader { .. }])
    });
}

#[test]
fn brokers_that_are_cut_off_during_a_rollback_catch_up() {
    all_seeds_pass(
        Scenario::RollbackWithPartitions,
        PARTITION_SEED,
        &["follows the metadata log under a ZooKeeper controller"],
        &[],
    );
}

#[test]
fn a_push_that_is_lost_after_a_rollback_is_found() {
    is_found(Scenario::RollbackWithPartitions, PlantedBug::EarlyPushIsRefused, PARTITION_SEED, |problems| {
        matches!(problems, [Problem::StaleMetadata { .. }])
    });
}

#[test]
fn a_rollback_survives_restarts_of_brokers() {
    all_seeds_pass(Scenario::RollbackWithRestarts, RESTART_SEED, &["nodes [1, 2, 3] restart"], &[]);
}

#[test]
fn a_start_that_blocks_a_rollback_is_found() {
    is_found(Scenario::RollbackWithRestarts, PlantedBug::ListenersWaitForRegistration, RESTART_SEED, |problems| {
        problems == [Problem::GoalNotReached(Goal::RollBack)]
    });
}

#[test]
fn a_migration_survives_random_faults() {
    let waypoints = ["fwd3-copied", "back3-drained", "back6-broker-rules", "end-final", " acknowledged: "];
    let rare_waypoints = [
        "command refused: KM602",
        "back3-padded",
        "is killed",
        "serves again, from ZooKeeper",
        "serves again, from KRaft",
        "the quorum fences broker",
        "is paused",
        "stops leading",
        "cut between",
        "refusal between",
        "the network heals",
        "ZooKeeper is down",
        "loses ZooKeeper",
        "loses the ZooKeeper request",
        "ResponseLost in write",
        "an old tool moves",
        "a deposed ZooKeeper controller takes producer IDs",
    ];
    all_seeds_pass(Scenario::Faults, 1, &waypoints, &rare_waypoints);
}

#[test]
fn a_bug_in_the_dual_write_is_found() {
    let stores_differ = |problems: &[Problem]| matches!(problems, [Problem::StoresDiffer(_)]);
    is_found(Scenario::Faults, PlantedBug::PlanLeavesConfigsOut, 0, stores_differ);
    is_found(Scenario::Faults, PlantedBug::DriverTrustsSilence, 2, stores_differ);
}

#[test]
fn a_bug_in_the_switch_is_found() {
    is_found(Scenario::Faults, PlantedBug::SwitchDoesNotWait, 1, |problems| {
        matches!(problems, [Problem::SwitchRefused { .. }])
    });
}

#[test]
fn a_broker_that_is_trusted_after_an_unclean_stop_is_found() {
    let scenario = Scenario::Restart { node_ids: &BROKERS, after_steps: 0 };
    is_found(scenario, PlantedBug::RestartGoesUnnoticed, 0, |problems| {
        matches!(problems, [Problem::InSyncAfterUncleanStop { .. }])
    });
}

#[test]
fn apache_brokers_keep_their_logs_and_get_every_epoch() {
    let rare_waypoints = [
        "deleted /controller and /migration",
        "repeating the election",
        "stalls the quorum's requests",
        "removes its log",
    ];
    all_seeds_pass(Scenario::ApacheBrokers, 0, &["pushes in epoch", "back5-handed-over", "end-final"], &rare_waypoints);
}

#[test]
fn a_rollback_raises_the_leader_epochs_of_apache_brokers_that_have_missed_a_push() {
    all_seeds_pass(
        Scenario::RollbackWhilePushesStall,
        0,
        &["back3-evened", "deleted /controller and /migration"],
        &["rejects a request with STALE_CONTROLLER_EPOCH"],
    );
}

#[test]
fn a_rollback_that_ignores_an_unanswered_push_is_found() {
    is_found(Scenario::RollbackWhilePushesStall, PlantedBug::UnansweredPushIsIgnored, 0, |problems| {
        matches!(problems, [Problem::OutdatedEpochs { .. }])
    });
}

#[test]
fn a_new_controller_pushes_in_a_new_epoch_while_zookeeper_is_down() {
    all_seeds_pass(Scenario::FailoverWithoutZooKeeper, 0, &["from Dual"], &[]);
}

#[test]
fn a_push_epoch_that_is_used_again_is_found() {
    is_found(Scenario::FailoverWithoutZooKeeper, PlantedBug::PushEpochIsNotRaised, 0, |problems| {
        matches!(problems, [Problem::PushEpochReused(_)])
    });
}

#[test]
fn a_finalized_migration_is_undone_and_rolled_back_under_faults() {
    let waypoints = ["is replaced by an empty one", "undo-initialized", "undo-dual", "back7-ended"];
    all_seeds_pass(Scenario::Undo, 5, &waypoints, &["undo-claimed", "undoing -> final", "back3-padded"]);
}

/// Restarts these nodes after each step of the migration in turn, or in the short form after one of them. In the long form, some run
/// must reach each waypoint.
fn restart_at_every_step(node_ids: &'static [BrokerId], short_step: usize, waypoints: &[&str]) {
    let run = |after_steps, has_log| run_or_panic(0, Scenario::Restart { node_ids, after_steps }, has_log);
    if replayed_seed().is_some() {
        let after_steps =
            std::env::var("KEDGE_SIMULATOR_STEP").map_or(short_step, |step| step.parse().expect("a number"));
        return println!("{}", run(after_steps, true).join("\n"));
    }
    let has_restart = |trace: &Vec<String>| reaches(trace, "] restart");
    if !is_long() {
        return assert!(has_restart(&run(short_step, false)));
    }
    let traces: Vec<_> = (0..).map(|after_steps| run(after_steps, false)).take_while(has_restart).collect();
    assert!(traces.len() > 30, "the migration has passed crash points in only {} steps", traces.len());
    for waypoint in waypoints {
        assert!(traces.iter().any(|trace| reaches(trace, waypoint)), "no run has reached {waypoint:?}");
    }
}

#[test]
fn one_broker_can_restart_between_any_two_steps() {
    restart_at_every_step(&[BROKERS[0]], 12, &[]);
}

#[test]
fn all_brokers_can_restart_between_any_two_steps() {
    restart_at_every_step(&BROKERS, 5, &[]);
}

#[test]
fn all_controllers_can_restart_between_any_two_steps() {
    restart_at_every_step(
        &VOTERS,
        15,
        &["from Joining", "from Seizing", "from ReadingAhead", "from Transferring", "from Undoing"],
    );
}
