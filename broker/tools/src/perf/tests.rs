//! The parts of the load tools that need no broker.

use std::{collections::VecDeque, time::Duration};

use kedge_client::{
    key_values::KeyValues,
    producer::{
        accumulator::{Accumulator, Batch, Record},
        settings::{ProducerSettings, ignored_keys},
    },
};
use kedge_protocol::batch::{BatchHeader, Compression, validate_crc};

use super::{
    consumer_test::Progress,
    date_format::to_strftime,
    payloads::{Payloads, split},
    producer_test::ProducerPerfTestArgs,
    statistics::Statistics,
};
use crate::{answers, client_properties, parsed};

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

fn values(properties: &str) -> KeyValues {
    client_properties::read(None, &properties.split_whitespace().map(str::to_owned).collect::<Vec<_>>()).unwrap()
}

fn accumulator(properties: &str, partitions: usize) -> Accumulator {
    Accumulator::new(ProducerSettings::of(&values(properties), None).unwrap(), Some((7, 0)), partitions)
}

/// Partition, base sequence and number of records.
fn described(batches: &[Batch]) -> Vec<(usize, i32, usize)> {
    let sequence = |batch: &Batch| BatchHeader::parse(&batch.bytes).unwrap().base_sequence;
    batches.iter().map(|batch| (batch.partition, sequence(batch), batch.records.len())).collect()
}

#[test]
fn producer_properties_mean_what_they_mean_in_kafka() {
    let lines = [
        "",
        "acks=1",
        "max.in.flight.requests.per.connection=50",
        "acks=1 enable.idempotence=true",
        "max.in.flight.requests.per.connection=6 enable.idempotence=true",
        "max.in.flight.requests.per.connection=0",
        "acks=1 --transaction-duration-ms 100",
        "acks=2",
        "compression.type=brotli",
        "linger.ms=soon",
        "max.request.size=99",
        "ssl.key.password=two words",
    ];
    let settings = |line: &str| {
        let line = format!(
            "--topic t --num-records 1 --throughput -1 --record-size 100 --producer-props bootstrap.servers=h:1 {line}"
        );
        let (_, settings) = parsed::<ProducerPerfTestArgs>("producer-perf-test", &line).settings()?;
        Ok((settings.acks, settings.is_idempotent, settings.in_flight_max))
    };
    insta::assert_snapshot!(answers(&lines, settings));
    assert_eq!(ignored_keys(&values("acks=1 sasl.mechanism=PLAIN send.buffer.bytes=1")), ["send.buffer.bytes"]);
}

#[test]
fn a_batch_waits_until_it_is_full_or_has_lingered() {
    let mut accumulator = accumulator("batch.size=500 linger.ms=5", 2);
    let mut partitions = VecDeque::from([0, 1]);
    assert_eq!(accumulator.ready_at(&partitions), None);
    accumulator.append(Record::of(&[0; 100]), ms(10), 0);
    assert_eq!(accumulator.ready_at(&partitions), Some(ms(15)));
    let placed: Vec<usize> = (0..5).map(|_| accumulator.append(Record::of(&[0; 100]), ms(11), 0)).collect();
    assert_eq!(placed, [0, 0, 1, 1, 1]);
    assert_eq!(accumulator.ready_at(&partitions), Some(Duration::ZERO));
    let batches = accumulator.drain(&mut partitions);
    assert_eq!(described(&batches), [(0, 0, 3), (1, 0, 3)]);
    assert!(batches.iter().all(|batch| batch.bytes.len() <= 500));
}

#[test]
fn failed_batches_are_sent_again_in_their_order_and_hold_their_memory() {
    let mut accumulator = accumulator("batch.size=0 buffer.memory=300 compression.type=lz4", 1);
    let mut partitions = VecDeque::from([0]);
    while accumulator.has_room() {
        accumulator.append(Record::of(&[0; 100]), ms(0), 0);
    }
    let mut failed: Vec<Batch> = (0..2).flat_map(|_| accumulator.drain(&mut partitions)).collect();
    failed.reverse();
    accumulator.retry(failed);
    assert!(!accumulator.has_room());
    let batches: Vec<Batch> = (0..9).flat_map(|_| accumulator.drain(&mut partitions)).collect();
    assert_eq!(described(&batches), [(0, 0, 1), (0, 1, 1), (0, 2, 1)]);
    assert_eq!(BatchHeader::parse(&batches[0].bytes).unwrap().compression(), Compression::Lz4);
    batches.iter().for_each(|batch| accumulator.acknowledged(batch));
    assert!(accumulator.is_empty());
}

#[test]
fn batches_end_at_their_size_and_a_key_keeps_its_partition_and_order() {
    let mut accumulator = accumulator("batch.size=250", 7);
    for size in [10, 20, 30, 1_000, 1] {
        accumulator.append(Record { key: Some(b"21"), ..Record::of(&vec![0; size]) }, ms(0), 0);
    }
    let mut partitions: VecDeque<usize> = (0..7).collect();
    let batches: Vec<Batch> = (0..9).flat_map(|_| accumulator.drain(&mut partitions)).collect();
    // Java's murmur2 of this key is -973,932,308.
    assert_eq!(described(&batches), [(3, 0, 3), (3, 3, 1), (3, 4, 1)]);
}

#[test]
fn a_batch_that_is_given_up_leaves_no_gap_in_its_partition_and_changes_no_other() {
    let mut accumulator = accumulator("batch.size=0", 2);
    let mut partitions = VecDeque::from([0, 1]);
    (0..4).for_each(|_| _ = accumulator.append(Record::of(&[0; 100]), ms(0), 0));
    let mut first = accumulator.drain(&mut partitions);
    accumulator.acknowledged(&first.pop().unwrap());
    accumulator.give_up(0, &first).unwrap();
    accumulator.append(Record::of(&[0; 100]), ms(0), 0);
    let rest: Vec<Batch> = (0..9).flat_map(|_| accumulator.drain(&mut partitions)).collect();
    assert_eq!(described(&rest), [(0, 0, 1), (1, 1, 1), (0, 1, 1)]);
    let epochs: Vec<i16> = rest.iter().map(|batch| validate_crc(&batch.bytes).unwrap().producer_epoch).collect();
    assert_eq!(epochs, [1, 0, 1]);
    rest.iter().for_each(|batch| accumulator.acknowledged(batch));
    assert!(accumulator.is_empty());
}

#[test]
fn records_without_a_key_avoid_offline_partitions_while_there_are_others() {
    let mut accumulator = accumulator("batch.size=0", 3);
    for (offline, expected) in [(vec![0, 1], [2, 2, 2]), (vec![1], [0, 2, 0]), (vec![0, 1, 2], [0, 1, 2])] {
        accumulator.avoid(&offline.into());
        accumulator.stick_to(0);
        assert_eq!([(); 3].map(|()| accumulator.append(Record::of(b"v"), ms(0), 0)), expected);
    }
}

#[test]
fn partitions_that_do_not_fit_into_a_request_come_first_in_the_next() {
    let mut accumulator = accumulator("batch.size=0 max.request.size=400", 3);
    let mut partitions = VecDeque::from([0, 1, 2]);
    (0..6).for_each(|_| _ = accumulator.append(Record::of(&[0; 100]), ms(0), 0));
    let requests = [(); 3].map(|()| described(&accumulator.drain(&mut partitions)));
    assert_eq!(requests, [[(0, 0, 1), (1, 0, 1)], [(2, 0, 1), (0, 1, 1)], [(1, 1, 1), (2, 1, 1)]]);
}

#[test]
fn payloads_are_those_of_apaches_tool() {
    let mut letters = Payloads::letters(10_001);
    let first = letters.next().to_vec();
    assert_eq!(first.iter().copied().collect::<std::collections::BTreeSet<u8>>(), (b'A'..=b'Z').collect());
    assert!(first.len() == 10_001 && first != letters.next());
    let mut numbers = Payloads::numbers();
    assert_eq!([(); 2].map(|()| numbers.next().to_vec()), [b"0", b"1"]);
    assert_eq!(split("a\r\n\nb\n\n", r"\n").unwrap(), ["a", "", "b"]);
    assert_eq!(split("a;b,c", "[;,]").unwrap(), ["a", "b", "c"]);
    assert!(split("a", "(").is_err());
}

#[test]
fn the_producers_lines_are_those_of_apaches_tool() {
    let mut statistics = Statistics::default();
    (1..=1_000).for_each(|latency_ms| statistics.add(ms(latency_ms), 1 << 20));
    assert_eq!(statistics.progress(ms(4_999)), None);
    assert_eq!(
        statistics.progress(ms(5_000)).unwrap(),
        "1000 records sent, 200.0 records/sec (200.00 MB/sec), 500.5 ms avg latency, 1000.0 ms max latency."
    );
    assert_eq!(statistics.progress(ms(10_000)), None, "nothing was acknowledged");
    assert_eq!(
        statistics.total(ms(8_000)),
        "1000 records sent, 125.000000 records/sec (125.00 MB/sec), 500.50 ms avg latency, 1000.00 ms max latency, \
         501 ms 50th, 951 ms 95th, 991 ms 99th, 1000 ms 99.9th."
    );
}

#[test]
fn the_consumers_rates_are_those_of_the_interval_and_its_amounts_are_totals() {
    let before = Progress { elapsed: ms(1_000), rebalancing: ms(100), size_bytes: 1 << 20, count: 10 };
    let now = Progress { elapsed: ms(3_000), rebalancing: ms(1_100), size_bytes: 5 << 20, count: 50 };
    assert_eq!(now.columns(&before), "5.0000, 2.0000, 50, 20.0000, 1000, 1000, 4.0000, 40.0000");
}

#[test]
fn date_patterns_are_javas() {
    let time = chrono::DateTime::from_timestamp_millis(1_700_000_000_045).unwrap();
    let formatted = |pattern| time.format(&to_strftime(pattern).unwrap()).to_string();
    assert_eq!(formatted("yyyy-MM-dd HH:mm:ss:SSS"), "2023-11-14 22:13:20:045");
    assert_eq!(formatted("EEE d MMM yy'T'h 'o''clock' a Z %"), "Tue 14 Nov 23T10 o'clock PM +0000 %");
    assert!(to_strftime("yyyy-ww").unwrap_err().0.ends_with("ww is not supported"));
    assert!(to_strftime("'open").is_err());
}
