//! A running broker meets a controller that was started on an old copy of its directory.

use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
};

use super::{
    Running, cluster, copy_dir, create_topic, free_port, get, kedge, produce, text, wait_for_line, wait_for_metadata,
    wait_for_text,
};

/// One controller and one broker in processes of their own, and a backup of the controller's directory.
struct BackedUpCluster {
    dir: tempfile::TempDir,
    controller: Option<Running>,
    controller_port: u16,
    broker_address: String,
    admin_port: u16,
    starts: usize,
}

impl BackedUpCluster {
    /// Takes the backup before the broker's first start.
    fn start() -> (BackedUpCluster, Running) {
        let mut cluster = BackedUpCluster {
            dir: tempfile::tempdir().unwrap(),
            controller: None,
            controller_port: free_port(),
            broker_address: format!("127.0.0.1:{}", free_port()),
            admin_port: free_port(),
            starts: 0,
        };
        cluster.restart_controller(|_| ());
        // Without the ID, the backup would become another log.
        wait_for_metadata(&cluster.dir.path().join("controller"), "metadata.log.id");
        cluster.restart_controller(|dir| copy_dir(&dir.join("controller"), &dir.join("backup")));
        let broker = cluster.start_broker();
        (cluster, broker)
    }

    fn start_node(&mut self, role: &str, own_lines: &str) -> Running {
        let file = self.dir.path().join(format!("{role}.properties"));
        let properties = format!(
            "process.roles={role}\ncontroller.quorum.voters=1@127.0.0.1:{}\ncontroller.listener.names=CONTROLLER\n\
             log.dirs={}\n{own_lines}\n",
            self.controller_port,
            self.dir.path().join(role).display()
        );
        fs::write(&file, properties).unwrap();
        let file = file.to_str().unwrap();
        let formatted = kedge(&["storage", "format", "--ignore-formatted", "-t", cluster::CLUSTER_ID, "-c", file]);
        assert!(formatted.status.success(), "{}", text(&formatted.stderr));
        self.starts += 1;
        let log = self.log(self.starts);
        let mut command = Command::new(env!("CARGO_BIN_EXE_kedge"));
        command.args(["server", file, "--log-file"]).arg(&log).stdout(Stdio::null()).stderr(Stdio::null());
        let node = Running(command.spawn().unwrap());
        wait_for_line(&log, if role == "broker" { "Kafka Server started" } else { "leader of the metadata quorum" });
        node
    }

    fn log(&self, start: usize) -> std::path::PathBuf {
        self.dir.path().join(format!("{start}.log"))
    }

    fn start_broker(&mut self) -> Running {
        let (address, admin_port) = (&self.broker_address, self.admin_port);
        let lines = format!("node.id=2\nlisteners=PLAINTEXT://{address}\nkedge.admin.listen=127.0.0.1:{admin_port}");
        self.start_node("broker", &lines)
    }

    /// Each start begins a new leader epoch.
    fn restart_controller(&mut self, while_stopped: impl FnOnce(&Path)) {
        self.controller = None;
        while_stopped(self.dir.path());
        let lines =
            format!("node.id=1\nlisteners=CONTROLLER://127.0.0.1:{}\nkedge.admin.listen=", self.controller_port);
        self.controller = Some(self.start_node("controller", &lines));
    }

    fn wait_for_readiness(&self, expected: &str) {
        wait_for_text("/readyz", expected, || get(self.admin_port, "/readyz"));
    }
}

/// Exchanges the controller's directory and its backup.
fn swap_with_backup(dir: &Path) {
    for (from, to) in [("controller", "aside"), ("backup", "controller"), ("aside", "backup")] {
        fs::rename(dir.join(from), dir.join(to)).unwrap();
    }
}

/// The broker stayed unfenced and ready, and never heard of another change.
#[test]
fn a_broker_is_not_ready_if_the_restored_controller_lacks_what_it_has_applied() {
    let (mut cluster, broker) = BackedUpCluster::start();
    let broker_log = cluster.log(cluster.starts);
    // More records than the restored controller writes by itself before the broker finds it.
    create_topic(&cluster.broker_address, "lost", 30);
    cluster.restart_controller(swap_with_backup);
    wait_for_line(&broker_log, "the quorum has lost committed metadata");
    cluster.wait_for_readiness("not following the metadata log");
    cluster.controller = None;
    let file = cluster.dir.path().join("controller.properties");
    let connection = ["metadata-quorum", "--bootstrap-server", &cluster.broker_address];
    let recover = ["recover", "--config", file.to_str().unwrap(), "--execute", "--cluster", cluster::CLUSTER_ID];
    let recovered = kedge(&[&connection[..], &recover, &["--source", "broker-2"]].concat());
    assert!(recovered.status.success(), "{}", text(&recovered.stderr));
    cluster.restart_controller(|_| ());
    drop(broker);
    let _broker = cluster.start_broker();
    let offsets = kedge(&["get-offsets", "--bootstrap-server", &cluster.broker_address, "--topic", "lost"]);
    assert_eq!(text(&offsets.stdout).lines().count(), 30);
    create_topic(&cluster.broker_address, "new", 1);
    assert!(produce(&cluster.broker_address, "new", 1, 30_000));
}

/// It does not exit, because the controller may have been started on the wrong directory.
#[test]
fn a_broker_is_not_ready_while_the_controller_is_in_an_earlier_epoch() {
    let (mut cluster, _broker) = BackedUpCluster::start();
    cluster.restart_controller(|_| ());
    create_topic(&cluster.broker_address, "kept", 1);
    cluster.restart_controller(swap_with_backup);
    cluster.wait_for_readiness("not following the metadata log");
    cluster.restart_controller(swap_with_backup);
    cluster.wait_for_readiness("running\n");
    assert!(produce(&cluster.broker_address, "kept", 1, 30_000));
}
