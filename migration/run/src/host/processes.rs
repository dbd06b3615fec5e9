//! Reads the host's processes from `/proc`.

use std::{
    fs,
    io::ErrorKind,
    path::{Path, PathBuf},
};

use kedge_plan::state::ProcessId;
use rustix::io::Errno;

use super::HostError;

/// Positions in `/proc/PID/stat`, counted from the state.
const PARENT_FIELD: usize = 1;
const THREADS_FIELD: usize = 17;
const START_TIME_FIELD: usize = 19;
const SHELLS: [&str; 7] = ["ash", "bash", "busybox", "dash", "ksh", "sh", "zsh"];
/// Programs that start one command, and end with it.
const LAUNCHERS: [&str; 10] =
    ["chpst", "docker-init", "dumb-init", "flock", "nohup", "runuser", "setsid", "su", "sudo", "tini"];

pub(super) struct ProcessInfo {
    pub id: ProcessId,
    pub parent: u32,
    /// Empty while it exits. They may contain passwords.
    pub words: Vec<String>,
}

/// A file of `/proc/PID`. None if the process has ended.
pub(super) fn read(pid: u32, name: &str) -> Result<Option<String>, HostError> {
    let path = PathBuf::from(format!("/proc/{pid}/{name}"));
    match fs::read(&path) {
        Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
        Err(error) if error.kind() == ErrorKind::NotFound || Errno::from_io_error(&error) == Some(Errno::SRCH) => {
            Ok(None)
        }
        Err(error) => Err(HostError::File(path, error)),
    }
}

/// A link of `/proc/PID`. None if the process has ended, or belongs to another user.
pub(super) fn link(pid: u32, name: &str) -> Option<PathBuf> {
    fs::read_link(format!("/proc/{pid}/{name}")).ok().map(|path| PathBuf::from(path.to_string_lossy().as_ref()))
}

pub(super) fn all() -> Result<Vec<u32>, HostError> {
    let root = Path::new("/proc");
    let entries: Vec<fs::DirEntry> = fs::read_dir(root).and_then(Iterator::collect).map_err(HostError::at(root))?;
    Ok(entries.iter().filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect())
}

/// The control group in the hierarchy that systemd manages.
pub(super) fn control_group(pid: u32) -> Result<Option<PathBuf>, HostError> {
    let text = read(pid, "cgroup")?.unwrap_or_default();
    let of_hierarchy = |name: &str| text.lines().find_map(|line| line.split_once(':')?.1.strip_prefix(name));
    let groups = [of_hierarchy(":"), of_hierarchy("name=systemd:")].into_iter().flatten();
    // Where both are mounted, systemd may have left one of them unused.
    Ok(groups.max_by_key(|path| (path.contains(".service") || path.contains(".scope"), path.len())).map(PathBuf::from))
}

pub(super) fn in_control_group(group: &str) -> Result<Vec<u32>, HostError> {
    let mut pids = Vec::new();
    if group.is_empty() {
        return Ok(pids);
    }
    for pid in all()? {
        let is_in_group =
            |line: &str| line.splitn(3, ':').nth(2).is_some_and(|path| Path::new(path).starts_with(group));
        if read(pid, "cgroup")?.is_some_and(|groups| groups.lines().any(is_in_group)) {
            pids.push(pid);
        }
    }
    Ok(pids)
}

pub(super) fn is_in_container(pid: u32) -> bool {
    link(pid, "ns/pid").is_some_and(|namespace| Some(namespace) != link(std::process::id(), "ns/pid"))
}

pub(super) fn is_alive(id: ProcessId) -> Result<bool, HostError> {
    Ok(ProcessInfo::read(id.pid)?.is_some_and(|process| process.id == id))
}

impl ProcessInfo {
    /// None once all its threads have ended. Until then it keeps its file locks.
    pub(super) fn read(pid: u32) -> Result<Option<ProcessInfo>, HostError> {
        let Some((words, stat)) = read(pid, "cmdline")?.zip(read(pid, "stat")?) else { return Ok(None) };
        let fields: Vec<&str> = stat.rsplit(')').next().unwrap_or_default().split_whitespace().collect();
        if matches!(fields.first(), Some(&"Z" | &"X")) && matches!(fields.get(THREADS_FIELD), Some(&"0" | &"1")) {
            return Ok(None);
        }
        let parse = || {
            Some(ProcessInfo {
                id: ProcessId { pid, start_ticks: fields.get(START_TIME_FIELD)?.parse().ok()? },
                parent: fields.get(PARENT_FIELD)?.parse().ok()?,
                words: words.split_terminator('\0').map(str::to_owned).collect(),
            })
        };
        Ok(parse())
    }

    pub(super) fn read_all(pids: &[u32]) -> Result<Vec<ProcessInfo>, HostError> {
        pids.iter().filter_map(|pid| ProcessInfo::read(*pid).transpose()).collect()
    }

    /// The name of its executable. A login shell has a dash before it, and some programs replace it with a title.
    pub(super) fn program(&self) -> &str {
        let word = self.words.first().map_or("", String::as_str);
        let path = if word.starts_with('/') { word } else { word.split([' ', ':']).next().unwrap_or_default() };
        path.rsplit('/').next().unwrap_or_default().trim_start_matches('-')
    }

    /// For messages. It has no argument that could be a secret.
    pub(super) fn name(&self) -> String {
        let is_class =
            |word: &&String| word.starts_with("org.") || word.starts_with("kafka.") || word.starts_with("io.");
        let detail = match self.program() {
            "java" => self.words.iter().find(is_class),
            program if program.starts_with("python") || self.is_shell() => {
                self.words.get(1).filter(|it| it.starts_with('/'))
            }
            _ => None,
        };
        format!("{}{} (process {})", self.program(), detail.map(|it| format!(" {it}")).unwrap_or_default(), self.id.pid)
    }

    pub(super) fn is_zookeeper(&self) -> bool {
        self.words.iter().any(|word| word.starts_with("org.apache.zookeeper.server."))
    }

    fn is_shell(&self) -> bool {
        SHELLS.contains(&self.program())
    }

    /// The shells and launchers that wait for this process, from the nearest, and the first ancestor that is neither.
    pub(super) fn ancestors(&self) -> Result<(Vec<ProcessInfo>, Option<ProcessInfo>), HostError> {
        let mut wrappers: Vec<ProcessInfo> = Vec::new();
        loop {
            match ProcessInfo::read(wrappers.last().unwrap_or(self).parent)? {
                Some(it) if it.id.pid != 1 && (it.is_shell() || LAUNCHERS.contains(&it.program())) => wrappers.push(it),
                other => return Ok((wrappers, other)),
            }
        }
    }
}
