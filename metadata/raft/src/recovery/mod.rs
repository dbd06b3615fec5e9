//! What `kedge metadata-quorum recover` and `reset-controller` do in the directory of a stopped voter. `kedge_recovery::choice` decides
//! which metadata survives, and has the argument for a recovery as a whole.
//!
//! # What it guarantees
//!
//! A voter never starts on a log that is half replaced, nothing of its former log is deleted, and an interrupted command can be repeated
//! with the same sources.
//!
//! [`replace`] first creates the file `kedge-replacing`. While it exists, the voter does not start. It then moves every other file to a new
//! directory `kedge-replaced-TIME`, writes the new log, and renames the file last. Without the file, a crash could leave a directory that
//! looks empty, whose voter might help to form a new quorum, or one with only a part of its log, which it would vote with.
//!
//! The file holds the caller's backup of the former log. A repeated command can no longer read that log from the directory, and would
//! otherwise lack what may be the newest copy of the metadata.
//!
//! A recovered log is what a follower has after it has installed a snapshot, so the ordinary startup and elections apply to it. A voter
//! that is reset gets no log. It is marked as a newcomer that never forms a quorum, because it has lost its votes and acknowledgements as
//! if it had lost its disk.
//!
//! The caller has to keep the voter stopped. `a_recovery_that_is_interrupted_at_each_step_can_be_repeated` in `tests/it/recovery.rs` stops
//! the replacement at each crash point.

mod read;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use kedge_files::names::{FORMER_LOG_BACKUP, REPLACED_DIR_PREFIX, REPLACING};
use kedge_metadata_state::{Image, TimestampMs, voters::VoterSet};
use kedge_metadata_store::{OffsetAndEpoch, handover::Election};
use openraft::Membership;

pub use self::read::{StoredMetadata, read};
use crate::{
    config::{METADATA_LOG_DIR, RaftNodeConfig},
    derived::DerivedLog,
    files, newcomer,
    quorum_state::{Access, QuorumState},
    snapshot::{self, Point},
    types::{Member, StoredMembership, Vote, kafka_node_id, log_id, raft_node_id, term_of},
    wal,
};

/// The content of a recovered log.
pub struct RecoveredLog<'a> {
    /// The metadata, with the new ID of the log.
    pub image: &'a Image,
    /// Where the log begins.
    pub start: OffsetAndEpoch,
    /// None for a static quorum.
    pub voters: Option<VoterSet>,
}

/// Whether a replacement of the log below `metadata.log.dir` was interrupted.
pub fn is_unfinished(metadata_log_dir: &Path) -> bool {
    metadata_log_dir.join(METADATA_LOG_DIR).join(REPLACING).exists()
}

pub(crate) fn check_is_finished(dir: &Path) -> io::Result<()> {
    if dir.join(REPLACING).try_exists()? {
        return Err(io::Error::other(
            "kedge metadata-quorum recover or reset-controller has not completed. Run it again",
        ));
    }
    Ok(())
}

/// The backup that the last call of [`replace`] was given.
pub fn backup_of_former_log(metadata_log_dir: &Path) -> io::Result<Option<Vec<u8>>> {
    let name = if is_unfinished(metadata_log_dir) { REPLACING } else { FORMER_LOG_BACKUP };
    files::read_optional(&metadata_log_dir.join(METADATA_LOG_DIR).join(name))
}

/// Replaces a stopped voter's log with a recovered one, or else with an empty one that waits for a leader. Returns the directory that
/// has the former files.
pub fn replace(
    config: &RaftNodeConfig,
    backup: &[u8],
    recovered: Option<RecoveredLog<'_>>,
    now_ms: TimestampMs,
) -> io::Result<PathBuf> {
    let dir = config.dir();
    files::create_dir(&dir)?;
    // Apache Kafka creates a directory that everybody can read.
    fs::set_permissions(&dir, fs::Permissions::from_mode(files::OWNER_ONLY))?;
    files::replace(&dir.join(REPLACING), backup)?;
    config.crash_points.hit("replace.begun")?;
    let replaced = dir.join(format!("{REPLACED_DIR_PREFIX}{now_ms}"));
    move_files(config, &replaced)?;
    match recovered {
        Some(recovered) => create(config, recovered, now_ms)?,
        None => newcomer::mark_as_joining(&dir)?,
    }
    config.crash_points.hit("replace.written")?;
    fs::rename(dir.join(REPLACING), dir.join(FORMER_LOG_BACKUP))?;
    files::sync_dir(&dir)?;
    Ok(replaced)
}

fn move_files(config: &RaftNodeConfig, target: &Path) -> io::Result<()> {
    fs::create_dir(target)?;
    files::sync_dir(&config.dir())?;
    for entry in fs::read_dir(config.dir())?.collect::<io::Result<Vec<_>>>()? {
        let name = entry.file_name();
        if name != REPLACING && !name.to_string_lossy().starts_with(REPLACED_DIR_PREFIX) {
            fs::rename(entry.path(), target.join(name))?;
            config.crash_points.hit("replace.file-moved")?;
        }
    }
    files::sync_dir(target)
}

/// Writes what a follower has after it has installed a snapshot.
fn create(config: &RaftNodeConfig, recovered: RecoveredLog<'_>, timestamp_ms: TimestampMs) -> io::Result<()> {
    let RecoveredLog { image, start, voters } = recovered;
    let OffsetAndEpoch { end_offset, leader_epoch } = start;
    let dir = config.dir();
    let members: BTreeMap<u64, Member> = match &voters {
        Some(voters) => voters.iter().map(|voter| (raft_node_id(voter.id), voter.clone().into())).collect(),
        None => config.voter_ids.iter().map(|id| (raft_node_id(*id), Member::default())).collect(),
    };
    let voter_ids: BTreeSet<i32> = members.keys().copied().map(kafka_node_id).collect();
    let election = Election { epoch: leader_epoch, leader_id: None, voted_id: None };
    QuorumState::write_with_voters(config, &voter_ids, election, Access::KedgeOnly)?;

    let term = term_of(leader_epoch);
    let last_entry = Some(log_id(term, end_offset.unsigned_abs()));
    wal::create(&config.raft_log_dir(), Vote::new(term, raft_node_id(config.node_id)), last_entry, [])?;
    config.crash_points.hit("replace.raft-log-written")?;

    let membership =
        StoredMembership::new(last_entry, Membership::new(vec![members.keys().copied().collect()], members));
    let point =
        Point { log_id: last_entry, membership, end_offset, leader_epoch, timestamp_ms, voters, ..Point::default() };
    snapshot::write(&dir, image, &point, &config.crash_points)?;
    let mut log = DerivedLog::open(&dir, config.retention.segment_size_bytes_max, start)?;
    log.repair()?;
    log.start_at(start)
}
