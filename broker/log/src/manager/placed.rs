//! Which log lies in which log directory.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;

use crate::names::TopicPartition;
use crate::partition_log::PartitionLog;

#[derive(Clone)]
pub(super) struct Placed {
    pub(super) log: Arc<PartitionLog>,
    /// Index into the manager's directories.
    pub(super) dir: usize,
}

/// Logs by name, and how many of them each directory has.
pub(super) struct PlacedLogs {
    by_name: BTreeMap<TopicPartition, Placed>,
    counts: Vec<usize>,
}

impl PlacedLogs {
    pub(super) fn new(dirs_count: usize) -> PlacedLogs {
        PlacedLogs { by_name: BTreeMap::new(), counts: vec![0; dirs_count] }
    }

    pub(super) fn counts(&self) -> &[usize] {
        &self.counts
    }

    /// Returns the log that had the name.
    pub(super) fn insert(&mut self, name: TopicPartition, placed: Placed) -> Option<Placed> {
        self.counts[placed.dir] += 1;
        self.by_name.insert(name, placed).inspect(|before| self.counts[before.dir] -= 1)
    }

    pub(super) fn remove(&mut self, name: &TopicPartition) {
        if let Some(placed) = self.by_name.remove(name) {
            self.counts[placed.dir] -= 1;
        }
    }
}

impl Deref for PlacedLogs {
    type Target = BTreeMap<TopicPartition, Placed>;

    fn deref(&self) -> &Self::Target {
        &self.by_name
    }
}
