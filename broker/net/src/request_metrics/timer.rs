//! Divides the life of one request into Kafka's phases.

use std::{
    future::poll_fn,
    pin::Pin,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use kedge_protocol::{ApiKey, wire::ErrorCounts};
use tokio::time::Instant;

use super::{ConnectionTask, LogEntry, RequestName, Sample, SentBytes};
use crate::reply::Reply;

/// A part of the time from the last byte of a request to the last byte of its response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// The request waits for a thread, or for earlier requests of its connection.
    RequestQueue,
    /// Its handler works, until it first has to wait.
    Local,
    /// From then until the response is ready.
    Remote,
    /// The response waits for a thread, or for earlier responses of its connection.
    ResponseQueue,
    /// The response is written to the socket.
    ResponseSend,
}

impl Phase {
    /// The number of phases.
    pub const COUNT: usize = 5;
}

/// The waits for which Kafka reports the size of a queue or of a purgatory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// [`Phase::RequestQueue`], and any other wait of a connection for a thread.
    RequestQueue,
    /// The wait of a response for earlier ones.
    ResponseQueue,
    /// [`Phase::Remote`] of a Produce request.
    Produce,
    /// [`Phase::Remote`] of a Fetch request.
    Fetch,
    /// [`Phase::Remote`] of a DeleteRecords request.
    DeleteRecords,
}

impl Wait {
    pub(super) const COUNT: usize = 5;

    fn of(phase: Phase, api_key: ApiKey) -> Option<Wait> {
        match (phase, api_key) {
            (Phase::RequestQueue, _) => Some(Wait::RequestQueue),
            (Phase::ResponseQueue, _) => Some(Wait::ResponseQueue),
            (Phase::Remote, ApiKey::PRODUCE) => Some(Wait::Produce),
            (Phase::Remote, ApiKey::FETCH) => Some(Wait::Fetch),
            (Phase::Remote, ApiKey::DELETE_RECORDS) => Some(Wait::DeleteRecords),
            _ => None,
        }
    }
}

/// Measures one request. It reads the clock only when the phase changes.
pub(crate) struct RequestTimer {
    task: Arc<ConnectionTask>,
    api_key: ApiKey,
    phase: Phase,
    phase_began: Instant,
    sample: Sample,
    /// Only while the request log is on.
    log_entry: Option<Box<LogEntry>>,
}

impl RequestTimer {
    /// Begins in [`Phase::Local`].
    pub(crate) fn start(
        task: Arc<ConnectionTask>,
        api_key: ApiKey,
        api_version: i16,
        request_bytes: usize,
        log_entry: Option<Box<LogEntry>>,
    ) -> RequestTimer {
        let mut sample = Sample { api_version, request_bytes: request_bytes as u64, ..Sample::default() };
        sample.phases_ns[Phase::RequestQueue as usize] = task.take_delay_ns();
        RequestTimer { task, api_key, phase: Phase::Local, phase_began: Instant::now(), sample, log_entry }
    }

    pub(crate) fn enter(&mut self, phase: Phase) {
        if phase == self.phase {
            return;
        }
        self.add_time_of_phase();
        self.stop_waiting();
        self.phase = phase;
        if let Some(wait) = Wait::of(phase, self.api_key) {
            self.task.buffer.waiting[wait as usize].fetch_add(1, Ordering::Relaxed);
        }
    }

    fn add_time_of_phase(&mut self) {
        let now = Instant::now();
        self.sample.phases_ns[self.phase as usize] += (now - self.phase_began).as_nanos() as u64;
        self.phase_began = now;
    }

    fn stop_waiting(&self) {
        if let Some(wait) = Wait::of(self.phase, self.api_key) {
            self.task.buffer.waiting[wait as usize].fetch_sub(1, Ordering::Relaxed);
        }
    }

    /// Runs a step of the handling. It counts as local time until it first has to wait, and as `waiting` from then on.
    pub(crate) async fn step<T>(&mut self, waiting: Phase, mut step: Pin<&mut impl Future<Output = T>>) -> T {
        self.enter(Phase::Local);
        poll_fn(|context| {
            let polled = step.as_mut().poll(context);
            if polled.is_pending() {
                self.enter(waiting);
            }
            polled
        })
        .await
    }

    /// Enters [`Phase::ResponseSend`], and takes the reply's summary.
    pub(crate) fn sending(&mut self, reply: &mut Reply) {
        let has_waited = self.phase == Phase::Remote;
        self.enter(Phase::ResponseSend);
        if has_waited {
            // The response was ready when the task was woken.
            let phases_ns = &mut self.sample.phases_ns;
            let delay_ns = self.task.take_delay_ns().min(phases_ns[Phase::Remote as usize]);
            phases_ns[Phase::Remote as usize] -= delay_ns;
            phases_ns[Phase::ResponseQueue as usize] += delay_ns;
        }
        self.sample.response = std::mem::take(&mut reply.summary);
        if let Some(entry) = &mut self.log_entry {
            entry.add_response(reply);
        }
    }

    /// Records the request.
    pub(crate) fn finish(mut self, sent: SentBytes) {
        self.add_time_of_phase();
        self.write_log_entry();
        let name = self.sample.response.name.unwrap_or(RequestName::Api(self.api_key));
        self.task.buffer.push(name, Sample { sent, ..std::mem::take(&mut self.sample) });
    }

    /// Records that the request has ended its connection.
    pub(crate) fn closed(&self) {
        self.task.buffer.apis.get(RequestName::Api(self.api_key)).closed.fetch_add(1, Ordering::Relaxed);
    }

    /// Records a request that has ended its connection with these errors, because it has no response.
    pub(crate) fn failed(mut self, errors: ErrorCounts) {
        self.closed();
        self.sample.response.errors = errors;
        self.finish(SentBytes::default());
    }

    /// Sets the throttle time, for a request that has no response to tell it.
    pub(crate) fn throttled_for(&mut self, time: Duration) {
        self.sample.response.throttle_time_ms = time.as_millis() as u32;
    }

    fn write_log_entry(&mut self) {
        if let Some(entry) = self.log_entry.take() {
            entry.write(&self.sample);
        }
    }
}

impl Drop for RequestTimer {
    fn drop(&mut self) {
        self.stop_waiting();
        // A request can take effect although its connection ends, so the request log must have it.
        if self.log_entry.is_some() {
            self.add_time_of_phase();
            self.write_log_entry();
        }
    }
}
