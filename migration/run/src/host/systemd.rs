//! The driver for systemd. A broker keeps its unit, and gets a drop-in. A node without a unit gets a new one.
//!
//! `review` says what a restart will change, and `sandbox` tries the checks inside the unit's restrictions. `dependencies` finds the units
//! that stop with it, and `without_zookeeper` edits it in the clean-up. `unit` and `unit_file` read it.

mod dependencies;
mod review;
mod sandbox;
mod unit;
mod unit_file;
mod without_zookeeper;

use std::{
    collections::BTreeSet,
    ffi::OsStr,
    path::{Path, PathBuf},
};

use kedge_files::names::run::{DROP_IN, FILES_DIR, REPLACED_UNIT_SUFFIX, STOP_DROP_IN, STOPPED_SCRIPT};

use self::unit::{Unit, systemctl};
use super::{
    HostError,
    files::{Access, read_optional, remove_file, replace_file, sync_parent},
    processes, references, refuse,
    service::{Driver, ServiceStatus},
};
use crate::protocol::{Launch, ServiceView};

const UNITS: &str = "/etc/systemd/system";
const RUNTIME_UNITS: &str = "/run/systemd/system";
const HEADER: &str = "# Written by kedge migrate run.\n";
/// Apache Kafka's stop script signals every broker on the host, and cannot find Kedge. A JVM exits with 143 after SIGTERM.
const STOP_SETTINGS: &str = "ExecStop=\nKillMode=control-group\nKillSignal=SIGTERM\nSuccessExitStatus=143\n";
const EXEC_START: &str = "ExecStart=/bin/sh ";

/// Whose unit it is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Owner {
    /// It exists, and starts the broker.
    Broker,
    /// The broker runs outside it, so it may not exist.
    AdoptedBroker,
    /// It must not exist, unless a run has created it.
    Controller,
}

pub(super) struct Systemd {
    unit: String,
    owner: Owner,
    /// A run writes the whole unit, and not a drop-in.
    is_new: bool,
}

/// Whether systemd manages this host, and this process may change its units.
pub(super) fn is_usable() -> bool {
    rustix::process::geteuid().is_root() && Path::new(RUNTIME_UNITS).is_dir()
}

/// The processes of a unit, if it exists.
pub(super) fn pids_of(name: &str) -> Result<Vec<u32>, HostError> {
    processes::in_control_group(Unit::read(name)?.get("ControlGroup"))
}

/// The script that a unit or a drop-in starts, if a run has written it.
fn script_in(file: &Path) -> Result<Option<PathBuf>, HostError> {
    let text = read_optional(file)?.filter(|text| text.contains(HEADER)).unwrap_or_default();
    Ok(text.lines().find_map(|line| line.strip_prefix(EXEC_START)).map(|path| path.trim_matches('"').into()))
}

impl Systemd {
    pub(super) fn open(name: &str, owner: Owner) -> Result<Systemd, HostError> {
        if !rustix::process::geteuid().is_root() {
            return refuse("changing a systemd unit needs root; set sudo=true in the inventory");
        }
        let unit = Unit::read(name)?;
        let state = unit.get("LoadState");
        let file = Path::new(UNITS).join(name);
        let is_available = match read_optional(&file)? {
            Some(text) => text.starts_with(HEADER),
            // systemd still knows a unit whose file was deleted just before an interruption.
            None => state == "not-found" || Path::new(unit.get("FragmentPath")) == file,
        };
        let systemd = Systemd { unit: name.to_owned(), owner, is_new: is_available && owner != Owner::Broker };
        if owner == Owner::Controller && !is_available {
            return refuse(format!(
                "the unit {name} exists already; give the new controller another unit in the inventory"
            ));
        }
        if !systemd.is_new && state != "loaded" {
            return refuse(format!("systemd reports the unit {name} as {state}; check unit in the inventory"));
        }
        if unit.get("Id") != name {
            return refuse(format!("{name} is an alias; set unit={} in the inventory", unit.get("Id")));
        }
        let is_later = |path: &&str| Path::new(path).file_name() > Some(OsStr::new(DROP_IN));
        for path in unit.get("DropInPaths").split_whitespace().filter(is_later) {
            let overrides = |line: &str| {
                ["ExecStart=", "ExecStop=", "Type=", "Kill", "Timeout"].iter().any(|key| line.trim().starts_with(key))
            };
            if read_optional(Path::new(path))?.is_some_and(|text| text.lines().any(overrides)) {
                return refuse(format!(
                    "{path} would override Kedge's drop-in; give it a name that sorts before {STOP_DROP_IN}"
                ));
            }
        }
        Ok(systemd)
    }

    pub(super) fn name(&self) -> &str {
        &self.unit
    }

    pub(super) fn is_active(&self) -> Result<bool, HostError> {
        Ok(Unit::read(&self.unit)?.is_active())
    }

    /// Whether it is neither enabled, nor a unit that a run will enable, nor wanted by another.
    pub(super) fn is_disabled(&self) -> Result<bool, HostError> {
        Ok(!self.is_new
            && systemctl(&["show", "--property=WantedBy,RequiredBy", &self.unit])?
                .lines()
                .all(|line| line.ends_with('=')))
    }

    /// Tells its own files: those of its name in any directory, and the init script from which systemd has generated it.
    pub(super) fn own_files(&self) -> Result<impl Fn(&Path) -> bool + use<>, HostError> {
        let unit = Unit::read(&self.unit)?;
        let listed = [unit.get("FragmentPath"), unit.get("SourcePath")].map(PathBuf::from);
        let (name, drop_ins) = (self.unit.clone(), format!("{}.d", self.unit));
        Ok(move |path: &Path| {
            path.file_name().is_some_and(|it| it.to_string_lossy().trim_end_matches(REPLACED_UNIT_SUFFIX) == name)
                || path.parent().is_some_and(|dir| dir.ends_with(&drop_ins))
                || listed.iter().any(|own| references::is_same(own, path))
        })
    }

    /// ZooKeeper has to keep running, so the stop is not passed on if it would reach that.
    fn job_mode_of_stop(&self) -> Result<&'static str, HostError> {
        for dependent in dependencies::dependents(&self.unit)? {
            if dependencies::runs_zookeeper(&dependent)? {
                return Ok("--job-mode=ignore-requirements");
            }
        }
        Ok("--job-mode=replace")
    }

    /// The values of the settings that the new start command leaves in force.
    pub(super) fn remaining_settings(&self) -> Result<String, HostError> {
        let is_replaced =
            |key: &str| ["ExecStart", "ExecStop", "PIDFile", "SourcePath", "Documentation"].contains(&key);
        let settings = Unit::read(&self.unit)?.settings()?.into_iter().filter(|it| !is_replaced(&it.key));
        // The start script sets the variables again, but a missing environment file fails the unit.
        Ok(settings.filter(|it| it.key != "Environment").map(|it| it.value + "\n").collect())
    }

    /// The names of the running units that stop with this one.
    pub(super) fn dependents(&self) -> Result<BTreeSet<String>, HostError> {
        Ok(dependencies::dependents(&self.unit)?.iter().map(|unit| unit.get("Id").to_owned()).collect())
    }

    pub(super) fn start_dependents(&self, names: &BTreeSet<String>, with_node: bool) -> Result<(), HostError> {
        dependencies::start_dependents(names, with_node)
    }

    fn drop_in(&self, root: &str, name: &str) -> PathBuf {
        Path::new(root).join(format!("{}.d", self.unit)).join(name)
    }

    /// The file that names the script.
    fn file(&self) -> PathBuf {
        if self.is_new { Path::new(UNITS).join(&self.unit) } else { self.drop_in(UNITS, DROP_IN) }
    }

    /// The script in a unit that an earlier run has created. For a rolling operation, that is a unit like any other.
    fn script_of_unit(&self) -> Result<Option<PathBuf>, HostError> {
        script_in(&Path::new(UNITS).join(&self.unit))
    }

    /// The user and the limit are repeated, because the original command may have been a script that set them.
    fn text(&self, script: &Path, launch: &Launch) -> Result<String, HostError> {
        let Launch { uid, gid, open_files_max, .. } = launch;
        let mut service = format!(
            "[Service]\nType=simple\nPIDFile=\nRemainAfterExit=no\nWatchdogSec=0\nUser={uid}\nGroup={gid}\nLimitNOFILE={open_files_max}\n\
             ExecStart=\n{EXEC_START}\"{}\"\n{STOP_SETTINGS}",
            script.display()
        );
        let settings = if self.is_new { Vec::new() } else { Unit::read(&self.unit)?.settings()? };
        let user = settings.iter().rfind(|it| it.key == "User").map_or("root", |it| it.value.as_str());
        if matches!(user, "root" | "0") && *uid != 0 {
            // The original command has changed the user itself, so the unit's other commands keep running as root.
            let groups: Vec<String> = launch.groups.iter().map(u32::to_string).collect();
            service.extend((!self.is_new).then_some("PermissionsStartOnly=true\n"));
            service.extend((!groups.is_empty()).then(|| format!("SupplementaryGroups={}\n", groups.join(" "))));
        }
        if sandbox::has_read_only_paths(&settings) {
            service += &format!("ReadWritePaths=\"-{}\"\n", script.with_file_name(FILES_DIR).display());
        }
        let description = if self.owner == Owner::Controller { "KRaft controller" } else { "Kafka broker" };
        Ok(match self.is_new {
            false if script.ends_with(STOPPED_SCRIPT) => format!("{HEADER}{service}Restart=no\n"),
            false => format!("{HEADER}{service}"),
            true => format!(
                "{HEADER}[Unit]\nDescription={description}\nWants=network-online.target\nAfter=network-online.target\n\n\
                 {service}Restart=on-failure\nRestartSec=5\n\n[Install]\nWantedBy=multi-user.target\n"
            ),
        })
    }

    pub(super) fn check_owns_file(&self) -> Result<(), HostError> {
        match self.file().exists() && self.status()?.script.is_none() {
            true => refuse(format!(
                "{} has a command of your own; move that to the unit, or to another drop-in",
                self.file().display()
            )),
            false => Ok(()),
        }
    }

    fn cancel_automatic_restart(&self) -> Result<(), HostError> {
        if Unit::read(&self.unit)?.get("LoadState") == "loaded" && self.status()?.pids.is_empty() {
            systemctl(&["stop", self.job_mode_of_stop()?, &self.unit])?;
        }
        Ok(())
    }

    fn remove_stop_drop_in(&self) -> Result<(), HostError> {
        remove_file(&self.drop_in(RUNTIME_UNITS, STOP_DROP_IN))?;
        systemctl(&["daemon-reload"]).map(drop)
    }

    fn set_enabled(&self, verb: &str) -> Result<(), HostError> {
        systemctl(&[verb, &self.unit])?;
        let link = Path::new(UNITS).join("multi-user.target.wants").join(&self.unit);
        if link.exists() { sync_parent(&link).map_err(HostError::at(&link)) } else { Ok(()) }
    }
}

impl Driver for Systemd {
    fn status(&self) -> Result<ServiceStatus, HostError> {
        // The processes are listed between two readings, so that a start or a stop cannot slip through.
        let before = Unit::read(&self.unit)?;
        let pids = processes::in_control_group(before.get("ControlGroup"))?;
        let is_changing = |unit: &Unit| {
            let has_job = !matches!(unit.get("Job"), "" | "0");
            // While it waits for an automatic restart, its process has failed.
            (has_job
                || matches!(unit.get("ActiveState"), "activating" | "deactivating")
                || unit.get("SubState") == "running")
                && !unit.get("SubState").starts_with("auto-restart")
        };
        let is_changing = is_changing(&before) || (pids.is_empty() && is_changing(&Unit::read(&self.unit)?));
        let script = script_in(&self.file())?.or(self.script_of_unit()?);
        let script = script.filter(|script| before.get("ExecStart").contains(&*script.to_string_lossy()));
        Ok(ServiceStatus { pids, is_changing, script, image: None })
    }

    fn stop(&self) -> Result<(), HostError> {
        if Unit::read(&self.unit)?.get("LoadState") != "loaded" {
            return Ok(());
        }
        // systemd would kill the process after 90 s. Old versions do not know the value `infinity`, and some wait only for the main
        // process. The condition keeps other units from starting the old program again, for as long as this process acts for the run.
        let text = format!(
            "{HEADER}[Unit]\nConditionPathExists=!/proc/{}\n[Service]\n{STOP_SETTINGS}TimeoutStopSec=0\nSendSIGKILL=no\n",
            std::process::id()
        );
        replace_file(&self.drop_in(RUNTIME_UNITS, STOP_DROP_IN), &text, Access::Everyone)?;
        systemctl(&["daemon-reload"])?;
        systemctl(&["stop", "--no-block", self.job_mode_of_stop()?, &self.unit]).map(drop)
    }

    fn configure(&self, script: Option<&Path>, launch: &Launch) -> Result<(), HostError> {
        let file = self.file();
        self.cancel_automatic_restart()?;
        match script {
            Some(script) if !self.is_new && self.script_of_unit()?.is_some_and(|own| own == script) => {
                remove_file(&file)?
            }
            Some(script) => replace_file(&file, self.text(script, launch)?, Access::Everyone)?,
            None if self.is_new && file.exists() => self.set_enabled("disable").and_then(|()| remove_file(&file))?,
            None => remove_file(&file)?,
        }
        self.remove_stop_drop_in()?;
        if script.is_some() && self.is_new { self.set_enabled("enable") } else { Ok(()) }
    }

    fn allow_start(&self, _: &Launch) -> Result<(), HostError> {
        self.cancel_automatic_restart().and_then(|()| self.remove_stop_drop_in())
    }

    fn start(&self, _: &Launch) -> Result<(), HostError> {
        if Unit::read(&self.unit)?.get("ActiveState") == "failed" {
            // A crash loop may have used up the unit's limit of starts.
            systemctl(&["reset-failed", &self.unit])?;
        }
        systemctl(&["start", "--no-block", &self.unit]).map(drop)
    }

    fn view(&self) -> ServiceView {
        let name = if self.is_new { format!("the new unit {}", self.unit) } else { self.unit.clone() };
        ServiceView { name, changed_files: vec![self.file()], notes: Vec::new() }
    }

    fn unit(&self) -> Option<&Systemd> {
        Some(self)
    }
}
