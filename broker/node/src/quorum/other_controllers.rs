//! Asks the other controllers whether the cluster already has a metadata log, before a controller without one starts.

use std::{io::ErrorKind, time::Duration};

use kedge_cluster::log_id_api;
use kedge_config::KafkaConfig;
use kedge_net::{
    client::{ClientError, NodeConnection},
    connector::SharedConnector,
};
use kedge_protocol::{ErrorCode, messages::FetchRequest};
use tokio::task::JoinSet;
use tracing::{debug, warn};

use super::{
    connectors::{Connectors, IfItStops, RequestError, other_addresses},
    voters,
};
use crate::startup_error::StartupError;

const FETCH_VERSION: i16 = 15;
const FETCH_TIMEOUT: Duration = Duration::from_millis(2_500);

/// The address of a controller of this cluster that has committed metadata. Call it before the controller listener is bound, or
/// controllers that start together would wait for each other.
pub(super) async fn find_with_metadata(
    config: &KafkaConfig,
    cluster_id: &str,
    connectors: &Connectors,
) -> Result<Option<String>, StartupError> {
    let mut addresses = other_addresses(config);
    let initial_voters = voters::initial(config)?.map(|voters| voters.addresses()).unwrap_or_default();
    addresses.extend(initial_voters.into_iter().filter(|(id, _)| *id != config.node_id).map(|(_, address)| address));
    let mut requests = JoinSet::new();
    for address in addresses {
        let connectors = connectors.clone();
        let cluster_id = cluster_id.to_owned();
        requests.spawn(async move {
            let answer = ask(&connectors, &address, &cluster_id).await;
            (address, answer)
        });
    }
    while let Some(answered) = requests.join_next().await {
        match answered.expect("a request does not panic") {
            (address, Ok(true)) => return Ok(Some(address)),
            (address, Ok(false)) => debug!(address, "the controller has no metadata of this cluster"),
            (address, Err(RequestError::Connection(ClientError::Io(error))))
                if error.kind() == ErrorKind::ConnectionRefused =>
            {
                debug!(address, "the controller is not running")
            }
            (address, Err(error)) => {
                warn!("cannot ask the controller at {address} whether it has a metadata log: {error}")
            }
        }
    }
    Ok(None)
}

/// A controller that stops keeps its log, so its answer is still needed.
async fn ask(connectors: &Connectors, address: &str, cluster_id: &str) -> Result<bool, RequestError> {
    let request = |timeout: Duration| has_metadata(&connectors.secured, address, cluster_id, timeout);
    connectors.ask(address, "whether it has a metadata log", IfItStops::WaitForRestart, request).await
}

async fn has_metadata(
    connector: &SharedConnector,
    address: &str,
    cluster_id: &str,
    timeout: Duration,
) -> Result<bool, RequestError> {
    let mut connection = NodeConnection::connect(connector, address, "kedge", timeout).await?;
    // A controller reports finalized features once it has applied records. A passive voter may know only its log's ID.
    let versions = connection.identify(timeout).await?;
    let has_features = !versions.finalized_features.is_empty() && versions.finalized_features_epoch >= 0;
    if !has_features {
        let response = log_id_api::ask(&mut connection, timeout).await;
        let response = response.map_err(|error| RequestError::Failed(error.to_string()))?;
        if response.is_none_or(|it| it.metadata_log_id.is_none()) {
            return Ok(false);
        }
    }
    // The cluster ID is checked before the rest of a fetch. Without an answer, the log has to count as this cluster's.
    let request = FetchRequest { cluster_id: Some(cluster_id.to_owned()), ..FetchRequest::default() };
    let response = connection.call(FETCH_VERSION, &request, FETCH_TIMEOUT).await;
    Ok(!response.is_ok_and(|response| response.error_code == ErrorCode::INCONSISTENT_CLUSTER_ID.0))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use kedge_net::{
        connector::{Connector, Opened, memory::MemoryNetwork},
        dispatch::ApiTable,
        listener::{self, ListenerShared},
    };
    use tokio::time::sleep;

    use super::*;

    const OWN: [u8; 4] = [127, 0, 0, 1];
    const OTHER: [u8; 4] = [127, 0, 0, 2];

    #[derive(Debug)]
    struct WithHandshake(SharedConnector, Duration);

    #[async_trait::async_trait]
    impl Connector for WithHandshake {
        async fn connect(&self, address: &str) -> std::io::Result<Opened> {
            let opened = self.0.connect(address).await?;
            sleep(self.1).await;
            Ok(opened)
        }
    }

    fn network() -> MemoryNetwork {
        MemoryNetwork::new(|| Duration::ZERO)
    }

    /// Whether the other controller, which has metadata, is found.
    async fn is_found(network: &MemoryNetwork, handshake: Duration) -> bool {
        let address = "127.0.0.2:9093";
        let controller_quorum_voters = [(2, address.to_owned())].into();
        let config = KafkaConfig { node_id: 1, controller_quorum_voters, ..KafkaConfig::for_test() };
        let mut apis = ApiTable::new();
        apis.report_features(Box::new(|response| {
            response.finalized_features = vec![Default::default()];
            response.finalized_features_epoch = 0;
        }));
        let socket = network.listen(address.parse().unwrap()).unwrap();
        let _voter = listener::start(socket, ListenerShared::for_test("CONTROLLER", apis)).unwrap();
        let plain = network.connector(OWN.into());
        let connectors = Connectors { secured: Arc::new(WithHandshake(plain.clone(), handshake)), plain };
        find_with_metadata(&config, "cluster", &connectors).await.unwrap().is_some()
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_handshake_is_waited_for() {
        assert!(is_found(&network(), Duration::from_secs(6)).await);
    }

    #[tokio::test(start_paused = true)]
    async fn a_controller_that_hangs_is_waited_for_through_its_restart() {
        let network = network();
        network.cut(OTHER.into(), OWN.into());
        let restart = async {
            sleep(Duration::from_secs(300)).await;
            network.refuse(OWN.into(), OTHER.into());
            network.reset(OWN.into(), OTHER.into());
            sleep(Duration::from_secs(300)).await;
            network.admit(OWN.into(), OTHER.into());
            network.mend(OTHER.into(), OWN.into());
        };
        assert!(tokio::join!(is_found(&network, Duration::ZERO), restart).0);
    }

    #[tokio::test(start_paused = true)]
    async fn a_host_that_is_down_is_not_waited_for() {
        let network = network();
        network.cut(OWN.into(), OTHER.into());
        assert!(!is_found(&network, Duration::ZERO).await);
    }
}
