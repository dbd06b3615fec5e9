//! Reads a node's static configuration: Kafka's `server.properties` and the `--override` options.
//!
//! Begin with [`KafkaConfig::from_properties`] in `read`, which runs these steps:
//!
//! 1. `text_file` and `properties` parse the file. `directories` decides how a log directory with a non-ASCII name is read.
//! 2. `providers` resolves references such as `${file:…}`, and `old_spellings` translates the keys of old Kafka versions.
//! 3. `verdict` decides whether each key is honoured, ignored or refused. It uses the key tables in `keys`, and `security_audit`, which
//!    finds security keys that are set but not in force. `likely_mistakes` adds warnings. `--check-config` prints these verdicts.
//! 4. `kafka_config` holds the typed result, and `check` rejects keys that contradict each other.
//!
//! [`kraft`] derives KRaft properties from those of a ZooKeeper-mode broker, for Kedge and for Apache Kafka 4.
//! [`jvm_monitoring`] names the [`java_agents`], reporters and JMX ports that stop working on Kedge. [`class_path`] searches a JVM's
//! class path for their files, and [`log4j`] reads its loggers' levels.
//!
//! A new key goes into `kafka_config` or `keys`, and into `descriptions.txt`, from which `docs/configuration.md` is generated.

mod addresses;
mod check;
pub mod class_path;
mod descriptions;
mod directories;
mod effective;
pub mod java_agents;
pub mod jvm_monitoring;
mod kafka_config;
mod key_spec;
mod keys;
pub mod kraft;
mod likely_mistakes;
mod listener_keys;
mod listeners;
pub mod log4j;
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

pub use addresses::{address, host_and_port, zookeeper_connect};
pub use descriptions::{DESCRIPTIONS, description};
pub use directories::DirectoryState;
pub use effective::EffectiveConfig;
pub use kafka_config::{AdminListen, FirstStart, KafkaConfig, Roles};
pub use kedge_files::create_private_file;
pub use key_spec::{ConfigError, Dynamic, Effect, KeySpec, Kind, MigrationPolicy};
pub use keys::{effect, is_dynamic_only, is_sensitive, key_spec, keys, unlisted_keys};
pub use likely_mistakes::RACK_AWARE_SELECTOR;
pub use listener_keys::client_keys;
pub use listeners::{ListenerConfig, SecurityProtocol};
pub use old_spellings::old_spellings;
pub use properties::{Entry, Properties, PropertiesError, unescape_value};
pub use read::quorum_voters;
pub use text_file::{NotText, read_text};
pub use verdict::{JudgedLine, Verdict, judge_lines};
pub use warning::Warning;
