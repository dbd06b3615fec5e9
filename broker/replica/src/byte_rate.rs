//! The limit on what the cleaner, or the scrub, reads and writes per second.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// Keeps all its users together below a number of bytes a second.
#[derive(Debug, Default)]
pub(crate) struct ByteRate {
    /// When the bytes taken so far are paid for.
    paid_at: Mutex<Option<Instant>>,
}

impl ByteRate {
    /// How long to rest after `bytes` more.
    pub(crate) fn pause_after(&self, bytes: usize, bytes_per_second_max: f64) -> Duration {
        let price = Duration::try_from_secs_f64(bytes as f64 / bytes_per_second_max).unwrap_or_default();
        // Only a bound that can be felt costs anything.
        if price.is_zero() {
            return price;
        }
        let now = Instant::now();
        let mut paid_at = self.paid_at.lock();
        let due = paid_at.map_or(now, |paid_at| paid_at.max(now)) + price;
        *paid_at = Some(due);
        due - now
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn bytes_are_paid_for_one_after_the_other() {
        let throttle = ByteRate::default();
        assert_eq!(throttle.pause_after(1 << 30, f64::MAX), Duration::ZERO);
        assert_eq!(throttle.pause_after(500, 1000.0), Duration::from_millis(500));
        assert_eq!(throttle.pause_after(500, 1000.0), Duration::from_secs(1), "another thread's come on top");
        tokio::time::advance(Duration::from_secs(5)).await;
        assert_eq!(throttle.pause_after(500, 1000.0), Duration::from_millis(500), "what was not used is lost");
    }
}
