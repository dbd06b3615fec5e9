//! Members fetch, acknowledge and vanish, while writes fail or arrive late and the leader changes. The checks use only what the members see.

use std::collections::{BTreeMap, BTreeSet};

use kedge_protocol::sample::seeded;

use super::*;

const MEMBERS: [&str; 3] = ["a", "b", "c"];

struct World {
    partition: SharePartition,
    limits: Limits,
    log: Vec<LogBatch>,
    now_ms: i64,
    stored: StoredState,
    /// The acceptances that wait for the next write, and the present write with its own.
    waiting: Vec<i64>,
    write: Option<(StoredState, Vec<i64>)>,
    /// Failed writes that may still arrive.
    late: Vec<StoredState>,
    /// By offset: who believes that it has the lock, and until when.
    locks: BTreeMap<i64, (&'static str, i64)>,
    confirmed: BTreeSet<i64>,
    /// Accepted, rejected, or delivered for the last time.
    may_be_complete: BTreeSet<i64>,
}

impl World {
    fn fetch(&mut self, member: &'static str, records_max: i64, is_exact: bool) {
        let demand = Demand { is_exact, ..demand(member, records_max) };
        let acquired = fetch(&mut self.partition, &self.log, &demand, &self.limits, self.now_ms);
        let offsets = acquired.iter().flat_map(|it| it.offsets.clone().map(|offset| (offset, it.delivery_count)));
        assert!(!is_exact || offsets.clone().count() as i64 <= records_max);
        for (offset, delivery_count) in offsets {
            assert!(self.log.iter().any(|batch| batch.is_deliverable && batch.offsets.contains(&offset)), "{offset}");
            assert!(!self.confirmed.contains(&offset), "{offset} is delivered after its confirmed acceptance");
            assert!(delivery_count <= self.limits.delivery_count_max);
            let before = self.locks.insert(offset, (member, self.now_ms + i64::from(self.limits.lock_duration_ms)));
            assert!(before.is_none_or(|(_, until_ms)| until_ms <= self.now_ms), "{offset} has two locks");
            self.may_be_complete.extend((delivery_count == self.limits.delivery_count_max).then_some(offset));
        }
    }

    fn acknowledge(&mut self, member: &str, mut kind_of: impl FnMut() -> AcknowledgeType) {
        let held = self.locks.iter().filter(|(_, (holder, until_ms))| *holder == member && self.now_ms < *until_ms);
        let all = Vec::from_iter(held.map(|(at, _)| Acknowledgement { offsets: *at..at + 1, kind: kind_of() }));
        self.partition.acknowledge(&member.into(), &all, &self.limits, self.now_ms).unwrap();
        for Acknowledgement { offsets: Range { start: offset, .. }, kind } in all {
            let (holder, _) = self.locks.remove(&offset).unwrap();
            match kind {
                AcknowledgeType::Renew => {
                    self.locks.insert(offset, (holder, self.now_ms + i64::from(self.limits.lock_duration_ms)));
                }
                AcknowledgeType::Release => {}
                _ => _ = self.may_be_complete.insert(offset),
            }
            self.waiting.extend((kind == AcknowledgeType::Accept).then_some(offset));
        }
    }

    /// Begins a write, or ends the present one.
    fn step_write(&mut self, succeeds: bool) {
        match self.write.take() {
            None => self.write = Some((self.partition.begin_write(), std::mem::take(&mut self.waiting))),
            Some((update, accepted)) if succeeds => {
                self.stored.merge(&update);
                self.confirmed.extend(accepted);
                self.partition.end_write(true);
            }
            Some((update, _)) => {
                self.late.push(update);
                self.partition.end_write(false);
            }
        }
    }

    fn change_leader(&mut self) {
        self.partition = SharePartition::load(&self.stored);
        (self.waiting, self.write, self.late, self.locks) = Default::default();
    }

    fn pass(&mut self, time_ms: i64) {
        self.now_ms += time_ms;
        self.partition.expire(self.now_ms, &self.limits);
    }

    fn check_nothing_is_skipped(&self) {
        let start_offset = self.partition.start_offset().max(self.stored.start_offset);
        let records = self.log.iter().filter(|batch| batch.is_deliverable).flat_map(|batch| batch.offsets.clone());
        let skipped = records.take_while(|offset| *offset < start_offset).find(|it| !self.may_be_complete.contains(it));
        assert_eq!(skipped, None);
    }
}

#[test]
fn every_record_is_delivered_until_it_is_complete_and_never_to_two_members() {
    for seed in 0..200 {
        println!("seed {seed}");
        let mut random = seeded(seed);
        let mut below = |limit: i64| (random() % limit as u64) as i64;
        let (mut log, mut end_offset) = (Vec::new(), 0);
        for _ in 0..60 {
            let first_offset = end_offset + if below(8) == 0 { below(40) } else { 0 };
            end_offset = first_offset + 1 + below(8);
            log.push(LogBatch { offsets: first_offset..end_offset, is_deliverable: below(6) > 0 });
        }
        let stored = StoredState::starting_at(0);
        let limits = Limits { record_locks_max: 30, delivery_count_max: 2 + below(5) as i16, ..LIMITS };
        let (partition, (waiting, write, late, locks, confirmed, may_be_complete)) =
            (SharePartition::load(&stored), Default::default());
        let mut world = World {
            partition,
            limits,
            log,
            now_ms: 0,
            stored,
            waiting,
            write,
            late,
            locks,
            confirmed,
            may_be_complete,
        };
        for _ in 0..500 {
            let member = MEMBERS[below(3) as usize];
            match below(100) {
                0..=29 => world.fetch(member, 1 + below(12), below(2) == 0),
                30..=49 => world.acknowledge(member, || AcknowledgeType::ALL[[1, 1, 1, 2, 2, 3, 4][below(7) as usize]]),
                50..=84 => world.step_write(below(5) > 0),
                85..=87 => world.late.pop().into_iter().for_each(|update| world.stored.merge(&update)),
                88..=89 => world.change_leader(),
                90..=92 => {
                    world.partition.release(member, &limits);
                    world.locks.retain(|_, (holder, _)| *holder != member);
                }
                _ => world.pass(below(20_000)),
            }
            world.check_nothing_is_skipped();
        }
        for _ in 0..end_offset {
            world.pass(30_000);
            world.fetch("a", 10, false);
            world.acknowledge("a", || AcknowledgeType::Accept);
            (0..3).for_each(|_| world.step_write(true));
        }
        world.check_nothing_is_skipped();
        assert_eq!(world.stored, StoredState::starting_at(end_offset));
    }
}

#[test]
fn updates_are_merged_offset_by_offset_in_any_order() {
    let mut random = seeded(1);
    let mut below = |limit: i64| (random() % limit as u64) as i64;
    for _ in 0..2_000 {
        let updates = Vec::from_iter((0..4).map(|_| {
            let first_offset = below(20);
            let (offsets, state) = (first_offset..first_offset + below(10), DeliveryState::from_code(below(5) as i8));
            let batches = vec![StateBatch { offsets, delivery_count: below(3) as i16, state }];
            StoredState { batches, ..StoredState::starting_at(below(8)) }
        }));
        let merged = |updates: &mut dyn Iterator<Item = &StoredState>| {
            let mut stored = StoredState::starting_at(-1);
            updates.for_each(|update| stored.merge(update));
            stored
        };
        let stored = merged(&mut updates.iter());
        assert_eq!(stored, merged(&mut updates.iter().rev()));
        for offset in 0..30 {
            let ranks = |all: &[StateBatch]| {
                Vec::from_iter(
                    all.iter().filter(|it| it.offsets.contains(&offset)).map(|it| (it.delivery_count, it.state)),
                )
            };
            let highest = updates.iter().flat_map(|update| ranks(&update.batches)).max();
            assert_eq!(ranks(&stored.batches), Vec::from_iter(highest.filter(|_| offset >= stored.start_offset)));
        }
    }
}
