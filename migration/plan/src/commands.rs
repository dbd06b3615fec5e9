//! The `kedge` command of each operation. The runbook prints these commands, and a run executes them. Pure.

mod line;

use std::collections::BTreeMap;

use kedge_config::host_and_port;
use kedge_files::names::run::{FINALIZE_BACKUP_PREFIX, QUORUM_REPORT, RAISE_BACKUP_PREFIX, UPGRADE_BACKUP_PREFIX};
use kedge_metadata_state::{BrokerId, MetadataVersion};
use kedge_migration::canary;

pub use self::line::{CommandLine, Value};
use crate::{operations::ClusterOperation, steps::Target, upgrade};

/// The values in the commands. The runbook has shell variables for most of them.
pub struct Commands {
    pub cluster_id: Value,
    pub zookeeper: Value,
    /// The bootstrap servers.
    pub brokers: Value,
    /// The addresses of the voters.
    pub controllers: Value,
    pub voters: BTreeMap<BrokerId, String>,
    pub target: Target,
    pub release_version: Option<Value>,
    pub plan_dir: Value,
    /// A broker's properties file, with the settings for ZooKeeper.
    pub from: Option<Value>,
    pub command_config: Option<Value>,
    pub controller_config: Option<Value>,
    /// The name of a backup has the time, because an existing file is refused.
    pub time: String,
    /// In seconds. None leaves each command its default.
    pub wait_timeout: Option<Value>,
    pub has_canary: bool,
    pub signing_key: Option<Value>,
}

/// Tells the offline commands which node they are about.
pub struct OfflineNode {
    /// The properties file of the broker, or of any broker for a separate controller.
    pub file: Value,
    /// The ID and the log directory of a separate controller.
    pub controller: Option<(BrokerId, Value)>,
}

impl OfflineNode {
    fn command(&self, words: &'static str) -> CommandLine {
        let line = CommandLine::new(words).option("from", &self.file);
        match &self.controller {
            Some((id, log_dir)) => line.option("controller", &Value::text(id)).option("log-dir", log_dir),
            None => line,
        }
    }
}

impl Commands {
    pub fn of_cluster(&self, operation: ClusterOperation) -> CommandLine {
        use ClusterOperation as C;
        let new = CommandLine::new;
        let on_quorum = |words| new(words).and(self.quorum());
        let on_off = |is_on| Value::text(if is_on { "on" } else { "off" });
        let wait = new("--wait").optional("wait-timeout", self.wait_timeout.as_ref());
        let line = match operation {
            C::Rehearse => return new("migrate rehearse").and(self.zookeeper()).and(self.broker_login()),
            C::ApachePreflight => {
                return new("migrate apache preflight").and(self.zookeeper()).and(self.broker_login());
            }
            C::Prepare => {
                let port = |address: &str| host_and_port(address).map_or(0, |(_, port)| port);
                let ports = self.list_voters(|id, address| format!("{id}:{}", port(address)));
                new("migrate prepare").and(self.zookeeper()).option("on-brokers", &ports).and(self.execute())
            }
            C::Dismiss => new("migrate dismiss").and(self.zookeeper()).and(self.execute()),
            C::Preflight => new("migrate preflight").and(self.zookeeper()).and(self.quorum()),
            C::MonitorOn => on_quorum("migrate monitor")
                .optional("canary", self.has_canary.then_some(&on_off(true)))
                .option("guard-rails", &on_off(true)),
            C::MonitorOff => {
                on_quorum("migrate monitor").option("canary", &on_off(false)).option("guard-rails", &on_off(false))
            }
            C::Start => new("migrate start").and(self.zookeeper()).and(self.quorum()).and(self.execute()).and(wait),
            C::Verify => on_quorum("migrate verify"),
            C::PreviewRollback => on_quorum("migrate rollback"),
            C::Rollback => on_quorum("migrate rollback").and(self.execute()).and(wait),
            C::PreviewFinalize => on_quorum("migrate finalize"),
            C::BackUp | C::BackUpBeforeRaise => {
                let prefix = if operation == C::BackUp { FINALIZE_BACKUP_PREFIX } else { RAISE_BACKUP_PREFIX };
                return on_quorum("metadata-quorum").and(self.logins()).and(self.backup(&self.plan_dir, prefix));
            }
            C::PreviewRaiseFeatures | C::RaiseFeatures => {
                let upgrade = self.upgrade_features("", operation == C::PreviewRaiseFeatures);
                return upgrade.option("release-version", &Value::text(MetadataVersion::LATEST.name()));
            }
            C::Finalize => on_quorum("migrate finalize").and(self.execute()).and(wait),
            C::Report => on_quorum("migrate report")
                .option("out", &self.plan_dir.join(QUORUM_REPORT))
                .optional("sign", self.signing_key.as_ref()),
            C::CheckApache4 => on_quorum("handover check"),
            C::Release(id) => on_quorum("handover release").option("voter", &Value::text(id)).and(self.execute()),
            C::PreviewHandover => on_quorum("handover start"),
            C::HandOver => on_quorum("handover start").and(self.execute()),
            C::PreviewTake => on_quorum("handover take"),
            C::Take => on_quorum("handover take").and(self.execute()),
            C::ElectPreferredLeaders => {
                return new("leader-election --election-type=preferred --all-topic-partitions")
                    .and(self.bootstrap_server())
                    .optional("admin.config", self.command_config.as_ref());
            }
        };
        line.and(self.logins())
    }

    /// `levels` has one `NAME=LEVEL` on each line.
    pub fn upgrade_features(&self, levels: &str, is_preview: bool) -> CommandLine {
        let tool = CommandLine::new("features").and(self.bootstrap_server()).and(self.broker_login());
        let upgrade = tool.words(if is_preview { "upgrade --dry-run" } else { "upgrade" });
        levels.lines().fold(upgrade, |line, level| line.option("feature", &Value::text(level)))
    }

    /// Precedes Apache Kafka's `kafka-features.sh`.
    pub(crate) fn pin_min_isr(&self) -> CommandLine {
        CommandLine::new("features").and(self.bootstrap_server()).and(self.broker_login()).words("pin-min-isr")
    }

    pub fn delete_canary(&self) -> CommandLine {
        let line = CommandLine::new("topics --delete --if-exists").option("topic", &Value::text(canary::TOPIC));
        line.and(self.bootstrap_server()).and(self.broker_login())
    }

    /// Lists the dynamic configs of a broker, or else the defaults of all.
    pub fn describe_configs(&self, broker: Option<BrokerId>) -> CommandLine {
        CommandLine::new("configs --describe").and(self.configs_of(broker))
    }

    pub fn delete_configs(&self, broker: Option<BrokerId>, keys: &[&str]) -> CommandLine {
        let line = CommandLine::new("configs --alter").option("delete-config", &Value::Text(keys.join(",")));
        line.and(self.configs_of(broker))
    }

    fn configs_of(&self, broker: Option<BrokerId>) -> CommandLine {
        let entity = match broker {
            Some(id) => CommandLine::default().option("broker", &Value::text(id)),
            None => CommandLine::new("--broker-defaults"),
        };
        entity.and(self.bootstrap_server()).and(self.broker_login())
    }

    /// Formats the log directory of the controller that has this properties file.
    pub fn format(&self, file: &Value) -> CommandLine {
        CommandLine::new("storage format")
            .option("cluster-id", &self.cluster_id)
            .option("config", file)
            .optional("release-version", self.release_version.as_ref())
    }

    /// The arguments of Apache Kafka's `kafka-storage.sh` that do the same.
    pub fn format_for_apache(&self, file: &Value) -> CommandLine {
        CommandLine::new("format --ignore-formatted")
            .option("cluster-id", &self.cluster_id)
            .option("config", file)
            .option("release-version", &Value::text(upgrade::RELEASE))
    }

    // The next four run on the host of the Apache Kafka controller that has this properties file.

    pub fn prepare_controller(&self, file: &Value) -> CommandLine {
        CommandLine::new("migrate apache prepare").option("from", file).and(self.execute())
    }

    /// With a `proof` file, it is the check before the finalization.
    pub fn verify_log(&self, file: &Value, proof: Option<&Value>) -> CommandLine {
        let line = CommandLine::new("migrate apache verify").option("from", file);
        line.words(if proof.is_some() { "--before-finalize" } else { "" }).optional("out", proof)
    }

    pub fn release(&self, file: &Value, is_preview: bool) -> CommandLine {
        let line = CommandLine::new("migrate apache release").option("from", file);
        if is_preview { line } else { line.and(self.execute()) }
    }

    pub fn read_facts(&self, file: &Value) -> CommandLine {
        CommandLine::new("migrate apache facts").option("from", file)
    }

    /// Writes a backup to `dir`, from the directory of the voter that has this properties file.
    pub fn back_up_voter(&self, file: &Value, dir: &Value) -> CommandLine {
        CommandLine::new("metadata-quorum").and(self.backup(dir, UPGRADE_BACKUP_PREFIX)).option("config", file)
    }

    pub fn check_offline(&self, node: &OfflineNode) -> CommandLine {
        node.command("migrate offline plan").and(self.offline_quorum())
    }

    pub fn export(&self, node: &OfflineNode, bundle: &Value) -> CommandLine {
        node.command("migrate offline export").and(self.offline_quorum()).option("bundle", bundle).and(self.execute())
    }

    pub fn adopt(&self, node: &OfflineNode, bundle: &Value, new_file: &Value) -> CommandLine {
        node.command("migrate offline adopt").option("bundle", bundle).option("write", new_file).and(self.execute())
    }

    pub fn cancel(&self, node: &OfflineNode) -> CommandLine {
        node.command("migrate offline cancel").and(self.execute())
    }

    // Only the runbook has the next seven commands. A run calls their code directly, or gets the same result in another way.

    pub(crate) fn convert_file(&self, from: &Value, to: &Value) -> CommandLine {
        let line = CommandLine::new("migrate config").and(self.quorum());
        line.option("from", from).option("write", to).and(self.logins())
    }

    /// `facts` has the output of [`Self::read_facts`].
    pub(crate) fn convert_file_with(&self, facts: &Value, from: &Value, to: &Value) -> CommandLine {
        CommandLine::new("migrate config").option("facts", facts).option("from", from).option("write", to)
    }

    /// After the finalization, only this command refuses to write a file that Apache Kafka 4 would reject.
    pub(crate) fn convert_file_for_handover(&self, from: &Value, to: &Value) -> CommandLine {
        self.of_cluster(ClusterOperation::CheckApache4).option("from", from).option("write", to)
    }

    /// The options of `kedge migrate safe-to-restart`.
    pub(crate) fn safe_to_restart_options(&self, has_quorum: bool, accepts_downtime: bool) -> CommandLine {
        self.bootstrap_server()
            .and(if has_quorum { self.quorum() } else { CommandLine::default() })
            .words(if accepts_downtime { "--wait --accept-downtime" } else { "--wait" })
            .and(if has_quorum { self.logins() } else { self.broker_login() })
    }

    pub(crate) fn list_under_replicated(&self) -> CommandLine {
        let topics = CommandLine::new("topics").and(self.bootstrap_server());
        topics.words("--describe --under-replicated-partitions").and(self.broker_login())
    }

    pub(crate) fn describe_voters(&self) -> CommandLine {
        CommandLine::new("handover status").and(self.quorum()).and(self.logins())
    }

    /// For Apache Kafka's `kafka-features.sh`, which knows the feature levels of its release.
    pub(crate) fn upgrade_to_release(&self, release: &str, is_preview: bool) -> CommandLine {
        let line = self.bootstrap_server().and(self.broker_login());
        let line = line.words(if is_preview { "upgrade --dry-run" } else { "upgrade" });
        line.option("release-version", &Value::text(release))
    }

    fn bootstrap_server(&self) -> CommandLine {
        CommandLine::default().option("bootstrap-server", &self.brokers)
    }

    fn quorum(&self) -> CommandLine {
        CommandLine::default().option("bootstrap-controller", &self.controllers)
    }

    /// For a command that connects only to brokers or ZooKeeper.
    fn broker_login(&self) -> CommandLine {
        CommandLine::default().optional("command-config", self.command_config.as_ref())
    }

    /// For a command that connects to controllers too.
    fn logins(&self) -> CommandLine {
        self.broker_login().optional("controller-config", self.controller_config.as_ref())
    }

    fn zookeeper(&self) -> CommandLine {
        CommandLine::default().option("zookeeper", &self.zookeeper).optional("from", self.from.as_ref())
    }

    fn execute(&self) -> CommandLine {
        CommandLine::new("--execute").option("cluster", &self.cluster_id)
    }

    fn backup(&self, dir: &Value, prefix: &str) -> CommandLine {
        CommandLine::new("backup").option("out", &dir.join(&format!("{prefix}{}.backup", self.time)))
    }

    fn offline_quorum(&self) -> CommandLine {
        CommandLine::default()
            .option("voters", &self.list_voters(|id, address| format!("{id}@{address}")))
            .option("to", &Value::text(if self.target == Target::Kedge { "kedge" } else { "apache" }))
    }

    fn list_voters(&self, item: impl Fn(BrokerId, &str) -> String) -> Value {
        Value::Text(self.voters.iter().map(|(id, address)| item(*id, address)).collect::<Vec<_>>().join(","))
    }
}

/// The command without its options, for messages.
pub fn name(arguments: &[String]) -> String {
    let shown = arguments
        .iter()
        .filter(|word| !word.starts_with('-') || ["--execute", "--dry-run", "--check-config"].contains(&word.as_str()));
    format!("kedge {}", shown.cloned().collect::<Vec<_>>().join(" "))
}

#[cfg(test)]
mod tests;
