//! A ZooKeeper-mode broker tells clients nothing about the passwords of its SASL/PLAIN users.

use kedge_harness::{
    builder::{ClusterBuilder, Route},
    cluster::Shape,
    node_calls,
    secured::PLAIN,
};
use kedge_real_parts::{KafkaConfig, TestSite};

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
