//! Converts a node's properties file for KRaft mode, under Kedge or Apache Kafka 4. `kedge_config::apache_4` decides what it contains.

use std::{fs::OpenOptions, io::Write as _, os::unix::fs::OpenOptionsExt as _, path::Path};

use kedge_config::{
    Found, KafkaConfig,
    apache_4::{self, Converted, Node, ZooKeeperBroker},
};
use kedge_log::{MetaProperties, OsFileSystem};
use kedge_migration::handover::ClusterFacts;
use serde::Serialize;

use super::view;
use crate::{ToolError, in_file, read_properties};

/// The file may contain passwords.
const OWNER_ONLY: u32 = 0o600;

#[derive(Debug, Serialize)]
pub(crate) struct WrittenFile {
    path: String,
    changes: Vec<String>,
}

impl WrittenFile {
    /// The path, and one line for each change.
    pub(crate) fn screen(&self) -> String {
        let mut text = format!("wrote    {}\n", view::printable(&self.path));
        text.extend(self.changes.iter().map(|change| format!("         {}\n", view::printable(change))));
        text
    }
}

/// Converts the file `from`.
pub(crate) fn convert(from: &Path, cluster: &ClusterFacts) -> Result<Converted, ToolError> {
    let mut properties = read_properties(from)?;
    properties.settle_directories(Found::under).map_err(in_file(from))?;
    let (config, _) = KafkaConfig::from_properties(&properties, &[]).map_err(in_file(from))?;
    let node_id = node_id(&config, &cluster.cluster_id).map_err(in_file(from))?;
    // Only `kedge migrate prepare` gives a ZooKeeper-mode broker a quorum whose voters are brokers.
    if !config.is_kraft() && cluster.voters.keys().any(|id| cluster.brokers.contains_key(id)) {
        let broker = ZooKeeperBroker::read(&properties).map_err(in_file(from))?;
        return broker.convert_prepared(node_id, &cluster.voters).map_err(in_file(from));
    }
    let node = Node {
        node_id,
        listeners: &config.listeners,
        voters: &cluster.voters,
        controller_listener_name: &cluster.controller_listener_name,
    };
    apache_4::convert(&properties, node).map_err(in_file(from))
}

/// Converts the file `from`, and writes the result. An existing file is never replaced.
pub(crate) fn write(from: &Path, to: &Path, cluster: &ClusterFacts) -> Result<WrittenFile, ToolError> {
    let converted = convert(from, cluster)?;
    let mut file = OpenOptions::new().write(true).create_new(true).mode(OWNER_ONLY).open(to).map_err(in_file(to))?;
    file.write_all(converted.text().as_bytes()).and_then(|()| file.sync_all()).map_err(in_file(to))?;
    Ok(WrittenFile { path: to.display().to_string(), changes: converted.changes })
}

/// The node's ID according to its log directories, which must belong to this cluster. A generated ID is stored nowhere else.
fn node_id(config: &KafkaConfig, cluster_id: &str) -> Result<i32, ToolError> {
    for dir in &config.log_dirs {
        let Some(stored) = MetaProperties::read(&OsFileSystem, dir).map_err(ToolError::new)? else { continue };
        if let Some(other) = stored.cluster_id.filter(|stored_id| stored_id != cluster_id) {
            return Err(ToolError(format!("{} belongs to cluster {other}, not {cluster_id}", dir.display())));
        }
        if let Some(node_id) = stored.node_id {
            return Ok(node_id);
        }
    }
    match config.node_id {
        KafkaConfig::NO_NODE_ID => Err(ToolError::new(
            "broker.id is not set, and no log directory has a meta.properties; run the command on the broker's host",
        )),
        node_id => Ok(node_id),
    }
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeMap, os::unix::fs::PermissionsExt as _};

    use super::*;

    fn cluster_with(voters: &[i32]) -> ClusterFacts {
        ClusterFacts {
            cluster_id: "ours".to_owned(),
            problems: Vec::new(),
            brokers: BTreeMap::new(),
            unregistered_brokers: Default::default(),
            controller_listener_name: "CONTROLLER".to_owned(),
            voters: voters.iter().map(|id| (*id, format!("ctl{id}:9093"))).collect(),
        }
    }

    #[test]
    fn a_generated_id_is_read_from_the_log_directory_of_this_cluster_only() {
        let dir = tempfile::tempdir().unwrap();
        let from = dir.path().join("server.properties");
        let to = dir.path().join("apache-4.properties");
        std::fs::write(&from, format!("zookeeper.connect=zk:2181\nlog.dirs={}\n", dir.path().display())).unwrap();
        let cluster = cluster_with(&[3001]);
        let refusal =
            |id: &str| write(&from, &to, &ClusterFacts { cluster_id: id.to_owned(), ..cluster.clone() }).unwrap_err().0;
        assert!(refusal("ours").contains("broker.id is not set"));

        let stored = MetaProperties { cluster_id: Some("ours".to_owned()), node_id: Some(1001), ..Default::default() };
        stored.write(&OsFileSystem, dir.path()).unwrap();
        assert!(refusal("other").contains("belongs to cluster ours"));
        assert!(!to.exists());

        write(&from, &to, &cluster).unwrap();
        assert_eq!(read_properties(&to).unwrap().get("node.id"), Some("1001"));
        assert_eq!(std::fs::metadata(&to).unwrap().permissions().mode() & 0o777, OWNER_ONLY);
        assert!(refusal("ours").contains("exists"));
    }
}
