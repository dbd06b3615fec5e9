//! What a handler returns if its connection may read the next request before this one is answered.

use std::pin::Pin;

use kedge_metadata_state::TopicIdPartition;

/// A result that is not ready yet.
pub type Later<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// How far a request has come.
pub enum Progress<T> {
    /// It is finished.
    Done(T),
    /// It has taken effect, and only its response has to wait. The next request may take effect meanwhile.
    Waiting(Later<T>),
    /// It has had no effect yet. It runs when all earlier requests of its connection are answered, and before any later
    /// one is read.
    Deferred(Later<T>),
    /// It has had no effect yet, and will write to these partitions. It continues when the earlier requests of its
    /// connection that named any of them are answered.
    Queued(Vec<TopicIdPartition>, Later<Progress<T>>),
}

impl<T> Progress<T> {
    /// The result, for a caller that has no other request in progress.
    pub async fn finished(mut self) -> T {
        loop {
            match self {
                Progress::Done(result) => return result,
                Progress::Waiting(later) | Progress::Deferred(later) => return later.await,
                Progress::Queued(_, next) => self = next.await,
            }
        }
    }
}

impl<T> std::fmt::Debug for Progress<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Progress::Done(_) => "Done",
            Progress::Waiting(_) => "Waiting",
            Progress::Deferred(_) => "Deferred",
            Progress::Queued(..) => "Queued",
        })
    }
}
