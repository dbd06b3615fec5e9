//! How this node's connections are secured: what each listener asks of whoever connects, and as whom the node connects to others.

use std::{collections::BTreeMap, sync::Arc};

use kedge_config::{KafkaConfig, ListenerConfig, SecurityProtocol};
use kedge_net::{
    clock::SharedClock,
    connection::SaslListener,
    connector::{self, SharedConnector},
    identity_provider,
};
use kedge_security::{
    ListenerKeys, TokenKey,
    sasl::{
        Mechanism, ScramUsers,
        jaas::LoginModule,
        kerberos::Acceptor,
        keys::{self, JaasSections},
        plain::PlainUsers,
        server::Verifier,
    },
    tls::{ClientTls, ServerTls},
};

use super::StartupError;
use crate::{scram_users::ImageUsers, settings};

const BETWEEN_BROKERS: &str = "sasl.mechanism.inter.broker.protocol";
const RECEIVE_MAX: &str = "sasl.server.max.receive.size";
const TO_CONTROLLERS: &str = "sasl.mechanism.controller.protocol";

/// What one listener asks of whoever connects.
#[derive(Clone, Default)]
pub(super) struct ListenerSecurity {
    pub(super) tls: Option<ServerTls>,
    pub(super) sasl: Option<Arc<SaslListener>>,
}

/// How a node is secured.
#[derive(Clone)]
pub(super) struct Security {
    /// By listener name.
    pub(super) listeners: BTreeMap<String, ListenerSecurity>,
    pub(super) to_brokers: SharedConnector,
    pub(super) to_controllers: SharedConnector,
    /// The stores that these connect with, by listener name.
    pub(super) clients: Vec<(String, ClientTls)>,
    /// Who logs in by SCRAM at the listeners of either role.
    pub(super) broker_users: Arc<ImageUsers>,
    pub(super) controller_users: Arc<ImageUsers>,
}

fn is_encrypted(protocol: SecurityProtocol) -> bool {
    matches!(protocol, SecurityProtocol::Ssl | SecurityProtocol::SaslSsl)
}

/// Reads everything that secures the node, before it does anything: what is missing must stop it.
pub(super) async fn read(config: &KafkaConfig, clock: &SharedClock) -> Result<Security, StartupError> {
    let reader = Reader::new(config, clock);
    let broker_users = new_users(config);
    let controller_users = new_users(config);
    let mut listeners = BTreeMap::new();
    for listener in &config.listeners {
        let is_controllers = config.controller_listener_names.contains(&listener.name);
        let users = if is_controllers { &controller_users } else { &broker_users };
        let security = reader.listener(&listener.name, listener.security_protocol, users.clone()).await;
        listeners.insert(listener.name.clone(), security.map_err(|problem| refused(&listener.name, &problem))?);
    }
    // A controller has no such listener, and is told how brokers are reached where it has to.
    let told = config.static_configs.get("inter.broker.listener.name").map(|name| name.to_ascii_uppercase());
    let brokers = told.as_ref().unwrap_or(&config.inter_broker_listener_name);
    let controllers = config.controller_listener_names.first();
    let mut clients = Vec::new();
    Ok(Security {
        listeners,
        to_brokers: reader.connector(Some(brokers), BETWEEN_BROKERS, &mut clients).await?,
        to_controllers: reader.connector(controllers, TO_CONTROLLERS, &mut clients).await?,
        clients,
        broker_users,
        controller_users,
    })
}

fn new_users(config: &KafkaConfig) -> Arc<ImageUsers> {
    let all = config.listener_keys("");
    let token_key = all.secret("delegation.token.secret.key").or_else(|| all.secret("delegation.token.master.key"));
    Arc::new(ImageUsers::new(token_key.filter(|key| !key.reveal().is_empty()).map(TokenKey::new)))
}

impl Security {
    /// Connects to voters that run on ZooKeeper-mode brokers.
    pub(super) fn to_voters_on_brokers(&self, config: &KafkaConfig) -> &SharedConnector {
        if config.shares_inter_broker_security() { &self.to_brokers } else { &self.to_controllers }
    }

    /// For a controller that is added to the broker with this `config`, and has this listener.
    pub(super) async fn of_added_controller(
        &self,
        config: &KafkaConfig,
        listener: &ListenerConfig,
        clock: &SharedClock,
    ) -> Result<Security, StartupError> {
        let controller_users = new_users(config);
        let secured = match config.shares_inter_broker_security() {
            // A renewed certificate then applies to both listeners.
            true => self.listeners[&config.inter_broker_listener_name].clone(),
            false => Reader::new(config, clock)
                .listener(&listener.name, listener.security_protocol, controller_users.clone())
                .await
                .map_err(|problem| refused(&listener.name, &problem))?,
        };
        Ok(Security {
            listeners: BTreeMap::from([(listener.name.clone(), secured)]),
            to_brokers: self.to_brokers.clone(),
            to_controllers: self.to_voters_on_brokers(config).clone(),
            clients: Vec::new(),
            broker_users: self.broker_users.clone(),
            controller_users,
        })
    }
}

fn refused(listener: &str, problem: &str) -> StartupError {
    StartupError::Unsupported(format!("listener {listener}: {problem}"))
}

struct Reader<'a> {
    config: &'a KafkaConfig,
    /// The JAAS file that `KAFKA_OPTS` names; a broken one hurts who needs it.
    sections: Result<JaasSections, String>,
    clock: &'a SharedClock,
}

impl<'a> Reader<'a> {
    fn new(config: &'a KafkaConfig, clock: &'a SharedClock) -> Reader<'a> {
        let jvm_options = std::env::var("KAFKA_OPTS").unwrap_or_default();
        Reader { config, sections: keys::jaas_sections(&jvm_options).map_err(String::from), clock }
    }

    fn modules(&self, keys: &ListenerKeys, listener: &str, mechanism: Mechanism) -> Result<Vec<LoginModule>, String> {
        Ok(keys::server_modules(keys, listener, mechanism, self.sections.as_ref().map_err(Clone::clone)?)?)
    }

    async fn listener(
        &self,
        name: &str,
        protocol: SecurityProtocol,
        users: Arc<dyn ScramUsers>,
    ) -> Result<ListenerSecurity, String> {
        let keys = self.config.listener_keys(name);
        let mut security = ListenerSecurity::default();
        if is_encrypted(protocol) {
            // Not that of controllers: as in Kafka, a single one needs to trust nobody.
            let is_between_nodes = name == self.config.inter_broker_listener_name;
            let tls = ServerTls::new(&keys, protocol.has_sasl(), is_between_nodes);
            security.tls = Some(tls.map_err(|problem| problem.to_string())?);
        }
        if !protocol.has_sasl() {
            return Ok(security);
        }
        let mut mechanisms = Vec::new();
        for mechanism in keys::enabled_mechanisms(&keys)? {
            keys::refuse_callbacks(&keys, mechanism)?;
            let modules = self.modules(&keys, name, mechanism)?;
            let verifier = match mechanism {
                Mechanism::Plain => {
                    let module = keys::plain_module(&modules).ok_or_else(|| {
                        format!(
                            "no users are configured for PLAIN: set listener.name.{}.plain.sasl.jaas.config, or add \
                             a PlainLoginModule to the KafkaServer section of the JAAS file",
                            name.to_lowercase()
                        )
                    })?;
                    Verifier::Plain(PlainUsers::listed(module))
                }
                Mechanism::Scram(hash) => Verifier::Scram(hash, users.clone()),
                Mechanism::Gssapi => Verifier::Gssapi(Arc::new(Acceptor::new(&modules, &keys)?)),
                Mechanism::OauthBearer => {
                    let (url, rules, refresh) = keys::token_rules(&keys)?;
                    let tokens =
                        identity_provider::bearer_tokens(connector::to_provider(&modules)?, url, rules, refresh);
                    Verifier::OauthBearer(tokens.await?)
                }
            };
            mechanisms.push((verifier, keys::session_max(&keys, mechanism)?));
        }
        let receive_max_bytes = match keys.own(RECEIVE_MAX) {
            Some(own) => own.reveal().parse().map_err(|_| format!("{RECEIVE_MAX} is not a 32-bit integer"))?,
            None => self.config.sasl_server_max_receive_size,
        };
        security.sasl = Some(Arc::new(SaslListener {
            mechanisms,
            receive_max_bytes: usize::try_from(receive_max_bytes).unwrap_or(0),
            failure_delay: settings::millis(self.config.connection_failed_authentication_delay_ms),
        }));
        Ok(security)
    }

    /// The way to the nodes behind a listener, which need not be one of this node's.
    async fn connector(
        &self,
        listener: Option<&String>,
        mechanism_key: &str,
        clients: &mut Vec<(String, ClientTls)>,
    ) -> Result<SharedConnector, StartupError> {
        let protocols = &self.config.listener_security_protocol_map;
        let Some((listener, protocol)) = listener.and_then(|name| Some((name, *protocols.get(name)?))) else {
            return Ok(connector::plain());
        };
        let refused = |problem: String| refused(listener, &problem);
        let keys = self.config.listener_keys(listener);
        let mut below = connector::plain();
        if is_encrypted(protocol) {
            let client = ClientTls::new(&keys).map_err(|problem| refused(problem.to_string()))?;
            clients.push((listener.clone(), client.clone()));
            below = connector::tls(below, client);
        }
        if !protocol.has_sasl() {
            return Ok(below);
        }
        let is_own = mechanism_key == BETWEEN_BROKERS && self.config.listeners.iter().any(|own| own.name == *listener);
        let mechanism = keys::login_mechanism(&keys, mechanism_key, is_own).map_err(|error| refused(error.into()))?;
        // Without static voters, the quorum may have any size.
        let is_only_voter = self.config.controller_quorum_voters.len() == 1;
        if mechanism_key == TO_CONTROLLERS
            && self.config.process_roles.controller
            && !is_only_voter
            && matches!(mechanism, Mechanism::Scram(_))
        {
            return Err(refused(format!(
                "{TO_CONTROLLERS} is {mechanism}, but controllers cannot authenticate to each other with SCRAM: the \
                 credentials are stored in the metadata log, which is unavailable until the controllers are \
                 connected. Use PLAIN or client certificates between controllers. Brokers can still use SCRAM to \
                 authenticate to controllers"
            )));
        }
        let modules = self.modules(&keys, listener, mechanism).map_err(refused)?;
        connector::logging_in(below, mechanism, &modules, &keys, self.clock).await.map_err(refused)
    }
}
