//! Performs tasks, and starts processes, with the user, the groups and the environment of a node's service.

use std::{
    fs::File,
    os::{
        fd::AsRawFd as _,
        unix::fs::{MetadataExt as _, OpenOptionsExt as _},
    },
    path::Path,
    process::{Command, Stdio},
    time::Duration,
};

use kedge_files::names::run::{FILES_DIR, OUTPUT_FILE};
use kedge_plan::{routes::Route, state::ProcessId, steps::Setup};
use rustix::{
    fs::OFlags,
    process::{Gid, Resource, Rlimit, Uid, geteuid, setrlimit, setsid},
    thread::{set_thread_groups, set_thread_res_gid, set_thread_res_uid},
};
use serde::de::DeserializeOwned;

use super::{HostError, json, processes::ProcessInfo, refuse, script, service::CALL_TIMEOUT};
use crate::{
    child,
    protocol::{Assignment, Detached, Job, Launch, Request, TaskOutput, parse_response},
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
    let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
    Ok(Launch {
        uid: ids("-u")?.pop().ok_or_else(unknown)?,
        gid: ids("-g")?.pop().ok_or_else(unknown)?,
        groups: ids("-G")?,
        open_files_max: CONTROLLER_OPEN_FILES,
        working_dir: "/".into(),
        environment: variables.into_iter().chain(assignment.host.controller_java_variables.clone()).collect(),
        properties_file: (assignment.route == Some(Route::Offline)).then(|| assignment.node.broker_file.clone().into()),
        ..Launch::default()
    })
}

pub(super) fn perform(job: Job) -> Result<TaskOutput, HostError> {
    call(Command::new(&job.assignment.host.kedge), &Request::EnterEnvironment(Box::new(job)))
}

/// Does some work with the permissions of the service, on a thread that ends with it.
pub(super) fn on_thread<T: Send>(
    launch: &Launch,
    work: impl FnOnce() -> Result<T, HostError> + Send,
) -> Result<T, HostError> {
    let thread = || become_user(launch).and_then(|()| work());
    std::thread::scope(|scope| scope.spawn(thread).join()).expect("a panic aborts the process")
}

/// Gives up root's privileges for good on this thread, because Linux keeps the user for each thread. A child process
/// gets that of the calling thread.
pub(super) fn become_user(Launch { uid, gid, groups, .. }: &Launch) -> Result<(), HostError> {
    if geteuid().as_raw() == *uid {
        return Ok(());
    }
    if !geteuid().is_root() {
        return refuse(format!(
            "its service runs as the user {uid}; log in as that user, or set sudo=true in the inventory"
        ));
    }
    let groups: Vec<Gid> = groups.iter().chain([gid]).map(|id| Gid::from_raw(*id)).collect();
    let (user, group) = (Uid::from_raw(*uid), Gid::from_raw(*gid));
    set_thread_groups(&groups)
        .and_then(|()| set_thread_res_gid(group, group, group))
        .and_then(|()| set_thread_res_uid(user, user, user))
        .or_else(|error| refuse(format!("cannot change to the user {uid}: {error}")))
}

pub(super) fn enter_environment(job: Box<Job>) -> Result<TaskOutput, HostError> {
    become_user(&job.launch)?;
    let dir = &job.launch.working_dir;
    std::env::set_current_dir(dir).or_else(|error| {
        refuse(format!(
            "its user cannot enter its working directory {}: {error}. Restart the broker in another",
            dir.display()
        ))
    })?;
    let mut command = Command::new(&job.assignment.host.kedge);
    command.env_clear().envs(script::environment(&job.assignment, &job.launch, Setup::Migration));
    call(command, &Request::Perform(job))
}

/// Starts a script in a new session. It outlives this process, and the connection of the run.
pub(super) fn detach(Detached { launch, script, output }: &Detached) -> Result<Option<ProcessId>, HostError> {
    let limit = Some(launch.open_files_max);
    setsid().and_then(|_| setrlimit(Resource::Nofile, Rlimit { current: limit, maximum: limit })).or_else(|error| {
        refuse(format!("cannot start a session with {} open files: {error}", launch.open_files_max))
    })?;
    // A shell of root may have opened the original output. Root opens only that very file, whatever its path leads to by now.
    let inherited = output.as_ref().and_then(|it| {
        let file = File::options().read(true).custom_flags(OFlags::PATH.bits() as i32).open(&it.path).ok()?;
        file.metadata().ok().filter(|file| (file.dev(), file.ino()) == it.device_and_inode && file.is_file())?;
        File::options().append(true).open(format!("/proc/self/fd/{}", file.as_raw_fd())).ok()
    });
    become_user(launch)?;
    let append = |path: &Path| File::options().create(true).append(true).open(path).map_err(HostError::at(path));
    let spare = script.with_file_name(FILES_DIR).join(OUTPUT_FILE);
    let log = inherited.or_else(|| append(&output.as_ref()?.path).ok()).map_or_else(|| append(&spare), Ok)?;
    let mut command = Command::new("/bin/sh");
    command.arg(script).env_clear().stdin(Stdio::null()).stderr(log.try_clone().map_err(HostError::at(script))?);
    let pid = command.stdout(log).spawn().map_err(HostError::at(script))?.id();
    Ok(ProcessInfo::read(pid)?.map(|process| process.id))
}

/// Sends one request to `kedge`. There is no timeout, because the lock has to last as long as the task.
pub(super) fn call<T: DeserializeOwned>(mut kedge: Command, request: &Request) -> Result<T, HostError> {
    let output = child::run(kedge.args(["migrate", "host"]), json(request).to_string().into_bytes(), Duration::MAX)?;
    match output.stdout.lines().find_map(parse_response) {
        Some(response) => response.map_err(HostError::Refused),
        None => refuse(format!("the service's user cannot run Kedge: {}", output.stderr.trim())),
    }
}
