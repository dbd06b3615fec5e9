//! Large responses, and clients that do not read them.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use kedge_protocol::{
    ApiKey,
    messages::{ListGroupsRequest, ListGroupsResponse, list_groups_response::ListedGroup},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::sleep,
};

use crate::{
    connector::{Stream, memory::MemoryNetwork},
    dispatch::ApiTable,
    limits::FRAME_STALL_MAX,
    listener::{ListenerShared, RunningListener, start},
    response_budget::ResponseBudget,
};

const RESPONSE_BYTES: usize = 4_000_000;

struct Bench {
    network: MemoryNetwork,
    built: Arc<AtomicUsize>,
    _listener: RunningListener,
}

impl Bench {
    /// A listener whose budget is used up by two responses.
    fn start() -> Bench {
        let (network, built) = (MemoryNetwork::new(|| Duration::from_millis(1)), Arc::new(AtomicUsize::new(0)));
        let (mut apis, counter) = (ApiTable::new(), built.clone());
        apis.serve(0..=0, move |_, _: ListGroupsRequest| {
            counter.fetch_add(1, Ordering::Relaxed);
            let group = ListedGroup { group_id: "g".repeat(RESPONSE_BYTES / 200), ..Default::default() };
            async { ListGroupsResponse { groups: vec![group; 200], ..Default::default() }.into() }
        });
        let responses = ResponseBudget::new(2 * RESPONSE_BYTES, 2);
        let shared = ListenerShared { responses, ..ListenerShared::for_test("L", apis) };
        let _listener = start(network.listen(([10, 0, 0, 2], 9092).into()).unwrap(), shared).unwrap();
        Bench { network, built, _listener }
    }

    async fn ask(&self, api_key: ApiKey) -> Stream {
        let mut client = self.network.connector([10, 0, 0, 1].into()).connect("10.0.0.2:9092").await.unwrap().stream;
        let request = [&10_i32.to_be_bytes()[..], &api_key.0.to_be_bytes(), &[0, 0, 0, 0, 0, 1, 0, 0]].concat();
        client.write_all(&request).await.unwrap();
        sleep(Duration::from_millis(10)).await;
        client
    }
}

async fn read_response(client: &mut Stream) -> std::io::Result<usize> {
    let mut body = vec![0; client.read_u32().await? as usize];
    client.read_exact(&mut body).await
}

#[tokio::test(start_paused = true)]
async fn large_responses_wait_for_the_budget_and_small_ones_do_not() {
    let bench = Bench::start();
    let mut clients = Vec::new();
    for _ in 0..10 {
        clients.push(bench.ask(ApiKey::LIST_GROUPS).await);
    }
    read_response(&mut bench.ask(ApiKey::API_VERSIONS).await).await.unwrap();
    assert_eq!(bench.built.load(Ordering::Relaxed), 2);
    for client in &mut clients {
        assert!(read_response(client).await.unwrap() > RESPONSE_BYTES);
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_stops_reading_is_closed_only_when_the_budget_is_used_up() {
    let bench = Bench::start();
    let mut alone = bench.ask(ApiKey::LIST_GROUPS).await;
    sleep(FRAME_STALL_MAX * 10).await;
    read_response(&mut alone).await.unwrap();

    let mut first = bench.ask(ApiKey::LIST_GROUPS).await;
    let _second = bench.ask(ApiKey::LIST_GROUPS).await;
    read_response(&mut bench.ask(ApiKey::LIST_GROUPS).await).await.unwrap();
    assert_eq!(read_response(&mut first).await.unwrap_err().kind(), std::io::ErrorKind::UnexpectedEof);
}
