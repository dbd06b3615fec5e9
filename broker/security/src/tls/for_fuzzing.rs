//! Entry points for the fuzz targets, to code that is otherwise reached only in a TLS handshake.

use std::{sync::Arc, time::Duration};

use rustls::{
    client::danger::ServerCertVerifier,
    crypto::aws_lc_rs,
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::danger::ClientCertVerifier,
};

use super::{
    TlsError, chain,
    principal::{PrincipalRules, java_name},
    verify::{ClientVerifier, ServerVerifier, Trust},
};

/// Applies `ssl.principal.mapping.rules` to a name. None if no rule matches.
///
/// # Errors
/// The rules are malformed.
pub fn map_principal(rules: &str, name: &str) -> Result<Option<String>, TlsError> {
    Ok(PrincipalRules::parse(rules)
        .map_err(|problem| TlsError::new("ssl.principal.mapping.rules", problem))?
        .apply(name))
}

/// The subject of a client's certificate, or None if its chain is refused. `now` is the time since 1970.
pub fn verify_client(root: &CertificateDer<'static>, chain: &[CertificateDer<'_>], now: Duration) -> Option<String> {
    let provider = Arc::new(aws_lc_rs::default_provider());
    let (leaf, intermediates) = chain.split_first()?;
    let verifier = ClientVerifier::new(Trust::new(vec![root.clone()], &provider), true);
    verifier.verify_client_cert(leaf, intermediates, UnixTime::since_unix_epoch(now)).ok()?;
    Some(java_name(chain::parse(leaf).ok()?.subject()))
}

/// Whether a chain is accepted from the server `localhost`. `now` is the time since 1970.
pub fn verify_server(root: &CertificateDer<'static>, chain: &[CertificateDer<'_>], now: Duration) -> bool {
    let Some((leaf, intermediates)) = chain.split_first() else { return false };
    let trust = Trust::new(vec![root.clone()], &aws_lc_rs::default_provider());
    let verifier = ServerVerifier { trust, checks_name: true };
    let name = ServerName::try_from("localhost").expect("it is a host name");
    verifier.verify_server_cert(leaf, intermediates, &name, &[], UnixTime::since_unix_epoch(now)).is_ok()
}
