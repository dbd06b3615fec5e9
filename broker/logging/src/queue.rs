//! A bounded queue of log lines, and the thread that writes them. If the disk is full or hangs, lines are lost, and no caller waits.
//!
//! Each log has its own queue, so that a busy request log cannot displace the lines of the authorizer.

use std::{
    io, mem,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use parking_lot::{Condvar, Mutex};
use tracing::warn;

const CAPACITY_BYTES: usize = 8 << 20;
/// The pause after a write. It lets a busy log collect its lines, instead of waking the thread for each.
const LINGER: Duration = Duration::from_millis(2);

pub(super) struct Queue(Arc<Shared>);

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    waiting: Option<Batch>,
    is_writing: bool,
    is_closed: bool,
}

#[derive(Default)]
struct Batch {
    lines: Vec<u8>,
    /// The number of lines that did not fit.
    dropped: usize,
}

impl Queue {
    /// `write` gets whole lines. `name` identifies the log in warnings.
    pub(super) fn start(
        name: String,
        write: impl FnMut(&[u8]) -> io::Result<()> + Send + 'static,
    ) -> io::Result<Queue> {
        let shared = Arc::new(Shared::default());
        let queue = Queue(shared.clone());
        thread::Builder::new().name("log-writer".to_owned()).spawn(move || shared.write_until_closed(&name, write))?;
        Ok(queue)
    }

    pub(super) fn push(&self, line: &[u8]) {
        let mut state = self.0.state.lock();
        let batch = state.waiting.get_or_insert_default();
        if batch.lines.len() + line.len() <= CAPACITY_BYTES {
            batch.lines.extend_from_slice(line);
        } else {
            batch.dropped += 1;
        }
        self.0.changed.notify_all();
    }

    /// Waits until everything is written, or until the deadline.
    pub(super) fn flush(&self, deadline: Instant) {
        let is_busy = |state: &mut State| state.is_writing || state.waiting.is_some();
        self.0.changed.wait_while_until(&mut self.0.state.lock(), is_busy, deadline);
    }
}

impl Drop for Queue {
    fn drop(&mut self) {
        self.0.state.lock().is_closed = true;
        self.0.changed.notify_all();
    }
}

impl Shared {
    fn next_batch(&self) -> Option<Batch> {
        let mut state = self.state.lock();
        state.is_writing = false;
        self.changed.notify_all();
        self.changed.wait_while(&mut state, |state| state.waiting.is_none() && !state.is_closed);
        state.is_writing = state.waiting.is_some();
        state.waiting.take()
    }

    fn write_until_closed(&self, name: &str, mut write: impl FnMut(&[u8]) -> io::Result<()>) {
        let mut lost_lines = 0;
        let mut was_failing = false;
        while let Some(batch) = self.next_batch() {
            lost_lines += batch.dropped;
            let written = write(&batch.lines);
            match &written {
                Ok(()) if lost_lines > 0 => {
                    let lines = mem::take(&mut lost_lines);
                    warn!(log = name, lines, "log lines were lost");
                }
                Ok(()) => {}
                Err(error) => {
                    lost_lines += batch.lines.iter().filter(|byte| **byte == b'\n').count();
                    // Only once, because the warning may come back to this queue.
                    if !was_failing {
                        warn!(log = name, %error, "cannot write log lines");
                    }
                }
            }
            was_failing = written.is_err();
            thread::sleep(LINGER);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use kedge_net::lines_for_test::LinesForTest;

    use super::*;

    #[test]
    fn a_disk_that_hangs_blocks_no_caller_and_takes_bounded_memory() {
        let (_resume, resumed) = mpsc::sync_channel::<()>(0);
        let queue = Queue::start("log".to_owned(), move |_| resumed.recv().map_err(io::Error::other)).unwrap();
        let line = vec![b'x'; CAPACITY_BYTES / 4];
        queue.push(&line);
        while !queue.0.state.lock().is_writing {
            thread::yield_now();
        }
        (0..10).for_each(|_| queue.push(&line));
        queue.flush(Instant::now() + Duration::from_millis(10));
        let batch = queue.0.state.lock().waiting.take().unwrap();
        assert_eq!((batch.lines.len(), batch.dropped), (CAPACITY_BYTES, 6));
    }

    #[test]
    fn a_full_disk_is_reported_once_and_its_lost_lines_afterwards() {
        let warnings = LinesForTest::default();
        let _capture = warnings.capture();
        let queue = Queue(Arc::default());
        queue.0.state.lock().is_closed = true;
        queue.push(b"line\n");
        let mut failures = 0..3;
        queue.0.write_until_closed("log", |_| match failures.next() {
            Some(_) => {
                queue.push(b"line\n");
                Err(io::ErrorKind::StorageFull.into())
            }
            None => Ok(()),
        });
        let text = warnings.text();
        assert_eq!(text.matches("cannot write log lines").count(), 1, "{text}");
        assert!(text.ends_with("log lines were lost log=\"log\" lines=3\n"), "{text}");
    }
}
