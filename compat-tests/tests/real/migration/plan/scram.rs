//! A cluster without any open listener: SASL_SSL with SCRAM, ACLs, and a JAAS file that also has the digest login for ZooKeeper.

use std::os::unix::fs::PermissionsExt as _;

use kedge_harness::{
    load::Library,
    secured::{ACL_AUTHORIZER, Credentials, DIGEST, Login, PLANTED, SCRAM},
    wait_for,
};
use kedge_real_parts::Properties;
use serde_json::json;

use super::*;

const MECHANISM: &str = "SCRAM-SHA-512";
const ADMIN: Login<'_> = Login::Password(MECHANISM, "admin", "planted-admin");
const APP: Login<'_> = Login::Password(MECHANISM, "app", "planted-app");

fn start(site: &TestSite, credentials: &Credentials, n_brokers: i32) -> Stage {
    let users = format!("Server {{ {DIGEST} user_kafka=\"planted-zk\"; }};");
    let zookeeper =
        ZooKeeperEnsemble::start_with_logins(site, ZooKeeperVersion::V3_9_5, &users, &Properties::new()).unwrap();
    credentials.use_jaas_file(&format!(
        "internal.KafkaServer {{ {SCRAM} username=\"broker\" password=\"planted-broker\"; }};\n\
         KafkaServer {{ {SCRAM}; }};\n\
         Client {{ {DIGEST} username=\"kafka\" password=\"planted-zk\"; }};"
    ));
    for user in ["broker", "admin", "app"] {
        let line = format!(
            "configs --zookeeper {} --alter --entity-type users --entity-name {user} \
             --add-config {MECHANISM}=[password=planted-{user}]",
            zookeeper.connect_string(CHROOT)
        );
        KedgeProcess::run(site, line.split(' '), SOON).unwrap().success().unwrap();
    }
    let stage = Stage::start_brokers(site, zookeeper, ClassPath::Kafka3_9_2, n_brokers, |config| {
        let listeners = format!("CLIENT://{},INTERNAL://127.0.0.1:{}", config.bootstrap(), site.next_port());
        with_all(config, &credentials.stores_of("node"))
            .with("listeners", listeners)
            .with("listener.security.protocol.map", "CLIENT:SASL_SSL,INTERNAL:SASL_SSL")
            .with("inter.broker.listener.name", "INTERNAL")
            .with("sasl.enabled.mechanisms", MECHANISM)
            .with("sasl.mechanism.inter.broker.protocol", MECHANISM)
            .with("password.encoder.secret", "planted-encoder")
            .with("authorizer.class.name", ACL_AUTHORIZER)
            .with("super.users", "User:broker;User:admin")
            .with("zookeeper.set.acl", true)
    });
    // Apache Kafka logs its start before the controller has told it of the brokers.
    wait_for("every broker to know all brokers", || {
        stage.configs.values().all(|config| {
            let listed = credentials.tool_with(&config.bootstrap(), &credentials.client(ADMIN), "broker-api-versions");
            listed.stdout.matches("(id: ").count() == stage.configs.len()
        })
    });
    for line in [
        &format!("topics --create --topic orders --partitions 4 --replication-factor {n_brokers}"),
        "acls --add --allow-principal User:app --operation All --topic orders --group *",
    ] {
        credentials.tool(&stage.bootstrap(), ADMIN, line);
    }
    wait_for("the topic and its ACL", || {
        let lists_it = |config: &KafkaConfig| credentials.tool(&config.bootstrap(), APP, "topics --list") == "orders\n";
        stage.configs.values().all(lists_it)
    });
    stage
}

/// No file of the plan has one of the cluster's passwords, and only its owner can read the new one.
fn check_secrets(site: &TestSite, plan: &Value) {
    let secret_file = site.directory().join("the plan/controller-secret.properties");
    assert_eq!(fs::metadata(&secret_file).unwrap().permissions().mode() & 0o777, 0o600);
    let secret = fs::read_to_string(&secret_file).unwrap();
    let (_, password) = secret.trim_end().split_once("\npassword=").unwrap();
    let written = plan["written"].as_array().unwrap().iter().map(|file| site.directory().join(file.as_str().unwrap()));
    let texts = written.filter(|file| *file != secret_file).map(|file| fs::read_to_string(file).unwrap());
    for text in texts.chain([plan.to_string()]) {
        assert!(!text.contains(PLANTED) && !text.contains(password), "{text}");
    }
}

/// Follows these phases of a route's runbook under load. They must end on Apache Kafka 4.
pub(super) fn follow(route: &str, n_brokers: i32, voter_ids: &[i32], phases: &[&str]) {
    let site = TestSite::new("plan_scram").unwrap();
    let credentials = Credentials::new(&site);
    let mut stage = start(&site, &credentials, n_brokers);
    let original = || fs::read(site.directory().join("server 1.properties")).unwrap();
    let before = original();
    let admin = credentials.client_file(ADMIN);
    let options = ["--route", route, "--command-config", &admin, "--from", "server 1.properties"];
    let (plan, runbook) = stage.plan(voter_ids, &options);
    check_secrets(&site, &plan);

    let settings = json!({
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": credentials.path("ca.pem"),
        "sasl.mechanism": MECHANISM,
        "sasl.username": "app",
        "sasl.password": "planted-app",
    });
    let mut load = Load::new(&site, &stage.bootstrap(), &["orders".to_owned()]).with_settings(&settings);
    load.add_producer(Library::Librdkafka, 20);
    for phase in phases {
        // On the route offline, no broker runs between the phases migrate and finish.
        if !stage.processes.is_empty() {
            load.wait_for_more(20, SOON);
        }
        stage.follow(&runbook, phase);
        if *phase == "finish" {
            stage.zookeeper.stop_all().unwrap();
        }
    }
    load.wait_for_more(20, SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
    assert!(stage.processes.values().all(|process| matches!(process, Process::Apache(_))));
    assert_eq!(original(), before);
    let create = "topics --create --topic afterwards --partitions 1 --replication-factor 1";
    let refused = credentials.tool_with(&stage.bootstrap(), &credentials.client(APP), create);
    assert!(format!("{refused:?}").contains("Authorization failed"), "{refused:?}");
    credentials.tool(&stage.bootstrap(), ADMIN, create);
}

#[test]
fn two_brokers_follow_the_route_combined_to_apache_kafka_4() {
    follow("combined", 2, &[1], &["prepare", "migrate", "finish", "handover", "upgrade"]);
}
