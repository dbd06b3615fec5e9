//! SCRAM messages. The input is the two messages of one side, separated by a line break. The target adds the proof to a client's final
//! message.

use std::sync::Arc;

use aws_lc_rs::hmac;
use base64::{Engine, prelude::BASE64_STANDARD};
use kedge_security::{
    Secret,
    sasl::{
        Login, ScramCredential, ScramHash, ScramUsers, TokenCredential,
        client::{ClientExchange, ClientLogin},
        scram::{ITERATIONS_MIN, ScramLogin},
        server::{Answer, ServerExchange, Verifier},
    },
};

const HASH: ScramHash = ScramHash::Sha256;
const SALTED_PASSWORD: &[u8] = b"salted";
const USER: &str = "a,b=c";
const TOKEN_OWNER: &str = "owner";

#[derive(Debug)]
struct Users;

impl ScramUsers for Users {
    fn user(&self, _hash: ScramHash, name: &str) -> Option<ScramCredential> {
        (name == USER).then(|| credential(SALTED_PASSWORD))
    }

    fn token(&self, _hash: ScramHash, token_id: &str) -> Option<TokenCredential> {
        (token_id == "id").then(|| TokenCredential {
            owner: TOKEN_OWNER.to_owned(),
            expires_at_ms: 1,
            credential: credential(SALTED_PASSWORD),
        })
    }
}

fn credential(salted_password: &[u8]) -> ScramCredential {
    ScramCredential::of_salted_password(HASH, salted_password, b"salt".to_vec(), ITERATIONS_MIN)
}

pub(crate) fn run(input: &[u8]) -> bool {
    let Some(end) = input.iter().position(|byte| *byte == b'\n') else { return false };
    let first = &input[..end];
    let last = &input[end + 1..];
    assert_eq!(server(first, last, None), None, "a login without a proof");
    let Some(login) = server(first, last, Some(SALTED_PASSWORD)) else { return client(first, last) };
    assert_eq!(login.name, if login.by_token { TOKEN_OWNER } else { USER });
    assert!(String::from_utf8_lossy(last).contains("server"), "a login without the server's nonce");
    assert_eq!(server(first, last, Some(b"wrong")), None, "a login with a wrong password");
    true
}

fn server(first: &[u8], last: &[u8], salted_password: Option<&[u8]>) -> Option<Login> {
    let mut exchange = ServerExchange::new(Verifier::Scram(HASH, Arc::new(Users)), "server".to_owned());
    let Answer::Challenge(challenge) = exchange.answer(first, 0).ok()? else { panic!("a login after one message") };
    let mut message = last.to_vec();
    if let Some(salted_password) = salted_password {
        let sign = |key: &[u8], bytes: &[u8]| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), bytes);
        let without_header = first.splitn(3, |byte| *byte == b',').nth(2).unwrap();
        let signature = sign(&credential(salted_password).stored_key, &[without_header, &challenge, last].join(&b','));
        let client_key = sign(salted_password, b"Client Key");
        let proof: Vec<u8> = signature.as_ref().iter().zip(client_key.as_ref()).map(|(a, b)| a ^ b).collect();
        message.extend(format!(",p={}", BASE64_STANDARD.encode(proof)).bytes());
    }
    let Answer::Done(login, _) = exchange.answer(&message, 0).ok()? else { panic!("a second challenge") };
    Some(login)
}

/// Returns whether the client answers the first message.
fn client(first: &[u8], last: &[u8]) -> bool {
    // These iteration counts are valid, and would spend the run on hashing.
    let is_slow = |count: &str| matches!(count.parse(), Ok(10_000..=1_000_000u32));
    if String::from_utf8_lossy(first).split(',').filter_map(|attribute| attribute.strip_prefix("i=")).any(is_slow) {
        return false;
    }
    let login = ScramLogin { hash: HASH, name: USER.to_owned(), password: Secret::new("password"), by_token: false };
    let (mut exchange, _) = ClientExchange::begin(ClientLogin::Scram(login), "host", "client".to_owned()).unwrap();
    let is_answered = exchange.answer(first).is_ok();
    assert!(!is_answered || exchange.answer(last).is_err(), "a forged server signature was accepted");
    is_answered
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let from_client = |header: &str, rest: &str| {
        format!("{header}{rest}\nc={},r=clientserver,x=extension", BASE64_STANDARD.encode(header))
    };
    vec![
        from_client("n,,", "n=a=2Cb=3Dc,r=client").into(),
        from_client("n,a=id,", "n=id,r=client,tokenauth=true").into(),
        format!("r=clientserver,s=c2FsdA==,i=4096\nv={}", BASE64_STANDARD.encode([0; 32])).into(),
    ]
}
