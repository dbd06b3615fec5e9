//! What a rolling operation makes of a StatefulSet's template, and which setup each pod has. Pure.
//!
//! A template has one image, and a pod that does not start cannot be entered. That is solved in one of two ways.
//!
//! After `kedge migrate run`, the template has a launcher, and each volume has the start scripts and a copy of Kedge. Both
//! setups are staged there while the pod runs ([`crate::host::rolling::pod`]). The launcher names the *switch* that a pod
//! has to run before it starts, so going back needs only a change of the template. A pod whose version is not that of the
//! image runs its copy. When the operation is *settled*, every volume has been switched, and the launcher is again that of
//! the migration.
//!
//! Any other StatefulSet keeps its command, so that it stays what its manifests describe. Only its image changes. While
//! the first pod of an upgrade waits for the approval, the template has the former image, so that no other pod gets the
//! new one by an eviction.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::BrokerId;
use kedge_plan::{
    procedure::Procedure,
    rolling::Change,
    state::Intent,
    steps::{Setup, StepName, Target},
    world::Failure,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{
    objects::{is_up_to_date, text},
    snapshot::Snapshot,
    stored::Stored,
    template::{self, Programs, Setups, Workload},
};
use crate::protocol::switch_name;

const DIRECTORY_KEYS: [&str; 3] = ["log.dir", "log.dirs", "metadata.log.dir"];

/// What the ConfigMap has about a rolling operation, besides the intents and the journal.
#[derive(Serialize, Deserialize)]
pub(super) struct Operation {
    pub procedure: Procedure,
    /// That of the template before the first restart.
    former_image: Option<String>,
    /// That of the latest restart in this StatefulSet.
    last_intent: Option<Intent>,
    /// The nodes that this or an earlier move has given a script which the migration does not know.
    moved: BTreeSet<BrokerId>,
}

impl Operation {
    pub(super) fn new(procedure: Procedure, previous: Option<Operation>) -> Operation {
        let moved = previous.map(|it| it.moved).unwrap_or_default();
        Operation { procedure, former_image: None, last_intent: None, moved }
    }

    pub(super) fn number(&self) -> u32 {
        self.procedure.rolling.as_ref().map_or(0, |rolling| rolling.number)
    }

    pub(super) fn change(&self) -> &Change {
        &self.procedure.rolling.as_ref().expect("it is a rolling operation").change
    }

    /// `image` is that of the template.
    pub(super) fn begin_restart(&mut self, id: BrokerId, intent: Intent, image: &str) {
        self.former_image.get_or_insert_with(|| image.to_owned());
        self.last_intent = Some(intent);
        self.moved.extend(self.procedure.is_move().then_some(id));
    }

    fn restarts(&self, id: BrokerId) -> bool {
        self.procedure.steps.iter().any(|step| step.restart.is_some() && step.nodes.contains(&id))
    }

    fn runs_kedge(&self, id: BrokerId, setup: Setup) -> bool {
        match (self.change(), setup) {
            (Change::Move { to }, Setup::Changed) => *to == Target::Kedge,
            _ => self.procedure.rolling.iter().filter_map(|it| it.programs.get(&id)).all(|it| it.is_kedge()),
        }
    }

    /// Whether all nodes of this StatefulSet have completed the operation, or none has. `stored` has its intents.
    fn is_settled(&self, workload: &Workload, stored: &Stored) -> bool {
        let ids = workload.inventory.pods.keys().filter(|id| self.restarts(**id));
        !stored.is_any_restarting() && ids.map(|id| stored.setup(*id)).collect::<BTreeSet<_>>().len() <= 1
    }
}

/// Why `kedge migrate run` must leave the StatefulSet alone, because it would revert a rolling operation.
pub(super) fn obstacle_to_migration(workload: &Workload, snapshot: &Snapshot) -> Option<String> {
    let stored = snapshot.other.as_ref()?;
    let operation = stored.rolling.as_ref()?;
    let may_stay_unfinished = matches!(operation.change(), Change::Restart { .. }) && !stored.is_any_restarting();
    let image = workload.image(snapshot.template());
    if !operation.is_settled(workload, stored) && !may_stay_unfinished {
        Some(format!("{} is unfinished. Finish it or take it back first.", operation.procedure.purpose()))
    } else if !operation.moved.is_empty() {
        Some("kedge rolling move has given the pods other start scripts, so this plan has ended.".to_owned())
    } else if workload.has_kedge_image(snapshot.template()) && image != workload.inventory.kedge_image {
        Some(format!(
            "kedge rolling has left the pods on the image {image}, and this plan would replace it. Run kedge rolling upgrade \
             first, or set kedge.image in the inventory to that image."
        ))
    } else {
        None
    }
}

/// A StatefulSet in a rolling operation.
pub(super) struct RollingSet<'a> {
    pub workload: &'a Workload,
    pub snapshot: &'a Snapshot,
    pub operation: &'a Operation,
}

impl RollingSet<'_> {
    /// The state of the migration, if that has given the template a launcher.
    pub(super) fn migration(&self) -> Option<&Stored> {
        self.snapshot.other.as_ref().filter(|migration| !migration.nodes.is_empty())
    }

    fn ids(&self) -> impl Iterator<Item = BrokerId> {
        self.workload.inventory.pods.keys().copied()
    }

    fn setup(&self, id: BrokerId) -> Setup {
        self.snapshot.stored.setup(id)
    }

    pub(super) fn is_settled(&self) -> bool {
        self.operation.is_settled(self.workload, &self.snapshot.stored)
    }

    fn is_upgrade(&self) -> bool {
        *self.operation.change() == Change::Upgrade
    }

    fn is_restart(&self) -> bool {
        matches!(self.operation.change(), Change::Restart { .. })
    }

    /// Whether Kubernetes has to leave the restarts to the run.
    pub(super) fn needs_manual_updates(&self) -> bool {
        self.migration().is_some() || (self.is_upgrade() && !self.is_settled())
    }

    fn former_image(&self) -> &str {
        self.operation.former_image.as_deref().unwrap_or_else(|| self.workload.image(self.snapshot.template()))
    }

    /// The setup whose script the launcher starts. None without a launcher.
    pub(super) fn script_of(&self, id: BrokerId) -> Option<Setup> {
        self.migration().map(|it| if self.operation.moved.contains(&id) { Setup::Changed } else { it.setup(id) })
    }

    pub(super) fn wanted_template(&self) -> Result<Value, Failure> {
        let template = self.snapshot.template();
        let Some(original) = self.migration().and_then(|migration| migration.original.as_ref()) else {
            let Some(last) = self.operation.last_intent.filter(|_| self.is_upgrade()) else {
                return Ok(template.clone());
            };
            let is_paused =
                last.step == StepName::FirstNode && !self.snapshot.stored.is_any_restarting() && !self.is_settled();
            let is_new = last.setup == Setup::Changed && !is_paused;
            let image = if is_new { &self.workload.inventory.kedge_image } else { self.former_image() };
            return self.workload.with_image(template, image);
        };
        let pods = self.workload.inventory.pods.iter();
        let setups: Setups = pods.filter_map(|(id, pod)| Some((pod.clone(), self.script_of(*id)?))).collect();
        self.workload.with_programs(template, &setups, original.user, Some(self.programs()))
    }

    /// Kedge runs in any image. In an upgrade, the image is that of the pod which has restarted last.
    fn programs(&self) -> Programs {
        let (operation, inventory) = (self.operation, &self.workload.inventory);
        let had_kedge = self.ids().all(|id| operation.runs_kedge(id, Setup::Original));
        let has_kedge = self.ids().all(|id| operation.runs_kedge(id, self.setup(id)));
        let last_setup = operation.last_intent.map_or(Setup::Original, |intent| intent.setup);
        let image = match (had_kedge, has_kedge) {
            (true, true) if self.is_upgrade() && last_setup == Setup::Changed => &inventory.kedge_image,
            (false, true) => &inventory.kedge_image,
            (true, false) => inventory.kafka_4_image.as_deref().unwrap_or_default(),
            _ => self.former_image(),
        };
        let is_switching = !self.is_restart() && !self.is_settled();
        let pods = || inventory.pods.iter().filter(|_| is_switching);
        let switches: BTreeMap<String, String> = pods()
            .filter(|(id, _)| self.snapshot.stored.nodes.contains_key(id))
            .map(|(id, pod)| (pod.clone(), switch_name(&operation.procedure.id, self.setup(*id))))
            .collect();
        // A node that is not upgraded has the new version already.
        let version = |id: BrokerId| if operation.restarts(id) { self.setup(id) } else { Setup::Changed };
        let with_copy = pods().filter(|(id, _)| self.is_upgrade() && version(**id) != last_setup);
        Programs {
            image: image.to_owned(),
            has_kedge,
            switches,
            with_copy: with_copy.map(|(_, it)| it.clone()).collect(),
        }
    }

    /// What a pod runs.
    pub(super) fn setup_of(&self, id: BrokerId, pod: &Value) -> Result<Setup, Failure> {
        if self.migration().is_none() && self.is_upgrade() {
            let is_former = self.operation.former_image.as_deref().is_none_or(|it| it == self.workload.image(pod));
            return Ok(if is_former { Setup::Original } else { Setup::Changed });
        }
        let Some(node) = self.snapshot.stored.nodes.get(&id) else { return Ok(Setup::Original) };
        if node.stopping.as_deref() == Some(text(&pod["metadata"]["uid"])) && self.is_restart() {
            return Ok(Setup::Original);
        }
        if self.migration().is_some() && self.workload.setup_of(pod)? == Setup::Original {
            // A deployment tool has restored the command.
            return Ok(Setup::Other);
        }
        let switch = template::switch_of(pod)?;
        let is_named = |setup: &Setup| switch == Some(switch_name(&self.operation.procedure.id, *setup));
        let without_switch = if node.is_restarting && !self.is_restart() { Setup::Other } else { node.intent.setup };
        Ok([Setup::Original, Setup::Changed].into_iter().find(is_named).unwrap_or(without_switch))
    }

    /// Without a launcher, an evicted pod may have got the new image before its turn. `--back` has to restart it too.
    pub(super) fn implied_intent(&self, id: BrokerId) -> Result<Option<Intent>, Failure> {
        let setup = self.snapshot.pods.get(&id).map(|pod| self.setup_of(id, pod)).transpose()?;
        Ok(setup.filter(|it| *it == Setup::Changed).map(|setup| Intent { step: StepName::OtherNodes, setup }))
    }

    /// Why the migration's state allows no rolling operation.
    pub(super) fn obstacle_in_migration(&self) -> Option<&'static str> {
        let migration = self.migration()?;
        if migration.is_any_restarting() {
            Some("kedge migrate run has not finished its restart. Repeat that command first.")
        } else if self.ids().any(|id| migration.setup(id) < Setup::Migration) {
            Some(
                "kedge migrate run has not given all pods their new program. Continue it, or take it back with --back.",
            )
        } else {
            None
        }
    }

    /// What keeps an operation from beginning. Each one says what to do.
    pub(super) fn obstacles(&self) -> Vec<&'static str> {
        let Snapshot { set, pods, .. } = self.snapshot;
        let template = self.snapshot.template();
        let has_image = |pod: &Value| self.workload.image(pod) == self.workload.image(template);
        let is_current = |pod: &Value| is_up_to_date(set, pod);
        let is_migrated = self.migration().is_some();
        let conditions = [
            (
                is_migrated && !template::is_changed(template),
                "Its template is no longer the one that kedge migrate run has recorded in its ConfigMap. If your manifests \
                 describe the cluster now, delete that ConfigMap.",
            ),
            (
                is_migrated && !pods.values().any(|pod| has_image(pod) || is_current(pod)),
                "Its template has an image that no pod runs. Restore the former one, and use kedge rolling upgrade.",
            ),
            (
                !is_migrated && !self.snapshot.is_manual() && !pods.values().all(is_current),
                "Kubernetes is updating its pods. Wait for that, or set its update strategy to OnDelete.",
            ),
            (
                !is_migrated && self.is_upgrade() && !pods.values().all(has_image),
                "Its template has another image than some pods. Restore theirs, because the upgrade sets kedge.image itself.",
            ),
            (
                !is_migrated
                    && self.is_upgrade()
                    && self.workload.image(template) == self.workload.inventory.kedge_image,
                "It has the name in kedge.image already, but runs another version. Use a tag or a digest for each version.",
            ),
        ];
        conditions.into_iter().filter_map(|(applies, advice)| applies.then_some(advice)).collect()
    }

    /// Why this kind of operation is impossible here, or what the inventory lacks for it.
    pub(super) fn refusal(&self) -> Option<&'static str> {
        let inventory = &self.workload.inventory;
        Some(match self.operation.change() {
            Change::Configure { .. } if self.migration().is_none() => {
                "Its settings come from your manifests, and not from kedge migrate run. Change them there, with the update \
                 strategy OnDelete, and run kedge rolling restart."
            }
            // Going back could drop a directory that has got replicas, and a pod cannot be checked while it is stopped.
            Change::Configure { set, unset, .. }
                if set.union(unset).any(|key| DIRECTORY_KEYS.contains(&key.as_str())) =>
            {
                "The log directories of a pod depend on its volume claims. Let your manifests describe the cluster first, and \
                 change both there. See docs/run-kubernetes.md."
            }
            Change::Move { .. } if self.migration().is_none() => {
                "Its command and its settings come from your manifests, and not from kedge migrate run. Follow docs/apache-4.md."
            }
            Change::Move { to: Target::Apache4 } if inventory.kafka_4_image.is_none() => {
                "Set kafka4.image in the inventory to an image of Apache Kafka 4."
            }
            Change::Restart { .. } if self.migration().is_none() => return None,
            _ if inventory.kedge_image.is_empty() => {
                "Set kedge.image in the inventory to the image of this version of Kedge."
            }
            _ => return None,
        })
    }
}
