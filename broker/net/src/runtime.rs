//! Builds tokio runtimes that can be shut down while a task is inside [`may_block`](crate::blocking::may_block).
//!
//! Such a task has handed its worker to another thread, so tokio does not wait for it before it stops the timers. The task then continues,
//! and its next timer panics, which aborts the process. Tokio does wait until its workers have dropped all other tasks, so each runtime
//! gets one task that cannot be dropped until the other threads have stopped.

use std::{future::pending, io, sync::Arc};

use parking_lot::{Condvar, Mutex};
use tokio::runtime::{Builder, Runtime};

#[derive(Default)]
struct ThreadCount {
    running: Mutex<usize>,
    decreased: Condvar,
}

struct WaitsForOtherThreads(Arc<ThreadCount>);

impl Drop for WaitsForOtherThreads {
    fn drop(&mut self) {
        // One of the runtime's own threads drops this, so whoever shuts the runtime down decides how long to wait for a thread that hangs.
        self.0.decreased.wait_while(&mut self.0.running.lock(), |running| *running > 1);
    }
}

/// Builds a multi-threaded runtime with timers and I/O.
///
/// During the shutdown, one worker waits for the blocked threads. If it is the only worker, the remaining tasks live until then.
pub fn build(builder: &mut Builder) -> io::Result<Runtime> {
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
    use std::{sync::mpsc, time::Duration};

    use super::*;
    use crate::blocking::may_block;

    #[test]
    fn a_task_that_blocks_during_the_shutdown_does_not_panic() {
        for workers in [1, 2, 4] {
            let runtime = build(Builder::new_multi_thread().worker_threads(workers)).unwrap();
            let (blocks, is_blocking) = mpsc::channel();
            let (release, is_released) = mpsc::channel();
            let task = runtime.spawn(async move {
                may_block(move || {
                    blocks.send(()).unwrap();
                    // Return only after the shutdown has begun, and the workers have had time to stop.
                    is_released.recv().unwrap();
                    std::thread::sleep(Duration::from_millis(300));
                });
                tokio::time::sleep(Duration::from_secs(60)).await;
            });
            is_blocking.recv().unwrap();
            // The thread that takes over the worker has to be running.
            runtime.block_on(runtime.spawn(async {})).unwrap();
            runtime.shutdown_background();
            release.send(()).unwrap();
            let ended = Builder::new_current_thread().build().unwrap().block_on(task).unwrap_err();
            assert!(ended.is_cancelled(), "with {workers} workers: {ended}");
        }
    }
}
