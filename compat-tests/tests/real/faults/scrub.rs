//! `kedge scrub` on real brokers whose logs are damaged while they run.

use std::fs;

use kedge_harness::{
    Kedge, SOON,
    cluster::{Cluster, Mode, Shape},
    recovery::{PARTITIONS, TOPIC, assert_recovered, flip, segment, start_load},
    requests,
    status::{StatusCommand, node},
    tools::try_balance,
    topics::{create_on_brokers, wait_for_full_isr, wait_for_partitions},
    wait_for, wire,
};
use kedge_protocol::{
    ErrorCode,
    batch::{BatchBuilder, BatchIter},
    wire::Records,
};
use kedge_real_parts::{KedgeProcess, Properties, TestSite, ToolOutput};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 3 };
/// Bytes of a batch: in its offset, in its length, and in its first record.
const BYTES: [u64; 3] = [6, 10, 66];

fn scrub(cluster: &Cluster, flags: &[&str]) -> ToolOutput {
    let bootstrap = cluster.bootstrap();
    KedgeProcess::run(&cluster.site, [&["scrub", "--bootstrap-server", &bootstrap], flags].concat(), SOON).unwrap()
}

/// Previews the loss in partition 0, which must leave the damage, and then accepts it with the flags that the preview names.
fn accept_loss(cluster: &Cluster, topic: &str) -> String {
    let flags = ["--topic", topic, "--partition", "0", "--accept-loss"];
    let preview = scrub(cluster, &flags);
    assert!(preview.exit_code() == Some(1) && preview.stdout.contains(" is damaged:\n"), "{preview:?}");
    let confirmation = preview.stdout.lines().find_map(|line| line.split_once("To remove them, add: ")).unwrap().1;
    scrub(cluster, &Vec::from_iter(flags.into_iter().chain(confirmation.split(' ')))).success().unwrap()
}

/// Every replica is damaged in another batch, under load.
fn every_replica_is_repaired(cluster: &mut Cluster) {
    let load = start_load(cluster);
    for (index, broker) in cluster.brokers.iter().enumerate() {
        for partition in 0..PARTITIONS {
            flip(
                &segment(&broker.config, TOPIC, partition).unwrap(),
                3 + index,
                BYTES[(index + partition as usize) % 3],
            );
        }
    }
    let report = scrub(cluster, &[]).success().unwrap();
    let repaired: Vec<&str> = report
        .lines()
        .filter(|line| line.starts_with(char::is_numeric))
        .map(|line| line.split_whitespace().nth(4).unwrap())
        .collect();
    assert_eq!((repaired, report.lines().last()), (vec!["3"; 3], Some("No damage is left.")), "{report}");
    assert!(report.contains(&format!("{TOPIC}-0 on broker 1 was repaired (segments: 1).")), "{report}");
    for broker in &cluster.brokers {
        assert_eq!(broker.metric("kedge_log_repaired_segments_total"), 3.0);
        wait_for("no damaged replica", || broker.metric("kedge_log_damaged_replicas") == 0.0);
    }
    assert_recovered(cluster, load);
}

fn fetch(broker: &Kedge, topic: &str, offset: i64) -> ErrorCode {
    let response = wire::call(&broker.bootstrap(), 11, &requests::fetch(topic, 0, offset, 1 << 20), SOON).unwrap();
    ErrorCode(response.responses.iter().next().unwrap().partitions[0].error_code)
}

/// A topic on these brokers with ten batches of this size.
fn create_and_fill(cluster: &Cluster, topic: &str, replicas: &[i32], value_bytes: usize) {
    create_on_brokers(&cluster.bootstrap(), topic, replicas, &[("retention.ms", "-1")]);
    wait_for_full_isr(&cluster.bootstrap(), topic, SOON);
    let mut batch = BatchBuilder::new(0);
    batch.append(1, None, Some(&vec![b'v'; value_bytes]), &[]);
    let request = requests::produce(topic, 0, &batch.build(), 30_000);
    let leader = cluster.brokers[replicas[0] as usize - 1].bootstrap();
    for _ in 0..10 {
        wait_for("a record", || {
            wire::call(&leader, 9, &request, SOON).unwrap().responses[0].partition_responses[0].error_code == 0
        });
    }
}

/// The repair takes two seconds at the configured rate, and another replica leads meanwhile.
fn a_damaged_leader_is_replaced(cluster: &Cluster) {
    create_and_fill(cluster, "large", &[1, 2], 800_000);
    flip(&segment(&cluster.brokers[0].config, "large", 0).unwrap(), 4, 66);
    scrub(cluster, &["--topic", "large", "--broker-list", "1"]).success().unwrap();
    wait_for_partitions(&cluster.bootstrap(), "large", "another leader", SOON, |it| {
        it.leader == Some(2) && it.isr.len() == 2
    });
}

/// No scrub is started, so the fetch itself has to find the damage.
fn a_consumer_gets_only_intact_batches(cluster: &Cluster, bytes: &[u64]) {
    for &byte in bytes {
        let topic = &format!("byte-{byte}");
        create_and_fill(cluster, topic, &[1, 2], 100);
        let broker = &cluster.brokers[0];
        let path = segment(&broker.config, topic, 0).unwrap();
        let intact = fs::read(&path).unwrap();
        flip(&path, 4, byte);
        wait_for("all records", || {
            let response = wire::call(&broker.bootstrap(), 11, &requests::fetch(topic, 0, 0, 1 << 20), SOON).unwrap();
            let partition = &response.responses.iter().next().unwrap().partitions[0];
            let Some(Records::Bytes(records)) = &partition.records else { panic!("{partition:?}") };
            assert_ne!(ErrorCode(partition.error_code), ErrorCode::CORRUPT_MESSAGE, "{topic}");
            assert!(intact.starts_with(records), "{topic}");
            records.len() == intact.len()
        });
    }
}

fn shrink_to_broker_2(cluster: &Cluster) {
    let plan = cluster.brokers[0].config.log_dir().with_file_name("shrinking.json");
    fs::write(&plan, r#"{"version":1,"partitions":[{"topic":"shrinking","partition":0,"replicas":[2]}]}"#).unwrap();
    let bootstrap = cluster.bootstrap();
    let reassign =
        ["reassign", "--bootstrap-server", &bootstrap, "--execute", "--reassignment-json-file", plan.to_str().unwrap()];
    KedgeProcess::run(&cluster.site, reassign, SOON).unwrap().success().unwrap();
}

fn a_reassignment_keeps_the_intact_copy(cluster: &mut Cluster) {
    create_and_fill(cluster, "shrinking", &[1, 2], 100);
    let path = segment(&cluster.brokers[1].config, "shrinking", 0).unwrap();
    let intact = fs::read(&path).unwrap();
    flip(&path, 4, 66);
    shrink_to_broker_2(cluster);
    cluster.brokers[0]
        .process
        .wait_for_log_line(&["deleting the log of a removed replica", "shrinking-0"], SOON)
        .unwrap();
    assert!(fs::read(&path).unwrap() == intact);
}

fn a_single_replica_loses_only_the_damaged_batch(cluster: &mut Cluster) {
    create_and_fill(cluster, "single", &[3], 100);
    flip(&segment(&cluster.brokers[2].config, "single", 0).unwrap(), 4, 66);
    let output = scrub(cluster, &["--topic", "single"]);
    assert!(output.stdout.contains("single-0 on broker 3 is damaged:\n  offset 4: "), "{}", output.stdout);
    assert!(output.success().is_err());
    let status = StatusCommand::of_brokers(&cluster.site, &cluster.bootstrap()).wait_for_problem("damage", "single-0");
    assert!(status["health"] == "critical" && node(&status, 3)["broker"]["scrub"]["last_ms"].is_number(), "{status}");
    let described = scrub(cluster, &["--describe"]).stdout;
    assert!(
        described.lines().any(|it| it.starts_with("Last scrub on broker 3: ") && it.contains(" UTC (")),
        "{described}"
    );
    cluster.brokers[2].kill();
    cluster.brokers[2].restart();
    let broker = &cluster.brokers[2];
    wait_for("the error", || fetch(broker, "single", 4) == ErrorCode::CORRUPT_MESSAGE);
    assert_eq!([3, 5].map(|offset| fetch(broker, "single", offset)), [ErrorCode::NONE; 2]);
    let report = accept_loss(cluster, "single");
    assert!(report.contains("another replica had:\n  single-0 on broker 3, offset 4: the stored CRC"), "{report}");
    assert!(!report.contains("was repaired"), "{report}");
    let left = fs::read(segment(&broker.config, "single", 0).unwrap()).unwrap();
    let offsets: Vec<i64> = BatchIter::new(&left).map(|batch| batch.unwrap().header.base_offset).collect();
    assert_eq!((offsets, fetch(broker, "single", 4)), (vec![0, 1, 2, 3, 5, 6, 7, 8, 9], ErrorCode::NONE));
}

fn scrubs_and_repairs(name: &str, mode: Mode) {
    let site = TestSite::new(name).unwrap();
    // The controller would otherwise give a leadership back before the test has seen it move.
    let properties = Properties::new().with("auto.leader.rebalance.enable", false);
    let properties = properties.with("kedge.scrub.max.bytes.per.second", 4_000_000);
    // The consumers of the load do not check CRCs, and may reach a damaged batch before the scrub does.
    let properties = properties.with("kedge.fetch.check.crcs", true);
    let mut cluster = Cluster::start(&site, mode, SHAPE, &properties);
    every_replica_is_repaired(&mut cluster);
    a_consumer_gets_only_intact_batches(&cluster, &BYTES);
    a_damaged_leader_is_replaced(&cluster);
    a_reassignment_keeps_the_intact_copy(&mut cluster);
    a_single_replica_loses_only_the_damaged_batch(&mut cluster);
}

#[test]
fn a_fetch_checks_offsets_and_lengths_by_default() {
    let site = TestSite::new("scrub_on_fetch").unwrap();
    let cluster = Cluster::start(&site, Mode::KRaft, SHAPE, &Properties::new());
    a_consumer_gets_only_intact_batches(&cluster, &[6, 7, 10, 11]);
}

/// Both replicas have the same damage, so the leader cannot release the removed log by itself.
#[test]
fn a_drained_broker_is_not_safe_to_remove_while_it_keeps_a_log() {
    for mode in [Mode::KRaft, Mode::ZooKeeper] {
        let site = TestSite::new("scrub_drain").unwrap();
        // The test must not depend on this machine's free disk space.
        let cluster =
            Cluster::start(&site, mode, SHAPE, &Properties::new().with("kedge.balance.disk.max.percent", 100));
        create_and_fill(&cluster, "shrinking", &[1, 2], 100);
        cluster.brokers[..2].iter().for_each(|it| flip(&segment(&it.config, "shrinking", 0).unwrap(), 4, 66));
        shrink_to_broker_2(&cluster);
        let balance = |line: &str| try_balance(&site, &cluster.bootstrap(), line).success().unwrap();
        balance("start --drain 1");
        wait_for("the kept log", || {
            let status = balance("status");
            assert!(!status.contains("safe to remove"), "{status}");
            status.contains("still keeps 1 log")
        });
        assert!(scrub(&cluster, &[]).success().is_err());
        accept_loss(&cluster, "shrinking");
        wait_for("its deletion", || balance("status").contains("empty: safe to remove"));
    }
}

#[test]
fn in_kraft_mode() {
    scrubs_and_repairs("scrub_kraft", Mode::KRaft);
}

#[test]
fn on_zookeeper() {
    scrubs_and_repairs("scrub_zookeeper", Mode::ZooKeeper);
}

#[cfg(feature = "long")]
#[test]
fn in_dual() {
    scrubs_and_repairs("scrub_dual", Mode::Dual);
}
