//! A connection from this node to another one: replica fetchers, the controller link, the metadata observer, Raft and the
//! command line all use it. One request in flight, as Kafka's node-to-node channels.
//!
//! A peer closes what was idle for its `connections.max.idle.ms`, and all when it ends. As nothing is under way then, the connection opens
//! itself again.
//!
//! A request that fails, times out or is cancelled resets its connection. Otherwise it could arrive when a network partition ends, long
//! after the caller has sent it again and gone on.

mod pipelined;

use std::{collections::BTreeMap, io, ops::RangeInclusive, time::Duration};

use bytes::{Buf, Bytes, BytesMut, buf::Chain};
use kedge_protocol::{
    ApiKey, Message, Request,
    header::{self, RequestHeader},
    messages::{ApiVersionsRequest, ApiVersionsResponse, api_versions_response::ApiVersion},
    wire::{DecodeError, Decoder, EncodeError, Encoder},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::{Instant, timeout},
};

pub use self::pipelined::PipelinedConnection;
use crate::{
    connector::{Opened, SharedConnector, Stream},
    dispatch::KEDGE_SOFTWARE,
    limits::{FIRST_READ_BYTES, TRUSTED_RESPONSE_BYTES},
    node_api::own_identity,
    old_kedge::{self, OldKedge},
};

/// A connection that was not used for so long is not used again: whatever lies between the two may have forgotten it, or the peer may have
/// lost its power.
const IDLE_MAX: Duration = Duration::from_secs(30);

/// Why a call to another node failed. After any of these the connection is of no use any more.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The peer had closed the connection and cannot be reached again: nothing was sent.
    #[error("{0}")]
    Unreachable(Box<ClientError>),
    /// The peer serves no version that this node speaks: nothing was sent.
    #[error("the peer supports {key} in {}, but this node needs v{} to v{}", listed(served), spoken.start(), spoken.end())]
    NotServed {
        /// The API.
        key: ApiKey,
        /// What the peer lists.
        served: Option<RangeInclusive<i16>>,
        /// What this node could have sent.
        spoken: RangeInclusive<i16>,
    },
    /// The peer is too old for Kedge's private APIs: nothing was sent.
    #[error(transparent)]
    OldKedge(#[from] OldKedge),
    /// The socket failed, or the peer closed it.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// No answer in time; the request may have been carried out.
    #[error("no answer within {0:?}")]
    TimedOut(Duration),
    /// The answer does not parse.
    #[error("{0}")]
    Decode(#[from] DecodeError),
    /// Our own request cannot be written in that version.
    #[error("{0}")]
    Encode(#[from] EncodeError),
    /// The answer belongs to another request, or claims an impossible length.
    #[error("protocol error: {0}")]
    Protocol(String),
}

impl ClientError {
    /// Authentication has failed, or one end has refused the TLS handshake. A retry would fail too.
    pub fn is_refusal(&self) -> bool {
        matches!(self, ClientError::Io(error) if is_refusal(error))
    }

    /// Whether this side gave the connection up while the peer may still have it open, and may still receive the request.
    pub fn is_half_open(&self) -> bool {
        matches!(self, ClientError::Io(error) if !is_closed_by_peer(error) && error.kind() != io::ErrorKind::BrokenPipe)
    }
}

/// Whether a read has found the connection closed or reset.
pub(crate) fn is_closed_by_peer(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset)
}

/// See [`ClientError::is_refusal`]. An error of the operating system, such as that of a firewall, says nothing about the login.
pub fn is_refusal(error: &io::Error) -> bool {
    error.raw_os_error().is_none()
        && matches!(error.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::InvalidData)
}

fn listed(served: &Option<RangeInclusive<i16>>) -> String {
    served
        .as_ref()
        .map_or_else(|| "no version".to_owned(), |served| format!("v{} to v{}", served.start(), served.end()))
}

/// A connection to one node.
#[derive(Debug)]
pub struct NodeConnection {
    connector: SharedConnector,
    address: String,
    stream: Stream,
    /// When the peer requires reauthentication.
    until: Option<Instant>,
    last_used: Instant,
    client_id: String,
    addressee: Option<i32>,
    /// A closed connection is replaced without the caller noticing.
    reopens: bool,
    next_correlation_id: i32,
    /// What the peer lists in ApiVersions, once it was asked.
    served: Option<BTreeMap<ApiKey, RangeInclusive<i16>>>,
    /// `served` includes the private APIs, which a Kedge node lists only to another.
    has_said_who_it_is: bool,
    /// The result of [`NodeConnection::is_apache_voter`], once it was asked.
    is_apache_voter: Option<bool>,
    /// What [`NodeConnection::identify`] has found.
    is_old_kedge: bool,
}

impl NodeConnection {
    /// Connects to `host:port`.
    pub async fn connect(
        connector: &SharedConnector,
        address: &str,
        client_id: &str,
        deadline: Duration,
    ) -> Result<NodeConnection, ClientError> {
        let opened = timeout(deadline, connector.connect(address)).await;
        let Opened { stream, until } = opened.map_err(|_| ClientError::TimedOut(deadline))??;
        Ok(NodeConnection {
            connector: connector.clone(),
            address: address.to_owned(),
            stream,
            until,
            last_used: Instant::now(),
            client_id: client_id.to_owned(),
            addressee: None,
            reopens: true,
            next_correlation_id: 0,
            served: None,
            has_said_who_it_is: false,
            is_apache_voter: None,
            is_old_kedge: false,
        })
    }

    /// Has every request say that it is for this node. Another Kedge that was given its address closes the connection, and the next one
    /// asks anew where the name leads.
    pub fn meant_for(self, node_id: i32) -> NodeConnection {
        NodeConnection { addressee: Some(node_id), ..self }
    }

    /// Lets calls fail once the connection is closed, so that they all reach the same process.
    pub fn without_reopening(self) -> NodeConnection {
        NodeConnection { reopens: false, ..self }
    }

    /// Whether the next request can be sent on the present connection.
    pub async fn is_open(&mut self) -> bool {
        // Nothing is due between two requests, so whatever can be read ends the connection.
        !self.is_session_over() && self.last_used.elapsed() < IDLE_MAX && self.stream.is_quiet().await
    }

    /// Whether the peer wants this node to authenticate again.
    fn is_session_over(&self) -> bool {
        self.until.is_some_and(|until| Instant::now() >= until)
    }

    /// The newest version of an API that the peer serves and this node speaks. The peer is asked once for each connection.
    pub async fn agree(
        &mut self,
        key: ApiKey,
        spoken: RangeInclusive<i16>,
        deadline: Duration,
    ) -> Result<i16, ClientError> {
        self.reopen_if_closed(deadline).await?;
        if self.served.is_none() {
            // Version 0 is what every peer answers, whatever its age.
            let listed = self.call(0, &ApiVersionsRequest::default(), deadline).await?.api_keys;
            self.note_served(&listed);
        }
        let knows_identities = self.versions_of(ApiKey::API_VERSIONS).is_some_and(|versions| versions.contains(&3));
        if key.is_private() && knows_identities && !self.has_said_who_it_is {
            self.introduce(deadline).await?;
        }
        self.check_not_old(key)?;
        let served = self.versions_of(key);
        let newest = served.as_ref().map(|served| (*served.end()).min(*spoken.end()));
        newest
            .filter(|newest| spoken.contains(newest) && served.as_ref().is_some_and(|served| served.contains(newest)))
            .ok_or(ClientError::NotServed { key, served, spoken })
    }

    /// Sends ApiVersions v3 as Kedge, to which another Kedge node also lists its private APIs. A node that is [too old](old_kedge) is
    /// logged, and gets no private request on this connection.
    pub async fn identify(&mut self, deadline: Duration) -> Result<ApiVersionsResponse, ClientError> {
        let response = self.call(3, &own_identity(), deadline).await?;
        self.is_old_kedge = old_kedge::is_listed_by_old_node(&response.api_keys);
        if self.is_old_kedge {
            let node = self.addressee.map_or("the node".to_owned(), |node_id| format!("node {node_id}"));
            old_kedge::report(format!("{node} at {}", self.address));
        }
        Ok(response)
    }

    /// [`NodeConnection::identify`], after which [`NodeConnection::agree`] has nothing left to ask. Apache Kafka needs 2.4 or later for it.
    pub async fn introduce(&mut self, deadline: Duration) -> Result<(), ClientError> {
        let listed = self.identify(deadline).await?.api_keys;
        self.note_served(&listed);
        self.has_said_who_it_is = true;
        Ok(())
    }

    fn check_not_old(&self, key: ApiKey) -> Result<(), OldKedge> {
        if self.is_old_kedge && key.is_private() { Err(OldKedge) } else { Ok(()) }
    }

    fn note_served(&mut self, listed: &[ApiVersion]) {
        self.served = Some(listed.iter().map(|api| (ApiKey(api.api_key), api.min_version..=api.max_version)).collect());
    }

    fn versions_of(&self, key: ApiKey) -> Option<RangeInclusive<i16>> {
        self.served.as_ref()?.get(&key).cloned()
    }

    /// Whether the peer is a controller of Apache Kafka, which logs errors for Kedge's private APIs. The peer is asked once for each
    /// connection.
    pub async fn is_apache_voter(&mut self, deadline: Duration) -> Result<bool, ClientError> {
        self.reopen_if_closed(deadline).await?;
        if let Some(known) = self.is_apache_voter {
            return Ok(known);
        }
        let listed = self.identify(deadline).await?.api_keys;
        let lists = |key: ApiKey| listed.iter().any(|api| api.api_key == key.0);
        Ok(*self.is_apache_voter.insert(lists(ApiKey::VOTE) && !lists(ApiKey::KEDGE_RAFT)))
    }

    /// [`NodeConnection::call`] in the newest version that both speak.
    pub async fn call_newest<R: Request>(
        &mut self,
        spoken: RangeInclusive<i16>,
        request: &R,
        deadline: Duration,
    ) -> Result<R::Response, ClientError> {
        let api_version = self.agree(R::KEY, spoken, deadline).await?;
        self.call(api_version, request, deadline).await
    }

    async fn reopen_if_closed(&mut self, deadline: Duration) -> Result<(), ClientError> {
        if self.is_open().await {
            return Ok(());
        }
        if !self.reopens {
            return Err(ClientError::Unreachable(Box::new(io::Error::from(io::ErrorKind::NotConnected).into())));
        }
        let opened = NodeConnection::connect(&self.connector, &self.address, &self.client_id, deadline).await;
        let opened = opened.map_err(|error| ClientError::Unreachable(Box::new(error)))?;
        *self = NodeConnection { addressee: self.addressee, ..opened };
        Ok(())
    }

    /// Sends a request and reads its response.
    pub async fn call<R: Request>(
        &mut self,
        api_version: i16,
        request: &R,
        deadline: Duration,
    ) -> Result<R::Response, ClientError> {
        let mut body = Encoder::for_frame();
        request.encode(api_version, &mut body)?;
        let mut input = self.exchange(R::KEY, api_version, body.into_bytes(), deadline).await?;
        Ok(R::Response::decode(api_version, &mut Decoder::for_response(input.take_rest()))?)
    }

    /// Sends an encoded body under an API key; the decoder stands behind the response header.
    pub async fn exchange(
        &mut self,
        key: ApiKey,
        api_version: i16,
        body: Bytes,
        deadline: Duration,
    ) -> Result<Decoder, ClientError> {
        self.reopen_if_closed(deadline).await?;
        self.check_not_old(key)?;
        let header = self.next_header(key, api_version);
        if let Some(metrics) = self.connector.metrics() {
            metrics.requests.record(1.0);
            metrics.outgoing_bytes.record(body.len() as f64);
        }
        let answer = timeout(deadline, exchange(&mut self.stream, &header, &body)).await;
        let input = match answer.map_err(|_| ClientError::TimedOut(deadline))? {
            Err(ClientError::Io(error)) => return Err(self.connector.explain(&self.address, error).await.into()),
            answer => answer?,
        };
        if let Some(metrics) = self.connector.metrics() {
            metrics.responses.record(1.0);
            metrics.incoming_bytes.record(input.remaining() as f64);
        }
        self.last_used = Instant::now();
        Ok(input)
    }

    fn next_header(&mut self, api_key: ApiKey, api_version: i16) -> RequestHeader {
        let correlation_id = self.next_correlation_id;
        self.next_correlation_id = correlation_id.wrapping_add(1);
        let client_id = Some(self.client_id.clone());
        RequestHeader { api_key, api_version, correlation_id, client_id, addressee: self.addressee }
    }
}

/// Resets a connection if its request ends without an answer.
struct InFlight<'a> {
    stream: &'a mut Stream,
    is_answered: bool,
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        if !self.is_answered {
            self.stream.reset();
        }
    }
}

/// Sends one request on a connection that has no other under way; the decoder stands behind the response header.
async fn exchange(stream: &mut Stream, header: &RequestHeader, body: &Bytes) -> Result<Decoder, ClientError> {
    let mut request = frame(header, body.clone())?;
    let mut in_flight = InFlight { stream, is_answered: false };
    // One write: each is a packet, and wakes the peer.
    in_flight.stream.write_all_buf(&mut request).await?;
    in_flight.stream.flush().await?;
    let mut input = Decoder::new(read_frame(in_flight.stream, header.correlation_id).await?);
    in_flight.is_answered = true;
    header::decode_response_header(header.api_key, header.api_version, &mut input)?;
    Ok(input)
}

/// A request as it is sent: length, header and body.
fn frame(header: &RequestHeader, body: Bytes) -> Result<Chain<BytesMut, Bytes>, ClientError> {
    let mut head = Encoder::for_frame();
    header::encode_request_header(header, &mut head)?;
    let head = head.into_bytes();
    let size_bytes = u32::try_from(head.len() + body.len())
        .map_err(|_| ClientError::Protocol("the request is larger than 4 GiB".to_owned()))?;
    let mut out = BytesMut::with_capacity(4 + head.len());
    out.extend_from_slice(&size_bytes.to_be_bytes());
    out.extend_from_slice(&head);
    Ok(Buf::chain(out, body))
}

/// A request of the SASL exchange, before the connection has a principal.
pub(crate) async fn call_on<R: Request>(
    stream: &mut Stream,
    api_version: i16,
    request: &R,
) -> Result<R::Response, ClientError> {
    let mut body = Encoder::new();
    request.encode(api_version, &mut body)?;
    let client_id = Some(KEDGE_SOFTWARE.to_owned());
    let header = RequestHeader { api_key: R::KEY, api_version, correlation_id: 0, client_id, addressee: None };
    let mut input = exchange(stream, &header, &body.into_bytes()).await?;
    Ok(R::Response::decode(api_version, &mut input)?)
}

/// Reads a response of any size: a leader's is as large as `replica.fetch.response.max.bytes` and one batch more. Beyond
/// [`TRUSTED_RESPONSE_BYTES`], its buffer grows with what arrives.
async fn read_frame(stream: &mut Stream, correlation_id: i32) -> Result<Bytes, ClientError> {
    let mut frame = BytesMut::with_capacity(FIRST_READ_BYTES);
    while frame.len() < 8 {
        let read = stream.read_buf(&mut frame).await;
        match (read, &frame[..]) {
            (Ok(1..), _) => {}
            // An alert of TLS, which has seven bytes.
            (_, [0x15, 3, ..]) => {
                let problem = "the peer uses TLS: security.protocol must be SSL or SASL_SSL";
                return Err(io::Error::new(io::ErrorKind::InvalidData, problem).into());
            }
            (read, _) => return Err(read.err().unwrap_or_else(|| io::ErrorKind::UnexpectedEof.into()).into()),
        }
    }
    let (claimed, echoed) = (frame.get_i32(), (&frame[..]).get_i32());
    // Whoever does not speak Kafka's protocol shows it here, before the length that its first bytes spell is waited for.
    let size_bytes = usize::try_from(claimed).ok().filter(|size| *size >= frame.len() && echoed == correlation_id);
    let size_bytes = size_bytes.ok_or_else(|| {
        ClientError::Protocol(format!(
            "invalid response (correlation ID {echoed}, {claimed} bytes) to request {correlation_id}"
        ))
    })?;
    frame.reserve(size_bytes.min(TRUSTED_RESPONSE_BYTES) - frame.len());
    let mut limited = stream.take((size_bytes - frame.len()) as u64);
    while frame.len() < size_bytes {
        if limited.read_buf(&mut frame).await? == 0 {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }
    }
    Ok(frame.freeze())
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use kedge_protocol::messages::{AllocateProducerIdsRequest, AllocateProducerIdsResponse};

    use super::*;
    use crate::{
        connector,
        dispatch::ApiTable,
        listener::{self, ListenerShared},
    };

    const TIMEOUT: Duration = Duration::from_secs(20);

    async fn listen() -> (TcpListener, String) {
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap().to_string();
        (socket, address)
    }

    async fn ask(connection: &mut NodeConnection) -> Result<usize, ClientError> {
        let answer = connection.exchange(ApiKey(30_000), 0, Bytes::new(), TIMEOUT).await;
        answer.map(|mut rest| rest.take_rest().len())
    }

    /// 128 MiB were the most that was read: a follower whose leader had more to send stood still for good.
    #[tokio::test]
    async fn a_response_may_be_as_large_as_the_leader_sends_it() {
        const MIB: usize = 1024 * 1024;
        let (socket, address) = listen().await;
        let peer = tokio::spawn(async move {
            let mut stream = socket.accept().await.unwrap().0;
            let request_bytes = stream.read_i32().await.unwrap();
            stream.read_exact(&mut vec![0; request_bytes as usize]).await.unwrap();
            stream.write_i32((4 + 129 * MIB) as i32).await.unwrap();
            stream.write_i32(0).await.unwrap();
            for _ in 0..129 {
                stream.write_all(&vec![0; MIB]).await.unwrap();
            }
        });
        let mut connection = NodeConnection::connect(&connector::plain(), &address, "1", TIMEOUT).await.unwrap();
        assert_eq!(ask(&mut connection).await.unwrap(), 129 * MIB);
        peer.await.unwrap();
    }

    #[tokio::test]
    async fn a_request_that_is_given_up_is_not_delivered_later() {
        const WAIT: Duration = Duration::from_millis(100);
        // More than the peer's socket takes, so that the rest waits in the sender's, as it does while packets are dropped.
        let body = Bytes::from(vec![0; 256 * 1024]);
        for (deadline, cancelled_after) in [(WAIT, TIMEOUT), (TIMEOUT, WAIT)] {
            let (socket, address) = listen().await;
            rustix::net::sockopt::set_socket_recv_buffer_size(&socket, 4096).unwrap();
            let mut connection = NodeConnection::connect(&connector::plain(), &address, "1", TIMEOUT).await.unwrap();
            let answer = timeout(cancelled_after, connection.exchange(ApiKey(30_000), 0, body.clone(), deadline)).await;
            assert!(!matches!(answer, Ok(Ok(_))));
            drop(connection);

            let mut received = Vec::new();
            let end = socket.accept().await.unwrap().0.read_to_end(&mut received).await;
            assert_eq!(end.map_err(|error| error.kind()), Err(io::ErrorKind::ConnectionReset));
            assert!(received.len() < body.len());
        }
    }

    /// The address of a pod that has ended is another one's within seconds.
    #[tokio::test]
    async fn a_node_takes_no_request_for_another() {
        let mut apis = ApiTable::new();
        apis.serve(0..=0, |_, _: AllocateProducerIdsRequest| async {
            AllocateProducerIdsResponse { producer_id_len: 5, ..Default::default() }.into()
        });
        let (socket, address) = listen().await;
        let shared = ListenerShared { node_id: Some(2), ..ListenerShared::for_test("L", apis) };
        let _node = listener::start(socket, shared).unwrap();
        let ask = async |node_id| {
            let opened = NodeConnection::connect(&connector::plain(), &address, "1", TIMEOUT).await.unwrap();
            let mut connection = opened.meant_for(node_id);
            connection.call_newest(0..=0, &AllocateProducerIdsRequest::default(), TIMEOUT).await
        };
        assert_eq!(ask(2).await.unwrap().producer_id_len, 5);
        assert!(matches!(ask(1).await, Err(ClientError::Io(_))));
    }

    #[tokio::test]
    async fn a_peer_of_another_protocol_is_not_waited_for() {
        let (socket, address) = listen().await;
        let mut connection = NodeConnection::connect(&connector::plain(), &address, "1", TIMEOUT).await.unwrap();
        let mut peer = socket.accept().await.unwrap().0;
        peer.write_all(b"HTTP/1.1 400 Bad Request").await.unwrap();
        while connection.stream.is_quiet().await {
            tokio::task::yield_now().await;
        }
        // What lies there before anything was asked ends the connection; the next one is answered by nobody.
        let (again, answer) = (socket.accept(), ask(&mut connection));
        tokio::pin!(answer, again);
        let mut peer = tokio::select! {
            accepted = &mut again => accepted.unwrap().0,
            answer = &mut answer => panic!("{answer:?}"),
        };
        peer.write_all(b"HTTP/1.1 400 Bad Request").await.unwrap();
        assert!(matches!(answer.await, Err(ClientError::Protocol(_))));
    }
}
