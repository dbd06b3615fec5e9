//! What is wrong, or soon will be, with a node's own certificate.

use rustls::pki_types::{CertificateDer, UnixTime};
use x509_parser::{certificate::X509Certificate, extensions::GeneralName, prelude::FromDer, x509::X509Version};

use super::{explain::day, principal::java_name, verify};

/// Less than this before its end a certificate is worth a warning.
const SOON_DAYS: i64 = 30;
const DAY_SECONDS: i64 = 24 * 3600;

/// What a certificate says of itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct OwnCertificate {
    pub(super) name: String,
    pub(super) hosts: Vec<String>,
    /// Seconds since 1970 after which nobody takes it.
    pub(super) expires_at: i64,
    /// How many of the first `hosts` are alternative names.
    alternative_count: usize,
    is_version_1: bool,
}

impl OwnCertificate {
    /// None for what cannot be read, which no key store has let in.
    pub(super) fn read(der: &CertificateDer<'_>) -> Option<OwnCertificate> {
        let (_, certificate) = X509Certificate::from_der(der).ok()?;
        let alternatives = certificate.subject_alternative_name().ok().flatten();
        let named = alternatives.iter().flat_map(|names| &names.value.general_names).filter_map(|name| match name {
            GeneralName::DNSName(host) => Some((*host).to_owned()),
            GeneralName::IPAddress(bytes) => match bytes.len() {
                4 => <[u8; 4]>::try_from(*bytes).ok().map(|bytes| std::net::Ipv4Addr::from(bytes).to_string()),
                _ => <[u8; 16]>::try_from(*bytes).ok().map(|bytes| std::net::Ipv6Addr::from(bytes).to_string()),
            },
            _ => None,
        });
        let mut hosts: Vec<String> = named.collect();
        let alternative_count = hosts.len();
        hosts.extend(verify::common_name(&certificate).map(str::to_owned));
        Some(OwnCertificate {
            name: java_name(certificate.subject()),
            hosts,
            expires_at: certificate.validity().not_after.timestamp(),
            alternative_count,
            is_version_1: certificate.version() == X509Version::V1,
        })
    }

    /// Sentences for an operator. `host` is what clients are told to connect to.
    pub(super) fn problems(&self, host: Option<&str>, now: UnixTime) -> Vec<String> {
        let mut problems = Vec::new();
        let name = &self.name;
        let left = self.expires_at - now.as_secs() as i64;
        let end = day(UnixTime::since_unix_epoch(std::time::Duration::from_secs(self.expires_at.max(0) as u64)));
        if left < 0 {
            problems
                .push(format!("the certificate of {name} expired on {end}: clients and other brokers will reject it"));
        } else if left < SOON_DAYS * DAY_SECONDS {
            problems.push(format!("the certificate of {name} expires on {end}"));
        }
        if self.is_version_1 {
            problems.push(format!(
                "the certificate of {name} is an X.509 version 1 certificate, which many clients reject. Reissue it \
                 with extensions: openssl x509 -req -in REQUEST -CA CA.pem -CAkey CA.key -CAcreateserial -days 365 \
                 -extfile <(echo subjectAltName=DNS:{})",
                host.unwrap_or("HOST")
            ));
        } else if self.alternative_count == 0 && !self.hosts.is_empty() {
            problems.push(format!(
                "the certificate of {name} has its host name only in the subject, which many clients ignore; reissue \
                 it with subjectAltName=DNS:{}",
                host.unwrap_or("HOST")
            ));
        }
        if let Some(host) = host.filter(|host| !self.hosts.iter().any(|named| verify::is_host(named, host))) {
            let hosts = if self.hosts.is_empty() { "no host".to_owned() } else { self.hosts.join(", ") };
            problems.push(format!(
                "the advertised host is {host}, but the certificate is valid for {hosts}; clients and other brokers \
                 will reject it unless their ssl.endpoint.identification.algorithm is empty"
            ));
        }
        problems
    }
}
