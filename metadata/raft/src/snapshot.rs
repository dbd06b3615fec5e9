//! Snapshots. Each has two files: `<end offset>-<leader epoch>.checkpoint` in Kafka's format (KIP-630), and its *companion* with the
//! extension `.kedge`.
//!
//! The checkpoint is what observers fetch: a SnapshotHeader control batch, data batches and a SnapshotFooter control batch, with offsets
//! from 0. The companion has what Kafka has no place for: the Raft log ID and the membership that the snapshot stands for, the sidecar, and
//! the previous ISRs. A snapshot is taken only at the end of a batch outside a metadata transaction. Its files are the same on every node,
//! except that a node may know less of the lineage.
//!
//! # What it guarantees
//!
//! A snapshot replaces entries that the Raft log then purges, so it must be complete or not exist at all. Each file is synced under a
//! temporary name and then renamed. The companion is written last, and has the size and the CRC32C of the checkpoint, so its rename is the
//! moment at which the snapshot exists. [`load`], [`pack`] and [`unpack`] verify both files, so damage on one voter's disk does not spread
//! to another.
//!
//! The order matters most beside Apache Kafka's files. A crash after the first file leaves a checkpoint that is valid by itself, which
//! Apache Kafka can use and which Kedge deletes ([`SnapshotFiles::delete_incomplete`]). A companion that came first could be paired with a
//! checkpoint that Apache Kafka wrote for the same offset, and the voter would fail on the checksum at every start. [`delete`] removes the
//! companion first, so an interrupted deletion looks like an interrupted write.
//!
//! Startup does not fall back to an older snapshot if the newest is damaged, because the Raft log may no longer have the entries between
//! them. [`crate::scrub`] looks for such damage while the image is still in memory. [`crate::core`] says when a snapshot may replace the
//! log.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use bytes::{BufMut, Bytes};
use kedge_files::names::{SNAPSHOT_COMPANION, SNAPSHOT_COMPANION_EXTENSION};
use kedge_metadata_state::{
    Dialect, Image, Lineage, MetadataVersion, Record, SidecarRecord, image::StoredPreviousIsr, voters::VoterSet,
};
use kedge_metadata_store::OffsetAndEpoch;
use kedge_protocol::batch::{BatchBuilder, ControlType};
use serde::{Deserialize, Serialize};

use crate::{
    checksummed,
    codec::{CodecError, Reader, invalid, put_bytes},
    control,
    crash_points::CrashPoints,
    entry::{BatchContent, encode_frame, read_batch},
    files,
    limits::{ENTRY_SIZE_BYTES_MAX, SNAPSHOT_BATCH_RECORDS_MAX},
    types::{LogId, SnapshotMeta, StoredMembership},
    validation,
};

/// A node's state at the end of a batch outside a transaction, without the image.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Point {
    /// The last Raft entry it includes.
    pub(crate) log_id: Option<LogId>,
    /// The last membership.
    pub(crate) membership: StoredMembership,
    /// End of the derived log.
    pub(crate) end_offset: i64,
    /// Leader epoch of the record before that end; 0 without records.
    pub(crate) leader_epoch: i32,
    /// Timestamp of the last batch, in milliseconds.
    pub(crate) timestamp_ms: i64,
    /// The last VotersRecord. None in a static quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) voters: Option<VoterSet>,
    /// Older versions and passive voters drop it.
    #[serde(default, skip_serializing_if = "Lineage::is_empty")]
    pub(crate) lineage: Lineage,
}

/// The formats of the files that contain a [`Point`]. Versions without dynamic quorums refuse the second.
pub(crate) const POINT_FORMATS: [u32; 2] = [1, 2];

impl Point {
    /// The format of a file that contains it.
    pub(crate) fn format(&self) -> u32 {
        POINT_FORMATS[usize::from(self.voters.is_some())]
    }

    /// Checks one that comes from a file or from another voter.
    pub(crate) fn validate(&self) -> Result<(), CodecError> {
        if self.end_offset < 0 || self.leader_epoch < 0 {
            let problem = format!("it ends at offset {} in leader epoch {}", self.end_offset, self.leader_epoch);
            return Err(CodecError::new("snapshot", problem));
        }
        validation::snapshot_position(self.log_id, &self.membership)
    }

    /// The id of a snapshot cut here.
    pub(crate) fn snapshot_id(&self) -> OffsetAndEpoch {
        OffsetAndEpoch { end_offset: self.end_offset, leader_epoch: self.leader_epoch }
    }
}

/// The document of a `.kedge` file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Companion {
    format: u32,
    point: Point,
    sidecar: Vec<SidecarRecord>,
    /// Older versions ignore them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    previous_isrs: Vec<StoredPreviousIsr>,
    checkpoint_size_bytes: u64,
    checkpoint_crc32c: u32,
}

impl Companion {
    /// The image in its `.checkpoint`. The voters there are those of its point.
    fn image(&self, checkpoint: &Bytes) -> Result<Image, CodecError> {
        let (records, _) = read_records(checkpoint)?;
        let mut image = image_of(records, &self.sidecar)?;
        image.topics.restore_previous_isrs(&self.previous_isrs);
        Ok(image)
    }
}

/// A snapshot on disk.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct StoredSnapshot {
    pub(crate) point: Point,
    pub(crate) checkpoint: PathBuf,
    pub(crate) checkpoint_size_bytes: u64,
}

impl StoredSnapshot {
    pub(crate) fn id(&self) -> OffsetAndEpoch {
        self.point.snapshot_id()
    }

    /// How openraft knows it.
    pub(crate) fn meta(&self) -> SnapshotMeta {
        let index = self.point.log_id.map_or(0, |log_id| log_id.index);
        SnapshotMeta {
            last_log_id: self.point.log_id,
            last_membership: self.point.membership.clone(),
            snapshot_id: format!("{}-{}-{index}", self.point.end_offset, self.point.leader_epoch),
        }
    }
}

/// A snapshot's content.
pub(crate) struct LoadedSnapshot {
    pub(crate) point: Point,
    pub(crate) image: Image,
}

fn stem(id: OffsetAndEpoch) -> String {
    format!("{:020}-{:010}", id.end_offset, id.leader_epoch)
}

/// The `.checkpoint` file of a snapshot.
pub(crate) fn checkpoint_path(dir: &Path, id: OffsetAndEpoch) -> PathBuf {
    dir.join(format!("{}.checkpoint", stem(id)))
}

/// The id in a snapshot's file name.
pub(crate) fn id_of(path: &Path) -> Option<OffsetAndEpoch> {
    let (end_offset, leader_epoch) = path.file_stem()?.to_str()?.split_once('-')?;
    Some(OffsetAndEpoch { end_offset: end_offset.parse().ok()?, leader_epoch: leader_epoch.parse().ok()? })
}

/// The first batch of a `.checkpoint`, and the offset after it.
pub(crate) fn header_batch(point: &Point) -> (Bytes, i64) {
    let mut batch = BatchBuilder::new(0).partition_leader_epoch(point.leader_epoch).control();
    batch.append_control(
        point.timestamp_ms,
        ControlType::SnapshotHeader,
        &control::snapshot_header(point.timestamp_ms),
    );
    if let Some(voters) = &point.voters {
        control::append_kraft_version(&mut batch, point.timestamp_ms);
        control::append_voters(&mut batch, point.timestamp_ms, voters);
    }
    let next_offset = batch.records_count().into();
    (batch.build(), next_offset)
}

/// The last batch of a `.checkpoint`.
pub(crate) fn footer_batch(point: &Point, offset: i64) -> Bytes {
    let mut batch = BatchBuilder::new(offset).partition_leader_epoch(point.leader_epoch).control();
    batch.append_control(point.timestamp_ms, ControlType::SnapshotFooter, &control::snapshot_footer());
    batch.build()
}

/// The bytes of a `.checkpoint`: a pure function of the image and the point.
pub(crate) fn checkpoint_bytes(image: &Image, point: &Point) -> Result<Vec<u8>, CodecError> {
    let metadata_version = image.features.metadata_version_or_default();
    let (header, mut offset) = header_batch(point);
    let mut bytes = header.to_vec();
    let mut batch = BatchBuilder::new(offset).partition_leader_epoch(point.leader_epoch);
    let mut frame = Vec::new();
    for record in image.records() {
        let Record::Metadata(metadata) = record else { continue };
        frame.clear();
        encode_frame(&metadata, metadata_version, &mut frame).map_err(|error| CodecError::new("snapshot", error))?;
        if batch.records_count() as usize >= SNAPSHOT_BATCH_RECORDS_MAX
            || (batch.records_count() > 0 && batch.size_bytes() + frame.len() > ENTRY_SIZE_BYTES_MAX)
        {
            let full =
                std::mem::replace(&mut batch, BatchBuilder::new(offset).partition_leader_epoch(point.leader_epoch));
            bytes.put(full.build());
        }
        batch.append(point.timestamp_ms, None, Some(&frame), &[]);
        offset += 1;
    }
    if batch.records_count() > 0 {
        bytes.put(batch.build());
    }
    bytes.put(footer_batch(point, offset));
    Ok(bytes)
}

/// Reads a `.checkpoint` that has no companion, whoever wrote it. Returns its voters too, if the quorum is dynamic.
pub(crate) fn read_checkpoint(
    bytes: &Bytes,
    sidecar: &[SidecarRecord],
) -> Result<(Image, Option<VoterSet>), CodecError> {
    let (records, voters) = read_records(bytes)?;
    Ok((image_of(records, sidecar)?, voters))
}

/// The metadata records and the voters in a `.checkpoint`.
pub(crate) fn read_records(bytes: &Bytes) -> Result<(Vec<Record>, Option<VoterSet>), CodecError> {
    let mut records = Vec::new();
    let mut voters = None;
    let mut rest = bytes.clone();
    let mut last_was_control = true;
    while !rest.is_empty() {
        let size_bytes = kedge_protocol::batch::BatchHeader::parse(&rest)
            .map_err(|error| CodecError::new("snapshot", error))?
            .size_bytes();
        if rest.len() < size_bytes {
            return Err(CodecError::new("snapshot", "ends inside a batch"));
        }
        let (_, content) = read_batch(&rest.split_to(size_bytes))?;
        last_was_control = !matches!(content, BatchContent::Data(_));
        match content {
            BatchContent::Data(batch) => records.extend(batch.into_iter().map(Record::Metadata)),
            BatchContent::Voters(listed) => voters = Some(listed),
            BatchContent::LeaderChange(_) | BatchContent::OtherControl => {}
        }
    }
    if bytes.is_empty() || !last_was_control {
        return Err(CodecError::new("snapshot", "has no footer"));
    }
    Ok((records, voters))
}

fn image_of(mut records: Vec<Record>, sidecar: &[SidecarRecord]) -> Result<Image, CodecError> {
    records.extend(sidecar.iter().cloned().map(Record::Sidecar));
    Image::from_records(Dialect::kraft(MetadataVersion::LATEST), records)
        .map_err(|error| CodecError::new("snapshot", error))
}

/// The sidecar's part of an image, as records.
pub(crate) fn sidecar_records(image: &Image) -> Vec<SidecarRecord> {
    let sidecar_of = |record| match record {
        Record::Sidecar(sidecar) => Some(sidecar),
        Record::Metadata(_) => None,
    };
    let mut only_sidecar = Image::empty(image.dialect);
    only_sidecar.sidecar = image.sidecar.clone();
    only_sidecar.records().into_iter().filter_map(sidecar_of).collect()
}

/// Writes a snapshot's two files.
pub(crate) fn write(dir: &Path, image: &Image, point: &Point, crash: &CrashPoints) -> io::Result<StoredSnapshot> {
    let checkpoint = checkpoint_bytes(image, point).map_err(invalid)?;
    write_files(dir, point, image, &checkpoint, crash)
}

fn write_files(
    dir: &Path,
    point: &Point,
    image: &Image,
    checkpoint: &[u8],
    crash: &CrashPoints,
) -> io::Result<StoredSnapshot> {
    let stem = stem(point.snapshot_id());
    let companion = Companion {
        format: point.format(),
        point: point.clone(),
        sidecar: sidecar_records(image),
        previous_isrs: image.topics.previous_isrs(),
        checkpoint_size_bytes: checkpoint.len() as u64,
        checkpoint_crc32c: crc32c::crc32c(checkpoint),
    };
    let path = checkpoint_path(dir, point.snapshot_id());
    files::replace(&path, checkpoint)?;
    crash.hit("snapshot.checkpoint-written")?;
    files::replace(&dir.join(format!("{stem}{SNAPSHOT_COMPANION}")), &checksummed::encode(&companion))?;
    Ok(StoredSnapshot { point: point.clone(), checkpoint: path, checkpoint_size_bytes: checkpoint.len() as u64 })
}

/// The snapshot files in a directory.
#[derive(Debug, Default)]
pub(crate) struct SnapshotFiles {
    /// Whole ones, oldest first.
    pub(crate) snapshots: Vec<StoredSnapshot>,
    /// Checkpoints without a companion: half done by a crash, or written by Apache Kafka.
    pub(crate) lone_checkpoints: Vec<PathBuf>,
    /// Files that were being written, and companions of checkpoints that Apache Kafka has deleted.
    leftovers: Vec<PathBuf>,
}

/// The voters that the directory was formatted with: see [`crate::initial_voters`].
pub(crate) fn read_initial_voters(dir: &Path) -> io::Result<Option<VoterSet>> {
    let Some(bytes) = files::read_optional(&checkpoint_path(dir, OffsetAndEpoch::default()))? else { return Ok(None) };
    Ok(read_records(&bytes.into()).map_err(invalid)?.1)
}

/// Looks at a directory and changes nothing.
pub(crate) fn list(dir: &Path) -> io::Result<SnapshotFiles> {
    let mut listed = SnapshotFiles::default();
    // A format has written it. It is no snapshot of the log, and must survive until the quorum has been formed.
    let initial = checkpoint_path(dir, OffsetAndEpoch::default());
    for file in fs::read_dir(dir)? {
        let path = file?.path();
        let (companion, checkpoint) =
            (path.with_extension(SNAPSHOT_COMPANION_EXTENSION), path.with_extension("checkpoint"));
        match path.extension().and_then(|extension| extension.to_str()) {
            Some("checkpoint") if path == initial => {}
            Some("checkpoint") if !companion.exists() => listed.lone_checkpoints.push(path),
            Some(SNAPSHOT_COMPANION_EXTENSION) if checkpoint.exists() => {
                let Companion { point, checkpoint_size_bytes, .. } = read_companion(&path)?;
                listed.snapshots.push(StoredSnapshot { point, checkpoint, checkpoint_size_bytes });
            }
            Some(SNAPSHOT_COMPANION_EXTENSION | "tmp") => listed.leftovers.push(path),
            _ => {}
        }
    }
    listed.snapshots.sort_by_key(StoredSnapshot::id);
    Ok(listed)
}

impl SnapshotFiles {
    /// Deletes the files that belong to no complete snapshot, and returns the complete ones. [`crate::foreign`] must have found that they
    /// are not Apache Kafka's.
    pub(crate) fn delete_incomplete(self) -> io::Result<Vec<StoredSnapshot>> {
        self.lone_checkpoints.iter().chain(&self.leftovers).try_for_each(fs::remove_file)?;
        Ok(self.snapshots)
    }
}

fn read_companion(path: &Path) -> io::Result<Companion> {
    parse_companion(path, &fs::read(path)?)
}

fn parse_companion(path: &Path, content: &[u8]) -> io::Result<Companion> {
    let companion: Companion = checksummed::decode("snapshot companion", content)
        .map_err(|error| invalid(CodecError::new("snapshot companion", format!("{}: {error}", path.display()))))?;
    if !POINT_FORMATS.contains(&companion.format) {
        let problem = format!("{}: unknown format {}", path.display(), companion.format);
        return Err(invalid(CodecError::new("snapshot companion", problem)));
    }
    companion.point.validate().map_err(invalid)?;
    Ok(companion)
}

/// The lineage up to a `.checkpoint`. It is empty unless an intact companion has it.
pub(crate) fn read_lineage(checkpoint: &Path) -> Lineage {
    read_companion(&checkpoint.with_extension(SNAPSHOT_COMPANION_EXTENSION))
        .map(|it| it.point.lineage)
        .unwrap_or_default()
}

pub(crate) fn read_sidecar(snapshot: &StoredSnapshot) -> io::Result<Vec<SidecarRecord>> {
    Ok(read_companion(&snapshot.checkpoint.with_extension(SNAPSHOT_COMPANION_EXTENSION))?.sidecar)
}

fn read_verified(snapshot: &StoredSnapshot) -> io::Result<(Companion, Bytes)> {
    let companion = read_companion(&snapshot.checkpoint.with_extension(SNAPSHOT_COMPANION_EXTENSION))?;
    let checkpoint = Bytes::from(fs::read(&snapshot.checkpoint)?);
    verify(&companion, &checkpoint).map_err(invalid)?;
    Ok((companion, checkpoint))
}

fn verify(companion: &Companion, checkpoint: &Bytes) -> Result<(), CodecError> {
    if checkpoint.len() as u64 != companion.checkpoint_size_bytes
        || crc32c::crc32c(checkpoint) != companion.checkpoint_crc32c
    {
        return Err(CodecError::new("snapshot", "the checkpoint file does not match its companion file"));
    }
    Ok(())
}

/// Checks a snapshot's files against their checksums.
pub(crate) fn check(snapshot: &StoredSnapshot) -> io::Result<()> {
    read_verified(snapshot).map(drop)
}

/// Checks the content of a `.kedge` file.
pub(crate) fn check_companion(path: &Path, content: &[u8]) -> io::Result<()> {
    parse_companion(path, content).map(drop)
}

/// Checks the content of a `.checkpoint` against its companion. If that is damaged, the snapshot has to be replaced anyway.
pub(crate) fn check_checkpoint(path: &Path, content: &Bytes) -> io::Result<()> {
    match read_companion(&path.with_extension(SNAPSHOT_COMPANION_EXTENSION)) {
        Ok(companion) => verify(&companion, content).map_err(invalid),
        Err(error) if is_damage(&error) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Whether an error from reading a snapshot is due to its files, and not, for example, to the limit on open files.
pub(crate) fn is_damage(error: &io::Error) -> bool {
    const EIO: i32 = 5;
    matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof | io::ErrorKind::NotFound)
        || error.raw_os_error() == Some(EIO)
}

/// Loads a snapshot.
pub(crate) fn load(snapshot: &StoredSnapshot) -> io::Result<LoadedSnapshot> {
    let (companion, checkpoint) = read_verified(snapshot)?;
    let image = companion.image(&checkpoint).map_err(invalid)?;
    Ok(LoadedSnapshot { point: companion.point, image })
}

/// Deletes a snapshot, its `.kedge` file first.
pub(crate) fn delete(snapshot: &StoredSnapshot) -> io::Result<()> {
    files::remove_optional(&snapshot.checkpoint.with_extension(SNAPSHOT_COMPANION_EXTENSION))?;
    files::remove_optional(&snapshot.checkpoint)
}

/// What is sent to another voter: both files, each after its length.
pub(crate) fn pack(snapshot: &StoredSnapshot) -> io::Result<Vec<u8>> {
    let (companion, checkpoint) = read_verified(snapshot)?;
    let mut packed = Vec::with_capacity(checkpoint.len() + 1024);
    put_bytes(&mut packed, &checksummed::encode(&companion));
    put_bytes(&mut packed, &checkpoint);
    Ok(packed)
}

/// A snapshot from another voter, verified and not yet written.
pub(crate) struct ReceivedSnapshot {
    pub(crate) loaded: LoadedSnapshot,
    checkpoint: Bytes,
}

/// Reads and verifies what [`pack`] made.
pub(crate) fn unpack(packed: Bytes) -> Result<ReceivedSnapshot, CodecError> {
    let mut reader = Reader(packed);
    let companion: Companion = checksummed::decode("snapshot companion", &reader.bytes("snapshot companion")?)?;
    let checkpoint = reader.bytes("snapshot checkpoint")?;
    reader.end("snapshot")?;
    companion.point.validate()?;
    verify(&companion, &checkpoint)?;
    let image = companion.image(&checkpoint)?;
    Ok(ReceivedSnapshot { loaded: LoadedSnapshot { point: companion.point, image }, checkpoint })
}

/// Writes a received snapshot's files.
pub(crate) fn write_received(
    dir: &Path,
    received: &ReceivedSnapshot,
    crash: &CrashPoints,
) -> io::Result<StoredSnapshot> {
    write_files(dir, &received.loaded.point, &received.loaded.image, &received.checkpoint, crash)
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{
        Uuid,
        records::{MetadataRecord, PartitionChangeRecord, PartitionRecord, TopicRecord},
    };

    use super::*;

    #[test]
    fn the_last_full_isr_survives_a_snapshot_and_its_transfer() {
        let topic_id = Uuid::from_bytes([7; 16]);
        let records: [MetadataRecord; 3] = [
            TopicRecord { name: "orders".to_owned(), topic_id }.into(),
            PartitionRecord {
                topic_id,
                partition_id: 0,
                directories: vec![Uuid::default(); 3],
                replicas: vec![1, 2, 3],
                isr: vec![1, 3],
                leader: 1,
                ..Default::default()
            }
            .into(),
            PartitionChangeRecord { topic_id, partition_id: 0, isr: Some(vec![1]), ..Default::default() }.into(),
        ];
        let image = image_of(records.map(Record::Metadata).into(), &[]).unwrap();
        let [leader, follower] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let crash = CrashPoints::default();
        let written = write(leader.path(), &image, &Point::default(), &crash).unwrap();
        let received = unpack(pack(&written).unwrap().into()).unwrap();
        let loaded = load(&write_received(follower.path(), &received, &crash).unwrap()).unwrap();
        assert_eq!(loaded.image.topics.partition(&topic_id, 0).unwrap().last_full_isr(), Some(vec![1, 3]));
    }
}
