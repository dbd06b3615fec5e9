//! The checks of a host before a run. They write only to a temporary directory.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use kedge_admin::{kraft_properties, places::ZOOKEEPER_TIMEOUT, retention::Retention};
use kedge_client::tool::{ToolError, block_on, in_file, jvm_options, read_properties};
use kedge_config::{
    DirectoryState, Properties, client_keys, host_and_port, java_agents::JOLOKIA_POLICY_VARIABLE, jvm_monitoring,
    kraft::NodeFile,
};
use kedge_files::names::run::{KRAFT_3_FILE, KRAFT_FILE, MIGRATION_FILE};
use kedge_inspect::{converted_file, tree};
use kedge_log::{OsFileSystem, check_reserve};
use kedge_migration::node_api::ProblemView;
use kedge_net::listener::{self, SocketOptions};
use kedge_plan::{
    rolling::Change,
    routes::Route,
    steps::{Setup, Target},
};

use super::{apache, apache_3, report_problems, rolling, upgrade, write_migration_file};
use crate::{
    child,
    host::{files, jvm_options, script},
    protocol::{Check, JavaNeeds, Job, TaskOutput},
};

const RESERVE_KEY: &str = "kedge.log.dir.reserve.bytes";

pub(super) fn check(
    job: &Job,
    Check { is_prepared, is_going_back }: Check,
    output: &mut TaskOutput,
) -> Result<(), ToolError> {
    let assignment = &job.assignment;
    if is_going_back {
        return check_way_back(job);
    }
    if let Some(anchor) = job.anchor.as_ref().filter(|anchor| files::anchor(&anchor.path).as_ref() != Some(anchor)) {
        return Err(ToolError(format!(
            "its service cannot enter {}; change directory in the inventory",
            anchor.path.display()
        )));
    }
    if let Some(change) = assignment.change() {
        return rolling::check(job, change, output);
    }
    check_jvm(job, output)?;
    let temporary = tempfile::tempdir()?;
    let is_untouched = job.setup == Setup::Original;
    let has_no_file = is_untouched || matches!(job.setup, Setup::Upgraded | Setup::NewProtocol);
    let write =
        || write_migration_file(&upgrade::based_on(job, Setup::NewProtocol, temporary.path())?, temporary.path());
    let file = has_no_file.then(write).transpose()?;
    if let Some(file) = &file {
        check_file(job, file, output)?;
    }
    if !is_prepared && (is_untouched || assignment.route == Some(Route::Combined)) {
        check_voter_port(job)?;
    }
    let next_file = file.clone().unwrap_or_else(|| latest_file(&assignment.files_dir()));
    for &setup in assignment.setups.iter().filter(|setup| **setup > job.setup.max(Setup::Stopped)) {
        match (script::apache_home(assignment, setup), &file) {
            // Only the driver can try the image.
            (Some(_), _) if assignment.host.service.has_images() => {}
            (Some(_), _) if setup == Setup::NewProtocol => upgrade::check(job, temporary.path(), output)?,
            (Some(_), _) if setup <= Setup::Migration && assignment.setups.contains(&Setup::NewProtocol) => {}
            (Some(_), _) if setup == Setup::Apache3 => {}
            (Some(_), _) if setup == Setup::Migration && assignment.route == Some(Route::Apache) => {
                apache_3::check(job, &next_file, output)?;
            }
            (Some(_), _) if setup == Setup::Migration => apache::check_present_installation(job)?,
            (Some(_), _) => apache::check_kafka_4_for(job, &next_file, output)?,
            (None, Some(file)) => check_with_kedge(job, file)?,
            (None, None) => {}
        }
    }
    // The inventory may name another image in any run, and every new pod gets it.
    if assignment.host.service.has_images() && assignment.setups.contains(&Setup::Apache4) {
        output.java = java_needs(job, &next_file)?;
    }
    Ok(())
}

fn check_way_back(job: &Job) -> Result<(), ToolError> {
    let assignment = &job.assignment;
    if job.setup > Setup::NewProtocol && assignment.setups.contains(&Setup::NewProtocol) {
        return rolling::check_way_back(&upgrade::based_on(job, Setup::NewProtocol, &assignment.files_dir())?);
    }
    // After a move from Kedge to Apache Kafka 4, the node keeps its new file.
    if assignment.change() != Some(&Change::Move { to: Target::Apache4 }) || assignment.leaves_apache_3() {
        check_original(job)?;
        upgrade::check_old_installation(job)?;
    }
    rolling::check_way_back(job)
}

/// What a node with this properties file needs from the image of Apache Kafka 4.
pub(super) fn java_needs(job: &Job, file: &Path) -> Result<JavaNeeds, ToolError> {
    Ok(JavaNeeds { options: apache::tuning_options(job), classes: plugin_classes(file)? })
}

/// Names what the new programs do not get of the original JVM's options. `has_jvm` says whether one of them is Apache Kafka.
pub(super) fn check_options(job: &Job, has_jvm: bool, output: &mut TaskOutput) -> Result<(), ToolError> {
    let launch = &job.launch;
    if let Some(option) = launch.dropped_options.iter().find(|it| jvm_options::names_file_of_options(it)) {
        return Err(ToolError(format!(
            "its JVM reads options from a file ({option}). Move them to KAFKA_HEAP_OPTS and KAFKA_OPTS, and restart the broker"
        )));
    }
    let agents = jvm_options::only_for_kedge(&launch.environment);
    let dropped: Vec<&str> = launch.dropped_options.iter().map(String::as_str).chain(agents).collect();
    let dropped: Vec<&str> = dropped.into_iter().filter(|option| has_jvm || is_property(option)).collect();
    if !dropped.is_empty() {
        output.warnings.push(format!(
            "These JVM options are not passed on: {}. To keep one that Java 17 accepts, move it to KAFKA_OPTS, and restart the broker.",
            dropped.join(" ")
        ));
    }
    Ok(())
}

/// Names what the new programs do not get of the original JVM's options and log levels.
fn check_jvm(job: &Job, output: &mut TaskOutput) -> Result<(), ToolError> {
    let Job { assignment, launch, .. } = job;
    let mut coming = assignment.setups.iter().filter(|setup| **setup > job.setup.max(Setup::Stopped));
    let has_jvm = coming.any(|setup| !script::runs_kedge(assignment, *setup));
    check_options(job, has_jvm, output)?;
    if let Some(problem) = &launch.log4j_problem {
        output.warnings.push(format!("The log levels are not carried over, because {problem}."));
    }
    let has_base = script::log4j2_file(&assignment.host).is_some();
    if !launch.log_levels.is_empty() && assignment.setups.contains(&Setup::Apache4) && !has_base {
        output.warnings.push(
            "Apache Kafka 4 does not get the log levels, because this host has no config/log4j2.yaml for it."
                .to_owned(),
        );
    } else if !launch.log_levels.is_empty() {
        output.service.notes.push("The levels of its Log4j file are carried over, but not its appenders.".to_owned());
    }
    let heap =
        launch.environment.get("KAFKA_HEAP_OPTS").filter(|_| has_jvm).into_iter().flat_map(|it| it.split_whitespace());
    let heap: Vec<&str> = heap.filter(|option| option.starts_with("-Xm")).collect();
    output.service.notes.extend((!heap.is_empty()).then(|| format!("Apache Kafka keeps the heap {}.", heap.join(" "))));
    Ok(())
}

/// Whether Kedge would read this dropped option.
fn is_property(option: &str) -> bool {
    option.starts_with("-D") && !option.starts_with("-Dcom.sun.management")
}

/// Apache Kafka writes until a disk is full, and Kedge stops before that.
fn check_free_space(properties: &Properties, file: &NodeFile) -> Result<(), ToolError> {
    let reserve_bytes = properties.get(RESERVE_KEY).and_then(|value| value.trim().parse().ok());
    file.log_dirs.iter().try_for_each(|dir| check_reserve(&OsFileSystem, dir, reserve_bytes).map_err(ToolError::new))
}

/// The file that Apache Kafka 4 starts with, or else the one that will be converted for it.
fn latest_file(dir: &Path) -> PathBuf {
    let converted = [KRAFT_FILE, KRAFT_3_FILE].into_iter().map(|name| dir.join(name)).find(|path| path.exists());
    converted.unwrap_or_else(|| dir.join(MIGRATION_FILE))
}

fn plugin_classes(path: &Path) -> Result<Vec<String>, ToolError> {
    let file = NodeFile::read(&read_properties(path)?).map_err(in_file(path))?;
    let review = file.review(&kraft_properties::own_jaas_sections());
    Ok(review.plugin_classes.into_iter().filter_map(|class| class.name).collect())
}

fn check_original(job: &Job) -> Result<(), ToolError> {
    if let Some(dir) = job.launch.libraries_dir.as_ref().filter(|dir| !script::has_broker_jar(dir)) {
        return Err(ToolError(format!(
            "its original Apache Kafka is no longer in {}; install it there again",
            dir.display()
        )));
    }
    job.launch.properties_file.iter().try_for_each(|original| read_properties(original).map(drop))
}

pub(super) fn review_for_apache_4(file: &NodeFile, output: &mut TaskOutput) -> Result<(), ToolError> {
    let problems = converted_file::problems(file.review(&kraft_properties::own_jaas_sections()));
    report_problems(&problems.iter().map(ProblemView::from).collect::<Vec<_>>(), output)
}

/// For a node that runs Apache Kafka now.
pub(super) fn review_for_kedge(
    job: &Job,
    properties: &Properties,
    file: &NodeFile,
    output: &mut TaskOutput,
) -> Result<(), ToolError> {
    check_free_space(properties, file)?;
    let of_process = jvm_monitoring::in_environment(|name| job.launch.environment.get(name).cloned());
    let of_file = jvm_monitoring::in_settings(|key| properties.get(key));
    output.warnings.extend(of_process.union(&of_file).map(ToString::to_string));
    if let Some(entry) = job.launch.environment.get(JOLOKIA_POLICY_VARIABLE) {
        output.warnings.push(format!(
            "Kedge will not serve Jolokia's port, because the class path entry {entry} has an access policy or cannot be \
             read. To keep the port, replace the policy with the agent's host or password, and restart the broker."
        ));
    }
    Ok(())
}

fn check_file(job: &Job, path: &Path, output: &mut TaskOutput) -> Result<(), ToolError> {
    let assignment = &job.assignment;
    let mut properties = read_properties(path)?;
    properties.settle_directories(DirectoryState::under).map_err(ToolError::new)?;
    let file = NodeFile::read(&properties).map_err(ToolError::new)?;
    output.retention = Some(Retention::of_file(&properties));
    if assignment.node.is_broker() {
        match kraft_properties::stored_node_id(&file.log_dirs, &assignment.cluster_id)? {
            Some(id) if id == assignment.node_id => {}
            Some(id) => {
                return Err(ToolError(format!("this service is broker {id}; check its entries in the inventory")));
            }
            None => return Err(ToolError::new("the log directories in its properties file have no meta.properties")),
        }
    }
    if assignment.setups.contains(&Setup::Apache4) {
        review_for_apache_4(&file, output)?;
    }
    let becomes_kedge = assignment.setups.iter().any(|setup| script::runs_kedge(assignment, *setup));
    if becomes_kedge && assignment.node.apache_release.is_some() {
        review_for_kedge(job, &properties, &file, output)?;
    }
    // A broker that ran Kedge from the start is still untouched when ZooKeeper has been retired.
    if assignment.node.is_broker() && assignment.node.apache_release.is_none() {
        return Ok(());
    }
    // Before Kafka 2.4, only ZooKeeper says to which cluster a broker belongs.
    let keys = client_keys(properties.iter()).map_err(ToolError::new)?;
    let connect = keys.get("zookeeper.connect").ok_or_else(|| ToolError::new("its file has no zookeeper.connect"))?;
    let ensemble = tree::ensemble(connect.trim(), &keys, &jvm_options()).map_err(ToolError::new)?;
    let summary = block_on(async { tree::read_brokers(&ensemble, ZOOKEEPER_TIMEOUT).await.map_err(ToolError::new) })?;
    match summary.cluster_id.as_ref() == Some(&assignment.cluster_id) {
        true => Ok(()),
        false => {
            Err(ToolError(format!("its ZooKeeper, {connect}, has another cluster; check its entries in the inventory")))
        }
    }
}

fn check_voter_port(job: &Job) -> Result<(), ToolError> {
    let node = &job.assignment.node;
    let Some(address) = &node.voter_address else { return Ok(()) };
    // A broker may advertise an address that is not that of its own interface.
    let bound = match host_and_port(address).into_iter().find(|_| node.is_broker()) {
        Some((_, port)) => format!("0.0.0.0:{port}"),
        None => address.clone(),
    };
    try_to_listen(&bound).map_err(|error| ToolError(format!("its controller listener cannot use {address}: {error}")))
}

pub(crate) fn try_to_listen(address: &str) -> Result<(), ToolError> {
    let options = SocketOptions { send_buffer_bytes: None, receive_buffer_bytes: None, backlog: 1 };
    block_on(async { listener::bind(address, options).await.map(drop).map_err(ToolError::new) })
}

pub(super) fn check_with_kedge(job: &Job, file: &Path) -> Result<(), ToolError> {
    let mut command = Command::new(&job.assignment.host.kedge);
    let output = child::run(command.args(["server", "--check-config"]).arg(file), Vec::new(), ZOOKEEPER_TIMEOUT)
        .map_err(ToolError::new)?;
    let reason = output.stderr.replace(&format!("{}: ", file.display()), "");
    if output.code == Some(0) {
        Ok(())
    } else {
        Err(ToolError(format!("Kedge would not start with its settings: {}", reason.trim())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restarted_broker_has_the_plugin_classes_of_its_latest_file() {
        let dir = tempfile::tempdir().unwrap();
        let kraft = "process.roles=broker\nnode.id=1\ncontroller.quorum.voters=2@c:1\ncontroller.listener.names=C";
        for (name, mode, class) in
            [(MIGRATION_FILE, "zookeeper.connect=zk:2181", "a.First"), (KRAFT_FILE, kraft, "a.Second")]
        {
            std::fs::write(dir.path().join(name), format!("{mode}\nmetric.reporters={class}")).unwrap();
            assert_eq!(plugin_classes(&latest_file(dir.path())).unwrap(), [class]);
        }
    }
}
