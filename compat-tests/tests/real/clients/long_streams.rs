//! Kafka's `StreamsSmokeTest`, with its windows, joins and suppression, while brokers and the application are killed in turn. Its driver
//! writes 20,000 records in 90 s, and then checks every result.

use std::time::Duration;

use kedge_harness::{
    Kedge, bootstrap_of, combined_configs,
    streams::{SMOKE_TOPICS, create_topics, program},
    topics::all_in_sync,
};
use kedge_real_parts::{Properties, TestSite};

/// The driver looks at the results for six minutes.
const TIMEOUT: Duration = Duration::from_secs(420);

#[test]
fn every_result_is_right_after_kills_of_brokers_and_of_the_application() {
    let site = TestSite::new("long_streams").unwrap();
    let properties = Properties::new()
        .with("default.replication.factor", 3)
        .with("min.insync.replicas", 2)
        .with("transaction.state.log.replication.factor", 3)
        .with("transaction.state.log.min.isr", 2);
    let mut nodes = Kedge::start_all(&site, combined_configs(&site, &properties));
    let bootstrap = bootstrap_of(&nodes);
    create_topics(&site, &bootstrap, SMOKE_TOPICS, 3);
    let start = |command| program(&site, &bootstrap, "StreamsSmokeTest", command).spawn(command).unwrap();
    let (mut driver, mut application) = (start("run"), start("process"));
    for (node, produced) in nodes.iter_mut().zip([3_000, 9_000, 15_000]) {
        driver.wait_for_log_line(&[&format!(" {produced} records produced")], TIMEOUT).unwrap();
        application.wait_for_log_line(&["processed", "topic=data"], TIMEOUT).unwrap();
        node.kill();
        application.kill_hard();
        application = start("process");
        node.restart();
        all_in_sync(&bootstrap);
    }
    driver.wait_for_exit(TIMEOUT).unwrap();
    assert_eq!(driver.log_lines(&["PROCESSED-"]).unwrap(), Vec::<String>::new(), "more or fewer than were written");
    assert_eq!(driver.log_lines(&["SUCCESS"]).unwrap().len(), 1);
}
