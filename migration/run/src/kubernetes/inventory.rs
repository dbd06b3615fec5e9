//! The form of `inventory.properties` for brokers in a StatefulSet. Pure.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use kedge_config::{Properties, kraft::property_line};
use kedge_metadata_state::BrokerId;
use kedge_plan::{procedure::Procedure, steps::Target};

use crate::inventory::{
    BOOTSTRAP_CONTROLLERS, BOOTSTRAP_SERVERS, CLUSTER_ID, InventoryError, Key, NodeKeys, bootstrap_line,
};

/// The pod of each node.
type Pods = BTreeMap<BrokerId, String>;

const KEYS: [Key; 15] = [
    (CLUSTER_ID, "", "The ID of the cluster."),
    (BOOTSTRAP_SERVERS, "", "The brokers through which kedge rolling finds the cluster."),
    (BOOTSTRAP_CONTROLLERS, "", "The controllers, if the brokers do not list them."),
    ("connection", "kubectl", "kubectl, for brokers in a StatefulSet."),
    ("kubectl.context", "", "By default, kubectl uses its current context."),
    ("namespace", "", "The namespace of the brokers."),
    ("container", "", "The broker's container, if a pod has several."),
    ("entrypoint", "", "The command of the brokers' present image, if the StatefulSet sets no command."),
    ("kedge.image", "", "Required for a migration and for an upgrade: the image of the Kedge on this machine."),
    ("kafka4.image", "", "Required for --to apache-4: an image of Apache Kafka 4."),
    ("kafka4.home", "/opt/kafka", "The installation in that image."),
    ("directory", "", "Where each pod keeps the new files. The default is kedge-run in its first volume claim."),
    (
        "stop.timeout.seconds",
        "",
        "When Kubernetes kills a stopping pod. The default is one day. Required with sidecars.",
    ),
    ("dns.cache.seconds", "40", "How long brokers and clients may keep the old IP address of a pod."),
    ("pod", "", "The pod of each node. These names come from the cluster, so check them."),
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
    pub pods: Pods,
}

fn is_dns_label(name: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    name.starts_with(|c| c != '-') && name.chars().all(is_allowed)
}

fn stateful_set_of(pod: &str) -> Option<&str> {
    let (name, ordinal) = pod.rsplit_once('-')?;
    (is_dns_label(pod) && ordinal.parse::<u32>().is_ok()).then_some(name)
}

/// The file that `kedge migrate plan` or `kedge rolling inventory` writes if every broker has a name of the form
/// `POD.SERVICE.NAMESPACE.svc`.
pub fn template(procedure: &Procedure) -> Option<String> {
    let is_rolling = procedure.rolling.is_some();
    let mut pods = String::new();
    let mut namespace = "";
    for (id, node) in procedure.nodes.iter().filter(|(_, node)| node.is_broker() || is_rolling) {
        let labels: Vec<&str> = node.host.split('.').collect();
        match labels[..] {
            [_, _, own_namespace, "svc", ..] if node.is_broker() => namespace = own_namespace,
            _ if node.is_broker() => return None,
            // Only the nodes use a controller's name, so it is often shorter.
            _ => {}
        }
        pods += &property_line(&format!("node.{id}.pod"), labels[0]);
    }
    let command = if is_rolling { "rolling" } else { "migrate run" };
    let mut text =
        format!("# Complete this file before you run kedge {command}. docs/run-kubernetes.md explains it.\n");
    for (key, default, comment) in KEYS {
        let lines = match key {
            CLUSTER_ID | BOOTSTRAP_SERVERS | BOOTSTRAP_CONTROLLERS if is_rolling => bootstrap_line(key, procedure),
            CLUSTER_ID | BOOTSTRAP_SERVERS | BOOTSTRAP_CONTROLLERS => continue,
            "entrypoint" if is_rolling => continue,
            "namespace" => property_line(key, namespace),
            "pod" => pods.clone(),
            _ => property_line(key, default),
        };
        text += &format!("\n# {comment}\n{lines}");
    }
    Some(text)
}

/// One for each StatefulSet, in the order of their names. A migration has only one. None if the file is for other hosts.
pub fn read(file: &Properties, procedure: &Procedure) -> Result<Option<Vec<Inventory>>, InventoryError> {
    if file.get("connection").map(str::trim) != Some("kubectl") {
        return Ok(None);
    }
    if procedure.rolling.is_none() && procedure.nodes.values().any(|node| node.apache_release.is_none()) {
        return Err(InventoryError::NotForKubernetes);
    }
    let is_known = |key: &str| {
        let is_of_node = |id: &BrokerId| matches!(key.strip_prefix(&format!("node.{id}.")), Some("pod" | "container"));
        KEYS.iter().any(|(known, ..)| *known == key) || procedure.nodes.keys().any(is_of_node)
    };
    if let Some((key, _)) = file.iter().find(|(key, _)| !is_known(key)) {
        return Err(InventoryError::UnknownKey(key.to_owned()));
    }
    let sets = read_pods(file, procedure)?.into_iter().map(|(name, pods)| read_set(file, procedure, name, pods));
    sets.collect::<Result<_, _>>().map(Some)
}

fn read_set(
    file: &Properties,
    procedure: &Procedure,
    stateful_set: String,
    pods: Pods,
) -> Result<Inventory, InventoryError> {
    let keys = NodeKeys { known: &KEYS, file, node_id: None };
    let optional = |key: &str| Some(keys.get(key).to_owned()).filter(|value| !value.is_empty());
    // Which images a rolling operation needs depends on the StatefulSet.
    let image = |key| (procedure.rolling.is_none() || optional(key).is_some()).then(|| keys.image(key)).transpose();
    let own_container = pods.keys().find_map(|id| file.get(&format!("node.{id}.container")));
    let is_timeout = |value: &str| value.is_empty() || value.parse::<u32>().is_ok_and(|seconds| seconds > 0);
    let dns_seconds = keys.checked("dns.cache.seconds", "a number", |value| value.parse::<u32>().is_ok())?;
    Ok(Inventory {
        context: optional("kubectl.context"),
        namespace: keys.checked("namespace", "the name of a namespace", is_dns_label)?,
        stateful_set,
        container: own_container.map(|name| name.trim().to_owned()).or_else(|| optional("container")),
        entrypoint: keys.get("entrypoint").split_whitespace().map(str::to_owned).collect(),
        kedge_image: image("kedge.image")?.unwrap_or_default(),
        kafka_4_image: if procedure.target == Target::Apache4 { image("kafka4.image")? } else { None },
        kafka_4_home: keys.path("kafka4.home")?.into(),
        directory: keys.optional_path("directory")?.map(PathBuf::from),
        stop_timeout_seconds: keys.checked("stop.timeout.seconds", "a positive number", is_timeout)?.parse().ok(),
        dns_cache_time: Duration::from_secs(dns_seconds.parse().expect("it was checked")),
        pods,
    })
}

/// The pods of each StatefulSet.
fn read_pods(file: &Properties, procedure: &Procedure) -> Result<BTreeMap<String, Pods>, InventoryError> {
    let expected = match procedure.rolling {
        Some(_) => "a pod of its own, in a StatefulSet",
        None => "a pod of its own, in the same StatefulSet as the other brokers",
    };
    let mut sets: BTreeMap<String, Pods> = BTreeMap::new();
    for &id in procedure.nodes.keys() {
        let pod =
            NodeKeys { known: &KEYS, file, node_id: Some(id) }.checked(
                "pod",
                expected,
                |pod| match stateful_set_of(pod).map(|set| sets.get(set)) {
                    Some(Some(pods)) => pods.values().all(|other| other != pod),
                    Some(None) => sets.is_empty() || procedure.rolling.is_some(),
                    None => false,
                },
            )?;
        sets.entry(stateful_set_of(&pod).expect("it was checked").to_owned()).or_default().insert(id, pod);
    }
    Ok(sets)
}
