//! Checks a StatefulSet, the images and the pods before a rolling operation deletes one.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::BrokerId;
use kedge_plan::{
    rolling::{Change, Program},
    steps::{Setup, Target},
    world::Failure,
};
use serde_json::Value;

use super::{
    StatefulSet,
    images::{TrialPod, check_original_images},
    objects::{items, named, pod_facts},
    operation::RollingSet,
    requirements,
    snapshot::Snapshot,
    survey::{PodProcess, kedge_version},
    template::{self, KEDGE_IN_IMAGE, User},
};
use crate::{
    hosts::in_parallel,
    protocol::{Check, Task, TaskOutput, Volume},
};

/// Prints the lines of `meta.properties` that name the node and the cluster, from the log directories in these mounts.
const PRINT_IDENTITY: &str = r#"for mount; do
    grep -hsE '^(node|broker|cluster)\.id=' "$mount"/meta.properties "$mount"/*/meta.properties "$mount"/*/*/meta.properties || true
done"#;
const POD_NAME_VARIABLE: &str = "KEDGE_POD_NAME";
/// Prints nothing if the settings are valid.
const CHECK_ENVIRONMENT: &str =
    r#"report=$("$1" server --from-environment --check-config 2>&1) || echo "${report:-it has exited}" | tail -n 1"#;

type Outputs = BTreeMap<BrokerId, TaskOutput>;

/// Why the output of [`PRINT_IDENTITY`] is not that of this node.
pub(super) fn identity_problem(output: &str, id: BrokerId, cluster_id: &str) -> Option<String> {
    let is_other = |line: &&str| match line.split_once('=') {
        Some(("cluster.id", value)) => value.trim() != cluster_id,
        Some((_, value)) => value.trim() != id.to_string(),
        None => false,
    };
    match output.lines().find(is_other) {
        Some(line) => Some(format!("its log directory has {line}; check its entry in the inventory")),
        None if output.is_empty() => {
            Some("none of its lasting volumes has a log directory, so a new pod would start empty".to_owned())
        }
        None => None,
    }
}

impl StatefulSet {
    pub(super) fn check_rolling(&self, ids: &[BrokerId], check: Check) -> Result<Outputs, Failure> {
        let snapshot = self.snapshot(&self.ids())?;
        let set = snapshot.rolling(&self.workload).expect("it is a rolling operation");
        let mut obstacles = requirements::obstacles_to_restarts(&self.workload, &snapshot);
        if snapshot.stored.nodes.is_empty() && !ids.is_empty() {
            obstacles.extend(set.obstacles().into_iter().map(str::to_owned));
        }
        self.refuse_obstacles("a rolling operation", &obstacles)?;
        self.check_may_delete(&snapshot)?;
        let steady: Vec<BrokerId> = self.ids().into_iter().filter(|id| self.is_steady(&snapshot, *id)).collect();
        let wanted: Vec<BrokerId> = ids.iter().copied().filter(|id| steady.contains(id)).collect();
        let mut outputs = match set.migration().and_then(|migration| migration.original.as_ref()) {
            Some(original) => self.check_migrated(&set, (&steady, &wanted), original.user, check)?,
            None => self.check_unmigrated(&set, &wanted)?,
        };
        outputs.values_mut().for_each(|output| output.service.name.clone_from(&self.name));
        let changes_image = matches!(set.operation.change(), Change::Upgrade | Change::Move { .. });
        if changes_image && snapshot.stored.nodes.is_empty() && !outputs.is_empty() {
            let warning = check_original_images(&self.kubectl, snapshot.template())?;
            outputs.values_mut().for_each(|output| output.warnings.extend(warning.clone()));
        }
        Ok(outputs)
    }

    /// The former values are on the volumes, where a pod that does not start cannot be asked for them. So the keys decide.
    fn check_keys_keep_records(&self) -> Result<(), Failure> {
        let assignment = self.assignments.values().next().filter(|it| !it.accepts_loss);
        let Some(Change::Configure { set, unset, .. }) = assignment.and_then(|it| it.change()) else { return Ok(()) };
        match set.union(unset).find(|key| kedge_admin::retention::decides_retention(key)) {
            Some(key) => Err(Failure::Failed(format!(
                "With the former value of {key}, the brokers may delete records that they keep now. To allow that, pass --accept-loss."
            ))),
            None => Ok(()),
        }
    }

    /// The former settings may delete records. Only pods that run are asked, because `--back` has to work without the others.
    pub(super) fn check_way_back(&self, ids: &[BrokerId], check: Check) -> Result<Outputs, Failure> {
        let snapshot = self.snapshot(ids)?;
        if !ids.iter().all(|id| self.is_steady(&snapshot, *id)) {
            self.check_keys_keep_records()?;
        }
        let has_other_file = |id: &&BrokerId| {
            let change = self.assignments[id].change();
            matches!(change, Some(Change::Configure { .. } | Change::Move { to: Target::Apache4 }))
                && self.is_steady(&snapshot, **id)
        };
        let pods = ids.iter().filter(has_other_file).map(|id| (id, *id));
        let mut outputs = in_parallel(pods, |id| self.perform_in(&snapshot, id, Task::Check(check)))?;
        outputs.values_mut().for_each(|output| output.service.name.clone_from(&self.name));
        Ok(outputs)
    }

    /// The `steady` pods get a copy of Kedge, because steps without a restart have tasks too. The `wanted` ones are checked.
    fn check_migrated(
        &self,
        set: &RollingSet<'_>,
        (steady, wanted): (&[BrokerId], &[BrokerId]),
        user: User,
        check: Check,
    ) -> Result<Outputs, Failure> {
        let (snapshot, change) = (set.snapshot, set.operation.change());
        let inventory = &self.workload.inventory;
        let start_trial = || TrialPod::start(&self.kubectl, &self.workload, snapshot.template(), user);
        let new_image = match change {
            Change::Move { to: Target::Apache4 } => inventory.kafka_4_image.as_ref(),
            Change::Upgrade | Change::Move { .. } => Some(&inventory.kedge_image),
            Change::Restart { .. } | Change::Configure { .. } => None,
        };
        let template = set.wanted_template()?;
        let template = new_image.map_or(Ok(template.clone()), |image| self.workload.with_image(&template, image))?;
        self.check_template_is_accepted(snapshot, &template)?;
        let trial = new_image.map(|_| start_trial()).transpose()?;
        let copied =
            self.install(steady, || trial.as_ref().map_or_else(|| start_trial()?.read_kedge(), TrialPod::read_kedge))?;
        let mut outputs = in_parallel(wanted.iter().map(|id| (id, *id)), |id| {
            if snapshot.stored.setup(id) == Setup::Changed && matches!(change, Change::Configure { .. }) {
                self.check_is_changed(id)?;
            }
            self.perform_in(snapshot, id, Task::Check(check))
        })?;
        self.warn_of_copies(&copied, &mut outputs);
        if let Some(trial) = trial.filter(|_| *change == Change::Move { to: Target::Apache4 }) {
            let home = inventory.kafka_4_home.to_string_lossy();
            trial.check_kafka_4(&home, &mut outputs)?;
        }
        let note = new_image.map(|image| format!("The template gets the image {image}."));
        outputs.values_mut().for_each(|output| output.service.notes.extend(note.clone()));
        Ok(outputs)
    }

    fn check_unmigrated(&self, set: &RollingSet<'_>, ids: &[BrokerId]) -> Result<Outputs, Failure> {
        let snapshot = set.snapshot;
        let Some(first) = ids.first() else { return Ok(Outputs::new()) };
        let is_upgrade = *set.operation.change() == Change::Upgrade;
        let image = match is_upgrade {
            true => &self.workload.inventory.kedge_image,
            false => self.workload.image(snapshot.template()),
        };
        let template = self.workload.with_image(snapshot.template(), image)?;
        let is_kedge = |id: &BrokerId| self.assignments[id].program().is_some_and(Program::is_kedge);
        let of_first = self.workload.with_pod_name(&template, &self.workload.inventory.pods[first])?;
        let trial = if is_upgrade {
            self.check_template_is_accepted(snapshot, &template)?;
            Some(TrialPod::start(&self.kubectl, &self.workload, &of_first, self.user(*first)?)?)
        } else if ids.iter().any(is_kedge) {
            Some(TrialPod::start_own_image(&self.kubectl, &self.workload, &of_first, self.user(*first)?)?)
        } else {
            None
        };
        in_parallel(ids.iter().map(|id| (id, *id)), |id| {
            let mut output = TaskOutput::default();
            self.check_identity(snapshot, id)?;
            let has_other_image = self.workload.image(&snapshot.pods[&id]) != image;
            output.service.notes.extend(has_other_image.then(|| format!("Its next pod has the image {image}.")));
            if let Some(trial) = trial.as_ref().filter(|_| is_kedge(&id)) {
                if has_other_image && !is_upgrade {
                    self.check_version_stays(trial, id)?;
                }
                self.check_environment(trial, (&template, &snapshot.pods[&id]), id, &mut output)?;
            }
            Ok(output)
        })
    }

    /// The inventory may lead to another node's pod.
    fn check_identity(&self, snapshot: &Snapshot, id: BrokerId) -> Result<(), Failure> {
        let mounts = pod_facts(&snapshot.pods[&id], &self.workload.container).mounts;
        let lasting = mounts.iter().filter(|(_, volume)| **volume != Volume::Temporary);
        let lasting: BTreeSet<&str> = lasting.filter_map(|(path, _)| path.to_str()).collect();
        self.in_pod(id, |shell| {
            let output = shell.text(PRINT_IDENTITY, &Vec::from_iter(lasting))?;
            identity_problem(&output, id, &self.assignments[&id].cluster_id)
                .map_or(Ok(()), |it| Err(Failure::Failed(it)))
        })
    }

    fn check_version_stays(&self, trial: &TrialPod<'_>, id: BrokerId) -> Result<(), Failure> {
        let running = self.assignments[&id].program().expect("the procedure has one for each node");
        match kedge_version(&trial.kedge(), &[KEDGE_IN_IMAGE.to_owned()])? {
            Some(next) if next == *running => Ok(()),
            next => self.in_pod(id, |_| {
                Err(Failure::Failed(format!(
                    "it runs {running}, but the image of its template has {}. Restore the former image, and run kedge rolling \
                     upgrade, which can go back",
                    next.map_or_else(|| "no Kedge".to_owned(), |it| it.to_string())
                )))
            }),
        }
    }

    /// The trial pod has the variables that the first of the pods will get, but not the files of its init containers.
    fn check_environment(
        &self,
        trial: &TrialPod<'_>,
        (template, pod): (&Value, &Value),
        id: BrokerId,
        output: &mut TaskOutput,
    ) -> Result<(), Failure> {
        let is_complete = !named(&self.workload.container(template)["env"], POD_NAME_VARIABLE).is_null()
            && items(&template["spec"]["initContainers"]).is_empty()
            && !template::is_changed(pod);
        self.in_pod(id, |shell| {
            let process = PodProcess::find(shell)?.filter(|it| is_complete && it.command_line.reads_only_environment());
            let Some(process) = process else {
                output.warnings.push("Its settings cannot be checked before its restart.".to_owned());
                return Ok(());
            };
            match trial.kedge().text(CHECK_ENVIRONMENT, &[&process.program_words()[0]])?.as_str() {
                "" => Ok(()),
                reason => Err(Failure::Failed(format!("Kedge would not start with its settings: {reason}"))),
            }
        })
    }
}
