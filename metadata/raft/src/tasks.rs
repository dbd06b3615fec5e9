//! The background tasks of a voter.

use std::future::Future;

use parking_lot::Mutex;
use tokio::task::JoinHandle;

/// Tasks that are stopped together.
#[derive(Default)]
pub(crate) struct Tasks(Mutex<Vec<JoinHandle<()>>>);

impl Tasks {
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.0.lock().push(tokio::spawn(task));
    }

    /// Returns when none of them runs any more.
    pub(crate) async fn stop(&self) {
        let tasks = std::mem::take(&mut *self.0.lock());
        for task in tasks {
            task.abort();
            // An aborted task runs on until its next await, and may be writing a file.
            if let Err(error) = task.await
                && error.is_panic()
            {
                tracing::warn!(%error, "a background task of the voter panicked");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{
        sync::{
            Arc,
            atomic::{AtomicBool, Ordering},
        },
        time::Duration,
    };

    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn stopping_waits_for_a_write_that_cannot_be_cancelled() {
        let tasks = Tasks::default();
        let (begin, has_begun) = oneshot::channel();
        let is_written = Arc::new(AtomicBool::new(false));
        let written = is_written.clone();
        tasks.spawn(async move {
            begin.send(()).unwrap();
            tokio::task::block_in_place(|| std::thread::sleep(Duration::from_millis(200)));
            written.store(true, Ordering::SeqCst);
            std::future::pending::<()>().await;
        });
        has_begun.await.unwrap();
        tasks.stop().await;
        assert!(is_written.load(Ordering::SeqCst));
    }
}
