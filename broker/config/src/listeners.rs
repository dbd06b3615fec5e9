//! `listeners`, `advertised.listeners` and what belongs to them.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

use kedge_metadata_state::hosts::is_loopback;

use super::{
    addresses::{address, hint, host_and_port},
    key_spec::{ConfigError, list},
};

/// Kafka's SecurityProtocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i16)]
pub enum SecurityProtocol {
    /// No encryption, no authentication.
    Plaintext = 0,
    /// TLS.
    Ssl = 1,
    /// SASL over plain TCP.
    SaslPlaintext = 2,
    /// SASL over TLS.
    SaslSsl = 3,
}

impl SecurityProtocol {
    /// Its name in a properties file.
    pub fn name(self) -> &'static str {
        match self {
            SecurityProtocol::Plaintext => "PLAINTEXT",
            SecurityProtocol::Ssl => "SSL",
            SecurityProtocol::SaslPlaintext => "SASL_PLAINTEXT",
            SecurityProtocol::SaslSsl => "SASL_SSL",
        }
    }

    /// The protocol with this name, in any case.
    pub fn from_name(name: &str) -> Option<SecurityProtocol> {
        use SecurityProtocol::{Plaintext, SaslPlaintext, SaslSsl, Ssl};
        [Plaintext, Ssl, SaslPlaintext, SaslSsl].into_iter().find(|protocol| protocol.name().eq_ignore_ascii_case(name))
    }

    /// Whether connections use TLS.
    pub fn has_tls(self) -> bool {
        matches!(self, SecurityProtocol::Ssl | SecurityProtocol::SaslSsl)
    }

    /// Whether clients authenticate with SASL.
    pub fn has_sasl(self) -> bool {
        matches!(self, SecurityProtocol::SaslPlaintext | SecurityProtocol::SaslSsl)
    }
}

/// One listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListenerConfig {
    /// Its name, upper case.
    pub name: String,
    /// Host name or address without brackets; empty is every interface, or, while advertised, this machine's name.
    pub host: String,
    /// The port; 0 lets the system choose.
    pub port: u16,
    /// How it is secured.
    pub security_protocol: SecurityProtocol,
}

impl ListenerConfig {
    /// `host:port`, an IPv6 address in brackets.
    pub fn address(&self) -> String {
        address(&self.host, self.port)
    }
}

/// Where other nodes reach a controller. The arguments are its entries in `advertised.listeners`, `controller.quorum.voters` and
/// `listeners`. The first that names a host counts, except that a loopback address gives way to a later one that other hosts can reach.
pub(super) fn advertised_controller_listener(
    advertised: Option<&ListenerConfig>,
    voter_address: Option<(String, u16)>,
    bound: Option<&ListenerConfig>,
) -> Option<ListenerConfig> {
    let listener = advertised.or(bound)?;
    let Some((host, port)) = voter_address else { return Some(listener.clone()) };
    let as_voter = ListenerConfig { host, port, ..listener.clone() };
    let is_wildcard = |host: &str| host.parse::<IpAddr>().is_ok_and(|address| address.is_unspecified());
    let is_voter_routable = !is_loopback(&as_voter.host) && !is_wildcard(&as_voter.host);
    // Like a missing host, a wildcard stands for the machine's name.
    let host = if is_wildcard(&listener.host) { String::new() } else { listener.host.clone() };
    let takes_listener = match advertised {
        _ if listener.port == 0 => false,
        Some(_) => !is_voter_routable || !(host.is_empty() || is_loopback(&host)),
        None => !is_voter_routable && !is_loopback(&host),
    };
    Some(if takes_listener { ListenerConfig { host, ..listener.clone() } } else { as_voter })
}

impl fmt::Display for ListenerConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", self.name, self.address())
    }
}

/// Reads `listener.security.protocol.map`.
pub(super) fn protocol_map(text: &str) -> Result<BTreeMap<String, SecurityProtocol>, ConfigError> {
    const KEY: &str = "listener.security.protocol.map";
    let mut map = BTreeMap::new();
    for entry in list(text) {
        let (name, protocol) = entry
            .rsplit_once(':')
            .ok_or_else(|| ConfigError::new(KEY, format!("{entry:?} is not of the form NAME:PROTOCOL")))?;
        let protocol = SecurityProtocol::from_name(protocol.trim())
            .ok_or_else(|| ConfigError::new(KEY, format!("{:?} is not a security protocol", protocol.trim())))?;
        map.insert(name.trim().to_ascii_uppercase(), protocol);
    }
    Ok(map)
}

/// Reads a list of `NAME://host:port`.
pub(super) fn parse(
    key: &str,
    text: &str,
    protocols: &BTreeMap<String, SecurityProtocol>,
) -> Result<Vec<ListenerConfig>, ConfigError> {
    let mut listeners: Vec<ListenerConfig> = Vec::new();
    for entry in list(text) {
        let listener = parse_one(&entry, protocols).map_err(|problem| ConfigError::new(key, problem))?;
        if listeners.iter().any(|other| other.name == listener.name) {
            return Err(ConfigError::new(
                key,
                format!("each listener must have a different name, and {} is given twice", listener.name),
            ));
        }
        listeners.push(listener);
    }
    Ok(listeners)
}

fn parse_one(entry: &str, protocols: &BTreeMap<String, SecurityProtocol>) -> Result<ListenerConfig, String> {
    let form = || format!("{entry:?} is not of the form NAME://host:port{}", hint(entry));
    let (name, address) = entry.split_once("://").filter(|(_, rest)| !rest.contains('/')).ok_or_else(form)?;
    let name = name.trim().to_ascii_uppercase();
    if name.is_empty() {
        return Err(form());
    }
    let (host, port) = host_and_port(address).ok_or_else(form)?;
    let security_protocol = *protocols.get(&name).ok_or_else(|| {
        format!("no security protocol is defined for listener {name}; add it to listener.security.protocol.map")
    })?;
    Ok(ListenerConfig { name, host, port, security_protocol })
}
