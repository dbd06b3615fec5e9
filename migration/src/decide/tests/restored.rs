//! Rollbacks onto a ZooKeeper that was restored from an older backup.

use kedge_metadata_store::ControllerZnode;

use super::*;

/// The controller epoch before the migration.
const SEEN_BY_BROKERS: i32 = 7;

fn restore_backup(world: &mut World) {
    world.zk_controller_epoch = 1;
    world.findings.highest_stamp = 1;
    world.controller = ControllerZnode { controller_id: Some(2), kraft_controller_epoch: -1 };
    world.migration = MigrationZnode::Absent;
}

#[test]
fn the_successor_gets_a_higher_epoch_than_brokers_have_seen() {
    for (is_upgraded, fails_over) in [(false, false), (false, true), (true, false)] {
        let mut world = World::dual();
        if is_upgraded {
            world.raft.sidecar.migration.as_mut().unwrap().highest_zk_controller_epoch = None;
            world.fail_over();
        }
        restore_backup(&mut world);
        world.fail_over();
        world.command_until(rollback(), DriverState::Transferring);
        if fails_over {
            world.elect();
        }
        world.run();
        assert_eq!(world.driver.state(), DriverState::Prepared);
        assert!(world.zk_controller_epoch > SEEN_BY_BROKERS, "{}", world.transcript);
    }
}

#[test]
fn a_controller_elected_with_an_outdated_epoch_does_not_end_the_rollback() {
    let mut world = World::dual();
    world.command_until(rollback(), DriverState::Transferring);
    restore_backup(&mut world);
    world.run();
    assert_eq!(world.word(), "blocked(KM612)");
    world.zk_controller_epoch = 9;
    world.run_after(Event::Tick);
    assert_eq!(world.driver.status().word, MigrationState::Prepared);
}
