//! A replica whose log's recovery waits for a repair (`docs/decisions/0033-damage-in-recovery.md`).
//!
//! As a follower it does not fetch, so it neither joins the ISR nor reports a log end that it may have to give up. If it is elected, it
//! is a candidate until the recovery has ended.

use std::{sync::Arc, time::Duration};

use kedge_log::{Damage, LogError};
use tracing::{error, info};

use super::{FetcherMoves, Partition, Role};
use crate::metrics::ReplicaMetrics;

impl Partition {
    /// How long the repair waits for replicas that do not answer. It delays a partition only where a comparison of logs would.
    /// None while the partition has no leader, because a truncation would then gain nothing.
    pub(crate) fn recovery_timeout(&self) -> Option<Duration> {
        let timeout = Duration::from_millis(self.context.comparison_timeout_ms.unsigned_abs());
        let state = self.read_state();
        match &state.role {
            Role::Candidate(candidate) if !self.needs_comparison(&state, &candidate.image) => Some(Duration::ZERO),
            Role::Candidate(_) => Some(timeout),
            // It should report what it has before an unclean election ends the candidate's wait.
            Role::Follower { leader, .. } if *leader >= 0 => Some(timeout / 2),
            _ => None,
        }
    }

    /// Truncates the log at damage that could not be repaired, as Apache Kafka's recovery does at once.
    pub(crate) fn give_up_repair(&self, damage: &Damage, problem: &str) -> Result<(), LogError> {
        // If the records cannot be saved, another replica can still be elected.
        self.report_own_end(&mut self.write_state(), damage.offsets.start);
        let log = self.log();
        let log_end_offset = log.log_end_offset();
        let is_committed = damage.offsets.start < log.high_watermark();
        let saves = !self.context.truncated_retention.keeps_nothing();
        let saved_in = self.after_cut(log.truncate_at_damage(damage, saves))?;
        error!(
            partition = self.name(),
            log_end_offset,
            end_offset = log.log_end_offset(),
            problem,
            ?saved_in,
            "recovery has truncated the log at damage that could not be repaired. See \"Damaged records\" in docs/troubleshooting.md"
        );
        ReplicaMetrics::add(&self.context.metrics.truncations, 1);
        ReplicaMetrics::add(&self.context.metrics.truncations_below_high_watermark, u64::from(is_committed));
        Ok(())
    }

    /// Completes the recovery if it waits for no damage any more, and begins to lead or to fetch.
    pub(crate) fn finish_recovery(self: &Arc<Self>, fetchers: &dyn FetcherMoves) -> Result<(), LogError> {
        let log = self.log();
        if !log.is_recovering() {
            return Ok(());
        }
        // Under this lock, a change of the role sees the log either before all of this or after it.
        let Some(mut state) = self.try_write_state() else { return Ok(()) };
        self.after_cut(log.finish_recovery())?;
        if log.is_recovering() {
            return Ok(());
        }
        info!(partition = self.name(), log_end_offset = log.log_end_offset(), "the recovery of the log is complete");
        match &state.role {
            Role::Candidate(candidate) if !self.needs_comparison(&state, &candidate.image) => {
                let image = candidate.image.clone();
                self.become_leader(&mut state, &image);
            }
            Role::Candidate(_) => self.report_own_end(&mut state, log.log_end_offset()),
            Role::Follower { leader, .. } if *leader >= 0 => self.begin_to_fetch(&state.role, fetchers),
            _ => {}
        }
        self.finish_role_change(state);
        Ok(())
    }
}
