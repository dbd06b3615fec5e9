//! The rules for the lock in `/controller`. No I/O.
//!
//! While the lock exists, no broker becomes the controller, so no partition has a leader and no record is written. The lock also names
//! the current bundle and the nodes that have adopted it. Two rules follow from that list: a different bundle cannot replace one that
//! a node has adopted, and the lock is released only when no such node is left.
//!
//! Each function takes the present holder, and returns the lock that should exist afterwards or the reason for a refusal.

use std::collections::BTreeSet;

use kedge_metadata_state::BrokerId;
use kedge_migration::{codes, readiness::Problem};
use kedge_zookeeper::{offline::Holder, znodes::OfflineLock};

pub(crate) type Decision = Result<Option<OfflineLock>, Problem>;

/// The lock, if a conversion holds `/controller`.
pub(crate) fn present(holder: &Holder) -> Option<&OfflineLock> {
    match holder {
        Holder::Conversion { lock, .. } => Some(lock),
        Holder::Nobody | Holder::Broker(_) | Holder::Quorum(_) => None,
    }
}

/// Takes the lock, or keeps the one that an earlier attempt took.
pub(crate) fn acquire(holder: &Holder, now_ms: i64) -> Decision {
    match holder {
        Holder::Nobody => Ok(Some(OfflineLock { timestamp_ms: now_ms, ..OfflineLock::default() })),
        Holder::Conversion { lock, .. } => Ok(Some(lock.clone())),
        Holder::Broker(id) => Err(Problem::new(codes::OFFLINE_RUNNING, [format!("broker {id} is the controller")])),
        Holder::Quorum(id) => Err(Problem::new(codes::OFFLINE_OTHER_QUORUM, [format!("controller {id}")])),
    }
}

/// Releases a lock under which no export has completed.
pub(crate) fn release_if_unused(holder: &Holder) -> Decision {
    Ok(present(holder).filter(|lock| lock.export_id.is_some()).cloned())
}

/// Makes a bundle the current one. `timestamp_ms` is that of the lock under which its metadata was read.
pub(crate) fn publish(holder: &Holder, timestamp_ms: i64, export_id: &str) -> Decision {
    let lock = present(holder).filter(|lock| lock.timestamp_ms == timestamp_ms);
    let lock = lock.ok_or_else(|| stale("the lock in ZooKeeper was released during the export"))?;
    check_replaceable(lock, export_id)?;
    Ok(Some(OfflineLock { export_id: Some(export_id.to_owned()), ..lock.clone() }))
}

/// Refuses an export that differs from the one that nodes have adopted.
pub(crate) fn check_replaceable(lock: &OfflineLock, export_id: &str) -> Result<(), Problem> {
    match lock.export_id.as_deref() == Some(export_id) || lock.changed_nodes.is_empty() {
        true => Ok(()),
        false => Err(adopted_nodes(&lock.changed_nodes)),
    }
}

/// Records that a node's directories are about to change.
pub(crate) fn begin_adoption(holder: &Holder, export_id: &str, node_id: BrokerId) -> Decision {
    let mut lock = of_export(holder, export_id)?.clone();
    lock.changed_nodes.insert(node_id);
    lock.adopted_nodes.remove(&node_id);
    Ok(Some(lock))
}

/// Records that a node is ready to start.
pub(crate) fn finish_adoption(holder: &Holder, export_id: &str, node_id: BrokerId) -> Decision {
    let mut lock = of_export(holder, export_id)?.clone();
    lock.changed_nodes.insert(node_id);
    lock.adopted_nodes.insert(node_id);
    Ok(Some(lock))
}

/// Records that a node is about to be restored, so that no other node reports it as ready.
pub(crate) fn begin_cancellation(holder: &Holder, node_id: BrokerId) -> Decision {
    let mut lock = present(holder).cloned();
    if let Some(lock) = &mut lock {
        lock.adopted_nodes.remove(&node_id);
    }
    Ok(lock)
}

/// Forgets nodes that were restored or lost, and releases the lock if no changed node is left.
pub(crate) fn cancel(holder: &Holder, node_ids: &BTreeSet<BrokerId>) -> Decision {
    let remaining = present(holder).map(|lock| OfflineLock {
        changed_nodes: &lock.changed_nodes - node_ids,
        adopted_nodes: &lock.adopted_nodes - node_ids,
        ..lock.clone()
    });
    Ok(remaining.filter(|lock| !lock.changed_nodes.is_empty()))
}

/// The lock, if this export is the current one.
pub(crate) fn of_export<'a>(holder: &'a Holder, export_id: &str) -> Result<&'a OfflineLock, Problem> {
    let lock = present(holder).ok_or_else(|| stale("ZooKeeper no longer has the lock of its export"))?;
    match &lock.export_id {
        Some(current) if current == export_id => Ok(lock),
        Some(current) => Err(stale(&format!("the bundle is export {export_id}, and the current one is {current}"))),
        None => Err(stale("the latest export did not complete")),
    }
}

pub(crate) fn adopted_nodes(node_ids: &BTreeSet<BrokerId>) -> Problem {
    Problem::new(codes::OFFLINE_ADOPTED_NODES, node_ids.iter().map(|id| format!("node {id}")))
}

pub(crate) fn stale(reason: &str) -> Problem {
    Problem::new(codes::OFFLINE_STALE_BUNDLE, [reason.to_owned()])
}
