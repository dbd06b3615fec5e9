//! From an old Apache Kafka on ZooKeeper 3.4 to KRaft without a Kafka upgrade, under the load of old and new clients. Kedge replaces each
//! broker in turn, one replacement is reverted, and the cluster migrates. It runs only with `--long`; `plan.rs` has a shorter test.

use kedge_harness::{
    Kedge, SOON,
    builder::{ClusterBuilder, Route},
    cluster::{CHROOT, Shape, ask_each, wait_for_controller},
    load::{Library, Load},
    migration::{MigrationCluster, without_migration_settings},
    node::Node,
    oracle::Fault,
    requests,
    topics::{create_in_sync, describe, wait_for_full_isr},
    wait_for,
};
use kedge_protocol::messages::{
    AlterConfigsRequest,
    alter_configs_request::{AlterConfigsResource, AlterableConfig},
};
use kedge_real_parts::{
    ClassPath, KafkaConfig, KafkaNode, KedgeProcess, Properties, TestSite, ZooKeeperEnsemble, ZooKeeperVersion,
};
use serde_json::{Value, json};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 3 };
const NEW_TOPIC: &str = "orders";
/// Each begins with records in the format of that release. Their clients speak as 0.9 does.
const OLD_TOPICS: [&str; 2] = ["0.9.0", "0.10.0"];
const FORMAT: &str = "message.format.version";
/// A group without members: nobody mends its offsets if they are lost.
const PARKED: &str = "parked";
const TOPIC_RESOURCE: i8 = 2;
const UNKNOWN_TOPIC: i16 = 3;

/// Everybody who uses the cluster.
struct Users {
    bootstrap: String,
    new: Load,
    old: Load,
    /// Counts the looks. It is the offset of [`PARKED`], and names a topic.
    step: i64,
}

impl Users {
    fn begin(site: &TestSite, bootstrap: String) -> Users {
        create_in_sync(&bootstrap, NEW_TOPIC, (3, 3), &[]);
        create_in_sync(&bootstrap, "step-0", (3, 3), &[]);
        let mut new = Load::start(site, &bootstrap, NEW_TOPIC, 1, 100);
        new.add_producer(Library::Java, 100);
        new.add_group(Library::Java, "java-readers", 2);
        OLD_TOPICS.iter().for_each(|release| create_in_sync(&bootstrap, release, (3, 3), &[(FORMAT, release)]));
        let settings =
            json!({"api.version.request": false, "broker.version.fallback": "0.9.0", "compression.type": "gzip"});
        // They need their own site, because a client's log file is named after the client.
        let site = &TestSite::new("ladder_old_clients").unwrap();
        let mut old = Load::new(site, &bootstrap, &OLD_TOPICS.map(str::to_owned)).with_settings(&settings);
        old.add_producer(Library::Librdkafka, 100);
        old.add_group(Library::Librdkafka, "old-readers", 1);
        old.wait_for_more(200, SOON);
        let users = Users { bootstrap, new, old, step: 0 };
        for release in OLD_TOPICS {
            // Apache Kafka down-converts only if the topic is configured for the new format, and Kedge writes no other format.
            let resource = AlterConfigsResource {
                resource_type: TOPIC_RESOURCE,
                resource_name: release.to_owned(),
                configs: vec![AlterableConfig { name: FORMAT.to_owned(), value: Some("0.11.0".to_owned()) }],
            };
            let request = AlterConfigsRequest { resources: vec![resource], ..Default::default() };
            ask_each(&users.bootstrap, 0, &request, |it| (it.responses[0].error_code == 0).then_some(())).unwrap();
        }
        users.commit();
        users
    }

    fn commit(&self) {
        let request = requests::offset_commit(PARKED, NEW_TOPIC, 0, self.step);
        ask_each(&self.bootstrap, 2, &request, |it| (it.topics[0].partitions[0].error_code == 0).then_some(()))
            .unwrap();
    }

    /// All is in sync as `witness` knows it, records flow, the offset is kept, and topics come and go.
    fn look(&mut self, witness: &str, what: &str) {
        println!("step {}: {what}", self.step);
        for topic in [NEW_TOPIC, "__consumer_offsets"].iter().chain(&OLD_TOPICS) {
            wait_for_full_isr(witness, topic, SOON);
        }
        [&mut self.old, &mut self.new].into_iter().for_each(|load| load.wait_for_more(50, SOON));

        let request = requests::offset_fetch(PARKED, NEW_TOPIC, &[0]);
        let offset = ask_each(&self.bootstrap, 1, &request, |it| {
            it.topics[0].partitions.iter().find(|it| it.error_code == 0).map(|it| it.committed_offset)
        })
        .unwrap();
        assert_eq!(offset, self.step, "the offset of {PARKED}: {what}");

        let old_name = format!("step-{}", self.step);
        ask_each(&self.bootstrap, 1, &requests::delete_topic(&old_name), |it| {
            [0, UNKNOWN_TOPIC].contains(&it.responses[0].error_code).then_some(())
        })
        .unwrap();
        wait_for(format!("{old_name} is gone"), || describe(witness, &old_name).err());
        self.step += 1;
        create_in_sync(&self.bootstrap, &format!("step-{}", self.step), (3, 3), &[]);
        self.commit();
    }

    fn end(mut self) {
        self.new.stop_and_judge(SOON);
        self.old.stop_producers(SOON);
        let log = self.old.judge_log(&self.bootstrap, SOON);
        // Without idempotence, a retried record may be duplicated or reordered.
        let faults = self.old.judge_groups(SOON).into_values().chain([log]).flat_map(|verdict| verdict.faults);
        assert_eq!(
            faults.filter(|fault| !matches!(fault, Fault::Duplicated(..) | Fault::Reordered(..))).collect::<Vec<_>>(),
            []
        );
        self.old.stop_groups(SOON);
    }
}

/// Apache becomes the controller of a cluster whose controller was Kedge.
fn hand_control_to(broker_id: i32, zookeeper: &ZooKeeperEnsemble, others: &mut [Kedge]) {
    others.iter_mut().for_each(|kedge| kedge.process.pause());
    zookeeper.shell(&["delete", &format!("{CHROOT}/controller")]).unwrap().success().unwrap();
    wait_for_controller(zookeeper, broker_id);
    others.iter_mut().for_each(|kedge| kedge.process.resume());
}

fn census_names_the_old_clients(site: &TestSite, bootstrap: &str, connect: &str) {
    let census = ["migrate", "census", "--json", "--bootstrap-server", bootstrap, "--zookeeper", connect];
    let census = KedgeProcess::run(site, census, SOON).unwrap();
    assert_eq!(census.exit_code(), Some(2), "{}", census.stderr);
    let report: Value = serde_json::from_str(&census.stdout).unwrap();
    let clients = report["clients"].as_array().unwrap();
    let fetches =
        clients.iter().filter_map(|it| Some((it["client_id"].as_str()?, it["lowest_versions"].get("Fetch")?)));
    assert_eq!(fetches.collect::<Vec<_>>(), [("old-readers-0", &json!(1))], "{report}");
    assert!(report["zookeeper"]["sessions"]["127.0.0.1"].as_u64() >= Some(3), "{report}");
}

/// `protocol`: `inter.broker.protocol.version`, if an upgrade has left one in the files.
fn skip_the_ladder(version: ClassPath, protocol: Option<&str>) {
    let site = TestSite::new("ladder").unwrap();
    let server = if version == ClassPath::Kafka3_9_2 { ZooKeeperVersion::V3_9_5 } else { ZooKeeperVersion::V3_4_14 };
    let zookeeper = ZooKeeperEnsemble::start(&site, 1, server).unwrap();
    let connect = zookeeper.connect_string(CHROOT);
    let extra = Properties::new().with("delete.topic.enable", true).with("auto.create.topics.enable", false);
    let held =
        |config: KafkaConfig| protocol.iter().fold(config, |it, to| it.with("inter.broker.protocol.version", to));
    let builder = ClusterBuilder::new(&site, Route::Separate, SHAPE).zookeeper(zookeeper).properties(&extra);
    let unstarted = builder.each_broker(held).configure();
    let configs = unstarted.brokers.clone();
    // The broker that is replaced last starts first, so it is the controller until then.
    let mut old: Vec<KafkaNode> = vec![without_migration_settings(&configs[2]).with_version(version).start().unwrap()];
    old.extend([1, 0].map(|index| {
        without_migration_settings(&configs[index]).with_version(version).start_without_waiting().unwrap()
    }));
    old.iter_mut().for_each(|node| node.wait_until_started().unwrap());
    let bootstrap = configs.iter().map(KafkaConfig::bootstrap).collect::<Vec<_>>().join(",");
    let mut users = Users::begin(&site, bootstrap.clone());
    let mut kedges = Vec::new();
    for config in configs {
        let (mut node, address) = (old.pop().unwrap(), config.bootstrap());
        node.stop().unwrap();
        let mut kedge = Kedge::start(&site, config);
        users.look(&address, "Kedge has come");
        kedge.stop();
        node.restart().unwrap();
        users.look(&address, "Apache is back");
        if old.is_empty() {
            hand_control_to(3, unstarted.zookeeper.as_ref().unwrap(), &mut kedges);
            users.look(&address, "Apache Kafka is the controller again");
        }
        node.stop().unwrap();
        kedge.restart();
        users.look(&address, "Kedge stays");
        kedges.push(kedge);
    }
    let mut subject =
        MigrationCluster::from(unstarted.start_controllers(kedges.into_iter().map(Node::Kedge).collect()));

    let before = subject.cluster.broker_identities();
    census_names_the_old_clients(&site, &bootstrap, &connect);
    subject.forward();
    users.look(&bootstrap, "dual");
    subject.finalize();
    subject.stop_zookeeper();
    users.look(&bootstrap, "ZooKeeper is off");
    assert_eq!(subject.cluster.broker_identities(), before, "the migration restarts no broker");
    users.end();
}

#[test]
fn from_2_0() {
    skip_the_ladder(ClassPath::Kafka2_0_0, None);
}

#[test]
fn from_0_11() {
    skip_the_ladder(ClassPath::Kafka0_11_0_3, None);
}

#[test]
fn from_1_1() {
    skip_the_ladder(ClassPath::Kafka1_1_1, None);
}

#[test]
fn from_2_8() {
    skip_the_ladder(ClassPath::Kafka2_8_2, None);
}

#[test]
fn from_3_9_that_speaks_as_2_4() {
    skip_the_ladder(ClassPath::Kafka3_9_2, Some("2.4"));
}
