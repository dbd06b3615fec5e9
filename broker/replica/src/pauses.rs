//! Notices that this process was paused, for example by SIGSTOP or by its hypervisor.
//!
//! Other brokers may have taken over its partitions meanwhile. Requests that queued up during the pause arrive before the metadata
//! that says so.

use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use crate::ReplicaManager;

/// So many tick intervals without a tick are a pause.
const PAUSE_TICKS: u32 = 3;
/// Tick intervals that metadata gets to catch up afterwards.
const CATCH_UP_TICKS: u32 = 2;

/// See the module.
#[derive(Debug)]
pub(crate) struct Pauses {
    tick_interval: Duration,
    times: Mutex<Times>,
}

#[derive(Debug, Default)]
struct Times {
    ticked_at: Option<Instant>,
    resumed_at: Option<Instant>,
}

impl Pauses {
    pub(crate) fn new(tick_interval: Duration) -> Pauses {
        Pauses { tick_interval, times: Mutex::default() }
    }

    fn times(&self) -> MutexGuard<'_, Times> {
        self.times.lock()
    }

    fn is_tick_overdue(&self, times: &Times, now: Instant) -> bool {
        times.ticked_at.is_some_and(|at| now >= at + self.tick_interval * PAUSE_TICKS)
    }

    /// To be called once in each tick interval.
    pub(crate) fn tick(&self, now: Instant) {
        let mut times = self.times();
        if self.is_tick_overdue(&times, now) {
            times.resumed_at = Some(now);
        }
        times.ticked_at = Some(now);
    }

    fn has_just_resumed(&self, now: Instant) -> bool {
        let times = self.times();
        let is_catching_up = times.resumed_at.is_some_and(|at| now < at + self.tick_interval * CATCH_UP_TICKS);
        is_catching_up || self.is_tick_overdue(&times, now)
    }
}

impl ReplicaManager {
    /// Whether this process was paused until a moment ago, so that it may no longer lead what its metadata says.
    pub fn has_just_resumed(&self) -> bool {
        self.context.pauses.has_just_resumed(Instant::now())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pause_is_noticed_before_the_next_tick_and_for_a_limited_time() {
        let start = Instant::now();
        let pauses = Pauses::new(Duration::from_secs(1));
        for (second, expected) in [(0, false), (1, false), (3, false), (20, true), (21, true), (22, false)] {
            let now = start + Duration::from_secs(second);
            assert_eq!(pauses.has_just_resumed(now), expected, "before the tick at {second} s");
            pauses.tick(now);
            assert_eq!(pauses.has_just_resumed(now), expected, "after the tick at {second} s");
        }
    }
}
