//! The operator's commands: when each is handled, and how it is answered. Pure.

use super::{Action, Answer, Command, Driver, LogWork};
use crate::{codes, readiness::Problem, state::DriverState};

impl Driver {
    /// Handles the queued commands in order, for as long as no commit is in flight or waiting.
    pub(super) fn serve_commands(&mut self) {
        while self.log_work.is_none() && self.to_commit.is_empty() && self.state != DriverState::Settling {
            let needs_dual_write = matches!(self.commands.front(), Some((_, Command::Rollback(_) | Command::Finalize)));
            // An undo in `dual` may be about to replace the ZooKeeper that these commands would use.
            let is_replacing = self.state == DriverState::Dual && self.undo_command.is_some();
            let is_undo = matches!(self.commands.front(), Some((_, Command::Undo { .. })));
            if (needs_dual_write && is_replacing) || ((needs_dual_write || is_undo) && self.is_mirror_beginning()) {
                return;
            }
            // The rollback waits for the claim, and is refused if that fails.
            let is_rollback = matches!(self.commands.front(), Some((_, Command::Rollback(_))));
            if is_rollback && self.must_claim_before_rollback() && self.wake_at.is_none() {
                return;
            }
            let Some((command_number, command)) = self.commands.pop_front() else { return };
            if self.kraft_epoch.is_none() {
                self.actions.push(Action::Answer { command_number, answer: Answer::NotActive });
                continue;
            }
            if self.state == DriverState::Standby {
                self.refuse(command_number, vec![wrong_state("this cluster has no migration")]);
                continue;
            }
            match command {
                Command::Start { without_brokers } => self.command_start(command_number, &without_brokers),
                Command::Rollback(command) => self.command_rollback(command_number, command),
                Command::Finalize => self.command_finalize(command_number),
                Command::Undo { zookeeper_connect } => self.command_undo(command_number, zookeeper_connect),
                Command::CancelUndo => self.command_cancel_undo(command_number),
                Command::Hold { reason } => {
                    self.commit_facts(Some(command_number), |facts| facts.holding = Some(reason))
                }
                Command::Monitor(change) => {
                    self.commit_facts(Some(command_number), |facts| change.apply_to(&mut facts.monitoring));
                }
                Command::Acknowledge if self.facts().foreign_writes.unacknowledged == 0 => {
                    self.accept(command_number, "there are no external writes to acknowledge");
                }
                Command::Acknowledge => {
                    self.commit_facts(Some(command_number), |facts| facts.foreign_writes.acknowledge());
                }
                Command::Resume => {
                    self.wake_at = None;
                    self.commit_facts(Some(command_number), |facts| facts.holding = None);
                }
            }
        }
    }

    /// A command whose commit was sent may still take effect, so its outcome is unknown. The others were not begun.
    pub(super) fn answer_commands_of_an_ended_term(&mut self) {
        let sent = self.log_work.map(|(_, log_work)| self.commands_of(log_work)).unwrap_or_default();
        let of_state = self.state_command.take().map(|(command_number, _)| command_number);
        let queued = std::mem::take(&mut self.commands).into_iter().map(|(command_number, _)| command_number);
        let of_undo = self.undo_command.take().map(|command| command.command_number);
        let kept = of_state.into_iter().chain(std::mem::take(&mut self.finalize.commands)).chain(of_undo).chain(queued);
        let unknown = sent.into_iter().map(|command_number| (command_number, Answer::Unknown));
        for (command_number, answer) in
            unknown.chain(kept.map(|command_number| (command_number, Answer::NotActive))).collect::<Vec<_>>()
        {
            self.actions.push(Action::Answer { command_number, answer });
        }
    }

    /// Takes the commands that wait for this commit. The caller must answer them.
    pub(super) fn commands_of(&mut self, log_work: LogWork) -> Vec<u64> {
        match log_work {
            LogWork::Facts(command) => command.into_iter().collect(),
            LogWork::State => {
                let of_state = self.state_command.take().map(|(command_number, _)| command_number);
                of_state.into_iter().chain(std::mem::take(&mut self.finalize.commands)).collect()
            }
            LogWork::Reload => Vec::new(),
        }
    }

    pub(super) fn accept(&mut self, command_number: u64, answer: &'static str) {
        self.actions.push(Action::Answer { command_number, answer: Answer::Done(answer) });
    }

    pub(super) fn refuse(&mut self, command_number: u64, problems: Vec<Problem>) {
        self.actions.push(Action::Answer { command_number, answer: Answer::Refused(problems) });
    }
}

/// The refusal of a command that the current state does not allow.
pub(super) fn wrong_state(reason: &str) -> Problem {
    Problem::new(codes::WRONG_STATE, [reason.to_owned()])
}
