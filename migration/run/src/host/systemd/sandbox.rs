//! Runs the checks of a host in a transient unit that has the restrictions of the node's own.

use std::{
    fs::{self, Permissions},
    os::unix::fs::{PermissionsExt as _, chown},
    path::Path,
    process::Command,
    time::Duration,
};

use kedge_report::view::quoted;

use super::{
    Systemd,
    unit::{Unit, systemctl},
    unit_file::Setting,
};
use crate::{
    child,
    host::{
        HostError,
        files::{Access, read_optional, replace_file},
        json, refuse, service_user,
    },
    protocol::{Job, Request, Response, TaskOutput, parse_response},
};

/// The beginnings of the keys that restrict a service, or make exceptions. None of them has an effect that outlasts it.
const KEYS: [&str; 28] = [
    "AmbientCapabilities",
    "AppArmorProfile",
    "BindPaths",
    "BindReadOnlyPaths",
    "CacheDirectory",
    "CapabilityBoundingSet",
    "ExecPaths",
    "IPAddress",
    "Inaccessible",
    "LockPersonality",
    "LogsDirectory",
    "MemoryDenyWriteExecute",
    "NetworkNamespacePath",
    "NoExecPaths",
    "NoNewPrivileges",
    "PrivateDevices",
    "PrivateTmp",
    "PrivateUsers",
    "ProcSubset",
    "Protect",
    "ReadOnly",
    "ReadWrite",
    "Restrict",
    "SELinuxContext",
    "SocketBind",
    "StateDirectory",
    "SystemCall",
    "TemporaryFileSystem",
];

pub(super) fn settings(all: &[Setting]) -> impl Iterator<Item = &Setting> {
    all.iter().filter(|setting| KEYS.iter().any(|start| setting.key.starts_with(start)))
}

/// Whether the unit may be unable to write outside the paths that it names.
pub(super) fn has_read_only_paths(all: &[Setting]) -> bool {
    all.iter().any(|it| ["ProtectSystem", "ProtectHome", "ReadOnly"].iter().any(|start| it.key.starts_with(start)))
}

impl Systemd {
    /// Performs a check. A unit without restrictions needs no transient one.
    pub(in crate::host) fn perform_check(&self, mut job: Job) -> Result<TaskOutput, HostError> {
        let mut properties: Vec<String> = Vec::new();
        for Setting { key, value } in settings(&Unit::read(&self.unit)?.settings()?) {
            // Only systemd knows what a specifier stands for.
            match value.contains('%') {
                true => {
                    properties.extend(systemctl(&["show", "--property", key, &self.unit])?.lines().map(str::to_owned))
                }
                false => properties.push(format!("{key}={value}")),
            }
        }
        if properties.is_empty() {
            return service_user::perform(job);
        }
        let run = Path::new("/run");
        let dir = tempfile::Builder::new().prefix("kedge-check-").tempdir_in(run).map_err(HostError::at(run))?;
        let own_tmp = job.launch.environment.insert("TMPDIR".to_owned(), dir.path().join("tmp").display().to_string());
        let reason = match run_in_transient_unit(&job, &properties, dir.path())? {
            Trial::Answered(response) => {
                return response
                    .or_else(|reason| refuse(format!("inside the restrictions of {}: {reason}", self.unit)));
            }
            Trial::Failed(reason) => {
                return refuse(format!(
                    "Kedge cannot run inside the restrictions of {}: {reason}\nMove the inventory's paths to where the unit \
                     can use them, or allow them in the unit",
                    self.unit
                ));
            }
            Trial::Unsupported(reason) => reason,
        };
        job.launch.environment.remove("TMPDIR");
        job.launch.environment.extend(own_tmp.map(|value| ("TMPDIR".to_owned(), value)));
        let mut output = service_user::perform(job)?;
        output.warnings.push(format!("The checks ran without the restrictions of {}: {reason}", self.unit));
        Ok(output)
    }
}

enum Trial {
    Answered(Box<Response<TaskOutput>>),
    Failed(String),
    /// This version of systemd cannot give a transient unit these settings.
    Unsupported(String),
}

/// The request and the response are files, because `systemd-run --pipe` needs D-Bus. The user cannot replace them with links, because
/// their directory belongs to root.
fn run_in_transient_unit(job: &Job, properties: &[String], dir: &Path) -> Result<Trial, HostError> {
    let (launch, tmp) = (&job.launch, dir.join("tmp"));
    let request = json(Request::EnterEnvironment(Box::new(job.clone()))).to_string();
    replace_file(&dir.join("request"), request, Access::User(launch.uid))?;
    replace_file(&dir.join("response"), "", Access::User(launch.uid))?;
    fs::create_dir(&tmp)
        .and_then(|()| fs::set_permissions(&tmp, Permissions::from_mode(0o700)))
        .and_then(|()| chown(&tmp, Some(launch.uid), Some(launch.gid)))
        .and_then(|()| fs::set_permissions(dir, Permissions::from_mode(0o711)))
        .map_err(HostError::at(dir))?;
    let groups: Vec<String> = launch.groups.iter().map(u32::to_string).collect();
    let own = [
        format!("User={}", launch.uid),
        format!("Group={}", launch.gid),
        format!("SupplementaryGroups={}", groups.join(" ")),
        format!("WorkingDirectory={}", dir.display()),
        format!("ReadWritePaths={}", dir.display()),
    ];
    let mut command = Command::new("systemd-run");
    command.args(["--quiet", "--collect", "--service-type=oneshot"]);
    command.args(properties.iter().chain(&own).map(|property| format!("--property={property}")));
    let kedge = quoted(&job.assignment.host.kedge.to_string_lossy());
    command.args(["/bin/sh", "-c", &format!("exec {kedge} migrate host <request >response 2>&1")]);
    let output = child::run(command.env("LC_ALL", "C"), Vec::new(), Duration::MAX)?;
    let text = read_optional(&dir.join("response"))?.unwrap_or_default();
    Ok(match text.lines().find_map(parse_response) {
        Some(response) => Trial::Answered(Box::new(response)),
        None if !text.is_empty() => Trial::Failed(text.trim().to_owned()),
        None if output.stderr.contains("Job ") => Trial::Failed(output.text()),
        None => Trial::Unsupported(output.text()),
    })
}
