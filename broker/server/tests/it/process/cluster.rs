//! A KRaft cluster of four processes, whose controllers can lose their disks.

use std::{
    collections::BTreeMap,
    fs,
    path::PathBuf,
    process::{Command, Stdio},
};

use super::{Running, create_topic, free_port, kedge, produce, text, wait_for_line};

pub(super) const CLUSTER_ID: &str = "q1Sh-9_ISia_zwGINzRvyQ";
pub(super) const BROKER: usize = 4;

// The endings of the commands in `docs/recovery.md`.
pub(super) const BACKUP: &str = "--out metadata.backup";
pub(super) const BACKUP_OF_NODE: &str = "--out node.backup";
pub(super) const FORMAT: &str = "--no-initial-controllers";
pub(super) const PREVIEW: &str = "recover --config $CONFIG";
pub(super) const PREVIEW_FROM_FILES: &str = "--from node.backup";
pub(super) const PREVIEW_OF_SOURCE: &str = "--source node.backup";
pub(super) const RECOVER_FROM_FILES: &str = "--from node.backup --execute --cluster $CLUSTER";
pub(super) const DESCRIBE: &str = "describe --status";
pub(super) const RESET: &str = "reset-controller --config $CONFIG --execute --cluster $CLUSTER";

/// The controllers 1 to 3, and one broker with the topic `orders`.
pub(super) struct Cluster {
    pub(super) nodes: BTreeMap<usize, Running>,
    pub(super) dir: tempfile::TempDir,
    ports: [u16; 4],
    is_dynamic: bool,
    records: usize,
}

impl Cluster {
    pub(super) fn start(is_dynamic: bool) -> Cluster {
        let dir = tempfile::tempdir().unwrap();
        let mut cluster =
            Cluster { nodes: BTreeMap::new(), dir, ports: [(); 4].map(|()| free_port()), is_dynamic, records: 0 };
        (1..=BROKER).for_each(|node_id| cluster.start_node(node_id));
        for node_id in [2, 3] {
            cluster.wait_for(node_id, "has caught up with the leader");
            if is_dynamic {
                let file = cluster.path(node_id, "properties");
                cluster.run(&["metadata-quorum", "--command-config", file.to_str().unwrap(), "add-controller"]);
            }
        }
        create_topic(&cluster.address(BROKER), "orders", 1);
        cluster.assert_has_all_records();
        cluster
    }

    pub(super) fn address(&self, node_id: usize) -> String {
        format!("127.0.0.1:{}", self.ports[node_id - 1])
    }

    pub(super) fn path(&self, node_id: usize, extension: &str) -> PathBuf {
        self.dir.path().join(format!("{node_id}.{extension}"))
    }

    pub(super) fn wait_for(&self, node_id: usize, line: &str) {
        wait_for_line(&self.path(node_id, "log"), line);
    }

    pub(super) fn has_logged(&self, node_id: usize, line: &str) -> bool {
        fs::read_to_string(self.path(node_id, "log")).unwrap().contains(line)
    }

    /// Formats the node if its disk is empty, as a provisioning script would.
    pub(super) fn format(&self, node_id: usize) {
        let [one, two, three] = [1, 2, 3].map(|id| self.address(id));
        let quorum = match self.is_dynamic {
            true => format!("bootstrap.servers={one},{two},{three}"),
            false => format!("voters=1@{one},2@{two},3@{three}"),
        };
        let (role, listener) = if node_id == BROKER { ("broker", "PLAINTEXT") } else { ("controller", "CONTROLLER") };
        let properties = format!(
            "process.roles={role}\nnode.id={node_id}\ncontroller.quorum.{quorum}\ncontroller.listener.names=CONTROLLER\n\
             listeners={listener}://{}\nlog.dirs={}\nkedge.admin.listen=\n",
            self.address(node_id),
            self.path(node_id, "data").display()
        );
        let file = self.path(node_id, "properties");
        fs::write(&file, properties).unwrap();
        if !self.path(node_id, "data").exists() {
            let mut format = vec!["storage", "format", "-t", CLUSTER_ID, "-c", file.to_str().unwrap()];
            format.extend(self.is_dynamic.then_some(if node_id == 1 {
                "--standalone"
            } else {
                "--no-initial-controllers"
            }));
            let formatted = kedge(&format);
            assert!(formatted.status.success(), "{}", text(&formatted.stderr));
        }
    }

    pub(super) fn spawn(&mut self, node_id: usize) {
        self.format(node_id);
        self.nodes.remove(&node_id);
        let file = self.path(node_id, "properties");
        let log = self.path(node_id, "log");
        fs::write(&log, "").unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_kedge"));
        command.arg("server").arg(file).arg("--log-file").arg(log).stdout(Stdio::null()).stderr(Stdio::null());
        self.nodes.insert(node_id, Running(command.spawn().unwrap()));
    }

    pub(super) fn start_node(&mut self, node_id: usize) {
        self.spawn(node_id);
        self.wait_for(node_id, "Kafka Server started");
    }

    pub(super) fn kill(&mut self, node_ids: &[usize]) {
        self.nodes.retain(|node_id, _| !node_ids.contains(node_id));
    }

    pub(super) fn wipe(&mut self, node_ids: &[usize]) {
        self.kill(node_ids);
        node_ids.iter().for_each(|node_id| fs::remove_dir_all(self.path(*node_id, "data")).unwrap());
    }

    pub(super) fn run(&self, arguments: &[&str]) -> String {
        let output = kedge(&[&[arguments[0], "--bootstrap-server", &self.address(BROKER)], &arguments[1..]].concat());
        assert!(output.status.success(), "{}{}", text(&output.stdout), text(&output.stderr));
        text(&output.stdout)
    }

    /// Runs the only command of `docs/recovery.md` that ends with this text, on a node's host. Returns what it prints.
    pub(super) fn try_documented(&self, node_id: usize, ending: &str, more_arguments: &str) -> Result<String, String> {
        let lines = include_str!("../../../../../docs/recovery.md").lines().map(str::trim);
        let commands =
            Vec::from_iter(lines.filter_map(|line| line.strip_prefix("kedge ")).filter(|line| line.ends_with(ending)));
        let [command] = commands[..] else { panic!("{commands:?}") };
        let output = Command::new("sh")
            .args(["-c", &format!("\"$0\" {command} {more_arguments} 2>&1"), env!("CARGO_BIN_EXE_kedge")])
            .env("CONTROLLERS", [1, 2, 3].map(|id| self.address(id)).join(","))
            .env("BROKERS", self.address(BROKER))
            .env("CONFIG", self.path(node_id, "properties"))
            .env("CLUSTER", CLUSTER_ID)
            .current_dir(self.dir.path())
            .output()
            .unwrap();
        if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stdout)) }
    }

    pub(super) fn documented(&self, node_id: usize, ending: &str) -> String {
        self.try_documented(node_id, ending, "").unwrap_or_else(|output| panic!("{output}"))
    }

    /// Recovers without a backup.
    pub(super) fn recover(&self, node_id: usize) -> String {
        self.try_documented(node_id, PREVIEW, "--execute --cluster $CLUSTER")
            .unwrap_or_else(|output| panic!("{output}"))
    }

    /// Also shows that the cluster still takes records and metadata changes.
    pub(super) fn assert_has_all_records(&mut self) {
        create_topic(&self.address(BROKER), &format!("after-{}", self.records), 1);
        assert!(produce(&self.address(BROKER), "orders", 10, 30_000));
        self.records += 10;
        assert_eq!(self.run(&["get-offsets", "--topic", "orders"]), format!("orders:0:{}\n", self.records));
    }
}
