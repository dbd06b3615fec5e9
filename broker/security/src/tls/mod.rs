//! TLS for both ends of a connection, from Kafka's `ssl.*` keys.
//!
//! `stores` reads key and trust stores in every form (`jks`, `pkcs12`, `pem`), `verify` says whether a peer's certificate is good, `principal`
//! whom it names, `own` what is wrong with a node's own one, and `explain` why a handshake failed. What is built from them is exchanged whole when there are new certificates:
//! connections to come have the new ones, the others go on.

mod chain;
mod explain;
pub mod for_fuzzing;
pub mod for_test;
mod jks;
mod jvm_truststore;
pub mod kernel;
mod key_type;
mod name_constraints;
mod own;
mod pem;
mod pkcs12;
mod policies;
mod principal;
mod signature;
mod stores;
mod verify;

use std::{fmt, io, sync::Arc, time::SystemTime};

use parking_lot::RwLock;
use rustls::{
    ClientConfig, ClientConnection, ConnectionCommon, Error, ServerConfig, ServerConnection, SupportedProtocolVersion,
    crypto::{CryptoProvider, aws_lc_rs},
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime},
    server::WebPkiClientVerifier,
    sign::{CertifiedKey, SingleCertAndKey},
    version::{TLS12, TLS13},
};
use tokio::io::{AsyncRead, AsyncWrite};
pub use tokio_rustls::TlsStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};
use x509_parser::{certificate::X509Certificate, prelude::FromDer};

pub use self::{
    explain::HandshakeError,
    jvm_truststore::{JvmTruststoreError, with_jvm_truststore},
};
use self::{
    explain::{End, explained},
    own::OwnCertificate,
    principal::{PrincipalRules, java_name},
    verify::{ClientVerifier, ServerVerifier, Trust},
};
use crate::{ListenerKeys, Secret};

/// Keys of which no TLS can be made.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{key}: {problem}")]
pub struct TlsError {
    /// The key at fault.
    pub key: &'static str,
    /// What is wrong with it, without any password.
    pub problem: String,
    /// A password is missing or wrong, so Apache Kafka cannot open the store either.
    pub is_about_password: bool,
}

impl TlsError {
    fn new(key: &'static str, problem: impl Into<String>) -> TlsError {
        TlsError { key, problem: problem.into(), is_about_password: false }
    }

    fn of_password(key: &'static str, problem: impl Into<String>) -> TlsError {
        TlsError { is_about_password: true, ..TlsError::new(key, problem) }
    }
}

/// The key that chooses one entry of a keystore. jmx_exporter has such a setting, but Kafka does not.
pub const KEY_ALIAS: &str = "certificate alias";
const KEY_STORE: &str = "ssl.keystore.location";
const TRUST_STORE: &str = "ssl.truststore.location";

/// What both ends are made of.
struct Material {
    provider: Arc<CryptoProvider>,
    versions: Vec<&'static SupportedProtocolVersion>,
    identity: Option<Arc<CertifiedKey>>,
    trusted: Option<Vec<CertificateDer<'static>>>,
}

fn list(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|element| !element.is_empty())
}

/// The suites of TLS 1.3 have a longer prefix in the library.
fn suite_name(suite: &rustls::SupportedCipherSuite) -> String {
    format!("{:?}", suite.suite()).replace("TLS13_", "TLS_")
}

/// The entries of a value of `ssl.cipher.suites` that name no supported suite.
pub fn unsupported_cipher_suites(suites: &str) -> Vec<&str> {
    let supported: Vec<String> = aws_lc_rs::default_provider().cipher_suites.iter().map(suite_name).collect();
    list(suites).filter(|name| !supported.iter().any(|known| known == name)).collect()
}

/// The cipher suites and protocol versions that the keys allow.
fn allowed(
    keys: &ListenerKeys,
    end: End,
) -> Result<(CryptoProvider, Vec<&'static SupportedProtocolVersion>), TlsError> {
    const SUITES: &str = "ssl.cipher.suites";
    const VERSIONS: &str = "ssl.enabled.protocols";
    let mut provider = aws_lc_rs::default_provider();
    if let Some(wanted) = keys.get(SUITES).filter(|suites| !suites.is_empty()) {
        provider.cipher_suites.retain(|suite| list(wanted).any(|wanted| wanted == suite_name(suite)));
        if provider.cipher_suites.is_empty() {
            let all = aws_lc_rs::ALL_CIPHER_SUITES.iter().map(suite_name).collect::<Vec<_>>().join(", ");
            return Err(TlsError::new(
                SUITES,
                format!("none of the listed cipher suites is supported; the supported suites are: {all}"),
            ));
        }
    }
    let enabled = keys.get(VERSIONS).filter(|versions| !versions.is_empty()).unwrap_or("TLSv1.2,TLSv1.3");
    let is_old_client = end == End::Client && keys.get("ssl.protocol") == Some("TLSv1.2");
    let mut versions = vec![&TLS13, &TLS12];
    versions.retain(|version| {
        let name = if **version == TLS13 { "TLSv1.3" } else { "TLSv1.2" };
        list(enabled).any(|enabled| enabled == name)
            && !(is_old_client && **version == TLS13)
            && provider.cipher_suites.iter().any(|suite| suite.version() == *version)
    });
    if versions.is_empty() {
        return Err(TlsError::new(
            VERSIONS,
            "the configured protocols and cipher suites allow neither TLSv1.2 nor TLSv1.3, the only supported \
             versions",
        ));
    }
    provider.cipher_suites.retain(|suite| versions.contains(&suite.version()));
    Ok((provider, versions))
}

/// Applies `ssl.enabled.protocols` and `ssl.cipher.suites` to a library that uses the process's default provider of rustls, which offers a
/// protocol version only if it has a suite for it. Nothing else in this crate uses that provider.
///
/// # Errors
/// The keys allow nothing that is supported, or differ from those of an earlier call.
pub fn restrict_default_provider(keys: &ListenerKeys) -> Result<(), TlsError> {
    let (provider, _) = allowed(keys, End::Client)?;
    let Err(wanted) = provider.install_default() else { return Ok(()) };
    if CryptoProvider::get_default().is_some_and(|installed| installed.cipher_suites == wanted.cipher_suites) {
        return Ok(());
    }
    Err(TlsError::new(
        "ssl.enabled.protocols",
        "protocols and cipher suites must be the same for all ZooKeeper ensembles",
    ))
}

impl Material {
    fn read(keys: &ListenerKeys, end: End) -> Result<Material, TlsError> {
        let (provider, versions) = allowed(keys, end)?;
        Ok(Material {
            identity: stores::key_store(keys, &provider)?.map(|(identity, _)| identity),
            trusted: stores::trust_store(keys)?,
            provider: Arc::new(provider),
            versions,
        })
    }

    fn trust(&self, certificates: &[CertificateDer<'static>]) -> Trust {
        Trust::new(certificates.to_vec(), &self.provider)
    }

    fn server(&self, client_auth: ClientAuth) -> Result<ServerConfig, TlsError> {
        let Some(identity) = &self.identity else {
            return Err(TlsError::new(KEY_STORE, "a TLS listener needs a certificate, but no keystore is configured"));
        };
        let verifier = match (client_auth, &self.trusted) {
            (ClientAuth::None, _) => WebPkiClientVerifier::no_client_auth(),
            (_, None) => {
                let problem = "it must be set when ssl.client.auth is enabled; otherwise any public CA could issue \
                    client certificates";
                return Err(TlsError::new(TRUST_STORE, problem));
            }
            (asked, Some(trusted)) => Arc::new(ClientVerifier::new(self.trust(trusted), asked == ClientAuth::Required)),
        };
        let config = ServerConfig::builder_with_provider(self.provider.clone()).with_protocol_versions(&self.versions);
        let config = config.map_err(|error| TlsError::new("ssl.enabled.protocols", error.to_string()))?;
        let certificate = Arc::new(SingleCertAndKey::from(identity.clone()));
        Ok(config.with_client_cert_verifier(verifier).with_cert_resolver(certificate))
    }

    fn client(&self, checks_name: bool) -> Result<ClientConfig, TlsError> {
        let trust = match &self.trusted {
            Some(trusted) => self.trust(trusted),
            // Java's client believes whom the machine believes.
            None => Trust::of_system(&self.provider),
        };
        let config = ClientConfig::builder_with_provider(self.provider.clone()).with_protocol_versions(&self.versions);
        let config = config.map_err(|error| TlsError::new("ssl.enabled.protocols", error.to_string()))?;
        let verifier = Arc::new(ServerVerifier { trust, checks_name });
        let config = config.dangerous().with_custom_certificate_verifier(verifier);
        Ok(match &self.identity {
            Some(identity) => config.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity.clone()))),
            None => config.with_no_client_auth(),
        })
    }
}

/// Stores as text, for a library that reads nothing else.
#[derive(Clone, Debug)]
pub struct PemStores {
    /// Whom `ssl.truststore.*` trusts; None if no such key is set.
    pub trusted: Option<String>,
    /// The certificate chain of `ssl.keystore.*` and its key, if it is set.
    pub identity: Option<(String, Secret)>,
}

/// Reads key and trust store.
///
/// # Errors
/// A store cannot be read.
pub fn as_pem(keys: &ListenerKeys) -> Result<PemStores, TlsError> {
    let text =
        |chain: &[CertificateDer<'_>]| chain.iter().map(|der| pem::write("CERTIFICATE", der)).collect::<String>();
    let identity = stores::key_store(keys, &aws_lc_rs::default_provider())?.map(|(identity, key)| {
        let label = match key {
            PrivateKeyDer::Pkcs1(_) => "RSA PRIVATE KEY",
            PrivateKeyDer::Sec1(_) => "EC PRIVATE KEY",
            _ => "PRIVATE KEY",
        };
        (text(&identity.cert), Secret::new(pem::write(label, key.secret_der())))
    });
    Ok(PemStores { trusted: stores::trust_store(keys)?.as_deref().map(text), identity })
}

/// `ssl.client.auth`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ClientAuth {
    None,
    Requested,
    Required,
}

impl ClientAuth {
    /// Where clients authenticate with SASL, only the listener's own key counts.
    fn read(keys: &ListenerKeys, is_sasl: bool) -> Result<ClientAuth, TlsError> {
        const KEY: &str = "ssl.client.auth";
        let text = if is_sasl { keys.own(KEY).map(|own| own.reveal()) } else { keys.get(KEY) };
        match text.unwrap_or("none") {
            "none" => Ok(ClientAuth::None),
            "requested" => Ok(ClientAuth::Requested),
            "required" => Ok(ClientAuth::Required),
            other => Err(TlsError::new(KEY, format!("{other:?} must be none, requested or required"))),
        }
    }
}

/// A listener's end. Clones share it.
#[derive(Clone, Debug)]
pub struct ServerTls {
    /// Its clients authenticate with SASL: their certificates name nobody.
    is_sasl: bool,
    /// Nodes connect to others of their kind by it, with the same stores.
    is_between_nodes: bool,
    live: Arc<RwLock<Arc<Server>>>,
}

struct Server {
    config: Arc<ServerConfig>,
    /// What a node connects to this listener with, whatever the host.
    client: Arc<ClientConfig>,
    rules: PrincipalRules,
    certificate: OwnCertificate,
    has_trust_store: bool,
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").field("certificate", &self.certificate).finish_non_exhaustive()
    }
}

impl Server {
    fn read(keys: &ListenerKeys, is_sasl: bool) -> Result<Server, TlsError> {
        const RULES: &str = "ssl.principal.mapping.rules";
        let material = Material::read(keys, End::Server)?;
        let mut config = material.server(ClientAuth::read(keys, is_sasl)?)?;
        config.enable_secret_extraction =
            keys.get("kedge.ssl.kernel.enable").is_none_or(|value| value.eq_ignore_ascii_case("true"));
        let rules = PrincipalRules::parse(keys.get(RULES).filter(|rules| !rules.is_empty()).unwrap_or("DEFAULT"));
        let leaf = material.identity.as_ref().and_then(|identity| OwnCertificate::read(identity.cert.first()?));
        Ok(Server {
            config: Arc::new(config),
            client: Arc::new(material.client(false)?),
            rules: rules.map_err(|problem| TlsError::new(RULES, problem))?,
            certificate: leaf.ok_or_else(|| TlsError::new(KEY_STORE, "its certificate cannot be read"))?,
            has_trust_store: material.trusted.is_some(),
        })
    }

    /// Why clients and brokers that know this listener would not know `new`, unless the keys allow it.
    fn refuses(&self, new: &Server, keys: &ListenerKeys) -> Option<TlsError> {
        let allows = |key: &str| keys.is_true(key);
        let (old, new_one) = (&self.certificate, &new.certificate);
        if old.name != new_one.name && !allows("ssl.allow.dn.changes") {
            let problem = format!(
                "the new certificate's subject is {}, but the current one's is {}; see ssl.allow.dn.changes",
                new_one.name, old.name
            );
            return Some(TlsError::new(KEY_STORE, problem));
        }
        let lost = old.hosts.iter().find(|host| !new_one.hosts.contains(host));
        if let Some(lost) = lost.filter(|_| !allows("ssl.allow.san.changes")) {
            let problem = format!(
                "the new certificate is not valid for {lost}, but the current one is; see ssl.allow.san.changes"
            );
            return Some(TlsError::new(KEY_STORE, problem));
        }
        let is_other = self.has_trust_store != new.has_trust_store;
        is_other
            .then(|| TlsError::new(TRUST_STORE, "a truststore can be replaced at run time, but not added or removed"))
    }
}

/// Two ends in one process, whatever the host is called.
fn shake_hands(server: &Server, client: &Server) -> Result<(), TlsError> {
    let refused = |error: Error| {
        let problem = explain::of_tls(&error, End::Server);
        TlsError::new(
            KEY_STORE,
            format!("two nodes with this keystore and truststore could not connect to each other: {problem}"),
        )
    };
    let mut server = ServerConnection::new(server.config.clone()).map_err(refused)?;
    let host = ServerName::try_from("localhost").expect("it is a name");
    let mut client = ClientConnection::new(client.client.clone(), host).map_err(refused)?;
    while server.is_handshaking() || client.is_handshaking() {
        let mut bytes = Vec::new();
        client.write_tls(&mut bytes).expect("a Vec takes every write");
        take(&mut server, &bytes).map_err(refused)?;
        bytes.clear();
        server.write_tls(&mut bytes).expect("a Vec takes every write");
        take(&mut client, &bytes).map_err(refused)?;
    }
    Ok(())
}

fn take<D>(end: &mut ConnectionCommon<D>, mut bytes: &[u8]) -> Result<(), Error> {
    while !bytes.is_empty() {
        end.read_tls(&mut bytes).expect("bytes in memory can be read");
        end.process_new_packets()?;
    }
    Ok(())
}

impl ServerTls {
    /// Reads the keys of a listener. `is_sasl` says that its clients authenticate with SASL. If it `is_between_nodes`, the node must be
    /// able to connect to itself.
    ///
    /// # Errors
    /// A store cannot be read, is missing, or does not do.
    pub fn new(keys: &ListenerKeys, is_sasl: bool, is_between_nodes: bool) -> Result<ServerTls, TlsError> {
        let server = Server::read(keys, is_sasl)?;
        if is_between_nodes {
            shake_hands(&server, &server)?;
        }
        Ok(ServerTls { is_sasl, is_between_nodes, live: Arc::new(RwLock::new(Arc::new(server))) })
    }

    fn live(&self) -> Arc<Server> {
        self.live.read().clone()
    }

    /// Reads the stores anew, for connections to come. The old ones stay if the new ones do not do.
    ///
    /// # Errors
    /// Why they do not. Certificates that are refused now would be at a restart as well, but for a change of names.
    pub fn renew(&self, keys: &ListenerKeys) -> Result<(), TlsError> {
        let (old, new) = (self.live(), Server::read(keys, self.is_sasl)?);
        if let Some(problem) = old.refuses(&new, keys) {
            return Err(problem);
        }
        if self.is_between_nodes {
            // Other nodes have the old ones for some time.
            shake_hands(&new, &old)?;
            shake_hands(&old, &new)?;
        }
        *self.live.write() = Arc::new(new);
        Ok(())
    }

    /// Whether the [`kernel`] may get the keys of its connections.
    pub fn may_hand_over(&self) -> bool {
        self.live().config.enable_secret_extraction
    }

    /// When the certificate ends, in seconds since 1970.
    pub fn expires_at(&self) -> i64 {
        self.live().certificate.expires_at
    }

    /// What an operator should know of the certificate although it is used. `host` is what clients are told to connect to.
    pub fn problems(&self, host: Option<&str>, now: SystemTime) -> Vec<String> {
        let now = now.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        self.live().certificate.problems(host, UnixTime::since_unix_epoch(now))
    }

    /// Shakes hands with whoever has connected: the connection, and the name that the rules give the client's certificate, if it shows one
    /// and does not authenticate with SASL.
    ///
    /// # Errors
    /// The handshake fails, or no rule applies. The text says what to look at.
    pub async fn accept<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        stream: S,
    ) -> io::Result<(TlsStream<S>, Option<String>)> {
        let server = self.live();
        let accepted = TlsAcceptor::from(server.config.clone()).accept(stream).await;
        let accepted = accepted.map_err(|error| explained(error, End::Server))?;
        let certificate = accepted.get_ref().1.peer_certificates().and_then(|chain| chain.first());
        let refused = |problem| io::Error::new(io::ErrorKind::PermissionDenied, problem);
        let name = certificate.filter(|_| !self.is_sasl).map(|certificate| {
            let (_, parsed) = X509Certificate::from_der(certificate)
                .map_err(|_| refused("the client's certificate cannot be read".to_owned()))?;
            let name = java_name(parsed.subject());
            let mapped = server.rules.apply(&name);
            mapped.ok_or_else(|| refused(format!("no rule of ssl.principal.mapping.rules applies to {name}")))
        });
        let name = name.transpose()?;
        Ok((TlsStream::Server(accepted), name))
    }
}

/// The end of whoever connects. Clones share it.
#[derive(Clone, Debug)]
pub struct ClientTls(Arc<RwLock<Arc<ClientConfig>>>);

impl ClientTls {
    /// What the keys of a client say, or those of a listener whose node connects to others of its kind.
    ///
    /// # Errors
    /// A store cannot be read.
    pub fn new(keys: &ListenerKeys) -> Result<ClientTls, TlsError> {
        Ok(ClientTls(Arc::new(RwLock::new(ClientTls::read(keys)?))))
    }

    fn read(keys: &ListenerKeys) -> Result<Arc<ClientConfig>, TlsError> {
        let checks_name =
            keys.get("ssl.endpoint.identification.algorithm").is_none_or(|algorithm| !algorithm.is_empty());
        Ok(Arc::new(Material::read(keys, End::Client)?.client(checks_name)?))
    }

    /// Reads the stores anew, for connections to come. The old ones stay if the new ones cannot be read.
    ///
    /// # Errors
    /// A store cannot be read.
    pub fn renew(&self, keys: &ListenerKeys) -> Result<(), TlsError> {
        let new = ClientTls::read(keys)?;
        *self.0.write() = new;
        Ok(())
    }

    /// Shakes hands with the node that was reached as `host`, which its certificate must name.
    ///
    /// # Errors
    /// The handshake fails. The text says what to look at.
    pub async fn connect<S: AsyncRead + AsyncWrite + Unpin>(&self, host: &str, stream: S) -> io::Result<TlsStream<S>> {
        let config = self.0.read().clone();
        let name = ServerName::try_from(host.to_owned()).map_err(|_| {
            io::Error::new(
                io::ErrorKind::InvalidInput,
                format!("{host:?} is not a valid host name or IP address for certificate verification"),
            )
        })?;
        let connected = TlsConnector::from(config).connect(name, stream).await;
        connected.map(TlsStream::Client).map_err(|error| explained(error, End::Client))
    }
}

#[cfg(test)]
mod tests;
