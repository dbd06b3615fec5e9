//! The limits on a connection's waits. A busy connection waits once for each request, so a limit has to cost little.

use std::{
    future::poll_fn,
    pin::{Pin, pin},
    task::{Context, Poll},
    time::Duration,
};

use tokio::{
    sync::watch,
    time::{Instant, Sleep, error::Elapsed, sleep, timeout},
};

use super::Ended;
use crate::progress::Later;

/// Ends the wait for a client's bytes after `connections.max.idle.ms`, or when the node shuts down.
///
/// It lasts as long as its connection. A new timer for each wait would take a lock that all connections share, twice, while a later
/// deadline for the same timer takes none.
pub(super) struct IdleLimit {
    limit: Duration,
    timer: Pin<Box<Sleep>>,
    is_running: bool,
    /// None once it has completed.
    shutdown: Option<Later<()>>,
}

impl IdleLimit {
    pub(super) fn new(limit: Duration, mut shutdown: watch::Receiver<bool>) -> IdleLimit {
        let shutdown: Later<()> = Box::pin(async move { drop(shutdown.wait_for(|stopping| *stopping).await) });
        IdleLimit { limit, timer: Box::pin(sleep(limit)), is_running: false, shutdown: Some(shutdown) }
    }

    /// The idle time counts from the next [`IdleLimit::poll`].
    pub(super) fn restart(&mut self) {
        self.is_running = false;
    }

    pub(super) fn poll(&mut self, context: &mut Context<'_>) -> Poll<Ended> {
        self.shutdown.take_if(|shutdown| shutdown.as_mut().poll(context).is_ready());
        if self.shutdown.is_none() {
            return Poll::Ready(Ended::Shutdown);
        }
        if !self.is_running {
            let Some(deadline) = Instant::now().checked_add(self.limit) else { return Poll::Pending };
            self.timer.as_mut().reset(deadline);
            self.is_running = true;
        }
        self.timer.as_mut().poll(context).map(|()| Ended::Idle)
    }
}

/// [`timeout`] for work that seldom has to wait. Only then does it read the clock and create a timer.
pub(super) async fn lazy_timeout<T>(limit: Duration, work: impl Future<Output = T>) -> Result<T, Elapsed> {
    let mut work = pin!(work);
    match poll_fn(|context| Poll::Ready(work.as_mut().poll(context))).await {
        Poll::Ready(output) => Ok(output),
        Poll::Pending => timeout(limit, work).await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_secs(10);

    async fn ending(idle: &mut IdleLimit, within: Duration) -> Option<Ended> {
        lazy_timeout(within, poll_fn(|context| idle.poll(context))).await.ok()
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_present_wait_counts_as_idle_time() {
        let (_stop, stopping) = watch::channel(false);
        let mut idle = IdleLimit::new(LIMIT, stopping);
        for handling in [Duration::ZERO, LIMIT * 3, Duration::ZERO] {
            sleep(handling).await;
            idle.restart();
            assert!(ending(&mut idle, LIMIT * 3 / 4).await.is_none());
        }
        assert!(matches!(ending(&mut idle, LIMIT / 2).await, Some(Ended::Idle)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_shutdown_ends_every_later_wait_even_without_a_limit() {
        let (stop, stopping) = watch::channel(false);
        let mut idle = IdleLimit::new(Duration::MAX, stopping);
        assert!(ending(&mut idle, LIMIT).await.is_none());
        stop.send_replace(true);
        for _ in 0..2 {
            assert!(matches!(ending(&mut idle, LIMIT).await, Some(Ended::Shutdown)));
        }
    }
}
