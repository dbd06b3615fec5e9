//! The metadata log for observers: Fetch (1), FetchSnapshot (59) and DescribeQuorum (55) on a controller listener.
//!
//! [`Quorum`] is what the handlers need of the log; `RaftQuorum` in `kedge-node` puts the Raft node behind it.

use std::{fmt::Debug, sync::Arc, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use kedge_metadata_state::{BrokerId, voters::VoterEndpoint};
use kedge_metadata_store::{
    FetchState, FetchVerdict, LeaderAndEpoch, MetadataFetch, OffsetAndEpoch, QuorumDescription, ReplicaProgress,
    handover::{VoterRequest, VoterResponse},
    voter_change::{VoterChange, VoterChangeError},
};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode, Uuid,
    messages::{
        DescribeQuorumRequest, DescribeQuorumResponse, FetchRequest, FetchResponse, FetchSnapshotRequest,
        FetchSnapshotResponse, describe_quorum_response, fetch_response, fetch_snapshot_response,
    },
    wire::Records,
};

/// Name of the metadata topic; FetchSnapshot uses the name, Fetch the id (`Uuid::ONE`).
pub const METADATA_TOPIC: &str = "__cluster_metadata";
const APACHE_SOFTWARE: &str = "apache-kafka-java ";
/// Bytes of the log in one answer, whatever the request says (Kafka ignores the request's limits, too).
const FETCH_MAX_BYTES: usize = 8 * 1024 * 1024;
/// Responses name the leader's endpoint from this version on.
const FIRST_VERSION_WITH_ENDPOINTS: i16 = 17;
/// DescribeQuorum lists nodes and directory ids from this version on.
const FIRST_VERSION_WITH_NODES: i16 = 2;
/// The older versions carry the replica id in its own field.
const FIRST_VERSION_WITH_REPLICA_STATE: i16 = 15;

/// The metadata log and quorum of this node.
#[async_trait]
pub trait Quorum: Send + Sync + Debug {
    /// Kafka's verdict on a fetch, with the records if it gives any, and the state that goes beside it. Remembers the observer's
    /// progress; `replica_id` is −1 for a tool.
    fn fetch(&self, replica_id: BrokerId, ask: MetadataFetch, max_bytes: usize) -> (FetchVerdict, Bytes, FetchState);
    /// Waits until the log ends beyond an offset or the leader changes, at most so long.
    async fn wait_beyond(&self, offset: i64, timeout: Duration);
    /// A piece of a snapshot: the whole size and the bytes at a position, or Kafka's code.
    fn read_snapshot(
        &self,
        replica_id: BrokerId,
        current_leader_epoch: i32,
        snapshot_id: OffsetAndEpoch,
        position: i64,
        max_bytes: usize,
    ) -> (Result<(u64, Bytes), ErrorCode>, FetchState);
    /// Answers a voter that speaks Kafka's Raft protocol. What the response promises is on disk.
    async fn answer_voter(&self, request: VoterRequest) -> VoterResponse;
    /// Where the quorum stands, its voters and its observers; only the leader knows their progress.
    fn describe(&self) -> QuorumDescription;
    /// Where a voter's controller listener is: its name, host and port.
    fn endpoint(&self, node_id: BrokerId) -> Option<(String, String, u16)>;
    /// The voters.
    fn voters(&self) -> Vec<BrokerId>;
    /// The cluster this quorum belongs to.
    fn cluster_id(&self) -> &str;
    /// Whether an Apache Kafka broker has to register before it gets records. Those that it has are then from a former log of the
    /// cluster. It pauses before it returns true, because the broker asks again at once.
    async fn awaits_registration(&self, _broker_id: BrokerId, _ask: MetadataFetch) -> bool {
        false
    }
    /// Whether the voters can change. This method and the following ones default to a quorum that is always static.
    fn is_dynamic(&self) -> bool {
        false
    }
    /// The ID of this node's metadata log directory.
    fn directory_id(&self) -> Uuid {
        Uuid::ZERO
    }
    /// Remembers the directory ID that a node has named in a fetch, for [`Quorum::describe`].
    fn note_directory(&self, _replica_id: BrokerId, _directory_id: Uuid) {}
    /// Remembers the endpoint with which a leader has announced itself.
    fn note_leader(&self, _leader_id: BrokerId, _endpoint: VoterEndpoint) {}
    /// The finalized `kraft.version`.
    fn kraft_version(&self) -> i16 {
        0
    }
    /// Makes a static quorum dynamic, or only checks that its voters are ready.
    async fn upgrade_kraft_version(&self, _validate_only: bool, _timeout: Duration) -> Result<(), VoterChangeError> {
        Err(VoterChangeError::StaticQuorum)
    }
    /// Adds or removes a voter, and waits until that is committed.
    async fn change_voters(&self, _change: VoterChange, _timeout: Duration) -> Result<(), VoterChangeError> {
        Err(VoterChangeError::StaticQuorum)
    }
}

pub(crate) async fn fetch(
    quorum: Arc<dyn Quorum>,
    context: RequestContext,
    request: FetchRequest,
) -> Answer<FetchResponse> {
    let refused = |error: ErrorCode| FetchResponse { error_code: error.0, ..Default::default() }.into();
    if !context.authorize(Operation::ClusterAction, Resource::Cluster) {
        return refused(ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    if request.cluster_id.as_deref().is_some_and(|cluster_id| cluster_id != quorum.cluster_id()) {
        return refused(ErrorCode::INCONSISTENT_CLUSTER_ID);
    }
    let [topic] = request.topics.as_slice() else { return refused(ErrorCode::INVALID_REQUEST) };
    let [partition] = topic.partitions.as_slice() else { return refused(ErrorCode::INVALID_REQUEST) };
    if topic.topic_id != Uuid::ONE || partition.partition != 0 {
        return refused(ErrorCode::INVALID_REQUEST);
    }
    let replica_id = if context.api_version >= FIRST_VERSION_WITH_REPLICA_STATE {
        request.replica_state.replica_id
    } else {
        request.replica_id
    };
    quorum.note_directory(replica_id, partition.replica_directory_id);
    let ask = MetadataFetch {
        current_leader_epoch: partition.current_leader_epoch,
        fetch_offset: partition.fetch_offset,
        last_fetched_epoch: partition.last_fetched_epoch,
        max_wait_ms: request.max_wait_ms,
    };
    // Apache Kafka exits on an answer that contradicts its own copy of the log. After this error, it only asks again.
    let is_apache_kafka = context.client_software.as_ref().is_some_and(|name| name.starts_with(APACHE_SOFTWARE));
    if is_apache_kafka && quorum.awaits_registration(replica_id, ask).await {
        if ask.fetch_offset > 0 {
            return refused(ErrorCode::BROKER_NOT_AVAILABLE);
        }
        // An empty broker learns the leader, with which it registers. It gets no record before that.
        let (verdict, _, state) = quorum.fetch(replica_id, ask, 0);
        let verdict = if matches!(verdict, FetchVerdict::Snapshot(_)) { FetchVerdict::Records } else { verdict };
        return fetched(&*quorum, &context, verdict, Bytes::new(), state).into();
    }
    let (mut verdict, mut records, mut state) = quorum.fetch(replica_id, ask, FETCH_MAX_BYTES);
    if verdict == FetchVerdict::Records && records.is_empty() && request.max_wait_ms > 0 {
        quorum.wait_beyond(ask.fetch_offset, Duration::from_millis(request.max_wait_ms as u64)).await;
        (verdict, records, state) = quorum.fetch(replica_id, ask, FETCH_MAX_BYTES);
    }
    fetched(&*quorum, &context, verdict, records, state).into()
}

fn fetched(
    quorum: &dyn Quorum,
    context: &RequestContext,
    verdict: FetchVerdict,
    records: Bytes,
    state: FetchState,
) -> FetchResponse {
    let FetchState { leader, high_watermark, log_start_offset } = state;
    let mut partition = fetch_response::PartitionData {
        partition_index: 0,
        high_watermark,
        log_start_offset,
        current_leader: fetch_response::LeaderIdAndEpoch {
            leader_id: leader.leader_id.unwrap_or(-1),
            leader_epoch: leader.leader_epoch,
        },
        aborted_transactions: None,
        records: Some(Records::Bytes(records)),
        ..Default::default()
    };
    match verdict {
        FetchVerdict::Error(error) => partition.error_code = error.0,
        FetchVerdict::Snapshot(OffsetAndEpoch { end_offset, leader_epoch }) => {
            partition.snapshot_id = fetch_response::SnapshotId { end_offset, epoch: leader_epoch };
        }
        FetchVerdict::Diverging(OffsetAndEpoch { end_offset, leader_epoch }) => {
            partition.diverging_epoch = fetch_response::EpochEndOffset { epoch: leader_epoch, end_offset };
        }
        FetchVerdict::Records => {}
    }
    let topic = fetch_response::FetchableTopicResponse {
        topic_id: Uuid::ONE,
        partitions: vec![partition],
        ..Default::default()
    };
    let endpoint =
        |(node_id, host, port)| fetch_response::NodeEndpoint { node_id, host, port: i32::from(port), rack: None };
    let endpoints = leader_endpoint(quorum, leader, context.api_version >= FIRST_VERSION_WITH_ENDPOINTS);
    FetchResponse {
        responses: vec![topic].into(),
        node_endpoints: endpoints.map(endpoint).collect(),
        ..Default::default()
    }
}

/// The node ID, host and port of the leader, if the version of the response has a field for them. An Apache Kafka voter exits if it hears of
/// a leader whose endpoint it does not know.
pub(super) fn leader_endpoint(
    quorum: &dyn Quorum,
    leader: LeaderAndEpoch,
    has_field: bool,
) -> impl Iterator<Item = (BrokerId, String, u16)> + use<> {
    let leader_id = leader.leader_id.filter(|_| has_field);
    leader_id.and_then(|id| quorum.endpoint(id).map(|(_, host, port)| (id, host, port))).into_iter()
}

pub(crate) async fn fetch_snapshot(
    quorum: Arc<dyn Quorum>,
    context: RequestContext,
    request: FetchSnapshotRequest,
) -> Answer<FetchSnapshotResponse> {
    let refused = |error: ErrorCode| FetchSnapshotResponse { error_code: error.0, ..Default::default() }.into();
    if !context.authorize(Operation::ClusterAction, Resource::Cluster) {
        return refused(ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    if request.cluster_id.as_deref().is_some_and(|cluster_id| cluster_id != quorum.cluster_id()) {
        return refused(ErrorCode::INCONSISTENT_CLUSTER_ID);
    }
    let asked = match request.topics.as_slice() {
        [topic] if topic.name == METADATA_TOPIC => match topic.partitions.as_slice() {
            [partition] if partition.partition == 0 => partition,
            _ => return refused(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
        },
        _ => return refused(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
    };
    let snapshot_id =
        OffsetAndEpoch { end_offset: asked.snapshot_id.end_offset, leader_epoch: asked.snapshot_id.epoch };
    let max_bytes = usize::try_from(request.max_bytes).unwrap_or(0).min(FETCH_MAX_BYTES);
    let (piece, state) =
        quorum.read_snapshot(request.replica_id, asked.current_leader_epoch, snapshot_id, asked.position, max_bytes);
    let mut answer = fetch_snapshot_response::PartitionSnapshot {
        index: 0,
        snapshot_id: fetch_snapshot_response::SnapshotId {
            end_offset: asked.snapshot_id.end_offset,
            epoch: asked.snapshot_id.epoch,
        },
        position: asked.position,
        current_leader: fetch_snapshot_response::LeaderIdAndEpoch {
            leader_id: state.leader.leader_id.unwrap_or(-1),
            leader_epoch: state.leader.leader_epoch,
        },
        unaligned_records: Some(Records::Bytes(Bytes::new())),
        ..Default::default()
    };
    match piece {
        Ok((size, bytes)) => {
            answer.size = size as i64;
            answer.unaligned_records = Some(Records::Bytes(bytes));
        }
        Err(error) => {
            // Kafka's observer takes an id for one of its own and stops; −1/−1 makes it start over.
            answer.snapshot_id = fetch_snapshot_response::SnapshotId { end_offset: -1, epoch: -1 };
            answer.error_code = error.0;
        }
    }
    FetchSnapshotResponse {
        topics: vec![fetch_snapshot_response::TopicSnapshot {
            name: METADATA_TOPIC.to_owned(),
            partitions: vec![answer],
        }],
        node_endpoints: leader_endpoint(&*quorum, state.leader, context.api_version > 0)
            .map(|(node_id, host, port)| fetch_snapshot_response::NodeEndpoint { node_id, host, port })
            .collect(),
        ..Default::default()
    }
    .into()
}

pub(crate) async fn describe_quorum(
    quorum: Arc<dyn Quorum>,
    context: RequestContext,
    request: DescribeQuorumRequest,
) -> Answer<DescribeQuorumResponse> {
    // A broker asks as itself how far the log is, and may read all of it.
    let is_node = context.would_authorize(Operation::ClusterAction, Resource::Cluster);
    if !is_node && !context.authorize(Operation::Describe, Resource::Cluster) {
        let error_code = ErrorCode::CLUSTER_AUTHORIZATION_FAILED.0;
        return DescribeQuorumResponse { error_code, ..Default::default() }.into();
    }
    let topics = request.topics.iter().map(|topic| describe_quorum_response::TopicData {
        topic_name: topic.topic_name.clone(),
        partitions: topic
            .partitions
            .iter()
            .map(|partition| described(&*quorum, context.api_version, &topic.topic_name, partition.partition_index))
            .collect(),
    });
    let mut response = DescribeQuorumResponse { topics: topics.collect(), ..Default::default() };
    if context.api_version >= FIRST_VERSION_WITH_NODES {
        response.nodes = quorum
            .voters()
            .into_iter()
            .filter_map(|node_id| {
                let (name, host, port) = quorum.endpoint(node_id)?;
                let listeners = vec![describe_quorum_response::Listener { name, host, port }];
                Some(describe_quorum_response::Node { node_id, listeners })
            })
            .collect();
    }
    response.into()
}

fn described(
    quorum: &dyn Quorum,
    api_version: i16,
    topic_name: &str,
    partition_index: i32,
) -> describe_quorum_response::PartitionData {
    let mut answer = describe_quorum_response::PartitionData { partition_index, ..Default::default() };
    if topic_name != METADATA_TOPIC || partition_index != 0 {
        answer.error_code = ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.0;
        return answer;
    }
    let QuorumDescription { leader, high_watermark, voters, observers } = quorum.describe();
    answer.leader_id = leader.leader_id.unwrap_or(-1);
    answer.leader_epoch = leader.leader_epoch;
    answer.high_watermark = high_watermark;
    if high_watermark < 0 {
        answer.error_code = ErrorCode::NOT_LEADER_OR_FOLLOWER.0;
    }
    let has_directory_ids = api_version >= FIRST_VERSION_WITH_NODES;
    let state = |replica: ReplicaProgress| describe_quorum_response::ReplicaState {
        replica_id: replica.replica_id,
        replica_directory_id: if has_directory_ids { replica.directory_id } else { Default::default() },
        log_end_offset: replica.log_end_offset,
        last_fetch_timestamp: replica.last_fetch_timestamp_ms,
        last_caught_up_timestamp: replica.last_caught_up_timestamp_ms,
    };
    answer.current_voters = voters.into_iter().map(state).collect();
    // A node that has fetched as an observer may be a voter by now. Kafka lists it once.
    let is_voter = |id: i32| answer.current_voters.iter().any(|voter| voter.replica_id == id);
    answer.observers = observers.into_iter().filter(|replica| !is_voter(replica.replica_id)).map(state).collect();
    answer
}
