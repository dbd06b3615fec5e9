//! How much flows, and how long it has to rest: Kafka's `Rate` over samples, and its `TokenBucket`. Pure.

use std::collections::VecDeque;

use kedge_protocol::MonotonicTime;

/// The time over which a rate is measured: so many samples of this length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Windows {
    /// `quota.window.num`.
    pub count: u32,
    /// `quota.window.size.seconds`, in milliseconds.
    pub size_ms: i64,
}

impl Default for Windows {
    fn default() -> Self {
        Windows { count: 11, size_ms: 1000 }
    }
}

impl Windows {
    /// As two keys have them; less than one window would be none.
    pub fn of(count: i32, size_seconds: i32) -> Windows {
        Windows { count: count.max(1).unsigned_abs(), size_ms: i64::from(size_seconds.max(1)) * 1000 }
    }

    fn span_ms(self) -> i64 {
        i64::from(self.count) * self.size_ms
    }

    /// What may come at once while nothing came before: all whole windows' worth.
    pub(super) fn at_once(self, limit: f64) -> f64 {
        limit * f64::from(self.count - 1) * self.size_ms as f64 / 1000.0
    }
}

#[derive(Clone, Copy, Debug)]
struct Sample {
    started_ms: i64,
    last_ms: i64,
    sum: f64,
}

/// What came in the last windows.
#[derive(Debug, Default)]
pub(super) struct Rate(VecDeque<Sample>);

impl Rate {
    /// Adds an amount. A negative one takes back what was added in the same instant.
    pub(super) fn record(&mut self, windows: Windows, amount: f64, now_ms: i64) {
        match self.0.back_mut().filter(|sample| now_ms - sample.started_ms < windows.size_ms) {
            Some(sample) => {
                sample.sum += amount;
                sample.last_ms = now_ms;
            }
            None => self.0.push_back(Sample { started_ms: now_ms, last_ms: now_ms, sum: amount }),
        }
        // One more than the windows: the first may overlap their begin.
        if self.0.len() > windows.count as usize + 1 {
            self.0.pop_front();
        }
    }

    /// How long to rest until the rate is within its limit; 0 if it is.
    pub(super) fn throttle_ms(&mut self, windows: Windows, limit: f64, now_ms: i64) -> i64 {
        self.forget_old(windows, now_ms);
        let elapsed_ms = self.0.front().map_or(0, |oldest| now_ms - oldest.started_ms);
        let missing = (i64::from(windows.count) - 1 - elapsed_ms / windows.size_ms).max(0);
        let window_ms = (elapsed_ms + missing * windows.size_ms).max(1) as f64;
        let rate = self.0.iter().map(|sample| sample.sum).sum::<f64>() / window_ms * 1000.0;
        ((rate - limit) / limit * window_ms).round().max(0.0) as i64
    }

    /// Nothing of it counts any more.
    pub(super) fn is_over(&mut self, windows: Windows, now_ms: i64) -> bool {
        self.forget_old(windows, now_ms);
        self.0.is_empty()
    }

    fn forget_old(&mut self, windows: Windows, now_ms: i64) {
        self.0.retain(|sample| now_ms - sample.last_ms < windows.span_ms());
    }
}

/// Tokens that come at the rate of a limit and are saved for all windows. Whoever has one left may overdraw.
#[derive(Clone, Copy, Debug)]
pub struct TokenBucket {
    tokens: f64,
    filled_ms: MonotonicTime,
}

impl Default for TokenBucket {
    fn default() -> Self {
        TokenBucket { tokens: f64::INFINITY, filled_ms: MonotonicTime::LONG_AGO }
    }
}

impl TokenBucket {
    /// Takes tokens, whether they are there or not.
    pub fn take(&mut self, windows: Windows, limit: f64, tokens: f64, now_ms: MonotonicTime) {
        self.fill(windows, limit, now_ms);
        self.tokens -= tokens;
    }

    /// How long until nothing is overdrawn; 0 if nothing is.
    pub fn throttle_ms(&mut self, windows: Windows, limit: f64, now_ms: MonotonicTime) -> i64 {
        self.fill(windows, limit, now_ms);
        (-self.tokens / limit * 1000.0).round().max(0.0) as i64
    }

    /// It is as full as a new one.
    pub fn is_full(&mut self, windows: Windows, limit: f64, now_ms: MonotonicTime) -> bool {
        self.fill(windows, limit, now_ms);
        self.tokens >= limit * windows.span_ms() as f64 / 1000.0
    }

    fn fill(&mut self, windows: Windows, limit: f64, now_ms: MonotonicTime) {
        let gained = limit * (now_ms - self.filled_ms) as f64 / 1000.0;
        self.tokens = (self.tokens + gained).min(limit * windows.span_ms() as f64 / 1000.0);
        self.filled_ms = now_ms;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: f64 = 1000.0;

    /// The example of Kafka's own tests, and of its formula: 1 s at 20 times the limit is a rate of 2 times, and 10 s of rest.
    #[test]
    fn a_burst_rests_until_the_windows_are_even() {
        let (windows, mut rate) = (Windows::default(), Rate::default());
        for at in 0..10 {
            rate.record(windows, 2.0 * LIMIT, at * 100);
        }
        assert_eq!(rate.throttle_ms(windows, LIMIT, 1000), 10_000);
        assert_eq!(rate.throttle_ms(windows, LIMIT, 11_900), 0, "all of it lies behind");
        assert!(rate.is_over(windows, 11_900));
    }

    /// The piece that has just come counts, its time has not passed yet.
    #[test]
    fn at_the_limit_nobody_rests_longer_than_for_one_piece() {
        let (windows, mut rate) = (Windows::default(), Rate::default());
        for now_ms in (0..60_000).step_by(100) {
            rate.record(windows, LIMIT / 10.0, now_ms);
            assert!(rate.throttle_ms(windows, LIMIT, now_ms) <= 100, "{now_ms}");
        }
    }

    /// Simulated time: who sends whenever it may gets the limit in the long run. Of a piece of more than 10 s the formula forgives these 10 s.
    #[test]
    fn whoever_obeys_gets_the_limit() {
        for (piece, expected) in [(10.0, 1.0), (900.0, 1.0), (5_000.0, 1.0), (40_000.0, 4.0 / 3.0)] {
            let (windows, mut rate) = (Windows::default(), Rate::default());
            let (mut now_ms, mut sent) = (0, 0.0);
            while now_ms < 3_600_000 {
                rate.record(windows, piece, now_ms);
                sent += piece;
                now_ms += rate.throttle_ms(windows, LIMIT, now_ms).max(1);
            }
            let share = sent / (now_ms as f64 / 1000.0) / LIMIT;
            assert!((share - expected).abs() < 0.1, "pieces of {piece}: {share}");
        }
    }

    #[test]
    fn a_bucket_may_be_overdrawn_once() {
        let (windows, mut bucket, limit) = (Windows::default(), TokenBucket::default(), 2.0);
        let at = MonotonicTime::from_ms;
        assert!(bucket.is_full(windows, limit, at(5)));
        bucket.take(windows, limit, 22.0, at(5));
        assert_eq!(bucket.throttle_ms(windows, limit, at(5)), 0, "11 s worth are saved");
        bucket.take(windows, limit, 10.0, at(5));
        assert_eq!(bucket.throttle_ms(windows, limit, at(5)), 5_000);
        assert_eq!(bucket.throttle_ms(windows, limit, at(2_005)), 3_000);
        assert!(!bucket.is_full(windows, limit, at(5_005)) && bucket.is_full(windows, limit, at(16_005)));
    }
}
