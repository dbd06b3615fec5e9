//! Tries the new images in a temporary pod, which has the brokers' user, variables and scheduling, but none of their data.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use kedge_metadata_state::BrokerId;
use kedge_plan::world::Failure;
use serde_json::{Value, json};

use super::{
    installation::Installation,
    kubectl::{Kubectl, Shell},
    objects::{Lifecycle, is_provided, items, lifecycle, named, text},
    template::{KEDGE_IN_IMAGE, User, WAIT_FOR_SIGNAL, Workload},
};
use crate::{
    kafka_4_image,
    protocol::{JavaNeeds, TaskOutput, VERSION},
};

const KEDGE: &str = "kedge";
const KAFKA_4: &str = "kafka4";
const START_TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Ends the pod of a run that was killed.
const LIFETIME_SECONDS: u64 = 900;
const PULL_ERRORS: [&str; 3] = ["ErrImagePull", "ImagePullBackOff", "RegistryUnavailable"];
const POD_FIELDS: [&str; 7] = [
    "automountServiceAccountToken",
    "enableServiceLinks",
    "imagePullSecrets",
    "nodeSelector",
    "securityContext",
    "serviceAccountName",
    "tolerations",
];
const CONTAINER_FIELDS: [&str; 5] = ["env", "envFrom", "imagePullPolicy", "securityContext", "volumeMounts"];

pub(super) struct TrialPod<'a> {
    kubectl: &'a Kubectl,
    pod: Value,
}

fn pick(object: &Value, keys: &[&str]) -> Value {
    keys.iter().filter_map(|key| Some((*key, object.get(key)?.clone()))).collect()
}

/// It has none of the brokers' labels, so no Service selects it. The mounts stay, because they may hide files of an image.
fn manifest(workload: &Workload, template: &Value, user: User, kedge: &str, kafka_4: Option<&str>) -> Value {
    let mut common = pick(workload.container(template), &CONTAINER_FIELDS);
    user.apply_to(&mut common);
    common["command"] = json!(["/bin/sh", "-c", WAIT_FOR_SIGNAL]);
    common["resources"] =
        json!({"requests": {"cpu": "50m", "memory": "128Mi"}, "limits": {"cpu": "1", "memory": "512Mi"}});
    // Without the init containers, such a file would be missing, and Kubernetes would mount a directory over it.
    let is_generated = |it: &Value| {
        it.get("subPath").is_some() && !is_provided(named(&template["spec"]["volumes"], text(&it["name"])))
    };
    common["volumeMounts"] = items(&common["volumeMounts"]).iter().filter(|it| !is_generated(it)).cloned().collect();
    let mut volumes: Vec<Value> = Vec::new();
    for name in items(&common["volumeMounts"]).iter().map(|mount| text(&mount["name"])) {
        let own = named(&template["spec"]["volumes"], name);
        let volume = if is_provided(own) { own.clone() } else { json!({"name": name, "emptyDir": {}}) };
        if !volumes.contains(&volume) {
            volumes.push(volume);
        }
    }
    let container = |(name, image): (&str, Option<&str>)| {
        let mut container = common.clone();
        container["name"] = name.into();
        container["image"] = image?.into();
        Some(container)
    };
    let images = [(KEDGE, Some(kedge)), (KAFKA_4, kafka_4)];
    let mut spec = pick(&template["spec"], &POD_FIELDS);
    spec["affinity"] = pick(&template["spec"]["affinity"], &["nodeAffinity"]);
    spec["containers"] = images.into_iter().filter_map(container).collect();
    spec["volumes"] = volumes.into();
    spec["restartPolicy"] = "Never".into();
    spec["activeDeadlineSeconds"] = LIFETIME_SECONDS.into();
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"generateName": "kedge-run-check-"}, "spec": spec})
}

/// A pod that only pulls the images of a template. Some have no shell, so whether a container then starts does not matter.
fn pull_manifest(template: &Value) -> Value {
    let containers = ["initContainers", "containers"].iter().flat_map(|key| items(&template["spec"][key]));
    let pull = |container: &Value| {
        let mut copy = pick(container, &["name", "image", "securityContext"]);
        copy["imagePullPolicy"] = "Always".into();
        copy["command"] = json!(["/bin/sh", "-c", ":"]);
        copy["resources"] = json!({"limits": {"cpu": "50m", "memory": "32Mi"}});
        copy
    };
    let mut spec = pick(&template["spec"], &POD_FIELDS);
    spec["affinity"] = pick(&template["spec"]["affinity"], &["nodeAffinity"]);
    spec["containers"] = containers.map(pull).collect();
    spec["restartPolicy"] = "Never".into();
    spec["activeDeadlineSeconds"] = LIFETIME_SECONDS.into();
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"generateName": "kedge-run-pull-"}, "spec": spec})
}

/// The images that the pod has failed to pull. None while it is still trying one.
fn failed_pulls(pod: &Value) -> Option<BTreeSet<&str>> {
    let mut failed = BTreeSet::new();
    for container in items(&pod["spec"]["containers"]) {
        match lifecycle(pod, text(&container["name"])) {
            Lifecycle::Starting => return None,
            Lifecycle::Failed(reason) if PULL_ERRORS.iter().any(|error| reason.starts_with(error)) => {
                failed.insert(text(&container["image"]));
            }
            _ => {}
        }
    }
    Some(failed)
}

/// A cluster may run on images that only its nodes' caches still have. Returns a warning if it does, or if that is unknown.
pub(super) fn check_original_images(kubectl: &Kubectl, original: &Value) -> Result<Option<String>, Failure> {
    let trial = match kubectl.create(&pull_manifest(original)) {
        Ok(pod) => TrialPod { kubectl, pod },
        Err(failure) => {
            return Ok(Some(format!("Whether the original images can still be pulled is unknown: {failure}")));
        }
    };
    let name = format!("pod/{}", text(&trial.pod["metadata"]["name"]));
    let began = Instant::now();
    while began.elapsed() < START_TIMEOUT {
        if let Some(failed) = kubectl.get(&name)?.as_ref().and_then(failed_pulls) {
            let images = failed.into_iter().collect::<Vec<_>>().join(", ");
            return Ok((!images.is_empty()).then(|| {
                format!(
                    "These images can no longer be pulled: {images}. A pod that moves to another Kubernetes node will not start, and \
                     --back fails once the kubelet has removed the image. Copy them to your own registry first."
                )
            }));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(Some(format!("The original images have not been pulled within {} s.", START_TIMEOUT.as_secs())))
}

/// The distinct needs of the brokers. It is never empty, so that the image's version is checked even if no broker could be asked.
fn java_needs(outputs: &BTreeMap<BrokerId, TaskOutput>) -> BTreeSet<JavaNeeds> {
    if outputs.is_empty() {
        return [JavaNeeds::default()].into();
    }
    outputs.values().map(|output| output.java.clone()).collect()
}

impl<'a> TrialPod<'a> {
    /// Succeeds if the images start, and Kedge's has the right version.
    pub(super) fn start(
        kubectl: &'a Kubectl,
        workload: &Workload,
        template: &Value,
        user: User,
    ) -> Result<Self, Failure> {
        let inventory = &workload.inventory;
        let pod = manifest(workload, template, user, &inventory.kedge_image, inventory.kafka_4_image.as_deref());
        let trial = TrialPod { kubectl, pod: kubectl.create(&pod)? };
        trial.wait_for(KEDGE, "the kedge.image of the inventory")?;
        let version = trial.kedge().text(r#""$1" --version 2>&1 || true"#, &[KEDGE_IN_IMAGE])?;
        if !version.split_whitespace().any(|word| word == VERSION) {
            return Err(Failure::Failed(format!(
                "kedge.image must have Kedge {VERSION}, but its version is: {version}"
            )));
        }
        if workload.inventory.kafka_4_image.is_some() {
            trial.wait_for(KAFKA_4, "the kafka4.image of the inventory")?;
        }
        Ok(trial)
    }

    /// Succeeds if the template's image starts.
    pub(super) fn start_own_image(
        kubectl: &'a Kubectl,
        workload: &Workload,
        template: &Value,
        user: User,
    ) -> Result<Self, Failure> {
        let pod = kubectl.create(&manifest(workload, template, user, workload.image(template), None))?;
        let trial = TrialPod { kubectl, pod };
        trial.wait_for(KEDGE, "the image and the variables of the StatefulSet").map(|()| trial)
    }

    pub(super) fn read_kedge(&self) -> Result<Installation, Failure> {
        Installation::read(&self.kedge())
    }

    /// Checks the image for what each broker needs, and adds its release to their outputs.
    pub(super) fn check_kafka_4(
        &self,
        home: &str,
        outputs: &mut BTreeMap<BrokerId, TaskOutput>,
    ) -> Result<(), Failure> {
        let shell = self.shell(KAFKA_4);
        for needs in java_needs(outputs) {
            let release = kafka_4_image::check(&|script, arguments| shell.text(script, arguments), home, &needs)?;
            outputs.values_mut().for_each(|output| output.kafka_4_release = Some(release.clone()));
        }
        Ok(())
    }

    fn shell(&self, container: &'static str) -> Shell<'_> {
        Shell { kubectl: self.kubectl, pod: text(&self.pod["metadata"]["name"]), container }
    }

    pub(super) fn kedge(&self) -> Shell<'_> {
        self.shell(KEDGE)
    }

    fn wait_for(&self, container: &str, image: &str) -> Result<(), Failure> {
        let name = format!("pod/{}", text(&self.pod["metadata"]["name"]));
        let began = Instant::now();
        let reason = loop {
            let pod = self.kubectl.get(&name)?.ok_or_else(|| Failure::Failed(format!("The {name} was deleted.")))?;
            match lifecycle(&pod, container) {
                Lifecycle::Running(_) => return Ok(()),
                Lifecycle::Failed(reason) => break reason,
                _ if began.elapsed() > START_TIMEOUT => break format!("see kubectl events --for {name}"),
                _ => std::thread::sleep(POLL_INTERVAL),
            }
        };
        Err(Failure::Failed(format!("A pod with {image} does not start: {reason}")))
    }
}

impl Drop for TrialPod<'_> {
    fn drop(&mut self) {
        // Otherwise it ends at its deadline.
        let _ = self.kubectl.delete(&self.pod, json!({"gracePeriodSeconds": 1}));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_image_is_tried_once_even_if_every_pod_is_restarting() {
        assert_eq!(java_needs(&BTreeMap::new()), [JavaNeeds::default()].into());
        let java = JavaNeeds { classes: vec!["com.example.Reporter".to_owned()], ..JavaNeeds::default() };
        let outputs = [1, 2].map(|id| (id, TaskOutput { java: java.clone(), ..TaskOutput::default() }));
        assert_eq!(java_needs(&outputs.into()), [java].into());
    }

    #[test]
    fn every_original_image_is_pulled_and_only_a_failed_pull_counts() {
        let container =
            |name: &str| json!({"name": name, "image": format!("{name}:1"), "volumeMounts": [{"name": "data"}]});
        let mut pod =
            pull_manifest(&json!({"spec": {"initContainers": [container("init")], "containers": [container("jmx")]}}));
        let containers = items(&pod["spec"]["containers"]);
        assert!(containers.iter().all(|it| it["imagePullPolicy"] == "Always" && it["volumeMounts"].is_null()));
        assert_eq!(failed_pulls(&pod), None);
        pod["status"] = json!({"containerStatuses": [
            {"name": "init", "state": {"waiting": {"reason": "ImagePullBackOff"}}},
            {"name": "jmx", "state": {"terminated": {"reason": "StartError"}}},
        ]});
        assert_eq!(failed_pulls(&pod), Some(["init:1"].into()));
    }
}
