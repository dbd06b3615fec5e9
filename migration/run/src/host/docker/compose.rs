//! The Compose file with which the operator's own files describe a node's new container. Pure.

use std::path::Path;

use serde_json::{Map, Value, json};

use super::spec::{SCRIPT_LABEL, anonymous_volumes, entries, is_of_zookeeper, items, own_binds, text};

pub(super) const FILE_NAME: &str = "compose.override.yaml";

fn label<'a>(container: &'a Value, name: &str) -> Option<&'a str> {
    container["Config"]["Labels"][format!("com.docker.compose.{name}")].as_str()
}

pub(super) fn service(container: &Value) -> Option<&str> {
    label(container, "service")
}

/// The services of ZooKeeper that Compose starts before this one.
pub(super) fn zookeeper_dependencies(container: &Value) -> Vec<&str> {
    let services = label(container, "depends_on").unwrap_or_default().split(',').filter_map(|it| it.split(':').next());
    services.filter(|name| is_of_zookeeper(name)).collect()
}

/// `spec` is what the node's container was created from. None if Compose has not created the `original` one.
pub(super) fn override_file(original: &Value, spec: &Value, node_dir: &Path) -> Option<String> {
    let (name, host) = (service(original)?, &spec["HostConfig"]);
    let anonymous = || anonymous_volumes(original).map(|it| (text(&it["Name"]), text(&it["Destination"])));
    let volumes = anonymous().map(|(name, target)| format!("{name}:{target}")).chain(own_binds((node_dir, node_dir)));
    let is_new = |(port, bindings): &(&String, &Value)| original["HostConfig"]["PortBindings"][port] != **bindings;
    let ports = entries(&host["PortBindings"]).filter(is_new).flat_map(|(port, bindings)| {
        items(bindings).iter().map(move |it| {
            format!("{}:{}:{port}", text(&it["HostIp"]), text(&it["HostPort"])).trim_start_matches(':').to_owned()
        })
    });
    let mut service = json!({
        "image": spec["Image"],
        "entrypoint": spec["Entrypoint"],
        "command": [],
        "user": spec["User"],
        "group_add": host["GroupAdd"],
        "working_dir": spec["WorkingDir"],
        "labels": {SCRIPT_LABEL: spec["Labels"][SCRIPT_LABEL]},
        "healthcheck": {"test": spec["Healthcheck"]["Test"]},
        "stop_signal": spec["StopSignal"],
        "stop_grace_period": format!("{}s", spec["StopTimeout"]),
        "ports": ports.collect::<Value>(),
        "volumes": volumes.collect::<Value>(),
    });
    if host["NetworkMode"] != "host" {
        service["hostname"] = spec["Hostname"].clone();
    }
    let external: Map<String, Value> =
        anonymous().map(|(name, _)| (name.to_owned(), json!({"external": true}))).collect();
    let file = serde_yaml_ng::to_string(&json!({"services": {name: service}, "volumes": external}))
        .expect("its keys are text");
    Some(format!(
        "# Written by kedge migrate run. Name this file after your own, with -f, or copy its settings there.\n{file}"
    ))
}
