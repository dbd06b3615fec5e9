//! A leader's ISR proposals, and the controller's replies (AlterPartition). Pure.

use kedge_metadata_state::{BrokerId, PartitionId, TopicId, image::LeaderRecoveryState};
use kedge_protocol::ErrorCode;

/// An ISR a leader proposes (AlterPartition).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IsrChange {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition_id: PartitionId,
    /// The leader epoch the leader acts in.
    pub leader_epoch: i32,
    /// The partition epoch the proposal is made upon.
    pub partition_epoch: i32,
    /// The ISR, each replica with its broker epoch. That is −1 if it is unknown, or from the other metadata source.
    pub new_isr: Vec<(BrokerId, i64)>,
    /// RECOVERED once an uncleanly elected leader is done.
    pub leader_recovery_state: LeaderRecoveryState,
}

/// What the controller made of one proposal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IsrReply {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition_id: PartitionId,
    /// The state now in force, or why not.
    pub result: Result<CommittedIsr, ErrorCode>,
}

/// A partition's state as the controller committed it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedIsr {
    /// The leader.
    pub leader: BrokerId,
    /// Its epoch.
    pub leader_epoch: i32,
    /// The ISR.
    pub isr: Vec<BrokerId>,
    /// Recovery state.
    pub leader_recovery_state: LeaderRecoveryState,
    /// The partition epoch after the change.
    pub partition_epoch: i32,
}
