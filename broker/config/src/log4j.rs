//! Reads the loggers' levels from the Log4j 1 properties file of an Apache Kafka broker.

use std::{collections::BTreeMap, io, path::Path};

use kedge_security::sasl::jaas::jvm_property;

use crate::{Properties, PropertiesError};

/// Apache Kafka's scripts pass this variable to the JVM.
pub const VARIABLE: &str = "KAFKA_LOG4J_OPTS";
/// The system property that names the file.
pub const FILE_PROPERTY: &str = "log4j.configuration";
/// The name of the root logger in [`Levels`].
pub const ROOT: &str = "";
const LEVELS: [&str; 7] = ["OFF", "FATAL", "ERROR", "WARN", "INFO", "DEBUG", "TRACE"];
/// Log4j itself overflows its stack if variables refer to each other.
const SUBSTITUTIONS_MAX: usize = 64;

/// Why the levels are unknown.
#[derive(Debug, thiserror::Error)]
pub enum Log4jError {
    /// It is XML, or is not named by its path.
    #[error("{0} is not the path of a properties file")]
    OtherKind(String),
    /// It cannot be read.
    #[error("{0}: {1}")]
    Io(String, io::Error),
    /// It cannot be parsed.
    #[error("{0}: {1}")]
    Syntax(String, PropertiesError),
}

/// The levels that a file sets, by logger, in capitals.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Levels(pub BTreeMap<String, &'static str>);

impl Levels {
    /// Reads the file that these JVM options name, if they name one.
    ///
    /// # Errors
    /// It is not a readable properties file.
    pub fn read(jvm_options: &str, working_dir: &Path) -> Result<Option<Levels>, Log4jError> {
        let Some(url) = jvm_property(jvm_options, FILE_PROPERTY) else { return Ok(None) };
        let Some(path) = url.strip_prefix("file:").filter(|path| !path.ends_with(".xml")) else {
            return Err(Log4jError::OtherKind(url));
        };
        let bytes = std::fs::read(working_dir.join(path)).map_err(|error| Log4jError::Io(path.to_owned(), error))?;
        let file = Properties::from_bytes(&bytes).map_err(|error| Log4jError::Syntax(path.to_owned(), error))?;
        Ok(Some(Levels::of_file(&file, jvm_options)))
    }

    fn of_file(file: &Properties, jvm_options: &str) -> Levels {
        let levels = file.iter().filter_map(|(key, value)| {
            let logger = match key {
                "log4j.rootLogger" | "log4j.rootCategory" => ROOT,
                _ => key.strip_prefix("log4j.logger.").or(key.strip_prefix("log4j.category."))?,
            };
            Some((logger.to_owned(), level(&substitute(value, file, jvm_options))?))
        });
        Levels(levels.collect())
    }

    /// A logger's own level, or else that of its nearest ancestor.
    pub fn in_effect(&self, logger: &str) -> &'static str {
        let ancestors = logger.rmatch_indices('.').map(|(end, _)| &logger[..end]);
        let mut names = [logger].into_iter().chain(ancestors).chain([ROOT]);
        names.find_map(|name| self.0.get(name).copied()).unwrap_or("DEBUG")
    }
}

/// As in Log4j's `OptionConverter`, a system property precedes a key of the file, and an unknown variable is empty.
fn substitute(value: &str, file: &Properties, jvm_options: &str) -> String {
    let mut text = value.to_owned();
    for _ in 0..SUBSTITUTIONS_MAX {
        let parts = text.split_once("${").and_then(|(before, rest)| Some((before, rest.split_once('}')?)));
        let Some((before, (name, after))) = parts else { break };
        let found = jvm_property(jvm_options, name).or_else(|| file.get(name).map(str::to_owned));
        text = format!("{before}{}{after}", found.unwrap_or_default());
    }
    text
}

/// The level in `LEVEL, APPENDER, ...`. None if the logger inherits one. Log4j takes an unknown name for DEBUG.
fn level(value: &str) -> Option<&'static str> {
    match value.split(',').next()?.trim().to_uppercase().as_str() {
        "" | "INHERITED" | "NULL" => None,
        "ALL" => Some("TRACE"),
        name => LEVELS.into_iter().find(|level| *level == name).or(Some("DEBUG")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_logger_has_the_level_that_log4j_would_use() {
        for (lines, options, expected) in [
            ("log4j.logger.a.b=warn, appender", "", "WARN"),
            ("log4j.category.a.b=ALL", "", "TRACE"),
            ("log4j.logger.a.b=verbose", "", "DEBUG"),
            ("log4j.logger.a.b=${x}, appender\nx=${y}\ny=TRACE", "", "TRACE"),
            ("log4j.logger.a.b=${x}\nx=TRACE", "-Dx=ERROR", "ERROR"),
            ("log4j.logger.a.b=${unknown}, appender", "", "INFO"),
            ("log4j.logger.a.b=inherited\nlog4j.logger.a=ERROR", "", "ERROR"),
            ("log4j.logger.a.bc=ERROR", "", "INFO"),
            ("log4j.logger.a.b=${x}\nx=${x}", "", "DEBUG"),
        ] {
            let file = Properties::parse(&format!("log4j.rootLogger=INFO, out\n{lines}")).unwrap();
            assert_eq!(Levels::of_file(&file, options).in_effect("a.b"), expected, "{lines}");
        }
    }

    #[test]
    fn a_file_of_another_kind_is_an_error() {
        for url in ["file:/a/log4j.xml", "in-a-jar.properties", "file:/none/log4j.properties"] {
            assert!(Levels::read(&format!("-D{FILE_PROPERTY}={url}"), Path::new("/")).is_err(), "{url}");
        }
        assert!(Levels::read("-Xmx1g", Path::new("/")).unwrap().is_none());
    }
}
