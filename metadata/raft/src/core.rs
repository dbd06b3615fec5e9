//! The state that applied entries lead to: the derived log, the image, the open transaction, the snapshots, and who listens.
//!
//! Everything here happens under one lock, held for short file writes and never across an await.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use bytes::Bytes;
use kedge_files::names::APPLIED;
use kedge_metadata_state::{
    Delta, Dialect, Era, Image, MetadataVersion, Record, SidecarRecord,
    loader::{CommittedBatch, CompleteRecords, TransactionBuffer},
    undo,
    voters::VoterSet,
};
use kedge_metadata_store::{Observed, OffsetAndEpoch, Position};
use kedge_protocol::batch::BatchHeader;
use openraft::{EntryPayload, RaftLogId};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use crate::{
    codec::CodecError,
    crash_points::CrashPoints,
    derived::DerivedLog,
    entry::{Applied, BatchContent, Effect, MetadataEntry, UnrecordedVoters, merge, read_batch},
    files,
    limits::{APPLIED_INTERVAL_BYTES, APPLIED_INTERVAL_ENTRIES, INDEX_OFFSETS_MAX},
    members::Members,
    other_logs::{SendersLog, StoredLogId},
    sealed,
    snapshot::{self, Loaded, POINT_FORMATS, Point, Received, StoredSnapshot},
    types::{Entry, LogId, StoredMembership},
    verdict,
};

/// Bounds on what is kept on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retention {
    /// `metadata.log.segment.bytes`.
    pub segment_size_bytes_max: u64,
    /// `metadata.max.retention.bytes`: log and snapshots together; the newest snapshot always stays.
    pub retention_size_bytes_max: u64,
}

impl Default for Retention {
    fn default() -> Retention {
        Retention { segment_size_bytes_max: 1 << 30, retention_size_bytes_max: 100 << 20 }
    }
}

/// The document of `kedge-applied`.
#[derive(Serialize, Deserialize)]
pub(crate) struct AppliedFile {
    format: u32,
    pub(crate) point: Point,
    pub(crate) sidecar: Vec<SidecarRecord>,
}

/// See the module.
pub(crate) struct Core {
    dir: PathBuf,
    retention: Retention,
    crash: CrashPoints,
    pub(crate) log: DerivedLog,
    pub(crate) snapshots: Vec<StoredSnapshot>,
    /// After the last applied entry.
    pub(crate) applied: Point,
    /// After the last applied entry outside a transaction: what the image shows.
    pub(crate) stable: Point,
    pub(crate) image: Arc<Image>,
    transaction: TransactionBuffer,
    subscribers: Vec<mpsc::UnboundedSender<Observed>>,
    /// Terms that this process has led: entries of theirs are its own.
    pub(crate) own_terms: BTreeSet<i32>,
    /// Where the last accepted entry of such a term ended.
    own_end_offsets: BTreeMap<i32, i64>,
    /// Snapshots installed since the start: entries they cover were never applied one by one.
    pub(crate) installs: u64,
    /// End offsets after recent log indexes, ascending.
    index_offsets: VecDeque<(u64, i64)>,
    written: Point,
    has_applied_file: bool,
    pub(crate) stored_log_id: StoredLogId,
    entries_since_written: u64,
    pub(crate) bytes_since_snapshot: u64,
    pub(crate) refused_entries: u64,
    /// A seal has been applied. That is never written down, so a restart applies it again.
    pub(crate) is_sealed: bool,
    /// The files have damage before this offset. The next snapshot that reaches it replaces them.
    damaged_before: Option<i64>,
    pub(crate) damage_count: u64,
    /// The last end offset at which the image had the address of an undo.
    undo_end_offset: Option<i64>,
    closed: bool,
}

pub(crate) fn applied_path(dir: &Path) -> PathBuf {
    dir.join(APPLIED)
}

pub(crate) fn invalid(error: impl std::error::Error + Send + Sync + 'static) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

impl Core {
    /// Opens a node's `__cluster_metadata-0` and brings image and log to the last state that was written down: the newer
    /// of `kedge-applied` and the latest snapshot. What the log holds beyond is cut; the Raft log brings it again.
    pub(crate) fn open(dir: &Path, retention: Retention, crash: CrashPoints) -> io::Result<Core> {
        files::create_dir(dir)?;
        let listed = snapshot::list(dir)?;
        let base = match listed.snapshots.last() {
            Some(latest) => snapshot::load(latest)?,
            None => Loaded { point: Point::default(), image: Image::empty(Dialect::kraft(MetadataVersion::LATEST)) },
        };
        let mut log = DerivedLog::open(dir, retention.segment_size_bytes_max, base.point.snapshot_id())?;
        if log.start_offset() > base.point.end_offset {
            let (start, end) = (log.start_offset(), base.point.end_offset);
            let problem = format!(
                "a snapshot is missing: the metadata log starts at offset {start}, but the newest snapshot ends at {end}"
            );
            return Err(io::Error::new(io::ErrorKind::InvalidData, problem));
        }
        let snapshots = listed.tidy()?;
        log.mend()?;
        let reaches_snapshot = log.reaches(base.point.snapshot_id());
        let applied_file = read_applied(dir)?.filter(|file| {
            reaches_snapshot && file.point.log_id >= base.point.log_id && log.reaches(file.point.snapshot_id())
        });
        let target = applied_file.as_ref().map_or(&base.point, |file| &file.point).clone();
        if !reaches_snapshot {
            log.start_at(base.point.snapshot_id())?;
        }
        log.truncate_to(target.end_offset)?;
        // A tail that a passive voter left may not be committed, so it must not come back after a power loss.
        log.sync()?;
        let mut core = Core {
            dir: dir.to_owned(),
            retention,
            crash,
            log,
            snapshots,
            transaction: TransactionBuffer::new(base.point.end_offset),
            applied: base.point.clone(),
            stable: base.point,
            image: Arc::new(base.image),
            subscribers: Vec::new(),
            own_terms: BTreeSet::new(),
            own_end_offsets: BTreeMap::new(),
            installs: 0,
            index_offsets: VecDeque::new(),
            written: target.clone(),
            has_applied_file: applied_file.is_some(),
            stored_log_id: StoredLogId::default(),
            entries_since_written: 0,
            bytes_since_snapshot: 0,
            refused_entries: 0,
            is_sealed: false,
            damaged_before: None,
            damage_count: 0,
            undo_end_offset: None,
            closed: false,
        };
        core.note_undo();
        core.replay_log(applied_file)?;
        core.applied = target.clone();
        core.stable = target;
        core.note_index();
        core.note_log_id();
        Ok(core)
    }

    /// Replays the derived log from the snapshot's end on.
    fn replay_log(&mut self, applied_file: Option<AppliedFile>) -> io::Result<()> {
        let since_snapshot = |header: &BatchHeader, _, image: &Image| {
            if undo::zookeeper_connect(image).is_some() {
                self.undo_end_offset = Some(header.next_offset());
            }
            self.bytes_since_snapshot += header.size_bytes() as u64;
            Ok(())
        };
        let mut image = replay_from(&self.log, &mut self.transaction, (*self.image).clone(), since_snapshot)?;
        if let Some(file) = applied_file {
            image = with_sidecar(image, file.sidecar)?;
        }
        self.image = Arc::new(image);
        Ok(())
    }

    /// A metadata transaction has begun and not ended.
    pub(crate) fn is_in_transaction(&self) -> bool {
        self.transaction.is_in_transaction()
    }

    /// The committed membership.
    pub(crate) fn members(&self) -> Members {
        Members::new(Arc::new(self.applied.membership.clone()))
    }

    /// The committed voters, if they differ from the last VotersRecord. A joint membership has no record.
    pub(crate) fn unrecorded_voters(&self) -> Option<UnrecordedVoters> {
        let members = self.members();
        let recorded = self.applied.voters.as_ref();
        let voters = members.voters().filter(|voters| !members.is_joint() && Some(voters) != recorded)?;
        Some(UnrecordedVoters { voters, is_first: recorded.is_none() })
    }

    /// Fails after [`Core::close`]. openraft does not join its state machine tasks, so they can still call in after a shutdown.
    pub(crate) fn check_open(&self) -> io::Result<()> {
        if self.closed { Err(io::Error::other("the node is shut down")) } else { Ok(()) }
    }

    /// Applies one committed entry.
    pub(crate) fn apply(&mut self, entry: Entry) -> io::Result<Applied> {
        self.check_open()?;
        self.crash.hit("apply.before-append")?;
        self.note_undo();
        let log_id = *entry.get_log_id();
        let applied = match entry.payload {
            EntryPayload::Blank => Applied::NoRecords,
            EntryPayload::Membership(membership) => {
                self.applied.membership = StoredMembership::new(Some(log_id), membership);
                Applied::NoRecords
            }
            EntryPayload::Normal(entry) => self.apply_metadata(log_id.leader_id.term, &entry)?,
        };
        self.applied.log_id = Some(log_id);
        if !self.is_in_transaction() && !self.is_sealed {
            self.stable = self.applied.clone();
        }
        self.note_index();
        self.entries_since_written += 1;
        // New voters and the log's ID are written down at once, so that a restart begins with them. The voters also make an older
        // version refuse the directory.
        if self.entries_since_written >= APPLIED_INTERVAL_ENTRIES
            || self.log.unsynced_bytes() >= APPLIED_INTERVAL_BYTES
            || self.stable.voters != self.written.voters
            || self.log_id() != *self.stored_log_id.lock()
        {
            self.write_applied()?;
        }
        Ok(applied)
    }

    fn apply_metadata(&mut self, term: u64, entry: &MetadataEntry) -> io::Result<Applied> {
        let next_offset = self.log.end_offset();
        match if self.is_sealed { Effect::Refuse } else { entry.effect(term, next_offset) } {
            Effect::Append => {}
            Effect::Seal => {
                self.is_sealed = true;
                return Ok(Applied::NoRecords);
            }
            Effect::Nothing => return Ok(Applied::NoRecords),
            Effect::Refuse => {
                self.refused_entries += 1;
                return Ok(Applied::Refused { next_offset });
            }
        }
        let (header, content) = read_entry_batch(entry)?;
        self.log.append(&header, &entry.batch)?;
        self.crash.hit("apply.appended")?;
        self.bytes_since_snapshot += entry.batch.len() as u64;
        let records = match content {
            BatchContent::Data(records) => merge(records, &entry.sidecar),
            BatchContent::Voters(voters) => {
                self.applied.voters = Some(voters);
                Vec::new()
            }
            _ => Vec::new(),
        };
        let batch = CommittedBatch {
            base_offset: next_offset,
            last_offset: header.last_offset(),
            leader_epoch: entry.leader_epoch,
            records,
        };
        let own = self.own_terms.contains(&entry.leader_epoch);
        if own {
            self.own_end_offsets.insert(entry.leader_epoch, header.next_offset());
        }
        let era = Era::of(&self.image, self.applied.leader_epoch);
        for complete in self.transaction.feed(batch).map_err(invalid)? {
            self.take(complete, own)?;
        }
        self.applied.lineage.note(era, self.applied.end_offset, Era::of(&self.image, entry.leader_epoch));
        self.applied.end_offset = header.next_offset();
        self.applied.leader_epoch = entry.leader_epoch;
        self.applied.timestamp_ms = header.max_timestamp;
        Ok(Applied::Accepted { end_offset: header.next_offset() })
    }

    /// Appends the batches that these entries would append, without applying them, and syncs the log. This is the last use of a closed
    /// core: in Kafka's protocol, the log also holds what the voter has acknowledged and does not know to be committed.
    pub(crate) fn append_unapplied(&mut self, entries: Vec<Entry>) -> io::Result<()> {
        for entry in entries.into_iter().filter(|_| !self.is_sealed) {
            let EntryPayload::Normal(metadata) = entry.payload else { continue };
            match metadata.effect(entry.log_id.leader_id.term, self.log.end_offset()) {
                Effect::Append => self.log.append(&read_entry_batch(&metadata)?.0, &metadata.batch)?,
                Effect::Seal => break,
                Effect::Nothing | Effect::Refuse => {}
            }
        }
        self.log.sync()
    }

    /// Makes complete records visible.
    fn take(&mut self, complete: CompleteRecords, own: bool) -> io::Result<()> {
        if complete.records.is_empty() {
            return Ok(());
        }
        self.image = Arc::new(replay(&self.image, &complete.records)?);
        self.tell(Observed::Batch { at: Position(complete.last_offset), records: complete.records, own });
        Ok(())
    }

    /// Sends an event to everyone who listens.
    pub(crate) fn tell(&mut self, event: Observed) {
        self.subscribers.retain(|subscriber| subscriber.send(event.clone()).is_ok());
    }

    /// The visible image, where it stands, and events from there on.
    pub(crate) fn subscribe(&mut self, subscriber: mpsc::UnboundedSender<Observed>) -> (Arc<Image>, Position) {
        self.subscribers.push(subscriber);
        (self.image.clone(), Position(self.stable.end_offset - 1))
    }

    /// A scratch copy to try records on before they are proposed.
    pub(crate) fn scratch(&self) -> Scratch {
        Scratch {
            delta: Delta::new(&self.image),
            replayed: Vec::new(),
            transaction: self.transaction.clone(),
            next_offset: self.log.end_offset(),
        }
    }

    /// Where the last entry ended that this process proposed in a term and that was accepted.
    pub(crate) fn own_end_offset(&self, term: u64) -> Option<i64> {
        self.own_end_offsets.get(&i32::try_from(term).ok()?).copied()
    }

    fn log_id(&self) -> SendersLog {
        SendersLog::new(self.image.features.metadata_log_id.clone(), self.stable.end_offset)
    }

    fn note_log_id(&self) {
        *self.stored_log_id.lock() = self.log_id();
    }

    fn note_undo(&mut self) {
        if undo::zookeeper_connect(&self.image).is_some() {
            self.undo_end_offset = Some(self.applied.end_offset);
        }
    }

    /// Whether an undo has ended since the latest snapshot. Apache Kafka starts from that snapshot, and its controller exits when it
    /// replays the records of an undo.
    pub(crate) fn needs_snapshot_after_undo(&self) -> bool {
        let snapshot_end_offset = self.latest_snapshot_id().map_or(0, |id| id.end_offset);
        self.undo_end_offset.is_some_and(|offset| offset >= snapshot_end_offset)
            && undo::zookeeper_connect(&self.image).is_none()
    }

    /// Takes that snapshot, if it is needed. It blocks, so openraft must have stopped.
    pub(crate) fn snapshot_after_undo(&mut self) -> io::Result<()> {
        if !self.needs_snapshot_after_undo() {
            return Ok(());
        }
        let (image, point) = self.begin_snapshot()?;
        self.finish_snapshot(snapshot::write(&self.dir, &image, &point, &self.crash)?)
    }

    fn note_index(&mut self) {
        let Some(log_id) = self.applied.log_id else { return };
        if self.index_offsets.len() == INDEX_OFFSETS_MAX {
            self.index_offsets.pop_front();
        }
        self.index_offsets.push_back((log_id.index, self.applied.end_offset));
    }

    /// End of the derived log after a log index: exact for recent indexes, the nearest known one below otherwise.
    pub(crate) fn end_offset_at(&self, index: u64) -> i64 {
        let known = self.index_offsets.partition_point(|(known, _)| *known <= index);
        match known.checked_sub(1) {
            Some(at) => self.index_offsets[at].1,
            None => self.log.start_offset(),
        }
    }

    /// Writes down the last stable state, the log synced before it. Inside a transaction that is where it began.
    pub(crate) fn write_applied(&mut self) -> io::Result<()> {
        self.entries_since_written = 0;
        self.log.sync()?;
        self.crash.hit("applied.log-synced")?;
        if self.written == self.stable {
            return Ok(());
        }
        self.replace_applied()
    }

    /// `kedge-applied`, if there should be one.
    pub(crate) fn applied_file(&self) -> Option<PathBuf> {
        self.has_applied_file.then(|| applied_path(&self.dir))
    }

    /// Writes down the last stable state, even if that has been done.
    pub(crate) fn rewrite_applied(&mut self) -> io::Result<()> {
        self.check_open()?;
        self.log.sync()?;
        self.replace_applied()
    }

    fn replace_applied(&mut self) -> io::Result<()> {
        let file = AppliedFile {
            format: self.stable.format(),
            point: self.stable.clone(),
            sidecar: snapshot::sidecar_records(&self.image),
        };
        files::replace(&applied_path(&self.dir), &sealed::seal(&file))?;
        self.written = self.stable.clone();
        self.has_applied_file = true;
        self.note_log_id();
        self.crash.hit("applied.written")
    }

    /// Index of the last entry whose effect is on disk: written down, or covered by the newest snapshot.
    pub(crate) fn written_index(&self) -> Option<u64> {
        self.written.log_id.map(|log_id| log_id.index)
    }

    /// The last entry whose effect is on disk, if it came through the Raft log and not with a snapshot.
    pub(crate) fn written_from_log(&self) -> Option<LogId> {
        self.written
            .log_id
            .filter(|_| self.snapshots.last().is_none_or(|latest| latest.point.log_id < self.written.log_id))
    }

    /// Takes no entry any more and tells no one anything.
    pub(crate) fn close(&mut self) {
        self.closed = true;
        self.subscribers.clear();
    }

    /// What a snapshot of now would hold. Where the log ends there, a segment begins there too.
    pub(crate) fn begin_snapshot(&mut self) -> io::Result<(Arc<Image>, Point)> {
        self.check_open()?;
        self.write_applied()?;
        if self.stable.end_offset == self.log.end_offset() {
            self.log.roll()?;
        }
        self.bytes_since_snapshot = 0;
        Ok((self.image.clone(), self.stable.clone()))
    }

    /// Notes that the log or a snapshot could not be read. The image in memory has everything that they had.
    pub(crate) fn note_damage(&mut self, error: &io::Error) {
        if self.damaged_before.is_none() {
            tracing::error!(
                dir = %self.dir.display(),
                "the metadata log is damaged on disk ({error}); replacing it with a new snapshot. Check the disk"
            );
            self.damaged_before = Some(self.log.end_offset());
            self.damage_count += 1;
        }
    }

    /// Whether a snapshot has to replace damaged files.
    pub(crate) fn is_damaged(&self) -> bool {
        self.damaged_before.is_some()
    }

    /// Deletes everything before a snapshot, if that includes all the damage.
    fn drop_damaged_files(&mut self, id: OffsetAndEpoch) -> io::Result<()> {
        if self.damaged_before.is_none_or(|offset| id.end_offset < offset) {
            return Ok(());
        }
        self.log.advance_start(id.end_offset)?;
        // No segment begins at a snapshot that was taken during a transaction.
        if self.log.start_offset() < id.end_offset {
            return Ok(());
        }
        let older_count = self.snapshots.partition_point(|known| known.id() < id);
        self.snapshots.drain(..older_count).try_for_each(|older| snapshot::delete(&older))?;
        self.damaged_before = None;
        tracing::info!(id.end_offset, "replaced the damaged metadata log with a snapshot");
        Ok(())
    }

    /// Takes a written snapshot in, and deletes what the retention no longer covers.
    pub(crate) fn finish_snapshot(&mut self, snapshot: StoredSnapshot) -> io::Result<()> {
        let id = snapshot.id();
        self.snapshots.retain(|known| known.id() != snapshot.id());
        self.snapshots.push(snapshot);
        self.snapshots.sort_by_key(|snapshot| (snapshot.id(), snapshot.point.log_id));
        self.crash.hit("snapshot.written")?;
        self.drop_damaged_files(id)?;
        while self.snapshots.len() > 1 && self.size_bytes() > self.retention.retention_size_bytes_max {
            let oldest = self.snapshots.remove(0);
            self.log.advance_start(self.snapshots[0].point.end_offset)?;
            snapshot::delete(&oldest)?;
        }
        Ok(())
    }

    fn size_bytes(&self) -> u64 {
        let snapshots: u64 = self.snapshots.iter().map(|snapshot| snapshot.checkpoint_size_bytes).sum();
        self.log.size_bytes() + snapshots
    }

    /// Replaces everything by a snapshot that another voter sent. The derived log starts at its end.
    pub(crate) fn install(&mut self, received: Received) -> io::Result<()> {
        self.check_open()?;
        let snapshot = snapshot::write_received(&self.dir, &received, &self.crash)?;
        self.crash.hit("install.files-written")?;
        self.installs += 1;
        let Loaded { point, image } = received.loaded;
        self.log.start_at(point.snapshot_id())?;
        self.crash.hit("install.log-started")?;
        for old in std::mem::take(&mut self.snapshots) {
            if old.id() != snapshot.id() {
                snapshot::delete(&old)?;
            }
        }
        self.snapshots.push(snapshot);
        self.damaged_before = None;
        self.transaction = TransactionBuffer::new(point.end_offset);
        self.image = Arc::new(image);
        self.applied = point.clone();
        self.stable = point;
        self.index_offsets.clear();
        self.note_index();
        self.bytes_since_snapshot = 0;
        self.write_applied()?;
        let event = Observed::Reset { at: Position(self.stable.end_offset - 1), image: self.image.clone() };
        self.tell(event);
        Ok(())
    }

    /// The newest snapshot that observers may be given: never the empty one at offset 0.
    pub(crate) fn latest_snapshot_id(&self) -> Option<OffsetAndEpoch> {
        self.snapshots.last().map(StoredSnapshot::id).filter(|id| id.end_offset > 0)
    }

    /// The oldest one from which the log continues.
    pub(crate) fn oldest_snapshot_id(&self) -> Option<OffsetAndEpoch> {
        verdict::oldest_snapshot(self.snapshots.iter().map(StoredSnapshot::id), self.log.start_offset())
    }
}

fn read_entry_batch(entry: &MetadataEntry) -> io::Result<(BatchHeader, BatchContent)> {
    let (header, content) = read_batch(&entry.batch).map_err(invalid)?;
    if header.base_offset != entry.base_offset || header.partition_leader_epoch != entry.leader_epoch {
        let problem = "the base offset or leader epoch of its batch does not match the entry";
        return Err(invalid(CodecError::new("metadata entry", problem)));
    }
    Ok((header, content))
}

/// Replays one batch of a log on an image. Returns its header, and the voters if it lists them.
pub(crate) fn replay_batch(
    batch: &Bytes,
    transaction: &mut TransactionBuffer,
    image: &mut Image,
) -> io::Result<(BatchHeader, Option<VoterSet>)> {
    let (header, content) = read_batch(batch).map_err(invalid)?;
    let (records, voters) = match content {
        BatchContent::Data(records) => (records.into_iter().map(Record::Metadata).collect(), None),
        BatchContent::Voters(voters) => (Vec::new(), Some(voters)),
        _ => (Vec::new(), None),
    };
    let batch = CommittedBatch {
        base_offset: header.base_offset,
        last_offset: header.last_offset(),
        leader_epoch: header.partition_leader_epoch,
        records,
    };
    for complete in transaction.feed(batch).map_err(invalid)? {
        *image = replay(image, &complete.records)?;
    }
    Ok((header, voters))
}

/// Replays a log on an image from where the buffer stands; `each` sees every batch, and the image after it.
pub(crate) fn replay_from(
    log: &DerivedLog,
    transaction: &mut TransactionBuffer,
    mut image: Image,
    mut each: impl FnMut(&BatchHeader, Option<VoterSet>, &Image) -> io::Result<()>,
) -> io::Result<Image> {
    log.for_each_batch(transaction.next_offset()..log.end_offset(), |_, batch| {
        let (header, voters) = replay_batch(&batch, transaction, &mut image)?;
        each(&header, voters, &image)
    })?;
    Ok(image)
}

/// The image with these facts of Kedge's own in place of those it has.
pub(crate) fn with_sidecar(mut image: Image, sidecar: Vec<SidecarRecord>) -> io::Result<Image> {
    image.sidecar = Default::default();
    replay(&image, &sidecar.into_iter().map(Record::Sidecar).collect::<Vec<_>>())
}

pub(crate) fn read_applied(dir: &Path) -> io::Result<Option<AppliedFile>> {
    let Some(bytes) = files::read_optional(&applied_path(dir))? else { return Ok(None) };
    match sealed::open::<AppliedFile>(APPLIED, &bytes) {
        Ok(file) if POINT_FORMATS.contains(&file.format) => file.point.validate().map(|()| Some(file)).map_err(invalid),
        Ok(file) => Err(invalid(CodecError::new(APPLIED, format!("unknown format {}", file.format)))),
        Err(error) => {
            // It only saves work: the latest snapshot and the Raft log hold everything.
            tracing::warn!(%error, "cannot read the file {APPLIED}; starting from the latest snapshot instead");
            Ok(None)
        }
    }
}

/// Committed records that do not replay mean that this node and the one that proposed them differ: nothing can go on.
fn replay(image: &Image, records: &[Record]) -> io::Result<Image> {
    image.with_records(records).map_err(invalid)
}

/// The state with records that have not been proposed yet.
pub(crate) struct Scratch {
    /// One for all units: an image that is kept for each would have each copy its topic.
    delta: Delta,
    /// What it has taken, to make it anew after a unit that fitted in part.
    replayed: Vec<CompleteRecords>,
    transaction: TransactionBuffer,
    pub(crate) next_offset: i64,
}

impl Scratch {
    /// The level that record versions follow.
    pub(crate) fn metadata_version(&self) -> MetadataVersion {
        self.delta.image().features.metadata_version_or_latest()
    }

    /// Tries a unit; it then counts for the units after it. An error leaves the scratch as it was.
    pub(crate) fn try_unit(&mut self, leader_epoch: i32, records: &[Record]) -> Result<(), String> {
        let batch = CommittedBatch::new(self.next_offset, leader_epoch, records.to_vec());
        let before = self.transaction.clone();
        let next_offset = batch.last_offset + 1;
        let complete = self.transaction.feed(batch).map_err(|error| error.to_string())?;
        if let Err(error) = self.delta.replay_all(complete.iter().flat_map(|complete| &complete.records)) {
            let replayed: Vec<Record> = self.replayed.drain(..).flat_map(|complete| complete.records).collect();
            self.delta = Delta::new(&replay(self.delta.base(), &replayed).expect("they did fit"));
            self.transaction = before;
            return Err(error.to_string());
        }
        self.replayed.extend(complete);
        self.next_offset = next_offset;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{
        TopicId,
        records::{MetadataRecord, PartitionRecord, TopicRecord},
    };

    use super::*;

    const TOPIC_ID: TopicId = TopicId::from_bytes([7; 16]);

    fn partition(topic_id: TopicId, partition_id: i32) -> Record {
        MetadataRecord::Partition(PartitionRecord { topic_id, partition_id, ..PartitionRecord::default() }).into()
    }

    /// An election is a unit for each partition, and each copied all partitions of its topic.
    #[test]
    fn units_share_one_copy_of_a_topic_and_one_that_fails_leaves_nothing() {
        let delta = Delta::new(&Image::empty(Dialect::kraft(MetadataVersion::LATEST)));
        let mut scratch =
            Scratch { delta, replayed: Vec::new(), transaction: TransactionBuffer::new(0), next_offset: 0 };
        let topic = TopicRecord { name: "t".to_owned(), topic_id: TOPIC_ID };
        scratch.try_unit(1, &[MetadataRecord::Topic(topic).into()]).unwrap();
        let place = |scratch: &Scratch| Arc::as_ptr(&scratch.delta.image().topics.by_id[&TOPIC_ID]);
        let first = place(&scratch);
        scratch.try_unit(1, &[partition(TOPIC_ID, 0)]).unwrap();
        assert_eq!(place(&scratch), first);
        for partition_id in [1, 2] {
            scratch.try_unit(1, &[partition(TOPIC_ID, 9), partition(TopicId::ONE, 0)]).unwrap_err();
            scratch.try_unit(1, &[partition(TOPIC_ID, partition_id)]).unwrap();
        }
        assert!(scratch.delta.image().topics.by_id[&TOPIC_ID].partitions.keys().eq(&[0, 1, 2]));
    }
}
