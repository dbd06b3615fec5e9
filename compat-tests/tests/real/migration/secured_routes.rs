//! The options of the cluster builder in combination: each live route with its own security between the nodes, and two log directories.

use kedge_harness::{
    builder::{ClusterBuilder, Route},
    cluster::Shape,
    secured::Security,
    topics::create_in_sync,
};
use kedge_real_parts::TestSite;

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 2 };

/// A full ISR shows that the brokers reach the controller and each other.
fn assert_replicates(bootstrap: &str, topic: &str) {
    create_in_sync(bootstrap, topic, (4, 2), &[]);
}

fn migrates(route: Route, security: Security) {
    let site = TestSite::new("secured_routes").unwrap();
    let subject = ClusterBuilder::new(&site, route, SHAPE).security(security).log_dirs(2).prepare();
    assert_replicates(&subject.cluster.bootstrap(), "before");
    if route == Route::Combined {
        subject.add_voters().success().unwrap();
    }
    subject.forward();
    assert_replicates(&subject.cluster.bootstrap(), "in-dual");
    subject.wait_until_equal();
    subject.finalize();
    assert_replicates(&subject.cluster.bootstrap(), "after");
}

#[test]
fn separate_controllers_with_sasl_and_tls() {
    migrates(Route::Separate, Security::SaslSsl);
}

#[test]
fn controllers_on_the_brokers_with_client_certificates() {
    migrates(Route::Combined, Security::Ssl);
}

#[cfg(feature = "long")]
#[test]
fn the_other_protocols_on_both_routes() {
    migrates(Route::Separate, Security::Ssl);
    migrates(Route::Separate, Security::SaslPlaintext);
    migrates(Route::Combined, Security::SaslSsl);
    migrates(Route::Combined, Security::SaslPlaintext);
}

#[cfg(feature = "long")]
#[test]
fn an_apache_kafka_broker_beside_kedge_in_kraft_mode() {
    use kedge_harness::node::Program;
    let site = TestSite::new("secured_routes").unwrap();
    let apache = Program::Apache(kedge_real_parts::ClassPath::Kafka3_9_2);
    let builder = ClusterBuilder::new(&site, Route::KRaft, SHAPE).program([2], apache);
    let nodes = builder.security(Security::SaslSsl).log_dirs(2).start_nodes();
    assert!(!nodes.brokers[1].is_kedge());
    assert_replicates(&nodes.brokers[0].bootstrap(), "shared");
}
