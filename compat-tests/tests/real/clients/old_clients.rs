//! Requests of clients older than Kafka 0.11 get the same responses from Kedge as from Apache Kafka 3.9.2.

use kedge_harness::{Kedge, SOON, requests, topics::wait_for_full_isr, wait_for, wire};
use kedge_protocol::{
    batch::{BatchBuilder, BatchIter, Compression, down_convert, recompress},
    messages::{
        ListOffsetsRequest,
        list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
    },
    wire::Records,
};
use kedge_real_parts::{KafkaConfig, TEST_CLUSTER_ID, TestSite};

const TOPIC: &str = "old";
const LIMIT_BYTES: usize = 1 << 20;
const CODECS: [Compression; 4] = [Compression::None, Compression::Gzip, Compression::Snappy, Compression::Lz4];

/// Two records.
fn records(magic: i8, codec: Compression) -> Vec<u8> {
    let mut batch = BatchBuilder::new(0);
    batch.append(1_400_000_000_000, Some(b"k"), Some(format!("{magic} {codec:?}").as_bytes()), &[("a", None)]);
    batch.append(1_400_000_000_001, None, None, &[]);
    let batch = recompress(&batch.build(), codec, LIMIT_BYTES).unwrap();
    if magic == 2 {
        return batch;
    }
    let mut old = Vec::new();
    let view = BatchIter::of_any_format(&batch).next().unwrap().unwrap();
    down_convert(&view, (magic, 0), &mut old).unwrap();
    old
}

/// Error code and offset.
fn produce(address: &str, version: i16, records: &[u8]) -> (i16, i64) {
    let request = requests::produce(TOPIC, 0, records, 9000);
    let answer = &wire::call(address, version, &request, SOON).unwrap().responses[0].partition_responses[0];
    (answer.error_code, answer.base_offset)
}

/// The error code, and a line for each record from `fetch_offset` on. How many go into a batch, or an answer, is the broker's own affair.
fn fetch(address: &str, version: i16, fetch_offset: i64) -> Vec<String> {
    let request = requests::fetch(TOPIC, 0, fetch_offset, 1 << 20);
    let answer =
        wire::call(address, version, &request, SOON).unwrap().responses.into_vec().remove(0).partitions.remove(0);
    let mut lines = vec![format!("Fetch v{version} from {fetch_offset}: {}", answer.error_code)];
    let Some(Records::Bytes(bytes)) = answer.records else { return lines };
    let mut next_offset = None;
    // Apache Kafka may end a response with a partial batch.
    for batch in BatchIter::of_any_format(&bytes).map_while(Result::ok) {
        batch.validate_crc().unwrap();
        next_offset = Some(batch.header.next_offset());
        let form = (batch.header.magic, batch.header.compression());
        let unpacked = batch.unpack(LIMIT_BYTES).unwrap();
        for it in unpacked.records().map(Result::unwrap).filter(|it| it.record_offset >= fetch_offset) {
            let [key, value] = [it.key, it.value].map(|bytes| bytes.map(String::from_utf8_lossy));
            lines.push(format!("{} {form:?} {} {key:?} {value:?}", it.record_offset, it.timestamp_ms));
        }
    }
    lines.extend(next_offset.into_iter().flat_map(|offset| fetch(address, version, offset)).skip(1));
    lines
}

fn list_offsets(address: &str, timestamp: i64, max_num_offsets: i32) -> String {
    let partition = ListOffsetsPartition { timestamp, max_num_offsets, ..Default::default() };
    let topic = ListOffsetsTopic { name: TOPIC.to_owned(), partitions: vec![partition] };
    let request = ListOffsetsRequest { replica_id: -1, isolation_level: 0, topics: vec![topic], ..Default::default() };
    let answer = &wire::call(address, 0, &request, SOON).unwrap().topics[0].partitions[0];
    format!("ListOffsets v0 {timestamp} {max_num_offsets}: {} {:?}", answer.error_code, answer.old_style_offsets)
}

fn transcript(address: &str) -> Vec<String> {
    wire::call(address, 0, &requests::metadata(TOPIC), SOON).unwrap();
    wait_for_full_isr(address, TOPIC, SOON);
    wait_for("a leader", || list_offsets(address, -1, 1).ends_with("0 [0]"));
    let mut lines = Vec::new();
    for (version, magic) in [(0, 0), (1, 0), (2, 0), (2, 1), (3, 2)] {
        let answers = CODECS.map(|codec| produce(address, version, &records(magic, codec)));
        lines.push(format!("Produce v{version} of format {magic}: {answers:?}"));
    }
    let mut damaged = records(1, Compression::None);
    *damaged.last_mut().unwrap() ^= 1;
    lines.push(format!("damaged: {:?}", produce(address, 2, &damaged)));
    for version in 0..=4 {
        lines.extend([0, 35, 40, 41].into_iter().flat_map(|offset| fetch(address, version, offset)));
    }
    for timestamp in [-2, -1, 0, i64::MAX] {
        lines.extend([1, 9].map(|count| list_offsets(address, timestamp, count)));
    }
    lines.push(format!("zstd: {:?}", produce(address, 7, &records(2, Compression::Zstd))));
    lines.extend(fetch(address, 2, 40));
    lines
}

#[test]
fn old_clients_get_what_apache_gives_them() {
    let site = TestSite::new("old_clients").unwrap();
    // The first retention check would delete these records from 2014.
    let config = || KafkaConfig::kraft_combined(&site, 1).unwrap().with("log.retention.ms", -1);
    let apache = config().format_storage(TEST_CLUSTER_ID).unwrap().start().unwrap();
    let kedge = Kedge::start(&site, config());
    let (theirs, ours) = (transcript(&apache.bootstrap()), transcript(&kedge.bootstrap()));
    let differing: Vec<_> = theirs.iter().zip(&ours).filter(|(theirs, ours)| theirs != ours).take(20).collect();
    assert!(differing.is_empty(), "Apache, Kedge: {differing:#?}");
    assert_eq!((theirs.len(), ours.len()), (261, 261));
}
