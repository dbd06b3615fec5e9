//! The requests that Apache Kafka's voters send to a Kedge voter: Vote (52), BeginQuorumEpoch (53), EndQuorumEpoch (54) and
//! UpdateRaftVoter (82). The voter decides through [`Quorum::answer_voter`].

use std::sync::Arc;

use kedge_metadata_state::voters::VoterEndpoint;
use kedge_metadata_store::{
    LeaderAndEpoch, OffsetAndEpoch,
    handover::{Candidacy, VoterRequest, VoterResponse},
};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode, Uuid,
    messages::{
        BeginQuorumEpochRequest, BeginQuorumEpochResponse, EndQuorumEpochRequest, EndQuorumEpochResponse,
        UpdateRaftVoterRequest, UpdateRaftVoterResponse, VoteRequest, VoteResponse, begin_quorum_epoch_response,
        end_quorum_epoch_response, update_raft_voter_response, vote_response,
    },
};

use super::quorum::{METADATA_TOPIC, Quorum, leader_endpoint};

fn check_sender(quorum: &dyn Quorum, context: &RequestContext, cluster_id: Option<&str>) -> Result<(), ErrorCode> {
    if !context.authorize(Operation::ClusterAction, Resource::Cluster) {
        return Err(ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    if cluster_id.is_some_and(|cluster_id| cluster_id != quorum.cluster_id()) {
        return Err(ErrorCode::INCONSISTENT_CLUSTER_ID);
    }
    Ok(())
}

/// `asked` lists each partition of the request with its topic, its index and the directory that it is meant for. An error is for the response as a whole.
async fn answer(
    quorum: &dyn Quorum,
    context: &RequestContext,
    cluster_id: Option<&str>,
    asked: Vec<(&str, i32, Uuid, VoterRequest)>,
) -> Result<VoterResponse, ErrorCode> {
    check_sender(quorum, context, cluster_id)?;
    let [(METADATA_TOPIC, 0, directory_id, request)] = asked[..] else { return Err(ErrorCode::INVALID_REQUEST) };
    let (sender_id, leader_epoch) = request.sender();
    // In a dynamic quorum, the sender may have been added in records that this node lacks.
    if !quorum.is_dynamic() && !quorum.voters().contains(&sender_id) {
        return Err(ErrorCode::INCONSISTENT_VOTER_SET);
    }
    if [Uuid::ZERO, quorum.directory_id()].contains(&directory_id) {
        return Ok(quorum.answer_voter(request).await);
    }
    // This node has a new disk. It may follow the leader, but must not vote in the name of its old directory.
    let leader = match request {
        VoterRequest::Vote(_) => LeaderAndEpoch { leader_id: None, leader_epoch },
        VoterRequest::BeginEpoch { .. } | VoterRequest::EndEpoch { .. } => quorum.answer_voter(request).await.leader,
    };
    Ok(VoterResponse { error: ErrorCode::INVALID_VOTER_KEY, leader, is_granted: false })
}

pub(crate) async fn vote(
    quorum: Arc<dyn Quorum>,
    context: RequestContext,
    request: VoteRequest,
) -> Answer<VoteResponse> {
    let mut asked = Vec::new();
    for topic in &request.topics {
        for partition in &topic.partitions {
            let candidacy = Candidacy {
                candidate_id: partition.candidate_id,
                epoch: partition.candidate_epoch,
                log_end: OffsetAndEpoch {
                    end_offset: partition.last_offset,
                    leader_epoch: partition.last_offset_epoch,
                },
                is_pre_vote: partition.pre_vote,
            };
            asked.push((
                topic.topic_name.as_str(),
                partition.partition_index,
                partition.voter_directory_id,
                VoterRequest::Vote(candidacy),
            ));
        }
    }
    let response = match answer(&*quorum, &context, request.cluster_id.as_deref(), asked).await {
        Ok(response) => response,
        Err(error) => return VoteResponse { error_code: error.0, ..Default::default() }.into(),
    };
    let partition = vote_response::PartitionData {
        partition_index: 0,
        error_code: response.error.0,
        leader_id: response.leader.leader_id.unwrap_or(-1),
        leader_epoch: response.leader.leader_epoch,
        vote_granted: response.is_granted,
    };
    let topic = vote_response::TopicData { topic_name: METADATA_TOPIC.to_owned(), partitions: vec![partition] };
    let node_endpoints = leader_endpoint(&*quorum, response.leader, context.api_version > 0)
        .map(|(node_id, host, port)| vote_response::NodeEndpoint { node_id, host, port })
        .collect();
    VoteResponse { topics: vec![topic], node_endpoints, ..Default::default() }.into()
}

pub(crate) async fn begin_quorum_epoch(
    quorum: Arc<dyn Quorum>,
    context: RequestContext,
    request: BeginQuorumEpochRequest,
) -> Answer<BeginQuorumEpochResponse> {
    let mut asked = Vec::new();
    for topic in &request.topics {
        for partition in &topic.partitions {
            let begin = VoterRequest::BeginEpoch { leader_id: partition.leader_id, epoch: partition.leader_epoch };
            asked.push((topic.topic_name.as_str(), partition.partition_index, partition.voter_directory_id, begin));
        }
    }
    let response = match answer(&*quorum, &context, request.cluster_id.as_deref(), asked).await {
        Ok(response) => response,
        Err(error) => return BeginQuorumEpochResponse { error_code: error.0, ..Default::default() }.into(),
    };
    let named = request.topics.first().and_then(|topic| topic.partitions.first());
    let endpoint = request.leader_endpoints.iter().find(|it| it.name.eq_ignore_ascii_case(&context.listener_name));
    if let Some((named, endpoint)) = named.zip(endpoint).filter(|_| response.error != ErrorCode::FENCED_LEADER_EPOCH) {
        let (listener_name, host) = (endpoint.name.clone(), endpoint.host.clone());
        quorum.note_leader(named.leader_id, VoterEndpoint { listener_name, host, port: endpoint.port });
    }
    let partition = begin_quorum_epoch_response::PartitionData {
        partition_index: 0,
        error_code: response.error.0,
        leader_id: response.leader.leader_id.unwrap_or(-1),
        leader_epoch: response.leader.leader_epoch,
    };
    let topic =
        begin_quorum_epoch_response::TopicData { topic_name: METADATA_TOPIC.to_owned(), partitions: vec![partition] };
    let node_endpoints = leader_endpoint(&*quorum, response.leader, context.api_version > 0)
        .map(|(node_id, host, port)| begin_quorum_epoch_response::NodeEndpoint { node_id, host, port })
        .collect();
    BeginQuorumEpochResponse { topics: vec![topic], node_endpoints, ..Default::default() }.into()
}

pub(crate) async fn end_quorum_epoch(
    quorum: Arc<dyn Quorum>,
    context: RequestContext,
    request: EndQuorumEpochRequest,
) -> Answer<EndQuorumEpochResponse> {
    let mut asked = Vec::new();
    for topic in &request.topics {
        for partition in &topic.partitions {
            let end = VoterRequest::EndEpoch { leader_id: partition.leader_id, epoch: partition.leader_epoch };
            asked.push((topic.topic_name.as_str(), partition.partition_index, Uuid::ZERO, end));
        }
    }
    let response = match answer(&*quorum, &context, request.cluster_id.as_deref(), asked).await {
        Ok(response) => response,
        Err(error) => return EndQuorumEpochResponse { error_code: error.0, ..Default::default() }.into(),
    };
    let partition = end_quorum_epoch_response::PartitionData {
        partition_index: 0,
        error_code: response.error.0,
        leader_id: response.leader.leader_id.unwrap_or(-1),
        leader_epoch: response.leader.leader_epoch,
    };
    let topic =
        end_quorum_epoch_response::TopicData { topic_name: METADATA_TOPIC.to_owned(), partitions: vec![partition] };
    let node_endpoints = leader_endpoint(&*quorum, response.leader, context.api_version > 0)
        .map(|(node_id, host, port)| end_quorum_epoch_response::NodeEndpoint { node_id, host, port })
        .collect();
    EndQuorumEpochResponse { topics: vec![topic], node_endpoints, ..Default::default() }.into()
}

/// A Kedge leader does not record the endpoints of an Apache Kafka voter, which does that itself once it leads. A follower of version 4
/// asks even in a static quorum, and logs an error until it gets this response.
pub(crate) async fn update_raft_voter(
    quorum: Arc<dyn Quorum>,
    context: RequestContext,
    request: UpdateRaftVoterRequest,
) -> Answer<UpdateRaftVoterResponse> {
    if let Err(error) = check_sender(&*quorum, &context, request.cluster_id.as_deref()) {
        return UpdateRaftVoterResponse { error_code: error.0, ..Default::default() }.into();
    }
    let leader = quorum.describe().leader;
    let (_, host, port) = leader.leader_id.and_then(|leader_id| quorum.endpoint(leader_id)).unwrap_or_default();
    let current_leader = update_raft_voter_response::CurrentLeader {
        leader_id: leader.leader_id.unwrap_or(-1),
        leader_epoch: leader.leader_epoch,
        host,
        port: i32::from(port),
    };
    UpdateRaftVoterResponse { error_code: ErrorCode::UNSUPPORTED_VERSION.0, current_leader, ..Default::default() }
        .into()
}
