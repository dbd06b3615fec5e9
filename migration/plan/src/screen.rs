//! What `kedge migrate plan` prints. Pure.

use std::collections::BTreeMap;

use kedge_files::names::run::RUNBOOK_FILE;
use kedge_report::view;

use super::{
    monitoring::Monitoring,
    routes::{Comparison, Plan},
    steps::{FAULT_TOLERANT_VOTERS, Target},
};

/// With more files than this, only the runbook is named.
const FILES_SHOWN: usize = 8;
const SMALL_QUORUM: &str = "With fewer than three voters, the cluster has no active controller while one of them is down. \
    For production, name three in --voters.";

pub fn screen(plan: &Plan) -> String {
    let mut programs: BTreeMap<&str, usize> = BTreeMap::new();
    plan.brokers.values().for_each(|program| *programs.entry(program).or_default() += 1);
    let programs: Vec<String> = programs.iter().map(|(program, count)| format!("{program} ×{count}")).collect();
    let size = view::counts(&[(plan.topics, "topics"), (plan.partitions, "partitions")]);
    let mut text = view::wrapped("cluster  ", &format!("{} · zookeeper {}", plan.cluster_id, plan.zookeeper));
    text.push_str(&view::wrapped("brokers  ", &format!("{} ({}) · {size}", plan.brokers.len(), programs.join(", "))));
    let mut routes: Vec<&Comparison> = plan.routes.iter().collect();
    routes.sort_by_key(|it| (it.route != plan.route, it.route != plan.recommended, !it.obstacles.is_empty()));
    text.extend(routes.into_iter().map(|comparison| route(plan, comparison)));
    text.push('\n');
    text.push_str(&view::own_problems(&plan.problems));
    if !plan.problems.is_empty() {
        text.push_str(view::EXPLAIN_HINT);
    }
    if plan.voters.is_some_and(|count| count < FAULT_TOLERANT_VOTERS) {
        text.push_str(&view::wrapped("quorum   ", SMALL_QUORUM));
    }
    text.push_str(&monitoring(&plan.monitoring));
    let is_shown = |path: &&String| plan.written.len() <= FILES_SHOWN || path.ends_with(RUNBOOK_FILE);
    text.extend(plan.written.iter().filter(is_shown).map(|path| format!("wrote    {}\n", view::printable(path))));
    text.extend(plan.to_do.iter().map(|to_do| view::wrapped("to do    ", &to_do.replace('`', ""))));
    let next = match plan.written.is_empty() {
        _ if plan.is_blocked() => "Fix the obstacles and the blocking problems, and run this command again.",
        false => {
            "Check inventory.properties, and pass the directory to kedge migrate run. Or follow runbook.md by hand."
        }
        true if plan.route.has_separate_controllers() => {
            "For a runbook, add --out DIR, and --voters ID@HOST:PORT,... with three new controllers."
        }
        true => "For a runbook, add --out DIR.",
    };
    text.push_str(&view::wrapped("next     ", next));
    text + &format!("exit {}  (0 possible · 2 warnings only · 3 blocked · 4 could not check)\n", plan.exit_code)
}

fn monitoring(monitoring: &Monitoring) -> String {
    let warnings = monitoring.warnings.iter().map(|warning| ("warn     ", warning.to_string()));
    let notes = [("metrics  ", monitoring.notes.join(" "))];
    let targets = monitoring.scrape_targets.iter().map(|target| ("scrape   ", target.to_string()));
    warnings.chain(notes).chain(targets).map(|(label, text)| view::wrapped(label, &text.replace('`', ""))).collect()
}

fn route(plan: &Plan, it: &Comparison) -> String {
    let role = match it.route {
        _ if !it.obstacles.is_empty() => "not possible now",
        route if route == plan.recommended => "recommended",
        route if route == plan.route => "chosen",
        _ => "alternative",
    };
    let mut text = format!("\n{} ({role})\n{}", it.route.name(), view::wrapped("  ", it.summary));
    if !it.obstacles.is_empty() {
        text.extend(it.obstacles.iter().map(|obstacle| view::wrapped("  obstacle  ", obstacle)));
        return text;
    }
    if it.route == plan.recommended {
        text.push_str(&view::wrapped("  why       ", &plan.reason));
    }
    let machines = match it.new_machines {
        0 => "no new machines".to_owned(),
        1 => "1 new machine or container".to_owned(),
        count => format!("{count} new machines or containers"),
    };
    let restarts = view::counted(it.restarts, "broker restarts");
    text.push_str(&view::wrapped("  needs     ", &format!("{restarts} · {machines}")));
    if let Some(restarts) = it.handover_restarts().filter(|_| plan.target == Target::Apache4) {
        text.push_str(&view::wrapped("  handover  ", &format!("another {restarts} to end on Apache Kafka 4")));
    }
    let lost = it
        .old_version_lost_at
        .map(|step| format!(" Your version of Apache Kafka cannot run again after the step {step}."));
    let way_back = it.way_back.to_owned() + &lost.unwrap_or_default();
    text + &view::wrapped("  downtime  ", &it.downtime.to_string()) + &view::wrapped("  way back  ", &way_back)
}
