//! Scripted runs of the migration on a whole cluster: what an operator does and sees, one situation in each test.

mod commands;
mod external_writes;
mod failover;
mod undo;
mod zookeeper_outage;

use std::time::Duration;

use kedge_metadata_state::MetadataVersion;
use kedge_migration::{
    decide::Command,
    node_api::{NodeReply, NodeRequest},
    rollback::RollbackCommand,
    runtime::crash_points,
    verify::Verdict,
};
use kedge_zookeeper::znodes;

use crate::{
    cluster::{Layout, Script, UNDO_ZOOKEEPER, VOTERS},
    site::CLUSTER_ID,
};

fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

fn start() -> Command {
    Command::Start { without_brokers: [].into() }
}

fn rollback() -> Command {
    Command::Rollback(RollbackCommand { accept_loss: true, ..Default::default() })
}

fn undo() -> Command {
    Command::Undo { zookeeper_connect: UNDO_ZOOKEEPER.to_owned() }
}

fn preview(command: Command) -> NodeRequest {
    NodeRequest::Command { cluster_id: CLUSTER_ID.to_owned(), execute: false, command }
}

#[track_caller]
fn verdict(script: &mut Script) -> Verdict {
    let reply = script.ask(NodeRequest::Verify);
    let NodeReply::Verified { proof } = reply else { panic!("{reply:?}") };
    proof.verdict
}

/// The external writes that nobody has acknowledged, without their zxids.
fn external_writes(script: &Script) -> Vec<String> {
    let writes = script.status().foreign_writes.listed;
    writes.iter().map(|write| write.to_string().split(',').next().unwrap_or_default().to_owned()).collect()
}

#[test]
fn a_cluster_migrates_rolls_back_migrates_again_and_is_finalized_and_undone() {
    let mut script = Script::dual(Layout::ONE_VOTER);
    assert!(script.controller_znode().kraft_controller_epoch >= 0);
    script.create_topic_ahead_of_zookeeper(1);
    script.until_equal_in("dual");
    script.carry_out(rollback());
    script.until_state("prepared");
    assert_eq!(script.controller_znode().kraft_controller_epoch, -1);
    assert!(!script.znodes().contains(znodes::MIGRATION));
    script.assert_equal();
    script.carry_out(start());
    script.until_state("dual");
    script.until_brokers_follow();
    // For a moment, the controller sees only some of the brokers follow the metadata log.
    script.refuse(&VOTERS, &[3]);
    script.until_passed("fwd5-first-broker-follows");
    script.heal_network();
    script.create_topic(2);
    script.until_brokers_follow();
    script.carry_out(Command::Finalize);
    script.until_equal_in("final");
    assert!(!script.is_frozen());
    let status = script.status();
    assert_eq!(status.generation, 2);
    assert!(status.brokers.values().all(|broker| broker.follows_log && broker.has_ephemeral && !broker.follows_pushes));
    let copy = status.copy.expect("a copy was made");
    assert_eq!((copy.topics, copy.partitions), (1, 2));
    assert!(copy.frozen_ms.is_some() && copy.total_ms >= copy.frozen_ms, "{copy:?}");
    assert!(status.timeline.iter().any(|line| line.text.contains("joining -> copying")), "{:#?}", status.timeline);
    script.create_topic(3);
    script.empty_zookeeper();
    script.carry_out(undo());
    script.until_equal_in("dual");

    // The other two are inside the controller's runtime, which has no hook.
    let passed = script.crash_points();
    let missed: Vec<_> = crash_points::NAMES.iter().filter(|name| !passed.contains(name)).collect();
    assert_eq!(missed, [&"fwd3-after-begin", &"fwd3-mid-copy"]);
}

#[test]
fn the_successor_reads_before_the_pause_and_again_what_was_padded() {
    let mut script = Script::dual(Layout::ONE_VOTER);
    script.create_topic_ahead_of_zookeeper(1);
    script.trace_reads("/brokers/topics/topic-1/partitions/0/state");
    script.carry_out(rollback());
    script.until_state("prepared");
    let events = ["node 1 reads", "back3-padded", "back2-frozen"];
    let trace = script.trace();
    let mut order: Vec<_> =
        trace.iter().filter_map(|line| events.into_iter().find(|event| line.contains(event))).collect();
    order.dedup();
    assert_eq!(order[..4], ["node 1 reads", "back3-padded", "node 1 reads", "back2-frozen"]);
}

/// At every level that a quorum may be formatted with, the controllers are seen to be ready (KAFKA-15704).
#[test]
fn a_migration_starts_at_every_metadata_version() {
    let levels = MetadataVersion::MIN.feature_level()..=MetadataVersion::KAFKA_3_9.feature_level();
    assert!((17..=20).all(|level| levels.contains(&level)));
    for level in 17..=MetadataVersion::KAFKA_3_9.feature_level() {
        let metadata_version = MetadataVersion::from_level(level).unwrap();
        let mut script = Script::prepared(Layout { metadata_version, ..Layout::ONE_VOTER });
        script.carry_out(start());
        script.until_state("dual");
        assert_eq!(script.log().features.metadata_version, Some(metadata_version));
        script.create_topic(1);
        script.until_equal_in("dual");
        script.carry_out(rollback());
        script.until_equal_in("prepared");
    }
}
