//! A replica that was elected although its log may be incomplete. It serves nobody until the controller has compared
//! the logs (`docs/decisions/durability.md#comparing-logs`).
//!
//! # Guarantee
//!
//! A replica that may have lost records does not make the others truncate theirs, and does not issue their offsets
//! again, before the controller has seen the other logs. `metadata/controller/src/log_comparison.rs` explains why the
//! controller then chooses well.
//!
//! # Why it holds
//!
//! The decision is local. The log knows its [`Completeness`] before the replica gets its first role, and
//! `take_election` checks it under the change lock. So it does not matter whether the controller has noticed the
//! restart, or in which order an election and a registration have happened. A candidate is not a `Role::Leader`, so it
//! rejects Produce, Fetch and OffsetForLeaderEpoch like any replica that does not lead.
//!
//! A follower's fetch says where its log ends. The candidate notes that and rejects the fetch, so the follower
//! truncates nothing. This works with Apache Kafka followers too. A fetch from an earlier leader epoch is not noted,
//! because that follower may yet get more records from the former leader.
//!
//! # What the order protects
//!
//! A candidate must not enter its leader epoch into the log before the verdict. Only `become_leader` does that. An
//! empty log with the newest epoch would otherwise outrank every other log in the next comparison. For the same reason,
//! the log counts as complete only from the verdict on: if the broker shuts down while it waits, the next process has
//! to wait too.
//!
//! A verdict counts only for the leader epoch and the log end that the request reported ([`Partition::take_verdict`]).
//! A suspended recovery can truncate the log while the request is in flight, and the approval of the longer log says
//! nothing about the shorter one.
//!
//! # Standing for election
//!
//! A follower outside the ISR of a partition without a leader sends the same request to stand for election. It does not
//! if it knows that it has lost records. If it is elected with a log that is not confirmed, it becomes a candidate that
//! waits for a second replica ([`Partition::completeness_if_elected`]).
//!
//! # What is not guaranteed
//!
//! The replica leads without a comparison if it is the partition's only one, if `kedge.log.comparison.timeout.ms` is 0,
//! or if the controller is Apache Kafka. [`crate::last_replica`] limits the loss in the last two cases.
//! `tests/candidate.rs` tests this module, and the simulator finds the planted bug `LogsAreNotCompared`.

use std::collections::BTreeMap;

use kedge_controller::log_comparison::{ACTIVE_REPLICA_WAIT_MS, NO_TIMEOUT_MS};
use kedge_log::Completeness;
use kedge_metadata_state::{
    BrokerId, MonotonicTime,
    image::{LeaderRecoveryState, PartitionImage},
};
use kedge_metadata_store::planted::{PlantedBug, has_bug};
use tracing::{info, warn};

use super::{Partition, Role, RoleChange, State};
use crate::{
    link::{Comparison, LogEnd, SenderLog, Verdict},
    metrics::IsrGauges,
};

#[derive(Debug)]
pub(super) struct Candidate {
    pub(super) image: PartitionImage,
    /// Each leader epoch has its own wait, because the reports of an earlier one do not count.
    since: MonotonicTime,
    log_ends: BTreeMap<BrokerId, LogEnd>,
    /// As the controller has last said.
    awaited: Vec<BrokerId>,
    /// Those that the last warning has named.
    logged: Vec<BrokerId>,
    /// The end offset of its own log with which the controller has let it lead, while its recovery has kept it from doing so.
    pub(super) approved_end_offset: Option<i64>,
}

impl Candidate {
    pub(super) fn leader_epoch(&self) -> i32 {
        self.image.leader_epoch
    }

    /// It counts as a leader, so that the alerts for a small ISR fire while it waits.
    pub(super) fn isr_gauges(&self, min_insync_replicas: usize) -> IsrGauges {
        let PartitionImage { replicas, isr, adding_replicas, removing_replicas, .. } = &self.image;
        IsrGauges {
            replicas: replicas.len().saturating_sub(adding_replicas.len()),
            in_sync: isr.len(),
            min_in_sync: min_insync_replicas.min(replicas.len()),
            is_reassigning: !adding_replicas.is_empty() || !removing_replicas.is_empty(),
        }
    }

    /// The highest end offset that another replica has reported.
    pub(super) fn end_offset_of_others(&self) -> Option<i64> {
        self.log_ends.iter().filter(|(id, _)| **id != self.image.leader).map(|(_, end)| end.end_offset).max()
    }

    /// Takes metadata of the same leader epoch.
    pub(super) fn update(&mut self, image: &PartitionImage) {
        self.image = image.clone();
    }
}

impl Partition {
    /// Whether this replica must not serve as the leader without a comparison.
    pub(super) fn needs_comparison(&self, image: &PartitionImage) -> bool {
        self.log().may_be_incomplete()
            && image.replicas.len() > 1
            && self.context.comparison_timeout_ms != Some(0)
            && !has_bug(PlantedBug::LogsAreNotCompared)
    }

    /// What an election says about the log, beyond what this replica knows itself.
    pub(super) fn completeness_if_elected(&self, state: &State, image: &PartitionImage) -> Completeness {
        let was_outside_isr = matches!(state.role, Role::Follower { is_in_isr: false, .. });
        match image.leader_recovery_state {
            _ if matches!(state.role, Role::Leader(_)) => Completeness::Complete,
            // An unclean election goes by the assignment, and another running replica may have more.
            LeaderRecoveryState::Recovering => Completeness::Unconfirmed,
            // It is a former member of the ISR, which may lead by itself only with a confirmed log.
            LeaderRecoveryState::Recovered if was_outside_isr && self.log().may_be_incomplete() => {
                Completeness::Doubtful
            }
            LeaderRecoveryState::Recovered => Completeness::Complete,
        }
    }

    /// What this replica tells the controller about its log, which decides whether stopped replicas are awaited.
    ///
    /// With `min.insync.replicas=1`, the topic accepts a single copy in order to stay available, so a mere crash is no
    /// reason to wait for stopped brokers. A known loss is, because those brokers would truncate the records that they
    /// still have.
    pub(super) fn sender_log(&self, state: &State) -> SenderLog {
        let log = self.log();
        match log.completeness() {
            _ if log.is_recovering() => SenderLog::InDoubt,
            Completeness::Lost => SenderLog::InDoubt,
            Completeness::Doubtful if state.min_insync_replicas > 1 => SenderLog::InDoubt,
            Completeness::Doubtful | Completeness::Unconfirmed => SenderLog::ProbablyComplete,
            Completeness::Complete => SenderLog::Complete,
        }
    }

    /// The same values as in its fetches, so that all replicas rank the logs alike. The exception is an epoch in which
    /// it has committed records alone. That only matters while it is the last member of the ISR, and so the candidate.
    fn own_log_end(&self) -> BTreeMap<BrokerId, LogEnd> {
        let log = self.log();
        let end = LogEnd { last_epoch: log.ranking_leader_epoch().unwrap_or(-1), end_offset: log.log_end_offset() };
        BTreeMap::from([(self.context.broker_id, end)])
    }

    /// Whether this replica stands for election. Only the controller knows whether it was among the last members of the ISR.
    fn stands(&self, state: &State) -> bool {
        matches!(state.role, Role::Follower { leader: PartitionImage::NO_LEADER, is_in_isr: false, .. })
            && state.min_insync_replicas > 1
            && self.context.comparison_timeout_ms != Some(0)
            && self.log().completeness() != Completeness::Lost
            && !self.log().is_recovering()
    }

    pub(super) fn stand_if_eligible(&self, state: &State) {
        if self.stands(state) {
            self.context.comparison_queue.push(self.id);
        }
    }

    /// Whether the controller has to be asked again.
    pub(crate) fn awaits_election(&self) -> bool {
        let state = self.read_state();
        matches!(state.role, Role::Candidate(_)) || self.stands(&state)
    }

    pub(super) fn become_candidate(&self, state: &mut State, image: &PartitionImage) -> RoleChange {
        let since = self.context.now_ms();
        let log_ends = self.own_log_end();
        let candidate = Candidate {
            image: image.clone(),
            since,
            log_ends,
            awaited: Vec::new(),
            logged: Vec::new(),
            approved_end_offset: None,
        };
        self.end_term(state, Role::Candidate(Box::new(candidate)));
        self.context.comparison_queue.push(self.id);
        RoleChange::Candidate
    }

    /// Changes what a candidate reports of its own log, which recovery has truncated or is about to.
    pub(super) fn report_own_end(&self, state: &mut State, end_offset: i64) {
        let Role::Candidate(candidate) = &mut state.role else { return };
        let last_epoch = self.log().leader_epoch_of(end_offset - 1).unwrap_or(-1);
        candidate.log_ends.insert(self.context.broker_id, LogEnd { last_epoch, end_offset });
        self.context.comparison_queue.push(self.id);
    }

    pub(crate) fn is_candidate(&self) -> bool {
        matches!(self.read_state().role, Role::Candidate(_))
    }

    /// Notes where a follower's log ends, if this replica is a candidate in the follower's epoch (-1 if it sends none).
    pub(crate) fn note_log_end(&self, follower: BrokerId, current_leader_epoch: i32, end: LogEnd) {
        if !self.is_candidate() {
            return;
        }
        let mut state = self.write_state();
        let Role::Candidate(candidate) = &mut state.role else { return };
        let leader_epoch = candidate.leader_epoch();
        // A follower that is still in an earlier epoch may yet fetch more from the previous leader.
        let is_final = current_leader_epoch == leader_epoch || current_leader_epoch < 0;
        let is_follower = follower != self.context.broker_id && candidate.image.replicas.contains(&follower);
        if is_final && is_follower && candidate.log_ends.insert(follower, end) != Some(end) {
            self.context.comparison_queue.push(self.id);
        }
    }

    /// What to ask the controller. None unless this replica is a candidate that needs a comparison, or stands for election.
    pub(crate) fn comparison(&self) -> Option<Comparison> {
        let state = self.read_state();
        let (leader_epoch, partition_epoch, waited_ms, log_ends) = match &state.role {
            Role::Candidate(candidate) if !self.log().is_recovering() || self.needs_comparison(&candidate.image) => {
                let PartitionImage { leader_epoch, partition_epoch, .. } = candidate.image;
                (leader_epoch, partition_epoch, self.context.now_ms() - candidate.since, candidate.log_ends.clone())
            }
            Role::Follower { leader_epoch, .. } if self.stands(&state) => (*leader_epoch, -1, 0, self.own_log_end()),
            _ => return None,
        };
        Some(Comparison {
            at: self.id,
            leader_epoch,
            partition_epoch,
            waited_ms,
            timeout_ms: self.context.comparison_timeout_ms.unwrap_or(NO_TIMEOUT_MS),
            sender_log: self.sender_log(&state),
            log_ends,
        })
    }

    /// Acts on the controller's answer to a comparison.
    pub(crate) fn take_verdict(&self, comparison: &Comparison, verdict: Verdict) {
        let mut state = self.write_state();
        let Role::Candidate(candidate) = &mut state.role else { return };
        let own_id = &self.context.broker_id;
        if candidate.leader_epoch() != comparison.leader_epoch
            || candidate.log_ends.get(own_id) != comparison.log_ends.get(own_id)
        {
            return;
        }
        candidate.approved_end_offset = None;
        match verdict {
            Verdict::Changed => {}
            Verdict::WaitFor(awaited) => {
                // Running brokers report within moments.
                if awaited != candidate.logged && comparison.waited_ms >= ACTIVE_REPLICA_WAIT_MS {
                    candidate.logged.clone_from(&awaited);
                    let left_ms = (comparison.timeout_ms - comparison.waited_ms).max(0);
                    warn!(
                        partition = self.name(),
                        brokers = ?awaited,
                        unclean_election_in_ms = (comparison.timeout_ms != NO_TIMEOUT_MS).then_some(left_ms),
                        "this replica may have lost records, so the partition waits for brokers that may have more. \
                         See \"A partition waits for a broker\" in docs/troubleshooting.md"
                    );
                }
                candidate.awaited = awaited;
            }
            Verdict::Lead if self.log().is_recovering() => {
                candidate.awaited.clear();
                candidate.approved_end_offset = comparison.log_ends.get(own_id).map(|end| end.end_offset);
            }
            Verdict::Lead => {
                let image = candidate.image.clone();
                self.become_leader(&mut state, &image);
                self.finish_role_change(state);
            }
        }
    }

    pub(super) fn log_end_of_wait(&self, state: &State, image: &PartitionImage) {
        let Role::Candidate(candidate) = &state.role else { return };
        if image.leader_recovery_state != candidate.image.leader_recovery_state
            && image.leader_recovery_state == LeaderRecoveryState::Recovering
        {
            warn!(
                partition = self.name(),
                leader = image.leader,
                log_ends = ?candidate.log_ends,
                brokers = ?candidate.awaited,
                "an unclean election has ended the wait for these brokers. If only they have some records, those are lost"
            );
        } else if image.leader != self.context.broker_id && candidate.log_ends.contains_key(&image.leader) {
            info!(
                partition = self.name(),
                leader = image.leader,
                log_ends = ?candidate.log_ends,
                "the comparison of logs has ended, and another replica leads"
            );
        }
    }

    /// The brokers that this partition waits for. None unless this replica is a candidate.
    pub(crate) fn awaited_brokers(&self) -> Option<Vec<BrokerId>> {
        let Role::Candidate(candidate) = &self.read_state().role else { return None };
        Some(candidate.awaited.clone())
    }
}
