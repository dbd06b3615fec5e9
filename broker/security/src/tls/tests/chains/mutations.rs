//! Damaged certificates are refused, and cause no panic.

use proptest::{
    collection::vec,
    prelude::*,
    sample::Index,
    test_runner::{Config, RngAlgorithm, TestRng, TestRunner},
};

use super::*;
use crate::tls::{chain::parse, name_constraints, policies};

#[test]
fn a_chain_with_a_changed_byte_is_refused_without_a_panic() {
    let pki = Pki::new();
    let constraints = "certificatePolicies=1.2.3 policyConstraints=requireExplicitPolicy:0 \
        nameConstraints=permitted;DNS:a.test,permitted;IP:10.0.0.0/255.0.0.0,permitted;email:a.test,excluded;dirName:name [name] O=Acme";
    pki.issue("issuer", "root", "rsa:2048", &format!("{CA} {constraints}"), "");
    let names = "certificatePolicies=1.2.3 subjectAltName=DNS:x.a.test,IP:10.0.0.1,email:x@a.test";
    let store = pki.issue("client", "issuer", EC, names, "-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest");
    let (verifier, original) = pki.verifier_and_chain(&store);
    verifier.verify_client_cert(&original[0], &original[1..2], UnixTime::now()).unwrap();
    let root = parse(&original[2]).unwrap();

    let check = |position: usize, bytes: Vec<u8>| {
        let mut chain = original[..2].to_vec();
        chain[position] = bytes.into();
        let is_accepted = verifier.verify_client_cert(&chain[0], &chain[1..], UnixTime::now()).is_ok();
        let (Ok(client), Ok(issuer)) = (parse(&chain[0]), parse(&chain[1])) else {
            assert!(!is_accepted, "{chain:?}");
            return;
        };
        let signed = parse(&original[position]).unwrap().tbs_certificate;
        let is_intact = [&client, &issuer][position].tbs_certificate.as_ref() == signed.as_ref();
        // The keys differ from run to run, so the message has the certificates.
        assert!(is_intact || !is_accepted, "{chain:?}");
        // Only a CA can get damaged contents past the signature check, so the later steps are called directly.
        name_constraints::are_satisfied(&[&client, &issuer], &root, Some("x.a.test"));
        policies::are_satisfied(&[&client, &issuer]);
        OwnCertificate::read(&chain[0]);
    };
    for (position, certificate) in original[..2].iter().enumerate() {
        for offset in 0..parse(certificate).unwrap().tbs_certificate.as_ref().len() {
            let mut bytes = certificate.to_vec();
            // The signed part follows the four bytes of the outer header.
            bytes[4 + offset] ^= 1 << (offset % 8);
            check(position, bytes);
        }
    }
    let config = Config { cases: 500, failure_persistence: None, ..Config::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
    let edits = vec((any::<Index>(), any::<u8>(), 0..8), 1..4);
    let outcome = runner.run(&(0..2usize, edits), |(position, edits)| {
        let mut bytes = original[position].to_vec();
        for (index, byte, kind) in edits {
            let offset = index.index(bytes.len());
            match kind {
                0 => bytes.insert(offset, byte),
                1 => bytes.truncate(offset + 1),
                _ => bytes[offset] = byte,
            }
        }
        check(position, bytes);
        Ok(())
    });
    outcome.unwrap();
}
