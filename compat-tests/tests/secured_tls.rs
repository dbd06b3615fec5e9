//! Nodes and clients that know each other by their certificates alone.

mod common;

use std::{path::Path, process::Command};

use common::{Kedge, SOON, cluster::started};
use kedge_real_parts::{JavaTool, KafkaConfig, KedgeProcess, Properties, Python, TestSite, eventually};

const TOPIC: &str = "secured";

/// An authority, and what it signs: a store for the nodes, and files for alice.
const CERTIFICATES: &str = r#"
set -e
cd "$1"
ec="-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes"
test -e ca.pem || openssl req -x509 $ec -days 30 -subj /CN=ca -keyout ca.key -out ca.pem
openssl req -x509 $ec -days "$2" -CA ca.pem -CAkey ca.key -subj /O=Acme/CN=node -addext subjectAltName=IP:127.0.0.1 \
    -addext basicConstraints=critical,CA:false -keyout node.key -out node.crt
openssl pkcs12 -export -in node.crt -inkey node.key -certfile ca.pem -name node -passout pass:hare -out new.p12
mv new.p12 node.p12
openssl req -x509 $ec -days 30 -CA ca.pem -CAkey ca.key -subj "/O=Acme, Inc./CN=alice" -addext basicConstraints=critical,CA:false \
    -keyout alice.key -out alice.crt
cat alice.key alice.crt ca.pem > alice.pem
"#;

const CLIENT: &str = r#"
import sys
import confluent_kafka
bootstrap, topic, directory = sys.argv[1:]
config = {"bootstrap.servers": bootstrap, "security.protocol": "SSL", "ssl.ca.location": f"{directory}/ca.pem",
          "ssl.certificate.location": f"{directory}/alice.crt", "ssl.key.location": f"{directory}/alice.key"}
producer = confluent_kafka.Producer(config)
producer.produce(topic, b"librdkafka")
assert producer.flush(30) == 0
consumer = confluent_kafka.Consumer(config | {"group.id": "g", "auto.offset.reset": "earliest"})
consumer.subscribe([topic])
while (message := consumer.poll(30)) is not None:
    if message.error() is None and message.value() == b"librdkafka":
        print("librdkafka")
        break
consumer.close()
"#;

fn make_certificates(directory: &Path, days: u32) {
    let made =
        Command::new("sh").args(["-c", CERTIFICATES, "sh"]).arg(directory).arg(days.to_string()).output().unwrap();
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
}

fn secured(config: KafkaConfig, directory: &Path) -> KafkaConfig {
    config
        .with("listener.security.protocol.map", "CONTROLLER:SSL,SSL:SSL")
        .with("ssl.client.auth", "required")
        .with("ssl.keystore.location", directory.join("node.p12").display())
        // Kafka's default, which does not hold.
        .with("ssl.keystore.type", "JKS")
        .with("ssl.truststore.location", directory.join("ca.pem").display())
        .with("ssl.truststore.type", "PEM")
}

#[test]
fn clients_and_nodes_are_known_by_their_certificates() {
    let site = TestSite::new("secured_tls").unwrap();
    let directory = site.directory().to_owned();
    make_certificates(&directory, 20);
    let secret = directory.join("secret.properties");
    std::fs::write(&secret, "store=hare\n").unwrap();
    let provided = |config: KafkaConfig| {
        secured(config, &directory)
            .with("config.providers", "file")
            .with("config.providers.file.class", "org.apache.kafka.common.config.provider.FileConfigProvider")
            .with("ssl.keystore.password", format!("${{file:{}:store}}", secret.display()))
    };
    let controller = provided(KafkaConfig::kraft_controllers(&site, &[3000]).unwrap().remove(0));
    let voters = controller.voters().to_owned();
    let mut all = vec![Kedge::spawn(&site, controller)];
    for node_id in [1, 2] {
        let config = provided(KafkaConfig::kraft_broker(&site, node_id, &voters).unwrap());
        let listener = format!("SSL://127.0.0.1:{}", site.next_port());
        all.push(Kedge::spawn(&site, config.with("listeners", listener).with("inter.broker.listener.name", "SSL")));
    }
    let nodes = started(all);
    let bootstrap = nodes[1].config.bootstrap();

    let client = directory.join("client.properties");
    Properties::new()
        .with("security.protocol", "SSL")
        .with("ssl.keystore.type", "PEM")
        .with("ssl.keystore.location", directory.join("alice.pem").display())
        .with("ssl.truststore.type", "PEM")
        .with("ssl.truststore.location", directory.join("ca.pem").display())
        .write(&client)
        .unwrap();
    let client = client.display().to_string();
    let tool = |args: &[&str]| {
        let login = ["--bootstrap-server", &bootstrap, "--command-config", &client];
        KedgeProcess::run(&site, args.iter().chain(&login), SOON).unwrap().success().unwrap()
    };
    tool(&["topics", "--create", "--topic", TOPIC, "--replication-factor", "2", "--partitions", "2"]);

    let producer = JavaTool::console_producer(&site, &bootstrap, TOPIC);
    producer.args(["--producer.config", &client]).input("java\n").run().unwrap().success().unwrap();
    let consumer = JavaTool::console_consumer(&site, &bootstrap, TOPIC);
    let read = consumer.args(["--consumer.config", &client, "--max-messages", "1"]).run().unwrap();
    assert_eq!(read.success().unwrap().trim(), "java");
    let script = directory.join("client.py");
    std::fs::write(&script, CLIENT).unwrap();
    let python = Python::run(&site, &script, [&*bootstrap, TOPIC, &directory.display().to_string()], SOON);
    assert_eq!(python.unwrap().success().unwrap(), "librdkafka\n");

    eventually(SOON, "both replicas in sync", || {
        let told = tool(&["topics", "--describe", "--under-replicated-partitions"]);
        if told.is_empty() { Ok(()) } else { Err(told) }
    })
    .unwrap();

    // A renewal hook puts a new certificate in its place, and sends a signal at most.
    let days = || nodes[1].metric("kedge_tls_certificate_expiry_days{listener=\"SSL\"}");
    assert!((19.0..=20.0).contains(&days()), "{}", days());
    make_certificates(&directory, 25);
    let pid = nodes[1].process.pid().to_string();
    assert!(Command::new("kill").args(["-HUP", &pid]).status().unwrap().success());
    eventually(SOON, "the new certificate", || if days() > 24.0 { Ok(()) } else { Err(days().to_string()) }).unwrap();
    tool(&["topics", "--list"]);
    for node in &nodes {
        assert!(!std::fs::read_to_string(node.process.log()).unwrap().contains("hare"));
    }
}
