//! Somebody else writes to ZooKeeper in `dual`.

use std::time::Duration;

use kedge_migration::{decide::Command, node_api::NodeReply, verify::Verdict};
use kedge_zookeeper::{zk::Op, znodes};

use super::{external_writes, rollback, seconds, verdict};
use crate::{
    cluster::{Layout, Script},
    tests::is_long,
};

/// Long enough for one full comparison, or in the long form for two.
fn comparisons() -> Duration {
    seconds(if is_long() { 120 } else { 50 })
}

#[test]
fn what_an_old_tool_writes_is_reported_within_a_minute_and_overwritten() {
    let mut script = Script::dual(Layout::THREE_VOTERS);
    (1..=3).for_each(|number| script.create_topic(number));
    script.until_state("dual");
    script.sleep(comparisons());
    assert_eq!(external_writes(&script), [""; 0], "the dual-write's own writes are not reported");

    let assignment = r#"{"version":1,"partitions":{"0":[1],"1":[2],"2":[3]}}"#;
    script.write_like_an_old_tool(&[
        Op::create("/config/topics/made-by-hand", r#"{"version":1,"config":{}}"#),
        Op::create("/brokers/topics/made-by-hand", assignment),
        // To add a partition, the tool writes the assignment without the topic ID.
        Op::set("/brokers/topics/topic-1", assignment, None),
        Op::set("/config/topics/topic-2", r#"{"version":1,"config":{"retention.ms":"1"}}"#, None),
        Op::delete("/config/topics/topic-3", None),
        Op::create("/admin/delete_topics/topic-3", ""),
        Op::create(znodes::PREFERRED_ELECTION, r#"{"version":1,"partitions":[]}"#),
    ]);
    script.sleep(seconds(60));
    let found = external_writes(&script);
    insta::assert_snapshot!(found.join("\n"), @"
    /admin/delete_topics/topic-3 created
    /admin/preferred_replica_election created
    /brokers/topics/made-by-hand created
    /brokers/topics/topic-1 changed
    /config/topics/made-by-hand created
    /config/topics/topic-2 changed
    /config/topics/topic-3 deleted
    ");
    let status = script.status();
    assert!(status.blocked.iter().any(|problem| problem.code == "KM508" && !problem.is_blocking), "{status:#?}");
    script.until_equal_in("dual");
    assert!(!script.znodes().contains("/brokers/topics/made-by-hand"));
    assert!(!script.znodes().contains("/config/topics/made-by-hand"));
    assert!(script.znodes().contains(znodes::PREFERRED_ELECTION), "a request is not metadata");

    // The next controller forgets none of that. It also finds what is written right before the failover, including a deletion and a
    // write that the dual-write itself could have made.
    let leader_id = script.isolate_leader();
    script.write_like_an_old_tool(&[
        Op::set("/brokers/topics/topic-2", assignment, None),
        Op::set("/config/topics/topic-2", r#"{"version":1,"config":{"retention.ms":"2"}}"#, None),
        Op::delete("/brokers/topics/topic-3/partitions/1/state", None),
    ]);
    script.until_replaced(leader_id);
    script.until_state("dual");
    assert_eq!(script.status().foreign_writes.unacknowledged, 3 + found.len() as u64);
    script.assert_equal();
    script.carry_out(Command::Acknowledge);
    let status = script.status();
    assert!(status.foreign_writes.listed.is_empty() && status.blocked.is_empty(), "{status:#?}");
    script.sleep(comparisons());
    assert_eq!(external_writes(&script), [""; 0]);
    script.carry_out(rollback());
    script.until_equal_in("prepared");
}

/// The dual-write meets it with its next write, long before the full comparison.
#[test]
fn a_conflicting_external_write_is_reported_at_once() {
    let mut script = Script::dual(Layout::ONE_VOTER);
    script.create_topic(1);
    script.until_state("dual");
    script.write_like_an_old_tool(&[Op::create("/brokers/topics/topic-2", r#"{"version":1,"partitions":{"0":[1]}}"#)]);
    script.create_topic(2);
    script.sleep(seconds(3));
    assert_eq!(external_writes(&script), ["/brokers/topics/topic-2 created"]);
    script.until_equal_in("dual");
}

#[test]
fn the_zookeeper_of_another_cluster_is_left_untouched_and_is_never_equal() {
    let mut script = Script::dual(Layout::THREE_VOTERS);
    script.until_state("dual");
    script.write_like_an_old_tool(&[Op::set(znodes::CLUSTER_ID, znodes::encode_cluster_id("other"), None)]);
    let before = script.znodes().clone();
    assert_eq!(verdict(&mut script), Verdict::Different);
    script.create_topic(1);
    script.until_state("blocked(KM630)");
    script.fail_over();
    script.until_state("blocked(KM630)");
    assert!(matches!(script.command(rollback()), NodeReply::Refused { .. }));
    assert!(*script.znodes() == before);
}

/// As an Apache Kafka 2.8 broker does when it starts. Returns the first ID after the block.
fn take_producer_ids(script: &mut Script) -> i64 {
    let start = script.log().next_producer_id;
    let block = format!(r#"{{"version":1,"broker":3,"block_start":"{start}","block_end":"{}"}}"#, start + 999);
    script.write_like_an_old_tool(&[Op::set(znodes::PRODUCER_ID_BLOCK, block, None)]);
    start + 1000
}

#[test]
fn the_quorum_skips_producer_ids_that_an_old_broker_has_taken() {
    let mut script = Script::dual(Layout::ONE_VOTER);
    let next = take_producer_ids(&mut script);
    script.sleep(seconds(50));
    assert_eq!(verdict(&mut script), Verdict::Equal);
    assert_eq!(script.log().next_producer_id, next);
    let next = take_producer_ids(&mut script);
    script.carry_out(Command::Finalize);
    assert_eq!(script.log().next_producer_id, next);
}
