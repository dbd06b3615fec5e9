//! Builds a client's connector from its properties.

use std::{io, sync::Arc};

use async_trait::async_trait;
use kedge_security::{
    ListenerKeys,
    sasl::keys::{LoginSource, TokenRequest, chosen_mechanism, client_modules, jaas_sections, login_source},
    tls::{ClientTls, with_jvm_truststore},
};
use tokio::sync::{OnceCell, watch};

use super::{
    Connector, ConnectorError, Opened, SharedConnector, mismatch::Diagnosing, plain, sasl, secured::provider_keys, tls,
};
use crate::{clock::SystemClock, identity_provider};

/// Connects as a client's `security.protocol` and the keys that belong to it say. The options of a JVM may name a JAAS file and a truststore.
pub fn of_client(keys: &ListenerKeys, jvm_options: &str) -> Result<SharedConnector, ConnectorError> {
    let protocol = keys.get("security.protocol").unwrap_or("PLAINTEXT").to_uppercase();
    let (is_tls, is_sasl) = match protocol.as_str() {
        "PLAINTEXT" => (false, false),
        "SSL" => (true, false),
        "SASL_PLAINTEXT" => (false, true),
        "SASL_SSL" => (true, true),
        _ => return Err(ConnectorError::UnknownProtocol(protocol)),
    };
    let below = match is_tls {
        true => with_tls(keys, jvm_options)?,
        false => plain(),
    };
    let inner = if is_sasl { with_sasl(below, keys, jvm_options)? } else { below };
    Ok(Arc::new(Diagnosing { inner, is_tls, is_sasl }))
}

fn with_tls(keys: &ListenerKeys, jvm_options: &str) -> Result<SharedConnector, ConnectorError> {
    let keys = with_jvm_truststore(keys, jvm_options)?;
    Ok(tls(plain(), ClientTls::new(&keys)?))
}

fn with_sasl(
    below: SharedConnector,
    keys: &ListenerKeys,
    jvm_options: &str,
) -> Result<SharedConnector, ConnectorError> {
    let mechanism = chosen_mechanism(keys, "sasl.mechanism")?;
    let modules = client_modules(keys, &jaas_sections(jvm_options)?)?;
    Ok(match login_source(mechanism, &modules, keys)? {
        LoginSource::Known(login) => sasl::over(below, watch::channel(login).1),
        LoginSource::Provider(request) => {
            let provider = with_tls(&provider_keys(&modules), jvm_options)?;
            Arc::new(WithToken { below, provider, request, ready: OnceCell::new() })
        }
    })
}

/// Asks an identity provider for a token before the first connection.
#[derive(Debug)]
struct WithToken {
    below: SharedConnector,
    provider: SharedConnector,
    request: TokenRequest,
    ready: OnceCell<SharedConnector>,
}

#[async_trait]
impl Connector for WithToken {
    async fn connect(&self, address: &str) -> io::Result<Opened> {
        let ready = self.ready.get_or_try_init(async || {
            let token =
                identity_provider::own_token(self.provider.clone(), self.request.clone(), Arc::new(SystemClock)).await;
            let token = token.map_err(|problem| io::Error::new(io::ErrorKind::PermissionDenied, problem))?;
            Ok::<_, io::Error>(sasl::over(self.below.clone(), token))
        });
        ready.await?.connect(address).await
    }
}
