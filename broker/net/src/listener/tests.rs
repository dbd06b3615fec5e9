//! A listener and raw requests.

use std::{
    net::Ipv4Addr,
    os::fd::{AsFd, BorrowedFd},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use kedge_protocol::{
    ApiKey, ErrorCode, Message,
    messages::{
        ApiVersionsRequest, ProduceRequest,
        produce_request::{PartitionProduceData, TopicProduceData},
    },
    wire::{Encoder, Records},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
};

use crate::{
    client::call_on,
    connector::{Stream, memory::MemoryNetwork},
    context::{Operation, Principal},
    dispatch::ApiTable,
    lines_for_test::LinesForTest,
    node_api::own_identity,
    request_metrics::{RequestMetrics, SentBytes},
};
use crate::{
    connection::{Connection, FrameBudget, Patience, send_bytes, write_reply},
    listener::{Census, ConnectionLimits, ListenerShared, RunningListener, SocketOptions, bind, start},
    reply::{FileRange, FileSource, Part, Reply},
};

/// Request header version 1 without a body, behind its length.
fn request(api_key: i16, api_version: i16) -> Vec<u8> {
    request_with(api_key, api_version, &[])
}

pub(super) fn request_with(api_key: i16, api_version: i16, body: &[u8]) -> Vec<u8> {
    let mut frame = (10 + body.len() as i32).to_be_bytes().to_vec();
    frame.extend(api_key.to_be_bytes());
    frame.extend(api_version.to_be_bytes());
    frame.extend(7_i32.to_be_bytes());
    frame.extend((-1_i16).to_be_bytes());
    frame.extend(body);
    frame
}

async fn serve(apis: ApiTable, requests: Arc<RequestMetrics>) -> RunningListener {
    let for_test = ListenerShared::for_test("L", apis);
    let limits = ConnectionLimits { frame_max_bytes: 1024, ..for_test.limits.clone() };
    let shared = ListenerShared { limits, requests, ..for_test };
    let socket = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    start(socket, shared).unwrap()
}

/// The server's end of an anonymous connection.
pub(super) fn connection(
    stream: Stream,
    shared: Arc<ListenerShared>,
    shutdown: tokio::sync::watch::Receiver<bool>,
) -> Connection {
    let peer = (Ipv4Addr::LOCALHOST, 1).into();
    let counted = shared.requests.listener(&shared.listener_name).connected();
    Connection::new(stream, peer, Principal::anonymous(), shared, shutdown, Arc::default(), counted)
}

/// What the listener sends back until it closes the connection.
async fn answer_until_the_end(to: std::net::SocketAddr, bytes: &[u8]) -> usize {
    let mut socket = TcpStream::connect(to).await.unwrap();
    socket.write_all(bytes).await.unwrap();
    let mut answer = Vec::new();
    let read = tokio::time::timeout(Duration::from_secs(20), socket.read_to_end(&mut answer)).await;
    read.expect("the connection is closed").unwrap()
}

/// Sockets that keep what was written at once together, and throw away what a read leaves of it.
fn packets() -> (TcpStream, TcpStream) {
    use rustix::net::{AddressFamily, SocketFlags, SocketType, socketpair};
    let ends = socketpair(AddressFamily::UNIX, SocketType::SEQPACKET, SocketFlags::NONBLOCK, None).unwrap();
    <[_; 2]>::from(ends).map(|end| TcpStream::from_std(end.into()).unwrap()).into()
}

/// Each packet wakes the peer, and each read is a system call.
#[tokio::test]
async fn a_small_request_and_its_answer_are_one_write_and_one_read_each() {
    let ((client, mut near), (mut far, server)) = (packets(), packets());
    let (shared, (_stop, shutdown)) =
        (Arc::new(ListenerShared::for_test("L", ApiTable::new())), tokio::sync::watch::channel(false));
    tokio::spawn(connection(Stream::Plain(server), shared, shutdown).serve());
    tokio::spawn(async move {
        let mut packet = [0; 1024];
        let size = near.read(&mut packet).await.unwrap();
        far.write_all(&packet[..size]).await.unwrap();
        let size = far.read(&mut packet).await.unwrap();
        near.write_all(&packet[..size]).await.unwrap();
    });
    let (mut client, request) = (Stream::Plain(client), own_identity());
    let answer = tokio::time::timeout(Duration::from_secs(20), call_on(&mut client, 3, &request)).await;
    assert_eq!(answer.unwrap().unwrap().error_code, 0);
}

#[tokio::test]
async fn requests_that_come_at_once_are_all_answered_wherever_a_read_ends() {
    let mut apis = ApiTable::new();
    let key = ApiKey(32_050);
    apis.serve_private(key, Operation::Describe, |_, body| std::future::ready(Ok(body)));
    let listener = serve(apis, Arc::default()).await;
    let bodies: Vec<Vec<u8>> = (0..600).chain(0..40).map(|size| vec![size as u8; size]).collect();
    let requests: Vec<u8> = bodies.iter().flat_map(|body| request_with(key.0, 0, body)).collect();
    let (mut answers, mut socket) = TcpStream::connect(listener.local_address).await.unwrap().into_split();
    let read = async {
        for body in &bodies {
            let mut answer = vec![0; answers.read_u32().await.unwrap() as usize];
            answers.read_exact(&mut answer).await.unwrap();
            assert_eq!(answer[4..], body[..]);
        }
    };
    tokio::join!(socket.write_all(&requests), read).0.unwrap();
}

/// KAFKA-14698: what a node does not serve was logged at every request.
#[tokio::test]
async fn a_client_that_expects_another_node_is_answered_and_disconnected() {
    let mut apis = ApiTable::new();
    apis.identify_as("cluster", 1);
    let listener = serve(apis, Arc::default()).await;
    let mut socket = TcpStream::connect(listener.local_address).await.unwrap();
    for (node_id, expected) in [(1, ErrorCode::NONE), (2, ErrorCode::REBOOTSTRAP_REQUIRED)] {
        let request = ApiVersionsRequest { cluster_id: Some("cluster".to_owned()), node_id, ..own_identity() };
        let mut body = Encoder::new();
        // The header has no tagged fields.
        body.raw(&[0]);
        request.encode(5, &mut body).unwrap();
        socket.write_all(&request_with(ApiKey::API_VERSIONS.0, 5, &body.into_bytes())).await.unwrap();
        let mut response = vec![0; socket.read_u32().await.unwrap() as usize];
        socket.read_exact(&mut response).await.unwrap();
        assert_eq!(response[4..6], expected.0.to_be_bytes());
    }
    let end = tokio::time::timeout(Duration::from_secs(20), socket.read(&mut [0])).await;
    assert_eq!(end.expect("the connection is closed").unwrap(), 0);
}

#[tokio::test]
async fn what_is_not_served_is_counted_and_leaves_no_line() {
    let lines = LinesForTest::default();
    let _guard = lines.capture();
    let requests: Arc<RequestMetrics> = Arc::default();
    let listener = serve(ApiTable::new(), requests.clone()).await;
    // LeaderAndIsr, and a key that nobody knows.
    for api_key in [4, 4, 30_000] {
        assert_eq!(answer_until_the_end(listener.local_address, &request(api_key, 0)).await, 0);
    }
    let logged = || lines.text();
    assert_eq!(logged(), "");
    // What is no request at all is worth a line.
    assert_eq!(answer_until_the_end(listener.local_address, &[0x16, 3, 1, 2]).await, 0);
    listener.stop(Duration::from_secs(5)).await;
    assert!(logged().contains("TLS on a plaintext port"), "{}", logged());
    assert_eq!((requests.not_served_count(), requests.apis().len()), (3, 0));
}

#[tokio::test]
async fn a_frame_above_the_bound_closes_its_connection_and_is_logged() {
    let lines = LinesForTest::default();
    let _guard = lines.capture();
    let listener = serve(ApiTable::new(), Arc::default()).await;
    assert_eq!(answer_until_the_end(listener.local_address, &1025_i32.to_be_bytes()).await, 0);
    listener.stop(Duration::from_secs(5)).await;
    assert!(
        lines.text().contains("invalid request size of 1025 bytes; socket.request.max.bytes is 1024"),
        "{}",
        lines.text()
    );
}

#[derive(Debug)]
struct Segment(std::fs::File);

impl FileSource for Segment {
    fn with_descriptor(
        &self,
        step: &mut dyn FnMut(BorrowedFd<'_>) -> std::io::Result<usize>,
    ) -> std::io::Result<usize> {
        step(self.0.as_fd())
    }
}

#[tokio::test]
async fn ranges_of_files_go_by_sendfile_and_the_rest_is_copied() {
    let mut file = tempfile::tempfile().unwrap();
    std::io::Write::write_all(&mut file, b"0123456789").unwrap();
    let range = FileRange { file: Arc::new(Segment(file)), position: 3, size_bytes: 5 };
    let parts = [Part::Bytes(Bytes::from_static(b"ab")), Part::File(range), Part::Bytes(Bytes::from_static(b"c"))];
    let socket = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let client = TcpStream::connect(socket.local_addr().unwrap());
    let (client, accepted) = tokio::join!(client, socket.accept());
    let (mut client, (accepted, _)) = (client.unwrap(), accepted.unwrap());
    let reply = Reply {
        parts: parts.into(),
        is_elsewhere: false,
        is_wrong_node: false,
        summary: Default::default(),
        charge: None,
    };
    let mut stream = Stream::Plain(accepted);
    let sent = write_reply(&mut stream, reply, Duration::from_secs(20)).await.unwrap();
    assert_eq!(sent, SentBytes { copied: 3, by_sendfile: 5 });
    assert!(matches!(&stream, Stream::Plain(socket) if rustix::net::sockopt::tcp_cork(socket) == Ok(false)));
    let mut answer = [0; 8];
    client.read_exact(&mut answer).await.unwrap();
    assert_eq!(&answer, b"ab34567c");
}

/// A response that took longer than `connections.max.idle.ms` in all was cut, and fetched again for ever.
#[tokio::test(start_paused = true)]
async fn a_slow_reader_gets_everything_and_one_that_has_stopped_is_left() {
    let patience = Patience { idle: Duration::from_secs(10), charge: None };
    let (mut node, mut client) = tokio::io::duplex(4);
    let read_slowly = async {
        for _ in 0..5 {
            tokio::time::sleep(Duration::from_secs(6)).await;
            client.read_u32().await.unwrap();
        }
    };
    let mut response = &[7; 24][..];
    let send = async { send_bytes(&mut node, &mut response, &patience).await.expect("every step is in time") };
    tokio::join!(send, read_slowly);
    let stuck = send_bytes(&mut node, &mut [7].as_slice(), &patience).await;
    assert_eq!(stuck.unwrap_err().kind(), std::io::ErrorKind::TimedOut);
}

/// While a follower stood still, producers used the budget up, and its own fetch was refused like everything else above 16 KB.
#[tokio::test(start_paused = true)]
async fn a_producer_that_waits_for_the_followers_has_given_its_share_of_the_budget_back() {
    const OTHER: ApiKey = ApiKey(30_001);
    const BODY_BYTES: usize = 24 * 1024;
    let (appended, mut is_appended) = tokio::sync::mpsc::channel(1);
    let mut apis = ApiTable::new();
    apis.serve(3..=3, move |_, request: ProduceRequest| {
        let appended = appended.clone();
        async move {
            drop(request);
            appended.send(()).await.unwrap();
            std::future::pending().await
        }
    });
    apis.serve_private(OTHER, Operation::ClusterAction, |_, _| async { Ok(Bytes::from_static(b"!")) });
    let shared = ListenerShared { budget: FrameBudget::new(32), ..ListenerShared::for_test("L", apis) };
    let listener = start(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap(), shared).unwrap();

    let records = Some(Records::Bytes(vec![0; BODY_BYTES].into()));
    let partition_data = vec![PartitionProduceData { index: 0, records }];
    let topic_data = vec![TopicProduceData { name: "orders".to_owned(), partition_data, ..Default::default() }];
    let mut body = Encoder::new();
    ProduceRequest { acks: -1, topic_data, ..Default::default() }.encode(3, &mut body).unwrap();
    let mut producer = TcpStream::connect(listener.local_address).await.unwrap();
    producer.write_all(&request_with(ApiKey::PRODUCE.0, 3, &body.into_bytes())).await.unwrap();
    is_appended.recv().await.unwrap();
    let mut other = TcpStream::connect(listener.local_address).await.unwrap();
    other.write_all(&request_with(OTHER.0, 0, &[0; BODY_BYTES])).await.unwrap();
    let mut answer = [0; 9];
    other.read_exact(&mut answer).await.expect("there is room for it");
    assert_eq!(answer[8], b'!');
}

/// A broker in ZooKeeper mode listens before it has been told of the cluster; librdkafka's consumers lost all their topics when one
/// answered Metadata then.
#[tokio::test]
async fn clients_wait_until_the_node_knows_the_cluster() {
    const HELD: ApiKey = ApiKey(30_001);
    const FIRST: ApiKey = ApiKey(30_002);
    let (ready, is_ready) = tokio::sync::watch::channel(false);
    let mut apis = ApiTable::new();
    for key in [HELD, FIRST] {
        apis.serve_private(key, Operation::ClusterAction, |_, _| async { Ok(Bytes::from_static(b"!")) });
    }
    apis.hold_until(is_ready, [FIRST]);
    let listener = serve(apis, Arc::default()).await;
    let mut held = TcpStream::connect(listener.local_address).await.unwrap();
    held.write_all(&request(HELD.0, 0)).await.unwrap();
    let mut first = TcpStream::connect(listener.local_address).await.unwrap();
    first.write_all(&request(FIRST.0, 0)).await.unwrap();
    let mut answer = [0; 9];
    first.read_exact(&mut answer).await.unwrap();
    assert_eq!(answer[8], b'!');
    let early = tokio::time::timeout(Duration::from_millis(100), held.read_exact(&mut answer)).await;
    assert!(early.is_err(), "{answer:?}");
    ready.send_replace(true);
    held.read_exact(&mut answer).await.unwrap();
    assert_eq!(answer[8], b'!');
    listener.stop(Duration::from_secs(5)).await;
}

#[tokio::test]
async fn a_stopping_listener_refuses_a_client_that_reconnects_and_still_answers_a_request_in_progress() {
    const SLOW: ApiKey = ApiKey(30_001);
    let rendezvous = Arc::new(tokio::sync::Barrier::new(2));
    let handler_rendezvous = rendezvous.clone();
    let mut apis = ApiTable::new();
    apis.serve_private(SLOW, Operation::ClusterAction, move |_, _| {
        let rendezvous = handler_rendezvous.clone();
        async move {
            rendezvous.wait().await;
            rendezvous.wait().await;
            Ok(Bytes::from_static(b"!"))
        }
    });
    let listener = serve(apis, Arc::default()).await;
    let address = listener.local_address;
    let mut idle = TcpStream::connect(address).await.unwrap();
    let mut busy = TcpStream::connect(address).await.unwrap();
    busy.write_all(&request(SLOW.0, 0)).await.unwrap();
    rendezvous.wait().await;

    let stopping = tokio::spawn(listener.stop(Duration::from_secs(60)));
    assert_eq!(idle.read(&mut [0]).await.unwrap(), 0);
    let reconnected = TcpStream::connect(address).await;
    assert_eq!(reconnected.unwrap_err().kind(), std::io::ErrorKind::ConnectionRefused);

    rendezvous.wait().await;
    let mut answer = Vec::new();
    busy.read_to_end(&mut answer).await.unwrap();
    assert_eq!(answer[8..], *b"!");
    stopping.await.unwrap();
}

/// The buffers that a listener's connections have, doubled as Linux does, and its backlog.
#[tokio::test]
async fn sockets_have_the_buffers_that_the_keys_ask_for() {
    // Below every machine's bound, so that nothing is cut.
    let options = SocketOptions { send_buffer_bytes: Some(40_000), receive_buffer_bytes: Some(30_000), backlog: 7 };
    let socket = bind("127.0.0.1:0", options).await.unwrap().listen().unwrap();
    let client = TcpStream::connect(socket.local_addr().unwrap());
    let (client, accepted) = tokio::join!(client, socket.accept());
    let (_client, (accepted, _)) = (client.unwrap(), accepted.unwrap());
    assert_eq!(rustix::net::sockopt::socket_send_buffer_size(&accepted).unwrap(), 80_000);
    assert_eq!(rustix::net::sockopt::socket_recv_buffer_size(&accepted).unwrap(), 60_000);
    assert!(bind(&socket.local_addr().unwrap().to_string(), options).await.is_err(), "the address is taken");
}

/// Whether the listener keeps a connection: it closes one that it does not admit.
async fn is_admitted(listener: &RunningListener) -> Option<TcpStream> {
    let mut socket = TcpStream::connect(listener.local_address).await.unwrap();
    // Whatever is sent is answered by the close: the listener is told that it is no request.
    let read = tokio::time::timeout(Duration::from_millis(300), socket.read_u8()).await;
    read.is_err().then_some(socket)
}

#[tokio::test]
async fn connections_are_counted_over_listeners_and_by_address() {
    let census: Arc<Census> = Arc::default();
    let start_one = async |is_protected, limits: ConnectionLimits| {
        let shared = ListenerShared {
            limits,
            census: census.clone(),
            is_protected,
            ..ListenerShared::for_test("L", ApiTable::new())
        };
        start(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap(), shared).unwrap()
    };
    let base = ListenerShared::for_test("L", ApiTable::new()).limits;
    let three = ConnectionLimits { connections_max: 3, ..base.clone() };
    let clients = start_one(false, three.clone()).await;
    let others = start_one(false, three.clone()).await;
    let brokers = start_one(true, three).await;
    let mut kept = [
        is_admitted(&clients).await.unwrap(),
        is_admitted(&clients).await.unwrap(),
        is_admitted(&others).await.unwrap(),
    ];
    assert!(is_admitted(&others).await.is_none(), "max.connections counts over all listeners");
    assert!(is_admitted(&brokers).await.is_some(), "brokers reach each other all the same");
    let ended =
        tokio::time::timeout(Duration::from_secs(20), kept[0].read_u8()).await.expect("the connection is closed");
    assert!(ended.is_err(), "the client that was idle for the longest time gives way");

    let by_address = ConnectionLimits {
        connections_per_ip_max: 100,
        per_ip_overrides: [(Ipv4Addr::LOCALHOST.into(), 0)].into(),
        ..base
    };
    let refusing = start_one(false, by_address).await;
    assert!(is_admitted(&refusing).await.is_none(), "max.connections.per.ip.overrides");
}

/// Its sender may have sent it again on another connection, and be in its next transaction.
#[tokio::test]
async fn the_end_of_a_transaction_is_not_carried_out_for_who_has_left() {
    use kedge_protocol::messages::{EndTxnRequest, EndTxnResponse};
    let mut apis = ApiTable::new();
    apis.serve(0..=0, |_, _: EndTxnRequest| async { EndTxnResponse::default().into() });
    let listener = serve(apis, Arc::default()).await;
    let mut body = Encoder::new();
    EndTxnRequest::default().encode(0, &mut body).unwrap();
    let end = request_with(ApiKey::END_TXN.0, 0, &body.into_bytes());
    // The listener is on this thread: both requests and the close are there when it looks.
    let mut socket = std::net::TcpStream::connect(listener.local_address).unwrap();
    std::io::Write::write_all(&mut socket, &end.repeat(2)).unwrap();
    socket.shutdown(std::net::Shutdown::Write).unwrap();
    socket.set_nonblocking(true).unwrap();
    let mut answers = Vec::new();
    TcpStream::from_std(socket).unwrap().read_to_end(&mut answers).await.unwrap();
    assert_eq!(answers.len(), 14, "the first is answered, with nothing of the second lost to the look");
}

#[tokio::test(start_paused = true)]
async fn stalled_frames_do_not_keep_the_budget_from_other_requests() {
    const KEY: ApiKey = ApiKey(30_001);
    let request = request_with(KEY.0, 0, &[0; 64 * 1024 - 10]);
    // Lengths alone delay nobody. Frames that stop halfway lose their share.
    for (sent_bytes, connections, seconds_max) in [(4, 20, 1), (20_000, 4, 9)] {
        let mut apis = ApiTable::new();
        apis.serve_private(KEY, Operation::ClusterAction, |_, _| async { Ok(Bytes::from_static(b"!")) });
        let shared = ListenerShared { budget: FrameBudget::new(256), ..ListenerShared::for_test("L", apis) };
        let network = MemoryNetwork::new(|| Duration::from_millis(1));
        let _listener = start(network.listen(([10, 0, 0, 2], 9092).into()).unwrap(), shared).unwrap();
        let connector = network.connector([10, 0, 0, 1].into());
        let send = async |bytes: &[u8]| {
            let mut stream = connector.connect("10.0.0.2:9092").await.unwrap().stream;
            stream.write_all(bytes).await.unwrap();
            stream
        };

        let mut slow = send(&request[..sent_bytes]).await;
        tokio::time::sleep(Duration::from_secs(15)).await;
        slow.write_all(&request[sent_bytes..]).await.unwrap();
        slow.read_exact(&mut [0; 9]).await.expect("a slow client is served while there is memory");

        let mut stalled = Vec::new();
        for _ in 0..connections {
            stalled.push(send(&request[..sent_bytes]).await);
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
        let answer = async { send(&request).await.read_exact(&mut [0; 9]).await };
        tokio::time::timeout(Duration::from_secs(seconds_max), answer).await.unwrap().unwrap();
    }
}
