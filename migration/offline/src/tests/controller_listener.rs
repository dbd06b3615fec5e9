//! `plan` authenticates to the controller listener of the new file, while the cluster still runs.

use kedge_security::tls::for_test::Authority;

use super::world::World;

const AUTHORIZER: &str = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer";
const PLAIN_MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";

/// The problems of voter 1 in a quorum of two, whose controller listener has this protocol and these settings.
fn problems(protocol: &str, lines: &str) -> String {
    let world = World::new(&[1, 2]);
    let map = format!("listener.security.protocol.map=PLAINTEXT:PLAINTEXT,QUORUM:{protocol}");
    world.edit_file(1, |text| format!("{text}controller.listener.names=QUORUM\n{map}\n{lines}\n"));
    let report = world.plan(1, &world.options(&[1, 2])).unwrap();
    let problems = report.problems.iter().filter(|problem| ["KM916", "KM917"].contains(&problem.code.as_str()));
    let shown: String = problems.map(|problem| format!("{} {}\n", problem.code, problem.places.join("; "))).collect();
    assert!(!shown.contains("hunter2"), "{shown}");
    shown
}

#[track_caller]
fn assert_blocked(problems: &str, reason: &str) {
    assert!(problems.starts_with("KM916") && problems.contains(reason), "{reason}: {problems}");
}

#[test]
fn tls_settings_with_which_no_leader_is_elected_block() {
    let dir = tempfile::tempdir().unwrap();
    let authority = Authority::new(dir.path(), "ca");
    let stranger = Authority::new(dir.path(), "stranger");
    let working = format!(
        "ssl.keystore.location={}\nssl.truststore.location={}\nssl.client.auth=required\n{AUTHORIZER}\n\
         super.users=User:admin;User:CN=kafka1",
        authority.sign("kafka1", "/CN=kafka1", "DNS:kafka1").display(),
        authority.pem().display()
    );
    assert_eq!(problems("SSL", &working), "");
    let other_host = authority.sign("other", "/CN=kafka1", "DNS:other");
    for (change, reason) in [
        ("super.users=User:admin".to_owned(), "User:CN=kafka1"),
        ("ssl.client.auth=none".to_owned(), "User:ANONYMOUS"),
        ("ssl.keystore.location=/missing/kafka1.p12".to_owned(), "/missing/kafka1.p12"),
        (format!("ssl.keystore.location={}", other_host.display()), "handshake"),
        (format!("ssl.truststore.location={}", stranger.pem().display()), "handshake"),
    ] {
        assert_blocked(&problems("SSL", &format!("{working}\n{change}")), reason);
    }
    let with_plugin = format!("{working}\nsuper.users=User:admin\nprincipal.builder.class=com.example.Names");
    assert!(problems("SSL", &with_plugin).starts_with("KM917"));
}

/// What Java may be able to read only warns (KM917), and what no program can use blocks (KM916).
#[test]
fn whether_a_tls_failure_blocks_does_not_depend_on_names_of_files_or_hosts() {
    let dir = tempfile::tempdir().unwrap();
    let authority = Authority::new(dir.path(), "ca");
    let with_keystore = |path: &std::path::Path| {
        let (path, trusted) = (path.display(), authority.pem());
        problems("SSL", &format!("ssl.keystore.location={path}\nssl.truststore.location={}", trusted.display()))
    };
    let jceks = dir.path().join("without-password.jceks");
    std::fs::write(&jceks, [0xce; 8]).unwrap();
    let of_jceks = with_keystore(&jceks);
    assert!(of_jceks.starts_with("KM917") && of_jceks.contains("JCEKS"), "{of_jceks}");

    let jks = dir.path().join("kafka1.jks");
    std::fs::write(&jks, [0xfe, 0xed, 0xfe, 0xed]).unwrap();
    assert_blocked(&with_keystore(&jks), "ssl.keystore.password");

    let other_host = authority.sign("other", "/CN=kafka1", "DNS:supported.example");
    assert_blocked(&with_keystore(&other_host), "it is valid for supported.example");
}

#[test]
fn plain_settings_with_which_no_leader_is_elected_block() {
    let jaas = |options: &str| format!("listener.name.quorum.plain.sasl.jaas.config={PLAIN_MODULE} {options};");
    let without_jaas = format!(
        "sasl.mechanism.controller.protocol=PLAIN\nsasl.enabled.mechanisms=PLAIN\n{AUTHORIZER}\nsuper.users=User:node"
    );
    let working = format!("{without_jaas}\n{}", jaas(r#"username="node" password="hunter2" user_node="hunter2""#));
    assert_eq!(problems("SASL_PLAINTEXT", &working), "");
    assert_blocked(&problems("SASL_PLAINTEXT", &without_jaas), "KAFKA_OPTS");
    for (change, reason) in [
        ("super.users=User:admin".to_owned(), "User:node"),
        ("sasl.enabled.mechanisms=SCRAM-SHA-512".to_owned(), "sasl.enabled.mechanisms"),
        (jaas(r#"user_node="hunter2""#), "username"),
        (jaas(r#"username="node" password="hunter2" user_node="other""#), "password of user"),
    ] {
        assert_blocked(&problems("SASL_PLAINTEXT", &format!("{working}\n{change}")), reason);
    }
}
