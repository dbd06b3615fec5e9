//! The operator's steps of a recovery.

use std::net::TcpStream;

use kedge_harness::{
    Kedge, SOON,
    cluster::{node_id, started},
    recovery::broker_named_for_secrets,
    wait_for,
};
use kedge_real_parts::{KafkaConfig, KedgeProcess, TestSite, ToolOutput};

pub(super) struct Operator {
    site: TestSite,
    cluster_id: String,
    brokers: String,
    /// The `--command-config` for the brokers.
    pub(super) login: Option<String>,
}

impl Operator {
    pub(super) fn new(site: &TestSite, cluster_id: &str, brokers: &str) -> Operator {
        Operator { site: site.clone(), cluster_id: cluster_id.to_owned(), brokers: brokers.to_owned(), login: None }
    }

    /// Runs `backup --config`, and returns the path of the backup.
    pub(super) fn back_up_node(&self, node: &KafkaConfig) -> String {
        let config = node.write().unwrap().display().to_string();
        let out = self.site.unique_directory("backup").unwrap().join("node.backup").display().to_string();
        let args = ["metadata-quorum", "backup", "--config", &config, "--out", &out];
        KedgeProcess::run(&self.site, args, SOON).unwrap().success().unwrap();
        out
    }

    fn run_recover(&self, node: &KafkaConfig, flags: &[&str]) -> ToolOutput {
        let config = node.write().unwrap().display().to_string();
        let mut args = vec!["metadata-quorum", "--bootstrap-server", &self.brokers];
        if let Some(file) = &self.login {
            args.extend(["--command-config", file]);
        }
        args.extend(["recover", "--config", &config]);
        args.extend(flags);
        KedgeProcess::run(&self.site, args, SOON).unwrap()
    }

    /// Runs `recover --execute` once.
    pub(super) fn try_recover(&self, node: &KafkaConfig, flags: &[&str]) -> ToolOutput {
        self.run_recover(node, &[flags, &["--execute", "--cluster", &self.cluster_id]].concat())
    }

    /// Previews and executes the recovery on a stopped node.
    pub(super) fn recover(&self, node: &KafkaConfig, flags: &[&str]) {
        println!("{}", self.run_recover(node, flags).success().unwrap());
        let printed = self.try_recover(node, flags).success().unwrap();
        assert!(printed.contains("The quorum is recovered"), "{printed}");
    }

    /// Starts the recovered controller, and then formats and starts those that have lost their disks.
    pub(super) fn start_quorum(&self, recovered: &KafkaConfig, lost: &[KafkaConfig]) -> Vec<Kedge> {
        let mut controllers = vec![Kedge::spawn_formatted(&self.site, recovered.clone())];
        wait_until_listening(&recovered.address_of("CONTROLLER"));
        controllers.extend(lost.iter().map(|config| Kedge::spawn_in(&self.site, config.clone(), &self.cluster_id)));
        started(controllers)
    }

    /// The whole procedure for controllers that have all lost their disks. Returns their new processes.
    #[cfg(feature = "long")]
    pub(super) fn rebuild(&self, lost: &[Kedge], flags: &[&str]) -> Vec<Kedge> {
        let configs = self.format_first(lost);
        self.recover(&configs[0], flags);
        self.start_quorum(&configs[0], &configs[1..])
    }

    /// The same in a cluster with secrets, where `recover` must refuse until it has the file of one of the running brokers.
    pub(super) fn rebuild_with_secrets(&self, lost: &[Kedge], brokers: &[Kedge]) -> Vec<Kedge> {
        let configs = self.format_first(lost);
        let refused = self.try_recover(&configs[0], &[]);
        let named = broker_named_for_secrets(&refused.stderr).unwrap_or_else(|| panic!("{refused:?}"));
        let broker = brokers.iter().find(|broker| node_id(&broker.config) == named).unwrap();
        self.recover(&configs[0], &["--from", &self.back_up_node(&broker.config)]);
        self.start_quorum(&configs[0], &configs[1..])
    }

    fn format_first(&self, lost: &[Kedge]) -> Vec<KafkaConfig> {
        Kedge::format(&self.site, &lost[0].config, &self.cluster_id, &[]);
        lost.iter().map(|controller| controller.config.clone()).collect()
    }
}

pub(super) fn is_refused_for_leader(output: &ToolOutput) -> bool {
    output.exit_code() == Some(1) && [&output.stdout, &output.stderr].iter().any(|text| text.contains("has a leader"))
}

/// A recovered voter is not ready without a majority, but the empty voters must be able to reach it when they start.
pub(super) fn wait_until_listening(address: &str) {
    wait_for("the listener of the recovered controller", || TcpStream::connect(address).is_ok());
}
