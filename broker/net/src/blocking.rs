//! Work that holds its thread for longer than a task should: the thread's other tasks go elsewhere meanwhile.

use std::{
    future::poll_fn,
    pin::pin,
    sync::atomic::{AtomicUsize, Ordering},
};

use tokio::{
    runtime::{Handle, RuntimeFlavor},
    task::JoinError,
};

/// Up to as many records or partitions a task takes in like anything else; more may take milliseconds.
const MANY: usize = 100;

/// Runs what blocks on the disk, or computes for milliseconds, without holding up the other tasks of this thread, where the runtime
/// has other threads at all.
pub fn may_block<R>(f: impl FnOnce() -> R) -> R {
    if has_more_threads() { tokio::task::block_in_place(f) } else { f() }
}

/// How many of the runtime's threads may be inside [`may_hang`] without having handed their tasks over, and how many are.
static AT_RISK_MAX: AtomicUsize = AtomicUsize::new(usize::MAX);
static AT_RISK: AtomicUsize = AtomicUsize::new(0);
/// How many other threads are inside it.
static HANDED_OVER: AtomicUsize = AtomicUsize::new(0);

/// Keeps half of the present runtime's threads for other work, whatever happens inside [`may_hang`].
pub fn limit_threads_at_risk() {
    AT_RISK_MAX.store(Handle::current().metrics().num_workers() / 2, Ordering::Relaxed);
}

/// Runs what returns within microseconds, unless a disk hangs. [`may_block`] would cost more than the work, so it is used only when
/// [too many threads](limit_threads_at_risk) are in here.
pub fn may_hang<R>(f: impl FnOnce() -> R) -> R {
    let at_risk_max = AT_RISK_MAX.load(Ordering::Relaxed);
    if at_risk_max == usize::MAX {
        return f();
    }
    let one_more = |count: usize| (count < at_risk_max).then_some(count + 1);
    if AT_RISK.try_update(Ordering::Relaxed, Ordering::Relaxed, one_more).is_err() {
        HANDED_OVER.fetch_add(1, Ordering::Relaxed);
        let result = may_block(f);
        HANDED_OVER.fetch_sub(1, Ordering::Relaxed);
        return result;
    }
    let result = f();
    AT_RISK.fetch_sub(1, Ordering::Relaxed);
    result
}

/// How many threads of the runtime's pool for blocking work are inside [`may_hang`].
pub fn threads_that_may_hang() -> usize {
    HANDED_OVER.load(Ordering::Relaxed)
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
    let ended =
        if has_more_threads() { tokio::task::spawn_blocking(f).await } else { tokio::spawn(async { f() }).await };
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
    may_take_long(items.take(MANY + 1).count(), f)
}
