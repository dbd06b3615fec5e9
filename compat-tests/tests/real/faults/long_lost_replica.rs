//! The same losses of the last in-sync replica under Kedge and Apache Kafka, for the table in `docs/durability.md`.

use std::fs;

use kedge_harness::{Kedge, SOON, cluster::{short_sessions, with_all}, load::Load, oracle::Fault, recovery::{TOPIC, segment, write_records}, topics::{create_in_sync, wait_for_full_isr, wait_for_partitions}};
use kedge_real_parts::{ClassPath, KafkaConfig, KedgeProcess, ManagedProcess, TEST_CLUSTER_ID, TestSite};

#[derive(Clone, Copy, Debug)]
pub(super) enum Program {
    Kedge,
    Apache(ClassPath),
}

#[derive(Clone, Copy, Debug)]
enum Failure {
    EmptyDisk,
    HalfOfTheLogAfterAKill,
    NoPartitionAfterACleanShutdown,
}

impl Program {
    pub(super) fn is_kedge(self) -> bool {
        matches!(self, Program::Kedge)
    }

    pub(super) fn format_and_start(self, site: &TestSite, configs: &[KafkaConfig]) -> Vec<ManagedProcess> {
        configs.iter().for_each(|config| self.format(site, config));
        self.start(site, configs)
    }

    fn format(self, site: &TestSite, config: &KafkaConfig) {
        match self {
            Program::Kedge => Kedge::format(site, config, TEST_CLUSTER_ID, &[]),
            Program::Apache(it) => drop(config.clone().with_version(it).format_storage(TEST_CLUSTER_ID).unwrap()),
        }
    }

    /// Returns when all these nodes are ready.
    pub(super) fn start(self, site: &TestSite, configs: &[KafkaConfig]) -> Vec<ManagedProcess> {
        let spawn = |config: &KafkaConfig| match self {
            Program::Kedge => KedgeProcess::start_server(site, config).unwrap(),
            Program::Apache(version) => config.clone().with_version(version).spawn().unwrap(),
        };
        let mut processes: Vec<_> = configs.iter().map(spawn).collect();
        for (process, config) in processes.iter_mut().zip(configs) {
            let is_broker = config.properties().get("process.roles") == Some("broker");
            process.wait_for_log_line(&[if is_broker { "Kafka Server started" } else { "started" }], SOON).unwrap();
        }
        processes
    }
}

/// Brokers 1, 2 and 3, and then their controller.
pub(super) fn brokers_and_controller(site: &TestSite) -> Vec<KafkaConfig> {
    let properties = short_sessions().with("min.insync.replicas", 2).with("controlled.shutdown.enable", true);
    let controller = KafkaConfig::kraft_controllers(site, &[3000]).unwrap().remove(0);
    let brokers = [1, 2, 3].map(|id| KafkaConfig::kraft_broker(site, id, controller.voters()).unwrap());
    brokers.into_iter().chain([controller]).map(|it| with_all(it, &properties)).collect()
}

/// Leaves broker 1 as the last in-sync replica.
pub(super) fn stop_brokers_3_and_2(processes: &mut [ManagedProcess], bootstrap: &str) {
    for isr_size in [2, 1] {
        processes[isr_size].terminate_and_wait(SOON).unwrap();
        wait_for_partitions(bootstrap, TOPIC, "a smaller ISR", SOON, |it| it.isr.len() == isr_size);
    }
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
