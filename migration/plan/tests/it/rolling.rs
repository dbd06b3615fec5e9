//! Rolling operations in the simulation.

use std::collections::BTreeSet;

use kedge_plan::{
    engine::{Options, Outcome},
    forecast::forecast,
    procedure::{Node, Procedure},
    rolling::{self, Change, Choice, Latest, NodeSurvey, Program, Refusal, Survey, Topology},
    state::{ClusterStatus, Direction},
    steps::{Phase, Setup, StepName, Target},
    world::World as _,
};

use crate::{
    runs::{BACK, FORWARD, assert_fails, killed, run, until},
    simulation::Simulation,
};

const TO_APACHE: Change = Change::Move { to: Target::Apache4 };
const TO_KEDGE: Change = Change::Move { to: Target::Kedge };
const RESTART: Change = Change::Restart { nodes: BTreeSet::new() };
/// The voters of a cluster with the brokers 1 to 5.
const QUORUMS: [&[i32]; 3] = [&[1, 2, 3], &[3001, 3002, 3003], &[1, 2, 3, 4, 5]];

fn configure(key: &str) -> Change {
    Change::Configure { nodes: [].into(), set: [key.to_owned()].into(), unset: [].into() }
}

fn changes() -> [Change; 5] {
    [RESTART, configure("a"), Change::Upgrade, TO_APACHE, TO_KEDGE]
}

/// A cluster to which the change applies.
fn cluster(change: &Change, voters: &[i32]) -> (Survey, Topology) {
    let node = |id: i32| Node {
        broker_address: (id <= 5).then(|| format!("kafka{id}:9092")),
        voter_address: voters.contains(&id).then(|| format!("kafka{id}:9093")),
        ..Node::default()
    };
    let (program, phase) = match change {
        &TO_KEDGE => (Program::ApacheKafka(Some((4, 4))), Phase::HandedOver),
        _ => (Program::Kedge("0.2.0".to_owned()), if voters.is_empty() { Phase::ZooKeeper } else { Phase::Final }),
    };
    let ids = || (1..=5).chain(voters.iter().copied());
    let surveyed = NodeSurvey { program: Some(program), is_outdated: true, latest: None };
    let topology = Topology {
        nodes: ids().map(|id| (id, node(id))).collect(),
        status: ClusterStatus { phase, ..ClusterStatus::default() },
        unsupported_features: Vec::new(),
    };
    (ids().map(|id| (id, surveyed.clone())).collect(), topology)
}

fn begin(change: &Change, (survey, topology): (Survey, Topology)) -> Result<Procedure, Refusal> {
    let ids = survey.keys().copied().collect();
    let surveyed = rolling::for_survey(change.clone(), "cluster".to_owned(), &ids, "0.3.0".to_owned());
    rolling::procedure(surveyed, (7, "id".to_owned()), &survey, topology)
}

/// Without the step that closes the way back.
fn reversible(change: &Change, voters: &[i32]) -> Procedure {
    let mut procedure = begin(change, cluster(change, voters)).unwrap();
    procedure.steps.retain(|step| step.name != StepName::UpgradeFeatures);
    procedure
}

fn all_procedures() -> impl Iterator<Item = Procedure> {
    let on_zookeeper = [reversible(&Change::Upgrade, &[])];
    QUORUMS.into_iter().flat_map(|voters| changes().map(|change| reversible(&change, voters))).chain(on_zookeeper)
}

#[track_caller]
fn assert_ends(procedure: &Procedure, options: Options, world: &mut Simulation<'_>) {
    let began_in = Simulation::new(procedure, 0).phase;
    assert_eq!(run(procedure, options, world), Ok(Outcome::Complete), "{}", procedure.purpose());
    let is_forward = options.direction == Direction::Forward;
    let setup = if is_forward { Setup::Changed } else { Setup::Original };
    assert!(world.hosts.values().all(|host| host.configured == setup && host.process.unwrap().setup == setup));
    let has_other_leader = is_forward && procedure.is_move();
    assert_eq!((world.phase != began_in, world.cluster(true).unwrap().released_voter), (has_other_leader, None));
}

#[test]
fn an_operation_that_is_killed_anywhere_finishes_with_one_restart_of_each_node() {
    for procedure in all_procedures() {
        for mut world in killed(&procedure, FORWARD, Simulation::new(&procedure, 1)) {
            assert_ends(&procedure, FORWARD, &mut world);
            assert!(world.hosts.values().all(|host| host.starts == 1), "{}", procedure.purpose());
        }
    }
}

#[test]
fn an_operation_that_is_killed_anywhere_goes_back_and_forward_again() {
    for procedure in all_procedures() {
        for mut world in killed(&procedure, FORWARD, Simulation::new(&procedure, 2)) {
            assert_ends(&procedure, BACK, &mut world);
            assert_ends(&procedure, FORWARD, &mut world);
        }
    }
}

#[test]
fn a_way_back_that_is_killed_anywhere_continues_in_either_direction() {
    for procedure in all_procedures() {
        let mut start = Simulation::new(&procedure, 3);
        assert_ends(&procedure, FORWARD, &mut start);
        for mut world in killed(&procedure, BACK, start) {
            assert_ends(&procedure, BACK, &mut world.clone());
            assert_ends(&procedure, FORWARD, &mut world);
        }
    }
}

#[test]
fn the_preview_has_the_restarts_of_the_run() {
    for procedure in all_procedures() {
        let mut world = Simulation::new(&procedure, 4);
        let observed = kedge_plan::engine::Engine::new(&procedure, FORWARD, &mut world).observe().unwrap();
        let coming = forecast(&observed, Direction::Forward, None);
        assert_ends(&procedure, FORWARD, &mut world);
        let expected: Vec<i32> = coming.steps.iter().flat_map(|step| &step.restarts).map(|(id, _)| *id).collect();
        assert_eq!(expected.iter().collect::<BTreeSet<_>>().len(), procedure.nodes.len());
        // The forecast does not know which voter a handover makes the leader.
        assert!(procedure.is_move() || expected == world.stop_order, "{expected:?} {:?}", world.stop_order);
    }
}

#[test]
fn an_upgrade_begins_with_a_follower_and_waits_for_approval_after_it() {
    let procedure = reversible(&Change::Upgrade, QUORUMS[1]);
    let mut world = Simulation::new(&procedure, 5);
    world.unapproved = Some(StepName::OtherNodes);
    assert_eq!(run(&procedure, FORWARD, &mut world), Ok(Outcome::NeedsApproval(StepName::OtherNodes)));
    assert_eq!(world.stop_order, [3002]);
    world.unapproved = None;
    assert_ends(&procedure, FORWARD, &mut world);
    assert_eq!(world.stop_order, [3002, 3003, 3001, 1, 2, 3, 4, 5]);
}

#[test]
fn a_move_to_kedge_waits_for_approval_while_apache_kafka_has_a_majority() {
    for voters in QUORUMS {
        let procedure = reversible(&TO_KEDGE, voters);
        let mut world = Simulation::new(&procedure, 13);
        world.unapproved = Some(StepName::PassiveVoters);
        assert_eq!(run(&procedure, FORWARD, &mut world), Ok(Outcome::NeedsApproval(StepName::PassiveVoters)));
        assert_eq!(world.stop_order.iter().filter(|id| voters.contains(id)).count(), 1);
        assert_eq!(world.phase, Phase::HandedOver);
        assert_ends(&procedure, BACK, &mut world);
    }
}

#[test]
fn a_change_with_which_a_node_does_not_start_reaches_no_second_node() {
    for procedure in all_procedures() {
        let mut world = Simulation::new(&procedure, 6);
        world.broken_setup = Some(Setup::Changed);
        for _ in 0..2 {
            assert_fails(run(&procedure, FORWARD, &mut world), "has exited");
        }
        assert_eq!(world.stop_order.len(), 1);
        assert_ends(&procedure, BACK, &mut world);
    }
}

#[test]
fn the_new_features_close_the_way_back() {
    let procedure = begin(&TO_APACHE, cluster(&TO_APACHE, QUORUMS[0])).unwrap();
    let mut world = Simulation::new(&procedure, 7);
    assert_ends(&procedure, FORWARD, &mut world);
    assert_eq!(run(&procedure, BACK, &mut world), Ok(Outcome::Irreversible(StepName::UpgradeFeatures)));
}

/// What the hosts report after runs of the operation.
fn survey_of(procedure: &Procedure, world: &mut Simulation<'_>) -> Survey {
    let statuses = world.inspect(&procedure.node_ids()).unwrap();
    let survey = statuses.into_iter().map(|(id, status)| {
        let journal = if id == 1 { world.journal.clone() } else { Vec::new() };
        let latest = Latest {
            procedure: procedure.clone(),
            intent: status.intent,
            is_restarting: status.is_restarting,
            journal,
        };
        (id, NodeSurvey { latest: Some(latest), ..NodeSurvey::default() })
    });
    survey.collect()
}

fn choice(change: &Change, direction: Direction, survey: &Survey) -> String {
    match rolling::choose(change, direction, survey) {
        Ok(Choice::Continue(_)) => "continue".to_owned(),
        Ok(Choice::Begin(number)) => format!("begin {number}"),
        Err(refusal) => refusal.to_string(),
    }
}

#[test]
fn a_killed_operation_is_continued_and_no_other_begins_while_a_node_differs() {
    for change in changes() {
        let procedure = reversible(&change, QUORUMS[0]);
        for mut world in killed(&procedure, FORWARD, Simulation::new(&procedure, 8)) {
            let survey = survey_of(&procedure, &mut world);
            let latest = || survey.values().filter_map(|node| node.latest.as_ref());
            let is_restarting = latest().any(|it| it.is_restarting);
            let touched = latest().filter(|it| it.intent.is_some()).count();
            let is_unfinished = is_restarting || (1..survey.len()).contains(&touched);
            assert_eq!(
                choice(&change, Direction::Forward, &survey),
                if is_unfinished { "continue" } else { "begin 8" }
            );
            let is_refused = is_restarting || (is_unfinished && change != RESTART);
            let other = choice(&configure("b"), Direction::Forward, &survey);
            assert!(other.starts_with(if is_refused { "An operation is unfinished" } else { "begin 8" }), "{other}");
        }
    }
}

#[test]
fn only_the_latest_operation_goes_back() {
    let procedure = reversible(&Change::Upgrade, QUORUMS[0]);
    let mut world = Simulation::new(&procedure, 9);
    run(&procedure, until(StepName::FirstNode), &mut world).unwrap();
    let survey = survey_of(&procedure, &mut world);
    assert_eq!(choice(&Change::Upgrade, Direction::Back, &survey), "continue");
    assert!(choice(&TO_APACHE, Direction::Back, &survey).ends_with("which is: kedge rolling upgrade."));
    assert!(choice(&Change::Upgrade, Direction::Back, &cluster(&RESTART, &[]).0).contains("nothing to take back"));
    assert_ends(&procedure, BACK, &mut world);
    assert_eq!(choice(&RESTART, Direction::Forward, &survey_of(&procedure, &mut world)), "begin 8");
}

#[test]
fn an_operation_continues_without_a_lost_host_unless_a_handover_needs_it() {
    for (change, lost, expected) in
        [(Change::Upgrade, 1, "continue"), (TO_APACHE, 5, "continue"), (TO_APACHE, 3, "The operation needs node 3")]
    {
        let procedure = reversible(&change, QUORUMS[0]);
        let mut world = Simulation::new(&procedure, 10);
        run(&procedure, until(procedure.steps.iter().find(|step| step.restart.is_some()).unwrap().name), &mut world)
            .unwrap();
        let mut survey = survey_of(&procedure, &mut world);
        survey.remove(&lost);
        assert!(choice(&change, Direction::Forward, &survey).starts_with(expected));
        if let Ok(Choice::Continue(continued)) = rolling::choose(&change, Direction::Forward, &survey) {
            assert_eq!(run(&continued, FORWARD, &mut world), Ok(Outcome::Complete));
            assert!(survey.keys().all(|id| world.hosts[id].configured == Setup::Changed));
        }
    }
}

#[test]
fn an_operation_ends_on_all_nodes_when_a_migration_restarts_one() {
    let procedure = reversible(&Change::Upgrade, QUORUMS[1]);
    let mut world = Simulation::new(&procedure, 12);
    run(&procedure, until(StepName::FirstNode), &mut world).unwrap();
    let mut survey = survey_of(&procedure, &mut world);
    let on_broker = &mut survey.get_mut(&2).unwrap().latest.as_mut().unwrap().procedure;
    on_broker.rolling.as_mut().unwrap().is_superseded = true;
    assert_eq!(choice(&RESTART, Direction::Forward, &survey), "begin 8");
    assert!(choice(&Change::Upgrade, Direction::Back, &survey).contains("cannot be taken back"));
}

#[test]
fn back_with_other_keys_or_nodes_is_refused() {
    let procedure = reversible(&configure("a"), QUORUMS[0]);
    let survey = survey_of(&procedure, &mut Simulation::new(&procedure, 11));
    let without_keys =
        |nodes: &[i32]| Change::Configure { nodes: nodes.iter().copied().collect(), set: [].into(), unset: [].into() };
    let continues = [configure("a"), without_keys(&[]), configure("b"), without_keys(&[2])]
        .map(|change| choice(&change, Direction::Back, &survey) == "continue");
    assert_eq!(continues, [true, true, false, false]);
}

#[test]
fn an_operation_that_the_cluster_does_not_allow_is_refused() {
    type Edit = fn(&mut Survey, &mut Topology);
    fn runs(survey: &mut Survey, id: i32, program: Option<Program>) {
        survey.get_mut(&id).unwrap().program = program;
    }
    let cases: [(Change, Edit, &str); 11] = [
        (RESTART, |survey, _| drop(survey.remove(&4)), "Node 4 is in the cluster"),
        (RESTART, |_, cluster| drop(cluster.nodes.remove(&4)), "Node 4 of the inventory"),
        (RESTART, |survey, _| runs(survey, 4, None), "node 4 is not running"),
        (RESTART, |_, cluster| cluster.status.phase = Phase::Changing, "in progress"),
        (RESTART, |_, cluster| cluster.status.released_voter = Some(2), "released"),
        (Change::Restart { nodes: [9].into() }, |_, _| (), "Node 9 is not in the inventory"),
        (Change::Upgrade, |survey, _| runs(survey, 2, Some(Program::Kedge("0.1.0 (commit a)".into()))), "0.2.0 first"),
        (TO_APACHE, |_, cluster| cluster.status.phase = Phase::Dual, "still uses ZooKeeper"),
        (TO_APACHE, |_, cluster| cluster.nodes.get_mut(&3).unwrap().voter_address = None, "two voters"),
        (TO_KEDGE, |_, cluster| cluster.unsupported_features.push("future.version".into()), "future.version"),
        (TO_KEDGE, |survey, _| runs(survey, 1, Some(Program::ApacheKafka(Some((3, 9))))), "Apache Kafka 3.9"),
    ];
    for (change, edit, reason) in cases {
        let (mut survey, mut topology) = cluster(&change, QUORUMS[0]);
        edit(&mut survey, &mut topology);
        let refusal = begin(&change, (survey, topology)).unwrap_err().to_string();
        assert!(refusal.contains(reason), "{refusal}");
    }
}

#[test]
fn only_the_nodes_that_need_the_change_restart() {
    let restarted = |change: &Change| {
        let (mut survey, topology) = cluster(change, QUORUMS[1]);
        survey.get_mut(&1).unwrap().is_outdated = false;
        survey.get_mut(&2).unwrap().program = Some(Program::ApacheKafka(Some((4, 4))));
        let steps = begin(change, (survey, topology)).unwrap().steps.into_iter().filter(|step| step.restart.is_some());
        steps.flat_map(|step| step.nodes).filter(|id| *id <= 5).collect::<BTreeSet<i32>>()
    };
    assert_eq!(restarted(&Change::Restart { nodes: [1, 4].into() }), [1, 4].into());
    assert_eq!(restarted(&configure("a")), [2, 3, 4, 5].into());
    assert_eq!(restarted(&Change::Upgrade), [3, 4, 5].into());
    assert_eq!(restarted(&TO_APACHE), [1, 3, 4, 5].into());
}
