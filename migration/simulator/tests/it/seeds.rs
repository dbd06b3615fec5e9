//! Random schedules, and bugs that are there on purpose.

use kedge_simulator::{
    Failure, PlantedBug, run, run_with_apache_brokers, run_with_partitions, run_with_restart, run_with_undo,
};

/// How many seeds the long form runs, and within how many a planted bug must be found.
const SEEDS: u64 = 200;
const SHORT_SEEDS_MIN: u64 = 3;

/// What the seeds have to come by; without it, that all of them end well would say little.
const WAYPOINTS: &[&str] = &[
    "Joining -> Staging",
    "Committing -> Settling",
    "-> GoingBack",
    "Standby -> ReadingAhead",
    "ReadingAhead -> Flushing",
    "-> Evening",
    "Standby -> Transferring",
    "-> Abandoning",
    "-> Final",
    "an open transaction is aborted",
    "does InheritClaim",
    "does Pad",
    "the commit is cut off",
    "the commit has no answer",
    "hears that it is deposed",
    "ZooKeeper is down",
    "takes /controller",
    "is fenced",
    "starts: Log",
    "starts: ZooKeeper",
    "starts: Wait",
    "Code(602)",
];

type Run = fn(u64, Option<PlantedBug>) -> Result<Vec<String>, Box<Failure>>;

#[test]
fn every_seed_ends_well() {
    all_end_well(run, SEEDS, WAYPOINTS);
}

#[test]
fn a_migration_survives_partitions_and_lost_zookeeper_requests() {
    let waypoints =
        ["no message arrives", "the network heals", "loses the ZooKeeper request", "-> GoingBack", "is fenced"];
    all_end_well(run_with_partitions, SEEDS / 4, &waypoints);
}

#[test]
fn apache_brokers_keep_their_logs_and_get_every_epoch() {
    let waypoints = [
        "pushes in epoch",
        "does ListPushes",
        "does Release",
        "does Transfer",
        "gets a late request",
        "rejects a stale request",
        "removes its log",
        "is fenced",
    ];
    all_end_well(run_with_apache_brokers, SEEDS / 4, &waypoints);
}

#[test]
fn a_finalized_migration_is_undone_and_rolled_back_under_faults() {
    let waypoints = [
        "is replaced by an empty one",
        "does Initialize",
        "Standby -> Undoing",
        "-> CancelingUndo",
        "Reopening -> Dual",
        "does Pad",
        "starts: Log",
    ];
    all_end_well(run_with_undo, SEEDS / 4, &waypoints);
}

#[test]
fn a_bug_in_the_pushes_is_found() {
    is_found(run_with_apache_brokers, PlantedBug::PushEpochIsNotRaised, "twice in epoch");
    is_found(run_with_apache_brokers, PlantedBug::UnansweredPushIsIgnored, "with outdated epochs");
}

#[test]
fn a_controller_that_returns_reports_no_write_of_its_successor_as_foreign() {
    run_with_partitions(204, None).unwrap_or_else(|failure| panic!("\n{failure}"));
}

/// `KEDGE_SIMULATOR_SEEDS` overrides the number of seeds. Without that and `KEDGE_LONG`, it stops when it has come by all waypoints.
fn all_end_well(run: Run, seeds: u64, waypoints: &[&str]) {
    let asked_seeds = std::env::var("KEDGE_SIMULATOR_SEEDS").ok().and_then(|seeds| seeds.parse().ok());
    let is_short = asked_seeds.is_none() && std::env::var_os("KEDGE_LONG").is_none();
    let mut missed: Vec<&str> = waypoints.to_vec();
    for seed in 0..asked_seeds.unwrap_or(seeds) {
        if is_short && seed >= SHORT_SEEDS_MIN && missed.is_empty() {
            break;
        }
        match run(seed, None) {
            Ok(trace) => missed.retain(|waypoint| !trace.iter().any(|line| line.contains(waypoint))),
            Err(failure) => panic!("\n{failure}"),
        }
    }
    assert!(missed.is_empty(), "no seed came by {missed:?}");
}

/// Replays the seed named in the environment, with its trace; seed 0 if none is.
#[test]
fn one_seed() {
    let seed = std::env::var("KEDGE_SIMULATOR_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(0);
    let kinds: [(&str, Run); 3] = [
        ("KEDGE_SIMULATOR_PARTITIONS", run_with_partitions),
        ("KEDGE_SIMULATOR_APACHE", run_with_apache_brokers),
        ("KEDGE_SIMULATOR_UNDO", run_with_undo),
    ];
    let run = kinds.into_iter().find(|(name, _)| std::env::var_os(name).is_some()).map_or(run as Run, |(_, run)| run);
    match run(seed, None) {
        Ok(trace) => println!("{}", trace.join("\n")),
        Err(failure) => panic!("{}\n{failure}", failure.trace.join("\n")),
    }
}

#[test]
fn the_same_seed_is_the_same_run() {
    for run in [run as Run, run_with_partitions, run_with_apache_brokers, run_with_undo] {
        let [first, second] = [0, 1].map(|_| run(7, None).expect("ends well"));
        assert_eq!(first, second);
    }
}

#[track_caller]
fn is_found(run: Run, bug: PlantedBug, symptom: &str) {
    let found = (0..SEEDS).find_map(|seed| run(seed, Some(bug)).err());
    let failure = found.unwrap_or_else(|| panic!("{bug:?} was not found by {SEEDS} seeds"));
    assert!(failure.problem.contains(symptom), "{bug:?} showed as {failure}");
}

#[test]
fn a_bug_in_the_driver_is_found() {
    // The bug needs a lost write to ZooKeeper, and these runs lose single requests.
    is_found(run_with_partitions, PlantedBug::DriverTrustsSilence, "lag is 0 and the stores differ");
}

#[test]
fn a_bug_in_the_store_s_plan_is_found() {
    is_found(run, PlantedBug::PlanLeavesConfigsOut, "differ");
}

#[test]
fn a_bug_in_the_switch_is_found() {
    is_found(run, PlantedBug::SwitchDoesNotWait, "cannot switch");
    is_found(run, PlantedBug::BootTrustsItsFile, "boots where nobody rules");
}

#[test]
fn a_bug_in_a_broker_s_start_is_found() {
    is_found(run, PlantedBug::RestartGoesUnnoticed, "in sync with a truncated log");
    is_found(run, PlantedBug::StartIgnoresSwitch, "does not come to its end");
}

/// One run for each place between two steps of the driver.
fn restarts(broker_ids: &[i32], bug: Option<PlantedBug>) -> impl Iterator<Item = Result<Vec<String>, Box<Failure>>> {
    let undisturbed = run_with_restart(&[], usize::MAX, None).expect("ends well");
    let works = undisturbed.iter().filter(|line| line.contains(" does ")).count();
    assert!(works > 30, "{undisturbed:#?}");
    (0..=works).map(move |after_works| run_with_restart(broker_ids, after_works, bug))
}

#[test]
fn brokers_can_restart_between_any_two_steps() {
    for broker_ids in [&[1][..], &[1, 2, 3]] {
        for (after_works, result) in restarts(broker_ids, None).enumerate() {
            if let Err(failure) = result {
                panic!("{}\n{broker_ids:?} after {after_works} works: {}", failure.trace.join("\n"), failure.problem);
            }
        }
    }
}

#[test]
fn an_inherited_role_is_found_in_a_migration_and_in_a_rollback() {
    let cases = [
        (PlantedBug::LogGivesOldRoles, "booted on ZooKeeper and inherits a role"),
        (PlantedBug::RollbackKeepsOldRoles, "booted on KRaft and inherits a role"),
    ];
    for (bug, symptom) in cases {
        let mut failures = restarts(&[1], Some(bug)).filter_map(Result::err);
        assert!(failures.any(|failure| failure.problem.contains(symptom)), "{bug:?} was not found");
    }
}
