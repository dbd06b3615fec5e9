//! The same losses of the last in-sync replica under Kedge and Apache Kafka, for the table in `docs/durability.md`.

use std::fs;

use kedge_harness::{
    SOON,
    disk_faults::{brokers_and_controller, stop_brokers_3_and_2},
    load::Load,
    node::Program,
    oracle::Fault,
    recovery::{TOPIC, segment, write_records},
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
    let configs = brokers_and_controller(&site);
    let mut processes = program.format_and_start(&site, &configs);
    let last = &configs[0];
    let bootstrap = last.bootstrap();
    create_in_sync(&bootstrap, TOPIC, (1, 3), &[]);
    let mut load = write_records(Load::separate(&site, &bootstrap, TOPIC));
    stop_brokers_3_and_2(&mut processes, &bootstrap);

    let path = segment(last, TOPIC, 0).unwrap();
    match failure {
        Failure::EmptyDisk => {
            processes[0].kill_hard();
            fs::remove_dir_all(last.log_dir()).unwrap();
            program.format(&site, last);
        }
        Failure::HalfOfTheLogAfterAKill => {
            processes[0].kill_hard();
            let bytes = fs::read(&path).unwrap();
            fs::write(&path, &bytes[..bytes.len() / 2]).unwrap();
        }
        Failure::NoPartitionAfterACleanShutdown => {
            processes[0].terminate_and_wait(SOON).unwrap();
            fs::remove_dir_all(path.parent().unwrap()).unwrap();
        }
    }
    processes.extend(program.start(&site, &configs[..1]));
    processes.extend(program.start(&site, &configs[1..3]));
    wait_for_full_isr(&bootstrap, TOPIC, SOON);
    let verdict = load.judge_log(&bootstrap, SOON);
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
