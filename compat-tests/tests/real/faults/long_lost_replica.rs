//! The same losses of the last in-sync replica under Kedge and Apache Kafka, for the table in `docs/durability.md`.
//!
//! The schedules have no workload, so that both programs get the same. `lost_replica.rs` has such losses under the workload.

use kedge_harness::{
    SOON,
    chaos::{
        comparisons::{self, TOPIC, stop_brokers_3_and_2},
        fixed::*,
        schedule::Action::*,
    },
    node::Program,
    oracle::Fault,
    topics::{create_in_sync, wait_for_full_isr},
};
use kedge_real_parts::{ClassPath, TestSite};

#[derive(Clone, Copy, Debug)]
enum Failure {
    EmptyDisk,
    HalfOfTheLogAfterAKill,
    NoPartitionAfterACleanShutdown,
}

/// Brokers 3 and 2 stop, broker 1 loses records and starts, and then the others start. Returns whether acknowledged records are gone.
fn loses_records(program: Program, failure: Failure) -> bool {
    let site = TestSite::new("lost_replica_compared").unwrap();
    let verdict = comparisons::cluster(&site, program).without_workload().run(|run| {
        let last = run.address(BROKER_1);
        create_in_sync(&last, TOPIC, (1, 3), &[]);
        let mut load = run.produce(TOPIC);
        stop_brokers_3_and_2(run, TOPIC);
        match failure {
            Failure::EmptyDisk => run.apply(ReplaceDisks(BROKER_1)),
            Failure::HalfOfTheLogAfterAKill => run.apply(ShortenLogs(BROKER_1)),
            Failure::NoPartitionAfterACleanShutdown => run.apply_all([Stop(BROKER_1), EraseLogs(BROKER_1)]),
        }
        run.start_and_wait(&[BROKER_1]);
        run.start_and_wait(&[BROKER_2, BROKER_3]);
        wait_for_full_isr(&last, TOPIC, SOON);
        load.judge_log(&last, SOON)
    });
    let verdict = verdict.expect("it needs no permission");
    let n_lost = verdict.faults.iter().filter(|fault| matches!(fault, Fault::Lost(..))).count();
    println!("{program:?}, {failure:?}: {n_lost} of {} acknowledged records are lost", verdict.acknowledged);
    !verdict.faults.is_empty()
}

fn losses(program: Program) -> [bool; 3] {
    [Failure::EmptyDisk, Failure::HalfOfTheLogAfterAKill, Failure::NoPartitionAfterACleanShutdown]
        .map(|failure| loses_records(program, failure))
}

#[test]
fn kedge_loses_nothing() {
    assert_eq!(losses(Program::Kedge), [false; 3]);
}

#[test]
fn apache_kafka_3_9_always_loses_records() {
    assert_eq!(losses(Program::Apache(ClassPath::Kafka3_9_2)), [true; 3]);
}

#[test]
fn apache_kafka_4_4_loses_records_only_after_a_clean_shutdown() {
    assert_eq!(losses(Program::Apache(ClassPath::Kafka4_4_0)), [false, false, true]);
}
