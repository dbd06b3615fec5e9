//! The directory that an operator names: it has an inventory, and after a migration also the plan.

use std::path::Path;

use kedge_client::{
    servers,
    tool::{ToolError, in_file, read_properties},
};
use kedge_config::read_text;
use kedge_files::names::run::{INVENTORY_FILE, PLAN_FILE};
use kedge_plan::{
    procedure::Procedure,
    rolling::{self, Change},
};

use crate::{
    inventory::{self, BOOTSTRAP_CONTROLLERS, BOOTSTRAP_SERVERS, CLUSTER_ID},
    protocol::VERSION,
};

pub struct Directory {
    pub plan: Option<Procedure>,
    /// It has no steps. Its nodes are those of the inventory.
    pub survey: Procedure,
    /// The addresses in the inventory. They take precedence over the plan's.
    pub brokers: Vec<String>,
    pub controllers: Vec<String>,
}

pub fn read_plan(dir: &Path) -> Result<Procedure, ToolError> {
    let path = dir.join(PLAN_FILE);
    let text = read_text(&path)
        .map_err(|error| in_file(&path)(format!("{error}. Write a plan with kedge migrate plan --out DIR")))?;
    let procedure: Procedure = serde_json::from_str(&text).map_err(in_file(&path))?;
    procedure.validate().map_err(in_file(&path))?;
    Ok(procedure)
}

impl Directory {
    pub fn read(dir: &Path) -> Result<Directory, ToolError> {
        let path = dir.join(INVENTORY_FILE);
        let file = read_properties(&path)
            .map_err(|error| ToolError(format!("{error}\nWrite an inventory with kedge rolling inventory.")))?;
        let plan = dir.join(PLAN_FILE).exists().then(|| read_plan(dir)).transpose()?;
        let value = |key: &str| file.get(key).map(str::trim).filter(|value| !value.is_empty());
        let missing = |key: &str| in_file(&path)(format!("set {key}"));
        let addresses = |key: &str| value(key).map_or(Ok(Vec::new()), servers::parse).map_err(in_file(&path));
        let (brokers, controllers) = (addresses(BOOTSTRAP_SERVERS)?, addresses(BOOTSTRAP_CONTROLLERS)?);
        if brokers.is_empty() && plan.is_none() {
            return Err(missing(BOOTSTRAP_SERVERS));
        }
        let cluster_id = plan.as_ref().map(|plan| plan.cluster_id.as_str()).or(value(CLUSTER_ID));
        let cluster_id = cluster_id.ok_or_else(|| missing(CLUSTER_ID))?.to_owned();
        let ids = inventory::node_ids(&file).map_err(in_file(&path))?;
        let mut directory = Directory {
            survey: rolling::for_survey(Change::Upgrade, cluster_id, &ids, VERSION.to_owned()),
            plan,
            brokers,
            controllers,
        };
        directory.survey = directory.on_this_machine(directory.survey.clone());
        Ok(directory)
    }

    /// The plan if there is one, or else the inventory's nodes.
    pub fn procedure(&self) -> &Procedure {
        self.plan.as_ref().unwrap_or(&self.survey)
    }

    /// Those of the inventory, or else of the plan.
    pub fn bootstrap_servers(&self) -> Vec<String> {
        let planned = self.plan.iter().flat_map(|plan| plan.nodes.values()).filter_map(|it| it.broker_address.clone());
        if self.brokers.is_empty() { planned.collect() } else { self.brokers.clone() }
    }

    /// Gives a rolling operation the client files of this directory. It may have begun on another machine.
    pub(crate) fn on_this_machine(&self, mut procedure: Procedure) -> Procedure {
        let plan = self.plan.as_ref();
        procedure.paths.command_config = plan.and_then(|plan| plan.paths.command_config.clone());
        procedure.has_client_file = plan.is_some_and(|plan| plan.has_client_file);
        procedure.zookeeper = plan.map(|plan| plan.zookeeper.clone()).unwrap_or_default();
        procedure.rolling.iter_mut().for_each(|rolling| VERSION.clone_into(&mut rolling.kedge_version));
        procedure
    }
}
