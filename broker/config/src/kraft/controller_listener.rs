//! The controller listener that a ZooKeeper-mode broker's settings imply. `kedge migrate plan`, `kedge migrate prepare` and the
//! converters all derive it here, so that the nodes of a quorum agree on it.

use crate::{ConfigError, SecurityProtocol, key_spec::list};

use super::{MECHANISMS, listener_prefix};

/// `controller.listener.names`.
pub const LISTENER_NAMES: &str = "controller.listener.names";
/// `listener.security.protocol.map`.
pub const PROTOCOL_MAP: &str = "listener.security.protocol.map";
pub(super) const CONTROLLER_MECHANISM: &str = "sasl.mechanism.controller.protocol";
pub(super) const INTER_BROKER_MECHANISM: &str = "sasl.mechanism.inter.broker.protocol";
const DEFAULT_MECHANISM: &str = "GSSAPI";

/// The name and the security of a controller listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControllerListener {
    /// Its name.
    pub name: String,
    /// Its security protocol.
    pub protocol: SecurityProtocol,
    /// The SASL mechanism with which nodes authenticate, if the protocol has SASL.
    pub mechanism: Option<String>,
    /// The inter-broker listener, if this one takes its keys and credentials. None if the broker's file configures this one.
    pub copies: Option<String>,
}

impl ControllerListener {
    /// The name, unless the file has `controller.listener.names`.
    pub const DEFAULT_NAME: &str = "CONTROLLER";

    /// The listener that the broker's file names, or else one that is secured like the inter-broker listener. `protocol_of` gives a
    /// listener's protocol, and `setting` a key's value for a listener.
    ///
    /// # Errors
    /// That listener has no security protocol.
    pub fn derive(
        named: Option<&str>,
        inter_broker_listener: &str,
        protocol_of: impl FnOnce(&str) -> Option<SecurityProtocol>,
        setting: impl FnOnce(&str, &str) -> Option<String>,
    ) -> Result<ControllerListener, ConfigError> {
        let secured_like = named.unwrap_or(inter_broker_listener);
        let protocol = protocol_of(secured_like).ok_or_else(|| {
            ConfigError::new(PROTOCOL_MAP, format!("no security protocol is defined for listener {secured_like}"))
        })?;
        let mut listener = ControllerListener {
            name: named.unwrap_or(Self::DEFAULT_NAME).to_owned(),
            protocol,
            mechanism: None,
            copies: named.is_none().then(|| inter_broker_listener.to_owned()),
        };
        if protocol.has_sasl() {
            let mechanism = setting(secured_like, listener.mechanism_key());
            listener.mechanism = Some(mechanism.as_deref().unwrap_or(DEFAULT_MECHANISM).to_ascii_uppercase());
        }
        Ok(listener)
    }

    /// The key of the broker's file that chooses the mechanism.
    pub(super) fn mechanism_key(&self) -> &'static str {
        if self.copies.is_some() { INTER_BROKER_MECHANISM } else { CONTROLLER_MECHANISM }
    }

    /// The listener whose keys in the broker's file apply.
    pub fn secured_like(&self) -> &str {
        self.copies.as_deref().unwrap_or(&self.name)
    }

    /// Whether it uses TLS or SASL.
    pub fn is_secured(&self) -> bool {
        self.protocol != SecurityProtocol::Plaintext
    }

    /// Voters cannot authenticate each other with SCRAM, whose credentials are unavailable until the quorum has a leader.
    pub fn uses_scram(&self) -> bool {
        self.mechanism.as_ref().is_some_and(|mechanism| mechanism.starts_with("SCRAM"))
    }

    /// A value of `listener.security.protocol.map`, with this listener in place of any entry of its name.
    pub fn added_to_protocol_map(&self, protocol_map: &str) -> String {
        let mut entries = list(protocol_map);
        entries.retain(|entry| !self.is_named_in(entry));
        entries.push(format!("{}:{}", self.name, self.protocol.name()));
        entries.join(",")
    }

    /// Whether an entry of `listeners` or of the protocol map has this listener's name.
    pub(super) fn is_named_in(&self, entry: &str) -> bool {
        entry.split(':').next().is_some_and(|name| name.trim().eq_ignore_ascii_case(&self.name))
    }

    /// The key of this listener that must have the same value as `key` in the broker's file, if there is one. Connection limits
    /// are not copied.
    pub fn copy_of(&self, key: &str) -> Option<String> {
        let name = key.strip_prefix(&listener_prefix(self.secured_like()))?;
        let is_limit = name.starts_with("max.connection") || name == "num.network.threads";
        (!is_limit).then(|| listener_prefix(&self.name) + name)
    }

    /// The settings that choose its mechanism. Only nodes connect to this listener, so no other one is enabled.
    pub fn mechanism_settings(&self) -> Vec<(String, String)> {
        let Some(mechanism) = &self.mechanism else { return Vec::new() };
        let keys = [CONTROLLER_MECHANISM.to_owned(), listener_prefix(&self.name) + MECHANISMS];
        keys.map(|key| (key, mechanism.clone())).into()
    }

    /// The key of the broker's file that would hold the login module for its mechanism.
    pub fn jaas_key(&self) -> Option<String> {
        let mechanism = self.mechanism.as_ref()?.to_ascii_lowercase();
        Some(format!("{}{mechanism}.sasl.jaas.config", listener_prefix(self.secured_like())))
    }

    /// The section of a JAAS file that the operator has to copy if it exists, and the name of the copy. A section applies only to the
    /// listener in its name.
    pub fn jaas_sections(&self) -> [String; 2] {
        [self.secured_like(), &self.name].map(|listener| format!("{}.KafkaServer", listener.to_ascii_lowercase()))
    }
}
