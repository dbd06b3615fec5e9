//! The route `apache-brokers` from versions of Apache Kafka that have to be upgraded first.

use kedge_harness::topics::topic_id;
use kedge_real_parts::{KafkaConfig, ZooKeeperVersion};

use super::{apache_cluster::Brokers, *};

const ROUTE: &str = "--route apache-brokers";
const ALL: &str = "--accept-downtime --approve other-upgrades,raise-protocol";

/// Only keys and classes that Kafka 3.0 has removed say where it listens, and what it forbids.
fn with_removed_keys(config: KafkaConfig) -> KafkaConfig {
    let (host, port) =
        config.bootstrap().split_once(':').map(|(host, port)| (host.to_owned(), port.to_owned())).unwrap();
    (config.without("listeners").with("host.name", host).with("port", port))
        .with("authorizer.class.name", "kafka.security.auth.SimpleAclAuthorizer")
        .with("allow.everyone.if.no.acl.found", true)
        .with("super.users", "User:nobody")
}

fn assert_runs(cluster: &Hooked, version: &str, protocol: &str) {
    for id in [1, 2] {
        assert!(cluster.command_line(id).contains(&format!("-{version}.jar")), "{}", cluster.command_line(id));
        let configs = cluster.tool(&format!("configs --describe --all --broker {id}")).success().unwrap();
        let is_set = |line: &str| configs.contains(&format!("  {line} "));
        assert!(
            is_set(OVERRIDE) && (protocol.is_empty() || is_set(&format!("inter.broker.protocol.version={protocol}"))),
            "{configs}"
        );
    }
}

fn assert_acls_apply(cluster: &Hooked, allowed: &str) {
    let refused = cluster.tool("consume --topic secret --partition 0 --offset earliest --timeout-ms 20000");
    assert!(
        refused.exit_code() != Some(0) && format!("{refused:?}").to_lowercase().contains("authoriz"),
        "{refused:?}"
    );
    create_on_the_wire(&cluster.bootstrap, allowed, (1, 2), &[]).unwrap().unwrap();
}

fn assert_mistakes_stop_no_broker(cluster: &Hooked) {
    let old_home = format!("kafka3.home={}", cluster.path("kafka").display());
    for (file, line, words) in [
        ("plan/inventory.properties", old_home.as_str(), "is Apache Kafka 2.4. Check kafka3.home"),
        ("server 2.properties", "metric.reporters=com.example.Missing", "cannot load the plugin com.example.Missing"),
        (
            "server 2.properties",
            "log.message.format.version=9.9",
            "would not start with its settings: log.message.format",
        ),
        // Apache Kafka 4 has removed this class.
        (
            "server 2.properties",
            "listener.name.unused.sasl.login.class=kafka.zk.KafkaZkClient",
            "kafka 4 cannot load the plugin",
        ),
        ("plan/broker-1-upgrade.properties", "inter.broker.protocol.version=3.9", "Write the plan again"),
    ] {
        let before = cluster.append(file, line);
        cluster.run(ALL, 3, words);
        fs::write(cluster.path(file), before).unwrap();
    }
    // As if the brokers had been given another limit since the plan was written.
    let plan = fs::read_to_string(cluster.path("plan/plan.json")).unwrap();
    fs::write(cluster.path("plan/plan.json"), plan.replace("1000012", "999")).unwrap();
    cluster.run(ALL, 3, "The plan's message.max.bytes does not fit");
    fs::write(cluster.path("plan/plan.json"), plan).unwrap();
    assert_eq!([1, 2].map(|id| cluster.starts(id)), [0, 0]);
}

#[test]
fn kafka_2_4_returns_until_the_protocol_is_raised_and_ends_on_apache_kafka_4() {
    let brokers = Brokers { change: with_removed_keys, ..Brokers::new(ClassPath::Kafka2_4_1, 2) };
    let (cluster, zookeeper) =
        brokers.start_and_plan(ZooKeeperVersion::V3_9_5, &[3001], &format!("{ROUTE} --from first.properties"));
    create_on_the_wire(&cluster.bootstrap, "secret", (1, 2), &[]).unwrap().unwrap();
    cluster.tool("acls --add --allow-principal User:ANONYMOUS --operation Describe --operation DescribeConfigs --topic secret").success().unwrap();
    // The nodes have the same principal as the test, which a broker must not take for a super user.
    cluster.append("plan/controller-3001.properties", "super.users=User:ANONYMOUS");
    // No listener has this name, so only the check loads the class.
    cluster.append("server 1.properties", "listener.name.unused.sasl.login.class=kafka.Kafka");
    assert_mistakes_stop_no_broker(&cluster);
    let mut load = Load::start(&cluster.site, &cluster.bootstrap, "orders", 1, 20);
    load.wait_for_more(20, SOON);

    cluster.run("--accept-downtime", 5, "--approve other-upgrades");
    cluster.run("--accept-downtime --approve other-upgrades", 5, "--approve raise-protocol");
    assert_runs(&cluster, "3.9.2", "2.4-IV1");
    assert_acls_apply(&cluster, "upgraded");
    let file =
        fs::read_dir(cluster.path("run state")).unwrap().map(|it| it.unwrap().path().join("files/upgrade.properties"));
    let file = file.min().unwrap().display().to_string();
    assert!(cluster.append(&file, "log.retention.ms=-1").contains("\nmessage.max.bytes=1000012\n"));
    cluster.run("--back", 3, "--accept-loss");
    hooked::run_with_kills(|| cluster.start_run("--back --accept-loss"), 0);
    assert_runs(&cluster, "2.4.1", "2.4-IV1");
    assert_acls_apply(&cluster, "downgraded");
    let original = cluster.append("server 2.properties", "log.retention.minutes=5");
    cluster.run(ALL, 3, "log.retention.minutes=5 instead of");
    fs::write(cluster.path("server 2.properties"), original).unwrap();

    cluster.run("--accept-downtime --approve other-upgrades", 5, "--approve raise-protocol");
    cluster.append(&file, "num.io.threads=5");
    hooked::run_with_kills(|| cluster.start_run(&format!("{ALL} --until raise-protocol")), 0);
    assert_runs(&cluster, "3.9.2", "3.9");
    let id = topic_id(&cluster.bootstrap, "orders");
    cluster.run("--accept-downtime --approve other-brokers", 5, "--approve kraft-brokers");
    assert_acls_apply(&cluster, "dual");
    cluster.run("--back", 3, "ends at the step raise-protocol");
    assert!(cluster.command_line(1).contains("protocol.properties") && cluster.pid(3001).is_none());

    cluster.run(&format!("--accept-downtime {APPROVE_ALL}"), 0, "The migration is complete");
    assert_runs(&cluster, "4.4.0", "");
    assert_acls_apply(&cluster, "final");
    assert_eq!(topic_id(&cluster.bootstrap, "orders"), id);
    assert!(cluster.tool("configs --describe --all --broker 1").stdout.contains("  num.io.threads=5 "));
    cluster.run("--accept-downtime --approve clean-up", 0, "kafka 3/libs");
    assert_migrated(&cluster, zookeeper);
    assert_nothing_is_lost(&cluster, load);
}

#[test]
fn kafka_3_9_with_an_old_protocol_restarts_only_to_raise_it() {
    let change = |config: KafkaConfig| config.with("inter.broker.protocol.version", "2.7");
    let brokers = Brokers { change, ..Brokers::new(ClassPath::Kafka3_9_2, 2) };
    let (cluster, _zookeeper) =
        brokers.start_and_plan(ZooKeeperVersion::V3_9_5, &[3001], &format!("{ROUTE} --to kedge"));
    cluster.run("", 5, "--approve raise-protocol");
    cluster.run("--approve raise-protocol,other-brokers", 5, "--approve kraft-brokers");
    assert_runs(&cluster, "3.9.2", "3.9");
    assert_eq!([1, 2].map(|id| cluster.starts(id)), [2, 2]);
}

#[test]
fn zookeeper_3_4_blocks_the_upgrade() {
    let (cluster, zookeeper) = Brokers::new(ClassPath::Kafka2_4_1, 1).start(ZooKeeperVersion::V3_4_14);
    let line = format!("migrate plan {ROUTE} --zookeeper {}", zookeeper.connect_string(kedge_harness::cluster::CHROOT));
    let output = KedgeProcess::run(&cluster.site, line.split(' '), SOON).unwrap();
    assert!(
        output.exit_code() == Some(3) && output.stdout.contains("KM940") && output.stdout.contains("(3.4.14)"),
        "{output:?}"
    );
}
