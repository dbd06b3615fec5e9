//! `kedge-metadata-source.json` stores a broker's migration state in every log directory. Apache Kafka ignores the file.
//!
//! The properties choose the mode of a new node. For a migrated one, [`kedge_migration::switch::boot`] uses this file, ZooKeeper and the
//! metadata log. The file also stores the voters that `kedge migrate start` sends at runtime.

use std::{collections::BTreeMap, path::PathBuf};

use kedge_files::{Checksum, Copies, names};
use kedge_log::LogError;
use kedge_metadata_state::{Authority, BrokerId};
use serde::{Deserialize, Serialize};
use tracing::warn;

const FILE: Copies = Copies { name: names::METADATA_SOURCE, checksum: Checksum::BlankLine };

/// The file's content.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StoredSource {
    /// Incremented on each write. If the directories differ, the file with the highest revision is used.
    pub(super) revision: u64,
    pub(super) cluster_id: String,
    /// Whether the broker's last metadata source was the metadata log.
    pub(super) follows_log: bool,
    /// The broker has seen the migration finalized.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_final: bool,
    /// The voters that the broker received at runtime. Empty if the properties name them.
    #[serde(default)]
    pub(super) voters: BTreeMap<BrokerId, String>,
    /// Those voters run in the brokers' processes. If this broker is one of them, it has the controller role.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_on_brokers: bool,
    /// The ZooKeeper of the last undo, until the next finalization.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) undo_zookeeper: Option<UndoZooKeeper>,
}

/// The ZooKeeper that `kedge migrate undo` has named.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct UndoZooKeeper {
    /// Its connect string.
    pub(super) connect: String,
    /// The broker's `zookeeper.connect` when it learned of the undo.
    pub(super) replaces: String,
}

/// The copies of the file in all log directories, and their current content.
#[derive(Debug)]
pub(super) struct SourceFiles {
    log_dirs: Vec<PathBuf>,
    present: parking_lot::Mutex<Option<StoredSource>>,
}

impl SourceFiles {
    /// Reads the newest intact copy. One that belongs to another cluster is logged and ignored.
    ///
    /// # Errors
    /// There are only damaged copies. To go on as if the file had never been written would be a guess: a broker whose migration was
    /// finalized could start on an outdated ZooKeeper, and one that is a voter would not start its controller.
    pub(super) fn read(log_dirs: &[PathBuf], cluster_id: Option<&str>) -> Result<SourceFiles, LogError> {
        let found = FILE.read(log_dirs, |json| serde_json::from_str::<StoredSource>(json).ok());
        let only_damaged = found.damaged.into_iter().next().filter(|_| found.intact.is_empty());
        let mut newest: Option<StoredSource> = None;
        for (dir, copy) in found.intact {
            if cluster_id != Some(copy.cluster_id.as_str()) {
                warn!(
                    path = %dir.join(FILE.name).display(), file_of = copy.cluster_id,
                    "ignoring a metadata source file that belongs to another cluster"
                );
            } else if newest.as_ref().is_none_or(|newest| newest.revision < copy.revision) {
                newest = Some(copy);
            }
        }
        if let Some(path) = only_damaged {
            let what = "the file is damaged or cannot be read, and no log directory has an intact copy, so this node cannot \
                        tell whether its metadata is in ZooKeeper or in a KRaft quorum. Replace the file with that of \
                        another broker of this cluster (docs/files.md)";
            return Err(LogError::InvalidFile { path, what: what.to_owned() });
        }
        Ok(SourceFiles { log_dirs: log_dirs.to_vec(), present: parking_lot::Mutex::new(newest) })
    }

    /// Writes the current content again, which replaces the copies that are damaged, missing, outdated or without a checksum. The log
    /// directories must be locked.
    pub(super) fn repair(&self) {
        if let Some(present) = &*self.present.lock() {
            self.write(present);
        }
    }

    fn write(&self, content: &StoredSource) {
        FILE.write(&self.log_dirs, &serde_json::to_string_pretty(content).expect("the document has string keys only"));
    }

    pub(super) fn present(&self) -> Option<StoredSource> {
        self.present.lock().clone()
    }

    /// Applies `change`, and writes the result to every log directory. A failed write is only logged.
    pub(super) fn remember(&self, cluster_id: &str, change: impl FnOnce(&mut StoredSource)) {
        let mut present = self.present.lock();
        let mut next = present.clone().unwrap_or_default();
        change(&mut next);
        next.cluster_id = cluster_id.to_owned();
        next.revision += 1;
        self.write(&next);
        *present = Some(next);
    }

    /// The voters, if they run in the brokers' processes. Empty otherwise.
    pub(super) fn voters_on_brokers(&self) -> BTreeMap<BrokerId, String> {
        self.present().filter(|remembered| remembered.is_on_brokers).map(|it| it.voters).unwrap_or_default()
    }

    /// Whether the broker with this ID has the controller role.
    pub(super) fn is_voter(&self, broker_id: BrokerId) -> bool {
        self.voters_on_brokers().contains_key(&broker_id)
    }

    /// Records the voters, and whether they run in the brokers' processes.
    pub(super) fn remember_voters(&self, cluster_id: &str, voters: BTreeMap<BrokerId, String>, is_on_brokers: bool) {
        self.remember(cluster_id, |remembered| {
            remembered.voters = voters;
            remembered.is_on_brokers = is_on_brokers;
        });
    }

    pub(super) fn is_final(&self) -> bool {
        self.present().is_some_and(|remembered| remembered.is_final)
    }

    /// Records that the migration is finalized, unless the files say so already.
    pub(super) fn remember_final(&self, cluster_id: &str) {
        if !self.is_final() {
            self.remember(cluster_id, |remembered| {
                remembered.is_final = true;
                remembered.undo_zookeeper = None;
            });
        }
    }

    /// Records the metadata source.
    pub(super) fn remember_authority(&self, cluster_id: &str, authority: Authority) {
        self.remember(cluster_id, |remembered| remembered.follows_log = authority == Authority::KRaft);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_readable_file_counts() {
        let root = tempfile::tempdir().unwrap();
        let dirs: Vec<PathBuf> = ["a", "b", "c"].iter().map(|name| root.path().join(name)).collect();
        dirs.iter().for_each(|dir| std::fs::create_dir_all(dir).unwrap());
        let files = SourceFiles::read(&dirs, None).unwrap();
        assert_eq!(files.present(), None);
        files.remember_authority("cluster", Authority::KRaft);
        files.remember("cluster", |remembered| drop(remembered.voters.insert(3000, "h:1".to_owned())));
        std::fs::write(dirs[1].join(FILE.name), "{").unwrap();
        std::fs::remove_file(dirs[0].join(FILE.name)).unwrap();
        let found = SourceFiles::read(&dirs, Some("cluster")).unwrap().present().unwrap();
        assert!(found.follows_log && found.revision == 2 && found.voters.len() == 1, "{found:?}");
        // A directory that was moved to another cluster must not make its broker wait for the first cluster's quorum.
        assert_eq!(SourceFiles::read(&dirs, Some("another")).unwrap().present(), None);
    }

    #[test]
    fn a_damaged_copy_is_repaired_from_an_intact_one_and_is_never_taken_for_no_file() {
        let temporary = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let dirs = temporary.each_ref().map(|dir| dir.path().to_owned());
        let read = || SourceFiles::read(&dirs, Some("cluster"));
        // The damaged copy still parses, and has the highest revision.
        let damage = |dir: &PathBuf| {
            let text = std::fs::read_to_string(dir.join(FILE.name)).unwrap();
            let damaged = text.replace("is_final", "is_fjnal").replace("\"revision\": 1", "\"revision\": 9");
            std::fs::write(dir.join(FILE.name), damaged).unwrap();
        };
        read().unwrap().remember_final("cluster");
        damage(&dirs[0]);
        assert!(read().unwrap().is_final());
        read().unwrap().repair();
        damage(&dirs[1]);
        assert!(read().unwrap().is_final());

        damage(&dirs[0]);
        assert!(read().unwrap_err().to_string().contains("no log directory has an intact copy"));
        std::fs::remove_file(dirs[0].join(FILE.name)).unwrap();
        assert!(read().is_err(), "a directory without the file may be a new one");
    }

    /// The files of the archives `final` of `2aa3760`, and `dynamic` of 0.2.0.
    #[test]
    fn released_files_are_read_and_0_2_0_reads_them_after_a_repair() {
        let oldest = r#"{
  "revision": 2,
  "cluster_id": "gtOHXcWlQIeukh3fpP42ug",
  "follows_log": true,
  "voters": {
    "3001": "127.0.0.1:26911",
    "3002": "127.0.0.1:26912",
    "3003": "127.0.0.1:26913"
  }
}"#;
        let newest = r#"{
  "revision": 3,
  "cluster_id": "gb0weIx2QNyUnPxudFMnoA",
  "follows_log": true,
  "is_final": true,
  "voters": {
    "1": "127.0.0.1:27911",
    "2": "127.0.0.1:27912",
    "3": "127.0.0.1:27913"
  },
  "is_on_brokers": true
}"#;
        for released in [oldest, newest] {
            let dir = tempfile::tempdir().unwrap();
            let file = dir.path().join(FILE.name);
            std::fs::write(&file, released).unwrap();
            let expected: StoredSource = serde_json::from_str(released).unwrap();
            let files = SourceFiles::read(&[dir.path().to_owned()], Some(&expected.cluster_id)).unwrap();
            assert_eq!(files.present().as_ref(), Some(&expected));
            files.repair();
            let written = std::fs::read_to_string(&file).unwrap();
            assert_eq!(written, FILE.checksum.add_to(released));
            assert_eq!(
                serde_json::from_str::<StoredSource>(&written).unwrap(),
                expected,
                "0.2.0 parses the whole file"
            );
        }
    }
}
