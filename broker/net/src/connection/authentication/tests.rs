//! Authentication over a network in memory, on tokio's clock.

use std::net::{IpAddr, Ipv4Addr};

use kedge_security::{
    Secret,
    sasl::{
        ScramCredential, ScramHash, ScramUsers, TokenCredential, client::ClientLogin, jaas, plain::PlainUsers,
        scram::ScramLogin,
    },
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    sync::watch,
};

use super::*;
use crate::{
    client::{ClientError, NodeConnection, call_on},
    connector::{SharedConnector, Stream, memory::MemoryNetwork, sasl},
    context::Operation,
    dispatch::ApiTable,
    listener::{ListenerShared, RunningListener, start},
};

const WHO: ApiKey = ApiKey(30_001);
const TIMEOUT: Duration = Duration::from_secs(60);
const DELAY: Duration = Duration::from_millis(100);
const NEAR: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));
const FAR: &str = "10.0.0.2:9092";

#[derive(Debug)]
struct Alice;

impl ScramUsers for Alice {
    fn user(&self, hash: ScramHash, name: &str) -> Option<ScramCredential> {
        let iterations = 4096.try_into().unwrap();
        (name == "alice").then(|| ScramCredential::of_password(hash, "tiger", vec![7], iterations))
    }

    fn token(&self, _hash: ScramHash, _token_id: &str) -> Option<TokenCredential> {
        None
    }
}

/// A listener that answers with the name of whoever asks.
fn listen(session_max: Option<Duration>) -> (MemoryNetwork, RunningListener) {
    let mut apis = ApiTable::new();
    apis.serve_private(WHO, Operation::ClusterAction, |context, _| async move {
        Ok(Bytes::from(context.principal.name.to_string()))
    });
    let users =
        "org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=\"tiger\" user_bob=\"lion\";";
    let plain = Verifier::Plain(PlainUsers::listed(&jaas::parse_property(users).unwrap()));
    let scram = Verifier::Scram(ScramHash::Sha256, std::sync::Arc::new(Alice));
    let sasl = SaslListener {
        mechanisms: vec![(plain, session_max), (scram, session_max)],
        receive_max_bytes: 1000,
        failure_delay: DELAY,
    };
    let network = MemoryNetwork::new(|| Duration::ZERO);
    let shared = ListenerShared { sasl: Some(std::sync::Arc::new(sasl)), ..ListenerShared::for_test("L", apis) };
    let listener = start(network.listen(FAR.parse().unwrap()).unwrap(), shared).unwrap();
    (network, listener)
}

fn plain(name: &str, password: &str) -> ClientLogin {
    ClientLogin::Plain { name: name.to_owned(), password: Secret::new(password) }
}

fn connector(network: &MemoryNetwork, login: ClientLogin) -> SharedConnector {
    sasl::over(network.connector(NEAR), watch::channel(login).1)
}

async fn who(connection: &mut NodeConnection) -> Result<Bytes, ClientError> {
    Ok(connection.exchange(WHO, 0, Bytes::new(), TIMEOUT).await?.take_rest())
}

#[tokio::test(start_paused = true)]
async fn an_authenticated_client_is_served_as_its_principal() {
    let (network, _listener) = listen(None);
    let scram = |password| {
        ClientLogin::Scram(ScramLogin {
            hash: ScramHash::Sha256,
            name: "alice".to_owned(),
            password: Secret::new(password),
            by_token: false,
        })
    };
    for login in [plain("alice", "tiger"), scram("tiger")] {
        let mut connection = NodeConnection::connect(&connector(&network, login), FAR, "1", TIMEOUT).await.unwrap();
        assert_eq!(who(&mut connection).await.unwrap(), "alice");
    }
    let sha512 = ClientLogin::Scram(ScramLogin {
        hash: ScramHash::Sha512,
        name: String::new(),
        password: Secret::new(""),
        by_token: false,
    });
    let mut told = String::new();
    for login in [plain("alice", "lion"), plain("carol", "tiger"), scram("lion"), sha512] {
        let started = Instant::now();
        let refused = NodeConnection::connect(&connector(&network, login), FAR, "1", TIMEOUT).await.unwrap_err();
        assert!(started.elapsed() >= DELAY, "guessing costs time");
        told.push_str(&format!("{refused}\n"));
    }
    insta::assert_snapshot!(told);
}

async fn open(network: &MemoryNetwork) -> Stream {
    network.connector(NEAR).connect(FAR).await.unwrap().stream
}

async fn handshake(stream: &mut Stream, api_version: i16, mechanism: &str) -> Result<i16, ClientError> {
    let request = SaslHandshakeRequest { mechanism: mechanism.to_owned() };
    Ok(call_on(stream, api_version, &request).await?.error_code)
}

async fn authenticate(stream: &mut Stream, token: &[u8]) -> Result<(i16, Option<String>, i64), ClientError> {
    let request = SaslAuthenticateRequest { auth_bytes: Bytes::copy_from_slice(token) };
    let response = call_on(stream, 2, &request).await?;
    Ok((response.error_code, response.error_message, response.session_lifetime_ms))
}

async fn is_closed(stream: &mut Stream) -> bool {
    matches!(timeout(TIMEOUT, stream.read_u8()).await, Ok(Err(_)))
}

/// Nothing else is served before, and nobody stays who does nothing.
#[tokio::test(start_paused = true)]
async fn an_unauthenticated_client_is_not_served() {
    let (network, _listener) = listen(None);
    let mut silent = open(&network).await;
    let started = Instant::now();
    call_on(&mut silent, 0, &ApiVersionsRequest::default()).await.unwrap();
    assert!(is_closed(&mut silent).await && started.elapsed() <= LOGIN_TIMEOUT + DELAY);

    let mut hasty = open(&network).await;
    hasty.write_all(&[0, 0, 0, 10, 0x75, 0x31, 0, 0, 0, 0, 0, 1, 0xff, 0xff]).await.unwrap();
    assert!(is_closed(&mut hasty).await);

    let mut distracted = open(&network).await;
    assert_eq!(handshake(&mut distracted, 1, "PLAIN").await.unwrap(), 0);
    let versions = call_on(&mut distracted, 0, &ApiVersionsRequest::default()).await.unwrap();
    assert_eq!((versions.error_code, versions.api_keys.len()), (ErrorCode::ILLEGAL_SASL_STATE.0, 0));
    assert!(is_closed(&mut distracted).await);
}

/// CVE-2022-34917: an unauthenticated client could make the broker allocate any amount of memory.
#[tokio::test(start_paused = true)]
async fn a_length_that_a_stranger_claims_is_not_waited_for() {
    let (network, _listener) = listen(None);
    let long_mechanism = [0, 0, 0, 12, 0, 17, 0, 1, 0, 0, 0, 1, 0xff, 0xff, 0x7f, 0xff];
    for claim in [&1001_i32.to_be_bytes()[..], &i32::MAX.to_be_bytes(), &long_mechanism] {
        let (mut stream, started) = (open(&network).await, Instant::now());
        stream.write_all(claim).await.unwrap();
        assert!(is_closed(&mut stream).await && started.elapsed() < DELAY, "{claim:?}");
    }
}

/// Clients of before Kafka 1.0.
#[tokio::test(start_paused = true)]
async fn tokens_are_raw_after_version_0_of_the_handshake() {
    let (network, _listener) = listen(None);
    for (token, is_let_in) in [(b"\0bob\0lion", true), (b"\0bob\0hare", false)] {
        let mut stream = open(&network).await;
        assert_eq!(handshake(&mut stream, 0, "PLAIN").await.unwrap(), 0);
        stream.write_i32(token.len() as i32).await.unwrap();
        stream.write_all(token).await.unwrap();
        assert_eq!(stream.read_i32().await.ok(), is_let_in.then_some(0));
        assert_eq!(call_on(&mut stream, 0, &ApiVersionsRequest::default()).await.is_ok(), is_let_in);
    }
}

const SESSION: Duration = Duration::from_secs(10);

/// KIP-368.
#[tokio::test(start_paused = true)]
async fn a_session_ends_unless_it_is_renewed_by_the_same_client() {
    let (network, _listener) = listen(Some(SESSION));
    let mut stream = open(&network).await;
    let begin = async |stream: &mut Stream| {
        assert_eq!(handshake(stream, 1, "PLAIN").await.unwrap(), 0);
        assert_eq!(authenticate(stream, b"\0bob\0lion").await.unwrap(), (0, None, SESSION.as_millis() as i64));
    };
    begin(&mut stream).await;
    assert_eq!(handshake(&mut stream, 1, "PLAIN").await.unwrap(), ErrorCode::ILLEGAL_SASL_STATE.0, "within a second");
    for _ in 0..3 {
        sleep(SESSION - DELAY).await;
        begin(&mut stream).await;
    }
    sleep(SESSION).await;
    // Time that has passed hurts only whoever asks for something else.
    begin(&mut stream).await;
    sleep(SESSION).await;
    assert!(call_on(&mut stream, 0, &ApiVersionsRequest::default()).await.is_err());

    let mut told = String::new();
    for (mechanism, token) in
        [("PLAIN", "\0alice\0tiger"), ("SCRAM-SHA-256", "n,,n=alice,r=x"), ("PLAIN", "\0bob\0hare")]
    {
        let mut stream = open(&network).await;
        begin(&mut stream).await;
        sleep(AGAIN_AFTER).await;
        assert_eq!(handshake(&mut stream, 1, mechanism).await.unwrap(), 0);
        let (code, text, _) = authenticate(&mut stream, token.as_bytes()).await.unwrap();
        assert_eq!(code, ErrorCode::SASL_AUTHENTICATION_FAILED.0);
        told.push_str(&(text.unwrap() + "\n"));
        assert!(is_closed(&mut stream).await);
    }
    insta::assert_snapshot!(told);
}

#[tokio::test(start_paused = true)]
async fn a_node_connects_anew_before_its_session_ends() {
    let (network, _listener) = listen(Some(SESSION));
    let connector = connector(&network, plain("bob", "lion"));
    let mut connection = NodeConnection::connect(&connector, FAR, "1", TIMEOUT).await.unwrap();
    for _ in 0..10 {
        sleep(SESSION / 3).await;
        assert_eq!(who(&mut connection).await.unwrap(), "bob");
    }
}
