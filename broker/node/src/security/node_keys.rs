//! A node's security settings apart from its listeners: its ZooKeeper credentials, the secret that encrypts passwords in dynamic configs,
//! and the settings that must be the same on all nodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kedge_api::settings;
use kedge_config::{ConfigError, KafkaConfig, zookeeper_connect};
use kedge_inspect::tree::Place;
use kedge_migration::files::{FileSecurity, SHARED_SECRETS};
use kedge_security::{
    ListenerKeys,
    password_encoder::{PasswordEncoder, PasswordEncoderConfig},
    sasl::{
        Mechanism,
        keys::{JaasSections, jaas_sections, plain_module, server_modules},
    },
};
use kedge_zookeeper::{Access, AccessError, Ensemble, ExistingChroot, sealed::Sealed};

use crate::startup_error::StartupError;

/// The longest ZooKeeper connect string that an undo accepts. It has to fit into a config record.
const CONNECT_BYTES_MAX: usize = 4096;

/// The options that a JVM would have been started with.
fn jvm_options() -> String {
    std::env::var("KAFKA_OPTS").unwrap_or_default()
}

/// The settings without a listener prefix.
fn node_keys(config: &KafkaConfig) -> ListenerKeys {
    config.listener_keys("")
}

/// The TLS and SASL settings for ZooKeeper. With Kerberos, this authenticates with the KDC.
pub(crate) fn zookeeper_access(config: &KafkaConfig) -> Result<Access, String> {
    Access::read(&node_keys(config), &jvm_options()).map_err(|error| error.to_string())
}

/// How this node connects and authenticates to ZooKeeper, and how it encrypts the passwords that it stores there.
#[derive(Clone, Debug)]
pub(crate) struct ZooKeeperKeys {
    /// The ensembles that hold the metadata and the ACLs. Connecting through this field alone does not decode passwords.
    pub(crate) place: Place,
    pub(crate) encoder: Arc<PasswordEncoder>,
}

impl ZooKeeperKeys {
    /// Runs before the node does anything else, so that a missing setting stops the startup.
    pub(crate) fn read(config: &KafkaConfig) -> Result<ZooKeeperKeys, StartupError> {
        let keys = node_keys(config);
        let ensemble = |access| Ensemble {
            connect: config.zookeeper_connect.clone().unwrap_or_default(),
            session_timeout: settings::millis(config.zookeeper_session_timeout_ms),
            access,
            metrics: Arc::default(),
        };
        let options = jvm_options();
        // A node without `zookeeper.connect` may have leftover ZooKeeper credentials, which are not read.
        let place = match config.zookeeper_connect {
            Some(_) => Access::read(&keys, &options)
                .map_err(Into::into)
                .and_then(|access| Place::read(ensemble(access), &keys, &options)),
            None => Ok(ensemble(Access::default()).into()),
        };
        let place = place.map_err(|error| StartupError::CannotStart(error.to_string()))?;
        let encoder =
            PasswordEncoderConfig::read(&keys).map_err(|error| StartupError::CannotStart(error.to_string()))?;
        Ok(ZooKeeperKeys { place, encoder: Arc::new(PasswordEncoder::new(encoder)) })
    }

    /// Runs [`Self::read`] for its errors. With Kerberos, only the TLS settings are read, so that no KDC is contacted.
    pub(crate) fn check(config: &KafkaConfig) -> Result<(), ConfigError> {
        let options = jvm_options();
        let uses_zookeeper = config.zookeeper_connect.is_some();
        if uses_zookeeper {
            Access::check_tls(&node_keys(config), &options).map_err(|error| match error {
                AccessError::Tls { key, problem } => ConfigError::new(key, problem),
                error => ConfigError::new("zookeeper.ssl.client.enable", error),
            })?;
        }
        PasswordEncoderConfig::read(&node_keys(config)).map_err(|error| ConfigError::new("password encoder", error))?;
        if uses_zookeeper && !Access::contacts_kdc(&options) {
            ZooKeeperKeys::read(config).map_err(|error| ConfigError::new("ZooKeeper", error))?;
        }
        Ok(())
    }

    /// The same settings for another connect string, such as the one that an undo names.
    pub(crate) fn at(&self, connect: &str, access: Access) -> Result<ZooKeeperKeys, String> {
        if connect.len() > CONNECT_BYTES_MAX {
            return Err(format!("the address has {} bytes, and the limit is {CONNECT_BYTES_MAX}", connect.len()));
        }
        let connect = zookeeper_connect(connect).map_err(|error| error.problem)?;
        let tree = Ensemble { connect, access, ..self.place.tree.clone() };
        Ok(ZooKeeperKeys { place: Place { tree, acls: self.place.acls.clone() }, encoder: self.encoder.clone() })
    }

    /// A connector to ZooKeeper that decodes passwords, and creates the chroot if it is missing.
    pub(crate) fn ensemble(&self) -> Sealed<Ensemble> {
        Sealed { connector: self.place.tree.clone(), encoder: self.encoder.clone() }
    }

    /// Like [`Self::ensemble`], but does not create a missing chroot.
    pub(crate) fn existing_ensemble(&self) -> Sealed<ExistingChroot> {
        Sealed { connector: ExistingChroot(self.place.tree.clone()), encoder: self.encoder.clone() }
    }
}

/// The settings that are compared across all nodes before a migration. Read errors are ignored: they have already failed the startup.
pub(crate) fn files(config: &KafkaConfig, zookeeper: &ZooKeeperKeys) -> FileSecurity {
    let keys = node_keys(config);
    let sections = jaas_sections(&jvm_options()).unwrap_or_default();
    let secret = |names: &[&str]| {
        let secret = names.iter().find_map(|name| keys.secret(name)).filter(|secret| !secret.reveal().is_empty())?;
        Some((names[0].to_owned(), secret.fingerprint(names[0])))
    };
    let super_users = keys.get("super.users").unwrap_or_default().split(';').map(str::trim);
    FileSecurity {
        has_authorizer: keys.get("authorizer.class.name").is_some_and(|class| !class.is_empty()),
        allows_without_acl: keys.is_true("allow.everyone.if.no.acl.found"),
        super_users: super_users.filter(|user| !user.is_empty()).map(str::to_owned).collect::<BTreeSet<_>>(),
        acl_place: zookeeper.place.acl_place(),
        // A node without `zookeeper.connect` has not read this key yet, but would after an undo.
        owns_znodes: zookeeper.place.tree.access.owns_znodes || keys.is_true("zookeeper.set.acl"),
        secrets: SHARED_SECRETS.into_iter().filter_map(secret).collect(),
        users: plain_users(config, &sections),
        controller_settings: config.controller_settings(),
    }
}

/// The SASL/PLAIN users, which are defined only in local files, each with a digest of its password.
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
