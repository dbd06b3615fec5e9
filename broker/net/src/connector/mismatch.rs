//! Finds out whether a listener has closed a client's connection because the client has the wrong `security.protocol`.
//!
//! A broker that is stopping closes connections too, so the error alone proves nothing. A second connection asks the listener. It
//! carries no credentials.

use std::{io, time::Duration};

use async_trait::async_trait;
use kedge_protocol::{
    ErrorCode, Request,
    messages::{ApiVersionsRequest, SaslHandshakeRequest},
};
use tokio::time::timeout;

use super::{Connector, Opened, SharedConnector, plain};
use crate::client::{call_on, is_closed_by_peer};

const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
/// No listener has this mechanism, so a SASL listener answers with those that it has.
const UNKNOWN_MECHANISM: &str = "NONE";

#[derive(Debug)]
pub(super) struct Diagnosing {
    pub(super) inner: SharedConnector,
    pub(super) is_tls: bool,
    pub(super) is_sasl: bool,
}

#[async_trait]
impl Connector for Diagnosing {
    async fn connect(&self, address: &str) -> io::Result<Opened> {
        let error = match self.inner.connect(address).await {
            Err(error) if self.is_tls && is_closed_by_peer(&error) => error,
            opened => return opened,
        };
        Err(match probe(&plain(), address, &ApiVersionsRequest::default()).await {
            Some(_) => refusal("the listener does not use TLS: security.protocol must be PLAINTEXT or SASL_PLAINTEXT"),
            None => error,
        })
    }

    async fn explain(&self, address: &str, error: io::Error) -> io::Error {
        if self.is_sasl || !is_closed_by_peer(&error) {
            return error;
        }
        let handshake = SaslHandshakeRequest { mechanism: UNKNOWN_MECHANISM.to_owned() };
        match probe(&self.inner, address, &handshake).await {
            Some(answer) if answer.error_code == ErrorCode::UNSUPPORTED_SASL_MECHANISM.0 => refusal(&format!(
                "the listener uses SASL: security.protocol must be {}, and sasl.mechanism must be {}",
                if self.is_tls { "SASL_SSL" } else { "SASL_PLAINTEXT" },
                answer.mechanisms.join(" or ")
            )),
            _ => error,
        }
    }
}

fn refusal(text: &str) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, text)
}

/// Sends one request in version 0, which every broker with that API serves.
async fn probe<R: Request>(connector: &SharedConnector, address: &str, request: &R) -> Option<R::Response> {
    let ask = async {
        let mut stream = connector.connect(address).await.ok()?.stream;
        call_on(&mut stream, 0, request).await.ok()
    };
    timeout(PROBE_TIMEOUT, ask).await.ok().flatten()
}
