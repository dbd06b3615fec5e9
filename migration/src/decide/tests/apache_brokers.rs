//! A cluster whose brokers are Apache Kafka in migration mode.

use kedge_metadata_state::{
    Uuid, image::BrokerRegistration, metadata_version::METADATA_VERSION_FEATURE, records::MetadataRecord,
};
use kedge_metadata_store::{ClaimError, ControllerZnode};

use super::{fixture::NOBODY, *};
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
        cordoned_directories: None,
        directories: Vec::new(),
    };
    MetadataRecord::RegisterBroker(broker.to_record()).into()
}

/// Broker 1 is the ZooKeeper controller.
fn prepared() -> Fixture {
    let mut fixture = Fixture::new();
    fixture.has_apache_brokers = true;
    fixture.append((1..=3).map(registration).collect());
    fixture.elect();
    fixture
}

/// The ZooKeeper controller had epoch 7, and the claim has 8.
fn migrated() -> Fixture {
    let mut fixture = prepared();
    fixture.start();
    fixture
}

fn push_epochs(fixture: &Fixture) -> Vec<i32> {
    fixture.transcript.lines().filter_map(|line| line.trim().strip_prefix("push in epoch ")?.parse().ok()).collect()
}

#[test]
fn each_leader_pushes_in_a_higher_epoch_without_zookeeper() {
    let mut fixture = migrated();
    fixture.zookeeper_is_down = true;
    for _ in 0..3 {
        fixture.fail_over();
    }
    assert_eq!((push_epochs(&fixture), fixture.zk_controller_epoch), (vec![1008, 1009, 1010, 1011], 8));
    fixture.zookeeper_is_down = false;
    fixture.run();
    fixture.rollback();
    assert_eq!((fixture.driver.state(), fixture.zk_controller_epoch), (DriverState::Prepared, 1012));
}

#[test]
fn a_rollback_stops_the_pushes_first_and_raises_the_epochs_of_a_leader_that_is_behind() {
    for (up_to_date, leader_epoch) in [([1, 2], 3), ([2, 3], 4)] {
        let mut fixture = migrated();
        fixture.up_to_date_brokers = up_to_date.into();
        fixture.transcript.clear();
        fixture.rollback();
        let steps = ["list the pushes", "stop pushing", "commit [ProducerIds", "release the claim"];
        let places =
            steps.map(|step| fixture.transcript.find(step).unwrap_or_else(|| panic!("{}", fixture.transcript)));
        assert!(places.is_sorted() && push_epochs(&fixture).is_empty(), "{}", fixture.transcript);
        assert_eq!(fixture.zookeeper.topics.partition(&topic_id(1), 0).unwrap().leader_epoch, leader_epoch);
        assert_eq!((fixture.driver.state(), fixture.controller.controller_id), (DriverState::Prepared, Some(2)));
    }
}

#[test]
fn an_abandoned_rollback_pushes_everything_again() {
    let mut fixture = migrated();
    fixture.verdict = Verdict::Different;
    fixture.rollback();
    assert_eq!((fixture.driver.state(), push_epochs(&fixture)), (DriverState::Dual, vec![1008, 1009]));
}

/// The brokers reject that controller, because its epoch is below that of the pushes.
#[test]
fn a_broker_that_takes_a_deleted_controller_znode_is_deposed_at_once() {
    let mut fixture = migrated();
    fixture.zk_controller_epoch = 9;
    fixture.controller = ControllerZnode { controller_id: Some(2), kraft_controller_epoch: -1 };
    fixture.tell(Event::Fleet(Fleet { zookeeper_controller: Some((2, 9)), ..fixture.driver.fleet.clone() }));
    let (ticket, work) = fixture.queue.pop_front().unwrap();
    assert!(matches!(work, Work::Relist { .. }), "{work:?}");
    let fenced = kedge_metadata_store::LoadError::Unavailable("bad version".to_owned());
    fixture.run_after(Event::Reply { ticket, reply: Reply::Listed(Err(fenced)) });
    assert_eq!((fixture.controller.controller_id, push_epochs(&fixture)), (Some(100), vec![1008]));
}

#[test]
fn the_pushes_stay_ahead_of_a_controller_epoch_that_was_raised() {
    let mut fixture = migrated();
    fixture.zk_controller_epoch = 5_000;
    fixture.fail_over();
    assert_eq!(push_epochs(&fixture).last(), Some(&(fixture.zk_controller_epoch + 1_000)));
}

#[test]
fn finalize_waits_for_a_broker_in_migration_mode_even_if_the_fleet_does_not_show_it() {
    let mut fixture = migrated();
    fixture.command(Command::Finalize);
    let mut outdated = fixture.driver.fleet.clone();
    outdated.brokers.values_mut().for_each(|broker| broker.follows_log = true);
    fixture.tell(Event::Fleet(outdated));
    fixture.carry_out(Command::Finalize);
    let refusal = "KM606 brokers that have not switched to the metadata log (3): broker 1, broker 2, broker 3";
    assert_eq!(fixture.answers[1..], [refusal, refusal]);
    assert_eq!(fixture.driver.state(), DriverState::Dual);
}

fn create_topic(fixture: &mut Fixture) {
    fixture.commit(vec![topic("b", 2), partition(2, 0, 1, 1), config("b", "-1")]);
    fixture.run();
    fixture.run_after(Event::Fleet(fixture.driver.fleet.clone()));
}

/// The broker would create the log with its default retention, and delete the records.
#[test]
fn a_new_leader_does_not_push_a_topic_before_zookeeper_has_it() {
    let mut fixture = migrated();
    fixture.zookeeper_is_down = true;
    create_topic(&mut fixture);
    fixture.fail_over();
    assert_eq!(push_epochs(&fixture), [1008]);
    fixture.zookeeper_is_down = false;
    fixture.run();
    let [stored, pushed] = ["apply Topic", "push in epoch 1009"].map(|step| fixture.transcript.find(step));
    assert!(stored.is_some() && stored < pushed, "{}", fixture.transcript);
}

#[test]
fn a_topic_that_zookeeper_has_stored_does_not_make_a_new_leader_wait() {
    let mut fixture = migrated();
    create_topic(&mut fixture);
    fixture.zookeeper_is_down = true;
    fixture.fail_over();
    assert_eq!(push_epochs(&fixture), [1008, 1009]);
}

/// The problems of the status, once the quorum has seen who holds `/controller`.
fn problems(fixture: &mut Fixture) -> Vec<String> {
    let controller = fixture.controller.broker_id().map(|broker_id| (broker_id, fixture.zk_controller_epoch));
    fixture.change_fleet(|fleet| fleet.zookeeper_controller = controller);
    fixture.driver.status().blocked.iter().map(ToString::to_string).collect()
}

const RESTART_BROKER_1: &str = "KM622 the ZooKeeper controller needs a restart (1): broker 1";

#[test]
fn the_deposed_process_does_not_stay_the_controller_whenever_the_leader_fails_over() {
    let migrate_and_roll_back = |crash_at| {
        let mut fixture = prepared();
        fixture.crash_at = crash_at;
        fixture.election_winners = [1, NOBODY, NOBODY, 1, 3].into();
        // A command may be lost in a crash.
        for _ in 0..2 {
            fixture.start();
        }
        for _ in 0..2 {
            fixture.rollback();
        }
        let end = (fixture.driver.state(), fixture.controller.controller_id);
        assert_eq!(end, (DriverState::Prepared, Some(3)), "{}", fixture.transcript);
        assert_eq!(problems(&mut fixture), [""; 0]);
        fixture.actions_done
    };
    for work_number in 1..=migrate_and_roll_back(None) {
        migrate_and_roll_back(Some((work_number, true)));
        migrate_and_roll_back(Some((work_number, false)));
    }
}

#[test]
fn a_pending_deletion_is_not_handed_back_to_the_process_that_was_interrupted_in_it() {
    let mut fixture = prepared();
    fixture.command_until(start(), DriverState::Seizing);
    fixture.findings.uncarried.deletions.insert("gone".to_owned());
    fixture.election_winners = [1, 2].into();
    fixture.run();
    assert_eq!((fixture.word().as_str(), fixture.controller.controller_id), ("blocked(KM406)", Some(2)));

    // Both are avoided after the next attempt.
    fixture.findings.uncarried.deletions.clear();
    fixture.run_after(Event::Tick);
    fixture.election_winners = [2, 1, 3].into();
    fixture.rollback();
    assert_eq!((fixture.driver.state(), fixture.controller.controller_id), (DriverState::Prepared, Some(3)));
}

#[test]
fn a_deposed_process_that_wins_every_election_is_reported_until_it_restarts() {
    let mut fixture = migrated();
    fixture.election_winners = [1; 5].into();
    fixture.rollback();
    assert_eq!((fixture.driver.state(), fixture.election_winners.len()), (DriverState::Prepared, 1));
    assert_eq!(problems(&mut fixture), [RESTART_BROKER_1]);
    assert_eq!(fixture.word(), "prepared");

    fixture.change_fleet(|fleet| fleet.brokers.get_mut(&1).unwrap().kind = BrokerKind::ApacheZooKeeper);
    assert_eq!(problems(&mut fixture), [""; 0]);
}

#[test]
fn the_election_is_not_repeated_if_no_other_broker_can_win() {
    let mut fixture = migrated();
    fixture.change_fleet(|fleet| {
        fleet.brokers.remove(&2);
        fleet.brokers.get_mut(&3).unwrap().unreachable = Some("it is down".to_owned());
    });
    fixture.election_winners = [1].into();
    fixture.rollback();
    assert_eq!(problems(&mut fixture), [RESTART_BROKER_1]);
}

#[test]
fn a_broker_that_has_restarted_since_the_claim_stays_the_controller() {
    let mut fixture = migrated();
    fixture.commit(vec![registration_of_process(1, 1)]);
    fixture.election_winners = [1].into();
    fixture.rollback();
    assert_eq!((fixture.driver.state(), fixture.controller.controller_id), (DriverState::Prepared, Some(1)));
    assert_eq!(problems(&mut fixture), [""; 0]);
}

#[test]
fn a_new_leader_looks_at_the_brokers_before_it_accepts_a_deposed_process() {
    let mut fixture = migrated();
    fixture.election_winners = [1].into();
    fixture.command_until(rollback(), DriverState::Transferring);
    fixture.elect();
    let fleet = fixture.driver.fleet.clone();
    fixture.work();
    fixture.work();
    fixture.change_fleet(|fleet| fleet.brokers.values_mut().for_each(|broker| broker.has_ephemeral = false));
    fixture.work();
    assert_eq!((fixture.driver.state(), fixture.controller.controller_id), (DriverState::Transferring, Some(1)));
    fixture.run_after(Event::Fleet(fleet));
    assert_eq!((fixture.driver.state(), fixture.controller.controller_id), (DriverState::Prepared, Some(2)));
}

#[test]
fn a_rollback_after_a_refused_claim_leaves_the_controller_alone() {
    let mut fixture = prepared();
    fixture.command_until(start(), DriverState::Seizing);
    while !matches!(fixture.queue.front(), Some((_, Work::Seize { .. }))) {
        fixture.work();
    }
    fixture.reply_to_next(Reply::Claimed(Err(ClaimError::Refused("not authorized".to_owned()))), "the claim");
    fixture.rollback();
    assert_eq!((fixture.driver.state(), fixture.zk_controller_epoch), (DriverState::Prepared, 7));
    assert_eq!(problems(&mut fixture), [""; 0]);
}

#[test]
fn a_placeholder_ends_with_the_term_of_its_leader() {
    let mut fixture = migrated();
    fixture.election_winners = [NOBODY].into();
    fixture.command(rollback());
    while !fixture.transcript.contains("create a placeholder") {
        if fixture.queue.is_empty() {
            fixture.now = fixture.driver.wake_at().unwrap();
            fixture.tell(Event::Tick);
        }
        fixture.work();
    }
    fixture.work();
    fixture.tell(Event::Deposed);
    assert!(fixture.transcript.contains("close the mirror"), "{}", fixture.transcript);
}

#[test]
fn an_outdated_view_of_the_first_winner_neither_warns_nor_completes_the_rollback() {
    let mut fixture = migrated();
    fixture.election_winners = [1, 2].into();
    fixture.rollback();
    let first_epoch = fixture.zk_controller_epoch - 1;
    fixture.change_fleet(|fleet| {
        fleet.zookeeper_controller = Some((1, first_epoch));
        fleet.brokers.values_mut().for_each(|broker| broker.zk_controller_epoch = Some(first_epoch));
    });
    let status = fixture.driver.status();
    assert_eq!(
        (status.blocked, status.rollback_pending),
        (vec![], vec!["no broker is known to be the controller yet".to_owned()])
    );
}
