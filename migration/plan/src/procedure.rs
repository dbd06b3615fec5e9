//! Everything that a run needs to know about a plan or a rolling operation. A plan has it in the file `plan.json`. Pure.

use std::collections::BTreeMap;

use kedge_files::names::run::CLIENT_FILE;
use kedge_metadata_state::{BrokerId, oldest_peer_version::Release};
use serde::{Deserialize, Serialize};

use crate::{
    files::{Files, additions_file_name, controller_file_name},
    layout::{Layout, Paths},
    rolling::{Change, Rolling},
    routes::Route,
    state::Direction,
    steps::{self, FAULT_TOLERANT_VOTERS, Setup, Step, StepName, Target},
    upgrade,
};

const FORMAT: u32 = 1;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Procedure {
    format: u32,
    /// Random. The hosts remember it, so that two plans cannot mix.
    pub id: String,
    pub cluster_id: String,
    pub zookeeper: String,
    /// None for a rolling operation.
    pub route: Option<Route>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rolling: Option<Rolling>,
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

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Node {
    pub host: String,
    pub rack: Option<String>,
    /// None for a separate controller.
    pub broker_address: Option<String>,
    pub voter_address: Option<String>,
    /// The major and minor version of Apache Kafka that it ran when the plan was written.
    pub apache_release: Option<(u8, u8)>,
    /// It runs Apache Kafka in [`Setup::Migration`], and not Kedge.
    pub keeps_apache_kafka: bool,
    /// Before an upgrade to Apache Kafka 3.9: the lines that kept the meaning of its file when the plan was written.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub upgrade_lines: BTreeMap<String, String>,
    /// Also for that upgrade: the classes that its dynamic configs name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dynamic_plugins: Vec<String>,
    /// The broker's properties file to which `settings_file` refers.
    pub broker_file: String,
    /// The file of the plan with its new settings.
    pub settings_file: Option<String>,
    /// The log directory of a separate controller that the plan creates.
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
            upgrade_lines: layout.upgrade_lines(id),
            dynamic_plugins: (broker.filter(|_| layout.upgrade.is_some() || layout.route == Route::Apache))
                .map(|broker| upgrade::dynamic_plugins(&broker.settings))
                .unwrap_or_default(),
            broker_file: layout.broker_file(source_id),
            settings_file: names.into_iter().find(|name| files.texts.contains_key(name)),
            controller_dir: broker.is_none().then(|| layout.controller_dir(id)),
        }
    }

    pub fn is_broker(&self) -> bool {
        self.broker_address.is_some()
    }

    /// Whether the plan creates it.
    pub fn is_new(&self) -> bool {
        self.controller_dir.is_some()
    }

    /// Whether it has a process in this setup.
    pub fn runs_in(&self, setup: Setup) -> bool {
        setup > Setup::Stopped || (setup == Setup::Original && !self.is_new())
    }
}

impl Procedure {
    pub fn new(layout: &Layout<'_>, files: &Files, id: String) -> Procedure {
        let cluster = layout.cluster;
        let steps = steps::steps(layout);
        let node_ids = cluster.brokers.keys().chain(layout.voters.keys());
        Procedure {
            format: FORMAT,
            id,
            cluster_id: cluster.id.clone(),
            zookeeper: cluster.zookeeper.clone(),
            route: Some(layout.route),
            rolling: None,
            target: layout.target,
            paths: layout.paths.clone(),
            has_client_file: files.texts.contains_key(CLIENT_FILE),
            release_version: layout.release_version().map(str::to_owned),
            has_downtime: layout.route != Route::Offline
                && (cluster.partitions_without_spare_replica > 0 || steps::controller_downtime(layout).is_some()),
            nodes: node_ids.map(|id| (*id, Node::new(layout, files, *id))).collect(),
            steps,
        }
    }

    pub(crate) fn of_rolling(rolling: Rolling, cluster_id: String, nodes: BTreeMap<BrokerId, Node>) -> Procedure {
        Procedure {
            format: FORMAT,
            id: String::new(),
            cluster_id,
            zookeeper: String::new(),
            route: None,
            target: if let Change::Move { to } = rolling.change { to } else { Target::Kedge },
            rolling: Some(rolling),
            paths: Paths::default(),
            has_client_file: false,
            release_version: None,
            has_downtime: false,
            nodes,
            steps: Vec::new(),
        }
    }

    /// Whether the cluster is stopped for its conversion.
    pub fn is_offline(&self) -> bool {
        self.route == Some(Route::Offline)
    }

    /// Whether it is the rolling operation that changes the nodes between Kedge and Apache Kafka 4.
    pub fn is_move(&self) -> bool {
        self.rolling.as_ref().is_some_and(|rolling| matches!(rolling.change, Change::Move { .. }))
    }

    /// See [`Rolling::upgrades_apache_3`].
    pub fn upgrades_apache_3(&self) -> bool {
        self.rolling.as_ref().is_some_and(Rolling::upgrades_apache_3)
    }

    /// Such as `route combined`, or the command of a rolling operation.
    pub fn purpose(&self) -> String {
        match (&self.rolling, self.route) {
            (Some(rolling), _) => rolling.change.to_string(),
            (None, route) => format!("route {}", route.map(Route::name).unwrap_or_default()),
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
        let has_one_purpose = self.route.is_some() != self.rolling.is_some();
        let is_valid =
            has_all_nodes && has_enough_voters && has_one_purpose && self.nodes.values().any(Node::is_broker);
        if is_valid { Ok(()) } else { Err(InvalidProcedure::Nodes) }
    }

    /// Appends the steps `clean-up` and `remove-leftovers`. `plan.json` lacks them, because pods have no services or old files.
    pub fn add_clean_up(&mut self) {
        self.steps.extend(steps::clean_up(&self.node_ids()));
    }

    /// Adds the step `raise-features` before the clean-up, if the plan ends on Kedge. A migration is complete without it, and it rules out
    /// an undo, so a run has it only if the operator names it.
    pub fn add_raise_features(&mut self) {
        if self.target == Target::Kedge {
            let index = self.position(StepName::CleanUp).unwrap_or(self.steps.len());
            self.steps.insert(index, Step { name: StepName::RaiseFeatures, nodes: Vec::new(), restart: None });
        }
    }

    pub fn position(&self, name: StepName) -> Option<usize> {
        self.steps.iter().position(|step| step.name == name)
    }

    pub fn step(&self, name: StepName) -> Option<&Step> {
        self.steps.iter().find(|step| step.name == name)
    }

    /// The steps in the order in which they are carried out, or taken back.
    ///
    /// Apache Kafka's controllers go before any broker leaves migration mode. Such a broker could not follow them, and its registration
    /// would stay in their log, so that a later run could begin the copy without it.
    pub fn steps_in_order(&self, direction: Direction) -> Vec<&Step> {
        let mut steps: Vec<&Step> = self.steps.iter().collect();
        if direction == Direction::Back {
            steps.reverse();
            if self.has_apache_controllers() {
                let of_copy = |step: &&Step| step.name.is_of_quorum() || step.name.enters_migration_mode();
                let (start, count) = (steps.iter().position(of_copy), steps.iter().copied().filter(of_copy).count());
                steps[start.unwrap_or_default()..][..count].sort_by_key(|step| step.name.enters_migration_mode());
            }
        }
        steps
    }

    /// Whether it is a migration that Apache Kafka's own controllers run.
    pub fn has_apache_controllers(&self) -> bool {
        self.route == Some(Route::Apache)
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
        if let Some(rolling) = &self.rolling {
            return rolling.program(id, setup);
        }
        let node = &self.nodes[&id];
        match (setup, node.apache_release) {
            _ if !node.runs_in(setup) => "nothing".to_owned(),
            (Setup::Original, Some((major, minor))) => format!("Apache Kafka {major}.{minor}"),
            (Setup::Upgraded, _) => format!("Apache Kafka {} with the old protocol", upgrade::RELEASE),
            (Setup::NewProtocol, _) => format!("Apache Kafka {}", upgrade::RELEASE),
            (Setup::Migration, _) if node.keeps_apache_kafka => "Apache Kafka in migration mode".to_owned(),
            (Setup::Apache3, _) => format!("Apache Kafka {} in KRaft mode", upgrade::RELEASE),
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
        let role = match &self.nodes[&id] {
            node if node.is_broker() => "broker",
            node if node.voter_address.is_some() => "controller",
            // The hosts are surveyed before the cluster is asked.
            _ => "node",
        };
        format!("{} {id}", role)
    }
}
