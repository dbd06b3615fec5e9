//! The driver for brokers in a StatefulSet. A restart changes the pod template, and deletes one pod.
//!
//! [`inventory`] names the StatefulSet. `template` is the change, `store` has the lock and the `stored` intents, and `snapshot` derives each
//! node's status from the `objects` that `kubectl` returns. `actions` restarts a pod. Before that, `checks` applies the `requirements`,
//! tries the `images`, and puts an `installation` of Kedge on each volume, which performs the tasks in the broker's own container.
//! `support` reads a pod's part of a support bundle.
//!
//! A rolling operation may concern several `sets`. It begins with a `survey` of the pods, and has its own `rolling_checks`.
//! `operation` derives its template, and explains how a pod gets the right setup.

mod actions;
mod checks;
mod images;
pub(crate) mod installation;
pub mod inventory;
mod kubectl;
mod objects;
mod operation;
mod requirements;
mod rolling_checks;
mod sets;
mod snapshot;
mod store;
mod stored;
mod support;
mod survey;
mod template;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use kedge_config::host_and_port;
use kedge_metadata_state::BrokerId;
use kedge_plan::{
    procedure::Procedure,
    state::{Direction, NodeStatus, Nodes},
    steps::Setup,
    world::{Action, Failure},
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

pub use self::sets::StatefulSets;
use self::{
    inventory::Inventory,
    kubectl::{Kubectl, Shell},
    objects::{Lifecycle, lifecycle, pod_facts, reason_not_ready},
    snapshot::Snapshot,
    store::Store,
    template::{User, Workload},
};
use crate::{
    hosts::Assignments,
    inventory::{Host, Service},
    protocol::{PodTask, Request, Task, TaskOutput, parse_response},
};

pub struct StatefulSet {
    kubectl: Kubectl,
    /// Such as `statefulset/kafka`.
    name: String,
    workload: Workload,
    store: Store,
    assignments: Assignments,
    direction: Direction,
    /// The brokers for whose new pods this run waits.
    awaited: BTreeSet<BrokerId>,
}

fn host(workload: &Workload, pod: &str) -> Host {
    Host {
        name: pod.to_owned(),
        command: Vec::new(),
        service: Service::Pod,
        kedge: installation::path(&workload.directory),
        kafka_home: Default::default(),
        kafka_4_home: workload.inventory.kafka_4_home.clone(),
        kafka_4_java_home: None,
        directory: workload.directory.clone(),
        controller_user: String::new(),
        controller_kafka_opts: String::new(),
        controller_java_variables: BTreeMap::new(),
    }
}

impl StatefulSet {
    /// `run_id` must be random. `assign` adds the plan's settings to the hosts.
    pub fn open(
        procedure: &Procedure,
        inventory: Inventory,
        (run_id, direction): (String, Direction),
        timeout: Duration,
        assign: impl FnOnce(BTreeMap<BrokerId, Host>) -> Result<Assignments, Failure>,
    ) -> Result<StatefulSet, Failure> {
        let kubectl = Kubectl::new(&inventory, timeout);
        let name = format!("statefulset/{}", inventory.stateful_set);
        let set = kubectl.get(&name)?.ok_or_else(|| kubectl.missing(&name))?;
        let store = Store::new(kubectl.clone(), &inventory.stateful_set, procedure, run_id);
        let addresses = procedure.nodes.values().filter_map(|node| node.broker_address.as_deref());
        let port = addresses.flat_map(host_and_port).map(|(_, port)| port).next();
        // The nodes have no addresses before the survey of a rolling operation.
        let port = port.or(procedure.rolling.as_ref().map(|_| 0));
        let port = port.ok_or_else(|| Failure::Failed("The plan has no address of a broker.".to_owned()))?;
        let mut workload = requirements::workload(inventory, &set, port)?;
        if procedure.rolling.is_some() {
            workload.keep_probed_port(&set["spec"]["template"]);
        }
        let hosts = workload.inventory.pods.iter().map(|(id, pod)| (*id, host(&workload, pod))).collect();
        Ok(StatefulSet {
            kubectl,
            name,
            workload,
            store,
            assignments: assign(hosts)?,
            direction,
            awaited: BTreeSet::new(),
        })
    }

    pub(crate) fn ids(&self) -> Vec<BrokerId> {
        self.assignments.keys().copied().collect()
    }

    fn is_rolling(&self) -> bool {
        self.assignments.values().any(|it| it.rolling.is_some())
    }

    fn snapshot(&self, ids: &[BrokerId]) -> Result<Snapshot, Failure> {
        let pods: Vec<String> = ids.iter().map(|id| format!("pod/{}", self.workload.inventory.pods[id])).collect();
        let names: Vec<&str> = [&self.name, &self.store.name].into_iter().chain(&pods).map(String::as_str).collect();
        let mut objects = self.kubectl.get_all(&names)?;
        let snapshot = Snapshot {
            set: objects.remove(&self.name).ok_or_else(|| self.kubectl.missing(&self.name))?,
            stored: self.store.parse(objects.get(&self.store.name))?,
            other: self.store.parse_other(objects.get(&self.store.name))?,
            pods: ids.iter().zip(&pods).filter_map(|(id, name)| Some((*id, objects.remove(name)?))).collect(),
        };
        let (is_migrated, obstacle) = match snapshot.rolling(&self.workload) {
            Some(set) => (set.migration().is_some(), set.obstacle_in_migration().map(str::to_owned)),
            None => (!snapshot.stored.nodes.is_empty(), operation::obstacle_to_migration(&self.workload, &snapshot)),
        };
        if template::is_changed(snapshot.template()) && !is_migrated {
            return Err(Failure::Failed(format!(
                "A run has changed {}, but {} has no record of that. Restore the ConfigMap, or continue by hand.",
                self.name, self.store.name
            )));
        }
        obstacle.map_or(Ok(snapshot), |obstacle| Err(Failure::Failed(format!("{}: {obstacle}", self.name))))
    }

    /// Runs commands in a broker's container, and names the broker if they fail.
    fn in_pod<T>(&self, id: BrokerId, work: impl FnOnce(&Shell<'_>) -> Result<T, Failure>) -> Result<T, Failure> {
        let pod = &self.workload.inventory.pods[&id];
        let role = if self.is_rolling() { "node" } else { "broker" };
        work(&Shell { kubectl: &self.kubectl, pod, container: &self.workload.container })
            .map_err(|failure| failure.about(&format!("{role} {id} in {pod}")))
    }

    fn user(&self, id: BrokerId) -> Result<User, Failure> {
        self.in_pod(id, |shell| {
            let output = shell.text("id -u; id -g", &[])?;
            match output.lines().map(str::parse).collect::<Result<Vec<u32>, _>>().as_deref() {
                Ok(&[uid, gid]) => Ok(User { uid, gid }),
                _ => Err(Failure::Failed(format!("id has printed {output:?}"))),
            }
        })
    }

    fn call<T: DeserializeOwned>(&self, id: BrokerId, request: &Request) -> Result<T, Failure> {
        self.in_pod(id, |shell| {
            let kedge = self.assignments[&id].host.kedge.to_string_lossy();
            let line = json!(request).to_string();
            let arguments = [&*kedge, &line.len().to_string()];
            // The image may have another version of Kedge than the copy.
            let output =
                shell.bytes(r#"head -c "$2" | KEDGE_RUN_BINARY= "$1" migrate host"#, &arguments, line.into())?;
            match String::from_utf8_lossy(&output).lines().find_map(parse_response) {
                Some(response) => response.map_err(Failure::Failed),
                None => Err(Failure::Unknown("the connection was lost".to_owned())),
            }
        })
    }

    fn is_running(&self, snapshot: &Snapshot, id: BrokerId) -> bool {
        snapshot
            .pods
            .get(&id)
            .is_some_and(|pod| matches!(lifecycle(pod, &self.workload.container), Lifecycle::Running(_)))
    }

    fn perform_in(&self, snapshot: &Snapshot, id: BrokerId, task: Task) -> Result<TaskOutput, Failure> {
        if !self.is_running(snapshot, id) {
            return self.in_pod(id, |_| Err(Failure::NotYet("its container is not running".to_owned())));
        }
        let pod = &snapshot.pods[&id];
        let setup = snapshot.stored.setup(id);
        let script = match snapshot.rolling(&self.workload).map(|set| set.script_of(id)) {
            // Without a launcher, the volume has nothing to stage.
            Some(None) => return Ok(TaskOutput::default()),
            script => script.flatten(),
        };
        let task = PodTask {
            assignment: self.assignments[&id].clone(),
            setup,
            runs_original: script.is_none()
                && setup == Setup::Original
                && self.workload.setup_of(pod)? == Setup::Original,
            script,
            facts: pod_facts(pod, &self.workload.container),
            task,
        };
        self.call(id, &Request::InPod(Box::new(task)))
    }

    fn inspect(&self, ids: &[BrokerId]) -> Result<Nodes, Failure> {
        let snapshot = self.snapshot(ids)?;
        let is_configured = snapshot.is_configured(&self.workload)?;
        // One restart repairs the template of all nodes.
        let is_any_restarting = snapshot.stored.is_any_restarting();
        let going_back = snapshot.rolling(&self.workload).filter(|_| self.direction == Direction::Back);
        let mut nodes = Nodes::new();
        for &id in ids {
            let stored = snapshot.stored.nodes.get(&id);
            let status = NodeStatus {
                intent: match (stored, &going_back) {
                    (None, Some(set)) => set.implied_intent(id)?,
                    _ => stored.map(|node| node.intent),
                },
                is_restarting: stored.is_some_and(|node| node.is_restarting),
                is_configured: is_configured || is_any_restarting,
                process: snapshot.process(&self.workload, id, self.awaited.contains(&id))?,
            };
            nodes.insert(id, status);
        }
        Ok(nodes)
    }

    fn act(&mut self, id: BrokerId, action: Action) -> Result<(), Failure> {
        match action {
            Action::Stop(intent) => self.stop(&mut self.snapshot(&[id])?, id, intent),
            Action::Start(intent) => self.start(&mut self.snapshot(&[id])?, id, intent),
            Action::Complete => self.complete(&mut self.snapshot(&[])?, id),
        }
    }

    /// A bootstrap Service leaves out a pod that is not ready, even if that is due to a sidecar.
    fn check_ready(&self, id: BrokerId) -> Result<(), Failure> {
        match reason_not_ready(self.snapshot(&[id])?.pods.get(&id).unwrap_or(&Value::Null)) {
            Some(reason) => self.in_pod(id, |_| Err(Failure::NotYet(format!("its pod is not ready: {reason}")))),
            None => self.check_is_changed(id),
        }
    }
}
