//! What needs no KDC. With one: `compat-tests/tests/real/security/kerberos.rs`.

use super::*;
use crate::{sasl::jaas::parse_property, tls::for_test::keys};

fn names(rules: &str) -> Result<LocalNames, String> {
    LocalNames::parse(rules, Some("ACME".to_owned()))
}

#[test]
fn the_first_rule_that_applies_names_the_user() {
    for (rules, principal, user) in [
        ("DEFAULT", "ann@ACME", Some("ann")),
        ("DEFAULT", "kafka/host@ACME", Some("kafka")),
        ("DEFAULT", "ann@OTHER", None),
        ("DEFAULT", "kafka/a/b@ACME", None),
        ("DEFAULT", r"kafka\@ACME@OTHER", None),
        ("RULE:[1:$1@$0](.*@OTHER)s/@.*// , DEFAULT", "ann@OTHER", Some("ann")),
        ("RULE:[1:$1@$0](.*@OTHER)s/@.*//,DEFAULT", "ann@OTHERS", None),
        ("RULE:[1:$1@$0](.*@OTHER)s/@.*//,DEFAULT", "ann/host@OTHER", None),
        ("RULE:[2:$2-$1]/U", "app/host@OTHER", Some("HOST-APP")),
        ("RULE:[1:$1]s/(?<first>.).*/${first}/", "ann@ACME", Some("a")),
        ("RULE:[1:$1]s/(.).*/${first}/,DEFAULT", "ann@ACME", None),
        ("RULE:[1:$1]s/n/N/", "ann@ACME", Some("aNn")),
        ("RULE:[1:$1]s/(N)/$1-/g/L", "ANN@ACME", Some("an-n-")),
        ("RULE:[1:$1@$0],DEFAULT", "ann@ACME", None),
    ] {
        assert_eq!(names(rules).unwrap().of(principal).as_deref(), user, "{rules} on {principal}");
    }
}

#[test]
fn what_cannot_work_is_named() {
    let login = |options: &str, more: &str| {
        let module = parse_property(&format!("{} required {options};", MODULES[0])).unwrap();
        let Err(SaslError::Config(message)) = KerberosLogin::read(&[module], &keys(more)) else { panic!("{options}") };
        message
    };
    let told = [
        names("RULE:[1:$1]s/a/b").unwrap_err(),
        names("RULE:[1:$2]").unwrap_err(),
        names("RULE:[1:$1]s/[//").unwrap_err(),
        Identity::read(&[]).unwrap_err().to_string(),
        login("useKeyTab=true keyTab=\"/a\"", ""),
        login("useTicketCache=true", ""),
        login("useTicketCache=true serviceName=a", "sasl.kerberos.service.name=b"),
    ];
    insta::assert_snapshot!(told.join("\n"));
}

/// An end that knows the other one after one token, and signs by a `#`.
#[derive(Debug)]
struct Model {
    proof: &'static [u8],
    is_complete: bool,
}

impl Context for Model {
    fn step(&mut self, _: &[u8]) -> Result<Vec<u8>, SaslError> {
        self.is_complete = true;
        Ok(self.proof.to_vec())
    }

    fn is_complete(&self) -> bool {
        self.is_complete
    }

    fn client(&self) -> Result<String, SaslError> {
        Ok("ann@ACME".to_owned())
    }

    fn wrap(&mut self, message: &[u8]) -> Result<Vec<u8>, SaslError> {
        Ok([b"#", message].concat())
    }

    fn unwrap(&mut self, token: &[u8]) -> Result<Vec<u8>, SaslError> {
        Ok(token.strip_prefix(b"#").ok_or(SaslError::authentication("it is not signed"))?.to_vec())
    }
}

fn server(proof: &'static [u8]) -> Accepting {
    let acceptor = Acceptor { principal: String::new(), keytab: String::new(), names: names("DEFAULT").unwrap() };
    Accepting {
        acceptor: Arc::new(acceptor),
        context: Box::new(Model { proof, is_complete: false }),
        has_offered: false,
    }
}

#[test]
fn both_ends_prove_who_they_are_and_agree_on_no_layer() {
    let (mut server, mut client) = (server(b"proof"), Initiating(Box::new(Model { proof: b"", is_complete: false })));
    assert_eq!(server.answer(b"ticket"), Ok((b"proof".to_vec(), None)));
    assert_eq!(client.answer(b"proof"), Ok((Vec::new(), false)));
    assert_eq!(server.answer(b""), Ok((b"#\x01\0\0\0".to_vec(), None)));
    assert_eq!(client.answer(b"#\x07\0\x10\0"), Ok((b"#\x01\0\0\0".to_vec(), true)));
    assert_eq!(server.answer(b"#\x01\0\0\0").unwrap().1.unwrap().name, "ann");
}

#[test]
fn a_ticket_lets_nobody_in_but_its_owner_who_has_its_key() {
    let user = |choice: &[u8]| {
        // Java's client asks for no proof.
        let mut server = server(b"");
        assert_eq!(server.answer(b"ticket"), Ok((b"#\x01\0\0\0".to_vec(), None)));
        server.answer(choice).ok().map(|(_, login)| login.unwrap().name)
    };
    assert_eq!(user(b"#\x01\0\0\0admin@ACME").as_deref(), Some("ann"));
    assert_eq!([user(b"\x01\0\0\0"), user(b"#\x04\0\0\0"), user(b"#\x01")], [None, None, None]);
}
