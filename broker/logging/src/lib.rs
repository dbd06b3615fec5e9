//! The log of a node's process.
//!
//! - Which events are logged: `filter` parses the levels at startup, `names` relates Kedge's loggers to Kafka's, `levels` has the rules,
//!   and `loggers` applies them to the running process.
//! - Where they go: `format` makes the line, and `output` sends it to the main log and to Kafka's log files. Each of those files is a
//!   `rolling_file` behind a `queue`. `repeats` limits the identical lines of denied requests.

mod filter;
mod format;
mod levels;
mod log_file;
mod loggers;
mod names;
mod output;
mod queue;
mod repeats;
mod rolling_file;
#[cfg(test)]
mod tests;

use std::{
    io,
    path::PathBuf,
    sync::{Arc, LazyLock, OnceLock},
};

use kedge_net::clock::SharedClock;
use tracing::{Subscriber, error, subscriber::SetGlobalDefaultError};
use tracing_subscriber::layer::SubscriberExt as _;

pub use self::names::{AUTHORIZER, ROOT};
pub use self::{filter::LogFilterError, format::LogFormat, levels::LogLevel, output::LogFiles};
use self::{
    levels::Levels,
    loggers::Loggers,
    output::{Output, OutputLayer},
};

/// The levels belong to the process, so the broker and the controller of a combined node share them, as in Kafka.
pub static LOGGERS: LazyLock<Loggers> =
    LazyLock::new(|| Loggers::new(Levels::new([(ROOT.to_owned(), LogLevel::Info)].into())));
static OUTPUT: OnceLock<Arc<Output>> = OnceLock::new();

/// What a process logs, and where.
#[derive(Debug)]
pub struct LogSettings {
    /// The format of all lines.
    pub format: LogFormat,
    /// A level, or a list of a level and `logger=level` pairs.
    pub filter: String,
    /// The authorizer logs at least at this level, unless `filter` names it.
    pub audit_level: LogLevel,
    /// The main log, if it is not standard output.
    pub file: Option<PathBuf>,
    /// Kafka's log files, if they are written.
    pub files: Option<LogFiles>,
}

/// Why logging cannot start.
#[derive(Debug, thiserror::Error)]
pub enum LoggingError {
    /// The filter is invalid.
    #[error("--log-level: {0}")]
    Filter(#[from] LogFilterError),
    /// The main log cannot be opened.
    #[error("--log-file: {0}")]
    File(io::Error),
    /// A log file's thread cannot be started.
    #[error("cannot start a thread for a log file: {0}")]
    Thread(io::Error),
    /// Logging has been started before.
    #[error(transparent)]
    AlreadyStarted(#[from] SetGlobalDefaultError),
}

/// Calls [`flush`] when it is dropped.
#[derive(Debug)]
#[must_use]
pub struct FlushGuard(());

impl Drop for FlushGuard {
    fn drop(&mut self) {
        flush();
    }
}

/// Starts the log of this process.
pub fn init(settings: &LogSettings, clock: SharedClock) -> Result<FlushGuard, LoggingError> {
    let levels = filter::parse(&settings.filter)?.with_audit_level(settings.audit_level);
    let output = Arc::new(Output::open(settings, clock)?);
    output.start_periods().map_err(LoggingError::Thread)?;
    LOGGERS.change(|current| *current = levels);
    tracing::subscriber::set_global_default(subscriber(LOGGERS.clone(), output.clone()))?;
    OUTPUT.get_or_init(|| output).create_files();
    if settings.files.is_some() {
        // A panic aborts the process, and standard error may be a file that has been rotated away.
        let print = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            error!("{panic}");
            flush();
            print(panic);
        }));
    }
    Ok(FlushGuard(()))
}

fn subscriber(loggers: Loggers, output: Arc<Output>) -> impl Subscriber + Send + Sync {
    tracing_subscriber::registry().with(OutputLayer(output)).with(loggers)
}

/// Waits briefly until the queued lines are written. Call it before the process ends.
pub fn flush() {
    if let Some(output) = OUTPUT.get() {
        output.flush();
    }
}

/// Reopens the main log after SIGHUP, and logs the result.
pub fn reopen() {
    if let Some(output) = OUTPUT.get() {
        output.reopen();
    }
}
