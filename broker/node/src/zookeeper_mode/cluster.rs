//! Determines the cluster of a node without `process.roles`, by comparing the cluster ID on its disks with the one in ZooKeeper.
//!
//! The ID on disk is never written to ZooKeeper, because it would then match trivially. If the chroot holds no cluster, only a node with
//! new log directories may create one there.

use std::{collections::VecDeque, path::PathBuf, time::Duration};

use kedge_config::{ConfigError, KafkaConfig};
use kedge_log::MetaProperties;
use kedge_metadata_store::Member;
use kedge_protocol::Uuid;
use kedge_zookeeper::{
    zk::{Zk, ZkConnector},
    znodes,
};
use tokio::time::timeout;
use tracing::warn;

use super::boot::{connection_timeout, wait_for_zookeeper};
use crate::{
    node::{
        Environment,
        log_dirs::{holds_logs, meta_properties},
    },
    startup_error::StartupError,
};

/// How long the search for a cluster's chroot may take.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(5);
/// The most paths that the breadth-first search examines.
const SEARCHED_MAX: usize = 200;

/// The `meta.properties` of the log directories. They agree with each other and with `broker.id`.
pub(super) struct OnDisk {
    found: Vec<(PathBuf, MetaProperties)>,
    /// A directory that has partitions although the node has no `meta.properties` to identify their owner.
    nobodys: Option<PathBuf>,
}

impl OnDisk {
    pub(super) fn read(config: &KafkaConfig) -> Result<OnDisk, StartupError> {
        let mut found = Vec::new();
        let dirs = meta_properties(&config.log_dirs);
        for dir in empty_beside_used(&dirs) {
            warn!(
                dir = %dir.display(),
                "this log directory is empty, but the broker's other ones are in use. Partitions that were stored in \
                 it will start without their records. Unless this is a new disk, stop the broker and mount the \
                 correct one"
            );
        }
        for (dir, properties) in dirs {
            let Some(properties) = properties else { continue };
            if !properties.is_from_zookeeper_mode() {
                return Err(StartupError::CannotStart(format!(
                    "{}: meta.properties has version {}, but a broker without process.roles needs version 0",
                    dir.display(),
                    properties.format_version
                )));
            }
            found.push((dir, properties));
        }
        kedge_log::verify_meta_properties(&found, None, Some(config.node_id))?;
        let nobodys = config.log_dirs.iter().find(|dir| found.is_empty() && holds_logs(dir)).cloned();
        Ok(OnDisk { found, nobodys })
    }

    pub(super) fn cluster_id(&self) -> Option<&str> {
        self.found.iter().find_map(|(_, properties)| properties.cluster_id.as_deref())
    }

    /// Present once the broker has had the migration settings.
    pub(super) fn directory_id(&self) -> Option<Uuid> {
        self.found.iter().find_map(|(_, properties)| properties.directory_id)
    }

    /// Whether this node may create a cluster. A `meta.properties` without a cluster ID allows it: Kafka before 0.10.1 wrote none.
    pub(super) fn may_begin_a_cluster(&self) -> bool {
        self.cluster_id().is_none() && self.nobodys.is_none()
    }

    /// The error for a ZooKeeper that does not hold this node's cluster. `elsewhere` is the chroot at which that cluster was found.
    pub(super) fn refusal(&self, connect: &str, in_zookeeper: Option<&str>, elsewhere: Option<String>) -> ConfigError {
        let hosts = hosts_of(connect);
        let whose = match (in_zookeeper, self.cluster_id(), &self.nobodys) {
            (Some(in_zookeeper), Some(stored), _) => format!(
                "The Cluster ID {in_zookeeper} doesn't match stored clusterId {stored} in meta.properties. The broker is trying to join \
                 the wrong cluster"
            ),
            (_, Some(stored), _) => {
                format!("{connect} contains no cluster, but the log directories belong to cluster {stored}")
            }
            (_, None, dir) => {
                let dir = dir.as_deref().unwrap_or("".as_ref()).display();
                format!("{connect} contains no cluster, but {dir} contains partitions (its meta.properties is missing)")
            }
        };
        let remedy = match elsewhere {
            Some(path) => format!("That cluster is at {hosts}{path}"),
            None => format!(
                "Check whether the chroot path after the last host is missing or wrong (example: {hosts}/kafka). If \
                 ZooKeeper has lost its data, restore it first"
            ),
        };
        let problem =
            format!("{whose}. {remedy}. To start a new cluster with this broker, give it empty log directories");
        ConfigError::new("zookeeper.connect", problem)
    }
}

/// The empty directories of a node whose other directories are in use. Kafka accepts them, because a disk may have been added. But a disk
/// that is not mounted looks the same.
fn empty_beside_used(dirs: &[(PathBuf, Option<MetaProperties>)]) -> impl Iterator<Item = &PathBuf> {
    let is_used = dirs.iter().any(|(_, properties)| properties.is_some());
    dirs.iter().filter(move |(dir, properties)| is_used && properties.is_none() && !holds_logs(dir)).map(|(dir, _)| dir)
}

/// `zookeeper.connect` without its chroot.
pub(super) fn hosts_of(connect: &str) -> &str {
    connect.split('/').next().unwrap_or_default()
}

/// The cluster ID of a node that has not migrated. It is read from ZooKeeper, and created if neither ZooKeeper nor the disk has one. `root`
/// connects to the ensemble without a chroot.
pub(super) async fn cluster_id(
    config: &KafkaConfig,
    connect: &str,
    member: &dyn Member,
    disk: &OnDisk,
    root: &dyn ZkConnector,
    environment: &Environment,
) -> Result<String, ConfigError> {
    let proposed = disk.may_begin_a_cluster().then(|| (environment.new_id)().to_string());
    let ask = || member.cluster_id(proposed.as_deref());
    let answer = wait_for_zookeeper(connect, connection_timeout(config), environment, ask).await;
    let in_zookeeper = answer.map_err(|problem| {
        let hint = match disk.cluster_id() {
            Some(_) => "",
            None => {
                ". If the migration of this cluster to KRaft is finalized, set process.roles=broker and format the \
                 empty log directories with kedge storage format"
            }
        };
        ConfigError::new("zookeeper.connect", problem + hint)
    })?;
    match in_zookeeper {
        Some(in_zookeeper) if disk.cluster_id().is_none_or(|stored| stored == in_zookeeper) => Ok(in_zookeeper),
        in_zookeeper => {
            let search = async {
                let (session, _events) = root.connect().await.ok()?;
                let found = path_of(&*session, disk.cluster_id()?).await;
                session.close().await;
                found
            };
            let elsewhere = timeout(SEARCH_TIMEOUT, search).await.ok().flatten();
            Err(disk.refusal(connect, in_zookeeper.as_deref(), elsewhere))
        }
    }
}

/// Searches for the chroot of a cluster.
async fn path_of(root: &dyn Zk, cluster_id: &str) -> Option<String> {
    let mut paths = VecDeque::from([String::new()]);
    for _ in 0..SEARCHED_MAX {
        let path = paths.pop_front()?;
        let stored = root.get(&format!("{path}{}", znodes::CLUSTER_ID), false).await;
        if stored.is_ok_and(|(data, _)| znodes::decode_cluster_id(&data).is_ok_and(|stored| stored == cluster_id)) {
            return Some(path);
        }
        let parent = if path.is_empty() { "/" } else { &path };
        let children = root.children(parent, false).await.unwrap_or_default();
        paths.extend(children.into_iter().map(|child| format!("{path}/{child}")));
    }
    None
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use kedge_log::OsFileSystem;
    use kedge_zookeeper::{ZooKeeperMember, model_client::ModelCluster, zk::Op};

    use super::*;

    const OURS: &str = "sEUuMxlBQ_WiQ237kbOW6w";

    fn node(dirs: &[(&str, Option<&str>)]) -> (tempfile::TempDir, KafkaConfig) {
        let root = tempfile::tempdir().unwrap();
        let log_dirs = dirs.iter().map(|(name, cluster_id)| {
            let dir = root.path().join(name);
            std::fs::create_dir(&dir).unwrap();
            if let Some(cluster_id) = cluster_id {
                let cluster_id = Some((*cluster_id).to_owned()).filter(|cluster_id| !cluster_id.is_empty());
                let properties = MetaProperties { cluster_id, node_id: Some(1), ..Default::default() };
                properties.write(&OsFileSystem, &dir).unwrap();
            }
            dir
        });
        let log_dirs = log_dirs.collect();
        let zookeeper_connect = Some("127.0.0.1:1".to_owned());
        (root, KafkaConfig { node_id: 1, log_dirs, zookeeper_connect, ..KafkaConfig::for_test() })
    }

    /// What the start of such a node concludes from these znodes.
    async fn joins(config: &KafkaConfig, zookeeper: &ModelCluster) -> Result<String, String> {
        let member = ZooKeeperMember::open(Arc::new(zookeeper.connector(1)));
        let disk = OnDisk::read(config).map_err(|problem| problem.to_string())?;
        cluster_id(
            config,
            config.zookeeper_connect.as_deref().unwrap(),
            &member,
            &disk,
            &zookeeper.connector(9),
            &Environment::of_process(),
        )
        .await
        .map_err(|refused| refused.to_string())
    }

    #[test]
    fn an_empty_directory_beside_used_ones_is_named() {
        let named = |dirs: &[(&str, Option<&str>)]| {
            let (root, config) = node(dirs);
            std::fs::create_dir_all(root.path().join("restored/orders-0")).unwrap();
            let dirs = meta_properties(&config.log_dirs);
            empty_beside_used(&dirs).map(|dir| dir.file_name().unwrap().to_owned()).collect::<Vec<_>>()
        };
        assert_eq!(named(&[("a", Some(OURS)), ("not-mounted", None), ("b", Some(OURS))]), ["not-mounted"]);
        assert!(named(&[("a", Some(OURS)), ("restored", None)]).is_empty());
        assert!(named(&[("new", None), ("also-new", None)]).is_empty());
    }

    /// A broker that wrote its stored cluster ID to an empty ZooKeeper would start without its topics.
    #[tokio::test]
    async fn who_belongs_to_a_cluster_begins_no_other() {
        let empty = || ModelCluster::new(true);
        // One of two directories is new: it was added, or its disk replaced.
        for dirs in [&[("a", Some(OURS))][..], &[("a", None), ("b", Some(OURS))]] {
            let (_root, config) = node(dirs);
            let zookeeper = empty();
            let refused = joins(&config, &zookeeper).await.unwrap_err();
            assert!(refused.contains("contains no cluster") && refused.contains("127.0.0.1:1/kafka)"), "{refused}");
            assert_eq!(zookeeper.tree().nodes().count(), 0, "nothing was written");
        }
        // meta.properties is gone, the records are not.
        let (_root, config) = node(&[("a", None)]);
        std::fs::create_dir(config.log_dirs[0].join("orders-0")).unwrap();
        let zookeeper = empty();
        let refused = joins(&config, &zookeeper).await.unwrap_err();
        assert!(refused.contains("contains partitions (its meta.properties is missing)"), "{refused}");
        assert_eq!(zookeeper.tree().nodes().count(), 0, "nothing was written");
        // A new broker, and one of Kafka before 0.10.1.
        for dirs in [[("a", None)], [("a", Some(""))]] {
            let (_root, config) = node(&dirs);
            let zookeeper = empty();
            let begun = joins(&config, &zookeeper).await.unwrap();
            assert_eq!(joins(&config, &zookeeper).await, Ok(begun));
        }
    }

    #[tokio::test]
    async fn a_broker_of_another_cluster_is_refused_in_kafkas_words() {
        let zookeeper = ModelCluster::new(true);
        let member = ZooKeeperMember::open(Arc::new(zookeeper.connector(2)));
        member.cluster_id(Some("another")).await.unwrap();
        let (_root, config) = node(&[("a", Some(OURS))]);
        let refused = joins(&config, &zookeeper).await.unwrap_err();
        let words = format!("The Cluster ID another doesn't match stored clusterId {OURS} in meta.properties.");
        assert!(refused.contains(&words), "{refused}");
        let (_root, config) = node(&[("a", Some("another"))]);
        assert_eq!(joins(&config, &zookeeper).await.as_deref(), Ok("another"));
    }

    #[tokio::test]
    async fn the_path_of_a_cluster_is_found() {
        let zookeeper = ModelCluster::new(true);
        let (session, _events) = zookeeper.connector(1).connect().await.unwrap();
        for path in ["/brokers", "/teams", "/teams/blue", "/teams/blue/cluster"] {
            zookeeper.outside_write(&[Op::create(path, "")]).unwrap();
        }
        assert_eq!(path_of(&*session, OURS).await, None);
        zookeeper.outside_write(&[Op::create("/teams/blue/cluster/id", znodes::encode_cluster_id(OURS))]).unwrap();
        assert_eq!(path_of(&*session, OURS).await.as_deref(), Some("/teams/blue"));
    }
}
