//! What every partition of a broker shares: who this broker is, who else is alive, the clock, the way to the controller.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicU16, AtomicU64, Ordering},
    },
};

use kedge_log::TruncatedRetention;
use kedge_metadata_state::{
    Authority, BrokerEpoch, BrokerId, Image, MonotonicTime, TopicIdPartition, oldest_peer_version::Release,
};
use kedge_net::{clock::SharedClock, connector::SharedConnector};
use parking_lot::{Mutex, MutexGuard, RwLock};
use tokio::sync::Notify;

use super::{
    config::ReplicaConfig, isr::PartitionQueue, last_replica::Contacts, metrics::ReplicaMetrics, pauses::Pauses,
    pipelining::KedgeFollowers, scrubber::Scrubber, throttle::Throttles,
};
use crate::LinkCell;

/// Czxids carry ZooKeeper's own epoch, at least 1, in their upper half; offsets of a metadata log stay below this.
const SMALLEST_CZXID: i64 = 1 << 32;

/// Shared by all partitions of a broker.
#[derive(Debug)]
pub(crate) struct ReplicaContext {
    /// This broker.
    pub(crate) broker_id: BrokerId,
    /// The node's clock.
    pub(crate) clock: SharedClock,
    /// The way to the controller, with this broker's epoch there.
    pub(crate) link: Arc<LinkCell>,
    /// The way to other brokers.
    pub(crate) connector: SharedConnector,
    /// `replica.lag.time.max.ms`.
    pub(crate) lag_max_ms: i64,
    /// `unclean.leader.election.enable` in the properties file.
    pub(crate) allows_unclean_elections: bool,
    /// `kedge.log.comparison.timeout.ms`. None if there is no limit.
    pub(crate) comparison_timeout_ms: Option<i64>,
    /// How long truncated records are kept.
    pub(crate) truncated_retention: TruncatedRetention,
    /// Candidates with news for the controller.
    pub(crate) comparison_queue: PartitionQueue,
    /// Partitions with an ISR to propose.
    pub(crate) isr_queue: PartitionQueue,
    /// Partitions to sync because this broker is, or may become, their last in-sync replica.
    pub(crate) sync_queue: PartitionQueue,
    /// Which leaders and followers still answer.
    pub(crate) contacts: Contacts,
    /// Which followers run Kedge.
    pub(crate) kedge_followers: KedgeFollowers,
    /// Ticks with the check of `contacts`.
    pub(crate) pauses: Pauses,
    /// Partitions whose log met a disk that fails.
    pub(crate) failed_logs: PartitionQueue,
    /// Partitions whose log lacks a file that no repair can bring back.
    pub(crate) logs_without_files: PartitionQueue,
    /// A replica is damaged or offline, or its disk is full or stalled.
    pub(crate) cannot_serve: Arc<Notify>,
    /// Partitions whose log could not be opened, or not be cut to its end, for want of file descriptors or of disk space.
    without_descriptors: Mutex<BTreeSet<TopicIdPartition>>,
    /// What is known of damage, and which scrubs are asked for.
    pub(crate) scrubber: Scrubber,
    /// What holds replication back.
    pub(crate) throttles: Throttles,
    /// Counters.
    pub(crate) metrics: ReplicaMetrics,
    image: RwLock<Arc<Image>>,
    /// Wakes the one task that waits for another image, or for a replica to fail.
    pub(crate) image_set: Notify,
    /// How many replicas have gone offline without their log directory.
    pub(crate) failed_replicas: AtomicU64,
    /// Major and minor; every append looks at it.
    oldest_peer_version: AtomicU16,
}

impl ReplicaContext {
    pub(crate) fn new(
        config: &ReplicaConfig,
        clock: SharedClock,
        link: Arc<LinkCell>,
        connector: SharedConnector,
        image: Arc<Image>,
    ) -> ReplicaContext {
        let contacts = Contacts::new(config);
        let cannot_serve = Arc::new(Notify::new());
        ReplicaContext {
            scrubber: Scrubber::new(config, connector.clone(), cannot_serve.clone()),
            broker_id: config.broker_id,
            clock,
            link,
            connector,
            lag_max_ms: config.replica_lag_time_max.as_millis() as i64,
            allows_unclean_elections: config.allows_unclean_elections,
            comparison_timeout_ms: config.comparison_timeout_ms,
            truncated_retention: config.truncated_retention,
            comparison_queue: PartitionQueue::default(),
            isr_queue: PartitionQueue::default(),
            sync_queue: PartitionQueue::default(),
            pauses: Pauses::new(contacts.check_interval()),
            contacts,
            kedge_followers: KedgeFollowers::default(),
            failed_logs: PartitionQueue::default(),
            logs_without_files: PartitionQueue::default(),
            cannot_serve,
            without_descriptors: Mutex::default(),
            throttles: Throttles::new(config.replication_quota, config.log_dirs_quota),
            metrics: ReplicaMetrics::default(),
            image: RwLock::new(image),
            image_set: Notify::new(),
            failed_replicas: AtomicU64::new(0),
            oldest_peer_version: AtomicU16::new(u16::from_be_bytes([Release::CURRENT.0, Release::CURRENT.1])),
        }
    }

    pub(crate) fn without_descriptors(&self) -> MutexGuard<'_, BTreeSet<TopicIdPartition>> {
        self.without_descriptors.lock()
    }

    pub(crate) fn now_ms(&self) -> MonotonicTime {
        self.clock.monotonic_now()
    }

    /// The metadata that partitions here act upon.
    pub(crate) fn image(&self) -> Arc<Image> {
        self.image.read().clone()
    }

    pub(crate) fn oldest_peer_version(&self) -> Release {
        let [major, minor] = self.oldest_peer_version.load(Ordering::Relaxed).to_be_bytes();
        Release(major, minor)
    }

    pub(crate) fn set_oldest_peer_version(&self, Release(major, minor): Release) {
        self.oldest_peer_version.store(u16::from_be_bytes([major, minor]), Ordering::Relaxed);
    }

    pub(crate) fn set_image(&self, image: Arc<Image>) {
        *self.image.write() = image;
        self.image_set.notify_one();
    }
}

/// Whether a replica that fetches with `broker_epoch` may be in an ISR (KIP-903). Its broker has to be active, and the
/// epoch has to be that of its registration. The epochs are not compared if one is unknown, as after UpdateMetadata, or
/// comes from the other metadata source.
pub(crate) fn is_isr_eligible(image: &Image, broker_id: BrokerId, broker_epoch: i64) -> bool {
    let Some(registration) = image.cluster.brokers.get(&broker_id) else { return false };
    let comparable = |broker_epoch| comparable_epoch(broker_epoch, image.dialect.authority);
    let (fetched, registered) = (comparable(broker_epoch), comparable(registration.broker_epoch));
    let is_unknown = fetched == BrokerEpoch::UNKNOWN_VALUE || registered == BrokerEpoch::UNKNOWN_VALUE;
    registration.is_active() && (is_unknown || fetched == registered)
}

/// Whether a fetch with `broker_epoch` was sent before the broker's current registration. Its process may have lost since then
/// what the fetch says it has.
pub(crate) fn is_stale_epoch(image: &Image, broker_id: BrokerId, broker_epoch: i64) -> bool {
    let Some(registration) = image.cluster.brokers.get(&broker_id) else { return false };
    let authority = image.dialect.authority;
    // Such a broker may still send its czxid, and that of a standalone ZooKeeper server looks like an epoch of the quorum.
    let is_ambiguous = authority == Authority::KRaft && registration.is_migrating_zk_broker;
    let fetched = comparable_epoch(broker_epoch, authority);
    let registered = comparable_epoch(registration.broker_epoch, authority);
    !is_ambiguous && fetched != BrokerEpoch::UNKNOWN_VALUE && fetched < registered
}

/// The broker epoch of a Fetch request, if `authority` has issued it. Otherwise −1.
///
/// A Fetch does not say who has issued its epoch, and during a migration some brokers have switched while others have
/// not. But the ranges of czxids and of metadata log offsets do not overlap.
pub(crate) fn comparable_epoch(broker_epoch: i64, authority: Authority) -> i64 {
    let owner = if broker_epoch >= SMALLEST_CZXID { Authority::ZooKeeper } else { Authority::KRaft };
    BrokerEpoch { authority: owner, value: broker_epoch }.seen_by(authority)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn epochs_of_the_other_authority_are_unknown() {
        let czxid = (3 << 32) | 17;
        assert_eq!(comparable_epoch(czxid, Authority::ZooKeeper), czxid);
        assert_eq!(comparable_epoch(czxid, Authority::KRaft), -1);
        assert_eq!(comparable_epoch(120, Authority::KRaft), 120);
        assert_eq!(comparable_epoch(120, Authority::ZooKeeper), -1);
        assert_eq!(comparable_epoch(-1, Authority::KRaft), -1);
        assert_eq!(comparable_epoch(-1, Authority::ZooKeeper), -1);
    }
}
