//! Requests that can reach ZooKeeper after their sender has given them up, or was replaced.

use kedge_metadata_store::{ClaimError, ControllerZnode};

use super::*;

fn work_until_next_is(world: &mut World, is_wanted: fn(&Work) -> bool) {
    while !world.works.front().is_some_and(|(_, work)| is_wanted(work)) {
        world.work();
    }
}

/// The claim is sent, and ZooKeeper has not applied it yet.
fn claiming() -> World {
    let mut world = World::elected();
    world.command(start());
    work_until_next_is(&mut world, |work| matches!(work, Work::Seize { .. }));
    world.answers.clear();
    world
}

#[test]
fn a_broker_that_restarts_while_zookeeper_is_read_delays_the_claim() {
    let mut world = World::elected();
    world.command(start());
    work_until_next_is(&mut world, |work| matches!(work, Work::Stage));
    let ready = world.driver.fleet.clone();
    world.run_after(Event::Fleet(with_restarted(&ready, &[2])));
    assert_eq!((world.driver.state(), world.controller.controller_id), (DriverState::Joining, Some(1)));
    world.run_after(Event::Fleet(ready));
    assert_eq!(world.driver.state(), DriverState::Dual);
}

fn with_restarted(fleet: &Fleet, broker_ids: &[BrokerId]) -> Fleet {
    let mut fleet = fleet.clone();
    fleet.brokers.iter_mut().for_each(|(id, broker)| broker.has_stale_registration = broker_ids.contains(id));
    fleet
}

#[test]
fn the_claim_is_given_back_if_a_whole_isr_restarted_while_it_was_delayed() {
    for is_after_failover in [false, true] {
        let mut world = claiming();
        let ready = world.driver.fleet.clone();
        if is_after_failover {
            world.works.clear();
            world.tell(Event::Deposed);
            world.tell(Event::Fleet(Fleet::default()));
            world.tell(Event::Elected { kraft_epoch: KRaftEpoch(9), loaded: world.loaded() });
            assert!(world.works.is_empty(), "nothing is claimed before the brokers have been seen");
        }
        world.run_after(Event::Fleet(with_restarted(&ready, &[1, 2, 3])));
        assert_eq!(world.driver.state(), DriverState::Joining, "{}", world.transcript);
        assert!(!world.driver.facts().has_copied);
        world.run_after(Event::Fleet(ready));
        assert_eq!(world.driver.state(), DriverState::Dual);
    }
}

#[test]
fn one_broker_that_restarts_during_the_claim_does_not_stop_the_copy() {
    let mut world = claiming();
    world.run_after(Event::Fleet(with_restarted(&world.driver.fleet, &[2])));
    assert_eq!(world.driver.state(), DriverState::Dual);
}

fn time_out_claim(world: &mut World) {
    world.reply_to_next(Reply::Claimed(Err(ClaimError::Unavailable("timed out".to_owned()))), "the claim is sent");
}

/// A new controller finds `/migration` of another quorum.
fn blocked_after_failover() -> World {
    let mut world = claiming();
    world.migration = MigrationZnode::Content { progress: FOREIGN_PROGRESS, zk_version: 4 };
    world.fail_over();
    assert_eq!(world.word(), "blocked(KM103)");
    world
}

#[test]
fn a_rollback_after_a_failover_fences_the_claim_of_the_former_controller() {
    let mut world = claiming();
    let claimed_at = world.zk_controller_epoch;
    world.elect();
    world.rollback();
    assert_eq!((world.driver.state(), world.controller.controller_id), (DriverState::Prepared, Some(1)));
    assert!(world.zk_controller_epoch > claimed_at, "the late claim would succeed:\n{}", world.transcript);
}

#[test]
fn a_rollback_is_refused_while_the_outcome_of_the_claim_is_unknown() {
    let mut world = claiming();
    world.command(rollback());
    time_out_claim(&mut world);
    assert_eq!(world.driver.state(), DriverState::Seizing);
    assert!(world.answers[0].contains("KM608") && world.answers[0].contains("timed out"), "{:?}", world.answers);
    world.run();
    world.rollback();
    assert_eq!(world.driver.state(), DriverState::Prepared);
}

#[test]
fn a_rollback_does_not_wait_for_a_claim_that_zookeeper_refuses() {
    let mut world = claiming();
    world.command(rollback());
    world.reply_to_next(Reply::Claimed(Err(ClaimError::Refused("NoAuth".to_owned()))), "the claim is sent");
    world.run();
    assert_eq!(world.driver.state(), DriverState::Prepared, "{:?}", world.answers);
}

#[test]
fn a_claim_is_no_longer_blocked_when_the_other_claim_is_gone() {
    let mut world = claiming();
    let (ticket, _) = world.works.pop_front().expect("the claim is sent");
    let superseded = ClaimError::Superseded { kraft_controller_epoch: 99 };
    world.tell(Event::Reply { ticket, reply: Reply::Claimed(Err(superseded)) });
    assert_eq!(world.word(), "blocked(KM501)");
    world.now += 60_000;
    world.tell(Event::Tick);
    work_until_next_is(&mut world, |work| matches!(work, Work::Seize { .. }));
    assert!(world.driver.must_claim_before_rollback());
}

#[test]
fn a_rollback_waits_for_a_claim_only_if_nothing_blocks_it() {
    let mut world = blocked_after_failover();
    world.rollback();
    assert_eq!(world.driver.state(), DriverState::Prepared);

    let mut world = blocked_after_failover();
    world.migration = MigrationZnode::Absent;
    world.tell(Event::Tick);
    work_until_next_is(&mut world, |work| matches!(work, Work::Seize { .. }));
    world.command(rollback());
    assert_eq!(world.driver.state(), DriverState::Seizing);
    world.run();
    assert_eq!(world.driver.state(), DriverState::Prepared);
}

#[test]
fn a_former_controller_does_not_transfer_the_claim_of_a_later_one() {
    let mut world = World::dual();
    world.command_until(rollback(), DriverState::Transferring);
    let later = ControllerZnode { controller_id: Some(101), kraft_controller_epoch: 2 };
    world.controller = later.clone();
    world.run();
    assert_eq!(world.controller, later, "{}", world.transcript);
    assert_eq!(world.word(), "blocked(KM501)");
    // If the claim was that of another quorum, the rollback ends once a broker has replaced it.
    world.controller = ControllerZnode { controller_id: Some(2), kraft_controller_epoch: -1 };
    world.run_after(Event::Tick);
    assert_eq!(world.driver.status().word, MigrationState::Prepared);
}
