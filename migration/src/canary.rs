//! The canary's rules: where its partitions go, and when a record counts as lost or duplicated. Pure.
//!
//! The canary is an ordinary idempotent producer and consumer on the active controller. `kedge_inspect::canary` does its I/O.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use kedge_metadata_state::{BrokerId, TimestampMs, history::CanaryTotals};
use serde::{Deserialize, Serialize};

/// The topic that the canary creates.
pub const TOPIC: &str = "__kedge_canary";
/// The replication factor of that topic, in a cluster with enough brokers.
pub const REPLICATION_FACTOR: usize = 3;
/// Acknowledged records that are remembered for each partition. A truncation of more than these is counted as that many.
const RECORDS_REMEMBERED: usize = 4096;
/// Reports that the chart shows. There is one each second.
const CHART_REPORTS: usize = 300;
/// Reports that [`CanaryView::recent`] covers.
const RECENT_REPORTS: usize = 60;

/// The replicas of one new partition for each broker that is not the preferred leader of an existing one. They are in
/// different racks as far as possible, so that the canary does not keep a rack from restarting.
pub fn missing_partitions(
    racks: &BTreeMap<BrokerId, Option<&str>>,
    preferred_leaders: &BTreeSet<BrokerId>,
    replication_factor: usize,
) -> Vec<Vec<BrokerId>> {
    if racks.len() < replication_factor {
        return Vec::new();
    }
    let replicas = |leader: &BrokerId| {
        let mut used: BTreeSet<&str> = BTreeSet::new();
        let in_turn = racks.range(leader..).chain(racks.range(..leader));
        let (in_new_rack, others): (Vec<_>, Vec<_>) =
            in_turn.partition(|(_, rack)| rack.is_none_or(|it| used.insert(it)));
        in_new_rack.into_iter().chain(others).map(|(id, _)| *id).take(replication_factor).collect()
    };
    racks.keys().filter(|id| !preferred_leaders.contains(id)).map(replicas).collect()
}

/// What the canary has written to one partition. Records are numbered in the order in which they are sent, one at a time.
#[derive(Clone, Debug, Default)]
pub struct Ledger {
    /// The number of the acknowledged record at each offset.
    acknowledged: BTreeMap<i64, u64>,
    /// The next offset to read. None before the first acknowledgement.
    position: Option<i64>,
}

impl Ledger {
    /// Where to fetch from.
    pub fn position(&self) -> Option<i64> {
        self.position
    }

    /// Notes an acknowledgement. Offsets only grow, so the records that were acknowledged at this offset or later are lost.
    pub fn acknowledge(&mut self, number: u64, offset: i64, log_start_offset: i64, totals: &mut CanaryTotals) {
        totals.lost += self.acknowledged.split_off(&offset).len() as u64;
        self.acknowledged.insert(offset, number);
        if self.acknowledged.len() > RECORDS_REMEMBERED {
            self.acknowledged.pop_first();
        }
        // Records that retention has deleted are neither read nor lost.
        self.position = Some(self.position.unwrap_or(offset).max(log_start_offset).min(offset));
    }

    /// Notes a fetched record. `number` is none for the record of another producer, such as the canary of an earlier controller.
    pub fn read(&mut self, offset: i64, number: Option<u64>, totals: &mut CanaryTotals) {
        let Some(position) = self.position.filter(|position| offset >= *position) else { return };
        let is_expected = number.is_some() && self.acknowledged.get(&offset) == number.as_ref();
        let missing = self.acknowledged.range(position..offset + i64::from(!is_expected));
        for missing_offset in missing.map(|(at, _)| *at).collect::<Vec<_>>() {
            self.acknowledged.remove(&missing_offset);
            totals.lost += 1;
        }
        if is_expected {
            totals.read += 1;
        } else if number.is_some_and(|number| self.acknowledged.values().any(|known| *known == number)) {
            totals.duplicated += 1;
        }
        self.position = Some(offset + 1);
    }
}

/// What the canary has measured since its last report.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CanaryReport {
    /// The measurements.
    pub totals: CanaryTotals,
    /// The partitions that it writes to.
    pub partitions: usize,
    /// Those whose last request failed.
    pub failing_partitions: usize,
    /// One of the current errors.
    pub problem: Option<String>,
}

/// The canary in the migration's status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CanaryView {
    /// The partitions that it writes to.
    pub partitions: usize,
    /// Those whose last request failed.
    pub failing_partitions: usize,
    /// One of the current errors.
    pub problem: Option<String>,
    /// Since the canary was first enabled.
    pub totals: CanaryTotals,
    /// In the last minute.
    pub recent: CanaryTotals,
    /// The last five minutes on this controller, oldest first.
    pub points: Vec<CanaryPoint>,
}

/// The produce latency in one second. Both values are none if no record was acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CanaryPoint {
    /// The end of that second.
    pub at_ms: TimestampMs,
    /// The median.
    pub median_ms: Option<u64>,
    /// The maximum.
    pub slowest_ms: Option<u64>,
}

/// The latest reports.
#[derive(Clone, Debug, Default)]
pub(crate) struct Window {
    reports: VecDeque<(TimestampMs, CanaryReport)>,
}

impl Window {
    pub(crate) fn push(&mut self, report: CanaryReport, now: TimestampMs) {
        if self.reports.len() == CHART_REPORTS {
            self.reports.pop_front();
        }
        self.reports.push_back((now, report));
    }

    pub(crate) fn view(&self, totals: CanaryTotals) -> CanaryView {
        let last = self.reports.back().map(|(_, report)| report.clone()).unwrap_or_default();
        let point = |(at_ms, report): &(TimestampMs, CanaryReport)| CanaryPoint {
            at_ms: *at_ms,
            median_ms: report.totals.percentile_ms(50),
            slowest_ms: report.totals.percentile_ms(100),
        };
        CanaryView {
            partitions: last.partitions,
            failing_partitions: last.failing_partitions,
            problem: last.problem,
            totals,
            recent: CanaryTotals::sum(self.reports.iter().rev().take(RECENT_REPORTS).map(|(_, it)| &it.totals)),
            points: self.reports.iter().map(point).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    enum Step {
        /// Number and offset.
        Ack(u64, i64),
        /// The same, with a log start offset.
        AckAfterRetention(u64, i64, i64),
        /// Offset and number.
        Read(i64, Option<u64>),
    }
    use Step::*;

    /// Returns the records read, lost and duplicated.
    fn count(steps: &[Step]) -> (u64, u64, u64) {
        let mut ledger = Ledger::default();
        let mut totals = CanaryTotals::default();
        for step in steps {
            match *step {
                Ack(number, offset) => ledger.acknowledge(number, offset, 0, &mut totals),
                AckAfterRetention(number, offset, start) => ledger.acknowledge(number, offset, start, &mut totals),
                Read(offset, number) => ledger.read(offset, number, &mut totals),
            }
        }
        (totals.read, totals.lost, totals.duplicated)
    }

    #[test]
    fn other_producers_and_abandoned_records_are_no_fault() {
        assert_eq!(
            count(&[Ack(0, 5), Read(4, None), Read(5, Some(0)), Ack(1, 7), Read(6, None), Read(7, Some(1))]),
            (2, 0, 0)
        );
        let abandoned = [Ack(0, 0), Ack(2, 1), Read(0, Some(0)), Read(1, Some(2)), Read(2, Some(1))];
        assert_eq!(count(&abandoned), (2, 0, 0));
    }

    #[test]
    fn a_truncation_loses_records_even_if_they_were_read() {
        let read = || [Ack(0, 0), Read(0, Some(0)), Ack(1, 1), Read(1, Some(1)), Ack(2, 2)];
        let steps: Vec<Step> = read().into_iter().chain([Ack(3, 1), Read(1, Some(3))]).collect();
        assert_eq!(count(&steps), (3, 2, 0));
    }

    #[test]
    fn a_replaced_or_skipped_record_is_lost_once() {
        assert_eq!(count(&[Ack(0, 0), Read(0, None), Ack(1, 0), Read(0, Some(1))]), (1, 1, 0));
        assert_eq!(count(&[Ack(0, 0), Ack(1, 1), Read(1, Some(1))]), (1, 1, 0));
    }

    #[test]
    fn a_retry_that_was_appended_again_is_a_duplicate() {
        assert_eq!(count(&[Ack(0, 0), Ack(1, 2), Read(0, Some(0)), Read(1, Some(1)), Read(2, Some(1))]), (2, 0, 1));
        assert_eq!(count(&[Ack(0, 0), Ack(1, 1), Read(0, Some(0)), Read(1, Some(1)), Read(2, Some(0))]), (2, 0, 1));
    }

    #[test]
    fn retention_is_no_loss() {
        assert_eq!(count(&[Ack(0, 0), Ack(1, 1), AckAfterRetention(2, 2, 2), Read(2, Some(2))]), (1, 0, 0));
    }

    #[test]
    fn the_replicas_are_in_different_racks_as_far_as_possible() {
        let partitions = |racks: [&str; 4]| missing_partitions(&(1..).zip(racks.map(Some)).collect(), &[3].into(), 3);
        assert_eq!(partitions(["a", "a", "b", "c"]), [[1, 3, 4], [2, 3, 4], [4, 1, 3]]);
        assert_eq!(partitions(["a", "a", "a", "b"]), [[1, 4, 2], [2, 4, 3], [4, 1, 2]]);
    }

    #[test]
    fn every_broker_gets_a_partition_that_it_leads() {
        let brokers = BTreeMap::from([1, 2, 5, 9].map(|id| (id, None)));
        assert_eq!(missing_partitions(&brokers, &[1, 2, 7].into(), 3), [[5, 9, 1], [9, 1, 2]]);
        assert_eq!(missing_partitions(&brokers, &BTreeSet::new(), 5), Vec::<Vec<BrokerId>>::new());
    }
}
