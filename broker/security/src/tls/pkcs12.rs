//! PKCS12 stores, of old and new tools, and the encrypted keys that PEM files have in common with them.

use p12_keystore::{Pkcs12Archive, error::Error};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};

use super::stores::{Contents, StoreProblem};
use crate::Secret;

/// Reads a store. One without a password has the empty one.
pub(super) fn read(file: &[u8], password: Option<&Secret>) -> Result<Contents, StoreProblem> {
    let archive =
        Pkcs12Archive::from_pkcs12(file, password.map_or("", Secret::reveal)).map_err(|error| match error {
            Error::MacError(_) | Error::UnpadError | Error::Pkcs5Error(_) if password.is_none() => {
                StoreProblem::PasswordNeeded
            }
            error => problem(error),
        })?;
    let certificate = |der: &[u8]| CertificateDer::from(der.to_vec());
    // `openssl` does not mark whom to trust: then it is everybody, unless the store is somebody's own.
    let is_own = !archive.keys.is_empty();
    let trusted = archive.certs.iter().filter(|bag| !is_own || bag.trusted || bag.local_key_id.is_some());
    Ok(Contents {
        trusted: trusted.map(|bag| certificate(bag.cert.as_der())).collect(),
        certificates: archive.certs.iter().map(|bag| certificate(bag.cert.as_der())).collect(),
        keys: archive.keys.iter().map(|bag| key(bag.key.as_der())).collect(),
        // Java numbers the entries that have no name.
        aliases: archive
            .keys
            .iter()
            .zip(1..)
            .map(|(bag, number)| bag.friendly_name.clone().unwrap_or_else(|| format!("{number}")))
            .collect(),
        ..Contents::default()
    })
}

fn key(der: &[u8]) -> PrivateKeyDer<'static> {
    PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(der.to_vec()))
}

fn problem(error: Error) -> StoreProblem {
    match error {
        Error::MacError(_) | Error::UnpadError | Error::Pkcs5Error(_) => StoreProblem::WrongPassword,
        Error::UnsupportedEncryptionScheme | Error::UnsupportedMacAlgorithm => StoreProblem::UnknownCipher,
        _ => StoreProblem::Damaged,
    }
}

/// Decrypts an EncryptedPrivateKeyInfo by wrapping it in a PKCS12 store. The `pkcs8` crate decrypts only PBES2, but the store's library
/// also has the older ciphers, such as SHA-1 with 3DES.
pub(super) fn decrypt_key(encrypted: &[u8], password: &Secret) -> Result<PrivateKeyDer<'static>, StoreProblem> {
    const SEQUENCE: u8 = 0x30;
    const OCTETS: u8 = 0x04;
    const EXPLICIT: u8 = 0xa0;
    const VERSION_3: [u8; 3] = [2, 1, 3];
    const DATA: &[u8] = &[6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 7, 1];
    const SHROUDED_KEY_BAG: &[u8] = &[6, 11, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 12, 10, 1, 2];
    let data = |content: Vec<u8>| der(SEQUENCE, &[DATA, &der(EXPLICIT, &[&der(OCTETS, &[&content])])]);
    let bag = der(SEQUENCE, &[SHROUDED_KEY_BAG, &der(EXPLICIT, &[encrypted])]);
    let safes = der(SEQUENCE, &[&data(der(SEQUENCE, &[&bag]))]);
    let archive = Pkcs12Archive::from_pkcs12(&der(SEQUENCE, &[&VERSION_3, &data(safes)]), password.reveal());
    let archive = archive.map_err(|error| match error {
        // What a wrong password leaves behind is no key.
        Error::UnpadError | Error::Pkcs5Error(_) | Error::InvalidPrivateKey => StoreProblem::WrongKeyPassword,
        _ => StoreProblem::UnknownCipher,
    })?;
    archive.keys.first().map(|bag| key(bag.key.as_der())).ok_or(StoreProblem::Damaged)
}

fn der(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let length: usize = parts.iter().map(|part| part.len()).sum();
    let bytes = length.to_be_bytes();
    let bytes = &bytes[bytes.iter().take_while(|byte| **byte == 0).count()..];
    let mut element = vec![tag];
    match length {
        0..128 => element.push(length as u8),
        _ => {
            element.push(0x80 | bytes.len() as u8);
            element.extend_from_slice(bytes);
        }
    }
    parts.iter().for_each(|part| element.extend_from_slice(part));
    element
}
