//! The result of a rehearsal, and what it lets one expect of the real migration. Pure.

use std::{collections::BTreeMap, time::Duration};

use kedge_migration::{codes, node_api::ProblemView, readiness::Problem, verify::Proof};
use kedge_report::exit_code::Exit;
use serde::Serialize;

/// How many times slower than the rehearsal a busy cluster is assumed to be, at most.
const SLOWDOWN: u64 = 3;
/// Brokers register and switch their metadata source, and the controller looks at them once a second.
const COORDINATION_MS: u64 = 3_000;
/// A pause needs some round trips to ZooKeeper and between the voters, however little there is to copy.
const ROUND_TRIPS_MS: u64 = 1_000;

/// See the module.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Outcome {
    /// The cluster.
    pub cluster_id: String,
    /// The znodes that were read.
    pub znodes: usize,
    /// How long that took.
    pub read_ms: u64,
    /// ZooKeeper is older than 3.6, so the migration reads all znodes again while metadata changes are paused.
    pub reads_during_pause: bool,
    /// The registered brokers.
    pub brokers: usize,
    /// The objects that were copied, by the classes of `kedge migrate verify`.
    pub objects: BTreeMap<String, usize>,
    /// Topics that get their ID when a Kedge broker first becomes the controller.
    pub topics_without_id: usize,
    /// Encoded passwords in broker configs that could not be checked, because the secret was not given.
    pub unchecked_passwords: usize,
    /// The steps that were completed.
    pub steps: Vec<Step>,
    /// All steps were completed.
    pub is_complete: bool,
    /// Znodes whose content was different after the migration and the rollback.
    pub changed_znodes: Vec<Znode>,
    /// Znodes with content that Kafka does not use, and that the migration leaves behind in ZooKeeper.
    pub uncopied_znodes: Vec<Znode>,
    /// What would block the real migration, and warnings.
    pub problems: Vec<ProblemView>,
}

/// A completed step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Step {
    /// What was done.
    pub name: &'static str,
    /// How long it took.
    pub elapsed_ms: u64,
    /// How long metadata changes were paused in it.
    pub pause_ms: u64,
}

/// A znode, and what is wrong with it. The content is never shown, because it may be secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Znode {
    /// Its path below the chroot.
    pub path: String,
    /// What is wrong.
    pub reason: String,
}

/// The expected times of a real command, each as the lowest and the highest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Estimate {
    /// `start`, `rollback` or `finalize`.
    pub command: &'static str,
    /// Until the command is complete.
    pub duration_ms: (u64, u64),
    /// The pause of metadata changes.
    pub pause_ms: (u64, u64),
}

pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

impl Step {
    pub(crate) fn new(name: &'static str, elapsed: Duration, pause: Duration) -> Step {
        Step { name, elapsed_ms: millis(elapsed), pause_ms: millis(pause) }
    }
}

impl Outcome {
    /// A rehearsal also fails if the migration would change something.
    pub fn exit_code(&self) -> Exit {
        let is_blocked = self.problems.iter().any(|problem| problem.is_blocking);
        if is_blocked || !self.is_complete || !self.changed_znodes.is_empty() {
            return Exit::Blocked;
        }
        let has_warnings = !self.problems.is_empty() || !self.uncopied_znodes.is_empty();
        if has_warnings || self.unchecked_passwords > 0 { Exit::WarningsOnly } else { Exit::Success }
    }

    /// Adds the measured time of a read, as often as each command reads all znodes, to the time of the rehearsal's own step.
    pub fn estimates(&self) -> Vec<Estimate> {
        // The step, its command, and the full reads before the pause and, with an old ZooKeeper, during it.
        // A comparison asks for each znode separately, which counts as three reads.
        let commands = [("migrate", "start", 2, 1), ("roll back", "rollback", 4, 4), ("finalize", "finalize", 3, 1)];
        let estimates = commands.into_iter().filter_map(|(name, command, reads_before, reads_during)| {
            let step = self.steps.iter().find(|step| step.name == name)?;
            let paused_reads_ms = if self.reads_during_pause { reads_during * self.read_ms } else { 0 };
            let reads_ms = reads_before * self.read_ms + paused_reads_ms;
            let range = |own_ms: u64, reads_ms: u64, overhead_ms: u64| {
                (own_ms.max(reads_ms) / 2, (own_ms + reads_ms) * SLOWDOWN + overhead_ms)
            };
            Some(Estimate {
                command,
                duration_ms: range(step.elapsed_ms, reads_ms, COORDINATION_MS),
                pause_ms: range(step.pause_ms, paused_reads_ms, ROUND_TRIPS_MS),
            })
        });
        estimates.collect()
    }
}

/// The problem of a copy that differs from ZooKeeper.
pub(crate) fn not_equal(proof: &Proof) -> ProblemView {
    let differences = proof.differences.iter().map(|difference| format!("{} {}", difference.class, difference.name));
    let problem = Problem::new(codes::NOT_EQUAL, proof.reasons.iter().cloned().chain(differences));
    ProblemView::from(&Problem { count: proof.reasons.len() + proof.difference_count, ..problem })
}
