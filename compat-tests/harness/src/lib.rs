//! Test clusters for the real-process tests, the benchmarks and the demos, and the code that judges their results. Most functions panic if
//! the cluster does not behave as expected. `compat-tests/README.md` explains how to run the tests.
//!
//! Start with [`builder`], which starts a cluster, and [`Kedge`], one node. [`migration`] has the operator's commands for a migration, and
//! [`crash_points`] lets a node die during one. [`hooked`] lets `kedge migrate run` manage the nodes. A test acts on a cluster with
//! [`tools`], [`status`], [`topics`] and [`requests`], and polls with [`wait_for`]. The processes themselves are started by `kedge_real_parts`.
//!
//! - [`load`] runs clients, and [`reports`] parses their output. The [`oracle`] checks that every acknowledged record was read once, in
//!   order, at its offset.
//! - [`recorder`] follows a migration under load, and [`report`] builds its JSON and HTML report.
//! - [`page`] runs the commands of a page in `docs/`.
//! - [`promises`] compares the current interface with `released/promises.txt`, the list of what users may rely on.
//! - [`benchmark`] turns measurements into ratios.
//! - [`matrix`] defines and runs the compatibility matrix.
//! - [`chaos`] injects network, power and disk faults under a workload, and checks the result. Its schedule is random, or a test's own.
//! - [`apache_tests`] runs Apache Kafka's own tests.

pub mod apache_tests;
mod background;
pub mod benchmark;
pub mod builder;
pub mod chaos;
pub mod cluster;
pub mod controller_watch;
pub mod crash_points;
pub mod disk;
pub mod dynamic_quorum;
pub mod guard;
pub mod handover;
pub mod hooked;
pub mod link;
pub mod load;
pub mod many_topics;
pub mod matrix;
pub mod metadata_watch;
pub mod migration;
pub mod network;
pub mod node;
pub mod node_calls;
pub mod offline;
pub mod oracle;
pub mod page;
pub mod pair;
pub mod partitions;
pub mod prometheus;
pub mod promises;
pub mod recorder;
pub mod recovery;
pub mod report;
pub mod reports;
pub mod requests;
pub mod restart_watch;
pub mod secured;
pub mod shares;
pub mod status;
pub mod streams;
pub mod stretch;
pub mod tally;
pub mod tools;
pub mod topics;
pub mod wire;
pub mod work_queue;

use std::{
    io::{Read, Write},
    net::TcpStream,
    time::Duration,
};

use kedge_real_parts::{
    KafkaConfig, KedgeProcess, ManagedProcess, Outcome, Properties, TEST_CLUSTER_ID, TestSite, eventually,
};

/// The default timeout for any condition that a test waits for.
pub const SOON: Duration = Duration::from_secs(60);

const ADMIN_KEY: &str = "kedge.admin.listen";

/// Repeats `attempt` until it succeeds, and returns its value. Panics after [`SOON`].
#[track_caller]
pub fn wait_for<O: Outcome>(what: impl AsRef<str>, attempt: impl FnMut() -> O) -> O::Value {
    eventually(SOON, what, attempt).unwrap()
}

/// A Kedge node. It gets the same properties as an Apache Kafka node would.
pub struct Kedge {
    site: TestSite,
    pub config: KafkaConfig,
    pub process: ManagedProcess,
}

impl Kedge {
    /// Starts a node, without waiting. With `process.roles` its directories are formatted first.
    pub fn spawn(site: &TestSite, config: KafkaConfig) -> Kedge {
        Kedge::spawn_in(site, config, TEST_CLUSTER_ID)
    }

    /// As [`Self::spawn`], in the cluster of that id. A node in ZooKeeper mode learns the id from ZooKeeper.
    pub fn spawn_in(site: &TestSite, config: KafkaConfig, cluster_id: &str) -> Kedge {
        if config.properties().get("process.roles").is_some() {
            Kedge::format(site, &config, cluster_id, &[]);
        }
        Kedge::spawn_formatted(site, config)
    }

    /// Formats a node's directories.
    pub fn format(site: &TestSite, config: &KafkaConfig, cluster_id: &str, more: &[&str]) {
        let file = config.write().unwrap().display().to_string();
        let format = ["storage", "format", "-t", cluster_id, "-c", &file].into_iter().chain(more.iter().copied());
        let format = format.chain(site.release_version().into_iter().flat_map(|it| ["--release-version", it]));
        KedgeProcess::run(site, format, SOON).unwrap().success().unwrap();
    }

    /// Starts a node on directories that are ready for it, without waiting.
    pub fn spawn_formatted(site: &TestSite, mut config: KafkaConfig) -> Kedge {
        if config.properties().get(ADMIN_KEY).is_none() {
            config = config.with(ADMIN_KEY, format!("127.0.0.1:{}", site.next_port()));
        }
        let process = KedgeProcess::start_server(site, &config).unwrap();
        Kedge { site: site.clone(), config, process }
    }

    /// As [`Self::spawn`], and waits until it is ready.
    pub fn start(site: &TestSite, config: KafkaConfig) -> Kedge {
        let mut node = Kedge::spawn(site, config);
        node.wait_until_started();
        node
    }

    /// As [`Self::start`], for nodes that are not ready before the others run.
    pub fn start_all(site: &TestSite, configs: impl IntoIterator<Item = KafkaConfig>) -> Vec<Kedge> {
        cluster::started(configs.into_iter().map(|config| Kedge::spawn(site, config)).collect())
    }

    /// Waits for the "started" log line, as wrapper scripts do.
    pub fn wait_until_started(&mut self) {
        // A node that is only a controller prints Apache's line for that.
        let controller_only = self.config.properties().get("process.roles") == Some("controller");
        let words = if controller_only { "started" } else { "Kafka Server started" };
        self.process.wait_for_log_line(&[words], SOON).unwrap();
    }

    /// Address for clients.
    pub fn bootstrap(&self) -> String {
        self.config.bootstrap()
    }

    /// `host:port` of one of its listeners.
    pub fn address_of(&self, listener: &str) -> String {
        self.config.address_of(listener)
    }

    /// `host:port` of its HTTP endpoints.
    pub fn admin_address(&self) -> &str {
        self.config.properties().get(ADMIN_KEY).unwrap_or_default()
    }

    /// Its `/metrics`.
    pub fn metrics(&self) -> String {
        http_get(self.admin_address(), "/metrics").unwrap()
    }

    /// The value of a series (name and labels) of its `/metrics`.
    pub fn metric(&self, series: &str) -> f64 {
        metric_value(&self.metrics(), series)
    }

    /// Kills the process with SIGKILL.
    pub fn kill(&mut self) {
        self.process.kill_hard();
    }

    /// Kills the process and deletes all its log directories.
    pub fn lose_disks(&mut self) {
        self.kill();
        for directory in self.config.log_dirs() {
            std::fs::remove_dir_all(directory).unwrap();
        }
    }

    /// Starts a new process on the same directories, and waits until it is ready. The old one must have exited.
    pub fn restart(&mut self) {
        self.respawn();
        self.wait_until_started();
    }

    /// Shuts the node down cleanly, and restarts it with a changed configuration.
    pub fn restart_with(&mut self, change: impl FnOnce(KafkaConfig) -> KafkaConfig) {
        self.stop();
        self.config = change(self.config.clone());
        self.restart();
    }

    /// As [`Self::restart`], without waiting.
    pub fn respawn(&mut self) {
        self.process = KedgeProcess::start_server(&self.site, &self.config).unwrap();
    }

    /// Process id and start time: both stay the same unless it was restarted.
    pub fn identity(&self) -> (u32, u64) {
        (self.process.pid(), self.process.start_ticks().unwrap())
    }

    /// Sends SIGTERM, and asserts that the process exits successfully.
    pub fn stop(&mut self) {
        let status = self.process.terminate_and_wait(SOON).unwrap();
        assert!(status.success(), "{} ended with {status}", self.config.name());
    }
}

/// The value of a series in a page of `/metrics`.
fn metric_value(page: &str, series: &str) -> f64 {
    let value = page.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' ')?.parse().ok());
    value.unwrap_or_else(|| panic!("no {series} in {page}"))
}

/// The whole response, with its headers.
pub fn http_get(address: &str, path: &str) -> std::io::Result<String> {
    let mut socket = TcpStream::connect(address)?;
    socket.set_read_timeout(Some(SOON))?;
    socket.write_all(format!("GET {path} HTTP/1.0\r\nHost: kedge\r\nConnection: close\r\n\r\n").as_bytes())?;
    let mut response = String::new();
    socket.read_to_string(&mut response)?;
    Ok(response)
}

/// The configurations of three combined broker and controller nodes. The offsets topic has replication factor 3.
pub fn combined_configs(site: &TestSite, extra: &Properties) -> Vec<KafkaConfig> {
    let node_ids = [1, 2, 3];
    let addresses: Vec<String> = node_ids.iter().map(|_| format!("127.0.0.1:{}", site.next_port())).collect();
    let voters: Vec<String> =
        node_ids.iter().zip(&addresses).map(|(node_id, address)| format!("{node_id}@{address}")).collect();
    let configs = node_ids.iter().zip(&addresses).map(|(node_id, controller)| {
        let broker_port = site.next_port();
        let config = KafkaConfig::kraft_combined(site, *node_id)
            .unwrap()
            .with("controller.quorum.voters", voters.join(","))
            .with("listeners", format!("PLAINTEXT://127.0.0.1:{broker_port},CONTROLLER://{controller}"))
            .with("offsets.topic.replication.factor", 3)
            .with("offsets.topic.num.partitions", 3)
            .without("controlled.shutdown.enable");
        cluster::with_all(config, extra)
    });
    configs.collect()
}

/// What `kedge --version` prints for the binary under test: the version and the commit.
pub fn version_line(site: &TestSite) -> String {
    let line = KedgeProcess::run(site, ["--version"], SOON).unwrap().success().unwrap();
    assert!(line.starts_with(concat!("kedge ", env!("CARGO_PKG_VERSION"), " (commit ")), "{line}");
    line
}

/// Bootstrap addresses of several nodes.
pub fn bootstrap_of(nodes: &[Kedge]) -> String {
    nodes.iter().map(Kedge::bootstrap).collect::<Vec<_>>().join(",")
}
