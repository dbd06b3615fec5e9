//! How a node authenticates to ZooKeeper, and which ACLs it gives the znodes that it creates.

use kedge_security::{
    ListenerKeys, Secret,
    sasl::{SaslError, jaas::jvm_property},
    tls::{TlsError, as_pem, restrict_default_provider},
};
use zookeeper_client::{Acl, Acls, Connector, Permission, TlsOptions};

use super::login::Login;
use crate::znodes;

/// `zookeeper.ssl.*`, section `Client` of JAAS, and `zookeeper.set.acl`.
#[derive(Clone, Debug, Default)]
pub struct Access {
    /// Whom to trust, and the own certificate; none for a plain connection.
    pub tls: Option<TlsOptions>,
    /// Its SASL credentials, if it has any.
    pub login: Option<Login>,
    /// `zookeeper.set.acl`: only this node's identity may change the znodes that it creates.
    pub owns_znodes: bool,
}

/// Why a node or a tool cannot set up its access to ZooKeeper. No request has been sent to ZooKeeper.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AccessError {
    /// A TLS setting is invalid, or names a file that cannot be used.
    #[error("{key}: {problem}")]
    Tls {
        /// The `zookeeper.ssl` key at fault.
        key: String,
        /// What is wrong with it, without any password.
        problem: String,
    },
    /// TLS is enabled without a truststore.
    #[error("zookeeper.ssl.truststore.location is not set, so ZooKeeper's certificate cannot be verified")]
    NoTruststore,
    /// The JAAS file or its section for ZooKeeper is invalid, or no Kerberos ticket could be obtained.
    #[error(transparent)]
    Sasl(#[from] SaslError),
    /// `zookeeper.set.acl` is true, but the client does not authenticate.
    #[error(
        "zookeeper.set.acl is true, but this node does not authenticate to ZooKeeper: name a JAAS file with a Client \
         section in KAFKA_OPTS (-Djava.security.auth.login.config=FILE), or configure a keystore for TLS"
    )]
    NoIdentity,
}

impl AccessError {
    /// Whether the same settings can work later, for example once the KDC is reachable.
    pub fn is_retriable(&self) -> bool {
        matches!(self, AccessError::Sasl(error) if error.is_retriable())
    }
}

impl From<TlsError> for AccessError {
    fn from(error: TlsError) -> AccessError {
        AccessError::Tls { key: format!("zookeeper.{}", error.key), problem: error.problem }
    }
}

/// All permissions for the creator, and read access for everybody.
static OWN_AND_READABLE: [Acl; 2] =
    [Acl::new_const(Permission::ALL, "auth", ""), Acl::new_const(Permission::READ, "world", "anyone")];

impl Access {
    /// What a node's keys say, and the JAAS file that its JVM would have been given.
    ///
    /// # Errors
    /// What is missing, or contradicts itself.
    pub fn read(keys: &ListenerKeys, jvm_options: &str) -> Result<Access, AccessError> {
        let login = Login::read(jvm_options)?;
        let owns_znodes = keys.is_true("zookeeper.set.acl");
        let (tls, has_certificate) =
            tls(&with_system_properties(keys, jvm_options))?.map_or((None, false), |(tls, has)| (Some(tls), has));
        if owns_znodes && login.is_none() && !has_certificate {
            return Err(AccessError::NoIdentity);
        }
        Ok(Access { tls, login, owns_znodes })
    }

    /// Reads only the TLS settings, which needs neither a JAAS file nor a KDC.
    ///
    /// # Errors
    /// The setting with which a node would not start.
    pub fn check_tls(keys: &ListenerKeys, jvm_options: &str) -> Result<(), AccessError> {
        tls(&with_system_properties(keys, jvm_options)).map(drop)
    }

    /// Whether [`Self::read`] contacts a Kerberos KDC.
    pub fn contacts_kdc(jvm_options: &str) -> bool {
        Login::contacts_kdc(jvm_options)
    }

    /// Whether the connection needs TLS or SASL, so that a client without them is not enough.
    pub fn is_secured(&self) -> bool {
        self.tls.is_some() || self.login.is_some()
    }

    pub(super) fn secure(&self, mut connector: Connector) -> Connector {
        if let Some(tls) = &self.tls {
            connector = connector.with_tls(tls.clone());
        }
        if let Some(login) = &self.login {
            connector = connector.with_sasl(login.options.clone());
        }
        connector
    }

    /// As the client library wants it named: the scheme says whether to speak TLS.
    pub(super) fn server(&self, host: &str) -> String {
        if self.tls.is_some() { format!("tcp+tls://{host}") } else { host.to_owned() }
    }

    /// Kafka's `ZkData.defaultAcls`. Old consumers of any user may write below `/consumers`, and only the creator may
    /// read znodes with passwords. Only the path decides.
    pub(super) fn acls(&self, path: &str) -> Acls<'static> {
        const SECRET: [&str; 3] = [znodes::USER_CONFIGS, znodes::BROKER_CONFIGS, znodes::DELEGATION_TOKENS];
        match path {
            _ if !self.owns_znodes => Acls::anyone_all(),
            "/consumers" => Acls::anyone_all(),
            _ if SECRET.iter().any(|root| path.starts_with(root)) => Acls::creator_all(),
            _ => Acls::new(&OWN_AND_READABLE),
        }
    }
}

/// As in Kafka, ZooKeeper's own system property applies where a `zookeeper.ssl.*` key is not set.
fn with_system_properties(keys: &ListenerKeys, jvm_options: &str) -> ListenerKeys {
    const PROPERTIES: [(&str, &str); 11] = [
        ("client.enable", "client.secure"),
        ("keystore.location", "ssl.keyStore.location"),
        ("keystore.password", "ssl.keyStore.password"),
        ("truststore.location", "ssl.trustStore.location"),
        ("truststore.password", "ssl.trustStore.password"),
        ("protocol", "ssl.protocol"),
        ("enabled.protocols", "ssl.enabledProtocols"),
        ("cipher.suites", "ssl.ciphersuites"),
        ("endpoint.identification.algorithm", "ssl.hostnameVerification"),
        ("crl.enable", "ssl.crl"),
        ("ocsp.enable", "ssl.ocsp"),
    ];
    keys.changed(PROPERTIES.into_iter().filter_map(|(key, property)| {
        let key = format!("zookeeper.ssl.{key}");
        let value = jvm_property(jvm_options, &format!("zookeeper.{property}")).filter(|_| keys.get(&key).is_none())?;
        let value = match (property, value.as_str()) {
            ("ssl.hostnameVerification", "false") => "",
            ("ssl.hostnameVerification", _) => "HTTPS",
            (_, value) => value,
        };
        Some((key, Secret::new(value)))
    }))
}

/// The allowed protocols and cipher suites, as a client's `ssl.*` keys. Without a list, `zookeeper.ssl.protocol` is the only version.
fn protocols_and_suites(keys: &ListenerKeys) -> ListenerKeys {
    let set = |key: &str| keys.get(key).filter(|value| !value.is_empty());
    let version = set("zookeeper.ssl.protocol").filter(|name| *name != "TLS");
    let values = [
        ("ssl.enabled.protocols", set("zookeeper.ssl.enabled.protocols").or(version)),
        ("ssl.cipher.suites", set("zookeeper.ssl.cipher.suites")),
    ];
    let values = values.into_iter().filter_map(|(key, value)| Some((key.to_owned(), Secret::new(value?))));
    ListenerKeys::of_client(values.collect())
}

/// `zookeeper.ssl.*`, and whether it has a certificate of this node; none where TLS is off.
fn tls(keys: &ListenerKeys) -> Result<Option<(TlsOptions, bool)>, AccessError> {
    const STORES: [&str; 6] = [
        "keystore.location",
        "keystore.password",
        "keystore.type",
        "truststore.location",
        "truststore.password",
        "truststore.type",
    ];
    if !keys.is_true("zookeeper.ssl.client.enable") {
        return Ok(None);
    }
    for check in ["zookeeper.ssl.crl.enable", "zookeeper.ssl.ocsp.enable"] {
        if keys.is_true(check) {
            let problem = "certificate revocation checks are not supported".to_owned();
            return Err(AccessError::Tls { key: check.to_owned(), problem });
        }
    }
    // The client library has no options for these.
    restrict_default_provider(&protocols_and_suites(keys))?;
    let renamed = |key: &&str| Some((format!("ssl.{key}"), keys.secret(&format!("zookeeper.ssl.{key}"))?.clone()));
    let stores = ListenerKeys::of_client(STORES.iter().filter_map(renamed).collect());
    let pem = as_pem(&stores)?;
    let trusted = pem.trusted.ok_or(AccessError::NoTruststore)?;
    let unusable = |problem: zookeeper_client::Error| AccessError::Tls {
        key: "zookeeper.ssl".to_owned(),
        problem: format!("the keystore or truststore cannot be used: {problem}"),
    };
    let mut tls = TlsOptions::new().with_pem_ca(&trusted).map_err(unusable)?;
    if let Some((chain, key)) = &pem.identity {
        tls = tls.with_pem_identity(chain, key.reveal()).map_err(unusable)?;
    }
    if keys.get("zookeeper.ssl.endpoint.identification.algorithm").is_some_and(|name| name.trim().is_empty()) {
        #[expect(
            unsafe_code,
            reason = "the library calls it so because others may pose as the server; the operator's key says it"
        )]
        let unchecked = unsafe { tls.with_no_hostname_verification() };
        tls = unchecked;
    }
    Ok(Some((tls, pem.identity.is_some())))
}

#[cfg(test)]
mod tests {
    use kedge_security::tls::{
        ServerTls,
        for_test::{Authority, keys, stores},
    };
    use tokio::net::TcpListener;

    use super::*;

    #[test]
    fn what_is_secret_is_told_by_the_whole_path() {
        let schemes = |owns_znodes, path: &str| {
            let access = Access { owns_znodes, ..Access::default() };
            access.acls(path).iter().map(|acl| acl.scheme().to_owned()).collect::<Vec<_>>()
        };
        assert_eq!(schemes(false, "/config/users/ann"), ["world"]);
        for path in
            ["/config/users", "/config/users/ann/clients/app", "/config/brokers/1", "/delegation_token/tokens/t"]
        {
            assert_eq!(schemes(true, path), ["auth"], "{path}");
        }
        for path in ["/config/topics/users", "/brokers/ids/1", "/kafka-acl/User/ann", "/consumers/group"] {
            assert_eq!(schemes(true, path), ["auth", "world"], "{path}");
        }
        assert_eq!(schemes(true, "/consumers"), ["world"]);
    }

    /// One test, because the restriction applies to the whole process.
    #[tokio::test]
    async fn tls_protocols_and_cipher_suites_are_enforced() {
        let dir = tempfile::tempdir().unwrap();
        let authority = Authority::new(dir.path(), "ca");
        let store = authority.sign("zookeeper", "/CN=zookeeper", "IP:127.0.0.1");
        let options =
            format!("-Dzookeeper.client.secure=true -Dzookeeper.ssl.trustStore.location={}", authority.pem().display());
        let read = |text: &str| Access::read(&keys(text), &options);
        assert!(read("zookeeper.ssl.client.enable=false").unwrap().tls.is_none());
        assert!(read("zookeeper.ssl.enabled.protocols=TLSv1.1").is_err());
        let suites = "TLS_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256";
        let access = read(&format!("zookeeper.ssl.protocol=TLSv1.3\nzookeeper.ssl.cipher.suites={suites}")).unwrap();
        read(&format!("zookeeper.ssl.enabled.protocols=TLSv1.3\nzookeeper.ssl.cipher.suites={suites}")).unwrap();
        assert!(
            read("zookeeper.ssl.protocol=TLSv1.2")
                .unwrap_err()
                .to_string()
                .contains("the same for all ZooKeeper ensembles")
        );

        for (offer, connects) in
            [("", true), ("ssl.enabled.protocols=TLSv1.2", false), ("ssl.cipher.suites=TLS_AES_256_GCM_SHA384", false)]
        {
            let server = ServerTls::new(&stores(Some(&store), &authority.pem(), offer), false, false).unwrap();
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let address = access.server(&listener.local_addr().unwrap().to_string());
            let connector = access.secure(zookeeper_client::Client::connector());
            let connector = connector.with_session_timeout(std::time::Duration::from_secs(600));
            #[expect(clippy::disallowed_methods, reason = "no session comes of it")]
            let connecting = connector.connect(&address);
            tokio::select! {
                biased;
                accepted = async { server.accept(listener.accept().await?.0).await } => {
                    assert_eq!(accepted.is_ok(), connects, "{offer}");
                }
                _ = connecting => panic!("the client gave up before the handshake"),
            }
        }
    }
}
