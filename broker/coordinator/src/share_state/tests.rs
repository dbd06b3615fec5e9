//! The share coordinator's state machine over a log in memory.

use kedge_metadata_state::TopicIdPartition;
use kedge_protocol::{ErrorCode, Uuid, batch::BatchBuilder, sample::seeded};

use super::{core::*, *};
use crate::machine::{Effect, KeyedRecord, Loader, Machine, WaiterId};

struct Scene {
    core: Core,
    log: Vec<KeyedRecord>,
    log_start: usize,
}

fn key(partition_id: i32) -> ShareKey {
    ShareKey { group_id: "a:b".to_owned(), id: TopicIdPartition { topic_id: Uuid::from_u128(7), partition_id } }
}

fn accepted(state_epoch: i32, leader_epoch: i32, offset: i64) -> Call {
    let batch = StateBatch { offsets: offset..offset + 1, delivery_count: 1, state: DeliveryState::Acknowledged };
    Call::Write {
        state_epoch,
        leader_epoch,
        update: StoredState { batches: vec![batch], ..StoredState::starting_at(0) },
    }
}

impl Scene {
    fn new() -> Scene {
        Scene { core: Core::start(&5, Loader::default(), 0, 0), log: Vec::new(), log_start: 0 }
    }

    fn reload(&mut self) {
        let mut loader = Loader::default();
        for (offset, record) in self.log.iter().enumerate().skip(self.log_start) {
            let mut batch = BatchBuilder::new(offset as i64);
            record.append_to(&mut batch, 0);
            assert_eq!(loader.load(&batch.build()), [""; 0]);
        }
        self.core = Core::start(&5, loader, 0, 0);
    }

    /// Carries out the effects, and returns the replies. `is_lost` says of each write whether it fails.
    fn settle(&mut self, mut is_lost: impl FnMut() -> bool) -> Vec<Reply> {
        let mut replies = Vec::new();
        while let effects = self.core.take_effects()
            && !effects.is_empty()
        {
            for effect in effects {
                match effect {
                    Effect::Reply(_, reply) => replies.push(reply),
                    Effect::Errand(Prune(offset)) => self.log_start = self.log_start.max(offset as usize),
                    Effect::Write(write) if is_lost() => {
                        self.core.written(0, write.then, Err(ErrorCode::NOT_ENOUGH_REPLICAS));
                    }
                    Effect::Write(write) => {
                        self.core.written(0, write.then, Ok(self.log.len() as i64));
                        self.log.extend(write.records);
                    }
                    Effect::Log(_) => {}
                }
            }
        }
        replies
    }

    fn call(&mut self, partition: i32, call: Call) -> Reply {
        self.core.call(key(partition), call, WaiterId(0));
        self.settle(|| false).remove(0)
    }
}

#[test]
fn a_key_is_read_and_placed_as_in_kafka() {
    assert_eq!(key(3).to_string(), "a:b:AAAAAAAAAAAAAAAAAAAABw:3");
    assert_eq!(ShareKey::parse(&key(3).to_string()), Some(key(3)));
    assert_eq!(["g", " :AAAAAAAAAAAAAAAAAAAABw:3", "g:x:3"].map(ShareKey::parse), [None, None, None]);
}

#[test]
fn earlier_leaders_and_earlier_states_are_fenced_also_after_a_load() {
    let mut scene = Scene::new();
    assert_eq!(scene.call(0, Call::Read { leader_epoch: 1 }), Err(ErrorCode::INVALID_REQUEST));
    scene.call(0, Call::Initialize { state_epoch: 2, start_offset: -1 }).unwrap();
    scene.call(0, Call::Read { leader_epoch: 4 }).unwrap();
    scene.call(0, accepted(2, 4, 9)).unwrap();
    scene.call(0, Call::Initialize { state_epoch: 2, start_offset: -1 }).unwrap();
    scene.reload();
    assert_eq!(scene.call(0, accepted(2, 3, 8)), Err(ErrorCode::FENCED_LEADER_EPOCH));
    assert_eq!(scene.call(0, Call::Read { leader_epoch: 4 }).unwrap().stored.batches.len(), 1);

    scene.call(0, Call::Initialize { state_epoch: 3, start_offset: 5 }).unwrap();
    scene.reload();
    assert_eq!(scene.call(0, accepted(2, 4, 8)), Err(ErrorCode::FENCED_STATE_EPOCH));
    assert_eq!(scene.call(0, Call::Initialize { state_epoch: 2, start_offset: 0 }), Err(ErrorCode::FENCED_STATE_EPOCH));
    assert_eq!(scene.call(0, Call::Read { leader_epoch: 4 }).unwrap().stored, StoredState::starting_at(5));
    scene.call(0, Call::Delete).unwrap();
    scene.reload();
    assert_eq!(scene.call(0, Call::Summarize), Ok(Found::default()));
}

#[test]
fn a_call_behind_a_failed_write_does_not_succeed() {
    let mut scene = Scene::new();
    scene.core.call(key(0), Call::Initialize { state_epoch: 2, start_offset: 5 }, WaiterId(0));
    scene.core.call(key(0), Call::Read { leader_epoch: 0 }, WaiterId(1));
    let mut fates = [true, false].into_iter();
    assert!(scene.settle(|| fates.next().unwrap()).iter().all(Result::is_err));
    let found = scene.call(0, Call::Read { leader_epoch: 0 });
    scene.reload();
    assert_eq!(scene.call(0, Call::Read { leader_epoch: 0 }), found);
}

#[test]
fn confirmed_updates_survive_failed_writes_pruning_and_loads_and_the_log_shrinks() {
    for seed in 0..100 {
        let (mut scene, mut random) = (Scene::new(), seeded(seed));
        let mut confirmed = Vec::new();
        for partition in 0..3 {
            scene.call(partition, Call::Initialize { state_epoch: 1, start_offset: 0 }).unwrap();
        }
        for offset in 0..300 {
            // The last partition is idle.
            let partition = (random() % 2) as i32;
            match random() % 20 {
                0 => scene.reload(),
                1 => scene.core.expire(0),
                _ => scene.core.call(key(partition), accepted(1, 0, offset), WaiterId(0)),
            }
            if scene.settle(|| random().is_multiple_of(8)).pop().is_some_and(|reply| reply.is_ok()) {
                confirmed.push((partition, offset));
            }
        }
        scene.call(0, Call::Read { leader_epoch: 0 }).unwrap();
        for _ in 0..4 {
            scene.core.expire(0);
            scene.settle(|| false);
        }
        assert!(scene.log.len() - scene.log_start < 12, "seed {seed}: {} of {}", scene.log_start, scene.log.len());
        scene.reload();
        let states = [0, 1, 2].map(|partition| scene.call(partition, Call::Read { leader_epoch: 1 }).unwrap());
        assert!(states.iter().all(|found| found.state_epoch == 1));
        for (partition, offset) in confirmed {
            let batches = &states[partition as usize].stored.batches;
            assert!(batches.iter().any(|batch| batch.offsets.contains(&offset)), "seed {seed}: {offset}");
        }
    }
}
