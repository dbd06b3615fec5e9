//! What `kafka-server-start.sh` and `kafka-server-stop.sh` of the drop-in directory call.
//!
//! A node is known by a file `logs/kedge-PID.pid` in its installation directory, which names its properties file. It lies outside
//! `LOG_DIR`, since the shell that stops the node need not know that variable.

use std::{
    ffi::OsString,
    fs::{self, OpenOptions},
    io::{ErrorKind, Write},
    os::unix::{ffi::OsStringExt as _, fs::MetadataExt as _, process::CommandExt as _},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use clap::Args;
use kedge_config::log4j;
use kedge_tools::{ToolError, read_properties};
use rustix::{
    io::Errno,
    process::{Pid, Signal, kill_process},
};

use super::log_args::FILES_DIR_VARIABLE;

const USAGE: &str = "USAGE: kafka-server-start.sh [-daemon] server.properties [--override property=value]*";

/// Arguments of `kedge start-node`.
#[derive(Debug, Args)]
#[command(disable_help_flag = true)]
pub struct StartNodeArgs {
    /// The installation directory, which contains bin/.
    tree: PathBuf,
    /// `[-daemon] [-name NAME] [-loggc]`, then the arguments of `kedge server`.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    words: Vec<OsString>,
}

/// Arguments of `kedge stop-node`.
#[derive(Debug, Args)]
pub struct StopNodeArgs {
    /// The installation directory, which contains bin/.
    tree: PathBuf,
    /// Stops only the nodes with this value of `process.roles`.
    #[arg(long)]
    process_role: Option<String>,
    /// Stops only the node with this ID.
    #[arg(long)]
    node_id: Option<String>,
}

/// The node finds these in the environment. As an argument, one would be taken for the properties file.
fn without_jvm_options(extra_args: &str) -> impl Iterator<Item = &str> {
    extra_args
        .split_whitespace()
        .filter(|word| !["-javaagent:", "-D", "-X"].iter().any(|start| word.starts_with(start)))
}

/// Becomes `kedge server`, or leaves one behind with `-daemon`.
pub(super) fn start(args: &StartNodeArgs, out: &mut impl Write) -> Result<(), ToolError> {
    // Apache passes flags of its own through this variable.
    let extra = std::env::var("EXTRA_ARGS").unwrap_or_default();
    let mut words = without_jvm_options(&extra).map(OsString::from).chain(args.words.iter().cloned()).peekable();
    let (mut is_daemon, mut name) = (false, OsString::from("kafkaServer"));
    while let Some(word) = words.next_if(|word| ["-daemon", "-name", "-loggc"].iter().any(|flag| word == flag)) {
        match word.to_str() {
            Some("-daemon") => is_daemon = true,
            Some("-name") => name = words.next().unwrap_or_default(),
            // A log that only Java writes.
            _ => {}
        }
    }
    let Some(file) = words.peek().map(PathBuf::from) else {
        writeln!(out, "{USAGE}")?;
        return Err(ToolError(String::new()));
    };
    let words: Vec<OsString> = words.collect();
    let mut server = Command::new(std::env::current_exe()?);
    server.arg("server").args(&words);
    let log_dir =
        std::env::var_os("LOG_DIR").filter(|dir| !dir.is_empty()).map_or_else(|| args.tree.join("logs"), PathBuf::from);
    if std::env::var_os(FILES_DIR_VARIABLE).is_none() {
        server.env(FILES_DIR_VARIABLE, &log_dir);
    }
    // Apache Kafka's script has the same default.
    let log4j_file = args.tree.join("config/log4j.properties");
    if std::env::var_os(log4j::VARIABLE).is_none_or(|options| options.is_empty()) && log4j_file.is_file() {
        server.env(log4j::VARIABLE, format!("-D{}=file:{}", log4j::FILE_PROPERTY, log4j_file.display()));
    }
    if !is_daemon {
        note(&args.tree, std::process::id(), &file);
        return Err(ToolError::new(server.exec()));
    }
    name.push(".out");
    let log_path = log_dir.join(name);
    let in_log = |error: std::io::Error| ToolError(format!("{}: {error}", log_path.display()));
    fs::create_dir_all(&log_dir).map_err(in_log)?;
    keep_earlier_log(&args.tree, &log_path);
    // For appending: the node's log goes to the same file, so that SIGHUP opens it anew.
    let log = OpenOptions::new().create(true).append(true).open(&log_path).map_err(in_log)?;
    if !words.iter().any(|word| word == "--log-file" || word.as_encoded_bytes().starts_with(b"--log-file=")) {
        server.arg("--log-file").arg(&log_path);
    }
    server.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
    // A terminal that closes hangs up on its foreground group. `spawn` returns when the node runs in its own.
    let node = server.process_group(0).spawn()?;
    note(&args.tree, node.id(), &file);
    Ok(())
}

/// Renames the log of an earlier start to `NAME.previous`. If that is not possible, or a running node writes to it, the new node appends.
fn keep_earlier_log(tree: &Path, log_path: &Path) {
    let Some(log) = fs::symlink_metadata(log_path).ok().filter(|log| log.is_file() && log.len() > 0) else { return };
    let has_log_open = |pid: &Pid| {
        let descriptors = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
        let mut files = descriptors.filter_map(|entry| fs::metadata(entry.path()).ok());
        files.any(|file| (file.dev(), file.ino()) == (log.dev(), log.ino()))
    };
    if let Some(pid) = running_nodes(tree).into_iter().flatten().map(|(pid, _)| pid).find(has_log_open) {
        eprintln!(
            "{}: process {pid} is running and writes to this file; the new node appends to it",
            log_path.display()
        );
        return;
    }
    let mut previous = log_path.as_os_str().to_owned();
    previous.push(".previous");
    if let Err(error) = fs::rename(log_path, previous) {
        eprintln!("{}: {error}; the new node appends to it", log_path.display());
    }
}

/// Makes the node known to [`stop`]. In a read-only installation, it runs all the same.
fn note(tree: &Path, pid: u32, file: &Path) {
    let logs = tree.join("logs");
    let path = logs.join(format!("kedge-{pid}.pid"));
    let file = fs::canonicalize(file).unwrap_or_else(|_| file.to_path_buf());
    let noted = fs::create_dir_all(&logs).and_then(|()| fs::write(&path, file.as_os_str().as_encoded_bytes()));
    if let Err(error) = noted {
        eprintln!("{}: {error}; kafka-server-stop.sh will not find process {pid}", path.display());
    }
}

/// Sends SIGTERM, or what the variable SIGNAL names, to the selected nodes of this installation, and does not wait for their end.
pub(super) fn stop(args: &StopNodeArgs, out: &mut impl Write) -> Result<(), ToolError> {
    if args.node_id.is_some() && args.process_role.is_some() {
        writeln!(out, "When both node-id and process-role are provided, the value for node-id will take precedence")?;
    }
    let signal = signal_named(&std::env::var("SIGNAL").unwrap_or_else(|_| "TERM".to_owned()))?;
    let nodes = running_nodes(&args.tree)?;
    if nodes.is_empty() {
        writeln!(out, "No kafka server to stop")?;
        return Err(ToolError(String::new()));
    }
    let mut stopped = Ok(());
    for (pid, file) in nodes {
        if is_meant(args, &file)? {
            match kill_process(pid, signal) {
                // It has ended just now.
                Ok(()) | Err(Errno::SRCH) => {}
                Err(error) => stopped = Err(ToolError(format!("process {pid}: {error}"))),
            }
        }
    }
    stopped
}

/// By the node's own file, as Apache's script does: overrides do not count.
fn is_meant(args: &StopNodeArgs, file: &Path) -> Result<bool, ToolError> {
    if args.node_id.is_none() && args.process_role.is_none() {
        return Ok(true);
    }
    let properties = read_properties(file)?;
    let value = |key| properties.get(key).map(str::trim);
    Ok(match &args.node_id {
        Some(node_id) => value("node.id").or(value("broker.id")) == Some(node_id),
        None => value("process.roles") == args.process_role.as_deref(),
    })
}

fn signal_named(name: &str) -> Result<Signal, ToolError> {
    match name.strip_prefix("SIG").unwrap_or(name) {
        "TERM" | "15" => Ok(Signal::TERM),
        "KILL" | "9" => Ok(Signal::KILL),
        "INT" | "2" => Ok(Signal::INT),
        "QUIT" | "3" => Ok(Signal::QUIT),
        "HUP" | "1" => Ok(Signal::HUP),
        _ => Err(ToolError(format!("SIGNAL={name}: expected TERM, KILL, INT, QUIT or HUP"))),
    }
}

/// The nodes that this installation's script started, with their properties files. Old notes are removed.
fn running_nodes(tree: &Path) -> Result<Vec<(Pid, PathBuf)>, ToolError> {
    let binary = std::env::current_exe()?;
    let mut nodes = Vec::new();
    for entry in fs::read_dir(tree.join("logs")).into_iter().flatten() {
        let path = entry?.path();
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let pid = name.strip_prefix("kedge-").and_then(|rest| rest.strip_suffix(".pid")?.parse().ok());
        let Some(pid) = pid.and_then(Pid::from_raw) else { continue };
        let is_running = match fs::read_link(format!("/proc/{pid}/exe")) {
            // An upgrade replaces the file that a running node was started from.
            Ok(running) => {
                let running = running.to_string_lossy();
                Path::new(running.strip_suffix(" (deleted)").unwrap_or(&running)) == binary
            }
            // Another user's: the signal will be refused, and say so.
            Err(error) => error.kind() == ErrorKind::PermissionDenied,
        };
        if is_running {
            nodes.push((pid, PathBuf::from(OsString::from_vec(fs::read(&path)?))));
        } else {
            // The kernel has given the number to another program since, or to nobody.
            fs::remove_file(&path)?;
        }
    }
    Ok(nodes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_jvm_option_in_extra_args_is_not_an_argument() {
        assert!(
            without_jvm_options("-name a -javaagent:/e.jar=7071:/r.yml -Da=b -Xmx1g -daemon")
                .eq(["-name", "a", "-daemon"])
        );
    }
}
