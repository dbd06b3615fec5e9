//! Key and trust stores by Kafka's keys, in whatever form they are: what the file holds counts, not the type that is named.

use std::{fs::File, io::Read, path::Path, sync::Arc};

use rustls::{
    crypto::CryptoProvider,
    pki_types::{CertificateDer, PrivateKeyDer},
    sign::{CertifiedKey, SigningKey},
};
use x509_parser::{certificate::X509Certificate, prelude::FromDer};

use super::{KEY_ALIAS, TlsError, jks, key_type, pem, pkcs12};
use crate::{ListenerKeys, Secret};

/// More than the trust store of any JVM.
const MAX_BYTES: u64 = 16 << 20;
/// JCEKS, which only Java writes.
const JCEKS: [u8; 4] = [0xce; 4];
/// How DER begins.
const SEQUENCE: u8 = 0x30;

/// What a store holds.
#[derive(Default)]
pub(super) struct Contents {
    pub(super) keys: Vec<PrivateKeyDer<'static>>,
    /// The alias of each key, in a store that has aliases.
    pub(super) aliases: Vec<String>,
    pub(super) certificates: Vec<CertificateDer<'static>>,
    /// Those of them that Java trusts in a trust store.
    pub(super) trusted: Vec<CertificateDer<'static>>,
    /// There is a key that only a password opens.
    pub(super) has_locked_key: bool,
    /// There is a key in OpenSSL's own format for DSA, which is not among `keys`.
    pub(super) has_dsa_key: bool,
}

/// Why a store cannot be read.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum StoreProblem {
    #[error("the password is wrong, or the file is corrupt")]
    WrongPassword,
    #[error("the private key cannot be decrypted: ssl.key.password is wrong")]
    WrongKeyPassword,
    #[error("the file is password-protected, but no password is set")]
    PasswordNeeded,
    #[error("the private key is encrypted, but ssl.key.password is not set")]
    KeyPasswordNeeded,
    #[error("the content is truncated or corrupt")]
    Damaged,
    #[error(
        "the private key's encryption is not supported; convert a PEM key with openssl pkcs8 -topk8 -in OLD -out \
         NEW, or a keystore with keytool -importkeystore -srckeystore OLD -destkeystore NEW.p12 -deststoretype PKCS12"
    )]
    UnknownCipher,
    #[error(
        "the JCEKS format is not supported; convert the file with keytool -importkeystore -srckeystore OLD \
         -srcstoretype JCEKS -destkeystore NEW.p12 -deststoretype PKCS12"
    )]
    Jceks,
    #[error("the file is not in JKS, PKCS12 or PEM format; a PEM file must be saved as UTF-8")]
    Unknown,
}

impl StoreProblem {
    /// `place` is the prefix that names the file, if the store is one.
    fn at(self, key: &'static str, place: &str) -> TlsError {
        let problem = format!("{place}{self}");
        match self {
            Self::WrongPassword | Self::WrongKeyPassword | Self::PasswordNeeded | Self::KeyPasswordNeeded => {
                TlsError::of_password(key, problem)
            }
            Self::Damaged | Self::UnknownCipher | Self::Jceks | Self::Unknown => TlsError::new(key, problem),
        }
    }
}

fn parse(bytes: &[u8], password: Option<&Secret>, key_password: Option<&Secret>) -> Result<Contents, StoreProblem> {
    match bytes {
        _ if bytes.starts_with(&jks::MAGIC) => jks::read(bytes, password, key_password),
        _ if bytes.starts_with(&JCEKS) => Err(StoreProblem::Jceks),
        [SEQUENCE, ..] => pkcs12::read(bytes, password),
        _ => match encoding_rs::UTF_8.decode(bytes).0 {
            // A part in UTF-16 that was appended to the file would be skipped.
            text if text.contains(pem::BEGIN) && !text.contains('\0') => pem::read(&text, key_password),
            _ => Err(StoreProblem::Unknown),
        },
    }
}

fn read_file(path: &str) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    let read = File::open(Path::new(path)).and_then(|file| file.take(MAX_BYTES).read_to_end(&mut bytes));
    match read {
        Ok(count) if count as u64 == MAX_BYTES => {
            Err("the file is too large to be a keystore or truststore".to_owned())
        }
        Ok(_) => Ok(bytes),
        Err(error) => Err(error.to_string()),
    }
}

fn non_empty<'a>(keys: &'a ListenerKeys, key: &str) -> Option<&'a Secret> {
    keys.secret(key).filter(|value| !value.reveal().is_empty())
}

/// A certificate chain with its key, ready to sign and as it was read.
pub(super) type Identity = (Arc<CertifiedKey>, PrivateKeyDer<'static>);

/// What `ssl.keystore.*` holds, if it is set.
pub(super) fn key_store(keys: &ListenerKeys, provider: &CryptoProvider) -> Result<Option<Identity>, TlsError> {
    const LOCATION: &str = "ssl.keystore.location";
    const KEY: &str = "ssl.keystore.key";
    const CHAIN: &str = "ssl.keystore.certificate.chain";
    let password = non_empty(keys, "ssl.keystore.password");
    let key_password = non_empty(keys, "ssl.key.password").or(password);
    let inline = (non_empty(keys, KEY), non_empty(keys, CHAIN));
    let (key, place, contents) = match (non_empty(keys, LOCATION), inline) {
        (None, (None, None)) => return Ok(None),
        (Some(_), (None, None)) => {
            let path = keys.get(LOCATION).expect("it is not empty");
            let bytes = read_file(path).map_err(|problem| TlsError::new(LOCATION, format!("{path}: {problem}")))?;
            if bytes.starts_with(&jks::MAGIC) && password.is_none() {
                return Err(TlsError::of_password(
                    "ssl.keystore.password",
                    format!("it must be set, because {path} is a JKS keystore"),
                ));
            }
            (LOCATION, format!("{path}: "), parse(&bytes, password, key_password))
        }
        (None, (Some(key), Some(chain))) => {
            (KEY, String::new(), pem::read(&format!("{}\n{}", key.reveal(), chain.reveal()), key_password))
        }
        (Some(_), _) => {
            return Err(TlsError::new(LOCATION, format!("it cannot be set together with {KEY} or {CHAIN}")));
        }
        (None, (Some(_), None)) => return Err(TlsError::new(KEY, format!("{CHAIN} is missing"))),
        (None, (None, Some(_))) => return Err(TlsError::new(CHAIN, format!("{KEY} is missing"))),
    };
    let refused = |problem: String| TlsError::new(key, format!("{place}{problem}"));
    let contents = contents.map_err(|problem| problem.at(key, &place))?;
    if contents.keys.is_empty() {
        return Err(match contents.has_locked_key {
            true => StoreProblem::KeyPasswordNeeded.at(key, &place),
            false if contents.has_dsa_key => refused(key_type::refusal(key_type::DSA)),
            false => refused("no private key was found".to_owned()),
        });
    }
    let alias = keys.get(KEY_ALIAS);
    let has_alias =
        |index: usize, alias: &str| contents.aliases.get(index).is_some_and(|it| it.eq_ignore_ascii_case(alias));
    let mut last = format!("no private key has the alias {}", alias.unwrap_or_default());
    for (index, der) in contents.keys.into_iter().enumerate() {
        if alias.is_some_and(|alias| !has_alias(index, alias)) {
            continue;
        }
        let Ok(key) = provider.key_provider.load_private_key(der.clone_key()) else {
            last = key_type::refusal(&key_type::describe(&der));
            continue;
        };
        match chain(&*key, &contents.certificates) {
            Some(chain) => return Ok(Some((Arc::new(CertifiedKey::new(chain, key)), der))),
            None => last = "no certificate matches the private key".to_owned(),
        }
    }
    Err(refused(last))
}

/// The certificate of a key, and those that lead from it to its authority.
fn chain(key: &dyn SigningKey, certificates: &[CertificateDer<'static>]) -> Option<Vec<CertificateDer<'static>>> {
    let public = key.public_key()?;
    let parsed: Vec<(&CertificateDer<'static>, X509Certificate<'_>)> =
        certificates.iter().filter_map(|der| Some((der, X509Certificate::from_der(der).ok()?.1))).collect();
    let mut next = parsed.iter().find(|(_, certificate)| certificate.public_key().raw == public.as_ref());
    let mut chain: Vec<CertificateDer<'static>> = Vec::new();
    while let Some((der, certificate)) = next {
        chain.push((*der).clone());
        let is_issuer = |(issuer, other): &&(&CertificateDer<'static>, X509Certificate<'_>)| {
            other.subject().as_raw() == certificate.issuer().as_raw() && !chain.contains(issuer)
        };
        next =
            parsed.iter().find(is_issuer).filter(|_| certificate.subject().as_raw() != certificate.issuer().as_raw());
    }
    (!chain.is_empty()).then_some(chain)
}

/// Whom `ssl.truststore.*` trusts; None if no such key is set.
pub(super) fn trust_store(keys: &ListenerKeys) -> Result<Option<Vec<CertificateDer<'static>>>, TlsError> {
    const LOCATION: &str = "ssl.truststore.location";
    const PASSWORD: &str = "ssl.truststore.password";
    const INLINE: &str = "ssl.truststore.certificates";
    let (key, place, contents) = match (keys.get(LOCATION).filter(|path| !path.is_empty()), non_empty(keys, INLINE)) {
        (None, None) => return Ok(None),
        (Some(_), Some(_)) => return Err(TlsError::new(LOCATION, format!("it cannot be set together with {INLINE}"))),
        (None, Some(text)) => (INLINE, String::new(), pem::read(text.reveal(), None)),
        (Some(path), None) => {
            let bytes = read_file(path).map_err(|problem| TlsError::new(LOCATION, format!("{path}: {problem}")))?;
            (LOCATION, format!("{path}: "), parse(&bytes, non_empty(keys, PASSWORD), None))
        }
    };
    match contents {
        Ok(contents) if contents.trusted.is_empty() => {
            Err(TlsError::new(key, format!("{place}no certificate was found")))
        }
        Ok(contents) => Ok(Some(contents.trusted)),
        Err(problem @ (StoreProblem::PasswordNeeded | StoreProblem::WrongPassword)) => {
            Err(problem.at(PASSWORD, &place))
        }
        Err(problem) => Err(problem.at(key, &place)),
    }
}

#[cfg(test)]
mod tests {
    use rustls::crypto::aws_lc_rs::default_provider;

    use super::{super::for_test::keys, *};

    /// Written by keytool of JDK 17 and OpenSSL 3.0: one key, whose certificate is valid for a hundred years.
    const DIR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/stores");

    fn key_store_of(text: &str) -> Result<usize, String> {
        let found = key_store(&keys(&text.replace("DIR", DIR)), &default_provider());
        found.map(|found| found.unwrap().0.cert.len()).map_err(|error| error.to_string().replace(DIR, "DIR"))
    }

    fn trust_store_of(text: &str) -> Result<usize, String> {
        let found = trust_store(&keys(&text.replace("DIR", DIR)));
        found.map(|found| found.unwrap().len()).map_err(|error| error.to_string().replace(DIR, "DIR"))
    }

    #[test]
    fn stores_of_every_tool_open_whatever_type_is_named() {
        let pem = std::fs::read_to_string(format!("{DIR}/a.crt")).unwrap().replace('\n', " ");
        let inline = |key: &str| {
            let key = std::fs::read_to_string(format!("{DIR}/{key}")).unwrap().replace('\n', " ");
            format!(
                "ssl.keystore.type=PEM\nssl.keystore.certificate.chain={pem}\nssl.keystore.key={key}\nssl.key.password=tiger12"
            )
        };
        for store in [
            "ssl.keystore.location=DIR/key.jks\nssl.keystore.password=tiger12\nssl.key.password=lion1234\nssl.keystore.type=PKCS12".to_owned(),
            "ssl.keystore.location=DIR/new.p12\nssl.keystore.password=tiger12".to_owned(),
            "ssl.keystore.location=DIR/old.p12\nssl.keystore.password=tiger12\nssl.keystore.type=PEM".to_owned(),
            inline("a.key"),
            inline("a-sec1.key"),
            inline("a-pbes2.key"),
            inline("a-3des.key"),
        ] {
            assert_eq!(key_store_of(&store), Ok(1), "{store}");
        }
        for store in ["trust.jks", "trust.p12", "trust-openssl.p12", "new.p12", "key.jks", "a.crt"] {
            let store = format!("ssl.truststore.location=DIR/{store}\nssl.truststore.password=tiger12");
            assert_eq!(trust_store_of(&store), Ok(1), "{store}");
        }
        assert_eq!(trust_store_of("ssl.truststore.location=DIR/trust.jks"), Ok(1), "as in Java");
        assert_eq!(trust_store_of(&format!("ssl.truststore.certificates={pem} {pem}")), Ok(2));
    }

    #[test]
    fn pem_is_read_as_editors_save_it() {
        let text = ["a.key", "a.crt"].map(|name| std::fs::read_to_string(format!("{DIR}/{name}")).unwrap()).concat();
        let read = |bytes: &[u8]| parse(bytes, None, None).map(|contents| (contents.keys, contents.certificates));
        let clean = Ok(read(text.as_bytes()).unwrap());
        let marked = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        assert_eq!(read(marked.as_bytes()), clean);
        for order in [u16::to_le_bytes, u16::to_be_bytes] {
            let wide = |text: &str| text.encode_utf16().flat_map(order).collect::<Vec<u8>>();
            assert_eq!(read(&wide(&marked)), clean);
            assert_eq!(read(&wide(&text)), Err(StoreProblem::Unknown));
            assert_eq!(read(&[text.as_bytes(), &wide(&marked)].concat()), Err(StoreProblem::Unknown));
        }
    }

    #[test]
    fn what_is_wrong_with_a_store_is_named_and_no_password() {
        let key_stores = [
            "ssl.keystore.location=DIR/none",
            "ssl.keystore.location=DIR/key.jks",
            "ssl.keystore.location=DIR/key.jks\nssl.keystore.password=puma",
            "ssl.keystore.location=DIR/key.jks\nssl.keystore.password=tiger12",
            "ssl.keystore.location=DIR/key.jceks\nssl.keystore.password=tiger12",
            "ssl.keystore.location=DIR/new.p12\nssl.keystore.password=puma",
            "ssl.keystore.location=DIR/new.p12",
            "ssl.keystore.location=DIR/old.p12\nssl.keystore.password=puma",
            "ssl.keystore.location=DIR/trust.p12\nssl.keystore.password=tiger12",
            "ssl.keystore.location=DIR/a.crt",
            "ssl.keystore.location=DIR/a-pbes2.key",
            "ssl.keystore.location=DIR/a-pbes2.key\nssl.key.password=puma",
            "ssl.keystore.location=DIR/a-3des.key\nssl.key.password=puma",
            "ssl.keystore.location=DIR/a-v2des3.key\nssl.key.password=tiger12",
            "ssl.keystore.location=DIR/a.key",
            "ssl.keystore.location=DIR/../../Cargo.toml",
            "ssl.keystore.key=a",
        ];
        let trust_stores = [
            "ssl.truststore.location=DIR/trust.p12",
            "ssl.truststore.location=DIR/trust.jks\nssl.truststore.password=puma",
            "ssl.truststore.location=DIR/a.key",
            "ssl.truststore.location=DIR",
        ];
        let told = key_stores.iter().map(|text| (text, key_store_of(text)));
        let told = told.chain(trust_stores.iter().map(|text| (text, trust_store_of(text))));
        let told = told.map(|(text, told)| format!("{}\n    {}", text.replace('\n', " "), told.unwrap_err()));
        let told = told.collect::<Vec<_>>().join("\n");
        assert!(
            told.lines()
                .filter(|line| line.starts_with("    "))
                .all(|line| !line.contains("puma") && !line.contains("tiger"))
        );
        insta::assert_snapshot!(told);
    }

    #[test]
    fn the_type_of_an_unusable_key_is_named() {
        let dir = tempfile::tempdir().unwrap();
        let here = |text: &str| text.replace("TMP", &dir.path().display().to_string());
        for line in [
            "dsaparam -out TMP/parameters 1024",
            "req -x509 -newkey dsa:TMP/parameters -nodes -subj /CN=a -keyout TMP/dsa.key -out TMP/dsa.crt",
            "pkcs12 -export -in TMP/dsa.crt -inkey TMP/dsa.key -passout pass:tiger12 -out TMP/dsa.p12",
            "pkey -in TMP/dsa.key -traditional -out TMP/old-dsa.key",
            "genpkey -algorithm ED448 -out TMP/ed448.key",
            "genrsa -out TMP/rsa.key 1024",
        ] {
            super::super::for_test::openssl(&here(line), &[]);
        }
        for (file, expected) in [
            ("dsa.p12", "it is a DSA key"),
            ("dsa.key", "it is a DSA key"),
            ("old-dsa.key", "it is a DSA key"),
            ("ed448.key", "it is an Ed448 key"),
            ("rsa.key", "it is an RSA key of an unsupported size"),
        ] {
            let store = here(&format!("ssl.keystore.location=TMP/{file}\nssl.keystore.password=tiger12"));
            let error = key_store_of(&store).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    /// Cut anywhere, a store is refused: nothing is believed that is not there.
    #[test]
    fn a_store_that_is_cut_short_is_damaged() {
        for (store, key_password) in [("key.jks", "lion1234"), ("new.p12", "tiger12")] {
            let whole = std::fs::read(format!("{DIR}/{store}")).unwrap();
            let key_password = Secret::new(key_password);
            for length in 1..whole.len() {
                assert!(parse(&whole[..length], None, Some(&key_password)).is_err(), "{store} {length}");
            }
        }
    }
}
