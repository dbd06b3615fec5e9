//! Tells a deadlock inside librdkafka (`docs/limits.md`) from a client that a broker keeps waiting.

use std::{collections::BTreeSet, fs, path::PathBuf, thread::sleep, time::Duration};

/// Each client has one such thread. Its timers wake it every second, whatever the brokers do.
const MAIN_THREAD: &str = "rdk:main";
const OBSERVATION_TIME: Duration = Duration::from_secs(5);

/// Whether the main thread of a client in this process sleeps without ever waking.
pub(super) fn is_deadlocked(pid: u32) -> bool {
    let before = sleeping_main_threads(pid);
    sleep(OBSERVATION_TIME);
    !before.is_disjoint(&sleeping_main_threads(pid))
}

/// Each with the number of times that it has gone to sleep.
fn sleeping_main_threads(pid: u32) -> BTreeSet<(PathBuf, u64)> {
    let sample = |thread: PathBuf| {
        let status = fs::read_to_string(thread.join("status")).ok()?;
        let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
        let n_sleeps = field("voluntary_ctxt_switches:")?.parse().ok()?;
        (field("Name:")? == MAIN_THREAD && field("State:")?.starts_with('S')).then_some((thread, n_sleeps))
    };
    let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    threads.filter_map(|thread| sample(thread.path())).collect()
}
