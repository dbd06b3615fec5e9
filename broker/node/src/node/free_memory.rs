//! Returns freed memory to the operating system.
//!
//! mimalloc, which Rust code uses, returns memory only during later allocations. glibc, which the C libraries use, returns only what lies at
//! the end of a heap. So a process would keep most of what a burst of requests has taken. A container's limit counts that memory, and the
//! page cache cannot use it.

use std::time::{Duration, Instant};

const INTERVAL_MIN: Duration = Duration::from_secs(10);
/// The pause after a run is at least this many times as long as the run, during which other threads may wait for the allocator.
const PAUSE_FACTOR: u32 = 200;

/// Starts a thread that does so until the process ends.
pub fn keep_returning() -> std::io::Result<()> {
    let run = || {
        let mut pause = INTERVAL_MIN;
        loop {
            std::thread::sleep(pause);
            let began = Instant::now();
            trim();
            pause = INTERVAL_MIN.max(began.elapsed() * PAUSE_FACTOR);
        }
    };
    std::thread::Builder::new().name("free-memory".to_owned()).spawn(run).map(drop)
}

fn trim() {
    mimalloc::collect(true);
    #[cfg(target_env = "gnu")]
    #[expect(unsafe_code, reason = "it takes no pointer, and any thread may call it")]
    unsafe {
        libc::malloc_trim(0);
    }
}

#[cfg(test)]
mod tests {
    /// One small allocation would keep a whole huge page, also where the system gives them to every process.
    #[test]
    fn the_process_gets_no_transparent_huge_pages() {
        super::trim();
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        assert!(!status.contains("THP_enabled:\t1"), "{status}");
    }
}
