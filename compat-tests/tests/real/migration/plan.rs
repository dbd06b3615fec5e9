//! Follows the runbook that `kedge migrate plan` writes for an Apache Kafka cluster, with no other knowledge of the route.
//! The test plays only the service manager: it stops and starts the nodes, with the programs and files that the runbook names.

#[cfg(feature = "long")]
mod long;
mod run;
mod scram;

use std::{collections::BTreeMap, fs, path::Path};

use kedge_harness::{
    SOON,
    cluster::{CHROOT, broker_properties, with_all},
    load::Load,
    page::{Block, Page},
    topics::{create_in_sync, create_on_the_wire},
};
use kedge_real_parts::{
    ClassPath, JavaTool, KafkaConfig, KafkaNode, KedgeProcess, ManagedProcess, TestSite, ToolOutput, ZooKeeperEnsemble,
    ZooKeeperVersion,
};
use serde_json::Value;

enum Process {
    Apache(Box<KafkaNode>),
    Kedge(ManagedProcess),
}

/// An Apache Kafka cluster that Kedge has never touched.
struct Stage {
    site: TestSite,
    zookeeper: ZooKeeperEnsemble,
    configs: BTreeMap<i32, KafkaConfig>,
    processes: BTreeMap<i32, Process>,
    /// The voter that the handover has released last, and then made the leader.
    released: String,
}

impl Stage {
    fn start(
        site: &TestSite,
        version: ClassPath,
        n_brokers: i32,
        change: impl Fn(KafkaConfig) -> KafkaConfig,
    ) -> Stage {
        let is_old = matches!(version, ClassPath::Kafka0_11_0_3 | ClassPath::Kafka2_0_0);
        let server = if is_old { ZooKeeperVersion::V3_4_14 } else { ZooKeeperVersion::V3_9_5 };
        let zookeeper = ZooKeeperEnsemble::start(site, 1, server).unwrap();
        let stage = Stage::start_brokers(site, zookeeper, version, n_brokers, change);
        create_in_sync(&stage.bootstrap(), "orders", (4, n_brokers as i16), &[]);
        stage
    }

    fn start_brokers(
        site: &TestSite,
        zookeeper: ZooKeeperEnsemble,
        version: ClassPath,
        n_brokers: i32,
        change: impl Fn(KafkaConfig) -> KafkaConfig,
    ) -> Stage {
        let mut stage = Stage {
            site: site.clone(),
            zookeeper,
            configs: BTreeMap::new(),
            processes: BTreeMap::new(),
            released: String::new(),
        };
        for id in 1..=n_brokers {
            let config = change(broker_config(site, id, n_brokers, &stage.connect())).with_version(version);
            let file = site.directory().join(format!("server {id}.properties"));
            fs::copy(config.write().unwrap(), &file).unwrap();
            stage.configs.insert(id, config);
            stage.spawn(id, "apache", &file);
        }
        stage.wait_until_started();
        stage
    }

    fn connect(&self) -> String {
        self.zookeeper.connect_string(CHROOT)
    }

    fn bootstrap(&self) -> String {
        self.configs.values().map(KafkaConfig::bootstrap).collect::<Vec<_>>().join(",")
    }

    fn migrate(&self, verb: &str, more: &[&str]) -> ToolOutput {
        let connect = self.connect();
        KedgeProcess::run(&self.site, [&["migrate", verb, "--zookeeper", &connect], more].concat(), SOON).unwrap()
    }

    /// Writes the plan, and returns its JSON document and its runbook. The voters get free ports.
    fn plan(&self, voter_ids: &[i32], more: &[&str]) -> (Value, Page) {
        let voters: Vec<String> =
            voter_ids.iter().map(|id| format!("{id}@127.0.0.1:{}", self.site.next_port())).collect();
        let places =
            ["--out", "the plan", "--broker-file", "server {id}.properties", "--controller-dir", "controllers"];
        let output = self.migrate("plan", &[&places, more, &["--json", "--voters", &voters.join(",")]].concat());
        assert!(matches!(output.exit_code(), Some(0 | 2)), "{output:?}");
        (
            serde_json::from_str(&output.stdout).unwrap(),
            Page::at(&self.site, self.site.directory().join("the plan/runbook.md")),
        )
    }

    fn follow(&mut self, runbook: &Page, phase: &str) {
        // A node gets the environment of the runbook's shell, and nothing from the earlier start.
        self.site.set_variable("KAFKA_OPTS", &expanded(runbook, "\"${KAFKA_OPTS:-}\"").concat());
        for block in runbook.phase(phase) {
            let voter = |marks: [&str; 2]| marks.into_iter().find_map(|mark| block.attribute(mark));
            if voter(["if-released", "if-leader"]).is_some_and(|id| id != self.released)
                || voter(["unless-released", "unless-leader"]).is_some_and(|id| id == self.released)
            {
                continue;
            }
            match (block.attribute("stop"), block.attribute("start")) {
                (Some(id), _) => self.stop(id.parse().unwrap()),
                (_, Some(program)) => {
                    let id = block.attribute("node").unwrap().parse().unwrap();
                    let (_, file) = block.text.split_once(" -daemon ").unwrap();
                    self.spawn(id, program, Path::new(&expanded(runbook, file)[0]));
                }
                _ if block.attribute("release").is_some() => self.released = release(runbook, &block),
                _ if block.attribute("features").is_some() => {
                    let (_, arguments) = block.text.split_once("kafka-features.sh\" ").unwrap();
                    let tool = JavaTool::new(&self.site, "org.apache.kafka.tools.FeatureCommand");
                    let tool = tool.of_version(ClassPath::Kafka4_4_0).args(expanded(runbook, arguments));
                    tool.run().unwrap().success().unwrap();
                }
                _ if block.attribute("storage").is_some() => {
                    let (_, arguments) = block.text.split_once("kafka-storage.sh\" ").unwrap();
                    let tool = JavaTool::new(&self.site, "kafka.tools.StorageTool").args(expanded(runbook, arguments));
                    tool.run().unwrap().success().unwrap();
                }
                _ if block.text.starts_with("kedge topics") => {
                    self.wait_until_started();
                    runbook.run(&block);
                }
                _ => runbook.run(&block),
            }
        }
    }

    fn spawn(&mut self, id: i32, program: &str, file: &Path) {
        let apache = |config: KafkaConfig| Box::new(config.start_without_waiting().unwrap());
        let config = self.configs.get(&id).cloned();
        let is_kraft = fs::read_to_string(file).unwrap().contains("\nprocess.roles=");
        let process = match program {
            "kedge" => {
                let args = ["server", file.to_str().unwrap()];
                Process::Kedge(
                    KedgeProcess::start(&self.site, &format!("kedge-{id}"), args, self.site.directory()).unwrap(),
                )
            }
            "apache" if !is_kraft => Process::Apache(apache(config.unwrap().with_zookeeper_file(file))),
            "apache-3" if !is_kraft => {
                Process::Apache(apache(config.unwrap().with_version(ClassPath::Kafka3_9_2).with_zookeeper_file(file)))
            }
            _ => {
                let controller = || KafkaConfig::kraft_controllers(&self.site, &[id]).unwrap().remove(0);
                let version = if program == "apache-4" { ClassPath::Kafka4_4_0 } else { ClassPath::Kafka3_9_2 };
                Process::Apache(apache(config.unwrap_or_else(controller).with_version(version).with_kraft_file(file)))
            }
        };
        assert!(self.processes.insert(id, process).is_none(), "node {id} was still running");
    }

    fn wait_until_started(&mut self) {
        for process in self.processes.values_mut() {
            match process {
                Process::Apache(node) => node.wait_until_started().unwrap(),
                Process::Kedge(process) => drop(process.wait_for_log_line(&["started"], SOON).unwrap()),
            }
        }
    }

    fn stop(&mut self, id: i32) {
        match self.processes.remove(&id).unwrap() {
            Process::Apache(mut node) => node.stop().unwrap(),
            Process::Kedge(mut process) => assert!(process.terminate_and_wait(SOON).unwrap().success()),
        }
    }

    /// Follows these phases of a live route under load. They must finalize the migration.
    fn follow_under_load(&mut self, runbook: &Page, phases: &[&str]) {
        let mut load = Load::start(&self.site, &self.bootstrap(), "orders", 1, 50);
        for phase in phases {
            load.wait_for_more(20, SOON);
            self.follow(runbook, phase);
        }
        self.zookeeper.stop_all().unwrap();
        create_on_the_wire(&self.bootstrap(), "afterwards", (1, 1), &[]).unwrap().unwrap();
        load.wait_for_more(20, SOON);
        assert_eq!(load.stop_and_judge(SOON).faults, []);
        if let Ok(proof) = fs::read(self.site.directory().join("the plan/proof.json")) {
            // Apache Kafka's controllers write no report.
            return assert_eq!(serde_json::from_slice::<Value>(&proof).unwrap()["verdict"], "equal");
        }
        let report: Value =
            serde_json::from_slice(&fs::read(self.site.directory().join("the plan/report.json")).unwrap()).unwrap();
        let canary = &report["canary"];
        assert!(report["state"] == "final" && canary["read"].as_u64() > Some(0) && canary["lost"] == 0, "{report}");
    }

    /// Every znode with its zxids and versions, as ZooKeeper's own shell prints them.
    fn zxids(&self) -> Vec<String> {
        let shell = |input: String| {
            let tool = JavaTool::zookeeper_shell(&self.site, &self.zookeeper.connect_string(""));
            tool.input(input + "quit\n").run().unwrap().stdout
        };
        let paths = shell("ls -R /\n".to_owned());
        let paths: Vec<&str> = paths.lines().filter(|line| line.starts_with('/')).collect();
        let stats = shell(paths.iter().map(|path| format!("stat {path}\n")).collect());
        let stats: Vec<&str> =
            stats.lines().filter(|line| line.contains("Zxid = ") || line.contains("ersion = ")).collect();
        assert!(paths.len() > 20 && stats.len() == paths.len() * 6, "{paths:?} {stats:?}");
        paths.iter().zip(stats.chunks(6)).map(|(path, stat)| format!("{path} {stat:?}")).collect()
    }
}

fn broker_config(site: &TestSite, id: i32, n_brokers: i32, connect: &str) -> KafkaConfig {
    // Nodes on one machine cannot share the admin port.
    let properties = broker_properties(n_brokers as usize)
        .with("zookeeper.session.timeout.ms", 18_000)
        .with("broker.session.timeout.ms", 9_000)
        .with("transaction.state.log.replication.factor", n_brokers)
        .with("num.partitions", 2)
        .with("kedge.admin.listen", "");
    with_all(KafkaConfig::zookeeper_broker(site, id, connect).unwrap(), &properties)
        .without("controlled.shutdown.enable")
}

/// Words of a command, as the runbook's shell expands them.
fn expanded(runbook: &Page, words: &str) -> Vec<String> {
    let output = runbook.shell(&format!("printf '%s\\n' {words}"));
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().lines().map(str::to_owned).collect()
}

/// Runs the commands that release a voter, and returns its ID.
fn release(runbook: &Page, block: &Block) -> String {
    let output = runbook.shell(&block.text);
    let stdout = String::from_utf8_lossy(&output.stdout);
    let released = stdout.lines().find_map(|line| line.strip_prefix("controller ")?.split_once(" is released"));
    assert!(output.status.success() && released.is_some(), "{output:?}");
    released.unwrap().0.to_owned()
}

#[test]
fn kafka_2_0_follows_the_recommended_route_after_a_rehearsal_that_changes_no_znode() {
    let site = TestSite::new("plan").unwrap();
    let mut stage = Stage::start(&site, ClassPath::Kafka2_0_0, 2, |config| config);
    let before = stage.zxids();
    let rehearsal: Value = serde_json::from_str(&stage.migrate("rehearse", &["--json"]).success().unwrap()).unwrap();
    assert!(rehearsal["is_complete"] == true && rehearsal["objects"]["partitions"] == 4, "{rehearsal}");
    let (plan, runbook) = stage.plan(&[1], &["--to", "kedge"]);
    assert_eq!(stage.zxids(), before);
    assert!(plan["route"] == "combined" && plan["brokers"]["2"] == "Apache Kafka 2.0", "{plan}");
    stage.follow_under_load(&runbook, &["prepare", "migrate", "back", "migrate", "finish", "clean-up"]);
    for (command, leftover) in [("topics --list", "__kedge_canary"), ("configs --describe --broker 2", "kedge.")] {
        let output = runbook.shell(&format!("kedge {command} --bootstrap-server $BROKERS"));
        assert!(output.status.success() && !String::from_utf8_lossy(&output.stdout).contains(leftover), "{output:?}");
    }
}
