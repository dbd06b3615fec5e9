//! Secured clusters that the runs of `cargo xtask chaos` do not have: SASL without TLS, and an Apache Kafka broker beside Kedge.

use kedge_harness::{
    builder::{ClusterBuilder, Route},
    cluster::Shape,
    node::Program,
    secured::Security,
    topics::create_in_sync,
};
use kedge_real_parts::TestSite;

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 2 };

/// A full ISR shows that the brokers reach the controller and each other.
fn assert_replicates(bootstrap: &str, topic: &str) {
    create_in_sync(bootstrap, topic, (4, 2), &[]);
}

fn migrates(route: Route) {
    let site = TestSite::new("secured_routes").unwrap();
    let subject = ClusterBuilder::new(&site, route, SHAPE).security(Security::SaslPlaintext).log_dirs(2).prepare();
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
fn both_routes_with_sasl_and_no_tls() {
    migrates(Route::Separate);
    migrates(Route::Combined);
}

#[test]
fn an_apache_kafka_broker_beside_kedge_in_kraft_mode() {
    let site = TestSite::new("secured_routes").unwrap();
    let apache = Program::Apache(kedge_real_parts::ClassPath::Kafka3_9_2);
    let builder = ClusterBuilder::new(&site, Route::KRaft, SHAPE).program([2], apache);
    let nodes = builder.security(Security::SaslSsl).log_dirs(2).start_nodes();
    assert!(!nodes.brokers[1].is_kedge());
    assert_replicates(&nodes.brokers[0].bootstrap(), "shared");
}
