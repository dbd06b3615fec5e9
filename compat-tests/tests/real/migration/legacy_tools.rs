//! Admin changes that arrive as znodes: stock tools of Apache Kafka with `--zookeeper`, against Kedge as the controller and
//! against Kedge as a broker under an Apache controller. CI runs the tools of 2.0.0; KEDGE_LONG=1 adds 0.11, 1.1 and 2.8.

use std::time::{Duration, Instant};

use kedge_harness::{
    SOON,
    cluster::{CHROOT, Cluster, Mode, Shape, broker_properties, controller_id, wait_for_controller, with_all},
    node_calls::ASK_TIMEOUT,
    topics::{describe, list_topics, topic_id, wait_for_full_isr, wait_for_partitions},
    wait_for, wire,
};
use kedge_protocol::messages::{
    DescribeClientQuotasRequest, DescribeConfigsRequest, describe_configs_request::DescribeConfigsResource,
};
use kedge_real_parts::{
    ClassPath, JavaTool, KafkaConfig, Properties, TestSite, ToolOutput, ZooKeeperEnsemble, ZooKeeperVersion, eventually,
};

/// Codes of resources and sources in DescribeConfigs.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const SOURCE_TOPIC: i8 = 1;
const SOURCE_BROKER: i8 = 2;
const DESCRIBE_CONFIGS_VERSION: i16 = 2;
const DESCRIBE_QUOTAS_VERSION: i16 = 1;
const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 0, n_brokers: 2 };

/// The command line tools of one version, on one ZooKeeper chroot.
struct Tools {
    site: TestSite,
    version: ClassPath,
    connect: String,
}

impl Tools {
    fn versions() -> Vec<ClassPath> {
        let mut versions = vec![ClassPath::Kafka2_0_0];
        if std::env::var_os("KEDGE_LONG").is_some() {
            versions.extend([ClassPath::Kafka0_11_0_3, ClassPath::Kafka1_1_1, ClassPath::Kafka2_8_2]);
        }
        versions
    }

    fn run(&self, main_class: &str, args: &[&str]) -> ToolOutput {
        let tool = JavaTool::new(&self.site, &format!("kafka.admin.{main_class}")).of_version(self.version);
        tool.args(["--zookeeper", &self.connect]).args(args.iter().copied()).run().unwrap()
    }

    fn succeed(&self, main_class: &str, args: &[&str]) -> String {
        self.run(main_class, args).success().unwrap()
    }

    fn topics(&self, args: &[&str]) -> String {
        self.succeed("TopicCommand", args)
    }

    /// `--alter` of an entity's configs: with `--add-config` or `--delete-config`.
    fn alter_config(&self, entity_type: &str, entity_name: &str, change: &[&str]) -> String {
        let entity = ["--alter", "--entity-type", entity_type, "--entity-name", entity_name];
        self.succeed("ConfigCommand", &[&entity, change].concat())
    }

    /// Writes a file of JSON for a tool.
    fn file(&self, name: &str, json: &str) -> String {
        let path = self.site.directory().join(format!("{}-{name}", self.version.name()));
        std::fs::write(&path, json).unwrap();
        path.display().to_string()
    }
}

#[test]
fn old_tools_change_a_cluster_with_a_kedge_controller() {
    let site = TestSite::new("legacy_tools").unwrap();
    // A restarted broker gets its leaderships back only when a tool asks for an election.
    let extra = Properties::new().with("auto.leader.rebalance.enable", false);
    let mut cluster = Cluster::start(&site, Mode::ZooKeeper, SHAPE, &extra);
    let connect = cluster.zookeeper.as_ref().unwrap().connect_string(CHROOT);
    for version in Tools::versions() {
        let tools = Tools { site: site.clone(), version, connect: connect.clone() };
        let began = Instant::now();
        let topic = format!("orders-of-{}", version.name());
        a_topic_is_created_and_extended(&tools, &cluster, &topic);
        configs_are_changed(&tools, &cluster, &topic);
        preferred_leaders_are_elected(&tools, &mut cluster, &topic);
        a_partition_is_moved(&tools, &cluster, &topic);
        the_topic_is_deleted_and_made_again(&tools, &cluster, &topic);
        println!("{}: {:.1} s", version.name(), began.elapsed().as_secs_f64());
    }
    cluster.stop();
}

fn a_topic_is_created_and_extended(tools: &Tools, cluster: &Cluster, topic: &str) {
    let bootstrap = cluster.bootstrap();
    let create = ["--create", "--topic", topic, "--replica-assignment", "1:2,2:1", "--config", "retention.ms=3600001"];
    let said = tools.topics(&create);
    assert!(said.contains("Created topic"), "{said}");
    wait_for_full_isr(&bootstrap, topic, SOON);
    assert!(tools.topics(&["--list"]).lines().any(|line| line == topic));
    let id = topic_id(&bootstrap, topic);

    tools.topics(&["--alter", "--topic", topic, "--partitions", "3", "--replica-assignment", "1:2,2:1,2:1"]);
    wait_for("a third partition, led by its first replica", || {
        let lines = describe(&bootstrap, topic)?;
        match lines.get(2) {
            Some(line) if line.leader == Some(2) && line.isr.len() == 2 => Ok(()),
            _ => Err(format!("{lines:?}")),
        }
    });
    // Tools before 2.8 remove the topic ID. The controller must restore it, or brokers would see a different topic.
    assert_eq!(topic_id(&bootstrap, topic), id);
    let znode = cluster.zookeeper.as_ref().unwrap().znode(&format!("{CHROOT}/brokers/topics/{topic}")).unwrap();
    assert!(znode.as_ref().is_some_and(|data| data.contains(&id)), "{znode:?}");
}

/// The overrides of a topic or broker as one broker knows them, `key=value` each.
fn configs(address: &str, resource_type: i8, name: &str) -> Result<Vec<String>, String> {
    let resource = DescribeConfigsResource { resource_type, resource_name: name.to_owned(), configuration_keys: None };
    let request = DescribeConfigsRequest { resources: vec![resource].into(), ..DescribeConfigsRequest::default() };
    let answer = wire::call(address, DESCRIBE_CONFIGS_VERSION, &request, ASK_TIMEOUT)?;
    let configs = answer.results.into_iter().flat_map(|result| result.configs);
    let set = configs.filter(|config| config.config_source == SOURCE_TOPIC || config.config_source == SOURCE_BROKER);
    Ok(set.map(|config| format!("{}={}", config.name, config.value.unwrap_or_default())).collect())
}

fn wait_for_configs(address: &str, resource_type: i8, name: &str, wanted: &[&str]) {
    let mut wanted: Vec<String> = wanted.iter().map(|config| (*config).to_owned()).collect();
    wanted.sort();
    wait_for(format!("{wanted:?} on {address}"), || {
        let mut found = configs(address, resource_type, name)?;
        found.sort();
        if found == wanted { Ok(()) } else { Err(format!("{found:?}")) }
    });
}

fn configs_are_changed(tools: &Tools, cluster: &Cluster, topic: &str) {
    tools.alter_config("topics", topic, &["--add-config", "max.message.bytes=200001"]);
    let addresses: Vec<String> = cluster.brokers.iter().map(kedge_harness::Kedge::bootstrap).collect();
    for address in &addresses {
        // The config that was set at creation had no change notification, and the later one had one.
        wait_for_configs(address, TOPIC, topic, &["retention.ms=3600001", "max.message.bytes=200001"]);
    }
    tools.alter_config("topics", topic, &["--delete-config", "max.message.bytes"]);
    addresses.iter().for_each(|address| wait_for_configs(address, TOPIC, topic, &["retention.ms=3600001"]));
    // Tools before 1.1 can set only throttles on a running broker.
    tools.alter_config("brokers", "1", &["--add-config", "leader.replication.throttled.rate=1000003"]);
    wait_for_configs(&addresses[0], BROKER, "1", &["leader.replication.throttled.rate=1000003"]);
    tools.alter_config("brokers", "1", &["--delete-config", "leader.replication.throttled.rate"]);
    wait_for_configs(&addresses[0], BROKER, "1", &[]);
    tools.alter_config("clients", "reader", &["--add-config", "consumer_byte_rate=1000"]);
    for address in &addresses {
        wait_for(format!("the client's quota on {address}"), || {
            let all = DescribeClientQuotasRequest::default();
            let answer = wire::call(address, DESCRIBE_QUOTAS_VERSION, &all, ASK_TIMEOUT)?;
            let values = answer.entries.iter().flatten().flat_map(|entry| &entry.values);
            let found: Vec<_> = values.map(|value| (value.key.as_str(), value.value)).collect();
            if found == [("consumer_byte_rate", 1000.0)] { Ok(()) } else { Err(format!("{found:?}")) }
        });
    }
}

/// The broker that is not the controller is stopped and comes back: its partitions are led elsewhere until the tool asks.
fn preferred_leaders_are_elected(tools: &Tools, cluster: &mut Cluster, topic: &str) {
    let zookeeper = cluster.zookeeper.as_ref().unwrap();
    let controller = controller_id(zookeeper).unwrap();
    let other = 3 - controller;
    let stopped = &mut cluster.brokers[other as usize - 1];
    stopped.stop();
    stopped.restart();
    let bootstrap = cluster.bootstrap();
    wait_for_partitions(&bootstrap, topic, "one leader and full ISRs", SOON, |line| {
        line.leader == Some(controller) && line.isr.len() == 2
    });
    // With a file, the tool elects the leader of one partition. Without one, it elects all.
    let json = format!(r#"{{"version":1,"partitions":[{{"topic":"{topic}","partition":{}}}]}}"#, other - 1);
    let file = tools.file("election.json", &json);
    tools.succeed("PreferredReplicaLeaderElectionCommand", &["--path-to-json-file", &file]);
    wait_for_partitions(&bootstrap, topic, "the partition of the file", SOON, |line| {
        line.partition != other - 1 || line.leader == Some(other)
    });
    tools.succeed("PreferredReplicaLeaderElectionCommand", &[]);
    wait_for_partitions(&bootstrap, topic, "all preferred leaders", SOON, |line| {
        line.leader == line.replicas.first().copied()
    });
    let zookeeper = cluster.zookeeper.as_ref().unwrap();
    zookeeper.wait_until_gone(&format!("{CHROOT}/admin/preferred_replica_election"), SOON).unwrap();
}

/// There and back. The tool waits for the znode to go, and then compares what is with what it asked for.
fn a_partition_is_moved(tools: &Tools, cluster: &Cluster, topic: &str) {
    for replicas in [&[2][..], &[1, 2]] {
        let json =
            format!(r#"{{"version":1,"partitions":[{{"topic":"{topic}","partition":0,"replicas":{replicas:?}}}]}}"#);
        let file = tools.file("reassignment.json", &json);
        tools.succeed("ReassignPartitionsCommand", &["--reassignment-json-file", &file, "--execute"]);
        wait_for_partitions(&cluster.bootstrap(), topic, "the replicas that the tool asked for", SOON, |line| {
            line.partition != 0 || (line.replicas == replicas && line.isr.len() == replicas.len())
        });
        let zookeeper = cluster.zookeeper.as_ref().unwrap();
        zookeeper.wait_until_gone(&format!("{CHROOT}/admin/reassign_partitions"), SOON).unwrap();
        let said = tools.succeed("ReassignPartitionsCommand", &["--reassignment-json-file", &file, "--verify"]);
        let success = if tools.version == ClassPath::Kafka2_8_2 { "is complete." } else { "completed successfully" };
        assert!(said.contains(success), "{said}");
    }
}

fn the_topic_is_deleted_and_made_again(tools: &Tools, cluster: &Cluster, topic: &str) {
    let bootstrap = cluster.bootstrap();
    let said = tools.topics(&["--delete", "--topic", topic]);
    assert!(said.contains("marked for deletion"), "{said}");
    let zookeeper = cluster.zookeeper.as_ref().unwrap();
    for path in ["brokers/topics", "config/topics", "admin/delete_topics"] {
        zookeeper.wait_until_gone(&format!("{CHROOT}/{path}/{topic}"), SOON).unwrap();
    }
    assert!(!list_topics(&tools.site, &bootstrap).contains(&topic.to_owned()));
    // A topic that is created again under the same name has none of the old configs.
    tools.topics(&["--create", "--topic", topic, "--partitions", "1", "--replication-factor", "2"]);
    wait_for_full_isr(&bootstrap, topic, SOON);
    cluster.brokers.iter().for_each(|broker| wait_for_configs(&broker.bootstrap(), TOPIC, topic, &[]));
}

#[test]
fn old_tools_reach_a_kedge_broker_under_an_apache_controller() {
    let site = TestSite::new("legacy_tools_apache").unwrap();
    let zookeeper = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_4_14).unwrap();
    let connect = zookeeper.connect_string(CHROOT);
    let properties = broker_properties(1);
    let apache = KafkaConfig::zookeeper_broker(&site, 1, &connect).unwrap();
    let mut apache = with_all(apache, &properties).start().unwrap();
    wait_for_controller(&zookeeper, 1);
    let kedge = KafkaConfig::zookeeper_broker(&site, 2, &connect).unwrap();
    let mut kedge = kedge_harness::Kedge::start(&site, with_all(kedge, &properties));
    for version in Tools::versions() {
        let tools = Tools { site: site.clone(), version, connect: connect.clone() };
        let topic = format!("orders-of-{}", version.name());
        let create = ["--create", "--topic", &topic, "--replica-assignment", "2", "--config", "retention.ms=3600001"];
        tools.topics(&create);
        wait_for_full_isr(&kedge.bootstrap(), &topic, SOON);
        wait_for_configs(&kedge.bootstrap(), TOPIC, &topic, &["retention.ms=3600001"]);
        tools.alter_config("topics", &topic, &["--add-config", "max.message.bytes=200001"]);
        wait_for_configs(&kedge.bootstrap(), TOPIC, &topic, &["retention.ms=3600001", "max.message.bytes=200001"]);
        tools.topics(&["--delete", "--topic", &topic]);
        let gone = || !kedge.config.log_dir().join(format!("{topic}-0")).exists();
        eventually(Duration::from_secs(60), "the replica deleted", gone).unwrap();
    }
    apache.stop().unwrap();
    kedge.stop();
    a_broker_without_an_id_gets_one_for_good(&site, &zookeeper, &connect);
}

/// Files of that time leave `broker.id` out. It counts on from `/brokers/seqid`, as Apache's brokers do, and is kept.
fn a_broker_without_an_id_gets_one_for_good(site: &TestSite, zookeeper: &ZooKeeperEnsemble, connect: &str) {
    zookeeper.shell(&["set", &format!("{CHROOT}/brokers/seqid"), "x"]).unwrap().success().unwrap();
    let config = KafkaConfig::zookeeper_broker(site, 3, connect).unwrap().without("broker.id");
    let mut kedge = kedge_harness::Kedge::start(site, with_all(config, &broker_properties(1)));
    let registered = || zookeeper.children(&format!("{CHROOT}/brokers/ids")).unwrap();
    assert_eq!(registered(), Some(vec!["1002".to_owned()]));
    kedge.stop();
    kedge.restart();
    assert_eq!(registered(), Some(vec!["1002".to_owned()]));
    kedge.stop();
}
