//! What quotas do to connections, on a network in memory and a clock that tests move.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use kedge_metadata_state::{
    image::{SecurityImage, security::client_quota_key},
    records::{ClientQuotaRecord, client_quota_record::EntityData},
};
use kedge_protocol::messages::{HeartbeatRequest, HeartbeatResponse};
use tokio::time::{Instant, sleep};

use crate::{
    client::NodeConnection,
    connector::{SharedConnector, memory::MemoryNetwork},
    dispatch::ApiTable,
    listener::{ListenerShared, RunningListener, start},
    quotas::{Client, Kind, Quotas},
};

const TIMEOUT: Duration = Duration::from_secs(60);
const ADDRESS: &str = "127.0.0.1:9092";

/// A listener under one default quota.
fn serve(entity_type: &str, key: &str, value: f64) -> (RunningListener, SharedConnector, Arc<Quotas>) {
    let mut apis = ApiTable::new();
    apis.serve(4..=4, |_, _: HeartbeatRequest| async { HeartbeatResponse::default().into() });
    let shared = ListenerShared::for_test("L", apis);
    let entity = vec![EntityData { entity_type: entity_type.to_owned(), entity_name: None }];
    let record = ClientQuotaRecord { entity, key: key.to_owned(), value, remove: false };
    let client_quotas = [(client_quota_key(&record), record)].into_iter().collect();
    let quotas = shared.quotas.clone();
    quotas.follow(&SecurityImage { client_quotas, ..Default::default() });
    let (network, address) = (MemoryNetwork::new(|| Duration::ZERO), ADDRESS.parse::<SocketAddr>().unwrap());
    (start(network.listen(address).unwrap(), shared).unwrap(), network.connector([127, 0, 0, 2].into()), quotas)
}

/// For how long the client is told to rest; none if it is not served.
async fn beat(connection: &mut NodeConnection) -> Option<i32> {
    connection.call(4, &HeartbeatRequest::default(), TIMEOUT).await.ok().map(|answer| answer.throttle_time_ms)
}

#[tokio::test(start_paused = true)]
async fn who_has_used_its_time_is_answered_at_once_and_then_not_heard_for_a_while() {
    let (_listener, connector, quotas) = serve("client-id", "request_percentage", 1.0);
    let mut greedy = NodeConnection::connect(&connector, ADDRESS, "greedy", TIMEOUT).await.unwrap();
    let mut modest = NodeConnection::connect(&connector, ADDRESS, "modest", TIMEOUT).await.unwrap();
    // A thread's second: this clock stands still while handlers work.
    quotas.charge(Kind::Request, Client { user: "ANONYMOUS", client_id: "greedy" }, 100.0);
    let began = Instant::now();
    assert_eq!((beat(&mut greedy).await, beat(&mut modest).await), (Some(1_000), Some(0)), "never more than a window");
    assert!(began.elapsed() < Duration::from_millis(100));
    beat(&mut greedy).await;
    assert!(began.elapsed() >= Duration::from_secs(1));
}

#[tokio::test(start_paused = true)]
async fn an_address_that_connects_too_often_is_turned_away_until_it_has_rested() {
    let (_listener, connector, _) = serve("ip", "connection_creation_rate", 1.0);
    let is_served = async || {
        let mut connection = NodeConnection::connect(&connector, ADDRESS, "c", TIMEOUT).await.unwrap();
        beat(&mut connection).await.is_some()
    };
    let mut served = 0;
    while served < 100 && is_served().await {
        served += 1;
    }
    // One a second, over Kafka's ten whole windows.
    assert_eq!(served, 10);
    sleep(Duration::from_secs(12)).await;
    assert!(is_served().await);
}

/// Each one waited for the timer: 8,000 clients took as many milliseconds, and those beyond the backlog far longer.
#[tokio::test(start_paused = true)]
async fn without_a_quota_nobody_waits_to_be_accepted() {
    let (network, address) = (MemoryNetwork::new(|| Duration::ZERO), ADDRESS.parse::<SocketAddr>().unwrap());
    let (incoming, shared) = (network.listen(address).unwrap(), ListenerShared::for_test("L", ApiTable::new()));
    let (connector, census) = (network.connector([127, 0, 0, 2].into()), shared.census.clone());
    let mut crowd = Vec::new();
    for _ in 0..50 {
        crowd.push(connector.connect(ADDRESS).await.unwrap());
    }
    // Between two ticks of the timer, as time is nearly always.
    tokio::time::advance(Duration::from_micros(100)).await;
    let _listener = start(incoming, shared).unwrap();
    for _ in 0..500 {
        tokio::task::yield_now().await;
    }
    assert_eq!(census.total.load(std::sync::atomic::Ordering::Relaxed), 50);
}
