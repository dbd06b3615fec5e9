//! The voters with which a dynamic quorum is formatted.
//!
//! They are in the snapshot at offset 0. Kedge writes nothing else there, like `kafka-storage.sh format` of Apache Kafka 3.9. That of 4.4
//! adds the cluster's first records. No leader ever serves that snapshot. The first leader copies the voters into the log.

use std::{
    io,
    path::{Path, PathBuf},
};

use kedge_metadata_state::voters::VoterSet;

use crate::{
    config::METADATA_LOG_DIR,
    files,
    snapshot::{self, Point},
};

/// The snapshot's file below `metadata.log.dir`.
pub fn path(metadata_log_dir: &Path) -> PathBuf {
    snapshot::checkpoint_path(&metadata_log_dir.join(METADATA_LOG_DIR), Point::default().snapshot_id())
}

/// Writes the snapshot below `metadata.log.dir`, durably.
pub fn write(metadata_log_dir: &Path, voters: &VoterSet, timestamp_ms: i64) -> io::Result<()> {
    let dir = metadata_log_dir.join(METADATA_LOG_DIR);
    let point = Point { timestamp_ms, voters: Some(voters.clone()), ..Point::default() };
    let (header, next_offset) = snapshot::header_batch(&point);
    let bytes = [header, snapshot::footer_batch(&point, next_offset)].concat();
    files::create_dir(&dir)?;
    files::replace(&path(metadata_log_dir), &bytes)
}

/// Reads the voters below `metadata.log.dir`. None if it was formatted without any.
pub fn read(metadata_log_dir: &Path) -> io::Result<Option<VoterSet>> {
    snapshot::read_initial_voters(&metadata_log_dir.join(METADATA_LOG_DIR))
}
