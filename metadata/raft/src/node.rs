//! One voter: the Raft log, the state machine and openraft, started and stopped together.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use openraft::{
    Config, EmptyNode, ServerState, SnapshotPolicy,
    error::{InitializeError, InstallSnapshotError, RaftError},
    raft::VoteResponse,
};
use tokio::{sync::watch, task::JoinHandle};

use crate::{
    Clock,
    check_quorum::CheckQuorum,
    core::{Core, Retention},
    crash_points::CrashPoints,
    elections::{ElectionClock, Elections},
    foreign::{self, QuorumState},
    leadership::{Housekeeping, Leadership, establish},
    limits::{LOG_ENTRIES_KEPT, RPC_SIZE_BYTES_MAX, SNAPSHOT_CHUNK_SIZE_BYTES, SNAPSHOT_SIZE_BYTES_MAX},
    metadata_log::MetadataLog,
    network::{self, Network},
    newcomer::{self, Newcomer},
    rpc,
    state_machine::{Shared, StateMachine},
    store::RaftStore,
    transport::{RaftRpc, RaftTransport},
    types::{Raft, kafka_node_id, leader_epoch_of, raft_node_id},
    wal::{WalError, WalStore, WriteThread},
};

/// Directory of the metadata log inside `metadata.log.dir`.
pub const METADATA_LOG_DIR: &str = "__cluster_metadata-0";
/// Directory of the Raft log inside that one. Apache looks at files only.
const RAFT_LOG_DIR: &str = "kedge-raft";

/// Pause between heartbeats, unless elections are to come sooner.
const LONGEST_HEARTBEAT: Duration = Duration::from_millis(500);
/// Below this, elections would race with fsyncs.
const SHORTEST_ELECTION: Duration = Duration::from_millis(40);
/// Kafka's keys go up to 2³¹−1 ms; nobody waits for a week.
const LONGEST_TIMEOUT: Duration = Duration::from_secs(7 * 24 * 3_600);

/// How patient a voter is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeouts {
    /// Pause between a leader's heartbeats.
    pub heartbeat: Duration,
    /// Time for the answers to a candidate; an election without a winner is repeated after it.
    pub election: Duration,
    /// Silence of a leader after which a voter stands for election.
    pub silence: Duration,
    /// Time for one chunk of a snapshot.
    pub snapshot_chunk: Duration,
    /// Time for a commit before its outcome is called unknown.
    pub commit: Duration,
}

impl Timeouts {
    /// From Kafka's two: `controller.quorum.election.timeout.ms` and `controller.quorum.fetch.timeout.ms`.
    pub fn from_kafka(election_timeout: Duration, fetch_timeout: Duration) -> Timeouts {
        let election = election_timeout.clamp(SHORTEST_ELECTION, LONGEST_TIMEOUT);
        let silence = fetch_timeout.clamp(SHORTEST_ELECTION * 2, LONGEST_TIMEOUT);
        Timeouts {
            heartbeat: (silence / 4).min(LONGEST_HEARTBEAT),
            election,
            silence,
            // The last one is answered when the snapshot is installed.
            snapshot_chunk: Duration::from_secs(30),
            commit: Duration::from_secs(10),
        }
    }

    /// By how much voters that wait for the same election come one after the other.
    pub(crate) fn turn(&self, voters_count: usize) -> Duration {
        self.election * 3 / 8 / u32::try_from(voters_count.max(1)).unwrap_or(u32::MAX)
    }

    /// For so long after it has heard a leader a voter votes for nobody else: from one heartbeat to the next, and a half.
    pub(crate) fn lease(&self) -> Duration {
        self.heartbeat * 3 / 2
    }
}

impl Default for Timeouts {
    fn default() -> Timeouts {
        Timeouts::from_kafka(Duration::from_millis(1_000), Duration::from_millis(2_000))
    }
}

/// How to start a voter.
#[derive(Clone, Debug)]
pub struct RaftNodeConfig {
    /// `node.id`.
    pub node_id: i32,
    /// Node ids of `controller.quorum.voters`. Static: the same on every voter, for the life of the quorum.
    pub voter_ids: BTreeSet<i32>,
    /// `metadata.log.dir`.
    pub metadata_log_dir: PathBuf,
    /// `cluster.id` of meta.properties.
    pub cluster_id: String,
    /// Timeouts of elections and commits.
    pub timeouts: Timeouts,
    /// What is kept on disk.
    pub retention: Retention,
    /// `metadata.log.max.record.bytes.between.snapshots`.
    pub snapshot_interval_bytes: u64,
    /// `metadata.log.max.snapshot.interval.ms`; 0 is off.
    pub snapshot_interval_ms: i64,
    /// Places where tests stop the node.
    pub crash_points: CrashPoints,
    /// Which thread writes the Raft log.
    pub write_thread: WriteThread,
}

impl RaftNodeConfig {
    /// A voter with Kafka's defaults.
    pub fn new(
        node_id: i32,
        voter_ids: impl IntoIterator<Item = i32>,
        metadata_log_dir: &Path,
        cluster_id: &str,
    ) -> RaftNodeConfig {
        RaftNodeConfig {
            node_id,
            voter_ids: voter_ids.into_iter().collect(),
            metadata_log_dir: metadata_log_dir.to_owned(),
            cluster_id: cluster_id.to_owned(),
            timeouts: Timeouts::default(),
            retention: Retention::default(),
            snapshot_interval_bytes: 20 << 20,
            snapshot_interval_ms: 3_600_000,
            crash_points: CrashPoints::default(),
            write_thread: WriteThread::Dedicated,
        }
    }
}

/// Why a voter does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The configuration contradicts itself or the directory.
    #[error("{0}")]
    Config(String),
    /// The Raft log cannot be used.
    #[error(transparent)]
    Wal(#[from] WalError),
    /// The metadata log or a snapshot cannot be used.
    #[error("{path}: {source}")]
    Io {
        /// The directory.
        path: PathBuf,
        /// What is wrong.
        source: io::Error,
    },
    /// The metadata log is Apache Kafka's, and cannot be taken over. Nothing was changed.
    #[error(
        "{path} {problem}. Nothing was changed. Start Apache Kafka on this directory again, or move the directory away \
         if none of its data is needed"
    )]
    Foreign {
        /// The directory.
        path: PathBuf,
        /// What is in it, and why it stays as it is.
        problem: String,
    },
    /// openraft stopped at once.
    #[error("cannot start Raft: {0}")]
    Raft(String),
}

/// A running voter. Cheap to clone; stops when told to ([`RaftNode::shutdown`]).
#[derive(Clone)]
pub struct RaftNode {
    inner: Arc<Inner>,
}

struct Inner {
    config: RaftNodeConfig,
    raft: Raft,
    shared: Arc<Shared>,
    leadership: Arc<Leadership>,
    log: MetadataLog,
    newcomer: Arc<Newcomer>,
    elections: Arc<Elections>,
    tasks: Mutex<Vec<JoinHandle<()>>>,
}

impl RaftNode {
    /// Opens the directory, recovers it, and joins the quorum. A first start of any voter forms the quorum of the configured
    /// voters: all of them write the same first entry.
    ///
    /// `clock` gives milliseconds since the Unix epoch.
    pub async fn start(
        config: RaftNodeConfig,
        transport: Arc<dyn RaftTransport>,
        clock: Clock,
    ) -> Result<RaftNode, StartError> {
        check(&config)?;
        let dir = config.metadata_log_dir.join(METADATA_LOG_DIR);
        let raft_log_dir = dir.join(RAFT_LOG_DIR);
        if let Some(found) = foreign::find(&dir, &raft_log_dir)? {
            found.take_over(&raft_log_dir, &config).await?;
        }
        let newcomer = Newcomer::open(&dir, &raft_log_dir, config.voter_ids.len())
            .map_err(|source| StartError::Io { path: dir.clone(), source })?;
        let newcomer = Arc::new(newcomer);
        let core = Core::open(&dir, config.retention, config.crash_points.clone())
            .map_err(|source| StartError::Io { path: dir.clone(), source })?;
        let shared = Shared::new(core, &dir, config.crash_points.clone());
        let own_id = raft_node_id(config.node_id);
        let held = shared.core().written_from_log();
        let mut wal = WalStore::open_behind(&raft_log_dir, own_id, held, config.write_thread)?;
        // The last vote may be damaged, and look like a torn one that was never given.
        if let Some(state) = QuorumState::read(&dir).ok().filter(|_| wal.has_voted()) {
            let term = state.leader_epoch.max(0).unsigned_abs().into();
            wal.raise_vote(term, own_id).await.map_err(|error| StartError::Raft(error.to_string()))?;
        }
        let wal = wal.purge_behind(shared.durable());
        let contacts = Arc::new(Mutex::new(BTreeMap::new()));
        let voter_ids: Vec<i32> = config.voter_ids.iter().copied().collect();
        let clock_of_elections =
            ElectionClock::new(config.node_id, voter_ids.clone(), config.timeouts, tokio::time::Instant::now());
        let elections = Elections::new(clock_of_elections);
        let check_quorum = Arc::new(Mutex::new(CheckQuorum::new(voter_ids.len(), config.timeouts)));
        let network = Network {
            cluster_id: config.cluster_id.clone(),
            node_id: config.node_id,
            transport,
            clock: clock.clone(),
            contacts: contacts.clone(),
            lost: Arc::default(),
            timeouts: config.timeouts,
            elections: elections.clone(),
            check_quorum: check_quorum.clone(),
        };
        let state_machine = StateMachine { shared: shared.clone() };
        let raft_config = Arc::new(openraft_config(&config));
        let raft = Raft::new(own_id, raft_config, network.clone(), wal, state_machine)
            .await
            .map_err(|error| StartError::Raft(error.to_string()))?;
        newcomer.restrain_at_start(&raft);
        if let Err(error) = join_quorum(&config, &raft, &elections).await {
            stop_consensus(&raft).await;
            shared.close();
            return Err(error);
        }
        let leadership = Arc::new(Leadership {
            node_id: config.node_id,
            voter_ids,
            metrics: raft.metrics(),
            clock,
            established: watch::Sender::new(None),
            controller_term: Mutex::new(None),
            proposing: Arc::default(),
            shutting_down: AtomicBool::new(false),
            contacts,
            standing_back: Mutex::new(None),
            terms_begun: AtomicU64::new(0),
            check_quorum,
        });
        let housekeeping = Housekeeping {
            leadership: leadership.clone(),
            raft: raft.clone(),
            shared: shared.clone(),
            newcomer: newcomer.clone(),
            dir,
            snapshot_interval_bytes: config.snapshot_interval_bytes,
            snapshot_interval_ms: config.snapshot_interval_ms,
        };
        let tasks = vec![
            tokio::spawn(establish(leadership.clone(), raft.clone(), shared.clone())),
            tokio::spawn(elections.clone().run(raft.clone(), leadership.clone(), newcomer.clone())),
            tokio::spawn(housekeeping.run()),
            tokio::spawn(network.probe_leaders(raft.clone())),
        ];
        let log = MetadataLog::new(shared.clone(), leadership.clone());
        let inner = Inner { config, raft, shared, leadership, log, newcomer, elections, tasks: Mutex::new(tasks) };
        Ok(RaftNode { inner: Arc::new(inner) })
    }

    /// The log that observers fetch.
    pub fn metadata_log(&self) -> &MetadataLog {
        &self.inner.log
    }

    /// The store of the controller runtime. One per process: it holds the process's controller term.
    pub fn store(&self) -> RaftStore {
        let inner = &self.inner;
        RaftStore::new(inner.raft.clone(), inner.shared.clone(), inner.leadership.clone(), inner.config.timeouts)
    }

    /// The process of a voter has ended: if it led, the election does not wait for its silence.
    pub fn voter_ended(&self, voter_id: i32) {
        self.inner.elections.ended(&self.inner.raft, raft_node_id(voter_id));
    }

    /// The node's id.
    pub fn node_id(&self) -> i32 {
        self.inner.config.node_id
    }

    /// Offset that the next record will get: what a leader writes as broker epoch. Exact while a controller term lasts and nothing is
    /// being committed.
    pub fn next_offset(&self) -> i64 {
        self.inner.log.high_watermark()
    }

    /// The epoch this process leads, once its LeaderChange has been applied. Changes with every election.
    pub fn established_epoch(&self) -> Option<i32> {
        let established = *self.inner.leadership.established.borrow();
        established.filter(|leader_epoch| self.inner.leadership.raft_leads(*leader_epoch))
    }

    /// Asks a majority whether this process still leads in this epoch. The question is put after the call; a yes means that no
    /// later leader had been elected when it was put. False without an answer in time.
    pub async fn confirm_leadership(&self, leader_epoch: i32) -> bool {
        if self.established_epoch() != Some(leader_epoch) {
            return false;
        }
        let confirmed =
            tokio::time::timeout(self.inner.config.timeouts.commit, self.inner.raft.ensure_linearizable()).await;
        matches!(confirmed, Ok(Ok(_))) && self.established_epoch() == Some(leader_epoch)
    }

    /// What this voter is in the present epoch, in Kafka's words, that epoch, and whom it voted for in it, if anybody.
    pub fn vote(&self) -> (&'static str, u64, Option<i32>) {
        let metrics = self.inner.leadership.metrics.borrow();
        let state = match metrics.state {
            ServerState::Leader => "leader",
            ServerState::Candidate => "candidate",
            _ if metrics.current_leader.is_some() => "follower",
            _ => "unattached",
        };
        (state, metrics.current_term, metrics.vote.leader_id.voted_for().map(kafka_node_id))
    }

    /// Raft terms that began since the start. There is no pre-vote: a voter that rejoins raises the term, so this is worth watching.
    pub fn terms_begun(&self) -> u64 {
        self.inner.leadership.terms_begun.load(Ordering::Relaxed)
    }

    /// Committed entries that came too late and left no record.
    pub fn refused_entries(&self) -> u64 {
        self.inner.shared.core().refused_entries
    }

    /// Why the node no longer works, if it does not.
    pub fn stopped(&self) -> Option<String> {
        self.inner.leadership.stopped()
    }

    /// Done with the reason when the node has stopped without having been told to: its storage failed, and it will not work again in
    /// this process.
    pub async fn failed(&self) -> String {
        let leadership = &self.inner.leadership;
        // These do not change with each entry, and end with openraft's task.
        let mut roles = self.inner.raft.server_metrics();
        while roles.changed().await.is_ok() {}
        let problem = match &leadership.metrics.borrow().running_state {
            Err(problem) => problem.to_string(),
            Ok(()) => "the Raft task has stopped".to_owned(),
        };
        if leadership.shutting_down.load(Ordering::Relaxed) {
            std::future::pending::<()>().await;
        }
        problem
    }

    /// Cuts a snapshot now, unless nothing has changed since the last one. Returns when it has been asked for.
    pub async fn trigger_snapshot(&self) -> Result<(), String> {
        self.inner.raft.trigger().snapshot().await.map_err(|error| error.to_string())
    }

    /// Lets go of Raft entries that a snapshot covers, up to this index; a voter that still needs them gets the snapshot.
    pub async fn purge_raft_log(&self, upto_index: u64) -> Result<(), String> {
        self.inner.raft.trigger().purge_log(upto_index).await.map_err(|error| error.to_string())
    }

    /// Index of the last Raft entry that has been let go of.
    pub fn purged_index(&self) -> Option<u64> {
        self.inner.leadership.metrics.borrow().purged.map(|log_id| log_id.index)
    }

    /// Index of the last applied Raft entry.
    pub fn last_applied_index(&self) -> Option<u64> {
        self.inner.shared.core().applied.log_id.map(|log_id| log_id.index)
    }

    /// Answers another voter. Never fails: what cannot be read or obeyed is refused with a reason.
    pub async fn handle_rpc(&self, rpc: RaftRpc, request: Bytes) -> Bytes {
        match self.answer(rpc, request).await {
            Ok(answer) => answer,
            Err(problem) => {
                tracing::warn!(?rpc, problem, "rejected a request from another voter");
                rpc::refused(&problem)
            }
        }
    }

    async fn answer(&self, rpc: RaftRpc, request: Bytes) -> Result<Bytes, String> {
        if request.len() > RPC_SIZE_BYTES_MAX {
            return Err(format!("the request has {} bytes, but the limit is {RPC_SIZE_BYTES_MAX}", request.len()));
        }
        let config = &self.inner.config;
        let text = |error: crate::codec::CodecError| error.to_string();
        let (address, body) = rpc::read_address(request).map_err(text)?;
        if address.cluster_id != config.cluster_id {
            return Err(format!("expected cluster ID {}, but received {}", config.cluster_id, address.cluster_id));
        }
        if address.to != config.node_id || !config.voter_ids.contains(&address.from) {
            return Err(format!(
                "voter {} received a request for voter {} from node {}; check controller.quorum.voters",
                config.node_id, address.to, address.from
            ));
        }
        let Inner { raft, newcomer, elections, leadership, .. } = &*self.inner;
        match rpc {
            RaftRpc::Append | RaftRpc::Pulse => {
                let request = rpc::read_append(body).map_err(text)?;
                if rpc::is_probe(&request) {
                    leadership.check_quorum().probed(address.from, tokio::time::Instant::now());
                    return Ok(rpc::answered(&()));
                }
                check_term(request.vote.leader_id().term)?;
                let (last_sent, leader_commit) = (newcomer::last_sent(&request), request.leader_commit);
                elections.heard_leader(raft, request.vote.leader_id().term);
                newcomer.before_append(&request);
                let answer = raft.append_entries(request).await.map_err(|error| error.to_string())?;
                newcomer.appended(last_sent, leader_commit, &answer);
                Ok(rpc::answered(&answer))
            }
            RaftRpc::Vote => {
                let request = rpc::read_vote(body).map_err(text)?;
                check_term(request.vote.leader_id().term)?;
                if let Some(reason) = newcomer.refuses(&request) {
                    return Err(reason);
                }
                if self.leads_without(address.from) {
                    let vote = leadership.metrics.borrow().vote;
                    return Ok(rpc::answered(&VoteResponse { vote, vote_granted: false, last_log_id: None }));
                }
                let answer = elections.vote(raft, request).await;
                answer.map(|answer| rpc::answered(&answer)).map_err(|error| error.to_string())
            }
            RaftRpc::Snapshot => {
                let request = rpc::read_snapshot(body).map_err(text)?;
                check_term(request.vote.leader_id().term)?;
                if request.offset.saturating_add(request.data.len() as u64) > SNAPSHOT_SIZE_BYTES_MAX {
                    return Err(format!("the snapshot exceeds the limit of {SNAPSHOT_SIZE_BYTES_MAX} bytes"));
                }
                elections.heard_leader(raft, request.vote.leader_id().term);
                newcomer.restrain();
                let answer: Result<_, InstallSnapshotError> = match raft.install_snapshot(request).await {
                    Ok(answer) => Ok(answer),
                    Err(RaftError::APIError(error)) => Err(error),
                    Err(RaftError::Fatal(error)) => return Err(error.to_string()),
                };
                Ok(rpc::answered(&answer))
            }
        }
    }

    /// Whether this node leads a majority and cannot reach that voter. A voter that can send but not receive hears no leader and
    /// starts one election after another, each of which would otherwise depose a working leader.
    fn leads_without(&self, voter_id: i32) -> bool {
        let leadership = &self.inner.leadership;
        let is_reached = leadership.check_quorum().reaches(voter_id, tokio::time::Instant::now());
        !is_reached && self.established_epoch().is_some() && !leadership.stands_back()
    }

    /// Stops the node and writes down what it has applied, so that the next start has nothing to do again.
    /// Nothing writes to its directory after this returns.
    pub async fn shutdown(&self) {
        self.stop().await;
        if let Err(error) = self.inner.shared.core().write_applied() {
            tracing::warn!(%error, "cannot write the file kedge-applied at shutdown; the next start replays more of the Raft log");
        }
        self.close_files().await;
    }

    /// Stops the node as if its process had been killed: nothing more is written.
    #[cfg(feature = "test-util")]
    pub async fn kill(&self) {
        self.inner.shared.close();
        self.stop().await;
        self.close_files().await;
    }

    async fn stop(&self) {
        self.inner.leadership.shutting_down.store(true, Ordering::Relaxed);
        let tasks = std::mem::take(&mut *self.inner.tasks.lock().expect("no panic while locked"));
        for task in tasks {
            task.abort();
            // An aborted task runs on until its next await, and may be writing a file.
            if let Err(error) = task.await
                && error.is_panic()
            {
                tracing::warn!(%error, "a background task of the voter panicked");
            }
        }
        stop_consensus(&self.inner.raft).await;
    }

    /// Locks out the writers that cannot be joined: RPC handlers and openraft's state machine tasks.
    async fn close_files(&self) {
        self.inner.newcomer.close();
        self.inner.shared.close();
        // A snapshot under way writes files that a next start in this process would meet half done.
        let _built = self.inner.shared.building.lock().await;
    }
}

/// Ends openraft's main task, which joins the thread that writes the Raft log.
async fn stop_consensus(raft: &Raft) {
    if let Err(error) = raft.shutdown().await {
        tracing::warn!(%error, "Raft did not shut down cleanly");
    }
}

fn check(config: &RaftNodeConfig) -> Result<(), StartError> {
    if !config.voter_ids.contains(&config.node_id) {
        let problem = format!("node {} is not among the voters {:?}", config.node_id, config.voter_ids);
        return Err(StartError::Config(problem));
    }
    if config.voter_ids.iter().any(|voter_id| *voter_id < 0) {
        return Err(StartError::Config(format!("the voters {:?} include a negative node ID", config.voter_ids)));
    }
    Ok(())
}

fn check_term(term: u64) -> Result<(), String> {
    leader_epoch_of(term).map(|_| ()).ok_or_else(|| format!("Raft term {term} exceeds the largest Kafka leader epoch"))
}

/// openraft's clock stands still: [`crate::elections`] has ours. What is left of its times are bounds above those that
/// [`crate::network`] sets, and the lease, which it calls the longest election time-out. Its `validate` would tie all of them together.
fn openraft_config(config: &RaftNodeConfig) -> Config {
    let millis = |duration: Duration| duration.as_millis() as u64;
    let timeouts = &config.timeouts;
    let lease = millis(timeouts.lease());
    Config {
        cluster_name: config.cluster_id.clone(),
        enable_tick: false,
        heartbeat_interval: millis(network::time_limit(timeouts, RPC_SIZE_BYTES_MAX)),
        election_timeout_min: millis(timeouts.election).min(lease - 1),
        election_timeout_max: lease,
        install_snapshot_timeout: millis(timeouts.snapshot_chunk),
        snapshot_policy: SnapshotPolicy::Never,
        snapshot_max_chunk_size: SNAPSHOT_CHUNK_SIZE_BYTES,
        max_in_snapshot_log_to_keep: LOG_ENTRIES_KEPT,
        ..Config::default()
    }
}

/// Forms the quorum if this directory knows none, else checks that it is the configured one.
async fn join_quorum(config: &RaftNodeConfig, raft: &Raft, elections: &Elections) -> Result<(), StartError> {
    let fatal = |error: &dyn std::fmt::Display| StartError::Raft(error.to_string());
    if !raft.is_initialized().await.map_err(|error| fatal(&error))? {
        let voters: BTreeMap<u64, EmptyNode> =
            config.voter_ids.iter().map(|voter_id| (raft_node_id(*voter_id), EmptyNode {})).collect();
        // That is an election too.
        elections.begins();
        return match raft.initialize(voters).await {
            // Another voter was faster and has already written to us.
            Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
            Err(error) => Err(fatal(&error)),
        };
    }
    let stored: BTreeSet<i32> =
        raft.metrics().borrow().membership_config.membership().voter_ids().map(kafka_node_id).collect();
    if stored.is_empty() || stored == config.voter_ids {
        return Ok(());
    }
    Err(StartError::Config(format!(
        "controller.quorum.voters lists {:?}, but this directory belongs to a quorum with the voters {stored:?}; \
             the set of voters cannot be changed",
        config.voter_ids
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn openraft_takes_kafkas_timeouts_whatever_they_are() {
        let millis = Duration::from_millis;
        assert_eq!(Timeouts::default().heartbeat, millis(500));
        let all = [1, 100, 500, 1_000, 2_000, 30_000, i32::MAX as u64];
        for (election, fetch) in all.into_iter().flat_map(|election| all.map(|fetch| (election, fetch))) {
            let timeouts = Timeouts::from_kafka(millis(election), millis(fetch));
            let config = openraft_config(&RaftNodeConfig {
                timeouts,
                ..RaftNodeConfig::new(1, [1, 2, 3], Path::new("unused"), "cluster")
            });
            // It draws a number from this range though it never uses it.
            assert!(config.election_timeout_min < config.election_timeout_max, "{timeouts:?}");
            assert!(timeouts.heartbeat * 2 <= timeouts.silence && timeouts.lease() < timeouts.silence, "{timeouts:?}");
        }
    }
}
