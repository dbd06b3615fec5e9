//! The server's side of one authentication.

use std::sync::Arc;

use super::{
    Denied, Login, Mechanism, ScramHash, ScramUsers,
    kerberos::{Accepting, Acceptor},
    oauth::{self, BearerTokens},
    plain::PlainUsers,
    scram::{self, ServerFirst},
};

/// How a listener checks who authenticates with one mechanism.
#[derive(Clone, Debug)]
pub enum Verifier {
    /// PLAIN.
    Plain(PlainUsers),
    /// SCRAM, with users and delegation tokens.
    Scram(ScramHash, Arc<dyn ScramUsers>),
    /// OAUTHBEARER.
    OauthBearer(Arc<BearerTokens>),
    /// GSSAPI.
    Gssapi(Arc<Acceptor>),
}

impl Verifier {
    /// The mechanism.
    pub fn mechanism(&self) -> Mechanism {
        match self {
            Verifier::Plain(_) => Mechanism::Plain,
            Verifier::Scram(hash, _) => Mechanism::Scram(*hash),
            Verifier::OauthBearer(_) => Mechanism::OauthBearer,
            Verifier::Gssapi(_) => Mechanism::Gssapi,
        }
    }

    /// Whether it can judge anybody yet.
    pub fn is_ready(&self) -> bool {
        !matches!(self, Verifier::Scram(_, users) if !users.are_known())
    }
}

/// What a server answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The client has to go on.
    Challenge(Vec<u8>),
    /// It is let in.
    Done(Login, Vec<u8>),
}

/// One authentication.
#[derive(Debug)]
pub struct ServerExchange {
    verifier: Verifier,
    nonce: String,
    state: State,
}

#[derive(Debug)]
enum State {
    Begun,
    ScramFirst(Box<ServerFirst>),
    /// The client has been told what is wrong with its token, and acknowledges it.
    BearerRefused(Denied),
    Kerberos(Accepting),
    Over,
}

impl ServerExchange {
    /// An authentication that begins. The nonce has no comma, and nobody can guess it.
    pub fn new(verifier: Verifier, nonce: String) -> ServerExchange {
        ServerExchange { verifier, nonce, state: State::Begun }
    }

    /// Answers the client's next token. It may take milliseconds.
    pub fn answer(&mut self, token: &[u8], now_ms: i64) -> Result<Answer, Denied> {
        match (std::mem::replace(&mut self.state, State::Over), &self.verifier) {
            (State::Begun, Verifier::Plain(users)) => Ok(Answer::Done(users.answer(token)?, Vec::new())),
            (State::Begun, Verifier::Scram(hash, users)) => {
                let (first, challenge) = scram::server_first(*hash, users, token, &self.nonce, now_ms)?;
                self.state = State::ScramFirst(Box::new(first));
                Ok(Answer::Challenge(challenge))
            }
            (State::ScramFirst(first), _) => {
                let (login, proof) = first.finish(token)?;
                Ok(Answer::Done(login, proof))
            }
            (State::Begun, Verifier::OauthBearer(tokens)) => match oauth::server_answer(tokens, token, now_ms)? {
                Ok(login) => Ok(Answer::Done(login, Vec::new())),
                Err(reason) => {
                    let told = oauth::INVALID_TOKEN.to_owned();
                    let challenge = told.clone().into_bytes();
                    self.state = State::BearerRefused(Denied { told: Some(told), reason });
                    Ok(Answer::Challenge(challenge))
                }
            },
            (State::BearerRefused(denied), _) => Err(denied),
            (State::Begun, Verifier::Gssapi(acceptor)) => {
                self.state = State::Kerberos(Accepting::begin(acceptor.clone())?);
                self.answer(token, now_ms)
            }
            (State::Kerberos(mut accepting), _) => match accepting.answer(token)? {
                (last, Some(login)) => Ok(Answer::Done(login, last)),
                (challenge, None) => {
                    self.state = State::Kerberos(accepting);
                    Ok(Answer::Challenge(challenge))
                }
            },
            (State::Over, _) => Err(Denied::hushed("the client sent more data after the end of the authentication")),
        }
    }
}
