//! A wall clock of its own for a Kedge process, through libfaketime. The monotonic clock stays the machine's.

use std::{fs, path::PathBuf, process::Command, time::Duration};

/// The dynamic linker expands `$LIB`.
const LIBRARY: &str = "/usr/$LIB/faketime/libfaketimeMT.so.1";

/// The file from which a node's processes read the offset of their clock, once a second.
pub(super) struct Clock(PathBuf);

impl Clock {
    pub(super) fn create(file: PathBuf) -> Clock {
        let clock = Clock(file);
        clock.set(Duration::ZERO);
        clock
    }

    pub(super) fn set(&self, ahead: Duration) {
        let draft = self.0.with_extension("new");
        fs::write(&draft, format!("+{}\n", ahead.as_secs())).unwrap();
        fs::rename(&draft, &self.0).unwrap();
    }

    /// The same command with this clock. It goes through `env`, so that the programs that enter a host keep the real one.
    pub(super) fn command(&self, command: &Command) -> Command {
        let mut with_clock = Command::new("env");
        with_clock.arg(format!("LD_PRELOAD={LIBRARY}")).arg(format!("FAKETIME_TIMESTAMP_FILE={}", self.0.display()));
        with_clock.args(["FAKETIME_CACHE_DURATION=1", "FAKETIME_DONT_FAKE_MONOTONIC=1", "NO_FAKE_STAT=1"]);
        with_clock.arg(command.get_program()).args(command.get_args());
        with_clock
    }

    /// Whether a process has loaded the library. The linker only warns if it is missing.
    pub(super) fn is_used_by(pid: u32) -> bool {
        fs::read_to_string(format!("/proc/{pid}/maps")).is_ok_and(|maps| maps.contains("libfaketime"))
    }

    /// Removes what the library leaves behind if its process is killed. A later process with the same ID would not start.
    pub(super) fn clean_up_after(pid: u32) {
        for file in [format!("/dev/shm/faketime_shm_{pid}"), format!("/dev/shm/sem.faketime_sem_{pid}")] {
            // A process that exits normally has removed them.
            let _ = fs::remove_file(file);
        }
    }
}
