//! The description and the verification of a file.

use kedge_metadata_state::{
    image::ConfigResourceType,
    records::{ConfigRecord, RemoveTopicRecord},
};

use super::*;
use crate::{
    backup::BackupError,
    description::Description,
    secrets::withhold,
    verification::{Changes, Problem, compare, try_recovery},
};

fn taken(image: &Image, leader_epoch: i32, end_offset: i64) -> Backup {
    controller(image, leader_epoch, end_offset).backup
}

fn with_password(image: &Image) -> Image {
    let (name, value) = ("password".to_owned(), Some("planted".to_owned()));
    let record =
        ConfigRecord { resource_type: ConfigResourceType::Broker as i8, resource_name: "1".to_owned(), name, value };
    image.with_records([Record::from(MetadataRecord::Config(record))]).unwrap()
}

fn taken_from_broker(image: &Image, end_offset: i64) -> Backup {
    let (public, withheld) = withhold(image, |_, name| name == "password", 0).unwrap();
    let mut backup = taken(&public, 2, end_offset);
    backup.metadata.as_mut().unwrap().withheld = Some(withheld);
    backup
}

#[test]
fn the_error_names_what_has_happened_to_a_file() {
    let bytes = backup::encode(&[taken(&image(&[1]), 2, 100)]);
    let size = bytes.len();
    let cause = |bytes: &[u8]| backup::decode(bytes.to_vec().into()).unwrap_err().to_string();
    assert_eq!(cause(b""), "the file is empty");
    for length in 1..size {
        assert!(cause(&bytes[..length]).contains("it is truncated"), "{length}");
    }
    assert!(cause(&bytes[..size - 1]).ends_with(&format!("has {} of its {size} bytes", size - 1)));
    assert!(cause(&[&bytes[..], b"\n"].concat()).ends_with(&format!("has {} bytes instead of {size}", size + 1)));
    let mut flipped = bytes.clone();
    flipped[size - 1] ^= 1;
    assert!(cause(&flipped).ends_with("its checksum does not match"));
    assert!(cause(b"\x1f\x8b\x08").starts_with("this is not a metadata backup"));
    assert!(cause(b"kedge-metadata-backup 1\r\n").contains("line endings"));
    assert_eq!(cause(b"kedge-metadata-backup 3\n"), BackupError::UnknownFormat.to_string());
}

#[test]
fn a_file_with_the_right_checksum_is_still_replayed() {
    let bytes = backup::encode(&[taken(&image(&[1]), 2, 100)]);
    let body = bytes.splitn(3, |byte| *byte == b'\n').nth(2).unwrap();
    let described = |body: &[u8]| {
        let head = format!("kedge-metadata-backup 1\n{:08x}\n", crc32c::crc32c(body));
        Description::of(&backup::decode([head.as_bytes(), body].concat().into()).unwrap()).map(drop)
    };
    assert_eq!(described(body), Ok(()));
    let mut flipped = body.to_vec();
    flipped[body.len() - 150] ^= 1;
    assert!(matches!(described(&flipped), Err(BackupError::Damaged(_))));
    assert!(matches!(described(b"[]\n"), Err(BackupError::Damaged(_))));

    let mut miscounted = taken(&image(&[1]), 2, 100);
    miscounted.metadata.as_mut().unwrap().topics_count = 0;
    assert!(Description::of(&[miscounted]).unwrap_err().to_string().contains("header does not match"));
}

#[test]
fn only_a_file_that_is_enough_for_a_recovery_passes() {
    let mut image = with_password(&image(&[1]));
    let tried = |backup| try_recovery(&[backup], NOW_MS).map_err(|problem| (problem.kind(), problem.is_blocking()));
    assert_eq!(tried(taken(&image, 2, 100)), Ok(()));
    assert_eq!(tried(broker(&image, 1, (5, 10)).backup), Ok(()));
    assert_eq!(tried(taken_from_broker(&image, 100)), Err(("no-secrets", true)));
    assert_eq!(tried(Backup { metadata: None, ..taken(&image, 2, 100) }), Err(("no-metadata", true)));
    assert_eq!(tried(taken(&image, i32::MAX, 100)), Err(("refused", true)));
    image.features.zk_migration_state = ZkMigrationState::PreMigration;
    assert_eq!(tried(taken(&image, 2, 100)), Err(("on-zookeeper", false)));
}

#[test]
fn a_comparison_counts_offsets_and_changes() {
    let old = with_password(&image(&[1]));
    let file = [taken(&old, 2, 100)];
    let compared = |of_cluster| {
        let (comparison, warning) = compare(&file, &of_cluster).unwrap();
        assert_eq!(warning, None);
        (comparison.offsets_behind, comparison.changes)
    };
    let none = || Changes { credentials: Some(0), ..Changes::default() };
    assert_eq!(compared(taken(&with_password(&image(&[1, 2])), 2, 130)), (Some(30), none()));
    assert_eq!(compared(taken_from_broker(&old, 100)), (Some(0), Changes::default()));
    assert_eq!(compared(taken(&image(&[1]), 2, 101)).1, Changes { config_resources: 1, ..none() });

    let changed = |records: Vec<MetadataRecord>| old.with_records(records.into_iter().map(Record::Metadata)).unwrap();
    let added = PartitionRecord { topic_id: ORDERS, partition_id: 1, replicas: vec![1], ..Default::default() };
    assert_eq!(compared(taken(&changed(vec![added.into()]), 2, 101)).1, Changes { partitions: 1, ..none() });
    let again = TopicRecord { name: "orders".to_owned(), topic_id: Uuid::from_bytes([2; 16]) };
    let again = changed(vec![MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: ORDERS }), again.into()]);
    assert_eq!(compared(taken(&again, 2, 102)).1, Changes { created_topics: 1, deleted_topics: 1, ..none() });
}

#[test]
fn a_comparison_notices_another_cluster_log_or_history() {
    let mut image = image(&[1]);
    let file = [taken(&image, 2, 100)];
    let warning = |of_cluster| compare(&file, &of_cluster).map(|(it, warning)| (it.offsets_behind, warning));
    assert_eq!(warning(taken(&image, 2, 99)), Ok((None, Some(Problem::Ahead))));
    assert_eq!(warning(taken(&image, 3, 200)), Ok((None, Some(Problem::UnknownOrder))));
    let other_cluster = Backup { cluster_id: "other".to_owned(), ..file[0].clone() };
    assert_eq!(warning(other_cluster).unwrap_err().kind(), "other-cluster");
    image.features.metadata_log_id = Some("2-other".into());
    assert_eq!(warning(taken(&image, 2, 200)), Err(Problem::OtherLog));
}
