//! A rollback whose election is won by the Apache Kafka process from which the migration took the controller role.

use std::time::Duration;

use kedge_harness::{cluster::wait_for_controller, link::Link};
use serde_json::Value;

use super::*;

fn needs_restart(status: &Value) -> bool {
    status["blocked"].as_array().unwrap().iter().any(|problem| problem["code"] == "KM622")
}

fn is_rolled_back(status: &Value) -> bool {
    status["state"] == "prepared" && status["rollback_pending"].as_array().is_none_or(Vec::is_empty)
}

/// Restarts broker 1 behind a slow link to ZooKeeper, so that it loses every election in which another broker takes part.
fn slow_down_broker_1(subject: &mut ApacheMigration) -> Link {
    let server = subject.zookeeper().server_address(0);
    let link = Link::with_delay(subject.site(), server, Duration::from_millis(50));
    subject.configs[0] = subject.config(1).clone().with("zookeeper.connect", format!("{}{CHROOT}", link.address));
    subject.roll(1, Start::MigrationMode);
    link
}

fn migrate(subject: &ApacheMigration) {
    subject.execute("start");
    wait_for("a rollback is allowed", || subject.operator.command("rollback", &[]).success());
}

#[test]
fn the_election_is_repeated_until_another_broker_wins() {
    let mut journey = Journey::new("deposed_controller", 1, 2, Start::MigrationMode, &Properties::new());
    let subject = &mut journey.subject;
    let _link = slow_down_broker_1(subject);
    subject.roll(2, Start::MigrationMode);
    wait_for_controller(subject.zookeeper(), 1);
    migrate(subject);

    subject.broker(2).process().pause();
    subject.operator.order("rollback");
    wait_for_controller(subject.zookeeper(), 1);
    subject.broker(2).process().resume();
    let status = subject.operator.wait_for_status("the end of the rollback", is_rolled_back);
    assert!(status["timeline"].to_string().contains("repeating the election") && !needs_restart(&status), "{status}");
    assert_eq!(controller_id(subject.zookeeper()), Some(2));
    journey.assert_healthy();
    journey.end();
}

#[test]
fn an_election_that_every_broker_misses_is_prompted_again() {
    let site = TestSite::new("missed_election").unwrap();
    let mut subject = ApacheMigration::start(ApacheMigration::builder(&site, 1, 1), Start::MigrationMode);
    let _link = slow_down_broker_1(&mut subject);
    migrate(&subject);

    // The winner watches `/controller` again only after its failover, which takes dozens of round trips.
    subject.operator.order("rollback");
    wait_for_controller(subject.zookeeper(), 1);
    subject.broker(1).process().pause();
    subject.operator.cluster.controllers[0].process.pause();
    subject.zookeeper().shell(&["delete", &format!("{CHROOT}/controller")]).unwrap().success().unwrap();
    subject.broker(1).process().resume();
    subject.operator.cluster.controllers[0].process.resume();
    let status = subject.operator.wait_for_status("the end of the rollback", is_rolled_back);
    assert!(status["timeline"].to_string().contains("prompting another election"), "{status}");
    create_in_sync(&subject.bootstrap(), TOPIC, (1, 1), &[]);
}

#[test]
fn the_only_broker_is_reported_until_it_restarts() {
    let site = TestSite::new("deposed_only_broker").unwrap();
    let mut subject = ApacheMigration::start(ApacheMigration::builder(&site, 1, 1), Start::MigrationMode);
    migrate(&subject);
    let args = ["--execute", "--cluster", &subject.operator.cluster_id, "--wait"];
    let output = subject.operator.command("rollback", &args).success().unwrap();
    assert!(output.contains("KM622") && output.contains("Restart this broker"), "{output}");
    subject.operator.wait_for_status("the warning", needs_restart);

    subject.restart(1, Start::MigrationMode);
    wait_for_controller(subject.zookeeper(), 1);
    let is_accepted = |status: &Value| is_rolled_back(status) && !needs_restart(status);
    subject.operator.wait_for_status("the new process as the controller, without a warning", is_accepted);
    subject.execute("start");
}
