//! The types with which openraft is instantiated, and the conversions between its numbers and Kafka's.

use std::{collections::BTreeMap, io::Cursor};

use kedge_metadata_state::voters::{Voter, VoterSet};
use openraft::{CommittedLeaderId, Membership};
use serde::{Deserialize, Serialize};

use crate::entry::{Applied, MetadataEntry};

/// What openraft's membership says about a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// None in a static quorum, whose addresses are in `controller.quorum.voters`. Such a member is stored as `{}`, as in all versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<Voter>,
}

impl From<Voter> for Member {
    fn from(voter: Voter) -> Member {
        Member { identity: Some(voter) }
    }
}

/// The membership of a dynamic quorum with these voters, and without observers.
pub(crate) fn membership_of(voters: &VoterSet) -> Membership<u64, Member> {
    let members: BTreeMap<_, _> = voters.iter().map(|it| (raft_node_id(it.id), Member::from(it.clone()))).collect();
    Membership::new(vec![members.keys().copied().collect()], members)
}

/// The membership of a static quorum with these node IDs.
pub(crate) fn static_membership(ids: impl IntoIterator<Item = i32>) -> Membership<u64, Member> {
    let members: BTreeMap<_, _> = ids.into_iter().map(|id| (raft_node_id(id), Member::default())).collect();
    Membership::new(vec![members.keys().copied().collect()], members)
}

openraft::declare_raft_types!(
    /// Our choice of openraft's types. Node ids are Kafka's `node.id`.
    pub TypeConfig:
        D = MetadataEntry,
        R = Applied,
        NodeId = u64,
        Node = Member,
        Entry = openraft::Entry<TypeConfig>,
        SnapshotData = Cursor<Vec<u8>>,
        AsyncRuntime = openraft::TokioRuntime,
);

/// The running consensus of this node.
pub type Raft = openraft::Raft<TypeConfig>;
/// Term and index of a Raft log entry.
pub type LogId = openraft::LogId<u64>;
/// A vote, committed once a quorum granted it.
pub type Vote = openraft::Vote<u64>;
/// A Raft log entry.
pub type Entry = openraft::Entry<TypeConfig>;
/// A membership and the log id that set it.
pub type StoredMembership = openraft::StoredMembership<u64, Member>;
/// What identifies a snapshot to openraft.
pub type SnapshotMeta = openraft::SnapshotMeta<u64, Member>;
/// A failure of the log store or the state machine. It stops the node.
pub type StorageError = openraft::StorageError<u64>;
/// The same, before it is wrapped.
pub type StorageIoError = openraft::StorageIOError<u64>;

/// The log id at a term and an index. With one leader per term the term alone names the leader.
pub fn log_id(term: u64, index: u64) -> LogId {
    LogId::new(CommittedLeaderId::new(term, 0), index)
}

/// openraft's node id of a Kafka node id.
///
/// # Panics
/// On a negative node id. The configuration refuses those, and so does whatever reads one from a disk or from another voter.
pub fn raft_node_id(node_id: i32) -> u64 {
    u64::try_from(node_id).expect("node ids are not negative")
}

/// The Kafka node id of one of our voters.
///
/// # Panics
/// If it does not fit. Votes and memberships from a disk or from another voter are checked for that.
pub fn kafka_node_id(raft_node_id: u64) -> i32 {
    i32::try_from(raft_node_id).expect("every voter's id came from an i32")
}

/// A term as Kafka's leader epoch; none above 2³¹−1, where a quorum must stop (observers store an int32).
pub fn leader_epoch_of(term: u64) -> Option<i32> {
    i32::try_from(term).ok().filter(|leader_epoch| *leader_epoch < i32::MAX)
}

/// The leader epoch of a term that is in the Raft log, which stores no larger ones.
pub(crate) fn epoch_of(term: u64) -> i32 {
    leader_epoch_of(term).unwrap_or(i32::MAX)
}

/// The Raft term of a leader epoch.
pub(crate) fn term_of(leader_epoch: i32) -> u64 {
    leader_epoch.max(0).unsigned_abs().into()
}
