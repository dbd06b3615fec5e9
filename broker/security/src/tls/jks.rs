//! Java's own key stores, JKS: what `keytool` wrote up to JDK 8, and what Kafka's keys name by default.

use std::borrow::Cow;

use aws_lc_rs::{
    constant_time::verify_slices_are_equal,
    digest::{self, SHA1_FOR_LEGACY_USE_ONLY, SHA1_OUTPUT_LEN},
};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use x509_parser::{der_parser::asn1_rs::Sequence, prelude::FromDer};

use super::stores::{Contents, StoreProblem};
use crate::Secret;

/// How every such file begins.
pub(super) const MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];

/// Reads a store. Without a password it is not checked that the file is whole, as in Java; keys are left out without one of their own.
pub(super) fn read(
    file: &[u8],
    password: Option<&Secret>,
    key_password: Option<&Secret>,
) -> Result<Contents, StoreProblem> {
    let (body, digest) =
        file.split_at_checked(file.len().wrapping_sub(SHA1_OUTPUT_LEN)).ok_or(StoreProblem::Damaged)?;
    if let Some(password) = password {
        let whole = sha1(&[&utf16(password), b"Mighty Aphrodite", body]);
        verify_slices_are_equal(&whole, digest).map_err(|_| StoreProblem::WrongPassword)?;
    }
    let mut rest = Reader(body);
    rest.take(MAGIC.len())?;
    let version = rest.number()?;
    let mut contents = Contents::default();
    for _ in 0..rest.number()? {
        let tag = rest.number()?;
        let alias = rest.text()?;
        rest.take(8)?;
        match tag {
            1 => {
                let encrypted = rest.long()?;
                let chain = (0..rest.number()?).map(|_| rest.certificate(version));
                let chain = chain.collect::<Result<Vec<_>, _>>()?;
                if let Some(password) = key_password {
                    let key = key(encrypted, &utf16(password))?;
                    contents.keys.push(PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(key)));
                    contents.aliases.push(String::from_utf8_lossy(alias).into_owned());
                }
                // Java trusts who has a key in the store, and not who signed it.
                contents.trusted.extend(chain.first().cloned());
                contents.certificates.extend(chain);
            }
            2 => {
                let certificate = rest.certificate(version)?;
                contents.trusted.push(certificate.clone());
                contents.certificates.push(certificate);
            }
            _ => return Err(StoreProblem::Damaged),
        }
    }
    Ok(contents)
}

/// Java's characters, most significant byte first.
fn utf16(password: &Secret) -> Vec<u8> {
    password.reveal().encode_utf16().flat_map(u16::to_be_bytes).collect()
}

fn sha1(parts: &[&[u8]]) -> [u8; SHA1_OUTPUT_LEN] {
    let mut context = digest::Context::new(&SHA1_FOR_LEGACY_USE_ONLY);
    parts.iter().for_each(|part| context.update(part));
    context.finish().as_ref().try_into().expect("SHA-1 has its length")
}

/// An EncryptedPrivateKeyInfo of Sun's: 20 bytes of salt, the key under a stream of digests, and the digest of the plain key.
fn key(encrypted: &[u8], password: &[u8]) -> Result<Vec<u8>, StoreProblem> {
    let damaged = |_| StoreProblem::Damaged;
    let (_, info) = Sequence::from_der(encrypted).map_err(damaged)?;
    let (octets, _algorithm) = Sequence::from_der(&info.content).map_err(damaged)?;
    let (_, octets) = <&[u8]>::from_der(octets).map_err(damaged)?;
    let (salt, rest) = octets.split_at_checked(SHA1_OUTPUT_LEN).ok_or(StoreProblem::Damaged)?;
    let (cipher, check) =
        rest.split_at_checked(rest.len().wrapping_sub(SHA1_OUTPUT_LEN)).ok_or(StoreProblem::Damaged)?;
    let mut stream = Cow::Borrowed(salt);
    let mut plain = Vec::with_capacity(cipher.len());
    for block in cipher.chunks(SHA1_OUTPUT_LEN) {
        stream = Cow::Owned(sha1(&[password, &stream]).to_vec());
        plain.extend(block.iter().zip(stream.iter()).map(|(byte, mask)| byte ^ mask));
    }
    verify_slices_are_equal(&sha1(&[password, &plain]), check).map_err(|_| StoreProblem::WrongKeyPassword)?;
    Ok(plain)
}

/// Java's DataInput. Nothing is believed that the file does not hold.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, length: usize) -> Result<&'a [u8], StoreProblem> {
        let (taken, rest) = self.0.split_at_checked(length).ok_or(StoreProblem::Damaged)?;
        self.0 = rest;
        Ok(taken)
    }

    fn number(&mut self) -> Result<u32, StoreProblem> {
        Ok(u32::from_be_bytes(self.take(4)?.try_into().expect("4 bytes were taken")))
    }

    fn long(&mut self) -> Result<&'a [u8], StoreProblem> {
        let length = self.number()?;
        self.take(length as usize)
    }

    fn text(&mut self) -> Result<&'a [u8], StoreProblem> {
        let length = self.take(2)?;
        self.take(usize::from(u16::from_be_bytes([length[0], length[1]])))
    }

    fn certificate(&mut self, version: u32) -> Result<CertificateDer<'static>, StoreProblem> {
        if version == 2 {
            self.text()?;
        }
        Ok(CertificateDer::from(self.long()?.to_vec()))
    }
}
