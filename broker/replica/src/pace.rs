//! How fast replicas that a reassignment adds are filled: so that nobody else notices. Pure.
//!
//! Who fills cannot tell what others need, but its own fetches take longer when they want the same disk, processor or network. So it
//! rests after a fetch whose bytes took much longer than they did at best lately, in proportion to the excess.

use std::time::Duration;

/// The longest rest.
pub(super) const REST_MAX: Duration = Duration::from_secs(1);
/// How much longer than the fetch itself a rest is at most.
const REST_FACTOR_MAX: f64 = 8.0;
/// Up to this multiple of the best cost, a fetch is no sign of other work: costs vary that much on an idle machine.
const USUAL_COST_FACTOR: f64 = 2.0;
/// Time in which the best cost counts for half as good: a disk that is read cold, or a slower network, becomes the measure.
const HALF_LIFE: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(super) struct Pace {
    /// Seconds a byte, and as of when.
    best: Option<(f64, Duration)>,
}

impl Pace {
    /// The rest after a fetch that took so long. `now` is time since any start.
    pub(super) fn rest_after(&mut self, size_bytes: usize, took: Duration, now: Duration) -> Duration {
        let cost = took.as_secs_f64() / size_bytes.max(1) as f64;
        let faded = |(best, as_of): (f64, Duration)| {
            best * (now.saturating_sub(as_of).as_secs_f64() / HALF_LIFE.as_secs_f64()).exp2()
        };
        let best = self.best.map_or(cost, faded).min(cost);
        self.best = Some((best, now));
        let excess = cost / best.max(f64::MIN_POSITIVE) - USUAL_COST_FACTOR;
        took.mul_f64(excess.clamp(0.0, REST_FACTOR_MAX)).min(REST_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    #[test]
    fn it_gives_way_to_others_and_comes_back() {
        let (mut pace, ms) = (Pace::default(), Duration::from_millis);
        let mut rest = |took_ms, at_s| pace.rest_after(MIB, ms(took_ms), Duration::from_secs(at_s));
        assert_eq!(rest(10, 0), ms(0), "alone it does not rest");
        assert_eq!(rest(20, 0), ms(0));
        assert_eq!(rest(40, 0), ms(80), "somebody else is at work");
        assert_eq!(rest(200, 0), REST_MAX);
        assert_eq!(rest(10, 0), ms(0));
        assert_eq!(rest(80, 60), ms(0), "it is as slow for a minute: so it is");
    }

    #[test]
    fn nothing_is_no_reason_to_panic() {
        assert_eq!(Pace::default().rest_after(0, Duration::ZERO, Duration::ZERO), Duration::ZERO);
    }
}
