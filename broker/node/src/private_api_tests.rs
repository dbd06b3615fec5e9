//! The bytes of Kedge's private APIs, as release 0.2.0 writes and reads them. A rolling upgrade depends on them, so never change a literal
//! here: add a version to the API instead. The Raft messages are tested in `metadata/raft/src/rpc/tests.rs`, and MetadataBackup in
//! `recovery/api.rs`.

use std::{collections::BTreeMap, future::ready, sync::Arc, time::Duration};

use bytes::Bytes;
use kedge_cluster::log_id_api;
use kedge_controller::{
    leadership_transfer::Transfer,
    log_comparison::{Comparison, LogEnd, NO_TIMEOUT_MS, SenderLog, Verdict},
};
use kedge_controller_shell::api::{compare_logs, transfer_leadership};
use kedge_metadata_state::{MetadataLogId, TopicIdPartition};
use kedge_net::{
    client::NodeConnection,
    connector::{SharedConnector, memory::MemoryNetwork},
    context::Operation,
    dispatch::ApiTable,
    listener::{self, ListenerShared, RunningListener},
    node_api,
};
use kedge_protocol::{
    ApiKey, Message, Request, Uuid,
    private_messages::{
        CompareLogsRequest, CompareLogsResponse, TransferLeadershipRequest, TransferLeadershipResponse,
    },
    scrub::{Action, DamagedRange, ReplicaStatus, ScrubRequest, ScrubResponse, Selection},
    wire::{Decoder, Encoder},
};
use kedge_raft::{Peer, RaftRpc, RaftTransport};
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::quorum::raft_connections::RaftConnections;

const TIMEOUT: Duration = Duration::from_secs(5);
pub(crate) const ADDRESS: &str = "10.0.0.2:9093";
const PARTITION: TopicIdPartition = TopicIdPartition { topic_id: Uuid::from_bytes([0xaa; 16]), partition_id: 2 };

/// Spaces only separate the fields.
fn hex(text: &str) -> Bytes {
    let digits: String = text.split_whitespace().collect();
    (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap()).collect()
}

fn encode<M: Message>(message: &M, version: i16) -> Bytes {
    let mut out = Encoder::new();
    message.encode(version, &mut out).unwrap();
    // The request metrics count the error codes of Kafka's APIs only.
    assert_eq!(out.take_error_counts(), Default::default());
    out.into_bytes()
}

fn decode<M: Message>(version: i16, bytes: Bytes) -> Option<M> {
    M::decode(version, &mut Decoder::new(bytes)).ok()
}

/// The message is written as these bytes and read from them. Trailing bytes are ignored, and missing ones are an error.
#[track_caller]
fn assert_bytes<M: Message>(message: &M, version: i16, golden: &str) {
    let bytes = hex(golden);
    assert_eq!(encode(message, version), bytes);
    assert_eq!(decode::<M>(version, bytes.clone()).as_ref(), Some(message));
    assert_eq!(decode::<M>(version, hex(&format!("{golden} ff01"))).as_ref(), Some(message));
    for length in 0..bytes.len() {
        assert_eq!(decode::<M>(version, bytes.slice(..length)), None, "{length} bytes");
    }
}

#[test]
fn keys_and_versions() {
    fn facts<R: Request>() -> (i16, i16, i16) {
        (R::KEY.0, R::MIN_VERSION, R::MAX_VERSION)
    }
    assert_eq!(facts::<CompareLogsRequest>(), (32_002, 0, 1));
    assert_eq!(facts::<TransferLeadershipRequest>(), (32_003, 0, 0));
    assert_eq!(facts::<ScrubRequest>(), (32_004, 0, 0));
}

fn comparison(sender_log: SenderLog, timeout_ms: i64) -> Comparison {
    Comparison {
        at: PARTITION,
        leader_epoch: 3,
        partition_epoch: 4,
        waited_ms: 5,
        timeout_ms,
        sender_log,
        log_ends: [(1, LogEnd { last_epoch: 6, end_offset: 7 }), (8, LogEnd { last_epoch: -1, end_offset: -1 })].into(),
    }
}

/// A request of broker 1 with one [`comparison`], with these bytes between WaitedMs and LogEnds.
fn comparison_bytes(timeout_and_sender_log: &str) -> String {
    format!(
        "00000001 00000001 aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa 00000002 00000003 00000004 0000000000000005 {timeout_and_sender_log}
         00000002 00000001 00000006 0000000000000007 00000008 ffffffff ffffffffffffffff"
    )
}

fn compare_logs_request(comparisons: &[Comparison], version: i16) -> CompareLogsRequest {
    compare_logs::request(1, comparisons, version)
}

fn read_comparisons(version: i16, golden: &str) -> Vec<Comparison> {
    compare_logs::comparisons_of(decode(version, hex(golden)).unwrap())
}

/// Version 1 is newer than 0.2.0.
#[test]
fn compare_logs_requests() {
    for (version, sender_log, fields) in [
        (0, SenderLog::InDoubt, "7fffffffffffffff"),
        (1, SenderLog::InDoubt, "7fffffffffffffff 00"),
        (1, SenderLog::ProbablyComplete, "7fffffffffffffff 01"),
        (1, SenderLog::Complete, "7fffffffffffffff 02"),
    ] {
        let comparisons = [comparison(sender_log, NO_TIMEOUT_MS)];
        assert_bytes(&compare_logs_request(&comparisons, version), version, &comparison_bytes(fields));
        assert_eq!(read_comparisons(version, &comparison_bytes(fields)), comparisons);
    }
    for version in 0..=1 {
        assert_bytes(&compare_logs_request(&[], version), version, "00000001 00000000");
        assert_eq!(decode::<CompareLogsRequest>(version, hex("00000001 ffffffff")), None, "a null array");
    }
    assert_bytes(
        &compare_logs_request(&[Comparison { log_ends: BTreeMap::new(), ..comparison(SenderLog::InDoubt, 9) }], 0),
        0,
        "00000001 00000001 aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa 00000002 00000003 00000004 0000000000000005 0000000000000009 00000000",
    );
}

#[test]
fn version_0_of_compare_logs_limits_the_timeout_of_a_log_that_is_not_in_doubt() {
    for sender_log in [SenderLog::ProbablyComplete, SenderLog::Complete] {
        for (timeout_ms, sent) in [(NO_TIMEOUT_MS, "0000000000000bb8"), (9, "0000000000000009")] {
            let request = compare_logs_request(&[comparison(sender_log, timeout_ms)], 0);
            assert_eq!(encode(&request, 0), hex(&comparison_bytes(sent)));
        }
    }
}

#[test]
fn an_unknown_sender_log_is_in_doubt() {
    for unknown in ["0000000000000009 03", "0000000000000009 ff"] {
        assert_eq!(read_comparisons(1, &comparison_bytes(unknown)), [comparison(SenderLog::InDoubt, 9)]);
    }
}

#[test]
fn compare_logs_responses() {
    let response =
        |error_code, verdicts: &[Verdict]| CompareLogsResponse { error_code, ..compare_logs::response(verdicts) };
    let read = |version, golden: &str| compare_logs::verdicts_of(decode(version, hex(golden)).unwrap());
    let verdicts = [Verdict::Lead, Verdict::WaitFor(vec![2, 3]), Verdict::WaitFor(Vec::new()), Verdict::Changed];
    let golden = "0000 00000004 01 00000000 02 00000002 00000002 00000003 02 00000000 03 00000000";
    for version in 0..=1 {
        assert_bytes(&response(0, &verdicts), version, golden);
        assert_eq!(read(version, golden), verdicts);
        assert_bytes(&response(41, &[]), version, "0029 00000000");
        // An unknown verdict must not let the sender lead.
        assert_eq!(
            read(version, "0000 00000002 00 00000000 04 00000001 00000002"),
            [Verdict::Changed, Verdict::Changed]
        );
    }
}

#[test]
fn transfer_leadership_messages() {
    let request = |transfers: &[Transfer]| transfer_leadership::request(1, transfers);
    let read = |golden: &str| transfer_leadership::transfers_of(decode(0, hex(golden)).unwrap());
    let transfers = [vec![5, 4], Vec::new()].map(|successors| Transfer { at: PARTITION, leader_epoch: 3, successors });
    let golden = "00000001 00000002
        aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa 00000002 00000003 00000002 00000005 00000004
        aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa 00000002 00000003 00000000";
    assert_bytes(&request(&transfers), 0, golden);
    assert_eq!(read(golden), transfers);
    assert_bytes(&request(&[]), 0, "00000001 00000000");
    assert_bytes(&TransferLeadershipResponse { error_code: 0 }, 0, "0000");
    assert_bytes(&TransferLeadershipResponse { error_code: 41 }, 0, "0029");
}

/// CanLead is newer than 0.2.0, which reads it as an unknown action.
#[test]
fn scrub_requests() {
    assert_bytes(&ScrubRequest::default(), 0, "00 00000000 ffffffff");
    let selections =
        vec![Selection { topic: "t".to_owned(), partition: 2 }, Selection { topic: String::new(), partition: -1 }];
    for (action, code) in [
        (Action::Describe, "00"),
        (Action::Start, "01"),
        (Action::Repair, "02"),
        (Action::AcceptLoss, "03"),
        (Action::CanLead, "04"),
    ] {
        let request = ScrubRequest { former_replica: 0, ..ScrubRequest::new(action, selections.clone()) };
        assert_bytes(&request, 0, &format!("{code} 00000002 0001 74 00000002 0000 ffffffff 00000000"));
        assert_eq!((request.action(), request.former_replica()), (action, Some(0)));
    }
    let odd: ScrubRequest = decode(0, hex("05 00000001 0001 74 fffffffe fffffffe")).unwrap();
    assert_eq!((odd.action(), odd.selections[0].partition(), odd.former_replica()), (Action::Describe, None, None));
    assert_eq!(decode::<ScrubRequest>(0, hex("00 00000001 ffff 00000000 ffffffff")), None, "a null topic");
}

#[test]
fn scrub_responses() {
    assert_bytes(&ScrubResponse { error_code: 31, ..Default::default() }, 0, "001f 0000000000000000 00000000");
    let damaged = ReplicaStatus {
        topic: "t".to_owned(),
        partition: 2,
        is_offline: false,
        size_bytes: 3,
        pending_bytes: 0,
        was_scrubbed: true,
        corrections: 4,
        repairs: 5,
        damage: vec![DamagedRange { start_offset: 6, end_offset: 7, problem: "crc".to_owned() }],
        repair_failure: Some("no".to_owned()),
    };
    let offline = ReplicaStatus { is_offline: true, repair_failure: Some(String::new()), ..Default::default() };
    let response = ScrubResponse { error_code: 0, process_id: 9, replicas: vec![damaged, offline, Default::default()] };
    assert_bytes(
        &response,
        0,
        "0000 0000000000000009 00000003
         0001 74 00000002 00 0000000000000003 0000000000000000 01 0000000000000004 0000000000000005
           00000001 0000000000000006 0000000000000007 0003 637263 0002 6e6f
         0000 00000000 01 0000000000000000 ffffffffffffffff 00 0000000000000000 0000000000000000 00000000 0000
         0000 00000000 00 0000000000000000 ffffffffffffffff 00 0000000000000000 0000000000000000 00000000 ffff",
    );
    assert_eq!(Vec::from_iter(response.replicas.iter().map(ReplicaStatus::pending_bytes)), [Some(0), None, None]);
}

/// A node at [`ADDRESS`], on a network in memory.
pub(crate) struct Node {
    pub(crate) connector: SharedConnector,
    requests: Arc<Mutex<Vec<Bytes>>>,
    _listener: RunningListener,
}

impl Node {
    pub(crate) fn serving(apis: ApiTable) -> Node {
        let network = MemoryNetwork::new(|| Duration::ZERO);
        let incoming = network.listen(ADDRESS.parse().unwrap()).unwrap();
        let _listener = listener::start(incoming, ListenerShared::for_test("L", apis)).unwrap();
        Node { connector: network.connector([10, 0, 0, 1].into()), requests: Arc::default(), _listener }
    }

    /// A node that keeps the body of each request with this key, and answers with fixed bytes.
    pub(crate) fn answering(key: i16, response: &[u8]) -> Node {
        let (mut apis, requests) = (ApiTable::of_current_node_for_test(), Arc::<Mutex<Vec<Bytes>>>::default());
        let (kept, response) = (requests.clone(), Bytes::copy_from_slice(response));
        apis.serve_private(ApiKey(key), Operation::ClusterAction, move |_, body| {
            kept.lock().push(body);
            ready(Ok(response.clone()))
        });
        Node { requests, ..Node::serving(apis) }
    }

    pub(crate) fn requests(&self) -> Vec<Bytes> {
        self.requests.lock().clone()
    }

    async fn connect(&self) -> NodeConnection {
        NodeConnection::connect(&self.connector, ADDRESS, "test", TIMEOUT).await.unwrap()
    }

    /// The body of the response to these bytes. None if the node closes the connection.
    pub(crate) async fn exchange(&self, key: i16, body: &'static [u8]) -> Option<Bytes> {
        let response = self.connect().await.exchange(ApiKey(key), 0, Bytes::from_static(body), TIMEOUT).await;
        Some(response.ok()?.take_rest())
    }
}

#[tokio::test(start_paused = true)]
async fn a_raft_request_begins_with_its_kind() {
    use RaftRpc::*;
    let node = Node::answering(32_000, b"\x00response");
    let transport = RaftConnections::new(
        node.connector.clone(),
        (1, Default::default()),
        None,
        "cluster",
        &[(2, ADDRESS.to_owned())].into(),
    );
    for rpc in [Append, Pulse, Vote, Snapshot, Handover, Reconfiguration] {
        let response = transport.call(&Peer::static_voter(2), rpc, Bytes::from_static(b"rpc"), TIMEOUT).await;
        assert_eq!(response.unwrap(), b"\x00response"[..]);
    }
    let golden: [&[u8]; 6] = [b"\x00rpc", b"\x00rpc", b"\x01rpc", b"\x02rpc", b"\x03rpc", b"\x04rpc"];
    assert_eq!(node.requests(), golden);
}

#[tokio::test(start_paused = true)]
async fn the_node_api_is_json_without_a_length() {
    let node = Node::answering(32_001, br#"{"b":null}"#);
    let response: Value = node_api::call(&node.connector, ADDRESS, &json!({"a": []}), TIMEOUT).await.unwrap();
    assert_eq!((node.requests(), response), (vec![Bytes::from(r#"{"a":[]}"#)], json!({"b": null})));

    let mut apis = ApiTable::of_current_node_for_test();
    node_api::serve(&mut apis, |_, request: Value| ready([request]));
    let node = Node::serving(apis);
    assert_eq!(node.exchange(32_001, br#"{"a":[]}"#).await.unwrap(), r#"[{"a":[]}]"#);
    assert_eq!(node.exchange(32_001, b"").await, None);
    assert_eq!(node.exchange(32_001, b"{}\x01").await, None);
}

#[tokio::test(start_paused = true)]
async fn a_metadata_log_id_request_is_empty_and_its_response_is_json() {
    let id: MetadataLogId = serde_json::from_value(json!("1-a")).unwrap();
    for (id, golden) in [(Some(id), r#"{"metadata_log_id":"1-a"}"#), (None, r#"{"metadata_log_id":null}"#)] {
        let node = Node::answering(32_005, golden.as_bytes());
        let response = log_id_api::ask(&mut node.connect().await, TIMEOUT).await.unwrap().unwrap();
        assert_eq!((node.requests(), response.metadata_log_id), (vec![Bytes::new()], id.clone()));

        let mut apis = ApiTable::new();
        log_id_api::serve(&mut apis, move || id.clone());
        let node = Node::serving(apis);
        assert_eq!(node.exchange(32_005, b"").await.unwrap(), golden);
        assert_eq!(node.exchange(32_005, b"ignored").await.unwrap(), golden);
    }
}
