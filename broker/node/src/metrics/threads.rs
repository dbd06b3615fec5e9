//! How busy the runtime's threads are. Kafka has pools for sockets and for requests; here the same threads do both.

use std::time::Duration;

use kedge_metrics::Meter;
use parking_lot::Mutex;
use tokio::{runtime::RuntimeMetrics, time::Instant};

use super::{Page, families::*};

/// What the share is taken over, however often the page is asked for.
const WINDOW: Duration = Duration::from_secs(15);

/// The idle share of a runtime's threads.
#[derive(Debug)]
pub struct IdleThreads {
    runtime: RuntimeMetrics,
    window: Mutex<Window>,
    started: Instant,
    busy_at_start: Duration,
    /// Nanoseconds for which an average thread was idle.
    idle_ns: Meter,
}

#[derive(Debug)]
struct Window {
    began: Instant,
    busy: Duration,
    /// The share in the window before.
    idle_share: Option<f64>,
}

impl Window {
    /// The share at `now`, when all threads together have been busy for so long.
    fn look(&mut self, now: Instant, busy: Duration, threads_count: usize) -> f64 {
        let passed = now - self.began;
        if let Some(idle_share) = self.idle_share.filter(|_| passed < WINDOW) {
            return idle_share;
        }
        let busy_share = (busy - self.busy).as_secs_f64() / (passed.as_secs_f64() * threads_count as f64);
        let idle_share = if busy_share.is_nan() { 1.0 } else { (1.0 - busy_share).clamp(0.0, 1.0) };
        if passed >= WINDOW {
            *self = Window { began: now, busy, idle_share: Some(idle_share) };
        }
        idle_share
    }
}

impl IdleThreads {
    /// Of this runtime, from now on.
    pub fn new(runtime: RuntimeMetrics) -> IdleThreads {
        let window = Window { began: Instant::now(), busy: busy(&runtime), idle_share: None };
        IdleThreads {
            runtime,
            started: window.began,
            busy_at_start: window.busy,
            window: Mutex::new(window),
            idle_ns: Meter::default(),
        }
    }

    /// Prints it, under the names of both pools.
    pub fn collect(&self, page: &mut Page) {
        let mut window = self.window.lock();
        let now = Instant::now();
        let busy = busy(&self.runtime);
        let idle_share = window.look(now, busy, self.runtime.num_workers());
        page.put_row(&[], [(&NETWORK_IDLE, idle_share), (&HANDLER_IDLE, idle_share)]);
        let busy_per_thread = (busy - self.busy_at_start) / self.runtime.num_workers() as u32;
        self.idle_ns.raise_to((now - self.started).saturating_sub(busy_per_thread).as_nanos() as u64);
        page.measure(&HANDLER_IDLE_TIME, &[], &self.idle_ns);
    }
}

fn busy(runtime: &RuntimeMetrics) -> Duration {
    (0..runtime.num_workers()).map(|worker| runtime.worker_total_busy_duration(worker)).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_holds_for_a_window() {
        let began = Instant::now();
        let mut window = Window { began, busy: Duration::from_secs(100), idle_share: None };
        let mut look = |seconds, busy| window.look(began + Duration::from_secs(seconds), Duration::from_secs(busy), 2);
        // Two threads, busy for 5 of 2 × 10 s, then for 15 of 2 × 20 s.
        assert_eq!((look(0, 100), look(10, 105), look(20, 115)), (1.0, 0.75, 0.625));
        assert_eq!(look(34, 143), 0.625, "the window is not over");
        assert_eq!(look(40, 155), 0.0);
    }
}
