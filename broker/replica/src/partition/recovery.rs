//! A replica whose log's recovery waits for a repair (`docs/decisions/durability.md#damage-that-recovery-finds`).
//!
//! As a follower it does not fetch, so it neither joins the ISR nor reports a log end that it may have to give up. If it is elected, it
//! is a candidate until the recovery has ended.

use std::{sync::Arc, time::Duration};

use kedge_controller::log_comparison::ACTIVE_REPLICA_WAIT_MS;
use kedge_log::{Damage, LogError};
use kedge_metadata_state::{
    BrokerId,
    image::{LeaderRecoveryState, is_true},
};
use tracing::{error, info};

use super::{FetcherMoves, Partition, Role};
use crate::{
    dynamic_configs::{UNCLEAN_LEADER_ELECTION, topic_config},
    metrics::ReplicaMetrics,
};

impl Partition {
    /// How long a repair may fail before the log is truncated. It delays a partition only where a comparison of logs would.
    /// None if there is no limit, and while the partition has no leader, because a truncation would then gain nothing.
    pub(crate) fn recovery_timeout(&self) -> Option<Duration> {
        let configured_ms = self.context.comparison_timeout_ms;
        let allows_unclean = self.allows_unclean_elections();
        let state = self.read_state();
        let timeout_ms = match &state.role {
            Role::Candidate(candidate) => {
                let is_unclean =
                    allows_unclean || candidate.image.leader_recovery_state == LeaderRecoveryState::Recovering;
                configured_ms.into_iter().chain(is_unclean.then_some(ACTIVE_REPLICA_WAIT_MS)).min()?
            }
            // It should report what it has before an unclean election ends the candidate's wait.
            Role::Follower { leader, .. } if *leader >= 0 => configured_ms? / 2,
            _ => return None,
        };
        Some(Duration::from_millis(timeout_ms.unsigned_abs()))
    }

    fn allows_unclean_elections(&self) -> bool {
        let image = self.context.image();
        let value = topic_config(&image, self.context.broker_id, self.topic_name(), UNCLEAN_LEADER_ELECTION);
        value.map_or(self.context.allows_unclean_elections, is_true)
    }

    /// The leader and its epoch, if this replica is the follower of one.
    pub(crate) fn followed_leader(&self) -> Option<(BrokerId, i32)> {
        let Role::Follower { leader, leader_epoch, .. } = self.read_state().role else { return None };
        (leader >= 0).then_some((leader, leader_epoch))
    }

    /// Whether this replica is elected, and only its recovery keeps it from serving.
    pub(crate) fn waits_only_for_repair(&self) -> bool {
        self.log().is_recovering() && self.awaited_brokers().is_some_and(|awaited| awaited.is_empty())
    }

    /// The end offset with which the controller lets this candidate lead, once its recovery has ended.
    pub(crate) fn approved_end_offset(&self) -> Option<i64> {
        let Role::Candidate(candidate) = &self.read_state().role else { return None };
        candidate.approved_end_offset
    }

    /// Has the logs compared again as if this one ended at the damage, and truncates nothing. A replica that has the records, but cannot
    /// send them, is then elected. Apache Kafka cannot send those above its high watermark, which only a leader raises.
    ///
    /// That election drops what only this log has, so it is not asked for if this replica knows any of that to be committed.
    pub(crate) fn report_end_before(&self, damage: &Damage) {
        let mut state = self.write_state();
        let Role::Candidate(candidate) = &state.role else { return };
        let kept_end_offset = damage.offsets.start.max(candidate.end_offset_of_others().unwrap_or(0));
        if kept_end_offset >= self.log().high_watermark() {
            self.report_own_end(&mut state, damage.offsets.start);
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
            Role::Candidate(candidate) if !self.needs_comparison(&candidate.image) => {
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
