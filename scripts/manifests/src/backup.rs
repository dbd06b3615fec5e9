//! The CronJob that backs up the metadata, and its volume.

use std::collections::BTreeMap;

use k8s_openapi::{
    api::{
        batch::v1::{CronJob, CronJobSpec, JobSpec, JobTemplateSpec},
        core::v1::{
            Container, PersistentVolumeClaim, PersistentVolumeClaimVolumeSource, PodSpec, PodTemplateSpec, Volume,
            VolumeMount,
        },
    },
    apimachinery::pkg::apis::meta::v1::ObjectMeta,
};

use crate::{APP, sets};

const NAME: &str = "kedge-backup";
const VOLUME: &str = "backups";
const MOUNT: &str = "/var/lib/kedge-backup";

/// With the label of the nodes, the disruption budget would count the Job's pods.
fn metadata(name: Option<&str>) -> ObjectMeta {
    let labels = BTreeMap::from([(APP.0.to_owned(), NAME.to_owned())]);
    ObjectMeta { name: name.map(str::to_owned), labels: Some(labels), ..Default::default() }
}

pub(crate) fn claim() -> PersistentVolumeClaim {
    PersistentVolumeClaim { metadata: metadata(Some(NAME)), ..sets::claim("5Gi") }
}

pub(crate) fn cron_job() -> CronJob {
    let job = JobSpec {
        backoff_limit: Some(2),
        active_deadline_seconds: Some(600),
        template: PodTemplateSpec { metadata: Some(metadata(None)), spec: Some(pod()) },
        ..Default::default()
    };
    let spec = CronJobSpec {
        schedule: "0 * * * *".to_owned(),
        concurrency_policy: Some("Forbid".to_owned()),
        failed_jobs_history_limit: Some(3),
        job_template: JobTemplateSpec { metadata: Some(metadata(None)), spec: Some(job) },
        ..Default::default()
    };
    CronJob { metadata: metadata(Some(NAME)), spec: Some(spec), status: None }
}

fn pod() -> PodSpec {
    let claim = PersistentVolumeClaimVolumeSource { claim_name: NAME.to_owned(), read_only: None };
    PodSpec {
        containers: vec![container()],
        // A failed pod stays, with its log.
        restart_policy: Some("Never".to_owned()),
        enable_service_links: Some(false),
        automount_service_account_token: Some(false),
        security_context: Some(sets::pod_security()),
        volumes: Some(vec![Volume {
            name: VOLUME.to_owned(),
            persistent_volume_claim: Some(claim),
            ..Default::default()
        }]),
        ..Default::default()
    }
}

fn container() -> Container {
    let controllers = Vec::from_iter(sets::voters().map(|(_, address)| address)).join(",");
    let args = format!("--bootstrap-controller {controllers} backup --out-dir {MOUNT} --keep 48");
    Container {
        name: "backup".to_owned(),
        image: Some(sets::IMAGE.to_owned()),
        command: Some(vec!["/usr/bin/kedge".to_owned(), "metadata-quorum".to_owned()]),
        args: Some(args.split(' ').map(str::to_owned).collect()),
        resources: Some(sets::requests("100m", "256Mi")),
        security_context: Some(sets::container_security()),
        volume_mounts: Some(vec![VolumeMount {
            name: VOLUME.to_owned(),
            mount_path: MOUNT.to_owned(),
            ..Default::default()
        }]),
        ..Default::default()
    }
}
