//! Checks the exit codes and JSON fields that scripts rely on against `compat-tests/released/promises.txt`, which may only grow.

use std::collections::{BTreeMap, BTreeSet};

use kedge_admin::safe_to_restart::verdict;
use kedge_health::{
    facts::{Facts, NodeFacts, PartitionFacts, Role},
    handover::Handover,
    problems::Health,
    status::Status,
};
use kedge_metadata_state::{
    history::{HistoryEntry, Issuer, Verification},
    sidecar::{ForeignWrite, MigrationPhase, ZnodeChange},
};
use kedge_metadata_store::handover::{VoterMode, VoterStatus};
use kedge_migration::{
    codes,
    controller_role::{RoleChange, RoleCommand},
    decide::{Command, MonitoringChange},
    node_api::{
        CopyView, MigrationStatus, NodeDescription, NodeReply, NodeRequest, ProblemView, ProgressView, SettingsCommand,
    },
    node_report::{BrokerReport, ControllerReport, Disk, DiskState, NodeReport, PartitionTable, Reassignment, Scrub},
    readiness::Problem,
    rollback::RollbackCommand,
    state::MigrationState,
    verify::{ClassProof, ObjectDifference, Proof, Verdict},
};
use kedge_plan::{example_clusters, layout::Layout, monitoring, routes::Plan};
use kedge_report::document::Report;
use kedge_support::archive::Index;
use serde::Serialize;
use serde_json::{Value, json};

use super::{census, offline, preflight, rehearse, tests};
use crate::output::CommandResult;

#[path = "../../../../compat-tests/harness/src/promises.rs"]
#[allow(unreachable_pub, reason = "another crate's module")]
mod list;

#[test]
fn every_promise_is_kept() {
    let mut found = BTreeSet::new();
    exit_codes(&mut found);
    for (name, document) in documents() {
        found.extend(list::fields(&format!("field {name}"), &document));
    }
    list::hold(&["exit", "field"], &found);
}

fn exit_codes(found: &mut BTreeSet<String>) {
    let words = [
        "zk",
        "prepared",
        "joining",
        "copying",
        "dual",
        "final",
        "holding(x)",
        "blocked(x)",
        "rolling-back",
        "undoing",
    ];
    for word in words.map(|word| word.parse::<MigrationState>().expect("a state")) {
        found.insert(format!("exit migrate status --exit-code {} {}", word.name(), word.exit_code()));
    }
    for health in [Health::Healthy, Health::Warning, Health::Critical, Health::Unknown] {
        found.insert(format!("exit status {} {}", health.name(), health.exit_code()));
    }
    for verdict in [Verdict::Equal, Verdict::Different, Verdict::NotComparable] {
        found.insert(format!("exit migrate verify {verdict} {}", verdict.exit_code()));
    }
}

fn verdict_on_only_replica() -> Option<verdict::Verdict> {
    let partition = verdict::Partition {
        topic: "t".to_owned(),
        partition: 0,
        replicas: vec![1],
        in_sync: vec![1],
        min_insync_replicas: 1,
    };
    let broker = verdict::Broker { is_alive: true, partitions: vec![partition], silent: Vec::new() };
    verdict::Facts { node_id: 1, broker: Some(broker), quorum: verdict::Quorum::None }.verdict(false)
}

/// The status of one node that has every role and every part.
fn cluster_status() -> Status {
    let disks = vec![Disk { path: String::new(), state: DiskState::Full, usable_bytes: None }];
    let mode = VoterMode::Openraft { generation: 0 };
    let voter = VoterStatus { mode, epoch: 0, leader_id: None, last_epoch: 0, log_end_offset: 0, is_newcomer: false };
    let controller = ControllerReport { voter, failure: None, damaged_files: Vec::new(), scrub: Scrub::default() };
    let report =
        NodeReport { broker: Some(BrokerReport::default()), controller: Some(controller), ..Default::default() };
    let node =
        NodeFacts { id: Some(1), disks: Some(disks), report, migration: Some(Box::default()), ..Default::default() };
    let answers = BTreeMap::from([(String::new(), Ok(node))]);
    let table = PartitionTable { topics: Vec::new(), reassignments: vec![Reassignment::default()] };
    let partitions = Some(PartitionFacts { source: (Role::Broker, String::new()), table, has_reassignments: true });
    let facts = Facts { brokers: answers.clone(), controllers: answers, partitions, ..Facts::default() };
    let handover = Handover { led_by: None, apache_voters: vec![1], kedge_voters: vec![1], passive_voters: vec![1] };
    Status { handover: Some(handover), ..Status::of(&facts) }
}

/// An example of each document that tools print or nodes send each other, with every field present.
fn documents() -> Vec<(&'static str, Value)> {
    let problem = ProblemView {
        code: String::new(),
        title: String::new(),
        fix: String::new(),
        is_blocking: true,
        count: 0,
        places: Vec::new(),
    };
    let problems = vec![problem];
    let mut status = tests::status("dual");
    status.blocked = problems.clone();
    status.foreign_writes.add(&[ForeignWrite {
        path: String::new(),
        change: ZnodeChange::Created,
        mzxid: None,
        at: 0,
    }]);
    status.undo_zookeeper = Some(String::new());
    status.is_on_brokers = true;
    status.copy = Some(CopyView::default());
    status.progress = Some(ProgressView { what: String::new(), done: 0, total: 0, per_second: None, eta_ms: None });
    add_history(&mut status);
    let class =
        ClassProof { zookeeper_count: 0, kraft_count: 0, zookeeper_hash: String::new(), kraft_hash: String::new() };
    let difference =
        ObjectDifference { class: String::new(), name: String::new(), zookeeper: Value::Null, kraft: Value::Null };
    let proof = Proof {
        schema_version: 1,
        verdict: Verdict::Equal,
        zookeeper_client: None,
        reasons: Vec::new(),
        classes: BTreeMap::from([("topics".to_owned(), class)]),
        difference_count: 0,
        differences: vec![difference],
    };
    let description = NodeDescription { blocked: problems.clone(), ..Default::default() };
    let (cluster_id, text) = (String::new(), String::new());
    let command = |command| NodeRequest::Command { cluster_id: String::new(), execute: true, command };
    let role_command =
        |change| NodeRequest::ControllerRole(RoleCommand { cluster_id: String::new(), execute: true, change });
    let requests = [
        NodeRequest::Describe,
        NodeRequest::Report,
        NodeRequest::Partitions,
        NodeRequest::Try(Default::default()),
        NodeRequest::Arm(SettingsCommand { cluster_id: String::new(), voters: BTreeMap::new(), is_on_brokers: true }),
        role_command(RoleChange::Add { voters: BTreeMap::new(), may_form_quorum: true }),
        role_command(RoleChange::Remove { has_lost_majority: true }),
        NodeRequest::ReadAhead,
        NodeRequest::TakeOver { cluster_id, highest_stamp: Some(1), controller_epoch_zk_version: Some(1) },
        NodeRequest::Status,
        NodeRequest::Census,
        NodeRequest::Verify,
        command(Command::Start { without_brokers: BTreeSet::new() }),
        command(Command::Rollback(RollbackCommand::default())),
        command(Command::Finalize),
        command(Command::Undo { zookeeper_connect: String::new() }),
        command(Command::CancelUndo),
        command(Command::Hold { reason: String::new() }),
        command(Command::Resume),
        command(Command::Acknowledge),
        command(Command::Monitor(MonitoringChange::default())),
    ];
    let replies = [
        NodeReply::Described(Box::new(description)),
        NodeReply::ControllerRole(Default::default()),
        NodeReply::Status(Box::new(status.clone())),
        NodeReply::Done { text: text.clone() },
        NodeReply::Preview { steps: Vec::new(), problems: problems.clone() },
        NodeReply::Verified { proof: Box::new(proof.clone()) },
        NodeReply::Tried { closed: vec![Default::default()] },
        NodeReply::NotActive { leader: None },
        NodeReply::Unknown { text },
        NodeReply::Refused { problems },
    ];
    let mut documents = vec![
        ("status", document(&status)),
        ("cluster-status", document(&cluster_status())),
        ("verify", document(&proof)),
        ("command", document(&CommandResult::default())),
        ("preflight", preflight::tests::document()),
        ("offline", offline::tests::document()),
        ("census", document(&census::tests::report())),
        ("plan", plan_document()),
        ("rehearse", document(&rehearse::report(&rehearse::tests::outcome()))),
        ("safe-to-restart", document(&verdict_on_only_replica())),
        ("support-bundle", support_bundle_document()),
        ("report", document(&Report::new(&status, "", 0))),
    ];
    documents.extend(requests.iter().map(|request| ("node-request", tagged(document(request)))));
    documents.extend(replies.iter().map(|reply| ("node-reply", document(reply))));
    documents
}

fn add_history(status: &mut MigrationStatus) {
    let command = Some(String::new());
    let issuer = Some(Issuer::default());
    let state = MigrationPhase::Dual;
    status.history.entries.push(HistoryEntry { at_ms: 0, generation: 0, state, command, issuer, problem: None });
    status.history.verifications.push(Verification {
        at_ms: 0,
        entries_before: None,
        command: String::new(),
        verdict: String::new(),
        difference_count: 0,
        classes: BTreeMap::new(),
    });
    status.history.canary.insert(state, Default::default());
    status.canary = Some(Default::default());
    status.partitions = Some(Default::default());
}

fn document(value: &impl Serialize) -> Value {
    serde_json::to_value(value).expect("string keys only")
}

/// Makes names part of the field path: that of a request without fields, which is a plain string, and a command's tag in `order`.
fn tagged(request: Value) -> Value {
    match request {
        Value::String(name) => json!({ name: null }),
        Value::Object(mut fields) => {
            if let Some(command) = fields.get_mut("order").and_then(|request| request.get_mut("order")) {
                let name = command["order"].as_str().expect("its name").to_owned();
                *command = json!({ name: command.clone() });
            }
            Value::Object(fields)
        }
        other => other,
    }
}

fn support_bundle_document() -> Value {
    let index = Index { files: vec![Default::default()], missing: vec![Default::default()], ..Index::default() };
    crate::support_bundle::document("".as_ref(), &index)
}

fn plan_document() -> Value {
    let mut cluster = example_clusters::cluster(3, 2, 0);
    cluster.problems.push(Problem::new(codes::DEAD_BROKER, ["broker 4".to_owned()]));
    cluster.brokers.values_mut().for_each(|broker| broker.jmx_port = Some(9999));
    let mut plan = Plan::new(&cluster, None);
    let layout = Layout::new(&cluster, plan.route, Default::default(), None, Default::default()).unwrap();
    plan.monitoring.scrape_targets = monitoring::scrape_targets(&layout);
    serde_json::to_value(kedge_report::exit_code::CheckReport::new(plan.exit_code, plan)).unwrap()
}
