//! What each role of a node reports for `kedge status` (`kedge_migration::node_report`).

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{Arc, atomic::Ordering},
};

use kedge_cluster::metadata_source::SourceFault;
use kedge_log::LogManager;
use kedge_metadata_state::{BrokerId, Image, TimestampMs};
use kedge_migration::{
    node_api::NodeReply,
    node_report::{
        BrokerReport, ControllerReport, Disk, DiskState, NodeReport, PartitionTable, Scrub, registered_brokers,
    },
};
use kedge_net::blocking::{may_block, may_take_long_over};
use kedge_raft::RaftNode;
use kedge_replica::{DamagedReplica, ReplicaManager};

/// The answer to a request for the partitions.
pub(crate) fn partitions(image: &Image) -> NodeReply {
    NodeReply::Partitions(may_take_long_over(image.topics.partitions(), || PartitionTable::of(image)))
}

/// A broker's report to a client of this listener. The caller adds what depends on the metadata source.
pub(crate) fn of_broker(
    replicas: &ReplicaManager,
    image: &Image,
    listener_name: &str,
    metadata_fault: Option<&SourceFault>,
) -> NodeReport {
    let (condition, disks) = may_block(|| (replicas.condition(), disks(replicas.logs())));
    let damaged = |has_failed: bool| {
        let wanted = condition.damaged.iter().filter(move |it| it.repair_failure.is_some() == has_failed);
        wanted.map(|DamagedReplica { name, repair_failure }| (name.clone(), repair_failure.clone())).collect()
    };
    let broker = BrokerReport {
        metadata_fault: metadata_fault.map(ToString::to_string),
        min_insync_replicas: replicas.default_min_insync_replicas(),
        disks,
        offline: condition.offline.iter().map(|name| (name.clone(), None)).collect(),
        repairing: damaged(false),
        unrepaired: damaged(true),
        waiting: condition.waiting.iter().map(|(name, _)| (name.clone(), None)).collect(),
        awaited_brokers: condition.waiting.iter().flat_map(|(_, awaited)| awaited).copied().collect(),
        scrub: Scrub {
            last_ms: condition.last_scrub_ms,
            oldest_ms: condition.oldest_scrub_ms,
            never_scrubbed: condition.never_scrubbed,
            repaired: replicas.metrics().repaired_segments.load(Ordering::Relaxed),
        },
        ..Default::default()
    };
    NodeReport { brokers: registered_brokers(image, Some(listener_name)), broker: Some(broker), ..Default::default() }
}

/// It measures the free space, except on disks that are stalled.
fn disks(logs: &LogManager) -> Vec<Disk> {
    let (watches, unfit, spaces) = (logs.disk_watches(), logs.disks_unfit_to_lead(), logs.spaces());
    let state = |path: &Path, is_online: bool| match watches.iter().find(|(watched, _)| watched == path) {
        Some((_, watch)) if watch.is_hung() => DiskState::Hung,
        _ if !is_online => DiskState::Offline,
        Some((_, watch)) if watch.is_stalled() => DiskState::Stalled,
        Some((_, watch)) if unfit.iter().any(|it| Arc::ptr_eq(it, watch)) => DiskState::Full,
        _ => DiskState::Online,
    };
    let disks = logs.dirs().into_iter().map(|dir| Disk {
        path: dir.path.display().to_string(),
        state: state(&dir.path, dir.online),
        usable_bytes: spaces.iter().find(|space| space.path == dir.path).map(|space| space.usable_bytes),
    });
    disks.collect()
}

/// A controller's report.
pub(crate) fn of_controller(raft: &RaftNode, voters: BTreeMap<BrokerId, String>, now_ms: TimestampMs) -> NodeReport {
    let scrubs = raft.scrubs().status();
    let last_ms = scrubs.ended_at.map(|at| now_ms - at.elapsed().as_millis() as i64);
    let controller = ControllerReport {
        voter: raft.status(),
        failure: raft.stopped(),
        damaged_files: scrubs.damage.iter().map(|it| format!("{}: {}", it.path.display(), it.problem)).collect(),
        scrub: Scrub { last_ms, oldest_ms: last_ms, never_scrubbed: 0, repaired: scrubs.repaired_count },
    };
    let brokers = registered_brokers(&raft.metadata_log().image(), None);
    NodeReport { brokers, voters, controller: Some(controller), ..Default::default() }
}
