//! ZooKeeper is down or slow.

use std::time::Duration;

use kedge_migration::{decide::Command, node_api::NodeReply, state::MigrationState, verify::Verdict};
use kedge_zookeeper::zk::Op;

use super::{rollback, seconds, start, verdict};
use crate::{
    cluster::{Layout, Script},
    tests::is_long,
};

#[test]
fn a_finalization_is_answered_however_long_zookeeper_takes_to_read() {
    let mut script = Script::dual(Layout::ONE_VOTER);
    // Any other command is answered as unknown after 40 s.
    let read_time = seconds(if is_long() { 300 } else { 50 });
    script.slow_down_next_read(read_time);
    script.carry_out(Command::Finalize);
    assert!(script.now() > read_time);
}

#[test]
fn zookeeper_may_go_down_and_come_back_in_dual() {
    let mut script = Script::dual(Layout::ONE_VOTER);
    script.set_zookeeper_down(true);
    for number in 1..5 {
        script.create_topic(number);
        script.sleep(seconds(2));
    }
    let status = script.status();
    assert_eq!(status.state, MigrationState::Dual);
    assert!(status.waiting.is_some(), "{status:#?}");
    assert!(matches!(script.command(rollback()), NodeReply::Refused { .. }));
    script.set_zookeeper_down(false);
    script.until_equal_in("dual");
    script.sleep(seconds(2));
    script.carry_out(rollback());
    script.until_equal_in("prepared");
}

/// An idle dual-write would notice the outage only at its next full comparison. A command that is accepted before then would pause
/// metadata changes until it is given up.
#[test]
fn a_command_that_needs_zookeeper_is_refused_while_it_does_not_answer() {
    let mut script = Script::dual(Layout::ONE_VOTER);
    assert_eq!(script.status().zookeeper_silence, None);
    script.set_zookeeper_down(true);
    script.sleep(seconds(3));
    assert!(script.status().zookeeper_silence.is_some());
    for command in [rollback(), Command::Finalize] {
        let reply = script.command(command);
        let NodeReply::Refused { problems } = reply else { panic!("{reply:?}") };
        assert_eq!(problems.iter().map(|problem| problem.code.as_str()).collect::<Vec<_>>(), ["KM611"]);
        assert!(!script.is_frozen());
    }
    script.set_zookeeper_down(false);
    script.sleep(seconds(3));
    assert_eq!(script.status().zookeeper_silence, None);
    script.carry_out(Command::Finalize);
}

/// The controller looks at ZooKeeper once a second. A whole copy can succeed between a look that has failed and the next one.
#[test]
fn a_zookeeper_that_has_answered_since_is_not_reported_as_silent() {
    let mut script = Script::prepared(Layout::ONE_VOTER);
    script.set_zookeeper_down(true);
    script.until(|script| script.status().zookeeper_silence.is_some());
    script.set_zookeeper_down(false);
    script.carry_out(start());
    script.until_state("dual");
    script.carry_out(rollback());
}

/// ZooKeeper goes down right after the command was accepted.
#[test]
fn metadata_changes_are_paused_only_briefly_when_zookeeper_goes_down_during_a_command() {
    for command in [rollback(), Command::Finalize] {
        let mut script = Script::dual(Layout::ONE_VOTER);
        script.take_zookeeper_down_at_next_read();
        let began = script.now();
        let reply = script.command(command.clone());
        match command {
            Command::Finalize => assert!(matches!(reply, NodeReply::Refused { .. }), "{reply:?}"),
            _ => assert!(matches!(reply, NodeReply::Done { .. }), "{reply:?}"),
        }
        let mut frozen = Duration::ZERO;
        while script.status().state != MigrationState::Dual && script.now() < began + seconds(15) {
            let interval = Duration::from_millis(100);
            frozen += interval * u32::from(script.is_frozen());
            script.sleep(interval);
        }
        assert!(frozen < seconds(6), "paused for {frozen:?}");
        assert!(script.now() < began + seconds(15), "the command is not given up: {:#?}", script.status());
        script.set_zookeeper_down(false);
        script.until_state("dual");
    }
}

#[test]
fn verify_reports_a_difference_only_after_the_dual_write_has_caught_up() {
    let mut script = Script::dual(Layout::ONE_VOTER);
    script.set_zookeeper_down(true);
    script.create_topic(1);
    // The pause between the dual-write's attempts grows to 5 s. Right after one of them, the second reader reaches ZooKeeper first.
    script.sleep(seconds(7));
    let failures = script.status().faults.zookeeper;
    script.until(|script| script.status().faults.zookeeper > failures);
    script.set_zookeeper_down(false);
    assert_eq!(verdict(&mut script), Verdict::NotComparable);
    script.until_state("dual");
    assert_eq!(verdict(&mut script), Verdict::Equal);
    let config = r#"{"version":1,"config":{"retention.ms":"1"}}"#;
    script.write_like_an_old_tool(&[Op::set("/config/topics/topic-1", config, None)]);
    assert_eq!(verdict(&mut script), Verdict::Different);
}
