//! The node on which a command runs: its directories, its ID and its new properties file.

use std::collections::BTreeMap;

use kedge_config::{
    KafkaConfig, Properties,
    kraft::{Role, ZooKeeperBroker},
};
use kedge_inspect::converted_file;
use kedge_metadata_state::BrokerId;
use kedge_migration::{dynamic_configs, readiness::Problem};

use super::{Halt, Offline, export::Converted, refuse};
use crate::{
    DedicatedController, ExportOptions, NodeReport, OfflineError, Report, Target,
    bundle::{Bundle, Manifest},
    controller_listener::ListenerCheck,
    disk_space::{self, Writes},
    dynamic_security,
    log_dirs::LogDir,
    node_checks::{self, MissingTopicIds},
    settings_checks,
};

/// The controller listener of a single broker. Nothing else has to reach it.
const DEFAULT_VOTER_ADDRESS: &str = "localhost:9093";

pub(super) struct Node {
    /// None if the ID is generated and no directory has it.
    pub(super) node_id: Option<BrokerId>,
    role: Role,
    /// The first one is that of the metadata log.
    pub(super) dirs: Vec<LogDir>,
}

/// What `adopt` writes on a node that has been checked.
pub(super) struct NodeChanges {
    pub(super) node_id: BrokerId,
    pub(super) missing_topic_ids: Vec<MissingTopicIds>,
    pub(super) new_file_text: String,
}

impl Node {
    /// The node's ID, if its directories belong to it and to this cluster.
    pub(super) fn identify(&self, report: &mut Report) -> Result<BrokerId, Halt> {
        let problem = node_checks::identities(&self.dirs, self.node_id, &report.cluster_id);
        self.node_id.filter(|_| problem.count == 0).ok_or_else(|| refuse(report, problem))
    }

    /// Makes this broker the only voter, if the options name none.
    pub(super) fn with_default_voter(
        &self,
        options: &ExportOptions,
        broker: &ZooKeeperBroker,
        report: &mut Report,
    ) -> Result<ExportOptions, Halt> {
        let mut options = options.clone();
        if options.voters.is_empty() {
            report.add(settings_checks::default_voter(broker));
            options.voters.insert(self.identify(report)?, DEFAULT_VOTER_ADDRESS.to_owned());
        }
        Ok(options)
    }

    /// The problem of a cluster that was taken for a single node, if it has others.
    pub(super) fn other_nodes(&self, manifest: &Manifest, fix: &str) -> Option<Problem> {
        let others: Vec<BrokerId> = manifest.nodes().into_iter().filter(|id| Some(*id) != self.node_id).collect();
        (!others.is_empty())
            .then(|| settings_checks::unusable(format!("the cluster also has the nodes {others:?}; {fix}")))
    }
}

impl Offline<'_> {
    /// Opens the directories of a dedicated controller, or else of the broker.
    pub(super) fn open_node(
        &self,
        controller: Option<&DedicatedController>,
        takes_locks: bool,
    ) -> Result<Node, OfflineError> {
        if let Some(DedicatedController { node_id, log_dir }) = controller {
            let log_dir = std::path::absolute(log_dir).map_err(OfflineError::io("resolve", log_dir))?;
            let role = Role::Controller(log_dir.display().to_string());
            return Ok(Node { node_id: Some(*node_id), role, dirs: vec![LogDir::open(&log_dir, false, takes_locks)?] });
        }
        let broker = &self.broker;
        let others = broker.log_dirs.iter().filter(|path| **path != broker.metadata_log_dir);
        let paths = [&broker.metadata_log_dir].into_iter().chain(others);
        let dirs = paths.map(|path| LogDir::open(path, broker.log_dirs.contains(path), takes_locks));
        let dirs = dirs.collect::<Result<Vec<LogDir>, OfflineError>>()?;
        Ok(Node { node_id: node_checks::node_id(broker.broker_id, &dirs), role: Role::Broker, dirs })
    }

    /// Compares the node's directories with the metadata, and converts its properties file.
    pub(super) async fn check_node(
        &self,
        node: &mut Node,
        converted: &Converted,
        report: &mut Report,
    ) -> Result<NodeChanges, Halt> {
        let manifest = &converted.bundle.manifest;
        let node_id = node.identify(report)?;
        report.add(match node.role {
            Role::Controller(_) => settings_checks::dedicated_controller(node_id, manifest),
            Role::Broker => settings_checks::combined_node(&self.broker, node_id, manifest),
        });

        node.dirs.iter_mut().try_for_each(LogDir::list)?;
        let replicas = node_checks::replicas(&node.dirs, node_id, &converted.image);
        self.observer.progress(&format!("checked {} partition directories", replicas.count));
        report.add(replicas.problems);
        report.add([self.check_disk_space(node, &replicas.missing_topic_ids, &converted.bundle)?]);

        let file = self.broker.convert(node_id, &node.role, &manifest.options.voters);
        let mut file = file.map_err(|error| refuse(report, settings_checks::unusable(error)))?;
        let mut configs = BTreeMap::new();
        if node.role == Role::Broker {
            configs = dynamic_configs::of_broker(&converted.image, node_id);
            report.add([dynamic_security::differences(&configs, &self.broker)]);
        }
        if manifest.options.target == Target::ApacheKafka {
            dynamic_configs::needed_at_startup(&configs).iter().for_each(|(key, value)| file.set(key, value));
            let mut review = file.review(&self.jaas_sections);
            configs.iter().for_each(|(key, value)| review.add_dynamic_config(key, value));
            report.add(converted_file::problems(review));
        }
        let listener = ListenerCheck {
            listener: &self.broker.controller_listener,
            keys: file.listener_keys(&self.broker.controller_listener.name),
            jaas_sections: &self.jaas_sections,
            own_address: manifest.options.voters.get(&node_id).map(String::as_str),
            voter_count: manifest.options.voters.len(),
            target: manifest.options.target,
        };
        report.add(listener.check(self.host).await);
        let new_file_text = file.text();
        let properties = Properties::parse(&new_file_text).expect("every key and value is escaped");
        if let Err(reason) = KafkaConfig::from_properties(&properties, &[]) {
            report.add([settings_checks::refused_by_kedge(&reason, manifest.options.target)]);
        }
        let roles = properties.get("process.roles").expect("the conversion sets it").to_owned();
        report.node = Some(NodeReport { node_id, roles, replicas: replicas.count, file_changes: file.changes });
        Ok(NodeChanges { node_id, missing_topic_ids: replicas.missing_topic_ids, new_file_text })
    }

    fn check_disk_space(
        &self,
        node: &Node,
        missing_topic_ids: &[MissingTopicIds],
        bundle: &Bundle,
    ) -> Result<Problem, OfflineError> {
        let mut writes = Vec::new();
        for (dir, topic_ids) in node.dirs.iter().zip(missing_topic_ids) {
            let free =
                self.host.free_space(&dir.path).map_err(OfflineError::io("read the free space of", &dir.path))?;
            writes.push(Writes { dir: &dir.path, free, topic_ids, snapshot_bytes: 0 });
        }
        // A Kedge voter writes a second snapshot. A node that is no voter fetches one when it starts.
        let copies = if bundle.manifest.options.target == Target::Kedge { 2 } else { 1 };
        writes[0].snapshot_bytes = copies * bundle.snapshot.len() as u64;
        Ok(disk_space::check(&writes))
    }
}
