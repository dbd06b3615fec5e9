//! Logs that the metadata does not assign to this broker. They are renamed to `…-stray`, and never deleted.
//!
//! One may be the only intact copy of records that are damaged on the partition's replicas, so a repair can read it as it reads a
//! [removed log](super::removed). It is opened only then, so the others cost no memory, and their files stay as they are.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use kedge_files::names::REMOVED_REPLICA;
use kedge_protocol::Uuid;
use parking_lot::Mutex;

use super::LogManager;
use crate::checkpoint::{PARTITION_METADATA, read_partition_metadata, read_private_checkpoint};
use crate::error::{LogError, Result};
use crate::names::{DirectoryKind, TopicPartition, directory_kind, partition_of_suffixed};
use crate::partition_log::PartitionLog;

/// A stray log with a topic ID. Without one, it could belong to an earlier topic of the same name, with the same offsets and epochs.
pub(super) struct Stray {
    dir: usize,
    path: PathBuf,
    topic_id: Uuid,
    /// 0 if it is unknown.
    high_watermark: i64,
    log: Mutex<Option<Arc<PartitionLog>>>,
}

impl LogManager {
    /// Sets a partition aside that nobody assigns to this broker any more: renamed to `…-stray`, never removed by us.
    pub fn mark_stray(&self, topic_partition: &TopicPartition) -> Result<PathBuf> {
        let unknown = || LogError::UnknownPartition { partition: topic_partition.to_string() };
        let placed = self.placed(topic_partition).ok_or_else(unknown)?;
        let path = self.rename_away(topic_partition, "stray")?;
        if let Some(topic_id) = placed.log.topic_id() {
            let high_watermark = placed.log.high_watermark();
            let stray = Stray { dir: placed.dir, path: path.clone(), topic_id, high_watermark, log: Mutex::default() };
            self.strays.lock().entry(topic_partition.clone()).or_default().push(Arc::new(stray));
            if let Err(problem) = self.write_removed_marker(&placed.log) {
                tracing::warn!("{problem}; continuing");
            }
        }
        Ok(path)
    }

    /// The partitions and topic IDs of the stray logs that are still on disk.
    pub fn stray_partitions(&self) -> Vec<(TopicPartition, Uuid)> {
        let names = Vec::from_iter(self.strays.lock().keys().cloned());
        let with_ids =
            |name: TopicPartition| self.present_strays(&name).into_iter().map(move |it| (name.clone(), it.topic_id));
        names.into_iter().flat_map(with_ids).collect()
    }

    /// Opens the stray logs of a partition, which verifies the last segment of each the first time. One that is too damaged is left out.
    pub fn open_strays(&self, topic_partition: &TopicPartition, topic_id: Uuid) -> Result<Vec<Arc<PartitionLog>>> {
        let mut logs = Vec::new();
        for stray in self.present_strays(topic_partition).iter().filter(|stray| stray.topic_id == topic_id) {
            let mut log = stray.log.lock();
            if log.is_none() {
                match self.open_removed(stray.dir, &stray.path, topic_partition.clone(), stray.high_watermark) {
                    Ok(opened) => *log = Some(Arc::new(opened)),
                    Err(problem) if problem.is_damage() => {
                        tracing::warn!("{problem}; no repair reads this stray log");
                        self.forget_stray(topic_partition, stray);
                    }
                    Err(error) => return Err(error),
                }
            }
            logs.extend(log.clone());
        }
        Ok(logs)
    }

    /// An operator may delete a stray log at any time.
    fn present_strays(&self, topic_partition: &TopicPartition) -> Vec<Arc<Stray>> {
        let mut strays = self.strays.lock().get(topic_partition).cloned().unwrap_or_default();
        let is_gone = |stray: &mut Arc<Stray>| {
            !self.dirs[stray.dir].is_online() || self.file_system().exists(&stray.path).is_ok_and(|exists| !exists)
        };
        for stray in strays.extract_if(.., is_gone) {
            self.forget_stray(topic_partition, &stray);
        }
        strays
    }

    fn forget_stray(&self, topic_partition: &TopicPartition, stray: &Arc<Stray>) {
        let mut strays = self.strays.lock();
        let Some(own) = strays.get_mut(topic_partition) else { return };
        own.retain(|other| !Arc::ptr_eq(other, stray));
        if own.is_empty() {
            strays.remove(topic_partition);
        }
    }

    /// Takes the strays that are [hidden](LogManager::place_of_strays) in this directory.
    pub(super) fn load_hidden_strays(&self, dir: usize, place: &Path) {
        let names = self.file_system().list(place).map_err(LogError::storage("list", place));
        for (name, _) in names.inspect_err(|problem| tracing::warn!("{problem}; continuing")).unwrap_or_default() {
            if directory_kind(&name) == Some(DirectoryKind::Stray) {
                self.load_stray(dir, place, &name);
            }
        }
    }

    /// Takes a `-stray` directory that the start has found. No replica depends on it, so no error fails the start.
    pub(super) fn load_stray(&self, dir: usize, parent: &Path, name: &str) {
        let path = parent.join(name);
        // Apache Kafka and Kedge 0.2.0 write no marker.
        let marker = read_private_checkpoint(self.file_system(), &path.join(REMOVED_REPLICA));
        let marker = marker.ok().and_then(|mut content| content.pop_first());
        let partition = marker.or_else(|| Some((partition_of_suffixed(name)?, 0)));
        let topic_id = read_partition_metadata(self.file_system(), &path.join(PARTITION_METADATA)).ok().flatten();
        let Some(((topic_partition, high_watermark), topic_id)) = partition.zip(topic_id) else {
            tracing::warn!("ignoring {}: it is a stray log, and its partition or topic ID is unknown", path.display());
            return;
        };
        tracing::warn!("{} is a stray log, not a replica of this broker. Only a repair reads it", path.display());
        let stray = Stray { dir, path, topic_id, high_watermark, log: Mutex::default() };
        self.strays.lock().entry(topic_partition).or_default().push(Arc::new(stray));
    }
}
