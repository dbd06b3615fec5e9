//! The machine by transcripts and by random behaviour, the records byte by byte, and the runtime over a log in memory.

mod consumer_protocol;
mod properties;
mod records;
mod runtime;
mod share;
mod streams;
mod topic_ids;
mod transcripts;

use std::collections::BTreeMap;

use bytes::Bytes;
use kedge_metadata_state::{Dialect, Image, Record, image::TopicsImage, oldest_peer_version::Release};
use kedge_protocol::{
    MetadataRecord, Uuid,
    batch::BatchBuilder,
    group_records::{GroupMetadataKey, GroupMetadataValue, OffsetCommitKey, OffsetCommitValue},
    metadata_records::{PartitionRecord, TopicRecord},
    wire::{Decoder, Message},
};

use super::{
    consumer::ConsumerSettings,
    core::Settings,
    group::{CommittedOffset, Group},
    records::Loader,
    share::{ShareSettings, StateWork, StateWorker},
    streams::StreamsSettings,
};
use crate::machine::KeyedRecord;

/// For tests without share groups.
pub(crate) struct NoStates;

#[async_trait::async_trait]
impl StateWorker for NoStates {
    async fn carry_out(&self, work: &StateWork) -> Result<(), kedge_protocol::ErrorCode> {
        panic!("{work:?}")
    }
}

/// The groups that a coordinator loads from a log after its compaction.
fn compacted(log: &[KeyedRecord]) -> BTreeMap<String, Group> {
    let last = BTreeMap::from_iter(log.iter().enumerate().map(|(place, record)| (record.key.clone(), place)));
    let mut loader = Loader::default();
    for (_, record) in log.iter().enumerate().filter(|(place, record)| last[&record.key] == *place) {
        let mut batch = BatchBuilder::new(loader.next_offset());
        record.append_to(&mut batch, 0);
        assert_eq!(loader.load(&batch.build()), Vec::<String>::new());
    }
    loader.finish()
}

/// Topics by name and number of partitions.
fn named_topics(topics: &[(&str, i32)]) -> TopicsImage {
    let records = topics.iter().zip(1..).flat_map(|((name, count), number)| {
        let topic_id = Uuid::from_bytes([number; 16]);
        let partition =
            move |partition_id| PartitionRecord { topic_id, partition_id, leader: -1, ..Default::default() };
        let topic = MetadataRecord::Topic(TopicRecord { name: name.to_string(), topic_id });
        [topic].into_iter().chain((0..*count).map(partition).map(MetadataRecord::Partition))
    });
    Image::from_records(Dialect::ZOOKEEPER, records.map(Record::from)).unwrap().topics
}

fn settings() -> Settings {
    Settings {
        min_session_timeout_ms: 6_000,
        max_session_timeout_ms: 1_800_000,
        initial_rebalance_delay_ms: 3_000,
        max_size: 100,
        offset_metadata_max_bytes: 16,
        offsets_retention_ms: 7 * 24 * 3_600_000,
        oldest_peer_version: Release::CURRENT,
        group_overrides: Default::default(),
        consumer: ConsumerSettings {
            session_timeout_ms: 45_000,
            heartbeat_interval_ms: 5_000,
            assignment_interval_ms: 1_000,
            follows_kafka_4: false,
            max_size: 100,
            may_upgrade: true,
            may_downgrade: true,
            share: ShareSettings {
                session_timeout_ms: 45_000,
                heartbeat_interval_ms: 5_000,
                assignment_interval_ms: 1_000,
                max_size: 100,
            },
            streams: StreamsSettings {
                session_timeout_ms: 45_000,
                heartbeat_interval_ms: 5_000,
                num_standby_replicas: 1,
                max_size: 100,
                ..Default::default()
            },
        },
    }
}

fn offset(committed_offset: i64, commit_timestamp_ms: i64) -> CommittedOffset {
    CommittedOffset {
        topic_id: None,
        committed_offset,
        committed_leader_epoch: 3,
        metadata: "note".to_owned(),
        commit_timestamp_ms,
        expire_timestamp_ms: None,
        record_offset: -1,
    }
}

fn decode<M: Message>(bytes: &Bytes) -> M {
    let mut input = Decoder::new(bytes.clone());
    let version = input.i16();
    M::decode(version, &mut input).expect("we wrote it")
}

/// A record in words.
fn shown(record: &KeyedRecord) -> String {
    if record.key[..2] == [0, 2] {
        let key: GroupMetadataKey = decode(&record.key);
        let Some(value) = &record.value else { return format!("group {} gone", key.group) };
        let value: GroupMetadataValue = decode(value);
        let members: Vec<String> = value
            .members
            .iter()
            .map(|member| format!("{}={}", member.member_id, String::from_utf8_lossy(&member.assignment)))
            .collect();
        return format!("group {} generation {} [{}]", key.group, value.generation, members.join(", "));
    }
    let key: OffsetCommitKey = decode(&record.key);
    let place = format!("offset {} {}-{}", key.group, key.topic, key.partition);
    match &record.value {
        None => format!("{place} gone"),
        Some(value) => format!("{place} = {}", decode::<OffsetCommitValue>(value).offset),
    }
}
