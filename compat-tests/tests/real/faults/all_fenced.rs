//! Every broker is fenced, but still answers clients. `broker/api/src/handlers/metadata.rs` says why a broker then lists itself.

use kedge_harness::{
    SOON,
    cluster::{Cluster, Mode, Shape},
    load::client_source,
    requests,
    status::{StatusCommand, kinds},
    tools::produce_lines,
    topics::create_in_sync,
    wait_for, wire,
};
use kedge_real_parts::{KedgeProcess, ManagedProcess, Properties, Python, TestSite};

const TOPIC: &str = "orders";

#[test]
fn a_consumer_continues_after_all_brokers_were_fenced_and_no_restart_is_safe_meanwhile() {
    let site = TestSite::new("all_fenced").unwrap();
    let shape = Shape { n_zookeeper_servers: 0, n_controllers: 1, n_brokers: 1 };
    let mut cluster = Cluster::start(&site, Mode::KRaft, shape, &Properties::new());
    let bootstrap = cluster.bootstrap();
    create_in_sync(&bootstrap, TOPIC, (1, 1), &[]);
    let args = [&bootstrap, "classic", TOPIC, "topic.metadata.refresh.interval.ms=100", "debug=metadata"];
    let command = Python::command(&client_source("member.py"), args).unwrap();
    let mut consumer = ManagedProcess::spawn(&site, "consumer", command).unwrap();
    produce_lines(&site, &bootstrap, "--topic orders", "before\n");
    consumer.wait_for_log_line(&["read 0 0"], SOON).unwrap();

    // Its session expires, while it goes on fetching the metadata log.
    cluster.brokers[0].restart_with(|config| config.with("broker.heartbeat.interval.ms", 600_000));
    let leader_id =
        || wire::call(&bootstrap, 9, &requests::metadata(TOPIC), SOON).unwrap().topics[0].partitions[0].leader_id;
    wait_for("the fencing", || leader_id() == -1);
    let responses = || consumer.log_lines(&["Received metadata"]).unwrap().len();
    let before = responses();
    wait_for("Metadata responses for the consumer", || responses() > before + 5);
    let refusal =
        KedgeProcess::run(&site, ["migrate", "safe-to-restart", "1", "--bootstrap-server", &bootstrap], SOON).unwrap();
    assert!(refusal.status.code() == Some(4) && refusal.stderr.contains("all brokers are fenced"), "{refusal:?}");
    let status = StatusCommand::of_brokers(&site, &bootstrap).json();
    assert_eq!(kinds(&status), ["broker-fenced", "offline-partitions"], "{status}");

    cluster.brokers[0].restart_with(|config| config.with("broker.heartbeat.interval.ms", 500));
    produce_lines(&site, &bootstrap, "--topic orders", "after\n");
    consumer.wait_for_log_line(&["read 0 1"], SOON).unwrap();
}
