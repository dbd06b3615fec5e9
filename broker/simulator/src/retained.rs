//! Which acknowledged records each topic still has to hold, by its own retention and compaction configs. Pure.

use std::collections::BTreeMap;

use kedge_metadata_state::TopicId;

/// What a topic's configs allow to be removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Policy {
    /// A record for whose key there is a later one.
    pub(crate) is_compacted: bool,
    /// A record that is older than this.
    pub(crate) retention_ms: Option<i64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) key: String,
    pub(crate) value: String,
    pub(crate) timestamp_ms: i64,
}

/// By offset.
pub(crate) type Records = BTreeMap<i64, Record>;

/// The topics that nobody has asked to delete. Each has one partition.
pub(crate) type Retained = BTreeMap<TopicId, RetainedTopic>;

#[derive(Debug)]
pub(crate) struct RetainedTopic {
    pub(crate) name: &'static str,
    pub(crate) policy: Policy,
    acknowledged: Records,
    /// The highest offset of each key that is known to be committed.
    latest: BTreeMap<String, i64>,
}

/// Why a replica may lack a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Removal {
    Expired,
    Compacted,
}

impl RetainedTopic {
    pub(crate) fn new(name: &'static str, policy: Policy) -> RetainedTopic {
        RetainedTopic { name, policy, acknowledged: Records::new(), latest: BTreeMap::new() }
    }

    /// A producer was told the offset of a record under acks=all.
    pub(crate) fn acknowledged(&mut self, offset: i64, record: Record) -> Result<(), String> {
        self.committed(offset, &record);
        match self.acknowledged.insert(offset, record) {
            Some(before) => Err(format!("{} acknowledged offset {offset} for {} and again", self.name, before.value)),
            None => Ok(()),
        }
    }

    /// A replica has a record below its high watermark. It replaces earlier ones even if its acknowledgement was lost.
    pub(crate) fn committed(&mut self, offset: i64, record: &Record) {
        let latest = self.latest.entry(record.key.clone()).or_insert(offset);
        *latest = offset.max(*latest);
    }

    /// Checks what a replica holds below `end_offset`. Returns why the last of the records that it lacks may be gone.
    pub(crate) fn check(&self, held: &Records, end_offset: i64, now_ms: i64) -> Result<Option<Removal>, String> {
        let RetainedTopic { name, policy, .. } = self;
        let mut removal = None;
        for (offset, record) in self.acknowledged.range(..end_offset) {
            let age_ms = now_ms - record.timestamp_ms;
            match held.get(offset) {
                Some(found) if found == record => {}
                Some(found) => return Err(format!("offset {offset} of {name} held {record:?} and holds {found:?}")),
                None if policy.is_compacted && self.latest[&record.key] > *offset => removal = Some(Removal::Compacted),
                None if policy.retention_ms.is_some_and(|limit_ms| age_ms > limit_ms) => {
                    removal = Some(Removal::Expired)
                }
                None => {
                    return Err(format!(
                        "{} at offset {offset} of {name} was removed at an age of {age_ms} ms against its configs, {policy:?}",
                        record.value
                    ));
                }
            }
        }
        Ok(removal)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks a replica of a topic with the keys a, b, a, written at time 0.
    fn check(
        is_compacted: bool,
        retention_ms: Option<i64>,
        held: &[i64],
        now_ms: i64,
    ) -> Result<Option<Removal>, String> {
        let mut topic = RetainedTopic::new("t", Policy { is_compacted, retention_ms });
        let mut records = Records::new();
        for (offset, key) in (0..).zip(["a", "b", "a"]) {
            let record = Record { key: key.to_owned(), value: offset.to_string(), timestamp_ms: 0 };
            topic.acknowledged(offset, record.clone()).unwrap();
            records.insert(offset, record);
        }
        records.retain(|offset, _| held.contains(offset));
        topic.check(&records, 3, now_ms)
    }

    #[test]
    fn compaction_may_remove_only_a_record_with_a_successor() {
        assert_eq!(check(true, None, &[1, 2], 0), Ok(Some(Removal::Compacted)));
        assert!(check(true, None, &[2], i64::MAX).unwrap_err().contains("offset 1"));
        assert!(check(false, None, &[1, 2], 0).unwrap_err().contains("offset 0"));
    }

    #[test]
    fn retention_may_remove_only_an_old_record() {
        assert_eq!(check(false, Some(100), &[0, 1, 2], 101), Ok(None));
        assert_eq!(check(false, Some(100), &[], 101), Ok(Some(Removal::Expired)));
        assert!(check(false, Some(100), &[1, 2], 100).unwrap_err().contains("against its configs"));
    }
}
