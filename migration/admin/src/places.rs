//! Where a command finds the controllers, the brokers and ZooKeeper, and how it authenticates.

use std::{collections::BTreeMap, path::Path, time::Duration};

use kedge_client::tool::{ToolError, in_file, jvm_options, read_properties};
use kedge_config::{client_keys, quorum_voters};
use kedge_inspect::{
    brokers::{self, AskedBroker, Connectors},
    tree,
};
use kedge_metadata_state::BrokerId;
use kedge_net::connector;
use kedge_security::{ListenerKeys, Secret};
use kedge_tree_reader::{EndpointSummary, Summary};

use crate::{
    controllers::Controllers,
    logins::{LoginArgs, Logins},
    variables,
};

/// How long to search for the active controller. An election takes a few seconds.
pub const SEARCH_TIMEOUT: Duration = Duration::from_secs(15);
/// How long reading ZooKeeper may take.
pub const ZOOKEEPER_TIMEOUT: Duration = Duration::from_secs(60);

/// The addresses and credentials from a command's options and the files that they name.
#[derive(Clone, Debug)]
pub struct Places {
    /// Addresses of controllers.
    pub controllers: Vec<String>,
    /// `controller.quorum.voters` of the file.
    pub voters: BTreeMap<BrokerId, String>,
    /// `zookeeper.connect` of the file. Without a file, the environment variable.
    pub zookeeper: Option<String>,
    pub logins: Logins,
    /// The settings for connecting to ZooKeeper: those of the `--from` file, or without one those of `--command-config`.
    pub keys: ListenerKeys,
}

impl Places {
    /// Reads the client's files, and the node's file of `--from` if there is one.
    pub fn read(from: Option<&Path>, logins: &LoginArgs) -> Result<Places, ToolError> {
        let logins = logins.resolve()?;
        let keys = logins.client_keys.clone();
        let mut places = Places { controllers: Vec::new(), voters: BTreeMap::new(), zookeeper: None, logins, keys };
        let Some(file) = from else {
            return Ok(Places { zookeeper: variables::get(variables::ZOOKEEPER), ..places });
        };
        let properties = read_properties(file)?;
        let value = |key: &str| properties.get(key).map(str::trim).filter(|text| !text.is_empty());
        places.voters = quorum_voters(value("controller.quorum.voters").unwrap_or_default()).map_err(in_file(file))?;
        places.controllers = places.voters.values().cloned().collect();
        places.zookeeper = value("zookeeper.connect").map(str::to_owned);
        places.keys = client_keys(properties.iter()).map_err(in_file(file))?;
        Ok(places)
    }

    /// The value of `--zookeeper`, or else `zookeeper.connect` of the file.
    pub fn zookeeper_or(&self, option: Option<String>) -> Result<String, ToolError> {
        option.or_else(|| self.zookeeper.clone()).ok_or_else(|| {
            ToolError::new(
                "no ZooKeeper specified: pass --zookeeper CONNECT, or --from FILE with zookeeper.connect. \
                 A cluster that was created in KRaft mode needs no migration.",
            )
        })
    }

    /// The ZooKeeper ensemble at `connect`, with the security settings of the `--from` file, or else of `--command-config`.
    ///
    /// # Errors
    /// Those settings are incomplete or invalid.
    pub fn ensemble(&self, connect: &str) -> Result<tree::Ensemble, ToolError> {
        tree::ensemble(connect, &self.keys, &jvm_options()).map_err(ToolError::new)
    }

    /// The connectors for brokers: first for the protocol in `--command-config`, and then fallbacks for brokers that have no such listener.
    /// No fallback sends a password without TLS.
    pub fn to_brokers(&self) -> Connectors {
        const PROTOCOL: &str = "security.protocol";
        let has = |key| self.logins.client_keys.get(key).is_some();
        let has_certificate = has("ssl.keystore.location") || has("ssl.keystore.key");
        let further = [("SASL_SSL", has("sasl.mechanism")), ("SSL", has_certificate), ("PLAINTEXT", true)];
        let further = further.into_iter().filter(|(_, has_keys)| *has_keys).filter_map(|(protocol, _)| {
            let keys = self.logins.client_keys.changed([(PROTOCOL.to_owned(), Secret::new(protocol))]);
            let connector = connector::of_client(&keys, &jvm_options()).ok()?;
            Some((protocol.to_owned(), self.logins.also_to_brokers(connector)))
        });
        let named = self.logins.client_keys.get(PROTOCOL).unwrap_or("PLAINTEXT").to_uppercase();
        [(named, self.logins.brokers.clone())].into_iter().chain(further).collect()
    }

    /// Asks every registered broker to describe itself.
    ///
    /// # Errors
    /// A broker that is not in `excluded` has rejected the login.
    pub async fn ask_brokers(
        &self,
        summary: &Summary,
        excluded: &[BrokerId],
    ) -> Result<BTreeMap<BrokerId, AskedBroker>, ToolError> {
        let asked = brokers::ask_brokers(&self.to_brokers(), summary).await;
        let needed = summary.brokers.iter().filter(|(id, _)| !excluded.contains(id));
        self.logins
            .check_brokers(needed.map(|(_, broker)| broker.endpoints.iter().map(EndpointSummary::address).collect()))?;
        Ok(asked)
    }

    /// The controllers to ask.
    ///
    /// # Errors
    /// No controller is named.
    pub fn find_controllers(&self) -> Result<Controllers, ToolError> {
        match self.controllers.is_empty() {
            false => Ok(Controllers::new(self.logins.clone(), self.controllers.clone(), SEARCH_TIMEOUT)),
            true => Err(ToolError::new(
                "no controller specified: pass --bootstrap-controller HOST:PORT, \
                 or --from FILE with controller.quorum.voters",
            )),
        }
    }
}
