//! Running brokers as the voters: what `kedge migrate prepare` and `kedge migrate dismiss` ask of them, and the checks. Pure.
//!
//! `docs/decisions/controllers-on-brokers.md` explains the rules.

use std::collections::BTreeMap;

use kedge_metadata_state::{BrokerId, Image, hosts, sidecar::MigrationPhase};
use serde::{Deserialize, Serialize};

use crate::{
    codes,
    node_api::{NoAnswer, NodeDescription},
    readiness::Problem,
};

/// `host:port` by node ID.
pub type Addresses = BTreeMap<BrokerId, String>;

/// A request to a ZooKeeper-mode broker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoleCommand {
    /// The cluster meant. A command for another one is refused.
    pub cluster_id: String,
    /// Without it, the broker only checks.
    pub execute: bool,
    /// What to do.
    pub change: RoleChange,
}

/// See [`RoleCommand`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RoleChange {
    /// Become one of these voters.
    Add {
        /// All voters.
        voters: Addresses,
        /// See [`may_form_quorum`].
        may_form_quorum: bool,
    },
    /// Stop being a voter, delete the metadata log, and forget the quorum.
    Remove {
        /// See [`has_lost_its_majority`].
        has_lost_majority: bool,
    },
}

/// What a broker says when it accepts a [`RoleCommand`]. It describes the broker before the change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoleFacts {
    /// It is a voter.
    pub is_voter: bool,
    /// Its metadata log has committed records.
    pub has_metadata: bool,
    /// It has something that [`RoleChange::Remove`] removes: the role, its files, or the list of voters.
    pub knows_quorum: bool,
    /// Where the metadata log is, or would be.
    pub directory: String,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// The security protocol of the controller listener. Only in the answer to [`RoleChange::Add`].
    pub security_protocol: Option<String>,
}

/// The addresses of the voters, given the port of each and what the registered brokers say about themselves.
///
/// # Errors
/// Every reason why these brokers cannot be the voters.
pub fn voters(
    ports: &BTreeMap<BrokerId, u16>,
    brokers: &BTreeMap<BrokerId, Result<NodeDescription, NoAnswer>>,
) -> Result<Addresses, Problem> {
    let mut voters = Addresses::new();
    let mut places = Vec::new();
    for (id, port) in ports {
        let host = match brokers.get(id) {
            None => Err("it is not registered in ZooKeeper"),
            Some(Err(why)) => Err(why.0.as_str()),
            Some(Ok(node)) => node.inter_broker_host.clone().ok_or("it has process.roles set"),
        };
        match host.map(|host| hosts::address(&host, port)) {
            Err(why) => places.push(format!("broker {id} ({why})")),
            Ok(address) => {
                if let Some((other, _)) = voters.iter().find(|(_, taken)| **taken == address) {
                    places.push(format!("broker {id} (broker {other} would use {address} too; pass ID:PORT)"));
                }
                voters.insert(*id, address);
            }
        }
    }
    if places.is_empty() {
        let nodes = brokers.values().flatten();
        let others = nodes.filter(|node| node.is_controller && node.voters_on_brokers != voters);
        places.extend(others.map(|node| format!("broker {} ({OTHER_QUORUM})", node.node_id)));
    }
    if places.is_empty() { Ok(voters) } else { Err(Problem::new(codes::ROLE_NOT_ADDED, places)) }
}

/// Why a voter cannot join another quorum.
pub const OTHER_QUORUM: &str = "it is a voter of another quorum; run kedge migrate dismiss first";

/// Whether the voters that get the role now may form a new quorum. If one has a log, two empty ones could outvote and overwrite it.
pub fn may_form_quorum<'a>(voters: impl IntoIterator<Item = &'a RoleFacts>) -> bool {
    !voters.into_iter().any(|voter| voter.has_metadata)
}

/// Whether so many of these voters say that they are no longer voters that the others cannot elect a leader.
///
/// A voter that missed a rollback may then still have the start of that migration in its log, and will never learn of its end.
pub fn has_lost_its_majority<'a>(voters: &Addresses, brokers: impl IntoIterator<Item = &'a NodeDescription>) -> bool {
    let has_left = |node: &&NodeDescription| {
        // A broker with `process.roles` reports no host, and may still be a voter.
        voters.contains_key(&node.node_id) && node.inter_broker_host.is_some() && !node.is_controller
    };
    let remaining = voters.len() - brokers.into_iter().filter(has_left).count();
    remaining <= voters.len() / 2
}

/// Those of the voters whose host is that of the broker with the same ID, on the listener of this name.
///
/// A broker sends its inter-broker credentials to no other voters.
pub fn voters_on_brokers(image: &Image, listener_name: &str, voters: &Addresses) -> Addresses {
    let is_on_broker = |(id, address): &(&BrokerId, &String)| {
        let endpoint = image.cluster.brokers.get(*id).and_then(|broker| broker.listener(listener_name));
        let host_of = |address: &str| address.rsplit_once(':').map(|(host, _)| host.to_ascii_lowercase());
        endpoint.is_some_and(|endpoint| host_of(&endpoint.address()) == host_of(address))
    };
    voters.iter().filter(is_on_broker).map(|(id, address)| (*id, address.clone())).collect()
}

/// Whether the quorum with this metadata may claim the controller role in ZooKeeper without a further command.
pub fn may_claim_controller_role(image: &Image) -> bool {
    let phase = image.sidecar.migration.as_ref().map(|facts| facts.phase);
    matches!(phase, Some(MigrationPhase::Joining | MigrationPhase::Copying))
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{Dialect, image::BrokerRegistration, records::RegisterBrokerRecord};

    use super::*;

    fn broker(node_id: BrokerId, host: &str) -> (BrokerId, Result<NodeDescription, NoAnswer>) {
        (node_id, Ok(NodeDescription { node_id, inter_broker_host: Some(host.to_owned()), ..Default::default() }))
    }

    #[test]
    fn a_voter_listens_on_the_host_of_its_inter_broker_listener() {
        let brokers = [broker(1, "kafka1"), broker(2, "::1"), (3, Err(NoAnswer::new("down")))].into();
        let voters = voters(&[(1, 9093), (2, 19093)].into(), &brokers).unwrap();
        assert_eq!(voters, [(1, "kafka1:9093".to_owned()), (2, "[::1]:19093".to_owned())].into());
    }

    #[test]
    fn every_broker_that_cannot_be_a_voter_is_named() {
        let brokers =
            [broker(1, "a"), broker(2, "a"), (3, Err(NoAnswer::new("timeout"))), (4, Ok(NodeDescription::default()))];
        let problem = voters(&(1..=5).map(|id| (id, 9093)).collect(), &brokers.into()).unwrap_err();
        let expected = [
            "broker 2 (broker 1 would use a:9093 too; pass ID:PORT)",
            "broker 3 (timeout)",
            "broker 4 (it has process.roles set)",
            "broker 5 (it is not registered in ZooKeeper)",
        ];
        assert_eq!(problem.places, expected);
    }

    #[test]
    fn a_second_quorum_is_refused_even_on_other_brokers() {
        let mut brokers = BTreeMap::from([broker(1, "a"), broker(2, "b")]);
        let first = brokers.get_mut(&1).unwrap().as_mut().unwrap();
        first.is_controller = true;
        first.voters_on_brokers = [(1, "a:9093".to_owned())].into();
        assert!(voters(&[(1, 9093)].into(), &brokers).is_ok());
        assert_eq!(voters(&[(2, 9093)].into(), &brokers).unwrap_err().places, [format!("broker 1 ({OTHER_QUORUM})")]);
    }

    #[test]
    fn only_brokers_that_answer_count_as_having_left() {
        let voters: Addresses = (1..=3).map(|id| (id, String::new())).collect();
        let [first, second, other] = [1, 2, 4].map(|id| broker(id, "a").1.unwrap());
        assert!(has_lost_its_majority(&voters, [&first, &second]));
        assert!(!has_lost_its_majority(&voters, [&first, &other]));
        assert!(!has_lost_its_majority(&voters, [&first, &NodeDescription { is_controller: true, ..second }]));
    }

    #[test]
    fn a_voter_is_on_a_broker_only_at_that_brokers_host() {
        let mut image = Image::empty(Dialect::ZOOKEEPER);
        for broker_id in [1, 2] {
            let mut broker = BrokerRegistration::from_record(&RegisterBrokerRecord { broker_id, ..Default::default() });
            let host = format!("Kafka{broker_id}");
            broker.listeners = vec![kedge_metadata_state::image::Endpoint {
                listener_name: "NODES".to_owned(),
                host,
                port: 1,
                security_protocol: 0,
            }];
            image.cluster.brokers.insert(broker_id, broker.into());
        }
        let voters = [(1, "kafka1:9093"), (2, "elsewhere:9093"), (3, "kafka1:9094")];
        let voters = voters.map(|(id, address)| (id, address.to_owned())).into();
        assert!(voters_on_brokers(&image, "NODES", &voters).into_keys().eq([1]));
    }
}
