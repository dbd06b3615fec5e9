//! A ZooKeeper-mode broker tells clients nothing about its own password, or those of its SASL/PLAIN users.

use std::{io::ErrorKind, net::TcpListener};

use kedge_harness::{
    builder::{ClusterBuilder, Route},
    cluster::Shape,
    node_calls,
    secured::PLAIN,
};
use kedge_real_parts::{KafkaConfig, TestSite};
use serde_json::json;

#[test]
fn password_digests_are_reported_only_on_the_inter_broker_listener() {
    let site = TestSite::new("password_digests").unwrap();
    let add_listeners = |config: KafkaConfig| {
        let [open, secured] = [(); 2].map(|()| format!("127.0.0.1:{}", site.next_port()));
        let listeners = format!("PLAINTEXT://{},OPEN://{open},SECURED://{secured}", config.bootstrap());
        config
            .with("listeners", listeners)
            .with("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,OPEN:PLAINTEXT,SECURED:SASL_PLAINTEXT")
            .with("listener.name.secured.sasl.enabled.mechanisms", "PLAIN")
            .with("listener.name.secured.plain.sasl.jaas.config", format!(r#"{PLAIN} user_alice="planted-tiger";"#))
    };
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 0, n_brokers: 1 };
    let cluster = ClusterBuilder::new(&site, Route::None, shape).each_broker(add_listeners).start();
    let digest = |listener| {
        let described = node_calls::describe(&cluster.brokers[0].address_of(listener)).unwrap();
        described["files"]["users"]["alice"].as_str().unwrap().to_owned()
    };
    assert!(u8::from_str_radix(&digest("PLAINTEXT"), 16).is_ok());
    assert_eq!(digest("OPEN"), "[hidden]");
}

#[test]
fn a_client_cannot_make_a_broker_authenticate_at_its_address() {
    let site = TestSite::new("password_to_client").unwrap();
    let log_in_to_others = |config: KafkaConfig| {
        let listeners = format!("PLAINTEXT://{},SECURED://127.0.0.1:{}", config.bootstrap(), site.next_port());
        let login = format!(r#"{PLAIN} username="broker" password="planted-tiger" user_broker="planted-tiger";"#);
        config
            .with("listeners", listeners)
            .with("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,SECURED:SASL_PLAINTEXT,KRAFT:SASL_PLAINTEXT")
            .with("inter.broker.listener.name", "SECURED")
            .with("controller.listener.names", "KRAFT")
            .with("sasl.enabled.mechanisms", "PLAIN")
            .with("sasl.mechanism.inter.broker.protocol", "PLAIN")
            .with("sasl.mechanism.controller.protocol", "PLAIN")
            .with("listener.name.secured.plain.sasl.jaas.config", &login)
            .with("listener.name.kraft.plain.sasl.jaas.config", &login)
    };
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 0, n_brokers: 1 };
    let cluster = ClusterBuilder::new(&site, Route::None, shape).each_broker(log_in_to_others).start();
    let address = cluster.brokers[0].address_of("PLAINTEXT");
    let client = TcpListener::bind("127.0.0.1:0").unwrap();
    client.set_nonblocking(true).unwrap();
    let voters = json!({ "3000": client.local_addr().unwrap().to_string() });
    let cluster_id = node_calls::describe(&address).unwrap()["cluster_id"].clone();
    for request in [
        json!({ "try": { "controllers": voters, "brokers": {}, "zookeeper": false } }),
        json!({ "arm": { "cluster_id": cluster_id, "voters": voters } }),
    ] {
        let answer = node_calls::call(&address, &request, node_calls::ORDER_TIMEOUT).unwrap();
        assert_eq!(client.accept().err().map(|error| error.kind()), Some(ErrorKind::WouldBlock), "{answer}");
        assert!(answer["refused"].to_string().contains("705"), "{answer}");
    }
}
