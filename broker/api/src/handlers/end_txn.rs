//! EndTxn (key 26), versions 0–4: answered once the outcome is in `__transaction_state`; markers follow.
//!
//! Whoever knows producer id and epoch may end the transaction, on any connection, and again: Flink commits so after a restart.

use std::sync::Arc;

use kedge_coordinator::transactions::Call;
use kedge_net::{context::RequestContext, dispatch::Answer};
use kedge_protocol::messages::{EndTxnRequest, EndTxnResponse};

use super::transactional::{call, may_write};
use crate::services::Broker;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: EndTxnRequest,
) -> Answer<EndTxnResponse> {
    let end = Call::End((request.producer_id, request.producer_epoch), request.committed);
    let code = match may_write(&context, &request.transactional_id) {
        Ok(()) => call(&broker, &context, &request.transactional_id, end).await,
        Err(error) => error,
    };
    EndTxnResponse { error_code: code.0, ..Default::default() }.into()
}
