//! A client authenticates with SASL before anything else is served, and again while it is served (KIP-368).

use std::{sync::LazyLock, time::Duration};

use bytes::Bytes;
use kedge_protocol::{
    ApiKey, ErrorCode, Message, Request,
    header::RequestHeader,
    messages::{
        ApiVersionsRequest, ApiVersionsResponse, SaslAuthenticateRequest, SaslAuthenticateResponse,
        SaslHandshakeRequest, SaslHandshakeResponse,
    },
    wire::Encoder,
};
use kedge_security::sasl::{
    Denied, Login, Mechanism,
    server::{Answer, ServerExchange, Verifier},
    shown,
};
use tokio::time::{Instant, sleep, timeout};

use super::{Connection, Ended, FrameBounds, FrameBudget, Response, write_reply};
use crate::{
    blocking::elsewhere,
    context::Principal,
    dispatch::{Handled, finish, read_header},
    limits::{FREE_FRAME_BYTES, LOGIN_BUDGET_KIB, LOGIN_TIMEOUT},
    random::random_bytes,
    reply::Reply,
};

/// A client may authenticate again once in this time.
const AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Memory for those who are nobody yet.
static BUDGET: LazyLock<FrameBudget> = LazyLock::new(|| FrameBudget::new(LOGIN_BUDGET_KIB));

/// How clients of a listener authenticate.
#[derive(Debug)]
pub struct SaslListener {
    /// `sasl.enabled.mechanisms`, each with `connections.max.reauth.ms`, if sessions by it have to end.
    pub mechanisms: Vec<(Verifier, Option<Duration>)>,
    /// `sasl.server.max.receive.size`.
    pub receive_max_bytes: usize,
    /// `connection.failed.authentication.delay.ms`.
    pub failure_delay: Duration,
}

/// The SASL session of an authenticated client.
pub(crate) struct Session {
    mechanism: Mechanism,
    since: Instant,
    until: Option<Instant>,
}

impl Session {
    /// Whether the client may authenticate again now. A session that does not expire needs no reauthentication.
    pub(super) fn may_be_renewed(&self) -> bool {
        self.until.is_some() && self.since.elapsed() >= AGAIN_AFTER
    }

    pub(super) fn is_over(&self) -> bool {
        self.until.is_some_and(|until| Instant::now() >= until)
    }
}

/// How tokens travel.
enum Framing {
    /// In frames of their own, after version 0 of the handshake.
    Raw,
    /// In SaslAuthenticate.
    Requests,
}

impl Connection {
    /// Lets the client authenticate, for the first time or, by a `handshake` that has come already, again.
    pub(super) async fn authenticate(&mut self, sasl: &SaslListener, handshake: Option<Bytes>) -> Result<(), Ended> {
        let done = timeout(LOGIN_TIMEOUT, self.exchange(sasl, handshake)).await;
        done.unwrap_or_else(|_| {
            Err(Ended::Refused(format!("the client did not authenticate within {LOGIN_TIMEOUT:?}")))
        })
    }

    async fn exchange(&mut self, sasl: &SaslListener, handshake: Option<Bytes>) -> Result<(), Ended> {
        let is_again = handshake.is_some();
        let bounds = FrameBounds {
            least: 0,
            most: (sasl.receive_max_bytes, "sasl.server.max.receive.size"),
            trusted: FREE_FRAME_BYTES,
            budget: BUDGET.clone(),
        };
        let (verifier, session_max, framing) = self.shake_hands(sasl, handshake, &bounds).await?;
        let mechanism = verifier.mechanism();
        let former = self.session.as_ref().map(|session| session.mechanism).filter(|former| *former != mechanism);
        let mut exchange = ServerExchange::new(verifier, format!("{:032x}", u128::from_be_bytes(random_bytes())));
        loop {
            let (frame, _share) = self.read_frame(&bounds).await?;
            let (header, token) = match framing {
                Framing::Raw => (None, frame),
                Framing::Requests => {
                    let (header, mut input) = read_header(frame).map_err(|invalid| Ended::Refused(invalid.0))?;
                    if header.api_key != ApiKey::SASL_AUTHENTICATE {
                        let reason = format!("unexpected {} request during SASL authentication", header.api_key);
                        return Err(self.turn_away(sasl, illegal_state(&header), reason).await);
                    }
                    let request: SaslAuthenticateRequest = parse(&header, &mut input)?;
                    (Some(header), request.auth_bytes)
                }
            };
            let now_ms = self.shared.clock.now_ms();
            let answered = match former {
                Some(former) => Err(Denied::told(format!(
                    "SASL mechanism '{mechanism}' requested by client is not supported for re-authentication of mechanism '{former}'"
                ))),
                // A few hashes of a few bytes: less than the way to another thread.
                None if matches!(mechanism, Mechanism::Plain | Mechanism::Scram(_))
                    && token.len() <= FREE_FRAME_BYTES =>
                {
                    exchange.answer(&token, now_ms)
                }
                None => {
                    let (answered, back) = elsewhere(move || (exchange.answer(&token, now_ms), exchange))
                        .await
                        .map_err(|_| Ended::Refused("authentication failed because of an internal error".to_owned()))?;
                    exchange = back;
                    answered
                }
            };
            match answered.and_then(|answer| self.unless_another(answer, is_again)) {
                Ok(Answer::Challenge(challenge)) => self.send_token(header.as_ref(), challenge, 0).await?,
                Ok(Answer::Done(login, last)) => {
                    let lifetime = session_lifetime(&login, session_max, now_ms);
                    let now = Instant::now();
                    self.session =
                        Some(Session { mechanism, since: now, until: lifetime.map(|lifetime| now + lifetime) });
                    self.principal = Principal {
                        principal_type: "User".into(),
                        name: login.name.into(),
                        token_authenticated: login.by_token,
                    };
                    if header.is_none() && mechanism == Mechanism::Gssapi {
                        // Its client has the last word: an empty frame would be taken for a response.
                        return Ok(());
                    }
                    let lifetime_ms = lifetime.map_or(0, |lifetime| lifetime.as_millis() as i64);
                    return self.send_token(header.as_ref(), last, lifetime_ms).await;
                }
                Err(Denied { told, reason }) => {
                    let again = if is_again { "re-authentication" } else { "authentication" };
                    let told = told.unwrap_or_else(|| {
                        format!("Authentication failed during {again} due to invalid credentials with SASL mechanism {mechanism}")
                    });
                    // Raw tokens have no place for an error.
                    let response = header.map_or(Handled::Nothing, |header| {
                        let response = SaslAuthenticateResponse {
                            error_code: ErrorCode::SASL_AUTHENTICATION_FAILED.0,
                            error_message: Some(told),
                            ..Default::default()
                        };
                        answer::<SaslAuthenticateRequest>(&header, response)
                    });
                    return Err(self
                        .turn_away(sasl, response, format!("{again} with {mechanism} failed: {reason}"))
                        .await);
                }
            }
        }
    }

    /// Agrees on a mechanism; ApiVersions is served meanwhile.
    async fn shake_hands(
        &mut self,
        sasl: &SaslListener,
        mut handshake: Option<Bytes>,
        bounds: &FrameBounds,
    ) -> Result<(Verifier, Option<Duration>, Framing), Ended> {
        loop {
            let (frame, _share) = match handshake.take() {
                Some(frame) => (frame, None),
                None => self.read_frame(bounds).await?,
            };
            let (header, mut input) = read_header(frame.clone()).map_err(|invalid| Ended::Refused(invalid.0))?;
            match header.api_key {
                ApiKey::API_VERSIONS => {
                    let handled = match self.begin(frame).await?.response {
                        Response::Ready(handled) => handled,
                        Response::Waiting(response) => response.await,
                    };
                    self.send(handled).await?;
                }
                ApiKey::SASL_HANDSHAKE => {
                    let request: SaslHandshakeRequest = parse(&header, &mut input)?;
                    let chosen =
                        sasl.mechanisms.iter().find(|(verifier, _)| verifier.mechanism().name() == request.mechanism);
                    let names = sasl.mechanisms.iter().map(|(verifier, _)| verifier.mechanism().name().to_owned());
                    let mut response = SaslHandshakeResponse { error_code: 0, mechanisms: names.collect() };
                    let Some((verifier, session_max)) = chosen else {
                        response.error_code = ErrorCode::UNSUPPORTED_SASL_MECHANISM.0;
                        let reason =
                            format!("SASL mechanism {} is not enabled on this listener", shown(&request.mechanism));
                        return Err(self
                            .turn_away(sasl, answer::<SaslHandshakeRequest>(&header, response), reason)
                            .await);
                    };
                    if !verifier.is_ready() {
                        return Err(Ended::Refused("this node has not loaded the user credentials yet".to_owned()));
                    }
                    self.send(answer::<SaslHandshakeRequest>(&header, response)).await?;
                    let framing = if header.api_version == 0 { Framing::Raw } else { Framing::Requests };
                    return Ok((verifier.clone(), *session_max, framing));
                }
                other => {
                    return Err(Ended::Refused(format!(
                        "unexpected {other} request before SASL authentication; check that the client is configured \
                         for SASL"
                    )));
                }
            }
        }
    }

    /// Nobody becomes somebody else on a connection.
    fn unless_another(&self, answer: Answer, is_again: bool) -> Result<Answer, Denied> {
        match &answer {
            Answer::Done(login, _) if is_again && *login.name != *self.principal.name => Err(Denied::told(format!(
                "Cannot change principals during re-authentication from User.{}: User.{}",
                self.principal.name, login.name
            ))),
            _ => Ok(answer),
        }
    }

    /// Whoever guesses passwords has to wait for each answer.
    async fn turn_away(&mut self, sasl: &SaslListener, response: Handled, reason: String) -> Ended {
        sleep(sasl.failure_delay).await;
        match self.send(response).await {
            Ok(()) => Ended::Refused(reason),
            Err(ended) => ended,
        }
    }

    async fn send_token(
        &mut self,
        header: Option<&RequestHeader>,
        token: Vec<u8>,
        lifetime_ms: i64,
    ) -> Result<(), Ended> {
        let auth_bytes = Bytes::from(token);
        let handled = match header {
            Some(header) => {
                let response = SaslAuthenticateResponse {
                    error_code: 0,
                    error_message: None,
                    auth_bytes,
                    session_lifetime_ms: lifetime_ms,
                };
                answer::<SaslAuthenticateRequest>(header, response)
            }
            None => {
                let mut out = Encoder::new();
                out.raw(&auth_bytes);
                Handled::Reply(Reply::new(out, Vec::new()))
            }
        };
        self.send(handled).await
    }

    async fn send(&mut self, handled: Handled) -> Result<(), Ended> {
        match handled {
            Handled::Reply(reply) => {
                write_reply(&mut self.stream, reply, self.shared.limits.idle).await.map(drop).map_err(Ended::Io)
            }
            Handled::Nothing => Ok(()),
            Handled::Close(reason) | Handled::Failed(reason, _) => Err(Ended::Refused(reason)),
        }
    }
}

/// How long the session lasts: as long as what proved the client, and no longer than the listener allows.
fn session_lifetime(login: &Login, session_max: Option<Duration>, now_ms: i64) -> Option<Duration> {
    let proof =
        login.expires_at_ms.map(|end_ms| Duration::from_millis(end_ms.saturating_sub(now_ms).max(0).unsigned_abs()));
    proof.into_iter().chain(session_max).min()
}

/// The response to a request in the middle of the exchange. Only the requests that may come before it get one.
fn illegal_state(header: &RequestHeader) -> Handled {
    let error_code = ErrorCode::ILLEGAL_SASL_STATE.0;
    match (header.api_key, header.api_version) {
        (ApiKey::API_VERSIONS, 0..=ApiVersionsRequest::MAX_VERSION) => {
            answer::<ApiVersionsRequest>(header, ApiVersionsResponse { error_code, ..Default::default() })
        }
        (ApiKey::SASL_HANDSHAKE, 0..=SaslHandshakeRequest::MAX_VERSION) => {
            answer::<SaslHandshakeRequest>(header, SaslHandshakeResponse { error_code, ..Default::default() })
        }
        _ => Handled::Nothing,
    }
}

fn parse<R: Request>(header: &RequestHeader, input: &mut kedge_protocol::wire::Decoder) -> Result<R, Ended> {
    let (name, version) = (R::NAME, header.api_version);
    if !(R::MIN_VERSION..=R::MAX_VERSION).contains(&version) {
        return Err(Ended::Refused(format!("{name} v{version} is not supported")));
    }
    R::decode(version, input).map_err(|error| Ended::Refused(format!("cannot parse {name} v{version}: {error}")))
}

fn answer<R: Request>(header: &RequestHeader, response: R::Response) -> Handled
where
    R::Response: 'static,
{
    finish::<R>(header.api_version, header.correlation_id, response.into(), None)
}

#[cfg(test)]
mod tests;
