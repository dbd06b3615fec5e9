//! What this node's file says of its security beside its listeners: who it is to ZooKeeper, the secret of dynamic passwords, and what
//! the files of all nodes have to say alike.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kedge_config::KafkaConfig;
use kedge_migration::files::FileSecurity;
use kedge_security::{
    ListenerKeys,
    password_encoder::{PasswordEncoder, PasswordEncoderConfig},
    sasl::{
        Mechanism,
        client::ClientLogin,
        keys::{
            JaasSections, LoginSource, chosen_mechanism, client_modules, jaas_sections, login_source, plain_module,
            server_modules,
        },
    },
};
use kedge_zookeeper::{Access, Ensemble, ExistingTree, sealed::Sealed};

use super::StartupError;
use crate::settings;

/// Secrets that every node needs alike.
const SHARED_SECRETS: [&str; 3] =
    ["password.encoder.secret", "delegation.token.secret.key", "delegation.token.master.key"];
const TO_CONTROLLERS: &str = "sasl.mechanism.controller.protocol";

/// The options that a JVM would have been started with.
fn jvm_options() -> String {
    std::env::var("KAFKA_OPTS").unwrap_or_default()
}

/// The keys that are no listener's.
fn node_keys(config: &KafkaConfig) -> ListenerKeys {
    config.listener_keys("")
}

/// This node before ZooKeeper.
#[derive(Clone, Debug)]
pub(super) struct ZooKeeperKeys {
    access: Access,
    pub(super) encoder: Arc<PasswordEncoder>,
}

impl ZooKeeperKeys {
    /// Read before the node does anything: what is missing must stop it.
    pub(super) fn read(config: &KafkaConfig) -> Result<ZooKeeperKeys, StartupError> {
        let keys = node_keys(config);
        // A node that never talks to ZooKeeper may still have what once logged it in there.
        let access = match config.zookeeper_connect {
            Some(_) => Access::read(&keys, &jvm_options()).map_err(StartupError::Unsupported)?,
            None => Access::default(),
        };
        let encoder = PasswordEncoderConfig::read(&keys).map_err(StartupError::Unsupported)?;
        Ok(ZooKeeperKeys { access, encoder: Arc::new(PasswordEncoder::new(encoder)) })
    }

    /// The ensemble at `connect`, as this node reaches it. Passwords are not decoded by it alone.
    pub(super) fn ensemble(&self, config: &KafkaConfig, connect: &str) -> Ensemble {
        let session_timeout = settings::millis(config.zookeeper_session_timeout_ms);
        Ensemble { connect: connect.to_owned(), session_timeout, access: self.access.clone() }
    }

    /// Its tree, passwords decoded.
    pub(super) fn tree(&self, ensemble: Ensemble) -> Sealed<Ensemble> {
        Sealed { connector: ensemble, encoder: self.encoder.clone() }
    }

    /// The same, where a chroot that is missing stays missing.
    pub(super) fn existing_tree(&self, ensemble: Ensemble) -> Sealed<ExistingTree> {
        Sealed { connector: ExistingTree(ensemble), encoder: self.encoder.clone() }
    }
}

/// What the files of all nodes are compared by before a move. What cannot be read has stopped the node at its start.
pub(super) fn files(config: &KafkaConfig) -> FileSecurity {
    let keys = node_keys(config);
    let sections = jaas_sections(&jvm_options()).unwrap_or_default();
    let secret = |key: &str| Some((key.to_owned(), keys.secret(key)?.fingerprint(key)));
    let super_users = keys.get("super.users").unwrap_or_default().split(';').map(str::trim);
    FileSecurity {
        has_authorizer: keys.get("authorizer.class.name").is_some_and(|class| !class.is_empty()),
        allows_without_acl: keys
            .get("allow.everyone.if.no.acl.found")
            .is_some_and(|value| value.eq_ignore_ascii_case("true")),
        super_users: super_users.filter(|user| !user.is_empty()).map(str::to_owned).collect::<BTreeSet<_>>(),
        principal: principal_at_controllers(config, &sections),
        secrets: SHARED_SECRETS.iter().filter_map(|key| secret(key)).collect(),
        users: plain_users(config, &sections),
    }
}

/// As whom this node logs in to a controller; none where it does so by a certificate.
fn principal_at_controllers(config: &KafkaConfig, sections: &JaasSections) -> Option<String> {
    let listener = config.controller_listener_names.first()?;
    let keys = config.listener_keys(listener);
    let modules = client_modules(&keys, sections).ok().filter(|modules| !modules.is_empty())?;
    match login_source(chosen_mechanism(&keys, TO_CONTROLLERS).ok()?, &modules, &keys).ok()? {
        LoginSource::Known(ClientLogin::Plain { name, .. }) => Some(format!("User:{name}")),
        LoginSource::Known(ClientLogin::Scram(login)) => Some(format!("User:{}", login.name)),
        LoginSource::Known(ClientLogin::OauthBearer(_) | ClientLogin::Gssapi(_)) | LoginSource::Provider(_) => None,
    }
}

/// Users of PLAIN, which only files name, each with a digest of its password.
fn plain_users(config: &KafkaConfig, sections: &JaasSections) -> BTreeMap<String, String> {
    let modules = config.listeners.iter().flat_map(|listener| {
        let keys = config.listener_keys(&listener.name);
        server_modules(&keys, &listener.name, Mechanism::Plain, sections).unwrap_or_default()
    });
    let mut users = BTreeMap::new();
    for module in modules.collect::<Vec<_>>() {
        let plain = plain_module(std::slice::from_ref(&module)).into_iter().flat_map(|module| &module.options);
        for (user, password) in plain.filter_map(|(name, password)| Some((name.strip_prefix("user_")?, password))) {
            users.insert(user.to_owned(), password.fingerprint(user));
        }
    }
    users
}
