//! The task that owns a voter's mode. It carries out one change at a time, and a change goes on if its caller gives up.
//!
//! The [argument for a handover](kedge_metadata_store::handover) assumes that a voter takes part in one protocol at a time, and that each
//! rule is applied to its true state. Every change therefore has the same steps: stop the voter, check the rule again on its final state,
//! change the directory, and start whichever mode the directory is in then.
//!
//! The first check, on the running voter, only avoids a needless stop. Until it has stopped, the voter can still grant a vote or
//! acknowledge a record. A take that was right a moment earlier could then convert a batch that does not fit its generation, and a rejoin
//! could set aside a log that has just been acknowledged to a later leader. If the second check fails, the voter starts again in its old
//! mode. If the directory cannot be changed, the voter stays stopped, and the next process finds it in one mode or the other
//! ([`directory`]).
//!
//! [`open`] chooses the mode at startup. It examines the directory before either mode may write to it, because Apache Kafka may have used
//! it since Kedge last ran ([`crate::foreign`]).

use std::sync::Arc;

use kedge_metadata_store::handover::{Reaction, VoterMode, VoterStatus};
use tokio::sync::{mpsc, oneshot, watch};

use super::{HandoverError, directory};
use crate::{
    config::{Environment, RaftNodeConfig, StartError},
    foreign::{self, ForeignLog, check_listener, check_not_migrating},
    generation::Generation,
    handover_calls::call_voter,
    mode::Mode,
    mode_files::PassiveFile,
    openraft_voter::OpenraftVoter,
    passive::{
        self, PassiveVoter,
        log::{CommittedImage, PassiveLog},
    },
    quorum_state::{Access, QuorumState},
    recovery,
    rpc::HandoverRpc,
    transport::Target,
};

/// A reason to change the mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    /// The operator releases this follower.
    Release,
    /// The seal of this generation is committed.
    Sealed { generation: i32 },
    /// A voter leads this epoch in Kafka's protocol.
    Yield { epoch: i32 },
    /// This controller is no voter, and finds Apache Kafka at a bootstrap server.
    FollowApacheKafka,
    /// A Kedge voter leads another generation in this term.
    LeaveGeneration { generation: i32, term: i32 },
    /// A Kedge voter leads this generation in this term.
    Rejoin { generation: Generation, term: i32 },
    /// The operator takes the quorum over, or this voter takes it back.
    Take { generation: i32 },
    /// No majority has joined the take for which this voter has converted its log.
    GiveUpTake,
}

impl Change {
    pub(crate) fn applies_to(self, status: &VoterStatus) -> bool {
        match self {
            Change::Release => matches!(status.mode, VoterMode::Openraft { .. }) && !status.is_newcomer,
            Change::Sealed { generation } => status.mode == VoterMode::Openraft { generation },
            Change::Yield { epoch } => status.yields_to(epoch),
            Change::FollowApacheKafka => matches!(status.mode, VoterMode::Openraft { .. }) && !status.is_converted(),
            Change::Rejoin { generation, term } => status.react_to(generation.number, term) == Reaction::Rejoin,
            Change::LeaveGeneration { generation, term } => {
                status.react_to(generation, term) == Reaction::BecomePassive
            }
            Change::Take { generation } => status.accepts_take(generation),
            Change::GiveUpTake => status.is_converted(),
        }
    }
}

/// What the supervisor can be asked.
pub(crate) enum Command {
    Change(Change, oneshot::Sender<Result<(), HandoverError>>),
    /// Stops the voter as failed, for this reason.
    Fail(String),
    /// The sender is dropped when the voter has stopped.
    Shutdown(oneshot::Sender<()>),
    #[cfg(feature = "test-util")]
    Kill(oneshot::Sender<()>),
}

/// The supervisor reports a failure of the voter, and after a refusal the next round decides again.
pub(super) async fn request(commands: &mpsc::WeakSender<Command>, change: Change) {
    let Some(commands) = commands.upgrade() else { return };
    let (done, outcome) = oneshot::channel();
    if commands.send(Command::Change(change, done)).await.is_ok()
        && let Ok(Err(error)) = outcome.await
    {
        tracing::info!(?change, %error, "the mode of this voter was not changed");
    }
}

/// What a mode passes on to the next one.
#[derive(Default)]
struct PreviousMode {
    committed: Option<CommittedImage>,
    is_released: bool,
    is_take: bool,
}

/// Starts the mode that a directory is in when the process starts.
pub(crate) async fn open(environment: &Environment) -> Result<Mode, StartError> {
    let config = &environment.config;
    let dir = config.dir();
    let in_dir = StartError::io(&dir);
    recovery::check_is_finished(&dir).map_err(&in_dir)?;
    if let Some(file) = PassiveFile::read(&dir).map_err(&in_dir)? {
        if file.rejoins.is_none() {
            // Apache Kafka may have run here since.
            let refusal = |why| StartError::Foreign { path: dir.clone(), problem: format!("cannot be used: {why}") };
            let log = PassiveLog::read(config, None, &[]).map_err(|error| refusal(error.to_string()))?;
            check_followable(config, &log).map_err(refusal)?;
        }
    } else if let Some(found) = foreign::find(&dir, &config.raft_log_dir())? {
        if let Some(log) = log_among_others(config, &found)? {
            let image = check_followable(config, &log).map_err(|why| found.refusal(why))?;
            check_not_migrating(&image).map_err(|why| found.refusal(why))?;
            let sidecar =
                found.known_sidecar().map_err(&in_dir)?.into_iter().filter(directory::outlasts_handover).collect();
            PassiveFile { sidecar, ..PassiveFile::default() }.write(&dir).map_err(&in_dir)?;
        } else {
            found.take_over(&config.raft_log_dir(), config).await?;
        }
    }
    start(environment, PreviousMode::default()).await
}

/// The log, if Apache Kafka has used the directory in a quorum that this node cannot continue alone, and its files are the node's whole state.
///
/// That is not known if there is a Raft log too, unless Kedge was the only voter. Apache Kafka could then start only after a clean
/// shutdown, and has added the other voters since, for which the quorum has to be dynamic.
fn log_among_others(config: &RaftNodeConfig, found: &ForeignLog) -> Result<Option<PassiveLog>, StartError> {
    let is_unguarded = QuorumState::read(&config.dir()).is_ok_and(|state| state.access == Access::Any);
    let has_raft_log = config.raft_log_dir().exists();
    if !is_unguarded || (has_raft_log && !found.was_only_member(config)) {
        return Ok(None);
    }
    let log = PassiveLog::read(config, None, &[]).map_err(|error| found.refusal(error))?;
    let has_others = !config.is_voter(log.voters()) || !config.other_voters(log.voters()).is_empty();
    Ok((has_others && (!has_raft_log || log.voters().is_some())).then_some(log))
}

/// Checks that a passive voter can use the directory, without changing it. Returns the metadata at the end of the log.
fn check_followable(config: &RaftNodeConfig, log: &PassiveLog) -> Result<kedge_metadata_state::Image, String> {
    let image = log.image_at_end().map_err(|error| error.to_string())?;
    if let Some(voters) = log.voters() {
        return check_listener(config, voters).map(|()| image);
    }
    let stored = QuorumState::read(&config.dir()).map_err(|error| error.to_string())?.voter_ids;
    if stored != config.voter_ids {
        let configured = &config.voter_ids;
        return Err(format!(
            "its quorum-state file lists the voters {stored:?}, but controller.quorum.voters lists {configured:?}"
        ));
    }
    Ok(image)
}

async fn start(environment: &Environment, previous: PreviousMode) -> Result<Mode, StartError> {
    let config = &environment.config;
    let dir = config.dir();
    let in_dir = StartError::io(&dir);
    match PassiveFile::read(&dir).map_err(&in_dir)? {
        Some(PassiveFile { rejoins: None, sidecar, sealed_generation, .. }) => {
            directory::remove_openraft_files(config).map_err(&in_dir)?;
            let start = passive::Start {
                election: QuorumState::read(&dir).map_err(&in_dir)?.election,
                log: PassiveLog::read(config, previous.committed, &sidecar).map_err(&in_dir)?,
                sidecar,
                sealed_generation,
                is_released: previous.is_released,
            };
            return Ok(Mode::Passive(PassiveVoter::start(environment, start).map_err(&in_dir)?));
        }
        Some(PassiveFile { rejoins: Some(number), rejoins_dynamic, .. }) => {
            directory::finish_rejoin(config, Generation::new(number, rejoins_dynamic)).map_err(&in_dir)?;
        }
        None => {}
    }
    Ok(Mode::Openraft(Arc::new(OpenraftVoter::start(environment, previous.is_take).await?)))
}

/// See the module.
pub(crate) struct Supervisor {
    pub(crate) environment: Environment,
    pub(crate) mode: watch::Sender<Mode>,
    /// Why the voter no longer works.
    pub(crate) failure: watch::Sender<Option<String>>,
}

impl Supervisor {
    fn mode(&self) -> Mode {
        self.mode.borrow().clone()
    }

    /// Runs until the voter is shut down.
    pub(crate) async fn run(self, mut commands: mpsc::Receiver<Command>) {
        loop {
            let mode = self.mode();
            let is_running = self.failure.borrow().is_none();
            let sealed = async {
                let Mode::Openraft(voter) = &mode else { return std::future::pending().await };
                voter.sealed().await;
                Change::Sealed { generation: voter.generation_number() }
            };
            tokio::select! {
                biased;
                problem = mode.failed(), if is_running => drop(self.failure.send_replace(Some(problem))),
                // It is never refused, and a failure is recorded.
                change = sealed, if is_running => drop(self.change(change).await),
                command = commands.recv() => match command {
                    // The caller may have given up.
                    Some(Command::Change(change, done)) => drop(done.send(self.change(change).await)),
                    Some(Command::Fail(problem)) => {
                        self.failure.send_replace(Some(problem));
                        self.shut_down().await;
                    }
                    Some(Command::Shutdown(_done)) => return self.shut_down().await,
                    None => return self.shut_down().await,
                    #[cfg(feature = "test-util")]
                    Some(Command::Kill(_done)) => return match self.mode() {
                        Mode::Openraft(voter) => voter.kill().await,
                        Mode::Passive(voter) => voter.stop().await,
                    },
                },
            }
        }
    }

    async fn shut_down(&self) {
        match self.mode() {
            // A change of mode has failed, and the directory may be in the other mode.
            Mode::Openraft(voter) if voter.failure().is_none() && voter.leadership.stopped().is_some() => {}
            Mode::Openraft(voter) => voter.shutdown().await,
            Mode::Passive(voter) => voter.stop().await,
        }
    }

    async fn change(&self, change: Change) -> Result<(), HandoverError> {
        if let Some(problem) = self.failure.borrow().clone().or_else(|| self.mode().failure()) {
            return Err(HandoverError::Stopped(problem));
        }
        let mode = self.mode();
        let status = mode.status();
        if !change.applies_to(&status) {
            return Err(HandoverError::WrongState);
        }
        let leader_id = status.leader_id.filter(|id| *id != self.environment.config.node_id);
        if change == Change::Release && leader_id.is_none() {
            return Err(HandoverError::NotFollower);
        }
        tracing::info!(?change, "changing the mode of this voter");
        match &mode {
            Mode::Openraft(voter) => voter.step_aside().await,
            Mode::Passive(voter) => voter.stop().await,
        }
        let verdict = self.check_stopped(change, &mode, leader_id).await;
        match self.restart(&mode, verdict.is_ok().then_some(change)).await {
            Ok(mode) => {
                self.mode.send_replace(mode);
                verdict
            }
            Err(error) => {
                self.failure.send_replace(Some(error.to_string()));
                Err(HandoverError::Stopped(error.to_string()))
            }
        }
    }

    /// A voter is released only if the leader commits without it after it has stopped. Of any two voters that are released, one therefore
    /// sees the other one missing, so the released voters are always a minority.
    async fn check_stopped(&self, change: Change, mode: &Mode, leader_id: Option<i32>) -> Result<(), HandoverError> {
        if !change.applies_to(&mode.status()) {
            return Err(HandoverError::WrongState);
        }
        let (Change::Release, Mode::Openraft(voter), Some(leader_id)) = (change, mode, leader_id) else {
            return Ok(());
        };
        let timeout = voter.config.timeouts.silence;
        let leader = Target::member(leader_id, voter.leadership.members().get(leader_id));
        let committed = call_voter(&self.environment, &leader, voter.generation, HandoverRpc::CommitBarrier, timeout);
        committed.await.map_err(|error| HandoverError::NoMajority(error.to_string()))
    }

    /// Carries the change out on the directory of a stopped voter, if there is one, and starts the voter again.
    async fn restart(&self, mode: &Mode, change: Option<Change>) -> Result<Mode, StartError> {
        let config = &self.environment.config;
        let in_dir = StartError::io(&config.dir());
        let committed = match (mode, change) {
            (Mode::Passive(voter), _) => Some(voter.committed()),
            (Mode::Openraft(_), None) => None,
            (Mode::Openraft(voter), Some(change)) => {
                directory::leave_openraft(voter, matches!(change, Change::Sealed { .. })).map_err(&in_dir)?
            }
        };
        match change {
            Some(Change::Rejoin { generation, .. }) => directory::begin_rejoin(config, generation).map_err(&in_dir)?,
            Some(Change::Take { generation }) => {
                directory::take(config, committed.clone(), generation).map_err(&in_dir)?
            }
            _ => {}
        }
        let was_released = matches!(mode.status().mode, VoterMode::Passive { is_released: true, .. });
        let is_released = was_released || change == Some(Change::Release);
        let is_take = matches!(change, Some(Change::Take { .. }));
        start(&self.environment, PreviousMode { committed, is_released, is_take }).await
    }
}
