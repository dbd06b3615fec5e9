//! Asks the other controllers whether the cluster already has a metadata log, before a controller without one starts.

use std::{collections::BTreeSet, io::ErrorKind, time::Duration};

use kedge_config::KafkaConfig;
use kedge_net::{
    client::{ClientError, NodeConnection},
    connector::SharedConnector,
    node_api::own_identity,
};
use kedge_protocol::{ErrorCode, messages::FetchRequest};
use tokio::task::JoinSet;
use tracing::{debug, warn};

use super::voters;
use crate::{log_id_api, startup_error::StartupError};

const FIRST_VERSION_WITH_FEATURES: i16 = 3;
const FETCH_VERSION: i16 = 15;
const TIMEOUT: Duration = Duration::from_secs(5);
/// A new cluster has to start while a host is down. One timeout does not show that, because a busy host is as slow with its first
/// TLS handshake.
const CONNECTION_ATTEMPTS: u32 = 3;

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
            let answer = ask(&connector, &address, &cluster_id).await;
            (address, answer)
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

/// A controller that accepts connections is running and may have the log, so it is asked until it answers.
async fn ask(connector: &SharedConnector, address: &str, cluster_id: &str) -> Result<bool, ClientError> {
    loop {
        match has_metadata(connect(connector, address).await?, cluster_id).await {
            Err(ClientError::TimedOut(_)) => warn!(
                "waiting for the controller at {address} to say whether it has a metadata log. It accepts connections, but does \
                 not answer. If it hangs, restart it"
            ),
            answer => return answer,
        }
    }
}

async fn connect(connector: &SharedConnector, address: &str) -> Result<NodeConnection, ClientError> {
    let mut attempt = 1;
    loop {
        match NodeConnection::connect(connector, address, "kedge", TIMEOUT).await {
            Err(ClientError::TimedOut(_)) if attempt < CONNECTION_ATTEMPTS => attempt += 1,
            connection => return connection,
        }
    }
}

async fn has_metadata(mut connection: NodeConnection, cluster_id: &str) -> Result<bool, ClientError> {
    // Every version reports finalized features once it has applied records. A passive voter may know only its log's ID.
    let versions = connection.call(FIRST_VERSION_WITH_FEATURES, &own_identity(), TIMEOUT).await?;
    let has_features = !versions.finalized_features.is_empty() && versions.finalized_features_epoch >= 0;
    if !has_features && log_id_api::ask(&mut connection, TIMEOUT).await?.is_none_or(|it| it.metadata_log_id.is_none()) {
        return Ok(false);
    }
    // The cluster ID is checked before the rest of a fetch. Without an answer, the log has to count as this cluster's.
    let request = FetchRequest { cluster_id: Some(cluster_id.to_owned()), ..FetchRequest::default() };
    let response = connection.call(FETCH_VERSION, &request, TIMEOUT / 2).await;
    Ok(!response.is_ok_and(|response| response.error_code == ErrorCode::INCONSISTENT_CLUSTER_ID.0))
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use kedge_net::{
        connector::memory::MemoryNetwork,
        dispatch::ApiTable,
        listener::{self, ListenerShared},
    };

    use super::*;

    const OWN: [u8; 4] = [127, 0, 0, 1];
    const OTHER: [u8; 4] = [127, 0, 0, 2];

    /// Whether a controller with metadata is found, if nothing arrives in one direction at first.
    async fn is_found_despite(from: IpAddr, to: IpAddr, delay: Duration) -> bool {
        let address = "127.0.0.2:9093";
        let controller_quorum_voters = [(2, address.to_owned())].into();
        let config = KafkaConfig { node_id: 1, controller_quorum_voters, ..KafkaConfig::for_test() };
        let mut apis = ApiTable::new();
        apis.report_features(Box::new(|response| {
            response.finalized_features = vec![Default::default()];
            response.finalized_features_epoch = 0;
        }));
        let network = MemoryNetwork::new(|| Duration::ZERO);
        let socket = network.listen(address.parse().unwrap()).unwrap();
        let _voter = listener::start(socket, ListenerShared::for_test("CONTROLLER", apis)).unwrap();
        let connector = network.connector(OWN.into());
        network.cut(from, to);
        tokio::spawn(async move {
            tokio::time::sleep(delay).await;
            network.mend(from, to);
        });
        find_with_metadata(&config, "cluster", &connector).await.unwrap().is_some()
    }

    #[tokio::test(start_paused = true)]
    async fn a_controller_that_accepts_connections_is_asked_until_it_answers() {
        assert!(is_found_despite(OTHER.into(), OWN.into(), Duration::from_secs(301)).await);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_connection_is_waited_for_but_a_host_that_is_down_is_not() {
        assert!(is_found_despite(OWN.into(), OTHER.into(), Duration::from_secs(12)).await);
        assert!(!is_found_despite(OWN.into(), OTHER.into(), Duration::from_secs(16)).await);
    }
}
