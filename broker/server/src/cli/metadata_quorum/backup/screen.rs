//! The text of `backup --describe` and `backup --verify`.

use kedge_recovery::{
    description::{Description, MetadataDescription},
    verification::Comparison,
};
use kedge_report::{
    exit_code::Exit,
    format::{date_and_time, span},
    view::{counted, printable},
};

use super::check::Findings;

type Row = (&'static str, String);

pub(super) fn description(findings: &Findings) -> String {
    let mut rows = vec![("File", findings.file.clone())];
    rows.extend(findings.backup.iter().flat_map(|backup| of_file(backup, findings.age_ms.unwrap_or(0))));
    rows.extend(findings.cluster.iter().flat_map(of_comparison));
    for problem in &findings.problems {
        rows.push((if problem.is_blocking { "Error" } else { "Warning" }, problem.message.clone()));
    }
    rows.iter().map(|(label, text)| format!("{label:<11}{}\n", printable(text))).collect()
}

pub(super) fn verification(findings: &Findings) -> String {
    let verdict = match findings.exit() {
        Exit::Success => "The backup is intact, and recover can use it.",
        Exit::Blocked => "The backup has failed the verification.",
        _ => "The backup is intact, but see the warning.",
    };
    format!("{}{verdict}\n", description(findings))
}

fn of_file(backup: &Description, age_ms: i64) -> Vec<Row> {
    let writer = backup.kedge_version.as_ref().map(|version| format!(", written by Kedge {version}"));
    let age = if age_ms < 0 { "in the future".to_owned() } else { format!("{} ago", span(age_ms)) };
    let mut rows = vec![
        ("Format", format!("{}{}", backup.format_version, writer.unwrap_or_default())),
        ("Cluster", backup.cluster_id.clone()),
        ("Taken", format!("{} UTC ({age}), from node {}", date_and_time(backup.created_ms), backup.node_id)),
    ];
    for (number, part) in (1..).zip(&backup.parts) {
        if backup.parts.len() > 1 {
            rows.push(("Part", format!("{number} of {}", backup.parts.len())));
        }
        match &part.metadata {
            Some(metadata) => rows.extend(of_metadata(metadata)),
            None => rows.push(("Metadata", "none".to_owned())),
        }
        rows.extend(part.replicas.map(|count| ("Replicas", format!("the end offsets of {}", counted(count, "logs")))));
    }
    rows
}

fn of_metadata(metadata: &MetadataDescription) -> [Row; 5] {
    let log = metadata.log_id.as_ref().map_or("a log without an ID".to_owned(), |id| format!("log {id}"));
    let mut versions = vec![format!("metadata.version {}", metadata.metadata_version.unwrap_or("unknown"))];
    versions.extend(metadata.features.iter().map(|(name, level)| format!("{name} {level}")));
    let quorum = if metadata.is_dynamic_quorum { "dynamic" } else { "static" };
    let counts = &metadata.counts;
    let contents = [
        (counts.brokers, "brokers"),
        (counts.topics, "topics"),
        (counts.partitions, "partitions"),
        (counts.configs, "configs"),
        (counts.acls, "ACLs"),
        (counts.quotas, "quotas"),
    ];
    let secrets = [(counts.scram_credentials, "SCRAM credentials"), (counts.delegation_tokens, "delegation tokens")];
    [
        ("Position", format!("offset {}, epoch {} of {log}", metadata.end_offset, metadata.leader_epoch)),
        ("Versions", versions.join(", ")),
        ("Quorum", format!("{quorum}, ZkMigrationState {}", metadata.zk_migration_state)),
        ("Contents", list(contents)),
        ("Secrets", if metadata.is_complete { format!("included ({})", list(secrets)) } else { "missing".to_owned() }),
    ]
}

fn of_comparison(comparison: &Comparison) -> [Row; 2] {
    let position = format!("the cluster is at offset {}, epoch {}", comparison.end_offset, comparison.leader_epoch);
    let behind = comparison.offsets_behind.map(|count| format!("{}; {position}", counted(count, "offsets")));
    let changes = &comparison.changes;
    let changed = [
        (changes.created_topics, "new topics"),
        (changes.deleted_topics, "deleted topics"),
        (changes.partitions, "new or reassigned partitions"),
        (changes.config_resources, "reconfigured resources"),
        (changes.acls, "ACLs"),
        (changes.quotas, "quotas"),
        (changes.credentials.unwrap_or(0), "credentials"),
    ];
    let mut text = list(changed.into_iter().filter(|(count, _)| *count > 0));
    if text.is_empty() {
        text.push_str("none to topics, assignments, configs, ACLs or quotas");
    }
    text.extend(changes.credentials.is_none().then_some("; secrets were not compared"));
    [("Behind", behind.unwrap_or(format!("no common offsets; {position}"))), ("Changes", text)]
}

fn list<'a>(counts: impl IntoIterator<Item = (usize, &'a str)>) -> String {
    Vec::from_iter(counts.into_iter().map(|(count, what)| counted(count, what))).join(", ")
}
