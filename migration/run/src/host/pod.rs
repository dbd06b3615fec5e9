//! Performs a task in a broker's container.
//!
//! An image writes the broker's settings at each start, and the new programs run without it. So the settings are saved on the volume.

use std::path::Path;

use kedge_files::names::run::{KRAFT_FILE, LAUNCH_FILE, ORIGINAL_DIR};
use kedge_plan::steps::Setup;
use rustix::process::geteuid;

use super::{
    HostError,
    files::{Access, create_dir, read_optional, replace_file},
    json,
    process::NodeProcess,
    processes, refuse,
    rolling::pod::RollingPod,
    saved_files::SavedFiles,
    saved_settings, script, service_user,
};
use crate::protocol::{Assignment, Job, Launch, PodTask, Task, TaskOutput};

pub(super) fn find_broker() -> Result<Option<NodeProcess>, HostError> {
    NodeProcess::find(&processes::all()?)
}

/// Kubernetes signals only the first process, which may be a shell that passes nothing on.
pub(super) fn forward_signal() -> Result<(), HostError> {
    let broker = find_broker()?.filter(|it| it.command_line.is_java && it.id().pid != 1);
    // By now, this may be the next pod of the same name.
    let is_original = |it: &NodeProcess| it.command_line.file.as_ref().is_some_and(|file| !file.ends_with(KRAFT_FILE));
    broker.filter(is_original).iter().try_for_each(NodeProcess::terminate)
}

pub(super) fn perform(task: PodTask) -> Result<TaskOutput, HostError> {
    let PodTask { assignment, setup, runs_original, script, facts, task } = task;
    let dir = assignment.node_dir();
    // The root file system may be read-only.
    let temporary = tempfile::tempdir_in(&dir).map_err(HostError::at(&dir))?;
    let is_check = matches!(task, Task::Check(_));
    let mut saved = SavedFiles::new(&facts, if is_check { temporary.path() } else { &dir }.join(ORIGINAL_DIR));
    let mut warnings: Vec<String> = Vec::new();
    let mut launch = if runs_original {
        saved_settings::save(original_launch()?, &facts, &mut saved, &mut warnings)?
    } else {
        read_launch(&dir)?
    };
    saved.files.iter().try_for_each(|(path, content)| replace_file(path, content, Access::Private))?;
    if runs_original && !is_check {
        write_scripts(&assignment, &launch)?;
    }
    let rolling = script.map(|script| RollingPod::find(&assignment, launch.clone(), script)).transpose()?;
    rolling.iter().for_each(|pod| launch.clone_from(&pod.launch));
    let own =
        std::env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    launch.environment = own.chain(launch.environment).collect();
    launch.environment.insert("TMPDIR".to_owned(), temporary.path().display().to_string());
    let is_staging = matches!(task, Task::Stage(_));
    let current_file = launch.properties_file.clone().filter(|_| rolling.is_some());
    let is_going_back = matches!(task, Task::Check(check) if check.is_going_back);
    let former_entries = rolling.as_ref().filter(|_| is_going_back).map(RollingPod::former_entries).transpose()?;
    let job = Job {
        current_file,
        former_entries: former_entries.unwrap_or_default(),
        ..Job::new(assignment, launch, setup, task)
    };
    let mut output = service_user::enter_environment(Box::new(job))?;
    if let Some(pod) = rolling.filter(|_| (is_check && !is_going_back) || is_staging) {
        pod.review(&facts, &mut output.service)?;
        if is_staging {
            pod.stage()?;
        }
    }
    output.warnings.extend(warnings.into_iter().chain(saved.warning()));
    Ok(output)
}

fn original_launch() -> Result<Launch, HostError> {
    let Some(broker) = find_broker()? else {
        return refuse("its container has no running broker. Wait for it, or check container in the inventory");
    };
    match broker.launch()? {
        launch if launch.uid == geteuid().as_raw() => Ok(launch),
        Launch { uid, .. } => {
            refuse(format!("its image switches to the user {uid}; set that as runAsUser in the StatefulSet"))
        }
    }
}

fn read_launch(dir: &Path) -> Result<Launch, HostError> {
    let path = dir.join(LAUNCH_FILE);
    match read_optional(&path)?.and_then(|text| serde_json::from_str(&text).ok()) {
        Some(launch) => Ok(launch),
        None => refuse(format!("{} is missing or damaged; check directory in the inventory", path.display())),
    }
}

/// The pod cannot be reached when it fails to start, so every script is written in advance.
fn write_scripts(assignment: &Assignment, launch: &Launch) -> Result<(), HostError> {
    create_dir(&assignment.files_dir())?;
    for setup in [Setup::Migration, Setup::KedgeKraft, Setup::Apache4] {
        let path = script::path(assignment, setup).expect("it is not the original setup");
        replace_file(&path, script::text(assignment, launch, setup), Access::Private)?;
    }
    replace_file(&assignment.node_dir().join(LAUNCH_FILE), json(launch).to_string(), Access::Private)
}
