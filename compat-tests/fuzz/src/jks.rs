//! JKS stores, read as a trust store and as a key store. The input is the file between its magic number and its digest.

use std::{fs, path::Path};

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, SHA1_OUTPUT_LEN, digest};
use kedge_security::tls::{PemStores, as_pem, for_test::keys};

use crate::{
    certificates::{OCTET_STRING, OID, ROOT_KEY, SEQUENCE, der, key, root},
    scratch_directory,
};

const MAGIC: &[u8] = b"\xfe\xed\xfe\xed";
const PASSWORD: &str = "pw";
const PASSWORD_UTF16: &[u8] = b"\0p\0w";
const SUN_KEY_PROTECTOR: &[u8] = b"\x2b\x06\x01\x04\x01\x2a\x02\x11\x01\x01";

pub(crate) fn run(input: &[u8]) -> bool {
    let directory = scratch_directory();
    let path = directory.path().join("store.jks");
    let mut file = [MAGIC, input, &sha1(&[PASSWORD_UTF16, b"Mighty Aphrodite", MAGIC, input])].concat();
    fs::write(&path, &file).unwrap();
    let trusted = read(&path, "truststore", PASSWORD).and_then(|stores| stores.trusted);
    let has_key = read(&path, "keystore", PASSWORD).is_some();
    assert!(trusted.is_some() || !has_key, "a key store is also a trust store");

    *file.last_mut().unwrap() ^= 1;
    fs::write(&path, &file).unwrap();
    assert!(read(&path, "truststore", PASSWORD).is_none(), "a wrong digest was accepted");
    // As in Java, the digest is not checked without a password.
    assert_eq!(read(&path, "truststore", "").and_then(|stores| stores.trusted), trusted);
    has_key
}

fn read(path: &Path, store: &str, password: &str) -> Option<PemStores> {
    as_pem(&keys(&format!("ssl.{store}.location={}\nssl.{store}.password={password}", path.display()))).ok()
}

fn sha1(parts: &[&[u8]]) -> Vec<u8> {
    digest(&SHA1_FOR_LEGACY_USE_ONLY, &parts.concat()).as_ref().to_vec()
}

/// Encrypts a key as the JDK's `KeyProtector` does.
fn protect(plain: &[u8]) -> Vec<u8> {
    let mut mask = vec![1; SHA1_OUTPUT_LEN];
    let mut protected = mask.clone();
    for block in plain.chunks(SHA1_OUTPUT_LEN) {
        mask = sha1(&[PASSWORD_UTF16, &mask]);
        protected.extend(block.iter().zip(&mask).map(|(byte, mask)| byte ^ mask));
    }
    protected.extend(sha1(&[PASSWORD_UTF16, plain]));
    der(SEQUENCE, &[&der(SEQUENCE, &[&der(OID, &[SUN_KEY_PROTECTOR])]), &der(OCTET_STRING, &[&protected])])
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let number = |number: usize| (number as u32).to_be_bytes().to_vec();
    let sized = |bytes: &[u8]| [&number(bytes.len()), bytes].concat();
    let alias_and_date = |alias: u8| [vec![0, 1, alias], vec![0; 8]].concat();
    let private_key = sized(&protect(key(ROOT_KEY).to_pkcs8v1().unwrap().as_ref()));
    let store = |version, certificate_type: &[u8]| {
        let certificate = [certificate_type, &sized(&root(ROOT_KEY))].concat();
        let key_entry = [number(1), alias_and_date(b'a'), private_key.clone(), number(1), certificate.clone()];
        let trusted_entry = [number(2), alias_and_date(b'b'), certificate];
        [number(version), number(2), key_entry.concat(), trusted_entry.concat()].concat()
    };
    vec![store(1, b""), store(2, b"\0\x05X.509")]
}
