//! The ACLs, SCRAM users and delegation tokens that are in force on a controller.
//!
//! They are those of the metadata log, except after a rollback: the log then holds a copy that is no longer updated, and they are
//! read from ZooKeeper. Ignoring the copy would not be enough, because brokers and operators may depend on them to finish the rollback.

use std::{sync::Arc, time::Duration};

use kedge_metadata_state::{
    Image,
    image::{SecurityImage, ZkMigrationState},
};
use kedge_raft::{AppliedImage, MetadataLog};
use kedge_zookeeper::security_reader::SecurityReader;
use parking_lot::Mutex;
use tokio::sync::watch;
use tracing::{info, warn};

const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct ControllerSecurity {
    pub(super) log: MetadataLog,
    /// The last image that was known to be complete. It is kept when the voter rejoins the quorum with an empty log.
    committed: Mutex<Option<AppliedImage>>,
    /// The security metadata last known to be in ZooKeeper. None while that is unknown.
    in_zookeeper: watch::Sender<Option<SecurityImage>>,
}

pub(super) fn is_rolled_back(image: &Image) -> bool {
    image.features.zk_migration_state == ZkMigrationState::PreMigration
        && image.sidecar.migration.as_ref().is_some_and(|facts| facts.has_copied)
}

/// Picks the newest complete image. During an election, the log may hold changes that were applied after `known` was taken.
fn newest_complete(known: Option<AppliedImage>, present: AppliedImage) -> Option<AppliedImage> {
    let is_complete = present.has_leader || known.as_ref().is_some_and(|known| present.end_offset >= known.end_offset);
    if is_complete { Some(present) } else { known }
}

fn in_force(image: Arc<Image>, in_zookeeper: Option<&SecurityImage>) -> Option<Arc<Image>> {
    if !is_rolled_back(&image) {
        return Some(image);
    }
    Some(Arc::new(Image { security: in_zookeeper?.clone(), ..Image::clone(&image) }))
}

impl ControllerSecurity {
    pub(crate) fn new(log: MetadataLog) -> Arc<ControllerSecurity> {
        Arc::new(ControllerSecurity { log, committed: Mutex::default(), in_zookeeper: watch::Sender::new(None) })
    }

    fn committed_image(&self) -> Option<Arc<Image>> {
        let mut committed = self.committed.lock();
        *committed = newest_complete(committed.take(), self.log.applied());
        committed.as_ref().map(|applied| applied.image.clone())
    }

    /// The log's image with the security metadata that is in force; none until that is known.
    pub(crate) fn image(&self) -> Option<Arc<Image>> {
        in_force(self.committed_image()?, self.in_zookeeper.borrow().as_ref())
    }

    /// Polls ZooKeeper whenever the cluster is rolled back. Runs for the life of the node.
    ///
    /// `address` says where `reader` would connect now. Without an address, no ACL or user is in force after a rollback.
    pub(crate) async fn follow_zookeeper(
        self: Arc<Self>,
        mut reader: SecurityReader,
        address: impl Fn() -> Option<String>,
    ) {
        let mut is_failing = false;
        let mut read_from = None;
        loop {
            let seen = self.log.high_watermark();
            let image = self.committed_image();
            if !image.as_deref().is_some_and(is_rolled_back) {
                // A rollback verifies that ZooKeeper and the log are equal, so the log's copy is valid until the first read.
                self.in_zookeeper.send_replace(image.map(|image| image.security.clone()));
                reader.close().await;
                self.log.wait_for_growth(seen, POLL_INTERVAL).await;
                continue;
            }
            let Some(current) = address() else {
                self.in_zookeeper.send_replace(Some(SecurityImage::default()));
                tokio::time::sleep(POLL_INTERVAL).await;
                continue;
            };
            if read_from.replace(current.clone()) != Some(current) {
                reader.close().await;
            }
            let before = self.in_zookeeper.borrow().clone();
            let mut known = before.clone().unwrap_or_default();
            let refreshed = reader.refresh(&mut known).await;
            match (&refreshed, is_failing) {
                (Err(error), false) => warn!(%error, "cannot read ACLs and users from ZooKeeper, retrying"),
                (Ok(()), true) => info!("ACLs and users can be read from ZooKeeper again"),
                _ => {}
            }
            is_failing = refreshed.is_err();
            if is_failing && before.is_none() {
                // The first read has to be complete.
                reader.close().await;
            } else {
                self.in_zookeeper.send_replace(Some(known));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{Dialect, MetadataVersion, Uuid};

    use super::*;

    fn log_with_an_acl(state: ZkMigrationState, has_copied: bool) -> Arc<Image> {
        let mut image = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
        image.features.zk_migration_state = state;
        image.security.acls.insert(Uuid::ONE, Default::default());
        let facts = serde_json::json!({"generation": 1, "phase": "prepared", "has_copied": has_copied});
        image.sidecar.migration = serde_json::from_value(facts).unwrap();
        Arc::new(image)
    }

    #[test]
    fn a_change_that_was_applied_before_an_election_is_in_force_during_it() {
        let image = log_with_an_acl(ZkMigrationState::None, false);
        let at = |has_leader, end_offset| AppliedImage { has_leader, end_offset, image: image.clone() };
        let in_force = |known, present| newest_complete(known, present).map(|applied| applied.end_offset);
        assert_eq!(in_force(None, at(false, 7)), None);
        assert_eq!(in_force(Some(at(true, 7)), at(false, 9)), Some(9));
        assert_eq!(in_force(Some(at(true, 7)), at(false, 0)), Some(7), "a rejoin starts with an empty log");
    }

    #[test]
    fn the_acls_of_the_log_are_not_in_force_after_a_rollback() {
        use ZkMigrationState::{Migration, PreMigration};
        let empty = SecurityImage::default();
        let acl_count = |image, in_zookeeper| in_force(image, in_zookeeper).map(|image| image.security.acls.len());
        assert_eq!(acl_count(log_with_an_acl(PreMigration, false), None), Some(1));
        assert_eq!(acl_count(log_with_an_acl(Migration, true), Some(&empty)), Some(1));
        assert_eq!(acl_count(log_with_an_acl(PreMigration, true), Some(&empty)), Some(0));
        assert_eq!(acl_count(log_with_an_acl(PreMigration, true), None), None);
    }
}
