//! The changes of a voter's directory between the two modes.
//!
//! # What it guarantees
//!
//! A crash at any point leaves the directory in one mode or the other, with the voter's epoch and with everything that it has acknowledged.
//! Apache Kafka can start on it only while its metadata log and `quorum-state` are the voter's whole state.
//!
//! # Why that holds
//!
//! The file `kedge-passive` decides the mode. While it exists, any files of openraft are leftovers. Each change first writes all that the
//! new mode needs, without harming the old one, and then creates or deletes that file. Apache Kafka ignores the file, so it also survives a
//! period in which Apache Kafka runs.
//!
//! [`leave_openraft`] appends the unapplied entries to the metadata log and syncs it, stores the epoch in `quorum-state`, and then creates
//! the file. After an earlier crash, openraft starts again and cuts the appended batches, which its Raft log still has. If the file came
//! first, a crash would leave a passive voter without entries that it has acknowledged, and it could elect a leader that lacks them. Apache
//! Kafka is admitted last, when the passive voter starts, after the Raft log has been deleted.
//!
//! [`take`] first rewrites `quorum-state` in the form that Apache Kafka refuses ([`lock_out_apache_kafka`]). It then writes the Raft log,
//! the snapshot and the generation, and deletes the file last. After an earlier crash, the voter is passive again with its log intact, and
//! has used no vote of the new generation. If the lockout came last, a crash could let Apache Kafka vote and append in a directory that
//! Kedge takes for one of openraft, and whose Raft log knows nothing of that.
//!
//! A rejoin moves the log away, which cannot be done atomically, and half a log must never vote. [`begin_rejoin`] therefore records the
//! intention in the file, and from then on every start repeats [`finish_rejoin`] before it does anything else. That marks the voter as a
//! [`newcomer`] before it moves the first file. The former log stays in `kedge-replaced` until the next rejoin.
//!
//! `a_voter_stops_at_each_point_of_a_change_of_mode` in `tests/it/handover/scenarios.rs` stops a voter between these steps. It does not
//! drop unsynced data. The real-process test `voters_lose_power_in_each_mode` does.

use std::{fs, io};

use kedge_files::names;
use kedge_metadata_state::{SidecarRecord, sidecar::MigrationPhase};
use kedge_metadata_store::handover::{Election, epoch_after_take};

use super::conversion::Conversion;
use crate::{
    config::RaftNodeConfig,
    core::applied_path,
    files,
    generation::Generation,
    mode_files::{PassiveFile, enter_generation},
    newcomer,
    openraft_voter::OpenraftVoter,
    passive::log::{CommittedImage, PassiveLog},
    quorum_state::{Access, QuorumState},
    snapshot,
    types::{Vote, epoch_of, kafka_node_id, raft_node_id, term_of},
    wal,
};

/// Of the sidecar, only the fact that the migration is finalized stays true while Apache Kafka leads.
pub(crate) fn outlasts_handover(record: &SidecarRecord) -> bool {
    matches!(record, SidecarRecord::Migration(facts) if facts.phase == MigrationPhase::Final)
}

/// Makes the directory of a stopped openraft voter a passive one. Apache Kafka can start on it once the passive voter has started.
/// Returns the metadata that was applied, unless a transaction is open.
pub(crate) fn leave_openraft(voter: &OpenraftVoter, is_sealed: bool) -> io::Result<Option<CommittedImage>> {
    let config = &voter.config;
    let mut core = voter.shared.core();
    let unapplied = voter.wal.entries_after(core.applied.log_id);
    core.append_unapplied(unapplied)?;
    config.crash_points.hit("leave.log-synced")?;
    let vote = voter.wal.vote();
    let leader_id = vote.leader_id().voted_for().filter(|_| vote.is_committed()).map(kafka_node_id);
    QuorumState::write(
        config,
        Election::after_openraft(epoch_of(vote.leader_id().term), leader_id),
        Access::KedgeOnly,
    )?;
    config.crash_points.hit("leave.vote-written")?;
    let sealed_generation = (is_sealed || core.is_sealed).then(|| voter.generation_number());
    let sidecar = snapshot::sidecar_records(&core.image).into_iter().filter(outlasts_handover).collect();
    PassiveFile { sidecar, sealed_generation, ..PassiveFile::default() }.write(&config.dir())?;
    config.crash_points.hit("leave.committed")?;
    Ok((!core.is_in_transaction()).then(|| CommittedImage { image: core.image.clone(), point: core.applied.clone() }))
}

/// Deletes what openraft has left in a passive directory.
pub(crate) fn remove_openraft_files(config: &RaftNodeConfig) -> io::Result<()> {
    let dir = config.dir();
    files::remove_optional_dir(&config.raft_log_dir())?;
    files::remove_optional(&applied_path(&dir))?;
    files::remove_optional(&dir.join(names::GENERATION))?;
    files::with_extensions(&dir, &[names::SNAPSHOT_COMPANION_EXTENSION])?.iter().try_for_each(fs::remove_file)?;
    files::sync_dir(&dir)?;
    config.crash_points.hit("passive.cleaned")
}

/// Keeps Apache Kafka off a passive directory, and returns the voter's epoch.
fn lock_out_apache_kafka(config: &RaftNodeConfig) -> io::Result<i32> {
    let election = QuorumState::read(&config.dir())?.election;
    QuorumState::write(config, election, Access::KedgeOnly)?;
    Ok(election.epoch)
}

/// A vote that grants nothing in this epoch, in which the voter may have voted already.
fn used_vote(config: &RaftNodeConfig, epoch: i32) -> Vote {
    Vote::new(term_of(epoch), raft_node_id(config.node_id))
}

/// Converts the log of a stopped passive voter: a snapshot of what is known to be committed, and a Raft log with the rest.
pub(crate) fn take(config: &RaftNodeConfig, known: Option<CommittedImage>, generation: i32) -> io::Result<()> {
    let dir = config.dir();
    let mut log = PassiveLog::read(config, known, &PassiveFile::read_existing(&dir)?.sidecar)?;
    log.image_at_end()?;
    let epoch = lock_out_apache_kafka(config)?;
    config.crash_points.hit("take.guarded")?;
    remove_openraft_files(config)?;
    log.repair()?;

    let CommittedImage { image, point } = log.committed();
    let first_voters = log.first_voters();
    let conversion = Conversion::new(&config.voter_ids, first_voters);
    let snapshot_point = (point.end_offset > 0).then(|| conversion.snapshot(point));
    let mut entries = Vec::from_iter(snapshot_point.is_none().then(|| conversion.first_entry()));
    log.segments.for_each_batch(point.end_offset..log.end().end_offset, |header, batch| {
        entries.extend(conversion.entries(header, batch, log.voters_in_batch(header)));
        Ok(())
    })?;
    let vote = used_vote(config, epoch_after_take(epoch, generation));
    wal::create(&config.raft_log_dir(), vote, snapshot_point.as_ref().and_then(|point| point.log_id), entries)?;
    config.crash_points.hit("take.raft-log-written")?;

    if let Some(point) = &snapshot_point {
        snapshot::write(&dir, image, point, &config.crash_points)?;
    }
    config.crash_points.hit("take.snapshot-written")?;
    enter_generation(&dir, Generation::new(generation, first_voters.is_some()))
}

/// Decides that a stopped passive voter joins this generation as a newcomer. [`finish_rejoin`] does the rest.
pub(crate) fn begin_rejoin(config: &RaftNodeConfig, generation: Generation) -> io::Result<()> {
    let dir = config.dir();
    lock_out_apache_kafka(config)?;
    files::remove_optional_dir(&dir.join(names::REJOIN_DIR))?;
    config.crash_points.hit("rejoin.guarded")?;
    let (rejoins, rejoins_dynamic) = (Some(generation.number), generation.is_dynamic);
    PassiveFile { rejoins, rejoins_dynamic, ..PassiveFile::read_existing(&dir)? }.write(&dir)?;
    config.crash_points.hit("rejoin.committed")
}

/// Sets the log aside, and leaves an empty Raft log that remembers the voter's epoch. It can be repeated after a crash.
pub(crate) fn finish_rejoin(config: &RaftNodeConfig, generation: Generation) -> io::Result<()> {
    let dir = config.dir();
    let replaced = dir.join(names::REJOIN_DIR);
    newcomer::mark(&dir)?;
    remove_openraft_files(config)?;
    files::create_dir(&replaced)?;
    for path in files::with_extensions(&dir, &["log", "checkpoint"])? {
        fs::rename(&path, replaced.join(path.file_name().expect("it was listed")))?;
        config.crash_points.hit("rejoin.file-moved")?;
    }
    files::sync_dir(&replaced)?;
    wal::create(&config.raft_log_dir(), used_vote(config, lock_out_apache_kafka(config)?), None, [])?;
    config.crash_points.hit("rejoin.raft-log-written")?;
    tracing::info!(former_log = %replaced.display(), "rejoining the quorum that Kedge leads, and copying its metadata");
    enter_generation(&dir, generation)
}
