//! Where a cluster's data is in ZooKeeper: `zookeeper.connect` for the metadata, and optionally `authorizer.zookeeper.url` for ACLs.

use std::{sync::Arc, time::Duration};

use kedge_config::{ConfigError, zookeeper_connect};
use kedge_migration::verify::ZooKeeperClient;
use kedge_security::ListenerKeys;
use kedge_zookeeper::{Access, Ensemble, follow::FollowedConnector, separate_acls::SeparateAcls};

use super::InspectError;

const URL: &str = "authorizer.zookeeper.url";
const SESSION_TIMEOUT: &str = "authorizer.zookeeper.session.timeout.ms";
/// Each `zookeeper.ssl.<name>` holds for ACLs too, unless there is an `authorizer.zookeeper.ssl.<name>`.
const OF_TLS: [&str; 13] = [
    "client.enable",
    "keystore.location",
    "keystore.password",
    "keystore.type",
    "truststore.location",
    "truststore.password",
    "truststore.type",
    "endpoint.identification.algorithm",
    "protocol",
    "enabled.protocols",
    "cipher.suites",
    "crl.enable",
    "ocsp.enable",
];

/// The ensembles that hold a cluster's metadata.
#[derive(Clone, Debug)]
pub struct Place {
    /// `zookeeper.connect`.
    pub tree: Ensemble,
    /// `authorizer.zookeeper.url`, if that is another place.
    pub acls: Option<Ensemble>,
}

impl From<Ensemble> for Place {
    fn from(tree: Ensemble) -> Place {
        Place { tree, acls: None }
    }
}

impl Place {
    /// The library through which the second reader reads it.
    pub fn client(&self) -> ZooKeeperClient {
        match [&self.tree].into_iter().chain(&self.acls).any(|ensemble| ensemble.access.is_secured()) {
            true => ZooKeeperClient::Shared,
            false => ZooKeeperClient::Independent,
        }
    }

    /// From a node's settings. `authorizer.zookeeper.url` is ignored without an authorizer.
    ///
    /// # Errors
    /// The key that cannot be used, and why.
    pub fn read(tree: Ensemble, keys: &ListenerKeys, jvm_options: &str) -> Result<Place, InspectError> {
        let given = |key| keys.get(key).filter(|value| !value.is_empty());
        let url = given("authorizer.class.name").and(given(URL));
        let acls = url.map(|url| acl_ensemble(&tree, url, keys, jvm_options)).transpose()?;
        Ok(Place { acls: acls.filter(|acls| acls.connect != in_order(&tree.connect)), tree })
    }

    /// The place of ACLs, as nodes compare it.
    pub fn acl_place(&self) -> Option<String> {
        self.acls.as_ref().map(|acls| acls.connect.clone())
    }

    /// Wraps a connector to the main ensemble, so that requests for ACLs go to theirs.
    pub fn sessions<C: ?Sized>(&self, tree: Arc<C>) -> SeparateAcls<C> {
        SeparateAcls { tree, acls: self.acls.clone().map(|acls| Arc::new(acls) as Arc<dyn FollowedConnector>) }
    }
}

/// The ensemble at `url`, as Kafka's authorizer reaches it.
///
/// # Errors
/// The key that cannot be used, and why.
pub fn acl_ensemble(
    tree: &Ensemble,
    url: &str,
    keys: &ListenerKeys,
    jvm_options: &str,
) -> Result<Ensemble, InspectError> {
    let connect = zookeeper_connect(url).map_err(|error| ConfigError::new(URL, error.problem))?;
    let own = OF_TLS.iter().filter_map(|name| {
        Some((format!("zookeeper.ssl.{name}"), keys.secret(&format!("authorizer.zookeeper.ssl.{name}"))?.clone()))
    });
    let access = Access::read(&keys.changed(own), jvm_options).map_err(InspectError::AclAccess)?;
    let session_timeout = match keys.get(SESSION_TIMEOUT).map(str::parse::<u32>) {
        None => tree.session_timeout,
        Some(Ok(millis @ 1..)) => Duration::from_millis(millis.into()),
        Some(_) => return Err(ConfigError::new(SESSION_TIMEOUT, "must be a positive number").into()),
    };
    Ok(Ensemble { connect: in_order(&connect), session_timeout, access, metrics: Default::default() })
}

/// The same address with its hosts sorted, so that two can be compared.
fn in_order(connect: &str) -> String {
    let (hosts, chroot) = connect.split_at(connect.find('/').unwrap_or(connect.len()));
    let mut hosts: Vec<String> = hosts.split(',').map(str::to_ascii_lowercase).collect();
    hosts.sort();
    hosts.join(",") + chroot.trim_end_matches('/')
}

#[cfg(test)]
mod tests {
    use kedge_config::client_keys;

    use super::*;

    fn acls(pairs: &[(&str, &str)]) -> Result<Option<(String, u128)>, InspectError> {
        let keys = client_keys([("authorizer.class.name", "A")].iter().chain(pairs).copied()).expect("no providers");
        let tree = crate::tree::ensemble("b,a/kafka", &ListenerKeys::default(), "")?;
        Ok(Place::read(tree, &keys, "")?.acls.map(|acls| (acls.connect, acls.session_timeout.as_millis())))
    }

    #[test]
    fn the_authorizer_s_keys_stand_over_the_node_s() {
        assert_eq!(acls(&[]), Ok(None));
        assert_eq!(acls(&[(URL, "A:2181,b/kafka")]), Ok(None), "the cluster's own tree");
        assert_eq!(acls(&[(URL, "c"), ("authorizer.class.name", "")]), Ok(None));
        assert_eq!(acls(&[(URL, "b,a/")]), Ok(Some(("a:2181,b:2181".to_owned(), 10_000))));
        assert_eq!(acls(&[(URL, "c/x"), (SESSION_TIMEOUT, "7")]), Ok(Some(("c:2181/x".to_owned(), 7))));
        let tls = ("zookeeper.ssl.client.enable", "true");
        assert!(acls(&[(URL, "c"), tls, ("authorizer.zookeeper.ssl.client.enable", "false")]).is_ok());
        for wrong in [(URL, "zk://c"), (SESSION_TIMEOUT, "0"), tls] {
            let problem = acls(&[(URL, "c"), wrong]).expect_err("it cannot be used");
            assert!(!problem.is_retriable() && problem.to_string().contains("authorizer.zookeeper."), "{problem}");
        }
    }
}
