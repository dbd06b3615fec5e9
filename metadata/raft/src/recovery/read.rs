//! Reads the metadata in a `__cluster_metadata-0`, and changes nothing. The directory can be that of a Kedge voter in either mode, or of
//! any Apache Kafka node.
//!
//! A recovery needs every record that this voter may have helped to commit, and the voter cannot know which those are: a majority may have
//! had an entry before the leader could say so. [`read`] therefore goes to the end of the metadata log, and continues with the entries of
//! the Raft log, applied or not. That can include a change that was never committed. Its client was told no outcome, so keeping it is
//! allowed. An open transaction is left out.
//!
//! Unlike a start, this reads whatever it can. It falls back to an older snapshot, and stops at the first damage in a log. The result is
//! always a state at a known offset and epoch, so `kedge_recovery` can compare it with the other copies, and the damage that was noticed is
//! reported to the operator.

use std::{fs, io, path::Path};

use bytes::Bytes;
use kedge_metadata_state::{
    Dialect, Era, Image, Lineage, MetadataVersion, SidecarRecord, loader::TransactionBuffer,
    metadata_version::KRAFT_VERSION_FEATURE, records::MetadataRecord,
};
use kedge_metadata_store::OffsetAndEpoch;
use openraft::EntryPayload;

use crate::{
    codec::invalid,
    config::RaftNodeConfig,
    core::read_applied,
    derived::DerivedLog,
    entry::{BatchContent, Effect, MetadataEntry, read_batch},
    epochs::EpochTable,
    files,
    mode_files::PassiveFile,
    passive::log::check_features,
    replay::{replay_batch, with_sidecar},
    snapshot::{self, Point},
    wal::recover::recover,
};

/// The metadata at one offset of a log.
#[derive(Clone, Debug)]
pub struct StoredMetadata {
    /// It has no `kraft.version`.
    pub image: Image,
    /// The offset after the last record, and that record's epoch.
    pub end: OffsetAndEpoch,
    /// The leader epochs that led there, each with its first offset, as far back as they are known.
    pub leader_epochs: Vec<(i32, i64)>,
    /// The eras before the one in which it ends.
    pub lineage: Lineage,
    /// Whether `kraft.version` is 1.
    pub is_dynamic: bool,
}

impl StoredMetadata {
    /// From a broker's image, which has `kraft.version` as a feature.
    pub fn of_image(image: &Image, end: OffsetAndEpoch) -> StoredMetadata {
        let mut image = image.clone();
        let is_dynamic = image.features.finalized_levels.remove(KRAFT_VERSION_FEATURE).is_some();
        StoredMetadata { image, end, leader_epochs: Vec::new(), lineage: Lineage::default(), is_dynamic }
    }

    pub(crate) fn new(image: &Image, point: &Point, leader_epochs: &[(i32, i64)]) -> StoredMetadata {
        StoredMetadata {
            leader_epochs: leader_epochs.to_vec(),
            lineage: point.lineage.clone(),
            is_dynamic: point.voters.is_some(),
            ..StoredMetadata::of_image(image, point.snapshot_id())
        }
    }

    /// The sidecar of the image, as records.
    pub fn sidecar(&self) -> Vec<SidecarRecord> {
        snapshot::sidecar_records(&self.image)
    }
}

struct Replay {
    image: Image,
    /// The last end of a batch outside a transaction, and the image there.
    stable: (Point, Image),
    transaction: TransactionBuffer,
    epochs: EpochTable,
}

impl Replay {
    fn new(image: Image, point: Point) -> Replay {
        let transaction = TransactionBuffer::new(point.end_offset);
        Replay { stable: (point, image.clone()), image, transaction, epochs: EpochTable::default() }
    }

    /// Whether an entry of the Raft log comes next. Most are passed over, because the metadata log or a snapshot already has them. One of
    /// an earlier epoch is a deposed leader's, and is at this offset only by chance.
    fn is_continued_by(&self, entry: &MetadataEntry) -> bool {
        entry.base_offset == self.transaction.next_offset() && entry.leader_epoch >= self.stable.0.leader_epoch
    }

    fn apply(&mut self, batch: &Bytes) -> io::Result<()> {
        let (header, voters) = replay_batch(batch, &mut self.transaction, &mut self.image)?;
        self.epochs.assign(header.partition_leader_epoch, header.base_offset);
        let (point, image) = &mut self.stable;
        point.voters = voters.or(point.voters.take());
        if !self.transaction.is_in_transaction() {
            let next = Era::of(&self.image, header.partition_leader_epoch);
            point.lineage.note(Era::of(image, point.leader_epoch), point.end_offset, next);
            point.end_offset = header.next_offset();
            point.leader_epoch = header.partition_leader_epoch;
            image.clone_from(&self.image);
        }
        Ok(())
    }
}

/// The metadata at the end of the log, whose last records may not be committed. None if the log is empty. Damaged files that the rest
/// can do without are added to `damage`.
pub fn read(config: &RaftNodeConfig, damage: &mut Vec<String>) -> io::Result<Option<StoredMetadata>> {
    let dir = config.dir();
    if !dir.is_dir() {
        return Ok(None);
    }
    let mut replay = from_newest_snapshot(&dir, damage)?;
    let base = replay.stable.0.snapshot_id();
    let log = DerivedLog::open(&dir, u64::MAX, base)?;
    if log.is_damaged() || log.start_offset() > base.end_offset {
        damage.push(format!("{}: a part of the metadata log is damaged or missing", dir.display()));
    }
    if log.reaches(base) && log.start_offset() <= base.end_offset {
        replay.epochs = log.epochs().clone();
        log.for_each_batch(base.end_offset..log.end_offset(), |_, batch| replay.apply(&batch))?;
    }

    // The metadata log is not synced after each entry, so the Raft log can have committed records that it lacks.
    let mut entries = raft_entries(config, damage);
    drop_trailing_no_ops(&mut entries);
    for entry in &entries {
        if replay.is_continued_by(entry) {
            replay.apply(&entry.batch)?;
        }
    }

    let (point, image) = replay.stable;
    let sidecar = sidecar_at(&dir, point.end_offset, &entries).unwrap_or_else(|error| {
        damage.push(format!("{}: {error}", dir.display()));
        Vec::new()
    });
    let metadata = StoredMetadata::new(&with_sidecar(image, sidecar)?, &point, replay.epochs.starts());
    check_features(&metadata.image, metadata.is_dynamic)?;
    let features = &metadata.image.features;
    let has_records = features.metadata_version.is_some() || features.metadata_log_id.is_some();
    Ok(has_records.then_some(metadata))
}

/// Leaves out the NoOpRecords at the end of a Raft log.
///
/// The log of an idle leader often ends in one that was never committed. No other copy continues such a log, so a recovery would not know
/// which is newer, and would ask the operator about a record that changes nothing.
fn drop_trailing_no_ops(entries: &mut Vec<MetadataEntry>) {
    while entries.last().is_some_and(is_no_op) {
        entries.pop();
    }
}

fn is_no_op(entry: &MetadataEntry) -> bool {
    let Ok((_, BatchContent::Data(records))) = read_batch(&entry.batch) else { return false };
    entry.sidecar.is_empty() && records.iter().all(|record| matches!(record, MetadataRecord::NoOp(_)))
}

/// Begins at the newest checkpoint that is intact, whichever program wrote it, or at the empty log. Its companion is not needed.
fn from_newest_snapshot(dir: &Path, damage: &mut Vec<String>) -> io::Result<Replay> {
    let empty = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
    for path in files::with_extensions(dir, &["checkpoint"])?.iter().rev() {
        // The snapshot at offset 0 is written by formatting.
        let Some(OffsetAndEpoch { end_offset: end_offset @ 1.., leader_epoch }) = snapshot::id_of(path) else {
            continue;
        };
        match fs::read(path).and_then(|bytes| snapshot::read_records(&bytes.into()).map_err(invalid)) {
            Ok((records, voters)) => {
                let point = Point {
                    end_offset,
                    leader_epoch,
                    voters,
                    lineage: snapshot::read_lineage(path),
                    ..Point::default()
                };
                return Ok(Replay::new(empty.with_records(records).map_err(invalid)?, point));
            }
            Err(error) if snapshot::is_damage(&error) => damage.push(format!("{}: {error}", path.display())),
            Err(error) => return Err(error),
        }
    }
    Ok(Replay::new(empty, Point::default()))
}

/// The entries of the Raft log that can add records, up to a seal.
fn raft_entries(config: &RaftNodeConfig, damage: &mut Vec<String>) -> Vec<MetadataEntry> {
    let dir = config.raft_log_dir();
    let mut entries = Vec::new();
    if !dir.exists() {
        return entries;
    }
    let Ok(recovered) = recover(&dir) else {
        damage.push(format!("{}: the Raft log cannot be read", dir.display()));
        return entries;
    };
    for entry in recovered.entries.into_values() {
        let EntryPayload::Normal(metadata) = entry.payload else { continue };
        // The entry's own offset is passed, so only its epoch is checked here. The caller checks the offset.
        match metadata.effect(entry.log_id.leader_id.term, metadata.base_offset) {
            Effect::Append => entries.push(metadata),
            Effect::Seal => break,
            Effect::Nothing | Effect::Refuse => {}
        }
    }
    entries
}

/// The sidecar that belongs to the metadata at `end_offset`.
///
/// The metadata log has no sidecar records. They come from the latest stored state that does not lie beyond that offset, and from the Raft
/// entries after it. A later one could describe a step of the migration that the metadata does not have.
fn sidecar_at(dir: &Path, end_offset: i64, entries: &[MetadataEntry]) -> io::Result<Vec<SidecarRecord>> {
    if let Some(file) = PassiveFile::read(dir)? {
        return Ok(file.sidecar);
    }
    let mut stored = Vec::from_iter(read_applied(dir)?.map(|file| (file.point.end_offset, file.sidecar)));
    for snapshot in snapshot::list(dir)?.snapshots {
        stored.push((snapshot.point.end_offset, snapshot::read_sidecar(&snapshot)?));
    }
    let newest = stored.into_iter().filter(|(offset, _)| *offset <= end_offset).max_by_key(|(offset, _)| *offset);
    let (stored_offset, mut sidecar) = newest.unwrap_or_default();
    let later = entries.iter().filter(|entry| (stored_offset..end_offset).contains(&entry.base_offset));
    sidecar.extend(later.flat_map(|entry| &entry.sidecar).map(|at| at.record.clone()));
    Ok(sidecar)
}
