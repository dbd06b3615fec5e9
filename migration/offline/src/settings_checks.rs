//! The checks of the quorum that the operator has chosen, and of a node's new properties file. Pure.

use kedge_config::{host_and_port, kraft::ZooKeeperBroker};
use kedge_metadata_state::BrokerId;
use kedge_migration::{codes, readiness::Problem};

use crate::{bundle::Manifest, options::Target};

pub(crate) const ANONYMOUS: &str = "User:ANONYMOUS";
pub(crate) const WHY_SUPER_USERS: &str = "only super users can connect to a voter until the quorum has a leader";

pub(crate) fn unusable(reason: impl ToString) -> Problem {
    Problem::new(codes::OFFLINE_SETTINGS, [reason.to_string()])
}

pub(crate) fn unchecked(reason: String) -> Problem {
    Problem::new(codes::OFFLINE_UNCHECKED_SETTINGS, [reason])
}

/// Whether the voters can form a quorum with the security settings of this broker.
pub(crate) fn quorum(broker: &ZooKeeperBroker, manifest: &Manifest) -> Vec<Problem> {
    let voters = &manifest.options.voters;
    let excluded = voters.keys().filter(|id| manifest.options.without_brokers.contains(id));
    let mut problems: Vec<Problem> =
        excluded.map(|id| unusable(format!("node {id} is a voter, but --without-broker excludes it"))).collect();
    // Credentials and ACLs are in the metadata log, which a voter does not apply until the quorum has a leader.
    if voters.len() > 1 {
        problems.extend(scram_between_voters(broker));
        problems.extend(super_users(broker));
    }
    problems
}

fn scram_between_voters(broker: &ZooKeeperBroker) -> Option<Problem> {
    let listener = &broker.controller_listener;
    let mechanism = listener.mechanism.as_ref().filter(|_| listener.uses_scram())?;
    Some(unusable(format!(
        "the voters cannot authenticate to each other with {mechanism}; set controller.listener.names, and give that \
         listener TLS or another SASL mechanism"
    )))
}

fn super_users(broker: &ZooKeeperBroker) -> Option<Problem> {
    broker.get("authorizer.class.name")?;
    let Some(super_users) = broker.get("super.users") else {
        return Some(unusable(format!(
            "super.users must contain the principal of every node, because {WHY_SUPER_USERS}"
        )));
    };
    if broker.controller_listener.is_secured() {
        // Each node compares its own principal, when it checks its controller listener.
        return None;
    }
    let has_anonymous = super_users.split(';').any(|user| user.trim() == ANONYMOUS);
    (!has_anonymous)
        .then(|| unusable(format!("the nodes are {ANONYMOUS}, which is not in super.users, and {WHY_SUPER_USERS}")))
}

/// A single broker's voter is at `localhost` by default, which is not the name in its certificate or its Kerberos principal.
pub(crate) fn default_voter(broker: &ZooKeeperBroker) -> Option<Problem> {
    let listener = &broker.controller_listener;
    (listener.protocol.has_tls() || listener.mechanism.as_deref() == Some("GSSAPI"))
        .then(|| unusable("the controller listener uses TLS or Kerberos; pass --voters with the broker's host name"))
}

/// Whether a broker can also listen as the voter that it is to be.
pub(crate) fn combined_node(broker: &ZooKeeperBroker, node_id: BrokerId, manifest: &Manifest) -> Option<Problem> {
    let (_, port) = host_and_port(manifest.options.voters.get(&node_id)?)?;
    let taken = broker.listeners.iter().find(|listener| listener.port == port)?;
    Some(unusable(format!("listener {} already uses port {port}; choose another one with --voters", taken.name)))
}

/// A controller must not take the ID of a broker.
pub(crate) fn dedicated_controller(node_id: BrokerId, manifest: &Manifest) -> Option<Problem> {
    let is_broker = manifest.brokers.contains(&node_id);
    is_broker.then(|| unusable(format!("node {node_id} is a broker; adopt it without --controller")))
}

/// Judges Kedge's reason for refusing the new file. Apache Kafka accepts more, such as plug-in classes.
pub(crate) fn refused_by_kedge(reason: &impl std::fmt::Display, target: Target) -> Problem {
    match target {
        Target::Kedge => unusable(reason),
        Target::ApacheKafka => unchecked(format!("Kedge would not start with the new file ({reason})")),
    }
}
