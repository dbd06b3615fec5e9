//! What the calls of a transactional producer have in common.

use kedge_coordinator::{
    machine::Producer,
    transactions::{Call, Reply},
};
use kedge_net::context::{Operation, RequestContext, Resource};
use kedge_protocol::ErrorCode;

use crate::services::Broker;

/// Of AddPartitionsToTxn, AddOffsetsToTxn and EndTxn.
const FIRST_FENCED_VERSION: i16 = 2;

pub(super) fn may_write(context: &RequestContext, transactional_id: &str) -> Result<(), ErrorCode> {
    match context.authorize(Operation::Write, Resource::TransactionalId(transactional_id)) {
        true => Ok(()),
        false => Err(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED),
    }
}

/// A client that does not know PRODUCER_FENCED would go on after it.
pub(super) fn for_version(error: ErrorCode, knows_fenced: bool) -> ErrorCode {
    if error == ErrorCode::PRODUCER_FENCED && !knows_fenced { ErrorCode::INVALID_PRODUCER_EPOCH } else { error }
}

/// What the client is told of a call that adds to its transaction, or ends it.
pub(super) async fn call(broker: &Broker, context: &RequestContext, transactional_id: &str, call: Call) -> ErrorCode {
    match broker.transactions.call(transactional_id, call).await {
        Reply::Done(_) => ErrorCode::NONE,
        Reply::Refused(error) => for_version(error, context.api_version >= FIRST_FENCED_VERSION),
        Reply::NeedsProducerId => unreachable!("this call takes no new producer ID"),
    }
}

/// Makes a call that can need a new producer ID, and returns the producer that continues.
pub(super) async fn call_with_new_id(
    broker: &Broker,
    transactional_id: &str,
    call_with: impl Fn(Option<i64>) -> Call,
) -> Result<Producer, ErrorCode> {
    let mut fresh_id = None;
    loop {
        match broker.transactions.call(transactional_id, call_with(fresh_id)).await {
            Reply::Done(producer) => return Ok(producer),
            Reply::Refused(error) => return Err(error),
            Reply::NeedsProducerId => fresh_id = Some(broker.producer_ids.next(&broker.link).await?),
        }
    }
}
