//! The rules by which a voter changes between openraft and Kafka's Raft protocol, and why a handover is safe. Pure.
//!
//! ```text
//!       release · the seal · a leader that it yields to · a take that it gives up
//! openraft ─────────────────────────────────────────────────▶ passive ◀──▶ Apache Kafka on the same directory
//!          ◀─────────────────────────────────────────────────
//!            take, with its log · rejoin, without its log
//! ```
//!
//! A *passive* voter votes and fetches in Kafka's protocol, and leads only to pass its log on. Its directory is that of an Apache Kafka
//! voter, so the operator can swap the two programs. To hand the quorum over, one follower is *released* into passive mode and replaced.
//! The leader then commits a *seal*, after which its log takes no more records, and the other voters become passive. For the opposite
//! direction, a majority of passive voters converts its logs in a *take*, and the remaining voters *rejoin*. `kedge_raft` carries the rules
//! out, and `docs/decisions/handover.md` has the reasons for this design.
//!
//! # What it guarantees
//!
//! Across both protocols, an epoch has at most one leader, and that leader has every change that is committed in an earlier epoch. This
//! holds for any order of the operator's commands, with any crashes and delays. No timeout matters for it.
//!
//! # Why that holds
//!
//! Both protocols are Raft on the same voters, and a Raft term is the same number as a leader epoch. A voter takes part in only one
//! of them at a time. Every election and every commit needs a majority of all voters, so any two of them have a voter in common, whichever
//! protocols they use. Raft's argument therefore carries over if that voter keeps three promises across each change of its mode.
//!
//! *It does not vote twice in an epoch.* When it leaves openraft, it either knows the leader of its epoch, and grants no more votes in it,
//! or it moves to the next epoch ([`Election::after_openraft`]). When it enters openraft, its vote in the current epoch counts as used.
//!
//! *Its epoch never decreases*, so it never helps the leader of an earlier epoch to commit ([`epoch_after_take`]).
//!
//! *It keeps what it has acknowledged, and votes only for a log that has as much.* When it leaves openraft, it appends the entries that it
//! has not applied to its metadata log. In a take it converts its whole log, and gives each entry an ID that orders logs as
//! [`OffsetAndEpoch::election_order`] does. Only a rejoin gives a log up. The voter then counts as one that has lost its disk, and does not
//! vote until it has caught up. It rejoins only a leader that has committed an entry of its term, and so is known to have a majority
//! without it ([`VoterStatus::react_to`]).
//!
//! Kafka's protocol compares only batches, whereas openraft can commit the entries of an earlier term through a blank entry of its own. An
//! election in Kafka's protocol would not see that entry. A release and a seal therefore need a leader whose LeaderChange batch is
//! committed. A majority then has a batch of that leader's epoch, after everything that was committed earlier.
//!
//! # Voters that change
//!
//! In a dynamic quorum, either program can change the voters while it leads. Each changes one voter at a time, and only after it has
//! committed a batch of its own epoch and the VotersRecord of the previous change. A majority of the voters before a change and a majority
//! of those after it therefore have a voter in common, and the argument above holds for them.
//!
//! A take turns each VotersRecord into a membership entry, so the voter counts the same voters as before. A voter that leaves openraft
//! forgets a membership whose record it lacks, and counts the voters of its last record. If nothing has been committed since, these differ
//! from the committed ones by at most one. Otherwise a majority that includes one of them has the next record, and it cannot be elected.
//! A leader that is elected without that membership commits a batch on a majority of the earlier voters, in another protocol or
//! generation. After that, no voter that still counts the forgotten membership can get a majority.
//!
//! # Generations
//!
//! A take numbers the Raft log anew, so the same term and index can stand for different entries before and after it. A leader from one side
//! would take the log of a voter from the other for a prefix of its own. The *generation* tells the numberings apart: it is 0 in a quorum
//! that Kedge created, and otherwise an epoch above every batch that the take converted. openraft voters exchange entries and votes only
//! within one generation.
//!
//! # What it does not guarantee
//!
//! The quorum tolerates fewer failures than usual from the release until the seal, and from a take until the last voter has rejoined. The
//! argument assumes that Apache Kafka follows KIP-595, and starts only on the directory of a passive voter. `kedge_raft` enforces the
//! latter through the `quorum-state` file.
//!
//! The model check in `metadata/raft/tests/it/handover` explores these functions on three voters. It finds two leaders in one epoch with
//! either of the planted bugs `VoteIsForgottenInHandover` and `TakeTrustsItsPlan`, and equal log IDs for different entries if generations
//! may mix.

use kedge_metadata_state::{BrokerId, ErrorCode};
use serde::{Deserialize, Serialize};

use crate::{
    LeaderAndEpoch, OffsetAndEpoch,
    planted::{PlantedBug, has_bug},
};

/// With fewer voters, Kedge has no majority while one of them runs Apache Kafka.
pub const VOTERS_MIN: usize = 3;

/// What Kafka's `quorum-state` file stores.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Election {
    /// The highest epoch that the voter has heard of.
    pub epoch: i32,
    /// The leader of that epoch, if it is known.
    pub leader_id: Option<BrokerId>,
    /// The candidate that has this voter's vote in that epoch, while no leader is known.
    pub voted_id: Option<BrokerId>,
}

/// A Vote request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Candidacy {
    /// Who asks.
    pub candidate_id: BrokerId,
    /// The epoch that it wants to lead. In a pre-vote, its current epoch.
    pub epoch: i32,
    /// The end of its log.
    pub log_end: OffsetAndEpoch,
    /// It only asks whether it would win (KIP-996).
    pub is_pre_vote: bool,
}

/// The requests that voters send each other in Kafka's protocol, except for fetches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VoterRequest {
    /// Vote.
    Vote(Candidacy),
    /// BeginQuorumEpoch: this voter leads this epoch.
    BeginEpoch {
        /// The leader.
        leader_id: BrokerId,
        /// Its epoch.
        epoch: i32,
    },
    /// EndQuorumEpoch: this leader resigns.
    EndEpoch {
        /// The leader.
        leader_id: BrokerId,
        /// Its epoch.
        epoch: i32,
    },
}

/// The response to a [`VoterRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VoterResponse {
    /// The partition's error code.
    pub error: ErrorCode,
    /// The leader according to the voter that responds.
    pub leader: LeaderAndEpoch,
    /// Whether a Vote is granted.
    pub is_granted: bool,
}

impl Candidacy {
    /// Whether the candidate's log is behind a log with this end, whose voter must therefore refuse it.
    pub fn is_behind(&self, log_end: OffsetAndEpoch) -> bool {
        self.log_end.election_order() < log_end.election_order()
    }
}

impl VoterRequest {
    /// The sender and its epoch.
    pub fn sender(&self) -> (BrokerId, i32) {
        match *self {
            VoterRequest::Vote(Candidacy { candidate_id, epoch, .. }) => (candidate_id, epoch),
            VoterRequest::BeginEpoch { leader_id, epoch } | VoterRequest::EndEpoch { leader_id, epoch } => {
                (leader_id, epoch)
            }
        }
    }
}

impl Election {
    /// The state of a voter that leaves openraft in this term. `leader_id` is the term's leader, if the voter has accepted one.
    ///
    /// Without a leader it moves to the next epoch, in which it cannot have voted. openraft's stored vote cannot be handed on, because
    /// Kedge also stores votes that nobody asked for, to keep a voter from voting in a term.
    pub fn after_openraft(term: i32, leader_id: Option<BrokerId>) -> Election {
        let is_kept = leader_id.is_some() || has_bug(PlantedBug::VoteIsForgottenInHandover);
        Election { epoch: if is_kept { term } else { term.saturating_add(1) }, leader_id, voted_id: None }
    }

    /// Takes in what another voter knows.
    #[must_use]
    pub fn observe(self, heard: LeaderAndEpoch) -> Election {
        let names_leader = heard.leader_epoch == self.epoch && self.leader_id.is_none() && heard.leader_id.is_some();
        if heard.leader_epoch > self.epoch || names_leader {
            return Election { epoch: heard.leader_epoch, leader_id: heard.leader_id, voted_id: None };
        }
        self
    }

    /// The state of this voter as a candidate for the next epoch. None if there is no next epoch.
    pub fn stand(self, own_id: BrokerId) -> Option<Election> {
        Some(Election { epoch: self.epoch.checked_add(1)?, leader_id: None, voted_id: Some(own_id) })
    }

    /// Decides about a candidacy by Kafka's rules. The new state must be on disk before the response is sent.
    ///
    /// `log_end` is the end of this voter's log, or none if it may have lost records that it acknowledged. `hears_leader` says whether it
    /// has fetched from the leader of its epoch recently.
    pub fn vote(self, candidacy: Candidacy, log_end: Option<OffsetAndEpoch>, hears_leader: bool) -> (Election, bool) {
        let Candidacy { candidate_id, epoch, .. } = candidacy;
        let election = self.observe(LeaderAndEpoch { leader_id: None, leader_epoch: epoch });
        let is_up_to_date = log_end.is_some_and(|own| !candidacy.is_behind(own));
        if epoch < election.epoch || !is_up_to_date {
            return (election, false);
        }
        if candidacy.is_pre_vote {
            return (election, election.leader_id.is_none() || !hears_leader);
        }
        if election.leader_id.is_some() || election.voted_id.is_some_and(|voted_id| voted_id != candidate_id) {
            return (election, false);
        }
        (Election { voted_id: Some(candidate_id), ..election }, true)
    }
}

/// What decides whether a voter changes its mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum VoterMode {
    /// It runs openraft.
    Openraft {
        /// See the module.
        generation: i32,
    },
    /// It follows Kafka's protocol.
    Passive {
        /// A generation whose seal is known to be committed. Its leaders are obsolete.
        sealed_generation: Option<i32>,
        /// This process was released, so it stays passive until it is replaced or restarted.
        is_released: bool,
    },
}

/// One Kedge voter's view of itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct VoterStatus {
    /// Its mode.
    pub mode: VoterMode,
    /// Its epoch, or Raft term.
    pub epoch: i32,
    /// The leader that it follows, or itself.
    pub leader_id: Option<BrokerId>,
    /// The epoch of the last batch of a passive voter's log. Under openraft, the term of the last entry, or the current term if the voter
    /// has accepted its leader.
    pub last_epoch: i32,
    /// The end of its metadata log.
    pub log_end_offset: i64,
    /// It started without a log and has not caught up yet.
    pub is_newcomer: bool,
}

/// What a voter does when an openraft leader of another mode or generation sends it entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reaction {
    /// Nothing: that leader is obsolete, or this voter is released.
    Refuse,
    /// It becomes passive, so that its epoch stops rising, and keeps its log.
    BecomePassive,
    /// It makes the leader step down and be elected again above this epoch, which an obsolete leader cannot. If the voter rejoined with a
    /// higher epoch, it would depose the leader that it has to catch up with.
    ReportEpoch(i32),
    /// It sets its log aside, and joins that leader's generation as a newcomer.
    Rejoin,
}

impl VoterStatus {
    /// Whether an openraft voter becomes passive for the leader of this epoch, which uses Kafka's protocol or another generation. That
    /// leader was elected after everything in this voter's log was written, so it has all of it that is committed.
    pub fn yields_to(&self, epoch: i32) -> bool {
        matches!(self.mode, VoterMode::Openraft { generation } if epoch > self.last_epoch && epoch >= generation)
    }

    /// What it does about the openraft leader of this generation and term, once that leader has committed an entry of its term. Before
    /// that, a voter that has elected the leader may still leave, and then a `take` needs this voter with its log.
    pub fn react_to(&self, generation: i32, term: i32) -> Reaction {
        match self.mode {
            VoterMode::Openraft { generation: own } if own != generation && term > self.last_epoch => {
                if self.yields_to(term) { Reaction::BecomePassive } else { Reaction::ReportEpoch(own) }
            }
            VoterMode::Passive { sealed_generation, is_released: false }
                if sealed_generation != Some(generation) && term >= self.last_epoch =>
            {
                if term >= self.epoch {
                    Reaction::Rejoin
                } else {
                    Reaction::ReportEpoch(self.epoch)
                }
            }
            _ => Reaction::Refuse,
        }
    }

    /// Whether it can be part of the majority for a `take`: it is passive, or an earlier `take` converted it and no leader has
    /// written to it since.
    pub fn is_ready_for_take(&self) -> bool {
        !self.is_newcomer
            && match self.mode {
                VoterMode::Openraft { generation } => self.last_epoch < generation,
                VoterMode::Passive { .. } => true,
            }
    }

    /// Whether a `take` has converted it, and no leader has written to it since.
    pub fn is_converted(&self) -> bool {
        matches!(self.mode, VoterMode::Openraft { .. }) && self.is_ready_for_take()
    }

    /// Whether it converts its log for a `take` into this generation. A batch of that epoch or a later one may come from a leader of the
    /// same generation, and would get a log ID that the leader has given to another entry.
    pub fn accepts_take(&self, generation: i32) -> bool {
        let has_reached_it = matches!(self.mode, VoterMode::Openraft { generation: own } if own >= generation);
        self.is_ready_for_take() && !has_reached_it && self.last_epoch < generation
    }
}

/// The epoch of a voter that has converted its log into this generation. It grants no vote in that epoch. It may have elected an Apache
/// Kafka leader since the generation was chosen, so it never goes back to an earlier epoch.
pub fn epoch_after_take(epoch: i32, generation: i32) -> i32 {
    if has_bug(PlantedBug::TakeTrustsItsPlan) { generation } else { epoch.max(generation) }
}

/// Too few voters are ready for a `take`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{ready_count} of {voters_count} voters are ready, and {} are needed", voters_count / 2 + 1)]
pub struct NoMajority {
    ready_count: usize,
    voters_count: usize,
}

/// The generation for a `take` by these voters, which are ready for it.
///
/// # Errors
/// They are not a majority of the quorum's voters.
pub fn plan_take(ready: &[VoterStatus], voters_count: usize) -> Result<i32, NoMajority> {
    if ready.len() <= voters_count / 2 {
        return Err(NoMajority { ready_count: ready.len(), voters_count });
    }
    Ok(generation_for_take(ready))
}

/// The generation into which these voters convert their logs.
///
/// If some of them have converted already, the others join the highest such generation, so that voters which decide at different times end
/// up in the same one. That is not possible if any of the logs has a batch of that epoch or a later one (see
/// [`VoterStatus::accepts_take`]). A new generation is above the epoch of each of these voters, and so above every batch that they have.
fn generation_for_take(voters: &[VoterStatus]) -> i32 {
    let generations = voters.iter().filter_map(|voter| match voter.mode {
        VoterMode::Openraft { generation } => Some(generation),
        VoterMode::Passive { .. } => None,
    });
    let begun = generations.max().filter(|begun| voters.iter().all(|voter| voter.last_epoch < *begun));
    let begun = begun.filter(|_| !has_bug(PlantedBug::TakeIsNotJoined));
    begun.unwrap_or_else(|| voters.iter().map(|voter| voter.epoch).max().unwrap_or(0).saturating_add(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN_END: OffsetAndEpoch = OffsetAndEpoch { end_offset: 10, leader_epoch: 4 };

    fn candidacy(candidate_id: BrokerId, epoch: i32, is_pre_vote: bool) -> Candidacy {
        Candidacy { candidate_id, epoch, log_end: OWN_END, is_pre_vote }
    }

    #[test]
    fn one_candidate_gets_the_vote_of_an_epoch() {
        let follower = Election::after_openraft(4, Some(1));
        assert_eq!(follower.vote(candidacy(2, 4, false), Some(OWN_END), false), (follower, false));
        let (voted, is_granted) = follower.vote(candidacy(2, 5, false), Some(OWN_END), true);
        assert!(is_granted);
        assert_eq!(voted, Election { epoch: 5, leader_id: None, voted_id: Some(2) });
        assert_eq!(voted.vote(candidacy(2, 5, false), Some(OWN_END), false), (voted, true));
        assert_eq!(voted.vote(candidacy(3, 5, false), Some(OWN_END), false), (voted, false));
        assert_eq!(voted.vote(candidacy(3, 4, false), Some(OWN_END), false), (voted, false));
    }

    #[test]
    fn a_log_is_compared_by_epoch_and_then_by_offset() {
        for (end_offset, leader_epoch, expected) in [(10, 4, true), (9, 4, false), (99, 3, false), (1, 5, true)] {
            let log_end = OffsetAndEpoch { end_offset, leader_epoch };
            let asked = Candidacy { log_end, ..candidacy(2, 6, false) };
            assert_eq!(Election::default().vote(asked, Some(OWN_END), false).1, expected, "{log_end:?}");
        }
        assert!(!Election::default().vote(candidacy(2, 6, false), None, false).1, "a newcomer does not vote");
    }

    #[test]
    fn a_pre_vote_is_not_stored_and_is_refused_while_the_leader_is_heard() {
        let follower = Election::after_openraft(4, Some(1));
        assert_eq!(follower.vote(candidacy(2, 4, true), Some(OWN_END), true), (follower, false));
        assert_eq!(follower.vote(candidacy(2, 4, true), Some(OWN_END), false), (follower, true));
    }

    #[test]
    fn an_interrupted_take_keeps_its_generation_unless_a_log_has_passed_it() {
        let passive = |last_epoch| VoterStatus {
            mode: VoterMode::Passive { sealed_generation: None, is_released: false },
            epoch: last_epoch,
            leader_id: None,
            last_epoch,
            log_end_offset: 10,
            is_newcomer: false,
        };
        assert_eq!(generation_for_take(&[passive(4), passive(3)]), 5);
        let converted = VoterStatus { mode: VoterMode::Openraft { generation: 5 }, epoch: 9, ..passive(4) };
        assert_eq!(generation_for_take(&[converted, passive(4)]), 5);
        assert_eq!(generation_for_take(&[converted, passive(6)]), 10);
        assert!(converted.accepts_take(10) && !converted.accepts_take(5) && !passive(6).accepts_take(5));
    }
}
