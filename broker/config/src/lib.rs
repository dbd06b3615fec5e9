//! A node's static configuration: Kafka's `server.properties` and `--override`, read once at start.
//!
//! `text_file` and `properties` read the text, `providers` fetches values that stand elsewhere, `directories` finds out what a name means that is not ASCII, `old_spellings` translates
//! keys of former releases, `keys` knows every key, `kafka_config` is the typed result, `read` puts it together, `check` refuses what
//! contradicts itself, `verdict` says what becomes of each line, and `likely_mistakes` what was surely meant otherwise.
//! `security_audit` finds the security keys that are set but not in force.

mod addresses;
mod check;
mod directories;
mod effective;
mod kafka_config;
mod key_spec;
mod keys;
mod likely_mistakes;
mod listener_keys;
mod listeners;
mod old_spellings;
mod properties;
mod providers;
mod read;
mod security_audit;
mod text_file;
mod verdict;
mod warning;

#[cfg(test)]
mod tests;

pub use addresses::{host_and_port, zookeeper_connect};
pub use directories::Found;
pub use effective::EffectiveConfig;
pub use kafka_config::{AdminListen, FirstStart, KafkaConfig, Roles};
pub use key_spec::{ConfigError, Dynamic, Effect, KeySpec, Kind, MigrationPolicy};
pub use keys::{effect, is_sensitive, key_spec, keys};
pub use likely_mistakes::RACK_AWARE_SELECTOR;
pub use listener_keys::client_keys;
pub use listeners::{ListenerConfig, SecurityProtocol};
pub use properties::{Entry, Properties, PropertiesError, unescape_value};
pub use read::quorum_voters;
pub use text_file::read_text;
pub use verdict::{JudgedLine, Verdict, judge_lines};
pub use warning::Warning;
