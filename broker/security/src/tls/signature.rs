//! Selects the algorithm for the signature of a certificate or of a TLS 1.2 handshake. aws-lc does the verification.

use aws_lc_rs::signature::{
    RSA_PKCS1_2048_8192_SHA1_FOR_LEGACY_USE_ONLY, RSA_PSS_2048_8192_SHA256, RSA_PSS_2048_8192_SHA384,
    RSA_PSS_2048_8192_SHA512, RsaParameters, RsaPssSaltLength, UnparsedPublicKey, VerificationAlgorithm,
};
use rustls::{
    CertificateError, Error,
    pki_types::{SignatureVerificationAlgorithm, alg_id},
};
use x509_parser::{
    asn1_rs::{Any, FromDer},
    certificate::X509Certificate,
    oid_registry::{
        OID_NIST_HASH_SHA256, OID_NIST_HASH_SHA384, OID_NIST_HASH_SHA512, OID_PKCS1_RSASSAPSS, OID_PKCS1_SHA1WITHRSA,
    },
    public_key::PublicKey,
    signature_algorithm::RsaSsaPssParams,
    x509::{AlgorithmIdentifier, SubjectPublicKeyInfo},
};

use super::chain::Refusal;

/// The contents of one element of a DER sequence. rustls identifies algorithms by these bytes.
fn element(sequence: &[u8], index: usize) -> Option<&[u8]> {
    let mut rest = Any::from_der(sequence).ok()?.1.data;
    for _ in 0..index {
        rest = Any::from_der(rest).ok()?.0;
    }
    Some(Any::from_der(rest).ok()?.1.data)
}

/// Gives the reason for a key that would otherwise only fail to verify.
pub(super) fn check_key_size(key: &SubjectPublicKeyInfo<'_>) -> Result<(), Refusal> {
    let Ok(PublicKey::RSA(rsa)) = key.parsed() else { return Ok(()) };
    match rsa.modulus.iter().skip_while(|byte| **byte == 0).count() * 8 {
        2048..=8192 => Ok(()),
        bits => Err(Refusal::RsaKeySize(bits)),
    }
}

/// Verifies a signature with the candidate that is for this type of key.
pub(super) fn verify(
    mut candidates: impl Iterator<Item = &'static dyn SignatureVerificationAlgorithm>,
    key: &SubjectPublicKeyInfo<'_>,
    message: &[u8],
    signature: &[u8],
) -> Result<(), Error> {
    let key_type = element(key.raw, 0).ok_or(CertificateError::BadEncoding)?;
    let algorithm = candidates.find(|algorithm| algorithm.public_key_alg_id().as_ref() == key_type);
    let verified =
        algorithm.ok_or(Refusal::KeyType)?.verify_signature(&key.subject_public_key.data, message, signature);
    verified.map_err(|_| CertificateError::BadSignature.into())
}

/// Verifies that the issuer's key signed a certificate.
pub(super) fn verify_certificate(
    certificate: &X509Certificate<'_>,
    key: &SubjectPublicKeyInfo<'_>,
    algorithms: &[&'static dyn SignatureVerificationAlgorithm],
    allows_sha1: bool,
) -> Result<(), Error> {
    check_key_size(key)?;
    let message = certificate.tbs_certificate.as_ref();
    let signature = &certificate.signature_value.data;
    let oid = &certificate.signature_algorithm.algorithm;
    if allows_sha1 && *oid == OID_PKCS1_SHA1WITHRSA && element(key.raw, 0) == Some(alg_id::RSA_ENCRYPTION.as_ref()) {
        let key = UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA1_FOR_LEGACY_USE_ONLY, &key.subject_public_key.data);
        return key.verify(message, signature).map_err(|_| CertificateError::BadSignature.into());
    }
    if let Some(parameters) = pss_parameters(&certificate.signature_algorithm) {
        // Given the whole key info, aws-lc checks the type of the key and any restrictions of an RSA-PSS key.
        return parameters.verify_sig(key.raw, message, signature).map_err(|_| CertificateError::BadSignature.into());
    }
    let named = element(certificate.as_raw(), 1).ok_or(CertificateError::BadEncoding)?;
    let mut candidates =
        algorithms.iter().copied().filter(|known| known.signature_alg_id().as_ref() == named).peekable();
    if candidates.peek().is_none() {
        return Err(Refusal::SignatureAlgorithm(algorithm_name(&oid.to_id_string())).into());
    }
    verify(candidates, key, message, signature)
}

/// RSA-PSS with the salt length that the certificate states. rustls supports only the digest's length, and OpenSSL 3.0 uses the maximum.
fn pss_parameters(algorithm: &AlgorithmIdentifier<'_>) -> Option<RsaParameters> {
    const MGF1: &str = "1.2.840.113549.1.1.8";
    if algorithm.algorithm != OID_PKCS1_RSASSAPSS {
        return None;
    }
    let stated = RsaSsaPssParams::try_from(algorithm.parameters()?).ok()?;
    let mask = stated.mask_gen_algorithm().ok()?;
    if mask.mgf.to_id_string() != MGF1 || mask.hash != *stated.hash_algorithm_oid() || stated.trailer_field() != 1 {
        return None;
    }
    let supported = [
        (OID_NIST_HASH_SHA256, RSA_PSS_2048_8192_SHA256),
        (OID_NIST_HASH_SHA384, RSA_PSS_2048_8192_SHA384),
        (OID_NIST_HASH_SHA512, RSA_PSS_2048_8192_SHA512),
    ];
    let (_, parameters) = supported.into_iter().find(|(digest, _)| *digest == mask.hash)?;
    Some(parameters.with_pss_salt_length(RsaPssSaltLength::Custom(stated.salt_length().try_into().ok()?)))
}

fn algorithm_name(oid: &str) -> String {
    match oid {
        "1.2.840.113549.1.1.4" => "MD5",
        "1.2.840.113549.1.1.5" => "RSA with SHA-1",
        "1.2.840.10045.4.1" => "ECDSA with SHA-1",
        "1.2.840.113549.1.1.14" | "1.2.840.10045.4.3.1" => "SHA-224",
        "1.2.840.113549.1.1.10" => {
            "a variant of RSA-PSS (digest and MGF1 must use the same one of SHA-256, SHA-384 and SHA-512)"
        }
        "1.2.840.10040.4.3" | "2.16.840.1.101.3.4.3.2" => "DSA",
        "1.3.101.113" => "Ed448",
        other => return format!("the algorithm {other:.100}"),
    }
    .to_owned()
}
