//! DescribeTransactions (key 65), version 0. Topics that the client may not see are left out.
//!
//! Differs from Kafka: a transaction that is being ended shows all its partitions, also those that have their marker. An id is answered once,
//! however often it is named.

use std::{collections::BTreeSet, sync::Arc};

use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        DescribeTransactionsRequest, DescribeTransactionsResponse,
        describe_transactions_response::{TopicData, TransactionState},
    },
};

use crate::services::Broker;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: DescribeTransactionsRequest,
) -> Answer<DescribeTransactionsResponse> {
    let describe = |transactional_id: String| {
        let found = match context.authorize(Operation::Describe, Resource::TransactionalId(&transactional_id)) {
            true => broker.transactions.describe(&transactional_id),
            false => Err(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED),
        };
        let transaction = match found {
            Ok(transaction) => transaction,
            Err(error) => return TransactionState { error_code: error.0, transactional_id, ..Default::default() },
        };
        let topics = (transaction.partitions.into_iter())
            .filter(|(topic, _)| context.would_authorize(Operation::Describe, Resource::Topic(topic)))
            .map(|(topic, partitions)| TopicData { topic, partitions: partitions.into_iter().collect() });
        TransactionState {
            error_code: ErrorCode::NONE.0,
            transactional_id,
            transaction_state: transaction.state.name().to_owned(),
            transaction_timeout_ms: transaction.timeout_ms,
            transaction_start_time_ms: transaction.start_ms,
            producer_id: transaction.producer.0,
            producer_epoch: transaction.producer.1,
            topics: topics.collect(),
        }
    };
    let mut named = BTreeSet::new();
    let ids = request.transactional_ids.iter().filter(|id| named.insert(*id));
    let transaction_states = ids.cloned().map(describe).collect();
    DescribeTransactionsResponse { transaction_states, ..Default::default() }.into()
}
