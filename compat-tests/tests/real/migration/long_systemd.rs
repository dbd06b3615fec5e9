//! Runs `kedge migrate run` over ssh, on hosts with real systemd, and on a real Docker engine. The hosts and the scenarios are in `compat-tests/hosts`.

use std::process::Command;

use kedge_real_parts::{KedgeProcess, Parts, TestSite};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/hosts/run.sh");
/// The script has printed why this machine cannot run the hosts.
const SKIPPED: i32 = 3;

fn run_scenario(name: &str) {
    let site = TestSite::new(&format!("systemd-{name}")).unwrap();
    let mut script = Command::new(SCRIPT);
    script.arg(name).env("KEDGE_BIN", KedgeProcess::binary().unwrap());
    script.env("KEDGE_CACHE", Parts::locate().unwrap().cache());
    script.env("KEDGE_HOSTS_DIR", site.directory());
    let status = script.status().unwrap();
    assert!(
        status.success() || status.code() == Some(SKIPPED),
        "{status}: its logs are in {}",
        site.directory().display()
    );
}

#[test]
fn a_secured_cluster_reaches_apache_kafka_4_despite_faults() {
    run_scenario("secured");
}

#[test]
fn a_separate_controller_and_the_offline_route_are_taken_back() {
    run_scenario("plain");
}

#[test]
fn brokers_without_a_unit_are_adopted() {
    run_scenario("adopted");
}

#[test]
fn each_kind_of_host_works_or_is_refused() {
    run_scenario("kinds");
}

#[test]
fn docker_containers_are_replaced() {
    run_scenario("containers");
}

#[test]
fn a_cluster_on_the_last_release_is_upgraded_reconfigured_and_moved() {
    run_scenario("rolling");
}

#[test]
fn a_secured_kafka_2_8_is_upgraded_and_keeps_its_brokers() {
    run_scenario("upgrade");
}

#[test]
fn a_secured_kafka_2_8_with_plugins_gets_apache_controllers() {
    run_scenario("plugins");
}
