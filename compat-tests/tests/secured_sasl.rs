//! Real clients log in by SASL and do their daily work; so do the nodes among themselves.

mod common;

use std::{fmt::Write, path::Path, process::Command};

use common::{Kedge, SOON, cluster::started};
use kedge_real_parts::{JavaTool, KafkaConfig, Properties, Python, TEST_CLUSTER_ID, TestSite, eventually};

const CLIENTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/clients/log_in.py");
const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
const SCRAM: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required";
const BEARER: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required";
const TOPIC: &str = "secured";

/// A key pair of an identity provider, its public half as a key set, and a token for alice.
struct Provider {
    keys: String,
    token: String,
}

impl Provider {
    fn new(directory: &Path) -> Provider {
        let script = directory.join("provider.py");
        std::fs::write(&script, PROVIDER).unwrap();
        let made = Command::new("python3").arg(&script).arg(directory).output().unwrap();
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        let read = |name: &str| std::fs::read_to_string(directory.join(name)).unwrap();
        Provider { keys: format!("file://{}", directory.join("keys.json").display()), token: read("token") }
    }
}

const PROVIDER: &str = r#"
import base64, json, pathlib, subprocess, sys, time
directory = pathlib.Path(sys.argv[1])
run = lambda *args, **more: subprocess.run(["openssl", *args], check=True, capture_output=True, **more).stdout
text = lambda data: base64.urlsafe_b64encode(data).rstrip(b"=").decode()
key = directory / "provider.pem"
run("genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048", "-out", str(key))
modulus = bytes.fromhex(run("rsa", "-in", str(key), "-noout", "-modulus").decode().strip().removeprefix("Modulus="))
keys = {"keys": [{"kty": "RSA", "kid": "one", "use": "sig", "alg": "RS256", "n": text(modulus), "e": "AQAB"}]}
(directory / "keys.json").write_text(json.dumps(keys))
now = int(time.time())
parts = [{"alg": "RS256", "kid": "one"}, {"sub": "alice", "scope": "kafka", "iat": now, "exp": now + 3600}]
signed = ".".join(text(json.dumps(part).encode()) for part in parts)
signature = run("dgst", "-sha256", "-sign", str(key), input=signed.encode())
(directory / "token").write_text(f"{signed}.{text(signature)}")
"#;

/// What a listener for clients has, whoever's node it is.
fn for_clients(config: KafkaConfig, provider: &Provider) -> KafkaConfig {
    let validator = "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler";
    config
        .with("listener.name.clients.sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER")
        .with("listener.name.clients.plain.sasl.jaas.config", format!("{PLAIN} user_alice=\"tiger\";"))
        .with("listener.name.clients.scram-sha-256.sasl.jaas.config", format!("{SCRAM};"))
        .with("listener.name.clients.scram-sha-512.sasl.jaas.config", format!("{SCRAM};"))
        .with("listener.name.clients.oauthbearer.sasl.jaas.config", format!("{BEARER};"))
        .with("listener.name.clients.oauthbearer.sasl.server.callback.handler.class", validator)
        .with("sasl.oauthbearer.jwks.endpoint.url", &provider.keys)
}

const USERS: &[&str] = &[
    "--add-scram",
    "SCRAM-SHA-256=[name=alice,password=tiger]",
    "--add-scram",
    "SCRAM-SHA-512=[name=alice,password=tiger]",
    "--add-scram",
    "SCRAM-SHA-512=[name=broker,password=\"lion\"]",
];

/// A controller and two brokers, none of which talks to another one without a log-in.
fn cluster(site: &TestSite, provider: &Provider) -> Vec<Kedge> {
    let protocols = "CONTROLLER:SASL_PLAINTEXT,CLIENTS:SASL_PLAINTEXT,BROKERS:SASL_PLAINTEXT";
    let nodes = "user_node=\"hare\" username=\"node\" password=\"hare\"";
    let to_controllers = |config: KafkaConfig| {
        config
            .with("listener.security.protocol.map", protocols)
            .with("sasl.mechanism.controller.protocol", "PLAIN")
            .with("listener.name.controller.sasl.enabled.mechanisms", "PLAIN")
            .with("listener.name.controller.plain.sasl.jaas.config", format!("{PLAIN} {nodes};"))
    };
    let controller = to_controllers(KafkaConfig::kraft_controllers(site, &[3000]).unwrap().remove(0));
    let voters = controller.voters().to_owned();
    Kedge::format(site, &controller, TEST_CLUSTER_ID, USERS);
    let mut all = vec![Kedge::spawn_formatted(site, controller)];
    for node_id in [1, 2] {
        let config = KafkaConfig::kraft_broker(site, node_id, &voters).unwrap();
        let (clients, brokers) = (site.next_port(), site.next_port());
        let config = to_controllers(for_clients(config, provider))
            .with("listeners", format!("CLIENTS://127.0.0.1:{clients},BROKERS://127.0.0.1:{brokers}"))
            .with("inter.broker.listener.name", "BROKERS")
            .with("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-512")
            .with("listener.name.brokers.sasl.enabled.mechanisms", "SCRAM-SHA-512")
            .with(
                "listener.name.brokers.scram-sha-512.sasl.jaas.config",
                format!("{SCRAM} username=\"broker\" password=\"lion\";"),
            );
        all.push(Kedge::spawn(site, config));
    }
    started(all)
}

/// The properties of a Java client.
fn client_file(site: &TestSite, mechanism: &str, jaas: &str) -> String {
    let path = site.unique_directory("client").unwrap().join("client.properties");
    let mut properties = Properties::new()
        .with("security.protocol", "SASL_PLAINTEXT")
        .with("sasl.mechanism", mechanism)
        .with("sasl.jaas.config", jaas);
    if mechanism == "OAUTHBEARER" {
        let token = site.directory().join("token");
        let handler = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler";
        properties.set("sasl.login.callback.handler.class", handler);
        properties.set("sasl.oauthbearer.token.endpoint.url", format!("file://{}", token.display()));
    }
    properties.write(&path).unwrap();
    path.display().to_string()
}

#[test]
fn clients_log_in_by_each_mechanism_and_brokers_replicate() {
    let site = TestSite::new("secured_sasl").unwrap();
    let provider = Provider::new(site.directory());
    let nodes = cluster(&site, &provider);
    let bootstrap = nodes[1].config.bootstrap();
    let password = "username=\"alice\" password=\"tiger\"";
    let admin = client_file(&site, "SCRAM-SHA-256", &format!("{SCRAM} {password};"));
    let create =
        ["--create", "--topic", TOPIC, "--replication-factor", "2", "--partitions", "2", "--command-config", &admin];
    JavaTool::topics(&site, &bootstrap).args(create).run().unwrap().success().unwrap();

    let mechanisms = [("PLAIN", PLAIN), ("SCRAM-SHA-512", SCRAM), ("OAUTHBEARER", BEARER)];
    for (number, (mechanism, module)) in mechanisms.into_iter().enumerate() {
        let options = if mechanism == "OAUTHBEARER" { "" } else { password };
        let client = client_file(&site, mechanism, &format!("{module} {options};"));
        let producer = JavaTool::console_producer(&site, &bootstrap, TOPIC);
        producer.args(["--producer.config", &client]).input("java\n").run().unwrap().success().unwrap();
        let count = (1 + 3 * number).to_string();
        let consumer = JavaTool::console_consumer(&site, &bootstrap, TOPIC);
        let read = consumer.args(["--consumer.config", &client, "--max-messages", &count]).run().unwrap();
        assert!(read.success().unwrap().contains("java"));
        let secret = if mechanism == "OAUTHBEARER" { provider.token.as_str() } else { "tiger" };
        let python = Python::run(&site, Path::new(CLIENTS), [&bootstrap, TOPIC, mechanism, "alice", secret], SOON);
        assert_eq!(python.unwrap().success().unwrap(), "librdkafka\naiokafka\n", "{mechanism}");
    }

    eventually(SOON, "both replicas in sync", || {
        let describe = ["--describe", "--under-replicated-partitions", "--command-config", &admin];
        let told = JavaTool::topics(&site, &bootstrap).args(describe).run().unwrap().success().unwrap();
        if told.is_empty() { Ok(()) } else { Err(told) }
    })
    .unwrap();
    for node in &nodes {
        let log = std::fs::read_to_string(node.process.log()).unwrap();
        assert!(["tiger", "lion", "hare", &provider.token].iter().all(|secret| !log.contains(secret)));
    }
}

/// What a listener's clients are told is what Apache Kafka tells them.
#[test]
fn whoever_is_turned_away_reads_apaches_words() {
    let site = TestSite::new("secured_sasl_refusals").unwrap();
    let provider = Provider::new(site.directory());
    let combined = |node_id| {
        let config = KafkaConfig::kraft_combined(&site, node_id).unwrap();
        let listeners = config.properties().get("listeners").unwrap().replace("PLAINTEXT://", "CLIENTS://");
        for_clients(config, &provider)
            .with("listeners", listeners)
            .with("listener.security.protocol.map", "CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT")
            .with("inter.broker.listener.name", "CLIENTS")
            .with("sasl.mechanism.inter.broker.protocol", "PLAIN")
            .with("listener.name.clients.sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,OAUTHBEARER")
            .with(
                "listener.name.clients.plain.sasl.jaas.config",
                format!("{PLAIN} user_alice=\"tiger\" username=\"alice\" password=\"tiger\";"),
            )
    };
    let kedge = started(vec![Kedge::spawn(&site, combined(1))]);
    let apache = combined(2).format_storage(TEST_CLUSTER_ID).unwrap().start().unwrap();
    let told = |bootstrap: String| {
        let mut told = String::new();
        for (mechanism, module, name, password) in [
            ("PLAIN", PLAIN, "alice", "wrong"),
            ("SCRAM-SHA-256", SCRAM, "nobody", "wrong"),
            ("SCRAM-SHA-512", SCRAM, "alice", "tiger"),
        ] {
            let client =
                client_file(&site, mechanism, &format!("{module} username=\"{name}\" password=\"{password}\";"));
            let list = JavaTool::topics(&site, &bootstrap).args(["--list", "--command-config", &client]).run().unwrap();
            let answer = format!("{}{}", list.stdout, list.stderr);
            let line = answer.lines().find(|line| line.contains("Exception: ")).unwrap_or(&answer);
            writeln!(told, "{mechanism}: {line}").unwrap();
            let python = Python::run(&site, Path::new(CLIENTS), [&*bootstrap, TOPIC, mechanism, name, password], SOON);
            let python = python.unwrap().success().unwrap();
            let port = bootstrap.rsplit(':').next().unwrap();
            told.push_str(&python.replace(&bootstrap, "BOOTSTRAP").replace(port, "PORT"));
        }
        told
    };
    let expected = told(apache.bootstrap());
    assert!(expected.contains("Invalid username or password"), "{expected}");
    assert_eq!(told(kedge[0].config.bootstrap()), expected);
}
