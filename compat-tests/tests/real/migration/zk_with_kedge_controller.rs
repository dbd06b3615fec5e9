//! An Apache Kafka 3.9 broker in a ZooKeeper cluster with a Kedge controller. It gets replicas, leads, loses a disk, is killed and
//! restarts. Topics are created, changed and deleted through both brokers, and then the controller is killed.

use std::collections::{BTreeMap, BTreeSet};

use kedge_harness::{
    Kedge, SOON,
    cluster::{CHROOT, broker_properties, wait_for_controller, with_all, with_two_log_dirs},
    load::Library,
    pair::Pair,
    topics::{
        add_partitions, alter_topic_config, create_topic, create_topic_with, delete_topic, describe, list_topics,
        remove_topic_config, topic_configs, wait_for_full_isr,
    },
    wait_for, wire,
};
use kedge_protocol::messages::{
    ApiVersionsRequest, DescribeClusterRequest, DescribeConfigsRequest, MetadataRequest,
    describe_configs_request::DescribeConfigsResource, describe_configs_response::DescribeConfigsResourceResult,
};
use kedge_real_parts::{KafkaConfig, KafkaNode, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};

const KEDGE: i32 = 1;
const APACHE: i32 = 2;
const ACTIVE_CONTROLLERS: &str = "kafka_controller_kafkacontroller_activecontrollercount";

#[test]
fn an_apache_39_broker_obeys_dies_comes_back_and_takes_over() {
    let site = TestSite::new("zk_with_kedge_controller").unwrap();
    let zookeeper = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_9_5).unwrap();
    let connect = zookeeper.connect_string(CHROOT);
    let properties = broker_properties(2);
    let kedge = KafkaConfig::zookeeper_broker(&site, KEDGE, &connect).unwrap();
    // The Apache Kafka broker has this setting too, and the two brokers' configs are compared.
    let kedge = kedge.with("replica.high.watermark.checkpoint.interval.ms", 1_000);
    let mut kedge = Kedge::start(&site, with_all(kedge, &properties));
    wait_for_controller(&zookeeper, KEDGE);
    assert_eq!(kedge.metric(ACTIVE_CONTROLLERS), 1.0);
    let apache = KafkaConfig::zookeeper_broker(&site, APACHE, &connect).unwrap();
    let (apache, second_dir) = with_two_log_dirs(apache);
    let mut apache = with_all(apache, &properties).start().unwrap();
    let bootstrap = format!("{},{}", kedge.bootstrap(), apache.bootstrap());

    topics_are_made_changed_and_deleted(&site, &zookeeper, &kedge, &apache);

    let mut pair = Pair::under_load(&site, &zookeeper, bootstrap, Library::Java);
    pair.lose_a_log_dir(APACHE, &second_dir);
    apache.kill();
    pair.wait_until_alone(APACHE, KEDGE, &kedge.bootstrap());
    apache.restart().unwrap();
    pair.wait_until_whole();

    // The controller is killed. Apache Kafka takes over from the znodes that Kedge wrote.
    kedge.kill();
    pair.wait_until_other_rules(KEDGE, APACHE, &apache.bootstrap());
    create_topic(&site, &apache.bootstrap(), "while-kedge-was-away", 2, 1);
    kedge.restart();
    pair.wait_until_whole();
    assert!(list_topics(&site, &kedge.bootstrap()).contains(&"while-kedge-was-away".to_owned()));
    assert_eq!(kedge.metric(ACTIVE_CONTROLLERS), 0.0);
    pair.end();
    apache.stop().unwrap();
    kedge.stop();
}

/// By stock tools, through the controller and through the other broker; both show the same.
fn topics_are_made_changed_and_deleted(
    site: &TestSite,
    zookeeper: &ZooKeeperEnsemble,
    kedge: &Kedge,
    apache: &KafkaNode,
) {
    let both = [kedge.bootstrap(), apache.bootstrap()];
    create_topic_with(site, &both[0], "orders", 3, 2, &["retention.ms=3600000"]);
    wait_for_full_isr(&both[1], "orders", SOON);
    both_describe_the_same(&both);
    alter_topic_config(site, &both[1], "orders", "max.message.bytes=200000");
    for bootstrap in &both {
        wait_for("both configs on both brokers", || {
            let configs = topic_configs(site, bootstrap, "orders");
            configs.contains("retention.ms=3600000") && configs.contains("max.message.bytes=200000")
        });
    }
    remove_topic_config(site, &both[0], "orders", "retention.ms");
    for bootstrap in &both {
        wait_for("the default again on both brokers", || {
            !topic_configs(site, bootstrap, "orders").contains("retention.ms=3600000")
        });
    }
    add_partitions(site, &both[0], "orders", 5);
    for bootstrap in &both {
        wait_for("five partitions on both brokers", || {
            describe(bootstrap, "orders").is_ok_and(|lines| lines.len() == 5)
        });
    }
    wait_for_full_isr(&both[0], "orders", SOON);
    delete_topic(site, &both[0], "orders");
    for bootstrap in &both {
        wait_for("no topic any more", || !list_topics(site, bootstrap).contains(&"orders".to_owned()));
    }
    for path in ["brokers/topics/orders", "config/topics/orders", "admin/delete_topics/orders"] {
        zookeeper.wait_until_gone(&format!("{CHROOT}/{path}"), SOON).unwrap();
    }
}

/// Two brokers of one cluster with the same properties, the first a Kedge: what a client is told about APIs, configs and permissions.
fn both_describe_the_same(both: &[String; 2]) {
    let listed = both.each_ref().map(|address| {
        let request = ApiVersionsRequest {
            client_software_name: "t".to_owned(),
            client_software_version: "1".to_owned(),
            ..Default::default()
        };
        let response = wire::call(address, 3, &request, SOON).unwrap();
        response.api_keys.iter().map(|api| api.api_key).collect::<BTreeSet<i16>>()
    });
    assert_eq!(listed[0].difference(&listed[1]).collect::<Vec<_>>(), [&0; 0], "listed by Kedge alone");

    let [ours, apaches] = both.each_ref().map(|address| configs(address, 2, "orders"));
    assert_eq!(ours, apaches);
    let [ours, apaches] =
        [(&both[0], KEDGE), (&both[1], APACHE)].map(|(address, id)| configs(address, 4, &id.to_string()));
    // These identify the node, depend on the order of a Java map, or have a different type (short or int).
    let differ = [
        "broker.id",
        "node.id",
        "listeners",
        "log.dirs",
        "listener.security.protocol.map",
        "default.replication.factor",
    ];
    for (name, config) in ours.iter().filter(|(name, _)| !differ.contains(&name.as_str())) {
        assert!(apaches.get(name).is_none_or(|apaches| apaches == config), "{config:?}\n{:?}", apaches[name]);
    }
    assert!(ours.len() > 150 && ours["node.id"].value.as_deref() == Some("1"), "{} {:?}", ours.len(), ours["node.id"]);

    let [ours, apaches] = both.each_ref().map(|address| {
        let request = MetadataRequest {
            topics: None,
            include_cluster_authorized_operations: true,
            include_topic_authorized_operations: true,
            ..Default::default()
        };
        let metadata = wire::call(address, 10, &request, SOON).unwrap();
        let topics = metadata.topics.iter().map(|topic| (topic.name.clone(), topic.topic_authorized_operations));
        let request = DescribeClusterRequest {
            include_cluster_authorized_operations: true,
            endpoint_type: 1,
            ..Default::default()
        };
        let cluster = wire::call(address, 1, &request, SOON).unwrap();
        let of_cluster = (metadata.cluster_authorized_operations, cluster.cluster_authorized_operations);
        (of_cluster, topics.collect::<BTreeMap<_, _>>())
    });
    assert_eq!(ours, apaches);
}

/// What a broker tells of a resource's configs, by name, with synonyms.
fn configs(address: &str, resource_type: i8, name: &str) -> BTreeMap<String, DescribeConfigsResourceResult> {
    let resource = DescribeConfigsResource { resource_type, resource_name: name.to_owned(), configuration_keys: None };
    let request = DescribeConfigsRequest {
        resources: vec![resource].into(),
        include_synonyms: true,
        include_documentation: false,
    };
    let mut response = wire::call(address, 4, &request, SOON).unwrap();
    let result = response.results.remove(0);
    assert_eq!(result.error_code, 0, "{:?}", result.error_message);
    result.configs.into_iter().map(|config| (config.name.clone(), config)).collect()
}
