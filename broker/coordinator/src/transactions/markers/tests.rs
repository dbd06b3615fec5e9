//! When a coordinator sends a marker again, against leaders that hang, crash or cannot be reached.

use std::net::SocketAddr;

use kedge_config::KafkaConfig;
use kedge_log::{LogManager, LogManagerConfig, OsFileSystem};
use kedge_metadata_state::{
    Authority, BrokerEpoch, Dialect, MetadataVersion, Record,
    image::{BrokerRegistration, Endpoint},
    records::{MetadataRecord, PartitionRecord, TopicRecord},
};
use kedge_net::{
    clock::SystemClock,
    connector::memory::MemoryNetwork,
    dispatch::ApiTable,
    listener::{self, ListenerShared, RunningListener},
    random::random_uuid,
};
use kedge_protocol::{
    Uuid,
    messages::{
        WriteTxnMarkersResponse,
        write_txn_markers_response::{
            WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
        },
    },
};
use kedge_replica::{LinkCell, Linked, Published, SourceStamp, link::NoLink};
use parking_lot::Mutex;
use tempfile::TempDir;

use super::*;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

fn address_of(broker_id: u8) -> SocketAddr {
    ([127, 0, 0, broker_id], 9092).into()
}

fn registration(broker_id: u8) -> MetadataRecord {
    let host = address_of(broker_id).ip().to_string();
    let listener = Endpoint { listener_name: "PLAINTEXT".to_owned(), host, port: 9092, security_protocol: 0 };
    let registration = BrokerRegistration { listeners: vec![listener], ..BrokerRegistration::new(broker_id.into(), 1) };
    MetadataRecord::RegisterBroker(registration.to_record())
}

/// Partition N of `orders` has the Nth leader.
fn led_by(leaders: &[BrokerId]) -> Published {
    let topic_id = Uuid::from_bytes([7; 16]);
    let partition = |(partition_id, leader): (i32, &BrokerId)| {
        let replicas = vec![2, 3];
        let isr = replicas.clone();
        let record = PartitionRecord { topic_id, partition_id, replicas, isr, leader: *leader, ..Default::default() };
        MetadataRecord::Partition(record)
    };
    let topic = MetadataRecord::Topic(TopicRecord { name: "orders".to_owned(), topic_id });
    let records = [registration(2), registration(3), topic].into_iter().chain((0..).zip(leaders).map(partition));
    let records: Vec<Record> = records.map(Record::from).collect();
    let image = Image::from_records(Dialect::kraft(MetadataVersion::LATEST), &records).unwrap();
    let stamp = SourceStamp { authority: Authority::KRaft, controller_epoch: 1, metadata_offset: 0 };
    Published { image: Arc::new(image), stamp }
}

/// The coordinator on broker 1. Broker 2 never answers a marker, and broker 3 accepts each at once.
struct Cluster {
    network: MemoryNetwork,
    markers: Markers,
    began: Instant,
    /// The second, the broker and the partitions of each request that has arrived.
    arrivals: Arc<Mutex<Vec<Arrival>>>,
    _log_dir: TempDir,
}

type Arrival = (u64, u8, Vec<i32>);

impl Cluster {
    fn new(leaders: &[BrokerId]) -> Cluster {
        let network = MemoryNetwork::new(|| Duration::ZERO);
        let log_dir = tempfile::tempdir().unwrap();
        let config = Arc::new(KafkaConfig { node_id: 1, ..KafkaConfig::for_test() });
        let clock = Arc::new(SystemClock);
        let image = Arc::new(ImageCell::new(led_by(leaders)));
        let broker_epoch = BrokerEpoch { authority: Authority::KRaft, value: 1 };
        let link = Arc::new(LinkCell::new(Linked { link: Arc::new(NoLink), broker_epoch }));
        let logs = LogManagerConfig::new(vec![log_dir.path().to_path_buf()]);
        let (logs, _) = LogManager::open(logs, Arc::new(OsFileSystem), clock.clone(), Box::new(random_uuid)).unwrap();
        let connector = network.connector(address_of(1).ip());
        let replicas =
            ReplicaManager::new(config.clone(), Arc::new(logs), image.clone(), link, connector.clone(), clock.clone());
        let markers = Markers {
            broker_id: 1,
            image,
            groups: GroupCoordinator::new(
                &config,
                replicas.clone(),
                Arc::new(crate::groups::tests::NoStates),
                clock.clone(),
            ),
            replicas,
            leaders: ConnectionPool::new(connector, "PLAINTEXT", "test"),
            clock,
            timeout: REQUEST_TIMEOUT,
        };
        Cluster { network, markers, began: Instant::now(), arrivals: Arc::default(), _log_dir: log_dir }
    }

    fn start_broker(&self, broker_id: u8) -> RunningListener {
        let began = self.began;
        let arrivals = self.arrivals.clone();
        let mut apis = ApiTable::new();
        apis.serve(0..=1, move |_, mut request: WriteTxnMarkersRequest| {
            let topic = request.markers.remove(0).topics.remove(0);
            arrivals.lock().push((began.elapsed().as_secs(), broker_id, topic.partition_indexes.clone()));
            async move {
                if broker_id == 2 {
                    std::future::pending::<()>().await;
                }
                let accepted = |partition_index| WritableTxnMarkerPartitionResult { partition_index, error_code: 0 };
                let partitions = topic.partition_indexes.into_iter().map(accepted).collect();
                let topics = vec![WritableTxnMarkerTopicResult { name: topic.name, partitions }];
                WriteTxnMarkersResponse { markers: vec![WritableTxnMarkerResult { producer_id: 7, topics }] }.into()
            }
        });
        let socket = self.network.listen(address_of(broker_id)).unwrap();
        listener::start(socket, ListenerShared::for_test("PLAINTEXT", apis)).unwrap()
    }

    /// Aborts a transaction in all partitions. `after_2_s` runs meanwhile.
    async fn abort(&self, after_2_s: impl FnOnce()) -> Vec<Arrival> {
        let _brokers = [self.start_broker(2), self.start_broker(3)];
        let image = self.markers.image.load().image;
        let all = image.topics.get("orders").unwrap().partitions.keys().copied().collect();
        let partitions = [("orders".to_owned(), all)].into();
        let marking = Marking {
            transactional_id: "payments".to_owned(),
            producer: (7, 0),
            is_commit: false,
            version: Default::default(),
            partitions,
        };
        let change = async {
            tokio::time::sleep(Duration::from_secs(2)).await;
            after_2_s();
        };
        let send = self.markers.send(
            &marking,
            ShardTerm {
                id: kedge_metadata_state::TopicIdPartition { topic_id: Uuid::ZERO, partition_id: 0 },
                leader_epoch: 0,
                since: self.began,
            },
        );
        tokio::join!(timeout(REQUEST_TIMEOUT * 3, send), change).0.expect("the markers are accepted");
        self.arrivals.lock().clone()
    }

    fn elect(&self, leaders: &[BrokerId]) {
        self.markers.image.store(led_by(leaders));
    }
}

#[tokio::test(start_paused = true)]
async fn a_marker_in_flight_is_sent_to_a_new_leader_only_after_its_timeout() {
    let cluster = Cluster::new(&[2]);
    assert_eq!(cluster.abort(|| cluster.elect(&[3])).await, [(0, 2, vec![0]), (30, 3, vec![0])]);
}

#[tokio::test(start_paused = true)]
async fn a_marker_is_sent_again_when_its_leader_closes_the_connection() {
    let cluster = Cluster::new(&[2]);
    let crash = || {
        cluster.network.close(address_of(2).ip());
        cluster.elect(&[3]);
    };
    assert_eq!(cluster.abort(crash).await, [(0, 2, vec![0]), (2, 3, vec![0])]);
}

#[tokio::test(start_paused = true)]
async fn a_marker_that_could_not_be_sent_goes_to_a_new_leader_at_once() {
    let cluster = Cluster::new(&[2]);
    cluster.network.cut(address_of(1).ip(), address_of(2).ip());
    assert_eq!(cluster.abort(|| cluster.elect(&[3])).await, [(2, 3, vec![0])]);
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_hangs_does_not_delay_the_markers_of_other_partitions() {
    let cluster = Cluster::new(&[2, -1]);
    assert_eq!(cluster.abort(|| cluster.elect(&[3, 3])).await, [(0, 2, vec![0]), (2, 3, vec![1]), (30, 3, vec![0])]);
}
