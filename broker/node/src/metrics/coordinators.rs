//! The group coordinator and the transaction coordinator.

use kedge_coordinator::groups::group::GroupState;
use kedge_metrics::Sensor;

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
