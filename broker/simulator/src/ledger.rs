//! What transactional producers were told, and what the logs must therefore hold. Pure.

use std::collections::{BTreeMap, BTreeSet};

use kedge_protocol::batch::{BatchIter, ControlKey, ControlType};

use crate::oracle::{Checked, Place};

/// A transactional id, and the number of one of its transactions. It writes `id:number` to each of its partitions, and commits the number
/// as an offset of the group `id`.
pub(crate) type Name = (String, i64);

/// What a producer knows of the end of its transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// It has not asked for a commit.
    Aborted,
    /// It has, without an answer.
    Unknown,
    Committed,
}

/// An offset that a coordinator returned although a later one was committed.
#[derive(Debug)]
pub(crate) struct OldOffset {
    pub(crate) group: String,
    pub(crate) coordinator: i32,
    pub(crate) problem: String,
}

#[derive(Debug, Default)]
pub(crate) struct Ledger {
    transactions: BTreeMap<Name, (Vec<Place>, Fate)>,
    old_offsets: Vec<OldOffset>,
}

impl Ledger {
    pub(crate) fn note(&mut self, name: &Name, places: &[Place], fate: Fate) {
        self.transactions.insert(name.clone(), (places.to_vec(), fate));
    }

    /// A coordinator has returned a group's stable offset. If it is an old one, the world decides whether that is a fault.
    pub(crate) fn fetched(&mut self, id: &str, offset: i64, coordinator: i32) -> Checked {
        let fate = self.transactions.get(&(id.to_owned(), offset)).map(|(_, fate)| *fate);
        let was_stable = offset == -1 || matches!(fate, Some(Fate::Committed | Fate::Unknown));
        match self.check_is_last(id, offset) {
            Err(problem) if was_stable => {
                self.old_offsets.push(OldOffset { group: id.to_owned(), coordinator, problem });
                Ok(())
            }
            checked => checked,
        }
    }

    pub(crate) fn take_old_offsets(&mut self) -> Vec<OldOffset> {
        std::mem::take(&mut self.old_offsets)
    }

    /// The stable offset is that of the last transaction that was committed.
    fn check_is_last(&self, id: &str, offset: i64) -> Checked {
        for ((_, number), (_, fate)) in self.transactions.iter().rev().filter(|((of, _), _)| of == id) {
            match fate {
                Fate::Committed | Fate::Unknown if *number == offset => return Ok(()),
                Fate::Committed => return Err(format!("{id} committed offset {number} and is told {offset}")),
                Fate::Unknown | Fate::Aborted => {}
            }
        }
        if offset == -1 { Ok(()) } else { Err(format!("{id} committed no offset and is told {offset}")) }
    }

    /// The logs in the end: a transaction is in all of its partitions, once, or in none. Returns the last committed one of each id.
    pub(crate) fn ends_with(&self, logs: &BTreeMap<Place, Vec<u8>>) -> Result<BTreeMap<String, i64>, String> {
        let mut found: BTreeMap<String, BTreeSet<Place>> = BTreeMap::new();
        for (place, log) in logs {
            for value in committed_values(log) {
                if !found.entry(value.clone()).or_default().insert(*place) {
                    return Err(format!("transaction {value} is in {place} twice"));
                }
            }
        }
        let mut last = BTreeMap::new();
        for ((id, number), (places, fate)) in &self.transactions {
            let found = found.remove(&format!("{id}:{number}")).unwrap_or_default();
            match (fate, found.len()) {
                (Fate::Aborted | Fate::Unknown, 0) => {}
                (Fate::Committed | Fate::Unknown, count) if count == places.len() => {
                    last.insert(id.clone(), *number);
                }
                _ => return Err(format!("transaction {id}:{number} is {fate:?}, and committed in {found:?}")),
            }
        }
        found
            .keys()
            .next()
            .map_or(Ok(last), |value| Err(format!("transaction {value} had ended before it was written")))
    }
}

/// What a `read_committed` consumer gets of a log, by its markers alone.
fn committed_values(log: &[u8]) -> Vec<String> {
    let (mut open, mut committed) = (BTreeMap::<i64, Vec<String>>::new(), Vec::new());
    for batch in BatchIter::new(log).map(|batch| batch.expect("whole batches")) {
        let values = open.entry(batch.header.producer_id).or_default();
        for record in batch.records().expect("an uncompressed batch").map(|record| record.expect("a whole record")) {
            match record.key.and_then(ControlKey::parse).map(|key| key.control_type) {
                Some(ControlType::Commit) => committed.append(values),
                Some(_) => values.clear(),
                None => values.push(String::from_utf8_lossy(record.value.unwrap_or_default()).into_owned()),
            }
        }
    }
    committed
}
