//! Examines idle partitions in rotation, a few at a time, so that no request has to examine thousands. Pure.

use std::{collections::BTreeMap, ops::Bound, time::Duration};

/// Fewer are not worth a look of their own, unless they are all.
const SLICE_MIN: usize = 128;

/// The least time from one look to the next. It bounds the cost of idle partitions, however many there are.
const LOOK_INTERVAL_MIN: Duration = Duration::from_millis(20);

/// The period of a sweep that reads each of `count` partitions: `wanted`, but at least [`LOOK_INTERVAL_MIN`] for each.
pub(crate) fn period_of_looks(count: usize, wanted: Duration) -> Duration {
    wanted.max(LOOK_INTERVAL_MIN.saturating_mul(u32::try_from(count).unwrap_or(u32::MAX)))
}

/// Goes round the keys of a map once in a period.
#[derive(Debug)]
pub(crate) struct Sweep<K> {
    /// The key that it gave last.
    last: Option<K>,
}

impl<K> Default for Sweep<K> {
    fn default() -> Sweep<K> {
        Sweep { last: None }
    }
}

impl<K: Copy + Ord> Sweep<K> {
    /// The keys whose turn has come, `elapsed` after the last turn.
    pub(crate) fn due<V>(&mut self, all: &BTreeMap<K, V>, elapsed: Duration, period: Duration) -> Vec<K> {
        let share = (all.len() as u128 * elapsed.as_millis()).checked_div(period.as_millis());
        let count = share.map_or(all.len(), |share| share.min(all.len() as u128) as usize);
        if count < SLICE_MIN.min(all.len()) {
            return Vec::new();
        }
        let after = self.last.map_or(Bound::Unbounded, Bound::Excluded);
        let due: Vec<K> = all.range((after, Bound::Unbounded)).chain(all).map(|(key, _)| *key).take(count).collect();
        self.last = due.last().copied();
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_has_its_turn_once_in_a_period_however_often_it_is_asked() {
        let period = Duration::from_secs(3);
        for (count, step_ms, slice_max) in [(1, 7, 1), (100, 1, 100), (10_000, 1, 130), (10_000, 500, 1_667)] {
            let mut turns: BTreeMap<usize, u32> = (0..count).map(|key| (key, 0)).collect();
            let (mut sweep, mut elapsed) = (Sweep::default(), Duration::ZERO);
            for _ in 0..31_000 / step_ms {
                elapsed += Duration::from_millis(step_ms);
                let due = sweep.due(&turns, elapsed, period);
                assert!(due.len() <= slice_max, "{} of {count}", due.len());
                for key in due {
                    *turns.get_mut(&key).unwrap() += 1;
                    elapsed = Duration::ZERO;
                }
            }
            assert!(turns.values().all(|turns| (10..=11).contains(turns)), "{count} every {step_ms} ms");
        }
    }
}
