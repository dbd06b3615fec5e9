//! The offline conversion of one broker with many partitions, none of which has its topic ID on disk yet.

use std::{
    fs,
    time::{Duration, Instant},
};

use kedge_harness::{
    Kedge,
    benchmark::{Figure, System, grouped},
    cluster::{CHROOT, cluster_id},
    partitions::{TIMEOUT, Topics},
};
use kedge_real_parts::{KafkaConfig, KedgeProcess, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};

use super::{Case, Measure, Subject};
use crate::nodes::wait_for_controller;

pub(crate) const CASE: Case =
    Case { name: "offline", rounds: 1, systems: System::ONLY_KEDGE, measure: Measure::Anew(measure) };

const PARTITIONS: usize = 100_000;
const SAMPLE_INTERVAL: Duration = Duration::from_millis(10);

fn measure(subject: &Subject) -> Vec<Figure> {
    let site = &subject.site;
    let zookeeper = ZooKeeperEnsemble::start(site, 1, ZooKeeperVersion::V3_9_5).unwrap();
    let config = KafkaConfig::zookeeper_broker(site, 1, &zookeeper.connect_string(CHROOT)).unwrap();
    let topics = Topics::with_partitions(subject.part_of(PARTITIONS));
    let config = create_and_stop(site, config, &topics);

    let common = format!("--from {} --execute --cluster {}", config.write().unwrap().display(), cluster_id(&zookeeper));
    let voters = format!("--voters 1@127.0.0.1:{}", site.next_port());
    let (at_once, at_once_peak) = run(site, &format!("adopt {common} {voters} --write kraft.properties"));
    run(site, &format!("cancel {common}"));
    let (export, export_peak) = run(site, &format!("export {common} {voters} --bundle cluster.bundle"));
    let (adopt, adopt_peak) = run(site, &format!("adopt {common} --bundle cluster.bundle --write kraft.properties"));

    // The result must be a cluster that works.
    let _node = KedgeProcess::start(site, "converted", ["server", "kraft.properties"], site.directory()).unwrap();
    topics.wait_until_usable(&config.bootstrap());
    let words = grouped(topics.n_partitions());
    vec![
        Figure::less(format!("{words} partitions on one broker: `migrate offline adopt` without a bundle, s"), at_once),
        Figure::less("the same in two steps: `export`, s", export),
        Figure::less("and `adopt`, s", adopt),
        Figure::less("peak resident memory of these commands, MB", at_once_peak.max(export_peak).max(adopt_peak)),
    ]
}

/// Leaves the log directory as Kafka before 2.8 does.
fn create_and_stop(site: &TestSite, config: KafkaConfig, topics: &Topics) -> KafkaConfig {
    let mut broker = Kedge::start(site, config);
    let controller = wait_for_controller(&broker.bootstrap(), 1);
    topics.create(&controller, 1);
    topics.wait_until_usable(&controller);
    assert!(broker.process.terminate_and_wait(TIMEOUT).unwrap().success());
    let log_dir = broker.config.log_dir();
    for name in &topics.names {
        for partition in 0..topics.partitions {
            fs::remove_file(log_dir.join(format!("{name}-{partition}/partition.metadata"))).unwrap();
        }
    }
    rustix::fs::syncfs(fs::File::open(log_dir).unwrap()).unwrap();
    broker.config
}

/// Runs a command, and returns its time in seconds and its peak resident memory in megabytes.
fn run(site: &TestSite, line: &str) -> (f64, f64) {
    let began = Instant::now();
    let args = ["migrate", "offline"].into_iter().chain(line.split(' '));
    let mut process = KedgeProcess::start(site, "offline", args, site.directory()).unwrap();
    let mut peak_kibibytes = 0.0;
    while process.is_running() {
        assert!(began.elapsed() < TIMEOUT, "{line} did not end");
        // The kernel's high-water mark. A process that has just exited has none.
        let status = fs::read_to_string(format!("/proc/{}/status", process.pid())).unwrap();
        if let Some(value) = status.lines().find_map(|line| line.strip_prefix("VmHWM:")) {
            peak_kibibytes = value.trim_end_matches("kB").trim().parse().unwrap();
        }
        std::thread::sleep(SAMPLE_INTERVAL);
    }
    assert!(process.exit_status().unwrap().success(), "{line} failed");
    (began.elapsed().as_secs_f64(), peak_kibibytes * 1024.0 / 1e6)
}
