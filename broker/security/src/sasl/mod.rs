//! SASL as Kafka speaks it, at both ends: bytes in, bytes out. Time and nonces are arguments; who is known comes through
//! [`ScramUsers`], the text of [`jaas`] and the keys of [`oauth`]. Only [`kerberos`] asks the machine.

pub mod client;
mod error;
pub mod jaas;
mod jaas_file;
pub mod kerberos;
pub mod keys;
pub mod oauth;
pub mod plain;
pub mod scram;
pub mod server;

use std::fmt;

pub use error::SaslError;
pub use scram::{ScramCredential, ScramHash, ScramUsers, TokenCredential};

/// A way to authenticate that this program knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mechanism {
    /// A name and a password, as they are.
    Plain,
    /// Proof of a password by a hash; delegation tokens too.
    Scram(ScramHash),
    /// A signed token of an identity provider.
    OauthBearer,
    /// A ticket of Kerberos.
    Gssapi,
}

impl Mechanism {
    const ALL: [Mechanism; 5] = [
        Mechanism::Plain,
        Mechanism::Scram(ScramHash::Sha256),
        Mechanism::Scram(ScramHash::Sha512),
        Mechanism::OauthBearer,
        Mechanism::Gssapi,
    ];

    /// Its name on the wire and in properties.
    pub fn name(self) -> &'static str {
        match self {
            Mechanism::Plain => "PLAIN",
            Mechanism::Scram(hash) => hash.mechanism(),
            Mechanism::OauthBearer => "OAUTHBEARER",
            Mechanism::Gssapi => "GSSAPI",
        }
    }

    /// The mechanism of a name.
    pub fn from_name(name: &str) -> Option<Mechanism> {
        Mechanism::ALL.into_iter().find(|mechanism| mechanism.name() == name)
    }
}

impl fmt::Display for Mechanism {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Who has authenticated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Login {
    /// The name of the principal.
    pub name: String,
    /// It was proven by a delegation token.
    pub by_token: bool,
    /// When the proof expires, ms since 1970.
    pub expires_at_ms: Option<i64>,
}

/// Why somebody was not let in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Denied {
    /// What may be told to them: nothing by which names could be probed. None is Kafka's one sentence for all of it.
    pub told: Option<String>,
    /// What the log says.
    pub reason: SaslError,
}

impl Denied {
    /// For a reason that may be told.
    pub fn told(text: impl Into<String>) -> Denied {
        let text = text.into();
        Denied { told: Some(text.clone()), reason: SaslError::Authentication(text) }
    }

    fn hushed(reason: impl Into<String>) -> Denied {
        SaslError::authentication(reason).into()
    }
}

/// The client receives only Kafka's generic message, whatever the kind of the error.
impl From<SaslError> for Denied {
    fn from(reason: SaslError) -> Denied {
        Denied { told: None, reason }
    }
}

/// A name that came from outside, as the log may show it.
pub fn shown(name: &str) -> String {
    const SHOWN_MAX: usize = 100;
    format!("{:?}", name.chars().take(SHOWN_MAX).collect::<String>())
}
