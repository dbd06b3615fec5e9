//! EndTxn (key 26), versions 0–5: answered once the outcome is in `__transaction_state`; markers follow.
//!
//! - v5: `transaction.version` 2. The response has the producer ID and epoch for the next transaction.
//!
//! Whoever knows producer id and epoch may end the transaction, on any connection, and again: Flink commits so after a restart.

use std::sync::Arc;

use kedge_coordinator::transactions::Call;
use kedge_net::{context::RequestContext, dispatch::Answer};
use kedge_protocol::messages::{EndTxnRequest, EndTxnResponse};

use super::transactional::{call, call_with_new_id, may_write};
use crate::services::Broker;

const FIRST_EPOCH_VERSION: i16 = 5;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: EndTxnRequest,
) -> Answer<EndTxnResponse> {
    let EndTxnRequest { transactional_id, producer_id, producer_epoch, committed: is_commit } = request;
    let producer = (producer_id, producer_epoch);
    let code = match may_write(&context, &transactional_id) {
        Ok(()) if context.api_version >= FIRST_EPOCH_VERSION => {
            let end = |fresh_id| Call::EndEpoch { producer, is_commit, fresh_id };
            match call_with_new_id(&broker, &transactional_id, end).await {
                Ok((producer_id, producer_epoch)) => {
                    return EndTxnResponse { producer_id, producer_epoch, ..Default::default() }.into();
                }
                Err(error) => error,
            }
        }
        Ok(()) => call(&broker, &context, &transactional_id, Call::End(producer, is_commit)).await,
        Err(error) => error,
    };
    EndTxnResponse { error_code: code.0, ..Default::default() }.into()
}
