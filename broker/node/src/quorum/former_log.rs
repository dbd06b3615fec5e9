//! Recognizes the Apache Kafka brokers in migration mode that were running while all controllers were formatted again.
//!
//! Such a broker does not check the ID of the log. But it registers only once, when it starts, so the new log does not know it.

use std::{collections::BTreeMap, time::Duration};

use kedge_metadata_state::{BrokerId, image::ZkMigrationState};
use kedge_metadata_store::MetadataFetch;
use kedge_raft::MetadataLog;
use parking_lot::Mutex;
use tracing::warn;

/// How long a fetch waits for the registration of a broker that has just started.
const REGISTRATION_TIME: Duration = Duration::from_millis(200);
/// A controller that is only catching up learns of the registration before that.
const REFUSALS_BEFORE_WARNING: u32 = 10;
const BROKERS_MAX: usize = 10_000;

/// The number of refused fetches of each broker.
#[derive(Default)]
pub(crate) struct FormerLogBrokers(Mutex<BTreeMap<BrokerId, u32>>);

impl FormerLogBrokers {
    pub(super) async fn refuses(&self, log: &MetadataLog, broker_id: BrokerId, ask: MetadataFetch) -> bool {
        if !is_unknown(log, broker_id, ask) {
            return false;
        }
        tokio::time::sleep(REGISTRATION_TIME).await;
        let mut refusals = self.0.lock();
        if ask.fetch_offset > 0 && refusals.len() < BROKERS_MAX {
            let count = refusals.entry(broker_id).or_default();
            *count = count.saturating_add(1);
            if *count == REFUSALS_BEFORE_WARNING {
                warn!(
                    "broker {broker_id} has metadata records, but has not registered with this quorum. If the controllers \
                     were formatted again, restart the broker before you migrate"
                );
            }
        }
        true
    }
}

fn is_unknown(log: &MetadataLog, broker_id: BrokerId, ask: MetadataFetch) -> bool {
    // The answer to a lower epoch only names the leader, which a broker needs in order to register.
    if ask.current_leader_epoch < log.leader_and_epoch().leader_epoch {
        return false;
    }
    let image = log.image();
    let is_before_migration = image.features.metadata_version.is_none()
        || image.features.zk_migration_state == ZkMigrationState::PreMigration;
    is_before_migration && !image.cluster.brokers.contains_key(&broker_id)
}
