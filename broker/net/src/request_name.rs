//! The names under which requests are counted.

use std::{any::Any, borrow::Cow};

use kedge_protocol::{
    ApiKey,
    messages::{AddPartitionsToTxnRequest, FetchRequest},
};

/// The `request` label of Kafka's `RequestMetrics`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RequestName {
    /// The name of an API.
    Api(ApiKey),
    /// A consumer's Fetch.
    FetchConsumer,
    /// The Fetch of a follower, or of an observer of the metadata log.
    FetchFollower,
    /// An AddPartitionsToTxn with which a broker only verifies a transaction.
    AddPartitionsToTxnVerification,
}

impl RequestName {
    /// The names that dashboards query. They are reported even before their first request.
    pub(crate) const ALWAYS_REPORTED: [RequestName; 5] = [
        RequestName::Api(ApiKey::PRODUCE),
        RequestName::Api(ApiKey::FETCH),
        RequestName::Api(ApiKey::METADATA),
        RequestName::FetchConsumer,
        RequestName::FetchFollower,
    ];

    /// The name of a decoded request, if that is not simply its API.
    pub(crate) fn of_body(request: &dyn Any) -> Option<RequestName> {
        if let Some(FetchRequest { replica_id, replica_state, cluster_id, .. }) = request.downcast_ref() {
            // The broker of a combined node fetches the metadata log without a replica ID.
            let is_follower = *replica_id >= 0 || replica_state.replica_id >= 0 || cluster_id.is_some();
            return Some(if is_follower { RequestName::FetchFollower } else { RequestName::FetchConsumer });
        }
        let AddPartitionsToTxnRequest { transactions, .. } = request.downcast_ref()?;
        let only_verifies = !transactions.is_empty() && transactions.iter().all(|transaction| transaction.verify_only);
        only_verifies.then_some(RequestName::AddPartitionsToTxnVerification)
    }

    pub(crate) fn api_key(self) -> ApiKey {
        match self {
            RequestName::Api(key) => key,
            RequestName::FetchConsumer | RequestName::FetchFollower => ApiKey::FETCH,
            RequestName::AddPartitionsToTxnVerification => ApiKey::ADD_PARTITIONS_TO_TXN,
        }
    }

    /// Kafka counts a fetch twice: under its own name and under `Fetch`.
    pub(crate) fn counted_as(self) -> impl Iterator<Item = RequestName> {
        let is_fetch = matches!(self, RequestName::FetchConsumer | RequestName::FetchFollower);
        [self].into_iter().chain(is_fetch.then_some(RequestName::Api(ApiKey::FETCH)))
    }

    /// The label's value. No two names have the same.
    pub fn label(self) -> Cow<'static, str> {
        match self {
            RequestName::FetchConsumer => "FetchConsumer".into(),
            RequestName::FetchFollower => "FetchFollower".into(),
            RequestName::AddPartitionsToTxnVerification => "AddPartitionsToTxnVerification".into(),
            RequestName::Api(key) if key.info().is_some() => key.name().into(),
            RequestName::Api(key) => key.private_name().map_or_else(|| key.0.to_string().into(), Cow::from),
        }
    }
}
