//! Reports security options for a JVM that have no effect on this node. Values are never shown: some are passwords.

use kedge_config::java_agents::{AgentKind, JVM_VARIABLES, JavaAgent};
use kedge_security::sasl::jaas::jvm_property;

/// Prefixes of the system properties that affect authentication or trust.
const SECURITY: [&str; 13] = [
    "com.sun.net.ssl.",
    "com.sun.security.",
    "https.",
    "java.security.",
    "javax.net.ssl.",
    "javax.security.",
    "jdk.certpath.",
    "jdk.security.",
    "jdk.tls.",
    "org.apache.kafka.",
    "sun.security.",
    "zookeeper.sasl.",
    "zookeeper.ssl.",
];

/// Those that are read from `KAFKA_OPTS`.
const READ: [&str; 17] = [
    "java.security.auth.login.config",
    "java.security.krb5.conf",
    "zookeeper.client.secure",
    "zookeeper.sasl.client",
    "zookeeper.sasl.client.username",
    "zookeeper.sasl.clientconfig",
    "zookeeper.server.principal",
    "zookeeper.ssl.ciphersuites",
    "zookeeper.ssl.crl",
    "zookeeper.ssl.enabledProtocols",
    "zookeeper.ssl.hostnameVerification",
    "zookeeper.ssl.keyStore.location",
    "zookeeper.ssl.keyStore.password",
    "zookeeper.ssl.ocsp",
    "zookeeper.ssl.protocol",
    "zookeeper.ssl.trustStore.location",
    "zookeeper.ssl.trustStore.password",
];

const CHECK_REVOCATION: &str = "com.sun.net.ssl.checkRevocation";

/// One warning for each security option without effect, or why the node must not start.
pub(super) fn check(variable: impl Fn(&str) -> Option<String>) -> Result<Vec<String>, String> {
    let mut warnings = Vec::new();
    let has_exporter = JavaAgent::in_environment(&variable).iter().any(|agent| agent.kind() == AgentKind::JmxExporter);
    for name in JVM_VARIABLES {
        let Some(options) = variable(name) else { continue };
        if jvm_property(&options, CHECK_REVOCATION).is_some_and(|value| value.eq_ignore_ascii_case("true")) {
            return Err(format!(
                "{name}: -D{CHECK_REVOCATION} is not supported: revoked certificates would be accepted"
            ));
        }
        for property in options.split_whitespace().filter_map(|option| option.strip_prefix("-D")?.split('=').next()) {
            let advice = match READ.contains(&property) {
                true if name == "KAFKA_OPTS" => continue,
                true => "move it to KAFKA_OPTS",
                false if property.starts_with("javax.net.ssl.") && has_exporter => {
                    "only the TLS of jmx_exporter's port can use it; for everything else, set ssl.truststore.* and ssl.keystore.*"
                }
                false if property.starts_with("javax.net.ssl.") => {
                    "set ssl.truststore.* and ssl.keystore.*; without a truststore, the operating system's CAs are trusted"
                }
                false if SECURITY.iter().any(|prefix| property.starts_with(prefix)) => "Kedge does not run on a JVM",
                false => continue,
            };
            warnings.push(format!("{name}: -D{property} has no effect: {advice}"));
        }
    }
    Ok(warnings)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn security_options_without_effect_are_named() {
        let checked = |variable: &str, options: &str| check(|name| (name == variable).then(|| options.to_owned()));
        let jaas = "-Xmx1g -Dother=1 -Djava.security.auth.login.config=/a";
        assert_eq!(checked("KAFKA_OPTS", jaas), Ok(Vec::new()));
        assert!(checked("EXTRA_ARGS", jaas).unwrap()[0].ends_with("move it to KAFKA_OPTS"));
        let warnings =
            checked("KAFKA_OPTS", "-Djavax.net.ssl.trustStorePassword=tiger -Djdk.tls.namedGroups=x").unwrap();
        assert!(warnings.len() == 2 && !warnings.concat().contains("tiger"), "{warnings:?}");
        assert!(checked("KAFKA_OPTS", "-Dcom.sun.net.ssl.checkRevocation=true").is_err());
    }
}
