//! Reads Kubernetes objects. They stay JSON, so that a change keeps the fields that this version does not know. Pure.

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash as _, Hasher as _},
    path::PathBuf,
};

use serde_json::Value;

use crate::{
    protocol::{PodFacts, Volume},
    state::ProcessId,
};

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

pub(super) fn volume_kind(volume: &Value) -> Volume {
    let is_one_of = |sources: &[&str]| sources.iter().any(|source| volume.get(source).is_some());
    if is_one_of(&["persistentVolumeClaim"]) {
        Volume::Persistent
    } else if is_one_of(&["secret", "configMap", "projected", "downwardAPI", "csi", "hostPath"]) {
        Volume::Provided
    } else {
        Volume::Temporary
    }
}

pub(super) fn pod_facts(pod: &Value, container: &str) -> PodFacts {
    let spec = &pod["spec"];
    let mount = |it: &Value| (text(&it["mountPath"]).into(), volume_kind(named(&spec["volumes"], text(&it["name"]))));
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
