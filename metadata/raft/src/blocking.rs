//! Work that holds its thread for longer than a task should.

use tokio::{
    runtime::{Handle, RuntimeFlavor},
    task::JoinHandle,
};

/// Starts `work` on a thread for blocking work. A runtime of one thread runs it as a task instead, as `kedge_net::blocking` does, because
/// no seed of a simulation can decide when another thread finishes.
pub(crate) fn spawn<R: Send + 'static>(work: impl FnOnce() -> R + Send + 'static) -> JoinHandle<R> {
    match Handle::current().runtime_flavor() {
        RuntimeFlavor::CurrentThread => tokio::spawn(async { work() }),
        #[expect(clippy::disallowed_methods, reason = "no simulation has more than one thread")]
        _ => tokio::task::spawn_blocking(work),
    }
}
