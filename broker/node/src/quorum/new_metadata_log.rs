//! Prevents a new metadata log beside an existing one or beside existing partitions, and keeps a ZooKeeper-mode broker from joining a
//! quorum without a migration.
//!
//! An empty log knows none of their topics, so the broker would set them all aside as strays. The one exception is a voter that lost
//! its metadata log and gets it back from the other voters.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use kedge_api::settings;
use kedge_cluster::lifecycle::Lifecycle;
use kedge_config::KafkaConfig;
use kedge_log::{FileSystem, LogError, LogManager, OsFileSystem};
use kedge_metadata_state::{BrokerId, Image, image::ZkMigrationState};
use kedge_replica::link::LinkError;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use super::{connectors::Connectors, other_controllers, voters};
use crate::{
    node::log_dirs::{entries, meta_properties, partition_names},
    startup_error::StartupError,
};

const METADATA_LOG: &str = "__cluster_metadata-0";
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// What a node with the controller role was before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A ZooKeeper-mode broker and voter that has seen its migration finalized.
    Migrated,
    /// Any other node, including a new one.
    Other,
}

/// Returns whether the controller may form a new quorum. Refuses to start one that would begin an empty cluster beside partitions.
/// Writes nothing.
pub(crate) async fn check(
    config: &KafkaConfig,
    cluster_id: &str,
    origin: Origin,
    to_controllers: &Connectors,
) -> Result<bool, StartupError> {
    let metadata_log = config.metadata_log_dir.join(METADATA_LOG);
    let has = |name: &str| OsFileSystem.exists(&metadata_log.join(name)).map_err(kedge_log::LogError::from);
    // A passive voter has no Raft log.
    let has_run = has(kedge_files::names::RAFT_LOG_DIR)? || has(kedge_files::names::PASSIVE)?;
    let dirs = settings::all_dirs(config);
    let partition = if has_run { None } else { first_partition(&dirs)? };
    let Some(partition) = partition else {
        return Ok(origin != Origin::Migrated && !lacks_log_of_others(config, cluster_id, to_controllers).await?);
    };
    let partition = partition.display().to_string();
    let mut identities = meta_properties(&dirs).into_iter().filter_map(|(_, properties)| properties);
    if origin != Origin::Migrated && identities.any(|properties| properties.is_from_zookeeper_mode()) {
        return Err(StartupError::PartitionsOfZooKeeper { partition });
    }
    if has_records(&metadata_log)? {
        // Apache Kafka wrote this log, and Kedge takes it over.
        return Ok(origin != Origin::Migrated);
    }
    if lacks_log_of_others(config, cluster_id, to_controllers).await? {
        return Ok(false);
    }
    let is_standalone = voters::initial(config)?.is_some_and(|voters| voters.iter().len() == 1);
    if config.other_controller_addresses().next().is_some() && !is_standalone {
        warn!("[Storage] {partition} exists but the metadata log does not: waiting for a voter that has the log");
        let limit = settings::millis(config.initial_broker_registration_timeout_ms);
        if let Ok(found) = timeout(limit, wait_for_voter_with_metadata(config, cluster_id, to_controllers)).await {
            return found.map(|()| false);
        }
    }
    Err(StartupError::PartitionsWithoutMetadata { partition, metadata_log: metadata_log.display().to_string() })
}

/// Whether this controller's log is empty, although another controller has committed metadata.
async fn lacks_log_of_others(
    config: &KafkaConfig,
    cluster_id: &str,
    to_controllers: &Connectors,
) -> Result<bool, StartupError> {
    if has_records(&config.metadata_log_dir.join(METADATA_LOG))? {
        return Ok(false);
    }
    let Some(address) = other_controllers::find_with_metadata(config, cluster_id, to_controllers).await? else {
        return Ok(false);
    };
    info!("the controller at {address} has this cluster's metadata log, so this controller will not form a new quorum");
    Ok(true)
}

/// Whether a broker belongs to the quorum that it is about to register with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QuorumMatch {
    Confirmed,
    /// It is an empty broker from ZooKeeper mode, which may have been started by mistake. It must not store the directory IDs that it
    /// registers, because they would confirm the same mistake later, when it has partitions.
    Unconfirmed,
}

/// Refuses to register a broker whose partitions were written under ZooKeeper with a quorum that never had their metadata.
pub(crate) async fn check_broker(broker_id: BrokerId, lifecycle: &Lifecycle) -> Result<QuorumMatch, StartupError> {
    let logs = lifecycle.replicas.logs();
    if !logs.has_dir_from_zookeeper_mode() {
        return Ok(QuorumMatch::Confirmed);
    }
    let read_log = || async {
        let mut published = lifecycle.image.subscribe();
        let caught_up = timeout(REQUEST_TIMEOUT, published.wait_for(|it| it.stamp.metadata_offset >= 0)).await;
        let image = caught_up.ok().and_then(Result::ok).map(|it| it.image.clone());
        image.ok_or_else(|| LinkError::Unavailable("the quorum's metadata log has not been read yet".to_owned()))
    };
    let image = lifecycle.retry_registration(read_log).await?;
    if !is_unrelated(&image, broker_id, logs) {
        return Ok(QuorumMatch::Confirmed);
    }
    match logs.partitions().into_iter().next() {
        Some((_, log)) => {
            Err(StartupError::QuorumWithoutMigration { partition: log.directory().display().to_string() })
        }
        None => {
            warn!(
                "[Storage] this broker's empty log directories are from ZooKeeper mode, and the quorum has not migrated a \
                 cluster. If this start is a mistake, stop the broker before it receives partitions"
            );
            Ok(QuorumMatch::Unconfirmed)
        }
    }
}

/// Whether a quorum was created without a migration, and knows neither this broker nor any of its topics.
fn is_unrelated(image: &Image, broker_id: BrokerId, logs: &LogManager) -> bool {
    let mut topic_ids = logs.partitions().into_iter().filter_map(|(_, log)| log.topic_id());
    // A new cluster may have used the same broker id with other directories. Old metadata versions register none.
    let own_directories = logs.online_directories();
    let is_registered = image.cluster.brokers.get(&broker_id).is_some_and(|broker| {
        broker.directories.is_empty() || broker.directories.iter().any(|id| own_directories.contains(id))
    });
    matches!(image.features.zk_migration_state, ZkMigrationState::None | ZkMigrationState::Zk)
        && !is_registered
        && !topic_ids.any(|topic_id| image.topics.by_id.contains_key(&topic_id))
}

/// The directory of any one partition in `dirs`, other than the metadata log.
fn first_partition(dirs: &[PathBuf]) -> Result<Option<PathBuf>, LogError> {
    for dir in dirs {
        if let Some(name) = partition_names(dir)?.find(|name| name != METADATA_LOG) {
            return Ok(Some(dir.join(name)));
        }
    }
    Ok(None)
}

/// Whether a metadata log has a segment or a snapshot with records. The snapshot at offset 0 is written by formatting.
fn has_records(metadata_log: &Path) -> Result<bool, LogError> {
    for (name, _) in entries(metadata_log)? {
        if name.ends_with(".log") || (name.ends_with(".checkpoint") && !name.starts_with("00000000000000000000-")) {
            let path = metadata_log.join(name);
            let (size_bytes, _) =
                OsFileSystem.stat(&path).map_err(|source| LogError::Storage { operation: "stat", path, source })?;
            if size_bytes > 0 {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

async fn wait_for_voter_with_metadata(
    config: &KafkaConfig,
    cluster_id: &str,
    to_controllers: &Connectors,
) -> Result<(), StartupError> {
    while other_controllers::find_with_metadata(config, cluster_id, to_controllers).await?.is_none() {
        sleep(RETRY_INTERVAL).await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use kedge_log::MetaProperties;
    use kedge_net::{
        connector::{self, memory::MemoryNetwork},
        dispatch::ApiTable,
        listener::{self, ListenerShared},
    };

    use super::*;

    fn unsecured(plain: connector::SharedConnector) -> Connectors {
        Connectors { secured: plain.clone(), plain }
    }

    /// The only voter, with one partition.
    fn node(dir: &Path, is_of_zookeeper: bool) -> KafkaConfig {
        let properties = MetaProperties {
            format_version: if is_of_zookeeper { 0 } else { 1 },
            cluster_id: Some("cluster".to_owned()),
            node_id: Some(1),
            directory_id: None,
        };
        properties.write(&OsFileSystem, dir).unwrap();
        std::fs::create_dir(dir.join("orders-0")).unwrap();
        KafkaConfig {
            node_id: 1,
            log_dirs: vec![dir.to_owned()],
            metadata_log_dir: dir.to_owned(),
            controller_quorum_voters: [(1, "127.0.0.1:9093".to_owned())].into(),
            ..KafkaConfig::for_test()
        }
    }

    #[tokio::test]
    async fn the_partitions_of_a_zookeeper_broker_are_refused() {
        let dir = tempfile::tempdir().unwrap();
        let config = node(dir.path(), true);
        let refusal = check(&config, "cluster", Origin::Other, &unsecured(connector::plain())).await.unwrap_err();
        assert!(matches!(refusal, StartupError::PartitionsOfZooKeeper { .. }), "{refusal}");
        assert!(refusal.to_string().contains("kedge migrate"));
        std::fs::remove_dir(dir.path().join("orders-0")).unwrap();
        check(&config, "cluster", Origin::Other, &unsecured(connector::plain())).await.unwrap();
    }

    #[tokio::test]
    async fn a_single_voter_with_partitions_needs_its_metadata_log() {
        let dir = tempfile::tempdir().unwrap();
        let config = node(dir.path(), false);
        let connector = unsecured(connector::plain());
        assert!(matches!(
            check(&config, "cluster", Origin::Other, &connector).await,
            Err(StartupError::PartitionsWithoutMetadata { .. })
        ));
        let log = dir.path().join(METADATA_LOG);
        std::fs::create_dir(&log).unwrap();
        for (content, may_start) in [("records", true), ("", false)] {
            std::fs::write(log.join("00000000000000000000.log"), content).unwrap();
            assert_eq!(check(&config, "cluster", Origin::Other, &connector).await.is_ok(), may_start);
        }
        std::fs::create_dir(log.join(kedge_files::names::RAFT_LOG_DIR)).unwrap();
        check(&config, "cluster", Origin::Other, &connector).await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn a_voter_with_partitions_joins_a_quorum_but_does_not_form_one() {
        for is_formed in [false, true] {
            let dir = tempfile::tempdir().unwrap();
            let mut config = node(dir.path(), false);
            let other = "127.0.0.2:9093";
            config.controller_quorum_voters.insert(2, other.to_owned());
            let mut apis = ApiTable::new();
            apis.report_features(Box::new(move |response| {
                response.finalized_features = vec![Default::default(); usize::from(is_formed)];
                response.finalized_features_epoch = 0;
            }));
            let network = MemoryNetwork::new(|| Duration::ZERO);
            let socket = network.listen(other.parse().unwrap()).unwrap();
            let _voter = listener::start(socket, ListenerShared::for_test("CONTROLLER", apis)).unwrap();
            assert_eq!(
                check(&config, "cluster", Origin::Other, &unsecured(network.connector([127, 0, 0, 1].into())))
                    .await
                    .ok(),
                is_formed.then_some(false)
            );
        }
    }
}
