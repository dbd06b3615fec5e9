//! A KRaft cluster whose nodes change between Kedge and Apache Kafka 4, and the operator's commands for that.

use std::path::PathBuf;

use kedge_real_parts::{ClassPath, JavaTool, KafkaConfig, KedgeProcess, Properties, TestSite, ToolOutput};
use serde_json::Value;

use super::{
    Kedge, SOON,
    cluster::{Cluster, broker_properties, node_id, with_all, with_two_log_dirs},
    metadata_watch::{MetadataWatch, Watched},
    secured::{Credentials, PLAIN, SCRAM, STANDARD_AUTHORIZER},
    wait_for,
};
use crate::node::Node;

/// What a passive voter logs when it converts its log without an operator.
pub const TAKES_BACK: &str = "the passive voters take it back";

/// Three controllers and two brokers with an authorizer. The nodes authenticate with SASL over TLS, as the super user `node`. Each broker
/// also has a plaintext listener.
pub fn secured_configs(site: &TestSite, credentials: &Credentials, settings: &Properties) -> Vec<KafkaConfig> {
    let node = "user_node=\"hare\" username=\"node\" password=\"hare\"";
    let common = credentials
        .stores_of("node")
        .merged(settings)
        .with("ssl.keystore.type", "PKCS12")
        .with("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL,CONTROLLER:SASL_SSL")
        .with("authorizer.class.name", STANDARD_AUTHORIZER)
        .with("super.users", "User:node;User:ANONYMOUS")
        .with("sasl.mechanism.controller.protocol", "PLAIN")
        .with("listener.name.controller.sasl.enabled.mechanisms", "PLAIN")
        .with("listener.name.controller.plain.sasl.jaas.config", format!("{PLAIN} {node};"));
    let controllers = KafkaConfig::kraft_controllers(site, &[3000, 3001, 3002]).unwrap();
    let brokers = [1, 2].map(|id| {
        let config = KafkaConfig::kraft_broker(site, id, controllers[0].voters()).unwrap();
        let listeners = format!("PLAINTEXT://{},SECURE://127.0.0.1:{}", config.bootstrap(), site.next_port());
        with_two_log_dirs(with_all(config, &broker_properties(2)))
            .0
            .without("controlled.shutdown.enable")
            .with("listeners", listeners)
            .with("inter.broker.listener.name", "SECURE")
            .with("sasl.mechanism.inter.broker.protocol", "PLAIN")
            .with("listener.name.secure.sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512")
            .with("listener.name.secure.plain.sasl.jaas.config", format!("{PLAIN} {node};"))
            .with("listener.name.secure.scram-sha-512.sasl.jaas.config", format!("{SCRAM};"))
            .with("transaction.state.log.replication.factor", 2)
    });
    controllers.into_iter().chain(brokers).map(|config| with_all(config, &common)).collect()
}

/// A cluster in a handover. Its methods identify nodes by ID.
pub struct Handover {
    pub site: TestSite,
    pub cluster_id: String,
    pub version: ClassPath,
    /// The `--command-config` of every command, if it has to authenticate.
    pub login: Option<String>,
    pub voter_ids: Vec<i32>,
    pub broker_ids: Vec<i32>,
    /// `--bootstrap-controller` of every command.
    pub controllers: String,
    nodes: Vec<Node>,
}

impl Handover {
    pub fn of_cluster(cluster: Cluster, cluster_id: &str, version: ClassPath) -> Handover {
        let nodes = cluster.controllers.into_iter().chain(cluster.brokers).map(Node::Kedge).collect();
        Handover::of_nodes(&cluster.site, nodes, cluster_id, version)
    }

    pub fn of_nodes(site: &TestSite, nodes: Vec<Node>, cluster_id: &str, version: ClassPath) -> Handover {
        let with_role = |role: &str| {
            let has_role =
                |config: &&KafkaConfig| config.properties().get("process.roles").unwrap_or("broker").contains(role);
            nodes.iter().map(Node::config).filter(has_role).map(node_id).collect()
        };
        let (voter_ids, broker_ids) = (with_role("controller"), with_role("broker"));
        let voters = nodes.iter().map(|node| node.config().voters()).find(|voters| !voters.is_empty());
        let addresses = voters.unwrap_or_default().split(',').filter_map(|voter| Some(voter.split_once('@')?.1));
        let dynamic = nodes.iter().find_map(|it| it.config().properties().get("controller.quorum.bootstrap.servers"));
        Handover {
            site: site.clone(),
            cluster_id: cluster_id.to_owned(),
            version,
            login: None,
            voter_ids,
            broker_ids,
            controllers: dynamic.map_or_else(|| addresses.collect::<Vec<_>>().join(","), str::to_owned),
            nodes,
        }
    }

    /// For a cluster whose brokers have ZooKeeper-mode files, and whose first brokers are the voters at the addresses in `controllers`.
    pub fn of_brokers(cluster: Cluster, controllers: &str, cluster_id: &str, version: ClassPath) -> Handover {
        let voter_ids = (1..).take(controllers.split(',').count()).collect();
        Handover {
            voter_ids,
            controllers: controllers.to_owned(),
            ..Handover::of_cluster(cluster, cluster_id, version)
        }
    }

    pub fn config(&self, id: i32) -> &KafkaConfig {
        self.nodes.iter().map(Node::config).find(|config| node_id(config) == id).unwrap()
    }

    pub fn node(&mut self, id: i32) -> &mut Node {
        self.nodes.iter_mut().find(|node| node_id(node.config()) == id).unwrap()
    }

    pub fn bootstrap(&self) -> String {
        self.broker_ids.iter().map(|id| self.config(*id).bootstrap()).collect::<Vec<_>>().join(",")
    }

    /// Runs `kedge handover VERB … ARGS` and waits for it to exit.
    pub fn command(&self, verb: &str, args: &[&str]) -> ToolOutput {
        let login = self.login.iter().flat_map(|file| ["--command-config", file]);
        let args =
            ["handover", verb, "--bootstrap-controller", &self.controllers].into_iter().chain(args.iter().copied());
        KedgeProcess::run(&self.site, args.chain(login), SOON * 2).unwrap()
    }

    /// The same with `--execute`.
    pub fn execute(&self, verb: &str, args: &[&str]) -> ToolOutput {
        self.command(verb, &[args, &["--execute", "--cluster", &self.cluster_id]].concat())
    }

    /// What a command prints with `--json`.
    pub fn json(&self, verb: &str) -> Value {
        let output = self.command(verb, &["--json"]);
        serde_json::from_str(&output.stdout).unwrap_or_else(|_| panic!("{verb}: {}", output.stderr))
    }

    /// Waits until `kedge` or `apache-kafka` leads, and every voter answers and has reached the leader's epoch. Returns the leader.
    pub fn wait_until_led_by(&self, program: &str) -> i32 {
        let mut wanted_offset = None;
        wait_for(format!("a complete quorum that {program} leads"), || {
            let status = self.json("status");
            let voters = status["voters"].as_array().unwrap();
            let leader = voters.iter().find(|voter| voter["role"] == "leader" && voter["runs"] == program);
            let leader = leader.filter(|_| status["led_by"] == program).ok_or_else(|| status.to_string())?;
            let wanted = *wanted_offset.get_or_insert(leader["log_end_offset"].as_i64());
            let is_ready = |voter: &Value| {
                let roles = if voter["runs"] == program || program == "kedge" {
                    ["leader", "follower"]
                } else {
                    ["passive", "released"]
                };
                let has_role = roles.iter().any(|role| voter["role"] == *role);
                has_role && voter["log_end_offset"].as_i64() >= wanted
            };
            if voters.iter().all(is_ready) {
                Ok(leader["id"].as_i64().unwrap() as i32)
            } else {
                Err(status.to_string())
            }
        })
    }

    /// The voters with the leader last.
    pub fn followers_first(&self, program: &str) -> Vec<i32> {
        let leader_id = self.wait_until_led_by(program);
        self.voter_ids.iter().copied().filter(|id| *id != leader_id).chain([leader_id]).collect()
    }

    /// Where a node's properties for Apache Kafka 4 are written.
    pub fn new_file(&self, id: i32) -> PathBuf {
        self.site.directory().join(format!("apache-4-{id}.properties"))
    }

    /// Converts every node's properties.
    pub fn write_files(&self) {
        for config in self.nodes.iter().map(Node::config) {
            let [from, to] =
                [config.write().unwrap(), self.new_file(node_id(config))].map(|it| it.display().to_string());
            let output = self.command("check", &["--from", &from, "--write", &to]);
            assert!(matches!(output.exit_code(), Some(0 | 2)), "{}{}", output.stdout, output.stderr);
        }
    }

    /// The node's configuration for Apache Kafka, with the converted file if there is one.
    pub fn apache_config(&self, id: i32) -> KafkaConfig {
        let (config, file) = (self.config(id).clone().with_version(self.version), self.new_file(id));
        if file.exists() { config.with_kraft_file(&file) } else { config }
    }

    pub fn replace_with_apache(&mut self, id: i32) {
        self.node(id).stop();
        *self.node(id) = Node::Apache(self.apache_config(id).start().unwrap());
    }

    /// Starts Kedge with the node's original file. If the node already runs Kedge, this is a restart.
    pub fn replace_with_kedge(&mut self, id: i32) {
        self.node(id).stop();
        let mut kedge = Kedge::spawn_formatted(&self.site, self.config(id).clone());
        kedge.wait_until_started();
        *self.node(id) = Node::Kedge(kedge);
    }

    /// Releases a follower, and waits until Apache Kafka follows in its place.
    pub fn release_to_apache(&mut self, id: i32) {
        self.execute("release", &["--voter", &id.to_string()]).success().unwrap();
        self.replace_with_apache(id);
        self.wait_until_led_by("kedge");
    }

    /// Runs `start` or `take` under a stream of metadata changes.
    pub fn change_leader(&self, verb: &str) -> Watched {
        let watch = MetadataWatch::start(&self.bootstrap());
        self.execute(verb, &[]).success().unwrap();
        self.wait_until_led_by(if verb == "start" { "apache-kafka" } else { "kedge" });
        watch.stop()
    }

    /// Hands a quorum of Kedge voters over to an Apache Kafka leader. Returns the leader's ID, and what a [`MetadataWatch`] saw meanwhile.
    pub fn hand_quorum_over(&mut self) -> (i32, Watched) {
        let id = self.followers_first("kedge")[0];
        self.release_to_apache(id);
        (id, self.change_leader("start"))
    }

    /// Replaces the passive voters with Apache Kafka, one at a time.
    pub fn replace_passive_voters(&mut self) {
        for id in self.voter_ids.clone() {
            if self.node(id).is_kedge() {
                self.replace_with_apache(id);
                self.wait_until_led_by("apache-kafka");
            }
        }
    }

    /// Apache Kafka's `kafka-features.sh`.
    pub fn features_tool(&self) -> JavaTool {
        JavaTool::new(&self.site, "org.apache.kafka.tools.FeatureCommand").of_version(self.version)
    }

    /// Upgrades the features to those of the release, and returns what the tool prints.
    pub fn upgrade_features(&self) -> String {
        let release = if self.version == ClassPath::Kafka4_0_2 { "4.0" } else { "4.4" };
        let args = ["--bootstrap-server", &self.bootstrap(), "upgrade", "--release-version", release];
        self.features_tool().args(args).run().unwrap().success().unwrap()
    }
}
