//! The wire form of the requests that a Kedge voter sends in Kafka's Raft protocol.
//!
//! In a dynamic quorum, they name the directories of both voters and the leader's endpoint (KIP-853). Static voters need neither, so except
//! for a pre-vote, they use the earlier versions, which Apache Kafka 3.7 serves too.

use std::time::Duration;

use bytes::Bytes;
use kedge_controller_shell::api::quorum::METADATA_TOPIC;
use kedge_metadata_state::{BrokerId, voters::VoterEndpoint};
use kedge_metadata_store::{LeaderAndEpoch, MetadataFetch, OffsetAndEpoch, handover::Candidacy};
use kedge_net::client::{ClientError, NodeConnection};
use kedge_protocol::{
    ErrorCode, Uuid,
    messages::{
        BeginQuorumEpochRequest, EndQuorumEpochRequest, FetchRequest, FetchResponse, FetchSnapshotRequest,
        FetchSnapshotResponse, VoteRequest, VoteResponse, begin_quorum_epoch_request, end_quorum_epoch_request,
        fetch_request, fetch_snapshot_request, vote_request,
    },
    wire::Records,
};
use kedge_raft::{KafkaBody, KafkaRequest, KafkaResponse, SnapshotChunk, Target, limits::FETCH_SIZE_BYTES_MAX};

/// The first version with `ReplicaState`.
const FETCH_VERSION: i16 = 15;
/// The first version with `ReplicaDirectoryId`.
const DYNAMIC_FETCH_VERSION: i16 = 17;
/// The first version of Vote with `PreVote`.
const PRE_VOTE_VERSION: i16 = 2;

/// The identity of the voter that sends the requests.
pub(super) struct Sender {
    pub(super) node_id: BrokerId,
    pub(super) cluster_id: String,
    pub(super) directory_id: Uuid,
    pub(super) endpoint: Option<VoterEndpoint>,
}

/// Returns the only partition of a response, or its top-level error.
fn only<P>(error_code: i16, mut partitions: impl Iterator<Item = P>) -> Result<P, ClientError> {
    if error_code != ErrorCode::NONE.0 {
        return Err(ClientError::Protocol(ErrorCode(error_code).name().to_owned()));
    }
    partitions.next().ok_or_else(|| ClientError::Protocol("the response lacks the metadata partition".to_owned()))
}

fn response(leader_id: BrokerId, leader_epoch: i32, body: KafkaBody) -> KafkaResponse {
    let leader = LeaderAndEpoch { leader_id: (leader_id >= 0).then_some(leader_id), leader_epoch };
    KafkaResponse { leader, leader_address: None, body }
}

fn bytes_of(records: Option<Records>) -> Bytes {
    match records {
        Some(Records::Bytes(bytes)) => bytes,
        Some(Records::External { .. }) | None => Bytes::new(),
    }
}

fn fetched(fetched: FetchResponse) -> Result<KafkaResponse, ClientError> {
    let partition = only(fetched.error_code, fetched.responses.into_iter().flat_map(|topic| topic.partitions))?;
    let diverging = partition.diverging_epoch;
    let snapshot = partition.snapshot_id;
    let body = if partition.error_code != ErrorCode::NONE.0 {
        KafkaBody::Code(ErrorCode(partition.error_code))
    } else if diverging.epoch >= 0 {
        KafkaBody::Diverging(OffsetAndEpoch { end_offset: diverging.end_offset, leader_epoch: diverging.epoch })
    } else if snapshot.epoch >= 0 {
        KafkaBody::Snapshot(OffsetAndEpoch { end_offset: snapshot.end_offset, leader_epoch: snapshot.epoch })
    } else {
        KafkaBody::Records { records: bytes_of(partition.records), high_watermark: partition.high_watermark }
    };
    let leader = partition.current_leader;
    let endpoint = fetched.node_endpoints.into_iter().find(|endpoint| endpoint.node_id == leader.leader_id);
    let leader_address = endpoint.and_then(|endpoint| Some((endpoint.host, u16::try_from(endpoint.port).ok()?)));
    Ok(KafkaResponse { leader_address, ..response(leader.leader_id, leader.leader_epoch, body) })
}

fn fetched_snapshot(fetched: FetchSnapshotResponse) -> Result<KafkaResponse, ClientError> {
    let partition = only(fetched.error_code, fetched.topics.into_iter().flat_map(|topic| topic.partitions))?;
    let body = match (ErrorCode(partition.error_code), u64::try_from(partition.size)) {
        (ErrorCode::NONE, Ok(size_bytes)) => {
            KafkaBody::SnapshotChunk(SnapshotChunk { size_bytes, bytes: bytes_of(partition.unaligned_records) })
        }
        (error, _) => KafkaBody::Code(error),
    };
    Ok(response(partition.current_leader.leader_id, partition.current_leader.leader_epoch, body))
}

fn voted(voted: VoteResponse) -> Result<KafkaResponse, ClientError> {
    let partition = only(voted.error_code, voted.topics.into_iter().flat_map(|topic| topic.partitions))?;
    let body = match ErrorCode(partition.error_code) {
        ErrorCode::NONE if partition.vote_granted => KafkaBody::VoteGranted,
        error => KafkaBody::Code(error),
    };
    Ok(response(partition.leader_id, partition.leader_epoch, body))
}

impl Sender {
    pub(super) async fn send(
        &self,
        connection: &mut NodeConnection,
        target: &Target,
        request: KafkaRequest,
        timeout: Duration,
    ) -> Result<KafkaResponse, ClientError> {
        let is_dynamic = target.directory_id.is_some();
        let version = i16::from(is_dynamic);
        // Zero and −1 stand for any. The earlier versions leave these fields out.
        let voter = target.directory_id.map_or((-1, Uuid::ZERO), |directory_id| (target.peer.node_id, directory_id));
        match request {
            KafkaRequest::Fetch(ask) => {
                let version = if is_dynamic { DYNAMIC_FETCH_VERSION } else { FETCH_VERSION };
                fetched(connection.call(version, &self.fetch(ask), timeout).await?)
            }
            KafkaRequest::FetchSnapshot { epoch, snapshot_id, position } => fetched_snapshot(
                connection.call(version, &self.fetch_snapshot(epoch, snapshot_id, position), timeout).await?,
            ),
            KafkaRequest::Vote(candidacy) => {
                let version = if candidacy.is_pre_vote { PRE_VOTE_VERSION } else { version };
                voted(connection.call(version, &self.vote(voter, candidacy), timeout).await?)
            }
            KafkaRequest::BeginEpoch { epoch } => {
                let begun = connection.call(version, &self.begin_epoch(voter, epoch), timeout).await?;
                let partition = only(begun.error_code, begun.topics.into_iter().flat_map(|topic| topic.partitions))?;
                Ok(response(
                    partition.leader_id,
                    partition.leader_epoch,
                    KafkaBody::Code(ErrorCode(partition.error_code)),
                ))
            }
            KafkaRequest::EndEpoch { epoch, successor_id } => {
                let ended = connection.call(version, &self.end_epoch(epoch, successor_id), timeout).await?;
                let partition = only(ended.error_code, ended.topics.into_iter().flat_map(|topic| topic.partitions))?;
                Ok(response(
                    partition.leader_id,
                    partition.leader_epoch,
                    KafkaBody::Code(ErrorCode(partition.error_code)),
                ))
            }
        }
    }

    fn fetch(&self, ask: MetadataFetch) -> FetchRequest {
        let partition = fetch_request::FetchPartition {
            current_leader_epoch: ask.current_leader_epoch,
            fetch_offset: ask.fetch_offset,
            last_fetched_epoch: ask.last_fetched_epoch,
            replica_directory_id: self.directory_id,
            ..Default::default()
        };
        FetchRequest {
            cluster_id: Some(self.cluster_id.clone()),
            replica_state: fetch_request::ReplicaState { replica_id: self.node_id, replica_epoch: -1 },
            max_wait_ms: ask.max_wait_ms,
            max_bytes: FETCH_SIZE_BYTES_MAX as i32,
            topics: vec![fetch_request::FetchTopic {
                topic_id: Uuid::ONE,
                partitions: vec![partition],
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    fn fetch_snapshot(&self, epoch: i32, id: OffsetAndEpoch, position: i64) -> FetchSnapshotRequest {
        let partition = fetch_snapshot_request::PartitionSnapshot {
            current_leader_epoch: epoch,
            snapshot_id: fetch_snapshot_request::SnapshotId { end_offset: id.end_offset, epoch: id.leader_epoch },
            position,
            replica_directory_id: self.directory_id,
            ..Default::default()
        };
        FetchSnapshotRequest {
            cluster_id: Some(self.cluster_id.clone()),
            replica_id: self.node_id,
            max_bytes: FETCH_SIZE_BYTES_MAX as i32,
            topics: vec![fetch_snapshot_request::TopicSnapshot {
                name: METADATA_TOPIC.to_owned(),
                partitions: vec![partition],
            }],
        }
    }

    fn vote(&self, (voter_id, voter_directory_id): (BrokerId, Uuid), candidacy: Candidacy) -> VoteRequest {
        let partition = vote_request::PartitionData {
            candidate_epoch: candidacy.epoch,
            candidate_id: candidacy.candidate_id,
            last_offset_epoch: candidacy.log_end.leader_epoch,
            last_offset: candidacy.log_end.end_offset,
            pre_vote: candidacy.is_pre_vote,
            candidate_directory_id: self.directory_id,
            voter_directory_id,
            ..Default::default()
        };
        let topic = vote_request::TopicData { topic_name: METADATA_TOPIC.to_owned(), partitions: vec![partition] };
        VoteRequest { cluster_id: Some(self.cluster_id.clone()), voter_id, topics: vec![topic] }
    }

    fn begin_epoch(
        &self,
        (voter_id, voter_directory_id): (BrokerId, Uuid),
        leader_epoch: i32,
    ) -> BeginQuorumEpochRequest {
        let partition = begin_quorum_epoch_request::PartitionData {
            leader_id: self.node_id,
            leader_epoch,
            voter_directory_id,
            ..Default::default()
        };
        let topic = begin_quorum_epoch_request::TopicData {
            topic_name: METADATA_TOPIC.to_owned(),
            partitions: vec![partition],
        };
        let endpoint = |VoterEndpoint { listener_name: name, host, port }| begin_quorum_epoch_request::LeaderEndpoint {
            name,
            host,
            port,
        };
        let leader_endpoints = self.endpoint.iter().cloned().map(endpoint).collect();
        BeginQuorumEpochRequest {
            cluster_id: Some(self.cluster_id.clone()),
            voter_id,
            topics: vec![topic],
            leader_endpoints,
        }
    }

    fn end_epoch(&self, leader_epoch: i32, successor_id: BrokerId) -> EndQuorumEpochRequest {
        let partition = end_quorum_epoch_request::PartitionData {
            leader_id: self.node_id,
            leader_epoch,
            preferred_successors: vec![successor_id],
            preferred_candidates: vec![end_quorum_epoch_request::ReplicaInfo {
                candidate_id: successor_id,
                candidate_directory_id: Uuid::ZERO,
            }],
            ..Default::default()
        };
        let topic =
            end_quorum_epoch_request::TopicData { topic_name: METADATA_TOPIC.to_owned(), partitions: vec![partition] };
        let endpoint = |VoterEndpoint { listener_name: name, host, port }| end_quorum_epoch_request::LeaderEndpoint {
            name,
            host,
            port,
        };
        let leader_endpoints = self.endpoint.iter().cloned().map(endpoint).collect();
        EndQuorumEpochRequest { cluster_id: Some(self.cluster_id.clone()), topics: vec![topic], leader_endpoints }
    }
}
