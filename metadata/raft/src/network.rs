//! openraft's network on a [`RaftTransport`].

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use kedge_metadata_state::Uuid;
use openraft::{
    RaftNetwork, RaftNetworkFactory,
    error::{InstallSnapshotError, NetworkError, PayloadTooLarge, RPCError, RaftError, RemoteError, Unreachable},
    network::{Backoff, RPCOption},
    raft::{
        AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse, VoteRequest,
        VoteResponse,
    },
};
use parking_lot::{Mutex, MutexGuard};
use tokio::{task::JoinSet, time::Instant};

use crate::{
    Clock,
    check_quorum::CheckQuorum,
    codec::CodecError,
    config::Timeouts,
    elections::Elections,
    generation::Generation,
    limits::{APPEND_BYTES_PER_SECOND_MIN, RPC_SIZE_BYTES_MAX},
    members::Members,
    other_logs::StoredLogId,
    rpc::{self, Address, Directories, ReconfigurationRpc},
    transport::{KafkaRequest, Peer, RaftRpc, RaftTransport, Target, TransportError},
    types::{Member, Raft, TypeConfig, Vote, epoch_of, kafka_node_id, leader_epoch_of, raft_node_id, term_of},
    validation,
};

/// Pause before a voter that could not be reached is tried again.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Time for an append of this size. A voter that has died is given up soon, one behind a slow link gets what was sent.
pub(crate) fn time_limit(timeouts: &Timeouts, size_bytes: usize) -> Duration {
    timeouts.silence + Duration::from_secs(1) * size_bytes as u32 / APPEND_BYTES_PER_SECOND_MIN
}

/// Connections to the other voters.
#[derive(Clone)]
pub(crate) struct Network {
    pub(crate) cluster_id: String,
    pub(crate) node_id: i32,
    pub(crate) directory_id: Uuid,
    pub(crate) generation: Generation,
    pub(crate) log_id: StoredLogId,
    pub(crate) transport: Arc<dyn RaftTransport>,
    pub(crate) clock: Clock,
    /// When each voter last answered, as a timestamp and on the monotonic clock.
    pub(crate) contacts: Arc<Mutex<BTreeMap<i32, (i64, Instant)>>>,
    /// Voters that did not answer when they were last called.
    pub(crate) lost: Arc<Mutex<BTreeSet<i32>>>,
    /// Voters that were running Apache Kafka when they were last called.
    pub(crate) apache_voters: Arc<Mutex<BTreeSet<i32>>>,
    pub(crate) timeouts: Timeouts,
    pub(crate) elections: Arc<Elections>,
    pub(crate) check_quorum: Arc<Mutex<CheckQuorum>>,
}

impl Network {
    fn check_quorum(&self) -> MutexGuard<'_, CheckQuorum> {
        self.check_quorum.lock()
    }

    fn address(&self, target: &Target) -> Address {
        Address {
            cluster_id: self.cluster_id.clone(),
            from: self.node_id,
            to: target.peer.node_id,
            generation: self.generation,
            directories: target.directory_id.map(|to| Directories { from: self.directory_id, to }),
            senders_log: self.log_id.lock().clone(),
        }
    }

    /// Sends a step of a change of the voters. An error says why there is no answer.
    pub(crate) async fn ask<T: serde::de::DeserializeOwned>(
        &self,
        target: &Target,
        request: &ReconfigurationRpc,
        timeout: Duration,
    ) -> Result<T, String> {
        let request = rpc::json_request(&self.address(target), request);
        let answer = self.transport.call(&target.peer, RaftRpc::Reconfiguration, request, timeout).await;
        let answer = answer.map_err(|error| match error {
            TransportError::Unreachable { problem, .. } => problem,
            TransportError::TimedOut { timeout, .. } => format!("no response within {timeout:?}"),
            TransportError::ApacheKafka { .. } => "it runs Apache Kafka".to_owned(),
        })?;
        rpc::read_answer(answer).map_err(|error| error.problem)
    }

    /// Notes how a call ended, and logs what is new about it.
    fn note_outcome(&self, peer: &Peer, error: Option<&TransportError>) {
        let target = peer.node_id;
        let mut apache_voters = self.apache_voters.lock();
        if let Some(TransportError::ApacheKafka { .. }) = error {
            if apache_voters.insert(target) {
                tracing::info!("controller {target} runs Apache Kafka, and does not count towards Kedge's majority");
            }
            return;
        }
        apache_voters.remove(&target);
        match error {
            _ if !self.is_news(target, error.is_none()) => {}
            None => tracing::info!("controller {target} is reachable again"),
            Some(error) => {
                let advice = peer.address.as_ref().map(|address| format!(
                    ". The metadata log has the address {address} for it. If most voters have new addresses, see \"All voters have new \
                     addresses\" in docs/controllers.md"
                ));
                tracing::warn!(
                    "{error}; further failures are not logged until it is reachable again{}",
                    advice.unwrap_or_default()
                );
            }
        }
    }

    /// If the voter runs Apache Kafka, tells it who leads, so that it fetches. If its epoch is higher, it follows nobody until the term has
    /// passed it, so this returns a vote that makes openraft hold an election.
    async fn begin_epoch_on_apache(&self, target: &Target, vote: Vote) -> Option<Vote> {
        if !self.apache_voters.lock().contains(&target.peer.node_id) {
            return None;
        }
        let epoch = epoch_of(vote.leader_id().term);
        let response = self.transport.call_kafka(target, KafkaRequest::BeginEpoch { epoch }, self.timeouts.silence);
        let its_epoch = response.await.ok()?.leader.leader_epoch;
        (epoch < its_epoch && its_epoch < i32::MAX)
            .then(|| Vote::new(term_of(its_epoch), raft_node_id(target.peer.node_id)))
    }

    fn note_append_answer(&self, voter_id: i32, answer: &AppendEntriesResponse<u64>) {
        if !matches!(answer, AppendEntriesResponse::HigherVote(_)) {
            self.check_quorum().answered(voter_id, Instant::now());
        }
    }

    /// During a long transfer, these answers are the leader's only contact with the voter, so each gets a whole fetch timeout.
    async fn send_pulse(self, peer: Peer, request: Bytes) {
        // A failure is reported by the request that it accompanies.
        let answer = self.transport.call(&peer, RaftRpc::Pulse, request, self.timeouts.silence).await;
        if let Ok(Ok(answer)) = answer.map(rpc::read_answer) {
            self.note_append_answer(peer.node_id, &answer);
        }
    }

    /// Shows whichever voter leads that it can be reached (see [`crate::check_quorum`]). Ends with the node.
    pub(crate) async fn probe_leaders(self, raft: Raft) {
        let mut metrics = raft.server_metrics();
        loop {
            let leader_id = metrics.borrow_and_update().current_leader.map(kafka_node_id);
            let members = Members::new(metrics.borrow().membership_config.clone());
            let probe = async {
                let Some(to) = leader_id.filter(|id| *id != self.node_id) else { return std::future::pending().await };
                let target = Target::member(to, members.get(to));
                let request = rpc::probe_request(&self.address(&target));
                // Only its arrival matters, and the leader judges that.
                let _ = tokio::join!(
                    self.transport.call(&target.peer, RaftRpc::Pulse, request, self.timeouts.silence),
                    tokio::time::sleep(self.timeouts.heartbeat),
                );
            };
            tokio::select! {
                changed = metrics.changed() => if changed.is_err() { return },
                () = probe => {}
            }
        }
    }

    /// Whether a voter has become reachable or unreachable with this call. Only that is logged, because a dead one is called several times
    /// a second.
    fn is_news(&self, target: i32, has_answered: bool) -> bool {
        let mut lost = self.lost.lock();
        if has_answered { lost.remove(&target) } else { lost.insert(target) }
    }
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: u64, member: &Member) -> Connection {
        let node_id = kafka_node_id(target);
        let target = Target::member(node_id, member.identity.as_ref());
        Connection { network: self.clone(), node_id, target, pulses: Mutex::default() }
    }
}

/// The connection to one voter.
pub(crate) struct Connection {
    network: Network,
    node_id: i32,
    target: Target,
    /// Pulses that wait for their answer.
    pulses: Mutex<JoinSet<()>>,
}

type Failure<E> = RPCError<u64, Member, RaftError<u64, E>>;

impl Connection {
    fn address(&self) -> Address {
        self.network.address(&self.target)
    }

    #[expect(clippy::result_large_err, reason = "the error type is openraft's")]
    async fn call<T, E>(&self, rpc: RaftRpc, request: Bytes, timeout: Duration) -> Result<T, Failure<E>>
    where
        T: serde::de::DeserializeOwned,
        E: std::error::Error,
    {
        let answer = self.network.transport.call(&self.target.peer, rpc, request, timeout).await;
        self.network.note_outcome(&self.target.peer, answer.as_ref().err());
        let answer = answer.map_err(|error| match &error {
            TransportError::Unreachable { .. } | TransportError::ApacheKafka { .. } => {
                RPCError::Unreachable(Unreachable::new(&error))
            }
            TransportError::TimedOut { .. } => RPCError::Network(NetworkError::new(&error)),
        })?;
        if rpc == RaftRpc::Vote && answer == rpc::not_a_voter() {
            self.network.elections.was_removed();
        }
        if answer == rpc::superseded() {
            self.network.elections.was_superseded(self.node_id, rpc != RaftRpc::Vote);
        }
        let answer =
            rpc::read_answer(answer).map_err(|error: CodecError| RPCError::Unreachable(Unreachable::new(&error)))?;
        let now_ms = (self.network.clock)();
        self.network.contacts.lock().insert(self.node_id, (now_ms, Instant::now()));
        Ok(answer)
    }

    fn refuse_answer(&self, error: &CodecError) -> Unreachable {
        tracing::warn!(%error, "controller {} sent an invalid response", self.node_id);
        Unreachable::new(error)
    }

    /// Fails while this node, having resigned, lets the others hold an election.
    fn check_not_muted(&self, vote: Vote) -> Result<(), Unreachable> {
        if self.network.check_quorum().is_muted(vote.leader_id().term, Instant::now()) {
            return Err(Unreachable::new(&openraft::AnyError::error("this leader has resigned")));
        }
        Ok(())
    }

    /// Sends heartbeats on a separate connection while a long request is in flight, so that the voter starts no election. Never ends.
    async fn pulse<T>(&self, vote: Vote) -> T {
        let heartbeat = self.network.timeouts.heartbeat;
        loop {
            tokio::time::sleep(heartbeat).await;
            if self.check_not_muted(vote).is_err() {
                continue;
            }
            let beat = AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
            let beat = rpc::append_request(&self.address(), &beat);
            // A separate task, so that a slow pulse does not delay the next one. It also outlives the request, because a
            // cancelled call closes its connection, and opening another one takes several round trips.
            let mut pulses = self.pulses.lock();
            while pulses.try_join_next().is_some() {}
            pulses.spawn(self.network.clone().send_pulse(self.target.peer.clone(), beat));
        }
    }
}

impl RaftNetwork<TypeConfig> for Connection {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, RPCError<u64, Member, RaftError<u64>>> {
        self.check_not_muted(request.vote)?;
        let bytes = rpc::append_request(&self.address(), &request);
        if bytes.len() > RPC_SIZE_BYTES_MAX && request.entries.len() > 1 {
            // openraft limits a request by entries, and Kedge by bytes. Halving finds a size that fits in a few attempts.
            return Err(PayloadTooLarge::new_entries_hint(request.entries.len() as u64 / 2).into());
        }
        let time_limit = time_limit(&self.network.timeouts, bytes.len());
        let answer = tokio::select! {
            answer = self.call(RaftRpc::Append, bytes, time_limit) => answer,
            never = self.pulse(request.vote) => never,
        };
        if let Some(vote) = self.network.begin_epoch_on_apache(&self.target, request.vote).await {
            return Ok(AppendEntriesResponse::HigherVote(vote));
        }
        let answer = answer?;
        validation::append_response(&answer, &request).map_err(|error| self.refuse_answer(&error))?;
        self.network.note_append_answer(self.node_id, &answer);
        Ok(answer)
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<InstallSnapshotResponse<u64>, Failure<InstallSnapshotError>> {
        self.check_not_muted(request.vote)?;
        let bytes = rpc::snapshot_request(&self.address(), &request);
        let answer = tokio::select! {
            answer = self.call(RaftRpc::Snapshot, bytes, option.hard_ttl()) => answer,
            never = self.pulse(request.vote) => never,
        };
        if let Some(vote) = self.network.begin_epoch_on_apache(&self.target, request.vote).await {
            return Ok(InstallSnapshotResponse { vote });
        }
        let answer: Result<InstallSnapshotResponse<u64>, InstallSnapshotError> = answer?;
        if let Ok(response) = &answer {
            validation::others_vote(&response.vote, &request.vote).map_err(|error| self.refuse_answer(&error))?;
        }
        if answer.as_ref().is_ok_and(|response| response.vote == request.vote) {
            self.network.check_quorum().answered(self.node_id, Instant::now());
        }
        answer.map_err(|error| RPCError::RemoteError(RemoteError::new(self.node_id as u64, RaftError::APIError(error))))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<u64>,
        _option: RPCOption,
    ) -> Result<VoteResponse<u64>, RPCError<u64, Member, RaftError<u64>>> {
        let term = request.vote.leader_id().term;
        if leader_epoch_of(term).is_none() {
            let error =
                CodecError::new("vote request", format!("Raft term {term} exceeds the largest Kafka leader epoch"));
            return Err(RPCError::Unreachable(Unreachable::new(&error)));
        }
        let bytes = rpc::vote_request(&self.address(), &request);
        let answer: VoteResponse<u64> = self.call(RaftRpc::Vote, bytes, self.network.timeouts.election).await?;
        validation::vote(&answer.vote).map_err(|error| self.refuse_answer(&error))?;
        self.network.elections.answered(&request, &answer);
        Ok(answer)
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(RETRY_PAUSE))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use tokio::sync::Notify;

    use super::*;
    use crate::{elections::ElectionClock, transport::KafkaResponse};

    fn network() -> Network {
        Network {
            cluster_id: "cluster".to_owned(),
            node_id: 1,
            directory_id: Uuid::ZERO,
            generation: Generation::default(),
            log_id: Arc::default(),
            apache_voters: Arc::default(),
            transport: crate::in_process::InProcessNetwork::new(1).transport(1),
            clock: Arc::new(|| 0),
            contacts: Arc::default(),
            lost: Arc::default(),
            check_quorum: Arc::new(Mutex::new(CheckQuorum::new(1, Timeouts::default()))),
            timeouts: Timeouts::default(),
            elections: Elections::new(ElectionClock::new(
                1,
                vec![1, 2],
                Timeouts::default(),
                tokio::time::Instant::now(),
            )),
        }
    }

    #[test]
    fn a_dead_voter_is_news_once() {
        let network = network();
        let answers = [true, false, false, false, true, true, false];
        let news = answers.map(|has_answered| network.is_news(2, has_answered));
        assert_eq!(news, [false, true, false, false, true, false, true]);
        assert!(network.is_news(3, false), "each voter by itself");
    }

    const HEARTBEAT: Duration = Duration::from_millis(10);
    const DEADLINE: Duration = Duration::from_secs(20);

    /// An append never ends, nor does the first pulse. The other pulses take three heartbeat intervals.
    #[derive(Default)]
    struct SlowLink {
        has_lost_a_pulse: AtomicBool,
        pulse_sent: Notify,
    }

    #[async_trait::async_trait]
    impl RaftTransport for SlowLink {
        async fn call(&self, peer: &Peer, rpc: RaftRpc, _: Bytes, timeout: Duration) -> Result<Bytes, TransportError> {
            let mut round_trip = Duration::MAX;
            if rpc == RaftRpc::Pulse && self.has_lost_a_pulse.swap(true, Ordering::Relaxed) {
                round_trip = HEARTBEAT * 3;
                self.pulse_sent.notify_one();
            }
            tokio::time::sleep(round_trip.min(timeout)).await;
            if round_trip > timeout {
                return Err(TransportError::TimedOut { target: peer.node_id, timeout });
            }
            Ok(rpc::answered(&AppendEntriesResponse::<u64>::Success))
        }

        async fn call_kafka(&self, _: &Target, _: KafkaRequest, _: Duration) -> Result<KafkaResponse, TransportError> {
            unreachable!("the other voter runs Kedge")
        }
    }

    #[tokio::test]
    async fn a_slow_answer_to_a_pulse_counts_as_contact() {
        let link = Arc::new(SlowLink::default());
        let timeouts = Timeouts { heartbeat: HEARTBEAT, silence: DEADLINE * 2, ..Timeouts::default() };
        let mut network = Network { transport: link.clone(), timeouts, ..network() };
        let mut connection = network.new_client(2, &Member::default()).await;
        let vote = Vote::new_committed(1, 1);
        let request = AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
        let start = Instant::now();
        tokio::select! {
            _ = connection.append_entries(request, RPCOption::new(DEADLINE)) => panic!("a lost pulse held up the next"),
            () = link.pulse_sent.notified() => {}
        }
        while !network.check_quorum().reaches(2, start) {
            assert!(start.elapsed() < DEADLINE, "the answer was not counted");
            tokio::time::sleep(HEARTBEAT).await;
        }
    }

    struct FixedAnswer(Bytes);

    #[async_trait::async_trait]
    impl RaftTransport for FixedAnswer {
        async fn call(&self, _: &Peer, _: RaftRpc, _: Bytes, _: Duration) -> Result<Bytes, TransportError> {
            Ok(self.0.clone())
        }

        async fn call_kafka(&self, _: &Target, _: KafkaRequest, _: Duration) -> Result<KafkaResponse, TransportError> {
            unreachable!("the other voter runs Kedge")
        }
    }

    /// openraft trusts an answer, and panics if it does not fit the request.
    #[tokio::test]
    async fn an_impossible_answer_does_not_reach_openraft() {
        let answering = async |answer| {
            Network { transport: Arc::new(FixedAnswer(answer)), ..network() }.new_client(2, &Member::default()).await
        };
        let no_node = Vote::new_committed(2, 1 << 40);
        let beyond = AppendEntriesResponse::PartialSuccess(Some(crate::types::log_id(1, 99)));
        for answer in [AppendEntriesResponse::Conflict, beyond, AppendEntriesResponse::HigherVote(no_node)] {
            let vote = Vote::new_committed(1, 1);
            let request = AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
            let mut connection = answering(rpc::answered(&answer)).await;
            assert!(connection.append_entries(request, RPCOption::new(DEADLINE)).await.is_err(), "{answer:?}");
        }
        let answer = VoteResponse { vote: no_node, vote_granted: false, last_log_id: None };
        let mut connection = answering(rpc::answered(&answer)).await;
        assert!(connection.vote(VoteRequest::new(Vote::new(1, 1), None), RPCOption::new(DEADLINE)).await.is_err());
    }
}
