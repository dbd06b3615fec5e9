//! Measures how long a connection waits for a thread.
//!
//! In Kafka, requests and responses wait in queues until a thread takes them. Here the connection's task waits instead, from
//! when it is woken until the runtime polls it.

use std::{
    future::poll_fn,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    task::{Context, Wake, Waker},
};

use parking_lot::Mutex;
use tokio::time::Instant;

use super::{Buffer, Wait};

/// The task of one connection.
#[derive(Debug)]
pub(crate) struct ConnectionTask {
    /// Takes the measurements of its requests.
    pub(super) buffer: Arc<Buffer>,
    state: Mutex<State>,
    /// How long it waited before its present poll.
    delay_ns: AtomicU64,
}

#[derive(Debug, Default)]
enum State {
    /// It is being polled, or has ended.
    #[default]
    Running,
    Sleeping,
    /// It counts in [`Wait::RequestQueue`].
    WokenAt(Instant),
}

/// Notes the time, and passes the wake-up on.
struct TimingWaker {
    task: Arc<ConnectionTask>,
    inner: Waker,
}

impl Wake for TimingWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.task.woken();
        self.inner.wake_by_ref();
    }
}

/// Takes a task out of the queue size when its work is dropped.
struct EndOnDrop<'a>(&'a ConnectionTask);

impl Drop for EndOnDrop<'_> {
    fn drop(&mut self) {
        self.0.end_wait();
    }
}

impl ConnectionTask {
    pub(super) fn new(buffer: Arc<Buffer>) -> Arc<ConnectionTask> {
        Arc::new(ConnectionTask { buffer, state: Mutex::default(), delay_ns: AtomicU64::new(0) })
    }

    /// Runs the connection's work.
    pub(crate) async fn run<T>(self: Arc<Self>, mut work: Pin<&mut impl Future<Output = T>>) -> T {
        let _end = EndOnDrop(&self);
        let mut wakers: Option<(Waker, Waker)> = None;
        poll_fn(|context| {
            wakers.take_if(|(inner, _)| !inner.will_wake(context.waker()));
            let (_, timing) = wakers.get_or_insert_with(|| {
                let timing = TimingWaker { task: self.clone(), inner: context.waker().clone() };
                (context.waker().clone(), Arc::new(timing).into())
            });
            self.end_wait();
            let polled = work.as_mut().poll(&mut Context::from_waker(timing));
            *self.state.lock() = State::Sleeping;
            polled
        })
        .await
    }

    fn woken(&self) {
        let mut state = self.state.lock();
        if let State::Sleeping = *state {
            *state = State::WokenAt(Instant::now());
            self.buffer.waiting[Wait::RequestQueue as usize].fetch_add(1, Ordering::Relaxed);
        }
    }

    fn end_wait(&self) {
        let before = std::mem::take(&mut *self.state.lock());
        let mut delay_ns = 0;
        if let State::WokenAt(woken_at) = before {
            delay_ns = woken_at.elapsed().as_nanos() as u64;
            self.buffer.waiting[Wait::RequestQueue as usize].fetch_sub(1, Ordering::Relaxed);
        }
        self.delay_ns.store(delay_ns, Ordering::Relaxed);
    }

    /// How long it waited before its present poll. Only the first call in a poll gets that time.
    pub(super) fn take_delay_ns(&self) -> u64 {
        // Only the task itself writes the value, so this needs no atomic swap.
        let delay_ns = self.delay_ns.load(Ordering::Relaxed);
        self.delay_ns.store(0, Ordering::Relaxed);
        delay_ns
    }
}

#[cfg(test)]
mod tests {
    use std::{pin::pin, time::Duration};

    use kedge_metrics::Instrument as _;
    use kedge_protocol::{ApiKey, wire::Encoder};
    use tokio::{sync::Notify, time::advance};

    use super::{super::*, *};
    use crate::reply::Reply;

    #[tokio::test(start_paused = true)]
    async fn the_waits_for_a_thread_are_the_queue_times() {
        let metrics = RequestMetrics::default();
        let task = metrics.new_task();
        let event = Notify::new();
        let work = pin!(async {
            loop {
                event.notified().await;
                let mut timer = RequestTimer::start(task.clone(), ApiKey::FETCH, 0, 0, None);
                timer.step(Phase::Remote, pin!(event.notified())).await;
                timer.sending(&mut Reply::new(Encoder::new(), Vec::new()));
                timer.finish(SentBytes::default());
            }
        });
        let mut running = Box::pin(task.clone().run(work));
        for delay_ms in [3, 7, 9] {
            assert!(running.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
            advance(Duration::from_millis(100)).await;
            assert_eq!(metrics.waiting(Wait::RequestQueue), 0);
            event.notify_one();
            advance(Duration::from_millis(delay_ms)).await;
            assert_eq!(metrics.waiting(Wait::RequestQueue), 1);
        }
        drop(running);
        assert_eq!(metrics.waiting(Wait::RequestQueue), 0);
        let fetch = &metrics.apis()[&RequestName::Api(ApiKey::FETCH)];
        assert_eq!(fetch.phase_times.each_ref().map(|times| times.read().sum), [3.0, 0.0, 100.0, 7.0, 0.0]);
    }
}
