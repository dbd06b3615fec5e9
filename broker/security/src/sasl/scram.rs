//! SCRAM (RFC 5802), as Kafka has it: no channel binding, no SASLprep, extensions, of which `tokenauth` says that a delegation token is
//! the password.

use std::{collections::BTreeMap, fmt::Debug, num::NonZeroU32, sync::Arc};

use aws_lc_rs::{constant_time, digest, hmac, pbkdf2};
use base64::{Engine, engine::general_purpose::STANDARD as BASE64};

use super::{Denied, Login, SaslError, plain::OTHER_AUTHORIZATION_ID, shown};
use crate::Secret;

/// Below this a stored credential is not believed, and a server's wish not followed.
pub const ITERATIONS_MIN: u32 = 4096;
/// What a server may ask a client for: more would keep it busy.
const ITERATIONS_MAX: u32 = 1_000_000;
/// Attributes of one message: no client sends more than a few.
const ATTRIBUTES_MAX: usize = 16;
/// The server keeps the first message, its nonce three times, before the client has proven anything.
const FIRST_MESSAGE_BYTES_MAX: usize = 4096;
/// The extension of whoever authenticates with a delegation token.
const TOKEN_AUTH: &str = "tokenauth";

/// The hash of a SCRAM mechanism, with its code in Kafka's records and requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(i8)]
pub enum ScramHash {
    /// SCRAM-SHA-256.
    Sha256 = 1,
    /// SCRAM-SHA-512.
    Sha512 = 2,
}

impl ScramHash {
    /// The hash of a code.
    pub fn from_code(code: i8) -> Option<ScramHash> {
        [ScramHash::Sha256, ScramHash::Sha512].into_iter().find(|hash| *hash as i8 == code)
    }

    /// Its mechanism's name.
    pub fn mechanism(self) -> &'static str {
        match self {
            ScramHash::Sha256 => "SCRAM-SHA-256",
            ScramHash::Sha512 => "SCRAM-SHA-512",
        }
    }

    fn digest(self, bytes: &[u8]) -> Vec<u8> {
        let algorithm = match self {
            ScramHash::Sha256 => &digest::SHA256,
            ScramHash::Sha512 => &digest::SHA512,
        };
        digest::digest(algorithm, bytes).as_ref().to_vec()
    }

    fn hmac(self, key: &[u8], bytes: &[u8]) -> Vec<u8> {
        let algorithm = match self {
            ScramHash::Sha256 => hmac::HMAC_SHA256,
            ScramHash::Sha512 => hmac::HMAC_SHA512,
        };
        hmac::sign(&hmac::Key::new(algorithm, key), bytes).as_ref().to_vec()
    }

    /// A password after `iterations` rounds: milliseconds of work.
    pub fn salted_password(self, password: &str, salt: &[u8], iterations: NonZeroU32) -> Vec<u8> {
        let (algorithm, size_bytes) = match self {
            ScramHash::Sha256 => (pbkdf2::PBKDF2_HMAC_SHA256, 32),
            ScramHash::Sha512 => (pbkdf2::PBKDF2_HMAC_SHA512, 64),
        };
        let mut salted = vec![0; size_bytes];
        pbkdf2::derive(algorithm, iterations, salt, password.as_bytes(), &mut salted);
        salted
    }
}

/// What a server keeps of a password: enough to check it, too little to authenticate with.
#[derive(Clone, PartialEq, Eq)]
pub struct ScramCredential {
    /// The salt.
    pub salt: Vec<u8>,
    /// Proves the client.
    pub stored_key: Vec<u8>,
    /// Proves the server.
    pub server_key: Vec<u8>,
    /// Rounds of the hash.
    pub iterations: u32,
}

impl Debug for ScramCredential {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ScramCredential").field("iterations", &self.iterations).finish_non_exhaustive()
    }
}

impl ScramCredential {
    /// The credential of a password: milliseconds of work.
    pub fn of_password(hash: ScramHash, password: &str, salt: Vec<u8>, iterations: NonZeroU32) -> ScramCredential {
        let salted = hash.salted_password(password, &salt, iterations);
        ScramCredential::of_salted_password(hash, &salted, salt, iterations.get())
    }

    /// The credential of a password that the client has salted.
    pub fn of_salted_password(hash: ScramHash, salted: &[u8], salt: Vec<u8>, iterations: u32) -> ScramCredential {
        let stored_key = hash.digest(&hash.hmac(salted, b"Client Key"));
        ScramCredential { salt, stored_key, server_key: hash.hmac(salted, b"Server Key"), iterations }
    }
}

/// A delegation token, as whoever checks it needs it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenCredential {
    /// The principal whose permissions it gives.
    pub owner: String,
    /// When it expires, ms since 1970.
    pub expires_at_ms: i64,
    /// Its password, which is the HMAC of its id in base64.
    pub credential: ScramCredential,
}

/// Who may authenticate with SCRAM.
pub trait ScramUsers: Debug + Send + Sync {
    /// Whether they are known yet. Until then nobody is told that a password is wrong.
    fn are_known(&self) -> bool {
        true
    }
    /// The credential of a user.
    fn user(&self, hash: ScramHash, name: &str) -> Option<ScramCredential>;
    /// A delegation token by its id. Its credential may have to be derived: milliseconds of work.
    fn token(&self, hash: ScramHash, token_id: &str) -> Option<TokenCredential>;
}

/// Nobody. A listener that has no other users refuses all.
#[derive(Debug)]
pub struct NoUsers;

impl ScramUsers for NoUsers {
    fn user(&self, _hash: ScramHash, _name: &str) -> Option<ScramCredential> {
        None
    }

    fn token(&self, _hash: ScramHash, _token_id: &str) -> Option<TokenCredential> {
        None
    }
}

/// The attributes of a message, `a=b,c=d`, in their order. Each has a name of letters.
fn attributes(message: &str) -> Option<Vec<(&str, &str)>> {
    let is_named = |name: &str| !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphabetic());
    let attributes = message
        .splitn(ATTRIBUTES_MAX + 1, ',')
        .map(|text| text.split_once('=').filter(|(name, value)| is_named(name) && !value.contains(['\0', ','])));
    attributes.collect()
}

/// `,` and `=` of a user name are `=2C` and `=3D`.
fn decoded_name(name: &str) -> Option<String> {
    let decoded = name.replace("=2C", ",");
    // What is left of `=` must be `=3D`.
    (name.matches('=').count() == name.matches("=2C").count() + name.matches("=3D").count())
        .then(|| decoded.replace("=3D", "="))
}

fn encoded_name(name: &str) -> String {
    name.replace('=', "=3D").replace(',', "=2C")
}

/// What the server remembers between the two messages.
#[derive(Debug)]
pub(super) struct ServerFirst {
    hash: ScramHash,
    login: Login,
    credential: ScramCredential,
    nonce: String,
    client_nonce_bytes: usize,
    channel_binding: String,
    signed_so_far: String,
}

/// Answers the client's first message.
pub(super) fn server_first(
    hash: ScramHash,
    users: &Arc<dyn ScramUsers>,
    message: &[u8],
    server_nonce: &str,
    now_ms: i64,
) -> Result<(ServerFirst, Vec<u8>), Denied> {
    if message.len() > FIRST_MESSAGE_BYTES_MAX {
        return Err(Denied::hushed(format!(
            "the client's first SCRAM message is longer than {FIRST_MESSAGE_BYTES_MAX} bytes"
        )));
    }
    let broken = || Denied::hushed("the client's first SCRAM message is malformed");
    let message = str::from_utf8(message).map_err(|_| broken())?;
    let (header, bare) = split_header(message).ok_or_else(broken)?;
    let attributes = attributes(bare).ok_or_else(broken)?;
    let [("n", name), ("r", client_nonce), extensions @ ..] = &attributes[..] else { return Err(broken()) };
    let name = decoded_name(name).filter(|name| !name.is_empty()).ok_or_else(broken)?;
    if client_nonce.is_empty() {
        return Err(broken());
    }
    let is_token = extensions.iter().any(|(key, value)| *key == TOKEN_AUTH && value.eq_ignore_ascii_case("true"));
    let mechanism = hash.mechanism();
    let (credential, login) = if is_token {
        let unknown = || Denied::hushed(format!("there is no delegation token {}", shown(&name)));
        let token = users.token(hash, &name).ok_or_else(unknown)?;
        if token.expires_at_ms <= now_ms {
            return Err(Denied::hushed(format!("delegation token {} has expired", shown(&name))));
        }
        (token.credential, Login { name: token.owner, by_token: true, expires_at_ms: Some(token.expires_at_ms) })
    } else {
        let unknown = || Denied::hushed(format!("there is no {mechanism} credential for user {}", shown(&name)));
        let credential = users.user(hash, &name).ok_or_else(unknown)?;
        (credential, Login { name: name.clone(), by_token: false, expires_at_ms: None })
    };
    let authorization_id = header.trim_start_matches("n,").trim_end_matches(',').strip_prefix("a=");
    if authorization_id.is_some_and(|id| decoded_name(id).as_ref() != Some(&name)) {
        return Err(Denied::told(OTHER_AUTHORIZATION_ID));
    }
    if credential.iterations < ITERATIONS_MIN {
        return Err(Denied::hushed(format!("the credential of {} has too few iterations", shown(&name))));
    }
    let nonce = format!("{client_nonce}{server_nonce}");
    let answer = format!("r={nonce},s={},i={}", BASE64.encode(&credential.salt), credential.iterations);
    let signed_so_far = format!("{bare},{answer}");
    let channel_binding = BASE64.encode(header);
    let first = ServerFirst {
        hash,
        login,
        credential,
        nonce,
        client_nonce_bytes: client_nonce.len(),
        channel_binding,
        signed_so_far,
    };
    Ok((first, answer.into_bytes()))
}

/// The part `n,,` or `n,a=name,` of the first message, and the rest.
fn split_header(message: &str) -> Option<(&str, &str)> {
    let after_flag = message.strip_prefix("n,")?;
    let end = "n,".len() + after_flag.find(',')? + 1;
    let (header, bare) = message.split_at(end);
    (header == "n,," || header.starts_with("n,a=")).then_some((header, bare))
}

impl ServerFirst {
    /// Checks the client's proof, and answers with the server's.
    pub(super) fn finish(self, message: &[u8]) -> Result<(Login, Vec<u8>), Denied> {
        let broken = || Denied::hushed("the client's final SCRAM message is malformed");
        let message = str::from_utf8(message).map_err(|_| broken())?;
        let (without_proof, proof) = message.rsplit_once(",p=").ok_or_else(broken)?;
        let attributes = attributes(without_proof).ok_or_else(broken)?;
        let [("c", channel_binding), ("r", nonce), ..] = &attributes[..] else { return Err(broken()) };
        if *channel_binding != self.channel_binding {
            return Err(Denied::hushed(
                "the channel binding of the client's final SCRAM message does not match its first message",
            ));
        }
        // CVE-2024-56128: it was enough for it to end with the server's part. librdkafka before 2.6.1 says its own part twice.
        let before = nonce.strip_suffix(&self.nonce);
        if before != Some("") && before != Some(&self.nonce[..self.client_nonce_bytes]) {
            return Err(Denied::hushed("the client's final SCRAM message has the wrong nonce"));
        }
        let signed = format!("{},{without_proof}", self.signed_so_far);
        let signature = self.hash.hmac(&self.credential.stored_key, signed.as_bytes());
        let proof = BASE64.decode(proof).map_err(|_| broken())?;
        let client_key = exclusive_or(&signature, &proof).ok_or_else(broken)?;
        let is_proven =
            constant_time::verify_slices_are_equal(&self.hash.digest(&client_key), &self.credential.stored_key);
        if is_proven.is_err() {
            return Err(Denied::hushed(format!("the password of {} is wrong", shown(&self.login.name))));
        }
        let own = self.hash.hmac(&self.credential.server_key, signed.as_bytes());
        Ok((self.login, format!("v={}", BASE64.encode(own)).into_bytes()))
    }
}

fn exclusive_or(a: &[u8], b: &[u8]) -> Option<Vec<u8>> {
    (a.len() == b.len()).then(|| a.iter().zip(b).map(|(a, b)| a ^ b).collect())
}

/// What a client authenticates with.
#[derive(Clone, Debug)]
pub struct ScramLogin {
    /// The hash.
    pub hash: ScramHash,
    /// A user's name, or a token's id.
    pub name: String,
    /// Its password, or the token's HMAC.
    pub password: Secret,
    /// It is a delegation token.
    pub by_token: bool,
}

/// The client's first message without its header.
pub(super) fn client_first(login: &ScramLogin, nonce: &str) -> String {
    let extensions = if login.by_token { ",tokenauth=true" } else { "" };
    format!("n={},r={nonce}{extensions}", encoded_name(&login.name))
}

/// Answers the server's challenge: the client's final message, and the proof that the server owes. Milliseconds of work.
pub(super) fn client_final(
    login: &ScramLogin,
    first: &str,
    nonce: &str,
    challenge: &[u8],
) -> Result<(Vec<u8>, Vec<u8>), SaslError> {
    let broken = || SaslError::authentication("the server's first SCRAM message is malformed");
    let challenge = str::from_utf8(challenge).map_err(|_| broken())?;
    let named: BTreeMap<_, _> = attributes(challenge).ok_or_else(broken)?.into_iter().collect();
    let (Some(both), Some(salt), Some(iterations)) = (named.get("r"), named.get("s"), named.get("i")) else {
        return Err(broken());
    };
    if !both.starts_with(nonce) || both.len() == nonce.len() {
        return Err(SaslError::authentication("the server's nonce does not extend the client's nonce"));
    }
    let salt = BASE64.decode(salt).map_err(|_| broken())?;
    let iterations: u32 = iterations.parse().map_err(|_| broken())?;
    let rounds = NonZeroU32::new(iterations).filter(|_| (ITERATIONS_MIN..=ITERATIONS_MAX).contains(&iterations));
    let rounds = rounds.ok_or_else(|| {
        SaslError::Authentication(format!(
            "the server requests {iterations} iterations; {ITERATIONS_MIN} to {ITERATIONS_MAX} are allowed"
        ))
    })?;
    let salted = login.hash.salted_password(login.password.reveal(), &salt, rounds);
    let credential = ScramCredential::of_salted_password(login.hash, &salted, salt, iterations);
    let without_proof = format!("c={},r={both}", BASE64.encode("n,,"));
    let signed = format!("{first},{challenge},{without_proof}");
    let signature = login.hash.hmac(&credential.stored_key, signed.as_bytes());
    let proof = exclusive_or(&signature, &login.hash.hmac(&salted, b"Client Key")).expect("two of one hash");
    let owed = login.hash.hmac(&credential.server_key, signed.as_bytes());
    Ok((format!("{without_proof},p={}", BASE64.encode(proof)).into_bytes(), owed))
}

/// Whether the server has proven that it knows the password, too.
pub(super) fn is_proven(message: &[u8], owed: &[u8]) -> bool {
    let proof = message.strip_prefix(b"v=").and_then(|proof| BASE64.decode(proof).ok());
    proof.is_some_and(|proof| constant_time::verify_slices_are_equal(&proof, owed).is_ok())
}

#[cfg(test)]
mod tests;
