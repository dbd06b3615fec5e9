//! With replication factor 3 and `min.insync.replicas=1`, two of three brokers die in turn. The last one has every acknowledged record, and
//! serves them with `sendfile`. When it dies too, an out-of-sync broker must not become the leader. In the end, all brokers return to their
//! former roles. The test runs in every metadata mode, and with `--long` on Apache Kafka 3.9.2. The partition descriptions after each step
//! must match the same snapshot in all of these runs.

use std::{path::Path, process::Command, time::Duration};

use kedge_harness::{
    SOON,
    cluster::{Cluster, Mode, Shape},
    load::{Library, Load},
    node::Node,
    tools::{run_tool, try_tool},
    topics::{
        PartitionLine, create_topic, describe, wait_for_full_isr, wait_for_partitions, wait_for_preferred_leaders,
    },
    wait_for,
};
use kedge_real_parts::{ManagedProcess, Properties, TestSite, skipped};

const TOPIC: &str = "load";
const RECORDS_PER_STEP: usize = 300;
/// A dead broker is noticed after its session (6 s); its partitions then need new leaders, its clients new metadata.
const FAILOVER: Duration = Duration::from_secs(90);
/// What this test allows for the ISR, and for leaders beside `leader.imbalance.check.interval.seconds` (5 here).
const ISR_RETURNS: Duration = Duration::from_secs(30);
const LEADERS_RETURN: Duration = Duration::from_secs(5 + 10);
/// The least part of the log that goes to its reader by `sendfile`.
const SENDFILE_SHARE: f64 = 0.95;

#[test]
fn in_zookeeper_mode() {
    on_kedge(Mode::ZooKeeper);
}

#[test]
fn in_kraft_mode() {
    on_kedge(Mode::KRaft);
}

#[test]
fn in_dual() {
    on_kedge(Mode::Dual);
}

/// The brokers do there what they do in KRaft mode: only the long run takes the time.
#[cfg(feature = "long")]
#[test]
fn in_final() {
    on_kedge(Mode::Final);
}

fn on_kedge(mode: Mode) {
    let site = TestSite::new(&format!("n_minus_one_{mode:?}")).unwrap().at_levels_of_kafka_3();
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 3 };
    let mut cluster = Cluster::start(&site, mode, shape, &Properties::new().with("min.insync.replicas", 1));
    // In one mode, the broker's counter is also compared with strace.
    let mut brokers: Vec<Node> = cluster.brokers.drain(..).map(Node::Kedge).collect();
    all_but_one_die(&site, &mut brokers, mode == Mode::ZooKeeper);
    cluster.brokers = brokers.into_iter().map(Node::into_kedge).collect();
    cluster.stop();
}

/// The control run.
#[cfg(feature = "long")]
mod apache {
    use kedge_harness::cluster::{CHROOT, broker_properties, with_all};
    use kedge_real_parts::{KafkaConfig, ZooKeeperEnsemble, ZooKeeperVersion};

    use super::*;

    #[test]
    fn on_apache_in_zookeeper_mode() {
        let site = TestSite::new("n_minus_one_apache").unwrap();
        let zookeeper = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_9_5).unwrap();
        let properties = broker_properties(3).with("min.insync.replicas", 1);
        let start = |broker_id| {
            let config = KafkaConfig::zookeeper_broker(&site, broker_id, &zookeeper.connect_string(CHROOT)).unwrap();
            Node::Apache(with_all(config, &properties).start().unwrap())
        };
        all_but_one_die(&site, &mut [1, 2, 3].map(start), true);
    }
}

/// Of three brokers, with ids from 1.
fn all_but_one_die(site: &TestSite, brokers: &mut [Node], with_strace: bool) {
    let bootstrap = brokers.iter().map(Node::bootstrap).collect::<Vec<_>>().join(",");
    create_topic(site, &bootstrap, TOPIC, 2, 3);
    let mut load = Load::new(site, &bootstrap, &[TOPIC.to_owned()]);
    load.add_producer(Library::Librdkafka, 200);
    // One group has three members, and the other has one. Each group must read every record.
    load.add_group(Library::Librdkafka, "queue", 3);
    load.add_group(Library::Librdkafka, "subscriber", 1);
    load.wait_for_more(RECORDS_PER_STEP, SOON);
    one_of_three_is_idle(site, &bootstrap);
    wait_for_full_isr(&bootstrap, TOPIC, SOON);
    let mut steps = vec![described("all live", &bootstrap)];

    // In ZooKeeper mode the first broker is the controller, which makes its death the harder one.
    let last = brokers[2].bootstrap();
    for (victim, left) in [(0, 2), (1, 1)] {
        brokers[victim].process().kill_hard();
        let what = format!("ISR of {left} and a leader after broker {} died", victim + 1);
        wait_for_partitions(&last, TOPIC, &what, FAILOVER, |it| it.leader.is_some() && it.isr.len() == left);
        steps.push(described(&format!("broker {} died", victim + 1), &last));
        load.wait_for_more(RECORDS_PER_STEP, SOON);
    }
    load.stop_producers(SOON);
    by_sendfile(site, &mut brokers[2], with_strace, || {
        assert_eq!(load.judge_log(&last, SOON).faults, [], "what the last broker has");
    });

    brokers[2].process().kill_hard();
    brokers[0].restart();
    stays_off_line(site, &brokers[0].bootstrap());
    steps.push(described("only the first is back", &brokers[0].bootstrap()));
    brokers[2].restart();
    brokers[1].restart();
    load.start_producers_again();
    wait_for_full_isr(&bootstrap, TOPIC, ISR_RETURNS);
    wait_for_preferred_leaders(&bootstrap, TOPIC, LEADERS_RETURN);
    load.wait_for_more(RECORDS_PER_STEP, SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
    steps.push(described("all are back", &bootstrap));
    insta::assert_snapshot!("transcript", steps.join("\n"));
}

/// A broker that is busy with a failover may miss one question.
fn partitions(bootstrap: &str) -> Vec<PartitionLine> {
    wait_for("answer about the topic", || describe(bootstrap, TOPIC))
}

/// A step of the transcript. Where replicas lie, and with it who leads, is drawn at random.
fn described(step: &str, bootstrap: &str) -> String {
    let partitions = partitions(bootstrap).into_iter().map(|mut line| {
        line.isr.sort_unstable();
        format!("\n  partition {} led: {}, ISR {:?}", line.partition, line.leader.is_some(), line.isr)
    });
    partitions.fold(step.to_owned(), |told, partition| told + &partition)
}

/// The queue's members on two partitions.
fn one_of_three_is_idle(site: &TestSite, bootstrap: &str) {
    wait_for("a queue of three members, one of them idle", || {
        let said = try_tool(site, bootstrap, "groups --describe --group queue --members").stdout;
        let members = said.lines().filter(|line| line.starts_with("queue "));
        let mut shares: Vec<&str> = members.filter_map(|line| line.split_whitespace().last()).collect();
        shares.sort_unstable();
        if shares == ["0", "1", "1"] { Ok(()) } else { Err(said) }
    });
}

/// The only running broker has fallen behind. Whether it is the controller or not, it leads new partitions, but none of which it lacks
/// records.
fn stays_off_line(site: &TestSite, only: &str) {
    let waits_for_the_last = |line: &PartitionLine| line.leader.is_none() && line.isr == [3];
    wait_for_partitions(only, TOPIC, "partitions off line", SOON, waits_for_the_last);
    run_tool(site, only, "topics --create --topic new --partitions 1 --replication-factor 1");
    wait_for_partitions(only, "new", "a leader of what is new", SOON, |line| line.leader == Some(1));
    let now = partitions(only);
    assert!(now.iter().all(waits_for_the_last), "an unclean election: {now:?}");
}

/// While `read` reads the whole log from a broker, it goes from the page cache to the socket.
fn by_sendfile(site: &TestSite, broker: &mut Node, with_strace: bool, read: impl FnOnce()) {
    let strace = if with_strace { Sendfiles::trace(site, broker.process().pid()) } else { None };
    let before = sendfile_bytes(broker);
    read();
    let counted = before.zip(sendfile_bytes(broker)).map(|(before, now)| now - before);
    // Compare with the log's size, not with all fetched bytes: empty responses to idle members add to those over time.
    let (seen, log) = (strace.map(Sendfiles::stop), log_bytes(broker.config().log_dir()));
    println!("by sendfile: {counted:?} bytes counted, {seen:?} seen by strace; the log has {log}");
    assert!(counted.into_iter().chain(seen).all(|bytes| bytes >= SENDFILE_SHARE * log));
    assert!(counted.zip(seen).is_none_or(|(counted, seen)| counted <= seen));
}

/// The bytes that the broker has sent with `sendfile`. Apache Kafka does not count them.
fn sendfile_bytes(broker: &Node) -> Option<f64> {
    let Node::Kedge(kedge) = broker else { return None };
    Some(kedge.metric("kedge_network_sendfile_bytes_total"))
}

/// What a reader of the whole topic is sent.
fn log_bytes(log_dir: &Path) -> f64 {
    let partitions = [0, 1].map(|partition| std::fs::read_dir(log_dir.join(format!("{TOPIC}-{partition}"))).unwrap());
    let files = partitions.into_iter().flatten().map(|file| file.unwrap());
    let segments = files.filter(|file| file.path().extension().is_some_and(|extension| extension == "log"));
    segments.map(|segment| segment.metadata().unwrap().len() as f64).sum()
}

/// Calls of `sendfile`, as the system sees them.
struct Sendfiles {
    strace: ManagedProcess,
}

impl Sendfiles {
    fn trace(site: &TestSite, pid: u32) -> Option<Sendfiles> {
        if Command::new("strace").arg("-V").output().is_err() {
            skipped("counting sendfile", "there is no strace here");
            return None;
        }
        let mut command = Command::new("strace");
        command.args(["-f", "-e", "trace=sendfile", "-p", &pid.to_string()]);
        let mut strace = ManagedProcess::spawn(site, "strace", command).unwrap();
        strace.wait_for_log_line(&["attached"], SOON).unwrap();
        Some(Sendfiles { strace })
    }

    /// Bytes sent since then.
    fn stop(mut self) -> f64 {
        self.strace.terminate_and_wait(SOON).unwrap();
        let calls = self.strace.log_lines(&["sendfile", " = "]).unwrap();
        // A failed call has no byte count.
        calls.iter().filter_map(|call| call.rsplit_once(" = ")?.1.parse::<f64>().ok()).filter(|sent| *sent > 0.0).sum()
    }
}
