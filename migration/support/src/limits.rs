//! How long a source may take, and how much it may return.

use std::{io, sync::mpsc, time::Duration};

use serde::{Deserialize, Serialize};

/// For a file that is not a log.
pub const FILE_BYTES_MAX: usize = 16 << 20;
/// For a log that a program prints, which cannot be asked for a number of bytes.
pub const PRINTED_LINES_MAX: usize = 20_000;
/// No source has more steps in a row, including its connection.
const STEPS_PER_SOURCE: u32 = 6;

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Limits {
    /// For one request, one program, or one group of files.
    pub step: Duration,
    /// For one log with its rotated files.
    pub log_bytes: usize,
}

impl Limits {
    /// For a host, or for the cluster.
    pub fn source(self) -> Duration {
        self.step * STEPS_PER_SOURCE
    }
}

#[derive(Debug, thiserror::Error)]
#[error("no answer within {} s", .0.as_secs_f32())]
pub struct TimedOut(pub Duration);

/// Runs requests on this thread. Unlike the function of the other tools, it does not wait for the lookup of a host name to end.
pub fn block_on<T>(work: impl Future<Output = T>) -> io::Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let result = runtime.block_on(work);
    runtime.shutdown_background();
    Ok(result)
}

/// Runs work that may hang, as a read from a failing disk does. After the timeout, its thread is left behind until the process exits.
pub fn within<T: Send + 'static>(timeout: Duration, work: impl FnOnce() -> T + Send + 'static) -> Result<T, TimedOut> {
    let (sender, result) = mpsc::sync_channel(1);
    std::thread::spawn(move || sender.send(work()).is_ok());
    result.recv_timeout(timeout).map_err(|_| TimedOut(timeout))
}
