//! The clock that every part of a node is given. It is a crate of its own, so that the network does not depend on the log.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use kedge_protocol::MonotonicTime;

/// A node's two clocks.
pub trait Clock: Send + Sync + std::fmt::Debug {
    /// Wall-clock time, in milliseconds since 1970-01-01 UTC. It can jump in both directions, so use it only for a timestamp that is
    /// stored or sent, or to compare with such a timestamp.
    fn now_ms(&self) -> i64;

    /// The time for timeouts, sessions and delays.
    fn monotonic_now(&self) -> MonotonicTime;
}

/// The machine's clock.
#[derive(Debug, Clone, Copy, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    fn now_ms(&self) -> i64 {
        // A clock before 1970 reads as 0, as useless as it is.
        SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |elapsed| elapsed.as_millis() as i64)
    }

    fn monotonic_now(&self) -> MonotonicTime {
        static START: LazyLock<Instant> = LazyLock::new(Instant::now);
        MonotonicTime::after_start(START.elapsed())
    }
}

/// A clock that moves only when it is told to.
#[derive(Debug, Default)]
pub struct ManualClock {
    time_ms: AtomicI64,
    /// How far the wall clock has been set forward.
    wall_ahead_ms: AtomicI64,
}

impl ManualClock {
    /// Starts at `now_ms`.
    pub fn new(now_ms: i64) -> ManualClock {
        ManualClock { time_ms: AtomicI64::new(now_ms), wall_ahead_ms: AtomicI64::new(0) }
    }

    /// Moves on by `step_ms`.
    pub fn advance(&self, step_ms: i64) {
        self.time_ms.fetch_add(step_ms, Ordering::SeqCst);
    }

    /// Jumps to `now_ms`.
    pub fn set(&self, now_ms: i64) {
        self.time_ms.store(now_ms, Ordering::SeqCst);
    }

    /// Sets the wall clock forward or back by `step_ms`, as an operator or NTP would. No time passes.
    pub fn step_wall_clock(&self, step_ms: i64) {
        self.wall_ahead_ms.fetch_add(step_ms, Ordering::SeqCst);
    }
}

impl Clock for ManualClock {
    fn now_ms(&self) -> i64 {
        self.time_ms.load(Ordering::SeqCst) + self.wall_ahead_ms.load(Ordering::SeqCst)
    }

    fn monotonic_now(&self) -> MonotonicTime {
        MonotonicTime::from_ms(self.time_ms.load(Ordering::SeqCst))
    }
}
