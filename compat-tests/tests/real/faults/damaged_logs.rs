//! A broker with damaged logs starts and keeps running. The binary under test aborts on a panic, as the release build does.

use std::path::Path;

use kedge_harness::{
    Kedge, SOON, requests,
    status::StatusCommand,
    topics::{alter_topic_config, create_on_brokers, wait_for_full_isr, wait_for_partitions},
    wait_for, wire,
};
use kedge_protocol::{ErrorCode, batch::BatchBuilder};
use kedge_real_parts::{KafkaConfig, TestSite};

const TOPICS: [&str; 3] = ["zeroed-segment", "zeroed-topic-id", "flipped-offset"];
const RECORDS: i64 = 30;
const FIRST_SEGMENT: &str = "00000000000000000000.log";

#[test]
fn damage_costs_at_most_its_own_replica() {
    let site = TestSite::new("damaged_logs").unwrap();
    let config = KafkaConfig::kraft_combined(&site, 1).unwrap().with("log.cleaner.backoff.ms", 100);
    let mut node = Kedge::start(&site, config);
    let broker = node.bootstrap();
    for topic in TOPICS {
        create_on_brokers(&broker, topic, &[1], &[("segment.bytes", "20000"), ("retention.ms", "-1")]);
        wait_for_full_isr(&broker, topic, SOON);
        (0..RECORDS).for_each(|offset| assert_eq!(produce(&broker, topic), Ok(offset)));
    }
    node.stop();

    let file = |topic: &str, name: &str| node.config.log_dir().join(format!("{topic}-0")).join(name);
    let topic_id_file = file("zeroed-topic-id", "partition.metadata");
    let topic_id = std::fs::read(&topic_id_file).unwrap();
    change(&topic_id_file, |bytes| bytes.fill(0));
    change(&file("zeroed-segment", FIRST_SEGMENT), |bytes| bytes[8_000..].fill(0));
    // Bit 32 of the first batch's offset, which the CRC does not cover.
    change(&file("flipped-offset", FIRST_SEGMENT), |bytes| bytes[3] ^= 1);

    node.restart();
    assert_eq!(produce(&broker, "zeroed-segment"), Ok(RECORDS));
    assert_eq!(produce(&broker, "zeroed-topic-id"), Err(ErrorCode::KAFKA_STORAGE_ERROR));
    wait_for_partitions(&broker, "zeroed-topic-id", "the damaged replica to stop leading", SOON, |it| {
        it.leader.is_none()
    });
    StatusCommand::of_brokers(&site, &broker).wait_for_problem("offline-replicas", "zeroed-topic-id-0");
    alter_topic_config(&site, &broker, "flipped-offset", "cleanup.policy=compact");
    node.process.wait_for_log_line(&["cannot clean this log", "flipped-offset-0"], SOON).unwrap();
    assert_eq!(produce(&broker, "flipped-offset"), Ok(RECORDS));
    node.stop();

    std::fs::write(&topic_id_file, topic_id).unwrap();
    node.restart();
    assert_eq!(produce(&broker, "zeroed-topic-id"), Ok(RECORDS), "the repaired replica has all its records");
}

fn change(path: &Path, change: impl FnOnce(&mut [u8])) {
    let mut bytes = std::fs::read(path).unwrap();
    change(&mut bytes);
    std::fs::write(path, bytes).unwrap();
}

/// Writes one record of 2 kB as soon as the broker leads the topic, and returns its offset.
fn produce(broker: &str, topic: &str) -> Result<i64, ErrorCode> {
    let mut batch = BatchBuilder::new(0);
    batch.append(1, Some(b"key"), Some(&[b'v'; 2_000]), &[]);
    let request = requests::produce(topic, 0, &batch.build(), 30_000);
    wait_for("a leader", || {
        let partition =
            wire::call(broker, 9, &request, SOON).unwrap().responses.remove(0).partition_responses.remove(0);
        match ErrorCode(partition.error_code) {
            ErrorCode::NOT_LEADER_OR_FOLLOWER => None,
            ErrorCode::NONE => Some(Ok(partition.base_offset)),
            code => Some(Err(code)),
        }
    })
}
