//! The metadata log as observers see it: what Fetch, FetchSnapshot and DescribeQuorum handlers need.
//!
//! A passive voter shows only the committed part of its log, and serves its log only as a temporary leader.

use std::{io, sync::Arc, time::Duration};

use bytes::Bytes;
use kedge_metadata_state::{Image, MetadataLogId, voters::VoterSet};
use kedge_metadata_store::{
    FetchState, FetchVerdict, LeaderAndEpoch, MetadataFetch, OffsetAndEpoch, QuorumDescription,
};
use kedge_protocol::ErrorCode;
use tokio::sync::watch;

use crate::{mode::Mode, openraft_voter::OpenraftVoter, recovery::StoredMetadata, verdict};

/// A piece of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotChunk {
    /// Size of the whole snapshot in bytes.
    pub size_bytes: u64,
    /// From the asked position on; may cut a batch.
    pub bytes: Bytes,
}

/// What a voter has applied.
#[derive(Clone, Debug)]
pub struct AppliedImage {
    /// The voter names a leader. It then has everything that was committed before that leader's election.
    pub has_leader: bool,
    /// The high watermark. It starts again at 0 when the voter rejoins the quorum with an empty log.
    pub end_offset: i64,
    /// See [`MetadataLog::image`].
    pub image: Arc<Image>,
}

/// See the module. Cheap to clone.
#[derive(Clone)]
pub struct MetadataLog {
    modes: watch::Receiver<Mode>,
}

impl MetadataLog {
    pub(crate) fn new(modes: watch::Receiver<Mode>) -> MetadataLog {
        MetadataLog { modes }
    }

    fn mode(&self) -> Mode {
        self.modes.borrow().clone()
    }

    fn openraft(&self) -> Option<Arc<OpenraftVoter>> {
        self.modes.borrow().openraft()
    }

    /// None until this voter has the record with the ID.
    pub fn id(&self) -> Option<MetadataLogId> {
        self.mode().log_id()
    }

    /// End of the committed log as this node has applied it.
    pub fn high_watermark(&self) -> i64 {
        self.mode().high_watermark()
    }

    /// The timestamp of the last record that this node has applied, or 0.
    pub fn last_timestamp_ms(&self) -> i64 {
        match self.mode() {
            Mode::Openraft(voter) => voter.shared.core().applied.timestamp_ms,
            Mode::Passive(voter) => voter.committed().point.timestamp_ms,
        }
    }

    /// First offset kept: 0, or the end of a snapshot.
    pub fn log_start_offset(&self) -> i64 {
        match self.mode() {
            Mode::Openraft(voter) => voter.log.log_start_offset(),
            Mode::Passive(voter) => voter.log_start_offset(),
        }
    }

    /// Who leads, as far as this node may say. A leader is named only after its first record was applied here.
    pub fn leader_and_epoch(&self) -> LeaderAndEpoch {
        self.mode().leader_and_epoch()
    }

    /// Leader epochs of the log that is served, each with its first offset, ascending. A log that starts at a snapshot begins with the
    /// epoch that covers its start.
    pub fn leader_epochs(&self) -> Vec<(i32, i64)> {
        self.openraft().map_or_else(Vec::new, |voter| voter.log.leader_epochs())
    }

    /// The image of the committed log on this node. It shows a transaction as a whole or not at all.
    pub fn image(&self) -> Arc<Image> {
        self.mode().image()
    }

    /// The image, with what says how recent it is. A change of the voter's mode cannot come between the three.
    pub fn applied(&self) -> AppliedImage {
        let mode = self.mode();
        let has_leader = mode.leader_and_epoch().leader_id.is_some();
        AppliedImage { has_leader, end_offset: mode.high_watermark(), image: mode.image() }
    }

    /// The committed metadata, for a backup.
    pub fn committed(&self) -> StoredMetadata {
        match self.mode() {
            Mode::Openraft(voter) => {
                let core = voter.shared.core();
                StoredMetadata::new(&core.image, &core.stable, core.log.epochs().starts())
            }
            Mode::Passive(voter) => {
                let committed = voter.committed();
                StoredMetadata::new(&committed.image, &committed.point, &[])
            }
        }
    }

    /// The last VotersRecord. None at `kraft.version` 0.
    pub fn recorded_voters(&self) -> Option<VoterSet> {
        match self.mode() {
            Mode::Openraft(voter) => voter.shared.core().applied.voters.clone(),
            Mode::Passive(voter) => voter.committed().point.voters,
        }
    }

    /// The newest snapshot observers may be sent to.
    pub fn latest_snapshot_id(&self) -> Option<OffsetAndEpoch> {
        self.openraft()?.log.latest_snapshot_id()
    }

    /// The state that goes beside an answer.
    pub fn fetch_state(&self) -> FetchState {
        match self.mode() {
            Mode::Openraft(voter) => voter.log.fetch_state(),
            Mode::Passive(voter) => {
                let log_start_offset = voter.log_start_offset();
                FetchState { leader: voter.leader_and_epoch(), high_watermark: -1, log_start_offset }
            }
        }
    }

    /// A passive voter's answer to a request for the leader of this epoch.
    fn not_leader(&self, current_leader_epoch: i32) -> (ErrorCode, FetchState) {
        let state = self.fetch_state();
        (verdict::not_leader_error(current_leader_epoch, state.leader.leader_epoch), state)
    }

    /// The answer to a Fetch request, with its records and the state to put beside it.
    pub fn fetch(
        &self,
        replica_id: i32,
        request: MetadataFetch,
        size_bytes_max: usize,
    ) -> io::Result<(FetchVerdict, Bytes, FetchState)> {
        if let Mode::Passive(voter) = self.mode()
            && let Some(answer) = voter.serve_fetch(replica_id, request, size_bytes_max)
        {
            return answer;
        }
        let (verdict, state) = self.fetch_verdict(request);
        if verdict != FetchVerdict::Records {
            return Ok((verdict, Bytes::new(), state));
        }
        if replica_id >= 0 {
            self.on_observer_fetch(replica_id, request.fetch_offset);
        }
        Ok((verdict, self.read(request.fetch_offset, size_bytes_max)?, state))
    }

    /// The answer to a Fetch request for the log that openraft has committed. Read the records with [`MetadataLog::read`].
    pub fn fetch_verdict(&self, request: MetadataFetch) -> (FetchVerdict, FetchState) {
        if let Some(voter) = self.openraft() {
            return voter.log.fetch_verdict(request);
        }
        let (error, state) = self.not_leader(request.current_leader_epoch);
        (FetchVerdict::Error(error), state)
    }

    /// Whole batches from the one that holds `offset` on, at least one, up to about `size_bytes_max`. Empty at the end.
    ///
    /// A batch that is damaged on disk is an error. The voter then replaces its log with a snapshot, to which observers are sent.
    pub fn read(&self, offset: i64, size_bytes_max: usize) -> io::Result<Bytes> {
        self.openraft().map_or(Ok(Bytes::new()), |voter| voter.log.read(offset, size_bytes_max))
    }

    /// Waits until the log ends past `offset`, the leader or the mode changes, or the time is over. A request parked on this answers
    /// with a fresh verdict.
    pub async fn wait_for_growth(&self, offset: i64, timeout: Duration) {
        let mut modes = self.modes.clone();
        let mode = modes.borrow_and_update().clone();
        let grown = async {
            match &mode {
                // It would return at once, and a caller that loops would keep the next mode from starting.
                Mode::Openraft(voter) if voter.leadership.stopped().is_some() => std::future::pending().await,
                Mode::Openraft(voter) => voter.log.wait_for_growth(offset).await,
                Mode::Passive(voter) => voter.wait_for_growth(offset).await,
            }
        };
        tokio::select! {
            () = grown => {}
            Ok(()) = modes.changed() => {}
            () = tokio::time::sleep(timeout) => {}
        }
    }

    /// A piece of a snapshot from `position` on, or the partition-level error, and the state to put beside either.
    pub fn read_snapshot(
        &self,
        replica_id: i32,
        current_leader_epoch: i32,
        snapshot_id: OffsetAndEpoch,
        position: i64,
        size_bytes_max: usize,
    ) -> io::Result<(Result<SnapshotChunk, ErrorCode>, FetchState)> {
        match self.mode() {
            Mode::Openraft(voter) => {
                voter.log.read_snapshot(current_leader_epoch, snapshot_id, position, size_bytes_max)
            }
            Mode::Passive(voter) => voter
                .serve_snapshot(replica_id, current_leader_epoch, snapshot_id, position, size_bytes_max)
                .unwrap_or_else(|| {
                    let (error, state) = self.not_leader(current_leader_epoch);
                    Ok((Err(error), state))
                }),
        }
    }

    /// Notes that an observer asked, for DescribeQuorum.
    pub fn on_observer_fetch(&self, replica_id: i32, fetch_offset: i64) {
        if let Some(voter) = self.openraft() {
            voter.log.on_observer_fetch(replica_id, fetch_offset);
        }
    }

    /// The quorum as this node sees it; voters' progress is known to the leader alone.
    pub fn describe_quorum(&self) -> QuorumDescription {
        match self.mode() {
            Mode::Openraft(voter) => voter.log.describe_quorum(),
            Mode::Passive(voter) => QuorumDescription {
                leader: voter.leader_and_epoch(),
                high_watermark: -1,
                voters: Vec::new(),
                observers: Vec::new(),
            },
        }
    }
}
