//! The other routes, a secured cluster, and `safe-to-restart` on Apache Kafka brokers.

use kedge_harness::{
    secured::{ACL_AUTHORIZER, Credentials, Login},
    wait_for,
};

use super::*;

const CONTROLLERS: [i32; 3] = [3001, 3002, 3003];

/// The phases of a live route: forward, a rollback, and forward until it is finalized.
fn there_and_back(route: &str) -> Vec<&'static str> {
    let kraft: &[&str] = if route == "apache-brokers" { &["kraft"] } else { &[] };
    [&["prepare", "migrate", "back", "migrate"], kraft, &["finish"]].concat()
}

fn follow_apache_brokers(version: ClassPath) {
    let site = TestSite::new("plan").unwrap();
    let mut stage = Stage::start(&site, version, 2, |config| config);
    let (plan, runbook) = stage.plan(&CONTROLLERS, &[]);
    assert_eq!(plan["route"], "apache-brokers");
    stage.follow_under_load(&runbook, &there_and_back("apache-brokers"));
}

#[test]
fn kafka_3_9_keeps_its_brokers() {
    follow_apache_brokers(ClassPath::Kafka3_9_2);
}

#[test]
fn kafka_3_9_gets_its_own_controllers() {
    let site = TestSite::new("plan").unwrap();
    let mut stage = Stage::start(&site, ClassPath::Kafka3_9_2, 2, |config| config);
    let (_, runbook) = stage.plan(&[3001], &["--route", "apache", "--from", "server 1.properties", "--to", "apache-4"]);
    let to_kraft = ["prepare", "migrate", "kraft"].as_slice();
    let phases = [to_kraft, &["leave-kraft", "restore"], to_kraft, &["finish", "handover", "upgrade"]];
    stage.follow_under_load(&runbook, &phases.concat());
}

#[test]
fn kafka_3_7_keeps_its_brokers() {
    follow_apache_brokers(ClassPath::Kafka3_7_1);
}

#[test]
fn kafka_0_11_gets_kedge_brokers_and_separate_controllers() {
    let site = TestSite::new("plan").unwrap();
    let mut stage = Stage::start(&site, ClassPath::Kafka0_11_0_3, 3, |config| config);
    assert_eq!(stage.migrate("plan", &["--route", "apache-brokers"]).exit_code(), Some(3));
    let (plan, runbook) = stage.plan(&CONTROLLERS, &["--route", "kedge"]);
    assert_eq!(plan["brokers"]["1"], "Apache Kafka 0.11");
    let controller = fs::read_to_string(site.directory().join("the plan/controller-3001.properties")).unwrap();
    assert!(controller.contains("\nnum.partitions=2\n"), "{controller}");
    stage.follow_under_load(&runbook, &there_and_back("kedge"));
}

#[test]
fn every_live_route_leads_back_to_the_original_brokers_and_forward_again() {
    for (route, voter_id) in [("apache-brokers", 3001), ("kedge", 3001), ("combined", 1)] {
        let site = TestSite::new("plan").unwrap();
        let mut stage = Stage::start(&site, ClassPath::Kafka3_9_2, 2, |config| config);
        let (_, runbook) = stage.plan(&[voter_id], &["--route", route, "--to", "kedge"]);
        let keeps_brokers = route == "apache-brokers";
        let there = ["prepare", "migrate"].into_iter().chain(keeps_brokers.then_some("kraft"));
        let back = keeps_brokers.then_some("leave-kraft").into_iter().chain(["back", "restore"]);
        let phases: Vec<&str> = there.clone().chain(back).chain(there).chain(["finish", "clean-up"]).collect();
        stage.follow_under_load(&runbook, &phases);
    }
}

fn follow_offline(version: ClassPath, n_brokers: i32, voter_ids: &[i32], more: &[&str]) {
    let site = TestSite::new("plan").unwrap();
    let mut stage = Stage::start(&site, version, n_brokers, |config| config.with("broker.session.timeout.ms", 30_000));
    let mut load = Load::start(&site, &stage.bootstrap(), "orders", 1, 100);
    load.wait_for_more(200, SOON);
    load.stop_producers(SOON);
    load.stop_groups(SOON);
    let (plan, runbook) = stage.plan(voter_ids, more);
    assert_eq!(plan["route"], "offline");
    for phase in ["prepare", "migrate", "back", "migrate", "finish", "clean-up"] {
        stage.follow(&runbook, phase);
    }
    stage.zookeeper.stop_all().unwrap();
    assert_eq!(load.judge_log(&stage.bootstrap(), SOON).faults, []);
}

#[test]
fn a_single_broker_is_converted_offline() {
    follow_offline(ClassPath::Kafka3_9_2, 1, &[1], &[]);
}

#[test]
fn two_brokers_and_a_dedicated_controller_are_converted_offline() {
    follow_offline(ClassPath::Kafka2_8_2, 2, &[3001], &["--route", "offline"]);
}

/// The first listener of each broker is for the test's own requests.
fn follow_secured(version: ClassPath, route: &str) {
    let site = TestSite::new("plan").unwrap();
    let credentials = Credentials::new(&site);
    let secured = |config| credentials.secure_broker(config).with("password.encoder.secret", "planted-owl");
    let mut stage = Stage::start(&site, version, 2, secured);
    let login = credentials.client_file(Login::Password("PLAIN", "node", "planted-hare"));
    let options = ["--route", route, "--command-config", &login];
    let without_from = ["--out", "refused", "--voters", "3001@127.0.0.1:1", "--broker-file", "server {id}.properties"];
    let refused = stage.migrate("plan", &[&options[..], &without_from].concat());
    assert!(refused.exit_code() == Some(4) && refused.stderr.contains("pass --from"), "{refused:?}");
    let (plan, runbook) = stage.plan(&CONTROLLERS, &[&options[..], &["--from", "server 1.properties"]].concat());
    for file in plan["written"].as_array().unwrap() {
        let text = fs::read_to_string(site.directory().join(file.as_str().unwrap())).unwrap();
        assert!(!text.contains("planted"), "{text}");
    }
    let is_upgraded = route == "apache-brokers" && version != ClassPath::Kafka3_9_2;
    let upgrade =
        ["upgrade-brokers", "downgrade", "upgrade-brokers", "raise-protocol"].into_iter().filter(|_| is_upgraded);
    stage.follow_under_load(&runbook, &upgrade.chain(there_and_back(route)).collect::<Vec<_>>());
}

#[test]
fn a_secured_cluster_is_upgraded_from_2_8_and_keeps_its_brokers() {
    follow_secured(ClassPath::Kafka2_8_2, "apache-brokers");
}

#[test]
fn a_secured_cluster_keeps_its_brokers() {
    follow_secured(ClassPath::Kafka3_9_2, "apache-brokers");
}

#[test]
fn a_secured_cluster_gets_kedge_brokers() {
    follow_secured(ClassPath::Kafka2_8_2, "kedge");
}

fn follow_scram_to_the_end(route: &str, n_brokers: i32, voter_ids: &[i32]) {
    let end = ["handover", "take-back", "handover", "upgrade", "clean-up"];
    scram::follow(route, n_brokers, voter_ids, &[there_and_back(route).as_slice(), &end].concat());
}

#[test]
fn scram_brokers_follow_the_route_combined() {
    follow_scram_to_the_end("combined", 3, &[1, 2, 3]);
}

#[test]
fn scram_brokers_follow_the_route_kedge() {
    follow_scram_to_the_end("kedge", 2, &CONTROLLERS);
}

#[test]
fn scram_brokers_follow_the_route_apache_brokers() {
    follow_scram_to_the_end("apache-brokers", 2, &CONTROLLERS);
}

#[test]
fn scram_brokers_follow_the_route_offline() {
    scram::follow("offline", 2, &[1], &["prepare", "migrate", "finish", "clean-up"]);
}

#[test]
fn a_restart_is_not_safe_beside_a_dead_broker_that_is_still_in_the_isr_or_with_hidden_topics() {
    let site = TestSite::new("plan").unwrap();
    let mut stage = Stage::start(&site, ClassPath::Kafka3_9_2, 3, |config| {
        config
            .with("min.insync.replicas", 2)
            .with("zookeeper.session.timeout.ms", 40_000)
            .with("authorizer.class.name", ACL_AUTHORIZER)
            .with("allow.everyone.if.no.acl.found", true)
    });
    let bootstrap = stage.configs[&1].bootstrap();
    let kedge =
        |line: &str| KedgeProcess::run(&site, line.split(' ').chain(["--bootstrap-server", &bootstrap]), SOON).unwrap();
    kedge("migrate safe-to-restart 1").success().unwrap();

    let Some(Process::Apache(mut dead)) = stage.processes.remove(&3) else { panic!("it runs Apache Kafka") };
    dead.kill();
    let output = kedge("migrate safe-to-restart 1");
    assert!(output.exit_code() == Some(3) && output.stdout.contains("Broker 3 does not answer"), "{output:?}");
    assert_eq!(kedge("topics --describe --under-replicated-partitions").success().unwrap(), "");

    kedge("acls --add --deny-principal User:ANONYMOUS --operation Describe --topic orders").success().unwrap();
    wait_for("the ACL", || kedge("topics --list").stdout.trim().is_empty());
    let output = kedge("migrate safe-to-restart 1");
    assert!(output.exit_code() == Some(4) && output.stderr.contains("Describe on all topics"), "{output:?}");
}
