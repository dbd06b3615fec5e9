//! The one way to another node: a [`Connector`] opens a connection and authenticates. Whoever talks to a node is given one by what puts the
//! node, or the command, together. Here are the plain form and what connections are made of; [`memory`] has a network for tests.

mod counted;
pub mod memory;
mod mismatch;
mod observed;
mod of_client;
pub mod sasl;
mod secured;

use std::{
    fmt::Debug,
    future::poll_fn,
    io::{self, IoSlice},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use async_trait::async_trait;
use kedge_security::tls::{ClientTls, TlsStream, kernel};
use rustix::{
    io::Errno,
    net::{RecvFlags, sockopt},
};
use tokio::{
    io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf},
    net::{TcpStream, lookup_host},
    task::unconstrained,
    time::{Instant, timeout},
};

pub use self::{
    counted::{ChannelMetrics, counted},
    observed::observed,
    of_client::of_client,
    secured::{ConnectorError, to_provider, with_sasl},
};
use crate::kernel_tls::{KernelTls, Records};

/// How long one address is tried: that of a pod that has ended answers nothing, and its name leads elsewhere by then.
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(2);
/// A peer that answers no packet is given up after this, whether a request is on its way or its answer is waited for.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// The pause before a silent peer is asked for a sign of life, and the one between two such questions.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(3);

/// A connection that has authenticated.
#[derive(Debug)]
pub struct Opened {
    /// The connection.
    pub stream: Stream,
    /// When the peer will require reauthentication, if ever.
    pub until: Option<Instant>,
}

impl From<Stream> for Opened {
    fn from(stream: Stream) -> Opened {
        Opened { stream, until: None }
    }
}

/// Opens connections to one kind of listener: brokers', or controllers'. Each kind may need other credentials.
#[async_trait]
pub trait Connector: Debug + Send + Sync {
    /// A connection to `host:port` that has authenticated. It may be tried for ever: callers have a deadline.
    async fn connect(&self, address: &str) -> io::Result<Opened>;

    /// Replaces the error of a request to `address` with a more exact one, if this connector can find the cause.
    async fn explain(&self, _address: &str, error: io::Error) -> io::Error {
        error
    }

    /// Where its connections count their traffic, if they do.
    fn metrics(&self) -> Option<&ChannelMetrics> {
        None
    }
}

/// A connector that several parts of a node share.
pub type SharedConnector = Arc<dyn Connector>;

/// Plain sockets, on which everybody is anonymous.
#[derive(Debug)]
struct PlainConnector;

/// Opens plain sockets.
pub fn plain() -> SharedConnector {
    Arc::new(PlainConnector)
}

#[async_trait]
impl Connector for PlainConnector {
    async fn connect(&self, address: &str) -> io::Result<Opened> {
        loop {
            let mut refused = None;
            let mut is_silent = false;
            for address in lookup_host(address).await? {
                match timeout(ADDRESS_TIMEOUT, TcpStream::connect(address)).await {
                    Ok(Ok(socket)) => return prepared(socket),
                    Ok(Err(error)) => refused = Some(error),
                    Err(_) => is_silent = true,
                }
            }
            if !is_silent {
                return Err(refused.unwrap_or_else(|| {
                    io::Error::new(io::ErrorKind::NotFound, "the host name resolves to no address")
                }));
            }
        }
    }
}

/// Opens connections by another connector, and shakes hands over them.
#[derive(Debug)]
struct TlsConnector {
    below: SharedConnector,
    tls: ClientTls,
}

/// Opens TLS connections.
pub fn tls(below: SharedConnector, tls: ClientTls) -> SharedConnector {
    Arc::new(TlsConnector { below, tls })
}

#[async_trait]
impl Connector for TlsConnector {
    async fn connect(&self, address: &str) -> io::Result<Opened> {
        let opened = self.below.connect(address).await?;
        let stream = Box::new(self.tls.connect(host_of(address), Records::over(opened.stream)).await?);
        Ok(Opened { stream: Stream::Tls(stream), ..opened })
    }
}

fn host_of(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']'])
}

fn prepared(socket: TcpStream) -> io::Result<Opened> {
    socket.set_nodelay(true)?;
    sockopt::set_socket_keepalive(&socket, true)?;
    sockopt::set_tcp_keepidle(&socket, KEEPALIVE_INTERVAL)?;
    sockopt::set_tcp_keepintvl(&socket, KEEPALIVE_INTERVAL)?;
    sockopt::set_tcp_user_timeout(&socket, SILENCE_MAX.as_millis() as u32)?;
    Ok(Stream::Plain(socket).into())
}

/// A connection between two nodes, or of a client, at either end.
#[derive(Debug)]
pub enum Stream {
    /// A plain socket.
    Plain(TcpStream),
    /// TLS over one of the others.
    Tls(Box<TlsStream<Records<Stream>>>),
    /// TLS that the kernel has taken over.
    KernelTls(KernelTls),
    /// A pipe within this process.
    Memory(DuplexStream),
}

trait Io: AsyncRead + AsyncWrite + Unpin {}
impl<T: AsyncRead + AsyncWrite + Unpin> Io for T {}

impl Stream {
    /// Whether the peer has neither closed it nor sent anything that was not read yet.
    pub async fn is_quiet(&mut self) -> bool {
        self.next_byte().await.is_pending()
    }

    /// Reads a byte that is there already; none if the connection has ended.
    pub(crate) async fn next_byte(&mut self) -> Poll<Option<u8>> {
        let mut byte = [0];
        // Not by tokio: after a read that left the socket empty it knows only what the last round of events has told it.
        if let Stream::Plain(socket) = self {
            return match rustix::net::recv(&*socket, &mut byte, RecvFlags::DONTWAIT) {
                Err(Errno::AGAIN) => Poll::Pending,
                read => Poll::Ready(read.is_ok_and(|(count, _)| count > 0).then_some(byte[0])),
            };
        }
        let look = poll_fn(|context| {
            let mut buffer = ReadBuf::new(&mut byte);
            let read = Pin::new(&mut *self).poll_read(context, &mut buffer);
            Poll::Ready(read.map(|_| buffer.filled().first().copied()))
        });
        // A task that has used up its turn would be told that there is nothing.
        unconstrained(look).await
    }

    /// Lets the kernel go on with TLS, if it can and this is a moment for it. After an error the connection is gone.
    pub(crate) fn hand_to_kernel(&mut self) -> io::Result<()> {
        let Stream::Tls(tls) = self else { return Ok(()) };
        let records = tls.get_ref().0;
        let Stream::Plain(socket) = &records.below else { return Ok(()) };
        if records.is_between_two()
            && kernel::can_hand_over(tls)
            && KernelTls::prepare(socket)
            && let Stream::Tls(tls) = self.take()
            && let (Records { below: Stream::Plain(socket), .. }, keys) = kernel::hand_over(*tls)?
        {
            *self = Stream::KernelTls(KernelTls::begin(socket, &keys)?);
        }
        Ok(())
    }

    /// Closes the connection, and discards what the peer has not received yet. After an ordinary close, the kernel keeps trying to
    /// deliver that.
    pub(crate) fn reset(&mut self) {
        let stream = self.take();
        if let Some(socket) = stream.socket() {
            // This fails only if the connection has ended already.
            let _ = sockopt::set_socket_linger(socket, Some(Duration::ZERO));
        }
    }

    /// Leaves a closed connection in its place.
    fn take(&mut self) -> Stream {
        std::mem::replace(self, Stream::Memory(tokio::io::duplex(1).0))
    }

    fn socket(&self) -> Option<&TcpStream> {
        match self {
            Stream::Plain(socket) => Some(socket),
            Stream::Tls(tls) => tls.get_ref().0.below.socket(),
            Stream::KernelTls(tls) => Some(&tls.socket),
            Stream::Memory(_) => None,
        }
    }

    fn io(self: Pin<&mut Self>) -> Pin<&mut dyn Io> {
        match self.get_mut() {
            Stream::Plain(socket) => Pin::new(socket),
            Stream::Tls(stream) => Pin::new(stream),
            Stream::KernelTls(stream) => Pin::new(stream),
            Stream::Memory(pipe) => Pin::new(pipe),
        }
    }
}

impl AsyncRead for Stream {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.io().poll_read(context, into)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.io().poll_write(context, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.io().poll_write_vectored(context, parts)
    }

    /// Else head and body of a request are a packet each.
    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.io().poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.io().poll_shutdown(context)
    }
}
