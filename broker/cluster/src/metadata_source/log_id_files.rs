//! `kedge-metadata-log-id` in each log directory names the metadata log that a broker's partitions belong to. Apache Kafka ignores it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::PathBuf,
    sync::Arc,
};

use kedge_files::{Checksum, Copies, names};
use kedge_log::{LogManager, MetaProperties, OsFileSystem};
use kedge_metadata_state::{MetadataLogId, TopicId, Uuid};
use parking_lot::Mutex;
use tracing::info;

use super::{StoredPosition, log_check::ExpectedLog};

const FILE: Copies = Copies { name: names::METADATA_LOG_ID, checksum: Checksum::LastWord };

/// The files of one broker. The default has none.
#[derive(Default)]
pub struct LogIdFiles {
    log_dirs: Vec<PathBuf>,
    directory_ids: Vec<Uuid>,
    topic_ids: BTreeSet<TopicId>,
    is_empty: bool,
    /// The ID in each directory whose file is intact.
    stored: Mutex<BTreeMap<PathBuf, MetadataLogId>>,
    /// From the copy of the metadata that the previous process has left.
    pub(super) position: Option<StoredPosition>,
    can_roll_back: Option<Box<dyn Fn() -> bool + Send + Sync>>,
}

impl LogIdFiles {
    /// A directory whose `meta.properties` cannot be read is offline, and is left out.
    pub fn read(log_dirs: &[PathBuf]) -> LogIdFiles {
        let mut files = LogIdFiles::default();
        for dir in log_dirs {
            let Ok(properties) = MetaProperties::read(&OsFileSystem, dir) else { continue };
            files.log_dirs.push(dir.clone());
            files.directory_ids.extend(properties.and_then(|properties| properties.directory_id));
        }
        files.stored.get_mut().extend(FILE.read(&files.log_dirs, |id| Some(id.into())).intact);
        files
    }

    pub fn with_position(self, position: Option<StoredPosition>) -> LogIdFiles {
        LogIdFiles { position, ..self }
    }

    /// For a KRaft broker. Without the files, for example after an upgrade, it recognizes its log by its topics.
    /// `new_metadata_log::check_broker` does that for partitions from ZooKeeper mode, which may have no topic IDs.
    pub fn with_topics_of(self, logs: &LogManager) -> LogIdFiles {
        if logs.has_dir_from_zookeeper_mode() {
            return self;
        }
        let partitions = logs.partitions();
        let is_empty = partitions.is_empty() && logs.dirs().iter().all(|dir| dir.online);
        LogIdFiles {
            topic_ids: partitions.into_iter().filter_map(|(_, log)| log.topic_id()).collect(),
            is_empty,
            ..self
        }
    }

    /// For a ZooKeeper-mode broker. While its migration can be rolled back, ZooKeeper has the metadata too, and the controllers may be
    /// formatted again. The broker keeps no ID in that time.
    pub fn unless(self, can_roll_back: impl Fn() -> bool + Send + Sync + 'static) -> LogIdFiles {
        LogIdFiles { can_roll_back: Some(Box::new(can_roll_back)), ..self }
    }

    fn can_roll_back(&self) -> bool {
        self.can_roll_back.as_ref().is_some_and(|can_roll_back| can_roll_back())
    }

    /// None if the broker may follow any log.
    pub(super) fn expected(&self) -> Option<ExpectedLog> {
        let id = self.latest_stored_id();
        let has_log = id.is_some() || !self.topic_ids.is_empty();
        (has_log && !self.can_roll_back()).then(|| ExpectedLog {
            id,
            directory_ids: self.directory_ids.clone(),
            topic_ids: self.topic_ids.clone(),
            is_empty: self.is_empty,
        })
    }

    /// The ID that counts if the directories disagree. One that was offline while the broker changed to a later log,
    /// for example after a recovery, still names the earlier one. A broker never goes back to an earlier log, so the
    /// latest ID wins.
    fn latest_stored_id(&self) -> Option<MetadataLogId> {
        self.stored.lock().values().max().cloned()
    }

    /// The blocking work that makes the files name this log, unless they do already.
    pub(super) fn update_for(self: &Arc<Self>, id: &MetadataLogId) -> Option<impl FnOnce() + use<>> {
        let wanted = (!self.can_roll_back()).then_some(id);
        if self.dirs_without(wanted).is_empty() {
            return None;
        }
        let files = self.clone();
        let wanted = wanted.cloned();
        Some(move || files.write(wanted.as_ref()))
    }

    fn dirs_without(&self, id: Option<&MetadataLogId>) -> Vec<PathBuf> {
        let stored = self.stored.lock();
        self.log_dirs.iter().filter(|dir| stored.get(*dir) != id).cloned().collect()
    }

    /// A failed disk must not stop the metadata, so a failure is only logged. The next start tries again.
    fn write(&self, id: Option<&MetadataLogId>) {
        let dirs = self.dirs_without(id);
        *self.stored.lock() = self.log_dirs.iter().filter_map(|dir| Some((dir.clone(), id?.clone()))).collect();
        let Some(id) = id else { return FILE.remove(&dirs) };
        for dir in FILE.write(&dirs, id.as_str()) {
            info!("log directory {} belongs to the metadata log {id}", dir.display());
        }
    }
}

impl fmt::Debug for LogIdFiles {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("LogIdFiles").field("stored", &self.stored).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_file_is_read_and_written_as_by_0_2_0() {
        let released = "1799164390469-IYXcKbtOQFOBVvLHfEXh3A 4f70a8b4\n";
        let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let paths = dirs.each_ref().map(|dir| dir.path().to_owned());
        fs::write(paths[0].join(FILE.name), released).unwrap();
        let files = Arc::new(LogIdFiles::read(&paths));
        files.update_for(&files.expected().unwrap().id.unwrap()).unwrap()();
        assert_eq!(fs::read_to_string(paths[1].join(FILE.name)).unwrap(), released);
    }

    #[test]
    fn the_id_is_kept_unless_the_migration_can_be_rolled_back() {
        let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let paths = dirs.each_ref().map(|dir| dir.path().to_owned());
        let id = MetadataLogId::new(1, Uuid::ONE);
        let files = Arc::new(LogIdFiles::read(&paths));
        assert!(files.expected().is_none());
        files.update_for(&id).unwrap()();
        assert!(files.update_for(&id).is_none());

        let first = paths[0].join(FILE.name);
        fs::write(&first, fs::read_to_string(&first).unwrap().replacen('0', "8", 1)).unwrap();
        assert_eq!(LogIdFiles::read(&paths).unless(|| false).expected().unwrap().id, Some(id.clone()));
        assert!(LogIdFiles::read(&paths[..1]).expected().is_none());

        let files = Arc::new(LogIdFiles::read(&paths).unless(|| true));
        assert!(files.expected().is_none());
        files.update_for(&id).unwrap()();
        assert!(LogIdFiles::read(&paths).expected().is_none());
    }
}
