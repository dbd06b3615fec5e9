//! What other nodes have said in Kafka's Raft protocol about where the leader is, and about their own directories.
//!
//! The log of a dynamic quorum cannot tell either. A voter may lack the record that has added its leader, a leader that removes itself is
//! in no record any more, and a node with a new disk has the ID of a voter.

use std::collections::BTreeMap;

use kedge_metadata_state::{
    BrokerId, Uuid,
    voters::{Voter, VoterEndpoint},
};
use parking_lot::Mutex;

use crate::limits::OBSERVERS_MAX;

/// See the module. Nothing here is stored, because each message says it again.
#[derive(Debug, Default)]
pub struct Introductions {
    leader: Mutex<Option<Voter>>,
    directories: Mutex<BTreeMap<BrokerId, Uuid>>,
}

impl Introductions {
    /// Takes in the leader that a request or a response names.
    pub fn note_leader(&self, id: BrokerId, endpoint: VoterEndpoint) {
        *self.leader.lock() = Some(Voter { id, directory_id: Uuid::ZERO, endpoint });
    }

    /// The leader that was named last, if it has this ID. Its directory is not known.
    pub fn leader(&self, id: BrokerId) -> Option<Voter> {
        self.leader.lock().clone().filter(|leader| leader.id == id)
    }

    /// Takes in the directory ID of a fetch.
    pub fn note_directory(&self, id: BrokerId, directory_id: Uuid) {
        let mut directories = self.directories.lock();
        // Every node that still fetches enters its own again.
        if directories.len() > OBSERVERS_MAX {
            directories.clear();
        }
        directories.insert(id, directory_id);
    }

    /// The directory ID in a node's last fetch, or zero.
    pub fn directory(&self, id: BrokerId) -> Uuid {
        self.directories.lock().get(&id).copied().unwrap_or(Uuid::ZERO)
    }

    /// Whether the node with this voter's ID fetches from another directory, and so is no voter.
    pub(crate) fn has_other_directory(&self, voter: &Voter) -> bool {
        ![Uuid::ZERO, voter.directory_id].contains(&self.directory(voter.id))
    }
}
