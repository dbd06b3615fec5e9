//! The observer against controllers that are scripted.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::atomic::{AtomicBool, Ordering},
};

use kedge_metadata_state::records::{MetadataRecord, NoOpRecord};
use kedge_net::{
    connector::{self, memory::MemoryNetwork},
    dispatch::ApiTable,
    listener::{self, ListenerShared, RunningListener},
};
use kedge_protocol::{
    batch::BatchBuilder,
    messages::{
        BrokerHeartbeatRequest, BrokerHeartbeatResponse,
        fetch_response::{FetchableTopicResponse, LeaderIdAndEpoch, PartitionData},
    },
};
use kedge_replica::link::{ControllerLink as _, Heartbeat};
use parking_lot::Mutex;
use tokio::{net::TcpListener, time::timeout};

use super::*;
use crate::controller_link::kraft::KRaftLink;

fn batch(base_offset: i64, frame: &[u8]) -> Bytes {
    let mut builder = BatchBuilder::new(base_offset).partition_leader_epoch(1);
    builder.append(0, None, Some(frame), &[]);
    builder.build()
}

fn no_op() -> Vec<u8> {
    let mut frame = Vec::new();
    MetadataRecord::NoOp(NoOpRecord::default()).encode_frame(0, &mut frame).unwrap();
    frame
}

/// The APIs of a controller that answers each fetch by its offset.
fn fetches(answer: impl Fn(i64) -> PartitionData + Send + Sync + 'static) -> ApiTable {
    let mut apis = ApiTable::new();
    apis.serve(FETCH_VERSIONS, move |_, request: FetchRequest| {
        let partition = answer(request.topics[0].partitions[0].fetch_offset);
        let topic = FetchableTopicResponse { partitions: vec![partition], ..Default::default() };
        let response = FetchResponse { responses: vec![topic].into(), ..Default::default() };
        async move { response.into() }
    });
    apis
}

async fn voter(apis: ApiTable) -> RunningListener {
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    listener::start(socket, ListenerShared::for_test("CONTROLLER", apis)).unwrap()
}

fn observe<const N: usize>(voters: [(BrokerId, SocketAddr); N]) -> LogSource {
    LogSource::start(ObserverConfig {
        node_id: 7,
        cluster_id: "c".to_owned(),
        directory_id: Uuid::ZERO,
        log_id_files: Arc::default(),
        lineage: Default::default(),
        metrics: Arc::default(),
        connector: connector::plain(),
        voters: BTreeMap::from(voters.map(|(node_id, address)| (node_id, address.to_string()))).into(),
    })
}

/// The frozen voter's kernel accepts the connection and the request, and no response comes.
#[tokio::test]
async fn a_voter_that_is_frozen_does_not_hold_up_the_others() {
    let frozen = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let well = fetches(|_| PartitionData {
        current_leader: LeaderIdAndEpoch { leader_id: 2, leader_epoch: 1 },
        high_watermark: 0,
        ..Default::default()
    });
    let well = voter(well).await;
    let mut source = observe([(1, frozen.local_addr().unwrap()), (2, well.local_address)]);
    let event = timeout(REQUEST_TIMEOUT, source.next()).await.expect("sooner than the frozen one is given up");
    assert!(matches!(event, SourceEvent::CaughtUp { .. }), "{event:?}");
}

/// If the observer ended at a batch with a wrong CRC, the broker would keep leading with its last image.
#[tokio::test]
async fn a_damaged_answer_is_asked_for_again_and_an_unreadable_record_is_the_end() {
    let whole = batch(0, &no_op());
    let mut damaged = whole.to_vec();
    *damaged.last_mut().unwrap() ^= 1;
    // The first one is only read for who leads.
    let answers = [Bytes::new(), damaged.into(), whole, batch(1, b"no record")];
    let answers = Mutex::new(answers.into_iter());
    let apis = fetches(move |fetch_offset| PartitionData {
        current_leader: LeaderIdAndEpoch { leader_id: 1, leader_epoch: 1 },
        high_watermark: fetch_offset + 1,
        records: answers.lock().next().map(Records::Bytes),
        ..Default::default()
    });
    let voter = voter(apis).await;
    let mut source = observe([(1, voter.local_address)]);
    let mut next = async || timeout(Duration::from_secs(20), source.next()).await.expect("it goes on");
    let event = next().await;
    assert!(matches!(&event, SourceEvent::Records { stamp, .. } if stamp.metadata_offset == 0), "{event:?}");
    assert!(matches!(next().await, SourceEvent::CaughtUp { .. }));
    let end = next().await;
    assert!(matches!(&end, SourceEvent::Fault(SourceFault::Unreadable(why)) if why.contains("offset 1")), "{end:?}");
}

/// Otherwise the controller sees a healthy broker, and gives it partitions that it never hears of.
#[tokio::test(start_paused = true)]
async fn a_broker_asks_to_be_fenced_while_it_cannot_fetch_from_a_controller_that_answers_heartbeats() {
    let is_damaged = Arc::new(AtomicBool::new(true));
    let serves_damage = is_damaged.clone();
    let mut apis = fetches(move |fetch_offset| {
        let mut records = batch(fetch_offset, &no_op()).to_vec();
        *records.last_mut().unwrap() ^= u8::from(serves_damage.load(Ordering::Relaxed));
        PartitionData {
            current_leader: LeaderIdAndEpoch { leader_id: 1, leader_epoch: 1 },
            high_watermark: fetch_offset + 1,
            records: Some(Records::Bytes(records.into())),
            ..Default::default()
        }
    });
    apis.serve(0..=1, |_, request: BrokerHeartbeatRequest| async move {
        BrokerHeartbeatResponse { is_fenced: request.want_fence, ..Default::default() }.into()
    });
    let network = MemoryNetwork::new(|| Duration::from_millis(1));
    let incoming = network.listen(([10, 0, 0, 1], 9093).into()).unwrap();
    let _controller = listener::start(incoming, ListenerShared::for_test("CONTROLLER", apis)).unwrap();
    let connector = network.connector([10, 0, 0, 7].into());
    let voters = Controllers::from(BTreeMap::from([(1, "10.0.0.1:9093".to_owned())]));
    let mut source = LogSource::start(ObserverConfig {
        node_id: 7,
        cluster_id: "c".to_owned(),
        directory_id: Uuid::ZERO,
        log_id_files: Arc::default(),
        lineage: Default::default(),
        metrics: Arc::default(),
        connector: connector.clone(),
        voters: voters.clone(),
    });
    let time_limit = Duration::from_secs(9);
    let link = KRaftLink::start(7, "c".to_owned(), voters, source.leader(), connector, time_limit, time_limit);
    let is_fenced = async || {
        sleep(Duration::from_secs(2)).await;
        let heartbeat = Heartbeat {
            failed_replicas: 0,
            current_metadata_offset: -1,
            want_fence: false,
            want_shut_down: false,
            offline_log_dirs: Vec::new(),
            cordoned_log_dirs: None,
        };
        link.heartbeat(heartbeat).await.unwrap().is_fenced
    };
    let mut fenced = Vec::new();
    for _ in 0..10 {
        fenced.push(is_fenced().await);
    }
    assert_eq!(fenced.iter().position(|is_fenced| *is_fenced), Some(9), "15 s after the first heartbeat");
    let event = source.next().await;
    assert!(matches!(&event, SourceEvent::Fault(SourceFault::Stalled(why)) if why.contains("corrupt")), "{event:?}");

    is_damaged.store(false, Ordering::Relaxed);
    assert!(matches!(source.next().await, SourceEvent::Records { .. }));
    assert!(!is_fenced().await);
}

/// Apache Kafka would count the broker's fetches as the voter's acknowledgements, and commit records that the voter
/// lacks.
#[tokio::test]
async fn the_broker_of_a_combined_node_does_not_fetch_in_the_name_of_its_voter() {
    for (voter_id, expected) in [(1, 7), (7, NO_REPLICA_ID)] {
        let (sender, mut replica_ids) = mpsc::channel(1);
        let mut apis = ApiTable::new();
        apis.serve(FETCH_VERSIONS, move |_, request: FetchRequest| {
            let _ = sender.try_send(request.replica_state.replica_id);
            async { FetchResponse::default().into() }
        });
        let voter = voter(apis).await;
        let _source = observe([(voter_id, voter.local_address)]);
        assert_eq!(timeout(Duration::from_secs(20), replica_ids.recv()).await.unwrap(), Some(expected));
    }
}

#[test]
fn a_deposed_leader_alone_does_not_make_another_log() {
    let mut behind = VotersBehind::default();
    assert!(![3000, 3000, 3000].into_iter().any(|voter_id| behind.are_most_with(voter_id, 3)));
    assert!(behind.are_most_with(3001, 3));
    assert!(!behind.are_most_with(3002, 3), "told once");
    assert!(VotersBehind::default().are_most_with(1, 1));
}
