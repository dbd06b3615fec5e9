//! Rewrites the settings that Apache Kafka 4 would reject or read differently, so that they keep their meaning.

use super::{
    Converted, JMX_REPORTER, MECHANISMS, OAUTH_PACKAGE, PROTOCOL_MAP, STANDARD_AUTHORIZER, TIMESTAMP_AFTER,
    listener_prefix, without_listener,
};
use crate::{
    Kind, ListenerConfig, SecurityProtocol, check::AUTHORIZERS, key_spec, key_spec::list, properties::trim,
    verdict::is_default,
};

/// Keys that Apache Kafka 4 has removed and that nothing replaces.
const REMOVED_KEYS: [&str; 10] = [
    "broker.id.generation.enable",
    "control.plane.listener.name",
    "controlled.shutdown.max.retries",
    "controlled.shutdown.retry.backoff.ms",
    "inter.broker.protocol.version",
    IMBALANCE,
    "log.message.downconversion.enable",
    "log.message.format.version",
    "offsets.commit.required.acks",
    "reserved.broker.max.id",
];
const REMOVED_PREFIXES: [&str; 3] = ["zookeeper.", "authorizer.zookeeper.", "password.encoder."];

const IMBALANCE: &str = "leader.imbalance.per.broker.percentage";
/// Keys whose effect ends with Apache Kafka 4, and what happens instead. It matters only if they differ from their defaults.
const LOST_KEYS: [(&str, &str); 9] = [
    ("alter.config.policy.kraft.compatibility.enable", "the policy sees the requests as in KRaft mode"),
    ("control.plane.listener.name", "that listener becomes an ordinary one"),
    ("eligible.leader.replicas.enable", "the feature eligible.leader.replicas.version replaces it"),
    ("group.coordinator.new.enable", "the new coordinator is always used"),
    ("group.share.enable", "the feature share.version replaces it"),
    (IMBALANCE, "any imbalance moves leaders back to their preferred replicas"),
    ("offsets.commit.required.acks", "a commit waits for all in-sync replicas"),
    ("quota.consumer.default", "set a default client quota with kafka-configs instead"),
    ("quota.producer.default", "set a default client quota with kafka-configs instead"),
];

const MEBIBYTE: i64 = 1024 * 1024;
/// Sizes for which Apache Kafka 4 has a higher minimum than 3.9. The two internal topics get theirs as `segment.bytes`.
const MINIMUM_SIZES: [(&str, i64); 4] = [
    ("log.segment.bytes", MEBIBYTE),
    ("offsets.topic.segment.bytes", MEBIBYTE),
    ("transaction.state.log.segment.bytes", MEBIBYTE),
    ("metadata.log.segment.bytes", 8 * MEBIBYTE),
];

/// Keys that Apache Kafka 4 reads as lists, beyond those that the key table knows as lists.
const OTHER_LISTS: [&str; 8] = [
    "advertised.listeners",
    "controller.listener.names",
    "early.start.listeners",
    "group.consumer.assignors",
    "listeners",
    "log.dir",
    "log.dirs",
    "sasl.oauthbearer.expected.audience",
];
/// Keys for which an empty value has meant the default, and which Apache Kafka 4 does not accept empty.
const NEVER_EMPTY: [&str; 9] = [
    "advertised.listeners",
    "group.consumer.assignors",
    "group.coordinator.rebalance.protocols",
    "inter.broker.listener.name",
    PROTOCOL_MAP,
    "listeners",
    "log.dir",
    "metadata.log.dir",
    "replica.selector.class",
];

const PRINCIPAL_BUILDER: &str = "principal.builder.class";
const DEFAULT_PRINCIPAL_BUILDER: &str = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder";
const TIMESTAMP_DIFFERENCE: &str = "log.message.timestamp.difference.max.ms";
const TIMESTAMP_BEFORE: &str = "log.message.timestamp.before.max.ms";

/// Whether Apache Kafka 4 reads a key, with or without a listener prefix, as a list.
pub(super) fn is_list(key: &str) -> bool {
    let key = without_listener(key);
    let key = key.strip_prefix("oauthbearer.").unwrap_or(key);
    OTHER_LISTS.contains(&key) || key_spec(key).is_some_and(|spec| spec.kind == Kind::List)
}

impl Converted {
    /// Removes or replaces what Apache Kafka 4 no longer accepts. `is_apache_kafka` says that Kedge has not run with the file.
    pub(super) fn update_old_keys(&mut self, listeners: &[ListenerConfig], is_apache_kafka: bool) {
        self.note_lost_settings();
        let is_removed = |key: &&String| {
            REMOVED_KEYS.contains(&key.as_str()) || REMOVED_PREFIXES.iter().any(|it| key.starts_with(it))
        };
        let removed: Vec<String> = self.values.keys().filter(is_removed).cloned().collect();
        for key in removed {
            self.remove(&key);
        }
        self.clean_lists();
        self.replace_renamed_classes();
        self.remove_empty_values();
        self.replace_renamed_keys();
        self.write_protocol_in_upper_case();
        for listener in listeners.iter().filter(|listener| listener.security_protocol.has_sasl()) {
            self.keep_token_validation(&listener_prefix(&listener.name), is_apache_kafka);
        }
        self.keep_jmx_reporter();
        self.keep_remote_thread_pools();
        self.keep_timestamp_limits();
        self.raise_sizes();
    }

    /// Changes a value without showing it. A misplaced backslash can join the next line, and its password, to any value.
    fn rewrite(&mut self, key: &str, value: String, change: &str) {
        self.changes.push(format!("{change} {key}"));
        self.values.insert(key.to_owned(), value);
    }

    fn note_lost_settings(&mut self) {
        for (key, instead) in LOST_KEYS {
            // With these values, Apache Kafka 3 already behaves as Apache Kafka 4 does.
            let is_off = |value: &String| value.eq_ignore_ascii_case("false") || (key == IMBALANCE && value == "0");
            let is_changed = |value: &String| !is_default(key, value) && !is_off(value);
            if self.resolved(key).as_ref().is_some_and(is_changed) {
                self.notes.lost_settings.push(format!("{key} ({instead})"));
            }
        }
        let of_confluent = self.values.keys().filter(|key| without_listener(key).starts_with("confluent."));
        self.notes.lost_settings.extend(of_confluent.cloned());
    }

    /// Apache Kafka 4 rejects a list with an empty element, such as one that ends with a comma.
    fn clean_lists(&mut self) {
        for (key, value) in self.values.clone().into_iter().filter(|(key, value)| is_list(key) && !value.is_empty()) {
            let mut elements: Vec<String> = Vec::new();
            for element in list(&value) {
                if !elements.contains(&element) {
                    elements.push(element);
                }
            }
            if !value.split(',').map(trim).eq(elements.iter().map(String::as_str)) {
                self.rewrite(&key, elements.join(","), "removed the empty and repeated elements of");
            }
        }
    }

    fn replace_renamed_classes(&mut self) {
        let old_oauth_package = format!("{OAUTH_PACKAGE}.secured.");
        for (key, class) in self.resolved_values().values {
            if key == "authorizer.class.name" && AUTHORIZERS.contains(&class.as_str()) {
                // Of Kafka's three ACL authorizers, Apache Kafka 4 has this one. Any other class decides differently, so it stays.
                self.set(&key, STANDARD_AUTHORIZER);
            } else if without_listener(&key) == PRINCIPAL_BUILDER && is_default(&key, &class) {
                self.set(&key, DEFAULT_PRINCIPAL_BUILDER);
            } else if let Some(name) = class.strip_prefix(&old_oauth_package).filter(|_| key.ends_with(".class")) {
                self.set(&key, format!("{OAUTH_PACKAGE}.{name}"));
            }
        }
    }

    fn remove_empty_values(&mut self) {
        let is_class = |key: &str| {
            key_spec(key).is_some_and(|spec| spec.kind == Kind::Class)
                || key.contains("sasl.") && key.ends_with(".class")
        };
        for (key, value) in self.values.clone() {
            if value.is_empty() && (NEVER_EMPTY.contains(&key.as_str()) || is_class(&key)) {
                self.remove(&key);
            }
        }
    }

    fn replace_renamed_keys(&mut self) {
        const SECRET_KEY: &str = "delegation.token.secret.key";
        if let Some(secret) = self.remove("delegation.token.master.key")
            && self.get(SECRET_KEY).is_none()
        {
            self.changes.push(format!("set {SECRET_KEY} to the value of delegation.token.master.key"));
            self.values.insert(SECRET_KEY.to_owned(), secret);
        }
    }

    /// Old Kafka versions and Kedge accept any case.
    fn write_protocol_in_upper_case(&mut self) {
        const PROTOCOL: &str = "security.inter.broker.protocol";
        let upper_case = self.get(PROTOCOL).map(str::to_ascii_uppercase);
        if let Some(protocol) = upper_case.filter(|name| SecurityProtocol::from_name(name).is_some()) {
            self.set(PROTOCOL, protocol);
        }
    }

    /// Kedge always verifies OAUTHBEARER tokens. Apache Kafka accepts unsigned ones, unless the listener's own key names the validator.
    /// The operator's own callback handler decides who can authenticate, so it stays.
    fn keep_token_validation(&mut self, prefix: &str, is_apache_kafka: bool) {
        let mechanisms = self.resolved(&format!("{prefix}{MECHANISMS}")).or_else(|| self.resolved(MECHANISMS));
        let is_enabled = list(&mechanisms.unwrap_or_default()).iter().any(|it| it.eq_ignore_ascii_case("OAUTHBEARER"));
        if !is_enabled || !self.has_oauth_setting(prefix, "jwks.endpoint.url") {
            return;
        }
        let key = format!("{prefix}oauthbearer.sasl.server.callback.handler.class");
        let validator = format!("{OAUTH_PACKAGE}.OAuthBearerValidatorCallbackHandler");
        let unsecured = format!("{OAUTH_PACKAGE}.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler");
        if !is_apache_kafka && self.resolved(&key).is_none_or(|handler| handler == unsecured) {
            self.set(&key, &validator);
        }
        if self.resolved(&key) != Some(validator) {
            return;
        }
        // Apache Kafka 4.4 does not start if a claim is neither verified nor exempted.
        for claim in ["audience", "issuer"] {
            if !self.has_oauth_setting(prefix, &format!("expected.{claim}")) {
                self.set(&format!("{prefix}sasl.oauthbearer.allow.unverified.{claim}"), true);
                self.notes.oauth_requirements.push(format!(
                    "set {prefix}sasl.oauthbearer.expected.{claim}, or the listener accepts tokens with any {claim}, as \
                     it does today"
                ));
            }
        }
    }

    fn has_oauth_setting(&self, listener_prefix: &str, name: &str) -> bool {
        let prefixes = [&format!("{listener_prefix}oauthbearer."), listener_prefix, ""];
        prefixes.iter().any(|prefix| self.resolved(&format!("{prefix}sasl.oauthbearer.{name}")).is_some())
    }

    /// Apache Kafka 3 adds `JmxReporter` to `metric.reporters`. In Apache Kafka 4, it is only that key's default.
    fn keep_jmx_reporter(&mut self) {
        const REPORTERS: &str = "metric.reporters";
        const AUTO_INCLUDE: &str = "auto.include.jmx.reporter";
        // The key stays, because it tells a later conversion that the reporter is left out on purpose.
        if self.is_set_to(AUTO_INCLUDE, "false") {
            if !self.values.contains_key(REPORTERS) {
                self.rewrite(
                    REPORTERS,
                    String::new(),
                    &format!("kept the effect of {AUTO_INCLUDE}=false with an empty"),
                );
            }
            return;
        }
        self.remove(AUTO_INCLUDE);
        let reporters = list(&self.resolved(REPORTERS).unwrap_or_default());
        if reporters.is_empty() {
            self.remove(REPORTERS);
        } else if !reporters.iter().any(|reporter| reporter == JMX_REPORTER) {
            self.rewrite(REPORTERS, format!("{},{JMX_REPORTER}", self.values[REPORTERS]), "added JmxReporter to");
        }
    }

    /// In Apache Kafka 3.9, a size of -1 for these pools stands for `remote.log.manager.thread.pool.size`.
    fn keep_remote_thread_pools(&mut self) {
        for key in ["remote.log.manager.copier.thread.pool.size", "remote.log.manager.expiration.thread.pool.size"] {
            if self.resolved(key).is_some_and(|size| size != "-1") {
                continue;
            }
            match self.get("remote.log.manager.thread.pool.size").map(str::to_owned) {
                Some(size) => self.set(key, size),
                None => drop(self.remove(key)),
            }
        }
    }

    /// In Apache Kafka 3.9, the difference applies wherever one of the two newer limits is unlimited.
    fn keep_timestamp_limits(&mut self) {
        let unlimited = i64::MAX.to_string();
        let difference = self.remove(TIMESTAMP_DIFFERENCE).filter(|value| !value.is_empty());
        for key in [TIMESTAMP_BEFORE, TIMESTAMP_AFTER] {
            if let Some(difference) = &difference
                && self.get(key).is_none_or(|value| value == unlimited)
            {
                self.set(key, difference);
            }
        }
        if self.get(TIMESTAMP_AFTER).is_none() {
            self.set(TIMESTAMP_AFTER, unlimited);
        }
    }

    fn raise_sizes(&mut self) {
        for (key, minimum) in MINIMUM_SIZES {
            if self.get(key).and_then(|value| value.parse::<i64>().ok()).is_some_and(|bytes| bytes < minimum) {
                self.set(key, minimum);
            }
        }
    }
}
