//! GSSAPI: Kerberos 5 as RFC 4752 has it for SASL, without a security layer.
//!
//! Tickets and keys are the business of the machine's own library (`system`), which only a build with the feature `kerberos` links. Here
//! are what JAAS says of them and the order of the tokens; `names` makes users of principals.

mod names;
#[cfg_attr(not(feature = "kerberos"), path = "absent.rs")]
mod system;

use std::{fmt::Debug, sync::Arc};

use self::names::LocalNames;
pub use self::system::prepare_process;
use super::{Login, SaslError, jaas::LoginModule, shown};
use crate::ListenerKeys;

/// Of either maker of JDKs.
const MODULES: [&str; 2] =
    ["com.sun.security.auth.module.Krb5LoginModule", "com.ibm.security.auth.module.Krb5LoginModule"];
/// The bit of "no security layer", and so no size of its buffers.
const NO_LAYER: [u8; 4] = [1, 0, 0, 0];
/// What a build without the feature says wherever Kerberos is asked for.
pub(super) const ABSENT: &str = "this build has no Kerberos support; use the Debian package, the container image, or \
    a build with --features kerberos";

/// One end of GSS-API's security context.
trait Context: Debug + Send {
    /// Takes the peer's token and gives the next, which may be empty.
    fn step(&mut self, token: &[u8]) -> Result<Vec<u8>, SaslError>;
    /// Whether both ends know each other.
    fn is_complete(&self) -> bool;
    /// The client's principal.
    fn client(&self) -> Result<String, SaslError>;
    fn wrap(&mut self, message: &[u8]) -> Result<Vec<u8>, SaslError>;
    fn unwrap(&mut self, token: &[u8]) -> Result<Vec<u8>, SaslError>;
}

/// Who somebody is to Kerberos: what a Krb5LoginModule says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Identity {
    /// It has a principal's keys, and gets tickets by itself.
    Keytab {
        /// `principal`.
        principal: String,
        /// `keyTab`.
        file: String,
    },
    /// `kinit` has got its ticket.
    TicketCache {
        /// `principal`; else whoever the cache is of.
        principal: Option<String>,
        /// `ticketCache`; else the user's own.
        file: Option<String>,
    },
}

impl Identity {
    /// Whether one of the modules is for Kerberos.
    pub fn is_among(modules: &[LoginModule]) -> bool {
        modules.iter().any(|module| MODULES.contains(&&*module.class))
    }

    /// Reads the module for Kerberos.
    ///
    /// # Errors
    /// There is none, or it would ask for a password.
    pub fn read(modules: &[LoginModule]) -> Result<Identity, SaslError> {
        let module = modules.iter().find(|module| MODULES.contains(&&*module.class));
        let module = module
            .ok_or_else(|| SaslError::Config(format!("GSSAPI needs a JAAS configuration with a {}", MODULES[0])))?;
        let is_set = |name| module.option(name).is_some_and(|value| value.eq_ignore_ascii_case("true"));
        let file = |name| module.option(name).map(|file| file.strip_prefix("file:").unwrap_or(file).to_owned());
        let keytab = is_set("useKeyTab").then(|| file("keyTab").unwrap_or_else(|| "/etc/krb5.keytab".to_owned()));
        // IBM's module names the file in the switch.
        match (keytab.or_else(|| file("useKeytab")), module.option("principal").map(str::to_owned)) {
            (Some(file), Some(principal)) => Ok(Identity::Keytab { principal, file }),
            (_, principal) if is_set("useTicketCache") => {
                Ok(Identity::TicketCache { principal, file: file("ticketCache") })
            }
            _ => Err(SaslError::config(
                "the Krb5LoginModule needs useKeyTab=true with keyTab and principal, or useTicketCache=true",
            )),
        }
    }

    /// Sees to it that it has a ticket. That may wait for the KDC.
    ///
    /// # Errors
    /// Why it gets none.
    pub fn log_in(&self) -> Result<(), SaslError> {
        system::log_in(self)
    }
}

/// How a listener checks tickets.
#[derive(Debug)]
pub struct Acceptor {
    principal: String,
    keytab: String,
    names: LocalNames,
}

impl Acceptor {
    /// What a listener's modules and keys say. The keytab is read at each authentication: new keys need no restart.
    ///
    /// # Errors
    /// The keytab has no key of the principal, or a rule cannot be read.
    pub fn new(modules: &[LoginModule], keys: &ListenerKeys) -> Result<Acceptor, SaslError> {
        const RULES: &str = "sasl.kerberos.principal.to.local.rules";
        let Identity::Keytab { principal, file: keytab } = Identity::read(modules)? else {
            return Err(SaslError::config(
                "a listener needs a keytab to verify tickets: the Krb5LoginModule needs useKeyTab=true",
            ));
        };
        system::accept(&principal, &keytab)?;
        let names = LocalNames::parse(keys.get(RULES).unwrap_or("DEFAULT"), system::default_realm());
        Ok(Acceptor { principal, keytab, names: names.map_err(|problem| SaslError::Config(problem).context(RULES))? })
    }
}

/// The server's side of one authentication.
#[derive(Debug)]
pub(super) struct Accepting {
    acceptor: Arc<Acceptor>,
    context: Box<dyn Context>,
    /// The security layers were offered: the client's choice ends it.
    has_offered: bool,
}

impl Accepting {
    pub(super) fn begin(acceptor: Arc<Acceptor>) -> Result<Accepting, SaslError> {
        let context = system::accept(&acceptor.principal, &acceptor.keytab)?;
        Ok(Accepting { acceptor, context, has_offered: false })
    }

    /// The answer to the client's token, and who it is if that was its last.
    pub(super) fn answer(&mut self, token: &[u8]) -> Result<(Vec<u8>, Option<Login>), SaslError> {
        if self.has_offered {
            // Behind the choice stands for whom the client would like to act. As in Kafka, the ticket alone counts.
            without_layer(&self.context.unwrap(token)?)?;
            let client = self.context.client()?;
            let name = self.acceptor.names.of(&client).ok_or_else(|| {
                SaslError::Authentication(format!(
                    "no rule of sasl.kerberos.principal.to.local.rules maps {} to a short name",
                    shown(&client)
                ))
            })?;
            return Ok((Vec::new(), Some(Login { name, by_token: false, expires_at_ms: None })));
        }
        // Else the token acknowledges this end's proof.
        if !self.context.is_complete() {
            let answer = self.context.step(token)?;
            if !answer.is_empty() || !self.context.is_complete() {
                return Ok((answer, None));
            }
        }
        self.has_offered = true;
        Ok((self.context.wrap(&NO_LAYER)?, None))
    }
}

fn without_layer(layers: &[u8]) -> Result<(), SaslError> {
    match layers {
        [layers, _, _, _, ..] if layers & NO_LAYER[0] != 0 => Ok(()),
        _ => Err(SaslError::authentication(
            "the peer requires a Kerberos security layer, which is not supported; use SASL_SSL to protect the \
             connection",
        )),
    }
}

/// What a client authenticates with.
#[derive(Clone, Debug)]
pub struct KerberosLogin {
    /// Who it is.
    pub identity: Identity,
    /// The first part of the servers' principals.
    service: String,
}

impl KerberosLogin {
    pub(super) fn read(modules: &[LoginModule], keys: &ListenerKeys) -> Result<KerberosLogin, SaslError> {
        const KEY: &str = "sasl.kerberos.service.name";
        let identity = Identity::read(modules)?;
        match (modules.iter().find_map(|module| module.option("serviceName")), keys.get(KEY)) {
            (Some(own), Some(key)) if own != key => {
                Err(SaslError::Config(format!("{KEY} is {key}, but serviceName in the JAAS configuration is {own}")))
            }
            (Some(service), _) | (_, Some(service)) => Ok(KerberosLogin { identity, service: service.to_owned() }),
            (None, None) => Err(SaslError::Config(format!(
                "{KEY} is not set, and the JAAS configuration has no serviceName; the usual value is kafka"
            ))),
        }
    }
}

/// The client's side of one authentication.
#[derive(Debug)]
pub(super) struct Initiating(Box<dyn Context>);

impl Initiating {
    /// Gets a ticket for the server on `host`, which may wait for the KDC. Returns the first token too.
    pub(super) fn begin(login: &KerberosLogin, host: &str) -> Result<(Initiating, Vec<u8>), SaslError> {
        let (context, token) = system::initiate(&login.identity, &login.service, host)?;
        Ok((Initiating(context), token))
    }

    /// The answer to the server's token, and whether it is the last.
    pub(super) fn answer(&mut self, token: &[u8]) -> Result<(Vec<u8>, bool), SaslError> {
        if !self.0.is_complete() {
            return Ok((self.0.step(token)?, false));
        }
        without_layer(&self.0.unwrap(token)?)?;
        Ok((self.0.wrap(&NO_LAYER)?, true))
    }
}

/// Applies `sasl.kerberos.principal.to.local.rules` without a Kerberos library, for the fuzz target. None if no rule matches.
///
/// # Errors
/// The rules are malformed.
pub fn map_principal(rules: &str, default_realm: &str, principal: &str) -> Result<Option<String>, SaslError> {
    Ok(LocalNames::parse(rules, Some(default_realm.to_owned())).map_err(SaslError::config)?.of(principal))
}

#[cfg(test)]
mod tests;
