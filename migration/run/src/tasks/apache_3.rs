//! The tasks of the route `apache`, on which Apache Kafka 3.9 runs the controllers, and every node in KRaft mode.

use std::path::Path;

use kedge_admin::kraft_properties;
use kedge_client::tool::ToolError;
use kedge_files::names::run::{KRAFT_3_FILE, MIGRATION_FILE};
use kedge_metadata_state::oldest_peer_version::Release;
use kedge_migration::{codes, handover::ClusterFacts};
use kedge_plan::{steps::Setup, upgrade::RELEASE};
use kedge_report::view;

use super::{apache, plugins, replace};
use crate::protocol::{Job, TaskOutput};

/// Checks that the host has Apache Kafka 3.9, and that it accepts the node's Java, its file for the migration, and its plugins.
pub(super) fn check(job: &Job, file: &Path, output: &mut TaskOutput) -> Result<(), ToolError> {
    let home = &job.assignment.host.kafka_home;
    apache::check_installation(home, |(major, minor)| Release(major, minor) == RELEASE).map_err(|problem| {
        ToolError(format!("{problem}. Check the inventory. This host needs Apache Kafka {RELEASE} there."))
    })?;
    accepts(job, file)?;
    plugins::check(job, Setup::Migration, home, file)?;
    let note =
        format!("{} is Apache Kafka {RELEASE}. It accepts the node's Java, settings and plugins.", home.display());
    output.service.notes.push(note);
    Ok(())
}

fn accepts(job: &Job, file: &Path) -> Result<(), ToolError> {
    apache::read_config(job, Setup::Migration, &job.assignment.host.kafka_home, file)
        .map_err(|why| ToolError(format!("Apache Kafka {RELEASE} would not start with its settings: {why}")))
}

pub(super) fn run_storage(job: &Job, words: &[String]) -> Result<(), ToolError> {
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    match apache::try_script(job, Setup::Migration, &job.assignment.host.kafka_home, "kafka-storage", &words)? {
        (true, _) => Ok(()),
        (false, text) => Err(ToolError(format!("kafka-storage has failed: {}", apache::reason(&text)))),
    }
}

/// The file is checked at once, because no controller can go back once it has restarted with it.
pub(super) fn write_kraft_file(job: &Job, cluster: &ClusterFacts, output: &mut TaskOutput) -> Result<(), ToolError> {
    let dir = job.assignment.files_dir();
    let from = job.current_file.clone().unwrap_or_else(|| dir.join(MIGRATION_FILE));
    let converted = kraft_properties::convert(&from, cluster)?.converted;
    let lost = kraft_properties::problems(&converted).into_iter().filter(|it| it.is(codes::FILE_LOST_SETTINGS));
    output.warnings.extend(lost.map(|problem| view::problem(&problem)));
    let path = dir.join(KRAFT_3_FILE);
    replace(&path, converted.text().as_bytes())?;
    accepts(job, &path)
}
