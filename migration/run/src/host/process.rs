//! The process of a node, and how it was launched.

use std::{
    collections::BTreeMap,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use kedge_config::{Properties, java_agents::all_jvm_options, log4j};
use kedge_log::META_PROPERTIES;
use kedge_plan::state::ProcessId;
use rustix::{
    fs::OFlags,
    io::Errno,
    process::{Pid, Signal, kill_process},
};

use super::{
    HostError,
    command_line::CommandLine,
    log_levels,
    processes::{self, ProcessInfo},
    references, refuse,
    script::has_broker_jar,
};
use crate::protocol::{Assignment, Launch, OutputFile};

/// What a start script may run beside the broker, to take its output or to wait. `(sd-pam)` belongs to `PAMName`.
pub(super) const HELPERS: [&str; 8] = ["(sd-pam)", "cat", "cronolog", "logger", "rotatelogs", "sleep", "tail", "tee"];

pub(super) struct NodeProcess {
    pub info: ProcessInfo,
    pub command_line: CommandLine,
}

/// Whether a directory exists, and its mode lets this user in. With an ACL, the group's bits are the most that it allows.
fn may_enter(dir: &Path, uid: u32, groups: &[u32]) -> bool {
    dir.metadata().is_ok_and(|it| {
        let has_acl = rustix::fs::getxattr(dir, "system.posix_acl_access", &mut [0_u8; 0][..]).is_ok();
        let bits = if it.uid() == uid {
            0o100
        } else if groups.contains(&it.gid()) {
            0o010
        } else if has_acl {
            0o011
        } else {
            0o001
        };
        uid == 0 || it.mode() & bits != 0
    })
}

fn has_ended() -> HostError {
    HostError::Refused("its process has just ended, or belongs to another user".to_owned())
}

/// The processes of a unit or a container that the new start command would not start again.
pub(super) fn other_programs(processes: Vec<ProcessInfo>) -> Result<Vec<ProcessInfo>, HostError> {
    let is_node = |process: &ProcessInfo| CommandLine::parse(&process.words).is_some();
    let is_helper = |process: &ProcessInfo| process.words.is_empty() || HELPERS.contains(&process.program());
    let mut wrappers: Vec<u32> = Vec::new();
    for process in processes.iter().filter(|it| is_node(it)) {
        wrappers.extend(process.ancestors()?.0.iter().map(|wrapper| wrapper.id.pid));
    }
    Ok(processes.into_iter().filter(|it| !is_node(it) && !is_helper(it) && !wrappers.contains(&it.id.pid)).collect())
}

impl NodeProcess {
    pub(super) fn all(pids: &[u32]) -> Result<Vec<NodeProcess>, HostError> {
        let node = |info: ProcessInfo| Some(NodeProcess { command_line: CommandLine::parse(&info.words)?, info });
        Ok(ProcessInfo::read_all(pids)?.into_iter().filter_map(node).collect())
    }

    /// The oldest, because a child process has its parent's command line for a moment.
    pub(super) fn find(pids: &[u32]) -> Result<Option<NodeProcess>, HostError> {
        let found = NodeProcess::all(pids)?;
        if found.iter().any(|process| process.command_line.file != found[0].command_line.file) {
            return refuse("its service runs several nodes, which would stop together");
        }
        Ok(found.into_iter().min_by_key(|process| process.id().start_ticks))
    }

    pub(super) fn id(&self) -> ProcessId {
        self.info.id
    }

    /// Sends SIGTERM, unless it has ended.
    pub(super) fn terminate(&self) -> Result<(), HostError> {
        let pid = self.id().pid;
        match Pid::from_raw(pid as i32).map(|pid| kill_process(pid, Signal::TERM)) {
            Some(Err(error)) if error != Errno::SRCH => refuse(format!("cannot signal process {pid}: {error}")),
            _ => Ok(()),
        }
    }

    pub(super) fn properties_file(&self) -> Option<PathBuf> {
        Some(processes::link(self.id().pid, "cwd")?.join(self.command_line.file.as_ref()?))
    }

    /// The directories whose locks it holds, as it sees them.
    pub(super) fn log_dirs(&self) -> impl Iterator<Item = PathBuf> + use<> {
        let descriptors = std::fs::read_dir(format!("/proc/{}/fd", self.id().pid)).into_iter().flatten().flatten();
        let locks = descriptors.filter_map(|entry| entry.path().read_link().ok()).filter(|it| it.ends_with(".lock"));
        locks.map(|lock| kedge_files::parent(&lock).to_owned())
    }

    /// Whether it holds the lock of one of this node's log directories. Neither its file nor its command line need have its ID.
    pub(super) fn is_node_of(&self, assignment: &Assignment) -> bool {
        self.log_dirs().any(|dir| {
            let path = format!("/proc/{}/root{}/{META_PROPERTIES}", self.id().pid, dir.display());
            let Ok(file) = Properties::parse(&references::text_of(Path::new(&path))) else { return false };
            // Before Kafka 2.4, the file has no cluster ID. The check of the host then asks the broker's ZooKeeper.
            file.get("broker.id").or(file.get("node.id")) == Some(&assignment.node_id.to_string())
                && file.get("cluster.id").is_none_or(|id| id == assignment.cluster_id)
        })
    }

    /// None unless its standard output is a file to which it may write.
    pub(super) fn output_file(&self) -> Result<Option<OutputFile>, HostError> {
        let pid = self.id().pid;
        let info = processes::read(pid, "fdinfo/1")?.unwrap_or_default();
        let flags = info.lines().find_map(|line| u32::from_str_radix(line.strip_prefix("flags:")?.trim(), 8).ok());
        let is_writable =
            flags.is_some_and(|flags| OFlags::from_bits_retain(flags).intersects(OFlags::WRONLY | OFlags::RDWR));
        let file = std::fs::metadata(format!("/proc/{pid}/fd/1")).ok().filter(|file| file.is_file() && is_writable);
        let parts = file.zip(processes::link(pid, "fd/1"));
        Ok(parts.map(|(file, path)| OutputFile { path, device_and_inode: (file.dev(), file.ino()) }))
    }

    /// Its variables, as it got them.
    pub(super) fn environment(&self) -> Result<BTreeMap<String, String>, HostError> {
        let text = processes::read(self.id().pid, "environ")?.ok_or_else(has_ended)?;
        let variables = text.split('\0').filter_map(|entry| entry.split_once('='));
        Ok(variables.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }

    pub(super) fn launch(&self) -> Result<Launch, HostError> {
        if self.command_line.file.is_none() || self.command_line.reads_environment {
            return refuse("its process takes its settings from variables, and not only from a properties file");
        }
        self.launch_as_it_is()
    }

    /// It may have no properties file, or not all settings in it.
    pub(super) fn launch_as_it_is(&self) -> Result<Launch, HostError> {
        let (pid, line) = (self.id().pid, &self.command_line);
        let read = |name: &str| processes::read(pid, name)?.ok_or_else(has_ended);
        let facts = read("status")? + &read("limits")?;
        let numbers = |label: &str| -> Vec<u32> {
            let values = facts.lines().find_map(|line| line.strip_prefix(label)).unwrap_or_default();
            values.split_whitespace().filter_map(|word| word.parse().ok()).collect()
        };
        // That is the effective ID, and the hard limit.
        let second = |label: &str| numbers(label).get(1).copied().ok_or_else(has_ended);
        let (uid, gid, groups) = (second("Uid:")?, second("Gid:")?, numbers("Groups:"));
        let working_dir = processes::link(pid, "cwd").ok_or_else(has_ended)?;
        // After `sudo -u`, that is often an administrator's home. No relative path can have worked there.
        let working_dir =
            if may_enter(&working_dir, uid, &[groups.as_slice(), &[gid]].concat()) { working_dir } else { "/".into() };
        let mut environment = self.environment()?;
        let dropped_options = line.add_to(&mut environment, &working_dir);
        let libraries_dir = (environment.get("CLASSPATH").filter(|_| line.is_java).into_iter())
            .flat_map(std::env::split_paths)
            .filter_map(|entry| Some(working_dir.join(entry.parent()?)))
            .find(|dir| has_broker_jar(dir));
        let options = all_jvm_options(|name| environment.get(name).cloned()) + " " + &line.jvm_options.join(" ");
        let (log_levels, log4j_problem) = match log4j::Levels::read(&options, &working_dir) {
            Ok(levels) => (levels.as_ref().map(log_levels::changed).unwrap_or_default(), None),
            Err(error) => (Default::default(), Some(error.to_string())),
        };
        Ok(Launch {
            uid,
            gid,
            groups,
            open_files_max: second("Max open files")?.into(),
            properties_file: line.file.as_ref().map(|file| working_dir.join(file)),
            working_dir,
            environment,
            overrides: line.overrides.clone(),
            libraries_dir,
            dropped_options,
            log_levels,
            log4j_problem,
        })
    }
}
