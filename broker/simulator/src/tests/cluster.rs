//! Runs of a whole cluster with real controllers, and the bugs that they have to find.
//!
//! A run takes seconds, so by default each scenario runs one seed: one that fails if the scenario's bug is planted.

use std::io::Write;

use kedge_metadata_store::planted::PlantedBug;

use super::{SEEDS, is_exact, seed_count};
use crate::cluster::{Problem, Scenario, run};

const QUORUM_SEED: u64 = 4;
const PARTITION_SEED: u64 = 30;
const RESTART_SEED: u64 = 32;
const LONG_SEED_COUNT: u64 = 40;

/// With `KEDGE_SIMULATOR_SEED`, runs only that seed, and prints its trace with the nodes' log.
fn all_end_well(scenario: Scenario, default_seed: u64, waypoint: &str) {
    let run_or_panic = |seed, has_log| {
        run(seed, scenario, None, has_log).unwrap_or_else(|failure| {
            let trace = failure.trace.join("\n");
            panic!("\n{trace}\n{failure}\nreplay: run this test with KEDGE_SIMULATOR_SEED={seed}")
        })
    };
    if let Ok(seed) = std::env::var("KEDGE_SIMULATOR_SEED") {
        let seed = seed.parse().expect("KEDGE_SIMULATOR_SEED is a number");
        return println!("{}", run_or_panic(seed, true).join("\n"));
    }
    let more_seeds = (0..seed_count(0, LONG_SEED_COUNT)).filter(|seed| *seed != default_seed);
    let traces: Vec<_> = more_seeds.chain([default_seed]).flat_map(|seed| run_or_panic(seed, false)).collect();
    assert!(traces.iter().any(|line| line.contains(waypoint)), "no seed came by {waypoint:?}");
}

/// Tries all seeds, starting at `first_seed`. Set that to the reported seed to shorten the search.
#[track_caller]
fn is_found(scenario: Scenario, bug: PlantedBug, first_seed: u64, is_symptom: fn(&[Problem]) -> bool) {
    let seeds = (first_seed..SEEDS).chain(0..first_seed);
    let mut failures = seeds.filter_map(|seed| run(seed, scenario, Some(bug), false).err());
    let Some(failure) = failures.find(|failure| is_symptom(&failure.problems)) else {
        panic!("{bug:?} was not found by {SEEDS} seeds");
    };
    // Written directly, because the test harness hides what a passing test prints.
    let line = format!("{bug:?} was found by {failure}\n");
    std::io::stderr().write_all(line.as_bytes()).expect("stderr is writable");
}

#[test]
fn a_seed_replays_with_real_controllers() {
    let others = [Scenario::QuorumPartitions, Scenario::RollbackWithPartitions];
    let more = (0..seed_count(0, 4)).flat_map(|seed| others.map(|scenario| (seed, scenario)));
    for (seed, scenario) in more.chain([(RESTART_SEED, Scenario::RollbackWithRestarts)]) {
        is_exact(|| run(seed, scenario, None, true).unwrap_or_else(|failure| panic!("{failure}")));
    }
}

#[test]
fn brokers_follow_the_leader_of_a_partitioned_quorum() {
    all_end_well(Scenario::QuorumPartitions, QUORUM_SEED, "stops leading");
}

#[test]
fn a_leader_that_keeps_the_brokers_without_a_majority_is_found() {
    is_found(Scenario::QuorumPartitions, PlantedBug::LeaderNeverResigns, QUORUM_SEED, |problems| {
        matches!(problems, [Problem::LeaderWithoutMajority { .. }, Problem::BrokerMissesLeader { .. }])
    });
}

#[test]
fn brokers_that_are_cut_off_during_a_rollback_catch_up() {
    all_end_well(Scenario::RollbackWithPartitions, PARTITION_SEED, "follows the log under a ZooKeeper controller");
}

#[test]
fn a_push_that_is_lost_after_a_rollback_is_found() {
    is_found(Scenario::RollbackWithPartitions, PlantedBug::EarlyPushIsRefused, PARTITION_SEED, |problems| {
        matches!(problems, [Problem::StaleMetadata { .. }])
    });
}

#[test]
fn a_rollback_survives_restarts_of_brokers() {
    all_end_well(Scenario::RollbackWithRestarts, RESTART_SEED, "brokers [1, 2, 3] restart");
}

#[test]
fn a_start_that_blocks_a_rollback_is_found() {
    is_found(Scenario::RollbackWithRestarts, PlantedBug::ListenersWaitForRegistration, RESTART_SEED, |problems| {
        problems == [Problem::RollbackHangs]
    });
}
