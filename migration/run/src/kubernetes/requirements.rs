//! What a StatefulSet needs before a run restarts one of its pods. Pure.

use std::path::{Path, PathBuf};

use kedge_plan::world::Failure;
use serde_json::Value;

use super::{
    inventory::Inventory,
    objects::{has_sidecars, is_up_to_date, items, named, pod_facts, text},
    snapshot::Snapshot,
    template::Workload,
};
use crate::protocol::Volume;

/// Fills in the defaults of the inventory.
pub(super) fn workload(inventory: Inventory, set: &Value, broker_port: u16) -> Result<Workload, Failure> {
    let containers = &set["spec"]["template"]["spec"]["containers"];
    let names: Vec<&str> = items(containers).iter().map(|container| text(&container["name"])).collect();
    let container = match (inventory.container.as_deref(), names.as_slice()) {
        (Some(name), _) | (None, &[name]) if names.contains(&name) => name.to_owned(),
        _ => {
            let names = names.join(", ");
            return Err(Failure::Failed(format!(
                "Set container in the inventory to the broker's container, one of: {names}."
            )));
        }
    };
    let claim = text(&set["spec"]["volumeClaimTemplates"][0]["metadata"]["name"]);
    let mount = named(&named(containers, &container)["volumeMounts"], claim)["mountPath"].as_str();
    let directory: PathBuf =
        inventory.directory.clone().or_else(|| Some(Path::new(mount?).join("kedge-run"))).ok_or_else(|| {
            Failure::Failed("Set directory in the inventory to a place on a volume claim of the broker.".to_owned())
        })?;
    Ok(Workload { inventory, container, directory, broker_port })
}

/// Each one says what to do.
pub(super) fn obstacles(workload: &Workload, snapshot: &Snapshot, service: &Value) -> Result<Vec<String>, Failure> {
    let Workload { inventory, container, directory, .. } = workload;
    let spec = &snapshot.set["spec"];
    let original = workload.original(snapshot.template())?;
    let is_persistent = |pod: &Value| pod_facts(pod, container).volume_of(directory) == Volume::Persistent;
    let is_untouched = snapshot.stored.original.is_none();
    let conditions = [
        (
            spec["podManagementPolicy"] != "Parallel",
            "Set its podManagementPolicy to Parallel. Otherwise the first voter would wait for pods that are never created.".to_owned(),
        ),
        (
            service["spec"]["publishNotReadyAddresses"] != true,
            format!("Set publishNotReadyAddresses in the Service {}. Voters must find each other before they are ready.", text(&spec["serviceName"])),
        ),
        (
            workload.container(&original)["command"].is_null() && inventory.entrypoint.is_empty(),
            "It sets no command. Set entrypoint in the inventory to the command of its image.".to_owned(),
        ),
        (
            !snapshot.pods.values().all(is_persistent),
            format!("{} is not on a volume claim of the pod's own. Set directory in the inventory.", directory.display()),
        ),
        (
            is_untouched && !snapshot.pods.values().all(|pod| is_up_to_date(&snapshot.set, pod)),
            "Some pods do not have its present template. Finish that rollout first.".to_owned(),
        ),
    ];
    let own = conditions.into_iter().filter_map(|(applies, advice)| applies.then_some(advice));
    Ok(obstacles_to_restarts(workload, snapshot).into_iter().chain(own).collect())
}

/// Those that a migration and a rolling operation have in common.
pub(super) fn obstacles_to_restarts(workload: &Workload, snapshot: &Snapshot) -> Vec<String> {
    let (inventory, replicas) = (&workload.inventory, &snapshot.set["spec"]["replicas"]);
    let (source, remedy) = match snapshot.stored.rolling {
        Some(_) => ("inventory", "Give each pod a line node.ID.pod there."),
        None => ("plan", "Start all brokers, and write the plan again."),
    };
    let conditions = [
        (
            *replicas != inventory.pods.len(),
            format!("It has {replicas} replicas, but the {source} has {} nodes in it. {remedy}", inventory.pods.len()),
        ),
        (
            snapshot.pods.values().any(has_sidecars) && inventory.stop_timeout_seconds.is_none(),
            "A sidecar that ignores SIGTERM would keep its pod from restarting. Set stop.timeout.seconds in the inventory to more \
             than a broker needs to shut down.".to_owned(),
        ),
    ];
    conditions.into_iter().filter_map(|(applies, advice)| applies.then_some(advice)).collect()
}
