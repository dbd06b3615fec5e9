//! Compares Kedge with Apache Kafka in what applications need besides producing and consuming. The same requests get the same responses,
//! both sets of tools print the same, and MirrorMaker 2 copies each record between the two exactly once.

mod calls;

use kedge_harness::{
    Kedge, SOON,
    cluster::{Cluster, Mode, Shape, with_all},
    load::client_source,
};
use kedge_real_parts::{
    ClassPath, JavaProgram, JavaTool, KafkaConfig, KafkaNode, KedgeProcess, Properties, TEST_CLUSTER_ID, TestSite,
    ToolOutput, eventually,
};

const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(180);

fn both(site: &TestSite) -> (KafkaNode, Kedge) {
    let apache = KafkaConfig::kraft_combined(site, 1).unwrap().format_storage(TEST_CLUSTER_ID).unwrap();
    (apache.start().unwrap(), Kedge::start(site, KafkaConfig::kraft_combined(site, 1).unwrap()))
}

fn kedge(site: &TestSite, tool: &str, bootstrap: &str, line: &str) -> ToolOutput {
    KedgeProcess::run(site, [tool, "--bootstrap-server", bootstrap].into_iter().chain(line.split(' ')), SOON).unwrap()
}

fn produce(site: &TestSite, bootstrap: &str, topic: &str, lines: &str) {
    let binary = KedgeProcess::binary().unwrap();
    site.shell(&format!("{} produce --bootstrap-server {bootstrap} --topic {topic}", binary.display()), lines)
        .unwrap()
        .success()
        .unwrap();
}

#[test]
fn the_same_requests_get_the_same_answers_and_tools_print_the_same() {
    let site = TestSite::new("applications_calls").unwrap();
    let (apache, node) = both(&site);
    let [of_apache, of_kedge] = [apache.bootstrap(), node.bootstrap()].map(|bootstrap| {
        for line in ["a --partitions 3", "b --config compression.type=lz4", "c --config cleanup.policy=compact"] {
            kedge(&site, "topics", &bootstrap, &format!("--create --topic {line}")).success().unwrap();
        }
        calls::transcript(&bootstrap)
    });
    insta::assert_snapshot!(of_apache);
    let differing: Vec<_> = of_apache.lines().zip(of_kedge.lines()).filter(|(apache, kedge)| apache != kedge).collect();
    assert_eq!((differing, of_kedge.lines().count()), (Vec::new(), of_apache.lines().count()));

    // A transaction that no coordinator knows of, as brokers before Kafka 3.6 let them come about.
    let bootstrap = node.bootstrap();
    let unverified =
        "--alter --entity-type brokers --entity-default --add-config transaction.partition.verification.enable=false";
    kedge(&site, "configs", &bootstrap, unverified).success().unwrap();
    eventually(SOON, "an unverified record is taken", || calls::leave_hanging(&bootstrap)).unwrap();
    let file = site.directory().join("starts.json");
    let start = |topic: &str| format!(r#"{{"partitions": [{{"topic": "{topic}", "partition": 0, "offset": -1}}]}}"#);
    // Behind the class of an error each has its own words.
    let to_class = |line: &str| line.split_inclusive("Exception: ").next().unwrap_or_default().to_owned();
    let compared = |tool: &str, class: &str, line: &str| {
        let java =
            JavaTool::new(&site, &format!("org.apache.kafka.tools.{class}")).args(["--bootstrap-server", &bootstrap]);
        let [mut java, mut ours] = [java.args(line.split(' ')).run().unwrap(), kedge(&site, tool, &bootstrap, line)]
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
    kedge(&site, "transactions", &bootstrap, "abort --topic a --partition 2 --start-offset 0").success().unwrap();
    assert_eq!(kedge(&site, "transactions", &bootstrap, find).success().unwrap().lines().count(), 1);
    for topic in ["b", "c"] {
        std::fs::write(&file, start(topic)).unwrap();
        compared("delete-records", "DeleteRecordsCommand", &format!("--offset-json-file {}", file.display()));
    }
}

#[test]
fn consoles_get_the_same_answers() {
    let site = TestSite::new("applications_consoles").unwrap();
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
        kedge(&site, "topics", bootstrap, "--create --topic orders").success().unwrap();
    }
    let file = site.directory().join("mirror.properties");
    std::fs::write(&file, properties.iter().map(|(key, value)| format!("{key}={value}\n")).collect::<String>())
        .unwrap();
    let mirror =
        JavaTool::new(&site, "org.apache.kafka.connect.mirror.MirrorMaker").of_version(ClassPath::Applications3_9_2);
    let mirror = mirror.args([file.display().to_string()]);
    let mut sent = String::new();
    for round in 0..2 {
        let lines: String = (0..500).map(|number| format!("{round}:{number}\n")).collect();
        sent += &lines;
        clusters.iter().for_each(|(_, bootstrap)| produce(&site, bootstrap, "orders", &lines));
        let mut process = mirror.clone().spawn("mirror").unwrap();
        for ((name, _), (_, target)) in clusters.iter().zip(clusters.iter().rev()) {
            let count = sent.lines().count();
            let read = format!(
                "--topic {name}.orders --partition 0 --offset earliest --isolation-level read_committed --timeout-ms 1000 --max-messages {count}"
            );
            let copied = eventually(TIMEOUT, format!("{count} copies of {name}"), || {
                kedge(&site, "topics", target, &format!("--describe --topic {name}.orders")).success().ok()?;
                Some(kedge(&site, "consume", target, &read).stdout).filter(|copied| copied.lines().count() == count)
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
    let near = &mut cluster.brokers[1];
    near.stop();
    near.config = with_all(near.config.clone(), &Properties::new().with("broker.rack", "near"));
    near.restart();
    let bootstrap = cluster.bootstrap();
    kedge(&site, "topics", &bootstrap, "--create --topic input --replica-assignment 1:2").success().unwrap();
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
        produce(&site, &bootstrap, "input", &format!("{value}\n"));
        let mut process = client.clone().spawn(value).unwrap();
        process.wait_for_log_line(&[&format!("value={value}")], SOON).unwrap();
        process.terminate_and_wait(SOON).unwrap();
        rebalances()
    });
    assert!(counts[0] > 0 && counts[0] == counts[1], "{counts:?}");
    let sent = |broker: &Kedge| broker.metric("kafka_server_brokertopicmetrics_bytesout_total{topic=\"input\"}");
    assert!(sent(&cluster.brokers[0]) == 0.0 && sent(&cluster.brokers[1]) > 0.0, "the follower serves");
}
