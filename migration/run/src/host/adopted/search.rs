//! Finds a broker among all processes of the host, and makes sure that nothing else manages it.

use std::path::Path;

use crate::{
    host::{
        HostError,
        process::NodeProcess,
        processes::{self, ProcessInfo},
        references, refuse, systemd,
    },
    protocol::Launch,
};

/// The units from which people and tools start programs that the unit then does not look after.
const LAUNCHING_UNITS: [&str; 13] = [
    "ambari-agent",
    "atd",
    "chef-client",
    "cloud-final",
    "cron",
    "crond",
    "getty",
    "puppet",
    "rc-local",
    "salt-minion",
    "serial-getty",
    "ssh",
    "sshd",
];
/// Parents that do not start a child again.
const PASSIVE_PARENTS: [&str; 10] =
    ["atd", "cron", "crond", "init", "login", "screen", "sshd", "sshd-session", "systemd", "tmux"];
const SUPERVISORS: [&str; 4] = ["python", "runsv", "s6-", "supervisor"];

fn has_loop(wrapper: &ProcessInfo) -> bool {
    let command = wrapper.words.join(" ");
    let dir = processes::link(wrapper.id.pid, "cwd").unwrap_or_default();
    let text = format!("{command}\n{}", references::scripts_in(&command, &dir));
    let words: Vec<&str> =
        text.split(|c: char| c.is_whitespace() || c == ';').filter(|word| !word.is_empty()).collect();
    let is_endless = |pair: &[&str]| pair[0] == "while" && ["true", ":", "/bin/true", "sleep"].contains(&pair[1]);
    words.windows(2).any(|pair| is_endless(pair) || (pair[0] == "until" && pair[1].contains("kafka")))
}

/// Refuses a process that something else would start again, or whose stop would end other programs.
pub(super) fn check_is_unmanaged(process: &NodeProcess, inventory_unit: &str) -> Result<(), HostError> {
    let pid = process.id().pid;
    if processes::is_in_container(pid) {
        return refuse(format!(
            "it runs in a container, as process {pid}. Set container in the inventory; see docs/run-docker.md"
        ));
    }
    let (wrappers, parent) = process.info.ancestors()?;
    let is_passive = |it: &ProcessInfo| match it.id.pid {
        1 => !SUPERVISORS.iter().any(|name| it.program().starts_with(name)),
        _ => PASSIVE_PARENTS.contains(&it.program().to_lowercase().as_str()),
    };
    if let Some(other) = parent.iter().find(|it| !is_passive(it)).or(wrappers.iter().find(|it| has_loop(it))) {
        return refuse(format!(
            "it runs under {}, which may start it again. Set hook in the inventory, or give the broker a systemd unit",
            other.name()
        ));
    }
    let group = processes::control_group(pid)?.unwrap_or_default();
    let Some(unit) =
        group.iter().filter_map(|part| part.to_str()).rfind(|it| it.ends_with(".service") || it.ends_with(".scope"))
    else {
        return Ok(());
    };
    let stem = unit.split(['@', '.']).next().unwrap_or_default();
    match unit {
        _ if unit.ends_with(".scope") || LAUNCHING_UNITS.contains(&stem) => Ok(()),
        _ if group.to_string_lossy().contains("/user@") => {
            refuse(format!("it runs in {unit}, a unit of a user. Set hook in the inventory"))
        }
        _ if unit == inventory_unit && !systemd::is_usable() => {
            refuse("changing a systemd unit needs root; set sudo=true in the inventory")
        }
        _ if unit == inventory_unit => Ok(()),
        _ => refuse(format!("it runs in {unit}, and not in {inventory_unit}; set unit={unit} in the inventory")),
    }
}

/// Whether the text of a startup file, or a script that it names, starts a broker.
pub(super) fn starts_a_broker(text: &str, launch: &Launch) -> bool {
    let file = launch.properties_file.as_ref().map(|path| path.display().to_string());
    let mut signs = ["kafka-server-start", " kafka.Kafka "].into_iter().chain(file.as_deref());
    let text = format!("{text}{}", references::scripts_in(text, Path::new("/")));
    signs.any(|sign| text.contains(sign))
}
