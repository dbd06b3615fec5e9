//! Rollbacks onto a ZooKeeper that was restored from an older backup.

use kedge_metadata_store::ControllerZnode;

use super::*;

/// The controller epoch before the migration.
const SEEN_BY_BROKERS: i32 = 7;

fn migrated() -> World {
    let mut world = World::new();
    world.elect();
    world.start();
    world
}

fn restore_backup(world: &mut World) {
    world.zk_controller_epoch = 1;
    world.findings.highest_stamp = 1;
    world.controller = ControllerZnode { controller_id: Some(2), kraft_controller_epoch: -1 };
    world.migration = MigrationZnode::Absent;
}

fn roll_back_until_transfer(world: &mut World) {
    world.command(Command::Rollback(RollbackCommand::default()));
    while world.driver.state() != DriverState::Transferring {
        world.work();
    }
}

#[test]
fn the_successor_gets_a_higher_epoch_than_brokers_have_seen() {
    for (is_upgraded, fails_over) in [(false, false), (false, true), (true, false)] {
        let mut world = migrated();
        if is_upgraded {
            world.raft.sidecar.migration.as_mut().unwrap().highest_zk_controller_epoch = None;
            world.elect();
            world.run();
        }
        restore_backup(&mut world);
        world.elect();
        world.run();
        roll_back_until_transfer(&mut world);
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
    let mut world = migrated();
    roll_back_until_transfer(&mut world);
    restore_backup(&mut world);
    world.run();
    assert_eq!(world.driver.status().word.to_string(), "blocked(KM612)");
    world.zk_controller_epoch = 9;
    world.tell(Event::Tick);
    world.run();
    assert_eq!(world.driver.status().word, MigrationState::Prepared);
}
