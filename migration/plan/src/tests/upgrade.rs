//! The upgrade of old brokers on the route `apache-brokers`.

use super::*;
use crate::{
    procedure::Procedure,
    steps::StepName,
    upgrade::{Upgrade, additions, dynamic_plugins, rejected_topic_configs, to_do},
};

/// The additions of a broker that reports these values, and no `listeners` unless they are among them.
fn added(release: Release, protocol: &str, values: &str) -> String {
    let mut broker = cluster_of(1, Some(release), ("PLAINTEXT", protocol)).brokers.remove(&1).unwrap();
    broker.settings.values.remove("listeners");
    for (key, value) in values.split_whitespace().map(|line| line.split_once('=').unwrap()) {
        broker.settings.in_file.extend(key.strip_prefix("file:").map(str::to_owned));
        broker.settings.values.insert(key.trim_start_matches("file:").to_owned(), value.to_owned());
    }
    additions(release, &broker.settings)
        .iter()
        .map(|(key, value)| format!("{key}={value}"))
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn the_old_keys_for_addresses_keep_their_meaning() {
    for (values, expected) in [
        ("host.name= port=9092", "listeners=PLAINTEXT://:9092"),
        ("host.name=a port=1", "listeners=PLAINTEXT://a:1"),
        ("port=1 advertised.host.name=b", "advertised.listeners=PLAINTEXT://b:1 listeners=PLAINTEXT://:1"),
        ("host.name=a port=1 advertised.port=2", "advertised.listeners=PLAINTEXT://a:2 listeners=PLAINTEXT://a:1"),
        // The advertised port comes from `port` even beside `listeners`.
        ("listeners=PLAINTEXT://:5 port=9092 advertised.host.name=b", "advertised.listeners=PLAINTEXT://b:9092"),
        ("listeners=A://:5 advertised.listeners=A://c:5 port=1 advertised.host.name=b", ""),
    ] {
        let lines = added(Release(2, 8), "PLAINTEXT", values);
        assert_eq!(lines.split(' ').filter(|it| it.contains("listeners")).collect::<Vec<_>>().join(" "), expected);
    }
}

#[test]
fn changed_defaults_and_removed_classes_keep_their_meaning() {
    let values = "listeners=PLAINTEXT://:1 message.max.bytes=1000012 file:replica.lag.time.max.ms=5 ssl.protocol=TLS \
        transactional.id.expiration.ms=7 authorizer.class.name=kafka.security.auth.SimpleAclAuthorizer \
        listener.name.a.principal.builder.class=org.apache.kafka.common.security.auth.DefaultPrincipalBuilder";
    assert_eq!(
        added(Release(2, 4), "SSL", values),
        "authorizer.class.name=kafka.security.authorizer.AclAuthorizer inter.broker.protocol.version=2.4-IV0 \
         listener.name.a.principal.builder.class=org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder \
         message.max.bytes=1000012 producer.id.expiration.ms=7 ssl.protocol=TLS"
    );
    assert!(!added(Release(2, 4), "PLAINTEXT", values).contains("ssl."));
    let values = "listeners=PLAINTEXT://:1 message.max.bytes=1 producer.id.expiration.ms=1 transactional.id.expiration.ms=7 \
        inter.broker.protocol.version=2.7";
    assert_eq!(added(Release(3, 5), "SSL", values), "inter.broker.protocol.version=2.7");
}

#[test]
fn a_plugin_in_a_dynamic_config_is_found() {
    let mut cluster = cluster(1, 2, 8);
    set_everywhere(&mut cluster, "metric.reporters", "a.Reporter");
    let settings = &mut cluster.brokers.get_mut(&1).unwrap().settings;
    settings.dynamic.extend(["metric.reporters", "ssl.key.password"].map(str::to_owned));
    assert_eq!(dynamic_plugins(settings), ["a.Reporter"]);
}

#[test]
fn only_brokers_that_cannot_migrate_are_upgraded() {
    let needed = |minor, protocol, log_dirs| {
        let mut cluster = cluster(2, 3, minor);
        set_everywhere(&mut cluster, "inter.broker.protocol.version", protocol);
        set_everywhere(&mut cluster, "log.dirs", log_dirs);
        Upgrade::needed_by(&cluster)
    };
    assert_eq!([needed(7, "3.4", "/a"), needed(9, "3.7", "/a,/b")], [None; 2]);
    assert_eq!([needed(9, "3.3", "/a"), needed(9, "3.6", "/a,/b")], [Some(Upgrade::Protocol); 2]);
    assert_eq!([needed(5, "3.6", "/a"), needed(8, "2.8", "/a")], [Some(Upgrade::ProgramAndProtocol); 2]);
}

#[test]
fn what_the_upgrade_would_break_is_an_obstacle() {
    let of = |cluster: &Cluster| obstacles(cluster, Route::ApacheBrokers);
    assert!(of(&cluster(3, 2, 3)).contains("needs 2.4 or later"));
    let mut cluster = cluster(3, 2, 4);
    cluster.problems.push(Problem::new(codes::APACHE_BROKER_UNFIT, ["its protocol".to_owned()]));
    set_everywhere(&mut cluster, "quota.consumer.default", "9223372036854775807");
    assert_eq!(of(&cluster), "");

    set_everywhere(&mut cluster, "quota.producer.default", "1000");
    assert!(of(&cluster).ends_with("producer_byte_rate=1000"));
    cluster.default_client_quotas.insert("producer_byte_rate".to_owned());
    for (version, exit_code) in [(Some([3, 4, 14]), 3), (Some([3, 8, 2]), 2), (None, 2), (Some([3, 8, 3]), 0)] {
        cluster.zookeeper_versions.insert("zk2:2181".to_owned(), version);
        let exit_codes =
            [Route::ApacheBrokers, Route::Offline].map(|it| Plan::new(&cluster, Some(it)).exit_code.code());
        assert_eq!(exit_codes, [exit_code, 0], "{version:?}");
    }
    cluster.brokers.get_mut(&2).unwrap().apache_release = None;
    assert!(of(&cluster).starts_with("broker 2 runs Kedge"));
}

#[test]
fn the_upgrade_is_recommended_only_if_kedge_cannot_replace_the_brokers() {
    let mut cluster = cluster(3, 2, 8);
    let plan = Plan::new(&cluster, None);
    assert_eq!(plan.recommended, Route::Combined);
    let costs = plan.routes.iter().map(|it| (it.restarts, it.old_version_lost_at.unwrap())).collect::<Vec<_>>();
    use StepName as S;
    assert_eq!(
        costs,
        [(12, S::RaiseProtocol), (12, S::RaiseProtocol), (3, S::Finalize), (3, S::Finalize), (3, S::StartKraft)]
    );
    cluster.refusals.push(crate::cluster::Refusal { text: "a quota callback".to_owned(), concerns_controllers: false });
    assert_eq!(Plan::new(&cluster, None).recommended, Route::ApacheBrokers);

    let layout = layout(&cluster, Route::ApacheBrokers, VOTERS).unwrap();
    let files = files_of(&layout, None).unwrap();
    assert!(files.texts["broker-2-upgrade.properties"].ends_with("\ninter.broker.protocol.version=2.8-IV0\n"));
    assert_eq!(Procedure::new(&layout, &files, String::new()).release_version, None);
}

#[test]
fn a_sasl_listener_does_not_begin_to_ask_for_certificates() {
    let values = "listeners=plaintext://:1 listener.name.plaintext.ssl.client.auth=required";
    let is_turned_off = |minor, protocol| added(Release(2, minor), protocol, values).contains("ssl.client.auth=none");
    assert!(is_turned_off(7, "SASL_SSL") && !is_turned_off(8, "SASL_SSL") && !is_turned_off(7, "SSL"));
}

#[test]
fn topic_configs_that_the_new_version_rejects_block_only_its_route() {
    let values = [("flush.messages", "0"), ("segment.index.bytes", "4"), ("remote.storage.enable", "true")];
    let values = values.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
    let problem = |has_tiered_storage| rejected_topic_configs([("a", &values)].into_iter(), has_tiered_storage);
    assert_eq!((problem(true).places, problem(false).count), (vec!["topic a (flush.messages=0)".to_owned()], 2));
    let is_blocked = |minor, route| {
        Plan::new(&Cluster { problems: vec![problem(true)], ..cluster(3, 3, minor) }, Some(route)).is_blocked()
    };
    assert!(
        is_blocked(2, Route::ApacheBrokers) && !is_blocked(9, Route::ApacheBrokers) && !is_blocked(2, Route::Kedge)
    );
}

#[test]
fn an_old_cluster_with_delegation_tokens_is_warned() {
    let warns = |minor| {
        let mut cluster = cluster(1, 3, minor);
        cluster.brokers.get_mut(&1).unwrap().settings.hidden.insert("delegation.token.secret.key".to_owned());
        to_do(&cluster).concat().contains("delegation token")
    };
    assert_eq!([warns(2), warns(3)], [true, false]);
}
