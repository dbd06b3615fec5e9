//! The result of applying committed entries: the metadata log, the image, the open transaction and the snapshots. Everything here happens
//! under one lock, which is held for short file writes and never across an await.
//!
//! # What it guarantees
//!
//! Voters that have applied the same entries have the same bytes at the same offsets of `__cluster_metadata-0`, and the same image. A
//! broker can therefore fetch from one leader, and continue with the next. The image never shows a part of a metadata transaction. After a
//! crash, the voter returns to a state that it has had, and the Raft log brings it forward to the same bytes.
//!
//! # Why that holds
//!
//! The proposer encodes the batch, with its offsets, epoch and timestamp, and applying only copies it. Whether an entry is appended or
//! refused depends on the entry, its term, the end of the log and whether a seal came before it ([`MetadataEntry::effect`]), and these are
//! equal on all voters. A committed entry that cannot be decoded or replayed stops the voter. Skipping it would leave this voter with other
//! metadata than the rest.
//!
//! The metadata log is not synced for each entry, because the Raft log already has it. From time to time, [`Core::write_applied`] syncs the
//! log and then stores in `kedge-applied` what Kafka's files cannot say: the Raft log ID, the membership and the sidecar. [`Core::open`]
//! starts from that file, or from the newest snapshot if the file is unusable ([`can_restart_from`]), and cuts the metadata log there.
//! openraft purges only entries that a snapshot covers, so it can apply the rest again in both cases.
//!
//! Only a *stable* state is stored, in that file or in a snapshot: one outside a transaction and before a seal. The records of an open
//! transaction wait in memory, and a restart from its middle would lose them. A restart from after a seal would forget the seal, and append
//! entries that the other voters have refused.
//!
//! # What depends on the order
//!
//! A snapshot is on disk before the log that it replaces is deleted, whether this voter has taken it ([`Core::finish_snapshot`]) or
//! received it ([`Core::install`]). In the other order, a crash would leave a log that starts after its newest snapshot, and the voter
//! could not start. The older snapshots are deleted last, so a crash can leave some that end before the log starts.
//! [`verdict::oldest_snapshot`] ignores those.
//!
//! # What it assumes
//!
//! [`Core::open`] cuts whatever lies beyond the stored state. That is right only if Kedge wrote it, so [`crate::foreign`] has to examine
//! the directory first. Until the Raft log has been replayed, a restarted voter is behind its earlier self. Brokers do not see that,
//! because only an established leader serves the log ([`crate::leadership`]).
//!
//! `tests/it/crash.rs` stops a voter at each crash point of this module, damages the derived files, and compares the bytes with the other
//! voters'.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use kedge_files::names::APPLIED;
use kedge_metadata_state::{
    Dialect, Era, Image, MetadataVersion, SidecarRecord,
    loader::{CommittedBatch, CompleteRecords, TransactionBuffer},
    undo,
};
use kedge_metadata_store::{Observed, OffsetAndEpoch, Position};
use kedge_protocol::batch::BatchHeader;
use openraft::{EntryPayload, RaftLogId};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use crate::{
    checksummed,
    codec::{CodecError, invalid},
    crash_points::CrashPoints,
    derived::DerivedLog,
    entry::{Applied, BatchContent, Effect, MetadataEntry, UnrecordedVoters, merge, read_batch},
    files,
    limits::{APPLIED_INTERVAL_BYTES, APPLIED_INTERVAL_ENTRIES, INDEX_OFFSETS_MAX},
    members::Members,
    other_logs::{SendersLog, StoredLogId},
    replay::{replay, replay_from, with_sidecar},
    scratch::Scratch,
    snapshot::{self, LoadedSnapshot, POINT_FORMATS, Point, ReceivedSnapshot, StoredSnapshot},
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
    /// The terms that this process has led. It has proposed their entries itself.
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
    /// A seal has been applied. That is never stored, so a restart applies it again.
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

/// Whether a restart begins at the point in `kedge-applied`, and not at the newest snapshot.
///
/// The file has no image, which has to be rebuilt from the snapshot and the batches after it. So the file must not be older than the
/// snapshot, as it is after a crash during an installation, and the log must reach both points with their leader epochs. A log that does
/// not has been damaged, or is the one that the snapshot was to replace.
fn can_restart_from(applied: &Point, snapshot: &Point, log: &DerivedLog) -> bool {
    applied.log_id >= snapshot.log_id && log.reaches(snapshot.snapshot_id()) && log.reaches(applied.snapshot_id())
}

impl Core {
    /// Opens a node's `__cluster_metadata-0`, and restores the image and the log to the last stored state: the newer of `kedge-applied` and
    /// the latest snapshot. The rest of the log is cut, and is applied again from the Raft log.
    pub(crate) fn open(dir: &Path, retention: Retention, crash: CrashPoints) -> io::Result<Core> {
        files::create_dir(dir)?;
        let listed = snapshot::list(dir)?;
        let base = match listed.snapshots.last() {
            Some(latest) => snapshot::load(latest)?,
            None => {
                LoadedSnapshot { point: Point::default(), image: Image::empty(Dialect::kraft(MetadataVersion::LATEST)) }
            }
        };
        let mut log = DerivedLog::open(dir, retention.segment_size_bytes_max, base.point.snapshot_id())?;
        if log.start_offset() > base.point.end_offset {
            let (start, end) = (log.start_offset(), base.point.end_offset);
            let problem = format!(
                "a snapshot is missing: the metadata log starts at offset {start}, but the newest snapshot ends at {end}"
            );
            return Err(io::Error::new(io::ErrorKind::InvalidData, problem));
        }
        let snapshots = listed.delete_incomplete()?;
        log.repair()?;
        let applied_file = read_applied(dir)?.filter(|file| can_restart_from(&file.point, &base.point, &log));
        let target = applied_file.as_ref().map_or(&base.point, |file| &file.point).clone();
        if !log.reaches(base.point.snapshot_id()) {
            log.start_at(base.point.snapshot_id())?;
        }
        log.truncate_to(target.end_offset)?;
        // An interrupted change to passive mode can have left uncommitted batches in the log. The cut is synced, so that they cannot come
        // back after a power loss.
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
        // New voters and a new ID of the log are stored at once, so that a restarted voter knows them before it has replayed anything. With
        // voters, the file also has a format that versions without dynamic quorums refuse.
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
            self.make_visible(complete, own)?;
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

    /// Applies the records of a batch, or of a whole transaction, to the image.
    fn make_visible(&mut self, complete: CompleteRecords, own: bool) -> io::Result<()> {
        if complete.records.is_empty() {
            return Ok(());
        }
        self.image = Arc::new(replay(&self.image, &complete.records)?);
        self.notify(Observed::Batch { at: Position(complete.last_offset), records: complete.records, own });
        Ok(())
    }

    /// Sends an event to every subscriber.
    pub(crate) fn notify(&mut self, event: Observed) {
        self.subscribers.retain(|subscriber| subscriber.send(event.clone()).is_ok());
    }

    /// Returns the visible image and its position. The subscriber gets every event after that position.
    pub(crate) fn subscribe(&mut self, subscriber: mpsc::UnboundedSender<Observed>) -> (Arc<Image>, Position) {
        self.subscribers.push(subscriber);
        (self.image.clone(), Position(self.stable.end_offset - 1))
    }

    /// A scratch copy to try records on before they are proposed.
    pub(crate) fn scratch(&self) -> Scratch {
        Scratch::new(&self.image, self.transaction.clone(), self.log.end_offset())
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

    /// Syncs the log, and then stores the last stable state. Inside a transaction, that is the state before its beginning.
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

    /// Stores the last stable state, even if the file should have it already.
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
        files::replace(&applied_path(&self.dir), &checksummed::encode(&file))?;
        self.written = self.stable.clone();
        self.has_applied_file = true;
        self.note_log_id();
        self.crash.hit("applied.written")
    }

    /// The index of the last entry whose effect is on disk, in `kedge-applied` or in the newest snapshot.
    pub(crate) fn written_index(&self) -> Option<u64> {
        self.written.log_id.map(|log_id| log_id.index)
    }

    /// The last entry whose effect is on disk, if it came through the Raft log and not with a snapshot.
    pub(crate) fn written_from_log(&self) -> Option<LogId> {
        self.written
            .log_id
            .filter(|_| self.snapshots.last().is_none_or(|latest| latest.point.log_id < self.written.log_id))
    }

    /// From here on, no entry is applied and no subscriber gets an event.
    pub(crate) fn close(&mut self) {
        self.closed = true;
        self.subscribers.clear();
    }

    /// The content of a snapshot of the last stable state. If the log ends there, a new segment begins there, so that the older ones can be
    /// deleted later.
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

    /// Adds a snapshot whose files have been written, and deletes what the retention no longer covers.
    pub(crate) fn finish_snapshot(&mut self, snapshot: StoredSnapshot) -> io::Result<()> {
        let id = snapshot.id();
        self.snapshots.retain(|known| known.id() != snapshot.id());
        self.snapshots.push(snapshot);
        self.snapshots.sort_by_key(StoredSnapshot::id);
        self.crash.hit("snapshot.written")?;
        self.drop_damaged_files(id)?;
        while self.is_oldest_snapshot_expired() {
            let oldest = self.snapshots.remove(0);
            self.log.advance_start(self.snapshots[0].point.end_offset)?;
            snapshot::delete(&oldest)?;
        }
        Ok(())
    }

    /// Whether retention deletes the oldest snapshot, and the segments before the next one. The newest snapshot stays whatever its size,
    /// because it is the only copy of the entries that the Raft log has purged.
    fn is_oldest_snapshot_expired(&self) -> bool {
        let snapshots_bytes: u64 = self.snapshots.iter().map(|snapshot| snapshot.checkpoint_size_bytes).sum();
        self.snapshots.len() > 1 && self.log.size_bytes() + snapshots_bytes > self.retention.retention_size_bytes_max
    }

    /// Replaces everything by a snapshot that another voter sent. The derived log starts at its end.
    pub(crate) fn install(&mut self, received: ReceivedSnapshot) -> io::Result<()> {
        self.check_open()?;
        let snapshot = snapshot::write_received(&self.dir, &received, &self.crash)?;
        self.crash.hit("install.files-written")?;
        self.installs += 1;
        let LoadedSnapshot { point, image } = received.loaded;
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
        self.notify(event);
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

pub(crate) fn read_applied(dir: &Path) -> io::Result<Option<AppliedFile>> {
    let Some(bytes) = files::read_optional(&applied_path(dir))? else { return Ok(None) };
    match checksummed::decode::<AppliedFile>(APPLIED, &bytes) {
        Ok(file) if POINT_FORMATS.contains(&file.format) => file.point.validate().map(|()| Some(file)).map_err(invalid),
        Ok(file) => Err(invalid(CodecError::new(APPLIED, format!("unknown format {}", file.format)))),
        Err(error) => {
            // The file only saves work. The latest snapshot and the Raft log have everything that it says.
            tracing::warn!(%error, "cannot read the file {APPLIED}; starting from the latest snapshot instead");
            Ok(None)
        }
    }
}
