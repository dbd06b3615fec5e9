//! The file `inventory.properties`: how to reach each node's host, and what is installed there. Pure.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

use kedge_config::{Properties, kraft::property_line};
use kedge_metadata_state::BrokerId;
use kedge_plan::{
    procedure::Procedure,
    routes::Route,
    steps::{Setup, StepName, Target},
};
use kedge_report::view::quoted;
use serde::{Deserialize, Serialize};

/// A key with its default and its comment.
pub(crate) type Key = (&'static str, &'static str, &'static str);

/// Where Kedge's image has the binary.
pub(crate) const KEDGE_IN_IMAGE: &str = "/usr/bin/kedge";

pub const BOOTSTRAP_SERVERS: &str = "bootstrap.servers";
pub const BOOTSTRAP_CONTROLLERS: &str = "bootstrap.controllers";

pub const CLUSTER_ID: &str = "cluster.id";

const KEYS: [Key; 23] = [
    (CLUSTER_ID, "", "The ID of the cluster."),
    (BOOTSTRAP_SERVERS, "", "The brokers through which kedge rolling finds the cluster."),
    (BOOTSTRAP_CONTROLLERS, "", "The controllers, if the brokers do not list them."),
    ("connection", "ssh", "ssh, or local for a node on this machine. For pods, see docs/run-kubernetes.md."),
    ("ssh.config", "", "A file for ssh -F. By default, ssh reads your own configuration."),
    ("sudo", "true", "Whether to run Kedge with sudo on the hosts. systemd needs root."),
    ("kedge", "/opt/kedge/bin/kedge", "The kedge binary on the hosts, of the same version as on this machine."),
    ("unit", "kafka.service", "The systemd unit of a node. A broker that runs without a unit moves into this one."),
    ("hook", "", "A program on the host that stops and starts the node, instead of systemd."),
    ("container", "", "The name of a broker's Docker container, instead of a unit. See docs/run-docker.md."),
    ("kedge.image", "", "With container: Kedge's image, of the same version as on this machine."),
    ("kafka4.image", "", "With container: an image of Apache Kafka 4."),
    ("kafka4.image.home", "/opt/kafka", "With container: the installation in that image. Confluent's have /usr."),
    (
        "kafka.home",
        "/opt/kafka",
        "The Apache Kafka installation that the brokers run now. On the route apache, the controllers get it too.",
    ),
    ("kafka3.home", "/opt/kafka-3.9", "Apache Kafka 3.9, which you unpack on the hosts, with your plugins."),
    ("kafka4.home", "/opt/kafka-4", "Apache Kafka 4, which you unpack on the hosts."),
    ("kafka4.java.home", "", "JAVA_HOME for Apache Kafka 4, if the service's Java is older than 17."),
    ("directory", "/var/lib/kedge-run", "Where each host keeps the new files. The nodes keep running from there."),
    ("controller.user", "kafka", "The user of the separate controllers."),
    ("controller.kafka.opts", "", "Their KAFKA_OPTS."),
    ("controller.java.home", "", "Their JAVA_HOME, unless java is in /usr/bin or /usr/local/bin."),
    ("controller.classpath", "", "Their CLASSPATH, if your plugins need more than the installation's libs."),
    ("host", "", "The name for ssh, with USER@ if needed. These names come from the cluster, so check them."),
];

/// What manages a node's process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Service {
    Systemd {
        unit: String,
    },
    Hook {
        program: PathBuf,
    },
    Docker {
        container: String,
        /// Empty if a rolling operation has none. Some containers can restart without it.
        kedge_image: String,
        /// None if the node does not end on Apache Kafka 4.
        kafka_4_image: Option<String>,
    },
    /// Of a StatefulSet.
    Pod,
}

impl Service {
    /// Whether the new programs come from images, and are not installed on the host.
    pub fn has_images(&self) -> bool {
        matches!(self, Service::Docker { .. } | Service::Pod)
    }
}

/// The settings for one node. Its paths are those on its host. With images, those of the programs are in the images.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Host {
    pub name: String,
    /// Starts `kedge migrate host` there.
    #[serde(skip)]
    pub command: Vec<String>,
    pub service: Service,
    pub kedge: PathBuf,
    /// The Apache Kafka that a node runs in migration mode.
    pub kafka_home: PathBuf,
    pub kafka_4_home: PathBuf,
    pub kafka_4_java_home: Option<String>,
    pub directory: PathBuf,
    pub controller_user: String,
    pub controller_kafka_opts: String,
    /// `JAVA_HOME` and `CLASSPATH` of a separate controller, if they are set.
    pub controller_java_variables: BTreeMap<String, String>,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum InventoryError {
    #[error("{0:?} is not a key of the inventory, or names no node of the plan")]
    UnknownKey(String),
    #[error("{key} is {value:?}, but must be {expected}")]
    Invalid { key: String, value: String, expected: &'static str },
    #[error(
        "the nodes {0} and {1} have the same host and unit, or the same container; give each its own with node.ID.unit"
    )]
    SameService(BrokerId, BrokerId),
    #[error(
        "on Kubernetes, every node must be a broker that runs Apache Kafka; write the plan with --route combined or --route offline, and with voters on the brokers"
    )]
    NotForKubernetes,
    #[error(
        "the routes apache-brokers and apache are not available for containers; write the plan with another --route"
    )]
    NotForDocker,
    #[error("it names no node; add a line node.ID.host=HOST for each")]
    NoNodes,
}

/// The key of the Apache Kafka installation that the brokers run in migration mode.
fn home_key(procedure: &Procedure) -> &'static str {
    if procedure.position(StepName::FirstUpgrade).is_some() { "kafka3.home" } else { "kafka.home" }
}

/// The nodes that have a key of their own.
pub(crate) fn node_ids(file: &Properties) -> Result<BTreeSet<BrokerId>, InventoryError> {
    let id = |(key, _): (&str, &str)| key.strip_prefix("node.")?.split_once('.')?.0.parse().ok();
    Some(file.iter().filter_map(id).collect::<BTreeSet<_>>())
        .filter(|ids| !ids.is_empty())
        .ok_or(InventoryError::NoNodes)
}

/// The line of `bootstrap.servers` or `bootstrap.controllers`.
pub(crate) fn bootstrap_line(key: &str, procedure: &Procedure) -> String {
    if key == CLUSTER_ID {
        return property_line(key, &procedure.cluster_id);
    }
    let addresses = procedure.nodes.values().filter_map(|node| match key {
        BOOTSTRAP_SERVERS => node.broker_address.as_deref(),
        _ => node.voter_address.as_deref(),
    });
    property_line(key, &addresses.collect::<Vec<_>>().join(","))
}

/// The file that `kedge migrate plan` or `kedge rolling inventory` writes.
pub fn template(procedure: &Procedure) -> String {
    let is_rolling = procedure.rolling.is_some();
    let (command, page) = if is_rolling { ("rolling", "rolling") } else { ("migrate run", "run") };
    let mut text = format!(
        "# Check this file before you run kedge {command}. docs/{page}.md explains it.\n\
         # To set a key for one node only, put node.ID. before it, as in node.1.unit=kafka-a.service.\n"
    );
    let has_controllers = procedure.nodes.values().any(|node| node.is_new());
    for (key, default, comment) in KEYS {
        let line = match key {
            CLUSTER_ID | BOOTSTRAP_SERVERS | BOOTSTRAP_CONTROLLERS if !is_rolling => continue,
            CLUSTER_ID | BOOTSTRAP_SERVERS | BOOTSTRAP_CONTROLLERS => bootstrap_line(key, procedure),
            "kafka.home" | "kafka3.home"
                if !procedure.route.is_some_and(Route::keeps_apache_brokers) || key != home_key(procedure) =>
            {
                continue;
            }
            "controller.java.home" | "controller.classpath" if !procedure.has_apache_controllers() => continue,
            _ if key.starts_with("kafka4.") && procedure.target == Target::Apache3 => continue,
            _ if key.starts_with("controller.") && !has_controllers => continue,
            "controller.kafka.opts" => property_line(key, &procedure.paths.login_options.join(" ")),
            "host" => String::new(),
            _ => property_line(key, default),
        };
        text += &format!("\n# {comment}\n{line}");
    }
    for (id, node) in &procedure.nodes {
        text += &property_line(&format!("node.{id}.host"), &node.host);
        if node.is_new() {
            text += &format!("node.{id}.unit=kafka-controller-{id}.service\n");
        }
    }
    text
}

pub fn read(file: &Properties, procedure: &Procedure) -> Result<BTreeMap<BrokerId, Host>, InventoryError> {
    for (key, _) in file.iter() {
        let of_node = key.strip_prefix("node.").and_then(|rest| rest.split_once('.'));
        let is_node = |text: &str| {
            text.parse().is_ok_and(|id: BrokerId| id.to_string() == text && procedure.nodes.contains_key(&id))
        };
        let name = of_node.filter(|(id, _)| is_node(id)).map_or(key, |(_, name)| name);
        if !KEYS.iter().any(|(known, ..)| *known == name) {
            return Err(InventoryError::UnknownKey(key.to_owned()));
        }
    }
    let mut hosts = BTreeMap::new();
    let mut units: BTreeMap<(Vec<String>, String), BrokerId> = BTreeMap::new();
    for &node_id in procedure.nodes.keys() {
        let host = NodeKeys { known: &KEYS, file, node_id: Some(node_id) }.host(procedure, node_id)?;
        if let Service::Systemd { unit } | Service::Docker { container: unit, .. } = &host.service
            && let Some(other) = units.insert((host.command.clone(), unit.clone()), node_id)
        {
            return Err(InventoryError::SameService(other, node_id));
        }
        hosts.insert(node_id, host);
    }
    Ok(hosts)
}

pub(crate) struct NodeKeys<'a> {
    pub known: &'static [Key],
    pub file: &'a Properties,
    /// None for the keys that all nodes share.
    pub node_id: Option<BrokerId>,
}

impl NodeKeys<'_> {
    pub(crate) fn get(&self, key: &str) -> &str {
        let (_, default, _) = self.known.iter().find(|(known, ..)| *known == key).expect("the key is listed");
        let own = self.node_id.and_then(|id| self.file.get(&format!("node.{id}.{key}")));
        own.or(self.file.get(key)).unwrap_or(default).trim()
    }

    pub(crate) fn checked(
        &self,
        key: &'static str,
        expected: &'static str,
        is_valid: impl Fn(&str) -> bool,
    ) -> Result<String, InventoryError> {
        let value = self.get(key).to_owned();
        if is_valid(&value) {
            Ok(value)
        } else {
            let key = self.node_id.map_or(key.to_owned(), |id| format!("{key} of node {id}"));
            Err(InventoryError::Invalid { key, value, expected })
        }
    }

    /// One of the words in `A or B`, in lower case. As in Kafka's own files, the case of the value does not matter.
    fn choice(&self, key: &'static str, words: &'static str) -> Result<String, InventoryError> {
        let is_listed = |value: &str| words.split(" or ").any(|word| word.eq_ignore_ascii_case(value));
        Ok(self.checked(key, words, is_listed)?.to_lowercase())
    }

    /// A value that no program takes for an option, and no shell for syntax.
    fn name(&self, key: &'static str) -> Result<String, InventoryError> {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-:@".contains(c);
        self.checked(key, "a name of letters, digits and ._-:@", |value| {
            value.chars().all(is_plain) && !value.is_empty() && value.split('@').all(|part| !part.starts_with('-'))
        })
    }

    /// A path that needs no escaping in a unit file or in a reference to a config provider.
    pub(crate) fn path(&self, key: &'static str) -> Result<String, InventoryError> {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-+@/ ".contains(c);
        self.checked(key, "an absolute path of letters, digits, spaces and ._-+@", |value| {
            value.starts_with('/') && value.chars().all(is_plain)
        })
    }

    pub(crate) fn optional_path(&self, key: &'static str) -> Result<Option<String>, InventoryError> {
        (!self.get(key).is_empty()).then(|| self.path(key)).transpose()
    }

    fn command(&self) -> Result<Vec<String>, InventoryError> {
        let kedge = self.path("kedge")?;
        let uses_sudo = self.choice("sudo", "true or false")? == "true";
        let sudo: &[&str] = if uses_sudo { &["sudo", "-n", "--"] } else { &[] };
        let on_host = [sudo, &[&kedge, "migrate", "host"]].concat();
        if self.choice("connection", "ssh or local")? == "local" {
            return Ok(on_host.into_iter().map(str::to_owned).collect());
        }
        let options = ["BatchMode=yes", "ConnectTimeout=15", "ServerAliveInterval=10", "ServerAliveCountMax=3"];
        let mut command = vec!["ssh".to_owned(), "-T".to_owned()];
        command.extend(options.map(|option| format!("-o{option}")));
        command.extend(self.optional_path("ssh.config")?.map(|file| format!("-F{file}")));
        // ssh passes this to a shell. Everything else goes to standard input.
        let remote: Vec<String> = on_host.into_iter().map(quoted).collect();
        command.extend(["--".to_owned(), self.name("host")?, remote.join(" ")]);
        Ok(command)
    }

    pub(crate) fn image(&self, key: &'static str) -> Result<String, InventoryError> {
        self.checked(key, "the name of an image", |it| it.split_whitespace().count() == 1 && !it.starts_with('-'))
    }

    fn service(&self, procedure: &Procedure, id: BrokerId) -> Result<Service, InventoryError> {
        let node = &procedure.nodes[&id];
        let is_move_to_apache = procedure.is_move() && procedure.target == Target::Apache4;
        Ok(match self.optional_path("hook")? {
            Some(program) => Service::Hook { program: program.into() },
            None if self.get("container").is_empty() || node.is_new() => {
                Service::Systemd { unit: format!("{}.service", self.name("unit")?.trim_end_matches(".service")) }
            }
            None if node.keeps_apache_kafka => return Err(InventoryError::NotForDocker),
            None => Service::Docker {
                container: self.name("container")?,
                kedge_image: match self.get("kedge.image") {
                    "" if procedure.rolling.is_some() => String::new(),
                    _ => self.image("kedge.image")?,
                },
                kafka_4_image: (procedure.setups(id).any(|it| it == Setup::Apache4) || is_move_to_apache)
                    .then(|| self.image("kafka4.image"))
                    .transpose()?,
            },
        })
    }

    fn host(&self, procedure: &Procedure, id: BrokerId) -> Result<Host, InventoryError> {
        let service = self.service(procedure, id)?;
        let has_images = service.has_images();
        Ok(Host {
            name: self.name("host")?,
            command: self.command()?,
            service,
            kedge: if has_images { KEDGE_IN_IMAGE.into() } else { self.path("kedge")?.into() },
            kafka_home: self.path(home_key(procedure))?.into(),
            kafka_4_home: self.path(if has_images { "kafka4.image.home" } else { "kafka4.home" })?.into(),
            kafka_4_java_home: self.optional_path("kafka4.java.home")?.filter(|_| !has_images),
            directory: self.path("directory")?.into(),
            controller_user: self.name("controller.user")?,
            controller_kafka_opts: self.get("controller.kafka.opts").to_owned(),
            controller_java_variables: [("JAVA_HOME", "controller.java.home"), ("CLASSPATH", "controller.classpath")]
                .into_iter()
                .filter(|(_, key)| !self.get(key).is_empty())
                .map(|(name, key)| (name.to_owned(), self.get(key).to_owned()))
                .collect(),
        })
    }
}
