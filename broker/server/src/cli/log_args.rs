//! The logging options of `kedge server`, and the environment variables behind them.

use std::{
    env,
    path::{Path, PathBuf},
    sync::Arc,
};

use clap::{Args, ValueEnum};
use kedge_config::{
    java_agents::all_jvm_options,
    log4j::{self, Levels, Log4jError},
};
use kedge_logging::{AUTHORIZER, FlushGuard, LogFiles, LogFormat, LogLevel, LogSettings};
use kedge_net::clock::SystemClock;
use kedge_tools::ToolError;
use tracing::{info, warn};

pub(super) const FILES_DIR_VARIABLE: &str = "KEDGE_LOG_FILES_DIR";
const MAX_MB_VARIABLE: &str = "KEDGE_LOG_FILES_MAX_MB";
const DEFAULT_LEVEL: &str = "info";
const DEFAULT_MAX_MB: u32 = 512;
/// With less, a full queue of lines would not fit into one file.
const LEAST_MAX_MB: u32 = 64;

#[derive(Debug, Default, Args)]
pub(super) struct LogArgs {
    /// Appends the log to this file instead of writing it to standard output. SIGHUP reopens the file, for logrotate.
    #[arg(long, value_name = "FILE")]
    log_file: Option<PathBuf>,
    /// Also writes Kafka's log files to this directory, and rotates them: server.log, controller.log, state-change.log,
    /// log-cleaner.log, kafka-authorizer.log and kafka-request.log [env: KEDGE_LOG_FILES_DIR].
    #[arg(long, value_name = "DIR")]
    log_files_dir: Option<PathBuf>,
    /// Disk space in MiB for each log in --log-files-dir, at least 64. Beyond it, the log's oldest rotated files are
    /// deleted. kafka-authorizer.log has a limit only if one is given [env: KEDGE_LOG_FILES_MAX_MB] [default: 512].
    #[arg(long, value_name = "MIB", value_parser = parse_max_mb)]
    log_files_max_mb: Option<u32>,
    /// Format of the log lines.
    #[arg(long, value_enum, default_value_t = Format::Text)]
    log_format: Format,
    /// Log level: off, error, warn, info, debug or trace. To set the level of individual loggers, add LOGGER=LEVEL pairs,
    /// separated by commas. `kedge configs --broker-logger` changes the levels of a running node [env: KEDGE_LOG] [default: info].
    #[arg(long)]
    log_level: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, ValueEnum)]
enum Format {
    /// Log4j's pattern: [time] LEVEL message (logger).
    #[default]
    Text,
    /// One JSON object per line.
    Json,
}

#[derive(Debug, thiserror::Error)]
#[error("expected a number of MiB, at least {LEAST_MAX_MB}")]
struct InvalidSize;

fn parse_max_mb(text: &str) -> Result<u32, InvalidSize> {
    text.parse().ok().filter(|max_mb| *max_mb >= LEAST_MAX_MB).ok_or(InvalidSize)
}

impl LogArgs {
    /// Starts the log of this process. `container_level` applies if no other level is given.
    pub(super) fn start(self, container_level: Option<&str>) -> Result<FlushGuard, ToolError> {
        let files = self.files()?;
        let variable = |name: &str| env::var(name).ok().filter(|_| files.is_some());
        let jvm_options = format!("{} {}", variable(log4j::VARIABLE).unwrap_or_default(), all_jvm_options(variable));
        let log4j_level = audit_level_in_log4j(&jvm_options);
        let audit_level = match log4j_level {
            Ok(Some(level)) => level,
            _ if files.is_some() => LogLevel::Info,
            _ => LogLevel::Off,
        };
        let format = match self.log_format {
            Format::Text => LogFormat::Text,
            Format::Json => LogFormat::Json,
        };
        let chosen_level = self.log_level.or_else(|| env::var("KEDGE_LOG").ok());
        let filter = chosen_level.as_deref().or(container_level).unwrap_or(DEFAULT_LEVEL).to_owned();
        let settings = LogSettings { format, filter, audit_level, file: self.log_file, files };
        let guard = kedge_logging::init(&settings, Arc::new(SystemClock)).map_err(ToolError::new)?;
        match log4j_level {
            Ok(Some(level)) => {
                info!("using {AUTHORIZER}={} from the log4j file, and none of its other settings", level.name())
            }
            Ok(None) => {}
            Err(error) => warn!(%error, "cannot read the level of {AUTHORIZER} from the log4j file"),
        }
        Ok(guard)
    }

    fn files(&self) -> Result<Option<LogFiles>, ToolError> {
        let max_mb = match (self.log_files_max_mb, env::var(MAX_MB_VARIABLE)) {
            (Some(max_mb), _) => Some(max_mb),
            (None, Ok(text)) => {
                Some(parse_max_mb(&text).map_err(|error| ToolError(format!("{MAX_MB_VARIABLE}: {error}")))?)
            }
            (None, Err(_)) => None,
        };
        let from_variable = || env::var_os(FILES_DIR_VARIABLE).filter(|dir| !dir.is_empty()).map(PathBuf::from);
        let dir = self.log_files_dir.clone().or_else(from_variable);
        let max_bytes = u64::from(max_mb.unwrap_or(DEFAULT_MAX_MB)) << 20;
        Ok(dir.map(|dir| LogFiles { dir, max_bytes, keeps_audit_log: max_mb.is_none() }))
    }
}

/// The authorizer's level in the log4j file that these JVM options name, if that level logs allowed requests. Without it, an audit log
/// would silently lose those lines when Kedge replaces Apache Kafka.
fn audit_level_in_log4j(options: &str) -> Result<Option<LogLevel>, Log4jError> {
    let name = Levels::read(options, Path::new(""))?.map(|levels| levels.in_effect(AUTHORIZER));
    Ok(name.and_then(LogLevel::from_name).filter(|level| *level > LogLevel::Info))
}
