//! Rounds against made-up Kedge brokers in ZooKeeper mode, on a network in memory and with a paused clock.

use std::{
    future::ready,
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use kedge_health::problems::{Health, Kind};
use kedge_migration::{
    node_api::{MetadataAuthority, NodeDescription, NodeReply, NodeRequest},
    node_report::*,
};
use kedge_net::{
    clock::SystemClock,
    connector::memory::MemoryNetwork,
    dispatch::ApiTable,
    listener::{self, ListenerShared, RunningListener},
    node_api,
};
use kedge_protocol::messages::{ProduceRequest, ProduceResponse};

use super::*;

const CLIENT: [u8; 4] = [10, 0, 0, 100];

fn host(id: i32) -> IpAddr {
    [10, 0, 0, id as u8].into()
}

fn answer(id: i32, partitions_count: i32, request: &NodeRequest) -> NodeReply {
    match request {
        NodeRequest::Describe => NodeReply::Described(Box::new(NodeDescription {
            node_id: id,
            authority: Some(MetadataAuthority::ZooKeeper),
            has_report: true,
            ..Default::default()
        })),
        NodeRequest::Report => {
            let registered = |id| {
                let listeners = vec![Listener { address: format!("{}:9092", host(id)), ..Default::default() }];
                (id, RegisteredBroker { listeners, ..Default::default() })
            };
            let broker = BrokerReport {
                is_zookeeper_connected: Some(true),
                zookeeper_controller: Some(3),
                ..Default::default()
            };
            NodeReply::Report(Box::new(NodeReport {
                brokers: (1..=3).map(registered).collect(),
                broker: Some(broker),
                ..Default::default()
            }))
        }
        _ => {
            let partition = |index| Partition { index, leader: Some(1), replicas: vec![1], in_sync: vec![1] };
            let topic = Topic { partitions: (0..partitions_count).map(partition).collect(), ..Default::default() };
            NodeReply::Partitions(PartitionTable { topics: vec![topic], reassignments: Vec::new() })
        }
    }
}

struct Brokers {
    network: MemoryNetwork,
    requests: Arc<AtomicUsize>,
    _listeners: Vec<RunningListener>,
}

impl Brokers {
    fn start(partitions_count: i32) -> Brokers {
        let (network, requests) = (MemoryNetwork::new(|| Duration::from_millis(1)), Arc::<AtomicUsize>::default());
        let start = |id| {
            let (mut apis, requests) = (ApiTable::of_current_node_for_test(), requests.clone());
            apis.serve(3..=3, |_, _: ProduceRequest| ready(ProduceResponse::default().into()));
            node_api::serve(&mut apis, move |_, request: NodeRequest| {
                requests.fetch_add(1, Ordering::Relaxed);
                ready(answer(id, partitions_count, &request))
            });
            listener::start(network.listen((host(id), 9092).into()).unwrap(), ListenerShared::for_test("L", apis))
                .unwrap()
        };
        let _listeners = (1..=3).map(start).collect();
        Brokers { network, requests, _listeners }
    }

    /// The status from brokers 1 and 2 as the bootstrap servers, and how long it took.
    async fn status(&self) -> (Status, Duration) {
        let connector = self.network.connector(CLIENT.into());
        let target = Target {
            given: Given { brokers: [1, 2].map(|id| format!("{}:9092", host(id)).into()).into(), ..Given::default() },
            to_brokers: connector.clone(),
            to_controllers: connector,
            security_protocol: SecurityProtocol::Plaintext,
            listener_name: None,
            zookeeper: None,
        };
        let began = Instant::now();
        (status(&target, TIMEOUT, &SystemClock).await, began.elapsed())
    }
}

#[tokio::test(start_paused = true)]
async fn the_number_of_requests_does_not_depend_on_the_partitions() {
    for partitions_count in [1, 5_000] {
        let brokers = Brokers::start(partitions_count);
        let (status, took) = brokers.status().await;
        assert_eq!((status.health, status.partitions.unwrap().total), (Health::Healthy, partitions_count as usize));
        assert_eq!(brokers.requests.load(Ordering::Relaxed), 3 * 2 + 1);
        assert!(took < TIMEOUT / 10, "{took:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn frozen_brokers_cost_one_timeout_together_also_as_the_first_address() {
    let brokers = Brokers::start(4);
    brokers.network.cut(CLIENT.into(), host(1));
    brokers.network.cut(CLIENT.into(), host(3));
    let (status, took) = brokers.status().await;
    let down = status.problems.iter().find(|it| it.kind == Kind::BrokerDown).unwrap();
    assert_eq!((&*down.nodes, status.partitions.unwrap().offline), (&[1, 3][..], 4));
    assert!(took <= TIMEOUT, "{took:?}");

    brokers.network.cut(CLIENT.into(), host(2));
    let (status, took) = brokers.status().await;
    assert_eq!((status.health, status.problems[0].kind), (Health::Unknown, Kind::NoAnswer));
    assert!(took <= TIMEOUT, "{took:?}");
}

#[tokio::test(start_paused = true)]
async fn a_source_that_freezes_between_the_stages_ends_the_round_in_time() {
    let brokers = Brokers::start(4);
    brokers.network.cut(CLIENT.into(), host(1));
    let freeze = async {
        tokio::time::sleep(TIMEOUT / 2).await;
        brokers.network.cut(CLIENT.into(), host(3));
    };
    let ((status, took), ()) = tokio::join!(brokers.status(), freeze);
    assert!(status.partitions.is_none() && status.health == Health::Unknown && took <= TIMEOUT, "{took:?} {status:?}");
}
