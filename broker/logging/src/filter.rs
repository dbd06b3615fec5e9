//! Parses `--log-level`: a level, or a comma-separated list of a default level and `logger=level` pairs.

use std::collections::BTreeMap;

use tracing::level_filters::LevelFilter;
use tracing_subscriber::{EnvFilter, filter::ParseError};

use super::{
    levels::{Levels, LogLevel},
    names::{ROOT, of_target},
};

/// The loggers whose name is one plain word. A logger without a level logs everything.
const ONE_WORD_LOGGERS: [&str; 6] = ["hyper", "kafka", "kedge", "openraft", "rustls", "zookeeper"];

/// The Raft library logs its internal steps at INFO.
const RAFT_WARNINGS_ONLY: &str = ",openraft=warn";
/// Loggers of the Raft library that only repeat what is reported elsewhere. The first logs an error for each call during shutdown, which
/// the caller also receives. The others report an unreachable voter 20 times a second, and `kedge_raft` reports it once.
const NOISY_RAFT_LOGGERS: &str = ",openraft::raft::raft_inner=off,openraft::replication=off,\
    openraft::engine::handler::replication_handler=off";

/// Why a log filter is refused.
#[derive(Debug, thiserror::Error)]
pub enum LogFilterError {
    #[error("unknown level {0:?}; the levels are off, error, warn, info, debug and trace")]
    UnknownLevel(String),
    #[error(transparent)]
    Syntax(#[from] ParseError),
}

/// Adds the quiet defaults for the Raft library to a user's log filter, unless the filter names that library or its level is debug or trace.
fn with_quiet_raft(filter: &str) -> String {
    let directives = || filter.split(',').map(str::trim).filter(|directive| !directive.is_empty());
    let names_raft = directives().any(|directive| directive.starts_with("openraft"));
    // The last level wins. Without one, only the named loggers are enabled.
    let level = directives().rev().find_map(|directive| directive.parse().ok()).unwrap_or(LevelFilter::OFF);
    if names_raft || level > LevelFilter::INFO {
        filter.to_owned()
    } else if level == LevelFilter::INFO {
        format!("{filter}{RAFT_WARNINGS_ONLY}{NOISY_RAFT_LOGGERS}")
    } else {
        // `openraft=warn` would make the library more verbose than a filter of `error` asks for.
        format!("{filter}{NOISY_RAFT_LOGGERS}")
    }
}

pub(super) fn parse(filter: &str) -> Result<Levels, LogFilterError> {
    let mut named = BTreeMap::new();
    for directive in with_quiet_raft(filter).split(',').map(str::trim).filter(|directive| !directive.is_empty()) {
        if let Ok(level) = directive.parse::<LevelFilter>() {
            named.insert(ROOT.to_owned(), LogLevel::from(level));
            continue;
        }
        // A mistyped level would be taken for the only logger to enable, and nothing would be logged.
        if directive.bytes().all(|byte| byte.is_ascii_alphabetic()) && !ONE_WORD_LOGGERS.contains(&directive) {
            return Err(LogFilterError::UnknownLevel(directive.to_owned()));
        }
        let level = EnvFilter::try_new(directive)?.max_level_hint().map_or(LogLevel::Trace, LogLevel::from);
        let logger = directive.split_once('=').map_or(directive, |(logger, _)| logger);
        named.insert(of_target(logger), level);
    }
    Ok(Levels::new(named))
}

#[cfg(test)]
mod tests {
    use tracing::{debug, error, info, warn};

    use super::*;
    use crate::tests::passing;

    /// The messages that pass the filter, of one debug line from each of three loggers.
    fn logged(filter: &str) -> Vec<String> {
        passing(filter, |_| {
            debug!(target: "kedge_net::listener", "listener");
            debug!(target: "kafka.authorizer.logger", "authorizer");
            debug!(target: "kedge_log::manager::bulk", "bulk");
        })
    }

    #[test]
    fn a_logger_is_named_as_the_log_prints_it_or_as_a_module() {
        assert_eq!(logged("info,kedge_net.listener=debug"), ["listener"]);
        assert_eq!(logged("info, kedge_net::listener=debug"), ["listener"]);
        assert_eq!(logged("INFO,kafka.authorizer.logger=DEBUG"), ["authorizer"]);
        assert_eq!(logged("kedge"), ["listener", "bulk"]);
    }

    #[test]
    fn no_filter_shows_the_zookeeper_session_password() {
        for filter in ["trace", "zookeeper=trace", "info,zookeeper_async::io=info", "info, zookeeper_async.io=debug"] {
            let messages = passing(filter, |_| {
                info!(target: "zookeeper_async::io", "password");
                warn!(target: "zookeeper_async::io", "disconnected");
            });
            assert_eq!(messages, ["disconnected"], "{filter}");
        }
    }

    #[test]
    fn a_mistyped_level_is_refused() {
        assert!(matches!(parse("warning"), Err(LogFilterError::UnknownLevel(_))));
        assert!(matches!(parse("kedge_log=warning"), Err(LogFilterError::Syntax(_))));
    }

    /// The messages of the Raft library that are logged with a user's filter.
    fn raft_messages(filter: &str) -> Vec<String> {
        passing(filter, |_| {
            error!(target: "openraft::replication", "retry");
            warn!(target: "openraft::engine::handler::replication_handler", "progress");
            info!(target: "openraft::core::raft_core", "step");
            warn!(target: "openraft::core::raft_core", "warning");
            error!(target: "openraft::core::raft_core", "fatal");
        })
    }

    #[test]
    fn an_unreachable_voter_is_not_logged_at_every_attempt() {
        for filter in ["info", "INFO", "warn", "info,kedge_net=debug", "kedge_net=trace,info"] {
            assert_eq!(raft_messages(filter), ["warning", "fatal"], "{filter}");
        }
    }

    #[test]
    fn a_failed_vote_request_is_logged_like_failed_replication() {
        let count = |filter| {
            passing(filter, |_| error!(target: "openraft::core::raft_core", error = "refused", target = 2, "vote"))
                .len()
        };
        assert_eq!([count("info"), count("info,openraft.replication=error")], [0, 1]);
    }

    #[test]
    fn the_quiet_defaults_never_make_the_raft_library_more_verbose() {
        assert_eq!(raft_messages("error"), ["fatal"]);
        assert!(raft_messages("off").is_empty() && raft_messages("kedge_net=debug").is_empty());
    }

    #[test]
    fn a_verbose_level_or_a_named_raft_logger_drops_the_quiet_defaults() {
        for filter in ["debug", "trace", "warn,openraft=info", "info,openraft::replication=error"] {
            assert_eq!(raft_messages(filter), ["retry", "progress", "step", "warning", "fatal"], "{filter}");
        }
        assert_eq!(with_quiet_raft("info, openraft.core=debug"), "info, openraft.core=debug");
    }
}
