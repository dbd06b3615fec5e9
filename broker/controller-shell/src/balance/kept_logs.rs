//! Asks drained brokers for the logs that they keep for a repair. The metadata does not show them, and one may be the only intact copy.

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use kedge_balance::report::{BalanceRequest, BalanceResponse, Status};
use kedge_metadata_state::{BrokerId, Image, image::Endpoint};
use kedge_net::{
    client::{ClientError, NodeConnection},
    connector::SharedConnector,
    node_api::{self, NodeCallError},
};
use kedge_protocol::ApiKey;
use tokio::time::timeout;
use tracing::warn;

use super::{BalanceConfig, gather::Node};

/// Well below the time for which `kedge balance status` waits.
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
enum NoAnswer {
    #[error(transparent)]
    Connection(#[from] ClientError),
    #[error(transparent)]
    Request(#[from] NodeCallError),
    #[error("no response within {TIMEOUT:?}")]
    TimedOut,
    #[error("unexpected response: {0:?}")]
    Unexpected(BalanceResponse),
}

/// Sets `kept_logs` for each drained broker that runs and has no replicas.
pub(super) async fn add_to(mut status: Status, image: Image, config: Arc<BalanceConfig>) -> Status {
    let drained = status
        .brokers
        .iter_mut()
        .filter(|(id, view)| status.leaving.contains(id) && view.is_alive && view.replicas == 0);
    let requests =
        Vec::from_iter(drained.map(|(id, view)| async { view.kept_logs = count(*id, &image, &config).await }));
    join_all(requests).await;
    status
}

async fn count(broker_id: BrokerId, image: &Image, config: &BalanceConfig) -> Option<usize> {
    let listeners = &image.cluster.brokers.get(&broker_id)?.listeners;
    let address = Endpoint::for_nodes(listeners, &config.listener_name)?.address();
    let answer = timeout(TIMEOUT, ask(&config.connector, &address)).await.unwrap_or(Err(NoAnswer::TimedOut));
    answer.unwrap_or_else(|problem| {
        warn!(broker_id, address, %problem, "[Balance] cannot ask a drained broker for its logs");
        None
    })
}

async fn ask(connector: &SharedConnector, address: &str) -> Result<Option<usize>, NoAnswer> {
    let mut connection = NodeConnection::connect(connector, address, "kedge-balance", TIMEOUT).await?;
    let apis = node_api::served(&mut connection, TIMEOUT).await?;
    // Apache Kafka neither scrubs nor keeps logs.
    if apis.iter().all(|api| api.api_key != ApiKey::KEDGE_NODE.0) {
        return Ok(Some(0));
    }
    match node_api::call(connector, address, &Node::Balance(BalanceRequest::Logs), TIMEOUT).await? {
        Node::Balance(BalanceResponse::Logs(count)) => Ok(count),
        Node::Balance(other) => Err(NoAnswer::Unexpected(other)),
    }
}
