//! Runs a command from a background thread, so that faults stay on schedule. It makes the round's mistake, and then repeats the command
//! as the manual says, until the cluster is where the command leads.

use std::{sync::Arc, thread, time::Duration};

use kedge_protocol::split_mix::Random;
use parking_lot::Mutex;

use super::{
    Checked,
    checks::Anomaly,
    command::{Command, towards},
    commands::Commands,
    scenario::Mistake,
    schedule::State,
    status,
};
use crate::{SOON, background::Background, handover::TAKES_BACK, network::NEW_VOTER, reports::ReportFollower};

const PAUSE: Duration = Duration::from_millis(300);
/// Most commands take less than this.
const LATEST_INTERRUPTION_MS: u64 = 400;

pub(super) struct Operator {
    thread: Background<Attempts>,
    progress: Arc<Mutex<Checked<Progress>>>,
}

/// Whether a command is carried out, or else what is missing.
pub(super) type Progress = Result<(), String>;

impl Operator {
    pub(super) fn start(
        commands: &Commands,
        command: Command,
        mistake: Option<Mistake>,
        goal: State,
        seed: u64,
    ) -> Operator {
        Operator::spawn(Attempts::new(commands, command, mistake, goal, seed))
    }

    /// Does nothing until one of these logs says that the passive voters take the quorum back. Then it hands the quorum over again.
    pub(super) fn after_take_back(commands: &Commands, logs: Vec<ReportFollower>) -> Operator {
        let attempts = Attempts::new(commands, Command::HandOver, None, State::ApacheLeads, 0);
        Operator::spawn(Attempts { awaits_take_back: Some(logs), ..attempts })
    }

    fn spawn(attempts: Attempts) -> Operator {
        let progress = Arc::new(Mutex::new(Ok(Err(format!("`{}` has not ended", attempts.command)))));
        let shared = progress.clone();
        let thread = Background::repeat(PAUSE, attempts, move |attempts| {
            if shared.lock().is_ok() {
                let progress = attempts.step();
                *shared.lock() = progress;
            }
        });
        Operator { thread, progress }
    }

    /// As of the operator's last look at the cluster. It fails if a command has crashed.
    pub(super) fn progress(&self) -> Checked<Progress> {
        self.progress.lock().clone()
    }

    pub(super) fn stop(self) {
        self.thread.stop();
    }
}

struct Attempts {
    commands: Commands,
    command: Command,
    /// Until it is made.
    mistake: Option<Mistake>,
    goal: State,
    seed: u64,
    awaits_take_back: Option<Vec<ReportFollower>>,
    has_begun: bool,
    has_succeeded: bool,
}

impl Attempts {
    fn new(commands: &Commands, command: Command, mistake: Option<Mistake>, goal: State, seed: u64) -> Attempts {
        let commands = commands.clone();
        Attempts {
            commands,
            command,
            mistake,
            goal,
            seed,
            awaits_take_back: None,
            has_begun: false,
            has_succeeded: false,
        }
    }

    fn step(&mut self) -> Checked<Progress> {
        if let Some(logs) = &mut self.awaits_take_back {
            if !logs.iter_mut().flat_map(ReportFollower::lines).any(|line| line.contains(TAKES_BACK)) {
                return Ok(Ok(()));
            }
            self.awaits_take_back = None;
        }
        if !self.has_begun {
            self.has_begun = true;
            self.begin()?;
        }
        match self.next_command() {
            Ok(None) if self.mistake.take().is_some() => self.run(self.command).map(|_| Err("repeating".to_owned())),
            Ok(None) => Ok(Ok(())),
            Ok(Some(command)) => {
                self.has_succeeded = self.run(command)?;
                Ok(Err(format!("`{command}` is still needed")))
            }
            Err(waiting) => Ok(Err(waiting)),
        }
    }

    fn begin(&mut self) -> Checked<()> {
        match self.mistake.take_if(|mistake| *mistake != Mistake::Repeated) {
            Some(Mistake::Interrupted) => self.interrupt(),
            Some(_) => thread::scope(|scope| {
                let rival = scope.spawn(|| self.run(self.command.rival()));
                self.run(self.command).and(rival.join().unwrap())
            })
            .map(drop)?,
            None => self.has_succeeded = self.run(self.command)?,
        }
        Ok(())
    }

    /// Returns whether all calls of the command have succeeded. It stops at the first that fails.
    fn run(&self, command: Command) -> Checked<bool> {
        for call in self.commands.calls(command) {
            let output = self.commands.run(&call)?;
            if !output.status.success() {
                return Ok(false);
            }
            let last_line = output.stdout.lines().rfind(|line| line.contains("brokers use the metadata log"));
            if command != Command::Finalize && last_line.is_some_and(|line| line.contains("0/0 brokers")) {
                return Err(vec![Anomaly::CommandFailed(format!("`{command}` succeeded without knowing any broker"))]);
            }
        }
        Ok(true)
    }

    /// Ends each call of the command with Ctrl-C or with SIGKILL.
    fn interrupt(&self) {
        let mut random = Random::new(self.seed);
        for call in self.commands.calls(self.command) {
            let mut process = self.commands.spawn(&call);
            thread::sleep(Duration::from_millis(random.within(0..LATEST_INTERRUPTION_MS)));
            if random.one_in(2) {
                process.interrupt();
                process.wait_for_exit(SOON).unwrap();
            }
            process.kill_hard();
        }
    }

    /// `None` if the goal is reached. The error says what the cluster is waiting for.
    fn next_command(&self) -> Result<Option<Command>, String> {
        let commands = &self.commands;
        let is_done = match self.command {
            Command::Start | Command::Rollback | Command::Finalize | Command::Undo => {
                let goal = self.goal.of_migration().expect("these commands lead to a state of the migration");
                let status = commands.json("migrate status")?;
                let state = status["state"].as_str().unwrap_or_default();
                let waiting = || format!("{state} waits for {}; blocked by {}", status["waiting"], status["blocked"]);
                return if state == goal { Ok(None) } else { towards(goal, state).map(Some).ok_or_else(waiting) };
            }
            Command::Release | Command::HandOver | Command::Take => status::is_in(commands, self.goal).is_ok(),
            Command::UpgradeQuorum => commands.has_dynamic_quorum()?,
            Command::AddController => commands.quorum()?.voters.contains_key(&NEW_VOTER),
            Command::RemoveController => !commands.quorum()?.voters.contains_key(&commands.voter_to_remove),
            Command::Prepare | Command::Dismiss | Command::Export | Command::Adopt | Command::Cancel => {
                self.has_succeeded
            }
        };
        Ok((!is_done).then_some(self.command))
    }
}
