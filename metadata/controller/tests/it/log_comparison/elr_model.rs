//! Explores every short history of a partition with eligible leader replicas, whose brokers stop, crash and return. One of them
//! loses the end of its log. Every change of the metadata is a real decision of the controller.
//!
//! A leader that serves must have every committed record, and so must each eligible leader replica that can be elected. If all brokers run, the
//! partition must have a leader.

use std::collections::BTreeSet;

use kedge_controller::{
    brokers::{self, HeartbeatRequest},
    isr::{AlterPartitionChange, AlterPartitionRequest, AlterPartitionTopic, TopicReference, alter_partition},
    liveness::Liveness,
    log_comparison::{Comparison, NO_TIMEOUT_MS, SenderLog, Verdict, Waits},
};
use kedge_metadata_state::{
    BrokerId, Image, MonotonicTime,
    image::{LeaderRecoveryState, PartitionImage},
};

use super::{A_WHILE_MS, Case};
use crate::cluster::{Cluster, SESSION_MS};

const REPLICAS: [BrokerId; 3] = [0, 1, 2];

#[derive(Clone, Copy, PartialEq)]
enum Flaw {
    /// A broker that has crashed registers as if it had been shut down cleanly.
    CrashIsHidden,
    /// The last known leader serves without a comparison, as in Apache Kafka.
    NoComparison,
    /// The leader commits records below the minimum.
    CommitsAlone,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Replicas {
    /// Each record is the leader epoch in which it was written.
    logs: [Vec<i32>; 3],
    committed: Vec<i32>,
    /// Whether each has crashed, until it has led or caught up.
    is_in_doubt: [bool; 3],
    is_serving: bool,
    records_left: usize,
    stops_left: usize,
    has_lost: bool,
}

#[derive(Clone, Debug)]
struct State {
    replicas: Replicas,
    image: Image,
}

struct Model {
    case: Case,
    flaw: Option<Flaw>,
}

impl State {
    fn partition(&self) -> &PartitionImage {
        &self.image.topics.get("t").unwrap().partitions[&0]
    }

    fn log(&self, replica: BrokerId) -> &Vec<i32> {
        &self.replicas.logs[replica as usize]
    }

    fn running(&self) -> Vec<BrokerId> {
        REPLICAS.into_iter().filter(|replica| self.image.cluster.is_active(*replica)).collect()
    }

    fn with(&self, change: impl FnOnce(&mut Replicas)) -> State {
        let mut next = self.clone();
        change(&mut next.replicas);
        next
    }

    fn serve(&self) -> State {
        self.with(|it| (it.is_serving, it.is_in_doubt[self.partition().leader as usize]) = (true, false))
    }

    fn is_safe(&self) -> bool {
        let PartitionImage { leader, elr, leader_recovery_state, .. } = self.partition();
        let has_all = |replica: &BrokerId| self.log(*replica).starts_with(&self.replicas.committed);
        // A candidate that stops before its comparison. Its next registration removes it.
        let will_be_removed = |id: &BrokerId| self.replicas.is_in_doubt[*id as usize] && !self.running().contains(id);
        elr.iter().all(|replica| has_all(replica) || will_be_removed(replica))
            && (!self.replicas.is_serving || has_all(leader))
            && *leader_recovery_state == LeaderRecoveryState::Recovered
            && (*leader >= 0 || self.running().len() < REPLICAS.len())
    }
}

impl Model {
    fn decide<T>(&mut self, state: &State, decide: impl FnOnce(&mut Case) -> T) -> (State, T) {
        let cluster = &mut self.case.cluster;
        cluster.liveness = Liveness::activate(&state.image, SESSION_MS, MonotonicTime::from_ms(0), 0);
        cluster.image = state.image.clone();
        let result = decide(&mut self.case);
        let mut next = State { image: self.case.cluster.image.clone(), replicas: state.replicas.clone() };
        next.replicas.is_serving &= next.partition().leader_epoch == state.partition().leader_epoch;
        (next, result)
    }

    fn with_isr(&mut self, state: &State, isr: BTreeSet<BrokerId>) -> State {
        let PartitionImage { leader, leader_epoch, partition_epoch, leader_recovery_state, .. } = *state.partition();
        let new_isr = isr.into_iter().map(|member| (member, -1)).collect();
        let change =
            AlterPartitionChange { partition_id: 0, leader_epoch, new_isr, leader_recovery_state, partition_epoch };
        let topic = AlterPartitionTopic { topic: TopicReference::Name("t".to_owned()), partitions: vec![change] };
        let alter = |case: &mut Case| {
            let broker_epoch = case.cluster.broker_epoch(leader);
            let request = AlterPartitionRequest { broker_id: leader, broker_epoch, topics: vec![topic] };
            case.cluster.quietly(|context, _| alter_partition(context, &request)).response.unwrap()[0].result.clone()
        };
        let (next, result) = self.decide(state, alter);
        result.unwrap();
        next
    }

    /// What a serving leader and its followers can do.
    fn replicate(&mut self, state: &State) -> Vec<State> {
        let PartitionImage { leader, leader_epoch, ref isr, .. } = *state.partition();
        let (log, mut next) = (state.log(leader), Vec::new());
        if state.replicas.records_left > 0 {
            next.push(state.with(|it| {
                it.records_left -= 1;
                it.logs[leader as usize].push(leader_epoch);
            }));
        }
        if (isr.len() > 1 || self.flaw == Some(Flaw::CommitsAlone))
            && isr.iter().all(|member| state.log(*member) == log)
        {
            next.push(state.with(|it| it.committed.clone_from(log)));
        }
        for follower in state.running().into_iter().filter(|replica| *replica != leader) {
            let fetched =
                state.with(|it| (it.logs[follower as usize], it.is_in_doubt[follower as usize]) = (log.clone(), false));
            let mut members = BTreeSet::from_iter(isr.iter().copied());
            if members.remove(&follower) {
                next.push(self.with_isr(state, members));
            } else {
                members.insert(follower);
                next.push(self.with_isr(&fetched, members));
            }
            next.push(fetched);
        }
        next
    }

    /// A running broker is fenced. A stopped one returns, perhaps after a crash, and perhaps without its records.
    fn stop_or_return(&mut self, state: &State, replica: BrokerId) -> Vec<State> {
        if state.running().contains(&replica) {
            let fence = |case: &mut Case| {
                let request = HeartbeatRequest { want_fence: true, ..case.cluster.heartbeat_request(replica) };
                case.cluster.quietly(|context, liveness| brokers::heartbeat(context, liveness, &request));
            };
            let may_stop = state.replicas.stops_left > 0;
            return Vec::from_iter(may_stop.then(|| self.decide(&state.with(|it| it.stops_left -= 1), fence).0));
        }
        let crashed = state.with(|it| it.is_in_doubt[replica as usize] = true);
        let emptied = crashed.with(|it| (it.logs[replica as usize], it.has_lost) = (Vec::new(), true));
        let may_lose = !state.replicas.has_lost && !state.log(replica).is_empty();
        let hides_crash = self.flaw == Some(Flaw::CrashIsHidden);
        let start = |state: State| {
            let is_clean = !state.replicas.is_in_doubt[replica as usize] || hides_crash;
            self.decide(&state, |case| case.cluster.restart_kedge(replica, is_clean)).0
        };
        [state.clone(), crashed].into_iter().chain(may_lose.then_some(emptied)).map(start).collect()
    }

    fn comparison(case: &Case, state: &State, sender: BrokerId, reporters: &[BrokerId]) -> Comparison {
        let end = |id: &BrokerId| (*id, state.log(*id).last().copied().unwrap_or(-1), state.log(*id).len() as i64);
        let is_in_doubt = state.replicas.is_in_doubt[sender as usize];
        let sender_log = if is_in_doubt { SenderLog::InDoubt } else { SenderLog::Complete };
        let reports = Vec::from_iter(reporters.iter().map(end));
        Comparison { sender_log, timeout_ms: NO_TIMEOUT_MS, ..case.comparison(A_WHILE_MS, &reports) }
    }

    /// What can happen while nobody serves: a replica stands for election, or the elected one compares the logs.
    fn elect(&mut self, state: &State) -> Vec<State> {
        let (leader, running) = (state.partition().leader, state.running());
        if leader >= 0 && (!state.replicas.is_in_doubt[leader as usize] || self.flaw == Some(Flaw::NoComparison)) {
            return vec![state.serve()];
        }
        let requests: Vec<(BrokerId, Vec<BrokerId>)> = match leader {
            PartitionImage::NO_LEADER => running.iter().map(|replica| (*replica, Vec::new())).collect(),
            _ => running
                .iter()
                .map(|other| vec![leader, *other])
                .chain([running.clone()])
                .map(|it| (leader, it))
                .collect(),
        };
        let send = |(sender, reporters): (BrokerId, Vec<BrokerId>)| match self
            .decide(state, |case| case.send(sender, Model::comparison(case, state, sender, &reporters)))
        {
            (next, Verdict::Lead) => next.serve(),
            (next, verdict) => {
                assert!(
                    reporters.len() < REPLICAS.len() || verdict == Verdict::Changed,
                    "all have reported: {state:?}"
                );
                next
            }
        };
        requests.into_iter().map(send).collect()
    }
}

/// Returns the number of states, or an unsafe one.
fn explore(records: usize, stops: usize, flaw: Option<Flaw>) -> Result<usize, Box<State>> {
    let mut cluster = Cluster::with_elr(REPLICAS, 2);
    cluster.create("t", &[&REPLICAS]);
    let replicas = Replicas { records_left: records, stops_left: stops, ..Replicas::default() };
    let mut open = vec![State { replicas, image: cluster.image.clone() }.serve()];
    let mut model = Model { case: Case { cluster, waits: Waits::default() }, flaw };
    let mut seen = BTreeSet::new();
    while let Some(state) = open.pop() {
        let partition = state.partition();
        let lists = [&partition.isr, &partition.elr, &partition.last_known_elr, &state.running()].map(Vec::clone);
        let derived = (partition.last_full_isr(), partition.eligible_replicas());
        // Only the order of the epochs matters, so the present one is needed only while it may get a record.
        let epoch = (state.replicas.records_left > 0).then_some(partition.leader_epoch);
        if !seen.insert((state.replicas.clone(), partition.leader, epoch, lists, derived)) {
            continue;
        }
        if !state.is_safe() {
            return Err(Box::new(state));
        }
        open.extend(if state.replicas.is_serving { model.replicate(&state) } else { model.elect(&state) });
        REPLICAS.into_iter().for_each(|replica| open.extend(model.stop_or_return(&state, replica)));
    }
    Ok(seen.len())
}

#[test]
fn no_history_loses_a_committed_record_or_leaves_the_partition_without_a_leader() {
    let is_long = std::env::var_os("KEDGE_LONG").is_some_and(|value| !value.is_empty());
    let states = if is_long { explore(2, 4, None) } else { explore(1, 2, None) }.unwrap();
    println!("{states} states");
    assert!(states > 1_000, "{states} states");
}

#[test]
fn each_planted_flaw_loses_a_record() {
    for flaw in [Flaw::CrashIsHidden, Flaw::NoComparison, Flaw::CommitsAlone] {
        let state = explore(1, 2, Some(flaw)).unwrap_err();
        assert!(!state.replicas.committed.is_empty());
    }
}
