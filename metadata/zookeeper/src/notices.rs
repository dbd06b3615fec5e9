//! Change notifications: sequential znodes that every broker reads. Pure.

use std::{collections::BTreeMap, ops::Range};

use crate::{tree::Tree, znodes};

/// Change notices older than this are removed by whoever sees them (`ZkNodeChangeNotificationListener`).
const NOTICE_AGE_MAX_MS: i64 = 15 * 60 * 1000;

/// The creation times of the notices that may be removed. A broker that has not read a removed notice misses its change, so the notice
/// must be old by this node's clock and by ZooKeeper's, which the newest notice shows. One clock that jumps then removes nothing.
pub(crate) fn expired_times(now_ms: i64, newest_notice_ms: i64) -> Range<i64> {
    1..now_ms.min(newest_notice_ms) - NOTICE_AGE_MAX_MS
}

/// The last notice of each list that was handled.
#[derive(Debug, Default)]
pub(crate) struct Handled(BTreeMap<String, i32>);

impl Handled {
    /// Marks the existing notifications as handled. The caller then reads everything that they may name.
    pub(crate) fn all(&mut self, list: &str, names: &[String]) {
        let last = names.iter().filter_map(|name| znodes::sequence_number(name)).max();
        self.0.insert(list.to_owned(), last.unwrap_or(-1));
    }

    /// The same for every list among the znodes that were just read.
    pub(crate) fn all_in(&mut self, tree: &Tree) {
        znodes::NOTICES.iter().for_each(|list| self.all(list, &tree.children(list)));
    }

    /// Paths of those that were not handled yet.
    pub(crate) fn fresh(&self, list: &str, names: &[String]) -> Vec<String> {
        let last = self.0.get(list).copied().unwrap_or(-1);
        let is_fresh = |name: &&String| znodes::sequence_number(name).is_some_and(|number| number > last);
        names.iter().filter(is_fresh).map(|name| format!("{list}/{name}")).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_notice_expires_only_if_both_clocks_say_so() {
        const HOUR_MS: i64 = 3_600_000;
        let (created, later) = (10 * HOUR_MS, 11 * HOUR_MS);
        assert!(expired_times(later, later).contains(&created));
        assert!(!expired_times(later, created).contains(&created));
        assert!(!expired_times(created, later).contains(&created));
    }
}
