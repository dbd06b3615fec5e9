//! What a command is answered, and when: once it is a committed fact, or what is known of it if its leader is gone.

use super::*;
use crate::reconcile::tests::config;

#[test]
fn a_command_is_answered_once_it_is_a_committed_fact() {
    let hold = Command::Hold { reason: "soak".to_owned() };
    for command in [rollback(), hold, Command::Resume] {
        let mut world = World::dual();
        world.command(command.clone());
        assert!(matches!(world.works.front(), Some((_, Work::Commit { .. }))), "{command:?}: {}", world.transcript);
        assert!(
            world.answers.is_empty(),
            "{command:?} is answered before its facts are in the log: {:?}",
            world.answers
        );
        world.work();
        assert_eq!(world.answers.len(), 1, "{command:?}");
    }
    let mut world = World::elected();
    world.command(start());
    assert!(world.answers.is_empty());
    world.work();
    assert_eq!(
        (world.answers.as_slice(), world.driver.facts().phase),
        (&["done".to_owned()][..], MigrationPhase::Joining)
    );
    // Back while nothing was claimed is a commit too.
    world.works.clear();
    world.driver.zk_work = None;
    world.command(rollback());
    assert_eq!(world.answers.len(), 1);
    world.run();
    assert_eq!(world.answers[1..], ["migration canceled; the ZooKeeper controller remains active"]);
}

/// The leader goes between the command and the commit: whoever asked hears that the outcome is not known, and a command that was
/// not begun may be given to the next leader.
#[test]
fn a_command_whose_leader_goes_is_answered_by_what_is_known_of_it() {
    let mut world = World::dual();
    world.command(rollback());
    world.tell(Event::Command { command_number: 2, command: Command::Finalize });
    world.tell(Event::Deposed);
    assert_eq!(world.answers, ["outcome unknown", "not active"]);
    // It died with its leader: given again, it goes through.
    world.fail_over();
    assert_eq!(world.driver.state(), DriverState::Dual);
    world.rollback();
    assert_eq!(world.driver.state(), DriverState::Prepared);

    // It was committed, and only the answer was lost: the next leader goes on, and to command it again is no fault.
    let mut world = World::dual();
    world.command(rollback());
    let (_, work) = world.works.pop_front().expect("the facts are being committed");
    world.perform(&work, false);
    world.tell(Event::Deposed);
    assert_eq!(world.answers, ["outcome unknown"]);
    world.elect();
    world.command(rollback());
    assert_eq!(world.answers[1..], ["a rollback is already in progress"]);
    world.run();
    assert_eq!(world.driver.state(), DriverState::Prepared);
}

#[test]
fn a_commit_that_is_refused_or_unknown_says_so() {
    for (reply, expected) in [(CommitReply::Refused, "not active"), (CommitReply::Unknown, "outcome unknown")] {
        for command in [rollback(), Command::Hold { reason: "soak".to_owned() }] {
            let mut world = World::dual();
            world.command(command.clone());
            world.reply_to_next(Reply::Commit(reply), "the facts are being committed");
            assert_eq!(world.answers, [expected], "{command:?}");
        }
        let mut world = World::dual();
        world.command_until(Command::Finalize, DriverState::Finalizing);
        world.reply_to_next(Reply::Commit(reply), "the end is being committed");
        assert_eq!(world.answers, [expected]);
    }
}

#[test]
fn no_entry_of_the_copy_follows_one_that_may_be_missing() {
    for reply in [CommitReply::Refused, CommitReply::Unknown] {
        let mut world = World::elected();
        world.command_until(start(), DriverState::Starting);
        let (ticket, _) = world.works.pop_front().expect("the first entry is being committed");
        assert!(!world.driver.to_commit.is_empty(), "more entries wait");
        world.tell(Event::Reply { ticket, reply: Reply::Commit(reply) });
        assert!(matches!(world.works.front(), Some((_, Work::Reload))), "{}", world.transcript);
        world.run();
        assert_eq!(world.driver.state(), DriverState::Dual);
        world.assert_agreed();
    }
}

#[test]
fn a_mirror_write_may_end_after_the_log_was_reloaded() {
    let mut world = World::dual();
    world.commit(vec![config("a", "99")]);
    let write = world.works.pop_front().expect("the change is being mirrored");
    world.command(rollback());
    world.reply_to_next(Reply::Commit(CommitReply::Unknown), "the facts are being committed");
    world.work();
    assert_eq!(world.driver.state(), DriverState::Dual);
    world.works.push_front(write);
    world.run();
    assert_eq!(world.driver.status().mirror_lag, Some(0));
    world.assert_agreed();
}

#[test]
fn a_finalization_that_was_not_committed_yet_was_not_begun() {
    let mut world = World::dual();
    world.command(Command::Finalize);
    assert_eq!(world.driver.state(), DriverState::ClosingAhead);
    world.tell(Event::Deposed);
    assert_eq!(world.answers, ["not active"]);
    world.fail_over();
    world.carry_out(Command::Finalize);
    world.command(Command::Finalize);
    assert_eq!(world.answers[1..], ["finalized", "the migration is already finalized"]);
}

#[test]
fn a_hold_that_is_committed_during_a_finalization_prevents_it() {
    for (steps, is_hold_slow) in (0..).flat_map(|steps| [(steps, false), (steps, true)]) {
        let mut world = World::dual();
        world.command(Command::Finalize);
        (0..steps).for_each(|_| world.work());
        if world.driver.state() == DriverState::Finalizing {
            assert!(steps > 1);
            return;
        }
        world.command(Command::Hold { reason: "offline partitions: 1".to_owned() });
        let hold = world.works.pop_back().expect("the hold is being committed");
        while is_hold_slow && !world.works.is_empty() {
            world.work();
        }
        world.works.push_front(hold);
        world.run();
        assert!(world.answers[0] == "done" && world.answers[1].contains("KM607"), "{:?}", world.answers);
        assert_eq!(world.driver.state(), DriverState::Dual);
        world.assert_agreed();
    }
}

#[test]
fn the_successor_can_be_replaced_while_a_hold_is_being_committed() {
    let mut world = World::dual();
    world.command_until(rollback(), DriverState::Transferring);
    let successor = world.driver.facts().successor.expect("it is chosen");
    world.change_fleet(|fleet| _ = fleet.brokers.remove(&successor));
    world.carry_out(Command::Hold { reason: "lost canary records: 1".to_owned() });
    assert_eq!(world.driver.state(), DriverState::Prepared);
}

#[test]
fn a_start_given_again_is_started_already_and_other_brokers_may_be_left_out() {
    let mut world = World::elected();
    world.command(start());
    world.work();
    world.command(start());
    assert_eq!(world.answers, ["done", "the migration has already started"]);
    // It reads the tree by now; what comes of that is for the command before.
    assert_eq!(world.driver.state(), DriverState::Staging);
    world.carry_out(Command::Start { without_brokers: BTreeSet::from([3]) });
    assert_eq!(world.answers[2..], ["done"]);
    assert_eq!((world.driver.state(), world.driver.facts().without_brokers), (DriverState::Dual, vec![3]));
    world.command(start());
    assert!(world.answers[3].contains("KM608"), "it is too late: {:?}", world.answers);
    world.tell(Event::Deposed);
    world.command(start());
    assert_eq!(world.answers[4..], ["not active"]);
}

/// KM205's own advice: the dead broker is named in a second command.
#[test]
fn a_start_that_a_dead_broker_blocks_goes_on_once_it_is_named() {
    let mut world = World::new();
    world.findings.replicas.insert(4, 12);
    world.elect();
    world.start();
    assert_eq!(world.word(), "blocked(KM205)");
    world.command(Command::Start { without_brokers: BTreeSet::from([4]) });
    // The world shows every finding anew; the driver says whom it leaves out.
    world.run();
    assert_eq!((world.driver.state(), world.word().as_str()), (DriverState::Dual, "dual"));
}

#[test]
fn finalize_mirrors_a_change_that_was_in_flight_when_the_freeze_began() {
    let mut world = World::dual();
    world.command_until(Command::Finalize, DriverState::ClosingProof);
    world.commit(vec![config("a", "99")]);
    world.run();
    assert_eq!(world.driver.state(), DriverState::Final, "{:?}", world.answers);
    world.assert_agreed();
}

/// On a cluster in use something was always committed just now, and a new leader claims ZooKeeper within moments.
#[test]
fn the_way_back_and_the_end_are_taken_while_the_mirror_works() {
    for (command, arrived) in [(rollback(), DriverState::Prepared), (Command::Finalize, DriverState::Final)] {
        let mut world = World::dual();
        world.commit(vec![config("a", "99")]);
        assert!(world.driver.status().mirror_lag > Some(0), "{}", world.transcript);
        world.carry_out(command.clone());
        assert_eq!(world.driver.state(), arrived, "{:?}", world.answers);
        world.assert_agreed();

        let mut world = World::dual();
        world.elect();
        world.command(command);
        assert!(world.answers.is_empty(), "{:?}", world.answers);
        world.run();
        assert_eq!(world.driver.state(), arrived, "{:?}", world.answers);
    }
}

/// Else the next copy counts as the first, and keeps the rights that were taken away under ZooKeeper meanwhile.
#[test]
fn a_copy_that_an_earlier_version_made_is_remembered_on_the_way_back() {
    let mut world = World::dual();
    world.driver.commit_facts(None, |facts| facts.has_copied = false);
    std::mem::take(&mut world.driver.actions).into_iter().for_each(|action| world.act(action));
    world.run();
    assert!(!world.driver.facts().has_copied);
    world.rollback();
    let facts = world.driver.facts();
    assert_eq!((facts.phase, facts.has_copied), (MigrationPhase::Prepared, true));
}
