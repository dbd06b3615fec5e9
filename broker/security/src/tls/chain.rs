//! Certificate path validation (RFC 5280, section 6) with the rules of Java's PKIX validator and `EndEntityChecker`.
//!
//! webpki applies the rules of browsers, and cannot be configured otherwise: it ignores `keyUsage`, and refuses version 1 certificates
//! and others that private CAs issue.

use std::{sync::Arc, time::Duration};

use rustls::{
    CertificateError, Error, OtherError,
    pki_types::{CertificateDer, SignatureVerificationAlgorithm, UnixTime},
};
use x509_parser::{
    certificate::X509Certificate, extensions::ParsedExtension, oid_registry::OID_X509_EXT_CERT_TYPE, prelude::FromDer,
    x509::X509Version,
};

use super::{explain::End, name_constraints, policies, signature};

/// Bounds the work that a peer can cause, and with it the length of a path.
const SIGNATURE_CHECKS_MAX: usize = 32;

/// Reasons to refuse a certificate for which rustls has no error.
#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error("its keyUsage does not include digitalSignature")]
    KeyUsage,
    #[error("its nsCertType does not allow this use")]
    NetscapeType,
    #[error(
        "an issuer in its chain may not sign certificates: that needs CA:TRUE, and keyCertSign if it has a keyUsage"
    )]
    NotAnAuthority,
    #[error("its chain is longer than the pathlen of an issuer allows")]
    PathLength,
    #[error("its chain has too many certificates")]
    TooManyCertificates,
    #[error("a certificate in its chain has the critical extension {0:.100}, which is not supported in this form")]
    CriticalExtension(String),
    #[error("a certificate in its chain is signed with {0}, which is not supported")]
    SignatureAlgorithm(String),
    #[error("its chain has an RSA key of {0} bits; 2048 to 8192 bits are supported")]
    RsaKeySize(usize),
    #[error("its chain has an unsupported type of key; RSA, P-256, P-384, P-521 and Ed25519 are supported")]
    KeyType,
    #[error("it violates the nameConstraints of an issuer, or they cannot be checked for this chain")]
    NameConstraints,
    #[error("its chain has no certificate policy that satisfies its policyConstraints and policyMappings")]
    Policy,
    #[error("a certificate in its chain has neither a subject nor a critical subjectAltName")]
    EmptySubject,
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Error {
        CertificateError::Other(OtherError(Arc::new(refusal))).into()
    }
}

/// A certificate of the trust store that may sign others.
#[derive(Debug)]
pub(super) struct Anchor {
    subject: Vec<u8>,
    der: CertificateDer<'static>,
}

impl Anchor {
    /// None if the certificate is not a CA's. As in Java, a trusted version 1 certificate counts as one.
    pub(super) fn new(der: &CertificateDer<'static>) -> Option<Anchor> {
        let certificate = parse(der).ok()?;
        let is_authority = certificate.version() == X509Version::V1 || may_sign(&certificate);
        is_authority.then(|| Anchor { subject: certificate.subject().as_raw().to_vec(), der: der.clone() })
    }
}

/// What a chain is validated against.
pub(super) struct Validator<'a> {
    pub(super) anchors: &'a [Anchor],
    pub(super) algorithms: &'a [&'static dyn SignatureVerificationAlgorithm],
    pub(super) allows_sha1: bool,
    pub(super) now: UnixTime,
    /// The DNS name that the peer must have, if that is verified.
    pub(super) host: Option<&'a str>,
}

impl Validator<'_> {
    /// Validates the certificate of a `peer`. The intermediates may be in any order and include unrelated ones.
    pub(super) fn validate(
        &self,
        peer: End,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
    ) -> Result<(), Error> {
        let certificate = parse(end_entity)?;
        check_certificate(&certificate, self.now)?;
        check_purpose(&certificate, peer)?;
        let intermediates: Vec<_> = intermediates.iter().filter_map(|der| parse(der).ok()).collect();
        self.complete(&[&certificate], &intermediates, &mut 0)
    }

    /// Searches depth-first for a way from `path`, which starts at the peer and is valid so far, to an anchor.
    fn complete<'c>(
        &self,
        path: &[&X509Certificate<'c>],
        intermediates: &[X509Certificate<'c>],
        signature_checks: &mut usize,
    ) -> Result<(), Error> {
        let last = path[path.len() - 1];
        let issuer_name = last.issuer().as_raw();
        let mut errors = Vec::new();
        for anchor in self.anchors.iter().filter(|anchor| anchor.subject == issuer_name) {
            let anchor = parse(&anchor.der)?;
            match self
                .check_signature(last, &anchor, signature_checks)
                .and_then(|()| self.check_constraints(path, &anchor))
            {
                Ok(()) => return Ok(()),
                Err(error) => errors.push(error),
            }
        }
        for issuer in intermediates.iter().filter(|issuer| issuer.subject().as_raw() == issuer_name) {
            // A self-signed certificate leads nowhere: either it is an anchor or it is not trusted.
            if path.iter().any(|used| used.as_raw() == issuer.as_raw())
                || (is_self_issued(issuer) && self.check_signature(issuer, issuer, signature_checks).is_ok())
            {
                continue;
            }
            let completed = self.check_signature(last, issuer, signature_checks).and_then(|()| {
                check_certificate(issuer, self.now)?;
                check_issuer(issuer, &path[1..])?;
                self.complete(&[path, &[issuer]].concat(), intermediates, signature_checks)
            });
            match completed {
                Ok(()) => return Ok(()),
                Err(error) => errors.push(error),
            }
        }
        Err(errors.into_iter().next().unwrap_or(CertificateError::UnknownIssuer.into()))
    }

    fn check_signature(
        &self,
        certificate: &X509Certificate<'_>,
        issuer: &X509Certificate<'_>,
        signature_checks: &mut usize,
    ) -> Result<(), Error> {
        *signature_checks += 1;
        if *signature_checks > SIGNATURE_CHECKS_MAX {
            return Err(Refusal::TooManyCertificates.into());
        }
        signature::verify_certificate(certificate, issuer.public_key(), self.algorithms, self.allows_sha1)
    }

    fn check_constraints(&self, path: &[&X509Certificate<'_>], anchor: &X509Certificate<'_>) -> Result<(), Error> {
        if !name_constraints::are_satisfied(path, anchor, self.host) {
            return Err(Refusal::NameConstraints.into());
        }
        if policies::are_satisfied(path) { Ok(()) } else { Err(Refusal::Policy.into()) }
    }
}

pub(super) fn parse<'a>(der: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, Error> {
    match X509Certificate::from_der(der) {
        Ok(([], certificate)) => Ok(certificate),
        _ => Err(CertificateError::BadEncoding.into()),
    }
}

pub(super) fn is_self_issued(certificate: &X509Certificate<'_>) -> bool {
    certificate.subject().as_raw() == certificate.issuer().as_raw()
}

fn may_sign(issuer: &X509Certificate<'_>) -> bool {
    issuer.is_ca() && issuer.key_usage().is_ok_and(|usage| usage.is_none_or(|usage| usage.value.key_cert_sign()))
}

/// The checks for every certificate of a path but the anchor.
fn check_certificate(certificate: &X509Certificate<'_>, now: UnixTime) -> Result<(), Error> {
    let is_well_formed = certificate.signature_algorithm == certificate.tbs_certificate.signature
        && certificate.extensions_map().is_ok()
        && (certificate.version() == X509Version::V3 || certificate.extensions().is_empty());
    if !is_well_formed {
        return Err(CertificateError::BadEncoding.into());
    }
    let has_critical_names = matches!(certificate.subject_alternative_name(), Ok(Some(names)) if names.critical);
    if certificate.subject().iter_attributes().next().is_none() && !has_critical_names {
        return Err(Refusal::EmptySubject.into());
    }
    let time = |seconds: i64| UnixTime::since_unix_epoch(Duration::from_secs(seconds.max(0).unsigned_abs()));
    let not_after = time(certificate.validity().not_after.timestamp());
    let not_before = time(certificate.validity().not_before.timestamp());
    // It was never valid, so there is no day to name.
    if not_before > not_after {
        return Err(CertificateError::Expired.into());
    }
    if now > not_after {
        return Err(CertificateError::ExpiredContext { time: now, not_after }.into());
    }
    if now < not_before {
        return Err(CertificateError::NotValidYet.into());
    }
    let mut critical = certificate.extensions().iter().filter(|extension| extension.critical);
    match critical.find(|extension| !may_be_critical(extension.parsed_extension())) {
        Some(extension) => Err(Refusal::CriticalExtension(extension.oid.to_id_string()).into()),
        None => Ok(()),
    }
}

fn may_be_critical(extension: &ParsedExtension<'_>) -> bool {
    match extension {
        ParsedExtension::BasicConstraints(_)
        | ParsedExtension::KeyUsage(_)
        | ParsedExtension::ExtendedKeyUsage(_)
        | ParsedExtension::SubjectAlternativeName(_)
        | ParsedExtension::NameConstraints(_)
        | ParsedExtension::PolicyConstraints(_)
        | ParsedExtension::PolicyMappings(_)
        | ParsedExtension::InhibitAnyPolicy(_) => true,
        // Kafka asks for no particular policy. Java refuses qualifiers in a critical extension.
        ParsedExtension::CertificatePolicies(policies) => {
            policies.iter().all(|policy| policy.policy_qualifiers.is_none())
        }
        _ => false,
    }
}

/// `below` are the intermediates between this issuer and the peer. Java does not look at an issuer's `extendedKeyUsage`.
fn check_issuer(issuer: &X509Certificate<'_>, below: &[&X509Certificate<'_>]) -> Result<(), Refusal> {
    let constraints = match issuer.basic_constraints() {
        Ok(Some(constraints)) if may_sign(issuer) => constraints.value,
        _ => return Err(Refusal::NotAnAuthority),
    };
    let depth = below.iter().filter(|certificate| !is_self_issued(certificate)).count();
    match constraints.path_len_constraint {
        Some(depth_max) if depth > depth_max as usize => Err(Refusal::PathLength),
        _ => Ok(()),
    }
}

fn check_purpose(certificate: &X509Certificate<'_>, peer: End) -> Result<(), Error> {
    let for_peer = |client: bool, server: bool| if peer == End::Client { client } else { server };
    // With every supported cipher suite, both ends prove their identity by a signature.
    let usage = certificate.key_usage().map_err(|_| CertificateError::BadEncoding)?;
    if usage.is_some_and(|usage| !usage.value.digital_signature()) {
        return Err(Refusal::KeyUsage.into());
    }
    let extended = certificate.extended_key_usage().map_err(|_| CertificateError::BadEncoding)?;
    if extended.is_some_and(|usage| !usage.value.any && !for_peer(usage.value.client_auth, usage.value.server_auth)) {
        return Err(CertificateError::InvalidPurpose.into());
    }
    let netscape = certificate.extensions().iter().find(|extension| extension.oid == OID_X509_EXT_CERT_TYPE);
    match netscape.map(|extension| extension.parsed_extension()) {
        None => Ok(()),
        Some(ParsedExtension::NSCertType(kind)) if for_peer(kind.ssl_client(), kind.ssl_server()) => Ok(()),
        Some(_) => Err(Refusal::NetscapeType.into()),
    }
}
