//! Builds tokio runtimes that can be shut down while a task is inside `may_block`.
//!
//! Such a task has handed its worker to another thread, so tokio does not wait for it before it stops the timers. The task then continues,
//! and its next timer panics, which aborts the process. Tokio does wait until its workers have dropped all other tasks, so each runtime
//! gets one task that cannot be dropped until the other threads have stopped.

use std::{future::pending, io, sync::Arc, time::Duration};

use parking_lot::{Condvar, Mutex};
use tokio::runtime::{Builder, Runtime};

/// Limits the wait for a thread that hangs.
const WAIT_MAX: Duration = Duration::from_secs(60);

#[derive(Default)]
struct ThreadCount {
    running: Mutex<usize>,
    decreased: Condvar,
}

struct WaitsForOtherThreads(Arc<ThreadCount>);

impl Drop for WaitsForOtherThreads {
    fn drop(&mut self) {
        // One of the runtime's own threads drops this.
        self.0.decreased.wait_while_for(&mut self.0.running.lock(), |running| *running > 1, WAIT_MAX);
    }
}

/// Builds a runtime with timers and I/O.
pub(super) fn build(builder: &mut Builder) -> io::Result<Runtime> {
    let count = Arc::new(ThreadCount::default());
    let on_start = count.clone();
    builder.on_thread_start(move || *on_start.running.lock() += 1);
    let on_stop = count.clone();
    builder.on_thread_stop(move || {
        *on_stop.running.lock() -= 1;
        on_stop.decreased.notify_one();
    });
    let runtime = builder.enable_all().build()?;
    let guard = WaitsForOtherThreads(count);
    runtime.spawn(async move {
        let _guard = guard;
        pending::<()>().await;
    });
    Ok(runtime)
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use kedge_net::blocking::may_block;

    use super::*;

    /// Shuts the runtime down while a task blocks, and returns whether the task panics at its next timer.
    fn task_panics(runtime: Runtime) -> bool {
        let (blocks, is_blocking) = mpsc::channel();
        let task = runtime.spawn(async move {
            may_block(|| {
                // Only after the shutdown has begun, and with time for the workers to stop.
                let (release, is_released) = mpsc::channel::<()>();
                blocks.send(release).unwrap();
                is_released.recv().unwrap();
                std::thread::sleep(Duration::from_millis(300));
            });
            tokio::time::sleep(WAIT_MAX).await;
        });
        let release = is_blocking.recv().unwrap();
        // The thread that takes over the worker has to be running.
        runtime.block_on(runtime.spawn(async {})).unwrap();
        runtime.shutdown_background();
        release.send(()).unwrap();
        Builder::new_current_thread().build().unwrap().block_on(task).unwrap_err().is_panic()
    }

    #[test]
    fn a_task_that_blocks_during_the_shutdown_does_not_panic() {
        for workers in [1, 2, 4] {
            assert!(!task_panics(build(Builder::new_multi_thread().worker_threads(workers)).unwrap()));
        }
    }
}
