//! Which records this process has just appended. They were checked then, and have not been read from the disk since.

use kedge_protocol::MonotonicTime;

/// Linux begins to write a page back after 30 s, and can evict it only afterwards.
const RECENT_MS: i64 = 30_000;

/// Two overlapping windows, each of the records from an offset on. The last half of [`RECENT_MS`] is always inside one of them.
#[derive(Debug)]
pub(super) struct RecentAppends([Window; 2]);

#[derive(Clone, Copy, Debug)]
struct Window {
    start_offset: i64,
    until: MonotonicTime,
}

impl Default for RecentAppends {
    fn default() -> RecentAppends {
        RecentAppends([Window { start_offset: i64::MAX, until: MonotonicTime::LONG_AGO }; 2])
    }
}

impl RecentAppends {
    pub(super) fn note(&mut self, base_offset: i64, now: MonotonicTime) {
        let [_, newer] = self.0;
        if newer.until <= now + RECENT_MS / 2 {
            self.0 = [newer, Window { start_offset: base_offset, until: now + RECENT_MS }];
        }
    }

    /// Whether all records from this offset on are recent. A truncation changes nothing about that, because what replaces them is newer.
    pub(super) fn contains(&self, offset: i64, now: MonotonicTime) -> bool {
        self.0.iter().any(|window| offset >= window.start_offset && now < window.until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_is_recent_for_at_least_half_of_the_time_and_at_most_all_of_it() {
        for pause_ms in [1, 999, 14_999, 15_000, 29_999, 100_000] {
            let mut recent = RecentAppends::default();
            let time_of = |offset: i64| MonotonicTime::default() + offset * pause_ms;
            assert!(!recent.contains(0, time_of(0)));
            for newest in 0..100 {
                recent.note(newest, time_of(newest));
                for (offset, delay_ms) in (0..=newest).flat_map(|offset| [(offset, 0), (offset, pause_ms - 1)]) {
                    let now = time_of(newest) + delay_ms;
                    let (age_ms, is_recent) = (now - time_of(offset), recent.contains(offset, now));
                    assert!(
                        if is_recent { age_ms < RECENT_MS } else { age_ms >= RECENT_MS / 2 },
                        "{pause_ms} {age_ms}"
                    );
                }
            }
        }
    }
}
