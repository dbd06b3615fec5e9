//! The controller that `kedge migrate prepare` adds to a ZooKeeper-mode broker, in the broker's own process.
//!
//! It runs the same code as any other controller, with a derived configuration and its own threads. The broker reaches it over the
//! network, like the other voters. `docs/decisions/controllers-on-brokers.md` has the rules.

use std::sync::Arc;

use kedge_api::settings;
use kedge_config::{KafkaConfig, ListenerConfig};
use kedge_log::{MetaProperties, OsFileSystem};
use kedge_migration::controller_role::Addresses;
use kedge_net::blocking::may_block;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Semaphore, SemaphorePermit, watch};
use tracing::{error, warn};

use super::{
    source_file::SourceFiles,
    voter_directory::{OpenDirectory, VoterDirectory},
};
use crate::{
    node::{Common, listeners::bind, log_dirs::directory_id, threads::OwnThreads},
    quorum::new_metadata_log::Origin,
    roles::controller::{self, ControllerParts, CurrentController, RunningController, VoterIdentity},
    security::{authorizer::RoleAuthorizer, renewal::Certificates},
    startup_error::{StartupError, VoterDirectoryError},
};

/// Lets a node with `process.roles` continue with the metadata log that it had as a ZooKeeper-mode broker, if it had one.
pub fn adopt_added_controller(config: &KafkaConfig, cluster_id: &str) -> Result<Origin, VoterDirectoryError> {
    let files = SourceFiles::read(&config.log_dirs, Some(cluster_id))?;
    let directory = VoterDirectory::of(config);
    if !files.is_voter(config.node_id) && !directory.has_files()? {
        return Ok(Origin::Other);
    }
    if !files.is_final() {
        return Err(VoterDirectoryError::NotFinalized);
    }
    directory.move_to_standard_place()?;
    Ok(Origin::Migrated)
}

struct Running {
    controller: RunningController,
    /// The quorum and the migration have separate threads, so that a large copy does not delay heartbeats between voters.
    _threads: [OwnThreads; 2],
    _directory: OpenDirectory,
}

/// Every ZooKeeper-mode broker has one of these. Its controller runs only while the broker is a voter.
pub(super) struct AddedController {
    /// The broker's configuration.
    config: Arc<KafkaConfig>,
    common: Common,
    files: Arc<SourceFiles>,
    pub(super) directory: VoterDirectory,
    running: Mutex<Option<Running>>,
    parts: watch::Sender<Option<ControllerParts>>,
    /// Allows one change of the role at a time, and none once the node shuts down.
    changes: Semaphore,
}

fn listener_of(config: &KafkaConfig) -> &ListenerConfig {
    settings::controller_listener(config).expect("an added controller has a listener")
}

impl AddedController {
    pub(super) fn new(config: Arc<KafkaConfig>, common: Common, files: Arc<SourceFiles>) -> AddedController {
        AddedController {
            directory: VoterDirectory::of(&config),
            config,
            common,
            files,
            running: Mutex::default(),
            parts: watch::Sender::new(None),
            changes: Semaphore::new(1),
        }
    }

    fn running(&self) -> MutexGuard<'_, Option<Running>> {
        self.running.lock()
    }

    pub(super) fn subscribe(&self) -> CurrentController {
        self.parts.subscribe()
    }

    pub(super) fn current(&self) -> Option<ControllerParts> {
        self.parts.borrow().clone()
    }

    /// Whether this broker has the role according to its files.
    pub(super) fn is_voter(&self) -> bool {
        self.files.is_voter(self.config.node_id)
    }

    /// Waits until no other change of the role is running. None if the node is shutting down.
    pub(super) async fn begin_change(&self) -> Option<SemaphorePermit<'_>> {
        self.changes.acquire().await.ok()
    }

    /// Returns the listener that this broker would have as one of these voters, if it could open it.
    pub(super) async fn check(&self, voters: &Addresses) -> Result<ListenerConfig, StartupError> {
        let config = self.config.added_controller(voters)?;
        let listener = listener_of(&config);
        self.directory.check_is_free()?;
        self.common.security.of_added_controller(&self.config, listener).await?;
        bind(listener, &config, &self.common).await?.listen(listener)?;
        Ok(listener.clone())
    }

    /// Starts the controller if this broker has the role.
    pub(super) async fn start_if_voter(&self, cluster_id: &str) -> Result<(), StartupError> {
        if !self.is_voter() {
            return Ok(());
        }
        let mut config = self.config.added_controller(&self.files.voters_on_brokers())?;
        let directory = may_block(|| self.open_directory(cluster_id))?;
        config.metadata_log_dir.clone_from(&directory.path);
        let config = Arc::new(config);
        let identity =
            VoterIdentity { directory_id: directory_id(&self.config)?, may_form_quorum: directory.may_form_quorum };
        let start_threads = |name| {
            OwnThreads::start(name).map_err(|error| StartupError::CannotStart(format!("cannot start threads: {error}")))
        };
        let quorum_threads = start_threads("quorum")?;
        let migration_threads = start_threads("migration")?;
        let start = async {
            let common = self.common_for(&config, &migration_threads).await?;
            controller::start(&config, cluster_id, identity, &common).await
        };
        let controller = quorum_threads.handle().adopt(start).await?;
        if !identity.may_form_quorum && !has_metadata(&controller.parts) {
            warn!(
                "this voter has no metadata log in {}; it will copy the log from the active controller",
                directory.path.display()
            );
        }
        self.parts.send_replace(Some(controller.parts.clone()));
        let threads = [quorum_threads, migration_threads];
        *self.running() = Some(Running { controller, _threads: threads, _directory: directory });
        Ok(())
    }

    /// Gives a separate `metadata.log.dir` the `meta.properties` that it will need in KRaft mode.
    fn open_directory(&self, cluster_id: &str) -> Result<OpenDirectory, StartupError> {
        let root = &self.config.metadata_log_dir;
        let stored = MetaProperties::read(&OsFileSystem, root)?;
        let found = Vec::from_iter(stored.map(|properties| (root.clone(), properties)));
        kedge_log::verify_meta_properties(&found, Some(cluster_id), Some(self.config.node_id))?;
        let directory = self.directory.open(self.files.is_final())?;
        if found.is_empty() && !self.config.log_dirs.contains(root) {
            let properties = MetaProperties {
                format_version: 0,
                cluster_id: Some(cluster_id.to_owned()),
                node_id: Some(self.config.node_id),
                directory_id: Some((self.common.environment.new_id)()),
            };
            properties.write(&OsFileSystem, root)?;
        }
        Ok(directory)
    }

    /// The broker's [`Common`], with new instances of the parts that are tied to one controller for their whole life.
    async fn common_for(&self, config: &Arc<KafkaConfig>, migration: &OwnThreads) -> Result<Common, StartupError> {
        let security = self.common.security.of_added_controller(&self.config, listener_of(config)).await?;
        if !self.config.shares_inter_broker_security() {
            tokio::spawn(Arc::new(Certificates::new(config.clone(), &security)).keep(None));
        }
        Ok(Common {
            security,
            controller_authorizer: RoleAuthorizer::new(config)?,
            controller_threads: migration.handle(),
            ..self.common.clone()
        })
    }

    /// Stops the controller and all of its tasks. The broker keeps the role.
    pub(super) async fn stop(&self) {
        let Some(running) = self.running().take() else { return };
        self.parts.send_replace(None);
        running.controller.stop().await;
    }

    /// Stops the controller for good. Apache Kafka can use the metadata log afterwards only if the migration is finalized.
    pub(super) async fn shut_down(&self) {
        let _change = self.begin_change().await;
        self.changes.close();
        self.stop().await;
        if !self.is_voter() {
            return;
        }
        let moved = may_block(|| match self.files.is_final() {
            true => self.directory.move_to_standard_place(),
            false => self.directory.reclaim(),
        });
        if let Err(problem) = moved {
            error!(%problem, "cannot move the metadata log; start Kedge on this broker before you start Apache Kafka");
        }
    }
}

pub(super) fn has_metadata(controller: &ControllerParts) -> bool {
    controller.raft.metadata_log().high_watermark() > 0
}
