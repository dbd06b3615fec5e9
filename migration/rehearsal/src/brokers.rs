//! The brokers of a rehearsal. They register with the quorum and answer the migration as healthy Kedge brokers do, and hold no data.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use async_trait::async_trait;
use kedge_controller::brokers::{self, HeartbeatRequest, RegisterBrokerRequest};
use kedge_metadata_state::{BrokerId, Image, Uuid, image::Endpoint, metadata_version::supported_features};
use kedge_metadata_store::{ClaimError, KRaftEpoch, MetadataStore as _, PushProgress, Takeover as _};
use kedge_migration::{
    apache_brokers::{ApacheBroker, ApacheFindings},
    files::Files,
    node_api::{MetadataAuthority, NodeDescription},
    runtime::ports::{Described, FleetPort, PushPort},
};
use kedge_net::node_api::KEDGE_VERSION;
use kedge_zookeeper::{ZooKeeperStore, model_client::ModelCluster};
use parking_lot::Mutex;

use crate::{RehearsalError, Stop, copy::ZooKeeperCopy, quorum::Quorum};

pub(crate) const LISTENER: &str = "PLAINTEXT";

pub(crate) struct Brokers {
    ids: BTreeSet<BrokerId>,
    cluster_id: String,
    model: ModelCluster,
    follow_log: AtomicBool,
    /// The store of the broker that becomes the controller in the rollback.
    successor: Mutex<Option<Arc<ZooKeeperStore>>>,
}

/// The host name is the node's ID. Nothing connects to it.
pub(crate) fn endpoint(node_id: BrokerId) -> Endpoint {
    Endpoint { listener_name: LISTENER.to_owned(), host: node_id.to_string(), port: 1, security_protocol: 0 }
}

/// An ID outside the range that Kafka reserves.
pub(crate) fn uuid(node_id: BrokerId) -> Uuid {
    Uuid::from_u128(1 << 64 | u128::from(node_id.unsigned_abs()))
}

impl Brokers {
    pub(crate) fn new(copy: &ZooKeeperCopy) -> Brokers {
        Brokers {
            ids: copy.live_brokers.clone(),
            cluster_id: copy.cluster_id.clone(),
            model: copy.model.clone(),
            follow_log: AtomicBool::new(false),
            successor: Mutex::default(),
        }
    }

    /// Registers every broker with the quorum, or amends its registration, and has it unfenced.
    pub(crate) async fn register(&self, quorum: &Quorum, is_on_zookeeper: bool) -> Result<(), Stop> {
        for broker_id in self.ids.iter().copied() {
            let failed = |error: &dyn std::fmt::Debug| RehearsalError::Failed(format!("broker {broker_id}: {error:?}"));
            let request = RegisterBrokerRequest {
                broker_id,
                cluster_id: self.cluster_id.clone(),
                incarnation_id: uuid(broker_id),
                listeners: vec![endpoint(broker_id)],
                features: supported_features(),
                rack: None,
                is_migrating_zk_broker: is_on_zookeeper,
                directories: vec![uuid(broker_id)],
                previous_broker_epoch: -1,
            };
            let registered = (quorum.controller)
                .decide_membership(move |context, soft| brokers::register_broker(context, &mut soft.liveness, &request))
                .await;
            let heartbeat = HeartbeatRequest {
                broker_id,
                broker_epoch: registered.map_err(|error| failed(&error))?.map_err(|error| failed(&error))?,
                current_metadata_offset: i64::MAX - 1,
                want_fence: false,
                want_shut_down: false,
                offline_directories: Vec::new(),
                cordoned_directories: None,
            };
            let answered = (quorum.controller)
                .decide_heartbeat(move |context, soft| brokers::heartbeat(context, &mut soft.liveness, &heartbeat))
                .await;
            answered.map_err(|error| failed(&error))?.map_err(|error| failed(&error))?;
        }
        self.follow_log.store(!is_on_zookeeper, Ordering::Relaxed);
        Ok(())
    }

    /// Loads the metadata as the successor does after a rollback, and returns how long that took.
    pub(crate) async fn load_as_controller(&self) -> Result<Duration, RehearsalError> {
        let store = self.successor.lock().take();
        let store = store.ok_or_else(|| RehearsalError::Failed("no broker became the controller".to_owned()))?;
        let began = Instant::now();
        let loaded = store.load().await;
        loaded.map_err(|error| RehearsalError::Failed(format!("the controller after the rollback: {error}")))?;
        Ok(began.elapsed())
    }

    fn successor(&self, broker_id: BrokerId) -> Arc<ZooKeeperStore> {
        let open = || Arc::new(ZooKeeperStore::open(Arc::new(self.model.connector(broker_id))));
        self.successor.lock().get_or_insert_with(open).clone()
    }

    fn id_at(&self, address: &str) -> Option<BrokerId> {
        self.ids.iter().copied().find(|id| endpoint(*id).address() == address)
    }
}

#[async_trait]
impl FleetPort for Brokers {
    fn listener_name(&self) -> &'static str {
        LISTENER
    }

    fn announced_address(&self, _: BrokerId, _: &str) -> Option<String> {
        None
    }

    async fn meet(&self, brokers: BTreeMap<BrokerId, String>, voters: BTreeMap<BrokerId, String>, files: &mut Files) {
        files.closed_to_brokers = brokers.into_keys().map(|id| (id, Vec::new())).collect();
        files.controllers = voters.keys().map(|id| (*id, Default::default())).collect();
        files.closed_to_controllers = voters.into_keys().map(|id| (id, Vec::new())).collect();
    }

    async fn describe(&self, addresses: BTreeMap<BrokerId, String>) -> BTreeMap<BrokerId, Described> {
        let authority = match self.follow_log.load(Ordering::Relaxed) {
            true => MetadataAuthority::KRaft,
            false => MetadataAuthority::ZooKeeper,
        };
        let describe = |node_id| NodeDescription {
            node_id,
            kedge_version: KEDGE_VERSION.to_owned(),
            cluster_id: self.cluster_id.clone(),
            is_broker: true,
            authority: Some(authority),
            is_armed: true,
            metadata_versions: (0, i16::MAX),
            metadata_offset: i64::MAX,
            ..NodeDescription::default()
        };
        addresses.into_keys().map(|id| (id, Ok(describe(id)))).collect()
    }

    async fn inspect_apache_brokers(
        &self,
        _: BTreeMap<BrokerId, (String, ApacheBroker)>,
    ) -> BTreeMap<BrokerId, ApacheFindings> {
        BTreeMap::new()
    }

    async fn accepting_controller(&self, _: BTreeMap<BrokerId, String>, _: i32) -> BTreeSet<BrokerId> {
        BTreeSet::new()
    }

    async fn read_ahead(&self, address: &str) {
        if let Some(broker_id) = self.id_at(address) {
            self.successor(broker_id).read_ahead(Arc::new(self.model.connector(broker_id))).await;
        }
    }

    async fn transfer(
        &self,
        address: &str,
        _: &str,
        highest_stamp: Option<i32>,
        controller_epoch_zk_version: Option<i32>,
    ) -> Result<(), ClaimError> {
        let broker_id = self.id_at(address).ok_or_else(|| ClaimError::Refused(format!("no broker at {address}")))?;
        let store = self.successor(broker_id);
        let highest_stamp = match highest_stamp {
            Some(stamp) => stamp,
            None => store.highest_stamp().await.map_err(|error| ClaimError::Unavailable(error.to_string()))?,
        };
        store.take_over(broker_id, highest_stamp, controller_epoch_zk_version).await.map(drop)
    }
}

/// Only Apache Kafka brokers are sent metadata.
impl PushPort for Brokers {
    fn start(&self, _: KRaftEpoch, _: i32, _: &Image) {}

    fn stop(&self) {}

    fn mirrored(&self, _: &Image) {}

    fn progress(&self) -> BTreeMap<BrokerId, PushProgress> {
        BTreeMap::new()
    }
}
