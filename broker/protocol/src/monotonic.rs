//! Time on a clock that never jumps. Pure.
//!
//! Timeouts, sessions and delays are measured in [`MonotonicTime`]. Wall-clock time, which an operator or NTP can set forward or back, is
//! an `i64` of milliseconds since 1970, as in Kafka's formats. The compiler does not let the two be compared.

use std::{
    ops::{Add, AddAssign, Sub},
    sync::atomic::{AtomicI64, Ordering},
    time::Duration,
};

/// A point in time, to the millisecond. It has no meaning outside its process, so it is never stored or sent.
///
/// The difference of two points is a number of milliseconds, and such a number can be added or subtracted. The arithmetic saturates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MonotonicTime(i64);

impl MonotonicTime {
    /// Before every reading of a clock. It is the time of an event that has never happened, and the default.
    pub const LONG_AGO: MonotonicTime = MonotonicTime(i64::MIN);

    /// The time when `elapsed` has passed since the clock started.
    pub fn after_start(elapsed: Duration) -> MonotonicTime {
        MonotonicTime(i64::try_from(elapsed.as_millis()).unwrap_or(i64::MAX))
    }

    /// The same in milliseconds, for tests and simulators.
    pub const fn from_ms(elapsed_ms: i64) -> MonotonicTime {
        MonotonicTime(elapsed_ms)
    }
}

impl Default for MonotonicTime {
    fn default() -> MonotonicTime {
        MonotonicTime::LONG_AGO
    }
}

impl Add<i64> for MonotonicTime {
    type Output = MonotonicTime;

    fn add(self, duration_ms: i64) -> MonotonicTime {
        MonotonicTime(self.0.saturating_add(duration_ms))
    }
}

impl AddAssign<i64> for MonotonicTime {
    fn add_assign(&mut self, duration_ms: i64) {
        *self = *self + duration_ms;
    }
}

impl Sub<i64> for MonotonicTime {
    type Output = MonotonicTime;

    fn sub(self, duration_ms: i64) -> MonotonicTime {
        MonotonicTime(self.0.saturating_sub(duration_ms))
    }
}

impl Sub for MonotonicTime {
    type Output = i64;

    fn sub(self, earlier: MonotonicTime) -> i64 {
        self.0.saturating_sub(earlier.0)
    }
}

/// A [`MonotonicTime`] that threads share.
#[derive(Debug)]
pub struct AtomicMonotonicTime(AtomicI64);

impl AtomicMonotonicTime {
    /// Starts with this time.
    pub fn new(time: MonotonicTime) -> AtomicMonotonicTime {
        AtomicMonotonicTime(AtomicI64::new(time.0))
    }

    /// The time that was stored last.
    pub fn load(&self, order: Ordering) -> MonotonicTime {
        MonotonicTime(self.0.load(order))
    }

    /// Replaces the time.
    pub fn store(&self, time: MonotonicTime, order: Ordering) {
        self.0.store(time.0, order);
    }
}

impl Default for AtomicMonotonicTime {
    fn default() -> AtomicMonotonicTime {
        AtomicMonotonicTime::new(MonotonicTime::LONG_AGO)
    }
}
