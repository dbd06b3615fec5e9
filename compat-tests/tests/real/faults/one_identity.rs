//! Only one process may have a broker ID. The cases are a second process on a copy of the broker's volume, a replaced process that was only
//! paused and resumes, and a killed broker that restarts at another address.

use std::{path::PathBuf, process::Command};

use kedge_harness::{
    SOON,
    cluster::{Cluster, Mode, Shape},
    load::Load,
    topics::{create_topic, wait_for_full_isr},
};
use kedge_real_parts::{KafkaConfig, KedgeProcess, ManagedProcess, Properties, TestSite};

const TOPIC: &str = "orders";

/// The first broker once more, on a copy of its log directory as it is now.
fn start_twin(cluster: &Cluster, name: &str) -> (ManagedProcess, KafkaConfig) {
    let (site, config) = (&cluster.site, &cluster.brokers[0].config);
    let copy: PathBuf = site.directory().join(name);
    // Files may go meanwhile.
    Command::new("cp").arg("-r").arg(config.log_dir()).arg(&copy).status().unwrap();
    let twin = moved(site, config).with("log.dirs", copy.display());
    let file = twin.write().unwrap().display().to_string();
    (KedgeProcess::start(site, name, ["server", &file], site.directory()).unwrap(), twin)
}

/// The same broker under another address.
fn moved(site: &TestSite, config: &KafkaConfig) -> KafkaConfig {
    let [listener, admin] = [site.next_port(), site.next_port()].map(|port| format!("127.0.0.1:{port}"));
    config.clone().with("listeners", format!("PLAINTEXT://{listener}")).with("kedge.admin.listen", admin)
}

fn one_of_two_stays(mode: Mode) {
    let site = TestSite::new(&format!("one_identity_{mode:?}")).unwrap();
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 3 };
    let extra = Properties::new().with("min.insync.replicas", 2).with("initial.broker.registration.timeout.ms", 10_000);
    let mut cluster = Cluster::start(&site, mode, shape, &extra);
    // The first is the one that there are two of.
    let bootstrap = kedge_harness::bootstrap_of(&cluster.brokers[1..]);
    create_topic(&site, &bootstrap, TOPIC, 6, 3);
    let mut load = Load::start(&site, &bootstrap, TOPIC, 1, 200);
    load.wait_for_more(500, SOON);

    // As long as the first lives, the second is not let in, and ends.
    let (mut twin, _) = start_twin(&cluster, "twin");
    assert!(!twin.wait_for_exit(SOON).unwrap().success());
    assert!(twin.log_lines(&["Kafka Server started"]).unwrap().is_empty());
    load.wait_for_more(500, SOON);
    assert!(cluster.brokers[0].process.is_running());

    // The first was cut off and is replaced; when it is back it finds itself fenced.
    cluster.brokers[0].process.pause();
    let (mut successor, config) = start_twin(&cluster, "successor");
    successor.wait_for_log_line(&["Kafka Server started"], SOON).unwrap();
    wait_for_full_isr(&bootstrap, TOPIC, SOON);
    cluster.brokers[0].process.resume();
    load.wait_for_more(500, SOON);
    cluster.brokers[0].kill();

    // Killed, and back at another address.
    successor.kill_hard();
    cluster.brokers[0].config = moved(&site, &config);
    cluster.brokers[0].restart();
    wait_for_full_isr(&bootstrap, TOPIC, SOON);
    load.wait_for_more(500, SOON);
    load.stop_and_judge(SOON);
    cluster.stop();
}

#[test]
fn on_a_quorum() {
    one_of_two_stays(Mode::KRaft);
}

#[test]
fn on_zookeeper() {
    one_of_two_stays(Mode::ZooKeeper);
}
