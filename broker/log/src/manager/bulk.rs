//! Creates or closes many logs at once with two file system syncs in total ([`crate::Volume`]), instead of several
//! syncs per log.
//!
//! Both operations are only optimizations. After a failure the work is repeated for each log separately, so that an
//! error names the affected file.

use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use kedge_files::{put_in_place, write_aside};
use kedge_protocol::Uuid;

use super::{LogManager, Placed, log_dir::LogDir};
use crate::checkpoint::{PARTITION_METADATA, partition_metadata_text};
use crate::error::{LogError, Result};
use crate::names::TopicPartition;
use crate::partition_log::PartitionLog;

/// With fewer logs in a directory, each is synced by itself, because a sync of the file system also waits for whatever
/// producers and other programs have written.
const BULK_LOGS_MIN: usize = 400;
/// How many logs are closed concurrently if each is synced by itself. The disk can then combine their syncs.
const CLOSING_THREADS: usize = 16;

/// The arguments of a [`LogManager::create_partition`] that is to come.
#[derive(Debug, Clone)]
pub struct WantedLog {
    /// Whose log.
    pub topic_partition: TopicPartition,
    /// For `partition.metadata`.
    pub topic_id: Uuid,
    /// Where, if it is new; None for the log directory with the fewest partitions.
    pub directory_id: Option<Uuid>,
}

impl LogManager {
    /// Gives many partitions their directories and topic ids, so that [`LogManager::create_partition`] has no wait for the disk left.
    pub fn prepare(&self, wanted: &[WantedLog]) {
        if wanted.len() < BULK_LOGS_MIN {
            return;
        }
        let _changes = self.lock_changes();
        let futures = self.futures();
        let mut by_dir: Vec<Vec<(&TopicPartition, Uuid)>> = vec![Vec::new(); self.dirs.len()];
        let mut counts = self.counts();
        for WantedLog { topic_partition, topic_id, directory_id } in
            wanted.iter().filter(|it| it.topic_partition.is_legal())
        {
            let dir = match self.placed(topic_partition) {
                Some(placed) => (placed.log.topic_id().is_none() && !is_linked(&placed.log)).then_some(placed.dir),
                None if futures.contains_key(topic_partition)
                    || !matches!(self.begun_in(topic_partition), Ok(None)) =>
                {
                    None
                }
                None => self.place(*directory_id, &counts).ok().inspect(|dir| counts[*dir] += 1),
            };
            if let Some(dir) = dir {
                by_dir[dir].push((topic_partition, *topic_id));
            }
        }
        for (dir, logs) in self.dirs.iter().zip(by_dir).filter(|(dir, logs)| is_worth_bulk(dir, logs.len())) {
            // The checkpoints may still tell of partitions of these names that were deleted.
            let new: Vec<_> = logs.iter().map(|(name, _)| *name).filter(|name| self.placed(name).is_none()).collect();
            if !dir.has_room_for_logs(self.file_system(), new.len()) {
                continue;
            }
            let directory = |name: &TopicPartition| dir.path.join(name.to_string());
            let write =
                |(name, topic_id): &(&TopicPartition, Uuid)| self.write_topic_id(&directory(name), *topic_id).map(Some);
            if dir.lower_checkpoints(self.file_system(), &new, 0).is_ok() && !self.in_bulk(dir, &logs, write) {
                // A topic ID is trusted once its file has the final name. If a crash comes before that, the directory
                // is missing, or the ID is written again.
                logs.iter().for_each(|(name, _)| drop(self.file_system().sync_dir(&directory(name))));
            }
        }
    }

    fn write_topic_id(&self, directory: &Path, topic_id: Uuid) -> Result<PathBuf> {
        self.file_system().create_dir_all(directory).map_err(LogError::storage("create", directory))?;
        let path = directory.join(PARTITION_METADATA);
        write_aside(self.file_system(), &path, partition_metadata_text(topic_id).as_bytes())?;
        Ok(path)
    }

    /// Closes every log of an online directory. Returns the failures, each with the directory it was in.
    pub(super) fn close_all(&self) -> Vec<(usize, LogError)> {
        let all: Vec<Placed> = self.logs_where(|_| true).into_iter().chain(self.futures().into_values()).collect();
        let close_in = |dir: usize| -> Vec<(usize, LogError)> {
            let mut logs: Vec<_> = all.iter().filter(|placed| placed.dir == dir).map(|placed| &placed.log).collect();
            let (linked, local): (Vec<&Arc<PartitionLog>>, Vec<_>) = logs.iter().partition(|log| is_linked(log));
            if is_worth_bulk(&self.dirs[dir], local.len())
                && self.in_bulk(&self.dirs[dir], &local, |log| log.write_out())
            {
                local.iter().for_each(|log| log.written_out());
                logs = linked;
            }
            let closed = side_by_side(&logs, CLOSING_THREADS, |log| log.close());
            closed.into_iter().filter_map(Result::err).map(|error| (dir, error)).collect()
        };
        let online: Vec<usize> = (0..self.dirs.len()).filter(|dir| self.dirs[*dir].is_online()).collect();
        side_by_side(&online, online.len(), |dir| close_in(*dir)).into_iter().flatten().collect()
    }

    /// Has `write` write for each log, and puts the files that it names in place. Returns whether all of that is durable now.
    fn in_bulk<T: Sync>(&self, dir: &LogDir, logs: &[T], write: impl Fn(&T) -> Result<Option<PathBuf>> + Sync) -> bool {
        let threads = std::thread::available_parallelism().map_or(1, NonZero::get).min(CLOSING_THREADS);
        let write_all = || {
            let written: Result<Vec<Option<PathBuf>>> = side_by_side(logs, threads, write).into_iter().collect();
            let written: Vec<PathBuf> = written?.into_iter().flatten().collect();
            dir.sync_volume()?;
            let renamed = side_by_side(&written, threads, |path| put_in_place(self.file_system(), path));
            renamed.into_iter().try_for_each(|renamed| renamed)?;
            dir.sync_volume()
        };
        write_all().inspect_err(|error| tracing::warn!("{error}; falling back to handling each log separately")).is_ok()
    }
}

/// Such a log may be on another file system, which a sync of the volume does not cover.
fn is_linked(log: &PartitionLog) -> bool {
    log.directory().is_symlink()
}

fn is_worth_bulk(dir: &LogDir, logs_count: usize) -> bool {
    logs_count >= BULK_LOGS_MIN && dir.has_volume()
}

/// What `work` says of each item, in any order.
fn side_by_side<T: Sync, R: Send>(items: &[T], threads: usize, work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let next = AtomicUsize::new(0);
    let share =
        || std::iter::from_fn(|| items.get(next.fetch_add(1, Ordering::Relaxed))).map(&work).collect::<Vec<R>>();
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..threads.min(items.len())).map(|_| scope.spawn(share)).collect();
        threads.into_iter().flat_map(|thread| thread.join().expect("work on a log does not panic")).collect()
    })
}
