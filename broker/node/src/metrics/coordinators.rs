//! The coordinators and share groups.

use kedge_coordinator::groups::group::GroupState;
use kedge_metrics::Sensor;
use kedge_share::SharePartitions;

use super::{Page, families::*};

/// Prints how many groups this broker coordinates.
pub fn collect_groups(states: impl Iterator<Item = GroupState>, page: &mut Page) {
    let states: Vec<GroupState> = states.collect();
    page.put(&GROUPS, &[], states.len() as f64);
    for (family, state) in [
        (&GROUPS_PREPARING, GroupState::PreparingRebalance),
        (&GROUPS_COMPLETING, GroupState::CompletingRebalance),
        (&GROUPS_STABLE, GroupState::Stable),
        (&GROUPS_DEAD, GroupState::Dead),
        (&GROUPS_EMPTY, GroupState::Empty),
    ] {
        page.put(family, &[], states.iter().filter(|found| **found == state).count() as f64);
    }
}

/// Adds how long the coordinators took to load their partitions.
pub fn collect_load_times(groups: &Sensor, transactions: &Sensor, page: &mut Page) {
    let groups = page.read(groups);
    page.put_row(&[], [(&GROUP_LOAD_TIME_AVG, groups.average), (&GROUP_LOAD_TIME_MAX, groups.max)]);
    let transactions = page.read(transactions);
    page.put_row(
        &[],
        [(&TRANSACTION_LOAD_TIME_AVG, transactions.average), (&TRANSACTION_LOAD_TIME_MAX, transactions.max)],
    );
}

/// Adds what share groups have done on this broker.
pub fn collect_shares(shares: &SharePartitions, page: &mut Page) {
    let (metrics, (sessions_count, partitions_count)) = (shares.metrics(), shares.sessions_size());
    // The first type is for offsets without a record.
    for (name, meter) in ["Accept", "Release", "Reject", "Renew"].into_iter().zip(&metrics.acknowledgements[1..]) {
        page.measure(&SHARE_ACKNOWLEDGEMENTS, &[name], meter);
    }
    page.count(&SHARE_EXPIRED_LOCKS, &[], metrics.expired_locks.count());
    page.count(&SHARE_DEAD_LETTERS, &[], metrics.dead_letters.count());
    page.count(&SHARE_DROPPED_DEAD_LETTERS, &[], metrics.dropped_dead_letters.count());
    page.put_row(&[], [(&SHARE_SESSIONS, sessions_count as f64), (&SHARE_SESSION_PARTITIONS, partitions_count as f64)]);
}
