//! Reads what a node has printed: from the file of its standard output, from the journal, or from Docker.

use std::{fs::File, path::Path, process::Command};

use kedge_support::{
    collection::Gathered,
    files::{printed_tail, read_tail},
    limits::{Limits, PRINTED_LINES_MAX},
    redact::Content,
};

use crate::{child, host::processes, protocol::Launch};

/// It exists if systemd manages the host.
const SYSTEMD_DIR: &str = "/run/systemd/system";
/// `ExecStart` and `Environment` can have passwords.
const UNIT_PROPERTIES: &str = "--property=Id,LoadState,ActiveState,SubState,Result,NRestarts,ExecMainStatus,\
    ExecMainStartTimestamp,ExecMainExitTimestamp";
const CONTAINER_PROPERTIES: &str = "--format=image={{.Config.Image}} restarts={{.RestartCount}} status={{.State.Status}} \
    exit_code={{.State.ExitCode}} oom_killed={{.State.OOMKilled}} started={{.State.StartedAt}} finished={{.State.FinishedAt}}";

pub(super) enum Manager {
    /// The name of the unit.
    Systemd(String),
    /// The name of the container.
    Docker(String),
}

impl Manager {
    /// The unit of a process that prints to the journal.
    pub(super) fn of_process(pid: u32, launch: &Launch) -> Option<Manager> {
        let group =
            processes::control_group(pid).ok()?.filter(|_| launch.environment.contains_key("JOURNAL_STREAM"))?;
        let unit = group.iter().filter_map(|part| part.to_str()).rfind(|part| part.ends_with(".service"))?;
        Some(Manager::Systemd(unit.to_owned()))
    }
}

/// `pid` is that of the node, if its standard output is a file.
pub(super) fn gather(pid: Option<u32>, manager: Option<Manager>, limits: Limits, gathered: &mut Gathered) {
    if let Some(pid) = pid {
        let origin = processes::link(pid, "fd/1").unwrap_or_default();
        let tail = File::open(format!("/proc/{pid}/fd/1")).and_then(|file| read_tail(file, limits.log_bytes));
        if let Some(tail) = gathered.or_miss(origin.display(), tail) {
            gathered.add("logs/stdout.log", origin.display(), Content::Log(tail));
        }
    }
    let lines = PRINTED_LINES_MAX.to_string();
    match manager {
        Some(Manager::Systemd(unit)) if Path::new(SYSTEMD_DIR).is_dir() => {
            gather_state(&["systemctl", "show", UNIT_PROPERTIES, "--", &unit], limits, gathered);
            let unit = format!("--unit={unit}");
            gather_log("journal", &["journalctl", &unit, "--output=cat", "--all", "--lines", &lines], limits, gathered);
        }
        Some(Manager::Docker(name)) => {
            let variables = ["docker", "container", "inspect", "--format={{json .Config.Env}}", &name];
            // A container that is down has no process to tell them.
            let variables = run(&variables, limits, gathered).and_then(|it| serde_json::from_str(&it.stdout).ok());
            let variables: Vec<String> = variables.unwrap_or_default();
            for (name, value) in variables.iter().filter_map(|entry| entry.split_once('=')) {
                gathered.secrets.learn_variable(name, value);
            }
            gather_state(&["docker", "container", "inspect", CONTAINER_PROPERTIES, &name], limits, gathered);
            gather_log("docker", &["docker", "logs", "--tail", &lines, &name], limits, gathered);
        }
        Some(Manager::Systemd(_)) | None => {}
    }
}

/// The error has only standard error's last line, because that stream can have the node's log.
fn run(words: &[&str], limits: Limits, gathered: &mut Gathered) -> Option<child::Output> {
    let name = words[..2].join(" ");
    let output =
        gathered.or_miss(&name, child::run(Command::new(words[0]).args(&words[1..]), Vec::new(), limits.step))?;
    if output.code != Some(0) {
        gathered.miss(name, output.stderr.lines().last().unwrap_or("it has failed"));
    }
    Some(output).filter(|output| output.code == Some(0))
}

fn gather_state(words: &[&str], limits: Limits, gathered: &mut Gathered) {
    if let Some(output) = run(words, limits, gathered) {
        gathered.add("service.txt", words[..2].join(" "), Content::Text(output.stdout));
    }
}

fn gather_log(name: &str, words: &[&str], limits: Limits, gathered: &mut Gathered) {
    let Some(output) = run(words, limits, gathered) else { return };
    let streams = [(format!("logs/{name}.log"), &output.stdout), (format!("logs/{name}-stderr.log"), &output.stderr)];
    let is_cut = output.stdout.lines().chain(output.stderr.lines()).count() >= PRINTED_LINES_MAX;
    for (file, text) in streams.into_iter().filter(|(_, text)| !text.is_empty()) {
        let mut tail = printed_tail(text.as_bytes(), limits.log_bytes);
        tail.is_cut |= is_cut;
        gathered.add(file, words.join(" "), Content::Log(tail));
    }
}
