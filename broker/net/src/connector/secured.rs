//! Connects to nodes that require authentication.

use kedge_security::{
    ListenerKeys,
    sasl::{
        Mechanism, SaslError,
        client::ClientLogin,
        jaas::LoginModule,
        keys::{LoginSource, login_source},
    },
    tls::{ClientTls, JvmTruststoreError, TlsError},
};
use tokio::sync::watch;

use super::{SharedConnector, plain, sasl, tls};
use crate::{
    blocking::may_block,
    clock::SharedClock,
    identity_provider::{self, ProviderError},
};

/// Why the security settings give no connector. The message names the key or the login module at fault.
#[derive(Debug, thiserror::Error)]
pub enum ConnectorError {
    /// `security.protocol` has this value.
    #[error("security.protocol: {0:?} is not one of PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL")]
    UnknownProtocol(String),
    /// A keystore or truststore cannot be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The JVM's truststore cannot be used.
    #[error(transparent)]
    JvmTruststore(#[from] JvmTruststoreError),
    /// The SASL settings are invalid, or the KDC gives no ticket.
    #[error(transparent)]
    Sasl(#[from] SaslError),
    /// The identity provider gives no token.
    #[error(transparent)]
    Provider(#[from] ProviderError),
}

/// Authenticates each connection that `below` opens, with this mechanism and its login modules.
pub async fn with_sasl(
    below: SharedConnector,
    mechanism: Mechanism,
    modules: &[LoginModule],
    keys: &ListenerKeys,
    clock: &SharedClock,
) -> Result<SharedConnector, ConnectorError> {
    let login = match login_source(mechanism, modules, keys)? {
        LoginSource::Known(login) => {
            if let ClientLogin::Gssapi(kerberos) = &login {
                may_block(|| kerberos.identity.log_in())?;
            }
            watch::channel(login).1
        }
        LoginSource::Provider(request) => {
            identity_provider::own_token(to_provider(modules)?, request, clock.clone()).await?
        }
    };
    Ok(sasl::over(below, login))
}

/// Connects to an identity provider. As in Kafka, its `ssl.*` keys are options of the login module.
pub fn to_provider(modules: &[LoginModule]) -> Result<SharedConnector, ConnectorError> {
    let client = ClientTls::new(&provider_keys(modules))?;
    Ok(tls(plain(), client))
}

pub(super) fn provider_keys(modules: &[LoginModule]) -> ListenerKeys {
    ListenerKeys::of_client(modules.iter().flat_map(|module| module.options.clone()).collect())
}
