//! A controller's side of `kedge migrate undo`: which ZooKeeper it uses, and the migration runtime of a controller whose properties no
//! longer have the migration settings.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
    time::Duration,
};

use async_trait::async_trait;
use kedge_config::KafkaConfig;
use kedge_config_schema as config_schema;
use kedge_controller::zookeeper_limits;
use kedge_metadata_state::{
    BrokerId, Image,
    sidecar::MigrationPhase,
    undo::{self, UndoFacts},
};
use kedge_metadata_store::Mirror;
use kedge_migration::runtime::{
    MigrationHandle,
    ports::{Described, SecondReader, UndoPort},
};
use kedge_net::blocking::may_block;
use kedge_raft::MetadataLog;
use kedge_zookeeper::{Access, ZooKeeperMirror, mirror::LogSince};

use super::{
    Nodes,
    current_ensemble::{CurrentEnsemble, KeySource, MissingChroot},
    tree_reader::TreeReader,
};
use crate::{
    migration,
    security::node_keys::{ZooKeeperKeys, zookeeper_access},
};

/// The longest time between two checks of the metadata log while it does not grow.
const IDLE: Duration = Duration::from_secs(1);

/// The ZooKeeper of a controller: that of the last undo, or else that of its migration settings.
pub(crate) struct ControllerZooKeeper {
    pub(crate) config: Arc<KafkaConfig>,
    pub(crate) configured: ZooKeeperKeys,
    /// Returns the committed metadata.
    image: Box<dyn Fn() -> Arc<Image> + Send + Sync>,
    /// Read when an undo first needs it, if the properties have no `zookeeper.connect`. A failure is not remembered.
    access: OnceLock<Access>,
}

impl ControllerZooKeeper {
    pub(crate) fn new(
        config: Arc<KafkaConfig>,
        configured: ZooKeeperKeys,
        image: impl Fn() -> Arc<Image> + Send + Sync + 'static,
    ) -> Arc<ControllerZooKeeper> {
        Arc::new(ControllerZooKeeper { config, configured, image: Box::new(image), access: OnceLock::new() })
    }

    /// None if this controller has no ZooKeeper.
    pub(crate) fn address(&self) -> Option<String> {
        let configured = self.config.zookeeper_connect.as_deref();
        match undo::facts(&(self.image)()) {
            Some(undo) => Some(undo.connect_for(configured).to_owned()),
            None => configured.filter(|_| migration::is_enabled(&self.config)).map(str::to_owned),
        }
    }

    pub(crate) fn keys(&self) -> Result<ZooKeeperKeys, String> {
        self.keys_at(&self.address().ok_or("this controller has no migration settings")?)
    }

    fn keys_at(&self, connect: &str) -> Result<ZooKeeperKeys, String> {
        let access = match (&self.config.zookeeper_connect, self.access.get()) {
            (Some(_), _) => &self.configured.place.tree.access,
            (None, Some(access)) => access,
            (None, None) => {
                let access = may_block(|| zookeeper_access(&self.config))?;
                self.access.get_or_init(|| access)
            }
        };
        self.configured.at(connect, access.clone())
    }

    fn source(self: &Arc<Self>, connect: &str) -> KeySource {
        let zookeeper = self.clone();
        let connect = connect.to_owned();
        Arc::new(move || zookeeper.keys_at(&connect))
    }
}

/// Opens the dual-write [`Mirror`] and the second reader for a ZooKeeper ensemble.
pub(crate) struct Ensembles {
    pub(crate) nodes: Arc<Nodes>,
    pub(crate) log_since: LogSince,
}

impl Ensembles {
    /// Opens both for the ensemble that the properties file names.
    pub(crate) fn configured(&self) -> (Arc<dyn Mirror>, Arc<dyn SecondReader>) {
        let keys = self.nodes.zookeeper.configured.clone();
        self.both(Arc::new(move || Ok(keys.clone())), MissingChroot::Leave)
    }

    fn both(&self, keys: KeySource, missing_chroot: MissingChroot) -> (Arc<dyn Mirror>, Arc<dyn SecondReader>) {
        let reader = || -> Arc<dyn SecondReader> { Arc::new(TreeReader::new(self.nodes.clone(), keys.clone())) };
        let reader = self.nodes.environment.second_reader.clone().unwrap_or_else(reader);
        (self.mirror(keys, missing_chroot), reader)
    }

    fn mirror(&self, keys: KeySource, missing_chroot: MissingChroot) -> Arc<dyn Mirror> {
        let ensemble = self.nodes.environment.followed_zookeeper_or(CurrentEnsemble::new(missing_chroot, keys));
        let sessions = self.nodes.zookeeper.configured.place.sessions(ensemble);
        Arc::new(ZooKeeperMirror::of_cluster(Arc::new(sessions), &self.nodes.cluster_id, self.log_since.clone()))
    }
}

#[async_trait]
impl UndoPort for Ensembles {
    fn open(&self, undo: &UndoFacts) -> (Arc<dyn Mirror>, Arc<dyn SecondReader>) {
        let zookeeper = &self.nodes.zookeeper;
        let connect = undo.connect_for(zookeeper.config.zookeeper_connect.as_deref());
        // Create a missing chroot only at the undo's own address. One from the properties file has not been checked.
        let missing_chroot =
            if connect == undo.zookeeper_connect { MissingChroot::Create } else { MissingChroot::Leave };
        self.both(zookeeper.source(connect), missing_chroot)
    }

    fn open_for_reading(&self, zookeeper_connect: &str) -> Arc<dyn Mirror> {
        self.mirror(self.nodes.zookeeper.source(zookeeper_connect), MissingChroot::Leave)
    }

    async fn describe_controllers(&self, addresses: BTreeMap<BrokerId, String>) -> BTreeMap<BrokerId, Described> {
        self.nodes.describe_controllers(addresses).await
    }

    fn rejected_metadata(&self, image: &Image) -> Vec<String> {
        let mut rejected = zookeeper_limits::violations(image);
        // Whether the encoder works does not depend on the password.
        if let Err(problem) = self.nodes.zookeeper.configured.encoder.encode("") {
            for (resource, configs) in &image.configs.by_resource {
                let passwords = configs.keys().filter(|name| config_schema::is_password(name));
                rejected
                    .extend(passwords.map(|name| format!("{name} of broker {}: {problem}", resource.resource_name)));
            }
        }
        rejected
    }
}

/// The migration runtime. Without the migration settings, it starts only when an undo needs it.
pub(crate) struct LazyMigration {
    handle: OnceLock<MigrationHandle>,
    start: Box<dyn Fn() -> MigrationHandle + Send + Sync>,
    log: MetadataLog,
}

impl LazyMigration {
    pub(crate) fn new(
        is_enabled: bool,
        log: MetadataLog,
        start: impl Fn() -> MigrationHandle + Send + Sync + 'static,
    ) -> LazyMigration {
        let handle = if is_enabled { OnceLock::from(start()) } else { OnceLock::new() };
        LazyMigration { handle, start: Box::new(start), log }
    }

    /// None on a controller that has neither the migration settings nor an undo in its log.
    pub(crate) fn get(&self) -> Option<&MigrationHandle> {
        self.handle.get().or_else(|| undo::facts(&self.log.image()).map(|_| self.handle.get_or_init(&self.start)))
    }

    /// For an undo command. None unless the log has a migration that was started with `kedge migrate start`.
    pub(crate) fn get_for_undo(&self) -> Option<&MigrationHandle> {
        match self.log.image().sidecar.migration.as_ref()?.phase {
            MigrationPhase::Final => Some(self.handle.get_or_init(&self.start)),
            _ => self.get(),
        }
    }

    /// Starts the runtime as soon as another controller has committed an undo: this one may have to continue it.
    pub(crate) async fn start_on_undo(self: Arc<Self>) {
        loop {
            let seen = self.log.high_watermark();
            if self.get().is_some() {
                return;
            }
            self.log.wait_for_growth(seen, IDLE).await;
        }
    }
}
