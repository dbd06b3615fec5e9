//! Problems of the controller, the quorum, ZooKeeper, a migration and a handover. Pure.

use kedge_metadata_state::BrokerId;
use kedge_migration::state::MigrationState;
use kedge_report::view::{counted, thousands};

use super::{Health, Kind, Problem, Scene, capitalized, sentence};
use crate::{
    cluster::{State, in_state},
    facts::{FailureKind, Mode, Program},
    handover::Handover,
    names::named,
    quorum::majority,
};

/// A node that lacks more metadata records than this is behind.
const LAG_MAX: i64 = 1_000;
const WITHOUT_CONTROLLER: &str = "Until there is a controller, no leader or ISR can change.";

pub(super) fn find(scene: &Scene<'_>) -> Vec<Problem> {
    let single = [quorum, zookeeper, zookeeper_unchecked, zookeeper_controller, lag, handover];
    single.into_iter().filter_map(|rule| rule(scene)).chain(migration(scene)).collect()
}

fn quorum(scene: &Scene<'_>) -> Option<Problem> {
    let Scene { cluster, commands, .. } = scene;
    if !cluster.has_quorum || cluster.leader().is_some() {
        return None;
    }
    let failures = || cluster.answered.iter().filter_map(|(.., node)| node.quorum.as_ref()?.as_ref().err());
    let down = in_state(&cluster.controllers, State::Down);
    let is_stopped = !cluster.is_quorum_in_control && in_state(&cluster.controllers, State::Unknown).is_empty();
    if cluster.is_leaderless() || (is_stopped && failures().all(|it| it.kind != FailureKind::Denied)) {
        return Some(leaderless(scene, &down));
    }
    let problem = Problem::new(Kind::NotChecked, Health::Unknown, "The quorum could not be checked.");
    let problem = problem.details(failures().map(ToString::to_string));
    Some(if failures().any(|it| it.kind == FailureKind::Denied) {
        problem.cause("The principal may not describe it.").next("Grant Describe on the cluster.", commands.status(""))
    } else if cluster.answered.iter().any(|(.., node)| node.mode == Some(Mode::KRaft)) || !cluster.voters.is_empty() {
        let problem = problem.cause("No broker or controller has described it.");
        problem.next("Check that this host can reach the controllers.", commands.status(""))
    } else {
        let problem = problem.cause("No node that answers leads the quorum, or knows the voters' addresses.");
        problem.next("Name all controllers.", commands.on_brokers("status", "--bootstrap-controller HOST:PORT"))
    })
}

fn leaderless(scene: &Scene<'_>, down: &[BrokerId]) -> Problem {
    let Scene { cluster, commands, .. } = scene;
    let down = Vec::from_iter(down.iter().copied().filter(|id| cluster.voters.contains(id)));
    let passive = Handover::of(cluster).map(|it| it.passive_voters).unwrap_or_default();
    let (size, needed) = (cluster.voters.len(), majority(cluster.voters.len()));
    let mut cause =
        Vec::from_iter((!down.is_empty()).then(|| sentence("voters", &down, "does not answer", "do not answer")));
    let start = if down.is_empty() { "the voters that are down".to_owned() } else { named("voters", &down) };
    let (advice, command) = if !passive.is_empty() {
        cause.push(sentence("voters", &passive, "is passive, and cannot lead", "are passive, and cannot lead"));
        match passive.len() >= needed {
            true => (
                format!("Start {start}. Otherwise, Kedge takes the quorum back after 20 s, or with this command:"),
                commands.own("handover take"),
            ),
            false => (format!("Start {start}."), commands.own("handover status")),
        }
    } else if size > 0 && size - down.len() < needed {
        cause.push(format!("A leader needs {needed} of {}.", counted(size, "voters")));
        (format!("Start {start}. If their disks are lost, see docs/recovery.md."), commands.watch())
    } else {
        cause.push(
            "No voter has a majority: an election is in progress, or the voters cannot reach each other.".to_owned(),
        );
        ("An election takes seconds. If this lasts, read the controllers' logs.".to_owned(), commands.watch())
    };
    let (severity, effect) = match cluster.is_quorum_in_control {
        true => (Health::Critical, WITHOUT_CONTROLLER),
        false => (Health::Warning, "The cluster still runs on ZooKeeper, so only the migration is affected."),
    };
    cause.push(effect.to_owned());
    Problem::new(Kind::NoQuorumLeader, severity, "The quorum has no leader.")
        .cause(cause.join(" "))
        .nodes(&down)
        .next(advice, command)
}

fn zookeeper(scene: &Scene<'_>) -> Option<Problem> {
    let Scene { cluster, commands, .. } = scene;
    let cut_off = cluster.zookeeper_clients(false);
    if cut_off.is_empty() {
        return None;
    }
    let lost = sentence("brokers", &cut_off, "has no connection to ZooKeeper", "have no connection to ZooKeeper");
    let problem = match cluster.has_lost_zookeeper() && !cluster.is_quorum_in_control {
        true => Problem::new(Kind::ZooKeeperUnreachable, Health::Critical, "ZooKeeper is unreachable.")
            .cause(format!("{lost} {WITHOUT_CONTROLLER}"))
            .next(
                "Restore the ensemble, and restart no broker meanwhile. They reconnect by themselves.",
                commands.watch(),
            ),
        false => Problem::new(Kind::ZooKeeperUnreachable, Health::Warning, lost)
            .cause("A broker whose session expires loses its leaderships, and leaves the ISRs.")
            .next("Check the network between that host and ZooKeeper, and the broker's log.", commands.watch()),
    };
    Some(problem.nodes(&cut_off))
}

/// Apache Kafka brokers keep naming their last controller while ZooKeeper is down.
fn zookeeper_unchecked(scene: &Scene<'_>) -> Option<Problem> {
    let Scene { cluster, commands, .. } = scene;
    let is_known = cluster.is_zookeeper_up() || cluster.has_lost_zookeeper();
    if cluster.is_quorum_in_control || is_known || cluster.brokers.values().all(|it| it.facts.is_none()) {
        return None;
    }
    let failure = cluster.facts.zookeeper.as_ref().and_then(|it| it.as_ref().err());
    let problem = Problem::new(Kind::ZooKeeperUnreachable, Health::Unknown, "ZooKeeper could not be checked.");
    let problem = problem.cause("These brokers do not report whether it works, and it has not answered this host.");
    let advice = "Check the ensemble. If this host needs another address for it, name that.";
    Some(problem.details(failure.map(ToString::to_string)).next(advice, commands.status("--zookeeper CONNECT")))
}

fn zookeeper_controller(scene: &Scene<'_>) -> Option<Problem> {
    let Scene { cluster, commands, .. } = scene;
    if cluster.is_quorum_in_control || cluster.active_controller().is_some() || cluster.has_lost_zookeeper() {
        return None;
    }
    // Without a broker that knows, the other rules say why.
    cluster.answered.iter().find(|(.., node)| node.mode.is_some())?;
    if cluster.zookeeper_controller.is_none()
        && cluster.answered.iter().all(|(.., it)| it.mode != Some(Mode::ZooKeeper))
    {
        return None;
    }
    let ids = Vec::from_iter(cluster.zookeeper_controller);
    let why = match ids.first() {
        Some(id) => format!(
            "Broker {id} has that role and does not answer. Another takes over when its ZooKeeper session expires."
        ),
        None => "The brokers know of none.".to_owned(),
    };
    let problem = Problem::new(Kind::NoController, Health::Critical, "The cluster has no active controller.");
    let advice = "If this lasts longer than zookeeper.session.timeout.ms, check ZooKeeper and the brokers' logs.";
    Some(problem.cause(format!("{why} {WITHOUT_CONTROLLER}")).nodes(&ids).next(advice, commands.watch()))
}

fn lag(scene: &Scene<'_>) -> Option<Problem> {
    let Scene { cluster, commands, .. } = scene;
    let description = cluster.description().filter(|_| cluster.leader().is_some())?;
    let is_up = |id: &BrokerId| match cluster.voters.contains(id) {
        true => cluster.controllers[id].state != State::Down,
        false => cluster.brokers.get(id).and_then(|it| it.facts).is_some_and(|it| it.mode == Some(Mode::KRaft)),
    };
    let is_behind =
        |id: &BrokerId| !description.is_in_contact(*id) || description.lag(*id).is_some_and(|lag| lag > LAG_MAX);
    let fetchers = description.voters.keys().chain(description.observers.keys()).copied();
    let behind = Vec::from_iter(fetchers.filter(|id| is_up(id) && is_behind(id)));
    let title =
        (!behind.is_empty()).then(|| sentence("nodes", &behind, "lags behind the quorum", "lag behind the quorum"))?;
    let problem = Problem::new(Kind::MetadataLag, Health::Warning, title).nodes(&behind).cause(format!(
        "A node that runs has not fetched from the leader for seconds, or lacks more than {} metadata records.",
        thousands(LAG_MAX)
    ));
    let advice = "A node that has just started catches up by itself. Otherwise, check its connection to the leader.";
    Some(problem.next(advice, commands.on_controllers("metadata-quorum", "describe --replication")))
}

fn handover(scene: &Scene<'_>) -> Option<Problem> {
    let handover = Handover::of(scene.cluster).filter(|it| it.led_by == Some(Program::ApacheKafka))?;
    let [only] = handover.apache_voters[..] else { return None };
    let problem = Problem::new(Kind::Handover, Health::Warning, format!("Only voter {only} can lead the quorum."));
    let problem = problem.nodes(&[only]).cause(
        "A handover is in progress, and the Kedge voters are passive. If this voter fails, the cluster has no controller until \
         Kedge takes the quorum back.",
    );
    Some(problem.next(
        "Replace the next voter with Apache Kafka, or take the quorum over.",
        scene.commands.own("handover status"),
    ))
}

fn migration(scene: &Scene<'_>) -> Vec<Problem> {
    let Some(status) = scene.cluster.migration.filter(|it| it.is_active) else { return Vec::new() };
    let problem = |severity, title: String| {
        Problem::new(Kind::Migration, severity, title)
            .next("Look at the migration.", scene.commands.own("migrate status"))
    };
    let mut problems = Vec::from_iter(status.blocked.iter().map(|it| {
        let verb = if it.is_blocking { "is blocked by" } else { "has the warning" };
        let found = problem(Health::Warning, format!("The migration {verb} {}.", it.code));
        let found =
            found.cause(format!("{}.", capitalized(it.title.trim_end_matches('.')))).details(it.places.iter().cloned());
        found.next(it.fix.clone(), format!("kedge explain {}", kedge_report::view::quoted(&it.code)))
    }));
    if let Some(silence) = &status.zookeeper_silence {
        let found = problem(Health::Warning, "ZooKeeper does not answer the active controller.".to_owned());
        let found = found.cause("The migration can neither advance nor be rolled back meanwhile.");
        problems.push(found.nodes(&[status.node_id]).details([silence.clone()]));
    }
    if status.foreign_writes.unacknowledged > 0 && status.state != MigrationState::Final {
        let found = problem(Health::Warning, "Another program has written to ZooKeeper.".to_owned());
        problems.push(found.cause("During dual-write, the quorum overwrites such changes."));
    }
    if status.canary.as_ref().is_some_and(|it| it.totals.lost + it.totals.duplicated > 0) {
        let found = problem(Health::Critical, "The canary has lost or duplicated records.".to_owned());
        problems.push(found.cause("It has read back other records than the brokers had acknowledged."));
    }
    problems
}
