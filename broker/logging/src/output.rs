//! Sends each line to the main log, and to the file in which Kafka's stock log4j configuration would put it.

use std::{
    ffi::OsStr,
    io::{self, Write as _},
    mem,
    path::{Path, PathBuf},
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use kedge_net::clock::SharedClock;
use parking_lot::Mutex;
use tracing::{Event, Level, Subscriber, error, info};
use tracing_subscriber::{Layer, layer::Context};

use super::{
    LogFormat, LogSettings, LoggingError,
    format::Line,
    log_file::{self, LogFile},
    names::{self, AUTHORIZER, CLEANER, CONTROLLER, REQUESTS, STATE_CHANGES},
    queue::Queue,
    repeats::{self, Repeats},
    rolling_file::{RollingFile, Rotation},
};

/// The loggers that have a file of their own.
const OWN_FILES: [(&str, &str); 5] = [
    (AUTHORIZER, AUDIT_LOG),
    (REQUESTS, "kafka-request.log"),
    (STATE_CHANGES, "state-change.log"),
    (CONTROLLER, "controller.log"),
    (CLEANER, "log-cleaner.log"),
];
const AUDIT_LOG: &str = "kafka-authorizer.log";
const SERVER_LOG: &str = "server.log";
/// How long a disk that hangs can delay the end of the process.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// Where Kafka's log files are written.
#[derive(Debug)]
pub struct LogFiles {
    /// Kafka's `kafka.logs.dir`.
    pub dir: PathBuf,
    /// The most that one log may take, with its rotated files.
    pub max_bytes: u64,
    /// The audit log is exempt from that limit: a flood of denied requests must not erase its earlier entries.
    pub keeps_audit_log: bool,
}

impl LogFiles {
    fn rotation(&self, name: &OsStr, is_hourly: bool) -> Rotation {
        Rotation { is_hourly, max_bytes: self.max_bytes, keeps_all: self.keeps_audit_log && name == AUDIT_LOG }
    }
}

enum MainLog {
    Stdout,
    File(LogFile),
    /// With Kafka's log files, the main log is queued too, because it is usually on the same disk.
    Queued(Queue),
}

pub(super) struct Output {
    format: LogFormat,
    clock: SharedClock,
    main: MainLog,
    main_path: Option<PathBuf>,
    /// Kafka's log files, by name.
    files: Vec<(&'static str, Queue)>,
    /// The denied requests of this period, if Kafka's log files are written.
    denials: Option<Mutex<Repeats>>,
}

impl Output {
    pub(super) fn open(settings: &LogSettings, clock: SharedClock) -> Result<Output, LoggingError> {
        let main = open_main(settings, &clock)?;
        let mut files = Vec::new();
        if let Some(log_files) = &settings.files {
            for name in OWN_FILES.iter().map(|(_, name)| *name).chain([SERVER_LOG]) {
                let path = log_files.dir.join(name);
                // The main log may have one of these names, and must not get its lines twice.
                if !settings.file.as_deref().is_some_and(|main| is_same_path(main, &path)) {
                    let rotation = log_files.rotation(name.as_ref(), true);
                    files.push((name, start_file(&path, Some(rotation), clock.clone())?));
                }
            }
        }
        let denials = settings.files.is_some().then(Mutex::default);
        Ok(Output { format: settings.format, clock, main, main_path: settings.file.clone(), files, denials })
    }

    /// Starts the thread that ends each period of [`Repeats`]. It runs until the process ends.
    pub(super) fn start_periods(self: &Arc<Self>) -> io::Result<()> {
        if self.denials.is_some() {
            let output = self.clone();
            thread::Builder::new().name("log-repeats".to_owned()).spawn(move || {
                loop {
                    thread::sleep(repeats::PERIOD);
                    output.write_repeats();
                }
            })?;
        }
        Ok(())
    }

    fn write_repeats(&self) {
        let Some(denials) = &self.denials else { return };
        let ended = mem::take(&mut *denials.lock());
        for (message, count) in ended.withheld() {
            self.write_line(Line::repeated(message, count), Level::INFO, AUTHORIZER);
        }
    }

    /// Log shippers expect the files to exist before the first line.
    pub(super) fn create_files(&self) {
        self.files.iter().for_each(|(_, queue)| queue.push(b""));
    }

    fn write(&self, event: &Event<'_>) {
        let (line, level, logger) = (Line::of(event), *event.metadata().level(), names::of_event(event.metadata()));
        let denials = self.denials.as_ref().filter(|_| level == Level::INFO && logger == AUTHORIZER);
        if denials.is_none_or(|denials| denials.lock().admit(line.message())) {
            self.write_line(line, level, &logger);
        }
    }

    fn write_line(&self, content: Line, level: Level, logger: &str) {
        let mut line = String::new();
        if self.format.write(&mut line, content, level, logger, self.clock.now_ms()).is_err() {
            return;
        }
        let file_name = file_of(logger);
        if let Some((_, queue)) = self.files.iter().find(|(name, _)| *name == file_name) {
            queue.push(line.as_bytes());
            // A line for every request would crowd everything else out of the main log.
            if matches!(logger, AUTHORIZER | REQUESTS) && level > Level::INFO {
                return;
            }
        }
        // A failure cannot be reported: standard error is usually the same file or pipe.
        match &self.main {
            MainLog::Stdout => _ = io::stdout().write_all(line.as_bytes()),
            MainLog::File(file) => _ = file.write(line.as_bytes()),
            MainLog::Queued(queue) => queue.push(line.as_bytes()),
        }
    }

    pub(super) fn flush(&self) {
        self.write_repeats();
        let deadline = Instant::now() + FLUSH_TIMEOUT;
        self.files.iter().for_each(|(_, queue)| queue.flush(deadline));
        if let MainLog::Queued(queue) = &self.main {
            queue.flush(deadline);
        }
    }

    pub(super) fn reopen(&self) {
        let Some(path) = &self.main_path else {
            info!("SIGHUP received; there is no log file to reopen, because the log goes to standard output");
            return;
        };
        // A queued file is reopened by the next line, which is the one below.
        let reopened = if let MainLog::File(file) = &self.main { file.reopen() } else { Ok(()) };
        match reopened {
            Ok(()) => info!("SIGHUP received; reopened the log file {}", path.display()),
            Err(problem) => error!(%problem, "SIGHUP received; cannot reopen the log file {}", path.display()),
        }
    }
}

fn open_main(settings: &LogSettings, clock: &SharedClock) -> Result<MainLog, LoggingError> {
    match (&settings.file, &settings.files) {
        (None, None) => Ok(MainLog::Stdout),
        (Some(path), None) => LogFile::open(path).map(MainLog::File).map_err(LoggingError::File),
        (None, Some(_)) => Queue::start("standard output".to_owned(), |lines| io::stdout().write_all(lines))
            .map(MainLog::Queued)
            .map_err(LoggingError::Thread),
        (Some(path), Some(files)) => {
            // A wrong path stops the start, because no other log may be able to report it.
            log_file::create(path).map_err(LoggingError::File)?;
            // The operator rotates a file in any other directory.
            let name = path.file_name().filter(|name| is_same_path(path, &files.dir.join(name)));
            let rotation = name.map(|name| files.rotation(name, false));
            start_file(path, rotation, clock.clone()).map(MainLog::Queued)
        }
    }
}

fn start_file(path: &Path, rotation: Option<Rotation>, clock: SharedClock) -> Result<Queue, LoggingError> {
    let mut file = RollingFile::new(path.to_owned(), rotation);
    Queue::start(path.display().to_string(), move |lines| file.write(lines, clock.now_ms()))
        .map_err(LoggingError::Thread)
}

fn is_same_path(left: &Path, right: &Path) -> bool {
    matches!((left.canonicalize(), right.canonicalize()), (Ok(left), Ok(right)) if left == right)
}

fn file_of(logger: &str) -> &'static str {
    let (_, kafka_names) = names::in_kafka(logger);
    let name = kafka_names.first().copied().unwrap_or(logger);
    OWN_FILES.iter().find(|(parent, _)| names::is_within(name, parent)).map_or(SERVER_LOG, |(_, file)| file)
}

pub(super) struct OutputLayer(pub Arc<Output>);

impl<S: Subscriber> Layer<S> for OutputLayer {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        self.0.write(event);
    }
}
