//! The `httpServer` section of jmx_exporter's file: TLS and basic authentication.

use std::{num::NonZeroU32, sync::Arc};

use aws_lc_rs::{digest, pbkdf2};
use kedge_security::tls::KEY_ALIAS;

use super::yaml::Node;
use crate::{
    error::AgentError,
    http::{BasicAuthentication, PasswordHash, Protection, Tls},
    jvm::Jvm,
};

pub(super) fn read(server: &Node<'_>, jvm: Jvm<'_>) -> Result<Protection, AgentError> {
    refuse_other_keys(server, &["ssl", "authentication", "threads", "metrics", "maximumRequestSeconds"])?;
    let ssl = server.get("ssl");
    let authentication = server.get("authentication");
    Ok(Protection {
        tls: ssl.exists().then(|| read_tls(&ssl, jvm)).transpose()?,
        password: authentication.exists().then(|| read_user(&authentication, jvm).map(Arc::new)).transpose()?,
    })
}

/// A key that Kedge does not know may restrict who can connect.
fn refuse_other_keys(node: &Node<'_>, known: &[&str]) -> Result<(), AgentError> {
    match node.keys()?.into_iter().find(|key| !known.contains(key)) {
        Some(key) => Err(AgentError::UnsupportedProtection(node.get(key).path)),
        None => Ok(()),
    }
}

/// A value, or the environment variable that it names as `${NAME}`.
fn resolved(node: &Node<'_>, jvm: Jvm<'_>) -> Result<String, AgentError> {
    let text = node.required_text()?;
    let Some(name) = text.trim().strip_prefix("${").and_then(|rest| rest.strip_suffix('}')) else { return Ok(text) };
    let value = jvm.variable(name.trim()).map(|value| value.trim().to_owned());
    value
        .filter(|value| !value.is_empty())
        .ok_or_else(|| node.invalid("the environment variable that it names is not set"))
}

fn read_tls(ssl: &Node<'_>, jvm: Jvm<'_>) -> Result<Tls, AgentError> {
    refuse_other_keys(ssl, &["keyStore", "trustStore", "certificate", "mutualTLS", "protocols", "ciphers"])?;
    let setting = |store: &str, key: &str, property_suffix: &str| match ssl.get(store).get(key) {
        node if node.exists() => resolved(&node, jvm).map(Some),
        _ => Ok(jvm.property(&format!("javax.net.ssl.{store}{property_suffix}"))),
    };
    let mut keys = vec![
        ("ssl.keystore.location", setting("keyStore", "filename", "")?),
        ("ssl.keystore.password", setting("keyStore", "password", "Password")?),
        (KEY_ALIAS, ssl.get("certificate").get("alias").text()?),
        ("ssl.enabled.protocols", ssl.get("protocols").text()?),
        ("ssl.cipher.suites", ssl.get("ciphers").text()?),
    ];
    if ssl.get("mutualTLS").is_true()? {
        let truststore = setting("trustStore", "filename", "")?;
        let truststore = truststore.ok_or_else(|| ssl.get("trustStore").invalid("mutualTLS needs a truststore"))?;
        keys.push(("ssl.client.auth", Some("required".to_owned())));
        keys.push(("ssl.truststore.location", Some(truststore)));
        keys.push(("ssl.truststore.password", setting("trustStore", "password", "Password")?));
    }
    Ok(Tls::new(keys)?)
}

fn read_user(authentication: &Node<'_>, jvm: Jvm<'_>) -> Result<BasicAuthentication, AgentError> {
    refuse_other_keys(authentication, &["basic"])?;
    let basic = authentication.get("basic");
    let algorithm = basic.get("algorithm");
    // The numbers of iterations are the agent's defaults.
    let password = match algorithm.text()?.as_deref().unwrap_or("plaintext") {
        "SHA-1" => read_digest(&basic, &digest::SHA1_FOR_LEGACY_USE_ONLY)?,
        "SHA-256" => read_digest(&basic, &digest::SHA256)?,
        "SHA-512" => read_digest(&basic, &digest::SHA512)?,
        "PBKDF2WithHmacSHA1" => read_pbkdf2(&basic, pbkdf2::PBKDF2_HMAC_SHA1, "1300000")?,
        "PBKDF2WithHmacSHA256" => read_pbkdf2(&basic, pbkdf2::PBKDF2_HMAC_SHA256, "600000")?,
        "PBKDF2WithHmacSHA512" => read_pbkdf2(&basic, pbkdf2::PBKDF2_HMAC_SHA512, "210000")?,
        name if name.eq_ignore_ascii_case("plaintext") => {
            PasswordHash::of_plain_text(&resolved(&basic.get("password"), jvm)?)
        }
        _ => {
            return Err(
                algorithm.invalid("it must be plaintext, SHA-1, SHA-256, SHA-512 or PBKDF2WithHmacSHA1, 256 or 512")
            );
        }
    };
    Ok(BasicAuthentication::new(resolved(&basic.get("username"), jvm)?, password))
}

fn read_digest(basic: &Node<'_>, algorithm: &'static digest::Algorithm) -> Result<PasswordHash, AgentError> {
    // The agent prints a digest as a number, without its leading zeros.
    let hash = read_hash(basic, algorithm.output_len())?;
    Ok(PasswordHash::Digest { algorithm, salt: basic.get("salt").required_text()?, hash })
}

fn read_pbkdf2(
    basic: &Node<'_>,
    algorithm: pbkdf2::Algorithm,
    default_iterations: &str,
) -> Result<PasswordHash, AgentError> {
    let node = basic.get("iterations");
    let iterations = node.text()?.as_deref().unwrap_or(default_iterations).parse::<NonZeroU32>();
    let iterations = iterations.map_err(|_| node.invalid("it must be a positive number"))?;
    // A hash that was cut short would still accept the password, but also wrong ones. The agent's versions disagree on the unit.
    let hash = read_hash(basic, 1)?;
    let key_length = basic.get("keyLength").text()?.map_or(Ok(128), |length| length.parse());
    if key_length != Ok(hash.len()) && key_length != Ok(8 * hash.len()) {
        return Err(basic.get("passwordHash").invalid("its length differs from keyLength"));
    }
    Ok(PasswordHash::Pbkdf2 { algorithm, iterations, salt: basic.get("salt").required_text()?, hash })
}

/// The bytes of `passwordHash`, with zeros in front up to `bytes_min`.
fn read_hash(basic: &Node<'_>, bytes_min: usize) -> Result<Vec<u8>, AgentError> {
    let node = basic.get("passwordHash");
    let digits = node.required_text()?.trim().replace(':', "");
    hex::decode(format!("{digits:0>width$}", width = 2 * bytes_min)).map_err(|_| node.invalid("it must be hexadecimal"))
}
