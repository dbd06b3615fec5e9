//! Share groups under random joins, failures and changes of the coordinator.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use kedge_metadata_state::{TopicIdPartition, image::TopicsImage};
use kedge_protocol::{ErrorCode, messages::ShareGroupHeartbeatRequest, sample::seeded};

use super::{
    super::{
        consumer::Refusal,
        core::{CommitRequest, Core, Effect, JoinRequest, Reply, Then},
        share::{Change, ShareBeat, StateWork},
    },
    compacted,
    consumer_protocol::{TOPIC, topics},
    offset, settings,
};
use crate::{
    machine::{KeyedRecord, Machine, WaiterId, Write},
    share_state::Call,
};

const OPERATOR: WaiterId = WaiterId(99);

struct World {
    core: Core,
    now_ms: i64,
    topics: TopicsImage,
    /// Each member's epoch and partitions.
    members: BTreeMap<u64, (i32, BTreeSet<i32>)>,
    /// The members whose heartbeat has no response yet.
    waiting: BTreeSet<u64>,
    writes: VecDeque<Write<Then>>,
    log: Vec<KeyedRecord>,
    works: Vec<StateWork>,
    /// Calls that have timed out, and can still arrive.
    late_calls: Vec<(TopicIdPartition, Call)>,
    /// The share coordinator: each partition's state epoch, and whether a member may have used that state.
    states: BTreeMap<i32, (i32, bool)>,
    operator_replies: Vec<Reply>,
}

impl World {
    fn new(partitions_count: i32) -> World {
        let (members, waiting, writes, log, works, late_calls, states, operator_replies) = Default::default();
        let (core, topics) = (Core::new(settings()), topics(partitions_count));
        World { core, now_ms: 0, topics, members, waiting, writes, log, works, late_calls, states, operator_replies }
    }

    fn beat(&mut self, member: u64, leaves: bool) {
        if !self.waiting.insert(member) {
            return;
        }
        let epoch = self.members.entry(member).or_default().0;
        let request = ShareGroupHeartbeatRequest {
            group_id: "g".to_owned(),
            member_id: member.to_string(),
            member_epoch: if leaves { -1 } else { epoch },
            subscribed_topic_names: (epoch == 0).then(|| vec!["t".to_owned()]),
            ..Default::default()
        };
        let beat = ShareBeat { request, client_id: String::new(), client_host: String::new(), topics: &self.topics };
        self.core.turn_or_new("g", self.now_ms, |group, turn| group.share_beat(beat, WaiterId(member), turn));
        self.take_effects();
    }

    fn take_effects(&mut self) {
        for effect in self.core.take_effects() {
            if let Effect::Reply(waiter, _) = effect {
                self.waiting.remove(&waiter.0);
            }
            match effect {
                Effect::Reply(OPERATOR, reply) => self.operator_replies.push(reply),
                Effect::Reply(WaiterId(member), Reply::Beat(Ok(reply))) if reply.member_epoch > 0 => {
                    let (epoch, assigned) = self.members.entry(member).or_default();
                    *epoch = reply.member_epoch;
                    if let Some(assignment) = reply.assignment {
                        *assigned = assignment.into_iter().map(|(_, number)| number).collect();
                    }
                    for number in &*assigned {
                        self.states.get_mut(number).expect("an assigned partition has a state").1 = true;
                    }
                }
                Effect::Reply(WaiterId(member), _) => _ = self.members.remove(&member),
                Effect::Write(write) => self.writes.push_back(write),
                Effect::Errand(work) => self.works.push(work),
                Effect::Log(_) => {}
            }
        }
    }

    fn end_write(&mut self, is_in_log: bool, is_confirmed: bool) {
        let Some(write) = self.writes.pop_front() else { return };
        self.log.extend(write.records.into_iter().filter(|_| is_in_log));
        let result = if is_in_log && is_confirmed { Ok(0) } else { Err(ErrorCode::REQUEST_TIMED_OUT) };
        self.core.written(self.now_ms, write.then, result);
        self.take_effects();
    }

    fn call(&mut self, (id, call): (TopicIdPartition, Call)) {
        let Call::Initialize { state_epoch, .. } = call else {
            self.states.remove(&id.partition_id);
            return;
        };
        let known = self.states.entry(id.partition_id).or_default();
        if state_epoch > known.0 {
            assert!(!known.1, "a used state is replaced");
            known.0 = state_epoch;
        }
    }

    fn end_work(&mut self, succeeds: bool) {
        let Some(work) = self.works.pop() else { return };
        match succeeds {
            true => work.calls.iter().for_each(|call| self.call(call.clone())),
            false => self.late_calls.extend(work.calls.iter().cloned()),
        }
        self.core.end_state_work(self.now_ms, work, succeeds.then_some(()).ok_or(ErrorCode::REQUEST_TIMED_OUT));
        self.take_effects();
    }

    fn settle(&mut self) {
        while !self.writes.is_empty() || !self.works.is_empty() {
            self.end_write(true, true);
            self.end_work(true);
        }
    }

    fn change_coordinator(&mut self) {
        self.core = Core::with_groups(settings(), compacted(&self.log), self.now_ms);
        self.writes.clear();
        self.waiting.clear();
        self.late_calls.extend(self.works.drain(..).flat_map(|work| work.calls));
    }

    /// Lets these members send heartbeats until nothing changes any more.
    fn converge(&mut self, members_count: u64) {
        for member in (0..4).flat_map(|_| 0..members_count) {
            self.now_ms += 1_000;
            self.beat(member, false);
            self.settle();
        }
    }

    fn operator_reply(&mut self) -> Reply {
        self.take_effects();
        self.settle();
        self.operator_replies.pop().expect("it is answered")
    }

    fn change(&mut self, change: Change) -> Reply {
        self.core.turn_or_new("g", self.now_ms, |group, turn| group.change_share(change, &self.topics, OPERATOR, turn));
        self.operator_reply()
    }
}

#[test]
fn only_partitions_with_a_state_are_assigned_and_no_used_state_is_replaced() {
    for seed in 0..300 {
        let (mut random, mut count) = (seeded(seed), 1);
        let mut world = World::new(count);
        for _ in 0..200 {
            let mut below = |limit: u64| random() % limit;
            match below(20) {
                0..6 => world.beat(below(4), below(6) == 0),
                6..13 => world.end_write(below(12) > 0, below(12) > 0),
                13..15 => world.end_work(below(3) > 0),
                15 if below(3) == 0 => world.change_coordinator(),
                16 if count < 7 => {
                    count += 1;
                    world.topics = topics(count);
                }
                17 if let Some(call) = world.late_calls.pop() => world.call(call),
                _ => {
                    world.now_ms += if below(20) == 0 { 45_000 } else { 600 };
                    world.core.tick(world.now_ms);
                    world.take_effects();
                }
            }
        }
        world.settle();
        world.converge(4);
        let assigned = || world.members.values().map(|(_, assigned)| assigned);
        assert!(assigned().all(|it| !it.is_empty()), "seed {seed}: {:?}", world.members);
        assert_eq!(assigned().flatten().copied().collect::<BTreeSet<_>>(), (0..count).collect(), "seed {seed}");
        let before = world.members.clone();
        world.change_coordinator();
        world.converge(4);
        assert_eq!(world.members, before, "seed {seed}");
    }
}

#[test]
fn a_share_group_is_no_consumer_group_and_is_deleted_after_its_states() {
    let mut world = World::new(2);
    world.converge(1);
    assert_eq!(world.change(Change::DeleteAll), Reply::Share(Err(Refusal(ErrorCode::NON_EMPTY_GROUP, None))));
    world.beat(0, true);
    world.settle();

    let request = CommitRequest { group_id: "g".to_owned(), generation_id: -1, ..Default::default() };
    world.core.commit(0, CommitRequest { offsets: vec![(("t".to_owned(), 0), offset(1, 0))], ..request }, OPERATOR);
    assert_eq!(world.operator_reply(), Reply::Commit(vec![ErrorCode::GROUP_ID_NOT_FOUND]));
    world.core.join(
        0,
        JoinRequest { group_id: "g".to_owned(), session_timeout_ms: 6_000, ..Default::default() },
        OPERATOR,
    );
    assert!(matches!(world.operator_reply(), Reply::Join(it) if it.error == ErrorCode::INCONSISTENT_GROUP_PROTOCOL));
    world.core.expire(i64::MAX / 2);
    world.core.delete_group(0, "g", OPERATOR);
    assert_eq!(world.operator_reply(), Reply::Delete(ErrorCode::NON_EMPTY_GROUP));

    assert_eq!(world.change(Change::DeleteTopics([TOPIC].into())), Reply::Share(Ok(())));
    assert!(world.states.is_empty());
    world.core.delete_group(0, "g", OPERATOR);
    assert_eq!(world.operator_reply(), Reply::Delete(ErrorCode::NONE));
    world.change_coordinator();
    assert_eq!(world.core.count(), 0);
}
