//! Names the type of a private key that cannot be used.

use rustls::pki_types::PrivateKeyDer;
use x509_parser::{der_parser::asn1_rs::Sequence, prelude::FromDer, x509::AlgorithmIdentifier};

pub(super) const DSA: &str = "a DSA key";
const RSA: &str = "an RSA key of an unsupported size, or a damaged one";
const EC: &str = "an EC key on an unsupported curve, or a damaged one";

/// Such as "a DSA key".
pub(super) fn describe(key: &PrivateKeyDer<'_>) -> String {
    let name = match key {
        PrivateKeyDer::Pkcs1(_) => RSA,
        PrivateKeyDer::Sec1(_) => EC,
        _ => match algorithm(key.secret_der()).as_deref() {
            Some("1.2.840.10040.4.1") => DSA,
            Some("1.2.840.113549.1.1.1") => RSA,
            Some("1.2.840.113549.1.1.10") => "an RSA-PSS key",
            Some("1.2.840.10045.2.1") => EC,
            Some("1.3.101.113") => "an Ed448 key",
            Some(other) => return format!("a key of the algorithm with the OID {other}"),
            None => "damaged",
        },
    };
    name.to_owned()
}

/// The sentence for a key that [`describe`] calls `description`.
pub(super) fn refusal(description: &str) -> String {
    format!(
        "the private key cannot be used: it is {description}. RSA of 2048 to 8192 bits, P-256, P-384, P-521 and \
         Ed25519 are supported; with keytool, create a new key with -keyalg RSA"
    )
}

/// The algorithm's OID in a PKCS #8 PrivateKeyInfo, where it follows the version.
fn algorithm(der: &[u8]) -> Option<String> {
    let (_, info) = Sequence::from_der(der).ok()?;
    let (rest, _version) = u32::from_der(&info.content).ok()?;
    let (_, identifier) = AlgorithmIdentifier::from_der(rest).ok()?;
    Some(identifier.algorithm.to_id_string())
}
