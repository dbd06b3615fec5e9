//! The security of a node. This file has what each listener requires of its clients, and how the node authenticates to other nodes.
//!
//! - [`authorizer`] gives each role an authorizer that follows the ACLs.
//! - [`own_logins`] says who may make a broker authenticate somewhere.
//! - [`renewal`] loads new certificates without a restart.
//! - [`node_keys`] has the settings for ZooKeeper and for encrypted passwords.
//! - [`settings_check`] reads all of these for `--check-config`.

pub(crate) mod authorizer;
pub(crate) mod node_keys;
pub(crate) mod own_logins;
mod reader;
pub mod renewal;
pub mod settings_check;

use std::{collections::BTreeMap, sync::Arc};

use kedge_config::{ConfigError, KafkaConfig, ListenerConfig};
use kedge_net::{
    clock::SharedClock,
    connection::SaslListener,
    connector::{self, SharedConnector},
};
use kedge_security::{
    TokenKey,
    tls::{ClientTls, ServerTls},
};

use self::{
    own_logins::OwnLogins,
    reader::{OutgoingSettings, Reader, Refusal},
};
use crate::{scram_users::ImageUsers, startup_error::StartupError};

/// The TLS and SASL that one listener requires of its clients.
#[derive(Clone, Default)]
pub(crate) struct ListenerSecurity {
    pub(crate) tls: Option<ServerTls>,
    pub(crate) sasl: Option<Arc<SaslListener>>,
}

/// The security of a node's listeners and of its outgoing connections.
#[derive(Clone)]
pub struct Security {
    /// By listener name.
    pub(crate) listeners: BTreeMap<String, ListenerSecurity>,
    pub to_brokers: SharedConnector,
    pub to_controllers: SharedConnector,
    pub(crate) own_logins: OwnLogins,
    /// The TLS keystores and truststores of the two connectors, by listener name.
    pub(crate) clients: Vec<(String, ClientTls)>,
    /// The SCRAM users of the broker's listeners and of the controller's.
    pub(crate) broker_users: Arc<ImageUsers>,
    pub(crate) controller_users: Arc<ImageUsers>,
}

/// Reads the node's TLS and SASL settings. It runs before the node does anything else, so that a missing setting stops the startup.
pub async fn read(config: &KafkaConfig, clock: &SharedClock) -> Result<Security, StartupError> {
    let broker_users = new_users(config);
    let controller_users = new_users(config);
    let settings = Reader::new(config).node(&broker_users, &controller_users)?;
    let mut listeners = BTreeMap::new();
    for listener in settings.listeners {
        listeners.insert(listener.name.clone(), listener.fetch_token_keys().await?);
    }
    let outgoing = [&settings.to_brokers, &settings.to_controllers].into_iter().flatten();
    let clients = outgoing.filter_map(|it| Some((it.listener.clone(), it.tls.clone()?))).collect();
    let own_logins = OwnLogins {
        at_brokers: settings.to_brokers.as_ref().and_then(OutgoingSettings::user_name),
        at_controllers: settings.to_controllers.as_ref().and_then(OutgoingSettings::user_name),
    };
    Ok(Security {
        listeners,
        own_logins,
        to_brokers: connector_of(settings.to_brokers, clock).await?,
        to_controllers: connector_of(settings.to_controllers, clock).await?,
        clients,
        broker_users,
        controller_users,
    })
}

/// The part of [`read`] that contacts neither a KDC nor an identity provider.
pub(crate) fn check(config: &KafkaConfig) -> Result<(), ConfigError> {
    let users = new_users(config);
    Reader::new(config).node(&users, &users).map(drop).map_err(|refusal| refusal.with_key(config))
}

async fn connector_of(outgoing: Option<OutgoingSettings>, clock: &SharedClock) -> Result<SharedConnector, Refusal> {
    match outgoing {
        Some(outgoing) => outgoing.into_connector(clock).await,
        None => Ok(connector::plain()),
    }
}

fn new_users(config: &KafkaConfig) -> Arc<ImageUsers> {
    let all = config.listener_keys("");
    let token_key = all.secret("delegation.token.secret.key").or_else(|| all.secret("delegation.token.master.key"));
    Arc::new(ImageUsers::new(token_key.filter(|key| !key.reveal().is_empty()).map(TokenKey::new)))
}

impl Security {
    /// Connects to voters that run on ZooKeeper-mode brokers.
    pub fn to_voters_on_brokers(&self, config: &KafkaConfig) -> &SharedConnector {
        if config.shares_inter_broker_security() { &self.to_brokers } else { &self.to_controllers }
    }

    /// The security of a controller that is added to the broker with this `config`, and serves on `listener`.
    pub(crate) async fn of_added_controller(
        &self,
        config: &KafkaConfig,
        listener: &ListenerConfig,
    ) -> Result<Security, StartupError> {
        let controller_users = new_users(config);
        let secured = match config.shares_inter_broker_security() {
            // A renewed certificate then applies to both listeners.
            true => self.listeners[&config.inter_broker_listener_name].clone(),
            false => Reader::new(config).listener(listener, &controller_users)?.fetch_token_keys().await?,
        };
        Ok(Security {
            listeners: BTreeMap::from([(listener.name.clone(), secured)]),
            to_brokers: self.to_brokers.clone(),
            to_controllers: self.to_voters_on_brokers(config).clone(),
            own_logins: self.own_logins.clone(),
            clients: Vec::new(),
            broker_users: self.broker_users.clone(),
            controller_users,
        })
    }
}
