//! The offline conversion of a single Kafka 2.0 broker, by `docs/offline.md` and by the compose file. `long_offline` has the clusters.

use std::{fs, path::Path};

use kedge_harness::{SOON, offline::OfflineCluster};
use kedge_real_parts::{ClassPath, KedgeProcess, TestSite, ToolOutput};
use serde_json::Value;

/// `scripts/dist/compose/offline.yaml`, with its paths and addresses replaced by those of a test's broker.
struct ComposeFile {
    document: Value,
    names: Vec<(&'static str, String)>,
}

impl ComposeFile {
    fn read(cluster: &OfflineCluster) -> ComposeFile {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/dist/compose/offline.yaml");
        let properties = cluster.config(1).properties();
        let names = vec![
            ("/etc/kafka/server.properties", cluster.site.directory().join("compose.properties").display().to_string()),
            ("/var/lib/kafka/data", properties.get("log.dirs").unwrap().to_owned()),
            ("zookeeper:2181", properties.get("zookeeper.connect").unwrap().to_owned()),
            ("//kafka:9092", format!("//{}", cluster.bootstrap())),
            ("//:9092", format!("//{}", cluster.bootstrap())),
            ("${CLUSTER_ID:-}", cluster.cluster_id.clone()),
        ];
        let file =
            ComposeFile { document: serde_yaml_ng::from_str(&fs::read_to_string(path).unwrap()).unwrap(), names };
        let mount = &file.document["services"]["convert"]["configs"][0];
        let content = &file.document["configs"][mount["source"].as_str().unwrap()]["content"];
        // The tests' offsets topic has fewer partitions than the default.
        let content = file.real(content) + "offsets.topic.num.partitions=3\ngroup.initial.rebalance.delay.ms=0\n";
        fs::write(file.real(&mount["target"]), content).unwrap();
        file
    }

    fn real(&self, text: &Value) -> String {
        self.names.iter().fold(text.as_str().unwrap().to_owned(), |text, (shown, real)| text.replace(shown, real))
    }

    /// A service's entrypoint and command.
    fn words(&self, service: &str) -> Vec<String> {
        let service = &self.document["services"][service];
        let words = ["entrypoint", "command"].into_iter().flat_map(|key| service[key].as_array().unwrap());
        words.map(|word| self.real(word)).collect()
    }

    /// Runs the command of the one-shot container. The default port of the controller may be taken on this machine.
    fn convert(&self, cluster: &OfflineCluster) -> ToolOutput {
        let words = self.words("convert");
        assert_eq!(words[0], "kedge");
        let args = words[1..].iter().map(String::as_str).chain(["--voters", &cluster.voters]);
        KedgeProcess::run(&cluster.site, args, SOON).unwrap()
    }
}

#[test]
fn a_single_kafka_2_0_broker_becomes_kafka_4_with_one_command() {
    let site = TestSite::new("offline").unwrap();
    let mut cluster = OfflineCluster::start(&site, ClassPath::Kafka2_0_0, 1, &[1], |config| config);
    cluster.fill();
    let with_port = [
        ("offline plan", format!("offline plan --voters {}", cluster.voters)),
        ("offline adopt", format!("offline adopt --voters {}", cluster.voters)),
        ("1@localhost:9093", cluster.voters.clone()),
    ];
    cluster.follow_page("single-plan", 1, &with_port);
    let compose = ComposeFile::read(&cluster);
    let refused = compose.convert(&cluster);
    assert_eq!(refused.exit_code(), Some(3), "{refused:?}");
    assert!(refused.stdout.contains("KM901") && refused.stdout.contains("locked"), "{}", refused.stdout);

    cluster.stop_brokers();
    cluster.follow_page("single-adopt", 1, &with_port);
    cluster.follow_page("cancel", 1, &[]);
    assert!(!cluster.new_file(1).exists());

    compose.convert(&cluster).success().unwrap();
    let mut node = cluster.spawn_apache(ClassPath::Kafka4_4_0, 1, Path::new(&compose.words("kafka")[1]));
    node.wait_until_started().unwrap();
    cluster.assert_nothing_is_lost();
    cluster.assert_old_segments_are_in_place();
    let refused = cluster.run("cancel", 1, &[]);
    assert!(refused.exit_code() == Some(3) && refused.stdout.contains("KM915"), "{refused:?}");

    cluster.zookeeper.kill_server(0);
    let repeated = compose.convert(&cluster).success().unwrap();
    assert!(repeated.contains("has already run in KRaft mode"), "{repeated}");
}
