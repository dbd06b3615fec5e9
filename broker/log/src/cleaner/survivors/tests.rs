//! What is left of one batch, case by case.

use kedge_protocol::batch::{BatchBuilder, BatchIter, Compression, recompress};

use super::*;

const NOW_MS: i64 = 10_000;
const DELETE_RETENTION_MS: i64 = 100;

type Key = fn(&[u8]) -> KeyHash;

/// A cleaning of offsets 0 to 99 in which `newest` is known of keys of one letter.
fn survivors(newest: &[(&str, i64)]) -> Survivors<Key> {
    let hash: Key = |key| [u64::from(key[0]), 0];
    let mut map = OffsetMap::new(1_000, 0.9);
    for (key, record_offset) in newest {
        assert!(map.insert(hash(key.as_bytes()), *record_offset));
    }
    Survivors::new(Knowledge {
        newest: map,
        hash,
        mapped_to: 100,
        end_offset: 100,
        aborted: AbortedTransactions::default(),
        last_of_producers: BTreeMap::new(),
        now_ms: NOW_MS,
        delete_retention_ms: DELETE_RETENTION_MS,
    })
}

/// Records of one letter as key and value; `-` for no value, and for no key.
fn batch(base_offset: i64, records: &[(&'static str, &'static str)]) -> BatchBuilder {
    let mut builder = BatchBuilder::new(base_offset);
    for (key, value) in records {
        let field = |text: &'static str| (text != "-").then_some(text.as_bytes());
        builder.append(5, field(key), field(value), &[]);
    }
    builder
}

fn view(bytes: &[u8]) -> BatchView<'_> {
    BatchIter::new(bytes).next().unwrap().unwrap()
}

/// Offsets left, and the delete horizon; None if the batch is gone.
fn judge(survivors: &mut Survivors<Key>, bytes: &[u8]) -> Option<(Vec<i64>, Option<i64>)> {
    let rewritten = match survivors.judge(&view(bytes)).unwrap() {
        Survivor::Gone => return None,
        Survivor::Whole => bytes.to_vec(),
        Survivor::Rewritten(rewritten) => rewritten,
    };
    let left = view(&rewritten);
    let offsets = left.records().unwrap().map(|record| record.unwrap().record_offset).collect();
    Some((offsets, left.header.delete_horizon_ms()))
}

#[test]
fn the_newest_record_of_a_key_stays() {
    let mut survivors = survivors(&[("a", 3), ("b", 12)]);
    let bytes = batch(1, &[("a", "1"), ("b", "2"), ("a", "3"), ("c", "4"), ("-", "5")]).build();
    assert_eq!(judge(&mut survivors, &bytes), Some((vec![3, 4], None)), "c has not been written since");
    assert_eq!(judge(&mut survivors, &batch(6, &[("b", "1"), ("b", "2")]).build()), None);
    let whole = batch(12, &[("b", "1"), ("c", "2")]).build();
    assert_eq!(survivors.judge(&view(&whole)).unwrap(), Survivor::Whole);
    survivors.known.mapped_to = 13;
    assert_eq!(judge(&mut survivors, &batch(12, &[("b", "1"), ("b", "-")]).build()), Some((vec![12, 13], None)));
}

#[test]
fn a_tombstone_goes_when_its_time_has_come() {
    let mut survivors = survivors(&[("a", 1)]);
    let bytes = batch(0, &[("b", "1"), ("a", "-")]).build();
    let Survivor::Rewritten(stamped) = survivors.judge(&view(&bytes)).unwrap() else { panic!("it gets a horizon") };
    let horizon_ms = NOW_MS + DELETE_RETENTION_MS;
    assert_eq!(view(&stamped).header.delete_horizon_ms(), Some(horizon_ms));
    survivors.known.now_ms = horizon_ms - 1;
    assert_eq!(survivors.judge(&view(&stamped)).unwrap(), Survivor::Whole);
    survivors.known.now_ms = horizon_ms;
    assert_eq!(judge(&mut survivors, &stamped), Some((vec![0], Some(horizon_ms))));
}

#[test]
fn batches_stay_empty_for_their_producers_and_for_the_end_of_the_log() {
    let mut survivors = survivors(&[("a", 99)]);
    survivors.known.last_of_producers = [(7, LastOfProducer { data_offset: Some(11), producer_epoch: 0 })].into();
    let of_producer = |base_offset| batch(base_offset, &[("a", "1"), ("a", "2")]).producer(7, 0, 0).build();
    assert_eq!(judge(&mut survivors, &of_producer(8)), None);
    let Survivor::Rewritten(empty) = survivors.judge(&view(&of_producer(10))).unwrap() else { panic!("it is kept") };
    let header = view(&empty).header;
    assert_eq!((header.records_count, header.last_offset(), header.last_sequence()), (0, 11, 1));
    assert_eq!(survivors.judge(&view(&empty)).unwrap(), Survivor::Whole, "and the next time");
    survivors.known.last_of_producers.clear();
    assert_eq!(judge(&mut survivors, &empty), None, "the producer has gone on, or is forgotten");
    survivors.known.end_offset = 12;
    assert_eq!(judge(&mut survivors, &empty), Some((vec![], None)));
}

#[test]
fn aborted_records_go_at_once_and_markers_after_their_transactions() {
    let marker = |base_offset, producer_id, control_type| {
        let mut builder = BatchBuilder::new(base_offset).producer(producer_id, 0, -1).transactional().control();
        builder.append_control(5, control_type, &[0; 6]);
        builder.build()
    };
    let data = |base_offset, producer_id| {
        batch(base_offset, &[("a", "1")]).producer(producer_id, 0, 0).transactional().build()
    };
    let log = [
        data(0, 1),
        data(1, 2),
        marker(2, 1, ControlType::Abort),
        data(3, 1),
        marker(4, 2, ControlType::Commit),
        marker(5, 1, ControlType::Commit),
    ];
    let mut survivors = survivors(&[]);
    for bytes in &log {
        let batch = view(bytes);
        survivors.known.aborted.note(&batch.header, control_type(&batch));
    }
    assert!(survivors.known.aborted.are_decided_below(6));
    let left: Vec<_> = log.iter().map(|bytes| judge(&mut survivors, bytes).map(|(offsets, _)| offsets)).collect();
    assert_eq!(left, [None, Some(vec![1]), Some(vec![2]), Some(vec![3]), Some(vec![4]), Some(vec![5])]);
    let aborted = EndedTransaction { producer_id: 1, first_offset: 0, last_offset: 2, last_stable_offset: 1 };
    assert_eq!(survivors.take_aborted(), [aborted]);

    // Next time the aborted batch is gone: its marker may go, but not yet.
    let Survivor::Rewritten(stamped) = survivors.judge(&view(&log[2])).unwrap() else { panic!("it gets a horizon") };
    assert_eq!(judge(&mut survivors, &stamped), Some((vec![2], Some(NOW_MS + DELETE_RETENTION_MS))));
    survivors.known.now_ms += DELETE_RETENTION_MS;
    assert_eq!(judge(&mut survivors, &stamped), None);
    assert_eq!(survivors.take_aborted(), []);
}

#[test]
fn a_batch_that_is_too_large_to_keep_decompressed_is_cleaned_like_any_other() {
    let value = vec![7; 1 << 20];
    let mut builder = BatchBuilder::new(0);
    b"aabcdefghi".iter().for_each(|key| builder.append(5, Some(&[*key]), Some(&value), &[]));
    let plain = builder.build();
    for codec in [Compression::Snappy, Compression::Lz4, Compression::Zstd] {
        let bytes = recompress(&plain, codec, 0).unwrap();
        let judged = survivors(&[("a", 1), ("e", 50)]).judge(&view(&bytes)).unwrap();
        let Survivor::Rewritten(rewritten) = judged else { panic!("two records go") };
        let left = view(&rewritten).unpack(plain.len()).unwrap();
        let left: Vec<_> = left.records().map(Result::unwrap).collect();
        assert_eq!(left.iter().map(|record| record.record_offset).collect::<Vec<_>>(), [1, 2, 3, 4, 6, 7, 8, 9]);
        assert!(left.iter().all(|record| record.value == Some(&value[..])), "{codec}");
    }
}
