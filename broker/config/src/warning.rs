//! What an operator should know about a configuration that is nevertheless used.

use std::fmt;

/// A remark about one key. Prints no value of a key that may be a password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Warning {
    /// Kafka does not know the key either.
    Unknown {
        /// The key.
        key: String,
        /// The key that was probably meant.
        meant: Option<&'static str>,
    },
    /// Apache Kafka would read something else in the file.
    ApachesTrouble(&'static str),
    /// The value was read as Kafka reads it, and surely meant otherwise.
    LikelyMistake {
        /// The key.
        key: String,
        /// Line of the file; None for an override.
        line: Option<usize>,
        /// What to look at.
        why: String,
    },
    /// The file holds the key more than once.
    Duplicate {
        /// The key.
        key: String,
    },
    /// A key of a former release was read as today's.
    Translated {
        /// The key or keys in the file.
        old: String,
        /// Today's key.
        new: String,
        /// Its value.
        value: String,
    },
    /// A key of a former release stands beside today's, which wins.
    Superseded {
        /// The key or keys in the file.
        old: String,
        /// Today's key.
        new: String,
    },
    /// The key has no meaning here.
    NoEffect {
        /// The key.
        key: String,
        /// Why.
        why: &'static str,
        /// Somebody may miss it.
        is_loss: bool,
    },
    /// What the key configures is missing here.
    NotYet {
        /// The key.
        key: String,
        /// What is missing.
        why: &'static str,
        /// It has Kafka's default, so the file asks for nothing that is missing.
        is_default: bool,
    },
    /// Another key of the file wins, as it does in Kafka.
    NotUsed {
        /// The key.
        key: &'static str,
        /// The key that wins.
        winner: &'static str,
    },
}

impl Warning {
    /// Whether it only informs: the node does what the file asks for, or nothing is lost.
    pub fn is_informational(&self) -> bool {
        match self {
            Warning::NotUsed { .. } => true,
            Warning::NoEffect { is_loss, .. } => !is_loss,
            Warning::NotYet { is_default, .. } => *is_default,
            // Kafka has long ignored the old keys for logs, so obeying one changes what the broker did before.
            Warning::Translated { old, .. } => !old.starts_with("log."),
            _ => false,
        }
    }

    /// The line that takes the place of old listener keys.
    pub(super) fn listener_line(&self) -> Option<String> {
        match self {
            Warning::Translated { new, value, .. } if new.ends_with("listeners") => Some(format!("{new}={value}")),
            _ => None,
        }
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Warning::Unknown { key, meant: None } => write!(f, "{key}: unknown key, ignored"),
            Warning::Unknown { key, meant: Some(meant) } => {
                write!(f, "{}: unknown key, ignored; did you mean {meant}?", key.escape_debug())
            }
            Warning::ApachesTrouble(why) => write!(f, "properties file: {why}"),
            Warning::LikelyMistake { key, line: Some(line), why } => write!(f, "{key}: line {line}: {why}"),
            Warning::LikelyMistake { key, line: None, why } => write!(f, "{key}: {why}"),
            Warning::Duplicate { key } => write!(f, "{key}: set more than once; the last value is used"),
            Warning::Translated { old, new, value } => write!(f, "{old}: old spelling, read as {new}={value}"),
            Warning::Superseded { old, new } => {
                write!(f, "{old}: old spelling, ignored since {new} is set{}", elsewhere(old, new))
            }
            Warning::NoEffect { key, why, .. } => write!(f, "{key}: accepted without effect: {why}"),
            Warning::NotYet { key, why, .. } => write!(f, "{key}: accepted, not yet honoured: {why}"),
            Warning::NotUsed { key, winner } => write!(f, "{key}: not used, since {winner} is set"),
        }
    }
}

/// Where the value of an old key belongs that has lost against another key than its own.
pub(super) fn elsewhere(old: &str, new: &str) -> &'static str {
    match old.starts_with("advertised") && new == "listeners" {
        true => ", as in Kafka 3.0 and later; put the address in advertised.listeners",
        false => "",
    }
}
