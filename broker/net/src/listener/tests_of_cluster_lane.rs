//! Which connections leave the clients' threads and memory.

use std::{net::Ipv4Addr, sync::Arc, time::Duration};

use bytes::Bytes;
use kedge_protocol::ApiKey;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    runtime::{Builder, Runtime},
    time::timeout,
};

use super::{ListenerShared, RunningListener, start, tests::request_with};
use crate::{
    connection::{ClusterLane, FrameBudget},
    context::{AllowAll, Authorizer, Operation, RequestContext, Resource},
    dispatch::ApiTable,
};

const OTHER: ApiKey = ApiKey(30_001);
const SOON: Duration = Duration::from_secs(5);

#[derive(Debug)]
struct DenyAll;

impl Authorizer for DenyAll {
    fn authorize(&self, _: &RequestContext, _: Operation, _: Resource<'_>) -> bool {
        false
    }
}

/// Its clients have no memory for large requests. Each response says whether its handler ran in the lane.
async fn listen(lane: &Runtime, authorizer: Arc<dyn Authorizer>) -> (RunningListener, TcpStream) {
    let mut apis = ApiTable::new();
    for key in [ApiKey::UPDATE_METADATA, OTHER] {
        apis.serve_private_checked_by_handler(key, |_, _| async {
            Ok(Bytes::from(vec![u8::from(std::thread::current().name() == Some("lane"))]))
        });
    }
    let cluster_lane = Some(ClusterLane { threads: lane.handle().clone(), budget: FrameBudget::new(1024) });
    let shared =
        ListenerShared { cluster_lane, authorizer, budget: FrameBudget::new(0), ..ListenerShared::for_test("L", apis) };
    let listener = start(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap(), shared).unwrap();
    let socket = TcpStream::connect(listener.local_address).await.unwrap();
    (listener, socket)
}

async fn runs_in_lane(socket: &mut TcpStream, key: ApiKey, body_bytes: usize) -> bool {
    socket.write_all(&request_with(key.0, 0, &vec![0; body_bytes])).await.unwrap();
    let mut answer = [0; 9];
    timeout(SOON, socket.read_exact(&mut answer)).await.unwrap().unwrap();
    answer[8] == 1
}

fn with_lane(test: impl AsyncFnOnce(&Runtime)) {
    let lane = Builder::new_multi_thread().worker_threads(1).thread_name("lane").enable_all().build().unwrap();
    Builder::new_current_thread().enable_all().build().unwrap().block_on(test(&lane));
}

#[test]
fn a_controller_gets_other_threads_and_memory_until_the_listener_stops() {
    with_lane(async |lane| {
        let (listener, mut socket) = listen(lane, Arc::new(AllowAll)).await;
        assert!(!runs_in_lane(&mut socket, OTHER, 0).await);
        assert!(!runs_in_lane(&mut socket, ApiKey::UPDATE_METADATA, 0).await);
        assert!(runs_in_lane(&mut socket, ApiKey::UPDATE_METADATA, 100_000).await);

        timeout(SOON, listener.stop(SOON * 2)).await.unwrap();
        assert_eq!(timeout(SOON, socket.read(&mut [0])).await.unwrap().unwrap(), 0);
    });
}

#[test]
fn a_client_without_the_permission_stays_among_clients() {
    with_lane(async |lane| {
        let (_listener, mut socket) = listen(lane, Arc::new(DenyAll)).await;
        for _ in 0..2 {
            assert!(!runs_in_lane(&mut socket, ApiKey::UPDATE_METADATA, 0).await);
        }
    });
}
