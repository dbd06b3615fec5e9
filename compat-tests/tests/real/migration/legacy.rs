//! Runs all of `docs/legacy.md` as it is written. Under load, Kedge replaces one of two Apache Kafka 2.0.0 brokers, with the same
//! properties file and log directory, and Apache Kafka then replaces it again. The same follows for a single KRaft node (`run=one-node`).
//! After a block with `stop=apache`, the test waits for Apache Kafka to exit, as the page's reader would.

use std::{os::unix::fs::PermissionsExt, path::PathBuf, process::Command};

use kedge_harness::{
    SOON,
    cluster::{broker_properties, with_all},
    load::Load,
    page::Page,
    topics::wait_for_full_isr,
    wait_for,
};
use kedge_real_parts::{
    ClassPath, JavaTool, KafkaConfig, TEST_CLUSTER_ID, TestSite, ZooKeeperEnsemble, ZooKeeperVersion,
};

use crate::packaging::dist::installation::Installation;

/// What the page calls the directory of Apache's broker, and of its node on KRaft.
const APACHE: &str = "/app/kafka";
const APACHE_ON_KRAFT: &str = "/opt/kafka";

/// Apache's installation as far as the page uses it. Its two scripts stand in for Apache's own, which look for jars beside them, and of
/// which the second stops every Kafka of the machine.
struct ApacheInstallation(PathBuf);

impl ApacheInstallation {
    fn unpack(site: &TestSite, version: ClassPath) -> ApacheInstallation {
        let installation = ApacheInstallation(site.unique_directory("kafka").unwrap());
        for directory in ["bin", "config/kraft", "logs"] {
            std::fs::create_dir_all(installation.0.join(directory)).unwrap();
        }
        // As in the tutorials, the log directory is Kafka's own `logs`, which also holds application logs.
        std::fs::write(installation.0.join("logs/server.log"), "a line\n").unwrap();
        let java = JavaTool::new(site, "kafka.Kafka").of_version(version).command().unwrap();
        let words = std::iter::once(java.get_program()).chain(java.get_args());
        let java: String = words.map(|word| format!("'{}' ", word.display())).collect();
        for (name, text) in [
            ("start", format!("shift\n{java}\"$@\" >logs/kafkaServer.out 2>&1 </dev/null &\necho $! >pid")),
            ("stop", "kill $(cat pid)".to_owned()),
        ] {
            let script = installation.0.join(format!("bin/kafka-server-{name}.sh"));
            std::fs::write(&script, format!("#!/bin/sh -e\ncd {}\n{text}\n", installation.0.display())).unwrap();
            std::fs::set_permissions(&script, PermissionsExt::from_mode(0o755)).unwrap();
        }
        installation
    }

    fn pid(&self) -> Option<String> {
        let pid = std::fs::read_to_string(self.0.join("pid")).ok()?.trim().to_owned();
        std::fs::read_link(format!("/proc/{pid}/exe")).is_ok().then_some(pid)
    }

    fn wait_until_ended(&self) {
        wait_for("end of Apache", || self.pid().is_none());
    }
}

impl Drop for ApacheInstallation {
    fn drop(&mut self) {
        if let Some(pid) = self.pid() {
            let killed = Command::new("kill").args(["-9", &pid]).status();
            assert!(killed.is_ok(), "Apache's process {pid} may be left");
        }
    }
}

#[test]
fn a_kedge_broker_comes_into_an_old_cluster_and_goes_again() {
    let site = TestSite::new("legacy").unwrap();
    let zookeeper = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_4_14).unwrap();
    let connect = zookeeper.connect_string("");
    // Two nodes on one machine cannot share the port of the metrics page; the rest is for a small and quick cluster.
    let more = broker_properties(2).with("kedge.admin.listen", "").with("group.initial.rebalance.delay.ms", 0);
    let first = KafkaConfig::zookeeper_broker(&site, 1, &connect).unwrap();
    let first = with_all(first, &more).with_version(ClassPath::Kafka2_0_0).start().unwrap();

    let (installation, apache) = (Installation::build(&site), ApacheInstallation::unpack(&site, ClassPath::Kafka2_0_0));
    let mut page = Page::read(&site, "legacy.md");
    page.names = vec![
        ("zk1:2181,zk2:2181,zk3:2181".to_owned(), connect),
        ("kafka1:9092".to_owned(), first.bootstrap()),
        ("kafka2:9092".to_owned(), format!("127.0.0.1:{}", site.next_port())),
        (APACHE.to_owned(), apache.0.display().to_string()),
        ("/app/kedge".to_owned(), installation.path("").display().to_string()),
    ];
    // The page's file already sets this key.
    page.write_files(&more.without("offsets.topic.replication.factor").to_string());
    page.succeed("/app/kafka/bin/kafka-server-start.sh -daemon /app/kafka/config/server.properties");

    let bootstrap = page.real("kafka1:9092,kafka2:9092");
    page.succeed("kedge topics --bootstrap-server $KAFKA --create --topic orders --replica-assignment 1:2,2:1");
    wait_for_full_isr(&bootstrap, "orders", SOON);
    let mut load = Load::start(&site, &bootstrap, "orders", 1, 100);
    load.wait_for_more(100, SOON);
    for block in page.phase("") {
        page.run(&block);
        if block.attribute("stop") == Some("apache") {
            apache.wait_until_ended();
        }
        if block.text.contains("kafka-server-") {
            load.wait_for_more(100, SOON);
        }
    }
    load.wait_for_more(100, SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
}

#[test]
fn a_node_on_kraft_that_is_alone_changes_hands_and_back() {
    let site = TestSite::new("legacy_kraft").unwrap();
    let (installation, apache) = (Installation::build(&site), ApacheInstallation::unpack(&site, ClassPath::Kafka3_9_2));
    let config = KafkaConfig::kraft_combined(&site, 1).unwrap().with("kedge.admin.listen", "");
    let config = config.format_storage(TEST_CLUSTER_ID).unwrap();
    config.properties().write(&apache.0.join("config/kraft/server.properties")).unwrap();
    let mut page = Page::read(&site, "legacy.md");
    page.names = vec![
        ("localhost:9092".to_owned(), config.bootstrap()),
        (APACHE_ON_KRAFT.to_owned(), apache.0.display().to_string()),
        ("/app/kedge".to_owned(), installation.path("").display().to_string()),
    ];
    page.succeed("/opt/kafka/bin/kafka-server-start.sh -daemon /opt/kafka/config/kraft/server.properties");
    page.succeed("kedge topics --bootstrap-server localhost:9092 --create --if-not-exists --topic orders");
    page.succeed("echo hello from Apache | kedge produce --bootstrap-server localhost:9092 --topic orders");
    for block in page.phase("one-node") {
        page.run(&block);
        if block.attribute("stop") == Some("apache") {
            apache.wait_until_ended();
        }
    }
}
