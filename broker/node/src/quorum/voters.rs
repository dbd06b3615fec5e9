//! The voters as a controller knows them: from `controller.quorum.voters` in a static quorum, and from the Raft log in a dynamic one.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use kedge_config::{ConfigError, KafkaConfig, host_and_port};
use kedge_controller::controllers::{register_controller, unblocking_registrations};
use kedge_controller_shell::runtime::ControllerHandle;
use kedge_metadata_state::{
    BrokerId,
    voters::{VoterEndpoint, VoterSet},
};
use kedge_migration::{codes, readiness::Problem, undo::DYNAMIC_QUORUM};
use kedge_net::connector::SharedConnector;
use kedge_raft::{RaftNode, StartError, initial_voters};
use tracing::debug;

use super::static_quorum::Upgrades;
use crate::startup_error::StartupError;

/// Returns the addresses of the controllers that the node knows at the moment, and how it connects to them.
pub(crate) type KnownControllers = Arc<dyn Fn() -> (Vec<String>, SharedConnector) + Send + Sync>;

/// How often the active controller checks for registrations of removed voters, which an interrupted voter change can leave behind.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The pause while the leader is not the active controller yet.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// The current voters of the quorum. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Voters {
    raft: RaftNode,
    configured: Arc<BTreeMap<BrokerId, VoterEndpoint>>,
    /// Whether the voters run on ZooKeeper-mode brokers, where `kedge migrate prepare` has added them.
    pub(crate) is_on_brokers: bool,
    pub(crate) upgrades: Upgrades,
}

fn configured_endpoints(config: &KafkaConfig) -> BTreeMap<BrokerId, VoterEndpoint> {
    let endpoint = |(id, address): (&BrokerId, &String)| {
        let (host, port) = host_and_port(address)?;
        Some((*id, VoterEndpoint { listener_name: config.controller_listener_names.first()?.clone(), host, port }))
    };
    config.controller_quorum_voters.iter().filter_map(endpoint).collect()
}

/// Where the other nodes reach this controller.
pub fn own_endpoint(config: &KafkaConfig) -> Option<VoterEndpoint> {
    let listener = config.advertised_controller_listener.clone()?;
    Some(VoterEndpoint { listener_name: listener.name, host: listener.host, port: listener.port })
}

/// The voters that the metadata log directory was formatted with.
pub(crate) fn initial(config: &KafkaConfig) -> Result<Option<VoterSet>, StartError> {
    let path = &config.metadata_log_dir;
    initial_voters::read(path).map_err(|source| StartError::Io { path: path.clone(), source })
}

/// Refuses to form a dynamic quorum for a migration. Apache Kafka's `kafka-storage.sh` can format one beside `controller.quorum.voters`.
pub(crate) fn check_format(config: &KafkaConfig) -> Result<(), StartupError> {
    if config.zookeeper_metadata_migration_enable && initial(config)?.is_some() {
        let why = "a migration needs a static quorum, but this controller was formatted with --standalone or \
                   --initial-controllers";
        return Err(ConfigError::new("zookeeper.metadata.migration.enable", why).into());
    }
    Ok(())
}

impl Voters {
    pub(crate) fn new(config: &KafkaConfig, raft: RaftNode) -> Voters {
        Voters {
            raft,
            configured: Arc::new(configured_endpoints(config)),
            is_on_brokers: config.is_added_controller,
            upgrades: Upgrades::default(),
        }
    }

    pub(crate) fn endpoints(&self) -> BTreeMap<BrokerId, VoterEndpoint> {
        match self.raft.dynamic_voters() {
            Some(voters) => voters.iter().map(|voter| (voter.id, voter.endpoint.clone())).collect(),
            None => BTreeMap::clone(&self.configured),
        }
    }

    /// `host:port` by node ID.
    pub(crate) fn addresses(&self) -> BTreeMap<BrokerId, String> {
        self.endpoints().into_iter().map(|(id, endpoint)| (id, endpoint.address())).collect()
    }

    /// Why a migration cannot start, if the quorum is dynamic.
    pub(crate) fn dynamic_quorum_problem(&self) -> Option<Problem> {
        self.raft.is_dynamic().then(|| Problem::new(codes::DYNAMIC_QUORUM, [DYNAMIC_QUORUM.to_owned()]))
    }

    /// While this node is the active controller, brings the metadata log in line with the voters. Runs for the life of the node.
    pub(crate) async fn keep_recorded(self, controller: ControllerHandle) {
        while self.raft.stopped().is_none() {
            let is_unrecorded = self.raft.wait_for_unrecorded_voters(CHECK_INTERVAL).await;
            // Do this first, so that it is complete when the operator's command returns.
            self.unblock_upgrades(&controller).await;
            if is_unrecorded && !controller.record_voters().await {
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        }
    }

    /// See [`unblocking_registrations`].
    async fn unblock_upgrades(&self, controller: &ControllerHandle) {
        let Some(voters) = self.raft.dynamic_voters().filter(|_| controller.active_epoch().is_some()) else { return };
        let voter_ids: Vec<BrokerId> = voters.iter().map(|voter| voter.id).collect();
        for registration in unblocking_registrations(&self.raft.metadata_log().image(), &voter_ids) {
            let registered =
                controller.decide_membership(move |context, _| register_controller(context, &registration));
            if let Err(error) = registered.await {
                debug!(%error, "cannot update the registration of a removed voter yet");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use kedge_config::Properties;

    use super::*;

    #[test]
    fn a_controller_advertises_an_address_that_other_hosts_can_reach() {
        for (voter, listener, advertised, expected) in [
            ("localhost:9093", ":9093", "ctl1:19093", "ctl1:19093"),
            ("private:9093", ":9093", "ctl1:9093", "ctl1:9093"),
            ("ctl1:9093", ":9093", "", "ctl1:9093"),
            ("ctl1:9093", "10.0.0.1:9093", "", "ctl1:9093"),
            ("ctl1:9093", ":9093", "localhost:9093", "ctl1:9093"),
            ("ctl1:9093", ":9093", ":9093", "ctl1:9093"),
            ("localhost:9093", ":9093", "", "machine:9093"),
            ("localhost:9093", ":9093", "127.0.0.1:9093", "127.0.0.1:9093"),
            ("127.0.0.1:9093", "0.0.0.0:9093", "", "machine:9093"),
            ("ctl1:9093", "0.0.0.0:9093", "", "ctl1:9093"),
            ("127.0.0.1:19093", "127.0.0.1:9093", "", "127.0.0.1:19093"),
        ] {
            let mut text = format!(
                "process.roles=controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\n\
                 controller.quorum.voters=1@{voter}\nlisteners=CONTROLLER://{listener}\n"
            );
            if !advertised.is_empty() {
                text.push_str(&format!("advertised.listeners=CONTROLLER://{advertised}\n"));
            }
            let (mut config, _) = KafkaConfig::from_properties(&Properties::parse(&text).unwrap(), &[]).unwrap();
            config.advertise_host(|| "machine".to_owned());
            assert_eq!(own_endpoint(&config).unwrap().address(), expected, "{text}");
        }
    }
}
