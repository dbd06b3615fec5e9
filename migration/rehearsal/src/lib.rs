//! `kedge migrate rehearse`: runs a whole migration in one process, on a copy of a cluster's znodes.
//!
//! The migration runtime, the controller, the Raft log, the dual-write and the successor's store are the real ones. ZooKeeper is the
//! in-memory model, and the brokers are simulated. This crate is given znodes and no connection, so it cannot reach the cluster.
//!
//! Begin with [`rehearse`].
//!
//! - `copy`: prepares the model, and finds what would block the migration.
//! - `quorum`: a quorum of one voter in a temporary directory.
//! - `brokers`: the simulated brokers. `reader`: the second reader on the model.
//! - `round_trip`: compares the znodes before and after.
//! - [`outcome`]: the result, and the estimates.

mod brokers;
mod copy;
pub mod outcome;
mod quorum;
mod reader;
mod round_trip;
#[cfg(test)]
mod tests;

pub use reader::ModelReader;

use std::{
    collections::BTreeSet,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use kedge_metadata_state::BrokerId;
use kedge_migration::{
    decide::Command,
    node_api::{NodeReply, NodeRequest, ProblemView},
    rollback::RollbackCommand,
    state::MigrationState,
    verify::Verdict,
};
use kedge_net::blocking::may_block;
use kedge_security::password_encoder::PasswordEncoder;
use kedge_zookeeper::tree::Tree;

use self::{
    brokers::Brokers,
    copy::ZooKeeperCopy,
    outcome::{Outcome, Step},
    quorum::Quorum,
};

/// The znodes of a cluster, and what was learned while they were read.
pub struct Input {
    /// As `kedge_inspect::tree::read_znodes` returns them.
    pub znodes: Tree,
    /// How long that took.
    pub read_time: Duration,
    /// ZooKeeper is 3.6 or later, so a migration reads only what has changed while it pauses metadata changes.
    pub reports_changes: bool,
    /// The brokers' `password.encoder.secret`, if it is known.
    pub encoder: Option<PasswordEncoder>,
    /// Brokers that are down for good.
    pub without_brokers: BTreeSet<BrokerId>,
}

/// Why a rehearsal could not be run. It says nothing about the cluster.
#[derive(Debug, thiserror::Error)]
pub enum RehearsalError {
    /// The migration has begun.
    #[error("a KRaft quorum already controls this cluster; use kedge migrate verify instead")]
    AlreadyMigrated,
    /// The cluster is stopped.
    #[error("no broker is registered in ZooKeeper; check the chroot, and that the cluster is running")]
    NoBroker,
    /// The Raft log has no place.
    #[error("cannot create a temporary directory (see TMPDIR): {0}")]
    Directory(std::io::Error),
    /// The Raft log cannot be opened.
    #[error("the rehearsal's quorum did not start: {0}")]
    Raft(#[from] kedge_raft::StartError),
    /// The caller has ended it.
    #[error("the rehearsal was interrupted")]
    Interrupted,
    /// A part of the rehearsal did not behave as it must.
    #[error("the rehearsal failed: {0}")]
    Failed(String),
}

/// Why the steps ended early.
enum Stop {
    /// The real migration would stop too.
    Refused(Vec<ProblemView>),
    Error(RehearsalError),
}

impl From<RehearsalError> for Stop {
    fn from(error: RehearsalError) -> Stop {
        Stop::Error(error)
    }
}

/// Migrates the copy, verifies it, rolls it back, compares it with the original, migrates it again and finalizes.
/// `begin` is told the name of each step. It needs a runtime with several threads.
///
/// The metadata log is kept in a private directory below `temporary`. To end the rehearsal early, complete `interrupt`. Dropping the
/// future instead would leave the log's writer running, which creates that directory again.
///
/// # Errors
/// See [`RehearsalError`]. Problems of the cluster are in the outcome.
pub async fn rehearse(
    input: Input,
    temporary: &Path,
    begin: &dyn Fn(&str),
    interrupt: impl Future<Output = ()>,
) -> Result<Outcome, RehearsalError> {
    begin("check the znodes");
    let (copy, mut outcome) = copy::prepare(input).await?;
    let Some(copy) = copy else { return Ok(outcome) };
    let brokers = Arc::new(Brokers::new(&copy));
    let quorum = Quorum::start(&copy, brokers.clone(), temporary).await?;
    let rehearsal = Rehearsal { copy, brokers, quorum: &quorum, outcome: &mut outcome, begin };
    let result = tokio::select! {
        result = rehearsal.run() => result,
        () = interrupt => Err(RehearsalError::Interrupted.into()),
    };
    quorum.stop().await;
    match result {
        Ok(()) => outcome.is_complete = true,
        Err(Stop::Refused(problems)) => outcome.problems.extend(problems),
        Err(Stop::Error(error)) => return Err(error),
    }
    Ok(outcome)
}

struct Rehearsal<'a> {
    copy: ZooKeeperCopy,
    brokers: Arc<Brokers>,
    quorum: &'a Quorum,
    outcome: &'a mut Outcome,
    begin: &'a dyn Fn(&str),
}

impl Rehearsal<'_> {
    async fn run(mut self) -> Result<(), Stop> {
        self.step("migrate", async |it| it.migrate().await).await?;
        self.step("verify", async |it| it.verify().await).await?;
        self.step("write every partition", async |it| {
            it.quorum.raise_leader_epochs().await?;
            it.quorum.wait_for(|status| status.mirror_lag == Some(0)).await
        })
        .await?;
        self.step("roll back", async |it| it.roll_back().await).await?;
        self.step("compare with the original", async |it| {
            it.outcome.changed_znodes = may_block(|| round_trip::changes(&it.copy.original, &it.copy.model.tree()));
            Ok(())
        })
        .await?;
        self.step("migrate again", async |it| it.migrate().await).await?;
        self.step("finalize", async |it| it.quorum.command(Command::Finalize).await).await
    }

    async fn step(
        &mut self,
        name: &'static str,
        run: impl AsyncFnOnce(&mut Self) -> Result<(), Stop>,
    ) -> Result<(), Stop> {
        (self.begin)(name);
        let began = Instant::now();
        run(self).await?;
        self.outcome.steps.push(Step::new(name, began.elapsed(), self.quorum.take_pause()));
        Ok(())
    }

    async fn migrate(&mut self) -> Result<(), Stop> {
        self.quorum.command(Command::Start { without_brokers: self.copy.dead_brokers.clone() }).await?;
        self.quorum.wait_for(|status| status.state == MigrationState::Dual).await?;
        self.brokers.register(self.quorum, false).await?;
        let live = self.copy.live_brokers.len();
        self.quorum.wait_for(|status| status.mirror_lag == Some(0) && status.brokers_on_the_log().0 == live).await
    }

    async fn verify(&mut self) -> Result<(), Stop> {
        let proof = match self.quorum.ask(NodeRequest::Verify).await? {
            NodeReply::Verified { proof } => proof,
            other => return Err(RehearsalError::Failed(format!("verify answered {other:?}")).into()),
        };
        self.outcome.objects = proof.classes.iter().map(|(name, it)| (name.clone(), it.zookeeper_count)).collect();
        match proof.verdict {
            Verdict::Equal => Ok(()),
            Verdict::Different | Verdict::NotComparable => Err(Stop::Refused(vec![outcome::not_equal(&proof)])),
        }
    }

    async fn roll_back(&mut self) -> Result<(), Stop> {
        let command = RollbackCommand { without_brokers: self.copy.dead_brokers.clone(), ..RollbackCommand::default() };
        self.quorum.command(Command::Rollback(command)).await?;
        self.quorum.wait_for(|status| status.state == MigrationState::Prepared).await?;
        self.quorum.add_pause(self.brokers.load_as_controller().await?);
        self.brokers.register(self.quorum, true).await
    }
}
