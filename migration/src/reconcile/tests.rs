//! The copy, the queue of dual-write, and the preparation of a rollback.

use kedge_metadata_state::{
    Delta, Dialect, records,
    sidecar::{MigrationPhase, ReassignmentRequest},
};

use super::*;

pub(crate) fn facts(phase: MigrationPhase) -> MigrationFacts {
    MigrationFacts::new(1, phase)
}

pub(crate) fn topic_id(number: u8) -> TopicId {
    TopicId::from_bytes([number; 16])
}

pub(crate) fn topic(name: &str, number: u8) -> Record {
    MetadataRecord::Topic(records::TopicRecord { name: name.to_owned(), topic_id: topic_id(number) }).into()
}

pub(crate) fn partition(number: u8, partition_id: i32, leader_epoch: i32, partition_epoch: i32) -> Record {
    MetadataRecord::Partition(records::PartitionRecord {
        topic_id: topic_id(number),
        partition_id,
        replicas: vec![1, 2, 3],
        isr: vec![1, 2, 3],
        leader: 1,
        leader_epoch,
        partition_epoch,
        ..Default::default()
    })
    .into()
}

pub(crate) fn config(topic: &str, value: &str) -> Record {
    MetadataRecord::Config(records::ConfigRecord {
        resource_type: 2,
        resource_name: topic.to_owned(),
        name: "retention.ms".to_owned(),
        value: Some(value.to_owned()),
    })
    .into()
}

pub(crate) fn image(dialect: Dialect, records: &[Record]) -> Image {
    Image::from_records(dialect, records).expect("the records fit")
}

pub(super) fn raft(records: &[Record]) -> Image {
    let mut image = image(Dialect::kraft(MetadataVersion::LATEST), records);
    image.features.zk_migration_state = ZkMigrationState::PreMigration;
    image
}

/// The image once these entries are committed.
pub(super) fn after(raft: &Image, batches: &[Vec<Record>]) -> Image {
    let mut delta = Delta::new(raft);
    let is_marker = |record: &&Record| {
        use MetadataRecord::{BeginTransaction, EndTransaction};
        matches!(record, Record::Metadata(BeginTransaction(_) | EndTransaction(_)))
    };
    delta.replay_all(batches.iter().flatten().filter(|record| !is_marker(record))).expect("it fits");
    delta.apply().0
}

fn shown(batches: &[Vec<Record>]) -> String {
    let batch = |batch: &Vec<Record>| batch.iter().map(|record| format!("  {record}\n")).collect::<String>();
    batches.iter().map(batch).collect::<Vec<_>>().join("--\n")
}

#[test]
fn a_copy_is_one_transaction_that_ends_with_the_state() {
    let tree = image(Dialect::ZOOKEEPER, &[topic("a", 1), partition(1, 0, 3, 5), config("a", "10")]);
    let plan = copy(&raft(&[]), &tree, facts(MigrationPhase::Dual)).expect("can be copied");
    insta::assert_snapshot!(shown(&plan.batches), @"
    BeginTransaction(ZK Migration)
    Topic(a, AQEBAQEBAQEBAQEBAQEBAQ)
    Partition(AQEBAQEBAQEBAQEBAQEBAQ-0, leader 1 epoch 3, replicas [1, 2, 3], isr [1, 2, 3], partition epoch 5)
    Config(2 \"a\": retention.ms=10)
    ProducerIds(next 1000000)
    ZkMigrationState(1)
    Migration(generation 1, Dual)
    EndTransaction
    ");
    assert_eq!(plan.content_records, 4);
}

/// A reassignment in progress continues, and so does an old tool's request for it. A rollback leaves both in
/// ZooKeeper.
#[test]
fn a_reassignment_in_progress_survives_a_migration_and_a_rollback() {
    let moving = records::PartitionRecord {
        topic_id: topic_id(1),
        partition_id: 0,
        replicas: vec![4, 2, 3, 1],
        adding_replicas: vec![4],
        removing_replicas: vec![1],
        isr: vec![1, 2, 3],
        leader: 1,
        leader_epoch: 3,
        partition_epoch: 5,
        ..Default::default()
    };
    let request = ReassignmentRequest { topic: "a".to_owned(), partition: 0, replicas: vec![4, 2, 3] };
    let tree = [
        topic("a", 1),
        MetadataRecord::Partition(moving).into(),
        SidecarRecord::ReassignmentRequests { partitions: vec![request] }.into(),
    ];
    let tree = image(Dialect::ZOOKEEPER, &tree);
    let before = raft(&[]);
    let plan = copy(&before, &tree, facts(MigrationPhase::Dual)).expect("can be copied");
    let copied = after(&before, &plan.batches);
    let partition = copied.topics.partition(&topic_id(1), 0).expect("copied");
    assert_eq!((partition.target(), partition.origin()), (vec![4, 2, 3], vec![2, 3, 1]));
    assert_eq!(copied.sidecar.reassignment_requests, tree.sidecar.reassignment_requests);
    assert!(
        repair(&tree, &copied, |_| true)
            .iter()
            .all(|it| matches!(it, Record::Metadata(MetadataRecord::ProducerIds(_))))
    );
}

#[test]
fn a_second_copy_writes_the_differences_alone() {
    let first = [topic("a", 1), partition(1, 0, 3, 5), topic("b", 2), partition(2, 0, 0, 0)];
    let tree = [topic("a", 1), partition(1, 0, 4, 9), topic("c", 3), partition(3, 0, 0, 0)];
    let tree = image(Dialect::ZOOKEEPER, &tree);
    let plan = copy(&raft(&first), &tree, facts(MigrationPhase::Dual)).expect("can be copied");
    insta::assert_snapshot!(shown(&plan.batches), @"
    BeginTransaction(ZK Migration)
    RemoveTopic(AgICAgICAgICAgICAgICAg)
    Topic(c, AwMDAwMDAwMDAwMDAwMDAw)
    Partition(AwMDAwMDAwMDAwMDAwMDAw-0, leader 1 epoch 0, replicas [1, 2, 3], isr [1, 2, 3], partition epoch 0)
    Partition(AQEBAQEBAQEBAQEBAQEBAQ-0, leader 1 epoch 4, replicas [1, 2, 3], isr [1, 2, 3], partition epoch 9)
    ProducerIds(next 1000000)
    ZkMigrationState(1)
    Migration(generation 1, Dual)
    EndTransaction
    ");
}

#[test]
fn a_partition_without_state_gets_its_first_replica_as_leader() {
    let mut tree = image(Dialect::ZOOKEEPER, &[topic("a", 1), partition(1, 0, 3, 5)]);
    let mut new = tree.topics.get("a").expect("there").as_ref().clone();
    let state = PartitionImage {
        isr: vec![],
        leader: -1,
        leader_epoch: -1,
        partition_epoch: -1,
        ..(*new.partitions[&0]).clone()
    };
    new.partitions.insert(0, Arc::new(state));
    tree.topics.by_id.insert(topic_id(1), Arc::new(new));
    let plan = copy(&raft(&[]), &tree, facts(MigrationPhase::Dual)).expect("can be copied");
    let expected = "leader 1 epoch 0, replicas [1, 2, 3], isr [1, 2, 3], partition epoch 0";
    assert!(plan.batches[0][2].to_string().contains(expected), "{}", plan.batches[0][2]);
}

#[test]
fn the_only_log_directory_of_a_broker_holds_its_replicas() {
    let broker = |broker_id: i32, directories: &[u8]| -> Record {
        MetadataRecord::RegisterBroker(records::RegisterBrokerRecord {
            broker_id,
            log_dirs: directories.iter().map(|directory| Uuid::from_bytes([*directory; 16])).collect(),
            ..Default::default()
        })
        .into()
    };
    let tree = image(Dialect::ZOOKEEPER, &[topic("a", 1), partition(1, 0, 3, 5)]);
    let raft = raft(&[broker(1, &[11]), broker(2, &[21, 22])]);
    let copied = copy_target(&raft, &tree);
    let directories = &copied.topics.partition(&topic_id(1), 0).expect("copied").directories;
    // Broker 2 has two and says itself; broker 3 is not registered.
    assert_eq!(directories, &[Uuid::from_bytes([11; 16]), Uuid::ZERO, Uuid::ZERO]);
}

#[test]
fn batches_keep_their_limits_and_the_end_stays_whole() {
    let records: Vec<Record> = (0..BATCH_RECORDS_MAX as i32 - 1).map(|index| partition(1, index, 0, 0)).collect();
    let end = [zk_migration_state(ZkMigrationState::Migration), zk_migration_state(ZkMigrationState::Migration)];
    let batches = chunk(records, &end, MetadataVersion::LATEST).expect("fits");
    assert_eq!(batches.iter().map(Vec::len).collect::<Vec<_>>(), [BATCH_RECORDS_MAX - 1, 2]);
    let large = |index: i32| {
        let mut value = "x".repeat(30_000);
        value.push_str(&index.to_string());
        config("a", &value)
    };
    let batches = chunk((0..600).map(large).collect(), &end, MetadataVersion::LATEST).expect("fits");
    assert!(
        batches.len() == 3
            && batches.iter().all(|batch| size_bytes(batch, MetadataVersion::LATEST).expect("ok") <= BATCH_BYTES_MAX)
    );
    let too_long = config("a", &"x".repeat(40_000));
    assert!(matches!(chunk(vec![too_long], &end, MetadataVersion::LATEST), Err(CopyError::Unwritable { .. })));
}

fn at(last_offset: i64) -> LogPosition {
    LogPosition { leader_epoch: 1, last_offset }
}

#[test]
fn the_queue_coalesces_and_says_when_it_is_drained() {
    let mut queue = MirrorQueue::default();
    let tree = Arc::new(image(Dialect::ZOOKEEPER, &[topic("a", 1), partition(1, 0, 0, 0)]));
    queue.offer(Arc::new(raft(&[topic("a", 1), partition(1, 0, 1, 1)])), at(5));
    queue.offer(Arc::new(raft(&[topic("a", 1), partition(1, 0, 2, 2)])), at(9));
    assert!(queue.needs_listing() && queue.next_plan(|_| true).is_none() && queue.lag().is_none());
    queue.listed(tree);
    let plan = queue.next_plan(|_| true).expect("something differs");
    assert_eq!(plan.records, [partition(1, 0, 2, 2)].map(with_migrating_directories));
    queue.applied();
    assert!(!queue.is_flushed());
    assert_eq!(queue.to_mark(), Some(at(9)));
    queue.marked(at(9));
    assert!(queue.is_flushed() && queue.lag() == Some(0));
    // Only the local class moved: no write, but the position follows.
    queue.offer(Arc::new(raft(&[topic("a", 1), partition(1, 0, 2, 3)])), at(12));
    assert_eq!(queue.lag(), Some(3));
    assert!(queue.next_plan(|_| true).is_none() && queue.lag() == Some(0));
    queue.distrust();
    assert!(queue.needs_listing() && !queue.is_flushed());
}

fn with_migrating_directories(record: Record) -> Record {
    match record {
        Record::Metadata(MetadataRecord::Partition(mut partition)) => {
            partition.directories = vec![TopicId::ZERO; partition.replicas.len()];
            MetadataRecord::Partition(partition).into()
        }
        other => other,
    }
}

#[test]
fn what_zookeeper_cannot_hold_is_not_written() {
    let tree = Arc::new(image(Dialect::ZOOKEEPER, &[]));
    let mut queue = MirrorQueue::default();
    queue.listed(tree);
    queue.offer(Arc::new(raft(&[config("a", "1")])), at(1));
    assert!(queue.next_plan(|record| !matches!(record, Record::Metadata(MetadataRecord::Config(_)))).is_none());
}

#[test]
fn a_rollback_evens_and_pads() {
    let raft = raft(&[topic("a", 1), partition(1, 0, 3, 9), partition(1, 1, 3, 4), partition(1, 2, 3, 4)]);
    let tree = image(
        Dialect::ZOOKEEPER,
        &[topic("a", 1), partition(1, 0, 3, 2), partition(1, 1, 3, 4), partition(1, 2, 3, 7)],
    );
    let uneven = uneven_partitions(&raft, &tree);
    assert_eq!(uneven, [(topic_id(1), 0), (topic_id(1), 2)]);
    let batches = evening(&raft, &uneven);
    let mut delta = Delta::new(&raft);
    delta.replay_all(&batches[0]).expect("fits");
    let after = delta.image();
    let epochs = |partition_id| {
        let partition = after.topics.partition(&topic_id(1), partition_id).expect("there");
        (partition.leader_epoch, partition.partition_epoch)
    };
    assert_eq!([epochs(0), epochs(1), epochs(2)], [(4, 10), (3, 4), (4, 5)]);
    assert_eq!(after.next_producer_id, 1_000_000);
    let pad = PartitionPad { topic_name: "a".to_owned(), partition_id: 0, partition_epoch: 10 };
    assert_eq!(pads(after, &tree), [], "what is still to be written rises by that");
    let evened = [topic("a", 1), partition(1, 0, 4, 3), partition(1, 1, 3, 4), partition(1, 2, 4, 8)];
    assert_eq!(pads(after, &image(Dialect::ZOOKEEPER, &evened)), [pad]);
}
