//! Kedge controllers whose voters change, and the tools that change them.

use std::collections::BTreeMap;

use kedge_real_parts::{ClassPath, JavaTool, KafkaConfig, KedgeProcess, TEST_CLUSTER_ID, TestSite, ToolOutput};
use serde_json::Value;

use super::{Kedge, SOON, cluster::node_id, node::Node, tools::run_tool, wait_for};

/// Which implementation of `kafka-metadata-quorum.sh` to run.
#[derive(Clone, Copy, Debug)]
pub enum Tool {
    Kedge,
    Apache(ClassPath),
}

/// What `describe --status` prints.
#[derive(Debug)]
pub struct Described {
    pub leader_id: i32,
    /// Directory IDs by node ID.
    pub voters: BTreeMap<i32, String>,
    pub observer_ids: Vec<i32>,
}

impl Described {
    pub fn parse(status: &str) -> Described {
        let field = |name: &str| -> Value {
            serde_json::from_str(status.lines().find_map(|line| line.strip_prefix(name)).unwrap()).unwrap()
        };
        let id = |value: &Value| value.as_i64().unwrap() as i32;
        let voter = |voter: &Value| (id(&voter["id"]), voter["directoryId"].as_str().unwrap_or_default().to_owned());
        Described {
            leader_id: id(&field("LeaderId:")),
            voters: field("CurrentVoters:").as_array().unwrap().iter().map(voter).collect(),
            observer_ids: field("CurrentObservers:").as_array().unwrap().iter().map(|it| id(&it["id"])).collect(),
        }
    }
}

pub struct DynamicQuorum {
    pub site: TestSite,
    /// Every controller that the test may start, without `controller.quorum.voters`.
    pub configs: BTreeMap<i32, KafkaConfig>,
    pub running: BTreeMap<i32, Kedge>,
}

/// The `host:port` of a controller.
pub fn address(config: &KafkaConfig) -> String {
    config.properties().get("listeners").unwrap().split_once("://").unwrap().1.to_owned()
}

/// The same node, finding the quorum through these addresses.
pub fn with_bootstrap_servers(config: KafkaConfig, addresses: &str) -> KafkaConfig {
    config.without("controller.quorum.voters").with("controller.quorum.bootstrap.servers", addresses)
}

impl DynamicQuorum {
    /// Starts nothing. Every controller has the addresses of all as its bootstrap servers.
    pub fn new(site: &TestSite, node_ids: &[i32]) -> DynamicQuorum {
        let configs = KafkaConfig::kraft_controllers(site, node_ids).unwrap();
        let addresses = configs.iter().map(address).collect::<Vec<_>>().join(",");
        let configs = configs.into_iter().map(|config| with_bootstrap_servers(config, &addresses));
        DynamicQuorum {
            site: site.clone(),
            configs: node_ids.iter().copied().zip(configs).collect(),
            running: [].into(),
        }
    }

    /// Formats a controller with these flags, and starts it.
    pub fn start(&mut self, id: i32, format_flags: &[&str]) {
        Kedge::format(&self.site, &self.configs[&id], TEST_CLUSTER_ID, format_flags);
        self.start_formatted(id);
    }

    pub fn start_formatted(&mut self, id: i32) {
        let mut node = Kedge::spawn_formatted(&self.site, self.configs[&id].clone());
        node.wait_until_started();
        self.running.insert(id, node);
    }

    pub fn stop(&mut self, id: i32) {
        self.running.remove(&id).unwrap().stop();
    }

    /// The flag with which a tool reaches the running controllers.
    pub fn controllers(&self) -> [String; 2] {
        let addresses: Vec<String> = self.running.values().map(|node| address(&node.config)).collect();
        ["--bootstrap-controller".to_owned(), addresses.join(",")]
    }

    pub fn run(&self, tool: Tool, target: &[String; 2], args: &[&str]) -> ToolOutput {
        let args = target.iter().map(String::as_str).chain(args.iter().copied());
        match tool {
            Tool::Kedge => KedgeProcess::run(&self.site, ["metadata-quorum"].into_iter().chain(args), SOON),
            Tool::Apache(version) => JavaTool::new(&self.site, "org.apache.kafka.tools.MetadataQuorumCommand")
                .of_version(version)
                .args(args)
                .run(),
        }
        .unwrap()
    }

    /// Waits for a leader.
    pub fn describe(&self) -> Described {
        let describe = || self.run(Tool::Kedge, &self.controllers(), &["describe", "--status"]).success().ok();
        Described::parse(&wait_for("the quorum has a leader", describe))
    }

    pub fn try_add(&self, id: i32, tool: Tool, target: &[String; 2]) -> ToolOutput {
        let file = self.configs[&id].write().unwrap().display().to_string();
        self.run(tool, target, &["--command-config", &file, "add-controller"])
    }

    pub fn add(&self, id: i32, tool: Tool, target: &[String; 2]) {
        let printed = self.try_add(id, tool, target).success().unwrap();
        let directory_id = &self.describe().voters[&id];
        let endpoint = address(&self.configs[&id]);
        let expected =
            format!("Added controller {id} with directory id {directory_id} and endpoints: CONTROLLER://{endpoint}");
        assert_eq!(printed.trim(), expected, "{tool:?}");
    }

    pub fn remove(&self, id: i32, tool: Tool, target: &[String; 2]) {
        let directory_id = &self.describe().voters[&id];
        let args = ["remove-controller", "--controller-id", &id.to_string(), "--controller-directory-id", directory_id];
        let printed = self.run(tool, target, &args).success().unwrap();
        // Kedge prints what Apache Kafka 3.9 does.
        let gap = if matches!(tool, Tool::Apache(ClassPath::Kafka4_4_0)) { " " } else { "  " };
        assert_eq!(
            printed.trim(),
            format!("Removed{gap}KRaft controller {id} with directory id {directory_id}"),
            "{tool:?}"
        );
        assert!(!self.describe().voters.contains_key(&id));
    }
}

/// The flag with which a tool goes through a broker.
pub fn through(broker: &str) -> [String; 2] {
    ["--bootstrap-server".to_owned(), broker.to_owned()]
}

/// The finalized `kraft.version` that a broker reports.
pub fn kraft_version(site: &TestSite, broker: &str) -> String {
    let described = run_tool(site, broker, "features describe");
    let line = described.lines().find(|line| line.contains("kraft.version")).unwrap();
    line.split('\t').find_map(|field| field.strip_prefix("FinalizedVersionLevel: ")).unwrap().to_owned()
}

fn is_controller(config: &KafkaConfig) -> bool {
    config.properties().get("process.roles") == Some("controller")
}

/// Separate controllers and brokers as a new dynamic quorum, each with the flags of its `storage format`.
pub fn prepare(configs: Vec<KafkaConfig>) -> Vec<(KafkaConfig, String)> {
    let controllers = || configs.iter().filter(|config| is_controller(config));
    let addresses = Vec::from_iter(controllers().map(address)).join(",");
    let voter = |config| format!("{id}@{}:directoryOfVoter{id}xA", address(config), id = node_id(config));
    let voters = Vec::from_iter(controllers().map(voter)).join(",");
    let with_flags = |config: KafkaConfig| {
        let flags = if is_controller(&config) { format!("-I {voters}") } else { "-N".to_owned() };
        (with_bootstrap_servers(config, &addresses), flags)
    };
    configs.into_iter().map(with_flags).collect()
}

/// Starts such a quorum. `start` gets each node with its flags.
pub fn create(configs: Vec<KafkaConfig>, start: impl Fn(KafkaConfig, &[&str]) -> Node) -> Vec<Node> {
    let start = |(config, flags): (KafkaConfig, String)| start(config, &Vec::from_iter(flags.split(' ')));
    let mut nodes: Vec<Node> = prepare(configs).into_iter().map(start).collect();
    nodes.iter_mut().for_each(Node::wait_until_started);
    nodes
}

/// The same on Apache Kafka 4.4.
pub fn create_on_apache_kafka(site: &TestSite, configs: Vec<KafkaConfig>) -> Vec<Node> {
    create(configs, |config, flags| {
        format_on_apache_kafka(site, &config, &flags.join(" "));
        Node::Apache(config.with_version(ClassPath::Kafka4_4_0).start_without_waiting().unwrap())
    })
}

/// Formats a node with Apache Kafka 4.4, at its default levels.
pub fn format_on_apache_kafka(site: &TestSite, config: &KafkaConfig, flags: &str) {
    let file = config.write().unwrap();
    let line = format!("format -t {TEST_CLUSTER_ID} -c {} {flags}", file.display());
    JavaTool::storage(site).of_version(ClassPath::Kafka4_4_0).args(line.split(' ')).run().unwrap().success().unwrap();
}
