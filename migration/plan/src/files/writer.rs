//! The keys and values of each file of a plan. Pure.

use std::collections::BTreeMap;

use kedge_config::{
    is_sensitive, key_spec,
    kraft::{LISTENER_NAMES, PROTOCOL_MAP, is_needed_by_controllers, is_reference, listener_prefix},
};
use kedge_files::names::run::{CLIENT_FILE, SECRET_FILE};
use kedge_metadata_state::BrokerId;

use super::{AUTHORIZER, BROKER_PROVIDER, JAAS, PASSWORD_KEY, SECRET_PROVIDER, SUPER_USERS, apache_controllers};
use crate::{cluster::ID_GENERATION, controller_listener::Credentials, layout::Layout, routes::Route};

const PROVIDERS: &str = "config.providers";
const PROVIDER_PACKAGE: &str = "org.apache.kafka.common.config.provider.";
const PLAIN_MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";
/// The prefixes of the keys with which a node connects to a listener, other than its login module.
const CLIENT_KEYS: [&str; 9] = [
    "sasl.kerberos.service.name",
    "sasl.oauthbearer.token.endpoint.url",
    "ssl.cipher.suites",
    "ssl.enabled.protocols",
    "ssl.endpoint.identification.algorithm",
    "ssl.key.",
    "ssl.keystore.",
    "ssl.protocol",
    "ssl.truststore.",
];

pub(super) type Values = BTreeMap<String, String>;

pub(super) struct Writer<'a> {
    pub layout: &'a Layout<'a>,
    /// What a broker's file sets.
    pub source: Values,
    /// The name of the generated user.
    pub user: &'a str,
    pub to_do: Vec<String>,
}

pub(super) fn refers_to_broker_file(text: &str) -> bool {
    refers_to(text, BROKER_PROVIDER)
}

fn refers_to(text: &str, provider: &str) -> bool {
    text.contains(&format!("${{{provider}:"))
}

impl Writer<'_> {
    pub(super) fn controller(&mut self, node_id: BrokerId) -> Values {
        let layout = self.layout;
        let listener = &layout.listener;
        let inter_broker = layout.inter_broker[&layout.first_broker()];
        let file = layout.broker_file(layout.first_broker());
        let mut values = Values::new();
        for key in self.source.clone().into_keys() {
            let is_of_listener = listener.copy_of(&key).is_some();
            let secures_listener = is_of_listener || key.starts_with("ssl.") || key.starts_with("sasl.");
            let is_needed = match layout.route {
                Route::Apache => is_of_listener || apache_controllers::takes(&key),
                _ => is_needed_by_controllers(&key) || (secures_listener && listener.is_secured()),
            };
            if is_needed {
                values.extend(self.value_or_reference(&file, &key, &key));
            }
        }
        if layout.route == Route::Apache {
            values.extend(apache_controllers::replacements(layout, &self.source));
        }
        values.extend(self.controller_listener(&file));
        values.extend(self.super_users(self.source.get(SUPER_USERS).cloned()));
        values.extend(self.providers());
        let protocol = listener.protocol.name();
        let own = [
            ("process.roles", "controller".to_owned()),
            ("node.id", node_id.to_string()),
            ("controller.quorum.voters", layout.voters_text()),
            ("listeners", format!("{}://{}", listener.name, layout.voters[&node_id])),
            ("log.dirs", layout.controller_dir(node_id)),
            ("zookeeper.connect", layout.cluster.zookeeper.clone()),
            ("zookeeper.metadata.migration.enable", "true".to_owned()),
            ("inter.broker.listener.name", inter_broker.listener_name.clone()),
            (PROTOCOL_MAP, format!("{}:{protocol},{}:{protocol}", inter_broker.listener_name, listener.name)),
        ];
        values.extend(own.map(|(key, value)| (key.to_owned(), value)));
        self.with_providers(values)
    }

    pub(super) fn additions(&mut self, broker_id: BrokerId) -> Values {
        let needs_listener = self.layout.needs_controller_listener(broker_id);
        let mut values = if needs_listener { self.listener_additions(broker_id) } else { Values::new() };
        if self.layout.pins_id(broker_id) {
            values.insert("broker.id".to_owned(), broker_id.to_string());
            values.insert(ID_GENERATION.to_owned(), "false".to_owned());
        }
        values
    }

    fn listener_additions(&mut self, broker_id: BrokerId) -> Values {
        let layout = self.layout;
        let listener = &layout.listener;
        let broker = &layout.cluster.brokers[&broker_id];
        let file = layout.broker_file(broker_id);
        let mut values = self.controller_listener(&file);
        // Brokers do not report `super.users`, and it may differ between them. So the value refers to each broker's own file.
        let present = match self.source.get(SUPER_USERS) {
            Some(users) if users.contains("${") => Some(users.clone()),
            None if !broker.settings.hidden.contains(SUPER_USERS) => None,
            _ => Some(format!("${{{BROKER_PROVIDER}:{file}:{SUPER_USERS}}}")),
        };
        values.extend(self.super_users(present));
        let protocols = listener.added_to_protocol_map(broker.settings.get(PROTOCOL_MAP).unwrap_or_default());
        values.insert(PROTOCOL_MAP.to_owned(), protocols);
        if layout.route.keeps_apache_brokers() && broker.apache_release.is_some() {
            // In migration mode, Apache Kafka does not take the ID from meta.properties.
            values.insert("broker.id".to_owned(), broker_id.to_string());
            values.insert("zookeeper.metadata.migration.enable".to_owned(), "true".to_owned());
            values.insert("controller.quorum.voters".to_owned(), layout.voters_text());
        }
        self.with_providers(values)
    }

    /// The settings with which a command connects to the controller listener as a node does.
    pub(super) fn client(&mut self) -> Values {
        let layout = self.layout;
        let listener = &layout.listener;
        let mut values = Values::from([("security.protocol".to_owned(), listener.protocol.name().to_owned())]);
        if !listener.is_secured() {
            return values;
        }
        let file = layout.broker_file(layout.first_broker());
        let of_listener = listener_prefix(listener.secured_like());
        let of_mechanism = listener.mechanism.as_ref().map(|it| format!("{of_listener}{}.", it.to_ascii_lowercase()));
        // A later prefix takes precedence.
        for prefix in [String::new(), of_listener].into_iter().chain(of_mechanism) {
            for key in self.source.clone().into_keys() {
                let is_for_clients = |name: &&str| CLIENT_KEYS.iter().any(|start| name.starts_with(start));
                let Some(name) = key.strip_prefix(&prefix).filter(is_for_clients) else { continue };
                values.extend(self.value_or_reference(&file, &key, name));
            }
        }
        if let Some(mechanism) = &listener.mechanism {
            values.insert("sasl.mechanism".to_owned(), mechanism.clone());
            match self.jaas_key() {
                _ if self.layout.credentials == Credentials::Generated => {
                    values.insert(JAAS.to_owned(), self.generated_module(false));
                }
                Some(key) => values.extend(self.reference(&file, &key, JAAS)),
                None => self.to_do.push(format!(
                    "Make `{CLIENT_FILE}` readable only by its owner. Then set `{JAAS}` in it to the brokers' \
                     {mechanism} login module from your JAAS file."
                )),
            }
        }
        values.extend(self.providers());
        self.with_providers(values)
    }

    /// The key of a broker's file that has the login module for the controller listener's mechanism, if there is one.
    pub(super) fn jaas_key(&self) -> Option<String> {
        self.layout.listener.jaas_key().filter(|key| self.source.contains_key(key))
    }

    /// Whether the credentials for the controller listener are in the JAAS file.
    pub(super) fn uses_jaas_file(&self) -> bool {
        let listener = &self.layout.listener;
        listener.mechanism.is_some() && self.layout.credentials != Credentials::Generated && self.jaas_key().is_none()
    }

    /// Secures the controller listener like the inter-broker listener, with the values in `file`.
    fn controller_listener(&mut self, file: &str) -> Values {
        let listener = &self.layout.listener;
        let is_generated = self.layout.credentials == Credentials::Generated;
        let prefix = listener_prefix(&listener.name);
        let mut values = Values::from([(LISTENER_NAMES.to_owned(), listener.name.clone())]);
        for key in self.source.clone().into_keys() {
            let is_replaced = |copy: &String| is_generated && copy[prefix.len()..].contains("sasl.");
            let Some(copy) = listener.copy_of(&key).filter(|copy| !is_replaced(copy)) else { continue };
            values.extend(self.reference(file, &key, &copy));
        }
        values.extend(listener.mechanism_settings());
        if is_generated {
            values.insert(format!("{prefix}plain.{JAAS}"), self.generated_module(true));
        }
        values
    }

    /// The login module of the generated user. On a node, the module also accepts logins as this user.
    fn generated_module(&self, is_node: bool) -> String {
        let user = self.user;
        let password = format!("${{{SECRET_PROVIDER}:{}/{SECRET_FILE}:{PASSWORD_KEY}}}", self.layout.paths.plan);
        let accepted = if is_node { format!(" user_{user}=\"{password}\"") } else { String::new() };
        format!("{PLAIN_MODULE} required username=\"{user}\" password=\"{password}\"{accepted};")
    }

    /// The super users with the generated user among them. None if they need no change.
    fn super_users(&self, present: Option<String>) -> Option<(String, String)> {
        let has_authorizer = self.source.get(AUTHORIZER).is_some_and(|class| !class.is_empty());
        let users: Vec<String> = present.into_iter().chain([format!("User:{}", self.user)]).collect();
        (has_authorizer && self.layout.credentials == Credentials::Generated)
            .then(|| (SUPER_USERS.to_owned(), users.join(";")))
    }

    /// The broker's own config providers. Only the parameters of Kafka's built-in ones are known not to be secret.
    fn providers(&mut self) -> Values {
        let mut values = Values::new();
        for (key, value) in self.source.iter().filter(|(key, _)| key.starts_with(PROVIDERS)) {
            if key.ends_with(".class") && !value.starts_with(PROVIDER_PACKAGE) {
                self.to_do.push(format!(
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

    /// Declares the providers that the values refer to, after those of the broker's file.
    fn with_providers(&self, mut values: Values) -> Values {
        let is_used = |provider: &&str| values.values().any(|value| refers_to(value, provider));
        let used: Vec<&str> = [BROKER_PROVIDER, SECRET_PROVIDER].into_iter().filter(is_used).collect();
        if used.is_empty() {
            return values;
        }
        let own = self.source.get(PROVIDERS).into_iter().flat_map(|names| names.split(',')).map(str::trim);
        let names: Vec<&str> =
            own.filter(|name| !name.is_empty() && !used.contains(name)).chain(used.clone()).collect();
        values.insert(PROVIDERS.to_owned(), names.join(","));
        for provider in used {
            values.insert(format!("{PROVIDERS}.{provider}.class"), format!("{PROVIDER_PACKAGE}FileConfigProvider"));
        }
        values
    }

    /// The entry `new_key` with the value that `key` has in `file`, or with a reference to it.
    fn value_or_reference(&mut self, file: &str, key: &str, new_key: &str) -> Option<(String, String)> {
        // An unknown key may be secret, and keystore paths differ between hosts. So both are referenced instead of copied.
        match key_spec(key).is_some() && !is_sensitive(key) && !key.ends_with(".location") {
            true => Some((new_key.to_owned(), self.source[key].clone())),
            false => self.reference(file, key, new_key),
        }
    }

    /// The entry `new_key` with a reference to `key` in `file`. A provider's result is not resolved again, so a value that mixes
    /// references with other text, which may be secret, is left to the operator.
    fn reference(&mut self, file: &str, key: &str, new_key: &str) -> Option<(String, String)> {
        let value = &self.source[key];
        if is_reference(value) {
            return Some((new_key.to_owned(), value.clone()));
        }
        if value.contains("${") {
            let files = match new_key {
                _ if new_key.starts_with(&listener_prefix(&self.layout.listener.name)) => "each node's file".to_owned(),
                JAAS => format!("`{CLIENT_FILE}`"),
                _ if CLIENT_KEYS.iter().any(|start| new_key.starts_with(start)) => {
                    format!("`{CLIENT_FILE}` and any controller's file")
                }
                _ => "each controller's file".to_owned(),
            };
            self.to_do.push(format!(
                "Set `{new_key}` in {files} in this directory to the value of `{key}` in a broker's file. If that \
                 value contains a password, first make the files readable only by their owner."
            ));
            return None;
        }
        Some((new_key.to_owned(), format!("${{{BROKER_PROVIDER}:{file}:{key}}}")))
    }
}
