//! Replication throttles as Kafka counts them: its `ReplicationQuotaManager`, over the `SimpleRate` of its metrics.
//!
//! All traffic of the listed replicas counts, in sync or not; only those that are not in sync are held back, or they would fall out of
//! the ISR.

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use kedge_metadata_state::{BrokerId, Image};
use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use super::{dynamic_configs, metrics::ThrottledRates};

/// Longest pause before a follower looks whether it may go on.
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// And the shortest.
const PAUSE_MIN: Duration = Duration::from_millis(10);

#[derive(Clone, Copy, Debug)]
struct Sample {
    begun: Duration,
    last: Duration,
    bytes: u64,
}

impl Sample {
    fn at(now: Duration) -> Sample {
        Sample { begun: now, last: now, bytes: 0 }
    }
}

/// Windows that a rate is measured over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuotaWindows {
    /// `….quota.window.num`.
    pub count: usize,
    /// `….quota.window.size.seconds`.
    pub size: Duration,
}

impl Default for QuotaWindows {
    fn default() -> QuotaWindows {
        QuotaWindows { count: 11, size: Duration::from_secs(1) }
    }
}

/// Bytes a second, and how many there may be. Points in time are told by the caller, as time since any start.
#[derive(Debug)]
struct Quota {
    windows: QuotaWindows,
    samples: Vec<Sample>,
    current: usize,
    bytes_per_second_max: f64,
}

impl Quota {
    fn new(windows: QuotaWindows) -> Quota {
        Quota { windows, samples: Vec::new(), current: 0, bytes_per_second_max: f64::INFINITY }
    }

    fn record(&mut self, bytes: u64, now: Duration) {
        self.begin(now);
        if now.saturating_sub(self.samples[self.current].begun) >= self.windows.size {
            // One more than the windows: the oldest may lie across their beginning.
            self.current = (self.current + 1) % (self.windows.count + 1);
            match self.samples.get_mut(self.current) {
                Some(oldest) => *oldest = Sample::at(now),
                None => self.samples.push(Sample::at(now)),
            }
        }
        let sample = &mut self.samples[self.current];
        (sample.bytes, sample.last) = (sample.bytes + bytes, now);
    }

    /// The first look begins the first window.
    fn begin(&mut self, now: Duration) {
        if self.samples.is_empty() {
            self.samples.push(Sample::at(now));
        }
    }

    /// Bytes that count now, and the time that they took.
    fn measure(&mut self, now: Duration) -> (f64, Duration) {
        self.begin(now);
        let span = self.windows.size * self.windows.count as u32;
        for sample in self.samples.iter_mut().filter(|sample| now.saturating_sub(sample.last) >= span) {
            *sample = Sample::at(now);
        }
        let begun = self.samples.iter().map(|sample| sample.begun).min().unwrap_or(now);
        let bytes: u64 = self.samples.iter().map(|sample| sample.bytes).sum();
        (bytes as f64, now.saturating_sub(begun).max(self.windows.size))
    }

    fn bytes_per_second(&mut self, now: Duration) -> f64 {
        let (bytes, elapsed) = self.measure(now);
        bytes / elapsed.as_secs_f64()
    }

    /// How long until the rate is down at its bound, if it is above.
    fn pause(&mut self, now: Duration) -> Option<Duration> {
        let (bytes, elapsed) = self.measure(now);
        if bytes / elapsed.as_secs_f64() <= self.bytes_per_second_max {
            return None;
        }
        let paid_in = Duration::try_from_secs_f64(bytes / self.bytes_per_second_max).unwrap_or(Duration::MAX);
        Some(paid_in.saturating_sub(elapsed).clamp(PAUSE_MIN, PAUSE_MAX))
    }
}

/// One throttle of a broker, shared by whoever replicates.
#[derive(Debug)]
pub(crate) struct Throttle {
    quota: Mutex<Quota>,
    begun: Instant,
}

impl Throttle {
    fn new(windows: QuotaWindows) -> Throttle {
        Throttle { quota: Mutex::new(Quota::new(windows)), begun: Instant::now() }
    }

    fn quota(&self) -> MutexGuard<'_, Quota> {
        self.quota.lock()
    }

    pub(crate) fn record(&self, bytes: usize) {
        self.quota().record(bytes as u64, self.begun.elapsed());
    }

    /// How long to wait; None if nothing is to be held back.
    pub(crate) fn pause(&self) -> Option<Duration> {
        self.quota().pause(self.begun.elapsed())
    }

    fn bytes_per_second(&self) -> f64 {
        self.quota().bytes_per_second(self.begun.elapsed())
    }
}

/// The throttles of a broker.
#[derive(Debug)]
pub(crate) struct Throttles {
    /// What it sends to followers.
    pub(crate) leader: Throttle,
    /// What it fetches.
    pub(crate) follower: Throttle,
    /// What it copies between its log directories.
    pub(crate) log_dirs: Throttle,
}

impl Throttles {
    pub(crate) fn new(replication: QuotaWindows, log_dirs: QuotaWindows) -> Throttles {
        let [leader, follower] = [replication; 2].map(Throttle::new);
        Throttles { leader, follower, log_dirs: Throttle::new(log_dirs) }
    }

    pub(crate) fn rates(&self) -> ThrottledRates {
        ThrottledRates {
            leader: self.leader.bytes_per_second(),
            follower: self.follower.bytes_per_second(),
            log_dirs: self.log_dirs.bytes_per_second(),
        }
    }

    /// Takes the rates from the broker's dynamic configs.
    pub(crate) fn set_rates(&self, image: &Image, broker_id: BrokerId) {
        for (throttle, key) in [&self.leader, &self.follower, &self.log_dirs].into_iter().zip(dynamic_configs::RATES) {
            let rate = dynamic_configs::broker_config(image, broker_id, key).and_then(|rate| rate.trim().parse().ok());
            throttle.quota().bytes_per_second_max = rate.unwrap_or(f64::INFINITY);
        }
    }
}

/// Partitions of a topic that a list names for this broker; None for all.
#[derive(Debug, PartialEq, Eq)]
struct ThrottledPartitions(Option<BTreeSet<i32>>);

impl ThrottledPartitions {
    /// Reads `partition:broker,…` or `*`.
    fn parse(list: &str, broker_id: BrokerId) -> ThrottledPartitions {
        if list.trim() == "*" {
            return ThrottledPartitions(None);
        }
        let pairs = list.split(',').filter_map(|pair| pair.trim().split_once(':'));
        let is_here = |broker: &str| broker.parse() == Ok(broker_id);
        ThrottledPartitions(Some(
            pairs.filter(|(_, broker)| is_here(broker)).filter_map(|(it, _)| it.parse().ok()).collect(),
        ))
    }

    fn has(&self, partition_id: i32) -> bool {
        self.0.as_ref().is_none_or(|listed| listed.contains(&partition_id))
    }
}

/// What a topic's configs say of throttled replicas.
#[derive(Debug)]
pub(crate) struct ThrottledReplicas {
    leader: ThrottledPartitions,
    follower: ThrottledPartitions,
}

impl ThrottledReplicas {
    pub(crate) fn of(image: &Image, topic_name: &str, broker_id: BrokerId) -> ThrottledReplicas {
        let configs = image.configs.topic(topic_name);
        let list = |key| configs.and_then(|configs| configs.get(key)).map_or("", |list| list.as_str());
        ThrottledReplicas {
            leader: ThrottledPartitions::parse(list("leader.replication.throttled.replicas"), broker_id),
            follower: ThrottledPartitions::parse(list("follower.replication.throttled.replicas"), broker_id),
        }
    }
}

/// Whether a replica is listed: as one to fetch from, and as one that fetches.
#[derive(Debug, Default)]
pub(crate) struct IsThrottled {
    leader: AtomicBool,
    follower: AtomicBool,
}

impl IsThrottled {
    pub(crate) fn set(&self, listed: &ThrottledReplicas, partition_id: i32) {
        self.leader.store(listed.leader.has(partition_id), Ordering::Relaxed);
        self.follower.store(listed.follower.has(partition_id), Ordering::Relaxed);
    }

    pub(crate) fn as_leader(&self) -> bool {
        self.leader.load(Ordering::Relaxed)
    }

    pub(crate) fn as_follower(&self) -> bool {
        self.follower.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn quota(count: usize, bytes_per_second_max: f64) -> Quota {
        let windows = QuotaWindows { count, size: Duration::from_secs(1) };
        Quota { bytes_per_second_max, ..Quota::new(windows) }
    }

    /// The steps and sums of Kafka's `ReplicationQuotaManagerTest`.
    #[test]
    fn the_rate_is_kafkas() {
        let mut quota = quota(10, 100.0);
        let ms = Duration::from_millis;
        assert_eq!(quota.pause(ms(0)), None);
        let mut look = |bytes, at_ms: u64| {
            quota.record(bytes, ms(at_ms));
            (quota.bytes_per_second(ms(at_ms)), quota.pause(ms(at_ms)).is_some())
        };
        assert_eq!(look(1, 1500), (1.0 / 1.5, false));
        assert_eq!(look(149, 1500), (100.0, false));
        assert_eq!(look(1, 1500), (151.0 / 1.5, true));
        assert_eq!(look(0, 2000), (75.5, false));
        assert_eq!(look(99, 2500), (100.0, false));
        assert_eq!(look(1, 2500), (251.0 / 2.5, true));
        assert_eq!(look(0, 4500), (251.0 / 4.5, false));
    }

    #[test]
    fn a_pause_ends_when_the_bytes_are_paid_for() {
        let mut quota = quota(11, 1000.0);
        quota.record(1500, Duration::ZERO);
        assert_eq!(quota.pause(Duration::ZERO), Some(Duration::from_millis(500)));
        assert_eq!(quota.pause(Duration::from_millis(1500)), None);
        quota.record(1_000_000, Duration::from_millis(1500));
        assert_eq!(quota.pause(Duration::from_millis(1500)), Some(PAUSE_MAX));
        quota.bytes_per_second_max = 0.0;
        assert_eq!(quota.pause(Duration::from_millis(1500)), Some(PAUSE_MAX));
        assert_eq!(quota.pause(Duration::from_secs(60)), None, "what is old is forgotten");
    }

    /// Whoever replicates as much as it may moves what Kafka would have let through.
    #[test]
    fn a_steady_copy_keeps_to_its_rate() {
        let mut quota = quota(11, 1_000_000.0);
        let (mut now, mut copied) = (Duration::ZERO, 0);
        while now < Duration::from_secs(100) {
            match quota.pause(now) {
                Some(pause) => now += pause,
                None => {
                    quota.record(100_000, now);
                    copied += 100_000;
                    now += Duration::from_millis(1);
                }
            }
        }
        assert!((99_000_000..=102_000_000).contains(&copied), "{copied}");
    }

    #[test]
    fn lists_name_partitions_by_broker() {
        assert_eq!(ThrottledPartitions::parse("0:1, 1:2,2:1,x:1,3", 1), ThrottledPartitions(Some([0, 2].into())));
        assert!(ThrottledPartitions::parse(" * ", 1).has(9));
        assert!(!ThrottledPartitions::parse("", 1).has(0));
    }
}
