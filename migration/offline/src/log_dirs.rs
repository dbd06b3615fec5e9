//! Reads the state of a node's log directories. It changes nothing but their `.lock` files.

use std::{
    fs::{self, File},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use kedge_files::names::{OFFLINE_JOURNAL, RAFT_LOG_DIR};
use kedge_log::{
    DirectoryKind, FileSystem as _, LogError, META_PROPERTIES, MetaProperties, OsFileSystem,
    checkpoint::{
        CLEAN_SHUTDOWN, HIGH_WATERMARK_CHECKPOINT, PARTITION_METADATA, RECOVERY_POINT_CHECKPOINT,
        read_partition_metadata,
    },
    directory_kind, is_log_dir_locked, lock_log_dir,
};
use kedge_metadata_state::{BrokerId, TopicId};
use kedge_raft::config::METADATA_LOG_DIR;

use crate::{
    OfflineError, files,
    journal::{GUARD, Journal},
};

/// What a directory's `meta.properties` says about it.
#[derive(Clone, Debug)]
pub(crate) enum Identity {
    /// The file or the directory does not exist.
    Missing,
    /// A ZooKeeper-mode broker wrote it.
    ZooKeeper { properties: MetaProperties, text: String },
    /// It is the guard: an `adopt` or a `cancel` is unfinished.
    Guarded(Journal),
    /// The conversion of this directory is complete.
    Adopted { journal: Journal, has_started: bool, has_same_data: bool },
    /// Anything else, with the reason.
    Unusable(String),
}

impl Identity {
    pub(crate) fn journal(&self) -> Option<&Journal> {
        match self {
            Identity::Guarded(journal) | Identity::Adopted { journal, .. } => Some(journal),
            Identity::Missing | Identity::ZooKeeper { .. } | Identity::Unusable(_) => None,
        }
    }

    pub(crate) fn node_id(&self) -> Option<BrokerId> {
        match self {
            Identity::ZooKeeper { properties, .. } => properties.node_id,
            other => other.journal().map(|journal| journal.node_id),
        }
    }

    /// Kafka before 2.4 does not store it.
    pub(crate) fn cluster_id(&self) -> Option<&str> {
        match self {
            Identity::ZooKeeper { properties, .. } => properties.cluster_id.as_deref(),
            other => other.journal().map(|journal| journal.cluster_id.as_str()),
        }
    }
}

/// A directory inside a log directory.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) name: String,
    pub(crate) kind: Option<DirectoryKind>,
    /// What the broker has stored in `partition.metadata`, or why that cannot be read.
    pub(crate) topic_id: Result<Option<TopicId>, String>,
}

#[derive(Debug)]
pub(crate) struct LogDir {
    pub(crate) path: PathBuf,
    /// It is one of a broker's `log.dirs`, and not only the place of the metadata log.
    pub(crate) holds_replicas: bool,
    pub(crate) exists: bool,
    pub(crate) identity: Identity,
    /// Another process has locked it.
    pub(crate) is_in_use: bool,
    /// The broker could not use the files that this process would create.
    pub(crate) has_other_owner: bool,
    /// The broker has left the marker of a clean shutdown.
    pub(crate) has_clean_shutdown: bool,
    pub(crate) has_metadata_log: bool,
    /// Empty until [`LogDir::list`].
    pub(crate) entries: Vec<Entry>,
    lock: Option<File>,
}

impl LogDir {
    /// Reads the directory's identity. With `takes_lock`, no node can start on the directory until the value is dropped.
    pub(crate) fn open(path: &Path, holds_replicas: bool, takes_lock: bool) -> Result<LogDir, OfflineError> {
        let user = rustix::process::geteuid();
        let is_other = |owner: Option<u32>| owner.is_some_and(|owner| owner != user.as_raw());
        let dir_owner = owner(path)?;
        let exists = dir_owner.is_some();
        // A volume often belongs to root, whoever runs Kafka. The broker has created `meta.properties` itself.
        let has_other_owner = is_other(owner(&path.join(META_PROPERTIES))?) || (user.is_root() && is_other(dir_owner));
        // Even a lock file that another user creates would keep the broker from starting.
        let (lock, is_in_use) = match exists && takes_lock && !has_other_owner {
            true => match lock_log_dir(path) {
                Err(LogError::Locked { .. }) => (None, true),
                locked => (Some(locked?), false),
            },
            false => (None, is_log_dir_locked(path)?),
        };
        Ok(LogDir {
            path: path.to_owned(),
            holds_replicas,
            exists,
            identity: read_identity(path)?,
            is_in_use,
            has_other_owner,
            has_clean_shutdown: owner(&path.join(CLEAN_SHUTDOWN))?.is_some(),
            has_metadata_log: owner(&path.join(METADATA_LOG_DIR))?.is_some(),
            entries: Vec::new(),
            lock,
        })
    }

    /// Creates and locks a directory that did not exist.
    pub(crate) fn create(&mut self) -> Result<(), OfflineError> {
        if self.lock.is_none() {
            files::create_dir(&self.path)?;
            self.lock = Some(lock_log_dir(&self.path)?);
        }
        Ok(())
    }

    /// Reads the directories in it, and their topic IDs.
    pub(crate) fn list(&mut self) -> Result<(), OfflineError> {
        if !self.exists {
            return Ok(());
        }
        let names = OsFileSystem.list(&self.path).map_err(OfflineError::io("list", &self.path))?;
        for (name, _) in names.into_iter().filter(|(_, is_directory)| *is_directory) {
            let kind = directory_kind(&name);
            let is_ours = self.identity.journal().is_some_and(|journal| journal.added_topic_ids.contains(&name));
            let topic_id = match kind {
                Some(DirectoryKind::Partition(_)) if !is_ours => read_topic_id(&self.path.join(&name))?,
                _ => Ok(None),
            };
            self.entries.push(Entry { name, kind, topic_id });
        }
        Ok(())
    }
}

/// None if the path does not exist.
fn owner(path: &Path) -> Result<Option<u32>, OfflineError> {
    let metadata = files::optional(fs::metadata(path)).map_err(OfflineError::io("read", path))?;
    Ok(metadata.map(|metadata| metadata.uid()))
}

fn read_topic_id(partition_dir: &Path) -> Result<Result<Option<TopicId>, String>, OfflineError> {
    match read_partition_metadata(&OsFileSystem, &partition_dir.join(PARTITION_METADATA)) {
        Err(LogError::InvalidFile { what, .. }) => Ok(Err(what)),
        read => Ok(Ok(read?)),
    }
}

fn read_identity(dir: &Path) -> Result<Identity, OfflineError> {
    let Some(bytes) = files::read_optional(&dir.join(META_PROPERTIES))? else { return Ok(Identity::Missing) };
    let is_guarded = bytes == GUARD.as_bytes();
    if !is_guarded {
        match MetaProperties::read(&OsFileSystem, dir) {
            Ok(Some(properties)) if properties.is_from_zookeeper_mode() => {
                return Ok(Identity::ZooKeeper { properties, text: String::from_utf8_lossy(&bytes).into_owned() });
            }
            Ok(_) => {}
            Err(LogError::InvalidFile { what, .. }) => {
                return Ok(Identity::Unusable(format!("{META_PROPERTIES}: {what}")));
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(match Journal::read(dir)? {
        Some(Ok(journal)) if is_guarded => Identity::Guarded(journal),
        Some(Ok(journal)) => Identity::Adopted {
            has_started: journal.fingerprint != Some(fingerprint(dir)?),
            has_same_data: journal.data_fingerprint == Some(data_fingerprint(dir)?),
            journal,
        },
        Some(Err(reason)) => Identity::Unusable(reason),
        None if is_guarded => {
            Identity::Unusable(format!("its conversion is unfinished, and {OFFLINE_JOURNAL} is missing"))
        }
        None => Identity::Unusable("it is formatted for KRaft mode".to_owned()),
    })
}

/// A checksum that changes when a node runs on the directory, and stays the same when the directory is copied.
///
/// A broker removes the marker of its clean shutdown and updates its checkpoints. A voter, and any Apache Kafka node, writes to the
/// metadata log.
pub(crate) fn fingerprint(dir: &Path) -> Result<u32, OfflineError> {
    let mut checksum = 0;
    for name in [CLEAN_SHUTDOWN, HIGH_WATERMARK_CHECKPOINT, RECOVERY_POINT_CHECKPOINT] {
        if let Some(content) = files::read_optional(&dir.join(name))? {
            checksum = crc32c::crc32c_append(checksum, &[name.as_bytes(), &content].concat());
        }
    }
    for (name, size) in metadata_log_files(dir)? {
        checksum = crc32c::crc32c_append(checksum, format!("{name} {size:?}\n").as_bytes());
    }
    Ok(checksum)
}

/// A checksum that changes when a node gets a metadata record or opens its partitions, but not while Apache Kafka waits for a leader.
pub(crate) fn data_fingerprint(dir: &Path) -> Result<u32, OfflineError> {
    let mut data = files::read_optional(&dir.join(HIGH_WATERMARK_CHECKPOINT))?.unwrap_or_default();
    data.push(u8::from(owner(&dir.join(CLEAN_SHUTDOWN))?.is_some()));
    for (name, size) in metadata_log_files(dir)? {
        // A Kedge voter acknowledges entries that are only in its Raft log, so any start of it counts.
        if name == RAFT_LOG_DIR || name.contains(".checkpoint") || (name.contains(".log") && size != Some(0)) {
            data.extend(format!("{name} {size:?}\n").bytes());
        }
    }
    Ok(crc32c::crc32c(&data))
}

/// The names in the directory of the metadata log, each with its size if it is a file.
fn metadata_log_files(dir: &Path) -> Result<Vec<(String, Option<u64>)>, OfflineError> {
    let metadata_log = dir.join(METADATA_LOG_DIR);
    let names = files::optional(OsFileSystem.list(&metadata_log)).map_err(OfflineError::io("list", &metadata_log))?;
    let mut found = Vec::new();
    for (name, is_directory) in names.into_iter().flatten() {
        let path = metadata_log.join(&name);
        // A running node may delete the file in between.
        let metadata = files::optional(fs::metadata(&path)).map_err(OfflineError::io("read", &path))?;
        found.push((name, metadata.filter(|_| !is_directory).map(|metadata| metadata.len())));
    }
    Ok(found)
}
