//! One client connection: a frame at a time in, its response out, then the next. Kafka mutes a channel the same way, so
//! responses are always in request order.

mod log_in;

use std::{
    io::{self, IoSliceMut},
    net::SocketAddr,
    os::fd::{AsFd, BorrowedFd},
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    task::Poll,
    time::Duration,
};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use kedge_protocol::ApiKey;
use rustix::io::{Errno, ReadWriteFlags};
use tokio::{
    io::{AsyncReadExt, AsyncWrite, AsyncWriteExt, Interest},
    net::TcpStream,
    sync::{OwnedSemaphorePermit, Semaphore, watch},
    time::{Instant, sleep, sleep_until, timeout},
};

pub use self::log_in::SaslListener;
use self::log_in::Session;
use super::{
    listener::ListenerShared,
    reply::{FileRange, Part, Reply},
};
use crate::{
    blocking::may_block,
    connector::Stream,
    context::{Principal, RequestContext},
    dispatch::{Handled, client_software, read_header},
    handshake,
    limits::{
        COPY_STEP_BYTES, FAREWELL_MAX, FIRST_READ_BYTES, FRAME_BUDGET_WAIT, FRAME_STALL_MAX, FREE_FRAME_BYTES,
        JOINED_PART_BYTES, KERNEL_TLS_FROM_BYTES, REQUEST_HEADER_MIN_BYTES, SENDFILE_STEP_BYTES, TRUSTED_FRAME_BYTES,
    },
    quotas::Payer,
    request_metrics::{RequestTimes, SentBytes},
    wrong_node::WrongNodeDetector,
};

/// How a client begins that speaks TLS.
const TLS_HANDSHAKE: [u8; 3] = [0x16, 3, 1];
/// The page cache holds no less of a file.
const PAGE_BYTES_MIN: u64 = 4096;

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
    /// What its log-in was good for has passed.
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

/// Bytes of frames in memory, over all connections of the process.
#[derive(Clone, Debug)]
pub struct FrameBudget {
    free_kib: Arc<Semaphore>,
    total_kib: usize,
}

impl FrameBudget {
    /// A budget in KiB.
    pub fn new(kib: usize) -> FrameBudget {
        FrameBudget { free_kib: Arc::new(Semaphore::new(kib)), total_kib: kib }
    }

    /// Whether a frame may get its share before its bytes arrive, which saves a copy. Half of the budget is never given out that way.
    fn can_advance(&self, size_bytes: usize) -> bool {
        self.free_kib.available_permits() >= self.total_kib / 2 + size_bytes.div_ceil(1024)
    }

    /// Returns once the deadline has passed and the budget is used up, as it is whenever a connection waits for a share.
    async fn exhausted_after(&self, deadline: Instant) {
        sleep_until(deadline).await;
        while self.free_kib.available_permits() > 0 {
            sleep(FRAME_STALL_MAX).await;
        }
    }

    async fn take(&self, size_bytes: usize) -> Option<OwnedSemaphorePermit> {
        let kib = u32::try_from(size_bytes.div_ceil(1024)).ok()?;
        timeout(FRAME_BUDGET_WAIT, self.free_kib.clone().acquire_many_owned(kib)).await.ok()?.ok()
    }

    /// Takes a share of it, beside what is held. Frames below [`FREE_FRAME_BYTES`] are bounded by `max.connections`.
    async fn charge(
        &self,
        held: Option<OwnedSemaphorePermit>,
        size_bytes: usize,
    ) -> Result<Option<OwnedSemaphorePermit>, Ended> {
        if size_bytes <= FREE_FRAME_BYTES {
            return Ok(held);
        }
        let more = self.take(size_bytes).await;
        let more = more.ok_or_else(|| Ended::Refused("no memory is available to read the request".to_owned()))?;
        Ok(Some(match held {
            Some(mut held) => {
                held.merge(more);
                held
            }
            None => more,
        }))
    }
}

/// A frame that gives its share of the budget back with the last reference to its bytes.
struct ChargedFrame {
    frame: Bytes,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for ChargedFrame {
    fn as_ref(&self) -> &[u8] {
        &self.frame
    }
}

/// Which frames are read.
struct FrameBounds {
    least: usize,
    /// The most, and the key that says so.
    most: (usize, &'static str),
    /// Up to this size a frame gets its buffer at once; a longer one's grows with the bytes that arrive.
    trusted: usize,
    /// Where their bytes are counted.
    budget: FrameBudget,
}

pub(super) struct Connection {
    pub(super) stream: Stream,
    pub(super) peer: SocketAddr,
    /// As whom the peer has logged in.
    pub(super) principal: Principal,
    /// What it has by that, on a listener with SASL.
    pub(super) session: Option<Session>,
    pub(super) shared: Arc<ListenerShared>,
    pub(super) shutdown: watch::Receiver<bool>,
    /// When the last request had arrived, ms since 1970.
    pub(super) last_request_ms: Arc<AtomicI64>,
    /// What the client called itself.
    pub(super) client_software: Option<Arc<str>>,
    pub(super) wrong_node: WrongNodeDetector,
    pub(super) payer: Payer,
    /// What was read beyond the last frame, [`FIRST_READ_BYTES`] at most.
    pub(super) read_ahead: BytesMut,
}

impl Connection {
    /// Whoever has connected, once it may send requests.
    pub(super) async fn enter(
        stream: Stream,
        shared: &ListenerShared,
        mut shutdown: watch::Receiver<bool>,
    ) -> Result<(Stream, Principal), Ended> {
        let entered = tokio::select! {
            biased;
            _ = shutdown.wait_for(|stopping| *stopping) => return Err(Ended::Shutdown),
            entered = handshake::enter(stream, shared.tls.as_ref()) => entered,
        };
        entered.map_err(|error| {
            shared.requests.handshake_failed(&shared.listener_name);
            match error.kind() {
                // Whoever looks whether the port is open.
                io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => Ended::Io(error),
                _ => Ended::Refused(error.to_string()),
            }
        })
    }

    /// Serves requests until one side ends it.
    pub(super) async fn serve(mut self) -> Ended {
        let ended = self.serve_requests().await;
        if matches!(self.stream, Stream::Tls(_) | Stream::KernelTls(_)) {
            // Else the client takes the end for an attack. One that is gone does not hear it.
            let _ = timeout(FAREWELL_MAX, self.stream.shutdown()).await;
        }
        ended
    }

    async fn serve_requests(&mut self) -> Ended {
        let shared = self.shared.clone();
        if let Some(sasl) = &shared.sasl
            && let Err(ended) = self.log_in(sasl, None).await
        {
            if let Ended::Refused(_) = ended {
                shared.requests.handshake_failed(&shared.listener_name);
            }
            return ended;
        }
        let bounds = FrameBounds {
            least: REQUEST_HEADER_MIN_BYTES,
            most: (shared.limits.frame_max_bytes, "socket.request.max.bytes"),
            trusted: TRUSTED_FRAME_BYTES,
            budget: shared.budget.clone(),
        };
        loop {
            let (frame, _share) = match self.read_frame(&bounds).await {
                Ok(frame) => frame,
                Err(ended) => return ended,
            };
            let api_key = ApiKey(i16::from_be_bytes([frame[0], frame[1]]));
            // At a Fetch: whoever sent it connects anew and asks again, and nothing is in doubt.
            if api_key == ApiKey::FETCH && matches!(&self.stream, Stream::KernelTls(tls) if tls.is_spent()) {
                return Ended::KeySpent;
            }
            if let (Some(sasl), Some(session)) = (&shared.sasl, &self.session) {
                if api_key == ApiKey::SASL_HANDSHAKE && session.may_be_renewed() {
                    match self.log_in(sasl, Some(frame)).await {
                        Ok(()) => continue,
                        Err(ended) => return ended,
                    }
                }
                if session.is_over() {
                    return Ended::SessionOver;
                }
            }
            let (handled, times) = match self.handle(frame).await {
                Ok(handled) => handled,
                Err(ended) => return ended,
            };
            let heard_again_at = Instant::now() + self.payer.take_rest();
            let is_elsewhere = matches!(&handled, Handled::Reply(reply) if reply.is_elsewhere);
            match handled {
                Handled::Nothing => {}
                Handled::Close(reason) => return Ended::Refused(reason),
                Handled::Reply(reply) => {
                    let is_large =
                        |part: &Part| matches!(part, Part::File(range) if range.size_bytes >= KERNEL_TLS_FROM_BYTES);
                    if let Some(tls) = &shared.tls
                        && reply.parts.iter().any(is_large)
                        && tls.may_hand_over()
                        && let Err(error) = self.stream.hand_to_kernel()
                    {
                        return Ended::Io(error);
                    }
                    match self.payer.sending(pin!(write_reply(&mut self.stream, reply, self.shared.limits.idle))).await
                    {
                        Ok(sent) => {
                            if let Some(times) = times {
                                times.sent(sent);
                            }
                        }
                        Err(error) if error.kind() == io::ErrorKind::TimedOut => return Ended::Idle,
                        Err(error) => return Ended::Io(error),
                    }
                }
            }
            if heard_again_at > Instant::now() {
                // Whoever is gone by then must not hold a descriptor.
                let idle_at = Instant::now() + shared.limits.idle;
                tokio::select! {
                    biased;
                    _ = self.shutdown.wait_for(|stopping| *stopping) => return Ended::Shutdown,
                    () = sleep_until(heard_again_at.min(idle_at)) => {}
                }
                if heard_again_at > idle_at {
                    return Ended::Idle;
                }
            }
            if self.wrong_node.hears(api_key, is_elsewhere) {
                return Ended::Refused(
                    "the client keeps requesting only partitions or groups that other brokers lead; it may have \
                     reached this node through a stale address"
                        .to_owned(),
                );
            }
        }
    }

    /// What becomes of a request, and where its API is counted.
    async fn handle(&mut self, frame: Bytes) -> Result<(Handled, Option<Arc<RequestTimes>>), Ended> {
        let (header, input) = read_header(frame.clone()).map_err(Ended::Refused)?;
        if header.api_key == ApiKey::API_VERSIONS {
            self.client_software = client_software(&header, &frame);
        }
        drop(frame);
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
            received_at: self.shared.clock.now_ms(),
            authorizer: self.shared.authorizer.clone(),
            client_software: self.client_software.clone(),
            refusals: self.shared.census.refusals.clone(),
            payer: Some(self.payer.clone()),
        };
        self.shared.census.old_clients.note(&context);
        // An API that is not served gets no row of its own: a peer could name any number of them.
        let is_served = self.shared.apis.serves_any_version(context.api_key);
        let times = is_served.then(|| self.shared.requests.api(context.api_key));
        let is_listed =
            context.api_key == ApiKey::API_VERSIONS || self.shared.apis.serves(context.api_key, context.api_version);
        let started = Instant::now();
        let handled = self.shared.apis.handle(context, input).await;
        match (&times, &handled) {
            (Some(times), Handled::Close(_)) => times.closed(),
            (Some(times), _) => times.answered(started.elapsed()),
            (None, _) => {}
        }
        match handled {
            Handled::Close(reason) if !is_listed => {
                self.shared.requests.not_served();
                Err(Ended::NotServed(reason))
            }
            handled => Ok((handled, times)),
        }
    }

    /// Reads one frame into a buffer of its own. Small claims are believed while memory is plentiful; beyond that the buffer only grows with what has
    /// arrived. The frame's share of the budget is held by its bytes, or comes along.
    async fn read_frame(&mut self, bounds: &FrameBounds) -> Result<(Bytes, Option<OwnedSemaphorePermit>), Ended> {
        if *self.shutdown.borrow() {
            return Err(Ended::Shutdown);
        }
        let mut frame = std::mem::take(&mut self.read_ahead);
        while frame.len() < 4 {
            frame.reserve(FIRST_READ_BYTES - frame.len());
            self.read_some(&mut frame, FIRST_READ_BYTES).await?;
        }
        let claimed = frame.get_i32();
        let (most, key) = bounds.most;
        let frame_bytes = usize::try_from(claimed).ok().filter(|size| *size <= most).ok_or_else(|| {
            Ended::Refused(match claimed.to_be_bytes().starts_with(&TLS_HANDSHAKE) {
                true => {
                    "TLS on a plaintext port: the client's security.protocol must be PLAINTEXT or SASL_PLAINTEXT here"
                        .to_owned()
                }
                false => format!("invalid request size of {claimed} bytes; {key} is {most}"),
            })
        })?;
        if frame_bytes < bounds.least {
            return Err(Ended::Refused(format!("a frame of {frame_bytes} bytes is too short to be a Kafka request")));
        }
        let at_once = frame_bytes.min(bounds.trusted);
        if at_once > FREE_FRAME_BYTES && !bounds.budget.can_advance(at_once) {
            frame.reserve(FREE_FRAME_BYTES - frame.len());
            while frame.len() < FREE_FRAME_BYTES {
                self.read_some(&mut frame, FREE_FRAME_BYTES).await?;
            }
        }
        let mut permit = bounds.budget.charge(None, at_once).await?;
        match frame.len() >= frame_bytes {
            true => self.read_ahead = frame.split_off(frame_bytes),
            false => frame.reserve(at_once.saturating_sub(frame.len())),
        }
        // The length that the frame has to reach next, and by when.
        let mut target: Option<(usize, Instant)> = None;
        while frame.len() < frame_bytes {
            if frame.len() == frame.capacity() {
                let step = frame.len().min(frame_bytes - frame.len());
                permit = bounds.budget.charge(permit, step).await?;
                frame.reserve(step);
                // The wait for the budget was not the peer's fault.
                target = None;
            }
            target.take_if(|(length, _)| frame.len() >= *length);
            let (_, deadline) =
                *target.get_or_insert_with(|| (frame.len() + FREE_FRAME_BYTES, Instant::now() + FRAME_STALL_MAX));
            tokio::select! {
                biased;
                read = self.read_some(&mut frame, frame_bytes) => read?,
                () = bounds.budget.exhausted_after(deadline), if permit.is_some() => {
                    return Err(Ended::Refused("the request stalled, and other requests need its memory".to_owned()));
                }
            }
        }
        self.last_request_ms.store(self.shared.clock.now_ms(), Ordering::Relaxed);
        let frame = frame.freeze();
        Ok(match permit {
            // Its records are dropped once they are appended, and the answer may wait for the followers long after that.
            Some(permit) if frame.starts_with(&ApiKey::PRODUCE.0.to_be_bytes()) => {
                (Bytes::from_owner(ChargedFrame { frame, _permit: permit }), None)
            }
            permit => (frame, permit),
        })
    }

    /// Reads what is there, up to the buffer's capacity and never beyond `wanted`.
    async fn read_some(&mut self, buffer: &mut BytesMut, wanted: usize) -> Result<(), Ended> {
        let started = buffer.is_empty();
        let step = (wanted - buffer.len()).min(buffer.capacity() - buffer.len());
        let mut limited = (&mut self.stream).take(step as u64);
        let read = timeout(self.shared.limits.idle, limited.read_buf(buffer));
        let count = tokio::select! {
            biased;
            _ = self.shutdown.wait_for(|stopping| *stopping) => return Err(Ended::Shutdown),
            result = read => match result {
                Ok(count) => count?,
                Err(_) => return Err(Ended::Idle),
            },
        };
        match count {
            0 if started => Err(Ended::ByPeer),
            0 => Err(Ended::Io(io::ErrorKind::UnexpectedEof.into())),
            _ => Ok(()),
        }
    }
}

/// Writes a response; file ranges go from the page cache to the socket without passing through us, unless this process encrypts them.
///
/// A peer that takes nothing for as long as `idle` must not hold a response for ever: `TimedOut`. One that reads slowly gets it all.
pub(super) async fn write_reply(stream: &mut Stream, mut reply: Reply, idle: Duration) -> io::Result<SentBytes> {
    let mut sent = SentBytes::default();
    // Small responses are one write: prefix, header and body are joined, large ones keep their own buffers.
    let mut pending = BytesMut::new();
    // Without it a few records and the bytes around them are three packets, each of which wakes the peer.
    let has_files = reply.parts.iter().any(|part| matches!(part, Part::File(_)));
    let cork = |stream: &Stream, is_corked| match stream {
        Stream::Plain(socket) if has_files => rustix::net::sockopt::set_tcp_cork(socket, is_corked),
        _ => Ok(()),
    };
    cork(stream, true)?;
    while let Some(part) = reply.parts.pop_front() {
        if let Part::Bytes(bytes) = &part {
            sent.copied += bytes.len() as u64;
        }
        match part {
            Part::Bytes(bytes) if bytes.len() <= JOINED_PART_BYTES => pending.extend_from_slice(&bytes),
            Part::Bytes(mut bytes) => {
                send_bytes(stream, &mut pending, idle).await?;
                send_bytes(stream, &mut bytes, idle).await?;
            }
            Part::File(range) => {
                send_bytes(stream, &mut pending, idle).await?;
                match stream {
                    Stream::Plain(socket) => sent.by_sendfile += send_file(socket, range, idle).await?,
                    Stream::KernelTls(tls) => {
                        tls.sent_bytes += u64::from(range.size_bytes);
                        sent.by_sendfile += send_file(&mut tls.socket, range, idle).await?;
                    }
                    Stream::Tls(_) | Stream::Memory(_) => sent.copied += copy_file(stream, range, idle).await?,
                }
            }
        }
    }
    send_bytes(stream, &mut pending, idle).await?;
    cork(stream, false)?;
    // What TLS has taken may not be with the socket yet.
    timeout(idle, stream.flush()).await??;
    Ok(sent)
}

/// Sends all of `bytes`, each step within `idle`.
pub(super) async fn send_bytes(
    socket: &mut (impl AsyncWrite + Unpin),
    bytes: &mut impl Buf,
    idle: Duration,
) -> io::Result<()> {
    while bytes.has_remaining() {
        if timeout(idle, socket.write_buf(bytes)).await?? == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
    }
    Ok(())
}

/// Sends the whole range, each step within `idle`, and says how many bytes that were. What has to come from the disk does not hold up
/// the other tasks of this thread.
async fn send_file(socket: &mut TcpStream, range: FileRange, idle: Duration) -> io::Result<u64> {
    let mut position = range.position;
    let end = range.position + u64::from(range.size_bytes);
    while position < end {
        timeout(idle, socket.writable()).await??;
        let sent = socket.try_io(Interest::WRITABLE, || {
            let (file, step) = (range.file.fd(), (end - position).min(SENDFILE_STEP_BYTES as u64));
            let send = || rustix::fs::sendfile(socket.as_fd(), file, Some(&mut position.clone()), step as usize);
            let last = position + step - 1;
            let is_one_page = position / PAGE_BYTES_MIN == last / PAGE_BYTES_MIN;
            let is_in_memory = is_in_memory(file, position) && (is_one_page || is_in_memory(file, last));
            let sent = if is_in_memory { send() } else { may_block(send) };
            sent.map_err(io::Error::from)
        });
        match sent {
            Ok(0) => return Err(cut_short()),
            Ok(count) => position += count as u64,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(error) => return Err(error),
        }
    }
    Ok(position - range.position)
}

/// Whether a byte of a file can be read without the disk; yes where the file system does not say. Asking makes the kernel begin to read,
/// so it is also yes if the disk is done before the call returns.
fn is_in_memory(file: BorrowedFd<'_>, position: u64) -> bool {
    let mut byte = [0];
    let read = rustix::io::preadv2(file, &mut [IoSliceMut::new(&mut byte)], position, ReadWriteFlags::NOWAIT);
    read != Err(Errno::AGAIN)
}

/// The same where there is no plain socket.
async fn copy_file(stream: &mut Stream, range: FileRange, idle: Duration) -> io::Result<u64> {
    let mut buffer = vec![0; COPY_STEP_BYTES.min(range.size_bytes as usize)];
    let mut copied = 0;
    while copied < u64::from(range.size_bytes) {
        let step = buffer.len().min(range.size_bytes as usize - copied as usize);
        let (file, position) = (range.file.fd(), range.position + copied);
        let into = &mut buffer[..step];
        let count = match rustix::io::preadv2(file, &mut [IoSliceMut::new(into)], position, ReadWriteFlags::NOWAIT) {
            Ok(count @ 1..) => count,
            Err(Errno::AGAIN) => may_block(|| rustix::io::pread(file, into, position))?,
            // The file system does not say what it has in memory.
            _ => rustix::io::pread(file, into, position)?,
        };
        if count == 0 {
            return Err(cut_short());
        }
        send_bytes(stream, &mut &buffer[..count], idle).await?;
        copied += count as u64;
    }
    Ok(copied)
}

/// The log was cut under us: the frame's length has been announced, so the connection cannot go on.
fn cut_short() -> io::Error {
    io::Error::new(io::ErrorKind::UnexpectedEof, "the log file was truncated while the response was being sent")
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Seek, Write};

    use rustix::fs::Advice;

    use super::*;

    const TMPFS: i64 = 0x0102_1994;

    #[test]
    fn what_only_the_disk_has_is_told_from_what_is_in_memory() {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(&[7; 1 << 20]).unwrap();
        assert!(is_in_memory(file.as_fd(), 0));
        file.sync_all().unwrap();
        let is_missed = |_| {
            rustix::fs::fadvise(&file, 0, None, Advice::DontNeed).unwrap();
            !is_in_memory(file.as_fd(), 0)
        };
        let has_disk = rustix::fs::fstatfs(&file).unwrap().f_type as i64 != TMPFS;
        assert_eq!((0..10_000).any(is_missed), has_disk);
        file.rewind().unwrap();
        file.read_exact(&mut [0; 10]).unwrap();
        assert!(is_in_memory(file.as_fd(), 0));
    }
}
