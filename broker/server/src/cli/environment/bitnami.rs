//! Variables that the start script of Bitnami's image interprets itself. Each is translated, gets a warning, or stops the node.

use std::collections::BTreeMap;

use kedge_config::{Effect, KafkaConfig, Properties, SecurityProtocol, effect};

const CLIENT_AUTH: &str = "KAFKA_TLS_CLIENT_AUTH";
const ZOOKEEPER_PROTOCOL: &str = "KAFKA_ZOOKEEPER_PROTOCOL";

const USERS: &str = "list PLAIN users in KAFKA_CFG_LISTENER_NAME_<LISTENER>_PLAIN_SASL_JAAS_CONFIG, and create SCRAM users with kedge configs";
const LOGIN: &str = "set username and password in KAFKA_CFG_LISTENER_NAME_<LISTENER>_<MECHANISM>_SASL_JAAS_CONFIG";
const STORES: &str =
    "set KAFKA_CFG_SSL_KEYSTORE_LOCATION, KAFKA_CFG_SSL_TRUSTSTORE_LOCATION and their _PASSWORD variables";
const ZOOKEEPER_LOGIN: &str =
    "set -Djava.security.auth.login.config in KAFKA_OPTS to a JAAS file with a Client section";
const ZOOKEEPER_TLS: &str =
    "set KAFKA_CFG_ZOOKEEPER_SSL_CLIENT_ENABLE=true and the other KAFKA_CFG_ZOOKEEPER_SSL_ variables";

/// Prefixes of the variables that have no effect, and what to do instead.
const WITHOUT_EFFECT: [(&str, &str); 15] = [
    ("KAFKA_CLIENT_USER", USERS),
    ("KAFKA_CLIENT_PASSWORD", USERS),
    ("KAFKA_CLIENT_LISTENER_NAME", USERS),
    ("KAFKA_INTER_BROKER_USER", LOGIN),
    ("KAFKA_INTER_BROKER_PASSWORD", LOGIN),
    ("KAFKA_CONTROLLER_USER", LOGIN),
    ("KAFKA_CONTROLLER_PASSWORD", LOGIN),
    ("KAFKA_CERTIFICATE_PASSWORD", STORES),
    ("KAFKA_TLS_TYPE", STORES),
    ("KAFKA_ZOOKEEPER_USER", ZOOKEEPER_LOGIN),
    ("KAFKA_ZOOKEEPER_PASSWORD", ZOOKEEPER_LOGIN),
    ("KAFKA_ZOOKEEPER_TLS_", ZOOKEEPER_TLS),
    ("KAFKA_ENABLE_KRAFT", "KAFKA_CFG_PROCESS_ROLES selects KRaft"),
    ("KAFKA_MOUNTED_CONF_DIR", "mount the file as /mnt/shared/config/server.properties"),
    ("KAFKA_SKIP_KRAFT_STORAGE_INIT", "only new log directories are formatted"),
];

/// What becomes of a variable.
enum Meaning {
    Key(String),
    WithoutEffect(&'static str),
    ZooKeeperProtocol,
    /// It names a file with the value of a security setting.
    SettingInFile,
}

fn meaning(name: &str) -> Option<Meaning> {
    let listener = name.strip_prefix("KAFKA_TLS_").and_then(|rest| rest.strip_suffix("_CLIENT_AUTH"));
    if let Some(listener) = listener {
        return Some(Meaning::Key(format!("listener.name.{}.ssl.client.auth", listener.to_lowercase())));
    }
    Some(match name {
        CLIENT_AUTH => Meaning::Key("ssl.client.auth".to_owned()),
        "KAFKA_TLS_TRUSTSTORE_FILE" => Meaning::Key("ssl.truststore.location".to_owned()),
        ZOOKEEPER_PROTOCOL => Meaning::ZooKeeperProtocol,
        "KAFKA_TLS_CLIENT_AUTH_FILE"
        | "KAFKA_ZOOKEEPER_PROTOCOL_FILE"
        | "KAFKA_CFG_SASL_ENABLED_MECHANISMS_FILE"
        | "KAFKA_OPTS_FILE" => Meaning::SettingInFile,
        _ => Meaning::WithoutEffect(WITHOUT_EFFECT.iter().find(|(prefix, _)| name.starts_with(prefix))?.1),
    })
}

pub(super) fn is_script_variable(name: &str) -> bool {
    meaning(name).is_some()
}

/// In `KAFKA_CFG_` variables, the listeners SASL_SSL and SASL_PLAINTEXT keep their underscore.
pub(super) fn restore_listener_name(key: String) -> String {
    let restored =
        key.replace("name.sasl.ssl.", "name.sasl_ssl.").replace("name.sasl.plaintext.", "name.sasl_plaintext.");
    // Otherwise it is an `ssl.` key of a listener named SASL.
    if matches!(effect(&restored), None | Some(Effect::Later(_))) { key } else { restored }
}

/// Adds the keys that the variables stand for. Returns warnings, or why the node must not start.
pub(super) fn apply(
    variables: &BTreeMap<String, String>,
    file: Option<&Properties>,
    properties: &mut BTreeMap<String, String>,
) -> Result<Vec<String>, String> {
    let mut warnings = Vec::new();
    for (name, value) in variables {
        let value = value.trim();
        match meaning(name).filter(|_| !value.is_empty()) {
            Some(Meaning::Key(key)) => {
                let other = properties.get(&key).map(String::as_str).or_else(|| file?.get(&key));
                if other.is_some_and(|other| other.trim() != value) {
                    return Err(format!(
                        "{name} sets {key}, which is already set to a different value: remove one of them"
                    ));
                }
                properties.insert(key, value.to_owned());
            }
            Some(Meaning::WithoutEffect(advice)) => {
                warnings.push(format!("{name} is a variable of Bitnami's image and has no effect: {advice}"));
            }
            Some(Meaning::SettingInFile) => {
                return Err(format!("{name} is not supported: set {}", name.trim_end_matches("_FILE")));
            }
            Some(Meaning::ZooKeeperProtocol) | None => {}
        }
    }
    let overrides: Vec<_> = properties.clone().into_iter().collect();
    // Errors are reported when the configuration is loaded.
    if let Ok((config, _)) = KafkaConfig::from_properties(file.unwrap_or(&Properties::default()), &overrides) {
        check_zookeeper_protocol(variables, &config)?;
        warnings.extend(check_default_client_auth(variables, &config)?);
    }
    Ok(warnings)
}

fn check_zookeeper_protocol(variables: &BTreeMap<String, String>, config: &KafkaConfig) -> Result<(), String> {
    let has = |name: &str, word: &str| variables.get(name).is_some_and(|value| value.contains(word));
    let has_tls =
        config.value_of("zookeeper.ssl.client.enable").is_some_and(|value| value.eq_ignore_ascii_case("true"))
            || has("KAFKA_OPTS", "-Dzookeeper.client.secure=true");
    let has_login = has("KAFKA_OPTS", "java.security.auth.login.config");
    for (protocol, is_configured, advice) in [("SSL", has_tls, ZOOKEEPER_TLS), ("SASL", has_login, ZOOKEEPER_LOGIN)] {
        if config.zookeeper_connect.is_some() && has(ZOOKEEPER_PROTOCOL, protocol) && !is_configured {
            return Err(format!("{ZOOKEEPER_PROTOCOL} asks for {protocol}, which is not configured: {advice}"));
        }
    }
    Ok(())
}

/// Bitnami's image requires client certificates by default, and Kafka does not. `KAFKA_CFG_` alone does not prove that the variables
/// were written for that image, so it only gets a warning.
fn check_default_client_auth(
    variables: &BTreeMap<String, String>,
    config: &KafkaConfig,
) -> Result<Option<String>, String> {
    let open = config.listeners.iter().find(|listener| {
        listener.security_protocol == SecurityProtocol::Ssl
            && config.listener_keys(&listener.name).get("ssl.client.auth").is_none()
    });
    let Some(open) = open else { return Ok(None) };
    let problem = format!(
        "Bitnami's image would require client certificates on listener {}, and Kafka's default does not: set {CLIENT_AUTH} to required or none",
        open.name
    );
    if variables.keys().any(|name| is_script_variable(name)) {
        return Err(problem);
    }
    Ok(variables.keys().any(|name| name.starts_with("KAFKA_CFG_")).then_some(problem))
}

#[cfg(test)]
mod tests {
    use super::super::{FromEnvironment, key_of, tests::read_text};

    fn read(more: &str) -> Result<FromEnvironment, String> {
        read_text(&format!("KAFKA_CFG_ZOOKEEPER_CONNECT=zk KAFKA_CFG_LISTENERS=PLAINTEXT://:1,SSL://:2 {more}"))
    }

    #[test]
    fn client_authentication_is_translated() {
        let found = read("KAFKA_TLS_CLIENT_AUTH=required KAFKA_TLS_SASL_SSL_CLIENT_AUTH=none").unwrap();
        assert_eq!(found.properties["ssl.client.auth"], "required");
        assert_eq!(found.properties["listener.name.sasl_ssl.ssl.client.auth"], "none");
        for listener in ["SASL_SSL", "SASL"] {
            let key = key_of(&format!("KAFKA_CFG_LISTENER_NAME_{listener}_SSL_CLIENT_AUTH"));
            assert_eq!(key, Some(format!("listener.name.{}.ssl.client.auth", listener.to_lowercase())));
        }
    }

    #[test]
    fn a_lost_restriction_stops_the_node() {
        for (text, named) in [
            ("KAFKA_TLS_TYPE=PEM", "set KAFKA_TLS_CLIENT_AUTH"),
            ("KAFKA_TLS_CLIENT_AUTH=none KAFKA_CFG_SSL_CLIENT_AUTH=required", "a different value"),
            ("KAFKA_TLS_CLIENT_AUTH_FILE=/a", "KAFKA_TLS_CLIENT_AUTH_FILE"),
            ("KAFKA_ZOOKEEPER_PROTOCOL=SSL", "asks for SSL"),
            ("KAFKA_ZOOKEEPER_PROTOCOL=SASL", "asks for SASL"),
        ] {
            assert!(read(text).unwrap_err().contains(named), "{text}");
        }
    }

    #[test]
    fn variables_without_effect_are_named_without_their_values() {
        let found = read("KAFKA_TLS_CLIENT_AUTH=none KAFKA_CLIENT_USERS=app KAFKA_CLIENT_PASSWORDS=tiger").unwrap();
        assert!(found.warnings[1].starts_with("KAFKA_CLIENT_USERS"));
        assert!(!format!("{found:?}").contains("tiger"));
        assert!(read("").unwrap().warnings[0].contains("KAFKA_TLS_CLIENT_AUTH"));
    }
}
