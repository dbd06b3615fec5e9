//! Decides whether a security key is in force on this node, given its listeners and the other keys.
//!
//! A key that nothing reads is never reported as honoured. If it is meant to restrict access to one of the node's listeners, the node
//! does not start.

use std::collections::BTreeMap;

use kedge_security::{sasl::Mechanism, tls::unsupported_cipher_suites};

use super::{
    Effect, SecurityProtocol,
    key_spec::list,
    keys::{UNLISTED_KEYS, effect, keys, secures_listeners, split_scope},
    likely_mistakes::letters,
    providers,
    read::{Values, derive},
};

const AUTHORIZER: &str = "authorizer.class.name";
const CLIENT_AUTH: &str = "ssl.client.auth";
const JAAS: &str = "sasl.jaas.config";
const MECHANISMS: &str = "sasl.enabled.mechanisms";
const PRINCIPAL_BUILDER: &str = "principal.builder.class";

/// Prefixes of the keys that decide who is let in, and as whom.
const RESTRICTIONS: [&str; 14] = [
    CLIENT_AUTH,
    MECHANISMS,
    PRINCIPAL_BUILDER,
    "connections.max.reauth.ms",
    "sasl.kerberos.principal.to.local.rules",
    "sasl.oauthbearer.expected.",
    "sasl.oauthbearer.jwks.endpoint.url",
    "sasl.oauthbearer.sub.claim.name",
    "sasl.server.callback.handler.class",
    "ssl.cipher.suites",
    "ssl.enabled.protocols",
    "ssl.principal.mapping.rules",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
];

/// Keys that turn on a protection for the whole node.
const NODE_RESTRICTIONS: [&str; 3] = [AUTHORIZER, "zookeeper.set.acl", "zookeeper.ssl.client.enable"];

/// Whether ignoring a key, with or without a listener prefix, could leave the node more open than intended.
pub(super) fn is_restriction(name: &str) -> bool {
    let key = split_scope(name).map_or(name, |(_, key)| key);
    NODE_RESTRICTIONS.contains(&key) || RESTRICTIONS.iter().any(|prefix| key.starts_with(prefix))
}

/// Why a security key does not do all that it says.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Finding {
    /// Nothing reads it, which is normal, for example in a file that brokers and controllers share.
    Unused(String),
    /// Nothing reads it, which is probably a mistake.
    Ignored(String),
    /// It is in force only on some listeners, or only in part.
    Partial(String),
    /// Only the controller listener reads it, which this broker opens once `kedge migrate prepare` has made it a voter.
    OnceVoter,
    /// The node must not start.
    Refused(String),
}

/// A listener on which this node accepts connections, or to which it connects on other nodes.
struct Listener {
    /// In lower case, as in keys.
    name: String,
    protocol: SecurityProtocol,
    accepts: bool,
    /// The key that selects the node's own SASL mechanism, if it connects to this listener.
    login_key: Option<&'static str>,
    /// The SASL mechanisms in use, in lower case.
    mechanisms: Vec<String>,
}

impl Listener {
    fn prefixed(&self, key: &str) -> String {
        format!("listener.name.{}.{key}", self.name)
    }

    fn has_sasl(&self) -> bool {
        self.protocol.has_sasl()
    }

    /// Whether the listener has any use for a key.
    fn needs(&self, key: &str) -> bool {
        let has_tls = self.protocol.has_tls();
        let uses = |mechanism: &str| self.mechanisms.iter().any(|used| used == mechanism);
        match key {
            PRINCIPAL_BUILDER => self.accepts,
            CLIENT_AUTH | "ssl.allow.dn.changes" | "ssl.allow.san.changes" => has_tls && self.accepts,
            "ssl.principal.mapping.rules" => self.protocol == SecurityProtocol::Ssl && self.accepts,
            "ssl.protocol" | "ssl.endpoint.identification.algorithm" => has_tls && self.login_key.is_some(),
            MECHANISMS | "connections.max.reauth.ms" => self.has_sasl() && self.accepts,
            "sasl.oauthbearer.token.endpoint.url" => uses("oauthbearer") && self.login_key.is_some(),
            "sasl.kerberos.principal.to.local.rules" => uses("gssapi") && self.accepts,
            _ if key.starts_with("sasl.mechanism.") => self.has_sasl() && self.login_key == Some(key),
            _ if key.starts_with("sasl.server.") => self.has_sasl() && self.accepts,
            _ if key.starts_with("ssl.") => has_tls,
            _ if key.starts_with("sasl.oauthbearer.") => uses("oauthbearer") && self.accepts,
            _ if key.starts_with("sasl.kerberos.") => uses("gssapi"),
            _ => self.has_sasl(),
        }
    }

    /// The names under which a key is looked up, in order of precedence: one list for each mechanism that may have its own value.
    fn lookups(&self, key: &str) -> Vec<Vec<String>> {
        if !self.needs(key) {
            return Vec::new();
        }
        let general = match key {
            JAAS => Vec::new(),
            CLIENT_AUTH if self.protocol == SecurityProtocol::SaslSsl => vec![self.prefixed(key)],
            _ => vec![self.prefixed(key), key.to_owned()],
        };
        let mechanisms = self.mechanisms.iter().filter(|mechanism| takes_prefix(key, mechanism));
        let lookups: Vec<_> =
            mechanisms.map(|name| [vec![self.prefixed(&format!("{name}.{key}"))], general.clone()].concat()).collect();
        if lookups.is_empty() { vec![general] } else { lookups }
    }
}

/// Whether a key is read with the prefix of this mechanism.
fn takes_prefix(key: &str, mechanism: &str) -> bool {
    [JAAS, "connections.max.reauth.ms"].contains(&key)
        || (key.starts_with("sasl.") && key.ends_with(".class"))
        || (key.starts_with("sasl.oauthbearer.") && mechanism == "oauthbearer")
}

/// Whether a key plugs in Java code that would decide whom to trust.
fn replaces_java_tls(key: &str, value: &str) -> bool {
    let built_in: &[&str] = match key {
        "ssl.engine.factory.class" => &[
            "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory",
            "org.apache.kafka.common.security.ssl.CommonNameLoggingSslEngineFactory",
        ],
        "ssl.trustmanager.algorithm" => &["PKIX", "SunPKIX", "X509", "X.509", "SunX509", "IbmPKIX", "IbmX509"],
        _ => return false,
    };
    !value.is_empty() && !built_in.iter().any(|name| name.eq_ignore_ascii_case(value))
}

/// Protocol versions before TLS 1.2 are never used.
fn of_protocols(key: &str, value: &str) -> Option<Finding> {
    if !["ssl.enabled.protocols", "ssl.protocol"].contains(&key) {
        return None;
    }
    let mut old = list(value);
    old.retain(|version| ["SSLv3", "TLSv1", "TLSv1.1"].contains(&version.as_str()));
    (!old.is_empty())
        .then(|| Finding::Partial(format!("only TLSv1.2 and TLSv1.3 are supported, not {}", old.join(", "))))
}

fn of_cipher_suites(key: &str, value: &str) -> Option<Finding> {
    if !key.ends_with("ssl.cipher.suites") {
        return None;
    }
    let unsupported = unsupported_cipher_suites(value);
    (!unsupported.is_empty()).then(|| {
        Finding::Partial(format!("these cipher suites are not supported and are ignored: {}", unsupported.join(", ")))
    })
}

/// A name without the differences that come from case and from the spelling of environment variables.
fn normalized(name: &str) -> String {
    name.to_lowercase().replace(['_', '-'], ".")
}

/// The security keys of one node.
pub(super) struct SecurityAudit {
    values: Values,
    listeners: Vec<Listener>,
    /// All names of `listener.security.protocol.map`, in lower case.
    cluster_listeners: Vec<String>,
    /// The same keys with an open controller listener, if this is a ZooKeeper-mode broker that can become a voter.
    as_voter: Option<Box<SecurityAudit>>,
}

impl SecurityAudit {
    /// None if the keys describe no node; that error is reported when they are read.
    pub(super) fn new(values: &BTreeMap<String, String>) -> Option<SecurityAudit> {
        let mut audit = SecurityAudit::of_role(values, false)?;
        let is_set = |key: &str| audit.values.non_empty(key).is_some();
        let follows_a_quorum =
            audit.values.get("zookeeper.metadata.migration.enable").is_some_and(|it| it.eq_ignore_ascii_case("true"));
        if is_set("controller.listener.names") && !is_set("process.roles") && !follows_a_quorum {
            audit.as_voter = SecurityAudit::of_role(values, true).map(Box::new);
        }
        Some(audit)
    }

    fn of_role(values: &BTreeMap<String, String>, is_added_voter: bool) -> Option<SecurityAudit> {
        let values = Values { values: values.clone() };
        let node = derive(&values).ok()?;
        let added_listener = node.controller_listener_names.first().filter(|_| is_added_voter);
        let mut listeners = Vec::new();
        for (name, protocol) in &node.listener_security_protocol_map {
            let login_key = if *name == node.inter_broker_listener_name {
                Some("sasl.mechanism.inter.broker.protocol")
            } else {
                (node.controller_listener_names.first() == Some(name)).then_some("sasl.mechanism.controller.protocol")
            };
            let mut listener = Listener {
                name: name.to_lowercase(),
                protocol: *protocol,
                accepts: node.listeners.iter().any(|own| own.name == *name) || added_listener == Some(name),
                login_key,
                mechanisms: Vec::new(),
            };
            if listener.has_sasl() {
                for key in listener.accepts.then_some(MECHANISMS).into_iter().chain(login_key) {
                    let names = values.get(&listener.prefixed(key)).or(values.get(key)).unwrap_or("GSSAPI");
                    listener.mechanisms.extend(list(&names.to_lowercase()));
                }
            }
            listeners.push(listener);
        }
        let cluster_listeners = listeners.iter().map(|listener| listener.name.clone()).collect();
        listeners.retain(|listener| listener.accepts || listener.login_key.is_some());
        Some(SecurityAudit { values, listeners, cluster_listeners, as_voter: None })
    }

    /// None for a key that is in force, is not set, or has nothing to do with security.
    pub(super) fn finding(&self, name: &str) -> Option<Finding> {
        let finding = self.present_finding(name)?;
        let is_unread = matches!(finding, Finding::Unused(_) | Finding::Ignored(_));
        let is_read_by =
            |voter: &SecurityAudit| matches!(voter.present_finding(name), None | Some(Finding::Partial(_)));
        Some(if is_unread && self.as_voter.as_deref().is_some_and(is_read_by) { Finding::OnceVoter } else { finding })
    }

    fn present_finding(&self, name: &str) -> Option<Finding> {
        let value = self.values.get(name)?;
        if let Some(why) = providers::why_unread(name, &self.values.values) {
            return Some(Finding::Ignored(why));
        }
        let scoped = split_scope(name);
        let key = scoped.map_or(name, |(_, key)| key);
        let is_read =
            || self.listeners.iter().any(|listener| self.in_force(listener, key).iter().any(|read| read == name));
        if replaces_java_tls(key, value) && is_read() {
            return Some(Finding::Refused(
                "Kedge cannot run Java code, so the certificate checks of this class or algorithm would not apply"
                    .to_owned(),
            ));
        }
        if scoped.is_none() && matches!(effect(name), None | Some(Effect::Later(_))) {
            return self.of_misspelled(name, value);
        }
        if !matches!(effect(name)?, Effect::Honoured | Effect::Refused(_)) {
            return None;
        }
        match scoped {
            None if !secures_listeners(key) => self.of_node_key(key, value),
            None if key == CLIENT_AUTH && value != "none" => self.of_client_auth(is_read()),
            _ if is_read() => of_protocols(key, value).or_else(|| of_cipher_suites(key, value)),
            None if key == JAAS => {
                Some(Finding::Ignored("it needs the prefix listener.name.LISTENER.MECHANISM.".to_owned()))
            }
            None => Some(Finding::Unused("no listener of this node reads it".to_owned())),
            Some((scope, key)) => Some(self.of_unread(name, scope, key, value)),
        }
    }

    /// An unknown key that differs from a restriction only in case, separators or the form of its listener prefix.
    fn of_misspelled(&self, name: &str, value: &str) -> Option<Finding> {
        if ["", "none", "false"].iter().any(|off| value.eq_ignore_ascii_case(off)) {
            return None;
        }
        let spelling = letters(name);
        let known = keys().map(|spec| spec.name).chain(UNLISTED_KEYS.iter().map(|(key, _)| *key));
        let (prefix, key) = known
            .filter(|key| is_restriction(key))
            .find_map(|key| Some((spelling.strip_suffix(&letters(key))?, key)))?;
        let is_meant = |listener: &&Listener| {
            let form = prefix.strip_suffix(&letters(&listener.name));
            prefix.is_empty()
                || matches!(form, Some("listener" | "listeners" | "listenername" | "listenernames" | "listenersname"))
        };
        let mut meant = self.listeners.iter().filter(is_meant);
        // If a correctly spelled key is set too, the operator has already decided.
        let correct = if NODE_RESTRICTIONS.contains(&key) {
            let applies =
                meant.next().is_some() && (key == AUTHORIZER || self.values.non_empty("zookeeper.connect").is_some());
            (applies && self.values.get(key).is_none()).then(|| key.to_owned())?
        } else if prefix.is_empty() {
            let is_missed = meant.any(|listener| listener.needs(key) && self.in_force(listener, key).is_empty());
            (is_missed && self.values.get(key).is_none()).then(|| key.to_owned())?
        } else {
            let listener = meant.find(|listener| listener.needs(key))?;
            let is_decided =
                self.in_force(listener, key).iter().any(|read| read != key || self.values.get(key) == Some(value));
            (!is_decided).then(|| listener.prefixed(key))?
        };
        Some(Finding::Refused(format!("Kafka does not read this spelling; write {correct}, or remove the key")))
    }

    /// The names from which a listener takes a key.
    fn in_force(&self, listener: &Listener, key: &str) -> Vec<String> {
        let first_set = |names: Vec<String>| names.into_iter().find(|name| self.values.get(name).is_some());
        listener.lookups(key).into_iter().filter_map(first_set).collect()
    }

    /// `ssl.client.auth` without a prefix. Kafka documents that SASL_SSL listeners ignore it, and clusters rely on that.
    fn of_client_auth(&self, is_read: bool) -> Option<Finding> {
        let mut with_tls = self.listeners.iter().filter(|listener| listener.needs(CLIENT_AUTH));
        let Some(open) = with_tls.find(|listener| self.in_force(listener, CLIENT_AUTH).is_empty()) else {
            return (!is_read)
                .then(|| Finding::Ignored("every listener either has no TLS or sets its own value".to_owned()));
        };
        let why =
            format!("as in Kafka, a SASL_SSL listener asks for certificates only with {}", open.prefixed(CLIENT_AUTH));
        Some(if is_read { Finding::Partial(why) } else { Finding::Ignored(why) })
    }

    /// A key with a listener prefix that no listener reads.
    fn of_unread(&self, name: &str, scope: &str, key: &str, value: &str) -> Finding {
        let spelling = normalized(scope) + ".";
        // `internal_old` is another listener, while `internal.old` and `internal_plain` may mean INTERNAL with a mechanism.
        let candidates = self.cluster_listeners.iter().filter(|known| {
            let Some(rest) = spelling.strip_prefix(&(normalized(known) + ".")) else { return false };
            let mechanism = rest.trim_matches('.').replace('.', "-").to_uppercase();
            mechanism.is_empty()
                || Mechanism::from_name(&mechanism).is_some()
                || scope.to_lowercase().starts_with(&format!("{known}."))
        });
        // With listeners SASL and SASL_PLAIN, `sasl.plain` is the first one and a mechanism.
        let is_exact = |known: &str| {
            let mechanism = scope.strip_prefix(known).and_then(|rest| rest.strip_prefix('.'));
            scope == known || mechanism.is_some_and(|name| Mechanism::from_name(&name.to_uppercase()).is_some())
        };
        let Some(meant) = candidates.max_by_key(|known| (is_exact(known), known.len())) else {
            return Finding::Ignored(format!("{scope} matches no listener of listener.security.protocol.map"));
        };
        let Some(listener) = self.listeners.iter().find(|listener| listener.name == *meant) else {
            return Finding::Unused(format!("this node does not use listener {}", meant.to_uppercase()));
        };
        if key == CLIENT_AUTH && value == "required" && listener.accepts && !listener.needs(key) {
            return Finding::Refused(format!(
                "listener {} has no TLS, so it cannot require certificates",
                meant.to_uppercase()
            ));
        }
        let mechanism = spelling[meant.len()..].trim_matches('.').replace('.', "-");
        let is_enabled = listener.mechanisms.contains(&mechanism);
        let is_disabled = !is_enabled && Mechanism::from_name(&mechanism.to_uppercase()).is_some();
        if !listener.needs(key) || is_disabled {
            return Finding::Unused(format!(
                "listener {} does not use it with its security protocol and SASL mechanisms",
                meant.to_uppercase()
            ));
        }
        let correct = match key {
            _ if is_enabled && takes_prefix(key, &mechanism) => listener.prefixed(&format!("{mechanism}.{key}")),
            JAAS => listener.prefixed(&format!("MECHANISM.{key}")),
            _ => listener.prefixed(key),
        };
        if correct == name {
            return Finding::Unused("the key is also set with the prefix of the mechanism".to_owned());
        }
        let holds_anyway = listener
            .lookups(key)
            .iter()
            .filter(|names| names.contains(&correct))
            .all(|names| names.iter().find_map(|name| self.values.get(name)) == Some(value));
        let restricts = is_restriction(key) && !["", "none"].contains(&value);
        let why = format!("Kafka does not read this spelling; write {correct}, or remove the key");
        if restricts && !holds_anyway { Finding::Refused(why) } else { Finding::Ignored(why) }
    }

    /// Keys of the authorizer and of the connections to ZooKeeper.
    fn of_node_key(&self, key: &str, value: &str) -> Option<Finding> {
        const TLS: &str = "zookeeper.ssl.client.enable";
        const ACL_TLS: &str = "authorizer.zookeeper.ssl.client.enable";
        let lacks = |key: &str| self.values.non_empty(key).is_none();
        let is_true = |key: &str| self.values.get(key).is_some_and(|value| value.eq_ignore_ascii_case("true"));
        let is_for_tls = key.contains("zookeeper.ssl.");
        let why = match key {
            "super.users" | "allow.everyone.if.no.acl.found" if lacks(AUTHORIZER) && !value.is_empty() => {
                "authorizer.class.name is not set, so every client can perform every operation"
            }
            "delegation.token.master.key" if self.values.get("delegation.token.secret.key").is_some() => {
                return Some(Finding::Unused("delegation.token.secret.key is set".to_owned()));
            }
            _ if (is_for_tls || key == "zookeeper.set.acl") && lacks("zookeeper.connect") => {
                return Some(Finding::Unused("zookeeper.connect is not set".to_owned()));
            }
            _ if key.starts_with("authorizer.zookeeper.") && lacks("authorizer.zookeeper.url") => {
                let why = "without authorizer.zookeeper.url, ACLs are read with the zookeeper.* settings";
                if key == ACL_TLS && is_true(key) && !is_true(TLS) {
                    return Some(Finding::Refused(format!("{why}, which do not enable TLS")));
                }
                why
            }
            _ if is_for_tls && !key.ends_with(TLS) && !is_true(TLS) && !is_true(ACL_TLS) => {
                "it needs zookeeper.ssl.client.enable=true, unless KAFKA_OPTS has -Dzookeeper.client.secure=true"
            }
            _ => return of_cipher_suites(key, value),
        };
        Some(Finding::Ignored(why.to_owned()))
    }
}
