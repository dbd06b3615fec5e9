//! Restarts a pod. The intent is stored first, then the template is changed, and only then is the pod deleted.

use std::time::{Duration, Instant};

use kedge_metadata_state::BrokerId;
use kedge_plan::{rolling::Change, state::Intent, steps::Setup, world::Failure};
use serde_json::{Value, json};

use super::{
    StatefulSet,
    kubectl::Mode,
    objects::{Lifecycle, is_observed, is_up_to_date, lifecycle, text},
    snapshot::Snapshot,
    stored::{Original, StoredNode},
    survey::PodProcess,
    template::User,
};
use crate::protocol::Request;

/// Kubernetes always kills a pod in the end.
const DEFAULT_STOP_TIMEOUT_SECONDS: u32 = 24 * 60 * 60;
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const UPDATE_STRATEGY: &str = "/spec/updateStrategy";

impl StatefulSet {
    pub(super) fn stop(&mut self, snapshot: &mut Snapshot, id: BrokerId, intent: Intent) -> Result<(), Failure> {
        let Some(pod) = snapshot.pods.get(&id).cloned() else { return self.begin(snapshot, id, intent, None) };
        let uid = text(&pod["metadata"]["uid"]);
        let setup = snapshot.setup_of(&self.workload, id, &pod)?;
        let stopping = snapshot.stored.nodes.get(&id).and_then(|node| node.stopping.as_deref());
        if setup == intent.setup && stopping.is_some_and(|stopping| stopping != uid) {
            // This is already the successor of the pod that an interrupted run has deleted.
            return self.begin(snapshot, id, intent, None);
        }
        self.begin(snapshot, id, intent, Some(uid.to_owned()))?;
        let has_own_command = snapshot.rolling(&self.workload).is_some_and(|set| set.migration().is_none());
        let process = has_own_command.then(|| self.in_pod(id, PodProcess::find).ok()).flatten().flatten();
        self.delete(&pod)?;
        // These fail if the container has exited, which is their aim.
        if let Some(process) = process {
            let _ = self.in_pod(id, |shell| process.forward_signal(shell));
        } else if setup == Setup::Original && !self.is_rolling() {
            let _ = self.call::<()>(id, &Request::ForwardSignal);
        }
        Ok(())
    }

    pub(super) fn start(&mut self, snapshot: &mut Snapshot, id: BrokerId, intent: Intent) -> Result<(), Failure> {
        let Some(pod) = snapshot.pods.get(&id).cloned() else { return self.begin(snapshot, id, intent, None) };
        let setup = snapshot.setup_of(&self.workload, id, &pod)?;
        let state = lifecycle(&pod, &self.workload.container);
        if matches!(state, Lifecycle::Running(_)) && setup != intent.setup && setup != Setup::Stopped {
            return Err(Failure::Failed(format!("Kubernetes has just started the container of broker {id} again.")));
        }
        let is_from_earlier_run = !self.awaited.contains(&id);
        self.begin(snapshot, id, intent, None)?;
        // The operator may have corrected the image or a file since then.
        let needs_new_attempt = match state {
            Lifecycle::Failed(_) => true,
            Lifecycle::Starting => !is_up_to_date(&snapshot.set, &pod),
            Lifecycle::Running(_) | Lifecycle::Terminating => false,
        };
        if setup != intent.setup || (is_from_earlier_run && needs_new_attempt) { self.delete(&pod) } else { Ok(()) }
    }

    pub(super) fn complete(&mut self, snapshot: &mut Snapshot, id: BrokerId) -> Result<(), Failure> {
        // The other brokers need their template again after one has gone back.
        let had_original_template = snapshot.stored.needs_original_template();
        snapshot.stored.nodes.entry(id).and_modify(|node| node.is_restarting = false);
        if self.is_rolling() || had_original_template != snapshot.stored.needs_original_template() {
            self.configure(snapshot)?;
        }
        if snapshot.stored.original.is_some()
            && snapshot.rolling(&self.workload).is_some_and(|it| !it.needs_manual_updates())
        {
            // Before the write, because no later command would continue an operation that is complete.
            snapshot.pods = self.snapshot(&self.ids())?.pods;
            self.try_to_restore_strategy(snapshot)?;
        }
        self.awaited.remove(&id);
        self.store.write(&snapshot.stored)
    }

    fn begin(
        &mut self,
        snapshot: &mut Snapshot,
        id: BrokerId,
        intent: Intent,
        stopping: Option<String>,
    ) -> Result<(), Failure> {
        let image = self.workload.image(snapshot.template()).to_owned();
        snapshot.stored.rolling.iter_mut().for_each(|operation| operation.begin_restart(id, intent, &image));
        snapshot.stored.forgets_rolling = !self.is_rolling() && snapshot.other.is_some();
        snapshot.stored.nodes.insert(id, StoredNode { intent, is_restarting: true, stopping });
        if snapshot.stored.original.is_none() && (!self.is_rolling() || snapshot.has_wrong_strategy(&self.workload)) {
            let update_strategy = snapshot.set["spec"]["updateStrategy"].clone();
            // A rolling operation needs no user, and may have to replace a pod that does not run.
            let user = if self.is_rolling() { User::default() } else { self.user(id)? };
            snapshot.stored.original = Some(Original { user, update_strategy });
        }
        self.store.write(&snapshot.stored)?;
        self.awaited.insert(id);
        self.configure(snapshot)
    }

    /// Returns when new pods get the wanted template.
    fn configure(&self, snapshot: &mut Snapshot) -> Result<(), Failure> {
        if !snapshot.is_configured(&self.workload)? {
            snapshot.set =
                self.set_template(&snapshot.set, &snapshot.wanted_template(&self.workload)?, Mode::Execute)?;
        }
        let began = Instant::now();
        while !is_observed(&snapshot.set) {
            if began.elapsed() > CONTROLLER_TIMEOUT {
                return Err(Failure::Failed(format!(
                    "Kubernetes' controller has not noticed the change of {}.",
                    self.name
                )));
            }
            std::thread::sleep(POLL_INTERVAL);
            snapshot.set = self.snapshot(&[])?.set;
        }
        match snapshot.is_configured(&self.workload)? {
            true => Ok(()),
            false => Err(Failure::Failed(format!(
                "Something has reverted the change of {}. Pause the tool that deploys it.",
                self.name
            ))),
        }
    }

    /// With `OnDelete`, Kubernetes leaves the restarts to the run.
    pub(super) fn set_template(&self, set: &Value, template: &Value, mode: Mode) -> Result<Value, Failure> {
        self.patch(set, &[(UPDATE_STRATEGY, &json!({"type": "OnDelete"})), ("/spec/template", template)], mode)
    }

    fn patch(&self, set: &Value, changes: &[(&str, &Value)], mode: Mode) -> Result<Value, Failure> {
        self.kubectl.patch(&self.name, &[("/metadata/generation", &set["metadata"]["generation"])], changes, mode)
    }

    fn delete(&self, pod: &Value) -> Result<(), Failure> {
        let seconds = self.workload.inventory.stop_timeout_seconds.unwrap_or(DEFAULT_STOP_TIMEOUT_SECONDS);
        match lifecycle(pod, &self.workload.container) {
            Lifecycle::Terminating => Ok(()),
            Lifecycle::Running(_) => self.kubectl.delete(pod, json!({"gracePeriodSeconds": seconds})),
            // There is no broker to wait for, and an init container may ignore the signal.
            Lifecycle::Starting | Lifecycle::Failed(_) => self.kubectl.delete(pod, json!({})),
        }
    }

    /// A pod that has failed with a reverted or a wrong template never gets another one by itself, and the cluster may not answer
    /// without it.
    pub(super) fn repair_template(&self) -> Result<Option<String>, Failure> {
        let mut snapshot = self.snapshot(&self.ids())?;
        let wanted = snapshot.wanted_template(&self.workload)?;
        let is_stuck = |(id, pod): &(&BrokerId, &Value)| {
            matches!(lifecycle(pod, &self.workload.container), Lifecycle::Failed(_))
                && snapshot.stored.nodes.get(id).is_none_or(|node| !node.is_restarting)
                && !(is_up_to_date(&snapshot.set, pod) && self.workload.starts_the_same(snapshot.template(), &wanted))
        };
        let stuck: Vec<Value> = snapshot.pods.iter().filter(is_stuck).map(|(_, pod)| pod.clone()).collect();
        if snapshot.stored.nodes.is_empty() || (stuck.is_empty() && !snapshot.has_wrong_strategy(&self.workload)) {
            return Ok(None);
        }
        self.configure(&mut snapshot)?;
        let mut message = format!("{} has the template and the update strategy of this run again.", self.name);
        for pod in &stuck {
            self.delete(pod)?;
            message += &format!(" The failed pod {} was replaced.", text(&pod["metadata"]["name"]));
        }
        Ok(Some(message + " Pause the tool that deploys it, wait until the pods are ready, and repeat the command."))
    }

    pub(super) fn restore_update_strategy(&self) -> Result<Option<String>, Failure> {
        let mut snapshot = self.snapshot(&self.ids())?;
        self.configure(&mut snapshot)?;
        snapshot.stored.nodes.clear();
        self.try_to_restore_strategy(&mut snapshot)?;
        self.store.write(&snapshot.stored)?;
        Ok(self.advice_on_strategy(&snapshot, "Delete each one when it is safe to restart, and repeat this command."))
    }

    /// A rolling update would restart pods with another template without any check, so the strategy stays while there is one.
    fn try_to_restore_strategy(&self, snapshot: &mut Snapshot) -> Result<(), Failure> {
        let is_current = snapshot.pods.values().all(|pod| is_up_to_date(&snapshot.set, pod));
        if let Some(original) = snapshot.stored.original.take_if(|_| is_current) {
            self.patch(&snapshot.set, &[(UPDATE_STRATEGY, &original.update_strategy)], Mode::Execute)?;
        }
        Ok(())
    }

    fn advice_on_strategy(&self, snapshot: &Snapshot, remedy: &str) -> Option<String> {
        let outdated = snapshot.pods.values().filter(|pod| !is_up_to_date(&snapshot.set, pod));
        let outdated: Vec<&str> = outdated.map(|pod| text(&pod["metadata"]["name"])).collect();
        snapshot.stored.original.is_some().then(|| {
            let (name, pods) = (&self.name, outdated.join(", "));
            format!(
                "{name} keeps the update strategy OnDelete, because these pods have another template: {pods}. {remedy}"
            )
        })
    }

    /// What the operator has to do at the end of a rolling operation.
    pub(super) fn advice_after_operation(&self) -> Result<Option<String>, Failure> {
        let snapshot = self.snapshot(&self.ids())?;
        let Some(set) = snapshot.rolling(&self.workload).filter(|set| set.migration().is_none()) else {
            return Ok(None);
        };
        let is_upgraded = *set.operation.change() == Change::Upgrade && !snapshot.stored.nodes.is_empty();
        let image = self.workload.image(snapshot.template());
        let manifests = is_upgraded.then(|| format!("Give {} the image {image} in your manifests too.", self.name));
        let strategy = self.advice_on_strategy(&snapshot, "Run kedge rolling restart for them.");
        Ok(manifests.into_iter().chain(strategy).reduce(|first, second| format!("{first}\n{second}")))
    }
}
