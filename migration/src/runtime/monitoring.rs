//! Connects the [`Monitor`](crate::monitor::Monitor) to the driver's commits and commands.

use kedge_metadata_state::{Record, SidecarRecord, history::Issuer};

use super::{MigrationRuntime, fleet};
use crate::{
    decide::{Command, Event},
    verify,
};

impl MigrationRuntime {
    /// Adds the history to a commit of the driver.
    pub(super) fn stamp(&self, batches: &mut [Vec<Record>]) {
        let pending =
            self.driver.command_being_committed().and_then(|command_number| self.commands.get(&command_number));
        let request = pending.map(|pending| (&pending.command, &pending.issuer));
        for record in batches.iter_mut().flatten() {
            if let Record::Sidecar(SidecarRecord::Migration(facts)) = record {
                self.board.lock().monitor.stamp(facts, request, self.now(), self.monotonic_now());
            }
        }
    }

    /// Updates what the status says about a rollback.
    pub(super) fn check_rollback(&self) {
        let Some(term) = self.worker.term().filter(|_| self.heard.is_some()) else { return };
        let problems = self.driver.rollback_problems();
        self.board.lock().monitor.check_rollback(problems, &term.image, self.can_hold, self.monotonic_now());
    }

    /// Computes the hashes of the comparisons that were made while metadata changes were paused.
    pub(super) fn hash_comparisons(&self) {
        let unhashed = self.board.lock().monitor.take_unhashed();
        for (at_ms, image) in unhashed {
            let worker = self.worker.clone();
            tokio::spawn(async move {
                let classes = verify::classes_if_equal(&image);
                worker.board.lock().monitor.hashed(at_ms, classes);
            });
        }
    }

    /// Runs the guard rails, and saves the history if that is due.
    pub(super) async fn monitor(&mut self) {
        self.follow_feed().await;
        let Some(term) = self.worker.term().filter(|_| self.heard.is_some()) else { return };
        let now = self.monotonic_now();
        let addresses = fleet::addresses(&self.worker.ports, &term.image, &self.ephemerals);
        self.board.lock().broker_addresses = addresses.into_values().collect();
        self.check_rollback();
        // The outcome of a hold or a resume that is being committed decides whether another hold is needed.
        if self.commands.values().any(|pending| matches!(pending.command, Command::Hold { .. } | Command::Resume)) {
            return;
        }
        let mirror_lag = self.board.lock().mirror_lag();
        let reason = self.board.lock().monitor.check_health(&term.image, mirror_lag, now);
        if let Some(reason) = reason {
            let issuer = Issuer { is_guard_rail: true, ..Issuer::default() };
            self.command(Command::Hold { reason }, issuer, None).await;
        } else if self.board.lock().monitor.needs_saving(now) {
            self.tell(Event::SaveHistory).await;
        }
    }
}
