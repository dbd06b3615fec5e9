//! The node on this host: its configuration, and what its directories hold.

use std::{
    fs::{self, File},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::Arc,
};

use clap::Args;
use kedge_api::settings;
use kedge_config::KafkaConfig;
use kedge_log::{
    LogError, META_PROPERTIES, OsFileSystem, StoredLog, is_log_dir_locked, lock_log_dir, read_stored_logs,
};
use kedge_metadata_state::{Image, TimestampMs};
use kedge_net::{
    clock::{Clock as _, SharedClock, SystemClock},
    connector::SharedConnector,
};
use kedge_node::{
    node::log_dirs::meta_properties,
    recovery::{api::LEADER_TIMEOUT, broker_copy},
    roles::controller::raft_config,
    security,
    zookeeper_mode::stored_roles,
};
use kedge_raft::{RaftNodeConfig, recovery};
use kedge_recovery::backup::{self, Backup, BrokerState, Metadata, Replica};
use kedge_tools::{ToolError, connector_by, in_file, metadata_quorum::QuorumConnection};

use crate::cli::server_args::{load_node, parse_override};

/// Where the configuration of the node on this host is.
#[derive(Debug, Args)]
pub(super) struct NodeArgs {
    /// The properties file of the node on this host.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Reads the node's properties from KAFKA_* environment variables, as kedge server does.
    #[arg(long)]
    from_environment: bool,
    /// Overrides one of the node's properties. Can be repeated.
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = parse_override)]
    overrides: Vec<(String, String)>,
}

impl NodeArgs {
    pub(super) fn is_given(&self) -> bool {
        self.config.is_some() || self.from_environment
    }
}

/// The flags without which a command only previews.
#[derive(Debug, Args)]
pub(super) struct Confirmation {
    /// Makes the change. Without this flag, the command only shows what it would do.
    #[arg(long, requires = "cluster")]
    pub(super) execute: bool,
    /// The cluster ID, as a confirmation.
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    cluster: Option<String>,
}

/// How the command reaches the other nodes.
pub(super) struct Connectors {
    pub(super) to_brokers: SharedConnector,
    pub(super) to_controllers: SharedConnector,
}

/// Those that the command line has settings for.
pub(super) struct ChosenConnectors {
    to_brokers: Option<SharedConnector>,
    to_controllers: Option<SharedConnector>,
}

impl ChosenConnectors {
    pub(super) fn read(connection: &QuorumConnection) -> Result<ChosenConnectors, ToolError> {
        let read = |file: Option<&PathBuf>| file.map(|file| connector_by(Some(file))).transpose();
        let default = connection.command_config.as_ref().filter(|_| !connection.bootstrap_controller.is_empty());
        Ok(ChosenConnectors {
            to_brokers: read(connection.command_config.as_ref())?,
            to_controllers: read(connection.controller_config.as_ref().or(default))?,
        })
    }
}

pub(super) struct LocalNode {
    pub(super) config: KafkaConfig,
    pub(super) cluster_id: String,
    /// The configuration of its controller, which differs on a ZooKeeper-mode broker.
    controller: Option<KafkaConfig>,
    follows_log: bool,
    is_running: bool,
    /// Its formatted directories.
    dirs: Vec<PathBuf>,
    locks: Vec<File>,
    pub(super) now_ms: TimestampMs,
}

impl LocalNode {
    pub(super) fn open(args: &NodeArgs) -> Result<LocalNode, ToolError> {
        if !args.is_given() {
            return Err(ToolError::new("Pass the properties file of the node on this host with --config."));
        }
        let mut config = load_node(args.config.clone(), args.from_environment, args.overrides.clone())?;
        let found = meta_properties(&settings::all_dirs(&config)).into_iter();
        let found = Vec::from_iter(found.filter_map(|(dir, properties)| Some((dir, properties?))));
        let identity = found.iter().find_map(|(_, properties)| properties.cluster_id.clone().zip(properties.node_id));
        let Some((cluster_id, stored_node_id)) = identity else {
            let problem = "there is no readable meta.properties. If the disk is new, first run: kedge storage format \
                           --cluster-id ID --config FILE --no-initial-controllers";
            return Err(in_file(&config.metadata_log_dir)(problem));
        };
        if config.node_id == KafkaConfig::NO_NODE_ID {
            config.node_id = stored_node_id;
        }
        kedge_log::verify_meta_properties(&found, Some(&cluster_id), Some(config.node_id)).map_err(ToolError::new)?;
        let dirs = Vec::from_iter(found.into_iter().map(|(dir, _)| dir));
        let locked: Result<Vec<bool>, LogError> = dirs.iter().map(|dir| is_log_dir_locked(dir)).collect();
        let roles = stored_roles(&config, &cluster_id).map_err(ToolError::new)?;
        Ok(LocalNode {
            controller: roles.controller,
            follows_log: roles.follows_log,
            is_running: locked.map_err(ToolError::new)?.contains(&true),
            dirs,
            locks: Vec::new(),
            now_ms: SystemClock.now_ms(),
            config,
            cluster_id,
        })
    }

    /// Fails unless the node is stopped. With `--execute`, it cannot start until this value is dropped.
    pub(super) fn keep_stopped(&mut self, confirmation: &Confirmation) -> Result<(), ToolError> {
        if let Some(other) = confirmation.cluster.as_ref().filter(|cluster_id| **cluster_id != self.cluster_id) {
            return Err(ToolError(format!(
                "--cluster is {other}, but this node belongs to cluster {}.",
                self.cluster_id
            )));
        }
        if self.is_running {
            return Err(ToolError(format!("Node {} is running. Stop it first.", self.config.node_id)));
        }
        for dir in &self.dirs {
            check_owner(&dir.join(META_PROPERTIES))?;
            self.locks.extend(confirmation.execute.then(|| lock_log_dir(dir)).transpose().map_err(ToolError::new)?);
        }
        Ok(())
    }

    pub(super) fn controller(&self) -> Result<&KafkaConfig, ToolError> {
        self.controller.as_ref().ok_or_else(|| ToolError(format!("Node {} is not a controller.", self.config.node_id)))
    }

    pub(super) fn raft_config(&self) -> RaftNodeConfig {
        raft_config(self.controller.as_ref().unwrap_or(&self.config), &self.cluster_id)
    }

    /// Those of the configuration, including this controller's own, and those of the command line.
    pub(super) fn controller_addresses(&self, connection: &QuorumConnection) -> Result<Vec<String>, ToolError> {
        let config = self.controller()?;
        let configured = config.controller_quorum_voters.values().chain(&config.controller_quorum_bootstrap_servers);
        let mut addresses = Vec::from_iter(configured.chain(&connection.bootstrap_controller).cloned());
        addresses.sort();
        addresses.dedup();
        Ok(addresses)
    }

    /// The node's own connectors, except where others were chosen.
    pub(super) async fn connectors(&self, chosen: ChosenConnectors) -> Result<Connectors, ToolError> {
        let clock: SharedClock = Arc::new(SystemClock);
        let own = security::read(&self.config, &clock).await.map_err(ToolError::new)?;
        let to_voters =
            if self.config.is_kraft() { &own.to_controllers } else { own.to_voters_on_brokers(&self.config) };
        Ok(Connectors {
            to_controllers: chosen.to_controllers.unwrap_or_else(|| to_voters.clone()),
            to_brokers: chosen.to_brokers.unwrap_or(own.to_brokers),
        })
    }

    fn backup(&self, metadata: Option<Metadata>, broker: Option<BrokerState>) -> Backup {
        let cluster_id = self.cluster_id.clone();
        Backup {
            cluster_id,
            node_id: self.config.node_id,
            created_ms: self.now_ms,
            metadata,
            broker,
            has_leader: false,
            kedge_version: None,
        }
    }

    /// None unless the node is a controller. A recovered log that was never used counts as the log that it has replaced.
    pub(super) fn read_controller(&self, damage: &mut Vec<String>) -> Result<Option<Backup>, ToolError> {
        let Some(KafkaConfig { metadata_log_dir: dir, .. }) = &self.controller else { return Ok(None) };
        let is_unfinished = recovery::is_unfinished(dir);
        let metadata = if is_unfinished { None } else { self.read_metadata_log(damage)? };
        if (is_unfinished || metadata.as_ref().is_some_and(Metadata::is_just_recovered))
            && let Some(former) = recovery::backup_of_former_log(dir).map_err(in_file(dir))?
        {
            return Ok(backup::decode(former.into()).map_err(in_file(dir))?.pop());
        }
        Ok(Some(self.backup(metadata, None)))
    }

    fn read_metadata_log(&self, damage: &mut Vec<String>) -> Result<Option<Metadata>, ToolError> {
        let config = self.raft_config();
        let stored = recovery::read(&config, damage).map_err(in_file(&config.metadata_log_dir))?;
        stored.as_ref().map(Metadata::new).transpose().map_err(ToolError::new)
    }

    /// Whether a running node's metadata log goes on beyond these backups, which shows that its quorum has a leader.
    pub(super) fn is_log_growing(&self, backups: &[Backup]) -> Result<bool, ToolError> {
        if !self.is_running {
            return Ok(false);
        }
        std::thread::sleep(LEADER_TIMEOUT);
        let before = backups.iter().filter_map(|backup| backup.metadata.as_ref().map(Metadata::position)).max();
        Ok(self.read_metadata_log(&mut Vec::new())?.as_ref().map(Metadata::position) > before)
    }

    /// None unless the node is a broker.
    pub(super) fn read_broker(&self, damage: &mut Vec<String>) -> Result<Option<Backup>, ToolError> {
        let config = &self.config;
        if config.is_kraft() && !config.process_roles.broker {
            return Ok(None);
        }
        // Apache Kafka keeps a copy of the log, in migration mode too.
        let may_have_log =
            self.controller.is_none() && (config.is_kraft() || config.zookeeper_metadata_migration_enable);
        let of_apache = if may_have_log { self.read_metadata_log(damage)? } else { None };
        let is_on_zookeeper = !self.follows_log && of_apache.is_none();
        let copies = broker_copy::read(&config.log_dirs, damage).into_iter().chain(of_apache);
        let metadata = broker_copy::newest(copies).filter(|_| !is_on_zookeeper);
        let image = metadata.as_ref().map(Metadata::image).transpose().map_err(ToolError::new)?;
        let mut replicas = Vec::new();
        for dir in &config.log_dirs {
            if !self.dirs.contains(dir) {
                return Err(in_file(dir)(
                    "there is no readable meta.properties. If this disk is lost, list only the others with --override log.dirs=…",
                ));
            }
            let logs = read_stored_logs(&OsFileSystem, dir).map_err(ToolError::new)?;
            replicas.extend(logs.into_iter().map(|log| replica(log, image.as_ref())));
        }
        let state = BrokerState { is_running: self.is_running, is_on_zookeeper, listener_name: None, replicas };
        Ok(Some(self.backup(metadata, Some(state))))
    }
}

fn replica(log: StoredLog, image: Option<&Image>) -> Replica {
    Replica {
        may_be_new: log.topic_id.zip(image).is_none_or(|(topic_id, image)| !image.topics.by_id.contains_key(&topic_id)),
        topic: log.topic_partition.topic,
        topic_id: log.topic_id.map(|id| id.to_string()),
        partition: log.topic_partition.partition,
        last_epoch: log.last_epoch,
        end_offset: log.end_offset,
    }
}

/// The node could not read the files that root creates.
fn check_owner(path: &Path) -> Result<(), ToolError> {
    let owner = fs::metadata(path).map_err(in_file(path))?.uid();
    if rustix::process::geteuid().is_root() && owner != 0 {
        return Err(in_file(path)(format!("it belongs to user {owner}. Run this command as the user that runs Kedge")));
    }
    Ok(())
}
