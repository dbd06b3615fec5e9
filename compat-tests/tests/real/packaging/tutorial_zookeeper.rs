//! A typical tutorial for Kafka 2.0.0 and ZooKeeper 3.4.12 on three hosts, with Kedge in place of Kafka. Only the paths in its three files
//! are changed, and the tools are those of Kafka 2.0.0. The control run on Apache Kafka 2.0.0 must give the same transcript. Then the
//! cluster migrates to KRaft, and the last steps are repeated.
//!
//! Hosts are network namespaces with the tutorial's addresses. Where those are not permitted, the test uses ports of 127.0.0.1, and reports
//! the steps that it skips. The tutorial's `start.sh` starts one broker, and the others are started directly.

mod away;
mod tutorial;

use std::{
    process::Command,
    time::{Duration, Instant},
};

use kedge_harness::{SOON, requests, wait_for, wire};
use kedge_real_parts::{JavaTool, KedgeProcess, ManagedProcess, TestSite, skipped};
use tutorial::Tutorial;

use super::Product;

/// Keys of the master's file that are translated or have no effect: each is named once.
const KEYS_WITH_A_LINE: [&str; 10] = [
    "broker.id",
    "kafka.csv.metrics.dir",
    "kafka.csv.metrics.reporter.enabled",
    "kafka.metrics.polling.interval.secs",
    "kafka.metrics.reporters",
    "log.cleanup.interval.mins",
    "log.dirs",
    "num.io.threads",
    "num.network.threads",
    "port",
];
/// What Apache says while fewer brokers are up than the offsets topic has replicas.
const OFFSETS_TOPIC_REFUSED: &str =
    "Number of alive brokers '1' does not meet the required replication factor '3' for the offsets topic";
const TIMEOUT: Duration = Duration::from_secs(2);
/// Metadata as clients of 2.0 ask for it.
const METADATA_VERSION: i16 = 5;

#[test]
fn three_hosts_on_zookeeper_3_4_12_and_away_from_it() {
    let site = TestSite::new("tutorial_zookeeper").unwrap();
    let began = Instant::now();
    let lap = |what: &str| println!("{what} after {:.1} s", began.elapsed().as_secs_f64());
    let mut apache = Tutorial::begin(&site, Product::Apache);
    let expected = follow(&mut apache);
    if std::env::var_os("KEDGE_LONG").is_some() {
        flushes(&mut apache, Product::Apache);
    }
    drop(apache);
    lap("control run");

    let mut kedge = Tutorial::begin(&site, Product::Kedge);
    assert_eq!(follow(&mut kedge).join("\n"), expected.join("\n"));
    lap("tutorial");
    our_tool_with_the_old_flag(&kedge);
    lines_about_keys(&mut kedge);
    flushes(&mut kedge, Product::Kedge);
    lap("flushes");
    let _controllers = away::leave_zookeeper(&kedge);
    lap("away from ZooKeeper");
    kedge.stop_brokers();
    lap("stopped");
}

/// The tutorial's steps: what the tools said, and what is in ZooKeeper in the end.
fn follow(tutorial: &mut Tutorial) -> Vec<String> {
    tutorial.start_brokers(&[0]);
    let mut steps = topic_by_the_old_tool(tutorial);

    // Only one broker is running, and the offsets topic needs three.
    let mut consumer = tutorial.consumer("test");
    steps.push(tutorial.produce("test", "hello"));
    tutorial.broker(0).wait_for_log_line(&[OFFSETS_TOPIC_REFUSED], SOON).unwrap();
    std::thread::sleep(Duration::from_secs(3));
    assert_eq!(printed(&consumer), [""; 0]);

    tutorial.start_brokers(&[1, 2]);
    printed_lines(&consumer, &["hello"]);
    steps.push(tutorial.produce("test", "hello again"));
    printed_lines(&consumer, &["hello", "hello again"]);
    consumer.kill_hard();

    // Which broker leads what of the offsets topic is drawn at random.
    let described = tutorial.topics("--describe --topic __consumer_offsets");
    steps.extend(described.lines().take(2).map(str::to_owned));
    steps.extend(registered(tutorial));
    steps
}

/// What a console consumer has printed, without what its JVM logs.
fn printed(consumer: &ManagedProcess) -> Vec<String> {
    let lines = consumer.log_lines(&["hello"]).unwrap();
    lines.into_iter().filter(|line| line.starts_with("hello")).collect()
}

/// Waits until a console consumer has printed exactly that.
fn printed_lines(consumer: &ManagedProcess, wanted: &[&str]) {
    wait_for(format!("{wanted:?}"), || {
        let lines = printed(consumer);
        if lines == wanted { Ok(()) } else { Err(format!("{lines:?}")) }
    });
}

/// The tool writes a znode, and the partition can be used two seconds later at the latest.
fn topic_by_the_old_tool(tutorial: &Tutorial) -> Vec<String> {
    let created = tutorial.topics("--create --replication-factor 1 --partitions 1 --topic test");
    assert!(created.contains("Created topic \"test\"."), "{created}");
    let written = Instant::now();
    let host = tutorial.master();
    let address = tutorial.bootstrap();
    let request = requests::metadata("test");
    wait_for("a leader of test-0", || {
        let answer = host.run(|| wire::call(&address, METADATA_VERSION, &request, TIMEOUT)).unwrap()?;
        let leader = answer.topics.first().and_then(|topic| topic.partitions.first()).map(|it| it.leader_id);
        if leader == Some(1) { Ok(()) } else { Err(format!("{answer:?}")) }
    });
    assert!(written.elapsed() <= Duration::from_secs(2), "usable after {:?}", written.elapsed());
    vec![created, tutorial.topics("--list"), tutorial.topics("--describe --topic test")]
}

/// `kedge topics --zookeeper` says what the tool of 2.0.0 says, so that a machine without Java gets through the tutorial.
fn our_tool_with_the_old_flag(tutorial: &Tutorial) {
    let ours = |line: &str| {
        let mut command = Command::new(KedgeProcess::binary().unwrap());
        command.args(["topics", "--zookeeper", &tutorial.zookeeper_addresses.join(",")]).args(line.split(' '));
        let output = tutorial.master().command(command).output().unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        assert!(text(&output.stderr).contains("--bootstrap-server"), "{output:?}");
        format!("{line} -> {:?}\n{}", output.status.code(), text(&output.stdout))
    };
    let create = "--create --topic ours --partitions 1 --replication-factor 1";
    assert_eq!(ours(create), format!("{create} -> Some(0)\nCreated topic \"ours\".\n"));
    let again = ours(create);
    let exists = "Error while executing topic command : Topic 'ours' already exists";
    assert!(again.contains("-> Some(1)\n") && again.contains(exists), "{again}");
    for line in ["--list", "--describe --topic test|ours"] {
        assert_eq!(ours(line), tutorial.topics(line));
    }
    assert!(ours("--alter --topic ours --partitions 2").ends_with("Adding partitions succeeded!\n"));
    assert!(ours("--delete --topic ours").contains("-> Some(0)\nTopic ours is marked for deletion.\n"));
}

/// Topics, brokers and where each broker says it is: without `listeners`, by its host's name.
fn registered(tutorial: &Tutorial) -> Vec<String> {
    let mut commands = vec!["ls /brokers/topics", "ls /brokers/ids"];
    if tutorial.network.refused().is_none() {
        commands.extend(["get /brokers/ids/1", "get /brokers/ids/2", "get /brokers/ids/3"]);
    }
    let said = tutorial.shell(&commands);
    let lists = said.lines().filter(|line| line.starts_with('[') && line.ends_with(']')).map(str::to_owned);
    let documents = said.lines().filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok());
    let places = documents.filter(|document| document.is_object()).map(|document| {
        let fields = ["endpoints", "host", "port", "jmx_port", "listener_security_protocol_map"];
        fields.map(|field| document[field].to_string()).join(" ")
    });
    let registered: Vec<String> = lists.chain(places).collect();
    assert_eq!(registered.len(), commands.len(), "{said}");
    registered
}

/// One line for each key that is translated or has no effect, and no other; nothing is created for the metrics reporter.
fn lines_about_keys(tutorial: &mut Tutorial) {
    let keys = |process: &ManagedProcess| -> Vec<String> {
        let lines = process.log_lines(&["(kafka.server.KafkaConfig)"]).unwrap();
        let key = |line: &String| Some(line.split_once("] ")?.1.split_once(' ')?.1.split_once(':')?.0.to_owned());
        let mut keys: Vec<String> = lines.iter().filter_map(key).collect();
        keys.retain(|key| key != "kedge.admin.listen");
        keys.sort();
        keys
    };
    assert_eq!(keys(tutorial.broker(0)), KEYS_WITH_A_LINE);
    for slave in [1, 2] {
        assert_eq!(keys(tutorial.broker(slave)), ["port"]);
    }
    assert!(!tutorial.metrics_dir.exists());
}

/// `log.flush.interval.ms=1000` and `log.flush.interval.messages=10000`, as the master's file has them: strace counts.
fn flushes(tutorial: &mut Tutorial, product: Product) {
    if let Err(problem) = Command::new("strace").arg("-V").output() {
        return skipped("counting fsync", &format!("strace: {problem}"));
    }
    tutorial.topics("--create --replica-assignment 1 --topic flushed");
    let pid = tutorial.broker(0).pid().to_string();
    let trace = tutorial.site.directory().join("fsync");
    let mut command = Command::new("strace");
    command.args(["-f", "-y", "-e", "trace=fsync,fdatasync", "-p", &pid, "-o"]).arg(&trace);
    let mut strace = ManagedProcess::spawn(&tutorial.site, "strace", command).unwrap();
    let count = || {
        let text = std::fs::read_to_string(&trace).unwrap_or_default();
        text.lines().filter(|line| line.contains("flushed-0/") && line.contains(".log")).count()
    };
    let produce = |n_records: u32, throughput: i32| {
        let tool = JavaTool::new(&tutorial.site, "org.apache.kafka.tools.VerifiableProducer").on(&tutorial.master());
        let numbers =
            ["--max-messages", &n_records.to_string(), "--throughput", &throughput.to_string()].map(str::to_owned);
        let target = ["--bootstrap-server", &tutorial.bootstrap(), "--topic", "flushed"].map(str::to_owned);
        tool.args(target).args(numbers).run().unwrap().success().unwrap();
    };
    // Slow: by time. The first and the last second are only partly under load. Apache obeys `log.flush.interval.ms` only where
    // `log.flush.scheduler.interval.ms` is set too, and the tutorial's file does not: the control run has no such flush.
    produce(60, 10);
    if product == Product::Kedge {
        let flushed = || if count() >= 4 { Ok(()) } else { Err(format!("{} flushes", count())) };
        wait_for("a flush for each second", flushed);
    }
    // Fast: by count, beside those by time. What is over 10,000 with the batch that crosses it is not counted again.
    let slow = count();
    produce(60_000, -1);
    let flushed = || if count() >= slow + 5 { Ok(()) } else { Err(format!("{} after {slow}", count())) };
    wait_for("a flush for each 10,000 records", flushed);
    strace.kill_hard();
}
