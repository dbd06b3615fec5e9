//! The voters of a dynamic quorum (KIP-853), and their form in a VotersRecord.

use std::collections::BTreeMap;

use kedge_protocol::control_records::{VotersRecord, voters_record};
use serde::{Deserialize, Serialize};

use crate::{BrokerId, Uuid, metadata_version::DYNAMIC_KRAFT_VERSION, sidecar::uuid_text};

/// The address of a controller listener.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoterEndpoint {
    /// The listener's name.
    pub listener_name: String,
    /// A host name, or an address without brackets.
    pub host: String,
    /// The port.
    pub port: u16,
}

impl VoterEndpoint {
    /// Whether the host stands for every interface, so that no other node can connect to it.
    pub fn is_wildcard(&self) -> bool {
        ["", "0.0.0.0", "::"].contains(&self.host.as_str())
    }

    /// `host:port`, with an IPv6 address in brackets.
    pub fn address(&self) -> String {
        crate::hosts::address(&self.host, self.port)
    }
}

/// A controller that is a voter, or may become one. The same node ID with another directory ID is another controller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Voter {
    /// Its `node.id`.
    pub id: BrokerId,
    /// The `directory.id` of its metadata log directory.
    #[serde(with = "uuid_text")]
    pub directory_id: Uuid,
    /// A Kedge controller has one listener.
    pub endpoint: VoterEndpoint,
}

/// The voters at one offset of the metadata log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoterSet(BTreeMap<BrokerId, Voter>);

impl FromIterator<Voter> for VoterSet {
    fn from_iter<I: IntoIterator<Item = Voter>>(voters: I) -> VoterSet {
        VoterSet(voters.into_iter().map(|voter| (voter.id, voter)).collect())
    }
}

impl VoterSet {
    /// The voter with this node ID.
    pub fn get(&self, id: BrokerId) -> Option<&Voter> {
        self.0.get(&id)
    }

    /// Whether this directory of this node is a voter.
    pub fn contains(&self, id: BrokerId, directory_id: Uuid) -> bool {
        self.get(id).is_some_and(|voter| voter.directory_id == directory_id)
    }

    /// The voters, ordered by node ID.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Voter> {
        self.0.values()
    }

    /// `host:port` by node ID.
    pub fn addresses(&self) -> BTreeMap<BrokerId, String> {
        self.iter().map(|voter| (voter.id, voter.endpoint.address())).collect()
    }

    /// Reads a record. Of a voter's endpoints, it keeps the one with this listener name, or else the first. None if a voter has no
    /// endpoint.
    pub fn from_record(record: &VotersRecord, listener_name: Option<&str>) -> Option<VoterSet> {
        let read = |voter: &voters_record::Voter| {
            let named = voter.endpoints.iter().find(|endpoint| Some(endpoint.name.as_str()) == listener_name);
            let voters_record::Endpoint { name, host, port } = named.or(voter.endpoints.first())?.clone();
            let endpoint = VoterEndpoint { listener_name: name, host, port };
            Some(Voter { id: voter.voter_id, directory_id: voter.voter_directory_id, endpoint })
        };
        record.voters.iter().map(read).collect()
    }

    /// The record that lists these voters.
    pub fn to_record(&self) -> VotersRecord {
        let write = |voter: &Voter| {
            let VoterEndpoint { listener_name, host, port } = voter.endpoint.clone();
            voters_record::Voter {
                voter_id: voter.id,
                voter_directory_id: voter.directory_id,
                endpoints: vec![voters_record::Endpoint { name: listener_name, host, port }],
                kraft_version_feature: voters_record::KRaftVersionFeature {
                    min_supported_version: 0,
                    max_supported_version: DYNAMIC_KRAFT_VERSION,
                },
            }
        };
        VotersRecord { version: 0, voters: self.iter().map(write).collect() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_takes_the_endpoint_of_its_own_listener() {
        let endpoint = VoterEndpoint { listener_name: "FIRST".to_owned(), host: "::1".to_owned(), port: 9093 };
        let voters = VoterSet::from_iter([Voter { id: 1, directory_id: Uuid::from_u128(500), endpoint }]);
        let mut record = voters.to_record();
        let second = voters_record::Endpoint { name: "SECOND".to_owned(), host: "b".to_owned(), port: 9094 };
        record.voters[0].endpoints.push(second);
        assert_eq!(VoterSet::from_record(&record, None), Some(voters));
        let address = |name| VoterSet::from_record(&record, Some(name)).unwrap().addresses().remove(&1).unwrap();
        assert_eq!([address("FIRST"), address("SECOND")], ["[::1]:9093", "b:9094"]);
        record.voters[0].endpoints.clear();
        assert_eq!(VoterSet::from_record(&record, None), None);
    }
}
