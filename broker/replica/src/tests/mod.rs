//! Tests of replicas on real logs in temporary directories, with a controller that does what the test says.

mod candidate;
mod configs;
mod handlers;
mod idle;
mod last_replica;
mod late_transactions;
mod moves;
mod partition;
mod recovery;
mod relay;
mod replication;
mod retries;
mod scrub;
mod storage;
mod strays;

use std::{
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use kedge_log::{FileSystem, LogManager, LogManagerConfig, ManualClock, OsFileSystem};
use kedge_metadata_state::{
    Authority, BrokerEpoch, BrokerId, Delta, Dialect, Image, MetadataVersion, Record, TopicIdPartition,
    records::{
        ConfigRecord, MetadataRecord, PartitionRecord, RegisterBrokerRecord, TopicRecord,
        register_broker_record::BrokerEndpoint,
    },
};
use kedge_metadata_store::Registration;
use kedge_net::{connector, context::RequestContext};
use kedge_protocol::{ErrorCode, Uuid, batch::BatchBuilder};
use parking_lot::Mutex;
use tempfile::TempDir;

use super::{ReplicaConfig, ReplicaManager};
use crate::{
    LinkCell, Linked,
    link::{
        CommittedIsr, Comparison, ControllerLink, DirectoryAssignment, Heartbeat, HeartbeatReply, IsrChange, IsrReply,
        LinkError, ProducerIdBlock, Transfer, Verdict,
    },
};

pub(super) const TOPIC: Uuid = Uuid::from_bytes([7; 16]);
pub(super) const TOPIC_NAME: &str = "orders";

pub(super) fn id(partition_id: i32) -> TopicIdPartition {
    TopicIdPartition { topic_id: TOPIC, partition_id }
}

/// A controller that commits every ISR it is asked for, unless told to fail.
#[derive(Debug, Default)]
pub(super) struct FakeLink {
    pub(super) asked: Mutex<Vec<IsrChange>>,
    /// What the next proposals are answered with, first in first out.
    pub(super) failures: Mutex<Vec<Result<ErrorCode, LinkError>>>,
    /// Where it was told that replicas are.
    pub(super) assigned: Mutex<Vec<DirectoryAssignment>>,
    /// The answer to every comparison of logs. Without one, this controller does not support the request.
    pub(super) verdict: Mutex<Option<Verdict>>,
    pub(super) transfers: Mutex<Vec<Transfer>>,
}

#[async_trait]
impl ControllerLink for FakeLink {
    fn controller_for_clients(&self) -> Option<BrokerId> {
        None
    }

    async fn register(&self, _registration: Registration) -> Result<i64, LinkError> {
        Err(LinkError::NotController)
    }

    async fn heartbeat(&self, _heartbeat: Heartbeat) -> Result<HeartbeatReply, LinkError> {
        Err(LinkError::NotController)
    }

    async fn alter_partition(&self, changes: Vec<IsrChange>) -> Result<Vec<IsrReply>, LinkError> {
        self.asked.lock().extend(changes.clone());
        let failure = {
            let mut failures = self.failures.lock();
            (!failures.is_empty()).then(|| failures.remove(0))
        };
        let refusal = failure.transpose()?;
        let reply = |change: IsrChange| IsrReply {
            topic_id: change.topic_id,
            partition_id: change.partition_id,
            result: match refusal {
                Some(code) => Err(code),
                None => Ok(CommittedIsr {
                    leader: 1,
                    leader_epoch: change.leader_epoch,
                    isr: change.new_isr.iter().map(|(broker_id, _)| *broker_id).collect(),
                    leader_recovery_state: change.leader_recovery_state,
                    partition_epoch: change.partition_epoch + 1,
                }),
            },
        };
        Ok(changes.into_iter().map(reply).collect())
    }

    async fn compare_logs(&self, comparisons: Vec<Comparison>) -> Result<Vec<Verdict>, LinkError> {
        let verdict = self.verdict.lock().clone().ok_or(LinkError::Refused(ErrorCode::UNSUPPORTED_VERSION))?;
        Ok(vec![verdict; comparisons.len()])
    }

    async fn transfer_leadership(&self, transfers: Vec<Transfer>) -> Result<(), LinkError> {
        self.transfers.lock().extend(transfers);
        Ok(())
    }

    async fn assign_directories(&self, assignments: Vec<DirectoryAssignment>) -> Result<(), LinkError> {
        self.assigned.lock().extend(assignments);
        Ok(())
    }

    async fn allocate_producer_ids(&self) -> Result<ProducerIdBlock, LinkError> {
        Err(LinkError::NotController)
    }

    async fn admin(&self, _context: &RequestContext, _body: Bytes) -> Result<Bytes, LinkError> {
        Err(LinkError::NotController)
    }
}

/// A broker's replicas, its metadata, and its controller.
pub(super) struct TestBroker {
    pub(super) manager: Arc<ReplicaManager>,
    pub(super) link: Arc<FakeLink>,
    pub(super) clock: Arc<ManualClock>,
    image: Mutex<Image>,
    pub(super) dir: TempDir,
}

pub(super) fn registered(broker_id: BrokerId, broker_epoch: i64, port: u16, fenced: bool) -> Record {
    let endpoint =
        BrokerEndpoint { name: "PLAINTEXT".to_owned(), host: "127.0.0.1".to_owned(), port, security_protocol: 0 };
    let record =
        RegisterBrokerRecord { broker_id, broker_epoch, fenced, end_points: vec![endpoint], ..Default::default() };
    MetadataRecord::RegisterBroker(record).into()
}

pub(super) fn topic(topic_id: Uuid) -> Record {
    MetadataRecord::Topic(TopicRecord { name: TOPIC_NAME.to_owned(), topic_id }).into()
}

/// A partition's state: leader, leader epoch, ISR, partition epoch; its replicas are 1, 2 and 3.
pub(super) fn state(
    id: TopicIdPartition,
    leader: BrokerId,
    leader_epoch: i32,
    isr: &[BrokerId],
    partition_epoch: i32,
) -> PartitionRecord {
    PartitionRecord {
        partition_id: id.partition_id,
        topic_id: id.topic_id,
        replicas: vec![1, 2, 3],
        isr: isr.to_vec(),
        leader,
        leader_epoch,
        partition_epoch,
        ..Default::default()
    }
}

/// The record of a [`state`].
fn partition_record(
    id: TopicIdPartition,
    leader: BrokerId,
    leader_epoch: i32,
    isr: &[BrokerId],
    partition_epoch: i32,
) -> Record {
    MetadataRecord::Partition(state(id, leader, leader_epoch, isr, partition_epoch)).into()
}

pub(super) fn with_replicas(replicas: &[BrokerId], state: PartitionRecord) -> Record {
    MetadataRecord::Partition(PartitionRecord { replicas: replicas.to_vec(), ..state }).into()
}

fn config(resource_type: i8, resource_name: &str, name: &str, value: &str) -> Record {
    let (resource_name, name) = (resource_name.to_owned(), name.to_owned());
    MetadataRecord::Config(ConfigRecord { resource_type, resource_name, name, value: Some(value.to_owned()) }).into()
}

pub(super) fn kraft() -> Dialect {
    Dialect::kraft(MetadataVersion::LATEST)
}

impl TestBroker {
    pub(super) fn start(broker_id: BrokerId) -> TestBroker {
        TestBroker::start_with(ReplicaConfig::for_test(broker_id))
    }

    pub(super) fn start_forwarding(broker_id: BrokerId) -> TestBroker {
        TestBroker::start_with(ReplicaConfig { forwards_produce: true, ..ReplicaConfig::for_test(broker_id) })
    }

    pub(super) fn start_with(config: ReplicaConfig) -> TestBroker {
        TestBroker::start_in(tempfile::tempdir().unwrap(), &[""], config, kraft(), Arc::new(OsFileSystem))
    }

    /// Broker 1 with the default config, on the real file system.
    fn start_on_disk(dir: TempDir, names: &[&str], dialect: Dialect) -> TestBroker {
        TestBroker::start_in(dir, names, ReplicaConfig::for_test(1), dialect, Arc::new(OsFileSystem))
    }

    /// With these log directories below `dir`.
    pub(super) fn start_in(
        dir: TempDir,
        names: &[&str],
        config: ReplicaConfig,
        dialect: Dialect,
        file_system: Arc<dyn FileSystem>,
    ) -> TestBroker {
        let clock = Arc::new(ManualClock::new(1_700_000_000_000));
        let logs = LogManagerConfig::new(names.iter().map(|name| dir.path().join(name)).collect());
        let drawn = AtomicI64::new(0);
        let new_id = Box::new(move || Uuid::from_bytes([0xab + drawn.fetch_add(1, Ordering::SeqCst) as u8; 16]));
        let (logs, _) = LogManager::open(logs, file_system, clock.clone(), new_id).unwrap();
        let link = Arc::new(FakeLink::default());
        let epoch = BrokerEpoch { authority: Authority::KRaft, value: 10 + i64::from(config.broker_id) };
        let cell = LinkCell::new(Linked { link: link.clone(), broker_epoch: epoch });
        let image = Image::empty(dialect);
        let (first, connector) = (Arc::new(image.clone()), connector::plain());
        let manager =
            ReplicaManager::with_config(config, Arc::new(logs), first, Arc::new(cell), connector, clock.clone());
        TestBroker { manager: Arc::new(manager), link, clock, image: Mutex::new(image), dir }
    }

    /// Brokers 1, 2 and 3 with the epochs 11, 12 and 13, and the topic.
    pub(super) fn with_cluster(self, ports: [u16; 3]) -> TestBroker {
        let brokers = [1, 2, 3]
            .map(|broker_id| registered(broker_id, 10 + i64::from(broker_id), ports[broker_id as usize - 1], false));
        self.learn(brokers.into_iter().chain([topic(TOPIC)]));
        self
    }

    /// Metadata arrives.
    pub(super) fn learn(&self, records: impl IntoIterator<Item = Record>) -> Image {
        let mut image = self.image.lock();
        let mut delta = Delta::new(&image);
        for record in records {
            delta.replay(&record).unwrap();
        }
        let (next, touched) = delta.apply();
        self.manager.apply(&image, &next, &touched);
        *image = next.clone();
        next
    }

    /// Switches the metadata source, with this image.
    pub(super) fn switch_to(&self, change: impl FnOnce(&mut Image)) {
        let mut image = self.image.lock();
        let mut target = image.clone();
        change(&mut target);
        let mut delta = Delta::new(&image);
        delta.replace(&target);
        let (next, touched) = delta.apply();
        self.manager.apply(&image, &next, &touched);
        *image = next;
    }

    pub(super) fn log_end_offset(&self) -> i64 {
        self.manager.find(id(0)).unwrap().log().log_end_offset()
    }

    pub(super) fn high_watermark(&self) -> i64 {
        self.manager.find(id(0)).unwrap().log().high_watermark()
    }

    /// Sends what waits to the controller once.
    pub(super) async fn propose(&self, partition_id: i32) -> usize {
        let partition = self.manager.find(id(partition_id)).unwrap();
        let proposal = partition.proposal().map(|proposal| (partition, proposal));
        super::isr::send(&self.manager.context, proposal.as_slice()).await.len()
    }
}

/// Broker 1 of the cluster, with the log directories `a` and `b`.
fn with_directories() -> TestBroker {
    TestBroker::start_on_disk(tempfile::tempdir().unwrap(), &["a", "b"], kraft()).with_cluster([0; 3])
}

/// A batch of `values`.
pub(super) fn batch(values: &[&str]) -> Bytes {
    let mut builder = BatchBuilder::new(0);
    for value in values {
        builder.append(1_700_000_000_000, None, Some(value.as_bytes()), &[]);
    }
    builder.build()
}
