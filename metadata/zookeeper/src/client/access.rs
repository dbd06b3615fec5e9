//! Who a node is to ZooKeeper, and whose the znodes are that it makes.

use kedge_security::{ListenerKeys, tls::as_pem};
use zookeeper_client::{Acl, Acls, Connector, Permission, TlsOptions};

use super::login::Login;
use crate::znodes;

/// `zookeeper.ssl.*`, section `Client` of JAAS, and `zookeeper.set.acl`.
#[derive(Clone, Debug, Default)]
pub struct Access {
    /// Whom to trust, and the own certificate; none for a plain connection.
    pub tls: Option<TlsOptions>,
    /// How it logs in by SASL, if it does.
    pub login: Option<Login>,
    /// What this node creates belongs to whoever it is.
    pub owns_znodes: bool,
}

/// All rights for the creator, reading for everybody.
static OWN_AND_READABLE: [Acl; 2] =
    [Acl::new_const(Permission::ALL, "auth", ""), Acl::new_const(Permission::READ, "world", "anyone")];

impl Access {
    /// What a node's keys say, and the JAAS file that its JVM would have been given.
    ///
    /// # Errors
    /// What is missing, or contradicts itself.
    pub fn read(keys: &ListenerKeys, jvm_options: &str) -> Result<Access, String> {
        let login = Login::read(jvm_options)?;
        let owns_znodes = keys.get("zookeeper.set.acl").is_some_and(|value| value.eq_ignore_ascii_case("true"));
        let (tls, has_certificate) = tls(keys)?.map_or((None, false), |(tls, has)| (Some(tls), has));
        if owns_znodes && login.is_none() && !has_certificate {
            let problem = "zookeeper.set.acl is true, but ZooKeeper does not know who this node is: give it a section Client of \
                           JAAS, or a key store for TLS";
            return Err(problem.to_owned());
        }
        Ok(Access { tls, login, owns_znodes })
    }

    /// Nobody without keys or a password gets as far: a client that has neither reads the tree as anybody.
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

    /// Kafka's `ZkData.defaultAcls`: old consumers of any user write below `/consumers`, and passwords are nobody else's to read. The
    /// whole path decides, whoever writes it.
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

/// `zookeeper.ssl.*`, and whether it has a certificate of this node; none where TLS is off.
fn tls(keys: &ListenerKeys) -> Result<Option<(TlsOptions, bool)>, String> {
    const STORES: [&str; 6] = [
        "keystore.location",
        "keystore.password",
        "keystore.type",
        "truststore.location",
        "truststore.password",
        "truststore.type",
    ];
    if !keys.get("zookeeper.ssl.client.enable").is_some_and(|value| value.eq_ignore_ascii_case("true")) {
        return Ok(None);
    }
    for check in ["zookeeper.ssl.crl.enable", "zookeeper.ssl.ocsp.enable"] {
        if keys.get(check).is_some_and(|value| value.eq_ignore_ascii_case("true")) {
            return Err(format!("{check}: nobody here asks whether a certificate was revoked"));
        }
    }
    let renamed = |key: &&str| Some((format!("ssl.{key}"), keys.secret(&format!("zookeeper.ssl.{key}"))?.clone()));
    let stores = ListenerKeys::of_client(STORES.iter().filter_map(renamed).collect());
    let pem = as_pem(&stores).map_err(|problem| format!("zookeeper.{problem}"))?;
    let trusted = pem.trusted.ok_or("zookeeper.ssl.truststore.location is not set: nobody would be trusted")?;
    let unusable = |problem: zookeeper_client::Error| format!("zookeeper.ssl: a store cannot be used: {problem}");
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
}
