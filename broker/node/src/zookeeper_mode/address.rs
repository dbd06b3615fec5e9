//! Which ZooKeeper a broker connects to: that of its properties file, unless `kedge migrate undo` has named another one since.

use std::sync::Arc;

use kedge_metadata_state::image::ZkMigrationState;
use parking_lot::Mutex;
use tracing::warn;

use super::source_file::{SourceFiles, UndoZooKeeper};

#[derive(Debug)]
pub(super) struct ZooKeeperAddress {
    /// `zookeeper.connect`.
    configured: String,
    files: Arc<SourceFiles>,
    current: Mutex<String>,
}

impl ZooKeeperAddress {
    /// A `zookeeper.connect` that the operator has changed since the undo has precedence.
    pub(super) fn new(configured: String, files: Arc<SourceFiles>) -> ZooKeeperAddress {
        let named = files.present().and_then(|it| it.undo_zookeeper).filter(|undo| undo.replaces == configured);
        let address = ZooKeeperAddress { current: Mutex::new(configured.clone()), configured, files };
        if let Some(undo) = named {
            address.change_to(&undo.connect);
        }
        address
    }

    pub(super) fn get(&self) -> String {
        self.current.lock().clone()
    }

    /// Records the state of a metadata log that is not finalized. `named` is the ZooKeeper address of its last undo. Returns whether the
    /// address has changed.
    pub(super) fn follow_log(&self, cluster_id: &str, state: ZkMigrationState, named: Option<&str>) -> bool {
        let before = self.files.present().unwrap_or_default();
        let known = before.undo_zookeeper.as_ref().map(|undo| undo.connect.as_str());
        // A log with neither an undo nor a migration may belong to a newly formatted quorum, so it does not show that an undo happened.
        let is_undone = named.is_some() || state == ZkMigrationState::Migration;
        let new = named.filter(|named| Some(*named) != known);
        if new.is_some() || (before.is_final && is_undone) {
            self.files.remember(cluster_id, |remembered| {
                remembered.is_final = false;
                if let Some(connect) = new {
                    remembered.undo_zookeeper =
                        Some(UndoZooKeeper { connect: connect.to_owned(), replaces: self.configured.clone() });
                }
            });
        }
        new.is_some_and(|connect| self.change_to(connect))
    }

    fn change_to(&self, connect: &str) -> bool {
        if connect != self.configured {
            warn!(
                "using ZooKeeper at {connect}, which kedge migrate undo has named, instead of {}; update \
                 zookeeper.connect in the properties file",
                self.configured
            );
        }
        let mut current = self.current.lock();
        std::mem::replace(&mut *current, connect.to_owned()) != connect
    }
}

#[cfg(test)]
mod tests {
    use ZkMigrationState::{Migration, PreMigration};

    use super::*;

    struct Disk(tempfile::TempDir);

    impl Disk {
        fn finalized() -> Disk {
            let disk = Disk(tempfile::tempdir().unwrap());
            disk.start("old").files.remember_final("c");
            disk
        }

        fn start(&self, configured: &str) -> ZooKeeperAddress {
            let files = SourceFiles::read(&[self.0.path().to_owned()], Some("c")).unwrap();
            ZooKeeperAddress::new(configured.to_owned(), Arc::new(files))
        }
    }

    #[test]
    fn the_address_of_an_undo_lasts_until_the_properties_change() {
        let disk = Disk::finalized();
        let address = disk.start("old");
        assert!(address.follow_log("c", Migration, Some("new")));
        assert!(!address.follow_log("c", Migration, Some("new")));
        assert_eq!((address.get().as_str(), address.files.is_final()), ("new", false));
        assert_eq!(disk.start("old").get(), "new");
        let edited = disk.start("third");
        assert!(!edited.follow_log("c", Migration, Some("new")));
        assert_eq!(edited.get(), "third");
    }

    #[test]
    fn the_address_outlasts_the_next_migration_but_not_its_finalization() {
        let disk = Disk::finalized();
        let address = disk.start("old");
        address.follow_log("c", Migration, Some("new"));
        assert!(!address.follow_log("c", Migration, None));
        assert_eq!(disk.start("old").get(), "new");
        address.files.remember_final("c");
        assert_eq!(disk.start("old").get(), "old");
    }

    #[test]
    fn only_an_undo_ends_the_finalization() {
        for (state, named, is_final) in
            [(PreMigration, None, true), (PreMigration, Some("old"), false), (Migration, None, false)]
        {
            let disk = Disk::finalized();
            assert!(!disk.start("old").follow_log("c", state, named));
            assert_eq!(disk.start("old").files.is_final(), is_final, "{state:?} {named:?}");
        }
    }
}
