//! The tasks of `kedge migrate host`. This process has the user and the environment of the node's service.

pub(crate) mod apache;
mod apache_3;
pub(crate) mod check;
mod plugins;
mod rolling;
pub(crate) mod self_contained;
mod upgrade;

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kedge_admin::{kraft_properties, retention::Retention};
use kedge_client::tool::{ToolError, in_file, read_properties};
use kedge_config::kraft::property_line;
use kedge_files::names::run::{BUNDLE_FILE, KRAFT_3_FILE, KRAFT_FILE, MIGRATION_FILE, SECRET_FILE};
use kedge_migration::{codes, handover::ClusterFacts, node_api::ProblemView};
use kedge_plan::{commands, files::BROKER_PROVIDER, steps::Setup};
use kedge_report::view;

use crate::{
    child,
    host::files::{self, Access},
    protocol::{Job, Task, TaskOutput},
};

pub fn perform(job: &Job) -> Result<TaskOutput, ToolError> {
    let mut output = TaskOutput::default();
    perform_task(job, &mut output).map(|()| output)
}

fn perform_task(job: &Job, output: &mut TaskOutput) -> Result<(), ToolError> {
    let dir = job.assignment.files_dir();
    let bundle = dir.join(BUNDLE_FILE);
    match &job.task {
        Task::Check(options) => check::check(job, *options, output)?,
        // A file that the node already uses may have the operator's corrections.
        Task::WriteMigrationFile if job.setup >= Setup::Migration => {}
        Task::WriteKraft3File(_) if job.setup >= Setup::Apache3 => {}
        Task::WriteKraftFile(_) if job.setup >= Setup::KedgeKraft && job.setup != Setup::Apache3 => {}
        Task::WriteSelfContainedFile { .. } if job.setup == Setup::SelfContained => {}
        Task::WriteSelfContainedFile { cluster, keeps_kedge_keys } => {
            self_contained::write(job, cluster.as_deref(), *keeps_kedge_keys)?;
        }
        Task::WriteUpgradeFile => output.retention = retention_of(&upgrade::file_of(job, Setup::Upgraded, &dir)?)?,
        Task::WriteProtocolFile => output.retention = retention_of(&upgrade::file_of(job, Setup::NewProtocol, &dir)?)?,
        Task::WriteMigrationFile => {
            let based = upgrade::based_on(job, Setup::NewProtocol, &dir)?;
            output.retention = retention_of(&write_migration_file(&based, &dir)?)?;
        }
        Task::WriteKraft3File(cluster) => apache_3::write_kraft_file(job, cluster, output)?,
        Task::WriteKraftFile(cluster) => {
            let name = if job.setup == Setup::Apache3 { KRAFT_3_FILE } else { MIGRATION_FILE };
            let text = convert_for_apache_4(&dir.join(name), cluster, output)?;
            replace(&dir.join(KRAFT_FILE), text.as_bytes())?;
        }
        Task::Stage(cluster) => rolling::stage(job, cluster.as_deref(), output)?,
        Task::NameFile => {
            let file = job.current_file.as_ref().ok_or_else(|| ToolError::new("its service is not running"))?;
            output.text = file.display().to_string();
        }
        Task::Kedge(words) => {
            let result = kedge(job, words)?;
            match result.code {
                Some(0) => {}
                Some(2) => output.warnings.push(result.stdout),
                _ => return Err(has_failed(words, &result.text())),
            }
        }
        Task::Ask(words) => output.answer = Some(Box::new(kedge(job, words)?)),
        Task::Storage(words) => apache_3::run_storage(job, words)?,
        Task::CancelAdoption(words) => check_cancelled(&kedge(job, words)?).map_err(|text| has_failed(words, &text))?,
        Task::ReadBundle => output.text = STANDARD.encode(fs::read(&bundle).map_err(in_file(&bundle))?),
        Task::WriteBundle(text) => replace(&bundle, &STANDARD.decode(text).map_err(ToolError::new)?)?,
        Task::DeleteConversion => remove(&bundle).and_then(|()| remove(&dir.join(KRAFT_FILE)))?,
        Task::DeleteBundle => remove(&bundle)?,
        Task::ListFeatures => output.text = apache::feature_levels(job)?.join("\n"),
        Task::ReadVersion => output.text = apache::check_kafka_4(job)?,
    }
    Ok(())
}

fn retention_of(file: &Path) -> Result<Option<Retention>, ToolError> {
    Ok(Some(Retention::of_file(&read_properties(file)?)))
}

fn kedge(job: &Job, words: &[String]) -> Result<child::Output, ToolError> {
    child::run(Command::new(&job.assignment.host.kedge).args(words), Vec::new(), Duration::MAX).map_err(ToolError::new)
}

fn has_failed(words: &[String], text: &str) -> ToolError {
    ToolError(format!("{} has failed:\n{text}", commands::name(words)))
}

/// The command is refused if this node has nothing to cancel while others are still adopted. That is no failure here: their turn comes
/// later, and cancelling the export fails if one is left.
fn check_cancelled(result: &child::Output) -> Result<(), String> {
    match result.problems() {
        _ if result.code == Some(0) => Ok(()),
        Some(problems) if problems.iter().any(|problem| problem.is(codes::OFFLINE_ADOPTED_NODES)) => Ok(()),
        Some(problems) => Err(view::own_problems(&problems) + &result.stderr),
        None => Err(result.text()),
    }
}

/// Writes the original file, followed by the overrides of the command line and the settings of the plan.
fn write_migration_file(job: &Job, dir: &Path) -> Result<PathBuf, ToolError> {
    let Job { assignment, launch, .. } = job;
    // The plan's references have paths of the machine on which it was written, and know nothing of the overrides.
    let planned = format!("${{{BROKER_PROVIDER}:{}:", assignment.node.broker_file);
    let mut replacements: Vec<(String, String)> =
        launch.overrides.iter().map(|(key, value)| (format!("{planned}{key}}}"), value.clone())).collect();
    if let Some(original) = &launch.properties_file {
        replacements.push((planned, format!("${{{BROKER_PROVIDER}:{}:", original.display())));
    }
    if let Some((planned, text)) = &assignment.secret_file {
        let path = dir.join(SECRET_FILE);
        replace(&path, text.as_bytes())?;
        replacements.push((planned.clone(), path.display().to_string()));
    }
    let path = dir.join(MIGRATION_FILE);
    write_extended(job, &assignment.settings, &replacements, &path).map(|()| path)
}

/// Writes the job's original file to `path`, followed by its overrides and these settings, with texts in their values replaced.
fn write_extended(
    job: &Job,
    settings: &BTreeMap<String, String>,
    replacements: &[(String, String)],
    path: &Path,
) -> Result<(), ToolError> {
    let mut content = Vec::new();
    if let Some(original) = &job.launch.properties_file {
        content = fs::read(original).map_err(in_file(original))?;
        // Two line breaks end the last line, even if it has no line break or ends with a backslash.
        content.extend(b"\n\n");
    }
    content.extend(b"# Added by kedge migrate run.\n");
    for (key, value) in job.launch.overrides.iter().chain(settings) {
        let value = replacements.iter().fold(value.clone(), |value, (from, to)| value.replace(from, to));
        content.extend(property_line(key, value.trim()).bytes());
    }
    replace(path, &content)
}

fn convert_for_apache_4(from: &Path, cluster: &ClusterFacts, output: &mut TaskOutput) -> Result<String, ToolError> {
    let converted = kraft_properties::convert(from, cluster)?.converted;
    report_problems(&cluster.problems, output)?;
    report_problems(&kraft_properties::problems(&converted), output).map_err(in_file(from))?;
    Ok(converted.text())
}

fn report_problems(problems: &[ProblemView], output: &mut TaskOutput) -> Result<(), ToolError> {
    if problems.iter().any(|problem| problem.is_blocking) {
        return Err(ToolError(format!("Apache Kafka 4 cannot start:\n{}", view::problems(problems))));
    }
    output.warnings.extend(problems.iter().map(view::problem));
    Ok(())
}

fn replace(path: &Path, content: &[u8]) -> Result<(), ToolError> {
    files::replace_file(path, content, Access::Private).map_err(ToolError::new)
}

fn remove(path: &Path) -> Result<(), ToolError> {
    files::remove_file(path).map_err(ToolError::new)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_code_of_a_problem_excuses_a_refused_cancellation() {
        let refused = |code, place: &str| {
            let stdout = serde_json::json!({"problems": [ProblemView::new(code, [place.to_owned()])]}).to_string();
            check_cancelled(&child::Output { code: Some(3), stdout, stderr: String::new() })
        };
        assert_eq!(refused(codes::OFFLINE_ADOPTED_NODES, "node 2"), Ok(()));
        let dir = format!("/data/{}", codes::OFFLINE_ADOPTED_NODES);
        assert!(refused(codes::WRONG_STATE, &dir).unwrap_err().contains(&dir));
        let crashed = child::Output { code: Some(4), stdout: String::new(), stderr: dir.clone() };
        assert_eq!(check_cancelled(&crashed), Err(dir));
    }
}
