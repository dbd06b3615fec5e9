//! PEM, as files and as values of a properties file, where a block may stand on one line.

use base64::{
    Engine,
    alphabet::STANDARD,
    engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig},
};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs1KeyDer, PrivatePkcs8KeyDer, PrivateSec1KeyDer};

use super::{
    pkcs12,
    stores::{Contents, StoreProblem},
};
use crate::Secret;

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// How a block begins.
pub(super) const BEGIN: &str = "-----BEGIN ";

/// Reads every certificate and key of a text; all certificates are trusted. Text around the blocks is left alone. Keys that are encrypted
/// are left out without a password.
pub(super) fn read(text: &str, key_password: Option<&Secret>) -> Result<Contents, StoreProblem> {
    let mut contents = Contents::default();
    let mut rest = text;
    while let Some(start) = rest.find(BEGIN) {
        let (label, body) = rest[start + BEGIN.len()..].split_once("-----").ok_or(StoreProblem::Damaged)?;
        let (body, behind) = body.split_once(&format!("-----END {label}-----")).ok_or(StoreProblem::Damaged)?;
        rest = behind;
        if body.contains(':') {
            return Err(StoreProblem::UnknownCipher);
        }
        let body: String = body.split_whitespace().collect();
        let der = BASE64.decode(body).map_err(|_| StoreProblem::Damaged)?;
        let key = match label {
            "CERTIFICATE" | "X509 CERTIFICATE" => {
                contents.certificates.push(CertificateDer::from(der));
                continue;
            }
            "PRIVATE KEY" => PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(der)),
            "RSA PRIVATE KEY" => PrivateKeyDer::Pkcs1(PrivatePkcs1KeyDer::from(der)),
            "EC PRIVATE KEY" => PrivateKeyDer::Sec1(PrivateSec1KeyDer::from(der)),
            "DSA PRIVATE KEY" => {
                contents.has_dsa_key = true;
                continue;
            }
            "ENCRYPTED PRIVATE KEY" => match key_password {
                Some(password) => pkcs12::decrypt_key(&der, password)?,
                None => {
                    contents.has_locked_key = true;
                    continue;
                }
            },
            _ => continue,
        };
        contents.keys.push(key);
    }
    contents.trusted = contents.certificates.clone();
    Ok(contents)
}

/// One block.
pub(super) fn write(label: &str, der: &[u8]) -> String {
    let body = BASE64.encode(der);
    let lines = body.as_bytes().chunks(64).map(|line| str::from_utf8(line).expect("Base64 is ASCII"));
    format!("{BEGIN}{label}-----\n{}\n-----END {label}-----\n", lines.collect::<Vec<_>>().join("\n"))
}
