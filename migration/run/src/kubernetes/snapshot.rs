//! What the StatefulSet, its pods and the stored intents say about each node. Pure.

use std::collections::BTreeMap;

use kedge_metadata_state::BrokerId;
use kedge_plan::{state::Process, steps::Setup, world::Failure};
use serde_json::Value;

use super::{
    objects::{Lifecycle, lifecycle, text},
    operation::RollingSet,
    stored::Stored,
    template::{Setups, Workload},
};

pub(super) struct Snapshot {
    pub set: Value,
    pub stored: Stored,
    /// In a migration, the state of the latest rolling operation. In such an operation, that of the migration.
    pub other: Option<Stored>,
    /// Those that were asked for and exist.
    pub pods: BTreeMap<BrokerId, Value>,
}

impl Snapshot {
    pub(super) fn template(&self) -> &Value {
        &self.set["spec"]["template"]
    }

    /// None in a migration.
    pub(super) fn rolling<'a>(&'a self, workload: &'a Workload) -> Option<RollingSet<'a>> {
        Some(RollingSet { workload, snapshot: self, operation: self.stored.rolling.as_ref()? })
    }

    /// What a pod runs.
    pub(super) fn setup_of(&self, workload: &Workload, id: BrokerId, pod: &Value) -> Result<Setup, Failure> {
        self.rolling(workload).map_or_else(|| workload.setup_of(pod), |set| set.setup_of(id, pod))
    }

    pub(super) fn wanted_template(&self, workload: &Workload) -> Result<Value, Failure> {
        if let Some(set) = self.rolling(workload) {
            return set.wanted_template();
        }
        let pods = workload.inventory.pods.iter();
        let setups: Setups = pods.map(|(id, pod)| (pod.clone(), self.stored.setup(*id))).collect();
        match self.stored.original.as_ref().filter(|_| !self.stored.needs_original_template()) {
            Some(original) => workload.with_setups(self.template(), &setups, original.user),
            None => workload.original(self.template()),
        }
    }

    /// Whether Kubernetes leaves the restarts to the run.
    pub(super) fn is_manual(&self) -> bool {
        self.set["spec"]["updateStrategy"]["type"] == "OnDelete"
    }

    /// Whether Kubernetes would restart pods that the run has to restart.
    pub(super) fn has_wrong_strategy(&self, workload: &Workload) -> bool {
        let needs_manual = self.rolling(workload).is_none_or(|set| set.needs_manual_updates());
        needs_manual && !self.stored.nodes.is_empty() && !self.is_manual()
    }

    /// Whether every pod would start its intended setup, and Kubernetes restarts none by itself.
    pub(super) fn is_configured(&self, workload: &Workload) -> Result<bool, Failure> {
        let wanted = self.wanted_template(workload)?;
        Ok(!self.has_wrong_strategy(workload) && workload.starts_the_same(self.template(), &wanted))
    }

    /// A pod that has not started may never start. So only the run that has asked for it waits, and a later one can replace it.
    pub(super) fn process(&self, workload: &Workload, id: BrokerId, is_awaited: bool) -> Result<Process, Failure> {
        let not_started = if is_awaited { Process::Changing } else { Process::None };
        let Some(pod) = self.pods.get(&id) else { return Ok(not_started) };
        let stopping = self.stored.nodes.get(&id).and_then(|node| node.stopping.as_deref());
        if stopping == Some(text(&pod["metadata"]["uid"])) {
            return Ok(Process::Stopping);
        }
        Ok(match (lifecycle(pod, &workload.container), self.setup_of(workload, id, pod)?) {
            (Lifecycle::Starting, _) => not_started,
            (Lifecycle::Terminating, _) => Process::Changing,
            (Lifecycle::Failed(_), _) | (Lifecycle::Running(_), Setup::Stopped) => Process::None,
            (Lifecycle::Running(process), setup) => Process::Running(setup, process),
        })
    }
}
