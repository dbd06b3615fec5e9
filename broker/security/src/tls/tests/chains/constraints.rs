//! Name and policy constraints. Unless a test says otherwise, the trust manager of Java 17 gives the same verdicts.

use super::*;

const DNS: &str = "nameConstraints=critical,permitted;DNS:a.test";
const NOT_DNS: &str = "nameConstraints=excluded;DNS:a.test";
const IP: &str = "nameConstraints=permitted;IP:10.0.0.0/255.0.0.0";
const EMAIL: &str = "nameConstraints=permitted;email:a.test";
const DIRECTORY: &str = "nameConstraints=permitted;dirName:name [name] O=Acme";
const NOT_DIRECTORY: &str = "nameConstraints=excluded;dirName:name [name] O=Acme";

/// An issuer's extensions, and the subject, the extensions and the acceptance of each certificate that it signs.
type Cases<'a> = (&'a str, &'a [(&'a str, &'a str, bool)]);

/// Fails with all client certificates that get another verdict than the expected one.
fn check_clients(cases: &[Cases<'_>], refusal: &str) {
    let pki = Pki::new();
    let mut wrong = Vec::new();
    for (constraints, clients) in cases {
        pki.issue("issuer", "root", EC, &format!("{CA} {constraints}"), "");
        for (subject, extensions, is_accepted) in *clients {
            let store = pki.issue("client", "issuer", EC, extensions, &format!("-subj {subject}"));
            let (verifier, chain) = pki.verifier_and_chain(&store);
            match verifier.verify_client_cert(&chain[0], &chain[1..], UnixTime::now()) {
                Ok(_) if *is_accepted => {}
                Err(error) if !is_accepted && format!("{error:?}").contains(refusal) => {}
                outcome => wrong.push(format!("{constraints} > {subject} {extensions}: {outcome:?}")),
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn name_constraints_apply_to_the_subject_and_the_alternative_names() {
    let cases: &[Cases<'_>] = &[
        (
            DNS,
            &[
                ("/CN=x.A.test", "", true),
                ("/CN=admin", "", false),
                ("/CN=admin", CLIENT, false),
                ("/CN=xa.test", CLIENT, false),
                ("/CN=x.a.test/CN=admin", CLIENT, false),
                ("/CN=b+CN=x.a.test", CLIENT, false),
                ("/CN=not_a_host", CLIENT, true),
                ("/CN=12345", CLIENT, true),
                ("/CN=admin", "subjectAltName=DNS:*.a.test", true),
                ("/CN=admin", "subjectAltName=IP:10.0.0.1", false),
                ("/CN=a.test", "subjectAltName=DNS:a.test,DNS:b.test", false),
            ],
        ),
        (NOT_DNS, &[("/CN=x.a.test", CLIENT, false), ("/CN=b.test", CLIENT, true)]),
        ("nameConstraints=permitted;DNS:.a.test", &[("/CN=x.a.test", CLIENT, true), ("/CN=a.test", CLIENT, false)]),
        (
            IP,
            &[
                ("/CN=10.1.2.3", CLIENT, true),
                ("/CN=11.1.2.3", CLIENT, false),
                ("/CN=a", "subjectAltName=IP:::1", false),
            ],
        ),
        (
            EMAIL,
            &[
                ("/emailAddress=x@b.test", CLIENT, false),
                ("/CN=a", "subjectAltName=email:x@a.test", true),
                ("/CN=a", "subjectAltName=email:x@y.a.test", false),
            ],
        ),
        (DIRECTORY, &[("/O=ACME/CN=a", "", true), ("/CN=a/O=Acme", CLIENT, false)]),
        (NOT_DIRECTORY, &[("/O=acme/CN=a", CLIENT, false), ("/O=Other/CN=a", CLIENT, true)]),
        (
            "nameConstraints=excluded;URI:a.test",
            &[("/CN=a", "subjectAltName=URI:spiffe://a.test/x", false), ("/CN=a", CLIENT, true)],
        ),
        // Permits the empty DNS name.
        ("nameConstraints=DER:3006a00430028200", &[("/CN=a", CLIENT, false)]),
        // Permits DNS:a, with a maximum distance.
        ("nameConstraints=DER:300aa0083006820161810101", &[("/CN=a", CLIENT, false)]),
    ];
    check_clients(cases, "NameConstraints");
}

#[test]
fn a_required_policy_must_be_valid_for_the_whole_chain() {
    let cases: &[Cases<'_>] = &[
        (
            "policyConstraints=requireExplicitPolicy:0 certificatePolicies=1.2.3",
            &[
                ("/CN=a", "certificatePolicies=1.2.3", true),
                ("/CN=a", "certificatePolicies=2.5.29.32.0", true),
                ("/CN=a", "certificatePolicies=1.2.4", false),
                ("/CN=a", "", false),
            ],
        ),
        ("policyConstraints=requireExplicitPolicy:1", &[("/CN=a", CLIENT, false)]),
        (
            "policyConstraints=critical,requireExplicitPolicy:2",
            &[("/CN=a", CLIENT, true), ("/CN=a", "policyConstraints=requireExplicitPolicy:0", false)],
        ),
        (
            "policyConstraints=requireExplicitPolicy:0 certificatePolicies=2.5.29.32.0 inhibitAnyPolicy=0",
            &[
                ("/CN=a", "certificatePolicies=1.2.3", true),
                // As RFC 5280 requires. Java accepts it.
                ("/CN=a", "certificatePolicies=2.5.29.32.0", false),
            ],
        ),
        (
            "policyConstraints=requireExplicitPolicy:0 certificatePolicies=1.2.3 policyMappings=1.2.3:1.2.4",
            &[("/CN=a", "certificatePolicies=1.2.4", true), ("/CN=a", "certificatePolicies=1.2.3", false)],
        ),
        ("certificatePolicies=1.2.3 policyMappings=1.2.3:2.5.29.32.0", &[("/CN=a", CLIENT, false)]),
    ];
    check_clients(cases, "Policy");
}

#[test]
fn an_empty_subject_needs_critical_alternative_names() {
    let cases: &[Cases<'_>] = &[(
        "",
        &[("/", CLIENT, false), ("/", "subjectAltName=DNS:a", false), ("/", "subjectAltName=critical,DNS:a", true)],
    )];
    check_clients(cases, "EmptySubject");
}

/// Stricter than Java, which ignores the constraints of a trusted CA, and does not apply any to a common name with a wildcard.
#[tokio::test]
async fn a_verified_host_name_satisfies_the_constraints_of_every_issuer() {
    let pki = Pki::new();
    pki.issue("issuer", "root", EC, &format!("{CA} {DNS}"), "");
    let issuer = pki.dir.path().join("issuer.crt");
    for (name, extensions, host, is_accepted) in [
        ("x.a.test", "", "x.a.test", true),
        ("x.b.test", "", "x.b.test", false),
        ("*.b.test", "extendedKeyUsage=serverAuth", "x.b.test", false),
    ] {
        let store = pki.issue("server", "issuer", EC, extensions, &format!("-subj /CN={name}"));
        for trusted in [&issuer, &pki.root] {
            let outcome = shake(&stores(Some(&store), trusted, ""), &stores(None, trusted, ""), host).await;
            assert_eq!(outcome.is_ok(), is_accepted, "{name} under {trusted:?}: {outcome:?}");
        }
    }
}

/// Java ignores the constraints of a trusted CA.
#[test]
fn a_trusted_authority_constrains_a_client_but_not_its_common_name() {
    let mut pki = Pki::new();
    pki.issue("issuer", "root", EC, &format!("{CA} {DNS},permitted;dirName:name [name] O=Acme"), "");
    pki.root = pki.dir.path().join("issuer.crt");
    for (subject, extensions, is_accepted) in [
        ("/O=Other/CN=alice", "", false),
        ("/O=Acme/CN=alice", CLIENT, true),
        ("/O=Acme/CN=alice", "subjectAltName=DNS:b.test", false),
    ] {
        let store = pki.issue("client", "issuer", EC, extensions, &format!("-subj {subject}"));
        let (verifier, chain) = pki.verifier_and_chain(&store);
        let outcome = verifier.verify_client_cert(&chain[0], &[], UnixTime::now());
        assert_eq!(outcome.is_ok(), is_accepted, "{subject} {extensions}: {outcome:?}");
    }
}

#[tokio::test]
async fn a_dns_name_does_not_stand_for_an_ip_address() {
    let pki = Pki::new();
    let store = pki.chain(&["certificatePolicies=critical,1.2.3.4 subjectAltName=DNS:127.0.0.1"]);
    shake(&stores(Some(&store), &pki.root, ""), &stores(None, &pki.root, ""), "127.0.0.1").await.unwrap_err();
}
