//! IncrementalAlterConfigs, AlterConfigs, and which value holds.

use kedge_controller::configs::{
    AlterConfigsResult, AlterOptions, ConfigChange, ConfigOperation, ResourceChanges, alter_configs,
    effective_topic_config, incremental_alter_configs,
};
use kedge_controller::features::{FeatureUpdate, UpgradeType, update_features};
use kedge_controller::{Decision, limits};
use kedge_metadata_state::{
    ErrorCode, MetadataVersion,
    image::{BrokerRegistration, ConfigResource, ConfigResourceType, ZkMigrationState},
};

use crate::cluster::Cluster;
use crate::voters::static_quorum;

fn resource(resource_type: ConfigResourceType, name: &str) -> ConfigResource {
    ConfigResource { resource_type, resource_name: name.to_owned() }
}

fn topic(name: &str) -> ConfigResource {
    resource(ConfigResourceType::Topic, name)
}

fn broker(name: &str) -> ConfigResource {
    resource(ConfigResourceType::Broker, name)
}

fn change(operation: ConfigOperation, name: &str, value: &str) -> ConfigChange {
    ConfigChange { name: name.to_owned(), operation, value: Some(value.to_owned()) }
}

fn set(name: &str, value: &str) -> ConfigChange {
    change(ConfigOperation::Set, name, value)
}

fn delete(name: &str) -> ConfigChange {
    ConfigChange { name: name.to_owned(), operation: ConfigOperation::Delete, value: None }
}

fn cluster() -> Cluster {
    let mut cluster = Cluster::kraft_with([1]);
    cluster.create("t", &[&[1]]);
    cluster.create("u", &[&[1]]);
    cluster
}

fn alter(
    cluster: &mut Cluster,
    title: &str,
    resource: ConfigResource,
    changes: Vec<ConfigChange>,
) -> Decision<Vec<AlterConfigsResult>> {
    let resources = [ResourceChanges { resource, changes }];
    cluster.run(title, |context, _| incremental_alter_configs(context, &resources, AlterOptions::default()))
}

#[test]
fn read_only_keys_among_dynamic_broker_configs_are_ignored() {
    let mut cluster = cluster();
    cluster.settings.static_configs.insert("log.retention.ms".to_owned(), "-1".to_owned());
    let stored = ["log.retention.hours", "log.retention.minutes", "log.roll.hours"]
        .map(|name| (name.to_owned(), "1".to_owned()));
    cluster.image.configs.by_resource.insert(broker(""), std::sync::Arc::new(stored.into_iter().collect()));
    let value = |name| effective_topic_config(&cluster.image, &cluster.settings, "t", name).unwrap().value;
    assert_eq!([value("retention.ms"), value("segment.ms")], ["-1", "604800000"]);
}

#[test]
fn set_delete_append_subtract() {
    use ConfigOperation::{Append, Subtract};
    let mut cluster = cluster();
    alter(&mut cluster, "set", topic("t"), vec![set("retention.ms", "1000"), set("segment.bytes", "100")]);
    alter(&mut cluster, "set the same", topic("t"), vec![set("retention.ms", "1000")]);
    alter(&mut cluster, "delete", topic("t"), vec![delete("retention.ms"), delete("never.set")]);
    alter(&mut cluster, "append to the default", topic("t"), vec![change(Append, "cleanup.policy", "compact")]);
    alter(&mut cluster, "append again", topic("t"), vec![change(Append, "cleanup.policy", "compact")]);
    alter(&mut cluster, "subtract", topic("t"), vec![change(Subtract, "cleanup.policy", "delete,absent")]);
    alter(&mut cluster, "append to a number", topic("t"), vec![change(Append, "segment.bytes", "1")]);
    alter(&mut cluster, "a broker reloads", broker("1"), vec![set("num.io.threads", "4")]);
    alter(&mut cluster, "even what it has", broker("1"), vec![set("num.io.threads", "4")]);
    alter(&mut cluster, "all brokers", broker(""), vec![set("log.retention.ms", "5")]);
    insta::assert_snapshot!(cluster.transcript);
}

#[test]
fn changes_that_are_refused() {
    let long = "x".repeat(limits::CONFIG_VALUE_LENGTH_MAX + 1);
    let null = ConfigChange { value: None, ..set("retention.ms", "") };
    let cases = [
        (topic("t"), vec![set("no.such.config", "1")], ErrorCode::INVALID_CONFIG),
        (topic("t"), vec![set("retention.ms", "soon")], ErrorCode::INVALID_CONFIG),
        (topic("t"), vec![set("retention.ms", "-2")], ErrorCode::INVALID_CONFIG),
        (topic("t"), vec![set("follower.replication.throttled.replicas", &long)], ErrorCode::INVALID_CONFIG),
        (
            topic("t"),
            vec![set("min.compaction.lag.ms", "9"), set("max.compaction.lag.ms", "8")],
            ErrorCode::INVALID_CONFIG,
        ),
        (topic("t"), vec![null], ErrorCode::INVALID_REQUEST),
        (topic("t"), vec![set("retention.ms", "1"), delete("retention.ms")], ErrorCode::INVALID_REQUEST),
        (topic("gone"), vec![set("retention.ms", "1")], ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
        (topic(""), vec![set("retention.ms", "1")], ErrorCode::INVALID_REQUEST),
        (topic("a b"), vec![set("retention.ms", "1")], ErrorCode::INVALID_TOPIC_EXCEPTION),
        (broker("7"), vec![set("num.io.threads", "4")], ErrorCode::BROKER_ID_NOT_REGISTERED),
        (broker("one"), vec![set("num.io.threads", "4")], ErrorCode::INVALID_REQUEST),
        (broker("-1"), vec![set("num.io.threads", "4")], ErrorCode::INVALID_REQUEST),
        (broker("1"), vec![set("node.id", "4")], ErrorCode::INVALID_REQUEST),
        (broker("1"), vec![set("num.io.threads", "abc")], ErrorCode::INVALID_REQUEST),
        (broker("1"), vec![set("log.cleaner.threads", "0")], ErrorCode::INVALID_REQUEST),
        (broker("1"), vec![set("ssl.keystore.location", "/x")], ErrorCode::INVALID_REQUEST),
        (resource(ConfigResourceType::Group, "g"), vec![set("a", "4")], ErrorCode::INVALID_REQUEST),
    ];
    for (resource, changes, expected) in cases {
        let mut cluster = cluster();
        let shown = format!("{resource:?} {changes:.80?}");
        let decision = alter(&mut cluster, &shown, resource, changes);
        assert_eq!(decision.response[0].result.as_ref().expect_err(&shown).error_code, expected, "{shown}");
        assert!(decision.is_empty(), "{shown}");
    }
}

#[test]
fn the_present_value_counts_in_checks_of_two() {
    let mut cluster = cluster();
    alter(&mut cluster, "max", topic("t"), vec![set("max.compaction.lag.ms", "8")]);
    let decision = alter(&mut cluster, "min above it", topic("t"), vec![set("min.compaction.lag.ms", "9")]);
    assert!(decision.response[0].result.is_err());
    let both = vec![set("min.compaction.lag.ms", "9"), delete("max.compaction.lag.ms")];
    let decision = alter(&mut cluster, "max goes", topic("t"), both);
    assert!(decision.response[0].result.is_ok());
}

/// Apache's plugins read their configs there.
#[test]
fn broker_configs_that_kafka_does_not_define_are_stored() {
    for mut cluster in [Cluster::kraft_with([1]), Cluster::zookeeper_with([1])] {
        for name in ["", "1"] {
            let decision = alter(&mut cluster, "a plugin's", broker(name), vec![set("com.example.rate", "5/s")]);
            assert_eq!(decision.response[0].result, Ok(()), "{name:?}");
            let stored = cluster.image.configs.get(ConfigResourceType::Broker, name).expect("it was just set");
            assert_eq!(stored.get("com.example.rate").map(String::as_str), Some("5/s"), "{name:?}");
        }
    }
}

/// One count that Apache's brokers do not take keeps every later default from them.
#[test]
fn threads_change_by_half_or_double_at_most() {
    let mut cluster = Cluster::zookeeper_with([1]);
    cluster.settings.static_configs.insert("num.io.threads".to_owned(), "32".to_owned());
    for (resource, name, value, is_taken) in [
        ("", "background.threads", Some("1000"), false),
        ("", "background.threads", Some("20"), true),
        ("", "background.threads", Some("40"), true),
        ("", "background.threads", None, false),
        ("1", "background.threads", Some("19"), false),
        ("1", "background.threads", Some("80"), true),
        ("1", "background.threads", None, true),
        ("", "num.io.threads", Some("64"), true),
        ("", "num.network.threads", Some("1000"), true),
    ] {
        let changes = vec![value.map_or_else(|| delete(name), |value| set(name, value))];
        let decision = alter(&mut cluster, "threads", broker(resource), changes);
        assert_eq!(decision.response[0].result.is_ok(), is_taken, "{resource:?} {name}={value:?}");
    }
}

#[test]
fn a_bad_resource_does_not_hold_the_others_up() {
    let mut cluster = cluster();
    let resources = [
        ResourceChanges { resource: topic("t"), changes: vec![set("retention.ms", "bad"), set("segment.bytes", "20")] },
        ResourceChanges { resource: topic("u"), changes: vec![set("retention.ms", "7")] },
        ResourceChanges { resource: broker("1"), changes: vec![] },
        ResourceChanges { resource: broker("1"), changes: vec![] },
    ];
    let decision = cluster.quietly(|context, _| {
        incremental_alter_configs(context, &resources, AlterOptions { validate_only: true, is_direct: false })
    });
    assert!(decision.is_empty(), "validate only");
    let decision =
        cluster.quietly(|context, _| incremental_alter_configs(context, &resources, AlterOptions::default()));
    assert_eq!(decision.units.len(), 1);
    let is_ok: Vec<_> = decision.response.iter().map(|it| it.result.is_ok()).collect();
    assert_eq!(is_ok, [false, true, false]);
    assert!(cluster.image.configs.topic("t").is_none());
    assert!(cluster.image.configs.topic("u").is_some());
}

#[test]
fn alter_configs_replaces_everything() {
    let mut cluster = cluster();
    let before = vec![set("retention.ms", "1"), set("segment.bytes", "20"), set("preallocate", "true")];
    alter(&mut cluster, "before", topic("t"), before);
    let value = |text: &str| Some(text.to_owned());
    let replacement =
        [(topic("t"), vec![("retention.ms".to_owned(), value("2")), ("preallocate".to_owned(), value("true"))])];
    cluster.run("replace", |context, _| alter_configs(context, &replacement, AlterOptions::default()));
    let replacement = [(topic("t"), vec![("retention.ms".to_owned(), None)])];
    cluster.run("a null value", |context, _| alter_configs(context, &replacement, AlterOptions::default()));
    let replacement = [(topic("t"), vec![])];
    cluster.run("replace by nothing", |context, _| alter_configs(context, &replacement, AlterOptions::default()));
    assert!(cluster.image.configs.topic("t").is_none());
    insta::assert_snapshot!(cluster.transcript);
}

#[test]
fn the_value_that_holds() {
    let mut cluster = cluster();
    let mut seen = Vec::new();
    let mut look = |cluster: &Cluster| {
        let it = effective_topic_config(&cluster.image, &cluster.settings, "t", "retention.ms").expect("it is one");
        seen.push(format!("{} {:?}", it.value, it.source));
    };
    look(&cluster);
    cluster.settings.static_configs.insert("log.retention.hours".to_owned(), "2".to_owned());
    look(&cluster);
    cluster.settings.static_configs.insert("log.retention.minutes".to_owned(), "3".to_owned());
    look(&cluster);
    alter(&mut cluster, "all brokers", broker(""), vec![set("log.retention.ms", "4")]);
    look(&cluster);
    cluster.settings.node_id = 1;
    alter(&mut cluster, "this node", broker("1"), vec![set("log.retention.ms", "5")]);
    look(&cluster);
    alter(&mut cluster, "the topic", topic("t"), vec![set("retention.ms", "6")]);
    look(&cluster);
    let expected = [
        "604800000 Default",
        "7200000 StaticBroker",
        "180000 StaticBroker",
        "4 DynamicDefaultBroker",
        "5 DynamicBroker",
        "6 DynamicTopic",
    ];
    assert_eq!(seen, expected);
    assert!(effective_topic_config(&cluster.image, &cluster.settings, "t", "no.such.config").is_none());
}

#[test]
fn a_password_that_goes_to_zookeeper_needs_the_secret_to_encode_it() {
    let mut dual = Cluster::kraft_with([1]);
    dual.image.features.zk_migration_state = ZkMigrationState::Migration;
    for (mut cluster, needs_secret) in
        [(Cluster::kraft_with([1]), false), (dual, true), (Cluster::zookeeper_with([1]), true)]
    {
        for has_secret in [false, true] {
            cluster.settings.has_password_encoder_secret = has_secret;
            let changes = vec![set("listener.name.a.ssl.keystore.password", "tiger")];
            let decision = alter(&mut cluster, "a password", broker("1"), changes);
            assert_eq!(decision.response[0].result.is_ok(), has_secret || !needs_secret);
        }
    }
}

const SESSION: &str = "consumer.session.timeout.ms";
const HEARTBEAT: &str = "consumer.heartbeat.interval.ms";

fn alter_group(cluster: &mut Cluster, group_id: &str, change: ConfigChange) -> Result<(), ErrorCode> {
    outcome(cluster, resource(ConfigResourceType::Group, group_id), change)
}

fn set_group_version(cluster: &mut Cluster, feature_level: i16) -> Result<(), String> {
    let upgrade_type = Some(if feature_level == 0 { UpgradeType::SafeDowngrade } else { UpgradeType::Upgrade });
    let updates = [FeatureUpdate { feature: "group.version".to_owned(), feature_level, upgrade_type }];
    let mut decision = cluster.quietly(|context, _| update_features(context, &static_quorum(&[0]), &updates, false));
    decision.response.remove(0).map_err(|error| error.to_string())
}

#[test]
fn group_configs_are_validated_against_the_controllers_bounds() {
    let mut cluster = Cluster::kraft();
    set_group_version(&mut cluster, 1).unwrap();
    for invalid in [
        set(SESSION, "44999"),
        set(SESSION, "60001"),
        set(SESSION, "long"),
        set(HEARTBEAT, "4999"),
        set(HEARTBEAT, "15001"),
        set("consumer.assignment.interval.ms", "15001"),
        set("share.delivery.count.limit", "11"),
        set("share.auto.offset.reset", "by_duration:-PT1H"),
        set("share.isolation.level", "serializable"),
        set("errors.deadletterqueue.topic.name", "__consumer_offsets"),
        set("retention.ms", "1"),
        change(ConfigOperation::Append, SESSION, "50000"),
    ] {
        assert_eq!(alter_group(&mut cluster, "g", invalid.clone()), Err(ErrorCode::INVALID_CONFIG), "{invalid:?}");
    }
    assert_eq!(alter_group(&mut cluster, "", set(SESSION, "50000")), Err(ErrorCode::INVALID_REQUEST));

    // The session timeout must exceed the interval, whether it is the group's own or the default.
    cluster.settings.group_configs.0.insert("consumer.heartbeat.interval.ms", (5_000, 1..=50_000));
    assert_eq!(alter_group(&mut cluster, "g", set(HEARTBEAT, "45000")), Err(ErrorCode::INVALID_CONFIG));
    assert_eq!(alter_group(&mut cluster, "g", set(SESSION, "60000")), Ok(()));
    assert_eq!(alter_group(&mut cluster, "g", set(HEARTBEAT, "45000")), Ok(()));
    assert_eq!(alter_group(&mut cluster, "g", delete(SESSION)), Err(ErrorCode::INVALID_CONFIG));
    let replacement = [(resource(ConfigResourceType::Group, "g"), Vec::new())];
    cluster.quietly(|context, _| alter_configs(context, &replacement, AlterOptions::default()));
    assert!(cluster.image.configs.by_resource.is_empty());
}

#[test]
fn group_configs_exist_only_at_group_version_1() {
    let set_session = |cluster: &mut Cluster| alter_group(cluster, "g", set(SESSION, "50000"));
    assert_eq!(set_session(&mut Cluster::zookeeper()), Err(ErrorCode::INVALID_REQUEST));
    let mut cluster = Cluster::kraft();
    assert_eq!(set_session(&mut cluster), Err(ErrorCode::INVALID_REQUEST));
    set_group_version(&mut cluster, 1).unwrap();
    cluster.image.features.zk_migration_state = ZkMigrationState::Migration;
    assert_eq!(set_session(&mut cluster), Err(ErrorCode::INVALID_REQUEST));
    cluster.image.features.zk_migration_state = ZkMigrationState::PostMigration;
    assert_eq!(set_session(&mut cluster), Ok(()));
    assert!(set_group_version(&mut cluster, 0).unwrap_err().contains("1 group(s) first, such as g"));

    // An older controller lowers the feature without that check.
    cluster.image.features.finalized_levels.clear();
    assert_eq!(set_session(&mut cluster), Err(ErrorCode::INVALID_REQUEST));
    assert_eq!(alter_group(&mut cluster, "g", delete(SESSION)), Ok(()));
    assert!(cluster.image.configs.by_resource.is_empty());
}

fn outcome(cluster: &mut Cluster, resource: ConfigResource, change: ConfigChange) -> Result<(), ErrorCode> {
    alter(cluster, "change", resource, vec![change]).response.remove(0).result.map_err(|error| error.error_code)
}

#[test]
fn client_metrics_configs_are_validated_and_never_stored_in_zookeeper() {
    let subscription = |name| resource(ConfigResourceType::ClientMetrics, name);
    let mut cluster = cluster();
    for (change, expected) in [
        (set("interval.ms", "100"), Ok(())),
        (set("interval.ms", "99"), Err(ErrorCode::INVALID_REQUEST)),
        (set("interval.ms", "soon"), Err(ErrorCode::INVALID_CONFIG)),
        (set("retention.ms", "1"), Err(ErrorCode::INVALID_REQUEST)),
        (set("match", "client_id=app-.*, client_software_name=java"), Ok(())),
        (set("match", "client_id=("), Err(ErrorCode::INVALID_CONFIG)),
        (set("match", "client_id=a=b"), Err(ErrorCode::INVALID_CONFIG)),
        (set("match", "client_id=[z-a]"), Err(ErrorCode::INVALID_CONFIG)),
        (set("match", "host=a"), Err(ErrorCode::INVALID_CONFIG)),
        (change(ConfigOperation::Append, "metrics", "org.apache.kafka.producer."), Ok(())),
    ] {
        assert_eq!(outcome(&mut cluster, subscription("s"), change.clone()), expected, "{change:?}");
    }
    assert_eq!(cluster.image.configs.by_resource[&subscription("s")].len(), 3);
    assert_eq!(outcome(&mut cluster, subscription(""), set("metrics", "*")), Err(ErrorCode::INVALID_REQUEST));

    cluster.image.features.zk_migration_state = ZkMigrationState::Migration;
    for cluster in [&mut cluster, &mut Cluster::zookeeper()] {
        assert_eq!(outcome(cluster, subscription("s"), set("metrics", "*")), Err(ErrorCode::INVALID_REQUEST));
        assert_eq!(outcome(cluster, subscription("s"), delete("metrics")), Ok(()));
    }
}

#[test]
fn the_topic_configs_of_kafka_4_need_its_metadata_version() {
    for (version, expected) in
        [(MetadataVersion::KAFKA_3_9, Err(ErrorCode::INVALID_CONFIG)), (MetadataVersion::LATEST, Ok(()))]
    {
        let mut cluster = cluster();
        cluster.image.features.metadata_version = Some(version);
        for name in ["internal.segment.bytes", "max.decompressed.message.bytes"] {
            assert_eq!(outcome(&mut cluster, topic("t"), set(name, "1000")), expected, "{name}");
            assert_eq!(outcome(&mut cluster, topic("t"), delete(name)), Ok(()), "{name}");
        }
    }
}

#[test]
fn a_topic_config_of_kafka_4_blocks_the_downgrade_to_kafka_3() {
    let mut cluster = cluster();
    cluster.image.features.metadata_version = MetadataVersion::from_level(22);
    let downgrade = |cluster: &mut Cluster| {
        let upgrade_type = Some(UpgradeType::SafeDowngrade);
        let updates = [FeatureUpdate { feature: "metadata.version".to_owned(), feature_level: 21, upgrade_type }];
        let mut decision =
            cluster.quietly(|context, _| update_features(context, &static_quorum(&[0]), &updates, false));
        decision.response.remove(0).map_err(|error| error.to_string())
    };
    outcome(&mut cluster, topic("u"), set("internal.segment.bytes", "1000")).unwrap();
    assert!(downgrade(&mut cluster).unwrap_err().contains("delete internal.segment.bytes of topic u first"));
    outcome(&mut cluster, topic("u"), delete("internal.segment.bytes")).unwrap();
    assert_eq!(downgrade(&mut cluster), Ok(()));
}

/// Topic `t` was tiered when the cluster was migrated, and the broker runs Apache Kafka.
fn tiered_cluster() -> Cluster {
    let mut cluster = cluster();
    let configs = [("remote.storage.enable".to_owned(), "true".to_owned())].into_iter().collect();
    cluster.image.configs.by_resource.insert(topic("t"), std::sync::Arc::new(configs));
    set_metadata_versions(&mut cluster, (1, 21));
    cluster
}

/// These levels tell Apache Kafka from Kedge.
fn set_metadata_versions(cluster: &mut Cluster, levels: (i16, i16)) {
    let mut broker = BrokerRegistration::clone(&cluster.image.cluster.brokers[&1]);
    broker.features.insert("metadata.version".to_owned(), levels);
    cluster.image.cluster.brokers.insert(1, broker.into());
}

#[test]
fn tiered_topics_follow_the_rules_of_apache_kafka() {
    let enable = || set("remote.storage.enable", "true");
    let disable = || set("remote.storage.enable", "false");
    let is_accepted = |cluster: &mut Cluster, name: &str, changes: Vec<ConfigChange>| {
        alter(cluster, "", topic(name), changes).response[0].result.is_ok()
    };
    for (name, changes, expected) in [
        ("t", vec![enable(), set("retention.ms", "5")], true),
        ("u", vec![enable()], true),
        ("t", vec![disable()], false),
        ("t", vec![delete("remote.storage.enable")], false),
        ("t", vec![disable(), set("remote.log.delete.on.disable", "true")], true),
        ("t", vec![set("cleanup.policy", "compact,delete")], false),
        ("t", vec![set("retention.ms", "5"), set("local.retention.ms", "6")], false),
        ("t", vec![set("retention.bytes", "5"), set("local.retention.bytes", "-1")], false),
        ("t", vec![set("retention.ms", "-1"), set("local.retention.ms", "6")], true),
        ("t", vec![set("remote.log.copy.disable", "true")], true),
        ("t", vec![set("remote.log.copy.disable", "true"), set("local.retention.ms", "6")], false),
    ] {
        let described = format!("{name} {changes:?}");
        assert_eq!(is_accepted(&mut tiered_cluster(), name, changes), expected, "{described}");
    }

    let mut in_dual_write = tiered_cluster();
    in_dual_write.image.features.zk_migration_state = ZkMigrationState::Migration;
    assert!(!is_accepted(&mut in_dual_write, "t", vec![set("remote.log.copy.disable", "true")]));

    let mut with_kedge_broker = tiered_cluster();
    set_metadata_versions(&mut with_kedge_broker, MetadataVersion::supported_levels());
    assert!(!is_accepted(&mut with_kedge_broker, "u", vec![enable()]));
    assert!(!is_accepted(&mut cluster(), "u", vec![enable()]));
}
