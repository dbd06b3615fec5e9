//! One voter for the life of its process. It runs openraft, except that it is passive while Apache Kafka has the quorum.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use kedge_metadata_state::voters::VoterSet;
use kedge_metadata_store::{
    LeaderAndEpoch,
    handover::{Reaction, VoterMode, VoterRequest, VoterResponse, VoterStatus},
    voter_change::{VoterChange, VoterChangeError},
};
use kedge_protocol::{ErrorCode, Uuid};
use tokio::sync::{mpsc, oneshot, watch};

use crate::{
    Clock,
    codec::CodecError,
    config::{Environment, RaftNodeConfig, StartError},
    generation::Generation,
    handover::{
        HandoverError, observer,
        supervisor::{self, Change, Command, Supervisor},
        take_back::TakeBack,
    },
    handover_calls::announce_seal,
    introductions::Introductions,
    limits::RPC_SIZE_BYTES_MAX,
    metadata_log::MetadataLog,
    metrics::VoterMetrics,
    mode::Mode,
    openraft_voter::OpenraftVoter,
    other_logs::{OtherLogs, SendersLog, supersedes, was_formatted_after},
    rpc::{self, Address, HandoverRpc, Identity, ReconfigurationRpc},
    scrub::Scrubs,
    store::RaftStore,
    transport::{KafkaRequest, Peer, RaftRpc, RaftTransport, Target},
    types::{Vote, leader_epoch_of, raft_node_id, term_of},
};

/// Requests for a change of mode that may wait. Their senders wait beyond that.
const COMMANDS_MAX: usize = 16;
const SHUTTING_DOWN: &str = "the node is shutting down";

/// A running voter. Cheap to clone; stops when told to ([`RaftNode::shutdown`]).
#[derive(Clone)]
pub struct RaftNode {
    inner: Arc<Inner>,
}

struct Inner {
    environment: Environment,
    modes: watch::Receiver<Mode>,
    failure: watch::Receiver<Option<String>>,
    commands: mpsc::Sender<Command>,
    take_back: Arc<TakeBack>,
    log: MetadataLog,
    is_shutting_down: AtomicBool,
    /// It has been logged that the quorum expects another directory under this node ID.
    has_reported_directory: AtomicBool,
    other_logs: OtherLogs,
}

/// The voter is passive, or has stopped.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("the voter is passive, or has stopped")]
pub struct NotRunning;

impl RaftNode {
    /// Opens the directory, recovers it, and joins the quorum. A first start of any voter forms the quorum of the initial or the
    /// configured voters: all of them write the same first entry. A node that has neither asks a dynamic quorum to let it observe.
    ///
    /// `clock` gives milliseconds since the Unix epoch.
    pub async fn start(
        config: RaftNodeConfig,
        transport: Arc<dyn RaftTransport>,
        clock: Clock,
    ) -> Result<RaftNode, StartError> {
        config.check()?;
        let environment = Environment {
            config,
            transport,
            clock,
            metrics: Arc::default(),
            scrubs: Arc::default(),
            introductions: Arc::default(),
        };
        let (mode, modes) = watch::channel(supervisor::open(&environment).await?);
        let (failure_sender, failure) = watch::channel(None);
        let (commands, received) = mpsc::channel(COMMANDS_MAX);
        tokio::spawn(Supervisor { environment: environment.clone(), mode, failure: failure_sender }.run(received));
        let take_back = TakeBack::new(environment.clone(), modes.clone());
        tokio::spawn(take_back.clone().run(commands.downgrade()));
        tokio::spawn(observer::follow_apache_kafka(environment.clone(), modes.clone(), commands.downgrade()));
        let log = MetadataLog::new(modes.clone());
        let inner = Inner {
            environment,
            modes,
            failure,
            commands,
            take_back,
            log,
            is_shutting_down: AtomicBool::new(false),
            has_reported_directory: AtomicBool::new(false),
            other_logs: OtherLogs::default(),
        };
        Ok(RaftNode { inner: Arc::new(inner) })
    }

    fn mode(&self) -> Mode {
        self.inner.modes.borrow().clone()
    }

    fn openraft(&self) -> Option<Arc<OpenraftVoter>> {
        self.inner.modes.borrow().openraft()
    }

    /// The log that observers fetch.
    pub fn metadata_log(&self) -> &MetadataLog {
        &self.inner.log
    }

    /// The store of the controller runtime. One per process: it holds the process's controller term.
    pub fn store(&self) -> RaftStore {
        RaftStore::new(self.inner.modes.clone(), self.inner.environment.metrics.clone())
    }

    /// The latencies of its commits and elections.
    pub fn metrics(&self) -> &VoterMetrics {
        &self.inner.environment.metrics
    }

    /// The scrubs of its files. A passive voter runs none.
    pub fn scrubs(&self) -> &Scrubs {
        &self.inner.environment.scrubs
    }

    /// How often it has found its metadata log damaged on disk, since openraft started.
    pub fn damage_count(&self) -> u64 {
        self.openraft().map_or(0, |voter| voter.shared.core().damage_count)
    }

    /// The process of a voter has ended: if it led, the election does not wait for its silence.
    pub fn voter_ended(&self, voter_id: i32) {
        if let Some(voter) = self.openraft() {
            voter.elections.ended(&voter.raft, raft_node_id(voter_id));
        }
    }

    /// A voter that starts with a log that was just recovered becomes no candidate before this call.
    pub fn allow_elections(&self) {
        self.openraft().inspect(|voter| voter.elections.allow());
    }

    /// False while the voter waits for [`RaftNode::allow_elections`].
    pub fn are_elections_allowed(&self) -> bool {
        self.openraft().is_none_or(|voter| voter.elections.are_allowed())
    }

    /// The node's id.
    pub fn node_id(&self) -> i32 {
        self.inner.environment.config.node_id
    }

    /// Offset that the next record will get: what a leader writes as broker epoch. Exact while a controller term lasts and nothing is
    /// being committed.
    pub fn next_offset(&self) -> i64 {
        self.inner.log.high_watermark()
    }

    /// The epoch this process leads, once its LeaderChange has been applied. Changes with every election.
    pub fn established_epoch(&self) -> Option<i32> {
        self.openraft()?.established_epoch()
    }

    /// Asks a majority whether this process still leads in this epoch. True means that no later leader had been elected when the call
    /// began. False without an answer in time.
    pub async fn confirm_leadership(&self, leader_epoch: i32) -> bool {
        let Some(voter) = self.openraft().filter(|voter| voter.established_epoch() == Some(leader_epoch)) else {
            return false;
        };
        let confirmed = tokio::time::timeout(voter.config.timeouts.commit, voter.raft.ensure_linearizable()).await;
        matches!(confirmed, Ok(Ok(_))) && voter.established_epoch() == Some(leader_epoch)
    }

    /// This voter's state in Kafka's terms, its epoch, and the candidate for which it has voted in that epoch.
    pub fn vote(&self) -> (&'static str, u64, Option<i32>) {
        match self.mode() {
            Mode::Openraft(voter) => voter.vote(),
            Mode::Passive(voter) => {
                let election = voter.election();
                let role = match election.leader_id {
                    _ if voter.leads() => "leader",
                    Some(id) if id != self.node_id() => "follower",
                    None if election.voted_id == Some(self.node_id()) => "candidate",
                    _ => "unattached",
                };
                (role, term_of(election.epoch), election.voted_id)
            }
        }
    }

    /// Committed entries that came too late and left no record, since openraft started.
    pub fn refused_entries(&self) -> u64 {
        self.openraft().map_or(0, |voter| voter.shared.core().refused_entries)
    }

    /// Why the node no longer works, if it does not.
    pub fn stopped(&self) -> Option<String> {
        if self.inner.is_shutting_down.load(Ordering::Relaxed) {
            return Some(SHUTTING_DOWN.to_owned());
        }
        let failure = self.inner.failure.borrow().clone();
        failure.or_else(|| self.mode().failure())
    }

    /// Completes with the reason when the node has stopped by itself, for example because its storage has failed. It will not work again in
    /// this process.
    pub async fn failed(&self) -> String {
        let failure = self.inner.failure.clone().wait_for(Option::is_some).await.ok().and_then(|it| it.clone());
        if self.inner.is_shutting_down.load(Ordering::Relaxed) {
            std::future::pending::<()>().await;
        }
        failure.unwrap_or_else(|| "the task that supervises the voter has stopped".to_owned())
    }

    /// Requests a snapshot, unless nothing has changed since the last one. Does not wait for it.
    pub async fn trigger_snapshot(&self) -> Result<(), NotRunning> {
        self.openraft().ok_or(NotRunning)?.raft.trigger().snapshot().await.map_err(|_| NotRunning)
    }

    /// Purges the Raft entries that a snapshot covers, up to this index. A voter that still needs them gets the snapshot.
    pub async fn purge_raft_log(&self, upto_index: u64) -> Result<(), NotRunning> {
        self.openraft().ok_or(NotRunning)?.raft.trigger().purge_log(upto_index).await.map_err(|_| NotRunning)
    }

    /// The index of the last Raft entry that has been purged.
    pub fn purged_index(&self) -> Option<u64> {
        self.openraft()?.leadership.metrics.borrow().purged.map(|log_id| log_id.index)
    }

    /// Index of the last applied Raft entry.
    pub fn last_applied_index(&self) -> Option<u64> {
        self.openraft()?.shared.core().applied.log_id.map(|log_id| log_id.index)
    }

    /// Whether this node belongs to a dynamic quorum, or waits to join one.
    pub fn is_dynamic(&self) -> bool {
        self.inner.environment.config.is_dynamic(self.dynamic_voters().as_ref())
    }

    /// The voters of a dynamic quorum as this node counts them. During a change, they are ahead of the last committed VotersRecord.
    pub fn dynamic_voters(&self) -> Option<VoterSet> {
        self.mode().dynamic_voters()
    }

    /// What the requests and responses of Kafka's protocol have said about other nodes.
    pub fn introductions(&self) -> &Introductions {
        &self.inner.environment.introductions
    }

    /// Whether this node is a voter, and not an observer of a dynamic quorum.
    pub fn is_voter(&self) -> bool {
        self.inner.environment.config.is_voter(self.dynamic_voters().as_ref())
    }

    /// On the leader: adds or removes a voter. Returns when the VotersRecord is committed, which the active controller must do
    /// whenever [`RaftNode::wait_for_unrecorded_voters`] says so.
    pub async fn change_voters(&self, change: VoterChange, timeout: Duration) -> Result<(), VoterChangeError> {
        let voter = self.openraft().ok_or(VoterChangeError::NotLeader)?;
        voter.reconfiguration.change_voters(change, timeout).await
    }

    /// On the leader: makes a static quorum dynamic. It records the endpoint that each voter advertises.
    /// Returns as [`RaftNode::change_voters`] does.
    pub async fn upgrade_kraft_version(&self, validate_only: bool, timeout: Duration) -> Result<(), VoterChangeError> {
        let voter = self.openraft().ok_or(VoterChangeError::NotLeader)?;
        voter.reconfiguration.upgrade(validate_only, timeout).await
    }

    /// Waits until this node leads and has committed voters that the metadata log does not list yet. False after `timeout`.
    pub async fn wait_for_unrecorded_voters(&self, timeout: Duration) -> bool {
        let unrecorded = async {
            match self.openraft() {
                Some(voter) => voter.reconfiguration.unrecorded_voters().await,
                None => std::future::pending().await,
            }
        };
        tokio::time::timeout(timeout, unrecorded).await.is_ok()
    }

    /// Its mode and position, for a handover.
    pub fn status(&self) -> VoterStatus {
        self.mode().status()
    }

    async fn change(&self, change: Change) -> Result<(), HandoverError> {
        let stopped = || HandoverError::Stopped(SHUTTING_DOWN.to_owned());
        let (done, outcome) = oneshot::channel();
        self.inner.commands.send(Command::Change(change, done)).await.map_err(|_| stopped())?;
        outcome.await.map_err(|_| stopped())?
    }

    /// Changes the mode because of what another voter sent, if the rules say so. That voter sends it again if nothing comes of it.
    async fn change_if_due(&self, change: Change) {
        if change.applies_to(&self.status())
            && let Err(error) = self.change(change).await
        {
            tracing::debug!(?change, %error, "the mode of this voter was not changed");
        }
    }

    /// Makes this follower passive, so that Apache Kafka can start on its directory. A restart of Kedge undoes that.
    pub async fn release(&self) -> Result<(), HandoverError> {
        self.change(Change::Release).await
    }

    /// On the leader: seals the log, makes Kedge's voters passive, and asks one of these Apache Kafka voters to become the leader.
    /// Returns that voter.
    pub async fn hand_over(&self, candidates: &BTreeSet<i32>) -> Result<i32, HandoverError> {
        let environment = &self.inner.environment;
        let voter = self.openraft().ok_or(HandoverError::NotLeader)?;
        let members = voter.leadership.members();
        let can_stand = |id: &i32| !members.get(*id).is_some_and(|it| self.introductions().has_other_directory(it));
        let (epoch, successor_id) = voter.seal(&candidates.iter().copied().filter(can_stand).collect()).await?;
        let (generation, voters) = (voter.generation_number(), voter.leadership.members().voters());
        let successor = Target::member(successor_id, voters.as_ref().and_then(|voters| voters.get(successor_id)));
        let announced = announce_seal(environment, generation, voters.as_ref(), self.inner.log.id());
        tokio::join!(self.change_if_due(Change::Sealed { generation }), announced);
        let resignation = KafkaRequest::EndEpoch { epoch, successor_id };
        let timeout = environment.config.timeouts.election;
        if let Err(error) = environment.transport.call_kafka(&successor, resignation, timeout).await {
            tracing::warn!(%error, "cannot ask the successor to become a candidate; it will after its fetch timeout");
        }
        Ok(successor_id)
    }

    /// Converts this passive voter's log for openraft. Kedge leads again once a majority has done so for the same generation.
    pub async fn take(&self, generation: i32) -> Result<(), HandoverError> {
        if self.status().mode == (VoterMode::Openraft { generation }) {
            return Ok(());
        }
        self.change(Change::Take { generation }).await
    }

    /// Answers a voter that uses Kafka's protocol. While this one runs openraft, it grants no vote and names its leader.
    pub async fn answer_voter(&self, request: VoterRequest) -> VoterResponse {
        if let VoterRequest::BeginEpoch { epoch, .. } = request {
            self.change_if_due(Change::Yield { epoch }).await;
        }
        let mode = self.mode();
        let leader = mode.leader_and_epoch();
        let refusal = |error, leader| VoterResponse { error, leader, is_granted: false };
        match (mode, request) {
            (Mode::Passive(voter), _) => {
                voter.answer(request).unwrap_or_else(|| refusal(ErrorCode::BROKER_NOT_AVAILABLE, leader))
            }
            // Apache Kafka ignores a response from a lower epoch, and would ask again without a pause.
            (Mode::Openraft(_), VoterRequest::Vote(candidacy)) if candidacy.epoch > leader.leader_epoch => {
                refusal(ErrorCode::NONE, LeaderAndEpoch { leader_id: None, leader_epoch: candidacy.epoch })
            }
            (Mode::Openraft(_), _) if request.sender().1 < leader.leader_epoch => {
                refusal(ErrorCode::FENCED_LEADER_EPOCH, leader)
            }
            (Mode::Openraft(_), _) => refusal(ErrorCode::NONE, leader),
        }
    }

    /// Answers another Kedge voter. Never fails: what cannot be read or obeyed is refused with a reason.
    pub async fn handle_rpc(&self, rpc: RaftRpc, request: Bytes) -> Bytes {
        match self.answer(rpc, request).await {
            Ok(answer) => answer,
            Err(problem) => {
                tracing::warn!(?rpc, problem, "rejected a request from another voter");
                rpc::refused(&problem)
            }
        }
    }

    fn read_address(&self, request: Bytes) -> Result<(Address, Bytes), String> {
        if request.len() > RPC_SIZE_BYTES_MAX {
            return Err(format!("the request has {} bytes, but the limit is {RPC_SIZE_BYTES_MAX}", request.len()));
        }
        let config = &self.inner.environment.config;
        let (address, body) = rpc::read_address(request).map_err(|error| error.to_string())?;
        if address.cluster_id != config.cluster_id {
            return Err(format!("expected cluster ID {}, but received {}", config.cluster_id, address.cluster_id));
        }
        // It would count towards commits, but would never be a candidate.
        if address.directories.is_none() && config.voter_ids.is_empty() && self.dynamic_voters().is_none() {
            return Err(format!("the quorum is static, but node {} has no controller.quorum.voters", config.node_id));
        }
        // In a dynamic quorum, the sender may have been added in entries that this node lacks.
        let is_dynamic = self.is_of_dynamic_quorum(&address);
        let is_for_any_node = is_dynamic && address.to == Peer::ANY_NODE;
        let is_sender_known = (is_dynamic && address.from >= 0) || config.voter_ids.contains(&address.from);
        if !(address.to == config.node_id || is_for_any_node) || !is_sender_known {
            let advice = if is_dynamic { "the voter's endpoint" } else { "controller.quorum.voters" };
            return Err(format!(
                "voter {} received a request for voter {} from node {}; check {advice}",
                config.node_id, address.to, address.from
            ));
        }
        Ok((address, body))
    }

    /// Whether the sender of a request or this node knows the quorum to be dynamic.
    fn is_of_dynamic_quorum(&self, address: &Address) -> bool {
        address.directories.is_some() || self.is_dynamic()
    }

    /// Refuses a request for an earlier directory of this node, whose votes and acknowledgements this one does not remember.
    fn refuse_other_directory(&self, rpc: RaftRpc, address: &Address) -> Option<Bytes> {
        let own = self.inner.environment.config.directory_id;
        let expected = address.directories.map(|ids| ids.to).filter(|to| *to != own && *to != Uuid::ZERO)?;
        let problem = format!("node {} has the directory ID {own}, not {expected}", self.node_id());
        // The operator's request to add a controller may simply name the wrong directory.
        if rpc != RaftRpc::Reconfiguration {
            self.openraft().inspect(|voter| voter.newcomer.restrain());
            if !self.inner.has_reported_directory.swap(true, Ordering::Relaxed) {
                tracing::warn!(
                    "{problem}, so it is not the voter that controller {} expects. If its disk was replaced, run \
                     remove-controller for the old directory ID, and then add-controller",
                    address.from
                );
            }
        }
        Some(rpc::refused(&problem))
    }

    /// Stops a quorum of one voter if the leader of an earlier log counts that voter as its member. The node was then formatted again with
    /// `--standalone`, and would attract the brokers that do not check the ID of their log.
    async fn stop_if_second_quorum(&self, rpc: RaftRpc, body: Bytes, problem: &str) {
        let is_only_voter = self.dynamic_voters().is_some_and(|voters| voters.iter().len() == 1) && self.is_voter();
        if is_only_voter && rpc::committed_term(rpc, body).is_ok_and(|term| term.is_some()) {
            let problem = format!("this controller has formed a second quorum beside a running one: {problem}");
            // Otherwise the voter has stopped already.
            let _ = self.inner.commands.send(Command::Fail(problem)).await;
        }
    }

    async fn answer(&self, rpc: RaftRpc, request: Bytes) -> Result<Bytes, String> {
        let text = |error: CodecError| error.to_string();
        let (address, body) = self.read_address(request)?;
        let is_newcomer = self.openraft().is_some_and(|voter| voter.newcomer.is_newcomer());
        let own_log_id = self.inner.log.id();
        if let Err(problem) =
            self.inner.other_logs.check(own_log_id.as_ref(), address.from, &address.senders_log, is_newcomer)
        {
            let (own, other) = own_log_id.as_ref().zip(address.senders_log.id()).expect("they are known to differ");
            if supersedes(own, self.inner.log.high_watermark(), other) {
                return Ok(rpc::superseded());
            }
            if was_formatted_after(own, other) {
                self.stop_if_second_quorum(rpc, body, &problem).await;
            }
            return Ok(rpc::refused("the receiver has another metadata log"));
        }
        if matches!(rpc, RaftRpc::Append | RaftRpc::Snapshot) {
            let is_log_empty = || self.openraft().is_some_and(|voter| voter.has_empty_log());
            self.inner.other_logs.note_leader(&address.senders_log, is_log_empty);
        }
        if let (Some(_), Some(voter)) = (address.senders_log.id(), self.openraft()) {
            voter.newcomer.note_existing_quorum().map_err(|error| error.to_string())?;
        }
        if let Some(refusal) = self.refuse_other_directory(rpc, &address) {
            return Ok(refusal);
        }
        let is_dynamic = self.is_of_dynamic_quorum(&address);
        let generation = address.generation.number_in(is_dynamic);
        // A controller asks to join, and is asked who it is, before it has the leader's generation.
        let is_peer = |own: Generation| own.matches(address.generation, is_dynamic) || rpc == RaftRpc::Reconfiguration;
        let peer = self.openraft().filter(|voter| is_peer(voter.generation));
        match (rpc, peer) {
            (RaftRpc::Handover, peer) => match (rpc::read_json(body).map_err(text)?, peer) {
                (HandoverRpc::Sealed, _) => self.change_if_due(Change::Sealed { generation }).await,
                (HandoverRpc::Report, _) => {
                    // A voter that has stopped would keep the others waiting for its vote.
                    let report = || Ok(rpc::answered(&self.inner.take_back.report()));
                    return self.stopped().map_or_else(report, Err);
                }
                (HandoverRpc::CommitBarrier, Some(voter)) => voter.commit_barrier().await?,
                (HandoverRpc::CommitBarrier, None) => return Err(HandoverError::NotLeader.to_string()),
            },
            (_, Some(voter)) => return voter.answer(rpc, &address, body).await,
            (RaftRpc::Reconfiguration, None) if rpc::read_json(body.clone()) == Ok(ReconfigurationRpc::Identify) => {
                return Ok(rpc::answered(&self.passive_identity()));
            }
            // The first entries of a new quorum precede its ID, and must not make this voter set its log aside.
            (_, None) if own_log_id.is_some() && address.senders_log == SendersLog::WithoutId => {
                return Ok(rpc::refused("the sender has not applied the ID of the metadata log"));
            }
            (_, None) => {
                if let Some(term) = rpc::committed_term(rpc, body).map_err(text)?.and_then(leader_epoch_of)
                    && let Some(epoch) = self.react_to_leader(Generation::new(generation, is_dynamic), term).await
                {
                    return Ok(rpc::higher_vote(rpc, Vote::new(term_of(epoch), raft_node_id(self.node_id()))));
                }
                // This is normal during a handover, so it is not logged.
                return Ok(rpc::refused("this voter is passive, or its Raft log is of another generation"));
            }
        }
        Ok(rpc::answered(&()))
    }

    /// What a passive controller tells a Kedge leader that is to add it. It counts as a newcomer, which it becomes when it rejoins.
    fn passive_identity(&self) -> Identity {
        let config = &self.inner.environment.config;
        Identity {
            directory_id: *config.directory_id.as_bytes(),
            generation: 0,
            is_newcomer: true,
            leader_id: self.status().leader_id,
            voters: self.dynamic_voters().iter().flat_map(VoterSet::iter).cloned().collect(),
            endpoint: config.endpoint.clone(),
        }
    }

    /// Acts on a Kedge leader of another mode or generation. Returns the epoch above which it has to be elected again, if any.
    async fn react_to_leader(&self, generation: Generation, term: i32) -> Option<i32> {
        // A take during an upgrade to kraft.version 1 can give one number to a static and a dynamic generation.
        if self.status().mode == (VoterMode::Openraft { generation: generation.number }) {
            self.change_if_due(Change::GiveUpTake).await;
        }
        match self.status().react_to(generation.number, term) {
            Reaction::Refuse => {}
            Reaction::BecomePassive => {
                // A new controller has no log to keep, and would otherwise fetch one until the leader's next request.
                let is_new = self.status().log_end_offset == 0;
                self.change_if_due(Change::LeaveGeneration { generation: generation.number, term }).await;
                if is_new {
                    self.change_if_due(Change::Rejoin { generation, term }).await;
                }
            }
            Reaction::ReportEpoch(epoch) => return Some(epoch),
            Reaction::Rejoin => self.change_if_due(Change::Rejoin { generation, term }).await,
        }
        None
    }

    async fn stop(&self, command: fn(oneshot::Sender<()>) -> Command) {
        self.inner.is_shutting_down.store(true, Ordering::Relaxed);
        let (done, stopped) = oneshot::channel();
        // Either way the sender is dropped once the voter has stopped, by this command or an earlier one.
        let _ = self.inner.commands.send(command(done)).await;
        let _ = stopped.await;
    }

    /// Stops the node and stores what it has applied, so that the next start has nothing to replay. Nothing writes to its directory after
    /// this returns.
    pub async fn shutdown(&self) {
        self.stop(Command::Shutdown).await;
    }

    /// Stops the node as if its process had been killed: nothing more is written.
    #[cfg(feature = "test-util")]
    pub async fn kill(&self) {
        self.stop(Command::Kill).await;
    }
}
