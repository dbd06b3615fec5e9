//! AddOffsetsToTxn (key 25), versions 0–4: a group's partition of `__consumer_offsets` becomes one of the transaction.

use std::sync::Arc;

use kedge_coordinator::{internal_topics::GROUP_METADATA_TOPIC, machine::TransactionVersion, transactions::Call};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse},
};

use super::transactional::{call, may_write};
use crate::services::Broker;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: AddOffsetsToTxnRequest,
) -> Answer<AddOffsetsToTxnResponse> {
    let code = match may_write(&context, &request.transactional_id) {
        Err(error) => error,
        Ok(()) if !context.authorize(Operation::Read, Resource::Group(&request.group_id)) => {
            ErrorCode::GROUP_AUTHORIZATION_FAILED
        }
        Ok(()) => {
            let partition = broker.groups.partition_for(&request.group_id);
            let partitions = [(GROUP_METADATA_TOPIC.to_owned(), [partition].into())].into();
            let add = Call::Add((request.producer_id, request.producer_epoch), partitions, TransactionVersion::V0);
            call(&broker, &context, &request.transactional_id, add).await
        }
    };
    AddOffsetsToTxnResponse { error_code: code.0, ..Default::default() }.into()
}
