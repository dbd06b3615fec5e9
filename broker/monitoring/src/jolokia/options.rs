//! The settings of Jolokia's JVM agent: its arguments, its `config` file, and their equivalents in the environment.

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc};

use kedge_config::{
    Properties,
    java_agents::{JOLOKIA_POLICY_FILE, JOLOKIA_POLICY_VARIABLE, JavaAgent},
};

use super::split_escaped;
use crate::{
    class_path::has_resource,
    error::AgentError,
    http::{BasicAuthentication, PasswordHash, Protection, Tls},
    jvm::{Jvm, read_file, version_of},
    mbean::snake_case,
};

/// The options that Kedge applies.
const APPLIED: &str = "agentContext authMatch authMode caCert canonicalNaming config host ignoreErrors includeRequest keystore \
    keystorePassword password port protocol serverCert serverKey sslCipherSuite sslProtocol useSslClientAuthentication user";
/// The options that have no effect here, and that do not restrict who may read. Any other option might.
const IGNORED: &str = "agentDescription agentId agentType allowDnsReverseLookup allowErrorDetails backlog basicAuthenticationRealm \
    bootAmx dateFormat dateFormatTimeZone debug debugMaxEntries detectorOptions disableDetectors disabledServices \
    discoveryAgentUrl discoveryEnabled enabledServices executor historyMaxEntries includeStackTrace keyManagerAlgorithm \
    keyStoreType lazy logHandlerClass logHandlerName maxCollectionSize maxDepth maxObjects mbeanQualifier mimeType mode \
    multicastBindAddress multicastGroup multicastPort realm secureSocketProtocol serializeException serializeLong \
    serverKeyAlgorithm streaming threadNamePrefix threadNr trustManagerAlgorithm useCertificateReload";
/// The options that are known to restrict who may read, and that Kedge does not support.
const RESTRICTING: &str =
    "authClass clientPrincipal clientPrincipal.1 extendedClientCheck policyLocation restrictorClass";
/// From this version on, any option can come from `-Djolokia.optionName` or `JOLOKIA_OPTION_NAME`.
const FIRST_VERSION_WITH_ENVIRONMENT: (u32, u32) = (2, 2);

/// The options that Kedge applies, by name. Some are passwords.
pub(crate) struct Options(BTreeMap<String, String>);

/// Whether a list has this option. Options that can repeat are written `name.1`, `name.2` and so on.
fn is_in(list: &str, option: &str) -> bool {
    list.split(' ').any(|name| option.split('.').next() == Some(name))
}

impl Options {
    pub(crate) fn read(agent: &JavaAgent, jvm: Jvm<'_>) -> Result<Options, AgentError> {
        if let Some(entry) = jvm.variable(JOLOKIA_POLICY_VARIABLE).filter(|entry| !entry.is_empty()) {
            return Err(AgentError::UnsupportedProtection(format!(
                "the access policy in {entry}, which {JOLOKIA_POLICY_VARIABLE} names,"
            )));
        }
        if has_resource(JOLOKIA_POLICY_FILE, agent, jvm)? {
            return Err(AgentError::UnsupportedProtection(format!(
                "the access policy {JOLOKIA_POLICY_FILE} on the class path"
            )));
        }
        let mut values: BTreeMap<String, String> = BTreeMap::new();
        for argument in split_escaped(&agent.arguments, ',', '\\') {
            let (key, value) = argument.split_once('=').ok_or(AgentError::Arguments("KEY=VALUE,KEY=VALUE"))?;
            values.insert(key.to_owned(), value.to_owned());
        }
        add_from_environment(&mut values, version_of(agent), jvm)?;
        if let Some(file) = values.get("config") {
            let properties = Properties::parse(&read_file(file)?);
            for (key, value) in properties.map_err(|it| AgentError::Syntax(it.to_string()).in_file(file))?.iter() {
                values.entry(key.to_owned()).or_insert_with(|| value.to_owned());
            }
        }
        values.retain(|key, value| !(is_in(IGNORED, key) || (key == "extendedClientCheck" && value == "false")));
        for (key, value) in &mut values {
            if !is_in(APPLIED, key) {
                // If a line lacks its equals sign, the key can contain a password.
                let may_be_secret = value.is_empty() || key.to_lowercase().contains("password");
                let option = if may_be_secret {
                    "an unknown option, perhaps a line without =,".to_owned()
                } else {
                    format!("the option {key}")
                };
                return Err(AgentError::UnsupportedProtection(option));
            }
            let problem =
                "it has a placeholder that is not set, or other than ${env:NAME}, ${sys:NAME} and ${prop:NAME}";
            *value = without_placeholders(value, jvm).ok_or_else(|| AgentError::invalid(key, problem))?;
        }
        Ok(Options(values))
    }

    pub(super) fn get(&self, key: &str) -> Option<String> {
        self.0.get(key).cloned()
    }

    fn has_value(&self, key: &str, wanted: &str) -> bool {
        self.0.get(key).is_some_and(|value| value.trim().eq_ignore_ascii_case(wanted))
    }

    /// All values of an option that can repeat, separated by commas.
    fn list(&self, option: &str) -> String {
        let values = self.0.iter().filter(|(key, _)| is_in(option, key)).map(|(_, value)| value.as_str());
        values.collect::<Vec<_>>().join(",")
    }

    pub(crate) fn address(&self, jvm: Jvm<'_>) -> Result<SocketAddr, AgentError> {
        let port = self.get("port").map_or(Ok(8778), |port| port.trim().parse());
        let port = port.map_err(|_| AgentError::invalid("port", "it must be a port number"))?;
        jvm.resolve(self.get("host").as_deref().map_or("127.0.0.1", str::trim), port)
    }

    pub(crate) fn protection(&self) -> Result<Protection, AgentError> {
        if self.get("authMode").is_some() && !self.has_value("authMode", "basic") {
            return Err(AgentError::UnsupportedProtection("an authMode other than basic".to_owned()));
        }
        let is_https = self.has_value("protocol", "https");
        if self.get("protocol").is_some() && !is_https && !self.has_value("protocol", "http") {
            return Err(AgentError::invalid("protocol", "it must be http or https"));
        }
        let needs_certificate = is_https && self.has_value("useSslClientAuthentication", "true");
        let needs_only_one = self.get("authMatch").is_none() || self.has_value("authMatch", "any");
        let password = match (self.get("user"), self.get("password")) {
            (Some(_), None) => return Err(AgentError::invalid("password", "it must be set together with user")),
            (None, Some(_)) => return Err(AgentError::invalid("user", "it must be set together with password")),
            (Some(user), Some(password)) if !(needs_certificate && needs_only_one) => {
                Some(Arc::new(BasicAuthentication::new(user, PasswordHash::of_plain_text(&password))))
            }
            _ => None,
        };
        Ok(Protection { tls: is_https.then(|| self.tls(needs_certificate)).transpose()?, password })
    }

    fn tls(&self, needs_certificate: bool) -> Result<Tls, AgentError> {
        let keystore = self.get("keystore");
        let password = self.get("keystorePassword");
        if password.as_ref().is_some_and(|password| password.starts_with("[[") && password.ends_with("]]")) {
            return Err(AgentError::UnsupportedProtection("an encrypted keystorePassword".to_owned()));
        }
        let pem = |key: &str| self.get(key).filter(|_| keystore.is_none()).map(|file| read_file(&file)).transpose();
        let mut keys = vec![
            ("ssl.keystore.location", keystore.clone()),
            ("ssl.keystore.password", password.clone()),
            ("ssl.keystore.certificate.chain", pem("serverCert")?),
            ("ssl.keystore.key", pem("serverKey")?),
            ("ssl.enabled.protocols", Some(self.list("sslProtocol"))),
            ("ssl.cipher.suites", Some(self.list("sslCipherSuite"))),
        ];
        if needs_certificate {
            // Jolokia's keystore is also its truststore.
            let truststore = keystore.or_else(|| self.get("caCert"));
            let truststore =
                truststore.ok_or_else(|| AgentError::invalid("caCert", "client authentication needs it"))?;
            keys.push(("ssl.client.auth", Some("required".to_owned())));
            keys.push(("ssl.truststore.location", Some(truststore)));
            keys.push(("ssl.truststore.password", password));
        }
        Ok(Tls::new(keys)?)
    }
}

/// Adds the options that `values` lacks. They rank below the arguments, and above the `config` file.
fn add_from_environment(
    values: &mut BTreeMap<String, String>,
    version: Option<(u32, u32)>,
    jvm: Jvm<'_>,
) -> Result<(), AgentError> {
    if version.is_some_and(|(major, _)| major < FIRST_VERSION_WITH_ENVIRONMENT.0) {
        return Ok(());
    }
    for key in APPLIED.split(' ').chain(RESTRICTING.split(' ')).filter(|key| *key != "config") {
        let variable = format!("JOLOKIA_{}", snake_case(key).replace('.', "_").to_uppercase());
        let value = jvm.property(&format!("jolokia.{key}")).or_else(|| jvm.variable(&variable));
        let Some(value) = value.filter(|_| !values.contains_key(key)) else { continue };
        // Taking the value could widen the address, and ignoring it could drop a password.
        if version.is_none_or(|version| version < FIRST_VERSION_WITH_ENVIRONMENT) {
            let problem = "it is set in the environment, which not every version of Jolokia reads; put it into the agent's arguments";
            return Err(AgentError::invalid(key, problem));
        }
        values.insert(key.to_owned(), value);
    }
    Ok(())
}

fn without_placeholders(mut text: &str, jvm: Jvm<'_>) -> Option<String> {
    let mut resolved = String::new();
    while let Some((plain, rest)) = text.split_once("${") {
        let Some((placeholder, rest)) = rest.split_once('}') else { break };
        let value = match placeholder.split_once(':')? {
            ("env", name) => jvm.variable(name)?,
            ("sys" | "prop", name) => jvm.property(name)?,
            _ => return None,
        };
        resolved.extend([plain, &value]);
        text = rest;
    }
    Some(resolved + text)
}
