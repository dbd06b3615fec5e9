//! Adds losses of the voters' metadata logs to a schedule. They have their own random numbers, so the other tasks stay the same.

use std::{fmt, time::Duration};

use kedge_plan::steps::StepName;
use kedge_protocol::split_mix::Random;

use super::{Activity, Restart, Schedule, State, Task, plan::Plan};
use crate::chaos::{command::Command, scenario::LaterStep};

const SPARE_TASKS_PER_LOSS: usize = 8;
/// The time that `recover` takes depends on the machine and on the security settings.
const LATEST_KILLS_MS: [u64; 3] = [30, 100, 400];

/// Voters lose their metadata logs. The other fields apply only if they are a majority, which needs `recover`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogLoss {
    /// How many voters lose their logs.
    pub n_voters: usize,
    /// Whether `recover` also gets the file of [`Activity::BackUp`].
    pub passes_old_backup: bool,
    /// When a first `recover --execute` gets SIGKILL.
    pub kill_after: Option<Duration>,
    /// Whether a voter comes back with its lost log afterwards, and is reset.
    pub old_log_returns: bool,
}

impl LogLoss {
    /// Whether the quorum goes on without `recover`.
    pub fn is_minority_of(self, quorum_size: usize) -> bool {
        self.n_voters * 2 < quorum_size
    }
}

/// How many losses follow each milestone of the route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogLosses {
    /// The seed chooses the number of voters.
    One,
    /// One for each number of voters.
    EverySize,
}

impl Schedule {
    /// Adds a backup, and losses of metadata logs in `dual` and `final`.
    ///
    /// A log that was recovered from the brokers or taken from Apache Kafka may not know its earlier eras, and `recover` then cannot compare
    /// it with an older backup. The operator therefore takes a new one.
    #[must_use]
    pub fn with_log_losses(mut self, amount: LogLosses) -> Schedule {
        let mut random = Random::new(!self.seed);
        let mut runs_last_release = self.scenario.later_step == LaterStep::Upgrade;
        let mut has_backup = false;
        for task in std::mem::take(&mut self.tasks) {
            self.tasks.push(task.clone());
            runs_last_release &= task.activity != Activity::Restart(Restart::NewRelease);
            has_backup &= task.activity.command() != Some(Command::Take);
            if runs_last_release || !matches!(task.state, State::Dual | State::Final) {
                continue;
            }
            let added = |activity| Task { activity, state: task.state, spare: task.spare };
            if !has_backup {
                has_backup = true;
                self.tasks.push(added(Activity::BackUp));
            }
            if is_milestone(&task.activity) || task.spare.is_some() && random.one_in(SPARE_TASKS_PER_LOSS) {
                for loss in draw_losses(&mut random, self.scenario.n_voters(), amount) {
                    self.tasks.push(added(Activity::LoseLogs(loss)));
                    self.tasks.extend((loss.n_voters == self.scenario.n_voters()).then(|| added(Activity::BackUp)));
                }
            }
        }
        self
    }

    /// Adds losses of metadata logs while Apache Kafka leads Kedge voters, and a backup if there is none yet.
    #[must_use]
    pub fn with_log_losses_in_handover(mut self, amount: LogLosses) -> Schedule {
        let first_in = |state| self.tasks.iter().position(|task| task.state == state);
        let (Some(release), Some(handover)) = (first_in(State::Released), first_in(State::ApacheLeads)) else {
            return self;
        };
        let state_before = self.tasks[release - 1].state;
        let quorum_size = self.scenario.n_voters();
        let task = |activity, state| Task { activity, state, spare: None };
        let mut added = Vec::new();
        for loss in draw_losses(&mut Random::new(self.seed.reverse_bits()), quorum_size, amount) {
            if loss.is_minority_of(quorum_size) {
                added.push(task(Activity::LoseLogs(loss), State::ApacheLeads));
            } else {
                // Kedge runs the recovered quorum, so the operator repeats the handover.
                added.push(task(Activity::LoseLogs(loss), state_before));
                added.extend(Plan::of_handover(&self.scenario, state_before).forward(StepName::Handover));
            }
        }
        self.tasks.splice(handover + 1..handover + 1, added);
        if !self.tasks.iter().any(|task| task.activity == Activity::BackUp) {
            self.tasks.insert(release, task(Activity::BackUp, state_before));
        }
        self
    }
}

/// After these, the cluster is in `dual`, is in `final`, runs without ZooKeeper, or has its dynamic voters.
fn is_milestone(activity: &Activity) -> bool {
    matches!(activity, Activity::RotateController | Activity::StopZooKeeper)
        || matches!(activity.command(), Some(Command::Finalize | Command::RemoveController))
}

/// Each complication goes to one of the recoveries. A single voter has only one, which gets it half of the time.
fn draw_losses(random: &mut Random, quorum_size: usize, amount: LogLosses) -> Vec<LogLoss> {
    let sizes = [quorum_size - 1, quorum_size];
    let size_with_backup = random.one_of(&sizes);
    let size_with_kill = random.one_of(&sizes);
    let size_with_return = random.one_of(&sizes);
    let latest_kill_ms = random.one_of(&LATEST_KILLS_MS);
    let delay = Duration::from_millis(random.within(0..latest_kill_ms));
    let mut losses = random.shuffled((1..=quorum_size).map(|n_voters| LogLoss {
        n_voters,
        passes_old_backup: n_voters == size_with_backup,
        kill_after: (n_voters == size_with_kill).then_some(delay),
        old_log_returns: n_voters == size_with_return && quorum_size > 1,
    }));
    if amount == LogLosses::One {
        losses.truncate(1);
    }
    losses
}

impl fmt::Display for LogLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "lose the metadata log on {} of the voters", self.n_voters)?;
        if self.passes_old_backup {
            write!(f, ", pass the old backup")?;
        }
        if let Some(delay) = self.kill_after {
            write!(f, ", kill recover after {} ms", delay.as_millis())?;
        }
        if self.old_log_returns {
            write!(f, ", bring an old log back")?;
        }
        Ok(())
    }
}
