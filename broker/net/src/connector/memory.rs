//! A network within the process, for tests on tokio's clock: nodes have addresses of their own, links fall silent or refuse, and nodes end on demand.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::poll_fn,
    io,
    net::{IpAddr, SocketAddr},
    pin::Pin,
    sync::{Arc, Weak},
    task::Poll,
    time::Duration,
};

use async_trait::async_trait;
use parking_lot::{Mutex, MutexGuard};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, DuplexStream, ReadHalf, WriteHalf, duplex, split},
    sync::{Notify, mpsc},
    task::AbortHandle,
    time::sleep,
};

use super::{Connector, Opened, SharedConnector, Stream};

/// Bytes that a connection takes before its reader has come.
const PIPE_BYTES: usize = 64 * 1024;
/// Connections that may wait to be accepted.
const BACKLOG: usize = 128;
/// Where the ports of those that connect begin.
const FIRST_PORT: u16 = 32_768;

/// From one node to another.
type Link = (IpAddr, IpAddr);

/// How long the next piece of a connection's bytes is on its way.
type Delay = Box<dyn FnMut() -> Duration + Send>;

/// Addresses, who listens there, and the links between them.
#[derive(Clone)]
pub struct MemoryNetwork(Arc<Shared>);

struct Shared {
    nodes: Mutex<Nodes>,
    /// Wakes those that wait for a link in order.
    mended: Notify,
    delay: Mutex<Delay>,
}

#[derive(Default)]
struct Nodes {
    listeners: BTreeMap<SocketAddr, mpsc::Sender<(Stream, SocketAddr)>>,
    connections: Vec<Connection>,
    /// Links over which nothing arrives.
    cut: BTreeSet<Link>,
    /// Links over which no connection can be opened.
    refused: BTreeSet<Link>,
    /// A connection opens only if the link back is not cut.
    has_handshakes: bool,
    ports_used: u16,
}

/// Moves a connection's bytes in both directions. Dropping it closes both ends.
type Carrier = Mutex<Option<Pin<Box<dyn Future<Output = ()> + Send>>>>;

struct Connection {
    link: Link,
    /// Polls the carrier, in the runtime of the node that has connected.
    task: AbortHandle,
    carrier: Weak<Carrier>,
}

impl std::fmt::Debug for MemoryNetwork {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("MemoryNetwork").field("cut", &self.nodes().cut).finish_non_exhaustive()
    }
}

impl MemoryNetwork {
    /// A network without nodes. Each piece of bytes is on its way for as long as `delay` says; one connection's stay in order.
    pub fn new(delay: impl FnMut() -> Duration + Send + 'static) -> MemoryNetwork {
        let delay = Mutex::new(Box::new(delay) as Delay);
        MemoryNetwork(Arc::new(Shared { nodes: Mutex::default(), mended: Notify::new(), delay }))
    }

    fn nodes(&self) -> MutexGuard<'_, Nodes> {
        self.0.nodes.lock()
    }

    /// Listens at an address that nobody listens at.
    pub fn listen(&self, address: SocketAddr) -> io::Result<MemoryListener> {
        let (sender, accepted) = mpsc::channel(BACKLOG);
        let mut nodes = self.nodes();
        if nodes.listeners.get(&address).is_some_and(|listener| !listener.is_closed()) {
            return Err(io::ErrorKind::AddrInUse.into());
        }
        nodes.listeners.insert(address, sender);
        Ok(MemoryListener { address, accepted })
    }

    /// How the node at `own` reaches the others, by `IP:PORT`.
    pub fn connector(&self, own: IpAddr) -> SharedConnector {
        Arc::new(MemoryConnector { network: self.clone(), own })
    }

    /// Lets the link from one node to another fall silent: nothing arrives, and neither hears of it.
    pub fn cut(&self, from: IpAddr, to: IpAddr) {
        self.nodes().cut.insert((from, to));
    }

    /// Lets what was on its way arrive, and all that follows.
    pub fn mend(&self, from: IpAddr, to: IpAddr) {
        self.nodes().cut.remove(&(from, to));
        self.0.mended.notify_waiters();
    }

    /// Resets the connections that one node has opened to another. What was on its way is lost.
    pub fn reset(&self, from: IpAddr, to: IpAddr) {
        for connection in self.nodes().connections.iter().filter(|connection| connection.link == (from, to)) {
            connection.task.abort();
        }
    }

    /// Resets those connections and refuses new ones, as a firewall that rejects does. The other node can still connect.
    pub fn refuse(&self, from: IpAddr, to: IpAddr) {
        self.nodes().refused.insert((from, to));
        self.reset(from, to);
    }

    /// Ends a refusal.
    pub fn admit(&self, from: IpAddr, to: IpAddr) {
        self.nodes().refused.remove(&(from, to));
    }

    /// Ends a node as its process's death does: nobody listens there, and its connections are closed.
    pub fn close(&self, node: IpAddr) {
        let mut nodes = self.nodes();
        nodes.listeners.retain(|address, _| address.ip() != node);
        for connection in
            nodes.connections.iter().filter(|Connection { link: (from, to), .. }| *from == node || *to == node)
        {
            connection.task.abort();
        }
        let own = nodes.connections.iter().filter(|connection| connection.link.0 == node);
        let carriers: Vec<_> = own.filter_map(|connection| connection.carrier.upgrade()).collect();
        // A carrier that is being polled takes this lock while it holds its own.
        drop(nodes);
        // The node's runtime would drop them in an order that depends on task IDs, which all runtimes of the test process share.
        // The peers would then wake in an order that no seed replays.
        carriers.iter().for_each(|carrier| *carrier.lock() = None);
    }

    /// Makes a new connection wait for both directions, as TCP's handshake does. Otherwise a node that receives nothing can still
    /// open connections and send requests on them.
    pub fn require_handshakes(&self) {
        self.nodes().has_handshakes = true;
    }

    async fn crossed(&self, link: Link) {
        let delay = (self.0.delay.lock())();
        sleep(delay).await;
        self.until_mended(link).await;
    }

    async fn until_mended(&self, link: Link) {
        loop {
            let mended = self.0.mended.notified();
            if !self.nodes().cut.contains(&link) {
                return;
            }
            mended.await;
        }
    }

    async fn carry(
        &self,
        link: Link,
        mut from: ReadHalf<DuplexStream>,
        mut to: WriteHalf<DuplexStream>,
    ) -> io::Result<()> {
        let mut piece = Vec::with_capacity(PIPE_BYTES);
        loop {
            piece.clear();
            let count = from.read_buf(&mut piece).await?;
            self.crossed(link).await;
            if count == 0 {
                return to.shutdown().await;
            }
            to.write_all(&piece).await?;
        }
    }
}

#[derive(Debug)]
struct MemoryConnector {
    network: MemoryNetwork,
    own: IpAddr,
}

#[async_trait]
impl Connector for MemoryConnector {
    async fn connect(&self, address: &str) -> io::Result<Opened> {
        let address: SocketAddr = address.parse().map_err(|_| io::ErrorKind::AddrNotAvailable)?;
        let (there, back) = ((self.own, address.ip()), (address.ip(), self.own));
        self.network.crossed(there).await;
        if self.network.nodes().has_handshakes {
            self.network.until_mended(back).await;
        }
        let ((near, near_end), (far, far_end)) = (duplex(PIPE_BYTES), duplex(PIPE_BYTES));
        let mut nodes = self.network.nodes();
        if nodes.refused.contains(&there) {
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        let own = SocketAddr::new(self.own, FIRST_PORT + nodes.ports_used);
        nodes.ports_used = (nodes.ports_used + 1) % FIRST_PORT;
        let listener = nodes.listeners.get(&address).ok_or(io::ErrorKind::ConnectionRefused)?;
        listener.try_send((Stream::Memory(far), own)).map_err(|_| io::ErrorKind::ConnectionRefused)?;
        let network = self.network.clone();
        let carry = async move {
            let ((from_near, to_near), (from_far, to_far)) = (split(near_end), split(far_end));
            // One end that is gone ends the other.
            let _ = tokio::try_join!(network.carry(there, from_near, to_far), network.carry(back, from_far, to_near));
        };
        let polled: Arc<Carrier> = Arc::new(Mutex::new(Some(Box::pin(carry))));
        let carrier = Arc::downgrade(&polled);
        let task = tokio::spawn(poll_fn(move |context| {
            polled.lock().as_mut().map_or(Poll::Ready(()), |carry| carry.as_mut().poll(context))
        }));
        nodes.connections.retain(|connection| !connection.task.is_finished());
        nodes.connections.push(Connection { link: there, task: task.abort_handle(), carrier });
        Ok(Stream::Memory(near).into())
    }
}

/// Accepts connections at one address.
#[derive(Debug)]
pub struct MemoryListener {
    address: SocketAddr,
    accepted: mpsc::Receiver<(Stream, SocketAddr)>,
}

impl MemoryListener {
    /// The next connection, and who opened it; none comes any more once the node was closed.
    pub async fn accept(&mut self) -> (Stream, SocketAddr) {
        match self.accepted.recv().await {
            Some(accepted) => accepted,
            None => std::future::pending().await,
        }
    }

    /// Where it listens.
    pub fn local_address(&self) -> SocketAddr {
        self.address
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use kedge_protocol::ApiKey;

    use super::*;
    use crate::{
        client::{ClientError, NodeConnection},
        context::Operation,
        dispatch::ApiTable,
        listener::{self, ListenerShared, RunningListener},
    };

    const WHO: ApiKey = ApiKey(30_001);
    const TIMEOUT: Duration = Duration::from_secs(5);
    const NEAR: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 1));
    const FAR: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 2));

    /// A node that answers with the address of whoever asks.
    fn start(network: &MemoryNetwork) -> RunningListener {
        let mut apis = ApiTable::new();
        apis.serve_private(WHO, Operation::ClusterAction, |context, _| async move {
            Ok(Bytes::from(context.client_address.to_string()))
        });
        listener::start(network.listen((FAR, 9092).into()).unwrap(), ListenerShared::for_test("L", apis)).unwrap()
    }

    async fn ask(connection: &mut NodeConnection) -> Result<Bytes, ClientError> {
        Ok(connection.exchange(WHO, 0, Bytes::new(), TIMEOUT).await?.take_rest())
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_outlives_a_silent_link_and_a_restarted_peer() {
        let network = MemoryNetwork::new(|| Duration::from_millis(1));
        let _first = start(&network);
        let connector = network.connector(NEAR);
        let mut connection = NodeConnection::connect(&connector, "10.0.0.2:9092", "1", TIMEOUT).await.unwrap();
        assert_eq!(ask(&mut connection).await.unwrap(), "10.0.0.1");

        network.cut(FAR, NEAR);
        assert!(matches!(ask(&mut connection).await, Err(ClientError::TimedOut(_))));
        network.mend(FAR, NEAR);
        // The answer that was given up arrives now, and is not taken for the next one's.
        sleep(TIMEOUT).await;
        assert_eq!(ask(&mut connection).await.unwrap(), "10.0.0.1");

        network.close(FAR);
        sleep(TIMEOUT).await;
        assert!(matches!(ask(&mut connection).await, Err(ClientError::Unreachable(_))));
        let _second = start(&network);
        assert_eq!(ask(&mut connection).await.unwrap(), "10.0.0.1");
    }

    #[tokio::test(start_paused = true)]
    async fn a_refusal_ends_the_connections_of_one_direction() {
        let network = MemoryNetwork::new(|| Duration::from_millis(1));
        let _far = start(&network);
        let connector = network.connector(NEAR);
        let mut connection = NodeConnection::connect(&connector, "10.0.0.2:9092", "1", TIMEOUT).await.unwrap();
        network.refuse(FAR, NEAR);
        assert_eq!(ask(&mut connection).await.unwrap(), "10.0.0.1");

        network.refuse(NEAR, FAR);
        sleep(TIMEOUT).await;
        assert!(matches!(ask(&mut connection).await, Err(ClientError::Unreachable(_))));
        network.admit(NEAR, FAR);
        assert_eq!(ask(&mut connection).await.unwrap(), "10.0.0.1");
    }
}
