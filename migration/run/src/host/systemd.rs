//! The driver for systemd. A broker keeps its unit, and gets a drop-in. A separate controller gets a new unit.

use std::{
    collections::BTreeMap,
    ffi::OsStr,
    path::{Path, PathBuf},
    process::Command,
};

use super::{
    HostError,
    files::{Access, read_optional, remove_file, replace_file, sync_parent},
    process, refuse,
    service::{CALL_TIMEOUT, Driver, ServiceStatus},
};
use crate::{
    child,
    protocol::{Launch, STOPPED_SCRIPT},
};

const UNITS: &str = "/etc/systemd/system";
const RUNTIME_UNITS: &str = "/run/systemd/system";
/// Drop-ins apply in the order of their names, and `override.conf` comes after any number.
const DROP_IN: &str = "zz-kedge.conf";
const STOP_DROP_IN: &str = "zz-kedge-stop.conf";
const HEADER: &str = "# Written by kedge migrate run.\n";
/// Apache Kafka's stop script signals every broker on the host, and cannot find Kedge. A JVM exits with 143 after SIGTERM.
const STOP_SETTINGS: &str = "ExecStop=\nKillMode=control-group\nKillSignal=SIGTERM\nSuccessExitStatus=143\n";
const EXEC_START: &str = "ExecStart=/bin/sh ";
const PROPERTIES: &str =
    "--property=Id,LoadState,ActiveState,SubState,Job,ControlGroup,FragmentPath,DropInPaths,ExecStart";

pub(super) struct Systemd {
    unit: String,
    is_broker: bool,
}

fn systemctl(arguments: &[&str]) -> Result<String, HostError> {
    Ok(child::stdout(Command::new("systemctl").args(arguments), CALL_TIMEOUT)?)
}

struct Unit(BTreeMap<String, String>);

impl Unit {
    fn read(name: &str) -> Result<Unit, HostError> {
        let output = systemctl(&["show", PROPERTIES, name])?;
        let properties = output.lines().filter_map(|line| line.split_once('='));
        Ok(Unit(properties.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()))
    }

    fn get(&self, key: &str) -> &str {
        self.0.get(key).map_or("", String::as_str)
    }
}

impl Systemd {
    pub(super) fn open(name: &str, is_broker: bool) -> Result<Systemd, HostError> {
        if !rustix::process::geteuid().is_root() {
            return refuse("changing a systemd unit needs root; set sudo=true in the inventory");
        }
        let unit = Unit::read(name)?;
        let systemd = Systemd { unit: name.to_owned(), is_broker };
        let state = unit.get("LoadState");
        if is_broker && state != "loaded" {
            return refuse(format!("systemd reports the unit {name} as {state}; check unit in the inventory"));
        }
        if unit.get("Id") != name {
            return refuse(format!("{name} is an alias; set unit={} in the inventory", unit.get("Id")));
        }
        let is_available = match read_optional(&systemd.file())? {
            Some(text) => text.starts_with(HEADER),
            // systemd still knows a unit whose file was deleted just before an interruption.
            None => state == "not-found" || Path::new(unit.get("FragmentPath")) == systemd.file(),
        };
        if !is_broker && !is_available {
            return refuse(format!(
                "the unit {name} exists already; give the new controller another unit in the inventory"
            ));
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

    fn drop_in(&self, root: &str, name: &str) -> PathBuf {
        Path::new(root).join(format!("{}.d", self.unit)).join(name)
    }

    /// The file that names the script.
    fn file(&self) -> PathBuf {
        if self.is_broker { self.drop_in(UNITS, DROP_IN) } else { Path::new(UNITS).join(&self.unit) }
    }

    /// The user and the limit are repeated, because the original command may have been a script that set them.
    fn text(&self, script: &Path, launch: &Launch) -> String {
        let Launch { uid, gid, open_files_max, .. } = launch;
        let service = format!(
            "[Service]\nType=simple\nPIDFile=\nRemainAfterExit=no\nWatchdogSec=0\nUser={uid}\nGroup={gid}\nLimitNOFILE={open_files_max}\n\
             ExecStart=\n{EXEC_START}\"{}\"\n{STOP_SETTINGS}",
            script.display()
        );
        match self.is_broker {
            true if script.ends_with(STOPPED_SCRIPT) => format!("{HEADER}{service}Restart=no\n"),
            true => format!("{HEADER}{service}"),
            false => format!(
                "{HEADER}[Unit]\nDescription=KRaft controller\nWants=network-online.target\nAfter=network-online.target\n\n\
                 {service}Restart=on-failure\nRestartSec=5\n\n[Install]\nWantedBy=multi-user.target\n"
            ),
        }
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
        let pids = process::in_control_group(before.get("ControlGroup"))?;
        let is_changing = |unit: &Unit| {
            let has_job = !matches!(unit.get("Job"), "" | "0");
            // While it waits for an automatic restart, its process has failed.
            (has_job
                || matches!(unit.get("ActiveState"), "activating" | "deactivating")
                || unit.get("SubState") == "running")
                && !unit.get("SubState").starts_with("auto-restart")
        };
        let is_changing = is_changing(&before) || (pids.is_empty() && is_changing(&Unit::read(&self.unit)?));
        let text = read_optional(&self.file())?.unwrap_or_default();
        let script = text.lines().find_map(|line| line.strip_prefix(EXEC_START)).map(|path| path.trim_matches('"'));
        let script = script.filter(|script| before.get("ExecStart").contains(script)).map(PathBuf::from);
        Ok(ServiceStatus { pids, is_changing, script })
    }

    fn stop(&self) -> Result<(), HostError> {
        // systemd would kill the process after 90 s. Old versions do not know the value `infinity`.
        let text = format!("{HEADER}[Service]\n{STOP_SETTINGS}TimeoutStopSec=0\n");
        replace_file(&self.drop_in(RUNTIME_UNITS, STOP_DROP_IN), &text, Access::Everyone)?;
        systemctl(&["daemon-reload"])?;
        systemctl(&["stop", "--no-block", &self.unit]).map(drop)
    }

    fn configure(&self, script: Option<&Path>, launch: &Launch) -> Result<(), HostError> {
        let file = self.file();
        if Unit::read(&self.unit)?.get("LoadState") == "loaded" && self.status()?.pids.is_empty() {
            // This cancels an automatic restart.
            systemctl(&["stop", &self.unit])?;
        }
        match script {
            Some(script) => replace_file(&file, self.text(script, launch), Access::Everyone)?,
            None if !self.is_broker && file.exists() => {
                self.set_enabled("disable").and_then(|()| remove_file(&file))?
            }
            None => remove_file(&file)?,
        }
        remove_file(&self.drop_in(RUNTIME_UNITS, STOP_DROP_IN))?;
        systemctl(&["daemon-reload"])?;
        if script.is_some() && !self.is_broker { self.set_enabled("enable") } else { Ok(()) }
    }

    fn start(&self) -> Result<(), HostError> {
        if Unit::read(&self.unit)?.get("ActiveState") == "failed" {
            // A crash loop may have used up the unit's limit of starts.
            systemctl(&["reset-failed", &self.unit])?;
        }
        systemctl(&["start", "--no-block", &self.unit]).map(drop)
    }
}
