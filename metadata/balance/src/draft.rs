//! A plan under construction: the current placement of every replica, and the resulting load of each broker.
//!
//! The goals change a [`Draft`] one move at a time. [`Draft::tie_breaker`] adds seeded randomness to their choices, so that different
//! seeds produce different drafts.

use kedge_metadata_state::split_mix::Random;

use crate::{
    Goal, Move, Plan, Refusal, RefusalReason,
    bands::Bands,
    cluster::{Cluster, Directory, MEASURES, Partition, State},
};

/// The least gain for each copied byte, both as shares of an average broker. A large partition is not moved for a small
/// gain.
pub(crate) const GAIN_MIN: f64 = 0.1;

pub(crate) struct Draft<'a> {
    pub(crate) cluster: &'a Cluster<'a>,
    /// As in the cluster, after the moves so far.
    pub(crate) slots: Vec<u32>,
    /// The replicas of each broker, as places in `slots`.
    pub(crate) held: Vec<Vec<u32>>,
    /// Where each replica stands in its broker's list.
    places: Vec<u32>,
    /// What each broker has of each measure.
    pub(crate) has: Vec<[f64; MEASURES]>,
    directories: Vec<Vec<Directory>>,
    /// Replicas that moved, with the goal that took them away, in that order.
    pub(crate) moved: Vec<(u32, Goal)>,
    pub(crate) refusals: Vec<Refusal>,
    pub(crate) steps: u64,
    /// It takes what is second best now and then.
    pub(crate) is_wild: bool,
    random: Random,
}

impl<'a> Draft<'a> {
    pub(crate) fn new(cluster: &'a Cluster<'a>, seed: u64, is_wild: bool) -> Draft<'a> {
        let brokers = cluster.brokers.len();
        let mut held = vec![Vec::with_capacity(cluster.slots.len() / brokers.max(1)); brokers];
        let mut has = vec![[0.0; MEASURES]; brokers];
        let mut places = Vec::with_capacity(cluster.slots.len());
        for (slot, broker) in cluster.slots.iter().enumerate() {
            let broker = *broker as usize;
            places.push(held[broker].len() as u32);
            held[broker].push(slot as u32);
            let weight = cluster.partitions[cluster.owners[slot] as usize].weight();
            has[broker].iter_mut().zip(weight).for_each(|(has, weight)| *has += weight);
        }
        Draft {
            cluster,
            slots: cluster.slots.clone(),
            held,
            places,
            has,
            directories: cluster.brokers.iter().map(|broker| broker.directories.clone()).collect(),
            moved: Vec::new(),
            refusals: Vec::new(),
            steps: 0,
            is_wild,
            random: Random::new(seed),
        }
    }

    pub(crate) fn partition(&self, slot: u32) -> &'a Partition {
        &self.cluster.partitions[self.cluster.owners[slot as usize] as usize]
    }

    pub(crate) fn random(&mut self) -> u64 {
        self.random.next_u64()
    }

    /// From 0 up to `bound`.
    pub(crate) fn below(&mut self, bound: usize) -> usize {
        ((u128::from(self.random()) * bound as u128) >> 64) as usize
    }

    /// A random factor for a candidate's score. It is normally so close to 1 that it only breaks ties. In a wild draft it ranges from
    /// 0.2 to 1, so a worse candidate sometimes wins.
    pub(crate) fn tie_breaker(&mut self) -> f64 {
        let part = self.random() as f64 / u64::MAX as f64;
        if self.is_wild { 0.2 + 0.8 * part } else { 1.0 - 1e-6 * part }
    }

    /// Other replicas of the partition that may be in the rack of `broker` while the plan is carried out, in any order.
    pub(crate) fn others_in_rack(&self, slot: u32, broker: usize) -> usize {
        self.others(slot, broker, |is_here, was_here| is_here || was_here)
    }

    /// The same, of those that are there all the time.
    pub(crate) fn others_staying_in_rack(&self, slot: u32, broker: usize) -> usize {
        self.others(slot, broker, |is_here, was_here| is_here && was_here)
    }

    fn others(&self, slot: u32, broker: usize, counts: fn(bool, bool) -> bool) -> usize {
        let rack = self.cluster.brokers[broker].rack;
        let is_there = |slots: &[u32], other: usize| self.cluster.brokers[slots[other] as usize].rack == rack;
        let others = self.partition(slot).slots().filter(|other| *other != slot as usize);
        others.filter(|other| counts(is_there(&self.slots, *other), is_there(&self.cluster.slots, *other))).count()
    }

    /// The replica may go there: the broker stays, and neither has the partition nor had it when the plan began.
    pub(crate) fn is_open(&self, slot: u32, to: usize) -> bool {
        let range = self.partition(slot).slots();
        let has_it = |slots: &[u32]| slots[range.clone()].contains(&(to as u32));
        self.cluster.brokers[to].is_staying() && !has_it(&self.slots) && !has_it(&self.cluster.slots)
    }

    /// The directory that the broker would choose has room for the partition, and is not too full with it. Nothing that a move
    /// will free counts.
    pub(crate) fn has_room(&self, slot: u32, to: usize) -> bool {
        let Some(directory) = self.directories[to].iter().min_by_key(|directory| directory.logs) else { return false };
        let needed = self.partition(slot).needed_room();
        directory.room.is_none_or(|room| {
            let kept = room.total as f64 * (1.0 - self.cluster.disk_full);
            room.total > 0 && room.usable as f64 >= needed as f64 + kept
        })
    }

    /// Moves a replica. Where it goes was checked.
    pub(crate) fn relocate(&mut self, slot: u32, to: usize, goal: Goal) {
        let needed = self.partition(slot).needed_room();
        if let Some(directory) = self.directories[to].iter_mut().min_by_key(|directory| directory.logs) {
            directory.logs += 1;
            if let Some(room) = &mut directory.room {
                room.usable = room.usable.saturating_sub(needed);
            }
        }
        // A replica that moved already keeps its first reason.
        if self.slots[slot as usize] == self.cluster.slots[slot as usize] {
            self.moved.push((slot, goal));
        }
        self.shift(slot, to);
    }

    /// A replica changes hands; rooms stay as they are.
    pub(crate) fn shift(&mut self, slot: u32, to: usize) {
        let from = self.slots[slot as usize] as usize;
        let place = self.places[slot as usize] as usize;
        self.held[from].swap_remove(place);
        if let Some(other) = self.held[from].get(place) {
            self.places[*other as usize] = place as u32;
        }
        self.places[slot as usize] = self.held[to].len() as u32;
        self.held[to].push(slot);
        self.slots[slot as usize] = to as u32;
        for (measure, weight) in self.partition(slot).weight().into_iter().enumerate() {
            self.has[from][measure] -= weight;
            self.has[to][measure] += weight;
        }
    }

    /// Says why a replica stays that should not. The reason that is nearest to the partition itself comes first.
    pub(crate) fn refuse(&mut self, slot: u32, goal: Goal) {
        let why = match self.partition(slot).state {
            State::Frozen => return,
            State::Offline => RefusalReason::Offline,
            State::OutOfSync => RefusalReason::OutOfSync,
            State::InSync if (0..self.held.len()).any(|to| self.is_open(slot, to)) => RefusalReason::NoRoom,
            State::InSync => RefusalReason::TooFewBrokers,
        };
        let broker = self.cluster.brokers[self.slots[slot as usize] as usize].id;
        self.refusals.push(Refusal { goal, broker, partition: Some(self.partition(slot).at), why });
    }

    /// Says why a broker stays as it is.
    pub(crate) fn refuse_broker(&mut self, broker: usize, goal: Goal, why: RefusalReason) {
        self.refusals.push(Refusal { goal, broker: self.cluster.brokers[broker].id, partition: None, why });
    }

    /// Bytes of the replicas that are not where they were.
    pub(crate) fn moved_bytes(&self) -> u64 {
        self.moved.iter().map(|(slot, _)| self.partition(*slot).bytes).sum()
    }

    /// The cost by which plans are compared, in this order: the replicas that must move and do not; if a broker stays
    /// outside its bands, the total deviation plus the cost of the copies; and the copied bytes.
    pub(crate) fn cost(&self, bands: &Bands<MEASURES>) -> (usize, u64, u64) {
        let bytes = self.moved_bytes();
        let refused = self.refusals.iter().filter(|refusal| refusal.goal != Goal::Even).count();
        let uneven = match bands.is_due(&self.has) {
            true => 1.0 + 1e6 * (bands.outside_all(&self.has) + GAIN_MIN * bytes as f64 / bands.mean[0].max(1.0)),
            false => 0.0,
        };
        (refused, uneven as u64, bytes)
    }

    pub(crate) fn into_plan(mut self) -> Plan {
        // Urgent first; among those, large ones first, so that no long copy is left over at the end.
        let mut order = std::mem::take(&mut self.moved);
        let bytes = |slot: &u32| self.partition(*slot).bytes;
        order.sort_by_key(|(slot, goal)| (*goal, std::cmp::Reverse(bytes(slot)), *slot));
        let mut slots = self.cluster.slots.clone();
        let id = |broker: u32| self.cluster.brokers[broker as usize].id;
        let moves = order.into_iter().map(|(slot, goal)| {
            let partition = self.partition(slot);
            let from = std::mem::replace(&mut slots[slot as usize], self.slots[slot as usize]);
            Move {
                partition: partition.at,
                goal,
                from: id(from),
                to: id(self.slots[slot as usize]),
                replicas: slots[partition.slots()].iter().map(|broker| id(*broker)).collect(),
                bytes: partition.bytes,
            }
        });
        let moves: Vec<Move> = moves.collect();
        Plan {
            bytes: moves.iter().map(|it| it.bytes).sum(),
            moves,
            refusals: self.refusals,
            least_bytes: 0,
            steps: self.steps,
        }
    }
}
