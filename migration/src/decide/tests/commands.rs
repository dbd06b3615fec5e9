//! The answer to a command, and when it comes: after the commit, or as an unknown outcome if the leader is deposed before.

use super::*;
use crate::reconcile::tests::config;

#[test]
fn a_command_is_answered_once_it_is_a_committed_fact() {
    let hold = Command::Hold { reason: "soak".to_owned() };
    for command in [rollback(), hold, Command::Resume] {
        let mut fixture = Fixture::dual();
        fixture.command(command.clone());
        assert!(matches!(fixture.queue.front(), Some((_, Work::Commit { .. }))), "{command:?}: {}", fixture.transcript);
        assert!(
            fixture.answers.is_empty(),
            "{command:?} is answered before its facts are in the log: {:?}",
            fixture.answers
        );
        fixture.work();
        assert_eq!(fixture.answers.len(), 1, "{command:?}");
    }
    let mut fixture = Fixture::elected();
    fixture.command(start());
    assert!(fixture.answers.is_empty());
    fixture.work();
    assert_eq!(
        (fixture.answers.as_slice(), fixture.driver.facts().phase),
        (&["done".to_owned()][..], MigrationPhase::Joining)
    );
    // A rollback before the claim also needs a commit.
    fixture.queue.clear();
    fixture.driver.zk_work = None;
    fixture.command(rollback());
    assert_eq!(fixture.answers.len(), 1);
    fixture.run();
    assert_eq!(fixture.answers[1..], ["migration canceled; the ZooKeeper controller remains active"]);
}

/// The leader goes between the command and the commit: whoever asked hears that the outcome is not known, and a command that was
/// not begun may be given to the next leader.
#[test]
fn a_command_whose_leader_goes_is_answered_by_what_is_known_of_it() {
    let mut fixture = Fixture::dual();
    fixture.command(rollback());
    fixture.tell(Event::Command { command_number: 2, command: Command::Finalize });
    fixture.tell(Event::Deposed);
    assert_eq!(fixture.answers, ["outcome unknown", "not active"]);
    // It died with its leader: given again, it goes through.
    fixture.fail_over();
    assert_eq!(fixture.driver.state(), DriverState::Dual);
    fixture.rollback();
    assert_eq!(fixture.driver.state(), DriverState::Prepared);

    // It was committed, and only the answer was lost: the next leader goes on, and to command it again is no fault.
    let mut fixture = Fixture::dual();
    fixture.command(rollback());
    let (_, work) = fixture.queue.pop_front().expect("the facts are being committed");
    fixture.perform(&work, false);
    fixture.tell(Event::Deposed);
    assert_eq!(fixture.answers, ["outcome unknown"]);
    fixture.elect();
    fixture.command(rollback());
    assert_eq!(fixture.answers[1..], ["a rollback is already in progress"]);
    fixture.run();
    assert_eq!(fixture.driver.state(), DriverState::Prepared);
}

#[test]
fn a_commit_that_is_refused_or_unknown_says_so() {
    for (reply, expected) in [(CommitReply::Refused, "not active"), (CommitReply::Unknown, "outcome unknown")] {
        for command in [rollback(), Command::Hold { reason: "soak".to_owned() }] {
            let mut fixture = Fixture::dual();
            fixture.command(command.clone());
            fixture.reply_to_next(Reply::Commit(reply), "the facts are being committed");
            assert_eq!(fixture.answers, [expected], "{command:?}");
        }
        let mut fixture = Fixture::dual();
        fixture.command_until(Command::Finalize, DriverState::Finalizing);
        fixture.reply_to_next(Reply::Commit(reply), "the end is being committed");
        assert_eq!(fixture.answers, [expected]);
    }
}

#[test]
fn no_entry_of_the_copy_follows_one_that_may_be_missing() {
    for reply in [CommitReply::Refused, CommitReply::Unknown] {
        let mut fixture = Fixture::elected();
        fixture.command_until(start(), DriverState::Starting);
        let (ticket, _) = fixture.queue.pop_front().expect("the first entry is being committed");
        assert!(!fixture.driver.to_commit.is_empty(), "more entries wait");
        fixture.tell(Event::Reply { ticket, reply: Reply::Commit(reply) });
        assert!(matches!(fixture.queue.front(), Some((_, Work::Reload))), "{}", fixture.transcript);
        fixture.run();
        assert_eq!(fixture.driver.state(), DriverState::Dual);
        fixture.assert_agreed();
    }
}

#[test]
fn a_mirror_write_may_end_after_the_log_was_reloaded() {
    let mut fixture = Fixture::dual();
    fixture.commit(vec![config("a", "99")]);
    let write = fixture.queue.pop_front().expect("the change is being mirrored");
    fixture.command(rollback());
    fixture.reply_to_next(Reply::Commit(CommitReply::Unknown), "the facts are being committed");
    fixture.work();
    assert_eq!(fixture.driver.state(), DriverState::Dual);
    fixture.queue.push_front(write);
    fixture.run();
    assert_eq!(fixture.driver.status().mirror_lag, Some(0));
    fixture.assert_agreed();
}

#[test]
fn a_finalization_that_was_not_committed_yet_was_not_begun() {
    let mut fixture = Fixture::dual();
    fixture.command(Command::Finalize);
    assert_eq!(fixture.driver.state(), DriverState::ClosingAhead);
    fixture.tell(Event::Deposed);
    assert_eq!(fixture.answers, ["not active"]);
    fixture.fail_over();
    fixture.carry_out(Command::Finalize);
    fixture.command(Command::Finalize);
    assert_eq!(fixture.answers[1..], ["finalized", "the migration is already finalized"]);
}

#[test]
fn a_hold_that_is_committed_during_a_finalization_prevents_it() {
    for (steps, is_hold_slow) in (0..).flat_map(|steps| [(steps, false), (steps, true)]) {
        let mut fixture = Fixture::dual();
        fixture.command(Command::Finalize);
        (0..steps).for_each(|_| fixture.work());
        if fixture.driver.state() == DriverState::Finalizing {
            assert!(steps > 1);
            return;
        }
        fixture.command(Command::Hold { reason: "offline partitions: 1".to_owned() });
        let hold = fixture.queue.pop_back().expect("the hold is being committed");
        while is_hold_slow && !fixture.queue.is_empty() {
            fixture.work();
        }
        fixture.queue.push_front(hold);
        fixture.run();
        assert!(fixture.answers[0] == "done" && fixture.answers[1].contains("KM607"), "{:?}", fixture.answers);
        assert_eq!(fixture.driver.state(), DriverState::Dual);
        fixture.assert_agreed();
    }
}

#[test]
fn the_successor_can_be_replaced_while_a_hold_is_being_committed() {
    let mut fixture = Fixture::dual();
    fixture.command_until(rollback(), DriverState::Transferring);
    let successor = fixture.driver.facts().successor.expect("it is chosen");
    fixture.change_fleet(|fleet| _ = fleet.brokers.remove(&successor));
    fixture.carry_out(Command::Hold { reason: "lost canary records: 1".to_owned() });
    assert_eq!(fixture.driver.state(), DriverState::Prepared);
}

#[test]
fn a_start_given_again_is_started_already_and_other_brokers_may_be_left_out() {
    let mut fixture = Fixture::elected();
    fixture.command(start());
    fixture.work();
    fixture.command(start());
    assert_eq!(fixture.answers, ["done", "the migration has already started"]);
    // The driver is reading ZooKeeper by now, and that read belongs to the earlier command.
    assert_eq!(fixture.driver.state(), DriverState::Staging);
    fixture.carry_out(Command::Start { without_brokers: BTreeSet::from([3]) });
    assert_eq!(fixture.answers[2..], ["done"]);
    assert_eq!((fixture.driver.state(), fixture.driver.facts().without_brokers), (DriverState::Dual, vec![3]));
    fixture.command(start());
    assert!(fixture.answers[3].contains("KM608"), "it is too late: {:?}", fixture.answers);
    fixture.tell(Event::Deposed);
    fixture.command(start());
    assert_eq!(fixture.answers[4..], ["not active"]);
}

/// KM205's own advice: the dead broker is named in a second command.
#[test]
fn a_start_that_a_dead_broker_blocks_goes_on_once_it_is_named() {
    let mut fixture = Fixture::new();
    fixture.findings.replicas.insert(4, 12);
    fixture.elect();
    fixture.start();
    assert_eq!(fixture.word(), "blocked(KM205)");
    fixture.command(Command::Start { without_brokers: BTreeSet::from([4]) });
    // The fixture reports the same findings again, and the driver has to leave the broker out.
    fixture.run();
    assert_eq!((fixture.driver.state(), fixture.word().as_str()), (DriverState::Dual, "dual"));
}

#[test]
fn finalize_mirrors_a_change_that_was_in_flight_when_the_freeze_began() {
    let mut fixture = Fixture::dual();
    fixture.command_until(Command::Finalize, DriverState::ClosingProof);
    fixture.commit(vec![config("a", "99")]);
    fixture.run();
    assert_eq!(fixture.driver.state(), DriverState::Final, "{:?}", fixture.answers);
    fixture.assert_agreed();
}

/// On a cluster in use something was always committed just now, and a new leader claims ZooKeeper within moments.
#[test]
fn rollback_and_finalize_are_accepted_while_the_dual_write_is_busy() {
    for (command, arrived) in [(rollback(), DriverState::Prepared), (Command::Finalize, DriverState::Final)] {
        let mut fixture = Fixture::dual();
        fixture.commit(vec![config("a", "99")]);
        assert!(fixture.driver.status().mirror_lag > Some(0), "{}", fixture.transcript);
        fixture.carry_out(command.clone());
        assert_eq!(fixture.driver.state(), arrived, "{:?}", fixture.answers);
        fixture.assert_agreed();

        let mut fixture = Fixture::dual();
        fixture.elect();
        fixture.command(command);
        assert!(fixture.answers.is_empty(), "{:?}", fixture.answers);
        fixture.run();
        assert_eq!(fixture.driver.state(), arrived, "{:?}", fixture.answers);
    }
}

/// Otherwise the next copy counts as the first, and keeps the ACLs that were deleted in ZooKeeper mode meanwhile.
#[test]
fn a_copy_that_an_earlier_version_made_is_remembered_in_a_rollback() {
    let mut fixture = Fixture::dual();
    fixture.driver.commit_facts(None, |facts| facts.has_copied = false);
    std::mem::take(&mut fixture.driver.actions).into_iter().for_each(|action| fixture.act(action));
    fixture.run();
    assert!(!fixture.driver.facts().has_copied);
    fixture.rollback();
    let facts = fixture.driver.facts();
    assert_eq!((facts.phase, facts.has_copied), (MigrationPhase::Prepared, true));
}
