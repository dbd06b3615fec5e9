//! Asks the nodes of a Kedge or Apache Kafka cluster for the facts that `kedge_health` judges. It changes nothing in the cluster.
//!
//! Begin with [`status`]. A round has two stages, and ends at its deadline whatever the nodes do:
//!
//! 1. `discovery` asks all given addresses at once, and each further address as soon as a node names it. `probe` has the requests for
//!    one node, and `zookeeper` those for ZooKeeper. This stage gets two thirds of the time.
//! 2. `partitions` gets all partitions from the one node with the best metadata.
//!
//! The number of requests depends on the number of nodes, and not on that of partitions.
//!
//! [`link`] has each request and the reading of its answer. `kedge safe-to-restart` and the waits of `kedge migrate run` use it too.

mod discovery;
pub mod link;
mod partitions;
mod probe;
#[cfg(test)]
mod tests;
mod zookeeper;

use std::time::Duration;

use kedge_config::SecurityProtocol;
use kedge_health::{
    cluster::Cluster,
    facts::{Facts, Given, Role},
    quorum::{QuorumDescription, SAMPLE_INTERVAL},
    status::Status,
};
use kedge_net::{clock::Clock, connector::SharedConnector};
use tokio::time::{Instant, sleep_until};

use self::link::{Limit, Link};
pub use self::zookeeper::ZooKeeperAccess;

/// The time for one round. It leaves a process the rest of five seconds to start and to print.
pub const TIMEOUT: Duration = Duration::from_millis(4200);

/// A cluster, and how to reach it.
#[derive(Clone, Debug)]
pub struct Target {
    /// The addresses at which to begin.
    pub given: Given,
    pub to_brokers: SharedConnector,
    pub to_controllers: SharedConnector,
    /// That of `to_brokers`. It chooses among a broker's listeners if only a controller lists them.
    pub security_protocol: SecurityProtocol,
    /// The listener to prefer then.
    pub listener_name: Option<String>,
    /// Without it, only Kedge brokers can tell that ZooKeeper works.
    pub zookeeper: Option<ZooKeeperAccess>,
}

impl Target {
    fn connector(&self, role: Role) -> &SharedConnector {
        match role {
            Role::Broker => &self.to_brokers,
            Role::Controller => &self.to_controllers,
        }
    }
}

/// The health of the cluster, within `timeout`. It cannot fail: what could not be found out is a problem in the status.
pub async fn status(target: &Target, timeout: Duration, clock: &dyn Clock) -> Status {
    Status::of(&collect(target, timeout, clock).await)
}

async fn collect(target: &Target, timeout: Duration, clock: &dyn Clock) -> Facts {
    let deadline = Instant::now() + timeout;
    let (mut facts, described_at) = discovery::run(target, timeout).await;
    let cluster = Cluster::of(&facts);
    let describer = cluster.described.filter(|_| cluster.needs_later_quorum());
    let describer = describer.map(|(role, address, _)| (target.connector(role).clone(), address.to_owned()));
    let later = async {
        let (connector, address) = describer?;
        // Without enough time between the two, a node that runs may not have fetched.
        sleep_until(Some(described_at + SAMPLE_INTERVAL).filter(|at| *at < deadline)?).await;
        describe_again(&connector, &address, deadline).await
    };
    let (later_quorum, ()) = tokio::join!(later, partitions::read(target, &mut facts, deadline));
    facts.later_quorum = later_quorum;
    // A broker that is now known to be down can have left more partitions short of replicas.
    partitions::read_minimums(target, &mut facts, deadline).await;
    Facts { now_ms: clock.now_ms(), ..facts }
}

async fn describe_again(connector: &SharedConnector, address: &str, deadline: Instant) -> Option<QuorumDescription> {
    Link::open(connector, address, Limit::Until(deadline)).await.ok()?.describe_quorum().await.ok()
}
