//! Checks ACLs on every broker ten times a second: a permitted user must never be denied, and a denied user must never be permitted.

use std::{
    io::{self, Read, Write},
    net::{SocketAddr, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::JoinHandle,
    time::{Duration, Instant},
};

use kedge_protocol::{
    ErrorCode, Message, Request,
    header::{self, RequestHeader},
    messages::{
        MetadataRequest, SaslAuthenticateRequest, SaslHandshakeRequest, metadata_request::MetadataRequestTopic,
    },
    wire::{Decoder, Encoder},
};
use kedge_real_parts::eventually;

use super::SOON;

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
        let client_id = Some(CLIENT_ID.to_owned());
        let header = RequestHeader { api_key: R::KEY, api_version, correlation_id: 1, client_id, addressee: None };
        let mut out = Encoder::new();
        header::encode_request_header(&header, &mut out).map_err(io::Error::other)?;
        request.encode(api_version, &mut out).map_err(io::Error::other)?;
        let out = out.into_bytes();
        self.0.write_all(&(out.len() as u32).to_be_bytes())?;
        self.0.write_all(&out)?;
        let mut length = [0; 4];
        self.0.read_exact(&mut length)?;
        let mut response = vec![0; u32::from_be_bytes(length) as usize];
        self.0.read_exact(&mut response)?;
        let mut input = Decoder::new(response.into());
        header::decode_response_header(R::KEY, api_version, &mut input).map_err(io::Error::other)?;
        R::Response::decode(api_version, &mut input).map_err(io::Error::other)
    }

    /// Whether this broker lets the user see the topic.
    fn may_describe(&mut self, topic: &str) -> io::Result<bool> {
        let named = MetadataRequestTopic { name: Some(topic.to_owned()), ..Default::default() };
        let request = MetadataRequest { topics: Some(vec![named].into()), ..Default::default() };
        let answer = self.call(9, &request)?;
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
        refused => Err(io::Error::other(format!("log-in: {refused:?}"))),
    }
}

/// Waits until every broker allows or denies describing the topic, as `is_allowed` says. Returns how long that took.
pub fn wait_for_right(brokers: &[String], login: Login, topic: &str, is_allowed: bool) -> Duration {
    let began = Instant::now();
    for broker in brokers {
        eventually(SOON, format!("{} may describe {topic}: {is_allowed} at {broker}", login.user), || {
            match Session::open(broker, login).and_then(|mut session| session.may_describe(topic)) {
                Ok(answer) if answer == is_allowed => Ok(()),
                other => Err(format!("{other:?}")),
            }
        })
        .unwrap();
    }
    began.elapsed()
}

/// Checks permissions in background threads until [`Self::end`].
pub struct Guard {
    stop: Arc<AtomicBool>,
    askers: Vec<JoinHandle<(usize, Vec<String>)>>,
}

impl Guard {
    /// Keeps asking each broker whether each login may describe the topic. `expected` has the result that each login must get.
    pub fn begin(brokers: &[String], topic: &str, expected: &[(Login, bool)]) -> Guard {
        let stop = Arc::new(AtomicBool::new(false));
        let mut askers = Vec::new();
        for broker in brokers {
            for (login, is_allowed) in expected.iter().copied() {
                let (broker, topic, stop) = (broker.clone(), topic.to_owned(), stop.clone());
                askers.push(std::thread::spawn(move || ask(&broker, &topic, login, is_allowed, &stop)));
            }
        }
        Guard { stop, askers }
    }

    /// Stops, asserts that every response was as expected, and returns their number.
    pub fn end(self) -> usize {
        self.stop.store(true, Ordering::Relaxed);
        let mut answers = 0;
        let mut faults = Vec::new();
        for asker in self.askers {
            let (count, wrong) = asker.join().unwrap();
            answers += count;
            faults.extend(wrong);
        }
        assert_eq!(faults, Vec::<String>::new(), "of {answers} answers");
        answers
    }
}

fn ask(broker: &str, topic: &str, login: Login, is_allowed: bool, stop: &AtomicBool) -> (usize, Vec<String>) {
    let (mut answers, mut faults, mut session) = (0, Vec::new(), None);
    while !stop.load(Ordering::Relaxed) {
        if answers % QUESTIONS_A_CONNECTION == 0 {
            session = None;
        }
        let answer = match session.take() {
            Some(open) => Ok(open),
            None => Session::open(broker, login),
        };
        let answer = answer.and_then(|mut open| {
            let answer = open.may_describe(topic)?;
            session = Some(open);
            Ok(answer)
        });
        answers += 1;
        if !matches!(answer, Ok(allowed) if allowed == is_allowed) {
            faults.push(format!("{} at {broker}: {answer:?}, not {is_allowed}", login.user));
        }
        std::thread::sleep(PAUSE);
    }
    (answers, faults)
}
