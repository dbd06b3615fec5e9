//! An Apache Kafka 3.9 broker and a Kedge broker in one secured cluster, with the same files. They replicate, take over from each other,
//! and agree on users, ACLs, quotas and delegation tokens, whichever broker these are changed through.

mod decisions;

use decisions::Brokers;
use kedge_harness::{
    Kedge, SOON,
    cluster::{CHROOT, broker_properties, controller_properties, started, wait_for_controller, with_all},
    load::Load,
    secured::{ACL_AUTHORIZER, Credentials, Login, PLAIN, SCRAM, STANDARD_AUTHORIZER},
    topics::{wait_for_full_isr, wait_for_partitions, wait_for_preferred_leaders},
};
use kedge_real_parts::{
    JavaTool, KafkaConfig, Properties, TEST_CLUSTER_ID, TestSite, ZooKeeperEnsemble, ZooKeeperVersion,
};

const APACHE: i32 = 1;
const KEDGE: i32 = 2;
const TOPIC: &str = "load";
const ADMIN: Login = Login::Password("PLAIN", "admin", "planted-admin");

/// What every node has. Sessions are so short that nodes have to renew theirs with each other.
fn secured(credentials: &Credentials) -> Properties {
    let own = "username=\"node\" password=\"planted-node\"";
    credentials.use_jaas_file(&format!(
        "KafkaServer {{\n  {SCRAM}\n    {own};\n  {PLAIN}\n    {own}\n    user_node=\"planted-node\"\n    user_admin=\"planted-admin\";\n}};\n"
    ));
    credentials
        .stores_by_keytool()
        .with("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:SASL_SSL")
        .with("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
        .with("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-512")
        .with("sasl.mechanism.controller.protocol", "PLAIN")
        .with("connections.max.reauth.ms", 10_000)
        .with("delegation.token.secret.key", "planted-tokens")
        .with("super.users", "User:node;User:admin")
}

/// A broker's config, and the address of its secured listener. The plain one is for the load, which has no permission except for its topic
/// and groups.
fn broker(site: &TestSite, config: KafkaConfig, secured: &Properties) -> (KafkaConfig, String) {
    let address = format!("127.0.0.1:{}", site.next_port());
    let listeners = format!("PLAINTEXT://{},SASL_SSL://{address}", config.bootstrap());
    let config = with_all(config, &broker_properties(2).merged(secured));
    (config.with("listeners", listeners).with("security.inter.broker.protocol", "SASL_SSL"), address)
}

/// Records that pass through both brokers all the time.
struct Traffic {
    bootstrap: String,
    load: Load,
}

impl Traffic {
    fn begin(site: &TestSite, brokers: &Brokers<'_>, plain: [String; 2]) -> Traffic {
        brokers.tool(&format!(
            "acls --add --allow-principal User:ANONYMOUS --producer --consumer --topic {TOPIC} --group *"
        ));
        brokers.tool(&format!("topics --create --topic {TOPIC} --replica-assignment 1:2,2:1"));
        plain.iter().for_each(|broker| wait_for_full_isr(broker, TOPIC, SOON));
        let bootstrap = plain.join(",");
        let mut traffic = Traffic { load: Load::start(site, &bootstrap, TOPIC, 1, 100), bootstrap };
        traffic.wait_until_whole();
        traffic
    }

    fn wait_until_alone(&mut self, broker_id: i32) {
        wait_for_partitions(&self.bootstrap, TOPIC, "one leads all", SOON, |line| line.isr == [broker_id]);
        self.load.wait_for_more(100, SOON);
    }

    fn wait_until_whole(&mut self) {
        wait_for_full_isr(&self.bootstrap, TOPIC, SOON);
        wait_for_preferred_leaders(&self.bootstrap, TOPIC, SOON);
        self.load.wait_for_more(100, SOON);
    }

    fn end(self) {
        assert_eq!(self.load.stop_and_judge(SOON).faults, []);
    }
}

#[test]
fn on_zookeeper_with_either_as_the_controller() {
    let site = TestSite::new("secured_mixed_zookeeper").unwrap();
    let credentials = Credentials::new(&site);
    let zookeeper = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_9_5).unwrap();
    let connect = zookeeper.connect_string(CHROOT);
    zookeeper.shell(&["create", CHROOT]).unwrap().success().unwrap();
    let user = format!("--zookeeper {connect} --alter --user node --add-config SCRAM-SHA-512=[password=planted-node]");
    JavaTool::new(&site, "kafka.admin.ConfigCommand").args(user.split(' ')).run().unwrap().success().unwrap();
    let secured = secured(&credentials).with("authorizer.class.name", ACL_AUTHORIZER);
    let [(apache, at_apache), (kedge, at_kedge)] =
        [APACHE, KEDGE].map(|id| broker(&site, KafkaConfig::zookeeper_broker(&site, id, &connect).unwrap(), &secured));
    let mut apache = apache.start().unwrap();
    wait_for_controller(&zookeeper, APACHE);
    let mut kedge = Kedge::start(&site, kedge);
    let brokers = Brokers::new(&credentials, at_apache, at_kedge);
    let mut traffic = Traffic::begin(&site, &brokers, [apache.bootstrap(), kedge.bootstrap()]);
    let users = brokers.grant("under-apache");

    apache.kill();
    traffic.wait_until_alone(KEDGE);
    wait_for_controller(&zookeeper, KEDGE);
    zookeeper.wait_until_gone(&format!("{CHROOT}/brokers/ids/{APACHE}"), SOON).unwrap();
    apache.restart().unwrap();
    traffic.wait_until_whole();
    brokers.revoke(users);
    let users = brokers.grant("under-kedge");

    kedge.kill();
    traffic.wait_until_alone(APACHE);
    kedge.restart();
    traffic.wait_until_whole();
    brokers.revoke(users);
    traffic.end();
}

#[test]
fn on_a_quorum_of_kedge() {
    let site = TestSite::new("secured_mixed_quorum").unwrap().at_levels_of_kafka_3();
    let credentials = Credentials::new(&site);
    let secured = secured(&credentials).with("authorizer.class.name", STANDARD_AUTHORIZER);
    let controllers = KafkaConfig::kraft_controllers(&site, &[3001, 3002, 3003]).unwrap();
    let voters = controllers[0].voters().to_owned();
    let controllers = controllers.into_iter().map(|config| {
        let config = with_all(config, &controller_properties().merged(&secured));
        Kedge::format(
            &site,
            &config,
            TEST_CLUSTER_ID,
            &["--add-scram", "SCRAM-SHA-512=[name=node,password=planted-node]"],
        );
        Kedge::spawn_formatted(&site, config)
    });
    let mut quorum = started(controllers.collect());
    let [(apache, at_apache), (kedge, at_kedge)] =
        [APACHE, KEDGE].map(|id| broker(&site, KafkaConfig::kraft_broker(&site, id, &voters).unwrap(), &secured));
    Kedge::format(&site, &apache, TEST_CLUSTER_ID, &[]);
    let mut apache = apache.start_without_waiting().unwrap();
    let mut kedge = Kedge::start(&site, kedge);
    apache.wait_until_started().unwrap();
    let brokers = Brokers::new(&credentials, at_apache, at_kedge);
    let mut traffic = Traffic::begin(&site, &brokers, [apache.bootstrap(), kedge.bootstrap()]);
    let users = brokers.grant("quorum");

    let is_active = |node: &&mut Kedge| node.metric("kafka_controller_kafkacontroller_activecontrollercount") > 0.0;
    quorum.iter_mut().find(is_active).expect("an active controller").kill();
    apache.kill();
    traffic.wait_until_alone(KEDGE);
    apache.restart().unwrap();
    traffic.wait_until_whole();
    brokers.revoke(users);

    kedge.kill();
    traffic.wait_until_alone(APACHE);
    traffic.end();
}
