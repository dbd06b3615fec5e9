//! The level of each logger, given the levels that have been set. Pure.

use std::collections::BTreeMap;

use tracing::level_filters::LevelFilter;

use super::names::{self, AUTHORIZER, REQUESTS, ROOT};

/// Log4j's levels, from the least to the most verbose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogLevel {
    /// Nothing is logged.
    Off,
    /// The same as `Off`, because tracing has no such level.
    Fatal,
    /// Errors.
    Error,
    /// Also warnings.
    Warn,
    /// Also normal events.
    Info,
    /// Also details.
    Debug,
    /// Everything.
    Trace,
}

impl LogLevel {
    /// The levels that a request can set, in the order of Kafka's error message.
    pub const SETTABLE: [LogLevel; 6] = [Self::Debug, Self::Error, Self::Fatal, Self::Info, Self::Trace, Self::Warn];

    pub fn from_name(name: &str) -> Option<LogLevel> {
        Self::SETTABLE.into_iter().find(|level| level.name() == name)
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Off => "OFF",
            Self::Fatal => "FATAL",
            Self::Error => "ERROR",
            Self::Warn => "WARN",
            Self::Info => "INFO",
            Self::Debug => "DEBUG",
            Self::Trace => "TRACE",
        }
    }

    pub(super) fn filter(self) -> LevelFilter {
        match self {
            Self::Off | Self::Fatal => LevelFilter::OFF,
            Self::Error => LevelFilter::ERROR,
            Self::Warn => LevelFilter::WARN,
            Self::Info => LevelFilter::INFO,
            Self::Debug => LevelFilter::DEBUG,
            Self::Trace => LevelFilter::TRACE,
        }
    }
}

impl From<LevelFilter> for LogLevel {
    fn from(filter: LevelFilter) -> LogLevel {
        filter.into_level().and_then(|level| LogLevel::from_name(level.as_str())).unwrap_or(LogLevel::Off)
    }
}

/// The levels that have been set, at startup or later.
#[derive(Debug)]
pub struct Levels {
    by_logger: BTreeMap<String, LogLevel>,
    /// The authorizer's level while it has none of its own.
    audit_level: LogLevel,
}

impl Levels {
    pub(super) fn new(by_logger: BTreeMap<String, LogLevel>) -> Levels {
        let levels = Levels { by_logger, audit_level: LogLevel::Off };
        Levels { audit_level: levels.inherited(AUTHORIZER), ..levels }
    }

    pub(super) fn with_audit_level(self, at_least: LogLevel) -> Levels {
        Levels { audit_level: self.audit_level.max(at_least), ..self }
    }

    /// Sets a logger's own level, or removes it.
    pub fn set(&mut self, logger: &str, level: Option<LogLevel>) {
        match level {
            Some(level) => self.by_logger.insert(logger.to_owned(), level),
            None => self.by_logger.remove(logger),
        };
    }

    /// The level that is in effect for a logger.
    pub(super) fn of(&self, logger: &str) -> LogLevel {
        match logger {
            // As with Kafka's stock log4j file, a change of a parent neither logs every request nor interrupts the audit log.
            REQUESTS => self.own(logger).unwrap_or(LogLevel::Warn),
            AUTHORIZER => self.own(logger).unwrap_or(self.audit_level),
            _ if names::may_be_verbose(logger) => self.inherited(logger),
            _ => self.inherited(logger).min(LogLevel::Warn),
        }
    }

    /// No logger is more verbose than this.
    pub(super) fn most_verbose(&self) -> LogLevel {
        self.by_logger.values().copied().fold(self.audit_level.max(LogLevel::Warn), Ord::max)
    }

    /// The loggers that have a level of their own.
    pub(super) fn loggers(&self) -> impl Iterator<Item = &str> {
        self.by_logger.keys().map(String::as_str)
    }

    fn own(&self, logger: &str) -> Option<LogLevel> {
        self.by_logger.get(logger).copied()
    }

    /// The most specific level wins. One of Kafka's names ranks just after the module that it stands for, and its parents after Kedge's.
    fn inherited(&self, logger: &str) -> LogLevel {
        let (module, kafka_names) = names::in_kafka(logger);
        // Any prefix counts, so that `kedge` covers every crate. The longest sorts last.
        let by_prefix = self.by_logger.iter().rfind(|(name, _)| logger.starts_with(name.as_str()));
        let within_module = by_prefix.filter(|(name, _)| name.len() >= module.len()).map(|(_, level)| *level);
        within_module
            .or_else(|| kafka_names.iter().filter_map(|name| self.own(name)).max())
            .or(by_prefix.map(|(_, level)| *level))
            .or_else(|| self.of_nearest_parent(kafka_names))
            .or_else(|| self.own(ROOT))
            .unwrap_or(LogLevel::Off)
    }

    /// Of two parents that are equally specific, the more verbose wins.
    fn of_nearest_parent(&self, kafka_names: &[&str]) -> Option<LogLevel> {
        let depth =
            |name: &str| name.trim_start_matches("org.apache").trim_start_matches('.').split_terminator('.').count();
        let parents = kafka_names.iter().flat_map(|name| names::with_parents(name));
        parents.filter_map(|name| Some((depth(name), self.own(name)?))).max().map(|(_, level)| level)
    }
}
