//! Refuses a container that cannot be replaced without harm.

use std::path::Path;

use serde_json::Value;

use super::{
    compose, engine,
    spec::{entries, items, text},
};
use crate::host::{
    HostError,
    process::other_programs,
    processes::{self, ProcessInfo},
    refuse,
};

const ORCHESTRATOR_LABELS: [&str; 4] =
    ["com.amazonaws.ecs.", "com.docker.swarm.", "com.hashicorp.nomad.", "io.kubernetes."];
/// The first mapping of a container whose users are those of the host.
const SAME_USERS: [&str; 3] = ["0", "0", "4294967295"];

/// `pids` are those of its processes.
pub(super) fn check_container(name: &str, container: &Value, pids: &[u32]) -> Result<(), HostError> {
    let (id, host) = (text(&container["Id"]), &container["HostConfig"]);
    let mut labels = entries(&container["Config"]["Labels"]).map(|(label, _)| label);
    if let Some(label) = labels.find(|label| ORCHESTRATOR_LABELS.iter().any(|start| label.starts_with(start))) {
        return refuse(format!(
            "{name} has the label {label}, so an orchestrator would replace it. Take the steps by hand"
        ));
    }
    if host["AutoRemove"] == true {
        return refuse(format!(
            "{name} was started with --rm, so its stop would remove it. Create it without that option"
        ));
    }
    if !items(&host["VolumesFrom"]).is_empty() || text(&host["NetworkMode"]).starts_with("container:") {
        return refuse(format!("{name} uses the volumes or the network of another container. Give it its own"));
    }
    let is_guest =
        |other: &&Value| [id, name].iter().any(|own| other["HostConfig"]["NetworkMode"] == format!("container:{own}"));
    let all = engine::containers()?;
    if items(&all).iter().any(|other| compose::is_replica(container, other)) {
        return refuse(format!(
            "{name} is one of several containers of its Compose service, so no Compose file could describe the result. Take the steps by hand"
        ));
    }
    if let Some(other) = items(&all).iter().find(is_guest) {
        return refuse(format!(
            "the container {} uses the network of {name}, and would lose it. Give it its own",
            other["Names"][0]
        ));
    }
    let is_attached = |process: &&ProcessInfo| {
        let has = |words: &[&str]| process.words.iter().any(|word| words.contains(&word.trim_start_matches("--name=")));
        let project_dir = container["Config"]["Labels"]["com.docker.compose.project.working_dir"].as_str();
        let is_in_project = |dir: &str| {
            processes::link(process.id.pid, "cwd").is_some_and(|cwd| cwd == Path::new(dir))
                || process.words.iter().any(|word| word.contains(dir))
        };
        (process.program() == "docker" && has(&["run", "start"]) && has(&[name, id]))
            || (compose::is_attached_up(&process.words) && project_dir.is_some_and(is_in_project))
    };
    if let Some(process) = ProcessInfo::read_all(&processes::all()?)?.iter().find(is_attached) {
        return refuse(format!(
            "{} waits for {name}, and may create it again. Let only Docker's restart policy start it",
            process.name()
        ));
    }
    let Some(first) = pids.first() else { return Ok(()) };
    if !processes::read(*first, "uid_map")?.is_none_or(|map| map.split_whitespace().eq(SAME_USERS)) {
        return refuse(format!("{name} has a user namespace, which is not supported"));
    }
    // A health check, or docker exec, has a parent outside the container.
    let processes = ProcessInfo::read_all(pids)?;
    let is_own = |process: &ProcessInfo| {
        let parent_of = |it: &&ProcessInfo| processes.iter().find(|other| other.id.pid == it.parent);
        std::iter::successors(Some(process), parent_of)
            .last()
            .is_some_and(|top| container["State"]["Pid"] == top.id.pid)
    };
    let own: Vec<u32> = processes.iter().filter(|it| is_own(it)).map(|process| process.id.pid).collect();
    match other_programs(ProcessInfo::read_all(&own)?)?.iter().map(ProcessInfo::name).collect::<Vec<_>>().join(", ") {
        names if names.is_empty() => Ok(()),
        names => refuse(format!(
            "{name} also runs {names}, which would stop and not start again. Give the broker its own container"
        )),
    }
}
