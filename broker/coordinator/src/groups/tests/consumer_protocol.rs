//! Members of both protocols come, go and crash in one group, from seeds, while answers are lost, writes fail, the topic grows, and the
//! coordinator loads a compacted log. No partition is ever read by two, and in the end each is read by one. The answers themselves are
//! compared with Apache Kafka's in `compat-tests/tests/real/clients/consumer_groups.rs`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use kedge_metadata_state::{
    Dialect, Image, Record,
    image::TopicsImage,
    records::{MetadataRecord, PartitionRecord, TopicRecord},
};
use kedge_protocol::{
    ErrorCode, Uuid,
    batch::BatchBuilder,
    consumer_protocol::{
        ConsumerProtocolAssignment, ConsumerProtocolSubscription, consumer_protocol_assignment::TopicPartition,
    },
    messages::{ConsumerGroupHeartbeatRequest, consumer_group_heartbeat_request::TopicPartitions},
    sample::seeded,
};

use super::{
    super::{
        consumer::{Beat, ConsumerSettings, Matches, Refusal},
        core::{CommitRequest, Core, Effect, JoinRequest, Reply, Settings, SyncRequest, Then},
        group::{CommittedOffset, GroupState},
        records::Loader,
    },
    decode, offset, settings,
};
use crate::machine::{KeyedRecord, Machine, WaiterId, Write, versioned};

pub(super) const TOPIC: Uuid = Uuid::from_bytes([7; 16]);
const CLIENTS: usize = 5;

#[derive(Debug, Default)]
struct Client {
    is_running: bool,
    is_classic: bool,
    is_waiting: bool,
    member_id: String,
    /// Or its generation.
    epoch: i32,
    owned: BTreeSet<i32>,
    /// After an error a member says everything again.
    has_failed: bool,
    /// Of a classic member that has joined: whom it assigns to, if it leads.
    must_sync: Option<Vec<String>>,
    must_join: bool,
}

struct World {
    core: Core,
    settings: Settings,
    now_ms: i64,
    topics: TopicsImage,
    count: i32,
    clients: [Client; CLIENTS],
    names_count: usize,
    writes: VecDeque<Write<Then>>,
    log: Vec<KeyedRecord>,
    loses_answers: bool,
}

pub(super) fn topics(count: i32) -> TopicsImage {
    let partition = |partition_id| PartitionRecord { topic_id: TOPIC, partition_id, leader: -1, ..Default::default() };
    let topic = MetadataRecord::Topic(TopicRecord { name: "t".to_owned(), topic_id: TOPIC });
    let records = [topic].into_iter().chain((0..count).map(partition).map(MetadataRecord::Partition));
    Image::from_records(Dialect::ZOOKEEPER, records.map(Record::from)).unwrap().topics
}

impl World {
    fn new() -> World {
        World::following_kafka_4(false)
    }

    fn following_kafka_4(follows_kafka_4: bool) -> World {
        let (clients, names_count, writes, log) = Default::default();
        let settings = Settings { consumer: ConsumerSettings { follows_kafka_4, ..settings().consumer }, ..settings() };
        let (core, topics) = (Core::new(settings.clone()), topics(6));
        World { core, settings, now_ms: 0, topics, count: 6, clients, names_count, writes, log, loses_answers: false }
    }

    fn name(&mut self) -> String {
        self.names_count += 1;
        format!("m{}", self.names_count)
    }

    /// The first two are static members, and the last subscribes by a pattern.
    fn beat(&mut self, index: usize, member_epoch: i32) {
        let client = &self.clients[index];
        let (is_whole, has_pattern) = (member_epoch == 0 || client.has_failed, index == CLIENTS - 1);
        let owned = TopicPartitions { topic_id: TOPIC, partitions: client.owned.iter().copied().collect() };
        let request = ConsumerGroupHeartbeatRequest {
            group_id: "g".to_owned(),
            member_id: client.member_id.clone(),
            member_epoch,
            instance_id: (index < 2).then(|| format!("i{index}")),
            rebalance_timeout_ms: if is_whole { 300_000 } else { -1 },
            subscribed_topic_names: (is_whole && !has_pattern).then(|| vec!["t".to_owned()]),
            subscribed_topic_regex: (is_whole && has_pattern).then(|| "[s-u]".to_owned()),
            topic_partitions: Some(Vec::from_iter((member_epoch > 0).then_some(owned))),
            ..Default::default()
        };
        let (client_id, client_host) = Default::default();
        let patterns = self.core.patterns_to_match(self.now_ms, &request, &self.topics);
        let matches = Matches::new(["t".to_owned()].into(), &self.topics, self.now_ms);
        let matched = patterns.into_iter().map(|pattern| (pattern, matches.clone())).collect();
        let beat = Beat { request, client_id, client_host, topics: &self.topics, matched };
        beat.check().unwrap();
        self.core.beat(self.now_ms, beat, WaiterId(index as u64));
    }

    /// A client does what is next for it.
    fn step(&mut self, index: usize) {
        let (fresh_member_id, waiter, group_id) = (self.name(), WaiterId(index as u64), "g".to_owned());
        let client = &mut self.clients[index];
        if !client.is_running || client.is_waiting {
            return;
        }
        let (member_id, epoch) = (client.member_id.clone(), client.epoch);
        client.is_waiting = true;
        if !client.is_classic {
            self.beat(index, epoch);
        } else if client.must_join {
            client.owned.clear();
            let subscription = ConsumerProtocolSubscription { topics: vec!["t".to_owned()], ..Default::default() };
            let request = JoinRequest {
                group_id,
                member_id,
                fresh_member_id,
                session_timeout_ms: 45_000,
                rebalance_timeout_ms: 300_000,
                protocol_type: "consumer".to_owned(),
                protocols: vec![("range".to_owned(), versioned(1, &subscription))],
                requires_known_member_id: true,
                topics: self.topics.clone(),
                ..Default::default()
            };
            self.core.join(self.now_ms, request, waiter);
        } else if let Some(members) = client.must_sync.take() {
            let shares = members.iter().zip(0..).map(|(member_id, first)| {
                let partitions = (first..self.count).step_by(members.len()).collect();
                let assigned_partitions = vec![TopicPartition { topic: "t".to_owned(), partitions }];
                (member_id.clone(), versioned(1, &ConsumerProtocolAssignment { assigned_partitions, user_data: None }))
            });
            let assignments = shares.collect();
            let request = SyncRequest { group_id, generation_id: epoch, member_id, assignments, ..Default::default() };
            self.core.sync(self.now_ms, request, waiter);
        } else {
            client.is_waiting = false;
            client.must_join = !self.core.heartbeat(self.now_ms, "g", epoch, &member_id, None).is_none();
        }
    }

    fn hear(&mut self, index: usize, reply: Option<Reply>) {
        let client = &mut self.clients[index];
        (client.is_waiting, client.has_failed) = (false, false);
        match reply {
            _ if !client.is_running => {}
            Some(Reply::Beat(Ok(reply))) => {
                client.epoch = reply.member_epoch;
                if let Some(assignment) = reply.assignment {
                    client.owned = assignment.into_iter().map(|(_, number)| number).collect();
                }
            }
            // Two answers in a row were lost.
            Some(Reply::Beat(Err(Refusal(ErrorCode::FENCED_MEMBER_EPOCH, _)))) => {
                (client.epoch, client.owned) = (0, BTreeSet::new());
            }
            Some(Reply::Beat(Err(Refusal(code, _)))) => {
                let expected = [ErrorCode::COORDINATOR_NOT_AVAILABLE, ErrorCode::UNRELEASED_INSTANCE_ID];
                assert!(expected.contains(&code), "a member that keeps the rules got {code}: {client:?}");
                client.has_failed = true;
            }
            Some(Reply::Join(reply)) => {
                let is_unknown = reply.error == ErrorCode::UNKNOWN_MEMBER_ID;
                client.member_id = if is_unknown { String::new() } else { reply.member_id };
                (client.epoch, client.must_join) = (reply.generation_id, !reply.error.is_none());
                client.must_sync = Some(reply.members.into_iter().map(|member| member.member_id).collect());
            }
            Some(Reply::Sync(reply)) if reply.error.is_none() && !reply.assignment.is_empty() => {
                let topics = decode::<ConsumerProtocolAssignment>(&reply.assignment).assigned_partitions;
                client.owned = topics.into_iter().flat_map(|topic| topic.partitions).collect();
            }
            _ => (client.has_failed, client.must_join) = (true, true),
        }
    }

    fn settle(&mut self) {
        for effect in self.core.take_effects() {
            match effect {
                Effect::Reply(waiter, reply) => self.hear(waiter.0 as usize, (!self.loses_answers).then_some(reply)),
                Effect::Write(write) => self.writes.push_back(write),
                Effect::Log(_) => {}
                Effect::Errand(work) => panic!("{work:?}"),
            }
        }
        let mut owned = self.owned();
        owned.dedup();
        assert_eq!(owned, self.owned(), "read by two: {:#?}\n{:#?}", self.clients, self.core.group("g"));
    }

    fn owned(&self) -> Vec<i32> {
        let mut owned: Vec<i32> = self.clients.iter().flat_map(|client| client.owned.iter().copied()).collect();
        owned.sort();
        owned
    }

    /// What is under way ends; a write that fails may be in the log all the same.
    fn end_writes(&mut self, result: Result<i64, ErrorCode>) {
        for write in std::mem::take(&mut self.writes) {
            if result != Err(ErrorCode::NOT_ENOUGH_REPLICAS) {
                self.log.extend(write.records);
            }
            self.core.written(self.now_ms, write.then, result);
        }
    }

    fn loaded(&self, is_compacted: bool) -> Core {
        let last: BTreeMap<_, usize> = self.log.iter().map(|record| &record.key).zip(0..).collect();
        let mut batch = BatchBuilder::new(0);
        batch.append(0, None, None, &[]);
        for (record, place) in self.log.iter().zip(0..) {
            if !is_compacted || (last[&record.key] == place && record.value.is_some()) {
                batch.append(0, Some(&record.key), record.value.as_deref(), &[]);
            }
        }
        let mut loader = Loader::default();
        assert_eq!(loader.load(&batch.build()), Vec::<String>::new());
        Core::with_groups(self.settings.clone(), loader.finish(), self.now_ms)
    }

    fn change_coordinator(&mut self, is_compacted: bool) {
        (self.core, self.writes) = (self.loaded(is_compacted), VecDeque::new());
        for index in 0..CLIENTS {
            if self.clients[index].is_waiting {
                self.hear(index, None);
            }
        }
    }

    /// Starts a client, or stops it: in order, or by a crash.
    fn toggle(&mut self, index: usize, choice: bool) {
        let (name, client) = (self.name(), &mut self.clients[index]);
        if client.is_waiting {
        } else if !client.is_running {
            let is_classic = choice && index >= 2;
            let member_id = if is_classic { String::new() } else { name };
            *client = Client { is_running: true, is_classic, member_id, must_join: true, ..Default::default() };
        } else {
            (client.is_running, client.owned) = (false, BTreeSet::new());
            if choice && client.is_classic {
                self.core.leave(self.now_ms, "g", &[(client.member_id.clone(), None)]);
            } else if choice {
                client.is_waiting = true;
                self.beat(index, if index == 0 { -2 } else { -1 });
            }
        }
    }

    /// A step, and its answer.
    fn call(&mut self, index: usize) {
        self.step(index);
        self.settle();
        self.end_writes(Ok(0));
        self.settle();
    }

    fn pass(&mut self, time_ms: i64) {
        self.now_ms += time_ms;
        self.core.tick(self.now_ms);
    }

    /// Whether the coordinator would accept a client's commit for this partition.
    fn may_commit(&self, index: usize, epoch: i32, number: i32) -> bool {
        let group = self.core.group("g").and_then(|group| group.consumer.as_ref());
        let partitions = [Some((TOPIC, number))].into_iter();
        group.is_some_and(|group| group.check_commit(&self.clients[index].member_id, epoch, partitions).is_ok())
    }

    fn is_consumer(&self) -> bool {
        self.core.group("g").is_some_and(|group| group.consumer.is_some())
    }
}

#[test]
fn no_partition_is_read_by_two_and_each_finds_its_reader() {
    let mut changes_count = 0;
    let step = if std::env::var_os("KEDGE_LONG").is_some() { 1 } else { 5 };
    for seed in (0..400).step_by(step) {
        let (mut world, mut random) = (World::following_kafka_4(seed % 3 > 0), seeded(seed));
        println!("seed {seed}");
        for _ in 0..1_500 {
            let (index, choice, was_consumer) =
                (random() as usize % CLIENTS, random().is_multiple_of(2), world.is_consumer());
            world.loses_answers = random().is_multiple_of(20);
            match random() % 200 {
                0..=3 => world.toggle(if seed % 2 == 0 { index } else { 2 + index % 3 }, choice),
                4 => world.change_coordinator(choice),
                // Only the coordinator's assignors look at the topic again by themselves.
                5 if was_consumer => (world.count, world.topics) = (world.count + 1, topics(world.count + 1)),
                6..=8 => world.end_writes(Err(if choice {
                    ErrorCode::NOT_ENOUGH_REPLICAS
                } else {
                    ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND
                })),
                9..=50 => world.end_writes(Ok(0)),
                51..=80 => world.pass(500),
                _ => world.step(index),
            }
            world.settle();
            let is_downgraded = was_consumer && !world.is_consumer();
            // Nobody has heard of it yet, and nothing else will make the group join again.
            if is_downgraded && seed >= 300 {
                world.end_writes(Ok(0));
                world.change_coordinator(choice);
                break;
            }
            changes_count += usize::from(is_downgraded);
        }
        world.loses_answers = false;
        for round in 0..150 * CLIENTS {
            world.call(round % CLIENTS);
            world.pass(200);
            world.settle();
        }
        if world.clients.iter().any(|client| client.is_running) {
            assert_eq!(world.owned(), Vec::from_iter(0..world.count), "{:#?}", world.core.group("g"));
            assert_eq!(world.core.describe("g").unwrap().state, GroupState::Stable);
            assert_eq!(world.loaded(true).describe("g"), world.core.describe("g"));
        }
    }
    assert!(changes_count * step > 50, "groups went back to the classic protocol {changes_count} times");
}

#[test]
fn a_member_that_does_not_revoke_is_fenced_and_a_deleted_group_leaves_nothing() {
    let mut world = World::new();
    for index in [2, 3] {
        world.toggle(index, false);
        world.call(index);
    }
    for _ in 0..59 {
        world.clients[2].owned = (0..6).collect();
        world.call(2);
        world.pass(5_000);
        world.call(3);
        assert!(world.clients[3].owned.is_empty());
    }
    world.clients[2] = Client::default();
    world.pass(5_000);
    world.call(3);
    assert_eq!(world.clients[3].owned.len(), 6);
    world.pass(45_000);
    world.core.expire(world.now_ms);
    world.call(0);
    let last: BTreeMap<_, _> = world.log.iter().map(|record| (&record.key, &record.value)).collect();
    assert!(last.values().all(|value| value.is_none()) && world.core.count() == 0, "{last:?}");
}

#[test]
fn an_earlier_epoch_may_commit_only_for_partitions_that_the_member_has_held_since() {
    let mut world = World::new();
    let rebalance = |world: &mut World, index| {
        world.toggle(index, index == 3 && world.clients[3].is_running);
        (0..8).for_each(|round| world.call(2 + round % 2));
        (world.clients[2].epoch, Vec::from_iter(world.clients[2].owned.clone()))
    };
    let (first, _) = rebalance(&mut world, 2);
    let (second, kept) = rebalance(&mut world, 3);
    let accepted = |world: &World, epoch| Vec::from_iter((0..6).filter(|number| world.may_commit(2, epoch, *number)));
    assert_eq!((accepted(&world, first), kept.len()), (kept.clone(), 3));

    let (third, all) = rebalance(&mut world, 3);
    assert_eq!(all.len(), 6);
    for _ in 0..2 {
        let expected = [vec![], kept.clone(), kept.clone(), all.clone(), vec![]];
        assert_eq!([first - 1, first, second, third, third + 1].map(|epoch| accepted(&world, epoch)), expected);
        world.change_coordinator(true);
    }

    // One partition that fails refuses the whole commit.
    world
        .core
        .set_consumer_settings(ConsumerSettings { follows_kafka_4: true, ..settings().consumer }, Default::default());
    for (numbers, expected) in [(kept, ErrorCode::NONE), (all, ErrorCode::STALE_MEMBER_EPOCH)] {
        let committed = CommittedOffset { topic_id: Some(TOPIC), ..offset(1, 0) };
        let offsets = numbers.iter().map(|number| (("t".to_owned(), *number), committed.clone())).collect();
        let (group_id, member_id) = ("g".to_owned(), world.clients[2].member_id.clone());
        let request = CommitRequest { group_id, member_id, generation_id: first, offsets, ..Default::default() };
        world.core.commit(world.now_ms, request, WaiterId(0));
        if expected.is_none() {
            world.settle();
            world.end_writes(Ok(0));
        }
        assert_eq!(
            world.core.take_effects(),
            [Effect::Reply(WaiterId(0), Reply::Commit(vec![expected; numbers.len()]))]
        );
    }
}

#[test]
fn members_that_join_within_the_assignment_interval_are_assigned_together() {
    let mut world = World::following_kafka_4(true);
    let epochs = |world: &World| {
        let group = world.core.group("g").unwrap().consumer.as_ref().unwrap();
        (group.epoch, group.assignment_epoch)
    };
    for index in 0..4 {
        world.toggle(index, false);
        world.call(index);
    }
    assert_eq!((epochs(&world), world.clients[0].owned.len()), ((5, 2), 6));
    world.pass(999);
    world.call(0);
    assert_eq!(epochs(&world), (5, 2));
    world.pass(1);
    (0..12).for_each(|round| world.call(round % 4));
    assert_eq!((epochs(&world), world.owned().len()), ((5, 5), 6));
    assert!(world.clients[..4].iter().all(|client| !client.owned.is_empty()));
}

#[test]
fn a_full_classic_group_is_left_as_it_is() {
    let mut world = World::new();
    let consumer = ConsumerSettings { max_size: 1, ..settings().consumer };
    world.core = Core::new(Settings { initial_rebalance_delay_ms: 0, consumer, ..settings() });
    world.toggle(2, true);
    (0..3).for_each(|_| world.call(2));
    world.toggle(3, false);
    world.step(3);
    let refusal = Reply::Beat(Err(ErrorCode::GROUP_MAX_SIZE_REACHED.into()));
    assert_eq!(world.core.take_effects(), [Effect::Reply(WaiterId(3), refusal)]);
    assert_eq!(world.core.describe("g").unwrap().state, GroupState::Stable);
}

#[test]
fn while_writes_fail_the_group_is_written_once_a_second() {
    let mut world = World::new();
    world.toggle(2, false);
    let tries = (0..100).filter(|_| {
        world.step(2);
        world.settle();
        let is_tried = !world.writes.is_empty();
        world.end_writes(Err(ErrorCode::NOT_ENOUGH_REPLICAS));
        world.settle();
        world.pass(100);
        is_tried
    });
    assert_eq!((tries.count(), world.owned().len()), (11, 0));
    world.pass(1_000);
    world.call(2);
    assert_eq!((world.owned().len(), world.loaded(true).describe("g")), (6, world.core.describe("g")));
}
