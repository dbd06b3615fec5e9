//! The Raft node as the controller's request handlers see it.

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use kedge_controller_shell::api::quorum::Quorum;
use kedge_metadata_state::{BrokerId, metadata_version::DYNAMIC_KRAFT_VERSION, voters::VoterEndpoint};
use kedge_metadata_store::{
    FetchState, FetchVerdict, MetadataFetch, OffsetAndEpoch, QuorumDescription,
    handover::{VoterRequest, VoterResponse},
    voter_change::{VoterChange, VoterChangeError},
};
use kedge_net::blocking::may_block;
use kedge_protocol::{ErrorCode, Uuid};
use kedge_raft::{MetadataLog, RaftNode};
use tracing::warn;

use super::{former_log::FormerLogBrokers, voters::Voters};

pub(crate) struct RaftQuorum {
    raft: RaftNode,
    log: MetadataLog,
    cluster_id: String,
    voters: Voters,
    own: (BrokerId, Uuid),
    former_log_brokers: FormerLogBrokers,
}

impl RaftQuorum {
    pub(crate) fn new(raft: &RaftNode, cluster_id: &str, voters: &Voters, directory_id: Uuid) -> RaftQuorum {
        RaftQuorum {
            raft: raft.clone(),
            log: raft.metadata_log().clone(),
            cluster_id: cluster_id.to_owned(),
            voters: voters.clone(),
            own: (raft.node_id(), directory_id),
            former_log_brokers: FormerLogBrokers::default(),
        }
    }
}

impl std::fmt::Debug for RaftQuorum {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RaftQuorum").field("voters", &self.voters.addresses()).finish_non_exhaustive()
    }
}

#[async_trait]
impl Quorum for RaftQuorum {
    fn fetch(&self, replica_id: BrokerId, ask: MetadataFetch, max_bytes: usize) -> (FetchVerdict, Bytes, FetchState) {
        self.log.fetch(replica_id, ask, max_bytes).unwrap_or_else(|error| {
            warn!(%error, ask.fetch_offset, "the metadata log cannot be read");
            (FetchVerdict::Error(ErrorCode::UNKNOWN_SERVER_ERROR), Bytes::new(), self.log.fetch_state())
        })
    }

    async fn wait_beyond(&self, offset: i64, time_limit: Duration) {
        self.log.wait_for_growth(offset, time_limit).await;
    }

    fn read_snapshot(
        &self,
        replica_id: BrokerId,
        current_leader_epoch: i32,
        snapshot_id: OffsetAndEpoch,
        position: i64,
        max_bytes: usize,
    ) -> (Result<(u64, Bytes), ErrorCode>, FetchState) {
        // The first chunk reads the whole snapshot, to check it.
        match may_block(|| self.log.read_snapshot(replica_id, current_leader_epoch, snapshot_id, position, max_bytes)) {
            Ok((piece, state)) => (piece.map(|chunk| (chunk.size_bytes, chunk.bytes)), state),
            Err(error) => {
                warn!(%error, ?snapshot_id, "a metadata snapshot cannot be read");
                (Err(ErrorCode::SNAPSHOT_NOT_FOUND), self.log.fetch_state())
            }
        }
    }

    async fn answer_voter(&self, request: VoterRequest) -> VoterResponse {
        self.raft.answer_voter(request).await
    }

    fn describe(&self) -> QuorumDescription {
        let mut described = self.log.describe_quorum();
        // As in Kafka, the voters of a static quorum have no directory IDs.
        let (own_id, own_directory) = self.own;
        for observer in described.observers.iter_mut().filter(|it| it.directory_id == Uuid::ZERO) {
            let fetched = self.raft.introductions().directory(observer.replica_id);
            observer.directory_id = if observer.replica_id == own_id { own_directory } else { fetched };
        }
        described
    }

    fn endpoint(&self, node_id: BrokerId) -> Option<(String, String, u16)> {
        let introduced = || self.raft.introductions().leader(node_id).map(|leader| leader.endpoint);
        let endpoint = self.voters.endpoints().remove(&node_id).or_else(introduced)?;
        Some((endpoint.listener_name, endpoint.host, endpoint.port))
    }

    fn voters(&self) -> Vec<BrokerId> {
        self.voters.endpoints().into_keys().collect()
    }

    fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    async fn awaits_registration(&self, broker_id: BrokerId, ask: MetadataFetch) -> bool {
        !self.voters().contains(&broker_id) && self.former_log_brokers.refuses(&self.log, broker_id, ask).await
    }

    fn is_dynamic(&self) -> bool {
        self.raft.is_dynamic()
    }

    fn directory_id(&self) -> Uuid {
        self.own.1
    }

    fn note_directory(&self, replica_id: BrokerId, directory_id: Uuid) {
        self.raft.introductions().note_directory(replica_id, directory_id);
    }

    fn note_leader(&self, leader_id: BrokerId, endpoint: VoterEndpoint) {
        self.raft.introductions().note_leader(leader_id, endpoint);
    }

    fn kraft_version(&self) -> i16 {
        self.log.recorded_voters().map_or(0, |_| DYNAMIC_KRAFT_VERSION)
    }

    async fn upgrade_kraft_version(&self, validate_only: bool, timeout: Duration) -> Result<(), VoterChangeError> {
        let _upgrade = self.voters.upgrades.begin(|| self.log.image())?;
        self.raft.upgrade_kraft_version(validate_only, timeout).await
    }

    async fn change_voters(&self, change: VoterChange, timeout: Duration) -> Result<(), VoterChangeError> {
        self.raft.change_voters(change, timeout).await
    }
}
