//! AlterPartitionReassignments (45) and ListPartitionReassignments (46) on the controller.

use kedge_controller::reassignment;
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, ListPartitionReassignmentsRequest,
        ListPartitionReassignmentsResponse,
        alter_partition_reassignments_response::{ReassignablePartitionResponse, ReassignableTopicResponse},
        list_partition_reassignments_response::{OngoingPartitionReassignment, OngoingTopicReassignment},
    },
};

use super::{admin::Refusable, outcome};
use crate::runtime::ControllerHandle;

pub(crate) async fn alter_partition_reassignments(
    controller: ControllerHandle,
    context: RequestContext,
    request: AlterPartitionReassignmentsRequest,
) -> Answer<AlterPartitionReassignmentsResponse> {
    if !context.authorize(Operation::Alter, Resource::Cluster) {
        return request.refused(ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "Cluster authorization failed.").into();
    }
    let topics = request.topics.iter().map(|topic| reassignment::ReassignableTopic {
        name: topic.name.clone(),
        partitions: topic.partitions.iter().map(|it| (it.partition_index, it.replicas.clone())).collect(),
    });
    let allow_replication_factor_change = request.allow_replication_factor_change;
    let asked =
        reassignment::AlterPartitionReassignmentsRequest { topics: topics.collect(), allow_replication_factor_change };
    let decided = controller.change(move |context| reassignment::alter_partition_reassignments(context, &asked)).await;
    let results = match decided {
        Ok(results) => results,
        Err(error) => return request.refused(error.error_code(), &error.to_string()).into(),
    };
    let responses = results.chunk_by(|one, next| one.topic_name == next.topic_name).map(|partitions| {
        let partition = |it: &reassignment::AlterPartitionReassignmentResult| {
            let (error_code, error_message) = outcome(&it.result);
            ReassignablePartitionResponse { partition_index: it.partition_id, error_code, error_message }
        };
        ReassignableTopicResponse {
            name: partitions[0].topic_name.clone(),
            partitions: partitions.iter().map(partition).collect(),
        }
    });
    AlterPartitionReassignmentsResponse {
        error_message: None,
        responses: responses.collect(),
        allow_replication_factor_change,
        ..Default::default()
    }
    .into()
}

pub(crate) async fn list_partition_reassignments(
    controller: ControllerHandle,
    context: RequestContext,
    request: ListPartitionReassignmentsRequest,
) -> Answer<ListPartitionReassignmentsResponse> {
    if !context.authorize(Operation::Describe, Resource::Cluster) {
        return request.refused(ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "Cluster authorization failed.").into();
    }
    let partitions = request
        .topics
        .as_ref()
        .map(|topics| topics.iter().map(|topic| (topic.name.clone(), topic.partition_indexes.clone())).collect());
    let asked = reassignment::ListPartitionReassignmentsRequest { partitions };
    let decided =
        controller.decide(move |context, _| reassignment::list_partition_reassignments(context, &asked)).await;
    let ongoing = match decided {
        Ok(ongoing) => ongoing,
        Err(error) => return request.refused(error.error_code(), &error.to_string()).into(),
    };
    let topics = ongoing.chunk_by(|one, next| one.topic_name == next.topic_name).map(|partitions| {
        let partition = |it: &reassignment::OngoingReassignment| OngoingPartitionReassignment {
            partition_index: it.partition_id,
            replicas: it.replicas.clone(),
            adding_replicas: it.adding_replicas.clone(),
            removing_replicas: it.removing_replicas.clone(),
        };
        OngoingTopicReassignment {
            name: partitions[0].topic_name.clone(),
            partitions: partitions.iter().map(partition).collect(),
        }
    });
    ListPartitionReassignmentsResponse { error_message: None, topics: topics.collect(), ..Default::default() }.into()
}
