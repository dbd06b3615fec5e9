//! Rollbacks onto a ZooKeeper that was restored from an older backup.

use kedge_metadata_store::ControllerZnode;

use super::*;

/// The controller epoch before the migration.
const SEEN_BY_BROKERS: i32 = 7;

fn restore_backup(fixture: &mut Fixture) {
    fixture.zk_controller_epoch = 1;
    fixture.findings.highest_stamp = 1;
    fixture.controller = ControllerZnode { controller_id: Some(2), kraft_controller_epoch: -1 };
    fixture.migration = MigrationZnode::Absent;
}

#[test]
fn the_successor_gets_a_higher_epoch_than_brokers_have_seen() {
    for (is_upgraded, fails_over) in [(false, false), (false, true), (true, false)] {
        let mut fixture = Fixture::dual();
        if is_upgraded {
            fixture.raft.sidecar.migration.as_mut().unwrap().highest_zk_controller_epoch = None;
            fixture.fail_over();
        }
        restore_backup(&mut fixture);
        fixture.fail_over();
        fixture.command_until(rollback(), DriverState::Transferring);
        if fails_over {
            fixture.elect();
        }
        fixture.run();
        assert_eq!(fixture.driver.state(), DriverState::Prepared);
        assert!(fixture.zk_controller_epoch > SEEN_BY_BROKERS, "{}", fixture.transcript);
    }
}

#[test]
fn a_controller_elected_with_an_outdated_epoch_does_not_end_the_rollback() {
    let mut fixture = Fixture::dual();
    fixture.command_until(rollback(), DriverState::Transferring);
    restore_backup(&mut fixture);
    fixture.run();
    assert_eq!(fixture.word(), "blocked(KM612)");
    fixture.zk_controller_epoch = 9;
    fixture.run_after(Event::Tick);
    assert_eq!(fixture.driver.status().word, MigrationState::Prepared);
}
