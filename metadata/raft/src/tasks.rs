//! The background tasks of a voter.

use std::{future::Future, sync::Mutex};

use tokio::task::JoinHandle;

/// Tasks that are stopped together.
#[derive(Default)]
pub(crate) struct Tasks(Mutex<Vec<JoinHandle<()>>>);

impl Tasks {
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.0.lock().expect("no panic while locked").push(tokio::spawn(task));
    }

    /// Returns when none of them runs any more.
    pub(crate) async fn stop(&self) {
        let tasks = std::mem::take(&mut *self.0.lock().expect("no panic while locked"));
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
