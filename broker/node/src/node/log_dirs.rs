//! Reads the identity of the node and its cluster from `meta.properties`, and formats the log directories of a new node.

use std::{
    io::ErrorKind,
    path::{Path, PathBuf},
};

use kedge_api::settings;
use kedge_config::KafkaConfig;
use kedge_log::{FileSystem as _, LogError, LogManager, MetaProperties, OsFileSystem};
use kedge_protocol::Uuid;
use tracing::{info, warn};

use crate::startup_error::StartupError;

/// Formats the directories of a node that has no partitions yet, with the cluster ID `wanted`, or else the stored or a new one. A formatted
/// directory is left unchanged, and must belong to `wanted` if that is given.
pub(crate) fn format_if_new(
    config: &KafkaConfig,
    wanted: Option<&str>,
    new_id: fn() -> Uuid,
) -> Result<(), StartupError> {
    let dirs = settings::all_dirs(config);
    let mut stored = None;
    for dir in &dirs {
        // An unreadable `meta.properties` also shows that the node is not new.
        let Ok(properties) = MetaProperties::read(&OsFileSystem, dir) else { return Ok(()) };
        let found = properties.and_then(|properties| properties.cluster_id);
        if let (Some(found), Some(wanted)) = (&found, wanted)
            && found != wanted
        {
            let (dir, found, wanted) = (dir.display().to_string(), found.clone(), wanted.to_owned());
            return Err(StartupError::OtherCluster { dir, found, wanted });
        }
        stored = stored.or(found);
    }
    if dirs.iter().any(|dir| holds_logs(dir)) {
        return Ok(());
    }
    let cluster_id = wanted.map(str::to_owned).or(stored).unwrap_or_else(|| new_id().to_string());
    for dir in dirs {
        if matches!(MetaProperties::read(&OsFileSystem, &dir), Ok(Some(_))) {
            continue;
        }
        std::fs::create_dir_all(&dir)
            .map_err(|source| StartupError::Directory { dir: dir.display().to_string(), source })?;
        let properties = MetaProperties {
            format_version: 1,
            cluster_id: Some(cluster_id.clone()),
            node_id: Some(config.node_id),
            directory_id: Some(new_id()),
        };
        properties.write(&OsFileSystem, &dir)?;
        info!(cluster_id, "[Storage] formatted {}", dir.display());
    }
    Ok(())
}

/// The names in a directory, and whether each is a directory. A directory that does not exist is empty.
pub(crate) fn entries(dir: &Path) -> Result<Vec<(String, bool)>, LogError> {
    match OsFileSystem.list(dir) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(Vec::new()),
        listed => listed.map_err(LogError::storage("list", dir)),
    }
}

/// The names of the partition directories in a log directory, including that of the metadata log.
pub(crate) fn partition_names(dir: &Path) -> Result<impl Iterator<Item = String>, LogError> {
    let is_numbered = |name: &String| name.rsplit_once('-').is_some_and(|(_, number)| number.parse::<u32>().is_ok());
    Ok(entries(dir)?.into_iter().filter_map(|(name, is_directory)| is_directory.then_some(name)).filter(is_numbered))
}

/// Whether a log directory has a partition. One that cannot be listed will be offline, so none of its partitions is used.
pub(crate) fn holds_logs(dir: &Path) -> bool {
    partition_names(dir).is_ok_and(|mut names| names.next().is_some())
}

/// Reads each directory's `meta.properties`, which a new one lacks. An unreadable directory is logged and skipped: it will be offline.
pub fn meta_properties(dirs: &[PathBuf]) -> Vec<(PathBuf, Option<MetaProperties>)> {
    let read = |dir: &PathBuf| match MetaProperties::read(&OsFileSystem, dir) {
        Ok(properties) => Some((dir.clone(), properties)),
        Err(problem) => {
            warn!(%problem, "continuing without a log directory whose meta.properties cannot be read");
            None
        }
    };
    dirs.iter().filter_map(read).collect()
}

/// The cluster ID that all log directories agree on. An unformatted directory is an error, as in Apache Kafka in KRaft mode.
pub(crate) fn cluster_id(config: &KafkaConfig) -> Result<String, StartupError> {
    // Unlike the other directories, that of the metadata log must be readable.
    MetaProperties::read(&OsFileSystem, &config.metadata_log_dir)?;
    let dirs = meta_properties(&settings::all_dirs(config));
    let stored = dirs.iter().find_map(|(_, properties)| properties.as_ref()?.cluster_id.clone());
    let (found, new): (Vec<_>, Vec<_>) = dirs.into_iter().partition(|(_, properties)| properties.is_some());
    let in_use = new.iter().find(|(dir, _)| holds_logs(dir));
    if let Some((dir, _)) = in_use.or(new.first()) {
        return Err(not_formatted(dir, stored.as_deref()));
    }
    let found: Vec<_> = found.into_iter().filter_map(|(dir, properties)| Some((dir, properties?))).collect();
    kedge_log::verify_meta_properties(&found, None, Some(config.node_id))?;
    stored.ok_or_else(|| StartupError::NotFormatted(config.metadata_log_dir.display().to_string()))
}

/// The error for a directory without `meta.properties`. Only a new node should be formatted. A node that has been in use has lost a disk or
/// the file, and a new cluster ID would cut it off from its records.
fn not_formatted(dir: &Path, stored: Option<&str>) -> StartupError {
    let name = dir.display().to_string();
    let what = match stored {
        _ if holds_logs(dir) => {
            "the directory contains partitions. Restore the file: it identifies the node and the cluster that they \
             belong to"
                .to_owned()
        }
        Some(stored) => format!(
            "other directories of this node belong to cluster {stored}. Check that the disk is mounted. To format a \
             new disk, run: kedge storage format --ignore-formatted --cluster-id {stored} --config FILE"
        ),
        None => return StartupError::NotFormatted(name),
    };
    StartupError::LostProperties { dir: name, what }
}

/// Adds a missing `directory.id`, as Apache Kafka does in KRaft mode. Its versions before 3.7 do not write the key, and some remove it.
///
/// Those versions refuse directories whose files differ. So call this only when the start in KRaft mode is known not to be a mistake.
pub(crate) fn add_directory_id(dir: &Path, new_id: impl FnOnce() -> Uuid) -> Result<(), LogError> {
    let Some(stored) = MetaProperties::read(&OsFileSystem, dir)?.filter(|stored| stored.directory_id.is_none()) else {
        return Ok(());
    };
    let directory_id = new_id();
    MetaProperties { directory_id: Some(directory_id), ..stored }.write(&OsFileSystem, dir)?;
    info!(%directory_id, "[Storage] added a directory.id to the meta.properties of {}", dir.display());
    Ok(())
}

/// The same for the directories of a broker, with the IDs that it has registered.
pub(crate) fn add_registered_directory_ids(logs: &LogManager) -> Result<(), LogError> {
    for dir in logs.dirs() {
        let lacks_id = dir.meta_properties.is_some_and(|stored| stored.directory_id.is_none());
        if dir.online && lacks_id {
            add_directory_id(&dir.path, || dir.directory_id)?;
        }
    }
    Ok(())
}

/// Whether this node's broker has used the directory in ZooKeeper mode.
pub(crate) fn is_log_dir_from_zookeeper_mode(config: &KafkaConfig, dir: &Path) -> Result<bool, LogError> {
    let properties = MetaProperties::read(&OsFileSystem, dir)?;
    Ok(config.process_roles.broker && properties.is_some_and(|properties| properties.is_from_zookeeper_mode()))
}

pub fn directory_id(config: &KafkaConfig) -> Result<Uuid, StartupError> {
    let properties = MetaProperties::read(&OsFileSystem, &config.metadata_log_dir)?;
    Ok(properties.and_then(|properties| properties.directory_id).unwrap_or(Uuid::ZERO))
}

#[cfg(test)]
mod tests {
    use kedge_net::random::random_uuid;

    use super::*;

    /// Directories that have lost their `meta.properties` must not become a new cluster on top of the old records.
    #[test]
    fn only_new_directories_are_formatted_without_being_asked() {
        let root = tempfile::tempdir().unwrap();
        let log_dirs = ["a", "b"].map(|name| root.path().join(name));
        let metadata_log_dir = log_dirs[0].clone();
        let config =
            KafkaConfig { node_id: 1, log_dirs: log_dirs.to_vec(), metadata_log_dir, ..KafkaConfig::for_test() };
        std::fs::create_dir_all(log_dirs[1].join("orders-0")).unwrap();
        format_if_new(&config, None, random_uuid).unwrap();
        assert!(!log_dirs[0].exists());
        let refused = |config| cluster_id(config).unwrap_err().to_string();
        assert!(refused(&config).contains("Restore the file"), "{}", refused(&config));
        std::fs::remove_dir(log_dirs[1].join("orders-0")).unwrap();
        assert!(refused(&config).contains("is not formatted: run kedge storage format"), "{}", refused(&config));
        std::fs::create_dir_all(log_dirs[1].join("lost+found")).unwrap();
        format_if_new(&config, None, random_uuid).unwrap();
        let formatted = cluster_id(&config).unwrap();

        // A container volume that is left over from another cluster.
        let told = format_if_new(&config, Some("ours"), random_uuid).unwrap_err().to_string();
        assert!(told.contains(&formatted) && told.contains("CLUSTER_ID is ours"), "{told}");
        format_if_new(&config, Some(&formatted), random_uuid).unwrap();

        // A disk that is not mounted, and one whose file is lost.
        std::fs::remove_file(log_dirs[1].join("meta.properties")).unwrap();
        let told = refused(&config);
        assert!(told.contains("Check that the disk is mounted") && told.contains(&formatted), "{told}");
    }
}
