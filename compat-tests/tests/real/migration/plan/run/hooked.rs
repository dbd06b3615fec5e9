//! An Apache Kafka cluster whose processes belong to the example hook, and its plan.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use kedge_harness::{SOON, cluster::CHROOT, topics::create_in_sync, wait_for};
use kedge_real_parts::{ClassPath, JavaTool, KedgeProcess, TestSite, ToolOutput, ZooKeeperEnsemble, ZooKeeperVersion};
use serde_json::Value;

use super::super::broker_config;

pub(super) const RUN_TIME: Duration = Duration::from_secs(900);
pub(super) const APPROVE_ALL: &str =
    "--approve=other-brokers,kraft-brokers,finalize,upgrade-features,stop-brokers,export,start-kraft";
/// Only the command line has this value, and it has to reach the last program.
pub(super) const OVERRIDE: &str = "log.retention.hours=777";
/// Counts the starts, and then does what the example does.
const COUNTING_HOOK: &str =
    r#"dir=$(dirname "$0"); [ "$1" != start ] || echo "$2" >>"$dir/starts"; exec "$dir/local-hook.sh" "$@""#;

pub(super) struct Hooked {
    pub site: TestSite,
    pub zookeeper: ZooKeeperEnsemble,
    pub bootstrap: String,
    cluster_id: String,
    node_ids: Vec<i32>,
}

pub(super) fn write_script(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, format!("#!/bin/sh\n{text}\n")).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}

/// The scripts of an installation. The version is remembered, because tests repeat a run many times.
fn install(site: &TestSite, home: &str, version: ClassPath) {
    for (name, class) in [("kafka-server-start", "kafka.Kafka"), ("kafka-storage", "kafka.tools.StorageTool")] {
        let command = JavaTool::new(site, class).of_version(version).command().unwrap();
        let java: String = [command.get_program()]
            .into_iter()
            .chain(command.get_args())
            .map(|word| format!("'{}' ", word.display()))
            .collect();
        let version = format!(
            r#"exec 9>"$0.lock"; flock 9; [ -s "$0.version" ] || {java} --version >"$0.version" 2>&1; exec cat "$0.version""#
        );
        write_script(
            &site.directory().join(format!("{home}/bin/{name}.sh")),
            &format!("if [ \"$1\" = --version ]; then {version}; fi\nexec {java} \"$@\""),
        );
    }
}

impl Hooked {
    pub(super) fn start(version: ClassPath, n_brokers: i32, voter_ids: &[i32], plan_options: &str) -> Hooked {
        let site = TestSite::new("run").unwrap();
        let server =
            if version == ClassPath::Kafka3_9_2 { ZooKeeperVersion::V3_9_5 } else { ZooKeeperVersion::V3_4_14 };
        let zookeeper = ZooKeeperEnsemble::start(&site, 1, server).unwrap();
        let connect = zookeeper.connect_string(CHROOT);
        let configs: Vec<_> =
            (1..=n_brokers).map(|id| broker_config(&site, id, n_brokers, &connect).with_version(version)).collect();
        let bootstrap = configs.iter().map(|config| config.bootstrap()).collect::<Vec<_>>().join(",");
        let node_ids = (1..=n_brokers).chain(voter_ids.iter().copied()).collect();
        let mut cluster = Hooked { site: site.clone(), zookeeper, bootstrap, cluster_id: String::new(), node_ids };
        let dir = site.directory().display();
        install(&site, "kafka", version);
        install(&site, "kafka 4", ClassPath::Kafka4_4_0);
        fs::copy(
            concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/dist/run/local-hook.sh"),
            cluster.path("local-hook.sh"),
        )
        .unwrap();
        write_script(&cluster.path("hook"), COUNTING_HOOK);
        for (id, config) in (1..).zip(&configs) {
            fs::copy(config.write().unwrap(), cluster.path(&format!("server {id}.properties"))).unwrap();
            let command = format!(
                "cd '{dir}' && exec kafka/bin/kafka-server-start.sh 'server {id}.properties' --override {OVERRIDE}"
            );
            write_script(&cluster.path(&format!("nodes/{id}.sh")), &command);
            cluster.hook("start", id);
        }
        wait_for("all brokers", || {
            cluster.tool("broker-api-versions").stdout.matches("(id: ").count() == configs.len()
        });
        create_in_sync(&cluster.bootstrap, "orders", (4, n_brokers as i16), &[]);

        let voters: Vec<String> = voter_ids.iter().map(|id| format!("{id}@127.0.0.1:{}", site.next_port())).collect();
        let line = format!(
            "migrate plan --json --zookeeper {connect} --out plan --broker-file unknown-{{id}} --controller-dir controllers --voters {} {plan_options}",
            voters.join(",")
        );
        let output = KedgeProcess::run(&site, line.split_whitespace(), SOON).unwrap();
        assert!(matches!(output.exit_code(), Some(0 | 2)), "{output:?}");
        cluster.cluster_id =
            serde_json::from_str::<Value>(&output.stdout).unwrap()["cluster_id"].as_str().unwrap().to_owned();
        cluster.append(
            "plan/inventory.properties",
            &format!(
                "connection=local\nsudo=false\nkedge={}\nhook={dir}/hook\nkafka.home={dir}/kafka\nkafka4.home={dir}/kafka 4\n\
                 directory={dir}/run state\ncontroller.user={}",
                KedgeProcess::binary().unwrap().display(),
                site.shell("id -un", "").unwrap().stdout
            ),
        );
        // No test may open the default admin port.
        for file in voter_ids
            .iter()
            .map(|id| format!("plan/controller-{id}.properties"))
            .filter(|file| cluster.path(file).exists())
        {
            cluster.append(&file, "kedge.admin.listen=");
        }
        cluster
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.site.directory().join(name)
    }

    /// Returns the former text.
    pub(super) fn append(&self, file: &str, lines: &str) -> String {
        let text = fs::read_to_string(self.path(file)).unwrap();
        fs::write(self.path(file), format!("{text}{lines}\n")).unwrap();
        text
    }

    pub(super) fn hook(&self, verb: &str, id: i32) -> String {
        let output = Command::new(self.path("local-hook.sh")).args([verb, &id.to_string()]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    pub(super) fn pid(&self, id: i32) -> Option<u32> {
        self.hook("status", id).lines().next()?.strip_prefix("pid=")?.parse().ok()
    }

    /// Empty if the node does not run.
    pub(super) fn command_line(&self, id: i32) -> String {
        self.pid(id).map(|pid| fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap()).unwrap_or_default()
    }

    /// How often runs have started a node.
    pub(super) fn starts(&self, id: i32) -> usize {
        fs::read_to_string(self.path("starts"))
            .unwrap_or_default()
            .lines()
            .filter(|line| *line == id.to_string())
            .count()
    }

    pub(super) fn tool(&self, line: &str) -> ToolOutput {
        KedgeProcess::run(&self.site, line.split(' ').chain(["--bootstrap-server", &self.bootstrap]), SOON).unwrap()
    }

    pub(super) fn run_arguments(&self, options: &str) -> Vec<String> {
        let line = format!("migrate run plan --execute --cluster {} --quiet-period 0 {options}", self.cluster_id);
        line.split_whitespace().map(str::to_owned).collect()
    }

    #[track_caller]
    pub(super) fn run(&self, options: &str, exit_code: i32, words: &str) {
        let output = KedgeProcess::run(&self.site, self.run_arguments(options), RUN_TIME).unwrap();
        println!("{}{}", output.stdout, output.stderr);
        assert!(
            output.exit_code() == Some(exit_code) && output.stdout.contains(words),
            "{options}: {:?}",
            output.exit_code()
        );
    }

    pub(super) fn kill(&self, id: i32) {
        if let Some(pid) = self.pid(id) {
            self.site.shell(&format!("kill -KILL {pid}"), "").unwrap();
        }
    }
}

impl Drop for Hooked {
    fn drop(&mut self) {
        self.node_ids.iter().for_each(|id| self.kill(*id));
    }
}
