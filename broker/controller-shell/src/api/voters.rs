//! The requests that Apache Kafka's voters send to a Kedge voter: Vote (52), BeginQuorumEpoch (53), EndQuorumEpoch (54) and
//! UpdateRaftVoter (82). The voter decides through [`Quorum::answer_voter`].
//!
//! The responses name no endpoints: with static voters, Apache Kafka takes them from `controller.quorum.voters`.

use std::sync::Arc;

use kedge_metadata_store::{
    OffsetAndEpoch,
    handover::{Candidacy, VoterRequest, VoterResponse},
};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        BeginQuorumEpochRequest, BeginQuorumEpochResponse, EndQuorumEpochRequest, EndQuorumEpochResponse,
        UpdateRaftVoterRequest, UpdateRaftVoterResponse, VoteRequest, VoteResponse, begin_quorum_epoch_response,
        end_quorum_epoch_response, update_raft_voter_response, vote_response,
    },
};

use super::quorum::{METADATA_TOPIC, Quorum};

fn check_sender(quorum: &dyn Quorum, context: &RequestContext, cluster_id: Option<&str>) -> Result<(), ErrorCode> {
    if !context.authorize(Operation::ClusterAction, Resource::Cluster) {
        return Err(ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    if cluster_id.is_some_and(|cluster_id| cluster_id != quorum.cluster_id()) {
        return Err(ErrorCode::INCONSISTENT_CLUSTER_ID);
    }
    Ok(())
}

/// `asked` lists each partition of the request with its topic and index. An error is for the response as a whole.
async fn answer(
    quorum: &dyn Quorum,
    context: &RequestContext,
    cluster_id: Option<&str>,
    asked: Vec<(&str, i32, VoterRequest)>,
) -> Result<VoterResponse, ErrorCode> {
    check_sender(quorum, context, cluster_id)?;
    let [(METADATA_TOPIC, 0, request)] = asked[..] else { return Err(ErrorCode::INVALID_REQUEST) };
    let (sender_id, _) = request.sender();
    if !quorum.voters().contains(&sender_id) {
        return Err(ErrorCode::INCONSISTENT_VOTER_SET);
    }
    Ok(quorum.answer_voter(request).await)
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
            asked.push((topic.topic_name.as_str(), partition.partition_index, VoterRequest::Vote(candidacy)));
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
    VoteResponse { topics: vec![topic], ..Default::default() }.into()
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
            asked.push((topic.topic_name.as_str(), partition.partition_index, begin));
        }
    }
    let response = match answer(&*quorum, &context, request.cluster_id.as_deref(), asked).await {
        Ok(response) => response,
        Err(error) => return BeginQuorumEpochResponse { error_code: error.0, ..Default::default() }.into(),
    };
    let partition = begin_quorum_epoch_response::PartitionData {
        partition_index: 0,
        error_code: response.error.0,
        leader_id: response.leader.leader_id.unwrap_or(-1),
        leader_epoch: response.leader.leader_epoch,
    };
    let topic =
        begin_quorum_epoch_response::TopicData { topic_name: METADATA_TOPIC.to_owned(), partitions: vec![partition] };
    BeginQuorumEpochResponse { topics: vec![topic], ..Default::default() }.into()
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
            asked.push((topic.topic_name.as_str(), partition.partition_index, end));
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
    EndQuorumEpochResponse { topics: vec![topic], ..Default::default() }.into()
}

/// An Apache Kafka voter exists only in a static quorum, whose voters cannot be updated. A follower of version 4 asks anyway,
/// and logs an error until it gets this response.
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
