//! What a handler returns if its connection may read the next request before this one is answered.

use std::pin::Pin;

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
}

impl<T> Progress<T> {
    /// The result, for a caller that has no other request in progress.
    pub async fn finished(self) -> T {
        match self {
            Progress::Done(result) => result,
            Progress::Waiting(later) | Progress::Deferred(later) => later.await,
        }
    }
}

impl<T> std::fmt::Debug for Progress<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Progress::Done(_) => "Done",
            Progress::Waiting(_) => "Waiting",
            Progress::Deferred(_) => "Deferred",
        })
    }
}
