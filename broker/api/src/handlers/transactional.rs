//! What the calls of a transactional producer have in common.

use kedge_coordinator::transactions::{Call, Reply};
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
        Reply::NeedsProducerId => unreachable!("only InitProducerId gives one out"),
    }
}
