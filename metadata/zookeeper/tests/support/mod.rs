//! Records and plans, for the tests on the model and for those on real servers.

use kedge_metadata_state::{
    BrokerId, Delta, Image, Record, TopicId,
    image::ConfigResourceType,
    records::{ConfigRecord, MetadataRecord, PartitionChangeRecord, PartitionRecord, TopicRecord},
};
use kedge_metadata_store::Progress;
use kedge_zookeeper::{
    plan::{Plan, PlanError, PlanInput, PlanMode, plan},
    tree::{Tree, read_image},
    zk::Op,
};

/// The ID of the topic `orders`.
pub(crate) const TOPIC_ID: TopicId = TopicId::from_bytes([7; 16]);

/// A new topic whose partitions all have these replicas.
pub(crate) fn topic(name: &str, topic_id: TopicId, n_partitions: i32, replicas: &[BrokerId]) -> Vec<Record> {
    let mut records = vec![MetadataRecord::Topic(TopicRecord { name: name.to_owned(), topic_id }).into()];
    records.extend((0..n_partitions).map(|partition_id| partition(topic_id, partition_id, replicas, 0)));
    records
}

/// A partition after so many elections. Its first replica leads.
pub(crate) fn partition(topic_id: TopicId, partition_id: i32, replicas: &[BrokerId], elections: i32) -> Record {
    let record = PartitionRecord {
        partition_id,
        topic_id,
        replicas: replicas.to_vec(),
        isr: replicas.to_vec(),
        leader: replicas[0],
        leader_epoch: elections,
        partition_epoch: elections,
        directories: vec![TopicId::ZERO; replicas.len()],
        ..Default::default()
    };
    MetadataRecord::Partition(record).into()
}

/// An election in the first partition of `orders`.
pub(crate) fn elect(leader: BrokerId) -> Record {
    let record = PartitionChangeRecord { topic_id: TOPIC_ID, partition_id: 0, leader, ..Default::default() };
    MetadataRecord::PartitionChange(record).into()
}

pub(crate) fn config(kind: ConfigResourceType, name: &str, key: &str, value: Option<&str>) -> Record {
    let record = ConfigRecord {
        resource_type: kind as i8,
        resource_name: name.to_owned(),
        name: key.to_owned(),
        value: value.map(str::to_owned),
    };
    MetadataRecord::Config(record).into()
}

pub(crate) fn topic_config(name: &str, key: &str, value: Option<&str>) -> Record {
    config(ConfigResourceType::Topic, name, key, value)
}

/// A controller has written the metadata log to ZooKeeper up to an offset of its own epoch.
pub(crate) fn mirrored_up_to(kraft_metadata_offset: i64, kraft_controller_id: i32, epoch: i32) -> Progress {
    Progress { kraft_controller_id, kraft_controller_epoch: epoch, kraft_metadata_offset, kraft_metadata_epoch: epoch }
}

/// The image after these records, and the plan that writes them into `shadow`, which holds `before`.
pub(crate) fn plan_records(
    before: &Image,
    shadow: &Tree,
    records: &[Record],
    controller_epoch: i32,
    mode: PlanMode,
) -> (Image, Result<Plan, PlanError>) {
    let mut delta = Delta::new(before);
    delta.replay_all(records).expect("the records fit");
    let (after, touched) = delta.apply();
    let planned = plan(PlanInput { before, after: &after, touched: &touched, records, shadow, controller_epoch, mode });
    (after, planned)
}

/// What a client that is not under test would write for these records.
pub(crate) fn foreign_ops(shadow: &Tree, records: &[Record]) -> Vec<Op> {
    let (_, planned) = plan_records(&read_image(shadow).image, shadow, records, 1, PlanMode::Authority);
    planned.expect("the edit can be planned").stages.into_iter().flatten().flatten().collect()
}
