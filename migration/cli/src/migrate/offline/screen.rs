//! The text that the offline commands print. Pure.

use std::collections::BTreeSet;

use kedge_metadata_state::BrokerId;
use kedge_migration::verify::ZooKeeperClient;
use kedge_offline::{Counts, Report, Target};
use kedge_report::{
    exit_code::Exit,
    view::{self, thousands, wrapped},
};

use super::OfflineCommand;

/// Apache Kafka brokers do not report the API versions of their clients over the Kafka protocol, so the clients cannot be named.
/// Every command shows this warning, because the conversion can be cancelled until a node starts.
const OLD_CLIENTS: &str = "Apache Kafka 4 rejects Java clients, Streams and Connect before 2.1, the Scala clients, and \
    any other client that uses only API versions older than those of Kafka 2.1. Upgrade them first. docs/offline.md \
    shows how to find them.";
const POINT_OF_NO_RETURN: &str = "cancel undoes the conversion until the first node starts with its new properties file. \
    After that, only a backup of the log directories leads back to ZooKeeper.";

pub(super) fn screen(command: &OfflineCommand, report: &Report, exit_code: Exit) -> String {
    let mut text = wrapped("cluster  ", &report.cluster_id);
    if let Some(target) = report.target {
        let voters: Vec<String> = report.voters.iter().map(|(id, address)| format!("{id}@{address}")).collect();
        text += &wrapped("target   ", &format!("{} · voters {}", program(target), voters.join(" ")));
    }
    if report.target == Some(Target::ApacheKafka) {
        text += &wrapped("clients  ", OLD_CLIENTS);
    }
    text.extend(report.metadata.as_ref().map(|counts| wrapped("metadata ", &metadata(counts))));
    text.extend(report.verified.map(|client| wrapped("verified ", verified(client))));
    if let Some(node) = &report.node {
        text += &format!("node     {} · {} · {} replicas\n", node.node_id, node.roles, thousands(node.replicas));
        text += &list("new file ", &node.file_changes);
    }
    if !report.problems.is_empty() {
        text += &format!("\n{}{}\n", view::own_problems(&report.problems), view::EXPLAIN_HINT);
    }
    if !report.is_blocked() {
        text += &list(if report.is_executed { "done     " } else { "would    " }, &report.steps);
        if report.target.is_some() {
            text += &wrapped("undo     ", POINT_OF_NO_RETURN);
        }
    }
    text + &wrapped(&format!("exit {exit_code}   "), &verdict(command, report))
}

fn program(target: Target) -> &'static str {
    match target {
        Target::ApacheKafka => "Apache Kafka 4",
        Target::Kedge => "Kedge",
    }
}

fn metadata(counts: &Counts) -> String {
    view::counts(&[
        (counts.topics, "topics"),
        (counts.partitions, "partitions"),
        (counts.configs, "configs"),
        (counts.acls, "ACLs"),
        (counts.quotas, "quotas"),
        (counts.scram_credentials, "SCRAM users"),
        (counts.delegation_tokens, "tokens"),
    ])
}

fn verified(client: ZooKeeperClient) -> &'static str {
    match client {
        ZooKeeperClient::Independent => "a second client and decoder found the same metadata in ZooKeeper",
        ZooKeeperClient::Shared => "a second decoder found the same metadata in ZooKeeper",
    }
}

/// One line for each item, and the label before the first.
fn list(label: &str, items: &[String]) -> String {
    let labels = [label.to_owned()].into_iter().chain(std::iter::repeat(" ".repeat(label.len())));
    labels.zip(items).map(|(label, item)| format!("{label}{}\n", view::printable(item))).collect()
}

fn nodes(node_ids: &BTreeSet<BrokerId>) -> String {
    let ids: Vec<String> = node_ids.iter().map(BrokerId::to_string).collect();
    format!("{} {}", if ids.len() == 1 { "node" } else { "nodes" }, ids.join(", "))
}

fn verdict(command: &OfflineCommand, report: &Report) -> String {
    let remaining = nodes(&report.remaining_nodes);
    let is_last = report.remaining_nodes.is_empty();
    let program = program(report.target.unwrap_or_default());
    match command {
        OfflineCommand::Plan(_) if report.is_blocked() => {
            "fix the blocking problems before you stop the brokers".into()
        }
        OfflineCommand::Plan(_) if report.problems.is_empty() => "this broker can be converted".into(),
        OfflineCommand::Plan(_) => "this broker can be converted; read the warnings first".into(),
        _ if report.is_blocked() => "refused; fix the blocking problems, and run the command again".into(),
        _ if report.is_already_converted => "this node has already run in KRaft mode; nothing was changed".into(),
        OfflineCommand::Cancel(_) if report.steps.is_empty() => "there is no conversion to cancel".into(),
        _ if !report.is_executed => {
            format!("nothing was changed; to proceed, add --execute --cluster {}", report.cluster_id)
        }
        OfflineCommand::Cancel(_) if is_last => "delete the bundle, and start the brokers with their old files".into(),
        OfflineCommand::Cancel(_) => format!("run cancel on {remaining} before you start any broker"),
        _ if is_last => format!("every node is adopted; start {program} with the new properties files"),
        OfflineCommand::Export(_) => format!("copy the bundle to {remaining}, and run adopt there"),
        OfflineCommand::Adopt(_) => format!("run adopt on {remaining} before you start any node"),
    }
}
