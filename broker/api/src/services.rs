//! What handlers are given: one struct of services, none of which knows ZooKeeper or Raft.

mod all_topics;

use std::{collections::BTreeMap, sync::Arc};

use kedge_config::KafkaConfig;
use kedge_coordinator::groups::consumer::Refusal;
use kedge_coordinator::{
    groups::GroupCoordinator, producer_ids::ProducerIds, share_state::ShareCoordinator,
    transactions::TransactionCoordinator,
};
use kedge_metadata_state::BrokerId;
use kedge_net::{clock::SharedClock, connector::SharedConnector, quotas::Quotas};
use kedge_protocol::Uuid;
use kedge_replica::{ImageCell, LinkCell, ReplicaManager};
use kedge_share::SharePartitions;
use parking_lot::{Mutex, MutexGuard};

pub use all_topics::AllTopics;
pub(crate) use all_topics::ResponseKey;

/// Topics that the controller was asked to create and has not answered for. Clients ask again all the time.
#[derive(Debug, Default)]
pub struct AutoCreation {
    /// Each topic has the error with which the controller has just refused it, if it has.
    asked: Mutex<BTreeMap<String, Option<Refusal>>>,
}

impl AutoCreation {
    pub(crate) fn asked(&self) -> MutexGuard<'_, BTreeMap<String, Option<Refusal>>> {
        self.asked.lock()
    }
}

/// A running broker's services.
#[derive(Debug)]
pub struct Broker {
    /// This broker.
    pub broker_id: BrokerId,
    /// The cluster.
    pub cluster_id: String,
    /// Its static configuration.
    pub config: Arc<KafkaConfig>,
    /// Its view of the cluster.
    pub image: Arc<ImageCell>,
    /// Its way to the controller.
    pub link: Arc<LinkCell>,
    /// Its partitions.
    pub replicas: Arc<ReplicaManager>,
    /// What clients may take of it.
    pub quotas: Arc<Quotas>,
    /// Its consumer groups.
    pub groups: Arc<GroupCoordinator>,
    /// The states of share groups that it stores.
    pub share_states: Arc<ShareCoordinator>,
    /// The partitions that it serves to share groups.
    pub share_partitions: Arc<SharePartitions>,
    /// Its transactional ids.
    pub transactions: Arc<TransactionCoordinator>,
    /// Ids for producers.
    pub producer_ids: ProducerIds,
    /// Its answers to clients that ask for all topics.
    pub all_topics: AllTopics,
    /// Draws an id that nobody has.
    pub new_id: fn() -> Uuid,
    /// Topics that it is asking the controller for.
    pub auto_creation: AutoCreation,
    /// The node's clock.
    pub clock: SharedClock,
}

/// What a broker's services are made from.
pub struct BrokerParts {
    /// Its static configuration.
    pub config: Arc<KafkaConfig>,
    /// The cluster.
    pub cluster_id: String,
    /// Its view of the cluster.
    pub image: Arc<ImageCell>,
    /// Its way to the controller.
    pub link: Arc<LinkCell>,
    /// Its partitions.
    pub replicas: Arc<ReplicaManager>,
    /// What clients may take of it.
    pub quotas: Arc<Quotas>,
    /// Its way to the other brokers.
    pub connector: SharedConnector,
    /// Draws an id that nobody has.
    pub new_id: fn() -> Uuid,
    /// The node's clock.
    pub clock: SharedClock,
}

impl Broker {
    /// Creates the coordinators, which lead nothing yet.
    pub fn new(parts: BrokerParts) -> Arc<Broker> {
        let BrokerParts { config, cluster_id, image, link, replicas, quotas, connector, new_id, clock } = parts;
        let share_states =
            ShareCoordinator::new(&config, image.clone(), replicas.clone(), connector.clone(), clock.clone());
        let share_partitions = SharePartitions::new(
            config.clone(),
            image.clone(),
            replicas.clone(),
            share_states.clone(),
            connector.clone(),
            clock.clone(),
        );
        let groups = GroupCoordinator::new(&config, replicas.clone(), share_states.clone(), clock.clone());
        let transactions = TransactionCoordinator::new(
            &config,
            image.clone(),
            replicas.clone(),
            groups.clone(),
            connector,
            clock.clone(),
        );
        Arc::new(Broker {
            broker_id: config.node_id,
            cluster_id,
            config,
            image,
            link,
            replicas,
            quotas,
            groups,
            share_states,
            share_partitions,
            transactions,
            producer_ids: ProducerIds::default(),
            all_topics: AllTopics::default(),
            new_id,
            auto_creation: AutoCreation::default(),
            clock,
        })
    }
}
