//! A step that a thread repeats while the test does something else.

use std::{
    sync::mpsc::{self, TryRecvError},
    thread::{self, JoinHandle},
    time::Duration,
};

/// The thread. It also ends when this is dropped.
pub(crate) struct Background<T> {
    running: mpsc::Sender<()>,
    thread: JoinHandle<T>,
}

impl<T: Send + 'static> Background<T> {
    /// Applies `step` to `state` again and again, with a pause after each time.
    pub(crate) fn repeat(pause: Duration, mut state: T, mut step: impl FnMut(&mut T) + Send + 'static) -> Self {
        let (running, stopped) = mpsc::channel();
        let thread = thread::spawn(move || {
            while stopped.try_recv() == Err(TryRecvError::Empty) {
                step(&mut state);
                thread::sleep(pause);
            }
            state
        });
        Background { running, thread }
    }

    /// Lets the current step finish, and returns the state.
    pub(crate) fn stop(self) -> T {
        drop(self.running);
        self.thread.join().unwrap()
    }
}
