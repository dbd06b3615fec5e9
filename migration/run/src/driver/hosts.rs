//! Opens the hosts that the inventory names, and tells each one about its node.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    time::Duration,
};

use kedge_client::tool::{ToolError, in_file, read_properties};
use kedge_config::read_text;
use kedge_files::names::run::{INVENTORY_FILE, SECRET_FILE};
use kedge_metadata_state::BrokerId;
use kedge_net::random::random_uuid;
use kedge_plan::{files::upgrade_file_name, procedure::Procedure, steps::Setup, world::Failure};

use super::{Settings, failed};
use crate::{
    hosts::{Assignments, Hosts},
    inventory::{self, Host, InventoryError},
    kubernetes::{self, StatefulSet, StatefulSets},
    machines::Machines,
    protocol::Assignment,
};

const REQUEST_TIMEOUT_MIN: Duration = Duration::from_secs(300);

/// Adds the steps that the kind of hosts in the inventory needs.
pub fn complete_procedure(plan_dir: &Path, procedure: &mut Procedure) -> Result<(), ToolError> {
    let path = plan_dir.join(INVENTORY_FILE);
    if kubernetes::inventory::read(&read_properties(&path)?, procedure).map_err(in_file(&path))?.is_none() {
        procedure.add_clean_up();
    }
    Ok(())
}

pub(super) fn open(settings: &Settings, procedure: &Procedure) -> Result<Box<dyn Hosts>, Failure> {
    let plan_dir = &settings.plan_dir;
    let path = plan_dir.join(INVENTORY_FILE);
    let file = read_properties(&path).map_err(failed)?;
    let invalid = |error: InventoryError| failed(in_file(&path)(error));
    let assign = |hosts: BTreeMap<BrokerId, Host>| {
        let mut assignments = assignments(plan_dir, procedure, hosts).map_err(failed)?;
        for assignment in assignments.values_mut() {
            assignment.settings.extend(settings.new_values.clone());
            assignment.accepts_loss = settings.accepts_loss;
        }
        Ok(assignments)
    };
    let timeout = settings.options.timeout.max(REQUEST_TIMEOUT_MIN);
    Ok(match kubernetes::inventory::read(&file, procedure).map_err(invalid)? {
        Some(sets) => {
            let (run_id, direction) = (random_uuid().to_string(), settings.options.direction);
            let open = |set| StatefulSet::open(procedure, set, (run_id.clone(), direction), timeout, assign);
            Box::new(StatefulSets::new(sets.into_iter().map(open).collect::<Result<_, _>>()?))
        }
        None => {
            let hosts = inventory::read(&file, procedure).map_err(invalid)?;
            Box::new(Machines::open(procedure, assign(hosts)?, timeout)?)
        }
    })
}

pub(crate) fn assignments(
    plan_dir: &Path,
    procedure: &Procedure,
    hosts: BTreeMap<BrokerId, Host>,
) -> Result<Assignments, ToolError> {
    let planned_secret = format!("{}/{SECRET_FILE}", procedure.paths.plan);
    let secret_path = plan_dir.join(SECRET_FILE);
    let mut assignments = BTreeMap::new();
    for (node_id, host) in hosts {
        let node = procedure.nodes[&node_id].clone();
        let setups: BTreeSet<Setup> = procedure.setups(node_id).collect();
        let settings = read_settings(plan_dir, node.settings_file.clone())?;
        let upgrade_file = setups.contains(&Setup::Upgraded).then(|| upgrade_file_name(node_id));
        let needs_secret = settings.values().any(|value| value.contains(&planned_secret));
        let secret = needs_secret.then(|| read_text(&secret_path)).transpose().map_err(in_file(&secret_path))?;
        let assignment = Assignment {
            plan_id: procedure.id.clone(),
            cluster_id: procedure.cluster_id.clone(),
            zookeeper: procedure.zookeeper.clone(),
            route: procedure.route,
            rolling: procedure.rolling.is_some().then(|| Box::new(procedure.clone())),
            accepts_loss: false,
            node_id,
            node,
            host,
            setups,
            settings,
            upgrade_settings: read_settings(plan_dir, upgrade_file)?,
            secret_file: secret.map(|text| (planned_secret.clone(), text)),
        };
        assignments.insert(node_id, assignment);
    }
    Ok(assignments)
}

fn read_settings(plan_dir: &Path, name: Option<String>) -> Result<BTreeMap<String, String>, ToolError> {
    let file = name.map(|name| read_properties(&plan_dir.join(name))).transpose()?.unwrap_or_default();
    Ok(file.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect())
}
