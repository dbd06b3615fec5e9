//! Converts a node's properties file for KRaft mode, under Kedge or Apache Kafka 4. `kedge_config::kraft` decides what it contains.

use std::path::{Path, PathBuf};

use kedge_client::tool::{ToolError, in_file, jvm_options, read_properties};
use kedge_config::{
    DirectoryState, create_private_file,
    kraft::{Converted, Node, NodeFile, ZooKeeperBroker},
};
use kedge_inspect::converted_file;
use kedge_log::{MetaProperties, OsFileSystem};
use kedge_migration::{codes, handover::ClusterFacts, node_api::ProblemView};
use kedge_report::view;
use kedge_security::sasl::keys::{JaasSections, jaas_sections};
use serde::Serialize;

use crate::retention::{self, Retention};

#[derive(Debug, Serialize)]
pub struct WrittenFile {
    path: String,
    changes: Vec<String>,
}

impl WrittenFile {
    /// The path, and one line for each change.
    pub fn screen(&self) -> String {
        let mut text = format!("wrote    {}\n", view::printable(&self.path));
        text.extend(self.changes.iter().map(|change| format!("         {}\n", view::printable(change))));
        text
    }
}

pub struct ConvertedNode {
    pub id: i32,
    pub converted: Converted,
    /// A warning, if the log directories do not confirm the ID.
    pub id_warning: Option<ProblemView>,
}

/// Converts the file `from`.
pub fn convert(from: &Path, cluster: &ClusterFacts) -> Result<ConvertedNode, ToolError> {
    let mut properties = read_properties(from)?;
    properties.settle_directories(DirectoryState::under).map_err(in_file(from))?;
    let file = NodeFile::read(&properties).map_err(in_file(from))?;
    let stored_id = stored_node_id(&file.log_dirs, &cluster.cluster_id).map_err(in_file(from))?;
    let is_node_file = file.is_kraft || properties.get("zookeeper.connect").is_some();
    let (node_id, id_warning) = choose_node_id(stored_id, file.node_id, is_node_file).map_err(in_file(from))?;
    let is_apache_kafka = cluster.brokers.get(&node_id).is_some_and(|broker| broker.is_apache_kafka);
    // Only `kedge migrate prepare` gives a ZooKeeper-mode broker a quorum whose voters are brokers.
    let converted = if !file.is_kraft && cluster.voters.keys().any(|id| cluster.brokers.contains_key(id)) {
        ZooKeeperBroker::read(&properties).and_then(|broker| broker.convert_prepared(node_id, &cluster.voters))
    } else {
        file.convert(Node {
            node_id,
            is_apache_kafka,
            voters: &cluster.voters,
            controller_listener_name: &cluster.controller_listener_name,
        })
    };
    let mut converted = converted.map_err(in_file(from))?;
    let in_file = |key: &str| properties.get(key).map(str::to_owned);
    for (key, value) in cluster.startup_configs.get(&node_id).into_iter().flatten() {
        let with_dynamic = |name: &str| if name == key { Some(value.clone()) } else { in_file(name) };
        // A temporary, short retention must not stay in force when the operator deletes the dynamic config. The two
        // compaction lags have to fit each other.
        let is_safe_without = retention::decides_retention(key)
            && retention::losses(&Retention::of_values(with_dynamic), &Retention::of_values(in_file)).is_empty();
        if !is_safe_without || key.ends_with("compaction.lag.ms") {
            converted.set(key, value);
        }
    }
    Ok(ConvertedNode { id: node_id, converted, id_warning })
}

/// The problems that Apache Kafka 4 would have with a converted file.
pub fn problems(converted: &Converted) -> Vec<ProblemView> {
    converted_file::problems(converted.review(&own_jaas_sections())).iter().map(ProblemView::from).collect()
}

/// The sections of the JAAS file that `KAFKA_OPTS` names.
pub fn own_jaas_sections() -> JaasSections {
    jaas_sections(&jvm_options()).unwrap_or_else(|problem| {
        eprintln!("WARNING: the login modules of the JAAS file in KAFKA_OPTS are not checked: {problem}");
        JaasSections::new()
    })
}

/// Writes a converted file. An existing file is never replaced, and is accepted if it has that content.
pub fn write(converted: Converted, to: &Path) -> Result<WrittenFile, ToolError> {
    write_new_file(to, &converted.text())?;
    Ok(WrittenFile { path: to.display().to_string(), changes: converted.changes })
}

fn write_new_file(path: &Path, text: &str) -> Result<(), ToolError> {
    match create_private_file(path, text.as_bytes()) {
        Ok(()) => Ok(()),
        Err(error) if error.kind() != std::io::ErrorKind::AlreadyExists => Err(in_file(path)(error)),
        Err(_) if path.is_file() && std::fs::read(path).map_err(in_file(path))? == text.as_bytes() => Ok(()),
        Err(_) => Err(in_file(path)("the file exists and has other content; choose another name, or move it away")),
    }
}

/// The node's ID according to its log directories, which must belong to this cluster. A generated ID is stored nowhere else.
pub fn stored_node_id(log_dirs: &[PathBuf], cluster_id: &str) -> Result<Option<i32>, ToolError> {
    for dir in log_dirs {
        let Some(stored) = MetaProperties::read(&OsFileSystem, dir).map_err(ToolError::new)? else { continue };
        if let Some(other) = stored.cluster_id.filter(|stored_id| stored_id != cluster_id) {
            return Err(ToolError(format!("{} belongs to cluster {other}, not {cluster_id}", dir.display())));
        }
        if stored.node_id.is_some() {
            return Ok(stored.node_id);
        }
    }
    Ok(None)
}

/// Returns the node's ID, with a warning unless the log directories confirm the file. Neither doubt is an error: the node may get its
/// ID from `--override`, and a node that has lost its disks needs a file too.
fn choose_node_id(
    stored_id: Option<i32>,
    configured_id: Option<i32>,
    is_node_file: bool,
) -> Result<(i32, Option<ProblemView>), &'static str> {
    let warning = |place| Some(ProblemView::new(codes::FILE_NODE_ID_UNCONFIRMED, [place]));
    match (stored_id, configured_id) {
        (Some(stored), Some(configured)) if stored != configured => {
            let place = format!(
                "the file has the ID {configured}, but its log directories belong to node {stored}, whose ID is used"
            );
            Ok((stored, warning(place)))
        }
        (Some(stored), _) => Ok((stored, None)),
        (None, _) if !is_node_file => {
            Err("this is not a node's complete properties file: it sets neither zookeeper.connect nor process.roles")
        }
        (None, Some(configured)) => {
            let place = format!(
                "no log directory of the file has a meta.properties on this host. Check that it is the file of node {configured}"
            );
            Ok((configured, warning(place)))
        }
        (None, None) => Err(
            "broker.id is not set, and no log directory has a meta.properties; run the command on the broker's host",
        ),
    }
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeMap, os::unix::fs::PermissionsExt as _};

    use super::*;

    fn cluster_with(voters: &[i32]) -> ClusterFacts {
        ClusterFacts {
            startup_configs: Default::default(),
            cluster_id: "ours".to_owned(),
            problems: Vec::new(),
            brokers: BTreeMap::new(),
            unregistered_brokers: Default::default(),
            controller_listener_name: "CONTROLLER".to_owned(),
            voters: voters.iter().map(|id| (*id, format!("ctl{id}:9093"))).collect(),
        }
    }

    /// The new file of broker 1, whose original file has these lines.
    fn converted(lines: &str) -> String {
        let dir = tempfile::tempdir().unwrap();
        let from = dir.path().join("server.properties");
        let text = format!("broker.id=1\nzookeeper.connect=zk:2181\nlog.dirs={}\n{lines}\n", dir.path().display());
        std::fs::write(&from, text).unwrap();
        convert(&from, &cluster_with(&[3001])).unwrap().converted.text()
    }

    #[test]
    fn the_new_file_leads_to_the_current_quorum() {
        let migrating = "zookeeper.metadata.migration.enable=true\ncontroller.listener.names=PLAINTEXT2\n\
                         listener.security.protocol.map=PLAINTEXT:PLAINTEXT,PLAINTEXT2:PLAINTEXT";
        for (lines, voters) in [
            ("controller.quorum.voters=9001@old:9093".to_owned(), "3001@ctl3001:9093"),
            ("controller.quorum.voters=3001@old:9093".to_owned(), "3001@ctl3001:9093"),
            ("controller.quorum.bootstrap.servers=old:9093".to_owned(), "3001@ctl3001:9093"),
            (format!("{migrating}\ncontroller.quorum.voters=9001@old:9093"), "3001@ctl3001:9093"),
            // The broker uses this address, and may be unable to reach the one that the controllers use.
            (format!("{migrating}\ncontroller.quorum.voters=3001@proxy:9093"), "3001@proxy:9093"),
        ] {
            let text = converted(&lines);
            let quorum: Vec<&str> = text.lines().filter(|line| line.starts_with("controller.quorum.")).collect();
            assert_eq!(quorum, [format!("controller.quorum.voters={voters}")], "{lines}");
        }
    }

    #[test]
    fn a_file_that_only_apache_kafka_can_run_is_converted() {
        for line in ["remote.log.storage.system.enable=true", "client.quota.callback.class=com.example.Quotas"] {
            assert!(converted(line).contains(line));
        }
    }

    #[test]
    fn the_operators_own_token_validator_is_kept() {
        let handler = "listener.name.sasl_ssl.oauthbearer.sasl.server.callback.handler.class=SiteValidator";
        let text = converted(&format!(
            "listeners=PLAINTEXT://:1,SASL_SSL://:2\nsasl.enabled.mechanisms=OAUTHBEARER\n\
             sasl.oauthbearer.jwks.endpoint.url=https://idp/keys\n{handler}"
        ));
        assert!(text.contains(handler), "{text}");
    }

    #[test]
    fn a_generated_id_is_read_from_the_log_directory_of_this_cluster_only() {
        let dir = tempfile::tempdir().unwrap();
        let from = dir.path().join("server.properties");
        let to = dir.path().join("apache-4.properties");
        std::fs::write(&from, format!("zookeeper.connect=zk:2181\nlog.dirs={}\n", dir.path().display())).unwrap();
        let cluster = cluster_with(&[3001]);
        let convert_and_write = |cluster: &ClusterFacts| write(convert(&from, cluster)?.converted, &to);
        let refusal =
            |id: &str| convert_and_write(&ClusterFacts { cluster_id: id.to_owned(), ..cluster.clone() }).unwrap_err().0;
        assert!(refusal("ours").contains("broker.id is not set"));

        let stored = MetaProperties { cluster_id: Some("ours".to_owned()), node_id: Some(1001), ..Default::default() };
        stored.write(&OsFileSystem, dir.path()).unwrap();
        assert!(refusal("other").contains("belongs to cluster ours"));
        assert!(!to.exists());

        convert_and_write(&cluster).unwrap();
        assert_eq!(read_properties(&to).unwrap().get("node.id"), Some("1001"));
        assert_eq!(std::fs::metadata(&to).unwrap().permissions().mode() & 0o777, 0o600);
        convert_and_write(&cluster).expect("the same content again");
        std::fs::write(&to, "edited").unwrap();
        assert!(refusal("ours").contains("exists and has other content"));
        assert_eq!(std::fs::read_to_string(&to).unwrap(), "edited");
    }

    #[test]
    fn the_additions_that_plan_writes_are_not_taken_for_a_brokers_file() {
        let dir = tempfile::tempdir().unwrap();
        let from = dir.path().join("broker-1-additions.properties");
        let lines = "broker.id=1\ncontroller.quorum.voters=3001@ctl:9093\ncontroller.listener.names=CONTROLLER";
        std::fs::write(&from, format!("{lines}\nlog.dirs={}", dir.path().display())).unwrap();
        let refusal = convert(&from, &cluster_with(&[3001])).err().unwrap();
        assert!(refusal.0.contains("not a node's complete properties file"), "{}", refusal.0);
    }

    #[test]
    fn an_id_that_the_log_directories_do_not_confirm_gets_a_warning() {
        let chosen = |stored, configured| {
            choose_node_id(stored, configured, true).map(|(id, warning)| (id, warning.is_some())).unwrap()
        };
        assert_eq!(chosen(Some(1), Some(1)), (1, false));
        assert_eq!(chosen(Some(1001), None), (1001, false));
        assert_eq!(chosen(Some(1), Some(2)), (1, true));
        assert_eq!(chosen(None, Some(2)), (2, true));
    }

    #[test]
    fn a_dynamic_retention_is_written_into_the_file_of_its_broker() {
        let dir = tempfile::tempdir().unwrap();
        let from = dir.path().join("server.properties");
        let lines = "broker.id=1\nzookeeper.connect=zk:2181\nlog.retention.hours=1";
        std::fs::write(&from, format!("{lines}\nlog.dirs={}", dir.path().display())).unwrap();
        let retention = |value: &str| [("log.retention.ms".to_owned(), value.to_owned())].into();
        let startup_configs = [(1, retention("-1")), (2, retention("5"))].into();
        let text = |startup_configs| {
            convert(&from, &ClusterFacts { startup_configs, ..cluster_with(&[3001]) }).unwrap().converted.text()
        };
        assert!(text(startup_configs).contains("\nlog.retention.ms=-1\n"));
        assert!(!text([(1, retention("5"))].into()).contains("log.retention.ms"), "a shorter one is not");
    }
}
