//! The metadata log with which every voter of an offline conversion starts: one snapshot, and an empty segment after it.
//!
//! It is what a follower has after it has fetched a snapshot from its leader, so all voters start with equal logs and elect a leader
//! as usual.

use std::{fs::DirBuilder, io, os::unix::fs::DirBuilderExt as _};

use bytes::Bytes;
use kedge_metadata_state::Image;
use kedge_metadata_store::{OffsetAndEpoch, handover::Election};

use crate::{
    codec::CodecError,
    config::RaftNodeConfig,
    derived::DerivedLog,
    files,
    handover::directory,
    mode_files::PassiveFile,
    quorum_state::{Access, QuorumState},
    snapshot::{self, Point},
};

/// Kafka takes a snapshot at offset 0 for the bootstrap records of a new cluster, which brokers do not fetch.
const END_OFFSET: i64 = 1;
/// The generation of a quorum that was never handed over.
const FIRST_GENERATION: i32 = 0;

/// Encodes an image as a snapshot in Kafka's format. The sidecar is left out.
pub fn encode(image: &Image, leader_epoch: i32, timestamp_ms: i64) -> Result<Bytes, CodecError> {
    let point = Point { end_offset: END_OFFSET, leader_epoch, timestamp_ms, ..Point::default() };
    snapshot::checkpoint_bytes(image, &point).map(Bytes::from)
}

/// Decodes a snapshot, as a voter does when it starts.
pub fn decode(snapshot: &Bytes) -> Result<Image, CodecError> {
    Ok(snapshot::read_checkpoint(snapshot, &[])?.0)
}

/// Creates a voter's `__cluster_metadata-0`, durably, as Apache Kafka has it. The directory must not exist. After a crash, the caller
/// must remove what is there.
pub fn create(config: &RaftNodeConfig, snapshot: &[u8], leader_epoch: i32) -> io::Result<()> {
    let dir = config.dir();
    let id = OffsetAndEpoch { end_offset: END_OFFSET, leader_epoch };
    DirBuilder::new().mode(files::OWNER_ONLY).create(&dir)?;
    files::replace(&snapshot::checkpoint_path(&dir, id), snapshot)?;
    let mut log = DerivedLog::open(&dir, config.retention.segment_size_bytes_max, id)?;
    log.repair()?;
    log.start_at(id)?;
    QuorumState::write(config, Election { epoch: leader_epoch, leader_id: None, voted_id: None }, Access::Any)?;
    files::sync_dir(&config.metadata_log_dir)
}

/// Gives the log from [`create`] a Raft log. Without one, the Kedge voters of a quorum would be passive and wait for Apache Kafka.
pub fn convert_for_kedge(config: &RaftNodeConfig) -> io::Result<()> {
    PassiveFile::default().write(&config.dir())?;
    directory::take(config, None, FIRST_GENERATION)
}
