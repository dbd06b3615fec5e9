//! A secured cluster moves from ZooKeeper to a quorum, back, and again, under load: whoever is denied never gets in, whoever is allowed never
//! loses its right, and a rule that is added or taken away on the way holds everywhere and survives the next step.

mod common;

use std::time::Duration;

use common::{
    SOON,
    cluster::Shape,
    guard::{Guard, Login, wait_for_right},
    load::{Library, Load},
    migration::Move,
    topics::create_topic,
};
use kedge_real_parts::{KedgeProcess, Properties, TestSite};
use serde_json::json;

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 3 };
const TOPIC: &str = "orders";
const RECORDS_A_PHASE: usize = 300;
/// A rule holds on every broker after this; `docs/security.md` promises it.
const RULE_SPREADS_WITHIN: Duration = Duration::from_secs(5);

const ALICE: Login = Login { user: "alice", password: "alice-secret" };
const CAROL: Login = Login { user: "carol", password: "carol-secret" };
const MALLORY: Login = Login { user: "mallory", password: "mallory-secret" };

fn plain_users() -> String {
    let users = [ALICE, CAROL, MALLORY].map(|login| format!("user_{}=\"{}\"", login.user, login.password));
    format!(
        "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"admin\" password=\"admin-secret\" \
         user_admin=\"admin-secret\" {};",
        users.join(" ")
    )
}

/// Brokers and controllers log in to each other; the tests' own questions come over a plain listener, as a super user.
fn secured() -> Properties {
    Properties::new()
        .with("min.insync.replicas", 2)
        .with("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,SECURED:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT")
        .with("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256")
        .with("sasl.mechanism.inter.broker.protocol", "PLAIN")
        .with("sasl.mechanism.controller.protocol", "PLAIN")
        .with("listener.name.secured.plain.sasl.jaas.config", plain_users())
        .with(
            "listener.name.secured.scram-sha-256.sasl.jaas.config",
            "org.apache.kafka.common.security.scram.ScramLoginModule required;",
        )
        .with("listener.name.controller.sasl.enabled.mechanisms", "PLAIN")
        .with("listener.name.controller.plain.sasl.jaas.config", plain_users())
        .with("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer")
        .with("super.users", "User:admin;User:ANONYMOUS")
}

fn kedge(site: &TestSite, args: &[&str]) {
    KedgeProcess::run(site, args.iter().copied(), SOON).unwrap().success().unwrap();
}

#[test]
fn every_right_holds_while_a_secured_cluster_moves() {
    let site = TestSite::new("secured_move").unwrap();
    let mut subject = Move::prepare_with(&site, SHAPE, &secured(), |config| {
        let plain = config.properties().get("listeners").unwrap().to_owned();
        config
            .with("listeners", format!("{plain},SECURED://127.0.0.1:{}", site.next_port()))
            .with("inter.broker.listener.name", "SECURED")
    });
    let client = site.directory().join("admin.properties");
    Properties::new()
        .with("security.protocol", "SASL_PLAINTEXT")
        .with("sasl.mechanism", "PLAIN")
        .with(
            "sasl.jaas.config",
            "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"admin\" password=\"admin-secret\";",
        )
        .write(&client)
        .unwrap();
    subject.log_in_with(&client);

    let bootstrap = subject.cluster.bootstrap();
    let brokers: Vec<String> = subject.cluster.brokers.iter().map(|broker| broker.address_of("SECURED")).collect();
    create_topic(&site, &bootstrap, TOPIC, 6, 3);
    let acls = |args: &[&str]| kedge(&site, &[&["acls", "--bootstrap-server", &bootstrap], args].concat());
    let rule = |verb: &str, user: &str, operation: &str| {
        let principal = format!("User:{user}");
        acls(&[verb, "--force", "--allow-principal", &principal, "--operation", operation, "--topic", TOPIC]);
    };
    let scram = "SCRAM-SHA-256=[password=alice-scram]";
    let alice = ["--alter", "--add-config", scram, "--entity-type", "users", "--entity-name", "alice"];
    kedge(&site, &[&["configs", "--bootstrap-server", &bootstrap], &alice[..]].concat());
    acls(&["--add", "--allow-principal", "User:alice", "--producer", "--topic", TOPIC]);
    acls(&["--add", "--allow-principal", "User:alice", "--consumer", "--topic", TOPIC, "--group", "*"]);
    wait_for_right(&brokers, ALICE, TOPIC, true);

    let login = json!({
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "SCRAM-SHA-256",
        "sasl.username": "alice",
        "sasl.password": "alice-scram",
    });
    let mut load = Load::new(&site, &brokers.join(","), &[TOPIC.to_owned()]).with_settings(&login);
    load.add_producer(Library::Librdkafka, 100);
    load.add_group(Library::Librdkafka, "readers", 2);
    load.wait_for_more(RECORDS_A_PHASE, SOON);

    // Carol's right changes in each phase, and must be the same behind the next step.
    let mut may_carol = false;
    let mut answers = 0;
    for step in ["start", "rollback", "start", "finalize"] {
        may_carol = !may_carol;
        rule(if may_carol { "--add" } else { "--remove" }, CAROL.user, "Describe");
        let took = wait_for_right(&brokers, CAROL, TOPIC, may_carol);
        assert!(took < RULE_SPREADS_WITHIN, "before {step}: {took:?}");
        let guard = Guard::begin(&brokers, TOPIC, &[(ALICE, true), (MALLORY, false), (CAROL, may_carol)]);
        match step {
            "start" => subject.forward(),
            "rollback" => subject.back(),
            _ => subject.finalize(),
        }
        load.wait_for_more(RECORDS_A_PHASE, SOON);
        if step == "start" {
            let (exit_code, proof) = subject.verify();
            assert_eq!(exit_code, 0, "{proof}");
        }
        answers += guard.end();
    }
    subject.stop_zookeeper();
    rule("--add", CAROL.user, "Describe");
    wait_for_right(&brokers, CAROL, TOPIC, true);
    load.wait_for_more(RECORDS_A_PHASE, SOON);
    load.stop_and_judge(SOON);
    println!("{answers} answers about rights, all as they had to be");
}
