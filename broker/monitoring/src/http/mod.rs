//! The node's HTTP endpoints: the admin port, and the ports of the agents. [`start`] serves them.

mod password;
mod server;

use std::{fmt, net::SocketAddr, sync::Arc};

use async_trait::async_trait;
use bytes::Bytes;
use http_body_util::Full;
use hyper::{StatusCode, header};
use kedge_net::blocking::elsewhere;
use kedge_security::{
    ListenerKeys, Secret,
    tls::{ServerTls, TlsError},
};

pub(crate) use self::password::{BasicAuthentication, PasswordHash};
pub use self::server::{RunningPort, start};

/// A request with its whole body.
pub type Request = hyper::Request<Bytes>;
/// A response with its whole body.
pub type Response = hyper::Response<Full<Bytes>>;

/// What an endpoint answers.
#[async_trait]
pub trait Service: Send + Sync {
    /// Whether it has this path, which has no `/` at its end.
    fn has_path(&self, path: &str) -> bool;

    /// Answers a request for such a path.
    async fn answer(self: Arc<Self>, request: Request) -> Response;
}

/// A service, where it is offered, and to whom.
#[derive(Clone)]
pub struct Endpoint {
    /// Its name in the log.
    pub name: &'static str,
    /// The unspecified IPv6 address includes IPv4.
    pub address: SocketAddr,
    /// What it requires of a client.
    pub protection: Protection,
    /// What it answers.
    pub service: Arc<dyn Service>,
}

impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Endpoint").field("name", &self.name).field("address", &self.address).finish_non_exhaustive()
    }
}

/// The TLS and the password of an endpoint. The default has neither.
#[derive(Clone, Default)]
pub struct Protection {
    pub(crate) tls: Option<Tls>,
    pub(crate) password: Option<Arc<BasicAuthentication>>,
}

impl fmt::Display for Protection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let with = |is_set: bool| if is_set { "with" } else { "without" };
        write!(f, "{} TLS and {} a password", with(self.tls.is_some()), with(self.password.is_some()))
    }
}

#[derive(Clone)]
pub(crate) struct Tls {
    server: ServerTls,
    /// For reading the stores again.
    keys: ListenerKeys,
}

impl Tls {
    /// From those of Kafka's `ssl.*` keys that have a value.
    pub(crate) fn new(keys: impl IntoIterator<Item = (&'static str, Option<String>)>) -> Result<Tls, TlsError> {
        // Unlike Kafka's listeners, the agents accept a renewed certificate with other names.
        let renewal = ["ssl.allow.dn.changes", "ssl.allow.san.changes"].map(|key| (key, Some("true".to_owned())));
        let keys =
            keys.into_iter().chain(renewal).filter_map(|(key, value)| Some((key.to_owned(), Secret::new(value?))));
        let keys = ListenerKeys::of_client(keys.collect());
        Ok(Tls { server: ServerTls::new(&keys, false, false)?, keys })
    }
}

/// Keeps later endpoints of its port from answering a path.
pub(crate) struct Unavailable {
    pub(crate) path: &'static str,
}

#[async_trait]
impl Service for Unavailable {
    fn has_path(&self, path: &str) -> bool {
        path == self.path
    }

    async fn answer(self: Arc<Self>, _request: Request) -> Response {
        text(StatusCode::SERVICE_UNAVAILABLE, "the agent's settings cannot be applied; see the node's log\n")
    }
}

/// Makes a response on a thread for blocking work. The connection's own task must not block: if the node stopped meanwhile, the
/// task would go on to poll a timer of a runtime that has shut down, which panics.
pub async fn blocking(respond: impl FnOnce() -> Response + Send + 'static) -> Response {
    elsewhere(respond).await.unwrap_or_else(|_| text(StatusCode::INTERNAL_SERVER_ERROR, "internal error\n"))
}

/// A response in plain text.
pub fn text(status: StatusCode, body: impl Into<Bytes>) -> Response {
    typed(status, "text/plain; charset=utf-8", body)
}

/// A response of any media type.
pub fn typed(status: StatusCode, content_type: &'static str, body: impl Into<Bytes>) -> Response {
    let response = hyper::Response::builder()
        .status(status)
        .header(header::CONTENT_TYPE, content_type)
        // Bodies quote client IDs and requests, which a browser must not take for HTML.
        .header(header::X_CONTENT_TYPE_OPTIONS, "nosniff");
    response.body(Full::new(body.into())).expect("the status and the headers are valid")
}

/// The decoded values of a parameter in a request's query string.
pub(crate) fn query_values(request: &Request, name: &str) -> Vec<String> {
    let pairs = request.uri().query().unwrap_or_default().split('&').filter_map(|pair| pair.split_once('='));
    pairs.filter(|(key, _)| percent_decoded(key) == name).map(|(_, value)| percent_decoded(value)).collect()
}

pub(crate) fn percent_decoded(text: &str) -> String {
    percent_encoding::percent_decode_str(text).decode_utf8_lossy().into_owned()
}
