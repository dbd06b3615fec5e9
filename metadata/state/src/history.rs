//! The part of the [sidecar](crate::sidecar) that exists for operators: how a migration is monitored, and what has happened in it.
//!
//! Older versions of Kedge ignore these fields, and drop them when they next write the migration's state.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{TimestampMs, sidecar::MigrationPhase};

/// The settings of `kedge migrate monitor`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Monitoring {
    /// The active controller produces and consumes test records.
    pub canary: bool,
    /// The active controller puts the migration on hold if the cluster is unhealthy.
    pub guard_rails: bool,
    /// How long under-replication or mirror lag may last before that.
    pub grace_seconds: u32,
    /// The highest mirror lag, in records, that counts as healthy.
    pub mirror_lag_max: u32,
}

impl Default for Monitoring {
    fn default() -> Monitoring {
        Monitoring { canary: false, guard_rails: false, grace_seconds: 120, mirror_lag_max: 1000 }
    }
}

impl Monitoring {
    /// Whether nothing was changed.
    pub fn is_default(&self) -> bool {
        *self == Monitoring::default()
    }
}

/// What has happened in all attempts of a migration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct History {
    /// The latest commands and changes of state, oldest first.
    pub entries: Vec<HistoryEntry>,
    /// How many older entries were removed.
    pub dropped_entries: u64,
    /// The latest comparisons of ZooKeeper and the quorum, oldest first.
    pub verifications: Vec<Verification>,
    /// What the canary measured in each state.
    pub canary: BTreeMap<MigrationPhase, CanaryTotals>,
    /// How many of the canary's lost records have already caused a hold.
    pub reported_losses: u64,
}

impl History {
    /// How many entries were ever added.
    pub fn entry_count(&self) -> u64 {
        self.dropped_entries + self.entries.len() as u64
    }
}

/// A command, a change of state, or both.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryEntry {
    /// When it was committed, by the active controller's clock.
    pub at_ms: TimestampMs,
    /// The migration attempt.
    pub generation: u32,
    /// The state afterwards.
    pub state: MigrationPhase,
    /// The command, such as `start`. None if the migration advanced automatically.
    pub command: Option<String>,
    /// Who gave the command.
    pub issuer: Option<Issuer>,
    /// The KM code of the problem that caused the change.
    pub problem: Option<String>,
}

/// Who gave a command.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Issuer {
    /// The authenticated principal, such as `User:alice`.
    pub principal: Option<String>,
    /// The client's IP address.
    pub address: Option<String>,
    /// The guard rails gave it.
    pub is_guard_rail: bool,
}

/// One comparison of ZooKeeper and the quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verification {
    /// When it ended.
    pub at_ms: TimestampMs,
    /// How many history entries precede it, including the dropped ones. The times cannot order the two, because they may come from
    /// different controllers' clocks. None if an earlier version stored it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entries_before: Option<u64>,
    /// The command that it belongs to: `verify`, `rollback` or `finalize`.
    pub command: String,
    /// `equal`, `different` or `not-comparable`.
    pub verdict: String,
    /// How many objects differed.
    pub difference_count: usize,
    /// By class of objects. A rollback or a finalization adds them afterwards, to keep its pause short.
    pub classes: BTreeMap<String, ClassProof>,
}

/// The count and the hash of one class of objects, on each side.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClassProof {
    /// Objects in ZooKeeper.
    pub zookeeper_count: usize,
    /// Objects in the quorum's image.
    pub kraft_count: usize,
    /// Hash of the objects in ZooKeeper, sixteen hex digits.
    pub zookeeper_hash: String,
    /// Hash of the quorum's objects.
    pub kraft_hash: String,
}

/// The canary's measurements over some time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CanaryTotals {
    /// Records that a broker acknowledged.
    pub acknowledged: u64,
    /// Those of them that were read back.
    pub read: u64,
    /// Those that were missing from the log later.
    pub lost: u64,
    /// Records that were in the log more than once.
    pub duplicated: u64,
    /// The longest time between two acknowledgements of one partition.
    pub longest_gap_ms: u64,
    /// The longest time from the first attempt to send a record until its acknowledgement.
    pub slowest_ms: u64,
    /// How many records took at most each of [`CanaryTotals::LATENCY_BOUNDS_MS`], and more than the bound before it.
    pub latency_counts: [u64; CanaryTotals::LATENCY_BOUNDS_MS.len()],
}

impl CanaryTotals {
    /// The upper bounds of the latency histogram. They are part of the stored format.
    pub const LATENCY_BOUNDS_MS: [u64; 16] =
        [1, 2, 3, 5, 10, 20, 30, 50, 100, 200, 500, 1000, 2000, 5000, 10_000, u64::MAX];

    /// Counts an acknowledged record.
    pub fn acknowledge(&mut self, latency_ms: u64) {
        self.acknowledged += 1;
        self.slowest_ms = self.slowest_ms.max(latency_ms);
        self.latency_counts[Self::LATENCY_BOUNDS_MS.partition_point(|bound| *bound < latency_ms)] += 1;
    }

    /// Adds the measurements of another time.
    pub fn add(&mut self, other: &CanaryTotals) {
        self.acknowledged += other.acknowledged;
        self.read += other.read;
        self.lost += other.lost;
        self.duplicated += other.duplicated;
        self.longest_gap_ms = self.longest_gap_ms.max(other.longest_gap_ms);
        self.slowest_ms = self.slowest_ms.max(other.slowest_ms);
        for (count, added) in self.latency_counts.iter_mut().zip(other.latency_counts) {
            *count += added;
        }
    }

    /// The sum of several.
    pub fn sum<'a>(parts: impl IntoIterator<Item = &'a CanaryTotals>) -> CanaryTotals {
        let mut sum = CanaryTotals::default();
        parts.into_iter().for_each(|part| sum.add(part));
        sum
    }

    /// A latency that this share of the records did not exceed. None without records.
    pub fn percentile_ms(&self, percent: u64) -> Option<u64> {
        let wanted = (self.acknowledged * percent).div_ceil(100).max(1);
        let mut seen = 0;
        let mut buckets = self.latency_counts.iter().zip(Self::LATENCY_BOUNDS_MS);
        let (_, bound) = buckets.find(|(count, _)| {
            seen += **count;
            seen >= wanted
        })?;
        Some(bound.min(self.slowest_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_percentile_is_the_bound_of_its_bucket_and_never_above_the_slowest_record() {
        let mut totals = CanaryTotals::default();
        assert_eq!(totals.percentile_ms(50), None);
        [4; 98].into_iter().chain([15, 40_000]).for_each(|latency_ms| totals.acknowledge(latency_ms));
        assert_eq!([50, 99, 100].map(|percent| totals.percentile_ms(percent)), [Some(5), Some(20), Some(40_000)]);
        let twice = CanaryTotals::sum([&totals, &totals]);
        assert_eq!((twice.acknowledged, twice.slowest_ms, twice.percentile_ms(99)), (200, 40_000, Some(20)));
    }
}
