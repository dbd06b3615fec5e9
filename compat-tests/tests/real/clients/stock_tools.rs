//! Stock tools and clients against one Kedge broker, in every metadata mode.

use std::path::Path;

use kedge_harness::{
    Kedge, SOON,
    cluster::{CHROOT, Cluster, Mode, Shape},
    load::Load,
    node_calls::ASK_TIMEOUT,
    requests,
    topics::{add_partitions, alter_topic_config, create_topic, delete_topic, list_topics, topic_configs},
    wait_for, wire,
};
use kedge_protocol::ErrorCode;
use kedge_real_parts::{JavaTool, KafkaConfig, KedgeProcess, Properties, TestSite};

const N_RECORDS: usize = 100;

/// One broker in that mode. In KRaft mode it is its own controller; a migrated cluster has a separate one.
fn one_node(site: &TestSite, mode: Mode) -> Cluster {
    if mode == Mode::KRaft {
        let node = Kedge::start(site, KafkaConfig::kraft_combined(site, 1).unwrap());
        return Cluster { site: site.clone(), mode, zookeeper: None, controllers: Vec::new(), brokers: vec![node] };
    }
    Cluster::start(site, mode, Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 1 }, &Properties::new())
}

#[test]
fn the_tools_of_apache_39_work_in_kraft_mode() {
    the_tools_of_apache_39_work(Mode::KRaft);
}

#[test]
fn the_tools_of_apache_39_work_in_zookeeper_mode() {
    the_tools_of_apache_39_work(Mode::ZooKeeper);
}

#[test]
fn the_tools_of_apache_39_work_in_dual() {
    the_tools_of_apache_39_work(Mode::Dual);
}

#[cfg(feature = "long")]
#[test]
fn the_tools_of_apache_39_work_in_final() {
    the_tools_of_apache_39_work(Mode::Final);
}

#[test]
fn nothing_is_lost_when_the_node_is_killed_under_load_in_kraft_mode() {
    nothing_is_lost_when_the_node_is_killed_under_load(Mode::KRaft);
}

#[test]
fn nothing_is_lost_when_the_node_is_killed_under_load_in_zookeeper_mode() {
    nothing_is_lost_when_the_node_is_killed_under_load(Mode::ZooKeeper);
}

fn the_tools_of_apache_39_work(mode: Mode) {
    let site = TestSite::new(&format!("tools_{mode:?}")).unwrap().at_levels_of_kafka_3();
    let mut cluster = one_node(&site, mode);
    let bootstrap = cluster.bootstrap();
    create_topic(&site, &bootstrap, "orders", 3, 1);

    let described = JavaTool::topics(&site, &bootstrap).args(["--describe", "--topic", "orders"]).run().unwrap();
    let described = described.success().unwrap();
    assert!(described.contains("PartitionCount: 3") && described.contains("Leader: 1"), "{described}");

    alter_topic_config(&site, &bootstrap, "orders", "retention.ms=3600000");
    let configs = topic_configs(&site, &bootstrap, "orders");
    assert!(configs.contains("retention.ms=3600000"), "{configs}");

    add_partitions(&site, &bootstrap, "orders", 5);

    let records: String = (0..N_RECORDS).map(|number| format!("record {number}\n")).collect();
    let producer = JavaTool::console_producer(&site, &bootstrap, "orders").args(["--producer-property", "acks=all"]);
    producer.input(records.clone()).run().unwrap().success().unwrap();
    let consume = ["--max-messages", "100", "--group", "readers"];
    let consumer = JavaTool::console_consumer(&site, &bootstrap, "orders").args(consume);
    let mut read: Vec<String> = consumer.run().unwrap().success().unwrap().lines().map(str::to_owned).collect();
    let mut sent: Vec<String> = records.lines().map(str::to_owned).collect();
    read.sort();
    sent.sort();
    assert_eq!(read, sent);

    let groups = JavaTool::consumer_groups(&site, &bootstrap).args(["--describe", "--group", "readers"]);
    let groups = groups.run().unwrap().success().unwrap();
    let lag_of = |line: &str| line.split_whitespace().nth(5).map(str::to_owned);
    let lags: Vec<String> = groups.lines().filter(|line| line.starts_with("readers")).filter_map(lag_of).collect();
    assert_eq!(lags.len(), 5, "{groups}");
    assert!(lags.iter().all(|lag| lag == "0"), "{groups}");

    if mode != Mode::KRaft {
        offsets_of_kafka_0_8(&cluster);
    }
    delete_topic(&site, &bootstrap, "orders");
    wait_for("no topic any more", || !list_topics(&site, &bootstrap).contains(&"orders".to_owned()));
    if mode != Mode::ZooKeeper {
        apache_describes_the_quorum(&site, &bootstrap);
    }
    cluster.stop();
    if mode == Mode::KRaft {
        apache_reads_the_metadata_log(&site, cluster.brokers[0].config.log_dir());
    }
}

/// Version 0 of OffsetCommit and OffsetFetch stores the offset in a znode in ZooKeeper mode, and is refused under a quorum.
fn offsets_of_kafka_0_8(cluster: &Cluster) {
    let address = cluster.brokers[0].bootstrap();
    let commit = |partition_index: i32, committed_offset: i64| {
        let request = requests::offset_commit("readers-of-2013", "orders", partition_index, committed_offset);
        ErrorCode(wire::call(&address, 0, &request, ASK_TIMEOUT).unwrap().topics[0].partitions[0].error_code)
    };
    let fetch = |partition_index: i32| {
        let request = requests::offset_fetch("readers-of-2013", "orders", &[partition_index]);
        let answer = wire::call(&address, 0, &request, ASK_TIMEOUT).unwrap();
        let partition = &answer.topics[0].partitions[0];
        (partition.committed_offset, ErrorCode(partition.error_code))
    };
    if cluster.mode != Mode::ZooKeeper {
        assert_eq!((commit(1, 7), fetch(1)), (ErrorCode::UNSUPPORTED_VERSION, (-1, ErrorCode::UNSUPPORTED_VERSION)));
        return;
    }
    assert_eq!(fetch(1), (-1, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION));
    for offset in [7, 42] {
        assert_eq!((commit(1, offset), fetch(1)), (ErrorCode::NONE, (offset, ErrorCode::NONE)));
    }
    assert_eq!(commit(99, 7), ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
    // Consumers of Kafka 0.8 read this znode directly.
    let path = format!("{CHROOT}/consumers/readers-of-2013/offsets/orders/1");
    assert_eq!(cluster.zookeeper.as_ref().unwrap().znode(&path).unwrap().as_deref(), Some("42"));
}

fn apache_describes_the_quorum(site: &TestSite, bootstrap: &str) {
    let quorum = JavaTool::metadata_quorum(site, bootstrap).args(["describe", "--status"]).run().unwrap();
    let quorum = quorum.success().unwrap();
    assert!(quorum.contains("LeaderId:") && quorum.contains("CurrentVoters:"), "{quorum}");
}

/// Apache's own decoder finds nothing wrong with the derived log, and in it what was done.
fn apache_reads_the_metadata_log(site: &TestSite, log_dir: &Path) {
    let segment = log_dir.join("__cluster_metadata-0/00000000000000000000.log").display().to_string();
    let dump = JavaTool::dump_log(site).args(["--cluster-metadata-decoder", "--files", &segment]).run().unwrap();
    let dump = dump.success().unwrap();
    for record in ["REGISTER_BROKER_RECORD", "TOPIC_RECORD", "PARTITION_RECORD", "REMOVE_TOPIC_RECORD", "CONFIG_RECORD"]
    {
        assert!(dump.contains(record), "{record} is not in the dump of the metadata log");
    }
    assert!(dump.lines().any(|line| line.contains("CONFIG_RECORD") && !line.contains("metadata.log.id")));
    assert!(!dump.contains("isvalid: false"), "a batch is not valid");
    let ours = KedgeProcess::run(site, ["dump-log", "--cluster-metadata-decoder", "--files", &segment], SOON).unwrap();
    assert!(ours.success().unwrap().contains("TOPIC_RECORD"));
}

fn nothing_is_lost_when_the_node_is_killed_under_load(mode: Mode) {
    let site = TestSite::new(&format!("one_killed_{mode:?}")).unwrap();
    let mut cluster = one_node(&site, mode);
    create_topic(&site, &cluster.bootstrap(), "load", 4, 1);
    let mut load = Load::start(&site, &cluster.bootstrap(), "load", 1, 200);
    load.wait_for_more(500, SOON);
    cluster.brokers[0].kill();
    cluster.brokers[0].restart();
    load.wait_for_more(500, SOON);
    // The page cache survives SIGKILL of a process, so even without a replica nothing that was acknowledged may be gone.
    let verdict = load.stop_and_judge(SOON);
    assert_eq!(verdict.faults, []);
}
