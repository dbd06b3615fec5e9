//! The dashboard, the report and the advice, for made-up statuses.

use kedge_migration::{
    decide::{BrokerKind, BrokerStatus},
    node_api::MigrationStatus,
};
use serde_json::json;

use crate::{
    dashboard::{ClusterPart, Contact, Dashboard},
    document::Report,
    summary,
};

const HTML: &str = "<img src=x onerror=alert(1)>";

/// Every free text names the topic `payroll` and the principal `User:mallory`.
fn status(state: &str) -> MigrationStatus {
    let text = format!("payroll-0 User:mallory {HTML}");
    let problem = json!({"code": "KM601", "title": "t", "fix": "f", "is_blocking": true, "count": 1, "places": [text]});
    let broker = BrokerStatus {
        kind: BrokerKind::Kedge,
        is_registered: true,
        is_alive: true,
        follows_log: true,
        ..BrokerStatus::default()
    };
    let refused = BrokerStatus { registration_refusal: Some(text.clone()), ..broker.clone() };
    let totals =
        json!({"acknowledged": 1, "read": 1, "slowest_ms": 1, "latency_counts": [1,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0]});
    let class = json!({"zookeeper_count": 2, "kraft_count": 2, "zookeeper_hash": "ab", "kraft_hash": "ab"});
    let write = json!({"path": text, "change": "created", "mzxid": null, "at": 1});
    let history = json!({
        "entries": [
            {"at_ms": 1000, "generation": 1, "state": "joining", "command": "start", "problem": null,
             "issuer": {"principal": "User:mallory", "address": "10.0.0.9"}},
            {"at_ms": 2000, "generation": 1, "state": "dual", "command": null, "issuer": null, "problem": null},
        ],
        "verifications":
            [{"at_ms": 3000, "command": "verify", "verdict": "equal", "difference_count": 0, "classes": {"topics": class}}],
        "canary": {"dual": totals},
    });
    let canary = json!({
        "partitions": 2, "failing_partitions": 1, "problem": text, "totals": totals, "recent": totals,
        "points": [{"at_ms": 1000, "median_ms": 1, "slowest_ms": 7}, {"at_ms": 2000, "median_ms": null, "slowest_ms": null}],
    });
    let mut status = serde_json::to_value(MigrationStatus::default()).unwrap();
    let fields = json!({
        "schema_version": 1, "cluster_id": "c", "node_id": 3000, "leader": [3000, "ctl:9093"], "is_active": true,
        "state": state, "exit_code": 0, "since_ms": 2000, "generation": 1, "waiting": text, "blocked": [problem],
        "given_up": problem, "rollback_pending": [text], "rollback_problems": [problem], "zookeeper_silence": text,
        "foreign_writes": {"listed": [write], "unacknowledged": 1, "total": 1},
        "kraft_epoch": 2, "log_end_offset": 9, "brokers": {"1": broker, "2": refused}, "controllers": {"3000": true},
        "timeline": [{"at_ms": 1, "state": "dual", "text": text}], "history": history, "canary": canary,
    });
    status.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    serde_json::from_str(&status.to_string()).unwrap()
}

fn page(status: MigrationStatus, shows_names: bool) -> String {
    let contact = Contact::Failed;
    Dashboard { shows_names, status: Some((5000, status)), contact, ..Dashboard::default() }
        .page(&ClusterPart::default())
}

#[test]
fn names_appear_only_if_the_operator_allows_them() {
    for state in ["prepared", "joining", "dual", "blocked(KM207)", "holding(x)", "rolling-back", "final"] {
        let hidden = page(status(state), false);
        assert!(!hidden.contains("payroll") && !hidden.contains("mallory"), "{hidden}");
        assert!(hidden.contains("10.0.0.9") && hidden.contains("KM601"), "{hidden}");
        let shown = page(status(state), true);
        assert!(shown.contains("payroll-0") && shown.contains("User:mallory at 10.0.0.9"), "{shown}");
    }
}

#[test]
fn text_from_users_stays_text() {
    let mut held = status(&format!("holding({HTML})"));
    held.history.entries[0].command = Some(format!("hold: {HTML}"));
    for page in [Report::new(&held, "0.1.0", 0).to_html(), page(held.clone(), true), page(held, false)] {
        assert!(!page.contains("<img") && page.contains("hold: &lt;img src=x"), "{page}");
        assert!(!page.contains("http"), "nothing is loaded from elsewhere");
    }
}

#[test]
fn among_300_brokers_those_with_a_fault_come_first() {
    let mut large = status("dual");
    let healthy = large.brokers[&1].clone();
    large.brokers = (1..=300).map(|id| (id, healthy.clone())).collect();
    large.brokers.get_mut(&250).unwrap().is_alive = false;
    let page = page(large, false);
    assert!(page.contains("300 × Kedge in KRaft mode") && page.len() < 64 * 1024, "{}", page.len());
    assert!(page.find("<td>250</td>").unwrap() < page.find("<tr><td>1</td>").unwrap());
}

#[test]
fn the_next_step_follows_the_state() {
    let mut unverified = status("dual");
    unverified.history.entries[1].at_ms = 4000;
    let mut with_apache = status("dual");
    with_apache.brokers.get_mut(&2).unwrap().next_restart = Some("in KRaft mode".to_owned());
    let states = ["prepared", "joining", "blocked(KM207)", "holding(x)", "dual", "final"].map(status);
    let steps = states.iter().chain([&unverified, &with_apache]).map(summary::next_step);
    let steps: Vec<String> = steps.map(|step| format!("{} {}", step.advice, step.command)).collect();
    insta::assert_snapshot!(steps.join("\n"));
}

#[test]
fn a_wrong_clock_does_not_decide_whether_a_verification_is_current() {
    let suggests_verify = |dual_since_ms, entries_before| {
        let mut status = status("dual");
        status.history.dropped_entries = 10;
        status.history.entries[1].at_ms = dual_since_ms;
        status.history.entries.push(status.history.entries[1].clone());
        status.history.verifications[0].entries_before = Some(entries_before);
        summary::next_step(&status).command.contains("verify")
    };
    // The state became `dual` with the twelfth entry, and the verification's time is 3000.
    for dual_since_ms in [2000, 4000] {
        assert_eq!([11, 12, 13].map(|before| suggests_verify(dual_since_ms, before)), [true, false, false]);
    }
}

#[test]
fn the_suggested_check_can_approve_a_restart_of_the_only_broker() {
    let mut status = status("dual");
    status.brokers.retain(|id, _| *id == 2);
    status.brokers.get_mut(&2).unwrap().next_restart = Some("in KRaft mode".to_owned());
    let step = summary::next_step(&status);
    assert!(step.advice.contains("offline") && step.command.ends_with("--accept-downtime"), "{step:?}");
}

#[test]
fn on_a_secured_cluster_the_next_command_names_the_client_files() {
    let page = |state, is_secured| {
        let status = Some((5000, status(state)));
        let (are_brokers_secured, are_controllers_secured) = (is_secured, is_secured);
        let contact = Contact::Answered;
        Dashboard { status, contact, are_brokers_secured, are_controllers_secured, ..Dashboard::default() }
            .page(&ClusterPart::default())
    };
    assert!(page("dual", true).contains(" --command-config $COMMAND_CONFIG --controller-config $CONTROLLER_CONFIG"));
    assert!(!page("dual", false).contains("--command-config"));
    assert!(page("blocked(KM207)", true).contains("<code>kedge explain KM207</code>"));
}

#[test]
fn the_report_keeps_its_shape() {
    insta::assert_snapshot!(Report::new(&status("dual"), "0.1.0", 6000).to_json());
}
