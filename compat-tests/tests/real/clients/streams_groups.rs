//! Streams groups with Kafka Streams and the tools of Apache Kafka 4.4.

use kedge_harness::{
    Kedge, bootstrap_of, combined_configs,
    tally::Tally,
    tools::{run_tool, try_tool},
    topics::all_in_sync,
    wait_for,
};
use kedge_real_parts::{ClassPath, JavaTool, Properties, TestSite};

fn sorted_words(text: &str) -> Vec<Vec<String>> {
    let mut lines = Vec::from_iter(text.lines().map(|line| Vec::from_iter(line.split_whitespace().map(str::to_owned))));
    lines.sort();
    lines
}

#[test]
fn an_application_changes_its_protocol_and_counts_exactly_once_when_its_coordinator_fails() {
    let site = TestSite::new("streams_groups").unwrap();
    let properties = Properties::new()
        .with("min.insync.replicas", 2)
        // A member does not repeat its request to leave if its coordinator has just moved.
        .with("auto.leader.rebalance.enable", false)
        .with("transaction.state.log.replication.factor", 3)
        .with("transaction.state.log.num.partitions", 3);
    let mut nodes = Kedge::start_all(&site, combined_configs(&site, &properties));
    let bootstrap = bootstrap_of(&nodes);
    let ours = |line: &str| run_tool(&site, &bootstrap, &format!("groups --streams {line}"));
    let refusal = |line: &str| {
        try_tool(&site, &bootstrap, &format!("groups --streams {line}")).success().unwrap_err().to_string()
    };
    let mut tally = Tally::start(&site, &bootstrap);
    tally.go_on();

    let state = ours("--group tally --describe --state");
    let coordinator = nodes.iter_mut().find(|node| state.contains(&node.bootstrap())).unwrap();
    coordinator.kill();
    tally.go_on();
    coordinator.restart();
    all_in_sync(&bootstrap);
    wait_for("a stable group", || ours("--list --state stable").contains("tally"));
    let line = "--group tally --describe --members --verbose";
    let tool =
        JavaTool::new(&site, "org.apache.kafka.tools.streams.StreamsGroupCommand").of_version(ClassPath::Kafka4_4_0);
    let theirs =
        tool.args(format!("--bootstrap-server {bootstrap} {line}").split(' ')).run().unwrap().success().unwrap();
    assert_eq!(sorted_words(&ours(line)), sorted_words(&theirs));
    assert_eq!(theirs.matches(" STANDBY: ").count().min(2), 2, "{theirs}");
    assert!(refusal("--group tally --delete --delete-all-internal-topics").contains("could not be deleted"));
    assert!(refusal("--group tally --reset-offsets --all-input-topics --to-earliest --execute").contains("inactive"));
    tally.verify();

    assert!(ours("--group tally --describe --topology").contains("Changelog topics: tally-counts-changelog"));
    assert!(refusal("--group tally --delete --dry-run").contains("need --reset-offsets"));
    let reset = "--group tally --reset-offsets --all-input-topics --to-earliest --execute";
    assert!(refusal(&format!("{reset} --delete-internal-topic votes")).contains("not an internal topic"));
    assert!(!ours(&format!("{reset} --delete-internal-topic tally-counts-changelog")).contains("repartition"));
    let offsets = sorted_words(&ours("--group tally --describe --verbose"));
    assert_eq!(offsets.iter().filter(|row| row[1] == "votes" && row[3] == "0" && row[5] == row[6]).count(), 3);
    assert_eq!(ours("--group tally --delete-offsets --all-input-topics").matches("Successful").count(), 3);
    assert!(ours("--group tally --delete --delete-all-internal-topics").contains("tally-counts-repartition"));
    let topics = || run_tool(&site, &bootstrap, "topics --list --exclude-internal");
    wait_for("the deletion of the internal topics", || topics() == "tally\nvotes\n");
    assert_eq!(ours("--list"), "");
}
