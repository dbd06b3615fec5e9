//! What one role of a node knows about the cluster, and its format in files and responses. No I/O.
//!
//! ```text
//! kedge-metadata-backup 1\n
//! the CRC32C of all that follows, as 8 hexadecimal digits\n
//! a JSON array with an object for each role\n
//! the metadata of each role that has any, as a snapshot in Kafka's format
//! ```
//!
//! The first line ends with 2 if any metadata lacks its [secrets](crate::secrets). A reader that knows nothing of this rejects that format.

use bytes::Bytes;
use kedge_metadata_state::{
    BrokerId, Era, Fingerprint, Image, Lineage, MetadataLogId, PartitionId, Record, SidecarRecord, TimestampMs, TopicId,
};
use kedge_metadata_store::OffsetAndEpoch;
use kedge_raft::{CodecError, initial_log, recovery::StoredMetadata};
use serde::{Deserialize, Serialize};

use super::secrets::Withheld;

const NAME: &str = "kedge-metadata-backup ";
const FORMAT_COMPLETE: u32 = 1;
const FORMAT_WITHOUT_SECRETS: u32 = 2;

/// What a controller or a broker knows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Backup {
    pub cluster_id: String,
    pub node_id: BrokerId,
    pub created_ms: TimestampMs,
    pub metadata: Option<Metadata>,
    pub broker: Option<BrokerState>,
    /// The node was running, and its quorum had a leader.
    pub has_leader: bool,
    /// The version of the command that has written the file. Kedge 0.2.0 does not write it, and a node does not send it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kedge_version: Option<String>,
}

/// The metadata at one offset. A recovery compares many of these, and decodes few.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Metadata {
    pub log_id: Option<MetadataLogId>,
    pub end_offset: i64,
    pub leader_epoch: i32,
    /// See [`StoredMetadata::leader_epochs`]. Only Kedge 0.2.0 reads them.
    leader_epochs: Vec<(i32, i64)>,
    /// Kedge 0.2.0 writes neither this nor the lineage.
    #[serde(default)]
    era: Option<Era>,
    #[serde(default)]
    pub lineage: Lineage,
    pub is_dynamic: bool,
    pub topics_count: usize,
    pub fingerprint: Fingerprint,
    pub sidecar: Vec<SidecarRecord>,
    /// None if the snapshot is complete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub withheld: Option<Withheld>,
    snapshot_size_bytes: usize,
    #[serde(skip)]
    snapshot: Bytes,
}

/// What a broker has besides its metadata.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct BrokerState {
    pub is_running: bool,
    /// It takes its metadata from a ZooKeeper controller.
    pub is_on_zookeeper: bool,
    /// The listener on which it was asked.
    pub listener_name: Option<String>,
    pub replicas: Vec<Replica>,
}

/// A partition's log on one broker.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Replica {
    pub topic: String,
    /// As Kafka prints it.
    pub topic_id: Option<String>,
    pub partition: PartitionId,
    /// The latest leader epoch, or -1.
    pub last_epoch: i32,
    pub end_offset: i64,
    /// Its topic may have been created after the broker's metadata was stored.
    pub may_be_new: bool,
}

impl Backup {
    /// The secrets that its metadata lacks.
    pub fn withheld(&self) -> Option<&Withheld> {
        self.metadata.as_ref()?.withheld.as_ref()
    }
}

impl Replica {
    pub fn topic_id(&self) -> Option<TopicId> {
        self.topic_id.as_ref()?.parse().ok()
    }
}

/// Why bytes are no usable backup.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum BackupError {
    #[error("the file is empty")]
    Empty,
    #[error("this is not a metadata backup. If it is compressed, unpack it first")]
    NoBackup,
    #[error("the backup has a format that this version of Kedge does not know")]
    UnknownFormat,
    #[error("the backup is damaged: {0}")]
    Damaged(String),
}

const TRUNCATED_HEADER: &str = "it is truncated within its header";

pub(crate) fn damaged(problem: impl ToString) -> BackupError {
    BackupError::Damaged(problem.to_string())
}

impl Metadata {
    pub fn new(stored: &StoredMetadata) -> Result<Metadata, CodecError> {
        let snapshot = initial_log::encode(&stored.image, stored.end.leader_epoch, 0)?;
        Ok(Metadata {
            log_id: stored.image.features.metadata_log_id.clone(),
            end_offset: stored.end.end_offset,
            leader_epoch: stored.end.leader_epoch,
            leader_epochs: stored.leader_epochs.clone(),
            era: Some(Era::of(&stored.image, stored.end.leader_epoch)),
            lineage: stored.lineage.clone(),
            is_dynamic: stored.is_dynamic,
            topics_count: stored.image.topics.by_id.len(),
            fingerprint: Fingerprint::of(&stored.image),
            sidecar: stored.sidecar(),
            withheld: None,
            snapshot_size_bytes: snapshot.len(),
            snapshot,
        })
    }

    /// The metadata at a later offset of the same era.
    pub(crate) fn continued(&self, image: Image, end_offset: i64) -> Result<Metadata, CodecError> {
        let end = OffsetAndEpoch { end_offset, leader_epoch: self.leader_epoch };
        let Metadata { log_id, leader_epochs, era, lineage, is_dynamic, .. } = self.clone();
        let stored = StoredMetadata { image, end, leader_epochs, lineage, is_dynamic };
        Ok(Metadata { log_id, era, ..Metadata::new(&stored)? })
    }

    pub fn image(&self) -> Result<Image, BackupError> {
        let sidecar = self.sidecar.iter().cloned().map(Record::Sidecar);
        initial_log::decode(&self.snapshot).map_err(damaged)?.with_records(sidecar).map_err(damaged)
    }

    /// Orders the states of a log and its successors, as an election does.
    pub fn position(&self) -> (i32, i64) {
        OffsetAndEpoch { end_offset: self.end_offset, leader_epoch: self.leader_epoch }.election_order()
    }

    /// See [`MetadataLogId::origin`].
    pub fn origin(&self) -> Option<&str> {
        self.log_id.as_ref().map(MetadataLogId::origin)
    }

    /// Whether it can come from the log with this origin. A log without an ID can be any.
    pub fn may_have_origin(&self, origin: Option<&str>) -> bool {
        self.origin().zip(origin).is_none_or(|(own, other)| own == other)
    }

    pub fn is_just_recovered(&self) -> bool {
        self.log_id.as_ref().is_some_and(|id| id.is_just_recovered(self.end_offset))
    }

    /// The era in which it ends.
    pub(crate) fn era(&self) -> Result<Era, BackupError> {
        self.era.map_or_else(|| Ok(Era::of(&self.image()?, self.leader_epoch)), Ok)
    }

    /// Only what orders it among other copies, which is small. It has no [image](Metadata::image).
    pub fn into_history(self) -> Result<Metadata, BackupError> {
        let era = Some(self.era()?);
        Ok(Metadata { era, snapshot: Bytes::new(), fingerprint: Fingerprint::default(), ..self })
    }
}

pub fn encode(backups: &[Backup]) -> Vec<u8> {
    let mut body = serde_json::to_vec(backups).expect("a backup has string keys only");
    body.push(b'\n');
    for metadata in backups.iter().filter_map(|backup| backup.metadata.as_ref()) {
        body.extend_from_slice(&metadata.snapshot);
    }
    [format!("{NAME}{}\n{}\n", format_version(backups), checksum(&body)).as_bytes(), &body].concat()
}

/// The number in the first line.
pub(crate) fn format_version(backups: &[Backup]) -> u32 {
    if backups.iter().all(|backup| backup.withheld().is_none()) { FORMAT_COMPLETE } else { FORMAT_WITHOUT_SECRETS }
}

fn checksum(body: &[u8]) -> String {
    format!("{:08x}", crc32c::crc32c(body))
}

/// Checks the first bytes of a file, which may be anything and of any size.
pub fn check_start(bytes: &[u8]) -> Result<(), BackupError> {
    match bytes {
        [] => Err(BackupError::Empty),
        _ if bytes.starts_with(NAME.as_bytes()) => Ok(()),
        _ if NAME.as_bytes().starts_with(bytes) => Err(damaged(TRUNCATED_HEADER)),
        _ => Err(BackupError::NoBackup),
    }
}

pub fn decode(mut bytes: Bytes) -> Result<Vec<Backup>, BackupError> {
    check_start(&bytes)?;
    let whole = bytes.clone();
    match String::from_utf8_lossy(&take_line(&mut bytes)?[NAME.len()..]) {
        format if format.ends_with('\r') => {
            return Err(damaged("its line endings were converted; copy it as a binary file"));
        }
        format => match format.parse() {
            Ok(FORMAT_COMPLETE | FORMAT_WITHOUT_SECRETS) => {}
            Ok(_) => return Err(BackupError::UnknownFormat),
            Err(_) => return Err(damaged("its first line has no format version")),
        },
    }
    if take_line(&mut bytes)? != checksum(&bytes) {
        return Err(cause_of_wrong_checksum(&whole));
    }
    let mut backups: Vec<Backup> = serde_json::from_slice(&take_line(&mut bytes)?).map_err(damaged)?;
    for metadata in backups.iter_mut().filter_map(|backup| backup.metadata.as_mut()) {
        if metadata.snapshot_size_bytes > bytes.len() {
            return Err(damaged("it is incomplete"));
        }
        metadata.snapshot = bytes.split_to(metadata.snapshot_size_bytes);
    }
    Ok(backups)
}

fn cause_of_wrong_checksum(bytes: &Bytes) -> BackupError {
    let size = bytes.len();
    match declared_size(bytes) {
        Ok(declared) if declared > size => damaged(format!("it is truncated, and has {size} of its {declared} bytes")),
        Ok(declared) if declared < size => damaged(format!("it has {size} bytes instead of {declared}")),
        Err(truncated) if truncated == damaged(TRUNCATED_HEADER) => truncated,
        _ => damaged("its content has changed, because its checksum does not match"),
    }
}

/// The size of the backup with which `bytes` begin, according to its header.
fn declared_size(bytes: &Bytes) -> Result<usize, BackupError> {
    let mut rest = bytes.clone();
    let [_name, _checksum, json] = [(); 3].map(|()| take_line(&mut rest));
    let backups: Vec<Backup> = serde_json::from_slice(&json?).map_err(damaged)?;
    let snapshots = backups.iter().filter_map(|backup| backup.metadata.as_ref());
    Ok(snapshots.fold(bytes.len() - rest.len(), |sum, metadata| sum.saturating_add(metadata.snapshot_size_bytes)))
}

/// The size of the backup with which `bytes` begin. If that is unclear, all bytes count, and [`decode`] names the damage.
pub(crate) fn size_at_start(bytes: &Bytes) -> usize {
    declared_size(bytes).unwrap_or(usize::MAX).min(bytes.len())
}

pub(crate) fn take_line(bytes: &mut Bytes) -> Result<Bytes, BackupError> {
    let size_bytes = bytes.iter().position(|byte| *byte == b'\n').ok_or_else(|| damaged(TRUNCATED_HEADER))?;
    Ok(bytes.split_to(size_bytes + 1).slice(..size_bytes))
}
