//! HTTP basic authentication, with the password hashes that jmx_exporter supports.

use std::{num::NonZeroU32, sync::OnceLock};

use aws_lc_rs::{
    constant_time::verify_slices_are_equal,
    digest::{self, Digest, SHA256},
    pbkdf2,
};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use parking_lot::Mutex;

/// How a password is stored.
pub(crate) enum PasswordHash {
    /// The digest of `salt:password`.
    Digest {
        algorithm: &'static digest::Algorithm,
        salt: String,
        hash: Vec<u8>,
    },
    Pbkdf2 {
        algorithm: pbkdf2::Algorithm,
        iterations: NonZeroU32,
        salt: String,
        hash: Vec<u8>,
    },
}

impl PasswordHash {
    pub(crate) fn of_plain_text(password: &str) -> PasswordHash {
        let hash = salted_digest(&SHA256, "", password.as_bytes()).as_ref().to_vec();
        PasswordHash::Digest { algorithm: &SHA256, salt: String::new(), hash }
    }

    fn matches(&self, password: &[u8]) -> bool {
        match self {
            PasswordHash::Digest { algorithm, salt, hash } => are_equal(salted_digest(algorithm, salt, password), hash),
            PasswordHash::Pbkdf2 { algorithm, iterations, salt, hash } => {
                pbkdf2::verify(*algorithm, *iterations, salt.as_bytes(), password, hash).is_ok()
            }
        }
    }
}

fn salted_digest(algorithm: &'static digest::Algorithm, salt: &str, password: &[u8]) -> Digest {
    digest::digest(algorithm, &[salt.as_bytes(), b":", password].concat())
}

fn are_equal(one: impl AsRef<[u8]>, other: impl AsRef<[u8]>) -> bool {
    verify_slices_are_equal(one.as_ref(), other.as_ref()).is_ok()
}

/// The one user of an endpoint.
pub(crate) struct BasicAuthentication {
    user: String,
    /// PBKDF2 can take a second. The lock keeps wrong passwords from occupying more than one core.
    password: Mutex<PasswordHash>,
    /// The digest of the correct credentials, once a client has sent them. From then on, no check needs PBKDF2.
    accepted: OnceLock<Digest>,
}

impl BasicAuthentication {
    pub(crate) fn new(user: String, password: PasswordHash) -> BasicAuthentication {
        BasicAuthentication { user, password: Mutex::new(password), accepted: OnceLock::new() }
    }

    /// Whether this value of the `Authorization` header has the user and the password. It can block for seconds.
    pub(super) fn accepts(&self, header: &str) -> bool {
        let encoded = header.split_once(' ').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("basic"));
        let Some(Ok(credentials)) = encoded.map(|(_, encoded)| BASE64_STANDARD.decode(encoded.trim())) else {
            return false;
        };
        let offered = digest::digest(&SHA256, &credentials);
        if let Some(accepted) = self.accepted.get() {
            return are_equal(offered, accepted);
        }
        let Some(colon) = credentials.iter().position(|byte| *byte == b':') else { return false };
        let is_accepted =
            self.password.lock().matches(&credentials[colon + 1..]) && are_equal(&credentials[..colon], &self.user);
        if is_accepted {
            self.accepted.get_or_init(|| offered);
        }
        is_accepted
    }
}
