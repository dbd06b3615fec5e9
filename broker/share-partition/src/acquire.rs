//! Chooses the records that a member's fetch acquires, among the batches that were read from the log.

use std::ops::Range;

use crate::partition::{Limits, MemberId, SharePartition, State, WINDOW_MAX};

/// What a member asks for.
#[derive(Clone, Debug)]
pub struct Demand {
    /// Who asks.
    pub member_id: MemberId,
    /// How many records it wants.
    pub records_max: i64,
    /// A range of acquired records ends with the log's batch in which it reaches this size.
    pub batch_size: i64,
    /// `share.acquire.mode=record_limit`. Otherwise the member also gets the rest of the last batch, which it is sent anyway.
    pub is_exact: bool,
}

/// A batch of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogBatch {
    /// Its offsets.
    pub offsets: Range<i64>,
    /// False for a transaction marker, and for aborted records if the group reads only committed ones.
    pub is_deliverable: bool,
}

/// Consecutive records that a member has acquired.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acquired {
    /// Their offsets.
    pub offsets: Range<i64>,
    /// How often each was delivered, including this time.
    pub delivery_count: i16,
}

/// How many of `count` records that were delivered so often may be delivered together. None if they need no limit.
///
/// A record that makes its consumer crash fails the whole batch. As in Kafka, the later deliveries are therefore made in smaller and
/// smaller parts, and the last one record by record, so that its neighbours are not archived with it.
fn throttled(count: i64, delivery_count: i16, limits: &Limits) -> Option<i64> {
    let threshold = ((limits.delivery_count_max + 1) / 2).max(2);
    if delivery_count < threshold {
        return None;
    }
    let is_last = delivery_count >= limits.delivery_count_max - 1;
    Some(if is_last { 1 } else { (count >> (delivery_count - threshold + 1).min(32)).max(1) })
}

impl SharePartition {
    /// The first offset that can be acquired, where the log has to be read. None if too many records are in flight.
    pub fn next_offset(&self, limits: &Limits) -> Option<i64> {
        let first = self.runs.iter().find(|(_, run)| run.is_available());
        let (offset, delivery_count) =
            first.map_or((self.end_offset(), 0), |(offset, run)| (*offset, run.delivery_count));
        (offset < self.window_end(delivery_count, limits)).then_some(offset)
    }

    /// A record that was delivered before is in flight already, so the limit of the locks does not hold it back.
    fn window_end(&self, delivery_count: i16, limits: &Limits) -> i64 {
        self.start_offset.saturating_add(if delivery_count > 0 { WINDOW_MAX } else { limits.record_locks_max.into() })
    }

    /// The available records among these offsets, with their delivery counts and the sizes of their runs.
    fn available_in(&self, offsets: Range<i64>) -> impl Iterator<Item = (Range<i64>, i16, i64)> {
        let new = offsets.start.max(self.end_offset())..offsets.end;
        let known = self.runs_in(offsets).filter(|(_, run)| run.is_available());
        let known = known.map(|(offsets, run)| (offsets.clone(), run.delivery_count, run.end_offset - offsets.start));
        known.chain((!new.is_empty()).then_some((new, 0, 0)))
    }

    /// Acquires records for a member. `batches` are the consecutive batches that a read at `from_offset` has found. Other members may
    /// have acquired their records since.
    pub fn acquire(
        &mut self,
        demand: &Demand,
        (from_offset, batches): (i64, &[LogBatch]),
        limits: &Limits,
        now_ms: i64,
    ) -> Vec<Acquired> {
        let mut choice = Choice { demand, acquired: Vec::new(), count: 0 };
        let mut position = from_offset;
        for LogBatch { offsets, is_deliverable } in batches {
            let skipped = position..if *is_deliverable { offsets.start } else { offsets.end };
            if !skipped.is_empty() {
                self.skip(skipped);
            }
            let wanted = offsets.start.max(position)..offsets.end;
            position = offsets.end;
            if *is_deliverable && !self.choose_in(wanted, &mut choice, limits) {
                break;
            }
        }
        for Acquired { offsets, delivery_count } in &choice.acquired {
            let state = State::Acquired(self.new_lock(&demand.member_id, now_ms, limits));
            self.change(offsets.clone(), |run| (run.delivery_count, run.state) = (*delivery_count, state.clone()));
        }
        choice.acquired
    }

    /// Adds the records of one batch. Returns whether the next batch may follow.
    fn choose_in(&self, batch: Range<i64>, choice: &mut Choice<'_>, limits: &Limits) -> bool {
        for (index, (mut offsets, delivery_count, run_size)) in self.available_in(batch).enumerate() {
            let window_end = self.window_end(delivery_count, limits);
            let throttle = throttled(run_size, delivery_count, limits);
            // Throttled records are delivered only with others of the same delivery count.
            let is_other = choice.acquired.first().is_some_and(|first| first.delivery_count - 1 != delivery_count);
            let is_mixed = is_other && (choice.is_throttled(limits) || throttle.is_some());
            if offsets.start >= window_end || is_mixed {
                return false;
            }
            let whole_end = offsets.end;
            offsets.end = offsets.end.min(self.start_offset.saturating_add(WINDOW_MAX));
            if choice.demand.is_exact {
                offsets.end = offsets.end.min(window_end).min(offsets.start + choice.demand.records_max - choice.count);
            }
            if let Some(most) = throttle {
                // What is chosen so far may be the beginning of the same run, in earlier batches.
                let most = throttled(run_size + choice.count, delivery_count, limits).unwrap_or(most);
                offsets.end = offsets.end.min(offsets.start + most - choice.count);
            }
            if offsets.is_empty() {
                return false;
            }
            let is_cut = offsets.end < whole_end;
            choice.push(offsets, delivery_count.saturating_add(1), index == 0);
            if is_cut {
                return false;
            }
        }
        choice.count < choice.demand.records_max
    }
}

/// What one fetch has chosen so far.
struct Choice<'a> {
    demand: &'a Demand,
    acquired: Vec<Acquired>,
    count: i64,
}

impl Choice<'_> {
    fn is_throttled(&self, limits: &Limits) -> bool {
        self.acquired.first().is_some_and(|first| throttled(1, first.delivery_count - 1, limits).is_some())
    }

    fn push(&mut self, offsets: Range<i64>, delivery_count: i16, begins_batch: bool) {
        self.count += offsets.end - offsets.start;
        let is_full = |last: &Acquired| {
            begins_batch && !self.demand.is_exact && last.offsets.end - last.offsets.start >= self.demand.batch_size
        };
        match self.acquired.last_mut() {
            Some(last)
                if (last.offsets.end, last.delivery_count) == (offsets.start, delivery_count) && !is_full(last) =>
            {
                last.offsets.end = offsets.end;
            }
            _ => self.acquired.push(Acquired { offsets, delivery_count }),
        }
    }
}
