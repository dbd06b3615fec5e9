//! Reads Kubernetes objects. They stay JSON, so that a change keeps the fields that this version does not know. Pure.

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash as _, Hasher as _},
    path::PathBuf,
};

use kedge_plan::state::ProcessId;
use serde_json::Value;

use crate::protocol::{PodFacts, Volume};

/// The reasons for which a container waits in a start that is going well.
const NORMAL_WAITS: [&str; 2] = ["ContainerCreating", "PodInitializing"];

/// Kubernetes leaves out empty lists and strings.
pub(super) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// The element with this name, or null.
pub(super) fn named<'a>(list: &'a Value, name: &str) -> &'a Value {
    items(list).iter().find(|item| item["name"] == name).unwrap_or(&Value::Null)
}

/// The state of one container of a pod.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Lifecycle {
    Starting,
    Running(ProcessId),
    /// With Kubernetes' reason.
    Failed(String),
    Terminating,
}

pub(super) fn lifecycle(pod: &Value, container: &str) -> Lifecycle {
    let status = named(&pod["status"]["containerStatuses"], container);
    let state = &status["state"];
    if !pod["metadata"]["deletionTimestamp"].is_null() {
        return Lifecycle::Terminating;
    }
    if state["running"].is_object() {
        // Kubernetes does not report the process, but each start of a container has a new ID.
        let mut hasher = DefaultHasher::new();
        text(&status["containerID"]).hash(&mut hasher);
        return Lifecycle::Running(ProcessId { pid: 1, start_ticks: hasher.finish() });
    }
    match state.get("terminated").or(state.get("waiting")) {
        Some(cause) if !NORMAL_WAITS.contains(&text(&cause["reason"])) => {
            Lifecycle::Failed(format!("{} {}", text(&cause["reason"]), text(&cause["message"])))
        }
        _ => Lifecycle::Starting,
    }
}

pub(super) fn reason_not_ready(pod: &Value) -> Option<&str> {
    match items(&pod["status"]["conditions"]).iter().find(|condition| condition["type"] == "Ready") {
        Some(ready) => (ready["status"] != "True").then(|| text(&ready["message"])),
        None => Some("it has not started"),
    }
}

/// Whether Kubernetes gives every pod the content of this volume.
pub(super) fn is_provided(volume: &Value) -> bool {
    let sources = ["secret", "configMap", "projected", "downwardAPI", "csi", "hostPath"];
    sources.iter().any(|source| volume.get(source).is_some())
}

fn volume_kind(pod: &Value, name: &str) -> Volume {
    let volume = named(&pod["spec"]["volumes"], name);
    match volume["persistentVolumeClaim"]["claimName"].as_str() {
        Some(claim) if claim == format!("{name}-{}", text(&pod["metadata"]["name"])) => Volume::Persistent,
        // All pods share this claim.
        Some(_) => Volume::Provided,
        None if is_provided(volume) => Volume::Provided,
        None => Volume::Temporary,
    }
}

/// This includes those that an admission webhook has added.
pub(super) fn has_sidecars(pod: &Value) -> bool {
    let spec = &pod["spec"];
    items(&spec["containers"]).len() > 1
        || items(&spec["initContainers"]).iter().any(|it| it["restartPolicy"] == "Always")
}

pub(super) fn pod_facts(pod: &Value, container: &str) -> PodFacts {
    let spec = &pod["spec"];
    let mount = |it: &Value| (text(&it["mountPath"]).into(), volume_kind(pod, text(&it["name"])));
    let mounts: BTreeMap<PathBuf, Volume> =
        items(&named(&spec["containers"], container)["volumeMounts"]).iter().map(mount).collect();
    let addresses = [&pod["status"]["podIP"], &pod["status"]["hostIP"], &spec["nodeName"]];
    PodFacts {
        mounts,
        changing_addresses: addresses.into_iter().filter_map(Value::as_str).map(str::to_owned).collect(),
    }
}

/// Whether the StatefulSet controller has seen the present template, so that it creates new pods from that.
pub(super) fn is_observed(set: &Value) -> bool {
    set["status"]["observedGeneration"] == set["metadata"]["generation"]
}

/// Whether a rolling update would leave this pod alone.
pub(super) fn is_up_to_date(set: &Value, pod: &Value) -> bool {
    is_observed(set) && pod["metadata"]["labels"]["controller-revision-hash"] == set["status"]["updateRevision"]
}
