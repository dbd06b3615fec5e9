//! A real loss of records, the guard rails with a grace period, and the shipped queries in a real Prometheus.

use kedge_harness::{prometheus::Prometheus, tools::run_tool, topics::wait_for_partitions};

use super::*;

const CANARY: &str = "__kedge_canary";

fn monitored(site: &TestSite, shape: Shape, extra: &Properties, more: &[&str]) -> MigrationCluster {
    let subject = MigrationCluster::prepare_without_migration_settings(site, shape, extra);
    subject.command("monitor", &[&["--canary", "on", "--guard-rails", "on"], more].concat()).success().unwrap();
    subject.forward();
    subject
}

fn wait_for_hold(subject: &MigrationCluster, reason: &str) -> Value {
    subject.wait_for_status(reason, |status| status["state"].as_str().unwrap().contains(reason))
}

#[test]
fn the_canary_counts_what_an_unclean_election_loses() {
    let site = TestSite::new("monitoring").unwrap();
    let shape = Shape { n_controllers: 1, n_brokers: 2, ..THREE };
    let mut subject = monitored(&site, shape, &Properties::new(), &[]);
    subject.command("monitor", &["--guard-rails", "off"]).success().unwrap();
    let [first, second] = [0, 1].map(|index| subject.cluster.brokers[index].bootstrap());
    subject.cluster.brokers[1].stop();
    wait_for_partitions(&first, CANARY, "only broker 1 in sync", SOON, |partition| partition.isr == [1]);
    let acknowledged = |status: &Value| status["canary"]["totals"]["acknowledged"].as_u64().unwrap();
    let before = acknowledged(subject.status().unwrap().document());
    subject.wait_for_status("records on broker 1 alone", |status| acknowledged(status) > before + 40);
    subject.cluster.brokers[0].kill();
    subject.cluster.brokers[1].restart();
    subject.wait_for_status("no leaders", |status| status["partitions"]["offline"] == 2);
    run_tool(&site, &second, "leader-election --election-type unclean --all-topic-partitions");

    subject.wait_for_status("losses", |status| status["canary"]["totals"]["lost"].as_u64() > Some(30));
    subject.command("monitor", &["--guard-rails", "on"]).success().unwrap();
    wait_for_hold(&subject, "lost canary records");
    assert!(subject.cluster.controllers[0].metric("kedge_canary_records_lost_total") > 30.0);
    assert!(subject.cluster.controllers[0].metric("kedge_canary_longest_gap_seconds") > 1.0);
}

#[test]
fn lasting_under_replication_and_a_zookeeper_outage_hold_the_migration() {
    let site = TestSite::new("monitoring").unwrap();
    let mut subject =
        monitored(&site, Shape { n_controllers: 1, ..THREE }, &Properties::new(), &["--grace-period", "3"]);
    subject.cluster.brokers[2].stop();
    wait_for_hold(&subject, "under-replicated partitions for 3 s: 3");
    subject.cluster.brokers[2].restart();
    subject.wait_for_status("all in sync", |status| status["partitions"]["under_replicated"] == 0);
    subject.command("resume", &[]).success().unwrap();
    subject.wait_for_state(&["dual"], SOON, |_| ());
    subject.stop_zookeeper();
    let status = wait_for_hold(&subject, "mirror lag for 3 s");
    assert_eq!(status["canary"]["totals"]["lost"], 0);
}

#[test]
fn prometheus_evaluates_every_shipped_query_and_alerts_on_a_hold() {
    let site = TestSite::new("monitoring").unwrap();
    let subject = monitored(&site, THREE, &Properties::new(), &[]);
    subject.wait_until_equal();
    let nodes = subject.cluster.controllers.iter().chain(&subject.cluster.brokers);
    let targets: Vec<&str> = nodes.map(|node| node.admin_address()).collect();
    let prometheus = Prometheus::start(&site, &targets, &[shipped("prometheus-alerts.yaml")]);
    let series = |query: &str| prometheus.query(&query.replace("$job", "kafka"));
    for query in queries("grafana-dashboard.json") {
        wait_for(&query, || series(&query)?.pop().ok_or_else(|| "no series".to_owned()));
    }
    for query in queries("prometheus-alerts.yaml") {
        assert_eq!(series(&query).unwrap(), Vec::<Value>::new(), "{query}");
    }
    subject.command("hold", &["test"]).success().unwrap();
    let firing = wait_for("an alert", || series(r#"ALERTS{alertstate="firing"}"#).ok().filter(|it| !it.is_empty()));
    assert_eq!(firing.iter().map(|alert| &alert["metric"]["alertname"]).collect::<Vec<_>>(), ["KedgeMigrationOnHold"]);
}
