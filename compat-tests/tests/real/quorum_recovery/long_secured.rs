//! Backup and recovery with SASL and an authorizer.

use kedge_harness::{
    Kedge, SOON,
    builder::{ClusterBuilder, Route},
    cluster::Shape,
    load::{Library, Load},
    migration::MigrationCluster,
    recovery::{PARTITIONS, TOPIC, assert_recovered},
    secured::{PLAIN, SCRAM, STANDARD_AUTHORIZER, Security},
    tools::{run_tool, try_tool},
    topics::create_in_sync,
    wait_for,
};
use kedge_real_parts::{KafkaConfig, KedgeProcess, Properties, TestSite};
use serde_json::json;

use super::{assert_usable, operator::Operator};

const MECHANISM: &str = "SCRAM-SHA-512";
const PASSWORD: &str = "planted-tiger";

fn offer_scram(broker: KafkaConfig) -> KafkaConfig {
    broker
        .with("listener.name.nodes.sasl.enabled.mechanisms", format!("PLAIN,{MECHANISM}"))
        .with("listener.name.nodes.scram-sha-512.sasl.jaas.config", format!("{SCRAM};"))
}

fn add_plain_alice(controller: KafkaConfig) -> KafkaConfig {
    let key = "listener.name.controller.plain.sasl.jaas.config";
    let jaas = controller.properties().get(key).unwrap().replace(';', &format!(r#" user_alice="{PASSWORD}";"#));
    controller.with(key, jaas)
}

fn client_file_of_alice(site: &TestSite, mechanism: &str, module: &str) -> String {
    let path = site.directory().join(format!("alice-{mechanism}.properties"));
    let client = Properties::new()
        .with("security.protocol", "SASL_PLAINTEXT")
        .with("sasl.mechanism", mechanism)
        .with("sasl.jaas.config", format!(r#"{module} username="alice" password="{PASSWORD}";"#));
    client.write(&path).unwrap();
    path.display().to_string()
}

fn start_load_of_alice(site: &TestSite, brokers: &str) -> Load {
    let settings = json!({
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": MECHANISM,
        "sasl.username": "alice",
        "sasl.password": PASSWORD,
    });
    let mut load = Load::new(site, brokers, &[TOPIC.to_owned()]).with_settings(&settings);
    load.add_producer(Library::Librdkafka, 200);
    load.add_group(Library::Librdkafka, "oracle", 1);
    load.wait_for_more(600, SOON);
    load
}

fn wait_until_only_the_load_topic_is_listed(site: &TestSite, brokers: &str, login: &str) {
    for address in brokers.split(',') {
        wait_for(format!("{TOPIC} as the only topic that {address} lists"), || {
            let output = try_tool(site, address, &format!("topics --list --command-config {login}"));
            if output.stdout.trim() == TOPIC { Ok(()) } else { Err(format!("{output:?}")) }
        });
    }
}

fn assert_backup_needs_cluster_action(site: &TestSite, target: &str, denied: &str, allowed: &str) {
    let out = site.unique_directory("backup").unwrap().join("metadata.backup");
    let back_up = |login: &str| {
        let args = ["metadata-quorum", target, "--command-config", login, "backup", "--out", out.to_str().unwrap()];
        KedgeProcess::run(site, args, SOON).unwrap()
    };
    let refused = back_up(denied);
    assert!(refused.exit_code() == Some(1) && refused.stderr.contains("ClusterAction"), "{refused:?}");
    assert!(!out.exists());
    let taken = back_up(allowed);
    let lacks_secrets = target.starts_with("--bootstrap-server");
    assert_eq!(taken.exit_code(), Some(i32::from(lacks_secrets)), "{taken:?}");
    assert_eq!(taken.stderr.contains("lacks the cluster's secrets"), lacks_secrets, "{taken:?}");
    assert!(out.exists());
}

#[test]
fn a_backup_needs_cluster_action_and_a_recovery_keeps_acls_and_users() {
    let site = TestSite::new("recovery_secured").unwrap();
    let shape = Shape { n_zookeeper_servers: 0, n_controllers: 3, n_brokers: 2 };
    let authorizer = Properties::new()
        .with("authorizer.class.name", STANDARD_AUTHORIZER)
        .with("super.users", "User:node;User:ANONYMOUS");
    let builder = ClusterBuilder::new(&site, Route::KRaft, shape).security(Security::SaslPlaintext);
    let nodes = builder.properties(&authorizer).each_broker(offer_scram).each_controller(add_plain_alice).start_nodes();
    let node_login = nodes.login.clone().unwrap();
    let mut subject = MigrationCluster::from(nodes);
    let cluster = &mut subject.cluster;
    let bootstrap = cluster.bootstrap();
    let secured = cluster.brokers.iter().map(|broker| broker.address_of("NODES")).collect::<Vec<_>>().join(",");
    create_in_sync(&bootstrap, TOPIC, (PARTITIONS, 2), &[]);
    for line in [
        format!(
            "configs --alter --entity-type users --entity-name alice --add-config {MECHANISM}=[password={PASSWORD}]"
        ),
        "acls --add --allow-principal User:alice --operation Describe --operation Alter --cluster".to_owned(),
        format!("acls --add --allow-principal User:alice --producer --consumer --topic {TOPIC} --group *"),
    ] {
        run_tool(&site, &bootstrap, &line);
    }
    let scram_login = client_file_of_alice(&site, MECHANISM, SCRAM);
    let plain_login = client_file_of_alice(&site, "PLAIN", PLAIN);
    wait_until_only_the_load_topic_is_listed(&site, &secured, &scram_login);
    let mut load = start_load_of_alice(&site, &secured);

    let from_controllers = format!("--bootstrap-controller={}", subject.controllers);
    let from_brokers = format!("--bootstrap-server={secured}");
    assert_backup_needs_cluster_action(&site, &from_controllers, &plain_login, &node_login);
    assert_backup_needs_cluster_action(&site, &from_brokers, &scram_login, &node_login);

    cluster.controllers.iter_mut().for_each(Kedge::lose_disks);
    let mut operator = Operator::new(&site, &subject.cluster_id, &secured);
    operator.login = Some(node_login);
    cluster.controllers = operator.rebuild_with_secrets(&cluster.controllers, &cluster.brokers);
    assert_usable(&bootstrap, &mut load, "recovered");

    // A restarted broker knows only the users and ACLs of the recovered log.
    cluster.brokers[0].stop();
    cluster.brokers[0].restart();
    assert_usable(&bootstrap, &mut load, "restarted");
    wait_until_only_the_load_topic_is_listed(&site, &secured, &scram_login);
    assert_recovered(cluster, load);
}
