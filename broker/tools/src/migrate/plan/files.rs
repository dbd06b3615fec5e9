//! The properties files of a plan: one for each separate controller, and the lines that each broker needs in addition. Pure.
//!
//! None of them contains a secret. They refer to a broker's own file through Kafka's `FileConfigProvider` instead.

use std::collections::BTreeMap;

use kedge_config::{
    Properties,
    apache_4::{is_reference, is_security_key, listener_prefix, property_line},
    is_sensitive, key_spec,
};
use kedge_metadata_state::BrokerId;

use super::{
    cluster::Broker,
    layout::{CONTROLLER_LISTENER, Layout, needs_more_settings},
    routes::Route,
};

const PROVIDER: &str = "brokerfile";
const PROVIDERS: &str = "config.providers";
const PROVIDER_PACKAGE: &str = "org.apache.kafka.common.config.provider.";
const PROTOCOL_MAP: &str = "listener.security.protocol.map";
const MECHANISM: &str = "sasl.mechanism.inter.broker.protocol";
/// The beginnings of the keys that a controller must have like the brokers. docs/runbook.md lists them too.
const CONTROLLER_KEYS: [&str; 17] = [
    "allow.everyone.if.no.acl.found",
    "authorizer.",
    "auto.leader.rebalance.enable",
    "controller.quota.window.",
    "default.replication.factor",
    "delegation.token.",
    "delete.topic.enable",
    "kedge.balance.",
    "kedge.fast.failover.enable",
    "leader.imbalance.",
    "min.insync.replicas",
    "num.partitions",
    "password.encoder.",
    "super.users",
    "unclean.leader.election.enable",
    "zookeeper.set.acl",
    "zookeeper.ssl.",
];

const SCRAM_ON_BROKERS: &str = "\
    The brokers authenticate with SCRAM, which voters cannot use. Give the controller listener its own \
    settings in each broker's file, as docs/combined.md describes under \"Secured clusters\".";
const SCRAM_WITH_CONTROLLERS: &str = "\
    The brokers authenticate with SCRAM, which voters cannot use, so the controller listener uses PLAIN. \
    Add `listener.name.controller.plain.sasl.jaas.config` to every file of this plan.";

type Values = BTreeMap<String, String>;

#[derive(Debug, Default)]
pub(super) struct Files {
    /// By file name.
    pub texts: BTreeMap<String, String>,
    /// What the operator must do before the first step.
    pub to_do: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
#[error(
    "brokers do not tell their security settings, and the controllers need them; pass --from with a broker's properties file"
)]
pub(super) struct NeedsBrokerFile;

pub(super) fn controller_file_name(node_id: BrokerId) -> String {
    format!("controller-{node_id}.properties")
}

pub(super) fn additions_file_name(broker_id: BrokerId) -> String {
    format!("broker-{broker_id}-additions.properties")
}

/// `broker_file` is that of `--from`.
pub(super) fn files(layout: &Layout<'_>, broker_file: Option<&Properties>) -> Result<Files, NeedsBrokerFile> {
    let first = &layout.cluster.brokers[&layout.first_broker()];
    let endpoint = layout.inter_broker[&layout.first_broker()];
    let mechanism =
        endpoint.security_protocol.starts_with("SASL").then(|| first.settings.get(MECHANISM).unwrap_or("GSSAPI"));
    let uses_scram = mechanism.is_some_and(|mechanism| mechanism.starts_with("SCRAM"));
    let mut files = Files::default();
    if !layout.route.has_separate_controllers() {
        if uses_scram {
            files.to_do.push(SCRAM_ON_BROKERS.to_owned());
        }
        return Ok(files);
    }
    let source = match broker_file {
        Some(file) => file.iter().map(|(key, value)| (key.trim().to_owned(), value.trim().to_owned())).collect(),
        None if endpoint.security_protocol != "PLAINTEXT" || layout.cluster.has_secrets || is_secured(first) => {
            return Err(NeedsBrokerFile);
        }
        None => {
            first.settings.values.clone().into_iter().filter(|(key, _)| first.settings.in_file.contains(key)).collect()
        }
    };
    if uses_scram {
        files.to_do.push(SCRAM_WITH_CONTROLLERS.to_owned());
    }
    let writer = Writer { layout, source, mechanism: mechanism.map(|it| if uses_scram { "PLAIN" } else { it }) };
    for node_id in layout.separate_controllers() {
        let values = writer.controller(node_id, &mut files.to_do);
        files.texts.insert(controller_file_name(node_id), text(&format!("Controller {node_id}"), &values));
    }
    for (broker_id, broker) in layout.cluster.brokers.iter().filter(|(_, it)| needs_more_settings(it, layout.route)) {
        let values = writer.additions(*broker_id, broker, &mut files.to_do);
        let title = format!("Lines to append to a copy of the file of broker {broker_id}");
        files.texts.insert(additions_file_name(*broker_id), text(&title, &values));
    }
    if files.texts.iter().any(|(name, text)| name.starts_with("controller") && text.contains(PROVIDER)) {
        files.to_do.push(format!(
            "The controllers' files refer to `{}` for secrets and keystore paths. Copy that file from broker {} to the same \
             path on each controller's host, readable only by the user that runs Kedge, and adjust the paths in the copy.",
            layout.broker_file(layout.first_broker()),
            layout.first_broker()
        ));
    }
    if mechanism.is_some() {
        let name = endpoint.listener_name.to_ascii_lowercase();
        files.to_do.push(format!(
            "If your JAAS file has a section `{name}.KafkaServer`, copy it to `controller.KafkaServer`, \
             and give the controllers the brokers' `KAFKA_OPTS`."
        ));
    }
    files.to_do.sort();
    files.to_do.dedup();
    Ok(files)
}

fn is_secured(broker: &Broker) -> bool {
    let settings = &broker.settings;
    let is_for_controllers =
        |key: &String| key.starts_with("password.encoder.") || key.starts_with("delegation.token.");
    settings.get("authorizer.class.name").is_some()
        || settings.is_true("zookeeper.ssl.client.enable")
        || settings.hidden.iter().any(is_for_controllers)
}

fn text(title: &str, values: &Values) -> String {
    let lines: String = values.iter().map(|(key, value)| property_line(key, value)).collect();
    format!("# {title}, written by kedge migrate plan.\n{lines}")
}

struct Writer<'a> {
    layout: &'a Layout<'a>,
    /// What a broker's file sets.
    source: Values,
    /// That of the controller listener.
    mechanism: Option<&'a str>,
}

impl Writer<'_> {
    fn controller(&self, node_id: BrokerId, to_do: &mut Vec<String>) -> Values {
        let layout = self.layout;
        let inter_broker = layout.inter_broker[&layout.first_broker()];
        let own_prefix = listener_prefix(&inter_broker.listener_name);
        let file = layout.broker_file(layout.first_broker());
        let mut values = self.controller_listener(&file, to_do);
        for (key, value) in &self.source {
            let is_of_listener = key.strip_prefix(&own_prefix).is_some_and(is_security_key);
            let secures_listener = is_of_listener || key.starts_with("ssl.") || key.starts_with("sasl.");
            let is_needed = CONTROLLER_KEYS.iter().any(|start| key.starts_with(start))
                || (secures_listener && inter_broker.security_protocol != "PLAINTEXT");
            if is_needed {
                // Nobody can tell whether an unknown key is secret. Keystores differ between hosts.
                let can_copy = key_spec(key).is_some() && !is_sensitive(key) && !key.ends_with(".location");
                let value = if can_copy { Some(value.clone()) } else { reference(&file, key, value, to_do) };
                values.extend(value.map(|value| (key.clone(), value)));
            }
        }
        values.extend(self.providers(to_do));
        let protocol = &inter_broker.security_protocol;
        let own = [
            ("process.roles", "controller".to_owned()),
            ("node.id", node_id.to_string()),
            ("controller.quorum.voters", layout.voters_text()),
            ("listeners", format!("{CONTROLLER_LISTENER}://{}", layout.voters[&node_id])),
            ("log.dirs", layout.controller_dir(node_id)),
            ("zookeeper.connect", layout.cluster.zookeeper.clone()),
            ("zookeeper.metadata.migration.enable", "true".to_owned()),
            ("inter.broker.listener.name", inter_broker.listener_name.clone()),
            (PROTOCOL_MAP, format!("{}:{protocol},{CONTROLLER_LISTENER}:{protocol}", inter_broker.listener_name)),
        ];
        values.extend(own.map(|(key, value)| (key.to_owned(), value)));
        self.with_provider(values)
    }

    fn additions(&self, broker_id: BrokerId, broker: &Broker, to_do: &mut Vec<String>) -> Values {
        let layout = self.layout;
        let mut values = self.controller_listener(&layout.broker_file(broker_id), to_do);
        let is_other = |entry: &&str| entry.split(':').next() != Some(CONTROLLER_LISTENER);
        let shown = broker.settings.get(PROTOCOL_MAP).unwrap_or_default().split(',').map(str::trim);
        let mut protocols: Vec<String> =
            shown.filter(|it| !it.is_empty()).filter(is_other).map(str::to_owned).collect();
        protocols.push(format!("{CONTROLLER_LISTENER}:{}", layout.inter_broker[&broker_id].security_protocol));
        values.insert(PROTOCOL_MAP.to_owned(), protocols.join(","));
        if layout.route == Route::ApacheBrokers && broker.apache_release.is_some() {
            values.insert("zookeeper.metadata.migration.enable".to_owned(), "true".to_owned());
            values.insert("controller.quorum.voters".to_owned(), layout.voters_text());
        }
        self.with_provider(values)
    }

    /// Secures the controller listener like the inter-broker listener, with the values in `file`.
    fn controller_listener(&self, file: &str, to_do: &mut Vec<String>) -> Values {
        let from = listener_prefix(&self.layout.inter_broker[&self.layout.first_broker()].listener_name);
        let to = listener_prefix(CONTROLLER_LISTENER);
        let mut values = Values::from([("controller.listener.names".to_owned(), CONTROLLER_LISTENER.to_owned())]);
        for (key, value) in &self.source {
            let Some(name) = key.strip_prefix(&from).filter(|name| is_security_key(name)) else { continue };
            values.extend(reference(file, key, value, to_do).map(|value| (format!("{to}{name}"), value)));
        }
        if let Some(mechanism) = self.mechanism {
            values.insert("sasl.mechanism.controller.protocol".to_owned(), mechanism.to_owned());
            values.insert(format!("{to}sasl.enabled.mechanisms"), mechanism.to_owned());
        }
        values
    }

    /// The broker's own config providers. Only the parameters of Kafka's built-in ones are known not to be secret.
    fn providers(&self, to_do: &mut Vec<String>) -> Values {
        let mut values = Values::new();
        for (key, value) in self.source.iter().filter(|(key, _)| key.starts_with(PROVIDERS)) {
            if key.ends_with(".class") && !value.starts_with(PROVIDER_PACKAGE) {
                to_do.push(format!(
                    "Kedge cannot load the class of `{key}`. Use a built-in provider on the controllers."
                ));
            }
            if [PROVIDERS, ".class", ".param.allowed.paths", ".param.allowlist.pattern"]
                .iter()
                .any(|end| key.ends_with(end))
            {
                values.insert(key.clone(), value.clone());
            }
        }
        values
    }

    fn with_provider(&self, mut values: Values) -> Values {
        if values.values().any(|value| value.starts_with(&format!("${{{PROVIDER}:"))) {
            let others = self.source.get(PROVIDERS).filter(|names| !names.is_empty());
            values.insert(
                PROVIDERS.to_owned(),
                others.map_or_else(|| PROVIDER.to_owned(), |it| format!("{it},{PROVIDER}")),
            );
            values.insert(format!("{PROVIDERS}.{PROVIDER}.class"), format!("{PROVIDER_PACKAGE}FileConfigProvider"));
        }
        values
    }
}

/// What stands for the value of `key` in `file`. A provider's result is not resolved again, so a value that mixes references with
/// other text, which may be secret, is left to the operator.
fn reference(file: &str, key: &str, value: &str, to_do: &mut Vec<String>) -> Option<String> {
    if is_reference(value) {
        return Some(value.to_owned());
    }
    if value.contains("${") {
        to_do.push(format!(
            "Copy `{key}` from a broker's file to each controller's file. If it has a listener's prefix, also add it to every \
             file of this plan with the prefix `listener.name.controller.`."
        ));
        return None;
    }
    Some(format!("${{{PROVIDER}:{file}:{key}}}"))
}
