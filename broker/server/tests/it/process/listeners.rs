//! When a broker's port takes connections.

use std::{io::ErrorKind, net::TcpStream};

use super::cluster::{BROKER, Cluster};

#[test]
fn a_broker_that_waits_for_the_quorum_refuses_connections_until_it_can_serve_them() {
    let mut cluster = Cluster::start(false);
    cluster.nodes.clear();
    cluster.spawn(BROKER);
    cluster.wait_for(BROKER, "registration failed, trying again");
    assert_eq!(TcpStream::connect(cluster.address(BROKER)).unwrap_err().kind(), ErrorKind::ConnectionRefused);

    (1..BROKER).for_each(|node_id| cluster.spawn(node_id));
    cluster.wait_for(BROKER, "Kafka Server started");
    cluster.assert_has_all_records();
}
