//! A leader's view of its followers, and the high watermark and ISR changes that follow from it (Kafka's `Partition`
//! and `Replica`). Pure: the time, the offsets and the live brokers are arguments.
//!
//! # Guarantee
//!
//! Every replica that the controller may elect cleanly has fetched every record below the high watermark. This is the
//! leader's half of the invariant in `metadata/controller/src/election.rs`. The high watermark also rises only while
//! the ISR has at least `min.insync.replicas` members, or all replicas if there are fewer. The comparison of logs and
//! [`crate::last_replica`] rely on that.
//!
//! # Why it holds
//!
//! The leader does not always know which ISR the controller has. A change is *pending* from the moment it is proposed
//! until the controller's answer or newer metadata settles it, and there is at most one. Meanwhile the controller has
//! the committed ISR or the proposed one, or has removed members from either. The high watermark therefore waits for
//! the members of both, the *maximal* ISR ([`LeaderState::high_watermark`]). Only the committed ISR counts for
//! `min.insync.replicas`.
//!
//! A follower is proposed only if it has every committed record (`FollowerProgress::has_every_committed_record`), and from that
//! moment on the high watermark waits for it. In a new leader epoch, the high watermark does not move until each member
//! has fetched. The followers' known positions carry over only if this broker led the epoch just before
//! ([`LeaderState::reelected`]), because they may have truncated for another leader otherwise.
//!
//! # What the order protects
//!
//! A shrink takes effect only after the controller has committed it. If the leader stopped waiting for B when it
//! proposed to drop B, it could acknowledge a record and crash before the request arrived. The controller would elect
//! B, which lacks the record.
//!
//! An expansion takes effect before the controller hears of it. If the leader began to wait for B only with the
//! response, it could acknowledge a record while B is already electable.
//!
//! For the same reason, an error ends a proposal only if the controller has refused to add the replica
//! (INELIGIBLE_REPLICA, OPERATION_NOT_ATTEMPTED). After any other error, this attempt or an earlier one may have been
//! committed. The proposal then stays pending, and is either sent again or left for the metadata to settle
//! ([`LeaderState::settle`]).
//!
//! # Assumptions and tests
//!
//! A fetch at an offset counts as proof that the follower has the leader's records below it. The caller has to check
//! the fetch's leader epoch, and that the follower's log has not diverged, before it records the fetch
//! (`partition/reading.rs`). A fetch does not prove that the records are on the follower's disk.
//!
//! As in Kafka, it is assumed that an abandoned attempt does not reach the controller after its retry has been refused.
//! The broker resets the connection of a request that it abandons, so that its kernel does not deliver it later.
//!
//! The simulator finds the planted bugs `LeaderAloneCommits`, `LeaderShrinksAlone` and `AcknowledgesBelowMinIsr`.

use std::collections::BTreeMap;

use kedge_metadata_state::{
    BrokerId, MonotonicTime,
    image::{LeaderRecoveryState, PartitionImage},
};
use kedge_metadata_store::planted::{PlantedBug, has_bug};
use kedge_protocol::ErrorCode;

use crate::link::isr::CommittedIsr;

/// A replica's log end offset before its first fetch in this leader epoch.
const UNKNOWN_OFFSET: i64 = -1;
/// First and longest pause before a follower that the controller refused is proposed again, in milliseconds.
const REFUSED_PAUSE_FIRST_MS: i64 = 500;
const REFUSED_PAUSE_MAX_MS: i64 = 8_000;

/// Whether a replica may be in an ISR now: alive, unfenced, and the broker epoch it fetches with (second argument) is not outdated.
pub(crate) type Eligible<'a> = &'a dyn Fn(BrokerId, i64) -> bool;

/// A follower's fetch, as far as its progress goes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FollowerFetch {
    /// It has everything below this offset.
    pub(crate) fetch_offset: i64,
    /// Where its log starts.
    pub(crate) log_start_offset: i64,
    /// The leader's log end when the fetch was served.
    pub(crate) leader_log_end_offset: i64,
    /// The response has records of this partition.
    pub(crate) gets_records: bool,
    /// Broker epoch in the request, −1 if unknown.
    pub(crate) broker_epoch: i64,
    /// When.
    pub(crate) now_ms: MonotonicTime,
}

/// What a leader remembers of a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FollowerProgress {
    log_start_offset: i64,
    pub(crate) log_end_offset: i64,
    /// Broker epoch of its last fetch; −1 unknown.
    pub(crate) broker_epoch: i64,
    /// The last time at which it had all that the leader had.
    last_caught_up_ms: MonotonicTime,
    last_fetch_ms: MonotonicTime,
    /// The leader's log end at its last fetch: reaching it later proves it was caught up then.
    leader_end_at_last_fetch: i64,
    /// It fetched the same offset again although the leader had more, as it does when its disk is full.
    repeats_fetch: bool,
    /// How many responses have had the records at its log end, except after a wait for them. A full or throttled response has none.
    times_sent: u32,
    refusal: Option<Refusal>,
}

/// The controller has refused to add a follower to the ISR. A broker that shuts down continues to fetch, and in
/// ZooKeeper mode the metadata does not show the shutdown, so the leader pauses before it proposes that follower again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Refusal {
    /// The registration that was refused; another one may join at once.
    broker_epoch: i64,
    pause_ms: i64,
    ends_ms: MonotonicTime,
}

impl FollowerProgress {
    /// It was proposed with this broker epoch.
    fn refused(&mut self, broker_epoch: i64) {
        let is_recent = |before: &Refusal| {
            before.broker_epoch == broker_epoch && self.last_fetch_ms < before.ends_ms + REFUSED_PAUSE_MAX_MS
        };
        let before = self.refusal.filter(is_recent);
        let pause_ms = before.map_or(REFUSED_PAUSE_FIRST_MS, |before| (before.pause_ms * 2).min(REFUSED_PAUSE_MAX_MS));
        let ends_ms = self.last_fetch_ms + pause_ms;
        self.refusal = Some(Refusal { broker_epoch, pause_ms, ends_ms });
    }

    /// As of its last fetch.
    fn is_paused(&self) -> bool {
        let holds =
            |refusal: Refusal| refusal.broker_epoch == self.broker_epoch && self.last_fetch_ms < refusal.ends_ms;
        self.refusal.is_some_and(holds)
    }

    fn is_caught_up(&self, leader_log_end_offset: i64, now_ms: MonotonicTime, lag_max_ms: i64) -> bool {
        self.log_end_offset == leader_log_end_offset || now_ms - self.last_caught_up_ms <= lag_max_ms
    }

    /// Whether this follower has every committed record, and so may join the ISR.
    ///
    /// Reaching the high watermark is not enough. A new leader learned its high watermark as a follower, so that can
    /// lie below records which its predecessor has acknowledged. All of those are below the offset at which this
    /// leader's epoch began, so the follower has to reach that offset too.
    fn has_every_committed_record(&self, high_watermark: i64, leader_epoch_start_offset: i64) -> bool {
        self.log_end_offset >= high_watermark
            && self.log_end_offset >= leader_epoch_start_offset
            && self.log_end_offset != UNKNOWN_OFFSET
    }

    fn record(&mut self, fetch: &FollowerFetch) {
        let reached_last_end =
            self.leader_end_at_last_fetch != UNKNOWN_OFFSET && fetch.fetch_offset >= self.leader_end_at_last_fetch;
        if fetch.fetch_offset >= fetch.leader_log_end_offset {
            self.last_caught_up_ms = self.last_caught_up_ms.max(fetch.now_ms);
        } else if reached_last_end {
            self.last_caught_up_ms = self.last_caught_up_ms.max(self.last_fetch_ms);
        }
        let is_same_offset = fetch.fetch_offset == self.log_end_offset;
        self.repeats_fetch = is_same_offset && !reached_last_end;
        let times_sent_before = if is_same_offset { self.times_sent } else { 0 };
        self.times_sent = times_sent_before.saturating_add(fetch.gets_records.into());
        (self.log_start_offset, self.log_end_offset) = (fetch.log_start_offset, fetch.fetch_offset);
        self.leader_end_at_last_fetch = self.leader_end_at_last_fetch.max(fetch.leader_log_end_offset);
        self.last_fetch_ms = fetch.now_ms;
        self.broker_epoch = fetch.broker_epoch;
    }
}

/// An ISR that was proposed and is not committed yet.
#[derive(Clone, Debug, PartialEq, Eq)]
struct PendingIsr {
    /// Tells this proposal from earlier ones when an answer arrives.
    number: u64,
    /// Each member has its broker epoch at the time of the proposal. A retry with a later epoch would let a process
    /// that has lost its log pass for the one that had caught up.
    isr: Vec<(BrokerId, i64)>,
    /// The controller answered in a way that only newer metadata can settle.
    awaits_metadata: bool,
}

/// A proposal on its way to the controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Proposal {
    /// To hand back with the answer.
    pub(crate) number: u64,
    /// The leader epoch it is made in.
    pub(crate) leader_epoch: i32,
    /// The partition epoch it is made upon.
    pub(crate) partition_epoch: i32,
    /// The ISR with the broker epoch each follower fetched with (−1 unknown); the leader's own is −1 here.
    pub(crate) isr: Vec<(BrokerId, i64)>,
}

/// What the answer to a proposal meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProposalOutcome {
    /// An ISR is committed; by how much it grew.
    Committed {
        /// Members now − members before.
        growth: isize,
    },
    /// It was given up: the committed ISR stands.
    Rejected,
    /// It stays pending until metadata says more.
    AwaitsMetadata,
    /// Send it again.
    Retry,
    /// The answer is for a proposal that has been settled or replaced.
    Stale,
}

/// A leader's view of its partition.
#[derive(Clone, Debug)]
pub(crate) struct LeaderState {
    own_id: BrokerId,
    leader_epoch: i32,
    partition_epoch: i32,
    /// Log end when this epoch began; a follower below it is not in sync.
    leader_epoch_start_offset: i64,
    followers: BTreeMap<BrokerId, FollowerProgress>,
    /// Those of them that a reassignment adds.
    adding: Vec<BrokerId>,
    /// A reassignment adds or removes replicas.
    is_reassigning: bool,
    committed_isr: Vec<BrokerId>,
    pending: Option<PendingIsr>,
    last_proposal: u64,
}

impl LeaderState {
    /// A leader in a new epoch. Members of the ISR count as caught up now; nothing is known of their log ends.
    pub(crate) fn new(
        own_id: BrokerId,
        image: &PartitionImage,
        log_end_offset: i64,
        now_ms: MonotonicTime,
    ) -> LeaderState {
        let mut state = LeaderState {
            own_id,
            leader_epoch: image.leader_epoch,
            partition_epoch: image.partition_epoch,
            leader_epoch_start_offset: log_end_offset,
            followers: BTreeMap::new(),
            adding: Vec::new(),
            is_reassigning: false,
            committed_isr: image.isr.clone(),
            pending: None,
            last_proposal: 0,
        };
        state.set_assignment(image, now_ms);
        state
    }

    /// The same leader in a new epoch: where its followers' logs end is still known, unless this broker has missed an epoch. They may
    /// have truncated their logs for another leader in that one.
    pub(crate) fn reelected(&self, image: &PartitionImage, log_end_offset: i64, now_ms: MonotonicTime) -> LeaderState {
        let mut state = LeaderState::new(self.own_id, image, log_end_offset, now_ms);
        if image.leader_epoch - 1 > self.leader_epoch {
            return state;
        }
        for (broker_id, follower) in &mut state.followers {
            if let Some(before) = self.followers.get(broker_id) {
                (follower.log_end_offset, follower.broker_epoch) = (before.log_end_offset, before.broker_epoch);
            }
        }
        state
    }

    pub(crate) fn leader_epoch(&self) -> i32 {
        self.leader_epoch
    }

    pub(crate) fn partition_epoch(&self) -> i32 {
        self.partition_epoch
    }

    pub(crate) fn leader_epoch_start_offset(&self) -> i64 {
        self.leader_epoch_start_offset
    }

    pub(crate) fn isr(&self) -> &[BrokerId] {
        &self.committed_isr
    }

    #[cfg(test)]
    pub(crate) fn has_pending_isr(&self) -> bool {
        self.pending.is_some()
    }

    /// Replicas of the partition, this one included.
    pub(crate) fn replica_count(&self) -> usize {
        self.followers.len() + 1
    }

    /// Replicas that the partition is to have at any time: those that a reassignment adds are on top.
    pub(crate) fn replication_factor(&self) -> usize {
        self.replica_count().saturating_sub(self.adding.len())
    }

    /// A reassignment is under way.
    pub(crate) fn is_reassigning(&self) -> bool {
        self.is_reassigning
    }

    /// A reassignment adds this replica.
    pub(crate) fn is_adding(&self, broker_id: BrokerId) -> bool {
        self.adding.contains(&broker_id)
    }

    pub(crate) fn is_follower(&self, broker_id: BrokerId) -> bool {
        self.followers.contains_key(&broker_id)
    }

    /// Whether the records at a follower's last fetch offset have been sent to it more than once.
    pub(crate) fn has_rejected_records(&self, broker_id: BrokerId) -> bool {
        self.followers.get(&broker_id).is_some_and(|follower| follower.times_sent > 1)
    }

    pub(crate) fn lacks_a_follower(&self) -> bool {
        self.followers.keys().any(|broker_id| !self.committed_isr.contains(broker_id))
    }

    /// Applies metadata of the same leader epoch, and keeps the followers' progress. Returns whether anything has
    /// changed.
    ///
    /// A newer partition epoch replaces the ISR and settles a pending proposal. So does any partition epoch after a
    /// switch of the metadata source (`is_absolute`). The same partition epoch brings only the assignment, because the
    /// response to AlterPartition can arrive before its metadata.
    pub(crate) fn update(&mut self, image: &PartitionImage, is_absolute: bool, now_ms: MonotonicTime) -> bool {
        assert_eq!(image.leader_epoch, self.leader_epoch, "an update stays in the leader epoch");
        if !is_absolute && image.partition_epoch < self.partition_epoch {
            return false;
        }
        let mut is_changed = false;
        if is_absolute || image.partition_epoch > self.partition_epoch {
            is_changed = self.partition_epoch != image.partition_epoch
                || self.committed_isr != image.isr
                || self.pending.is_some();
            self.partition_epoch = image.partition_epoch;
            // A member that the controller has removed, for example for a failed disk, is not about to join again. The
            // high watermark does not wait for it until it has caught up once more.
            for removed in self.committed_isr.iter().filter(|member| !image.isr.contains(member)) {
                self.followers.entry(*removed).and_modify(|it| it.last_caught_up_ms = MonotonicTime::LONG_AGO);
            }
            self.committed_isr.clone_from(&image.isr);
            self.pending = None;
        }
        self.set_assignment(image, now_ms) || is_changed
    }

    /// Returns whether a replica came or went.
    fn set_assignment(&mut self, image: &PartitionImage, now_ms: MonotonicTime) -> bool {
        self.adding.clone_from(&image.adding_replicas);
        self.is_reassigning = !(image.adding_replicas.is_empty() && image.removing_replicas.is_empty());
        let replicas = &image.replicas;
        let is_same = |broker_id: &BrokerId| *broker_id == self.own_id || self.followers.contains_key(broker_id);
        if self.followers.len() + 1 == replicas.len() && replicas.iter().all(is_same) {
            return false;
        }
        self.followers.retain(|broker_id, _| replicas.contains(broker_id));
        for broker_id in replicas.iter().copied().filter(|broker_id| *broker_id != self.own_id) {
            let is_in_sync = self.committed_isr.contains(&broker_id);
            self.followers.entry(broker_id).or_insert(FollowerProgress {
                log_start_offset: UNKNOWN_OFFSET,
                log_end_offset: UNKNOWN_OFFSET,
                broker_epoch: -1,
                repeats_fetch: false,
                times_sent: 0,
                last_caught_up_ms: if is_in_sync { now_ms } else { MonotonicTime::LONG_AGO },
                last_fetch_ms: MonotonicTime::LONG_AGO,
                leader_end_at_last_fetch: UNKNOWN_OFFSET,
                refusal: None,
            });
        }
        true
    }

    /// Notes a follower's fetch; false if the broker is no replica of this partition.
    pub(crate) fn record_fetch(&mut self, broker_id: BrokerId, fetch: &FollowerFetch) -> bool {
        let Some(follower) = self.followers.get_mut(&broker_id) else { return false };
        follower.record(fetch);
        true
    }

    /// Whether every follower has fetched up to this offset, and the ISR has no other member.
    pub(crate) fn is_idle_at(&self, log_end_offset: i64) -> bool {
        self.followers.values().all(|follower| follower.log_end_offset == log_end_offset)
            && !self.has_unassigned_isr_member()
    }

    /// Notes that a follower fetched at the log end at that time. It is ignored unless the follower is in the ISR: the
    /// high watermark must not wait for one that the controller has removed since.
    pub(crate) fn was_caught_up(&mut self, broker_id: BrokerId, at_ms: MonotonicTime) {
        if let Some(follower) = self.followers.get_mut(&broker_id).filter(|_| self.committed_isr.contains(&broker_id)) {
            follower.last_caught_up_ms = follower.last_caught_up_ms.max(at_ms);
        }
    }

    /// Where a follower's log starts, by its last fetch.
    pub(crate) fn log_start_offset_of(&self, broker_id: BrokerId) -> Option<i64> {
        self.followers.get(&broker_id).map(|follower| follower.log_start_offset)
    }

    /// The lowest log start of the replicas that are alive, in sync or not.
    pub(crate) fn low_watermark(&self, log_start_offset: i64, is_alive: impl Fn(BrokerId) -> bool) -> i64 {
        let alive = self.followers.iter().filter(|(broker_id, _)| is_alive(**broker_id));
        alive.map(|(_, follower)| follower.log_start_offset).fold(log_start_offset, i64::min)
    }

    /// The follower that a consumer at `fetch_offset` had better read from (KIP-392): of those that are near it, in sync and have that
    /// offset, the one that has most. None if the leader is as near.
    pub(crate) fn preferred_read_replica(
        &self,
        fetch_offset: i64,
        is_near: impl Fn(BrokerId) -> bool,
    ) -> Option<BrokerId> {
        if is_near(self.own_id) {
            return None;
        }
        let serves = |(broker_id, follower): &(&BrokerId, &FollowerProgress)| {
            self.committed_isr.contains(broker_id)
                && (follower.log_start_offset..=follower.log_end_offset).contains(&fetch_offset)
                && is_near(**broker_id)
        };
        let best = self.followers.iter().filter(serves).max_by_key(|(_, follower)| follower.log_end_offset);
        best.map(|(broker_id, _)| *broker_id)
    }

    /// Size of the maximal ISR.
    pub(crate) fn maximal_isr_len(&self) -> usize {
        let members = self.followers.keys().copied().chain([self.own_id]);
        members.filter(|broker_id| self.is_in_maximal_isr(*broker_id)).count()
    }

    fn is_in_maximal_isr(&self, broker_id: BrokerId) -> bool {
        (self.committed_isr.contains(&broker_id)
            && !(self.pending.is_some() && has_bug(PlantedBug::LeaderShrinksAlone)))
            || self.pending.as_ref().is_some_and(|pending| pending.isr.iter().any(|(member, _)| *member == broker_id))
    }

    /// `min.insync.replicas` as far as the partition has replicas at all.
    pub(crate) fn effective_min_isr(&self, min_insync_replicas: usize) -> usize {
        if has_bug(PlantedBug::AcknowledgesBelowMinIsr) {
            return 1;
        }
        min_insync_replicas.min(self.replica_count())
    }

    /// Whether the committed ISR is too small for acks=all.
    pub(crate) fn is_under_min_isr(&self, min_insync_replicas: usize) -> bool {
        self.committed_isr.len() < self.effective_min_isr(min_insync_replicas)
    }

    /// Whether the committed or the proposed ISR is this leader alone, although acks=all promises more than one copy.
    pub(crate) fn is_last_in_sync(&self, min_insync_replicas: usize) -> bool {
        let is_alone =
            self.committed_isr.len() == 1 || self.pending.as_ref().is_some_and(|pending| pending.isr.len() == 1);
        is_alone && self.effective_min_isr(min_insync_replicas) > 1
    }

    /// Whether the ISR has a member that is not a replica, as after an edit of the assignment in ZooKeeper. It fetches nothing, but
    /// could be elected if the edit is undone.
    fn has_unassigned_isr_member(&self) -> bool {
        self.committed_isr.iter().any(|broker_id| *broker_id != self.own_id && !self.followers.contains_key(broker_id))
    }

    /// Where the high watermark may stand: the smallest log end of the maximal ISR and of those caught up and about to join. None
    /// while the ISR is below `min.insync.replicas` (KIP-966) or a member has not fetched yet.
    ///
    /// It waits for those that are about to join, because such a follower might otherwise never reach a high watermark
    /// that keeps rising.
    pub(crate) fn high_watermark(
        &self,
        log_end_offset: i64,
        min_insync_replicas: usize,
        now_ms: MonotonicTime,
        lag_max_ms: i64,
        eligible: Eligible<'_>,
    ) -> Option<i64> {
        if self.is_under_min_isr(min_insync_replicas) || self.has_unassigned_isr_member() {
            return None;
        }
        if has_bug(PlantedBug::LeaderAloneCommits) {
            return Some(log_end_offset);
        }
        let waits_for = |(broker_id, follower): &(&BrokerId, &FollowerProgress)| {
            self.is_in_maximal_isr(**broker_id)
                || (follower.is_caught_up(log_end_offset, now_ms, lag_max_ms)
                    && eligible(**broker_id, follower.broker_epoch))
        };
        let log_ends = self.followers.iter().filter(waits_for).map(|(_, follower)| follower.log_end_offset);
        Some(log_ends.fold(log_end_offset, i64::min)).filter(|high_watermark| *high_watermark != UNKNOWN_OFFSET)
    }

    /// Whether raising the high watermark commits only records of earlier epochs, without any of the other replicas.
    pub(crate) fn commits_inherited_records_alone(&self, log_end_offset: i64) -> bool {
        log_end_offset == self.leader_epoch_start_offset && self.committed_isr.len() == 1 && !self.followers.is_empty()
    }

    /// Proposes to take a follower into the ISR if it is in sync. True if there is a new proposal.
    ///
    /// Unlike in Kafka, one that repeats its fetch stays out. The high watermark stands still below `min.insync.replicas`, so it would
    /// join and be dropped over and over, and acks=all would time out where it should be rejected.
    pub(crate) fn propose_expansion(
        &mut self,
        broker_id: BrokerId,
        high_watermark: i64,
        eligible: Eligible<'_>,
    ) -> bool {
        let Some(follower) = self.followers.get(&broker_id) else { return false };
        let is_in_sync = follower.has_every_committed_record(high_watermark, self.leader_epoch_start_offset);
        let may_join = is_in_sync && self.pending.is_none() && !self.committed_isr.contains(&broker_id);
        if !may_join || follower.repeats_fetch || follower.is_paused() || !eligible(broker_id, follower.broker_epoch) {
            return false;
        }
        let mut isr = self.committed_isr.clone();
        isr.push(broker_id);
        self.propose(isr);
        true
    }

    /// Proposes to drop the members that have not caught up for `lag_max_ms` milliseconds. True if there is a new proposal.
    pub(crate) fn propose_shrink(&mut self, log_end_offset: i64, now_ms: MonotonicTime, lag_max_ms: i64) -> bool {
        if self.pending.is_some() {
            return false;
        }
        let stays = |broker_id: &BrokerId| {
            let follower = self.followers.get(broker_id);
            *broker_id == self.own_id
                || follower.is_some_and(|follower| follower.is_caught_up(log_end_offset, now_ms, lag_max_ms))
        };
        let isr: Vec<BrokerId> = self.committed_isr.iter().copied().filter(stays).collect();
        if isr.len() == self.committed_isr.len() {
            return false;
        }
        self.propose(isr);
        true
    }

    /// After an unclean election, proposes the ISR as it is. True if there is a new proposal.
    ///
    /// Every proposal tells the controller that the leader has recovered. The election must not cover what this replica loses later.
    pub(crate) fn propose_recovered(&mut self, image: &PartitionImage) -> bool {
        let is_due = image.leader_recovery_state == LeaderRecoveryState::Recovering
            && image.partition_epoch == self.partition_epoch
            && self.pending.is_none();
        if is_due {
            self.propose(self.committed_isr.clone());
        }
        is_due
    }

    fn propose(&mut self, isr: Vec<BrokerId>) {
        self.last_proposal += 1;
        let broker_epoch = |broker_id| self.followers.get(&broker_id).map_or(-1, |follower| follower.broker_epoch);
        let isr = isr.into_iter().map(|broker_id| (broker_id, broker_epoch(broker_id))).collect();
        self.pending = Some(PendingIsr { number: self.last_proposal, isr, awaits_metadata: false });
    }

    /// The proposal to send, unless the controller has answered it already.
    pub(crate) fn proposal(&self) -> Option<Proposal> {
        let pending = self.pending.as_ref().filter(|pending| !pending.awaits_metadata)?;
        Some(Proposal {
            number: pending.number,
            leader_epoch: self.leader_epoch,
            partition_epoch: self.partition_epoch,
            isr: pending.isr.clone(),
        })
    }

    /// Takes the controller's answer to a proposal made in `leader_epoch`.
    pub(crate) fn settle(
        &mut self,
        leader_epoch: i32,
        number: u64,
        answer: &Result<CommittedIsr, ErrorCode>,
    ) -> ProposalOutcome {
        let Some(pending) = self.pending.as_mut().filter(|pending| pending.number == number) else {
            return ProposalOutcome::Stale;
        };
        if leader_epoch != self.leader_epoch {
            return ProposalOutcome::Stale;
        }
        match answer {
            // The response is for another leader epoch, or is older than the metadata, so only the metadata can settle
            // the proposal.
            Ok(committed)
                if committed.leader_epoch != self.leader_epoch || committed.partition_epoch < self.partition_epoch =>
            {
                pending.awaits_metadata = true;
                ProposalOutcome::AwaitsMetadata
            }
            Ok(committed) => {
                let growth = committed.isr.len() as isize - self.committed_isr.len() as isize;
                self.partition_epoch = committed.partition_epoch;
                self.committed_isr.clone_from(&committed.isr);
                self.pending = None;
                ProposalOutcome::Committed { growth }
            }
            Err(ErrorCode::INELIGIBLE_REPLICA | ErrorCode::OPERATION_NOT_ATTEMPTED) => {
                for (broker_id, broker_epoch) in &pending.isr {
                    let follower = self.followers.get_mut(broker_id);
                    if let Some(follower) = follower.filter(|_| !self.committed_isr.contains(broker_id)) {
                        follower.refused(*broker_epoch);
                    }
                }
                self.pending = None;
                ProposalOutcome::Rejected
            }
            Err(
                ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
                | ErrorCode::UNKNOWN_TOPIC_ID
                | ErrorCode::FENCED_LEADER_EPOCH
                | ErrorCode::INVALID_UPDATE_VERSION
                | ErrorCode::INVALID_REQUEST
                | ErrorCode::NEW_LEADER_ELECTED,
            ) => {
                pending.awaits_metadata = true;
                ProposalOutcome::AwaitsMetadata
            }
            Err(_) => ProposalOutcome::Retry,
        }
    }
}

#[cfg(test)]
mod tests;
