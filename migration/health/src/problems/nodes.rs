//! Nodes that are down, fenced or foreign, and those that could not be asked. Pure.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::BrokerId;
use kedge_report::view::counted;

use super::{Health, Kind, Problem, Scene, agreeing, sentence};
use crate::{
    cluster::{Member, State, in_state},
    facts::{Failure, FailureKind, Role},
    names::named,
    partitions::Sorted,
    quorum::majority,
};

pub(super) const PERMISSIONS: &str = "Grant the principal Describe on the cluster. With Apache Kafka brokers, it also needs Describe \
                                      and DescribeConfigs on all topics.";
const CLIENT_FILE: &str = "Pass a client file whose security protocol, truststore and credentials fit that listener.";

pub(super) fn find(scene: &Scene<'_>) -> Vec<Problem> {
    let single = [brokers_down, brokers_fenced, controllers_down, controllers_failed, metadata_faults, bootstrap];
    let mut problems = Vec::from_iter(single.into_iter().filter_map(|rule| rule(scene)));
    for role in [Role::Broker, Role::Controller] {
        problems.extend(not_asked(scene, role));
        problems.extend(gaps(scene, role));
    }
    problems
}

fn members<'a>(scene: &Scene<'a>, role: Role) -> (&'static str, &'a BTreeMap<BrokerId, Member<'a>>) {
    match role {
        Role::Broker => ("brokers", &scene.cluster.brokers),
        Role::Controller => ("controllers", &scene.cluster.controllers),
    }
}

/// Why each of these nodes has not answered.
fn failures(members: &BTreeMap<BrokerId, Member<'_>>, ids: &[BrokerId]) -> Vec<String> {
    ids.iter().filter_map(|id| Some(format!("node {id}: {}", members[id].failure.as_ref()?))).collect()
}

pub(super) fn no_answer(scene: &Scene<'_>) -> Problem {
    let facts = scene.cluster.facts;
    let errors = |role| facts.answers(role).values().filter_map(|answer| answer.as_ref().err());
    let all = || errors(Role::Broker).chain(errors(Role::Controller));
    let is_rejection = |it: &Failure| it.kind == FailureKind::LoginRejected;
    let problem = if all().any(is_rejection) {
        let command = scene.commands.status_with_login(!errors(Role::Broker).any(is_rejection));
        let problem = Problem::new(Kind::LoginRejected, Health::Unknown, "No node accepts the login.");
        problem.cause("The TLS handshake or the authentication has failed.").next(CLIENT_FILE, command)
    } else {
        let problem = Problem::new(Kind::NoAnswer, Health::Unknown, "No node answers.");
        let problem = problem.cause("The nodes at these addresses are down or frozen, or this host cannot reach them.");
        problem.next("Check the addresses, and name more nodes. One that answers is enough.", scene.commands.watch())
    };
    problem.details(all().map(ToString::to_string))
}

pub(super) fn other_cluster(scene: &Scene<'_>) -> Option<Problem> {
    let foreign = &scene.cluster.foreign;
    let details =
        foreign.iter().map(|(_, at, node)| format!("{at}: cluster {}", node.cluster_id.as_deref().unwrap_or("?")));
    let problem = Problem::new(Kind::OtherCluster, Health::Unknown, "The addresses lead to different clusters.")
        .cause("A node has another cluster ID than the plan, or than most of the nodes. It is left out.")
        .next(
            "Check the addresses, and the cluster ID with which that node was formatted.",
            "kedge storage info --config FILE".to_owned(),
        );
    (!foreign.is_empty()).then(|| problem.details(details))
}

fn severity_without(scene: &Scene<'_>, ids: &[BrokerId]) -> Health {
    let needed = scene.sorted.map(Sorted::needed_brokers).unwrap_or_default();
    if ids.iter().any(|id| needed.contains(id)) { Health::Critical } else { Health::Warning }
}

fn brokers_down(scene: &Scene<'_>) -> Option<Problem> {
    let Scene { cluster, commands, sorted } = scene;
    let down = Some(in_state(&cluster.brokers, State::Down)).filter(|it| !it.is_empty())?;
    let registered = Vec::from_iter(down.iter().copied().filter(|id| cluster.is_registered(*id)));
    let (title, cause) = match registered.is_empty() {
        true => (
            sentence("brokers", &down, "is down", "are down"),
            format!(
                "{} shut down, or lost {} session.",
                agreeing(down.len(), "It has", "They have"),
                agreeing(down.len(), "its", "their")
            ),
        ),
        false => (
            sentence("brokers", &down, "does not answer", "do not answer"),
            format!(
                "The metadata still lists {} as alive. Such a broker has crashed, is frozen, or cannot be reached from this host.",
                named("brokers", &registered)
            ),
        ),
    };
    let is_unused = |id: &BrokerId| sorted.is_some_and(|it| !it.load.contains_key(id)) && !cluster.is_registered(*id);
    let unregister = match cluster.is_quorum_in_control && down.iter().any(is_unused) {
        true => " If one without replicas was removed for good, run kedge cluster unregister.",
        false => "",
    };
    let advice = format!(
        "Read the log of {}, and start or restart {}.{unregister}",
        named("brokers", &down),
        agreeing(down.len(), "it", "them")
    );
    let problem = Problem::new(Kind::BrokerDown, severity_without(scene, &down), title).cause(cause).nodes(&down);
    Some(problem.details(failures(&cluster.brokers, &down)).next(advice, commands.watch()))
}

fn brokers_fenced(scene: &Scene<'_>) -> Option<Problem> {
    let fenced = Some(in_state(&scene.cluster.brokers, State::Fenced)).filter(|it| !it.is_empty())?;
    let title =
        sentence("brokers", &fenced, "runs, but is fenced or not registered", "run, but are fenced or not registered");
    let problem = Problem::new(Kind::BrokerFenced, severity_without(scene, &fenced), title).nodes(&fenced);
    let problem = problem.cause("Such a broker is starting or stopping, or cannot reach the controller or ZooKeeper.");
    Some(problem.next("If this lasts, its log says what it is waiting for.", scene.commands.watch()))
}

fn controllers_down(scene: &Scene<'_>) -> Option<Problem> {
    let cluster = scene.cluster;
    // The problem of a quorum without a leader names them.
    let down =
        Some(in_state(&cluster.controllers, State::Down)).filter(|it| !it.is_empty() && !cluster.is_leaderless())?;
    let (size, left) = (cluster.voters.len(), cluster.voters.len().saturating_sub(down.len()));
    let title = sentence("controllers", &down, "does not answer", "do not answer");
    let (severity, cause) = match cluster.leader() {
        Some(_) => (
            Health::Warning,
            format!(
                "The leader does not hear from {} either. The quorum has {left} of {} left, and needs {}.",
                agreeing(down.len(), "it", "them"),
                counted(size, "voters"),
                majority(size)
            ),
        ),
        None if cluster.is_quorum_in_control => {
            (Health::Unknown, "Such a controller is down, or cannot be reached from this host.".to_owned())
        }
        None => return None,
    };
    let advice = format!(
        "Read the log of {}, and start or restart {}.",
        named("controllers", &down),
        agreeing(down.len(), "it", "them")
    );
    let problem = Problem::new(Kind::ControllerDown, severity, title).cause(cause).nodes(&down);
    Some(problem.details(failures(&cluster.controllers, &down)).next(advice, scene.commands.watch()))
}

/// The nodes for which `text` has something, and those texts.
fn having<'a>(
    members: &BTreeMap<BrokerId, Member<'a>>,
    text: impl Fn(&Member<'a>) -> Option<String>,
) -> Option<(Vec<BrokerId>, Vec<String>)> {
    let found = members.iter().filter_map(|(id, it)| Some((*id, format!("node {id}: {}", text(it)?))));
    Some(found.unzip()).filter(|(ids, _): &(Vec<_>, _)| !ids.is_empty())
}

fn controllers_failed(scene: &Scene<'_>) -> Option<Problem> {
    let (ids, details) = having(&scene.cluster.controllers, |it| it.controller_report()?.failure.clone())?;
    let title = sentence("controllers", &ids, "has stopped its metadata log", "have stopped their metadata logs");
    let problem = Problem::new(Kind::ControllerFailed, Health::Warning, title).nodes(&ids).details(details);
    let problem = problem.cause("Such a controller is shutting down, or its disk has failed.");
    Some(problem.next("Check the disk of metadata.log.dir, and start the controller again.", scene.commands.watch()))
}

fn metadata_faults(scene: &Scene<'_>) -> Option<Problem> {
    let (ids, details) = having(&scene.cluster.brokers, |it| it.broker_report()?.metadata_fault.clone())?;
    let title = sentence("brokers", &ids, "does not follow the metadata log", "do not follow the metadata log");
    let problem = Problem::new(Kind::MetadataFault, Health::Critical, title).nodes(&ids).details(details);
    let problem = problem
        .cause("Such a broker cannot fetch the log, or refuses the quorum's. It serves clients from old metadata.");
    let advice = "See \"A broker does not follow the metadata log\" in docs/troubleshooting.md.";
    Some(problem.next(advice, scene.commands.on_controllers("metadata-quorum", "describe --status")))
}

/// Nodes that seem to run, and have not answered.
fn not_asked(scene: &Scene<'_>, role: Role) -> Vec<Problem> {
    let (plural, members) = members(scene, role);
    let kind_of = |id: &BrokerId| members[id].failure.as_ref().map(|it| it.kind);
    let unknown = in_state(members, State::Unknown);
    let (rejecting, others): (Vec<_>, Vec<_>) =
        unknown.into_iter().partition(|id| kind_of(id) == Some(FailureKind::LoginRejected));
    let (nameless, others): (Vec<_>, Vec<_>) = others.into_iter().partition(|id| kind_of(id).is_none());
    let problem = |kind, ids: &[BrokerId], one, several| {
        let problem = || Problem::new(kind, Health::Unknown, sentence(plural, ids, one, several));
        (!ids.is_empty()).then(|| problem().nodes(ids).details(failures(members, ids)))
    };
    let commands = &scene.commands;
    let rejected = problem(Kind::LoginRejected, &rejecting, "rejects the login", "reject the login").map(|it| {
        let it = it.cause("The TLS handshake or the authentication has failed.");
        it.next(CLIENT_FILE, commands.status_with_login(role == Role::Controller))
    });
    let unreachable = problem(Kind::NodeUnreachable, &others, "could not be asked", "could not be asked").map(|it| {
        let it = it.cause("Such a node seems to run, but this host gets no answer from its listener.");
        it.next("Run the command on a host that can reach that listener.", commands.status(""))
    });
    let without_address = problem(Kind::NodeUnreachable, &nameless, "has no known address", "have no known address");
    let without_address = without_address.map(|it| match role {
        Role::Broker => it
            .cause("Such a broker is registered, but not with the listener or the security protocol of this client.")
            .next("Name a listener that all brokers have.", commands.status("")),
        Role::Controller => it
            .cause("Apache Kafka lists the controllers' addresses only from version 3.9 on.")
            .next("Name all controllers.", commands.on_brokers("status", "--bootstrap-controller HOST:PORT")),
    });
    [rejected, unreachable, without_address].into_iter().flatten().collect()
}

/// Nodes that have answered only some of the requests.
fn gaps(scene: &Scene<'_>, role: Role) -> Vec<Problem> {
    let (plural, members) = members(scene, role);
    let groups: [(&[FailureKind], &str, &str, &str); 3] = [
        (&[FailureKind::Denied], "The principal lacks a permission.", PERMISSIONS, ""),
        (
            &[FailureKind::NotServed],
            "Its version does not report everything.",
            "Upgrade it, or look at its metrics.",
            "",
        ),
        (
            &[FailureKind::Silent, FailureKind::LoginRejected, FailureKind::NotLeader, FailureKind::Failed],
            "It has answered only some requests in time. It may be overloaded, or a disk may hang.",
            "Read its log, or allow more time.",
            "--timeout 30",
        ),
    ];
    let problems = groups.into_iter().filter_map(|(kinds, cause, advice, options)| {
        let gap =
            |it: &Member<'_>| it.facts?.gap.as_ref().filter(|gap| kinds.contains(&gap.kind)).map(ToString::to_string);
        let (ids, details) = having(members, gap)?;
        let title = sentence(plural, &ids, "was checked only in part", "were checked only in part");
        let problem = Problem::new(Kind::NotChecked, Health::Unknown, title).cause(cause).nodes(&ids).details(details);
        Some(problem.next(advice, scene.commands.status(options)))
    });
    problems.collect()
}

/// A given address that belongs to no known node. It may be a broker without replicas, of which ZooKeeper keeps no trace.
fn bootstrap(scene: &Scene<'_>) -> Option<Problem> {
    let facts = scene.cluster.facts;
    let controllers = if facts.given.expects_quorum { &*facts.given.controllers } else { &[] };
    let mut details = Vec::new();
    for (role, seeds) in [(Role::Broker, &*facts.given.brokers), (Role::Controller, controllers)] {
        let (_, members) = members(scene, role);
        // It is probably another name of that node.
        if members.values().any(|it| matches!(it.state, State::Down | State::Unknown)) {
            continue;
        }
        let unnamed = BTreeSet::from_iter(seeds.iter().filter(|seed| seed.id.is_none()).map(|seed| &seed.address));
        details.extend(
            unnamed.into_iter().filter_map(|at| Some(facts.answers(role).get(at)?.as_ref().err()?.to_string())),
        );
    }
    let problem = Problem::new(Kind::BootstrapAddress, Health::Warning, "A bootstrap address does not answer.")
        .cause("The cluster knows no node at that address. It may be a stopped broker that has no replicas.")
        .next("Start that node, or leave its address out.", scene.commands.status(""));
    (!details.is_empty()).then(|| problem.details(details))
}
