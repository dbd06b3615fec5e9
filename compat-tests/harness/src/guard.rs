//! Checks ACLs on every broker ten times a second: a permitted user must never be denied, and a denied user must never be permitted.

use std::{
    io,
    net::{SocketAddr, TcpStream},
    time::{Duration, Instant},
};

use kedge_protocol::{
    ErrorCode, Request,
    messages::{SaslAuthenticateRequest, SaslHandshakeRequest},
};

use super::{background::Background, requests, wait_for, wire};

const PAUSE: Duration = Duration::from_millis(100);
const TIMEOUT: Duration = Duration::from_secs(10);
/// Reconnect after this many requests, so that authentication is also tested throughout.
const QUESTIONS_A_CONNECTION: usize = 20;
const CLIENT_ID: &str = "guard";

/// Credentials for SASL/PLAIN.
#[derive(Clone, Copy, Debug)]
pub struct Login {
    pub user: &'static str,
    pub password: &'static str,
}

/// An authenticated connection.
struct Session(TcpStream);

impl Session {
    fn open(address: &str, login: Login) -> io::Result<Session> {
        let address: SocketAddr = address.parse().map_err(io::Error::other)?;
        let stream = TcpStream::connect_timeout(&address, TIMEOUT)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        let mut session = Session(stream);
        let answer = session.call(1, &SaslHandshakeRequest { mechanism: "PLAIN".to_owned() })?;
        checked(answer.error_code)?;
        let auth_bytes = format!("\0{}\0{}", login.user, login.password).into_bytes().into();
        let answer = session.call(2, &SaslAuthenticateRequest { auth_bytes })?;
        checked(answer.error_code)?;
        Ok(session)
    }

    fn call<R: Request>(&mut self, api_version: i16, request: &R) -> io::Result<R::Response> {
        let response = wire::exchange_on(&mut self.0, &wire::encode(CLIENT_ID, api_version, request)?)?;
        wire::decode::<R>(api_version, response)
    }

    /// Whether this broker lets the user see the topic.
    fn may_describe(&mut self, topic: &str) -> io::Result<bool> {
        let answer = self.call(9, &requests::metadata(topic))?;
        let topic = answer.topics.into_iter().next().ok_or_else(|| io::Error::other("an answer without the topic"))?;
        match ErrorCode(topic.error_code) {
            ErrorCode::TOPIC_AUTHORIZATION_FAILED => Ok(false),
            ErrorCode::NONE | ErrorCode::LEADER_NOT_AVAILABLE => Ok(true),
            other => Err(io::Error::other(format!("{other:?}"))),
        }
    }
}

fn checked(error_code: i16) -> io::Result<()> {
    match ErrorCode(error_code) {
        ErrorCode::NONE => Ok(()),
        refused => Err(io::Error::other(format!("authentication: {refused:?}"))),
    }
}

/// Waits until every broker allows or denies describing the topic, as `is_allowed` says. Returns how long that took.
pub fn wait_for_right(brokers: &[String], login: Login, topic: &str, is_allowed: bool) -> Duration {
    let began = Instant::now();
    for broker in brokers {
        wait_for(format!("{} may describe {topic}: {is_allowed} at {broker}", login.user), || {
            match Session::open(broker, login).and_then(|mut session| session.may_describe(topic)) {
                Ok(answer) if answer == is_allowed => Ok(()),
                other => Err(format!("{other:?}")),
            }
        });
    }
    began.elapsed()
}

/// Checks permissions in background threads until [`Self::end`].
pub struct Guard {
    askers: Vec<Background<(usize, Vec<String>)>>,
}

impl Guard {
    /// Keeps asking each broker whether each login may describe the topic. `expected` has the result that each login must get.
    pub fn begin(brokers: &[String], topic: &str, expected: &[(Login, bool)]) -> Guard {
        let mut askers = Vec::new();
        for broker in brokers {
            for (login, is_allowed) in expected.iter().copied() {
                askers.push(keep_asking(broker.clone(), topic.to_owned(), login, is_allowed));
            }
        }
        Guard { askers }
    }

    /// Stops, asserts that every response was as expected, and returns their number.
    pub fn end(self) -> usize {
        let mut answers = 0;
        let mut faults = Vec::new();
        for asker in self.askers {
            let (count, wrong) = asker.stop();
            answers += count;
            faults.extend(wrong);
        }
        assert_eq!(faults, Vec::<String>::new(), "of {answers} answers");
        answers
    }
}

/// Counts the responses of one broker, and collects the wrong ones.
fn keep_asking(broker: String, topic: String, login: Login, is_allowed: bool) -> Background<(usize, Vec<String>)> {
    let mut session = None;
    Background::repeat(PAUSE, (0, Vec::new()), move |(answers, faults)| {
        if *answers % QUESTIONS_A_CONNECTION == 0 {
            session = None;
        }
        let answer = match session.take() {
            Some(open) => Ok(open),
            None => Session::open(&broker, login),
        };
        let answer = answer.and_then(|mut open| {
            let answer = open.may_describe(&topic)?;
            session = Some(open);
            Ok(answer)
        });
        *answers += 1;
        if !matches!(answer, Ok(allowed) if allowed == is_allowed) {
            faults.push(format!("{} at {broker}: {answer:?}, not {is_allowed}", login.user));
        }
    })
}
