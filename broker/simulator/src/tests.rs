//! Seeded runs of the data path, and the planted bugs that they have to find.

mod cluster;
mod faults;
mod scripts;

use std::{collections::BTreeSet, fmt::Debug, io::Write, thread};

use kedge_metadata_store::planted::PlantedBug;
use parking_lot::Mutex;

use crate::world::{Failure, How, run};

/// How many seeds the long form runs, and within how many a planted bug must be found.
const SEEDS: u64 = 200;
const SHORT_SEEDS: u64 = 4;
/// Seeds of the transaction simulation that have found a bug. They always run.
const TRANSACTION_REGRESSION_SEEDS: [u64; 2] = [64, 75];

/// Parts of trace lines, each of which some seed must produce. Without them, it would say little that all seeds pass.
const WAYPOINTS: &[&str] = &[
    "controller 101 is active",
    "led uncleanly",
    "led by -1",
    "ISR [1]",
    "truncated",
    "dropped a duplicate",
    "Hang(",
    "Cut(",
];

/// `KEDGE_SIMULATOR_SEEDS` if it is set, else `long` with `KEDGE_LONG`, else `short`.
pub(crate) fn seed_count(short: u64, long: u64) -> u64 {
    let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
    match variable("KEDGE_SIMULATOR_SEEDS") {
        Some(count) => count.parse().expect("KEDGE_SIMULATOR_SEEDS is a number"),
        None if variable("KEDGE_LONG").is_some() => long,
        None => short,
    }
}

/// Whether a test without seeds takes its long form.
fn is_long() -> bool {
    seed_count(0, 1) > 0
}

#[test]
fn no_acknowledged_record_is_lost_under_random_faults() {
    all_seeds_pass(How::default(), 0..seed_count(SHORT_SEEDS, SEEDS), WAYPOINTS);
}

#[test]
fn every_transaction_ends_as_its_producer_was_told() {
    let waypoints =
        ["is committed", "is aborted", "is fenced", "dies in a transaction", "meets Some(INVALID_TXN_STATE"];
    let seeds = (0..seed_count(SHORT_SEEDS, SEEDS)).chain(TRANSACTION_REGRESSION_SEEDS);
    all_seeds_pass(How { has_transactions: true, ..How::default() }, seeds, &waypoints);
}

/// The race of `docs/decisions/transactions.md#consequences`.
#[test]
fn a_late_end_txn_ends_the_next_transaction_only_before_version_2() {
    let how = How { has_transactions: true, has_kafka_4: true, ..How::default() };
    let waypoints = ["is committed", "is aborted", "a late EndTxn meets Some(PRODUCER_FENCED"];
    all_seeds_pass(how, 0..seed_count(3, SEEDS), &waypoints);
    let failure = run(0, How { has_late_requests: true, ..how }).expect_err("the race").problem;
    assert!(failure.contains("teller-1") || failure.contains("teller-3"), "{failure}");
}

#[test]
fn eligible_leader_replicas_cost_no_acknowledged_record() {
    let how = How { has_kafka_4: true, ..How::default() };
    let of_data_loss = How { has_data_loss: true, has_partitions: true, ..how };
    for how in [How { has_power_loss: true, ..how }, How { has_moves: true, ..how }, of_data_loss] {
        all_seeds_pass(how, 0..seed_count(1, SEEDS), &[]);
    }
}

fn with_share_group() -> How {
    How { has_kafka_4: true, has_share_group: true, ..How::default() }
}

#[test]
fn a_share_group_gets_every_record_until_it_is_accepted() {
    let how = with_share_group();
    let kinds = [
        How { has_partitions: true, ..how },
        How { has_disk_faults: true, ..how },
        How { has_file_faults: true, ..how },
        How { has_data_loss: true, ..how },
        How { has_moves: true, ..how },
    ];
    all_seeds_pass(how, 0..seed_count(2, SEEDS / 4), &["an acknowledgement for"]);
    for how in kinds {
        all_seeds_pass(how, 0..seed_count(0, SEEDS / 8), &[]);
    }
}

#[test]
fn bugs_in_share_partitions_are_found() {
    is_found_in(with_share_group(), PlantedBug::AcceptanceIsNotWaitedFor, "after its acceptance", 0);
    is_found_in(with_share_group(), PlantedBug::LocksExpireEarly, "is locked twice", 0);
    is_found_in(with_share_group(), PlantedBug::LoadSkipsRecordsInFlight, "is not delivered", 0);
}

#[test]
fn pipelined_requests_keep_their_order_and_are_written_once() {
    let waypoints = ["has idempotent-pipelined", "fails behind a failed batch", "truncated", "dropped a duplicate"];
    for has_partitions in [false, true] {
        let how = How { has_pipelining: true, has_partitions, ..How::default() };
        all_seeds_pass(how, 0..seed_count(4, SEEDS / 2), &waypoints);
    }
}

#[test]
fn a_power_loss_of_one_broker_costs_no_acknowledged_record() {
    let waypoints = ["lost unsynced records", "led by -1"];
    all_seeds_pass(How { has_power_loss: true, ..How::default() }, 0..seed_count(SHORT_SEEDS, 64), &waypoints);
}

#[test]
fn a_loss_of_one_brokers_data_costs_no_acknowledged_record() {
    let waypoints = ["PowerLoss(", "LoseDisk(", "FlipBits("];
    for is_on_zookeeper in [false, true] {
        let how = How { has_data_loss: true, has_partitions: true, is_on_zookeeper, ..How::default() };
        // In these seeds, the damage follows a clean shutdown and a truncation.
        let regression_seed = if is_on_zookeeper { 69 } else { 105 };
        all_seeds_pass(how, (0..seed_count(SHORT_SEEDS, SEEDS)).chain([regression_seed]), &waypoints);
        let how = How { has_data_loss: true, has_transactions: true, is_on_zookeeper, ..How::default() };
        all_seeds_pass(how, 0..seed_count(4, SEEDS / 2), &[]);
    }
}

#[test]
fn damage_in_different_places_on_every_broker_is_repaired() {
    for (is_on_zookeeper, has_moves) in [(false, false), (true, false), (false, true)] {
        let how = How { has_damage: true, has_partitions: true, is_on_zookeeper, has_moves, ..How::default() };
        all_seeds_pass(how, 0..seed_count(4, SEEDS / 2), &["repaired a segment"]);
    }
}

#[test]
fn a_fault_in_any_file_costs_no_record_and_gives_no_wrong_one() {
    for (is_on_zookeeper, has_transactions) in [(false, false), (true, false), (false, true), (true, true)] {
        let how = How { has_any_file_fault: true, is_on_zookeeper, has_transactions, ..How::default() };
        let first = u64::from(is_on_zookeeper) * 1_000 + u64::from(has_transactions) * 2_000;
        all_seeds_pass(how, first..first + seed_count(1, SEEDS / 2), &["the fault "]);
    }
}

#[test]
fn a_harmed_replica_that_leads_without_a_comparison_is_found() {
    is_found_in(How { has_any_file_fault: true, ..How::default() }, PlantedBug::LogsAreNotCompared, "-", 0);
}

#[test]
fn a_repair_that_gives_up_is_found() {
    is_found_in(How { has_damage: true, ..How::default() }, PlantedBug::RepairGivesUp, "records are removed", 0);
}

#[test]
fn a_replica_that_leads_without_a_comparison_is_found() {
    for is_on_zookeeper in [false, true] {
        let how = How { has_data_loss: true, is_on_zookeeper, ..How::default() };
        is_found_in(how, PlantedBug::LogsAreNotCompared, "orders-", 3);
    }
}

#[test]
fn a_last_replica_that_does_not_sync_before_a_power_loss_is_found() {
    is_found_in(How { has_power_loss: true, ..How::default() }, PlantedBug::LastReplicaDoesNotSync, "orders-", 0);
}

fn all_seeds_pass(how: How, seeds: impl Iterator<Item = u64>, waypoints: &[&str]) {
    let seeds = Mutex::new(seeds.collect::<BTreeSet<_>>());
    let next_seed = || seeds.lock().pop_first();
    let missed = Mutex::new(waypoints.to_vec());
    let worker = || {
        while let Some(seed) = next_seed() {
            let trace = run(seed, how)?;
            missed.lock().retain(|waypoint| !trace.iter().any(|line| line.contains(waypoint)));
        }
        Ok(())
    };
    thread::scope(|scope| {
        let workers: Vec<_> = (0..2).map(|_| scope.spawn(worker)).collect();
        for ended in workers.into_iter().map(|worker| worker.join().unwrap()) {
            ended.unwrap_or_else(|failure: Box<Failure>| panic!("\n{failure}"));
        }
    });
    let missed = missed.into_inner();
    assert!(missed.is_empty(), "no seed has reached {missed:?}");
}

#[test]
fn nothing_is_lost_while_replicas_come_and_go() {
    for seed in 0..seed_count(SHORT_SEEDS, 30) {
        run(seed, How { has_moves: true, ..How::default() }).unwrap_or_else(|failure| panic!("\n{failure}"));
    }
}

/// Replays the seed named in the environment, with its trace; seed 0 if none is. [`How::switches`] selects the kind of run.
#[test]
fn one_seed() {
    let seed = std::env::var("KEDGE_SIMULATOR_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(0);
    let mut how = How { is_told: true, ..How::default() };
    for (variable, is_on) in how.switches() {
        *is_on = std::env::var_os(variable).is_some();
    }
    match run(seed, how) {
        Ok(trace) => println!("{}", trace.join("\n")),
        Err(failure) => panic!("{}\n{failure}", failure.trace.join("\n")),
    }
}

#[test]
fn the_same_seed_is_the_same_run() {
    replays(7, How::default());
}

fn replays(seed: u64, how: How) {
    is_exact(|| run(seed, How { is_told: true, ..how }).expect("the seed passes"));
}

/// Compares the traces of two runs. They run at the same time, so that each disturbs whatever the other shares with the test process.
fn is_exact(run: impl Fn() -> Vec<String> + Sync) {
    let [first, second] = thread::scope(|scope| [0, 1].map(|_| scope.spawn(&run)).map(|it| it.join().unwrap()));
    let parted = first.iter().zip(&second).position(|(first, second)| first != second);
    if let Some(line) = parted {
        let from = line.saturating_sub(10);
        panic!("{}\n\nand then\n\n{}", first[from..=line].join("\n"), second[line]);
    }
    assert_eq!(first.len(), second.len());
}

#[track_caller]
fn is_found(bug: PlantedBug, symptom: &str) {
    is_found_in(How::default(), bug, symptom, 0);
}

#[track_caller]
fn is_found_in(how: How, bug: PlantedBug, symptom: &str, first_seed: u64) {
    search(How { bug: Some(bug), ..how }, bug, symptom, first_seed);
}

/// Tries all seeds, starting at `first_seed`. Set that to the reported seed to shorten the search.
#[track_caller]
fn search(how: How, bug: impl Debug, symptom: &str, first_seed: u64) {
    let shows = |seed: &u64| run(*seed, how).is_err_and(|failure| failure.problem.contains(symptom));
    let Some(seed) = (first_seed..SEEDS).chain(0..first_seed).find(shows) else {
        panic!("{bug:?} did not show as {symptom:?} in {SEEDS} seeds");
    };
    // Written directly, because the test harness hides what a passing test prints.
    let line = format!("{bug:?} was found by seed {seed}\n");
    std::io::stderr().write_all(line.as_bytes()).expect("stderr is writable");
}

#[test]
fn a_leader_that_commits_alone_is_found() {
    is_found(PlantedBug::LeaderAloneCommits, "which 1 brokers have");
}

#[test]
fn an_acknowledgement_below_min_isr_is_found() {
    is_found(PlantedBug::AcknowledgesBelowMinIsr, "which 1 brokers have");
}

#[test]
fn a_leader_that_shrinks_its_isr_alone_is_found() {
    is_found(PlantedBug::LeaderShrinksAlone, "events-0");
}

#[test]
fn a_follower_that_keeps_its_tail_is_found() {
    is_found(PlantedBug::FollowerKeepsItsTail, "differs on brokers");
}

#[test]
fn groups_that_are_read_in_part_are_found() {
    is_found(PlantedBug::GroupsAreReadInPart, "and is told");
}

#[test]
fn mistakes_in_transactions_are_found() {
    for (bug, symptom, first_seed) in [
        (PlantedBug::NobodyVerifies, "teller-", 3),
        (PlantedBug::PendingOffsetsAreNotLoaded, "and is told", 32),
        (PlantedBug::FailedWriteStaysPending, "does not come to rest", 1),
        (PlantedBug::UnseenIsDeleted, "teller-", 5),
        (PlantedBug::MarkerIsNotWaitedFor, "teller-", 49),
    ] {
        is_found_in(How { has_transactions: true, ..How::default() }, bug, symptom, first_seed);
    }
}
