//! When passive voters take the quorum back without an operator, because no Apache Kafka voter leads it. Pure.
//!
//! A voter that has been without a leader for too long asks the others for a [`Report`]. If [`decide`] finds a majority in the same
//! position, the voter converts its own log, exactly as it would for `kedge handover take`. No voter tells another to convert. Each one
//! decides for itself, and the later ones adopt the generation of the first.
//!
//! # Why it is safe
//!
//! Safety depends neither on the timeout nor on the reports, which may be out of date when the voter acts. A conversion is safe at any
//! moment, by the argument in [`crate::handover`]: the voter keeps its epoch and its log, and from then on votes and acknowledges only in
//! its new generation.
//!
//! The hard case is an Apache Kafka leader that was only frozen or cut off. A Kedge leader needs the votes of a majority that has
//! converted. Those voters no longer fetch from the old leader, so whatever it commits, one of them had acknowledged before. That voter
//! refuses every candidate that lacks it. When the old leader returns, it truncates its uncommitted records and follows. This needs the
//! voter to stop fetching *before* it converts. One that still acknowledged records afterwards could complete a majority in both protocols.
//!
//! The timeout and the reports protect availability. They keep a voter from leaving a quorum that works, and they bring the voters into one
//! generation. A voter that nobody follows gives up, so that it can elect Apache Kafka again. One report does protect data: a voter with
//! another metadata log stops the take, because the quorum may have been recovered, and the old voters must not start a second one.
//!
//! The model check in `kedge_raft` lets any voter convert at any moment, into any generation that it accepts. It finds two quorums if a
//! converted voter keeps fetching, and voters in different generations with the planted bug `TakeIsNotJoined`.

use std::{collections::BTreeMap, fmt};

use kedge_metadata_state::{BrokerId, MetadataLogId};
use serde::{Deserialize, Serialize};

use crate::handover::{NoMajority, VoterMode, VoterStatus, plan_take};

/// What a Kedge voter tells another that has no leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// Its part in the quorum.
    pub status: VoterStatus,
    /// It has been without a leader for the whole timeout.
    pub is_overdue: bool,
    /// It has seen a leader disappear, or has waited far longer. After a restart of all nodes, a JVM may simply be slow to start.
    pub has_lost_leader: bool,
    /// The ID of its metadata log, if it knows one.
    pub log_id: Option<MetadataLogId>,
}

/// Why a voter does not count towards the majority.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotCounted {
    /// It is down, frozen or cut off.
    #[error("does not answer")]
    Silent,
    /// It may still be elected.
    #[error("runs Apache Kafka")]
    ApacheKafka,
    /// It has no pre-vote, and would depose every Kedge leader when it returns. `kedge handover take` refuses that too.
    #[error("has registered as Apache Kafka 3")]
    ApacheKafka3,
    /// Kedge 0.2.0 does not know the request.
    #[error("refuses the request (it may run Kedge 0.2.0, which needs kedge handover take)")]
    Refuses,
    /// It may have lost records that it acknowledged.
    #[error("started without a log and has not caught up")]
    Newcomer,
    /// A Kedge leader has written to its Raft log.
    #[error("is not passive")]
    NotPassive,
    /// The quorum may work, and only the voter that asks is cut off.
    #[error("has a leader, or had one recently")]
    HadLeader,
}

/// What a voter does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// It converts its log.
    Convert {
        /// The same for all voters of one take.
        generation: i32,
    },
    /// It has converted its log, but no majority has followed. It becomes passive again, because Apache Kafka may need its vote.
    GiveUp,
    /// The take does not depend on this voter.
    Nothing,
}

/// Why a voter does not take the quorum back.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Wait {
    /// Too few voters count.
    #[error("{count}{}", Reasons(.not_counted))]
    NoMajority {
        /// How many do.
        count: NoMajority,
        /// The others.
        not_counted: BTreeMap<BrokerId, NotCounted>,
    },
    /// The quorum was recovered or formatted again, so only an operator can tell which log is the right one.
    #[error("controller {0} has another metadata log")]
    OtherLog(BrokerId),
    /// See [`NotCounted::ApacheKafka3`].
    #[error("controller {0} runs Apache Kafka 3, which cannot follow a Kedge leader")]
    ApacheKafka3(BrokerId),
    /// All voters that count have started since there last was a leader.
    #[error("no running voter has seen a leader yet, and Apache Kafka may still be starting")]
    Starting,
}

struct Reasons<'a>(&'a BTreeMap<BrokerId, NotCounted>);

impl fmt::Display for Reasons<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(id, reason)| write!(formatter, "; controller {id} {reason}"))
    }
}

/// Whether a voter's timeout runs: it has no leader, and cannot become the active controller without a take. A temporary leader does not
/// stop the timeout, because it commits nothing.
pub fn lacks_leader(status: &VoterStatus) -> bool {
    status.leader_id.is_none() && (matches!(status.mode, VoterMode::Passive { .. }) || status.is_converted())
}

impl Report {
    fn count(&self) -> Result<VoterStatus, NotCounted> {
        let status = self.status;
        match status.mode {
            _ if status.is_newcomer => Err(NotCounted::Newcomer),
            _ if !status.is_ready_for_take() => Err(NotCounted::NotPassive),
            VoterMode::Passive { .. } if status.leader_id.is_some() || !self.is_overdue => Err(NotCounted::HadLeader),
            // A voter that has converted its log needs no timeout, even after a restart.
            VoterMode::Passive { .. } | VoterMode::Openraft { .. } => Ok(status),
        }
    }

    /// A voter may not have applied the ID of its log yet, unless the log was recovered: such a log begins with a snapshot.
    fn has_other_log(&self, other: &Report) -> bool {
        match (&self.log_id, &other.log_id) {
            (Some(own), Some(other)) => own != other,
            (Some(id), None) | (None, Some(id)) => {
                id.recovery().is_some() && !self.status.is_newcomer && !other.status.is_newcomer
            }
            (None, None) => false,
        }
    }
}

/// What the overdue voter `own_id` does now. `reports` has an entry for every voter of the quorum, including this one.
///
/// A controller that does not know itself to be a voter (`is_voter`) takes part too, because it may have been added in a record that it
/// lacks. It only joins a take that a voter has begun. Alone, it would move to an epoch that no leader has, and could not raise the quorum's.
///
/// # Errors
/// What the voter waits for.
pub fn decide(
    own_id: BrokerId,
    is_voter: bool,
    reports: &BTreeMap<BrokerId, Result<Report, NotCounted>>,
) -> Result<Action, Wait> {
    let Some(Ok(own)) = reports.get(&own_id) else { return Ok(Action::Nothing) };
    let mut ready = Vec::new();
    let mut not_counted = BTreeMap::new();
    for (id, report) in reports {
        if report.as_ref().is_ok_and(|report| own.has_other_log(report)) {
            return Err(Wait::OtherLog(*id));
        }
        match report.as_ref().map_err(|reason| *reason).and_then(Report::count) {
            Ok(status) => ready.push(status),
            Err(NotCounted::ApacheKafka3) => return Err(Wait::ApacheKafka3(*id)),
            Err(reason) => drop(not_counted.insert(*id, reason)),
        }
    }
    let has = |reason| not_counted.values().any(|it| *it == reason);
    // A voter that is not passive may just have been elected with this voter's vote.
    let gives_up = own.status.is_converted() && has(NotCounted::ApacheKafka) && !has(NotCounted::NotPassive);
    let is_failure = reports.values().flatten().any(|report| report.has_lost_leader || report.status.is_converted());
    let is_begun = reports.iter().any(|(id, it)| *id != own_id && it.as_ref().is_ok_and(|it| it.status.is_converted()));
    match plan_take(&ready, reports.len()) {
        Ok(_) if !is_failure => Err(Wait::Starting),
        Ok(generation) if (is_voter || is_begun) && own.count().is_ok() && own.status.accepts_take(generation) => {
            Ok(Action::Convert { generation })
        }
        Ok(_) => Ok(Action::Nothing),
        Err(_) if gives_up => Ok(Action::GiveUp),
        Err(count) => Err(Wait::NoMajority { count, not_counted }),
    }
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{Recovery, Uuid};

    use super::*;

    /// One letter for each voter, of which the first decides: an overdue **p**assive voter, one that has lost its leader **j**ust now,
    /// one that **f**ollows, a **n**ewcomer, a voter that is **c**onverted and has restarted, one that runs **o**penraft, one with a
    /// **r**ecovered log, one that knows no ID (**u**), one that has had no leader since it **b**egan, **a**pache Kafka,
    /// Apache Kafka **3**, Kedge 0.**2**.0, or **s**ilent.
    fn outcome(letters: &str) -> String {
        outcome_of(true, letters)
    }

    fn outcome_of(is_voter: bool, letters: &str) -> String {
        let id = MetadataLogId::new(1, Uuid::ZERO);
        let recovery = Recovery { recovered_offset: 10, start_offset: 20, without_brokers: [].into() };
        let status = VoterStatus {
            mode: VoterMode::Passive { sealed_generation: Some(0), is_released: false },
            epoch: 7,
            leader_id: None,
            last_epoch: 7,
            log_end_offset: 100,
            is_newcomer: false,
        };
        let passive = Report { status, is_overdue: true, has_lost_leader: true, log_id: Some(id.clone()) };
        let with = |status| Report { status, ..passive.clone() };
        let in_generation = |generation| with(VoterStatus { mode: VoterMode::Openraft { generation }, ..status });
        let report = |letter| match letter {
            'p' => Ok(passive.clone()),
            'j' => Ok(Report { is_overdue: false, ..passive.clone() }),
            'f' => Ok(with(VoterStatus { leader_id: Some(2), ..status })),
            'n' => Ok(with(VoterStatus { is_newcomer: true, ..status })),
            'c' => Ok(Report { is_overdue: false, ..in_generation(12) }),
            'o' => Ok(in_generation(0)),
            'r' => Ok(Report {
                log_id: Some(MetadataLogId::recovered(2, Uuid::ZERO, Some(&id), &recovery)),
                ..in_generation(0)
            }),
            'u' => Ok(Report { log_id: None, ..passive.clone() }),
            'b' => Ok(Report { has_lost_leader: false, ..passive.clone() }),
            'a' => Err(NotCounted::ApacheKafka),
            '3' => Err(NotCounted::ApacheKafka3),
            '2' => Err(NotCounted::Refuses),
            _ => Err(NotCounted::Silent),
        };
        match decide(0, is_voter, &(0..).zip(letters.chars().map(report)).collect()) {
            Ok(action) => format!("{action:?}"),
            Err(wait) => wait.to_string(),
        }
    }

    #[test]
    fn a_majority_without_a_leader_converts_into_one_generation() {
        for letters in ["pps", "ppa", "pp2", "ppf", "pus", "ups", "pppas"] {
            assert_eq!(outcome(letters), "Convert { generation: 8 }", "{letters}");
        }
        assert_eq!(outcome("pcs"), "Convert { generation: 12 }");
        for letters in ["cps", "cpa", "fpp", "jpp", "npp"] {
            assert_eq!(outcome(letters), "Nothing", "{letters}");
        }
    }

    #[test]
    fn an_observer_only_joins_a_take() {
        assert_eq!(outcome_of(false, "pps"), "Nothing");
        assert_eq!(outcome_of(false, "pcs"), "Convert { generation: 12 }");
    }

    #[test]
    fn a_minority_waits_and_names_the_others() {
        let count = "1 of 3 voters are ready, and 2 are needed";
        assert_eq!(outcome("pas"), format!("{count}; controller 1 runs Apache Kafka; controller 2 does not answer"));
        for letters in ["pjs", "pfa", "pns", "pos", "p2s"] {
            assert!(outcome(letters).starts_with(count), "{letters}");
        }
        assert!(outcome("ppaas").starts_with("2 of 5 voters are ready, and 3 are needed"));
    }

    #[test]
    fn a_majority_waits_for_a_slow_start_and_for_apache_kafka_3() {
        assert!(outcome("bbs").contains("may still be starting") && outcome("bps").starts_with("Convert"));
        assert!(outcome("pp3").starts_with("controller 2 runs Apache Kafka 3"));
    }

    #[test]
    fn a_converted_voter_gives_up_only_for_apache_kafka() {
        for (letters, gives_up) in [("csa", true), ("cfa", true), ("ccass", true), ("css", false), ("coa", false)] {
            assert_eq!(outcome(letters) == "GiveUp", gives_up, "{letters}");
        }
    }

    #[test]
    fn the_voters_of_a_log_that_was_replaced_do_not_take_the_quorum() {
        for letters in ["ppr", "uur"] {
            assert_eq!(outcome(letters), "controller 2 has another metadata log", "{letters}");
        }
    }
}
