//! Which settings and variables are harmless, by their names. Pure.

use std::sync::LazyLock;

use kedge_config::{Kind, is_sensitive, key_spec, old_spellings, unlisted_keys};
use kedge_config_schema::{broker_config, kafka_definitions, topic_config};
use regex_automata::meta::Regex;

use super::forms;

/// Those of a client's file that no broker has.
const CLIENT_KEYS: [&str; 4] = ["bootstrap.servers", "client.id", "sasl.mechanism", "security.protocol"];
/// `KAFKA_OPTS` and the other variables for JVM options can have passwords.
const VARIABLES: [&str; 15] = [
    "HOME",
    "HOSTNAME",
    "JAVA_HOME",
    "JMX_PORT",
    "KAFKA_HEAP_OPTS",
    "KEDGE_LOG",
    "KEDGE_LOG_FILES_DIR",
    "KEDGE_LOG_FILES_MAX_MB",
    "LANG",
    "LOGNAME",
    "LOG_DIR",
    "PATH",
    "PWD",
    "TZ",
    "USER",
];

/// Whether Kafka or Kedge defines this key, with a type other than password.
pub(super) fn is_harmless(key: &str) -> bool {
    if let Some(scoped) = key.strip_prefix("listener.name.") {
        // The scope is a listener, or a listener and a SASL mechanism.
        let mut rests = scoped.match_indices('.').take(2).map(|(dot, _)| &scoped[dot + 1..]);
        return rests.any(|rest| rest.contains('.') && is_defined_as_harmless(rest));
    }
    let provider = key.strip_prefix("config.providers.").and_then(|rest| rest.strip_suffix(".class"));
    provider.is_some_and(|name| !name.contains('.'))
        || is_defined_as_harmless(key)
        || key.strip_prefix("authorizer.").is_some_and(|rest| rest.starts_with("zookeeper.") && is_harmless(rest))
}

fn is_defined_as_harmless(key: &str) -> bool {
    if let Some(spec) = key_spec(key) {
        return spec.kind != Kind::Password;
    }
    !is_sensitive(key)
        && (topic_config(key).is_some()
            || CLIENT_KEYS.contains(&key)
            || unlisted_keys().any(|name| name == key && !name.ends_with('.'))
            || old_spellings().any(|(old, _)| old == key)
            || broker_config(key).is_some()
            || kafka_definitions::is_defined(key))
}

/// Container images make settings from variables such as `KAFKA_LOG_DIRS`.
pub(super) fn is_harmless_variable(name: &str) -> bool {
    let setting = name.strip_prefix("KAFKA_CFG_").or(name.strip_prefix("KAFKA_"));
    VARIABLES.contains(&name) || setting.is_some_and(|name| is_harmless(&name.to_lowercase().replace('_', ".")))
}

/// Whether a key, a variable or an option is certainly that of a secret.
pub(super) fn names_secret(name: &str) -> bool {
    !is_harmless(name) && (is_sensitive(name) || forms::is_label(name) || name.starts_with("user_"))
}

/// Whether a key whose value is hidden is a name, and not a secret that has been parsed as a key.
pub(super) fn can_show_name(key: &str, has_value: bool) -> bool {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "._-".contains(c);
    key_spec(key).is_some() || (has_value && key.contains('.') && key.chars().all(is_plain))
}

/// Splits a harmless value where a comment begins, or the value of another setting that a backslash has joined to it. Java takes both
/// for a part of the value, and so a broker reports and logs them.
pub(super) fn split_off_stray_text(value: &str) -> (&str, &str) {
    static STRAY: LazyLock<Regex> = LazyLock::new(|| forms::compile(&[r"\#", r"[a-z]\.[a-z][\w-]*\s*="]));
    value.split_at(STRAY.find(value).map_or(value.len(), |found| found.end()))
}
