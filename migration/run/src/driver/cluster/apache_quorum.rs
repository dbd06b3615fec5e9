//! What a run asks a cluster that Apache Kafka's own controllers migrate.
//!
//! `--back` has to work while those have no leader, so ZooKeeper tells the phase until the finalization. Afterwards, it may be gone.

use kedge_admin::{
    places::ZOOKEEPER_TIMEOUT,
    voter::{apache_leader, has_controller},
};
use kedge_inspect::tree::{self, QuorumHold};
use kedge_plan::{state::ClusterStatus, steps::Phase, world::Failure};

use super::{Cluster, OTHER_QUORUM, failed};

impl Cluster<'_> {
    pub(super) async fn status_with_apache_controllers(&self, has_quorum: bool) -> Result<ClusterStatus, Failure> {
        let connector = &self.places.logins.controllers;
        let leader = if has_quorum { apache_leader(connector, &self.places.controllers).await } else { None };
        if let Some(leader) = leader.as_ref().filter(|leader| !leader.is_migrating) {
            let has_new_features = self.has_new_features(&leader.address).await?;
            let active_controller = Some(leader.node_id);
            return Ok(ClusterStatus {
                phase: Phase::Final,
                active_controller,
                has_new_features,
                ..Default::default()
            });
        }
        let (phase, active_controller) = match self.read_hold().await? {
            QuorumHold::None { controller_id } => (Phase::ZooKeeper, controller_id),
            QuorumHold::Copying { node_id } => (Phase::Changing, Some(node_id)),
            QuorumHold::Copied { node_id } => (Phase::Dual, leader.map(|it| it.node_id).or(Some(node_id))),
        };
        Ok(ClusterStatus { phase, active_controller, ..ClusterStatus::default() })
    }

    async fn read_hold(&self) -> Result<QuorumHold, Failure> {
        let zookeeper = self.zookeeper.as_ref().expect("a migration has it");
        let summary = tree::read_brokers(zookeeper, ZOOKEEPER_TIMEOUT).await;
        let summary = summary.map_err(|error| Failure::NotYet(error.to_string()))?;
        self.check_identity(summary.cluster_id.as_deref().unwrap_or("without an ID"), summary.brokers.keys())?;
        match QuorumHold::of(&summary) {
            QuorumHold::Copying { node_id } | QuorumHold::Copied { node_id }
                if self.procedure.voters().all(|(id, _)| id != node_id) =>
            {
                Err(failed(OTHER_QUORUM))
            }
            hold => Ok(hold),
        }
    }

    pub(super) async fn check_a_broker_is_controller(&self) -> Result<(), Failure> {
        match self.read_hold().await? {
            QuorumHold::None { controller_id: Some(_) } => Ok(()),
            _ => Err(Failure::NotYet("no broker has become the controller".to_owned())),
        }
    }

    /// A controller that cannot connect to the brokers copies the metadata all the same, and then never tells them a new leader.
    pub(in crate::driver) async fn check_brokers_follow(&self) -> Result<(), Failure> {
        self.broker_without_controller().await?.map_or(Ok(()), |reason| Err(Failure::NotYet(reason)))
    }

    async fn broker_without_controller(&self) -> Result<Option<String>, Failure> {
        for (id, node) in &self.procedure.nodes {
            let Some(address) = &node.broker_address else { continue };
            if !has_controller(&self.places.logins.brokers, address).await.map_err(|error| self.not_yet(error))? {
                return Ok(Some(format!(
                    "{} has not heard from the quorum. If this lasts, see the log of the active controller. It connects to the \
                     brokers' inter-broker listener, and needs ClusterAction there. --back returns the cluster to ZooKeeper",
                    self.procedure.node_name(*id)
                )));
            }
        }
        Ok(None)
    }

    /// Adds the likely cause to the reason for a wait, if Apache Kafka holds ZooKeeper and does not lead the brokers.
    pub(in crate::driver) async fn explain(&self, failure: Failure) -> Failure {
        let Failure::NotYet(reason) = &failure else { return failure };
        let cause = match self.status_with_apache_controllers(true).await.map(|status| status.phase) {
            Ok(Phase::Changing) => {
                "Apache Kafka has not completed the copy, and no leader changes until it has. If this lasts, see the controllers' \
                 logs. --back returns the cluster to ZooKeeper"
                    .to_owned()
            }
            Ok(Phase::Dual) => match self.broker_without_controller().await {
                Ok(Some(cause)) => cause,
                _ => return failure,
            },
            _ => return failure,
        };
        Failure::NotYet(format!("{reason}\n{cause}"))
    }
}
