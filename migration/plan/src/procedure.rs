//! The file `plan.json`: everything that `kedge migrate run` needs to know about a plan. Pure.

use std::collections::BTreeMap;

use kedge_files::names::run::CLIENT_FILE;
use kedge_metadata_state::{BrokerId, oldest_peer_version::Release};
use serde::{Deserialize, Serialize};

use crate::{
    files::{Files, additions_file_name, controller_file_name},
    layout::{Layout, Paths},
    routes::Route,
    steps::{self, FAULT_TOLERANT_VOTERS, Setup, Step, StepName, Target},
};

const FORMAT: u32 = 1;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Procedure {
    format: u32,
    /// Random. The hosts remember it, so that two plans cannot mix.
    pub id: String,
    pub cluster_id: String,
    pub zookeeper: String,
    pub route: Route,
    pub target: Target,
    pub paths: Paths,
    pub has_client_file: bool,
    /// For `kedge storage format`.
    pub release_version: Option<String>,
    /// A partition or the quorum is too small to stay available during a rolling restart.
    pub has_downtime: bool,
    pub nodes: BTreeMap<BrokerId, Node>,
    pub steps: Vec<Step>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Node {
    pub host: String,
    pub rack: Option<String>,
    /// None for a separate controller.
    pub broker_address: Option<String>,
    pub voter_address: Option<String>,
    /// The major and minor version of Apache Kafka that it ran when the plan was written.
    pub apache_release: Option<(u8, u8)>,
    /// It runs that version in [`Setup::Migration`], and not Kedge.
    pub keeps_apache_kafka: bool,
    /// The broker's properties file to which `settings_file` refers.
    pub broker_file: String,
    /// The file of the plan with its new settings.
    pub settings_file: Option<String>,
    /// The log directory of a separate controller.
    pub controller_dir: Option<String>,
}

#[derive(Debug, thiserror::Error)]
pub enum InvalidProcedure {
    #[error("it has the format {0}, and this version of Kedge reads the format {FORMAT}")]
    Format(u32),
    #[error("its steps do not fit its nodes; write the plan again")]
    Nodes,
}

impl Node {
    fn new(layout: &Layout<'_>, files: &Files, id: BrokerId) -> Node {
        let broker = layout.cluster.brokers.get(&id);
        let source_id = if broker.is_some() { id } else { layout.first_broker() };
        let names = [controller_file_name(id), additions_file_name(source_id)];
        Node {
            host: layout.host(id),
            rack: broker.and_then(|broker| broker.settings.get("broker.rack")).map(str::to_owned),
            broker_address: broker.map(|broker| broker.address.clone()),
            voter_address: layout.voters.get(&id).cloned(),
            apache_release: broker.and_then(|broker| broker.apache_release).map(|Release(major, minor)| (major, minor)),
            keeps_apache_kafka: layout.keeps_apache_kafka(id),
            broker_file: layout.broker_file(source_id),
            settings_file: names.into_iter().find(|name| files.texts.contains_key(name)),
            controller_dir: broker.is_none().then(|| layout.controller_dir(id)),
        }
    }

    pub fn is_broker(&self) -> bool {
        self.broker_address.is_some()
    }

    /// Whether it has a process in this setup.
    pub fn runs_in(&self, setup: Setup) -> bool {
        setup > Setup::Stopped || (setup == Setup::Original && self.is_broker())
    }
}

impl Procedure {
    pub fn new(layout: &Layout<'_>, files: &Files, id: String) -> Procedure {
        let cluster = layout.cluster;
        let steps = steps::steps(layout);
        let node_ids = cluster.brokers.keys().chain(layout.voters.keys());
        let restarts_only_voter = steps.iter().any(|step| step.name == StepName::OnlyVoter);
        Procedure {
            format: FORMAT,
            id,
            cluster_id: cluster.id.clone(),
            zookeeper: cluster.zookeeper.clone(),
            route: layout.route,
            target: layout.target,
            paths: layout.paths.clone(),
            has_client_file: files.texts.contains_key(CLIENT_FILE),
            release_version: layout.release_version().map(str::to_owned),
            has_downtime: layout.route != Route::Offline
                && (cluster.partitions_without_spare_replica > 0 || restarts_only_voter),
            nodes: node_ids.map(|id| (*id, Node::new(layout, files, *id))).collect(),
            steps,
        }
    }

    /// Checks a procedure that was read from a file.
    pub fn validate(&self) -> Result<(), InvalidProcedure> {
        if self.format != FORMAT {
            return Err(InvalidProcedure::Format(self.format));
        }
        let has_all_nodes = self.steps.iter().flat_map(|step| &step.nodes).all(|id| self.nodes.contains_key(id));
        let has_enough_voters =
            self.position(StepName::FirstVoter).is_none() || self.voters().count() >= FAULT_TOLERANT_VOTERS;
        let is_valid = has_all_nodes && has_enough_voters && self.nodes.values().any(Node::is_broker);
        if is_valid { Ok(()) } else { Err(InvalidProcedure::Nodes) }
    }

    /// Appends the steps `clean-up` and `remove-leftovers`. `plan.json` lacks them, because pods have no services or old files.
    pub fn add_clean_up(&mut self) {
        self.steps.extend(steps::clean_up(&self.node_ids()));
    }

    pub fn position(&self, name: StepName) -> Option<usize> {
        self.steps.iter().position(|step| step.name == name)
    }

    pub fn node_ids(&self) -> Vec<BrokerId> {
        self.nodes.keys().copied().collect()
    }

    pub fn voters(&self) -> impl Iterator<Item = (BrokerId, &str)> {
        self.nodes.iter().filter_map(|(id, node)| Some((*id, node.voter_address.as_deref()?)))
    }

    /// The setups that the steps give a node before the clean-up.
    pub fn setups(&self, id: BrokerId) -> impl Iterator<Item = Setup> {
        let steps = self.steps.iter().filter(move |step| step.name != StepName::CleanUp && step.nodes.contains(&id));
        steps.filter_map(|step| Some(step.restart?.to))
    }

    pub fn setup_before_clean_up(&self, id: BrokerId) -> Setup {
        self.setups(id).max().unwrap_or(Setup::Original)
    }

    /// What a node runs in this setup, for messages.
    pub fn program(&self, id: BrokerId, setup: Setup) -> String {
        let node = &self.nodes[&id];
        match (setup, node.apache_release) {
            _ if !node.runs_in(setup) => "nothing".to_owned(),
            (Setup::Original, Some((major, minor))) => format!("Apache Kafka {major}.{minor}"),
            (Setup::Migration, _) if node.keeps_apache_kafka => "Apache Kafka in migration mode".to_owned(),
            (Setup::Apache4, _) => "Apache Kafka 4".to_owned(),
            (Setup::SelfContained, _) => self.program(id, self.setup_before_clean_up(id)),
            _ => "Kedge".to_owned(),
        }
    }

    /// Such as `broker 1, broker 2`.
    pub fn node_names(&self, ids: &[BrokerId]) -> String {
        ids.iter().map(|id| self.node_name(*id)).collect::<Vec<_>>().join(", ")
    }

    /// Such as `broker 1`.
    pub fn node_name(&self, id: BrokerId) -> String {
        format!("{} {id}", if self.nodes[&id].is_broker() { "broker" } else { "controller" })
    }
}
