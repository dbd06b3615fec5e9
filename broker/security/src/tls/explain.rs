//! Why a handshake failed, in words for an operator.

use std::io;

use rustls::{AlertDescription, CertificateError, Error, InvalidMessage, PeerIncompatible, pki_types::UnixTime};
use x509_parser::time::ASN1Time;

use super::chain::Refusal;

/// Which end this node was.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// A client has connected.
    Server,
    /// This node, or this command, has.
    Client,
}

/// Why a handshake failed. It is the inner error of the `io::Error` that the handshake returns.
#[derive(Debug, thiserror::Error)]
#[error("{sentence}")]
pub struct HandshakeError {
    sentence: String,
    /// The cause is a key, signature, extension, cipher suite or version that Kedge does not support. Java may support it.
    pub is_unsupported: bool,
}

/// The same error, with a sentence that says what to look at.
pub(super) fn explained(error: io::Error, end: End) -> io::Error {
    let reason = error.get_ref().and_then(|inner| inner.downcast_ref::<Error>());
    let is_unsupported = reason.is_some_and(is_unsupported);
    let sentence = match reason {
        Some(reason) => of_tls(reason, end),
        None => match (error.kind(), end) {
            (io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset, End::Client) => {
                "the peer closed the connection during the TLS handshake; it may be a plaintext listener".to_owned()
            }
            (io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset, End::Server) => {
                "the client closed the connection during the TLS handshake".to_owned()
            }
            _ => return error,
        },
    };
    io::Error::new(error.kind(), HandshakeError { sentence, is_unsupported })
}

fn is_unsupported(error: &Error) -> bool {
    match error {
        Error::InvalidCertificate(CertificateError::Other(other)) => matches!(
            other.0.downcast_ref(),
            Some(
                Refusal::CriticalExtension(_)
                    | Refusal::SignatureAlgorithm(_)
                    | Refusal::RsaKeySize(_)
                    | Refusal::KeyType
            )
        ),
        Error::InvalidCertificate(
            CertificateError::UnsupportedSignatureAlgorithmContext { .. }
            | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. },
        )
        | Error::AlertReceived(AlertDescription::UnsupportedCertificate)
        | Error::PeerIncompatible(PeerIncompatible::NoCipherSuitesInCommon) => true,
        Error::PeerIncompatible(reason) => is_about_version(reason),
        _ => false,
    }
}

fn is_about_version(reason: &PeerIncompatible) -> bool {
    matches!(
        reason,
        PeerIncompatible::Tls12NotOffered
            | PeerIncompatible::Tls12NotOfferedOrEnabled
            | PeerIncompatible::ServerDoesNotSupportTls12Or13
            | PeerIncompatible::ServerTlsVersionIsDisabledByOurConfig
    )
}

pub(super) fn of_tls(error: &Error, end: End) -> String {
    match (error, end) {
        (Error::InvalidMessage(InvalidMessage::InvalidContentType), End::Server) => {
            "plaintext on a TLS port: the client's security.protocol must be SSL or SASL_SSL for this listener"
                .to_owned()
        }
        (Error::InvalidMessage(InvalidMessage::InvalidContentType), End::Client) => {
            "the peer did not respond with TLS; it may be a plaintext listener".to_owned()
        }
        (Error::NoCertificatesPresented, _) => {
            "the client sent no certificate, and ssl.client.auth is required".to_owned()
        }
        (Error::InvalidCertificate(error), _) => {
            format!("the peer's certificate was rejected: {}", of_certificate(error))
        }
        (Error::AlertReceived(AlertDescription::CertificateRequired), _) => {
            "the peer requires a client certificate, and ssl.keystore.location is not set".to_owned()
        }
        (Error::AlertReceived(alert), _) if is_about_certificate(*alert) => format!(
            "the peer rejected the local certificate ({alert:?}); the peer's truststore may lack the CA, or the \
             certificate may lack the host name that the peer connected to"
        ),
        (Error::PeerIncompatible(reason), _) => match reason {
            PeerIncompatible::NoCipherSuitesInCommon => {
                "client and server have no cipher suite in common; suites with CBC, DHE or plain RSA are not \
                 supported"
                    .to_owned()
            }
            reason if is_about_version(reason) => {
                "client and server have no TLS version in common; 1.2 and 1.3 are supported".to_owned()
            }
            reason => format!("the TLS settings of client and server are incompatible: {reason:?}"),
        },
        (error, _) => format!("the TLS handshake failed: {error}"),
    }
}

fn is_about_certificate(alert: AlertDescription) -> bool {
    matches!(
        alert,
        AlertDescription::BadCertificate
            | AlertDescription::UnsupportedCertificate
            | AlertDescription::CertificateRevoked
            | AlertDescription::CertificateExpired
            | AlertDescription::CertificateUnknown
            | AlertDescription::UnknownCA
    )
}

fn of_certificate(error: &CertificateError) -> String {
    match error {
        CertificateError::Expired => "it has expired".to_owned(),
        CertificateError::ExpiredContext { not_after, .. } => format!("it expired on {}", day(*not_after)),
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            "it is not valid yet: compare the clocks of client and server".to_owned()
        }
        CertificateError::UnknownIssuer => "it is not signed by a CA in the truststore".to_owned(),
        CertificateError::NotValidForNameContext { expected, presented } if presented.is_empty() => {
            format!("it names no host; it needs a subjectAltName for {}", expected.to_str())
        }
        CertificateError::NotValidForNameContext { expected, presented } => {
            // The library writes DnsName("a").
            let hosts = presented.iter().map(|name| name.split('"').nth(1).unwrap_or(name)).collect::<Vec<_>>();
            format!("it is valid for {}, but the connection is to {}", hosts.join(", "), expected.to_str())
        }
        CertificateError::NotValidForName => "it is not valid for the host name of the connection".to_owned(),
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            "its extendedKeyUsage does not allow this use: servers need serverAuth, clients need clientAuth, and \
             brokers need both"
                .to_owned()
        }
        CertificateError::BadEncoding => "it is not a well-formed X.509 certificate".to_owned(),
        CertificateError::BadSignature => {
            "a signature does not match its key: the truststore may contain a different CA with the same name"
                .to_owned()
        }
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => Refusal::KeyType.to_string(),
        CertificateError::Other(reason) => reason.to_string(),
        error => error.to_string(),
    }
}

pub(super) fn day(time: UnixTime) -> String {
    let time = ASN1Time::from_timestamp(time.as_secs() as i64);
    time.map_or_else(|_| "an unknown date".to_owned(), |time| time.to_datetime().date().to_string())
}
