//! The pod template that makes each pod of a StatefulSet start its own setup. Pure.
//!
//! The template records the setups, so a pod tells what it runs. It also records what it has replaced, so it can be restored.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

use kedge_files::names::run::SWITCHES_DIR;
use kedge_plan::{steps::Setup, world::Failure};
use kedge_report::view::quoted;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::{
    inventory::Inventory,
    objects::{items, named, text},
};
pub(super) use crate::inventory::KEDGE_IN_IMAGE;
use crate::protocol::{BINARY_VARIABLE, POD_LOG_DIR, script_name};

/// The original command may contain a password, and log collectors copy annotations.
const RECORD_VARIABLE: &str = "KEDGE_RUN_RECORD";
const POD_VARIABLE: &str = "KEDGE_RUN_POD";
const LOG_VOLUME: &str = "kedge-run-logs";
const GRACE_PERIOD: &str = "terminationGracePeriodSeconds";
/// For evictions. It is the same as in Kedge's own manifests.
const GRACE_SECONDS_MIN: u64 = 180;
const REPLACED_FIELDS: [&str; 8] =
    ["image", "command", "args", "lifecycle", "livenessProbe", "readinessProbe", "startupProbe", "securityContext"];
/// The first process of a container ignores signals for which it has no handler.
pub(super) const WAIT_FOR_SIGNAL: &str = "trap 'exit 0' TERM; while :; do sleep 1; done";

/// By the name of the pod.
pub(super) type Setups = BTreeMap<String, Setup>;

/// The user of the original image, who owns the data.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct User {
    pub uid: u32,
    pub gid: u32,
}

#[derive(Serialize, Deserialize)]
struct Record {
    setups: Setups,
    original_container: Map<String, Value>,
    original_grace_period: Value,
    /// See [`Programs`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    switches: BTreeMap<String, String>,
}

/// What the scripts of the pods start, once no pod runs its original broker. The pods are named.
#[derive(Default)]
pub(super) struct Programs {
    pub image: String,
    /// Whether that is an image of Kedge.
    pub has_kedge: bool,
    /// The switch of a rolling operation that each pod runs first.
    pub switches: BTreeMap<String, String>,
    /// The pods that run their copy of Kedge, because the image has another version.
    pub with_copy: BTreeSet<String>,
}

/// The brokers' StatefulSet, with the defaults of the inventory filled in.
pub(super) struct Workload {
    pub inventory: Inventory,
    pub container: String,
    pub directory: PathBuf,
    pub broker_port: u16,
}

fn record_text(template: &Value) -> Option<&str> {
    items(&template["spec"]["containers"]).iter().find_map(|it| named(&it["env"], RECORD_VARIABLE)["value"].as_str())
}

fn record(template: &Value) -> Result<Option<Record>, Failure> {
    let parsed = record_text(template).map(serde_json::from_str).transpose();
    parsed.map_err(|_| Failure::Failed(format!("The variable {RECORD_VARIABLE} of the brokers' pods is damaged.")))
}

/// Whether a run has changed this template, or the template of this pod.
pub(super) fn is_changed(template: &Value) -> bool {
    record_text(template).is_some()
}

/// The switch that a pod has run before its start.
pub(super) fn switch_of(pod: &Value) -> Result<Option<String>, Failure> {
    Ok(record(pod)?.and_then(|mut record| record.switches.remove(text(&pod["metadata"]["name"]))))
}

/// The lifecycle hooks are written for the original broker, and may wait for its Java process or its port.
fn limit_hooks_to_original(container: &mut Value, setups: &Setups) {
    let pods: Vec<String> =
        setups.iter().filter(|(_, it)| **it == Setup::Original).map(|(pod, _)| quoted(pod)).collect();
    let guard =
        json!(["/bin/sh", "-c", format!("case \"${POD_VARIABLE}\" in {}) exec \"$@\" ;; esac", pods.join("|")), "sh"]);
    for hook in ["postStart", "preStop"] {
        if let Some(command) = container.pointer_mut(&format!("/lifecycle/{hook}/exec/command")) {
            *command = [items(&guard), items(command)].concat().into();
        }
    }
}

/// Kubernetes stores neither null nor an empty list.
fn set(object: &mut Value, key: &str, value: Value) {
    if !value.is_null() && value != json!([]) {
        object[key] = value;
    } else if let Some(fields) = object.as_object_mut() {
        fields.remove(key);
    }
}

fn push(list: &mut Value, item: Value) {
    *list = items(list).iter().cloned().chain([item]).collect();
}

fn remove_named(object: &mut Value, key: &str, names: &[&str]) {
    let kept = items(&object[key]).iter().filter(|item| !names.contains(&text(&item["name"]))).cloned().collect();
    set(object, key, kept);
}

impl User {
    pub(super) fn apply_to(self, container: &mut Value) {
        container["securityContext"]["runAsUser"] = self.uid.into();
        container["securityContext"]["runAsGroup"] = self.gid.into();
    }
}

impl Workload {
    pub(super) fn container<'a>(&self, template: &'a Value) -> &'a Value {
        named(&template["spec"]["containers"], &self.container)
    }

    fn container_mut<'a>(&self, template: &'a mut Value) -> Result<&'a mut Value, Failure> {
        let mut containers = template["spec"]["containers"].as_array_mut().into_iter().flatten();
        containers
            .find(|container| container["name"] == self.container)
            .ok_or_else(|| Failure::Failed(format!("The StatefulSet no longer has the container {}.", self.container)))
    }

    pub(super) fn image<'a>(&self, template: &'a Value) -> &'a str {
        text(&self.container(template)["image"])
    }

    /// Whether a run has given it Kedge's image.
    pub(super) fn has_kedge_image(&self, template: &Value) -> bool {
        !named(&self.container(template)["env"], BINARY_VARIABLE).is_null()
    }

    pub(super) fn with_image(&self, template: &Value, image: &str) -> Result<Value, Failure> {
        let mut template = template.clone();
        self.container_mut(&mut template)?["image"] = image.into();
        Ok(template)
    }

    /// The template with the variables that this pod gets. Others may refer to the one with its name.
    pub(super) fn with_pod_name(&self, template: &Value, pod: &str) -> Result<Value, Failure> {
        let mut template = template.clone();
        let variables = self.container_mut(&mut template)?.get_mut("env").and_then(Value::as_array_mut);
        for variable in variables.into_iter().flatten() {
            if variable["valueFrom"]["fieldRef"]["fieldPath"] == "metadata.name" {
                *variable = json!({"name": variable["name"], "value": pod});
            }
        }
        Ok(template)
    }

    /// A rolling operation may have found the brokers through another listener than the migration has.
    pub(super) fn keep_probed_port(&mut self, template: &Value) {
        let port = self.container(template)["readinessProbe"]["tcpSocket"]["port"].as_u64();
        self.broker_port = port.and_then(|port| port.try_into().ok()).unwrap_or(self.broker_port);
    }

    /// What a pod runs. A deployment tool may have restored the command and left the record.
    pub(super) fn setup_of(&self, pod: &Value) -> Result<Setup, Failure> {
        let name = text(&pod["metadata"]["name"]);
        let has_launcher = text(&self.container(pod)["command"][2]).contains(POD_VARIABLE);
        Ok(match record(pod)? {
            Some(record) if has_launcher => record.setups.get(name).copied().unwrap_or(Setup::Stopped),
            _ => Setup::Original,
        })
    }

    /// The template without the changes of a run. The operator's changes of other fields stay.
    pub(super) fn original(&self, template: &Value) -> Result<Value, Failure> {
        let mut template = template.clone();
        let Some(record) = record(&template)? else { return Ok(template) };
        let container = self.container_mut(&mut template)?;
        for (key, value) in record.original_container {
            set(container, &key, value);
        }
        remove_named(container, "env", &[POD_VARIABLE, BINARY_VARIABLE, RECORD_VARIABLE]);
        remove_named(container, "volumeMounts", &[LOG_VOLUME]);
        remove_named(&mut template["spec"], "volumes", &[LOG_VOLUME]);
        set(&mut template["spec"], GRACE_PERIOD, record.original_grace_period);
        Ok(template)
    }

    /// Kedge runs in any image, and no step mixes the original broker with Apache Kafka 4. So one image suits all pods.
    pub(super) fn with_setups(&self, template: &Value, setups: &Setups, user: User) -> Result<Value, Failure> {
        let has = |setup: Setup| setups.values().any(|it| *it == setup);
        let (image, has_kedge) = match has(Setup::Apache4) {
            true => (self.inventory.kafka_4_image.clone().unwrap_or_default(), false),
            false => (self.inventory.kedge_image.clone(), true),
        };
        let programs = Programs { image, has_kedge, ..Programs::default() };
        self.with_programs(template, setups, user, (!has(Setup::Original)).then_some(programs))
    }

    /// Without `programs`, the image stays the original one.
    pub(super) fn with_programs(
        &self,
        template: &Value,
        setups: &Setups,
        user: User,
        programs: Option<Programs>,
    ) -> Result<Value, Failure> {
        let mut template = self.original(template)?;
        let original = self.container(&template);
        let record = Record {
            setups: setups.clone(),
            original_container: REPLACED_FIELDS.iter().map(|key| ((*key).to_owned(), original[key].clone())).collect(),
            original_grace_period: template["spec"][GRACE_PERIOD].clone(),
            switches: programs.iter().flat_map(|it| it.switches.clone()).collect(),
        };
        let container = self.container_mut(&mut template)?;
        self.set_program(container, setups, programs);
        self.set_probes(container);
        user.apply_to(container);
        push(&mut container["env"], json!({"name": RECORD_VARIABLE, "value": json!(record).to_string()}));
        push(&mut container["volumeMounts"], json!({"name": LOG_VOLUME, "mountPath": POD_LOG_DIR}));
        push(&mut template["spec"]["volumes"], json!({"name": LOG_VOLUME, "emptyDir": {}}));
        template["spec"][GRACE_PERIOD] = record.original_grace_period.as_u64().max(Some(GRACE_SECONDS_MIN)).into();
        Ok(template)
    }

    fn set_program(&self, container: &mut Value, setups: &Setups, programs: Option<Programs>) {
        if let Some(programs) = &programs {
            set(container, "args", Value::Null);
            set(container, "lifecycle", Value::Null);
            container["image"] = json!(programs.image);
            if programs.has_kedge {
                push(&mut container["env"], json!({"name": BINARY_VARIABLE, "value": KEDGE_IN_IMAGE}));
            }
        } else {
            let command = container.get("command").cloned().unwrap_or_else(|| json!(self.inventory.entrypoint));
            let words = [items(&command), items(&container["args"])].concat();
            set(container, "args", words.into());
            limit_hooks_to_original(container, setups);
        }
        container["command"] = json!(["/bin/sh", "-c", self.launcher(setups, &programs.unwrap_or_default()), "sh"]);
        let own_name = json!({"fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.name"}});
        push(&mut container["env"], json!({"name": POD_VARIABLE, "valueFrom": own_name}));
    }

    /// The original probes may look for Java, or kill a broker that is recovering its logs or waiting for the quorum.
    fn set_probes(&self, container: &mut Value) {
        set(container, "livenessProbe", Value::Null);
        set(container, "startupProbe", Value::Null);
        if let Some(probe) = container.get_mut("readinessProbe").filter(|probe| probe["tcpSocket"].is_null()) {
            ["exec", "httpGet", "grpc"].into_iter().for_each(|handler| set(probe, handler, Value::Null));
            probe["tcpSocket"] = json!({"port": self.broker_port});
        }
    }

    /// Its arguments are the original command.
    fn launcher(&self, setups: &Setups, programs: &Programs) -> String {
        let mut pods: BTreeMap<(Setup, String), Vec<String>> = BTreeMap::new();
        for (pod, setup) in setups {
            // A later operation deletes the switch, and the container may restart after that.
            let switch = programs.switches.get(pod).map(|name| {
                let path = quoted(&self.directory.join(SWITCHES_DIR).join(name).to_string_lossy());
                format!("[ ! -e {path} ] || /bin/sh {path} || exit; ")
            });
            let binary = programs.with_copy.contains(pod).then(|| format!("unset {BINARY_VARIABLE}; "));
            pods.entry((*setup, switch.into_iter().chain(binary).collect())).or_default().push(quoted(pod));
        }
        let mut launcher = format!("case \"${POD_VARIABLE}\" in\n");
        for ((setup, before), pods) in pods {
            let command = match script_name(setup) {
                None => "exec \"$@\"".to_owned(),
                Some(_) if setup == Setup::Stopped => WAIT_FOR_SIGNAL.to_owned(),
                Some(name) => format!("exec /bin/sh {}", quoted(&self.directory.join(name).to_string_lossy())),
            };
            launcher += &format!("{}) {before}{command} ;;\n", pods.join("|"));
        }
        launcher
            + "*) echo 'This pod is not in the plan of kedge migrate run. See docs/run-kubernetes.md.'; exit 1 ;;\nesac\n"
    }

    /// Compares only what a run changes, because admission webhooks may add other fields.
    pub(super) fn starts_the_same(&self, one: &Value, other: &Value) -> bool {
        let is_equal = |key: &&str| self.container(one)[key] == self.container(other)[key];
        is_changed(one) == is_changed(other) && REPLACED_FIELDS.iter().all(is_equal)
    }
}
