//! Requests that can reach ZooKeeper after their sender has given them up, or was replaced.

use kedge_metadata_store::{ClaimError, ControllerZnode};

use super::*;

fn work_until_next_is(fixture: &mut Fixture, is_wanted: fn(&Work) -> bool) {
    while !fixture.queue.front().is_some_and(|(_, work)| is_wanted(work)) {
        fixture.work();
    }
}

/// The claim is sent, and ZooKeeper has not applied it yet.
fn claiming() -> Fixture {
    let mut fixture = Fixture::elected();
    fixture.command(start());
    work_until_next_is(&mut fixture, |work| matches!(work, Work::Seize { .. }));
    fixture.answers.clear();
    fixture
}

#[test]
fn a_broker_that_restarts_while_zookeeper_is_read_delays_the_claim() {
    let mut fixture = Fixture::elected();
    fixture.command(start());
    work_until_next_is(&mut fixture, |work| matches!(work, Work::Stage));
    let ready = fixture.driver.fleet.clone();
    fixture.run_after(Event::Fleet(with_restarted(&ready, &[2])));
    assert_eq!((fixture.driver.state(), fixture.controller.controller_id), (DriverState::Joining, Some(1)));
    fixture.run_after(Event::Fleet(ready));
    assert_eq!(fixture.driver.state(), DriverState::Dual);
}

fn with_restarted(fleet: &Fleet, broker_ids: &[BrokerId]) -> Fleet {
    let mut fleet = fleet.clone();
    fleet.brokers.iter_mut().for_each(|(id, broker)| broker.has_stale_registration = broker_ids.contains(id));
    fleet
}

#[test]
fn the_claim_is_given_back_if_a_whole_isr_restarted_while_it_was_delayed() {
    for is_after_failover in [false, true] {
        let mut fixture = claiming();
        let ready = fixture.driver.fleet.clone();
        if is_after_failover {
            fixture.queue.clear();
            fixture.tell(Event::Deposed);
            fixture.tell(Event::Fleet(Fleet::default()));
            fixture.tell(Event::Elected { kraft_epoch: KRaftEpoch(9), loaded: fixture.loaded() });
            assert!(fixture.queue.is_empty(), "nothing is claimed before the brokers have been seen");
        }
        fixture.run_after(Event::Fleet(with_restarted(&ready, &[1, 2, 3])));
        assert_eq!(fixture.driver.state(), DriverState::Joining, "{}", fixture.transcript);
        assert!(!fixture.driver.facts().has_copied);
        fixture.run_after(Event::Fleet(ready));
        assert_eq!(fixture.driver.state(), DriverState::Dual);
    }
}

#[test]
fn nothing_is_claimed_while_a_whole_isr_of_excluded_brokers_has_only_its_former_registrations() {
    let mut fixture = Fixture::elected();
    let (ready, controller_epoch) = (fixture.driver.fleet.clone(), fixture.zk_controller_epoch);
    fixture.tell(Event::Fleet(with_restarted(&ready, &[1, 2, 3])));
    fixture.command(Command::Start { without_brokers: [1, 2, 3].into() });
    fixture.work_until(DriverState::Staging);
    fixture.work();
    assert_eq!((fixture.driver.state(), fixture.zk_controller_epoch), (DriverState::Joining, controller_epoch));
    fixture.now = fixture.driver.wake_at().expect("it looks again");
    fixture.run_after(Event::Fleet(ready));
    assert_eq!(fixture.driver.state(), DriverState::Dual);
}

#[test]
fn one_broker_that_restarts_during_the_claim_does_not_stop_the_copy() {
    let mut fixture = claiming();
    fixture.run_after(Event::Fleet(with_restarted(&fixture.driver.fleet, &[2])));
    assert_eq!(fixture.driver.state(), DriverState::Dual);
}

fn time_out_claim(fixture: &mut Fixture) {
    fixture.reply_to_next(Reply::Claimed(Err(ClaimError::Unavailable("timed out".to_owned()))), "the claim is sent");
}

/// A new controller finds `/migration` of another quorum.
fn blocked_after_failover() -> Fixture {
    let mut fixture = claiming();
    fixture.migration = MigrationZnode::Content { progress: FOREIGN_PROGRESS, zk_version: 4 };
    fixture.fail_over();
    assert_eq!(fixture.word(), "blocked(KM103)");
    fixture
}

#[test]
fn a_rollback_after_a_failover_fences_the_claim_of_the_former_controller() {
    let mut fixture = claiming();
    let claimed_at = fixture.zk_controller_epoch;
    fixture.elect();
    fixture.rollback();
    assert_eq!((fixture.driver.state(), fixture.controller.controller_id), (DriverState::Prepared, Some(1)));
    assert!(fixture.zk_controller_epoch > claimed_at, "the late claim would succeed:\n{}", fixture.transcript);
}

#[test]
fn a_rollback_is_refused_while_the_outcome_of_the_claim_is_unknown() {
    let mut fixture = claiming();
    fixture.command(rollback());
    time_out_claim(&mut fixture);
    assert_eq!(fixture.driver.state(), DriverState::Seizing);
    assert!(fixture.answers[0].contains("KM608") && fixture.answers[0].contains("timed out"), "{:?}", fixture.answers);
    fixture.run();
    fixture.rollback();
    assert_eq!(fixture.driver.state(), DriverState::Prepared);
}

#[test]
fn a_rollback_does_not_wait_for_a_claim_that_zookeeper_refuses() {
    let mut fixture = claiming();
    fixture.command(rollback());
    fixture.reply_to_next(Reply::Claimed(Err(ClaimError::Refused("NoAuth".to_owned()))), "the claim is sent");
    fixture.run();
    assert_eq!(fixture.driver.state(), DriverState::Prepared, "{:?}", fixture.answers);
}

#[test]
fn a_claim_is_no_longer_blocked_when_the_other_claim_is_gone() {
    let mut fixture = claiming();
    let (ticket, _) = fixture.queue.pop_front().expect("the claim is sent");
    let superseded = ClaimError::Superseded { kraft_controller_epoch: 99 };
    fixture.tell(Event::Reply { ticket, reply: Reply::Claimed(Err(superseded)) });
    assert_eq!(fixture.word(), "blocked(KM501)");
    fixture.now += 60_000;
    fixture.tell(Event::Tick);
    work_until_next_is(&mut fixture, |work| matches!(work, Work::Seize { .. }));
    assert!(fixture.driver.must_claim_before_rollback());
}

#[test]
fn a_rollback_waits_for_a_claim_only_if_nothing_blocks_it() {
    let mut fixture = blocked_after_failover();
    fixture.rollback();
    assert_eq!(fixture.driver.state(), DriverState::Prepared);

    let mut fixture = blocked_after_failover();
    fixture.migration = MigrationZnode::Absent;
    fixture.tell(Event::Tick);
    work_until_next_is(&mut fixture, |work| matches!(work, Work::Seize { .. }));
    fixture.command(rollback());
    assert_eq!(fixture.driver.state(), DriverState::Seizing);
    fixture.run();
    assert_eq!(fixture.driver.state(), DriverState::Prepared);
}

#[test]
fn a_former_controller_does_not_transfer_the_claim_of_a_later_one() {
    let mut fixture = Fixture::dual();
    fixture.command_until(rollback(), DriverState::Transferring);
    let later = ControllerZnode { controller_id: Some(101), kraft_controller_epoch: 2 };
    fixture.controller = later.clone();
    fixture.run();
    assert_eq!(fixture.controller, later, "{}", fixture.transcript);
    assert_eq!(fixture.word(), "blocked(KM501)");
    // If the claim was that of another quorum, the rollback ends once a broker has replaced it.
    fixture.controller = ControllerZnode { controller_id: Some(2), kraft_controller_epoch: -1 };
    fixture.run_after(Event::Tick);
    assert_eq!(fixture.driver.status().word, MigrationState::Prepared);
}
