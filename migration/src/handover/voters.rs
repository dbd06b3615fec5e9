//! What `kedge handover release`, `start` and `take` would do, given what each voter says about itself. Pure.
//!
//! These checks give the operator an early and clear refusal. The voters check again whatever safety depends on.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::BrokerId;
use kedge_metadata_store::handover::{VOTERS_MIN, VoterMode, VoterStatus, plan_take};
use serde::{Deserialize, Serialize};

use crate::{codes, node_api::ProblemView, readiness::Problem};

/// What a Kedge voter reports.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoterFacts {
    /// The voter that answered.
    pub node_id: BrokerId,
    /// Its cluster.
    pub cluster_id: String,
    /// The addresses of the voters that it knows.
    pub voters: BTreeMap<BrokerId, String>,
    /// Its part in the quorum.
    pub status: VoterStatus,
    /// The controllers that have registered as Apache Kafka 4, which they do once they have started.
    pub apache_4_controllers: BTreeSet<BrokerId>,
    /// The problems in its metadata that block a handover.
    pub blocking_problems: Vec<ProblemView>,
}

/// A command for one voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum VoterCommand {
    /// For a follower: leave openraft, so that Apache Kafka can start on its directory.
    Release,
    /// For the leader: seal the log, and let an Apache Kafka voter become the leader.
    Start,
    /// For a passive voter: convert its log and run openraft.
    Take {
        /// The same for all voters of one `take`.
        generation: i32,
    },
}

/// What runs at a voter's address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Voter {
    /// This version of Kedge.
    Kedge(VoterStatus),
    /// Apache Kafka.
    ApacheKafka {
        /// It has the pre-vote of Kafka 4. Without that, its epoch keeps rising while Kedge's voters refuse their votes.
        is_version_4: bool,
        /// It leads the quorum.
        is_leader: bool,
    },
    /// Nothing that can be asked, and why.
    Silent(String),
}

/// The voters of one quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voters(pub BTreeMap<BrokerId, Voter>);

/// Who leads the quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Leader {
    /// A Kedge voter.
    Kedge(BrokerId),
    /// An Apache Kafka voter.
    ApacheKafka(BrokerId),
}

/// What a command has to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Plan {
    /// Its goal is already reached. The text says so.
    Nothing(String),
    /// Send this command to these voters.
    Send {
        /// The command.
        command: VoterCommand,
        /// The voters.
        to: Vec<BrokerId>,
    },
}

fn is_passive(status: &VoterStatus) -> bool {
    matches!(status.mode, VoterMode::Passive { .. })
}

impl Voters {
    fn kedge(&self) -> impl Iterator<Item = (BrokerId, &VoterStatus)> {
        self.0.iter().filter_map(|(id, voter)| match voter {
            Voter::Kedge(status) => Some((*id, status)),
            _ => None,
        })
    }

    fn majority(&self) -> usize {
        self.0.len() / 2 + 1
    }

    /// The voter that says that it leads.
    ///
    /// A Kedge leader comes before an Apache Kafka one, because after a `take` the former leader resigns only later.
    pub fn leader(&self) -> Option<Leader> {
        let kedge = self.latest_kedge_leader().map(Leader::Kedge);
        let apache = self.0.iter().find(|(_, voter)| matches!(voter, Voter::ApacheKafka { is_leader: true, .. }));
        kedge.or(apache.map(|(id, _)| Leader::ApacheKafka(*id)))
    }

    /// A deposed leader may not have noticed yet, so several Kedge voters can say that they lead. An epoch has at most
    /// one leader, and the highest epoch is the latest.
    fn latest_kedge_leader(&self) -> Option<BrokerId> {
        let leading = self.kedge().filter(|(id, status)| !is_passive(status) && status.leader_id == Some(*id));
        leading.max_by_key(|(_, status)| status.epoch).map(|(id, _)| id)
    }

    fn check_size(&self) -> Result<(), Problem> {
        if self.0.len() < VOTERS_MIN {
            return Err(Problem::new(codes::HANDOVER_SMALL_QUORUM, [format!("the quorum has {}", self.0.len())]));
        }
        Ok(())
    }

    fn check_all_answer(&self) -> Result<(), Problem> {
        let silent = self.0.iter().filter_map(|(id, voter)| match voter {
            Voter::Silent(reason) => Some((*id, reason.clone())),
            _ => None,
        });
        super::voter_problems(&silent.collect()).map_or(Ok(()), Err)
    }

    fn check_no_apache_kafka_3(&self) -> Result<(), Problem> {
        let old = self.0.iter().filter(|(_, voter)| matches!(voter, Voter::ApacheKafka { is_version_4: false, .. }));
        let problem = Problem::new(codes::HANDOVER_OLD_VOTERS, old.map(|(id, _)| format!("controller {id}")));
        if problem.count == 0 { Ok(()) } else { Err(problem) }
    }

    /// Plans the release of one voter.
    ///
    /// # Errors
    /// What blocks it.
    pub fn release(&self, voter_id: BrokerId) -> Result<Plan, Problem> {
        self.check_size()?;
        let refuse = |why: &str| Problem::new(codes::HANDOVER_NOT_RELEASED, [format!("controller {voter_id} {why}")]);
        let leader = self.leader();
        let status = match self.0.get(&voter_id) {
            None => return Err(refuse("is not a voter of this quorum")),
            Some(Voter::Silent(reason)) => return Err(refuse(&format!("does not answer ({reason})"))),
            Some(Voter::ApacheKafka { .. }) => {
                return Ok(Plan::Nothing(format!("controller {voter_id} already runs Apache Kafka")));
            }
            Some(Voter::Kedge(status)) => status,
        };
        // Under a Kedge leader, a passive voter that is not released is about to rejoin.
        if let VoterMode::Passive { is_released, .. } = status.mode
            && (is_released || matches!(leader, Some(Leader::ApacheKafka(_))))
        {
            return Ok(Plan::Nothing(format!("Apache Kafka can already replace controller {voter_id}")));
        }
        self.check_all_answer()?;
        let Some(Leader::Kedge(leader_id)) = leader else { return Err(no_kedge_leader()) };
        let follows = |status: &VoterStatus| !is_passive(status) && !status.is_newcomer && status.leader_id.is_some();
        let remaining = self.kedge().filter(|(id, status)| *id != voter_id && follows(status)).count();
        if leader_id == voter_id {
            Err(refuse("is the leader"))
        } else if !follows(status) {
            Err(refuse("has not caught up with the leader"))
        } else if remaining < self.majority() {
            Err(refuse(&format!("is needed: Kedge must keep {} of the {} voters", self.majority(), self.0.len())))
        } else {
            Ok(Plan::Send { command: VoterCommand::Release, to: vec![voter_id] })
        }
    }

    /// Plans the change of the leader from Kedge to Apache Kafka.
    ///
    /// # Errors
    /// What blocks it.
    pub fn start(&self) -> Result<Plan, Problem> {
        self.check_size()?;
        let leader_id = match self.leader() {
            Some(Leader::ApacheKafka(id)) => {
                return Ok(Plan::Nothing(format!("controller {id} runs Apache Kafka and is already the leader")));
            }
            Some(Leader::Kedge(id)) => id,
            None => return Err(no_kedge_leader()),
        };
        self.check_all_answer()?;
        self.check_no_apache_kafka_3()?;
        if self.kedge().count() == self.0.len() {
            return Err(Problem::new(codes::HANDOVER_NO_SUCCESSOR, ["every voter runs Kedge".to_owned()]));
        }
        Ok(Plan::Send { command: VoterCommand::Start, to: vec![leader_id] })
    }

    /// Plans the change of the leader from Apache Kafka to Kedge.
    ///
    /// # Errors
    /// What blocks it.
    pub fn take(&self) -> Result<Plan, Problem> {
        let leader = self.leader();
        if let Some(Leader::Kedge(id)) = leader {
            return Ok(Plan::Nothing(format!("controller {id} runs Kedge and is already the leader")));
        }
        self.check_no_apache_kafka_3()?;
        // A passive voter names the leader once it has applied the leader's first record.
        let lags = |status: &VoterStatus| leader.is_some() && is_passive(status) && status.leader_id.is_none();
        let (ready, not_ready): (Vec<_>, Vec<_>) =
            self.kedge().partition(|(_, status)| status.is_ready_for_take() && !lags(status));
        let statuses: Vec<VoterStatus> = ready.iter().map(|(_, status)| **status).collect();
        let generation = plan_take(&statuses, self.0.len()).map_err(|count| {
            let reasons = not_ready.iter().map(|(id, status)| match is_passive(status) || status.is_newcomer {
                true => format!("controller {id} has not caught up"),
                false => format!("controller {id} is not passive"),
            });
            Problem::new(codes::HANDOVER_NO_MAJORITY, [count.to_string()].into_iter().chain(reasons))
        })?;
        let command = VoterCommand::Take { generation };
        Ok(Plan::Send { command, to: ready.into_iter().map(|(id, _)| id).collect() })
    }
}

fn no_kedge_leader() -> Problem {
    Problem::new(codes::HANDOVER_NO_KEDGE_LEADER, ["the quorum".to_owned()])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One letter for each voter: the Kedge **l**eader, a **f**ollower, a **n**ewcomer, a **r**eleased or **p**assive voter, a passive
    /// voter that is **b**ehind, **a**pache Kafka 4 or its leader **A**, Apache Kafka **3**, or **s**ilent.
    fn voters(letters: &str) -> Voters {
        let leader_id = letters.find(['l', 'A']).map(|index| index as BrokerId);
        let follower = VoterStatus {
            mode: VoterMode::Openraft { generation: 0 },
            epoch: 7,
            leader_id,
            last_epoch: 7,
            log_end_offset: 100,
            is_newcomer: false,
        };
        let passive =
            |is_released| VoterStatus { mode: VoterMode::Passive { sealed_generation: None, is_released }, ..follower };
        let voter = |letter| match letter {
            'l' | 'f' => Voter::Kedge(follower),
            'n' => Voter::Kedge(VoterStatus { is_newcomer: true, ..follower }),
            'r' | 'p' => Voter::Kedge(passive(letter == 'r')),
            'b' => Voter::Kedge(VoterStatus { leader_id: None, ..passive(false) }),
            's' => Voter::Silent("connection refused".to_owned()),
            _ => Voter::ApacheKafka { is_version_4: letter != '3', is_leader: letter == 'A' },
        };
        Voters((0..).zip(letters.chars().map(voter)).collect())
    }

    fn outcome(plan: Result<Plan, Problem>) -> String {
        match plan {
            Ok(Plan::Nothing(_)) => "nothing".to_owned(),
            Ok(Plan::Send { to, .. }) => format!("{to:?}"),
            Err(problem) => problem.code.to_string(),
        }
    }

    #[test]
    fn only_a_follower_is_released_and_kedge_keeps_a_majority() {
        for (letters, expected) in [
            ("flf", "[0]"),
            ("flffa", "[0]"),
            ("rlf", "nothing"),
            ("alf", "nothing"),
            ("ppA", "nothing"),
            ("plf", "KM819"),
            ("lff", "KM819"),
            ("nlf", "KM819"),
            ("fla", "KM819"),
            ("fln", "KM819"),
            ("flfra", "KM819"),
            ("fls", "KM802"),
            ("fff", "KM820"),
            ("fl", "KM818"),
        ] {
            assert_eq!(outcome(voters(letters).release(0)), expected, "{letters}");
        }
    }

    #[test]
    fn a_voter_that_was_stopped_without_a_release_has_to_run_kedge_again() {
        let problem = voters("slf").release(0).unwrap_err();
        assert!(ProblemView::from(&problem).fix.starts_with("If the voter is stopped, start Kedge"), "{problem}");
    }

    #[test]
    fn the_start_needs_an_apache_kafka_4_voter() {
        let cases = [
            ("fla", "[1]"),
            ("ppA", "nothing"),
            ("flr", "KM821"),
            ("fl3", "KM822"),
            ("flfsa", "KM802"),
            ("ppa", "KM820"),
        ];
        for (letters, expected) in cases {
            assert_eq!(outcome(voters(letters).start()), expected, "{letters}");
        }
    }

    #[test]
    fn a_take_needs_a_majority_of_passive_voters() {
        for (letters, expected) in [
            ("ppA", "[0, 1]"),
            ("bbs", "[0, 1]"),
            ("bb", "[0, 1]"),
            ("pppbA", "[0, 1, 2]"),
            ("fla", "nothing"),
            ("paA", "KM823"),
            ("pbA", "KM823"),
            ("pfs", "KM823"),
            ("pp3", "KM822"),
        ] {
            assert_eq!(outcome(voters(letters).take()), expected, "{letters}");
        }
    }
}
