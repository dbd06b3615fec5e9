//! Nodes and clients that authenticate only with TLS certificates.

use std::process::Command;

use kedge_harness::{
    Kedge, SOON,
    cluster::{started, with_all},
    secured::{Credentials, Login, STANDARD_AUTHORIZER, STORE_PASSWORD},
    wait_for,
};
use kedge_real_parts::{KafkaConfig, TestSite};

const TOPIC: &str = "secured";

#[test]
fn clients_and_nodes_are_known_by_their_certificates() {
    let site = TestSite::new("secured_tls").unwrap();
    let credentials = Credentials::new(&site);
    credentials.sign("alice", "/O=Acme,Inc./CN=alice", 30);
    let secret = credentials.write("secret.properties", format!("store={STORE_PASSWORD}\n"));
    let provided = |config: KafkaConfig| {
        with_all(config, &credentials.stores_of("node"))
            .with("listener.security.protocol.map", "CONTROLLER:SSL,SSL:SSL")
            .with("inter.broker.listener.name", "SSL")
            .with("ssl.client.auth", "required")
            .with("authorizer.class.name", STANDARD_AUTHORIZER)
            .with("super.users", "User:CN=node,O=Acme")
            .with("config.providers", "file")
            .with("config.providers.file.class", "org.apache.kafka.common.config.provider.FileConfigProvider")
            .with("ssl.keystore.password", format!("${{file:{secret}:store}}"))
    };
    let controller = provided(KafkaConfig::kraft_controllers(&site, &[3000]).unwrap().remove(0));
    let voters = controller.voters().to_owned();
    let mut all = vec![Kedge::spawn(&site, controller.with("kedge.fast.failover.enable", true))];
    for node_id in [1, 2] {
        let config = provided(KafkaConfig::kraft_broker(&site, node_id, &voters).unwrap());
        let listener = format!("SSL://127.0.0.1:{}", site.next_port());
        all.push(Kedge::spawn(&site, config.with("listeners", listener)));
    }
    let mut nodes = started(all);
    let bootstrap = nodes[1].config.bootstrap();

    let tool = |line: &str| credentials.tool(&bootstrap, Login::Certificate("node"), line);
    let alice = r"User:CN=alice,O=Acme\,Inc.";
    tool(&format!("acls --add --allow-principal {alice} --producer --consumer --topic {TOPIC} --group *"));
    tool(&format!("topics --create --topic {TOPIC} --replication-factor 2 --partitions 2"));
    credentials.every_client_works(&bootstrap, TOPIC, &[Login::Certificate("alice")]);

    wait_for("both replicas in sync", || {
        let told = tool("topics --describe --under-replicated-partitions");
        if told.is_empty() { Ok(()) } else { Err(told) }
    });

    // A renewal hook replaces the certificate file, and at most sends a signal.
    let days = || nodes[1].metric("kedge_tls_certificate_expiry_days{listener=\"SSL\"}");
    assert!((19.0..=20.0).contains(&days()), "{}", days());
    credentials.sign("node", "/O=Acme/CN=node", 25);
    let pid = nodes[1].process.pid().to_string();
    assert!(Command::new("kill").args(["-HUP", &pid]).status().unwrap().success());
    wait_for("the new certificate", || if days() > 24.0 { Ok(()) } else { Err(days().to_string()) });
    // Or a dynamic config names another keystore, with a different password.
    std::fs::copy(credentials.path("node.p12"), credentials.path("kept.p12")).unwrap();
    credentials.sign("node", "/O=Acme/CN=node", 28);
    let export = format!(
        "mv kept.p12 node.p12; openssl pkcs12 -export -in node.pem -passout pass:{STORE_PASSWORD}-2 -out next.p12"
    );
    site.shell(&export, "").unwrap().success().unwrap();
    let (key, store) = ("listener.name.ssl.ssl.keystore", credentials.path("next.p12"));
    tool(&format!("configs --alter --broker 1 --add-config {key}.location={store},{key}.password={STORE_PASSWORD}-2"));
    wait_for("the next certificate", || days() > 27.0);
    tool("topics --list");
    // The controller has kept a connection to each broker, and need not wait for the end of a session.
    nodes[2].kill();
    nodes[0].process.wait_for_log_line(&["a broker refuses connections", "broker_id=2"], SOON).unwrap();
    for node in &nodes {
        assert!(!std::fs::read_to_string(node.process.log()).unwrap().contains(STORE_PASSWORD));
    }
}
