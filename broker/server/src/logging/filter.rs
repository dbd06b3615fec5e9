//! Parses `--log-level`: a level, or a comma-separated list of a default level and `logger=level` pairs.

use tracing::level_filters::LevelFilter;
use tracing_subscriber::{EnvFilter, filter::ParseError};

/// Logger names of released versions, and the names that these loggers have now.
const RENAMED_LOGGERS: [(&str, &str); 5] = [
    ("kedge_controller_shell::lookout", "kedge_controller_shell::crash_detector"),
    ("kedge_log::manager::rivals", "kedge_log::manager::duplicates"),
    ("kedge_log::manager::together", "kedge_log::manager::bulk"),
    ("kedge_replica::floor", "kedge_replica::oldest_peer_version"),
    ("kedge_server::startup::lookouts", "kedge_server::startup::crash_detectors"),
];

/// The loggers whose name is one plain word. A logger without a level logs everything.
const ONE_WORD_LOGGERS: [&str; 6] = ["hyper", "kafka", "kedge", "openraft", "rustls", "zookeeper"];

/// Why a log filter is refused.
#[derive(Debug, thiserror::Error)]
pub(super) enum LogFilterError {
    #[error("unknown level {0:?}; the levels are error, warn, info, debug and trace")]
    UnknownLevel(String),
    #[error(transparent)]
    Syntax(#[from] ParseError),
}

pub(super) fn parse(filter: &str) -> Result<EnvFilter, LogFilterError> {
    let mut directives = Vec::new();
    for directive in filter.split(',').map(str::trim).filter(|directive| !directive.is_empty()) {
        // The library would take a mistyped level for the only logger to enable, and nothing would be logged.
        let is_word = directive.bytes().all(|byte| byte.is_ascii_alphabetic());
        if is_word && directive.parse::<LevelFilter>().is_err() && !ONE_WORD_LOGGERS.contains(&directive) {
            return Err(LogFilterError::UnknownLevel(directive.to_owned()));
        }
        // Kafka's logger names have dots. The others are module paths, which the log prints with dots too.
        let (logger, rest) = directive.split_at(directive.find(['=', '[']).unwrap_or(directive.len()));
        let module = logger.replace('.', "::");
        let module = RENAMED_LOGGERS.iter().find(|(old, _)| *old == module).map_or(module.as_str(), |(_, new)| new);
        directives.push(directive.to_owned());
        if module != logger {
            directives.push(format!("{module}{rest}"));
        }
    }
    Ok(EnvFilter::try_new(directives.join(","))?)
}

#[cfg(test)]
mod tests {
    use kedge_net::lines_for_test::LinesForTest;
    use tracing::debug;

    use super::*;

    /// The messages that pass the filter, of one debug line from each of three loggers.
    fn logged(filter: &str) -> Vec<String> {
        let written = LinesForTest::default();
        let sink = written.clone();
        let subscriber =
            tracing_subscriber::fmt().with_env_filter(parse(filter).unwrap()).with_writer(move || sink.clone());
        tracing::subscriber::with_default(subscriber.with_ansi(false).finish(), || {
            debug!(target: "kedge_net::listener", "listener");
            debug!(target: "kafka.authorizer.logger", "authorizer");
            debug!(target: "kedge_log::manager::bulk", "bulk");
        });
        written.text().lines().map(|line| line.rsplit(' ').next().unwrap().to_owned()).collect()
    }

    #[test]
    fn a_logger_is_named_as_the_log_prints_it_or_as_a_module() {
        assert_eq!(logged("info,kedge_net.listener=debug"), ["listener"]);
        assert_eq!(logged("info, kedge_net::listener=debug"), ["listener"]);
        assert_eq!(logged("INFO,kafka.authorizer.logger=DEBUG"), ["authorizer"]);
        assert_eq!(logged("kedge"), ["listener", "bulk"]);
    }

    #[test]
    fn the_logger_names_of_released_versions_still_work() {
        assert_eq!(logged("info,kedge_log::manager::together=debug"), ["bulk"]);
        assert_eq!(logged("debug,kedge_log.manager.together=off"), ["listener", "authorizer"]);
    }

    #[test]
    fn a_mistyped_level_is_refused() {
        assert!(matches!(parse("warning"), Err(LogFilterError::UnknownLevel(_))));
        assert!(matches!(parse("kedge_log=warning"), Err(LogFilterError::Syntax(_))));
    }
}
