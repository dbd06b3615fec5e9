//! TransferLeadership, a private API between a Kedge broker and the active controller: its encoding and its handler.

use kedge_controller::leadership_transfer::{self, Transfer};
use kedge_metadata_state::{BrokerId, TopicIdPartition};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
    rights::TRANSFER_LEADERSHIP_API,
};
use kedge_protocol::{
    ErrorCode, private_api,
    wire::{Body, Decoder, Encoder},
};

use crate::runtime::ControllerHandle;

/// Asks for other leaders of partitions whose logs are damaged on their leader.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TransferLeadershipRequest {
    /// The leader.
    pub broker_id: BrokerId,
    /// Its partitions.
    pub transfers: Vec<Transfer>,
}

/// The controller's answer. The metadata shows which leaders have changed.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TransferLeadershipResponse {
    /// For the whole request.
    pub error_code: i16,
}

private_api!(TRANSFER_LEADERSHIP_API, TransferLeadershipRequest, TransferLeadershipResponse);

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
    let decided = controller.decide(move |context, _| {
        leadership_transfer::transfer_leadership(context, request.broker_id, &request.transfers)
    });
    response(decided.await.map_or_else(|error| error.error_code(), |()| ErrorCode::NONE))
}

impl Body for TransferLeadershipRequest {
    fn write(&self, _: i16, out: &mut Encoder) {
        out.i32(self.broker_id);
        out.array(false, "Transfers", &Vec::from_iter(&self.transfers), |out, transfer| {
            out.uuid(transfer.at.topic_id);
            out.i32(transfer.at.partition_id);
            out.i32(transfer.leader_epoch);
            out.array(false, "Successors", &transfer.successors, Encoder::i32);
        });
    }

    fn read(_: i16, input: &mut Decoder) -> TransferLeadershipRequest {
        let transfer = |input: &mut Decoder| Transfer {
            at: TopicIdPartition { topic_id: input.uuid(), partition_id: input.i32() },
            leader_epoch: input.i32(),
            successors: input.array(false, "Successors", Decoder::i32),
        };
        TransferLeadershipRequest { broker_id: input.i32(), transfers: input.array(false, "Transfers", transfer) }
    }
}

impl Body for TransferLeadershipResponse {
    fn write(&self, _: i16, out: &mut Encoder) {
        out.i16(self.error_code);
    }

    fn read(_: i16, input: &mut Decoder) -> TransferLeadershipResponse {
        TransferLeadershipResponse { error_code: input.i16() }
    }
}
