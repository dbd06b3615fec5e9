//! Statuses of made-up clusters.

use std::collections::BTreeMap;

use kedge_metadata_state::BrokerId;
use kedge_metadata_store::handover::{VoterMode, VoterStatus};
use kedge_migration::{
    node_api::{MigrationStatus, ProblemView},
    node_report::*,
    state::MigrationState,
};

use crate::{
    facts::*,
    page,
    problems::{Health, Kind},
    quorum::{Progress, QuorumDescription},
    status::Status,
    text,
};

const NOW_MS: i64 = 1_800_000_000_000;
const PASSIVE: VoterMode = VoterMode::Passive { sealed_generation: None, is_released: false };

fn address(role: Role, id: BrokerId) -> String {
    format!("kafka{id}:{}", if role == Role::Broker { 9092 } else { 9093 })
}

fn failure(kind: FailureKind) -> Failure {
    Failure::new(kind, "it says payroll and User:mallory <img src=x>\u{1b}[2J")
}

/// Node 1 leads, and the others have last fetched this long ago.
fn description(at_ms: i64, ages_ms: [i64; 2]) -> QuorumDescription {
    let progress = |age_ms: i64| Progress { log_end_offset: Some(50), last_fetch_ms: Some(at_ms - age_ms) };
    let voters = (1..).zip([0, ages_ms[0], ages_ms[1]].map(progress)).collect();
    QuorumDescription { leader_id: 1, epoch: 7, high_watermark: 50, voters, ..Default::default() }
}

/// Healthy Kedge brokers, of which the first three are the voters. Each leads two partitions with three replicas.
fn kraft(brokers_count: BrokerId) -> Facts {
    let registration = |id| {
        let listeners = vec![Listener { address: address(Role::Broker, id), ..Default::default() }];
        (id, RegisteredBroker { listeners, ..Default::default() })
    };
    let report = NodeReport {
        brokers: (1..=brokers_count).map(registration).collect(),
        voters: (1..=3).map(|id| (id, address(Role::Controller, id))).collect(),
        ..Default::default()
    };
    let node = |id| NodeFacts {
        id: Some(id),
        cluster_id: Some("c".to_owned()),
        version: Some("0.3.0".to_owned()),
        report: report.clone(),
        ..Default::default()
    };
    let mut facts = Facts { now_ms: NOW_MS, ..Default::default() };
    for id in 1..=brokers_count {
        let disks = vec![Disk { path: "/data".to_owned(), state: DiskState::Online, usable_bytes: Some(5 << 30) }];
        let scrub = Scrub { last_ms: Some(NOW_MS - 9_000), oldest_ms: Some(NOW_MS - 90_000_000), ..Default::default() };
        let mut broker = NodeFacts { mode: Some(Mode::KRaft), disks: Some(disks), ..node(id) };
        broker.report.broker = Some(BrokerReport { min_insync_replicas: 2, scrub, ..Default::default() });
        facts.brokers.insert(address(Role::Broker, id), Ok(broker));
    }
    for id in 1..=3 {
        let mode = VoterMode::Openraft { generation: 0 };
        let voter =
            VoterStatus { mode, epoch: 7, leader_id: Some(1), last_epoch: 7, log_end_offset: 50, is_newcomer: false };
        let quorum = if id == 1 { Ok(description(NOW_MS, [100, 100])) } else { Err(failure(FailureKind::NotLeader)) };
        let mut controller = NodeFacts { quorum: Some(quorum), ..node(id) };
        controller.report.controller =
            Some(ControllerReport { voter, failure: None, damaged_files: Vec::new(), scrub: Scrub::default() });
        facts.controllers.insert(address(Role::Controller, id), Ok(controller));
    }
    let partition = |index: i32| {
        let replicas = Vec::from_iter((index..index + 3).map(|it| it % brokers_count + 1));
        Partition { index, leader: Some(replicas[0]), in_sync: replicas.clone(), replicas }
    };
    let topic = Topic {
        name: "payroll".to_owned(),
        min_insync_replicas: None,
        partitions: (0..2 * brokers_count).map(partition).collect(),
    };
    let table = PartitionTable { topics: vec![topic], reassignments: Vec::new() };
    facts.partitions =
        Some(PartitionFacts { source: (Role::Broker, address(Role::Broker, 2)), table, has_reassignments: true });
    facts
}

/// The same brokers on ZooKeeper, with broker 1 as the controller.
fn on_zookeeper(program: Program) -> Facts {
    let mut facts = Facts { controllers: BTreeMap::new(), ..kraft(3) };
    for node in facts.brokers.values_mut().flatten() {
        (node.mode, node.zookeeper_controller, node.program) = (Some(Mode::ZooKeeper), Some(1), program);
        node.report.voters.clear();
        node.report.broker.as_mut().unwrap().is_zookeeper_connected = Some(true);
        if program == Program::ApacheKafka {
            (node.id, node.report.broker) = (None, None);
            facts.zookeeper = Some(Ok(()));
        }
    }
    facts
}

fn answer(facts: &mut Facts, role: Role, id: BrokerId) -> &mut Answer {
    let answers = if role == Role::Broker { &mut facts.brokers } else { &mut facts.controllers };
    answers.get_mut(&address(role, id)).unwrap()
}

fn node(facts: &mut Facts, role: Role, id: BrokerId) -> &mut NodeFacts {
    answer(facts, role, id).as_mut().unwrap()
}

fn report(facts: &mut Facts, id: BrokerId) -> &mut BrokerReport {
    node(facts, Role::Broker, id).report.broker.as_mut().unwrap()
}

fn partitions(facts: &mut Facts) -> &mut Vec<Partition> {
    &mut facts.partitions.as_mut().unwrap().table.topics[0].partitions
}

fn silence(facts: &mut Facts, role: Role, id: BrokerId) {
    *answer(facts, role, id) = Err(Failure::new(FailureKind::Silent, format!("{}: timed out", address(role, id))));
}

fn judged(facts: &Facts) -> (Health, Vec<Kind>) {
    let status = Status::of(facts);
    (status.health, status.problems.iter().map(|problem| problem.kind).collect())
}

/// The only Apache Kafka voter has died just after a handover. The brokers' metadata shows nothing wrong.
fn lost_leader() -> Facts {
    let mut facts = kraft(3);
    silence(&mut facts, Role::Broker, 1);
    silence(&mut facts, Role::Controller, 1);
    for id in [2, 3] {
        node(&mut facts, Role::Controller, id).report.controller.as_mut().unwrap().voter.mode = PASSIVE;
        node(&mut facts, Role::Broker, id).quorum = Some(Err(failure(FailureKind::Silent)));
    }
    facts
}

/// One of each fault that a node reports itself.
fn with_reported_faults() -> Facts {
    let mut facts = kraft(3);
    let replicas = |why: Option<String>| Replicas::from_iter([("payroll-0".to_owned(), why)]);
    let broker = report(&mut facts, 2);
    (broker.offline, broker.repairing, broker.waiting) = (replicas(None), replicas(None), replicas(None));
    broker.unrepaired = replicas(Some(failure(FailureKind::Failed).text));
    broker.awaited_brokers = [3].into();
    let states = [DiskState::Full, DiskState::Stalled, DiskState::Hung, DiskState::Offline];
    let disks = states.map(|state| Disk { path: format!("/{state:?}"), state, usable_bytes: None });
    node(&mut facts, Role::Broker, 3).disks = Some(disks.into());
    node(&mut facts, Role::Controller, 3).report.controller.as_mut().unwrap().damaged_files =
        vec!["1.wal: bad CRC".to_owned()];
    let blocked = vec![ProblemView::new(kedge_migration::codes::DEAD_BROKER, ["payroll".to_owned()])];
    let migration = MigrationStatus {
        is_active: true,
        state: MigrationState::Dual,
        mirror_lag: Some(3),
        blocked,
        ..Default::default()
    };
    node(&mut facts, Role::Controller, 1).migration = Some(Box::new(migration));
    facts.given.command_config = Some("client.properties".to_owned());
    facts
}

#[test]
fn the_screens() {
    let screens = [kraft(3), lost_leader(), with_reported_faults()].map(|facts| text::screen(&Status::of(&facts)));
    assert!(screens.iter().flat_map(|it| it.lines()).all(|line| line.chars().count() <= 80));
    insta::assert_snapshot!(screens.join("\n==========\n"));
}

#[test]
fn a_migration_by_apache_kafka_shows_until_its_controllers_have_left_zookeeper() {
    let mut facts = kraft(3);
    assert!(!text::screen(&Status::of(&facts)).contains("ZooKeeper is needed"));
    node(&mut facts, Role::Controller, 1).is_migrating = true;
    assert!(text::screen(&Status::of(&facts)).contains("not finalized · ZooKeeper is needed"));
}

#[test]
fn stale_metadata_does_not_hide_an_outage() {
    let status = Status::of(&lost_leader());
    let kinds = [Kind::NoQuorumLeader, Kind::BrokerDown, Kind::SilentLeaders, Kind::StalledWrites];
    assert_eq!(judged(&lost_leader()), (Health::Critical, kinds.into()));
    assert_eq!(Vec::from_iter(status.problems.iter().map(|it| it.partition_count)), [0, 0, 2, 4]);
    assert!(status.problems[0].command.starts_with("kedge handover take"));
    let mut facts = lost_leader();
    report(&mut facts, 2).min_insync_replicas = 3;
    let status = Status::of(&facts);
    assert!(status.problems.iter().any(|it| it.kind == Kind::UnderMinIsr));
    assert!(!status.to_json().contains("kedge topics"), "it would hang");
}

#[test]
fn no_failed_request_leaves_a_cluster_healthy() {
    use FailureKind::*;
    for healthy in [kraft(3), on_zookeeper(Program::Kedge), on_zookeeper(Program::ApacheKafka)] {
        assert_eq!(judged(&healthy), (Health::Healthy, Vec::new()));
        let assert_unhealthy = |change: &dyn Fn(&mut Facts)| {
            let mut facts = healthy.clone();
            change(&mut facts);
            assert_ne!(judged(&facts).0, Health::Healthy, "{facts:#?}");
        };
        assert_unhealthy(&|facts| facts.partitions = None);
        for kind in [Silent, LoginRejected, Denied, NotServed, NotLeader, Failed] {
            let roles = [Role::Broker, Role::Controller].into_iter().filter(|role| !healthy.answers(*role).is_empty());
            for (role, id) in roles.flat_map(|role| [(role, 1), (role, 3)]) {
                assert_unhealthy(&|facts| *answer(facts, role, id) = Err(failure(kind)));
                assert_unhealthy(&|facts| node(facts, role, id).gap = Some(failure(kind)));
            }
            for question in [Question::HiddenTopics, Question::Reassignments] {
                assert_unhealthy(&|facts| facts.partition_failures.push((question, failure(kind))));
            }
        }
    }
    assert_eq!(judged(&Facts::default()), (Health::Unknown, vec![Kind::NoAnswer]));
}

#[test]
fn a_voter_that_does_not_answer_is_down_only_if_it_has_stopped_fetching() {
    let mut facts = kraft(3);
    silence(&mut facts, Role::Controller, 3);
    assert!(crate::cluster::Cluster::of(&facts).needs_later_quorum());
    facts.later_quorum = Some(description(NOW_MS + 1_200, [100, 100]));
    assert_eq!(judged(&facts), (Health::Unknown, vec![Kind::NodeUnreachable]));
    facts.later_quorum = Some(description(NOW_MS + 1_200, [100, 1_300]));
    assert_eq!(judged(&facts), (Health::Warning, vec![Kind::ControllerDown]));
}

#[test]
fn a_leader_that_has_lost_its_majority_does_not_count() {
    let mut facts = kraft(3);
    node(&mut facts, Role::Controller, 1).quorum = Some(Ok(description(NOW_MS, [100, 6_000])));
    assert_eq!(judged(&facts), (Health::Warning, vec![Kind::MetadataLag]));
    node(&mut facts, Role::Controller, 1).quorum = Some(Ok(description(NOW_MS, [6_000, 6_000])));
    assert_eq!(judged(&facts), (Health::Critical, vec![Kind::NoQuorumLeader]));
}

#[test]
fn a_quorum_that_may_not_be_described_is_unknown_and_not_leaderless() {
    let mut facts = kraft(3);
    for id in 1..=3 {
        *answer(&mut facts, Role::Controller, id) = Err(failure(FailureKind::LoginRejected));
        node(&mut facts, Role::Broker, id).quorum = Some(Err(failure(FailureKind::Denied)));
    }
    assert_eq!(judged(&facts), (Health::Unknown, vec![Kind::LoginRejected, Kind::NotChecked]));
}

#[test]
fn a_quorum_matters_on_zookeeper_only_once_somebody_knows_it() {
    let mut facts = on_zookeeper(Program::Kedge);
    facts.given.controllers = (1..=3).map(|id| Seed { id: Some(id), address: address(Role::Controller, id) }).collect();
    facts.controllers = (1..=3).map(|id| (address(Role::Controller, id), Err(failure(FailureKind::Silent)))).collect();
    assert_eq!(judged(&facts), (Health::Healthy, Vec::new()), "a plan names voters that do not exist yet");
    facts.given.expects_quorum = true;
    assert_eq!(judged(&facts), (Health::Warning, vec![Kind::NoQuorumLeader]));
}

#[test]
fn zookeeper_and_its_controller() {
    let mut facts = on_zookeeper(Program::Kedge);
    report(&mut facts, 3).is_zookeeper_connected = Some(false);
    assert_eq!(judged(&facts), (Health::Warning, vec![Kind::ZooKeeperUnreachable]));
    (1..=2).for_each(|id| report(&mut facts, id).is_zookeeper_connected = Some(false));
    assert_eq!(judged(&facts), (Health::Critical, vec![Kind::ZooKeeperUnreachable]));

    let mut facts = on_zookeeper(Program::ApacheKafka);
    facts.zookeeper = Some(Err(failure(FailureKind::Failed)));
    assert_eq!(judged(&facts), (Health::Unknown, vec![Kind::ZooKeeperUnreachable]));
    facts.zookeeper = Some(Ok(()));
    silence(&mut facts, Role::Broker, 1);
    assert_eq!(judged(&facts).1[..2], [Kind::NoController, Kind::BrokerDown]);
    assert_eq!(Status::of(&facts).partitions.unwrap().under_min_isr, None);
}

#[test]
fn partitions_are_judged_by_their_own_minimum_and_without_the_replicas_that_are_added() {
    let mut facts = kraft(4);
    partitions(&mut facts)[0].replicas.push(4);
    assert_eq!(judged(&facts), (Health::Warning, vec![Kind::UnderReplicated]));
    let moving = Reassignment { topic: "payroll".to_owned(), partition: 0, adding: vec![4], removing: vec![1] };
    facts.partitions.as_mut().unwrap().table.reassignments.push(moving);
    assert_eq!(judged(&facts), (Health::Healthy, Vec::new()));
    partitions(&mut facts)[1].in_sync.pop();
    assert_eq!(judged(&facts), (Health::Warning, vec![Kind::UnderReplicated]));
    facts.partitions.as_mut().unwrap().table.topics[0].min_insync_replicas = Some(3);
    assert_eq!(judged(&facts), (Health::Critical, vec![Kind::UnderMinIsr]));
    partitions(&mut facts)[1].leader = None;
    assert_eq!(judged(&facts), (Health::Critical, vec![Kind::OfflinePartitions]));
}

#[test]
fn the_partitions_come_from_the_controller_or_else_from_a_broker_that_hears_from_it() {
    let first = |facts: &Facts| crate::cluster::Cluster::of(facts).partition_sources()[0].1.to_owned();
    let mut facts = kraft(3);
    assert_eq!(first(&facts), "kafka1:9093");
    for node in facts.brokers.values_mut().chain(facts.controllers.values_mut()).flatten() {
        (node.program, node.report.broker, node.report.controller) = (Program::ApacheKafka, None, None);
    }
    facts.brokers.values_mut().flatten().for_each(|node| node.id = None);
    silence(&mut facts, Role::Broker, 1);
    node(&mut facts, Role::Controller, 1).quorum = Some(Ok(description(NOW_MS, [6_000, 100])));
    assert_eq!(first(&facts), "kafka3:9092");
    let mut facts = on_zookeeper(Program::ApacheKafka);
    facts.brokers.values_mut().flatten().for_each(|node| node.zookeeper_controller = Some(2));
    assert_eq!(first(&facts), "kafka2:9092");
}

#[test]
fn a_node_of_another_cluster_is_left_out_and_reported() {
    let mut facts = on_zookeeper(Program::Kedge);
    node(&mut facts, Role::Broker, 3).cluster_id = Some("other".to_owned());
    let status = Status::of(&facts);
    assert!(status.problems.iter().any(|it| it.kind == Kind::OtherCluster));
    assert_eq!((status.problems[0].kind, &*status.problems[0].nodes), (Kind::BrokerDown, &[3][..]));
}

#[test]
fn the_screen_of_a_large_cluster_is_short_and_has_the_nodes_with_a_problem() {
    let mut facts = kraft(300);
    (200..=215).for_each(|id| silence(&mut facts, Role::Broker, id));
    let screen = text::screen(&Status::of(&facts));
    assert!(screen.lines().count() < 80 && screen.lines().all(|line| line.chars().count() <= 120), "{screen}");
    assert!(screen.contains("207 and 8 more") && screen.contains("\n215   DOWN"), "{screen}");
}

#[test]
fn texts_of_nodes_stay_text_and_can_be_hidden() {
    let mut facts = with_reported_faults();
    node(&mut facts, Role::Broker, 1).gap = Some(failure(FailureKind::Denied));
    partitions(&mut facts)[0].in_sync.pop();
    let mut status = Status::of(&facts);
    let html = page::part(&status).sections.into_string();
    assert!(html.contains("payroll-0") && html.contains("&lt;img") && !html.contains("<img"), "{html}");
    assert!(!text::screen(&status).contains('\u{1b}'));
    status.hide_names();
    for hidden in [page::part(&status).sections.into_string(), status.to_json()] {
        assert!(!hidden.contains("payroll") && !hidden.contains("mallory"), "{hidden}");
    }
}

#[test]
fn the_overview_counts_only_what_is_known() {
    let mut facts = kraft(4);
    for id in 1..=3 {
        *answer(&mut facts, Role::Controller, id) = Err(failure(FailureKind::LoginRejected));
    }
    *answer(&mut facts, Role::Broker, 4) = Err(failure(FailureKind::LoginRejected));
    let old = node(&mut facts, Role::Broker, 2);
    (old.report.broker, old.gap) = (None, Some(failure(FailureKind::NotServed)));
    let screen = text::screen(&Status::of(&facts));
    assert!(screen.contains("3 of 4 up · 1 unknown") && screen.contains("? waiting"), "{screen}");
}
