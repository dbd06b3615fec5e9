//! How the controllers find a broker that restarts at a new address during a rollback.
//!
//! Such a broker can register with neither store until some broker has taken over as the ZooKeeper controller. If all brokers have
//! restarted, the quorum would know no address to ask. So a starting broker announces its own.

use std::{collections::BTreeMap, time::Duration};

use kedge_cluster::membership::SharedMembership;
use kedge_metadata_state::{BrokerId, Image, sidecar::MigrationPhase};
use kedge_metadata_store::{Registration, membership::Step};
use kedge_migration::node_api::{NodeReply, NodeRequest};
use kedge_net::{connector::SharedConnector, node_api};
use parking_lot::{Mutex, MutexGuard};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};
use tracing::debug;

const INTERVAL: Duration = Duration::from_secs(2);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// An announcement that is not repeated counts for this long.
const LIFETIME: Duration = Duration::from_secs(10);

/// `host:port` by listener name.
type Addresses = BTreeMap<String, String>;

/// The broker's side.
pub(crate) struct Announcer {
    pub(crate) cluster_id: String,
    pub(crate) registration: Registration,
    pub(crate) connector: SharedConnector,
    pub(crate) voters: BTreeMap<BrokerId, String>,
}

impl Announcer {
    /// Announces the addresses to every voter until the broker serves clients. A normal startup ends before the first announcement.
    pub(crate) async fn run(self, membership: SharedMembership) {
        let listeners = self.registration.listeners().iter();
        let request = NodeRequest::Announce {
            cluster_id: self.cluster_id,
            broker_id: self.registration.broker.broker_id,
            addresses: listeners.map(|listener| (listener.listener_name.clone(), listener.address())).collect(),
        };
        // Dropping the set ends the tasks.
        let mut tasks = JoinSet::new();
        for voter in self.voters.into_values() {
            tasks.spawn(repeat(self.connector.clone(), voter, request.clone()));
        }
        membership.until(|membership| membership.step() == Step::Serve).await;
    }
}

async fn repeat(connector: SharedConnector, voter: String, request: NodeRequest) {
    loop {
        sleep(INTERVAL).await;
        let reply = node_api::call::<_, NodeReply>(&connector, &voter, &request, REQUEST_TIMEOUT).await;
        debug!(voter, ?reply, "announced this broker's addresses");
    }
}

/// Whether a controller accepts this broker's announcement. The stored phase decides, because a rollback may be shown as blocked.
///
/// Outside a rollback the broker can register, and a second process with its id must not hide it.
pub(crate) fn is_expected(image: &Image, broker_id: BrokerId) -> bool {
    let phase = image.sidecar.migration.as_ref().map(|facts| facts.phase);
    phase == Some(MigrationPhase::RollingBack) && image.cluster.brokers.contains_key(&broker_id)
}

/// The controller's side: the latest announcement of each broker.
#[derive(Default)]
pub(crate) struct Announcements(Mutex<BTreeMap<BrokerId, (Instant, Addresses)>>);

impl Announcements {
    pub(crate) fn insert(&self, broker_id: BrokerId, addresses: Addresses) {
        self.current().insert(broker_id, (Instant::now(), addresses));
    }

    pub(crate) fn address(&self, broker_id: BrokerId, listener_name: &str) -> Option<String> {
        self.current().get(&broker_id)?.1.get(listener_name).cloned()
    }

    fn current(&self) -> MutexGuard<'_, BTreeMap<BrokerId, (Instant, Addresses)>> {
        let mut all = self.0.lock();
        all.retain(|_, (received, _)| received.elapsed() < LIFETIME);
        all
    }
}
