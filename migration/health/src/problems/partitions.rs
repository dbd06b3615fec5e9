//! Partitions that are offline, wait or lack replicas, and what could not be found out about them. Pure.

use kedge_metadata_state::BrokerId;

use super::{Health, Kind, Problem, Scene, count_sentence, nodes::PERMISSIONS, sentence, storage::Reported};
use crate::{
    cluster::State,
    facts::{FailureKind, Question},
    names::named,
    partitions::{Group, Sorted},
};

pub(super) fn find(scene: &Scene<'_>) -> Vec<Problem> {
    let mut problems = Vec::from_iter(waiting(scene));
    problems.extend(scene.sorted.into_iter().flat_map(|sorted| of_groups(scene, sorted)));
    problems.extend(not_checked(scene));
    problems
}

/// Why these brokers are missing, and what brings them back.
fn explain(scene: &Scene<'_>, ids: &[BrokerId], if_running: (&str, &str)) -> (String, String) {
    let is_absent =
        |id: &BrokerId| scene.cluster.brokers.get(id).is_none_or(|it| matches!(it.state, State::Down | State::Fenced));
    let (absent, running): (Vec<BrokerId>, Vec<BrokerId>) = ids.iter().copied().partition(is_absent);
    let (mut causes, mut advice) = (Vec::new(), Vec::new());
    if !absent.is_empty() {
        causes.push(sentence("brokers", &absent, "is down or fenced", "are down or fenced"));
        advice.push(format!("Bring {} back.", named("brokers", &absent)));
    }
    if !running.is_empty() {
        causes.push(format!("The replicas on {} {}.", named("brokers", &running), if_running.0));
        advice.push(if_running.1.to_owned());
    }
    (causes.join(" "), advice.join(" "))
}

fn of_groups(scene: &Scene<'_>, sorted: &Sorted) -> Vec<Problem> {
    const LAGGING: (&str, &str) =
        ("are not in sync", "A broker that has just started catches up by itself. Otherwise, read its log.");
    const UNUSABLE: (&str, &str) = ("cannot be elected", "Check the disks and the log of a broker that runs.");
    let watch = || scene.commands.watch();
    // That tool waits for a controller, and shows only what the metadata says.
    let topics = |filter: &str| match scene.cluster.active_controller() {
        Some(_) => scene.commands.on_brokers("topics", &format!("--describe --{filter}-partitions")),
        None => watch(),
    };
    let problem = |group: &Group, (kind, severity), (one, several), effect: &str, if_running, command| {
        let ids = Vec::from_iter(group.brokers.iter().copied());
        let (cause, advice) = explain(scene, &ids, if_running);
        let problem = Problem::new(kind, severity, count_sentence(group.count, "partitions", one, several));
        let problem = problem.cause(format!("{cause} {effect}")).nodes(&ids).next(advice, command);
        (group.count > 0).then(|| problem.partitions(group.count, group.names.iter().cloned()))
    };
    let election = match scene.cluster.lacks_controller() {
        true => {
            "Without a controller, no other replica takes over. The brokers' metrics do not count these partitions as offline."
        }
        false => "Other in-sync replicas take over when the session of such a broker expires.",
    };
    let problems = [
        problem(
            &sorted.leaderless,
            (Kind::OfflinePartitions, Health::Critical),
            ("has no leader", "have no leader"),
            "No other replica is known to have all records, so an unclean leader election can lose some.",
            UNUSABLE,
            topics("unavailable"),
        ),
        problem(
            &sorted.silent_leader,
            (Kind::SilentLeaders, Health::Critical),
            ("has a leader that does not answer", "have a leader that does not answer"),
            election,
            UNUSABLE,
            watch(),
        ),
        problem(
            &sorted.under_min_isr,
            (Kind::UnderMinIsr, Health::Critical),
            ("is below min.insync.replicas", "are below min.insync.replicas"),
            "Writes with acks=all fail.",
            LAGGING,
            topics("under-min-isr"),
        ),
        problem(
            &sorted.stalled,
            (Kind::StalledWrites, Health::Critical),
            ("cannot acknowledge writes with acks=all", "cannot acknowledge writes with acks=all"),
            "The leaders wait for all replicas in the ISR, and only a controller can remove one.",
            LAGGING,
            watch(),
        ),
        problem(
            &sorted.under_replicated,
            (Kind::UnderReplicated, Health::Warning),
            ("is under-replicated", "are under-replicated"),
            "Another failure may stop writes.",
            LAGGING,
            topics("under-replicated"),
        ),
    ];
    problems.into_iter().flatten().collect()
}

fn waiting(scene: &Scene<'_>) -> Option<Problem> {
    let waiting = Reported::of(scene, |it| &it.waiting)?;
    let reports = waiting.brokers.iter().filter_map(|id| scene.cluster.brokers[id].broker_report());
    let awaited =
        Vec::from_iter(std::collections::BTreeSet::from_iter(reports.flat_map(|it| &it.awaited_brokers).copied()));
    let elected = format!(
        "The elected replicas on {} may have lost records, and serve no client yet.",
        named("brokers", &waiting.brokers)
    );
    let (what, advice, command) = match awaited.is_empty() {
        true => (
            "They wait for the controller to compare the logs, or for a repair.".to_owned(),
            "A comparison takes seconds. If this lasts, look for damage.".to_owned(),
            scene.commands.on_brokers("scrub", "--describe"),
        ),
        false => (
            format!("They wait for the logs of {}, without a time limit.", named("brokers", &awaited)),
            format!(
                "Start {}. If that is impossible, see \"A partition waits for a broker\" in docs/troubleshooting.md.",
                named("brokers", &awaited)
            ),
            scene.commands.watch(),
        ),
    };
    let title =
        count_sentence(waiting.count, "partitions", "waits for a comparison of logs", "wait for a comparison of logs");
    let problem = waiting.problem(Kind::WaitingPartitions, Health::Critical, title);
    let ids = Vec::from_iter(std::collections::BTreeSet::from_iter(problem.nodes.iter().chain(&awaited).copied()));
    Some(problem.nodes(&ids).cause(format!("{elected} {what}")).next(advice, command))
}

fn not_checked(scene: &Scene<'_>) -> Vec<Problem> {
    let Scene { cluster, sorted, commands } = scene;
    let failures =
        |question| cluster.facts.partition_failures.iter().filter(move |(its, _)| *its == question).map(|(_, it)| it);
    let has_failed = |question| failures(question).next().is_some();
    let questions = [
        (Question::Partitions, sorted.is_none(), "The partitions could not be checked."),
        (Question::HiddenTopics, has_failed(Question::HiddenTopics), "Some topics could not be checked."),
        (
            Question::MinInsyncReplicas,
            sorted.is_some_and(|it| !it.without_minimum.is_empty()),
            "It is not known whether the under-replicated partitions accept writes.",
        ),
        (Question::Reassignments, has_failed(Question::Reassignments), "The reassignments could not be listed."),
    ];
    let problems = questions.into_iter().filter(|(_, is_open, _)| *is_open).map(|(question, _, title)| {
        let problem =
            Problem::new(Kind::NotChecked, Health::Unknown, title).details(failures(question).map(ToString::to_string));
        if failures(question).any(|it| it.kind == FailureKind::Denied) {
            problem.cause("The principal lacks a permission.").next(PERMISSIONS, commands.status(""))
        } else if has_failed(question) {
            problem
                .cause("The request has failed, or the time was up.")
                .next("Allow more time.", commands.status("--timeout 30"))
        } else {
            let problem = problem.cause("No broker that could tell has answered.");
            problem.next("Name a broker that runs, with its client file.", commands.on_brokers("status", ""))
        }
    });
    problems.collect()
}
