//! How a hung log directory returns: the broker starts again in the same process (`docs/decisions/durability.md#a-disk-that-hangs`).
//!
//! That also interrupts the partitions of the working directories. So a disk has to answer promptly several times first, and one
//! that hangs again soon after such a restart stays offline for a while.

use std::{
    os::unix::process::CommandExt as _,
    path::Path,
    process::Command,
    sync::{
        Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use kedge_log::{DiskWatch, probe_log_dir};

use crate::ReplicaManager;

/// The pause between two tries to write to a hung directory whose stuck operations have ended.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// A probe that takes longer counts as failed.
const PROBE_TIME_MAX: Duration = Duration::from_secs(1);
/// How many probes in a row have to succeed.
const PROBES_NEEDED: u32 = 3;
/// How long a broker that has restarted itself runs before it does so again for a directory that has returned.
const RESTART_INTERVAL_MIN: Duration = Duration::from_secs(600);
/// Set in the environment of a broker that has restarted itself.
const RESTARTED_VARIABLE: &str = "KEDGE_HAS_RESTARTED_ITSELF";

static IS_FORBIDDEN: AtomicBool = AtomicBool::new(false);

/// Decides when a directory has returned.
struct Probation {
    has_restarted: bool,
    good_probes: u32,
}

impl Probation {
    /// Takes how long a probe took, or None if it failed. True if the broker is to restart now.
    fn is_passed_after(&mut self, probe: Option<Duration>, uptime: Duration) -> bool {
        let is_good = probe.is_some_and(|took| took <= PROBE_TIME_MAX);
        self.good_probes = if is_good { self.good_probes + 1 } else { 0 };
        self.good_probes >= PROBES_NEEDED && (!self.has_restarted || uptime >= RESTART_INTERVAL_MIN)
    }
}

/// Waits until the stuck operations of a hung directory have ended, and it takes writes again. This thread may hang in it too.
pub(crate) fn await_return(manager: &Weak<ReplicaManager>, watch: &DiskWatch, path: &Path, started: Instant) {
    let mut probation = Probation { has_restarted: std::env::var_os(RESTARTED_VARIABLE).is_some(), good_probes: 0 };
    while manager.strong_count() > 0 {
        std::thread::sleep(PROBE_INTERVAL);
        let began = Instant::now();
        let probe = (watch.is_idle() && probe_log_dir(path).is_ok()).then(|| began.elapsed());
        if probation.is_passed_after(probe, started.elapsed()) {
            manager.upgrade().inspect(|manager| _ = manager.disk_returned.send_replace(true));
            return;
        }
    }
}

/// Makes [`restart_process`] fail from now on, because the operator wants the node to stay down.
pub fn forbid_restart() {
    IS_FORBIDDEN.store(true, Ordering::Release);
}

/// Runs this program again in this process, with the same arguments. It returns only if that fails.
///
/// The kernel first ends all other threads, and waits for those that are stuck in a disk. So no operation of this process can overlap
/// with the next start, which recovers the logs of a directory that was not closed.
pub fn restart_process() -> std::io::Error {
    if IS_FORBIDDEN.load(Ordering::Acquire) {
        return std::io::Error::other("the node was told to stop");
    }
    let mut args = std::env::args_os();
    let name = args.next().unwrap_or_default();
    match std::env::current_exe() {
        Ok(program) => Command::new(program).arg0(name).args(args).env(RESTARTED_VARIABLE, "true").exec(),
        Err(error) => error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FAST: Option<Duration> = Some(Duration::from_millis(5));

    #[test]
    fn a_directory_returns_after_three_prompt_probes_in_a_row() {
        let mut probation = Probation { has_restarted: false, good_probes: 0 };
        let probes = [FAST, FAST, None, FAST, FAST, Some(Duration::from_secs(20)), FAST, FAST, FAST];
        assert_eq!(probes.into_iter().position(|probe| probation.is_passed_after(probe, Duration::ZERO)), Some(8));
    }

    #[test]
    fn a_disk_that_hangs_again_does_not_keep_the_broker_restarting() {
        let mut probation = Probation { has_restarted: true, good_probes: 0 };
        assert_eq!((0..).find(|seconds| probation.is_passed_after(FAST, Duration::from_secs(*seconds))), Some(600));
    }
}
