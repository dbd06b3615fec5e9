//! Prevents a migration and an upgrade to a dynamic quorum from running at the same time.
//!
//! The upgrade to `kraft.version` 1 is a change of Raft's membership, so it does not pass through the controller's queue as an undo
//! does. Instead, each of the two first makes itself visible, and then looks for the other. At least one of them sees the other and stops.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use kedge_metadata_state::{Image, undo};
use kedge_metadata_store::voter_change::VoterChangeError;
use kedge_migration::{decide::Command, node_api::NodeRequest};

/// The upgrades that are in progress on this controller. Clones share the count.
#[derive(Clone, Debug, Default)]
pub(crate) struct Upgrades(Arc<AtomicUsize>);

/// An upgrade is in progress until this is dropped.
#[derive(Debug)]
pub(crate) struct Upgrade(Upgrades);

impl Upgrades {
    /// Refused if a migration is open. `committed` returns the committed metadata, and is called once the upgrade is visible.
    pub(crate) fn begin(&self, committed: impl FnOnce() -> Arc<Image>) -> Result<Upgrade, VoterChangeError> {
        self.0.fetch_add(1, Ordering::SeqCst);
        let upgrade = Upgrade(self.clone());
        if undo::is_migration_open(&committed()) {
            return Err(VoterChangeError::Invalid("a migration from ZooKeeper is in progress".to_owned()));
        }
        Ok(upgrade)
    }

    pub(crate) fn is_in_progress(&self) -> bool {
        self.0.load(Ordering::SeqCst) > 0
    }
}

impl Drop for Upgrade {
    fn drop(&mut self) {
        self.0.0.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Whether a dynamic quorum refuses this request. Every command that leads back to the state `final` stays possible.
pub(crate) fn needs_static_quorum(request: &NodeRequest) -> bool {
    matches!(
        request,
        NodeRequest::Command { command: Command::Start { .. } | Command::Rollback(_) | Command::Undo { .. }, .. }
    )
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{Dialect, MetadataVersion, image::ZkMigrationState};

    use super::*;

    fn image(state: ZkMigrationState) -> Arc<Image> {
        let mut image = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
        image.features.zk_migration_state = state;
        Arc::new(image)
    }

    #[test]
    fn an_upgrade_is_visible_before_it_looks_for_a_migration() {
        let upgrades = Upgrades::default();
        let upgrade = upgrades.begin(|| {
            assert!(upgrades.is_in_progress());
            image(ZkMigrationState::PostMigration)
        });
        assert!(upgrade.is_ok() && upgrades.is_in_progress());
        drop(upgrade);
        assert!(upgrades.begin(|| image(ZkMigrationState::Migration)).is_err());
        assert!(!upgrades.is_in_progress());
    }

    #[test]
    fn a_dynamic_quorum_can_still_resume_and_finalize() {
        let is_refused =
            |command| needs_static_quorum(&NodeRequest::Command { cluster_id: String::new(), execute: true, command });
        for command in [
            Command::Resume,
            Command::Acknowledge,
            Command::Monitor(Default::default()),
            Command::Finalize,
            Command::CancelUndo,
        ] {
            assert!(!is_refused(command.clone()), "{command}");
        }
        assert!(is_refused(Command::Undo { zookeeper_connect: "zk:2181".to_owned() }));
    }
}
