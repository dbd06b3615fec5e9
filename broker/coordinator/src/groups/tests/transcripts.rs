//! Scenes of a group's life, written down line by line: what is asked, what is answered, what is written.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use kedge_protocol::ErrorCode;

use super::{
    super::core::{CommitRequest, Core, Effect, JoinRequest, Reply, Settings, SyncRequest, Then},
    CommittedOffset, offset, settings, shown,
};
use crate::machine::{Machine, Marker, WaiterId, Write};

/// A core with one group `g`, driven by hand.
struct Scene {
    core: Core,
    now_ms: i64,
    next_waiter: u64,
    who: BTreeMap<WaiterId, String>,
    writes: VecDeque<Write<Then>>,
    next_record: i64,
    text: String,
}

impl Scene {
    fn new(settings: Settings) -> Scene {
        Scene {
            core: Core::new(settings),
            now_ms: 0,
            next_waiter: 0,
            who: BTreeMap::new(),
            writes: VecDeque::new(),
            next_record: 0,
            text: String::new(),
        }
    }

    fn line(&mut self, line: &str) {
        self.text.push_str(line);
        self.text.push('\n');
    }

    fn waiter(&mut self, who: &str) -> WaiterId {
        self.next_waiter += 1;
        self.who.insert(WaiterId(self.next_waiter), who.to_owned());
        WaiterId(self.next_waiter)
    }

    /// Writes down what came of an event.
    fn settle(&mut self) {
        for effect in self.core.take_effects() {
            let line = match effect {
                Effect::Reply(waiter, reply) => {
                    let who = self.who.remove(&waiter).expect("a request is answered once");
                    format!("    {who} <- {}", answer(&reply))
                }
                Effect::Write(write) => {
                    let records: Vec<String> = write.records.iter().map(shown).collect();
                    self.writes.push_back(write);
                    format!("    write {}", records.join("; "))
                }
                Effect::Errand(work) => panic!("{work:?}"),
                Effect::Log(line) => format!("    log {line}"),
            };
            self.line(&line);
        }
        let state = self.core.describe("g").map_or("none", |group| group.state.name());
        let line = format!("    ({state})");
        self.line(&line);
    }

    fn join_as(&mut self, who: &str, request: JoinRequest) {
        self.line(&format!("{who} joins as {:?}", request.member_id));
        let waiter = self.waiter(who);
        self.core.join(self.now_ms, request, waiter);
        self.settle();
    }

    fn join(&mut self, who: &str, member_id: &str) {
        self.join_as(who, join_request(who, member_id));
    }

    fn sync(&mut self, member_id: &str, generation_id: i32, assignments: &[(&str, &'static str)]) {
        self.line(&format!("{member_id} syncs generation {generation_id}"));
        let waiter = self.waiter(member_id);
        let given =
            |(member_id, value): &(&str, &'static str)| ((*member_id).to_owned(), Bytes::from_static(value.as_bytes()));
        let request = SyncRequest {
            group_id: "g".to_owned(),
            generation_id,
            member_id: member_id.to_owned(),
            assignments: assignments.iter().map(given).collect(),
            ..Default::default()
        };
        self.core.sync(self.now_ms, request, waiter);
        self.settle();
    }

    fn heartbeat(&mut self, member_id: &str, generation_id: i32) {
        let code = self.core.heartbeat(self.now_ms, "g", generation_id, member_id, None);
        self.line(&format!("{member_id} beats in generation {generation_id}: {}", code.name()));
        self.settle();
    }

    fn leave(&mut self, member_id: &str) {
        let codes = self.core.leave(self.now_ms, "g", &[(member_id.to_owned(), None)]);
        self.line(&format!("{member_id} leaves: {}", codes[0].name()));
        self.settle();
    }

    fn commit(&mut self, member_id: &str, generation_id: i32, partition: i32, committed_offset: i64) {
        self.line(&format!("{member_id:?} commits {committed_offset} in generation {generation_id}"));
        let offsets = vec![(("t".to_owned(), partition), offset(committed_offset, self.now_ms))];
        self.send_commit(CommitRequest {
            generation_id,
            member_id: member_id.to_owned(),
            reports_missing_group: true,
            ..simple_commit(offsets)
        });
    }

    fn send_commit(&mut self, request: CommitRequest) {
        let waiter = self.waiter("commit");
        self.core.commit(self.now_ms, request, waiter);
        self.settle();
    }

    fn expire(&mut self, now_ms: i64) {
        self.core.expire(now_ms);
        self.settle();
    }

    fn delete_topic(&mut self, topic: &str) {
        self.core.delete_topics(self.now_ms, &BTreeSet::from([topic.to_owned()]));
        self.settle();
    }

    fn stored(&mut self) {
        self.end_write(Ok(()));
    }

    fn end_write(&mut self, result: Result<(), ErrorCode>) {
        let write = self.writes.pop_front().expect("a write is under way");
        self.line(&format!("the write ends: {result:?}"));
        let first = self.next_record;
        self.next_record += write.records.len() as i64;
        self.core.written(self.now_ms, write.then, result.map(|()| first));
        self.settle();
    }

    fn wait(&mut self, ms: i64) {
        self.now_ms += ms;
        self.line(&format!("{ms} ms pass"));
        self.core.tick(self.now_ms);
        self.settle();
    }

    /// Two members `a` (leader) and `b`, stable in generation 1.
    fn stable_pair(settings: Settings) -> Scene {
        let mut scene = Scene::new(settings);
        scene.join("a", "");
        scene.join("b", "");
        scene.wait(3_000);
        scene.wait(3_000);
        scene.sync("b", 1, &[]);
        scene.sync("a", 1, &[("a", "p0"), ("b", "p1")]);
        scene.stored();
        scene.text.clear();
        scene
    }

    /// One member `a` that subscribes `t`, and offsets for `t` and `other`.
    fn subscribed() -> Scene {
        let mut scene = Scene::new(Settings { initial_rebalance_delay_ms: 0, ..settings() });
        // ConsumerProtocolSubscription v0: one topic `t`, no user data.
        let subscription = Bytes::from_static(b"\0\0\0\0\0\x01\0\x01t\xff\xff\xff\xff");
        let request = JoinRequest { protocols: vec![("range".to_owned(), subscription)], ..join_request("a", "") };
        scene.join_as("a", request);
        scene.sync("a", 1, &[("a", "p0")]);
        scene.stored();
        scene.commit("a", 1, 0, 1);
        scene.stored();
        let offsets = vec![(("other".to_owned(), 0), offset(2, 0))];
        scene.send_commit(CommitRequest { generation_id: 1, member_id: "a".to_owned(), ..simple_commit(offsets) });
        scene.stored();
        scene
    }

    /// OffsetDelete for the first partition of each topic.
    fn delete_offsets(&mut self, topics: &[&str]) {
        self.line(&format!("the offsets of {} are to go", topics.join(", ")));
        let waiter = self.waiter("admin");
        let partitions = topics.iter().map(|topic| ((*topic).to_owned(), 0)).collect();
        self.core.delete_offsets(self.now_ms, "g", partitions, waiter);
        self.settle();
    }
}

fn join_request(who: &str, member_id: &str) -> JoinRequest {
    JoinRequest {
        group_id: "g".to_owned(),
        member_id: member_id.to_owned(),
        fresh_member_id: who.to_owned(),
        client_id: who.to_owned(),
        client_host: "/127.0.0.1".to_owned(),
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 60_000,
        protocol_type: "consumer".to_owned(),
        protocols: vec![("range".to_owned(), Bytes::from_static(b"subscription"))],
        ..Default::default()
    }
}

/// A commit from outside the group.
fn simple_commit(offsets: Vec<((String, i32), CommittedOffset)>) -> CommitRequest {
    CommitRequest { group_id: "g".to_owned(), generation_id: -1, offsets, ..Default::default() }
}

fn names(codes: &[ErrorCode]) -> String {
    codes.iter().map(|code| code.name()).collect::<Vec<_>>().join(", ")
}

fn answer(reply: &Reply) -> String {
    match reply {
        Reply::Join(join) if !join.error.is_none() => format!("join {} {:?}", join.error.name(), join.member_id),
        Reply::Join(join) => {
            let members: Vec<&str> = join.members.iter().map(|member| member.member_id.as_str()).collect();
            let protocol = join.protocol_name.as_deref().unwrap_or("none");
            format!(
                "join generation {} leader {} protocol {protocol} members {members:?}{}",
                join.generation_id,
                join.leader,
                if join.skip_assignment { " and not to assign" } else { "" }
            )
        }
        Reply::Sync(sync) => format!("sync {} {:?}", sync.error.name(), sync.assignment),
        Reply::Commit(codes) => format!("commit {}", names(codes)),
        Reply::Mark(result) => format!("marker {result:?}"),
        Reply::Share(_) | Reply::Streams(_) => unreachable!("no transcript has such a group"),
        Reply::Beat(reply) => format!("heartbeat {reply:?}"),
        Reply::Delete(code) => format!("delete {}", code.name()),
        Reply::DeleteOffsets(Ok(codes)) => format!("delete offsets {}", names(codes)),
        Reply::DeleteOffsets(Err(code)) => format!("delete offsets: the group {}", code.name()),
    }
}

#[test]
fn two_members_form_a_group() {
    let mut scene = Scene::new(settings());
    let known = |who: &str, id: &str| JoinRequest { requires_known_member_id: true, ..join_request(who, id) };
    scene.join_as("a", known("a", ""));
    scene.join_as("a", known("a", "a"));
    scene.wait(1_000);
    scene.join("b", "");
    scene.wait(2_000);
    scene.wait(3_000);
    scene.sync("b", 1, &[]);
    scene.heartbeat("b", 1);
    scene.sync("a", 1, &[("a", "p0"), ("b", "p1")]);
    scene.stored();
    scene.sync("b", 1, &[]);
    scene.heartbeat("a", 1);
    scene.commit("a", 1, 0, 42);
    scene.stored();
    insta::assert_snapshot!(scene.text);
}

#[test]
fn a_member_leaves_and_the_other_takes_over() {
    let mut scene = Scene::stable_pair(settings());
    scene.leave("a");
    scene.heartbeat("b", 1);
    scene.commit("b", 1, 1, 5);
    scene.stored();
    scene.join("b", "b");
    scene.commit("b", 2, 1, 6);
    scene.sync("b", 2, &[("b", "p0 p1")]);
    scene.stored();
    scene.leave("b");
    scene.stored();
    scene.leave("b");
    insta::assert_snapshot!(scene.text);
}

#[test]
fn a_silent_member_is_dropped() {
    let mut scene = Scene::stable_pair(settings());
    scene.wait(6_000);
    scene.heartbeat("a", 1);
    scene.wait(4_000);
    scene.heartbeat("b", 1);
    scene.join("a", "a");
    insta::assert_snapshot!(scene.text);
}

#[test]
fn a_member_that_does_not_rejoin_or_sync_in_time_is_dropped() {
    let mut scene = Scene::stable_pair(settings());
    scene.join("c", "");
    for _ in 0..9 {
        scene.wait(6_000);
        scene.heartbeat("b", 1);
        scene.join("a", "a");
    }
    scene.wait(6_000);
    scene.line("-- generation 2 without b; its leader a never syncs");
    scene.sync("c", 2, &[]);
    for _ in 0..10 {
        scene.wait(6_000);
        scene.heartbeat("a", 2);
    }
    scene.join("c", "c");
    insta::assert_snapshot!(scene.text);
}

#[test]
fn an_assignment_that_cannot_be_stored_is_not_handed_out() {
    let mut scene = Scene::new(Settings { initial_rebalance_delay_ms: 0, ..settings() });
    scene.join("a", "");
    scene.sync("a", 1, &[("a", "p0")]);
    scene.end_write(Err(ErrorCode::NOT_ENOUGH_REPLICAS));
    scene.join("a", "a");
    scene.sync("a", 2, &[("a", "p0")]);
    scene.join("b", "");
    scene.line("-- generation 2 is over before its record is in the log");
    scene.stored();
    insta::assert_snapshot!(scene.text);
}

#[test]
fn refusals() {
    let mut scene = Scene::new(settings());
    scene.join("a", "unknown");
    scene.join_as("a", JoinRequest { session_timeout_ms: 5_999, ..join_request("a", "") });
    scene.join_as("a", JoinRequest { protocols: Vec::new(), ..join_request("a", "") });
    scene.commit("a", 1, 0, 1);
    scene.sync("a", 1, &[]);
    scene.heartbeat("a", 1);
    scene.leave("a");
    scene.line("-- with two members");
    let mut pair = Scene::stable_pair(Settings { max_size: 2, ..settings() });
    pair.join("c", "");
    pair.join_as("c", JoinRequest { protocol_type: "connect".to_owned(), ..join_request("c", "a") });
    pair.sync("a", 2, &[]);
    pair.heartbeat("a", 2);
    pair.commit("", -1, 0, 1);
    pair.commit("a", 0, 0, 1);
    pair.core.delete_group(pair.now_ms, "g", WaiterId(999));
    pair.who.insert(WaiterId(999), "admin".to_owned());
    pair.settle();
    insta::assert_snapshot!(scene.text + &pair.text);
}

/// The record of its group could not be written, and the broker would end.
#[test]
fn a_member_whose_names_fit_no_record_is_refused() {
    let mut scene = Scene::new(Settings { initial_rebalance_delay_ms: 0, ..settings() });
    let longest = "i".repeat(32_767);
    scene.join_as("a", JoinRequest { fresh_member_id: longest.clone() + "i", ..join_request("a", "") });
    scene.join_as("a", JoinRequest { client_id: longest.clone() + "i", ..join_request("a", "") });
    assert_eq!(scene.text.matches("join INVALID_REQUEST").count(), 2, "{}", scene.text);
    scene.join_as("a", JoinRequest { fresh_member_id: longest.clone(), ..join_request("a", "") });
    scene.sync(&longest, 1, &[]);
    assert_eq!(scene.writes.len(), 1);
}

#[test]
fn a_pending_member_id_lapses() {
    let mut scene = Scene::new(settings());
    scene.join_as("a", JoinRequest { requires_known_member_id: true, ..join_request("a", "") });
    scene.wait(9_999);
    scene.wait(1);
    scene.join("a", "a");
    insta::assert_snapshot!(scene.text);
}

#[test]
fn a_repeated_join_is_answered_as_the_first() {
    let mut scene = Scene::stable_pair(settings());
    scene.line("-- a follower asks again: nothing changes; the leader asks again: a new round");
    scene.join("b", "b");
    scene.join("a", "a");
    scene.join("a", "a");
    scene.join("b", "b");
    scene.join("b", "b");
    insta::assert_snapshot!(scene.text);
}

#[test]
fn simple_consumers_commit_expire_and_are_deleted() {
    let mut scene = Scene::new(settings());
    scene.commit("", -1, 0, 10);
    scene.stored();
    scene.commit("", -1, 1, 20);
    scene.line("-- deleted while a commit is under way");
    let admin = scene.waiter("admin");
    scene.core.delete_group(scene.now_ms, "g", admin);
    scene.settle();
    scene.commit("", -1, 1, 21);
    scene.stored();
    scene.stored();
    scene.line("-- again, until it expires");
    scene.commit("", -1, 0, 30);
    scene.stored();
    let day_ms = 24 * 3_600_000;
    scene.expire(7 * day_ms - 1);
    scene.expire(7 * day_ms);
    insta::assert_snapshot!(scene.text);
}

/// OffsetCommit v1 lets the client choose the commit's timestamp.
#[test]
fn an_offset_with_the_lowest_commit_timestamp_expires() {
    let mut scene = Scene::new(settings());
    let offsets = vec![(("t".to_owned(), 0), offset(1, i64::MIN))];
    scene.send_commit(simple_commit(offsets));
    scene.stored();
    assert_eq!(scene.core.offsets("g").map(BTreeMap::len), Some(1));
    scene.expire(1_000);
    assert_eq!(scene.core.offsets("g").map_or(0, BTreeMap::len), 0);
}

#[test]
fn offsets_of_a_deleted_topic_go() {
    let mut scene = Scene::stable_pair(settings());
    scene.commit("a", 1, 0, 7);
    scene.stored();
    scene.delete_topic("other");
    scene.delete_topic("t");
    assert_eq!(scene.core.offsets("g").map(BTreeMap::len), Some(0));
    insta::assert_snapshot!(scene.text);
}

#[test]
fn a_commit_under_way_does_not_survive_its_topic() {
    let mut scene = Scene::new(settings());
    scene.commit("", -1, 0, 7);
    scene.delete_topic("t");
    scene.commit("", -1, 0, 1);
    scene.stored();
    assert_eq!(scene.core.offsets("g").map(BTreeMap::len), Some(0));
    scene.stored();
    scene.stored();
    assert_eq!(scene.core.offsets("g").unwrap()[&("t".to_owned(), 0)].committed_offset, 1);
    insta::assert_snapshot!(scene.text);
}

#[test]
fn too_much_metadata_is_refused_for_its_partition_alone() {
    let mut scene = Scene::new(settings());
    let mut wordy = offset(1, 0);
    wordy.metadata = "seventeen letters".to_owned();
    let offsets = vec![(("t".to_owned(), 0), wordy), (("t".to_owned(), 1), offset(2, 0))];
    scene.send_commit(simple_commit(offsets));
    scene.stored();
    insta::assert_snapshot!(scene.text);
}

/// A live group keeps the offsets of what it subscribes, however old.
#[test]
fn offsets_of_a_stable_group_expire_only_for_unsubscribed_topics() {
    let mut scene = Scene::subscribed();
    scene.line("-- eight days later");
    scene.expire(8 * 24 * 3_600_000);
    insta::assert_snapshot!(scene.text);
}

#[test]
fn offsets_are_deleted_for_topics_that_nobody_subscribes() {
    let mut scene = Scene::subscribed();
    scene.text.clear();
    scene.delete_offsets(&["t", "other", "never"]);
    scene.end_write(Err(ErrorCode::NOT_ENOUGH_REPLICAS));
    assert_eq!(scene.core.offsets("g").map(BTreeMap::len), Some(2));
    scene.delete_offsets(&["t", "other", "never"]);
    scene.stored();
    assert_eq!(scene.core.offsets("g").map(BTreeMap::len), Some(1));
    scene.line("-- without members there are no subscriptions, and with its last offset the group goes");
    scene.leave("a");
    scene.stored();
    scene.delete_offsets(&["t"]);
    scene.stored();
    scene.delete_offsets(&["t"]);
    scene.line("-- a commit before the deletion goes, one behind it stays");
    scene.stored();
    scene.commit("", -1, 0, 1);
    scene.delete_offsets(&["t"]);
    scene.commit("", -1, 0, 2);
    scene.stored();
    scene.stored();
    scene.stored();
    assert_eq!(scene.core.offsets("g").unwrap()[&("t".to_owned(), 0)].committed_offset, 2);
    scene.line("-- of Connect's groups nobody knows what they subscribe");
    scene.join_as("c", JoinRequest { protocol_type: "connect".to_owned(), ..join_request("c", "") });
    scene.delete_offsets(&["t"]);
    insta::assert_snapshot!(scene.text);
}

#[test]
fn static_members_start_again_without_a_rebalance() {
    let instance = |name: &str, who: &str| JoinRequest {
        group_instance_id: Some(name.to_owned()),
        requires_known_member_id: true,
        ..join_request(who, "")
    };
    let mut scene = Scene::new(settings());
    scene.join_as("a1", instance("a", "a1"));
    scene.join_as("b1", instance("b", "b1"));
    scene.wait(3_000);
    scene.wait(3_000);
    scene.line("# The leader has the old id when the second starts again.");
    scene.sync("b1", 1, &[]);
    scene.join_as("b2", instance("b", "b2"));
    scene.join_as("a1", JoinRequest { member_id: "a1".to_owned(), ..instance("a", "") });
    scene.sync("a1", 2, &[("a1", "p0"), ("b2", "p1")]);
    scene.stored();
    scene.line("# Stable.");
    scene.join_as("b3", instance("b", "b3"));
    scene.end_write(Err(ErrorCode::NOT_ENOUGH_REPLICAS));
    scene.join_as("b4", instance("b", "b4"));
    scene.stored();
    scene.sync("b4", 2, &[]);
    scene.join_as("b2", JoinRequest { member_id: "b2".to_owned(), ..instance("b", "") });
    scene.join_as("a2", instance("a", "a2"));
    scene.stored();
    scene.join_as("a3", JoinRequest { can_skip_assignment: true, ..instance("a", "a3") });
    scene.stored();
    scene.line("# A rebalance begins while the new id is being written.");
    scene.join_as("b5", instance("b", "b5"));
    scene.leave("a3");
    scene.stored();
    insta::assert_snapshot!(scene.text);
}

#[test]
fn offsets_of_a_transaction_count_with_its_marker_unless_later_ones_are_there() {
    let mut scene = Scene::new(settings());
    let place = ("t".to_owned(), 0);
    let commit = |scene: &mut Scene, transaction, committed_offset| {
        let offsets = vec![(place.clone(), offset(committed_offset, 0))];
        scene.send_commit(CommitRequest { transaction, ..simple_commit(offsets) });
        scene.stored();
    };
    let mark = |scene: &mut Scene, is_commit, result| {
        let waiter = scene.waiter("marker");
        scene
            .core
            .mark(Marker { producer: (7, 0), is_commit, coordinator_epoch: 0, version: Default::default() }, waiter);
        scene.settle();
        scene.end_write(result);
    };
    let seen = |scene: &Scene| {
        let group = scene.core.group("g").expect("it is there");
        (group.offsets.get(&place).map(|offset| offset.committed_offset), group.has_pending_commit(&place))
    };
    let of_7 = Some(((7, 0), None));
    commit(&mut scene, of_7, 10);
    // Neither time nor an operator takes it away from under the transaction (KAFKA-19163).
    scene.core.expire(i64::from(i32::MAX));
    let waiter = scene.waiter("admin");
    scene.core.delete_group(0, "g", waiter);
    mark(&mut scene, true, Err(ErrorCode::REQUEST_TIMED_OUT));
    assert_eq!(seen(&scene), (None, true));
    mark(&mut scene, true, Ok(()));
    assert_eq!(seen(&scene), (Some(10), false));
    commit(&mut scene, of_7, 20);
    mark(&mut scene, false, Ok(()));
    assert_eq!(seen(&scene), (Some(10), false));
    commit(&mut scene, of_7, 30);
    commit(&mut scene, None, 25);
    mark(&mut scene, true, Ok(()));
    assert_eq!(seen(&scene), (Some(25), false));
}

#[test]
fn a_small_request_does_not_become_a_huge_write() {
    let (mut core, group_id) = (Core::new(settings()), "g".repeat(32_767));
    let partition = ("t".to_owned(), 0);
    let commit = |count| CommitRequest {
        group_id: group_id.clone(),
        generation_id: -1,
        offsets: vec![(partition.clone(), offset(1, 0)); count],
        ..Default::default()
    };
    core.commit(0, commit(1_000), WaiterId(1));
    let Some(Effect::Reply(_, Reply::Commit(codes))) = core.take_effects().pop() else { panic!("it is written") };
    assert_eq!(codes, [ErrorCode::INVALID_COMMIT_OFFSET_SIZE; 1_000]);
    core.commit(0, commit(1), WaiterId(2));
    core.delete_offsets(0, &group_id, vec![partition; 1_000], WaiterId(3));
    let Some(Effect::Write(deletion)) = core.take_effects().pop() else { panic!("it is refused") };
    assert_eq!(deletion.records.len(), 1);
}
