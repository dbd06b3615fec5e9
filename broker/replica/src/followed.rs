//! The partitions of a replica fetcher, and which of them its next request has to examine. Pure.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Add,
    time::Duration,
};

use kedge_metadata_state::TopicIdPartition;

use crate::sweep::{Sweep, period_of_looks};

/// First wait after a failure; doubled up to the longest. A new leader often learns of its role milliseconds later.
const BACKOFF_FIRST: Duration = Duration::from_millis(20);

/// The wait after so many failures.
pub(super) fn backoff(failures: u32, longest: Duration) -> Duration {
    BACKOFF_FIRST.saturating_mul(1 << failures.min(10)).min(longest)
}

/// A partition that a fetcher fetches for.
#[derive(Debug)]
struct Followed<P, T> {
    partition: P,
    leader_epoch: i32,
    /// How many offsets it was behind the leader's high watermark after its last fetch. None before the first one.
    lag: Option<i64>,
    /// Its log was cut to what the leader has, in this epoch, and fetches need not find out.
    is_aligned: bool,
    /// Backed off until then.
    not_before: Option<T>,
    failures: u32,
}

/// A partition to examine. If it is to be fetched, it has its replica and leader epoch.
pub(super) type PartitionUpdate<P> = (TopicIdPartition, Option<(P, i32)>);

/// The partitions of a fetcher. `T` is a point in time, by the fetcher's clock.
#[derive(Debug)]
pub(super) struct FollowedSet<P, T> {
    entries: BTreeMap<TopicIdPartition, Followed<P, T>>,
    /// Those that were added, removed or changed since the last request.
    changed: BTreeSet<TopicIdPartition>,
    /// When backoffs end; one that was cleared meanwhile stays until then.
    backed_off: BTreeSet<(T, TopicIdPartition)>,
    sweep: Sweep<TopicIdPartition>,
}

impl<P, T> Default for FollowedSet<P, T> {
    fn default() -> FollowedSet<P, T> {
        FollowedSet {
            entries: BTreeMap::new(),
            changed: BTreeSet::new(),
            backed_off: BTreeSet::new(),
            sweep: Sweep::default(),
        }
    }
}

impl<P: Clone, T: Copy + Ord + Add<Duration, Output = T>> FollowedSet<P, T> {
    pub(super) fn insert(&mut self, id: TopicIdPartition, partition: P, leader_epoch: i32) {
        self.entries.insert(
            id,
            Followed { partition, leader_epoch, lag: None, is_aligned: false, not_before: None, failures: 0 },
        );
        self.changed.insert(id);
    }

    /// Returns whether nothing is left.
    pub(super) fn remove(&mut self, id: TopicIdPartition) -> bool {
        self.entries.remove(&id);
        self.changed.insert(id);
        self.entries.is_empty()
    }

    /// Each partition, with the epoch in which it is followed.
    pub(super) fn all(&self) -> impl Iterator<Item = (P, i32)> {
        self.entries.values().map(|entry| (entry.partition.clone(), entry.leader_epoch))
    }

    /// The epoch in which a partition is followed.
    pub(super) fn leader_epoch(&self, id: TopicIdPartition) -> Option<i32> {
        self.entries.get(&id).map(|entry| entry.leader_epoch)
    }

    /// The largest lag of a partition, or 0 if none is known.
    pub(super) fn max_lag(&self) -> i64 {
        self.entries.values().filter_map(|entry| entry.lag).max().unwrap_or(0)
    }

    /// Notes how many committed offsets a partition lacks.
    pub(super) fn set_lag(&mut self, id: TopicIdPartition, lag: i64) {
        if let Some(entry) = self.entries.get_mut(&id) {
            entry.lag = Some(lag);
        }
    }

    /// Whether its log was cut to what the leader has, since it is followed in this epoch.
    pub(super) fn is_aligned(&self, id: TopicIdPartition) -> bool {
        self.entries.get(&id).is_some_and(|entry| entry.is_aligned)
    }

    /// It was, unless the partition has a newer leader epoch.
    pub(super) fn aligned(&mut self, id: TopicIdPartition, leader_epoch: i32) {
        if let Some(entry) = self.entries.get_mut(&id).filter(|entry| entry.leader_epoch == leader_epoch) {
            entry.is_aligned = true;
        }
    }

    /// Its log may end elsewhere now.
    pub(super) fn moved(&mut self, id: TopicIdPartition) {
        self.changed.insert(id);
    }

    /// Marks the partitions whose turn has come in the sweep, `elapsed` after the last turn. Returns whether there are
    /// any.
    pub(super) fn sweep(&mut self, elapsed: Duration, period: Duration) -> bool {
        let due = self.sweep.due(&self.entries, elapsed, period_of_looks(self.entries.len(), period));
        self.changed.extend(&due);
        !due.is_empty()
    }

    /// The partitions that were added, removed or changed since the last call. With `all`, it is every partition, from
    /// `first` on. One that is not in sync may have to `pause`: it is not fetched then, and is examined again
    /// afterwards.
    pub(super) fn looks(
        &mut self,
        all: bool,
        first: Option<TopicIdPartition>,
        now: T,
        pause: impl Fn(&P) -> Option<Duration>,
    ) -> Vec<PartitionUpdate<P>> {
        while let Some((until, id)) = self.backed_off.first().copied().filter(|(until, _)| *until <= now) {
            self.backed_off.remove(&(until, id));
            self.changed.insert(id);
        }
        let mut changed = std::mem::take(&mut self.changed);
        let ids: Vec<TopicIdPartition> = if all {
            changed.retain(|id| !self.entries.contains_key(id));
            let start = first.or_else(|| self.entries.keys().next().copied());
            let rotated =
                start.into_iter().flat_map(|start| self.entries.range(start..).chain(self.entries.range(..start)));
            rotated.map(|(id, _)| *id).chain(changed).collect()
        } else {
            changed.into_iter().collect()
        };
        ids.into_iter().map(|id| (id, self.fetched(id, now, &pause))).collect()
    }

    fn fetched(&mut self, id: TopicIdPartition, now: T, pause: impl Fn(&P) -> Option<Duration>) -> Option<(P, i32)> {
        let entry = self.entries.get(&id)?;
        if entry.not_before.is_some_and(|not_before| not_before > now) {
            return None;
        }
        if let Some(pause) = pause(&entry.partition).filter(|_| entry.lag != Some(0)) {
            self.backed_off.insert((now + pause, id));
            return None;
        }
        Some((entry.partition.clone(), entry.leader_epoch))
    }

    /// When the first backoff ends.
    pub(super) fn next_change(&self) -> Option<T> {
        self.backed_off.first().map(|(until, _)| *until)
    }

    /// Ends a backoff.
    pub(super) fn succeeded(&mut self, id: TopicIdPartition) {
        if let Some(entry) = self.entries.get_mut(&id) {
            (entry.not_before, entry.failures) = (None, 0);
        }
    }

    /// Begins a backoff, or a longer one, unless the partition has a newer leader epoch. Returns the failures before.
    pub(super) fn failed(&mut self, id: TopicIdPartition, leader_epoch: i32, longest: Duration, now: T) -> Option<u32> {
        let entry = self.entries.get_mut(&id).filter(|entry| entry.leader_epoch == leader_epoch)?;
        let failures = entry.failures;
        let not_before = now + backoff(failures, longest);
        entry.not_before = Some(not_before);
        entry.failures = failures.saturating_add(1);
        self.backed_off.insert((not_before, id));
        self.changed.insert(id);
        Some(failures)
    }
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::TopicId;

    use super::*;

    const LONGEST: Duration = Duration::from_secs(1);

    fn id(partition_id: i32) -> TopicIdPartition {
        TopicIdPartition { topic_id: TopicId::from_bytes([1; 16]), partition_id }
    }

    fn set(partitions: std::ops::Range<i32>) -> FollowedSet<&'static str, Duration> {
        let mut set = FollowedSet::default();
        partitions.for_each(|partition_id| set.insert(id(partition_id), "p", 7));
        set
    }

    /// Partition ids, with whether they are to be fetched.
    fn looks(set: &mut FollowedSet<&str, Duration>, all: bool, first: Option<i32>, now: Duration) -> Vec<(i32, bool)> {
        let looks = set.looks(all, first.map(id), now, |_| None);
        looks.into_iter().map(|(id, fetched)| (id.partition_id, fetched.is_some())).collect()
    }

    #[test]
    fn a_look_costs_what_has_changed() {
        let (mut set, now) = (set(0..1000), Duration::ZERO);
        assert_eq!(looks(&mut set, false, None, now).len(), 1000);
        assert_eq!(looks(&mut set, false, None, now), []);
        set.moved(id(3));
        set.insert(id(5), "p", 8);
        assert!(!set.remove(id(4)));
        assert_eq!(looks(&mut set, false, None, now), [(3, true), (4, false), (5, true)]);
        assert_eq!(looks(&mut set, false, None, now), []);
    }

    #[test]
    fn everything_begins_where_it_is_told_to() {
        let (mut set, now) = (set(0..4), Duration::ZERO);
        set.remove(id(2));
        assert_eq!(looks(&mut set, true, Some(1), now), [(1, true), (3, true), (0, true), (2, false)]);
        assert_eq!(looks(&mut set, false, None, now), [], "nothing is left of what had changed");
    }

    #[test]
    fn who_is_in_sync_never_pauses() {
        let (mut set, now) = (set(0..2), Duration::ZERO);
        set.set_lag(id(1), 0);
        let pause = Duration::from_millis(300);
        let mut looks = |now| {
            let looks = set.looks(false, None, now, |_| Some(pause)).into_iter();
            (looks.map(|(id, fetched)| (id.partition_id, fetched.is_some())).collect::<Vec<_>>(), set.next_change())
        };
        assert_eq!(looks(now), (vec![(0, false), (1, true)], Some(pause)));
        assert_eq!(looks(now), (vec![], Some(pause)));
        assert_eq!(looks(pause), (vec![(0, false)], Some(2 * pause)));
    }

    #[test]
    fn a_backoff_ends_by_itself() {
        let (mut set, now) = (set(0..2), Duration::ZERO);
        looks(&mut set, false, None, now);
        assert_eq!(set.failed(id(0), 6, LONGEST, now), None, "an answer to a request of an earlier leader epoch");
        assert_eq!(set.failed(id(0), 7, LONGEST, now), Some(0));
        assert_eq!(set.next_change(), Some(now + BACKOFF_FIRST));
        assert_eq!(looks(&mut set, false, None, now), [(0, false)]);
        assert_eq!(looks(&mut set, true, None, now), [(0, false), (1, true)]);
        assert_eq!(looks(&mut set, false, None, now), []);
        let later = now + BACKOFF_FIRST;
        assert_eq!(looks(&mut set, false, None, later), [(0, true)]);
        assert_eq!(
            (set.failed(id(0), 7, LONGEST, later), set.next_change()),
            (Some(1), Some(later + 2 * BACKOFF_FIRST))
        );
        set.succeeded(id(0));
        assert_eq!(looks(&mut set, false, None, later), [(0, true)]);
        assert_eq!(set.failed(id(0), 7, LONGEST, later), Some(0));
        assert!(!set.remove(id(0)) && set.remove(id(1)));
    }
}
