//! All logs of a broker, in all its log directories.

mod bulk;
mod cleaning;
mod damaged;
mod duplicates;
mod futures;
mod high_watermarks;
mod incomplete;
mod log_dir;
mod old_kafka;
mod placed;
mod removed;
mod repair;
mod shutdown;
mod strays;
mod upkeep;

use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, atomic::AtomicBool};

use kedge_files::names::STRAYS_DIR;
use kedge_protocol::Uuid;
use parking_lot::{Mutex, RwLock};

pub use self::{bulk::WantedLog, cleaning::CleanerGauges, log_dir::LogDirSpace, repair::Repair};
use self::{
    cleaning::Cleaning,
    damaged::DamagedLog,
    log_dir::{Checkpoints, LogDir},
    placed::{Placed, PlacedLogs},
    strays::Stray,
};
use crate::Clock;
use crate::LogConfig;
use crate::deletions::Deleted;
use crate::disk_watch::{DiskWatch, WatchedFileSystem};
use crate::error::{LogError, Result};
use crate::files::{FileCache, FileSystem};
use crate::meta_properties::MetaProperties;
use crate::names::{DirectoryKind, TopicPartition, directory_kind, suffixed_directory};
use crate::partition_log::{Completeness, OpenLog, PartitionLog};

/// How a broker keeps its logs.
#[derive(Debug, Clone)]
pub struct LogManagerConfig {
    /// `log.dirs`, in the order of the properties file.
    pub dirs: Vec<PathBuf>,
    /// Topic configs as the broker's `log.*` keys make them. Used to rebuild indexes and to delay deletions, never as a log's configs.
    pub defaults: LogConfig,
    /// `num.recovery.threads.per.data.dir`.
    pub recovery_threads_per_dir: usize,
    /// Bound on the descriptors that logs keep open.
    pub open_files_max: usize,
    /// A descriptor unused for this long is closed by [`LogManager::idle_pass`], in milliseconds.
    pub idle_file_ms: i64,
    /// `producer.id.expiration.ms`.
    pub producer_expiration_ms: i64,
    /// `kedge.log.dir.reserve.bytes`, if it is set.
    pub reserve_bytes: Option<u64>,
}

impl LogManagerConfig {
    /// Defaults for `dirs`.
    pub fn new(dirs: Vec<PathBuf>) -> LogManagerConfig {
        LogManagerConfig {
            dirs,
            defaults: LogConfig::default(),
            recovery_threads_per_dir: 1,
            open_files_max: 4_096,
            idle_file_ms: 60_000,
            producer_expiration_ms: 86_400_000,
            reserve_bytes: None,
        }
    }
}

/// A log directory as others see it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogDirInfo {
    /// Its path in `log.dirs`.
    pub path: PathBuf,
    /// `directory.id`, or the one drawn for this process if `meta.properties` has none; zero for a directory that never opened.
    pub directory_id: Uuid,
    /// What `meta.properties` held at start.
    pub meta_properties: Option<MetaProperties>,
    /// Whether it can be used.
    pub online: bool,
    /// Whether it is to get no new replicas.
    pub is_cordoned: bool,
    /// Whether the last stop was clean.
    pub clean_shutdown: bool,
    /// Number of partitions.
    pub partitions_count: usize,
}

/// What opening all logs found.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OpenReport {
    /// Partitions opened.
    pub partitions_count: usize,
    /// Segments that were verified.
    pub segments_scanned: usize,
    /// Bytes cut off.
    pub bytes_truncated: u64,
    /// Log directories that could not be used, and why.
    pub offline_dirs: Vec<(PathBuf, String)>,
}

/// The logs of a broker. Methods block on the disk; the server calls them from threads that may.
pub struct LogManager {
    cache: Arc<FileCache>,
    clock: Arc<dyn Clock>,
    new_id: Box<dyn Fn() -> Uuid + Send + Sync>,
    idle_file_ms: i64,
    producer_expiration_ms: i64,
    dirs: Vec<Arc<LogDir>>,
    offline_from_start: Vec<PathBuf>,
    defaults: RwLock<LogConfig>,
    logs: RwLock<PlacedLogs>,
    /// Logs of partitions that `logs` has under another topic id.
    duplicates: Mutex<Vec<Placed>>,
    /// Found at the start, and in none of the other lists.
    damaged: RwLock<Vec<DamagedLog>>,
    /// Serialises creation, deletion and offline handling.
    changes: Mutex<()>,
    /// Logs that are to take the place of those in `logs`, in other log directories.
    futures: RwLock<BTreeMap<TopicPartition, Placed>>,
    /// By their directory.
    removed: Mutex<BTreeMap<PathBuf, Arc<PartitionLog>>>,
    strays: Mutex<BTreeMap<TopicPartition, Vec<Arc<Stray>>>>,
    cleaning: Cleaning,
    has_new_scrub_times: AtomicBool,
    /// An Apache Kafka of before 3.7 may take the directories back.
    is_kept_for_old_kafka: AtomicBool,
}

impl LogManager {
    /// Opens every log directory and every partition in it, recovering those that were not stopped cleanly.
    ///
    /// `new_id` draws ids for directories without one and for the names of deleted directories. A directory that fails is offline
    /// and reported, and a damaged log costs only its own replica. The call fails if no directory is left, if another process holds a
    /// lock, or if a directory holds what is no partition.
    pub fn open(
        config: LogManagerConfig,
        file_system: Arc<dyn FileSystem>,
        clock: Arc<dyn Clock>,
        new_id: Box<dyn Fn() -> Uuid + Send + Sync>,
    ) -> Result<(LogManager, OpenReport)> {
        let watches: Vec<(PathBuf, Arc<DiskWatch>)> =
            config.dirs.iter().map(|path| (path.clone(), Arc::default())).collect();
        let file_system = Arc::new(WatchedFileSystem { below: file_system, watches: watches.clone() });
        let cache = FileCache::new(file_system, clock.clone(), config.open_files_max);
        let mut report = OpenReport::default();
        let mut dirs = Vec::new();
        for (path, watch) in watches {
            match LogDir::open(cache.file_system(), &path, watch, config.reserve_bytes, &*new_id) {
                Ok(dir) => dirs.push(Arc::new(dir)),
                Err(error @ (LogError::Locked { .. } | LogError::InvalidConfig { .. })) => return Err(error),
                Err(error) => {
                    tracing::error!("log directory {} is offline: {error}", path.display());
                    report.offline_dirs.push((path, error.to_string()));
                }
            }
        }
        if dirs.is_empty() {
            return Err(LogError::NoLogDir { directory: format!("{:?} (none of log.dirs can be used)", config.dirs) });
        }
        let manager = LogManager {
            cache,
            clock,
            new_id,
            idle_file_ms: config.idle_file_ms,
            producer_expiration_ms: config.producer_expiration_ms,
            offline_from_start: report.offline_dirs.iter().map(|(path, _)| path.clone()).collect(),
            logs: RwLock::new(PlacedLogs::new(dirs.len())),
            dirs,
            defaults: RwLock::new(config.defaults),
            duplicates: Mutex::default(),
            damaged: RwLock::default(),
            changes: Mutex::new(()),
            futures: RwLock::default(),
            removed: Mutex::default(),
            strays: Mutex::default(),
            cleaning: Cleaning::default(),
            has_new_scrub_times: AtomicBool::new(false),
            is_kept_for_old_kafka: AtomicBool::new(false),
        };
        let threads = config.recovery_threads_per_dir.max(1);
        let loaded: Vec<_> = std::thread::scope(|scope| {
            let manager = &manager;
            let dirs: Vec<_> =
                (0..manager.dirs.len()).map(|dir| scope.spawn(move || manager.load_dir(dir, threads))).collect();
            dirs.into_iter().map(|dir| dir.join().expect("a loader panicked")).collect()
        });
        for (dir, loaded) in loaded.into_iter().enumerate() {
            match loaded {
                Ok((segments_scanned, bytes_truncated)) => {
                    report.segments_scanned += segments_scanned;
                    report.bytes_truncated += bytes_truncated;
                }
                Err(error) if error.is_storage() || error.is_damage() => {
                    tracing::error!("log directory {} is offline: {error}", manager.dirs[dir].path.display());
                    manager.dir_failed(dir);
                    report.offline_dirs.push((manager.dirs[dir].path.clone(), error.to_string()));
                }
                Err(error) => return Err(error),
            }
        }
        if manager.dirs.iter().all(|dir| !dir.is_online()) {
            return Err(LogError::NoLogDir { directory: format!("{:?} (none of log.dirs can be used)", config.dirs) });
        }
        report.partitions_count = manager.counts().iter().sum();
        Ok((manager, report))
    }

    /// Returns how many segments were verified, and how many bytes were cut off.
    fn load_dir(&self, dir: usize, threads: usize) -> Result<(usize, u64)> {
        let log_dir = &self.dirs[dir];
        log_dir.remove_clean_marker(self.file_system())?;
        let checkpoints = log_dir.read_checkpoints(self.file_system())?;
        let mut partitions = VecDeque::new();
        let names = self.file_system().list(&log_dir.path).map_err(LogError::storage("list", &log_dir.path))?;
        for (name, is_directory) in names {
            if !is_directory {
                continue;
            }
            let path = log_dir.path.join(&name);
            match directory_kind(&name) {
                Some(DirectoryKind::Partition(topic_partition)) => partitions.push_back((topic_partition, path, false)),
                Some(DirectoryKind::Future(topic_partition)) => partitions.push_back((topic_partition, path, true)),
                Some(DirectoryKind::Delete) => self.load_deleted(dir, path)?,
                Some(DirectoryKind::Stray) => self.load_stray(dir, &log_dir.path, &name),
                Some(DirectoryKind::Foreign) if name == STRAYS_DIR => self.load_hidden_strays(dir, &path),
                Some(DirectoryKind::Foreign) => {}
                None if path.is_symlink() => {
                    tracing::warn!("ignoring the symbolic link {}: it is not a partition directory", path.display())
                }
                None => return Err(LogError::NotAPartition { path }),
            }
        }
        let queue = Mutex::new(partitions);
        let results = std::thread::scope(|scope| {
            let load = || self.load_partitions(dir, &checkpoints, &queue);
            let workers: Vec<_> = (0..threads).map(|_| scope.spawn(load)).collect();
            workers.into_iter().map(|worker| worker.join().expect("a loader panicked")).collect::<Vec<_>>()
        });
        results.into_iter().try_fold((0, 0), |(segments_scanned, bytes_truncated), result| {
            result.map(|(scanned, truncated)| (segments_scanned + scanned, bytes_truncated + truncated))
        })
    }

    fn load_partitions(
        &self,
        dir: usize,
        checkpoints: &Checkpoints,
        queue: &Mutex<VecDeque<(TopicPartition, PathBuf, bool)>>,
    ) -> Result<(usize, u64)> {
        let (mut segments_scanned, mut bytes_truncated) = (0, 0);
        let mut recovery_points = Vec::new();
        loop {
            let next = queue.lock().pop_front();
            let Some((topic_partition, path, is_future)) = next else {
                // Otherwise the next recovery would skip a log's damage, or the records that replace lost ones.
                self.dirs[dir].recovery_points.lower_each(self.file_system(), recovery_points)?;
                return Ok((segments_scanned, bytes_truncated));
            };
            let of = |offsets: &BTreeMap<TopicPartition, i64>| offsets.get(&topic_partition).copied().unwrap_or(0);
            let open = OpenLog {
                clean_shutdown: self.dirs[dir].clean_shutdown.is_some(),
                recovery_point: of(&checkpoints.recovery_points),
                log_start_offset: of(&checkpoints.log_start_offsets),
                high_watermark: of(&checkpoints.high_watermarks),
                ..self.open_log(dir, path.clone(), &topic_partition)
            };
            let (log, report) = match PartitionLog::open_unconfigured(open.clone()) {
                // It is only a copy, and the replica does not depend on it.
                Err(problem) if problem.is_damage() && is_future => {
                    tracing::error!("cannot open the future log of {topic_partition}: {problem}");
                    self.rename_to_stray(dir, &topic_partition, &path)?;
                    continue;
                }
                // Nothing repairs a future log.
                Ok((log, _)) if log.is_recovering() && is_future => {
                    log.release();
                    self.rename_to_stray(dir, &topic_partition, &path)?;
                    continue;
                }
                Err(problem) if problem.is_damage() => {
                    self.note_damaged(dir, open, &problem);
                    continue;
                }
                opened => opened?,
            };
            recovery_points.push((topic_partition.clone(), log.recovery_point_to_checkpoint()));
            if checkpoints.incomplete_logs.contains(&topic_partition) {
                log.lower_completeness(Completeness::Doubtful)?;
            }
            // Without its markers, only a scrub finds what a log has lost, so it is due at once.
            if log.has_recorded_start() || log.log_end_offset() == 0 {
                log.set_scrubbed_at_ms(of(&checkpoints.scrub_times));
            }
            log.release();
            segments_scanned += report.segments_scanned;
            bytes_truncated += report.bytes_truncated;
            let placed = Placed { log: Arc::new(log), dir };
            if is_future {
                self.load_future(topic_partition, placed)?;
                continue;
            }
            let mut logs = self.logs.write();
            match logs.get(&topic_partition) {
                None => drop(logs.insert(topic_partition, placed)),
                Some(other) if other.log.topic_id().is_some() && placed.log.topic_id().is_some() => {
                    // Directories are read side by side; the first in `log.dirs` counts.
                    let is_first = dir < other.dir;
                    let later = if is_first { logs.insert(topic_partition, placed) } else { Some(placed) };
                    self.lock_duplicates().extend(later);
                }
                Some(other) => {
                    let partition = topic_partition.to_string();
                    return Err(LogError::DuplicatePartition { partition, first: other.log.directory(), second: path });
                }
            }
        }
    }

    fn open_log(&self, dir: usize, directory: PathBuf, topic_partition: &TopicPartition) -> OpenLog {
        let (log_dir, cache) = (self.dirs[dir].clone(), self.cache.clone());
        OpenLog {
            config: self.defaults(),
            producer_expiration_ms: self.producer_expiration_ms,
            reserve: log_dir.reserve.clone(),
            disk: log_dir.watch.clone(),
            is_replica: true,
            recovery_point_lowered: Some(Arc::new(move |topic_partition, recovery_point| {
                log_dir.lower_checkpoints(cache.file_system(), &[topic_partition], recovery_point)
            })),
            ..OpenLog::new(self.cache.clone(), directory, topic_partition.clone())
        }
    }

    /// Whether the `meta.properties` of any log directory was from ZooKeeper mode when the directory was opened.
    pub fn has_dir_from_zookeeper_mode(&self) -> bool {
        self.dirs.iter().filter_map(|dir| dir.meta_properties.as_ref()).any(MetaProperties::is_from_zookeeper_mode)
    }

    /// The log directories, those that never opened last.
    pub fn dirs(&self) -> Vec<LogDirInfo> {
        let counts = self.counts();
        let mut infos: Vec<LogDirInfo> = self
            .dirs
            .iter()
            .enumerate()
            .map(|(index, dir)| LogDirInfo {
                path: dir.path.clone(),
                directory_id: dir.directory_id,
                meta_properties: dir.meta_properties.clone(),
                online: dir.is_online(),
                is_cordoned: dir.is_cordoned.load(Ordering::Acquire),
                clean_shutdown: dir.clean_shutdown.is_some(),
                partitions_count: counts[index],
            })
            .collect();
        infos.extend(self.offline_from_start.iter().map(|path| LogDirInfo {
            path: path.clone(),
            directory_id: Uuid::ZERO,
            meta_properties: None,
            online: false,
            is_cordoned: false,
            clean_shutdown: false,
            partitions_count: 0,
        }));
        infos
    }

    /// Measures the online log directories. One that cannot be measured is left out.
    pub fn spaces(&self) -> Vec<LogDirSpace> {
        let usable = self.dirs.iter().filter(|dir| dir.is_online() && !dir.watch.is_stalled());
        usable.filter_map(|dir| dir.space(self.file_system())).collect()
    }

    /// The watches of the online log directories in which no replica should lead, because they are stalled or about to reject records.
    pub fn disks_unfit_to_lead(&self) -> Vec<Arc<DiskWatch>> {
        let is_unfit = |dir: &&Arc<LogDir>| dir.watch.is_stalled() || dir.is_nearly_full(self.file_system());
        self.dirs.iter().filter(|dir| dir.is_online()).filter(is_unfit).map(|dir| dir.watch.clone()).collect()
    }

    /// The log directories that were opened, each with its watch.
    pub fn disk_watches(&self) -> Vec<(PathBuf, Arc<DiskWatch>)> {
        self.dirs.iter().map(|dir| (dir.path.clone(), dir.watch.clone())).collect()
    }

    /// Ids of the log directories that can be used, in the order of `log.dirs`.
    pub fn online_directories(&self) -> Vec<Uuid> {
        self.dirs.iter().filter(|dir| dir.is_online()).map(|dir| dir.directory_id).collect()
    }

    /// Cordons the log directories whose path passes the test, and no others.
    pub fn cordon(&self, is_cordoned: impl Fn(&Path) -> bool) {
        self.dirs.iter().for_each(|dir| dir.is_cordoned.store(is_cordoned(&dir.path), Ordering::Release));
    }

    /// IDs of the cordoned log directories.
    pub fn cordoned_directories(&self) -> Vec<Uuid> {
        self.dirs.iter().filter(|dir| dir.is_cordoned.load(Ordering::Acquire)).map(|dir| dir.directory_id).collect()
    }

    /// Whether a log directory cannot be used: what is not found in the others may lie there.
    pub fn has_offline_dir(&self) -> bool {
        !self.offline_from_start.is_empty() || self.dirs.iter().any(|dir| !dir.is_online())
    }

    /// The log of a partition.
    pub fn get(&self, topic_partition: &TopicPartition) -> Option<Arc<PartitionLog>> {
        self.placed(topic_partition).map(|placed| placed.log)
    }

    /// All partitions with their logs.
    pub fn partitions(&self) -> Vec<(TopicPartition, Arc<PartitionLog>)> {
        self.logs_where(|_| true).into_iter().map(|placed| (placed.log.topic_partition().clone(), placed.log)).collect()
    }

    /// The id of the directory a partition is in.
    pub fn directory_id_of(&self, topic_partition: &TopicPartition) -> Option<Uuid> {
        let logs = self.logs.read();
        logs.get(topic_partition).map(|placed| self.dirs[placed.dir].directory_id)
    }

    /// The log of a partition; opened anew if a truncation was cut short, created if it is not there, in the directory `directory_id`
    /// or in the online one with the fewest partitions. `topic_id` is written to `partition.metadata`, or checked against it
    /// ([`LogError::InconsistentTopicId`]). `config` takes effect only if that check passes.
    ///
    /// A log that it creates counts as [lost](Completeness::Lost). It creates none in a full directory ([`LogError::DiskFull`]).
    pub fn create_partition(
        &self,
        topic_partition: &TopicPartition,
        topic_id: Option<Uuid>,
        directory_id: Option<Uuid>,
        config: LogConfig,
    ) -> Result<Arc<PartitionLog>> {
        self.open_or_create(topic_partition, topic_id, directory_id, config, false)
    }

    /// The same for a partition that has just been created, so that an empty log is complete.
    pub fn create_new_partition(
        &self,
        topic_partition: &TopicPartition,
        topic_id: Option<Uuid>,
        directory_id: Option<Uuid>,
        config: LogConfig,
    ) -> Result<Arc<PartitionLog>> {
        self.open_or_create(topic_partition, topic_id, directory_id, config, true)
    }

    fn open_or_create(
        &self,
        topic_partition: &TopicPartition,
        topic_id: Option<Uuid>,
        directory_id: Option<Uuid>,
        config: LogConfig,
        is_new: bool,
    ) -> Result<Arc<PartitionLog>> {
        if !topic_partition.is_legal() {
            return Err(LogError::IllegalName { partition: topic_partition.to_string() });
        }
        self.check_undamaged(topic_partition)?;
        let _changes = self.lock_changes();
        if let Some(topic_id) = topic_id {
            self.resolve_duplicates(topic_partition, topic_id);
            self.settle_future(topic_partition, topic_id, directory_id)?;
        }
        let log = match self.get(topic_partition) {
            Some(log) if log.is_cut_short() => self.open_anew(topic_partition, &log)?,
            Some(log) => log,
            None => {
                // A partial copy without a topic id was not made from the new log, and must not be continued from it.
                if self.future_log(topic_partition).is_some_and(|future| future.topic_id().is_none()) {
                    self.delete_future(topic_partition)?;
                }
                let dir =
                    self.begun_in(topic_partition)?.map_or_else(|| self.place(directory_id, &self.counts()), Ok)?;
                let directory = self.dirs[dir].path.join(topic_partition.to_string());
                self.dirs[dir].admit_new_log(self.file_system(), self.clock.monotonic_now(), topic_partition)?;
                // The checkpoints may still have offsets of a deleted partition with this name.
                self.dirs[dir].lower_checkpoints(self.file_system(), &[topic_partition], 0)?;
                let (log, _) = PartitionLog::open_unconfigured(OpenLog {
                    is_new,
                    ..self.open_log(dir, directory, topic_partition)
                })?;
                // A new topic can have hundreds of partitions, most of which stay idle for a while, so their files are
                // closed.
                log.release();
                let log = Arc::new(log);
                let mut logs = self.logs.write();
                logs.insert(topic_partition.clone(), Placed { log: log.clone(), dir });
                log
            }
        };
        if let Some(topic_id) = topic_id {
            log.set_topic_id(topic_id)?;
        }
        log.adopt_files()?;
        log.set_config(config);
        Ok(log)
    }

    /// Opens a log again from its files, as a restart would, after its truncation has stopped half-way.
    fn open_anew(&self, topic_partition: &TopicPartition, cut_short: &PartitionLog) -> Result<Arc<PartitionLog>> {
        let unknown = || LogError::UnknownPartition { partition: topic_partition.to_string() };
        let dir = self.placed(topic_partition).ok_or_else(unknown)?.dir;
        cut_short.release();
        let (log, _) = PartitionLog::open_unconfigured(OpenLog {
            recovery_point: cut_short.recovery_point(),
            log_start_offset: cut_short.log_start_offset(),
            high_watermark: cut_short.high_watermark(),
            ..self.open_log(dir, cut_short.directory(), topic_partition)
        })?;
        self.dirs[dir].lower_checkpoints(self.file_system(), &[topic_partition], log.recovery_point())?;
        log.release();
        let log = Arc::new(log);
        let mut logs = self.logs.write();
        logs.insert(topic_partition.clone(), Placed { log: log.clone(), dir });
        Ok(log)
    }

    /// The log directory in which a partition without an open log already has a directory, because it was prepared, or
    /// an attempt ran out of descriptors. Creating a second one elsewhere would stop the next start.
    fn begun_in(&self, topic_partition: &TopicPartition) -> Result<Option<usize>> {
        let name = topic_partition.to_string();
        for (index, dir) in self.dirs.iter().enumerate() {
            if dir.is_online() && self.file_system().exists(&dir.path.join(&name))? {
                return Ok(Some(index));
            }
        }
        Ok(None)
    }

    /// The directory of a new log: the one that is wanted, or that with the lowest of `counts` among those that are neither
    /// cordoned nor full.
    fn place(&self, directory_id: Option<Uuid>, counts: &[usize]) -> Result<usize> {
        let is_wanted = |dir: &LogDir| dir.is_online() && directory_id.is_none_or(|wanted| wanted == dir.directory_id);
        let wanted = (0..self.dirs.len()).filter(|dir| is_wanted(&self.dirs[*dir]));
        let now = self.clock.monotonic_now();
        let drawbacks = |dir: &LogDir| (dir.is_cordoned.load(Ordering::Acquire), dir.is_full(self.file_system(), now));
        let dir = wanted.min_by_key(|dir| (drawbacks(&self.dirs[*dir]), counts[*dir]));
        let named = || directory_id.map_or("(any)".to_owned(), |directory_id| directory_id.to_string());
        dir.ok_or_else(|| LogError::NoLogDir { directory: named() })
    }

    /// Deletes a partition: its directory is renamed at once and removed by a later [`LogManager::deletion_pass`]. If it is being moved
    /// to another log directory, its future log goes too.
    pub fn delete(&self, topic_partition: &TopicPartition) -> Result<()> {
        let path = self.rename_away(topic_partition, "delete")?;
        self.delete_later(path);
        self.delete_future(topic_partition)
    }

    /// Has a directory removed after the broker's `log.segment.delete.delay.ms`.
    fn delete_later(&self, path: PathBuf) {
        let due_ms = self.clock.monotonic_now() + self.defaults().file_delete_delay_ms;
        self.cache.deletions.add(due_ms, Deleted::Directory(path));
    }

    fn rename_away(&self, topic_partition: &TopicPartition, suffix: &str) -> Result<PathBuf> {
        let _changes = self.lock_changes();
        let unknown = || LogError::UnknownPartition { partition: topic_partition.to_string() };
        let placed = self.placed(topic_partition).ok_or_else(unknown)?;
        self.rename(&placed, suffix)
    }

    /// Renames a log's directory, and forgets the log.
    fn rename(&self, placed: &Placed, suffix: &str) -> Result<PathBuf> {
        let topic_partition = placed.log.topic_partition();
        let path = self.set_aside(placed, suffix)?;
        self.logs.write().remove(topic_partition);
        self.cleaning.forget(topic_partition);
        Ok(path)
    }

    fn set_aside(&self, placed: &Placed, suffix: &str) -> Result<PathBuf> {
        let topic_partition = placed.log.topic_partition();
        let dir = &self.dirs[placed.dir].path;
        // A thread that hangs may hold the log's locks.
        if self.dirs[placed.dir].watch.is_hung() {
            return Err(LogError::Offline { path: dir.clone() });
        }
        let parent = if suffix == "stray" { self.place_of_strays(dir)? } else { dir.clone() };
        let path = parent.join(suffixed_directory(topic_partition, (self.new_id)(), suffix));
        placed.log.move_to(path.clone())?;
        match self.file_system().sync_dir(dir).map_err(LogError::storage("sync", dir)) {
            // The rename has happened: a log that stayed would be taken for the next partition of that name.
            Err(error) if error.is_out_of_descriptors() => tracing::warn!("{error}; continuing"),
            synced => synced?,
        }
        placed.log.release();
        Ok(path)
    }

    /// The current value of [`LogManagerConfig::defaults`].
    pub fn defaults(&self) -> LogConfig {
        self.defaults.read().clone()
    }

    /// Replaces [`LogManagerConfig::defaults`]. No log's configs change.
    pub fn set_defaults(&self, defaults: LogConfig) {
        *self.defaults.write() = defaults;
    }

    /// Takes a log directory out of use after a disk error. Returns the partitions that were in it.
    pub fn take_dir_offline(&self, path: &Path) -> Vec<TopicPartition> {
        let _changes = self.changes.lock();
        match self.dirs.iter().position(|dir| dir.path == path) {
            Some(dir) => self.dir_failed(dir),
            None => Vec::new(),
        }
    }

    /// The log directory a partition is in, for [`LogManager::take_dir_offline`].
    pub fn dir_of(&self, topic_partition: &TopicPartition) -> Option<PathBuf> {
        let logs = self.logs.read();
        logs.get(topic_partition).map(|placed| self.dirs[placed.dir].path.clone())
    }

    fn dir_failed(&self, dir: usize) -> Vec<TopicPartition> {
        self.dirs[dir].set_offline();
        self.lock_duplicates().retain(|duplicate| duplicate.dir != dir);
        self.futures.write().retain(|_, future| future.dir != dir);
        self.removed.lock().retain(|path, _| path.parent() != Some(&self.dirs[dir].path));
        let mut logs = self.logs.write();
        let gone: Vec<TopicPartition> =
            logs.iter().filter(|(_, placed)| placed.dir == dir).map(|(key, _)| key.clone()).collect();
        for topic_partition in &gone {
            logs.remove(topic_partition);
        }
        drop(logs);
        if self.dirs[dir].watch.is_hung() {
            self.cleaning.abandon(&gone);
        }
        gone
    }

    /// Writes `meta.properties` of every online directory, each with its own directory id if `with_directory_ids`.
    pub fn write_meta_properties(&self, properties: &MetaProperties, with_directory_ids: bool) -> Result<()> {
        let _changes = self.lock_changes();
        for dir in self.dirs.iter().filter(|dir| dir.is_online()) {
            let directory_id = with_directory_ids.then_some(dir.directory_id);
            self.write_identity(&MetaProperties { directory_id, ..properties.clone() }, &dir.path)?;
        }
        Ok(())
    }

    fn placed(&self, topic_partition: &TopicPartition) -> Option<Placed> {
        self.logs.read().get(topic_partition).cloned()
    }

    /// A copy of those that are wanted.
    fn logs_where(&self, is_wanted: impl Fn(&PartitionLog) -> bool) -> Vec<Placed> {
        let logs = self.logs.read();
        logs.values().filter(|placed| is_wanted(&placed.log)).cloned().collect()
    }

    /// How many logs each of `dirs` has.
    fn counts(&self) -> Vec<usize> {
        self.logs.read().counts().to_vec()
    }

    fn file_system(&self) -> &dyn FileSystem {
        self.cache.file_system()
    }

    /// A change can touch every log directory. One that began on a stalled disk would keep that from being taken offline.
    fn lock_changes(&self) -> parking_lot::MutexGuard<'_, ()> {
        self.dirs.iter().for_each(|dir| dir.watch.wait_while_stalled());
        self.changes.lock()
    }
}
