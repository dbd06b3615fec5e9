//! What Kafka's keys and JAAS text say of who may authenticate, and as whom this node does.

use std::{collections::BTreeMap, time::Duration};

use super::{
    Mechanism, SaslError,
    client::ClientLogin,
    jaas::{self, LoginModule},
    jaas_file,
    kerberos::{self, KerberosLogin},
    oauth::TokenRules,
    scram::ScramLogin,
};
use crate::{ListenerKeys, Secret};

const JAAS: &str = "sasl.jaas.config";
const PLAIN_MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";
const SCRAM_MODULE: &str = "org.apache.kafka.common.security.scram.ScramLoginModule";
const BEARER_MODULE: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule";
/// Apache's class that checks tokens by keys of an identity provider, in both of its packages.
const BEARER_VALIDATOR: &str = "OAuthBearerValidatorCallbackHandler";
const KERBEROS: &str = "GSSAPI";

/// The sections of the JAAS file that `KAFKA_OPTS` names.
pub type JaasSections = BTreeMap<String, Vec<LoginModule>>;

/// Reads the file that `-Djava.security.auth.login.config=` names among a JVM's options; no section if none is named.
///
/// # Errors
/// A sentence that names the file and what is wrong, without a value.
pub fn jaas_sections(jvm_options: &str) -> Result<JaasSections, SaslError> {
    let Some(path) = jaas_file::path(jvm_options).map_err(SaslError::Config)? else { return Ok(BTreeMap::new()) };
    let bytes = std::fs::read(&path)
        .map_err(|problem| SaslError::Config(format!("JAAS file {path} cannot be read: {problem}")))?;
    let (text, _, _) = encoding_rs::UTF_8.decode(&bytes);
    if text.contains('\0') {
        return Err(SaslError::Config(format!(
            "JAAS file {path} is binary, or UTF-16 without a byte order mark; save it as UTF-8"
        )));
    }
    jaas::parse_file(&text, |name| jaas_file::system_property(jvm_options, name))
        .map_err(|problem| SaslError::Config(format!("JAAS file {path}, {problem}")))
}

/// The mechanisms that a listener offers.
///
/// # Errors
/// One of them is not there in this program.
pub fn enabled_mechanisms(keys: &ListenerKeys) -> Result<Vec<Mechanism>, SaslError> {
    let names = keys.get("sasl.enabled.mechanisms").unwrap_or(KERBEROS).split(',').map(str::trim);
    let mechanisms = names.filter(|name| !name.is_empty()).map(|name| mechanism("sasl.enabled.mechanisms", name));
    match mechanisms.collect::<Result<Vec<_>, _>>()? {
        none if none.is_empty() => {
            Err(SaslError::config("sasl.enabled.mechanisms is empty, so no client could authenticate"))
        }
        mechanisms => Ok(mechanisms),
    }
}

/// The mechanism that a key names; Kafka's default is Kerberos.
///
/// # Errors
/// It is not there in this program.
pub fn chosen_mechanism(keys: &ListenerKeys, key: &str) -> Result<Mechanism, SaslError> {
    mechanism(key, keys.get(key).unwrap_or(KERBEROS).trim())
}

/// The mechanism with which a node authenticates to other nodes. `must_be_enabled` is for a listener that all brokers configure alike.
///
/// # Errors
/// It is not supported, is not enabled, or needs a Java class.
pub fn login_mechanism(keys: &ListenerKeys, key: &str, must_be_enabled: bool) -> Result<Mechanism, SaslError> {
    let mechanism = chosen_mechanism(keys, key)?;
    if must_be_enabled && !enabled_mechanisms(keys)?.contains(&mechanism) {
        return Err(SaslError::Config(format!(
            "{key} is {mechanism}, which is not in the listener's sasl.enabled.mechanisms"
        )));
    }
    refuse_login_classes(keys, mechanism)?;
    Ok(mechanism)
}

fn mechanism(key: &str, name: &str) -> Result<Mechanism, SaslError> {
    match Mechanism::from_name(name) {
        Some(Mechanism::Gssapi) if cfg!(not(feature = "kerberos")) => {
            Err(SaslError::Config(format!("{key} is GSSAPI (the default): {}", kerberos::ABSENT)))
        }
        known => known.ok_or_else(|| {
            SaslError::Config(format!(
                "{key}: the SASL mechanism {name} is not supported; use one of {}",
                Mechanism::ALL.map(Mechanism::name).join(", ")
            ))
        }),
    }
}

/// The login modules of a listener for one mechanism: its own text, or else the file's sections.
///
/// # Errors
/// The text cannot be read.
pub fn server_modules(
    keys: &ListenerKeys,
    listener: &str,
    mechanism: Mechanism,
    sections: &JaasSections,
) -> Result<Vec<LoginModule>, SaslError> {
    if let Some(text) = keys.of_mechanism(mechanism.name(), JAAS) {
        let (listener, mechanism) = (listener.to_lowercase(), mechanism.name().to_lowercase());
        let module = jaas::parse_property(text.reveal());
        return module
            .map(|module| vec![module])
            .map_err(|problem| SaslError::Config(format!("listener.name.{listener}.{mechanism}.{JAAS}, {problem}")));
    }
    let own = format!("{}.KafkaServer", listener.to_lowercase());
    Ok(sections.get(&own).or_else(|| sections.get("KafkaServer")).cloned().unwrap_or_default())
}

/// The login modules of a client.
///
/// # Errors
/// The text cannot be read.
pub fn client_modules(keys: &ListenerKeys, sections: &JaasSections) -> Result<Vec<LoginModule>, SaslError> {
    match keys.secret(JAAS) {
        Some(text) => jaas::parse_property(text.reveal())
            .map(|module| vec![module])
            .map_err(|problem| SaslError::Config(format!("{JAAS}, {problem}"))),
        None => Ok(sections.get("KafkaClient").cloned().unwrap_or_default()),
    }
}

/// The module that lists the users of PLAIN.
pub fn plain_module(modules: &[LoginModule]) -> Option<&LoginModule> {
    modules.iter().find(|module| module.class == PLAIN_MODULE)
}

/// Where a client's credentials come from.
#[derive(Clone, Debug)]
pub enum LoginSource {
    /// It has it.
    Known(ClientLogin),
    /// An identity provider gives it a token, now and then a new one.
    Provider(TokenRequest),
}

/// What is asked of an identity provider: OAuth's client credentials.
#[derive(Clone, Debug)]
pub struct TokenRequest {
    /// `sasl.oauthbearer.token.endpoint.url`; `file:` names a token that somebody else renews.
    pub url: String,
    /// `clientId`.
    pub client_id: String,
    /// `clientSecret`.
    pub client_secret: Secret,
    /// `scope`.
    pub scope: Option<String>,
}

/// As whom a client authenticates. As in Kafka, the first name and password count if there are several modules.
///
/// # Errors
/// There is none; the sentence says what is missing.
pub fn login_source(
    mechanism: Mechanism,
    modules: &[LoginModule],
    keys: &ListenerKeys,
) -> Result<LoginSource, SaslError> {
    if mechanism == Mechanism::Gssapi {
        return Ok(LoginSource::Known(ClientLogin::Gssapi(KerberosLogin::read(modules, keys)?)));
    }
    let known = modules.iter().filter(|module| [PLAIN_MODULE, SCRAM_MODULE, BEARER_MODULE].contains(&&*module.class));
    let option = |name: &str| known.clone().find_map(|module| module.option(name));
    let wanted = |name: &str| {
        option(name).ok_or_else(|| {
            SaslError::Config(format!(
                "the login module for {mechanism} has no {name} option, which is required to authenticate"
            ))
        })
    };
    if mechanism == Mechanism::OauthBearer {
        const ENDPOINT: &str = "sasl.oauthbearer.token.endpoint.url";
        let url = keys
            .most_specific(mechanism.name(), ENDPOINT)
            .ok_or_else(|| SaslError::Config(format!("{ENDPOINT} is not set, so no token can be obtained")))?;
        let is_file = url.starts_with("file:");
        return Ok(LoginSource::Provider(TokenRequest {
            url: url.to_owned(),
            client_id: if is_file { String::new() } else { wanted("clientId")?.to_owned() },
            client_secret: Secret::new(if is_file { "" } else { wanted("clientSecret")? }),
            scope: option("scope").map(str::to_owned),
        }));
    }
    let (name, password) = (wanted("username")?.to_owned(), Secret::new(wanted("password")?));
    Ok(LoginSource::Known(match mechanism {
        Mechanism::Scram(hash) => {
            let by_token = option("tokenauth").is_some_and(|value| value.eq_ignore_ascii_case("true"));
            ClientLogin::Scram(ScramLogin { hash, name, password, by_token })
        }
        _ => ClientLogin::Plain { name, password },
    }))
}

/// Classes of the user's that would decide who comes in cannot run, and nobody must come in without them.
///
/// # Errors
/// One is named.
pub fn refuse_callbacks(keys: &ListenerKeys, mechanism: Mechanism) -> Result<(), SaslError> {
    refuse_classes(keys, mechanism, &["sasl.server.callback.handler.class", "sasl.oauthbearer.jwt.validator.class"])?;
    refuse_login_classes(keys, mechanism)
}

/// The part of [`refuse_callbacks`] that also applies to a listener to which the node only connects.
fn refuse_login_classes(keys: &ListenerKeys, mechanism: Mechanism) -> Result<(), SaslError> {
    // Malformed text is reported by `server_modules`.
    if let Some(Ok(module)) = keys.of_mechanism(mechanism.name(), JAAS).map(|text| jaas::parse_property(text.reveal()))
        && ![PLAIN_MODULE, SCRAM_MODULE, BEARER_MODULE].contains(&&*module.class)
        && !module.class.ends_with(".Krb5LoginModule")
    {
        return Err(SaslError::Config(format!(
            "{JAAS} for {mechanism} names a custom login module, and Kedge cannot load Java classes"
        )));
    }
    refuse_classes(keys, mechanism, &["sasl.login.class", "sasl.login.callback.handler.class"])
}

fn refuse_classes(keys: &ListenerKeys, mechanism: Mechanism, class_keys: &[&str]) -> Result<(), SaslError> {
    for key in class_keys.iter().filter(|key| mechanism == Mechanism::OauthBearer || !key.contains("oauthbearer")) {
        let class = keys.most_specific(mechanism.name(), key);
        let is_known = |class: &str| {
            class.strip_prefix("org.apache.kafka.common.security.").is_some_and(|name| is_built_in(mechanism, name))
        };
        if let Some(class) = class.filter(|class| !is_known(class)) {
            return Err(SaslError::Config(format!(
                "{key} names {class}, and Kedge cannot load Java classes, so the class would not apply to {mechanism}"
            )));
        }
    }
    Ok(())
}

/// Whether a class in Kafka's security package does what this program does for the mechanism anyway.
fn is_built_in(mechanism: Mechanism, class: &str) -> bool {
    match class {
        "authenticator.DefaultLogin" | "authenticator.AbstractLogin$DefaultLoginCallbackHandler" => true,
        "plain.internals.PlainServerCallbackHandler" => mechanism == Mechanism::Plain,
        "scram.internals.ScramServerCallbackHandler" => matches!(mechanism, Mechanism::Scram(_)),
        "kerberos.KerberosLogin" | "authenticator.SaslServerCallbackHandler" => mechanism == Mechanism::Gssapi,
        "oauthbearer.OAuthBearerLoginCallbackHandler"
        | "oauthbearer.OAuthBearerValidatorCallbackHandler"
        | "oauthbearer.secured.OAuthBearerLoginCallbackHandler"
        | "oauthbearer.secured.OAuthBearerValidatorCallbackHandler"
        | "oauthbearer.internals.OAuthBearerRefreshingLogin"
        | "oauthbearer.internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler"
        | "oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"
        | "oauthbearer.BrokerJwtValidator"
        | "oauthbearer.DefaultJwtValidator" => mechanism == Mechanism::OauthBearer,
        _ => false,
    }
}

/// How long a session by a mechanism may last, if `connections.max.reauth.ms` ends it.
///
/// # Errors
/// The key has no number.
pub fn session_max(keys: &ListenerKeys, mechanism: Mechanism) -> Result<Option<Duration>, SaslError> {
    const KEY: &str = "connections.max.reauth.ms";
    let text = keys.most_specific(mechanism.name(), KEY).unwrap_or("0");
    let max_ms: i64 = text.trim().parse().map_err(|_| SaslError::Config(format!("{KEY}: {text} is not an integer")))?;
    Ok(u64::try_from(max_ms).ok().filter(|max_ms| *max_ms > 0).map(Duration::from_millis))
}

/// Where the keys of the identity provider are, what its tokens must say, and how often the keys are fetched.
///
/// # Errors
/// There are none: Apache Kafka believes unsigned tokens then.
pub fn token_rules(keys: &ListenerKeys) -> Result<(String, TokenRules, Duration), SaslError> {
    let key = |name: &str| {
        let value = keys.most_specific(Mechanism::OauthBearer.name(), &format!("sasl.oauthbearer.{name}"));
        value.map(str::trim).filter(|value| !value.is_empty())
    };
    let url = key("jwks.endpoint.url").ok_or_else(|| {
        SaslError::Config(format!(
            "OAUTHBEARER needs sasl.oauthbearer.jwks.endpoint.url (on Apache Kafka, also {BEARER_VALIDATOR}); \
             without the identity provider's keys, anyone could forge a token"
        ))
    })?;
    let number = |name: &str, default: u32| match key(name) {
        None => Ok(default),
        Some(text) => text.parse().map_err(|_| {
            SaslError::Config(format!("sasl.oauthbearer.{name}: {text} is not an integer from 0 to 4294967295"))
        }),
    };
    let rules = TokenRules {
        issuer: key("expected.issuer").map(str::to_owned),
        audience: key("expected.audience")
            .unwrap_or_default()
            .split(',')
            .map(str::trim)
            .filter(|name| !name.is_empty())
            .map(str::to_owned)
            .collect(),
        subject_claim: key("sub.claim.name").unwrap_or("sub").to_owned(),
        clock_skew_seconds: number("clock.skew.seconds", 30)?.into(),
    };
    let refresh_ms = number("jwks.endpoint.refresh.ms", 3_600_000)?;
    Ok((url.to_owned(), rules, Duration::from_millis(refresh_ms.into())))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(properties: &[(&str, &str)]) -> ListenerKeys {
        let values = properties.iter().map(|(key, value)| ((*key).to_owned(), Secret::new(*value)));
        ListenerKeys::of_listener("CLIENTS", std::sync::Arc::new(values.collect()))
    }

    #[test]
    fn what_would_let_anybody_in_or_nobody_is_refused() {
        let none = keys(&[]);
        let callback = [("listener.name.clients.plain.sasl.server.callback.handler.class", "com.acme.Users")];
        let odd = keys(&[("sasl.enabled.mechanisms", "PLAIN, DIGEST-MD5"), ("connections.max.reauth.ms", "1h")]);
        let broken = keys(&[("listener.name.clients.plain.sasl.jaas.config", "Module required password=\"tiger\"")]);
        let provider = keys(&[("sasl.oauthbearer.token.endpoint.url", "https://idp/token")]);
        let refusals = [
            enabled_mechanisms(&odd).unwrap_err(),
            enabled_mechanisms(&keys(&[("sasl.enabled.mechanisms", " ")])).unwrap_err(),
            refuse_callbacks(&keys(&callback), Mechanism::Plain).unwrap_err(),
            token_rules(&none).unwrap_err(),
            session_max(&odd, Mechanism::Plain).unwrap_err(),
            server_modules(&broken, "CLIENTS", Mechanism::Plain, &BTreeMap::new()).unwrap_err(),
            login_source(Mechanism::Plain, &[], &none).unwrap_err(),
            login_source(Mechanism::OauthBearer, &[], &none).unwrap_err(),
            login_source(Mechanism::OauthBearer, &[], &provider).unwrap_err(),
        ];
        assert!(refusals.iter().all(|error| matches!(error, SaslError::Config(_))));
        let told = refusals.map(|error| error.to_string()).join("\n");
        assert!(!told.contains("tiger"), "{told}");
        insta::assert_snapshot!(told);
    }

    #[test]
    fn kerberos_is_the_default_and_a_build_without_it_says_so() {
        let expected = match cfg!(feature = "kerberos") {
            true => Ok(vec![Mechanism::Gssapi]),
            false => {
                Err(SaslError::Config(format!("sasl.enabled.mechanisms is GSSAPI (the default): {}", kerberos::ABSENT)))
            }
        };
        assert_eq!(enabled_mechanisms(&keys(&[])), expected);
        assert_eq!(chosen_mechanism(&keys(&[]), "sasl.mechanism").is_ok(), expected.is_ok());
    }

    #[test]
    fn a_jaas_file_is_read_as_editors_save_it() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let read = |bytes: &[u8]| {
            std::fs::write(&file, bytes).unwrap();
            jaas_sections(&format!("-Djava.security.auth.login.config={}", file.path().display()))
        };
        let text = "Client {\n  Module required name=a;\n};\n";
        let clean = Ok(read(text.as_bytes()).unwrap());
        assert_eq!(read(format!("\u{feff}{}", text.replace('\n', "\r\n")).as_bytes()), clean);
        assert_eq!(read(&[b"// f\xfcr ZooKeeper\n", text.as_bytes()].concat()), clean);
        let wide: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(read(&[b"\xff\xfe", wide.as_slice()].concat()), clean);
        assert!(read(&wide).unwrap_err().to_string().contains("UTF-16 without a byte order mark"));
    }

    #[test]
    fn a_listeners_own_text_beats_the_file_and_the_first_name_counts() {
        let file = format!(
            "KafkaServer {{ {PLAIN_MODULE} required username=\"a\" password=\"1\" user_a=\"1\"; {SCRAM_MODULE} required username=\"b\" \
             password=\"2\"; }}; clients.KafkaServer {{ {SCRAM_MODULE} required username=\"c\" password=\"3\" tokenauth=true; }};"
        );
        let sections = jaas::parse_file(&file, |_| None).unwrap();
        let own = format!("{PLAIN_MODULE} required username=\"d\" password=\"4\";");
        let keys =
            keys(&[("listener.name.clients.plain.sasl.jaas.config", &own), ("sasl.jaas.config", "not a server's")]);
        let name = |listener: &str, mechanism| {
            let modules = server_modules(&keys, listener, mechanism, &sections).unwrap();
            match login_source(mechanism, &modules, &keys).unwrap() {
                LoginSource::Known(ClientLogin::Plain { name, .. }) => name,
                LoginSource::Known(ClientLogin::Scram(login)) => format!("{} {}", login.name, login.by_token),
                other => panic!("{other:?}"),
            }
        };
        let scram = Mechanism::Scram(crate::sasl::ScramHash::Sha256);
        assert_eq!(
            [name("CLIENTS", Mechanism::Plain), name("CLIENTS", scram), name("OTHER", scram)],
            ["d", "c true", "a false"]
        );
    }

    #[test]
    fn oauth_keys_with_the_mechanism_prefix_take_precedence() {
        let mut values = Vec::new();
        for (name, value) in [
            ("jwks.endpoint.url", "file:/keys"),
            ("jwks.endpoint.refresh.ms", "7"),
            ("token.endpoint.url", "file:/token"),
            ("expected.issuer", "ours"),
            ("expected.audience", "kafka"),
            ("sub.claim.name", "client"),
            ("clock.skew.seconds", "5"),
        ] {
            values.push((format!("sasl.oauthbearer.{name}"), Secret::new("1")));
            values.push((format!("listener.name.clients.sasl.oauthbearer.{name}"), Secret::new("2")));
            values.push((format!("listener.name.clients.oauthbearer.sasl.oauthbearer.{name}"), Secret::new(value)));
        }
        let keys = keys(&[]).changed(values);
        let rules = TokenRules {
            issuer: Some("ours".to_owned()),
            audience: vec!["kafka".to_owned()],
            subject_claim: "client".to_owned(),
            clock_skew_seconds: 5,
        };
        assert_eq!(token_rules(&keys), Ok(("file:/keys".to_owned(), rules, Duration::from_millis(7))));
        let source = login_source(Mechanism::OauthBearer, &[], &keys).unwrap();
        assert!(matches!(source, LoginSource::Provider(request) if request.url == "file:/token"));
    }

    #[test]
    fn kafkas_default_callback_handler_may_be_named() {
        let class = "org.apache.kafka.common.security.plain.internals.PlainServerCallbackHandler";
        let keys = keys(&[("sasl.server.callback.handler.class", class)]);
        assert_eq!(refuse_callbacks(&keys, Mechanism::Plain), Ok(()));
        assert!(refuse_callbacks(&keys, Mechanism::OauthBearer).is_err());
    }

    #[test]
    fn custom_classes_are_refused_wherever_they_are_named() {
        let package = "org.apache.kafka.common.security.oauthbearer";
        for (key, built_in, custom) in [
            ("sasl.server.callback.handler.class", BEARER_VALIDATOR, "AcmeValidator"),
            ("sasl.oauthbearer.jwt.validator.class", "DefaultJwtValidator", "AcmeValidator"),
            (
                "listener.name.clients.oauthbearer.sasl.jaas.config",
                "OAuthBearerLoginModule required;",
                "Acme required;",
            ),
        ] {
            let check =
                |class| refuse_callbacks(&keys(&[(key, &format!("{package}.{class}"))]), Mechanism::OauthBearer);
            assert_eq!(check(built_in), Ok(()));
            assert!(check(custom).is_err(), "{key}");
        }
    }
}
