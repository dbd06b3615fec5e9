//! Paces the copying of the replicas that a reassignment adds, so that it does not slow other traffic. Pure.
//!
//! The fetcher cannot know what other traffic needs, but its own fetches take longer when that uses the same disk,
//! processor or network. So it pauses while a byte takes much longer than its recent best, in proportion to the excess.
//! Both costs are medians of several fetches, because a single fetch can be several times faster or slower on an idle
//! machine too.

use std::{collections::VecDeque, time::Duration};

/// The longest rest.
pub(super) const REST_MAX: Duration = Duration::from_secs(1);
/// How much longer than the fetch itself a rest is at most.
const REST_FACTOR_MAX: f64 = 8.0;
/// Up to this multiple of the best cost, a fetch is no sign of other work: costs vary that much on an idle machine.
const USUAL_COST_FACTOR: f64 = 2.0;
/// Time in which the best cost counts for half as good: a disk that is read cold, or a slower network, becomes the measure.
const HALF_LIFE: Duration = Duration::from_secs(30);
/// The fetches of which the median is taken.
const RECENT_FETCHES: usize = 7;

#[derive(Debug, Default)]
pub(super) struct Pace {
    /// The costs of the last fetches, in seconds per byte.
    recent: VecDeque<f64>,
    /// Their lowest median, and as of when.
    best: Option<(f64, Duration)>,
    last_fetch_ended_at: Duration,
}

impl Pace {
    /// The rest after a fetch that took so long. `now` is time since any start.
    pub(super) fn rest_after(&mut self, size_bytes: usize, took: Duration, now: Duration) -> Duration {
        // A fetch from before a long pause must not renew the best cost.
        if now.saturating_sub(self.last_fetch_ended_at + took) >= HALF_LIFE {
            self.recent.clear();
        }
        self.last_fetch_ended_at = now;
        let Some(cost) = self.median_with(took.as_secs_f64() / size_bytes.max(1) as f64) else {
            return Duration::ZERO;
        };
        let faded = |(best, as_of): (f64, Duration)| {
            best * (now.saturating_sub(as_of).as_secs_f64() / HALF_LIFE.as_secs_f64()).exp2()
        };
        let best = self.best.map_or(cost, faded).min(cost);
        self.best = Some((best, now));
        let excess = cost / best.max(f64::MIN_POSITIVE) - USUAL_COST_FACTOR;
        took.mul_f64(excess.clamp(0.0, REST_FACTOR_MAX)).min(REST_MAX)
    }

    /// Adds the cost of a fetch. None until there have been enough fetches.
    fn median_with(&mut self, cost: f64) -> Option<f64> {
        self.recent.push_front(cost);
        self.recent.truncate(RECENT_FETCHES);
        let mut costs: Vec<f64> = self.recent.iter().copied().collect();
        costs.sort_by(f64::total_cmp);
        (costs.len() == RECENT_FETCHES).then(|| costs[RECENT_FETCHES / 2])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    #[test]
    fn it_gives_way_to_others_and_comes_back() {
        let (mut pace, ms) = (Pace::default(), Duration::from_millis);
        let mut rest = |took_ms, at_s| {
            let [.., last] =
                [(); RECENT_FETCHES].map(|()| pace.rest_after(MIB, ms(took_ms), Duration::from_secs(at_s)));
            last
        };
        assert_eq!(rest(10, 0), ms(0), "alone it does not rest");
        assert_eq!(rest(20, 0), ms(0));
        assert_eq!(rest(40, 0), ms(80), "somebody else is at work");
        assert_eq!(rest(200, 0), REST_MAX);
        assert_eq!(rest(10, 0), ms(0));
        assert_eq!(rest(80, 60), ms(0), "it is as slow for a minute: so it is");
    }

    #[test]
    fn the_fourth_slow_fetch_in_a_row_causes_a_rest_however_slow_they_are() {
        for slow_ms in [100, 6_000, 40_000] {
            let mut pace = Pace::default();
            let mut now = Duration::ZERO;
            let mut rests = |took_ms| {
                now += Duration::from_millis(took_ms);
                !pace.rest_after(MIB, Duration::from_millis(took_ms), now).is_zero()
            };
            assert_eq!([10; RECENT_FETCHES].map(&mut rests), [false; RECENT_FETCHES]);
            assert_eq!([slow_ms; 7].map(&mut rests), [false, false, false, true, true, true, true], "{slow_ms} ms");
        }
    }

    #[test]
    fn a_single_fast_or_slow_fetch_causes_no_rest() {
        let mut pace = Pace::default();
        for took_ms in [2, 90, 10, 10, 10, 10, 10, 2, 10, 90, 12] {
            assert_eq!(pace.rest_after(MIB, Duration::from_millis(took_ms), Duration::ZERO), Duration::ZERO);
        }
    }

    #[test]
    fn nothing_is_no_reason_to_panic() {
        let mut pace = Pace::default();
        for _ in 0..RECENT_FETCHES {
            assert_eq!(pace.rest_after(0, Duration::ZERO, Duration::ZERO), Duration::ZERO);
        }
    }
}
