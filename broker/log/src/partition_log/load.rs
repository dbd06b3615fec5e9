//! Opens a partition's directory: it clears what an interrupted change has left, recovers from a crash, and loads the
//! leader epochs and the producer state (Kafka's `LogLoader`).
//!
//! # Guarantee
//!
//! After a crash or a power loss at any point, including one during this recovery, the log has every record that was
//! synced, and no hole where a write was lost. Its indexes, leader epochs and producer state describe exactly the
//! batches that it keeps. If it may have lost records, its [`Completeness`] says so.
//!
//! # Why it holds
//!
//! The *recovery point* divides the log. The records below it were synced before the checkpoint could name it, and so
//! were the indexes of the sealed segments, the leader epochs and the producer snapshots (`maintain.rs`). A truncation
//! lowers the checkpoint before it cuts (`truncate.rs`). The checkpoint can therefore be too low, which costs time, but
//! not too high. Recovery verifies every batch from the segment with the recovery point on, and computes everything
//! else from those batches. After a clean shutdown, it verifies a segment only if one of its files is missing or wrong,
//! or if the log does not end where the checkpoint says.
//!
//! Verification can fail for two reasons that look alike. If the bad batch was neither synced nor committed, as far as
//! the checkpoints know, it is taken for a torn write. The log ends there, and the later segments are removed.
//! Otherwise it is [damage](crate::damage), and the intact records behind it may be the only copy. They are kept, and
//! the recovery is [suspended](super::suspended_recovery) until the repair. If the damage reaches beyond what the
//! checkpoints cover, or nothing intact follows, the log ends there too, but the bytes are saved first
//! (`save_before_cut`), and the log counts as lost.
//!
//! Three kinds of marker supply what the batches cannot tell. A [roll marker](super::roll_markers) shows that a sealed
//! segment has lost whole batches, which would otherwise look like compaction. [Epoch markers](super::epoch_markers)
//! confirm the epochs and offsets of the last batches, by which logs are compared. [File markers](super::file_markers)
//! show that a synced segment is missing, which would otherwise look like retention.
//!
//! # What the order protects
//!
//! [`Loader::load`] has these steps:
//!
//! 1. It reads the markers. Their names end with `.deleted`, so the next step would remove them.
//! 2. It finishes or undoes an interrupted [swap](super::replace). Until then, a segment may exist under another name,
//!    and the next step would take it for lost.
//! 3. It fills lost segments with zeros. The log start offset is settled later, because a missing first segment would
//!    raise it, and followers would then delete their copies too.
//! 4. It verifies the segments, and cuts a torn end. Later segments are removed newest first, and the torn one is cut
//!    last. If the cut came first, a second crash would leave an intact segment, a hole and more segments, with nothing
//!    to show the hole.
//! 5. It creates the loss marker if the log ends below what the checkpoints prove. This precedes the lowering of those
//!    checkpoints, after which nothing else would show the loss.
//! 6. It syncs what it has cut, and only then removes the roll markers and accepts appends. Otherwise a second power
//!    loss could bring the cut bytes back, mixed with new ones.
//!
//! # Assumptions and limits
//!
//! A sync that has succeeded is durable, and the file system commits the changes of a directory in order, as ext4 and
//! XFS do. Records that were committed but not synced can be lost, as in Kafka, and replication has to bring them back.
//! A log that is not a replica's ([`OpenLog::is_replica`]) has no repair, and ends at the first damage that recovery
//! meets.
//!
//! `tests/it/crash.rs` cuts the power at random moments. `tests/it/manager/recovery.rs` damages each batch in turn, and
//! crashes at every point of a suspended recovery.

mod epochs;
mod lost_files;
mod producers;
mod recovery;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64};
use std::sync::{Arc, OnceLock};

use kedge_protocol::{AtomicMonotonicTime, Uuid};
use parking_lot::{Mutex, RwLock};

use super::completeness::Completeness;
use super::epoch_markers::EpochMarker;
use super::file_markers::{FileMarkers, SegmentRecord};
use super::lone_commit::LoneCommit;
use super::roll_markers::RollMarker;
use super::suspended_recovery::{self, NOT_RECOVERING};
use super::{Appender, LeaderEpochs, PartitionLog};
use crate::LogConfig;
use crate::checkpoint::{LEADER_EPOCH_CHECKPOINT, PARTITION_METADATA, read_leader_epochs, read_partition_metadata};
use crate::damage;
use crate::disk_watch::DiskWatch;
use crate::error::{LogError, Result};
use crate::files::{DirPath, FileCache};
use crate::leader_epochs::LeaderEpochCache;
use crate::names::{FileKind, TopicPartition};
use crate::producer_state::ProducerState;
use crate::reserve::{Reserve, Writer};
use crate::scrub::{BatchCheck, IntactBatch, KnownOffsets};
use crate::segment::Segment;
use crate::topic_config::TopicConfig;
use crate::transaction_index;

/// Called under the append lock when a truncation lowers a partition's recovery point. When it returns, no checkpoint
/// on disk may claim more than that offset.
pub type RecoveryPointLowered = Arc<dyn Fn(&TopicPartition, i64) -> Result<()> + Send + Sync>;

/// How to open a partition's log.
#[derive(Clone)]
pub struct OpenLog {
    /// Descriptors, file system and clock.
    pub cache: Arc<FileCache>,
    /// The partition's directory; created if it is not there.
    pub directory: PathBuf,
    /// Topic and partition.
    pub topic_partition: TopicPartition,
    /// Topic configs.
    pub config: LogConfig,
    /// The log directory's clean-shutdown marker was there: nothing is scanned.
    pub clean_shutdown: bool,
    /// From `recovery-point-offset-checkpoint`, else 0.
    pub recovery_point: i64,
    /// The log has no recovery point, because it is no longer a replica, and all its records count as synced. Only its last segment is
    /// verified, and nothing in it is taken for a torn write that may be cut without a copy. That says nothing about where it has to end.
    pub is_taken_as_synced: bool,
    /// From `log-start-offset-checkpoint`, else 0.
    pub log_start_offset: i64,
    /// From `replication-offset-checkpoint`, else 0; kept inside the log's offsets.
    pub high_watermark: i64,
    /// `producer.id.expiration.ms`.
    pub producer_expiration_ms: i64,
    /// Lowers the checkpoints before a truncation. None if the caller keeps no such files.
    pub recovery_point_lowered: Option<RecoveryPointLowered>,
    /// That of its log directory.
    pub reserve: Option<Arc<Reserve>>,
    /// That of its log directory.
    pub disk: Arc<DiskWatch>,
    /// Whether this is a replica of a topic's partition. Its recovery leaves damaged records to a repair, saves what it has to cut
    /// beside `directory`, and has markers.
    pub is_replica: bool,
    /// The partition has just been created, so a replica without a segment has lost nothing.
    pub is_new: bool,
}

impl OpenLog {
    /// A log in `directory` with default configs, opened as after a crash.
    pub fn new(cache: Arc<FileCache>, directory: PathBuf, topic_partition: TopicPartition) -> OpenLog {
        OpenLog {
            cache,
            directory,
            topic_partition,
            config: LogConfig::default(),
            clean_shutdown: false,
            recovery_point: 0,
            is_taken_as_synced: false,
            log_start_offset: 0,
            high_watermark: 0,
            producer_expiration_ms: 86_400_000,
            recovery_point_lowered: None,
            reserve: None,
            disk: Arc::default(),
            is_replica: false,
            is_new: false,
        }
    }

    /// An upper bound of the records that count as synced.
    fn synced_bound(&self) -> i64 {
        if self.is_taken_as_synced { i64::MAX } else { self.recovery_point }
    }

    /// Below this bound, a bad batch is damage and not a torn write.
    fn synced_or_committed_bound(&self) -> i64 {
        self.synced_bound().max(self.high_watermark)
    }

    /// The checkpoints prove that the log had the records below this offset.
    fn known_end(&self) -> i64 {
        self.recovery_point.max(self.high_watermark)
    }
}

/// What opening a log found and did.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LoadReport {
    /// Segments whose every batch was verified.
    pub segments_scanned: usize,
    /// Bytes cut off because they were not whole, good batches.
    pub bytes_truncated: u64,
    /// Segments removed because an earlier one was cut.
    pub segments_removed: usize,
}

impl PartitionLog {
    /// Opens a partition's log, recovering it as Kafka does unless it was stopped cleanly.
    pub fn open(open: OpenLog) -> Result<(PartitionLog, LoadReport)> {
        let config = open.config.clone();
        PartitionLog::open_unconfigured(open).inspect(|(log, _)| log.set_config(config))
    }

    /// Opens a log whose topic configs are not known yet. `open.config` only sets the density of indexes that recovery rebuilds.
    pub(crate) fn open_unconfigured(open: OpenLog) -> Result<(PartitionLog, LoadReport)> {
        let file_system = open.cache.file_system();
        if !file_system.exists(&open.directory)? {
            file_system.create_dir_all(&open.directory).map_err(LogError::storage("create", &open.directory))?;
        }
        Loader::new(open).load()
    }
}

struct Loader {
    open: OpenLog,
    directory: Arc<DirPath>,
    segments: BTreeMap<i64, Arc<Segment>>,
    snapshots: BTreeSet<i64>,
    outdated_snapshots: BTreeSet<i64>,
    roll_markers: BTreeSet<RollMarker>,
    epoch_markers: BTreeSet<EpochMarker>,
    recorded_start: Option<i64>,
    segment_records: BTreeMap<i64, SegmentRecord>,
    has_loss_marker: bool,
    lone_commit: Option<LoneCommit>,
    /// The last segments are gone, or all of them.
    has_lost_end: bool,
    /// The base offset of the segment at which recovery is suspended.
    recovering_from: Option<i64>,
    /// The base offsets of the segments whose transaction indexes cannot be rebuilt before a repair.
    lost_transaction_indexes: BTreeSet<i64>,
    /// The base offsets of the segments that are marked as damaged.
    damaged: BTreeSet<i64>,
    /// As of the log end, if the log was verified up to there.
    producers: Option<ProducerState>,
    epochs: LeaderEpochCache,
    epochs_dirty: bool,
    report: LoadReport,
}

impl Loader {
    fn new(open: OpenLog) -> Loader {
        let directory = DirPath::new(open.directory.clone());
        Loader {
            open,
            directory,
            segments: BTreeMap::new(),
            snapshots: BTreeSet::new(),
            outdated_snapshots: BTreeSet::new(),
            roll_markers: BTreeSet::new(),
            epoch_markers: BTreeSet::new(),
            recorded_start: None,
            segment_records: BTreeMap::new(),
            has_loss_marker: false,
            lone_commit: None,
            has_lost_end: false,
            recovering_from: None,
            lost_transaction_indexes: BTreeSet::new(),
            damaged: BTreeSet::new(),
            producers: None,
            epochs: LeaderEpochCache::default(),
            epochs_dirty: false,
            report: LoadReport::default(),
        }
    }

    fn load(mut self) -> Result<(PartitionLog, LoadReport)> {
        let mut names = self.names()?;
        self.roll_markers = names.iter().filter_map(|name| RollMarker::parse(name)).collect();
        self.damaged = names.iter().filter_map(|name| damage::MARKER.parse(name)).collect();
        // Markers stay until recovery is durable, because this start may be interrupted too.
        names.retain(|name| RollMarker::parse(name).is_none());
        if self.open.is_replica {
            self.epoch_markers = names.iter().filter_map(|name| EpochMarker::parse(name)).collect();
            self.recovering_from = names.iter().find_map(|name| suspended_recovery::MARKER.parse(name));
            names.retain(|name| EpochMarker::parse(name).is_none() && suspended_recovery::MARKER.parse(name).is_none());
            self.take_file_markers(&mut names);
        }
        if names.iter().any(|name| [".deleted", ".tmp", ".cleaned", ".swap"].iter().any(|end| name.ends_with(end))) {
            self.finish_interrupted_swaps(names)?;
            names = self.names()?;
        }
        if self.restore_lost_segments(&names)? {
            names = self.names()?;
        }
        let (topic_id, epochs_known) = self.read_metadata()?;
        let scan_from = self.open_segments(&names)?;
        let log_end_offset = self.recover_or_trust(scan_from)?;
        let known_end = self.open.known_end();
        self.has_lost_end |= (self.segments.is_empty() && !self.open.is_new)
            || log_end_offset < known_end.max(self.open.log_start_offset);
        if self.has_lost_end && !self.has_loss_marker && self.open.is_replica {
            self.create_loss_marker()?;
        }
        if log_end_offset < known_end {
            tracing::warn!(
                "the log of {} ends at offset {log_end_offset}, but it had the records up to {known_end}",
                self.open.topic_partition
            );
        }
        let (log_start_offset, log_end_offset) = self.settle_start(log_end_offset)?;

        // As in Kafka, the epochs are cut at the checkpoint, and not at the first segment. Those in between may be in remote storage.
        self.epochs_dirty |= self.epochs.truncate_from_start(self.open.log_start_offset.max(0));
        self.epochs_dirty |= self.epochs.truncate_from_end(log_end_offset);
        if !epochs_known && self.epochs.entries().is_empty() && log_end_offset > log_start_offset {
            self.rebuild_epochs(log_start_offset)?;
        }
        let producers = self.load_producers(log_start_offset, log_end_offset)?;
        self.finish(topic_id, log_start_offset, log_end_offset, producers)
    }

    fn names(&self) -> Result<Vec<String>> {
        let directory = &self.open.directory;
        let names = self.open.cache.file_system().list(directory).map_err(LogError::storage("list", directory))?;
        Ok(names.into_iter().filter(|(_, is_directory)| !is_directory).map(|(name, _)| name).collect())
    }

    fn remove(&self, name: &str) -> Result<()> {
        let path = self.open.directory.join(name);
        self.open.cache.file_system().remove_file(&path).map_err(LogError::storage("remove", &path))
    }

    /// Clears what Kafka's cleaner, its segment split, or a delayed deletion left behind.
    fn finish_interrupted_swaps(&self, names: Vec<String>) -> Result<()> {
        let mut unfinished_from = i64::MAX;
        let mut cleaned = Vec::new();
        for name in names {
            if name.ends_with(".deleted") || name.ends_with(".tmp") {
                self.remove(&name)?;
            } else if let Some(original) = name.strip_suffix(".cleaned") {
                if let Some((_, base_offset)) = FileKind::parse(original) {
                    unfinished_from = unfinished_from.min(base_offset);
                }
                cleaned.push(name);
            }
        }
        let mut swaps = Vec::new();
        for name in self.names()? {
            let Some(original) = name.strip_suffix(".swap") else { continue };
            match FileKind::parse(original) {
                Some((kind, base_offset)) if base_offset < unfinished_from => {
                    swaps.push((kind, base_offset, original.to_owned()));
                }
                // Part of a split that was not finished: the originals are still whole.
                _ => self.remove(&name)?,
            }
        }
        // The `.cleaned` files are removed last. If this start is interrupted too, only they show that the `.swap`
        // files are incomplete.
        for name in cleaned {
            self.remove(&name)?;
        }
        let log_swaps = swaps.iter().filter(|(kind, ..)| *kind == FileKind::Log);
        let (mut span_start, mut span_end) = (i64::MAX, i64::MIN);
        for (_, base_offset, original) in log_swaps {
            span_start = span_start.min(*base_offset);
            span_end = span_end.max(self.swap_next_offset(*base_offset, original)?);
        }
        for name in self.names()? {
            // The snapshots stay valid, and recovery may begin at one.
            if let Some((kind, base_offset)) = FileKind::parse(&name)
                && kind != FileKind::ProducerSnapshot
                && (span_start..span_end).contains(&base_offset)
            {
                self.remove(&name)?;
            }
        }
        for (_, _, original) in &swaps {
            let (from, to) = (self.open.directory.join(format!("{original}.swap")), self.open.directory.join(original));
            self.open.cache.file_system().rename(&from, &to).map_err(LogError::storage("rename", &from))?;
        }
        Ok(())
    }

    fn swap_next_offset(&self, base_offset: i64, original: &str) -> Result<i64> {
        let path = self.open.directory.join(format!("{original}.swap"));
        let file_system = self.open.cache.file_system();
        let (size_bytes, _) = file_system.stat(&path).map_err(LogError::storage("stat", &path))?;
        let file = file_system.open(&path, false).map_err(LogError::storage("open", &path))?;
        let mut scanner = crate::scan::BatchScanner::new(&*file, &path, 0, size_bytes);
        // The segment of the same name is replaced with all its files, even if the cleaner has left no batch of it.
        let mut next_offset = base_offset + 1;
        while let Some((_, header)) = scanner.next()? {
            next_offset = header.next_offset();
        }
        Ok(next_offset)
    }

    /// Topic id and leader epochs; the second value says whether an epoch file was there, good and not empty.
    fn read_metadata(&mut self) -> Result<(Option<Uuid>, bool)> {
        let file_system = self.open.cache.file_system();
        let topic_id = read_partition_metadata(file_system, &self.open.directory.join(PARTITION_METADATA))?;
        let path = self.open.directory.join(LEADER_EPOCH_CHECKPOINT);
        let epochs_known = match read_leader_epochs(file_system, &path) {
            Ok(entries) => {
                let count = entries.len();
                let known = count > 0 || file_system.stat(&path).is_ok_and(|(size_bytes, _)| size_bytes > 0);
                self.epochs = LeaderEpochCache::from_entries(entries);
                known && self.epochs.entries().len() == count
            }
            Err(LogError::InvalidFile { path, what }) => {
                tracing::warn!("{}: {what}; rebuilding leader epochs from the log", path.display());
                false
            }
            Err(error) => return Err(error),
        };
        if !epochs_known {
            self.epochs.clear();
            self.epochs_dirty = true;
        }
        Ok((topic_id, epochs_known))
    }

    /// Returns the base offset of the first segment that has to be recovered, if any.
    fn open_segments(&mut self, names: &[String]) -> Result<Option<i64>> {
        let mut files: BTreeMap<i64, BTreeSet<FileKind>> = BTreeMap::new();
        for name in names {
            if let Some((kind, base_offset)) = FileKind::parse(name) {
                files.entry(base_offset).or_default().insert(kind);
            }
        }
        let has_log =
            |(base_offset, kinds): (&i64, &BTreeSet<FileKind>)| kinds.contains(&FileKind::Log).then_some(*base_offset);
        let base_offsets: BTreeSet<i64> = files.iter().filter_map(has_log).collect();
        // The log was flushed before a segment was marked as damaged, and the checkpoint may not say so yet.
        let last_marked = self.damaged.intersection(&base_offsets).max();
        let synced_end = last_marked.and_then(|marked| base_offsets.range(marked..).nth(1));
        self.open.recovery_point = self.open.recovery_point.max(synced_end.copied().unwrap_or(0));
        let mut scan_from = self.first_unrecovered(&base_offsets);
        // The rebuild of an index can take the overlap of a failed roll for damage, so only the markers count.
        let marked = self.damaged.clone();
        for (base_offset, kinds) in files {
            if kinds.contains(&FileKind::ProducerSnapshot) {
                self.snapshots.insert(base_offset);
            }
            if !kinds.contains(&FileKind::Log) {
                for kind in kinds.into_iter().filter(|kind| *kind != FileKind::ProducerSnapshot) {
                    let name = kind.file_name(base_offset);
                    tracing::warn!("{} has no matching .log file: removing it", self.directory.join(&name).display());
                    self.remove(&name)?;
                }
                continue;
            }
            let segment = Arc::new(Segment::open(&self.open.cache, &self.directory, base_offset)?);
            // The later segments are checked by recovery, after those before them, which may be torn.
            if scan_from.is_none_or(|from| base_offset <= from) && self.is_left_by_failed_roll(&segment, &marked)? {
                tracing::warn!(
                    "{} is empty and overlaps the previous segment: removing it",
                    segment.log.path().display()
                );
                self.remove_segment(&segment)?;
                continue;
            }
            // A missing offset index suggests that something has happened to the segment, so it is verified, and all
            // its indexes are rebuilt.
            let has_index = kinds.contains(&FileKind::OffsetIndex);
            if !kinds.contains(&FileKind::TimeIndex) {
                segment.time_index.file().create()?;
            }
            let is_recovered_anyway = scan_from.is_some_and(|from| base_offset >= from);
            let has_transactions = is_recovered_anyway || self.load_transaction_index(&segment, &kinds)?;
            if !has_transactions || !(has_index || is_recovered_anyway) {
                match base_offsets.range(base_offset..).nth(1) {
                    Some(end_offset) => self.rebuild_indexes(&segment, *end_offset, has_transactions)?,
                    None => scan_from = Some(base_offset),
                }
            }
            self.segments.insert(base_offset, segment);
        }
        if !self.lost_transaction_indexes.is_empty() {
            scan_from = scan_from.or(self.segments.keys().next_back().copied());
            self.suspend_at(scan_from.expect("such a segment is there"))?;
        }
        Ok(scan_from)
    }

    /// The base offset of the first segment that has to be recovered, if any.
    fn first_unrecovered(&self, base_offsets: &BTreeSet<i64>) -> Option<i64> {
        let recovery_point = (!self.open.clean_shutdown).then_some(self.open.synced_bound());
        let offset = recovery_point.into_iter().chain(self.recovering_from).min()?;
        base_offsets.range(..=offset).next_back().or(base_offsets.first()).copied()
    }

    /// Whether a segment is empty and starts inside the one opened before it. Earlier versions left such files when a roll failed.
    fn is_left_by_failed_roll(&self, segment: &Segment, marked: &BTreeSet<i64>) -> Result<bool> {
        let previous = self.segments.values().next_back().filter(|_| segment.size_bytes() == 0);
        // Damage does not prove an overlap, so the segment stays.
        let Some(previous) = previous.filter(|it| !marked.contains(&it.base_offset)) else { return Ok(false) };
        match previous.find(segment.base_offset) {
            Ok(Some(_)) => {}
            Ok(None) | Err(LogError::Corrupt { .. }) => return Ok(false),
            Err(error) => return Err(error),
        }
        let known = KnownOffsets { former_log_end: Some(segment.base_offset), ..KnownOffsets::default() };
        let mut check = BatchCheck::for_recovery(previous.base_offset..i64::MAX, previous.size_bytes(), known);
        let mut last: Option<IntactBatch> = None;
        check.step(&*previous.log.get()?, &previous.log.path(), u64::MAX, &mut |batch| last = Some(*batch))?;
        let before_torn_write = check.doubtful_at(last.map_or(0, |last| last.end_position())).map(|(batch, _)| *batch);
        Ok(before_torn_write.or(last).is_some_and(|last| last.header.last_offset() >= segment.base_offset))
    }

    /// Loads a segment's transaction index, if it is the one that was recorded. Without a record, it only has to be plausible.
    fn load_transaction_index(&self, segment: &Segment, kinds: &BTreeSet<FileKind>) -> Result<bool> {
        let path = segment.transaction_index.file().path();
        let mut bytes = Vec::new();
        if kinds.contains(&FileKind::TransactionIndex) {
            bytes = self.open.cache.file_system().read(&path).map_err(LogError::storage("read", &path))?;
        }
        if transaction_index::is_plausible(&bytes, segment.base_offset) {
            segment.transaction_index.load_from(&bytes);
            let crc = segment.transaction_index.crc()?;
            if self.segment_records.get(&segment.base_offset).is_none_or(|record| record.aborted_crc == crc) {
                return Ok(true);
            }
        }
        tracing::warn!("{} is missing or corrupt: rebuilding it from the log", path.display());
        Ok(false)
    }

    fn remove_segment(&mut self, segment: &Segment) -> Result<()> {
        self.forget_record(segment.base_offset)?;
        self.segments.remove(&segment.base_offset);
        segment.release();
        for kind in [FileKind::Log, FileKind::OffsetIndex, FileKind::TimeIndex, FileKind::TransactionIndex] {
            let name = kind.file_name(segment.base_offset);
            if self.open.cache.file_system().exists(&self.open.directory.join(&name))? {
                self.remove(&name)?;
            }
        }
        self.report.segments_removed += 1;
        Ok(())
    }

    /// Makes sure there is a segment and that the log starts inside it; returns log start and log end.
    fn settle_start(&mut self, log_end_offset: i64) -> Result<(i64, i64)> {
        let checkpointed = self.open.log_start_offset.max(0);
        if self.segments.is_empty() || log_end_offset < checkpointed {
            for segment in std::mem::take(&mut self.segments).into_values() {
                tracing::warn!(
                    "{} ends below the log start offset {checkpointed}: removing it",
                    segment.log.path().display()
                );
                self.remove_segment(&segment)?;
            }
            self.producers = None;
            let segment = Segment::create(&self.open.cache, &self.directory, checkpointed)?;
            self.segments.insert(checkpointed, Arc::new(segment));
            return Ok((checkpointed, checkpointed));
        }
        let first = *self.segments.keys().next().expect("checked");
        Ok((checkpointed.max(first), log_end_offset))
    }

    fn rebuild_epochs(&mut self, log_start_offset: i64) -> Result<()> {
        for segment in self.segments.values() {
            let epochs = &mut self.epochs;
            segment.replay_from(log_start_offset, |header, _| {
                let leader_epoch = header.partition_leader_epoch;
                if leader_epoch >= 0 && epochs.latest().is_none_or(|latest| leader_epoch > latest) {
                    epochs.assign(leader_epoch, header.base_offset.max(log_start_offset));
                }
            })?;
        }
        self.epochs_dirty = true;
        Ok(())
    }

    /// What is known of producers at the log end.
    fn load_producers(&mut self, log_start_offset: i64, log_end_offset: i64) -> Result<ProducerState> {
        let mut state = match self.producers.take() {
            Some(recovered) => recovered,
            None => self.producers_or_suspend(log_end_offset)?,
        };
        state.expire(self.open.cache.clock().now_ms(), self.open.producer_expiration_ms);
        state.truncate_from_start(log_start_offset);
        // A snapshot is obsolete unless a segment begins or the log ends at its offset. Those inside the last segment
        // are removed later; see `Appender::outdated_snapshots`.
        let is_obsolete = |offset: &&i64| !self.segments.contains_key(offset) && **offset != log_end_offset;
        self.outdated_snapshots.extend(self.snapshots.iter().filter(is_obsolete));
        self.snapshots.retain(|offset| !self.outdated_snapshots.contains(offset));
        let last = *self.segments.keys().next_back().expect("a log has a segment");
        let waiting = match self.recovering_from {
            None => self.outdated_snapshots.split_off(&last),
            // The end of that recovery writes snapshots of the same names.
            Some(_) => BTreeSet::new(),
        };
        for offset in std::mem::replace(&mut self.outdated_snapshots, waiting) {
            self.remove(&FileKind::ProducerSnapshot.file_name(offset))?;
        }
        Ok(state)
    }

    /// What this log's own files say about its completeness. The manager may lower that, by what it knows of the log
    /// directory.
    ///
    /// A log is lost if something proves that it once had more, or if it is empty although its partition is not new. A
    /// crash proves no loss, but leaves no proof of the opposite either, because unsynced batches can vanish without a
    /// trace.
    fn completeness(&self) -> Completeness {
        if self.has_lost_end || self.has_loss_marker {
            Completeness::Lost
        } else if self.open.is_new {
            Completeness::Complete
        } else if self.report.bytes_truncated > 0 || self.recovering_from.is_some() || !self.open.clean_shutdown {
            Completeness::Doubtful
        } else {
            Completeness::Complete
        }
    }

    fn finish(
        self,
        topic_id: Option<Uuid>,
        log_start_offset: i64,
        log_end_offset: i64,
        producers: ProducerState,
    ) -> Result<(PartitionLog, LoadReport)> {
        let recovery_point =
            if self.open.clean_shutdown { log_end_offset } else { self.open.synced_bound().clamp(0, log_end_offset) };
        let completeness = self.completeness();
        let now_ms = self.open.cache.clock().monotonic_now();
        let log = PartitionLog {
            follower: if self.open.topic_partition.is_internal() { Writer::Coordinator } else { Writer::Copy },
            topic_partition: self.open.topic_partition,
            directory: self.directory,
            cache: self.open.cache,
            is_compacted: AtomicBool::new(false),
            was_used: AtomicBool::new(true),
            config: RwLock::new(TopicConfig::Unknown),
            topic_id: RwLock::new(topic_id),
            producer_expiration_ms: self.open.producer_expiration_ms,
            recovery_point_lowered: self.open.recovery_point_lowered,
            reserve: self.open.reserve,
            disk: self.open.disk,
            segments: RwLock::new(Arc::new(self.segments.into_values().collect())),
            log_start_offset: AtomicI64::new(log_start_offset),
            checkpointed_log_start_offset: self.open.log_start_offset,
            log_end_offset: AtomicI64::new(log_end_offset),
            high_watermark: AtomicI64::new(self.open.high_watermark.clamp(log_start_offset, log_end_offset)),
            recovery_point: AtomicI64::new(recovery_point),
            recovery_point_at_start: recovery_point,
            lost_transaction_indexes: self.lost_transaction_indexes,
            recovering_from: AtomicI64::new(self.recovering_from.unwrap_or(NOT_RECOVERING)),
            first_unstable_offset: AtomicI64::new(i64::MAX),
            oldest_transaction_ms: AtomicI64::new(-1),
            last_flush_ms: AtomicMonotonicTime::new(now_ms),
            completeness: Mutex::new(completeness),
            file_markers: FileMarkers::new(self.open.is_replica, self.recorded_start, self.segment_records),
            lone_commit: Mutex::new(self.lone_commit),
            recent: Mutex::default(),
            sealed: Mutex::default(),
            scrubbed_at_ms: AtomicI64::new(0),
            offline: OnceLock::new(),
            disruptions: AtomicU64::new(0),
            directory_dirty: AtomicBool::new(true),
            roll_markers: Mutex::new(self.roll_markers),
            epochs: RwLock::new(LeaderEpochs { cache: self.epochs, dirty: self.epochs_dirty }),
            epochs_file: Mutex::default(),
            appender: Mutex::new(Appender {
                verifications: Default::default(),
                epoch_markers: self.open.is_replica.then_some(self.epoch_markers),
                producers,
                snapshots: self.snapshots,
                outdated_snapshots: self.outdated_snapshots,
            }),
            flush: Mutex::new(()),
        };
        if log.flush_due_ms().is_some() {
            log.await_flush();
        }
        if self.report.bytes_truncated > 0 || self.report.segments_removed > 0 || !log.roll_markers().is_empty() {
            // The cut is made durable, and the roll markers are removed, before anything is appended. A marker that
            // stayed would make the next recovery cut the new records too.
            log.sync_segments(true)?;
            log.write_leader_epochs()?;
        }
        {
            let mut appender = log.appender();
            appender.producers.on_high_watermark(log.high_watermark());
            log.publish_unstable_offset(&appender.producers);
        }
        for base_offset in self.damaged {
            log.check_marked_segment(base_offset)?;
        }
        if self.report.segments_removed > 0 {
            log.mark_last_batch(&mut log.appender());
        }
        log.finish_recovery()?;
        Ok((log, self.report))
    }
}
