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
    key("config.providers", List, Some(""), ReadOnly, Honoured),
    key("connections.max.reauth.ms", Long, Some("0"), ReadOnly, Honoured),
    key("sasl.enabled.mechanisms", List, Some("GSSAPI"), PerBroker, Honoured),
    key("sasl.mechanism.inter.broker.protocol", String, Some("GSSAPI"), PerBroker, Honoured),
    key("sasl.mechanism.controller.protocol", String, Some("GSSAPI"), ReadOnly, Honoured),
    key("sasl.jaas.config", Password, None, PerBroker, Honoured),
    key("delegation.token.secret.key", Password, None, ReadOnly, Honoured),
    key("delegation.token.master.key", Password, None, ReadOnly, Honoured),
    key("max.connections.per.ip.overrides", String, Some(""), ClusterWide, Honoured),
    key("unclean.leader.election.enable", Boolean, Some("false"), ClusterWide, Honoured),
    key("message.max.bytes", Int, Some("1048588"), ClusterWide, Honoured),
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

const THREADS: Effect = NoEffect("the runtime has one thread per core and no request pool");
const PURGATORY: Effect = NoEffect("waiting requests are woken by events and removed at once");
const JVM_METRICS: Effect = NoEffect("it configures a JVM; use /metrics");
/// Why reporters of metrics have no effect. Who gets numbers from one loses them, so it is worth a warning.
pub(super) const NO_JVM_CLASS: &str = "a JVM class cannot be loaded; use /metrics";
const JVM_REPORTER: Effect = NoEffect(NO_JVM_CLASS);
const DEFAULT_QUOTA: Effect =
    NoEffect("Kafka 3.0 dropped it; kafka-configs.sh --alter --client-defaults sets the quota of all clients");
const THROTTLE: Effect =
    NoEffect("Kafka takes it from a running cluster only: kafka-configs.sh --alter --entity-type brokers");
const CODEC_LEVEL: Effect = NoEffect("a broker compresses at the codec's default level");
const TIERED: Effect = Later("tiered storage is not there yet");
const NEW_GROUPS: Effect =
    NoEffect("one coordinator serves all groups, and the feature group.version lets in the consumer protocol");
const KERBEROS: Effect = NoEffect("a new ticket is got with the keytab when half of the old one's time has passed");
const TOKEN: Effect = NoEffect("a node's own token is renewed when four fifths of its time have passed");
const STORE_TYPE: Effect = NoEffect("a store is read as what it is");
const JAVA_TLS: Effect = NoEffect("it chooses among parts of Java's TLS");
const RAFT: Effect = NoEffect("Raft entries are sent at once and resent with the next heartbeat");
const BY_SIZE: Effect = Later("the metadata log is rolled and removed by size only");
const CONNECT: Effect = NoEffect("a connection is given up with the request that waits for it");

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
        NoEffect("one bound of Kedge's own holds for all requests to ZooKeeper"),
    ),
    key(
        "controller.quorum.election.backoff.max.ms",
        Int,
        Some("1000"),
        ReadOnly,
        NoEffect("the random part of an election's wait is a fifth of controller.quorum.election.timeout.ms"),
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
        Later("a broker tells the controller of a failed directory until it is heard, and does not stop"),
    ),
    key(
        "alter.config.policy.kraft.compatibility.enable",
        Boolean,
        Some("false"),
        ReadOnly,
        NoEffect("no policy class is run"),
    ),
    key("eligible.leader.replicas.enable", Boolean, Some("false"), ReadOnly, Later("KIP-966 is not there yet")),
    key("group.coordinator.append.linger.ms", Int, Some("10"), ReadOnly, NEW_GROUPS),
    key(
        "log.initial.task.delay.ms",
        Long,
        Some("30000"),
        ReadOnly,
        NoEffect("the first check comes after one interval of its own"),
    ),
    key("metadata.log.segment.min.bytes", Int, Some("8388608"), ReadOnly, NoEffect("Kafka's own tests use it")),
    key(
        "producer.id.expiration.check.interval.ms",
        Int,
        Some("600000"),
        ReadOnly,
        NoEffect("producers are forgotten when retention is checked"),
    ),
    key("remote.fetch.max.wait.ms", Int, Some("500"), ClusterWide, TIERED),
    key("server.max.startup.time.ms", Long, LONG_MAX, ReadOnly, NoEffect("the service manager limits the start")),
    key("socket.connection.setup.timeout.ms", Long, Some("10000"), ReadOnly, CONNECT),
    key("socket.connection.setup.timeout.max.ms", Long, Some("30000"), ReadOnly, CONNECT),
    key(
        "unclean.leader.election.interval.ms",
        Long,
        Some("300000"),
        ReadOnly,
        NoEffect("such elections follow at once from what changes"),
    ),
    key(
        "zookeeper.metadata.migration.min.batch.size",
        Int,
        Some("200"),
        ReadOnly,
        NoEffect("the copy's batches have a size of their own"),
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
    key("replica.socket.receive.buffer.bytes", Int, Some("65536"), ReadOnly, NoEffect("the system sizes it")),
    key(
        "inter.broker.protocol.version",
        String,
        Some("3.9-IV0"),
        ReadOnly,
        NoEffect("Kedge speaks what its peer announces"),
    ),
    key(
        "log.message.format.version",
        String,
        Some("3.0-IV1"),
        ReadOnly,
        NoEffect("format v2 is written; older messages are read and served as they are"),
    ),
    key("log.preallocate", Boolean, Some("false"), ClusterWide, NoEffect("segments grow as they are written")),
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
        Later("controller requests share the broker's listener"),
    ),
    key(
        "early.start.listeners",
        String,
        None,
        ReadOnly,
        NoEffect("on every listener super users are served at once, and others when the ACLs are loaded"),
    ),
    key(
        "controller.quorum.bootstrap.servers",
        List,
        Some(""),
        ReadOnly,
        Refused("dynamic quorums are not supported yet; list the voters in controller.quorum.voters"),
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
        Refused("a JVM class cannot be loaded, and without it the quotas would be others"),
    ),
    key("authorizer.zookeeper.url", String, None, ReadOnly, Honoured),
    key(
        "create.topic.policy.class.name",
        Class,
        None,
        ReadOnly,
        Refused("a Java class cannot be run; its policy would not hold"),
    ),
    key(
        "alter.config.policy.class.name",
        Class,
        None,
        ReadOnly,
        Refused("a Java class cannot be run; its policy would not hold"),
    ),
    key(
        "principal.builder.class",
        Class,
        Some("org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"),
        PerBroker,
        Refused("a Java class cannot be run"),
    ),
    key("zookeeper.set.acl", Boolean, Some("false"), ReadOnly, Honoured),
    key("zookeeper.ssl.client.enable", Boolean, Some("false"), ReadOnly, Honoured),
    key("zookeeper.sync.time.ms", Int, Some("2000"), ReadOnly, NoEffect("Kafka stopped using it long ago")),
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
    key("telemetry.max.bytes", Int, Some("1048576"), ReadOnly, Later("client telemetry is not there yet")),
    key(
        "remote.log.storage.system.enable",
        Boolean,
        Some("false"),
        ReadOnly,
        Refused("tiered storage is not supported, and records moved there could not be read"),
    ),
    key("security.providers", String, None, ReadOnly, NoEffect("it names Java classes")),
    key("controller.message.queue.size", Int, Some("10"), ReadOnly, NoEffect("Kafka dropped it")),
    key("replica.lag.max.messages", Long, Some("4000"), ReadOnly, NoEffect("lag is a time since Kafka 0.9")),
    key("unstable.api.versions.enable", Boolean, Some("false"), ReadOnly, NoEffect("only stable versions are served")),
    key(
        "unstable.feature.versions.enable",
        Boolean,
        Some("false"),
        ReadOnly,
        NoEffect("only stable versions are served"),
    ),
];

const PROVIDER_TIMES: Effect = NoEffect("timeouts and retries towards the identity provider are fixed");

/// Security keys that DescribeConfigs does not list. Each is named in full, so that a misspelled one is reported as unknown.
pub(super) const UNLISTED_KEYS: &[(&str, Effect)] = &[
    ("authorizer.zookeeper.session.timeout.ms", Honoured),
    (
        "sasl.client.callback.handler.class",
        Later("a Java class cannot be run; the node logs in with its JAAS configuration"),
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
    ("group.consumer.", NoEffect("the assignor is uniform unless members ask for range")),
    ("group.share.", Later("share groups are not served")),
    ("authorizer.zookeeper.connection.timeout.ms", NoEffect("a node waits for its ACLs as long as it takes")),
    ("authorizer.zookeeper.max.in.flight.requests", NoEffect("one bound of Kedge's own holds")),
    ("authorizer.zookeeper.clientCnxnSocket", NoEffect("authorizer.zookeeper.ssl.client.enable alone decides")),
    (
        "zookeeper.clientCnxnSocket",
        NoEffect("zookeeper.ssl.client.enable alone decides whether ZooKeeper is spoken to in TLS"),
    ),
    ("listener.name.", Later("settings of one listener are not there yet")),
];

static KEYS: LazyLock<BTreeMap<&'static str, KeySpec>> = LazyLock::new(|| {
    let mut keys = BTreeMap::new();
    for spec in FIELD_KEYS.iter().chain(COMBINED_KEYS).chain(OTHER_KEYS) {
        assert!(keys.insert(spec.name, *spec).is_none(), "{} stands twice in the tables of keys", spec.name);
    }
    keys
});

/// Every broker key, sorted by name.
pub fn keys() -> impl Iterator<Item = &'static KeySpec> {
    KEYS.values()
}

/// One broker key.
pub fn key_spec(name: &str) -> Option<&'static KeySpec> {
    KEYS.get(name)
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
