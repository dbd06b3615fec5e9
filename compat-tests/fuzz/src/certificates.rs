//! Certificate chain validation. The parts of the input are the fields of unsigned certificates, leaf first. The target signs part `n`
//! with key `n + 1`, and the last part with the root's key.

use std::{sync::LazyLock, time::Duration};

use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
use kedge_security::tls::for_fuzzing::{verify_client, verify_server};
use rustls::pki_types::CertificateDer;

use crate::{SEPARATOR, parts};

const BIT_STRING: u8 = 0x03;
pub(crate) const OCTET_STRING: u8 = 0x04;
pub(crate) const OID: u8 = 0x06;
const UTF8_STRING: u8 = 0x0c;
const UTC_TIME: u8 = 0x17;
pub(crate) const SEQUENCE: u8 = 0x30;
const SET: u8 = 0x31;
const EXTENSIONS: u8 = 0xa3;
const ED25519: &[u8] = b"\x30\x05\x06\x03\x2b\x65\x70";

pub(crate) const ROOT_KEY: u8 = 100;
/// In a longer chain, the limit on signature checks could make the order matter.
const CHAIN_LENGTH_MAX: usize = 4;
const NOW: Duration = Duration::from_secs(1_700_000_000);

static ROOT: LazyLock<CertificateDer<'static>> = LazyLock::new(|| root(ROOT_KEY));
static ROOT_WITH_OTHER_KEY: LazyLock<CertificateDer<'static>> = LazyLock::new(|| root(ROOT_KEY + 1));

pub(crate) fn run(input: &[u8]) -> bool {
    let mut parts = parts(input);
    parts.truncate(CHAIN_LENGTH_MAX);
    let signers = (1..parts.len() as u8).chain([ROOT_KEY]);
    let mut chain: Vec<_> = parts.into_iter().zip(signers).map(|(fields, signer)| sign(fields, signer)).collect();
    let client = verify_client(&ROOT, &chain, NOW);
    let is_server = verify_server(&ROOT, &chain, NOW);
    if client.is_some() {
        assert_eq!(verify_client(&ROOT_WITH_OTHER_KEY, &chain, NOW), None);
    }
    assert!(!is_server || !verify_server(&ROOT_WITH_OTHER_KEY, &chain, NOW));
    if chain.len() > 2 {
        chain[1..].reverse();
        assert_eq!(verify_client(&ROOT, &chain, NOW), client, "the order of intermediates matters");
    }
    client.is_some() && is_server
}

/// One DER element.
pub(crate) fn der(tag: u8, content: &[&[u8]]) -> Vec<u8> {
    let content = content.concat();
    let head = match u16::try_from(content.len()).expect("inputs are small").to_be_bytes() {
        [0, low @ ..0x80] => vec![tag, low],
        [0, low] => vec![tag, 0x81, low],
        [high, low] => vec![tag, 0x82, high, low],
    };
    [head, content].concat()
}

/// Ed25519 signs without randomness, so an input always becomes the same chain.
pub(crate) fn key(number: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[number; 32]).unwrap()
}

fn sign(fields: &[u8], signer: u8) -> CertificateDer<'static> {
    let signed = der(SEQUENCE, &[fields]);
    let signature = der(BIT_STRING, &[&[0], key(signer).sign(&signed).as_ref()]);
    der(SEQUENCE, &[&signed, ED25519, &signature]).into()
}

/// The fields of a certificate: version 3 if it has extensions, otherwise version 1.
fn fields(subject: &str, key_number: u8, issuer: &str, extensions: &[&[u8]]) -> Vec<u8> {
    const VERSION_3: &[u8] = b"\xa0\x03\x02\x01\x02";
    const SERIAL_NUMBER: &[u8] = b"\x02\x01\x01";
    const COMMON_NAME: &[u8] = b"\x55\x04\x03";
    let name = |name: &str| {
        let attribute = der(SEQUENCE, &[&der(OID, &[COMMON_NAME]), &der(UTF8_STRING, &[name.as_bytes()])]);
        der(SEQUENCE, &[&der(SET, &[&attribute])])
    };
    let validity = der(SEQUENCE, &[&der(UTC_TIME, &[b"200101000000Z"]), &der(UTC_TIME, &[b"300101000000Z"])]);
    let public_key = der(SEQUENCE, &[ED25519, &der(BIT_STRING, &[&[0], key(key_number).public_key().as_ref()])]);
    let common = [SERIAL_NUMBER, ED25519, &name(issuer), &validity, &name(subject), &public_key].concat();
    if extensions.is_empty() {
        common
    } else {
        [VERSION_3, &common, &der(EXTENSIONS, &[&der(SEQUENCE, extensions)])].concat()
    }
}

/// The critical extension 2.5.29.`number`.
fn extension(number: u8, value: &[u8]) -> Vec<u8> {
    der(SEQUENCE, &[&der(OID, &[&[0x55, 0x1d, number]]), b"\x01\x01\xff", &der(OCTET_STRING, &[value])])
}

fn authority(path_length: u8) -> Vec<u8> {
    extension(19, &der(SEQUENCE, &[b"\x01\x01\xff\x02\x01", &[path_length]]))
}

pub(crate) fn root(key_number: u8) -> CertificateDer<'static> {
    sign(&fields("root", key_number, "root", &[&authority(5)]), key_number)
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let localhost = der(SEQUENCE, &[b"\x82\x09localhost"]);
    let alternative_name = extension(17, &localhost);
    let name_constraints = extension(30, &der(SEQUENCE, &[&der(0xa0, &[&localhost])]));
    let key_usage = extension(15, b"\x03\x02\x02\x84");
    let purpose = |number| der(OID, &[b"\x2b\x06\x01\x05\x05\x07\x03", &[number]]);
    let server_and_client = extension(37, &der(SEQUENCE, &[&purpose(1), &purpose(2)]));
    let policies = extension(32, b"\x30\x06\x30\x04\x06\x02\x2a\x03");
    let leaf = fields("alice", 0, "a", &[&alternative_name, &key_usage, &server_and_client]);
    vec![
        fields("localhost", 0, "root", &[]),
        fields("alice", 0, "root", &[&alternative_name, &policies]),
        [leaf.clone(), fields("a", 1, "root", &[&authority(0), &name_constraints])].join(SEPARATOR),
        [leaf, fields("a", 1, "b", &[&authority(0), &key_usage]), fields("b", 2, "root", &[&authority(1)])]
            .join(SEPARATOR),
    ]
}
