//! Converts a node's properties file to one on which both Apache Kafka 4 and Kedge run in KRaft mode.
//!
//! References to config providers stay unresolved, so that the new file contains no secret that the old one did not.

mod new_quorum;

use std::collections::BTreeMap;

pub use self::new_quorum::{ControllerLogin, Role, ZooKeeperBroker, is_security_key};
use super::{
    ConfigError, ListenerConfig, Properties, SecurityProtocol, Warning, check::AUTHORIZERS, directories::escaped,
    is_sensitive, key_spec, key_spec::list, old_spellings, properties::trim,
};

/// Keys that Apache Kafka 4 has removed and that nothing replaces.
const REMOVED_KEYS: [&str; 10] = [
    "auto.include.jmx.reporter",
    "broker.id.generation.enable",
    "control.plane.listener.name",
    "controlled.shutdown.max.retries",
    "controlled.shutdown.retry.backoff.ms",
    "inter.broker.protocol.version",
    "log.message.downconversion.enable",
    "log.message.format.version",
    "offsets.commit.required.acks",
    "reserved.broker.max.id",
];
const REMOVED_PREFIXES: [&str; 3] = ["zookeeper.", "authorizer.zookeeper.", "password.encoder."];

const MEBIBYTE: i64 = 1024 * 1024;
/// Sizes for which Apache Kafka 4 has a higher minimum than 3.9. The two internal topics get theirs as `segment.bytes`.
const MINIMUM_SIZES: [(&str, i64); 4] = [
    ("log.segment.bytes", MEBIBYTE),
    ("offsets.topic.segment.bytes", MEBIBYTE),
    ("transaction.state.log.segment.bytes", MEBIBYTE),
    ("metadata.log.segment.bytes", 8 * MEBIBYTE),
];

pub(crate) const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const OAUTH_PACKAGE: &str = "org.apache.kafka.common.security.oauthbearer";
const MECHANISMS: &str = "sasl.enabled.mechanisms";
const PROTOCOL_MAP: &str = "listener.security.protocol.map";
const TIMESTAMP_DIFFERENCE: &str = "log.message.timestamp.difference.max.ms";
const TIMESTAMP_BEFORE: &str = "log.message.timestamp.before.max.ms";
/// Its default is unlimited in Kedge and Apache Kafka 3.9, and one hour in Apache Kafka 4.
pub const TIMESTAMP_AFTER: &str = "log.message.timestamp.after.max.ms";

/// What the conversion needs to know besides the file's text.
#[derive(Clone, Copy, Debug)]
pub struct Node<'a> {
    /// The node's ID, which may have been generated.
    pub node_id: i32,
    /// The listeners on which the node accepts connections.
    pub listeners: &'a [ListenerConfig],
    /// The address of each voter.
    pub voters: &'a BTreeMap<i32, String>,
    /// The name of the voters' controller listener.
    pub controller_listener_name: &'a str,
}

/// A converted file.
#[derive(Clone, PartialEq, Eq)]
pub struct Converted {
    values: BTreeMap<String, String>,
    /// One line for each difference from the original file. They contain no secrets.
    pub changes: Vec<String>,
}

impl std::fmt::Debug for Converted {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Converted").field("changes", &self.changes).finish_non_exhaustive()
    }
}

/// Converts a file.
///
/// # Errors
/// A key of an old Kafka version has an invalid value, or a broker listener has the name of the controller listener.
pub fn convert(properties: &Properties, node: Node<'_>) -> Result<Converted, ConfigError> {
    let mut file = Converted::read(properties)?;
    if file.get("process.roles").is_none() {
        file.add_kraft_keys(node)?;
    }
    file.update_old_keys(node.listeners);
    Ok(file)
}

/// The beginning of the keys that apply to one listener.
pub fn listener_prefix(listener_name: &str) -> String {
    format!("listener.name.{}.", listener_name.to_ascii_lowercase())
}

impl Converted {
    /// The original file, with the keys of old Kafka versions translated.
    fn read(properties: &Properties) -> Result<Converted, ConfigError> {
        let mut values: BTreeMap<String, String> =
            properties.iter().map(|(key, value)| (trim(key).to_owned(), trim(value).to_owned())).collect();
        // The file does not say which of the two has read it, and a wrong guess deletes records.
        if values.contains_key("log.retention.size") && !values.contains_key("log.retention.bytes") {
            let problem =
                "Apache Kafka ignores this key, and Kedge reads it as log.retention.bytes; remove or rename it";
            return Err(ConfigError::new("log.retention.size", problem));
        }
        let mut warnings = Vec::new();
        old_spellings::translate(&mut values, &mut warnings)?;
        let changes = warnings.iter().filter_map(|warning| match warning {
            Warning::Translated { old, new, .. } => Some(format!("replaced {old} with {new}")),
            Warning::Superseded { old, .. } | Warning::NoEffect { key: old, .. } => Some(format!("removed {old}")),
            _ => None,
        });
        Ok(Converted { values, changes: changes.collect() })
    }

    /// Removes or replaces what Apache Kafka 4 no longer accepts. These listeners must keep verifying OAUTHBEARER tokens.
    fn update_old_keys(&mut self, listeners: &[ListenerConfig]) {
        self.replace_renamed_keys();
        self.keep_token_validation(listeners);
        self.keep_timestamp_limits();
        self.raise_sizes();
        let is_removed = |key: &&String| {
            REMOVED_KEYS.contains(&key.as_str()) || REMOVED_PREFIXES.iter().any(|it| key.starts_with(it))
        };
        let removed: Vec<String> = self.values.keys().filter(is_removed).cloned().collect();
        for key in removed {
            self.remove(&key);
        }
    }

    /// The file's text. It is ASCII, so it means the same in every encoding.
    pub fn text(&self) -> String {
        let mut text = String::from("# Converted by Kedge for KRaft mode, with the keys of Apache Kafka 4.\n");
        for (key, value) in &self.values {
            text.push_str(&property_line(key, value));
        }
        text
    }

    /// The keys whose values are secrets, other than references to a config provider.
    pub fn secret_keys(&self) -> impl Iterator<Item = &str> {
        let secrets = self.values.iter().filter(|(key, value)| is_sensitive(key) && !is_reference(value));
        secrets.map(|(key, _)| key.as_str())
    }

    fn get(&self, key: &str) -> Option<&str> {
        self.values.get(key).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Sets a key. Not for secrets: the value appears in [`Self::changes`].
    pub fn set(&mut self, key: &str, value: impl ToString) {
        let value = value.to_string();
        if self.get(key) != Some(&value) {
            self.changes.push(format!("set {key}={value}"));
            self.values.insert(key.to_owned(), value);
        }
    }

    fn remove(&mut self, key: &str) -> Option<String> {
        self.values.remove(key).inspect(|_| self.changes.push(format!("removed {key}")))
    }

    fn add_kraft_keys(&mut self, node: Node<'_>) -> Result<(), ConfigError> {
        self.set("process.roles", "broker");
        self.set("node.id", node.node_id);
        self.remove("broker.id");
        if self.get("controller.quorum.voters").or(self.get("controller.quorum.bootstrap.servers")).is_none() {
            self.set_voters(node.voters);
        }
        if self.get("controller.listener.names").is_some() {
            return Ok(());
        }
        // Without that key, the broker reaches the quorum by plaintext.
        self.add_controller_listener_name(node.controller_listener_name, SecurityProtocol::Plaintext)
    }

    fn set_voters(&mut self, voters: &BTreeMap<i32, String>) {
        let voters: Vec<String> = voters.iter().map(|(id, address)| format!("{id}@{address}")).collect();
        self.set("controller.quorum.voters", voters.join(","));
    }

    fn add_controller_listener_name(&mut self, name: &str, protocol: SecurityProtocol) -> Result<(), ConfigError> {
        let has_name = |entry: &String| entry.split(':').next().is_some_and(|it| it.eq_ignore_ascii_case(name));
        if list(self.get("listeners").unwrap_or_default()).iter().any(has_name) {
            let problem = format!(
                "{name} is also the name of the controllers' listener, which KRaft mode does not allow; rename it"
            );
            return Err(ConfigError::new("listeners", problem));
        }
        let default_map = key_spec(PROTOCOL_MAP).and_then(|spec| spec.default);
        let mut protocols = list(self.get(PROTOCOL_MAP).or(default_map).unwrap_or_default());
        protocols.retain(|entry| !has_name(entry));
        protocols.push(format!("{name}:{}", protocol.name()));
        self.set("controller.listener.names", name);
        self.set(PROTOCOL_MAP, protocols.join(","));
        Ok(())
    }

    fn replace_renamed_keys(&mut self) {
        // Of Kafka's three ACL authorizers, Apache Kafka 4 has this one. Any other class decides differently, so it stays.
        if self.get("authorizer.class.name").is_some_and(|class| AUTHORIZERS.contains(&class) || class.contains("${")) {
            self.set("authorizer.class.name", STANDARD_AUTHORIZER);
        }
        const SECRET_KEY: &str = "delegation.token.secret.key";
        if let Some(secret) = self.remove("delegation.token.master.key")
            && self.get(SECRET_KEY).is_none()
        {
            self.changes.push(format!("set {SECRET_KEY} to the value of delegation.token.master.key"));
            self.values.insert(SECRET_KEY.to_owned(), secret);
        }
    }

    /// Kedge always verifies OAUTHBEARER tokens. Apache Kafka accepts unsigned ones, unless the listener's own key names the validator.
    fn keep_token_validation(&mut self, listeners: &[ListenerConfig]) {
        let old_package = format!("{OAUTH_PACKAGE}.secured.");
        for (key, value) in self.values.clone() {
            if let Some(class) = value.strip_prefix(&old_package).filter(|_| key.ends_with(".class")) {
                self.set(&key, format!("{OAUTH_PACKAGE}.{class}"));
            }
        }
        for listener in listeners.iter().filter(|listener| listener.security_protocol.has_sasl()) {
            let prefix = listener_prefix(&listener.name);
            let mechanisms = self.get(&format!("{prefix}{MECHANISMS}")).or(self.get(MECHANISMS)).unwrap_or_default();
            // A mechanism list that comes from a config provider may contain it.
            if mechanisms.contains("${") || list(mechanisms).iter().any(|it| it.eq_ignore_ascii_case("OAUTHBEARER")) {
                let key = format!("{prefix}oauthbearer.sasl.server.callback.handler.class");
                self.set(&key, format!("{OAUTH_PACKAGE}.OAuthBearerValidatorCallbackHandler"));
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

/// Whether a value is one reference to a config provider, and nothing else.
pub fn is_reference(value: &str) -> bool {
    value.starts_with("${") && value.find('}') == Some(value.len() - 1)
}

/// A line of a properties file, in ASCII. The value must be trimmed.
pub fn property_line(key: &str, value: &str) -> String {
    format!("{}={}\n", escape(key, "=: #!"), escape(value, ""))
}

/// Escapes a key or a trimmed value. `separators` are the characters that would end it.
fn escape(text: &str, separators: &str) -> String {
    let one = |c: char| match c {
        c if c == '\\' || separators.contains(c) => format!("\\{c}"),
        c if c.is_ascii_control() => format!("\\u{:04x}", u32::from(c)),
        c => escaped(&c.to_string()),
    };
    text.chars().map(one).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{KafkaConfig, SecurityProtocol};

    fn converted(file: &[u8]) -> Result<Converted, ConfigError> {
        converted_with(file, &[])
    }

    fn converted_with(file: &[u8], listeners: &[ListenerConfig]) -> Result<Converted, ConfigError> {
        let voters = BTreeMap::from([(3001, "ctl1:9093".to_owned()), (3002, "ctl2:9093".to_owned())]);
        let node = Node { node_id: 1001, listeners, voters: &voters, controller_listener_name: "CONTROLLER" };
        convert(&Properties::from_bytes(file).unwrap(), node)
    }

    #[test]
    fn the_file_of_an_old_broker_becomes_a_kraft_file() {
        let file = "host.name=kafka1\nport=9092\nlog.dirs=/data\nzookeeper.connect=zk:2181\nlog.segment.bytes=1000\n\
            inter.broker.protocol.version=2.0\nauthorizer.class.name=kafka.security.auth.SimpleAclAuthorizer\n\
            delegation.token.master.key=hush\npassword.encoder.secret=hush\nkedge.balance.enable=true\n\
            log.message.timestamp.difference.max.ms=60000\nlog.message.timestamp.before.max.ms=5\n";
        let new = converted(file.as_bytes()).unwrap();
        let expected = "\
            # Converted by Kedge for KRaft mode, with the keys of Apache Kafka 4.\n\
            authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
            controller.listener.names=CONTROLLER\n\
            controller.quorum.voters=3001@ctl1:9093,3002@ctl2:9093\n\
            delegation.token.secret.key=hush\n\
            kedge.balance.enable=true\n\
            listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT\n\
            listeners=PLAINTEXT://kafka1:9092\n\
            log.dirs=/data\n\
            log.message.timestamp.after.max.ms=60000\n\
            log.message.timestamp.before.max.ms=5\n\
            log.segment.bytes=1048576\n\
            node.id=1001\n\
            process.roles=broker\n";
        assert_eq!(new.text(), expected);
        assert!(!format!("{new:?}").contains("hush"), "{new:?}");
        let (config, _) = KafkaConfig::from_properties(&Properties::parse(&new.text()).unwrap(), &[]).unwrap();
        assert!(config.is_kraft());

        let again = converted(new.text().as_bytes()).unwrap();
        assert_eq!((again.text(), again.changes), (new.text(), Vec::new()));
    }

    #[test]
    fn a_secured_controller_listener_is_kept() {
        let file = b"controller.listener.names=QUORUM\ncontroller.quorum.voters=1@other:1\nlistener.security.protocol.map=QUORUM:SSL";
        let new = converted(file).unwrap();
        assert_eq!(new.get(PROTOCOL_MAP), Some("QUORUM:SSL"));
        assert_eq!(new.get("controller.quorum.voters"), Some("1@other:1"));
        assert_eq!(new.get(TIMESTAMP_AFTER), Some("9223372036854775807"));
    }

    #[test]
    fn every_oauthbearer_listener_keeps_verifying_tokens() {
        let listeners =
            [("A", SecurityProtocol::SaslSsl), ("B", SecurityProtocol::SaslSsl), ("C", SecurityProtocol::Ssl)].map(
                |(name, security_protocol)| ListenerConfig {
                    name: name.to_owned(),
                    host: String::new(),
                    port: 1,
                    security_protocol,
                },
            );
        let file = format!(
            "{MECHANISMS}=PLAIN,OAUTHBEARER\nlistener.name.b.{MECHANISMS}=PLAIN\n\
             sasl.login.callback.handler.class={OAUTH_PACKAGE}.secured.OAuthBearerLoginCallbackHandler\n"
        );
        let new = converted_with(file.as_bytes(), &listeners).unwrap();
        let classes: Vec<_> = new.text().lines().filter(|line| line.contains(".class=")).map(str::to_owned).collect();
        let expected = [
            format!(
                "listener.name.a.oauthbearer.sasl.server.callback.handler.class={OAUTH_PACKAGE}.OAuthBearerValidatorCallbackHandler"
            ),
            format!("sasl.login.callback.handler.class={OAUTH_PACKAGE}.OAuthBearerLoginCallbackHandler"),
        ];
        assert_eq!(classes, expected);
    }

    #[test]
    fn a_broker_listener_with_the_name_of_the_controller_listener_is_refused() {
        assert_eq!(converted(b"listeners=PLAINTEXT://:9092,controller://:9091").unwrap_err().key, "listeners");
    }

    #[test]
    fn values_survive_whatever_characters_they_have() {
        let file = "\u{feff}a\\ b\\:c=x\\\\y\\nz \\u00e9\\ud83d\\ude00 #=\r\nsasl.jaas.config=M required \\\r\n  password=\"${env:P}\";\r\n";
        let original = Properties::from_bytes(file.as_bytes()).unwrap();
        let text = converted(file.as_bytes()).unwrap().text();
        let read = Properties::from_bytes(text.as_bytes()).unwrap();
        assert!(text.is_ascii() && original.iter().count() == 2);
        for (key, value) in original.iter() {
            assert_eq!(read.get(key), Some(value));
        }
    }
}
