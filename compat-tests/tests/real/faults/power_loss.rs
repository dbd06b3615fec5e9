//! Fixed chaos schedules in which brokers restart when no controller can react, and one of them has lost the unsynced end of its logs.
//! The checks of chaos show that no acknowledged record is lost, that every broker rejoins, and that the replicas end up equal.

#[cfg(feature = "long")]
mod kraft;
#[cfg(feature = "long")]
mod restarts;

use std::fs;

use kedge_harness::{
    chaos::{
        command::Command,
        fixed::*,
        schedule::{Action::*, Node, State},
    },
    cluster::controller_id,
    crash_points::{Trap, TrapAction},
    node_calls,
    recovery::{PARTITIONS, TOPIC, segment},
    wait_for,
};
use kedge_real_parts::{KedgeProcess, TestSite};

const SESSION_KEY: &str = "zookeeper.session.timeout.ms";

/// Cuts the power of a broker that had no reason to sync the topic, and checks that it lost records. Without disks, truncating its logs
/// has the same effect.
fn lose_unsynced_records(run: &mut FixedRun, broker: Node) {
    run.apply(Kill(broker));
    let paths: Vec<_> =
        (0..PARTITIONS).map(|partition| segment(run.config(broker), TOPIC, partition).unwrap()).collect();
    let contents = || paths.iter().filter(|path| path.exists()).flat_map(|path| fs::read(path).unwrap());
    let before: Vec<u8> = contents().collect();
    run.apply(if run.has_disks() { CutPower(broker) } else { ShortenLogs(broker) });
    assert!(contents().ne(before), "{broker} lost no record");
}

/// A cluster that is ready for the migration, and whose only controller has crash points.
fn with_crash_points(name: &str) -> FixedSchedule {
    let site = TestSite::new(name).unwrap();
    KedgeProcess::use_crash_points_on_controllers(&site).unwrap();
    FixedSchedule::at(&site, Layout::Prepared)
}

/// Sends a migration command that leads to `goal`, and lets the controller die at a crash point on the way.
fn interrupt(run: &mut FixedRun, verb: &str, goal: State, place: &'static str) {
    // Each topic deletion would block the migration again.
    run.pause_metadata_writes();
    run.expect_state(goal);
    let trap = Trap::set(run.site(), place, TrapAction::Abort);
    let address = run.config(CONTROLLER).address_of("CONTROLLER");
    wait_for(format!("the controller's death at {place}"), || {
        // The command may be refused at first, and the controller may die before it responds.
        let answer = node_calls::order(&address, run.cluster_id(), verb);
        if trap.was_passed(place) { Ok(()) } else { Err(format!("{answer:?}")) }
    });
    run.wait_for_exit(CONTROLLER);
}

fn migrate_to_dual(run: &mut FixedRun) {
    run.migrate(Command::Start, State::Dual);
    run.recover();
}

fn interrupt_a_rollback(run: &mut FixedRun) {
    interrupt(run, "rollback", State::Prepared, "back2-frozen");
}

#[cfg(feature = "long")]
fn interrupt_the_copy(run: &mut FixedRun) {
    interrupt(run, "start", State::Dual, "fwd2-claimed");
}

/// Restarts the controller and holds it at a crash point until these brokers have booted.
fn boot_brokers_at(run: &mut FixedRun, place: &'static str, brokers: &[Node]) {
    let trap = Trap::set(run.site(), place, TrapAction::Pause);
    run.apply_all(brokers.iter().copied().map(Start));
    run.start_and_wait(&[CONTROLLER]);
    wait_for(format!("the controller at {place}"), || trap.was_passed(place));
    for broker in brokers {
        wait_for("the broker's answer", || node_calls::describe(&run.address(*broker)));
    }
}

#[test]
fn a_restart_that_no_zookeeper_controller_saw() {
    let schedule = FixedSchedule::new("power_loss_zookeeper", Layout::ZooKeeper).on_disks_if_permitted();
    // The victim's session expires well before that of the controller, which is broker 1.
    schedule.with(SESSION_KEY, 15_000).change_broker(2, |config| config.with(SESSION_KEY, 6_000)).run(|run| {
        run.apply(Pause(BROKER_1));
        lose_unsynced_records(run, BROKER_2);
        run.apply(Start(BROKER_2));
        wait_for("another controller", || controller_id(run.zookeeper()).filter(|id| *id != 1));
        run.apply(Resume(BROKER_1));
    });
}

#[test]
fn all_brokers_are_killed_during_a_rollback() {
    with_crash_points("all_killed_in_rollback").run(|run| {
        migrate_to_dual(run);
        interrupt_a_rollback(run);
        run.apply_all(BROKERS.map(Kill));
        boot_brokers_at(run, "back3-proved", &BROKERS);
    });
}

#[cfg(feature = "long")]
#[test]
fn all_brokers_are_killed_on_zookeeper() {
    FixedSchedule::new("all_killed_on_zookeeper", Layout::ZooKeeper).run(|run| {
        run.apply_all(BROKERS.map(Kill));
        run.apply_all(BROKERS.map(Start));
    });
}

#[cfg(feature = "long")]
#[test]
fn a_restart_during_the_copy() {
    with_crash_points("power_loss_copy").on_disks_if_permitted().run(|run| {
        interrupt_the_copy(run);
        lose_unsynced_records(run, BROKER_1);
        boot_brokers_at(run, "fwd2-relisted", &[BROKER_1]);
    });
}

#[cfg(feature = "long")]
#[test]
fn a_start_during_the_copy_after_the_session_has_expired() {
    use kedge_harness::{SOON, cluster::CHROOT};

    with_crash_points("power_loss_copy_expired").on_disks_if_permitted().run(|run| {
        interrupt_the_copy(run);
        lose_unsynced_records(run, BROKER_1);
        run.zookeeper().wait_until_gone(&format!("{CHROOT}/brokers/ids/1"), SOON).unwrap();
        boot_brokers_at(run, "fwd2-relisted", &[BROKER_1]);
    });
}

#[cfg(feature = "long")]
#[test]
fn a_restart_during_a_rollback() {
    /// Whether the current process of broker 1 has led a partition of the topic in its first leader epoch.
    fn has_led_in_first_epoch(run: &mut FixedRun) -> bool {
        !run.process(BROKER_1).log_lines(&["leads", TOPIC, "leader_epoch=0 "]).unwrap().is_empty()
    }

    with_crash_points("power_loss_rollback").on_disks_if_permitted().run(|run| {
        migrate_to_dual(run);
        interrupt_a_rollback(run);
        assert!(has_led_in_first_epoch(run), "the broker has no role to inherit");
        lose_unsynced_records(run, BROKER_1);
        boot_brokers_at(run, "back3-proved", &[BROKER_1]);
        run.recover();
        // Whether an inherited leadership costs records depends on a race with the new controller's first request.
        assert!(!has_led_in_first_epoch(run), "the new process inherited a leadership");
    });
}
