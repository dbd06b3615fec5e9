//! The conditions of a run: the machine and who else uses it, the build, and the date.

use std::{
    io,
    path::{Path, PathBuf},
    process::Command,
    time::SystemTime,
};

use chrono::{DateTime, Utc};
use kedge_harness::benchmark::{Usage, foreign_share};
use sha2::{Digest, Sha256};

/// More than any case writes between two calls of [`prepare_memory`], at its usual size.
const PREPARED_BYTES: usize = 2_500 << 20;

/// Writes the dirty pages of earlier work to disk, and then touches and frees memory. The first use of a page can cost a virtual
/// machine several times as much as a later one, and the system that is measured next would pay for it.
pub(crate) fn prepare_memory() {
    rustix::fs::sync();
    drop(std::hint::black_box(vec![1_u8; PREPARED_BYTES]));
}

/// Processor time until now.
pub(crate) fn usage() -> Usage {
    let processes = std::fs::read_dir("/proc").unwrap().filter_map(|entry| {
        let path = entry.ok()?.path();
        let is_process = path.file_name()?.to_str()?.starts_with(|first: char| first.is_ascii_digit());
        // One that has just ended is its parent's time already.
        is_process.then(|| std::fs::read_to_string(path.join("stat")).ok())?
    });
    let processes: Vec<String> = processes.collect();
    Usage::read(&read("/proc/stat"), processes.iter().map(String::as_str), std::process::id())
}

/// The share of the machine that others have had since then, in percent.
pub(crate) fn foreign_percent(before: &Usage) -> f64 {
    100.0 * foreign_share(before, &usage())
}

/// Processors, memory, kernel.
pub(crate) fn describe() -> String {
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    let (model, memory) = (value_of("/proc/cpuinfo", "model name"), value_of("/proc/meminfo", "MemTotal"));
    let kibibytes: u64 = memory.trim_end_matches(" kB").parse().unwrap_or(0);
    let kernel = read("/proc/sys/kernel/osrelease");
    // Version and series; what follows names a build.
    let kernel = kernel.splitn(3, '.').take(2).collect::<Vec<_>>().join(".");
    format!("{processors} × {model}, {} GiB, Linux {kernel}", kibibytes.div_ceil(1 << 20))
}

/// The commit of the source tree, unless a file in it has uncommitted changes.
pub(crate) fn commit() -> Option<String> {
    let git = |args: &[&str]| {
        let output = Command::new("git").args(args).current_dir(env!("CARGO_MANIFEST_DIR")).output().ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    };
    git(&["status", "--porcelain", "--untracked-files=no"]).filter(String::is_empty)?;
    git(&["rev-parse", "--short=8", "HEAD"])
}

/// A Kedge binary.
#[derive(Clone)]
pub(crate) struct Binary {
    /// Absolute, because nodes start in other directories.
    pub(crate) path: PathBuf,
    /// In hexadecimal.
    pub(crate) sha256: String,
}

impl Binary {
    pub(crate) fn read(path: PathBuf) -> io::Result<Binary> {
        let sha256 = Sha256::digest(std::fs::read(&path)?).iter().map(|byte| format!("{byte:02x}")).collect();
        Ok(Binary { path: std::path::absolute(path)?, sha256 })
    }
}

/// In UTC.
pub(crate) fn today() -> String {
    DateTime::<Utc>::from(SystemTime::now()).date_naive().to_string()
}

/// What stands behind the colon of a `name : value` line.
fn value_of(file: &str, name: &str) -> String {
    let text = read(file);
    let value = text.lines().find_map(|line| line.strip_prefix(name)?.trim_start().strip_prefix(':'));
    value.unwrap_or("unknown").trim().to_owned()
}

fn read(file: impl AsRef<Path>) -> String {
    std::fs::read_to_string(file).unwrap()
}
