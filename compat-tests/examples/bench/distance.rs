//! A delay between brokers on one machine. Clients and controllers are not delayed.

use std::time::Duration;

use kedge_harness::link::Link;
use kedge_real_parts::{KafkaConfig, TestSite};

/// Gives a combined node a listener for other brokers, which reach it through a link that adds `round_trip`.
pub(crate) fn set_apart(site: &TestSite, config: KafkaConfig, round_trip: Duration) -> KafkaConfig {
    let listener = format!("127.0.0.1:{}", site.next_port());
    let listeners = format!("{},BROKERS://{listener}", config.properties().get("listeners").expect("it listens"));
    // The link stays open until the benchmark exits.
    let link = Box::leak(Box::new(Link::with_delay(site, listener, round_trip / 2)));
    let advertised = format!("PLAINTEXT://{},BROKERS://{}", config.bootstrap(), link.address);
    config
        .with("listeners", listeners)
        .with("advertised.listeners", advertised)
        .with("inter.broker.listener.name", "BROKERS")
        .with("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT")
}
