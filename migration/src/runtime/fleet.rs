//! Who takes part, gathered anew every second: registrations from the log, the rest by asking.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{
    BrokerId, Image,
    image::{BrokerRegistration, Endpoint},
};
use kedge_metadata_store::membership::is_log_authoritative;

use super::ports::{Described, Ports, voter_ids};
use crate::{
    decide::{BrokerStatus, Fleet},
    node_api::MetadataAuthority,
    readiness::QuorumFindings,
    reconcile::assigned_brokers,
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

/// Every broker that is registered with the quorum or in the tree.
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
    let is_ready = |id: &BrokerId| image.cluster.controllers.get(id).is_some_and(|known| known.zk_migration_ready);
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
    }
}

/// The fleet as it is now. `ephemerals` is what was last seen under `/brokers/ids`; it stays so while ZooKeeper does not
/// answer, or is done with.
pub(super) async fn gather(ports: &Ports, image: &Image, ephemerals: &BTreeMap<BrokerId, Vec<Endpoint>>) -> Fleet {
    let described = ports.fleet.describe(addresses(ports, image, ephemerals)).await;
    let mut broker_ids: BTreeSet<BrokerId> = image.cluster.brokers.keys().chain(ephemerals.keys()).copied().collect();
    if is_log_authoritative(image.features.zk_migration_state) {
        broker_ids.extend(assigned_brokers(image));
    }
    let status = |id: BrokerId| {
        broker_status(
            image.cluster.brokers.get(&id).map(AsRef::as_ref),
            described.get(&id),
            ephemerals.contains_key(&id),
        )
    };
    let brokers = broker_ids.into_iter().map(|broker_id| (broker_id, status(broker_id))).collect();
    Fleet {
        brokers,
        controllers: controllers(ports, image),
        unregistered_controllers: unregistered(ports, image),
        zookeeper_silence: None,
        zookeeper_controller: None,
    }
}

fn broker_status(
    registration: Option<&BrokerRegistration>,
    answer: Option<&Described>,
    has_ephemeral: bool,
) -> BrokerStatus {
    let description = answer.and_then(|answer| answer.as_ref().ok());
    let silence = answer.and_then(|answer| answer.as_ref().err());
    let is_migrating = registration.is_some_and(|known| known.is_migrating_zk_broker);
    let says_log = description.is_some_and(|known| known.authority == Some(MetadataAuthority::KRaft));
    let is_alive = registration.is_some_and(|known| !known.fenced);
    let is_foreign = silence.is_some_and(|silence| silence.is_foreign);
    // Apache Kafka has no node API, but its registration says which mode it runs in.
    let is_apache_on_kraft = is_foreign && is_alive && !is_migrating;
    // A process that is not registered in ZooKeeper has no role yet, so fencing its predecessor takes nothing from it.
    let serving = description.filter(|node| !node.lacks_zookeeper_registration);
    let incarnations = registration.zip(serving.and_then(|node| node.incarnation_id.as_ref()));
    BrokerStatus {
        is_registered: registration.is_some(),
        has_stale_registration: incarnations
            .is_some_and(|(known, running)| known.incarnation_id.to_string() != *running),
        is_armed: is_migrating || description.is_some_and(|known| known.is_armed),
        is_alive,
        has_read_log: registration
            .zip(description)
            .is_some_and(|(known, node)| node.metadata_offset >= known.broker_epoch),
        has_ephemeral,
        lacks_zookeeper_registration: description.is_some_and(|known| known.lacks_zookeeper_registration),
        follows_log: is_apache_on_kraft || (registration.is_some() && !is_migrating && says_log),
        zk_controller_epoch: description.and_then(|known| known.zk_controller_epoch),
        unreachable: silence.map(|silence| silence.why.clone()),
        is_foreign,
        is_kraft_only: is_apache_on_kraft || description.is_some_and(|known| known.is_kraft_only),
    }
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::Uuid;

    use super::*;
    use crate::{node_api::NodeDescription, runtime::ports::Silence};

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
            directories: Vec::new(),
        }
    }

    #[test]
    fn the_registration_of_an_earlier_process_does_not_make_a_broker_ready() {
        let lacks = |incarnation_id: Uuid| {
            let incarnation_id = Some(incarnation_id.to_string());
            let running = NodeDescription { incarnation_id, metadata_offset: 9, ..NodeDescription::default() };
            broker_status(Some(&registration()), Some(&Ok(running)), true).lacks()
        };
        assert_eq!(lacks(Uuid::ONE), None);
        assert_eq!(
            lacks(Uuid::from_bytes([7; 16])).unwrap(),
            "has restarted and is not registered with the quorum yet"
        );
    }

    #[test]
    fn an_apache_broker_follows_the_log_if_it_is_alive_in_kraft_mode() {
        let apache = Err(Silence { why: "not Kedge".to_owned(), is_foreign: true });
        for (is_migrating_zk_broker, fenced, expected) in
            [(false, false, true), (true, false, false), (false, true, false)]
        {
            let registration = BrokerRegistration { fenced, is_migrating_zk_broker, ..registration() };
            let status = broker_status(Some(&registration), Some(&apache), false);
            assert_eq!((status.follows_log, status.is_kraft_only), (expected, expected));
        }
    }
}
