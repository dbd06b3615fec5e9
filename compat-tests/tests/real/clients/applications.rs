//! Compares Kedge with Apache Kafka in what applications need besides producing and consuming. The same requests get the same responses,
//! both sets of tools print the same, and MirrorMaker 2 copies each record between the two exactly once.

mod calls;

use kedge_harness::{
    Kedge, SOON,
    cluster::{Cluster, Mode, Shape},
    load::client_source,
    tools::{produce_lines, run_tool, try_tool},
    wait_for,
};
use kedge_real_parts::{
    ClassPath, JavaProgram, JavaTool, KafkaConfig, KafkaNode, Properties, TEST_CLUSTER_ID, TestSite, eventually,
};

const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(180);

fn both(site: &TestSite) -> (KafkaNode, Kedge) {
    let apache = KafkaConfig::kraft_combined(site, 1).unwrap().format_storage(TEST_CLUSTER_ID).unwrap();
    (apache.start().unwrap(), Kedge::start(site, KafkaConfig::kraft_combined(site, 1).unwrap()))
}

#[test]
fn the_same_requests_get_the_same_answers_and_tools_print_the_same() {
    let site = TestSite::new("applications_calls").unwrap();
    let (apache, node) = both(&site);
    let [of_apache, of_kedge] = [apache.bootstrap(), node.bootstrap()].map(|bootstrap| {
        for line in ["a --partitions 3", "b --config compression.type=lz4", "c --config cleanup.policy=compact"] {
            run_tool(&site, &bootstrap, &format!("topics --create --topic {line}"));
        }
        calls::transcript(&bootstrap)
    });
    insta::assert_snapshot!(of_apache);
    let differing: Vec<_> = of_apache.lines().zip(of_kedge.lines()).filter(|(apache, kedge)| apache != kedge).collect();
    assert_eq!((differing, of_kedge.lines().count()), (Vec::new(), of_apache.lines().count()));

    // Leave a transaction open that no coordinator knows of, which brokers before Kafka 3.6 allowed.
    let bootstrap = node.bootstrap();
    let unverified = "configs --alter --entity-type brokers --entity-default --add-config transaction.partition.verification.enable=false";
    run_tool(&site, &bootstrap, unverified);
    wait_for("an unverified record is taken", || calls::leave_hanging(&bootstrap));
    let file = site.directory().join("starts.json");
    let start = |topic: &str| format!(r#"{{"partitions": [{{"topic": "{topic}", "partition": 0, "offset": -1}}]}}"#);
    // The tools' messages differ after the name of the exception class.
    let to_class = |line: &str| line.split_inclusive("Exception: ").next().unwrap_or_default().to_owned();
    let compared = |tool: &str, class: &str, line: &str| {
        let java =
            JavaTool::new(&site, &format!("org.apache.kafka.tools.{class}")).args(["--bootstrap-server", &bootstrap]);
        let [mut java, mut ours] =
            [java.args(line.split(' ')).run().unwrap(), try_tool(&site, &bootstrap, &format!("{tool} {line}"))]
                .map(|output| output.success().unwrap().lines().map(to_class).collect::<Vec<_>>());
        java.sort();
        ours.sort();
        assert_eq!(ours, java, "{line}");
        ours.join("\n")
    };
    let transactions = |line: &str| compared("transactions", "TransactionsCommand", line);
    assert!(transactions("list").contains("CompleteAbort"));
    transactions("describe --transactional-id idle");
    transactions("describe-producers --topic a --partition 2");
    let find = "find-hanging --broker-id 1 --max-transaction-timeout 0";
    assert_eq!(transactions(find).lines().count(), 2);
    assert!(node.metric(r#"kafka_cluster_partition_laststableoffsetlag{topic="a",partition="2"}"#) > 0.0);
    run_tool(&site, &bootstrap, "transactions abort --topic a --partition 2 --start-offset 0");
    assert_eq!(run_tool(&site, &bootstrap, &format!("transactions {find}")).lines().count(), 1);
    for topic in ["b", "c"] {
        std::fs::write(&file, start(topic)).unwrap();
        compared("delete-records", "DeleteRecordsCommand", &format!("--offset-json-file {}", file.display()));
    }
}

#[test]
fn consoles_get_the_same_answers() {
    let site = TestSite::new("applications_consoles").unwrap().at_levels_of_kafka_3();
    let (apache, node) = both(&site);
    let program = JavaProgram::compile(&site, &client_source("Consoles.java")).unwrap();
    let [of_apache, of_kedge] = [apache.bootstrap(), node.bootstrap()]
        .map(|bootstrap| program.run(ClassPath::Kafka3_9_2, [bootstrap], SOON).unwrap().success().unwrap());
    insta::assert_snapshot!("consoles", of_apache);
    assert_eq!(of_kedge.lines().collect::<Vec<_>>(), of_apache.lines().collect::<Vec<_>>());
}

/// Its tasks are Connect's exactly-once sources: each generation fences the one before, and offsets are written in the transactions.
#[test]
fn mirror_maker_copies_each_record_once_from_apache_to_kedge_and_back() {
    let site = TestSite::new("applications_mirror").unwrap();
    let (apache, mut node) = both(&site);
    let clusters = [("apache", apache.bootstrap()), ("kedge", node.bootstrap())];
    let mut properties = Properties::new()
        .with("clusters", "apache, kedge")
        .with("topics", "orders")
        .with("dedicated.mode.enable.internal.rest", true)
        .with("listeners", format!("http://127.0.0.1:{}", site.next_port()))
        .with("sync.topic.acls.enabled", false)
        .with("emit.checkpoints.enabled", false)
        .with("emit.heartbeats.enabled", false)
        .with("replication.factor", 1);
    for topic in [
        "offset-syncs.topic",
        "checkpoints.topic",
        "heartbeats.topic",
        "offset.storage",
        "status.storage",
        "config.storage",
    ] {
        properties = properties.with(&format!("{topic}.replication.factor"), 1);
    }
    for ((name, bootstrap), (other, _)) in clusters.iter().zip(clusters.iter().rev()) {
        properties = properties
            .with(&format!("{name}.bootstrap.servers"), bootstrap)
            .with(&format!("{name}->{other}.enabled"), true)
            .with(&format!("{name}.exactly.once.source.support"), "enabled")
            .with(&format!("{name}.scheduled.rebalance.max.delay.ms"), 0)
            .with(&format!("{name}.offset.storage.partitions"), 2);
        run_tool(&site, bootstrap, "topics --create --topic orders");
    }
    let file = site.directory().join("mirror.properties");
    properties.write(&file).unwrap();
    let mirror =
        JavaTool::new(&site, "org.apache.kafka.connect.mirror.MirrorMaker").of_version(ClassPath::Applications3_9_2);
    let mirror = mirror.args([file.display().to_string()]);
    let mut sent = String::new();
    for round in 0..2 {
        let lines: String = (0..500).map(|number| format!("{round}:{number}\n")).collect();
        sent += &lines;
        clusters.iter().for_each(|(_, bootstrap)| produce_lines(&site, bootstrap, "--topic orders", &lines));
        let mut process = mirror.clone().spawn("mirror").unwrap();
        for ((name, _), (_, target)) in clusters.iter().zip(clusters.iter().rev()) {
            let count = sent.lines().count();
            let read = format!(
                "--topic {name}.orders --partition 0 --offset earliest --isolation-level read_committed --timeout-ms 1000 --max-messages {count}"
            );
            let copied = eventually(TIMEOUT, format!("{count} copies of {name}"), || {
                try_tool(&site, target, &format!("topics --describe --topic {name}.orders")).success().ok()?;
                Some(try_tool(&site, target, &format!("consume {read}")).stdout)
                    .filter(|copied| copied.lines().count() == count)
            });
            assert_eq!(copied.unwrap(), sent);
        }
        process.kill_hard();
        node.kill();
        node.restart();
    }
}

#[test]
fn a_static_member_of_streams_starts_again_without_a_rebalance_and_reads_from_its_rack() {
    let site = TestSite::new("applications_static").unwrap();
    let selector =
        Properties::new().with("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector");
    let mut cluster =
        Cluster::start(&site, Mode::KRaft, Shape { n_zookeeper_servers: 0, n_controllers: 1, n_brokers: 2 }, &selector);
    cluster.brokers[1].restart_with(|config| config.with("broker.rack", "near"));
    let bootstrap = cluster.bootstrap();
    run_tool(&site, &bootstrap, "topics --create --topic input --replica-assignment 1:2");
    let file = site.directory().join("static.properties");
    let state = site.directory().join("streams-state");
    let lines = format!(
        "bootstrap.servers={bootstrap}\nstate.dir={}\ngroup.instance.id=one\ninput.topic=input\nclient.rack=near\n",
        state.display()
    );
    std::fs::write(&file, lines).unwrap();
    let client = JavaTool::new(&site, "org.apache.kafka.streams.tests.StaticMemberTestClient")
        .of_version(ClassPath::Applications3_9_2);
    let client = client.args([file.display().to_string()]);
    let rebalances = || {
        cluster.brokers.iter().map(|it| it.process.log_lines(&["Preparing to rebalance"]).unwrap().len()).sum::<usize>()
    };
    let counts = ["first", "second"].map(|value| {
        produce_lines(&site, &bootstrap, "--topic input", &format!("{value}\n"));
        let mut process = client.clone().spawn(value).unwrap();
        process.wait_for_log_line(&[&format!("value={value}")], SOON).unwrap();
        process.terminate_and_wait(SOON).unwrap();
        rebalances()
    });
    assert!(counts[0] > 0 && counts[0] == counts[1], "{counts:?}");
    let sent = |broker: &Kedge| broker.metric("kafka_server_brokertopicmetrics_bytesout_total{topic=\"input\"}");
    assert!(sent(&cluster.brokers[0]) == 0.0 && sent(&cluster.brokers[1]) > 0.0, "the follower serves");
}
