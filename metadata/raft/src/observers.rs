//! Who fetches the metadata log and how far each has come, for DescribeQuorum. Pure: the clock is an argument.

use std::collections::BTreeMap;

use kedge_metadata_store::ReplicaProgress;
use kedge_protocol::{MonotonicTime, Uuid};

use crate::limits::{OBSERVER_SESSION_MS, OBSERVERS_MAX};

/// Progress of the observers, as far as their fetches tell the leader.
#[derive(Clone, Debug, Default)]
pub struct Observers {
    by_id: BTreeMap<i32, ObserverState>,
}

#[derive(Clone, Copy, Debug)]
struct ObserverState {
    progress: ReplicaProgress,
    fetched_at: MonotonicTime,
    /// Log end and time at its last fetch: reaching that end later means it was caught up then.
    last_fetch_log_end_offset: i64,
}

impl Observers {
    /// Notes a fetch at `fetch_offset` while the log ended at `log_end_offset`. `now_ms` is the timestamp that DescribeQuorum shows.
    pub fn on_fetch(
        &mut self,
        replica_id: i32,
        fetch_offset: i64,
        log_end_offset: i64,
        now_ms: i64,
        now: MonotonicTime,
    ) {
        if replica_id < 0 {
            return;
        }
        self.expire(now);
        if self.by_id.len() >= OBSERVERS_MAX && !self.by_id.contains_key(&replica_id) {
            return;
        }
        let seen = self.by_id.entry(replica_id).or_insert(ObserverState {
            progress: ReplicaProgress {
                replica_id,
                directory_id: Uuid::ZERO,
                log_end_offset: -1,
                last_fetch_timestamp_ms: -1,
                last_fetch_age_ms: None,
                last_caught_up_timestamp_ms: -1,
            },
            fetched_at: now,
            last_fetch_log_end_offset: i64::MAX,
        });
        let progress = &mut seen.progress;
        if fetch_offset >= log_end_offset {
            progress.last_caught_up_timestamp_ms = now_ms;
        } else if fetch_offset >= seen.last_fetch_log_end_offset {
            progress.last_caught_up_timestamp_ms = progress.last_fetch_timestamp_ms;
        }
        progress.log_end_offset = fetch_offset;
        progress.last_fetch_timestamp_ms = now_ms;
        seen.fetched_at = now;
        seen.last_fetch_log_end_offset = log_end_offset;
    }

    fn expire(&mut self, now: MonotonicTime) {
        self.by_id.retain(|_, seen| now - seen.fetched_at <= OBSERVER_SESSION_MS);
    }

    /// Everyone who fetched within the session timeout.
    pub fn list(&mut self, now: MonotonicTime) -> Vec<ReplicaProgress> {
        self.expire(now);
        let with_age =
            |seen: &ObserverState| ReplicaProgress { last_fetch_age_ms: Some(now - seen.fetched_at), ..seen.progress };
        self.by_id.values().map(with_age).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(elapsed_ms: i64) -> MonotonicTime {
        MonotonicTime::from_ms(elapsed_ms)
    }

    #[test]
    fn caught_up_is_the_time_of_the_fetch_whose_end_was_reached() {
        let mut observers = Observers::default();
        observers.on_fetch(4, 0, 10, 1_000, at(1_000));
        assert_eq!(observers.list(at(1_000))[0].last_caught_up_timestamp_ms, -1);
        observers.on_fetch(4, 10, 20, 2_000, at(2_000));
        assert_eq!(
            observers.list(at(2_000))[0].last_caught_up_timestamp_ms,
            1_000,
            "had all there was at the first fetch"
        );
        observers.on_fetch(4, 20, 20, 3_000, at(3_000));
        assert_eq!(observers.list(at(3_000))[0].last_caught_up_timestamp_ms, 3_000);
    }

    #[test]
    fn silence_drops_an_observer_and_voters_without_id_are_not_listed() {
        let mut observers = Observers::default();
        observers.on_fetch(-1, 0, 0, 0, at(0));
        observers.on_fetch(4, 0, 0, 0, at(0));
        assert_eq!(observers.list(at(OBSERVER_SESSION_MS)).len(), 1);
        assert!(observers.list(at(OBSERVER_SESSION_MS + 1)).is_empty());
    }
}
