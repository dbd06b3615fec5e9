//! A cluster that is set up for a migration, and the operator's commands for it.
//!
//! [`MigrationCluster`] runs each [`Transition`] with the real command, and waits for its end. The modules build on that:
//!
//! - [`supervisor`] takes the same cluster through a transition while its nodes die at crash points.
//! - [`apache_brokers`] adds brokers that stay on Apache Kafka, and so have to be restarted.
//! - [`round_trip`] is a whole migration and its undo under load, with a report.

pub mod apache_brokers;
pub mod round_trip;
pub mod supervisor;
mod transition;

use std::{path::Path, time::Duration};

use kedge_real_parts::{
    KafkaConfig, KedgeProcess, Properties, TestSite, ToolOutput, ZooKeeperEnsemble, ZooKeeperVersion, eventually,
};
use serde_json::Value;

pub use self::transition::Transition;
use super::{
    Kedge, SOON,
    cluster::{CHROOT, Cluster, Shape, node_id},
    wait_for,
};
use crate::builder::{ClusterBuilder, Route};

const COMMAND_DEADLINE: Duration = Duration::from_secs(60);

/// The output of `kedge migrate status --json`, with accessors for the fields that tests use.
#[derive(Clone, Debug)]
pub struct Status(Value);

impl Status {
    /// The migration state, with its reason if it has one: `dual`, `holding(…)`, `blocked(KM…)`.
    pub fn state(&self) -> &str {
        self.0["state"].as_str().unwrap_or("unknown")
    }

    /// What the migration is waiting for, or an empty string.
    pub fn waiting(&self) -> &str {
        self.0["waiting"].as_str().unwrap_or("")
    }

    /// The number of metadata records that are not in ZooKeeper yet, if it is known.
    pub fn mirror_lag(&self) -> Option<i64> {
        self.0["mirror_lag"].as_i64()
    }

    /// The number of brokers that follow the metadata log, and the number of all brokers.
    pub fn brokers_following_quorum(&self) -> (usize, usize) {
        let brokers = self.0["brokers"].as_object();
        let follow = |broker: &&Value| broker["follows_log"] == true;
        brokers.map_or((0, 0), |brokers| (brokers.values().filter(follow).count(), brokers.len()))
    }

    /// Leader epoch of the quorum.
    pub fn kraft_epoch(&self) -> i64 {
        self.0["kraft_epoch"].as_i64().unwrap_or(-1)
    }

    /// ZooKeeper's controller epoch of the claim, if there is one.
    pub fn zk_controller_epoch(&self) -> Option<i64> {
        self.0["zk_controller_epoch"].as_i64()
    }

    /// Node id of the controller that answered.
    pub fn node_id(&self) -> i64 {
        self.0["node_id"].as_i64().unwrap_or(-1)
    }

    /// The whole document.
    pub fn document(&self) -> &Value {
        &self.0
    }
}

/// Repeats `verify` while it finds the two sides not comparable, and returns its proof of equality.
///
/// A difference fails at once, because dual-write would repair it while the test polls.
pub fn wait_for_equal_proof(verify: impl Fn() -> Result<Value, String>) -> Value {
    wait_for("ZooKeeper and the quorum are equal", || {
        let proof = verify()?;
        assert!(proof["verdict"] != "different", "ZooKeeper and the quorum differ: {proof}");
        if proof["verdict"] == "equal" { Ok(proof) } else { Err(proof.to_string()) }
    })
}

/// A broker's configuration without the migration settings.
pub fn without_migration_settings(config: &KafkaConfig) -> KafkaConfig {
    let keys = ["controller.quorum.voters", "controller.listener.names", "zookeeper.metadata.migration.enable"];
    keys.into_iter().fold(config.clone(), KafkaConfig::without)
}

/// The same broker in KRaft mode, from its configuration in migration mode.
pub fn in_kraft_mode(config: &KafkaConfig) -> KafkaConfig {
    let zookeeper_keys = ["broker.id", "zookeeper.connect", "zookeeper.metadata.migration.enable"];
    let kept = zookeeper_keys.into_iter().fold(config.clone(), KafkaConfig::without);
    kept.with("process.roles", "broker").with("node.id", node_id(config))
}

/// ZooKeeper, ZooKeeper-mode brokers and controllers. By default they have the properties that an operator sets before a migration: the
/// brokers know the voters, the controllers know ZooKeeper, and both have `zookeeper.metadata.migration.enable`.
pub struct MigrationCluster {
    pub cluster: Cluster,
    pub cluster_id: String,
    /// `--bootstrap-controller` of every command.
    pub controllers: String,
    /// `--zookeeper` of the commands that need it.
    pub connect: String,
    /// `--command-config` of every command, if it has to authenticate.
    pub(crate) login: Option<String>,
}

impl MigrationCluster {
    /// Starts ZooKeeper, the brokers, then the controllers. The state is then `zk` or `prepared`.
    pub fn prepare(site: &TestSite, shape: Shape, extra: &Properties) -> MigrationCluster {
        ClusterBuilder::new(site, Route::Separate, shape).properties(extra).prepare()
    }

    /// As [`Self::prepare`], with [`ClusterBuilder::without_migration_settings`].
    pub fn prepare_without_migration_settings(site: &TestSite, shape: Shape, extra: &Properties) -> MigrationCluster {
        ClusterBuilder::new(site, Route::Separate, shape).properties(extra).without_migration_settings().prepare()
    }

    /// Starts ZooKeeper and the brokers, and makes the first ones the voters. The state is then `prepared`.
    pub fn prepare_on_brokers(site: &TestSite, shape: Shape, extra: &Properties) -> MigrationCluster {
        let subject = ClusterBuilder::new(site, Route::Combined, shape).properties(extra).prepare();
        subject.add_voters().success().unwrap();
        subject
    }

    /// The value of `--on-brokers`.
    pub fn on_brokers(&self) -> String {
        let ports = self.controllers.split(',').map(|address| address.rsplit_once(':').unwrap().1);
        (1..).zip(ports).map(|(id, port)| format!("{id}:{port}")).collect::<Vec<_>>().join(",")
    }

    /// Runs `kedge migrate prepare`.
    pub fn add_voters(&self) -> ToolOutput {
        self.execute_on_brokers(&["prepare", "--on-brokers", &self.on_brokers()])
    }

    /// Runs `kedge migrate dismiss`.
    pub fn dismiss_voters(&self) -> ToolOutput {
        self.execute_on_brokers(&["dismiss"])
    }

    /// Runs a command that finds the brokers in ZooKeeper, with `--execute`.
    pub fn execute_on_brokers(&self, args: &[&str]) -> ToolOutput {
        let place = ["--zookeeper", &self.connect, "--execute", "--cluster", &self.cluster_id];
        let login = self.login.iter().flat_map(|file| ["--command-config", file]);
        let all = ["migrate"].into_iter().chain(args.iter().copied()).chain(place).chain(login);
        KedgeProcess::run(&self.cluster.site, all, COMMAND_DEADLINE).unwrap()
    }

    /// The processes of the voters, in the order of [`Self::controllers`].
    pub fn voters_mut(&mut self) -> &mut [Kedge] {
        match self.cluster.controllers.is_empty() {
            true => &mut self.cluster.brokers[..self.controllers.split(',').count()],
            false => &mut self.cluster.controllers,
        }
    }

    /// From now on, every command authenticates with this client properties file.
    pub fn authenticate_with(&mut self, file: &Path) {
        self.login = Some(file.display().to_string());
    }

    /// Runs `kedge migrate VERB --bootstrap-controller … ARGS` and waits for it to exit.
    pub fn command(&self, verb: &str, args: &[&str]) -> ToolOutput {
        self.run("migrate", verb, args)
    }

    /// The same for another family of commands.
    pub fn run(&self, family: &str, verb: &str, args: &[&str]) -> ToolOutput {
        let mut all = vec![family, verb, "--bootstrap-controller", &self.controllers];
        all.extend(args);
        if let Some(file) = &self.login {
            all.extend(["--command-config", file]);
        }
        KedgeProcess::run(&self.cluster.site, all, COMMAND_DEADLINE).unwrap()
    }

    /// Runs `kedge migrate VERB --execute --cluster ID`, without waiting for the target state. A refused `start` is retried, because
    /// something that the test has just done may still block the migration for a moment.
    pub fn order(&self, verb: &str) {
        match verb {
            "start" => drop(wait_for("the start is allowed", || self.try_order(verb))),
            _ => drop(self.try_order(verb).unwrap()),
        }
    }

    /// As [`Self::order`], but tries only once, and returns a refusal as an error.
    pub fn try_order(&self, verb: &str) -> Result<String, kedge_real_parts::PartsError> {
        let mut args = vec!["--execute", "--cluster", self.cluster_id.as_str()];
        // Only `start` looks for brokers in ZooKeeper.
        if verb == "start" && self.cluster.zookeeper.is_some() {
            args.extend(["--zookeeper", &self.connect]);
        }
        self.command(verb, &args).success()
    }

    /// Waits until `kedge migrate preflight --json` finds these codes and no others, and returns its report.
    pub fn preflight_finds(&self, codes: &[&str]) -> Value {
        wait_for(format!("preflight finds {codes:?}"), || {
            let output = self.command("preflight", &["--json", "--zookeeper", &self.connect]);
            let report: Value = serde_json::from_str(&output.stdout).map_err(|_| output.stderr.clone())?;
            let found = report["problems"].as_array().unwrap().iter().map(|problem| &problem["code"]);
            if found.eq(codes.iter().copied()) { Ok(report) } else { Err(format!("{report}\n{}", output.stderr)) }
        })
    }

    /// Restarts a controller with a changed configuration, and returns the previous one.
    pub fn restart_controller(&mut self, index: usize, change: impl FnOnce(KafkaConfig) -> KafkaConfig) -> KafkaConfig {
        let controller = &mut self.cluster.controllers[index];
        let before = controller.config.clone();
        controller.restart_with(change);
        before
    }

    /// Runs `kedge migrate status --json`.
    pub fn status(&self) -> Result<Status, String> {
        let output = self.command("status", &["--json"]);
        output.success().map_err(|error| error.to_string()).and_then(|text| {
            serde_json::from_str(&text).map(Status).map_err(|error| format!("status is not JSON ({error}): {text}"))
        })
    }

    /// Waits until the status document satisfies `is_right`.
    pub fn wait_for_status(&self, what: &str, is_right: impl Fn(&Value) -> bool) -> Value {
        wait_for(what, || {
            let mut document = self.status()?.0;
            if is_right(&document) {
                return Ok(document);
            }
            document["timeline"].take();
            Err(document.to_string())
        })
    }

    /// Waits until the state is one of `words`, and calls `each` with every status that it polls.
    pub fn wait_for_state(&self, words: &[&str], deadline: Duration, mut each: impl FnMut(&Status)) -> Status {
        let what = format!("state {}", words.join(" or "));
        eventually(deadline, what, || {
            let status = self.status()?;
            each(&status);
            if words.contains(&status.state()) {
                return Ok(status);
            }
            Err(format!("{} waits for {:?}; {}", status.state(), status.waiting(), status.document()))
        })
        .unwrap()
    }

    /// Runs `kedge migrate verify --json FILE`, and returns its exit code and proof. The controller makes up to five attempts.
    pub fn verify(&self) -> (i32, Value) {
        let file = self.cluster.site.directory().join("verify.json");
        let _ = std::fs::remove_file(&file);
        let output = self.command("verify", &["--json", &file.display().to_string()]);
        let proof = std::fs::read_to_string(&file).ok().and_then(|text| serde_json::from_str(&text).ok());
        let exit_code = output.exit_code().unwrap_or(-1);
        if exit_code != 0 {
            eprintln!("verify ended with {exit_code}\n{}\n{}", output.stdout, output.stderr);
        }
        (exit_code, proof.unwrap_or(Value::Null))
    }

    /// [`wait_for_equal_proof`] through `kedge migrate verify`.
    pub fn wait_until_equal(&self) -> Value {
        let verify = || {
            let (exit_code, proof) = self.verify();
            assert_eq!(exit_code == 0, proof["verdict"] == "equal", "verify ended with {exit_code}: {proof}");
            Ok(proof)
        };
        wait_for_equal_proof(verify)
    }

    /// Waits until the controller and the brokers have completed a transition, and calls `each` with every status that it polls until the
    /// controller has.
    pub fn wait_for_end_of(&self, transition: Transition, deadline: Duration, each: impl FnMut(&Status)) -> Status {
        let states: &[&str] =
            if transition == Transition::Rollback { &["zk", "prepared"] } else { &[transition.target()] };
        let status = self.wait_for_state(states, deadline, each);
        match transition {
            Transition::Finalize => status,
            _ => self.wait_until_brokers_are(transition == Transition::Migrate, deadline),
        }
    }

    fn complete(&self, transition: Transition) {
        self.order(transition.verb());
        self.wait_for_end_of(transition, SOON, |_| ());
    }

    /// Starts the migration, and waits until the state is `dual` and every broker follows the metadata log.
    pub fn forward(&self) {
        self.complete(Transition::Migrate);
    }

    /// Waits until all brokers follow the metadata log, or none does.
    pub fn wait_until_brokers_are(&self, follows_quorum: bool, deadline: Duration) -> Status {
        let what =
            if follows_quorum { "every broker to follow the metadata log" } else { "every broker back on ZooKeeper" };
        eventually(deadline, what, || {
            let status = self.status()?;
            let (now, of) = status.brokers_following_quorum();
            if now == if follows_quorum { of } else { 0 } {
                Ok(status)
            } else {
                Err(format!("{now} of {of} follow the metadata log"))
            }
        })
        .unwrap()
    }

    /// Rolls back from `dual`, and waits until every broker is in ZooKeeper mode.
    pub fn back(&self) {
        self.complete(Transition::Rollback);
    }

    /// From `dual` to `final`.
    pub fn finalize(&self) {
        self.complete(Transition::Finalize);
    }

    /// From `final` to `dual`, in the ZooKeeper at `connect`. Every running broker has registered there afterwards.
    pub fn undo(&mut self, connect: &str) {
        let args = ["--zookeeper", connect, "--execute", "--cluster", &self.cluster_id, "--wait"];
        self.command("undo", &args).success().unwrap();
        self.connect = connect.to_owned();
    }

    /// Starts a new, empty ensemble in place of the cluster's, which is stopped. Returns its address with the usual chroot.
    pub fn replace_zookeeper(&mut self) -> String {
        let n_servers = self.cluster.zookeeper.take().expect("this cluster has a ZooKeeper").n_servers();
        let zookeeper = ZooKeeperEnsemble::start(&self.cluster.site, n_servers, ZooKeeperVersion::V3_9_5).unwrap();
        self.cluster.zookeeper.insert(zookeeper).connect_string(CHROOT)
    }

    /// Stops every ZooKeeper server.
    pub fn stop_zookeeper(&mut self) {
        self.cluster.zookeeper.as_mut().expect("this cluster has a ZooKeeper").stop_all().unwrap();
    }
}
