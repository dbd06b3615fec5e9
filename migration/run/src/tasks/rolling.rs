//! The checks of a node before a rolling operation, and its properties file for Apache Kafka 4.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use kedge_admin::{
    kraft_properties,
    retention::{self, Retention},
};
use kedge_client::tool::{ToolError, in_file, read_properties};
use kedge_config::{DirectoryState, Properties, Verdict, judge_lines, kraft::NodeFile};
use kedge_files::names::run::APACHE_4_FILE;
use kedge_log::META_PROPERTIES;
use kedge_migration::handover::ClusterFacts;
use kedge_plan::{
    rolling::{Change, Program},
    steps::{Setup, Target},
};

use super::{apache, check, convert_for_apache_4, replace, self_contained, write_migration_file};
use crate::{
    host::{rolling::settings, script},
    protocol::{Job, TaskOutput},
};

const ACCESS_KEYS: [&str; 6] = ["allow.everyone", "authorizer.", "principal", "sasl.", "ssl.", "super.users"];
const FUTURE_LIMIT_KEY: &str = "log.message.timestamp.after.max.ms";
const METADATA_DIR_KEY: &str = "metadata.log.dir";

/// The node's settings in one file, with the overrides of its command line.
struct Merged {
    path: PathBuf,
    properties: Properties,
    file: NodeFile,
}

impl Merged {
    /// Writes it to `dir`, with these entries in place of the file's own.
    fn write(job: &Job, entries: &settings::Entries, dir: &Path) -> Result<Merged, ToolError> {
        let mut job = job.clone();
        let original = job.launch.properties_file.clone().expect("every process that is launched has one");
        job.assignment.settings.clear();
        if !entries.is_empty() {
            let content = fs::read(&original).map_err(in_file(&original))?;
            let edited = job.launch.properties_file.insert(dir.join("edited.properties"));
            replace(edited, &settings::edited(&content, entries).map_err(ToolError::new)?)?;
        }
        Merged::read(write_migration_file(&job, dir)?)
    }

    fn read(path: PathBuf) -> Result<Merged, ToolError> {
        let mut properties = read_properties(&path)?;
        properties.settle_directories(DirectoryState::under).map_err(ToolError::new)?;
        Ok(Merged { file: NodeFile::read(&properties).map_err(ToolError::new)?, path, properties })
    }

    /// Where the node keeps the metadata log.
    fn metadata_dir(&self) -> Option<PathBuf> {
        let own = self.properties.get(METADATA_DIR_KEY).map(str::trim).filter(|dir| !dir.is_empty());
        own.map(PathBuf::from).or_else(|| self.file.log_dirs.first().cloned())
    }
}

/// Changes nothing. A node that has been changed already is checked too, because it may be the one that does not start.
pub(super) fn check(job: &Job, change: &Change, output: &mut TaskOutput) -> Result<(), ToolError> {
    let dir = tempfile::tempdir()?;
    let program = job.assignment.program().expect("the procedure has one for each node");
    let entries = settings::wanted(change, &job.assignment.settings);
    // A node that does not start with the new settings must be able to get others.
    let present = match Merged::write(job, &settings::Entries::new(), dir.path()) {
        Err(_) if job.setup == Setup::Changed => None,
        present => Some(present?),
    };
    let new = Merged::write(job, &entries, dir.path())?;
    check_node_id(job, present.as_ref().unwrap_or(&new))?;
    output.retention = Some(Retention::of_file(&new.properties));
    match change {
        Change::Configure { set, unset, .. } => {
            if let Some(key) = set.union(unset).find(|key| job.launch.overrides.contains_key(*key)) {
                return Err(ToolError(format!("its command line overrides {key}, so its file has no effect on that")));
            }
            check_directories(job, present.as_ref(), &new)?;
            present.iter().try_for_each(|present| check_retention(job, present, &new))?;
            let is_of_access = |key: &&String| ACCESS_KEYS.iter().any(|part| key.contains(part));
            output.warnings.extend(set.union(unset).filter(is_of_access).map(|key| {
                format!("{key} decides who can use the node. No check shows whether the other nodes and your clients still can.")
            }));
            review_keys(set, program, &new, output)?;
        }
        // Only the driver can try the image.
        Change::Move { to: Target::Apache4 } if job.assignment.host.service.has_images() => {
            check::review_for_apache_4(&new.file, output)?;
            output.java = check::java_needs(job, &new.path)?;
        }
        Change::Move { to: Target::Apache4 } => {
            check::review_for_apache_4(&new.file, output)?;
            apache::check_kafka_4_for(job, &new.path, output)?;
        }
        Change::Move { to: Target::Kedge } => {
            check::check_options(job, false, output)?;
            check::review_for_kedge(job, &new.properties, &new.file, output)?;
            if job.assignment.node.is_broker() && new.properties.get(FUTURE_LIMIT_KEY).is_none() {
                output.warnings.push(format!(
                    "Apache Kafka 4 rejects records whose timestamp is more than an hour ahead, and Kedge does not. To keep that, \
                     set {FUTURE_LIMIT_KEY}=3600000."
                ));
            }
        }
        Change::Restart { .. } | Change::Upgrade | Change::Move { to: Target::Apache3 } => {}
    }
    let runs_kedge = program.is_kedge() || *change == Change::Move { to: Target::Kedge };
    if runs_kedge { check::check_with_kedge(job, &new.path) } else { Ok(()) }
}

/// The inventory may lead to another node's service.
fn check_node_id(job: &Job, merged: &Merged) -> Result<(), ToolError> {
    let dirs: Vec<PathBuf> = merged.file.log_dirs.iter().cloned().chain(merged.metadata_dir()).collect();
    match kraft_properties::stored_node_id(&dirs, &job.assignment.cluster_id)? {
        Some(id) if id == job.assignment.node_id => Ok(()),
        Some(id) => Err(ToolError(format!("this service is node {id}; check its entries in the inventory"))),
        None => Err(ToolError::new("the log directories in its properties file have no meta.properties")),
    }
}

fn check_retention(job: &Job, present: &Merged, next: &Merged) -> Result<(), ToolError> {
    let losses = retention::losses(&Retention::of_file(&present.properties), &Retention::of_file(&next.properties));
    match losses.is_empty() || job.assignment.accepts_loss || !job.assignment.node.is_broker() {
        true => Ok(()),
        false => Err(ToolError(format!(
            "it would delete records that it keeps now, with {}. That cannot be undone. To allow it, pass --accept-loss",
            losses.join(", and ")
        ))),
    }
}

fn check_none_is_dropped(present: &Merged, new: &Merged, is_needed: impl Fn(&Path) -> bool) -> Result<(), ToolError> {
    let new_dirs: Vec<PathBuf> = new.file.log_dirs.iter().filter_map(|dir| dir.canonicalize().ok()).collect();
    let is_dropped = |dir: &&PathBuf| is_needed(dir) && dir.canonicalize().is_ok_and(|dir| !new_dirs.contains(&dir));
    match present.file.log_dirs.iter().find(is_dropped) {
        Some(dir) => Err(ToolError(format!(
            "it would lose the replicas in {}. Move them to another log directory, and remove that one by hand",
            dir.display()
        ))),
        None => Ok(()),
    }
}

/// Compares the node's present settings with those to which `--back` returns it, in a migration too.
pub(super) fn check_way_back(job: &Job) -> Result<(), ToolError> {
    let dir = tempfile::tempdir()?;
    let present = match job.assignment.change() {
        Some(Change::Configure { .. }) => Merged::write(job, &settings::Entries::new(), dir.path()),
        Some(Change::Move { .. }) if job.assignment.leaves_apache_3() => {
            Merged::read(job.assignment.files_dir().join(APACHE_4_FILE))
        }
        Some(Change::Move { to: Target::Apache4 }) => {
            return check::check_with_kedge(job, Path::new(&job.assignment.file(APACHE_4_FILE)));
        }
        None if job.setup > Setup::Stopped && job.launch.properties_file.is_some() => {
            Merged::read(job.assignment.files_dir().join(script::file_name(job.setup.min(Setup::Migration))))
        }
        _ => return Ok(()),
    };
    // No node starts with a file that cannot be read, and the way back has to work then.
    let Ok(present) = present else { return Ok(()) };
    let former = Merged::write(job, &job.former_entries, dir.path())?;
    check_retention(job, &present, &former)?;
    // A log directory that was added may have replicas by now.
    let is_replica = |entry: &fs::DirEntry| entry.path().is_dir() && entry.file_name() != "lost+found";
    // A directory that cannot be read may have some.
    let has_replicas =
        |dir: &Path| dir.read_dir().map_or(true, |mut entries| entries.any(|it| it.as_ref().map_or(true, is_replica)));
    check_none_is_dropped(&present, &former, has_replicas)
}

/// A node without one of its directories would start empty, and a roll would do that to every replica.
fn check_directories(job: &Job, present: Option<&Merged>, new: &Merged) -> Result<(), ToolError> {
    let is_used = |dir: &Path| dir.join(META_PROPERTIES).exists();
    // An empty one is refused too, because new replicas go there first.
    present.iter().try_for_each(|present| check_none_is_dropped(present, new, is_used))?;
    let real_metadata_dir = |merged: &Merged| merged.metadata_dir().and_then(|dir| dir.canonicalize().ok());
    let has_metadata_log = new.file.is_kraft || job.assignment.node.voter_address.is_some();
    if present.is_some_and(|present| has_metadata_log && real_metadata_dir(present) != real_metadata_dir(new)) {
        return Err(ToolError(format!(
            "it would lose its metadata log, which is in {METADATA_DIR_KEY}, or else in the first log directory"
        )));
    }
    match new.file.log_dirs.iter().find(|dir| new.file.is_kraft && !is_used(dir) && job.assignment.node.is_broker()) {
        Some(dir) => Err(ToolError(format!("{} is not formatted; see kedge storage format", dir.display()))),
        None => Ok(()),
    }
}

/// Warns of keys that will have no effect. Kedge checks its own settings, but Apache Kafka has no command for that.
fn review_keys(
    keys: &BTreeSet<String>,
    program: &Program,
    new: &Merged,
    output: &mut TaskOutput,
) -> Result<(), ToolError> {
    for line in judge_lines(&new.properties, &[]).into_iter().filter(|line| keys.contains(&line.key)) {
        match line.verdict {
            Verdict::Unknown(_) | Verdict::NotUsed { .. } => {}
            Verdict::NoEffect(_) | Verdict::NotYet(_) if program.is_kedge() => {}
            _ => continue,
        }
        output.warnings.push(format!("{} is {}", line.key, line.verdict));
    }
    let rejected = new.file.review(&kraft_properties::own_jaas_sections()).rejected_values;
    let is_new = |value: &&String| value.split(' ').next().is_some_and(|key| keys.contains(key));
    match rejected.iter().find(is_new).filter(|_| !program.is_kedge()) {
        Some(value) => Err(ToolError(format!("Apache Kafka would reject the value of {value}"))),
        None => Ok(()),
    }
}

/// Checks the node once more, because its stop may be hours after the preview. `cluster` is for the move to Apache Kafka 4,
/// while Kedge leads the quorum. After that, the node keeps the file that was written before.
pub(super) fn stage(job: &Job, cluster: Option<&ClusterFacts>, output: &mut TaskOutput) -> Result<(), ToolError> {
    let change = job.assignment.change().expect("only a rolling operation has this task");
    let path = job.assignment.files_dir().join(APACHE_4_FILE);
    match (change, cluster) {
        (Change::Move { to: Target::Apache4 }, Some(cluster)) => {
            let dir = tempfile::tempdir()?;
            let merged = Merged::write(job, &settings::Entries::new(), dir.path())?;
            check_node_id(job, &merged)?;
            output.retention = Some(Retention::of_file(&merged.properties));
            let converted = Properties::parse(&convert_for_apache_4(&merged.path, cluster, output)?);
            replace(&path, self_contained::text_of(&converted.map_err(ToolError::new)?, true)?.as_bytes())
        }
        (Change::Move { to: Target::Apache4 }, None) => read_properties(&path).map(drop),
        _ => check(job, change, output),
    }
}
