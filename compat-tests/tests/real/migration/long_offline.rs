//! The offline conversion of whole clusters: from each generation of Kafka, to each target, and back. `faults` interrupts it.

mod faults;

use std::fs;

use kedge_harness::{
    SOON,
    cluster::{CHROOT, with_two_log_dirs},
    load::client_source,
    offline::{OfflineCluster, TOPICS},
    secured::{ACL_AUTHORIZER, DIGEST, PLAIN, SCRAM},
    tools::run_tool,
    topics::{all_in_sync, create_in_sync, describe, wait_for_full_isr},
    wait_for,
};
use kedge_real_parts::{
    ClassPath, JavaTool, KafkaConfig, ManagedProcess, Properties, Python, TestSite, ZooKeeperEnsemble, ZooKeeperVersion,
};
use serde_json::{Value, json};

const BROKERS: [i32; 3] = [1, 2, 3];
const MECHANISM: &str = "SCRAM-SHA-256";
const NODE_PASSWORD: &str = "node-secret";

/// Gives a broker two log directories, an authorizer, and a listener on which clients authenticate with SCRAM.
fn secured(site: &TestSite, version: ClassPath, config: KafkaConfig) -> KafkaConfig {
    let is_old = matches!(version, ClassPath::Kafka0_11_0_3 | ClassPath::Kafka2_0_0);
    let authorizer = if is_old { "auth.SimpleAclAuthorizer" } else { "authorizer.AclAuthorizer" };
    let listeners = format!("PLAINTEXT://{},SASL_PLAINTEXT://127.0.0.1:{}", config.bootstrap(), site.next_port());
    let config = with_two_log_dirs(config)
        .0
        .with("listeners", listeners)
        .with("sasl.enabled.mechanisms", MECHANISM)
        .with("authorizer.class.name", format!("kafka.security.{authorizer}"))
        .with("super.users", "User:ANONYMOUS;User:node")
        .without("controlled.shutdown.enable");
    if version != ClassPath::Kafka3_9_2 {
        return config;
    }
    // From protocol version 3.0 on, Kafka ignores message.format.version. These brokers also authenticate to each other.
    let login = format!(r#"{PLAIN} username="node" password="{NODE_PASSWORD}" user_node="{NODE_PASSWORD}";"#);
    let listeners = format!("{},NODES://127.0.0.1:{}", config.properties().get("listeners").unwrap(), site.next_port());
    config
        .with("inter.broker.protocol.version", "2.8")
        .with("listeners", listeners)
        .with(
            "listener.security.protocol.map",
            "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,NODES:SASL_PLAINTEXT",
        )
        .with("inter.broker.listener.name", "NODES")
        .with("sasl.mechanism.inter.broker.protocol", "PLAIN")
        .with("listener.name.nodes.sasl.enabled.mechanisms", "PLAIN")
        .with("listener.name.nodes.plain.sasl.jaas.config", login)
}

/// Three secured brokers with records, users, ACLs and an open transaction.
struct SecuredCluster {
    cluster: OfflineCluster,
    transaction: ManagedProcess,
}

impl SecuredCluster {
    fn start(version: ClassPath) -> SecuredCluster {
        let site = TestSite::new("long_offline").unwrap();
        // Kafka 0.11 has no other place for it.
        let jaas = site.directory().join("jaas.conf");
        fs::write(&jaas, "KafkaServer { org.apache.kafka.common.security.scram.ScramLoginModule required; };").unwrap();
        site.set_variable("KAFKA_OPTS", &format!("-Djava.security.auth.login.config={}", jaas.display()));
        let mut cluster = OfflineCluster::start(&site, version, 3, &BROKERS, |config| secured(&site, version, config));
        cluster.fill();

        // The cluster's own tools write the znodes.
        let connect = cluster.zookeeper.connect_string(CHROOT);
        let tool = |class: &str, line: String| {
            JavaTool::new(&site, class).of_version(version).args(line.split(' ')).run().unwrap().success().unwrap()
        };
        let alice = "--alter --entity-type users --entity-name alice --add-config";
        tool("kafka.admin.ConfigCommand", format!("--zookeeper {connect} {alice} {MECHANISM}=[password=tiger]"));
        let server = match version {
            ClassPath::Kafka3_9_2 => format!("--bootstrap-server {}", cluster.bootstrap()),
            _ => format!("--zookeeper {connect}"),
        };
        tool("kafka.admin.ConfigCommand", format!("{server} {alice} consumer_byte_rate=10000000"));
        let acl = "--add --allow-principal User:alice --consumer --topic orders --group readers";
        tool("kafka.admin.AclCommand", format!("--authorizer-properties zookeeper.connect={connect} {acl}"));

        create_in_sync(&cluster.bootstrap(), "payments", (1, 3), &[]);
        let mut command = Python::command(&client_source("open_transaction.py"), ["payments"]).unwrap();
        command.env("CLIENT_SETTINGS", json!({"bootstrap.servers": cluster.bootstrap()}).to_string());
        let mut transaction = ManagedProcess::spawn(&site, "open-transaction", command).unwrap();
        transaction.wait_for_log_line(&["the transaction is open"], SOON).unwrap();
        wait_for_full_isr(&cluster.bootstrap(), "__transaction_state", SOON);
        SecuredCluster { cluster, transaction }
    }

    /// The settings of a client on the SCRAM listener.
    fn login(&self, password: &str) -> Value {
        let listeners = self.cluster.config(1).properties().get("listeners").unwrap().split(',');
        json!({
            "bootstrap.servers": listeners.filter_map(|it| it.strip_prefix("SASL_PLAINTEXT://")).collect::<String>(),
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": MECHANISM,
            "sasl.username": "alice",
            "sasl.password": password,
        })
    }

    fn convert(&self, export_options: &[&str], adopt_options: &[&str]) {
        let cluster = &self.cluster;
        let mut outputs = vec![cluster.run("export", 2, export_options)];
        outputs.extend(BROKERS.map(|id| cluster.run("adopt", id, adopt_options)));
        for output in &outputs {
            assert!(output.status.success(), "{output:?}");
            let printed = format!("{}{}", output.stdout, output.stderr);
            assert!(!printed.contains(NODE_PASSWORD) && !printed.contains("stored_key"), "{printed}");
        }
        assert!(outputs[1].stdout.contains("run adopt on nodes 2, 3 before"), "{}", outputs[1].stdout);
        assert!(outputs[3].stdout.contains("every node is adopted"), "{}", outputs[3].stdout);
    }

    /// Everything from before is there, and the cluster works without ZooKeeper.
    fn assert_converted(mut self) {
        self.cluster.zookeeper.stop_all().unwrap();
        let bootstrap = self.cluster.bootstrap();
        self.cluster.follow_page("in-sync", 1, &[]);
        self.cluster.assert_nothing_is_lost();
        self.cluster.assert_old_segments_are_in_place();

        let read_by_alice = self.cluster.client("read", &self.login("tiger"), &TOPICS[..1]).unwrap();
        assert_eq!(read_by_alice, self.cluster.client("read", &json!({}), &TOPICS[..1]).unwrap());
        let hidden = self.cluster.client("read", &self.login("tiger"), &TOPICS[1..2]).unwrap_err();
        assert!(hidden.contains("KeyError: 'format-v0'"), "{hidden}");
        let kedge = |line| run_tool(&self.cluster.site, &bootstrap, line);
        let quotas = kedge("configs --describe --entity-type users --entity-name alice");
        assert!(quotas.contains("consumer_byte_rate=1"), "{quotas}");
        let configs = kedge("configs --describe --topic orders");
        assert!(configs.contains("retention.ms=864000000") && configs.contains(".max.ms=86400000"), "{configs}");

        assert!(self.transaction.terminate_and_wait(SOON * 2).unwrap().success());
        assert_eq!(self.transaction.log_lines(&["committed:"]).unwrap(), ["committed: before after"]);
        create_in_sync(&bootstrap, "new", (3, 3), &[]);
        self.cluster.write();
        self.cluster.assert_nothing_is_lost();
    }
}

#[test]
fn from_0_11_to_kafka_4_4() {
    let mut subject = SecuredCluster::start(ClassPath::Kafka0_11_0_3);
    subject.cluster.stop_brokers();
    subject.convert(&[], &[]);
    let _nodes = subject.cluster.start_apache(ClassPath::Kafka4_4_0, &BROKERS);
    subject.assert_converted();
}

#[test]
fn from_2_0_to_kafka_4_4_by_the_page_with_a_late_node() {
    let mut subject = SecuredCluster::start(ClassPath::Kafka2_0_0);
    let cluster = &mut subject.cluster;
    BROKERS.into_iter().for_each(|id| cluster.follow_page("plan", id, &[]));
    cluster.assert_refused("export", 1, "KM901");
    // Broker 3 stops last, so it is the only in-sync replica of everything, and only it has the last records.
    cluster.brokers.drain(..2).for_each(|mut broker| broker.stop().unwrap());
    cluster.write();
    cluster.stop_brokers();
    cluster.follow_page("export", 1, &[]);
    [1, 2].into_iter().for_each(|id| cluster.follow_page("adopt", id, &[]));
    let mut nodes = cluster.start_apache(ClassPath::Kafka4_4_0, &[1, 2]);
    let partitions = wait_for("the topic", || describe(&cluster.config(1).bootstrap(), TOPICS[0]));
    assert!(partitions.iter().all(|it| it.leader.is_none() && it.isr == [3]), "{partitions:?}");
    cluster.assert_refused("cancel", 3, "KM914");
    cluster.follow_page("adopt", 3, &[]);
    nodes.extend(cluster.start_apache(ClassPath::Kafka4_4_0, &[3]));
    subject.assert_converted();
}

#[test]
fn from_2_8_after_a_kill_to_kafka_4_0() {
    let mut subject = SecuredCluster::start(ClassPath::Kafka2_8_2);
    // Brokers list partitions in any order.
    let leaders = |cluster: &OfflineCluster| -> std::collections::BTreeMap<i32, Option<i32>> {
        describe(&cluster.bootstrap(), TOPICS[0]).unwrap().iter().map(|line| (line.partition, line.leader)).collect()
    };
    let before = leaders(&subject.cluster);
    subject.cluster.brokers.drain(..).for_each(|mut broker| broker.kill());
    subject.cluster.assert_refused("export", 1, "KM901");
    wait_for("the sessions expire", || subject.cluster.run("export", 1, &[]).status.success());
    // The command cannot tell a kill from a power loss.
    subject.cluster.assert_refused("adopt", 1, "KM922");
    subject.convert(&[], &["--accept-loss"]);
    let _nodes = subject.cluster.start_apache(ClassPath::Kafka4_0_2, &BROKERS);
    wait_for("the same leaders", || leaders(&subject.cluster) == before);
    subject.assert_converted();
}

#[test]
fn from_3_9_with_sasl_between_nodes_to_kafka_4_4() {
    let mut subject = SecuredCluster::start(ClassPath::Kafka3_9_2);
    subject.cluster.stop_brokers();
    subject.convert(&[], &[]);
    let file = fs::read_to_string(subject.cluster.new_file(1)).unwrap();
    assert!(file.contains("CONTROLLER:SASL_PLAINTEXT"), "the controller listener is not secured");
    let _nodes = subject.cluster.start_apache(ClassPath::Kafka4_4_0, &BROKERS);
    subject.assert_converted();
}

#[test]
fn from_2_0_to_three_combined_kedge_nodes() {
    let mut subject = SecuredCluster::start(ClassPath::Kafka2_0_0);
    subject.cluster.stop_brokers();
    subject.convert(&["--to", "kedge"], &[]);
    let _nodes = subject.cluster.start_kedge(&BROKERS);
    subject.assert_converted();
}

#[test]
fn from_3_9_to_kafka_4_4_with_a_dedicated_controller_and_upgraded_features() {
    let site = TestSite::new("long_offline").unwrap();
    let mut cluster = OfflineCluster::start(&site, ClassPath::Kafka3_9_2, 2, &[3001], |it| with_two_log_dirs(it).0);
    cluster.fill();
    cluster.stop_brokers();
    cluster.follow_page("export", 1, &[]);
    cluster.follow_page("adopt-controller", 3001, &[]);
    [1, 2].into_iter().for_each(|id| cluster.follow_page("adopt", id, &[]));
    let _nodes = cluster.start_apache(ClassPath::Kafka4_4_0, &[3001, 1, 2]);
    all_in_sync(&cluster.bootstrap());
    cluster.assert_nothing_is_lost();

    let args = ["--bootstrap-server", &cluster.bootstrap(), "upgrade", "--release-version", "4.4"].map(str::to_owned);
    let tool = JavaTool::new(&site, "org.apache.kafka.tools.FeatureCommand").of_version(ClassPath::Kafka4_4_0);
    tool.args(args).run().unwrap().success().unwrap();
    cluster.write();
    cluster.assert_nothing_is_lost();
}

#[test]
fn to_kedge_with_three_dedicated_controllers_and_without_a_lost_broker() {
    const CONTROLLERS: [i32; 3] = [3001, 3002, 3003];
    let site = TestSite::new("long_offline").unwrap();
    let mut cluster = OfflineCluster::start(&site, ClassPath::Kafka2_0_0, 3, &CONTROLLERS, |config| config);
    cluster.fill();
    // Killed together, all brokers stay in the ISRs.
    cluster.brokers.drain(..).for_each(|mut broker| broker.kill());
    let options = ["--to", "kedge", "--without-broker", "3"];
    wait_for("the sessions expire", || cluster.run("export", 1, &options).success());
    let nodes = [&CONTROLLERS[..], &[1, 2]].concat();
    for id in &nodes {
        cluster.run("adopt", *id, &["--accept-loss"]).success().unwrap();
    }
    let mut processes = cluster.start_kedge(&nodes);
    cluster.assert_nothing_is_lost();

    // Neither a broker nor a controller can go back now.
    for process in processes.iter_mut().rev() {
        assert!(process.terminate_and_wait(SOON).unwrap().success());
    }
    [1, 3001].into_iter().for_each(|id| cluster.assert_refused("cancel", id, "KM915"));
    let _nodes = cluster.start_kedge(&nodes);
    cluster.write();
    cluster.assert_nothing_is_lost();
}

#[test]
fn from_a_secured_zookeeper_to_a_single_node_that_authenticates_with_scram() {
    const STORED_PASSWORD: &str = "dynamic-secret";
    let site = TestSite::new("long_offline").unwrap();
    let logins = format!("Server {{ {DIGEST} user_kafka=\"tiger\"; }};");
    let zookeeper = ZooKeeperEnsemble::start_with_logins(&site, ZooKeeperVersion::V3_9_5, &logins, &Properties::new());
    let jaas = site.directory().join("jaas.conf");
    fs::write(&jaas, format!("Client {{ {DIGEST} username=\"kafka\" password=\"tiger\"; }};")).unwrap();
    let with_login = format!("-Djava.security.auth.login.config={}", jaas.display());
    site.set_variable("KAFKA_OPTS", &with_login);
    let mut cluster = OfflineCluster::start_in(&site, zookeeper.unwrap(), ClassPath::Kafka3_9_2, 1, &[1], |config| {
        config.with("zookeeper.set.acl", true).with("password.encoder.secret", "encoder-secret")
    });
    cluster.fill();
    for change in [
        format!("--entity-type users --entity-name node --add-config {MECHANISM}=[password={NODE_PASSWORD}]"),
        format!("--broker 1 --add-config listener.name.other.ssl.key.password={STORED_PASSWORD}"),
    ] {
        run_tool(&site, &cluster.bootstrap(), &format!("configs --alter {change}"));
    }
    cluster.stop_brokers();

    // The user exists now, so the node can use it towards itself.
    let login = format!("{SCRAM} username=\"node\" password=\"{NODE_PASSWORD}\";");
    let listeners = format!("PLAINTEXT://{},SASL_PLAINTEXT://127.0.0.1:{}", cluster.bootstrap(), site.next_port());
    cluster.configs[0] = cluster.configs[0]
        .clone()
        .with("listeners", listeners)
        .with("security.inter.broker.protocol", "SASL_PLAINTEXT")
        .with("sasl.mechanism.inter.broker.protocol", MECHANISM)
        .with("sasl.enabled.mechanisms", MECHANISM)
        .with("listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config", login)
        .with("authorizer.class.name", ACL_AUTHORIZER)
        .with("allow.everyone.if.no.acl.found", true);
    site.set_variable("KAFKA_OPTS", "");
    assert_eq!(cluster.run("plan", 1, &[]).exit_code(), Some(4), "the users cannot be read without a login");
    site.set_variable("KAFKA_OPTS", &with_login);
    for verb in ["export", "adopt"] {
        let output = cluster.run(verb, 1, &[]);
        assert!(output.status.success() && !format!("{output:?}").contains("-secret"), "{output:?}");
    }
    assert!(String::from_utf8_lossy(&fs::read(cluster.bundle()).unwrap()).contains(STORED_PASSWORD));
    let _nodes = cluster.start_apache(ClassPath::Kafka4_4_0, &[1]);
    cluster.assert_nothing_is_lost();
}
