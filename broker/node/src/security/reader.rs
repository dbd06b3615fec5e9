//! Reads a node's TLS and SASL settings in two steps. [`Reader`] needs only local files, so `--check-config` runs it too. Its results
//! then contact the KDC or the identity provider, if there is one.

use std::{sync::Arc, time::Duration};

use kedge_api::settings;
use kedge_config::{ConfigError, KafkaConfig, ListenerConfig};
use kedge_net::{
    clock::SharedClock,
    connection::SaslListener,
    connector::{self, SharedConnector},
    identity_provider,
};
use kedge_security::{
    ListenerKeys,
    sasl::{
        Mechanism, SaslError,
        jaas::LoginModule,
        kerberos::Acceptor,
        keys::{self, JaasSections, LoginSource},
        oauth::TokenRules,
        plain::PlainUsers,
        server::Verifier,
    },
    tls::{ClientTls, ServerTls, TlsError},
};

use super::ListenerSecurity;
use crate::{scram_users::ImageUsers, startup_error::StartupError};

const BETWEEN_BROKERS: &str = "sasl.mechanism.inter.broker.protocol";
const RECEIVE_MAX: &str = "sasl.server.max.receive.size";
const TO_CONTROLLERS: &str = "sasl.mechanism.controller.protocol";

/// Why a listener's settings prevent the node from starting.
#[derive(Debug, thiserror::Error)]
#[error("listener {listener}: {problem}")]
pub(crate) struct Refusal {
    listener: String,
    problem: Problem,
}

#[derive(Debug, thiserror::Error)]
enum Problem {
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error(transparent)]
    Sasl(#[from] SaslError),
    #[error(transparent)]
    Connector(#[from] connector::ConnectorError),
    #[error("{0}")]
    Other(String),
}

impl Problem {
    fn of(self, listener: &str) -> Refusal {
        Refusal { listener: listener.to_owned(), problem: self }
    }
}

impl Refusal {
    /// Names the key as it is written in the file, if one key is at fault.
    pub(crate) fn with_key(self, config: &KafkaConfig) -> ConfigError {
        let listener = self.listener;
        let Problem::Tls(TlsError { key, problem, .. }) = self.problem else {
            return ConfigError::new(format!("listener {listener}"), self.problem);
        };
        let prefixed = format!("listener.name.{}.{key}", listener.to_lowercase());
        let key = if config.listener_keys(&listener).own(key).is_some() { prefixed } else { key.to_owned() };
        ConfigError::new(key, format!("listener {listener}: {problem}"))
    }
}

impl From<Refusal> for StartupError {
    fn from(refusal: Refusal) -> StartupError {
        StartupError::CannotStart(refusal.to_string())
    }
}

pub(crate) struct NodeSettings {
    pub(crate) listeners: Vec<ListenerSettings>,
    pub(crate) to_brokers: Option<OutgoingSettings>,
    pub(crate) to_controllers: Option<OutgoingSettings>,
}

/// The TLS and SASL settings of a listener, before any identity provider is contacted.
pub(crate) struct ListenerSettings {
    pub(crate) name: String,
    tls: Option<ServerTls>,
    sasl: Option<SaslSettings>,
}

struct SaslSettings {
    /// Each enabled mechanism, with the maximum lifetime of its sessions.
    mechanisms: Vec<(Verification, Option<Duration>)>,
    receive_max_bytes: usize,
    failure_delay: Duration,
}

enum Verification {
    Local(Verifier),
    /// OAUTHBEARER tokens are verified with the keys of the identity provider at `url`.
    Tokens {
        provider: SharedConnector,
        url: String,
        rules: TokenRules,
        refresh: Duration,
    },
}

impl ListenerSettings {
    pub(crate) async fn fetch_token_keys(self) -> Result<ListenerSecurity, Refusal> {
        let Some(SaslSettings { mechanisms: verifications, receive_max_bytes, failure_delay }) = self.sasl else {
            return Ok(ListenerSecurity { tls: self.tls, sasl: None });
        };
        let mut mechanisms = Vec::new();
        for (verification, session_max) in verifications {
            let verifier = match verification {
                Verification::Local(verifier) => verifier,
                Verification::Tokens { provider, url, rules, refresh } => {
                    let tokens = identity_provider::bearer_tokens(provider, url, rules, refresh).await;
                    Verifier::OauthBearer(tokens.map_err(|problem| Problem::Connector(problem.into()).of(&self.name))?)
                }
            };
            mechanisms.push((verifier, session_max));
        }
        let sasl = SaslListener { mechanisms, receive_max_bytes, failure_delay };
        Ok(ListenerSecurity { tls: self.tls, sasl: Some(Arc::new(sasl)) })
    }
}

/// How the node connects to a listener of other nodes. It need not have that listener itself.
pub(crate) struct OutgoingSettings {
    pub(crate) listener: String,
    pub(crate) tls: Option<ClientTls>,
    keys: ListenerKeys,
    login: Option<(Mechanism, Vec<LoginModule>)>,
}

impl OutgoingSettings {
    /// None without SASL. A mechanism without a user name has an empty one.
    pub(crate) fn user_name(&self) -> Option<String> {
        let (_, modules) = self.login.as_ref()?;
        let name = modules.iter().find_map(|module| module.options.get("username"));
        Some(name.map_or_else(String::new, |name| name.reveal().to_owned()))
    }

    pub(crate) async fn into_connector(self, clock: &SharedClock) -> Result<SharedConnector, Refusal> {
        let below = self.tls.map_or_else(connector::plain, |client| connector::tls(connector::plain(), client));
        let Some((mechanism, modules)) = self.login else { return Ok(below) };
        let connector = connector::with_sasl(below, mechanism, &modules, &self.keys, clock).await;
        connector.map_err(|problem| Problem::Connector(problem).of(&self.listener))
    }
}

pub(crate) struct Reader<'a> {
    config: &'a KafkaConfig,
    /// The JAAS file that `KAFKA_OPTS` names. An error matters only to a listener with SASL.
    sections: Result<JaasSections, SaslError>,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(config: &'a KafkaConfig) -> Reader<'a> {
        let jvm_options = std::env::var("KAFKA_OPTS").unwrap_or_default();
        Reader { config, sections: keys::jaas_sections(&jvm_options) }
    }

    pub(crate) fn node(
        &self,
        broker_users: &Arc<ImageUsers>,
        controller_users: &Arc<ImageUsers>,
    ) -> Result<NodeSettings, Refusal> {
        let config = self.config;
        let listeners = config.listeners.iter().map(|listener| {
            let is_controllers = config.controller_listener_names.contains(&listener.name);
            self.listener(listener, if is_controllers { controller_users } else { broker_users })
        });
        // A controller has no inter-broker listener of its own. If it connects to brokers, its properties name the one to use.
        let told = config.static_configs.get("inter.broker.listener.name").map(|name| name.to_ascii_uppercase());
        let brokers = told.as_ref().unwrap_or(&config.inter_broker_listener_name);
        let outgoing = |listener: Option<&String>, mechanism_key| {
            let Some(listener) = listener else { return Ok(None) };
            self.outgoing(listener, mechanism_key).map_err(|problem| problem.of(listener))
        };
        Ok(NodeSettings {
            listeners: listeners.collect::<Result<_, _>>()?,
            to_brokers: outgoing(Some(brokers), BETWEEN_BROKERS)?,
            to_controllers: outgoing(config.controller_listener_names.first(), TO_CONTROLLERS)?,
        })
    }

    pub(crate) fn listener(
        &self,
        listener: &ListenerConfig,
        users: &Arc<ImageUsers>,
    ) -> Result<ListenerSettings, Refusal> {
        let ListenerConfig { name, security_protocol: protocol, .. } = listener;
        let keys = self.config.listener_keys(name);
        // Only the inter-broker listener must trust its own certificate. As in Kafka, a single controller needs to trust nobody.
        let is_between_nodes = *name == self.config.inter_broker_listener_name;
        let tls = protocol.has_tls().then(|| ServerTls::new(&keys, protocol.has_sasl(), is_between_nodes));
        let tls = tls.transpose().map_err(|error| Problem::Tls(error).of(name))?;
        let sasl = protocol.has_sasl().then(|| self.sasl(name, &keys, users));
        let sasl = sasl.transpose().map_err(|problem| problem.of(name))?;
        Ok(ListenerSettings { name: name.clone(), tls, sasl })
    }

    fn sasl(&self, listener: &str, keys: &ListenerKeys, users: &Arc<ImageUsers>) -> Result<SaslSettings, Problem> {
        let mut mechanisms = Vec::new();
        for mechanism in keys::enabled_mechanisms(keys)? {
            keys::refuse_callbacks(keys, mechanism)?;
            let modules = self.modules(keys, listener, mechanism)?;
            let verification = match mechanism {
                Mechanism::Plain => {
                    let module = keys::plain_module(&modules);
                    let module = module.ok_or_else(|| no_module("no users are configured", listener, mechanism))?;
                    Verification::Local(Verifier::Plain(PlainUsers::listed(module)))
                }
                Mechanism::Scram(hash) => Verification::Local(Verifier::Scram(hash, users.clone())),
                Mechanism::Gssapi if modules.is_empty() => {
                    return Err(no_module("no keytab is configured", listener, mechanism));
                }
                Mechanism::Gssapi => Verification::Local(Verifier::Gssapi(Arc::new(Acceptor::new(&modules, keys)?))),
                Mechanism::OauthBearer => {
                    let (url, rules, refresh) = keys::token_rules(keys)?;
                    let provider = connector::to_provider(&modules)?;
                    Verification::Tokens { provider, url, rules, refresh }
                }
            };
            mechanisms.push((verification, keys::session_max(keys, mechanism)?));
        }
        let not_a_number = |_| Problem::Other(format!("{RECEIVE_MAX} is not a 32-bit integer"));
        let receive_max_bytes = match keys.own(RECEIVE_MAX) {
            Some(own) => own.reveal().parse().map_err(not_a_number)?,
            None => self.config.sasl_server_max_receive_size,
        };
        Ok(SaslSettings {
            mechanisms,
            receive_max_bytes: usize::try_from(receive_max_bytes).unwrap_or(0),
            failure_delay: settings::millis(self.config.connection_failed_authentication_delay_ms),
        })
    }

    /// None for a listener without a security protocol.
    fn outgoing(&self, listener: &str, mechanism_key: &str) -> Result<Option<OutgoingSettings>, Problem> {
        let Some(protocol) = self.config.listener_security_protocol_map.get(listener) else { return Ok(None) };
        let keys = self.config.listener_keys(listener);
        let tls = protocol.has_tls().then(|| ClientTls::new(&keys)).transpose()?;
        let login = protocol.has_sasl().then(|| self.login(listener, &keys, mechanism_key)).transpose()?;
        Ok(Some(OutgoingSettings { listener: listener.to_owned(), tls, keys, login }))
    }

    fn login(
        &self,
        listener: &str,
        keys: &ListenerKeys,
        mechanism_key: &str,
    ) -> Result<(Mechanism, Vec<LoginModule>), Problem> {
        let is_own = mechanism_key == BETWEEN_BROKERS && self.config.listeners.iter().any(|own| own.name == listener);
        let mechanism = keys::login_mechanism(keys, mechanism_key, is_own)?;
        // Without static voters, the quorum may have any size.
        let is_only_voter = self.config.controller_quorum_voters.len() == 1;
        if mechanism_key == TO_CONTROLLERS
            && self.config.process_roles.controller
            && !is_only_voter
            && matches!(mechanism, Mechanism::Scram(_))
        {
            return Err(Problem::Other(format!(
                "{TO_CONTROLLERS} is {mechanism}, but controllers cannot authenticate to each other with SCRAM: the \
                 credentials are stored in the metadata log, which is unavailable until the controllers are \
                 connected. Use PLAIN or client certificates between controllers. Brokers can still use SCRAM to \
                 authenticate to controllers"
            )));
        }
        let modules = self.modules(keys, listener, mechanism)?;
        match keys::login_source(mechanism, &modules, keys) {
            Ok(LoginSource::Known(_)) => {}
            Ok(LoginSource::Provider(_)) => drop(connector::to_provider(&modules)?),
            Err(_) if modules.is_empty() => return Err(no_module("this node has no credentials", listener, mechanism)),
            Err(error) => return Err(error.into()),
        }
        Ok((mechanism, modules))
    }

    fn modules(&self, keys: &ListenerKeys, listener: &str, mechanism: Mechanism) -> Result<Vec<LoginModule>, Problem> {
        Ok(keys::server_modules(keys, listener, mechanism, self.sections.as_ref().map_err(Clone::clone)?)?)
    }
}

/// An error that says what is missing, and names both places where a login module can be configured.
fn no_module(missing: &str, listener: &str, mechanism: Mechanism) -> Problem {
    Problem::Other(format!(
        "{missing} for {mechanism}: set listener.name.{}.{}.sasl.jaas.config, or name a JAAS file in KAFKA_OPTS \
         (-Djava.security.auth.login.config=FILE) whose KafkaServer section has the login module",
        listener.to_lowercase(),
        mechanism.name().to_lowercase()
    ))
}
