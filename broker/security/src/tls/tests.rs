//! Two ends that shake hands in memory, with certificates as users have them.

mod chains;

use std::path::Path;

use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

use super::{
    for_test::{Authority, keys, openssl, stores},
    *,
};

/// As whom a client comes in, or what either end says of the failure.
async fn shake(server: &ListenerKeys, client: &ListenerKeys, host: &str) -> Result<Option<String>, (String, String)> {
    let server = ServerTls::new(server, false, false).unwrap();
    let client = ClientTls::new(client).unwrap();
    let (near, far) = duplex(1 << 16);
    let serve = async {
        let (mut stream, name) = server.accept(far).await?;
        stream.write_all(b"!").await?;
        stream.flush().await?;
        Ok::<_, io::Error>(name)
    };
    let connect = async {
        // With version 1.3 it is the first answer that says whether the server wants this client.
        let mut stream = client.connect(host, near).await?;
        stream.read_u8().await
    };
    let (served, connected) = tokio::join!(serve, connect);
    match (served, connected) {
        (Ok(name), Ok(_)) => Ok(name),
        (served, connected) => {
            let text = |error: Option<io::Error>| error.map(|error| error.to_string()).unwrap_or_default();
            Err((text(served.err()), text(connected.err())))
        }
    }
}

fn dir() -> tempfile::TempDir {
    tempfile::tempdir().unwrap()
}

#[tokio::test]
async fn a_client_is_who_its_certificate_names() {
    let dir = dir();
    let authority = Authority::new(dir.path(), "ca");
    let broker = authority.sign("broker", "/CN=broker", "DNS:localhost,IP:127.0.0.1");
    let alice = authority.sign("alice", "/O=Acme, Inc./CN=alice", "");
    let asked = |how: &str| stores(Some(&broker), &authority.pem(), &format!("ssl.client.auth={how}"));
    let (with, without) = (stores(Some(&alice), &authority.pem(), ""), stores(None, &authority.pem(), ""));
    let named = Ok(Some("CN=alice,O=Acme\\, Inc.".to_owned()));
    assert_eq!(shake(&asked("required"), &with, "localhost").await, named);
    assert_eq!(shake(&asked("requested"), &with, "127.0.0.1").await, named);
    assert_eq!(shake(&asked("requested"), &without, "localhost").await, Ok(None));
    assert_eq!(shake(&asked("none"), &with, "localhost").await, Ok(None));
    let rules = "ssl.client.auth=required\nssl.principal.mapping.rules=RULE:^CN=([^,]*),.*$/$1/U";
    assert_eq!(
        shake(&stores(Some(&broker), &authority.pem(), rules), &with, "localhost").await,
        Ok(Some("ALICE".to_owned()))
    );
    let old = stores(
        None,
        &authority.pem(),
        "ssl.protocol=TLSv1.2\nssl.cipher.suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
    );
    assert_eq!(shake(&asked("none"), &old, "localhost").await, Ok(None));
}

#[tokio::test]
async fn what_fails_is_said_in_plain_words() {
    let dir = dir();
    let (authority, other) = (Authority::new(dir.path(), "ca"), Authority::new(dir.path(), "other"));
    let broker = authority.sign("broker", "/CN=broker", "DNS:kafka1.example.com");
    let stranger = other.sign("stranger", "/CN=stranger", "");
    let server =
        stores(Some(&broker), &authority.pem(), "ssl.client.auth=required\nssl.principal.mapping.rules=RULE:x/y/");
    let mut told = Vec::new();
    for (what, client, host) in [
        ("another host", stores(None, &authority.pem(), ""), "localhost"),
        ("another authority", stores(None, &other.pem(), ""), "kafka1.example.com"),
        ("no client certificate", stores(None, &authority.pem(), ""), "kafka1.example.com"),
        ("a stranger", stores(Some(&stranger), &authority.pem(), ""), "kafka1.example.com"),
        ("no rule", stores(Some(&broker), &authority.pem(), ""), "kafka1.example.com"),
        ("no version", stores(Some(&broker), &authority.pem(), "ssl.enabled.protocols=TLSv1.2"), "kafka1.example.com"),
    ] {
        let server = match what {
            "no version" => stores(Some(&broker), &authority.pem(), "ssl.enabled.protocols=TLSv1.3"),
            _ => server.clone(),
        };
        let (server, client) = shake(&server, &client, host).await.unwrap_err();
        told.push(format!("{what}\n    server: {server}\n    client: {client}"));
    }
    insta::assert_snapshot!(told.join("\n"));
}

/// Java takes all of these, and webpki none.
#[tokio::test]
async fn old_certificates_do() {
    let dir = dir();
    let path = |name: &str| dir.path().join(name).display().to_string();
    let authority = Authority::new(dir.path(), "ca");
    // Made as in many a tutorial.
    openssl(
        &format!(
            "req -new -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=localhost -keyout {} -out {}",
            path("v1.key"),
            path("v1.csr")
        ),
        &[],
    );
    openssl(
        &format!(
            "x509 -req -in {} -CA {} -CAkey {} -CAcreateserial -days 30 -out {}",
            path("v1.csr"),
            path("ca.pem"),
            path("ca.key"),
            path("v1.crt")
        ),
        &[],
    );
    let store = ["v1.key", "v1.crt"].map(|name| std::fs::read_to_string(path(name)).unwrap()).concat();
    std::fs::write(path("v1.pem"), store).unwrap();
    let version_1 = path("v1.pem");
    let common_name = authority.sign("common", "/CN=localhost", "");
    let itself = Authority::new(dir.path(), "itself");
    let own = ["itself.key", "itself.pem"].map(|name| std::fs::read_to_string(path(name)).unwrap()).concat();
    std::fs::write(path("own.pem"), own).unwrap();

    for (own, trusted, name) in [
        (Path::new(&version_1), authority.pem(), "CN=localhost"),
        (&common_name, authority.pem(), "CN=localhost"),
        (Path::new(&path("own.pem")), itself.pem(), "CN=itself"),
    ] {
        for version in ["TLSv1.2", "TLSv1.3"] {
            let more = format!("ssl.client.auth=required\nssl.enabled.protocols={version}");
            let keys = stores(Some(own), &trusted, &more);
            let host = name.trim_start_matches("CN=");
            assert_eq!(shake(&keys, &keys, host).await, Ok(Some(name.to_owned())), "{version} {}", own.display());
            let (_, other_host) = shake(&keys, &keys, "example.com").await.unwrap_err();
            assert!(other_host.contains("host"), "{other_host}");
        }
        ServerTls::new(&stores(Some(own), &trusted, "ssl.client.auth=required"), false, true).unwrap();
    }
    let stranger = Authority::new(dir.path(), "ca2");
    let server = stores(Some(Path::new(&version_1)), &authority.pem(), "");
    let (_, refused) = shake(&server, &stores(None, &stranger.pem(), ""), "localhost").await.unwrap_err();
    assert!(refused.contains("it is not signed by a CA in the truststore"), "{refused}");
}

/// A small cluster has its clients' own certificates in the trust store. Each speaks for itself alone.
#[tokio::test]
async fn who_is_trusted_speaks_for_nobody_else() {
    let dir = dir();
    let path = |name: &str| dir.path().join(name).display().to_string();
    let authority = Authority::new(dir.path(), "ca");
    let broker = authority.sign("broker", "/CN=broker", "DNS:localhost");
    for extension in ["basicConstraints=critical,CA:false", "extendedKeyUsage=clientAuth", "keyUsage=digitalSignature"]
    {
        // The last one is an authority by its constraints, and must not sign all the same.
        let arguments = format!(
            "req -x509 -config /dev/null -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 30 -subj /CN=alice -keyout {} -out {} \
             -addext subjectKeyIdentifier=hash -addext {extension}{}",
            path("alice.key"),
            path("alice.pem"),
            if extension.starts_with("keyUsage") { " -addext basicConstraints=critical,CA:true" } else { "" }
        );
        std::fs::write(path("config"), "[req]\ndistinguished_name=name\n[name]\n").unwrap();
        openssl(&arguments.replace("/dev/null", &path("config")), &[]);
        let alice = Authority::at(dir.path(), "alice");
        let forged = alice.sign("forged", "/CN=admin", "DNS:localhost");
        let own = ["alice.key", "alice.pem"].map(|name| std::fs::read_to_string(path(name)).unwrap()).concat();
        std::fs::write(path("own.pem"), own).unwrap();

        let server = stores(Some(&broker), &alice.pem(), "ssl.client.auth=required");
        let as_admin = shake(&server, &stores(Some(&forged), &authority.pem(), ""), "localhost").await;
        let (refused, _) = as_admin.unwrap_err();
        assert!(refused.contains("it is not signed by a CA in the truststore"), "{extension}: {refused}");
        let herself = stores(Some(Path::new(&path("own.pem"))), &authority.pem(), "");
        let herself = shake(&server, &herself, "localhost");
        assert_eq!(herself.await, Ok(Some("CN=alice".to_owned())), "{extension}");
        // Nor may she pose as a broker to whom trusts her.
        let posed = shake(&stores(Some(&forged), &alice.pem(), ""), &stores(None, &alice.pem(), ""), "localhost").await;
        let (_, refused) = posed.unwrap_err();
        assert!(refused.starts_with("the peer's certificate was rejected: "), "{extension}: {refused}");
    }
}

#[test]
fn new_certificates_are_taken_if_they_do() {
    let dir = dir();
    let authority = Authority::new(dir.path(), "ca");
    let broker = authority.sign("broker", "/CN=broker", "DNS:a");
    let keys = stores(Some(&broker), &authority.pem(), "ssl.client.auth=required");
    let tls = ServerTls::new(&keys, false, true).unwrap();
    let served = || tls.live().certificate.hosts.join(",");

    authority.sign("broker", "/CN=broker", "DNS:a,DNS:b");
    tls.renew(&keys).unwrap();
    assert_eq!(served(), "a,b");

    let mut refused = Vec::new();
    authority.sign("broker", "/CN=broker", "DNS:b");
    refused.push(tls.renew(&keys).unwrap_err());
    authority.sign("broker", "/CN=other", "DNS:a,DNS:b");
    refused.push(tls.renew(&keys).unwrap_err());
    Authority::new(dir.path(), "new").sign("broker", "/CN=broker", "DNS:a,DNS:b");
    refused.push(tls.renew(&keys).unwrap_err());
    std::fs::write(&broker, "half of a fi").unwrap();
    refused.push(tls.renew(&keys).unwrap_err());
    assert_eq!(served(), "a,b");
    let refused = refused.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n");
    insta::assert_snapshot!(refused.replace(&dir.path().display().to_string(), "DIR"));
}

#[test]
fn a_store_reads_the_same_as_text() {
    let dir = dir();
    let authority = Authority::new(dir.path(), "ca");
    let broker = authority.sign("broker", "/CN=broker", "DNS:a");
    let stores = as_pem(&stores(Some(&broker), &authority.pem(), "")).unwrap();
    let (chain, key) = stores.identity.unwrap();
    assert_eq!(key.reveal().to_owned() + &chain, std::fs::read_to_string(&broker).unwrap());
    assert_eq!(stores.trusted.unwrap(), std::fs::read_to_string(authority.pem()).unwrap());
}

#[test]
fn what_is_missing_is_named() {
    let dir = dir();
    let authority = Authority::new(dir.path(), "ca");
    let broker = authority.sign("broker", "/CN=broker", "DNS:a");
    let own = format!("ssl.keystore.location={}\n", broker.display());
    let refused = [
        String::new(),
        format!("{own}ssl.client.auth=required"),
        format!("{own}ssl.client.auth=always"),
        format!("{own}ssl.enabled.protocols=TLSv1.1"),
        format!("{own}ssl.cipher.suites=TLS_RSA_WITH_AES_128_CBC_SHA"),
        format!("{own}ssl.principal.mapping.rules=RULE:a/b"),
        format!("{own}ssl.keystore.key=x"),
    ]
    .map(|text| ServerTls::new(&keys(&text), false, false).unwrap_err().to_string());
    insta::assert_snapshot!(refused.join("\n"));
}

#[test]
fn a_certificate_is_judged_before_clients_do() {
    let dir = dir();
    let authority = Authority::new(dir.path(), "ca");
    let problems = |store: &Path, host, day| {
        let tls = ServerTls::new(&stores(Some(store), &authority.pem(), ""), false, false).unwrap();
        let end = std::time::Duration::from_secs(tls.expires_at() as u64);
        let now = SystemTime::UNIX_EPOCH + end - std::time::Duration::from_secs(24 * 3600) * day;
        let day = explain::day(UnixTime::since_unix_epoch(end));
        tls.problems(Some(host), now).join("\n").replace(&day, "DAY")
    };
    let good = authority.sign("good", "/CN=broker", "DNS:*.example.com,IP:127.0.0.1");
    assert_eq!(problems(&good, "kafka1.example.com", 40) + &problems(&good, "127.0.0.1", 40), "");
    let common = authority.sign("common", "/CN=broker", "");
    insta::assert_snapshot!([problems(&good, "kafka", 2), problems(&common, "broker", 40)].join("\n"));
}

#[test]
fn an_empty_list_of_protocols_means_the_default() {
    assert_eq!(allowed(&keys("ssl.enabled.protocols="), End::Server).unwrap().1, [&TLS13, &TLS12]);
}
