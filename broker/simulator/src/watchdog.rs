//! Ends the test process if simulated time stands still.
//!
//! A process's clock advances only when all of its tasks wait. A task that retries without a pause would therefore keep
//! the test running for ever, and nothing would say which seed it was.

use std::{
    io::Write,
    sync::{
        Arc,
        mpsc::{self, RecvTimeoutError, Sender},
    },
    thread,
    time::Duration,
};

use crate::witness::Witness;

/// In real time. A step takes about a millisecond.
const STEP_TIMEOUT: Duration = Duration::from_secs(60);
const TRACE_LINES: usize = 40;

/// Watches a run until it is dropped.
pub(crate) struct Watchdog {
    _running: Sender<()>,
}

impl Watchdog {
    pub(crate) fn start(run: String, witness: Arc<Witness>) -> Watchdog {
        let (running, ended) = mpsc::channel();
        thread::spawn(move || {
            let mut before = witness.now();
            while ended.recv_timeout(STEP_TIMEOUT) == Err(RecvTimeoutError::Timeout) {
                if std::mem::replace(&mut before, witness.now()) != before {
                    continue;
                }
                let trace = witness.take_trace();
                let trace = trace[trace.len().saturating_sub(TRACE_LINES)..].join("\n");
                // Written directly, because the test harness shows a test's output only when it has ended.
                let _ = writeln!(std::io::stderr(), "{trace}\nsimulated time stands still at {before:?}: {run}");
                std::process::abort();
            }
        });
        Watchdog { _running: running }
    }
}
