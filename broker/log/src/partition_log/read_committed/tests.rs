//! What a read_committed consumer gets from a log, after everything that may happen to one.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use kedge_protocol::batch::{BatchBuilder, BatchIter, ControlType};

use super::*;
use crate::LogConfig;
use crate::ManualClock;
use crate::files::{FileCache, OsFileSystem};
use crate::index::IndexEntry;
use crate::names::TopicPartition;
use crate::partition_log::{AppendOptions, OpenLog};
use crate::producer_state::AppendOrigin;
use crate::producer_state::transaction_marker;

/// `.` is a plain record, `7` one of producer 7 in a transaction, `7a` and `7c` its end, `|` a new segment. Every other word is an offset.
/// Aborted: 0, by 3 in the second segment, and 5, by 7. Committed: 2 and 4, by 6. Open: 8.
const STORY: &str = "7 . | 8 7a 8 | 7 8c 7a 9 .";
const COMMITTED: [i64; 3] = [1, 2, 4];

struct Bench {
    directory: tempfile::TempDir,
    log: PartitionLog,
}

impl Bench {
    fn new() -> Bench {
        let directory = tempfile::tempdir().unwrap();
        let log = open(directory.path(), false);
        Bench { directory, log }
    }

    /// A log that was led and has heard all of [`STORY`], everything replicated.
    fn leader() -> Bench {
        let bench = Bench::new();
        bench.tell(STORY);
        bench
    }

    /// One that followed such a log.
    fn follower() -> Bench {
        let (leader, bench) = (Bench::leader(), Bench::new());
        while bench.log.log_end_offset() < leader.log.log_end_offset() {
            let fetched = leader.log.read(bench.log.log_end_offset(), 1 << 20, i64::MAX, true).unwrap();
            // A fetch ends with the leader's segment.
            bench.log.roll().unwrap();
            bench.log.append_as_follower(&fetched.read_bytes().unwrap()).unwrap();
        }
        bench.log.set_high_watermark(i64::MAX);
        bench
    }

    fn tell(&self, story: &str) {
        let options = AppendOptions { leader_epoch: 0, origin: AppendOrigin::Coordinator, zstd_allowed: true };
        for word in story.split(' ') {
            if word == "|" {
                self.log.roll().unwrap();
            } else {
                self.log.append_as_leader(&batch(word), options).unwrap();
            }
        }
        self.log.set_high_watermark(i64::MAX);
    }

    fn reopen(&mut self, clean: bool) {
        if clean {
            self.log.close().unwrap();
        }
        self.log = open(self.directory.path(), clean);
        self.log.set_high_watermark(i64::MAX);
    }

    fn index(&self, base_offset: i64) -> PathBuf {
        self.directory.path().join(format!("{base_offset:020}.txnindex"))
    }

    /// Offsets of the records that a consumer delivers from `start_offset` on, with fetches of `max_bytes`. It does what Kafka's does.
    fn consume(&self, start_offset: i64, max_bytes: usize) -> Vec<i64> {
        let mut delivered = Vec::new();
        let mut position = start_offset;
        loop {
            let bound_offset = self.log.last_stable_offset();
            let (slice, mut pending) = self.log.read_committed(position, max_bytes, bound_offset, true).unwrap();
            let bytes = slice.read_bytes().unwrap();
            let mut aborting = Vec::new();
            if bytes.is_empty() {
                return delivered;
            }
            for view in BatchIter::new(&bytes).filter_map(std::result::Result::ok) {
                let header = view.header;
                position = header.next_offset();
                let begun = pending.extract_if(.., |aborted| aborted.first_offset <= header.last_offset());
                aborting.extend(begun.map(|aborted| aborted.producer_id));
                let marker = transaction_marker(&header, view.bytes);
                if marker.is_some_and(|marker| marker.control_type == ControlType::Abort) {
                    aborting.retain(|producer_id| *producer_id != header.producer_id);
                }
                let is_aborted = header.is_transactional() && aborting.contains(&header.producer_id);
                if !header.is_control() && !is_aborted {
                    delivered.push(header.base_offset);
                }
            }
        }
    }

    /// From every offset, with small fetches and large ones.
    #[track_caller]
    fn assert_consumed(&self, expected: &[i64], what: &str) {
        for start_offset in self.log.log_start_offset()..=self.log.log_end_offset() {
            let expected: Vec<i64> = expected.iter().copied().filter(|offset| *offset >= start_offset).collect();
            for max_bytes in [1, 200, 1 << 20] {
                assert_eq!(self.consume(start_offset, max_bytes), expected, "{what}, from {start_offset}");
            }
        }
    }
}

fn open(directory: &Path, clean_shutdown: bool) -> PartitionLog {
    let cache = FileCache::new(Arc::new(OsFileSystem), Arc::new(ManualClock::new(0)), 64);
    let open = OpenLog::new(cache, directory.to_path_buf(), TopicPartition::new("orders", 0));
    let config = LogConfig { index_interval_bytes: 0, ..Default::default() };
    PartitionLog::open(OpenLog { clean_shutdown, config, ..open }).unwrap().0
}

fn batch(word: &str) -> Bytes {
    if word == "." {
        let mut builder = BatchBuilder::new(0);
        builder.append(0, None, Some(b"v"), &[]);
        return builder.build();
    }
    let producer_id = word.trim_end_matches(['a', 'c']).parse().unwrap();
    let builder = BatchBuilder::new(0).producer(producer_id, 0, -1).transactional();
    let control_type = match &word[word.len() - 1..] {
        "a" => ControlType::Abort,
        "c" => ControlType::Commit,
        _ => {
            let mut builder = builder;
            builder.append(0, None, Some(b"v"), &[]);
            return builder.build();
        }
    };
    let mut builder = builder.control();
    builder.append_control(0, control_type, &[0; 6]);
    builder.build()
}

#[test]
fn only_what_was_committed_is_consumed_whoever_wrote_it_and_however_it_stopped() {
    for (who, make) in [("leader", Bench::leader as fn() -> Bench), ("follower", Bench::follower)] {
        let mut bench = make();
        assert_eq!(bench.log.last_stable_offset(), 8, "{who}");
        bench.assert_consumed(&COMMITTED, who);
        bench.reopen(true);
        bench.assert_consumed(&COMMITTED, "after a clean stop");
        // In Kafka's format: version, producer id, first and last offset, last stable offset.
        let entry = |fields: [i64; 4]| {
            fields.iter().fold(vec![0, 0], |bytes, field| [&bytes[..], &field.to_be_bytes()].concat())
        };
        let on_disk = |base_offset| std::fs::read(bench.index(base_offset)).unwrap();
        assert!(!bench.index(0).exists(), "no marker, no file");
        assert_eq!(on_disk(2), entry([7, 0, 3, 2]));
        assert_eq!(on_disk(5), entry([7, 5, 7, 8]));

        bench.reopen(false);
        bench.assert_consumed(&COMMITTED, "after a crash");
        std::fs::remove_file(bench.index(2)).unwrap();
        bench.reopen(false);
        bench.assert_consumed(&COMMITTED, "a lost index, and a crash");
        bench.reopen(true);
        assert_eq!(std::fs::read(bench.index(2)).unwrap(), entry([7, 0, 3, 2]));
        for (byte, what) in [(1, "version"), (25, "offset of the marker")] {
            let mut damaged = std::fs::read(bench.index(2)).unwrap();
            damaged[byte] ^= 1;
            std::fs::write(bench.index(2), damaged).unwrap();
            bench.log = open(bench.directory.path(), true);
            bench.log.set_high_watermark(i64::MAX);
            bench.assert_consumed(&COMMITTED, what);
        }
    }
}

#[test]
fn a_truncated_marker_leaves_its_transaction_open() {
    for (end_offset, stable, story, committed) in [
        (7, 5, "7c 9a", vec![1, 2, 4, 5]),
        (7, 5, "7a .", vec![1, 2, 4, 8]),
        (3, 0, "7c 8a", vec![0, 1]),
        (3, 0, "8c 7a", vec![1, 2]),
    ] {
        let mut bench = Bench::follower();
        bench.log.truncate_to(end_offset).unwrap();
        assert_eq!(bench.log.last_stable_offset(), stable);
        bench.tell(story);
        bench.assert_consumed(&committed, story);
        bench.reopen(true);
        bench.assert_consumed(&committed, story);
    }
}

#[test]
fn what_is_deleted_takes_its_aborted_transactions_along() {
    let bench = Bench::leader();
    bench.log.advance_log_start_offset(5).unwrap();
    assert_eq!(bench.log.apply_retention().unwrap(), 2);
    bench.assert_consumed(&[], "the last segment");
    assert!(
        !bench.index(2).exists()
            && bench.index(5).parent().unwrap().join("00000000000000000002.txnindex.deleted").exists()
    );
    // Half of an open transaction is deleted.
    bench.tell("9 | .");
    bench.log.advance_log_start_offset(10).unwrap();
    assert_eq!(bench.log.last_stable_offset(), 10, "no reader is sent to what is gone");
    bench.tell("9a .");
    bench.assert_consumed(&[11, 13], "and aborted");
    bench.log.truncate_fully_and_start_at(5).unwrap();
    bench.tell(". .");
    bench.assert_consumed(&[5, 6], "a new log at an old offset");
}

#[test]
fn a_fetch_is_told_of_what_is_near_and_no_more() {
    let mut bench = Bench::new();
    (0..1_000).for_each(|_| bench.tell("7 7a"));
    for reopened in [false, true] {
        for start_offset in [0, 1, 999, 1_000, 1_998] {
            let (_, aborted) = bench.log.read_committed(start_offset, 1_000, i64::MAX, true).unwrap();
            let first = aborted[0];
            assert_eq!((first.first_offset, first.last_offset), (start_offset & !1, start_offset | 1), "{reopened}");
            assert!(aborted.len() < 10, "{} for some ten batches", aborted.len());
        }
        bench.reopen(true);
    }
    assert_eq!(std::fs::metadata(bench.index(0)).unwrap().len(), 1_000 * EndedTransaction::SIZE_BYTES as u64);
}

const OF_CLIENT: AppendOptions = AppendOptions { leader_epoch: 0, origin: AppendOrigin::Client, zstd_allowed: true };

fn of_producer_7(sequence: i32) -> Bytes {
    let mut builder = BatchBuilder::new(0).producer(7, 0, sequence).transactional();
    builder.append(0, None, Some(&[b'x'; 500]), &[]);
    builder.build()
}

/// KAFKA-14884: the coordinator said yes, and aborted before the records were appended.
#[test]
fn a_marker_makes_a_guard_void_and_no_batch_overtakes_the_first() {
    let bench = Bench::new();
    let append = |sequence, guard| {
        let batch = of_producer_7(sequence);
        let checked = bench.log.check(&batch, OF_CLIENT.origin, true).unwrap();
        let appended = bench.log.append_checked(&checked, OF_CLIENT.leader_epoch, Some(guard));
        appended.map(|info| info.first_offset).map_err(|error| error.error_code().name())
    };
    let late = bench.log.guard((7, 0), 0, false);
    bench.tell("7a");
    let (first, second) = (bench.log.guard((7, 0), 0, false), bench.log.guard((7, 0), 1, false));
    assert_eq!(append(0, late), Err("NOT_ENOUGH_REPLICAS"));
    assert_eq!(append(1, second), Err("OUT_OF_ORDER_SEQUENCE_NUMBER"));
    assert_eq!([append(0, first), append(1, second)], [Ok(1), Ok(2)]);
    let while_open = bench.log.guard((7, 0), 2, false);
    bench.tell("7c");
    assert_eq!([append(1, while_open), append(2, while_open)], [Ok(2), Err("NOT_ENOUGH_REPLICAS")]);
}

#[test]
fn with_version_2_a_marker_ends_only_an_earlier_epoch() {
    let bench = Bench::new();
    let append = |batch: BatchBuilder, origin, guard| {
        let batch = batch.build();
        let appended = bench.log.append_checked(&bench.log.check(&batch, origin, true).unwrap(), 0, Some(guard));
        appended.map(|info| info.first_offset).map_err(|error| error.error_code().name())
    };
    let records = |epoch, sequence, guard| {
        let mut batch = BatchBuilder::new(0).producer(7, epoch, sequence).transactional();
        batch.append(1, None, Some(b"value"), &[]);
        append(batch, AppendOrigin::Client, guard)
    };
    let marker = |epoch| {
        let mut batch = BatchBuilder::new(0).producer(7, epoch, -1).transactional().control();
        batch.append_transaction_marker(1, ControlType::Abort, 0);
        append(batch, AppendOrigin::Coordinator, crate::Guard::EndsEarlierEpoch)
    };
    let guard = |epoch, sequence| bench.log.guard((7, epoch), sequence, true);
    assert_eq!(records(0, 1, guard(0, 1)), Err("OUT_OF_ORDER_SEQUENCE_NUMBER"));
    assert_eq!(records(0, 0, guard(0, 0)), Ok(0));

    // The next transaction's batch arrives before the marker, and waits for the coordinator.
    let early = guard(1, 0);
    assert_ne!(early, crate::Guard::Open);
    assert_eq!([marker(1), marker(1), records(1, 0, early)], [Ok(1), Ok(2), Ok(3)]);
    assert_eq!([marker(1), marker(2)], [Err("INVALID_PRODUCER_EPOCH"), Ok(4)]);
    assert_eq!(records(1, 1, guard(1, 1)), Err("INVALID_PRODUCER_EPOCH"));
}

#[test]
fn a_topic_with_a_codec_stores_records_in_it_and_markers_plain() {
    use kedge_protocol::batch::{Compression, decompress};
    let (bench, sent) = (Bench::new(), of_producer_7(0));
    bench.log.set_config(LogConfig { compression: Some(Compression::Zstd), ..LogConfig::default() });
    bench.log.append_as_leader(&sent, OF_CLIENT).unwrap();
    bench.tell("7c");
    let stored = bench.log.read(0, 1 << 20, i64::MAX, true).unwrap().read_bytes().unwrap();
    let batches: Vec<_> = BatchIter::new(&stored).map(|batch| batch.unwrap()).collect();
    assert_eq!([0, 1].map(|index| batches[index].header.compression()), [Compression::Zstd, Compression::None]);
    batches[0].validate_crc().unwrap();
    assert_eq!(decompress(Compression::Zstd, batches[0].body(), 1 << 20).unwrap(), sent[61..]);
    assert!(bench.log.append_as_leader(&sent, OF_CLIENT).unwrap().is_duplicate);

    // What fits packed need not fit unpacked.
    let packed = kedge_protocol::batch::recompress(&of_producer_7(1), Compression::Gzip, 0).unwrap();
    bench.log.set_config(LogConfig {
        compression: Some(Compression::None),
        max_message_bytes: 200,
        ..LogConfig::default()
    });
    let refused = bench.log.append_as_leader(&packed.into(), OF_CLIENT).unwrap_err();
    assert_eq!(refused.error_code().name(), "MESSAGE_TOO_LARGE");
}

#[test]
fn an_abort_is_found_behind_segments_that_are_known_to_have_none() {
    let bench = Bench::new();
    bench.tell("7 | . | . | 7a | . | . | .");
    bench.assert_consumed(&[1, 2, 4, 5, 6], "as written");

    let segment = bench.log.segments()[3].clone();
    let aborted = segment.transaction_index.entries().unwrap();
    segment.replace_aborted(Vec::new()).unwrap();
    bench.log.read_committed(0, 1, 7, true).unwrap();
    segment.replace_aborted(aborted).unwrap();
    bench.assert_consumed(&[1, 2, 4, 5, 6], "after a repair of the index");
}
