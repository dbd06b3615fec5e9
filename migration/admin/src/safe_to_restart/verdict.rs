//! Decides whether a node can be restarted. Pure.

use std::collections::{BTreeMap, BTreeSet};

use kedge_health::quorum::majority;
use kedge_metadata_state::BrokerId;
use kedge_report::view::{self, thousands};
use serde::Serialize;

use crate::voter::error::IdentifyError;

/// What the cluster reported about the node.
#[derive(Clone, Debug)]
pub struct Facts {
    pub node_id: BrokerId,
    /// None if the node is not a broker.
    pub broker: Option<Broker>,
    pub quorum: Quorum,
}

#[derive(Clone, Debug)]
pub struct Broker {
    /// At least one broker lists it as alive.
    pub is_alive: bool,
    /// The partitions of which it has a replica.
    pub partitions: Vec<Partition>,
    /// The other replicas' brokers that are listed as alive but did not answer, each with the error.
    pub silent: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Partition {
    pub topic: String,
    pub partition: i32,
    pub replicas: Vec<BrokerId>,
    /// The replicas that answer, have all committed records, and are in the ISR according to all that answer.
    pub in_sync: Vec<BrokerId>,
    /// The highest value that any replica's broker reports.
    pub min_insync_replicas: usize,
}

#[derive(Clone, Debug)]
pub enum Quorum {
    /// The brokers are in ZooKeeper mode, and know of no quorum.
    None,
    /// No leader answers, for this reason.
    Leaderless(String),
    /// It has a leader, and the node is not a voter.
    OfOtherNodes,
    /// The node is a voter. `programs` is None if no handover can be in progress.
    Voters { all: BTreeSet<BrokerId>, caught_up: BTreeSet<BrokerId>, programs: Option<Programs> },
}

/// What a voter runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    /// Kedge, with its own Raft protocol.
    Kedge,
    /// Kedge, released or passive. It votes in Apache Kafka's protocol, and never becomes the active controller.
    PassiveKedge,
    ApacheKafka,
}

/// What the voters that are in sync run.
#[derive(Clone, Debug)]
pub struct Programs {
    pub leader: Program,
    /// An error says why the voter could not be asked.
    pub voters: BTreeMap<BrokerId, Result<Program, IdentifyError>>,
}

impl Programs {
    /// Why this voter does not count towards the leader's majority.
    fn exclusion(&self, id: BrokerId) -> Option<String> {
        let why = match (self.leader, self.voters.get(&id)?) {
            (_, Err(why)) => format!("it could not be asked what it runs ({why})"),
            (Program::Kedge, Ok(Program::ApacheKafka)) => "it runs Apache Kafka, and the leader runs Kedge".to_owned(),
            (Program::Kedge, Ok(Program::PassiveKedge)) => "it is released or passive".to_owned(),
            (Program::ApacheKafka, Ok(Program::Kedge)) => "it is not passive, and Apache Kafka leads".to_owned(),
            _ => return None,
        };
        Some(format!("Voter {id} does not count: {why}."))
    }

    fn can_lead(&self, id: BrokerId) -> bool {
        matches!(self.voters.get(&id), Some(Ok(Program::Kedge | Program::ApacheKafka)))
    }
}

/// The result, as `--json` prints it.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Verdict {
    schema_version: u32,
    pub node_id: BrokerId,
    pub is_safe: bool,
    /// A partition or the quorum is too small for any restart to be safe.
    pub needs_accept_downtime: bool,
    /// Why it is safe, or why not.
    pub reasons: Vec<String>,
    pub unsafe_partitions: Vec<Partition>,
}

/// The members of a partition or of the quorum.
struct Group {
    size: usize,
    /// How many it needs in order to accept writes.
    minimum: usize,
    /// How many besides the node are in sync.
    remaining: usize,
}

impl Group {
    fn is_too_small(&self) -> bool {
        self.size <= self.minimum
    }

    fn allows_restart(&self, accept_downtime: bool) -> bool {
        self.remaining >= self.minimum || (accept_downtime && self.is_too_small() && self.remaining + 1 == self.size)
    }
}

impl Facts {
    /// None if the cluster does not know the node.
    pub fn verdict(&self, accept_downtime: bool) -> Option<Verdict> {
        if self.broker.is_none() && matches!(self.quorum, Quorum::None | Quorum::OfOtherNodes) {
            return None;
        }
        let mut verdict = Verdict { schema_version: 1, node_id: self.node_id, is_safe: true, ..Verdict::default() };
        if let Some(broker) = &self.broker {
            self.check_partitions(broker, accept_downtime, &mut verdict);
        }
        self.check_quorum(accept_downtime, &mut verdict);
        Some(verdict)
    }

    /// What a node that has restarted still lacks.
    pub fn reason_not_in_sync(&self, is_broker: bool) -> Option<String> {
        let partitions = match &self.broker {
            Some(broker) if broker.is_alive => broker.partitions.as_slice(),
            _ if is_broker => return Some("it has not registered yet".to_owned()),
            _ => &[],
        };
        let lagging: Vec<&Partition> = partitions.iter().filter(|it| !it.in_sync.contains(&self.node_id)).collect();
        if let Some(Partition { topic, partition, .. }) = lagging.first() {
            let counts = format!("{} of its {}", thousands(lagging.len()), thousands(partitions.len()));
            return Some(format!("{counts} replicas are not in sync, such as {topic}-{partition}"));
        }
        match &self.quorum {
            Quorum::None => None,
            Quorum::Voters { caught_up, .. } if caught_up.contains(&self.node_id) => None,
            Quorum::Leaderless(why) => Some(format!("the quorum has no leader that answers: {why}")),
            Quorum::Voters { .. } | Quorum::OfOtherNodes => Some("it has not caught up with the quorum".to_owned()),
        }
    }

    fn check_partitions(&self, broker: &Broker, accept_downtime: bool, verdict: &mut Verdict) {
        if !broker.is_alive {
            verdict.reasons.push("The broker is not running, so no partition depends on it.".to_owned());
            return;
        }
        let mut unavailable = 0;
        for partition in &broker.partitions {
            let group = Group {
                size: partition.replicas.len(),
                minimum: partition.min_insync_replicas.max(1),
                remaining: partition.in_sync.iter().filter(|id| **id != self.node_id).count(),
            };
            unavailable += usize::from(group.is_too_small());
            if !group.allows_restart(accept_downtime) {
                verdict.needs_accept_downtime |= group.is_too_small() && !accept_downtime;
                verdict.unsafe_partitions.push(partition.clone());
            }
        }
        let total = thousands(broker.partitions.len());
        let below = "fewer in-sync replicas than min.insync.replicas";
        verdict.reasons.push(match (verdict.unsafe_partitions.len(), unavailable) {
            (0, 0) => format!("None of its {total} partitions would have {below}."),
            (0, count) => format!("The downtime of {} of its {total} partitions was accepted.", thousands(count)),
            (count, _) => format!("{} of its {total} partitions would have {below}.", thousands(count)),
        });
        verdict.reasons.extend(broker.silent.iter().cloned());
        verdict.is_safe &= verdict.unsafe_partitions.is_empty();
    }

    fn check_quorum(&self, accept_downtime: bool, verdict: &mut Verdict) {
        match &self.quorum {
            Quorum::None | Quorum::OfOtherNodes => {}
            // Nothing would elect new leaders for a broker's partitions either.
            Quorum::Leaderless(why) => {
                verdict.is_safe = false;
                verdict.reasons.push(format!("The quorum has no leader that answers: {why}"));
            }
            Quorum::Voters { all, caught_up, programs } => {
                let exclusion = |id: BrokerId| programs.as_ref()?.exclusion(id);
                let others = caught_up.iter().copied().filter(|id| *id != self.node_id);
                let counted: Vec<BrokerId> = others.clone().filter(|id| exclusion(*id).is_none()).collect();
                let remaining = counted.len();
                let group = Group { size: all.len(), minimum: majority(all.len()), remaining };
                verdict.is_safe &= group.allows_restart(accept_downtime);
                verdict.needs_accept_downtime |= group.is_too_small() && !accept_downtime;
                let accepted = if group.is_too_small() && accept_downtime { " Its downtime was accepted." } else { "" };
                verdict.reasons.push(format!(
                    "{remaining} of {} would stay in sync, and the quorum needs {}.{accepted}",
                    view::counted(group.size, "voters"),
                    group.minimum
                ));
                verdict.reasons.extend(others.filter_map(exclusion));
                if remaining > 0 && programs.as_ref().is_some_and(|it| !counted.iter().any(|id| it.can_lead(*id))) {
                    verdict.is_safe = false;
                    verdict.reasons.push(
                        "They are all passive Kedge voters, which cannot become the active controller. Replace one of \
                         them with Apache Kafka first, or run kedge handover take."
                            .to_owned(),
                    );
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn broker_1(replicas: &[BrokerId], in_sync: &[BrokerId], minimum: usize) -> Facts {
        let partition = Partition {
            topic: "t".to_owned(),
            partition: 0,
            replicas: replicas.to_vec(),
            in_sync: in_sync.to_vec(),
            min_insync_replicas: minimum,
        };
        let broker = Broker { is_alive: true, partitions: vec![partition], silent: Vec::new() };
        Facts { node_id: 1, broker: Some(broker), quorum: Quorum::None }
    }

    /// Without and with --accept-downtime.
    fn is_safe(facts: &Facts) -> [bool; 2] {
        [false, true].map(|accept_downtime| facts.verdict(accept_downtime).unwrap().is_safe)
    }

    #[test]
    fn the_other_in_sync_replicas_must_reach_the_minimum() {
        assert_eq!(is_safe(&broker_1(&[1, 2, 3], &[1, 2, 3], 2)), [true, true]);
        assert_eq!(is_safe(&broker_1(&[1, 2, 3], &[2, 3], 2)), [true, true]);
        assert_eq!(is_safe(&broker_1(&[1, 2, 3], &[1, 2], 2)), [false, false]);
        assert_eq!(is_safe(&broker_1(&[1, 2, 3], &[2], 2)), [false, false], "it is the replica that is catching up");
        assert_eq!(is_safe(&broker_1(&[1, 2], &[1], 1)), [false, false]);
    }

    #[test]
    fn downtime_is_accepted_only_where_it_cannot_be_avoided() {
        assert_eq!(is_safe(&broker_1(&[1], &[1], 1)), [false, true]);
        assert_eq!(is_safe(&broker_1(&[1, 2], &[1, 2], 2)), [false, true]);
        assert_eq!(is_safe(&broker_1(&[1, 2], &[1], 2)), [false, false]);
        assert!(broker_1(&[1], &[1], 1).verdict(false).unwrap().needs_accept_downtime);
        assert!(!broker_1(&[1, 2, 3], &[1], 2).verdict(false).unwrap().needs_accept_downtime);
    }

    #[test]
    fn a_broker_that_is_down_can_be_restarted_unless_the_quorum_has_no_leader() {
        let mut facts = broker_1(&[1, 2, 3], &[2], 2);
        facts.broker.as_mut().unwrap().is_alive = false;
        assert_eq!(is_safe(&facts), [true, true]);
        facts.quorum = Quorum::Leaderless(String::new());
        assert_eq!(is_safe(&facts), [false, false]);
    }

    #[test]
    fn the_other_voters_must_be_a_majority() {
        let voter_1 = |all: &[BrokerId], caught_up: &[BrokerId]| {
            let [all, caught_up] = [all, caught_up].map(|ids| ids.iter().copied().collect());
            is_safe(&Facts { node_id: 1, broker: None, quorum: Quorum::Voters { all, caught_up, programs: None } })
        };
        assert_eq!(voter_1(&[1, 2, 3], &[1, 2, 3]), [true, true]);
        assert_eq!(voter_1(&[1, 2, 3], &[2, 3]), [true, true]);
        assert_eq!(voter_1(&[1, 2, 3], &[1, 2]), [false, false]);
        assert_eq!(voter_1(&[1, 2, 3, 4], &[1, 2, 3]), [false, false]);
        assert_eq!(voter_1(&[1], &[1]), [false, true]);
    }

    /// One letter for each voter, the leader first: **k**edge, **p**assive Kedge, **a**pache Kafka, or **u**nknown.
    #[test]
    fn during_a_handover_the_other_voters_must_be_able_to_keep_or_elect_a_leader() {
        let safe_voters = |letters: &str| {
            let program = |letter| match letter {
                'k' => Ok(Program::Kedge),
                'p' => Ok(Program::PassiveKedge),
                'a' => Ok(Program::ApacheKafka),
                _ => Err(IdentifyError::NoAnswer("connection refused".to_owned())),
            };
            let voters: BTreeMap<BrokerId, _> = (0..).zip(letters.chars().map(program)).collect();
            let all: BTreeSet<BrokerId> = voters.keys().copied().collect();
            let programs = Some(Programs { leader: voters[&0].clone().unwrap(), voters });
            let quorum = Quorum::Voters { all: all.clone(), caught_up: all.clone(), programs };
            let facts = |node_id| Facts { node_id, broker: None, quorum: quorum.clone() };
            all.into_iter().filter(|id| is_safe(&facts(*id)) != [false, false]).collect::<Vec<_>>()
        };
        assert_eq!(safe_voters("kkk"), [0, 1, 2]);
        assert_eq!(safe_voters("kkp"), [2]);
        assert_eq!(safe_voters("kka"), [2]);
        assert_eq!(safe_voters("kku"), [2]);
        assert_eq!(safe_voters("kkkka"), [0, 1, 2, 3, 4]);
        assert_eq!(safe_voters("app"), [1, 2]);
        assert_eq!(safe_voters("aap"), [0, 1, 2]);
    }

    #[test]
    fn an_unknown_node_has_no_verdict() {
        assert!(Facts { node_id: 9, broker: None, quorum: Quorum::OfOtherNodes }.verdict(true).is_none());
    }
}
