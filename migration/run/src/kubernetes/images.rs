//! Tries the new images in a temporary pod, which has the brokers' user, variables and scheduling, but none of their data.

use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::{
    kubectl::{Kubectl, Shell},
    objects::{Lifecycle, items, lifecycle, named, text, volume_kind},
    template::{KEDGE_IN_IMAGE, User, WAIT_FOR_SIGNAL, Workload},
};
use crate::{
    host::script::parse_apache_version,
    protocol::{VERSION, Volume},
    world::Failure,
};

const KEDGE: &str = "kedge";
const KAFKA_4: &str = "kafka4";
const START_TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Ends the pod of a run that was killed.
const LIFETIME_SECONDS: u64 = 900;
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
/// The agents of `KAFKA_OPTS` are not in this pod. The JVM repeats the options from its environment, which may contain passwords.
const PRINT_KAFKA_VERSION: &str = r#"script=$1/bin/kafka-server-start
[ -e "$script" ] || script=$script.sh
KAFKA_OPTS= KAFKA_HEAP_OPTS=-Xmx128m KAFKA_LOG4J_OPTS= KAFKA_GC_LOG_OPTS= LOG_DIR=/dev/shm "$script" --version 2>&1 | sed '/Picked up /d'"#;

pub(super) struct TrialPod<'a> {
    kubectl: &'a Kubectl,
    pod: Value,
}

fn pick(object: &Value, keys: &[&str]) -> Value {
    keys.iter().filter_map(|key| Some((*key, object.get(key)?.clone()))).collect()
}

/// It has none of the brokers' labels, so no Service selects it. The mounts stay, because they may hide files of an image.
fn manifest(workload: &Workload, template: &Value, user: User) -> Value {
    let inventory = &workload.inventory;
    let mut common = pick(workload.container(template), &CONTAINER_FIELDS);
    user.apply_to(&mut common);
    common["command"] = json!(["/bin/sh", "-c", WAIT_FOR_SIGNAL]);
    common["resources"] =
        json!({"requests": {"cpu": "50m", "memory": "128Mi"}, "limits": {"cpu": "1", "memory": "512Mi"}});
    let mut volumes: Vec<Value> = Vec::new();
    for name in items(&common["volumeMounts"]).iter().map(|mount| text(&mount["name"])) {
        let own = named(&template["spec"]["volumes"], name);
        let volume =
            if volume_kind(own) == Volume::Provided { own.clone() } else { json!({"name": name, "emptyDir": {}}) };
        if !volumes.contains(&volume) {
            volumes.push(volume);
        }
    }
    let container = |(name, image): (&str, Option<&String>)| {
        let mut container = common.clone();
        container["name"] = name.into();
        container["image"] = image?.as_str().into();
        Some(container)
    };
    let images = [(KEDGE, Some(&inventory.kedge_image)), (KAFKA_4, inventory.kafka_4_image.as_ref())];
    let mut spec = pick(&template["spec"], &POD_FIELDS);
    spec["affinity"] = pick(&template["spec"]["affinity"], &["nodeAffinity"]);
    spec["containers"] = images.into_iter().filter_map(container).collect();
    spec["volumes"] = volumes.into();
    spec["restartPolicy"] = "Never".into();
    spec["activeDeadlineSeconds"] = LIFETIME_SECONDS.into();
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"generateName": "kedge-run-check-"}, "spec": spec})
}

impl<'a> TrialPod<'a> {
    /// Succeeds if the images start, and have the right versions.
    pub(super) fn start(
        kubectl: &'a Kubectl,
        workload: &Workload,
        template: &Value,
        user: User,
    ) -> Result<Self, Failure> {
        let trial = TrialPod { kubectl, pod: kubectl.create(&manifest(workload, template, user))? };
        trial.wait_for(KEDGE)?;
        let version = trial.kedge().text(r#""$1" --version 2>&1 || true"#, &[KEDGE_IN_IMAGE])?;
        if !version.split_whitespace().any(|word| word == VERSION) {
            return Err(Failure::Failed(format!(
                "kedge.image must have Kedge {VERSION}, but its version is: {version}"
            )));
        }
        if workload.inventory.kafka_4_image.is_some() {
            trial.wait_for(KAFKA_4)?;
            let home = workload.inventory.kafka_4_home.to_string_lossy();
            let output = trial.shell(KAFKA_4).text(PRINT_KAFKA_VERSION, &[&home])?;
            if !matches!(parse_apache_version(&output), Some((4.., _))) {
                return Err(Failure::Failed(format!(
                    "Check kafka4.image and kafka4.home in the inventory. They must have Apache Kafka 4. With the brokers' \
                     variables, kafka-server-start --version has printed:\n{output}"
                )));
            }
        }
        Ok(trial)
    }

    fn shell(&self, container: &'static str) -> Shell<'_> {
        Shell { kubectl: self.kubectl, pod: text(&self.pod["metadata"]["name"]), container }
    }

    pub(super) fn kedge(&self) -> Shell<'_> {
        self.shell(KEDGE)
    }

    fn wait_for(&self, container: &str) -> Result<(), Failure> {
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
        Err(Failure::Failed(format!("A pod with the {container}.image of the inventory does not start: {reason}")))
    }
}

impl Drop for TrialPod<'_> {
    fn drop(&mut self) {
        // Otherwise it ends at its deadline.
        let _ = self.kubectl.delete(&self.pod, json!({"gracePeriodSeconds": 1}));
    }
}
