//! `kedge status` on Kedge nodes that are frozen or dead. `long_status.rs` has Apache Kafka and security, and the tests of each disk fault
//! ask for their own.

use kedge_harness::{
    Kedge, SOON, bootstrap_of, combined_configs, http_get,
    status::{StatusCommand, has_problem, kinds, node},
    topics::{create_in_sync, describe},
};
use kedge_real_parts::{KedgeProcess, Properties, TestSite};
use serde_json::{Value, json};

#[test]
fn it_names_a_frozen_broker_and_a_lost_quorum_that_the_brokers_metadata_does_not_show() {
    let site = TestSite::new("status").unwrap();
    // The metadata must keep listing the frozen broker.
    let properties = Properties::new().with("broker.session.timeout.ms", 120_000).with("min.insync.replicas", 2);
    let mut nodes = Kedge::start_all(&site, combined_configs(&site, &properties));
    create_in_sync(&bootstrap_of(&nodes), "orders", (6, 3), &[]);
    create_in_sync(&bootstrap_of(&nodes), "strict", (3, 3), &[("min.insync.replicas", "3")]);
    let controller = format!("--bootstrap-controller {}", nodes[2].address_of("CONTROLLER"));
    let status = StatusCommand::new(&site, &controller).wait_until_healthy();
    assert_eq!((&status["partitions"]["total"], &status["quorum"]["voters"]), (&json!(9), &json!([1, 2, 3])));
    assert_eq!(node(&status, 1)["version"], env!("CARGO_PKG_VERSION"));

    let leader_id = status["quorum"]["leader"].as_i64().unwrap() as usize;
    let (frozen_id, last_id) = (leader_id % 3 + 1, (leader_id + 1) % 3 + 1);
    let [frozen, leader, last] = [frozen_id, leader_id, last_id].map(|id| nodes[id - 1].bootstrap());
    let command = StatusCommand::of_brokers(&site, &format!("{frozen},{leader},{last}"));
    nodes[frozen_id - 1].process.pause();
    let status = command.json();
    assert_eq!(
        kinds(&status),
        ["broker-down", "silent-leaders", "under-min-isr", "controller-down", "under-replicated"]
    );
    assert!(has_problem(&status, &["broker-down"], &frozen_id.into()), "{status}");
    let counts =
        json!({"topics": 2, "total": 9, "offline": 3, "waiting": 0, "under_min_isr": 2, "under_replicated": 6});
    assert_eq!((&status["partitions"], &status["exit_code"]), (&counts, &json!(3)));

    nodes[leader_id - 1].kill();
    assert!(describe(&last, "orders").unwrap().iter().all(|it| it.leader.is_some() && it.isr.len() == 3));
    let mut watch =
        KedgeProcess::start(&site, "watch", ["status", "--bootstrap-server", &last, "--watch"], site.directory())
            .unwrap();
    let page = http_get(nodes[last_id - 1].admin_address(), "/v1/status").unwrap();
    let status: Value = serde_json::from_str(page.split_once("\r\n\r\n").unwrap().1).unwrap();
    assert_eq!((kinds(&status)[0], &status["partitions"]["offline"]), ("no-quorum-leader", &json!(6)));
    assert!(!page.contains("orders"), "{page}");
    watch.wait_for_log_line(&["critical  The quorum has no leader."], SOON).unwrap();
    watch.wait_for_log_line(&["6 partitions have a leader that does not answer."], SOON).unwrap();
    assert!(watch.is_running());
}
