//! Every broker key of Kafka 0.7 … 3.9 that has no field of its own, and the look-up over all keys.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::{
    kafka_config::FIELD_KEYS,
    key_spec::{
        Dynamic,
        Dynamic::{ClusterWide, PerBroker, ReadOnly},
        Effect,
        Effect::{Honoured, Later, NoEffect, Refused},
        KeySpec, Kind,
        Kind::{Boolean, Class, Double, Int, List, Long, Password, Short, String},
    },
};

const fn key(
    name: &'static str,
    kind: Kind,
    default: Option<&'static str>,
    dynamic: Dynamic,
    effect: Effect,
) -> KeySpec {
    KeySpec { name, kind, default, dynamic, effect }
}

const LONG_MAX: Option<&str> = Some("9223372036854775807");
const PROTOCOLS: &str = "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL";

/// Keys whose values are combined into a field.
const COMBINED_KEYS: &[KeySpec] = &[
    key("broker.id", Int, Some("-1"), ReadOnly, Honoured),
    key("node.id", Int, Some("-1"), ReadOnly, Honoured),
    key("reserved.broker.max.id", Int, Some("1000"), ReadOnly, Honoured),
    key("broker.id.generation.enable", Boolean, Some("true"), ReadOnly, Honoured),
    key("process.roles", List, Some(""), ReadOnly, Honoured),
    key("log.dir", String, Some("/tmp/kafka-logs"), ReadOnly, Honoured),
    key("log.dirs", String, None, ReadOnly, Honoured),
    key("metadata.log.dir", String, None, ReadOnly, Honoured),
    key("zookeeper.connect", String, None, ReadOnly, Honoured),
    key("listeners", String, Some("PLAINTEXT://:9092"), PerBroker, Honoured),
    key("advertised.listeners", String, None, PerBroker, Honoured),
    key("listener.security.protocol.map", String, Some(PROTOCOLS), PerBroker, Honoured),
    key("inter.broker.listener.name", String, None, ReadOnly, Honoured),
    key("security.inter.broker.protocol", String, Some("PLAINTEXT"), ReadOnly, Honoured),
    key("controller.listener.names", String, None, ReadOnly, Honoured),
    key("controller.quorum.voters", List, Some(""), ReadOnly, Honoured),
    key("controller.quorum.bootstrap.servers", List, Some(""), ReadOnly, Honoured),
    key("config.providers", List, Some(""), ReadOnly, Honoured),
    key("connections.max.reauth.ms", Long, Some("0"), ReadOnly, Honoured),
    key("sasl.enabled.mechanisms", List, Some("GSSAPI"), PerBroker, Honoured),
    key("sasl.mechanism.inter.broker.protocol", String, Some("GSSAPI"), PerBroker, Honoured),
    key("sasl.mechanism.controller.protocol", String, Some("GSSAPI"), ReadOnly, Honoured),
    key("sasl.jaas.config", Password, None, PerBroker, Honoured),
    key("delegation.token.secret.key", Password, None, ReadOnly, Honoured),
    key("delegation.token.master.key", Password, None, ReadOnly, Honoured),
    key("max.connections.per.ip.overrides", String, Some(""), ClusterWide, Honoured),
    key("message.max.bytes", Int, Some("1048588"), ClusterWide, Honoured),
    key("max.decompressed.message.bytes", Int, Some("2147483639"), ClusterWide, Honoured),
    key("kedge.ssl.kernel.enable", Boolean, Some("true"), ReadOnly, Honoured),
    key("kedge.admin.listen", String, Some("127.0.0.1:9404"), ReadOnly, Honoured),
    key("compression.type", String, Some("producer"), ClusterWide, Honoured),
    key("log.message.downconversion.enable", Boolean, Some("true"), ClusterWide, Honoured),
    key("log.segment.bytes", Int, Some("1073741824"), ClusterWide, Honoured),
    key("log.roll.ms", Long, None, ClusterWide, Honoured),
    key("log.roll.hours", Int, Some("168"), ReadOnly, Honoured),
    key("log.retention.ms", Long, None, ClusterWide, Honoured),
    key("log.retention.minutes", Int, None, ReadOnly, Honoured),
    key("log.retention.hours", Int, Some("168"), ReadOnly, Honoured),
    key("log.retention.bytes", Long, Some("-1"), ClusterWide, Honoured),
    key("log.cleanup.policy", List, Some("delete"), ClusterWide, Honoured),
    key("log.cleaner.min.cleanable.ratio", Double, Some("0.5"), ClusterWide, Honoured),
    key("log.cleaner.min.compaction.lag.ms", Long, Some("0"), ClusterWide, Honoured),
    key("log.cleaner.max.compaction.lag.ms", Long, LONG_MAX, ClusterWide, Honoured),
    key("log.cleaner.delete.retention.ms", Long, Some("86400000"), ClusterWide, Honoured),
    key("log.index.size.max.bytes", Int, Some("10485760"), ClusterWide, Honoured),
    key("log.index.interval.bytes", Int, Some("4096"), ClusterWide, Honoured),
    key("log.flush.interval.messages", Long, LONG_MAX, ClusterWide, Honoured),
    key("log.flush.interval.ms", Long, None, ClusterWide, Honoured),
    key("log.segment.delete.delay.ms", Long, Some("60000"), ClusterWide, Honoured),
    key("log.message.timestamp.type", String, Some("CreateTime"), ClusterWide, Honoured),
    key("log.message.timestamp.difference.max.ms", Long, LONG_MAX, ClusterWide, Honoured),
    key("log.message.timestamp.before.max.ms", Long, LONG_MAX, ClusterWide, Honoured),
    key("log.message.timestamp.after.max.ms", Long, LONG_MAX, ClusterWide, Honoured),
];

const THREADS: Effect = NoEffect("Kedge runs one thread per core and has no request queue or thread pools to size");
const PURGATORY: Effect = NoEffect("Kedge removes a delayed request as soon as it completes");
const JVM_METRICS: Effect = NoEffect("Kedge has no JVM metrics; use the /metrics endpoint");
/// Why reporters of metrics have no effect. Who gets numbers from one loses them, so it is worth a warning.
pub(super) const NO_JVM_CLASS: &str = "Kedge cannot load Java classes; use the /metrics endpoint";
const JVM_REPORTER: Effect = NoEffect(NO_JVM_CLASS);
const DEFAULT_QUOTA: Effect =
    NoEffect("Kafka 3.0 removed this key; set a default quota with kafka-configs.sh --alter --client-defaults");
const THROTTLE: Effect =
    NoEffect("as in Kafka, it is only a dynamic config; set it with kafka-configs.sh --alter --entity-type brokers");
const CODEC_LEVEL: Effect = NoEffect("the broker always compresses at the codec's default level");
const TIERED: Effect = Later("tiered storage is not supported");
const TIERED_REFUSED: Effect =
    Refused("tiered storage is not supported, so records in remote storage could not be read");
const NEW_GROUPS: Effect =
    NoEffect("one coordinator serves all groups, and the feature group.version enables the consumer protocol");
const KERBEROS: Effect = NoEffect("Kedge obtains a new ticket from the keytab after half of the ticket's lifetime");
const TOKEN: Effect = NoEffect("the node renews its token after 80% of the token's lifetime");
const STORE_TYPE: Effect = NoEffect("Kedge detects the file format (JKS, PKCS12 or PEM)");
const JAVA_TLS: Effect = NoEffect("it selects a part of Java's TLS implementation, which Kedge does not use");
const RAFT: Effect = NoEffect("Kedge sends Raft entries immediately and retries with the next heartbeat");
const BY_SIZE: Effect = Later("Kedge rolls and deletes metadata log segments by size only");
const CONNECT: Effect = NoEffect("a connection attempt times out together with the request that needs it");

/// Keys that are understood and change nothing, or must not be set.
const OTHER_KEYS: &[KeySpec] = &[
    key("background.threads", Int, Some("10"), ClusterWide, THREADS),
    key("num.network.threads", Int, Some("3"), ClusterWide, THREADS),
    key("num.io.threads", Int, Some("8"), ClusterWide, THREADS),
    key("queued.max.requests", Int, Some("500"), ReadOnly, THREADS),
    key(
        "zookeeper.max.in.flight.requests",
        Int,
        Some("10"),
        ReadOnly,
        NoEffect("Kedge has a fixed limit for all requests to ZooKeeper"),
    ),
    key(
        "controller.quorum.election.backoff.max.ms",
        Int,
        Some("1000"),
        ReadOnly,
        NoEffect("the random election backoff is one fifth of controller.quorum.election.timeout.ms"),
    ),
    key("controller.quorum.retry.backoff.ms", Int, Some("20"), ReadOnly, RAFT),
    key("controller.quorum.append.linger.ms", Int, Some("25"), ReadOnly, RAFT),
    key("metadata.log.segment.ms", Long, Some("604800000"), ReadOnly, BY_SIZE),
    key("metadata.max.retention.ms", Long, Some("604800000"), ReadOnly, BY_SIZE),
    key(
        "log.dir.failure.timeout.ms",
        Long,
        Some("30000"),
        ReadOnly,
        Later("the broker keeps reporting a failed log directory to the controller and does not shut down"),
    ),
    key(
        "alter.config.policy.kraft.compatibility.enable",
        Boolean,
        Some("false"),
        ReadOnly,
        NoEffect("Kedge does not run policy classes"),
    ),
    key(
        "eligible.leader.replicas.enable",
        Boolean,
        Some("false"),
        ReadOnly,
        NoEffect("the feature eligible.leader.replicas.version replaces it"),
    ),
    key("group.coordinator.append.linger.ms", Int, Some("10"), ReadOnly, NEW_GROUPS),
    key(
        "log.initial.task.delay.ms",
        Long,
        Some("30000"),
        ReadOnly,
        NoEffect("each log task first runs after its own interval"),
    ),
    key(
        "metadata.log.segment.min.bytes",
        Int,
        Some("8388608"),
        ReadOnly,
        NoEffect("only Apache Kafka's tests use this key"),
    ),
    key(
        "producer.id.expiration.check.interval.ms",
        Int,
        Some("600000"),
        ReadOnly,
        NoEffect("producer IDs expire during the retention check"),
    ),
    key("remote.fetch.max.wait.ms", Int, Some("500"), ClusterWide, TIERED),
    key(
        "server.max.startup.time.ms",
        Long,
        LONG_MAX,
        ReadOnly,
        NoEffect("Kedge has no startup timeout; set one in the service manager"),
    ),
    key("socket.connection.setup.timeout.ms", Long, Some("10000"), ReadOnly, CONNECT),
    key("socket.connection.setup.timeout.max.ms", Long, Some("30000"), ReadOnly, CONNECT),
    key(
        "unclean.leader.election.interval.ms",
        Long,
        Some("300000"),
        ReadOnly,
        NoEffect("an unclean election takes place as soon as it becomes possible"),
    ),
    key(
        "zookeeper.metadata.migration.min.batch.size",
        Int,
        Some("200"),
        ReadOnly,
        NoEffect("Kedge chooses the batch size for copying the metadata"),
    ),
    key(
        "num.replica.alter.log.dirs.threads",
        Int,
        None,
        ReadOnly,
        NoEffect("replicas move between log directories one at a time"),
    ),
    key("fetch.purgatory.purge.interval.requests", Int, Some("1000"), ReadOnly, PURGATORY),
    key("producer.purgatory.purge.interval.requests", Int, Some("1000"), ReadOnly, PURGATORY),
    key("delete.records.purgatory.purge.interval.requests", Int, Some("1"), ReadOnly, PURGATORY),
    key(
        "replica.socket.receive.buffer.bytes",
        Int,
        Some("65536"),
        ReadOnly,
        NoEffect("the operating system sizes this buffer"),
    ),
    key(
        "inter.broker.protocol.version",
        String,
        Some("3.9-IV0"),
        ReadOnly,
        NoEffect("Kedge uses the request versions that each peer supports"),
    ),
    key(
        "log.message.format.version",
        String,
        Some("3.0-IV1"),
        ReadOnly,
        NoEffect("Kedge writes message format v2, and serves older messages unchanged"),
    ),
    key("log.preallocate", Boolean, Some("false"), ClusterWide, NoEffect("Kedge does not preallocate segment files")),
    key("log.roll.jitter.ms", Long, None, ClusterWide, Later("segments roll without jitter")),
    key("log.roll.jitter.hours", Int, Some("0"), ReadOnly, Later("segments roll without jitter")),
    key("compression.gzip.level", Int, Some("-1"), ClusterWide, CODEC_LEVEL),
    key("compression.lz4.level", Int, Some("9"), ClusterWide, CODEC_LEVEL),
    key("compression.zstd.level", Int, Some("3"), ClusterWide, CODEC_LEVEL),
    key("offsets.topic.compression.codec", Int, Some("0"), ReadOnly, NoEffect("offsets are stored uncompressed")),
    key("offsets.commit.required.acks", Short, Some("-1"), ReadOnly, NoEffect("every offset commit waits for the ISR")),
    key(
        "control.plane.listener.name",
        String,
        None,
        ReadOnly,
        Later("controller requests use the inter-broker listener"),
    ),
    key(
        "early.start.listeners",
        String,
        None,
        ReadOnly,
        NoEffect("every listener serves super users immediately, and other users once the ACLs are loaded"),
    ),
    key("group.coordinator.rebalance.protocols", List, Some("classic"), ReadOnly, NEW_GROUPS),
    key("group.coordinator.new.enable", Boolean, Some("false"), ReadOnly, NEW_GROUPS),
    key("group.coordinator.threads", Int, Some("1"), ReadOnly, NEW_GROUPS),
    key("quota.producer.default", Long, LONG_MAX, ReadOnly, DEFAULT_QUOTA),
    key("quota.consumer.default", Long, LONG_MAX, ReadOnly, DEFAULT_QUOTA),
    key("leader.replication.throttled.rate", Long, LONG_MAX, ClusterWide, THROTTLE),
    key("follower.replication.throttled.rate", Long, LONG_MAX, ClusterWide, THROTTLE),
    key(
        "client.quota.callback.class",
        Class,
        None,
        ReadOnly,
        Refused("Kedge cannot load Java classes, and the quotas would differ without this one"),
    ),
    key("authorizer.zookeeper.url", String, None, ReadOnly, Honoured),
    key(
        "create.topic.policy.class.name",
        Class,
        None,
        ReadOnly,
        Refused("Kedge cannot load Java classes, so this policy would not be enforced"),
    ),
    key(
        "alter.config.policy.class.name",
        Class,
        None,
        ReadOnly,
        Refused("Kedge cannot load Java classes, so this policy would not be enforced"),
    ),
    key(
        "principal.builder.class",
        Class,
        Some("org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"),
        PerBroker,
        Refused("Kedge cannot load Java classes"),
    ),
    key("zookeeper.set.acl", Boolean, Some("false"), ReadOnly, Honoured),
    key("zookeeper.ssl.client.enable", Boolean, Some("false"), ReadOnly, Honoured),
    key("zookeeper.sync.time.ms", Int, Some("2000"), ReadOnly, NoEffect("Apache Kafka does not use this key either")),
    key("ssl.keystore.location", String, None, PerBroker, Honoured),
    key("ssl.keystore.password", Password, None, PerBroker, Honoured),
    key("ssl.keystore.type", String, Some("JKS"), PerBroker, STORE_TYPE),
    key("ssl.key.password", Password, None, PerBroker, Honoured),
    key("ssl.truststore.location", String, None, PerBroker, Honoured),
    key("ssl.truststore.password", Password, None, PerBroker, Honoured),
    key("ssl.truststore.type", String, Some("JKS"), PerBroker, STORE_TYPE),
    key("ssl.enabled.protocols", List, Some("TLSv1.2,TLSv1.3"), PerBroker, Honoured),
    key("ssl.protocol", String, Some("TLSv1.3"), PerBroker, Honoured),
    key("ssl.client.auth", String, Some("none"), PerBroker, Honoured),
    key("ssl.endpoint.identification.algorithm", String, Some("https"), PerBroker, Honoured),
    key("ssl.principal.mapping.rules", String, Some("DEFAULT"), ReadOnly, Honoured),
    key("log.local.retention.bytes", Long, Some("-2"), ClusterWide, TIERED),
    key("log.local.retention.ms", Long, Some("-2"), ClusterWide, TIERED),
    key("remote.log.index.file.cache.total.size.bytes", Long, Some("1073741824"), ClusterWide, TIERED),
    key("remote.log.manager.copy.max.bytes.per.second", Long, LONG_MAX, ClusterWide, TIERED),
    key("remote.log.manager.fetch.max.bytes.per.second", Long, LONG_MAX, ClusterWide, TIERED),
    key("sasl.kerberos.kinit.cmd", String, Some("/usr/bin/kinit"), PerBroker, KERBEROS),
    key("sasl.kerberos.min.time.before.relogin", Long, Some("60000"), PerBroker, KERBEROS),
    key("sasl.kerberos.principal.to.local.rules", List, Some("DEFAULT"), PerBroker, Honoured),
    key("sasl.kerberos.service.name", String, None, PerBroker, Honoured),
    key("sasl.kerberos.ticket.renew.jitter", Double, Some("0.05"), PerBroker, KERBEROS),
    key("sasl.kerberos.ticket.renew.window.factor", Double, Some("0.8"), PerBroker, KERBEROS),
    key("sasl.login.refresh.buffer.seconds", Short, Some("300"), PerBroker, TOKEN),
    key("sasl.login.refresh.min.period.seconds", Short, Some("60"), PerBroker, TOKEN),
    key("sasl.login.refresh.window.factor", Double, Some("0.8"), PerBroker, TOKEN),
    key("sasl.login.refresh.window.jitter", Double, Some("0.05"), PerBroker, TOKEN),
    key("ssl.allow.dn.changes", Boolean, Some("false"), ReadOnly, Honoured),
    key("ssl.allow.san.changes", Boolean, Some("false"), ReadOnly, Honoured),
    key("ssl.cipher.suites", List, Some(""), PerBroker, Honoured),
    key("ssl.engine.factory.class", Class, None, PerBroker, JAVA_TLS),
    key("ssl.keymanager.algorithm", String, Some("SunX509"), PerBroker, JAVA_TLS),
    key("ssl.keystore.certificate.chain", Password, None, PerBroker, Honoured),
    key("ssl.keystore.key", Password, None, PerBroker, Honoured),
    key("ssl.provider", String, None, PerBroker, JAVA_TLS),
    key("ssl.secure.random.implementation", String, None, PerBroker, JAVA_TLS),
    key("ssl.trustmanager.algorithm", String, Some("PKIX"), PerBroker, JAVA_TLS),
    key("ssl.truststore.certificates", Password, None, PerBroker, Honoured),
    key("password.encoder.secret", Password, None, ReadOnly, Honoured),
    key("password.encoder.old.secret", Password, None, ReadOnly, Honoured),
    key("password.encoder.iterations", Int, Some("4096"), ReadOnly, Honoured),
    key("password.encoder.key.length", Int, Some("128"), ReadOnly, Honoured),
    key("password.encoder.cipher.algorithm", String, Some("AES/CBC/PKCS5Padding"), ReadOnly, Honoured),
    key("password.encoder.keyfactory.algorithm", String, None, ReadOnly, Honoured),
    key("metric.reporters", List, Some(""), ClusterWide, JVM_REPORTER),
    key("metrics.num.samples", Int, Some("2"), ReadOnly, JVM_METRICS),
    key("metrics.sample.window.ms", Long, Some("30000"), ReadOnly, JVM_METRICS),
    key("metrics.recording.level", String, Some("INFO"), ReadOnly, JVM_METRICS),
    key("auto.include.jmx.reporter", Boolean, Some("true"), ReadOnly, JVM_METRICS),
    key("kafka.metrics.reporters", List, Some(""), ReadOnly, JVM_REPORTER),
    key("kafka.metrics.polling.interval.secs", Int, Some("10"), ReadOnly, JVM_METRICS),
    key("kafka.csv.metrics.dir", String, None, ReadOnly, JVM_METRICS),
    key("kafka.csv.metrics.reporter.enabled", Boolean, Some("false"), ReadOnly, JVM_METRICS),
    key("telemetry.max.bytes", Int, Some("1048576"), ReadOnly, Later("client telemetry is not supported")),
    key("remote.log.storage.system.enable", Boolean, Some("false"), ReadOnly, TIERED_REFUSED),
    key("confluent.tier.enable", Boolean, Some("false"), ReadOnly, TIERED_REFUSED),
    key("security.providers", String, None, ReadOnly, NoEffect("Kedge cannot load Java classes")),
    key("controller.message.queue.size", Int, Some("10"), ReadOnly, NoEffect("Apache Kafka removed this key")),
    key(
        "replica.lag.max.messages",
        Long,
        Some("4000"),
        ReadOnly,
        NoEffect("Kafka 0.9 removed this key; use replica.lag.time.max.ms"),
    ),
    key(
        "unstable.api.versions.enable",
        Boolean,
        Some("false"),
        ReadOnly,
        NoEffect("Kedge supports only stable versions"),
    ),
    key(
        "unstable.feature.versions.enable",
        Boolean,
        Some("false"),
        ReadOnly,
        NoEffect("Kedge supports only stable versions"),
    ),
];

const PROVIDER_TIMES: Effect = NoEffect("the timeouts and retries for the identity provider are fixed");

/// Security keys that DescribeConfigs does not list. Each is named in full, so that a misspelled one is reported as unknown.
pub(super) const UNLISTED_KEYS: &[(&str, Effect)] = &[
    ("authorizer.zookeeper.session.timeout.ms", Honoured),
    (
        "sasl.client.callback.handler.class",
        Later("Kedge cannot load Java classes; the node authenticates with its JAAS configuration"),
    ),
    ("sasl.login.callback.handler.class", Honoured),
    ("sasl.login.class", Honoured),
    ("sasl.server.callback.handler.class", Honoured),
    ("sasl.login.connect.timeout.ms", PROVIDER_TIMES),
    ("sasl.login.read.timeout.ms", PROVIDER_TIMES),
    ("sasl.login.retry.backoff.max.ms", PROVIDER_TIMES),
    ("sasl.login.retry.backoff.ms", PROVIDER_TIMES),
    ("sasl.oauthbearer.clock.skew.seconds", Honoured),
    ("sasl.oauthbearer.expected.audience", Honoured),
    ("sasl.oauthbearer.expected.issuer", Honoured),
    ("sasl.oauthbearer.jwks.endpoint.refresh.ms", Honoured),
    ("sasl.oauthbearer.jwks.endpoint.url", Honoured),
    ("sasl.oauthbearer.sub.claim.name", Honoured),
    ("sasl.oauthbearer.token.endpoint.url", Honoured),
    ("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", PROVIDER_TIMES),
    ("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", PROVIDER_TIMES),
    ("sasl.oauthbearer.scope.claim.name", NoEffect("ACLs do not depend on the scope of a token")),
    ("zookeeper.ssl.cipher.suites", Honoured),
    ("zookeeper.ssl.crl.enable", Honoured),
    ("zookeeper.ssl.enabled.protocols", Honoured),
    ("zookeeper.ssl.endpoint.identification.algorithm", Honoured),
    ("zookeeper.ssl.keystore.location", Honoured),
    ("zookeeper.ssl.keystore.password", Honoured),
    ("zookeeper.ssl.ocsp.enable", Honoured),
    ("zookeeper.ssl.protocol", Honoured),
    ("zookeeper.ssl.truststore.location", Honoured),
    ("zookeeper.ssl.truststore.password", Honoured),
    ("zookeeper.ssl.keystore.type", STORE_TYPE),
    ("zookeeper.ssl.truststore.type", STORE_TYPE),
];

/// Families of keys that are known by their first words only.
const FAMILIES: &[(&str, Effect)] = &[
    ("config.providers.", Honoured),
    ("remote.log.", TIERED),
    ("log.local.retention.", TIERED),
    ("group.consumer.", NoEffect("Kedge uses the uniform assignor unless the members request range")),
    (
        "group.share.",
        NoEffect("Kedge has one assignor for share groups, and stores their state in __share_group_state"),
    ),
    ("group.streams.", NoEffect("Kedge has one assignor for streams groups, and cannot load Java plugins")),
    ("share.coordinator.", NoEffect("the share coordinator has no threads, timers or compression of its own")),
    ("share.fetch.purgatory.purge.interval.requests", PURGATORY),
    ("authorizer.zookeeper.connection.timeout.ms", NoEffect("the node waits for its ACLs without a timeout")),
    ("authorizer.zookeeper.max.in.flight.requests", NoEffect("Kedge has a fixed limit for all requests to ZooKeeper")),
    (
        "authorizer.zookeeper.clientCnxnSocket",
        NoEffect("only authorizer.zookeeper.ssl.client.enable determines whether the connection uses TLS"),
    ),
    (
        "zookeeper.clientCnxnSocket",
        NoEffect("only zookeeper.ssl.client.enable determines whether the connection uses TLS"),
    ),
    ("listener.name.", Later("this key cannot be set per listener")),
];

static KEYS: LazyLock<BTreeMap<&'static str, KeySpec>> = LazyLock::new(|| {
    let mut keys = BTreeMap::new();
    for spec in FIELD_KEYS.iter().chain(COMBINED_KEYS).chain(OTHER_KEYS) {
        assert!(keys.insert(spec.name, *spec).is_none(), "{} appears twice in the key tables", spec.name);
    }
    keys
});

/// Every broker key, sorted by name.
pub fn keys() -> impl Iterator<Item = &'static KeySpec> {
    KEYS.values()
}

/// The known keys that [`keys`] does not list. A name that ends with a dot is the prefix of a family of keys.
pub fn unlisted_keys() -> impl Iterator<Item = &'static str> {
    UNLISTED_KEYS.iter().chain(FAMILIES).map(|(name, _)| *name)
}

/// One broker key.
pub fn key_spec(name: &str) -> Option<&'static KeySpec> {
    KEYS.get(name)
}

/// Whether a broker config exists only while it is set dynamically. Tools wait for these to disappear after a reassignment.
pub fn is_dynamic_only(name: &str) -> bool {
    key_spec(name).is_some_and(|spec| spec.effect == THROTTLE)
}

/// Whether a key without a prefix is of a kind that secures listeners.
pub(super) fn secures_listeners(key: &str) -> bool {
    key.starts_with("ssl.")
        || key.starts_with("sasl.")
        || ["connections.max.reauth.ms", "principal.builder.class"].contains(&key)
}

/// Splits `listener.name.<scope>.<key>` at a known security key. The scope should be a listener, or a listener and a SASL mechanism.
pub(super) fn split_scope(name: &str) -> Option<(&str, &str)> {
    scopes(name).find(|(_, key)| exact_effect(key).is_some())
}

fn scopes(name: &str) -> impl Iterator<Item = (&str, &str)> {
    let rest = name.strip_prefix("listener.name.").unwrap_or_default();
    rest.match_indices('.').map(|(at, _)| (&rest[..at], &rest[at + 1..])).filter(|(_, key)| secures_listeners(key))
}

fn exact_effect(name: &str) -> Option<Effect> {
    let unlisted = || UNLISTED_KEYS.iter().find(|(key, _)| *key == name).map(|(_, effect)| *effect);
    key_spec(name).map(|spec| spec.effect).or_else(unlisted)
}

/// What becomes of a key; None if Kafka does not know it.
pub fn effect(name: &str) -> Option<Effect> {
    if scopes(name).next().is_some() {
        return exact_effect(split_scope(name)?.1);
    }
    let name = name.strip_prefix("authorizer.").filter(|key| key.starts_with("zookeeper.ssl.")).unwrap_or(name);
    exact_effect(name)
        .or_else(|| FAMILIES.iter().find(|(prefix, _)| name.starts_with(prefix)).map(|(_, effect)| *effect))
}

/// Whether the value of a key must never be printed. Unknown keys may be misspelt passwords.
pub fn is_sensitive(name: &str) -> bool {
    match key_spec(name) {
        Some(spec) => spec.kind == Password,
        None => {
            ["password", "secret", "jaas", "credential"].iter().any(|word| name.to_ascii_lowercase().contains(word))
                || keys().any(|spec| spec.kind == Password && name.ends_with(spec.name))
        }
    }
}
