//! SCRAM at both ends, by the exchange of RFC 7677 and by what servers have taken that they should not.

use super::{
    super::{
        Mechanism,
        client::{ClientExchange, ClientLogin},
        server::{Answer, ServerExchange, Verifier},
    },
    *,
};

/// One user, and one token with the same password.
#[derive(Debug)]
struct One {
    name: &'static str,
    password: &'static str,
    salt: Vec<u8>,
    iterations: u32,
}

impl ScramUsers for One {
    fn user(&self, hash: ScramHash, name: &str) -> Option<ScramCredential> {
        let iterations = NonZeroU32::new(self.iterations).unwrap();
        let derived = || ScramCredential::of_password(hash, self.password, self.salt.clone(), iterations);
        (name == self.name).then(derived)
    }

    fn token(&self, hash: ScramHash, token_id: &str) -> Option<TokenCredential> {
        let credential = self.user(hash, token_id)?;
        Some(TokenCredential { owner: "owner".to_owned(), expires_at_ms: 1000, credential })
    }
}

fn server(hash: ScramHash, users: One, nonce: &str) -> ServerExchange {
    ServerExchange::new(Verifier::Scram(hash, Arc::new(users)), nonce.to_owned())
}

fn pencil() -> One {
    let salt = BASE64.decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
    One { name: "user", password: "pencil", salt, iterations: 4096 }
}

fn client(hash: ScramHash, name: &str, password: &str, by_token: bool) -> ClientLogin {
    ClientLogin::Scram(ScramLogin { hash, name: name.to_owned(), password: Secret::new(password), by_token })
}

const CLIENT_NONCE: &str = "rOprNGfwEbeRWgbNEkqO";
const SERVER_NONCE: &str = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";

/// The exchange of RFC 7677, section 3, byte for byte at both ends.
#[test]
fn the_published_exchange() {
    let mut server = server(ScramHash::Sha256, pencil(), SERVER_NONCE);
    let login = client(ScramHash::Sha256, "user", "pencil", false);
    let (mut client, first) = ClientExchange::begin(login, "host", CLIENT_NONCE.to_owned()).unwrap();
    assert_eq!(str::from_utf8(&first).unwrap(), "n,,n=user,r=rOprNGfwEbeRWgbNEkqO");
    let Ok(Answer::Challenge(challenge)) = server.answer(&first, 0) else { panic!("no challenge") };
    assert_eq!(
        str::from_utf8(&challenge).unwrap(),
        "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"
    );
    let last = client.answer(&challenge).unwrap().unwrap();
    assert_eq!(
        str::from_utf8(&last).unwrap(),
        "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
    );
    let Ok(Answer::Done(login, proof)) = server.answer(&last, 0) else { panic!("not let in") };
    assert_eq!(str::from_utf8(&proof).unwrap(), "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
    assert_eq!(login, Login { name: "user".to_owned(), by_token: false, expires_at_ms: None });
    assert_eq!(client.answer(&proof), Ok(None));
}

/// Both ends, whatever the names are.
fn authenticate(hash: ScramHash, users: One, login: ClientLogin, now_ms: i64) -> Result<Login, Denied> {
    assert_eq!(login.mechanism(), Mechanism::Scram(hash));
    let mut server = server(hash, users, "server");
    let (mut client, mut token) = ClientExchange::begin(login, "host", "client".to_owned()).unwrap();
    loop {
        match server.answer(&token, now_ms)? {
            Answer::Challenge(challenge) => token = client.answer(&challenge).unwrap().unwrap(),
            Answer::Done(login, proof) => {
                assert_eq!(client.answer(&proof), Ok(None));
                return Ok(login);
            }
        }
    }
}

#[test]
fn only_the_password_lets_in() {
    let hash = ScramHash::Sha512;
    let odd = || One { name: "a,b=c=2C", password: "gr\u{fc}n", salt: vec![1], iterations: 4096 };
    let login = authenticate(hash, odd(), client(hash, odd().name, odd().password, false), 0).unwrap();
    assert_eq!(login.name, odd().name);
    let reason = |login, now_ms| authenticate(hash, odd(), login, now_ms).unwrap_err();
    let denied = [
        reason(client(hash, odd().name, "green", false), 0),
        reason(client(hash, "nobody", "x", false), 0),
        reason(client(hash, "nobody", "x", true), 0),
        reason(client(hash, odd().name, odd().password, true), 1000),
    ];
    assert!(denied.iter().all(|denied| denied.told.is_none()), "{denied:?}");
    insta::assert_snapshot!(denied.map(|denied| denied.reason.to_string()).join("\n"));
}

/// KAFKA's KIP-48: the owner's name becomes the principal, and the session ends with the token.
#[test]
fn a_delegation_token_logs_its_owner_in() {
    let login = client(ScramHash::Sha256, "user", "pencil", true);
    let login = authenticate(ScramHash::Sha256, pencil(), login, 999).unwrap();
    assert_eq!(login, Login { name: "owner".to_owned(), by_token: true, expires_at_ms: Some(1000) });
}

fn after_first(message: &str) -> Result<Answer, Denied> {
    server(ScramHash::Sha256, pencil(), SERVER_NONCE).answer(message.as_bytes(), 0)
}

/// CVE-2017-12610: the authorization id became the principal.
#[test]
fn a_first_message_is_taken_at_its_word_only_where_it_may() {
    for good in ["n,,n=user,r=x", "n,a=user,n=user,r=x", "n,,n=user,r=x,foo=bar"] {
        assert!(matches!(after_first(good), Ok(Answer::Challenge(_))), "{good}");
    }
    assert_eq!(after_first("n,a=admin,n=user,r=x").unwrap_err().told.as_deref(), Some(OTHER_AUTHORIZATION_ID));
    let many = format!("n,,n=user,r=x{}", ",a=b".repeat(100));
    for bad in [
        "",
        "n",
        "n,,",
        "y,,n=user,r=x",
        "p=tls-unique,,n=user,r=x",
        "n,,n=user",
        "n,,n=user,r=",
        "n,,n=,r=x",
        "n,,m=x,n=user,r=x",
        "n,,r=x,n=user",
        "n,,n=us=er,r=x",
        "n,x=y,n=user,r=x",
        "n,,n=user,r=x,",
        &many,
    ] {
        assert_eq!(after_first(bad).unwrap_err().told, None, "{bad}");
    }
    let weak = One { iterations: 4095, ..pencil() };
    let denied = server(ScramHash::Sha256, weak, "s").answer(b"n,,n=user,r=x", 0).unwrap_err();
    assert!(denied.reason.to_string().contains("too few iterations"));
}

/// Each final message is proven by the right password; what it says is wrong. CVE-2024-56128: a nonce that only ends like the expected one
/// passed.
#[test]
fn a_final_message_must_belong_to_the_first() {
    let finish = |channel_binding: &str, nonce: &str| {
        let mut server = server(ScramHash::Sha256, pencil(), SERVER_NONCE);
        let bare = format!("n=user,r={CLIENT_NONCE}");
        let Ok(Answer::Challenge(challenge)) = server.answer(format!("n,,{bare}").as_bytes(), 0) else { panic!() };
        let without_proof = format!("c={channel_binding},r={nonce}");
        let signed = format!("{bare},{},{without_proof}", str::from_utf8(&challenge).unwrap());
        let hash = ScramHash::Sha256;
        let salted = hash.salted_password("pencil", &pencil().salt, NonZeroU32::new(4096).unwrap());
        let client_key = hash.hmac(&salted, b"Client Key");
        let proof = exclusive_or(&client_key, &hash.hmac(&hash.digest(&client_key), signed.as_bytes())).unwrap();
        server.answer(format!("{without_proof},p={}", BASE64.encode(proof)).as_bytes(), 0)
    };
    let both = format!("{CLIENT_NONCE}{SERVER_NONCE}");
    assert!(matches!(finish("biws", &both), Ok(Answer::Done(..))));
    assert!(finish("biws", &format!("x{both}")).is_err());
    assert!(finish("biws", SERVER_NONCE).is_err());
    assert!(matches!(finish("biws", &format!("{CLIENT_NONCE}{both}")), Ok(Answer::Done(..))), "librdkafka 2.0");
    assert!(finish("eSws", &both).is_err(), "y,, was not what it began with");
}

#[test]
fn a_client_believes_no_server_that_does_not_know_the_password() {
    let begin =
        || ClientExchange::begin(client(ScramHash::Sha256, "user", "pencil", false), "host", "c".to_owned()).unwrap().0;
    for bad in [
        "r=c,s=AA==,i=4096",
        "r=xs,s=AA==,i=4096",
        "r=cs,s=AA==,i=1",
        "r=cs,s=AA==,i=4000000000",
        "r=cs,s=?,i=4096",
        "x",
    ] {
        assert!(begin().answer(bad.as_bytes()).is_err(), "{bad}");
    }
    let mut client = begin();
    client.answer(b"r=cs,s=AA==,i=4096").unwrap();
    assert!(client.answer(b"v=AAAA").is_err() && client.answer(b"").is_err() && client.answer(b"e=no").is_err());
}

proptest::proptest! {
    #[test]
    fn no_bytes_make_it_panic(messages in proptest::collection::vec(".{0,60}", 2)) {
        let mut server = server(ScramHash::Sha256, pencil(), "s");
        for message in messages {
            let _ = server.answer(message.as_bytes(), 0);
        }
        let _ = client_final(&ScramLogin { hash: ScramHash::Sha256, name: String::new(), password: Secret::new(""), by_token: false }, "", "", b"r=,s=,i=");
    }

    #[test]
    fn a_name_comes_back_as_it_went(name in "[a-c=,2CD3]{0,8}") {
        proptest::prop_assert_eq!(decoded_name(&encoded_name(&name)), Some(name));
    }
}

#[test]
fn an_oversized_first_message_is_not_kept() {
    for padded in ["r=", "r=nonce,extension="] {
        let answer = |size| {
            let message = format!("n,,n=user,{padded}{}", "a".repeat(size));
            server(ScramHash::Sha256, pencil(), SERVER_NONCE).answer(message.as_bytes(), 0)
        };
        assert!(answer(1000).is_ok());
        assert!(answer(5000).unwrap_err().reason.to_string().contains("longer than"));
    }
}
