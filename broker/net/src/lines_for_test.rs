//! Log lines as a test sees them.

use std::{io, sync::Arc};

use parking_lot::Mutex;

/// What one test's thread logs.
#[derive(Clone, Default)]
pub struct LinesForTest(Arc<Mutex<Vec<u8>>>);

impl LinesForTest {
    /// Takes the log lines of this thread until the guard is dropped.
    pub fn capture(&self) -> tracing::subscriber::DefaultGuard {
        let sink = self.clone();
        let subscriber =
            tracing_subscriber::fmt().with_ansi(false).without_time().with_writer(move || sink.clone()).finish();
        tracing::subscriber::set_default(subscriber)
    }

    /// The lines so far.
    pub fn text(&self) -> String {
        String::from_utf8(self.0.lock().clone()).unwrap()
    }
}

impl io::Write for LinesForTest {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
