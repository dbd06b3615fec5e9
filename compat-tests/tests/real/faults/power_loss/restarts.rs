//! Brokers stop and start while the controller's view of them is out of date.

use kedge_harness::{
    SOON,
    chaos::{fixed::*, schedule::Action::*},
    node_calls,
    recovery::{PARTITIONS, TOPIC, assert_equal_segments, start_load_at},
    topics::all_in_sync,
    wait_for,
};

use super::{
    boot_brokers_at, interrupt_a_rollback, interrupt_the_copy, lose_unsynced_records, migrate_to_dual,
    with_crash_points,
};

/// The controller still takes the dead broker for alive, and would leave it as the last member of every ISR.
fn stop_the_others_after_a_power_loss(name: &str, layout: Layout) {
    FixedSchedule::new(name, layout).on_disks_if_permitted().run(|run| {
        lose_unsynced_records(run, BROKER_2);
        // On ZooKeeper, the controller stops last.
        run.apply_all([Stop(BROKER_3), Stop(BROKER_1)]);
        run.apply_all([BROKER_2, BROKER_3, BROKER_1].map(Start));
    });
}

#[test]
fn controlled_shutdowns_follow_a_power_loss_on_kraft() {
    stop_the_others_after_a_power_loss("shutdowns_after_power_loss_kraft", Layout::KRaft(1));
}

#[test]
fn controlled_shutdowns_follow_a_power_loss_on_zookeeper() {
    stop_the_others_after_a_power_loss("shutdowns_after_power_loss_zookeeper", Layout::ZooKeeper);
}

/// The workload could not find the brokers again.
#[test]
fn all_brokers_restart_at_new_addresses_during_a_rollback() {
    with_crash_points("new_addresses_in_rollback").without_workload().run(|run| {
        let mut load = start_load_at(run.site(), &run.bootstrap());
        migrate_to_dual(run);
        load.stop_producers(SOON);
        interrupt_a_rollback(run);
        for broker in BROKERS {
            run.apply(Kill(broker));
            let listeners = format!("PLAINTEXT://127.0.0.1:{}", run.site().next_port());
            run.change_config(broker, |config| config.with("listeners", listeners).without("advertised.listeners"));
        }
        boot_brokers_at(run, "back3-proved", &BROKERS);
        run.recover();
        assert_eq!(load.judge_log(&run.bootstrap(), SOON).faults, []);
        run.produce(TOPIC);
        assert_equal_segments(&run.broker_configs(), TOPIC, PARTITIONS);
    });
}

#[test]
fn a_broker_that_missed_the_switch_restarts_without_zookeeper() {
    with_crash_points("missed_the_switch").run(|run| {
        interrupt_the_copy(run);
        run.apply(Kill(BROKER_1));
        run.start_and_wait(&[CONTROLLER]);
        let controller = [run.config(CONTROLLER).address_of("CONTROLLER")];
        wait_for("the other brokers to follow the metadata log", || {
            let (_, status) = node_calls::active_status(&controller)?;
            let follows = |id: &str| status["brokers"][id]["follows_log"] == true;
            if follows("2") && follows("3") { Ok(()) } else { Err(status.to_string()) }
        });
        run.start_and_wait(&[BROKER_1]);
        run.apply_all([Stop(ZOOKEEPER), Stop(BROKER_1)]);
        run.start_and_wait(&[BROKER_1]);
        all_in_sync(&run.bootstrap());
        run.wait_for_producers();
        // The checks compare ZooKeeper with the quorum.
        run.apply(Start(ZOOKEEPER));
    });
}
