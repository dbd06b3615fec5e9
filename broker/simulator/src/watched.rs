//! A value that tasks can wait on. Unlike `tokio::sync::watch`, which wakes its waiters in a random order, it lets a seed replay.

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
