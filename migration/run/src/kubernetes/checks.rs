//! Checks the StatefulSet, the operator's permissions, the images and every broker before a pod is deleted.

use std::collections::BTreeMap;

use kedge_metadata_state::BrokerId;
use kedge_plan::{steps::Setup, world::Failure};
use serde_json::{Value, json};

use super::{
    StatefulSet,
    images::TrialPod,
    installation::{self, Installation},
    kubectl::Mode,
    objects::{reason_not_ready, text},
    requirements,
    snapshot::Snapshot,
    template::User,
};
use crate::{
    hosts::in_parallel,
    protocol::{Check, Task, TaskOutput},
};

const ONLY_VERSION_CHECKED: &str =
    "Every pod is restarting, so kafka4.image was checked without the brokers' JVM options and plugin classes.";

impl StatefulSet {
    pub(super) fn check_forward(
        &self,
        ids: &[BrokerId],
        check: Check,
    ) -> Result<BTreeMap<BrokerId, TaskOutput>, Failure> {
        let snapshot = self.snapshot(ids)?;
        self.check_requirements(&snapshot)?;
        let user = match &snapshot.stored.original {
            Some(original) => original.user,
            None => self.user(ids[0])?,
        };
        self.check_changes_are_accepted(&snapshot, user)?;
        let trial = TrialPod::start(&self.kubectl, &self.workload, snapshot.template(), user)?;

        let steady: Vec<BrokerId> = ids.iter().copied().filter(|id| self.is_steady(&snapshot, *id)).collect();
        let copied = self.install(&steady, || trial.read_kedge())?;
        let mut outputs = in_parallel(steady.iter().map(|id| (id, *id)), |id| {
            self.check_entrypoint(&snapshot, id)?;
            self.perform_in(&snapshot, id, Task::Check(check))
        })?;
        self.warn_of_copies(&copied, &mut outputs);
        let inventory = &self.workload.inventory;
        if inventory.kafka_4_image.is_some() {
            let home = inventory.kafka_4_home.to_string_lossy();
            trial.check_kafka_4(&home, &mut outputs)?;
            if let Some(id) = ids.first().filter(|_| outputs.is_empty()) {
                outputs.entry(*id).or_default().warnings.push(ONLY_VERSION_CHECKED.to_owned());
            }
        }
        let original = self.workload.original(snapshot.template())?;
        if let Some(warning) = super::images::check_original_images(&self.kubectl, &original)? {
            ids.iter().for_each(|id| outputs.entry(*id).or_default().warnings.push(warning.clone()));
        }
        Ok(outputs)
    }

    /// The original settings may delete records. `--back` has to work when a new image does not, so it uses only the pods that are
    /// ready, and the copies of Kedge that they have.
    pub(super) fn check_return(
        &self,
        ids: &[BrokerId],
        check: Check,
    ) -> Result<BTreeMap<BrokerId, TaskOutput>, Failure> {
        let (snapshot, directory) = (self.snapshot(ids)?, &self.workload.directory);
        in_parallel(ids.iter().map(|id| (id, *id)), |id| {
            let is_ready = self.is_steady(&snapshot, id)
                && snapshot.pods.get(&id).is_some_and(|pod| reason_not_ready(pod).is_none());
            let can_be_asked = is_ready && !self.in_pod(id, |shell| installation::is_missing(shell, directory))?;
            let mut output = match can_be_asked {
                true => self.perform_in(&snapshot, id, Task::Check(check))?,
                false => TaskOutput::without_way_back_check(),
            };
            output.service.name.clone_from(&self.name);
            Ok(output)
        })
    }

    fn check_requirements(&self, snapshot: &Snapshot) -> Result<(), Failure> {
        let name = format!("service/{}", text(&snapshot.set["spec"]["serviceName"]));
        let service = self.kubectl.get(&name)?.ok_or_else(|| self.kubectl.missing(&name))?;
        self.refuse_obstacles("a migration", &requirements::obstacles(&self.workload, snapshot, &service)?)
    }

    pub(super) fn refuse_obstacles(&self, purpose: &str, obstacles: &[String]) -> Result<(), Failure> {
        match obstacles.is_empty() {
            true => Ok(()),
            false => Err(Failure::Failed(format!(
                "{} is not ready for {purpose}. See docs/run-kubernetes.md.\n- {}",
                self.name,
                obstacles.join("\n- ")
            ))),
        }
    }

    /// A pod that a run is restarting may end at any moment. It was checked before its stop.
    pub(super) fn is_steady(&self, snapshot: &Snapshot, id: BrokerId) -> bool {
        match snapshot.stored.nodes.get(&id) {
            Some(node) => !node.is_restarting && self.is_running(snapshot, id),
            // The engine goes forward only once such a pod runs.
            None => !self.is_rolling() || self.is_running(snapshot, id),
        }
    }

    /// Copies Kedge to the volumes that lack it, and returns their nodes.
    pub(super) fn install(
        &self,
        ids: &[BrokerId],
        read: impl FnOnce() -> Result<Installation, Failure>,
    ) -> Result<Vec<BrokerId>, Failure> {
        let directory = &self.workload.directory;
        let is_missing = |id| self.in_pod(id, |shell| installation::is_missing(shell, directory));
        let is_missing = in_parallel(ids.iter().map(|id| (id, *id)), is_missing)?;
        let targets: Vec<BrokerId> = ids.iter().copied().filter(|id| is_missing[id]).collect();
        if !targets.is_empty() {
            let kedge = read()?;
            in_parallel(targets.iter().map(|id| (id, *id)), |id| {
                self.in_pod(id, |shell| kedge.write(shell, directory))
            })?;
        }
        Ok(targets)
    }

    pub(super) fn warn_of_copies(&self, ids: &[BrokerId], outputs: &mut BTreeMap<BrokerId, TaskOutput>) {
        let directory = self.workload.directory.display();
        for (_, output) in outputs.iter_mut().filter(|(id, _)| ids.contains(id)) {
            output.warnings.push(format!("For the checks, each pod has got a copy of Kedge in {directory}."));
        }
    }

    fn check_changes_are_accepted(&self, snapshot: &Snapshot, user: User) -> Result<(), Failure> {
        let last = if self.workload.inventory.kafka_4_image.is_some() { Setup::Apache4 } else { Setup::KedgeKraft };
        for setup in [Setup::Migration, last] {
            let setups = self.workload.inventory.pods.values().map(|pod| (pod.clone(), setup)).collect();
            self.check_template_is_accepted(snapshot, &self.workload.with_setups(snapshot.template(), &setups, user)?)?;
        }
        self.check_may_delete(snapshot)
    }

    pub(super) fn check_template_is_accepted(&self, snapshot: &Snapshot, wanted: &Value) -> Result<(), Failure> {
        let accepted = self.set_template(&snapshot.set, wanted, Mode::DryRun)?;
        match self.workload.starts_the_same(&accepted["spec"]["template"], wanted) {
            true => Ok(()),
            false => Err(Failure::Failed(format!(
                "An admission webhook would change the image, the command, the probes or the user that a run gives {}.",
                self.name
            ))),
        }
    }

    pub(super) fn check_may_delete(&self, snapshot: &Snapshot) -> Result<(), Failure> {
        let running = snapshot.pods.iter().find(|(id, _)| self.is_running(snapshot, **id));
        running.map_or(Ok(()), |(_, pod)| self.kubectl.delete(pod, json!({"dryRun": ["All"]})))
    }

    fn check_entrypoint(&self, snapshot: &Snapshot, id: BrokerId) -> Result<(), Failure> {
        let program =
            self.workload.inventory.entrypoint.first().filter(|_| snapshot.stored.setup(id) == Setup::Original);
        let Some(program) = program else { return Ok(()) };
        self.in_pod(id, |shell| match shell.text(r#"command -v "$1" || true"#, &[program])?.is_empty() {
            true => {
                Err(Failure::Failed(format!("its image has no program {program}; check entrypoint in the inventory")))
            }
            false => Ok(()),
        })
    }
}
