//! One client connection. Its requests take effect in the order in which they arrive, and are answered in that order.
//!
//! As in Kafka, a request is normally read only after the one before has been answered. The exception is a Produce
//! request behind others that wait for replication: see [`pipeline`].

mod authentication;
mod cluster_lane;
mod frames;
mod pipeline;
mod send;
mod waits;

use std::{
    convert::Infallible,
    future::ready,
    io,
    net::SocketAddr,
    pin::pin,
    sync::{Arc, atomic::Ordering},
    task::Poll,
};

use bytes::{BufMut, Bytes, BytesMut};
use kedge_metadata_state::TopicIdPartition;
use kedge_protocol::{ApiKey, AtomicMonotonicTime, Message, messages::ApiVersionsRequest, wire::Decoder};
use tokio::{
    io::AsyncWriteExt,
    sync::watch,
    time::{Instant, sleep_until, timeout},
};

#[cfg(test)]
pub(crate) use self::send::{Patience, send_bytes};
pub use self::{authentication::SaslListener, cluster_lane::ClusterLane, frames::FrameBudget};
use self::{authentication::Session, frames::FrameBounds, waits::IdleLimit};
pub(crate) use self::{pipeline::Pipeline, send::write_reply};
use super::{
    listener::ListenerShared,
    reply::{Part, Reply},
};
use crate::{
    connector::Stream,
    context::{Principal, RequestContext},
    dispatch::{Handled, client_software, read_header},
    handshake,
    limits::{FAREWELL_MAX, KERNEL_TLS_FROM_BYTES, REQUEST_HEADER_MIN_BYTES, TRUSTED_FRAME_BYTES},
    old_clients::is_deprecated,
    progress::{Later, Progress},
    quotas::Payer,
    request_metrics::{Connected, ConnectionTask, ListenerMetrics, LogEntry, Phase, RequestTimer, SentBytes},
    response_budget::Turn,
    wrong_node::WrongNodeDetector,
};

/// Why a connection ended.
#[derive(Debug, thiserror::Error)]
pub(super) enum Ended {
    /// The peer closed it between two requests.
    #[error("closed by the peer")]
    ByPeer,
    /// Nothing arrived for `connections.max.idle.ms`.
    #[error("idle")]
    Idle,
    /// The node shuts down.
    #[error("shutting down")]
    Shutdown,
    /// The peer sent something we close for.
    #[error("{0}")]
    Refused(String),
    /// The TLS handshake or the first SASL authentication failed.
    #[error("{0}")]
    FailedAuthentication(String),
    /// Its SASL session has expired.
    #[error("the SASL session expired")]
    SessionOver,
    /// The kernel has encrypted as much as one key is good for.
    #[error("the TLS key reached its usage limit")]
    KeySpent,
    /// The peer asked for what this node does not serve, which clients and other brokers do all the time (KAFKA-14698).
    #[error("{0}")]
    NotServed(String),
    /// The socket failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// A request that has taken effect.
struct Begun {
    response: Response,
    /// The partitions for which later requests wait until this one is answered.
    partitions: Vec<TopicIdPartition>,
    timer: RequestTimer,
}

enum Response {
    Ready(Handled),
    Waiting(Later<Handled>),
}

/// The reply of a request, if it has one. Otherwise the request is over, and is recorded.
fn reply_to_send(handled: Handled, mut timer: RequestTimer) -> Result<Option<(Reply, RequestTimer)>, Ended> {
    match handled {
        Handled::Reply(mut reply) => {
            timer.sending(&mut reply);
            Ok(Some((reply, timer)))
        }
        Handled::Nothing => {
            timer.finish(SentBytes::default());
            Ok(None)
        }
        Handled::Close(reason) => {
            timer.closed();
            Err(Ended::Refused(reason))
        }
        Handled::Failed(reason, errors) => {
            timer.failed(errors);
            Err(Ended::Refused(reason))
        }
    }
}

pub(super) struct Connection {
    stream: Stream,
    peer: SocketAddr,
    /// The peer's authenticated identity.
    principal: Principal,
    /// What it has by that, on a listener with SASL.
    session: Option<Session>,
    shared: Arc<ListenerShared>,
    shutdown: watch::Receiver<bool>,
    idle_limit: IdleLimit,
    /// When the last request had arrived, ms since 1970.
    last_request_ms: Arc<AtomicMonotonicTime>,
    /// What the client called itself.
    client_software: Option<Arc<str>>,
    wrong_node: WrongNodeDetector,
    payer: Payer,
    turn: Arc<Turn>,
    attachment: Arc<crate::context::Attachment>,
    /// What was read beyond the last frame, [`FIRST_READ_BYTES`](crate::limits::FIRST_READ_BYTES) at most.
    read_ahead: BytesMut,
    pipeline: Pipeline,
    /// It has sent a request of the cluster's own: see [`cluster_lane`].
    is_of_cluster: bool,
    counted: Connected,
    task: Arc<ConnectionTask>,
}

impl Connection {
    pub(super) fn new(
        stream: Stream,
        peer: SocketAddr,
        principal: Principal,
        shared: Arc<ListenerShared>,
        shutdown: watch::Receiver<bool>,
        last_request_ms: Arc<AtomicMonotonicTime>,
        counted: Connected,
    ) -> Connection {
        Connection {
            stream,
            peer,
            principal,
            session: None,
            counted,
            task: shared.requests.new_task(),
            payer: Payer::new(shared.quotas.clone()),
            turn: Turn::new(shared.responses.clone()),
            attachment: Arc::default(),
            idle_limit: IdleLimit::new(shared.limits.idle, shutdown.clone()),
            shared,
            shutdown,
            last_request_ms,
            client_software: None,
            wrong_node: WrongNodeDetector::default(),
            read_ahead: BytesMut::new(),
            pipeline: Pipeline::default(),
            is_of_cluster: false,
        }
    }

    /// Whoever has connected, once it may send requests.
    pub(super) async fn enter(
        stream: Stream,
        shared: &ListenerShared,
        metrics: &ListenerMetrics,
        mut shutdown: watch::Receiver<bool>,
    ) -> Result<(Stream, Principal), Ended> {
        let entered = tokio::select! {
            biased;
            _ = shutdown.wait_for(|stopping| *stopping) => return Err(Ended::Shutdown),
            entered = handshake::enter(stream, shared.tls.as_ref()) => entered,
        };
        entered.map_err(|error| {
            metrics.handshakes_failed.fetch_add(1, Ordering::Relaxed);
            match error.kind() {
                // Whoever looks whether the port is open.
                io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => Ended::Io(error),
                _ => {
                    metrics.rejected.record(1.0);
                    Ended::FailedAuthentication(error.to_string())
                }
            }
        })
    }

    /// Serves requests until one side ends it.
    pub(super) async fn serve(mut self) -> Ended {
        let admitted = self.task.clone().run(pin!(self.admit())).await;
        if let Err(ended) = admitted {
            return self.close(ended).await;
        }
        let shared = self.shared.clone();
        let moves_to = |connection: &Connection| shared.cluster_lane.clone().filter(|_| connection.is_of_cluster);
        let served = self.task.clone().run(pin!(self.serve_requests(&shared.budget, moves_to))).await;
        let lane = match served {
            Ok(lane) => lane,
            Err(ended) => return self.close(ended).await,
        };
        let budget = lane.budget.clone();
        let rest = async move {
            let Err(ended) = self.task.clone().run(pin!(self.serve_requests(&budget, |_| None::<Infallible>))).await;
            self.close(ended).await
        };
        // Boxed, so that the task of every other connection does not have to be as large.
        Box::pin(lane.run(rest)).await.unwrap_or(Ended::Shutdown)
    }

    async fn close(&mut self, ended: Ended) -> Ended {
        // These requests have taken effect. A client that is not told so would send them again.
        let _ = self.drain_pipeline().await;
        if matches!(self.stream, Stream::Tls(_) | Stream::KernelTls(_)) {
            // Else the client takes the end for an attack. One that is gone does not hear it.
            let _ = timeout(FAREWELL_MAX, self.stream.shutdown()).await;
        }
        ended
    }

    /// Lets the peer authenticate, where the listener requires that.
    async fn admit(&mut self) -> Result<(), Ended> {
        let shared = self.shared.clone();
        if let Some(sasl) = &shared.sasl
            && let Err(ended) = self.authenticate(sasl, None).await
        {
            let Ended::Refused(reason) = ended else { return Err(ended) };
            self.counted.listener.handshakes_failed.fetch_add(1, Ordering::Relaxed);
            self.counted.listener.rejected.record(1.0);
            return Err(Ended::FailedAuthentication(reason));
        }
        self.counted.listener.authenticated.record(1.0);
        Ok(())
    }

    /// Serves requests until the connection ends, or `until` has a result after one of them.
    async fn serve_requests<T>(
        &mut self,
        budget: &FrameBudget,
        until: impl Fn(&Connection) -> Option<T>,
    ) -> Result<T, Ended> {
        let shared = self.shared.clone();
        let bounds = FrameBounds {
            least: REQUEST_HEADER_MIN_BYTES,
            most: (shared.limits.frame_max_bytes, "socket.request.max.bytes"),
            trusted: TRUSTED_FRAME_BYTES,
            budget: budget.clone(),
        };
        loop {
            let (frame, _share) = self.read_frame(&bounds).await?;
            let api_key = ApiKey(i16::from_be_bytes([frame[0], frame[1]]));
            // At a Fetch: whoever sent it connects anew and asks again, and nothing is in doubt.
            if matches!(api_key, ApiKey::FETCH | ApiKey::SHARE_FETCH)
                && matches!(&self.stream, Stream::KernelTls(tls) if tls.is_spent())
            {
                return Err(Ended::KeySpent);
            }
            if let (Some(sasl), Some(session)) = (&shared.sasl, &self.session) {
                if api_key == ApiKey::SASL_HANDSHAKE && session.may_be_renewed() {
                    self.authenticate(sasl, Some(frame)).await?;
                    continue;
                }
                if session.is_over() {
                    return Err(Ended::SessionOver);
                }
            }
            let is_elsewhere = self.serve_request(frame).await?;
            if self.wrong_node.hears(api_key, is_elsewhere) {
                return Err(Ended::Refused(
                    "the client keeps requesting only partitions or groups that other brokers lead; it may have \
                     reached this node through a stale address"
                        .to_owned(),
                ));
            }
            if let Some(result) = until(self) {
                return Ok(result);
            }
        }
    }

    /// Returns when the next request may be read, with whether the response only names another node.
    async fn serve_request(&mut self, frame: Bytes) -> Result<bool, Ended> {
        let size_bytes = frame.len();
        let Begun { response, partitions, mut timer } = self.begin(frame).await?;
        let is_elsewhere = matches!(&response, Response::Ready(Handled::Reply(reply)) if reply.is_elsewhere);
        let is_wrong_node = matches!(&response, Response::Ready(Handled::Reply(reply)) if reply.is_wrong_node);
        let rest = self.payer.take_rest();
        let throttled_from = (!rest.is_zero()).then(Instant::now);
        match response {
            Response::Ready(reply @ Handled::Reply(_)) if !self.pipeline.is_empty() => {
                timer.enter(Phase::ResponseQueue);
                self.pipeline.push(Box::pin(ready(reply)), size_bytes, partitions, timer);
            }
            Response::Ready(handled) => {
                timer.throttled_for(rest);
                if let Some((reply, timer)) = reply_to_send(handled, timer)? {
                    self.send_reply(reply, timer).await?;
                }
            }
            Response::Waiting(later) => {
                timer.enter(Phase::Remote);
                self.pipeline.push(later, size_bytes, partitions, timer);
            }
        }
        if is_wrong_node {
            return Err(Ended::Refused("the client expects another node or cluster at this address".to_owned()));
        }
        if let Some(mut answered_at) = throttled_from {
            // As in Kafka, the throttle time begins with the response that tells of it.
            if !self.pipeline.is_empty() {
                self.drain_pipeline().await?;
                answered_at = Instant::now();
            }
            self.rest_until(answered_at + rest).await?;
        }
        self.wait_for_room_in_pipeline().await.map(|()| is_elsewhere)
    }

    async fn send_reply(&mut self, reply: Reply, timer: RequestTimer) -> Result<(), Ended> {
        let is_large = |part: &Part| matches!(part, Part::File(range) if range.size_bytes >= KERNEL_TLS_FROM_BYTES);
        if let Some(tls) = &self.shared.tls
            && reply.parts.iter().any(is_large)
            && tls.may_hand_over()
        {
            self.stream.hand_to_kernel()?;
        }
        let sent = match self.payer.sending(pin!(write_reply(&mut self.stream, reply, self.shared.limits.idle))).await {
            Err(error) if error.kind() == io::ErrorKind::TimedOut => return Err(Ended::Idle),
            Err(error) if error.kind() == io::ErrorKind::QuotaExceeded => {
                return Err(Ended::Refused(error.to_string()));
            }
            sent => sent?,
        };
        timer.finish(sent);
        Ok(())
    }

    /// Reads nothing from a throttled client.
    async fn rest_until(&mut self, heard_again_at: Instant) -> Result<(), Ended> {
        // Whoever is gone by then must not hold a descriptor.
        let idle_at = Instant::now() + self.shared.limits.idle;
        tokio::select! {
            biased;
            _ = self.shutdown.wait_for(|stopping| *stopping) => return Err(Ended::Shutdown),
            () = sleep_until(heard_again_at.min(idle_at)) => {}
        }
        if heard_again_at > idle_at { Err(Ended::Idle) } else { Ok(()) }
    }

    /// Lets a request take effect.
    async fn begin(&mut self, frame: Bytes) -> Result<Begun, Ended> {
        let (header, input) = read_header(frame.clone()).map_err(|invalid| Ended::Refused(invalid.0))?;
        if header.api_key == ApiKey::API_VERSIONS {
            self.client_software = client_software(&header, &frame);
            self.counted.set_software(self.client_software.clone());
        }
        // Who has given these up may have sent them again and gone on: they would act on the producer's next transaction.
        if matches!(header.api_key, ApiKey::TXN_OFFSET_COMMIT | ApiKey::END_TXN | ApiKey::WRITE_TXN_MARKERS)
            && self.read_ahead.is_empty()
            && let Poll::Ready(next) = self.stream.next_byte().await
        {
            self.read_ahead.put_u8(next.ok_or(Ended::ByPeer)?);
        }
        if let (Some(addressee), Some(own)) = (header.addressee, self.shared.node_id)
            && addressee != own
        {
            return Err(Ended::Refused(format!(
                "the request is meant for node {addressee}, which previously had this address"
            )));
        }
        let context = RequestContext {
            principal: self.principal.clone(),
            client_address: self.peer.ip(),
            listener_name: self.shared.listener_name.clone(),
            client_id: header.client_id.map(Arc::from),
            api_key: ApiKey(header.api_key.0),
            api_version: header.api_version,
            correlation_id: header.correlation_id,
            received_at: self.shared.clock.monotonic_now(),
            authorizer: self.shared.authorizer.clone(),
            client_software: self.client_software.clone(),
            is_from_kedge_node: header.addressee.is_some(),
            is_forwarded: false,
            refusals: self.shared.census.refusals.clone(),
            payer: Some(self.payer.clone()),
            turn: self.turn.clone(),
            connection: self.attachment.clone(),
        };
        self.shared.census.old_clients.note(&context, || self.shared.clock.now_ms());
        let log_entry = LogEntry::begin(&context, &frame, self.peer, self.shared.security_protocol());
        drop(frame);
        self.handle(context, input, log_entry).await
    }

    /// Runs a request's handler until the request has taken effect.
    async fn handle(
        &mut self,
        context: RequestContext,
        input: Decoder,
        log_entry: Option<Box<LogEntry>>,
    ) -> Result<Begun, Ended> {
        let shared = self.shared.clone();
        let RequestContext { api_key, api_version, .. } = context;
        let is_listed = api_key == ApiKey::API_VERSIONS || shared.apis.serves(api_key, api_version);
        self.is_of_cluster |= is_listed && cluster_lane::is_control_request(&context);
        if is_listed && is_deprecated(&context) {
            shared.requests.count_deprecated(api_key, api_version, context.client_software.as_deref());
        }
        // ApiVersions is answered in version 0 if the client names an unknown one, of which there are thousands.
        let is_unknown =
            api_key == ApiKey::API_VERSIONS && !(0..=ApiVersionsRequest::MAX_VERSION).contains(&api_version);
        let counted_version = if is_unknown { 0 } else { api_version };
        let mut timer = RequestTimer::start(self.task.clone(), api_key, counted_version, input.remaining(), log_entry);
        let turn = self.turn.clone();
        let handler = pin!(shared.apis.begin(context, input));
        let mut progress = self.beside_pipeline(timer.step(Phase::Remote, pin!(turn.run(handler)))).await?;
        let mut partitions = Vec::new();
        let handled = loop {
            match progress {
                Progress::Done(handled) => break handled,
                Progress::Waiting(later) => return Ok(Begun { response: Response::Waiting(later), partitions, timer }),
                Progress::Deferred(work) => {
                    timer.step(Phase::RequestQueue, pin!(self.drain_pipeline())).await?;
                    break timer.step(Phase::Remote, pin!(work)).await;
                }
                Progress::Queued(written, next) => {
                    timer.step(Phase::RequestQueue, pin!(self.wait_for_turn(&written))).await?;
                    partitions = written;
                    progress = self.beside_pipeline(timer.step(Phase::Remote, pin!(next))).await?;
                }
            }
        };
        match handled {
            Handled::Close(reason) if !is_listed => {
                shared.requests.not_served();
                // An API that is not served gets no series of its own, because a client could name any number of them.
                if shared.apis.serves_any_version(api_key) {
                    timer.closed();
                }
                Err(Ended::NotServed(reason))
            }
            handled => Ok(Begun { response: Response::Ready(handled), partitions, timer }),
        }
    }
}
