//! The Compose file with which the operator's own files describe a node's new container. Pure.

use std::path::Path;

use serde_json::{Map, Value, json};

use super::spec::{SCRIPT_LABEL, entries, is_of_zookeeper, items, own_binds, text};

const HEADER: &str = "# Written by Kedge. Name this file after your own, with -f, or copy its settings there.\n";
const IMAGE_LABEL: &str = "com.docker.compose.image";

fn label<'a>(container: &'a Value, name: &str) -> Option<&'a str> {
    container["Config"]["Labels"][format!("com.docker.compose.{name}")].as_str()
}

pub(super) fn service(container: &Value) -> Option<&str> {
    label(container, "service")
}

/// Whether the summary `other` is that of a further container of the same service.
pub(super) fn is_replica(container: &Value, other: &Value) -> bool {
    let has = |name: &str| {
        label(container, name).is_some_and(|own| other["Labels"][format!("com.docker.compose.{name}")] == own)
    };
    let is_replaced = items(&other["Names"])
        .iter()
        .any(|name| text(name).starts_with(&format!("{}-replaced", text(&container["Name"]))));
    has("project") && has("service") && has("oneoff") && other["Id"] != container["Id"] && !is_replaced
}

/// Whether a command line is that of a `docker compose up` that waits for its containers.
pub(super) fn is_attached_up(words: &[String]) -> bool {
    let has = |options: &[&str]| words.iter().any(|word| options.contains(&word.as_str()));
    let is_compose = words.iter().take(2).any(|word| word == "compose" || word.ends_with("docker-compose"));
    is_compose && has(&["up"]) && !has(&["-d", "--detach", "--wait"])
}

/// The services of ZooKeeper that Compose starts before this one.
pub(super) fn zookeeper_dependencies(container: &Value) -> Vec<&str> {
    let services = label(container, "depends_on").unwrap_or_default().split(',').filter_map(|it| it.split(':').next());
    services.filter(|name| is_of_zookeeper(name)).collect()
}

/// `spec` is what the node's container was created from. None if Compose has not created the `original` one.
pub(super) fn override_file(original: &Value, spec: &Value, node_dir: &Path) -> Option<String> {
    let (name, host) = (service(original)?, &spec["HostConfig"]);
    // Once a container has been created again, by Compose or by a run, its settings name such a volume. The operator's files do not.
    let is_generated = |name: &str| name.len() == 64 && name.bytes().all(|byte| byte.is_ascii_hexdigit());
    let mounts = || items(&original["Mounts"]).iter().map(|it| (text(&it["Name"]), text(&it["Destination"])));
    let anonymous = || mounts().filter(|(name, _)| is_generated(name));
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
    Some(format!("{HEADER}{file}"))
}

/// The override with another image and script. None unless it has exactly one service.
pub(super) fn with_program(file: &str, image: &str, script: &Path) -> Option<String> {
    let mut file: Value = serde_yaml_ng::from_str(file).ok()?;
    let services = file.get_mut("services")?.as_object_mut().filter(|services| services.len() == 1)?;
    let service = services.values_mut().next()?.as_object_mut()?;
    service.get_mut("labels")?.as_object_mut()?.insert(SCRIPT_LABEL.to_owned(), json!(script));
    service.extend([("image".to_owned(), json!(image)), ("entrypoint".to_owned(), json!(["/bin/sh", script]))]);
    Some(format!("{HEADER}{}", serde_yaml_ng::to_string(&file).ok()?))
}

/// Compose creates a container again if this label is not the ID of its service's image.
pub(super) fn note_image(spec: &mut Value, id: &str) {
    spec["Labels"].get_mut(IMAGE_LABEL).into_iter().for_each(|label| *label = id.into());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_anonymous_volume_stays_in_the_override_after_its_container_was_created_again() {
        let volume = "0a".repeat(32);
        let original = json!({
            "Config": {"Labels": {"com.docker.compose.service": "kafka"}},
            "HostConfig": {"Mounts": [{"Type": "volume", "Source": volume, "Target": "/kafka"}]},
            "Mounts": [{"Name": volume, "Destination": "/kafka"}, {"Name": "shop_keys", "Destination": "/keys"}],
        });
        let file: Value =
            serde_yaml_ng::from_str(&override_file(&original, &original, Path::new("/n")).unwrap()).unwrap();
        assert_eq!(file["services"]["kafka"]["volumes"][0], format!("{volume}:/kafka"));
        assert_eq!(file["volumes"], json!({volume: {"external": true}}));
    }

    #[test]
    fn another_program_leaves_the_rest_of_the_override() {
        let file = "services: {a: {image: old, labels: {own: x}, volumes: ['v:/v']}}\nvolumes: {v: {external: true}}";
        let new: Value = serde_yaml_ng::from_str(&with_program(file, "new", Path::new("/s")).unwrap()).unwrap();
        let labels = json!({"own": "x", SCRIPT_LABEL: "/s"});
        let service = json!({"image": "new", "entrypoint": ["/bin/sh", "/s"], "labels": labels, "volumes": ["v:/v"]});
        assert_eq!(new, json!({"services": {"a": service}, "volumes": {"v": {"external": true}}}));
        for file in ["", "[", "services: {a: 1}", "services: {a: {labels: []}}", "services: {a: {}, b: {}}"] {
            assert_eq!(with_program(file, "new", Path::new("/s")), None, "{file}");
        }
    }

    #[test]
    fn a_scaled_service_and_an_attached_up_are_recognized() {
        let labels = |service| json!({"com.docker.compose.project": "p", "com.docker.compose.service": service, "com.docker.compose.oneoff": "False"});
        let own = json!({"Id": "1", "Name": "/p-kafka-1", "Config": {"Labels": labels("kafka")}});
        let is_one = |(id, service)| is_replica(&own, &json!({"Id": id, "Labels": labels(service)}));
        assert_eq!([("1", "kafka"), ("2", "kafka"), ("3", "zookeeper")].map(is_one), [false, true, false]);
        let waits = |line: &str| is_attached_up(&line.split(' ').map(str::to_owned).collect::<Vec<_>>());
        let lines = [
            "docker compose -f a up",
            "python3 /usr/bin/docker-compose up",
            "docker-compose up -d",
            "ip link set a up",
        ];
        assert_eq!(lines.map(waits), [true, true, false, false]);
    }
}
