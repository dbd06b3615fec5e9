//! A cluster whose brokers are Apache Kafka in migration mode.

use kedge_metadata_state::{
    image::BrokerRegistration, metadata_version::METADATA_VERSION_FEATURE, records::MetadataRecord,
};
use kedge_metadata_store::ControllerZnode;

use super::*;
use crate::reconcile::tests::{config, partition, topic, topic_id};

fn registration(broker_id: i32) -> Record {
    let broker = BrokerRegistration {
        broker_id,
        broker_epoch: 1,
        incarnation_id: Default::default(),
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

/// The ZooKeeper controller had epoch 7, and the claim has 8.
fn migrated() -> World {
    let mut world = World::new();
    world.has_apache_brokers = true;
    world.append((1..=3).map(registration).collect());
    world.elect();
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
