//! What clients were told, and what must therefore be true. Pure: clients report, the oracle compares.
//!
//! An offset is *settled* once a client was told what it holds: by an acknowledgement under acks=all, or by a fetch. It holds that for
//! ever, at every broker that leads. A value is written by one producer once, so finding it at two offsets is a duplicate.

use std::collections::{BTreeMap, BTreeSet};

/// A partition as clients name it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Place {
    pub(crate) topic: &'static str,
    pub(crate) partition: i32,
}

impl std::fmt::Display for Place {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

/// All that was promised so far.
#[derive(Debug, Default)]
pub(crate) struct Oracle {
    partitions: BTreeMap<Place, History>,
    readers: BTreeMap<(&'static str, Place), Reader>,
    groups: BTreeMap<String, Commits>,
    pub(crate) deliveries: crate::deliveries::Deliveries,
    pub(crate) ledger: crate::ledger::Ledger,
    pub(crate) retained: crate::retained::Retained,
}

#[derive(Debug, Default)]
struct History {
    settled: BTreeMap<i64, String>,
    offset_of: BTreeMap<String, i64>,
}

#[derive(Debug, Default)]
struct Reader {
    next_offset: i64,
    /// As told by a fetch: the leader epoch it was asked in, and the offset.
    high_watermark: (i32, i64),
    latest_offset: i64,
}

#[derive(Debug, Default)]
struct Commits {
    acknowledged: Option<i64>,
    /// Commits without an answer: each may still arrive, at any time.
    unanswered: BTreeSet<i64>,
}

pub(crate) type Checked = Result<(), String>;

impl Oracle {
    /// A producer was told that its records are on enough replicas, and where.
    pub(crate) fn acknowledged(&mut self, place: Place, base_offset: i64, values: &[String]) -> Checked {
        (base_offset..).zip(values).try_for_each(|(offset, value)| self.settle(place, offset, value))
    }

    /// A consumer was given a record.
    pub(crate) fn read(&mut self, reader: &'static str, place: Place, offset: i64, value: &str) -> Checked {
        let position = &mut self.readers.entry((reader, place)).or_default().next_offset;
        if offset != *position {
            return Err(format!("{reader} reads offset {offset} of {place} where {position} is next"));
        }
        *position += 1;
        self.settle(place, offset, value)
    }

    fn settle(&mut self, place: Place, offset: i64, value: &str) -> Checked {
        let history = self.partitions.entry(place).or_default();
        let settled = history.settled.entry(offset).or_insert_with(|| value.to_owned());
        if settled != value {
            return Err(format!("offset {offset} of {place} held {settled} and holds {value}"));
        }
        match history.offset_of.insert(value.to_owned(), offset) {
            Some(before) if before != offset => Err(format!("{value} is in {place} at {before} and at {offset}")),
            _ => Ok(()),
        }
    }

    /// A fetch in a leader epoch told the high watermark: within the epoch it never goes back.
    pub(crate) fn high_watermark(
        &mut self,
        reader: &'static str,
        place: Place,
        leader_epoch: i32,
        offset: i64,
    ) -> Checked {
        let seen = &mut self.readers.entry((reader, place)).or_default().high_watermark;
        if *seen > (leader_epoch, offset) {
            return Err(format!("{reader} sees the high watermark of {place} go back from {seen:?} to {offset}"));
        }
        *seen = (leader_epoch, offset);
        Ok(())
    }

    /// ListOffsets told the end of a partition: it never goes back, whoever leads (KIP-207), and a consumer never is beyond it.
    pub(crate) fn latest(&mut self, reader: &'static str, place: Place, offset: i64) -> Checked {
        let reader_state = self.readers.entry((reader, place)).or_default();
        let seen = reader_state.latest_offset.max(reader_state.next_offset);
        if offset < seen {
            return Err(format!("{reader} saw {place} up to {seen} and is told that it ends at {offset}"));
        }
        reader_state.latest_offset = offset;
        Ok(())
    }

    /// Where a consumer goes on.
    pub(crate) fn position(&self, reader: &'static str, place: Place) -> i64 {
        self.readers.get(&(reader, place)).map_or(0, |reader| reader.next_offset)
    }

    /// A group's commit was answered, or was not.
    pub(crate) fn committed(&mut self, group: &str, offset: i64, is_acknowledged: bool) {
        let commits = self.groups.entry(group.to_owned()).or_default();
        if is_acknowledged {
            commits.acknowledged = Some(offset);
        } else {
            commits.unanswered.insert(offset);
        }
    }

    /// A group's coordinator was asked for its offset; none is −1.
    pub(crate) fn fetched(&self, group: &str, offset: i64) -> Checked {
        let Some(commits) = self.groups.get(group) else { return Ok(()) };
        let may_be = commits.acknowledged.unwrap_or(-1) == offset || commits.unanswered.contains(&offset);
        match may_be {
            true => Ok(()),
            false => Err(format!("{group} committed {:?} and is told {offset}", commits.acknowledged)),
        }
    }

    /// The groups that have committed.
    pub(crate) fn groups(&self) -> Vec<String> {
        self.groups.keys().cloned().collect()
    }

    /// The whole log of a partition in the end: everything that was settled is there, and an ordered producer's values are in order.
    pub(crate) fn ends_with(&mut self, place: Place, log: &[(i64, String)]) -> Checked {
        let mut last_of: BTreeMap<&str, u64> = BTreeMap::new();
        for (offset, value) in log {
            self.settle(place, *offset, value)?;
            let (producer, number) = value.split_once(':').expect("values name their producer");
            let number = number.parse().expect("and are numbered");
            if let Some(before) = last_of.insert(producer, number)
                && producer.starts_with("idempotent")
                && number <= before
            {
                return Err(format!("{place} has {value} at {offset}, after {producer}:{before}"));
            }
        }
        let there: BTreeSet<i64> = log.iter().map(|(offset, _)| *offset).collect();
        let history = self.partitions.entry(place).or_default();
        match history.settled.iter().find(|(offset, _)| !there.contains(offset)) {
            Some((offset, value)) => Err(format!("{place} has lost {value} at {offset}; it ends at {}", log.len())),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLACE: Place = Place { topic: "orders", partition: 0 };

    fn log(values: &[&str]) -> Vec<(i64, String)> {
        (0..).zip(values.iter().map(|value| (*value).to_owned())).collect()
    }

    fn acknowledged(values: &[&str]) -> Oracle {
        let mut oracle = Oracle::default();
        let values: Vec<String> = values.iter().map(|value| (*value).to_owned()).collect();
        oracle.acknowledged(PLACE, 0, &values).unwrap();
        oracle
    }

    #[track_caller]
    fn is_found(checked: Checked, problem: &str) {
        let found = checked.expect_err("a fault");
        assert!(found.contains(problem), "{found}");
    }

    #[test]
    fn what_was_acknowledged_is_there_in_the_end() {
        assert_eq!(acknowledged(&["a:1", "a:2"]).ends_with(PLACE, &log(&["a:1", "a:2", "b:1"])), Ok(()));
        is_found(acknowledged(&["a:1", "a:2"]).ends_with(PLACE, &log(&["a:1"])), "has lost a:2 at 1");
        is_found(acknowledged(&["a:1"]).ends_with(PLACE, &log(&["b:1"])), "held a:1 and holds b:1");
    }

    #[test]
    fn a_value_is_there_once() {
        is_found(acknowledged(&["a:1"]).ends_with(PLACE, &log(&["a:1", "a:1"])), "at 0 and at 1");
        let late = log(&["idempotent-0:2", "idempotent-0:1"]);
        is_found(Oracle::default().ends_with(PLACE, &late), "after idempotent-0:2");
        assert_eq!(Oracle::default().ends_with(PLACE, &log(&["plain-0:2", "plain-0:1"])), Ok(()));
    }

    #[test]
    fn consumers_see_one_history_without_gaps() {
        let mut oracle = Oracle::default();
        assert_eq!(oracle.read("c", PLACE, 0, "a:1"), Ok(()));
        assert_eq!(oracle.read("d", PLACE, 0, "a:1"), Ok(()));
        assert_eq!(oracle.position("c", PLACE), 1);
        is_found(oracle.read("c", PLACE, 2, "a:3"), "where 1 is next");
        is_found(oracle.read("e", PLACE, 0, "b:1"), "held a:1");
    }

    #[test]
    fn what_is_readable_never_shrinks() {
        let mut oracle = Oracle::default();
        assert_eq!(oracle.high_watermark("c", PLACE, 1, 10), Ok(()));
        assert_eq!(oracle.high_watermark("c", PLACE, 2, 8), Ok(()), "a new leader learns it anew");
        is_found(oracle.high_watermark("c", PLACE, 2, 7), "go back");
        assert_eq!(oracle.latest("c", PLACE, 10), Ok(()));
        is_found(oracle.latest("c", PLACE, 9), "ends at 9");
    }

    #[test]
    fn a_group_keeps_its_offset() {
        let mut oracle = Oracle::default();
        assert_eq!(oracle.fetched("g", -1), Ok(()));
        oracle.committed("g", 5, true);
        oracle.committed("g", 6, false);
        assert_eq!((oracle.fetched("g", 5), oracle.fetched("g", 6)), (Ok(()), Ok(())));
        is_found(oracle.fetched("g", 4), "is told 4");
        is_found(oracle.fetched("g", -1), "is told -1");
    }
}
