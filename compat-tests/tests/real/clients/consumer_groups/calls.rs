//! Valid and invalid heartbeats of the consumer protocol, mixed with classic members, with a transcript line for each response. The topic
//! `t` has four partitions. The assignor chooses which member gets which, so the transcript has only their numbers.

use kedge_harness::{SOON, requests, wait_for, wire};
use kedge_protocol::{
    ErrorCode, Request,
    consumer_protocol::{ConsumerProtocolAssignment, ConsumerProtocolSubscription, decode_prefixed},
    group_records::encode_versioned,
    messages::{consumer_group_heartbeat_request::TopicPartitions, *},
};

const GROUP: &str = "g";

struct Client<'a> {
    address: &'a str,
    text: String,
}

/// What a member of the consumer protocol knows.
#[derive(Clone, Default)]
struct Member {
    id: String,
    instance_id: Option<String>,
    epoch: i32,
    owned: Vec<TopicPartitions>,
}

fn member(id: &str) -> Member {
    Member { id: id.to_owned(), ..Default::default() }
}

/// A line for the group and one for each member, without their partitions.
pub(crate) fn described(address: &str) -> String {
    let request = ConsumerGroupDescribeRequest { group_ids: vec![GROUP.to_owned()], ..Default::default() };
    let mut group = wait_for("the group is loaded", || {
        let group = wire::call(address, 0, &request, SOON)?.groups.remove(0);
        if [0, ErrorCode::GROUP_ID_NOT_FOUND.0].contains(&group.error_code) {
            Ok(group)
        } else {
            Err(format!("{group:?}"))
        }
    });
    group.members.sort_by_key(|member| member.member_id.clone());
    let members = group.members.iter().map(|member| {
        let name = member.member_id.get(..2).filter(|_| member.member_id.len() == 2).unwrap_or("classic");
        format!(
            "        {name} {:?} in epoch {} reads {:?}\n",
            member.instance_id, member.member_epoch, member.subscribed_topic_names
        )
    });
    let mut members: Vec<String> = members.collect();
    members.sort();
    let (code, epochs) = (ErrorCode(group.error_code).name(), (group.group_epoch, group.assignment_epoch));
    format!("    {code} {} {epochs:?} {}\n{}", group.group_state, group.assignor_name, members.concat())
}

pub(crate) fn transcript(address: &str) -> String {
    let mut client = Client { address, text: String::new() };
    let find = FindCoordinatorRequest { key: GROUP.to_owned(), ..Default::default() };
    wait_for("a coordinator", || client.call(3, &find).error_code == 0);
    client.describe();
    client.refusals();
    client.two_members();
    client.classic_members();
    client.static_members();
    client.text
}

impl Client<'_> {
    fn call<R: Request>(&self, api_version: i16, request: &R) -> R::Response {
        wire::call(self.address, api_version, request, SOON).unwrap()
    }

    fn note(&mut self, what: &str, code: i16, more: &str) {
        self.text += format!("{what}: {} {more}", ErrorCode(code).name()).trim_end();
        self.text += "\n";
    }

    fn describe(&mut self) {
        self.text += &described(self.address);
        let listed = self.call(5, &ListGroupsRequest::default()).groups;
        let listed: Vec<_> = listed.iter().map(|it| (&it.group_type, &it.protocol_type, &it.group_state)).collect();
        self.text += &format!("    listed {listed:?}\n");
    }

    fn beat_with(&mut self, what: &str, member: &mut Member, change: impl FnOnce(&mut ConsumerGroupHeartbeatRequest)) {
        let is_joining = member.epoch == 0;
        let mut request = ConsumerGroupHeartbeatRequest {
            group_id: GROUP.to_owned(),
            member_id: member.id.clone(),
            member_epoch: member.epoch,
            instance_id: member.instance_id.clone(),
            rebalance_timeout_ms: if is_joining { 60_000 } else { -1 },
            subscribed_topic_names: is_joining.then(|| vec!["t".to_owned()]),
            topic_partitions: Some(member.owned.clone()),
            ..Default::default()
        };
        change(&mut request);
        let answer = self.call(0, &request);
        let given = answer.assignment.map(|it| it.topic_partitions);
        let count = given.as_ref().map(|topics| topics.iter().map(|topic| topic.partitions.len()).sum::<usize>());
        let more = format!(
            "epoch {}, again in {} ms, partitions {count:?}",
            answer.member_epoch, answer.heartbeat_interval_ms
        );
        self.note(&format!("{} {what}", member.id), answer.error_code, if answer.error_code == 0 { &more } else { "" });
        if answer.error_code == 0 {
            member.epoch = answer.member_epoch;
        }
        if let Some(topics) = given {
            member.owned = topics
                .into_iter()
                .map(|it| TopicPartitions { topic_id: it.topic_id, partitions: it.partitions })
                .collect();
        }
    }

    fn beat(&mut self, what: &str, member: &mut Member) {
        self.beat_with(what, member, |_| ());
    }

    fn leave(&mut self, member: &Member, epoch: i32) {
        self.beat("leaves", &mut Member { epoch, ..member.clone() });
    }

    fn commit(&mut self, api_version: i16, member_id: &str, epoch: i32) {
        let request = OffsetCommitRequest {
            generation_id_or_member_epoch: epoch,
            member_id: member_id.to_owned(),
            ..requests::offset_commit(GROUP, "t", 0, 0)
        };
        let code = self.call(api_version, &request).topics[0].partitions[0].error_code;
        self.note(&format!("commit v{api_version} in epoch {epoch}"), code, "");
        let group = offset_fetch_request::OffsetFetchRequestGroup {
            group_id: GROUP.to_owned(),
            member_id: Some(member_id.to_owned()).filter(|id| !id.is_empty()),
            member_epoch: epoch,
            topics: None,
        };
        let fetched =
            self.call(9, &OffsetFetchRequest { groups: vec![group].into(), ..Default::default() }).groups.remove(0);
        self.note("and its offsets", fetched.error_code, &fetched.topics.len().to_string());
    }

    fn refusals(&mut self) {
        let a = &mut member("a1");
        self.beat_with("beats in no group", a, |request| request.member_epoch = 3);
        self.beat_with("names no group", a, |request| request.group_id.clear());
        self.beat_with("names no topics", a, |request| request.subscribed_topic_names = None);
        self.beat_with("names no timeout", a, |request| request.rebalance_timeout_ms = -1);
        self.beat_with("does not say what it owns", a, |request| request.topic_partitions = None);
        self.beat_with("wants another assignor", a, |request| request.server_assignor = Some("best".to_owned()));
        self.beat_with("pauses and is not static", a, |request| request.member_epoch = -2);
    }

    fn two_members(&mut self) {
        let (a, b) = (&mut member("a1"), &mut member("b1"));
        self.beat("joins", a);
        self.beat("beats", a);
        self.beat("joins", b);
        self.describe();
        let mut before = a.clone();
        self.beat("hears what it keeps", a);
        self.beat("has not given up yet", &mut before);
        self.beat("waits", b);
        let mut unanswered = a.clone();
        self.beat("has given up", a);
        self.beat_with("asks again", &mut unanswered, |request| {
            (request.rebalance_timeout_ms, request.subscribed_topic_names) = (60_000, Some(vec!["t".to_owned()]));
        });
        self.beat("is in an old epoch with too much", &mut before);
        self.beat("is ahead", &mut Member { epoch: 9, ..a.clone() });
        self.beat("is unknown", &mut Member { epoch: 2, ..member("x1") });
        self.beat("gets its share", b);
        self.describe();
        for (api_version, member_id, epoch) in [(9, "a1", 2), (9, "a1", 1), (8, "a1", 2), (9, "x1", 2), (9, "", -1)] {
            self.commit(api_version, member_id, epoch);
        }
        let delete = DeleteGroupsRequest { groups_names: vec![GROUP.to_owned()] };
        self.note("delete", self.call(2, &delete).results[0].error_code, "");
        self.leave(a, -1);
        self.describe();
        self.beat("gets all", b);
        self.leave(b, -1);
        self.describe();
        self.note("delete", self.call(2, &delete).results[0].error_code, "");
        self.describe();
    }

    /// Joins and syncs, giving itself all if it leads; returns its generation.
    fn classic_round(&mut self, member_id: &mut String) -> i32 {
        let subscription = ConsumerProtocolSubscription { topics: vec!["t".to_owned()], ..Default::default() };
        let metadata = encode_versioned(&subscription, 1).unwrap();
        let join = JoinGroupRequest {
            group_id: GROUP.to_owned(),
            session_timeout_ms: 60_000,
            rebalance_timeout_ms: 60_000,
            member_id: member_id.clone(),
            protocol_type: "consumer".to_owned(),
            protocols: vec![join_group_request::JoinGroupRequestProtocol { name: "range".to_owned(), metadata }],
            ..Default::default()
        };
        let joined = self.call(3, &join);
        let (generation_id, leads) = (joined.generation_id, joined.leader == joined.member_id);
        self.note("the classic one joins", joined.error_code, &format!("generation {generation_id}, leads {leads}"));
        *member_id = joined.member_id;
        let all = kedge_protocol::consumer_protocol::consumer_protocol_assignment::TopicPartition {
            topic: "t".to_owned(),
            partitions: (0..4).collect(),
        };
        let all = ConsumerProtocolAssignment { assigned_partitions: vec![all], user_data: None };
        let own = sync_group_request::SyncGroupRequestAssignment {
            member_id: member_id.clone(),
            assignment: encode_versioned(&all, 1).unwrap(),
        };
        let (member_id, assignments) = (member_id.clone(), Vec::from_iter(leads.then_some(own)));
        let sync = SyncGroupRequest {
            group_id: GROUP.to_owned(),
            generation_id,
            member_id,
            assignments,
            ..Default::default()
        };
        let synced = self.call(3, &sync);
        let (given, version) = decode_prefixed::<ConsumerProtocolAssignment>(synced.assignment).unwrap();
        let count: usize = given.assigned_partitions.iter().map(|topic| topic.partitions.len()).sum();
        self.note("and syncs", synced.error_code, &format!("partitions {count} in version {version}"));
        generation_id
    }

    fn classic_beat(&mut self, member_id: &str, generation_id: i32) {
        let (group_id, member_id) = (GROUP.to_owned(), member_id.to_owned());
        let answer = self.call(3, &HeartbeatRequest { group_id, generation_id, member_id, ..Default::default() });
        self.note(&format!("the classic one beats in generation {generation_id}"), answer.error_code, "");
    }

    fn classic_members(&mut self) {
        let (old, new) = (&mut String::new(), &mut member("c1"));
        let first = self.classic_round(old);
        self.describe();
        self.beat("joins a classic group", new);
        self.describe();
        self.classic_beat(old, first);
        self.commit(8, old, first);
        let second = self.classic_round(old);
        self.beat("gets its share", new);
        [first, second].into_iter().for_each(|generation_id| self.classic_beat(old, generation_id));
        self.commit(8, old, first);
        self.describe();
        self.leave(new, -1);
        self.describe();
        self.classic_beat(old, second);
        self.classic_round(old);
        self.beat("comes back", &mut member("c2"));
        let leaving = leave_group_request::MemberIdentity { member_id: old.clone(), ..Default::default() };
        let leave = LeaveGroupRequest { group_id: GROUP.to_owned(), members: vec![leaving], ..Default::default() };
        self.note("the classic one leaves", self.call(3, &leave).members[0].error_code, "");
        self.describe();
    }

    fn static_members(&mut self) {
        let instance = |id: &str| Member { instance_id: Some("one".to_owned()), ..member(id) };
        let (first, second) = (&mut instance("s1"), &mut instance("s2"));
        self.beat("joins", first);
        self.beat("wants a place that is taken", second);
        self.leave(first, -2);
        self.describe();
        self.beat("takes its place", second);
        self.beat("is still there", first);
        self.describe();
    }
}
