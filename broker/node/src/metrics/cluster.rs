//! The `kafka.controller` metrics and the broker's state.

use kedge_controller_shell::runtime::ControllerMetrics;
use kedge_metadata_state::{Authority, Image, image::ZkMigrationState};

use super::{Page, families::*};

/// Counts over a whole image.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct ClusterView {
    /// Topics.
    topics: usize,
    /// Partitions.
    partitions: usize,
    /// Partitions without a leader.
    offline_partitions: usize,
    /// Partitions led by another replica than the first.
    preferred_replica_imbalance: usize,
    /// Registered brokers that may serve.
    active_brokers: usize,
    /// Registered brokers that may not.
    fenced_brokers: usize,
    /// Registered brokers still in ZooKeeper mode.
    migrating_zk_brokers: usize,
    /// ZkMigrationState's number.
    zk_migration_state: i8,
}

impl ClusterView {
    /// Counts an image. Linear in its partitions: for `/metrics` only.
    fn of(image: &Image) -> ClusterView {
        let mut view = ClusterView {
            topics: image.topics.by_id.len(),
            zk_migration_state: image.features.zk_migration_state as i8,
            ..ClusterView::default()
        };
        for partition in image.topics.by_id.values().flat_map(|topic| topic.partitions.values()) {
            view.partitions += 1;
            view.offline_partitions += usize::from(partition.acting_leader() < 0);
            view.preferred_replica_imbalance += usize::from(partition.replicas.first() != Some(&partition.leader));
        }
        for broker in image.cluster.brokers.values() {
            view.active_brokers += usize::from(!broker.fenced);
            view.fenced_brokers += usize::from(broker.fenced);
            view.migrating_zk_brokers += usize::from(broker.is_migrating_zk_broker);
        }
        view
    }
}

/// Prints what the controller would say of the cluster. In ZooKeeper mode only the active controller knows it, and the others say 0, as
/// Kafka's; under a quorum each node says what it sees.
///
/// `waiting_partitions` have a leader in the image, but this node knows that it serves nobody.
pub fn collect_cluster(image: &Image, is_active: bool, waiting_partitions: usize, page: &mut Page) {
    let is_on_zookeeper = image.dialect.authority == Authority::ZooKeeper;
    let mut view = if is_on_zookeeper && !is_active { ClusterView::default() } else { ClusterView::of(image) };
    if is_on_zookeeper {
        view.zk_migration_state = ZkMigrationState::Zk as i8;
    }
    page.count(&ACTIVE_CONTROLLER, &[], u64::from(is_active));
    let mut gauge = |family, value: usize| page.put(family, &[], value as f64);
    gauge(&GLOBAL_TOPICS, view.topics);
    gauge(&GLOBAL_PARTITIONS, view.partitions);
    gauge(&OFFLINE_PARTITIONS, view.offline_partitions + waiting_partitions);
    gauge(&PREFERRED_IMBALANCE, view.preferred_replica_imbalance);
    gauge(&ACTIVE_BROKERS, view.active_brokers);
    gauge(&FENCED_BROKERS, view.fenced_brokers);
    page.with_mbeans_if(!is_on_zookeeper, |page| page.put(&MIGRATING_BROKERS, &[], view.migrating_zk_brokers as f64));
    page.put(&ZK_MIGRATION_STATE, &[], f64::from(view.zk_migration_state));
}

/// Adds what the event loops of this node's controllers have measured.
pub fn collect_controller_events(metrics: &ControllerMetrics, queue_size: usize, page: &mut Page) {
    page.measure(&UNCLEAN_ELECTIONS, &[], &metrics.unclean_elections);
    page.measure(&LEADER_ELECTIONS, &[], &metrics.broker_changes);
    page.measure(&EVENT_QUEUE_TIME, &[], &metrics.queue_time);
    page.measure(&EVENT_PROCESSING_TIME, &[], &metrics.processing_time);
    page.put(&EVENT_QUEUE_SIZE, &[], queue_size as f64);
}

/// Prints Kafka's number of the broker's state, and how far the broker has applied the metadata log.
pub fn collect_broker_state(broker_state: u8, metadata_offset: i64, page: &mut Page) {
    page.put(&BROKER_STATE, &[], f64::from(broker_state));
    page.with_mbeans_if(metadata_offset >= 0, |page| page.put(&LAST_APPLIED_OFFSET, &[], metadata_offset as f64));
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{
        Delta, Dialect, MetadataVersion,
        records::{MetadataRecord, RegisterBrokerRecord},
    };

    use super::*;

    fn printed(image: &Image, is_active: bool) -> Vec<String> {
        let mut page = Page::default();
        collect_cluster(image, is_active, 0, &mut page);
        let name = "kafka_controller_kafkacontroller_";
        page.to_text().lines().filter_map(|line| line.strip_prefix(name)).map(str::to_owned).collect()
    }

    /// Boards add the numbers of all brokers.
    #[test]
    fn under_zookeeper_only_the_controller_counts() {
        let of = |dialect, is_active| {
            let mut delta = Delta::new(&Image::empty(dialect));
            let broker = RegisterBrokerRecord { broker_id: 1, fenced: false, ..Default::default() };
            delta.replay(&MetadataRecord::RegisterBroker(broker).into()).unwrap();
            printed(&delta.apply().0, is_active)
        };
        let zookeeper = of(Dialect::ZOOKEEPER, false);
        assert!(zookeeper.contains(&"activebrokercount 0".to_owned()), "{zookeeper:?}");
        assert!(zookeeper.contains(&"zkmigrationstate 4".to_owned()), "{zookeeper:?}");
        let active = of(Dialect::ZOOKEEPER, true);
        assert!(active.contains(&"activebrokercount 1".to_owned()), "{active:?}");
        assert!(active.contains(&"activecontrollercount 1".to_owned()), "{active:?}");
        let quorum = of(Dialect::kraft(MetadataVersion::LATEST), false);
        assert!(quorum.contains(&"activebrokercount 1".to_owned()), "{quorum:?}");
        assert!(quorum.contains(&"activecontrollercount 0".to_owned()), "{quorum:?}");
    }
}
