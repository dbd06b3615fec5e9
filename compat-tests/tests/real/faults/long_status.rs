//! `kedge status` on Apache Kafka, on mixed clusters, and with logins and ACLs.

use kedge_harness::{
    SOON,
    builder::{ClusterBuilder, Route},
    cluster::{Shape, with_all},
    http_get,
    migration::MigrationCluster,
    node::Program,
    secured::{ACL_AUTHORIZER, PLAIN, STANDARD_AUTHORIZER, Security},
    status::{StatusCommand, has_problem, kinds, node},
    tools::{produce_lines, run_tool},
    topics::{create_in_sync, create_on_brokers, lose_a_log_dir},
    wait_for, wire,
};
use kedge_protocol::messages::{
    AlterPartitionReassignmentsRequest,
    alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic},
};
use kedge_real_parts::{ClassPath, KedgeProcess, Properties, TestSite, ZooKeeperVersion};
use serde_json::{Value, json};

fn program_of(status: &Value, id: i32) -> String {
    format!("{} {}", node(status, id)["program"].as_str().unwrap(), node(status, id)["version"].as_str().unwrap())
}

/// Broker 1 runs `first`, and broker 2 runs `second`.
fn on_zookeeper(first: Program, second: Program, expected: [&str; 2]) {
    let site = TestSite::new("status_zookeeper").unwrap();
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 0, n_brokers: 2 };
    let builder = ClusterBuilder::new(&site, Route::None, shape).zookeeper_version(ZooKeeperVersion::V3_9_5);
    let mut nodes = builder.program([1], first).program([2], second).log_dirs(2).start_nodes();
    let bootstrap = format!("{},{}", nodes.brokers[1].bootstrap(), nodes.brokers[0].bootstrap());
    let command = StatusCommand::of_brokers(&site, &bootstrap);
    command.wait_until_healthy();
    create_in_sync(&bootstrap, "orders", (4, 2), &[("min.insync.replicas", "2")]);
    let status = command.wait_until("the topic", |it| it["health"] == "healthy" && it["partitions"]["total"] == 4);
    assert_eq!([1, 2].map(|id| program_of(&status, id)), expected);
    assert!(status["mode"] == "zookeeper" && status["active_controller"].is_number() && status["quorum"].is_null());

    let log_dir = nodes.brokers[1].config().log_dirs().last().unwrap().to_owned();
    lose_a_log_dir(&nodes.brokers[0].bootstrap(), "orders", 2, &log_dir);
    command.wait_for_problem("disk-offline", 2);
    command.wait_for_problem("under-min-isr", 2);

    nodes.brokers[1].process().pause();
    command.wait_for_problem("broker-down", 2);
    nodes.brokers[1].process().kill_hard();
    let status = command.wait_until("the end of its session", |it| it["partitions"]["under_min_isr"] == 4);
    assert!(has_problem(&status, &["under-min-isr"], &"orders-3".into()) && status["exit_code"] == 3, "{status}");
    nodes.brokers[1].restart();
    command.wait_until_healthy();

    nodes.zookeeper.as_mut().unwrap().kill_server(0);
    let has_kedge = [first, second].contains(&Program::Kedge);
    let status = command.wait_until("the outage", |it| kinds(it).contains(&"zookeeper-unreachable"));
    assert!(status["health"] == "critical" || (!has_kedge && status["health"] == "unknown"), "{status}");
}

#[test]
fn apache_kafka_2_0_and_2_8_on_zookeeper() {
    let [old, newer] = [ClassPath::Kafka2_0_0, ClassPath::Kafka2_8_2].map(Program::Apache);
    on_zookeeper(old, old, ["apache-kafka 2.0"; 2]);
    on_zookeeper(newer, newer, ["apache-kafka 2.8"; 2]);
}

#[test]
fn apache_kafka_3_9_beside_kedge_on_zookeeper() {
    let kedge = concat!("kedge ", env!("CARGO_PKG_VERSION"));
    on_zookeeper(Program::Apache(ClassPath::Kafka3_9_2), Program::Kedge, ["apache-kafka 3.9", kedge]);
}

#[test]
fn apache_kafka_4_4_with_a_reassignment_a_dead_broker_and_a_frozen_controller() {
    let site = TestSite::new("status_apache_4").unwrap();
    let shape = Shape { n_zookeeper_servers: 0, n_controllers: 1, n_brokers: 2 };
    let builder = ClusterBuilder::new(&site, Route::KRaft, shape);
    let mut nodes = builder.program([1, 2, 3000], Program::Apache(ClassPath::Kafka4_4_0)).start_nodes();
    let bootstrap = nodes.brokers[0].bootstrap();
    let command = StatusCommand::of_brokers(&site, &bootstrap);
    create_on_brokers(&bootstrap, "moving", &[1], &[]);
    create_on_brokers(&bootstrap, "single", &[2], &[]);
    let status = command.wait_until("the topics", |it| it["health"] == "healthy" && it["partitions"]["total"] == 2);
    assert_eq!([1, 2, 3000].map(|id| program_of(&status, id)), ["apache-kafka 4.4"; 3]);
    assert!(status["quorum"]["leader"] == 3000 && status["reassignments"]["count"] == 0, "{status}");
    // Its controllers do not list the brokers.
    let status = StatusCommand::new(&site, &format!("--bootstrap-controller {}", nodes.voter_addresses[0])).json();
    assert_eq!((kinds(&status), &status["exit_code"]), (vec!["not-checked"], &json!(4)));

    nodes.brokers[1].process().kill_hard();
    command.wait_for_problem("offline-partitions", "single-0");
    let partitions = vec![ReassignablePartition { partition_index: 0, replicas: Some(vec![1, 2]) }];
    let topics = vec![ReassignableTopic { name: "moving".to_owned(), partitions }];
    let request = AlterPartitionReassignmentsRequest { topics, ..Default::default() };
    wire::call(&bootstrap, 0, &request, SOON).unwrap();
    let status = command
        .wait_until("the reassignment", |it| it["partitions"]["total"] == 2 && it["reassignments"]["count"] == 1);
    assert_eq!(status["reassignments"]["partitions"][0]["adding"], json!([2]));
    assert_eq!(kinds(&status), ["broker-down", "offline-partitions"]);

    nodes.controllers[0].process().pause();
    assert_eq!(kinds(&command.json())[0], "no-quorum-leader");
}

/// The nodes log in as `node`, which has only ClusterAction. The test's own requests use the plaintext listener.
#[test]
fn a_missing_login_or_permission_is_unknown_and_a_dashboard_needs_only_cluster_action() {
    let site = TestSite::new("status_secured").unwrap();
    let shape = Shape { n_zookeeper_servers: 0, n_controllers: 1, n_brokers: 2 };
    let users =
        format!(r#"{PLAIN} username="node" password="planted-hare" user_node="planted-hare" user_ops="planted-owl";"#);
    let properties = Properties::new().with("authorizer.class.name", STANDARD_AUTHORIZER);
    let builder = ClusterBuilder::new(&site, Route::KRaft, shape).security(Security::SaslSsl).each_node(|config| {
        let config = with_all(config, &properties).with("super.users", "User:ANONYMOUS;User:node");
        let listener = if config.properties().get("process.roles") == Some("broker") { "nodes" } else { "controller" };
        config.with(&format!("listener.name.{listener}.plain.sasl.jaas.config"), &users)
    });
    let nodes = builder.start_nodes();
    let node_file = nodes.login.clone().unwrap();
    let mut subject = MigrationCluster::from(nodes);
    let open = subject.cluster.bootstrap();
    create_in_sync(&open, "payroll", (2, 2), &[]);
    produce_lines(&site, &open, "--topic payroll", "a\n");
    let ops_file = site.directory().join("ops.properties").display().to_string();
    let ops = std::fs::read_to_string(&node_file).unwrap().replace("\"node\"", "\"ops\"").replace("hare", "owl");
    std::fs::write(&ops_file, ops).unwrap();
    let secured = StatusCommand::of_brokers(&site, &subject.cluster.brokers[0].address_of("NODES"));

    let status = secured.json();
    assert_eq!((kinds(&status), &status["exit_code"]), (vec!["login-rejected"], &json!(4)));
    let status = StatusCommand::of_brokers(&site, &open).wait_for_problem("login-rejected", 3000);
    assert!(status["exit_code"] == 4 && status["quorum"]["leader"] == 3000, "{status}");
    let as_ops = secured.with(&format!("--command-config {ops_file}"));
    let output = as_ops.run();
    assert!(output.exit_code() == Some(4) && output.stdout.contains("lacks a permission"), "{output:?}");
    assert!(!output.stdout.contains("planted") && !output.stdout.contains("critical"), "{output:?}");

    run_tool(&site, &open, "acls --add --allow-principal User:ops --operation Describe --cluster");
    assert_eq!(as_ops.wait_until_healthy()["partitions"]["total"], 2);
    let scrub = ["scrub", "--describe", "--bootstrap-controller", &subject.controllers, "--command-config", &node_file];
    let output = KedgeProcess::run(&site, scrub, SOON).unwrap().success().unwrap();
    assert!(output.contains("Last scrub on controller 3000: none yet"), "{output}");

    run_tool(&site, &open, "acls --add --allow-principal User:node --operation ClusterAction --cluster");
    for broker in &mut subject.cluster.brokers {
        broker.restart_with(|config| config.with("super.users", "User:ANONYMOUS"));
    }
    wait_for("a healthy dashboard", || {
        let page = http_get(subject.cluster.brokers[0].admin_address(), "/v1/status").unwrap();
        if page.contains(r#""health":"healthy""#) && page.contains(r#""total":2"#) { Ok(()) } else { Err(page) }
    });
    // This controller has no credentials for the brokers' secured listener, and uses the open one.
    let page = http_get(subject.cluster.controllers[0].admin_address(), "/v1/status").unwrap();
    assert!(page.contains(r#""total":2"#) && !page.contains("critical"), "{page}");
}

#[test]
fn topics_that_apache_kafka_hides_are_not_taken_for_healthy() {
    let site = TestSite::new("status_hidden").unwrap();
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 0, n_brokers: 1 };
    let properties = Properties::new().with("authorizer.class.name", ACL_AUTHORIZER);
    let builder = ClusterBuilder::new(&site, Route::None, shape).program([1], Program::Apache(ClassPath::Kafka3_9_2));
    let nodes = builder.properties(&properties.with("allow.everyone.if.no.acl.found", true)).start_nodes();
    let bootstrap = nodes.brokers[0].bootstrap();
    let command = StatusCommand::of_brokers(&site, &bootstrap);
    create_in_sync(&bootstrap, "payroll", (1, 1), &[]);
    command.wait_until_healthy();
    run_tool(&site, &bootstrap, "acls --add --deny-principal User:ANONYMOUS --operation Describe --topic payroll");
    let status = command.wait_until("no topic", |it| it["partitions"]["total"] == 0);
    assert!(status["health"] == "unknown" && status.to_string().contains("Describe on all topics"), "{status}");
}
