//! Finds out, before the first stop, what the stop of a broker's unit and its new start command will change.

use std::path::Path;

use super::{
    Systemd,
    dependencies::{dependents, processes_of, runs_zookeeper, starts_zookeeper},
    unit::Unit,
    unit_file::{REMAINING_COMMANDS, Setting},
};
use crate::{
    host::{
        HostError,
        process::{HELPERS, NodeProcess, other_programs},
        processes::ProcessInfo,
        references::scripts_in,
        refuse,
    },
    protocol::TaskOutput,
};

/// With these, the node's user or its paths are not those of the host.
const UNSUPPORTED: [&str; 3] = ["DynamicUser", "RootDirectory", "RootImage"];
const USE_A_HOOK: &str = "Give the broker a unit of its own, or set hook in the inventory";

impl Systemd {
    /// Refuses a unit in which a restart would do harm, or that cannot be restarted.
    pub(in crate::host) fn check_restart(&self, is_untouched: bool, is_offline: bool) -> Result<(), HostError> {
        let (name, unit) = (&self.unit, Unit::read(&self.unit)?);
        if is_untouched && unit.get("NeedDaemonReload") == "yes" {
            return refuse(format!(
                "the files of {name} have changed since systemd read them. Check them, and run systemctl daemon-reload"
            ));
        }
        if let Some(key) = ["RefuseManualStart", "RefuseManualStop"].iter().find(|key| unit.get(key) == "yes") {
            return refuse(format!("{name} has {key}=yes. Turn that off for the time of the restarts"));
        }
        let is_off = |value: &str| ["0", "false", "no", "off"].contains(&value.to_lowercase().as_str());
        if let Some(it) =
            unit.settings()?.iter().find(|it| UNSUPPORTED.contains(&it.key.as_str()) && !is_off(&it.value))
        {
            return refuse(format!("{name} has {}, which is not supported. Set hook in the inventory", it.key));
        }
        // A stop or a start runs further commands in the unit.
        let is_steady = unit.get("ActiveState") == "active" && matches!(unit.get("Job"), "" | "0");
        let others = if is_untouched && is_steady { other_programs(processes_of(&unit)?)? } else { Vec::new() };
        if !others.is_empty() {
            let names: Vec<String> = others.iter().map(ProcessInfo::name).collect();
            let names = names.join(", ");
            return refuse(format!("{name} also runs {names}, which would stop and not start again. {USE_A_HOOK}"));
        }
        // With su, such a script's processes leave the unit.
        let is_with_zookeeper =
            |it: &&Setting| it.key == "ExecStart" && starts_zookeeper(&scripts_in(&it.value, Path::new("/")));
        if let Some(it) = unit.settings()?.iter().find(is_with_zookeeper).filter(|_| is_untouched) {
            return refuse(format!(
                "{} of {name} also starts ZooKeeper, which would no longer start at boot. {USE_A_HOOK}",
                it.program()
            ));
        }
        for dependent in dependents(name)? {
            let id = dependent.get("Id");
            let pids: Vec<u32> = processes_of(&dependent)?.iter().map(|process| process.id.pid).collect();
            if !NodeProcess::all(&pids)?.is_empty() {
                return refuse(format!("{id} runs another node, which would stop with {name}. Remove that dependency"));
            }
            if is_offline && unit.list("BoundBy").any(|it| it == id) && runs_zookeeper(&dependent)? {
                return refuse(format!(
                    "{id} is bound to {name}, but has to run while the broker is stopped. Remove that"
                ));
            }
            if dependent.get("RefuseManualStart") == "yes" {
                return refuse(format!("{id} would stop with {name}, and has RefuseManualStart=yes. Turn that off"));
            }
        }
        Ok(())
    }

    /// Says what a restart changes besides the start command.
    pub(in crate::host) fn review(&self, output: &mut TaskOutput) -> Result<(), HostError> {
        let (name, notes) = (&self.unit, &mut output.service.notes);
        for dependent in dependents(name)? {
            let id = dependent.get("Id");
            match runs_zookeeper(&dependent)? {
                true => notes.push(format!("{id} depends on it, but is left running unless it is bound to it.")),
                false => notes.push(format!("{id} depends on it, and is started again if it stops with it.")),
            }
        }
        let unit = Unit::read(name)?;
        let settings = unit.settings()?;
        for it in &settings {
            match it.key.as_str() {
                "ExecStop" => notes.push(format!("ExecStop={} is replaced by SIGTERM.", it.program())),
                key if REMAINING_COMMANDS.contains(&key) => notes.push(format!("{key}={} still runs.", it.program())),
                _ => {}
            }
        }
        for helper in processes_of(&unit)?.iter().filter(|it| HELPERS[1..].contains(&it.program())) {
            notes.push(format!("{} does not start again. The node's output goes to the unit's log.", helper.program()));
        }
        let mut sandbox: Vec<&str> = super::sandbox::settings(&settings).map(|it| it.key.as_str()).collect();
        sandbox.dedup();
        notes.extend((!sandbox.is_empty()).then(|| format!("These settings stay in force: {}.", sandbox.join(", "))));
        Ok(())
    }

    pub(in crate::host) fn warn_of_zookeeper(
        &self,
        connect: &str,
        warnings: &mut Vec<String>,
    ) -> Result<(), HostError> {
        let needs = self.needs_of_zookeeper(connect)?;
        warnings.extend(
            needs
                .removable
                .iter()
                .map(|it| format!("{it}. The step clean-up removes that. Stop ZooKeeper only afterwards.")),
        );
        warnings.extend(needs.others.iter().map(|it| format!("{it}. Remove that before you stop ZooKeeper.")));
        Ok(())
    }
}
