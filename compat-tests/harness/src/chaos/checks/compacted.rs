//! Compares the replicas of a compacted partition. Their bytes can differ, because each one rolls and compacts its segments by itself.

use std::collections::BTreeMap;

use kedge_protocol::batch::{BatchIter, RecordView};

use super::Anomaly;

/// A record, with the fields of its batch that compaction keeps.
#[derive(PartialEq, Eq)]
struct Record<'a> {
    view: RecordView<'a>,
    leader_epoch: i32,
    producer_id: i64,
    producer_epoch: i16,
    base_sequence: i32,
    is_transactional: bool,
    is_control: bool,
}

#[derive(Default)]
struct Replica<'a> {
    records: BTreeMap<i64, Record<'a>>,
    end_offset: i64,
}

/// The logs, by broker, are intact, end at the same offset, and have the same record wherever two have one. A record may be missing
/// only if a later one has its key.
///
/// Compaction also removes old tombstones and what is left of transactions. That is no excuse here: a run is shorter than
/// `delete.retention.ms`, and writes no transaction to a compacted topic.
pub fn equal_compacted_replicas(partition: &str, logs: &BTreeMap<i32, Vec<u8>>) -> Option<Anomaly> {
    compare(logs).err().map(|how| Anomaly::CompactedReplicasDiffer(partition.to_owned(), how))
}

fn compare(logs: &BTreeMap<i32, Vec<u8>>) -> Result<(), String> {
    let mut replicas = BTreeMap::new();
    for (id, log) in logs {
        replicas.insert(*id, read(log).map_err(|why| format!("the log of broker {id} is damaged: {why}"))?);
    }
    let ends: BTreeMap<i32, i64> = replicas.iter().map(|(id, replica)| (*id, replica.end_offset)).collect();
    if ends.values().min() != ends.values().max() {
        return Err(format!("the brokers' logs end at {ends:?}"));
    }
    for (id, replica) in &replicas {
        let newest: BTreeMap<&[u8], i64> =
            replica.records.iter().filter_map(|(offset, record)| Some((record.compaction_key()?, *offset))).collect();
        for (other_id, other) in replicas.iter().filter(|(other_id, _)| *other_id != id) {
            for (offset, record) in &other.records {
                match replica.records.get(offset) {
                    Some(own) if own == record => {}
                    Some(_) => return Err(format!("brokers {id} and {other_id} disagree about offset {offset}")),
                    None if record.compaction_key().and_then(|key| newest.get(key)) > Some(offset) => {}
                    None => return Err(format!("broker {id} lacks offset {offset}, which broker {other_id} has")),
                }
            }
        }
    }
    Ok(())
}

impl Record<'_> {
    fn compaction_key(&self) -> Option<&[u8]> {
        self.view.key.filter(|_| !self.is_transactional && !self.is_control)
    }
}

fn read(log: &[u8]) -> Result<Replica<'_>, Box<dyn std::error::Error>> {
    let mut replica = Replica::default();
    for batch in BatchIter::new(log) {
        let batch = batch?;
        batch.validate_crc()?;
        let header = batch.header;
        if header.base_offset < replica.end_offset {
            return Err(format!("offset {} is out of order", header.base_offset).into());
        }
        replica.end_offset = header.next_offset();
        for view in batch.records()? {
            let record = Record {
                view: view?,
                leader_epoch: header.partition_leader_epoch,
                producer_id: header.producer_id,
                producer_epoch: header.producer_epoch,
                base_sequence: header.base_sequence,
                is_transactional: header.is_transactional(),
                is_control: header.is_control(),
            };
            replica.records.insert(record.view.record_offset, record);
        }
    }
    Ok(replica)
}

#[cfg(test)]
mod tests {
    use kedge_protocol::batch::BatchBuilder;

    use super::*;

    /// By offset. Compaction may remove the first two.
    const RECORDS: [(&str, Option<&str>); 6] =
        [("a", Some("1")), ("b", Some("1")), ("c", Some("1")), ("a", Some("2")), ("b", None), ("d", Some("1"))];

    fn batch(offset: usize, epoch: i32, value: Option<&str>) -> Vec<u8> {
        let mut builder = BatchBuilder::new(offset as i64).partition_leader_epoch(epoch);
        builder.append(1, Some(RECORDS[offset].0.as_bytes()), value.map(str::as_bytes), &[]);
        builder.build().to_vec()
    }

    fn log(offsets: impl IntoIterator<Item = usize>) -> Vec<u8> {
        offsets.into_iter().flat_map(|offset| batch(offset, 0, RECORDS[offset].1)).collect()
    }

    fn check(third: Vec<u8>) -> Result<(), String> {
        compare(&[(1, log(0..6)), (2, log(1..6)), (3, third)].into())
    }

    #[test]
    fn only_records_that_a_later_one_replaces_may_be_missing() {
        for missing in 0..1 << RECORDS.len() {
            let kept = (0..RECORDS.len()).filter(|offset| missing & (1 << offset) == 0);
            assert_eq!(check(log(kept)).is_ok(), missing <= 0b11, "{missing:06b}");
        }
        assert_eq!(check(log(3..6)).unwrap_err(), "broker 3 lacks offset 2, which broker 1 has");
        assert_eq!(check(log(0..5)).unwrap_err(), "the brokers' logs end at {1: 6, 2: 6, 3: 5}");
    }

    #[test]
    fn another_value_or_epoch_is_found_even_in_a_replaced_record() {
        for first in [batch(0, 0, Some("9")), batch(0, 8, Some("1"))] {
            assert_eq!(check([first, log(1..6)].concat()).unwrap_err(), "brokers 1 and 3 disagree about offset 0");
        }
    }

    #[test]
    fn a_changed_byte_or_a_repeated_batch_is_found() {
        for position in 0..log(0..6).len() {
            let mut damaged = log(0..6);
            damaged[position] ^= 1;
            assert!(check(damaged).is_err(), "byte {position}");
        }
        assert!(check(log([2, 2, 3, 4, 5])).is_err());
    }
}
