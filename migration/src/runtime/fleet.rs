//! Gathers the state of the brokers and controllers every second, from their registrations in the metadata log and by
//! asking them.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{
    BrokerId, ErrorCode, Image,
    image::{BrokerRegistration, Endpoint, ZkMigrationState},
    undo,
};
use kedge_metadata_store::{PushProgress, RefusedRegistration, membership::is_log_authoritative};

use super::ports::{Described, Ports, Silence, voter_ids};
use crate::{
    decide::{BrokerKind, BrokerProcess, BrokerStatus, Fleet},
    files::FailedConnection,
    node_api::MetadataAuthority,
    readiness::{Findings, QuorumFindings},
};

/// `host:port` of a broker that is registered with the quorum.
pub(super) fn address(ports: &Ports, image: &Image, broker_id: BrokerId) -> Option<String> {
    let registered =
        Endpoint::for_nodes(&image.cluster.brokers.get(&broker_id)?.listeners, ports.fleet.listener_name())?;
    let announced = ports.fleet.announced_address(broker_id, &registered.listener_name);
    Some(announced.unwrap_or_else(|| registered.address()))
}

fn address_among(ports: &Ports, listeners: &[Endpoint]) -> Option<String> {
    Endpoint::for_nodes(listeners, ports.fleet.listener_name()).map(Endpoint::address)
}

/// Every broker that is registered with the quorum or in ZooKeeper.
pub(super) fn addresses(
    ports: &Ports,
    image: &Image,
    ephemerals: &BTreeMap<BrokerId, Vec<Endpoint>>,
) -> BTreeMap<BrokerId, String> {
    let in_tree = ephemerals.iter().filter_map(|(id, listeners)| Some((*id, address_among(ports, listeners)?)));
    let registered = image.cluster.brokers.keys().filter_map(|id| Some((*id, address(ports, image, *id)?)));
    in_tree.chain(registered).collect()
}

/// Every voter, and whether it registered as ready (KIP-919).
pub(super) fn controllers(ports: &Ports, image: &Image) -> BTreeMap<BrokerId, bool> {
    // After a finalization, the controllers no longer need the migration settings: an undo gives them the address of ZooKeeper.
    let needs_no_settings =
        undo::facts(image).is_some() || image.features.zk_migration_state == ZkMigrationState::PostMigration;
    let is_ready = |id: &BrokerId| {
        image.cluster.controllers.get(id).is_some_and(|known| known.zk_migration_ready || needs_no_settings)
    };
    voter_ids(&*ports.quorum).into_iter().map(|id| (id, is_ready(&id))).collect()
}

/// Voters that have not made themselves known yet; one does within a second or two of its start.
fn unregistered(ports: &Ports, image: &Image) -> BTreeSet<BrokerId> {
    voter_ids(&*ports.quorum).into_iter().filter(|id| !image.cluster.controllers.contains_key(id)).collect()
}

/// What the quorum says of itself, for the readiness check.
pub(super) fn quorum_findings(ports: &Ports, image: &Image, cluster_id: &str) -> QuorumFindings {
    QuorumFindings {
        has_leader: true,
        zk_migration_state: image.features.zk_migration_state,
        cluster_id: cluster_id.to_owned(),
        metadata_version: image.features.metadata_version.map(|level| level.feature_level()),
        controllers: controllers(ports, image),
        unregistered_controllers: unregistered(ports, image),
        is_on_brokers: ports.quorum.is_on_brokers(),
    }
}

/// The fleet as it is now. `ephemerals` is what was last seen under `/brokers/ids`; it stays so while ZooKeeper does
/// not answer, and after the finalization.
pub(super) async fn gather(ports: &Ports, image: &Image, ephemerals: &BTreeMap<BrokerId, Vec<Endpoint>>) -> Fleet {
    let described = ports.fleet.describe(addresses(ports, image, ephemerals)).await;
    let mut broker_ids: BTreeSet<BrokerId> = image.cluster.brokers.keys().chain(ephemerals.keys()).copied().collect();
    let is_copied = is_log_authoritative(image.features.zk_migration_state);
    if is_copied {
        broker_ids.extend(image.topics.assigned_brokers());
    }
    let refusals = ports.quorum.refused_registrations();
    let pushes = if is_copied { ports.pushes.progress() } else { BTreeMap::new() };
    let voters_on_brokers = if ports.quorum.is_on_brokers() { voter_ids(&*ports.quorum) } else { BTreeSet::new() };
    let status = |id: BrokerId| {
        let status = broker_status(Evidence {
            registration: image.cluster.brokers.get(&id).map(AsRef::as_ref),
            answer: described.get(&id),
            has_ephemeral: ephemerals.contains_key(&id),
            refusal: refusals.get(&id),
            pushes: pushes.get(&id),
        });
        let restart = next_restart(&status, described.get(&id), voters_on_brokers.contains(&id), is_copied);
        BrokerStatus { next_restart: restart.map(str::to_owned), ..status }
    };
    let brokers = broker_ids.into_iter().map(|broker_id| (broker_id, status(broker_id))).collect();
    Fleet {
        brokers,
        controllers: controllers(ports, image),
        unregistered_controllers: unregistered(ports, image),
        zookeeper_silence: None,
        zookeeper_controller: None,
        other_cluster_id: None,
    }
}

/// See [`BrokerStatus::next_restart`]. No mode of Apache Kafka helps a broker that is also a voter, or whose release is too old.
fn next_restart(
    status: &BrokerStatus,
    answer: Option<&Described>,
    is_voter: bool,
    is_copied: bool,
) -> Option<&'static str> {
    let apache = answer.and_then(|answer| answer.as_ref().err()?.apache);
    match apache.filter(|apache| apache.kind.is_apache_on_zookeeper()) {
        Some(_) if is_voter => Some("now, with Kedge, because it is a voter"),
        Some(apache) if !apache.can_migrate() => {
            Some("now, with Kedge, because its Apache Kafka is too old to migrate")
        }
        _ => status.needed_restart(is_copied),
    }
}

/// After a rollback, finds out which Apache Kafka brokers have accepted the ZooKeeper controller with this epoch. The question leaves
/// a warning in the broker's log, so a broker that had accepted it `before` is not asked again.
pub(super) async fn ask_for_controller_epoch(
    ports: &Ports,
    mut addresses: BTreeMap<BrokerId, String>,
    epoch: i32,
    before: &BTreeMap<BrokerId, BrokerStatus>,
    fleet: &mut Fleet,
) {
    let was_accepted = |id: &BrokerId| before.get(id).is_some_and(|broker| broker.zk_controller_epoch == Some(epoch));
    let can_be_asked =
        |broker: &BrokerStatus| broker.kind == BrokerKind::ApacheMigration && broker.unreachable.is_none();
    addresses.retain(|id, _| fleet.brokers.get(id).is_some_and(can_be_asked) && !was_accepted(id));
    let accepting = ports.fleet.accepting_controller(addresses, epoch).await;
    for (id, broker) in fleet.brokers.iter_mut().filter(|(_, broker)| can_be_asked(broker)) {
        broker.zk_controller_epoch = (was_accepted(id) || accepting.contains(id)).then_some(epoch);
    }
}

/// Apache Kafka cannot be asked to test its connection to the quorum, but its attempts to register have tested it. A broker that has
/// made none is left out.
pub(super) fn failed_connections_of_apache_brokers(
    ports: &Ports,
    image: &Image,
    findings: &Findings,
) -> BTreeMap<BrokerId, Vec<FailedConnection>> {
    let refusals = ports.quorum.refused_registrations();
    let migrating =
        findings.apache_brokers.iter().filter(|(_, found)| found.broker.kind == BrokerKind::ApacheMigration);
    let connections = migrating.filter_map(|(broker_id, _)| match refusals.get(broker_id) {
        Some(refusal) if refusal.error_code == ErrorCode::DUPLICATE_BROKER_REGISTRATION => {
            Some((*broker_id, Vec::new()))
        }
        Some(refusal) => {
            let is_denied = refusal.error_code == ErrorCode::CLUSTER_AUTHORIZATION_FAILED;
            let connection =
                FailedConnection { to: "the active controller".to_owned(), why: refusal.reason.clone(), is_denied };
            Some((*broker_id, vec![connection]))
        }
        None => image.cluster.is_active(*broker_id).then(|| (*broker_id, Vec::new())),
    });
    connections.collect()
}

/// Everything that the active controller knows about one broker.
#[derive(Clone, Copy, Default)]
struct Evidence<'a> {
    registration: Option<&'a BrokerRegistration>,
    answer: Option<&'a Described>,
    has_ephemeral: bool,
    refusal: Option<&'a RefusedRegistration>,
    pushes: Option<&'a PushProgress>,
}

fn broker_status(evidence: Evidence<'_>) -> BrokerStatus {
    let Evidence { registration, answer, has_ephemeral, refusal, pushes } = evidence;
    let description = answer.and_then(|answer| answer.as_ref().ok());
    let silence = answer.and_then(|answer| answer.as_ref().err());
    let apache = silence.and_then(|silence| silence.apache);
    let kind = broker_kind(evidence);
    let is_migrating = registration.is_some_and(|known| known.is_migrating_zk_broker);
    let says_log = description.is_some_and(|known| known.authority == Some(MetadataAuthority::KRaft));
    let is_alive = registration.is_some_and(|known| !known.fenced);
    let is_foreign = silence.is_some_and(|silence| silence.is_foreign);
    let has_stale_registration = registration.is_some_and(|known| broker_process(evidence, kind).supersedes(known));
    // Apache Kafka has no node API, but its registration says which mode it runs in.
    let is_apache_on_kraft = is_foreign && is_alive && !is_migrating && !has_stale_registration;
    // The quorum unfences a broker only when it has read its own registration.
    let has_read_log = match kind {
        BrokerKind::ApacheMigration => is_alive,
        _ => registration.zip(description).is_some_and(|(known, node)| node.metadata_offset >= known.broker_epoch),
    };
    let switch_problems = description.into_iter().flat_map(|known| &known.blocked);
    BrokerStatus {
        kind,
        apache_release: apache.map(|apache| apache.release_name()),
        next_restart: None,
        registration_refusal: refusal.map(|refusal| refusal.reason.clone()),
        follows_pushes: pushes.is_some_and(|pushes| pushes.has_caught_up) && !has_stale_registration,
        push_failure: pushes.and_then(|pushes| pushes.failure.clone()),
        is_registered: registration.is_some(),
        has_stale_registration,
        is_armed: is_migrating
            || kind == BrokerKind::ApacheMigration
            || description.is_some_and(|known| known.is_armed),
        is_alive,
        has_read_log,
        has_ephemeral,
        lacks_zookeeper_registration: description.is_some_and(|known| known.lacks_zookeeper_registration),
        follows_log: is_apache_on_kraft || (registration.is_some() && !is_migrating && says_log),
        zk_controller_epoch: description.and_then(|known| known.zk_controller_epoch),
        unreachable: silence.filter(|_| apache.is_none()).map(|silence| silence.why.clone()),
        is_foreign,
        is_kraft_only: is_apache_on_kraft
            || kind == BrokerKind::ApacheKRaft
            || description.is_some_and(|known| known.is_kraft_only),
        switch_problems: switch_problems.map(|problem| (problem.code.clone(), problem.title.clone())).collect(),
    }
}

/// By the answer of the running process, or else by the registration of the last one.
fn broker_kind(evidence: Evidence<'_>) -> BrokerKind {
    match evidence.answer {
        Some(Ok(_)) => BrokerKind::Kedge,
        Some(Err(Silence { apache: Some(apache), .. })) => apache.kind,
        _ if evidence.registration.is_some_and(|it| it.is_apache_in_migration_mode()) => BrokerKind::ApacheMigration,
        _ => BrokerKind::Unknown,
    }
}

fn broker_process(evidence: Evidence<'_>, kind: BrokerKind) -> BrokerProcess {
    let Some(Ok(node)) = evidence.answer else {
        let is_duplicate = evidence.refusal.is_some_and(|it| it.error_code == ErrorCode::DUPLICATE_BROKER_REGISTRATION);
        return BrokerProcess::Apache { kind, is_duplicate };
    };
    match node.incarnation_id.as_ref().and_then(|id| id.parse().ok()) {
        Some(incarnation_id) => {
            BrokerProcess::Kedge { incarnation_id, lacks_zookeeper_registration: node.lacks_zookeeper_registration }
        }
        None => BrokerProcess::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{Uuid, metadata_version::METADATA_VERSION_FEATURE, oldest_peer_version::Release};

    use super::*;
    use crate::{
        apache_brokers::ApacheBroker,
        codes,
        node_api::{NodeDescription, ProblemView},
    };

    fn registration() -> BrokerRegistration {
        BrokerRegistration {
            broker_id: 1,
            broker_epoch: 9,
            incarnation_id: Uuid::ONE,
            listeners: Vec::new(),
            features: BTreeMap::new(),
            rack: None,
            fenced: false,
            in_controlled_shutdown: false,
            is_migrating_zk_broker: true,
            cordoned_directories: None,
            directories: Vec::new(),
        }
    }

    #[test]
    fn the_registration_of_an_earlier_process_does_not_make_a_broker_ready() {
        let lacks = |incarnation_id: Uuid| {
            let incarnation_id = Some(incarnation_id.to_string());
            let running = NodeDescription { incarnation_id, metadata_offset: 9, ..NodeDescription::default() };
            let (registration, answer) = (Some(&registration()), Some(&Ok(running)));
            broker_status(Evidence { registration, answer, has_ephemeral: true, ..Evidence::default() }).lacks()
        };
        assert_eq!(lacks(Uuid::ONE), None);
        assert_eq!(
            lacks(Uuid::from_bytes([7; 16])).unwrap(),
            "has restarted and is not registered with the quorum yet"
        );
    }

    #[test]
    fn an_apache_broker_follows_the_log_if_it_is_alive_in_kraft_mode() {
        let apache = Err(Silence { why: "not Kedge".to_owned(), is_foreign: true, apache: None });
        for (is_migrating_zk_broker, fenced, expected) in
            [(false, false, true), (true, false, false), (false, true, false)]
        {
            let registration = BrokerRegistration { fenced, is_migrating_zk_broker, ..registration() };
            let status = broker_status(Evidence {
                registration: Some(&registration),
                answer: Some(&apache),
                ..Evidence::default()
            });
            assert_eq!((status.follows_log, status.is_kraft_only), (expected, expected));
        }
    }

    fn apache(kind: BrokerKind) -> Described {
        let apache = Some(ApacheBroker { kind, release: Release(3, 9) });
        Err(Silence { why: "not Kedge".to_owned(), is_foreign: true, apache })
    }

    #[test]
    fn a_voter_or_an_old_release_is_told_to_run_kedge() {
        let advice = |release, is_voter| {
            let apache = Some(ApacheBroker { kind: BrokerKind::ApacheZooKeeper, release });
            let answer = Err(Silence { why: "not Kedge".to_owned(), is_foreign: true, apache });
            let status = broker_status(Evidence { answer: Some(&answer), ..Evidence::default() });
            next_restart(&status, Some(&answer), is_voter, true).unwrap()
        };
        assert_eq!(advice(Release(3, 9), false), "now, in migration mode or KRaft mode");
        assert!(advice(Release(3, 9), true).starts_with("now, with Kedge"));
        assert!(advice(Release(2, 8), false).starts_with("now, with Kedge"));
    }

    fn apache_registration(is_migrating_zk_broker: bool) -> BrokerRegistration {
        let levels = if is_migrating_zk_broker { (21, 21) } else { (1, 21) };
        let features = [(METADATA_VERSION_FEATURE.to_owned(), levels)].into();
        BrokerRegistration { features, is_migrating_zk_broker, ..registration() }
    }

    #[test]
    fn every_wait_for_an_apache_broker_names_its_reason() {
        let refused = |error_code, reason: &str| RefusedRegistration { error_code, reason: reason.to_owned() };
        let (migrating, plain) = (apache(BrokerKind::ApacheMigration), apache(BrokerKind::ApacheZooKeeper));
        let alive = apache_registration(true);
        let fenced = BrokerRegistration { fenced: true, ..alive.clone() };
        let ready = Evidence {
            registration: Some(&alive),
            answer: Some(&migrating),
            has_ephemeral: true,
            ..Evidence::default()
        };
        let duplicate = refused(ErrorCode::DUPLICATE_BROKER_REGISTRATION, "another process");
        let invalid = refused(ErrorCode::INVALID_REGISTRATION, "no listener");
        let cases = [
            ready,
            Evidence { answer: Some(&plain), ..ready },
            Evidence { registration: None, ..ready },
            Evidence { registration: None, refusal: Some(&invalid), ..ready },
            Evidence { refusal: Some(&duplicate), ..ready },
            Evidence { registration: Some(&fenced), ..ready },
            Evidence { has_ephemeral: false, ..ready },
        ];
        let reasons = cases.map(|evidence| broker_status(evidence).lacks().unwrap_or_else(|| "is ready".to_owned()));
        insta::assert_snapshot!(reasons.join("\n"), @"
        is ready
        runs Apache Kafka without zookeeper.metadata.migration.enable=true
        has not reached the quorum (check its controller.quorum.voters and controller.listener.names)
        cannot register with the quorum (no listener)
        has restarted and is not registered with the quorum yet
        is fenced (it is starting, or cannot reach the active controller)
        is not registered in ZooKeeper
        ");
    }

    /// Otherwise, the migration could be finalized, or rolled back, in the seconds after a broker has changed its mode.
    #[test]
    fn the_mode_of_the_running_process_counts_and_not_that_of_its_predecessor() {
        let status = |kind, was_migrating| {
            let (registration, answer) = (Some(&apache_registration(was_migrating)), Some(&apache(kind)));
            broker_status(Evidence { registration, answer, ..Evidence::default() })
        };
        for kind in [BrokerKind::ApacheMigration, BrokerKind::ApacheZooKeeper] {
            assert!(!status(kind, false).follows_log && status(kind, false).has_stale_registration);
        }
        assert!(status(BrokerKind::ApacheKRaft, true).is_kraft_only);
        assert!(status(BrokerKind::ApacheKRaft, false).follows_log);
    }

    #[test]
    fn the_status_has_a_brokers_reason_for_not_switching() {
        let blocked = vec![ProblemView::new(codes::SWITCH_REPLICA, ["orders-0".to_owned()])];
        let answer = Ok(NodeDescription { blocked: blocked.clone(), ..NodeDescription::default() });
        let status = broker_status(Evidence { answer: Some(&answer), ..Evidence::default() });
        assert_eq!(status.switch_problems["KM504"], blocked[0].title);
    }
}
