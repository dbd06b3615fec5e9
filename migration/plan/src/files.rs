//! The properties files of a plan: one for each separate controller, the lines that each broker needs in addition, and the client
//! file for the controller listener. Pure.
//!
//! None of them contains a secret. Through Kafka's `FileConfigProvider`, they refer to a broker's own file, and to the file with the
//! generated password.

mod apache_controllers;
mod writer;

use std::collections::BTreeMap;

use kedge_config::{
    Properties,
    kraft::{listener_prefix, property_line},
};
use kedge_files::names::run::{ADDITIONS_FILE_SUFFIX, CLIENT_FILE, CONTROLLER_FILE_PREFIX, UPGRADE_FILE_SUFFIX};
use kedge_metadata_state::BrokerId;
use kedge_security::{Secret, sasl::jaas};

use self::writer::{Values, Writer};
use super::{
    cluster::Broker,
    controller_listener::Credentials,
    layout::Layout,
    routes::Route,
    upgrade::{self, Upgrade},
};

/// The name of the config provider that reads a broker's file.
pub const BROKER_PROVIDER: &str = "brokerfile";
/// The name of the config provider that reads the file with the generated password.
pub const SECRET_PROVIDER: &str = "secretfile";
const PASSWORD_KEY: &str = "password";
const JAAS: &str = "sasl.jaas.config";
const SUPER_USERS: &str = "super.users";
const AUTHORIZER: &str = "authorizer.class.name";

/// What the files are derived from, besides the cluster.
pub struct Inputs<'a> {
    /// The file of `--from`.
    pub broker_file: Option<&'a Properties>,
    /// The file of `--command-config`.
    pub client_file: Option<&'a Properties>,
    /// Used if the controller listener needs [its own credentials](Credentials::Generated).
    pub login: Login,
}

pub struct Login {
    pub user: String,
    pub password: Secret,
}

#[derive(Debug, Default)]
pub struct Files {
    /// Each file's content, by file name.
    pub texts: BTreeMap<String, String>,
    /// The text of [`SECRET_FILE`](kedge_files::names::run::SECRET_FILE), which only its owner may read.
    pub secret: Option<Secret>,
    /// Whether the brokers have credentials that are not in their properties files.
    pub needs_jaas_file: bool,
    /// What the operator must do before the first step.
    pub to_do: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
#[error(
    "brokers do not tell their security and plugin settings, and the controllers need them; pass --from with a broker's properties file"
)]
pub struct NeedsBrokerFile;

pub fn controller_file_name(node_id: BrokerId) -> String {
    format!("{CONTROLLER_FILE_PREFIX}{node_id}.properties")
}

pub fn additions_file_name(broker_id: BrokerId) -> String {
    format!("broker-{broker_id}{ADDITIONS_FILE_SUFFIX}")
}

pub fn upgrade_file_name(broker_id: BrokerId) -> String {
    format!("broker-{broker_id}{UPGRADE_FILE_SUFFIX}")
}

pub fn files(layout: &Layout<'_>, inputs: &Inputs<'_>) -> Result<Files, NeedsBrokerFile> {
    let first = &layout.cluster.brokers[&layout.first_broker()];
    let source = match inputs.broker_file {
        Some(file) => file.iter().map(|(key, value)| (key.trim().to_owned(), value.trim().to_owned())).collect(),
        None if needs_broker_file(layout, inputs) => return Err(NeedsBrokerFile),
        None => {
            first.settings.values.clone().into_iter().filter(|(key, _)| first.settings.in_file.contains(key)).collect()
        }
    };
    let mut files = Files { needs_jaas_file: needs_jaas_file(first, &source), ..Files::default() };
    let mut writer = Writer { layout, source, user: &inputs.login.user, to_do: Vec::new() };
    if layout.route.has_separate_controllers() {
        for node_id in layout.separate_controllers() {
            let values = writer.controller(node_id);
            files.texts.insert(controller_file_name(node_id), text(&format!("Controller {node_id}"), &values));
        }
        if files.texts.values().any(|text| writer::refers_to_broker_file(text)) {
            files.to_do.push(format!(
                "The controllers' files refer to `{}` for secrets and keystore paths. Copy that file from broker {} to the same \
                 path on each controller's host, readable only by the user that runs the controller, and adjust the paths in the copy.",
                layout.broker_file(layout.first_broker()),
                layout.first_broker()
            ));
        }
    }
    if layout.upgrade == Some(Upgrade::ProgramAndProtocol) {
        for &broker_id in layout.cluster.brokers.keys() {
            let title = format!(
                "Lines that keep the meaning of the file of broker {broker_id} on Apache Kafka {}",
                upgrade::RELEASE
            );
            files.texts.insert(upgrade_file_name(broker_id), text(&title, &layout.upgrade_lines(broker_id)));
        }
        files.to_do.extend(upgrade::to_do(layout.cluster));
    }
    for &broker_id in layout.cluster.brokers.keys().filter(|id| layout.needs_additions(**id)) {
        let title = format!("Lines to append to a copy of the file of broker {broker_id}");
        files.texts.insert(additions_file_name(broker_id), text(&title, &writer.additions(broker_id)));
    }
    if needs_client_file(&writer, inputs) {
        files.texts.insert(CLIENT_FILE.to_owned(), text("The file for --controller-config", &writer.client()));
    }
    if layout.credentials == Credentials::Generated {
        let values = Values::from([(PASSWORD_KEY.to_owned(), inputs.login.password.reveal().to_owned())]);
        files.secret = Some(Secret::new(text("The password for the controller listener", &values)));
    }
    if layout.route == Route::Apache {
        files.to_do.extend(apache_controllers::to_do(&writer));
    }
    files.to_do.extend(jaas_section(&writer));
    files.to_do.extend(super_user(&writer, first));
    files.to_do.extend(missing_login(layout, inputs));
    files.to_do.append(&mut writer.to_do);
    files.to_do.sort();
    files.to_do.dedup();
    Ok(files)
}

fn needs_broker_file(layout: &Layout<'_>, inputs: &Inputs<'_>) -> bool {
    let first_id = layout.first_broker();
    if layout.route == Route::Apache {
        // Brokers do not report the settings of their plugins.
        return true;
    }
    if layout.route.has_separate_controllers() {
        let first = &layout.cluster.brokers[&first_id];
        return layout.listener.is_secured() || layout.cluster.has_secrets || is_secured(first);
    }
    let needs_client_file = !suits_controllers(layout, inputs.client_file);
    layout.listener.is_secured() && (layout.needs_controller_listener(first_id) || needs_client_file)
}

fn is_secured(broker: &Broker) -> bool {
    let settings = &broker.settings;
    let is_for_controllers =
        |key: &String| key.starts_with("password.encoder.") || key.starts_with("delegation.token.");
    settings.get(AUTHORIZER).is_some()
        || settings.is_true("zookeeper.ssl.client.enable")
        || settings.hidden.iter().any(is_for_controllers)
}

/// Whether the file of `--command-config` has the protocol and the mechanism of the controller listener.
fn suits_controllers(layout: &Layout<'_>, client_file: Option<&Properties>) -> bool {
    let has = |key, default, wanted: &str| {
        client_file.and_then(|file| file.get(key)).unwrap_or(default).trim().eq_ignore_ascii_case(wanted)
    };
    has("security.protocol", "PLAINTEXT", layout.listener.protocol.name())
        && layout.listener.mechanism.as_ref().is_none_or(|mechanism| has("sasl.mechanism", "GSSAPI", mechanism))
}

/// The nodes' own credentials are preferred, because a client listener may have other users, or another certificate authority.
fn needs_client_file(writer: &Writer<'_>, inputs: &Inputs<'_>) -> bool {
    let layout = writer.layout;
    let can_log_in_as_node = layout.listener.is_secured() && inputs.broker_file.is_some() && !writer.uses_jaas_file();
    can_log_in_as_node || !suits_controllers(layout, inputs.client_file)
}

fn needs_jaas_file(broker: &Broker, source: &Values) -> bool {
    let has_module = |listener: &str| {
        let mut keys = source.keys().chain(&broker.settings.hidden);
        keys.any(|key| key.starts_with(&listener_prefix(listener)) && key.ends_with(JAAS))
    };
    let settings = &broker.settings;
    broker.endpoints.iter().any(|it| it.security_protocol.starts_with("SASL") && !has_module(&it.listener_name))
        || (settings.is_true("zookeeper.set.acl") && !settings.is_true("zookeeper.ssl.client.enable"))
}

fn jaas_section(writer: &Writer<'_>) -> Option<String> {
    let [section, copy] = writer.layout.listener.jaas_sections();
    (writer.layout.credentials == Credentials::InterBroker && writer.uses_jaas_file())
        .then(|| format!("If your JAAS file has a section `{section}`, copy it to `{copy}`."))
}

/// Kedge brokers would refuse the voters' addresses with KM705, and by then all of them have restarted.
fn missing_login(layout: &Layout<'_>, inputs: &Inputs<'_>) -> Option<String> {
    let first = layout.first_broker();
    let protocol = inputs.client_file.and_then(|file| file.get("security.protocol")).unwrap_or("PLAINTEXT");
    let is_refused = matches!(layout.route, Route::Combined | Route::Kedge)
        && layout.inter_broker[&first].security_protocol.starts_with("SASL")
        && layout.cluster.brokers[&first].settings.get(AUTHORIZER).is_none()
        && protocol.trim().eq_ignore_ascii_case("PLAINTEXT");
    is_refused.then(|| {
        "Write the plan again with `--command-config`, and with the brokers' own SASL login in that file. Without an authorizer, \
         Kedge brokers accept the voters' addresses only from that user, or from one in `super.users`."
            .to_owned()
    })
}

/// A voter knows no ACLs until the quorum has a leader. The generated user is added to `super.users` by the plan itself.
fn super_user(writer: &Writer<'_>, broker: &Broker) -> Option<String> {
    let listener = &writer.layout.listener;
    if broker.settings.get(AUTHORIZER).is_none() || writer.layout.credentials == Credentials::Generated {
        return None;
    }
    let module = writer.jaas_key().and_then(|key| jaas::parse_property(&writer.source[&key]).ok());
    let user = match listener.is_secured() {
        true => module.as_ref().and_then(|module| module.option("username")),
        false => Some("ANONYMOUS"),
    };
    let mut super_users = writer.source.get(SUPER_USERS).into_iter().flat_map(|users| users.split(';'));
    if super_users.any(|principal| user.is_some() && principal.trim().strip_prefix("User:") == user) {
        return None;
    }
    Some(format!(
        "Check that `super.users` contains the principal with which the nodes connect to each other{}. Only super users \
         can connect to a voter until the quorum has a leader.",
        if listener.is_secured() { "" } else { ", `User:ANONYMOUS`" }
    ))
}

fn text(title: &str, values: &Values) -> String {
    let lines: String = values.iter().map(|(key, value)| property_line(key, value)).collect();
    format!("# {title}, written by kedge migrate plan.\n{lines}")
}
