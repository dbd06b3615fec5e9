//! Controllers lose their disks, and are formatted again with their original commands.

use std::{
    collections::BTreeMap,
    fs,
    path::PathBuf,
    process::{Command, Stdio},
};

use super::{Running, create_topic, free_port, kedge, produce, text, wait_for_line, wait_for_metadata};

const BROKER: usize = 4;
const WILL_JOIN: &str = "will not form a new quorum";
const LEADS: &str = "leader of the metadata quorum";

/// The controllers 1 to 3, and one broker with the topic `orders`.
struct Cluster {
    nodes: BTreeMap<usize, Running>,
    dir: tempfile::TempDir,
    ports: [u16; 4],
    is_dynamic: bool,
    records: usize,
}

impl Cluster {
    fn start(is_dynamic: bool) -> Cluster {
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

    fn address(&self, node_id: usize) -> String {
        format!("127.0.0.1:{}", self.ports[node_id - 1])
    }

    fn path(&self, node_id: usize, extension: &str) -> PathBuf {
        self.dir.path().join(format!("{node_id}.{extension}"))
    }

    fn wait_for(&self, node_id: usize, line: &str) {
        wait_for_line(&self.path(node_id, "log"), line);
    }

    fn has_logged(&self, node_id: usize, line: &str) -> bool {
        fs::read_to_string(self.path(node_id, "log")).unwrap().contains(line)
    }

    /// Formats the node if its disk is empty, as a provisioning script would.
    fn spawn(&mut self, node_id: usize) {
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
            let mut format = vec!["storage", "format", "-t", "q1Sh-9_ISia_zwGINzRvyQ", "-c", file.to_str().unwrap()];
            format.extend(self.is_dynamic.then_some(if node_id == 1 {
                "--standalone"
            } else {
                "--no-initial-controllers"
            }));
            let formatted = kedge(&format);
            assert!(formatted.status.success(), "{}", text(&formatted.stderr));
        }
        self.nodes.remove(&node_id);
        let log = self.path(node_id, "log");
        fs::write(&log, "").unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_kedge"));
        command.arg("server").arg(file).arg("--log-file").arg(log).stdout(Stdio::null()).stderr(Stdio::null());
        self.nodes.insert(node_id, Running(command.spawn().unwrap()));
    }

    fn start_node(&mut self, node_id: usize) {
        self.spawn(node_id);
        self.wait_for(node_id, "Kafka Server started");
    }

    fn kill(&mut self, node_ids: &[usize]) {
        self.nodes.retain(|node_id, _| !node_ids.contains(node_id));
    }

    fn wipe(&mut self, node_ids: &[usize]) {
        self.kill(node_ids);
        node_ids.iter().for_each(|node_id| fs::remove_dir_all(self.path(*node_id, "data")).unwrap());
    }

    fn run(&self, arguments: &[&str]) -> String {
        let output = kedge(&[&[arguments[0], "--bootstrap-server", &self.address(BROKER)], &arguments[1..]].concat());
        assert!(output.status.success(), "{}{}", text(&output.stdout), text(&output.stderr));
        text(&output.stdout)
    }

    /// Also shows that the cluster still takes records and metadata changes.
    fn assert_has_all_records(&mut self) {
        create_topic(&self.address(BROKER), &format!("after-{}", self.records), 1);
        assert!(produce(&self.address(BROKER), "orders", 10, 30_000));
        self.records += 10;
        assert_eq!(self.run(&["get-offsets", "--topic", "orders"]), format!("orders:0:{}\n", self.records));
    }
}

#[test]
fn a_standalone_controller_does_not_take_over_the_broker() {
    let mut cluster = Cluster::start(true);
    cluster.wipe(&[1]);
    cluster.start_node(1);
    cluster.start_node(BROKER);
    cluster.assert_has_all_records();
    assert!(cluster.has_logged(1, WILL_JOIN) && !cluster.has_logged(1, LEADS));

    // Now it has nobody to ask. The broker refuses its log, both while it runs and when it starts.
    cluster.kill(&[2, 3]);
    cluster.wipe(&[1]);
    cluster.start_node(1);
    cluster.wait_for(BROKER, "not following controller 1");
    cluster.spawn(BROKER);
    cluster.wait_for(BROKER, "not following controller 1");
    cluster.start_node(2);
    cluster.start_node(3);
    assert_eq!(cluster.nodes.remove(&1).unwrap().exit_code(), Some(1));
    assert!(cluster.has_logged(1, "has formed a second quorum"));
    cluster.wait_for(BROKER, "Kafka Server started");
    cluster.assert_has_all_records();
}

#[test]
fn two_empty_voters_do_not_replace_the_log_of_the_third() {
    let mut cluster = Cluster::start(false);
    wait_for_metadata(&cluster.path(3, "data"), "after-0");
    cluster.kill(&[3]);
    cluster.wipe(&[1, 2]);
    cluster.start_node(1);
    cluster.start_node(2);
    cluster.wait_for(BROKER, "the quorum has another metadata log");
    cluster.start_node(3);
    cluster.wait_for(3, "One of them was formatted again");
    cluster.spawn(BROKER);
    cluster.wait_for(BROKER, "the quorum has another metadata log");
    // As in the first start after an upgrade.
    fs::remove_file(cluster.path(BROKER, "data").join("kedge-metadata-log-id")).unwrap();
    cluster.spawn(BROKER);
    cluster.wait_for(BROKER, "nor any of its topics");

    // The steps of the runbook.
    cluster.wipe(&[1, 2]);
    for node_id in [1, 2] {
        cluster.start_node(node_id);
        assert!(cluster.has_logged(node_id, WILL_JOIN));
    }
    cluster.kill(&[1]);
    fs::remove_file(cluster.path(1, "data").join("__cluster_metadata-0/kedge-newcomer")).unwrap();
    cluster.start_node(1);
    cluster.wait_for(3, LEADS);
    cluster.wait_for(BROKER, "Kafka Server started");
    cluster.assert_has_all_records();
}
