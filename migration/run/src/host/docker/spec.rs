//! Derives the specifications of a broker's containers from the description of its original one. Pure.
//!
//! Every later container gets what the engine had chosen for the original as a fixed setting: its anonymous volumes, its host name and
//! its published ports. Some images derive the broker's ID, its log directory or its advertised port from those.

use std::path::{Path, PathBuf};

use serde_json::{Map, Value, json};

use crate::protocol::{Launch, PodFacts, Volume};

/// Has the path of the start script. The original container lacks it.
pub(super) const SCRIPT_LABEL: &str = "kedge.run.script";
const STOP_SECONDS_MIN: u64 = 180;
/// A task's own temporary directory, because the root file system may be read-only.
const TASK_TMP: &str = "/run/kedge-task";

pub(super) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(super) fn entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn append(list: &mut Value, more: impl IntoIterator<Item = Value>) {
    *list = items(list).iter().cloned().chain(more).collect();
}

/// The volumes that the container's settings do not name: an image, or an option without a source, has asked for them.
fn anonymous_volumes(container: &Value) -> impl Iterator<Item = &Value> {
    let host = &container["HostConfig"];
    let is_named = |mount: &Value| {
        let in_binds = items(&host["Binds"]).iter().any(|bind| text(bind).split(':').next() == mount["Name"].as_str());
        in_binds || items(&host["Mounts"]).iter().any(|it| it["Source"] == mount["Name"])
    };
    items(&container["Mounts"]).iter().filter(move |mount| mount["Type"] == "volume" && !is_named(mount))
}

/// The published ports, each with the host's port that it has. An unspecified address stays unspecified.
fn published_ports(container: &Value) -> Map<String, Value> {
    let mut ports: Map<String, Value> =
        container["HostConfig"]["PortBindings"].as_object().cloned().unwrap_or_default();
    for (port, actual) in entries(&container["NetworkSettings"]["Ports"]).filter(|(_, it)| !items(it).is_empty()) {
        let bindings = ports.entry(port).or_insert_with(|| json!([{"HostIp": "", "HostPort": ""}]));
        let fixed: Vec<Value> = items(bindings).iter().map(|it| it["HostPort"].clone()).collect();
        let chosen = items(actual).iter().map(|it| &it["HostPort"]).find(|port| !fixed.contains(port));
        let is_open = |binding: &&mut Value| text(&binding["HostPort"]).parse::<u16>().unwrap_or(0) == 0;
        for (binding, port) in bindings.as_array_mut().into_iter().flatten().filter(is_open).zip(chosen) {
            binding["HostPort"] = port.clone();
        }
    }
    ports
}

/// The original container again.
pub(super) fn original(container: &Value) -> Value {
    let mut spec = container["Config"].clone();
    spec["HostConfig"] = container["HostConfig"].clone();
    spec["HostConfig"]["PortBindings"] = published_ports(container).into();
    let pin = |it: &Value| json!({"Type": "volume", "Source": it["Name"], "Target": it["Destination"], "ReadOnly": it["RW"] == false});
    let pinned: Vec<Value> = anonymous_volumes(container).map(pin).collect();
    let is_pinned = |target: &str| pinned.iter().any(|it| it["Target"] == target);
    let host = &mut spec["HostConfig"];
    host["Binds"] = items(&host["Binds"]).iter().filter(|bind| !is_pinned(text(bind))).cloned().collect();
    host["Mounts"] =
        items(&host["Mounts"]).iter().filter(|it| !is_pinned(text(&it["Target"]))).chain(&pinned).cloned().collect();
    // The engine reports a link as `/other:/this/alias`, and accepts it as `other:alias`.
    let link = |link: &Value| {
        Some(format!("{}:{}", text(link).split_once(':')?.0.trim_start_matches('/'), text(link).rsplit('/').next()?))
    };
    host["Links"] = items(&host["Links"]).iter().filter_map(link).collect();
    let endpoint = |it: &Value| -> Value {
        ["NetworkID", "IPAMConfig", "Aliases", "Links", "DriverOpts"]
            .into_iter()
            .map(|key| (key, it[key].clone()))
            .collect()
    };
    let networks = entries(&container["NetworkSettings"]["Networks"]).map(|(name, it)| (name.clone(), endpoint(it)));
    spec["NetworkingConfig"] = json!({"EndpointsConfig": networks.collect::<Value>()});
    spec
}

/// The container again, with another image. It loses the variables and labels of its own, whose settings `former` has.
pub(super) fn successor(container: &Value, former: &Value, image: &str, script: Option<&Path>) -> Value {
    let mut spec = original(container);
    spec["Image"] = image.into();
    spec["Env"] = items(&spec["Env"]).iter().filter(|it| !items(&former["Env"]).contains(it)).cloned().collect();
    let labels = entries(&spec["Labels"]).filter(|(name, value)| former["Labels"][name] != **value);
    spec["Labels"] = labels.map(|(name, value)| (name.clone(), value.clone())).collect();
    if let Some(script) = script {
        (spec["Entrypoint"], spec["Labels"][SCRIPT_LABEL]) = (json!(["/bin/sh", script]), json!(script));
    }
    spec
}

pub(super) fn facts(container: &Value) -> PodFacts {
    let volume = |mount: &Value| if mount["Type"] == "tmpfs" { Volume::Temporary } else { Volume::Persistent };
    let mounts =
        items(&container["Mounts"]).iter().map(|mount| (PathBuf::from(text(&mount["Destination"])), volume(mount)));
    let in_memory = entries(&container["HostConfig"]["Tmpfs"]).map(|(path, _)| (path.into(), Volume::Temporary));
    let chosen = entries(&container["NetworkSettings"]["Networks"])
        .filter(|(_, it)| text(&it["IPAMConfig"]["IPv4Address"]).is_empty());
    let addresses = chosen.map(|(_, it)| text(&it["IPAddress"]).to_owned()).filter(|address| !address.is_empty());
    PodFacts { mounts: mounts.chain(in_memory).collect(), changing_addresses: addresses.collect() }
}

/// A volume of `image` that would get a new, empty one, and so hide what a mount of the container has there.
pub(super) fn hiding_volume<'a>(container: &Value, image: &'a Value) -> Option<&'a String> {
    let targets: Vec<&Path> =
        items(&container["Mounts"]).iter().map(|mount| Path::new(text(&mount["Destination"]))).collect();
    let hides = |path: &Path| !targets.contains(&path) && targets.iter().any(|target| path.starts_with(target));
    entries(&image["Config"]["Volumes"]).map(|(path, _)| path).find(|path| hides(Path::new(path)))
}

/// The port of a voter's address, if other nodes reach that through the host, and it is not published yet.
pub(super) fn port_to_publish(container: &Value, voter: (&str, u16)) -> Option<u16> {
    let (host, port) = voter;
    let networks = || entries(&container["NetworkSettings"]["Networks"]).map(|(_, it)| it);
    let own = [&container["Name"], &container["Config"]["Hostname"]].into_iter();
    let mut own = own.chain(networks().flat_map(|it| items(&it["Aliases"]).iter().chain([&it["IPAddress"]])));
    let ports = published_ports(container);
    let is_direct = own.any(|name| text(name).trim_start_matches('/') == host);
    (!is_direct && !ports.is_empty() && !ports.contains_key(&format!("{port}/tcp"))).then_some(port)
}

/// The host's address at which a further port is published: that of the broker's own port. Empty for all addresses.
pub(super) fn host_address(container: &Value, broker_port: Option<u16>) -> String {
    let ports = published_ports(container);
    let own = ports.values().flat_map(items).find(|binding| text(&binding["HostPort"]).parse().ok() == broker_port);
    own.map(|binding| text(&binding["HostIp"]).to_owned()).unwrap_or_default()
}

/// What a new container runs.
pub(super) struct Program<'a> {
    pub image: &'a str,
    /// The variables of the original image, which do not suit another.
    pub image_variables: &'a Value,
    pub launch: &'a Launch,
    /// The node's directory, in the container and on the host. They differ in a check, which leaves the real one unchanged.
    /// None if it needs no further mount.
    pub node_dir: Option<(&'a Path, &'a Path)>,
}

/// The node cannot change its directory, from which root takes orders, except for `files`.
fn with_program(container: &Value, program: &Program<'_>, command: Value) -> Value {
    let mut spec = original(container);
    let Launch { uid, gid, groups, .. } = program.launch;
    spec["Env"] =
        items(&spec["Env"]).iter().filter(|it| !items(program.image_variables).contains(it)).cloned().collect();
    let own = json!({
        "Image": program.image, "Entrypoint": command, "Cmd": [], "User": format!("{uid}:{gid}"), "WorkingDir": "/", "Volumes": null,
        "Healthcheck": {"Test": ["NONE"]}, "StopSignal": "SIGTERM",
    });
    entries(&own).for_each(|(key, value)| spec[key] = value.clone());
    spec["HostConfig"]["GroupAdd"] = groups.iter().map(u32::to_string).collect();
    append(&mut spec["HostConfig"]["Binds"], program.node_dir.into_iter().flat_map(own_binds).map(Value::from));
    spec
}

/// With SELinux, `z` lets containers use the directory.
pub(super) fn own_binds((inside, outside): (&Path, &Path)) -> [String; 2] {
    let (inside, outside) = (inside.display(), outside.display());
    [format!("{outside}:{inside}:ro,z"), format!("{outside}/files:{inside}/files:z")]
}

/// How a node differs from its original container, besides its program.
pub(super) struct Changes<'a> {
    pub script: &'a Path,
    /// With the address of the host.
    pub published_port: Option<(String, u16)>,
    /// The original's health check may need its image. The new one looks for this listening port.
    pub listener_port: Option<u16>,
    pub stays_stopped: bool,
    pub needs_zookeeper: bool,
}

pub(super) fn node(container: &Value, program: &Program<'_>, changes: &Changes<'_>) -> Value {
    let mut spec = with_program(container, program, json!(["/bin/sh", changes.script]));
    spec["Labels"][SCRIPT_LABEL] = json!(changes.script);
    spec["StopTimeout"] = spec["StopTimeout"].as_u64().unwrap_or(0).max(STOP_SECONDS_MIN).into();
    let health = &container["Config"]["Healthcheck"];
    if let Some(port) = changes.listener_port.filter(|_| health["Test"][0].as_str().is_some_and(|kind| kind != "NONE"))
    {
        spec["Healthcheck"] = health.clone();
        spec["Healthcheck"]["Test"] =
            json!(["CMD-SHELL", format!("grep -qs ':{port:04X} 0*:0000 0A' /proc/net/tcp /proc/net/tcp6")]);
    }
    if let Some((address, port)) = &changes.published_port {
        spec["ExposedPorts"][format!("{port}/tcp")] = json!({});
        spec["HostConfig"]["PortBindings"][format!("{port}/tcp")] =
            json!([{"HostIp": address, "HostPort": port.to_string()}]);
    }
    if changes.stays_stopped {
        spec["HostConfig"]["RestartPolicy"] = json!({"Name": "no"});
    }
    if !changes.needs_zookeeper {
        remove_zookeeper(&mut spec);
    }
    spec
}

/// A container does not start while one that it links to is stopped.
pub(super) fn remove_zookeeper(spec: &mut Value) {
    let without =
        |links: &mut Value| *links = items(links).iter().filter(|it| !is_of_zookeeper(text(it))).cloned().collect();
    without(&mut spec["HostConfig"]["Links"]);
    let endpoints = spec["NetworkingConfig"]["EndpointsConfig"].as_object_mut().into_iter().flatten();
    endpoints.for_each(|(_, endpoint)| without(&mut endpoint["Links"]));
}

pub(super) fn is_of_zookeeper(name: &str) -> bool {
    let words = name.split(|c: char| !c.is_ascii_alphabetic());
    words.map(str::to_lowercase).any(|word| word.starts_with("zoo") || word == "zk")
}

/// A temporary container with the node's volumes and networks, and none of its names, addresses or ports. Its output is not logged.
pub(super) fn task(
    container: &Value,
    program: &Program<'_>,
    command: &[&str],
    variables: impl Iterator<Item = String>,
) -> Value {
    let mut spec = with_program(container, program, json!(command));
    append(&mut spec["Env"], variables.chain([format!("TMPDIR={TASK_TMP}")]).map(Value::from));
    let own = json!({
        "Hostname": "", "MacAddress": "", "Labels": {}, "ExposedPorts": {}, "Tty": false, "OpenStdin": true, "StdinOnce": true,
        "AttachStdin": true, "AttachStdout": true, "AttachStderr": true,
    });
    entries(&own).for_each(|(key, value)| spec[key] = value.clone());
    let host = json!({"PortBindings": {}, "PublishAllPorts": false, "RestartPolicy": {"Name": "no"}, "AutoRemove": true, "LogConfig": {"Type": "none"}});
    entries(&host).for_each(|(key, value)| spec["HostConfig"][key] = value.clone());
    spec["HostConfig"]["Tmpfs"][TASK_TMP] = "mode=1777".into();
    for (_, endpoint) in spec["NetworkingConfig"]["EndpointsConfig"].as_object_mut().into_iter().flatten() {
        (endpoint["Aliases"], endpoint["IPAMConfig"]) = (Value::Null, Value::Null);
    }
    spec
}

#[cfg(test)]
mod tests {
    use super::*;

    fn container() -> Value {
        json!({
            "Name": "/shop-kafka-1",
            "Config": {"Hostname": "4f2a", "Env": ["PATH=/old", "KAFKA_OPTS=-Da=b"], "Volumes": {"/kafka": {}}},
            "HostConfig": {
                "Binds": ["named:/named", "/host:/bound:ro"],
                "Mounts": [{"Type": "volume", "Target": "/unnamed"}],
                "PortBindings": {"9092/tcp": [{"HostIp": "", "HostPort": ""}], "9999/tcp": [{"HostIp": "127.0.0.1", "HostPort": "9999"}]},
                "Links": ["/zookeeper:/shop-kafka-1/zk", "/db:/shop-kafka-1/db"],
            },
            "Mounts": [
                {"Type": "volume", "Name": "a1", "Destination": "/kafka", "RW": true},
                {"Type": "volume", "Name": "b2", "Destination": "/unnamed", "RW": true},
                {"Type": "volume", "Name": "named", "Destination": "/named", "RW": true},
                {"Type": "bind", "Destination": "/bound", "RW": false},
            ],
            "NetworkSettings": {
                "Ports": {"9092/tcp": [{"HostIp": "0.0.0.0", "HostPort": "32768"}], "9999/tcp": [{"HostPort": "9999"}], "1/tcp": null},
                "Networks": {"shop": {"Aliases": ["kafka"], "IPAddress": "172.18.0.3"}},
            },
        })
    }

    #[test]
    fn what_the_engine_has_chosen_is_pinned() {
        let spec = original(&container());
        let mounts: Vec<_> =
            items(&spec["HostConfig"]["Mounts"]).iter().map(|it| (text(&it["Source"]), text(&it["Target"]))).collect();
        assert_eq!(mounts, [("a1", "/kafka"), ("b2", "/unnamed")]);
        assert_eq!(spec["HostConfig"]["PortBindings"]["9092/tcp"], json!([{"HostIp": "", "HostPort": "32768"}]));
        assert_eq!(spec["HostConfig"]["PortBindings"].as_object().unwrap().len(), 2);
        assert_eq!(
            (text(&spec["Hostname"]), &spec["HostConfig"]["Links"]),
            ("4f2a", &json!(["zookeeper:zk", "db:db"]))
        );
    }

    #[test]
    fn a_task_answers_to_none_of_the_brokers_names_or_ports() {
        let (launch, dir) = (Launch::default(), Path::new("/run/node"));
        let program = Program {
            image: "kedge",
            image_variables: &json!(["PATH=/old"]),
            launch: &launch,
            node_dir: Some((dir, dir)),
        };
        let spec = task(&container(), &program, &["kedge"], std::iter::empty()).to_string();
        assert!(!["4f2a", "32768", "[\"kafka\"]", "PATH=/old"].iter().any(|part| spec.contains(part)), "{spec}");
        assert!(spec.contains("KAFKA_OPTS=-Da=b") && spec.contains("/run/node:/run/node:ro"), "{spec}");
    }

    #[test]
    fn a_successor_keeps_the_volumes_and_loses_the_settings_of_the_former_image() {
        let mut present = container();
        present["Config"]["Labels"] = json!({"version": "1", "team": "a"});
        let former = json!({"Env": ["PATH=/old"], "Labels": {"version": "1", "team": "none"}});
        let spec = successor(&present, &former, "new", None);
        assert_eq!((&spec["Env"], &spec["Labels"]), (&json!(["KAFKA_OPTS=-Da=b"]), &json!({"team": "a"})));
        assert_eq!((text(&spec["Image"]), &spec["HostConfig"]), ("new", &original(&present)["HostConfig"]));
    }

    #[test]
    fn a_volume_of_the_new_image_must_not_hide_the_data() {
        let hiding = |path: &str| hiding_volume(&container(), &json!({"Config": {"Volumes": {path: {}}}})).is_some();
        assert_eq!(["/kafka/data", "/kafka", "/var/lib/kafka/data"].map(hiding), [true, false, false]);
    }

    #[test]
    fn a_voters_port_is_published_only_if_its_address_is_the_hosts() {
        let published = |host| port_to_publish(&container(), (host, 9093));
        assert_eq!(["docker1", "kafka", "shop-kafka-1", "172.18.0.3"].map(published), [Some(9093), None, None, None]);
        assert_eq!([32768, 9999, 1].map(|port| host_address(&container(), Some(port))), ["", "127.0.0.1", ""]);
    }
}
