//! `kedge produce` and `kedge consume` against one node.

use super::*;

#[test]
fn produce_goes_on_after_a_batch_that_the_broker_refuses() {
    let dir = tempfile::tempdir().unwrap();
    let (mut command, address) = reachable_node(dir.path());
    let _node = Running(command.args(["--override", "message.max.bytes=1000"]).spawn().unwrap());
    wait_for_line(&dir.path().join("logs/server.log"), "Kafka Server started");
    let input = dir.path().join("input");
    fs::write(&input, format!("first\n{}\nlast\n", "x".repeat(2_000))).unwrap();
    let mut producer = Command::new(env!("CARGO_BIN_EXE_kedge"));
    producer.args(["produce", "--bootstrap-server", &address, "--topic", "t", "--batch-size", "1"]);
    let produced = producer.stdin(fs::File::open(&input).unwrap()).output().unwrap();
    assert!(text(&produced.stderr).ends_with("\n1 record was not acknowledged\n"), "{}", text(&produced.stderr));
    let consume = ["consume", "--bootstrap-server", &address, "--topic", "t", "--partition", "0", "--offset", "0"];
    assert_eq!(text(&kedge(&[&consume[..], &["--max-messages", "2"]].concat()).stdout), "first\nlast\n");
}

#[test]
fn a_consumer_that_leads_its_group_assigns_the_topics_of_the_other_members() {
    let dir = tempfile::tempdir().unwrap();
    let (mut command, address) = reachable_node(dir.path());
    let _node = Running(command.args(["--override", "group.initial.rebalance.delay.ms=0"]).spawn().unwrap());
    wait_for_line(&dir.path().join("logs/server.log"), "Kafka Server started");
    assert!(produce(&address, "a", 1, 30_000) && produce(&address, "b", 1, 30_000));
    let consume = ["consume", "--bootstrap-server", &address, "--group", "g", "--from-beginning", "--topic"];
    let output = dir.path().join("leader.out");
    let mut leader = Command::new(env!("CARGO_BIN_EXE_kedge"));
    let _leader = Running(leader.args(consume).arg("a").stdout(fs::File::create(&output).unwrap()).spawn().unwrap());
    wait_for_line(&output, "v");
    let follower = kedge(&[&consume[..], &["b", "--max-messages", "1", "--timeout-ms", "30000"]].concat());
    assert_eq!(text(&follower.stdout), "v\n");
}
