//! The rules of a share partition: examples, and seeded histories with failures.

mod examples;
mod histories;

use std::ops::Range;

use kedge_share_partition::*;

const LIMITS: Limits = Limits {
    lock_duration_ms: 30_000,
    delivery_count_max: 5,
    record_locks_max: 2_000,
    may_renew: true,
    has_dead_letter_queue: false,
};

fn batch(offsets: Range<i64>) -> LogBatch {
    LogBatch { offsets, is_deliverable: true }
}

fn demand(member_id: &str, records_max: i64) -> Demand {
    Demand { member_id: member_id.into(), records_max, batch_size: records_max, is_exact: false }
}

/// What a leader does for a fetch.
fn fetch(
    partition: &mut SharePartition,
    log: &[LogBatch],
    demand: &Demand,
    limits: &Limits,
    now_ms: i64,
) -> Vec<Acquired> {
    let Some(offset) = partition.next_offset(limits) else { return Vec::new() };
    let first = log.partition_point(|batch| batch.offsets.end <= offset);
    partition.acquire(demand, (offset, &log[first..]), limits, now_ms)
}
