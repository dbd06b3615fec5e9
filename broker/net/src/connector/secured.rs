//! The way to nodes that want to know who connects.

use kedge_security::{
    ListenerKeys,
    sasl::{
        Mechanism,
        client::ClientLogin,
        jaas::LoginModule,
        keys::{LoginSource, login_source},
    },
    tls::ClientTls,
};
use tokio::sync::watch;

use super::{SharedConnector, log_in, plain, tls};
use crate::{blocking::may_block, clock::SharedClock, identity_provider};

/// Logs in by a mechanism, as its login modules say, on what `below` opens.
///
/// # Errors
/// A sentence that names the key or the module at fault, an identity provider that gives no token, or a KDC that gives no ticket.
pub async fn logging_in(
    below: SharedConnector,
    mechanism: Mechanism,
    modules: &[LoginModule],
    keys: &ListenerKeys,
    clock: &SharedClock,
) -> Result<SharedConnector, String> {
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
    Ok(log_in::over(below, login))
}

/// The way to an identity provider. As in Kafka, the keys `ssl.*` for it stand among the options of the login module.
///
/// # Errors
/// A store cannot be read.
pub fn to_provider(modules: &[LoginModule]) -> Result<SharedConnector, String> {
    let client = ClientTls::new(&provider_keys(modules)).map_err(|problem| problem.to_string())?;
    Ok(tls(plain(), client))
}

pub(super) fn provider_keys(modules: &[LoginModule]) -> ListenerKeys {
    ListenerKeys::of_client(modules.iter().flat_map(|module| module.options.clone()).collect())
}
