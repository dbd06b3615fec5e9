//! The units that stop with a node, and those with which it stops.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    unit::{Unit, systemctl},
    unit_file::ZooKeeper,
};
use crate::host::{
    HostError,
    processes::{self, ProcessInfo},
};

/// systemd passes a unit's stop on to those that it has in these properties, and receives the stop of those in the others.
const STOPS: [&str; 5] = ["RequiredBy", "RequisiteOf", "BoundBy", "ConsistsOf", "PropagatesStopTo"];
const STOPPED_BY: [&str; 5] = ["Requires", "Requisite", "BindsTo", "PartOf", "StopPropagatedFrom"];
/// A unit's start also starts these.
const WANTS: [&str; 2] = ["Wants", "Upholds"];

/// The units that these properties lead to, directly or not, each with the unit that names it.
fn reachable(start: &str, keys: &[&str]) -> Result<BTreeMap<String, (Unit, String)>, HostError> {
    let named_by = |name: &str, unit: &Unit| -> Vec<(String, String)> {
        keys.iter().flat_map(|key| unit.list(key)).map(|other| (other, name.to_owned())).collect()
    };
    let mut found = BTreeMap::new();
    let mut pending = std::collections::VecDeque::from(named_by(start, &Unit::read(start)?));
    while let Some((name, origin)) = pending.pop_front() {
        if name != start && !found.contains_key(&name) {
            let unit = Unit::read(&name)?;
            pending.extend(named_by(&name, &unit));
            found.insert(name, (unit, origin));
        }
    }
    Ok(found)
}

pub(super) fn processes_of(unit: &Unit) -> Result<Vec<ProcessInfo>, HostError> {
    match unit.get("Id").ends_with(".service") {
        true => ProcessInfo::read_all(&processes::in_control_group(unit.get("ControlGroup"))?),
        false => Ok(Vec::new()),
    }
}

/// Whether a command or a script does.
pub(super) fn starts_zookeeper(text: &str) -> bool {
    let text = text.to_lowercase();
    ["zookeeper-server-start", "zkserver.sh start", "org.apache.zookeeper.server."]
        .iter()
        .any(|sign| text.contains(sign))
}

/// It may be stopped or removed already, so its name and its command count too.
pub(super) fn runs_zookeeper(unit: &Unit) -> Result<bool, HostError> {
    let by_name = ZooKeeper { units: BTreeSet::new(), ports: BTreeSet::new() };
    let is_started = starts_zookeeper(unit.get("ExecStart"));
    let name = unit.get("Id");
    let is_named = (name.ends_with(".service") || name.ends_with(".target")) && by_name.is_named_in(name);
    Ok(is_named || is_started || processes_of(unit)?.iter().any(ProcessInfo::is_zookeeper))
}

/// The running units that a stop of this one stops too. Its next start does not bring them back.
pub(super) fn dependents(name: &str) -> Result<Vec<Unit>, HostError> {
    Ok(reachable(name, &STOPS)?.into_values().map(|(unit, _)| unit).filter(Unit::is_active).collect())
}

/// Without `with_node`, only ZooKeeper starts, because the others would run without their broker.
pub(super) fn start_dependents(names: &BTreeSet<String>, with_node: bool) -> Result<(), HostError> {
    for name in names {
        let unit = Unit::read(name)?;
        let is_running = unit.get("ActiveState") == "active" && matches!(unit.get("Job"), "" | "0");
        if is_running || unit.get("LoadState") != "loaded" || !(with_node || runs_zookeeper(&unit)?) {
            continue;
        }
        // A target would also start the units that the operator has stopped.
        let is_alone = !with_node || name.ends_with(".target");
        let mode = if is_alone { "--job-mode=ignore-requirements" } else { "--job-mode=replace" };
        if unit.get("ActiveState") == "failed" {
            systemctl(&["reset-failed", "--", name])?;
        }
        systemctl(&["start", "--no-block", mode, "--", name])?;
    }
    Ok(())
}

/// A unit of ZooKeeper that the node's unit depends on.
pub(super) struct Tie {
    pub zookeeper: Unit,
    /// The unit that names it. If that is not the node's, the operator has to change it.
    pub named_by: String,
    /// Otherwise the node's start only starts it.
    pub stops_node: bool,
}

pub(super) fn ties_to_zookeeper(name: &str) -> Result<Vec<Tie>, HostError> {
    let mut ties: Vec<Tie> = Vec::new();
    for (zookeeper, named_by) in reachable(name, &STOPPED_BY)?.into_values() {
        if runs_zookeeper(&zookeeper)? {
            ties.push(Tie { zookeeper, named_by, stops_node: true });
        }
    }
    let unit = Unit::read(name)?;
    for wanted in WANTS.iter().flat_map(|key| unit.list(key)) {
        let zookeeper = Unit::read(&wanted)?;
        if runs_zookeeper(&zookeeper)? && ties.iter().all(|tie| tie.zookeeper.get("Id") != wanted) {
            ties.push(Tie { zookeeper, named_by: name.to_owned(), stops_node: false });
        }
    }
    Ok(ties)
}
