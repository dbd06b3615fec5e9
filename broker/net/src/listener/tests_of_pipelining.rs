//! Produce requests behind others that wait, on a clock that tests move. The test decides when each one is replicated.

use std::{sync::Arc, time::Duration};

use kedge_metadata_state::{
    TopicIdPartition,
    image::{SecurityImage, security::client_quota_key},
    records::{ClientQuotaRecord, client_quota_record::EntityData},
};
use kedge_metrics::Instrument as _;
use kedge_protocol::{
    ApiKey, Message, Request, Uuid,
    header::{self, RequestHeader},
    messages::{
        HeartbeatRequest, HeartbeatResponse, ProduceRequest, ProduceResponse,
        produce_request::{PartitionProduceData, TopicProduceData},
    },
    wire::{Decoder, Encoder, Records},
};
use parking_lot::Mutex;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex},
    sync::watch,
    task::JoinHandle,
    time::{sleep, timeout},
};

use super::tests::connection;
use crate::{
    connection::{Ended, FrameBudget},
    connector::Stream,
    dispatch::{Answer, ApiTable},
    limits::PIPELINE_BYTES_MAX,
    listener::ListenerShared,
    progress::Progress,
    request_metrics::{RequestMetrics, RequestName, Wait},
};

const VERSION: i16 = 9;
/// Long enough for everything that does not wait for the test.
const MOMENT: Duration = Duration::from_millis(10);
/// The handler defers a request with this timeout.
const DEFERRED: i32 = 1;
/// The handler queues a request with this timeout behind those for the same partitions.
const QUEUED: i32 = 2;

/// One connection, and the test as its client. Requests are known by their correlation IDs.
struct Bench {
    client: DuplexStream,
    /// The requests that have taken effect, in that order.
    begun: Arc<Mutex<Vec<i32>>>,
    replicated: watch::Sender<Vec<i32>>,
    shutdown: watch::Sender<bool>,
    served: JoinHandle<Ended>,
}

impl Bench {
    fn start(adjust: impl FnOnce(&mut ListenerShared)) -> Bench {
        let begun = Arc::new(Mutex::new(Vec::new()));
        let (replicated, heard) = watch::channel(Vec::new());
        let mut apis = ApiTable::new();
        let log = begun.clone();
        apis.serve(4..=4, move |context, _: HeartbeatRequest| {
            log.lock().push(context.correlation_id);
            async { HeartbeatResponse::default().into() }
        });
        let log = begun.clone();
        apis.serve_produce(VERSION..=VERSION, move |context, request| {
            let id = context.correlation_id;
            let log = log.clone();
            let append = move || log.lock().push(id);
            let mut heard = heard.clone();
            let acks = request.acks;
            let write = async move {
                append();
                match acks {
                    0 => Progress::Done(Answer::Close("acks=0 has failed".to_owned())),
                    1 => Progress::Done(ProduceResponse::default().into()),
                    _ => Progress::Waiting(Box::pin(async move {
                        heard.wait_for(|ids| ids.contains(&id)).await.unwrap();
                        ProduceResponse::default().into()
                    })),
                }
            };
            let partitions = request.topic_data[0].partition_data.iter();
            let partitions = partitions.map(|data| TopicIdPartition { topic_id: Uuid::ONE, partition_id: data.index });
            let partitions = partitions.collect();
            async move {
                match request.timeout_ms {
                    DEFERRED => Progress::Deferred(Box::pin(async { write.await.finished().await })),
                    QUEUED => Progress::Queued(partitions, Box::pin(write)),
                    _ => {
                        drop(request);
                        write.await
                    }
                }
            }
        });
        let mut shared = ListenerShared::for_test("L", apis);
        shared.limits.frame_max_bytes = 100 << 20;
        adjust(&mut shared);
        let (client, server) = duplex(100 << 20);
        let (shutdown, stopping) = watch::channel(false);
        let served = tokio::spawn(connection(Stream::Memory(server), Arc::new(shared), stopping).serve());
        Bench { client, begun, replicated, shutdown, served }
    }

    async fn send(&mut self, frames: impl IntoIterator<Item = Vec<u8>>) {
        self.client.write_all(&frames.into_iter().collect::<Vec<_>>().concat()).await.unwrap();
    }

    async fn begun(&self) -> Vec<i32> {
        sleep(MOMENT).await;
        self.begun.lock().clone()
    }

    fn replicate(&self, ids: impl IntoIterator<Item = i32>) {
        self.replicated.send_modify(|replicated| replicated.extend(ids));
    }

    async fn response(&mut self) -> Option<Vec<u8>> {
        let size = timeout(MOMENT, self.client.read_u32()).await.ok()?.ok()?;
        let mut response = vec![0; size as usize];
        self.client.read_exact(&mut response).await.unwrap();
        Some(response)
    }

    /// The requests that have been answered since the last call.
    async fn answered(&mut self) -> Vec<i32> {
        let mut ids = Vec::new();
        while let Some(response) = self.response().await {
            ids.push(i32::from_be_bytes(response[..4].try_into().unwrap()));
        }
        ids
    }
}

fn frame<R: Request>(correlation_id: i32, api_version: i16, request: &R) -> Vec<u8> {
    let client_id = Some("c".to_owned());
    let header = RequestHeader { api_key: R::KEY, api_version, correlation_id, client_id, addressee: None };
    let mut out = Encoder::new();
    header::encode_request_header(&header, &mut out).unwrap();
    request.encode(api_version, &mut out).unwrap();
    let bytes = out.into_bytes();
    [&(bytes.len() as u32).to_be_bytes(), &bytes[..]].concat()
}

fn request(acks: i16, size_bytes: usize) -> ProduceRequest {
    let data = PartitionProduceData { index: 0, records: Some(Records::Bytes(vec![0; size_bytes].into())) };
    let topic = TopicProduceData { name: "t".to_owned(), partition_data: vec![data], ..Default::default() };
    ProduceRequest { acks, topic_data: vec![topic], ..Default::default() }
}

fn sized(id: i32, size_bytes: usize) -> Vec<u8> {
    frame(id, VERSION, &request(-1, size_bytes))
}

fn waiting(id: i32) -> Vec<u8> {
    sized(id, 100)
}

#[tokio::test(start_paused = true)]
async fn requests_take_effect_at_once_and_are_answered_in_order() {
    let mut bench = Bench::start(|_| {});
    bench.send([waiting(0), sized(1, 70_000), frame(2, VERSION, &request(1, 100)), waiting(3), waiting(4)]).await;
    assert_eq!(bench.begun().await, [0, 1, 2, 3, 4]);
    bench.replicate([1, 4]);
    assert_eq!(bench.answered().await, [0; 0]);
    bench.replicate([0]);
    assert_eq!(bench.answered().await, [0, 1, 2]);
    bench.replicate([3]);
    assert_eq!(bench.answered().await, [3, 4]);
}

fn queued(id: i32, acks: i16, partitions: &[i32]) -> Vec<u8> {
    let mut request = ProduceRequest { timeout_ms: QUEUED, ..request(acks, 100) };
    let data = request.topic_data[0].partition_data.remove(0);
    request.topic_data[0]
        .partition_data
        .extend(partitions.iter().map(|&index| PartitionProduceData { index, ..data.clone() }));
    frame(id, VERSION, &request)
}

#[tokio::test(start_paused = true)]
async fn a_partition_has_one_unanswered_request_at_a_time() {
    let mut bench = Bench::start(|_| {});
    bench.send([queued(0, -1, &[0]), queued(1, -1, &[1]), queued(2, 1, &[2]), queued(3, -1, &[3, 1])]).await;
    bench.send([queued(4, -1, &[4]), queued(5, -1, &[2]), queued(6, -1, &[3])]).await;
    assert_eq!(bench.begun().await, [0, 1, 2]);
    bench.replicate([1]);
    assert_eq!(bench.begun().await, [0, 1, 2], "request 1 is committed, but the client has not been told");
    bench.replicate([0]);
    assert_eq!((bench.answered().await, bench.begun().await), (vec![0, 1, 2], vec![0, 1, 2, 3, 4, 5]));
    bench.replicate([3]);
    assert_eq!((bench.answered().await, bench.begun().await.len()), (vec![3], 7));
}

#[tokio::test(start_paused = true)]
async fn requests_that_wait_for_their_turn_leave_memory_for_the_fetches_of_followers() {
    let mut bench = Bench::start(|shared| shared.budget = FrameBudget::new(150));
    bench.send([waiting(0), sized(1, 100_000)]).await;
    assert_eq!(bench.begun().await, [0], "the second request is not read");
    bench.replicate([0]);
    assert_eq!(bench.begun().await, [0, 1]);
}

#[tokio::test(start_paused = true)]
async fn the_number_of_waiting_requests_is_bounded() {
    for bound in [1, 3] {
        let mut bench = Bench::start(|shared| shared.limits.pipelined_requests_max = bound);
        bench.send((0..10).map(waiting)).await;
        assert_eq!(bench.begun().await.len(), bound);
        bench.replicate([0]);
        assert_eq!(bench.begun().await.len(), bound + 1);
        bench.replicate(1..10);
        assert_eq!(bench.answered().await, Vec::from_iter(0..10));
    }
}

#[tokio::test(start_paused = true)]
async fn their_size_is_bounded_and_they_hold_none_of_the_memory_budget() {
    let mut bench = Bench::start(|shared| shared.budget = FrameBudget::new(5 * 1024));
    bench.send((0..10).map(|id| sized(id, PIPELINE_BYTES_MAX / 4))).await;
    assert_eq!(bench.begun().await.len(), 4);
    bench.replicate([0]);
    assert_eq!(bench.begun().await.len(), 5);
}

#[tokio::test(start_paused = true)]
async fn other_and_deferred_requests_wait_for_the_earlier_responses() {
    let deferred = frame(2, VERSION, &ProduceRequest { timeout_ms: DEFERRED, ..request(1, 100) });
    for third in [frame(2, 4, &HeartbeatRequest::default()), deferred] {
        let mut bench = Bench::start(|_| {});
        bench.send([waiting(0), waiting(1), third, waiting(3)]).await;
        bench.replicate([0]);
        assert_eq!((bench.begun().await, bench.answered().await), (vec![0, 1], vec![0]));
        bench.replicate([1]);
        assert_eq!((bench.begun().await, bench.answered().await), (vec![0, 1, 2, 3], vec![1, 2]));
    }
}

#[tokio::test(start_paused = true)]
async fn a_response_does_not_wait_for_the_rest_of_the_next_request() {
    let next = sized(1, 100_000);
    for cut in [1, 4, 5, 6, 600, 50_000] {
        let mut bench = Bench::start(|_| {});
        bench.send([waiting(0), next[..cut].to_vec()]).await;
        assert_eq!(bench.begun().await, [0]);
        bench.replicate([0, 1]);
        assert_eq!(bench.answered().await, [0], "{cut}");
        bench.send([next[cut..].to_vec()]).await;
        assert_eq!(bench.answered().await, [1], "{cut}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_response_does_not_wait_while_the_next_request_waits_for_memory() {
    let mut bench = Bench::start(|shared| shared.budget = FrameBudget::new(50));
    bench.send([waiting(0), sized(1, 100_000)]).await;
    assert_eq!(bench.begun().await, [0]);
    bench.replicate([0]);
    assert_eq!(bench.answered().await, [0]);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_read_behind_a_request_that_exceeds_the_quota() {
    let mut bench = Bench::start(|shared| {
        let entity = vec![EntityData { entity_type: "client-id".to_owned(), entity_name: None }];
        let record = ClientQuotaRecord { entity, key: "producer_byte_rate".to_owned(), value: 1_000.0, remove: false };
        let client_quotas = [(client_quota_key(&record), record)].into_iter().collect();
        shared.quotas.follow(&SecurityImage { client_quotas, ..Default::default() });
    });
    bench.send([waiting(0), sized(1, 15_000), waiting(2)]).await;
    sleep(Duration::from_secs(60)).await;
    assert_eq!(bench.begun().await, [0, 1]);
    bench.replicate(0..2);
    let mut throttle_times_ms = Vec::new();
    while let Some(response) = bench.response().await {
        let mut input = Decoder::new(response.into());
        header::decode_response_header(ApiKey::PRODUCE, VERSION, &mut input).unwrap();
        throttle_times_ms.push(ProduceResponse::decode(VERSION, &mut input).unwrap().throttle_time_ms);
    }
    let [0, throttle_time_ms @ 5_000..=6_000] = throttle_times_ms[..] else { panic!("{throttle_times_ms:?}") };
    sleep(Duration::from_millis(throttle_time_ms as u64) - 4 * MOMENT).await;
    assert_eq!(bench.begun().await, [0, 1]);
    sleep(4 * MOMENT).await;
    assert_eq!(bench.begun().await, [0, 1, 2]);
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_answers_what_has_taken_effect_and_reads_no_more() {
    let mut bench = Bench::start(|_| {});
    bench.send((0..3).map(waiting)).await;
    assert_eq!(bench.begun().await, [0, 1, 2]);
    bench.shutdown.send_replace(true);
    bench.send([waiting(3)]).await;
    assert_eq!(bench.begun().await, [0, 1, 2]);
    bench.replicate(0..4);
    assert_eq!(bench.answered().await, [0, 1, 2]);
    assert!(matches!(bench.served.await.unwrap(), Ended::Shutdown));
}

#[tokio::test(start_paused = true)]
async fn a_request_that_closes_the_connection_lets_the_earlier_ones_be_answered() {
    let too_large = i32::MAX.to_be_bytes().to_vec();
    for (last, begun) in [(frame(1, VERSION, &request(0, 100)), vec![0, 1]), (too_large, vec![0])] {
        let mut bench = Bench::start(|_| {});
        bench.send([waiting(0), last, waiting(2)]).await;
        assert_eq!(bench.begun().await, begun);
        bench.replicate(0..3);
        assert_eq!(bench.answered().await, [0]);
        assert!(matches!(bench.served.await.unwrap(), Ended::Refused(_)));
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_has_stopped_sending_gets_its_responses() {
    for torn_bytes in [0, 50] {
        let mut bench = Bench::start(|_| {});
        bench.send([waiting(0), waiting(1), waiting(2)[..torn_bytes].to_vec()]).await;
        bench.client.shutdown().await.unwrap();
        assert_eq!(bench.begun().await, [0, 1]);
        bench.replicate(0..2);
        assert_eq!(bench.answered().await, [0, 1]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_connection_is_idle_only_after_its_last_response() {
    let idle = Duration::from_secs(1);
    let mut bench = Bench::start(|shared| shared.limits.idle = idle);
    bench.send([waiting(0)]).await;
    sleep(10 * idle).await;
    bench.replicate([0]);
    assert_eq!(bench.answered().await, [0]);
    sleep(idle / 2).await;
    assert!(!bench.served.is_finished());
    assert!(matches!(bench.served.await.unwrap(), Ended::Idle));
}

#[tokio::test(start_paused = true)]
async fn a_client_that_reads_no_responses_is_not_read_either_and_is_closed() {
    let mut apis = ApiTable::new();
    let begun = Arc::new(Mutex::new(0));
    let count = begun.clone();
    apis.serve_produce(VERSION..=VERSION, move |_, _| {
        *count.lock() += 1;
        async { Progress::Waiting(Box::pin(async { ProduceResponse::default().into() })) }
    });
    let (mut client, server) = duplex(256);
    let (_shutdown, stopping) = watch::channel(false);
    let shared = Arc::new(ListenerShared::for_test("L", apis));
    let served = tokio::spawn(connection(Stream::Memory(server), shared, stopping).serve());
    client.write_all(&(0..1_000).flat_map(waiting).collect::<Vec<u8>>()).await.unwrap_err();
    assert!(matches!(served.await.unwrap(), Ended::Idle));
    assert!((1..64).contains(&*begun.lock()), "{begun:?}");
}

#[tokio::test(start_paused = true)]
async fn each_wait_counts_in_its_own_phase_and_gauge() {
    let metrics = Arc::<RequestMetrics>::default();
    let gauges = || [Wait::Produce, Wait::ResponseQueue, Wait::RequestQueue].map(|wait| metrics.waiting(wait));
    let mut bench = Bench::start(|shared| shared.requests = metrics.clone());
    for (frame, expected) in
        [(queued(0, -1, &[0]), [1, 0, 0]), (queued(1, 1, &[1]), [1, 1, 0]), (queued(2, 1, &[0]), [1, 1, 1])]
    {
        bench.send([frame]).await;
        sleep(MOMENT).await;
        assert_eq!(gauges(), expected);
    }
    bench.replicate([0]);
    assert_eq!(bench.answered().await, [0, 1, 2]);
    let produce = &metrics.apis()[&RequestName::Api(ApiKey::PRODUCE)];
    // This clock stands still while the node works.
    assert_eq!(produce.phase_times.each_ref().map(|times| times.read().sum), [10.0, 0.0, 30.0, 20.0, 0.0]);
    assert_eq!((produce.total_time.read().count, produce.total_time.read().sum), (3, 60.0));

    bench.send([waiting(3)]).await;
    sleep(MOMENT).await;
    assert_eq!(gauges(), [1, 0, 0]);
    bench.served.abort();
    sleep(MOMENT).await;
    assert_eq!(gauges(), [0; 3], "the connection has ended");
}

#[tokio::test(start_paused = true)]
async fn unknown_versions_of_api_versions_make_no_new_series() {
    let metrics = Arc::<RequestMetrics>::default();
    let mut bench = Bench::start(|shared| shared.requests = metrics.clone());
    bench.send((100..200).map(|version| vec![0, 0, 0, 11, 0, 18, 0, version, 0, 0, 0, 1, 0, 0, 0])).await;
    assert_eq!(bench.answered().await.len(), 100);
    let api = &metrics.apis()[&RequestName::Api(ApiKey::API_VERSIONS)];
    assert_eq!(api.versions.lock()[&0].count(), 100);
    assert_eq!(api.errors.lock()[&kedge_protocol::ErrorCode::UNSUPPORTED_VERSION.0].count(), 100);
}
