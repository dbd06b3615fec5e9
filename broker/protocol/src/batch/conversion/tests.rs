//! Old messages as Kafka wrote them, there and back, and damaged.

use proptest::prelude::*;

use super::*;
use crate::batch::{ControlType, recompress};

const LIMIT_BYTES: usize = 1 << 20;
const CODECS: [Compression; 4] = [Compression::None, Compression::Gzip, Compression::Snappy, Compression::Lz4];

/// By Kafka's `MemoryRecords`: two records in each format, plain and in gzip.
const WRITTEN_BY_KAFKA: [(i8, &str); 4] = [
    (
        0,
        "0000000000000000000000109c3f52cd0000000000016b000000016100000000000000010000000fc8d66b880000ffffffff0000000162",
    ),
    (
        0,
        "000000000000000100000042baaacfcc0001ffffffff000000341f8b08000000000000ff636080038139f64167c12cc66c10910815670462fe\
         13d7b23b1818fe030148240900b457745337000000",
    ),
    (
        1,
        "0000000000000000000000189f160bec010000000145f680b000000000016b0000000161000000000000000100000017b8af2d340100000001\
         45f680b001ffffffff0000000162",
    ),
    (
        1,
        "000000000000000100000052be882a3e010100000145f680b001ffffffff0000003c1f8b08000000000000ff6360800389f962dc6f18810c46\
         d76f0d1b40228cd92022112a0f9212dfb15ed704ae86f13f10803849005e41644b47000000",
    ),
];

/// Offset, timestamp, key and value.
type Seen = (i64, i64, Option<Vec<u8>>, Option<Vec<u8>>);

fn seen(batches: &[u8]) -> Result<Vec<Seen>, BatchError> {
    let mut seen = Vec::new();
    for batch in BatchIter::of_any_format(batches) {
        let batch = batch?;
        batch.validate_crc()?;
        for record in batch.unpack(LIMIT_BYTES)?.records() {
            let it = record?;
            seen.push((it.record_offset, it.timestamp_ms, it.key.map(Vec::from), it.value.map(Vec::from)));
        }
    }
    Ok(seen)
}

fn down(batch: &[u8], magic: i8, from_offset: i64) -> Result<Vec<u8>, BatchError> {
    let mut out = Vec::new();
    for batch in BatchIter::of_any_format(batch) {
        down_convert(&batch?, (magic, from_offset), &mut out)?;
    }
    Ok(out)
}

fn batch_of(records: &[Seen], compression: Compression) -> Vec<u8> {
    let mut batch = BatchBuilder::new(records[0].0);
    for (offset, timestamp_ms, key, value) in records {
        let delta = (offset - records[0].0) as i32;
        batch.append_at(delta, *timestamp_ms, key.as_deref(), value.as_deref(), &[("left", Some(b"out"))]);
    }
    recompress(&batch.build(), compression, LIMIT_BYTES).unwrap()
}

#[test]
fn what_kafka_wrote_is_read_and_written_alike() {
    for (magic, hex) in WRITTEN_BY_KAFKA {
        let bytes: Vec<u8> =
            (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect();
        let time = |offset: i64| if magic == 0 { -1 } else { 1_400_000_000_000 + offset };
        let records = [(0, time(0), Some(b"k".to_vec()), Some(b"a".to_vec())), (1, time(1), None, Some(b"b".to_vec()))];
        assert_eq!(seen(&bytes).unwrap(), records);
        let batch = up_convert(&bytes, LIMIT_BYTES).unwrap();
        assert_eq!(seen(&batch).unwrap(), records);
        let as_by_pykafka = [&(-1_i64).to_be_bytes(), &bytes[8..]].concat();
        assert_eq!(up_convert(&as_by_pykafka, LIMIT_BYTES).unwrap(), batch);
        assert_eq!(down(&bytes, 1, 0).unwrap(), bytes, "what is old enough is not touched");
        if BatchHeader::parse(&batch).unwrap().compression() == Compression::None {
            assert_eq!(down(&batch, magic, 0).unwrap(), bytes);
        }
    }
}

#[test]
fn lz4_in_format_v0_has_the_wrong_checksum_that_its_readers_want() {
    let batch = batch_of(&[(0, 0, None, None)], Compression::Lz4);
    let frame_header = |magic| down(&batch, magic, 0).unwrap()[key_at(magic) + 8..][..7].to_vec();
    assert_eq!(frame_header(0), [0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x1a]);
    assert_eq!(frame_header(1), [0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82]);
}

#[test]
fn what_has_no_old_form() {
    let mut marker = BatchBuilder::new(0).producer(1, 0, -1).transactional().control();
    marker.append_control(0, ControlType::Commit, &[0; 6]);
    assert_eq!(down(&marker.build(), 1, 0), Ok(Vec::new()));
    let zstd = batch_of(&[(0, 0, None, None)], Compression::Zstd);
    assert_eq!(down(&zstd, 1, 0), Err(BatchError::Compressed(Compression::Zstd)));
}

#[test]
fn the_time_of_the_append_is_that_of_every_message() {
    let mut batch = BatchBuilder::new(4).timestamp_type(TimestampType::LogAppendTime);
    [7, 9].into_iter().for_each(|timestamp_ms| batch.append(timestamp_ms, None, None, &[]));
    let old = down(&recompress(&batch.build(), Compression::Gzip, LIMIT_BYTES).unwrap(), 1, 0).unwrap();
    assert_eq!(BatchHeader::parse_any(&old).unwrap().timestamp_type(), TimestampType::LogAppendTime);
    assert_eq!(seen(&old).unwrap(), [(4, 9, None, None), (5, 9, None, None)]);
}

#[test]
fn all_that_a_producer_sends_counts_towards_the_limit() {
    let one = down(&batch_of(&[(0, 0, None, Some(vec![0; LIMIT_BYTES / 3]))], Compression::Gzip), 1, 0).unwrap();
    assert!(up_convert(&one.repeat(2), LIMIT_BYTES).is_ok());
    assert!(matches!(up_convert(&one.repeat(3), LIMIT_BYTES), Err(BatchError::DecompressedTooLarge { .. })));
}

fn records() -> impl Strategy<Value = Vec<Seen>> {
    let bytes = || proptest::option::of(proptest::collection::vec(any::<u8>(), 0..20));
    proptest::collection::vec((1..5_i64, 0..1_000_i64, bytes(), bytes()), 1..10).prop_map(|mut records| {
        (1..records.len()).for_each(|index| records[index].0 += records[index - 1].0);
        records
    })
}

proptest! {
    #[test]
    fn records_keep_offsets_and_timestamps(records in records(), codec in 0..4_usize, magic in 0..2_i8, from in 0..9_i64) {
        let old = down(&batch_of(&records, CODECS[codec]), magic, from).unwrap();
        let mut wanted: Vec<Seen> = records.into_iter().filter(|record| record.0 >= from).collect();
        wanted.iter_mut().filter(|_| magic == 0).for_each(|record| record.1 = NO_TIMESTAMP);
        prop_assert_eq!(&seen(&old).unwrap(), &wanted);
        wanted.iter_mut().zip(0..).for_each(|(record, offset)| record.0 = offset);
        prop_assert_eq!(up_convert(&old, LIMIT_BYTES).and_then(|batch| seen(&batch)).unwrap_or_default(), wanted);
    }

    /// Also where the CRC is that of the damage.
    #[test]
    fn damage_is_an_error_at_worst(records in records(), codec in 0..4_usize, magic in 0..2_i8, at in 0..60_usize, byte: u8) {
        let mut plain = down(&batch_of(&records, Compression::None), magic, 0).unwrap();
        let at = at % plain.len();
        plain[at] = byte;
        let mut wrapped = Vec::new();
        put_message(&mut wrapped, 50, (magic, CODECS[codec] as u8), 0, [None, Some(&compress(CODECS[codec], &plain))]);
        for old in [plain, wrapped] {
            let _ = (seen(&old), up_convert(&old, LIMIT_BYTES), down(&old, 0, 0));
        }
    }
}
