//! The words that the terminal and the dashboard share. Pure.

use std::collections::BTreeMap;

use kedge_metadata_state::TimestampMs;
use kedge_migration::node_report::{DiskState, Scrub};
use kedge_report::{
    format::{date_and_time, size, span, thousands},
    view::counted,
};

use crate::{
    cluster::State,
    facts::{Mode, Program},
    names::named,
    problems::Problem,
    status::{Node, Status, VoterRole},
};

const PARTITIONS_NAMED_MAX: usize = 5;
/// Logs that were scrubbed within this time count as scrubbed together.
const SAME_SCRUB_MS: i64 = 60_000;
pub(crate) const DETAILS_SHOWN: usize = 3;
pub(crate) const COLUMNS: [&str; 8] =
    ["Node", "Broker", "Controller", "Program", "Leaders", "Replicas", "Lag", "Address"];

/// The first partitions of a problem. None if it names none.
pub(crate) fn partitions_of(problem: &Problem) -> Option<String> {
    let shown = problem.partitions.get(..PARTITIONS_NAMED_MAX).unwrap_or(&problem.partitions);
    let more = if problem.partitions.len() > shown.len() { ", …" } else { "" };
    (!shown.is_empty()).then(|| format!("{}{more}", shown.join(", ")))
}

/// One line for each part of the cluster, with its label.
pub(crate) fn overview(status: &Status) -> Vec<(&'static str, String)> {
    let Some(mode) = status.mode else { return Vec::new() };
    let unknown = || "unknown".to_owned();
    let controller = match (mode, status.active_controller) {
        (Mode::KRaft, Some(id)) => format!("node {id} · KRaft"),
        (Mode::KRaft, None) => "none answers · KRaft".to_owned(),
        (_, Some(id)) => format!("broker {id} · ZooKeeper"),
        (_, None) => "none answers · ZooKeeper".to_owned(),
    };
    let reassignments = status.reassignments.as_ref().map_or_else(unknown, |it| match it.count {
        0 => "none".to_owned(),
        count => counted(count, "partitions"),
    });
    let broker_scrub = last_scrub(status, true);
    let lines = [
        ("Nodes", Some(programs(status))),
        ("Controller", Some(controller)),
        ("Quorum", quorum(status)),
        ("Partitions", Some(partitions(status).unwrap_or_else(unknown))),
        ("Reassigning", Some(reassignments)),
        ("Disks", Some(disks(status).unwrap_or_else(unknown))),
        ("Damage", Some(damage(status))),
        ("Last scrub", broker_scrub.clone()),
        (if broker_scrub.is_some() { "" } else { "Last scrub" }, last_scrub(status, false)),
        ("Migration", migration(status)),
        ("Handover", handover(status)),
    ];
    lines.into_iter().filter_map(|(label, line)| Some((label, line?))).collect()
}

fn program_name(program: Program) -> &'static str {
    match program {
        Program::Kedge => "Kedge",
        Program::ApacheKafka => "Apache Kafka",
    }
}

fn program(node: &Node) -> Option<String> {
    let name = program_name(node.program?);
    Some(node.version.as_ref().map_or_else(|| name.to_owned(), |version| format!("{name} {version}")))
}

fn programs(status: &Status) -> String {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    status.nodes.iter().filter_map(program).for_each(|program| *counts.entry(program).or_default() += 1);
    let count = |state| status.nodes.iter().filter(|node| node.state() == state).count();
    let unknown = Some(count(State::Unknown)).filter(|count| *count > 0).map(|count| format!(" · {count} unknown"));
    let parts = unknown.into_iter().chain(counts.into_iter().map(|(program, count)| format!(" · {count} × {program}")));
    format!("{} of {} up{}", count(State::Up), status.nodes.len(), String::from_iter(parts))
}

fn quorum(status: &Status) -> Option<String> {
    let quorum = status.quorum.as_ref()?;
    let voters = counted(quorum.voters.len(), "voters");
    let (Some(leader), Some(epoch)) = (quorum.leader, quorum.epoch) else {
        return Some(if quorum.voters.is_empty() {
            "no leader answers".to_owned()
        } else {
            format!("no leader answers · {voters}")
        });
    };
    let lag = quorum.max_lag.map(|lag| format!(" · lag {}", thousands(lag))).unwrap_or_default();
    Some(format!("leader {leader} · epoch {epoch} · {} of {voters} in contact{lag}", quorum.in_contact.len()))
}

fn partitions(status: &Status) -> Option<String> {
    let it = status.partitions.as_ref()?;
    Some(format!(
        "{} in {} · {} offline · {} waiting · {} under min ISR · {} under-replicated",
        thousands(it.total),
        counted(it.topics, "topics"),
        thousands(it.offline),
        it.waiting.map_or_else(|| "?".to_owned(), thousands),
        it.under_min_isr.map_or_else(|| "?".to_owned(), thousands),
        thousands(it.under_replicated)
    ))
}

fn disks(status: &Status) -> Option<String> {
    let of_node = |node: &'_ Node| Some((node.id, node.broker.as_ref()?.disks.clone()?));
    let all = status.nodes.iter().filter_map(of_node);
    let all = Vec::from_iter(all.flat_map(|(id, disks)| disks.into_iter().map(move |disk| (id, disk))));
    let online = all.iter().filter(|(_, disk)| disk.state == DiskState::Online).count();
    let least = all.iter().filter_map(|(id, disk)| Some((disk.usable_bytes?, *id))).min();
    let least = least.map(|(bytes, id)| format!(" · least free: {} on broker {id}", size(bytes))).unwrap_or_default();
    (!all.is_empty()).then(|| format!("{online} of {} working{least}", all.len()))
}

fn scrubs(status: &Status) -> impl Iterator<Item = (bool, Scrub)> {
    let of_node = |node: &Node| {
        [
            node.broker.as_ref().and_then(|it| Some((true, it.scrub?))),
            node.controller.as_ref().and_then(|it| Some((false, it.scrub?))),
        ]
    };
    status.nodes.iter().flat_map(of_node).flatten()
}

fn damage(status: &Status) -> String {
    let has_apache = status.nodes.iter().any(|node| node.program == Some(Program::ApacheKafka));
    let mut parts = Vec::new();
    let replicas: usize = status.nodes.iter().filter_map(|node| node.broker.as_ref()?.damaged_replicas).sum();
    let files: usize = status.nodes.iter().filter_map(|node| node.controller.as_ref()?.damaged_files).sum();
    parts.extend((replicas > 0).then(|| counted(replicas, "replicas")));
    parts.extend((files > 0).then(|| counted(files, "metadata files")));
    parts.extend((parts.is_empty() && scrubs(status).next().is_some()).then(|| "none known".to_owned()));
    let repaired: u64 = scrubs(status).map(|(_, scrub)| scrub.repaired).sum();
    parts.extend((repaired > 0).then(|| format!("{} repaired since the nodes started", counted(repaired, "files"))));
    parts.extend(has_apache.then(|| "Apache Kafka does not check for it".to_owned()));
    if parts.is_empty() { "unknown".to_owned() } else { parts.join(" · ") }
}

/// When a node's logs were scrubbed, such as `2027-01-08 10:02:11 UTC (5 min 3 s ago)`.
pub fn scrub(scrub: &Scrub, now_ms: TimestampMs) -> String {
    let ago = |at_ms: TimestampMs| span(now_ms.saturating_sub(at_ms));
    let Some(last_ms) = scrub.last_ms else { return "none yet".to_owned() };
    let rest = match (scrub.never_scrubbed, scrub.oldest_ms) {
        (0, Some(oldest_ms)) if last_ms.saturating_sub(oldest_ms) > SAME_SCRUB_MS => {
            format!(" · every log within {}", ago(oldest_ms))
        }
        (0, _) => String::new(),
        (count, _) => format!(" · {} never scrubbed", counted(count, "logs")),
    };
    format!("{} UTC ({} ago){rest}", date_and_time(last_ms), ago(last_ms))
}

/// Of all brokers together, or of all controllers.
fn last_scrub(status: &Status, of_brokers: bool) -> Option<String> {
    let all = scrubs(status).filter(|(is_broker, _)| *is_broker == of_brokers).map(|(_, it)| it);
    let merged = all.reduce(|a, b| Scrub {
        last_ms: a.last_ms.max(b.last_ms),
        oldest_ms: a.oldest_ms.into_iter().chain(b.oldest_ms).min(),
        never_scrubbed: a.never_scrubbed + b.never_scrubbed,
        repaired: 0,
    })?;
    Some(format!("{}: {}", if of_brokers { "brokers" } else { "controllers" }, scrub(&merged, status.checked_at_ms)))
}

fn migration(status: &Status) -> Option<String> {
    let in_migration_mode = |node: &&Node| node.broker.as_ref().is_some_and(|it| it.mode == Some(Mode::Migration));
    let Some(it) = &status.migration else {
        let ids = Vec::from_iter(status.nodes.iter().filter(in_migration_mode).map(|node| node.id));
        let has_apache_quorum = status.nodes.iter().flat_map(|node| &node.controller).any(|it| it.is_migrating);
        let parts = [
            has_apache_quorum.then(|| "by Apache Kafka, not finalized · ZooKeeper is needed".to_owned()),
            (!ids.is_empty()).then(|| format!("{} in migration mode", named("brokers", &ids))),
        ];
        return Some(Vec::from_iter(parts.into_iter().flatten()).join(" · ")).filter(|line| !line.is_empty());
    };
    let lag =
        it.mirror_lag.map(|lag| format!(" · ZooKeeper is {} behind", counted(lag, "records"))).unwrap_or_default();
    let source = if it.is_current { "" } else { " · according to a controller that is not active" };
    Some(format!("{}{lag}{source}", it.state))
}

fn handover(status: &Status) -> Option<String> {
    let it = status.handover.as_ref()?;
    let mut parts = vec![it.led_by.map_or_else(|| "no leader".to_owned(), |it| format!("{} leads", program_name(it)))];
    for (what, ids) in
        [("Apache Kafka", &it.apache_voters), ("Kedge", &it.kedge_voters), ("passive", &it.passive_voters)]
    {
        parts.extend((!ids.is_empty()).then(|| format!("{what}: {}", named("voters", ids))));
    }
    Some(parts.join(" · "))
}

/// The nodes, with those that have a problem first.
pub(crate) fn nodes_by_urgency(status: &Status) -> Vec<&Node> {
    let troubled = std::collections::BTreeSet::from_iter(status.problems.iter().flat_map(|it| &it.nodes));
    let mut nodes = Vec::from_iter(&status.nodes);
    nodes.sort_by_key(|node| (node.state() == State::Up, !troubled.contains(&node.id)));
    nodes
}

/// A node's cells, in the order of [`COLUMNS`].
pub(crate) fn row(status: &Status, node: &Node) -> [String; 8] {
    let word = |state| match state {
        State::Up => "up",
        State::Fenced => "FENCED",
        State::Unknown => "UNKNOWN",
        State::Down => "DOWN",
    };
    let broker = node.broker.as_ref();
    let controller = node.controller.as_ref().map(|it| match (it.state, it.role) {
        (State::Up, VoterRole::Leader) => "leader",
        (State::Up, VoterRole::Voter) => "voter",
        (State::Up, VoterRole::Passive) => "passive",
        (State::Up, VoterRole::Released) => "released",
        (State::Up, VoterRole::Observer) => "observer",
        (state, _) => word(state),
    });
    let is_zookeeper_controller = status.mode == Some(Mode::ZooKeeper) && status.active_controller == Some(node.id);
    let address = broker.map_or_else(|| node.controller.as_ref()?.address.clone(), |it| it.address.clone());
    let cells = [
        Some(node.id.to_string()),
        broker.map(|it| word(it.state).to_owned()),
        controller.or(is_zookeeper_controller.then_some("active")).map(str::to_owned),
        program(node),
        broker.and_then(|it| it.leaders).map(thousands),
        broker.and_then(|it| it.replicas).map(thousands),
        node.metadata_lag.map(thousands),
        address,
    ];
    cells.map(|cell| cell.unwrap_or_else(|| "-".to_owned()))
}
