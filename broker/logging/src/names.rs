//! Logger names: which of Kafka's loggers each of Kedge's modules stands for, and which loggers may be verbose. Pure.
//!
//! A logger's name is its tracing target, with dots in place of `::`.

use tracing::Metadata;

pub const ROOT: &str = "root";
pub const AUTHORIZER: &str = "kafka.authorizer.logger";
pub(super) const REQUESTS: &str = "kafka.request.logger";
pub(super) const STATE_CHANGES: &str = "state.change.logger";
pub(super) const CONTROLLER: &str = "kafka.controller";
pub(super) const CLEANER: &str = "kafka.log.LogCleaner";
const SERVER: &[&str] = &["kafka.server.KafkaServer", "kafka.server.BrokerServer"];

/// The libraries whose log statements have been checked for secrets and records. `Cargo.toml` pins their versions, and a new version
/// needs a new check. `zookeeper_async` must not be added: it logs the password of its session at INFO.
const AUDITED_LIBRARIES: [&str; 2] = ["openraft", "zookeeper_client"];

/// Modules, each with the loggers of Kafka that cover the same subject. The longest module that contains a logger applies.
const KAFKA_NAMES: &[(&str, &[&str])] = &[
    ("kedge_api", &["kafka.server.KafkaApis"]),
    ("kedge_cluster", SERVER),
    ("kedge_cluster.lifecycle", &["kafka.server.BrokerLifecycleManager"]),
    ("kedge_cluster.metadata_source", &["kafka.server.metadata"]),
    ("kedge_cluster.metadata_source.rpc", &[STATE_CHANGES]),
    ("kedge_cluster.zookeeper_apis", &["kafka.server.KafkaApis"]),
    ("kedge_controller_shell", &["kafka.controller.KafkaController", "org.apache.kafka.controller.QuorumController"]),
    ("kedge_controller_shell.push", &[STATE_CHANGES]),
    ("kedge_controller_shell.runtime.state_changes", &[STATE_CHANGES]),
    ("kedge_coordinator", &["kafka.coordinator.group.GroupCoordinator", "org.apache.kafka.coordinator.group"]),
    ("kedge_coordinator.producer_ids", &["kafka.coordinator.transaction"]),
    ("kedge_coordinator.share_state", &["org.apache.kafka.coordinator.share"]),
    ("kedge_coordinator.transactions", &["kafka.coordinator.transaction.TransactionCoordinator"]),
    ("kedge_log", &["kafka.log.UnifiedLog", "org.apache.kafka.storage"]),
    ("kedge_log.cleaner", &[CLEANER]),
    ("kedge_log.manager", &["kafka.log.LogManager"]),
    ("kedge_logging", SERVER),
    ("kedge_migration", &["org.apache.kafka.metadata.migration"]),
    (
        "kedge_net",
        &["kafka.network.SocketServer", "kafka.network.Processor", "org.apache.kafka.common.network.Selector"],
    ),
    ("kedge_net.quotas", &["kafka.server.ClientQuotaManager"]),
    ("kedge_node", SERVER),
    ("kedge_node.migration", &["org.apache.kafka.metadata.migration"]),
    ("kedge_node.quorum", &["kafka.server.ControllerServer"]),
    ("kedge_node.roles.controller", &["kafka.server.ControllerServer"]),
    ("kedge_raft", &["kafka.raft", "org.apache.kafka.raft.KafkaRaftClient"]),
    ("kedge_replica", &["kafka.server.ReplicaManager"]),
    ("kedge_replica.cleaner", &[CLEANER]),
    ("kedge_replica.fetcher", &["kafka.server.ReplicaFetcherThread"]),
    ("kedge_replica.partition", &["kafka.cluster.Partition", "kafka.cluster.Replica"]),
    ("kedge_replica.partition.candidate", &[STATE_CHANGES]),
    ("kedge_replica.partition.role_changes", &[STATE_CHANGES]),
    ("kedge_replica.roles", &[STATE_CHANGES]),
    ("kedge_security", &["org.apache.kafka.common.security"]),
    ("kedge_server", SERVER),
    ("kedge_zookeeper", &["kafka.zk.KafkaZkClient", "kafka.zookeeper.ZooKeeperClient"]),
    ("zookeeper_client", &["org.apache.zookeeper"]),
];

/// The other loggers that always exist. Nothing logs to `RequestChannel$`, but Kafka's stock log4j file has it, and so do scripts.
const OTHER_NAMES: [&str; 6] =
    [ROOT, AUTHORIZER, REQUESTS, "kafka.network.RequestChannel$", "kafka.server.KafkaConfig", "openraft"];

pub(super) fn of_target(target: &str) -> String {
    target.replace("::", ".")
}

/// The Raft library logs each failed request to another voter under the same target as its fatal errors. Those lines go to the logger of
/// its other failed requests, which is off by default.
pub(super) fn of_event(metadata: &Metadata<'_>) -> String {
    let has_field = |name: &str| metadata.fields().field(name).is_some();
    let is_failed_request =
        metadata.target() == "openraft::core::raft_core" && has_field("target") && has_field("error");
    of_target(if is_failed_request { "openraft::replication" } else { metadata.target() })
}

/// Whether `logger` is `parent`, or below it.
pub(super) fn is_within(logger: &str, parent: &str) -> bool {
    logger.strip_prefix(parent).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// A logger and its parents, nearest first.
pub(super) fn with_parents(logger: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(logger), |name| Some(name.rsplit_once('.')?.0))
}

/// The module that contains a logger, and Kafka's names for that module. Both are empty if there is none.
pub(super) fn in_kafka(logger: &str) -> (&'static str, &'static [&'static str]) {
    let rows = KAFKA_NAMES.iter().filter(|(module, _)| is_within(logger, module));
    rows.max_by_key(|(module, _)| module.len()).copied().unwrap_or_default()
}

/// The loggers that exist before they have logged anything.
pub(super) fn predefined() -> impl Iterator<Item = &'static str> {
    KAFKA_NAMES.iter().flat_map(|(module, names)| names.iter().chain([module])).copied().chain(OTHER_NAMES)
}

/// Whether a logger may log more than warnings and errors. This is an allow-list, so that it also limits a library that is added later.
pub(super) fn may_be_verbose(logger: &str) -> bool {
    let of_kafka = [ROOT, "kafka", "org.apache", STATE_CHANGES];
    logger.starts_with("kedge") || of_kafka.iter().chain(&AUDITED_LIBRARIES).any(|parent| is_within(logger, parent))
}
