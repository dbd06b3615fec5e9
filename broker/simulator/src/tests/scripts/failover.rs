//! The active controller changes.

use std::time::Duration;

use kedge_metadata_state::image::ZkMigrationState;
use kedge_migration::{node_api::NodeReply, state::MigrationState};

use super::{external_writes, rollback, seconds, start};
use crate::{
    cluster::{Layout, Script, command_request},
    tests::is_long,
};

#[test]
fn a_deposed_controller_shows_no_lag_and_no_claim() {
    let mut script = Script::dual(Layout::THREE_VOTERS);
    // The lag stays while ZooKeeper is down.
    script.set_zookeeper_down(true);
    script.create_topic(1);
    script.sleep(seconds(2));
    let (deposed_id, status) = (script.leader_id(), script.status());
    assert!(status.is_active && status.mirror_lag.is_some_and(|lag| lag > 0), "{status:#?}");
    script.fail_over();
    script.sleep(seconds(2));
    for _ in 0..2 {
        let status = script.status_of(deposed_id);
        let shown = (status.is_active, status.mirror_lag, status.zk_controller_epoch, status.state.clone());
        assert_eq!(shown, (false, None, None, MigrationState::Zk), "{status:#?}");
        assert!(status.waiting.is_none() && status.blocked.is_empty(), "{status:#?}");
        // Nor does it when its successor has caught up.
        script.set_zookeeper_down(false);
        script.until_state("dual");
    }
    script.assert_equal();
}

/// Each leader gets only so long before it loses the other voters. The short form has one of the delays, and fewer failovers.
#[test]
fn the_leader_may_change_in_every_state() {
    let (delays_ms, failovers) = match is_long() {
        false => (&[100][..], 2),
        true => (&[0, 25, 50, 100, 175, 375, 1_000][..], 6),
    };
    for &delay_ms in delays_ms {
        let fail_over_repeatedly = |script: &mut Script| {
            for _ in 0..failovers {
                script.sleep(Duration::from_millis(delay_ms));
                script.fail_over();
            }
        };
        let mut script = Script::prepared(Layout::THREE_VOTERS);
        script.carry_out(start());
        fail_over_repeatedly(&mut script);
        script.until_state("dual");
        script.until_brokers_follow();
        script.create_topic(1);
        script.until_state("dual");
        script.carry_out(rollback());
        fail_over_repeatedly(&mut script);
        // The command was answered, so it is committed, whatever becomes of that leader.
        script.until_state("prepared");
        assert_eq!(script.controller_znode().kraft_controller_epoch, -1, "after {delay_ms} ms");
        script.assert_equal();
    }
}

/// The leader loses its majority between the command and its commit. The command succeeds when it is given again.
#[test]
fn the_outcome_of_a_command_is_unknown_if_its_leader_is_deposed() {
    let mut script = Script::dual(Layout::THREE_VOTERS);
    let leader_id = script.isolate_leader();
    let reply = script.wait_for(script.send(leader_id, command_request(rollback())));
    assert!(matches!(reply, NodeReply::Unknown { .. }), "{reply:?}");
    script.until_replaced(leader_id);
    script.until_state("dual");
    script.until_brokers_follow();
    script.carry_out(rollback());
    assert_eq!(script.status().state, MigrationState::RollingBack);
    script.fail_over();
    script.until_equal_in("prepared");
}

#[test]
fn a_copy_that_a_failover_cuts_off_is_aborted_and_made_again() {
    let mut script = Script::dual(Layout::THREE_VOTERS);
    script.create_topic(1);
    script.carry_out(rollback());
    script.until_state("prepared");
    script.split_copies();
    let _reply = script.send(script.leader_id(), command_request(start()));
    script.until_passed("fwd3-before-copy");
    let offset_before = script.high_watermark();
    script.until(|script| script.high_watermark() > offset_before);
    let leader_id = script.isolate_leader();
    script.until_replaced(leader_id);
    assert_eq!(script.log().features.zk_migration_state, ZkMigrationState::PreMigration);
    script.until_equal_in("dual");
    assert_eq!(script.crash_points().iter().filter(|name| **name == "fwd3-before-copy").count(), 3);
}

#[test]
fn a_controller_that_is_elected_again_reports_no_write_of_its_successor_as_external() {
    let mut script = Script::dual(Layout::THREE_VOTERS);
    let first_id = script.leader_id();
    for number in 1..10 {
        script.fail_over();
        script.create_topic(number);
        script.until_equal_in("dual");
        if script.leader_id() == first_id {
            break;
        }
    }
    assert_eq!((script.leader_id(), external_writes(&script)), (first_id, Vec::new()));
}
