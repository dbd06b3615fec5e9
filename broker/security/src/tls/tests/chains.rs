//! Which certificate chains are accepted, in both versions of TLS.

mod constraints;
mod mutations;

use std::{fs, path::PathBuf};

use rustls::server::danger::ClientCertVerifier;

use super::*;

const EC: &str = "ec -pkeyopt ec_paramgen_curve:prime256v1";
const CA: &str = "basicConstraints=critical,CA:TRUE";
const CLIENT: &str = "extendedKeyUsage=clientAuth";

/// A root CA named `root`, and a listener that requires certificates from it.
struct Pki {
    dir: tempfile::TempDir,
    root: PathBuf,
    server: ListenerKeys,
}

impl Pki {
    fn new() -> Pki {
        let dir = dir();
        let root = Authority::new(dir.path(), "root");
        let broker = root.sign("broker", "/CN=broker", "DNS:localhost");
        Pki { server: stores(Some(&broker), &root.pem(), "ssl.client.auth=required"), root: root.pem(), dir }
    }

    /// Issues a certificate, and returns a key store with its chain. Blanks separate the extensions.
    fn issue(&self, name: &str, issuer: &str, key: &str, extensions: &str, flags: &str) -> PathBuf {
        let own = self.dir.path().join(name).display().to_string();
        let issuer = self.dir.path().join(issuer).display().to_string();
        openssl(&format!("req -new -newkey {key} -nodes -subj /CN={name} -keyout {own}.key -out {own}.csr"), &[]);
        fs::write(format!("{own}.ext"), extensions.replace(' ', "\n")).unwrap();
        let file = if extensions.is_empty() { String::new() } else { format!("-extfile {own}.ext") };
        let signer = format!("-CA {issuer}.pem -CAkey {issuer}.key");
        openssl(&format!("x509 -req -in {own}.csr {signer} {file} {flags} -out {own}.crt"), &[]);
        let read = |path: String| fs::read_to_string(path).unwrap();
        let chain = read(format!("{own}.crt")) + &read(format!("{issuer}.pem"));
        fs::write(format!("{own}.pem"), &chain).unwrap();
        let store = PathBuf::from(format!("{own}.store"));
        fs::write(&store, read(format!("{own}.key")) + &chain).unwrap();
        store
    }

    /// Issues a chain from the root down, with these extensions for each certificate.
    fn chain(&self, extensions: &[&str]) -> PathBuf {
        let names = ["root", "first", "second", "third"];
        let mut store = PathBuf::new();
        for (pair, extensions) in names.windows(2).zip(extensions) {
            store = self.issue(pair[1], pair[0], EC, extensions, "");
        }
        store
    }

    /// The listener's verifier, and the chain in a key store.
    fn verifier_and_chain(&self, store: &Path) -> (ClientVerifier, Vec<CertificateDer<'static>>) {
        let material = Material::read(&stores(Some(store), &self.root, ""), End::Server).unwrap();
        let verifier = ClientVerifier::new(material.trust(material.trusted.as_ref().unwrap()), true);
        (verifier, material.identity.unwrap().cert.clone())
    }

    async fn check(&self, store: &Path, refusal: Option<&str>, case: &str) {
        for version in ["TLSv1.2", "TLSv1.3"] {
            let client = stores(Some(store), &self.root, &format!("ssl.enabled.protocols={version}"));
            match (shake(&self.server, &client, "localhost").await, refusal) {
                (Ok(Some(_)), None) => {}
                (Err((reason, _)), Some(expected)) if reason.contains(expected) => {}
                (outcome, _) => panic!("{case}, {version}: {outcome:?}"),
            }
        }
    }
}

#[tokio::test]
async fn chains_of_private_authorities_are_accepted() {
    let pki = Pki::new();
    for chain in [
        &[CA, ""][..],
        &[CA],
        &["extendedKeyUsage=anyExtendedKeyUsage"],
        &["certificatePolicies=critical,1.2.3.4"],
        &["keyUsage=critical,digitalSignature nsCertType=client"],
        &[&format!("{CA} extendedKeyUsage=serverAuth"), CLIENT],
        &[&format!("{CA},pathlen:1"), &format!("{CA},pathlen:0"), CLIENT],
        &[&format!("{CA} nameConstraints=critical,permitted;DNS:a.test"), "subjectAltName=DNS:x.a.test"],
    ] {
        pki.check(&pki.chain(chain), None, &chain.join(" > ")).await;
    }
}

#[tokio::test]
async fn restrictions_in_a_chain_are_enforced() {
    let pki = Pki::new();
    for (chain, refusal) in [
        (&["keyUsage=keyEncipherment"][..], "digitalSignature"),
        (&["nsCertType=server"], "nsCertType"),
        (&["extendedKeyUsage=serverAuth"], "extendedKeyUsage"),
        (&["1.2.3.4=critical,ASN1:NULL"], "critical extension 1.2.3.4"),
        (&[&format!("{CA} 1.2.3.4=critical,ASN1:NULL"), ""], "critical extension 1.2.3.4"),
        (&[&format!("{CA} keyUsage=digitalSignature"), CLIENT], "may not sign"),
        (&[CLIENT, CLIENT], "may not sign"),
        (&["", ""], "may not sign"),
        (&[&format!("{CA},pathlen:0"), CA, ""], "pathlen"),
        (&[&format!("{CA} nameConstraints=permitted;DNS:a.test"), "subjectAltName=DNS:b.test"], "nameConstraints"),
        (&[&format!("{CA} policyConstraints=critical,requireExplicitPolicy:0"), CLIENT], "policyConstraints"),
    ] {
        pki.check(&pki.chain(chain), Some(refusal), &chain.join(" > ")).await;
    }
    pki.check(&pki.issue("old", "root", EC, CLIENT, "-days -1"), Some("it has expired"), "never valid").await;
}

#[tokio::test]
async fn every_signature_of_a_chain_is_verified() {
    let pki = Pki::new();
    let other = Pki::new();
    let store = other.chain(&[CA, ""]);
    pki.check(&store, Some("does not match"), "another root with the same name").await;
    pki.chain(&[CA]);
    let parts = [(&other, "second.key"), (&other, "second.crt"), (&pki, "first.pem")];
    let parts = parts.map(|(pki, file)| fs::read_to_string(pki.dir.path().join(file)).unwrap());
    fs::write(&store, parts.concat()).unwrap();
    pki.check(&store, Some("does not match"), "another intermediate with the same name").await;
}

#[test]
fn every_validity_period_of_a_chain_is_checked() {
    let pki = Pki::new();
    pki.issue("issuer", "root", EC, CA, "-days 2");
    let store = pki.issue("client", "issuer", EC, "", "-days 9");
    let (verifier, chain) = pki.verifier_and_chain(&store);
    let is_valid_in = |days: i64| {
        let seconds = UnixTime::now().as_secs().saturating_add_signed(days * 86_400);
        let time = UnixTime::since_unix_epoch(std::time::Duration::from_secs(seconds));
        verifier.verify_client_cert(&chain[0], &chain[1..], time).is_ok()
    };
    assert_eq!([-1, 1, 3, 10].map(is_valid_in), [false, true, false, false]);
}

#[test]
fn a_certificate_is_useless_without_its_key() {
    let pki = Pki::new();
    let store = pki.chain(&[CA, ""]);
    let server = Server::read(&pki.server, false).unwrap();
    let other_key = Material::read(&pki.server, End::Server).unwrap().identity.unwrap().key.clone();
    for version in ["TLSv1.2", "TLSv1.3"] {
        let keys = stores(Some(&store), &pki.root, &format!("ssl.enabled.protocols={version}"));
        let mut client = Server::read(&keys, false).unwrap();
        shake_hands(&server, &client).unwrap();
        let mut material = Material::read(&keys, End::Client).unwrap();
        Arc::make_mut(material.identity.as_mut().unwrap()).key = other_key.clone();
        client.client = Arc::new(material.client(false).unwrap());
        assert!(shake_hands(&server, &client).unwrap_err().problem.contains("does not match"), "{version}");
    }
}

#[tokio::test]
async fn signature_algorithms_are_accepted_or_named() {
    let pki = Pki::new();
    pki.issue("rsa", "root", "rsa:2048", CA, "");
    pki.issue("pss", "root", "rsa-pss -pkeyopt rsa_keygen_bits:2048", CA, "");
    pki.issue("short", "root", "rsa:1024", CA, "");
    pki.issue("edwards", "root", "ed25519", CA, "");
    for (issuer, flags, refusal) in [
        ("rsa", "-sha1", None),
        ("rsa", "-sha512", None),
        ("root", "-sha384", None),
        ("edwards", "", None),
        ("rsa", "-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest", None),
        ("rsa", "-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:max", None),
        ("rsa", "-sha512 -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:20", None),
        ("pss", "-sha384", None),
        ("rsa", "-sigopt rsa_padding_mode:pss -sigopt rsa_mgf1_md:sha1", Some("RSA-PSS")),
        ("rsa", "-md5", Some("MD5")),
        ("root", "-sha1", Some("ECDSA with SHA-1")),
        ("short", "", Some("RSA key of 1024 bits")),
    ] {
        pki.check(&pki.issue("client", issuer, EC, CLIENT, flags), refusal, flags).await;
    }
    pki.check(&pki.dir.path().join("rsa.store"), None, "a client with an RSA key").await;
}

#[tokio::test]
async fn server_certificates_follow_the_same_rules() {
    let pki = Pki::new();
    for (extension, host, is_accepted) in [
        ("certificatePolicies=critical,1.2.3.4", "localhost", true),
        ("certificatePolicies=critical,1.2.3.4", "127.0.0.1", true),
        ("certificatePolicies=critical,1.2.3.4", "other.test", false),
        ("keyUsage=keyEncipherment", "localhost", false),
        ("nsCertType=client", "localhost", false),
        (CLIENT, "localhost", false),
    ] {
        let store = pki.chain(&[&format!("{extension} subjectAltName=DNS:localhost,IP:127.0.0.1")]);
        let outcome = shake(&stores(Some(&store), &pki.root, ""), &stores(None, &pki.root, ""), host).await;
        assert_eq!(outcome.is_ok(), is_accepted, "{extension} for {host}: {outcome:?}");
    }
}
