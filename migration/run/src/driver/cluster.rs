//! What a run asks the brokers, the controllers and ZooKeeper.

mod apache_quorum;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use kedge_admin::{
    logins::LoginArgs,
    places::{Places, ZOOKEEPER_TIMEOUT},
    quorum::Quorum,
    safe_to_restart::{
        self,
        programs::{excludes_handover, finalized_levels, is_of_kafka_4},
        verdict::{Facts, Partition},
    },
};
use kedge_client::tool::ToolError;
use kedge_inspect::{
    apache,
    tree::{self, Ensemble},
};
use kedge_metadata_state::{BrokerId, oldest_peer_version::Release, sidecar::MigrationPhase};
use kedge_metadata_store::handover::VoterMode;
use kedge_migration::{
    apache_brokers::ApacheSettings,
    handover::{
        ClusterFacts,
        voters::{Leader, Plan, Voter, Voters},
    },
    node_api::MigrationStatus,
    state::MigrationState,
};
use kedge_plan::{
    procedure::Procedure,
    state::ClusterStatus,
    steps::{Phase, StepName},
    upgrade::ZooKeeperVersion,
    world::Failure,
};

use super::{failed, topology};

const OTHER_QUORUM: &str = "A quorum that this plan has not started controls the cluster. Continue with the runbook, or roll that migration back.";

pub(super) struct Cluster<'a> {
    procedure: &'a Procedure,
    pub places: Places,
    pub brokers: Vec<String>,
    /// A rolling operation asks the brokers instead, and so needs no login for it.
    zookeeper: Option<Ensemble>,
}

fn phase_of(status: &MigrationStatus) -> Phase {
    let last_recorded = status.recorded_phase();
    match status.state_without_hold() {
        _ if status.is_created_in_kraft => Phase::Final,
        MigrationState::Final => Phase::Final,
        MigrationState::Dual => Phase::Dual,
        MigrationState::Blocked(_) if last_recorded == Some(MigrationPhase::Dual) => Phase::Dual,
        MigrationState::Blocked(_) if matches!(last_recorded, None | Some(MigrationPhase::Prepared)) => {
            Phase::ZooKeeper
        }
        MigrationState::Zk | MigrationState::Prepared => Phase::ZooKeeper,
        _ => Phase::Changing,
    }
}

fn lacks_followers(id: BrokerId, partition: &Partition) -> bool {
    partition.replicas.len() > 1 && partition.in_sync == [id]
}

fn has_been(status: &MigrationStatus, phase: MigrationPhase) -> bool {
    status.history.entries.iter().any(|entry| entry.state == phase)
}

impl<'a> Cluster<'a> {
    pub(super) fn new(procedure: &'a Procedure, logins: &LoginArgs) -> Result<Cluster<'a>, ToolError> {
        Cluster::at(procedure, Places::read(procedure.paths.from.as_deref().map(Path::new), logins)?)
    }

    pub(super) fn at(procedure: &'a Procedure, mut places: Places) -> Result<Cluster<'a>, ToolError> {
        places.controllers = procedure.voters().map(|(_, address)| address.to_owned()).collect();
        let zookeeper = procedure.rolling.is_none().then(|| places.ensemble(&procedure.zookeeper)).transpose()?;
        let brokers = procedure.nodes.values().filter_map(|node| node.broker_address.clone()).collect();
        Ok(Cluster { procedure, places, brokers, zookeeper })
    }

    /// A node that has just started may reject a login until it has its metadata, so that is a reason to wait too.
    fn not_yet(&self, reason: impl ToString) -> Failure {
        Failure::NotYet(self.places.logins.check().err().map_or_else(|| reason.to_string(), |rejection| rejection.0))
    }

    fn check_identity<'b>(
        &self,
        cluster_id: &str,
        mut broker_ids: impl Iterator<Item = &'b BrokerId>,
    ) -> Result<(), Failure> {
        if cluster_id != self.procedure.cluster_id {
            return Err(failed(format!(
                "The addresses in the plan lead to cluster {cluster_id}, not {}.",
                self.procedure.cluster_id
            )));
        }
        match broker_ids.find(|id| !self.procedure.nodes.contains_key(id)) {
            Some(id) if self.procedure.rolling.is_some() => Err(failed(format!(
                "Broker {id} has joined since the operation began. Stop it until the operation is complete or taken back."
            ))),
            Some(id) => Err(failed(format!(
                "Broker {id} is not in the plan. Remove it from the cluster, or write the plan again."
            ))),
            None => Ok(()),
        }
    }

    pub(super) async fn status(&self, has_quorum: bool) -> Result<ClusterStatus, Failure> {
        if self.procedure.has_apache_controllers() {
            return self.status_with_apache_controllers(has_quorum).await;
        }
        if !has_quorum {
            return self.status_on_zookeeper().await;
        }
        let quorum = Quorum::find(&self.places).await.map_err(|error| self.not_yet(error))?;
        self.check_identity(&quorum.cluster_id, [].iter())?;
        let voters = quorum.survey().await.voters;
        let handed_over = ClusterStatus { phase: Phase::HandedOver, ..ClusterStatus::default() };
        match voters.leader() {
            // A majority is passive. It elects Apache Kafka, or takes the quorum back by itself.
            None if matches!(voters.take(), Ok(Plan::Send { .. })) => Ok(handed_over),
            None => Err(self.not_yet("the quorum has no leader")),
            Some(Leader::ApacheKafka(id)) => {
                let has_new_features = self.has_new_features(&quorum.addresses[&id]).await?;
                Ok(ClusterStatus { active_controller: Some(id), has_new_features, ..handed_over })
            }
            Some(Leader::Kedge(_)) => self.status_under_kedge(&voters).await,
        }
    }

    /// Whether the program that the nodes ran before Apache Kafka 4 cannot run at the levels that this controller reports.
    async fn has_new_features(&self, address: &str) -> Result<bool, Failure> {
        let levels = finalized_levels(&self.places.logins.controllers, address).await;
        let levels = levels.ok_or_else(|| self.not_yet("the active controller has not reported its feature levels"))?;
        let was_apache_3 = self.procedure.steps.iter().any(|step| step.name == StepName::FirstKafka4);
        Ok(levels
            .iter()
            .any(|(name, level)| excludes_handover(name, *level) || (was_apache_3 && is_of_kafka_4(name, *level))))
    }

    pub(super) async fn migration_status(&self) -> Result<MigrationStatus, Failure> {
        let controllers = self.places.find_controllers().map_err(failed)?;
        Ok(controllers.find_active().await.map_err(|error| self.not_yet(error))?.status)
    }

    async fn status_under_kedge(&self, voters: &Voters) -> Result<ClusterStatus, Failure> {
        let status = self.migration_status().await?;
        self.check_identity(&status.cluster_id, status.brokers.iter().filter(|(_, it)| it.is_alive).map(|(id, _)| id))?;
        if matches!(status.state, MigrationState::RollingBack | MigrationState::Undoing) {
            return Err(Failure::NotYet(format!("the state is {}; see kedge migrate status", status.state)));
        }
        let phase = phase_of(&status);
        let is_released = |voter: &Voter| matches!(voter, Voter::Kedge(it) if matches!(it.mode, VoterMode::Passive { is_released: true, .. }));
        Ok(ClusterStatus {
            phase,
            active_controller: match phase {
                Phase::ZooKeeper => self.status_on_zookeeper().await?.active_controller,
                _ => Some(status.node_id),
            },
            released_voter: voters.0.iter().find(|(_, voter)| is_released(voter)).map(|(id, _)| *id),
            was_finalized: has_been(&status, MigrationPhase::Final),
            has_new_features: false,
        })
    }

    pub(super) async fn check_rollback_is_complete(&self) -> Result<(), Failure> {
        if self.procedure.has_apache_controllers() {
            return self.check_a_broker_is_controller().await;
        }
        let status = self.migration_status().await?;
        // A quorum that never had the cluster may be unable to ask the brokers.
        match status.rollback_pending.is_empty() || !has_been(&status, MigrationPhase::Dual) {
            true => Ok(()),
            false => {
                Err(Failure::NotYet(format!("the rollback is not complete: {}", status.rollback_pending.join("; "))))
            }
        }
    }

    async fn status_on_zookeeper(&self) -> Result<ClusterStatus, Failure> {
        let Some(zookeeper) = &self.zookeeper else {
            let brokers = topology::brokers(&self.places, &self.brokers).await.map_err(|error| self.not_yet(error))?;
            self.check_identity(&brokers.cluster_id, brokers.nodes.keys())?;
            return Ok(ClusterStatus { active_controller: brokers.controller_id, ..ClusterStatus::default() });
        };
        let summary = tree::read_brokers(zookeeper, ZOOKEEPER_TIMEOUT)
            .await
            .map_err(|error| Failure::NotYet(error.to_string()))?;
        self.check_identity(summary.cluster_id.as_deref().unwrap_or("without an ID"), summary.brokers.keys())?;
        if summary.controller.as_ref().is_some_and(|controller| controller.kraft_epoch >= 0) {
            return Err(failed(OTHER_QUORUM));
        }
        Ok(ClusterStatus {
            phase: Phase::ZooKeeper,
            active_controller: summary.controller.map(|it| it.node_id),
            ..ClusterStatus::default()
        })
    }

    pub(super) async fn zookeeper_versions(&self) -> BTreeMap<String, Option<ZooKeeperVersion>> {
        tree::server_versions(self.zookeeper.as_ref().expect("a migration has it")).await
    }

    pub(super) async fn apache_settings(&self, id: BrokerId) -> Result<(Release, ApacheSettings), Failure> {
        let address = self.procedure.nodes[&id].broker_address.as_deref().expect("only a broker is upgraded");
        let mut errors = Vec::new();
        for (_, connector) in self.places.to_brokers() {
            match apache::survey(&connector, id, address).await {
                Ok((broker, settings)) => return Ok((broker.release, settings)),
                Err(error) => errors.push(error.to_string()),
            }
        }
        Err(self.not_yet(format!(
            "{} does not report its settings: {}",
            self.procedure.node_name(id),
            errors.join("; ")
        )))
    }

    pub(super) async fn facts(&self) -> Result<ClusterFacts, Failure> {
        self.places.find_controllers().map_err(failed)?.cluster_facts().await.map_err(|error| self.not_yet(error))
    }

    async fn node_facts(&self, id: BrokerId, asks_quorum: bool) -> Result<Facts, Failure> {
        let controllers = asks_quorum.then_some(self.places.controllers.as_slice());
        // The node itself comes last, because it may accept connections long before it answers.
        let mut brokers = self.brokers.clone();
        brokers.sort_by_key(|address| Some(address) == self.procedure.nodes[&id].broker_address.as_ref());
        let facts = safe_to_restart::read_facts(id, &self.places.logins, &brokers, controllers).await;
        facts.map_err(|error| self.not_yet(format!("{}: {error}", self.procedure.node_name(id))))
    }

    /// The brokers that share a partition with the node. None if it is not registered, has no replica and is no voter.
    pub(super) async fn check_restart(
        &self,
        id: BrokerId,
        has_quorum: bool,
        accepts_downtime: bool,
        is_changed: bool,
    ) -> Result<Option<BTreeSet<BrokerId>>, Failure> {
        // The cluster of a rolling operation may have got a quorum since that began. The brokers are asked for it then.
        let mut facts = self.node_facts(id, has_quorum || self.procedure.rolling.is_some()).await?;
        // Its change may be what keeps the followers out, and then only its restart lets them in again.
        let is_alone =
            is_changed && facts.broker.iter().flat_map(|it| &it.partitions).any(|it| lacks_followers(id, it));
        if is_alone && accepts_downtime {
            facts.broker.iter_mut().for_each(|broker| broker.partitions.retain(|it| !lacks_followers(id, it)));
        }
        let Some(verdict) = facts.verdict(accepts_downtime) else { return Ok(None) };
        if !verdict.is_safe {
            let mut text = safe_to_restart::screen(&verdict).trim_end().to_owned();
            if is_alone && !accepts_downtime {
                text += "\nIf its change keeps the followers from it, pass --accept-downtime. A clean restart loses no record.";
            }
            return Err(if verdict.needs_accept_downtime { Failure::Failed(text) } else { self.not_yet(text) });
        }
        let partitions = facts.broker.iter().flat_map(|broker| &broker.partitions);
        Ok(Some(partitions.flat_map(|it| &it.replicas).copied().collect()))
    }

    /// With `needs_followers`, it also waits until no partition has the node as its only in-sync replica.
    pub(super) async fn check_in_sync(
        &self,
        id: BrokerId,
        has_quorum: bool,
        needs_followers: bool,
    ) -> Result<(), Failure> {
        let node = &self.procedure.nodes[&id];
        let is_voter = has_quorum && node.voter_address.is_some();
        let facts = self.node_facts(id, is_voter).await?;
        let alone =
            facts.broker.iter().flat_map(|it| &it.partitions).find(|it| needs_followers && lacks_followers(id, it));
        let alone = alone.map(|it| format!("no follower of {}-{} is in sync with it", it.topic, it.partition));
        match facts.reason_not_in_sync(node.is_broker()).or(alone) {
            Some(reason) => Err(self.not_yet(format!("{}: {reason}", self.procedure.node_name(id)))),
            None => Ok(()),
        }
    }
}
