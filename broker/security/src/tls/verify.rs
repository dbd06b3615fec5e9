//! The certificate verifiers for rustls.
//!
//! As in Java, a certificate that is itself in the trust store is accepted, any other needs a valid `chain`, and a server's name may be
//! in the subject.

use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_name,
    },
    crypto::{CryptoProvider, WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key},
    pki_types::{CertificateDer, IpAddr, ServerName, SubjectPublicKeyInfoDer, UnixTime},
    server::{
        ParsedCertificate,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
};
use x509_parser::{certificate::X509Certificate, extensions::GeneralName, prelude::FromDer};

use super::{
    chain::{self, Anchor, Validator},
    explain::End,
    principal::most_specific_common_name,
    signature,
};

/// Whom one end trusts.
#[derive(Debug)]
pub(super) struct Trust {
    /// Who holds the key of one of them is let in as its subject.
    certificates: Vec<CertificateDer<'static>>,
    /// Those that may sign others.
    anchors: Vec<Anchor>,
    algorithms: WebPkiSupportedAlgorithms,
    allows_sha1: bool,
}

impl Trust {
    pub(super) fn new(certificates: Vec<CertificateDer<'static>>, provider: &CryptoProvider) -> Trust {
        let anchors: Vec<Anchor> = certificates.iter().filter_map(Anchor::new).collect();
        let algorithms = provider.signature_verification_algorithms;
        Trust { certificates, anchors, algorithms, allows_sha1: true }
    }

    /// The CAs of the operating system. Java does not accept SHA-1 from public CAs either.
    pub(super) fn of_system(provider: &CryptoProvider) -> Trust {
        Trust { allows_sha1: false, ..Trust::new(rustls_native_certs::load_native_certs().certs, provider) }
    }

    fn verify(
        &self,
        peer: End,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
        host: Option<&str>,
    ) -> Result<(), Error> {
        if self.certificates.iter().any(|trusted| trusted == end_entity) {
            return Ok(());
        }
        let validator = Validator {
            anchors: &self.anchors,
            algorithms: self.algorithms.all,
            allows_sha1: self.allows_sha1,
            now,
            host,
        };
        validator.validate(peer, end_entity, intermediates)
    }

    fn verify_tls12(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let certificate = chain::parse(certificate)?;
        signature::check_key_size(certificate.public_key())?;
        let of_scheme = self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme);
        let candidates = of_scheme.flat_map(|(_, algorithms)| algorithms.iter().copied());
        signature::verify(candidates, certificate.public_key(), message, signed.signature())?;
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let certificate = chain::parse(certificate)?;
        signature::check_key_size(certificate.public_key())?;
        let key = SubjectPublicKeyInfoDer::from(certificate.public_key().raw);
        verify_tls13_signature_with_raw_key(message, &key, signed, &self.algorithms)
    }
}

/// What a client makes of a server's certificate.
#[derive(Debug)]
pub(super) struct ServerVerifier {
    pub(super) trust: Trust,
    /// `ssl.endpoint.identification.algorithm` is not empty.
    pub(super) checks_name: bool,
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let host = match server_name {
            ServerName::DnsName(host) if self.checks_name => Some(host.as_ref()),
            _ => None,
        };
        self.trust.verify(End::Server, end_entity, intermediates, now, host)?;
        if self.checks_name {
            verify_name(end_entity, server_name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trust.verify_tls12(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trust.verify_tls13(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust.algorithms.supported_schemes()
    }
}

/// The alternative names count. The subject's does where there is none for a host, as in Java.
fn verify_name(certificate: &CertificateDer<'_>, name: &ServerName<'_>) -> Result<(), Error> {
    let Ok(readable) = ParsedCertificate::try_from(certificate) else {
        // webpki reads neither version 1 nor critical policies.
        let is_named = has_name(&chain::parse(certificate)?, name);
        return if is_named { Ok(()) } else { Err(CertificateError::NotValidForName.into()) };
    };
    let Err(refused) = verify_server_name(&readable, name) else { return Ok(()) };
    let (ServerName::DnsName(host), Ok((_, parsed))) = (name, X509Certificate::from_der(certificate)) else {
        return Err(refused);
    };
    match common_name(&parsed).is_some_and(|common| is_host(common, host.as_ref())) {
        true => Ok(()),
        false => Err(refused),
    }
}

/// An IP address counts only as an alternative name of that type.
fn has_name(certificate: &X509Certificate<'_>, name: &ServerName<'_>) -> bool {
    let alternatives = certificate.subject_alternative_name().ok().flatten();
    let common = common_name(certificate).map(GeneralName::DNSName);
    let mut names = alternatives.iter().flat_map(|names| &names.value.general_names).chain(&common);
    names.any(|own| match (own, name) {
        (GeneralName::DNSName(pattern), ServerName::DnsName(host)) => is_host(pattern, host.as_ref()),
        (GeneralName::IPAddress(own), ServerName::IpAddress(IpAddr::V4(address))) => *own == address.as_ref(),
        (GeneralName::IPAddress(own), ServerName::IpAddress(IpAddr::V6(address))) => *own == address.as_ref(),
        _ => false,
    })
}

/// The host that a certificate's subject names, if no alternative name does.
pub(super) fn common_name<'a>(certificate: &'a X509Certificate<'_>) -> Option<&'a str> {
    let alternatives = certificate.subject_alternative_name().ok()?;
    let names_host = alternatives
        .is_some_and(|names| names.value.general_names.iter().any(|name| matches!(name, GeneralName::DNSName(_))));
    if names_host {
        return None;
    }
    most_specific_common_name(certificate.subject())?.as_str().ok()
}

/// Whether a name of a certificate, perhaps with a `*` for its first part, stands for a host.
pub(super) fn is_host(pattern: &str, host: &str) -> bool {
    match pattern.strip_prefix("*.") {
        Some(domain) => host.split_once('.').is_some_and(|(_, rest)| rest.eq_ignore_ascii_case(domain)),
        None => pattern.eq_ignore_ascii_case(host),
    }
}

/// What a server makes of a client's certificate.
#[derive(Debug)]
pub(super) struct ClientVerifier {
    trust: Trust,
    is_required: bool,
    /// Clients choose a certificate by them.
    subjects: Vec<DistinguishedName>,
}

impl ClientVerifier {
    /// `is_required` refuses whoever shows none.
    pub(super) fn new(trust: Trust, is_required: bool) -> ClientVerifier {
        let subject = |der: &CertificateDer<'_>| {
            let (_, certificate) = X509Certificate::from_der(der).ok()?;
            Some(DistinguishedName::from(certificate.subject().as_raw().to_vec()))
        };
        let subjects = trust.certificates.iter().filter_map(subject).collect();
        ClientVerifier { subjects, is_required, trust }
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.is_required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.subjects
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.trust.verify(End::Client, end_entity, intermediates, now, None)?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trust.verify_tls12(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trust.verify_tls13(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust.algorithms.supported_schemes()
    }
}
