//! The upgrade of Apache Kafka brokers to 3.9, with which the routes `apache-brokers` and `apache` begin if they need it. Pure.
//!
//! # Why the old version can run again until the last step
//!
//! This is Apache Kafka's own procedure. A broker writes its requests, its internal topics and most znodes in the formats of
//! `inter.broker.protocol.version`, whose default is the version of the running program. So every broker first gets that key with the
//! value that it reports now, and restarts on 3.9. Only when all of them run 3.9 does a second restart raise it. If a broker started on
//! 3.9 without the key, or if the key rose while an old broker runs, the old version could not read what the new one writes.
//!
//! The new settings come from each broker's answer to DescribeConfigs, and not from its file. That answer has the old version's defaults,
//! and the values of config providers and of the command line.

use std::collections::BTreeMap;

use kedge_config::kraft::{PROTOCOL_MAP, Review, listener_prefix};
use kedge_metadata_state::{BrokerId, image::is_true, oldest_peer_version::Release};
use kedge_migration::{
    apache_brokers::{
        ACL_AUTHORIZER, AUTHORIZER, ApacheSettings, DEFAULT_PRINCIPAL_BUILDER, OLD_ACL_AUTHORIZER,
        OLD_PRINCIPAL_BUILDER, OLDEST_RELEASE, PROTOCOL,
    },
    codes,
    readiness::Problem,
};

use crate::cluster::{Broker, Cluster};

/// The release to which the brokers are upgraded, and their new protocol version.
pub const RELEASE: Release = Release(3, 9);
/// Apache Kafka does not support a direct upgrade from an older one.
const OLDEST_UPGRADED: Release = Release(2, 4);

/// The oldest server that ZooKeeper's client in Apache Kafka 3.9 supports, and the one that Apache Kafka's upgrade notes ask for.
const OLDEST_ZOOKEEPER: ZooKeeperVersion = [3, 5, 0];
const ADVISED_ZOOKEEPER: ZooKeeperVersion = [3, 8, 3];

/// Their defaults changed in Kafka 2.5. Followers of 2.4 also reject a batch above their own `message.max.bytes`.
const DEFAULTS_OF_2_4: [&str; 4] = [
    "message.max.bytes",
    "replica.lag.time.max.ms",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms",
    "zookeeper.session.timeout.ms",
];
const TLS_DEFAULTS_OF_2_4: [&str; 2] = ["ssl.enabled.protocols", "ssl.protocol"];
/// Before Kafka 3.4, the second key also decided this.
const PRODUCER_EXPIRATION: (&str, &str) = ("producer.id.expiration.ms", "transactional.id.expiration.ms");
/// The keys that Kafka 3.0 removed, each with the default client quota that takes precedence over it.
const STATIC_QUOTAS: [(&str, &str); 2] =
    [("quota.consumer.default", "consumer_byte_rate"), ("quota.producer.default", "producer_byte_rate")];

/// Before Kafka 3.3, these topic configs could be 0.
const TOPIC_MINIMUMS: [(&str, i64); 2] = [("flush.messages", 1), ("segment.index.bytes", 4)];
/// From this release on, a SASL_SSL listener obeys its own `ssl.client.auth`.
const CLIENT_AUTH_WITH_SASL: Release = Release(2, 8);
/// From this release on, the znode of a delegation token has a new format, whatever the protocol version is.
const NEW_TOKEN_FORMAT: Release = Release(3, 3);

/// The major, minor and patch version of a ZooKeeper server.
pub type ZooKeeperVersion = [u16; 3];

/// What the brokers need before they can migrate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Upgrade {
    /// All run 3.9 already.
    Protocol,
    ProgramAndProtocol,
}

impl Upgrade {
    /// None if the cluster's Apache Kafka brokers can migrate as they are.
    pub fn needed_by(cluster: &Cluster) -> Option<Upgrade> {
        let apache = || cluster.brokers.values().filter_map(|it| Some((it.apache_release?, &it.settings)));
        let is_needed = apache().any(|(release, settings)| release < OLDEST_RELEASE || settings.has_old_protocol());
        is_needed.then(|| match apache().all(|(release, _)| release == RELEASE) {
            true => Upgrade::Protocol,
            false => Upgrade::ProgramAndProtocol,
        })
    }

    /// None if all run 3.9 with its protocol version. Apache Kafka's controllers register only brokers that have their own version.
    pub(crate) fn needed_by_apache_controllers(cluster: &Cluster) -> Option<Upgrade> {
        let protocol = |broker: &Broker| broker.settings.get(PROTOCOL)?.parse::<Release>().ok();
        match cluster.brokers.values().all(|broker| broker.apache_release == Some(RELEASE)) {
            true => cluster.brokers.values().any(|it| protocol(it) != Some(RELEASE)).then_some(Upgrade::Protocol),
            false => Some(Upgrade::ProgramAndProtocol),
        }
    }

    /// Those of each broker.
    pub(crate) fn restarts(self) -> usize {
        if self == Upgrade::Protocol { 1 } else { 2 }
    }
}

/// Why the brokers of a cluster that needs an upgrade cannot get it.
pub(crate) fn obstacles(cluster: &Cluster) -> Vec<String> {
    let oldest = cluster.brokers.values().filter_map(|broker| broker.apache_release).min();
    if let Some(oldest) = oldest.filter(|oldest| *oldest < OLDEST_UPGRADED) {
        return vec![format!(
            "a broker runs Apache Kafka {oldest}, and the upgrade to {RELEASE} needs {OLDEST_UPGRADED} or later; take another \
             route, or upgrade to 3.4 first (docs/apache-brokers.md)"
        )];
    }
    let of_broker = |(id, broker): (&BrokerId, &Broker)| {
        let settings = &broker.settings;
        let reason = match broker.apache_release {
            None => Some("runs Kedge, and the upgrade needs Apache Kafka on every broker".to_owned()),
            Some(_) if settings.is_true("zookeeper.metadata.migration.enable") => {
                Some("is in migration mode, in which it cannot be upgraded".to_owned())
            }
            Some(_) if settings.get(PROTOCOL).is_none() => Some(format!("does not report its {PROTOCOL}")),
            Some(_) => lost_quota(cluster, settings),
        };
        reason.map(|reason| format!("broker {id} {reason}"))
    };
    cluster.brokers.iter().find_map(of_broker).into_iter().collect()
}

fn lost_quota(cluster: &Cluster, settings: &ApacheSettings) -> Option<String> {
    STATIC_QUOTAS.into_iter().filter(|(_, quota)| !cluster.default_client_quotas.contains(*quota)).find_map(
        |(key, quota)| {
            let rate = settings.get(key)?.parse::<i64>().ok().filter(|rate| *rate != i64::MAX)?;
            Some(format!(
                "sets {key}, which Apache Kafka {RELEASE} ignores; replace it first, with: kafka-configs.sh --alter \
                 --entity-type clients --entity-default --add-config {quota}={rate}"
            ))
        },
    )
}

/// `versions` has each server of the ensemble, with None for one that does not tell its version.
pub fn zookeeper_problems(versions: &BTreeMap<String, Option<ZooKeeperVersion>>) -> Vec<Problem> {
    let places = |is_listed: fn(Option<ZooKeeperVersion>) -> bool| {
        versions.iter().filter(move |(_, version)| is_listed(**version)).map(|(server, version)| match version {
            Some([major, minor, patch]) => format!("{server} ({major}.{minor}.{patch})"),
            None => format!("{server} (its version is unknown)"),
        })
    };
    let problems = [
        Problem::new(codes::ZOOKEEPER_TOO_OLD, places(|it| it.is_some_and(|it| it < OLDEST_ZOOKEEPER))),
        Problem::new(
            codes::ZOOKEEPER_UNTESTED,
            places(|it| it.is_none_or(|it| (OLDEST_ZOOKEEPER..ADVISED_ZOOKEEPER).contains(&it))),
        ),
    ];
    problems.into_iter().filter(|problem| problem.count > 0).collect()
}

/// The lines with which a broker's file means on Apache Kafka 3.9 what it means now. None of them has a secret.
pub fn additions(release: Release, settings: &ApacheSettings) -> BTreeMap<String, String> {
    let protocols = listener_protocols(settings);
    let has_tls = protocols.values().any(|protocol| protocol.ends_with("SSL"));
    let changed = DEFAULTS_OF_2_4.iter().chain(TLS_DEFAULTS_OF_2_4.iter().filter(|_| has_tls));
    let is_default = |key: &&str| !settings.in_file.contains(*key) && !settings.dynamic.contains(*key);
    let kept = changed.copied().filter(is_default).filter(|_| release == OLDEST_UPGRADED);
    let mut values: BTreeMap<&str, String> =
        kept.chain([PROTOCOL]).filter_map(|key| Some((key, settings.get(key)?.to_owned()))).collect();
    let (key, former_key) = PRODUCER_EXPIRATION;
    if settings.get(key).is_none() {
        values.extend(settings.get(former_key).map(|value| (key, value.to_owned())));
    }
    values.extend(listeners(settings));
    let sasl_ssl = protocols.iter().filter(|(_, protocol)| *protocol == "SASL_SSL" && release < CLIENT_AUTH_WITH_SASL);
    let ignored: Vec<String> = sasl_ssl.map(|(name, _)| listener_prefix(name) + "ssl.client.auth").collect();
    for key in settings.values.keys() {
        let new_value = match settings.get(key) {
            Some(OLD_ACL_AUTHORIZER) if key == AUTHORIZER => ACL_AUTHORIZER,
            Some(OLD_PRINCIPAL_BUILDER) => DEFAULT_PRINCIPAL_BUILDER,
            Some(_) if ignored.contains(key) => "none",
            _ => continue,
        };
        values.insert(key, new_value.to_owned());
    }
    values.into_iter().map(|(key, value)| (key.to_owned(), value)).collect()
}

/// The security protocol of each listener, by its name. Both are in upper case.
fn listener_protocols(settings: &ApacheSettings) -> BTreeMap<String, String> {
    let entries = |key: &str| {
        let pairs = settings.get(key).unwrap_or_default().split(',').filter_map(|entry| entry.split_once(':'));
        pairs.map(|(name, rest)| (name.trim().to_uppercase(), rest.trim().to_uppercase())).collect::<BTreeMap<_, _>>()
    };
    let (listeners, mut protocols) = (entries("listeners"), entries(PROTOCOL_MAP));
    protocols.retain(|name, _| listeners.contains_key(name));
    protocols
}

/// The topic configs with which Apache Kafka 3.9 does not start, although an older version does. `configs` has each topic's.
pub fn rejected_topic_configs<'a>(
    configs: impl Iterator<Item = (&'a str, &'a BTreeMap<String, String>)>,
    has_tiered_storage: bool,
) -> Problem {
    let is_rejected = |key: &str, value: &str| match key {
        "remote.storage.enable" => is_true(value) && !has_tiered_storage,
        _ => TOPIC_MINIMUMS
            .iter()
            .any(|(name, minimum)| *name == key && value.trim().parse().is_ok_and(|it: i64| it < *minimum)),
    };
    let places = configs.flat_map(|(topic, values)| {
        let rejected = values.iter().filter(|(key, value)| is_rejected(key, value));
        rejected.map(move |(key, value)| format!("topic {topic} ({key}={value})"))
    });
    Problem::new(codes::UPGRADE_TOPIC_CONFIGS, places)
}

/// What the operator has to know before the upgrade of the brokers' program.
pub(crate) fn to_do(cluster: &Cluster) -> Vec<String> {
    let unpack = format!(
        "Unpack Apache Kafka {RELEASE} on each broker's host, beside the present installation, and copy the jars of your plugins to \
         its `libs`. Leave the present installation, and any link to it, as it is."
    );
    let loses_tokens = |broker: &Broker| {
        broker.apache_release < Some(NEW_TOKEN_FORMAT)
            && broker.settings.hidden.iter().any(|key| key.starts_with("delegation.token."))
    };
    let tokens = cluster.brokers.values().any(loses_tokens).then(|| {
        format!(
            "Create and renew no delegation token until you have decided to stay on Apache Kafka {RELEASE}. Your version cannot \
             read a token that {RELEASE} has written."
        )
    });
    [unpack].into_iter().chain(tokens).collect()
}

/// What Kafka before 3.0 derives from `port`, `host.name` and their advertised forms. Later versions ignore those keys.
fn listeners(settings: &ApacheSettings) -> Vec<(&'static str, String)> {
    let (host, port) = (settings.get("host.name").unwrap_or_default(), settings.get("port").unwrap_or("9092"));
    let advertised = (settings.get("advertised.host.name"), settings.get("advertised.port"));
    let candidates = [
        ("listeners", Some((host, port))),
        (
            "advertised.listeners",
            (advertised != (None, None)).then(|| (advertised.0.unwrap_or(host), advertised.1.unwrap_or(port))),
        ),
    ];
    let missing = candidates.into_iter().filter(|(key, _)| settings.get(key).is_none());
    missing
        .filter_map(|(key, address)| address.map(|(host, port)| (key, format!("PLAINTEXT://{host}:{port}"))))
        .collect()
}

/// The plugins that only a broker's dynamic configs name. Its host finds those of its file.
pub(crate) fn dynamic_plugins(settings: &ApacheSettings) -> Vec<String> {
    let mut review = Review::default();
    for key in &settings.dynamic {
        review.add_dynamic_config(key, settings.get(key).unwrap_or_default());
    }
    review.plugin_classes.into_iter().filter_map(|class| class.name).collect()
}
