//! Tests the options and the output of the offline commands.

use clap::Parser;
use kedge_migration::{codes, node_api::ProblemView, verify::ZooKeeperClient};
use kedge_offline::{Counts, NodeReport};

use super::*;

#[derive(Parser)]
struct Cli {
    #[command(subcommand)]
    command: OfflineCommand,
}

fn parse(line: &str) -> Result<OfflineCommand, clap::Error> {
    Cli::try_parse_from(["offline"].into_iter().chain(line.split(' '))).map(|cli| cli.command)
}

/// The report of `adopt` on the first of two nodes, with every field set.
fn report() -> Report {
    let changed = (0..10).map(|number| format!("topic t{number} (message.format.version=0.10.0)"));
    let mut report = Report::default();
    report.cluster_id = "MkU3OEVBNTcwNTJENDM2Qg".to_owned();
    report.target = Some(Target::ApacheKafka);
    report.voters = [(1, "kafka1:9093".to_owned())].into();
    report.export_id = Some("81ecaf9e6a0229d0fae9e48fc37a18fe".to_owned());
    report.metadata = Some(Counts { topics: 12, partitions: 1200, ..Counts::default() });
    report.verified = Some(ZooKeeperClient::Independent);
    let file_changes = vec!["removed zookeeper.connect".to_owned(), "set node.id=1".to_owned()];
    report.node = Some(NodeReport { node_id: 1, roles: "broker,controller".to_owned(), replicas: 600, file_changes });
    report.problems = vec![ProblemView::new(codes::OFFLINE_CHANGED_CONFIGS, changed)];
    report.steps = vec!["write the metadata log in /data".to_owned(), "write /etc/kraft.properties".to_owned()];
    report.remaining_nodes = [2].into();
    report
}

/// What `--json` prints.
pub(in crate::migrate) fn document() -> serde_json::Value {
    let mut document = serde_json::to_value(CheckReport::new(Exit::Success, report())).unwrap();
    // Its keys are node IDs, not field names.
    document["voters"] = serde_json::json!({});
    document
}

#[test]
fn a_preview_names_the_rejected_clients_and_the_point_of_no_return() {
    let adopt = parse("adopt --from a --write b --bundle c").unwrap();
    let mut report = report();
    insta::assert_snapshot!(screen::screen(&adopt, &report, Exit::Success));
    report.is_executed = true;
    assert!(
        screen::screen(&adopt, &report, Exit::Success)
            .ends_with("exit 0   run adopt on node 2 before you start any node\n")
    );
}

#[test]
fn flags_that_do_not_fit_together_are_rejected() {
    for line in [
        "export --from a --bundle b",
        "export --from a --bundle b --voters 1@a:1 --execute",
        "plan --from a --voters a:1",
        "plan --from a --voters=",
        "adopt --from a --write b --bundle c --voters 1@a:1",
        "adopt --from a --write b --bundle c --to kedge",
        "adopt --from a --write b --bundle c --controller 3001",
        "adopt --from a --write b --controller 3001 --log-dir d",
        "cancel --from a --log-dir b",
    ] {
        assert!(parse(line).is_err(), "{line}");
    }
    assert!(parse("cancel --from a --execute --cluster -P1lsTDHTbiqsIa1VUK2iw").is_ok());
}
