//! What a broker says to controllers of any age, and how it catches up with them.

use std::sync::Arc;

use kedge_metadata_state::{Dialect, Image, MetadataVersion, Uuid};
use kedge_net::{
    connector,
    dispatch::ApiTable,
    listener::{self, ListenerShared, RunningListener},
};
use kedge_protocol::messages::{
    AlterPartitionResponse, BrokerHeartbeatResponse, DescribeQuorumResponse, describe_quorum_response,
};
use kedge_replica::Published;
use tokio::{net::TcpListener, sync::Semaphore, time::timeout};

use super::*;

/// Controllers of 2.7 to 3.1 know topics by name, those before 3.5 no broker epochs.
#[test]
fn isr_changes_are_written_for_the_version_that_the_controller_speaks() {
    let topic_id = Uuid::from_bytes([7; 16]);
    let change = IsrChange {
        topic_id,
        partition_id: 3,
        leader_epoch: 5,
        partition_epoch: 9,
        new_isr: vec![(1, 100), (2, 200)],
        leader_recovery_state: LeaderRecoveryState::Recovered,
    };
    let name_of = |_: &TopicId| Some("orders".to_owned());
    for api_version in 0..=3 {
        let topics = by_topic(std::slice::from_ref(&change), api_version, name_of);
        let request = AlterPartitionRequest { broker_id: 1, broker_epoch: 1, topics: topics.into() };
        let mut out = Encoder::new();
        request.encode(api_version, &mut out).unwrap();
        let read = AlterPartitionRequest::decode(api_version, &mut Decoder::new(out.into_bytes())).unwrap();
        let topic = read.topics.iter().next().unwrap().into_owned();
        let partition = &topic.partitions[0];
        let with_epochs: Vec<_> =
            partition.new_isr_with_epochs.iter().map(|it| (it.broker_id, it.broker_epoch)).collect();
        match api_version {
            0 | 1 => assert_eq!((topic.topic_name.as_str(), topic.topic_id), ("orders", Uuid::ZERO)),
            _ => assert_eq!((topic.topic_name.as_str(), topic.topic_id), ("", topic_id)),
        }
        match api_version {
            3 => assert_eq!(with_epochs, [(1, 100), (2, 200)]),
            _ => assert_eq!(partition.new_isr, [1, 2]),
        }
    }
    let answer = alter_partition_response::TopicData {
        topic_name: "orders".to_owned(),
        partitions: vec![alter_partition_response::PartitionData {
            partition_index: 3,
            isr: vec![1, 2],
            ..Default::default()
        }],
        ..Default::default()
    };
    let replies = isr_replies(vec![(topic_id, 3)], vec![answer], |name| (name == "orders").then_some(topic_id));
    assert_eq!(replies[0].result.as_ref().unwrap().isr, [1, 2]);
    assert!(by_topic(&[change], 1, |_| None).is_empty(), "nobody could tell which topic is meant");
}

/// A topic was still in Metadata after the answer to its deletion.
#[tokio::test]
async fn catching_up_ends_when_the_image_has_what_was_committed() {
    let mut apis = ApiTable::new();
    apis.serve(0..=2, |_, request: DescribeQuorumRequest| async move {
        let topics = request.topics.into_iter().map(|topic| describe_quorum_response::TopicData {
            topic_name: topic.topic_name,
            partitions: vec![describe_quorum_response::PartitionData { high_watermark: 42, ..Default::default() }],
        });
        DescribeQuorumResponse { topics: topics.collect(), ..Default::default() }.into()
    });
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let controller = listener::start(socket, ListenerShared::for_test("CONTROLLER", apis)).unwrap();
    let voters = BTreeMap::from([(3000, controller.local_address.to_string())]);
    let leader = watch::Sender::new(QuorumLeader { leader_id: Some(3000), leader_epoch: 1 });
    let second = Duration::from_secs(1);
    let link = KRaftLink::start(
        1,
        "c".to_owned(),
        voters.into(),
        leader.subscribe(),
        connector::plain(),
        18 * second,
        30 * second,
    );
    let at = |metadata_offset| Published {
        image: Arc::new(Image::empty(Dialect::kraft(MetadataVersion::LATEST))),
        stamp: SourceStamp { authority: Authority::KRaft, controller_epoch: 1, metadata_offset },
    };
    let image = ImageCell::new(at(40));
    let mut catching_up = std::pin::pin!(link.catch_up(&image));
    assert!(timeout(second / 5, &mut catching_up).await.is_err(), "offset 41 is committed");
    image.store(at(41));
    timeout(20 * second, catching_up).await.expect("it has everything");
}

/// A controller that counts heartbeats and ISR changes in `received`. It answers them unless it hangs.
async fn controller(hangs: bool, received: &Arc<Semaphore>) -> RunningListener {
    let received = received.clone();
    let receive = move || {
        received.add_permits(1);
        async move {
            if hangs {
                std::future::pending::<()>().await;
            }
        }
    };
    let mut apis = ApiTable::new();
    let receive_heartbeat = receive.clone();
    apis.serve(1..=1, move |_, _: BrokerHeartbeatRequest| {
        let received = receive_heartbeat();
        async move {
            received.await;
            BrokerHeartbeatResponse::default().into()
        }
    });
    apis.serve(2..=3, move |_, _: AlterPartitionRequest| {
        let received = receive();
        async move {
            received.await;
            AlterPartitionResponse::default().into()
        }
    });
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    listener::start(socket, ListenerShared::for_test("CONTROLLER", apis)).unwrap()
}

#[tokio::test]
async fn no_request_waits_for_a_hung_controller_once_its_successor_is_known() {
    const SOON: Duration = Duration::from_secs(10);
    const NEVER: Duration = Duration::from_secs(3600);
    let received_by_old = Arc::new(Semaphore::new(0));
    let received_by_new = Arc::new(Semaphore::new(0));
    let old = controller(true, &received_by_old).await;
    let new = controller(false, &received_by_new).await;
    let voters = BTreeMap::from([(1, old.local_address.to_string()), (2, new.local_address.to_string())]);
    let leader = watch::Sender::new(QuorumLeader { leader_id: Some(1), leader_epoch: 1 });
    let link = KRaftLink::start(7, "c".to_owned(), voters.into(), leader.subscribe(), connector::plain(), NEVER, NEVER);
    let heartbeat = Heartbeat {
        failed_replicas: 0,
        current_metadata_offset: 0,
        want_fence: false,
        want_shut_down: false,
        offline_log_dirs: Vec::new(),
        cordoned_log_dirs: None,
    };
    let election = async {
        received_by_old.acquire_many(2).await.unwrap().forget();
        leader.send_replace(QuorumLeader { leader_id: Some(2), leader_epoch: 2 });
    };
    let requests = async {
        tokio::join!(
            link.heartbeat(heartbeat.clone()),
            link.heartbeat(heartbeat),
            link.alter_partition(Vec::new()),
            election
        )
    };
    let (sent, queued, isr_change, ()) = timeout(SOON, requests).await.expect("none waits for its timeout");
    assert!(sent.is_ok() && queued.is_ok(), "{sent:?} {queued:?}");
    assert!(matches!(isr_change, Err(LinkError::Unknown(_))), "the old controller may have committed it");
    assert_eq!(received_by_new.available_permits(), 2, "only the heartbeats are sent again");
}
