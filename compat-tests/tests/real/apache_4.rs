//! `docs/apache-4.md` under load: Apache Kafka 4 replaces the brokers and the controller of a finalized cluster, and Kedge replaces
//! it again. CI runs the first part with 4.4; `--long` adds 4.0 and the feature upgrade.

use std::{fs, path::PathBuf};

use kedge_protocol::{ErrorCode, messages::FetchRequest};
use kedge_real_parts::{ClassPath, KafkaConfig, KafkaNode, KedgeProcess, Properties, TestSite, ToolOutput, eventually};
use serde_json::Value;

use crate::common::{
    Kedge, SOON,
    cluster::{Shape, node_id},
    load::Load,
    migration::Move,
    page::Page,
    recovery::{PARTITIONS, TOPIC, assert_equal_replicas, start_load},
    topics::{all_in_sync, create_on_the_wire, wait_for_full_isr},
    wire,
};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 2 };

struct Handover {
    subject: Move,
    page: Page,
    load: Load,
    version: ClassPath,
    /// Counts the steps, and names the topic that each creates.
    step: usize,
}

/// Where the page's `--write` puts a node's file.
fn new_file(site: &TestSite, config: &KafkaConfig) -> PathBuf {
    site.directory().join(format!("apache-4-{}.properties", node_id(config)))
}

impl Handover {
    /// The brokers keep their ZooKeeper-mode files, which do not name the quorum.
    fn begin(version: ClassPath) -> Handover {
        let site = TestSite::new("apache_4").unwrap();
        let mut subject = Move::prepare_unarmed(&site, SHAPE, &Properties::new());
        let load = start_load(&subject.cluster);
        subject.forward();
        assert!(blocking_codes(&subject).contains(&"KM801".to_owned()));
        subject.finalize();
        subject.stop_zookeeper();
        let mut page = Page::read(&site, "apache-4.md");
        let controller = subject.cluster.controllers[0].address_of("CONTROLLER");
        page.names =
            vec![("ctl1:9093".to_owned(), controller), ("kafka1:9092".to_owned(), subject.cluster.bootstrap())];
        Handover { subject, page, load, version, step: 0 }
    }

    fn run(&self, phase: &str) {
        self.page.phase(phase).iter().for_each(|block| self.page.run(block));
    }

    fn check_and_fix(&mut self) {
        let bootstrap = self.subject.cluster.bootstrap();
        let configs = [("segment.bytes", "100000"), ("message.timestamp.difference.max.ms", "60000")];
        create_on_the_wire(&bootstrap, "audit", (1, 2), &configs).unwrap().unwrap();
        self.run("check");
        self.run("fix");

        self.subject.cluster.brokers[1].stop();
        assert_eq!(blocking_codes(&self.subject), ["KM805"]);
        self.subject.cluster.brokers[1].restart();
        let first = self.subject.cluster.brokers[0].bootstrap();
        wire::call(&first, 3, &FetchRequest::default(), SOON).unwrap();
        let problems = problems(&self.subject);
        let codes: Vec<&str> = problems.iter().map(|problem| problem["code"].as_str().unwrap()).collect();
        assert_eq!(codes, ["KM809", "KM810", "KM811"]);
        assert!(problems[1]["places"][0].as_str().unwrap().ends_with(" at 127.0.0.1"), "{problems:?}");
        self.assert_healthy();
    }

    fn write_files(&mut self) {
        let cluster = &self.subject.cluster;
        let names = self.page.names.clone();
        for node in cluster.brokers.iter().chain(&cluster.controllers) {
            let files = [("server", node.config.write().unwrap()), ("apache-4", new_file(&cluster.site, &node.config))];
            let files = files.map(|(name, path)| (format!("/etc/kafka/{name}.properties"), path.display().to_string()));
            self.page.names = [&names[..], &files].concat();
            self.page.phase("write").iter().for_each(|block| self.page.run(block));
        }
        self.page.names = names;
    }

    fn on_new_file(&self, config: &KafkaConfig) -> KafkaConfig {
        config.clone().with_kraft_file(&new_file(&self.subject.cluster.site, config))
    }

    fn start_apache(&self, config: &KafkaConfig) -> KafkaNode {
        self.on_new_file(config).with_version(self.version).start().unwrap()
    }

    fn replace_broker(&mut self, index: usize) -> KafkaNode {
        self.subject.cluster.brokers[index].stop();
        let apache = self.start_apache(&self.subject.cluster.brokers[index].config);
        self.assert_healthy();
        apache
    }

    /// Returns when Apache Kafka has written a snapshot, which has no ZkMigrationState.
    fn replace_controller(&mut self) -> KafkaNode {
        self.subject.cluster.controllers[0].stop();
        let config = self.subject.cluster.controllers[0].config.clone();
        let file = new_file(&self.subject.cluster.site, &config);
        let text = fs::read_to_string(&file).unwrap();
        fs::write(&file, format!("{text}metadata.log.max.record.bytes.between.snapshots=500\n")).unwrap();
        let newest_snapshot = || {
            let names = fs::read_dir(config.log_dir().join("__cluster_metadata-0")).unwrap();
            names
                .map(|entry| entry.unwrap().file_name().into_string().unwrap())
                .filter(|it| it.ends_with(".checkpoint"))
                .max()
        };
        let before = newest_snapshot();
        let apache = self.start_apache(&config);
        fs::write(&file, text).unwrap();
        self.assert_healthy();
        eventually(SOON, "a snapshot by Apache Kafka", || newest_snapshot() > before).unwrap();
        apache
    }

    fn switch_back(&self, mut apache: KafkaNode) -> Kedge {
        apache.stop().unwrap();
        let mut kedge = Kedge::spawn_formatted(&self.subject.cluster.site, apache.config().clone());
        kedge.wait_until_started();
        kedge
    }

    /// All replicas are in sync, records are acknowledged, and the metadata can be changed.
    fn assert_healthy(&mut self) {
        let bootstrap = self.subject.cluster.bootstrap();
        self.step += 1;
        let topic = format!("step-{}", self.step);
        create_on_the_wire(&bootstrap, &topic, (2, 2), &[]).unwrap().unwrap();
        wait_for_full_isr(&bootstrap, &topic, SOON);
        all_in_sync(&bootstrap);
        self.run("in-sync");
        self.load.wait_for_more(100, SOON);
    }

    fn end(self) {
        assert_eq!(self.load.stop_and_judge(SOON).faults, []);
        assert_equal_replicas(&self.subject.cluster, TOPIC, PARTITIONS);
    }
}

fn check(subject: &Move) -> ToolOutput {
    let controller = subject.cluster.controllers[0].address_of("CONTROLLER");
    let args = ["handover", "check", "--json", "--bootstrap-controller", &controller];
    KedgeProcess::run(&subject.cluster.site, args, SOON).unwrap()
}

fn problems(subject: &Move) -> Vec<Value> {
    let output = check(subject);
    let report: Value = serde_json::from_str(&output.stdout).unwrap_or_else(|_| panic!("{}", output.stderr));
    assert_eq!(report["exit_code"].as_i64(), output.exit_code().map(i64::from));
    report["problems"].as_array().unwrap().clone()
}

fn blocking_codes(subject: &Move) -> Vec<String> {
    let blocking = problems(subject).into_iter().filter(|problem| problem["is_blocking"] == true);
    blocking.map(|problem| problem["code"].as_str().unwrap().to_owned()).collect()
}

/// One broker and the controller go to Apache Kafka and come back. The other broker stays on Kedge, with its ZooKeeper-mode file.
fn there_and_back(version: ClassPath) -> Handover {
    let mut handover = Handover::begin(version);
    handover.check_and_fix();
    handover.write_files();

    let broker = handover.replace_broker(0);
    let small = create_on_the_wire(&broker.bootstrap(), "small", (1, 2), &[("segment.bytes", "100000")]);
    assert_eq!(small.unwrap(), Err(ErrorCode::INVALID_CONFIG));
    assert!(problems(&handover.subject).iter().any(|problem| problem["code"] == "KM812"));

    let controller = handover.replace_controller();
    let restart_second_broker = |handover: &mut Handover| {
        handover.subject.cluster.brokers[1].stop();
        handover.subject.cluster.brokers[1].restart();
        handover.assert_healthy();
    };
    restart_second_broker(&mut handover);

    handover.subject.cluster.controllers[0] = handover.switch_back(controller);
    handover.subject.wait_for_state(&["final"], SOON, |_| ());
    restart_second_broker(&mut handover);
    handover.subject.cluster.brokers[0] = handover.switch_back(broker);
    handover.assert_healthy();
    handover
}

#[cfg(not(feature = "long"))]
#[test]
fn apache_4_4_replaces_kedge_and_kedge_returns() {
    there_and_back(ClassPath::Kafka4_4_0).end();
}

#[cfg(feature = "long")]
mod long {
    use std::os::unix::fs::PermissionsExt;

    use kedge_real_parts::JavaTool;

    use super::*;

    /// Writes the script that the page calls, and returns the directory that stands for `/opt/kafka-4`.
    fn install_features_tool(site: &TestSite, version: ClassPath) -> String {
        let tool = JavaTool::new(site, "org.apache.kafka.tools.FeatureCommand").of_version(version).command().unwrap();
        let words = [tool.get_program()].into_iter().chain(tool.get_args());
        let words: Vec<String> = words.map(|word| format!("'{}'", word.display())).collect();
        let home = site.directory().join("kafka-4");
        let script = home.join("bin/kafka-features.sh");
        fs::create_dir_all(home.join("bin")).unwrap();
        fs::write(&script, format!("#!/bin/sh\nexec {} \"$@\"\n", words.join(" "))).unwrap();
        fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).unwrap();
        home.display().to_string()
    }

    fn ends_on_apache_kafka(version: ClassPath, release: &str) {
        let mut handover = there_and_back(version);
        let _nodes = [handover.replace_broker(0), handover.replace_broker(1), handover.replace_controller()];
        assert_eq!(check(&handover.subject).exit_code(), Some(4), "no Kedge controller is left");
        let home = install_features_tool(&handover.subject.cluster.site, version);
        let release = ("--release-version 4.4".to_owned(), format!("--release-version {release}"));
        handover.page.names.extend([("/opt/kafka-4".to_owned(), home), release]);
        handover.run("upgrade");
        handover.assert_healthy();
        handover.end();
    }

    #[test]
    fn the_cluster_ends_on_4_0() {
        ends_on_apache_kafka(ClassPath::Kafka4_0_2, "4.0");
    }

    #[test]
    fn the_cluster_ends_on_4_4() {
        ends_on_apache_kafka(ClassPath::Kafka4_4_0, "4.4");
    }
}
