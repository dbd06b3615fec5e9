//! Reads request frames from a connection, within the memory that all connections share.

use std::{
    future::poll_fn,
    io,
    pin::pin,
    sync::{Arc, atomic::Ordering},
    task::Poll,
};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use kedge_protocol::ApiKey;
use tokio::{
    io::AsyncReadExt,
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{Instant, sleep, sleep_until},
};

use super::{Connection, Ended, waits::lazy_timeout};
use crate::limits::{FIRST_READ_BYTES, FRAME_BUDGET_WAIT, FRAME_STALL_MAX, FREE_FRAME_BYTES};

/// How a client begins that speaks TLS.
const TLS_HANDSHAKE: [u8; 3] = [0x16, 3, 1];
/// How a Produce request begins, after its length.
const PRODUCE_KEY: [u8; 2] = ApiKey::PRODUCE.0.to_be_bytes();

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

    /// A budget in bytes, rounded up to KiB.
    pub fn of_bytes(size_bytes: usize) -> FrameBudget {
        FrameBudget::new(size_bytes.div_ceil(1024))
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
        lazy_timeout(FRAME_BUDGET_WAIT, self.free_kib.clone().acquire_many_owned(kib)).await.ok()?.ok()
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
pub(super) struct FrameBounds {
    pub(super) least: usize,
    /// The most, and the key that says so.
    pub(super) most: (usize, &'static str),
    /// Up to this size a frame gets its buffer at once; a longer one's grows with the bytes that arrive.
    pub(super) trusted: usize,
    /// Where their bytes are counted.
    pub(super) budget: FrameBudget,
}

impl Connection {
    /// Reads one frame into a buffer of its own. Small claims are believed while memory is plentiful; beyond that the
    /// buffer only grows with what has arrived. The frame's share of the budget is held by its bytes, or comes along.
    ///
    /// Responses in the pipeline are sent meanwhile. Unless the frame is a Produce request, all of them are.
    pub(super) async fn read_frame(
        &mut self,
        bounds: &FrameBounds,
    ) -> Result<(Bytes, Option<OwnedSemaphorePermit>), Ended> {
        if *self.shutdown.borrow() {
            return Err(Ended::Shutdown);
        }
        let mut frame = std::mem::take(&mut self.read_ahead);
        self.read_head(&mut frame, size_of::<i32>()).await?;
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
        if !self.pipeline.is_empty() {
            self.read_head(&mut frame, PRODUCE_KEY.len()).await?;
            // This frame may have to wait for followers while it holds its share of the budget. Enough must be left to
            // read their fetches.
            let is_affordable = frame_bytes <= FREE_FRAME_BYTES || bounds.budget.can_advance(frame_bytes);
            if !frame.starts_with(&PRODUCE_KEY) || !is_affordable {
                self.drain_pipeline().await?;
            }
        }
        let at_once = frame_bytes.min(bounds.trusted);
        if at_once > FREE_FRAME_BYTES && !bounds.budget.can_advance(at_once) {
            frame.reserve(FREE_FRAME_BYTES - frame.len());
            while frame.len() < FREE_FRAME_BYTES {
                self.read_some(&mut frame, FREE_FRAME_BYTES).await?;
            }
        }
        let mut permit = self.beside_pipeline(bounds.budget.charge(None, at_once)).await??;
        // The last read also takes the head of the next frame, or finds that there is none. That saves a system call.
        match frame.len() >= frame_bytes {
            true => self.read_ahead = frame.split_off(frame_bytes),
            false => frame.reserve(at_once.saturating_sub(frame.len()) + FIRST_READ_BYTES),
        }
        // The length that the frame has to reach next, and by when.
        let mut target: Option<(usize, Instant)> = None;
        while frame.len() < frame_bytes {
            if frame.len() == frame.capacity() {
                let missing = frame_bytes - frame.len();
                // Each step may copy all that has arrived.
                let step = if bounds.budget.can_advance(missing) { missing } else { frame.len().min(missing) };
                permit = self.beside_pipeline(bounds.budget.charge(permit, step)).await??;
                frame.reserve(step);
                // The wait for the budget was not the peer's fault.
                target = None;
            }
            target.take_if(|(length, _)| frame.len() >= *length);
            let (_, deadline) =
                *target.get_or_insert_with(|| (frame.len() + FREE_FRAME_BYTES, Instant::now() + FRAME_STALL_MAX));
            tokio::select! {
                biased;
                read = self.read_some(&mut frame, frame_bytes + FIRST_READ_BYTES) => read?,
                () = bounds.budget.exhausted_after(deadline), if permit.is_some() => {
                    return Err(Ended::Refused("the request stalled, and other requests need its memory".to_owned()));
                }
            }
        }
        if frame.len() > frame_bytes {
            // Copied, so that it does not keep the large buffer alive.
            self.read_ahead = BytesMut::from(&frame[frame_bytes..]);
            frame.truncate(frame_bytes);
        }
        self.last_request_ms.store(self.shared.clock.monotonic_now(), Ordering::Relaxed);
        let frame = frame.freeze();
        Ok(match permit {
            // Its records are dropped once they are appended, and the answer may wait for the followers long after that.
            Some(permit) if frame.starts_with(&PRODUCE_KEY) => {
                (Bytes::from_owner(ChargedFrame { frame, _permit: permit }), None)
            }
            permit => (frame, permit),
        })
    }

    /// Reads until the buffer has `least` bytes. It takes [`FIRST_READ_BYTES`] at most.
    async fn read_head(&mut self, buffer: &mut BytesMut, least: usize) -> Result<(), Ended> {
        while buffer.len() < least {
            buffer.reserve(FIRST_READ_BYTES - buffer.len());
            self.read_some(buffer, FIRST_READ_BYTES).await?;
        }
        Ok(())
    }

    /// Reads what is there, up to the buffer's capacity and never beyond `wanted`.
    async fn read_some(&mut self, buffer: &mut BytesMut, wanted: usize) -> Result<(), Ended> {
        let started = buffer.is_empty();
        let step = (wanted - buffer.len()).min(buffer.capacity() - buffer.len());
        let mut room = buffer.limit(step);
        match self.read_beside_pipeline(&mut room).await? {
            0 if started => Err(Ended::ByPeer),
            0 => Err(Ended::Io(io::ErrorKind::UnexpectedEof.into())),
            _ => Ok(()),
        }
    }

    /// Sends the pipeline's responses until bytes arrive. The connection is idle only once the pipeline is empty.
    async fn read_beside_pipeline(&mut self, room: &mut impl BufMut) -> Result<usize, Ended> {
        self.idle_limit.restart();
        poll_fn(|context| {
            let is_drained = self.poll_pipeline(context)?.is_ready();
            if *self.shutdown.borrow() {
                return Poll::Ready(Err(Ended::Shutdown));
            }
            match pin!(self.stream.read_buf(room)).poll(context)? {
                Poll::Pending if is_drained => self.idle_limit.poll(context).map(Err),
                read => read.map(Ok),
            }
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_budget_in_bytes_is_rounded_up() {
        assert_eq!(FrameBudget::of_bytes(10_000).total_kib, 10);
    }
}
