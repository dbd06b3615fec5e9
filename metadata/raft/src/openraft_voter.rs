//! A voter while it runs openraft: the Raft log, the state machine and openraft, started and stopped together.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use kedge_metadata_state::voters::VoterSet;
use kedge_metadata_store::{
    Observed,
    handover::{VoterMode, VoterStatus},
};
use openraft::{
    Config, ServerState, SnapshotPolicy,
    error::{InitializeError, InstallSnapshotError, RaftError},
    raft::{AppendEntriesResponse, VoteRequest, VoteResponse},
};
use parking_lot::Mutex;
use tokio::{sync::watch, time::Instant};

use crate::{
    check_quorum::CheckQuorum,
    codec::CodecError,
    config::{Environment, RaftNodeConfig, StartError},
    core::Core,
    elections::{ElectionClock, Elections},
    generation::Generation,
    initial_voters,
    leadership::{Housekeeping, Leadership, establish, write_quorum_state},
    limits::{LOG_ENTRIES_KEPT, RPC_SIZE_BYTES_MAX, SNAPSHOT_CHUNK_SIZE_BYTES, SNAPSHOT_SIZE_BYTES_MAX},
    members::Members,
    metrics::measure_elections,
    mode_files::read_generation,
    network::{self, Network},
    newcomer::{self, Newcomer},
    openraft_log::OpenraftLog,
    other_logs::{ADVICE_AFTER_RECOVERY, StoredLogId},
    quorum_state::{Access, QuorumState},
    reconfiguration::Reconfiguration,
    rpc::{self, Address},
    scrub::Scrubber,
    state_machine::{Shared, StateMachine},
    tasks::Tasks,
    transport::RaftRpc,
    types::{LogId, Member, Raft, Vote, epoch_of, kafka_node_id, raft_node_id, term_of},
    validation,
    wal::{WalReader, WalStore},
};

/// See the module.
pub(crate) struct OpenraftVoter {
    pub(crate) config: RaftNodeConfig,
    /// See [`kedge_metadata_store::handover`].
    pub(crate) generation: Generation,
    pub(crate) log_id: StoredLogId,
    pub(crate) raft: Raft,
    pub(crate) wal: WalReader,
    pub(crate) shared: Arc<Shared>,
    pub(crate) leadership: Arc<Leadership>,
    pub(crate) log: OpenraftLog,
    pub(crate) elections: Arc<Elections>,
    pub(crate) reconfiguration: Reconfiguration,
    pub(crate) newcomer: Arc<Newcomer>,
    tasks: Tasks,
}

/// Opens the Raft log. Apache Kafka cannot start on the directory from then on.
async fn open_wal(config: &RaftNodeConfig, shared: &Shared) -> Result<WalStore, StartError> {
    let own_id = raft_node_id(config.node_id);
    let held = shared.core().written_from_log();
    let mut wal = WalStore::open_with_applied(&config.raft_log_dir(), own_id, held, config.write_thread)?;
    // A damaged last record of the Raft log looks like a torn write and is cut, although it may be a vote that was granted. `quorum-state`
    // has a second copy of the term, so the voter gives up its vote in that term.
    if let Some(state) = QuorumState::read(&config.dir()).ok().filter(|_| wal.has_voted()) {
        wal.raise_vote(term_of(state.election.epoch), own_id)
            .await
            .map_err(|error| StartError::Raft(error.to_string()))?;
    }
    let members = shared.core().members();
    let term = wal.reader().vote().leader_id().term;
    write_quorum_state(config, &members, term, None, Access::KedgeOnly).map_err(StartError::io(&config.dir()))?;
    Ok(wal.purge_after(shared.durable()))
}

fn new_elections(
    config: &RaftNodeConfig,
    voter_ids: Vec<i32>,
    log_id: &StoredLogId,
    is_after_take: bool,
) -> Arc<Elections> {
    let mut clock = ElectionClock::new(config.node_id, voter_ids, config.timeouts, Instant::now());
    clock.is_allowed = !log_id.lock().is_just_recovered();
    if is_after_take {
        clock.has_no_leader(Instant::now());
    }
    Elections::new(clock)
}

impl OpenraftVoter {
    /// Recovers the directory and joins the quorum. `is_after_take` says that the other voters are starting too, without a leader.
    pub(crate) async fn start(environment: &Environment, is_after_take: bool) -> Result<OpenraftVoter, StartError> {
        let Environment { config, transport, clock, metrics, scrubs, .. } = environment.clone();
        let dir = config.dir();
        let in_dir = StartError::io(&dir);
        let initial_voters = initial_voters::read(&config.metadata_log_dir).map_err(&in_dir)?;
        let first_members = first_members(&config, initial_voters);
        let newcomer = Newcomer::open(&config, first_members.len() == 1).map_err(&in_dir)?;
        let newcomer = Arc::new(newcomer);
        let generation = read_generation(&dir).map_err(&in_dir)?;
        let core = Core::open(&dir, config.retention, config.crash_points.clone()).map_err(&in_dir)?;
        let log_id = core.stored_log_id.clone();
        let shared = Shared::new(core, &dir, config.crash_points.clone());
        let wal = open_wal(&config, &shared).await?;
        let wal_reader = wal.reader();
        let scrubber = Scrubber { shared: shared.clone(), wal: wal.repairer(), scrubs };
        let voter_ids = match shared.core().members() {
            members if members.is_dynamic() => members.voter_ids(&config),
            _ => first_members.keys().copied().map(kafka_node_id).collect(),
        };
        let elections = new_elections(&config, voter_ids, &log_id, is_after_take);
        let network = Network {
            cluster_id: config.cluster_id.clone(),
            node_id: config.node_id,
            directory_id: config.directory_id,
            generation,
            log_id: log_id.clone(),
            transport,
            clock: clock.clone(),
            contacts: Arc::default(),
            lost: Arc::default(),
            apache_voters: Arc::default(),
            timeouts: config.timeouts,
            elections: elections.clone(),
            check_quorum: Arc::new(Mutex::new(CheckQuorum::new(config.node_id, config.timeouts))),
        };
        let state_machine = StateMachine { shared: shared.clone() };
        let raft_config = Arc::new(openraft_config(&config));
        let raft = Raft::new(raft_node_id(config.node_id), raft_config, network.clone(), wal, state_machine)
            .await
            .map_err(|error| StartError::Raft(error.to_string()))?;
        newcomer.restrain_at_start(&raft);
        if let Err(error) = join_quorum(&config, first_members, &raft, &elections, &newcomer).await {
            stop_consensus(&raft).await;
            shared.close();
            return Err(error);
        }
        let leadership = Arc::new(Leadership {
            node_id: config.node_id,
            config: config.clone(),
            metrics: raft.metrics(),
            clock,
            established: watch::Sender::new(None),
            controller_term: Mutex::new(None),
            proposing: Arc::default(),
            reconfiguring: Arc::default(),
            shutting_down: AtomicBool::new(false),
            contacts: network.contacts.clone(),
            apache_voters: network.apache_voters.clone(),
            standing_back: Mutex::new(None),
            check_quorum: network.check_quorum.clone(),
        });
        let housekeeping = Housekeeping {
            config: config.clone(),
            leadership: leadership.clone(),
            raft: raft.clone(),
            shared: shared.clone(),
            newcomer: newcomer.clone(),
        };
        let reconfiguration = Reconfiguration {
            raft: raft.clone(),
            shared: shared.clone(),
            leadership: leadership.clone(),
            network: network.clone(),
            newcomer: newcomer.clone(),
        };
        let tasks = Tasks::default();
        tasks.spawn(reconfiguration.clone().keep_observers());
        tasks.spawn(reconfiguration.clone().keep_endpoint());
        tasks.spawn(establish(leadership.clone(), raft.clone(), shared.clone()));
        tasks.spawn(elections.clone().run(raft.clone(), leadership.clone(), newcomer.clone()));
        tasks.spawn(housekeeping.run());
        tasks.spawn(scrubber.run(config.scrub_interval));
        tasks.spawn(measure_elections(raft.clone(), metrics));
        tasks.spawn(network.probe_leaders(raft.clone()));
        let log = OpenraftLog::new(shared.clone(), leadership.clone());
        Ok(OpenraftVoter {
            config,
            generation,
            log_id,
            raft,
            wal: wal_reader,
            shared,
            leadership,
            log,
            elections,
            reconfiguration,
            newcomer,
            tasks,
        })
    }

    /// Also valid after the voter has stopped, except for the leader.
    pub(crate) fn status(&self) -> VoterStatus {
        let vote = self.wal.vote();
        let last_term = self.wal.last_log_id().map_or(0, |log_id| log_id.leader_id.term);
        VoterStatus {
            mode: VoterMode::Openraft { generation: self.generation_number() },
            epoch: epoch_of(vote.leader_id().term),
            leader_id: self.log.leader_and_epoch().leader_id,
            last_epoch: epoch_of(if vote.is_committed() { vote.leader_id().term } else { last_term }),
            log_end_offset: self.log.high_watermark(),
            is_newcomer: self.newcomer.is_newcomer(),
        }
    }

    pub(crate) fn has_empty_log(&self) -> bool {
        self.newcomer.is_newcomer() && !newcomer::has_real_entries(self.wal.last_log_id())
    }

    /// Whether this node belongs to a dynamic quorum, or waits to join one.
    pub(crate) fn is_dynamic(&self) -> bool {
        self.config.voter_ids.is_empty() || self.leadership.members().is_dynamic()
    }

    /// The number of its generation, as the rules of a handover see it.
    pub(crate) fn generation_number(&self) -> i32 {
        self.generation.number_in(self.is_dynamic())
    }

    /// The epoch this process leads, once its LeaderChange has been applied.
    pub(crate) fn established_epoch(&self) -> Option<i32> {
        let established = *self.leadership.established.borrow();
        established.filter(|leader_epoch| self.leadership.raft_leads(*leader_epoch))
    }

    /// See [`crate::RaftNode::vote`].
    pub(crate) fn vote(&self) -> (&'static str, u64, Option<i32>) {
        let metrics = self.leadership.metrics.borrow();
        let state = match metrics.state {
            ServerState::Leader => "leader",
            ServerState::Candidate => "candidate",
            _ if metrics.current_leader.is_some() => "follower",
            _ => "unattached",
        };
        (state, metrics.current_term, metrics.vote.leader_id.voted_for().map(kafka_node_id))
    }

    /// Why openraft has stopped without having been told to, if it has.
    pub(crate) fn failure(&self) -> Option<String> {
        self.leadership.stopped().filter(|_| !self.leadership.shutting_down.load(Ordering::Relaxed))
    }

    /// Completes with the reason when openraft's task has ended, or must end.
    pub(crate) async fn ended(&self) -> String {
        // These do not change with each entry, and end with openraft's task.
        let mut roles = self.raft.server_metrics();
        tokio::select! {
            biased;
            () = async { while roles.changed().await.is_ok() {} } => {
                self.leadership.stopped().unwrap_or_else(|| "the Raft task has stopped".to_owned())
            }
            () = self.elections.leads_second_quorum.notified() => {
                format!("this controller leads a second quorum. {ADVICE_AFTER_RECOVERY}")
            }
        }
    }

    /// Completes when a seal has been applied.
    pub(crate) async fn sealed(&self) {
        self.shared.progress().wait_for(|progress| progress.is_sealed).await.expect("self holds the sender");
    }

    /// Answers a voter of the same generation.
    pub(crate) async fn answer(&self, rpc: RaftRpc, address: &Address, body: Bytes) -> Result<Bytes, String> {
        let OpenraftVoter { raft, newcomer, elections, leadership, .. } = self;
        let text = |error: CodecError| error.to_string();
        match rpc {
            RaftRpc::Append | RaftRpc::Pulse | RaftRpc::Vote | RaftRpc::Snapshot
                if address.from == self.config.node_id =>
            {
                Err(format!("another controller has this voter's node ID, {}", address.from))
            }
            RaftRpc::Append | RaftRpc::Pulse => {
                let request = rpc::read_append(body).map_err(text)?;
                if rpc::is_probe(&request) {
                    leadership.check_quorum().probed(address.from, Instant::now());
                    return Ok(rpc::answered(&()));
                }
                validation::append_request(&request, address.from).map_err(text)?;
                // Newcomers vote for a log that was just recovered, without comparing it. As long as this leader's stored state says that,
                // it would get their votes again after a restart. No other voter may lead and commit before then, so this one stays a
                // newcomer.
                let has_caught_up = newcomer::completes_the_log(&request) && !address.senders_log.is_just_recovered();
                elections.heard_leader(raft, request.vote.leader_id().term);
                let sent = request.entries.iter().map(|entry| entry.log_id);
                self.check_history(&request.vote, sent.chain(request.prev_log_id).chain(request.leader_commit))?;
                newcomer.before_append(&request);
                let answer = raft.append_entries(request).await.map_err(|error| error.to_string())?;
                if has_caught_up && matches!(answer, AppendEntriesResponse::Success) {
                    newcomer.mark_caught_up();
                }
                Ok(rpc::answered(&answer))
            }
            RaftRpc::Vote => {
                let request = rpc::read_vote(body).map_err(text)?;
                validation::senders_vote(&request.vote, address.from, false).map_err(text)?;
                if let Some(reason) = newcomer.refuses(&request).filter(|_| !address.senders_log.is_just_recovered()) {
                    // The candidate asks again and again, and this voter has logged the reason when it started.
                    return Ok(rpc::refused(&reason));
                }
                if self.is_former_voter(address, &request) {
                    return Ok(rpc::not_a_voter());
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
                validation::senders_vote(&request.vote, address.from, true).map_err(text)?;
                validation::snapshot_position(request.meta.last_log_id, &request.meta.last_membership).map_err(text)?;
                if request.offset.saturating_add(request.data.len() as u64) > SNAPSHOT_SIZE_BYTES_MAX {
                    return Err(format!("the snapshot exceeds the limit of {SNAPSHOT_SIZE_BYTES_MAX} bytes"));
                }
                elections.heard_leader(raft, request.vote.leader_id().term);
                self.check_history(&request.vote, request.meta.last_log_id)?;
                newcomer.restrain();
                let answer: Result<_, InstallSnapshotError> = match raft.install_snapshot(request).await {
                    Ok(answer) => Ok(answer),
                    Err(RaftError::APIError(error)) => Err(error),
                    Err(RaftError::Fatal(error)) => return Err(error.to_string()),
                };
                Ok(rpc::answered(&answer))
            }
            RaftRpc::Reconfiguration => {
                Ok(self.reconfiguration.answer(address, rpc::read_json(body).map_err(text)?).await)
            }
            RaftRpc::Handover => Err("a handover request is not for openraft".to_owned()),
        }
    }

    /// Refuses a leader whose log contradicts what this voter has committed. The log of a deposed one may, and openraft rejects its vote.
    fn check_history(&self, leader: &Vote, of_leader: impl IntoIterator<Item = LogId>) -> Result<(), String> {
        // The applied entry is read before the vote. In the other order, a later leader could be accepted and commit entries in between,
        // and the deposed sender would be reported as having a different history.
        let committed = self.shared.core().applied.log_id;
        let own = self.wal.vote();
        if leader.leader_id().term < own.leader_id().term {
            return Ok(());
        }
        validation::others_vote(leader, &own)
            .and_then(|()| validation::same_history(of_leader, committed))
            .map_err(|error| error.to_string())
    }

    /// A voter that was removed while it was down starts one election after another, and must not raise anybody's term. A candidate whose
    /// log is not behind is different: it may have been added in entries that this node lacks, and may need this node's vote.
    fn is_former_voter(&self, address: &Address, request: &VoteRequest<u64>) -> bool {
        let members = self.leadership.members();
        let is_voter = address.directories.is_some_and(|ids| members.has_voter(address.from, ids.from));
        members.is_dynamic() && !is_voter && request.last_log_id < self.wal.last_log_id()
    }

    /// Whether this node leads a majority and cannot reach that voter. A voter that can send but not receive hears no leader and
    /// starts one election after another, each of which would otherwise depose a working leader.
    fn leads_without(&self, voter_id: i32) -> bool {
        let leadership = &self.leadership;
        let is_reached = leadership.check_quorum().reaches(voter_id, Instant::now());
        !is_reached && self.established_epoch().is_some() && !leadership.stands_back()
    }

    /// Stops the voter and stores what it has applied, so that the next start has nothing to replay. Nothing writes to its directory after
    /// this returns.
    pub(crate) async fn shutdown(&self) {
        self.stop().await;
        self.snapshot_after_undo().await;
        if let Err(error) = self.record_clean_shutdown() {
            tracing::warn!(%error, "cannot record the clean shutdown; the next start replays more of the Raft log");
        }
        self.close_files().await;
    }

    /// Lets Apache Kafka start on the directory of a single voter, whose metadata log now has every committed change.
    fn record_clean_shutdown(&self) -> std::io::Result<()> {
        let mut core = self.shared.core();
        core.write_applied()?;
        // A voter that stops just after its start may not have replayed its Raft log.
        let has_led = core.own_terms.contains(&core.applied.leader_epoch);
        drop(core);
        if has_led && self.leadership.members().is_alone(&self.config) {
            self.leadership.write_quorum_state(Access::Any)?;
        }
        Ok(())
    }

    /// Stops the voter for a change of its mode. The controller runtime ends its term, and keeps running.
    pub(crate) async fn step_aside(&self) {
        self.stop().await;
        self.snapshot_after_undo().await;
        let controller_epoch = self.status().epoch;
        self.shared.core().notify(Observed::Deposed { controller_epoch });
        self.close_files().await;
    }

    /// Stops the voter as if its process had been killed: nothing more is written.
    #[cfg(feature = "test-util")]
    pub(crate) async fn kill(&self) {
        self.shared.close();
        self.stop().await;
        self.close_files().await;
    }

    async fn stop(&self) {
        self.leadership.shutting_down.store(true, Ordering::Relaxed);
        self.tasks.stop().await;
        stop_consensus(&self.raft).await;
    }

    /// Apache Kafka may be the next to use the directory, before the periodic check has seen that an undo has ended.
    async fn snapshot_after_undo(&self) {
        let _built = self.shared.building.lock().await;
        if let Err(error) = self.shared.core().snapshot_after_undo() {
            tracing::error!(%error, "cannot write the snapshot that Apache Kafka needs after an undo");
        }
    }

    /// Locks out the writers that cannot be joined: RPC handlers and openraft's state machine tasks.
    async fn close_files(&self) {
        self.newcomer.close();
        self.shared.close();
        // Wait for a snapshot that is being written. The next start in this process would otherwise find its files half done.
        let _built = self.shared.building.lock().await;
    }
}

/// Ends openraft's main task, which joins the thread that writes the Raft log.
async fn stop_consensus(raft: &Raft) {
    if let Err(error) = raft.shutdown().await {
        tracing::warn!(%error, "Raft did not shut down cleanly");
    }
}

/// openraft's timer is off, and [`crate::elections`] replaces it. Its remaining times are upper bounds for those that [`crate::network`]
/// sets, and the lease, which openraft takes from the longest election timeout. Its `validate` is not called, because it would tie these
/// together.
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

/// The membership with which this node forms a new quorum. Empty if it can only join an existing one.
fn first_members(config: &RaftNodeConfig, initial_voters: Option<VoterSet>) -> BTreeMap<u64, Member> {
    match initial_voters {
        Some(voters) if voters.contains(config.node_id, config.directory_id) => {
            voters.iter().map(|voter| (raft_node_id(voter.id), voter.clone().into())).collect()
        }
        Some(_) => BTreeMap::new(),
        None => config.voter_ids.iter().map(|voter_id| (raft_node_id(*voter_id), Member::default())).collect(),
    }
}

/// Forms the quorum if this directory knows none, else checks that a static one is the configured one.
async fn join_quorum(
    config: &RaftNodeConfig,
    first_members: BTreeMap<u64, Member>,
    raft: &Raft,
    elections: &Elections,
    newcomer: &Newcomer,
) -> Result<(), StartError> {
    let fatal = |error: &dyn std::fmt::Display| StartError::Raft(error.to_string());
    if !raft.is_initialized().await.map_err(|error| fatal(&error))? {
        if first_members.is_empty() || newcomer.is_joining() {
            return Ok(());
        }
        // `initialize` makes this voter a candidate.
        elections.begins();
        return match raft.initialize(first_members).await {
            // Another voter was faster and has already written to us.
            Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
            Err(error) => Err(fatal(&error)),
        };
    }
    let membership = raft.metrics().borrow().membership_config.clone();
    let stored: BTreeSet<i32> = membership.voter_ids().map(kafka_node_id).collect();
    // A controller that joins a dynamic quorum first copies the entries from before the upgrade.
    let is_joining = config.voter_ids.is_empty() && newcomer.is_newcomer();
    if stored.is_empty() || stored == config.voter_ids || Members::new(membership).is_dynamic() || is_joining {
        return Ok(());
    }
    Err(StartError::Config(format!(
        "controller.quorum.voters lists {:?}, but this directory belongs to a quorum with the voters {stored:?}; \
             the set of voters cannot be changed while kraft.version is 0",
        config.voter_ids
    )))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::config::Timeouts;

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
