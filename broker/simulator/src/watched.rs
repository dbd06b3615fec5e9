//! A value that tasks can wait on. It wakes them in the order in which they began to wait.

use parking_lot::Mutex;
use tokio::sync::Notify;

#[derive(Default)]
pub(crate) struct Watched<T> {
    value: Mutex<T>,
    changed: Notify,
}

impl<T: Clone> Watched<T> {
    pub(crate) fn get(&self) -> T {
        self.value.lock().clone()
    }

    /// Returns the previous value.
    pub(crate) fn set(&self, value: T) -> T {
        let previous = std::mem::replace(&mut *self.value.lock(), value);
        self.changed.notify_waiters();
        previous
    }

    pub(crate) async fn until(&self, holds: impl Fn(&T) -> bool) {
        loop {
            let changed = self.changed.notified();
            if holds(&self.get()) {
                return;
            }
            changed.await;
        }
    }
}
