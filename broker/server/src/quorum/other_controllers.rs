//! Asks the other controllers whether the cluster already has a metadata log, before a controller without one starts.

use std::{collections::BTreeSet, io::ErrorKind, time::Duration};

use kedge_config::KafkaConfig;
use kedge_net::{
    client::{ClientError, NodeConnection},
    connector::SharedConnector,
    node_api::own_identity,
};
use kedge_protocol::{ErrorCode, messages::FetchRequest};
use tokio::{task::JoinSet, time::timeout};
use tracing::{debug, warn};

use super::voters;
use crate::{log_id_api, startup_error::StartupError};

const FIRST_VERSION_WITH_FEATURES: i16 = 3;
const FETCH_VERSION: i16 = 15;
const TIMEOUT: Duration = Duration::from_secs(5);

/// The address of a controller of this cluster that has committed metadata. Call it before the controller listener is bound, or
/// controllers that start together would wait for each other.
pub(super) async fn find_with_metadata(
    config: &KafkaConfig,
    cluster_id: &str,
    connector: &SharedConnector,
) -> Result<Option<String>, StartupError> {
    let mut addresses = BTreeSet::from_iter(config.other_controller_addresses().cloned());
    let initial_voters = voters::initial(config)?.map(|voters| voters.addresses()).unwrap_or_default();
    addresses.extend(initial_voters.into_iter().filter(|(id, _)| *id != config.node_id).map(|(_, address)| address));
    let mut requests = JoinSet::new();
    for address in addresses {
        let connector = connector.clone();
        let cluster_id = cluster_id.to_owned();
        requests.spawn(async move {
            let answer = timeout(TIMEOUT, has_metadata(&connector, &address, cluster_id)).await;
            (address, answer.unwrap_or(Err(ClientError::TimedOut(TIMEOUT))))
        });
    }
    while let Some(answered) = requests.join_next().await {
        match answered.expect("a request does not panic") {
            (address, Ok(true)) => return Ok(Some(address)),
            (address, Ok(false)) => debug!(address, "the controller has no metadata of this cluster"),
            (address, Err(ClientError::Io(error))) if error.kind() == ErrorKind::ConnectionRefused => {
                debug!(address, "the controller is not running")
            }
            (address, Err(error)) => {
                warn!("cannot ask the controller at {address} whether it has a metadata log: {error}")
            }
        }
    }
    Ok(None)
}

async fn has_metadata(connector: &SharedConnector, address: &str, cluster_id: String) -> Result<bool, ClientError> {
    let mut connection = NodeConnection::connect(connector, address, "kedge", TIMEOUT).await?;
    // Every version reports finalized features once it has applied records. A passive voter may know only its log's ID.
    let versions = connection.call(FIRST_VERSION_WITH_FEATURES, &own_identity(), TIMEOUT).await?;
    let has_features = !versions.finalized_features.is_empty() && versions.finalized_features_epoch >= 0;
    if !has_features && log_id_api::ask(&mut connection, TIMEOUT).await?.is_none_or(|it| it.metadata_log_id.is_none()) {
        return Ok(false);
    }
    // The cluster ID is checked before the rest of a fetch. Without an answer, the log has to count as this cluster's.
    let request = FetchRequest { cluster_id: Some(cluster_id), ..FetchRequest::default() };
    let response = connection.call(FETCH_VERSION, &request, TIMEOUT / 2).await;
    Ok(!response.is_ok_and(|response| response.error_code == ErrorCode::INCONSISTENT_CLUSTER_ID.0))
}
