//! Names what a converted file leaves to the operator, because no rewriting can make Apache Kafka 4 start with it or keep its effect.

use std::fmt;

use kedge_config_schema::kafka_definitions::allowed_instead;
use kedge_security::sasl::{jaas, keys::JaasSections};

use super::{Converted, JMX_REPORTER, STANDARD_AUTHORIZER, updates::is_list};
use crate::{
    Kind, key_spec,
    key_spec::{check_kind, list},
    properties::trim,
};

/// The classes of Apache Kafka 4 that a broker's settings can name.
pub const SHIPPED_CLASSES: &[&str] = &[
    "kafka.metrics.KafkaCSVMetricsReporter",
    "org.apache.kafka.common.config.provider.DirectoryConfigProvider",
    "org.apache.kafka.common.config.provider.EnvVarConfigProvider",
    "org.apache.kafka.common.config.provider.FileConfigProvider",
    JMX_REPORTER,
    "org.apache.kafka.common.replica.RackAwareReplicaSelector",
    "org.apache.kafka.common.security.authenticator.AbstractLogin$DefaultLoginCallbackHandler",
    "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
    "org.apache.kafka.common.security.authenticator.DefaultLogin",
    "org.apache.kafka.common.security.authenticator.SaslClientCallbackHandler",
    "org.apache.kafka.common.security.authenticator.SaslServerCallbackHandler",
    "org.apache.kafka.common.security.kerberos.KerberosClientCallbackHandler",
    "org.apache.kafka.common.security.kerberos.KerberosLogin",
    "org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator",
    "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever",
    "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule",
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
    "org.apache.kafka.common.security.oauthbearer.internals.OAuthBearerRefreshingLogin",
    "org.apache.kafka.common.security.oauthbearer.internals.OAuthBearerSaslClientCallbackHandler",
    "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler",
    "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler",
    "org.apache.kafka.common.security.plain.PlainLoginModule",
    "org.apache.kafka.common.security.plain.internals.PlainServerCallbackHandler",
    "org.apache.kafka.common.security.scram.ScramLoginModule",
    "org.apache.kafka.common.security.scram.internals.ScramServerCallbackHandler",
    "org.apache.kafka.common.security.ssl.CommonNameLoggingSslEngineFactory",
    "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory",
    "org.apache.kafka.coordinator.group.assignor.RangeAssignor",
    "org.apache.kafka.coordinator.group.assignor.UniformAssignor",
    STANDARD_AUTHORIZER,
    "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager",
    "com.sun.security.auth.module.Krb5LoginModule",
];

const ASSIGNORS: &str = "group.consumer.assignors";
/// The keys that name classes, beyond those that end with `.class` or `.class.name`.
const CLASS_LISTS: [&str; 4] = [ASSIGNORS, "kafka.metrics.reporters", "metric.reporters", "security.providers"];

/// Numbers for which only Apache Kafka 4 has a minimum.
const MINIMUMS: [(&str, i64); 7] = [
    ("controller.quorum.append.linger.ms", 0),
    ("controller.quorum.election.backoff.max.ms", 0),
    ("controller.quorum.election.timeout.ms", 0),
    ("controller.quorum.fetch.timeout.ms", 0),
    ("controller.quorum.request.timeout.ms", 0),
    ("controller.quorum.retry.backoff.ms", 0),
    ("num.replica.fetchers", 1),
];

const ALLOWED_URLS: &str = "org.apache.kafka.sasl.oauthbearer.allowed.urls";

/// What the operator must know before Apache Kafka 4 starts with a converted file. Each entry names a setting, and shows no secret.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Review {
    /// The classes that the node will load, and that Apache Kafka does not ship.
    pub plugin_classes: Vec<PluginClass>,
    /// What OAUTHBEARER needs in Apache Kafka 4.
    pub oauth_requirements: Vec<String>,
    /// The settings that lose their effect.
    pub lost_settings: Vec<String>,
    /// The values with which Apache Kafka 4 does not start.
    pub rejected_values: Vec<String>,
}

/// A class that Apache Kafka does not ship.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PluginClass {
    /// None if the value is not a class name, and so must not be shown.
    pub name: Option<String>,
    /// The key, or the section of the JAAS file, that names it.
    pub place: String,
}

impl fmt::Display for PluginClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.name {
            Some(name) => write!(f, "{name} ({})", self.place),
            None => f.write_str(&self.place),
        }
    }
}

impl Converted {
    /// Reviews the file, and the sections of the JAAS file that the node is started with.
    pub fn review(&self, jaas_sections: &JaasSections) -> Review {
        let mut review = self.notes.clone();
        for (key, value) in &self.resolved_values().values {
            review.add_setting(key, key, value);
            review.rejected_values.extend(why_rejected(key, value).map(|why| format!("{key} ({why})")));
        }
        review.rejected_values.extend(self.idle_limit_below_authentication_delay());
        for (section, modules) in jaas_sections.iter().filter(|(section, _)| section.ends_with("KafkaServer")) {
            let place = format!("the section {section} of the JAAS file");
            modules.iter().for_each(|module| review.add_class(&module.class, &place));
        }
        review
    }

    /// Kafka has had the delay, and this rule, since 2.1.
    fn idle_limit_below_authentication_delay(&self) -> Option<String> {
        const IDLE: &str = "connections.max.idle.ms";
        const DELAY: &str = "connection.failed.authentication.delay.ms";
        let number = |key| self.resolved(key).as_deref().or(key_spec(key)?.default)?.parse::<i64>().ok();
        (0..=number(DELAY)?).contains(&number(IDLE)?).then(|| format!("{IDLE} (it must be greater than {DELAY})"))
    }
}

impl Review {
    /// Adds a dynamic config of the broker, which takes precedence over its file.
    pub fn add_dynamic_config(&mut self, key: &str, value: &str) {
        let place = format!("the dynamic config {key}");
        self.add_setting(&place, key, value);
        if key == "metric.reporters" && !list(value).iter().any(|reporter| reporter == JMX_REPORTER) {
            self.lost_settings.push(format!("{place} (it no longer includes {JMX_REPORTER}; add that class)"));
        }
    }

    fn add_setting(&mut self, place: &str, key: &str, value: &str) {
        if key.ends_with(".class") || key.ends_with(".class.name") || CLASS_LISTS.contains(&key) {
            let is_built_in = |name: &String| key == ASSIGNORS && ["range", "uniform"].contains(&name.as_str());
            list(value).iter().filter(|name| !is_built_in(name)).for_each(|class| self.add_class(class, place));
        } else if key.ends_with("sasl.jaas.config") {
            if let Ok(module) = jaas::parse_property(value) {
                self.add_class(&module.class, place);
            }
        } else if key.contains("sasl.oauthbearer.") && key.ends_with(".endpoint.url") && !value.is_empty() {
            // A URL may contain credentials, so it is not shown.
            self.oauth_requirements.push(format!("add the URL in {place} to -D{ALLOWED_URLS}=URL,... in KAFKA_OPTS"));
        }
    }

    fn add_class(&mut self, class: &str, place: &str) {
        if SHIPPED_CLASSES.contains(&class) {
            return;
        }
        // A misplaced backslash can join the next line, and its password, to this value.
        let is_class_name = class.chars().all(|c| c.is_alphanumeric() || "._$".contains(c));
        self.plugin_classes
            .push(PluginClass { name: is_class_name.then(|| class.to_owned()), place: place.to_owned() });
    }
}

/// Why Apache Kafka 4 does not start with a value. The reason does not show the value.
fn why_rejected(key: &str, value: &str) -> Option<String> {
    let kind = match key_spec(key).map(|spec| spec.kind) {
        // Java also reads numbers such as `0.5d`.
        Some(Kind::Double) => None,
        // Kafka narrows it only when it creates a topic.
        Some(Kind::Short) if key == "default.replication.factor" => Some(Kind::Int),
        kind => kind,
    };
    if let Some(kind) = kind.filter(|kind| check_kind(*kind, value).is_err()) {
        return Some(format!("it must be of the type {}", format!("{kind:?}").to_lowercase()));
    }
    // The conversion has cleaned the lists in the file itself.
    if is_list(key) && !value.is_empty() && value.split(',').any(|element| trim(element).is_empty()) {
        return Some("the list from the config provider has an empty element".to_owned());
    }
    let minimum = MINIMUMS.iter().find(|(name, _)| *name == key).map(|(_, minimum)| *minimum);
    if let Some(minimum) = minimum.filter(|minimum| value.parse::<i64>().is_ok_and(|number| number < *minimum)) {
        return Some(format!("it must be at least {minimum}"));
    }
    if key == "group.coordinator.rebalance.protocols" {
        let protocols = list(value);
        let is_known = |name: &String| ["classic", "consumer", "share", "streams"].contains(&name.as_str());
        let is_valid = protocols.iter().all(is_known) && protocols.iter().any(|name| name == "classic");
        return (!is_valid).then(|| "it must list classic, and may list consumer, share and streams".to_owned());
    }
    // A file that is already meant for Apache Kafka 4 may use the wider ranges that these keys have there.
    let has_wider_range = key.starts_with("group.share.") || key == "group.coordinator.append.linger.ms";
    allowed_instead(key, value).filter(|_| !has_wider_range).map(|allowed| format!("allowed: {allowed}"))
}

#[cfg(test)]
mod tests {
    use super::{super::tests::converted, *};

    fn review(file: &str) -> Review {
        converted(file.as_bytes()).unwrap().review(&JaasSections::new())
    }

    #[test]
    fn a_file_with_only_kafkas_own_classes_needs_nothing() {
        let file = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer\nmetric.reporters=\n\
            principal.builder.class=org.apache.kafka.common.security.auth.DefaultPrincipalBuilder\n\
            leader.imbalance.per.broker.percentage=10\ngroup.consumer.assignors=uniform\n";
        assert_eq!(review(file), Review::default());
    }

    #[test]
    fn the_idle_limit_must_exceed_the_delay_after_a_failed_authentication() {
        for (file, is_rejected) in [
            ("connections.max.idle.ms=100", true),
            ("connections.max.idle.ms=101", false),
            ("connections.max.idle.ms=-1", false),
            ("connections.max.idle.ms=20\nconnection.failed.authentication.delay.ms=0", false),
        ] {
            assert_eq!(!review(file).rejected_values.is_empty(), is_rejected, "{file}");
        }
    }

    #[test]
    fn classes_are_found_wherever_they_are_named() {
        let file = "metric.reporters=a.One,a.Two\nlistener.name.x.plain.sasl.server.callback.handler.class=a.Three\n\
            listener.name.x.plain.sasl.jaas.config=a.Four required password=\"hunter2\";\n\
            remote.log.storage.manager.class.name=a.Five\nreplica.selector.class=a.Six\\\nssl.key.password=hunter2\n";
        let sections = "KafkaServer { a.Seven required; }; Client { a.ForZooKeeper required; };";
        let sections = jaas::parse_file(sections, |_| None).unwrap();
        let expected = [
            "a.Four (listener.name.x.plain.sasl.jaas.config)",
            "a.Three (listener.name.x.plain.sasl.server.callback.handler.class)",
            "a.One (metric.reporters)",
            "a.Two (metric.reporters)",
            "a.Five (remote.log.storage.manager.class.name)",
            "replica.selector.class",
            "a.Seven (the section KafkaServer of the JAAS file)",
        ];
        let classes = converted(file.as_bytes()).unwrap().review(&sections).plugin_classes;
        assert_eq!(classes.iter().map(PluginClass::to_string).collect::<Vec<_>>(), expected);
    }

    #[test]
    fn values_from_a_config_provider_are_reviewed_and_stay_out_of_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("values.properties");
        std::fs::write(&path, "authorizer=com.example.Roles\nprotocols=TLSv1.3,").unwrap();
        let file = format!(
            "config.providers=f\nconfig.providers.f.class=org.apache.kafka.common.config.provider.FileConfigProvider\n\
             authorizer.class.name=${{f:{0}:authorizer}}\nssl.enabled.protocols=${{f:{0}:protocols}}",
            path.display()
        );
        let text = converted(file.as_bytes()).unwrap().text();
        assert!(text.contains("authorizer.class.name=${f:"), "{text}");
        let roles =
            PluginClass { name: Some("com.example.Roles".to_owned()), place: "authorizer.class.name".to_owned() };
        assert_eq!(review(&file).plugin_classes, [roles]);
        assert!(review(&file).rejected_values[0].starts_with("ssl.enabled.protocols"));
    }

    #[test]
    fn the_requirements_of_oauthbearer_are_named() {
        let file = "listeners=SASL_SSL://:1\nsasl.enabled.mechanisms=OAUTHBEARER\n\
            sasl.oauthbearer.jwks.endpoint.url=https://a:hunter2@idp/keys\nsasl.oauthbearer.expected.audience=shop";
        let text = converted(file.as_bytes()).unwrap().text();
        assert!(text.contains("sasl_ssl.sasl.oauthbearer.allow.unverified.issuer=true"), "{text}");
        assert!(!text.contains("unverified.audience"), "{text}");
        let named = review(file).oauth_requirements.join("\n");
        assert!(named.contains("expected.issuer") && named.contains(ALLOWED_URLS), "{named}");
        assert!(!named.contains("hunter2"), "{named}");
    }

    #[test]
    fn settings_that_lose_their_effect_are_named() {
        let lost = review("quota.producer.default=1000\nconfluent.balancer.enable=true").lost_settings;
        assert!(lost[0].starts_with("quota.producer.default (") && lost[1] == "confluent.balancer.enable", "{lost:?}");
    }
}
