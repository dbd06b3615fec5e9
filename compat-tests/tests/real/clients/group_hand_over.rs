//! A classic group's coordinator changes from Apache Kafka to Kedge, and the reverse, at every point of a rebalance. In both directions the
//! members get the same responses, keep their committed offset, and complete the next rebalance.

use std::thread::{JoinHandle, spawn};

use kedge_harness::{
    Kedge, SOON,
    cluster::{CHROOT, broker_properties, with_all},
    requests,
    tools::run_tool,
    topics::{wait_for_full_isr, wait_for_partitions},
    wait_for, wire,
};
use kedge_protocol::{
    Request,
    messages::{
        DescribeGroupsRequest, FindCoordinatorRequest, HeartbeatRequest, JoinGroupRequest, JoinGroupResponse,
        LeaveGroupRequest, OffsetCommitRequest, OffsetFetchRequest, SyncGroupRequest,
        join_group_request::JoinGroupRequestProtocol, sync_group_request::SyncGroupRequestAssignment,
    },
};
use kedge_real_parts::{KafkaConfig, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};

const OFFSETS: &str = "__consumer_offsets";
const POINTS: [&str; 5] = ["stable", "the leader has joined", "both have joined", "the leader has synced", "empty"];

struct Group {
    coordinator: String,
    group_id: String,
    /// The leader first.
    member_ids: [String; 2],
    generation_id: i32,
    /// The leader's JoinGroup, while it waits for the other.
    joining: Option<JoinHandle<JoinGroupResponse>>,
}

impl Group {
    fn call<R: Request>(&self, version: i16, request: R) -> R::Response {
        wire::call(&self.coordinator, version, &request, SOON).unwrap()
    }

    fn join(&self, member: usize) -> JoinHandle<JoinGroupResponse> {
        let request = JoinGroupRequest {
            group_id: self.group_id.clone(),
            member_id: self.member_ids[member].clone(),
            session_timeout_ms: 120_000,
            rebalance_timeout_ms: 120_000,
            protocol_type: "custom".to_owned(),
            protocols: vec![JoinGroupRequestProtocol { name: "p".to_owned(), ..Default::default() }],
            ..Default::default()
        };
        let coordinator = self.coordinator.clone();
        spawn(move || wire::call(&coordinator, 3, &request, SOON).unwrap())
    }

    fn joined(&mut self, member: usize, join: JoinHandle<JoinGroupResponse>) {
        let answer = join.join().unwrap();
        assert_eq!(answer.error_code, 0, "{}", self.group_id);
        (self.member_ids[member], self.generation_id) = (answer.member_id, answer.generation_id);
    }

    /// Waits until the coordinator has loaded the group, in a state that begins so: that state, and how many members it has.
    fn state(&self, wanted: &str) -> String {
        wait_for(format!("{} is {wanted}", self.group_id), || {
            let request = DescribeGroupsRequest { groups: vec![self.group_id.clone()], ..Default::default() };
            let group = self.call(0, request).groups.into_iter().next()?;
            let is_wanted = group.error_code == 0 && group.group_state.starts_with(wanted);
            is_wanted.then(|| format!("{} of {}", group.group_state, group.members.len()))
        })
    }

    /// The error code, and the assignment: the generation that it was made in.
    fn sync(&self, member: usize) -> (i16, Vec<u8>) {
        let assign = |member_id: &String| SyncGroupRequestAssignment {
            member_id: member_id.clone(),
            assignment: vec![self.generation_id as u8].into(),
        };
        let request = SyncGroupRequest {
            group_id: self.group_id.clone(),
            generation_id: self.generation_id,
            member_id: self.member_ids[member].clone(),
            assignments: self.member_ids.iter().filter(|_| member == 0).map(assign).collect(),
            ..Default::default()
        };
        let answer = self.call(2, request);
        (answer.error_code, answer.assignment.to_vec())
    }

    /// Two new members.
    fn form(&mut self) {
        self.member_ids = Default::default();
        self.joined(0, self.join(0));
        let second = self.join(1);
        self.state("PreparingRebalance");
        self.joined(0, self.join(0));
        self.joined(1, second);
        assert_eq!([self.sync(0).0, self.sync(1).0], [0, 0]);
    }

    /// From one of [`POINTS`] to the next.
    fn step(&mut self, to: usize) {
        match to {
            1 => {
                self.joining = Some(self.join(0));
                self.state("PreparingRebalance");
            }
            2 => {
                self.joined(1, self.join(1));
                let leaders = self.joining.take().unwrap();
                self.joined(0, leaders);
            }
            3 => assert_eq!(self.sync(0).0, 0),
            _ => {
                let left = self.member_ids.clone().map(|member_id| {
                    let request =
                        LeaveGroupRequest { group_id: self.group_id.clone(), member_id, ..Default::default() };
                    self.call(2, request).error_code
                });
                assert_eq!(left, [0, 0]);
            }
        }
    }

    fn at(point: usize, coordinator: &str, group_id: String) -> Group {
        let coordinator = coordinator.to_owned();
        let mut group =
            Group { coordinator, group_id, member_ids: Default::default(), generation_id: 0, joining: None };
        group.state("Dead");
        group.form();
        let commit = OffsetCommitRequest {
            generation_id_or_member_epoch: group.generation_id,
            member_id: group.member_ids[0].clone(),
            ..requests::offset_commit(&group.group_id, OFFSETS, 0, 7)
        };
        assert_eq!(group.call(5, commit).topics[0].partitions[0].error_code, 0);
        (1..=point).for_each(|to| group.step(to));
        group
    }

    /// What its members meet at the next coordinator, and how their next rebalance ends.
    fn go_on(mut self, point: usize, coordinator: &str) -> String {
        let waited = self.joining.take().map(|join| join.join().unwrap().error_code);
        self.coordinator = coordinator.to_owned();
        let state = self.state("");
        let beats = self.member_ids.clone().map(|member_id| {
            let (group_id, generation_id) = (self.group_id.clone(), self.generation_id);
            self.call(2, HeartbeatRequest { group_id, generation_id, member_id, ..Default::default() }).error_code
        });
        let synced = self.sync(1);
        let request = OffsetFetchRequest { group_id: self.group_id.clone(), topics: None, ..Default::default() };
        let offset = self.call(3, request).topics[0].partitions[0].committed_offset;
        match POINTS[point] {
            "empty" => self.form(),
            _ => (1..=3).for_each(|to| self.step(to)),
        }
        let (point, next) = (POINTS[point], self.sync(1));
        format!(
            "{point}: join {waited:?}, {state}, heartbeats {beats:?}, sync {synced:?}, offset {offset}; then {next:?}\n"
        )
    }
}

fn move_coordinator(site: &TestSite, bootstrap: &str, to: i32) {
    let file = site.directory().join("order.json");
    let partition = serde_json::json!({"topic": OFFSETS, "partition": 0, "replicas": [to, 3 - to]});
    std::fs::write(&file, format!(r#"{{"version":1,"partitions":[{partition}]}}"#)).unwrap();
    run_tool(site, bootstrap, &format!("reassign --execute --reassignment-json-file {}", file.display()));
    wait_for_partitions(bootstrap, OFFSETS, "the new order", SOON, |line| {
        line.replicas[0] == to && line.isr.len() == 2
    });
    run_tool(site, bootstrap, &format!("leader-election --election-type preferred --topic {OFFSETS} --partition 0"));
    wait_for_partitions(bootstrap, OFFSETS, "the new coordinator", SOON, |line| line.leader == Some(to));
}

#[test]
fn a_group_changes_hands_at_every_point_of_a_rebalance() {
    let site = TestSite::new("group_hand_over").unwrap();
    let zookeeper = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_9_5).unwrap();
    let properties =
        broker_properties(2).with("offsets.topic.num.partitions", 1).with("auto.leader.rebalance.enable", false);
    let connect = zookeeper.connect_string(CHROOT);
    let config = |broker_id| with_all(KafkaConfig::zookeeper_broker(&site, broker_id, &connect).unwrap(), &properties);
    let (apache, kedge) = (config(1).start().unwrap(), Kedge::start(&site, config(2)));
    let addresses = [apache.bootstrap(), kedge.bootstrap()];
    let find = FindCoordinatorRequest { key: "any".to_owned(), ..Default::default() };
    wait_for("a coordinator", || wire::call(&addresses[0], 0, &find, SOON).ok().filter(|it| it.error_code == 0));
    wait_for_full_isr(&addresses[0], OFFSETS, SOON);
    move_coordinator(&site, &addresses[0], 1);
    let [to_kedge, to_apache] = [(0, 1), (1, 0)].map(|(from, to)| {
        let at = |point| Group::at(point, &addresses[from], format!("{from}-{point}"));
        let groups: Vec<Group> = (0..POINTS.len()).map(at).collect();
        move_coordinator(&site, &addresses[to], to as i32 + 1);
        groups.into_iter().enumerate().map(|(point, group)| group.go_on(point, &addresses[to])).collect::<String>()
    });
    assert_eq!(to_kedge, to_apache);
    insta::assert_snapshot!(to_kedge);
}
