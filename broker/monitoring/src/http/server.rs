//! Serves the endpoints of one port over HTTP/1.1.
//!
//! An agent can name the admin port, often with a wider address or with TLS. Both endpoints then share a socket, but each
//! keeps its own address and protection: a request goes to the first endpoint that has its local address and its path.

use std::{
    convert::Infallible,
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use http_body_util::{BodyExt as _, Limited};
use hyper::{
    StatusCode,
    body::Incoming,
    header::{AUTHORIZATION, HeaderValue, WWW_AUTHENTICATE},
    server::conn::http1,
    service::service_fn,
};
use hyper_util::rt::{TokioIo, TokioTimer};
use kedge_net::blocking::elsewhere;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpListener, TcpSocket, TcpStream},
    sync::Semaphore,
    task::JoinSet,
    time::{sleep, timeout},
};
use tracing::{debug, warn};

use super::{Endpoint, Request, Response, Tls, text};

/// Connections at once. Probes and a few scrapers need no more.
const CONNECTIONS_MAX: usize = 32;
/// How many of them may be at an address that only one of two endpoints has. The rest stays free for probes on loopback.
const UNSHARED_CONNECTIONS_MAX: usize = 24;
const BACKLOG: u32 = 1024;
const HEAD_BYTES_MAX: usize = 8 * 1024;
const HEADERS_MAX: usize = 32;
const BODY_BYTES_MAX: usize = 1 << 20;
/// The time for a TLS handshake, for a request's head and for its body. An idle connection is kept equally long.
const READ_TIMEOUT: Duration = Duration::from_secs(30);
/// A connection takes no new request after this time, and is closed [`READ_TIMEOUT`] later.
const CONNECTION_AGE_MAX: Duration = Duration::from_secs(300);
/// The pause after a failed accept, which usually means that the process is out of file descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);
/// How often keystores are read again, as in jmx_exporter.
const TLS_RELOAD_INTERVAL: Duration = Duration::from_secs(3600);
/// The first byte of every TLS connection.
const TLS_HANDSHAKE: u8 = 0x16;

/// A port that is served until this is dropped.
#[derive(Debug)]
pub struct RunningPort {
    /// Where it listens.
    pub addresses: Vec<SocketAddr>,
    _tasks: JoinSet<()>,
}

/// Serves endpoints that have the same port. Only the first one may have TLS.
///
/// # Errors
/// An address cannot be bound.
pub fn start(endpoints: Vec<Endpoint>) -> io::Result<RunningPort> {
    let mut wanted: Vec<SocketAddr> = Vec::new();
    for Endpoint { address, .. } in &endpoints {
        wanted.retain(|other| !covers(*address, other.ip()));
        if !wanted.iter().any(|other| covers(*other, address.ip())) {
            wanted.push(*address);
        }
    }
    let listeners = wanted.into_iter().map(bind).collect::<io::Result<Vec<TcpListener>>>()?;
    let addresses = listeners.iter().map(TcpListener::local_addr).collect::<io::Result<_>>()?;
    let mut tasks = JoinSet::new();
    for listener in listeners {
        tasks.spawn(accept(listener, endpoints.clone()));
    }
    for Endpoint { name, protection, .. } in endpoints {
        protection.tls.map(|tls| tasks.spawn(reload_stores(name, tls)));
    }
    Ok(RunningPort { addresses, _tasks: tasks })
}

/// Whether a socket that is bound to `bound` takes connections to `local`.
fn covers(bound: SocketAddr, local: IpAddr) -> bool {
    let local = local.to_canonical();
    bound.ip().to_canonical() == local || (bound.ip().is_unspecified() && (bound.is_ipv6() || local.is_ipv4()))
}

fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = match address.is_ipv6().then(TcpSocket::new_v6) {
        None => TcpSocket::new_v4()?,
        // The kernel has no IPv6.
        Some(Err(_)) if address.ip().is_unspecified() => return bind((Ipv4Addr::UNSPECIFIED, address.port()).into()),
        Some(socket) => {
            let socket = socket?;
            rustix::net::sockopt::set_ipv6_v6only(&socket, false)?;
            socket
        }
    };
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

async fn reload_stores(name: &'static str, tls: Tls) {
    loop {
        sleep(TLS_RELOAD_INTERVAL).await;
        let Tls { server, keys } = tls.clone();
        if let Ok(Err(error)) = elsewhere(move || server.renew(&keys)).await {
            warn!("the {name} port keeps its current certificate: {}", error.problem);
        }
    }
}

async fn accept(listener: TcpListener, endpoints: Vec<Endpoint>) {
    let mut connections = JoinSet::new();
    let unshared = Arc::new(Semaphore::new(UNSHARED_CONNECTIONS_MAX));
    loop {
        // Further clients wait in the listen backlog.
        if connections.len() >= CONNECTIONS_MAX {
            connections.join_next().await;
        }
        match listener.accept().await {
            Ok((socket, peer)) => {
                let served = serve_socket(socket, endpoints.clone(), unshared.clone());
                connections.spawn(async move {
                    if let Err(error) = served.await {
                        debug!(%peer, %error, "an HTTP connection ended with an error");
                    }
                });
            }
            Err(error) => {
                warn!(%error, "failed to accept an HTTP connection");
                sleep(ACCEPT_BACKOFF).await;
            }
        }
    }
}

async fn serve_socket(socket: TcpStream, mut endpoints: Vec<Endpoint>, unshared: Arc<Semaphore>) -> io::Result<()> {
    let local = socket.local_addr()?.ip();
    let is_unshared = !endpoints.iter().all(|endpoint| covers(endpoint.address, local));
    let _permit = is_unshared.then(|| unshared.try_acquire()).transpose().map_err(io::Error::other)?;
    endpoints.retain(|endpoint| covers(endpoint.address, local));
    let mut first_byte = [0];
    timeout(READ_TIMEOUT, socket.peek(&mut first_byte)).await??;
    match endpoints.first().and_then(|endpoint| endpoint.protection.tls.as_ref()) {
        Some(tls) if first_byte == [TLS_HANDSHAKE] => {
            let (stream, _) = timeout(READ_TIMEOUT, tls.server.accept(socket)).await??;
            serve_stream(Box::new(stream), &endpoints, true).await
        }
        _ => serve_stream(Box::new(socket), &endpoints, false).await,
    }
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

async fn serve_stream(stream: Box<dyn Stream>, endpoints: &[Endpoint], is_tls: bool) -> io::Result<()> {
    let service = service_fn(|request| async move { Ok::<_, Infallible>(answer(endpoints, is_tls, request).await) });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(READ_TIMEOUT)
        .max_buf_size(HEAD_BYTES_MAX)
        .max_headers(HEADERS_MAX)
        .serve_connection(TokioIo::new(stream), service);
    let mut connection = std::pin::pin!(connection);
    if let Ok(ended) = timeout(CONNECTION_AGE_MAX, &mut connection).await {
        return ended.map_err(io::Error::other);
    }
    // Scrape intervals divide the age, so a scrape is likely to be in progress just now.
    connection.as_mut().graceful_shutdown();
    timeout(READ_TIMEOUT, connection).await?.map_err(io::Error::other)
}

async fn answer(endpoints: &[Endpoint], is_tls: bool, request: hyper::Request<Incoming>) -> Response {
    let path = request.uri().path().trim_end_matches('/');
    let Some(Endpoint { protection, service, .. }) = endpoints.iter().find(|it| it.service.has_path(path)) else {
        return text(StatusCode::NOT_FOUND, "not found\n");
    };
    if protection.tls.is_some() && !is_tls {
        return text(StatusCode::BAD_REQUEST, "this path requires HTTPS\n");
    }
    let credentials = request.headers().get(AUTHORIZATION).and_then(|header| header.to_str().ok());
    let credentials = credentials.unwrap_or_default().to_owned();
    if let Some(password) = protection.password.clone()
        && !matches!(elsewhere(move || password.accepts(&credentials)).await, Ok(true))
    {
        let mut response = text(StatusCode::UNAUTHORIZED, "this path requires a user name and a password\n");
        response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"kedge\""));
        return response;
    }
    let (head, body) = request.into_parts();
    let Ok(Ok(body)) = timeout(READ_TIMEOUT, Limited::new(body, BODY_BYTES_MAX).collect()).await else {
        return text(StatusCode::BAD_REQUEST, "the request body is incomplete, or larger than 1 MiB\n");
    };
    service.clone().answer(Request::from_parts(head, body.to_bytes())).await
}
