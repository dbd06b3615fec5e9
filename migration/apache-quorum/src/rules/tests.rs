//! Each rule, on small images.

use kedge_metadata_state::{
    Dialect, MetadataVersion, Record, TopicId,
    records::{MetadataRecord, PartitionRecord, RegisterBrokerRecord, TopicRecord},
};
use kedge_migration::verify::summarize;

use super::*;

/// Each broker has its ID, whether it is in migration mode, and whether it is fenced.
fn image(state: ZkMigrationState, brokers: &[(BrokerId, bool, bool)]) -> Image {
    let records = brokers.iter().map(|&(broker_id, is_migrating_zk_broker, fenced)| {
        let record = RegisterBrokerRecord { broker_id, is_migrating_zk_broker, fenced, ..Default::default() };
        Record::Metadata(MetadataRecord::RegisterBroker(record))
    });
    let mut image = Image::empty(Dialect::kraft(MetadataVersion::LATEST)).with_records(records).unwrap();
    image.features.zk_migration_state = state;
    image
}

#[test]
fn a_broker_in_zookeeper_mode_is_left_behind_even_if_it_is_down() {
    let image = image(ZkMigrationState::Migration, &[(1, false, false), (2, true, true), (3, false, true)]);
    assert_eq!(left_behind(&image, [4].into_iter()).unwrap().places, ["broker 2", "broker 4"]);
    assert_eq!(kraft_brokers(&image).unwrap().places, ["broker 1"]);
}

#[test]
fn the_only_copy_of_the_metadata_is_never_given_up() {
    use ZkMigrationState as S;
    let is_refused = |state| finalized(&image(state, &[(1, false, false)])).is_some();
    assert_eq!([S::None, S::PreMigration, S::Migration, S::PostMigration].map(is_refused), [true, false, false, true]);
    assert!(missing_log(Hold { claim_epoch: None, written_offset: Some(9) }).is_some());
    assert!(missing_log(Hold { claim_epoch: Some(2), written_offset: None }).is_none());
}

#[test]
fn the_next_epoch_is_above_each_of_its_sources() {
    let hold = |claim_epoch| Hold { claim_epoch: Some(claim_epoch), written_offset: Some(9) };
    assert_eq!([next_epoch(hold(100), 5, 5), next_epoch(hold(5), 100, 5), next_epoch(hold(5), 5, 100)], [101; 3]);
}

#[test]
fn a_copy_that_has_not_ended_is_explained() {
    let reason = |state, claim_epoch, expected: &[BrokerId]| {
        let (image, hold) = (image(state, &[(1, true, false)]), Hold { claim_epoch, written_offset: None });
        not_copied(&image, hold, &expected.iter().copied().collect()).places.concat()
    };
    assert!(reason(ZkMigrationState::PreMigration, None, &[1, 2]).ends_with("registration of broker 2"));
    assert!(reason(ZkMigrationState::PreMigration, None, &[1]).contains("has not begun"));
    assert!(reason(ZkMigrationState::PreMigration, Some(1), &[1]).contains("is copying"));
    assert!(reason(ZkMigrationState::Migration, Some(1), &[1]).contains("does not record it"));
}

#[test]
fn no_node_gets_a_file_for_apache_kafka_4_during_the_migration() {
    let is_blocked = |state| {
        let facts = facts(&image(state, &[(1, true, false)]), String::new(), String::new(), BTreeMap::new());
        facts.problems.iter().any(|problem| problem.is_blocking)
    };
    assert_eq!([ZkMigrationState::Migration, ZkMigrationState::PostMigration].map(is_blocked), [true, false]);
}

#[test]
fn zookeeper_may_skip_one_block_of_producer_ids_but_not_repeat_one() {
    let mut image = image(ZkMigrationState::Migration, &[]);
    image.next_producer_id = 6000;
    let compared = |next_producer_id| {
        without_known_differences(ZnodeSummary { next_producer_id, ..Default::default() }, &image).next_producer_id
    };
    assert_eq!([5000, 6000, 7000, 8000].map(compared), [5000, 6000, 6000, 8000]);
}

#[test]
fn a_partition_gets_new_epochs_and_still_compares_equal() {
    let partition = PartitionRecord {
        topic_id: TopicId::ONE,
        partition_id: 0,
        replicas: vec![1],
        isr: vec![1],
        leader: 1,
        leader_epoch: 4,
        partition_epoch: 7,
        ..Default::default()
    };
    let topic = TopicRecord { name: "t".to_owned(), topic_id: TopicId::ONE };
    let records = [MetadataRecord::Topic(topic), MetadataRecord::Partition(partition)].map(Record::Metadata);
    let image = image(ZkMigrationState::Migration, &[]).with_records(records).unwrap();
    let wanted = Epochs { topic: "t".to_owned(), partition_id: 0, leader_epoch: 5, partition_epoch: 8 };
    assert_eq!(next_partition_epochs(&image), [wanted]);

    let is_equal = |leader_epoch| {
        let mut tree = summarize(&image);
        tree.topics.get_mut("t").unwrap().partitions.get_mut(&0).unwrap().leader_epoch = leader_epoch;
        without_known_differences(tree, &image) == summarize(&image)
    };
    assert_eq!([3, 4, 5, 6].map(is_equal), [false, true, true, false]);
}
