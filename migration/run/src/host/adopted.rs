//! The driver for a broker that runs outside a unit: with `-daemon`, with `nohup`, or from an init script that uses
//! `su`.
//!
//! The broker is stopped with SIGTERM. The new programs run in the inventory's unit, which is created if it does not
//! exist. Without systemd or without root, they run as plain processes. `--back` repeats the original command line, or
//! starts the unit if that had started the broker. `search` finds the process.

pub(super) mod search;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, SystemTime},
};

use kedge_files::names::run::{ORIGINAL_SCRIPT, PROCESS_FILE};
use kedge_plan::state::ProcessId;
use kedge_report::view::quoted;
use serde::{Deserialize, Serialize};

use super::{
    HostError,
    files::{Access, read_optional, replace_file},
    json,
    process::NodeProcess,
    processes, references, refuse, script,
    service::{Driver, ServiceStatus},
    service_user,
    systemd::{self, Owner, Systemd},
};
use crate::protocol::{Assignment, Detached, Launch, OutputFile, Request, ServiceView};

/// An init script may have ended before its broker has become a JVM.
const INIT_SCRIPT_TIME: Duration = Duration::from_secs(10);

/// The broker's process before its first stop.
#[derive(Serialize, Deserialize)]
struct Original {
    id: ProcessId,
    file: Option<PathBuf>,
    overrides: BTreeMap<String, String>,
    output: Option<OutputFile>,
    /// The unit was active, so its own command has started the broker.
    is_started_by_unit: bool,
}

#[derive(Default, Serialize, Deserialize)]
struct Record {
    original: Option<Original>,
    /// What is configured, if there is no unit.
    script: Option<PathBuf>,
    /// The processes that were last signalled or started. They count while they have no node's command line, too.
    watched: Vec<ProcessId>,
    unit_started_at: Option<SystemTime>,
}

pub(super) struct Adopted {
    assignment: Assignment,
    unit: Option<Systemd>,
}

impl Adopted {
    /// None if the broker is left to its unit.
    pub(super) fn open(assignment: &Assignment, unit: &str) -> Result<Option<Adopted>, HostError> {
        let has_systemd = systemd::is_usable();
        let pids = if has_systemd { systemd::pids_of(unit)? } else { Vec::new() };
        let outside = match NodeProcess::all(&pids)?.is_empty() {
            true => NodeProcess::all(&processes::all()?)?.into_iter().find(|it| it.is_node_of(assignment)),
            false => None,
        };
        match outside {
            Some(process) => search::check_is_unmanaged(&process, unit)?,
            None if assignment.node_dir().join(PROCESS_FILE).exists() => {}
            None => return Ok(None),
        }
        let unit = has_systemd.then(|| Systemd::open(unit, Owner::AdoptedBroker)).transpose()?;
        Ok(Some(Adopted { assignment: assignment.clone(), unit }))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.assignment.node_dir().join(name)
    }

    fn read(&self) -> Result<Record, HostError> {
        let path = self.path(PROCESS_FILE);
        let Some(text) = read_optional(&path)? else { return Ok(Record::default()) };
        serde_json::from_str(&text).or_else(|_| refuse(format!("{} is damaged", path.display())))
    }

    fn write(&self, record: &Record) -> Result<(), HostError> {
        replace_file(&self.path(PROCESS_FILE), json(record).to_string(), Access::Private)
    }

    fn unit_status(&self, record: &Record) -> Result<ServiceStatus, HostError> {
        let without_unit = || Ok(ServiceStatus { script: record.script.clone(), ..ServiceStatus::default() });
        self.unit.as_ref().map_or_else(without_unit, Systemd::status)
    }

    /// This node's processes outside the unit. One that is starting has no lock yet, and is known by its file.
    fn outside(&self, record: &Record, in_unit: &[u32]) -> Result<Vec<NodeProcess>, HostError> {
        let is_this_node = |process: &NodeProcess| {
            let file = process.properties_file();
            let is_original = |it: &Original| it.file == file && it.overrides == process.command_line.overrides;
            file.as_ref().is_some_and(|file| file.starts_with(self.assignment.files_dir()))
                || record.original.as_ref().is_some_and(is_original)
                || process.is_node_of(&self.assignment)
        };
        let pids = processes::all()?.into_iter().filter(|pid| !in_unit.contains(pid));
        let nodes = NodeProcess::all(&pids.collect::<Vec<_>>())?.into_iter();
        Ok(nodes.filter(|it| !processes::is_in_container(it.id().pid) && is_this_node(it)).collect())
    }

    /// Writes the script that repeats the process's command line.
    fn save_original(&self, process: &NodeProcess) -> Result<Original, HostError> {
        let (pid, launch) = (process.id().pid, process.launch()?);
        let status = processes::read(pid, "status")?.unwrap_or_default();
        let umask = status.lines().find_map(|line| line.strip_prefix("Umask:")).unwrap_or("022").trim();
        let words: Vec<String> = process.info.words.iter().map(|word| quoted(word)).collect();
        let text = format!(
            "# Repeats the original command of node {}. Written by kedge migrate run.\n{}umask {umask}\ncd {} || exit\nexec {}\n",
            self.assignment.node_id,
            script::exports(&process.environment()?),
            quoted(&launch.working_dir.to_string_lossy()),
            words.join(" ")
        );
        replace_file(&self.path(ORIGINAL_SCRIPT), text, Access::User(launch.uid))?;
        Ok(Original {
            id: process.id(),
            file: launch.properties_file,
            overrides: launch.overrides,
            output: process.output_file()?,
            is_started_by_unit: self.unit.as_ref().map(Systemd::is_active).transpose()?.unwrap_or(false),
        })
    }

    fn detach(&self, mut record: Record, script: PathBuf, launch: &Launch) -> Result<(), HostError> {
        let kedge = &self.assignment.host.kedge;
        // Otherwise the node would end with the unit or the session in which this process runs.
        let mut command = Command::new(if self.unit.is_some() { Path::new("systemd-run") } else { kedge });
        if self.unit.is_some() {
            command.args(["--quiet", "--scope"]).arg(kedge);
        }
        let output = record.original.as_ref().and_then(|original| original.output.clone());
        let request = Request::Detach(Box::new(Detached { launch: launch.clone(), script, output }));
        record.watched = service_user::call::<Option<ProcessId>>(command, &request)?.into_iter().collect();
        self.write(&record)
    }
}

impl Driver for Adopted {
    fn status(&self) -> Result<ServiceStatus, HostError> {
        let record = self.read()?;
        let mut status = self.unit_status(&record)?;
        let outside = self.outside(&record, &status.pids)?;
        status.pids.extend(outside.iter().map(|process| process.id().pid));
        for id in &record.watched {
            status.pids.extend((processes::is_alive(*id)? && !status.pids.contains(&id.pid)).then_some(id.pid));
        }
        status.is_changing |=
            record.unit_started_at.is_some_and(|at| at.elapsed().is_ok_and(|it| it < INIT_SCRIPT_TIME));
        Ok(status)
    }

    /// The original command is on disk before the signal. A repeated signal harms neither program.
    fn stop(&self) -> Result<(), HostError> {
        let mut record = self.read()?;
        let unit = self.unit_status(&record)?;
        let outside = self.outside(&record, &unit.pids)?;
        let oldest = outside.iter().min_by_key(|process| process.id().start_ticks);
        match oldest.filter(|_| unit.script.is_none()) {
            Some(process) if record.original.as_ref().is_some_and(|it| it.id == process.id()) => {}
            Some(process) => record.original = Some(self.save_original(process)?),
            None if unit.script.is_none() && !unit.pids.is_empty() => record.original = None,
            None => {}
        }
        record.unit_started_at = None;
        if !outside.is_empty() {
            record.watched = outside.iter().map(NodeProcess::id).collect();
        }
        self.write(&record)?;
        self.unit.iter().try_for_each(Systemd::stop)?;
        outside.iter().try_for_each(NodeProcess::terminate)
    }

    fn configure(&self, script: Option<&Path>, launch: &Launch) -> Result<(), HostError> {
        match &self.unit {
            Some(unit) => unit.configure(script, launch),
            None => self.write(&Record { script: script.map(Path::to_owned), ..self.read()? }),
        }
    }

    fn allow_start(&self, launch: &Launch) -> Result<(), HostError> {
        self.unit.iter().try_for_each(|unit| unit.allow_start(launch))
    }

    fn start(&self, launch: &Launch) -> Result<(), HostError> {
        let record = self.read()?;
        let has_own_command = record.original.as_ref().is_some_and(|original| !original.is_started_by_unit);
        match (self.unit_status(&record)?.script, &self.unit) {
            (Some(_), Some(unit)) => unit.start(launch),
            (Some(script), None) => self.detach(record, script, launch),
            (None, _) if has_own_command => self.detach(record, self.path(ORIGINAL_SCRIPT), launch),
            (None, Some(unit)) => {
                self.write(&Record { unit_started_at: Some(SystemTime::now()), ..record })?;
                unit.start(launch)
            }
            (None, None) => refuse("its original command is unknown, because it was not running. Start the broker"),
        }
    }

    fn view(&self) -> ServiceView {
        match self.unit.as_ref().map(Systemd::view) {
            Some(view) => {
                ServiceView { name: format!("a process outside a unit, which moves into {}", view.name), ..view }
            }
            None => ServiceView { name: "a process outside a unit".to_owned(), ..ServiceView::default() },
        }
    }

    fn unit(&self) -> Option<&Systemd> {
        self.unit.as_ref()
    }

    fn boot_warnings(&self, launch: &Launch) -> Result<Vec<String>, HostError> {
        let own = self.unit.as_ref().map(Systemd::own_files).transpose()?;
        let mut warnings: Vec<String> = Vec::new();
        for (path, text) in references::startup_files() {
            if !own.as_ref().is_some_and(|is_own| is_own(&path)) && search::starts_a_broker(&text, launch) {
                warnings.push(format!(
                    "{} may start the original broker at boot, beside the new one. Disable that once you keep the new one.",
                    path.display()
                ));
            }
        }
        warnings.extend(match &self.unit {
            Some(unit) if unit.is_disabled()? => {
                Some(format!("{0} does not start at boot. Run: systemctl enable {0}", unit.name()))
            }
            Some(_) => None,
            None => Some(format!(
                "Without systemd and root, nothing starts the new program at boot. Its start script is in {}.",
                self.assignment.node_dir().display()
            )),
        });
        Ok(warnings)
    }
}
