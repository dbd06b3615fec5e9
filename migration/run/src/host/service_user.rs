//! Performs tasks with the user, the groups and the environment of a node's service.

use std::{process::Command, time::Duration};

use kedge_plan::{routes::Route, steps::Setup};
use rustix::process::geteuid;

use super::{HostError, json, refuse, script, service::CALL_TIMEOUT};
use crate::{
    child,
    protocol::{Assignment, Job, Launch, Request, TaskOutput, parse_response},
};

const DEFAULT_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const CONTROLLER_OPEN_FILES: u64 = 100_000;

/// How a separate controller will run.
pub(super) fn new_controller(assignment: &Assignment) -> Result<Launch, HostError> {
    let user = &assignment.host.controller_user;
    let unknown = || HostError::Refused(format!("there is no user {user}; check controller.user in the inventory"));
    let ids = |option: &str| -> Result<Vec<u32>, HostError> {
        let output = child::stdout(Command::new("id").args([option, user]), CALL_TIMEOUT).map_err(|_| unknown())?;
        output.split_whitespace().map(|id| id.parse().map_err(|_| unknown())).collect()
    };
    let variables = [("PATH", DEFAULT_PATH), ("KAFKA_OPTS", &assignment.host.controller_kafka_opts)];
    Ok(Launch {
        uid: ids("-u")?.pop().ok_or_else(unknown)?,
        gid: ids("-g")?.pop().ok_or_else(unknown)?,
        groups: ids("-G")?,
        open_files_max: CONTROLLER_OPEN_FILES,
        working_dir: "/".into(),
        environment: variables.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
        properties_file: (assignment.route == Route::Offline).then(|| assignment.node.broker_file.clone().into()),
        ..Launch::default()
    })
}

pub(super) fn perform(job: Job) -> Result<TaskOutput, HostError> {
    let Launch { uid, gid, groups, .. } = &job.launch;
    if geteuid().as_raw() == *uid {
        return enter_environment(Box::new(job));
    }
    if !geteuid().is_root() {
        return refuse(format!(
            "its service runs as the user {uid}; log in as that user, or set sudo=true in the inventory"
        ));
    }
    let groups: Vec<String> = groups.iter().chain([gid]).map(u32::to_string).collect();
    let mut command = Command::new("setpriv");
    command.args([format!("--reuid={uid}"), format!("--regid={gid}"), format!("--groups={}", groups.join(","))]);
    command.arg(&job.assignment.host.kedge).env_clear().env("PATH", DEFAULT_PATH);
    call(command, &Request::EnterEnvironment(Box::new(job)))
}

pub(super) fn enter_environment(job: Box<Job>) -> Result<TaskOutput, HostError> {
    let dir = &job.launch.working_dir;
    std::env::set_current_dir(dir).map_err(HostError::at(dir))?;
    let mut command = Command::new(&job.assignment.host.kedge);
    command.env_clear().envs(script::environment(&job.assignment, &job.launch, Setup::Migration));
    call(command, &Request::Perform(job))
}

/// There is no timeout, because the lock has to last as long as the task.
fn call(mut command: Command, request: &Request) -> Result<TaskOutput, HostError> {
    let output = child::run(command.args(["migrate", "host"]), json(request).to_string().into_bytes(), Duration::MAX)?;
    match output.stdout.lines().find_map(parse_response) {
        Some(response) => response.map_err(HostError::Refused),
        None => refuse(format!("the service's user cannot run Kedge: {}", output.stderr.trim())),
    }
}
