//! Changes a node's log directories for KRaft mode, and restores them.
//!
//! A crash or a power loss at any point leaves a node that is unchanged, complete, or unable to start in KRaft mode.
//! That matters because Apache Kafka 4 does not refuse a half-converted node: it sets the partitions without a topic ID
//! aside, and serves empty ones. Writing the properties file last is not enough, since containers and configuration
//! management generate their own.
//!
//! Both directions therefore first replace every directory's `meta.properties` with a *guard* on which no broker
//! starts, then change the other files and sync them, and then remove the guards. The directory of the metadata log is
//! released last. A broker can start with some failed directories, but never without that one.
//!
//! A directory's journal is durable before its guard is written, and is deleted only after the original is back,
//! because it has the only copy of the original `meta.properties`. It also lists the partitions that get a topic ID
//! before any is written, so that a repeated `adopt` or a `cancel` finds the files that a crash has left incomplete.

use std::{fs, path::Path};

use kedge_files::names::{METADATA_LOG_ID, OFFLINE_JOURNAL};
use kedge_log::{
    FileSystem as _, META_PROPERTIES, MetaProperties, OsFileSystem,
    checkpoint::{LOG_START_OFFSET_CHECKPOINT, PARTITION_METADATA, partition_metadata_text},
    write_atomically,
};
use kedge_metadata_state::{BrokerId, Uuid};
use kedge_raft::{RaftNodeConfig, config::METADATA_LOG_DIR, initial_log};

use crate::{
    Observer, OfflineError, Target,
    bundle::Bundle,
    files,
    journal::{self, GUARD, Journal},
    log_dirs::{Identity, LogDir, data_fingerprint, fingerprint},
    node_checks::MissingTopicIds,
};

/// Fewer files are synced one by one, because a sync of the whole file system also waits for other programs' writes.
const BULK_FILES_MIN: usize = 400;
const FILES_PER_PROGRESS_LINE: usize = 10_000;

/// What `adopt` writes on one node. The first directory is that of the metadata log.
pub(crate) struct Installation<'a> {
    pub(crate) bundle: &'a Bundle,
    pub(crate) node_id: BrokerId,
    pub(crate) missing_topic_ids: &'a [MissingTopicIds],
    /// An absolute path.
    pub(crate) new_file: &'a Path,
    pub(crate) new_file_text: &'a str,
    pub(crate) new_directory_id: fn() -> Uuid,
    pub(crate) observer: &'a dyn Observer,
}

impl Installation<'_> {
    pub(crate) fn run(&self, dirs: &mut [LogDir]) -> Result<(), OfflineError> {
        let mut journals = Vec::new();
        for (dir, missing) in dirs.iter_mut().zip(self.missing_topic_ids) {
            dir.create()?;
            let journal = self.journal(dir, missing)?;
            if dir.identity.journal().is_none() {
                journal.write(&dir.path)?;
                self.observer.crash_point("offline-journal-written");
            }
            write_meta_properties(&dir.path, GUARD)?;
            self.observer.crash_point("offline-guarded");
            journals.push(journal);
        }
        for ((dir, journal), missing) in dirs.iter().zip(&journals).zip(self.missing_topic_ids) {
            if let Some(earlier) = dir.identity.journal() {
                if earlier.new_file != self.new_file {
                    files::retire(&earlier.new_file)?;
                }
                journal.write(&dir.path)?;
                files::remove_dir(&dir.path.join(METADATA_LOG_DIR))?;
            }
            // It would name the metadata log of an earlier attempt.
            files::remove_file(&dir.path.join(METADATA_LOG_ID))?;
            self.write_topic_ids(&dir.path, missing)?;
        }
        self.write_metadata_log(&dirs[0].path)?;
        for (dir, journal) in dirs.iter().zip(journals).rev() {
            self.complete(&dir.path, journal)?;
        }
        files::write_private(self.new_file, self.new_file_text.as_bytes())?;
        self.observer.crash_point("offline-file-written");
        Ok(())
    }

    fn journal(&self, dir: &LogDir, missing: &MissingTopicIds) -> Result<Journal, OfflineError> {
        let original_meta_properties = match &dir.identity {
            Identity::ZooKeeper { text, .. } => Some(text.clone()),
            other => other.journal().and_then(|earlier| earlier.original_meta_properties.clone()),
        };
        let directory_id = match &dir.identity {
            Identity::ZooKeeper { properties, .. } => properties.directory_id.map(|id| id.to_string()),
            other => other.journal().map(|earlier| earlier.directory_id.clone()),
        };
        let log_start_offsets = match dir.identity.journal().and_then(|earlier| earlier.log_start_offsets.clone()) {
            None => read_log_start_offsets(&dir.path)?,
            saved => saved,
        };
        Ok(Journal {
            format: journal::FORMAT,
            export_id: self.bundle.export_id.clone(),
            cluster_id: self.bundle.manifest.cluster_id.clone(),
            node_id: self.node_id,
            directory_id: directory_id.unwrap_or_else(|| (self.new_directory_id)().to_string()),
            original_meta_properties,
            new_file: self.new_file.to_owned(),
            added_topic_ids: missing.iter().map(|(name, _)| name.clone()).collect(),
            log_start_offsets,
            fingerprint: None,
            data_fingerprint: None,
        })
    }

    fn write_topic_ids(&self, dir: &Path, missing: &MissingTopicIds) -> Result<(), OfflineError> {
        let partitions = missing.iter().map(|(name, topic_id)| (name, topic_id));
        change_partitions(dir, partitions, "wrote", self.observer, |path, topic_id| {
            fs::write(path, partition_metadata_text(*topic_id)).map_err(OfflineError::io("write", path))?;
            self.observer.crash_point("offline-topic-id-written");
            Ok(())
        })
    }

    fn write_metadata_log(&self, dir: &Path) -> Result<(), OfflineError> {
        let manifest = &self.bundle.manifest;
        let voters = &manifest.options.voters;
        if !voters.contains_key(&self.node_id) {
            return Ok(());
        }
        let path = dir.join(METADATA_LOG_DIR);
        let config = RaftNodeConfig::new(self.node_id, voters.keys().copied(), dir, &manifest.cluster_id);
        initial_log::create(&config, &self.bundle.snapshot, manifest.leader_epoch)
            .map_err(OfflineError::io("write", &path))?;
        self.observer.crash_point("offline-metadata-log-written");
        if manifest.options.target == Target::Kedge {
            initial_log::convert_for_kedge(&config).map_err(OfflineError::io("write", &path))?;
        }
        self.observer.progress(&format!("wrote the metadata log in {}", dir.display()));
        Ok(())
    }

    /// Version 1 also keeps a ZooKeeper-mode broker off the directory.
    fn complete(&self, dir: &Path, journal: Journal) -> Result<(), OfflineError> {
        let journal_path = dir.join(OFFLINE_JOURNAL);
        let directory_id = journal.directory_id.parse::<Uuid>();
        let directory_id =
            directory_id.map_err(std::io::Error::other).map_err(OfflineError::io("read", &journal_path))?;
        let properties = MetaProperties {
            format_version: 1,
            cluster_id: Some(journal.cluster_id.clone()),
            node_id: Some(journal.node_id),
            directory_id: Some(directory_id),
        };
        Journal { fingerprint: Some(fingerprint(dir)?), data_fingerprint: Some(data_fingerprint(dir)?), ..journal }
            .write(dir)?;
        self.observer.crash_point("offline-fingerprint-written");
        write_meta_properties(dir, &properties.to_text())?;
        self.observer.crash_point("offline-unguarded");
        Ok(())
    }
}

/// Restores the directories that have a journal. The caller has made sure that no node has run on them.
pub(crate) fn restore(dirs: &[LogDir], observer: &dyn Observer) -> Result<(), OfflineError> {
    let changed: Vec<(&Path, &Journal)> =
        dirs.iter().filter_map(|dir| Some((dir.path.as_path(), dir.identity.journal()?))).collect();
    for (dir, journal) in &changed {
        // Started on restored directories, Apache Kafka 4 would set every replica without a topic ID aside.
        files::retire(&journal.new_file)?;
        // On a full disk, nothing can be written until something has been removed.
        if files::read_optional(&dir.join(META_PROPERTIES))?.as_deref() == Some(GUARD.as_bytes()) {
            files::sync_dir(dir)?;
        } else {
            write_meta_properties(dir, GUARD)?;
        }
        observer.crash_point("offline-cancel-guarded");
    }
    for (dir, journal) in &changed {
        // A later ZooKeeper controller may give the topics other IDs.
        let partitions = journal.added_topic_ids.iter().map(|name| (name, ()));
        change_partitions(dir, partitions, "removed", observer, |path, ()| {
            files::optional(fs::remove_file(path)).map_err(OfflineError::io("remove", path))?;
            observer.crash_point("offline-cancel-topic-id-removed");
            Ok(())
        })?;
        files::remove_dir(&dir.join(METADATA_LOG_DIR))?;
        observer.crash_point("offline-cancel-metadata-log-removed");
        if let Some(text) = &journal.log_start_offsets
            && read_log_start_offsets(dir)?.as_ref() != Some(text)
        {
            write_atomically(&OsFileSystem, &dir.join(LOG_START_OFFSET_CHECKPOINT), text.as_bytes())?;
        }
    }
    for (dir, journal) in changed.iter().rev() {
        match &journal.original_meta_properties {
            Some(text) => write_meta_properties(dir, text)?,
            None => files::remove_file(&dir.join(META_PROPERTIES))?,
        }
        observer.crash_point("offline-cancel-unguarded");
        files::remove_file(&dir.join(OFFLINE_JOURNAL))?;
        observer.progress(&format!("restored {}", dir.display()));
    }
    Ok(())
}

fn read_log_start_offsets(dir: &Path) -> Result<Option<String>, OfflineError> {
    let content = files::read_optional(&dir.join(LOG_START_OFFSET_CHECKPOINT))?;
    Ok(content.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
}

fn write_meta_properties(dir: &Path, text: &str) -> Result<(), OfflineError> {
    Ok(write_atomically(&OsFileSystem, &dir.join(META_PROPERTIES), text.as_bytes())?)
}

/// Calls `change` with the `partition.metadata` of each partition directory, and makes the results durable. `verb` says in the
/// progress lines what it does.
fn change_partitions<'a, T>(
    dir: &Path,
    partitions: impl ExactSizeIterator<Item = (&'a String, T)>,
    verb: &str,
    observer: &dyn Observer,
    mut change: impl FnMut(&Path, T) -> Result<(), OfflineError>,
) -> Result<(), OfflineError> {
    let total = partitions.len();
    let volume = OsFileSystem.volume(dir).filter(|_| total >= BULK_FILES_MIN);
    for (done, (name, value)) in (1..).zip(partitions) {
        let partition_dir = dir.join(name);
        let path = partition_dir.join(PARTITION_METADATA);
        change(&path, value)?;
        // A linked directory may be on another file system.
        if volume.is_none() || partition_dir.is_symlink() {
            for changed in [&path, &partition_dir] {
                let synced = fs::File::open(changed).and_then(|file| file.sync_all());
                files::optional(synced).map_err(OfflineError::io("sync", changed))?;
            }
        }
        if done % FILES_PER_PROGRESS_LINE == 0 || done == total {
            observer.progress(&format!("{verb} {done} of {total} topic IDs in {}", dir.display()));
        }
    }
    volume.map_or(Ok(()), |volume| volume.sync()).map_err(OfflineError::io("sync the file system of", dir))
}
