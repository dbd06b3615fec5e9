//! `cancel`.

use std::collections::BTreeSet;

use kedge_metadata_state::BrokerId;

use super::{Halt, Offline, finish, halt_if_blocked, node::Node, refuse};
use crate::{Action, DedicatedController, OfflineError, Report, files, install, lock, node_checks};

impl Offline<'_> {
    /// Restores this node's directories, and releases the lock unless another node has adopted the bundle. `lost_nodes` have adopted
    /// it, but will never start again.
    ///
    /// # Errors
    /// ZooKeeper or a file cannot be read or written.
    pub async fn cancel(
        &self,
        controller: Option<&DedicatedController>,
        lost_nodes: &BTreeSet<BrokerId>,
        action: &Action,
    ) -> Result<Report, OfflineError> {
        let mut report = Report::default();
        let outcome = self.try_cancel(controller, lost_nodes, action, &mut report).await;
        finish(report, outcome)
    }

    async fn try_cancel(
        &self,
        controller: Option<&DedicatedController>,
        lost_nodes: &BTreeSet<BrokerId>,
        action: &Action,
        report: &mut Report,
    ) -> Result<(), Halt> {
        let state = self.identify(action, report).await?;
        let node = self.open_node(controller, action.execute)?;
        let journal = node.dirs.iter().find_map(|dir| dir.identity.journal());
        if let Some(journal) = journal {
            node.identify(report)?;
            report.add([node_checks::joined_quorum(&node.dirs), node_checks::in_use(&node.dirs)]);
            report.add([node_checks::owners(&node.dirs)]);
            halt_if_blocked(report)?;
            let new_file = &journal.new_file;
            report.steps.push(format!("rename {} to {}", new_file.display(), files::retired(new_file).display()));
            report.steps.extend(node.dirs.iter().map(|dir| format!("restore {}", dir.path.display())));
        }

        let local_id = restorable_id(&node, &report.cluster_id);
        let forgotten: BTreeSet<BrokerId> = lost_nodes.iter().copied().chain(local_id).collect();
        if let Some(lock) = lock::present(&state.holder) {
            report.remaining_nodes = &lock.changed_nodes - &forgotten;
            let recorded = lock.changed_nodes.intersection(&forgotten);
            report.steps.extend(recorded.map(|id| format!("remove node {id} from the lock in ZooKeeper")));
            if report.remaining_nodes.is_empty() {
                report.steps.push("release the lock in ZooKeeper".to_owned());
            } else if report.steps.is_empty() {
                return Err(refuse(report, lock::adopted_nodes(&lock.changed_nodes)));
            }
        }
        if !action.execute {
            return Ok(());
        }
        if let Some(journal) = journal {
            self.update_lock(report, |holder| lock::begin_cancellation(holder, journal.node_id)).await?;
            self.observer.crash_point("offline-cancel-begun");
            install::restore(&node.dirs, self.observer)?;
            self.observer.crash_point("offline-cancel-restored");
        }
        let lock = self.update_lock(report, |holder| lock::cancel(holder, &forgotten)).await?;
        report.remaining_nodes = lock.map(|lock| lock.changed_nodes).unwrap_or_default();
        report.is_executed = true;
        Ok(())
    }
}

/// The node's ID, if its directories are on this host. A copy of a broker's file on another host proves nothing about that broker.
fn restorable_id(node: &Node, cluster_id: &str) -> Option<BrokerId> {
    let is_here = node.dirs.iter().any(|dir| dir.exists)
        && node_checks::identities(&node.dirs, node.node_id, cluster_id).count == 0;
    node.node_id.filter(|_| is_here)
}
