//! A cluster whose brokers are Apache Kafka in migration mode.

use kedge_metadata_state::{
    Uuid, image::BrokerRegistration, metadata_version::METADATA_VERSION_FEATURE, records::MetadataRecord,
};
use kedge_metadata_store::{ClaimError, ControllerZnode};

use super::{world::NOBODY, *};
use crate::reconcile::tests::{config, partition, topic, topic_id};

fn registration(broker_id: i32) -> Record {
    registration_of_process(broker_id, 0)
}

fn registration_of_process(broker_id: i32, incarnation: u128) -> Record {
    let broker = BrokerRegistration {
        broker_id,
        broker_epoch: 1,
        incarnation_id: Uuid::from_u128(incarnation),
        listeners: Vec::new(),
        features: [(METADATA_VERSION_FEATURE.to_owned(), (21, 21))].into(),
        rack: None,
        fenced: false,
        in_controlled_shutdown: false,
        is_migrating_zk_broker: true,
        directories: Vec::new(),
    };
    MetadataRecord::RegisterBroker(broker.to_record()).into()
}

/// Broker 1 is the ZooKeeper controller.
fn prepared() -> World {
    let mut world = World::new();
    world.has_apache_brokers = true;
    world.append((1..=3).map(registration).collect());
    world.elect();
    world
}

/// The ZooKeeper controller had epoch 7, and the claim has 8.
fn migrated() -> World {
    let mut world = prepared();
    world.start();
    world
}

fn push_epochs(world: &World) -> Vec<i32> {
    world.transcript.lines().filter_map(|line| line.trim().strip_prefix("push in epoch ")?.parse().ok()).collect()
}

#[test]
fn each_leader_pushes_in_a_higher_epoch_without_zookeeper() {
    let mut world = migrated();
    world.zookeeper_is_down = true;
    for _ in 0..3 {
        world.fail_over();
    }
    assert_eq!((push_epochs(&world), world.zk_controller_epoch), (vec![1008, 1009, 1010, 1011], 8));
    world.zookeeper_is_down = false;
    world.run();
    world.rollback();
    assert_eq!((world.driver.state(), world.zk_controller_epoch), (DriverState::Prepared, 1012));
}

#[test]
fn a_rollback_stops_the_pushes_first_and_raises_the_epochs_of_a_leader_that_is_behind() {
    for (up_to_date, leader_epoch) in [([1, 2], 3), ([2, 3], 4)] {
        let mut world = migrated();
        world.up_to_date_brokers = up_to_date.into();
        world.transcript.clear();
        world.rollback();
        let steps = ["list the pushes", "stop pushing", "commit [ProducerIds", "release the claim"];
        let places = steps.map(|step| world.transcript.find(step).unwrap_or_else(|| panic!("{}", world.transcript)));
        assert!(places.is_sorted() && push_epochs(&world).is_empty(), "{}", world.transcript);
        assert_eq!(world.tree.topics.partition(&topic_id(1), 0).unwrap().leader_epoch, leader_epoch);
        assert_eq!((world.driver.state(), world.controller.controller_id), (DriverState::Prepared, Some(2)));
    }
}

#[test]
fn an_abandoned_rollback_pushes_everything_again() {
    let mut world = migrated();
    world.verdict = Verdict::Different;
    world.rollback();
    assert_eq!((world.driver.state(), push_epochs(&world)), (DriverState::Dual, vec![1008, 1009]));
}

/// The brokers reject that controller, because its epoch is below that of the pushes.
#[test]
fn a_broker_that_takes_a_deleted_controller_znode_is_deposed_at_once() {
    let mut world = migrated();
    world.zk_controller_epoch = 9;
    world.controller = ControllerZnode { controller_id: Some(2), kraft_controller_epoch: -1 };
    world.tell(Event::Fleet(Fleet { zookeeper_controller: Some((2, 9)), ..world.driver.fleet.clone() }));
    let (ticket, work) = world.works.pop_front().unwrap();
    assert!(matches!(work, Work::Relist { .. }), "{work:?}");
    let fenced = kedge_metadata_store::LoadError::Unavailable("bad version".to_owned());
    world.run_after(Event::Reply { ticket, reply: Reply::Listed(Err(fenced)) });
    assert_eq!((world.controller.controller_id, push_epochs(&world)), (Some(100), vec![1008]));
}

#[test]
fn the_pushes_stay_ahead_of_a_controller_epoch_that_was_raised() {
    let mut world = migrated();
    world.zk_controller_epoch = 5_000;
    world.fail_over();
    assert_eq!(push_epochs(&world).last(), Some(&(world.zk_controller_epoch + 1_000)));
}

#[test]
fn finalize_waits_for_a_broker_in_migration_mode_even_if_the_fleet_does_not_show_it() {
    let mut world = migrated();
    world.command(Command::Finalize);
    let mut outdated = world.driver.fleet.clone();
    outdated.brokers.values_mut().for_each(|broker| broker.follows_log = true);
    world.tell(Event::Fleet(outdated));
    world.carry_out(Command::Finalize);
    let refusal = "KM606 brokers that have not switched to the metadata log (3): broker 1, broker 2, broker 3";
    assert_eq!(world.answers[1..], [refusal, refusal]);
    assert_eq!(world.driver.state(), DriverState::Dual);
}

fn create_topic(world: &mut World) {
    world.commit(vec![topic("b", 2), partition(2, 0, 1, 1), config("b", "-1")]);
    world.run();
    world.run_after(Event::Fleet(world.driver.fleet.clone()));
}

/// The broker would create the log with its default retention, and delete the records.
#[test]
fn a_new_leader_does_not_push_a_topic_before_zookeeper_has_it() {
    let mut world = migrated();
    world.zookeeper_is_down = true;
    create_topic(&mut world);
    world.fail_over();
    assert_eq!(push_epochs(&world), [1008]);
    world.zookeeper_is_down = false;
    world.run();
    let [stored, pushed] = ["apply Topic", "push in epoch 1009"].map(|step| world.transcript.find(step));
    assert!(stored.is_some() && stored < pushed, "{}", world.transcript);
}

#[test]
fn a_topic_that_zookeeper_has_stored_does_not_make_a_new_leader_wait() {
    let mut world = migrated();
    create_topic(&mut world);
    world.zookeeper_is_down = true;
    world.fail_over();
    assert_eq!(push_epochs(&world), [1008, 1009]);
}

/// The problems of the status, once the quorum has seen who holds `/controller`.
fn problems(world: &mut World) -> Vec<String> {
    let controller = world.controller.broker_id().map(|broker_id| (broker_id, world.zk_controller_epoch));
    world.change_fleet(|fleet| fleet.zookeeper_controller = controller);
    world.driver.status().blocked.iter().map(ToString::to_string).collect()
}

const RESTART_BROKER_1: &str = "KM622 the ZooKeeper controller needs a restart (1): broker 1";

#[test]
fn the_deposed_process_does_not_stay_the_controller_whenever_the_leader_fails_over() {
    let migrate_and_roll_back = |crash_at| {
        let mut world = prepared();
        world.crash_at = crash_at;
        world.election_winners = [1, NOBODY, NOBODY, 1, 3].into();
        // A crash may take a command along.
        for _ in 0..2 {
            world.start();
        }
        for _ in 0..2 {
            world.rollback();
        }
        let end = (world.driver.state(), world.controller.controller_id);
        assert_eq!(end, (DriverState::Prepared, Some(3)), "{}", world.transcript);
        assert_eq!(problems(&mut world), [""; 0]);
        world.works_done
    };
    for work_number in 1..=migrate_and_roll_back(None) {
        migrate_and_roll_back(Some((work_number, true)));
        migrate_and_roll_back(Some((work_number, false)));
    }
}

#[test]
fn a_pending_deletion_is_not_handed_back_to_the_process_that_was_interrupted_in_it() {
    let mut world = prepared();
    world.command_until(start(), DriverState::Seizing);
    world.findings.uncarried.deletions.insert("gone".to_owned());
    world.election_winners = [1, 2].into();
    world.run();
    assert_eq!((world.word().as_str(), world.controller.controller_id), ("blocked(KM406)", Some(2)));

    // Both are avoided after the next attempt.
    world.findings.uncarried.deletions.clear();
    world.run_after(Event::Tick);
    world.election_winners = [2, 1, 3].into();
    world.rollback();
    assert_eq!((world.driver.state(), world.controller.controller_id), (DriverState::Prepared, Some(3)));
}

#[test]
fn a_deposed_process_that_wins_every_election_is_reported_until_it_restarts() {
    let mut world = migrated();
    world.election_winners = [1; 5].into();
    world.rollback();
    assert_eq!((world.driver.state(), world.election_winners.len()), (DriverState::Prepared, 1));
    assert_eq!(problems(&mut world), [RESTART_BROKER_1]);
    assert_eq!(world.word(), "prepared");

    world.change_fleet(|fleet| fleet.brokers.get_mut(&1).unwrap().kind = BrokerKind::ApacheZooKeeper);
    assert_eq!(problems(&mut world), [""; 0]);
}

#[test]
fn the_election_is_not_repeated_if_no_other_broker_can_win() {
    let mut world = migrated();
    world.change_fleet(|fleet| {
        fleet.brokers.remove(&2);
        fleet.brokers.get_mut(&3).unwrap().unreachable = Some("it is down".to_owned());
    });
    world.election_winners = [1].into();
    world.rollback();
    assert_eq!(problems(&mut world), [RESTART_BROKER_1]);
}

#[test]
fn a_broker_that_has_restarted_since_the_claim_stays_the_controller() {
    let mut world = migrated();
    world.commit(vec![registration_of_process(1, 1)]);
    world.election_winners = [1].into();
    world.rollback();
    assert_eq!((world.driver.state(), world.controller.controller_id), (DriverState::Prepared, Some(1)));
    assert_eq!(problems(&mut world), [""; 0]);
}

#[test]
fn a_new_leader_looks_at_the_brokers_before_it_accepts_a_deposed_process() {
    let mut world = migrated();
    world.election_winners = [1].into();
    world.command_until(rollback(), DriverState::Transferring);
    world.elect();
    let fleet = world.driver.fleet.clone();
    world.work();
    world.work();
    world.change_fleet(|fleet| fleet.brokers.values_mut().for_each(|broker| broker.has_ephemeral = false));
    world.work();
    assert_eq!((world.driver.state(), world.controller.controller_id), (DriverState::Transferring, Some(1)));
    world.run_after(Event::Fleet(fleet));
    assert_eq!((world.driver.state(), world.controller.controller_id), (DriverState::Prepared, Some(2)));
}

#[test]
fn a_rollback_after_a_refused_claim_leaves_the_controller_alone() {
    let mut world = prepared();
    world.command_until(start(), DriverState::Seizing);
    while !matches!(world.works.front(), Some((_, Work::Seize { .. }))) {
        world.work();
    }
    world.reply_to_next(Reply::Claimed(Err(ClaimError::Refused("not authorized".to_owned()))), "the claim");
    world.rollback();
    assert_eq!((world.driver.state(), world.zk_controller_epoch), (DriverState::Prepared, 7));
    assert_eq!(problems(&mut world), [""; 0]);
}

#[test]
fn a_placeholder_ends_with_the_term_of_its_leader() {
    let mut world = migrated();
    world.election_winners = [NOBODY].into();
    world.command(rollback());
    while !world.transcript.contains("create a placeholder") {
        if world.works.is_empty() {
            world.now = world.driver.wake_at().unwrap();
            world.tell(Event::Tick);
        }
        world.work();
    }
    world.work();
    world.tell(Event::Deposed);
    assert!(world.transcript.contains("close the mirror"), "{}", world.transcript);
}

#[test]
fn an_outdated_view_of_the_first_winner_neither_warns_nor_completes_the_rollback() {
    let mut world = migrated();
    world.election_winners = [1, 2].into();
    world.rollback();
    let first_epoch = world.zk_controller_epoch - 1;
    world.change_fleet(|fleet| {
        fleet.zookeeper_controller = Some((1, first_epoch));
        fleet.brokers.values_mut().for_each(|broker| broker.zk_controller_epoch = Some(first_epoch));
    });
    let status = world.driver.status();
    assert_eq!(
        (status.blocked, status.rollback_pending),
        (vec![], vec!["no broker is known to be the controller yet".to_owned()])
    );
}
