//! The client's side of one authentication.

use super::{
    Mechanism, SaslError,
    kerberos::{Initiating, KerberosLogin},
    scram::{self, ScramLogin},
};
use crate::Secret;

/// What a client authenticates with.
#[derive(Clone, Debug)]
pub enum ClientLogin {
    /// PLAIN.
    Plain {
        /// The user's name.
        name: String,
        /// Its password.
        password: Secret,
    },
    /// SCRAM.
    Scram(ScramLogin),
    /// OAUTHBEARER, with a token that is valid now.
    OauthBearer(Secret),
    /// GSSAPI.
    Gssapi(KerberosLogin),
}

impl ClientLogin {
    /// The mechanism.
    pub fn mechanism(&self) -> Mechanism {
        match self {
            ClientLogin::Plain { .. } => Mechanism::Plain,
            ClientLogin::Scram(login) => Mechanism::Scram(login.hash),
            ClientLogin::OauthBearer(_) => Mechanism::OauthBearer,
            ClientLogin::Gssapi(_) => Mechanism::Gssapi,
        }
    }
}

/// One authentication.
#[derive(Debug)]
pub struct ClientExchange {
    login: ClientLogin,
    nonce: String,
    state: State,
}

#[derive(Debug)]
enum State {
    ScramFirst(String),
    ScramFinal {
        owed: Vec<u8>,
    },
    Kerberos(Initiating),
    /// The server's consent is all that is missing.
    Sent,
}

impl ClientExchange {
    /// Begins an authentication at `host`; the nonce has no comma, and nobody can guess it. Returns the first token too. It may wait for a KDC.
    pub fn begin(login: ClientLogin, host: &str, nonce: String) -> Result<(ClientExchange, Vec<u8>), SaslError> {
        let (state, token) = match &login {
            ClientLogin::Plain { name, password } => (State::Sent, format!("\0{name}\0{}", password.reveal())),
            ClientLogin::Scram(scram) => {
                let first = scram::client_first(scram, &nonce);
                let token = format!("n,,{first}");
                (State::ScramFirst(first), token)
            }
            ClientLogin::OauthBearer(token) => (State::Sent, format!("n,,\x01auth=Bearer {}\x01\x01", token.reveal())),
            ClientLogin::Gssapi(kerberos) => {
                let (initiating, token) = Initiating::begin(kerberos, host)?;
                return Ok((ClientExchange { login, nonce, state: State::Kerberos(initiating) }, token));
            }
        };
        Ok((ClientExchange { login, nonce, state }, token.into_bytes()))
    }

    /// Answers what the server has sent; None once both sides are satisfied. It may take milliseconds.
    pub fn answer(&mut self, challenge: &[u8]) -> Result<Option<Vec<u8>>, SaslError> {
        match (&mut self.state, &self.login) {
            (State::ScramFirst(first), ClientLogin::Scram(login)) => {
                let (token, owed) = scram::client_final(login, first, &self.nonce, challenge)?;
                self.state = State::ScramFinal { owed };
                Ok(Some(token))
            }
            (State::ScramFinal { owed }, _) => match scram::is_proven(challenge, owed) {
                true => {
                    self.state = State::Sent;
                    Ok(None)
                }
                false => Err(SaslError::authentication("the server did not prove that it knows the password")),
            },
            (State::Kerberos(initiating), _) => {
                let (token, is_last) = initiating.answer(challenge)?;
                if is_last {
                    self.state = State::Sent;
                }
                Ok(Some(token))
            }
            // Acknowledges the error that the server explains; its refusal follows.
            (State::Sent, ClientLogin::OauthBearer(_)) if !challenge.is_empty() => Ok(Some(vec![1])),
            _ if challenge.is_empty() => Ok(None),
            _ => Err(SaslError::authentication("the server sent more data after the end of the authentication")),
        }
    }
}
