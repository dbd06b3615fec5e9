//! `kedge-metadata-source.json` stores a broker's migration state in every log directory. Apache Kafka ignores the file.
//!
//! The properties choose the mode of a new node. For a migrated one, [`kedge_migration::switch::boot`] uses this file, ZooKeeper and the
//! metadata log. The file also stores the voters that `kedge migrate start` sends at runtime.

use std::{collections::BTreeMap, path::PathBuf};

use kedge_log::{OsFileSystem, write_atomically};
use kedge_metadata_state::{Authority, BrokerId};
use serde::{Deserialize, Serialize};
use tracing::warn;

pub(super) const FILE_NAME: &str = "kedge-metadata-source.json";

/// The file's content.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Remembered {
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
    present: parking_lot::Mutex<Option<Remembered>>,
}

impl SourceFiles {
    /// Reads the newest copy. One that is unreadable or belongs to another cluster is logged and ignored, because the boot rule can still
    /// consult ZooKeeper and the metadata log.
    pub(super) fn read(log_dirs: &[PathBuf], cluster_id: Option<&str>) -> SourceFiles {
        let mut newest: Option<Remembered> = None;
        for dir in log_dirs {
            let path = dir.join(FILE_NAME);
            let read = std::fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice::<Remembered>(&bytes)?));
            match read {
                Ok(found) if cluster_id != Some(found.cluster_id.as_str()) => {
                    let file_of = found.cluster_id;
                    warn!(
                        path = %path.display(), file_of,
                        "ignoring a metadata source file that belongs to another cluster"
                    );
                }
                Ok(found) if newest.as_ref().is_none_or(|newest| newest.revision < found.revision) => {
                    newest = Some(found);
                }
                Ok(_) => {}
                Err(problem) if problem.kind() == std::io::ErrorKind::NotFound => {}
                Err(problem) => {
                    warn!(path = %path.display(), %problem, "ignoring a metadata source file that cannot be read")
                }
            }
        }
        SourceFiles { log_dirs: log_dirs.to_vec(), present: parking_lot::Mutex::new(newest) }
    }

    pub(super) fn present(&self) -> Option<Remembered> {
        self.present.lock().clone()
    }

    /// Applies `change`, and writes the result to every log directory. A failed write is only logged.
    pub(super) fn remember(&self, cluster_id: &str, change: impl FnOnce(&mut Remembered)) {
        let mut present = self.present.lock();
        let mut next = present.clone().unwrap_or_default();
        change(&mut next);
        next.cluster_id = cluster_id.to_owned();
        next.revision += 1;
        let text = serde_json::to_string_pretty(&next).expect("the document has string keys only");
        for dir in &self.log_dirs {
            let path = dir.join(FILE_NAME);
            if let Err(problem) = write_atomically(&OsFileSystem, &path, text.as_bytes()) {
                warn!(path = %path.display(), %problem, "cannot write the metadata source file");
            }
        }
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
        let files = SourceFiles::read(&dirs, None);
        assert_eq!(files.present(), None);
        files.remember_authority("cluster", Authority::KRaft);
        files.remember("cluster", |remembered| drop(remembered.voters.insert(3000, "h:1".to_owned())));
        std::fs::write(dirs[1].join(FILE_NAME), "{").unwrap();
        std::fs::remove_file(dirs[0].join(FILE_NAME)).unwrap();
        let found = SourceFiles::read(&dirs, Some("cluster")).present().unwrap();
        assert!(found.follows_log && found.revision == 2 && found.voters.len() == 1, "{found:?}");
        // A directory that was moved to another cluster must not make its broker wait for the first cluster's quorum.
        assert_eq!(SourceFiles::read(&dirs, Some("another")).present(), None);
    }
}
