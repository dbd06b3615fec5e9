//! TransferLeadership, a private API between a Kedge broker and the active controller: its handler, and the conversions
//! between its request and the controller's types.

use kedge_controller::leadership_transfer::{self, Transfer};
use kedge_metadata_state::{BrokerId, TopicIdPartition};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    private_messages::{PartitionTransfer, TransferLeadershipRequest, TransferLeadershipResponse},
};

use crate::runtime::ControllerHandle;

/// Decides, and commits the elections.
pub async fn transfer_leadership(
    controller: ControllerHandle,
    context: RequestContext,
    request: TransferLeadershipRequest,
) -> Answer<TransferLeadershipResponse> {
    let response = |error: ErrorCode| TransferLeadershipResponse { error_code: error.0 }.into();
    if !context.authorize(Operation::ClusterAction, Resource::Cluster) {
        return response(ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    let (broker_id, transfers) = (request.broker_id, transfers_of(request));
    let decided =
        controller.decide(move |context, _| leadership_transfer::transfer_leadership(context, broker_id, &transfers));
    response(decided.await.map_or_else(|error| error.error_code(), |()| ErrorCode::NONE))
}

/// The request of a leader.
pub fn request(broker_id: BrokerId, transfers: &[Transfer]) -> TransferLeadershipRequest {
    let transfers = transfers.iter().map(|transfer| PartitionTransfer {
        topic_id: transfer.at.topic_id,
        partition_index: transfer.at.partition_id,
        leader_epoch: transfer.leader_epoch,
        successors: transfer.successors.clone(),
    });
    TransferLeadershipRequest { broker_id, transfers: transfers.collect() }
}

/// What a request asks.
pub fn transfers_of(request: TransferLeadershipRequest) -> Vec<Transfer> {
    let transfers = request.transfers.into_iter().map(|partition| Transfer {
        at: TopicIdPartition { topic_id: partition.topic_id, partition_id: partition.partition_index },
        leader_epoch: partition.leader_epoch,
        successors: partition.successors,
    });
    transfers.collect()
}
