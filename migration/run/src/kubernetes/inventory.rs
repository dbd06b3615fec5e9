//! The form of `inventory.properties` for brokers in a StatefulSet. Pure.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use kedge_config::{Properties, kraft::property_line};
use kedge_metadata_state::BrokerId;
use kedge_plan::{procedure::Procedure, steps::Target};

use crate::inventory::{InventoryError, Key, NodeKeys};

const KEYS: [Key; 12] = [
    ("connection", "kubectl", "kubectl, for brokers in a StatefulSet."),
    ("kubectl.context", "", "By default, kubectl uses its current context."),
    ("namespace", "", "The namespace of the brokers."),
    ("container", "", "The broker's container, if a pod has several."),
    ("entrypoint", "", "The command of the brokers' present image, if the StatefulSet sets no command."),
    ("kedge.image", "", "Required: the image of Kedge, of the same version as on this machine."),
    ("kafka4.image", "", "Required for --to apache-4: an image of Apache Kafka 4."),
    ("kafka4.home", "/opt/kafka", "The installation in that image."),
    ("directory", "", "Where each pod keeps the new files. The default is kedge-run in its first volume claim."),
    (
        "stop.timeout.seconds",
        "",
        "When Kubernetes kills a stopping pod. The default is one day. Required with sidecars.",
    ),
    ("dns.cache.seconds", "40", "How long brokers and clients may keep the old IP address of a pod."),
    ("pod", "", "The pod of each broker. These names come from the cluster, so check them."),
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Inventory {
    pub context: Option<String>,
    pub namespace: String,
    pub stateful_set: String,
    pub container: Option<String>,
    pub entrypoint: Vec<String>,
    pub kedge_image: String,
    pub kafka_4_image: Option<String>,
    pub kafka_4_home: PathBuf,
    pub directory: Option<PathBuf>,
    pub stop_timeout_seconds: Option<u32>,
    pub dns_cache_time: Duration,
    pub pods: BTreeMap<BrokerId, String>,
}

fn is_dns_label(name: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    name.starts_with(|c| c != '-') && name.chars().all(is_allowed)
}

fn stateful_set_of(pod: &str) -> Option<&str> {
    let (name, ordinal) = pod.rsplit_once('-')?;
    (is_dns_label(pod) && ordinal.parse::<u32>().is_ok()).then_some(name)
}

/// The file that `kedge migrate plan` writes if every broker has a name of the form `POD.SERVICE.NAMESPACE.svc`.
pub fn template(procedure: &Procedure) -> Option<String> {
    let mut pods = String::new();
    let mut namespace = "";
    for (id, node) in procedure.nodes.iter().filter(|(_, node)| node.is_broker()) {
        let labels: Vec<&str> = node.host.split('.').collect();
        let [pod, _, own_namespace, "svc", ..] = labels[..] else { return None };
        namespace = own_namespace;
        pods += &property_line(&format!("node.{id}.pod"), pod);
    }
    let mut text =
        "# Complete this file before you run kedge migrate run. docs/run-kubernetes.md explains it.\n".to_owned();
    for (key, default, comment) in KEYS {
        let lines = match key {
            "namespace" => property_line(key, namespace),
            "pod" => pods.clone(),
            _ => property_line(key, default),
        };
        text += &format!("\n# {comment}\n{lines}");
    }
    Some(text)
}

/// None if the file is for other hosts.
pub fn read(file: &Properties, procedure: &Procedure) -> Result<Option<Inventory>, InventoryError> {
    if file.get("connection").map(str::trim) != Some("kubectl") {
        return Ok(None);
    }
    if procedure.rolling.is_none() && procedure.nodes.values().any(|node| node.apache_release.is_none()) {
        return Err(InventoryError::NotForKubernetes);
    }
    let is_known = |key: &str| {
        KEYS.iter().any(|(known, ..)| *known == key) || procedure.nodes.keys().any(|id| key == format!("node.{id}.pod"))
    };
    if let Some((key, _)) = file.iter().find(|(key, _)| !is_known(key)) {
        return Err(InventoryError::UnknownKey(key.to_owned()));
    }
    let (stateful_set, pods) = read_pods(file, procedure)?;
    let keys = NodeKeys { known: &KEYS, file, node_id: None };
    let optional = |key: &str| Some(keys.get(key).to_owned()).filter(|value| !value.is_empty());
    let image = |key| keys.image(key);
    let is_timeout = |value: &str| value.is_empty() || value.parse::<u32>().is_ok_and(|seconds| seconds > 0);
    let dns_seconds = keys.checked("dns.cache.seconds", "a number", |value| value.parse::<u32>().is_ok())?;
    Ok(Some(Inventory {
        context: optional("kubectl.context"),
        namespace: keys.checked("namespace", "the name of a namespace", is_dns_label)?,
        stateful_set,
        container: optional("container"),
        entrypoint: keys.get("entrypoint").split_whitespace().map(str::to_owned).collect(),
        kedge_image: image("kedge.image")?,
        kafka_4_image: (procedure.target == Target::Apache4).then(|| image("kafka4.image")).transpose()?,
        kafka_4_home: keys.path("kafka4.home")?.into(),
        directory: keys.optional_path("directory")?.map(PathBuf::from),
        stop_timeout_seconds: keys.checked("stop.timeout.seconds", "a positive number", is_timeout)?.parse().ok(),
        dns_cache_time: Duration::from_secs(dns_seconds.parse().expect("it was checked")),
        pods,
    }))
}

/// The name of the StatefulSet, and the pod of each broker.
fn read_pods(file: &Properties, procedure: &Procedure) -> Result<(String, BTreeMap<BrokerId, String>), InventoryError> {
    let mut pods: BTreeMap<BrokerId, String> = BTreeMap::new();
    for &id in procedure.nodes.keys() {
        let keys = NodeKeys { known: &KEYS, file, node_id: Some(id) };
        let pod = keys.checked("pod", "a pod of its own, in the same StatefulSet as the other brokers", |pod| {
            let set = stateful_set_of(pod);
            set.is_some() && pods.values().all(|other| other != pod && stateful_set_of(other) == set)
        })?;
        pods.insert(id, pod);
    }
    let name = pods.values().find_map(|pod| stateful_set_of(pod)).expect("a plan has a broker").to_owned();
    Ok((name, pods))
}
