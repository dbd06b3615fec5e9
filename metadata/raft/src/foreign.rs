//! A metadata log that Apache Kafka wrote, or continued where Kedge had stopped.
//!
//! # What it guarantees
//!
//! Kedge never cuts Apache Kafka's records as if they were its own leftovers. At a normal start, it cuts the metadata log back to its last
//! stored state and writes the rest again from its Raft log ([`crate::core`]). Apache Kafka's records are in no Raft log, so they would be
//! gone, and the brokers would rename the replicas of every topic in them to `-stray`. [`find`] therefore runs before anything is written,
//! and itself changes nothing.
//!
//! ```text
//! Kedge's to the end? ──yes──▶ start
//!       │ no
//!       ├─ other voters, no Raft log ──▶ a passive voter (`handover`)
//!       ├─ other voters and a Raft log ──▶ refused: that log may have changes that Apache Kafka never saw
//!       └─ one voter ──▶ the image at the log's end ─▶ vote ─▶ .checkpoint ─▶ .kedge ──▶ start
//!                                                                             from here on the log is Kedge's
//! ```
//!
//! # Whose a batch is
//!
//! A batch is Kedge's if it lies before the last stored state, or if the Raft log has one with the same offset and checksum. Its leader
//! epoch would not tell, because Apache Kafka continues from the last epoch that it finds, and may reach one that Kedge has used. A single
//! Apache Kafka voter only appends, and begins with a LeaderChange. So whenever it has run, there is a batch after Kedge's last one.
//!
//! # Taking over
//!
//! Only a single voter takes such a log over. Every complete batch on its disk is committed, and no other node can continue the log. One
//! voter of several would start a second quorum, perhaps without records that the others have committed.
//!
//! The takeover changes no byte that observers may have. It raises the vote to the highest epoch that Apache Kafka has used, and then
//! writes a snapshot at the end of the log, as if a leader had sent it. The rename of the `.kedge` file completes it. After an earlier
//! crash, Apache Kafka can start on the directory as before, and Kedge takes it over again. If the snapshot came before the vote, a crash
//! between them could let Kedge lead an epoch that Apache Kafka has already used.
//!
//! Apache Kafka does not read the Raft log. If it is started on the directory of a single voter, it needs the metadata log to be complete,
//! so `quorum-state` admits it only after a clean shutdown. `tests/it/foreign_log.rs` alternates the two programs on one directory, with a
//! crash during the takeover.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, fs, io,
    path::{Path, PathBuf},
};

use kedge_metadata_state::{
    Image, MetadataVersion, SidecarRecord,
    image::ZkMigrationState,
    loader::TransactionBuffer,
    records::{AbortTransactionRecord, MetadataRecord},
    voters::VoterSet,
};
use kedge_metadata_store::OffsetAndEpoch;
use kedge_protocol::batch::{BatchHeader, BatchIter};
use openraft::EntryPayload;

use crate::{
    codec::invalid,
    config::{RaftNodeConfig, StartError},
    core::{AppliedFile, read_applied},
    derived::DerivedLog,
    entry::{EncodedUnit, EntryBuilder},
    quorum_state::QuorumState,
    replay::{replay_from, with_sidecar},
    snapshot::{self, Point, SnapshotFiles, sidecar_records},
    types::{StoredMembership, log_id, membership_of, raft_node_id, static_membership},
    wal::{
        WalStore,
        recover::{RecoveredWal, recover},
    },
};

/// A log with records of Apache Kafka, as it was read.
pub(crate) struct ForeignLog {
    dir: PathBuf,
    log: DerivedLog,
    listed: SnapshotFiles,
    /// What Kedge knew when it stopped, if it has ever run here.
    applied: Option<AppliedFile>,
    raft: RecoveredWal,
    /// The offset after Kedge's last batch.
    since_offset: i64,
    /// The sidecar records of the entries after the last stored state.
    sidecar: Vec<SidecarRecord>,
}

impl fmt::Display for ForeignLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "has a metadata log that Apache Kafka wrote from offset {} to {}",
            self.since_offset,
            self.log.end_offset()
        )
    }
}

/// Examines a node's `__cluster_metadata-0`, and changes nothing. None if all of it is Kedge's, or it is empty.
pub(crate) fn find(dir: &Path, raft_log_dir: &Path) -> Result<Option<ForeignLog>, StartError> {
    if !dir.exists() {
        return Ok(None);
    }
    let in_dir = |source| StartError::Io { path: dir.to_owned(), source };
    let mut found = ForeignLog {
        dir: dir.to_owned(),
        log: DerivedLog::open(dir, u64::MAX, OffsetAndEpoch::default()).map_err(in_dir)?,
        listed: snapshot::list(dir).map_err(in_dir)?,
        applied: None,
        raft: RecoveredWal::default(),
        since_offset: 0,
        sidecar: Vec::new(),
    };
    // Without a Raft log, no batch counts as Kedge's.
    let has_raft_log = raft_log_dir.exists();
    if has_raft_log {
        found.applied = read_applied(dir).map_err(in_dir)?;
        found.since_offset = found.written().map_or(0, |point| point.end_offset);
        if found.since_offset < found.log.end_offset() {
            found.raft = recover(raft_log_dir)?;
            found.follow_raft_log().map_err(in_dir)?;
        }
    }
    let is_foreign =
        found.since_offset < found.log.end_offset() || (!has_raft_log && !found.listed.lone_checkpoints.is_empty());
    Ok(is_foreign.then_some(found))
}

/// Kedge cannot continue a migration from ZooKeeper that Apache Kafka began.
pub(crate) fn check_not_migrating(image: &Image) -> Result<(), String> {
    let state = image.features.zk_migration_state;
    if matches!(state, ZkMigrationState::Migration | ZkMigrationState::PreMigration) {
        let why = "is in the middle of a migration from ZooKeeper, which only Apache Kafka can complete";
        return Err(format!("the cluster {why} (ZkMigrationState {state:?})"));
    }
    Ok(())
}

/// Kedge keeps the first endpoint of each voter, and has only one controller listener.
pub(crate) fn check_listener(config: &RaftNodeConfig, voters: &VoterSet) -> Result<(), String> {
    let Some(own) = config.endpoint.as_ref().map(|endpoint| &endpoint.listener_name) else { return Ok(()) };
    match voters.iter().find(|voter| !voter.endpoint.listener_name.eq_ignore_ascii_case(own)) {
        Some(voter) => Err(format!(
            "voter {} is recorded with the listener {}, but Kedge uses only {own}. Restart each Apache Kafka controller with \
             only that one in controller.listener.names first",
            voter.id, voter.endpoint.listener_name
        )),
        None => Ok(()),
    }
}

/// Checks that no other node can continue the log.
fn check_is_alone(config: &RaftNodeConfig, state: &QuorumState, dynamic: Option<&VoterSet>) -> Result<(), String> {
    let lists = match dynamic {
        Some(voters) => vec![(voters.iter().map(|voter| voter.id).collect(), "the log")],
        None => vec![
            (config.voter_ids.clone(), "controller.quorum.voters"),
            (state.voter_ids.clone(), "its quorum-state file"),
        ],
    };
    if let Some((voter_ids, source)) = lists.iter().find(|(ids, _)| *ids != BTreeSet::from([config.node_id])) {
        let why = "Kedge continues the log of a single voter, or of a voter that kedge handover has released. \
                   Other voters could continue to use the old log";
        return Err(format!("{source} lists the voters {voter_ids:?}. {why}"));
    }
    if !config.is_voter(dynamic) {
        return Err(format!("its voter has another directory ID than {}", config.directory_id));
    }
    dynamic.map_or(Ok(()), |voters| check_listener(config, voters))
}

impl ForeignLog {
    /// Whether Kedge was the only member of its quorum when it last ran here.
    pub(crate) fn was_only_member(&self, config: &RaftNodeConfig) -> bool {
        let own = raft_node_id(config.node_id);
        self.written().is_some_and(|point| point.membership.nodes().map(|(id, _)| *id).eq([own]))
    }

    /// The last state that Kedge has stored: `kedge-applied` or the newest snapshot, whichever includes the later Raft entry. Their offsets
    /// would not decide, because entries without records leave the offset as it is.
    fn written(&self) -> Option<&Point> {
        let snapshot = self.listed.snapshots.last().map(|snapshot| &snapshot.point);
        snapshot.into_iter().chain(self.applied.as_ref().map(|file| &file.point)).max_by_key(|point| point.log_id)
    }

    /// Moves `since_offset` past the last batch that the Raft log has too.
    fn follow_raft_log(&mut self) -> io::Result<()> {
        let entries = self.raft.entries.values().filter_map(|entry| match &entry.payload {
            EntryPayload::Normal(entry) => {
                Some(((entry.base_offset, BatchHeader::parse(&entry.batch).ok()?.crc), entry))
            }
            _ => None,
        });
        let ours: BTreeMap<_, _> = entries.collect();
        let mut next_offset = self.since_offset.max(self.log.start_offset());
        while let Some(slice) = self.log.locate(next_offset, 1 << 20)? {
            for batch in BatchIter::new(&slice.read()?) {
                let header = batch.map_err(invalid)?.header;
                next_offset = header.next_offset();
                if let Some(entry) = ours.get(&(header.base_offset, header.crc)) {
                    self.since_offset = next_offset;
                    self.sidecar.extend(entry.sidecar.iter().map(|at| at.record.clone()));
                }
            }
        }
        Ok(())
    }

    /// Makes the log Kedge's own from its end on, or says why not and changes nothing.
    pub(crate) async fn take_over(mut self, raft_log_dir: &Path, config: &RaftNodeConfig) -> Result<(), StartError> {
        let quorum_state = QuorumState::read(&self.dir).map_err(|error| self.refusal(error))?;
        let (image, mut point, open_transaction) = self.read_image().map_err(|error| self.refusal(error))?;
        check_is_alone(config, &quorum_state, point.voters.as_ref()).map_err(|why| self.refusal(why))?;
        check_not_migrating(&image).map_err(|why| self.refusal(why))?;

        let dir = self.dir.clone();
        let in_dir = |source| StartError::Io { path: dir.clone(), source };
        self.log.repair().map_err(in_dir)?;
        if open_transaction {
            self.abort_transaction(&mut point).map_err(in_dir)?;
        }
        // This syncs the log, and lets retention start it at the new snapshot later.
        self.log.roll().map_err(in_dir)?;
        let wal = WalStore::open(raft_log_dir, raft_node_id(config.node_id))?;
        let term = self.raise_vote(wal, &quorum_state, &point, config.node_id).await?;
        let id = log_id(term, self.highest_raft_index() + 1);
        let membership = point.voters.as_ref().map_or_else(|| static_membership([config.node_id]), membership_of);
        (point.log_id, point.membership) = (Some(id), StoredMembership::new(Some(id), membership));
        snapshot::write(&dir, &image, &point, &config.crash_points).map_err(in_dir)?;
        tracing::info!(
            dir = %dir.display(),
            since_offset = self.since_offset,
            end_offset = point.end_offset,
            leader_epoch = point.leader_epoch,
            topics = image.topics.by_id.len(),
            "took over the metadata log that Apache Kafka wrote"
        );
        Ok(())
    }

    /// The highest index that Kedge has ever used here. The snapshot of a takeover gets the next one, so that it replaces the whole Raft
    /// log. An entry that Apache Kafka never saw could otherwise be applied after Apache Kafka's records.
    fn highest_raft_index(&self) -> u64 {
        let last_index = self.raft.entries.keys().next_back().copied();
        let stored = [self.raft.state.purged, self.written().and_then(|point| point.log_id)];
        stored.into_iter().flatten().map(|log_id| log_id.index).chain(last_index).max().unwrap_or(0)
    }

    /// The checkpoint from which the log is replayed: the one that reaches furthest, whichever program wrote it. Both write snapshots only
    /// of committed records, and Apache Kafka may have deleted the segments that an older one would need.
    fn newest_checkpoint(&self) -> Option<(OffsetAndEpoch, &PathBuf)> {
        let of_kedge = self.listed.snapshots.iter().map(|snapshot| &snapshot.checkpoint);
        let checkpoints = of_kedge.chain(&self.listed.lone_checkpoints);
        checkpoints.filter_map(|path| Some((snapshot::id_of(path)?, path))).max_by_key(|(id, _)| *id)
    }

    pub(crate) fn refusal(&self, why: impl fmt::Display) -> StartError {
        StartError::Foreign { path: self.dir.clone(), problem: format!("{self}, which cannot be taken over: {why}") }
    }

    /// The image at the end of the log, that position, and whether a transaction is open there.
    fn read_image(&self) -> io::Result<(Image, Point, bool)> {
        if self.log.is_damaged() {
            return Err(io::Error::other(
                "a segment in the middle of the log is damaged; Apache Kafka repairs the log when it starts",
            ));
        }
        let (base, (image, voters)) = match self.newest_checkpoint() {
            Some((id, path)) => (id, snapshot::read_checkpoint(&fs::read(path)?.into(), &[]).map_err(invalid)?),
            None => (
                OffsetAndEpoch::default(),
                (Image::empty(kedge_metadata_state::Dialect::kraft(MetadataVersion::LATEST)), None),
            ),
        };
        if !(self.log.start_offset()..=self.log.end_offset()).contains(&base.end_offset) {
            let problem = format!(
                "the log starts at offset {} and ends at {}, but its newest snapshot ends at {}",
                self.log.start_offset(),
                self.log.end_offset(),
                base.end_offset
            );
            return Err(io::Error::other(problem));
        }
        let mut transaction = TransactionBuffer::new(base.end_offset);
        let mut point =
            Point { end_offset: base.end_offset, leader_epoch: base.leader_epoch, voters, ..Point::default() };
        let image = replay_from(&self.log, &mut transaction, image, |header, voters, _| {
            point.end_offset = header.next_offset();
            point.leader_epoch = header.partition_leader_epoch;
            point.timestamp_ms = header.max_timestamp;
            point.voters = voters.or(point.voters.take());
            Ok(())
        })?;
        crate::passive::log::check_features(&image, point.voters.is_some())?;
        Ok((with_sidecar(image, self.known_sidecar()?)?, point, transaction.is_in_transaction()))
    }

    /// The sidecar as Kedge last knew it.
    pub(crate) fn known_sidecar(&self) -> io::Result<Vec<SidecarRecord>> {
        let mut known = match (&self.applied, self.listed.snapshots.last()) {
            (Some(file), _) if self.written() == Some(&file.point) => file.sidecar.clone(),
            (_, Some(latest)) => sidecar_records(&snapshot::load(latest)?.image),
            _ => Vec::new(),
        };
        known.extend(self.sidecar.iter().cloned());
        Ok(known)
    }

    /// Ends a transaction whose controller is gone, as the next one does in Kafka.
    fn abort_transaction(&mut self, point: &mut Point) -> io::Result<()> {
        let abort = AbortTransactionRecord { reason: Some("Controller failover".to_owned()) };
        let unit = EncodedUnit::new(MetadataVersion::LATEST, &[MetadataRecord::AbortTransaction(abort).into()]);
        let mut builder = EntryBuilder::new(point.leader_epoch, point.end_offset, point.timestamp_ms);
        builder.push(&unit.map_err(invalid)?);
        let batch = builder.build().batch;
        let header = BatchHeader::parse(&batch).map_err(invalid)?;
        point.end_offset = header.next_offset();
        self.log.append(&header, &batch)
    }

    /// Makes sure that leader epochs continue after Apache Kafka's, and returns the highest that this voter has ever seen.
    async fn raise_vote(
        &self,
        mut wal: WalStore,
        quorum_state: &QuorumState,
        point: &Point,
        node_id: i32,
    ) -> Result<u64, StartError> {
        let leader_epoch = quorum_state.election.epoch.max(point.leader_epoch);
        wal.raise_vote(leader_epoch.unsigned_abs().into(), raft_node_id(node_id))
            .await
            .map_err(|error| StartError::Raft(error.to_string()))
    }
}
