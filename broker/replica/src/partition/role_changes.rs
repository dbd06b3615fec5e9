//! How a replica becomes a leader, a candidate or a follower, and how it stops.

use std::sync::{Arc, atomic::Ordering};

use kedge_metadata_state::image::PartitionImage;
use parking_lot::RwLockWriteGuard;
use tracing::{error, info, warn};

use super::{CatchUp, EpochOrder, FetcherMoves, Partition, Role, RoleChange, State};
use crate::{leader::LeaderState, metrics::ReplicaMetrics};

impl Partition {
    /// Applies a partition's metadata. In the current leader epoch, only the assignment, the ISR and the partition
    /// epoch change, and fetchers and producers are not disturbed. An older leader epoch is ignored.
    pub(crate) fn apply(
        self: &Arc<Self>,
        image: &PartitionImage,
        order: EpochOrder,
        fetchers: &dyn FetcherMoves,
    ) -> RoleChange {
        let Some(mut state) = self.try_write_state() else {
            self.has_missed_switch.fetch_or(order == EpochOrder::Absolute, Ordering::AcqRel);
            return RoleChange::Unchanged;
        };
        if let Some(leader_epoch) = state.role.leader_epoch()
            && image.leader_epoch < leader_epoch
        {
            warn!(
                partition = self.name(),
                leader_epoch,
                older = image.leader_epoch,
                "ignoring a partition state with an older leader epoch"
            );
            return RoleChange::Unchanged;
        }
        self.log_end_of_wait(&state, image);
        let leads = image.acting_leader() == self.context.broker_id;
        let change = match &mut state.role {
            // An unchanged state wakes no waiter. A switch of the metadata source applies the state of every partition
            // again.
            Role::Leader(leader) if leads && image.leader_epoch == leader.leader_epoch() => {
                let is_changed = leader.update(image, order == EpochOrder::Absolute, self.context.now_ms());
                if leader.propose_recovered(image) {
                    self.context.isr_queue.push(self.id);
                }
                if !is_changed {
                    return RoleChange::Unchanged;
                }
                RoleChange::Unchanged
            }
            Role::Candidate(candidate) if leads && image.leader_epoch == candidate.leader_epoch() => {
                candidate.update(image);
                return RoleChange::Unchanged;
            }
            Role::Follower { leader, leader_epoch, is_added, is_in_isr, .. }
                if image.leader_epoch == *leader_epoch && image.acting_leader() == *leader =>
            {
                *is_added = image.adding_replicas.contains(&self.context.broker_id);
                *is_in_isr = image.isr.contains(&self.context.broker_id);
                self.stand_if_eligible(&state);
                return RoleChange::Unchanged;
            }
            _ if leads => self.take_election(&mut state, image, fetchers),
            _ => self.become_follower(&mut state, image, fetchers),
        };
        self.finish_role_change(state);
        change
    }

    pub(super) fn finish_role_change(&self, state: RwLockWriteGuard<'_, State>) {
        if let Role::Leader(leader) = &state.role {
            self.advance_high_watermark(leader, state.min_insync_replicas);
        }
        self.queue_sync_if_last(&state);
        self.stand_if_eligible(&state);
        drop(state);
        self.wake_all();
    }

    fn take_election(&self, state: &mut State, image: &PartitionImage, fetchers: &dyn FetcherMoves) -> RoleChange {
        fetchers.unfollow(self.id);
        // Only a known loss is stored, so this cannot fail.
        let _ = self.log().lower_completeness(self.completeness_if_elected(state, image));
        if self.needs_comparison(image) || self.log().is_recovering() {
            self.become_candidate(state, image)
        } else {
            self.become_leader(state, image)
        }
    }

    pub(super) fn become_leader(&self, state: &mut State, image: &PartitionImage) -> RoleChange {
        // From now on, the other replicas have to match this log.
        self.log().confirm_complete();
        self.log().assign_leader_epoch(image.leader_epoch);
        let log_end_offset = self.log().log_end_offset();
        let now_ms = self.context.now_ms();
        // The first leader of a new partition gets no retries from an earlier one.
        if image.leader_epoch > 0 || log_end_offset > 0 {
            self.sequence_gaps.lock().note_leader_change(now_ms);
        }
        let mut leader = match &state.role {
            Role::Leader(before) => before.reelected(image, log_end_offset, now_ms),
            _ => LeaderState::new(self.context.broker_id, image, log_end_offset, now_ms),
        };
        if leader.propose_recovered(image) {
            self.context.isr_queue.push(self.id);
        }
        state.role = Role::Leader(leader);
        ReplicaMetrics::add(&self.context.metrics.became_leader, 1);
        info!(
            partition = self.name(), leader_epoch = image.leader_epoch, log_end_offset, isr = ?image.isr,
            "this broker leads"
        );
        RoleChange::Leader(image.leader_epoch)
    }

    fn become_follower(
        self: &Arc<Self>,
        state: &mut State,
        image: &PartitionImage,
        fetchers: &dyn FetcherMoves,
    ) -> RoleChange {
        let own_id = self.context.broker_id;
        let leader = image.acting_leader();
        let role = Role::Follower {
            leader,
            leader_epoch: image.leader_epoch,
            is_added: image.adding_replicas.contains(&own_id),
            is_in_isr: image.isr.contains(&own_id),
            catch_up: CatchUp::default(),
        };
        self.end_term(state, role);
        if !image.can_change() {
            fetchers.unfollow(self.id);
            error!(
                partition = self.name(),
                leader_epoch = image.leader_epoch,
                partition_epoch = image.partition_epoch,
                "the partition is offline, because its epochs cannot rise. Its metadata is damaged, and its log is kept"
            );
        } else if leader == PartitionImage::NO_LEADER {
            fetchers.unfollow(self.id);
            // This is Apache Kafka's wording, for which operators search.
            let problem = "cannot become follower since the new leader -1 is unavailable";
            info!(partition = self.name(), leader_epoch = image.leader_epoch, "{problem}: the partition has no leader");
        } else {
            self.begin_to_fetch(&state.role, fetchers);
            info!(
                partition = self.name(),
                leader = image.leader,
                leader_epoch = image.leader_epoch,
                "this broker follows"
            );
        }
        ReplicaMetrics::add(&self.context.metrics.became_follower, 1);
        RoleChange::Follower
    }

    /// A log that is being recovered gets here again when that has ended.
    pub(super) fn begin_to_fetch(self: &Arc<Self>, role: &Role, fetchers: &dyn FetcherMoves) {
        let &Role::Follower { leader, leader_epoch, is_added, is_in_isr, .. } = role else { return };
        if !self.log().is_recovering() {
            self.forget_uncommitted_without_epochs();
            // The fetcher for added replicas pauses, which would delay `acks=all` for a member of the ISR.
            fetchers.follow(self, leader, leader_epoch, is_added && !is_in_isr);
        }
    }

    /// Takes a role other than the leader's. Requests whose records are committed can still be acknowledged.
    pub(super) fn end_term(&self, state: &mut State, role: Role) {
        state.last_led = self.committed(state).or(state.last_led);
        state.role = role;
        state.term += 1;
    }

    /// A log without any leader epoch cannot be compared with the leader's; only what was committed is surely the same.
    fn forget_uncommitted_without_epochs(&self) {
        let high_watermark = self.log().high_watermark();
        if self.log().latest_leader_epoch().is_none()
            && self.log().log_end_offset() > high_watermark
            && let Err(error) = self.after_cut(self.log().truncate_to(high_watermark))
        {
            warn!(partition = self.name(), %error, "cannot truncate to the high watermark");
        }
    }

    /// Gives the role up: the replica is removed, or its log failed.
    pub(crate) fn stop(&self, fetchers: &dyn FetcherMoves) {
        // On a hung disk, the replica has no role for good.
        let disk = self.log().disk().clone();
        let mut state = None;
        while state.is_none() && !disk.is_hung() {
            disk.wait_while_stalled();
            state = self.try_write_state();
        }
        fetchers.unfollow(self.id);
        // Config changes no longer reach this log, so it must not go on with outdated ones.
        self.log().forget_config();
        if let Some(mut state) = state {
            self.end_term(&mut state, Role::Idle);
        }
        self.wake_all();
    }
}
