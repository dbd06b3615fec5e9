//! Voters of one process, for tests: RPCs are calls, links can be cut and slowed, all from one seed.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use kedge_metadata_state::{MetadataLogId, split_mix::Random};
use kedge_metadata_store::{FetchVerdict, LeaderAndEpoch, handover::VoterRequest};
use kedge_protocol::ErrorCode;
use parking_lot::Mutex;

use crate::{
    node::RaftNode,
    transport::{KafkaBody, KafkaRequest, KafkaResponse, Peer, RaftRpc, RaftTransport, Target, TransportError},
};

/// A voter that speaks Kafka's Raft protocol: a Kedge voter, or a test's model of Apache Kafka.
#[async_trait]
pub trait KafkaVoter: Send + Sync {
    /// Answers a request of another voter.
    async fn answer(&self, from: i32, request: KafkaRequest) -> KafkaResponse;
}

#[async_trait]
impl KafkaVoter for RaftNode {
    async fn answer(&self, from: i32, request: KafkaRequest) -> KafkaResponse {
        let log = self.metadata_log();
        let request = match request {
            KafkaRequest::Fetch(request) => {
                let unreadable =
                    |_| (FetchVerdict::Error(ErrorCode::UNKNOWN_SERVER_ERROR), Bytes::new(), log.fetch_state());
                let fetch = || log.fetch(from, request, CHUNK_SIZE_BYTES).unwrap_or_else(unreadable);
                if matches!(fetch(), (FetchVerdict::Records, records, _) if records.is_empty()) {
                    log.wait_for_growth(request.fetch_offset, Duration::from_millis(request.max_wait_ms as u64)).await;
                }
                let (verdict, records, state) = fetch();
                let body = match verdict {
                    FetchVerdict::Error(error) => KafkaBody::Code(error),
                    FetchVerdict::Snapshot(id) => KafkaBody::Snapshot(id),
                    FetchVerdict::Diverging(end) => KafkaBody::Diverging(end),
                    FetchVerdict::Records => KafkaBody::Records { records, high_watermark: state.high_watermark },
                };
                return response_of(state.leader, body);
            }
            KafkaRequest::FetchSnapshot { epoch, snapshot_id, position } => {
                let read = log.read_snapshot(from, epoch, snapshot_id, position, CHUNK_SIZE_BYTES);
                let (chunk, state) = read.unwrap_or_else(|_| (Err(ErrorCode::SNAPSHOT_NOT_FOUND), log.fetch_state()));
                return response_of(state.leader, chunk.map_or_else(KafkaBody::Code, KafkaBody::SnapshotChunk));
            }
            KafkaRequest::Vote(candidacy) => VoterRequest::Vote(candidacy),
            KafkaRequest::BeginEpoch { epoch } => VoterRequest::BeginEpoch { leader_id: from, epoch },
            KafkaRequest::EndEpoch { epoch, .. } => VoterRequest::EndEpoch { leader_id: from, epoch },
        };
        let response = self.answer_voter(request).await;
        let body = if response.is_granted { KafkaBody::VoteGranted } else { KafkaBody::Code(response.error) };
        response_of(response.leader, body)
    }
}

/// A response that names the leader's address. On this network, a node's port is its ID.
pub fn response_of(leader: LeaderAndEpoch, body: KafkaBody) -> KafkaResponse {
    let leader_address = leader.leader_id.and_then(|id| Some(("host".to_owned(), u16::try_from(id).ok()?)));
    KafkaResponse { leader, leader_address, body }
}

/// Small, so that a test's log and snapshots take several responses.
const CHUNK_SIZE_BYTES: usize = 2_000;

#[derive(Clone)]
enum ConnectedVoter {
    Kedge(RaftNode),
    ApacheKafka(Arc<dyn KafkaVoter>),
}

impl ConnectedVoter {
    fn as_kafka_voter(&self) -> &dyn KafkaVoter {
        match self {
            ConnectedVoter::Kedge(node) => node,
            ConnectedVoter::ApacheKafka(voter) => &**voter,
        }
    }
}

/// The network between the voters of a process.
#[derive(Default)]
pub struct InProcessNetwork {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    nodes: BTreeMap<i32, ConnectedVoter>,
    cut: BTreeSet<(i32, i32)>,
    blocked_listeners: BTreeSet<i32>,
    delay_ms_max: u64,
    lose_replies_in_100: u64,
    bytes_per_second: Option<u32>,
    random: Random,
}

impl InProcessNetwork {
    /// A network without faults; `seed` draws delays and losses once they are switched on.
    pub fn new(seed: u64) -> Arc<InProcessNetwork> {
        let network = InProcessNetwork::default();
        network.state().random = Random::new(seed);
        Arc::new(network)
    }

    fn state(&self) -> parking_lot::MutexGuard<'_, State> {
        self.state.lock()
    }

    /// The transport of one node.
    pub fn transport(self: &Arc<Self>, node_id: i32) -> Arc<dyn RaftTransport> {
        Arc::new(InProcessTransport { network: self.clone(), node_id })
    }

    /// Makes a node reachable, in place of an earlier one of the same id.
    pub fn plug(&self, node: &RaftNode) {
        self.plug_at(node.node_id(), node);
    }

    /// Makes a node reachable at a port that differs from its node ID. Faults then refer to it by that port.
    pub fn plug_at(&self, port: i32, node: &RaftNode) {
        self.state().nodes.insert(port, ConnectedVoter::Kedge(node.clone()));
    }

    /// The same for a model of Apache Kafka.
    pub fn plug_apache_kafka(&self, node_id: i32, voter: Arc<dyn KafkaVoter>) {
        self.state().nodes.insert(node_id, ConnectedVoter::ApacheKafka(voter));
    }

    /// Makes a node unreachable for good.
    pub fn unplug(&self, node_id: i32) {
        self.state().nodes.remove(&node_id);
    }

    /// Cuts every link of a node, both ways.
    pub fn isolate(&self, node_id: i32) {
        self.partition(&[node_id]);
    }

    /// Cuts the links between these nodes and all others, both ways.
    pub fn partition(&self, node_ids: &[i32]) {
        let mut state = self.state();
        let others: Vec<i32> = state.nodes.keys().copied().filter(|other| !node_ids.contains(other)).collect();
        for other in others {
            state.cut.extend(node_ids.iter().flat_map(|node_id| [(*node_id, other), (other, *node_id)]));
        }
    }

    /// Drops everything on its way to a node, responses included. Its own requests still arrive.
    pub fn drop_inbound(&self, node_id: i32) {
        let mut state = self.state();
        let links: Vec<(i32, i32)> = state.nodes.keys().map(|other| (*other, node_id)).collect();
        state.cut.extend(links);
    }

    /// Drops the requests sent to a node. Its own requests are still answered.
    pub fn block_listener(&self, node_id: i32) {
        self.state().blocked_listeners.insert(node_id);
    }

    /// Restores every link.
    pub fn heal(&self) {
        self.state().cut.clear();
        self.state().blocked_listeners.clear();
    }

    /// Slows every RPC by up to so many milliseconds, and loses so many answers in a hundred.
    pub fn disturb(&self, delay_ms_max: u64, lose_replies_in_100: u64) {
        let mut state = self.state();
        state.delay_ms_max = delay_ms_max;
        state.lose_replies_in_100 = lose_replies_in_100;
    }

    /// Sends so many bytes a second over each link. An RPC takes its time from no other.
    pub fn narrow(&self, bytes_per_second: u32) {
        self.state().bytes_per_second = Some(bytes_per_second);
    }

    fn sending_time(&self, size_bytes: usize) -> Duration {
        let bytes_per_second = self.state().bytes_per_second;
        bytes_per_second.map_or(Duration::ZERO, |rate| Duration::from_secs(1) * size_bytes as u32 / rate)
    }

    fn route(&self, from: i32, to: i32) -> Option<(ConnectedVoter, u64, bool)> {
        let mut state = self.state();
        if state.cut.contains(&(from, to)) {
            return None;
        }
        let delay_ms = if state.delay_ms_max > 0 { state.random.next_u64() % (state.delay_ms_max + 1) } else { 0 };
        let lost = state.lose_replies_in_100 > 0 && state.random.next_u64() % 100 < state.lose_replies_in_100;
        state.nodes.get(&to).cloned().map(|node| (node, delay_ms, lost))
    }

    async fn carry<T, F: Future<Output = T>>(
        &self,
        from: i32,
        target: i32,
        size_bytes: usize,
        timeout: Duration,
        answer: impl FnOnce(ConnectedVoter) -> F,
    ) -> Result<T, TransportError> {
        let unreachable = |problem: &str| TransportError::Unreachable { target, problem: problem.to_owned() };
        if self.state().blocked_listeners.contains(&target) {
            return Err(unreachable("its listener is blocked"));
        }
        let Some((node, delay_ms, lost)) = self.route(from, target) else {
            return Err(unreachable("the link is cut"));
        };
        let delay = Duration::from_millis(delay_ms) + self.sending_time(size_bytes);
        let answer = tokio::time::timeout(timeout, async {
            if delay > Duration::ZERO {
                tokio::time::sleep(delay).await;
            }
            answer(node).await
        });
        let answer = answer.await.map_err(|_| TransportError::TimedOut { target, timeout })?;
        if lost || self.route(target, from).is_none() {
            return Err(TransportError::TimedOut { target, timeout });
        }
        Ok(answer)
    }
}

/// The port of an address is the ID under which the node there is plugged in.
fn plugged_as(peer: &Peer) -> i32 {
    peer.address.as_ref().and_then(|address| address.rsplit_once(':')?.1.parse().ok()).unwrap_or(peer.node_id)
}

struct InProcessTransport {
    network: Arc<InProcessNetwork>,
    node_id: i32,
}

#[async_trait]
impl RaftTransport for InProcessTransport {
    async fn call(
        &self,
        peer: &Peer,
        rpc: RaftRpc,
        request: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, TransportError> {
        let target = plugged_as(peer);
        let size_bytes = request.len();
        let answer = async move |node: ConnectedVoter| match node {
            ConnectedVoter::Kedge(node) => Ok(node.handle_rpc(rpc, request).await),
            ConnectedVoter::ApacheKafka(_) => Err(TransportError::ApacheKafka { target }),
        };
        self.network.carry(self.node_id, target, size_bytes, timeout, answer).await?
    }

    async fn call_kafka(
        &self,
        target: &Target,
        request: KafkaRequest,
        timeout: Duration,
    ) -> Result<KafkaResponse, TransportError> {
        let from = self.node_id;
        let answer = async move |node: ConnectedVoter| node.as_kafka_voter().answer(from, request).await;
        self.network.carry(from, plugged_as(&target.peer), 0, timeout, answer).await
    }

    async fn lacks_log(&self, target: &Peer, id: &MetadataLogId, timeout: Duration) -> Result<bool, TransportError> {
        let id = Some(id.clone());
        let answer = async move |node: ConnectedVoter| matches!(node, ConnectedVoter::Kedge(node) if node.metadata_log().id() != id);
        self.network.carry(self.node_id, plugged_as(target), 0, timeout, answer).await
    }
}
