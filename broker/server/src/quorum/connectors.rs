//! Tells a controller that is slow from one whose host is down. A starting controller has to wait for the first, but not for the second.

use std::{io::ErrorKind, time::Duration};

use kedge_net::{
    client::ClientError,
    connector::{self, SharedConnector},
};
use tokio::time::timeout;

use crate::node::Common;

const ACCEPT_TIMEOUT: Duration = Duration::from_secs(3);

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
        let in_memory = common.environment.network.as_ref().map(|(network, own)| network.connector(*own));
        Connectors {
            secured: common.security.to_controllers.clone(),
            plain: in_memory.unwrap_or_else(connector::plain),
        }
    }

    /// Whether `error` is a timeout, although a process listens on the address.
    pub(crate) async fn is_slow(&self, address: &str, error: &ClientError) -> bool {
        let is_timeout = match error {
            ClientError::Io(error) => error.kind() == ErrorKind::TimedOut,
            error => matches!(error, ClientError::TimedOut(_)),
        };
        is_timeout && matches!(timeout(ACCEPT_TIMEOUT, self.plain.connect(address)).await, Ok(Ok(_)))
    }
}
