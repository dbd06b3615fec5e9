//! Authenticates with SASL on what another connector opens.

use std::{io, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use kedge_protocol::{
    ErrorCode, Message, Request,
    messages::{ApiVersionsRequest, SaslAuthenticateRequest, SaslHandshakeRequest},
};
use kedge_security::sasl::{
    SaslError,
    client::{ClientExchange, ClientLogin},
};
use tokio::{
    sync::watch,
    time::{Instant, timeout},
};

use super::{Connector, Opened, SharedConnector, Stream, host_of};
use crate::{
    blocking::elsewhere,
    client::{ClientError, call_on},
    limits::LOGIN_TIMEOUT,
    random::random_bytes,
};

/// Opens connections as `inner` does, and authenticates on each with what `login` holds then.
pub fn over(inner: SharedConnector, login: watch::Receiver<ClientLogin>) -> SharedConnector {
    std::sync::Arc::new(SaslConnector { inner, login })
}

/// Why authentication has failed. A refusal is `PermissionDenied`. After a broken connection, a retry may succeed.
struct Failed(io::ErrorKind, String);

impl From<String> for Failed {
    fn from(refusal: String) -> Failed {
        Failed(io::ErrorKind::PermissionDenied, refusal)
    }
}

impl From<SaslError> for Failed {
    fn from(error: SaslError) -> Failed {
        error.to_string().into()
    }
}

#[derive(Debug)]
struct SaslConnector {
    inner: SharedConnector,
    login: watch::Receiver<ClientLogin>,
}

#[async_trait]
impl Connector for SaslConnector {
    async fn connect(&self, address: &str) -> io::Result<Opened> {
        let Opened { mut stream, until } = self.inner.connect(address).await?;
        let login = self.login.borrow().clone();
        let mechanism = login.mechanism();
        let failed =
            |Failed(kind, what)| io::Error::new(kind, format!("authentication with {mechanism} failed: {what}"));
        let done = timeout(LOGIN_TIMEOUT, authenticate(&mut stream, login, host_of(address).to_owned())).await;
        let late = |_| Err(Failed(io::ErrorKind::TimedOut, format!("timed out after {LOGIN_TIMEOUT:?}")));
        let lifetime = done.unwrap_or_else(late).map_err(failed)?;
        // Before the peer thinks so, as the Java client does.
        let ends = lifetime.map(|lifetime| Instant::now() + lifetime * 85 / 100);
        Ok(Opened { stream, until: until.into_iter().chain(ends).min() })
    }
}

/// How long the session lasts, if it has an end.
async fn authenticate(stream: &mut Stream, login: ClientLogin, host: String) -> Result<Option<Duration>, Failed> {
    let mechanism = login.mechanism().name();
    // A peer closes the connection for a version that it does not know.
    let served = call(stream, 0, &ApiVersionsRequest::default()).await?.api_keys;
    let key = SaslAuthenticateRequest::KEY.0;
    let newest = served.iter().find(|api| api.api_key == key).map_or(0, |api| api.max_version);
    let api_version = newest.min(SaslAuthenticateRequest::MAX_VERSION);
    let handshake = call(stream, 1, &SaslHandshakeRequest { mechanism: mechanism.to_owned() }).await?;
    if handshake.error_code == ErrorCode::ILLEGAL_SASL_STATE.0 {
        let protocol = if matches!(stream, Stream::Tls(_)) { "SSL" } else { "PLAINTEXT" };
        return Err(format!("the listener does not use SASL: security.protocol must be {protocol}").into());
    }
    if handshake.error_code != 0 {
        return Err(format!("the peer offers only {}", handshake.mechanisms.join(", ")).into());
    }
    let nonce = format!("{:032x}", u128::from_be_bytes(random_bytes()));
    let failed = |_| "internal error".to_owned();
    let (mut exchange, mut token) =
        elsewhere(move || ClientExchange::begin(login, &host, nonce)).await.map_err(failed)??;
    loop {
        let request = SaslAuthenticateRequest { auth_bytes: Bytes::from(token) };
        let answer = call(stream, api_version, &request).await?;
        if answer.error_code != 0 {
            return Err(answer.error_message.unwrap_or_else(|| ErrorCode(answer.error_code).to_string()).into());
        }
        // A password's hash takes milliseconds.
        let (next, back) = elsewhere(move || (exchange.answer(&answer.auth_bytes), exchange)).await.map_err(failed)?;
        exchange = back;
        match next? {
            Some(next) => token = next,
            None => {
                let lifetime_ms = u64::try_from(answer.session_lifetime_ms).unwrap_or(0);
                return Ok((lifetime_ms > 0).then(|| Duration::from_millis(lifetime_ms)));
            }
        }
    }
}

async fn call<R: Request>(stream: &mut Stream, api_version: i16, request: &R) -> Result<R::Response, Failed> {
    call_on(stream, api_version, request).await.map_err(|problem: ClientError| match problem {
        ClientError::Io(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
            Failed(error.kind(), "the peer closed the connection; check that its listener uses SASL".to_owned())
        }
        ClientError::Io(error) => Failed(error.kind(), error.to_string()),
        other => Failed(io::ErrorKind::Other, other.to_string()),
    })
}
