//! Connects the collectors of [`crate::metrics`] to the parts of a running node.

use std::sync::{Arc, atomic::Ordering};

use kedge_api::services::Broker;
use kedge_cluster::lifecycle::BrokerState;
use kedge_controller_shell::runtime::ControllerHandle;
use kedge_metadata_state::{Authority, BrokerId, image::ZkMigrationState};
use kedge_metrics::Meter;
use kedge_monitoring::{Page, Registry};
use kedge_raft::RaftNode;
use kedge_zookeeper::ClientMetrics;
use tokio::{runtime::Handle, sync::watch};

use crate::{
    metrics::{self, IdleThreads, QuorumCollector, QuorumView, families::*},
    node::Common,
    roles::{
        broker::RunningBroker,
        controller::{ControllerParts, CurrentController, current},
    },
    zookeeper_mode::ZooKeeperParts,
};

/// What the collectors read.
struct Sources {
    node_id: BrokerId,
    cluster_id: String,
    common: Common,
    broker: Option<(Arc<Broker>, watch::Receiver<BrokerState>)>,
    /// A ZooKeeper-mode broker can be both the ZooKeeper controller and a voter of the quorum.
    zookeeper_controller: Option<ControllerHandle>,
    quorum_controller: CurrentController,
    threads: IdleThreads,
    quorum: QuorumCollector,
    fetch_session_evictions: Meter,
}

/// The metrics of all roles of a node.
pub(super) fn registry(
    node_id: BrokerId,
    cluster_id: &str,
    common: &Common,
    broker: Option<&RunningBroker>,
    zookeeper: Option<&ZooKeeperParts>,
    controller: &CurrentController,
) -> Registry {
    let sources = Arc::new(Sources {
        node_id,
        cluster_id: cluster_id.to_owned(),
        common: common.clone(),
        broker: broker.map(|broker| (broker.services.clone(), broker.lifecycle.state.subscribe())),
        zookeeper_controller: zookeeper.map(|parts| parts.controller.clone()),
        quorum_controller: controller.clone(),
        threads: IdleThreads::new(broker.map_or_else(Handle::current, |_| common.client_threads.clone()).metrics()),
        quorum: QuorumCollector::default(),
        fetch_session_evictions: Meter::default(),
    });
    let mut registry = Registry::default();
    for collect in [Sources::collect_instruments, Sources::collect_quorum] {
        let sources = sources.clone();
        registry.add_instruments(move |page| collect(&sources, page));
    }
    registry.add_gauges(move |page| sources.collect_gauges(page));
    registry
}

impl Sources {
    fn controllers(&self) -> Vec<ControllerHandle> {
        let in_quorum = current(&self.quorum_controller).map(|controller| controller.handle);
        self.zookeeper_controller.iter().cloned().chain(in_quorum).collect()
    }

    /// Alerts expect one active controller among the brokers. So a broker that leads the quorum does not count until the quorum has
    /// replaced the ZooKeeper-mode controller.
    fn is_active_controller(&self) -> bool {
        let counts = |controller: &ControllerParts| {
            let state = controller.raft.metadata_log().image().features.zk_migration_state;
            self.broker.is_none() || state != ZkMigrationState::PreMigration
        };
        let in_quorum = current(&self.quorum_controller).filter(counts).map(|controller| controller.handle);
        self.zookeeper_controller.iter().chain(&in_quorum).any(|handle| handle.active_epoch().is_some())
    }

    /// Only the active controller knows of a wait for a comparison of logs, and only the elected broker of a wait for a repair.
    fn waiting_partitions(&self) -> usize {
        let for_comparison: usize = self.controllers().iter().map(ControllerHandle::waiting_partitions).sum();
        for_comparison + self.broker.as_ref().map_or(0, |(broker, _)| broker.replicas.count_waits_for_repair())
    }

    fn is_broker_on_metadata_log(&self) -> bool {
        self.broker.as_ref().is_some_and(|(broker, _)| broker.image.load().stamp.authority == Authority::KRaft)
    }

    /// In KRaft, Kafka's brokers have no `kafka.controller` MBeans, and dashboards add up those of all nodes.
    fn has_controller_mbeans(&self) -> bool {
        !self.is_broker_on_metadata_log() || self.quorum_controller.borrow().is_some()
    }

    fn collect_gauges(&self, page: &mut Page) {
        let now_ms = self.common.clock.now_ms();
        metrics::collect_info(&self.cluster_id, self.node_id, page);
        metrics::collect_process(page);
        self.common.certificates.collect(now_ms, page);
        let controller = current(&self.quorum_controller);
        let of_broker = self.broker.as_ref().map(|(broker, _)| broker.image.load().image);
        if let Some(image) = of_broker.or_else(|| Some(controller.as_ref()?.raft.metadata_log().image())) {
            let (is_active, waiting_partitions) = (self.is_active_controller(), self.waiting_partitions());
            page.with_mbeans_if(self.has_controller_mbeans(), |page| {
                metrics::collect_cluster(&image, is_active, waiting_partitions, page);
            });
        }
        if let Some((broker, state)) = &self.broker {
            page.put_text(&CLUSTER_ID, &self.cluster_id);
            metrics::collect_broker_state(*state.borrow() as u8, broker.image.load().stamp.metadata_offset, page);
            metrics::collect_replica_gauges(&broker.replicas, now_ms, broker.config.transaction_max_timeout_ms, page);
            metrics::collect_groups(broker.groups.list().groups.iter().map(|group| group.state), page);
            metrics::collect_cleaner(&broker.replicas.logs().cleaner_gauges(), now_ms, page);
        }
        if self.is_broker_on_metadata_log() {
            metrics::collect_metadata_loading(&self.common.metadata_metrics, now_ms, page);
        }
        if let Some(controller) = controller {
            metrics::collect_migration(&controller.answering.metrics(), page);
            self.collect_applied_log(&controller.raft, now_ms, page);
        }
    }

    fn collect_applied_log(&self, raft: &RaftNode, now_ms: i64, page: &mut Page) {
        let of_broker = &self.common.metadata_metrics;
        let broker_errors =
            of_broker.load_errors.load(Ordering::Relaxed) + of_broker.apply_errors.load(Ordering::Relaxed);
        page.count(&METADATA_ERRORS, &[], raft.damage_count() + broker_errors);
        let scrubs = raft.scrubs().status();
        page.count(&DAMAGED_METADATA_FILES, &[], scrubs.damage.len() as u64);
        page.count(&REPAIRED_METADATA_FILES, &[], scrubs.repaired_count);
        let last_offset = (raft.metadata_log().high_watermark() - 1) as f64;
        page.put_row(&[], [(&CONTROLLER_APPLIED_OFFSET, last_offset), (&CONTROLLER_COMMITTED_OFFSET, last_offset)]);
        let timestamp_ms = raft.metadata_log().last_timestamp_ms();
        if timestamp_ms > 0 {
            page.put(&CONTROLLER_APPLIED_TIMESTAMP, &[], timestamp_ms as f64);
            page.put(&CONTROLLER_APPLIED_LAG, &[], (now_ms - timestamp_ms) as f64);
        }
    }

    fn collect_instruments(&self, page: &mut Page) {
        let common = &self.common;
        self.threads.collect(page);
        metrics::collect_requests(&common.requests, page);
        collect_zookeeper(&common.zookeeper.place.tree.metrics, page);
        if let Some((broker, _)) = &self.broker {
            metrics::collect_quotas(&common.quotas, page);
            metrics::collect_replica_instruments(&broker.replicas, &self.fetch_session_evictions, page);
            metrics::collect_shares(&broker.share_partitions, page);
            metrics::collect_load_times(broker.groups.load_times(), broker.transactions.load_times(), page);
        }
        let controllers = self.controllers();
        if !controllers.is_empty() {
            let queue_size = controllers.iter().map(ControllerHandle::queue_size).sum();
            page.with_mbeans_if(self.has_controller_mbeans(), |page| {
                metrics::collect_controller_events(&common.controller_metrics, queue_size, page);
            });
        }
        if let Some(ControllerParts { raft, .. }) = current(&self.quorum_controller) {
            let commits = page.read(&raft.metrics().commit_latency);
            page.put_row(&[], [(&COMMIT_LATENCY_AVG, commits.average), (&COMMIT_LATENCY_MAX, commits.max)]);
            let elections = page.read(&raft.metrics().election_latency);
            page.put_row(&[], [(&ELECTION_LATENCY_AVG, elections.average), (&ELECTION_LATENCY_MAX, elections.max)]);
        }
    }

    /// It waits while a voter syncs its log.
    fn collect_quorum(&self, page: &mut Page) {
        let raft = current(&self.quorum_controller).map(|controller| controller.raft);
        let view = || raft.as_ref().map(view_of_voter).or_else(|| self.view_of_observer());
        self.quorum.collect(view, &self.common.metadata_metrics.channel, page);
    }

    fn view_of_observer(&self) -> Option<QuorumView> {
        let observed = *self.common.metadata_metrics.observed.lock();
        observed.filter(|_| self.is_broker_on_metadata_log()).map(|observed| QuorumView {
            state: "observer",
            leader_id: observed.leader.leader_id,
            voted_for: None,
            epoch: observed.leader.leader_epoch.unsigned_abs().into(),
            log_end_offset: observed.end_offset,
        })
    }
}

fn view_of_voter(raft: &RaftNode) -> QuorumView {
    let (state, epoch, voted_for) = raft.vote();
    let log = raft.metadata_log();
    let leader_id = log.leader_and_epoch().leader_id;
    QuorumView { state, leader_id, voted_for, epoch, log_end_offset: log.high_watermark() }
}

/// Adds nothing on a node that has never reached ZooKeeper.
fn collect_zookeeper(client: &ClientMetrics, page: &mut Page) {
    if client.connects.count() + client.authentication_failures.count() == 0 {
        return;
    }
    page.measure(&ZOOKEEPER_LATENCY, &[], &client.request_latency);
    page.measure(&ZOOKEEPER_CONNECTS, &[], &client.connects);
    page.measure(&ZOOKEEPER_DISCONNECTS, &[], &client.disconnects);
    page.measure(&ZOOKEEPER_EXPIRATIONS, &[], &client.expirations);
    page.measure(&ZOOKEEPER_AUTH_FAILURES, &[], &client.authentication_failures);
}
