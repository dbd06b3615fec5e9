//! `--add-scram`: users that can authenticate before anybody could add them. The texts are those of Kafka's `ScramParser`; no error repeats a
//! password.

use std::{collections::BTreeMap, num::NonZeroU32};

use base64::{Engine, engine::general_purpose::STANDARD as BASE64};
use kedge_controller::scram_users::ITERATIONS;
use kedge_net::random::random_bytes;
use kedge_protocol::metadata_records::UserScramCredentialRecord;
use kedge_security::sasl::{ScramCredential, ScramHash};
use kedge_tools::ToolError;

/// Reads `SCRAM-SHA-256=[name=admin,password=x]`. Instead of a password `saltedpassword` and `salt` may be there, in base64.
pub(super) fn user(argument: &str) -> Result<UserScramCredentialRecord, ToolError> {
    let Some((mechanism, config)) = argument.trim().split_once('=') else {
        return Err(ToolError::new("Failed to find equals sign in SCRAM argument"));
    };
    let hash = [ScramHash::Sha256, ScramHash::Sha512].into_iter().find(|hash| hash.mechanism() == mechanism);
    let hash = hash.ok_or_else(|| ToolError(format!("The add-scram mechanism {mechanism} is not supported.")))?;
    let config =
        config.strip_prefix('[').ok_or("Expected configuration string to start with [").map_err(ToolError::new)?;
    let config =
        config.strip_suffix(']').ok_or("Expected configuration string to end with ]").map_err(ToolError::new)?;
    let mut parts = BTreeMap::new();
    for part in config.split(',') {
        let Some((key, value)) = part.split_once('=') else {
            return Err(ToolError::new("No equals sign found in SCRAM component; a password cannot contain a comma"));
        };
        let quoted = value.strip_prefix('"').and_then(|value| value.strip_suffix('"'));
        parts.insert(key, quoted.unwrap_or(value));
    }
    let name = parts.remove("name").ok_or_else(|| ToolError::new("You must supply 'name' to add-scram"))?;
    let mut bytes = |key: &str| {
        let decode = |text| BASE64.decode(text).map_err(|_| ToolError(format!("Failed to decode given {key}")));
        parts.remove(key).map(decode).transpose()
    };
    let (salt, salted) = (bytes("salt")?, bytes("saltedpassword")?);
    let iterations = match parts.remove("iterations") {
        Some(text) => text.parse().map_err(|_| ToolError(format!("Failed to parse iterations count: {text}")))?,
        None => *ITERATIONS.start(),
    };
    let password = parts.remove("password");
    if !parts.is_empty() {
        let unknown: Vec<&str> = parts.into_keys().collect();
        return Err(ToolError(format!("Unknown SCRAM configurations: {}", unknown.join(", "))));
    }
    if !ITERATIONS.contains(&iterations) {
        let (sign, bound) =
            if iterations < *ITERATIONS.start() { (">=", ITERATIONS.start()) } else { ("<=", ITERATIONS.end()) };
        let text = format!("The 'iterations' value must be {sign} {bound} for add-scram using {mechanism}");
        return Err(ToolError(text));
    }
    let rounds = NonZeroU32::new(iterations.unsigned_abs()).expect("there is a lower bound");
    let credential = match (password, salted, salt) {
        (Some(password), _, salt) => {
            let salt = salt.unwrap_or_else(|| random_bytes::<20>().to_vec());
            ScramCredential::of_password(hash, password, salt, rounds)
        }
        (None, Some(salted), Some(salt)) => ScramCredential::of_salted_password(hash, &salted, salt, rounds.get()),
        (None, Some(_), None) => {
            return Err(ToolError::new("You must supply 'salt' with 'saltedpassword' to add-scram"));
        }
        (None, None, _) => {
            return Err(ToolError::new("You must supply one of 'password' or 'saltedpassword' to add-scram"));
        }
    };
    Ok(UserScramCredentialRecord {
        name: name.to_owned(),
        mechanism: hash as i8,
        salt: credential.salt.into(),
        stored_key: credential.stored_key.into(),
        server_key: credential.server_key.into(),
        iterations,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_has_a_password_or_a_salted_password() {
        let salt = BASE64.encode([7; 20]);
        let by_password =
            user(&format!("SCRAM-SHA-256=[name=admin,password=\"x\",salt={salt},iterations=8192]")).unwrap();
        let salted = ScramHash::Sha256.salted_password("x", &[7; 20], NonZeroU32::new(8192).unwrap());
        let salted = BASE64.encode(salted);
        let by_salted =
            user(&format!("SCRAM-SHA-256=[saltedpassword={salted},name=admin,salt={salt},iterations=8192]")).unwrap();
        assert_eq!(by_password, by_salted);
        assert_eq!((by_password.name.as_str(), by_password.mechanism, by_password.iterations), ("admin", 1, 8192));
    }

    #[test]
    fn what_is_wrong_is_named_without_the_password() {
        let problems = [
            "tiger",
            "MD5=[name=a,password=tiger]",
            "SCRAM-SHA-256=name=a,password=tiger",
            "SCRAM-SHA-256=[name=a,password=tiger",
            "SCRAM-SHA-256=[password=tiger]",
            "SCRAM-SHA-256=[name=a]",
            "SCRAM-SHA-256=[name=a,saltedpassword=tiger]",
            "SCRAM-SHA-256=[name=a,saltedpassword=dGlnZXI=]",
            "SCRAM-SHA-256=[name=a,password=ti,ger]",
            "SCRAM-SHA-256=[name=a,password=tiger,rounds=3]",
            "SCRAM-SHA-512=[name=a,password=tiger,iterations=100]",
            "SCRAM-SHA-512=[name=a,password=tiger,iterations=100000]",
        ]
        .map(|line| user(line).unwrap_err().to_string());
        assert!(problems.iter().all(|problem| !problem.contains("tiger") && !problem.contains("ger")), "{problems:?}");
        insta::assert_snapshot!(problems.join("\n"));
    }
}
