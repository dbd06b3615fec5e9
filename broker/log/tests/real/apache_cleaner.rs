//! Apache Kafka 3.9.2 and Kedge compact the same log and leave the same, take turns at it, and read what the other left.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use kedge_log::{
    AppendOptions, AppendOrigin, CleanerMemory, Clock, LogConfig, LogManager, LogManagerConfig, OsFileSystem,
    PartitionLog, SystemClock, TopicPartition,
};
use kedge_protocol::Uuid;
use kedge_protocol::batch::{BatchBuilder, BatchHeader, BatchIter, ControlType, RecordIter, decompress, rewrite};
use kedge_real_parts::{JavaTool, KafkaConfig, TEST_CLUSTER_ID, TestSite, eventually};

use crate::support::{Random, configure_all, files_with_extension};

const TOPIC: &str = "table";
const TIMEOUT: Duration = Duration::from_secs(60);

fn open(dir: &Path) -> LogManager {
    let defaults = LogConfig {
        segment_bytes: 4_000,
        cleanup_compact: true,
        cleanup_delete: false,
        min_cleanable_dirty_ratio: 0.0,
        ..Default::default()
    };
    let config = LogManagerConfig { defaults, ..LogManagerConfig::new(vec![dir.to_path_buf()]) };
    let manager =
        LogManager::open(config, Arc::new(OsFileSystem), Arc::new(SystemClock), Box::new(|| Uuid::ZERO)).unwrap().0;
    configure_all(&manager, &manager.defaults());
    manager
}

fn partition(index: i32) -> TopicPartition {
    TopicPartition::new(TOPIC, index)
}

fn store(log: &PartitionLog, batch: &Bytes, origin: AppendOrigin) {
    let options = AppendOptions { leader_epoch: 0, origin, zstd_allowed: true };
    log.set_high_watermark(log.append_as_leader(batch, options).unwrap().last_offset + 1);
}

/// Keys over and over, tombstones, every codec, plain and idempotent producers, transactions that end both ways: the same bytes from
/// the same arguments.
fn write(log: &PartitionLog, seed: u64, now_ms: i64) {
    let mut rng = Random::new(seed);
    let mut sequences = [0; 4];
    for round in 0..300 {
        let producer = rng.below(4) as usize;
        let producer_id = 1_000 * seed as i64 + producer as i64;
        let mut builder = BatchBuilder::new(0);
        if producer > 0 {
            builder = builder.producer(producer_id, 0, sequences[producer]);
        }
        if producer > 1 {
            builder = builder.transactional();
        }
        let count = 1 + rng.below(4);
        for _ in 0..count {
            let key = format!("key {}", rng.below(40));
            let value = rng.percent(85).then(|| format!("value {seed} {round} {}", "x".repeat(rng.below(50) as usize)));
            builder.append(now_ms + round, Some(key.as_bytes()), value.as_ref().map(String::as_bytes), &[]);
        }
        sequences[producer] += count;
        let plain = builder.build();
        let header = BatchHeader::parse(&plain).unwrap();
        let records: Vec<_> = RecordIter::new(header, &plain[61..]).map(Result::unwrap).collect();
        let codec = rng.below(5) as i16;
        let batch = rewrite(&BatchHeader { attributes: header.attributes | codec, ..header }, &records, None);
        store(log, &Bytes::from(batch), AppendOrigin::Client);
        if producer > 1 {
            let control_type = if rng.percent(50) { ControlType::Abort } else { ControlType::Commit };
            let mut marker = BatchBuilder::new(0).producer(producer_id, 0, -1).transactional().control();
            marker.append_control(now_ms + round, control_type, &[0; 6]);
            store(log, &marker.build(), AppendOrigin::Coordinator);
        }
    }
    log.roll().unwrap();
}

/// What is left in a partition's directory: a line for each batch with its records.
fn left(directory: &Path) -> Vec<String> {
    let mut lines = Vec::new();
    for path in files_with_extension(directory, "log") {
        let bytes = std::fs::read(path).unwrap();
        for view in BatchIter::new(&bytes) {
            let view = view.unwrap();
            view.validate_crc().unwrap();
            let header = view.header;
            let body = decompress(header.compression(), view.body(), 1 << 20).unwrap();
            let records: Vec<String> = RecordIter::new(header, &body)
                .map(Result::unwrap)
                .map(|record| format!("{}@{}={:?}", record.record_offset, record.timestamp_ms, record.value))
                .collect();
            lines.push(format!(
                "{}..{} {} {:?} {} {} {} horizon {} {records:?}",
                header.base_offset,
                header.last_offset(),
                header.compression(),
                (header.producer_id, header.producer_epoch, header.base_sequence),
                header.is_transactional(),
                header.is_control(),
                header.max_timestamp,
                header.delete_horizon_ms().is_some(),
            ));
        }
    }
    lines
}

fn transaction_indexes(directory: &Path) -> Vec<(String, Vec<u8>)> {
    let entries = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap());
    let mut indexes: Vec<_> = entries
        .map(|entry| (entry.file_name().into_string().unwrap(), entry.path()))
        .filter(|(name, _)| name.ends_with(".txnindex"))
        .map(|(name, path)| (name, std::fs::read(path).unwrap()))
        .filter(|(_, bytes)| !bytes.is_empty())
        .collect();
    indexes.sort();
    indexes
}

#[test]
fn apache_and_kedge_leave_the_same() {
    let site = TestSite::new("apache_and_kedge_leave_the_same").unwrap();
    let config = KafkaConfig::kraft_combined(&site, 1).unwrap().with("log.cleaner.backoff.ms", 100);
    let mut apache = config.format_storage(TEST_CLUSTER_ID).unwrap().start().unwrap();
    let (bootstrap, dir) = (apache.bootstrap(), apache.config().log_dir().to_path_buf());
    let mut create: Vec<&str> = vec!["--create", "--topic", TOPIC, "--partitions", "2"];
    for config in ["cleanup.policy=compact", "segment.bytes=4000", "min.cleanable.dirty.ratio=0"] {
        create.extend(["--config", config]);
    }
    JavaTool::topics(&site, &bootstrap).args(create).run().unwrap().success().unwrap();
    apache.stop().unwrap();

    // The same records in both partitions; we clean one of them, and leave without a word, so that Apache recovers both.
    let now_ms = SystemClock.now_ms();
    let clean = |manager: &LogManager| manager.clean_filthiest(CleanerMemory::default(), &|_| Duration::ZERO);
    let manager = open(&dir);
    let ours = manager.get(&partition(0)).unwrap();
    write(&ours, 1, now_ms);
    let (cleaned, result) = clean(&manager).unwrap();
    let result = result.unwrap().unwrap();
    assert_eq!((cleaned, result.cleaned_to), (partition(0), ours.log_end_offset()));
    assert!(result.bytes_after < result.bytes_before / 2, "{result:?}");
    assert!(clean(&manager).is_none(), "nothing else is dirty");
    let theirs = manager.get(&partition(1)).unwrap();
    write(&theirs, 1, now_ms);
    let end_offset = theirs.log_end_offset();
    for log in [&ours, &theirs] {
        log.flush().unwrap();
    }
    drop((ours, theirs, manager));

    apache.restart().unwrap();
    let cleaned_to = |index: i32| {
        let text = std::fs::read_to_string(dir.join("cleaner-offset-checkpoint")).unwrap_or_default();
        text.lines().find_map(|line| line.strip_prefix(&format!("{TOPIC} {index} "))?.parse::<i64>().ok())
    };
    eventually(TIMEOUT, "Apache has cleaned its partition", || cleaned_to(1) == Some(end_offset)).unwrap();
    let [ours, theirs] = [0, 1].map(|index| dir.join(partition(index).to_string()));
    assert_eq!(left(&ours), left(&theirs));
    assert_eq!(cleaned_to(0), Some(end_offset), "what we have cleaned stays clean");
    let consume = |index: &str| {
        let arguments = ["--partition", index, "--isolation-level", "read_committed"];
        let consumer = JavaTool::console_consumer(&site, &bootstrap, TOPIC).args(arguments);
        let consumer = consumer.args(["--timeout-ms", "3000", "--property", "print.key=true"]);
        consumer.run().unwrap().stdout
    };
    let consumed = consume("0");
    assert!(consumed.lines().count() > 20, "{consumed}");
    assert_eq!(consumed, consume("1"));
    apache.stop().unwrap();

    // And the other way round: we go on where Apache's checkpoint says, in a log that it has cleaned.
    let manager = open(&dir);
    for index in [0, 1] {
        let log = manager.get(&partition(index)).unwrap();
        assert_eq!(log.cleanable_range(cleaned_to(index)).unwrap().dirty_bytes, 0);
        crate::support::assert_scrub_finds_nothing(&log);
        write(&log, 2, now_ms + 1_000);
        let (cleaned, result) = clean(&manager).unwrap();
        assert_eq!((cleaned, result.unwrap().unwrap().first_dirty_offset), (partition(index), end_offset));
    }
    assert_eq!(left(&ours), left(&theirs));
    assert_eq!(transaction_indexes(&ours), transaction_indexes(&theirs));
    assert!(manager.shutdown_clean(None).is_empty());
    drop(manager);
    apache.restart().unwrap();
    let consumed = consume("1");
    assert!(consumed.contains("value 2 "), "{consumed}");
}
