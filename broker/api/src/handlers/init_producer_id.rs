//! InitProducerId (key 22), versions 0–5.
//!
//! - v3: producer id and epoch of a producer that wants its epoch raised; without a transactional id Kafka gives it a new id.
//! - v4: knows PRODUCER_FENCED.

use std::sync::Arc;

use kedge_coordinator::{machine::Producer, transactions::Call};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    batch::{NO_PRODUCER_EPOCH, NO_PRODUCER_ID},
    messages::{InitProducerIdRequest, InitProducerIdResponse},
};

use super::transactional::{call_with_new_id, for_version, may_write};
use crate::services::Broker;

const FIRST_FENCED_VERSION: i16 = 4;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: InitProducerIdRequest,
) -> Answer<InitProducerIdResponse> {
    let (error, (producer_id, producer_epoch)) = match init(&broker, &context, request).await {
        Ok(producer) => (ErrorCode::NONE, producer),
        Err(error) => {
            (for_version(error, context.api_version >= FIRST_FENCED_VERSION), (NO_PRODUCER_ID, NO_PRODUCER_EPOCH))
        }
    };
    InitProducerIdResponse { error_code: error.0, producer_id, producer_epoch, ..Default::default() }.into()
}

async fn init(
    broker: &Broker,
    context: &RequestContext,
    request: InitProducerIdRequest,
) -> Result<Producer, ErrorCode> {
    match &request.transactional_id {
        Some(transactional_id) => may_write(context, transactional_id)?,
        // Whoever may write to some topic may number its records (KIP-679).
        None if context.would_authorize(Operation::IdempotentWrite, Resource::Cluster) => {}
        None if context.authorize_on_any_topic(Operation::Write) => {}
        None => return Err(ErrorCode::CLUSTER_AUTHORIZATION_FAILED),
    }
    // One without the other names no producer.
    if (request.producer_id == NO_PRODUCER_ID) != (request.producer_epoch == NO_PRODUCER_EPOCH) {
        return Err(ErrorCode::INVALID_REQUEST);
    }
    let Some(transactional_id) = &request.transactional_id else {
        return Ok((broker.producer_ids.next(&broker.link).await?, 0));
    };
    let expected = (request.producer_id != NO_PRODUCER_ID).then_some((request.producer_id, request.producer_epoch));
    let timeout_ms = request.transaction_timeout_ms;
    call_with_new_id(broker, transactional_id, |fresh_id| Call::Init { timeout_ms, expected, fresh_id }).await
}
