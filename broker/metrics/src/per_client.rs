//! Instruments whose labels come from clients, who can send any number of names of any length.

use std::{collections::HashMap, hash::BuildHasher, sync::Arc};

use parking_lot::Mutex;

use crate::Instrument;

/// How many sets of labels one table keeps.
pub const CLIENTS_MAX: usize = 1000;
/// The longest set of labels that is kept.
const LABEL_BYTES_MAX: usize = 1024;
/// An unused entry is removed after an hour, as in Kafka.
const IDLE_TICKS_MAX: u32 = 720;
/// A full table removes it after a minute, to make room for clients that are active.
const IDLE_TICKS_MAX_IF_FULL: u32 = 12;

/// One `T` for each set of `N` labels. The owner ticks the table and each `T`.
#[derive(Debug, Default)]
pub struct PerClient<T, const N: usize>(Mutex<Table<T, N>>);

#[derive(Debug, Default)]
struct Table<T, const N: usize> {
    /// By the hash of the labels, so that a lookup allocates nothing.
    entries: HashMap<u64, Entry<T, N>>,
    dropped: u64,
}

#[derive(Debug)]
struct Entry<T, const N: usize> {
    labelled: Arc<([String; N], T)>,
    idle_ticks: u32,
}

impl<T: Default, const N: usize> PerClient<T, N> {
    /// Calls `record` with the instruments of these labels, unless they are beyond the limits.
    pub fn with(&self, labels: [&str; N], record: impl FnOnce(&T)) {
        let is_too_long = labels.iter().map(|label| label.len()).sum::<usize>() > LABEL_BYTES_MAX;
        let mut table = self.0.lock();
        let key = (!is_too_long).then(|| table.entries.hasher().hash_one(labels));
        let Some(key) = key.filter(|key| table.entries.len() < CLIENTS_MAX || table.entries.contains_key(key)) else {
            table.dropped += 1;
            return;
        };
        let new = || Entry { labelled: Arc::new((labels.map(str::to_owned), T::default())), idle_ticks: 0 };
        let entry = table.entries.entry(key).or_insert_with(new);
        entry.idle_ticks = 0;
        record(&entry.labelled.1);
    }

    /// How many measurements were dropped because of the limits.
    pub fn dropped(&self) -> u64 {
        self.0.lock().dropped
    }
}

impl<T, const N: usize> Instrument for PerClient<T, N> {
    type Reading = Vec<Arc<([String; N], T)>>;

    fn tick(&self) {
        let mut table = self.0.lock();
        let idle_ticks_max = if table.entries.len() < CLIENTS_MAX { IDLE_TICKS_MAX } else { IDLE_TICKS_MAX_IF_FULL };
        table.entries.retain(|_, entry| {
            entry.idle_ticks += 1;
            entry.idle_ticks <= idle_ticks_max
        });
    }

    fn read(&self) -> Self::Reading {
        self.0.lock().entries.values().map(|entry| entry.labelled.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Meter;

    #[test]
    fn a_flood_of_names_is_bounded_and_displaces_no_active_client() {
        let table = PerClient::<Meter, 1>::default();
        let count = |name: &str| table.with([name], |meter| meter.add(1));
        count("steady");
        count(&"x".repeat(LABEL_BYTES_MAX + 1));
        (0..10 * CLIENTS_MAX).for_each(|number| count(&number.to_string()));
        assert_eq!((table.read().len(), table.dropped()), (CLIENTS_MAX, 9 * CLIENTS_MAX as u64 + 2));
        for _ in 0..=IDLE_TICKS_MAX_IF_FULL {
            count("steady");
            table.tick();
        }
        let left: Vec<_> = table.read().iter().map(|entry| (entry.0[0].clone(), entry.1.count())).collect();
        assert_eq!(left, [("steady".to_owned(), 14)]);
        (0..IDLE_TICKS_MAX).for_each(|_| table.tick());
        assert!(table.read().is_empty());
    }
}
