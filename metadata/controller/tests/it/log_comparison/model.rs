//! Explores every short history of a partition with three replicas, of which one loses the end of its log. The controller's
//! decisions and the replay of ISR changes are the real ones. A leader that serves must have every committed record.
//!
//! The leader can also stop, after which a former member of the ISR stands for election. With `min.insync.replicas=1`, a leader
//! also commits records alone, and is killed while it is alone instead of losing any.

use std::collections::BTreeSet;

use kedge_controller::log_comparison::{Comparison, SenderLog, Verdict, Waits};
use kedge_metadata_state::{BrokerId, image::PartitionImage, records::PartitionChangeRecord};

use super::{A_WHILE_MS, Case, Report};
use crate::cluster::Cluster;

const REPLICAS: [BrokerId; 3] = [0, 1, 2];
const RECORDS_MAX: usize = 2;
/// Enough for a replica to be elected again after another has written in between.
const ELECTIONS_MAX: usize = 2;

#[derive(Clone, Copy, PartialEq)]
enum Flaw {
    NoComparison,
    NoPreviousIsr,
    /// A replica that stands for election calls its log complete whatever has happened to it, and does not compare.
    FalseConfirmation,
    /// A leader does not remember across a restart in which epoch it has committed records alone.
    NoLoneCommit,
}

/// Each record is the leader epoch in which it was written.
type Log = Vec<i32>;

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Replicas {
    logs: [Log; 3],
    /// An epoch in which the replica led and wrote nothing. Its fetches name that epoch until it truncates or restarts.
    empty_epochs: [Option<i32>; 3],
    /// The empty epoch and the log end with which the replica last committed records alone. No restart removes it.
    lone_commits: [Option<(i32, usize)>; 3],
    may_commit_alone: bool,
    committed: Log,
    is_serving: bool,
    records: usize,
    elections: usize,
    has_lost: bool,
    /// The replica that has lost records, until it has caught up.
    incomplete: Option<BrokerId>,
}

#[derive(Clone, Debug)]
struct State {
    replicas: Replicas,
    partition: PartitionImage,
}

impl State {
    fn log(&self, replica: BrokerId) -> &Log {
        &self.replicas.logs[replica as usize]
    }

    fn with(&self, change: impl FnOnce(&mut Replicas)) -> State {
        let mut next = self.clone();
        change(&mut next.replicas);
        next
    }

    fn with_record(mut self, record: &PartitionChangeRecord) -> State {
        self.partition = self.partition.merge(record).unwrap();
        self
    }

    fn with_isr(&self, mut isr: Vec<BrokerId>) -> State {
        isr.sort_unstable();
        self.clone().with_record(&PartitionChangeRecord { isr: Some(isr), ..Default::default() })
    }

    fn elect(&self, leader: BrokerId) -> State {
        self.with(|it| it.is_serving = false).with_record(&PartitionChangeRecord { leader, ..Default::default() })
    }

    fn serve(&self) -> State {
        let leader = self.partition.leader;
        self.with(|it| {
            it.is_serving = true;
            it.empty_epochs[leader as usize] = Some(self.partition.leader_epoch);
            it.incomplete.take_if(|replica| *replica == leader);
        })
    }

    /// What the leader and its followers can do.
    fn replicate(&self) -> Vec<State> {
        let leader = self.partition.leader;
        let log = self.log(leader);
        let common = |replica: BrokerId| log.iter().zip(self.log(replica)).take_while(|(a, b)| a == b).count();
        let mut next = Vec::new();
        if self.replicas.records < RECORDS_MAX {
            next.push(self.with(|it| {
                it.records += 1;
                it.logs[leader as usize].push(self.partition.leader_epoch);
                it.empty_epochs[leader as usize] = None;
            }));
        }
        let high_watermark = self.partition.isr.iter().map(|member| common(*member)).min().unwrap();
        let is_alone = self.partition.isr.len() == 1;
        if (!is_alone || self.replicas.may_commit_alone) && high_watermark > self.replicas.committed.len() {
            next.push(self.with(|it| {
                it.committed = log[..high_watermark].to_vec();
                if is_alone && log.last() != Some(&self.partition.leader_epoch) {
                    it.lone_commits[leader as usize] = Some((self.partition.leader_epoch, log.len()));
                }
            }));
        }
        for follower in REPLICAS.into_iter().filter(|replica| *replica != leader) {
            let is_prefix = common(follower) == self.log(follower).len();
            let fetched = &log[..log.len().min(common(follower) + usize::from(is_prefix))];
            next.push(self.with(|it| {
                it.logs[follower as usize] = fetched.to_vec();
                it.empty_epochs[follower as usize] = None;
                it.incomplete.take_if(|replica| *replica == follower && fetched == log);
            }));
            if self.log(follower) == log && !self.partition.isr.contains(&follower) {
                next.push(self.with_isr([&self.partition.isr[..], &[follower]].concat()));
            }
        }
        next
    }

    /// What can happen at any time. The replica that loses records stays in the ISR, as if the controller had not noticed.
    fn fail(&self) -> Vec<State> {
        let (leader, isr) = (self.partition.leader, &self.partition.isr);
        let mut next = Vec::new();
        for member in isr.iter().copied().filter(|member| *member != leader) {
            next.push(self.with_isr(isr.iter().copied().filter(|other| *other != member).collect()));
            if self.replicas.elections < ELECTIONS_MAX {
                next.push(self.with(|it| it.elections += 1).elect(member));
            }
        }
        if self.replicas.may_commit_alone && isr.len() == 1 && !self.replicas.has_lost {
            next.push(self.with(|it| it.has_lost = true).elect(leader));
        }
        for victim in REPLICAS.into_iter().filter(|_| !self.replicas.has_lost && !self.replicas.may_commit_alone) {
            for kept in 0..self.log(victim).len() {
                let lost = self.with(|it| {
                    it.logs[victim as usize].truncate(kept);
                    it.empty_epochs[victim as usize] = None;
                    it.has_lost = true;
                    it.incomplete = Some(victim);
                });
                next.push(if victim == leader { lost.elect(leader) } else { lost });
            }
        }
        next
    }

    /// The last member of the ISR stops, and another replica stands for election. One that has lost nothing may have crashed.
    fn stand(&self, case: &mut Case, flaw: Option<Flaw>) -> Vec<State> {
        let mut next = Vec::new();
        if self.partition.isr.len() > 1 || self.replicas.elections >= ELECTIONS_MAX {
            return next;
        }
        let leaderless = self.with(|it| it.elections += 1).elect(PartitionImage::NO_LEADER);
        for replica in REPLICAS.into_iter().filter(|replica| *replica != self.partition.leader) {
            let is_confirmed = self.replicas.incomplete != Some(replica) || flaw == Some(Flaw::FalseConfirmation);
            for sender_log in [SenderLog::InDoubt].into_iter().chain(is_confirmed.then_some(SenderLog::Complete)) {
                case.cluster.set_partition("t", 0, |partition| *partition = leaderless.partition.clone());
                case.send(replica, Comparison { sender_log, ..case.comparison(0, &[]) });
                let elected = State { partition: case.cluster.partition("t", 0).clone(), ..leaderless.clone() };
                if elected.partition.leader == replica {
                    next.push(if sender_log == SenderLog::Complete { elected.serve() } else { elected });
                }
            }
        }
        next
    }

    /// Every set of reports that the leader can get.
    fn reports(&self, flaw: Option<Flaw>) -> Vec<Vec<Report>> {
        let last_epoch = |replica: BrokerId| self.log(replica).last().copied().unwrap_or(-1);
        let report = |replica: BrokerId, epoch: i32| (replica, epoch, self.log(replica).len() as i64);
        let leader = self.partition.leader;
        let lone_commit = self.replicas.lone_commits[leader as usize]
            .filter(|(_, end)| *end == self.log(leader).len() && flaw != Some(Flaw::NoLoneCommit));
        let mut sets = vec![vec![report(leader, last_epoch(leader).max(lone_commit.map_or(-1, |(epoch, _)| epoch)))]];
        for follower in REPLICAS.into_iter().filter(|replica| *replica != leader) {
            let epochs = [Some(last_epoch(follower)), self.replicas.empty_epochs[follower as usize]];
            for set in sets.clone() {
                sets.extend(epochs.iter().flatten().map(|epoch| [&set[..], &[report(follower, *epoch)]].concat()));
            }
        }
        sets
    }

    /// What an elected replica can do. One that has lost nothing compares too, if it has crashed.
    fn begin_to_lead(&self, case: &mut Case, flaw: Option<Flaw>) -> Vec<State> {
        let leader = self.partition.leader;
        let mut next = Vec::new();
        if self.replicas.incomplete != Some(leader) || flaw == Some(Flaw::NoComparison) {
            next.push(self.serve());
        }
        // A replica compares only after a restart, which ends the reports of its empty epoch.
        let restarted = self.with(|it| it.empty_epochs[leader as usize] = None);
        for reports in self.reports(flaw) {
            case.cluster.set_partition("t", 0, |partition| {
                *partition = self.partition.clone();
                if flaw == Some(Flaw::NoPreviousIsr) {
                    partition.previous_isr = Default::default();
                }
            });
            match case.send(leader, case.comparison(A_WHILE_MS, &reports)) {
                Verdict::Lead => next.push(restarted.serve()),
                Verdict::Changed => {
                    next.push(State { partition: case.cluster.partition("t", 0).clone(), ..restarted.clone() })
                }
                Verdict::WaitFor(_) => assert!(reports.len() < REPLICAS.len(), "all have reported: {self:?}"),
            }
        }
        next
    }
}

/// Returns the number of states, or one in which the leader lacks a committed record. It ends only if elections do.
fn explore(min_insync_replicas: usize, flaw: Option<Flaw>) -> Result<usize, Box<State>> {
    let mut cluster = Cluster::kraft_with(REPLICAS);
    cluster.create("t", &[&REPLICAS]);
    let replicas = Replicas { may_commit_alone: min_insync_replicas == 1, ..Replicas::default() };
    let first = State { replicas, partition: cluster.partition("t", 0).clone() };
    let mut case = Case { cluster, waits: Waits::default() };
    case.set_minimum(&min_insync_replicas.to_string());
    let mut seen = BTreeSet::new();
    let mut open = vec![first.serve()];
    while let Some(state) = open.pop() {
        let partition = &state.partition;
        let key = (
            partition.leader,
            partition.leader_epoch,
            partition.isr.clone(),
            (partition.last_full_isr(), partition.eligible_replicas()),
        );
        if !seen.insert((state.replicas.clone(), key)) {
            continue;
        }
        assert!(partition.leader_epoch < 12, "the elections do not end: {state:?}");
        if !state.replicas.is_serving {
            open.extend(state.begin_to_lead(&mut case, flaw));
        } else if state.log(partition.leader).starts_with(&state.replicas.committed) {
            open.extend(state.replicate());
        } else {
            return Err(Box::new(state));
        }
        open.extend(state.fail());
        open.extend(state.stand(&mut case, flaw));
    }
    Ok(seen.len())
}

#[test]
fn no_history_loses_a_committed_record() {
    let states = explore(2, None).unwrap();
    println!("{states} states");
    assert!(states > 10_000, "{states} states");
}

#[test]
fn a_leader_that_does_not_compare_loses_one() {
    explore(2, Some(Flaw::NoComparison)).unwrap_err();
}

/// A leader can commit a record of an earlier epoch, while a replica outside the ISR has a record of a later one.
#[test]
fn a_comparison_without_the_previous_isr_loses_one() {
    explore(2, Some(Flaw::NoPreviousIsr)).unwrap_err();
}

#[test]
fn a_former_member_that_leads_with_a_log_in_doubt_loses_one() {
    explore(2, Some(Flaw::FalseConfirmation)).unwrap_err();
}

#[test]
fn with_a_minimum_of_one_no_crash_loses_a_committed_record() {
    let states = explore(1, None).unwrap();
    assert!(states > 1_000, "{states} states");
}

#[test]
fn a_leader_that_forgets_that_it_has_committed_alone_loses_one() {
    explore(1, Some(Flaw::NoLoneCommit)).unwrap_err();
}
