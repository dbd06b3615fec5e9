//! The cluster's metadata, and what a controller decides about it.

use kedge_controller::{
    Context, Decision, Random, Settings, activation,
    brokers::{HeartbeatRequest, RegisterBrokerRequest, heartbeat, register_broker},
    liveness::Liveness,
};
use kedge_metadata_state::{
    Authority, BrokerId, Dialect, Image, MetadataVersion, MonotonicTime, Record, TopicIdPartition, Uuid,
    image::{ConfigResourceType, PartitionImage, ZkMigrationState},
    metadata_version::METADATA_VERSION_FEATURE,
    records::{ConfigRecord, MetadataRecord, PartitionRecord, RegisterBrokerRecord, TopicRecord},
};
use kedge_migration::reconcile::zk_migration_state;

use super::{
    Model,
    intern::{Interned, Memo},
};

pub(super) const CLUSTER_ID: &str = "model";
pub(super) const TOPIC: &str = "t";
pub(super) const CONFIG: &str = "retention.ms";
/// The only partition.
pub(super) const PARTITION: TopicIdPartition =
    TopicIdPartition { topic_id: Uuid::from_bytes([7; 16]), partition_id: 0 };

/// What a controller is asked to decide.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Request {
    SetConfig(u8),
    /// The ZooKeeper controller makes the leader and the ISR agree with the brokers that have a znode.
    Revisit(Vec<BrokerId>),
    Register {
        broker_id: BrokerId,
        incarnation_id: Uuid,
        source: Authority,
    },
    Unfence(BrokerId),
    Fence(BrokerId),
    RemoveFencedFromCopy,
}

#[derive(Default)]
pub(super) struct Cache {
    decisions: Memo<(Interned<Image>, Request), Option<Interned<Image>>>,
    views: Memo<(Interned<Image>, BrokerId), Interned<Image>>,
}

pub(super) fn partition(image: &Image) -> Option<&PartitionImage> {
    image.topics.partition(&PARTITION.topic_id, PARTITION.partition_id).map(AsRef::as_ref)
}

pub(super) fn replay(image: &Image, records: &[Record]) -> Image {
    image.with_records(records).expect("the records fit the image")
}

/// What ZooKeeper holds at first: broker 1 leads, and all brokers are in sync.
pub(super) fn initial_zookeeper(broker_ids: &[BrokerId]) -> Image {
    let topic = TopicRecord { name: TOPIC.to_owned(), topic_id: PARTITION.topic_id };
    let partition = PartitionRecord {
        topic_id: PARTITION.topic_id,
        partition_id: PARTITION.partition_id,
        replicas: broker_ids.to_vec(),
        isr: broker_ids.to_vec(),
        leader: broker_ids[0],
        leader_epoch: 0,
        partition_epoch: 0,
        ..Default::default()
    };
    let records = [MetadataRecord::Topic(topic).into(), MetadataRecord::Partition(partition).into(), set_config(0)];
    replay(&Image::empty(Dialect::ZOOKEEPER), &records)
}

pub(super) fn initial_log() -> Image {
    let empty = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
    replay(&empty, &[zk_migration_state(ZkMigrationState::PreMigration)])
}

fn set_config(value: u8) -> Record {
    let record = ConfigRecord {
        resource_type: ConfigResourceType::Topic as i8,
        resource_name: TOPIC.to_owned(),
        name: CONFIG.to_owned(),
        value: Some(value.to_string()),
    };
    MetadataRecord::Config(record).into()
}

/// The model keeps the brokers' znodes apart from ZooKeeper's image. This adds them.
fn with_znodes(zookeeper: &Image, broker_ids: &[BrokerId]) -> Image {
    let registration = |&broker_id| RegisterBrokerRecord { broker_id, fenced: false, ..Default::default() };
    let records = broker_ids.iter().map(|broker_id| MetadataRecord::RegisterBroker(registration(broker_id)).into());
    replay(zookeeper, &records.collect::<Vec<_>>())
}

fn records<T>(decision: Decision<T>) -> Vec<Record> {
    decision.units.into_iter().flat_map(|unit| unit.records).collect()
}

/// None if the controller refuses.
fn decide(image: &Image, request: &Request) -> Option<Vec<Record>> {
    let view = match request {
        Request::Revisit(broker_ids) => with_znodes(image, broker_ids),
        // As in the controller's runtime: before the copy, the topics in the metadata log do not count.
        _ if image.features.zk_migration_state == ZkMigrationState::PreMigration => {
            Image { topics: Default::default(), ..image.clone() }
        }
        _ => image.clone(),
    };
    let settings = Settings { zookeeper_metadata_migration_enable: true, ..Settings::for_cluster(CLUSTER_ID, 100) };
    // A new process is refused while the old one's session lasts. That changes nothing, so every session has ended here.
    let mut liveness = Liveness::activate(&view, 0, MonotonicTime::from_ms(0), 0);
    let mut random = Random::new(0);
    let mut context = Context {
        image: &view,
        settings: &settings,
        now_ms: 1,
        monotonic_now: MonotonicTime::from_ms(1),
        next_offset: 0,
        random: &mut random,
    };
    match *request {
        Request::SetConfig(value) => Some(vec![set_config(value)]),
        Request::Revisit(_) => Some(records(activation::revisit(&mut context))),
        Request::RemoveFencedFromCopy => Some(records(activation::remove_fenced_broker_from_copy(&mut context))),
        Request::Register { broker_id, incarnation_id, source } => {
            let request = RegisterBrokerRequest {
                broker_id,
                cluster_id: CLUSTER_ID.to_owned(),
                incarnation_id,
                listeners: Vec::new(),
                features: [(METADATA_VERSION_FEATURE.to_owned(), (17, 21))].into(),
                rack: None,
                is_migrating_zk_broker: source == Authority::ZooKeeper,
                directories: vec![Uuid::from_bytes([100 + broker_id as u8; 16])],
                previous_broker_epoch: -1,
            };
            let decision = register_broker(&mut context, &mut liveness, &request);
            decision.response.is_ok().then(|| records(decision))
        }
        Request::Unfence(broker_id) | Request::Fence(broker_id) => {
            let request = HeartbeatRequest {
                broker_id,
                broker_epoch: 0,
                current_metadata_offset: 0,
                want_fence: matches!(request, Request::Fence(_)),
                want_shut_down: false,
                offline_directories: Vec::new(),
                cordoned_directories: None,
            };
            let decision = heartbeat(&mut context, &mut liveness, &request);
            decision.response.is_ok().then(|| records(decision))
        }
    }
}

impl Model {
    /// The image after the controller's decision; none if it refuses.
    pub(super) fn decide(&self, image: &Interned<Image>, request: Request) -> Option<Interned<Image>> {
        self.metadata.decisions.get((image.clone(), request.clone()), || {
            let records = decide(image, &request)?;
            Some(self.images.intern(replay(image, &records)))
        })
    }

    /// What a broker gets from the metadata log or from the ZooKeeper controller, without the parts that it never looks at.
    pub(super) fn view(&self, image: &Interned<Image>, broker_id: BrokerId) -> Interned<Image> {
        self.metadata.views.get((image.clone(), broker_id), || {
            let mut view = Image { sidecar: Default::default(), next_producer_id: 0, ..Image::clone(image) };
            if view.dialect.authority == Authority::ZooKeeper {
                return self.images.intern(with_znodes(&view, &[broker_id]));
            }
            view.cluster = Default::default();
            if let Some(own) = image.cluster.brokers.get(&broker_id) {
                let incarnation_id = own.incarnation_id;
                let record = RegisterBrokerRecord { broker_id, incarnation_id, ..Default::default() };
                view = replay(&view, &[MetadataRecord::RegisterBroker(record).into()]);
            }
            self.images.intern(view)
        })
    }
}
