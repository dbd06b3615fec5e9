//! The CPU time of another process, in nanoseconds. /proc/PID/stat counts only hundredths of a second.

use std::fs;
use std::io;
use std::time::Duration;

/// A JVM has to run with `-XX:-UseDynamicNumberOfCompilerThreads`, or the time of its compiler threads that have ended is included.
pub(crate) fn without_compilers(pid: u32) -> io::Result<Duration> {
    let mut compilers = Duration::ZERO;
    for task in fs::read_dir(format!("/proc/{pid}/task"))? {
        let task = task?.path();
        // Other threads may end at any time.
        if fs::read_to_string(task.join("comm")).is_ok_and(|name| name.contains("CompilerThre")) {
            let times = fs::read_to_string(task.join("schedstat")).unwrap_or_default();
            compilers += Duration::from_nanos(times.split(' ').next().and_then(|ns| ns.parse().ok()).unwrap_or(0));
        }
    }
    Ok(of_all_threads(pid)?.saturating_sub(compilers))
}

#[expect(
    unsafe_code,
    reason = "rustix has no clock of another process; each call writes only to the variable that it is given"
)]
fn of_all_threads(pid: u32) -> io::Result<Duration> {
    let (mut clock, mut time) = (0, libc::timespec { tv_sec: 0, tv_nsec: 0 });
    match unsafe { libc::clock_getcpuclockid(pid as libc::pid_t, &raw mut clock) } {
        0 if unsafe { libc::clock_gettime(clock, &raw mut time) } == 0 => {
            Ok(Duration::new(time.tv_sec as u64, time.tv_nsec as u32))
        }
        0 => Err(io::Error::last_os_error()),
        code => Err(io::Error::from_raw_os_error(code)),
    }
}
