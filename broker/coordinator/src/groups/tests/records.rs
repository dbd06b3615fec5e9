//! The records of `__consumer_offsets`, byte by byte, and loading them back.

use std::collections::BTreeMap;

use bytes::Bytes;
use kedge_metadata_state::{TopicId, oldest_peer_version::Release};
use kedge_protocol::batch::{BatchBuilder, ControlType};

use super::{
    super::{
        core::Core,
        group::{CommittedOffset, Group, GroupState, Member},
        partition_of,
        records::{self, Loader},
    },
    offset, settings, shown,
};
use crate::machine::{KeyedRecord, Machine};

fn hex(record: &KeyedRecord) -> String {
    let bytes = |bytes: &Bytes| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    format!("key {}\nvalue {}\n", bytes(&record.key), record.value.as_ref().map_or("none".to_owned(), bytes))
}

fn group() -> Group {
    let member = Member {
        member_id: "m".to_owned(),
        group_instance_id: None,
        client_id: "c".to_owned(),
        client_host: "/h".to_owned(),
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 60_000,
        protocols: vec![("range".to_owned(), Bytes::from_static(b"sub"))],
        assignment: Bytes::from_static(b"asg"),
        joined_at: 0,
        is_new: false,
        has_synced: true,
        awaiting_join: None,
        awaiting_sync: None,
        session_deadline_ms: None,
    };
    let mut group = Group::new("g");
    group.state = GroupState::Stable;
    group.state_timestamp_ms = 0x0102;
    group.protocol_type = Some("consumer".to_owned());
    group.protocol_name = Some("range".to_owned());
    group.generation_id = 7;
    group.leader = Some("m".to_owned());
    group.joins_count = 1;
    group.members = BTreeMap::from([("m".to_owned(), member)]);
    group
}

fn assignments() -> BTreeMap<String, Bytes> {
    BTreeMap::from([("m".to_owned(), Bytes::from_static(b"asg"))])
}

fn place() -> (String, i32) {
    ("t".to_owned(), 5)
}

/// Key 1: group, topic, partition. Value 3: offset, leader epoch, metadata, commit timestamp; value 1: no epoch, an expiry.
#[test]
fn offset_records() {
    let mut committed = offset(0x2a, 0x0304);
    let plain = hex(&records::offset_record("g", &place(), &committed, Release::CURRENT));
    committed.expire_timestamp_ms = Some(0x0506);
    let expiring = hex(&records::offset_record("g", &place(), &committed, Release::CURRENT));
    insta::assert_snapshot!(plain + &expiring + &hex(&records::offset_tombstone("g", &place())));
}

/// Key 2: group. Value 3: protocol type, generation, protocol, leader, state timestamp, members.
#[test]
fn group_records() {
    let stable = hex(&records::group_record(&group(), &assignments(), Release::CURRENT));
    let mut empty = Group::new("g");
    empty.protocol_type = Some("consumer".to_owned());
    empty.generation_id = 8;
    let empty = hex(&records::group_record(&empty, &BTreeMap::new(), Release::CURRENT));
    insta::assert_snapshot!(stable + &empty + &hex(&records::group_tombstone("g")));
}

fn batch(base_offset: i64, records: &[KeyedRecord]) -> Bytes {
    let mut builder = BatchBuilder::new(base_offset);
    for record in records {
        record.append_to(&mut builder, 0);
    }
    builder.build()
}

#[test]
fn what_is_written_is_loaded() {
    let mut loader = Loader::default();
    let committed = offset(42, 77);
    let first =
        batch(0, &["g", "h"].map(|group_id| records::offset_record(group_id, &place(), &committed, Release::CURRENT)));
    let stable = records::group_record(&group(), &assignments(), Release::CURRENT);
    let later = batch(2, &[stable, records::offset_tombstone("h", &place())]);
    let both = Bytes::from([first, later].concat());
    assert!(loader.load(&both).is_empty());
    assert_eq!(loader.next_offset(), 4);
    let groups = loader.finish();
    let mut expected = group();
    expected.offsets.insert(place(), CommittedOffset { record_offset: 0, ..committed });
    assert_eq!(groups, BTreeMap::from([("g".to_owned(), expected)]));
}

fn loaded_topic_id(record: KeyedRecord) -> Option<TopicId> {
    let mut loader = Loader::default();
    assert!(loader.load(&batch(0, &[record])).is_empty());
    loader.finish()["g"].offsets[&place()].topic_id
}

#[test]
fn a_topic_id_changes_neither_key_nor_value_and_is_loaded() {
    let topic_id = Some(TopicId::from_u128(9));
    for (release, expire_timestamp_ms) in
        [(Release::OLDEST, None), (Release::CURRENT, None), (Release::CURRENT, Some(5))]
    {
        let plain = CommittedOffset { expire_timestamp_ms, ..offset(1, 0) };
        let [labelled, plain] = [CommittedOffset { topic_id, ..plain.clone() }, plain]
            .map(|offset| records::offset_record("g", &place(), &offset, release));
        assert_eq!(hex(&labelled), hex(&plain));
        assert_eq!([loaded_topic_id(labelled), loaded_topic_id(plain)], [topic_id, None]);
    }
}

/// Value 4: offset, leader epoch, empty metadata, commit timestamp, and one tagged field with tag 0 and 16 bytes.
#[test]
fn the_topic_id_of_apache_kafka_4_is_loaded() {
    let value = [&[0, 4][..], &[0; 12], &[1], &[0; 8], &[1, 0, 16], &[7; 16]].concat();
    let record = KeyedRecord { value: Some(value.into()), ..records::offset_tombstone("g", &place()) };
    assert_eq!(loaded_topic_id(record), Some(TopicId::from_bytes([7; 16])));
}

#[test]
fn a_group_tombstone_keeps_the_offsets() {
    let mut loader = Loader::default();
    let written = [
        records::group_record(&group(), &assignments(), Release::CURRENT),
        records::offset_record("g", &place(), &offset(1, 0), Release::CURRENT),
        records::group_tombstone("g"),
    ];
    assert!(loader.load(&batch(0, &written)).is_empty());
    let groups = loader.finish();
    assert_eq!((groups["g"].state, groups["g"].members.len(), groups["g"].offsets.len()), (GroupState::Empty, 0, 1));
}

/// What TxnOffsetCommit appends.
fn transactional(base_offset: i64, producer_id: i64, group_id: &str, committed_offset: i64) -> Bytes {
    let record = records::offset_record(group_id, &place(), &offset(committed_offset, 0), Release::CURRENT);
    let mut builder = BatchBuilder::new(base_offset).producer(producer_id, 0, 0).transactional();
    builder.append(0, Some(&record.key), record.value.as_deref(), &[]);
    builder.build()
}

fn marker(base_offset: i64, producer_id: i64, control_type: ControlType) -> Bytes {
    let mut builder = BatchBuilder::new(base_offset).producer(producer_id, 0, -1).transactional().control();
    builder.append_control(0, control_type, b"\0\0\0\0\0\0");
    builder.build()
}

/// What an Apache broker leaves behind for transactional consumers: visible from the commit marker on, in the order of the
/// offsets' own records.
#[test]
fn transactional_offsets_count_once_committed() {
    let mut loader = Loader::default();
    let log = [
        transactional(0, 1, "g", 100),
        transactional(1, 2, "g", 200),
        marker(2, 2, ControlType::Abort),
        batch(3, &[records::offset_record("g", &place(), &offset(300, 0), Release::CURRENT)]),
        marker(4, 1, ControlType::Commit),
        transactional(5, 3, "g", 500),
    ];
    assert!(loader.load(&Bytes::from(log.concat())).is_empty());
    assert_eq!(loader.finish()["g"].offsets[&place()].committed_offset, 300);
}

/// A consumer that got the earlier offset would process again what an open transaction has processed.
#[test]
fn offsets_of_an_open_transaction_are_pending_and_keep_their_group() {
    let committed = batch(0, &[records::offset_record("g", &place(), &offset(1, 0), Release::CURRENT)]);
    let log = [committed, transactional(1, 7, "g", 100), transactional(2, 7, "only", 5)];
    let load = |more: &[Bytes]| {
        let mut loader = Loader::default();
        assert!(loader.load(&Bytes::from([log.concat(), more.concat()].concat())).is_empty());
        loader.finish()
    };
    let mut core = Core::with_groups(settings(), load(&[]), 0);
    core.expire(30 * 24 * 3_600_000);
    for (group_id, committed_offset) in [("g", Some(1)), ("only", None)] {
        let group = core.group(group_id).expect("it has an offset, or may have one soon");
        assert_eq!(group.offsets.get(&place()).map(|offset| offset.committed_offset), committed_offset);
        assert!(group.has_pending_commit(&place()), "{group_id}");
    }
    assert_eq!(core.take_effects(), [], "nothing has expired");

    for (control_type, of_g, of_only) in [(ControlType::Commit, 100, Some(5)), (ControlType::Abort, 1, None)] {
        let groups = load(&[marker(3, 7, control_type)]);
        assert_eq!(groups["g"].offsets[&place()].committed_offset, of_g);
        assert!(!groups["g"].has_pending_commit(&place()));
        assert_eq!(groups.get("only").map(|group| group.offsets[&place()].committed_offset), of_only);
    }
}

#[test]
fn other_keys_are_skipped_and_damage_is_named() {
    let mut loader = Loader::default();
    let other = KeyedRecord::new(Bytes::from_static(b"\0\x09\0\x01g"), Some(Bytes::from_static(b"\0\0")));
    let damaged =
        KeyedRecord { value: Some(Bytes::from_static(b"\0\x09")), ..records::offset_tombstone("g", &place()) };
    let good = records::offset_record("g", &place(), &offset(1, 0), Release::CURRENT);
    assert_eq!(shown(&good), "offset g t-5 = 1");
    let errors = loader.load(&batch(0, &[other, damaged, good]));
    assert_eq!(errors.len(), 1, "{errors:?}");
    assert!(errors[0].starts_with("record at offset 1: "), "{errors:?}");
    assert_eq!(loader.finish()["g"].offsets.len(), 1);
}

/// Partitions that Kafka computes for these names (`GroupMetadataManager.partitionFor`).
#[test]
fn groups_lie_in_the_partitions_of_kafka() {
    let vectors = [("my-group", 12), ("test", 48), ("foo", 24), ("polygenelubricants", 0), ("", 0), ("😀", 49)];
    for (group_id, partition) in vectors {
        assert_eq!(partition_of(group_id, 50), partition, "{group_id}");
    }
}

#[test]
fn values_are_of_the_versions_that_the_oldest_peer_version_reads() {
    let versions = [(2, 0), (2, 1), (2, 2), (2, 3)].map(|(major, minor)| {
        let oldest_peer_version = Release(major, minor);
        let written = [
            records::offset_record("g", &place(), &offset(1, 0), oldest_peer_version),
            records::group_record(&group(), &assignments(), oldest_peer_version),
        ];
        written.map(|record| record.value.unwrap()[1])
    });
    assert_eq!(versions, [[1, 1], [3, 2], [3, 2], [3, 3]]);
}

#[test]
fn a_large_group_with_short_names_is_decoded() {
    use kedge_protocol::group_records::GroupMetadataValue;

    use crate::machine::{parse_versioned, versioned};

    let group = GroupMetadataValue { members: vec![Default::default(); 2_000], ..Default::default() };
    assert_eq!(parse_versioned::<GroupMetadataValue>(versioned(3, &group)).unwrap().members.len(), 2_000);
}
