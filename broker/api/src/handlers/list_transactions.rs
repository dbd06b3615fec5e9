//! ListTransactions (key 66), versions 0–2: the transactional ids that this broker coordinates and the client may see.
//!
//! - v1: only those whose transaction began longer ago than a duration. v2: only those that match a regular expression.

use std::{collections::BTreeSet, sync::Arc};

use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{ListTransactionsRequest, ListTransactionsResponse, list_transactions_response::TransactionState},
};

use crate::services::Broker;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: ListTransactionsRequest,
) -> Answer<ListTransactionsResponse> {
    let now_ms = broker.clock.now_ms();
    let states: BTreeSet<&str> = request.state_filters.iter().map(String::as_str).collect();
    let producer_ids: BTreeSet<i64> = request.producer_id_filters.iter().copied().collect();
    let listed = broker.transactions.list(|transactional_id, transaction| {
        let (producer_id, state) = (transaction.producer.0, transaction.state.name());
        let is_wanted = (states.is_empty() || states.contains(state))
            && (producer_ids.is_empty() || producer_ids.contains(&producer_id))
            && (request.duration_filter < 0 || now_ms.saturating_sub(transaction.start_ms) > request.duration_filter);
        is_wanted.then(|| TransactionState {
            transactional_id: transactional_id.clone(),
            producer_id,
            transaction_state: state.to_owned(),
        })
    });
    let mut response = ListTransactionsResponse::default();
    match listed {
        Ok(listed) => response.transaction_states = listed,
        Err(error) => response.error_code = error.0,
    }
    let may_see = |listed: &TransactionState| {
        context.would_authorize(Operation::Describe, Resource::TransactionalId(&listed.transactional_id))
    };
    response.transaction_states.retain(may_see);
    if let Some(pattern) = request.transactional_id_pattern.as_deref().filter(|pattern| !pattern.is_empty()) {
        let all = std::mem::take(&mut response.transaction_states);
        let keep = |listed| response.transaction_states.push(listed);
        if broker.groups.for_each_match(pattern, all, |it| it.transactional_id.as_str(), keep).await.is_err() {
            response.error_code = ErrorCode::INVALID_REGULAR_EXPRESSION.0;
        }
    }
    let unknown = states.into_iter().filter(|state| !kedge_protocol::transaction_states::NAMES.contains(state));
    response.unknown_state_filters = unknown.map(str::to_owned).collect();
    response.into()
}
