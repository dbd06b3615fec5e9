//! A passive voter's log and snapshots. They are those of an Apache Kafka follower: the log ends with records that may not be
//! committed, and a snapshot is a `.checkpoint` file alone.
//!
//! There is no Raft log behind these files, so nothing in them can be written again. [`PassiveLog::read`] therefore refuses a log with a
//! gap, where an openraft voter would cut it. The image shows only what a leader has reported as committed, snapshots are taken only of
//! that, and [`PassiveLog::truncate`] fails rather than cut it.
//!
//! A snapshot from the leader is on disk before the log is deleted, so a crash leaves either the old log or the snapshot. If it leaves
//! both, [`PassiveLog::repair`] completes the installation.
//!
//! Damage within the last segment is taken for a torn write, and is cut at startup with everything after it, as in Apache Kafka. The voter
//! can then have lost records that it has acknowledged, and does not know that. It fetches them again as long as a leader has them.

use std::{collections::BTreeMap, fs, io, path::PathBuf, sync::Arc};

use bytes::Bytes;
use kedge_metadata_state::{
    Dialect, Image, MetadataVersion, SidecarRecord,
    loader::TransactionBuffer,
    metadata_version::{KRAFT_VERSION_FEATURE, supported_features},
    undo,
    voters::VoterSet,
};
use kedge_metadata_store::{OffsetAndEpoch, truncation_offset};
use kedge_protocol::batch::{BatchError, BatchHeader, BatchIter};

use crate::{
    codec::invalid,
    config::RaftNodeConfig,
    core::Retention,
    crash_points::{CrashPoints, PASSIVE_APPENDED},
    derived::DerivedLog,
    entry::{BatchContent, read_batch},
    files,
    limits::FETCH_SIZE_BYTES_MAX,
    replay::{replay_batch, with_sidecar},
    snapshot::{self, Point},
};

/// Files that Apache Kafka derives from the segments, and rebuilds at each start. They would outlive the segments that Kedge deletes.
const APACHE_INDEX_EXTENSIONS: [&str; 4] = ["index", "timeindex", "txnindex", "snapshot"];

/// The metadata at a committed offset outside any transaction.
#[derive(Clone)]
pub(crate) struct CommittedImage {
    pub(crate) image: Arc<Image>,
    pub(crate) point: Point,
}

impl CommittedImage {
    /// Reads a snapshot, whoever wrote it.
    pub(crate) fn of_checkpoint(
        id: OffsetAndEpoch,
        bytes: &Bytes,
        sidecar: &[SidecarRecord],
    ) -> io::Result<CommittedImage> {
        let (image, voters) = snapshot::read_checkpoint(bytes, sidecar).map_err(invalid)?;
        check_features(&image, voters.is_some())?;
        let timestamp_ms = BatchHeader::parse(bytes).map_err(invalid)?.max_timestamp;
        let point = Point {
            end_offset: id.end_offset,
            leader_epoch: id.leader_epoch,
            timestamp_ms,
            voters,
            ..Point::default()
        };
        point.validate().map_err(invalid)?;
        Ok(CommittedImage { image: Arc::new(image), point })
    }
}

/// A position in the replay of the log.
#[derive(Clone)]
struct Replay {
    /// The last batch end outside a transaction.
    stable: CommittedImage,
    image: Image,
    voters: Option<VoterSet>,
    transaction: TransactionBuffer,
    size_bytes: u64,
    /// The image has had the address of an undo, and no snapshot was taken since it was deleted.
    has_seen_undo: bool,
}

impl Replay {
    fn from(stable: CommittedImage) -> Replay {
        let transaction = TransactionBuffer::new(stable.point.end_offset);
        let (image, voters) = (Image::clone(&stable.image), stable.point.voters.clone());
        Replay { image, voters, transaction, stable, size_bytes: 0, has_seen_undo: false }
    }

    fn advance(&mut self, log: &DerivedLog, end_offset: i64) -> io::Result<()> {
        log.for_each_batch(self.transaction.next_offset()..end_offset, |_, batch| {
            self.has_seen_undo |= undo::zookeeper_connect(&self.image).is_some();
            let (header, voters) = replay_batch(&batch, &mut self.transaction, &mut self.image)?;
            self.voters = voters.or(self.voters.take());
            self.size_bytes += batch.len() as u64;
            if !self.transaction.is_in_transaction() {
                let point = Point {
                    end_offset: header.next_offset(),
                    leader_epoch: header.partition_leader_epoch,
                    timestamp_ms: header.max_timestamp,
                    voters: self.voters.clone(),
                    ..Point::default()
                };
                self.stable = CommittedImage { image: Arc::new(self.image.clone()), point };
            }
            Ok(())
        })?;
        check_features(&self.image, self.voters.is_some())
    }
}

/// A level of metadata.version that is not supported already fails in the replay.
pub(crate) fn check_features(image: &Image, is_dynamic: bool) -> io::Result<()> {
    let mut supported = supported_features();
    // Apache Kafka 3.9 can store this feature in a FeatureLevelRecord, even though the quorum is static.
    if !is_dynamic {
        supported.remove(KRAFT_VERSION_FEATURE);
    }
    let is_supported = |name: &str, level: i16| supported.get(name).is_some_and(|(_, highest)| level <= *highest);
    match image.features.finalized_levels.iter().find(|(name, level)| !is_supported(name, **level)) {
        Some((name, level)) => Err(io::Error::other(format!("feature {name} at level {level} is not supported"))),
        None => Ok(()),
    }
}

/// See the module.
pub(crate) struct PassiveLog {
    dir: PathBuf,
    retention: Retention,
    crash_points: CrashPoints,
    pub(crate) segments: DerivedLog,
    /// The size of each snapshot in bytes.
    snapshots: BTreeMap<OffsetAndEpoch, u64>,
    replay: Replay,
    /// The VotersRecords after the point at which the replay began, by the offset after their batch.
    voters_records: BTreeMap<i64, VoterSet>,
    /// The voters that the directory was formatted with.
    initial_voters: Option<VoterSet>,
}

fn voters_in(header: &BatchHeader, batch: impl FnOnce() -> Bytes) -> io::Result<Option<VoterSet>> {
    if !header.is_control() {
        return Ok(None);
    }
    Ok(match read_batch(&batch()).map_err(invalid)?.1 {
        BatchContent::Voters(voters) => Some(voters),
        _ => None,
    })
}

impl PassiveLog {
    /// Reads the directory and changes nothing: call [`PassiveLog::repair`] before any write. `known` saves the replay up to that point.
    pub(crate) fn read(
        config: &RaftNodeConfig,
        known: Option<CommittedImage>,
        sidecar: &[SidecarRecord],
    ) -> io::Result<PassiveLog> {
        let dir = config.dir();
        let mut snapshots = BTreeMap::new();
        for path in files::with_extensions(&dir, &["checkpoint"])? {
            // The snapshot at offset 0 has the records for a new cluster, which the first leader writes to the log.
            if let Some(id) = snapshot::id_of(&path).filter(|id| id.end_offset > 0) {
                snapshots.insert(id, fs::metadata(&path)?.len());
            }
        }
        let newest = snapshots.keys().next_back().copied();
        let base = match (known, newest) {
            (Some(known), _) => known,
            (None, Some(id)) => {
                CommittedImage::of_checkpoint(id, &fs::read(snapshot::checkpoint_path(&dir, id))?.into(), &[])?
            }
            (None, None) => CommittedImage {
                image: Arc::new(Image::empty(Dialect::kraft(MetadataVersion::LATEST))),
                point: Point::default(),
            },
        };
        let image = Arc::new(with_sidecar(Image::clone(&base.image), sidecar.to_vec())?);
        let segments = DerivedLog::open(&dir, config.retention.segment_size_bytes_max, base.point.snapshot_id())?;
        if segments.is_damaged() {
            return Err(io::Error::other("a segment in the middle of the log is damaged"));
        }
        if segments.start_offset() > base.point.end_offset {
            let start_offset = segments.start_offset();
            return Err(io::Error::other(format!(
                "the log starts at offset {start_offset}, but no snapshot reaches it"
            )));
        }
        let replay = Replay::from(CommittedImage { image, ..base });
        let mut log = PassiveLog {
            initial_voters: snapshot::read_initial_voters(&dir)?,
            dir,
            retention: config.retention,
            crash_points: config.crash_points.clone(),
            segments,
            snapshots,
            replay,
            voters_records: BTreeMap::new(),
        };
        if !log.is_behind_snapshot() {
            log.segments.for_each_batch(log.committed().point.end_offset..log.end().end_offset, |header, batch| {
                log.voters_records.extend(voters_in(header, || batch)?.map(|voters| (header.next_offset(), voters)));
                Ok(())
            })?;
        }
        Ok(log)
    }

    /// The voters that count, as in Kafka: the last ones in the log, committed or not. None in a static quorum.
    pub(crate) fn voters(&self) -> Option<&VoterSet> {
        self.voters_records.values().next_back().or_else(|| self.first_voters())
    }

    /// The committed voters, or else the first ones that the quorum has had as a dynamic one.
    pub(crate) fn first_voters(&self) -> Option<&VoterSet> {
        let committed = self.committed().point.voters.as_ref();
        committed.or(self.voters_records.values().next()).or(self.initial_voters.as_ref())
    }

    /// The voters that a batch after the committed point lists.
    pub(crate) fn voters_in_batch(&self, header: &BatchHeader) -> Option<&VoterSet> {
        self.voters_records.get(&header.next_offset())
    }

    /// Whether the newest snapshot replaces the whole log, because Kedge or Apache Kafka has stopped between its download and the deletion
    /// of the segments. The snapshot is committed, so a log that ends before it, or that contradicts it, has nothing to add.
    fn is_behind_snapshot(&self) -> bool {
        let snapshot_id = self.committed().point.snapshot_id();
        self.end().election_order() < snapshot_id.election_order() || self.diverges_from(snapshot_id)
    }

    /// The metadata if the whole log were committed. It fails on anything that Kedge does not support.
    pub(crate) fn image_at_end(&self) -> io::Result<Image> {
        let mut replay = self.replay.clone();
        if !self.is_behind_snapshot() {
            replay.advance(&self.segments, self.segments.end_offset())?;
        }
        Ok(replay.image)
    }

    /// Completes what a crash interrupted, and syncs the log, because the first fetch acknowledges all of it.
    pub(crate) fn repair(&mut self) -> io::Result<()> {
        files::with_extensions(&self.dir, &APACHE_INDEX_EXTENSIONS)?.iter().try_for_each(fs::remove_file)?;
        self.segments.repair()?;
        if self.is_behind_snapshot() {
            self.segments.start_at(self.replay.stable.point.snapshot_id())?;
        }
        self.segments.sync_all()
    }

    pub(crate) fn committed(&self) -> &CommittedImage {
        &self.replay.stable
    }

    /// The end of the log, with the epoch of the last batch.
    pub(crate) fn end(&self) -> OffsetAndEpoch {
        let leader_epoch = self.segments.epochs().last_epoch().unwrap_or(self.committed().point.leader_epoch);
        OffsetAndEpoch { end_offset: self.segments.end_offset(), leader_epoch }
    }

    /// The size of each snapshot in bytes.
    pub(crate) fn snapshots(&self) -> &BTreeMap<OffsetAndEpoch, u64> {
        &self.snapshots
    }

    /// Whole batches from this offset on, committed or not. Empty at the end of the log.
    pub(crate) fn read_batches(&self, offset: i64, size_bytes_max: usize) -> io::Result<Bytes> {
        let slice = self.segments.locate(offset, size_bytes_max.min(FETCH_SIZE_BYTES_MAX))?;
        slice.map_or(Ok(Bytes::new()), |slice| slice.read())
    }

    /// The file stays readable if the snapshot is deleted meanwhile.
    pub(crate) fn open_snapshot(&self, id: OffsetAndEpoch) -> io::Result<fs::File> {
        fs::File::open(snapshot::checkpoint_path(&self.dir, id))
    }

    /// Appends and syncs what the leader of `epoch` sent. The inner error says why it stopped at a batch, which is then fetched again.
    pub(crate) fn append(&mut self, records: &Bytes, epoch: i32) -> io::Result<Result<(), String>> {
        let mut outcome = Ok(());
        for batch in BatchIter::new(records) {
            let end = self.end();
            let batch = match batch.and_then(|batch| batch.validate_crc().map(|_| batch)) {
                Ok(batch) => batch,
                // The leader cuts the response at its size limit.
                Err(BatchError::Incomplete { .. }) => break,
                Err(error) => {
                    outcome = Err(error.to_string());
                    break;
                }
            };
            let BatchHeader { base_offset, partition_leader_epoch, .. } = batch.header;
            if base_offset != end.end_offset || !(end.leader_epoch..=epoch).contains(&partition_leader_epoch) {
                outcome = Err(format!(
                    "a batch with offset {base_offset} and epoch {partition_leader_epoch} is out of order"
                ));
                break;
            }
            let voters = voters_in(&batch.header, || records.slice_ref(batch.bytes))?;
            self.segments.append(&batch.header, batch.bytes)?;
            self.voters_records.extend(voters.map(|voters| (batch.header.next_offset(), voters)));
        }
        if self.segments.unsynced_bytes() > 0 {
            self.crash_points.hit(PASSIVE_APPENDED)?;
            self.segments.sync()?;
        }
        Ok(outcome)
    }

    /// Applies the log up to the leader's high watermark.
    pub(crate) fn commit(&mut self, high_watermark: i64) -> io::Result<()> {
        self.replay.advance(&self.segments, high_watermark)?;
        let CommittedImage { image, point } = self.committed();
        // Apache Kafka starts from the latest snapshot, and its controller exits when it replays the records of an undo.
        if self.replay.has_seen_undo && undo::zookeeper_connect(image).is_none() {
            self.add_snapshot(point.snapshot_id(), &snapshot::checkpoint_bytes(image, point).map_err(invalid)?)?;
            self.replay.has_seen_undo = false;
        }
        Ok(())
    }

    /// Cuts off what the leader does not have. `on_leader` is where an epoch ends there.
    pub(crate) fn truncate(&mut self, on_leader: OffsetAndEpoch) -> io::Result<()> {
        let own_epochs = self.segments.epochs().starts();
        let high_watermark = self.replay.transaction.next_offset();
        let end_offset =
            truncation_offset(on_leader, own_epochs, self.segments.end_offset(), high_watermark).map_err(invalid)?;
        tracing::info!(end_offset, "truncating uncommitted records of the metadata log that the leader does not have");
        self.segments.truncate_to(end_offset)?;
        self.voters_records.retain(|offset, _| *offset <= self.segments.end_offset());
        self.segments.sync()
    }

    /// Whether the last record is of a later epoch than a snapshot that covers its offset. The snapshot is committed and epochs never
    /// decrease within a log, so the committed log has another record there, and this one can be cut.
    pub(crate) fn diverges_from(&self, snapshot_id: OffsetAndEpoch) -> bool {
        let end = self.end();
        end.end_offset <= snapshot_id.end_offset && end.leader_epoch > snapshot_id.leader_epoch
    }

    /// Replaces the log with a snapshot from the leader. A log that is at least as up to date stays, because the voter may have
    /// acknowledged its records.
    pub(crate) fn install(&mut self, snapshot: CommittedImage, checkpoint: &[u8]) -> io::Result<()> {
        let id = snapshot.point.snapshot_id();
        if id.election_order() <= self.end().election_order() {
            return Ok(());
        }
        files::replace(&snapshot::checkpoint_path(&self.dir, id), checkpoint)?;
        self.segments.start_at(id)?;
        for old in std::mem::replace(&mut self.snapshots, BTreeMap::from([(id, checkpoint.len() as u64)])).into_keys() {
            files::remove_optional(&snapshot::checkpoint_path(&self.dir, old))?;
        }
        self.replay = Replay::from(snapshot);
        self.voters_records.clear();
        Ok(())
    }

    /// The size of what was committed since the last snapshot, if a new snapshot would be later than that.
    pub(crate) fn bytes_since_snapshot(&self) -> Option<u64> {
        let newest = self.snapshots.keys().next_back().map_or(0, |id| id.end_offset);
        (self.committed().point.end_offset > newest).then_some(self.replay.size_bytes)
    }

    /// Stores a snapshot of this log, and deletes what the retention no longer covers.
    pub(crate) fn add_snapshot(&mut self, id: OffsetAndEpoch, checkpoint: &[u8]) -> io::Result<()> {
        if id.end_offset <= self.segments.start_offset() {
            // The leader's snapshot has replaced the log meanwhile.
            return Ok(());
        }
        files::replace(&snapshot::checkpoint_path(&self.dir, id), checkpoint)?;
        self.snapshots.insert(id, checkpoint.len() as u64);
        self.replay.size_bytes = 0;
        self.segments.roll()?;
        while self.segments.size_bytes() + self.snapshots.values().sum::<u64>()
            > self.retention.retention_size_bytes_max
            && let Some(next) = self.snapshots.keys().nth(1).copied()
            && let Some((oldest, _)) = self.snapshots.pop_first()
        {
            self.segments.advance_start(self.segments.segment_start(next.end_offset))?;
            files::remove_optional(&snapshot::checkpoint_path(&self.dir, oldest))?;
        }
        Ok(())
    }
}
