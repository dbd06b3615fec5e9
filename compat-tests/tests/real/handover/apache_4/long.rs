//! The handover with other quorums, with security, at scale and with faults.

use std::{
    cell::RefCell, collections::BTreeMap, os::unix::fs::PermissionsExt, path::PathBuf, thread::sleep, time::Duration,
};

use kedge_harness::{
    Kedge,
    builder::{ClusterBuilder, Route},
    cluster::{Mode, broker_properties, node_id, started, with_all},
    combined_configs,
    disk::disk_or_skip,
    handover::secured_configs,
    load::{Library, client_source},
    many_topics::create_topics,
    node::Node,
    secured::{Credentials, Login},
    tools::run_tool,
};
use kedge_real_parts::{JavaTool, KafkaConfig, KedgeProcess, ManagedProcess, Python, TEST_CLUSTER_ID};
use serde_json::json;

use super::*;

pub(super) const NEWEST: ClassPath = ClassPath::Kafka4_4_0;

/// A JVM that starts beside many others can miss the short sessions of the other tests.
pub(super) fn default_sessions() -> Properties {
    Properties::new().with("broker.session.timeout.ms", 9_000)
}

fn load_on(site: &TestSite, bootstrap: &str, settings: &Value) -> Load {
    let replicas = bootstrap.split(',').count() as i16;
    create_in_sync(bootstrap, TOPIC, (PARTITIONS, replicas), &[]);
    let mut load = Load::new(site, settings["bootstrap.servers"].as_str().unwrap_or(bootstrap), &[TOPIC.to_owned()])
        .with_settings(settings);
    load.add_producer(Library::Librdkafka, 100);
    load.add_group(Library::Librdkafka, "oracle", 1);
    load.wait_for_more(200, SOON);
    load
}

pub(super) fn of_nodes(site: &TestSite, nodes: Vec<Node>, settings: &Value) -> Journey {
    let handover = Handover::of_nodes(site, nodes, TEST_CLUSTER_ID, NEWEST);
    let load = load_on(site, &handover.bootstrap(), settings);
    Journey::new(handover, load)
}

fn created_in_kraft(n_controllers: usize) -> Journey {
    let site = TestSite::new("apache_4").unwrap();
    let shape = Shape { n_zookeeper_servers: 0, n_controllers, n_brokers: 2 };
    let cluster = Cluster::start(&site, Mode::KRaft, shape, &default_sessions());
    let load = start_load(&cluster);
    let journey = Journey::of_cluster(cluster, TEST_CLUSTER_ID, NEWEST, load);
    journey.handover.write_files();
    journey
}

/// Writes the script that the page calls, and returns the directory that stands for `/opt/kafka-4`.
fn install_features_tool(handover: &Handover) -> String {
    let tool = handover.features_tool().command().unwrap();
    let words = [tool.get_program()].into_iter().chain(tool.get_args());
    let words: Vec<String> = words.map(|word| format!("'{}'", word.display())).collect();
    let home = handover.site.directory().join("kafka-4");
    let script = home.join("bin/kafka-features.sh");
    fs::create_dir_all(home.join("bin")).unwrap();
    fs::write(&script, format!("#!/bin/sh\nexec {} \"$@\"\n", words.join(" "))).unwrap();
    fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).unwrap();
    home.display().to_string()
}

fn ends_on_apache_kafka(version: ClassPath, release: &str) {
    let mut journey = there_and_back(version);
    journey.replace_with_apache(1);
    journey.replace_with_apache(2);
    journey.hand_quorum_over();
    let args = ["--bootstrap-server", &journey.handover.bootstrap(), "upgrade", "--release-version", release];
    let early = journey.handover.features_tool().args(args).run().unwrap();
    assert_eq!(early.exit_code(), Some(1), "the passive voters' registrations prevent an upgrade: {}", early.stdout);
    journey.watching(|journey| journey.handover.replace_passive_voters());
    assert_eq!(journey.handover.command("check", &[]).exit_code(), Some(4), "no Kedge controller is left");
    let home = install_features_tool(&journey.handover);
    let names = [("/opt/kafka-4", home), ("--release-version 4.4", format!("--release-version {release}"))];
    journey.page.run_phase_with("upgrade", &names);
    journey.assert_healthy();

    let id = journey.handover.followers_first("apache-kafka")[0];
    journey.handover.node(id).stop();
    assert_kedge_refuses(&journey.handover, id);
    journey.replace_with_apache(id);
    journey.end();
}

/// Kedge does not start on a stopped voter's directory, and changes no byte of it.
fn assert_kedge_refuses(handover: &Handover, id: i32) {
    let content = || -> BTreeMap<PathBuf, Option<Vec<u8>>> {
        let files = fs::read_dir(handover.config(id).log_dir().join("__cluster_metadata-0")).unwrap();
        files.map(|file| file.unwrap().path()).map(|path| (path.clone(), fs::read(path).ok())).collect()
    };
    let before = content();
    let mut kedge = KedgeProcess::start_server(&handover.site, handover.config(id)).unwrap();
    assert_eq!(kedge.wait_for_exit(SOON).unwrap().code(), Some(1));
    let refusal = kedge.wait_for_log_line(&["Nothing was changed"], SOON).unwrap();
    println!("{refusal}");
    assert!(content() == before, "the directory was changed");
}

/// With the default interval between snapshots, the records of the undo are still in the log.
#[test]
fn apache_kafka_gets_the_quorum_after_an_undo_and_a_second_finalization() {
    let site = TestSite::new("apache_4_after_undo").unwrap();
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 2 };
    let mut subject = MigrationCluster::prepare_without_migration_settings(&site, shape, &default_sessions());
    let load = start_load(&subject.cluster);
    subject.forward();
    subject.finalize();
    subject.undo(&subject.cluster.zookeeper.as_ref().unwrap().connect_string("/second"));
    subject.finalize();
    subject.stop_zookeeper();
    let mut journey = Journey::of_cluster(subject.cluster, &subject.cluster_id, NEWEST, load);
    journey.write_files();
    journey.hand_quorum_over();
    journey.watching(|journey| journey.handover.replace_passive_voters());
    journey.assert_healthy();
    journey.end();
}

#[test]
fn the_cluster_ends_on_4_0() {
    ends_on_apache_kafka(ClassPath::Kafka4_0_2, "4.0");
}

#[test]
fn the_cluster_ends_on_4_4() {
    ends_on_apache_kafka(NEWEST, "4.4");
}

#[test]
fn a_single_voter_is_replaced_by_a_restart() {
    let mut journey = Journey::after_migration(NEWEST, 1);
    let id = journey.handover.voter_ids[0];
    journey.write_files();
    assert!(journey.handover.execute("start", &[]).stdout.contains("KM818"));
    journey.replace_with_apache(id);
    journey.wait_for_snapshot(id);
    journey.replace_with_kedge(2);
    journey.replace_with_kedge(id);
    journey.assert_migration_is_final();
    journey.replace_with_kedge(2);
    journey.end();
}

#[test]
fn five_voters() {
    let mut journey = created_in_kraft(5);
    let ids = journey.handover.followers_first("kedge");
    journey.handover.release_to_apache(ids[0]);
    journey.handover.release_to_apache(ids[1]);
    let third = journey.handover.execute("release", &["--voter", &ids[2].to_string()]);
    assert!(third.exit_code() == Some(3) && third.stdout.contains("KM819"), "{}", third.stdout);
    journey.record(journey.handover.change_leader("start"));
    journey.replace_with_apache(ids[2]);
    assert!(journey.handover.execute("take", &[]).stdout.contains("KM823"));
    journey.replace_with_kedge(ids[2]);
    journey.take_quorum();
    journey.replace_with_kedge(ids[0]);
    journey.replace_with_kedge(ids[1]);
    journey.handover.wait_until_led_by("kedge");
    journey.end();
}

fn apache_epoch(journey: &Journey, id: i32) -> Value {
    let state = fs::read(journey.handover.config(id).log_dir().join("__cluster_metadata-0/quorum-state")).unwrap();
    serde_json::from_slice::<Value>(&state).unwrap()["leaderEpoch"].clone()
}

#[test]
fn mistakes_and_crashes_on_the_way() {
    let mut journey = created_in_kraft(3);
    let [first, second, leader] = journey.handover.followers_first("kedge")[..] else { unreachable!() };
    journey.replace_with_apache(1);

    // Apache Kafka is started on a voter that was not released.
    journey.handover.node(first).stop();
    let mut early = journey.handover.apache_config(first).start_without_waiting().unwrap();
    assert_eq!(early.process().wait_for_exit(SOON).unwrap().code(), Some(1));
    early.process().wait_for_log_line(&["run kedge handover release first"], SOON).unwrap();
    journey.replace_with_kedge(first);

    // Kedge has no majority for ten seconds.
    journey.handover.wait_until_led_by("kedge");
    journey.handover.release_to_apache(first);
    let epoch = apache_epoch(&journey, first);
    journey.handover.node(leader).process().kill_hard();
    sleep(Duration::from_secs(10));
    assert_eq!(apache_epoch(&journey, first), epoch);
    journey.replace_with_kedge(leader);
    journey.handover.wait_until_led_by("kedge");
    journey.replace_with_apache(1);
    journey.replace_with_kedge(2);
    assert_eq!(journey.handover.node(first).process().log_lines(&[" ERROR ["]).unwrap(), [""; 0]);

    // A passive voter is killed, another loses its disk, and Apache Kafka starts on a killed one.
    journey.record(journey.handover.change_leader("start"));
    journey.watching(|journey| {
        let handover = &mut journey.handover;
        handover.node(second).process().kill_hard();
        handover.replace_with_kedge(second);
        handover.wait_until_led_by("apache-kafka");
        handover.node(leader).process().kill_hard();
        fs::remove_dir_all(handover.config(leader).log_dir().join("__cluster_metadata-0")).unwrap();
        handover.replace_with_kedge(leader);
        handover.wait_until_led_by("apache-kafka");
        handover.node(leader).process().kill_hard();
        handover.replace_with_apache(leader);
        handover.wait_until_led_by("apache-kafka");
    });

    // Apache Kafka's leader dies with a batch that nobody else has, and Kedge starts on its directory.
    journey.handover.node(second).process().pause();
    journey.handover.node(leader).process().pause();
    sleep(Duration::from_secs(2));
    journey.handover.node(first).process().kill_hard();
    journey.handover.node(second).process().resume();
    journey.handover.node(leader).process().resume();
    journey.assert_healthy();
    journey.replace_with_kedge(first);
    journey.handover.wait_until_led_by("apache-kafka");
    journey.handover.node(first).process().wait_for_log_line(&["truncating uncommitted records"], SOON).unwrap();

    // No Apache Kafka voter is left.
    journey.handover.node(leader).process().kill_hard();
    assert_eq!(journey.handover.command("status", &[]).exit_code(), Some(3));
    journey.handover.execute("take", &[]).success().unwrap();
    journey.replace_with_kedge(leader);
    journey.handover.wait_until_led_by("kedge");
    journey.end();
}

/// The Apache Kafka leader's log is never used again, so each acknowledged change must survive on the disks of the other two voters.
#[test]
fn voters_lose_power_in_each_mode() {
    let site = TestSite::new("apache_4").unwrap();
    let disks = RefCell::new(BTreeMap::new());
    let attach_disk = |config: KafkaConfig| {
        if config.properties().get("process.roles") == Some("controller") {
            disks.borrow_mut().extend(disk_or_skip(&site, &config).map(|disk| (node_id(&config), disk)));
        }
        config
    };
    let cut_power = |handover: &mut Handover, ids: &[i32]| {
        ids.iter().for_each(|id| handover.node(*id).process().kill_hard());
        for id in ids {
            disks.borrow_mut().get_mut(id).into_iter().for_each(|disk| disk.cut_power().unwrap());
        }
    };
    let restart_all = |handover: &mut Handover, ids: &[i32]| {
        let spawned = ids.iter().map(|id| Kedge::spawn_formatted(&site, handover.config(*id).clone()));
        for (id, kedge) in ids.iter().zip(started(spawned.collect())) {
            *handover.node(*id) = Node::Kedge(kedge);
        }
    };
    let shape = Shape { n_zookeeper_servers: 0, n_controllers: 3, n_brokers: 2 };
    let cluster =
        ClusterBuilder::new(&site, Route::KRaft, shape).properties(&default_sessions()).each_node(attach_disk).start();
    let load = start_load(&cluster);
    let mut journey = Journey::of_cluster(cluster, TEST_CLUSTER_ID, NEWEST, load);
    let handover = &mut journey.handover;
    handover.write_files();
    let [apache_id, second, third] = handover.followers_first("kedge")[..] else { unreachable!() };

    // Apache Kafka starts on what a released voter had synced.
    handover.execute("release", &["--voter", &apache_id.to_string()]).success().unwrap();
    cut_power(handover, &[apache_id]);
    handover.replace_with_apache(apache_id);
    handover.wait_until_led_by("kedge");
    journey.watched.push(handover.change_leader("start"));

    // All voters fail under a stream of changes, and the passive ones take the quorum.
    let watch = MetadataWatch::start(&handover.bootstrap());
    cut_power(handover, &[apache_id, second, third]);
    restart_all(handover, &[second, third]);
    handover.execute("take", &[]).success().unwrap();

    // The converted logs and the log of the voter that rejoins must survive as well.
    cut_power(handover, &[second, third]);
    restart_all(handover, &[apache_id, second, third]);
    handover.wait_until_led_by("kedge");
    cut_power(handover, &[apache_id, second, third]);
    restart_all(handover, &[apache_id, second, third]);
    handover.wait_until_led_by("kedge");
    journey.watched.push(watch.stop());
    journey.assert_healthy();
    journey.end();
}

fn formatted_by_apache_kafka(version: ClassPath) -> Journey {
    let site = TestSite::new("apache_4").unwrap();
    let controllers = KafkaConfig::kraft_controllers(&site, &[3000, 3001, 3002]).unwrap();
    let brokers = [1, 2].map(|id| KafkaConfig::kraft_broker(&site, id, controllers[0].voters()).unwrap());
    let brokers = brokers.map(|config| with_all(config, &broker_properties(2).merged(&default_sessions())));
    let mut apache = Vec::new();
    for config in controllers {
        let config = config.with_version(version);
        let file = config.write().unwrap().display().to_string();
        let format = ["format", "-t", TEST_CLUSTER_ID, "-c", &file, "--release-version", "3.9"];
        JavaTool::storage(&site).of_version(version).args(format).run().unwrap().success().unwrap();
        apache.push(config.start_without_waiting().unwrap());
    }
    apache.iter_mut().for_each(|node| node.wait_until_started().unwrap());
    let brokers = Kedge::start_all(&site, brokers);
    let nodes = apache.into_iter().map(Node::Apache).chain(brokers.into_iter().map(Node::Kedge));
    let mut journey = of_nodes(&site, nodes.collect(), &json!({}));
    journey.handover.version = version;
    journey
}

/// Apache Kafka 3 has no pre-vote.
#[test]
fn a_lagging_apache_kafka_3_voter_gets_the_log_from_kedge() {
    let mut journey = formatted_by_apache_kafka(ClassPath::Kafka3_9_2);
    let [follower_id, passive_id, leader_id] = journey.handover.followers_first("apache-kafka")[..] else {
        unreachable!()
    };
    journey.replace_with_kedge(passive_id);
    journey.fail_over_to_lagging_voter([leader_id, follower_id, passive_id], |_| ());
    journey.end();
}

#[test]
fn kedge_takes_a_quorum_that_apache_kafka_formatted() {
    let mut journey = formatted_by_apache_kafka(NEWEST);
    let ids = journey.handover.followers_first("apache-kafka");
    journey.replace_with_kedge(ids[0]);
    assert!(journey.handover.execute("take", &[]).stdout.contains("KM823"));
    journey.replace_with_kedge(ids[1]);
    journey.take_quorum();
    journey.replace_with_kedge(ids[2]);
    journey.handover.wait_until_led_by("kedge");
    journey.end();
}

#[test]
fn combined_nodes() {
    let site = TestSite::new("apache_4").unwrap();
    let nodes = Kedge::start_all(&site, combined_configs(&site, &Properties::new()));
    let mut journey = of_nodes(&site, nodes.into_iter().map(Node::Kedge).collect(), &json!({}));
    assert!(journey.codes().contains(&"KM814".to_owned()));
    journey.handover.write_files();
    let ids = journey.handover.followers_first("kedge");
    journey.handover.release_to_apache(ids[0]);
    journey.assert_healthy();
    journey.record(journey.handover.change_leader("start"));
    journey.replace_with_apache(ids[1]);
    journey.replace_with_kedge(ids[1]);
    journey.take_quorum();
    journey.replace_with_kedge(ids[0]);
    journey.handover.wait_until_led_by("kedge");
    journey.end();
}

#[test]
fn ten_thousand_partitions() {
    let mut journey = created_in_kraft(3);
    create_topics(&journey.handover.site, &journey.handover.bootstrap(), "archive", 100, 100, 2);
    journey.assert_healthy();
    let (apache_id, watched) = journey.handover.hand_quorum_over();
    journey.record(watched);
    journey.take_quorum();
    journey.replace_with_kedge(apache_id);
    journey.handover.wait_until_led_by("kedge");
    journey.end();
}

/// Does something to the nodes of [`secured_configs`], while a user with ACLs writes and reads and has a transaction open. `act` also gets
/// a check of those ACLs.
pub(super) fn with_security(
    site: &TestSite,
    credentials: &Credentials,
    nodes: Vec<Node>,
    act: impl FnOnce(&mut Journey, &dyn Fn()),
) {
    const MALLORY: Login = Login::Password("SCRAM-SHA-512", "mallory", "fox");
    let plain = nodes[3].bootstrap();
    let secure = [3, 4]
        .map(|index| {
            nodes[index].config().properties().get("listeners").unwrap().rsplit_once("://").unwrap().1.to_owned()
        })
        .join(",");
    for line in [
        "configs --alter --entity-type users --entity-name alice --add-config SCRAM-SHA-512=[password=tiger]",
        "configs --alter --entity-type users --entity-name mallory --add-config SCRAM-SHA-512=[password=fox]",
        "acls --add --allow-principal User:alice --producer --consumer --topic orders --topic payments --group * --transactional-id *",
        "topics --create --topic payments --replica-assignment 1:2",
    ] {
        run_tool(site, &plain, line);
    }
    let alice = json!({
        "bootstrap.servers": secure,
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": credentials.path("ca.pem"),
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": "alice",
        "sasl.password": "tiger",
    });
    let mut journey = of_nodes(site, nodes, &alice);
    assert_eq!(journey.handover.command("status", &[]).exit_code(), Some(4), "the tool must authenticate");
    journey.handover.login = Some(credentials.client_file(Login::Password("PLAIN", "node", "hare")));
    let assert_acls_hold = || {
        for address in secure.split(',') {
            let list = |login| credentials.tool(address, login, "topics --list").trim().to_owned();
            assert_eq!(
                (list(Login::Password("SCRAM-SHA-512", "alice", "tiger")), list(MALLORY)),
                ("orders\npayments".to_owned(), String::new())
            );
        }
    };

    let mut command = Python::command(&client_source("open_transaction.py"), ["payments"]).unwrap();
    command.env("CLIENT_SETTINGS", alice.to_string());
    let mut transaction = ManagedProcess::spawn(site, "open-transaction", command).unwrap();
    transaction.wait_for_log_line(&["the transaction is open"], SOON).unwrap();

    act(&mut journey, &assert_acls_hold);
    assert_acls_hold();

    assert!(transaction.terminate_and_wait(SOON).unwrap().success());
    transaction.wait_for_log_line(&["committed: before after"], SOON).unwrap();
    journey.end();
}

#[test]
fn a_secured_cluster_with_an_open_transaction_and_two_log_directories() {
    let site = TestSite::new("apache_4").unwrap();
    let credentials = Credentials::new(&site);
    let nodes = Kedge::start_all(&site, secured_configs(&site, &credentials, &default_sessions()))
        .into_iter()
        .map(Node::Kedge)
        .collect();
    with_security(&site, &credentials, nodes, |journey, assert_acls_hold| {
        journey.handover.write_files();
        journey.replace_with_apache(1);
        journey.replace_with_apache(2);
        let (apache_id, watched) = journey.handover.hand_quorum_over();
        journey.record(watched);
        assert_acls_hold();
        journey.handover.node(apache_id).process().kill_hard();
        journey.wait_for_take_back(apache_id, 1);
        journey.replace_with_apache(apache_id);
        journey.handover.wait_until_led_by("kedge");
        journey.record(journey.handover.change_leader("start"));
        let [second_id, passive_id, _] = journey.handover.followers_first("apache-kafka")[..] else { unreachable!() };
        journey.replace_with_apache(second_id);
        journey.fail_over_to_lagging_voter([apache_id, second_id, passive_id], |_| ());
        journey.replace_with_kedge(apache_id);
        journey.handover.wait_until_led_by("apache-kafka");
        journey.record(journey.handover.change_leader("take"));
        journey.replace_with_kedge(second_id);
        journey.handover.wait_until_led_by("kedge");
        journey.replace_with_kedge(2);
    });
}
