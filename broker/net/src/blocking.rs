//! Work that holds its thread for longer than a task should: the thread's other tasks go elsewhere meanwhile.

mod hanging;

use std::{future::poll_fn, pin::pin};

use tokio::{
    runtime::{Handle, RuntimeFlavor},
    task::JoinError,
};

pub use self::hanging::{limit_threads_at_risk, may_hang, threads_that_may_hang};

/// Up to as many records or partitions a task takes in like anything else; more may take milliseconds.
const MANY: usize = 100;

/// Runs what blocks on the disk, or computes for milliseconds, without holding up the other tasks of this thread, where the runtime
/// has other threads at all.
pub fn may_block<R>(f: impl FnOnce() -> R) -> R {
    if has_more_threads() { tokio::task::block_in_place(|| hanging::without_tasks(f)) } else { f() }
}

/// [`may_block`] for each step of `work`.
pub async fn may_block_in_each_step<T>(work: impl Future<Output = T>) -> T {
    let mut work = pin!(work);
    poll_fn(|context| may_block(|| work.as_mut().poll(context))).await
}

/// Runs what may block for long on a thread for such work. A runtime of one thread does it in turn, so that its tasks run in the same
/// order every time. An error is a panic: when a runtime shuts down and cancels the work, whoever waits for it is next.
pub async fn elsewhere<R: Send + 'static>(f: impl FnOnce() -> R + Send + 'static) -> Result<R, JoinError> {
    #[expect(clippy::disallowed_methods, reason = "no simulation has more than one thread")]
    let ended = if has_more_threads() {
        tokio::task::spawn_blocking(|| hanging::without_tasks(f)).await
    } else {
        tokio::spawn(async { f() }).await
    };
    match ended {
        Err(error) if error.is_cancelled() => std::future::pending().await,
        ended => ended,
    }
}

/// Whether the present runtime has several threads. That of a simulation has not.
pub fn has_more_threads() -> bool {
    Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread)
}

/// The same for work over `count` records or partitions; a few are no reason to move anything.
pub fn may_take_long<R>(count: usize, f: impl FnOnce() -> R) -> R {
    if count > MANY { may_block(f) } else { f() }
}

/// The same where counting them all would be such work.
pub fn may_take_long_over<R>(items: impl Iterator, f: impl FnOnce() -> R) -> R {
    if are_many(items) { may_block(f) } else { f() }
}

/// Whether work over these records or partitions may take milliseconds.
pub fn are_many(mut items: impl Iterator) -> bool {
    items.nth(MANY).is_some()
}
