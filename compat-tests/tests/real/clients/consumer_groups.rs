//! The consumer protocol (KIP-848). Kedge answers heartbeats as the new coordinator of Apache Kafka 3.9 does, and that coordinator can load
//! Kedge's records. Real consumers also switch a group to this protocol and back while they read.

mod calls;

use std::collections::BTreeSet;

use kedge_harness::{
    Kedge, SOON,
    cluster::{Shape, broker_properties},
    load::client_source,
    migration::MigrationCluster,
    recovery::segment,
    tools::{produce_lines, run_tool, try_tool},
    topics::all_in_sync,
    wait_for,
};
use kedge_real_parts::{JavaTool, KafkaConfig, ManagedProcess, Python, TEST_CLUSTER_ID, TestSite};

const LET_IN: &str = "upgrade --feature group.version=1";

fn wait_until_let_in(site: &TestSite, address: &str) {
    let described = || run_tool(site, address, "features describe");
    wait_for("group.version is 1", || described().contains("FinalizedVersionLevel: 1\t"));
}

#[test]
fn the_same_heartbeats_get_the_same_answers_and_apache_loads_the_records() {
    let site = TestSite::new("consumer_groups_calls").unwrap().at_levels_of_kafka_3();
    let config = (KafkaConfig::kraft_combined(&site, 1).unwrap())
        .with("group.coordinator.rebalance.protocols", "classic,consumer")
        .with("group.consumer.migration.policy", "bidirectional");
    let mut apache = config.clone().format_storage(TEST_CLUSTER_ID).unwrap().start().unwrap();
    let mut node = Kedge::start(&site, KafkaConfig::kraft_combined(&site, 1).unwrap());
    let java = |line: &str| {
        let tool = JavaTool::new(&site, "org.apache.kafka.tools.FeatureCommand");
        tool.args(["--bootstrap-server", &node.bootstrap()]).args(line.split(' ')).run().unwrap().success().unwrap()
    };
    assert_eq!(java(LET_IN), run_tool(&site, &node.bootstrap(), &format!("features {LET_IN}")));
    wait_until_let_in(&site, &node.bootstrap());
    let levels =
        |text: String| text.lines().map(|line| line.split("\tEpoch").next().unwrap().to_owned()).collect::<Vec<_>>();
    // The tool of Kafka 3.9 has no name for the highest level.
    let own = run_tool(&site, &node.bootstrap(), "features describe").replace("4.4-IV2", "UNKNOWN 33");
    assert_eq!(levels(java("describe")), levels(own));

    let [of_apache, of_kedge] = [apache.bootstrap(), node.bootstrap()].map(|bootstrap| {
        run_tool(&site, &bootstrap, "topics --create --topic t --partitions 4");
        calls::transcript(&bootstrap)
    });
    insta::assert_snapshot!(of_apache);
    let differing: Vec<_> = of_apache.lines().zip(of_kedge.lines()).filter(|(apache, kedge)| apache != kedge).collect();
    assert_eq!((differing, of_kedge.lines().count()), (Vec::new(), of_apache.lines().count()));

    // Swap the two nodes' segments of `__consumer_offsets`.
    let before = calls::described(&node.bootstrap());
    apache.kill();
    node.kill();
    let segments = [&config, &node.config].map(|config| segment(config, "__consumer_offsets", 0).unwrap());
    let bytes = segments.each_ref().map(|segment| std::fs::read(segment).unwrap());
    segments.iter().zip(bytes.iter().rev()).for_each(|(segment, bytes)| std::fs::write(segment, bytes).unwrap());
    apache.restart().unwrap();
    node.restart();
    assert_eq!([calls::described(&apache.bootstrap()), calls::described(&node.bootstrap())], [before.clone(), before]);
}

/// The consumers of the group `readers`, and the topic `orders` with its six partitions.
struct Readers {
    site: TestSite,
    bootstrap: String,
    /// Also those that have left.
    all: Vec<ManagedProcess>,
    produced_count: usize,
}

impl Readers {
    fn join(&mut self, line: &str) {
        let args = [self.bootstrap.as_str()].into_iter().chain(line.split(' '));
        let command = Python::command(&client_source("member.py"), args).unwrap();
        self.all.push(ManagedProcess::spawn(&self.site, &format!("member-{}", self.all.len()), command).unwrap());
    }

    fn leave(&mut self, index: usize) {
        self.all[index].terminate_and_wait(SOON).unwrap();
    }

    fn groups(&self, line: &str) -> String {
        run_tool(&self.site, &self.bootstrap, &format!("groups {line}"))
    }

    /// Waits until the group is of that type and its members have equal shares; then more records come, and each is read once and committed.
    fn settle(&mut self, group_type: &str, members_count: usize) {
        wait_for("equal shares", || {
            let (listed, members) =
                (self.groups("--list --type --state"), self.groups("--describe --group readers --members"));
            let share = (6 / members_count).to_string();
            let equal = members.lines().filter(|line| line.split_whitespace().last() == Some(&share)).count();
            let is_settled = listed.split_whitespace().skip(3).eq(["readers", group_type, "Stable"]);
            if is_settled && equal == members_count { Ok(()) } else { Err(listed + &members) }
        });
        let records: String = (0..60).map(|number| format!("{number}\tvalue\n")).collect();
        produce_lines(&self.site, &self.bootstrap, "--topic orders --property parse.key=true", &records);
        self.produced_count += 60;
        let read = wait_for("every record is read", || {
            let lines = |words: &[&str]| {
                self.all.iter().flat_map(|member| member.log_lines(words).unwrap()).collect::<Vec<_>>()
            };
            Some([lines(&["read "]), lines(&["Partition:", "value"])].concat())
                .filter(|read| read.len() >= self.produced_count)
        });
        assert_eq!(
            (read.len(), read.iter().collect::<BTreeSet<_>>().len()),
            (self.produced_count, self.produced_count)
        );
        wait_for("every record is committed", || {
            let described = self.groups("--describe --group readers");
            let done = described.lines().filter(|line| line.split_whitespace().nth(5) == Some("0"));
            if done.count() == 6 { Ok(()) } else { Err(described) }
        });
    }
}

#[test]
fn a_group_goes_over_and_back_while_it_reads_in_a_migrated_cluster() {
    let site = TestSite::new("consumer_groups_live").unwrap();
    let properties = broker_properties(3).with("group.consumer.heartbeat.interval.ms", 500);
    let mut subject =
        MigrationCluster::prepare(&site, Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 3 }, &properties);
    let bootstrap = subject.cluster.bootstrap();
    run_tool(&site, &bootstrap, "topics --create --topic orders --partitions 6 --replication-factor 3");
    let mut readers = Readers { site: site.clone(), bootstrap: bootstrap.clone(), all: Vec::new(), produced_count: 0 };
    readers.join("classic orders partition.assignment.strategy=cooperative-sticky heartbeat.interval.ms=500");
    subject.forward();
    let refused = try_tool(&site, &bootstrap, &format!("features {LET_IN}"));
    assert!(refused.stdout.contains("a migration from ZooKeeper is in progress") && refused.success().is_err());
    subject.finalize();
    run_tool(&site, &bootstrap, &format!("features {LET_IN}"));
    bootstrap.split(',').for_each(|address| wait_until_let_in(&site, address));
    readers.settle("Classic", 1);

    readers.join("consumer ^ord.*");
    readers.settle("Consumer", 2);
    let line = "--topic orders --group readers --consumer-property group.protocol=consumer --from-beginning \
                --consumer-property auto.commit.interval.ms=200 \
                --property print.partition=true --property print.offset=true --bootstrap-server";
    let java = JavaTool::new(&site, "org.apache.kafka.tools.consumer.ConsoleConsumer").args(line.split_whitespace());
    readers.all.push(java.args([&bootstrap]).spawn("java-member").unwrap());
    readers.settle("Consumer", 3);
    let tool = JavaTool::new(&site, "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand");
    let line = "--describe --group readers --state";
    let of_java = tool.args(["--bootstrap-server", &bootstrap]).args(line.split(' ')).run().unwrap().success().unwrap();
    assert_eq!(readers.groups(line), of_java);

    let coordinator = |broker: &&mut Kedge| of_java.contains(&broker.bootstrap());
    let coordinator = subject.cluster.brokers.iter_mut().find(coordinator).unwrap();
    coordinator.kill();
    coordinator.restart();
    all_in_sync(&bootstrap);
    readers.settle("Consumer", 3);
    readers.leave(2);
    readers.settle("Consumer", 2);
    readers.leave(1);
    readers.settle("Classic", 1);
    assert!(readers.all.iter().all(|member| member.log_lines(&["lost its partitions"]).unwrap().is_empty()));
}
