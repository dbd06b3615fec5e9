//! Real clients authenticate with each SASL mechanism and then work normally. The nodes also use SASL among themselves.

use std::fmt::Write;

use kedge_harness::{
    Kedge, SOON,
    cluster::{started, with_all},
    secured::{Credentials, Login, PLAIN, SCRAM, STANDARD_AUTHORIZER},
    wait_for,
};
use kedge_real_parts::{ClassPath, JavaTool, KafkaConfig, Properties, TEST_CLUSTER_ID, TestSite};

const TOPIC: &str = "secured";
const ADMIN: Login = Login::Password("SCRAM-SHA-512", "broker", "lion");
const ALICE: Login = Login::Password("PLAIN", "alice", "tiger");

const USERS: &[&str] = &[
    "--add-scram",
    "SCRAM-SHA-256=[name=alice,password=tiger]",
    "--add-scram",
    "SCRAM-SHA-512=[name=alice,password=tiger]",
    "--add-scram",
    "SCRAM-SHA-512=[name=broker,password=\"lion\"]",
];

/// A controller and two brokers, which authenticate to each other. Of all clients, only alice has permissions.
fn cluster(site: &TestSite, credentials: &Credentials, extra: &Properties) -> Vec<Kedge> {
    let protocols = "CONTROLLER:SASL_PLAINTEXT,CLIENTS:SASL_SSL,BROKERS:SASL_PLAINTEXT";
    let nodes = "user_node=\"hare\" username=\"node\" password=\"hare\"";
    let to_controllers = |config: KafkaConfig| {
        config
            .with("listener.security.protocol.map", protocols)
            .with("authorizer.class.name", STANDARD_AUTHORIZER)
            .with("super.users", "User:node;User:broker")
            .with("delegation.token.secret.key", "lynx")
            .with("sasl.mechanism.controller.protocol", "PLAIN")
            .with("listener.name.controller.sasl.enabled.mechanisms", "PLAIN")
            .with("listener.name.controller.plain.sasl.jaas.config", format!("{PLAIN} {nodes};"))
    };
    let controller = to_controllers(KafkaConfig::kraft_controllers(site, &[3000]).unwrap().remove(0));
    let voters = controller.voters().to_owned();
    Kedge::format(site, &controller, TEST_CLUSTER_ID, USERS);
    let mut all = vec![Kedge::spawn_formatted(site, controller)];
    let for_clients = credentials
        .every_mechanism("clients", "user_alice=\"tiger\"")
        .merged(&credentials.stores_of("node"))
        .merged(extra);
    for node_id in [1, 2] {
        let config = KafkaConfig::kraft_broker(site, node_id, &voters).unwrap();
        let (clients, brokers) = (site.next_port(), site.next_port());
        let config = to_controllers(with_all(config, &for_clients))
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
    let nodes = started(all);
    let tool = |line: String| credentials.tool(&nodes[1].bootstrap(), ADMIN, &line);
    tool(format!("acls --add --allow-principal User:alice --producer --consumer --topic {TOPIC} --group *"));
    tool(format!("topics --create --topic {TOPIC} --replica-assignment 1:2,2:1"));
    nodes
}

/// Every way in which alice authenticates by SASL.
fn logins<'a>(credentials: &'a Credentials, (token_id, hmac): &'a (String, String)) -> [Login<'a>; 5] {
    [
        ALICE,
        Login::Password("SCRAM-SHA-256", "alice", "tiger"),
        Login::Password("SCRAM-SHA-512", "alice", "tiger"),
        Login::Bearer(&credentials.bearer_token),
        Login::Token(token_id, hmac),
    ]
}

#[test]
fn clients_authenticate_by_each_mechanism_and_brokers_replicate() {
    let site = TestSite::new("secured_sasl").unwrap();
    let credentials = Credentials::new(&site);
    let nodes = cluster(&site, &credentials, &Properties::new());
    let bootstrap = nodes[1].bootstrap();
    let token = credentials.delegation_token(&bootstrap, ALICE);
    credentials.every_client_works(&bootstrap, TOPIC, &logins(&credentials, &token));

    wait_for("both replicas in sync", || {
        let told = credentials.tool(&bootstrap, ADMIN, "topics --describe --under-replicated-partitions");
        if told.is_empty() { Ok(()) } else { Err(told) }
    });
    for node in &nodes {
        let log = std::fs::read_to_string(node.process.log()).unwrap();
        assert!(["tiger", "lion", "hare", &credentials.bearer_token].iter().all(|secret| !log.contains(secret)));
    }
}

/// KIP-368.
#[test]
fn a_client_reauthenticates_on_its_connection_by_each_mechanism() {
    let site = TestSite::new("secured_sasl_again").unwrap();
    let credentials = Credentials::new(&site);
    let nodes = cluster(&site, &credentials, &Properties::new().with("connections.max.reauth.ms", 2_000));
    let bootstrap = nodes[1].bootstrap();
    let token = credentials.delegation_token(&bootstrap, ALICE);
    let files = logins(&credentials, &token).map(|login| credentials.client_file(login));
    let args = ["again", &bootstrap, TOPIC].into_iter().chain(files.iter().map(String::as_str));
    let told = credentials.java_client().run(ClassPath::Kafka3_9_2, args, SOON).unwrap().success().unwrap();
    assert_eq!(told, "ok\n".repeat(files.len()));
}

#[test]
fn a_client_is_held_to_its_quotas_and_another_one_is_not() {
    let site = TestSite::new("secured_sasl_quotas").unwrap();
    let credentials = Credentials::new(&site);
    let nodes = cluster(&site, &credentials, &Properties::new());
    let bootstrap = nodes[1].bootstrap();
    let quotas = "configs --alter --user alice --add-config producer_byte_rate=10000,consumer_byte_rate=8000";
    credentials.tool(&bootstrap, ADMIN, quotas);
    let args = ["throttled", &bootstrap, TOPIC, &credentials.client_file(ADMIN), &credentials.client_file(ALICE)];
    let told = credentials.java_client().run(ClassPath::Kafka3_9_2, args, SOON).unwrap().success().unwrap();
    let throttle_ms: Vec<u32> = told.split_whitespace().map(|number| number.parse().unwrap()).collect();
    // 120,000 bytes are worth 12 s. The first fetch is cut at 80,000, in the second record: 140,000 are worth 17.5 s. Of each the window
    // is free, which is 10 to 11 s.
    assert!(matches!(throttle_ms[..], [0, 0, 1_000..2_200, 6_500..7_700]), "{told}");
}

/// What a listener's clients are told is what Apache Kafka tells them.
#[test]
fn a_rejected_client_gets_apache_kafka_s_error_message() {
    let site = TestSite::new("secured_sasl_refusals").unwrap();
    let credentials = Credentials::new(&site);
    let combined = |node_id| {
        let config = KafkaConfig::kraft_combined(&site, node_id).unwrap();
        let listeners = config.properties().get("listeners").unwrap().replace("PLAINTEXT://", "CLIENTS://");
        with_all(
            config,
            &credentials.every_mechanism("clients", "user_alice=\"tiger\" username=\"alice\" password=\"tiger\""),
        )
        .with("listeners", listeners)
        .with("listener.security.protocol.map", "CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT")
        .with("inter.broker.listener.name", "CLIENTS")
        .with("sasl.mechanism.inter.broker.protocol", "PLAIN")
        .with("listener.name.clients.sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,OAUTHBEARER")
    };
    let kedge = Kedge::start(&site, combined(1));
    let apache = combined(2).format_storage(TEST_CLUSTER_ID).unwrap().start().unwrap();
    let told = |bootstrap: String| {
        let mut told = String::new();
        for (mechanism, name, password) in
            [("PLAIN", "alice", "wrong"), ("SCRAM-SHA-256", "nobody", "wrong"), ("SCRAM-SHA-512", "alice", "tiger")]
        {
            let client = credentials.client(Login::Password(mechanism, name, password));
            let client = credentials.write("client.properties", client.with("security.protocol", "SASL_PLAINTEXT"));
            let list = JavaTool::topics(&site, &bootstrap).args(["--list", "--command-config", &client]).run().unwrap();
            let answer = format!("{}{}", list.stdout, list.stderr);
            let line = answer.lines().find(|line| line.contains("Exception: ")).unwrap_or(&answer);
            writeln!(told, "{mechanism}: {line}").unwrap();
            let python =
                credentials.told_by_python(&bootstrap, TOPIC, &format!("SASL_PLAINTEXT {mechanism} {name} {password}"));
            let port = bootstrap.rsplit(':').next().unwrap();
            told.push_str(&python.replace(&bootstrap, "BOOTSTRAP").replace(port, "PORT"));
        }
        told
    };
    let expected = told(apache.bootstrap());
    assert!(expected.contains("Invalid username or password"), "{expected}");
    assert_eq!(told(kedge.bootstrap()), expected);
}
