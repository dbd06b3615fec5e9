//! The kept files are those that the code makes, and hold together where no schema looks.

use std::{collections::BTreeMap, path::Path};

use k8s_openapi::api::{
    apps::v1::StatefulSet,
    batch::v1::CronJob,
    core::v1::{PersistentVolumeClaim, Service},
    policy::v1::PodDisruptionBudget,
};
use serde::{Deserialize as _, de::DeserializeOwned};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../dist/kubernetes");
/// Hands leaderships over for up to 15 s and closes the logs after that; systemd's unit gives it as much.
const STOP_SECONDS: i64 = 180;

#[test]
fn the_kept_files_are_made_by_this_code() {
    for (name, text) in kedge_manifests::files() {
        let path = Path::new(FOLDER).join(name);
        if std::env::var_os("KEDGE_WRITE_DOCS").is_some() {
            std::fs::create_dir_all(FOLDER).unwrap();
            std::fs::write(&path, &text).unwrap();
        }
        let kept = std::fs::read_to_string(&path).unwrap_or_default();
        assert!(kept == text, "{name} is stale: KEDGE_WRITE_DOCS=1 cargo test -p kedge-manifests writes it anew");
    }
}

fn objects<T: DeserializeOwned>(file: &str) -> Vec<T> {
    let text = std::fs::read_to_string(Path::new(FOLDER).join(file)).unwrap();
    serde_yaml_ng::Deserializer::from_str(&text).map(|document| T::deserialize(document).unwrap()).collect()
}

/// A set's pods by name, as Kubernetes will call them.
fn pod_names(set: &StatefulSet) -> Vec<String> {
    let spec = set.spec.as_ref().unwrap();
    (0..spec.replicas.unwrap()).map(|ordinal| format!("{}-{ordinal}", set.metadata.name.as_ref().unwrap())).collect()
}

fn variables(set: &StatefulSet) -> BTreeMap<String, String> {
    let container = &set.spec.as_ref().unwrap().template.spec.as_ref().unwrap().containers[0];
    let value = |variable: &k8s_openapi::api::core::v1::EnvVar| {
        (variable.name.clone(), variable.value.clone().unwrap_or_default())
    };
    container.env.iter().flatten().map(value).collect()
}

#[test]
fn what_belongs_together_fits() {
    let services: Vec<Service> = objects("services.yaml");
    let budget = objects::<PodDisruptionBudget>("disruption-budget.yaml").remove(0).spec.unwrap();
    let sets = ["brokers.yaml", "controllers.yaml"].map(|file| objects::<StatefulSet>(file).remove(0));
    for set in &sets {
        let spec = set.spec.as_ref().unwrap();
        let labels = spec.template.metadata.as_ref().unwrap().labels.as_ref().unwrap();
        let selects =
            |wanted: &BTreeMap<String, String>| wanted.iter().all(|(key, value)| labels.get(key) == Some(value));
        assert!(selects(spec.selector.match_labels.as_ref().unwrap()));
        assert!(selects(budget.selector.as_ref().unwrap().match_labels.as_ref().unwrap()), "one budget for all");

        let pod = spec.template.spec.as_ref().unwrap();
        let container = &pod.containers[0];
        let headless = services.iter().find(|service| service.metadata.name == spec.service_name).unwrap();
        let headless = headless.spec.as_ref().unwrap();
        assert_eq!((headless.cluster_ip.as_deref(), headless.publish_not_ready_addresses), (Some("None"), Some(true)));
        for service in services.iter().filter_map(|service| service.spec.as_ref()) {
            if selects(service.selector.as_ref().unwrap()) {
                for port in service.ports.iter().flatten() {
                    let named = container.ports.iter().flatten().find(|named| named.name == port.name).unwrap();
                    assert_eq!(named.container_port, port.port);
                }
            }
        }

        let log_dirs = &variables(set)["KAFKA_LOG_DIRS"];
        let claims = spec.volume_claim_templates.as_ref().unwrap();
        let mount = &container.volume_mounts.as_ref().unwrap()[0];
        assert_eq!(claims[0].metadata.name.as_ref(), Some(&mount.name));
        assert!(log_dirs.starts_with(&format!("{}/", mount.mount_path)), "the volume's root holds lost+found");
        assert!(pod.termination_grace_period_seconds.unwrap() >= STOP_SECONDS);
        assert_eq!(pod.enable_service_links, Some(false));
    }
}

/// The voters are the controllers' pods, under their service, with the ids that the pods give themselves.
#[test]
fn the_voters_are_the_controllers() {
    let controllers = objects::<StatefulSet>("controllers.yaml").remove(0);
    let brokers = objects::<StatefulSet>("brokers.yaml").remove(0);
    let offset: usize = variables(&controllers)["KEDGE_NODE_ID_OFFSET"].parse().unwrap();
    let service = controllers.spec.as_ref().unwrap().service_name.clone().unwrap();
    let expected: Vec<String> = pod_names(&controllers)
        .iter()
        .enumerate()
        .map(|(ordinal, pod)| format!("{}@{pod}.{service}:9093", offset + ordinal))
        .collect();
    for set in [&controllers, &brokers] {
        assert_eq!(variables(set)["KAFKA_CONTROLLER_QUORUM_VOTERS"], expected.join(","));
    }
}

#[test]
fn the_backup_asks_every_voter_and_is_outside_the_disruption_budget() {
    let text = std::fs::read_to_string(Path::new(FOLDER).join("backup.yaml")).unwrap();
    let mut documents = serde_yaml_ng::Deserializer::from_str(&text);
    let claim = PersistentVolumeClaim::deserialize(documents.next().unwrap()).unwrap();
    let cron_job = CronJob::deserialize(documents.next().unwrap()).unwrap();
    let template = cron_job.spec.unwrap().job_template.spec.unwrap().template;
    let (labels, pod) = (template.metadata.unwrap().labels.unwrap(), template.spec.unwrap());
    let budget = objects::<PodDisruptionBudget>("disruption-budget.yaml").remove(0).spec.unwrap();
    assert!(budget.selector.unwrap().match_labels.unwrap().iter().any(|(key, value)| labels.get(key) != Some(value)));

    let container = &pod.containers[0];
    let value_of = |flag: &str| container.args.iter().flatten().skip_while(|word| *word != flag).nth(1).unwrap();
    let voters = &variables(&objects::<StatefulSet>("controllers.yaml")[0])["KAFKA_CONTROLLER_QUORUM_VOTERS"];
    let addresses = Vec::from_iter(voters.split(',').map(|voter| voter.split_once('@').unwrap().1));
    assert_eq!(*value_of("--bootstrap-controller"), addresses.join(","));
    let (mount, volume) = (&container.volume_mounts.as_ref().unwrap()[0], &pod.volumes.as_ref().unwrap()[0]);
    assert_eq!((value_of("--out-dir"), &mount.name), (&mount.mount_path, &volume.name));
    assert_eq!(Some(&volume.persistent_volume_claim.as_ref().unwrap().claim_name), claim.metadata.name.as_ref());
}
