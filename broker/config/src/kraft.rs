//! Derives the KRaft configuration of a node from a ZooKeeper-mode broker's, for every route of a migration.
//!
//! Begin with [`ControllerListener`], and with `controller_keys`, which says what a controller takes from a broker's file.
//!
//! A [`Converted`] file runs on both Apache Kafka 4 and Kedge. [`NodeFile`] makes one for a quorum that has its own files, and
//! [`ZooKeeperBroker`] for one that has none yet. `updates` rewrites what Apache Kafka 4 would reject or read differently, and `review`
//! names what is left to the operator. References to config providers stay unresolved, so that the new file contains no secret that the
//! old one did not.
//!
//! `added_controller` derives the configuration in memory, for a controller that starts inside a running broker.

mod added_controller;
mod controller_keys;
mod controller_listener;
mod review;
mod updates;
mod zookeeper_broker;

use std::{collections::BTreeMap, path::PathBuf, sync::Arc};

use kedge_security::{ListenerKeys, sasl::keys::JaasSections};

pub use self::{
    controller_keys::{broker_keys, is_needed_by_controllers},
    controller_listener::{ControllerListener, LISTENER_NAMES, PROTOCOL_MAP},
    review::{PluginClass, Review, SHIPPED_CLASSES},
    zookeeper_broker::{Role, ZooKeeperBroker},
};
use super::{
    ConfigError, KafkaConfig, ListenerConfig, Properties, SecurityProtocol, Warning,
    directories::escaped,
    is_sensitive,
    jvm_monitoring::JMX_REPORTER,
    key_spec,
    key_spec::list,
    listener_keys::hidden,
    old_spellings,
    properties::trim,
    providers::{self, Sources},
    quorum_voters,
    read::{Values, derive},
};

/// The authorizer that keeps its ACLs in the metadata log.
pub const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const OAUTH_PACKAGE: &str = "org.apache.kafka.common.security.oauthbearer";
const MECHANISMS: &str = "sasl.enabled.mechanisms";
const VOTERS: &str = "controller.quorum.voters";
/// Its default is unlimited in Kedge and Apache Kafka 3.9, and one hour in Apache Kafka 4.
pub const TIMESTAMP_AFTER: &str = "log.message.timestamp.after.max.ms";

/// What the conversion needs to know besides the file's text.
#[derive(Clone, Copy, Debug)]
pub struct Node<'a> {
    /// The node's ID, which may have been generated.
    pub node_id: i32,
    /// Apache Kafka runs with the original file, and not Kedge.
    pub is_apache_kafka: bool,
    /// The address of each voter.
    pub voters: &'a BTreeMap<i32, String>,
    /// The name of the voters' controller listener.
    pub controller_listener_name: &'a str,
}

/// A converted file.
#[derive(Clone, PartialEq, Eq)]
pub struct Converted {
    values: BTreeMap<String, String>,
    /// The original values that refer to a config provider, each with the text that it stands for.
    references: BTreeMap<String, String>,
    /// What the updates have found. The rest of the review is made from the finished file.
    notes: Review,
    /// One line for each difference from the original file. They contain no secrets.
    pub changes: Vec<String>,
}

impl std::fmt::Debug for Converted {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Converted").field("changes", &self.changes).finish_non_exhaustive()
    }
}

/// The properties file of a node whose quorum exists. The node may run Apache Kafka, so the file is not held to what Kedge can run.
pub struct NodeFile {
    file: Converted,
    listeners: Vec<ListenerConfig>,
    /// `node.id` or `broker.id`, unless the ID is generated.
    pub node_id: Option<i32>,
    /// `log.dirs`.
    pub log_dirs: Vec<PathBuf>,
    /// The file has `process.roles`.
    pub is_kraft: bool,
}

impl NodeFile {
    /// Reads the keys that the conversion needs.
    ///
    /// # Errors
    /// One of them is invalid.
    pub fn read(properties: &Properties) -> Result<NodeFile, ConfigError> {
        let file = Converted::read(properties)?;
        let derived = derive(&file.resolved_values())?;
        Ok(NodeFile {
            file,
            listeners: derived.listeners,
            node_id: (derived.node_id != KafkaConfig::NO_NODE_ID).then_some(derived.node_id),
            log_dirs: derived.log_dirs,
            is_kraft: derived.process_roles.broker || derived.process_roles.controller,
        })
    }

    /// Converts the file.
    ///
    /// # Errors
    /// A broker listener has the name of the controller listener.
    pub fn convert(&self, node: Node<'_>) -> Result<Converted, ConfigError> {
        let mut file = self.file.clone();
        if !self.is_kraft {
            file.add_kraft_keys(node)?;
        }
        file.update_old_keys(&self.listeners, node.is_apache_kafka);
        Ok(file)
    }

    /// What a conversion will leave to the operator. That does not depend on the node's role or quorum.
    pub fn review(&self, jaas_sections: &JaasSections) -> Review {
        let mut file = self.file.clone();
        file.update_old_keys(&self.listeners, true);
        file.review(jaas_sections)
    }
}

/// The key in `listener.name.LISTENER.KEY`, or the whole key if it has no such prefix.
fn without_listener(key: &str) -> &str {
    key.strip_prefix("listener.name.").and_then(|rest| rest.split_once('.')).map_or(key, |(_, key)| key)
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
        let mut warnings = Vec::new();
        old_spellings::translate(&mut values, &mut warnings)?;
        let changes = warnings.iter().filter_map(|warning| match warning {
            Warning::Translated { old, new, .. } => Some(format!("replaced {old} with {new}")),
            Warning::Superseded { old, .. } | Warning::NoEffect { key: old, .. } => Some(format!("removed {old}")),
            _ => None,
        });
        let mut resolved = values.clone();
        providers::resolve(&mut resolved, Sources::LOCAL)?;
        let references = values.values().cloned().zip(resolved.into_values()).filter(|(text, meant)| text != meant);
        let references = references.collect();
        Ok(Converted { values, references, notes: Review::default(), changes: changes.collect() })
    }

    /// The values as the node will read them. They may be secret.
    fn resolved_values(&self) -> Values {
        Values { values: self.values.iter().map(|(key, value)| (key.clone(), self.resolve(value))).collect() }
    }

    /// The value of a key as the node will read it, unless it is missing or empty.
    fn resolved(&self, key: &str) -> Option<String> {
        self.get(key).map(|value| self.resolve(value)).filter(|value| !value.is_empty())
    }

    fn resolve(&self, value: &str) -> String {
        match self.references.get(value) {
            Some(meant) => meant.clone(),
            // The conversion has appended to the original value.
            None => self.references.iter().fold(value.to_owned(), |value, (text, meant)| value.replace(text, meant)),
        }
    }

    /// The security settings of a listener, as the node will read them.
    pub fn listener_keys(&self, listener: &str) -> ListenerKeys {
        ListenerKeys::of_listener(listener, Arc::new(hidden(self.resolved_values().values)))
    }

    fn is_set_to(&self, key: &str, value: &str) -> bool {
        self.resolved(key).is_some_and(|set| set.eq_ignore_ascii_case(value))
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
        if self.values.get(key) != Some(&value) {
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
        if !self.is_migrating_to(node.voters) {
            self.set_voters(node.voters);
        }
        if !list(self.get(LISTENER_NAMES).unwrap_or_default()).is_empty() {
            return Ok(());
        }
        // Without that key, the broker reaches the quorum by plaintext.
        let name = node.controller_listener_name.to_owned();
        self.name_listener(&ControllerListener {
            name,
            protocol: SecurityProtocol::Plaintext,
            mechanism: None,
            copies: None,
        })
    }

    /// Whether the broker follows these voters at the addresses in its file, which may differ from those that the voters use. Any other
    /// voters in the file are left over from an earlier attempt.
    fn is_migrating_to(&self, voters: &BTreeMap<i32, String>) -> bool {
        let listed = quorum_voters(&self.resolved(VOTERS).unwrap_or_default());
        self.is_set_to("zookeeper.metadata.migration.enable", "true")
            && listed.is_ok_and(|listed| listed.keys().eq(voters.keys()))
    }

    fn set_voters(&mut self, voters: &BTreeMap<i32, String>) {
        // Apache Kafka would look for the leader there, and not at the voters.
        self.remove("controller.quorum.bootstrap.servers");
        let voters: Vec<String> = voters.iter().map(|(id, address)| format!("{id}@{address}")).collect();
        self.set(VOTERS, voters.join(","));
    }

    fn name_listener(&mut self, listener: &ControllerListener) -> Result<(), ConfigError> {
        let name = &listener.name;
        if list(self.get("listeners").unwrap_or_default()).iter().any(|entry| listener.is_named_in(entry)) {
            let problem = format!(
                "{name} is also the name of the controllers' listener, which KRaft mode does not allow; rename it"
            );
            return Err(ConfigError::new("listeners", problem));
        }
        let default_map = key_spec(PROTOCOL_MAP).and_then(|spec| spec.default);
        let protocols = listener.added_to_protocol_map(self.get(PROTOCOL_MAP).or(default_map).unwrap_or_default());
        self.set(LISTENER_NAMES, name);
        self.set(PROTOCOL_MAP, protocols);
        Ok(())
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

    pub(super) fn converted(file: &[u8]) -> Result<Converted, ConfigError> {
        converted_from(file, false)
    }

    fn converted_from(file: &[u8], is_apache_kafka: bool) -> Result<Converted, ConfigError> {
        let voters = BTreeMap::from([(3001, "ctl1:9093".to_owned()), (3002, "ctl2:9093".to_owned())]);
        let node = Node { node_id: 1001, is_apache_kafka, voters: &voters, controller_listener_name: "CONTROLLER" };
        NodeFile::read(&Properties::from_bytes(file).unwrap())?.convert(node)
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
        let file = b"controller.listener.names=QUORUM\nlistener.security.protocol.map=QUORUM:SSL,PLAINTEXT:PLAINTEXT";
        let new = converted(file).unwrap();
        assert_eq!(new.get(PROTOCOL_MAP), Some("QUORUM:SSL,PLAINTEXT:PLAINTEXT"));
        assert_eq!(new.get(TIMESTAMP_AFTER), Some("9223372036854775807"));
    }

    #[test]
    fn every_oauthbearer_listener_keeps_verifying_tokens() {
        let file = format!(
            "listeners=A://:1,B://:2,C://:3\n{PROTOCOL_MAP}=A:SASL_SSL,B:SASL_SSL,C:SSL\n\
             {MECHANISMS}=PLAIN,OAUTHBEARER\nlistener.name.b.{MECHANISMS}=PLAIN\n\
             sasl.oauthbearer.jwks.endpoint.url=https://idp/keys\n\
             sasl.login.callback.handler.class={OAUTH_PACKAGE}.secured.OAuthBearerLoginCallbackHandler\n"
        );
        assert!(!converted_from(file.as_bytes(), true).unwrap().text().contains("Validator"));
        let new = converted(file.as_bytes()).unwrap();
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
    fn spellings_that_apache_kafka_4_rejects_are_rewritten() {
        const BUILDER: &str = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder";
        let old_builder = "org.apache.kafka.common.security.auth.DefaultPrincipalBuilder";
        for (key, old, new) in [
            ("listeners", "PLAINTEXT://:9092,", Some("PLAINTEXT://:9092")),
            ("log.dirs", "/a, ,/b", Some("/a,/b")),
            ("listener.name.a.ssl.enabled.protocols", "TLSv1.2,TLSv1.2,", Some("TLSv1.2")),
            ("sasl.enabled.mechanisms", "PLAIN, GSSAPI", Some("PLAIN, GSSAPI")),
            ("advertised.listeners", "", None),
            ("create.topic.policy.class.name", "", None),
            ("principal.builder.class", old_builder, Some(BUILDER)),
            ("listener.name.a.principal.builder.class", "", Some(BUILDER)),
            ("remote.log.manager.copier.thread.pool.size", "-1", None),
            ("security.inter.broker.protocol", "plaintext", Some("PLAINTEXT")),
            ("controller.listener.names", ",", Some("CONTROLLER")),
        ] {
            let file = converted(format!("{key}={old}").as_bytes()).unwrap();
            assert_eq!(file.values.get(key).map(String::as_str), new, "{key}={old}");
        }
    }

    #[test]
    fn the_jmx_reporter_runs_if_it_did_before() {
        const JMX: &str = "org.apache.kafka.common.metrics.JmxReporter";
        for (file, reporters) in [
            ("", None),
            ("metric.reporters=", None),
            ("metric.reporters=com.example.Load", Some(format!("com.example.Load,{JMX}"))),
            ("metric.reporters=com.example.Load\nauto.include.jmx.reporter=false", Some("com.example.Load".to_owned())),
            ("auto.include.jmx.reporter=FALSE", Some(String::new())),
        ] {
            let new = converted(file.as_bytes()).unwrap();
            assert_eq!(new.values.get("metric.reporters"), reporters.as_ref(), "{file}");
            assert_eq!(converted(new.text().as_bytes()).unwrap().text(), new.text());
        }
    }

    #[test]
    fn a_broker_listener_with_the_name_of_the_controller_listener_is_refused() {
        let file = b"listeners=A://:9092,controller://:9091\nlistener.security.protocol.map=A:SSL,CONTROLLER:SSL";
        assert_eq!(converted(file).unwrap_err().key, "listeners");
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
