//! Visits every state that three voters can reach within a bound on the epoch. The rules for votes in Kafka's protocol and for changes
//! of mode are the real ones. openraft and Apache Kafka are reduced to Raft's own rules, with one request and its response as a step.
//!
//! The operator may swap the program of a passive voter at any time, so each passive voter can act as Kedge and as Apache Kafka. A leader
//! leads until it hears of a higher epoch, so obsolete leaders keep acting.
//!
//! The model has no clock, so a timeout may expire while Apache Kafka leads. It is explored once for each way in which a take comes about
//! ([`Takes`]). In every state, the rule for taking the quorum back must also bring any two ready voters into one generation.

use std::collections::HashSet;

use kedge_metadata_store::{
    LeaderAndEpoch, OffsetAndEpoch,
    handover::{Candidacy, Election, Reaction, VoterMode, VoterStatus, epoch_after_take, plan_take},
    planted::{PlantedBug, with_bug},
    take_back::{self, Action, NotCounted, Report},
};

const VOTERS: usize = 3;

/// What a leader can write, each at most once and in this order. Only a batch is part of the metadata log.
#[derive(Clone, Copy)]
enum Kind {
    Blank,
    Batch,
    Seal,
}

/// A log, as a set of entries. It has three bits for each epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Log(u32);

impl Log {
    const BATCHES: u32 = 0o22222222;
    const SEALS: u32 = 0o44444444;

    fn with(self, epoch: i32, kind: Kind) -> Log {
        Log(self.0 | 1 << (epoch * 3 + kind as i32))
    }

    fn has(self, epoch: i32, kind: Kind) -> bool {
        self.with(epoch, kind) == self
    }

    fn is_sealed(self) -> bool {
        self.0 & Log::SEALS != 0
    }

    /// The metadata log. No batch is written after a seal, because it would be refused.
    fn batches(self) -> Log {
        Log(self.0 & Log::BATCHES)
    }

    fn end(self) -> OffsetAndEpoch {
        OffsetAndEpoch { end_offset: self.0.count_ones().into(), leader_epoch: (self.0 | 1).ilog2() as i32 / 3 }
    }

    fn starts_with(self, prefix: Log) -> bool {
        prefix.0 == 0 || self.0 & ((2 << prefix.0.ilog2()) - 1) == prefix.0
    }

    /// Both protocols take two logs for equal up to a position where their epochs are equal.
    fn check_matches(self, other: Log) -> Result<(), String> {
        let (mut own, mut theirs, mut differ) = (self.0, other.0, false);
        while own != 0 && theirs != 0 {
            differ |= own.trailing_zeros() != theirs.trailing_zeros();
            if differ && own.trailing_zeros() / 3 == theirs.trailing_zeros() / 3 {
                return Err("equal log IDs stand for different entries".to_owned());
            }
            (own, theirs) = (own & (own - 1), theirs & (theirs - 1));
        }
        Ok(())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    Follower,
    Candidate,
    /// So many entries of its own epoch are committed.
    Leader {
        committed: u32,
    },
}

#[derive(Clone, Copy, Debug)]
struct Voter {
    mode: VoterMode,
    is_newcomer: bool,
    election: Election,
    role: Role,
    log: Log,
    /// The generation into which it has decided to convert its log, or 0.
    decided_take: i32,
}

/// What makes a voter convert its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Takes {
    /// The operator's `take`, which may reach any voter at any time until the operator seals the log again.
    Planned,
    /// Its own decision, on which it may act any time later, whatever the others have done meanwhile.
    Decided,
    /// Nothing: it converts at any moment, into any generation that it accepts. That can leave the quorum stuck, but must be safe.
    Arbitrary,
}

/// Mistakes in the shell around the rules, which the check must find.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mistake {
    ReleaseWithoutBarrier,
    GenerationsMix,
    /// A voter that has converted its log still fetches from its Apache Kafka leader.
    TakeKeepsFetching,
}

#[derive(Clone, Copy, Debug)]
struct World {
    voters: [Voter; VOTERS],
    /// The generation of the last `take` that was planned, or 0.
    planned_take: i32,
    /// A bit for each epoch that has had a leader.
    led_epochs: u32,
    /// The longest metadata log that a leader has acknowledged.
    acknowledged: Log,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Stand,
    Write,
    Seal,
    ApplySeal,
    Release,
    Restart,
    Take(i32),
    /// A voter that is converted passes through the passive mode on its way to a later generation.
    CrashInTake,
    /// It is possible whenever a voter may run Apache Kafka, whatever the third one does.
    GiveUpTake,
    AskForVote(usize),
    Replicate(usize),
    AnnounceSeal(usize),
    PlanTake(usize),
    DecideTake(usize),
}

impl Voter {
    fn generation(&self) -> Option<i32> {
        match self.mode {
            VoterMode::Openraft { generation } => Some(generation),
            VoterMode::Passive { .. } => None,
        }
    }

    fn is_passive(&self) -> bool {
        self.generation().is_none()
    }

    fn status(&self) -> VoterStatus {
        let end = self.log.end();
        let has_leader = !self.is_passive() && self.election.leader_id.is_some();
        VoterStatus {
            mode: self.mode,
            epoch: self.election.epoch,
            leader_id: self.election.leader_id,
            last_epoch: if has_leader { self.election.epoch } else { end.leader_epoch },
            log_end_offset: end.end_offset,
            is_newcomer: self.is_newcomer,
        }
    }

    fn own_entries(&self) -> u32 {
        (self.log.0 >> (self.election.epoch * 3)).count_ones()
    }

    /// It leads with openraft, and has committed its whole log.
    fn is_idle_leader(&self) -> bool {
        !self.is_passive() && self.role == Role::Leader { committed: self.own_entries() }
    }

    /// It leads with openraft, and its batch is committed.
    fn is_established(&self) -> bool {
        matches!(self.role, Role::Leader { committed: 2.. }) && self.log.has(self.election.epoch, Kind::Batch)
    }

    fn set_election(&mut self, election: Election) {
        if election.epoch > self.election.epoch || election.leader_id != self.election.leader_id {
            self.role = Role::Follower;
        }
        self.election = election;
    }

    fn observe(&mut self, leader_id: Option<usize>, leader_epoch: i32) {
        let leader_id = leader_id.map(|id| id as i32);
        self.set_election(self.election.observe(LeaderAndEpoch { leader_id, leader_epoch }));
    }

    fn leave_openraft(&mut self, is_sealed: bool) {
        self.mode =
            VoterMode::Passive { sealed_generation: self.generation().filter(|_| is_sealed), is_released: false };
        self.election = Election::after_openraft(self.election.epoch, self.election.leader_id);
        self.role = Role::Follower;
        self.log = self.log.batches();
    }

    fn enter_openraft(&mut self, id: usize, generation: i32, next_epoch: impl Fn(i32) -> i32) {
        if !self.is_passive() {
            self.leave_openraft(false);
        }
        self.mode = VoterMode::Openraft { generation };
        self.role = Role::Follower;
        self.election = Election { epoch: next_epoch(self.election.epoch), leader_id: None, voted_id: Some(id as i32) };
    }

    fn take(&mut self, id: usize, generation: i32) {
        self.enter_openraft(id, generation, |epoch| epoch_after_take(epoch, generation));
    }

    /// Its report once its timeout has expired.
    fn overdue_report(&self) -> Report {
        Report {
            status: VoterStatus { leader_id: None, ..self.status() },
            is_overdue: true,
            has_lost_leader: true,
            log_id: None,
        }
    }

    /// The state as a number, with the other voters' IDs counted from its own, upwards or downwards.
    fn key(&self, id: usize, direction: i32) -> u64 {
        let relative =
            |other: Option<i32>| other.map_or(3, |other| ((other - id as i32) * direction).rem_euclid(3)) as u64;
        let mode = match self.mode {
            VoterMode::Openraft { generation } => generation + 16,
            VoterMode::Passive { sealed_generation, .. } => sealed_generation.map_or(0, |generation| generation + 1),
        };
        let role = match self.role {
            Role::Follower => 0,
            Role::Candidate => 1,
            Role::Leader { committed } => 2 + committed,
        };
        let election = (self.election.epoch as u64) << 4
            | relative(self.election.leader_id) << 2
            | relative(self.election.voted_id);
        (self.decided_take as u64) << 38
            | u64::from(self.log.0) << 17
            | (mode as u64) << 12
            | u64::from(role) << 9
            | u64::from(self.is_newcomer) << 8
            | election
    }
}

impl World {
    /// Voter 0 leads epoch 1 with openraft, and has not written its batch yet.
    fn first() -> World {
        let voter = |id| Voter {
            mode: VoterMode::Openraft { generation: 0 },
            is_newcomer: false,
            election: Election { epoch: 1, leader_id: Some(0), voted_id: None },
            role: if id == 0 { Role::Leader { committed: 1 } } else { Role::Follower },
            log: Log::default().with(1, Kind::Blank),
            decided_take: 0,
        };
        World { voters: [0, 1, 2].map(voter), planned_take: 0, led_epochs: 1 << 1, acknowledged: Log::default() }
    }

    /// The leader of this epoch has replicated these batches to a majority.
    fn commit(&mut self, epoch: i32, committed: Log) -> Result<(), String> {
        if self.led_epochs >> epoch > 1 {
            return Err(format!("two quorums: the leader of epoch {epoch} has a majority after a later election"));
        }
        if committed.has(epoch, Kind::Batch) && !self.acknowledged.starts_with(committed) {
            if !committed.starts_with(self.acknowledged) {
                return Err("an acknowledged batch is replaced".to_owned());
            }
            self.acknowledged = committed;
        }
        Ok(())
    }

    /// Two voters can elect a leader, at once or after a `take` or the news of a seal, so a quorum whose voters all run is never stuck.
    fn can_elect(&self) -> bool {
        let can_elect = |a: &Voter, b: &Voter| {
            let tells_of_seal =
                matches!(a.mode, VoterMode::Passive { sealed_generation, .. } if sealed_generation == b.generation());
            let is_ready = a.status().is_ready_for_take() && b.status().is_ready_for_take();
            !a.is_newcomer && !b.is_newcomer && (a.generation() == b.generation() || tells_of_seal || is_ready)
        };
        (0..VOTERS).any(|id| (1..VOTERS).any(|step| can_elect(&self.voters[id], &self.voters[(id + step) % VOTERS])))
    }

    /// What a voter decides if only this pair of voters answers.
    fn decide_take(&self, id: usize, pair: [usize; 2]) -> Option<i32> {
        let report = |id| pair.contains(&id).then(|| self.voters[id].overdue_report()).ok_or(NotCounted::Silent);
        match take_back::decide(id as i32, true, &(0..VOTERS).map(|id| (id as i32, report(id))).collect()) {
            Ok(Action::Convert { generation }) => Some(generation),
            _ => None,
        }
    }

    /// Lets two ready voters take the quorum back without the third, one after the other. Each may convert its log only once.
    fn check_take_back(mut self, pair: [usize; 2]) -> Result<(), String> {
        if !pair.iter().all(|id| self.voters[*id].status().is_ready_for_take()) {
            return Ok(());
        }
        for id in pair {
            if let Some(generation) = self.decide_take(id, pair) {
                self.voters[id].take(id, generation);
            }
        }
        match pair.map(|id| self.voters[id].generation()) {
            [Some(first), Some(second)] if first == second => Ok(()),
            generations => Err(format!("the quorum is taken back in the generations {generations:?}")),
        }
    }

    /// The same for states that differ only in the numbering of the voters.
    fn key(&self) -> (u128, u64) {
        let mut lowest = u128::MAX;
        for (direction, order) in [(1, [0, 1, 2]), (-1, [2, 1, 0])] {
            let [a, b, c] = order.map(|id| u128::from(self.voters[id].key(id, direction)));
            lowest = lowest.min(a << 84 | b << 42 | c).min(b << 84 | c << 42 | a).min(c << 84 | a << 42 | b);
        }
        (lowest, u64::from(self.acknowledged.0) << 16 | u64::from(self.led_epochs) << 4 | self.planned_take as u64)
    }
}

struct Check {
    epoch_max: i32,
    takes: Takes,
    mistake: Option<Mistake>,
}

impl Check {
    fn are_peers(&self, a: &Voter, b: &Voter) -> bool {
        let mixes = self.mistake == Some(Mistake::GenerationsMix) && a.is_passive() == b.is_passive();
        a.generation() == b.generation() || mixes
    }

    /// Returns whether the step is possible, or the violation that it causes.
    fn step(&self, world: &mut World, id: usize, step: Step) -> Result<bool, String> {
        let batches = world.voters[id].log.batches();
        let has_successor = world.voters.iter().any(|other| other.is_passive() && other.log == batches);
        let World { voters, planned_take, .. } = *world;
        // Apache Kafka does not start on a newcomer's directory.
        let may_run_apache_kafka = |voter: &Voter| voter.is_passive() && !voter.is_newcomer;
        let sees_apache_kafka = || self.takes == Takes::Arbitrary || voters.iter().any(may_run_apache_kafka);
        let converts_into = |generation| {
            let is_due =
                self.takes == Takes::Arbitrary || generation == planned_take || generation == voters[id].decided_take;
            is_due && voters[id].status().accepts_take(generation)
        };
        let voter = &mut world.voters[id];
        let epoch = voter.election.epoch;
        match step {
            Step::Stand if !voter.is_newcomer && epoch < self.epoch_max => {
                voter.election = Election { epoch: epoch + 1, leader_id: None, voted_id: Some(id as i32) };
                voter.role = Role::Candidate;
            }
            Step::Write if voter.is_idle_leader() && !voter.log.is_sealed() => {
                voter.log = voter.log.with(epoch, Kind::Batch)
            }
            // Apache Kafka writes a batch when it is elected, and Kedge as a temporary leader writes none.
            Step::Write if voter.is_passive() && voter.role == (Role::Leader { committed: 0 }) => {
                voter.log = voter.log.with(epoch, Kind::Batch)
            }
            Step::Seal if voter.is_established() && has_successor => {
                voter.log = voter.log.with(epoch, Kind::Seal);
                world.planned_take = 0;
            }
            Step::ApplySeal if voter.is_idle_leader() && voter.log.is_sealed() => voter.leave_openraft(true),
            Step::Release if !voter.is_passive() && !voter.is_newcomer => return self.release(world, id),
            Step::Restart if voter.role != Role::Follower => {
                voter.role = Role::Follower;
                if !voter.is_passive() {
                    // A restarted openraft leader knows only that it has voted.
                    voter.election = Election { epoch, leader_id: None, voted_id: Some(id as i32) };
                }
            }
            Step::Take(generation) if converts_into(generation) => {
                voter.take(id, generation);
                voter.decided_take = 0;
            }
            Step::CrashInTake if !voter.is_passive() && (1..=self.epoch_max).any(converts_into) => {
                voter.leave_openraft(false);
                voter.decided_take = 0;
            }
            Step::GiveUpTake if voter.status().is_converted() && sees_apache_kafka() => voter.leave_openraft(false),
            Step::PlanTake(other) if id < other => {
                let mut ready = vec![world.voters[id].status(), world.voters[other].status()];
                ready.retain(VoterStatus::is_ready_for_take);
                let Ok(generation) = plan_take(&ready, VOTERS) else { return Ok(false) };
                world.planned_take = generation;
            }
            Step::DecideTake(other) => {
                if !voter.status().is_ready_for_take() {
                    return Ok(false);
                }
                world.voters[id].decided_take = world.decide_take(id, [id, other]).unwrap_or(0);
            }
            Step::AnnounceSeal(other) => match voter.status().mode {
                VoterMode::Passive { sealed_generation: sealed @ Some(_), .. }
                    if sealed == world.voters[other].generation() =>
                {
                    world.voters[other].leave_openraft(true);
                }
                _ => return Ok(false),
            },
            Step::AskForVote(other) if voter.role == Role::Candidate => self.ask_for_vote(world, id, other)?,
            Step::Replicate(other) if matches!(voter.role, Role::Leader { .. }) => {
                self.replicate(world, id, other)?;
            }
            _ => return Ok(false),
        }
        if world.can_elect() || self.mistake.is_some() || self.takes == Takes::Arbitrary {
            Ok(true)
        } else {
            Err("no leader can be elected any more".to_owned())
        }
    }

    /// The voter stops, and its leader commits with the third voter.
    fn release(&self, world: &mut World, id: usize) -> Result<bool, String> {
        let voter = &world.voters[id];
        let leader_id =
            voter.election.leader_id.map(|leader_id| leader_id as usize).filter(|leader_id| *leader_id != id);
        let is_its_leader = |leader: &Voter| leader.is_established() && self.are_peers(voter, leader);
        let Some(leader_id) = leader_id.filter(|leader_id| is_its_leader(&world.voters[*leader_id])) else {
            return Ok(false);
        };
        let skips_barrier = self.mistake == Some(Mistake::ReleaseWithoutBarrier);
        let is_committed = skips_barrier || self.replicate(world, leader_id, VOTERS - id - leader_id)?;
        world.voters[id].leave_openraft(false);
        if is_committed && world.voters.iter().filter(|voter| voter.is_passive()).count() > 1 {
            return Err("a majority is released".to_owned());
        }
        Ok(is_committed)
    }

    fn ask_for_vote(&self, world: &mut World, id: usize, other: usize) -> Result<(), String> {
        let [candidate, voter] = world.voters.get_disjoint_mut([id, other]).unwrap();
        if !self.are_peers(candidate, voter) {
            return Ok(());
        }
        let epoch = candidate.election.epoch;
        let candidacy = Candidacy { candidate_id: id as i32, epoch, log_end: candidate.log.end(), is_pre_vote: false };
        let (election, is_granted) =
            voter.election.vote(candidacy, (!voter.is_newcomer).then(|| voter.log.end()), false);
        voter.set_election(election);
        candidate.observe(None, election.epoch);
        if !is_granted {
            return Ok(());
        }
        // Two of three are a majority, so a second vote in an epoch shows as a second leader.
        if world.led_epochs & 1 << epoch != 0 {
            return Err(format!("two leaders in epoch {epoch}"));
        }
        world.led_epochs |= 1 << epoch;
        if world.acknowledged.end().leader_epoch < epoch && !candidate.log.batches().starts_with(world.acknowledged) {
            return Err(format!("the leader of epoch {epoch} lacks an acknowledged batch"));
        }
        candidate.election = Election { epoch, leader_id: Some(id as i32), voted_id: None };
        candidate.role = Role::Leader { committed: 0 };
        if !candidate.is_passive() {
            candidate.log = candidate.log.with(epoch, Kind::Blank);
        }
        Ok(())
    }

    /// Returns whether the other voter acknowledged the leader's whole log, which commits it.
    fn replicate(&self, world: &mut World, id: usize, other: usize) -> Result<bool, String> {
        let [leader, voter] = world.voters.get_disjoint_mut([id, other]).unwrap();
        let epoch = leader.election.epoch;
        if self.mistake == Some(Mistake::TakeKeepsFetching) && leader.is_passive() && voter.status().is_converted() {
            let committed = leader.log;
            return world.commit(epoch, committed).map(|()| true);
        }
        if !self.are_peers(leader, voter) {
            // A passive voter first fetches from an openraft leader, as Apache Kafka does, and rejoins when it is asked again.
            let fetches = voter.is_passive() && leader.is_established() && voter.election.epoch <= epoch;
            match leader.generation() {
                Some(_) if fetches && voter.log != leader.log.batches() => {
                    voter.log.check_matches(leader.log.batches())?;
                    voter.observe(Some(id), epoch);
                    voter.log = leader.log.batches();
                }
                Some(_) if leader.role == (Role::Leader { committed: 0 }) => {}
                Some(generation) => match voter.status().react_to(generation, epoch) {
                    Reaction::Refuse => {}
                    Reaction::BecomePassive => voter.leave_openraft(false),
                    Reaction::ReportEpoch(higher) => leader.observe(None, higher),
                    Reaction::Rejoin => {
                        voter.enter_openraft(other, generation, |epoch| epoch);
                        (voter.log, voter.is_newcomer) = (Log::default(), true);
                    }
                },
                None if voter.status().yields_to(epoch) => voter.leave_openraft(false),
                _ => {}
            }
            return Ok(false);
        }
        leader.observe(None, voter.election.epoch);
        if voter.election.epoch > epoch {
            return Ok(false);
        }
        voter.log.check_matches(leader.log)?;
        voter.observe(Some(id), epoch);
        (voter.log, voter.is_newcomer) = (leader.log, false);
        leader.role = Role::Leader { committed: leader.own_entries() };
        let committed = leader.log.batches();
        world.commit(epoch, committed).map(|()| true)
    }

    /// Returns all states, or the first violation with the steps that lead to it.
    fn explore(&self) -> Result<Vec<World>, String> {
        use Step::*;
        let with_other =
            |other| [AskForVote(other), Replicate(other), AnnounceSeal(other), PlanTake(other), DecideTake(other)];
        let steps_of = |id| {
            let with_others = (0..VOTERS).filter(move |other| *other != id).flat_map(with_other);
            [Stand, Write, Seal, ApplySeal, Release, Restart, CrashInTake, GiveUpTake]
                .into_iter()
                .chain((1..=self.epoch_max).map(Take))
                .chain(with_others)
                .map(move |step| (id, step))
        };
        let is_explored = |(_, step): &(usize, Step)| match step {
            PlanTake(_) => self.takes == Takes::Planned,
            DecideTake(_) => self.takes == Takes::Decided,
            CrashInTake | GiveUpTake => self.takes != Takes::Planned,
            _ => true,
        };
        let steps: Vec<(usize, Step)> = (0..VOTERS).flat_map(steps_of).filter(is_explored).collect();
        let mut seen = HashSet::from([World::first().key()]);
        let mut worlds = vec![World::first()];
        // For each state, the state before it and the step from there.
        let mut origins = vec![(0, steps[0])];
        let mut index = 0;
        while let Some(world) = worlds.get(index).copied() {
            // These states include those of the other kinds of take.
            if self.takes == Takes::Arbitrary {
                for pair in [[0, 1], [1, 0], [0, 2], [2, 0], [1, 2], [2, 1]] {
                    world.check_take_back(pair).map_err(|violation| format!("{violation}: {world:?}"))?;
                }
            }
            for (id, step) in &steps {
                let mut next = world;
                let is_possible = self.step(&mut next, *id, *step).map_err(|violation| {
                    let before = |(index, _): &(usize, _)| (*index > 0).then(|| origins[*index]);
                    let backwards: Vec<_> = std::iter::successors(Some((index, (*id, *step))), before).collect();
                    format!("{violation}: {:?}", backwards.iter().rev().map(|(_, step)| step).collect::<Vec<_>>())
                })?;
                let epochs =
                    next.voters.map(|voter| voter.election.epoch.max(next.planned_take).max(voter.decided_take));
                if is_possible && epochs[0].max(epochs[1]).max(epochs[2]) <= self.epoch_max && seen.insert(next.key()) {
                    worlds.push(next);
                    origins.push((index, (*id, *step)));
                }
            }
            index += 1;
        }
        Ok(worlds)
    }
}

#[test]
fn each_epoch_has_one_leader_nothing_acknowledged_is_lost_and_no_quorum_is_stuck() {
    check_all_states(Takes::Planned);
}

#[test]
fn the_same_holds_if_the_voters_take_the_quorum_back_by_themselves() {
    check_all_states(Takes::Decided);
}

#[test]
fn two_quorums_cannot_form_whenever_a_voter_converts_its_log() {
    check_all_states(Takes::Arbitrary);
}

fn check_all_states(takes: Takes) {
    let extra_epochs = i32::from(std::env::var_os("KEDGE_LONG").is_some());
    let epoch_max = match takes {
        Takes::Planned => 4 + extra_epochs,
        Takes::Arbitrary => 3 + extra_epochs,
        // Each voter's pending decision multiplies the states.
        Takes::Decided => 3,
    };
    let worlds = Check { epoch_max, takes, mistake: None }.explore().unwrap();
    println!("{} states up to epoch {epoch_max}", worlds.len());
    let is_reached = |wanted: fn(&Voter) -> bool| worlds.iter().any(|world| world.voters.iter().any(wanted));
    assert!(
        is_reached(|voter| voter.is_passive() && voter.role == Role::Leader { committed: 1 }),
        "Apache Kafka leads"
    );
    assert!(is_reached(|voter| voter.generation() > Some(0) && voter.is_established()), "Kedge leads again");
    assert!(is_reached(|voter| voter.generation() > Some(0) && voter.is_newcomer), "a voter rejoins");
}

#[test]
fn the_check_finds_what_each_rule_prevents() {
    let explore = |takes, mistake| Check { epoch_max: 3, takes, mistake }.explore().map(|worlds| worlds.len());
    let violation = |mistake| explore(Takes::Planned, mistake).unwrap_err();
    let forgotten = with_bug(Some(PlantedBug::VoteIsForgottenInHandover), || violation(None));
    assert!(forgotten.starts_with("two leaders"), "{forgotten}");
    let unconfirmed = violation(Some(Mistake::ReleaseWithoutBarrier));
    assert!(unconfirmed.starts_with("a majority is released"), "{unconfirmed}");
    let mixed = violation(Some(Mistake::GenerationsMix));
    assert!(mixed.starts_with("equal log IDs"), "{mixed}");

    let violation = |mistake| explore(Takes::Decided, mistake).unwrap_err();
    let trusting = with_bug(Some(PlantedBug::TakeTrustsItsPlan), || violation(None));
    assert!(trusting.starts_with("two leaders"), "{trusting}");
    let separate = with_bug(Some(PlantedBug::TakeIsNotJoined), || explore(Takes::Arbitrary, None)).unwrap_err();
    assert!(separate.starts_with("the quorum is taken back in the generations"), "{separate}");
    let in_both = violation(Some(Mistake::TakeKeepsFetching));
    assert!(in_both.starts_with("two quorums"), "{in_both}");
}
