//! The choice of the metadata, and the leaders that a recovery elects.

mod broker_copy;
mod history;
mod retention;
mod secrets;
mod verification;

use std::sync::Arc;

use kedge_metadata_state::{
    BrokerId, Dialect, Era, Image, MetadataVersion, Record, Uuid,
    image::{BrokerRegistration, ControllerRegistration, PartitionImage, ZkMigrationState},
    records::{MetadataRecord, PartitionRecord, TopicRecord},
    sidecar::MigrationPhase,
};
use kedge_metadata_store::OffsetAndEpoch;
use kedge_raft::recovery::StoredMetadata;

use super::{
    backup::{self, Backup, BrokerState, Metadata, Replica},
    choice::{Refusal, Request, choose},
    rebuild::{LaterChanges, Rebuilt, rebuild},
    source::{Place, Source},
};

const NOW_MS: i64 = 1_800_000_000_000;
const ORDERS: Uuid = Uuid::from_bytes([1; 16]);

/// Broker 1 leads `orders-0` in epoch 5.
fn image(isr: &[BrokerId]) -> Image {
    let partition = PartitionRecord {
        topic_id: ORDERS,
        partition_id: 0,
        replicas: vec![1, 2, 3],
        isr: isr.to_vec(),
        leader: 1,
        leader_epoch: 5,
        partition_epoch: 7,
        ..Default::default()
    };
    let mut records: Vec<MetadataRecord> =
        vec![TopicRecord { name: "orders".to_owned(), topic_id: ORDERS }.into(), partition.into()];
    records.extend((1..=3).map(|id| MetadataRecord::RegisterBroker(BrokerRegistration::new(id, 1).to_record())));
    let mut image =
        Image::from_records(Dialect::kraft(MetadataVersion::LATEST), records.into_iter().map(Record::Metadata))
            .unwrap();
    image.features.metadata_version = Some(MetadataVersion::LATEST);
    image.features.metadata_log_id = Some("1-own".into());
    image
}

fn with_controller(mut image: Image, incarnation_id: Uuid) -> Image {
    let registration = ControllerRegistration {
        controller_id: 9,
        incarnation_id,
        zk_migration_ready: false,
        listeners: Default::default(),
        features: Default::default(),
    };
    image.cluster.controllers.insert(9, Arc::new(registration));
    image
}

/// Adds eras that have ended, each as an image of it, its leader epoch and its end offset.
fn with_eras(mut source: Source, eras: &[(&Image, i32, i64)]) -> Source {
    let lineage = &mut source.backup.metadata.as_mut().unwrap().lineage;
    for (image, leader_epoch, end_offset) in eras {
        lineage.note(Era::of(image, *leader_epoch), *end_offset, Era::new(i32::MAX, []));
    }
    source
}

fn controller(image: &Image, leader_epoch: i32, end_offset: i64) -> Source {
    let metadata = Metadata::new(&StoredMetadata::of_image(image, OffsetAndEpoch { end_offset, leader_epoch })).ok();
    let backup = Backup {
        cluster_id: "c".to_owned(),
        node_id: 9,
        created_ms: NOW_MS,
        metadata,
        broker: None,
        has_leader: false,
        kedge_version: None,
    };
    Source {
        name: "controller".to_owned(),
        label: "controller-9".to_owned(),
        place: Place::RunningNode,
        is_current: true,
        backup,
    }
}

fn replica(topic: &str, topic_id: Uuid, (last_epoch, end_offset): (i32, i64)) -> Replica {
    Replica {
        topic: topic.to_owned(),
        topic_id: Some(topic_id.to_string()),
        partition: 0,
        last_epoch,
        end_offset,
        may_be_new: true,
    }
}

/// A stopped broker whose metadata ends at offset 100 in epoch 2.
fn broker(image: &Image, node_id: BrokerId, log_end: (i32, i64)) -> Source {
    let state = BrokerState { replicas: vec![replica("orders", ORDERS, log_end)], ..Default::default() };
    let backup = Backup { node_id, broker: Some(state), ..controller(image, 2, 100).backup };
    Source {
        name: "broker".to_owned(),
        label: format!("broker-{node_id}"),
        place: Place::File,
        is_current: true,
        backup,
    }
}

fn brokers(image: &Image) -> Vec<Source> {
    (1..=3).map(|id| broker(image, id, (5, 10))).collect()
}

fn state(source: &mut Source) -> &mut BrokerState {
    source.backup.broker.as_mut().unwrap()
}

fn request(without_brokers: &[BrokerId]) -> Request {
    let without_brokers = without_brokers.iter().copied().collect();
    Request { cluster_id: "c".to_owned(), without_brokers, now_ms: NOW_MS, ..Default::default() }
}

fn recover(sources: &[Source], without_brokers: &[BrokerId]) -> Result<Rebuilt, Refusal> {
    let request = request(without_brokers);
    rebuild(&choose(sources, &request)?, &request, Uuid::ONE)
}

fn orders(rebuilt: &Rebuilt) -> &PartitionImage {
    rebuilt.image.topics.partition(&ORDERS, 0).unwrap()
}

#[test]
fn any_flipped_bit_or_missing_end_of_a_backup_is_noticed() {
    let image = image(&[1]);
    let backups = [controller(&image, 2, 100).backup, broker(&image, 1, (5, 10)).backup];
    let bytes = backup::encode(&backups);
    assert_eq!(backup::decode(bytes.clone().into()).unwrap(), backups);
    assert_eq!(backups[0].metadata.as_ref().unwrap().image().unwrap().topics, image.topics);
    for position in 0..bytes.len() {
        let mut flipped = bytes.clone();
        flipped[position] ^= 1 << (position % 8);
        assert!(backup::decode(flipped.into()).is_err() && backup::decode(bytes[..position].to_vec().into()).is_err());
    }
}

#[test]
fn the_replica_with_all_acknowledged_records_is_the_only_one_in_the_isr() {
    for (case, isr, log_ends, expected) in [
        ("the leader has shrunk the ISR", &[1, 2, 3][..], [Some((5, 20)), Some((5, 10)), Some((5, 10))], 1),
        ("the leader has lost unsynced records", &[1, 2, 3], [Some((5, 8)), Some((5, 9)), Some((5, 10))], 3),
        ("the leader is lost", &[1, 2, 3], [None, Some((5, 10)), Some((5, 20))], 3),
        ("a replica has joined the ISR", &[1, 2], [None, Some((5, 10)), Some((5, 20))], 3),
        ("a former leader has a longer log", &[1, 2], [None, Some((3, 10)), Some((4, 20))], 2),
        ("the whole ISR is lost", &[1], [None, Some((4, 20)), Some((4, 10))], 2),
        ("the metadata lacks an election", &[1], [Some((5, 30)), Some((2000, 20)), Some((6, 15))], 2),
        ("all records have expired on the leader", &[1, 2], [Some((-1, 30)), Some((5, 20)), None], 1),
    ] {
        let image = image(isr);
        let sources = Vec::from_iter((1..).zip(log_ends).filter_map(|(id, end)| Some(broker(&image, id, end?))));
        let lost = Vec::from_iter((1..).zip(log_ends).filter_map(|(id, end)| end.is_none().then_some(id)));
        let rebuilt = recover(&sources, &lost).unwrap();
        let partition = orders(&rebuilt);
        assert_eq!((&partition.isr, partition.leader), (&vec![expected], -1), "{case}");
        assert!(log_ends.iter().flatten().all(|(epoch, _)| partition.leader_epoch > *epoch), "{case}");
        assert_eq!(rebuilt.findings.lost_isrs.len(), usize::from(lost == isr), "{case}");
    }
}

#[test]
fn a_partition_waits_for_its_eligible_replica_and_not_for_a_leader_that_has_crashed() {
    let mut image = image(&[1]);
    let before = PartitionImage::clone(image.topics.partition(&ORDERS, 0).unwrap());
    let leaderless = PartitionImage { leader: -1, isr: vec![], elr: vec![2], last_known_elr: vec![1], ..before };
    image
        .topics
        .put_partition(kedge_metadata_state::TopicIdPartition { topic_id: ORDERS, partition_id: 0 }, leaderless);
    let mut sources = brokers(&image);
    // The log directory of that replica is offline.
    let other = replica("other", Uuid::from_bytes([77; 16]), (1, 1));
    state(&mut sources[1]).replicas = vec![Replica { may_be_new: false, ..other }];
    assert_eq!(orders(&recover(&sources, &[]).unwrap()).isr, [2]);
}

#[test]
fn a_running_leader_stays_although_it_has_answered_first() {
    let image = image(&[1, 2, 3]);
    let mut sources = Vec::from_iter((1..=3).map(|id| broker(&image, id, (5, id.into()))));
    state(&mut sources[0]).is_running = true;
    let rebuilt = recover(&sources, &[]).unwrap();
    assert_eq!(orders(&rebuilt).leader, 1);
    assert!(rebuilt.topics_without_retention.is_empty() && rebuilt.image.next_producer_id > 1 << 40);
}

#[test]
fn a_new_quorum_of_formatted_controllers_is_passed_over() {
    let mut other = image(&[1]);
    other.features.metadata_log_id = Some("2-formatted".into());
    let mut formatted = controller(&other, 9, 900);
    formatted.backup.has_leader = true;
    let mut sources = [brokers(&image(&[1])), vec![formatted]].concat();
    let choice = choose(&sources, &request(&[])).unwrap();
    assert_eq!((&*choice.source.name, choice.of_other_logs.len(), choice.rejected.len()), ("broker", 1, 0));
    sources[3].place = Place::File;
    assert!(matches!(recover(&sources, &[]), Err(Refusal::DifferentLogs(..))));
}

#[test]
fn topics_and_partitions_that_only_the_brokers_have_keep_their_records() {
    let mut sources = brokers(&image(&[1]));
    state(&mut sources[1]).replicas.extend([
        Replica { partition: 1, ..replica("new", Uuid::from_bytes([2; 16]), (0, 5)) },
        Replica { may_be_new: false, ..replica("deleted", Uuid::from_bytes([3; 16]), (0, 5)) },
        Replica { partition: 1, ..replica("orders", ORDERS, (0, 5)) },
    ]);
    let image = recover(&sources, &[]).unwrap().image;
    assert!(image.topics.get("deleted").is_none());
    for topic in ["new", "orders"] {
        let partitions = &image.topics.get(topic).unwrap().partitions;
        assert_eq!((partitions.len(), &partitions[&1].isr), (2, &vec![2]));
        assert_eq!(image.configs.topic(topic).unwrap()["retention.ms"], "-1");
    }
    state(&mut sources[2]).replicas.push(replica("new", Uuid::from_bytes([4; 16]), (0, 5)));
    assert!(matches!(recover(&sources, &[]), Err(Refusal::TwoTopics { first: 2, second: 3, .. })));
}

#[test]
fn a_migration_continues_unless_a_broker_has_returned_to_zookeeper() {
    let mut image = image(&[1]);
    image.features.zk_migration_state = ZkMigrationState::Migration;
    let mut sources = brokers(&image);
    assert_eq!(recover(&sources, &[]).unwrap().image.sidecar.migration.unwrap().phase, MigrationPhase::Dual);
    state(&mut sources[1]).is_on_zookeeper = true;
    assert_eq!(recover(&sources, &[]).unwrap_err(), Refusal::BrokerOnZooKeeper(2));
}

#[test]
fn every_broker_has_to_be_heard_from_recently() {
    let mut sources = brokers(&image(&[1]));
    sources[0].backup.created_ms -= 2 * 3_600_000;
    sources[1].place = Place::RunningNode;
    assert_eq!(recover(&sources[..2], &[]).unwrap_err(), Refusal::MissingBrokers(vec![1, 3]));
    assert_eq!(recover(&sources, &[1, 2]).unwrap_err(), Refusal::ExcludedBrokerRuns(2));
    sources[2].backup.cluster_id = "other".to_owned();
    assert!(matches!(recover(&sources, &[1]), Err(Refusal::OtherCluster { .. })));
}

#[test]
fn an_in_sync_replica_on_a_failed_disk_is_waited_for_and_a_leftover_log_is_not_elected() {
    let image = image(&[1]);
    let mut sources = [brokers(&image), vec![broker(&image, 4, (40, 99))]].concat();
    state(&mut sources[0]).replicas = vec![Replica { may_be_new: false, ..replica("other", Uuid::ONE, (0, 0)) }];
    state(&mut sources[3]).replicas[0].topic_id = None;
    let rebuilt = recover(&sources, &[]).unwrap();
    assert_eq!((&orders(&rebuilt).isr, rebuilt.findings.offline_partitions.len()), (&vec![1], 1));
}

#[test]
fn later_changes_count_as_lost_only_if_something_shows_them() {
    let image = image(&[1, 2, 3]);
    let later_changes = |sources: &[Source], without_brokers: &[BrokerId]| {
        let request = request(without_brokers);
        let choice = choose(sources, &request).unwrap();
        rebuild(&choice, &request, Uuid::ONE).unwrap().later_changes(&choice, &request)
    };
    let mut running = brokers(&image);
    for source in &mut running {
        (source.place, state(source).is_running) = (Place::RunningNode, true);
    }
    assert_eq!(later_changes(&running, &[]), LaterChanges::None);
    assert_eq!(later_changes(&running[..2], &[3]), LaterChanges::NoneKnown);
    assert_eq!(later_changes(&brokers(&image), &[]), LaterChanges::NoneKnown);
    assert_eq!(later_changes(&brokers(&image)[..2], &[3]), LaterChanges::Unknown);
    running[2] = broker(&image, 3, (6, 10));
    assert_eq!(later_changes(&running, &[]), LaterChanges::InLogs);
}
