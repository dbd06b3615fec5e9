//! One test for each rule.

use super::{AcknowledgeType::*, *};

struct Scene {
    partition: SharePartition,
    stored: StoredState,
    log: Vec<LogBatch>,
    limits: Limits,
    now_ms: i64,
}

impl Scene {
    /// A log with `count` batches of `size` records.
    fn new(count: i64, size: i64) -> Scene {
        let stored = StoredState::starting_at(0);
        let log = (0..count).map(|index| batch(index * size..(index + 1) * size)).collect();
        Scene { partition: SharePartition::load(&stored), stored, log, limits: LIMITS, now_ms: 0 }
    }

    fn fetch(&mut self, demand: Demand) -> Vec<(Range<i64>, i16)> {
        let acquired = fetch(&mut self.partition, &self.log, &demand, &self.limits, self.now_ms);
        acquired.into_iter().map(|it| (it.offsets, it.delivery_count)).collect()
    }

    fn acknowledge(&mut self, member: &str, all: &[(Range<i64>, AcknowledgeType)]) -> Result<bool, AcknowledgeError> {
        let all = Vec::from_iter(all.iter().cloned().map(|(offsets, kind)| Acknowledgement { offsets, kind }));
        self.partition.acknowledge(&member.into(), &all, &self.limits, self.now_ms)
    }

    fn write(&mut self) {
        self.stored.merge(&self.partition.begin_write());
        self.partition.end_write(true);
    }
}

#[test]
fn a_fetch_gets_whole_batches_unless_it_asks_for_an_exact_number() {
    let mut scene = Scene::new(10, 10);
    assert_eq!(scene.fetch(demand("a", 15)), [(0..20, 1)]);
    assert_eq!(scene.fetch(Demand { is_exact: true, ..demand("b", 15) }), [(20..35, 1)]);
    assert_eq!(scene.fetch(Demand { batch_size: 10, ..demand("c", 30) }), [(35..50, 1), (50..60, 1), (60..70, 1)]);
}

#[test]
fn the_locks_are_limited_but_a_released_record_is_delivered_again() {
    let mut scene = Scene::new(30, 100);
    assert_eq!(scene.fetch(demand("a", 5_000)), [(0..2_000, 1)]);
    assert_eq!(scene.fetch(demand("b", 1)), []);
    scene.acknowledge("a", &[(0..1, Release), (1..2_000, Accept)]).unwrap();
    assert_eq!(scene.fetch(demand("b", 1)), [], "the release is not stored yet");
    scene.write();
    assert_eq!((scene.stored.start_offset, scene.stored.complete_count), (0, 1_999));
    assert_eq!(scene.fetch(demand("b", 500)), [(0..1, 2)]);

    let mut huge = Scene::new(1, 1 << 30);
    assert_eq!(huge.fetch(demand("a", 1)), [(0..WINDOW_MAX, 1)]);
}

#[test]
fn acknowledgements_are_refused_together() {
    let mut scene = Scene::new(3, 10);
    scene.fetch(demand("a", 10));
    scene.fetch(demand("b", 10));
    assert_eq!(scene.acknowledge("a", &[(0..5, Accept), (5..11, Accept)]), Err(AcknowledgeError::NotAcquired(10)));
    assert_eq!(scene.acknowledge("b", &[(10..21, Accept)]), Err(AcknowledgeError::NotAcquired(20)));
    assert_eq!(scene.acknowledge("a", &[(0..10, Accept)]), Ok(true));
    assert_eq!(scene.acknowledge("a", &[(0..10, Accept)]), Err(AcknowledgeError::NotAcquired(0)));
    scene.write();
    assert_eq!(scene.stored, StoredState::starting_at(10));
}

#[test]
fn a_lock_expires_unless_it_is_renewed() {
    let mut scene = Scene::new(1, 10);
    scene.fetch(demand("a", 10));
    scene.now_ms = 20_000;
    assert_eq!(scene.acknowledge("a", &[(0..4, Renew)]), Ok(false));
    assert_eq!([29_999, 30_000].map(|now_ms| scene.partition.expire(now_ms, &LIMITS)), [0, 6]);
    assert_eq!(scene.partition.deadline_ms(), Some(50_000));
    scene.write();
    assert_eq!(scene.fetch(demand("b", 10)), [(4..10, 2)]);
    scene.limits.may_renew = false;
    assert_eq!(scene.acknowledge("a", &[(0..4, Renew)]), Err(AcknowledgeError::RenewalDisabled));
}

#[test]
fn a_record_that_crashes_its_consumers_is_archived_alone() {
    for (count, size) in [(1, 100), (100, 1)] {
        let mut scene = Scene::new(count, size);
        let mut accepted = Vec::new();
        while let Some((offsets, _)) = scene.fetch(demand("a", 500)).pop() {
            if offsets.contains(&37) {
                scene.partition.release("a", &LIMITS);
            } else {
                scene.acknowledge("a", &[(offsets.clone(), Accept)]).unwrap();
                accepted.extend(offsets);
            }
            scene.write();
        }
        accepted.sort();
        assert_eq!(accepted, Vec::from_iter((0..37).chain(38..100)));
        assert_eq!(scene.stored, StoredState::starting_at(100));
    }
}

#[test]
fn offsets_without_records_are_skipped() {
    let mut scene = Scene::new(0, 0);
    let marker = LogBatch { offsets: 5_010..5_011, is_deliverable: false };
    scene.log = vec![batch(5_000..5_010), marker, batch(5_020..5_030)];
    assert_eq!(scene.fetch(demand("a", 500)), [(5_000..5_010, 1), (5_020..5_030, 1)]);
    scene.acknowledge("a", &[(5_000..5_010, Accept), (5_010..5_020, Gap), (5_020..5_030, Accept)]).unwrap();
    scene.write();
    assert_eq!(scene.stored, StoredState::starting_at(5_030));
}

#[test]
fn a_rejected_record_waits_for_the_dead_letter_queue_also_under_the_next_leader() {
    let mut scene = Scene::new(1, 10);
    scene.limits.has_dead_letter_queue = true;
    scene.fetch(demand("a", 10));
    scene.acknowledge("a", &[(0..2, Reject), (2..10, Accept)]).unwrap();
    assert_eq!(scene.partition.dead_letters(), None);
    scene.write();
    scene.partition = SharePartition::load(&scene.stored);
    assert_eq!(scene.partition.dead_letters(), Some(DeadLetters { offsets: 0..2, delivery_count: 1 }));
    assert_eq!(scene.fetch(demand("a", 10)), []);
    scene.partition.archive(0..2);
    scene.write();
    assert!(scene.partition.is_idle() && scene.stored == StoredState::starting_at(10));
}
