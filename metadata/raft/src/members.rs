//! Who belongs to the quorum, according to one membership entry of the Raft log.
//!
//! In a dynamic quorum, the entry has the directory ID and the endpoint of every member. A node can therefore reach a new voter as soon
//! as it has the entry, even if the leader fails before the VotersRecord is written. A member that is not a voter is an *observer*
//! (a learner, in openraft): it gets the Raft log, but does not count towards a majority.

use std::{collections::BTreeSet, sync::Arc};

use kedge_metadata_state::{
    Uuid,
    voters::{Voter, VoterSet},
};

use crate::{
    config::RaftNodeConfig,
    types::{StoredMembership, kafka_node_id},
};

/// See the module.
#[derive(Clone, Debug)]
pub(crate) struct Members(Arc<StoredMembership>);

impl Members {
    pub(crate) fn new(stored: Arc<StoredMembership>) -> Members {
        Members(stored)
    }

    /// The voters and observers of a dynamic quorum. Empty for a static one.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Voter> {
        self.0.nodes().filter_map(|(_, member)| member.identity.as_ref())
    }

    pub(crate) fn is_dynamic(&self) -> bool {
        self.iter().next().is_some()
    }

    /// The voter or observer with this node ID in a dynamic quorum.
    pub(crate) fn get(&self, id: i32) -> Option<&Voter> {
        self.iter().find(|member| member.id == id)
    }

    /// Whether both have the same voters and observers. After a take, voters can know one membership under different log IDs.
    pub(crate) fn is_same_as(&self, other: &Members) -> bool {
        self.0.membership() == other.0.membership()
    }

    /// Whether a change is half done, so that a commit needs a majority of both the old and the new voters.
    pub(crate) fn is_joint(&self) -> bool {
        self.0.membership().get_joint_config().len() > 1
    }

    fn lists_as_voter(&self, id: i32) -> bool {
        self.0.voter_ids().any(|voter_id| kafka_node_id(voter_id) == id)
    }

    /// The voters of a dynamic quorum. In a joint membership, these are the old and the new ones.
    pub(crate) fn voters(&self) -> Option<VoterSet> {
        self.is_dynamic().then(|| self.iter().filter(|member| self.lists_as_voter(member.id)).cloned().collect())
    }

    pub(crate) fn observers(&self) -> impl Iterator<Item = &Voter> {
        self.iter().filter(|member| !self.lists_as_voter(member.id))
    }

    /// Whether this directory of this node is a voter of a dynamic quorum.
    pub(crate) fn has_voter(&self, id: i32, directory_id: Uuid) -> bool {
        self.lists_as_voter(id) && self.get(id).is_some_and(|member| member.directory_id == directory_id)
    }

    /// The sets of voters of which each must have a majority: one, or the old and then the new one.
    pub(crate) fn voter_sets(&self, config: &RaftNodeConfig) -> Vec<BTreeSet<i32>> {
        if !self.is_dynamic() {
            return vec![config.voter_ids.clone()];
        }
        let sets = self.0.membership().get_joint_config().iter();
        sets.map(|set| set.iter().copied().map(kafka_node_id).collect()).collect()
    }

    /// The node IDs of all voters, ascending.
    pub(crate) fn voter_ids(&self, config: &RaftNodeConfig) -> Vec<i32> {
        let ids: BTreeSet<i32> = self.voter_sets(config).into_iter().flatten().collect();
        ids.into_iter().collect()
    }

    /// Whether the node with this configuration is a voter. A node that replays the log passes entries that list its node ID with the
    /// directory of its predecessor.
    pub(crate) fn is_voter(&self, config: &RaftNodeConfig) -> bool {
        match self.is_dynamic() {
            true => self.has_voter(config.node_id, config.directory_id),
            false => config.voter_ids.contains(&config.node_id),
        }
    }

    /// Whether that node is the only member, so that no other node has the log.
    pub(crate) fn is_alone(&self, config: &RaftNodeConfig) -> bool {
        self.is_voter(config) && self.voter_ids(config).len() == 1 && self.observers().next().is_none()
    }
}

#[cfg(test)]
mod tests {
    use crate::types::Member;

    #[test]
    fn a_static_member_has_the_bytes_of_earlier_versions() {
        let earlier = serde_json::to_string(&openraft::EmptyNode {}).unwrap();
        assert_eq!(serde_json::to_string(&Member::default()).unwrap(), earlier);
        assert_eq!(serde_json::from_str::<Member>(&earlier).unwrap(), Member::default());
    }
}
