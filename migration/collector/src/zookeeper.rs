//! Whether ZooKeeper works, for brokers that do not report it.
//!
//! An Apache Kafka broker could be sent a request that it has to answer from ZooKeeper. But during an outage, each such request blocks
//! one of its few request handlers until ZooKeeper returns, so a status that is polled would stop the broker.

use kedge_health::facts::{Failure, FailureKind};
use kedge_inspect::tree;
use kedge_metadata_state::BrokerId;
use kedge_net::connector::SharedConnector;
use kedge_security::ListenerKeys;
use tokio::time::{Instant, timeout_at};

use crate::link::{Limit, Link};

/// How a client connects to ZooKeeper.
#[derive(Clone, Debug)]
pub struct ZooKeeperAccess {
    /// Without it, a broker is asked for its `zookeeper.connect`.
    pub connect: Option<String>,
    /// The `zookeeper.*` settings.
    pub keys: ListenerKeys,
    /// They may name a JAAS file.
    pub jvm_options: String,
}

/// A broker in ZooKeeper mode that has answered.
pub(crate) struct Broker {
    pub(crate) connector: SharedConnector,
    pub(crate) id: BrokerId,
    pub(crate) address: String,
    pub(crate) cluster_id: Option<String>,
}

/// Opens a session, and checks that the ensemble has the broker's cluster.
pub(crate) async fn check(access: &ZooKeeperAccess, broker: &Broker, deadline: Instant) -> Result<(), Failure> {
    let connect = match &access.connect {
        Some(connect) => connect.clone(),
        None => {
            let mut link = Link::open(&broker.connector, &broker.address, Limit::Until(deadline)).await?;
            let connect = link.broker_config(broker.id, "zookeeper.connect").await?;
            connect
                .ok_or_else(|| Failure::new(FailureKind::Failed, "the broker does not show its zookeeper.connect"))?
        }
    };
    let failed = |why: &dyn std::fmt::Display| Failure::new(FailureKind::Failed, format!("{connect}: {why}"));
    let ensemble = tree::ensemble(&connect, &access.keys, &access.jvm_options).map_err(|error| failed(&error))?;
    let read = timeout_at(deadline, tree::read_brokers(&ensemble, deadline.saturating_duration_since(Instant::now())));
    let found = read.await.map_err(|_| failed(&"timed out"))?.map_err(|error| failed(&error))?;
    if found.cluster_id == broker.cluster_id { Ok(()) } else { Err(failed(&"it does not hold this cluster")) }
}
