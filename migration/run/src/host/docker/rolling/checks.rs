//! The checks of a container before a rolling operation stops it, and its other tasks.
//!
//! A node whose properties file is in its directory has the tasks of any host. Any other node has its settings from
//! variables or from a file that only its container sees. It can be restarted and upgraded, and Kedge itself checks it.

use std::path::{Path, PathBuf};

use kedge_admin::retention::decides_retention;
use kedge_files::names::run::COMPOSE_FILE;
use kedge_plan::{rolling::Change, steps::Setup};
use kedge_report::view::quoted;
use serde_json::Value;

use super::{RollingContainer, binary_of, image_config};
use crate::{
    host::{
        HostError,
        docker::{
            compose,
            engine::{self, docker},
            is_running, pids_of, review,
            spec::{self, items, text},
            tasks::Tasks,
        },
        files::read_optional,
        process::NodeProcess,
        refuse,
        rolling::{override_arguments, settings},
        script,
    },
    protocol::{Job, Launch, Task, TaskOutput, Volume},
};

const DIRECTORY_KEYS: [&str; 3] = ["log.dir", "log.dirs", "metadata.log.dir"];
/// A new container need not have what a program has written there.
const SCRATCH_DIRS: [&str; 5] = ["/dev", "/run", "/tmp", "/var/log", "/var/tmp"];
const LISTED_FILES_MAX: usize = 5;

pub(super) fn perform(driver: &RollingContainer, job: &Job) -> Result<TaskOutput, HostError> {
    let is_going_back = matches!(job.task, Task::Check(check) if check.is_going_back);
    let may_delete =
        settings::has_log_dirs(&job.former_entries) || job.former_entries.keys().any(|key| decides_retention(key));
    if is_going_back && !may_delete {
        return Ok(TaskOutput::default());
    }
    let (container, has_file) = (driver.description()?, job.launch.properties_file.is_some());
    if !has_file {
        check_needs_no_file(driver, job)?;
    }
    let is_check = matches!(job.task, Task::Check(_) | Task::Stage(_)) && !is_going_back;
    let present = engine::container(&driver.name)?.unwrap_or_default();
    let process = NodeProcess::find(&pids_of(&present)?)?.filter(|_| is_check && job.setup == Setup::Original);
    if let Some(process) = &process {
        review::check_container(&driver.name, &present, &pids_of(&present)?)?;
        check_process(driver, &present, process)?;
    }
    check_new_directories(job, &container)?;
    let image_variables = &image_config(&container)?["Env"];
    let mut output = TaskOutput::default();
    match process.filter(|it| !it.command_line.is_java) {
        // Kedge's image does not have the libraries of Apache Kafka.
        _ if is_going_back => {
            let job = Job { launch: Launch { libraries_dir: None, ..job.launch.clone() }, ..job.clone() };
            tasks(driver, &job, &container, image_variables)?.perform()?;
        }
        _ if has_file => output = tasks(driver, job, &container, image_variables)?.perform()?,
        Some(process) if driver.changes_image() => {
            check_in_new_image(tasks(driver, job, &container, image_variables)?, &process)?
        }
        Some(process) => check_in_place(&driver.name, &process, &job.launch)?,
        None => {}
    }
    if driver.changes_image() && matches!(job.task, Task::Check(_)) {
        output.warnings.extend(compose_warning(driver, &container)?);
        let note = "The container is replaced. Its name, host name, volumes, networks and ports stay.";
        output.service.notes.push(note.to_owned());
    }
    Ok(output)
}

fn tasks<'a>(
    driver: &'a RollingContainer,
    job: &'a Job,
    container: &'a Value,
    image_variables: &'a Value,
) -> Result<Tasks<'a>, HostError> {
    let (kedge_image, kafka_4_image) = (driver.kedge_image()?, driver.kafka_4_image.as_deref());
    Ok(Tasks { job, container, image_variables, dir: None, kedge_image, kafka_4_image })
}

fn check_needs_no_file(driver: &RollingContainer, job: &Job) -> Result<(), HostError> {
    let remedy = match job.assignment.change() {
        Some(Change::Configure { .. }) => {
            "Change a mounted file, and run kedge rolling restart. For variables, create the containers again, one at a \
             time, after kedge safe-to-restart"
        }
        Some(Change::Move { .. }) => "Follow docs/apache-4.md",
        _ => return Ok(()),
    };
    refuse(format!("{} does not run with a properties file that kedge migrate run has written. {remedy}", driver.name))
}

fn check_process(driver: &RollingContainer, container: &Value, process: &NodeProcess) -> Result<(), HostError> {
    let (name, facts) = (&driver.name, spec::facts(container));
    if !process.is_node_of(&driver.assignment) {
        return refuse(format!("{name} is not this node of this cluster; check its entries in the inventory"));
    }
    // The writable layer outlasts a restart, and a tmpfs does not.
    let is_lost = |dir: &PathBuf| {
        let is_mounted = dir.ancestors().any(|it| facts.mounts.contains_key(it)) || dir.starts_with("/dev");
        facts.volume_of(dir) != Volume::Persistent && (is_mounted || driver.changes_image())
    };
    if let Some(dir) = process.log_dirs().find(is_lost) {
        return refuse(format!("its log directory {} is not on a volume, and would be lost", dir.display()));
    }
    let links = items(&container["HostConfig"]["Links"]).iter().map(text);
    for link in links.filter(|link| !(driver.drops_zookeeper() && spec::is_of_zookeeper(link))) {
        let other = link.split(':').next().unwrap_or_default().trim_start_matches('/');
        if !engine::container(other)?.is_some_and(|it| is_running(&it)) {
            return refuse(format!("{name} would not start again without its link to {other}. Start that container"));
        }
    }
    if !driver.changes_image() {
        return Ok(());
    }
    let root = format!("/proc/{}/root", process.id().pid);
    let is_file = |path: &&str| Path::new(&format!("{root}{path}")).symlink_metadata().is_ok_and(|it| !it.is_dir());
    let changes = docker(&["diff", name])?;
    let mounts: Vec<&Path> = facts.mounts.keys().map(PathBuf::as_path).collect();
    match own_paths(&changes, &mounts).filter(is_file).take(LISTED_FILES_MAX).collect::<Vec<_>>().join(", ") {
        files if files.is_empty() => Ok(()),
        files => refuse(format!(
            "the next container would lack files in the writable layer of {name}: {files}. Mount them, or delete them"
        )),
    }
}

/// What the output of `docker diff` lists as added or changed, and the node may need.
fn own_paths<'a>(changes: &'a str, mounts: &'a [&Path]) -> impl Iterator<Item = &'a str> {
    let paths = changes.lines().filter_map(|line| line.strip_prefix("A ").or(line.strip_prefix("C ")));
    paths.filter(|path| {
        let is_in = |dir: &Path| Path::new(path).starts_with(dir);
        let is_provided = mounts.iter().any(|dir| is_in(dir)) || path.ends_with("/docker-init");
        !is_provided && !SCRATCH_DIRS.iter().any(|dir| is_in(Path::new(dir))) && !path.ends_with("_history")
    })
}

fn check_new_directories(job: &Job, container: &Value) -> Result<(), HostError> {
    let values = DIRECTORY_KEYS.iter().filter_map(|key| job.assignment.settings.get(*key));
    let mut dirs = values.flat_map(|value| value.split(',')).map(str::trim).filter(|dir| !dir.is_empty());
    let facts = spec::facts(container);
    match dirs.find(|dir| facts.volume_of(Path::new(dir)) != Volume::Persistent) {
        Some(dir) => refuse(format!("{dir} is not on a volume of its container. Mount it first")),
        None => Ok(()),
    }
}

/// The command that checks the settings of this process of Kedge.
fn check_command(process: &NodeProcess) -> Result<Vec<String>, HostError> {
    let line = &process.command_line;
    let mut words = vec![binary_of(process)?, "server".to_owned(), "--check-config".to_owned()];
    words.extend(line.reads_environment.then(|| "--from-environment".to_owned()));
    words.extend(process.properties_file().map(|file| file.display().to_string()));
    Ok(words.into_iter().chain(override_arguments(&line.overrides)).collect())
}

/// The script goes to standard input, because the variables may be secrets.
fn check_in_place(name: &str, process: &NodeProcess, launch: &Launch) -> Result<(), HostError> {
    let command: Vec<String> = check_command(process)?.iter().map(|word| quoted(word)).collect();
    let script = format!("{}exec {}\n", script::exports(&process.environment()?), command.join(" "));
    let user = format!("--user={}:{}", launch.uid, launch.gid);
    engine::docker_bytes(&["exec", "--interactive", &user, name, "/bin/sh"], script.into_bytes())
        .map(drop)
        .or_else(|error| refuse(format!("Kedge would not start with its settings: {error}")))
}

fn check_in_new_image(tasks: Tasks<'_>, process: &NodeProcess) -> Result<(), HostError> {
    let command = check_command(process)?;
    tasks.check_images(&command[0])?;
    let command: Vec<&str> = command.iter().map(String::as_str).collect();
    match tasks.run_in(tasks.kedge_image, &command, String::new())? {
        output if output.code == Some(0) => Ok(()),
        output => refuse(format!("Kedge would not start in kedge.image with its settings: {}", output.stderr.trim())),
    }
}

/// Also refuses an override that could not be updated.
fn compose_warning(driver: &RollingContainer, container: &Value) -> Result<Option<String>, HostError> {
    let path = driver.path(COMPOSE_FILE);
    let advice = match read_optional(&path)? {
        Some(text) if compose::with_program(&text, "", Path::new("")).is_none() => {
            return refuse(format!("{} does not describe one service. Correct it, or delete it", path.display()));
        }
        Some(_) => {
            format!("{COMPOSE_FILE} is updated. If you have copied its settings into your own file, do so again")
        }
        None if matches!(driver.assignment.change(), Some(Change::Move { .. })) => {
            "Afterwards, give the service the container's image, entrypoint and labels in your Compose file".to_owned()
        }
        None => format!("Afterwards, set the service's image to {} in your Compose file", driver.kedge_image),
    };
    Ok(compose::service(container).map(|_| format!("{advice}. Otherwise, Compose may bring the former program back.")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mount_points_and_scratch_files_do_not_count_as_a_containers_own() {
        let changes = "A /keys/a.jks\nA /keys2/b.jks\nC /etc/krb5.conf\nD /etc/motd\nA /tmp/x\nA /tmpl\nA /root/.ash_history\n\
            A /sbin/docker-init";
        let mounts = [Path::new("/keys")];
        let own: Vec<&str> = own_paths(changes, &mounts).collect();
        assert_eq!(own, ["/keys2/b.jks", "/etc/krb5.conf", "/tmpl"]);
    }
}
