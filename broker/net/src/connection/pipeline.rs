//! The Produce requests of a connection that have been appended and are not answered yet.
//!
//! Kafka reads nothing from a connection while a request waits for replication, so a producer gets one request per
//! replication round trip. Here the next Produce requests are read and appended meanwhile, up to
//! `kedge.max.pipelined.produce.requests` and [`PIPELINE_BYTES_MAX`]. The handler says which earlier requests each one
//! has to wait for ([`Progress`](crate::progress::Progress)). Any other request, and a throttled client, first wait until
//! the pipeline is empty. See `docs/decisions/producer-retries.md#pipelining`.
//!
//! The connection's own task does all of this: wherever it waits, it also polls the pipeline.

use std::{
    collections::{BTreeSet, VecDeque},
    future::poll_fn,
    io,
    pin::{Pin, pin},
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::{Buf, BytesMut};
use kedge_metadata_state::TopicIdPartition;
use tokio::{
    io::AsyncWrite,
    time::{Sleep, sleep},
};

use super::{Connection, Ended, reply_to_send};
use crate::{
    connector::Stream,
    dispatch::Handled,
    limits::PIPELINE_BYTES_MAX,
    progress::Later,
    reply::Part,
    request_metrics::{RequestTimer, SentBytes},
};

/// See the module.
#[derive(Default)]
pub(crate) struct Pipeline {
    /// In the order of the requests. Only the first one is polled, because no other may be answered before it.
    waiting: VecDeque<Waiting>,
    /// The sum of their sizes.
    waiting_bytes: usize,
    /// The partitions that these requests have named. No two of them share one.
    busy_partitions: BTreeSet<TopicIdPartition>,
    /// Responses that became ready together. They leave in one write.
    unsent: BytesMut,
    /// The timer and the size of each of them.
    unsent_timers: Vec<(RequestTimer, u64)>,
    /// Until `unsent` is written and flushed.
    is_sending: bool,
    /// Runs while the client reads nothing.
    stalled: Option<Pin<Box<Sleep>>>,
}

struct Waiting {
    response: Later<Handled>,
    /// Of the request.
    size_bytes: usize,
    partitions: Vec<TopicIdPartition>,
    timer: RequestTimer,
}

impl Pipeline {
    /// Whether every response has been sent.
    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty() && !self.is_sending
    }

    /// Adds a request of `size_bytes` that has written to `partitions`.
    pub(super) fn push(
        &mut self,
        response: Later<Handled>,
        size_bytes: usize,
        partitions: Vec<TopicIdPartition>,
        timer: RequestTimer,
    ) {
        self.waiting_bytes += size_bytes;
        self.busy_partitions.extend(&partitions);
        self.waiting.push_back(Waiting { response, size_bytes, partitions, timer });
    }

    /// Whether every response that concerns these partitions has been sent.
    fn has_answered(&self, partitions: &[TopicIdPartition]) -> bool {
        !self.is_sending && !partitions.iter().any(|partition| self.busy_partitions.contains(partition))
    }

    fn has_room(&self, requests_max: usize) -> bool {
        !self.is_sending && self.waiting.len() < requests_max && self.waiting_bytes < PIPELINE_BYTES_MAX
    }

    /// Sends the responses that are ready. Done when the pipeline is empty.
    fn poll_send(&mut self, context: &mut Context<'_>, stream: &mut Stream, idle: Duration) -> Poll<Result<(), Ended>> {
        loop {
            if self.is_sending && self.poll_write(context, stream)?.is_pending() {
                let stalled = self.stalled.get_or_insert_with(|| Box::pin(sleep(idle)));
                return stalled.as_mut().poll(context).map(|()| Err(Ended::Idle));
            }
            let collected = self.poll_collect(context)?;
            if !self.is_sending {
                return collected.map(Ok);
            }
        }
    }

    /// Moves the responses that are ready to `unsent`. Done when no request waits.
    fn poll_collect(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Ended>> {
        while let Some(first) = self.waiting.front_mut() {
            let handled = ready!(first.response.as_mut().poll(context));
            self.waiting_bytes -= first.size_bytes;
            for partition in &first.partitions {
                self.busy_partitions.remove(partition);
            }
            let timer = self.waiting.pop_front().expect("it was just polled").timer;
            let Some((reply, timer)) = reply_to_send(handled, timer)? else { continue };
            let before = self.unsent.len();
            for part in reply.parts {
                let Part::Bytes(bytes) = part else { unreachable!("a Produce response has no file ranges") };
                self.unsent.extend_from_slice(&bytes);
            }
            self.is_sending = true;
            self.unsent_timers.push((timer, (self.unsent.len() - before) as u64));
        }
        Poll::Ready(Ok(()))
    }

    fn poll_write(&mut self, context: &mut Context<'_>, stream: &mut Stream) -> Poll<io::Result<()>> {
        while !self.unsent.is_empty() {
            match ready!(Pin::new(&mut *stream).poll_write(context, &self.unsent))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                count => self.unsent.advance(count),
            }
            self.stalled = None;
        }
        ready!(Pin::new(stream).poll_flush(context))?;
        // An idle connection keeps no buffer.
        self.unsent = BytesMut::new();
        for (timer, copied) in std::mem::take(&mut self.unsent_timers) {
            timer.finish(SentBytes { copied, by_sendfile: 0 });
        }
        self.is_sending = false;
        self.stalled = None;
        Poll::Ready(Ok(()))
    }
}

impl Connection {
    /// Sends the responses that are ready. Done when the pipeline is empty, which it also is after an error: no
    /// response may follow one that is missing.
    pub(super) fn poll_pipeline(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Ended>> {
        if self.pipeline.is_empty() {
            return Poll::Ready(Ok(()));
        }
        let idle = self.shared.limits.idle;
        let sent = self.payer.sending_now(|| self.pipeline.poll_send(context, &mut self.stream, idle));
        if matches!(sent, Poll::Ready(Err(_))) {
            self.pipeline = Pipeline::default();
        }
        sent
    }

    /// Waits until every response has been sent.
    pub(super) async fn drain_pipeline(&mut self) -> Result<(), Ended> {
        poll_fn(|context| self.poll_pipeline(context)).await
    }

    /// Waits until another request may be read.
    pub(super) async fn wait_for_room_in_pipeline(&mut self) -> Result<(), Ended> {
        let requests_max = self.shared.limits.pipelined_requests_max;
        self.send_until(|pipeline| pipeline.has_room(requests_max)).await
    }

    /// Waits until the earlier requests for these partitions are answered.
    pub(super) async fn wait_for_turn(&mut self, partitions: &[TopicIdPartition]) -> Result<(), Ended> {
        self.send_until(|pipeline| pipeline.has_answered(partitions)).await
    }

    /// Sends responses until the condition holds, or the pipeline is empty.
    async fn send_until(&mut self, holds: impl Fn(&Pipeline) -> bool) -> Result<(), Ended> {
        poll_fn(|context| {
            if holds(&self.pipeline) {
                return Poll::Ready(Ok(()));
            }
            let is_empty = self.poll_pipeline(context)?.is_ready();
            if is_empty || holds(&self.pipeline) { Poll::Ready(Ok(())) } else { Poll::Pending }
        })
        .await
    }

    /// Runs `work` to its end, and sends responses whenever it waits.
    pub(super) async fn beside_pipeline<T>(&mut self, work: impl Future<Output = T>) -> Result<T, Ended> {
        let mut work = pin!(work);
        let drained = tokio::select! {
            biased;
            output = &mut work => return Ok(output),
            drained = self.drain_pipeline() => drained,
        };
        let output = work.await;
        drained.map(|()| output)
    }
}
