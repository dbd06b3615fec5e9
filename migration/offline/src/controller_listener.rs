//! Checks the controller listener of a node's new file before the downtime, because a mistake there leaves the quorum
//! without a leader.
//!
//! A voter authenticates to itself, in memory, with the keystores and credentials that the node will use.

use std::{fs::File, io::ErrorKind};

use kedge_config::{
    host_and_port,
    kraft::{ControllerListener, SHIPPED_CLASSES},
};
use kedge_migration::readiness::Problem;
use kedge_security::{
    ListenerKeys,
    sasl::{
        Mechanism,
        client::{ClientExchange, ClientLogin},
        keys::{self, JaasSections, LoginSource},
        plain::PlainUsers,
        server::{ServerExchange, Verifier},
    },
    tls::{ClientTls, HandshakeError, ServerTls, TlsError},
};

use crate::{
    Target,
    host::Host,
    settings_checks::{ANONYMOUS, WHY_SUPER_USERS, unchecked, unusable},
};

/// More than a TLS handshake sends in one direction.
const BUFFER_BYTES: usize = 64 * 1024;

/// The controller listener, as one node's new file configures it.
pub(crate) struct ListenerCheck<'a> {
    pub(crate) listener: &'a ControllerListener,
    pub(crate) keys: ListenerKeys,
    pub(crate) jaas_sections: &'a JaasSections,
    /// None if the node is not a voter.
    pub(crate) own_address: Option<&'a str>,
    pub(crate) voter_count: usize,
    pub(crate) target: Target,
}

enum Failure {
    /// No program can run with the settings.
    Broken(String),
    /// Kedge cannot, but Apache Kafka may.
    NeedsJava(String),
}

/// The node's principal, if it can be known without Java classes, a KDC or an identity provider.
type Principal = Option<String>;

impl ListenerCheck<'_> {
    pub(crate) async fn check(&self, host: &dyn Host) -> Vec<Problem> {
        let about = |reason: String| format!("listener {}: {reason}", self.listener.name);
        let login = match self.log_in().await {
            Ok(principal) => self.authorization(principal),
            Err(Failure::NeedsJava(reason)) if self.target == Target::ApacheKafka => Some(unchecked(about(reason))),
            Err(Failure::Broken(reason) | Failure::NeedsJava(reason)) => Some(unusable(about(reason))),
        };
        self.own_address.and_then(|address| port(host, address)).into_iter().chain(login).collect()
    }

    async fn log_in(&self) -> Result<Principal, Failure> {
        let mut principal = Some(ANONYMOUS.to_owned());
        if self.listener.protocol.has_tls() {
            principal = self.shake_hands().await?;
        }
        if let Some(mechanism) = &self.listener.mechanism {
            principal = self.authenticate(mechanism)?;
        }
        Ok(principal.filter(|_| !self.has_plugin("principal.builder.class")))
    }

    fn get(&self, key: &str) -> Option<&str> {
        self.keys.get(key).filter(|value| !value.is_empty())
    }

    fn has_plugin(&self, key: &str) -> bool {
        self.get(key).is_some_and(|class| !SHIPPED_CLASSES.contains(&class))
    }

    async fn shake_hands(&self) -> Result<Principal, Failure> {
        self.check_stores()?;
        let client = ClientTls::new(&self.keys).map_err(tls_failure)?;
        let Some((host, _)) = self.own_address.and_then(host_and_port) else { return Ok(None) };
        let server = ServerTls::new(&self.keys, self.listener.protocol.has_sasl(), false).map_err(tls_failure)?;
        let (server_end, client_end) = tokio::io::duplex(BUFFER_BYTES);
        let error = match tokio::join!(server.accept(server_end), client.connect(&host, client_end)) {
            (Ok((_, name)), Ok(_)) => {
                return Ok(Some(name.map_or_else(|| ANONYMOUS.to_owned(), |name| format!("User:{name}"))));
            }
            (_, Err(error)) | (Err(error), _) => error,
        };
        let reason = format!("the TLS handshake with this voter at {host} would fail: {error}");
        // Without a truststore, Java uses that of the JVM.
        let has_trust_store = self.get("ssl.truststore.location").or(self.get("ssl.truststore.certificates")).is_some();
        // Java supports more kinds of keys, signatures and extensions than Kedge does.
        let is_limit_of_kedge =
            error.get_ref().and_then(|inner| inner.downcast_ref()).is_some_and(|it: &HandshakeError| it.is_unsupported);
        Err(if has_trust_store && !is_limit_of_kedge { Failure::Broken(reason) } else { Failure::NeedsJava(reason) })
    }

    fn check_stores(&self) -> Result<(), Failure> {
        let is_in_hardware = self.get("ssl.keystore.type").is_some_and(|kind| kind.eq_ignore_ascii_case("PKCS11"));
        if is_in_hardware || self.has_plugin("ssl.engine.factory.class") || self.get("security.providers").is_some() {
            return Err(Failure::NeedsJava("its TLS settings depend on Java classes".to_owned()));
        }
        for key in ["ssl.keystore.location", "ssl.truststore.location"] {
            if let Some(path) = self.get(key) {
                File::open(path).map_err(|error| Failure::Broken(format!("{key}: {path}: {error}")))?;
            }
        }
        if self.own_address.is_some() && self.get("ssl.keystore.location").or(self.get("ssl.keystore.key")).is_none() {
            return Err(Failure::Broken("it uses TLS, but ssl.keystore.location is not set".to_owned()));
        }
        Ok(())
    }

    fn authenticate(&self, name: &str) -> Result<Principal, Failure> {
        let broken = |error: &dyn std::fmt::Display| Failure::Broken(error.to_string());
        let mut enabled = self.get("sasl.enabled.mechanisms").unwrap_or("GSSAPI").split(',');
        if self.own_address.is_some() && !enabled.any(|it| it.trim() == name) {
            return Err(broken(&format!("the nodes log in with {name}, which is not in its sasl.enabled.mechanisms")));
        }
        let Some(mechanism @ (Mechanism::Plain | Mechanism::Scram(_))) = Mechanism::from_name(name) else {
            return Ok(None);
        };
        keys::refuse_callbacks(&self.keys, mechanism).map_err(|error| Failure::NeedsJava(error.to_string()))?;
        let modules = keys::server_modules(&self.keys, &self.listener.name, mechanism, self.jaas_sections)
            .map_err(|it| broken(&it))?;
        if modules.is_empty() {
            let listener = self.listener.name.to_lowercase();
            return Err(broken(&format!(
                "it has no credentials; set listener.name.{listener}.{}.sasl.jaas.config, or run this command with \
                 KAFKA_OPTS naming a JAAS file that has the section {listener}.KafkaServer or KafkaServer",
                name.to_lowercase()
            )));
        }
        if modules.iter().any(|module| !SHIPPED_CLASSES.contains(&module.class.as_str())) {
            return Err(Failure::NeedsJava("its JAAS configuration has a custom login module".to_owned()));
        }
        let user = match keys::login_source(mechanism, &modules, &self.keys).map_err(|it| broken(&it))? {
            LoginSource::Known(ClientLogin::Scram(login)) => login.name,
            LoginSource::Known(ClientLogin::Plain { name, password }) => {
                if self.own_address.is_some() {
                    let users = keys::plain_module(&modules).map(PlainUsers::listed).unwrap_or_default();
                    try_plain(ClientLogin::Plain { name: name.clone(), password }, users)?;
                }
                name
            }
            _ => return Ok(None),
        };
        Ok(Some(format!("User:{user}")))
    }

    fn authorization(&self, principal: Principal) -> Option<Problem> {
        const AUTHORIZER: &str = "authorizer.class.name";
        self.get(AUTHORIZER)?;
        let principal = principal.filter(|_| !self.has_plugin(AUTHORIZER));
        let super_users = self.get("super.users");
        let is_super = |user: &String| super_users.unwrap_or_default().split(';').any(|it| it.trim() == user);
        if principal.as_ref().is_some_and(is_super) {
            return None;
        }
        let who = principal.as_deref().unwrap_or("this node's principal");
        if self.own_address.is_none() || self.voter_count == 1 {
            let reason =
                format!("{who} must be in super.users, or have ClusterAction, on listener {}", self.listener.name);
            // If the operator has configured the listener, nothing shows yet that its principal has any permission.
            return self.listener.copies.is_none().then(|| unchecked(reason));
        }
        // The checks of the quorum, which need no login, report these two cases.
        if super_users.is_none() || !self.listener.is_secured() {
            return None;
        }
        let reason = format!("super.users must contain {who} on every voter, because {WHY_SUPER_USERS}");
        Some(if principal.is_some() { unusable(reason) } else { unchecked(reason) })
    }
}

/// Java reads more formats and key types than Kedge does, but it needs the same passwords.
fn tls_failure(error: TlsError) -> Failure {
    let reason = error.to_string();
    if error.is_about_password { Failure::Broken(reason) } else { Failure::NeedsJava(reason) }
}

fn try_plain(login: ClientLogin, users: PlainUsers) -> Result<(), Failure> {
    let (_, token) =
        ClientExchange::begin(login, "", String::new()).map_err(|error| Failure::Broken(error.to_string()))?;
    let answer = ServerExchange::new(Verifier::Plain(users), String::new()).answer(&token, 0);
    answer.map(drop).map_err(|denied| Failure::Broken(format!("it rejects the node's own login: {}", denied.reason)))
}

fn port(host: &dyn Host, address: &str) -> Option<Problem> {
    let error = host.try_listening(address).err()?;
    Some(match error.kind() {
        ErrorKind::AddrInUse => unusable(format!("{address} is in use; choose another port with --voters")),
        // The command may run in a container of its own.
        _ => unchecked(format!("this host cannot listen at the voter's address {address} ({error})")),
    })
}
