//! Streams groups: the sizes of internal topics, the assignment, and random histories with failures and changes of the coordinator.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use kedge_metadata_state::image::TopicsImage;
use kedge_protocol::{
    ErrorCode,
    messages::{
        StreamsGroupHeartbeatRequest,
        streams_group_heartbeat_request::{
            CopartitionGroup, Endpoint, Subtopology, TaskIds, TaskOffset, TopicInfo, Topology,
        },
    },
    sample::seeded,
};

use super::{
    super::{
        consumer::Refusal,
        core::{CommitRequest, Core, Effect, JoinRequest, Reply, Then},
        group::GroupState,
        streams::{StreamsBeat, StreamsReply},
    },
    compacted, named_topics, offset, settings,
};
use crate::machine::{KeyedRecord, Machine, WaiterId, Write};

const OPERATOR: WaiterId = WaiterId(99);

/// Reads `a b>c:d`: the inputs, the repartition topics that it writes, and its changelogs. An input that begins with `r` is a repartition
/// topic, and `r=4` has a fixed size. A leading `&` joins all inputs.
fn subtopology(id: usize, text: &str) -> Subtopology {
    let (rest, changelogs) = text.split_once(':').unwrap_or((text, ""));
    let (inputs, sinks) = rest.split_once('>').unwrap_or((rest, ""));
    let info = |text: &str| {
        let (name, size) = text.split_once('=').unwrap_or((text, "0"));
        TopicInfo { name: name.to_owned(), partitions: size.parse().unwrap(), ..Default::default() }
    };
    let (own, sources): (Vec<_>, Vec<_>) =
        inputs.trim_start_matches('&').split_whitespace().partition(|it| it.starts_with('r'));
    let join = CopartitionGroup {
        source_topics: (0..sources.len() as i16).collect(),
        source_topic_regex: Vec::new(),
        repartition_source_topics: (0..own.len() as i16).collect(),
    };
    Subtopology {
        subtopology_id: id.to_string(),
        source_topics: sources.into_iter().map(str::to_owned).collect(),
        source_topic_regex: Vec::new(),
        state_changelog_topics: changelogs.split_whitespace().map(info).collect(),
        repartition_sink_topics: sinks.split_whitespace().map(str::to_owned).collect(),
        repartition_source_topics: own.into_iter().map(info).collect(),
        copartition_groups: Vec::from_iter(inputs.starts_with('&').then_some(join)),
    }
}

type Tasks = BTreeSet<(String, i32)>;

#[derive(Clone, Debug, Default, PartialEq)]
struct Thread {
    epoch: i32,
    /// What it was told, and what it runs: the active tasks and the standby tasks.
    told: [Tasks; 2],
    runs: [Tasks; 2],
    /// What it has last reported. None after an error.
    reported: Option<[Tasks; 2]>,
}

struct World {
    core: Core,
    now_ms: i64,
    topics: TopicsImage,
    topology: Topology,
    /// Threads 0 and 1 are one process, 2 and 3 the next, and so on.
    threads: BTreeMap<u64, Thread>,
    waiting: BTreeSet<u64>,
    writes: VecDeque<Write<Then>>,
    log: Vec<KeyedRecord>,
    last_reply: Option<Reply>,
}

impl World {
    fn new(subtopologies: &[&str], topics: &[(&str, i32)]) -> World {
        let subtopologies = subtopologies.iter().enumerate().map(|(id, text)| subtopology(id, text)).collect();
        let (core, topics, topology) =
            (Core::new(settings()), named_topics(topics), Topology { epoch: 0, subtopologies });
        let (threads, waiting, writes, log, last_reply) = Default::default();
        World { core, now_ms: 0, topics, topology, threads, waiting, writes, log, last_reply }
    }

    fn standard() -> World {
        World::new(&["a>r", "r:log"], &[("a", 4), ("r", 4), ("log", 4)])
    }

    fn send(&mut self, number: u64, change: impl FnOnce(&mut StreamsGroupHeartbeatRequest)) {
        if !self.waiting.insert(number) {
            return;
        }
        let thread = self.threads.entry(number).or_default();
        // A thread that is starting a task reports it.
        if (0..2).any(|role| !thread.told[role].is_subset(&thread.runs[role])) {
            thread.runs = thread.told.clone();
        }
        let reports =
            thread.reported.replace(thread.runs.clone()).is_none_or(|it| it != thread.runs) || thread.epoch == 0;
        let ids = |(id, number): &(String, i32)| TaskIds { subtopology_id: id.clone(), partitions: vec![*number] };
        let [active_tasks, standby_tasks] =
            thread.runs.each_ref().map(|tasks| reports.then(|| tasks.iter().map(ids).collect()));
        let mut request = StreamsGroupHeartbeatRequest {
            group_id: "g".to_owned(),
            member_id: number.to_string(),
            member_epoch: thread.epoch,
            rebalance_timeout_ms: 60_000,
            topology: (thread.epoch == 0).then(|| self.topology.clone()),
            active_tasks,
            standby_tasks,
            warmup_tasks: reports.then(Vec::new),
            process_id: Some((number / 2).to_string()),
            ..Default::default()
        };
        change(&mut request);
        let beat = StreamsBeat {
            request,
            api_version: 1,
            client_id: String::new(),
            client_host: String::new(),
            topics: &self.topics,
        };
        match beat.check() {
            Ok(()) => self.core.streams_beat(self.now_ms, &beat, WaiterId(number)),
            Err(refusal) => self.core.answer(WaiterId(number), Reply::Streams(Err(refusal))),
        }
        self.take_effects();
    }

    fn ask(
        &mut self,
        number: u64,
        change: impl FnOnce(&mut StreamsGroupHeartbeatRequest),
    ) -> Result<StreamsReply, ErrorCode> {
        self.send(number, change);
        let Reply::Streams(reply) = self.settle() else { panic!() };
        reply.map(|reply| *reply).map_err(|Refusal(code, _)| code)
    }

    fn leave(&mut self, number: u64) {
        self.threads.remove(&number);
        self.send(number, |request| (request.member_epoch, request.topology) = (-1, None));
    }

    fn take_effects(&mut self) {
        for effect in self.core.take_effects() {
            match effect {
                Effect::Reply(WaiterId(number), reply) => {
                    if self.waiting.remove(&number) {
                        self.receive(number, &reply);
                    }
                    self.last_reply = Some(reply);
                }
                Effect::Write(write) => self.writes.push_back(write),
                _ => {}
            }
        }
    }

    fn receive(&mut self, number: u64, reply: &Reply) {
        let thread = self.threads.get_mut(&number).unwrap();
        match reply {
            Reply::Streams(Ok(reply)) if reply.response.member_epoch > 0 => {
                thread.epoch = reply.response.member_epoch;
                for (told, sent) in
                    thread.told.iter_mut().zip([&reply.response.active_tasks, &reply.response.standby_tasks])
                {
                    if let Some(sent) = sent {
                        *told = sent
                            .iter()
                            .flat_map(|it| it.partitions.iter().map(|n| (it.subtopology_id.clone(), *n)))
                            .collect();
                    }
                }
            }
            Reply::Streams(Err(Refusal(ErrorCode::COORDINATOR_NOT_AVAILABLE, _))) => thread.reported = None,
            _ => _ = self.threads.remove(&number),
        }
    }

    /// A thread starts and stops tasks as it was told.
    fn obey(&mut self, number: u64) {
        if let Some(thread) = self.threads.get_mut(&number).filter(|_| !self.waiting.contains(&number)) {
            thread.runs = thread.told.clone();
        }
        let (mut active, mut in_process) = (BTreeSet::new(), BTreeSet::new());
        for (number, Thread { runs, .. }) in &self.threads {
            assert!(runs[0].iter().all(|task| active.insert(task)), "a task is active twice");
            assert!(
                runs.iter().flatten().all(|task| in_process.insert((number / 2, task))),
                "a process has a task twice"
            );
        }
    }

    fn end_write(&mut self, is_in_log: bool, is_confirmed: bool) {
        let Some(write) = self.writes.pop_front() else { return };
        self.log.extend(write.records.into_iter().filter(|_| is_in_log));
        let result = if is_in_log && is_confirmed { Ok(0) } else { Err(ErrorCode::REQUEST_TIMED_OUT) };
        self.core.written(self.now_ms, write.then, result);
        self.take_effects();
    }

    fn settle(&mut self) -> Reply {
        self.take_effects();
        while !self.writes.is_empty() {
            self.end_write(true, true);
        }
        self.last_reply.clone().unwrap_or(Reply::Mark(Ok(())))
    }

    fn change_coordinator(&mut self) {
        self.core = Core::with_groups(settings(), compacted(&self.log), self.now_ms);
        self.writes.clear();
        self.waiting.clear();
        self.threads.values_mut().for_each(|thread| thread.reported = None);
    }

    /// Lets these threads run until the group is stable. Returns the numbers of their active tasks, and that of all standby tasks.
    fn converge(&mut self, numbers: impl Iterator<Item = u64> + Clone) -> (Vec<usize>, usize) {
        for _ in 0..16 {
            self.now_ms += 5_000;
            self.core.tick(self.now_ms);
            self.settle();
            for number in numbers.clone() {
                self.send(number, |_| {});
                self.settle();
                self.obey(number);
            }
        }
        assert_eq!(self.core.group("g").unwrap().state, GroupState::Stable);
        let mut active = Vec::from_iter(numbers.clone().map(|number| self.threads[&number].runs[0].len()));
        active.sort();
        (active, numbers.map(|number| self.threads[&number].runs[1].len()).sum())
    }

    fn commit(&mut self, member_id: &str, generation_id: i32, partition: i32) -> ErrorCode {
        let offsets = vec![(("a".to_owned(), partition), offset(7, 0))];
        let (group_id, member_id) = ("g".to_owned(), member_id.to_owned());
        self.core.commit(
            self.now_ms,
            CommitRequest { group_id, member_id, generation_id, offsets, ..Default::default() },
            OPERATOR,
        );
        let Reply::Commit(codes) = self.settle() else { panic!() };
        codes[0]
    }
}

#[test]
fn no_task_runs_twice_and_every_task_runs_in_the_end() {
    for seed in 0..60 {
        let (mut world, mut random) = (World::standard(), seeded(seed));
        for _ in 0..400 {
            let number = random() % 5;
            match random() % 40 {
                0 => world.change_coordinator(),
                1 => world.end_write(random() % 2 == 0, false),
                2 if !world.waiting.contains(&number) => world.leave(number),
                // The response is lost.
                3 if world.writes.is_empty() => {
                    world.obey(number);
                    let Some(before) = world.threads.get(&number).cloned() else { continue };
                    world.send(number, |_| {});
                    world.settle();
                    world.threads.insert(number, Thread { reported: None, ..before });
                }
                4..=15 => world.send(number, |_| {}),
                16..=27 => world.end_write(true, true),
                _ => world.obey(number),
            }
            world.now_ms += 100;
        }
        assert_eq!(world.converge(0..5), (vec![1, 1, 2, 2, 2], 4), "seed {seed}");
        let before = world.core.group("g").unwrap().streams.as_ref().unwrap().described();
        world.change_coordinator();
        world.converge(0..5);
        assert_eq!(world.core.group("g").unwrap().streams.as_ref().unwrap().described(), before, "seed {seed}");
    }
}

#[test]
fn internal_topics_get_the_sizes_that_kafka_gives_them() {
    let outcome = |subtopologies: &[&str], more: &[(&str, i32)]| {
        let mut world = World::new(subtopologies, &[&[("a", 2), ("b", 6)], more].concat());
        match world.ask(0, |_| {}) {
            Ok(reply) if reply.missing_topics.is_empty() => reply.response.status.unwrap().remove(0).status_detail,
            Ok(reply) => {
                Vec::from_iter(reply.missing_topics.iter().map(|it| format!("{}={}", it.name, it.num_partitions)))
                    .join(" ")
            }
            Err(code) => {
                assert!(world.core.group("g").is_none() && world.log.is_empty());
                code.to_string()
            }
        }
    };
    assert_eq!(outcome(&["a b>r:log", "r>r2", "r2:log2"], &[]), "log=6 log2=6 r=6 r2=6");
    assert_eq!(outcome(&["b>r", "&a r:log"], &[]), "log=2 r=2");
    assert_eq!(outcome(&["a>r", "b>r2", "&r r2:log"], &[]), "log=6 r=6 r2=6");
    assert_eq!(outcome(&["a>r", "b>r2", "&r=3 r2:log"], &[("r", 3)]), "log=3 r2=3");
    // Kafka visits the subtopology "11" before "5", and so does not know the size of r yet.
    let mut many = ["a"; 12];
    (many[5], many[11], many[9]) = ("b>r", "a r>r2", "r2");
    assert_eq!(outcome(&many, &[]), "r=6 r2=2");
    assert_eq!(outcome(&["a c d"], &[]), "Source topics c, d are missing.");
    assert!(outcome(&["&a b"], &[]).ends_with("same number of partitions: [{a=2, b=6}]"));
    assert!(outcome(&["b>r", "&a r=3"], &[]).starts_with("Number of partitions [3] of repartition topic [r]"));
    assert!(outcome(&["b:log"], &[("log", 2)]).ends_with("expected 6, found 2"));
    for invalid in [&["r>r2", "r2>r"][..], &["a r"], &[":log"], &["a:log=2"], &["a>r", "r=200000"], &["a"; 2_001]] {
        assert_eq!(outcome(invalid, &[]), ErrorCode::STREAMS_INVALID_TOPOLOGY.to_string(), "{invalid:?}");
    }
}

#[test]
fn tasks_stay_with_their_state() {
    let mut world = World::standard();
    assert_eq!(world.converge(0..2), (vec![4, 4], 0));
    let before = world.threads.clone();
    assert_eq!(world.converge(0..4), (vec![2, 2, 2, 2], 4));
    assert!((0..2).all(|number| world.threads[&number].runs[0].is_subset(&before[&number].runs[0])));

    let mut without_standbys = settings().consumer;
    without_standbys.streams.num_standby_replicas = 0;
    world.core.set_consumer_settings(without_standbys, Default::default());
    assert_eq!(world.converge(0..4), (vec![2, 2, 2, 2], 0));

    // A process that restarts has new member IDs, and reports what it finds on its disk.
    let mut world = World::standard();
    let mut delayed = settings().consumer;
    delayed.streams.initial_rebalance_delay_ms = 3_000;
    world.core.set_consumer_settings(delayed, Default::default());
    for (number, partitions) in [(0, [0, 3]), (2, [1, 2])] {
        let offsets = partitions.map(|partition| TaskOffset { subtopology_id: "1".to_owned(), partition, offset: 5 });
        let reply = world.ask(number, |request| request.task_offsets = Some(offsets.into())).unwrap();
        assert_eq!(reply.response.active_tasks, Some(Vec::new()));
    }
    world.converge([0, 2].into_iter());
    assert!([0, 3].iter().all(|number| world.threads[&0].runs[0].contains(&("1".to_owned(), *number))));
}

#[test]
fn partitions_that_were_added_while_the_group_had_no_coordinator_get_tasks() {
    let mut world = World::new(&["a"], &[("a", 2)]);
    assert_eq!(world.converge(0..1).0, [2]);
    world.topics = named_topics(&[("a", 3)]);
    world.change_coordinator();
    assert_eq!(world.converge(0..1).0, [3]);
}

#[test]
fn an_earlier_epoch_commits_only_for_tasks_that_were_active_ever_since() {
    let mut world = World::new(&["a"], &[("a", 2)]);
    world.converge(0..2);
    let (epoch, own) = (world.threads[&0].epoch, world.threads[&0].runs[0].first().unwrap().1);
    world.leave(1);
    assert_eq!(world.converge(0..1).0, [2]);
    world.change_coordinator();
    assert_eq!(world.commit("0", epoch, own), ErrorCode::NONE);
    assert_eq!(world.commit("0", epoch, 1 - own), ErrorCode::STALE_MEMBER_EPOCH);
    assert_eq!(world.commit("1", epoch, own), ErrorCode::UNKNOWN_MEMBER_ID);
    assert_eq!(world.commit("", -1, own), ErrorCode::UNKNOWN_MEMBER_ID);
}

#[test]
fn the_offsets_survive_a_change_of_protocol_in_both_directions() {
    let mut world = World::standard();
    let join = |world: &mut World| {
        let request = JoinRequest {
            group_id: "g".to_owned(),
            fresh_member_id: "c".to_owned(),
            session_timeout_ms: 10_000,
            rebalance_timeout_ms: 10_000,
            protocol_type: "consumer".to_owned(),
            protocols: vec![("stream".to_owned(), Default::default())],
            ..Default::default()
        };
        world.core.join(world.now_ms, request, OPERATOR);
        world.now_ms += 3_000;
        world.core.tick(world.now_ms);
        let Reply::Join(reply) = world.settle() else { panic!() };
        reply.error
    };
    world.commit("", -1, 0);
    assert_eq!(join(&mut world), ErrorCode::NONE);
    assert_eq!(world.ask(0, |_| {}).unwrap_err(), ErrorCode::GROUP_ID_NOT_FOUND);
    world.core.leave(world.now_ms, "g", &[("c".to_owned(), None)]);
    world.converge(0..1);
    assert_eq!(join(&mut world), ErrorCode::INCONSISTENT_GROUP_PROTOCOL);
    // The offsets of a topic that the application reads never expire.
    world.core.expire(i64::MAX / 2);
    world.settle();
    world.change_coordinator();
    assert_eq!((world.core.list()[0].group_type, world.core.offsets("g").unwrap().len()), ("streams", 1));
    world.leave(0);
    world.settle();
    assert_eq!(join(&mut world), ErrorCode::NONE);
    world.change_coordinator();
    assert_eq!((world.core.list()[0].group_type, world.core.offsets("g").unwrap().len()), ("classic", 1));
}

#[test]
fn a_static_member_gets_its_tasks_back_without_a_new_epoch() {
    let mut world = World::standard();
    let of_instance = |request: &mut StreamsGroupHeartbeatRequest| request.instance_id = Some("i".to_owned());
    world.ask(0, of_instance).unwrap();
    world.converge([0, 2].into_iter());
    assert_eq!(world.ask(1, of_instance).unwrap_err(), ErrorCode::UNRELEASED_INSTANCE_ID);
    let before = world.threads[&0].clone();
    world.ask(0, |request| (request.member_epoch, request.instance_id) = (-2, Some("i".to_owned()))).unwrap();
    world.change_coordinator();
    world.ask(1, of_instance).unwrap();
    assert_eq!((world.threads[&1].epoch, &world.threads[&1].told), (before.epoch, &before.told));
}

#[test]
fn members_learn_of_endpoints_and_of_a_shutdown() {
    let mut world = World::new(&["a"], &[("a", 2)]);
    let join = |port| {
        move |it: &mut StreamsGroupHeartbeatRequest| it.user_endpoint = Some(Endpoint { host: "h".to_owned(), port })
    };
    world.ask(0, join(1)).unwrap();
    world.ask(2, join(2)).unwrap();
    world.converge([0, 2].into_iter());
    let ports = |world: &mut World, epoch| {
        let response = world.ask(0, |request| request.endpoint_information_epoch = epoch).unwrap().response;
        let ports =
            response.partitions_by_user_endpoint.map(|all| Vec::from_iter(all.iter().map(|it| it.user_endpoint.port)));
        (response.endpoint_information_epoch, ports)
    };
    let (epoch, known) = ports(&mut world, 0);
    assert_eq!((known, ports(&mut world, epoch).1), (Some(vec![1, 2]), None));
    world.ask(2, |request| (request.member_epoch, request.shutdown_application) = (-1, true)).unwrap();
    assert_eq!(ports(&mut world, epoch).1, Some(vec![1]));
    assert_eq!(world.ask(0, |_| {}).unwrap().response.status.unwrap()[0].status_code, 4);
    world.change_coordinator();
    assert_eq!(ports(&mut world, 0).1, Some(vec![1]));
}

#[test]
fn a_member_whose_removal_was_written_in_part_is_removed_again() {
    let mut world = World::standard();
    world.converge(0..1);
    world.leave(0);
    world.log.push(world.writes[0].records[0].clone());
    world.change_coordinator();
    world.core.tick(world.now_ms + 45_000);
    world.core.delete_group(world.now_ms, "g", OPERATOR);
    assert_eq!(world.settle(), Reply::Delete(ErrorCode::NONE));
    let last = BTreeMap::from_iter(world.log.iter().map(|record| (&record.key, &record.value)));
    assert!(last.values().all(|value| value.is_none()));
}
