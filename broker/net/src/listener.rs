//! A bound listener: accepts within its limits, one task per connection.

use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use kedge_protocol::AtomicMonotonicTime;
use kedge_security::tls::ServerTls;
use parking_lot::Mutex;
use tokio::{
    net::{TcpListener, TcpSocket},
    sync::{oneshot, watch},
    task::{AbortHandle, JoinHandle, JoinSet},
    time::sleep,
};
use tracing::{debug, info, warn};

use super::connection::{ClusterLane, Connection, Ended, FrameBudget, SaslListener};
use crate::{
    clock::SharedClock,
    connector::{Stream, memory::MemoryListener},
    context::Authorizer,
    dispatch::ApiTable,
    quotas::{Quotas, Windows},
    refusals::Refusals,
    request_metrics::{RequestMetrics, RequestName},
    response_budget::ResponseBudget,
};

/// Bounds of a listener's connections.
#[derive(Clone, Debug)]
pub struct ConnectionLimits {
    /// `socket.request.max.bytes`.
    pub frame_max_bytes: usize,
    /// `connections.max.idle.ms`.
    pub idle: Duration,
    /// `max.connections`.
    pub connections_max: usize,
    /// `max.connections.per.ip`.
    pub connections_per_ip_max: usize,
    /// `max.connections.per.ip.overrides`.
    pub per_ip_overrides: BTreeMap<IpAddr, usize>,
    /// `max.connection.creation.rate`.
    pub creation_rate_max: i32,
    /// `kedge.max.pipelined.produce.requests`.
    pub pipelined_requests_max: usize,
}

/// How a listening socket is made.
#[derive(Clone, Copy, Debug)]
pub struct SocketOptions {
    /// `socket.send.buffer.bytes`; None leaves it to the system.
    pub send_buffer_bytes: Option<u32>,
    /// `socket.receive.buffer.bytes`; None leaves it to the system.
    pub receive_buffer_bytes: Option<u32>,
    /// `socket.listen.backlog.size`.
    pub backlog: u32,
}

/// A socket that has its address, and refuses connections until it listens.
#[derive(Debug)]
pub struct BoundSocket {
    socket: TcpSocket,
    backlog: u32,
}

impl BoundSocket {
    /// Where it is bound; the port is known even if 0 was asked for.
    pub fn local_address(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    /// From now on, clients can connect.
    pub fn listen(self) -> io::Result<TcpListener> {
        self.socket.listen(self.backlog)
    }
}

/// Binds the first of the addresses that `host:port` stands for and can be bound. Accepted connections have the socket's buffers.
pub async fn bind(address: &str, options: SocketOptions) -> io::Result<BoundSocket> {
    let mut last = io::Error::new(io::ErrorKind::AddrNotAvailable, "the host name resolves to no address");
    for address in tokio::net::lookup_host(address).await? {
        match bind_one(address, options) {
            Ok(socket) => return Ok(socket),
            Err(error) => last = error,
        }
    }
    Err(last)
}

fn bind_one(address: SocketAddr, options: SocketOptions) -> io::Result<BoundSocket> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.set_reuseaddr(true)?;
    // Before listen: the window of a connection is agreed on as it is opened.
    if let Some(asked) = options.send_buffer_bytes {
        socket.set_send_buffer_size(asked)?;
        tell_clamp("socket.send.buffer.bytes", "wmem_max", asked, socket.send_buffer_size()?);
    }
    if let Some(asked) = options.receive_buffer_bytes {
        socket.set_recv_buffer_size(asked)?;
        tell_clamp("socket.receive.buffer.bytes", "rmem_max", asked, socket.recv_buffer_size()?);
    }
    socket.bind(address)?;
    Ok(BoundSocket { socket, backlog: options.backlog })
}

/// Linux doubles what is asked for, and cuts it at a bound of the machine without a word.
fn tell_clamp(key: &str, bound: &str, asked: u32, granted: u32) {
    if granted / 2 < asked {
        let granted = granted / 2;
        info!("{key} is {asked}, but the operating system granted only {granted}; the limit is net.core.{bound}");
    }
}

/// What all connections of a listener share.
#[derive(Debug)]
pub struct ListenerShared {
    /// The node that listens, if requests that are meant for another one are to end their connection.
    pub node_id: Option<i32>,
    /// Listener name, upper case.
    pub listener_name: Arc<str>,
    /// How it is encrypted, if it is.
    pub tls: Option<ServerTls>,
    /// How clients authenticate with SASL. With None, a client's principal comes from its connection.
    pub sasl: Option<Arc<SaslListener>>,
    /// What it serves.
    pub apis: ApiTable,
    /// Its bounds.
    pub limits: ConnectionLimits,
    /// Who is connected, over all listeners that share the bounds.
    pub census: Arc<Census>,
    /// Brokers use this listener and clients use others, so `max.connections` does not apply to it.
    pub is_protected: bool,
    /// Memory for requests, shared by the listeners of a role.
    pub budget: FrameBudget,
    /// Where the connections between a controller and a broker go, on a listener that clients use too.
    pub cluster_lane: Option<ClusterLane>,
    /// Memory for responses, shared by the same listeners.
    pub responses: Arc<ResponseBudget>,
    /// Counts of requests, by API.
    pub requests: Arc<RequestMetrics>,
    /// The node's clock.
    pub clock: SharedClock,
    /// Who decides what is allowed.
    pub authorizer: Arc<dyn Authorizer>,
    /// What clients may take.
    pub quotas: Arc<Quotas>,
}

impl ListenerShared {
    /// Kafka's name for its combination of TLS and SASL.
    pub(crate) fn security_protocol(&self) -> &'static str {
        match (&self.sasl, &self.tls) {
            (None, None) => "PLAINTEXT",
            (None, Some(_)) => "SSL",
            (Some(_), None) => "SASL_PLAINTEXT",
            (Some(_), Some(_)) => "SASL_SSL",
        }
    }

    /// A plain listener with bounds that no test meets unless it sets its own.
    pub fn for_test(listener_name: &str, apis: ApiTable) -> ListenerShared {
        ListenerShared {
            node_id: None,
            listener_name: listener_name.into(),
            tls: None,
            sasl: None,
            apis,
            limits: ConnectionLimits {
                frame_max_bytes: 1 << 20,
                idle: Duration::from_secs(600),
                connections_max: 100,
                connections_per_ip_max: 100,
                per_ip_overrides: BTreeMap::new(),
                creation_rate_max: i32::MAX,
                pipelined_requests_max: 64,
            },
            census: Arc::default(),
            is_protected: false,
            budget: FrameBudget::new(1 << 20),
            cluster_lane: None,
            responses: ResponseBudget::new(1 << 30, 2),
            requests: Arc::default(),
            clock: Arc::new(crate::clock::SystemClock),
            authorizer: Arc::new(crate::context::AllowAll),
            quotas: Arc::new(Quotas::new(Windows::default())),
        }
    }
}

/// Connections alive now, by peer address.
#[derive(Debug, Default)]
pub struct Census {
    by_address: Mutex<BTreeMap<IpAddr, usize>>,
    total: AtomicUsize,
    clients: Mutex<Vec<Client>>,
    /// Which of them the log has named as refused.
    pub(super) refusals: Arc<Refusals>,
    /// Which of them speak what Kafka 4 does not.
    pub old_clients: crate::old_clients::OldClients,
}

/// A connection that gives way when a broker comes and `max.connections` is reached.
#[derive(Debug)]
struct Client {
    last_request_ms: Arc<AtomicMonotonicTime>,
    task: AbortHandle,
}

impl Census {
    fn add_client(&self, client: Client) {
        let mut clients = self.clients.lock();
        // Those that ended are looked for only now and then.
        if clients.len() == clients.capacity() {
            clients.retain(|client| !client.task.is_finished());
        }
        clients.push(client);
    }

    /// Ends the client's connection that has been idle for the longest time, as Kafka does (`closeExcessConnections`).
    fn make_room(&self) {
        let mut clients = self.clients.lock();
        clients.retain(|client| !client.task.is_finished());
        let oldest = (0..clients.len()).min_by_key(|place| clients[*place].last_request_ms.load(Ordering::Relaxed));
        if let Some(oldest) = oldest {
            clients.swap_remove(oldest).task.abort();
            info!("max.connections reached: closed the longest-idle client connection to accept a broker connection");
        }
    }

    /// Counts a new connection in, unless it is one too many.
    fn admit(self: &Arc<Self>, address: IpAddr, limits: &ConnectionLimits, is_protected: bool) -> Option<Seat> {
        let mut by_address = self.by_address.lock();
        if !is_protected && self.total.load(Ordering::Relaxed) >= limits.connections_max {
            return None;
        }
        let per_ip_max = limits.per_ip_overrides.get(&address).copied().unwrap_or(limits.connections_per_ip_max);
        let count = by_address.get(&address).copied().unwrap_or(0);
        if count >= per_ip_max {
            return None;
        }
        let count = by_address.entry(address).or_default();
        *count += 1;
        let is_above_max = self.total.fetch_add(1, Ordering::Relaxed) >= limits.connections_max;
        drop(by_address);
        if is_above_max {
            self.make_room();
        }
        Some(Seat { census: self.clone(), address })
    }
}

/// One admitted connection; gives its place back when dropped.
struct Seat {
    census: Arc<Census>,
    address: IpAddr,
}

impl Drop for Seat {
    fn drop(&mut self) {
        let mut by_address = self.census.by_address.lock();
        if let Some(count) = by_address.get_mut(&self.address) {
            *count -= 1;
            if *count == 0 {
                by_address.remove(&self.address);
            }
        }
        self.census.total.fetch_sub(1, Ordering::Relaxed);
    }
}

/// A listener that accepts connections until it is stopped.
#[derive(Debug)]
pub struct RunningListener {
    /// Where it is bound; the port is known even if 0 was asked for.
    pub local_address: SocketAddr,
    stop: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl RunningListener {
    /// Closes the listening socket, lets requests in progress finish for up to `grace`, then closes the remaining connections.
    pub async fn stop(self, grace: Duration) {
        // The send fails only if the task has ended, and then its connections are closed too.
        let _ = self.stop.send(());
        let mut task = self.task;
        if tokio::time::timeout(grace, &mut task).await.is_err() {
            task.abort();
        }
    }
}

/// Where connections come in.
#[derive(Debug)]
pub enum Incoming {
    /// A bound socket.
    Plain(TcpListener),
    /// An address of a network in memory.
    Memory(MemoryListener),
}

impl From<TcpListener> for Incoming {
    fn from(socket: TcpListener) -> Incoming {
        Incoming::Plain(socket)
    }
}

impl From<MemoryListener> for Incoming {
    fn from(listener: MemoryListener) -> Incoming {
        Incoming::Memory(listener)
    }
}

impl Incoming {
    fn local_address(&self) -> io::Result<SocketAddr> {
        match self {
            Incoming::Plain(socket) => socket.local_addr(),
            Incoming::Memory(listener) => Ok(listener.local_address()),
        }
    }

    async fn accept(&mut self) -> io::Result<(Stream, SocketAddr)> {
        match self {
            Incoming::Plain(socket) => {
                let (stream, peer) = socket.accept().await?;
                if let Err(error) = stream.set_nodelay(true) {
                    debug!(%peer, %error, "cannot set TCP_NODELAY");
                }
                Ok((Stream::Plain(stream), peer))
            }
            Incoming::Memory(listener) => Ok(listener.accept().await),
        }
    }
}

/// Starts to accept connections.
pub fn start(incoming: impl Into<Incoming>, shared: ListenerShared) -> io::Result<RunningListener> {
    let incoming = incoming.into();
    let local_address = incoming.local_address()?;
    for name in RequestName::ALWAYS_REPORTED.into_iter().filter(|name| shared.apis.serves_any_version(name.api_key())) {
        shared.requests.api(name);
    }
    let (stop, stopping) = oneshot::channel();
    let task = tokio::spawn(serve_until_stopped(incoming, Arc::new(shared), stopping));
    Ok(RunningListener { local_address, stop, task })
}

async fn serve_until_stopped(incoming: Incoming, shared: Arc<ListenerShared>, stopping: oneshot::Receiver<()>) {
    let mut connections = JoinSet::new();
    let (announce_shutdown, shutdown) = watch::channel(false);
    tokio::select! {
        biased;
        _ = stopping => {}
        () = accept_loop(incoming, shared, &mut connections, shutdown) => {}
    }
    // The listening socket was dropped with the loop, so a client that reconnects at once is refused. If it could connect, its
    // ApiVersions request would go unanswered, and librdkafka before 1.0 would then use Kafka 0.9's protocol for 20 minutes.
    announce_shutdown.send_replace(true);
    while connections.join_next().await.is_some() {}
}

/// Accepts connections until the future is dropped.
async fn accept_loop(
    mut incoming: Incoming,
    shared: Arc<ListenerShared>,
    connections: &mut JoinSet<()>,
    shutdown: watch::Receiver<bool>,
) {
    let metrics = shared.requests.listener(&shared.listener_name);
    let stop_accepting_for = |pause: Duration| {
        metrics.blocked_ns.add(pause.as_nanos() as u64);
        sleep(pause)
    };
    loop {
        let accepted = tokio::select! {
            biased;
            Some(_) = connections.join_next() => continue,
            accepted = incoming.accept() => accepted,
        };
        let (stream, peer) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                // Out of descriptors, mostly: a pause lets connections end instead of spinning on the same error.
                warn!(listener = %shared.listener_name, %error, "failed to accept a connection");
                stop_accepting_for(Duration::from_millis(100)).await;
                continue;
            }
        };
        let Some(seat) = shared.census.admit(peer.ip(), &shared.limits, shared.is_protected) else {
            info!(
                listener = %shared.listener_name, %peer,
                "rejected a connection: max.connections, max.connections.per.ip or the open file limit is reached"
            );
            continue;
        };
        if let Some(held) = shared.quotas.connected(peer.ip()) {
            debug!(
                listener = %shared.listener_name, %peer,
                "the address exceeded its connection rate quota; the connection will be closed after a delay"
            );
            connections.spawn(async move {
                sleep(held).await;
                drop((stream, seat));
            });
            continue;
        }
        let pause =
            if shared.is_protected { Duration::ZERO } else { shared.quotas.accepted(shared.limits.creation_rate_max) };
        // Even a sleep of nothing lasts until the timer's next millisecond.
        if !pause.is_zero() {
            stop_accepting_for(pause).await;
        }
        let last_request_ms = Arc::new(AtomicMonotonicTime::new(shared.clock.monotonic_now()));
        let listener_name = shared.listener_name.clone();
        let counted = metrics.connected();
        let connection = {
            let (shared, shutdown, last_request_ms) = (shared.clone(), shutdown.clone(), last_request_ms.clone());
            async move {
                let (stream, principal) =
                    Connection::enter(stream, &shared, &counted.listener, shutdown.clone()).await?;
                Ok(Connection::new(stream, peer, principal, shared, shutdown, last_request_ms, counted))
            }
        };
        let task = connections.spawn(async move {
            let ended = match connection.await {
                Ok(connection) => connection.serve().await,
                Err(ended) => ended,
            };
            match ended {
                Ended::Refused(reason) => info!(listener = %listener_name, %peer, reason, "connection closed"),
                // Alerts on logs look for Kafka's words.
                Ended::FailedAuthentication(reason) => info!(
                    listener = %listener_name, %peer, reason,
                    "Failed authentication with /{}; connection closed", peer.ip()
                ),
                ended => debug!(listener = %listener_name, %peer, %ended, "connection ended"),
            }
            drop(seat);
        });
        if !shared.is_protected {
            shared.census.add_client(Client { last_request_ms, task });
        }
    }
}

#[cfg(test)]
mod tests;
#[cfg(test)]
mod tests_of_cluster_lane;
#[cfg(test)]
mod tests_of_pipelining;
#[cfg(test)]
mod tests_of_quotas;
#[cfg(test)]
mod tests_of_responses;
