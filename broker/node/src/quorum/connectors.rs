//! Sends a starting controller's requests to the others. It has to wait for the answer of one that is running, but not for one that is down.

use std::{collections::BTreeSet, io::ErrorKind, time::Duration};

use kedge_config::KafkaConfig;
use kedge_net::{
    client::ClientError,
    connector::{self, SharedConnector},
};
use tokio::time::{sleep, timeout};
use tracing::warn;

use super::voters::own_endpoint;
use crate::node::Common;

const FIRST_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(3);
/// A port that closes this many connections without a response is taken for a proxy whose controller is down. Waiting for it would keep
/// a new cluster from ever starting.
const MAX_CLOSED_CONNECTIONS: usize = 3;

/// Why a request has no answer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RequestError {
    /// Before the controller's first response.
    #[error(transparent)]
    Connection(#[from] ClientError),
    /// After it, so the controller is running.
    #[error("{0}")]
    Failed(String),
}

/// What a failed request shows about the other controller.
enum Peer {
    Running,
    ClosesConnections,
    Down,
}

/// What to do if a controller was running, but stops before it has answered.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum IfItStops {
    WaitForRestart,
    GiveUp,
}

/// The configured addresses of the other controllers. The bootstrap servers may include this one, which must not wait for itself.
pub(crate) fn other_addresses(config: &KafkaConfig) -> BTreeSet<String> {
    let own = own_endpoint(config).map(|endpoint| kedge_config::address(&endpoint.host, endpoint.port));
    config.other_controller_addresses().filter(|address| Some(*address) != own.as_ref()).cloned().collect()
}

/// Connects to the other controllers.
#[derive(Clone)]
pub(crate) struct Connectors {
    /// With the TLS and SASL of the controller listener.
    pub(crate) secured: SharedConnector,
    /// Without them. The other host's kernel completes such a connection, however slow the two processes are.
    pub(crate) plain: SharedConnector,
}

impl Connectors {
    pub(crate) fn of(common: &Common) -> Connectors {
        Connectors {
            secured: common.security.to_controllers.clone(),
            plain: common.environment.connector_or(connector::plain()),
        }
    }

    /// Repeats `request`, whose argument is a timeout, until it succeeds. Returns an error only if the address is unreachable, or keeps
    /// closing connections without a response.
    pub(crate) async fn ask<T, F: Future<Output = Result<T, RequestError>>>(
        &self,
        address: &str,
        question: &str,
        if_it_stops: IfItStops,
        request: impl Fn(Duration) -> F,
    ) -> Result<T, RequestError> {
        let mut was_running = false;
        let mut closed_connections: usize = 0;
        loop {
            let error = match request(if was_running { RETRY_TIMEOUT } else { FIRST_TIMEOUT }).await {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            match self.classify(address, &error).await {
                Peer::Running => was_running = true,
                _ if was_running && if_it_stops == IfItStops::WaitForRestart => {}
                Peer::ClosesConnections if closed_connections + 1 < MAX_CLOSED_CONNECTIONS => closed_connections += 1,
                Peer::ClosesConnections | Peer::Down => return Err(error),
            }
            if was_running {
                warn!(
                    "waiting for the controller at {address} to say {question}: {error}. See \"Startup does not finish\" in \
                     docs/troubleshooting.md"
                );
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    async fn classify(&self, address: &str, error: &RequestError) -> Peer {
        let RequestError::Connection(error) = error else { return Peer::Running };
        if error.is_refusal() {
            return Peer::Running;
        }
        if !matches!(timeout(ACCEPT_TIMEOUT, self.plain.connect(address)).await, Ok(Ok(_))) {
            return Peer::Down;
        }
        match error {
            ClientError::TimedOut(_) => Peer::Running,
            ClientError::Io(error) if error.kind() == ErrorKind::TimedOut => Peer::Running,
            _ => Peer::ClosesConnections,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{cell::RefCell, future::ready};

    use kedge_net::connector::memory::MemoryNetwork;

    use super::{IfItStops::*, *};

    const ADDRESS: &str = "127.0.0.2:9093";
    const FOREVER: Duration = Duration::from_secs(3600);

    fn errors(count: usize, kind: ErrorKind) -> impl Iterator<Item = RequestError> {
        (0..count).map(move |_| ClientError::Io(kind.into()).into())
    }

    /// Sends a request that succeeds after `errors`, to a port that is open for `uptime`.
    async fn is_answered(if_it_stops: IfItStops, uptime: Duration, errors: impl Iterator<Item = RequestError>) -> bool {
        let network = MemoryNetwork::new(|| Duration::ZERO);
        let listener = network.listen(ADDRESS.parse().unwrap()).unwrap();
        tokio::spawn(async move {
            sleep(uptime).await;
            drop(listener);
        });
        let plain = network.connector([127, 0, 0, 1].into());
        let connectors = Connectors { secured: plain.clone(), plain };
        let errors = RefCell::new(errors);
        let request = |_| ready(errors.borrow_mut().next().map_or(Ok(()), Err));
        connectors.ask(ADDRESS, "something", if_it_stops, request).await.is_ok()
    }

    #[tokio::test(start_paused = true)]
    async fn an_error_of_a_running_controller_is_no_answer() {
        for if_it_stops in [WaitForRestart, GiveUp] {
            for kind in [ErrorKind::PermissionDenied, ErrorKind::InvalidData, ErrorKind::TimedOut] {
                assert!(is_answered(if_it_stops, FOREVER, errors(20, kind)).await, "{kind}");
            }
            let failures = (0..20).map(|_| RequestError::Failed("not authorized".to_owned()));
            assert!(is_answered(if_it_stops, FOREVER, failures).await);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_caller_chooses_whether_to_wait_for_a_controller_that_stops() {
        let uptime = Duration::from_secs(1);
        assert!(is_answered(WaitForRestart, uptime, errors(20, ErrorKind::TimedOut)).await);
        assert!(!is_answered(GiveUp, uptime, errors(20, ErrorKind::TimedOut)).await);
    }

    #[tokio::test(start_paused = true)]
    async fn a_reset_is_retried_but_a_proxy_without_a_backend_is_not_waited_for() {
        assert!(is_answered(WaitForRestart, FOREVER, errors(2, ErrorKind::ConnectionReset)).await);
        assert!(!is_answered(WaitForRestart, FOREVER, errors(3, ErrorKind::ConnectionReset)).await);
    }

    #[test]
    fn a_controller_does_not_ask_itself() {
        let overrides = [
            ("listeners", "PLAINTEXT://own:9092,CONTROLLER://own:9093"),
            ("controller.quorum.voters", ""),
            ("controller.quorum.bootstrap.servers", "own:9093,other:9093"),
        ];
        let overrides = overrides.map(|(key, value)| (key.to_owned(), value.to_owned()));
        let (config, _) = KafkaConfig::default_combined(&overrides).unwrap();
        assert_eq!(Vec::from_iter(other_addresses(&config)), ["other:9093"]);
    }
}
